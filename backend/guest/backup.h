/* guest/backup - what saving a guest and bringing it back needs, the same for all drivers.
 *
 * A driver adds files to a backup that was begun for it, and ends it with
 * guest_backup_finish(); or it reads them from a finished one and makes a new guest. Both run
 * in a process of their own and may be killed at any moment: their notes lead back.
 *
 * Files of a VM: domain.xml.blob (its definition), nvram.blob (UEFI's variables), tpm.blob
 * (the state of its TPM), drive-scsi0.img.fidx and so on (its disks and cloud-init's seed,
 * named as Proxmox does).
 *
 * Files of a container: lxc.conf.blob, root.mpxar.didx and root.ppxar.didx (its files),
 * root.stamps.didx (see backup/archive.h; older backups lack it), and the same three for each
 * further volume: mp0, mp1 and so on, by its place among the mounts.
 */
#pragma once

#include "backend/backup/backup.h"
#include "backend/backup/packer.h"
#include "backend/guest/driver.h"

typedef struct GuestBackup {
    BackupWriter *writer;
    Packer *packer;
    const BackupReader *before; /* the guest's last one there; NULL: none */
    guint chunk_size;           /* bytes, for disks */
    const char *scratch;        /* a directory of this node for what is needed meanwhile */
    gboolean full;              /* read everything, whatever `before` has */
    guint freeze_seconds; /* how long a VM's agent may take to freeze; 0: it is not asked */
    /* The agent was asked and did not answer in time: has somebody call GuestSaver.thaw. */
    void (*thaw_later)(const struct GuestBackup *backup);
    gconstpointer user;
    const Job *job;
    const json_t *note; /* an object: what the caller's recovery needs, part of each note */
    const char *notes;  /* may be NULL */
    /* For the manifest. The driver counts size and read, and lends what else it knows. */
    BackupInfo info;
} GuestBackup;

/* Makes the note durable, with the caller's part. extra is taken over. */
gboolean guest_backup_note(const GuestBackup *backup, json_t *extra, GError **error);
/* Waits for its chunks and ends the backup. */
gboolean guest_backup_finish(GuestBackup *backup, GError **error);
/* An index of the last backup all of whose chunks are there; NULL: read everything. */
BackupIndex *guest_backup_known(const GuestBackup *backup, const char *file);

typedef struct GuestRestore {
    const BackupReader *backup;
    const char *native, *name; /* of the restored guest */
    const char *uuid;          /* of a new container; NULL: a fresh one */
    /* That guest is there, and must be off. Its old disks or files stay, unused. */
    gboolean over;
    /* A VM's disks by their targets, ["vda"]; NULL: all. A new VM has no others, and an old one
     * keeps them. */
    const json_t *disks;
    gboolean same_macs; /* it keeps the old one's MAC addresses */
    gboolean trusted;   /* its definition may name programs that the node runs */
    gboolean salvage;   /* go on past damaged chunks */
    /* Makes an empty volume, which the caller removes again unless a definition comes to name
     * it. old: where the saved one was, a path or pool/image; may be NULL. */
    gboolean (*make)(const struct GuestRestore *restore, int role, const char *old,
                     StorageWish wish, StorageAddress *address, GError **error);
    /* Grows the disk that was made last, or sets the size limit of that tree. Bytes. */
    gboolean (*resize)(const struct GuestRestore *restore, StorageFormat format, guint64 size,
                       GError **error);
    gpointer user;
    json_t *note;    /* the task's; the driver may add to it */
    json_t *remarks; /* sentences for the person; the driver may add some */
    const Job *job;
} GuestRestore;

/* The definition has this, by which the node would run a program as root (NULL: it has nothing
 * of the kind). Whoever can write to the storage may have put it there, so a person must trust
 * it. */
gboolean guest_restore_permits(const GuestRestore *restore, const char *what, GError **error);

/* How guests of one kind are saved and restored: one table a driver, beside its GuestDriver. */
typedef struct GuestSaver {
    gboolean (*save)(const GuestSettings *settings, const char *native, GuestBackup *backup,
                     GError **error);
    /* Leaves the guest as if no backup had begun, from the note of one that was cut off. */
    gboolean (*save_recover)(const GuestSettings *settings, const char *native,
                             const json_t *note, const Job *job, GError **error);
    /* The definition is written last. */
    gboolean (*restore)(const GuestSettings *settings, const GuestRestore *restore,
                        GError **error);
    /* Finishes or removes what it had made besides volumes. May be NULL. */
    gboolean (*restore_recover)(const GuestSettings *settings, const json_t *note,
                                const Job *job, GError **error);
    /* Waits until the guest's agent answers or has gone, and thaws its file systems.
     * NULL: guests of this kind have no agent. */
    gboolean (*thaw)(const GuestSettings *settings, const char *native, const Job *job,
                     GError **error);
    const char *definition; /* the file of a backup that holds it */
} GuestSaver;

extern const GuestSaver guest_saver_kvm, guest_saver_lxc;
