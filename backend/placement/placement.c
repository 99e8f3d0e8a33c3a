#include "backend/placement/placement.h"

#include "backend/base/size.h"
#include "backend/base/text.h"
#include "backend/placement/rules.h"

enum { NAMED_MAX = 8 /* nodes in one explanation */ };

/* ---- choosing a node ---- */

static PlacementVerdict rate_node_by_missing_resources(const PlacementGuest *guest,
                                                       const PlacementRuleResult *result,
                                                       guint index)
{
    const PlacementMissing *gaps = &guest->gaps[index];
    gboolean copies = guest->purpose == PLACEMENT_MIGRATION;
    gboolean attended = copies || guest->purpose == PLACEMENT_RECOVERY;

    if ((gaps->disks && !copies) || (gaps->others && !attended))
        return PLACEMENT_LACKS;
    if (gaps->others)
        return PLACEMENT_INCOMPLETE;
    if (guest->tried & 1U << index)
        return PLACEMENT_TRIED;
    if (result->unfit)
        return PLACEMENT_SPLITS;
    if (gaps->unknown)
        return PLACEMENT_UNKNOWN;
    return gaps->disks ? PLACEMENT_COPIES : PLACEMENT_FITS;
}

static PlacementVerdict evaluate_node_for_guest(const PlacementNode *node,
                                                const PlacementGuest *guest,
                                                const PlacementRuleResult *result, guint index)
{
    if (guest->here & 1U << index || (guest->named && !(guest->named & 1U << index)))
        return PLACEMENT_EXCLUDED;
    if (guest->gaps[index].namesake)
        return PLACEMENT_NAMESAKE;
    if (node->lost)
        return PLACEMENT_LOST;
    if (node->unresponsive_reason)
        return PLACEMENT_SILENT;
    if (node->outdated)
        return PLACEMENT_OUTDATED;
    if (node->leaving)
        return PLACEMENT_LEAVING;
    if (node->ha_error && guest->ha)
        return PLACEMENT_HA_TROUBLE;
    if (node->maintenance && !guest->named)
        return PLACEMENT_MAINTENANCE;
    return result->violated_rule ? PLACEMENT_RULED_OUT
                                 : rate_node_by_missing_resources(guest, result, index);
}

static gboolean is_better_ranked_node(const PlacementGuest *guest, const PlacementRank *rank,
                                      const PlacementRank *than)
{
    if (rank->verdict != than->verdict)
        return rank->verdict < than->verdict;
    if (guest->gaps[rank->node].loss != guest->gaps[than->node].loss)
        return guest->gaps[rank->node].loss < guest->gaps[than->node].loss;
    if (rank->preference != than->preference)
        return rank->preference > than->preference;
    return rank->free > than->free;
}

Placement placement_choose_node(const PlacementCluster *cluster, const PlacementGuest *guest)
{
    Placement placement = {0};
    for (guint index = 0; index < cluster->count; index++) {
        const PlacementNode *node = &cluster->nodes[index];
        const PlacementRuleResult result = placement_rules_evaluate(cluster, guest, index);
        PlacementRank rank = {index, evaluate_node_for_guest(node, guest, &result, index),
                              node->memory - node->running - (guest->runs ? 0 : node->stopped),
                              result.preference};

        guint at = index;
        for (; at > 0 && is_better_ranked_node(guest, &rank, &placement.ranks[at - 1]); at--)
            placement.ranks[at] = placement.ranks[at - 1];
        placement.ranks[at] = rank;
        placement.suitable |= rank.verdict < PLACEMENT_LACKS ? 1U << index : 0;
    }

    placement.node = placement.suitable ? placement.ranks[0].node : PLACEMENT_NONE;
    return placement;
}

void placement_add_guest_to_node(PlacementCluster *cluster, const PlacementGuest *guest,
                                 guint node)
{
    int member = placement_rules_index_of_guest(cluster->rules, guest->number);
    if (member >= 0)
        cluster->at[member] = (guint8)node;
    *(guest->runs ? &cluster->nodes[node].running : &cluster->nodes[node].stopped) +=
        guest->memory;
}

int placement_compare_guests(const PlacementGuest *first, const PlacementGuest *second)
{
    if (first->priority != second->priority)
        return first->priority > second->priority ? -1 : 1;
    if (first->memory != second->memory)
        return first->memory > second->memory ? -1 : 1;
    return (first->number > second->number) - (first->number < second->number);
}

/* ---- explanations ---- */

/* Picks the verb: a node "does not reach" a specific disk, but "lacks" "a replica". */
static const char *choose_wording_for_missing_disks(const PlacementMissing *gaps)
{
    return gaps->disks_absent ? "lacks" : "does not reach";
}

