/* The disks of a container: GuestDisks. One is a directory of the node, mounted inside by a
 * line of the configuration; "/" is its root file system. A container that runs is given one,
 * and parts with it, at once. */
#include "backend/guest/disks.h"
#include "backend/guest/lxc/act.h"
#include "backend/guest/lxc/config.h"
#include "backend/guest/lxc/needs.h"

#include "backend/guest/lxc/mounts.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

typedef struct {
    const char *path; /* LXCPATH */
    char *name;
    int directory;
    char *config;
} Subject;

static void subject_clear(Subject *subject)
{
    g_free(subject->name);
    g_free(subject->config);
    if (subject->directory > 0)
        (void)close(subject->directory);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Subject, subject_clear)

static gboolean subject_open(Subject *subject, const GuestSettings *settings,
                             const char *native, GError **error)
{
    if (!lxc_native_split(settings, native, &subject->path, &subject->name, error))
        return FALSE;
    subject->directory = lxc_directory_open(subject->path, subject->name, error);
    subject->config =
        subject->directory < 0 ? NULL : lxc_config_read(subject->directory, error);
    return subject->config != NULL;
}

/* ---- what there is ---- */

static void add_disk(json_t *list, const char *name, const char *where)
{
    json_array_append_new(list, json_pack("{s:o,s:s,s:o,s:s,s:n,s:n}", "disk",
                                          wire_string(name), "kind", "disk", "where",
                                          wire_string(where), "format", "tree", "size", "bus"));
}

static json_t *list_disks(const Subject *subject)
{
    json_t *list = json_array();
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(subject->config);
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        add_disk(list, mount->inside, mount->source);
    }
    return list;
}

static json_t *disks_list(const GuestSettings *settings, const char *native, GError **error)
{
    g_auto(Subject) subject = {0};
    return subject_open(&subject, settings, native, error) ? list_disks(&subject) : NULL;
}

static gboolean disks_find(const GuestSettings *settings, const char *native, const char *name,
                           GuestDisk *found, GError **error)
{
    g_auto(Subject) subject = {0};
    size_t index;
    const json_t *disk;
    if (!subject_open(&subject, settings, native, error))
        return FALSE;
    g_autoptr(json_t) list = list_disks(&subject);
    json_array_foreach(list, index, disk)
    {
        if (strcmp(wire_get_string(disk, "disk", ""), name) != 0)
            continue;
        *found = (GuestDisk){.name = g_strdup(name),
                             .role = GUEST_VOLUME_ROOT,
                             .address = {STORAGE_AT_FILE,
                                         g_strdup(wire_get_string(disk, "where", "")), NULL,
                                         STORAGE_TREE},
                             .runs = lxc_monitor_listens(subject.path, subject.name)};
        return TRUE;
    }
    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "disk",
                           "container '%s' has no disk '%s'; 'gantry guest disks' lists them",
                           subject.name, name);
}

/* ---- inside of one that runs ---- */

typedef struct {
    int space;         /* its mounts */
    int tree;          /* what is to be mounted; -1: to be taken away */
    const char *place; /* as it sees it */
    int failure;       /* an errno, or 0 */
} Visit;

/* Its directories are those of the container's root, whatever the task's umask is. */
static int make_directory(const char *path)
{
    struct stat root;
    if (mkdir(path, 0755) < 0)
        return errno == EEXIST ? 0 : errno;
    return stat("/", &root) == 0 && lchown(path, root.st_uid, root.st_gid) == 0 &&
                   chmod(path, 0755) == 0
               ? 0
               : errno;
}

/* Paths lead where the container sees them lead, and nowhere else. */
static int make_place(const char *place)
{
    for (const char *slash = strchr(place + 1, '/');; slash = strchr(slash + 1, '/')) {
        g_autofree char *part = slash ? g_strndup(place, (gsize)(slash - place)) : NULL;
        int failure = make_directory(part ? part : place);
        if (failure || !slash)
            return failure;
    }
}

/* What is mounted there on the node later is not the container's. */
static int mount_tree(int tree, const char *place)
{
    int failure = make_place(place);
    if (failure)
        return failure;
    return move_mount(tree, "", AT_FDCWD, place, MOVE_MOUNT_F_EMPTY_PATH) == 0 &&
                   mount(NULL, place, NULL, MS_PRIVATE, NULL) == 0
               ? 0
               : errno;
}

