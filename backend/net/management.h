/* net/management - the network over which a node is reached, as one thing from the cable up:
 *
 *     ports -> a bond, if there are several -> a bridge -> a VLAN, if there is a tag
 *
 * The last link has the address. The VLAN is above the bridge so that a tag does not move the
 * guests; a node that has its VLAN below the bridge keeps it there. */
#pragma once

#include "backend/net/plan.h"

/* The links of the management network. A name is NULL if there is no such link. */
typedef struct {
    char *network; /* has the address */
    char *bridge, *bond, *vlan;
    char *tag;
    GStrv ports;        /* never NULL */
    const char *family; /* of the address: inet, unless the network has only inet6 */
} NetManagement;

/* Finds the network with the default route, else the first with an address, else the first
 * bridge with a port. Never returns NULL. Pure. */
NetManagement *net_management_find(const NetConfig *config, const json_t *kernel);
void net_management_free(NetManagement *management);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetManagement, net_management_free)

/* Returns whether a link of a kernel state is an Ethernet port of the node, not of a guest. */
gboolean net_link_is_port(const NetConfig *config, const json_t *link);
/* Returns the port's own MAC address, which a bond hides. Borrowed. */
const char *net_port_mac_address(const json_t *link);
/* Returns the other network that uses the port (borrowed), or NULL if the port is available. */
const char *net_management_find_port_user(const NetManagement *management,
                                          const NetConfig *config, const json_t *link);

#define NET_SETUP_NONE "none"

/* A change of the management network. NULL keeps a setting. Lists are separated by commas or
 * spaces. */
typedef struct {
    const char *ports;                  /* names or MAC addresses */
    const char *bond;                   /* the mode */
    const char *vlan;                   /* the tag; "0" for none */
    const char *address;                /* with a prefix length, or "dhcp" */
    const char *gateway, *dns, *search; /* or NET_SETUP_NONE */
} NetSetup;

/* Checks the syntax. Fails with WIRE_ERROR_PARAMS, whose field is the member's name. Pure. */
gboolean net_setup_check(const NetSetup *setup, GError **error);
/* Plans the change, with the resolver's files. Blocks, and fails like net_plan_new(). */
NetPlan *net_setup_plan(const NetSetup *setup, GError **error);
/* Plans only the interfaces files, for a given state. The plan may have no files. Pure. */
NetPlan *net_setup_plan_for_state(const NetSetup *setup, const NetConfig *config,
                                  json_t *kernel, NetManager manager, GError **error);
