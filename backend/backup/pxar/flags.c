#include "backend/backup/pxar/private.h"

#include "backend/storage/tree/subvolume.h"

#include <linux/fs.h>
#include <sys/ioctl.h>

/* Maps the pxar flag bits, as Proxmox's client writes them, to the kernel's. */
static const struct {
    guint64 archive;
    int kernel;
} attributes[] = {
    {0x00010000, FS_APPEND_FL},    {0x00020000, FS_NOATIME_FL},
    {0x00040000, FS_COMPR_FL},     {0x00080000, FS_NOCOW_FL},
    {0x00100000, FS_NODUMP_FL},    {0x00200000, FS_DIRSYNC_FL},
    {0x00800000, FS_SYNC_FL},      {0x01000000, FS_NOCOMP_FL},
    {0x00400000, FS_IMMUTABLE_FL}, /* last: it blocks setting any other flag */
};

guint64 archive_flags_read(int file, gboolean subvolume)
{
    int present = 0;
    guint64 flags = subvolume ? ARCHIVE_SUBVOLUME : 0;
    if (subvolume && subvolume_is_read_only(file))
        flags |= ARCHIVE_SUBVOLUME_READ_ONLY;
    if (ioctl(file, FS_IOC_GETFLAGS, &present) != 0)
        return flags;
    for (size_t i = 0; i < G_N_ELEMENTS(attributes); i++)
        if (present & attributes[i].kernel)
            flags |= attributes[i].archive;
    return flags;
}

/* Sets the flags one by one, so that an unsupported flag does not prevent the others. */
gboolean archive_flags_apply(int file, guint64 flags)
{
    gboolean all = TRUE;
    for (size_t i = 0; i < G_N_ELEMENTS(attributes); i++) {
        int wanted = 0;
        if (!(flags & attributes[i].archive))
            continue;
        gboolean known = ioctl(file, FS_IOC_GETFLAGS, &wanted) == 0;
        wanted |= attributes[i].kernel;
        all = known && ioctl(file, FS_IOC_SETFLAGS, &wanted) == 0 && all;
    }
    if (flags & ARCHIVE_SUBVOLUME_READ_ONLY)
        all = subvolume_set_read_only(file, TRUE) == 0 && all;
    return all;
}
