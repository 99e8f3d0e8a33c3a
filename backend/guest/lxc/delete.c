/* guest/lxc_delete - deleting a container: see act.h.
 *
 * With its root file system: liblxc destroys it, which begins with the root file
 * system (of whatever backing) and ends with the directory. Once that began there
 * is no way back, so a crash in the middle is rolled forward.
 */
#include "backend/guest/lxc/act.h"

#include "backend/guest/lxc/needs.h"
#include "backend/storage/tree.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static gboolean check_params(const char *name, const json_t *params, GError **error)
{
    const char *confirm = wire_get_string(params, "confirm", "");
    if (strcmp(confirm, name) != 0) {
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "confirm",
                             "container '%s' is not deleted: the name given to be sure is '%s'",
                             name, confirm);
        return FALSE;
    }
    if (json_array_size(json_object_get(params, "disks")) > 0) {
        wire_error_set_field(
            error, WIRE_ERROR_PARAMS, "disks",
            "a container has no disks to name; all_disks deletes its root file "
            "system with it");
        return FALSE;
    }
    return TRUE;
}

static gboolean check_clones(LxcHandle *handle, int directory, GError **error)
{
    if (faccessat(directory, "lxc_snapshots", F_OK, AT_SYMLINK_NOFOLLOW) < 0)
        return TRUE;
    wire_error_set(error, WIRE_ERROR_STATE,
                   "container '%s' can't be deleted: clones of it share its root file system",
                   handle->name);
    return FALSE;
}

/* ---- what goes ---- */

/* What its root file system has for its own, of a value such as dir:/a or
 * overlay:/lower:/upper. */
static void add_root(GPtrArray *paths, LxcHandle *handle)
{
    g_autofree char *value = lxc_handle_item(handle, "lxc.rootfs.path");
    g_auto(GStrv) directories = value ? lxc_rootfs_directories(value) : NULL;
    guint count = directories ? g_strv_length(directories) : 0;
    if (count > 0)
        g_ptr_array_add(paths, g_strdup(directories[count - 1]));
    else if (value)
        g_ptr_array_add(paths, g_strdup(value));
}

/* What it has for its own, but for its snapshots. */
static GPtrArray *find_paths(LxcHandle *handle, const char *native)
{
    GPtrArray *paths = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(paths, g_strdup(native));
    add_root(paths, handle);
    return paths;
}

static void add_snapshots(GPtrArray *paths, const char *native)
{
    g_autoptr(GPtrArray) snapshots = lxc_snapshot_names(native);
    for (guint i = 0; i < snapshots->len; i++)
        g_ptr_array_extend_and_steal(paths, lxc_snapshot_files(native, snapshots->pdata[i]));
}

/* Whether nobody else needs anything of that, or of its snapshots. */
static gboolean may_go(const GuestSettings *settings, const char *native, const char *name,
                       GPtrArray *paths, GError **error)
{
    add_snapshots(paths, native);
    const GuestNeedsQuestion question = {
        .paths = paths, .kind = GUEST_KIND_CT, .native = native};
    if (guest_needs_allow(settings, &question, error))
        return TRUE;
    g_prefix_error(
        error, "container '%s' can't be deleted with its files; without them it can: ", name);
    return FALSE;
}

static void name_snapshots(const char *native, json_t *files)
{
    g_autoptr(GPtrArray) snapshots = lxc_snapshot_names(native);
    for (guint i = 0; i < snapshots->len; i++) {
        const char *name = snapshots->pdata[i];
        g_autoptr(GPtrArray) copies = lxc_snapshot_files(native, name);
        g_autofree char *why = g_strdup_printf("its snapshot '%s'", name);
        if (copies->len == 0)
            g_ptr_array_add(copies, g_build_filename(native, "snaps", name, NULL));
        for (guint k = 0; k < copies->len; k++)
            json_array_append_new(files,
                                  json_pack("{s:o,s:o}", "path", wire_string(copies->pdata[k]),
                                            "why", wire_string(why)));
    }
}

static json_t *removal_json(const char *native, const GPtrArray *paths, gboolean all)
{
    json_t *files = json_array(), *kept = json_array();
    for (guint i = 0; i < paths->len; i++) {
        const char *path = paths->pdata[i];
        g_autofree char *above = i ? g_strconcat(paths->pdata[0], "/", NULL) : NULL;
        if (above && g_str_has_prefix(path, above))
            continue; /* it is in its directory */
        if (all)
            json_array_append_new(files, json_pack("{s:o}", "path", wire_string(path)));
        else
            json_array_append_new(kept, json_pack("{s:o,s:s}", "path", wire_string(path), "why",
                                                  "only its definition goes"));
    }
    name_snapshots(native, all ? files : kept);
    return json_pack("{s:o,s:o}", "files", files, "kept", kept);
}

json_t *lxc_removal(const GuestSettings *settings, const char *native, const json_t *params,
                    GError **error)
{
    const char *path;
    g_autofree char *name = NULL;
    gboolean all = wire_get_boolean(params, "all_disks", FALSE);
    if (!lxc_native_split(settings, native, &path, &name, error))
        return NULL;
    g_autoptr(LxcHandle) handle = lxc_handle_open(path, name, error);
    g_autoptr(GPtrArray) paths = handle ? find_paths(handle, native) : NULL;
    g_autoptr(json_t) plan = paths ? removal_json(native, paths, all) : NULL;
    return paths && (!all || may_go(settings, native, name, paths, error)) ? json_incref(plan)
                                                                           : NULL;
}

