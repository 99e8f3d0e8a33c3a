#include "backend/disk/devices.h"

#include "backend/base/error.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/storage/drivers/lun.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define BLOCK "/sys/class/block"

static const char columns[] =
    "NAME,KNAME,MAJ:MIN,TYPE,SIZE,RO,ROTA,TRAN,VENDOR,MODEL,SERIAL,WWN,FSTYPE,LABEL,UUID,"
    "PTTYPE,PARTTYPE,PARTUUID,PARTLABEL,MOUNTPOINTS";

enum { LIST_SECONDS = 30, PROBE_SECONDS = 40 /* a disk may have to spin up */ };

const char *disk_device_name(const json_t *device)
{
    return wire_get_string(device, "kname", "");
}

gboolean disk_device_has_type(const json_t *device, const char *type)
{
    return g_str_equal(wire_get_string(device, "type", ""), type);
}

const char *disk_device_number(const json_t *device)
{
    return wire_get_string(device, "maj:min", "");
}

/* lsblk lists the newest mount first. */
const char *disk_device_mount_point(const json_t *device)
{
    const json_t *mounts = block_device(device).mountpoints;
    return json_string_value(json_array_get(mounts, json_array_size(mounts) - 1));
}

gboolean disk_device_matches_name(const json_t *device, const char *name)
{
    const char *bare = g_str_has_prefix(name, "/dev/") ? name + strlen("/dev/") : name;
    g_autofree char *by_id = g_strconcat("/dev/disk/by-id/", name, NULL);
    return wire_array_has(block_device(device).links, *name == '/' ? name : by_id) ||
           g_str_equal(disk_device_name(device), bare);
}

static void flatten_block_device_tree(const json_t *devices, GPtrArray *all)
{
    JSON_EACH (device, devices) {
        g_ptr_array_add(all, device);
        flatten_block_device_tree(block_device(device).children, all);
    }
}

GPtrArray *disk_devices_flatten(const json_t *devices)
{
    GPtrArray *all = g_ptr_array_new();
    flatten_block_device_tree(devices, all);
    return all;
}

/* SCSI pads its strings with spaces. */
static void trim_device_string_padding(json_t *device, const char *key)
{
    g_autofree char *text = g_strstrip(g_strdup(wire_get_string(device, key, "")));
    (void)json_object_del(device, key);
    wire_set_nonempty_string(device, key, text);
}

json_t *disk_devices_parse(const char *text, GError **error)
{
    g_autoptr(json_t) answer = json_loads(*text ? text : "{\"blockdevices\":[]}", 0, NULL);
    const json_t *all = json_object_get(answer, "blockdevices");
    if (!json_is_array(all))
        return wire_fail_null(error, WIRE_ERROR_PARSE, "lsblk printed no valid device list");

    json_t *disks = json_array();
    JSON_EACH (device, all) {
        if (!(disk_device_has_type(device, "disk") || disk_device_has_type(device, "loop")) ||
            block_device(device).size <= 0 ||
            g_regex_match_simple("^(z?ram|zd|rbd|nbd|fd|mmcblk\\d+boot)\\d",
                                 disk_device_name(device), 0, 0))
            continue;

        trim_device_string_padding(device, "vendor");
        trim_device_string_padding(device, "model");
        trim_device_string_padding(device, "serial");
        json_array_append(disks, device);
    }
    return disks;
}

/* ---- device contents ---- */

json_t *disk_read_signatures(const char *path, GError **error)
{
    const char *argv[] = {"wipefs", "--no-act", "--json", "--output", "TYPE,LABEL,UUID,USAGE",
                          path,     NULL};
    g_autofree char *output = NULL;
    if (!program_run(argv, PROBE_SECONDS, &output, error))
        return NULL;

    g_autoptr(json_t) answer = json_loads(*output ? output : "{\"signatures\":[]}", 0, NULL);
    json_t *signatures = json_object_get(answer, "signatures");
    if (!json_is_array(signatures))
        return wire_fail_null(error, WIRE_ERROR_PARSE,
                              "wipefs printed no valid signature list for %s", path);
    return json_incref(signatures);
}

