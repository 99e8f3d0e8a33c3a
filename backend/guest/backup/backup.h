/* backup/backup - what backing up a guest needs, the same for all drivers.
 *
 * A driver adds files to a backup that was begun for it, and ends it with
 * guest_backup_finish(). It runs in a process of its own and may be killed at any moment: its
 * journal leads back. For the way back, see restore.h.
 *
 * Files of a VM: domain.xml.blob (its definition), nvram.blob (UEFI's variables), tpm.blob
 * (the state of its TPM), drive-scsi0.img.fidx and so on (its disks and cloud-init's seed,
 * named as Proxmox does).
 *
 * Files of a container: config.lxc.blob, root.mpxar.didx and root.ppxar.didx (the files of all
 * its volumes, with IDs as it sees them), root.stamps.didx (see backup/pxar/archive.h).
 *
 * Release 0.1.0 wrote lxc.conf.blob, the node's IDs, and an archive for each volume: root, mp0,
 * mp1 and so on, by its place among the mounts. It would restore a newer backup with wrong
 * owners; the other name makes it refuse.
 */
#pragma once

#include "backend/backup/packer.h"
#include "backend/backup/pxar/archive.h"
#include "backend/guest/driver.h"

#define GUEST_BACKUP_DOCUMENT     "guest.json.blob"
#define GUEST_BACKUP_NVRAM        "nvram.blob"
#define GUEST_BACKUP_TPM          "tpm.blob"
#define GUEST_BACKUP_LXC_SEPARATE "lxc.conf.blob"
#define GUEST_BACKUP_IMAGE        ".img.fidx"
#define GUEST_BACKUP_METADATA     ".mpxar.didx"
#define GUEST_BACKUP_PAYLOAD      ".ppxar.didx"
#define GUEST_BACKUP_STAMPS       ".stamps.didx"

/* What a container's disk in that place of its spec is called. The caller frees it. */
char *guest_backup_tree_name(guint place, const char *ending);
/* The kind of the guest of a group, such as ns/berlin/vm/100. WIRE_ERROR_STATE. */
gboolean guest_backup_kind(const char *group, GuestKind *kind, GError **error);

typedef struct GuestBackup {
    BackupWriter *writer;
    Packer *packer;
    const BackupReader *before; /* the guest's last one there; NULL: none */
    guint chunk_size;           /* bytes, for disks */
    const char *scratch;        /* a directory of this node for what is needed meanwhile */
    gboolean alone;             /* no later backup will build on it */
    gboolean full;              /* read everything, whatever `before` has */
    gboolean every_disk;        /* also those that are set to stay out of backups */
    guint freeze_seconds; /* how long a VM's agent may take to freeze; 0: it is not asked */
    /* The agent was asked and did not answer in time: has somebody call GuestSaver.thaw. */
    void (*thaw_later)(const struct GuestBackup *backup);
    /* Called when the driver has added all of its files. */
    gboolean (*add_last)(const struct GuestBackup *backup, GError **error);
    /* Called before the guest is paused for its backup's moment, and when it runs again. */
    gboolean (*on_pause)(const struct GuestBackup *backup, gboolean begins, GError **error);
    WireStrings exclude_disks, exclude_paths; /* of this run */
    json_t *excluded;                         /* an array, for guest_backup_exclude() */
    gconstpointer user;
    const Job *job;
    const json_t *note; /* an object: what the caller's recovery needs, part of each note */
    const char *notes;  /* may be NULL */
    /* For the manifest. The driver counts size and read, and lends what else it knows. */
    BackupInfo info;
    const char *definition; /* the one in the backup, which the driver lends too */
    GBytes *nvram, *tpm;    /* a VM's, the same way; may be NULL */
} GuestBackup;

/* A driver's first step: decides which disks of the saved spec stay out, by their own setting
 * or this run's, and records that in `info`. */
void guest_backup_exclude(GuestBackup *backup, const GuestSpec *spec);
/* Makes the note durable, with the caller's part. extra is taken over. */
gboolean guest_backup_note(const GuestBackup *backup, json_t *extra, GError **error);
/* Waits for its chunks and ends the backup. */
gboolean guest_backup_finish(GuestBackup *backup, GError **error);
/* An index of the last backup all of whose chunks are there; NULL: read everything. */
BackupIndex *guest_backup_known(const GuestBackup *backup, const char *file);

/* How guests of one kind are saved and restored: one table a driver, beside its GuestDriver. */
typedef struct GuestSaver {
    gboolean (*save)(const GuestSettings *settings, const char *native, GuestBackup *backup,
                     GError **error);
    /* Leaves the guest as if no backup had begun, from the note of one that was cut off. */
    gboolean (*save_recover)(const GuestSettings *settings, const char *native,
                             const json_t *note, const Job *job, GError **error);
    /* Waits until the guest's agent answers or has gone, and thaws its file systems.
     * NULL: guests of this kind have no agent. */
    gboolean (*thaw)(const GuestSettings *settings, const char *native, const Job *job,
                     GError **error);
    const char *definition;               /* the file of a backup that holds it */
    const struct GuestRestorer *restorer; /* restore.h */
    const struct GuestBootTester *tester; /* boot_test.h */
} GuestSaver;

extern const GuestSaver guest_saver_kvm, guest_saver_lxc;
