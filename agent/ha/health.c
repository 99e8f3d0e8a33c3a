/* Each guest's state in words. It follows from the store and the membership alone, so that all
 * nodes say the same. */
#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/manager_private.h"

#include <string.h>

enum { STUCK = 60 /* s */ };

static const char PROTECTED[] = "protected", UNPROTECTED[] = "unprotected",
                  RECOVERING[] = "recovering", FAILED[] = "failed", UNKNOWN[] = "unknown";

static gboolean is_lost(const HaManager *manager, const char *node)
{
    return g_hash_table_contains(cluster_part_lost(manager->agent->cluster), node);
}

static char *obstacle_at(const HaEntry *entry, const HaView *view, const HaGuest *guest,
                         guint place)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    const char *node = ha_manager_name(manager, place);
    const HaOwner *namesake = ha_entry_namesake(entry, node);
    g_autoptr(json_t) status = ha_status_read(manager, node);
    if (namesake)
        return g_strdup_printf("%s has another %s, %s/%d", node, document->name,
                               guest_kind_name(document->kind), namesake->number);
    if (!(guest->possible & 1U << place))
        return g_strdup_printf(
            "%s does not reach %s", node,
            wire_get_string(document->lacks, node,
                            guest->possible ? "its disks" : "its saved memory"));
    if (is_lost(manager, node))
        return g_strdup_printf("%s is not seen", node);
    if (json_object_get(status, "trouble"))
        return g_strdup_printf("on %s %s", node, wire_get_string(status, "trouble", ""));
    if (ha_maintenance_since(manager->agent->store, node))
        return g_strdup_printf("%s is in maintenance", node);
    return g_strdup_printf(
        view->nodes[place].takes ? "%s takes no stopped guests" : "%s is going down", node);
}

char *ha_health_obstacles(const HaEntry *entry, const HaView *view, const HaGuest *guest)
{
    GString *text = g_string_new(NULL);
    guint32 options = ha_guest_options(view, guest);
    for (guint place = 0; place < view->node_count; place++) {
        if (place == guest->node || options & 1U << place)
            continue;
        g_autofree char *obstacle = obstacle_at(entry, view, guest, place);
        g_string_append_printf(text, "%s%s", text->len ? "; " : "", obstacle);
    }
    return g_string_free(text, FALSE);
}

G_GNUC_PRINTF(3, 4)
static HaHealth verdict(const char *state, gboolean alarms, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    char *reason = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    return (HaHealth){state, reason, alarms};
}

/* Its node is lost, or can't run it. */
static HaHealth judge_stranded(const HaEntry *entry, const HaView *view, const HaGuest *guest,
                               const char *what)
{
    const char *node = entry->document->node, *state = guest->wanted ? FAILED : UNPROTECTED;
    if (view->nodes[guest->node].away == HA_RETURNS)
        return verdict(RECOVERING, FALSE, "it waits for %s, which reboots", node);
    if (view->node_count < HA_NODES_LEAST)
        return verdict(state, TRUE, "%s %s, and failover needs three nodes", node, what);
    if (guest->to < LEASE_NODES_MAX || ha_guest_options(view, guest))
        return verdict(RECOVERING, FALSE, "%s %s", node, what);
    g_autofree char *obstacles = ha_health_obstacles(entry, view, guest);
    return verdict(state, TRUE, "%s %s, and no other node can take it: %s", node, what,
                   obstacles);
}

/* What would become of it if its node were lost now. */
static HaHealth judge_protection(const HaEntry *entry, const HaView *view, HaGuest guest)
{
    guint present = 0;
    for (guint place = 0; place < view->node_count; place++)
        present += is_lost(entry->manager, ha_manager_name(entry->manager, place)) ? 0 : 1;
    guest.to = LEASE_NODES_MAX;
    guest.wanted = TRUE;
    if (!ha_guest_options(view, &guest)) {
        g_autofree char *obstacles = ha_health_obstacles(entry, view, &guest);
        return verdict(UNPROTECTED, TRUE, "no other node can take it: %s", obstacles);
    }
    if (*entry->document->risk)
        return verdict(UNPROTECTED, TRUE, "%s", entry->document->risk);
    /* The nodes that are missing have an alarm of their own. */
    if (present - 1 <= view->node_count / 2)
        return verdict(UNPROTECTED, FALSE, "the loss of one more node leaves no majority");
    return verdict(PROTECTED, FALSE, "%s", "");
}

