/* migration/replicator - what replication (agent/replication) asks of a kind of guest: one
 * table a driver. All functions block, and are for a process of their own that may be killed at
 * any moment. The notes that they leave in the job are for GuestSaver.save_recover.
 */
#pragma once

#include "backend/guest/driver.h"
#include "backend/wire/struct.h"

/* A guest without its disks. The description owns all members. */
typedef struct {
    char *definition; /* the saved one, with its passwords */
    gboolean autostart;
    /* What its snapshots are called on its volumes -> a text that is another for each snapshot
     * that ever has that name. */
    json_t *snapshots;
    json_t *records;  /* of these snapshots, where the definition does not have them; or NULL */
    GPtrArray *files; /* paths: UEFI variables, a TPM's state, the memory of snapshots */
} GuestDescription;

void guest_description_clear(GuestDescription *description);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestDescription, guest_description_clear)

/* A disk that a VM may be writing to. */
typedef struct {
    const char *name, *source; /* as in the saved spec */
    gboolean known;            /* the copy has it as it was when a mark was begun */
    guint64 size; /* that it had then, or 0: the same; afterwards that of an open one */
    /* The rest is found out. */
    gboolean open;    /* QEMU has it open */
    gboolean tracked; /* it is known, and the bitmap has all that has changed since */
    gboolean clean;   /* and that is nothing */
} GuestTrackedDisk;

/* Dirty bitmaps live in QEMU's memory, so one that is there is right. Those whose names begin
 * with `family` belong to one copy; only `before` or `bitmap` is left of them afterwards. */
typedef struct GuestTracking {
    const char *family;
    WireStrings marks;  /* any of these bitmaps has all that the copy lacks */
    const char *before; /* is found out: the first of them that is there, or NULL */
    const char *bitmap; /* begins at the moment; NULL: the VM will never run here again */
    GuestTrackedDisk *disks;
    guint count;
    const char *scratch; /* a directory for what the VM overwrites meanwhile */
    const Job *job;
    /* Gets the open disks as of one moment, by their names, from the NBD server at socket; that
     * is NULL when all of them are clean, and then `before` goes on. `bitmap` counts from then
     * on if this succeeds. job also fails when the scratch directory is full. */
    gboolean (*read)(const struct GuestTracking *tracking, const char *socket, const Job *job,
                     GError **error);
    gpointer user;
} GuestTracking;

typedef struct {
    /* with_snapshots FALSE: as if it had none. */
    gboolean (*describe)(const GuestSettings *settings, const char *native,
                         gboolean with_snapshots, GuestDescription *description,
                         GError **error);
    /* Writes the records of a description, in place of any that are here. May be NULL. */
    gboolean (*put_records)(const char *native, const json_t *records, GError **error);
    /* After GuestMover.remove: removes the records, and the place if that is empty then. May be
     * NULL. */
    gboolean (*vacate)(const char *native, GError **error);
    /* Calls still() while the guest writes nothing. */
    gboolean (*hold)(const GuestSettings *settings, const char *native, const Job *job,
                     gboolean (*still)(gpointer user, GError **error), gpointer user,
                     GError **error);

    /* These are NULL where guests have no dirty bitmaps. */
    gboolean (*track)(const GuestSettings *settings, const char *native,
                      GuestTracking *tracking, GError **error);
    /* Removes the bitmaps of a family, and begins the one named (may be NULL) on all disks. A
     * guest that does not run is no error. */
    gboolean (*mark)(const GuestSettings *settings, const char *native, const char *family,
                     const char *bitmap, GError **error);
} GuestReplicator;

extern const GuestReplicator guest_replicator_kvm, guest_replicator_lxc;
const GuestReplicator *guest_replicator_of(GuestKind kind);
