/* spec/spec - the reader and the writer of libvirt's domain XML (backend/guest/spec/spec.h).
 * Pure, but for asking which control groups this node has and where UEFI variables are.
 *
 * A field is one line of a table: spec.c has the guest's, devices.c those of disks and
 * NICs. What libvirt has no element for (the OS type, what cloud-init is told) is JSON in the
 * metadata, so it goes with every migration, snapshot, clone and backup.
 *
 * A disk's label is its alias ua-LABEL. A NIC's index is its place among the NICs, unless an
 * alias ua-netN says otherwise. A disk of the node is a block device that says snapshot='no'.
 * Whether the VM starts with the node is not in the XML.
 *
 * Format: https://libvirt.org/formatdomain.html
 */
#pragma once

#include "backend/guest/kvm/spec/edit.h"
#include "backend/guest/spec/spec.h"

#define KVM_CPU_PERIOD 100000 /* microseconds, of a CPU limit */

/* Never NULL. The spec borrows nothing from the XML. */
GuestSpec *kvm_spec_read(const KvmXml *xml);
/* GuestDriver.read_spec */
GuestSpec *kvm_spec_parse(const char *definition, GError **error);

/* Gives each disk that lacks them a bus, and a name that none of the specs has. old and running
 * may be NULL. */
void kvm_spec_name_disks(GuestSpec *spec, const GuestSpec *old, const GuestSpec *running);
/* Writes what differs between old, which the XML says, and spec, whose disks have names. Disks
 * are matched by name; one with another source gets its address. */
void kvm_spec_write(KvmXml *xml, const GuestSpec *old, const GuestSpec *spec);
/* The same for one <interface>. */
void kvm_spec_write_nic(xmlNode *element, const GuestNicSpec *old, const GuestNicSpec *nic);
/* A device has one element for each of these, to be freed: the functions of a PCI card. */
GStrv kvm_spec_host_sources(const GuestDeviceSpec *device);
/* That element, or NULL. */
xmlNode *kvm_spec_find_host(KvmXml *xml, const GuestDeviceSpec *device, const char *source);
/* The definition of a new VM. */
KvmXml *kvm_spec_write_new(GuestSpec *spec);

/* <cputune><shares> for that many CPU units on this node. */
gint64 kvm_spec_shares(gint64 cpuunits);
