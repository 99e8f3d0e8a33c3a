/* guest/supervisor - what guests ask of whoever keeps some of them running.
 *
 * Agent.supervisor is high availability's (agent/ha/supervisor.h), which is built on guests and
 * their tasks. Every function may be called before it has started.
 */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/local/task_info.h"

typedef struct GuestSupervisor {
    gboolean (*has)(const Agent *agent, const Guest *guest);
    /* For the guest's field `ha`; NULL: it is not supervised. */
    const char *(*state)(const Agent *agent, const Guest *guest);
    /* It is supervised, and is to run. */
    gboolean (*wants)(const Agent *agent, const Guest *guest);
    /* What this node has of it was left behind: it is another node's by now. */
    gboolean (*hides)(const Agent *agent, const Guest *guest);
    /* The same of a guest that has no number yet, which the supervisor then removes. */
    gboolean (*takes_leftover)(Agent *agent, const GuestSummary *summary);
    /* Whether it may be deleted or renamed; WIRE_ERROR_STATE. */
    gboolean (*lets_go)(const Agent *agent, const Guest *guest, GError **error);
    /* Whether the rules let this node take the guest of a lost one; WIRE_ERROR_STATE. */
    gboolean (*lets_take)(const Agent *agent, const char *id, GError **error);
    /* Somebody's task starts (run) or stops a guest, or has ended. */
    void (*power_task)(Agent *agent, const TaskInfo *info, gboolean run);
    /* The node shuts down or restarts: nothing is started any more. */
    gboolean (*node_is_leaving)(void);
} GuestSupervisor;
