#include "backend/storage/drivers/btrfs_unmounted.h"

#include "backend/base/each.h"
#include "backend/base/program.h"

#include <string.h>

enum { LIST_SECONDS = 60 };

GStrv btrfs_unmounted_list_volumes(const char *device, GError **error)
{
    /* Three levels reach images/100/vm-100-disk-0. The storage may begin at the top, in a
     * folder there, or where libvirt and Proxmox VE have theirs. */
    static const char depth[] = "^(/var/lib/[^/]+/[^/]+|/[^/]+)?(/[^/]*){1,3}$";
    const char *argv[] = {"btrfs",        "-vv", "restore", "--dry-run",    "--snapshots",
                          "--path-regex", depth, device,    "/nonexistent", NULL};
    g_autofree char *output = NULL;
    if (!program_run(argv, LIST_SECONDS, &output, error))
        return NULL;

    g_autoptr(GRegex) volume = g_regex_new(
        "^Restoring .*/(vm|ct|base|subvol|basevol)-\\d+-[^/]*$", G_REGEX_RAW, 0, NULL);
    g_autoptr(GStrvBuilder) names = g_strv_builder_new();
    SPLIT_EACH (line, output, "\n")
        if (g_regex_match(volume, line, 0, NULL))
            g_strv_builder_add(names, strrchr(line, '/') + 1);
    return g_strv_builder_end(names);
}
