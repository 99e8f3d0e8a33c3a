/* ha/keeper - `gantry-keeper`: maintains this node's lease and kills HA guests without one.
 *
 * A small process separate from the agent, started by init. It drives the state machine in
 * backend/ha/lease.h: it exchanges encrypted datagrams with the other nodes' keepers on all
 * cluster links, feeds the watchdog while the lease is renewed, and kills the processes of HA
 * guests when it is not. It needs no disk, store, libvirt or agent for that. Its memory is
 * locked, and it is scheduled ahead of all processes without real-time priority.
 *
 * The state sent by the agent (ha/keeper_client.h) is saved in KEEPER_DIRECTORY, which is in
 * memory, so a keeper that was killed resumes where it stopped. */
#pragma once

#define KEEPER_DIRECTORY "/run/gantry-keeper"
#define KEEPER_SOCKET    KEEPER_DIRECTORY "/socket"
#define KEEPER_TOLD      KEEPER_DIRECTORY "/told" /* the state last sent by the agent */

/* The protocol is JSON packets on a SOCK_SEQPACKET socket, one reply per request. Both sides
 * ignore unknown keys. Times are microseconds of CLOCK_BOOTTIME unless stated otherwise. A
 * request has any of
 *
 *    members   {"version","own","port","authkey","watchdog","pair",
 *              "nodes":[{"id","name","addresses":[...]}]}: cluster settings
 *    lease     {"wanted","usual","allowed","before"}: LeaseTimes, in seconds
 *    guests    [{"native","kind","session","runs","stray"}]: guests that may have processes
 *              here. session: the session of the claim, or 0. When runs changes, the keeper
 *              looks up the cgroup. A stray runs here but belongs elsewhere, and is killed
 *    paths     directories that this node's guests write to
 *    need      whether these guests need a lease
 *    watch     names of the nodes whose lease state the agent wants to know
 *
 * and these, which apply once and are not saved in KEEPER_TOLD:
 *
 *    may       the native identifier of a guest that is about to start
 *    sole      a version of members: if it is current, this node becomes the only voter
 *              of its two-node cluster (LEASE_SOLE)
 *    hold      the time until which this node may renew its own lease (LEASE_HOLD)
 *
 * The reply has the following keys.
 *
 *    held, session   whether this node holds a lease, and the lease's session number
 *    calm      no lease is about to change: lease_is_in_steady_state()
 *    out       {NODE:TIME}: lease_node_fenced_time()
 *    trouble   why HA guests cannot run here, or null
 *    may, known   whether the guest in the request may start, and is listed in `guests`
 *    idle      there is no lease, and the last one has fully ended
 *    lease, longest   the length of the current lease, and lease_max_duration(), in seconds
 *    pinned    the watchdog refused the wanted length
 *    watchdogs   [{"device","identity","state","punctual","problem"}], as in ha.list
 *    lingering   guests that have processes although the agent reports them as stopped
 *    standing  {"version","settled","paired","unanswered","sole","hold","time"}:
 *              LeaseStatus, under that version of members */
#define KEEPER_PACKET_MAX (1U << 20)