HaHealth ha_health_judge(const HaEntry *entry, const HaView *view)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    const HaOwner *owner = ha_entry_owner(entry);
    const HaGuest guest = ha_view_guest(entry);
    const char *node = document->node;
    if (!ha_manager_is_current(manager) ||
        (!manager->members && !store_is_alone(manager->agent->store)))
        return verdict(UNKNOWN, FALSE, "%s is not in touch with a majority of the nodes",
                       manager->agent->node);
    if (guest.node == LEASE_NODES_MAX || store_is_alone(manager->agent->store))
        return verdict(
            FAILED, TRUE,
            "%s has left the cluster. Run 'gantry ha remove %s', then start it there, "
            "or elsewhere after 'gantry guest take'",
            node, document->id);
    if (is_lost(manager, node))
        return judge_stranded(entry, view, &guest, "is not seen");
    if (document->failed)
        return verdict(FAILED, TRUE, "%s. Fix that, then retry with 'gantry ha set %s'",
                       document->failure, document->id);
    if (*document->failure)
        return verdict(RECOVERING, TRUE, "%s", document->failure);
    if (view->node_count < HA_NODES_LEAST)
        return verdict(UNPROTECTED, TRUE,
                       "with two nodes it is stopped when either fails. Add a node, or run "
                       "'gantry ha remove %s'",
                       document->id);
    gboolean runs =
        ha_entry_is_here(entry) ? guest.runs : owner && guest_state_is_active(owner->state);
    if (!document->wanted || runs || *document->to)
        return judge_protection(entry, view, guest);
    g_autoptr(json_t) status = ha_status_read(manager, node);
    if (json_object_get(status, "trouble"))
        return judge_stranded(entry, view, &guest, "has no working keeper or watchdog");
    if (ha_clock_now() > entry->down + STUCK * G_TIME_SPAN_SECOND && entry->down)
        return verdict(RECOVERING, TRUE,
                       "%s has not started it for a minute: see the tasks and alarms there",
                       node);
    return verdict(RECOVERING, FALSE, "it is being started on %s", node);
}

static char *alarm_key(const HaEntry *entry)
{
    return g_strdup_printf("ha/guest/%d", entry->document->number);
}

/* Its own node, or the leader for one that can't speak. */
static gboolean is_speaker(const HaEntry *entry, const HaView *view)
{
    guint place = ha_manager_place(entry->manager, entry->document->node);
    return ha_entry_is_here(entry) ||
           (view->manages && (place == LEASE_NODES_MAX || !view->nodes[place].takes_stopped ||
                              is_lost(entry->manager, entry->document->node)));
}

void ha_health_review(HaManager *manager, const HaView *view)
{
    gboolean changed = FALSE;
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value)) {
        HaEntry *entry = value;
        const HaGuestDocument *document = entry->document;
        g_autofree char *key = alarm_key(entry);
        if (entry->adding || !is_speaker(entry, view)) {
            entry->down = 0;
            alarms_clear(manager->agent->alarms, key);
            continue;
        }
        HaHealth health = ha_health_judge(entry, view);
        /* Only a new alarm is an event, and notifies. */
        if (health.state != UNKNOWN && (!health.alarms || health.state != entry->state))
            alarms_clear(manager->agent->alarms, key);
        if (health.alarms)
            alarms_raise(manager->agent->alarms,
                         health.state == FAILED ? EVENT_ERROR : EVENT_WARNING, key,
                         document->id, "high availability: %s %s %s %s: %s", document->id,
                         document->name, health.state == FAILED ? "has" : "is", health.state,
                         health.reason);
        if (health.state != RECOVERING)
            entry->down = 0;
        else if (!entry->down)
            entry->down = ha_clock_now();
        changed |= health.state != entry->state;
        entry->state = health.state;
        g_free(health.reason);
    }
    if (changed)
        guest_table_publish_all(manager->agent->guests);
}

void ha_health_forget(const HaEntry *entry)
{
    g_autofree char *key = alarm_key(entry);
    g_autofree char *stray = g_strdup_printf("ha/stray/%d", entry->document->number);
    alarms_clear(entry->manager->agent->alarms, key);
    alarms_clear(entry->manager->agent->alarms, stray);
}
