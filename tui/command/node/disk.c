/* disk wipe: shows the disk and asks the user to type its name. If device names change
 * meanwhile, it wipes either that same disk or none. */
#include "backend/wire/params/disk.h"
#include "tui/command/act.h"
#include "tui/command/output.h"

static void describe(const json_t *disk)
{
    g_autofree char *size =
        output_cell(&(CommandColumn){.as = AS_BYTES}, json_object_get(disk, "size"));
    act_remark("%s on %s: %s, %s, serial %s: %s", wire_get_string(disk, "disk", ""),
               wire_get_string(disk, "node", ""), size,
               wire_get_string(disk, "model", "no model"),
               wire_get_string(disk, "serial", "unknown"), wire_get_string(disk, "use", ""));
    JSON_EACH (partition, json_object_get(disk, "partitions"))
        act_remark("  %s: %s", wire_get_string(partition, "disk", ""),
                   wire_get_string(partition, "use", ""));
}

gboolean act_disk_wipe(const Act *act, GError **error)
{
    const DiskWipeParams params = disk_wipe_params(act->params);
    g_autoptr(json_t) disk =
        act_call(act, act_find_connection(act, error), "disk.show",
                 disk_show_params_json(&(DiskShowParams){.disk = params.disk}), error);
    if (!disk)
        return FALSE;
    if (json_object_get(disk, "refusal"))
        return wire_fail(error, WIRE_ERROR_BUSY, "%s %s", wire_get_string(disk, "disk", ""),
                         wire_get_string(disk, "refusal", ""));
    if (!params.confirm)
        describe(disk);
    if (!params.id)
        json_object_set(act->params, "id", json_object_get(disk, "id"));
    return act_change(act, error);
}
