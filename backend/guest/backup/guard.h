/* backup/guard - lets a guest go on when whoever saves it can't.
 *
 * A storage that does not answer holds every thread that writes there, in the kernel and for as
 * long as it likes; such a thread hears of nothing and can't even be killed. So what a backup
 * holds of the guest meanwhile is watched by a thread that touches no storage of backups.
 */
#pragma once

#include <glib.h>

typedef struct GuestGuard GuestGuard;

/* Asks is_due() twice a second. When it has said TRUE for some seconds, in which the owner
 * could have ended it himself, let_go() is called, once. Both run in the guard's thread. */
GuestGuard *guest_guard_start(gboolean (*is_due)(gpointer user), void (*let_go)(gpointer user),
                              gpointer user);
/* Waits for a let_go() that is under way; afterwards there is none. Whether there was one. */
gboolean guest_guard_stop(GuestGuard *guard);
