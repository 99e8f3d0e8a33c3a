/* https/server - Proxmox VE's API over HTTPS: the process gantry-api.
 *
 * It has no rights of its own: it runs as a user that has no role, and what a client shows (a
 * password, a ticket, a token) becomes the session of that person with the agent
 * (agent/session/login.h). So whoever takes this process over gains what passes through it, and
 * no more.
 *
 * One thread speaks with the network, by libevent; a request that is read whole is answered by
 * one of others (queue.h). HTTP/1.1 only, since clients read the status line's phrase.
 */
#pragma once

#include "agent/proxmox/https/certificate.h"

typedef struct {
    const char *socket;  /* the agent's */
    const char *address; /* NULL: all of the node */
    guint16 port;
    const char *directory; /* of the certificate */
    const ApiCertificate *certificate;
} ApiServerSettings;

/* Serves until SIGTERM or SIGINT. The exit status. */
int api_server_run(const ApiServerSettings *settings);
