/* import/plan - what a guest of a source becomes on this node.
 *
 * import.plan and import.guest make the same plan from the same parameters, so what was shown
 * is what is done. It changes the source's spec, and nothing else. Blocks.
 */
#pragma once

#include "agent/task/kind.h"
#include "backend/guest/backup/restore.h"
#include "backend/wire/params/import.h"

/* A new object, whose form gantry-protocol(7) has. Unless it has `obstacles`, the restore's
 * source has its definition afterwards, and guest_restore() does the rest. */
json_t *import_plan_make(const GuestRestore *restore, const TaskRequest *request,
                         const ImportGuestParams *params);

/* The plan's row for the disk of that name, borrowed. */
const json_t *import_plan_disk(const json_t *plan, const char *name);
/* Whether a mapping OLD=NEW of the plan's "disks" or "nics" is about any of them. If not,
 * names gets some of those that OLD could be, borrowed. */
gboolean import_plan_uses(const json_t *plan, const char *list, const char *mapping,
                          GPtrArray *names);

/* Of what a person has agreed to: the guest's name, disks and networks. The caller frees it. */
char *import_fingerprint(const GuestSource *source);
/* What of the spec belongs into the guest's document, as a new object. First it gets what
 * `set` says of that, and its tags become what a document can hold. */
json_t *import_document(GuestSource *source, const ImportGuestParams *params);
