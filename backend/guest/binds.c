#include "backend/guest/binds.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/text.h"
#include "backend/guest/missing_resources.h"
#include "backend/guest/refs.h"
#include "backend/storage/directories.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* ---- the list ---- */

static void add_bind(GArray *binds, GuestBind bind)
{
    /* A request may have a mapping's name there. */
    if (bind.source && *bind.source != '/')
        bind.source = NULL;

    if (!bind.source && !bind.mapping)
        return;
    if (bind.source &&
        g_regex_match_simple("^/(dev|proc|sys)(/|$)", bind.source, G_REGEX_RAW, 0))
        return;

    g_array_append_val(binds, bind);
}

GArray *guest_binds_list(const GuestSpec *spec)
{
    GArray *binds = g_array_new(FALSE, FALSE, sizeof(GuestBind));

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->path && disk->passthrough)
            add_bind(binds, (GuestBind){.name = disk->path,
                                        .source = disk->source ? disk->source : disk->volume,
                                        .mapping = disk->mapping,
                                        .readonly = disk->readonly,
                                        .optional = disk->optional,
                                        .disk = disk});

    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next)
        if (g_strcmp0(device->kind, "directory") == 0)
            add_bind(binds, (GuestBind){.name = device->name ? device->name : "the new device",
                                        .source = device->source,
                                        .mapping = device->mapping,
                                        .readonly = device->readonly,
                                        .optional = device->optional});
    return binds;
}

/* ---- storages ---- */

typedef gboolean (*StorageStep)(const json_t *catalog, const char *name, GError **error);

/* The definition has the mapping's source on the node where the guest last started. */
static const char *find_local_source(const GuestSettings *settings, const GuestBind *bind)
{
    if (!bind->mapping || !settings->mappings)
        return bind->source;
    return wire_get_string(json_object_get(settings->mappings, bind->mapping), "source", NULL);
}

static gboolean run_on_storage_of_path(const json_t *catalog, const char *path,
                                       StorageStep step, const char **failed, GError **error)
{
    const char *storage = storage_name_for_directory(catalog, path);
    if (!storage)
        return TRUE;
    if (step(catalog, storage, error))
        return TRUE;

    if (failed)
        *failed = storage;
    return FALSE;
}

static gboolean run_on_storages_of_bind(const GuestSettings *settings, const GuestBind *bind,
                                        StorageStep step, const char **failed, GError **error)
{
    const char *source = find_local_source(settings, bind);
    if (bind->optional || !source || !settings->storages)
        return TRUE;

    /* First as written, since following links on a dead storage would hang. */
    if (!run_on_storage_of_path(settings->storages, source, step, failed, error))
        return wire_fail_prefix(error, "%s is the node's %s: ", bind->name, source);
    if (guest_refs_path_is_unresponsive(source))
        return TRUE;

    g_autofree char *real = realpath(source, NULL);
    if (!real || g_str_equal(real, source))
        return TRUE;

    if (!run_on_storage_of_path(settings->storages, real, step, failed, error))
        return wire_fail_prefix(error, "%s is the node's %s: ", bind->name, real);
    return TRUE;
}

gboolean guest_bind_check_storage(const GuestSettings *settings, const GuestBind *bind,
                                  const char **failed, GError **error)
{
    return run_on_storages_of_bind(settings, bind, storage_check_directory, failed, error);
}

/* ---- starting ---- */

static gboolean run_before_start(const GuestSettings *settings, const GuestSpec *spec,
                                 StorageStep step, GError **error)
{
    g_autoptr(GArray) binds = guest_binds_list(spec);
    if (binds->len == 0)
        return TRUE;

    /* Such a hook may still mount the storage. A hookscript has run by now. */
    if (guest_has_native_start_hook(spec))
        return TRUE;

    ARRAY_EACH (const GuestBind, bind, binds)
        if (!run_on_storages_of_bind(settings, bind, step, NULL, error))
            return FALSE;
    return TRUE;
}

gboolean guest_binds_check_in_hook(const GuestSpec *spec, GError **error)
{
    g_autoptr(json_t) catalog = storage_directories_load();
    const GuestSettings settings = {.storages = catalog};
    return run_before_start(&settings, spec, storage_check_directory, error);
}

static gboolean activate_storage(const json_t *catalog, const char *name, GError **error)
{
    StorageConfig storage;
    const StorageDriver *driver = storage_config_find(catalog, name, &storage, error);
    if (!driver)
        return FALSE;
    return driver->activate(&storage, error);
}

gboolean guest_binds_activate_storages(const GuestSettings *settings, const GuestSpec *spec,
                                       GError **error)
{
    g_autoptr(GArray) binds = guest_binds_list(spec);
    if (binds->len == 0 || !settings->storages)
        return TRUE;

    /* The hook must know of a storage that has just been changed or removed. The agent reports
     * a record that cannot be written. */
    (void)storage_directories_save(settings->storages, NULL);

    return run_before_start(settings, spec, activate_storage, error);
}

/* ---- mounts below a directory ---- */

enum { NAMED_MOUNTS_MAX = 5 };