/* ---- deleting ---- */

/* Only the definition goes. */
static gboolean put_aside(int directory, const char *path, const char *name, json_t **result,
                          GError **error)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *aside = g_date_time_format(now, "config.deleted-%Y%m%d-%H%M%S");
    if (renameat2(directory, "config", directory, aside, RENAME_NOREPLACE) < 0) {
        wire_error_set(
            error, WIRE_ERROR_STORAGE,
            "container '%s' could not be deleted: its configuration could not be put "
            "aside: %s; nothing was changed",
            name, g_strerror(errno));
        return FALSE;
    }
    (void)fsync(directory);
    g_autofree char *kept = g_strdup_printf("%s/%s", path, name);
    *result = json_pack("{s:o, s:o}", "kept", wire_string(kept), "config", wire_string(aside));
    return TRUE;
}

/* The directory itself stands in the note: after a crash somebody may have made
 * another container of that name. */
static gboolean destroy(LxcHandle *handle, const char *native, int directory, const Job *job,
                        GError **error)
{
    struct stat status = {0};
    (void)fstat(directory, &status);
    g_autoptr(json_t) note =
        json_pack("{s:s, s:I, s:I}", "act", "delete", "device", (json_int_t)status.st_dev,
                  "inode", (json_int_t)status.st_ino);
    if (!job_note(job, note, error))
        return FALSE;
    if (!lxc_snapshots_remove(native, job, error))
        return FALSE;
    job_progress(job, -1, "deleting its root file system");
    if (!handle->destroy(handle)) {
        lxc_act_fail(handle, "deleted", error);
        return FALSE;
    }
    return job_note(job, NULL, error);
}

gboolean lxc_delete(const GuestSettings *settings, const char *native, const json_t *params,
                    const Job *job, json_t **result, GError **error)
{
    const char *path;
    g_autofree char *name = NULL;
    if (!lxc_native_split(settings, native, &path, &name, error) ||
        !check_params(name, params, error))
        return FALSE;
    g_autoptr(LxcHandle) handle = lxc_act_open(path, name, GUEST_ACT_DELETE, error);
    int directory = handle ? lxc_directory_open(path, name, error) : -1;
    if (directory < 0)
        return FALSE;
    gboolean done = check_clones(handle, directory, error);
    if (done && wire_get_boolean(params, "all_disks", FALSE)) {
        g_autoptr(GPtrArray) paths = find_paths(handle, native);
        done = may_go(settings, native, name, paths, error) &&
               destroy(handle, native, directory, job, error);
    } else if (done)
        done = put_aside(directory, path, name, result, error);
    close(directory);
    return done;
}

gboolean lxc_tree_remove(const char *path, const char *name, GError **error)
{
    g_autofree char *tree = g_build_filename(path, name, NULL);
    return tree_remove(tree, error);
}

static gboolean finish(const GuestSettings *settings, const char *native, int directory,
                       const Job *job, GError **error)
{
    const char *path;
    g_autofree char *name = NULL;
    if (!lxc_native_split(settings, native, &path, &name, error))
        return FALSE;
    if (faccessat(directory, "config", F_OK, AT_SYMLINK_NOFOLLOW) < 0) {
        g_autoptr(GPtrArray) rest = g_ptr_array_new_with_free_func(g_free);
        g_ptr_array_add(rest, g_strdup(native));
        return may_go(settings, native, name, rest, error) && tree_remove(native, error);
    }
    g_autoptr(LxcHandle) handle = lxc_act_open(path, name, GUEST_ACT_DELETE, error);
    g_autoptr(GPtrArray) paths = handle ? find_paths(handle, native) : NULL;
    if (!handle || !may_go(settings, native, name, paths, error) ||
        !lxc_snapshots_remove(native, job, error))
        return FALSE;
    if (handle->destroy(handle))
        return TRUE;
    lxc_act_fail(handle, "deleted", error);
    return FALSE;
}

gboolean lxc_delete_recover(const GuestSettings *settings, const char *native,
                            const json_t *note, const Job *job, char **outcome, GError **error)
{
    const char *path;
    g_autofree char *name = NULL;
    if (!lxc_native_split(settings, native, &path, &name, error))
        return FALSE;
    struct stat status;
    int base = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int directory =
        base < 0 ? -1 : openat(base, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    gboolean done = directory < 0 && errno == ENOENT;
    if (directory >= 0 && fstat(directory, &status) == 0) {
        gboolean same = (gint64)status.st_dev == wire_get_integer(note, "device", -1) &&
                        (gint64)status.st_ino == wire_get_integer(note, "inode", -1);
        done = !same || finish(settings, native, directory, job, error);
    } else if (!done) {
        wire_error_set(error, WIRE_ERROR_FAILED, "%s/%s could not be opened: %s", path, name,
                       g_strerror(errno));
    }
    if (directory >= 0)
        close(directory);
    if (base >= 0)
        close(base);
    if (done)
        *outcome = g_strdup_printf("container '%s' was deleted", name);
    return done;
}
