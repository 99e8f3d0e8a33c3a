/* backup/nbd - the NBD server in a VM's QEMU, which has at most one. */
#pragma once

#include "backend/guest/kvm/kvm.h"

/* Prefix of Gantry's objects in QEMU: nodes, exports, descriptors. */
#define KVM_NODE_PREFIX "gantry-"

/* Starts the server on a new Unix socket. QEMU receives it as a descriptor, so its directory
 * can be root-only. The caller removes the socket. */
gboolean kvm_nbd_start(KvmDomain *domain, const char *path, GError **error);
/* Stops the server and its exports, unless they are not Gantry's. No server need be running. */
void kvm_nbd_stop(KvmDomain *domain);
