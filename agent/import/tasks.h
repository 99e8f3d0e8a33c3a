/* import/tasks - guests from other hypervisors: import.list, import.plan and import.guest.
 *
 * An import is a restore (backend/guest/backup/restore.h) from a source of
 * backend/formats/format.h, after a plan (plan.h) has found the guest's place. The guest is
 * made as any other (agent/guest/create/create.h): it has its number first, its volumes are in
 * the task's journal, and its definition comes last. So an import that fails or is killed
 * leaves nothing.
 */
#pragma once

#include "backend/guest/backup/restore.h"
#include "backend/wire/params/import.h"

/* The restore that imports so. It borrows all. A plan needs no more, and no job. */
GuestRestore import_restore(const GuestSettings *settings, GuestSource *source,
                            const ImportGuestParams *params, const Job *job);
