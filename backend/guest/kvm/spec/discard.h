/* spec/discard - keeps a guest's discards away from qcow2 images in LVM volumes.
 *
 * If QEMU frees the discarded clusters, the image can outgrow its volume
 * (storage/drivers/lvm_image.h). If it keeps them (discard_no_unref), it passes the discard to
 * the device even for clusters that a snapshot shares, which destroys the snapshot.
 *
 * So such a <disk> has discard='ignore'. If the user's setting is on, it is withheld: listed in
 * the metadata, until the disk moves to where it can take effect.
 *
 *   <gantry:discard xmlns:gantry="urn:gantry:discard:1">
 *     <disk dev="sda"/>
 *
 * libvirt cannot change the attribute of a running disk. In a live definition, a listed disk
 * has no discard although it says 'unmap'. No function here blocks. */
#pragma once

#include "backend/guest/kvm/spec/edit.h"
#include "backend/guest/spec/spec.h"

#define KVM_DISCARD_URI "urn:gantry:discard:1"
/* The attribute of a <snapshot> that discards may have reached. */
#define KVM_SNAPSHOT_DAMAGED "damaged"

/* Whether the <disk> is an LVM image that gets discards if a QEMU starts from it. */
gboolean kvm_discard_is_exposed(const xmlNode *disk);
gboolean kvm_discard_exposes_any(const xmlNode *domain);
/* Likewise, but in the running QEMU. is_set: the setting in the saved definition. */
gboolean kvm_discard_is_exposed_live(const xmlNode *disk, gboolean is_set);

/* Whether the <disk>'s setting is on, and without effect. disk may be NULL. */
gboolean kvm_discard_is_withheld(const xmlNode *disk);
/* Turns the <disk>'s discard off, and lists it if it was on. */
void kvm_discard_withhold(xmlNode *disk);
/* Returns the list in a <domain>, or NULL. */
xmlNode *kvm_discard_find_list(const xmlNode *domain);
/* For kvm_spec_write(), once the disks are written: updates the list from the spec. */
void kvm_discard_follow_spec(xmlNode *domain, const GuestSpec *spec);

/* Makes a <domain> safe to start, and marks its snapshots if it was not. Gives other disks
 * their withheld discard back. Returns whether the XML has changed. */
gboolean kvm_discard_fit(xmlNode *domain);
/* Marks a <snapshot> as possibly damaged, if it has an LVM image. */
void kvm_discard_mark_snapshot(xmlNode *entry);
