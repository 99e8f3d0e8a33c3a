/* The steps are those of "Manual deployment" and "Adding/removing monitors" in Ceph's manual.
 */
#include "backend/ceph/daemons.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/wait.h"
#include "backend/ceph/config.h"
#include "backend/ceph/status.h"
#include "backend/storage/tree/tree.h"
#include "backend/updates/packages.h"
#include "backend/updates/upgrade.h"

#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

#define DATA "/var/lib/ceph"
/* A new Ceph monitor's data directory is built here, and then renamed into place. */
#define STAGING "/var/lib/ceph/tmp/gantry"
static const char staged_data[] = STAGING "/data";
static const char staged_map[] = STAGING "/monmap";
static const char staged_keyring[] = STAGING "/keyring";

enum { TOOL_SECONDS = 1200, BOOT_SECONDS = 600, POLL_US = 2000000 };

static gboolean run_ceph_tool(const char *const *argv, GError **error)
{
    return program_run(argv, TOOL_SECONDS, NULL, error) || ceph_redact_keys_in_error(error);
}
#define RUN(error, ...) run_ceph_tool(CEPH_ARGUMENTS(__VA_ARGS__), error)

#define LISTED_VOLUME(X) X(TEXT, type) X(STRINGS, devices) X(JSON, tags)
WIRE_STRUCT(ListedVolume, listed_volume, LISTED_VOLUME)

gboolean ceph_install(gboolean daemons, const Job *job, GError **error)
{
    /* qemu-block-extra has QEMU's rbd driver. On Debian 13, ceph-osd depends on ceph-volume. */
    static const char *const client[] = {"ceph-common", "qemu-block-extra", NULL};
    static const char *const server[] = {"ceph-common", "qemu-block-extra", "ceph-mon",
                                         "ceph-mgr",    "ceph-osd",         NULL};
    return upgrade_install_missing_packages(daemons ? server : client, job, error);
}

/* Returns the major version that a program prints after the label, or 0. */
static int query_major_version(const char *const *argv, const char *label)
{
    g_autofree char *output = NULL;
    if (!program_run(argv, TOOL_SECONDS, &output, NULL))
        return 0;

    SPLIT_EACH (line, output, "\n")
        if (g_str_has_prefix(g_strchug(line), label))
            return packages_major_version(line + strlen(label));
    return 0;
}

int ceph_find_release(void)
{
    const char *const status[] = {"dpkg-query", "--show",
                                  "--showformat=${db:Status-Status} ${Version}", "ceph-common",
                                  NULL};
    const int installed = query_major_version(status, "installed ");
    if (installed)
        return installed;

    const char *const policy[] = {"apt-cache", "policy", "ceph-common", NULL};
    return query_major_version(policy, "Candidate: ");
}

char *ceph_generate_key(GError **error)
{
    const char *const argv[] = {"ceph-authtool", "--gen-print-key", NULL};
    char *key = NULL;
    return program_run(argv, TOOL_SECONDS, &key, error) ? key : NULL;
}

/* ---- units and keyrings ---- */

static char *ceph_daemon_unit_name(const char *daemon, const char *name)
{
    return g_strdup_printf("ceph-%s@%s.service", daemon, name);
}

/* Ceph's units allow only a few starts in 30 minutes. Fails harmlessly for an unloaded unit. */
static void reset_failed_unit(const char *daemon, const char *name)
{
    g_autofree char *unit = ceph_daemon_unit_name(daemon, name);
    (void)RUN(NULL, "systemctl", "reset-failed", unit);
}

static gboolean start_unit(const char *daemon, const char *name, GError **error)
{
    g_autofree char *unit = ceph_daemon_unit_name(daemon, name);
    reset_failed_unit(daemon, name);
    return RUN(error, "systemctl", "enable", "--now", unit);
}

static gboolean stop_unit(const char *daemon, const char *name, GError **error)
{
    g_autofree char *unit = ceph_daemon_unit_name(daemon, name);
    /* Disable with --runtime too, since that is how ceph-volume enables an OSD's unit. */
    return RUN(error, "systemctl", "disable", "--runtime", unit) &&
           RUN(error, "systemctl", "disable", "--now", unit);
}

