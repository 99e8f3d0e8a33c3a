/* Snapshots of containers, where liblxc keeps its own, so that lxc-snapshot shows them too:
 *
 *   LXCPATH/NAME/snaps/SNAPSHOT/config   the configuration, which names the copy of its files
 *                              /ts       when, /comment: why
 *                              /volumes  the copies of its further volumes, one a line
 *                              /parent   a link that names the snapshot that it came after
 *   LXCPATH/NAME/parent                  the one that the present state came after
 *   ROOT.SNAPSHOT, VOLUME.SNAPSHOT       each copy lies beside its original
 *
 * liblxc takes them of containers that do not run only, and reads every file for it. Here the
 * copy shares all blocks where the file system can (btrfs, XFS), and the container stands still
 * meanwhile; where it can't, a container that runs is refused, as it would stand still for
 * long.
 *
 * With its config there is a snapshot: it is written last and removed first. The note of each
 * act is {"snapshot": S, "runs": B}, and each step can be done again.
 *
 * A rollback first makes a new tree beside each volume, which may fail and harms nothing. Then
 * its note gets "staged", the inodes of those trees, and they change places with the volumes.
 * By the inodes a recovery knows which ones have. */
#include "backend/guest/lxc/act.h"
#include "backend/guest/lxc/config.h"

#include "backend/guest/lxc/mounts.h"
#include "backend/storage/copy.h"
#include "backend/storage/subvolume.h"
#include "backend/storage/tree.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct {
    const GuestSettings *settings;
    const char *native, *path; /* LXCPATH/NAME, LXCPATH */
    const char *name;          /* the container's */
    const char *snapshot;
    const Job *job;
    char *place;  /* LXCPATH/NAME/snaps/SNAPSHOT */
    char *config; /* the container's configuration */
    char *root;   /* its root file system */
    char *copy;   /* ROOT.SNAPSHOT, or where an old one has it */
    int directory;
} Work;

static void work_clear(Work *work)
{
    g_free(work->place);
    g_free(work->config);
    g_free(work->root);
    g_free(work->copy);
    if (work->directory >= 0)
        (void)close(work->directory);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Work, work_clear)

static char *snapshot_config(const Work *work)
{
    g_autofree char *file = g_build_filename(work->place, "config", NULL);
    char *text = NULL;
    return g_file_get_contents(file, &text, NULL, NULL) ? text : NULL;
}

static gboolean work_open(Work *work, GError **error)
{
    work->directory = lxc_directory_open(work->path, work->name, error);
    work->config = work->directory < 0 ? NULL : lxc_config_read(work->directory, error);
    if (!work->config)
        return FALSE;
    work->root = lxc_mounts_root(work->config);
    work->place = g_build_filename(work->native, "snaps", work->snapshot, NULL);
    g_autofree char *old = snapshot_config(work);
    if (work->root)
        work->copy =
            old ? lxc_mounts_root(old) : g_strconcat(work->root, ".", work->snapshot, NULL);
    if (work->root && work->copy)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "container '%s' can have no snapshots here: its root file system is no "
                     "directory",
                     work->name);
}

static gboolean leave_note(const Work *work, gboolean runs, json_t *staged, GError **error)
{
    g_autoptr(json_t) note =
        json_pack("{s:o,s:b,s:O*}", "snapshot", wire_string(work->snapshot), "runs", runs,
                  "staged", staged);
    return job_note(work->job, note, error);
}

static gboolean act(const Work *work, GuestAct which, GError **error)
{
    g_autoptr(json_t) none = json_object();
    json_t *result = NULL;
    gboolean done =
        lxc_act(work->settings, work->native, which, none, work->job, &result, error);
    json_decref(result);
    return done;
}

static gboolean fail_unknown(const Work *work, GError **error)
{
    return wire_fail_field(
        error, WIRE_ERROR_NOT_FOUND, "snapshot",
        "container '%s' has no snapshot '%s'; 'gantry guest snapshots' lists them", work->name,
        work->snapshot);
}

/* ---- trees ---- */

