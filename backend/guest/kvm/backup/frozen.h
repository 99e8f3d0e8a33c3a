/* backup/frozen - the disks of a running VM as they were at one moment, while it writes on.
 *
 * QEMU's filter copy-before-write is put above each disk: before the VM changes a part of it,
 * the old content goes to a scratch file of this node. So the VM never waits for whoever reads,
 * and when the scratch file is full it is the reading that fails. An NBD server in QEMU shows
 * the frozen state, on a Unix socket that only root can reach.
 *
 * From then on QEMU also keeps a list, in its memory, of what the VM changes (a dirty bitmap of
 * the name `bitmap`), so that the next time only that is read. The list is gone with the QEMU
 * process, and so can't be wrong.
 *
 * Whatever dies on the way, the note leads back: kvm_frozen_recover().
 */
#pragma once

#include "backend/guest/backup/backup.h"
#include "backend/guest/kvm/kvm.h"

typedef struct {
    char *target; /* vda */
    char *device; /* QEMU's path of the drive */
    char *node;   /* of the disk's own image */
    guint64 size;
    gboolean changes; /* the list of what changed since is there and can be trusted */
    int scratch;      /* -1: none */
} KvmFrozenDisk;

typedef struct {
    KvmDomain *domain;
    const GuestBackup *backup; /* whom it is for */
    const char *bitmap;        /* the new list's name */
    const char *before; /* the name of the list that the last backup began; may be NULL */
    GPtrArray *disks;   /* of KvmFrozenDisk */
    char *place;        /* the socket's directory */
    char *socket;
    gboolean held;   /* the VM stands still, or it is not known whether it goes on */
    guint64 reserve; /* bytes of the scratch files' disk that must stay free */
    /* A VM with one disk is not paused. The old list then ends a moment after the new one has
     * begun, and all of the disk can be read. */
    gboolean seamless;
} KvmFrozen;

typedef enum {
    KVM_FREEZE_DONE,
    KVM_FREEZE_NONE, /* no agent answered, or it refused */
    KVM_FREEZE_LATE, /* it took the request and did not answer in time: it may still freeze */
} KvmFreeze;

#define KVM_FREEZE_SECONDS 60

/* Asks the guest's agent to freeze its file systems, and to thaw them. Both have a time limit.
 */
KvmFreeze kvm_agent_freeze(KvmDomain *domain, guint seconds, const Job *job);
gboolean kvm_agent_thaw(KvmDomain *domain);
/* Thaws them if an agent runs in the guest. FALSE when one does, or may, and has not answered.
 */
gboolean kvm_agent_ensure_thawed(KvmDomain *domain);

/* What can be frozen: writable disks. Fills disks; changes nothing. WIRE_ERROR_UNAVAILABLE
 * where this QEMU would not survive it. */
gboolean kvm_frozen_look(KvmFrozen *frozen, GError **error);
/* Freezes them. The caller may set changes of a disk to FALSE before. */
gboolean kvm_frozen_begin(KvmFrozen *frozen, GError **error);
/* The `reserve` for scratch files in that directory. */
guint64 kvm_frozen_reserve(const char *scratch);
/* Whether the scratch files still have room. */
gboolean kvm_frozen_goes_on(const KvmFrozen *frozen, GError **error);
/* Ends it, also one that has failed to begin; the VM goes on. good: the new list counts from
 * now on; else the old one goes on with all that has changed. May be called again. FALSE when
 * libvirt could not be reached for it: then kvm_frozen_recover() has to follow. */
gboolean kvm_frozen_end(KvmFrozen *frozen, gboolean good, GError **error);
void kvm_frozen_clear(KvmFrozen *frozen);

/* After a crash: as a bad end, from the note, which is an object with "frozen" in it. */
void kvm_frozen_recover(KvmDomain *domain, const json_t *note, const Job *job);
