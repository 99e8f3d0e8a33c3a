/* Runs one command in the marked guests: `gantry guest exec` in a pane, which can be scrolled
 * and searched. */
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/app/action/answers.h"
#include "tui/app/action/pending_action.h"
#include "tui/app/panes.h"

static GPtrArray *resolve_guests(const PendingAction *pending)
{
    if (pending->subjects)
        return inventory_refs_resolve(pending->subjects, pending->model);

    g_autoptr(GArray) one = inventory_ref_wrap_in_array(&pending->guest);
    return inventory_refs_resolve(one, pending->model);
}

/* An ID is unique only within a cluster, and the command gets one node to start from. */
static gboolean check_one_cluster(const Model *model, const GPtrArray *guests, GError **error)
{
    const ModelNode *first =
        model_node_at(model, ((const ModelObject *)guests->pdata[0])->node);
    PTR_EACH (const ModelObject, guest, guests) {
        const ModelNode *node = model_node_at(model, guest->node);
        if (node != first && (!first->cluster || node->cluster != first->cluster))
            return wire_fail(error, WIRE_ERROR_PARAMS,
                             "%s and %s are not in one cluster: mark the guests of one of them",
                             first->name, node->name);
    }
    return TRUE;
}

/* Returns the -H argument (g_free) of a node of one of the guests, or NULL. */
static char *find_host(const PendingAction *pending, const GPtrArray *guests, GError **error)
{
    PTR_EACH (const ModelObject, guest, guests) {
        char *host = cluster_get_ssh_host_if_direct(pending->cluster, guest->node);
        if (host)
            return host;
    }
    return wire_fail_null(error, WIRE_ERROR_UNREACHABLE,
                          "the node is reachable only through another node: connect directly "
                          "with 'gantry -H NODE'");
}

static GStrv split_command(const json_t *params, GError **error)
{
    const char *line = wire_get_string(params, "line", "");
    if (!wire_get_boolean(params, "no_shell", FALSE)) {
        g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
        g_strv_builder_add_many(builder, "/bin/sh", "-c", line, NULL);
        return g_strv_builder_end(builder);
    }

    GStrv words = NULL;
    g_autoptr(GError) failure = NULL;
    if (!g_shell_parse_argv(line, NULL, &words, &failure))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "line",
                                    "the command cannot be split into words: %s",
                                    failure->message);
    return words;
}

static GStrv build_argv(const PendingAction *pending, GError **error)
{
    g_autoptr(GPtrArray) guests = resolve_guests(pending);
    if (guests->len == 0)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "%s", INVENTORY_REF_GONE);
    if (!check_one_cluster(pending->model, guests, error))
        return NULL;

    g_autofree char *host = find_host(pending, guests, error);
    if (!host)
        return NULL;

    g_auto(GStrv) command = split_command(pending->params, error);
    if (!command)
        return NULL;

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    const char *ssh_config = pending->console->options->ssh_config;
    g_strv_builder_add(builder, "gantry");
    if (ssh_config)
        g_strv_builder_add_many(builder, "-F", ssh_config, NULL);

    g_strv_builder_add_many(builder, "-H", host, "guest", "exec", "--no-input", NULL);
    PTR_EACH (const ModelObject, guest, guests)
        g_strv_builder_add(builder, model_object_get_id(guest));

    g_strv_builder_add(builder, "--");
    g_strv_builder_addv(builder, (const char **)(gintptr)command);
    return g_strv_builder_end(builder);
}

void console_exec_in_pane(PendingAction *pending)
{
    g_auto(GStrv) argv = build_argv(pending, &pending->problem);
    if (!argv) {
        form_show(pending);
        return;
    }

    g_autofree char *title = g_strdup_printf("command in %s", pending->name);
    console_run_in_pane(pending->console, title, argv);
    pending_action_free(pending);
}