/* Whether a rollback can put another directory in its place, in one step. */
static gboolean is_exchangeable(const char *volume)
{
    struct statx status;
    g_autofree char *above = g_path_get_dirname(volume);
    g_autofree char *one = g_build_filename(above, ".gantry-probe-XXXXXX", NULL);
    g_autofree char *other = g_strdup(one);
    if (statx(AT_FDCWD, volume, 0, STATX_TYPE, &status) == 0 &&
        (status.stx_attributes & STATX_ATTR_MOUNT_ROOT))
        return FALSE;
    /* Where not even these can be made, the copy fails and says why. */
    gboolean can = !g_mkdtemp(one) || !g_mkdtemp(other) ||
                   renameat2(AT_FDCWD, one, AT_FDCWD, other, RENAME_EXCHANGE) == 0;
    (void)rmdir(one);
    (void)rmdir(other);
    return can;
}

/* Whether files there can share their blocks. */
static gboolean shares_blocks(const char *root)
{
    g_autofree char *above = g_path_get_dirname(root);
    int one = open(above, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    int other = open(above, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    gboolean can =
        one >= 0 && other >= 0 && write(one, "?", 1) == 1 && ioctl(other, FICLONE, one) == 0;
    if (one >= 0)
        (void)close(one);
    if (other >= 0)
        (void)close(other);
    return can;
}

/* Its root file system and its further volumes, each once, as LxcMount. */
static GPtrArray *own_mounts(const char *config)
{
    GPtrArray *mounts = lxc_mounts_read(config);
    for (guint i = mounts->len; i-- > 0;) {
        const LxcMount *mount = mounts->pdata[i];
        if (!mount->own || lxc_mounts_find_source(mounts, mount->source) != mount)
            g_ptr_array_remove_index(mounts, i);
    }
    return mounts;
}

static char *copy_of(const Work *work, const LxcMount *mount)
{
    return mount->entry ? g_strconcat(mount->source, ".", work->snapshot, NULL)
                        : g_strdup(work->copy);
}

/* ---- which came after which ---- */

char *lxc_snapshot_parent(const char *directory)
{
    g_autofree char *path = g_build_filename(directory, "parent", NULL);
    return g_file_read_link(path, NULL);
}

/* It only tells people, and no files depend on it: no act fails for it. */
static void set_parent(const char *directory, const char *parent)
{
    g_autofree char *path = g_build_filename(directory, "parent", NULL),
                    *old = lxc_snapshot_parent(directory);
    if (old)
        (void)unlink(path);
    if (parent)
        (void)!symlink(parent, path);
}

/* What came after this snapshot comes after its parent from now on. */
static void hand_down(const Work *work)
{
    g_autofree char *parent = lxc_snapshot_parent(work->place);
    g_autoptr(GPtrArray) names = lxc_snapshot_names(work->native);
    for (guint i = 0; i <= names->len; i++) {
        g_autofree char *child =
            i < names->len ? g_build_filename(work->native, "snaps", names->pdata[i], NULL)
                           : g_strdup(work->native);
        g_autofree char *its = lxc_snapshot_parent(child);
        if (g_strcmp0(its, work->snapshot) == 0)
            set_parent(child, parent);
    }
}

/* ---- taking one ---- */

static gboolean write_text(const Work *work, const char *name, const char *text, GError **error)
{
    g_autofree char *path = g_build_filename(work->place, name, NULL);
    g_autoptr(GError) failure = NULL;
    if (g_file_set_contents_full(path, text, -1,
                                 G_FILE_SET_CONTENTS_CONSISTENT | G_FILE_SET_CONTENTS_DURABLE,
                                 0640, &failure))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
}

/* It is there before the copy is, so that a copy without it is never ours. */
static gboolean make_place(const Work *work, GError **error)
{
    if (g_mkdir_with_parents(work->place, 0755) == 0)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be made: %s", work->place,
                     g_strerror(errno));
}

static gboolean copy_trees(const Work *work, GError **error)
{
    g_autoptr(GPtrArray) mounts = own_mounts(work->config);
    g_autoptr(GString) list = g_string_new(NULL);
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        g_autofree char *copy = copy_of(work, mount);
        if (mount->entry)
            g_string_append_printf(list, "%s\n", copy);
        if ((mount->entry && !write_text(work, "volumes", list->str, error)) ||
            !storage_copy_tree_like(mount->source, copy, mount->source, work->job, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean write_record(const Work *work, const char *description, GError **error)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *time = g_date_time_format(now, "%Y:%m:%d %H:%M:%S");
    g_autofree char *root = g_strconcat("dir:", work->copy, NULL);
    g_autofree char *config = lxc_config_set(work->config, "lxc.rootfs.path", root);
    g_autofree char *parent = lxc_snapshot_parent(work->native);
    set_parent(work->place, parent);
    set_parent(work->native, work->snapshot);
    return write_text(work, "ts", time, error) &&
           (!description || write_text(work, "comment", description, error)) &&
           write_text(work, "config", config, error);
}

static gboolean release(const Work *work, GError **error)
{
    g_autofree char *above = g_build_filename(work->native, "snaps", NULL);
    g_autofree char *config = g_build_filename(work->place, "config", NULL);
    g_autoptr(GPtrArray) copies = lxc_snapshot_files(work->native, work->snapshot);
    if (unlink(config) < 0 && errno != ENOENT)
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be removed: %s", config,
                         g_strerror(errno));
    hand_down(work);
    job_progress(work->job, -1, "deleting its files");
    for (guint i = 0; i < copies->len; i++)
        if (!tree_remove(copies->pdata[i], error))
            return FALSE;
    if (!tree_remove(work->place, error))
        return FALSE;
    (void)rmdir(above);
    return TRUE;
}

GPtrArray *lxc_snapshot_names(const char *native)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    g_autofree char *all = g_build_filename(native, "snaps", NULL);
    g_autoptr(GDir) listing = g_dir_open(all, 0, NULL);
    const char *name;
    while (listing && (name = g_dir_read_name(listing)))
        g_ptr_array_add(names, g_strdup(name));
    return names;
}

/* Of one that is half deleted, too, whose configuration is gone: see work_open(). */
static char *find_root_copy(const char *native, const char *snapshot)
{
    g_autofree char *place = g_build_filename(native, "snaps", snapshot, NULL);
    g_autofree char *file = g_build_filename(native, "config", NULL), *text = NULL;
    const Work work = {.place = place};
    g_autofree char *config = snapshot_config(&work);
    if (config)
        return lxc_mounts_root(config);
    g_autofree char *root =
        g_file_get_contents(file, &text, NULL, NULL) ? lxc_mounts_root(text) : NULL;
    return root ? g_strconcat(root, ".", snapshot, NULL) : NULL;
}

GPtrArray *lxc_snapshot_files(const char *native, const char *snapshot)
{
    GPtrArray *copies = g_ptr_array_new_with_free_func(g_free);
    char *root = find_root_copy(native, snapshot);
    if (root)
        g_ptr_array_add(copies, root);
    g_autofree char *file = g_build_filename(native, "snaps", snapshot, "volumes", NULL),
                    *text = NULL;
    g_auto(GStrv) lines =
        g_strsplit(g_file_get_contents(file, &text, NULL, NULL) ? text : "", "\n", -1);
    for (char **line = lines; *line; line++)
        if (**line == '/')
            g_ptr_array_add(copies, g_strdup(*line));
    return copies;
}

gboolean lxc_snapshots_remove(const char *native, const Job *job, GError **error)
{
    g_autoptr(GPtrArray) names = lxc_snapshot_names(native);
    for (guint i = 0; i < names->len; i++) {
        g_auto(Work) work = {.native = native, .job = job, .directory = -1};
        work.place = g_build_filename(native, "snaps", names->pdata[i], NULL);
        work.snapshot = names->pdata[i];
        if (!release(&work, error))
            return FALSE;
        job_log(job, "its snapshot '%s' is deleted", (const char *)names->pdata[i]);
    }
    return TRUE;
}

static gboolean check_taking(const Work *work, gboolean runs, GError **error)
{
    const char *why = NULL;
    gboolean taken = access(work->place, F_OK) == 0, quick = TRUE, exchangeable = TRUE;
    g_autoptr(GPtrArray) mounts = own_mounts(work->config);
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        g_autofree char *copy = copy_of(work, mount);
        taken = taken || access(copy, F_OK) == 0;
        quick = quick && shares_blocks(mount->source);
        exchangeable = exchangeable && is_exchangeable(mount->source);
    }
    if (!lxc_name_valid(work->snapshot) || strlen(work->snapshot) > 40)
        why = "a name has letters, digits, '-', '_' and '.', 40 at the most";
    else if (taken)
        why = "there is one of that name already";
    else if (!exchangeable)
        why = "it could not be rolled back, as one of its volumes is on ZFS or NFS, or is a "
              "mount "
              "point; back it up instead, or move the volume to a dir or btrfs storage";
    else if (runs && !quick)
        why =
            "it runs, and its file system can't copy files at once (btrfs and XFS can), so it "
            "would stand still for long; stop it first";
    if (why)
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "name",
                             "container '%s' gets no snapshot '%s': %s", work->name,
                             work->snapshot, why);
    return !why;
}

