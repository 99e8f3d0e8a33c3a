#include "conf/installer/medium.h"

#include "backend/base/error.h"
#include "backend/base/io.h"

#include <linux/magic.h>
#include <sys/vfs.h>

GStrv installer_medium_read_boot_options(void)
{
    g_autofree char *line = io_read_text("/proc/cmdline");
    return g_strsplit(line ? g_strstrip(line) : "", " ", -1);
}

gboolean installer_medium_has_boot_option(const char *word)
{
    g_auto(GStrv) words = installer_medium_read_boot_options();
    return g_strv_contains((const char *const *)words, word);
}

gboolean installer_medium_is_booted(void)
{
    if (!installer_medium_has_boot_option("systemd.unit=gantry-installer.target"))
        return FALSE;

    struct statfs root;
    if (statfs("/", &root) < 0)
        return FALSE;
    return root.f_type == OVERLAYFS_SUPER_MAGIC;
}

gboolean installer_medium_require(GError **error)
{
    if (!installer_medium_is_booted())
        return wire_fail(error, WIRE_ERROR_STATE,
                         "this machine was not booted from an installation medium, and the "
                         "installer runs nowhere else");
    return TRUE;
}
