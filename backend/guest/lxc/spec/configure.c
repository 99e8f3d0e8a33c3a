/* Reading and changing a container's spec. Limits, mounts and veth NICs take effect at once,
 * everything else at the next start. */
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/application/supply.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/hooks.h"
#include "backend/guest/lxc/spec/hotplug.h"
#include "backend/guest/lxc/spec/hotplug_mounts.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/network/network.h"
#include "backend/guest/lxc/network/nics.h"
#include "backend/guest/lxc/network/ports.h"
#include "backend/guest/lxc/observe/describe.h"
#include "backend/guest/lxc/process.h"
#include "backend/guest/lxc/spec/devices.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/lxc/spec/raw.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/lxc/template/volumes.h"
#include "backend/guest/nameservers.h"
#include "backend/guest/spec/check.h"
#include "backend/guest/spec/fields.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

/* ---- network settings and raw lines that wait for the next start ---- */

/* A JSON comment: {"pid", "start", "fields"}. The fields (null: unset) are those that the
 * container was started with. They are valid while the process with that start time is the
 * container's init or monitor; an earlier monitor may linger after a stop. */
#define RUNNING "gantry.running"

/* Ends the definition in the live spec of a container that runs with an earlier one. */
#define EDITED "\n# edited since the container's start\n"

/* Returns the field values that the container started with (new reference); {} if stale. */
static json_t *load_settings_from_container_start(LxcHandle *handle, const char *config)
{
    LxcProcess process, init;
    g_autofree char *text = lxc_get_setting_from_comment(config, RUNNING);
    g_autoptr(json_t) record = text ? json_loads(text, 0, NULL) : NULL;
    json_t *fields = json_object_get(record, "fields");
    pid_t pid = (pid_t)wire_get_integer(record, "pid", 0);

    /* Detect settings that were recorded at an earlier start of the container. The check is
     * skipped in the middle of a reboot, when there is no init. */
    gboolean earlier = pid && lxc_process_read_stat(handle->init_pid(handle), &init) &&
                       pid != init.pid && pid != init.parent;
    if (!json_is_object(fields) || earlier || !lxc_process_read_stat(pid, &process))
        return json_object();
    if ((gint64)process.start_ticks != wire_get_integer(record, "start", -1))
        return json_object();
    return json_incref(fields);
}

/* handle: the running container's liblxc handle, or NULL if it is not running. */
static void record_running_settings_in_config(LxcHandle *handle, const GuestSpec *old,
                                              const GuestSpec *spec, GString *config)
{
    LxcProcess process;
    g_autofree char *path = handle ? lxc_mounts_rootfs_path(old->definition) : NULL;
    g_autoptr(LxcRootfs) root = path ? lxc_rootfs_open(path, NULL) : NULL;
    lxc_store_setting_in_comment(config, RUNNING, NULL);
    if (!root || !lxc_process_read_stat(handle->init_pid(handle), &process))
        return;

    /* If LXC assigns the addresses, tie the record to LXC's monitor instead of init: the
     * monitor outlives a reboot, and assigns the addresses that it was started with. */
    const gboolean tied_to_monitor = lxc_network_is_set_by_lxc(root) || old->lxc || spec->lxc;
    if (tied_to_monitor && !lxc_process_read_stat(process.parent, &process))
        return;

    g_autoptr(json_t) running = load_settings_from_container_start(handle, old->definition);
    g_autoptr(json_t) changed = guest_fields_diff(old, spec, FALSE);
    gboolean dns = lxc_network_manager_sets_dns(root);
    JSON_MEMBERS (name, value, changed)
        if ((dns ? lxc_spec_is_network_field(name) : guest_field_is_address(name)) &&
            !json_object_get(running, name))
            json_object_set(running, name, value);
    if (g_strcmp0(old->lxc, spec->lxc) != 0 && !json_object_get(running, "lxc"))
        json_object_set_new(running, "lxc",
                            old->lxc ? wire_json_string_new(old->lxc) : json_null());

    g_autoptr(json_t) record = json_pack("{s:i,s:I,s:O}", "pid", (int)process.pid, "start",
                                         (json_int_t)process.start_ticks, "fields", running);
    g_autofree char *text = json_dumps(record, JSON_SORT_KEYS);
    if (json_object_size(running) > 0)
        lxc_store_setting_in_comment(config, RUNNING, text);
}