static gboolean take(const Work *work, const json_t *params, GError **error)
{
    gboolean runs = lxc_monitor_listens(work->path, work->name);
    if (wire_get_boolean(params, "memory", FALSE))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "memory",
                               "the memory of containers can't be taken, only that of VMs");
    if (!check_taking(work, runs, error) || !leave_note(work, runs, NULL, error) ||
        !make_place(work, error))
        return FALSE;
    gboolean still = runs && act(work, GUEST_ACT_PAUSE, NULL);
    g_autoptr(LxcHandle) handle =
        runs && !still ? lxc_handle_open(work->path, work->name, NULL) : NULL;
    gboolean quiet = !handle || g_strcmp0(handle->state(handle), "RUNNING") != 0;
    gboolean taken = quiet
                         ? copy_trees(work, error)
                         : wire_fail(error, WIRE_ERROR_STATE,
                                     "container '%s' could not be paused for its snapshot: try "
                                     "again, or stop it first",
                                     work->name);
    if (still && !act(work, GUEST_ACT_RESUME, taken ? error : NULL))
        taken = FALSE;
    if (taken && write_record(work, wire_get_string(params, "description", NULL), error))
        return job_note(work->job, NULL, error);
    if (release(work, NULL))
        (void)job_note(work->job, NULL, NULL);
    return FALSE;
}

