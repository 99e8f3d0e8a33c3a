#include "agent/cluster/events.h"

#include "backend/base/each.h"
#include "backend/base/text.h"

/* Returns the members' names, comma-separated; every member produces the same text. */
static char *format_member_names(const MembershipView *view)
{
    GString *names = g_string_new(NULL);
    PTR_EACH (const MembershipNode, node, view->nodes)
        if (node->member)
            text_append_item(names, ", ", "%s", node->name);
    return g_string_free(names, FALSE);
}

static EventSeverity cluster_event_severity(const ClusterEventContext *change)
{
    return change->under_way ? EVENT_INFO : EVENT_ERROR;
}

/* A joining node's vote counts before the node is online, so losing quorum during a requested
 * change is not an error. */
static void log_quorum_change(EventLog *log, const MembershipView *before,
                              const MembershipView *now, const ClusterEventContext *change)
{
    g_autofree char *names = format_member_names(now);
    if (before->quorate && !now->quorate)
        event_log_add(log, cluster_event_severity(change), CLUSTER_EVENTS_OBJECT, change->who,
                      "quorum is lost: %s with %u of %u votes", names, now->total,
                      now->expected);
    else if (!before->quorate && now->quorate)
        event_log_add(log, EVENT_INFO, CLUSTER_EVENTS_OBJECT, NULL,
                      "quorum is back: %s with %u of %u votes", names, now->total,
                      now->expected);
}

static EventSeverity node_loss_severity(const ClusterEventContext *change, const char *name)
{
    g_autoptr(CorosyncNode) configured =
        change->conf ? corosync_conf_find_node(change->conf, name) : NULL;
    return change->conf && !configured ? EVENT_INFO : cluster_event_severity(change);
}

/* "Joined" and "left" refer to the configuration; "lost" and "back" to the live membership. */
static void log_node_changes(EventLog *log, const MembershipView *before,
                             const MembershipView *now, const ClusterEventContext *change)
{
    /* A node that joins or rejoins sees all the other nodes appear at once. */
    gboolean has_just_joined =
        membership_view_count_members(before) <= 1 && membership_view_count_members(now) > 1;

    PTR_EACH (const MembershipNode, node, now->nodes) {
        const char *name = node->name;
        const MembershipNode *old = membership_view_find_by_name(before, name);
        if (!*name)
            continue;
        if (!old)
            event_log_add(log, EVENT_INFO, name, change->who, "%s joined the cluster", name);
        else if (old->member && !node->member)
            event_log_add(log, node_loss_severity(change, name), name, NULL,
                          "%s is lost from the cluster", name);
        else if (!old->member && node->member && !has_just_joined)
            event_log_add(log, EVENT_INFO, name, NULL, "%s is back in the cluster", name);
    }

    PTR_EACH (const MembershipNode, node, before->nodes)
        if (*node->name && !membership_view_find_by_name(now, node->name))
            event_log_add(log, EVENT_INFO, node->name, change->who, "%s left the cluster",
                          node->name);
}

/* A corosync link counts as down only while another link to the node is up. If none is up, the
 * node itself is about to be reported as lost. */
static gboolean is_link_down(const MembershipNode *node, guint number)
{
    gboolean is_down = FALSE, any_up = FALSE;
    ARRAY_EACH (const MembershipLink, link, node->links) {
        is_down |= link->link == number && !link->connected;
        any_up |= link->connected;
    }
    return node->member && is_down && any_up;
}

static void log_link_changes(EventLog *log, const MembershipView *before,
                             const MembershipView *now)
{
    PTR_EACH (const MembershipNode, node, now->nodes) {
        const MembershipNode *old = membership_view_find_by_name(before, node->name);
        ARRAY_EACH (const MembershipLink, link, *node->name && old ? node->links : NULL) {
            gboolean was = is_link_down(old, link->link), is = is_link_down(node, link->link);
            if (is && !was)
                event_log_add(log, EVENT_WARNING, node->name, NULL,
                              "link %u of the cluster to %s (%s) is down", link->link,
                              node->name, link->address);
            else if (was && !is && link->connected)
                event_log_add(log, EVENT_INFO, node->name, NULL,
                              "link %u of the cluster to %s (%s) is up again", link->link,
                              node->name, link->address);
        }
    }
}

void cluster_events_log_changes(EventLog *log, const MembershipView *before,
                                const MembershipView *now, const ClusterEventContext *change)
{
    if (!before || !now)
        return;
    log_node_changes(log, before, now, change);
    log_quorum_change(log, before, now, change);
    log_link_changes(log, before, now);
}
