/* create/provide - the volumes that a spec asks for, in the process of a task.
 *
 * A new volume is in the task's journal before it is created (volumes.h). A path on the node is
 * taken only from root, and only as an image, a template, a CD, or a disk that
 * says `passthrough`.
 */
#pragma once

#include "agent/guest/create/creation.h"
#include "agent/guest/disks/unused.h"

/* Sets `volume` of each disk that has an address to STORAGE:VOLUME, or to its path where no
 * storage has it. Asks no storage. */
void guest_spec_name_volumes(GuestSpec *spec, const json_t *catalog);
/* Sets `size` of the guest's disks, where it can be found out. Blocks. */
void guest_spec_measure(GuestSpec *spec, const GuestOwner *guest);

/* Gives the disk its address: finds its volume or medium and makes sure that nobody else uses
 * it, or creates it. old is NULL for a new guest, whose images are downloaded if a list has
 * them. */
gboolean guest_provide_volume(GuestCreation *task, GuestSpec *spec, GuestDiskSpec *disk,
                              const GuestSpec *old, GError **error);
/* The same for all that need one; the existing volumes first, as that is quick. */
gboolean guest_provide_volumes(GuestCreation *task, GuestSpec *spec, const GuestSpec *old,
                               GError **error);
/* Removes the temporary files of a seed whose task was cut off. */
void guest_provide_tidy(const json_t *journal);