/* ---- back to one ---- */

/* Another container may live in the same files, or a disk be among them. */
static gboolean is_alone(const Work *work, const GPtrArray *paths, GError **error)
{
    const GuestNeedsQuestion question = {
        .paths = paths, .kind = GUEST_KIND_CT, .native = work->native};
    return guest_needs_allow(work->settings, &question, error);
}

typedef struct {
    char *config;      /* that the container gets */
    GPtrArray *copies; /* the snapshot's trees, */
    GPtrArray *stages; /* where each is copied to, */
    GPtrArray *places; /* and the volume that it becomes */
    json_t *staged;    /* the inode of each stage; NULL: not all are whole */
    gboolean torn;     /* some stages hold what the container had, and can't go back */
} Way;

static void way_clear(Way *way)
{
    g_free(way->config);
    g_ptr_array_unref(way->copies);
    g_ptr_array_unref(way->stages);
    g_ptr_array_unref(way->places);
    json_decref(way->staged);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Way, way_clear)

/* Which copy goes where, by the configuration of then. */
static Way plan_way_back(const Work *work, const char *old)
{
    g_autofree char *root = lxc_config_find(work->config, "lxc.rootfs.path");
    Way way = {lxc_config_set(old, "lxc.rootfs.path", root),
               g_ptr_array_new_with_free_func(g_free), g_ptr_array_new_with_free_func(g_free),
               g_ptr_array_new_with_free_func(g_free)};
    g_autoptr(GPtrArray) mounts = own_mounts(way.config);
    g_autoptr(GPtrArray) taken = lxc_snapshot_files(work->native, work->snapshot);
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        g_autofree char *copy = copy_of(work, mount),
                        *above = g_path_get_dirname(mount->source);
        g_autofree char *base = g_path_get_basename(mount->source);
        if (!g_ptr_array_find_with_equal_func(taken, copy, g_str_equal, NULL))
            continue;
        g_ptr_array_add(way.copies, g_steal_pointer(&copy));
        g_ptr_array_add(way.stages, g_strdup_printf("%s/.gantry-rollback-%s", above, base));
        g_ptr_array_add(way.places, g_strdup(mount->source));
    }
    return way;
}

