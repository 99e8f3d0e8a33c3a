#include "agent/proxmox/pvefs/pvefs.h"

#include "agent/proxmox/pvefs/caller.h"
#include "agent/proxmox/pvefs/listing.h"
#include "agent/proxmox/pvefs/path.h"
#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum {
    BLOCK = 512,
    STAMPS_MAX = 65536,
    MOVE_SECONDS = 10 /* max. time between mv's unlink() of a file and its open() */
};

#define READ_ONLY "of Proxmox VE's own files, only guests and firewall rules can be changed"

static pid_t fuse_caller_tid(void)
{
    return fuse_get_context()->pid;
}

/* ---- failures, as negative errnos ---- */

static int refuse_with_errno(const char *action, const char *path, int number,
                             const char *reason)
{
    g_autofree char *message =
        g_strdup_printf("can't %s " PVEFS_PATH "%s: %s", action, path, reason);
    pvefs_print_error_to_caller_stderr(fuse_caller_tid(), message);
    return -number;
}

static int error_to_errno(const char *action, const char *path, const GError *error)
{
    g_return_val_if_fail(error, -EIO);
    switch (wire_error_code(error)) {
    case WIRE_ERROR_NOT_FOUND:
        return -ENOENT;
    case WIRE_ERROR_PARAMS:
        return refuse_with_errno(action, path, EINVAL, error->message);
    case WIRE_ERROR_UNREACHABLE:
    case WIRE_ERROR_TIMEOUT:
        return refuse_with_errno(action, path, EHOSTDOWN, error->message);
    default:
        return refuse_with_errno(action, path, EIO, error->message);
    }
}

static int result_or_negative_errno(ssize_t result)
{
    return result < 0 ? -errno : (int)result;
}

/* ---- paths ---- */

/* Returns the content of a top-level file, a guest's config or a firewall file. */
static char *read_file_content(const PvefsPath *resolved, GError **error)
{
    if (resolved->kind == TOP_FILE)
        return resolved->top->text(error);
    if (!resolved->guest.rules && resolved->guest.number < GUEST_NUMBER_MIN)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "no guest has such a number");
    return pvefs_listing_read_config(&resolved->guest, error);
}

static char *scratch_path(const char *path)
{
    const PvefsSettings *settings = fuse_get_context()->private_data;
    return g_strconcat(settings->spare, path, NULL);
}

/* Returns the on-disk path for a new plain file, and creates its parent directories. */
static char *new_scratch_path(const char *path)
{
    char *spare = scratch_path(path);
    g_autofree char *folder = g_path_get_dirname(spare);
    (void)g_mkdir_with_parents(folder, 0700);

    /* Warn that a new top-level file is not replicated: its creator may expect it on other
     * nodes. */
    if (!strchr(path + 1, '/') && access(COROSYNC_CONF, F_OK) == 0 &&
        access(spare, F_OK) != 0) {
        g_autofree char *note = g_strdup_printf(PVEFS_PATH "%s is only on this node", path);
        pvefs_print_error_to_caller_stderr(fuse_caller_tid(), note);
    }
    return spare;
}

/* ---- in-memory state ---- */

static GMutex state_lock;

/* When a file was first seen with its current text. tar and editors need a stable mtime, and
 * rsync needs one that changes with the content. */
typedef struct {
    guint hash;
    struct timespec time;
} StableMtime;
static GHashTable *stamps; /* by path */

static struct timespec stable_mtime_for_content(const char *path, const char *text)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&state_lock);
    StableMtime *stamp = g_hash_table_lookup(stamps, path);
    if (!stamp || stamp->hash != g_str_hash(text)) {
        if (g_hash_table_size(stamps) >= STAMPS_MAX)
            g_hash_table_remove_all(stamps);
        stamp = g_new0(StableMtime, 1);
        stamp->hash = g_str_hash(text);
        (void)clock_gettime(CLOCK_REALTIME, &stamp->time);
        g_hash_table_insert(stamps, g_strdup(path), stamp);
    }
    return stamp->time;
}

/* mv from another file system unlinks its target, and then creates it with O_EXCL. In between,
 * the guest's file appears missing to that process only. */
typedef struct {
    pid_t mover;
    PvefsGuest guest;
    gint64 until; /* monotonic */
} UnlinkRecord;
static UnlinkRecord moves[64];
static guint next_move;