char *placement_why_node_unsuitable(const PlacementCluster *cluster,
                                    const PlacementGuest *guest, const PlacementRank *rank)
{
    static const char *const plain[] = {
        [PLACEMENT_FITS] = "",
        [PLACEMENT_COPIES] = "needs a copy of the disks",
        [PLACEMENT_UNKNOWN] = "could not tell whether it has what the guest needs",
        [PLACEMENT_TRIED] = "has failed to start the guest",
        [PLACEMENT_OUTDATED] = "takes no guests until it is upgraded",
        [PLACEMENT_MAINTENANCE] = "is in maintenance",
        [PLACEMENT_LEAVING] = "is going down",
        [PLACEMENT_LOST] = "is not seen"};

    const PlacementNode *node = &cluster->nodes[rank->node];
    const PlacementMissing *gaps = &guest->gaps[rank->node];
    const PlacementRuleResult result = placement_rules_evaluate(cluster, guest, rank->node);
    g_autofree char *rule =
        result.violated_rule ? placement_rule_result_text(cluster, &result) : NULL;

    switch (rank->verdict) {
    case PLACEMENT_RULED_OUT:
        return g_strdup_printf("is ruled out, as %s", rule);
    case PLACEMENT_SPLITS:
        return g_strdup_printf("can't take %s, which is to stay with the guest",
                               result.unfit ? result.unfit->name : "another");
    case PLACEMENT_INCOMPLETE:
    case PLACEMENT_LACKS:
        if (gaps->disks && gaps->others && rank->verdict == PLACEMENT_LACKS)
            return g_strdup_printf("%s %s, and lacks %s",
                                   choose_wording_for_missing_disks(gaps), gaps->disks,
                                   gaps->others);
        return gaps->others ? g_strdup_printf("lacks %s", gaps->others)
                            : g_strdup_printf("%s %s", choose_wording_for_missing_disks(gaps),
                                              gaps->disks);
    case PLACEMENT_NAMESAKE:
        return g_strdup_printf("has another %s, %s", guest->name, gaps->namesake);
    case PLACEMENT_HA_TROUBLE:
        return g_strdup_printf("can't run guests under high availability: %s", node->ha_error);
    case PLACEMENT_SILENT:
        return g_strdup_printf("does not answer: %s", node->unresponsive_reason);
    case PLACEMENT_EXCLUDED:
        return g_strdup(guest->here & 1U << rank->node ? "has the guest" : "was not named");
    default:
        return g_strdup(plain[rank->verdict]);
    }
}

/* Appends why each node whose verdict is `from` or worse is unsuitable. Frees the GString
 * `text`, and returns its contents. */
static char *finish_text_with_unsuitable_nodes(GString *text, const PlacementCluster *cluster,
                                               const PlacementGuest *guest,
                                               const Placement *placement,
                                               PlacementVerdict from)
{
    guint count = 0;
    for (guint i = 0; i < cluster->count; i++) {
        const PlacementRank *rank = &placement->ranks[i];
        if (rank->verdict < from || rank->verdict == PLACEMENT_EXCLUDED || count++ >= NAMED_MAX)
            continue;
        g_autofree char *objection = placement_why_node_unsuitable(cluster, guest, rank);
        text_append_item(text, "; ", "%s %s", cluster->nodes[rank->node].name, objection);
    }

    if (count > NAMED_MAX)
        g_string_append_printf(text, "; and %u more", count - NAMED_MAX);
    return g_string_free(text, FALSE);
}

char *placement_describe_rejections(const PlacementCluster *cluster,
                                    const PlacementGuest *guest, const Placement *placement)
{
    return finish_text_with_unsuitable_nodes(g_string_new(NULL), cluster, guest, placement,
                                             PLACEMENT_LACKS);
}

static void explain_placement_by_free_memory(GString *text, const PlacementCluster *cluster,
                                             const PlacementGuest *guest,
                                             const PlacementRank *best)
{
    gboolean competes = cluster->count > 1 && best[1].verdict == best->verdict &&
                        best[1].preference == best->preference;
    g_autofree char *size = size_format((guint64)ABS(best->free));
    g_autofree char *needed = size_format((guint64)guest->memory);

    if (best->free < 0)
        g_string_append_printf(text, " is %sovercommitted (%s", competes ? "the least " : "",
                               size);
    else
        g_string_append_printf(text, " has %sfree memory (%s", competes ? "the most " : "",
                               size);

    if (!guest->runs && cluster->nodes[best->node].stopped)
        g_string_append(text, " if all its guests run");
    if (best->free >= 0 && best->free < guest->memory)
        g_string_append_printf(text, ", less than the guest's %s", needed);
    g_string_append_c(text, ')');
}

/* Returns the rule that made the best node win over another suitable node, or NULL. */
static const PlacementRule *find_deciding_rule(const PlacementCluster *cluster,
                                               const PlacementGuest *guest,
                                               const PlacementRank *best)
{
    for (guint i = 1; i < cluster->count && best[i].verdict == best->verdict; i++)
        if (best[i].preference < best->preference)
            return placement_rules_evaluate(cluster, guest, best->node).preferring_rule;
    return NULL;
}

char *placement_explain_choice(const PlacementCluster *cluster, const PlacementGuest *guest,
                               const Placement *placement)
{
    const PlacementRank *best = &placement->ranks[0];
    if (placement->node == PLACEMENT_NONE) {
        g_autofree char *refusals = placement_describe_rejections(cluster, guest, placement);
        return g_strdup_printf("no %snode can take it%s%s", guest->here ? "other " : "",
                               *refusals ? ": " : "", refusals);
    }

    GString *text = g_string_new(cluster->nodes[best->node].name);
    g_autofree char *objection = placement_why_node_unsuitable(cluster, guest, best);
    const PlacementRule *rule = find_deciding_rule(cluster, guest, best);

    if (guest->named == 1U << best->node)
        g_string_append(text, " was named");
    else if (cluster->count > 1 && best[1].verdict == best->verdict &&
             guest->gaps[best[1].node].loss > guest->gaps[best->node].loss)
        g_string_append(text, " has the most recent replica");
    else if (rule)
        g_string_append_printf(text, " is preferred by the rule %s", rule->name);
    else if (cluster->nodes[best->node].memory)
        explain_placement_by_free_memory(text, cluster, guest, best);
    else
        g_string_append(text, " can take it");

    if (*objection)
        g_string_append_printf(text, ", but %s", objection);
    return finish_text_with_unsuitable_nodes(text, cluster, guest, placement,
                                             best->verdict + 1);
}
