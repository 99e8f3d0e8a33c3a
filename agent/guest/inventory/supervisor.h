/* inventory/supervisor - the interface from the guest modules to the component that keeps
 * guests running.
 *
 * HA provides Agent.supervisor (agent/ha/supervisor.h), and itself depends on guests and their
 * tasks. Every function may be called before HA has started. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/local/task_info.h"

typedef struct GuestSupervisor {
    gboolean (*has)(const Agent *agent, const Guest *guest);
    /* Returns the guest's field `ha`, or NULL if it is not supervised. */
    const char *(*state)(const Agent *agent, const Guest *guest);
    /* Returns TRUE if the guest is under HA and should be running. */
    gboolean (*wants)(const Agent *agent, const Guest *guest);
    /* The local guest is a stale copy of one that now belongs to another node. */
    gboolean (*hides)(const Agent *agent, const Guest *guest);
    /* Fails with WIRE_ERROR_STATE unless the guest may be deleted or renamed. */
    gboolean (*lets_go)(const Agent *agent, const Guest *guest, GError **error);
    /* Checks that the rules let this node take over a failed node's guest; WIRE_ERROR_STATE. */
    gboolean (*lets_take)(const Agent *agent, const char *id, GError **error);
    /* Called when a user's task to start (run is TRUE) or stop a guest begins, and when it
     * ends. */
    void (*power_task)(Agent *agent, const TaskInfo *info, gboolean run);
    /* Whether the node is shutting down or rebooting, so that no guest may start. */
    gboolean (*node_is_leaving)(void);
    /* Whether another node is known to hold no lease, so that it runs no HA guest. */
    gboolean (*has_fenced)(const Agent *agent, const char *node);
    /* Returns when an offline node announced its shutdown, by that node's clock; or 0. */
    gint64 (*away_since)(const Agent *agent, const char *node);
} GuestSupervisor;