static void remember_guest_config_unlink(const PvefsGuest *guest)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&state_lock);
    moves[next_move++ % G_N_ELEMENTS(moves)] =
        (UnlinkRecord){fuse_caller_tid(), *guest,
                       g_get_monotonic_time() + (gint64)MOVE_SECONDS * G_USEC_PER_SEC};
}

/* Returns whether the FUSE caller just unlinked the guest's config. `clear` forgets that. */
static gboolean did_fuse_caller_unlink_config(const PvefsGuest *guest, gboolean clear)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&state_lock);
    for (UnlinkRecord *move = moves; move < moves + G_N_ELEMENTS(moves); move++)
        if (move->mover == fuse_caller_tid() &&
            pvefs_config_is_same_file(&move->guest, guest) &&
            g_get_monotonic_time() < move->until) {
            move->until = clear ? 0 : move->until;
            return TRUE;
        }
    return FALSE;
}

/* ---- open files ---- */

typedef struct {
    PvefsPath resolved;
    char *path;     /* as it was opened */
    int descriptor; /* the plain file on disk, or a memfd with a generated file's text */
    /* The remaining fields are for an editable file: a guest's config or a firewall file. */
    GMutex lock;
    pid_t opener;
    gboolean appends; /* opened for appending, and never truncated */
    char *applied;    /* text as read or last applied; if `appends`, the memfd's prefix */
    gboolean changed; /* `descriptor` was written since the last attempt to apply its text */
    int refusal;      /* error code of the last attempt to apply the file, or 0 */
    gboolean broken;  /* a write failed; later ones may depend on it, so they fail too */
} Handle;

/* sed -i and perl -i create the new file while they read the old one. Their edit is diffed
 * against the text that they read: a diff against the current text would undo concurrent
 * changes. Any other file that is renamed onto a guest's, such as a backup, replaces it
 * entirely. */
static GSList *readers; /* Handles of guest files that are open read-only */
static GSList *writers; /* Handles of guest files that are open for writing */
typedef struct {
    pid_t maker;
    PvefsGuest guest;
    char text[];
} CopyOrigin;
static GHashTable *origins; /* path of a plain file -> its CopyOrigin */

static void remember_source_of_temp_file(const char *path)
{
    pid_t maker = pvefs_caller_pid(fuse_caller_tid());
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&state_lock);
    for (const GSList *each = readers; each; each = each->next) {
        const Handle *reader = each->data;
        if (reader->opener != maker)
            continue;

        size_t size = strlen(reader->applied) + 1;
        CopyOrigin *origin = g_malloc(sizeof *origin + size);
        origin->maker = maker;
        origin->guest = reader->resolved.guest;
        memcpy(origin->text, reader->applied, size);
        g_hash_table_insert(origins, g_strdup(path), origin);
        return;
    }
}

/* Removes and returns the path's CopyOrigin, or NULL. The caller frees it. */
static CopyOrigin *steal_original_config_of_temp_file(const char *path)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&state_lock);
    g_autofree gpointer key = NULL;
    gpointer origin = NULL;
    (void)g_hash_table_steal_extended(origins, path, &key, &origin);
    return origin;
}

/* As in Proxmox VE, a file without rules does not exist, unless it is open for writing. */
static gboolean is_empty_firewall_file(const PvefsGuest *guest, const char *text)
{
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&state_lock);
    for (const GSList *each = writers; each; each = each->next)
        if (pvefs_config_is_same_file(&((const Handle *)each->data)->resolved.guest, guest))
            return FALSE;
    return guest->rules && !*text;
}

static Handle *get_fuse_file_handle(const struct fuse_file_info *info)
{
    return (Handle *)(uintptr_t)info->fh; /* NOLINT(performance-no-int-to-ptr): FUSE's way */
}

/* Returns the file's content, or NULL with error set. The caller frees it. */
static char *read_text_from_fd(int descriptor, GError **error)
{
    g_autoptr(GString) text =
        lseek(descriptor, 0, SEEK_SET) == 0 ? io_read_to_end(descriptor, PVEFS_FILE_MAX) : NULL;
    if (!text)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "%s", g_strerror(errno));
    if (strlen(text->str) != text->len)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "the new text has a NUL byte");
    return g_strdup(text->str);
}

