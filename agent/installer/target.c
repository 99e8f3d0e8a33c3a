/* Programs and files, for the steps of an installation. */
#include "agent/installer/installation.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/net/files.h"
#include "conf/installer/medium.h"

#include <unistd.h>

gboolean installer_check_medium(GError **error)
{
    /* The image brings these; gantry-agent does not depend on them. */
    static const char programs[] =
        "chpasswd cpio dmsetup grub-install lvcreate mdadm mkfs.ext4 mkfs.vfat "
        "rsync sfdisk ssh-keygen thin_check unsquashfs update-grub";

    SPLIT_EACH (program, programs, " ") {
        g_autofree char *path = g_find_program_in_path(program);
        if (!path)
            return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                             "the medium lacks %s: build the image again", program);
    }

    if (access(INSTALLER_SYSTEM, R_OK) < 0)
        return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE, "cannot read " INSTALLER_SYSTEM);
    return TRUE;
}

gboolean installer_run(GError **error, const char *input, ...)
{
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    va_list words;
    va_start(words, input);
    for (const char *word; (word = va_arg(words, const char *));)
        g_strv_builder_add(builder, word);
    va_end(words);

    g_auto(GStrv) argv = g_strv_builder_end(builder);
    return program_run_with_input((const char *const *)argv, input ? input : "",
                                  INSTALLER_PROGRAM_SECONDS, NULL, error);
}

gboolean installer_write(const char *path, const char *data, gssize length, int mode,
                         GError **error)
{
    g_autofree char *directory = g_path_get_dirname(path);
    if (!directory_make(directory, error))
        return FALSE;
    return io_replace_path(path, data, length, mode, error);
}

gboolean installer_write_text(const char *path, const char *text, GError **error)
{
    return installer_write(path, text, -1, 0644, error);
}

gboolean installer_remove(const char *pattern, GError **error)
{
    g_auto(GStrv) paths = net_file_list_matching_paths(pattern);
    for (char **path = paths; *path; path++)
        if (unlink(*path) < 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot remove %s", *path);
    return TRUE;
}