/* Returns the first of their paths as a list for a message, or NULL if there are none. */
static char *describe_mounts_below(const char *directory)
{
    if (guest_refs_path_is_unresponsive(directory))
        return NULL;

    g_autofree char *real = realpath(directory, NULL);
    if (!real)
        return NULL;

    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    g_autoptr(GString) list = g_string_new(NULL);
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    guint count = 0;
    PTR_EACH (const Mount, mount, mounts) {
        if (g_str_equal(mount->path, real) || !path_is_within(mount->path, real))
            continue;
        if (!g_hash_table_add(seen, mount->path))
            continue;

        count++;
        if (count <= NAMED_MOUNTS_MAX)
            text_append_item(list, ", ", "%s", mount->path);
    }

    if (count > NAMED_MOUNTS_MAX)
        g_string_append_printf(list, " and %u more", count - NAMED_MOUNTS_MAX);
    return count ? wire_text_sanitize(list->str, -1, FALSE) : NULL;
}

void guest_bind_choose_depth(const GuestSpec *spec, GuestDiskSpec *disk, const Job *job)
{
    disk->recursive |= spec->unprivileged;

    g_autofree char *below = describe_mounts_below(disk->source);
    if (!below)
        return;

    if (disk->recursive)
        job_warn(job, "%s also gets what is mounted below %s%s: %s", disk->path, disk->source,
                 disk->readonly ? ", read-only" : "", below);
    else
        job_warn(job,
                 "%s lacks what is mounted below %s: %s. To bind that too, run 'gantry guest "
                 "device-set %s %s --recursive'",
                 disk->path, disk->source, below, spec->name, disk->path);
}

gboolean guest_binds_mend_unmountable(GuestSpec *spec, const Job *job)
{
    if (!spec->unprivileged)
        return FALSE;

    gboolean changed = FALSE;
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->passthrough || disk->recursive || disk->optional)
            continue;

        g_autofree char *below = describe_mounts_below(disk->source);
        if (!below)
            continue;

        guest_bind_choose_depth(spec, disk, job);
        changed = TRUE;
    }
    return changed;
}

/* ---- mounts that the node has replaced ---- */

/* The agent's sandbox covers directories such as /lib/modules, so this asks process 1. */
enum { NODE_INIT = 1 };

static GPtrArray *read_mounts_of_process(int pid)
{
    g_autofree char *table = io_read_text("/proc/%d/mountinfo", pid);
    return table ? mounts_parse(table) : NULL;
}

/* The table alone does not tell which of its mounts are covered. */
static const Mount *find_visible_mount(const GPtrArray *outside, const char *path)
{
    g_autofree char *on_node = g_strdup_printf("/proc/%d/root%s", NODE_INIT, path);
    struct statx file;
    if (statx(AT_FDCWD, on_node, AT_NO_AUTOMOUNT | AT_STATX_DONT_SYNC, STATX_MNT_ID, &file) < 0)
        return NULL;

    PTR_EACH (const Mount, mount, outside)
        if (mount->id == file.stx_mnt_id)
            return mount;
    return NULL;
}

static gboolean is_automounted(const GPtrArray *outside, const char *path)
{
    PTR_EACH (const Mount, mount, outside)
        if (g_str_equal(mount->type, "autofs") && path_is_within(path, mount->path))
            return TRUE;
    return FALSE;
}

/* Returns the container's first mount at the path, unless one there has the node's device. */
static const Mount *find_differing_mount(const GPtrArray *inside, const char *path,
                                         const char *device)
{
    const Mount *first = NULL;
    PTR_EACH (const Mount, mount, inside) {
        if (!g_str_equal(mount->path, path))
            continue;
        if (g_str_equal(mount->device, device))
            return NULL;

        if (!first)
            first = mount;
    }
    return first;
}

/* Whether the node has unmounted the bound directory, or has it covered at the path. If it is
 * elsewhere, the definition or a link was edited, and the container has lost nothing. */
static gboolean is_gone_or_covered(const GPtrArray *outside, const Mount *bound,
                                   const char *path)
{
    gboolean is_gone = TRUE;
    PTR_EACH (const Mount, mount, outside) {
        if (!g_str_equal(mount->device, bound->device))
            continue;

        is_gone = FALSE;
        if (!path_is_within(path, mount->path))
            continue;

        g_autofree char *root = g_build_filename(mount->root, path + strlen(mount->path), NULL);
        if (g_str_equal(root, bound->root))
            return TRUE;
    }
    return is_gone;
}

gboolean guest_bind_is_stale(const GuestBind *bind, int init)
{
    if (guest_refs_path_is_unresponsive(bind->source))
        return FALSE;

    g_autofree char *real = realpath(bind->source, NULL);
    if (!real)
        return FALSE;

    g_autoptr(GPtrArray) outside = read_mounts_of_process(NODE_INIT);
    if (!outside)
        return FALSE;

    /* Such a share expires on the node while the container still uses it. */
    if (is_automounted(outside, real))
        return FALSE;

    const Mount *visible = find_visible_mount(outside, real);
    if (!visible)
        return FALSE;

    g_autoptr(GPtrArray) inside = read_mounts_of_process(init);
    if (!inside)
        return FALSE;

    const Mount *bound = find_differing_mount(inside, bind->name, visible->device);
    return bound && is_gone_or_covered(outside, bound, real);
}
