/* firewall/logins - the SSH logins on this node, as sshd reports them to the processes that it
 * starts. So a connection that has not logged in is excluded, and a user behind sudo or tmux is
 * included. */
#pragma once

#include "backend/wire/struct.h"

/* A TCP connection to a node. iface: the ingress interface, if known. */
#define FIREWALL_LOGIN(X) X(STRING, source) X(STRING, dest) X(INTEGER, port) X(STRING, iface)
WIRE_STRUCT(FirewallLogin, firewall_login, FIREWALL_LOGIN)

/* Returns a new array of the distinct SSH logins (FirewallLogin), with `iface` unset. Blocks;
 * needs full root privileges. Fails if the processes cannot be listed. */
json_t *firewall_ssh_logins_read(GError **error);
