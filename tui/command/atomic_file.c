#include "tui/command/atomic_file.h"

#include "backend/base/error.h"
#include "backend/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static gboolean check_file_does_not_exist(const AtomicFile *file, GError **error)
{
    struct stat status;
    return lstat(file->path, &status) != 0 ||
           wire_fail_field(error, WIRE_ERROR_STATE, file->field, "%s %s", file->path,
                           g_file_test(file->path, G_FILE_TEST_IS_DIR)
                               ? "is a directory: name a new file in it"
                               : "is there already: choose another name");
}

static gboolean set_file_write_error(const AtomicFile *file, GError **error)
{
    return wire_fail_field(error, WIRE_ERROR_STORAGE, file->field, "%s can't be written: %s",
                           file->path, g_strerror(errno));
}

gboolean atomic_file_create(AtomicFile *file, const char *path, const char *field,
                            GError **error)
{
    *file = (AtomicFile){path, field, .descriptor = -1};
    if (!check_file_does_not_exist(file, error))
        return FALSE;

    g_autofree char *part = g_strconcat(path, ".XXXXXX", NULL);
    file->descriptor = g_mkstemp_full(part, O_WRONLY | O_CLOEXEC, 0600);
    if (file->descriptor < 0)
        return set_file_write_error(file, error);
    file->part = g_steal_pointer(&part);
    return TRUE;
}

gboolean atomic_file_sync_and_rename(AtomicFile *file, GError **error)
{
    if (fsync(file->descriptor) != 0 || close(g_steal_fd(&file->descriptor)) != 0)
        return set_file_write_error(file, error);

    if (renameat2(AT_FDCWD, file->part, AT_FDCWD, file->path, RENAME_NOREPLACE) != 0) {
        int problem = errno;
        if (!check_file_does_not_exist(file, error))
            return FALSE;
        errno = problem;
        /* Without RENAME_NOREPLACE, as on NFS, the check above has to suffice. */
        if ((problem != EINVAL && problem != ENOSYS) || rename(file->part, file->path) != 0)
            return set_file_write_error(file, error);
    }

    g_clear_pointer(&file->part, g_free);
    return TRUE;
}

void atomic_file_clear(AtomicFile *file)
{
    if (!file->part)
        return;
    io_close(&file->descriptor);
    (void)unlink(file->part);
    g_clear_pointer(&file->part, g_free);
}