/* ---- reading and changing ---- */

static LxcHandle *open_container_if_running(const char *native)
{
    return lxc_monitor_is_listening(native) ? lxc_open_container_handle(native, NULL) : NULL;
}

static char *get_running_config_value(const char *key, gconstpointer user)
{
    LxcHandle *handle = (LxcHandle *)(gintptr)user;
    return handle->get_running_config_item(handle, key);
}

/* Returns the running container's values of a repeatable LXC config key, except those from the
 * admin's raw config lines, which come last. */
static GStrv get_running_values_of_key(LxcHandle *handle, const char *key,
                                       const GuestSpec *spec)
{
    g_autofree char *text = get_running_config_value(key, handle);
    g_auto(GStrv) raw = lxc_config_find_all(spec->lxc ? spec->lxc : "", key);
    GStrv values = g_strsplit(text ? text : "", "\n", -1);

    for (char **one = raw; *one; one++)
        for (guint i = g_strv_length(values); i-- > 0;)
            if (g_str_equal(values[i], *one)) {
                *values[i] = '\0';
                break;
            }
    return values;
}

/* Asks LXC's monitor for the values in effect of the settings that change only when the
 * container starts. */
static void read_running_container_settings(LxcHandle *handle, GuestSpec *spec)
{
    g_autofree char *nesting = get_running_config_value("lxc.apparmor.allow_nesting", handle);
    g_autofree char *filter = get_running_config_value("lxc.seccomp.profile", handle);
    g_auto(GStrv) entries = get_running_values_of_key(handle, LXC_MOUNT_KEY, spec);
    g_auto(GStrv) rules = get_running_values_of_key(handle, LXC_APPARMOR_RULE, spec);

    lxc_devices_read(entries, spec);
    lxc_spec_read_mount_types(rules, spec);
    spec->keyctl = g_strcmp0(filter, LXC_NO_KEYCTL) != 0;
    if (spec->given.nesting && nesting && *nesting)
        spec->nesting = *nesting == '1';

    g_autofree char *hostname = get_running_config_value("lxc.uts.name", handle);
    if (spec->hostname && hostname && *hostname)
        spec->hostname = guest_spec_strdup(spec, hostname);

    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        g_autofree char *key = g_strdup_printf("lxc.net.%d.veth.pair", (int)nic->index);
        if (g_strcmp0(nic->connection, "veth") == 0)
            nic->tap = guest_spec_own_pointer(spec, get_running_config_value(key, handle));
    }
}

GuestSpec *lxc_get_spec(const GuestSettings *settings, const char *native, gboolean saved,
                        GError **error)
{
    g_autofree char *text = lxc_get_definition(settings, native, saved, error);
    if (!text)
        return NULL;

    g_autoptr(LxcHandle) handle = saved ? NULL : open_container_if_running(native);
    GuestSpec *spec =
        handle ? lxc_spec_read_with_nic_lookup(text, get_running_config_value, handle)
               : lxc_spec_read(text);
    if (handle) {
        g_autoptr(json_t) running = load_settings_from_container_start(handle, text);
        guest_fields_set_values(spec, running);
        read_running_container_settings(handle, spec);
        lxc_application_read_started(native, spec);
        lxc_hotplug_read_kept_memory(handle, spec);

        const pid_t init = handle->init_pid(handle);
        lxc_nics_merge_hotplugged(native, init, spec);
        if (lxc_reboot_is_edited(native, init))
            spec->definition = guest_spec_own_pointer(spec, g_strconcat(text, EDITED, NULL));
    }

    spec->name = guest_spec_own_pointer(spec, g_path_get_basename(native));
    return spec;
}

/* Restores the network files to the state of `old` after a failure. */
static void revert_network_files(const GuestSpec *old, const GuestSpec *spec)
{
    const GuestDiskSpec *root = guest_spec_disk(spec, "/");
    g_autoptr(LxcRootfs) rootfs = root ? lxc_rootfs_open(root->source, NULL) : NULL;
    g_autoptr(GString) unused = g_string_new(NULL);
    if (rootfs)
        (void)lxc_network_write(rootfs, spec, old, unused, NULL, NULL);
}

