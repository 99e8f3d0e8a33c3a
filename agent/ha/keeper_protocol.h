/* ha/keeper_protocol - the keeper's requests and replies as structs. backend/ha/keeper.h
 * describes their members. */
#pragma once

#include "backend/wire/struct.h"

/* clang-format off */
/* The agent's request to gantry-keeper, the watchdog daemon, which saves it in the file
 * KEEPER_TOLD, adding cgroups (native ID -> KeeperCgroup), devices, the watchdogs in use, and
 * device, the primary among them (keeper/fence.h). */
#define KEEPER_REQUEST(X)                                                                      \
    X(JSON, members) X(JSON, lease) X(JSON, guests) X(JSON, paths) X(JSON, watch)              \
    X(BOOLEAN, need) X(STRING, may) X(INTEGER, sole) X(INTEGER, hold) X(JSON, cgroups)         \
    X(STRING, device) X(STRINGS, devices)
WIRE_STRUCT(KeeperRequest, keeper_request, KEEPER_REQUEST)
#define KEEPER_MEMBERS(X)                                                                      \
    X(INTEGER, version) X(INTEGER, port) X(TEXT, own) X(TEXT, authkey)                         \
    X(STRING, watchdog) X(BOOLEAN, pair) X(JSON, nodes)
WIRE_STRUCT(KeeperMembers, keeper_members, KEEPER_MEMBERS)
#define KEEPER_NODE(X) X(INTEGER, id) X(TEXT, name) X(JSON, addresses)
WIRE_STRUCT(KeeperNode, keeper_node, KEEPER_NODE)
#define KEEPER_TIMES(X)                                                                        \
    X(INTEGER, wanted) X(INTEGER, usual) X(INTEGER, allowed) X(INTEGER, before)
WIRE_STRUCT(KeeperTimes, keeper_times, KEEPER_TIMES)
#define KEEPER_LISTED_GUEST(X)                                                                 \
    X(TEXT, native) X(TEXT, kind) X(INTEGER, session) X(BOOLEAN, runs) X(BOOLEAN, stray)
WIRE_STRUCT(KeeperListedGuest, keeper_listed_guest, KEEPER_LISTED_GUEST)
#define KEEPER_CGROUP(X) X(STRING, path) X(INTEGER, inode)
WIRE_STRUCT(KeeperCgroup, keeper_cgroup, KEEPER_CGROUP)
#define KEEPER_REPLY(X)                                                                        \
    X(BOOLEAN, held) X(BOOLEAN, calm) X(BOOLEAN, idle) X(BOOLEAN, pinned) X(INTEGER, session)  \
    X(INTEGER, lease) X(INTEGER, longest) X(STRING, trouble) X(STRINGS, lingering)             \
    X(JSON, out) X(JSON, standing) X(JSON, watchdogs)
WIRE_STRUCT(KeeperReply, keeper_reply, KEEPER_REPLY)
#define KEEPER_WATCHDOG(X)                                                                     \
    X(STRING, device) X(STRING, identity) X(STRING, state) X(BOOLEAN, punctual)                \
    X(STRING, problem)
WIRE_STRUCT(KeeperWatchdog, keeper_watchdog, KEEPER_WATCHDOG)
/* clang-format on */
