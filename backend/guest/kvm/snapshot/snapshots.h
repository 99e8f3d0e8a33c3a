/* snapshot/snapshots - the record of a VM's snapshots, and taking, rolling back and deleting
 * them.
 *
 * Gantry takes snapshots itself: libvirt's own ones lose data when its daemon is killed, refuse
 * UEFI or stand still for seconds, depending on its version. Each disk's volume gets a snapshot
 * from its storage's driver, named KVM_SNAPSHOT_PREFIX and the snapshot's name, while the VM is
 * paused if it has several. Only a qcow2 file that QEMU has open is QEMU's to change: those are
 * taken in one transaction, which needs no pause. Memory is a live save (memory.c) that ends in
 * the same moment, into a file in a storage.
 *
 * The record stands in the domain's definition, as metadata, so it goes where the VM goes:
 *
 *   <snapshots current='before'>
 *     <snapshot name='before' parent='clean' created='SECONDS' state='made'
 *               memory='PATH' nvram='PATH'>
 *       <description>TEXT</description>
 *       <domain>...</domain>        as it was, without this record
 *     </snapshot>
 *   </snapshots>
 *
 * state is `making` until all of it is there, and `deleting` once something is missing; only
 * what is `made` can be gone back to. A domain that is being rolled back has `rolling-back`.
 * The record is on disk before the first step is done, and each step can be repeated.
 */
#pragma once

#include "backend/guest/disks.h"
#include "backend/guest/kvm/act.h"
#include "backend/guest/kvm/spec/edit.h"

#define KVM_SNAPSHOT_PREFIX "gantry-"
#define KVM_SNAPSHOTS_MAX   100

/* A new record where there is none. */
KvmXml *kvm_snapshots_load(KvmDomain *domain, GError **error);
gboolean kvm_snapshots_store(KvmDomain *domain, KvmXml *record, GError **error);
/* The element of that name; NULL: there is none. */
xmlNode *kvm_snapshot_find(KvmXml *record, const char *name);
/* Appends {name, parent, description, created, state, current} of each. */
void kvm_snapshots_describe(KvmDomain *domain, json_t *list);
/* Paths of memory and firmware's variables that snapshots have: of char *. */
GPtrArray *kvm_snapshot_files(KvmDomain *domain);

/* The definition in a snapshot's element: a new document. */
KvmXml *kvm_snapshot_definition(xmlNode *entry);
/* Takes the record out of a <domain>: it is not to contain itself. */
void kvm_snapshots_strip(xmlNode *domain);
/* Whether a snapshot in a definition's record has the volume that is at `where`. Unless `to` is
 * NULL, they all get that address for it. */
gboolean kvm_snapshots_repoint(KvmConnection *connection, KvmXml *xml, const char *where,
                               const StorageAddress *to);
/* Puts into a definition what those who write it do not see: the passwords and the record of
 * snapshots that the VM has now. */
void kvm_definition_keep(KvmXml *xml, const KvmXml *now);

/* WIRE_ERROR_STATE while a rollback is unfinished, so that its disks may be of two moments. */
gboolean kvm_snapshots_let_start(KvmDomain *domain, GError **error);

/* A disk that the VM writes to. */
typedef struct {
    char *target;
    StorageHandle volume;
    char *alias;     /* QEMU has it open under this name; else NULL */
    gint64 prepared; /* of its driver's snapshot_prepare() */
} KvmSnapshotDisk;

/* Those of a definition, as KvmSnapshotDisk. live is the definition that the VM runs with, or
 * NULL. It fails when a disk's storage does not answer. */
GPtrArray *kvm_snapshot_disks(const KvmAct *act, const KvmXml *xml, KvmXml *live,
                              GError **error);
/* Whether its snapshots are QEMU's to take and delete. */
gboolean kvm_snapshot_disk_is_qemus(const KvmSnapshotDisk *disk);
/* Takes those that QEMU has open (in_use), or the others. The others come first: that call also
 * does for the rest what need not be done in their moment. tag is the name on the volumes. */
gboolean kvm_snapshot_disks_take(const KvmAct *act, const GPtrArray *disks, gboolean in_use,
                                 const char *tag, GError **error);
/* One that is not there is no error. */
gboolean kvm_snapshot_disk_release(const KvmAct *act, const KvmSnapshotDisk *disk,
                                   const char *tag, GError **error);
/* What the paths of memory and firmware variables begin with: beside a disk that is a file, or
 * else in a storage of files, a shared one for a shared disk. The caller frees it. */
char *kvm_snapshot_state_prefix(const KvmAct *act, const GPtrArray *disks, GError **error);

/* memory.c: writes the memory of a running domain to a file from which libvirt restores it.
 * still() is called while the guest stands still, at the moment that the memory is of. */
typedef gboolean (*KvmStill)(gpointer user, GError **error);
gboolean kvm_memory_save(const KvmAct *act, const char *path, KvmStill still, gpointer user,
                         GError **error);
/* Lets a domain go on whose save was cut off. */
void kvm_memory_recover(KvmDomain *domain, const Job *job);

/* The disks have other content, or are elsewhere: what backups noted of them is gone, and the
 * next one reads everything. */
void kvm_checkpoints_forget(KvmDomain *domain);

/* As GuestDisks has them; the last two are in clone.c. */
json_t *kvm_rollback_plan(const KvmAct *act, const char *snapshot, GError **error);
gboolean kvm_read_snapshot(const KvmAct *act, const char *snapshot, GuestOriginsRead read,
                           gpointer user, GError **error);
gboolean kvm_read_running(const KvmAct *act, const char *scratch, GuestOriginsRead read,
                          gpointer user, GError **error);

/* Acts: see GuestDriver. */
gboolean kvm_act_snapshot(const KvmAct *act, GError **error);
gboolean kvm_act_rollback(const KvmAct *act, GError **error);
gboolean kvm_act_snapshot_delete(const KvmAct *act, GError **error);
gboolean kvm_act_snapshot_set(const KvmAct *act, GError **error);
gboolean kvm_snapshot_recover(const KvmAct *act, char **outcome, GError **error);
