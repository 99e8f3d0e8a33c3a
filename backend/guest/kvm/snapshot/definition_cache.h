/* snapshot/definition_cache - spares libvirt from printing a large definition again and again.
 *
 * A definition has a copy of itself for each snapshot, and the steps of one change read it a
 * dozen times. So a process keeps the last large one that libvirt has sent, and uses it for as
 * long as libvirt's file has exactly that text. libvirt writes the file before it reports a
 * change as done. A file that was edited by hand, or has passwords, never matches.
 *
 * Any thread may call this. */
#pragma once

#include "backend/guest/kvm/kvm.h"

/* virDomainGetXMLDesc() with VIR_DOMAIN_XML_INACTIVE; libvirt's last error is set on failure.
 */
char *kvm_definition_cache_read(KvmDomain *domain);
