/* node/machine - what a machine says of itself to whoever stands in front of it.
 *
 * For the machine's own screen, before anybody has logged in: its addresses, and the
 * fingerprints of its host keys. Read from the kernel and from sshd's public keys, so it is
 * there when the agent is not. Nothing of it is secret: sshd tells the same to everybody who
 * connects.
 */
#pragma once

#include "backend/wire/values/ssh_key.h"

#include <glib.h>

typedef struct {
    char *link; /* "vmbr0" */
    char *text; /* "192.0.2.10", "2001:db8::10" */
} MachineAddress;

/* Those by which others can reach it, so neither of the loopback nor link-local: IPv4
 * first, and of each kind first the one that it would use itself to speak with the world.
 * Those of private bridges, such as lxcbr0, are left out. MachineAddress pointers, owned. */
GPtrArray *machine_addresses(void);

/* The host keys whose public halves lie in that directory, /etc/ssh say. SshKey pointers,
 * owned, by their type; none for a machine without sshd. */
GPtrArray *machine_keys(const char *directory);
