/* storage/owner - whose a volume is.
 *
 * A volume's name tells its owner (backend/wire/values/volume_name.h). It is an orphan when
 * that guest is no more: it was deleted without its disks, or something went wrong.
 */
#pragma once

#include "agent/agent.h"

#include <jansson.h>

/* Adds "owner", and "orphan" where the store can tell, to a volume that has a "name". */
void volume_note_owner(const Agent *agent, json_t *volume);
