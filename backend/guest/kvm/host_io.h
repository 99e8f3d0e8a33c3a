/* guest/kvm/host_io - fits a VM's disk I/O to its storages, and to a node's kernel and QEMU.
 *
 * The choice is made anew whenever a tuned VM (spec/tuning.h) is defined, started or migrated.
 * Other VMs, and modes that the user has set, stay as they are.
 *
 *   a file                        io_uring; on SMB, or without io_uring: like a block device
 *   a block device                native
 *   either, in the node's cache   QEMU's threads
 *   Ceph, and other network disks none: QEMU does not ask the kernel for their data */
#pragma once

#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/tuning.h"

/* QEMU 7.2 aborts when a disk in an I/O thread is given a copy-before-write filter, or is read
 * over NBD. 10.0 does not; the versions in between are untested. */
#define KVM_QEMU_WITH_IOTHREADS 10

/* What a node offers to QEMU. */
typedef struct {
    gboolean io_uring, native;
    gboolean iothreads; /* see KVM_QEMU_WITH_IOTHREADS */
} KvmHostIo;

/* Yields the user's own settings, which suit any node and release. */
#define KVM_HOST_IO_UNKNOWN ((KvmHostIo){.iothreads = TRUE})

/* Asks this node's kernel, and the QEMU of the connection. */
KvmHostIo kvm_host_io_probe(KvmConnection *connection);

/* Chooses the I/O modes, which the guest cannot see. So this suits the XML of a running or
 * saved VM too. Touches no storage. Returns whether the XML has changed. In any VM, it
 * applies kvm_discard_fit(). */
gboolean kvm_host_io_fit_modes(xmlNode *domain, KvmHostIo host);
/* Like kvm_host_io_fit_modes(), and also adds or removes an automatic I/O thread. */
gboolean kvm_host_io_fit_definition(xmlNode *domain, KvmHostIo host);
/* Applies one of these two to *text (g_free), which is replaced if that changes it. */
void kvm_host_io_fit_text(char **text, gboolean (*fit)(xmlNode *domain, KvmHostIo host),
                          KvmHostIo host);

/* Records in a running VM who chose the I/O mode of a disk that is about to be plugged in.
 * live: the VM's <domain>. disk: the element of its saved definition. */
gboolean kvm_host_io_record_hotplug(KvmDomain *domain, const xmlNode *live, const xmlNode *disk,
                                    GError **error);

/* Gives each passed-through disk its device's sector size, if that is not 512 bytes. A device
 * that the VM had `before` (its XML, or NULL), or that has a GPT, keeps the size by which it
 * was partitioned. */
void kvm_host_io_set_sector_sizes(KvmXml *xml, const KvmXml *before, const Job *job);
