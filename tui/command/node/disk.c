/* disk wipe: shows the disk and asks the user to type its name. If device names change
 * meanwhile, it wipes either that same disk or none. */
#include "backend/wire/params/disk.h"
#include "backend/wire/params/results.h"
#include "tui/command/context.h"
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
