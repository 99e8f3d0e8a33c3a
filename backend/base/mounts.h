/* base/mounts - the mount table, from proc_pid_mountinfo(5), and fstab(5). Uses libmount.
 *
 * Reading them touches no file system, so it cannot hang. Paths and tags are not resolved.
 */
#pragma once

#include "backend/base/each.h"

#include <glib.h>

/* Escapes such as \040 are resolved. The strings are arbitrary bytes, not always UTF-8. */
typedef struct {
    guint64 id;    /* as mnt_id in /proc/PID/fdinfo */
    char *device;  /* MAJOR:MINOR, the same for all mounts of one file system */
    char *root;    /* the directory of the file system that is mounted; "/" for all of it */
    char *path;    /* the mount point */
    char *type;    /* ext4, nfs4, fuse.sshfs, ... */
    char *source;  /* a device, server:/export, ...; may be empty */
    char *options; /* the file system's mount options, separated by commas */
    gboolean is_remote; /* it has a server or a FUSE daemon, so any look at it can hang */
    gboolean read_only; /* mounted that way on purpose */
    gboolean read_only_after_error; /* the kernel has made the file system read-only */
} Mount;

/* Returns the mounts of this thread's namespace as a new array of Mount, oldest first. Returns
 * NULL with WIRE_ERROR_UNAVAILABLE if /proc is not mounted. */
GPtrArray *mounts_read(GError **error);
/* Like mounts_read(), from the file's text. Malformed lines are skipped. */
GPtrArray *mounts_parse(const char *text);

/* Escapes are resolved as in Mount; quotes stay. No member is NULL. */
typedef struct {
    char *source;  /* a device, UUID=..., server:/export, ... */
    char *path;    /* the mount point; "none" or "swap" for swap */
    char *type;    /* "auto" if the line has none */
    char *options; /* separated by commas; may be empty */
} FstabEntry;

/* Returns the entries in the text of an fstab as a new array of FstabEntry, in their order.
 * Lines without a mount point are skipped. NULL is an empty text. */
GPtrArray *mounts_parse_fstab(const char *text);

/* Whether something is mounted on path. Follows no link, and can hang on a dead server. */
gboolean mounts_is_mount_point(const char *path);
