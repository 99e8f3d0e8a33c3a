/* guest/disks - changing the disks of a guest that is there: guest.disk_add and its like.
 *
 * Volumes are made and removed here; the guest's driver gives them to the guest, while it runs
 * where that is possible (backend/guest/disks.h). The note of a task is
 *
 *   {"volumes": [{"storage": S, "volume": S}], "disk": NAME}
 *
 * Of a move it has both the new volume and the old one: when the task ends, whichever the
 * guest does not use any more goes. A disk that is only taken away from its guest stays where
 * it is, as an unused one (unused.h), and can be given to it again.
 */
#pragma once

#include "agent/rpc/request.h"

/* guest.disks, a RequestHandler: what disks it has, and what could be given to it. */
void guest_disks_serve(Request *request);
/* guest.unused, likewise. */
void guest_unused_serve(Request *request);