static char *ceph_daemon_data_dir(const char *daemon, const char *name)
{
    return g_strdup_printf(DATA "/%s/ceph-%s", daemon, name);
}

/* Stores the keyring that a ceph command prints, for the user ceph. */
static gboolean write_keyring(const char *const *command, const char *path, GError **error)
{
    g_autofree char *output = NULL;
    if (!ceph_run(NULL, command, &output, error))
        return FALSE;
    g_autofree char *text = g_strconcat(output, "\n", NULL);
    return ceph_replace_file(path, text, 0600, error) &&
           RUN(error, "chown", "--no-dereference", "ceph:ceph", path);
}

/* Writes the keyring that the command prints, and chowns it and its directory to ceph. */
static gboolean write_daemon_keyring(const char *const *command, const char *directory,
                                     const char *name, GError **error)
{
    g_autofree char *path = g_build_filename(directory, name, NULL);
    return write_keyring(command, path, error) &&
           RUN(error, "chown", "--no-dereference", "ceph:ceph", directory);
}

/* Without this key, ceph-crash.service cannot report the crashes of this node's daemons. */
static gboolean write_crash_keyring(GError **error)
{
    return write_keyring(CEPH_ARGUMENTS("auth", "get-or-create", "client.crash", "mon",
                                        "profile crash", "mgr", "profile crash"),
                         "/etc/ceph/ceph.client.crash.keyring", error);
}

/* ---- monitors and managers ---- */

gboolean ceph_monitor_exists(const char *node)
{
    g_autofree char *directory = ceph_daemon_data_dir("mon", node);
    return access(directory, F_OK) == 0;
}

static gboolean stage_first_monitor_keyring_and_map(GError **error)
{
    g_autofree char *fsid = ceph_config_get(CEPH_CONFIG, "fsid");
    g_autofree char *admin = ceph_config_get(CEPH_KEYRING, "key");
    if (!fsid || !admin)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "cannot read " CEPH_CONFIG " and its keyring");

    g_autofree char *key = ceph_generate_key(error);
    if (!key)
        return FALSE;

    g_autofree char *keyring = g_strdup_printf(
        "[mon.]\nkey = %s\ncaps mon = \"allow *\"\n"
        "[client.admin]\nkey = %s\ncaps mon = \"allow *\"\ncaps osd = \"allow *\"\n"
        "caps mgr = \"allow *\"\ncaps mds = \"allow *\"\n",
        key, admin);
    if (!ceph_replace_file(staged_keyring, keyring, 0600, error))
        return FALSE;
    return RUN(error, "monmaptool", "--create", "--fsid", fsid, staged_map);
}

static gboolean fetch_mon_keyring_and_monmap(const char *node, GError **error)
{
    if (!write_daemon_keyring(CEPH_ARGUMENTS("auth", "get", "mon."), STAGING, "keyring",
                              error) ||
        !CEPH_RUN(error, "mon", "getmap", "-o", staged_map))
        return FALSE;
    /* A reinstalled node is still in the monitor map, so remove it. For a node that is not in
     * the map, the command fails harmlessly. */
    (void)RUN(NULL, "monmaptool", "--rm", node, staged_map);
    return TRUE;
}

gboolean ceph_monitor_create(const char *node, const char *address, gboolean first,
                             GError **error)
{
    g_autofree char *directory = ceph_daemon_data_dir("mon", node);
    g_autofree char *endpoints = ceph_format_monitor_endpoints(address);

    if (!dir_tree_remove(STAGING, error))
        return FALSE;
    if (first) {
        if (!stage_first_monitor_keyring_and_map(error))
            return FALSE;
    } else {
        if (!fetch_mon_keyring_and_monmap(node, error))
            return FALSE;
    }

    if (!RUN(error, "monmaptool", "--addv", node, endpoints, staged_map))
        return FALSE;
    if (!RUN(error, "chown", "-R", "ceph:ceph", STAGING))
        return FALSE;
    if (!RUN(error, "ceph-mon", "--mkfs", "--id", node, "--setuser", "ceph", "--setgroup",
             "ceph", "--mon-data", staged_data, "--monmap", staged_map, "--keyring",
             staged_keyring))
        return FALSE;

    if (ceph_monitor_exists(node)) {
        if (!stop_unit("mon", node, error))
            return FALSE;
        if (!dir_tree_remove(directory, error))
            return FALSE;
    }

    if (rename(staged_data, directory) < 0 || !io_sync_path(DATA "/mon"))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", directory);
    return dir_tree_remove(STAGING, error);
}

