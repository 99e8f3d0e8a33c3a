/* https/talk - what Proxmox's clients say inside of a console's WebSocket. Pure.
 *
 * A terminal (xterm.js): the client's first line is "USER:TICKET", and is answered "OK". From
 * then on it gets the guest's bytes as they are, and sends "0:LENGTH:BYTES" for keys,
 * "1:COLUMNS:ROWS:" for its size and "2" to show that it is there.
 *
 * A screen (RFB, RFC 6143): QEMU asks nothing of whoever comes through libvirt, but clients
 * expect to be asked for the ticket's password. So each side gets a handshake of its own, and
 * all that follows passes unchanged.
 *
 * No byte passes either way before the client has shown the secret.
 */
#pragma once

#include <event2/buffer.h>
#include <glib.h>

#define API_TALK_SIZE_MAX 1000 /* rows or columns: larger terminals count as this */

typedef struct {
    /* Borrowed. What is not whole yet stays in the first two. */
    struct evbuffer *from_client, *from_guest, *to_client, *to_guest;
    gboolean screen;
    const char *secret;   /* see ProxmoxConsole; borrowed */
    guint8 challenge[16]; /* for VNC: random */

    /* Results. */
    gboolean is_open;  /* the client has shown the secret */
    int rows, columns; /* as it last said; 0: it has not */

    /* Its own, and 0 at first. */
    int stage, version;
    size_t keys; /* bytes that the present message still has */
} ApiTalk;

/* Handles what has come. FALSE: WIRE_ERROR_AUTH or WIRE_ERROR_PARSE, and the talk is over once
 * to_client is sent. */
gboolean api_talk_step(ApiTalk *talk, GError **error);
