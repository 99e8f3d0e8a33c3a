/* snapshot/damage - finds the snapshots that discards may have destroyed (kvm/spec/discard.h).
 *
 * Nothing in an image shows that, so it is inferred from the definitions: the saved one, the
 * live one, and those in the snapshots. As these change, the conclusion is stored as a mark in
 * the snapshot's record, which nothing removes. All functions ask libvirt, and ignore its
 * errors. */
#pragma once

#include "backend/guest/kvm/action.h"
#include "backend/guest/kvm/spec/edit.h"

/* Adds the marks that are due to the domain's <snapshots>, in memory. */
void kvm_damage_mark_record(KvmDomain *domain, xmlNode *record);
/* Copies the domain's marks into a <domain> that is to replace its definition. Returns whether
 * that has changed. */
gboolean kvm_damage_carry_marks(KvmDomain *domain, xmlNode *next);
/* Stores the marks, and fits the saved definition, before the evidence ends with QEMU. */
void kvm_damage_store_marks(const KvmAction *action);
/* Likewise for a hibernated VM. memory: the <domain> of its saved memory. */
void kvm_damage_store_marks_of_memory(const KvmAction *action, const xmlNode *memory);
