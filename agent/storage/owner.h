/* storage/owner - whose a volume is.
 *
 * A volume named vm-101-disk-0, in whatever folder, is of vm/101. It is an orphan when that
 * guest is no more: it was deleted without its disks, or something went wrong.
 */
#pragma once

#include "agent/agent.h"

#include <jansson.h>

/* Adds "owner", and "orphan" where the store can tell, to a volume that has a "name". */
void volume_note_owner(const Agent *agent, json_t *volume);
