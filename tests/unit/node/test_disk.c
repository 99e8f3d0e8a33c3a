/* A node's disks, from texts in the shape of lsblk's, smartctl's, zpool's and pvs's
 * (data/disk). No device is opened here. */
#include "backend/base/error.h"
#include "backend/base/mounts.h"
#include "backend/disk/devices.h"
#include "backend/disk/fstab.h"
#include "backend/disk/health.h"
#include "backend/disk/layout.h"
#include "backend/disk/pools.h"
#include "backend/disk/smart.h"
#include "backend/disk/usage.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <string.h>
#include <unistd.h>

#define assert_has(text, part)                                                                 \
    do {                                                                                       \
        const char *whole = (text);                                                            \
        if (!whole || !strstr(whole, part))                                                    \
            g_error("no '%s' in '%s'", part, whole ? whole : "(nothing)");                     \
    } while (0)

static const char *text_of(const json_t *object, const char *key)
{
    return wire_get_string(object, key, NULL);
}

static char *sample(const char *name)
{
    g_autofree char *path =
        g_build_filename(g_getenv("SOURCE_ROOT"), "tests/unit/data/disk", name, NULL);
    char *text = NULL;
    g_assert_true(g_file_get_contents(path, &text, NULL, NULL));
    return text;
}

/* JSON with ' for ". */
static json_t *json_of(const char *text)
{
    g_autofree char *proper = g_strdelimit(g_strdup(text), "'", '"');
    json_t *value = json_loads(proper, 0, NULL);
    g_assert_nonnull(value);
    return value;
}

static void change(json_t *facts, const char *name, const char *members)
{
    g_autoptr(GPtrArray) all = disk_devices_flatten(json_object_get(facts, "devices"));
    for (guint i = 0; i < all->len; i++)
        if (g_str_equal(disk_device_name(all->pdata[i]), name))
            json_object_update_new(all->pdata[i], json_of(members));
}

static json_t *server(const char *known)
{
    g_autofree char *lsblk = sample("lsblk.json"), *pvs = sample("pvs.json");
    g_autofree char *zpool = sample("zpool.txt");
    json_t *facts = json_of(known), *devices = disk_devices_parse(lsblk, NULL);
    json_t *pools = json_array();
    json_object_set_new(facts, "devices", devices);
    json_object_set_new(facts, "pools", pools);

    change(facts, "sda",
           "{'hardware': ['0000:03:00.0'], 'links': ['/dev/disk/by-id/wwn-0x5000c500b0000000',"
           "'/dev/disk/by-id/ata-A', '/dev/disk/by-path/pci-3-ata-1']}");
    change(facts, "sdb", "{'links': ['/dev/disk/by-label/sda']}");
    change(facts, "sdc", "{'links': ['/dev/disk/by-id/ata-ST4000NM0035-1V4107_ZC100032']}");

    disk_pools_parse_zfs(zpool, devices, pools);
    g_assert_true(disk_pools_parse_lvm(pvs, devices, pools));
    return facts;
}

static json_t *row_of(const json_t *facts, const char *name)
{
    g_autoptr(json_t) rows = disk_usage_build_rows(facts);
    return json_incref(disk_usage_find_row(rows, name, NULL));
}

/* ---- SMART ---- */

static json_t *reading_of(const char *name)
{
    g_autofree char *text = sample("smartctl.json");
    g_autoptr(json_t) all = json_loads(text, 0, NULL);
    g_autofree char *one = json_dumps(json_object_get(all, name), 0);
    return disk_smart_parse(one);
}

