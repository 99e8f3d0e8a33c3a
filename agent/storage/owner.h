/* storage/owner - the guest that owns a volume.
 *
 * The owner is encoded in the volume's name (backend/wire/values/volume_name.h). A volume is an
 * orphan if that guest no longer exists: it was deleted without its disks, or something
 * failed. */
#pragma once

#include "agent/agent.h"

#include <jansson.h>

/* Adds "owner", and "orphan" where the store can tell, to a volume that has a "name". */
void volume_add_owner(const Agent *agent, json_t *volume);