static gboolean write_identity_changes(const LxcRootfs *root, const GuestSpec *old,
                                       const GuestSpec *spec, const Job *job, GError **error)
{
    if (g_strcmp0(old->timezone, spec->timezone) != 0 &&
        !lxc_identity_set_timezone(root, spec->timezone, job, error))
        return FALSE;
    if (!lxc_identity_revoke_root_credentials(root, spec, job, error))
        return FALSE;
    if (!lxc_identity_set_root_credentials(root, spec, job, error))
        return FALSE;

    if (!old->hostname || g_strcmp0(old->hostname, spec->hostname) == 0)
        return TRUE;
    return lxc_identity_set_hostname(root, spec->hostname, job, error);
}

/* Such a change does not need the root file system, so the volumes of a container that has lost
 * its root can be saved. */
static gboolean only_detaches_disks(const GuestSpec *old, const GuestSpec *spec)
{
    g_autoptr(json_t) changed = guest_fields_diff(old, spec, TRUE);
    JSON_MEMBERS (name, value, changed) {
        const char *base = guest_field_base_name(name);
        if (base == name)
            return FALSE;

        g_autofree char *disk = g_strndup(name, (gsize)(base - name - 1));
        if (!guest_spec_disk(old, disk) || guest_spec_disk(spec, disk))
            return FALSE;
    }
    return json_object_size(changed) > 0;
}

gboolean lxc_write_config_and_rootfs(GString *config, const GuestSpec *old,
                                     const GuestSpec *spec, const Job *job, GError **error)
{
    const GuestDiskSpec *root = guest_spec_disk(spec, "/");
    g_autoptr(json_t) changed = guest_fields_diff(old, spec, FALSE);
    const gboolean revokes = spec->revokes_sshkeys || spec->revokes_password;
    if (!root && (revokes || guest_fields_have_os_setting(changed)))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the root file system of container '%s' is not a directory: change "
                         "this setting inside the container",
                         spec->name);

    lxc_spec_write(config, old, spec);
    if (!lxc_raw_validate_config_lines(config->str, old, spec, job, error))
        return FALSE;
    g_autoptr(LxcHandle) tried = lxc_handle_new_from_config_text(config->str, error);
    if (!tried)
        return FALSE;
    if (!lxc_hooks_update_seal(config, error))
        return FALSE;
    if (!root || only_detaches_disks(old, spec))
        return TRUE;

    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open(root->source, error);
    if (!rootfs || !lxc_network_write(rootfs, old, spec, config, job, error))
        return FALSE;
    if (!write_identity_changes(rootfs, old, spec, job, error)) {
        revert_network_files(old, spec);
        return FALSE;
    }
    return TRUE;
}

/* Mounts are made in order, and new ones come last. */
static gboolean check_hides_no_mount(const GuestSpec *old, const GuestSpec *spec,
                                     const GuestDiskSpec *added, GError **error)
{
    g_autofree char *prefix = g_strconcat(added->path, "/", NULL);
    for (const GuestDiskSpec *other = old->disks; other; other = other->next)
        if (guest_spec_disk(spec, other->path) && g_str_has_prefix(other->path, prefix))
            return wire_fail_field(error, WIRE_ERROR_STATE, "path",
                                   "a mount at %s would hide the one at %s: detach that first, "
                                   "and attach it again afterwards",
                                   added->path, other->path);
    return TRUE;
}

static void warn_if_reboot_undoes_mounts(LxcHandle *handle, const GuestSpec *old,
                                         const GuestSpec *spec, const Job *job)
{
    if (!lxc_hotplug_mounts_differ(old, spec) || !lxc_hooks_are_missing(handle))
        return;

    job_warn(job,
             "a reboot from inside would undo this change, because container '%s' was started "
             "without LXC's common.conf: reboot it with 'gantry guest reboot %s'",
             old->name, old->name);
}

/* Changes the mounts first: a volume must not count as unused while it is still mounted. */
static gboolean apply_spec_to_container(const char *native, int directory, LxcHandle *handle,
                                        const GuestSpec *old, const GuestSpec *spec,
                                        const Job *job, GError **error)
{
    g_autoptr(GString) config = g_string_new(old->definition);
    if ((handle &&
         !lxc_hotplug_mounts(old->name, handle->init_pid(handle), old, spec, error)) ||
        !lxc_write_config_and_rootfs(config, old, spec, job, error))
        return FALSE;

    g_autofree char *custom_log = lxc_application_find_custom_log(config->str);
    if (!custom_log)
        lxc_application_set_log_path(config, native);

    if (g_str_equal(config->str, old->definition))
        return TRUE;
    record_running_settings_in_config(handle, old, spec, config);
    if (lxc_config_write(directory, old->definition, config->str, error))
        return TRUE;
    revert_network_files(old, spec);
    return FALSE;
}

