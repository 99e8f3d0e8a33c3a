#include "tui/command/guest/tune.h"

#include "backend/base/text.h"
#include "backend/wire/params/guest.h"
#include "tui/command/node/updates.h"
#include "tui/command/output.h"
#include "tui/command/steps.h"
#include "tui/command/warning.h"
#include "tui/prompt/ask.h"

#define TUNE_CHANGE(X) X(TEXT, setting) X(TEXT, change)
WIRE_STRUCT(TuneChange, tune_change, TUNE_CHANGE)

#define TUNE_DEVICE(X) X(TEXT, name) X(TEXT, bus) X(BOOLEAN, cdrom) X(STRING, model)
WIRE_STRUCT(TuneDevice, tune_device, TUNE_DEVICE)

/* Only advice: a guest without the drivers would lose its disk or its network. */
static void advise_virtio(const CommandContext *cmd, Connection *connection)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) reply =
        command_call_with_command_params(cmd, connection, "guest.spec", &error);
    if (!reply) {
        command_print_warning("disk buses and NIC models were not checked: %s", error->message);
        return;
    }

    const json_t *spec = json_object_get(reply, "spec");
    g_autoptr(GString) slow = g_string_new(NULL);
    WIRE_EACH (tune_device, disk, json_object_get(spec, "disks"))
        if (!disk.cdrom && text_is_any(disk.bus, "ide", "sata"))
            text_append_item(slow, ", ", "disk %s (%s)", disk.name, disk.bus);
    WIRE_EACH (tune_device, nic, json_object_get(spec, "nics"))
        if (nic.model && !g_str_has_prefix(nic.model, "virtio"))
            text_append_item(slow, ", ", "a NIC (%s)", nic.model);
    if (!slow->len)
        return;

    (void)command_print_line(cmd, "Slower than VirtIO, and not changed by tuning: %s.",
                             slow->str);
    (void)command_print_line(cmd, "Once the guest has VirtIO drivers, attach disks with --bus "
                                  "scsi, and give NICs --model virtio.");
}

gboolean command_guest_tune(const CommandContext *cmd, GError **error)
{
    const GuestTuneParams params = guest_tune_params(cmd->params);
    if (!params.plan && !command_is_human_output(cmd))
        return command_run_method(cmd, error);

    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    json_t *query = command_params_for_method(cmd, cmd->method);
    json_object_set_new(query, "plan", json_true());
    g_autoptr(json_t) plan = upgrade_run_task(cmd, connection, cmd->method->name, query, error);
    if (!plan)
        return FALSE;
    if (!command_is_human_output(cmd))
        return command_print_result(cmd, plan);

    advise_virtio(cmd, connection);

    const json_t *changes = json_object_get(plan, "changes");
    if (json_array_size(changes) == 0)
        return command_print_line(cmd, "%s is tuned already.", params.guest);

    (void)command_print_line(cmd, "From its next start on, %s", params.guest);
    WIRE_EACH (tune_change, one, changes)
        (void)command_print_line(cmd, "  %s (%s)", one.change, one.setting);
    if (params.plan)
        return command_print_line(cmd, "This is the plan: nothing was changed.");

    if (ask_can_prompt_user() && !command_ask_to_continue(cmd, "changed", error))
        return FALSE;
    return command_run_method(cmd, error);
}