gboolean ceph_monitor_start(const char *node, GError **error)
{
    return start_unit("mon", node, error);
}

gboolean ceph_start_mgr_daemon(const char *node, GError **error)
{
    g_autofree char *directory = ceph_daemon_data_dir("mgr", node);
    g_autofree char *user = g_strconcat("mgr.", node, NULL);

    if (!write_daemon_keyring(CEPH_ARGUMENTS("auth", "get-or-create", user, "mon",
                                             "allow profile mgr", "osd", "allow *", "mds",
                                             "allow *"),
                              directory, "keyring", error))
        return FALSE;
    if (!write_crash_keyring(error))
        return FALSE;
    return start_unit("mgr", node, error);
}

gboolean ceph_monitor_remove_local(const char *node, GError **error)
{
    g_autofree char *monitor = ceph_daemon_data_dir("mon", node),
                    *manager = ceph_daemon_data_dir("mgr", node);

    if (!ceph_monitor_exists(node))
        return TRUE;
    if (!stop_unit("mgr", node, error))
        return FALSE;
    if (!stop_unit("mon", node, error))
        return FALSE;
    if (!dir_tree_remove(manager, error))
        return FALSE;
    return dir_tree_remove(monitor, error);
}

/* ---- OSDs ---- */

json_t *ceph_osd_volumes_parse(const json_t *listing, const char *fsid)
{
    json_t *volumes = json_array();
    JSON_MEMBERS (number, parts, listing) {
        WIRE_EACH (listed_volume, part, parts) {
            CephVolume volume = {.uuid = wire_get_string(part.tags, "ceph.osd_fsid", ""),
                                 .devices = part.devices,
                                 .given.osd = true};
            if (g_str_equal(part.type, "block") &&
                g_str_equal(wire_get_string(part.tags, "ceph.cluster_fsid", ""), fsid) &&
                g_ascii_string_to_signed(number, 10, 0, G_MAXINT32, &volume.osd, NULL))
                json_array_append_new(volumes, ceph_volume_json(&volume));
        }
    }
    return volumes;
}

/* Returns the OSD volumes of all clusters on this node, by OSD number. */
static json_t *list_lvm_osd_volumes(GError **error)
{
    const char *const argv[] = {"ceph-volume", "lvm", "list", "--format", "json", NULL};
    g_autofree char *output = NULL;
    if (!program_run(argv, TOOL_SECONDS, &output, error))
        return NULL;

    json_t *listing = json_loads(output, 0, NULL);
    if (!listing)
        return wire_fail_null(error, WIRE_ERROR_PARSE,
                              "'ceph-volume lvm list' printed no valid JSON");
    return listing;
}

json_t *ceph_osd_volumes_read(GError **error)
{
    g_autofree char *fsid = ceph_config_get(CEPH_CONFIG, "fsid");
    g_autofree char *program = g_find_program_in_path("ceph-volume");
    if (!fsid || !program || !ceph_config_is_managed())
        return json_array();
    g_autoptr(json_t) listing = list_lvm_osd_volumes(error);
    return listing ? ceph_osd_volumes_parse(listing, fsid) : NULL;
}

gboolean ceph_osd_volumes_check_none_foreign(const json_t *listing, const json_t *map,
                                             GError **error)
{
    JSON_MEMBERS (number, parts, listing) {
        WIRE_EACH (listed_volume, part, parts) {
            /* An OSD's plain partitions are listed without tags, next to its logical volume. */
            const char *uuid = wire_get_string(part.tags, "ceph.osd_fsid", NULL);
            if (uuid && !wire_array_find(ceph_osd_map(map).osds, "uuid", uuid))
                return wire_fail(
                    error, WIRE_ERROR_CONFLICT,
                    "cannot create an OSD while %s holds osd.%s, which is not in "
                    "this Ceph cluster: ceph-volume could erase it. Detach that "
                    "disk, or destroy its data with 'ceph-volume lvm zap --destroy "
                    "--osd-fsid %s'",
                    part.devices.count ? wire_strings_get_nth(part.devices, 0) : "a disk",
                    number, uuid);
        }
    }
    return TRUE;
}