/* A thread of its own: it ends where it went, so nothing has to find back. */
static gpointer visit(gpointer data)
{
    Visit *visit = data;
    if (unshare(CLONE_FS) < 0 || setns(visit->space, CLONE_NEWNS) < 0)
        visit->failure = errno;
    else if (visit->tree < 0)
        visit->failure =
            umount2(visit->place, UMOUNT_NOFOLLOW) < 0 && errno != EINVAL && errno != ENOENT
                ? errno
                : 0;
    else
        visit->failure = mount_tree(visit->tree, visit->place);
    return NULL;
}

/* source NULL: takes away what is mounted there. */
static gboolean change_mounts(const Subject *subject, const char *source, const char *place,
                              GError **error)
{
    g_autoptr(LxcHandle) handle = lxc_handle_open(subject->path, subject->name, error);
    if (!handle)
        return FALSE;
    g_autofree char *mounts = g_strdup_printf("/proc/%d/ns/mnt", (int)handle->init_pid(handle));
    Visit work = {.space = open(mounts, O_RDONLY | O_CLOEXEC), .tree = -1, .place = place};
    if (work.space >= 0 && source)
        work.tree = open_tree(AT_FDCWD, source, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
    if (work.space < 0 || (source && work.tree < 0))
        work.failure = errno;
    else
        g_thread_join(g_thread_new("lxc-mount", visit, &work));
    if (work.space >= 0)
        (void)close(work.space);
    if (work.tree >= 0)
        (void)close(work.tree);
    if (work.failure)
        wire_error_set(error, work.failure == EBUSY ? WIRE_ERROR_BUSY : WIRE_ERROR_FAILED,
                       work.failure == EBUSY
                           ? "container '%s' uses %s%s: end what runs there, or stop it first"
                           : "container '%s' runs, and its %s can't be changed: %s",
                       subject->name, place,
                       work.failure == EBUSY ? "" : g_strerror(work.failure));
    return !work.failure;
}

/* ---- one more, one less ---- */

static gboolean check_place(const Subject *subject, const char *place, GError **error)
{
    g_autofree char *clean = place ? g_canonicalize_filename(place, "/") : NULL;
    g_autoptr(json_t) list = list_disks(subject);
    size_t index;
    const json_t *disk;
    const char *why = NULL;
    if (!place)
        why = "say where inside it is to be mounted, as --path=/srv";
    else if (*place != '/' || strcmp(clean, place) != 0 || strpbrk(place, "\n\r"))
        why = "its mount point must be a whole path, as /srv";
    json_array_foreach(list, index, disk)
    {
        if (g_strcmp0(wire_get_string(disk, "disk", ""), place) == 0)
            why = "a disk is mounted there already";
    }
    if (why)
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "path",
                             "container '%s' does not get the disk: %s", subject->name, why);
    return !why;
}

/* Mounts are made in their order, and the new one is the last. */
static void warn_hidden(const Subject *subject, const char *place, const Job *job)
{
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(subject->config);
    g_autofree char *prefix = g_strconcat(place, "/", NULL);
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        if (g_str_has_prefix(mount->inside, prefix))
            job_warn(job,
                     "the new disk at %s hides the one at %s: detach %s and attach it again",
                     place, mount->inside, mount->inside);
    }
}

static gboolean disks_attach(const GuestSettings *settings, const char *native,
                             const GuestVolume *volume, const json_t *wish, const Job *job,
                             char **name, GError **error)
{
    g_auto(Subject) subject = {0};
    const char *place = wire_get_string(wish, "path", NULL);
    if (!subject_open(&subject, settings, native, error) ||
        !check_place(&subject, place, error))
        return FALSE;
    if (volume->address->format != STORAGE_TREE)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "volume",
                               "%s is a disk for VMs: a container is given a directory",
                               volume->address->path);
    g_autofree char *config = lxc_mounts_add(subject.config, place, volume->address->path,
                                             wire_get_string(wish, "label", NULL));
    if (!lxc_config_write(subject.directory, subject.config, config, error))
        return FALSE;
    if (lxc_monitor_listens(subject.path, subject.name) &&
        !change_mounts(&subject, volume->address->path, place, error)) {
        (void)lxc_config_write(subject.directory, config, subject.config, NULL);
        return FALSE;
    }
    warn_hidden(&subject, place, job);
    *name = g_strdup(place);
    return TRUE;
}

