/* backup/fleecing - a point-in-time view of a running VM's disks.
 *
 * QEMU's copy-before-write filter is inserted above each disk: before the VM overwrites a
 * block, the old data is copied to a local scratch file. So the VM never waits for the reader,
 * and if the scratch file fills up, it is the reader that fails. An NBD server in QEMU exports
 * the frozen state on a Unix socket that only root can reach.
 *
 * From then on QEMU also tracks the VM's writes in an in-memory dirty bitmap named `bitmap`, so
 * that the next backup reads only changed blocks. The bitmap disappears with the QEMU process,
 * so it cannot be stale.
 *
 * After any crash, kvm_fleecing_clean_up_after_crash() cleans up from the journal. */
#pragma once

#include "backend/guest/backup/backup.h"
#include "backend/guest/kvm/kvm.h"

typedef struct {
    char *target; /* vda */
    char *device; /* QEMU's path of the drive */
    char *node;   /* the block node of the disk's image */
    guint64 size;
    guint chunk_size; /* bytes: the granularity of its dirty bitmaps */
    gboolean changes; /* the previous dirty bitmap exists and is valid */
    int scratch;      /* -1: none */
} KvmFleecingDisk;

typedef struct {
    KvmDomain *domain;
    const GuestBackup *backup; /* the backup being made */
    const char *bitmap;        /* name of the new dirty bitmap */
    const char *before;        /* name of the previous backup's dirty bitmap; may be NULL */
    GPtrArray *disks;          /* of KvmFleecingDisk */
    char *place;               /* the NBD socket's directory */
    char *socket;
    gboolean held;   /* the VM is paused, or may still be */
    guint64 reserve; /* bytes to keep free on the scratch disk; see
                        kvm_fleecing_find_writable_disks() */
    /* Do not pause the VM if it has only one disk. The old dirty bitmap then stops recording
     * just after the new one starts, and the export covers the whole disk. */
    gboolean seamless;
    /* The disks go into a backup's indexes, which limits how small their chunks can be. */
    gboolean is_indexed;
    /* Exporting the disks themselves would crash this QEMU: see scratch_copy.h. The export of a
     * disk with `changes` then has only those. Set by kvm_fleecing_find_writable_disks(). */
    gboolean needs_copy;
} KvmFleecing;

/* Returns the name (g_free) of a disk's block node or job in QEMU, such as "gantry-cbw-vda". */
char *kvm_fleecing_format_name(const char *kind, const char *target);

typedef enum {
    KVM_FREEZE_DONE,
    KVM_FREEZE_NONE, /* the guest agent did not answer, or refused to freeze */
    KVM_FREEZE_LATE, /* the agent timed out, and may still freeze */
} KvmFreeze;

#define KVM_FREEZE_SECONDS 60

/* Asks the guest agent to freeze the guest's file systems. This and thawing have timeouts. */
KvmFreeze kvm_agent_freeze(KvmDomain *domain, guint seconds, const Job *job);
/* Returns whether the guest is thawed. The job, which may be NULL, gets the agent's error. */
gboolean kvm_agent_thaw(KvmDomain *domain, const Job *job);
/* Thaws the file systems if a guest agent is running. Returns FALSE if one is or may be running
 * and has not answered. */
gboolean kvm_agent_ensure_thawed(KvmDomain *domain);

/* Fills frozen->disks with the writable disks, without changing the VM. */
gboolean kvm_fleecing_find_writable_disks(KvmFleecing *frozen, GError **error);
/* Freezes the disks. To ignore a disk's old dirty bitmap, first set its `changes` to FALSE. */
gboolean kvm_fleecing_start(KvmFleecing *frozen, GError **error);
/* Serves the frozen disks over NBD. With `needs_copy`, this waits for the whole copy. */
gboolean kvm_fleecing_export(KvmFleecing *frozen, GError **error);
/* Does both. */
gboolean kvm_fleecing_start_and_export(KvmFleecing *frozen, GError **error);
/* Exports a block node under the disk's name, with the old dirty bitmap if that is usable. */
gboolean kvm_fleecing_export_disk_over_nbd(const KvmFleecing *frozen,
                                           const KvmFleecingDisk *disk, const char *node,
                                           GError **error);
/* Whether the scratch files still have free space. */
gboolean kvm_fleecing_check_scratch_space(const KvmFleecing *frozen, GError **error);
/* Removes the point-in-time view, even if kvm_fleecing_start_and_export() failed; the VM
 * keeps running. With `ok` the new dirty bitmap replaces the old; otherwise the old one stays
 * and records all changes. Idempotent; a no-op before kvm_fleecing_start_and_export().
 * Returns FALSE if libvirt was unreachable; then call kvm_fleecing_clean_up_after_crash(). */
gboolean kvm_fleecing_tear_down(KvmFleecing *frozen, gboolean ok, GError **error);
void kvm_fleecing_clear(KvmFleecing *frozen);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(KvmFleecing, kvm_fleecing_clear)

/* Removes the point-in-time view after a crash, keeping the old dirty bitmap. note is the
 * task's journal, an object with the member "frozen". */
void kvm_fleecing_clean_up_after_crash(KvmDomain *domain, const json_t *note, const Job *job);
