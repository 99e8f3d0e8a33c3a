/* net/plan_private - shared by the parts of the planner: plan.c edits the network itself,
 * plan_ports.c edits its ports, and plan_check.c validates options and the result. */
#pragma once

#include "backend/net/plan.h"

#include <sys/types.h>

/* Creates a network change plan with no file edits yet. Takes ownership of before and after. */
NetPlan *net_plan_new_empty(const char *network, json_t *kernel, NetManager manager,
                            NetConfig *before, NetConfig *after);
/* Runs the checks of manager.h on all networks that the plan affects. */
gboolean net_plan_check_managers(NetPlan *plan, GError **error);
void net_plan_warn(NetPlan *plan, const char *format, ...) G_GNUC_PRINTF(2, 3);
/* Edits plan->network as NET_SET does, on top of the edits that plan->after already has. */
gboolean net_plan_set_options(NetPlan *plan, const char *family, const char *const *options,
                              GError **error);
/* Fills plan->files and plan->difference from the edits. */
gboolean net_plan_collect_files(NetPlan *plan, GError **error);

/* Validates one option as the user gave it. The value may be empty. */
gboolean net_plan_check_option(NetPlan *plan, const char *option, const char *value,
                               GError **error);
gboolean net_plan_check_name(const char *name, GError **error);
/* Validates the network as plan->after defines it. */
gboolean net_plan_check_new_config(NetPlan *plan, GError **error);
gboolean net_plan_check_removal(NetPlan *plan, GError **error);
/* Returns whether the gateway is on-link for `stanza`, one of the network's in plan->after. */
gboolean net_plan_is_gateway_on_link(const NetPlan *plan, const InterfaceStanza *stanza,
                                     const char *gateway);

/* Moves the IP addresses from new ports to their bridge or bond. If the change itself
 * configures an address family (inet, inet6), the ports' addresses of that family are
 * dropped. */
gboolean net_plan_move_port_config_to_master(NetPlan *plan, gboolean inet, gboolean inet6,
                                             GError **error);
/* Does that for one link, with plan->network as the target. Returns whether it had any. */
gboolean net_plan_move_addresses(NetPlan *plan, const char *link, gboolean inet,
                                 gboolean inet6);
/* Leaves only the options of the link itself in its stanzas. */
void net_plan_strip_addresses(NetPlan *plan, const char *link);
/* Keeps a bridge accepting IPv6 router advertisements if it or a port has an address from
 * one. */
void net_plan_keep_slaac(NetPlan *plan);
/* Writes a changed MTU to the links below the network. */
void net_plan_propagate_mtu(NetPlan *plan);

/* For NET_BRIDGE: checks the NIC, and sets plan->network to the name of the new bridge. */
gboolean net_plan_choose_bridge_name(NetPlan *plan, const NetChange *change, GError **error);

/* ---- under systemd-networkd and netplan ---- */

/* Returns NET_MANAGER_NETWORKD or NET_MANAGER_NETPLAN if net_plan_new_for_networkd() can plan
 * the change for that manager, otherwise NET_MANAGER_NONE. */
NetManager net_plan_pick_netplan_or_networkd(const NetChange *change, const json_t *kernel);
NetPlan *net_plan_new_for_networkd(const NetChange *change, json_t *kernel, NetManager manager,
                                   GError **error);
/* Adds a file and its diff to the plan. A NULL text removes it; `mode` is for a new one. */
void net_plan_add_file(NetPlan *plan, const char *path, const char *text, mode_t mode);
/* Moves the addresses of the netplan device `id` to the new bridge, which plan->after describes
 * (plan_netplan.c). */
gboolean net_plan_add_netplan_bridge(NetPlan *plan, const char *id, GError **error);
