/* The drivers' own readers and writers in the place of a node, for tests of Proxmox's keys. */
#pragma once

#include "backend/guest/spec/spec.h"

/* What a node keeps outside the definition. */
void copy_stored(GuestSpec *to, const GuestSpec *from);
/* The guest as it is read after it was created (old is NULL) or changed. A refusal fails the
 * test. */
GuestSpec *configure(GuestKind kind, const GuestSpec *old, const json_t *keys);
