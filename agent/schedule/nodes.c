#include "agent/schedule/nodes.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/store/store.h"
#include "agent/guest/inventory/guests.h"
#include "agent/rpc/roles.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/params/results.h"
#include "backend/wire/task.h"

#include <string.h>

gboolean schedule_runs_on_any_node(const ScheduleDocument *schedule)
{
    if (g_strcmp0(schedule->node, SCHEDULE_ANY_NODE) != 0 || !schedule->method)
        return FALSE;

    const WireMethod *method = wire_method_find(schedule->method);
    return method && method->cluster_wide;
}

const char *schedule_followed_guest(const ScheduleDocument *schedule)
{
    return schedule->node ? NULL : scheduled_params(schedule->params).guest;
}

GPtrArray *schedule_list_nodes(const Agent *agent, const ScheduleDocument *schedule)
{
    const CorosyncText *conf = cluster_manager_corosync_conf(agent->cluster);
    const char *node = schedule->node;
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

    if (schedule_followed_guest(schedule) || schedule_runs_on_any_node(schedule))
        return names;
    if (node || !conf) {
        g_ptr_array_add(names, g_strdup(node ? node : agent->node));
        return names;
    }

    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(conf);
    PTR_EACH (const CorosyncNode, member, nodes)
        g_ptr_array_add(names, g_strdup(member->name));
    return names;
}

/* The store also has the guests of a node whose driver is down. */
static gboolean may_cluster_have_guest(const Agent *agent, const char *word)
{
    if (g_hash_table_size(cluster_manager_lost_nodes(agent->cluster)) > 0)
        return TRUE;

    g_autoptr(json_t) warnings = guest_table_warnings(agent->guests);
    if (json_array_size(warnings) > 0)
        return TRUE;

    g_autofree char *folded = wire_normalize_and_casefold_name(word);
    guint64 number = 0;
    (void)g_ascii_string_to_unsigned(word, 10, 1, G_MAXINT, &number, NULL);

    g_autoptr(json_t) guests = guest_table_list_cluster_guests(agent->guests, NULL);
    WIRE_EACH (cluster_guest_item, guest, guests) {
        if (g_str_equal(guest.id, word) || guest_number_in_id(guest.id) == (int)number)
            return TRUE;

        g_autofree char *name = wire_normalize_and_casefold_name(guest.name);
        if (g_strcmp0(name, folded) == 0)
            return TRUE;
    }
    return FALSE;
}

gboolean schedule_runs_on_this_node(const Agent *agent, const ScheduleDocument *schedule)
{
    const char *node = schedule->node;
    const char *guest = schedule_followed_guest(schedule);
    if (schedule_runs_on_any_node(schedule))
        return cluster_store_is_leader(cluster_manager_get_store(agent->cluster));
    if (node)
        return strcmp(node, agent->node) == 0;
    if (!guest)
        return TRUE;

    g_autoptr(GError) error = NULL;
    if (guest_table_resolve(agent->guests, guest, &error))
        return TRUE;

    /* If the name is ambiguous, or no node has the guest, run anyway: the failure is then
     * reported, while a skipped run would go unnoticed. */
    if (wire_error_code(error) == WIRE_ERROR_AMBIGUOUS)
        return TRUE;
    if (!cluster_store_is_leader(cluster_manager_get_store(agent->cluster)))
        return FALSE;
    return !may_cluster_have_guest(agent, guest);
}

double schedule_guest_creation_time(const Agent *agent, const ScheduleDocument *schedule)
{
    const Guest *guest =
        guest_table_resolve(agent->guests, schedule_followed_guest(schedule), NULL);
    if (!guest)
        return 0;

    g_autoptr(json_t) document = roles_read_guest_document(agent->store, guest->id);
    return wire_get_number(document, "created", 0);
}

/* A node still busy with an earlier run counts as having started, since it reports skipped runs
 * itself. It must be online: a node that died during a run leaves its state "running". */
static gboolean has_node_started(const Agent *agent, gint64 due, const char *node,
                                 const json_t *run)
{
    const MembershipView *view =
        membership_get_view(cluster_manager_membership(agent->cluster));
    const MembershipNode *seen = view ? membership_view_find_by_name(view, node) : NULL;
    return schedule_run(run).began >= due ||
           (seen && seen->member && task_state_of(run) == TASK_RUNNING);
}

char *schedule_describe_overdue_nodes(const Agent *agent, const ScheduleDocument *schedule,
                                      const json_t *runs, gint64 due)
{
    g_autoptr(GPtrArray) nodes = schedule_list_nodes(agent, schedule);
    g_autoptr(GString) names = g_string_new(NULL);
    PTR_EACH (const char, node, nodes)
        if (strcmp(node, agent->node) != 0 &&
            !has_node_started(agent, due, node, json_object_get(runs, node)))
            text_append_item(names, ", ", "%s", node);
    if (nodes->len)
        return names->len ? g_strdup_printf("on %s: check that the node and its agent are up",
                                            names->str)
                          : NULL;

    JSON_MEMBERS (node, run, runs)
        if (has_node_started(agent, due, node, run))
            return NULL;
    return g_strdup_printf(
        "on any node: check that the guest %s exists and that its node is up",
        schedule_followed_guest(schedule));
}