static int apply_buffered_config_writes(Handle *handle)
{
    const PvefsGuest *guest = &handle->resolved.guest;
    g_autoptr(GError) error = NULL;
    g_autofree char *text = read_text_from_fd(handle->descriptor, &error);
    size_t applied = strlen(handle->applied);
    handle->changed = FALSE;

    gboolean replaced = FALSE;
    if (text && handle->appends)
        replaced = pvefs_config_replace(guest, NULL, text + applied, &error);
    else if (text)
        replaced = pvefs_config_replace(guest, handle->applied, text, &error);
    if (replaced) {
        text_replace_owned(&handle->applied, g_steal_pointer(&text));
        return 0;
    }

    if (handle->appends && ftruncate(handle->descriptor, (off_t)applied) != 0)
        return -errno;
    return error_to_errno("change", handle->path, error);
}

static int open_in_memory_file_copy(Handle *handle, int flags)
{
    g_autoptr(GError) error = NULL;
    if (handle->resolved.kind != GUEST && ((flags & O_ACCMODE) != O_RDONLY || flags & O_TRUNC))
        return refuse_with_errno("write", handle->path, EROFS, READ_ONLY);

    handle->applied = read_file_content(&handle->resolved, &error);
    if (!handle->applied)
        return error_to_errno("open", handle->path, error);

    handle->opener = pvefs_caller_pid(fuse_caller_tid());
    handle->changed = (flags & O_TRUNC) != 0;
    handle->appends = flags & O_APPEND && !handle->changed;
    handle->descriptor = io_create_memfd("pvefs", handle->changed ? "" : handle->applied);
    if (handle->descriptor < 0)
        return -errno;
    return result_or_negative_errno(fcntl(handle->descriptor, F_SETFL, flags & O_APPEND));
}

static void file_handle_free(Handle *handle)
{
    g_mutex_lock(&state_lock);
    readers = g_slist_remove(readers, handle);
    writers = g_slist_remove(writers, handle);
    g_mutex_unlock(&state_lock);

    io_close(&handle->descriptor);
    g_mutex_clear(&handle->lock);
    g_free(handle->applied);
    g_free(handle->path);
    g_free(handle);
}

static int open_file(const char *path, mode_t mode, struct fuse_file_info *info)
{
    Handle *handle = g_new0(Handle, 1);
    *handle = (Handle){
        .resolved = pvefs_classify_path(path), .path = g_strdup(path), .descriptor = -1};
    g_mutex_init(&handle->lock);

    int result = -ENOENT;
    if (handle->resolved.kind == SPARE) {
        g_autofree char *spare =
            info->flags & O_CREAT ? new_scratch_path(path) : scratch_path(path);
        int flags = info->flags & (O_ACCMODE | O_APPEND | O_CREAT | O_EXCL | O_TRUNC);
        handle->descriptor = open(spare, flags | O_NOFOLLOW | O_CLOEXEC, mode & 0777);
        result = result_or_negative_errno(handle->descriptor);
    } else if (handle->resolved.kind == GUEST || handle->resolved.kind == TOP_FILE) {
        result = open_in_memory_file_copy(handle, info->flags);
    }
    if (result < 0) {
        file_handle_free(handle);
        return result;
    }

    info->fh = (uintptr_t)handle;
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&state_lock);
    if (handle->resolved.kind == GUEST &&
        (info->flags & (O_ACCMODE | O_TRUNC | O_CREAT)) == O_RDONLY)
        readers = g_slist_prepend(readers, handle);
    else if (handle->resolved.kind == GUEST)
        writers = g_slist_prepend(writers, handle);
    return 0;
}

static int on_fuse_open(const char *path, struct fuse_file_info *info)
{
    return open_file(path, 0, info);
}

static int refuse_file_creation(const char *path)
{
    const PvefsPath resolved = pvefs_classify_path(path);
    if (resolved.guest.rules)
        return refuse_with_errno("create", path, EPERM,
                                 "there is no such guest: create it first");
    if (resolved.kind == GUEST)
        return refuse_with_errno(
            "create", path, EPERM,
            "no such guest is on this node: use qm or pct to create or migrate one");
    return refuse_with_errno("create", path, EROFS, READ_ONLY);
}

