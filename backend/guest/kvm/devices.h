/* guest/kvm/devices - the fields of a VM's network cards and disks (backend/guest/fields.h),
 * and what each is in libvirt's XML. One row a field, as in fields.h.
 *
 * Cards are numbered in the order of the definition, so the ones behind a card that is taken
 * out move up. The bridge makes a card, and the bridge "none" takes it out. A disk's field
 * without the name of a disk is meant for all disks that the guest writes to.
 *
 * The functions are pure. They pass over a field whose device the definition does not have.
 */
#pragma once

#include "backend/guest/kvm/edit.h"

xmlNode *kvm_card_find(xmlNode *domain, int number);
/* A card ("net0"), or a disk by its target ("sda") or its label. NULL: there is none. */
xmlNode *kvm_device_find(xmlNode *domain, const char *name);

gboolean kvm_card_has_field(const char *base);
gboolean kvm_disk_has_field(const char *base);

/* Puts one field into the element of one card. */
void kvm_card_put(xmlNode *card, const char *base, const json_t *value);
void kvm_devices_put(xmlNode *domain, const json_t *changes);
/* Adds what the definition says to fields. */
void kvm_devices_read(xmlNode *domain, json_t *fields);
