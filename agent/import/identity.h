/* import/identity - the name, number, UUID and MAC addresses of an imported guest.
 *
 * It keeps each unless a guest of the cluster has it. What is taken is an object, the answer of
 * import.taken, with the id of who has it:
 *
 *   {"number 100": "vm/100", "name web": "vm/100", "uuid ...": "vm/100", "mac ...": "vm/100",
 *    "task SOURCE ENTRY": TASK}         an import of that guest is under way
 *
 * A plan adds what it has given to its own guests, with an empty id.
 */
#pragma once

#include "agent/rpc/request.h"
#include "backend/guest/backup/source.h"
#include "backend/wire/params/import.h"

/* In the agent: a new object. */
json_t *import_taken(const Agent *agent);
/* Who has it, or NULL. kind: "number", "name", "uuid" or "mac". */
const char *import_taken_by(const json_t *taken, const char *kind, const char *value);
const char *import_taken_number(const json_t *taken, gint64 number);
/* The task that imports what these parameters name, or NULL. */
const char *import_taken_task(const json_t *taken, const ImportGuestParams *params);
/* No guest gets it but the one that has it where it comes from. */
void import_taken_reserve(json_t *taken, const char *number);

/* The guest that an earlier import has made of it, going by its first MAC address or else its
 * UUID; or NULL. */
const char *import_identity_holder(const json_t *taken, const GuestSpec *spec);
/* Sets name, preferred_number, uuid and new_macs, which then borrow from the source, and tells
 * the source what it does not keep. A name or number that the parameters have stays, and is a
 * refusal if it is taken. */
void import_identity_choose(json_t *taken, GuestSource *source, ImportGuestParams *params);
