/* network/firewall - the commands of the noun firewall: those that show (firewall_show.c), and
 * those that change and confirm (firewall.c). */
#pragma once

#include "backend/wire/struct.h"
#include "tui/command/context.h"

/* clang-format off */
#define FIREWALL_TRIAL(X) \
    X(BOOLEAN, trial, .help = "leave a change to node rules unconfirmed, for 'gantry firewall confirm'")
#define FIREWALL_FILES(X) \
    X(STRINGS, files, true, 1, 4096, \
      .help = "cluster.fw, host.fw or VMID.fw, or directories with such files") \
    X(STRING, target, false, 1, 140, .help = "the target of a single file's rules; default: from the file name") \
    X(BOOLEAN, plan, .help = "only check the files, and show whose rules they would replace") \
    FIREWALL_TRIAL(X)
WIRE_STRUCT(FirewallArguments, firewall_arguments, FIREWALL_FILES)

#define FIREWALL_FOLLOW(X) X(BOOLEAN, follow, .help = "keep printing dropped packets until interrupted")
WIRE_STRUCT(FollowArguments, follow_arguments, FIREWALL_FOLLOW)
/* clang-format on */

CommandFunction command_firewall_change, command_firewall_edit, command_firewall_import,
    command_firewall_confirm;
CommandFunction command_firewall_rules, command_firewall_show, command_firewall_check,
    command_firewall_drops;

/* Returns the session with that cluster node if it is reachable, else the command's own. */
Connection *firewall_get_node_rpc_connection(const CommandContext *cmd, const char *node,
                                             GError **error);
/* Returns TRUE if the node's firewall is enabled; FALSE also if unknown. */
gboolean firewall_is_enabled_on_node(const CommandContext *cmd, Connection *connection);
/* A newly joined node gets the cluster's firewall rules, which nobody has confirmed for it.
 * Checks that it is still reachable, as after a rule change, and reports its firewall's state.
 * filtered: its firewall was enabled before the join. */
void firewall_check_access_after_join(const CommandContext *cmd, Connection *member,
                                      Connection *connection, gboolean filtered);
/* Returns firewall.list for a target (NULL: the cluster), without hit counts. */
json_t *firewall_fetch_rules(const CommandContext *cmd, const char *target, GError **error);
