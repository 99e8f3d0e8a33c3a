/* guest/kvm/fields - the fields of a VM as people know them ("memory", "cores", "bridge"), and
 * what each is in libvirt's XML.
 *
 * A field is a row: its name is that of the parameter of guest.create and guest.configure
 * (backend/wire/methods/create.c), where its type, limits, default and help stand. Its function
 * puts a value into a definition, whether that had one or not, and touches nothing else; so the
 * same row serves a new VM and one that is years old.
 */
#pragma once

#include "backend/guest/kvm/spec.h"

/* Puts those of the fields that are a VM's definition into it, in the order of the rows. */
void kvm_fields_put(KvmXml *xml, const json_t *fields);
/* What the definition says of all of them: a new object. */
json_t *kvm_fields_read(KvmXml *xml);
/* Whether the definition has a place for a field of that name. */
gboolean kvm_field_known(const char *name);