static void probe_signatures(json_t *device)
{
    static const char *const keys[] = {"fstype", "label", "uuid", "pttype"};
    g_autoptr(GError) failure = NULL;
    g_autofree char *path = g_strconcat("/dev/", disk_device_name(device), NULL);
    g_autoptr(json_t) signatures = disk_read_signatures(path, &failure);
    if (!signatures) {
        wire_set_nonempty_string(device, "unread", failure->message);
        return;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++)
        (void)json_object_del(device, keys[i]);

    WIRE_EACH (disk_signature, signature, signatures) {
        const char *type = WIRE_OR(signature, type, "data");
        gboolean table = g_str_equal(signature.usage, "partition-table");
        const BlockDevice known = block_device(device);
        /* If there are several signatures, a pool member's takes precedence. */
        if ((table ? known.given.pttype : known.given.fstype) &&
            !g_str_has_suffix(type, "_member"))
            continue;

        wire_set_nonempty_string(device, table ? "pttype" : "fstype", type);
        if (!table)
            json_object_update_new(
                device, disk_signature_json(&(DiskSignature){.label = signature.label,
                                                             .uuid = signature.uuid}));
    }
}

static void probe_device_if_needed(json_t *device, gboolean wanted, gboolean passive)
{
    g_autofree char *record = g_strconcat("/run/udev/data/b", disk_device_number(device), NULL);
    if (!wanted && access(record, F_OK) == 0)
        return;
    if (wanted || !passive)
        probe_signatures(device);
    else
        wire_set_nonempty_string(device, "unread", "udev does not know it");
}

/* ---- sysfs and /dev ---- */

static char *read_attribute(const char *directory, const char *name)
{
    g_autofree char *path = g_build_filename(directory, name, NULL);
    return proc_read_attribute_file(AT_FDCWD, path);
}

static void add_pci_and_usb_ancestors(json_t *hardware, const char *entry)
{
    g_autofree char *directory = realpath(entry, NULL);
    for (char *last; directory && (last = strrchr(directory, '/')) && last > directory;
         *last = '\0') {
        g_autofree char *vendor = read_attribute(directory, "idVendor");
        g_autofree char *product = vendor ? read_attribute(directory, "idProduct") : NULL;
        if (product)
            wire_array_add_printf(hardware, "%s:%s", vendor, product);
        else if (g_regex_match_simple("^\\w{4,}:\\w\\w:\\w\\w\\.\\d$", last + 1, G_REGEX_RAW,
                                      0))
            wire_array_add(hardware, last + 1);
    }
}

static void add_disk_details(json_t *disk)
{
    g_autofree char *entry = g_build_filename(BLOCK, disk_device_name(disk), NULL);
    g_autofree char *autoclear = read_attribute(entry, "loop/autoclear");
    g_autofree char *number = read_attribute(entry, "diskseq");
    g_autofree char *boot = proc_boot_id();

    /* With native NVMe multipath, a disk is below its subsystem, which links to the
     * controllers. */
    g_auto(GStrv) controllers = sysfs_glob("%s/device/nvme[0-9]*", entry);
    json_t *hardware = json_array();
    add_pci_and_usb_ancestors(hardware, entry);
    for (char **controller = controllers; *controller; controller++)
        add_pci_and_usb_ancestors(hardware, *controller);
    json_object_set_new(disk, "hardware", hardware);

    wire_set_boolean(disk, "remote", lun_sysfs_entry_is_remote(entry));
    wire_set_boolean(disk, "hidden", g_strcmp0(autoclear, "1") == 0);
    wire_set_string_printf(disk, "sequence", "%.8s-%s", boot,
                           number ? number : disk_device_name(disk));
}

/* Maps each device name to the paths that match `pattern` and resolve to that device or, if
 * `read` is set, whose files contain its path. */
static json_t *index_paths_by_device(const char *pattern, gboolean read)
{
    json_t *index = json_object();
    g_auto(GStrv) paths = sysfs_glob("%s", pattern);
    for (char **path = paths; *path; path++) {
        g_autofree char *device =
            read ? proc_read_attribute_file(AT_FDCWD, *path) : realpath(*path, NULL);
        if (!device || !g_str_has_prefix(device, "/dev/"))
            continue;

        const char *name = device + strlen("/dev/");
        if (!json_object_get(index, name))
            json_object_set_new(index, name, json_array());
        wire_array_add(json_object_get(index, name), *path);
    }
    return index;
}

