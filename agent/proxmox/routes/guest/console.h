/* guest/console - termproxy, vncproxy and vncwebsocket: the way to a guest's console.
 *
 * The first two call guest.console or guest.display, so roles, limits and the audit log are the
 * agent's, and wrap the stream's identifier into a ticket. Nothing is kept here: it is the
 * agent that lets a stream be used once, by the same user, within 30 seconds
 * (agent/stream/stream.h). So any node takes the ticket that another has made.
 *
 *   PVEVNC:STREAM::CHECK            of a terminal
 *   PASSWORD:PVEVNC:STREAM::CHECK   of a screen
 *
 * CHECK ties it to the user, node, guest and port. VNC looks at eight characters only, so the
 * whole ticket is its password too, as clients expect.
 */
#pragma once

#include <glib.h>

#define PROXMOX_INVALID_CONSOLE "permission denied - invalid PVEVNC ticket"

/* What a good ticket leads to. */
typedef struct ProxmoxConsole {
    char *node, *stream;
    gboolean screen; /* VNC; else a terminal */
    /* What the client must show inside of the WebSocket: VNC's password, or "USER:TICKET". */
    char *secret;
} ProxmoxConsole;

void proxmox_console_clear(ProxmoxConsole *console);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ProxmoxConsole, proxmox_console_clear)
