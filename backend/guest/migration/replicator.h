/* migration/replicator - the driver operations that replication (agent/replication) needs: one
 * table per driver. All functions block and run in their own process, which may be killed at
 * any moment. The journal that they write to the job is for GuestBackupOps.save_recover. */
#pragma once

#include "backend/guest/driver.h"
#include "backend/storage/block/disk_io.h"
#include "backend/wire/struct.h"

/* A guest without its disks. The description owns all members. */
typedef struct {
    char *definition; /* the guest's persistent definition, including passwords */
    gboolean autostart;
    /* Maps each storage-level snapshot name to a string, such as the creation time, that tells
     * apart snapshots that reuse the name. */
    json_t *snapshots;
    json_t *records;  /* snapshot metadata stored outside the definition, or NULL */
    GPtrArray *files; /* paths: UEFI variables, a TPM's state, the memory of snapshots */
} GuestDescription;

void guest_description_free_members(GuestDescription *description);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestDescription, guest_description_free_members)

/* A disk that a VM may be writing to. */
typedef struct {
    const char *name, *source; /* disk name and source, as in the persistent definition */
    gboolean known; /* the replica has the disk as of the start of a `marks` bitmap */
    guint64 size; /* in: disk size at the last sync, 0: unchanged; out: current size if open */
    /* The remaining members are outputs. */
    gboolean open;    /* QEMU has it open */
    gboolean tracked; /* `known` is TRUE, and a dirty bitmap covers all unreplicated writes */
    gboolean clean;   /* as `tracked`, and the replica lacks no writes at all */
} GuestTrackedDisk;

/* Dirty bitmaps live in QEMU's memory, so any that exists is valid. Those named with the prefix
 * `family` belong to one replica; once read() has run, only `before` or `bitmap` remains. */
typedef struct GuestTracking {
    const char *family;
    WireStrings base_bitmaps; /* each covers all writes that the replica lacks */
    const char *before;       /* output: the first of `base_bitmaps` that QEMU has, or NULL */
    const char *bitmap; /* dirty bitmap to create; NULL: the VM will never run here again */
    /* Read the disks while the VM writes; a later pass makes the copy consistent. */
    gboolean mirror;
    DiskActivator activator; /* output, for the readers in read() */
    GuestTrackedDisk *disks;
    guint count;
    const char *scratch; /* directory for old blocks that the VM overwrites during the read */
    const Job *job;
    /* Reads a point-in-time view of the open disks, exported by name on the NBD `socket`. If no
     * disk has changed, socket is NULL and the dirty bitmap `before` stays in use; else
     * `bitmap` replaces it on success. job also fails when the scratch directory is full. */
    gboolean (*read)(const struct GuestTracking *tracking, const char *socket, const Job *job,
                     GError **error);
    gpointer user;
} GuestTracking;

typedef struct {
    const char *snapshot_prefix; /* prefix of a snapshot's name on the volumes */
    /* Describes the guest. Without with_snapshots, its snapshots are omitted. */
    gboolean (*describe)(const GuestSettings *settings, const char *native,
                         gboolean with_snapshots, GuestDescription *description,
                         GError **error);
    /* Returns the definition of the guest `native`, rewritten for its new name `name`. */
    char *(*rename)(const char *definition, const char *native, const char *name,
                    GError **error);
    /* Returns all snapshot records as JSON text (g_free), or NULL: none, or an error. May be
     * NULL. */
    char *(*records)(const char *native, GError **error);
    /* Replaces the guest's snapshot records; NULL `records` keeps them. Records left by a
     * deleted guest of the same name are renamed first. This callback may be NULL. */
    gboolean (*write_snapshot_records)(const char *native, const json_t *records,
                                       GError **error);
    /* After GuestMigrationOps.remove: removes the guest's snapshot records, and their directory
     * if it is then empty. May be NULL. */
    gboolean (*remove_leftovers)(const char *native, GError **error);
    /* Calls the callback `still` while the guest is paused and cannot write. */
    gboolean (*run_while_paused)(const GuestSettings *settings, const char *native,
                                 const Job *job,
                                 gboolean (*still)(gpointer user, GError **error),
                                 gpointer user, GError **error);

    /* The remaining callbacks are NULL for guest kinds without dirty bitmaps. */
    gboolean (*track_changes)(const GuestSettings *settings, const char *native,
                              GuestTracking *tracking, GError **error);
    /* Removes the dirty bitmaps with the prefix `family`, and creates `bitmap` (may be NULL) on
     * all disks. A stopped guest is not an error. */
    gboolean (*add_bitmaps)(const GuestSettings *settings, const char *native,
                            const char *family, const char *bitmap, GError **error);
} GuestReplicator;

extern const GuestReplicator guest_replicator_kvm, guest_replicator_lxc;
const GuestReplicator *guest_replicator_for_kind(GuestKind kind);