static gboolean has_part_on_devices(const json_t *parts, const json_t *paths)
{
    WIRE_EACH (listed_volume, part, parts)
        STRINGS_EACH (device, part.devices)
            if (wire_array_has(paths, device))
                return TRUE;
    return FALSE;
}

gboolean ceph_osd_check_can_create(const json_t *erased, GError **error)
{
    if (!ceph_config_is_managed())
        return TRUE;

    g_autoptr(json_t) listing = list_lvm_osd_volumes(NULL);
    g_autoptr(json_t) remaining = json_object();
    JSON_MEMBERS (number, parts, listing)
        if (!has_part_on_devices(parts, erased))
            json_object_set(remaining, number, parts);
    if (json_object_size(remaining) == 0)
        return TRUE;

    g_autoptr(json_t) map = CEPH_QUERY(NULL, "osd", "dump");
    if (!map)
        return TRUE;
    return ceph_osd_volumes_check_none_foreign(remaining, map, error);
}

CephVolume ceph_osd_volumes_find_by_device(const json_t *volumes, const char *path)
{
    WIRE_EACH (ceph_volume, volume, volumes)
        if (wire_strings_contain(volume.devices, path))
            return volume;
    return ceph_volume(NULL);
}

/* Returns the OSD's entry in the cluster's map, which is JSON's null if it has none. */
static json_t *query_osd_map_for_uuid(const char *uuid, GError **error)
{
    g_autoptr(json_t) map = CEPH_QUERY(error, "osd", "dump");
    json_t *entry = wire_array_find(ceph_osd_map(map).osds, "uuid", uuid);
    return !map ? NULL : entry ? json_incref(entry) : json_null();
}

static gboolean await_osd_up(CephVolume volume, const Job *job, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(job, BOOT_SECONDS, POLL_US);
    do {
        g_autoptr(json_t) entry = query_osd_map_for_uuid(volume.uuid, NULL);
        if (ceph_osd_entry(entry).up)
            return TRUE;
    } while (wait_before_retry(&waiter));

    return wait_fail(&waiter, error,
                     "osd.%d is not up after %d s: see 'journalctl -u ceph-osd@%d' there",
                     (int)volume.osd, BOOT_SECONDS, (int)volume.osd);
}

gboolean ceph_osd_create(const char *path, const Job *job, GError **error)
{
    const char *const argv[] = {"ceph-volume", "lvm", "create", "--bluestore",
                                "--data",      path,  NULL};

    /* Check that the OSD map knows all local OSD volumes. The new OSD gets a number that is not
     * in the map, and after a failure ceph-volume destroys every volume with that number, of
     * any cluster. */
    g_autoptr(json_t) listing = list_lvm_osd_volumes(error);
    if (!listing)
        return FALSE;
    g_autoptr(json_t) map = CEPH_QUERY(error, "osd", "dump");
    if (!map)
        return FALSE;
    if (!ceph_osd_volumes_check_none_foreign(listing, map, error))
        return FALSE;

    if (!write_daemon_keyring(CEPH_ARGUMENTS("auth", "get", "client.bootstrap-osd"),
                              DATA "/bootstrap-osd", "ceph.keyring", error))
        return FALSE;
    if (!write_crash_keyring(error))
        return FALSE;
    if (!run_ceph_tool(argv, error))
        return FALSE;

    g_autoptr(json_t) volumes = ceph_osd_volumes_read(error);
    if (!volumes)
        return FALSE;
    const CephVolume volume = ceph_osd_volumes_find_by_device(volumes, path);
    if (!volume.json)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "ceph-volume created no OSD on %s: see /var/log/ceph/ceph-volume.log",
                         path);
    return await_osd_up(volume, job, error);
}

gboolean ceph_osd_stop(gint64 osd, GError **error)
{
    g_autofree char *number = g_strdup_printf("%d", (int)osd);
    return stop_unit("osd", number, error);
}

