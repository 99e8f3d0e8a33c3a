/* Monitors the placement rules on the leader: starts rule.mend, and raises alarms for
 * violations that it cannot fix. */
#include "agent/cluster/cluster.h"
#include "agent/cluster/store/store.h"
#include "agent/core/alarms.h"
#include "agent/ha/facts.h"
#include "agent/ha/freeze.h"
#include "agent/ha/placement/rules.h"
#include "agent/store/document.h"
#include "backend/placement/answer.h"
#include "backend/wire/params/cluster.h"

enum {              /* seconds */
       SETTLE = 10, /* delay before a repair, in case a node returns or more changes follow */
       QUIET = 3,   /* delay after a migration, since a drain may be about to start the next */
       PAUSE_MIN = 30,
       PAUSE_MAX = 3600
};

struct HaRuleRepair {
    const HaPlacer *placer;
    char *situation;    /* fingerprint of the rule violations and node states; or NULL */
    gint64 due, pause;  /* time of the next repair attempt, and the current backoff */
    char *why;          /* why the last repair left violations; NULL: no repair has ended yet */
    gboolean is_asking; /* awaiting the plan that fixes rule violations, or rule.mend's reply */
};

HaRuleRepair *ha_rule_repair_new(const HaPlacer *placer)
{
    HaRuleRepair *repair = g_new(HaRuleRepair, 1);
    *repair = (HaRuleRepair){placer};
    return repair;
}

void ha_rule_repair_free(HaRuleRepair *repair)
{
    g_free(repair->situation);
    g_free(repair->why);
    g_free(repair);
}

void ha_rule_repair_save_error(HaRuleRepair *repair, const TaskInfo *info)
{
    const char *reason = info->error;
    JSON_EACH (row, json_object_get(info->result, "guests"))
        reason = reason ? reason : wire_get_string(row, "error", NULL);
    if (reason)
        text_replace_with_copy(&repair->why, reason);
}

static void on_placement_rule_repair_begun(const json_t *result, const GError *error,
                                           gpointer user)
{
    HaRuleRepair *repair = user;
    repair->is_asking = FALSE;
    if (error)
        text_replace_with_copy(&repair->why, error->message);
}

/* Starts the rule.mend task only if the plan has a feasible migration; otherwise every failed
 * attempt would notify users. */
static void on_repair_planned(const json_t *result, const GError *error, gpointer user)
{
    HaRuleRepair *repair = user;
    g_autoptr(GString) why = g_string_new(NULL);
    JSON_EACH (row, json_object_get(result, "moves")) {
        const PlacementMoveRow move = placement_move_row(row);
        if (move.node) {
            request_dispatch_as_agent(repair->placer->agent, "ha", "rule.mend", json_object(),
                                      on_placement_rule_repair_begun, repair);
            return;
        }
        text_append_item(why, ". ", "%s can't move: %s", move.name, move.reason);
    }

    if (why->len)
        text_replace_with_copy(&repair->why, why->str);
    on_placement_rule_repair_begun(NULL, error, repair);
}

static void update_ha_rule_violation_alarms(HaRuleRepair *repair,
                                            const PlacementCluster *cluster, const char *reason)
{
    const Agent *agent = repair->placer->agent;
    AlarmList *list = alarm_list_new();

    PTR_EACH (const PlacementRule, rule, cluster->rules ? cluster->rules->rules : NULL) {
        gboolean is_hard;
        g_autofree char *breach = placement_rule_describe_violation(cluster, rule, &is_hard);
        if (!is_hard)
            continue;

        if (reason)
            alarm_list_add(list, EVENT_WARNING, PROBLEM_HA_RULE, rule->name, agent->node,
                           "the placement rule %s is violated: %s. Not all violations could be "
                           "resolved: %s. See 'gantry rule mend --plan'",
                           rule->name, breach, reason);
        else
            alarm_list_keep(list, PROBLEM_HA_RULE, rule->name);
    }
    alarms_replace(agent->alarms, repair, list);
}

/* Returns a summary of the violations and node states, or NULL if no guest needs to move. */
static char *rule_violations_fingerprint(const HaPlacer *placer,
                                         const PlacementCluster *cluster)
{
    g_autoptr(GString) text = g_string_new(NULL);
    PTR_EACH (const PlacementRule, rule, cluster->rules ? cluster->rules->rules : NULL) {
        gboolean is_hard;
        g_autofree char *breach = placement_rule_describe_violation(cluster, rule, &is_hard);
        if (breach && (is_hard || rule->failback))
            g_string_append(text, breach);
    }
    if (!cluster->rules || !text->len)
        return NULL;

    for (guint i = 0; i < cluster->count; i++) {
        const PlacementNode *node = &cluster->nodes[i];
        g_string_append_printf(text, " %d%d%d%d", node->lost, node->leaving, node->maintenance,
                               node->ha_error != NULL);
    }
    for (guint i = 0; i < cluster->rules->members->len; i++)
        g_string_append_printf(text, " %d", cluster->at[i]);
    return g_strdup_printf("%s %" G_GUINT64_FORMAT, text->str,
                           document_get_store_revision(placer->agent->store, HA_RULES_PATH));
}

void ha_rule_repair_poll(HaRuleRepair *repair)
{
    const HaPlacer *placer = repair->placer;
    Agent *agent = placer->agent;
    PlacementCluster cluster = {0};
    gint64 now = ha_clock_now();

    if (ha_members_get_list(placer->members) && store_get(agent->store, HA_RULES_PATH) &&
        ha_store_is_current(agent) &&
        cluster_store_is_leader(cluster_manager_get_store(agent->cluster))) {
        ha_rules_prune(placer);
        ha_placement_build_cluster_input(placer, &cluster);
    }

    g_autofree char *situation = rule_violations_fingerprint(placer, &cluster);
    /* Ignore changes during a migration: a failing one briefly shows its guest on the target.
     * That must not reset the backoff, as each attempt restarts a container. */
    const gboolean is_migrating =
        cluster.rules && ha_find_node_with_running_migration(agent, placer->members, TRUE);
    if (!is_migrating && g_strcmp0(situation, repair->situation) != 0) {
        text_replace_with_copy(&repair->situation, situation);
        repair->due = now + SETTLE * G_TIME_SPAN_SECOND;
        repair->pause = PAUSE_MIN * G_TIME_SPAN_SECOND;
        text_replace_with_copy(&repair->why, NULL);
    }

    gboolean is_frozen = situation && ha_freeze_end_time(agent->store);
    update_ha_rule_violation_alarms(repair, &cluster,
                                    is_frozen ? "high availability is frozen" : repair->why);

    if (!situation || repair->is_asking)
        return;
    if (is_frozen || is_migrating)
        repair->due = MAX(repair->due, now + QUIET * G_TIME_SPAN_SECOND);
    if (now < repair->due)
        return;

    repair->due = now + repair->pause;
    repair->pause = MIN(2 * repair->pause, PAUSE_MAX * G_TIME_SPAN_SECOND);
    repair->is_asking = TRUE;
    request_dispatch_as_agent(agent, "ha", "cluster.moves",
                              cluster_moves_params_json(&(ClusterMovesParams){.aim = "mend"}),
                              on_repair_planned, repair);
}