static int on_fuse_create(const char *path, mode_t mode, struct fuse_file_info *info)
{
    const PvefsPath resolved = pvefs_classify_path(path);
    if (resolved.kind == GUEST && did_fuse_caller_unlink_config(&resolved.guest, TRUE))
        info->flags |= O_TRUNC;
    else if (resolved.kind == SPARE)
        remember_source_of_temp_file(path);
    else if (!resolved.guest.rules)
        return refuse_file_creation(path);

    int result = open_file(path, mode, info);
    return result == -ENOENT && resolved.guest.rules ? refuse_file_creation(path) : result;
}

static int on_fuse_read(const char *path, char *data, size_t size, off_t offset,
                        struct fuse_file_info *info)
{
    return result_or_negative_errno(
        io_pread_up_to(get_fuse_file_handle(info)->descriptor, data, size, offset));
}

static int on_write(const char *path, const char *data, size_t size, off_t offset,
                    struct fuse_file_info *info)
{
    Handle *handle = get_fuse_file_handle(info);
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&handle->lock);
    int result = 0;
    if (handle->broken)
        return handle->refusal;

    if (offset > PVEFS_FILE_MAX - (off_t)size)
        result = refuse_with_errno("write", handle->path, EFBIG,
                                   "a file in /etc/pve can be at most 1 MiB");
    else if (!io_write_all_at(handle->descriptor, data, size, offset))
        result = -errno;

    handle->changed = result == 0 && handle->resolved.kind == GUEST;
    if (handle->changed && handle->appends && size > 0 && data[size - 1] == '\n')
        result = apply_buffered_config_writes(handle);

    handle->refusal = result;
    handle->broken = result < 0;
    return result < 0 ? result : (int)size;
}

static int on_fuse_truncate(const char *path, off_t size, struct fuse_file_info *info)
{
    if (size > PVEFS_FILE_MAX)
        return -EFBIG;
    if (!info) {
        g_autofree char *spare = scratch_path(path);
        if (pvefs_classify_path(path).kind != SPARE)
            return refuse_with_errno("truncate", path, EPERM,
                                     "write the whole new text instead");
        return result_or_negative_errno(truncate(spare, size));
    }

    Handle *handle = get_fuse_file_handle(info);
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&handle->lock);
    if (handle->broken)
        return handle->refusal;

    handle->appends = FALSE;
    handle->changed = handle->resolved.kind == GUEST;
    return result_or_negative_errno(ftruncate(handle->descriptor, size));
}

/* Called on every close() of a duplicate descriptor. A shell closes one before it writes
 * anything, so an empty file is reported only when the last one is closed. */
static int on_flush(const char *path, struct fuse_file_info *info)
{
    Handle *handle = get_fuse_file_handle(info);
    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&handle->lock);
    if (!handle->changed)
        return handle->refusal;
    if (pvefs_caller_pid(fuse_caller_tid()) != handle->opener)
        return 0;
    if (lseek(handle->descriptor, 0, SEEK_END) == 0)
        return *handle->applied ? -EINVAL : 0;

    handle->changed = FALSE;
    if (pvefs_caller_is_killed(fuse_caller_tid()))
        handle->refusal =
            refuse_with_errno("change", handle->path, EIO, "its writer was killed");
    else
        handle->refusal = apply_buffered_config_writes(handle);
    return handle->refusal;
}

static int on_fsync(const char *path, int only_data, struct fuse_file_info *info)
{
    const Handle *handle = get_fuse_file_handle(info);
    return handle->resolved.kind == SPARE ? result_or_negative_errno(fsync(handle->descriptor))
                                          : on_flush(path, info);
}

/* Applies the remaining writes as the process that opened the file: the kernel supplies no
 * caller pid for a FUSE release, and no process waits for its result. */
static int on_fuse_release(const char *path, struct fuse_file_info *info)
{
    Handle *handle = get_fuse_file_handle(info);
    fuse_get_context()->pid = handle->opener;
    if (handle->changed)
        (void)apply_buffered_config_writes(handle);
    file_handle_free(handle);
    return 0;
}

/* ---- directory operations ---- */