gboolean ceph_osd_erase(gint64 osd, const char *uuid, const Job *job, GError **error)
{
    const char *const zap[] = {"ceph-volume", "lvm", "zap", "--destroy",
                               "--osd-fsid",  uuid,  NULL};
    g_autofree char *number = g_strdup_printf("%d", (int)osd);
    g_autofree char *activation = g_strdup_printf("lvm-%s-%s", number, uuid);
    g_autofree char *directory = ceph_daemon_data_dir("osd", number);

    g_autoptr(json_t) entry = query_osd_map_for_uuid(uuid, error);
    if (!entry)
        return FALSE;
    if (json_is_object(entry))
        return wire_fail(error, WIRE_ERROR_STATE, "osd.%s is still in the cluster", number);

    g_autoptr(json_t) volumes = ceph_osd_volumes_read(error);
    if (!volumes)
        return FALSE;
    if (!stop_unit("volume", activation, error))
        return FALSE;

    if (!wire_array_find(volumes, "uuid", uuid))
        job_warn(job, "the disk of osd.%s is missing, and was not erased", number);
    else if (!run_ceph_tool(zap, error))
        return FALSE;

    /* The directory is a tmpfs, which ceph-volume has unmounted unless the disk is missing. */
    (void)umount2(directory, UMOUNT_NOFOLLOW);
    return dir_tree_remove(directory, error);
}

/* Fails if another volume has the same OSD number. Ceph reuses numbers, so an obsolete OSD's
 * unit and directory may belong to another OSD by now. */
static gboolean check_osd_id_unique(CephVolume volume, GError **error)
{
    g_autoptr(json_t) volumes = ceph_osd_volumes_read(error);
    WIRE_EACH (ceph_volume, other, volumes)
        if (other.osd == volume.osd && !g_str_equal(other.uuid, volume.uuid))
            return wire_fail(error, WIRE_ERROR_CONFLICT,
                             "two disks claim to be osd.%d: erase the obsolete one with "
                             "'ceph-volume lvm zap --destroy --osd-fsid %s' while osd.%d is "
                             "stopped",
                             (int)volume.osd, volume.uuid, (int)volume.osd);
    return volumes != NULL;
}

gboolean ceph_osd_is_removed(CephVolume volume)
{
    g_autoptr(json_t) entry = query_osd_map_for_uuid(volume.uuid, NULL);
    return json_is_null(entry);
}

gboolean ceph_osd_start_or_erase_unusable(CephVolume volume, gboolean wipe, gboolean *erased,
                                          const Job *job, GError **error)
{
    g_autofree char *number = g_strdup_printf("%d", (int)volume.osd);
    g_autoptr(json_t) entry = query_osd_map_for_uuid(volume.uuid, error);
    if (json_is_null(entry) && !wipe)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the disk has the data of osd.%s, which was removed from Ceph: to "
                         "erase it, repeat the command with the disk named again in --wipe",
                         number);

    if (entry && !ceph_osd_entry(entry).up_from) {
        /* The OSD has never been up. Stop it, so that it cannot come up and receive data, then
         * read its entry in the OSD map again. */
        if (!check_osd_id_unique(volume, error))
            return FALSE;
        if (!ceph_osd_stop(volume.osd, error))
            return FALSE;
        wire_json_unref_and_set(&entry, query_osd_map_for_uuid(volume.uuid, error));
    }
    if (!entry)
        return FALSE;

    reset_failed_unit("osd", number);
    const CephOsdEntry osd = ceph_osd_entry(entry);
    if (osd.up_from) {
        if (osd.up)
            return TRUE;
        if (!RUN(error, "ceph-volume", "lvm", "activate", number, volume.uuid))
            return FALSE;
        return await_osd_up(volume, job, error);
    }

    job_log(job, "erasing osd.%s, which is incomplete or was removed", number);
    *erased = FALSE;
    if (json_is_object(entry) &&
        !CEPH_RUN(error, "osd", "purge-new", number, "--yes-i-really-mean-it"))
        return FALSE;
    *erased = ceph_osd_erase(volume.osd, volume.uuid, job, error);
    return *erased;
}