static void test_smart(void)
{
    static const struct {
        const char *sample, *health, *finding;
        int wear;
    } cases[] = {
        {"hdd", "good", NULL, -1},
        {"hdd-pending", "warning", "304 replaced sectors, 8 unreadable sectors", -1},
        {"hdd-failing", "failing", "Reallocated_Sector_Ct is past its threshold", -1},
        {"ssd", "good", NULL, 7},
        {"ssd-statistics", "good", NULL, 3},
        {"usb-no-verdict", "good", NULL, -1},
        {"nvme", "good", NULL, 2},
        {"nvme-worn", "warning", "104% of its rated life", 104},
        {"nvme-hot", "warning", "temperature", 2},
        {"nvme-failing", "failing", "running out, its reliability is degraded", 60},
        {"sas", "good", NULL, 11},
        {"sas-failing", "failing", "IMPENDING FAILURE", -1},
        {"asleep", "unknown", NULL, -1},
        {"usb-unknown", "unknown", "Unknown USB bridge", -1},
        {"virtio", "unknown", "no SMART", -1},
        {"virtual", "unknown", "no SMART", -1},
        {"switched-off", "unknown", "--smart=on", -1},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) reading = reading_of(cases[i].sample);
        g_test_message("%s", cases[i].sample);
        g_assert_cmpstr(text_of(reading, "health"), ==, cases[i].health);
        g_assert_cmpint(wire_get_integer(reading, "wear", -1), ==, cases[i].wear);
        if (cases[i].finding)
            assert_has(text_of(reading, "finding"), cases[i].finding);
        else
            g_assert_null(text_of(reading, "finding"));
    }

    g_autoptr(json_t) errors = disk_smart_parse(
        "{\"nvme_smart_health_information_log\":{\"media_errors\":7},"
        "\"scsi_error_counter_log\":{\"read\":{\"total_uncorrected_errors\":1}}}");
    g_assert_cmpstr(text_of(errors, "finding"), ==,
                    "1 uncorrected read error, 7 uncorrected media errors");

    g_autoptr(json_t) hdd = reading_of("hdd"),
                      nonsense = disk_smart_parse("Segmentation fault");
    g_assert_cmpint(wire_get_integer(hdd, "temperature", 0), ==, 34);
    g_assert_cmpint(wire_get_integer(hdd, "hours", 0), ==, 31544);
    g_assert_cmpuint(json_array_size(json_object_get(hdd, "attributes")), ==, 4);
    g_assert_cmpstr(text_of(nonsense, "health"), ==, "unknown");
}

static void test_wear(void)
{
    static const struct {
        int id;
        const char *name;
        int value, raw, wear;
    } cases[] = {{233, "Media_Wearout_Indicator", 1, 0, 99},
                 {233, "Media_Wearout_Indicator", 0, 9261, -1},
                 {177, "Wear_Leveling_Count", 0, 3, -1},
                 {169, "Remaining_Lifetime_Perc", 0, 0, 100},
                 {231, "SSD_Life_Left", 95, 95, 5},
                 {231, "SSD_Life_Left", 100, 0, 0},
                 {231, "SSD_Life_Left", 0, 0, 100},
                 {231, "SSD_Life_Left", 0, 100, -1},
                 {231, "SSD_Life_Left", 3, 97, -1}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strdup_printf(
            "{'ata_smart_attributes': {'table': [{'id': %d, 'name': '%s', 'value': %d, "
            "'raw': {'string': '%d'}}]}}",
            cases[i].id, cases[i].name, cases[i].value, cases[i].raw);
        g_autoptr(json_t) reading = disk_smart_parse(g_strdelimit(text, "'", '"'));
        g_assert_cmpint(wire_get_integer(reading, "wear", -1), ==, cases[i].wear);
    }
}

static void test_smart_update(void)
{
    static const char *const cases[][3] = {{"hdd", "asleep", "good"},
                                           {"hdd-failing", "asleep", "failing"},
                                           {"hdd-failing", "virtual", "failing"},
                                           {"hdd", "virtual", "unknown"},
                                           {"hdd-pending", "hdd", "good"}};
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) before = reading_of(cases[i][0]), fresh = reading_of(cases[i][1]);
        g_autoptr(json_t) now = disk_smart_merge(before, fresh);
        g_assert_cmpstr(text_of(now, "health"), ==, cases[i][2]);
        g_assert_cmpint(wire_get_boolean(now, "asleep", FALSE), ==,
                        g_str_equal(cases[i][1], "asleep"));
    }
}

/* ---- use ---- */

