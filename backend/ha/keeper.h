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
#define KEEPER_TOLD      KEEPER_DIRECTORY "/told" /* the last value of each key of a question */

/* Packets of JSON on a SOCK_SEQPACKET socket, one question, one answer. A question has any of
 *
 *   members   {"version","own","port","authkey","lease","longest","watchdog",
 *              "nodes":[{"id","name","addresses":[...]}]}: the cluster's; times in seconds
 *   lease     {"wanted","usual","allowed","before"}: LeaseTimes, in seconds. It replaces lease
 * and longest of the members, which are all that version 0.1.0 knows guests
 * [{"native","kind","session","runs","stray"}]: those whose processes may be here; session is
 * that under which it was claimed, 0: it was not. When runs changes the keeper looks for its
 * cgroup. A stray runs here and is another node's: it is killed paths     directories that
 * those of this node write to need      whether they need a lease watch     names of nodes of
 * which the agent wants to know whether they hold one may       the native identifier of a
 * guest that is about to start
 *
 * and the answer {"held","calm","session","out":{NODE:TIME},"trouble","may","known","idle",
 * "lease","longest","pinned","lingering"}: calm says that nothing of it is about to change;
 * trouble is why guests can't run under high availability here, or null; known, that the guest
 * that is about to start is one of these; idle, that there is no lease and nothing is left of
 * the last one. lease is the length of the present one, and longest is lease_longest(), both in
 * seconds; pinned says that the watchdog refused the wanted length; lingering are the guests
 * that have processes although the agent says that they do not run. Version 0.1.0 lacks the
 * last five. Other times are microseconds of CLOCK_BOOTTIME. Both sides pass over keys that
 * they do not know. */
#define KEEPER_PACKET_MAX (1U << 20)
