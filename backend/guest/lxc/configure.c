/* Changing what a container is set to: the lines that were asked for, and no other. Limits hold
 * at once, all else from the next start on. */
#include "backend/guest/lxc/act.h"
#include "backend/guest/lxc/config.h"
#include "backend/guest/lxc/fields.h"

#include "backend/guest/fields.h"
#include "backend/guest/lxc/describe.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/mounts.h"
#include "backend/guest/lxc/network.h"
#include "backend/guest/lxc/process.h"
#include "backend/guest/lxc/spec.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

/* ---- network settings that wait for the next start ---- */

/* A comment in JSON: {"pid", "start", "fields"}. The fields (null: not set) are those that the
 * container was started with. They hold as long as the process with that start time lives. */
#define RUNNING "gantry.running"

/* A new object. */
static json_t *read_running(const char *config)
{
    LxcProcess process;
    g_autofree char *text = lxc_comment_find(config, RUNNING);
    g_autoptr(json_t) record = text ? json_loads(text, 0, NULL) : NULL;
    json_t *fields = json_object_get(record, "fields");
    return json_is_object(fields) &&
                   lxc_process_read((pid_t)wire_get_integer(record, "pid", 0), &process) &&
                   (gint64)process.start_ticks == wire_get_integer(record, "start", -1)
               ? json_incref(fields)
               : json_object();
}

static void keep_old_values(json_t *running, const json_t *old, const json_t *new, gboolean dns)
{
    g_autoptr(json_t) both = json_deep_copy(old);
    const char *name;
    json_t *unused;
    (void)json_object_update(both, (json_t *)(gintptr) new);
    json_object_foreach(both, name, unused)
    {
        json_t *value = json_object_get(old, name);
        if ((dns ? lxc_field_is_of_network(name) : guest_field_is_address(name)) &&
            !json_equal(value, json_object_get(new, name)) && !json_object_get(running, name))
            json_object_set(running, name, value ? value : json_null());
    }
}

/* handle: of the running container, or NULL. */
static void record_running(LxcHandle *handle, const char *before, GString *config)
{
    LxcProcess process;
    g_autofree char *path = handle ? lxc_mounts_root(before) : NULL;
    g_autoptr(LxcRootfs) root = path ? lxc_rootfs_open(path, NULL) : NULL;
    lxc_comment_set(config, RUNNING, NULL);
    /* LXC's monitor outlives a reboot, and assigns the addresses that it was started with. */
    if (!root || !lxc_process_read(handle->init_pid(handle), &process) ||
        (lxc_network_is_set_by_lxc(root) && !lxc_process_read(process.parent, &process)))
        return;
    g_autoptr(json_t) old = lxc_fields_read(before), new = lxc_fields_read(config->str);
    g_autoptr(json_t) running = read_running(before);
    keep_old_values(running, old, new, lxc_network_manages_resolver(root));
    g_autoptr(json_t) record = json_pack("{s:i,s:I,s:O}", "pid", (int)process.pid, "start",
                                         (json_int_t)process.start_ticks, "fields", running);
    g_autofree char *text = json_dumps(record, JSON_SORT_KEYS);
    if (json_object_size(running) > 0)
        lxc_comment_set(config, RUNNING, text);
}

/* ---- reading and changing ---- */

static char *find_running(const char *key, gpointer user)
{
    LxcHandle *handle = user;
    return handle->get_running_config_item(handle, key);
}

json_t *lxc_fields(const GuestSettings *settings, const char *native, gboolean saved,
                   GError **error)
{
    const char *path;
    g_autofree char *name = NULL;
    int directory = lxc_native_split(settings, native, &path, &name, error)
                        ? lxc_directory_open(path, name, error)
                        : -1;
    if (directory < 0)
        return NULL;
    g_autofree char *text = lxc_config_read(directory, error);
    (void)close(directory);
    json_t *fields = text ? lxc_fields_read(text) : NULL;
    g_autoptr(LxcHandle) handle = fields && !saved && lxc_monitor_listens(path, name)
                                      ? lxc_handle_open(path, name, NULL)
                                      : NULL;
    if (handle) {
        g_autoptr(json_t) running = read_running(text);
        lxc_fields_read_cards(find_running, handle, fields);
        guest_fields_merge(fields, running);
    }
    return fields;
}

static char *ask_monitor(const char *key, gconstpointer user)
{
    LxcHandle *handle = (LxcHandle *)(gintptr)user;
    return handle->get_running_config_item(handle, key);
}

GuestSpec *lxc_spec(const GuestSettings *settings, const char *native, gboolean saved,
                    GError **error)
{
    g_autofree char *text = lxc_definition(settings, native, saved, error);
    g_autofree char *path = g_path_get_dirname(native), *name = g_path_get_basename(native);
    if (!text)
        return NULL;
    g_autoptr(LxcHandle) handle =
        !saved && lxc_monitor_listens(path, name) ? lxc_handle_open(path, name, NULL) : NULL;
    GuestSpec *spec =
        handle ? lxc_spec_read_with(text, ask_monitor, handle) : lxc_spec_read(text);
    g_autoptr(json_t) running = handle ? read_running(text) : NULL;
    guest_fields_overlay(spec, running);
    spec->name = guest_spec_keep(spec, name);
    return spec;
}