static void test_rows(void)
{
    g_autoptr(json_t) facts = server("{}"), rows = disk_usage_build_rows(facts);
    g_autoptr(GString) unused = g_string_new(NULL);
    g_autoptr(GError) error = NULL;

    JSON_EACH (row, rows)
        if (wire_get_boolean(row, "unused", FALSE))
            g_string_append_printf(unused, "%s ", text_of(row, "disk"));
    g_assert_cmpstr(unused->str, ==, "sda nvme0n1p3 ");

    const json_t *sda = disk_usage_find_row(rows, "sda", NULL);
    g_assert_cmpstr(text_of(sda, "stable_path"), ==, "/dev/disk/by-id/ata-A");
    g_assert_cmpstr(text_of(sda, "kind"), ==, "hdd");
    g_assert_true(disk_usage_find_row(rows, "/dev/sda", NULL) == sda);
    g_assert_true(disk_usage_find_row(rows, "ata-A", NULL) == sda);
    g_assert_true(disk_usage_find_row(rows, "/dev/disk/by-path/pci-3-ata-1", NULL) == sda);
    g_assert_cmpstr(text_of(disk_usage_find_row(rows, "nvme0n1", NULL), "model"), ==,
                    "Samsung SSD 970 PRO 512GB");
    g_assert_cmpstr(text_of(disk_usage_find_row(rows, "sdb", NULL), "use"), ==,
                    "xfs old, not in use");

    static const char *const absent[] = {"sr0",  "zd0", "zram0", "loop0",
                                         "dm-0", "md0", "",      "/dev/"};
    for (size_t i = 0; i < G_N_ELEMENTS(absent); i++)
        g_assert_null(disk_usage_find_row(rows, absent[i], NULL));

    g_assert_null(disk_devices_parse("lsblk: unknown column", &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARSE);
}

#define GUEST(members)     "{'guests': [{'whom': 'vm web', " members "}]}"
#define STORAGE(kind, has) "{'storages': {'s': {'kind': '" kind "', 'parameters': {" has "}}}}"
#define ON(node, kind, has)                                                                    \
    "{'kind': '" kind "', 'nodes': ['" node "'], 'parameters': {" has "}}"
#define STORAGES(all) "{'node': 'here', 'storages': {" all "}}"

static void test_refusals(void)
{
    static const struct {
        const char *disk, *known, *refusal; /* NULL: it may be wiped */
        const char *changed, *change;
    } cases[] = {
        {"sda", "{}", NULL},
        {"sdb", "{}", NULL},
        {"sdb", "{}", "is mounted at /mnt", "sdb", "{'mountpoints': ['/bound', '/mnt']}"},
        {"sdb", STORAGE("dir", "'path': '/mnt'"), "storage s", "sdb",
         "{'mountpoints': ['/mnt']}"},
        {"sdb", "{'fstab': '#\\n UUID=b-b /old xfs'}", "/old in /etc/fstab"},
        {"sdb", "{'fstab': 'UUID=b-b /mnt xfs'}", "unmount it and remove its line", "sdb",
         "{'mountpoints': ['/mnt']}"},
        {"sdb", "{'fstab': 'LABEL=old\\tnone swap'}", "swap in /etc/fstab"},
        {"sdb", "{'fstab': '#/dev/sdb /old\\n/dev/sdb1 /old'}", NULL},
        {"sdb", "{'crypttab': 'safe UUID=b-b none luks,noauto'}", "safe in /etc/crypttab"},
        {"sdb", "{'crypttab': 'swap\\t/dev/sdb /dev/urandom swap'}", "swap in /etc/crypttab"},
        {"sdb", "{'crypttab': 'safe UUID=x /key:LABEL=old'}", "volume safe"},
        {"sdb", "{'crypttab': 'safe UUID=x /dev/sdb:/key:5 keyscript=passdev'}", "volume safe"},
        {"sdb", "{'crypttab': 'safe /dev/sdz - luks,header=/dev/sdb'}", "volume safe"},
        {"sdb", "{'crypttab': '# safe /dev/sdb\\nsdb /dev/sdb1 none\\nalone'}", NULL},
        {"sdi", "{'crypttab': 'safe /dev/sdi1'}", "the partition sdi1, which belongs", "sdi5",
         "{'mountpoints': []}"},
        {"sdb", "{}", "read-only", "sdb", "{'ro': true}"},
        {"sdb", "{}", "loop device loop7", "sdb", "{'backs': 'loop7'}"},
        {"sdb", "{}", "I/O error", "sdb", "{'unread': 'I/O error'}"},
        {"sdh", "{}", "crypt device safe"},
        {"sde", "{}", "raid1 device md0"},
        /* partitions */
        {"sdi", "{}", "has the partition sdi5, which is swap"},
        {"sdi1", "{}", NULL},
        {"sdi2", "{}", "table of other partitions"},
        {"nvme0n1", "{}", "nvme0n1p2, which is in volume group sys, which has active"},
        {"nvme0n1p1", "{}", "boot partition"},
        {"nvme0n1p3", "{}", NULL},
        /* pools */
        {"sdc", "{}", "is in ZFS pool tank"},
        {"sdc9", "{}", "is on sdc, which is in ZFS pool tank"},
        {"sdd", "{}", NULL},
        {"sdd", STORAGE("zfs", "'pool': 'attic/guests'"), "storage s"},
        {"sdd", STORAGE("zfs", "'pool': 'attic2'"), NULL},
        {"sdd", STORAGE("rbd", "'pool': 'attic'"), NULL},
        {"sdd", "{'unknown': {'zfs': 'zpool hangs'}}", "zpool hangs"},
        {"sdd", STORAGE("zfs", "'pool': 'tank'"), "that storage s lacks", "sdd1",
         "{'label': 'tank'}"},
        {"sdd", STORAGE("zfs", "'pool': 'fast'"), NULL, "sdd1", "{'label': 'fast'}"},
        {"sdf", "{}", NULL},
        {"sdf", STORAGE("lvmthin", "'group': 'my-data'"), "storage s"},
        {"sdf", "{'unknown': {'lvm': 'no pvs'}}", "no pvs"},
        {"sdf", "{}", NULL, "sdj", "{'children': [{'type': 'lvm'}]}"},
        /* what other nodes may have */
        {"sdj", "{}", "other machines may share"},
        {"sdf", STORAGES("'s': " ON("far", "lvm", "'group': 'my-data', 'shared': true")),
         "storage remove s"},
        {"sdf", STORAGES("'s': " ON("far", "lvm", "'group': 'my-data'")), "'vgremove my-data'"},
        {"sdd", STORAGES("'s': " ON("far", "zfs", "'pool': 'attic'")), "has on another node"},
        {"sdc", STORAGES("'s': " ON("far", "zfs", "'pool': 'tank'")), "'zpool destroy tank'"},
        {"sdc",
         STORAGES("'a': " ON("far", "zfs", "'pool': 'tank'") ", 'b': " ON("here", "zfs",
                                                                          "'pool': 'tank'")),
         "storage remove b"},
        {"sdb", STORAGES("'s': " ON("far", "dir", "'path': '/mnt'")), "/mnt: unmount it first",
         "sdb", "{'mountpoints': ['/mnt']}"},
        {"sdb", STORAGES("'s': " ON("a', 'here', 'b", "dir", "'path': '/mnt'")),
         "'gantry storage set s --nodes a,b'", "sdb", "{'mountpoints': ['/mnt']}"},
        {"sdc", STORAGES("'s': " ON("here', 'far", "zfs", "'pool': 'tank'")),
         "'gantry storage set s --nodes far'"},
        {"sdg", "{}", "LUN of a SAN"},
        {"sda", "{}", "LUN of a SAN", "sda", "{'remote': true}"},
        {"sdi1", "{}", "LUN of a SAN", "sdi", "{'remote': true}"},
        /* guests */
        {"sda", GUEST("'path': '/dev/disk/by-id/ata-A'"), "vm web"},
        {"sda", GUEST("'path': '/srv/node', 'number': '8:0'"), "vm web"},
        {"sda", GUEST("'hardware': '0000:03:00.0'"), "vm web"},
        {"sda", GUEST("'path': '/dev/sdaa', 'number': '65:160'"), NULL},
        {"sdd", GUEST("'path': '/dev/sdd1'"),
         "has the partition sdd1, which is given to vm web"},
        {"sdi1", GUEST("'path': '/dev/sdi'"), "is on sdi, which is given to vm web"},
        {"sdd", GUEST("'path': '/dev/zvol/attic/vm-1-disk-0'"), "vm web has a disk"},
        {"sdf", GUEST("'path': '/dev/my-data/one'"), "vm web has a disk"},
        {"sdf", GUEST("'path': '/dev/mapper/my--data-one'"), "vm web has a disk"},
        {"sda", "{'unknown': {'guests': 'libvirt is silent'}}", "libvirt is silent"},
        {"sda", GUEST("'path': '/dev/sdb'"), "is also the disk sdb", "sdb",
         "{'wwn': '0x5000c500b0000000', 'serial': 'ZC100000'}"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) facts = server(cases[i].known);
        g_test_message("%s with %s", cases[i].disk, cases[i].known);
        if (cases[i].changed)
            change(facts, cases[i].changed, cases[i].change);

        g_autoptr(json_t) row = row_of(facts, cases[i].disk);
        g_assert_nonnull(row);
        if (cases[i].refusal)
            assert_has(text_of(row, "refusal"), cases[i].refusal);
        else
            g_assert_cmpstr(text_of(row, "refusal"), ==, NULL);
        g_assert_false(cases[i].refusal && wire_get_boolean(row, "unused", TRUE));
    }
}

static void test_identity(void)
{
    g_autoptr(json_t) facts = server("{}"), before = row_of(facts, "sda");

    change(facts, "sda", "{'kname': 'sdz', 'sequence': 'later'}");
    change(facts, "sdb", "{'kname': 'sda'}");
    g_autoptr(json_t) moved = row_of(facts, "sdz"), other = row_of(facts, "sda");
    g_assert_cmpstr(text_of(moved, "id"), ==, text_of(before, "id"));
    g_assert_cmpstr(text_of(other, "id"), !=, text_of(before, "id"));

    change(facts, "sde", "{'wwn': null, 'serial': '0000', 'sequence': '5'}");
    change(facts, "sdf", "{'wwn': null, 'serial': '0000', 'sequence': '6'}");
    g_autoptr(json_t) bay = row_of(facts, "sde"), second_bay = row_of(facts, "sdf");
    g_assert_cmpstr(text_of(bay, "id"), !=, text_of(second_bay, "id"));

    change(facts, "sdz", "{'wwn': null, 'serial': null}");
    g_autoptr(json_t) nameless = row_of(facts, "sdz");
    change(facts, "sdz", "{'sequence': 'still later'}");
    g_autoptr(json_t) next = row_of(facts, "sdz");
    g_assert_cmpstr(text_of(next, "id"), !=, text_of(nameless, "id"));
}

static void test_shared_numbers(void)
{
    static const char *const cases[][2] = {
        {"{'wwn': '0x5000c500b0000000'}", "/dev/disk/by-id/ata-A"},
        {"{'wwn': '0x1', 'serial': 'ZC100000'}", "/dev/disk/by-id/wwn-0x5000c500b0000000"},
        {"{'wwn': '0x5000c500b0000000', 'serial': 'ZC100000'}",
         "/dev/disk/by-path/pci-3-ata-1"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) facts = server("{}");
        change(facts, "sdb", cases[i][0]);
        g_autoptr(json_t) row = row_of(facts, "sda");
        g_assert_cmpstr(text_of(row, "stable_path"), ==, cases[i][1]);
    }
}

/* ---- pools and alarms ---- */

static void test_online_zpools(void)
{
    static const char *const cases[][2] = {
        {"sdx  ONLINE  0  0  0", NULL},
        {"sdx  ONLINE  0  0  0  block size: 512B configured, 4096B native", NULL},
        {"sdx  ONLINE  0  0  33", "it has counted errors on sdx"},
        {"sdx  ONLINE  1.2K  0  0", "it has counted errors on sdx"},
        {"sdy  AVAIL", NULL},
        {"sdy  INUSE  in use by pool 'other'", NULL},
        {"sdy  INUSE  currently in use", "a spare stands in for one of its disks"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) pools = json_array();
        g_autofree char *text = g_strdup_printf(
            "  pool: p\n state: ONLINE\nconfig:\n\n\tp  ONLINE  0  0  0\n\t  %s\n\n"
            "errors: No known data errors",
            cases[i][0]);

        disk_pools_parse_zfs(text, NULL, pools);
        g_assert_cmpuint(json_array_size(pools), ==, 1);
        g_assert_cmpstr(text_of(json_array_get(pools, 0), "problem"), ==, cases[i][1]);
    }
}

static const char *alarm_text(const json_t *alarms, const char *key)
{
    return text_of(json_object_get(alarms, key), "text");
}

static void put(const char *root, const char *name, const char *text)
{
    g_autofree char *path = g_build_filename(root, name, NULL),
                    *above = g_path_get_dirname(path);
    g_assert_cmpint(g_mkdir_with_parents(above, 0700), ==, 0);
    g_assert_true(
        g_file_set_contents_full(path, text, -1, G_FILE_SET_CONTENTS_CONSISTENT, 0600, NULL));
}

static void test_alarms(void)
{
    g_autoptr(json_t) survey = server("{}");
    json_t *rows = disk_usage_build_rows(survey), *sda = disk_usage_find_row(rows, "sda", NULL);
    g_autofree char *key = g_strconcat("disk/", text_of(sda, "id"), NULL);
    json_object_set_new(survey, "disks", rows);
    json_object_update_new(sda, reading_of("hdd-failing"));
    g_autoptr(json_t) alarms = disk_health_build_alarms(survey, "node1", NULL);
    g_assert_cmpuint(json_object_size(alarms), ==, 4);
    assert_has(alarm_text(alarms, key), "serial ZC100000) is failing");
    assert_has(alarm_text(alarms, key), "'gantry disk show sda --node node1'");
    assert_has(alarm_text(alarms, "disk-pool/zfs/tank"),
               "ZFS pool tank on node1 is degraded: /dev/disk/by-id/ata-GONE-part1 is UNAVAIL");
    assert_has(alarm_text(alarms, "disk-pool/zfs/fast"), "zpool status -v fast");
    assert_has(alarm_text(alarms, "disk-pool/lvm/my-data"), "1 of its disks is missing");

    g_autoptr(json_t) blind = json_of("{'unknown': {'zfs': 'zpool hangs'}}");
    g_autoptr(json_t) kept = disk_health_build_alarms(blind, "node1", alarms);
    g_assert_cmpuint(json_object_size(kept), ==, 2);
    g_assert_nonnull(alarm_text(kept, "disk-pool/zfs/tank"));
}

static json_t *alarms_of_sysfs(const char *sysfs)
{
    g_autoptr(json_t) facts = server("{}"), pools = json_array();
    change(facts, "sdb", "{'mountpoints': ['/data']}");

    g_autoptr(json_t) unknown = json_object();
    disk_pools_read_md_and_btrfs(sysfs, json_object_get(facts, "devices"), pools, unknown);
    g_assert_cmpuint(json_object_size(unknown), ==, 0);
    g_assert_cmpuint(json_array_size(pools), ==, 2);

    json_object_set(facts, "pools", pools);
    g_autoptr(json_t) second = row_of(facts, "sda");
    assert_has(text_of(second, "refusal"), "btrfs file system /data");

    return disk_health_build_alarms(facts, "node1", NULL);
}

static void test_sysfs(void)
{
    g_autofree char *sysfs = g_dir_make_tmp("gantry-disk-XXXXXX", NULL);
    put(sysfs, "block/md0/md/array_state", "clean\n");
    put(sysfs, "block/md0/md/raid_disks", "2\n");
    put(sysfs, "block/md0/md/degraded", "1\n");
    put(sysfs, "block/md0/slaves/sde", "");
    put(sysfs, "block/md127/md/array_state", "inactive\n");
    put(sysfs, "block/md127/md/metadata_version", "external:imsm\n");
    put(sysfs, "block/md127/slaves/sde", "");
    put(sysfs, "block/md126/md/array_state", "inactive\n");
    put(sysfs, "block/md126/slaves/zd0", "");
    put(sysfs, "fs/btrfs/features/raid56", "0\n");
    put(sysfs, "fs/btrfs/a/devices/sda", "");
    put(sysfs, "fs/btrfs/a/devices/sdb", "");
    put(sysfs, "fs/btrfs/a/devinfo/1/error_stats", "write_errs 0\nread_errs 0\n");
    put(sysfs, "fs/btrfs/a/devinfo/2/error_stats", "write_errs 0\nread_errs 20\n");

    g_autoptr(json_t) ill = alarms_of_sysfs(sysfs);
    assert_has(alarm_text(ill, "disk-pool/md/md0"), "lacks 1 of its 2 disks");
    assert_has(alarm_text(ill, "disk-pool/btrfs//data"), "errors on 1 of its disks");

    put(sysfs, "block/md0/md/sync_action", "recover\n");
    put(sysfs, "fs/btrfs/a/devinfo/2/missing", "1\n");
    g_autoptr(json_t) worse = alarms_of_sysfs(sysfs);
    assert_has(alarm_text(worse, "disk-pool/md/md0"), "wait for the rebuild");
    assert_has(alarm_text(worse, "disk-pool/btrfs//data"), "btrfs replace");

    put(sysfs, "block/md0/md/degraded", "0\n");
    put(sysfs, "fs/btrfs/a/devinfo/2/missing", "0\n");
    put(sysfs, "fs/btrfs/a/devinfo/2/error_stats", "write_errs 0\n");
    g_autoptr(json_t) well = alarms_of_sysfs(sysfs);
    g_assert_cmpuint(json_object_size(well), ==, 0);

    put(sysfs, "block/md0/md/array_state", "inactive\n");
    g_autoptr(json_t) stopped = alarms_of_sysfs(sysfs);
    assert_has(alarm_text(stopped, "disk-pool/md/md0"), "has failed: it has not started");

    g_assert_true(dir_tree_remove(sysfs, NULL));
}

/* A link to itself, because no mode keeps root from reading a directory. */
static void test_sysfs_unreadable(void)
{
    g_autofree char *directory = g_dir_make_tmp("gantry-disk-XXXXXX", NULL);
    g_autofree char *sysfs = g_build_filename(directory, "loop", NULL);
    g_assert_no_errno(symlink("loop", sysfs));

    g_autoptr(json_t) facts = server("{'unknown': {}}"), pools = json_array();
    disk_pools_read_md_and_btrfs(sysfs, json_object_get(facts, "devices"), pools,
                                 json_object_get(facts, "unknown"));
    json_object_set(facts, "pools", pools);

    g_autoptr(json_t) before = json_of("{'disk-pool/md/md0': {}, 'disk-pool/btrfs//data': {}}");
    g_autoptr(json_t) kept = disk_health_build_alarms(facts, "node1", before);
    g_assert_true(json_equal(kept, before));

    change(facts, "sda", "{'fstype': 'btrfs', 'children': []}");
    g_autoptr(json_t) member = row_of(facts, "sda");
    assert_has(text_of(member, "refusal"), "cannot read the directory");

    g_assert_true(dir_tree_remove(directory, NULL));
}

/* ---- what is made ---- */

static void test_zpool_arguments(void)
{
    static const struct {
        const char *raid;
        size_t count;
        const char *vdevs, *refusal;
    } cases[] = {{NULL, 1, "tank /a"},
                 {NULL, 2, "tank mirror /a /dev/b"},
                 {NULL, 3, "tank raidz /a /dev/b /c"},
                 {"mirror", 3, "tank mirror /a /dev/b /c"},
                 {"raid10", 4, "tank mirror /a /dev/b mirror /c /d"},
                 {"raid10", 5, NULL, "in pairs"},
                 {"single", 2, NULL, "one disk"},
                 {"mirror", 1, NULL, "at least 2"},
                 {"raidz2", 3, NULL, "at least 4"}};

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(json_t) disks =
            json_of("[{'stable_path': '/a', 'path': '/dev/a'}, {'path': "
                    "'/dev/b'}, {'stable_path': '/c'}, {'stable_path': '/d'}]");
        while (json_array_size(disks) > cases[i].count)
            json_array_remove(disks, cases[i].count);
        const DiskLayout layout = {
            "zfs", "tank", disks, .raid = cases[i].raid, .compression = "on", .ashift = 12};

        g_assert_cmpint(disk_layout_check_params(&layout, cases[i].count, &error), ==,
                        !cases[i].refusal);
        if (cases[i].refusal) {
            assert_has(error->message, cases[i].refusal);
            continue;
        }

        g_auto(GStrv) argv = disk_layout_zpool_argv(&layout);
        g_autofree char *line = g_strjoinv(" ", argv + 6);
        g_assert_cmpstr(line, ==, cases[i].vdevs);
    }

    g_assert_false(disk_layout_check_params(&(DiskLayout){"zfs", "mirror1"}, 1, NULL));
    g_assert_false(disk_layout_check_params(&(DiskLayout){"dir", "../etc"}, 1, NULL));
    g_assert_false(disk_layout_check_params(&(DiskLayout){"lvm", "-f"}, 1, NULL));
    g_assert_false(disk_layout_check_params(&(DiskLayout){"dir", "two"}, 2, NULL));
}

