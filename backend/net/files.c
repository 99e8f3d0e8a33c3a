#include "backend/net/files.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/net/interfaces.h"
#include "backend/storage/tree/tree.h"

#include <errno.h>
#include <fcntl.h>
#include <glib/gstdio.h>
#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

/* The directory of a network change on trial holds the file copies 0, 1, ... and the files
 * defined below. LIST has the original path of each copy, one per line. The prefix "-" marks a
 * file that did not exist; "@" marks a symbolic link that is removed, whose copy holds the link
 * target. */
#define LIST "list"
#define TASK "task" /* the task that changes the network configuration */
/* deadline for confirmation, written once the change is applied */
#define DEADLINE "deadline"

enum { STATE_MAX = 1 << 28 };

static gboolean fail_with_errno(GError **error, const char *activity, const char *path)
{
    return wire_fail_errno(error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE,
                           "%s %s", activity, path);
}

/* ---- one file ---- */

NetFile *net_file_new(const char *path, const char *text)
{
    NetFile *file = g_new(NetFile, 1);
    *file = (NetFile){g_strdup(path), g_strdup(text), NET_FILE_MODE};
    return file;
}

void net_file_free(gpointer data)
{
    NetFile *file = data;
    g_free(file->path);
    g_free(file->text);
    g_free(file);
}

static char *read_bytes(const char *path, gsize *length, GError **error)
{
    struct stat status;
    g_autoptr(GError) failure = NULL;
    char *bytes = NULL;

    if (stat(path, &status) < 0) {
        fail_with_errno(error, "cannot read", path);
        return NULL;
    }
    if (!S_ISREG(status.st_mode) || status.st_size > INTERFACES_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT,
                              "%s is not a regular file, or is larger than %u bytes", path,
                              INTERFACES_MAX);

    if (!g_file_get_contents(path, &bytes, length, &failure))
        return wire_fail_null(error, WIRE_ERROR_STORAGE, "%s", failure->message);
    return bytes;
}

char *net_file_read(const char *path, GError **error)
{
    gsize length = 0;
    char *text = read_bytes(path, &length, error);
    if (!text || strlen(text) == length)
        return text;
    g_free(text);
    return wire_fail_null(error, WIRE_ERROR_CONFIG, "%s is not a text file", path);
}

mode_t net_file_get_permissions(const char *path, mode_t absent)
{
    struct stat status;
    return stat(path, &status) == 0 ? status.st_mode & 07777 : absent;
}

/* Replaces a file atomically. length is -1 for a C string. mode applies if the file is new. */
static gboolean write_atomically(const char *path, const char *bytes, gssize length,
                                 mode_t mode, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *resolved = realpath(path, NULL);
    const char *real = resolved ? resolved : path;
    g_autofree char *parent = g_path_get_dirname(real);

    mode = net_file_get_permissions(real, mode);
    if (!io_replace_path(real, bytes, length, (int)mode, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);

    /* Override the umask: users expect to be able to read these files. */
    if (chmod(real, mode) < 0)
        return fail_with_errno(error, "cannot write", real);
    if (!io_sync_path(parent))
        return fail_with_errno(error, "cannot write", parent);
    return TRUE;
}

gboolean net_file_write(const char *path, const char *text, GError **error)
{
    if (text)
        return write_atomically(path, text, -1, NET_FILE_MODE, error);

    if (g_unlink(path) < 0 && errno != ENOENT)
        return fail_with_errno(error, "cannot remove", path);
    return TRUE;
}

gboolean net_file_install(const NetFile *file, GError **error)
{
    if (!file->text)
        return net_file_write(file->path, NULL, error);

    g_autofree char *parent = g_path_get_dirname(file->path);
    if (!directory_make(parent, error))
        return FALSE;
    return write_atomically(file->path, file->text, -1, file->mode, error);
}

GStrv net_file_list_matching_paths(const char *pattern)
{
    glob_t found = {0};
    GStrv paths =
        glob(pattern, 0, NULL, &found) == 0 ? g_strdupv(found.gl_pathv) : g_new0(char *, 1);
    globfree(&found);
    return paths;
}

json_t *net_state_file_read(const char *path)
{
    g_autoptr(GString) text = io_read_file(AT_FDCWD, path, STATE_MAX);
    return text ? json_loadb(text->str, text->len, 0, NULL) : NULL;
}

gboolean net_state_file_write(const char *path, const json_t *value, GError **error)
{
    g_autofree char *text = value ? json_dumps(value, JSON_COMPACT) : NULL;

    gboolean done;
    if (text)
        done = io_replace_file(AT_FDCWD, path, text, strlen(text), 0600, FALSE);
    else
        done = unlink(path) == 0 || errno == ENOENT;
    if (!done)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);
    return TRUE;
}

