/* guest/disks - the disks of a guest that is there already: one table a driver, beside its
 * GuestDriver. Disks come and go by GuestDriver.change.
 *
 * A disk is named as its definition names it: sda, vdb; in a container by the directory where
 * it is mounted, "/" for its root file system.
 *
 * All functions block and are for a process of their own, but for list(), which is for a
 * worker. Each sets a WIRE_ERROR and leaves the guest as it was when it fails.
 */
#pragma once

#include "backend/guest/driver.h"

typedef struct {
    char *name;
    int role; /* of GuestVolume; GUEST_VOLUME_CD: a drive, which may be empty */
    StorageAddress address;
    guint64 size;   /* bytes that the guest sees; 0: not known, or no limit */
    gboolean runs;  /* the guest runs, and uses it */
    guint64 limit;  /* bytes a second that a copy of it may take; 0: as many as it can */
    gboolean lasts; /* the guest has it after its next start, too */
    char *overlay;  /* for move() of one that runs and lasts: the path of a new file that takes
                       the VM's writes meanwhile, so that only data is copied. Or NULL */
} GuestDisk;

void guest_disk_clear(GuestDisk *disk);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestDisk, guest_disk_clear)

/* Where a clone reads one disk of its original. */
typedef struct {
    char *disk; /* its name */
    StorageHandle volume;
    char *snapshot;        /* of that volume; NULL: as it is */
    StorageAddress frozen; /* has a `network`: read this in the place of the volume */
} GuestOrigin;

/* An array of GuestOrigin, and a new, empty one in it. */
GArray *guest_origins_new(void);
GuestOrigin *guest_origins_add(GArray *origins, const char *disk);

/* Gets a guest's saved spec, which it may change, and an origin for each own disk but the seed.
 */
typedef gboolean (*GuestOriginsRead)(GuestSpec *spec, const GArray *origins, gpointer user,
                                     GError **error);

typedef struct GuestDisks {
    /* {disk, kind, where, format, size, bus} of each: a new array. kind is disk, cd or seed.
     * A VM's also has "backing", [{source, format}], and "pending" when it comes with the next
     * start. */
    json_t *(*list)(const GuestSettings *settings, const char *native, GError **error);
    gboolean (*find)(const GuestSettings *settings, const char *native, const char *name,
                     GuestDisk *disk, GError **error);

    /* Tells a VM that runs its disk's new size. NULL: a guest of this kind sees it by itself.
     */
    gboolean (*resize)(const GuestSettings *settings, const char *native, const GuestDisk *disk,
                       guint64 size, GError **error);

    /* Whether a copy of it may take its place: WIRE_ERROR_STATE with what would be lost. Sets
     * *history if the guest's snapshots of it must come along in that copy. */
    gboolean (*movable)(const GuestSettings *settings, const char *native,
                        const GuestDisk *disk, gboolean *history, GError **error);
    /* From now on the disk is at that address. Of one that runs, the content is copied there
     * first; of another one it is there already. */
    gboolean (*move)(const GuestSettings *settings, const char *native, const GuestDisk *disk,
                     const StorageAddress *to, const Job *job, GError **error);
    /* A move was cut off: its copying ends, and the disk is where it was before or after, with
     * all that was written to the move's overlay (may be NULL). */
    gboolean (*settle)(const GuestSettings *settings, const char *native, const char *name,
                       const char *overlay, GError **error);

    /* Calls read() with the guest as it was at a snapshot. It may run meanwhile. */
    gboolean (*read_snapshot)(const GuestSettings *settings, const char *native,
                              const char *snapshot, GuestOriginsRead read, gpointer user,
                              GError **error);
    /* Calls read() with a running guest as it is in one moment, without snapshots of its
     * storages; what it overwrites meanwhile is kept in the directory scratch. The job's note
     * is one for GuestSaver.save_recover. NULL: guests of this kind can't. */
    gboolean (*read_running)(const GuestSettings *settings, const char *native,
                             const char *scratch, const Job *job, GuestOriginsRead read,
                             gpointer user, GError **error);
    /* The answer of guest.rollback_plan, or why the rollback would be refused. For a worker. */
    json_t *(*rollback_plan)(const GuestSettings *settings, const char *native,
                             const char *snapshot, GError **error);

    /* One word of printable ASCII that stays with the guest: its record of unused volumes
     * (agent/guest/disks/unused.h). NULL: it has none. The caller frees it. */
    char *(*read_unused)(const GuestSettings *settings, const char *native);
    gboolean (*write_unused)(const GuestSettings *settings, const char *native,
                             const char *word, GError **error);
} GuestDisks;

extern const GuestDisks guest_disks_kvm, guest_disks_lxc;
