/* guest/kvm/needs - what VMs need of the files of their host: see backend/guest/needs.h.
 *
 * Of each domain the live and the saved definition count, and those of its snapshots; below
 * its disks, what the images' headers say.
 */
#pragma once

#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/guest/kvm/spec/xml.h"

/* GuestDriver.needs. Without libvirt's daemon it is TRUE where no domain can be: none is
 * defined in its files. */
gboolean kvm_needs(const GuestSettings *settings, GuestNeeds *needs, GError **error);
/* GuestDriver.definition_needs. */
gboolean kvm_definition_needs(const char *definition, GuestNeeds *needs, GError **error);

/* GuestDriver.unreached. */
gboolean kvm_unreached(const GuestSettings *settings, const GuestNeeds *here,
                       const char *definition, GPtrArray *disks, GError **error);

/* One disk and the images below it; connection may be NULL. */
void kvm_needs_disk(GuestNeeds *needs, KvmConnection *connection, const GuestDiskSpec *disk);

/* A copy of the disk's address, with the path of a volume of libvirt's pools. It has neither
 * path nor network when a drive is empty, or the pool is not active. connection may be NULL. */
StorageAddress kvm_disk_address(KvmConnection *connection, const GuestDiskSpec *disk);

/* Paths of snapshots' definitions, of which disks were taken that lie outside of them: a new
 * array of char *. */
GPtrArray *kvm_snapshot_layers(KvmDomain *domain);
