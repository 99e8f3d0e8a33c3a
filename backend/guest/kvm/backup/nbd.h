/* backup/nbd - the NBD server in a VM's QEMU, which has at most one. */
#pragma once

#include "backend/guest/kvm/kvm.h"

/* Of all that is ours in QEMU: nodes, exports, descriptors. */
#define KVM_NODE_PREFIX "gantry-"

/* Starts it on a new Unix socket, which QEMU gets as a descriptor: its directory can be closed
 * to all but root. The caller removes the socket. */
gboolean kvm_nbd_start(KvmDomain *domain, const char *path, GError **error);
/* Ends it with its exports, unless those are somebody else's. There need not be one. */
void kvm_nbd_stop(KvmDomain *domain);
