/* drivers/btrfs_unmounted - looks into a btrfs file system without a mount, which would replay
 * its log and so write to it. */
#pragma once

#include <glib.h>

/* Returns the last name components of the files and subvolumes that are named after a guest;
 * free them with g_strfreev(). device: any member. Errors: see program_run(). Blocks. */
GStrv btrfs_unmounted_list_volumes(const char *device, GError **error);