static gboolean disks_detach(const GuestSettings *settings, const char *native,
                             const char *name, const Job *job, GError **error)
{
    g_auto(Subject) subject = {0};
    if (!subject_open(&subject, settings, native, error))
        return FALSE;
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(subject.config);
    const LxcMount *mount = lxc_mounts_find(mounts, name);
    if (!mount || !mount->entry)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "disk",
                               "container '%s' can't part with %s, its root file system",
                               subject.name, name);
    g_autofree char *config = lxc_config_drop(subject.config, LXC_MOUNT_KEY, mount->entry);
    return (!lxc_monitor_listens(subject.path, subject.name) ||
            change_mounts(&subject, NULL, name, error)) &&
           lxc_config_write(subject.directory, subject.config, config, error);
}

/* ---- elsewhere ---- */

static gboolean disks_movable(const GuestSettings *settings, const char *native,
                              const GuestDisk *disk, GError **error)
{
    g_autoptr(GPtrArray) snapshots = lxc_snapshot_names(native);
    for (guint i = 0; i < snapshots->len; i++) {
        const char *name = snapshots->pdata[i];
        g_autoptr(GPtrArray) copies = lxc_snapshot_files(native, name);
        for (guint k = 0; k < copies->len; k++) {
            g_autofree char *origin = lxc_snapshot_origin(copies->pdata[k], name);
            /* One that is a directory can be copied to the new volume by a rollback. */
            if (g_strcmp0(origin, disk->address.path) == 0 &&
                access(copies->pdata[k], F_OK) != 0)
                return wire_fail(
                    error, WIRE_ERROR_STATE,
                    "the disk %s can't move: the snapshot '%s' could not be rolled "
                    "back afterwards; delete it first",
                    disk->name, name);
        }
    }
    if (!disk->runs)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "the files of a container can't move while it runs: stop it first");
}

static gboolean disks_move(const GuestSettings *settings, const char *native,
                           const GuestDisk *disk, const StorageAddress *to, const Job *job,
                           GError **error)
{
    g_auto(Subject) subject = {0};
    if (!subject_open(&subject, settings, native, error))
        return FALSE;
    if (lxc_monitor_listens(subject.path, subject.name))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "somebody has started container '%s' meanwhile: its files stay where "
                         "they were",
                         subject.name);
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(subject.config);
    g_autoptr(GString) config = g_string_new(subject.config);
    const LxcMount *mount = lxc_mounts_find(mounts, disk->name);
    if (!mount)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "somebody has taken %s from container '%s' meanwhile", disk->name,
                         subject.name);
    lxc_mounts_move(config, mount, to->path);
    return lxc_config_write(subject.directory, subject.config, config->str, error);
}

static gboolean disks_settle(const GuestSettings *settings, const char *native,
                             const char *name, GError **error)
{
    return TRUE;
}

/* ---- unused volumes: the file "unused" in the container's directory ---- */

static char *disks_read_unused(const GuestSettings *settings, const char *native)
{
    g_autofree char *path = g_build_filename(native, "unused", NULL);
    char *word = NULL;
    return g_file_test(path, G_FILE_TEST_IS_REGULAR) &&
                   g_file_get_contents(path, &word, NULL, NULL)
               ? word
               : NULL;
}

static gboolean disks_write_unused(const GuestSettings *settings, const char *native,
                                   const char *word, GError **error)
{
    g_autofree char *path = g_build_filename(native, "unused", NULL);
    g_autoptr(GError) failure = NULL;
    return g_file_set_contents(path, word, -1, &failure) ||
           wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
}

const GuestDisks guest_disks_lxc = {
    .list = disks_list,
    .find = disks_find,
    .attach = disks_attach,
    .detach = disks_detach,
    .movable = disks_movable,
    .move = disks_move,
    .settle = disks_settle,
    .read_unused = disks_read_unused,
    .write_unused = disks_write_unused,
};
