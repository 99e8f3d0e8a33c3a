/* cluster/invite - cluster invite and cluster enter: joining with a one-time code, without SSH
 * access to both machines. The agents do the exchange (backend/peer/invitation.h). */
#pragma once

#include "tui/command/context.h"
#include "tui/command/extra_parameters.h"

/* clang-format off */
#define INVITE(X) X(BOOLEAN, withdraw, .help = "withdraw the node's open invitation")
WIRE_STRUCT(InviteArguments, invite_arguments, INVITE)

#define ENTER(X) \
    X(STRING, member, true, 1, 253, .help = "the address that is shown with the code") \
    X(STRING, code, false, 1, 256, \
      .help = "the code; default: it is asked for, or read from standard input") \
    X(STRING, link0, false, 1, 253, \
      .help = "the node's address on the first link; default: chosen from its networks") \
    X(STRING, link1, false, 1, 253, .help = "the node's address on a second link")
WIRE_STRUCT(EnterArguments, enter_arguments, ENTER)
/* clang-format on */

CommandFunction command_cluster_invite, command_cluster_join_with_code;

/* join.c: makes the checks of cluster join, and shows its plan. offer: the result of
 * cluster.invitation. addresses gets the joining node's link addresses, of which the second may
 * be NULL; the caller frees them. */
gboolean join_show_plan_for_invitation(const CommandContext *cmd, const json_t *offer,
                                       Connection *joiner, char *addresses[2], GError **error);
/* member_api: a member's api.status, or NULL if it is unknown. */
void join_warn_if_api_is_off(const CommandContext *cmd, const json_t *member_api,
                             Connection *joiner);
