/* disks/disks - resizing and moving the disks of a guest. They come and go by change/change.h.
 *
 * The note of a task is
 *
 *   {"volumes": [{"storage": S, "volume": S}], "disk": NAME}
 *
 * Of a move it has both the new volume and the old one: when the task ends, whichever the
 * guest does not use any more goes.
 */
#pragma once

#include "agent/core/worker.h"
#include "agent/guest/inventory/guests.h"
#include "agent/rpc/request.h"

/* guest.disks, a RequestHandler: what disks it has, and what could be given to it. */
void guest_disks_serve(Request *request);
/* guest.unused, likewise. */
void guest_unused_serve(Request *request);
/* guest.sizes, likewise. */
void guest_sizes_serve(Request *request);
/* Measures its first disk in a worker. The result is a new object: {size, used} in bytes, 0
 * where that is not known. */
void guest_disks_measure(const Agent *agent, const Guest *guest, WorkerDone done,
                         gpointer user);
