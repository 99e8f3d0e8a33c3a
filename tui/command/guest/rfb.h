/* guest/rfb - a VM's screen on a terminal: the protocol of VNC on one side, text and keys on
 * the other.
 *
 * Protocol: RFC 6143, with pixels as they are (Raw) and the pseudo-encoding DesktopSize.
 */
#pragma once

#include <glib.h>

/* Size of the terminal, which may change at any time. */
typedef struct {
    gint rows, columns;
} RfbSize;

/* Draws what comes from screen to terminal, and presses on the screen's keyboard what is typed
 * there, until either side ends. full: see picture.h. Blocks; closes neither. An error when the
 * other side does not speak the protocol. */
gboolean rfb_run(int screen, int terminal, const RfbSize *size, gboolean full, GError **error);