static void fill_stat(struct stat *status, mode_t mode, size_t size, struct timespec time)
{
    *status = (struct stat){.st_mode = mode,
                            .st_nlink = 1,
                            .st_size = (off_t)size,
                            .st_blocks = (blkcnt_t)((size + BLOCK - 1) / BLOCK),
                            .st_atim = time,
                            .st_mtim = time,
                            .st_ctim = time};
}

static char *symlink_target(const PvefsPath *resolved, GError **error)
{
    g_auto(GStrv) nodes = pvefs_listing_nodes(error);
    return nodes ? g_strconcat("nodes/", nodes[0], resolved->top->below, NULL) : NULL;
}

static int stat_generated_file(const char *path, const PvefsPath *resolved, struct stat *status)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *text = NULL;
    if (resolved->kind == LINK)
        text = symlink_target(resolved, &error);
    else
        text = read_file_content(resolved, &error);
    if (!text)
        return error_to_errno("read", path, error);
    if (is_empty_firewall_file(&resolved->guest, text))
        return -ENOENT;

    fill_stat(status,
              resolved->kind == LINK    ? S_IFLNK | 0777
              : resolved->kind == GUEST ? S_IFREG | 0640
                                        : S_IFREG | 0440,
              strlen(text), stable_mtime_for_content(path, text));
    return 0;
}

static int check_node_exists(const char *path, const char *node)
{
    g_autoptr(GError) error = NULL;
    g_auto(GStrv) nodes = pvefs_listing_nodes(&error);
    if (!nodes)
        return error_to_errno("read", path, error);
    return g_strv_contains((const char *const *)nodes, node) ? 0 : -ENOENT;
}

static int on_getattr(const char *path, struct stat *status, struct fuse_file_info *info)
{
    const PvefsPath resolved = pvefs_classify_path(path);
    g_autofree char *spare = resolved.kind == SPARE ? scratch_path(path) : NULL;
    if (info) {
        const Handle *handle = get_fuse_file_handle(info);
        int result = result_or_negative_errno(fstat(handle->descriptor, status));
        if (handle->resolved.kind != SPARE)
            status->st_mode = S_IFREG | 0640;
        return result;
    }

    switch (resolved.kind) {
    case NOWHERE:
        return -ENOENT;
    case SPARE:
        return result_or_negative_errno(lstat(spare, status));
    case GUEST:
        return did_fuse_caller_unlink_config(&resolved.guest, FALSE)
                   ? -ENOENT
                   : stat_generated_file(path, &resolved, status);
    case TOP_FILE:
    case LINK:
        return stat_generated_file(path, &resolved, status);
    default:
        fill_stat(status, S_IFDIR | 0700, 0, pvefs_mounted);
        return resolved.kind == NODE ? check_node_exists(path, resolved.guest.node) : 0;
    }
}

static int on_readlink(const char *path, char *target, size_t size)
{
    const PvefsPath resolved = pvefs_classify_path(path);
    g_autoptr(GError) error = NULL;
    if (resolved.kind != LINK)
        return -EINVAL;

    g_autofree char *text = symlink_target(&resolved, &error);
    if (!text)
        return error_to_errno("read", path, error);
    (void)g_strlcpy(target, text, size);
    return 0;
}

/* Without the agent the root is empty, like Proxmox's without its daemon, so backups of /etc
 * still work. etckeeper walks /etc many times per commit, so only the first walk waits for the
 * full timeout. */
static GStrv list_root_directory(void)
{
    static gint was_silent;
    g_autoptr(GError) error = NULL;
    g_autoptr(GStrvBuilder) names = g_strv_builder_new();

    g_auto(GStrv) nodes = pvefs_list_nodes(g_atomic_int_get(&was_silent), &error);
    g_atomic_int_set(&was_silent, !nodes && wire_error_code(error) == WIRE_ERROR_TIMEOUT);
    if (nodes)
        g_strv_builder_add_many(names, "nodes", "firewall", NULL);
    else
        (void)error_to_errno("list", "", error);

    for (const PvefsTopEntry *top = pvefs_tops; nodes && top->name; top++)
        if (!g_str_equal(top->name, "corosync.conf") || access(COROSYNC_CONF, F_OK) == 0)
            g_strv_builder_add(names, top->name);
    return g_strv_builder_end(names);
}