/* Who detaches a volume is told that it stays. One that was deleted since is there again. */
static gboolean spares_detached(const Work *work, const Way *way, GError **error)
{
    g_autoptr(GPtrArray) mounts = own_mounts(work->config);
    for (guint i = 0; i < way->places->len; i++) {
        const char *place = way->places->pdata[i];
        if (access(place, F_OK) == 0 && !lxc_mounts_find_source(mounts, place))
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "that would overwrite the detached volume %s; attach it again first", place);
    }
    return TRUE;
}

/* All subvolumes have the same inode number, so they go by their negated ID. */
static json_int_t inode_of(const char *path)
{
    struct stat status;
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (directory < 0)
        return -1;
    guint64 id = subvolume_id(directory);
    json_int_t inode = fstat(directory, &status) == 0 ? (json_int_t)status.st_ino : -1;
    (void)close(directory);
    return id ? -(json_int_t)id : inode;
}

static gboolean stage(const Work *work, Way *way, gboolean runs, GError **error)
{
    g_autoptr(json_t) staged = json_array();
    if (!leave_note(work, runs, NULL, error))
        return FALSE;
    for (guint i = 0; i < way->copies->len; i++) {
        const char *new = way->stages->pdata[i], *copy = way->copies->pdata[i];
        const char *model = access(way->places->pdata[i], F_OK) ? copy : way->places->pdata[i];
        if (!tree_remove(new, error) ||
            !storage_copy_tree_like(copy, new, model, work->job, error))
            return FALSE;
        json_array_append_new(staged, json_integer(inode_of(new)));
    }
    way->staged = json_incref(staged);
    return leave_note(work, runs, staged, error);
}

/* Each staged tree that is at one of from changes places with what is at to. That is one step,
 * so there is always a whole tree. */
static gboolean exchange(const Work *work, const Way *way, const GPtrArray *from,
                         const GPtrArray *to, GError **error)
{
    for (guint i = 0; i < from->len; i++) {
        const char *new = from->pdata[i], *place = to->pdata[i];
        if (inode_of(new) != json_integer_value(json_array_get(way->staged, i)))
            continue;
        if (lxc_monitor_listens(work->path, work->name) && !act(work, GUEST_ACT_STOP, error))
            return FALSE;
        if (renameat2(AT_FDCWD, new, AT_FDCWD, place,
                      access(place, F_OK) ? RENAME_NOREPLACE : RENAME_EXCHANGE) < 0)
            return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't take the place of %s: %s",
                             new, place, g_strerror(errno));
    }
    return TRUE;
}

static void warn_dropped(const Work *work, const Way *way)
{
    g_autoptr(GPtrArray) now = own_mounts(work->config), then = own_mounts(way->config);
    for (guint i = 0; i < now->len; i++) {
        const LxcMount *mount = now->pdata[i];
        if (!lxc_mounts_find_source(then, mount->source))
            job_warn(work->job,
                     "%s is not in the snapshot '%s': its volume %s is detached and kept",
                     mount->inside, work->snapshot, mount->source);
    }
}

static gboolean switch_over(const Work *work, Way *way, GError **error)
{
    if (exchange(work, way, way->stages, way->places, error) &&
        (strcmp(work->config, way->config) == 0 ||
         lxc_config_write(work->directory, work->config, way->config, error))) {
        set_parent(work->native, work->snapshot);
        warn_dropped(work, way);
        return TRUE;
    }
    way->torn = !exchange(work, way, way->places, way->stages, NULL);
    if (way->torn)
        g_prefix_error(
            error,
            "only some volumes of container '%s' are back at '%s'; their newer files are kept "
            "beside them as .gantry-rollback-NAME until you roll back again: ",
            work->name, work->snapshot);
    return FALSE;
}

/* No note stays, however it ends: a recovery at some later time would cost what the container
 * has written since. params are a call's, or a note. */
