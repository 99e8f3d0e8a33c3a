/* net/plan - what a change of a network would write into the interfaces files.
 *
 * A change is whole: a NIC that becomes a port hands its addresses, routes and MAC address to
 * the bridge or bond, an MTU is written to the ports too, and each address goes into a stanza
 * of its family. What cannot work is refused; what may be intended but looks wrong is a
 * warning.
 */
#pragma once

#include "backend/net/config.h"
#include "backend/net/manager.h"

typedef enum { NET_SET, NET_ADD, NET_REMOVE, NET_BRIDGE } NetAction;

typedef struct {
    NetAction action;
    const char *network;        /* vmbr0; for NET_BRIDGE the NIC */
    const char *bridge;         /* for NET_BRIDGE its name; NULL: the first free vmbrN */
    const char *family;         /* inet, inet6; NULL: by the value, else the first stanza's */
    const char *const *options; /* "mtu=9000"; "mtu=" removes it; a repeated one gets a line for
                                 * each value. "method=dhcp" is for the iface line */
} NetChange;

typedef struct {
    char *network; /* the one that is changed; for NET_BRIDGE the bridge */
    NetManager manager;
    json_t *kernel; /* the state that it was planned for: kernel.h */
    NetConfig *before, *after;
    GPtrArray *files;    /* of NetFile: those that differ, as they shall be */
    GString *difference; /* of all, as from interfaces_difference() */
    GPtrArray *warnings; /* of char *: sentences */
} NetPlan;

/* For this node as it is now; blocks. WIRE_ERROR_NOT_FOUND; WIRE_ERROR_PARAMS; WIRE_ERROR_STATE
 * when nothing would change, the network exists already, or something is built on one that is
 * to be removed; WIRE_ERROR_UNAVAILABLE as in manager.h. */
NetPlan *net_plan_new(const NetChange *change, GError **error);
/* The same for a given node, without the checks of manager.h. Pure. */
NetPlan *net_plan_for(const NetChange *change, const NetConfig *config, json_t *kernel,
                      NetManager manager, GError **error);
void net_plan_free(NetPlan *plan);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetPlan, net_plan_free)