static GStrv list_directory(const PvefsPath *resolved, GError **error)
{
    switch (resolved->kind) {
    case ROOT:
        return list_root_directory();
    case NODES:
        return pvefs_list_nodes(FALSE, error);
    case NODE:
        return pvefs_list_node_files(resolved->guest.node, error);
    case FIREWALL:
        return pvefs_list_firewall_files(error);
    case FOLDER:
        pvefs_listing_begin(resolved->guest.node);
        return pvefs_list_guest_files(resolved->guest.node, resolved->guest.kind, error);
    case SPARE:
        return g_new0(char *, 1);
    default:
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "it is not a directory");
    }
}

/* readdir() reports the file type, so that find and git need not stat each guest's file, which
 * queries the cluster. */
static mode_t entry_file_type(const char *folder, const char *name)
{
    g_autofree char *path = g_build_filename(folder, name, NULL);
    PvefsPathKind kind = pvefs_classify_path(path).kind;
    return kind == LINK ? S_IFLNK : kind == GUEST || kind == TOP_FILE ? S_IFREG : S_IFDIR;
}

static int on_readdir(const char *path, void *entries, fuse_fill_dir_t fill, off_t offset,
                      struct fuse_file_info *info, enum fuse_readdir_flags flags)
{
    const PvefsPath resolved = pvefs_classify_path(path);
    g_autoptr(GError) error = NULL;
    g_auto(GStrv) names = list_directory(&resolved, &error);
    if (!names)
        return error_to_errno("list", path, error);

    (void)fill(entries, ".", NULL, 0, 0);
    (void)fill(entries, "..", NULL, 0, 0);
    for (char **name = names; *name; name++)
        (void)fill(entries, *name, &(struct stat){.st_mode = entry_file_type(path, *name)}, 0,
                   0);

    g_autofree char *spare = scratch_path(path);
    gboolean has_spares = resolved.kind == ROOT ? *names != NULL : resolved.kind >= NODE;
    if (!has_spares)
        return 0;
    g_autoptr(GPtrArray) spares = directory_list(spare, &error);
    if (!spares)
        return error_to_errno("list", path, error);
    PTR_EACH (const char, name, spares)
        if (!g_strv_contains((const char *const *)names, name))
            (void)fill(entries, name, NULL, 0, 0);
    return 0;
}

static int on_unlink(const char *path)
{
    const PvefsPath resolved = pvefs_classify_path(path);
    g_autofree char *spare = scratch_path(path);
    g_free(steal_original_config_of_temp_file(path));

    if (resolved.kind == SPARE)
        return result_or_negative_errno(unlink(spare));
    if (resolved.kind != GUEST)
        return refuse_with_errno("remove", path, EROFS, READ_ONLY);

    g_autoptr(GError) error = NULL;
    if (pvefs_caller_has_process_name(fuse_caller_tid(), "mv"))
        remember_guest_config_unlink(&resolved.guest);
    else if (!resolved.guest.rules)
        return refuse_with_errno("remove", path, EPERM, "use 'qm destroy' or 'pct destroy'");
    else if (!pvefs_config_replace(&resolved.guest, NULL, NULL, &error))
        return error_to_errno("remove", path, error);
    return 0;
}

static int rename_over_guest_config(const char *from, const char *to, const PvefsPath *target,
                                    const CopyOrigin *origin)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *spare = scratch_path(from), *now = read_file_content(target, &error);
    if (!now && wire_error_code(error) == WIRE_ERROR_NOT_FOUND)
        return refuse_file_creation(to);
    if (!now)
        return error_to_errno("change", to, error);

    g_auto(Descriptor) descriptor = open(spare, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (descriptor < 0)
        return -errno;

    g_autofree char *text = read_text_from_fd(descriptor, &error);
    gboolean is_edit = origin && pvefs_config_is_same_file(&origin->guest, &target->guest) &&
                       origin->maker == pvefs_caller_pid(fuse_caller_tid());
    if (!text ||
        !pvefs_config_replace(&target->guest, is_edit ? origin->text : now, text, &error))
        return error_to_errno("change", to, error);

    (void)unlink(spare);
    return 0;
}

/* Editors and sed -i.bak rename a guest's config file to make their backup, and then write it
 * anew. So copy the file instead of moving it, which keeps the guest defined. */
