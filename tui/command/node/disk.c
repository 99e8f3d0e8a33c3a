/* disk wipe and disk replace, which show the disk that they erase, and ask. If device names
 * change meanwhile, they erase either that same disk or none. */
#include "backend/wire/params/disk.h"
#include "backend/wire/params/results.h"
#include "backend/wire/release/version.h"
#include "tui/command/action/dry_run.h"
#include "tui/command/action/print_plan.h"
#include "tui/command/steps.h"
#include "tui/model/units.h"

static void print_disk_summary(DiskItem disk)
{
    command_print_notice("%s on %s: %s, %s, serial %s: %s", disk.disk, disk.node,
                         UNITS_BYTES((double)disk.size), WIRE_OR(disk, model, "no model"),
                         WIRE_OR(disk, serial, "unknown"), disk.use);
    WIRE_EACH (disk_item, partition, disk.partitions)
        command_print_notice("  %s: %s", partition.disk, partition.use);
}

gboolean command_disk_wipe(const CommandContext *cmd, GError **error)
{
    const DiskWipeParams params = disk_wipe_params(cmd->params);
    g_autoptr(json_t) reply =
        command_send_rpc(cmd, command_find_connection(cmd, error), "disk.show",
                         disk_show_params_json(&(DiskShowParams){.disk = params.disk}), error);
    const DiskItem disk = disk_item(reply);
    if (!reply)
        return FALSE;
    if (disk.refusal)
        return wire_fail(error, WIRE_ERROR_BUSY, "%s %s", disk.disk, disk.refusal);

    if (!params.confirm)
        print_disk_summary(disk);
    if (!params.id)
        wire_set_nonempty_string(cmd->params, "id", disk.id);
    return command_run_method(cmd, error);
}

gboolean command_disk_replace(const CommandContext *cmd, GError **error)
{
    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    /* Its plan would not name the disk that is erased. */
    if (wire_version_is_older(connection_peer(connection)->agent))
        return wire_fail(error, WIRE_ERROR_STATE, "%s has an older release: upgrade it first",
                         connection_name(connection));

    g_autoptr(json_t) plan = command_fetch_own_plan(cmd, connection, error);
    if (!plan)
        return FALSE;
    if (disk_replace_params(cmd->params).plan)
        return command_print_plan(cmd, plan);

    command_print_plan_for_question(cmd, plan);
    if (!command_ask_to_continue(cmd, "changed", error))
        return FALSE;

    json_t *params = command_params_for_method(cmd, cmd->method);
    wire_set_nonempty_string(params, "id", disk_replace_result(plan).id);
    g_autoptr(json_t) reply =
        command_call_rpc(cmd, connection, cmd->method->name, params, error);
    return command_await_and_print_result(cmd, connection, reply, error);
}