/* ---- a trial: a change that awaits confirmation ---- */

static char *state_file_path(const char *state, const char *name)
{
    return g_build_filename(state, "network", name, NULL);
}

gint64 net_trial_system_uptime_seconds(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return now.tv_sec;
}

static gboolean write_file_in_directory(const char *directory, const char *name,
                                        const char *text, GError **error)
{
    g_autofree char *path = g_build_filename(directory, name, NULL);
    return write_atomically(path, text, -1, 0600, error);
}

/* Returns NULL if the file is missing or unreadable. */
static char *read_network_state_file(const char *state, const char *name)
{
    g_autofree char *path = state_file_path(state, name);
    return net_file_read(path, NULL);
}

/* Copies arbitrary bytes, because a crash can leave zeros in a file. */
static gboolean copy_file(const char *from, const char *to, GError **error)
{
    gsize length = 0;
    g_autofree char *bytes = read_bytes(from, &length, error);
    return bytes && write_atomically(to, bytes, (gssize)length,
                                     net_file_get_permissions(from, 0600), error);
}

static gboolean back_up_files(const char *directory, const GPtrArray *files, GError **error)
{
    g_autoptr(GString) list = g_string_new(NULL);
    for (guint i = 0; i < files->len; i++) {
        const NetFile *file = files->pdata[i];
        const gboolean exists = g_file_test(file->path, G_FILE_TEST_EXISTS);
        g_autofree char *target = file->text ? NULL : g_file_read_link(file->path, NULL);
        g_autofree char *copy = g_strdup_printf("%s/%u", directory, i);

        if (target || !exists)
            g_string_append_c(list, target ? '@' : '-');
        g_string_append_printf(list, "%s\n", file->path);

        if (target && !write_atomically(copy, target, -1, 0600, error))
            return FALSE;
        if (!target && exists && !copy_file(file->path, copy, error))
            return FALSE;
    }

    return write_file_in_directory(directory, LIST, list->str, error);
}

static gboolean rename_durably(const char *from, const char *to, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(to);
    return (g_rename(from, to) == 0 || fail_with_errno(error, "cannot write", to)) &&
           (io_sync_path(parent) || fail_with_errno(error, "cannot write", parent));
}

gboolean net_trial_begin(const char *state, const char *task, const GPtrArray *files,
                         GError **error)
{
    g_autofree char *pending = state_file_path(state, "pending");
    g_autofree char *fresh = state_file_path(state, "new");
    g_autofree char *undoing = state_file_path(state, "undoing");
    if (g_file_test(pending, G_FILE_TEST_EXISTS) || g_file_test(undoing, G_FILE_TEST_EXISTS))
        return wire_fail(
            error, WIRE_ERROR_BUSY,
            "another network change is waiting to be confirmed or undone: see gantry task ls");

    (void)dir_tree_remove(fresh, NULL);
    if (g_mkdir_with_parents(fresh, 0700) < 0)
        return fail_with_errno(error, "cannot create", fresh);

    if (!back_up_files(fresh, files, error))
        return FALSE;
    if (!write_file_in_directory(fresh, TASK, task, error))
        return FALSE;
    return rename_durably(fresh, pending, error);
}