static int copy_guest_file_to_scratch(const char *from, const PvefsPath *source, const char *to)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *spare = new_scratch_path(to), *text = read_file_content(source, &error);
    if (!text)
        return error_to_errno("read", from, error);
    return io_replace_path(spare, text, -1, 0640, &error)
               ? 0
               : refuse_with_errno("write", to, EIO, error->message);
}

/* The kernel has already enforced RENAME_NOREPLACE. */
static int on_rename(const char *from, const char *to, unsigned flags)
{
    const PvefsPath source = pvefs_classify_path(from), target = pvefs_classify_path(to);
    if (flags & ~(unsigned)RENAME_NOREPLACE)
        return -EINVAL;

    g_autofree CopyOrigin *origin = steal_original_config_of_temp_file(from);
    g_free(steal_original_config_of_temp_file(to));

    if (source.kind == SPARE && target.kind == GUEST)
        return rename_over_guest_config(from, to, &target, origin);
    if (source.kind == GUEST && target.kind == SPARE)
        return copy_guest_file_to_scratch(from, &source, to);

    if (source.kind == GUEST && target.kind == GUEST &&
        (source.guest.rules || target.guest.rules))
        return refuse_with_errno("move", from, EPERM, "copy it, and then remove it");
    if (source.kind == GUEST && target.kind == GUEST)
        return refuse_with_errno(
            "move", from, EPERM,
            "use 'qm migrate' or 'pct migrate', and 'gantry guest take' for the "
            "guest of a node that is gone; a clone gets another number");
    if (source.kind != SPARE || target.kind != SPARE)
        return refuse_with_errno("move", from, EROFS, READ_ONLY);

    g_autofree char *old = scratch_path(from), *new = new_scratch_path(to);
    return result_or_negative_errno(rename(old, new));
}

/* `mkdir -p` of an existing directory succeeds without calling this. */
static int on_mkdir(const char *path, mode_t mode)
{
    if (pvefs_classify_path(path).kind != SPARE)
        return refuse_with_errno("create", path, EROFS, READ_ONLY);
    g_autofree char *spare = new_scratch_path(path);
    return result_or_negative_errno(mkdir(spare, mode & 0777));
}

static int on_rmdir(const char *path)
{
    g_autofree char *spare = scratch_path(path);
    return pvefs_classify_path(path).kind == SPARE
               ? result_or_negative_errno(rmdir(spare))
               : refuse_with_errno("remove", path, EROFS, READ_ONLY);
}

/* Does nothing: modes, owners and times are fixed, but cp -p, mv and sed -i must not fail
 * because of that. */
static int on_chmod(const char *path, mode_t mode, struct fuse_file_info *info)
{
    return 0;
}

static int on_chown(const char *path, uid_t user, gid_t group, struct fuse_file_info *info)
{
    return 0;
}

static int on_utimens(const char *path, const struct timespec times[2],
                      struct fuse_file_info *info)
{
    return 0;
}

/* ---- FUSE setup ---- */

static void *on_fuse_init(struct fuse_conn_info *connection, struct fuse_config *config)
{
    /* Make the kernel repeat the FUSE lookup on every use of a path, to refresh its
     * attributes. */
    config->entry_timeout = config->negative_timeout = 0;
    config->attr_timeout = 1;
    config->direct_io = 1;
    config->hard_remove = 1;

    (void)clock_gettime(CLOCK_REALTIME, &pvefs_mounted);
    stamps = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    origins = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return fuse_get_context()->private_data;
}

static void on_fuse_destroy(void *data)
{
    g_clear_pointer(&stamps, g_hash_table_unref);
    g_clear_pointer(&origins, g_hash_table_unref);
}

const struct fuse_operations pvefs_operations = {
    .init = on_fuse_init,
    .destroy = on_fuse_destroy,
    .getattr = on_getattr,
    .readlink = on_readlink,
    .readdir = on_readdir,
    .open = on_fuse_open,
    .create = on_fuse_create,
    .read = on_fuse_read,
    .write = on_write,
    .truncate = on_fuse_truncate,
    .flush = on_flush,
    .fsync = on_fsync,
    .release = on_fuse_release,
    .unlink = on_unlink,
    .rename = on_rename,
    .mkdir = on_mkdir,
    .rmdir = on_rmdir,
    .chmod = on_chmod,
    .chown = on_chown,
    .utimens = on_utimens,
};