gboolean lxc_change_definition(const GuestSettings *settings, const char *native,
                               const GuestSpec *old, GuestSpec *spec, const Job *job,
                               GError **error)
{
    if (!lxc_ports_check_rate_support(old, spec, error))
        return FALSE;

    /* Mount only the root file system, which is written to, and new volumes, so that a missing
     * volume can still be detached. */
    const gboolean needs_root = !only_detaches_disks(old, spec);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        const gboolean is_written = needs_root && g_str_equal(disk->path, "/");
        if (!is_written && guest_spec_find_disk_in_old_spec(old, disk))
            continue;
        if (disk->source && !storage_ensure_mounted(settings->storages, disk->source, error))
            return FALSE;
    }

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (guest_spec_disk(old, disk->path))
            continue;
        if (!check_hides_no_mount(old, spec, disk, error))
            return FALSE;
        if (!lxc_volumes_check_mount_point(spec, disk, job, error))
            return FALSE;
    }

    if (!job_may_act(job, error))
        return FALSE;

    g_auto(Descriptor) directory = lxc_open_container_dir(native, error);
    if (directory < 0)
        return FALSE;
    g_autoptr(LxcHandle) handle = open_container_if_running(native);
    if (guest_spec_disk(spec, "/"))
        guest_set_default_nameservers(spec, old, job);

    gboolean done = (!handle || lxc_reboot_save_start_config(native, handle->init_pid(handle),
                                                             old->definition, error)) &&
                    apply_spec_to_container(native, directory, handle, old, spec, job, error);
    if (!done && handle)
        (void)lxc_hotplug_mounts(old->name, handle->init_pid(handle), spec, old, NULL);

    if (done && handle)
        warn_if_reboot_undoes_mounts(handle, old, spec, job);
    return done;
}

gboolean lxc_hotplug(const GuestSettings *settings, const char *native, const GuestSpec *old,
                     const GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(LxcHandle) handle = open_container_if_running(native);
    if (!handle)
        return TRUE;

    g_autofree char *config = lxc_get_definition(settings, native, TRUE, error);
    if (!config)
        return FALSE;
    lxc_hotplug_limits(handle, old->definition, config, job);

    g_autoptr(GuestSpec) running = lxc_get_spec(settings, native, FALSE, error);
    g_autoptr(GuestSpec) saved = lxc_spec_read(config);
    lxc_network_update_application_dns(handle, old, saved, job);
    return running && lxc_nics_hotplug(handle, running, old, saved, job, error);
}

gboolean lxc_define(const LxcAction *action, GError **error)
{
    const GuestDefineParams params = guest_define_params(action->params);
    const char *text = WIRE_OR(params, text, "");
    g_autoptr(LxcHandle) tried = lxc_handle_new_from_config_text(text, error);
    if (!tried)
        return FALSE;

    /* liblxc skips each line with another key, so it takes even a line of XML. */
    if (!g_regex_match_simple("^[ \\t]*lxc\\.", text, G_REGEX_MULTILINE | G_REGEX_RAW, 0))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "text",
                               "this is not a container's configuration: it sets no key that "
                               "begins with 'lxc.'");

    g_autofree char *before = lxc_config_load(action->native, error);
    if (!before)
        return FALSE;
    if (!job_may_act(action->job, error))
        return FALSE;

    if (!lxc_config_replace_file(action->native, before, text, error))
        return FALSE;

    g_autoptr(LxcHandle) handle = open_container_if_running(action->native);
    if (!handle || g_str_equal(before, text))
        return TRUE;

    job_log(action->job,
            "the container is running: the configuration takes effect at its next start");

    g_autoptr(GError) failure = NULL;
    if (!lxc_reboot_mark_edited(action->native, handle->init_pid(handle), &failure))
        job_warn(action->job,
                 "no reboot applies it, so shut the container down and start it: %s",
                 failure->message);
    return TRUE;
}
