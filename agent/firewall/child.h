/* firewall/child - `gantryd firewall`: the process that touches the kernel for the agent, which
 * has no right to (core/launch.h), and for libvirt's and LXC's hooks.
 *
 *   apply, verify, probe, counters,         for the agent: parameters on standard input, and a
 *   drops, logins                           response of the protocol on standard output
 *   load                                    loads the recorded rules, as at boot
 *   unload                                  takes them out of the kernel, as at removal
 *   hold vm|ct, release vm, abandon vm      hook.c
 *
 * When apply begins a trial it leaves a process behind that undoes it, so that this needs no
 * agent.
 */
#pragma once

#include "agent/agent.h"
#include "backend/wire/struct.h"

/* The parameters of probe and of counters. */
#define FIREWALL_ASK(X) X(BOOLEAN, for_guests) X(STRING, target)
WIRE_STRUCT(FirewallAsk, firewall_ask, FIREWALL_ASK)

/* done gets the answer, a json_t. what must be static. params are stolen, and may be NULL. */
void firewall_child_ask(Agent *agent, const char *what, json_t *params, WorkerDone done,
                        gpointer user);

/* Each returns the exit status. */
int firewall_main(int argc, char **argv);
int firewall_hook_main(const char *what, const char *kind);

/* Returns TRUE in a new process that has left this one's session and descriptors, and must end
 * with _exit(). */
gboolean firewall_detach(void);
