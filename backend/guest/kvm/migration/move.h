/* migration/move - moving a domain to another node's libvirt.
 *
 * The steps, in their order, are put together by agent/migration; here is what needs libvirt:
 *
 *   source   kvm_move_offer()     what there is, and what stands in the way at the source
 *   target   kvm_move_check()     what stands in the way there, but for its disks
 *   source   kvm_move_live()      libvirt's migration, over Unix sockets
 *   target   kvm_move_define()    for a domain that does not run
 *   both     kvm_move_state(), kvm_move_resume(), kvm_move_remove()
 *
 * Never twice. A live migration ends with the domain paused at the target: libvirt calls
 * it moved before it ever ran there, and also when its last step, which ends and undefines the
 * domain at the source, has failed. Only once the source has seen it gone does
 * it say "commit", at which the target lets it run. So a target that never heard
 * it holds a domain that did not run, and a source whose domain is still there may always let
 * it go on; libvirt alone would let both run when the connection breaks in its last step.
 */
#pragma once

#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/xml.h"
#include "backend/guest/migration/migration.h"
#include "backend/guest/migration/mover.h"

/* Bytes of a VM's name that fit into the path of a migration's socket. */
#define KVM_MOVE_NAME_MAX 43

/* Reads the domain. What stands in the way here is put into verdict. NULL: it can't be read. */
MigrationOffer *kvm_move_offer(KvmConnection *connection, KvmDomain *domain,
                               const MigrationOptions *options, MigrationVerdict *verdict,
                               GError **error);
/* Checks it against this node, into verdict. */
gboolean kvm_move_check(KvmConnection *connection, const MigrationOffer *offer,
                        MigrationVerdict *verdict, GError **error);

/* Versions as libvirt counts them, 0: not known. A domain that runs is taken by the same QEMU
 * and libvirt or newer ones; patch levels do not count. Pure. */
void kvm_move_check_versions(const MigrationOffer *offer, guint64 libvirt, guint64 qemu,
                             MigrationVerdict *verdict);
/* Whether the text of domain capabilities offers a value of an <enum> in <os>, such as
 * firmware efi. Pure. */
gboolean kvm_move_capable(const char *capabilities, const char *name, const char *value);

/* The definition with the disks where the verdict says, also in the record of its snapshots.
 * Caller frees. */
char *kvm_move_xml(const char *xml, const MigrationOffer *offer,
                   const MigrationVerdict *verdict, GError **error);
/* Who QEMU's processes are, by libvirt's word. */
gboolean kvm_move_owner(KvmConnection *connection, uid_t *uid, gid_t *gid, GError **error);

typedef struct {
    KvmConnection *source, *target;
    KvmDomain *domain;
    const MigrationOffer *offer;
    const MigrationVerdict *verdict;
    const char *memory_socket, *disk_socket; /* paths, the same at both ends */
    guint bandwidth;                         /* MiB a second; 0: no limit */
    const Job *job;
} KvmLiveMove;

/* Blocks until it has moved and is paused at the target. On failure nothing is known about
 * where it is: see kvm_move_state(). */
gboolean kvm_move_live(const KvmLiveMove *move, MigrationStatistics *statistics,
                       GError **error);

/* Persistently; it must not be there yet. */
gboolean kvm_move_define(KvmConnection *connection, const char *xml, gboolean autostart,
                         GError **error);

/* FALSE when libvirt does not say. */
gboolean kvm_move_state(KvmConnection *connection, const char *native, GuestPresence *state,
                        GError **error);
/* Asks libvirt to give up the job that it does on it. */
void kvm_move_abort(KvmConnection *connection, const char *native);
/* Before a domain is resumed. The libvirt of the node that a migration has left, or has failed
 * to reach, gives the disk files back to root unless it knows their file system as shared; and
 * QEMU opens them anew when it goes on. So they are given to its user again. If that fails, the
 * resume says so. */
void kvm_move_reclaim_disks(KvmDomain *domain);
gboolean kvm_move_resume(KvmConnection *connection, const char *native, GError **error);
/* Ends it if it is active, and removes its definition; its disks stay. */
gboolean kvm_move_remove(KvmConnection *connection, const char *native, GError **error);
