/* net/manager - which program configures this node's links.
 *
 * Gantry edits interfaces(5) files, which ifupdown or ifupdown2 applies. A link that
 * systemd-networkd, NetworkManager or netplan manages is never touched: two managers would undo
 * each other's work. Reads /run, /proc and /etc; blocks.
 */
#pragma once

#include "backend/net/config.h"

#include <jansson.h>

typedef enum { NET_MANAGER_NONE, NET_MANAGER_IFUPDOWN, NET_MANAGER_IFUPDOWN2 } NetManager;

/* The one that is installed. Only searches PATH. */
NetManager net_manager_find(void);
/* Its package; NULL for none. */
const char *net_manager_name(NetManager manager);

/* WIRE_ERROR_UNAVAILABLE, with how to proceed, if another program manages that link. kernel: a
 * state of kernel.h. */
gboolean net_manager_check_link(const json_t *kernel, const char *name, GError **error);
/* The node's configuration. WIRE_ERROR_UNAVAILABLE if it defines no network but lo while
 * another program manages links, or if nothing is installed that applies it. */
NetConfig *net_manager_load(const json_t *kernel, GError **error);
/* WIRE_ERROR_UNAVAILABLE, with the package to install, if the manager would skip a part of that
 * network's stanzas, or lacks a program for it. */
gboolean net_manager_check_support(NetManager manager, const NetConfig *config,
                                   const char *name, GError **error);
/* The same for a DHCP client, if the network needs one. */
gboolean net_manager_check_dhcp(NetManager manager, const NetConfig *config, const char *name,
                                GError **error);