static gboolean has_duplicate_id(const json_t *devices, const json_t *disk, const char *key)
{
    const char *number = wire_get_string(disk, key, "");
    JSON_EACH (other, devices)
        if (other != disk && *number && g_str_equal(number, wire_get_string(other, key, "")))
            return TRUE;
    return FALSE;
}

/* Prefers a name with the model, which says more than a WWN; both survive a move to another
 * port. But if disks share a serial number or WWN, udev gives the name to the one it saw
 * last. */
const char *disk_device_stable_path(const json_t *devices, const json_t *disk,
                                    const json_t *device)
{
#define BY_WWN "wwn-|nvme-(eui|nvme|uuid)\\.|scsi-\\d"
    static const struct {
        const char *pattern, *number;
    } ranks[] = {{"/by-id/(?!" BY_WWN "|lvm-pv-)", "serial"},
                 {"/by-id/(" BY_WWN ")", "wwn"},
                 {"/by-partuuid/"},
                 {"/by-path/"}};

    for (size_t i = 0; i < G_N_ELEMENTS(ranks); i++) {
        if (ranks[i].number && has_duplicate_id(devices, disk, ranks[i].number))
            continue;
        JSON_EACH (link, block_device(device).links)
            if (g_regex_match_simple(ranks[i].pattern, json_string_value(link), 0, 0))
                return json_string_value(link);
    }
    return NULL;
}

char *disk_stable_path(const json_t *devices, const char *path)
{
    g_autofree char *real = realpath(path, NULL);
    g_autofree char *name = g_path_get_basename(real ? real : path);
    g_autoptr(json_t) links = index_paths_by_device("/dev/disk/by-*/*", FALSE);
    g_autoptr(json_t) device = json_pack("{s:O*}", "links", json_object_get(links, name));

    const json_t *disk = NULL; /* parent disk; NULL for an optical drive or multi-disk device */
    JSON_EACH (one, devices) {
        const json_t *part = wire_array_find(block_device(one).children, "kname", name);
        if (g_str_equal(disk_device_name(one), name) || disk_device_has_type(part, "part"))
            disk = one;
    }

    const char *stable = disk_device_stable_path(devices, disk, device);
    return g_strdup(stable ? stable : path);
}

static void add_device_aliases(const GPtrArray *all)
{
    g_autoptr(json_t) links = index_paths_by_device("/dev/disk/by-*/*", FALSE);
    g_autoptr(json_t) loops = index_paths_by_device(BLOCK "/loop*/loop/backing_file", TRUE);

    PTR_EACH (json_t, device, all) {
        const char *file = json_string_value(
            json_array_get(json_object_get(loops, disk_device_name(device)), 0));
        const char *loop = file ? file + strlen(BLOCK "/") : NULL;
        (void)json_object_set(device, "links",
                              json_object_get(links, disk_device_name(device)));
        if (loop)
            json_object_set_new(device, "backs", json_stringn(loop, strcspn(loop, "/")));
    }
}

static gboolean any_device_has_name(const GPtrArray *family, const json_t *names)
{
    PTR_EACH (const json_t, device, family)
        JSON_EACH (name, names)
            if (disk_device_matches_name(device, json_string_value(name)))
                return TRUE;
    return FALSE;
}

json_t *disk_devices_read(const json_t *probe, gboolean passive, GError **error)
{
    const char *argv[] = {"lsblk", "--json", "--bytes", "--output", columns, NULL};
    g_autofree char *output = NULL;
    if (!program_run(argv, LIST_SECONDS, &output, error))
        return NULL;
    json_t *disks = disk_devices_parse(output, error);
    if (!disks)
        return NULL;

    JSON_EACH (disk, disks)
        add_disk_details(disk);
    g_autoptr(GPtrArray) all = disk_devices_flatten(disks);
    add_device_aliases(all);

    WIRE_EACH (block_device, disk, disks) {
        g_autoptr(json_t) one = json_pack("[O]", disk.json);
        g_autoptr(GPtrArray) family = disk_devices_flatten(one);
        gboolean wanted = any_device_has_name(family, probe);
        /* Do not probe a remote disk: reading a LUN that has no path would block forever. */
        if (disk.hidden || disk.remote)
            continue;
        PTR_EACH (json_t, device, family)
            if (EACH_INDEX(device) == 0 || disk_device_has_type(device, "part"))
                probe_device_if_needed(device, wanted, passive);
    }
    return disks;
}
