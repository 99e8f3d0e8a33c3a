#include "backend/guest/file.h"

#include "backend/base/error.h"
#include "backend/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

gboolean guest_file_get_inode(const char *path, GuestFile *file, gboolean *regular)
{
    struct stat info;
    if (stat(path, &info) < 0)
        return FALSE;

    *file = (GuestFile){info.st_dev, info.st_ino};
    if (regular)
        *regular = S_ISREG(info.st_mode);
    return TRUE;
}

static gboolean fail_cannot_delete_file(const char *path, GError **error)
{
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be deleted", path);
}

gboolean guest_file_remove_if_same_inode(const char *path, GuestFile meant, GError **error)
{
    struct stat info;
    g_autofree char *parent = g_path_get_dirname(path);
    g_autofree char *name = g_path_get_basename(path);

    g_auto(Descriptor) directory = open(parent, O_DIRECTORY | O_PATH | O_CLOEXEC);
    if (directory < 0 || fstatat(directory, name, &info, AT_SYMLINK_NOFOLLOW) < 0)
        return errno == ENOENT || fail_cannot_delete_file(path, error);
    if (!S_ISREG(info.st_mode) || info.st_dev != meant.device || info.st_ino != meant.inode)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "%s was not deleted: it has been replaced by another file", path);

    return unlinkat(directory, name, 0) == 0 || errno == ENOENT ||
           fail_cannot_delete_file(path, error);
}

gboolean guest_directories_make(const char *path)
{
    g_autofree char *above = g_path_get_dirname(path);
    if (g_file_test(path, G_FILE_TEST_IS_DIR))
        return TRUE;
    return guest_directories_make(above) && mkdir(path, 0711) == 0 && chmod(path, 0711) == 0;
}
