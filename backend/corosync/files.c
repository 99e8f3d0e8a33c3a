#include "backend/corosync/files.h"

#include "backend/base/error.h"
#include "backend/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

static gboolean fail_with_errno(GError **error, const char *activity, const char *name)
{
    return wire_fail_errno(error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE,
                           "%s %s", activity, name);
}

int corosync_directory_open(const char *path, GError **error)
{
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "%s: %s; install the package corosync on this node", path,
                       g_strerror(errno));
    return directory;
}

/* ---- reading ---- */

static GBytes *load_file(int directory, const char *name, size_t max, GError **error)
{
    GString *data = io_read_file(directory, name, max);
    if (data)
        return g_string_free_to_bytes(data);

    if (errno == EFBIG)
        return wire_fail_null(error, WIRE_ERROR_LIMIT, "%s is larger than %zu bytes", name,
                              max);
    (void)fail_with_errno(error, "cannot read", name);
    return NULL;
}

CorosyncText *corosync_file_load(int directory, const char *name, GError **error)
{
    g_autoptr(GBytes) bytes = load_file(directory, name, COROSYNC_TEXT_MAX, error);
    if (!bytes)
        return NULL;

    gsize size;
    const char *text = g_bytes_get_data(bytes, &size);
    return corosync_text_parse(text, size, error);
}

gboolean corosync_file_exists(int directory, const char *name)
{
    return faccessat(directory, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

/* ---- writing ---- */

static gboolean sync_directory(int directory, const char *name, GError **error)
{
    return fsync(directory) == 0 ||
           fail_with_errno(error, "cannot sync the directory of", name);
}

gboolean corosync_file_write(int directory, const char *name, const void *data, size_t size,
                             mode_t mode, GError **error)
{
    g_autofree char *temporary = g_strdup_printf(".%s.%d.tmp", name, (int)getpid());
    (void)unlinkat(directory, temporary, 0);
    g_auto(Descriptor) file = openat(
        directory, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (file < 0)
        return fail_with_errno(error, "cannot write", name);

    if (fchmod(file, mode) == 0 && io_write_all(file, data, size) && fsync(file) == 0 &&
        close(g_steal_fd(&file)) == 0 && renameat(directory, temporary, directory, name) == 0)
        return sync_directory(directory, name, error);

    (void)fail_with_errno(error, "cannot write", name);
    (void)unlinkat(directory, temporary, 0);
    return FALSE;
}

gboolean corosync_file_save(int directory, const char *name, const CorosyncText *conf,
                            GError **error)
{
    g_autofree char *text = corosync_text_serialize(conf);
    return corosync_file_write(directory, name, text, strlen(text), 0644, error);
}

gboolean corosync_file_rename(int directory, const char *from, const char *to, GError **error)
{
    if (renameat(directory, from, directory, to) < 0)
        return fail_with_errno(error, "cannot rename", from);
    return sync_directory(directory, to, error);
}

gboolean corosync_file_remove(int directory, const char *name, GError **error)
{
    if (unlinkat(directory, name, 0) < 0)
        return errno == ENOENT || fail_with_errno(error, "cannot remove", name);
    return sync_directory(directory, name, error);
}

/* ---- the cluster key ---- */

gboolean corosync_key_generate(int directory, GError **error)
{
    guint8 key[COROSYNC_KEY_BYTES];
    if (getrandom(key, sizeof key, 0) != (ssize_t)sizeof key)
        return wire_fail_errno(error, WIRE_ERROR_FAILED,
                               "cannot get random numbers from the kernel");
    gboolean ok = corosync_key_save(directory, key, sizeof key, error);
    explicit_bzero(key, sizeof key);
    return ok;
}

static gboolean check_key_size(size_t size, GError **error)
{
    return (size >= COROSYNC_KEY_MIN && size <= COROSYNC_KEY_MAX) ||
           wire_fail(error, WIRE_ERROR_CONFIG,
                     "the corosync authkey has %zu bytes, expected %d to %d", size,
                     COROSYNC_KEY_MIN, COROSYNC_KEY_MAX);
}

GBytes *corosync_key_load_from(int directory, const char *name, GError **error)
{
    g_autoptr(GBytes) key = load_file(directory, name, COROSYNC_KEY_MAX, error);
    return key && check_key_size(g_bytes_get_size(key), error) ? g_steal_pointer(&key) : NULL;
}

GBytes *corosync_key_load(int directory, GError **error)
{
    return corosync_key_load_from(directory, COROSYNC_KEY, error);
}

gboolean corosync_key_save(int directory, const void *data, size_t size, GError **error)
{
    return check_key_size(size, error) &&
           corosync_file_write(directory, COROSYNC_KEY, data, size, 0400, error);
}
