/* Bytes as what machines tell gantry install. An empty line begins the next machine. */
#include "backend/wire/message.h"
#include "tui/command/install/plan.h"

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size);

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    g_autofree char *text = g_strndup(size ? (const char *)data : "", size);
    g_auto(GStrv) lines = g_strsplit(text, "\n", -1);
    g_autoptr(Plan) plan = plan_new_installation();
    HostInstallPlan *machine = plan_add_install_target_host(plan, "first");

    for (char **line = lines; *line; line++) {
        if (!**line && plan->machines->len < 4)
            machine = plan_add_install_target_host(plan, "other");
        machine->resolved = TRUE;
        host_facts_parse_key_value_line(machine->facts, *line);
        g_free(host_facts_parse_apt_progress(*line));
    }

    plan_compute_install_steps(plan);
    g_autofree char *shown = plan_format_install_steps(plan);
    g_assert_true(g_utf8_validate(shown, -1, NULL));
    json_decref(plan_install_steps_to_json(plan));
    return 0;
}