static gboolean roll_back(const Work *work, const json_t *params, GError **error)
{
    g_autofree char *old = snapshot_config(work);
    gboolean recovers = json_object_get(params, "runs") != NULL;
    gboolean wanted = lxc_monitor_listens(work->path, work->name) ||
                      wire_get_boolean(params, recovers ? "runs" : "start", FALSE);
    if (!old || access(work->copy, F_OK) != 0)
        return fail_unknown(work, error);
    g_auto(Way) way = plan_way_back(work, old);
    way.staged = json_incref(json_object_get(params, "staged"));
    if (!recovers &&
        (!spares_detached(work, &way, error) || !is_alone(work, way.places, error))) {
        g_prefix_error(error, "container '%s' can't go back to '%s': ", work->name,
                       work->snapshot);
        return FALSE;
    }
    /* However that ends: volumes of two moments must not stay. */
    if (recovers)
        lxc_act_settle(work->path, work->name);
    gboolean good = recovers || stage(work, &way, wanted, error);
    if (good && way.staged)
        good = switch_over(work, &way, error) &&
               (!wanted || lxc_monitor_listens(work->path, work->name) ||
                act(work, GUEST_ACT_START, error));
    for (guint i = 0; !way.torn && i < way.stages->len; i++)
        good = tree_remove(way.stages->pdata[i], good ? error : NULL) && good;
    return job_note(work->job, NULL, good ? error : NULL) && good;
}

/* ---- the acts ---- */

static gboolean forget(const Work *work, GError **error)
{
    if (access(work->place, F_OK) != 0)
        return fail_unknown(work, error);
    /* Nobody has come to use one that was never whole. */
    g_autofree char *whole = snapshot_config(work);
    g_autoptr(GPtrArray) copies = lxc_snapshot_files(work->native, work->snapshot);
    return (!whole || is_alone(work, copies, error)) && leave_note(work, FALSE, NULL, error) &&
           release(work, error) && job_note(work->job, NULL, error);
}

gboolean lxc_snapshot_act(const GuestSettings *settings, const char *native, GuestAct which,
                          const json_t *params, const Job *job, GError **error)
{
    const char *key = which == GUEST_ACT_SNAPSHOT ? "name" : "snapshot", *path;
    g_autofree char *name = NULL;
    g_auto(Work) work = {.settings = settings,
                         .native = native,
                         .snapshot = wire_get_string(params, key, ""),
                         .job = job,
                         .directory = -1};
    if (!lxc_native_split(settings, native, &path, &name, error))
        return FALSE;
    work.path = path;
    work.name = name;
    if (!lxc_name_valid(work.snapshot))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, key, "'%s' is no name of a snapshot",
                               work.snapshot);
    if (!work_open(&work, error))
        return FALSE;
    return which == GUEST_ACT_SNAPSHOT   ? take(&work, params, error)
           : which == GUEST_ACT_ROLLBACK ? roll_back(&work, params, error)
                                         : forget(&work, error);
}

gboolean lxc_snapshot_recover(const GuestSettings *settings, const char *native, GuestAct which,
                              const json_t *note, const Job *job, char **outcome,
                              GError **error)
{
    const char *snapshot = wire_get_string(note, "snapshot", "");
    g_autofree char *config = g_build_filename(native, "snaps", snapshot, "config", NULL);
    g_autofree char *base = g_path_get_basename(native);
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) none = json_object();
    json_t *result = NULL;
    if (which == GUEST_ACT_SNAPSHOT && wire_get_boolean(note, "runs", FALSE)) {
        (void)lxc_act(settings, native, GUEST_ACT_RESUME, none, job, &result, NULL);
        json_decref(result);
    }
    if (which == GUEST_ACT_SNAPSHOT && access(config, F_OK) == 0) {
        *outcome = g_strdup_printf("container '%s' has the snapshot '%s'", base, snapshot);
        return job_note(job, NULL, error);
    }
    if (!lxc_snapshot_act(settings, native,
                          which == GUEST_ACT_ROLLBACK ? which : GUEST_ACT_SNAPSHOT_DELETE, note,
                          job, &failure) &&
        !g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND)) {
        g_propagate_error(error, g_steal_pointer(&failure));
        return FALSE;
    }
    *outcome = which == GUEST_ACT_ROLLBACK
                   ? g_strdup_printf(json_object_get(note, "staged")
                                         ? "container '%s' is back at '%s'"
                                         : "container '%s' is unchanged, and not back at '%s'",
                                     base, snapshot)
                   : g_strdup_printf("nothing is left of the snapshot '%s' of container '%s'",
                                     snapshot, base);
    return job_note(job, NULL, error);
}