/* Starts the trial by writing its deadline. That must be the last step, since a confirmation
 * may rename the directory as soon as the deadline is in it. A power cut ends a trial, so the
 * file need not be synced. */
gboolean net_trial_set_deadline(const char *state, guint seconds, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *path = state_file_path(state, "pending/" DEADLINE);
    g_autofree char *text =
        g_strdup_printf("%" G_GINT64_FORMAT, net_trial_system_uptime_seconds() + seconds);
    return io_replace_path(path, text, -1, 0600, &failure) ||
           wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
}

gboolean net_trial_find(const char *state, NetTrial *trial)
{
    char *task = read_network_state_file(state, "pending/" TASK);
    if (!task)
        return FALSE;
    g_autofree char *deadline = read_network_state_file(state, "pending/" DEADLINE);
    *trial = (NetTrial){task, deadline ? g_ascii_strtoll(deadline, NULL, 10) : 0};
    return TRUE;
}

gboolean net_trial_confirm(const char *state, const char *task, GError **error)
{
    NetTrial trial = {0};
    g_autofree char *pending = state_file_path(state, "pending");
    g_autofree char *confirmed = state_file_path(state, "confirmed");
    g_autofree char *owner = net_trial_find(state, &trial) ? trial.task : NULL;

    if (!owner || (task && !g_str_equal(owner, task)))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "no such change waits for a confirmation: it has been undone, or confirmed "
            "before");
    if (!trial.deadline)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the new network configuration is not applied yet");

    (void)dir_tree_remove(confirmed, NULL);
    return rename_durably(pending, confirmed, error);
}

gboolean net_trial_is_confirmed(const char *state, const char *task)
{
    g_autofree char *owner = read_network_state_file(state, "confirmed/" TASK);
    return g_strcmp0(owner, task) == 0;
}

static gboolean restore_symlink(const char *copy, const char *path, GError **error)
{
    g_autofree char *target = net_file_read(copy, error), *parent = g_path_get_dirname(path);
    return target && net_file_write(path, NULL, error) &&
           ((symlink(target, path) == 0 && io_sync_path(parent)) ||
            fail_with_errno(error, "cannot write", path));
}

static gboolean restore_files(const char *directory, GError **error)
{
    g_autofree char *path = g_build_filename(directory, LIST, NULL);
    g_autofree char *list = net_file_read(path, error);
    if (!list)
        return FALSE;

    g_auto(GStrv) lines = g_strsplit(list, "\n", -1);
    for (guint i = 0; lines[i] && *lines[i]; i++) {
        const char *line = lines[i];
        g_autofree char *copy = g_strdup_printf("%s/%u", directory, i);

        gboolean restored;
        if (*line == '-')
            restored = net_file_write(line + 1, NULL, error);
        else if (*line == '@')
            restored = restore_symlink(copy, line + 1, error);
        else
            restored = copy_file(copy, line, error);
        if (!restored)
            return FALSE;
    }
    return TRUE;
}

gboolean net_trial_begin_undo(const char *state, gboolean *needs_undo, GError **error)
{
    g_autofree char *pending = state_file_path(state, "pending");
    g_autofree char *undoing = state_file_path(state, "undoing");
    if (g_rename(pending, undoing) < 0 && errno != ENOENT)
        return fail_with_errno(error, "cannot undo the change in", pending);
    *needs_undo = g_file_test(undoing, G_FILE_TEST_EXISTS);
    return TRUE;
}

gboolean net_trial_undo(const char *state, gboolean *undone, GError **error)
{
    gboolean needs_undo;
    g_autofree char *undoing = state_file_path(state, "undoing");
    g_autofree char *done = state_file_path(state, "undone");
    if (!net_trial_begin_undo(state, &needs_undo, error))
        return FALSE;

    (void)dir_tree_remove(done, NULL);
    if (needs_undo) {
        if (!restore_files(undoing, error))
            return FALSE;
        if (!rename_durably(undoing, done, error))
            return FALSE;
    }

    (void)dir_tree_remove(done, NULL);
    if (undone)
        *undone = needs_undo;
    return TRUE;
}
