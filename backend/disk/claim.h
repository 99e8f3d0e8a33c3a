/* disk/claim - holding a disk while it is overwritten.
 *
 * The kernel gives a disk's name to no other while somebody has it open. So whoever writes
 * first pins the name, then finds out that this is the disk that was meant and that nobody
 * uses it (usage.h), and only then claims it and writes. All functions block.
 */
#pragma once

#include "backend/base/job.h"

typedef struct {
    char *path; /* /dev/sdb */
    int pin;    /* open for reading */
} DiskPin;

/* name is the kernel's. */
DiskPin *disk_pin(const char *name, GError **error);
void disk_pin_free(DiskPin *pin);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(DiskPin, disk_pin_free)

/* The kernel's word on what no list shows: WIRE_ERROR_BUSY when it keeps the device for
 * somebody, in any mount namespace, or a process has it or one of `partitions` (paths; may be
 * NULL) open for writing. */
gboolean disk_check_idle(const DiskPin *pin, const char *const *partitions, GError **error);
/* After the same check: erases the signatures, and the first and the last MiB, of the
 * partitions and of the device. Succeeds once it is seen to be blank. */
gboolean disk_wipe(const DiskPin *pin, const char *const *partitions, const Job *job,
                   GError **error);
/* Writes a GPT without partitions on a blank disk. uuid may be NULL. */
gboolean disk_write_gpt(const DiskPin *pin, const char *uuid, GError **error);
/* Whether that is all there is on it. The kernel may not know the partitions, so the table is
 * read. FALSE when it can't be. */
gboolean disk_has_empty_gpt(const DiskPin *pin);
/* Until udev has seen what was changed, where it runs. */
void disk_await_udev(void);
