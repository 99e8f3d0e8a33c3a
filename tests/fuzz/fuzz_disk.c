/* Text as the answer of lsblk, smartctl, zpool or pvs, and as /etc/fstab: labels and serial
 * numbers are whatever a disk says. */
#include "backend/disk/devices.h"
#include "backend/disk/health.h"
#include "backend/disk/pools.h"
#include "backend/disk/smart.h"
#include "backend/disk/usage.h"
#include "backend/wire/message.h"

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size);

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    g_autofree char *text = g_utf8_make_valid(size ? (const char *)data : "", (gssize)size);
    g_autoptr(json_t) reading = disk_smart_parse(text), pools = json_array();
    g_autoptr(json_t) devices = disk_devices_parse(text, NULL);
    g_assert_nonnull(wire_get_string(reading, "health", NULL));

    disk_pools_parse_zfs(text, devices, pools);
    (void)disk_pools_parse_lvm(text, devices, pools);

    g_autoptr(json_t) facts =
        json_pack("{s:O*,s:O,s:s}", "devices", devices, "pools", pools, "fstab", text);
    g_autoptr(json_t) rows = disk_usage_build_rows(facts);
    JSON_EACH (row, rows)
        g_assert_false(wire_get_boolean(row, "unused", FALSE) &&
                       json_object_get(row, "refusal"));

    g_autoptr(json_t) survey = json_pack("{s:O,s:O}", "disks", rows, "pools", pools);
    json_decref(disk_health_build_alarms(survey, "node1", NULL));
    return 0;
}
