#include "backend/storage/filesystem/ext4.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/storage/filesystem/mmp.h"
#include "backend/storage/tool.h"

#include <fcntl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define RUN(error, ...)                                                                        \
    program_run((const char *[]){__VA_ARGS__, NULL}, STORAGE_TOOL_BULK, NULL, error)

/* ---- the superblock ---- */

typedef struct {
    guint64 free_blocks;
    guint32 free_inodes;
    gboolean has_errors;
    gboolean needs_recovery; /* its journal has not been replayed */
    gboolean has_mmp;
} Superblock;

/* See Documentation/filesystems/ext4/super.rst in Linux. */
static gboolean read_superblock(const char *device, Superblock *out)
{
    enum { OFFSET = 1024, SIZE = 1024 };
    enum {
        FREE_LOW = 0x0c,
        FREE_INODES = 0x10,
        STATE = 0x3a,
        INCOMPAT = 0x60,
        FREE_HIGH = 0x158
    };
    enum { STATE_ERRORS = 0x2, INCOMPAT_RECOVER = 0x4, INCOMPAT_MMP = 0x100 };

    g_auto(Descriptor) file = open(device, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
        return FALSE;

    guint8 bytes[SIZE];
    if (io_pread_up_to(file, bytes, SIZE, OFFSET) != SIZE)
        return FALSE;

    const guint64 features = bytes_get_le(bytes + INCOMPAT, 4);
    *out = (Superblock){
        .free_blocks =
            bytes_get_le(bytes + FREE_HIGH, 2) << 32 | bytes_get_le(bytes + FREE_LOW, 4),
        .free_inodes = (guint32)bytes_get_le(bytes + FREE_INODES, 4),
        .has_errors = (bytes_get_le(bytes + STATE, 2) & STATE_ERRORS) != 0,
        .needs_recovery = (features & INCOMPAT_RECOVER) != 0,
        .has_mmp = (features & INCOMPAT_MMP) != 0,
    };
    return TRUE;
}

/* An unreadable superblock counts as an error. */
static gboolean has_errors(const char *device)
{
    Superblock super;
    return !read_superblock(device, &super) || super.has_errors;
}

/* ---- lost+found ---- */

/* Returns the descriptor of a detached mount, which is unmounted on close; or -1. */
static int create_detached_mount(const char *device)
{
    g_auto(Descriptor) context = fsopen("ext4", FSOPEN_CLOEXEC);
    if (fsconfig(context, FSCONFIG_SET_STRING, "source", device, 0) < 0)
        return -1;
    if (fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0)
        return -1;
    return fsmount(context, FSMOUNT_CLOEXEC, 0);
}

/* A new file system loses it whoever owns the root, since databases want an empty directory. */
static gboolean remove_or_chown_lost_and_found(const char *device, gboolean is_new,
                                               GError **error)
{
    const char *name = "lost+found";
    struct stat owner, status;
    if (has_errors(device))
        return TRUE;

    g_auto(Descriptor) top = create_detached_mount(device);
    if (top < 0) /* the real mount that follows reports the error */
        return TRUE;

    if (fstat(top, &owner) < 0 || fstatat(top, name, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return TRUE;
    if (!S_ISDIR(status.st_mode) || status.st_uid != 0)
        return TRUE;
    if (!is_new && owner.st_uid == 0)
        return TRUE;

    if (unlinkat(top, name, AT_REMOVEDIR) == 0)
        return TRUE;
    if (fchownat(top, name, owner.st_uid, owner.st_gid, AT_SYMLINK_NOFOLLOW) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "cannot chown lost+found on %s to the container's root user",
                               device);
    return TRUE;
}

gboolean ext4_fix_lost_and_found(const char *device, GError **error)
{
    return remove_or_chown_lost_and_found(device, FALSE, error);
}

/* ---- before a mount ---- */

static gboolean make_filesystem(const char *device, const FilesystemSource *source,
                                GError **error)
{
    g_autofree char *owner =
        g_strdup_printf("root_owner=%u:%u", source->format->uid, source->format->gid);
    if (!RUN(error, "mkfs.ext4", "-q", "-F", "-T", "default", "-b", G_STRINGIFY(EXT4_BLOCK),
             "-m", "0", "-O", source->shared ? "mmp" : "^mmp", "-E", owner, device))
        return FALSE;

    return remove_or_chown_lost_and_found(device, TRUE, error);
}

/* Enables ext4's multiple-mount protection on shared storage, and clears a stale one. The
 * volume may have come from another storage, or from a snapshot of a mounted volume. */
static gboolean enable_or_reset_mmp(const char *device, const char *path,
                                    const Superblock *super, const FilesystemSource *source,
                                    GError **error)
{
    if (!super->has_mmp && !source->shared)
        return TRUE;
    if (!super->has_mmp)
        return RUN(error, "tune2fs", "-O", "mmp", device);

    if (source->shared && !source->copied)
        return mmp_release_own_lock(device, path, error);
    return mmp_clear(device, error);
}

/* A full check creates lost+found. Without a free inode it gives up halfway, and leaves the
 * file system inconsistent. So a clean one without inodes gets a full check that only
 * reads, and grows first. Inodes come with each 128 MiB; if it gains none, *is_checkable
 * becomes FALSE. */
static gboolean grow_if_out_of_inodes(const char *device, const Superblock *before,
                                      gboolean *is_checkable, GError **error)
{
    if (has_errors(device))
        return TRUE;

    /* This only replays the journal, and updates the counts. */
    if (before->needs_recovery)
        (void)RUN(NULL, "e2fsck", "-p", device);

    Superblock super;
    if (!read_superblock(device, &super) || super.free_inodes != 0)
        return TRUE;
    if (super.needs_recovery || super.has_errors)
        return TRUE;

    if (!RUN(error, "e2fsck", "-f", "-n", device))
        return wire_fail_prefix(
            error,
            "the file system has not grown, as it has no free inode and fails its check. "
            "Delete a file in the container, and resize it to the same size again: ");

    /* -f, since a check that only reads is not recorded. */
    if (!RUN(error, "resize2fs", "-f", device))
        return FALSE;

    if (!read_superblock(device, &super) || super.free_inodes == 0)
        *is_checkable = FALSE;
    return TRUE;
}

/* e2fsck's status is not 0 after a repair; resize2fs refuses a file system that still has
 * errors. */
static gboolean check_and_grow(const char *device, const Superblock *super, GError **error)
{
    gboolean is_checkable = TRUE;
    if (!grow_if_out_of_inodes(device, super, &is_checkable, error))
        return FALSE;
    if (!is_checkable)
        return TRUE;

    (void)RUN(NULL, "e2fsck", "-f", "-p", device);
    if (!RUN(error, "resize2fs", device))
        return FALSE;

    return ext4_fix_lost_and_found(device, error);
}

gboolean ext4_prepare_for_mount(const char *device, const char *path,
                                const FilesystemSource *source, GError **error)
{
    if (source->format)
        return make_filesystem(device, source, error);

    Superblock super;
    if (!read_superblock(device, &super))
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "cannot read the file system on %s: see dmesg", device);
    if (!enable_or_reset_mmp(device, path, &super, source, error))
        return FALSE;

    if (source->grow)
        return check_and_grow(device, &super, error);
    if (!has_errors(device))
        return TRUE;

    /* One whose errors need a decision is mounted anyway, so that its data can be saved. */
    (void)RUN(NULL, "e2fsck", "-f", "-p", device);
    return ext4_fix_lost_and_found(device, error);
}

/* ---- free space ---- */

gint64 ext4_get_free_bytes_mounted(const char *device)
{
    g_auto(Descriptor) top = create_detached_mount(device);
    if (top < 0)
        return -1;

    struct statvfs status;
    if (fstatvfs(top, &status) < 0)
        return -1;
    return (gint64)(status.f_bavail * status.f_frsize);
}

gint64 ext4_get_free_bytes_unmounted(const char *device)
{
    Superblock super;
    if (!read_superblock(device, &super))
        return -1;
    return (gint64)super.free_blocks * EXT4_BLOCK;
}
