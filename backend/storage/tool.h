/* storage/tool - running the systems' own programs (rbd, lvs, zfs) for a storage, and what
 * their words of failure mean to people.
 */
#pragma once

#include "backend/base/error.h"
#include "backend/storage/driver.h"
#include "backend/storage/image/copy.h"

enum {
    STORAGE_TOOL_LOOK = 15,    /* seconds for a question */
    STORAGE_TOOL_CHANGE = 300, /* for a change; a copy is a job */
    STORAGE_TOOL_BULK = 86400  /* for one that touches every block, however large the volume */
};

/* A part of what such a program says when it fails, and what that is. Ended by NULL. */
typedef struct {
    const char *words;
    WireErrorCode code;
    const char *meaning;
} StorageToolWord;

/* As program_run(). */
gboolean storage_tool_run(const StoragePlace *place, const StorageToolWord *known,
                          const char *const *words, guint seconds, char **said, GError **error);
/* As program_feed(): the way to hand a secret to a program. */
gboolean storage_tool_feed(const StoragePlace *place, const StorageToolWord *known,
                           const char *const *words, const char *input, guint seconds,
                           char **said, GError **error);

/* For names that stand in the words of programs, in devices and in QEMU's options: letters,
 * digits, '-', '_' and '.'. */
gboolean storage_tool_check_name(const StoragePlace *place, const char *volume, GError **error);

/* "vm-101-disk-0.part": what a volume is called until it is whole. No listing shows it. */
#define STORAGE_TOOL_PART ".part"
/* "vm-101-disk-0.NODE.part", on a storage that several nodes reach: two of them that make the
 * same volume at once don't write into one, and each finds what a killed process of its own
 * left. Caller frees. */
char *storage_tool_part(const char *volume);

/* udev makes the name of a new device, or of a renamed one, a moment after the device. */
gboolean storage_tool_await_device(const char *device, GError **error);

/* What send() reads when the present state is to be sent. A guest's snapshots have no colon. */
#define STORAGE_SEND_SNAPSHOT "gantry:send"
/* How those of replication begin. Nobody is asked about them, and no copy takes them along. */
#define STORAGE_REPLICA_SNAPSHOT "gantry:replica:"
/* As storage_tool_check_name(), and what other programs call snapshots on ZFS: with colons and
 * blanks, or beginning with '_'. */
gboolean storage_tool_check_snapshot(const char *snapshot, GError **error);

/* allocate() (from NULL) and clone() of a driver, by its begin() and commit(). */
gboolean storage_tool_make(const StorageDriver *driver, const StoragePlace *place,
                           const StorageAddress *from, const char *snapshot,
                           const VolumeSpec *spec, const Job *job, char **volume,
                           GError **error);
