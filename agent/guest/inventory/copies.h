/* inventory/copies - guests that are here and on another node at once.
 *
 * A guest that was started elsewhere while its node was off is there twice when that node is
 * back; so is one that somebody defined on two nodes. Two that run write to the same disks.
 * Whoever has such a guest says so at once, as an alarm, and starts none that runs elsewhere.
 *
 * A VM is the same as one of another node when both have the same UUID. Containers have none:
 * one is the same as another node's when that node has taken it from here (guest/left.h), and
 * both definitions are one. What is on the way between two nodes is no copy, nor what is under
 * high availability, which takes care of that itself.
 */
#pragma once

#include "agent/guest/inventory/guests.h"

typedef struct GuestCopies GuestCopies;

GuestCopies *guest_copies_new(GuestTable *table);
void guest_copies_free(GuestCopies *copies);

/* A guest of this node came, changed or went. */
void guest_copies_note(GuestCopies *copies, const char *native);
/* Whether it may start here: it runs nowhere else; or WIRE_ERROR_STATE. */
gboolean guest_copies_permit(const GuestCopies *copies, const Guest *guest, GError **error);