static void test_fstab(void)
{
    static const char own[] = "# mine\nUUID=11 / ext4 defaults 0 1\n\n/dev/sdq\t/a\\040b/ xfs";
    g_autofree char *directory = g_dir_make_tmp("gantry-disk-XXXXXX", NULL);
    g_autofree char *path = g_build_filename(directory, "fstab", NULL);
    GStatBuf status;
    put(directory, "fstab", own);
    g_assert_no_errno(g_chmod(path, 0644));
    put(directory, "fstab.new", "# draft");

    g_assert_true(disk_fstab_has_mount_point(own, "/a b"));
    g_assert_false(disk_fstab_has_mount_point(own, "/mnt/x"));

    g_assert_true(disk_fstab_add(path, "1", "/mnt/x", "xfs", NULL));
    g_autofree char *added = disk_fstab_read(path, NULL);
    assert_has(added, "xfs\nUUID=1 /mnt/x xfs defaults,nofail,");
    g_assert_cmpint(g_stat(path, &status), ==, 0);
    g_assert_cmpint(status.st_mode & 0777, ==, 0644);

    g_assert_true(disk_fstab_remove(path, "1", "/mnt/x", NULL) &&
                  disk_fstab_remove(path, "1", "/mnt/x", NULL));
    g_autofree char *removed = disk_fstab_read(path, NULL),
                    *expected = g_strconcat(own, "\n", NULL);
    g_assert_cmpstr(removed, ==, expected);

    put(directory, "fstab", " UUID=1\t/mnt/x\txfs\nUUID=1 /srv/other btrfs subvol=a 0 0\n");
    g_assert_true(disk_fstab_remove(path, "1", "/mnt/x", NULL));
    g_autofree char *other = disk_fstab_read(path, NULL);
    g_assert_cmpstr(other, ==, "UUID=1 /srv/other btrfs subvol=a 0 0\n");

    const gid_t group = geteuid() == 0 ? 4321 : getegid();
    g_assert_no_errno(chown(path, geteuid(), group));
    g_assert_no_errno(g_chmod(path, 0600));
    g_assert_true(disk_fstab_add(path, "1", "/mnt/x", "xfs", NULL));
    g_assert_no_errno(g_stat(path, &status));
    g_assert_cmpint(status.st_mode & 0777, ==, 0600);
    g_assert_cmpuint(status.st_gid, ==, group);

    g_autofree char *draft_path = g_strconcat(path, ".new", NULL);
    g_autofree char *draft = disk_fstab_read(draft_path, NULL);
    g_assert_cmpstr(draft, ==, "# draft");

    static const char damaged[] = "UUID=1 /mnt/x xfs\n\0\nUUID=2 /home xfs\n";
    g_assert_true(g_file_set_contents(path, damaged, sizeof damaged - 1, NULL));
    g_assert_false(disk_fstab_add(path, "3", "/mnt/y", "xfs", NULL));
    g_assert_false(disk_fstab_remove(path, "1", "/mnt/x", NULL));
    g_assert_no_errno(g_stat(path, &status));
    g_assert_cmpint(status.st_size, ==, sizeof damaged - 1);

    g_assert_true(dir_tree_remove(directory, NULL));
}