/* A bridge makes the card. */
static gboolean has_card(const json_t *before, const json_t *changes, int card)
{
    const char *bridge = guest_field_of_card(card, "bridge");
    return card >= 0 && (strcmp(wire_get_string(before, bridge, "none"), "none") != 0 ||
                         strcmp(wire_get_string(changes, bridge, "none"), "none") != 0);
}

static gboolean check_fields(const char *name, const json_t *before, const json_t *changes,
                             GError **error)
{
    const char *key;
    json_t *value;
    json_object_foreach((json_t *)(gintptr)changes, key, value)
    {
        if (!lxc_field_known(key))
            wire_error_set_field(error, WIRE_ERROR_PARAMS, key,
                                 "container '%s' has no field '%s'", name, key);
        else if (lxc_field_is_of_card(key) && !has_card(before, changes, guest_field_card(key)))
            wire_error_set_field(
                error, WIRE_ERROR_PARAMS, key,
                "container '%s' has no net%d: 'gantry guest fields' shows what it has", name,
                guest_field_card(key));
        else
            continue;
        return FALSE;
    }
    return TRUE;
}

gboolean lxc_change(const char *name, GString *config, const json_t *changes, const Job *job,
                    GError **error)
{
    g_autoptr(json_t) before = lxc_fields_read(config->str), all = json_copy(before);
    g_autofree char *root = lxc_mounts_root(config->str);
    if (!check_fields(name, before, changes, error))
        return FALSE;
    if (!root && guest_fields_tell_inside(changes))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "the root file system of container '%s' is no directory: set that from inside",
            name);
    guest_fields_merge(all, changes);
    lxc_fields_put(config, name, changes, all);
    g_autoptr(LxcHandle) tried = lxc_handle_try(config->str, error);
    if (!tried || !root)
        return tried != NULL;
    g_autoptr(json_t) after = lxc_fields_read(config->str);
    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open(root, error);
    return rootfs && lxc_network_write(rootfs, before, after, config, job, error) &&
           lxc_identity_set_login(rootfs, changes, job, error);
}

/* "lxc.cgroup.memory.limit_in_bytes" -> "memory.limit_in_bytes"; NULL: no control group's. */
static const char *group_of(const char *key)
{
    static const char *const prefixes[] = {"lxc.cgroup2.", "lxc.cgroup."};
    for (size_t i = 0; i < G_N_ELEMENTS(prefixes); i++)
        if (g_str_has_prefix(key, prefixes[i]))
            return key + strlen(prefixes[i]);
    return NULL;
}

/* Tells the control groups of lines that are new. One limit may only be higher than another
 * when that has been raised, so those that are refused are tried once more. */
static void apply_limits(LxcHandle *handle, const char *before, const char *after,
                         const Job *job)
{
    g_auto(GStrv) lines = g_strsplit(after, "\n", -1);
    g_auto(GStrv) old = g_strsplit(before, "\n", -1);
    g_autoptr(GHashTable) done = g_hash_table_new(g_str_hash, g_str_equal);
    for (int pass = 0; pass < 2; pass++)
        for (char **line = lines; *line; line++) {
            g_auto(GStrv) halves = g_strsplit(*line, "=", 2);
            if (g_strv_contains((const char *const *)old, *line) ||
                g_strv_length(halves) != 2 || g_hash_table_contains(done, *line))
                continue;
            const char *key = g_strstrip(halves[0]), *value = g_strstrip(halves[1]);
            const char *group = group_of(key);
            gboolean now = group && handle->set_cgroup_item(handle, group, value);
            if (now)
                g_hash_table_add(done, *line);
            else if (group && pass == 1)
                job_log(job, "the kernel refuses %s = %s now: it holds from the next start on",
                        key, value);
        }
}

gboolean lxc_configure(const char *path, const char *name, const json_t *params, const Job *job,
                       json_t **result, GError **error)
{
    const json_t *changes = json_object_get(params, "changes");
    int directory = lxc_directory_open(path, name, error);
    if (directory < 0)
        return FALSE;
    g_autofree char *before = lxc_config_read(directory, error);
    if (!before) {
        (void)close(directory);
        return FALSE;
    }
    g_autoptr(GString) after = g_string_new(before);
    gboolean done = lxc_change(name, after, changes, job, error);
    g_autoptr(LxcHandle) handle =
        done && lxc_monitor_listens(path, name) ? lxc_handle_open(path, name, NULL) : NULL;
    record_running(handle, before, after);
    done = done && lxc_config_write(directory, before, after->str, error);
    (void)close(directory);
    if (done && handle)
        apply_limits(handle, before, after->str, job);
    return done;
}

gboolean lxc_define(const char *path, const char *name, const json_t *params, const Job *job,
                    GError **error)
{
    const char *text = wire_get_string(params, "text", "");
    g_autoptr(LxcHandle) tried = lxc_handle_try(text, error);
    int directory = tried ? lxc_directory_open(path, name, error) : -1;
    g_autofree char *before = directory < 0 ? NULL : lxc_config_read(directory, error);
    gboolean done = before && lxc_config_write(directory, before, text, error);
    if (directory >= 0)
        (void)close(directory);
    if (done && lxc_monitor_listens(path, name))
        job_log(job, "it runs: the configuration holds from its next start on");
    return done;
}
