/* ha/keeper - `gantry-keeper`: looks after this node's lease, and ends its guests without one.
 *
 * A small process of its own beside the agent, started by init. It drives the rule of
 * backend/ha/lease.h: speaks with the keepers of the other nodes by sealed datagrams on all
 * links of the cluster, feeds the watchdog while the lease is renewed, and kills the processes
 * of the guests under high availability when it is not. It needs no disk, no store, no libvirt
 * and no agent for that; its memory is locked, and it runs before all that has no real-time
 * priority.
 *
 * What the agent tells it (ha/keeper_client.h) it keeps in KEEPER_DIRECTORY, which is in
 * memory: a keeper that was killed goes on where it was.
 */
#pragma once

#define KEEPER_DIRECTORY "/run/gantry-keeper"
#define KEEPER_SOCKET    KEEPER_DIRECTORY "/socket"

/* Packets of JSON on a SOCK_SEQPACKET socket, one question, one answer. A question has any of
 *
 *   members   {"version","own","port","authkey","lease","longest","watchdog",
 *              "nodes":[{"id","name","addresses":[...]}]}: the cluster's; times in seconds
 *   guests    [{"native","kind","session"}]: those whose processes may be here; session is that
 *             under which it was claimed, 0: it was not
 *   need      whether they need a lease
 *   watch     names of nodes of which the agent wants to know whether they hold one
 *   may       the native identifier of a guest that is about to start
 *
 * and the answer {"held","calm","session","out":{NODE:TIME},"trouble","may","known"}: calm says
 * that nothing of it is about to change; trouble is why guests can't run under high
 * availability here, or null; known, that the guest that is about to start is one of these.
 * Times are microseconds of CLOCK_BOOTTIME. */
#define KEEPER_PACKET_MAX (1U << 20)