static void test_taking_down(void)
{
#define OWN_LINE  "UUID=1-a /mnt/x xfs defaults\n"
#define OWN_MOUNT "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n2 1 8:16 / /mnt/x rw - xfs /dev/sdb rw\n"
    static const char *const lines[][2] = {
        {OWN_LINE "/mnt/xy /mnt/xz none bind\n# /mnt/x /a", NULL},
        {OWN_LINE "UUID=1-a /home btrfs subvol=home,noauto", "/home"},
        {OWN_LINE "/mnt/x/a /srv/a none bind", "/srv/a"},
        {OWN_LINE "tmpfs /mnt/x/tmp tmpfs", "/mnt/x/tmp"},
        {"#" OWN_LINE "LABEL=x /mnt/x/ xfs", "/mnt/x/"}};
    static const char *const mounts[][2] = {
        {OWN_MOUNT "3 1 0:9 / /mnt/xy rw - tmpfs none rw\n", NULL},
        {OWN_MOUNT "3 2 0:9 / /mnt/x rw - tmpfs none rw",
         "has something else mounted at /mnt/x"},
        {OWN_MOUNT "3 1 8:16 /a /srv/a\\040b rw - xfs /dev/sdb rw",
         "is also mounted at /srv/a b"},
        {"2 1 0:40 /@a /mnt/x rw - btrfs /dev/sdb rw", "is only the part /@a of a file system"},
        {"", "is not mounted"}};

    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        g_autofree char *user = disk_fstab_find_dependent_mount(lines[i][0], "1-a", "/mnt/x");
        g_assert_cmpstr(user, ==, lines[i][1]);
    }

    for (size_t i = 0; i < G_N_ELEMENTS(mounts); i++) {
        g_autoptr(GPtrArray) table = mounts_parse(mounts[i][0]);
        g_autofree char *doubt = disk_mount_find_problem(table, "/mnt/x");
        g_assert_cmpstr(doubt, ==, mounts[i][1]);
    }

    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) survey =
        json_of("{'disks': [{'disk': 'sdb'}], 'pools': [{'kind': 'lvm', 'pool': 'mixed', "
                "'disks': ['sdb', 'dm-3']}]}");
    g_assert_null(disk_layout_find_member_disks(&(DiskLayout){"lvm", "mixed"}, survey, &error));
    assert_has(error->message, "it is on dm-3");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/disk/smart", test_smart);
    g_test_add_func("/disk/smart-update", test_smart_update);
    g_test_add_func("/disk/wear", test_wear);
    g_test_add_func("/disk/shared-numbers", test_shared_numbers);
    g_test_add_func("/disk/online-zpools", test_online_zpools);
    g_test_add_func("/disk/rows", test_rows);
    g_test_add_func("/disk/refusals", test_refusals);
    g_test_add_func("/disk/identity", test_identity);
    g_test_add_func("/disk/alarms", test_alarms);
    g_test_add_func("/disk/sysfs", test_sysfs);
    g_test_add_func("/disk/sysfs-unreadable", test_sysfs_unreadable);
    g_test_add_func("/disk/zpool-arguments", test_zpool_arguments);
    g_test_add_func("/disk/fstab", test_fstab);
    g_test_add_func("/disk/taking-down", test_taking_down);
    return g_test_run();
}
