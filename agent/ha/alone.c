#include "agent/ha/alone.h"

#include "agent/cluster/cluster.h"
#include "agent/core/events.h"
#include "agent/ha/facts.h"
#include "agent/ha/freeze.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/corosync/quorum_device.h"
#include "backend/ha/alone.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#define PAIR_PATH "ha/pair"

#define PAIR(X) X(INTEGER, version) X(STRING, sole)
WIRE_STRUCT(Pair, pair, PAIR)

#define HOLD(X) X(INTEGER, seconds) X(INTEGER, until)
WIRE_STRUCT(Hold, hold, HOLD)

/* Part of the reply of the keeper (the HA watchdog process): see backend/ha/keeper.h. */
#define STANDING(X)                                                                            \
    X(INTEGER, version)                                                                        \
    X(BOOLEAN, settled)                                                                        \
    X(BOOLEAN, paired) X(BOOLEAN, unanswered) X(BOOLEAN, sole) X(INTEGER, hold) X(INTEGER, time)
WIRE_STRUCT(Standing, standing, STANDING)

/* Another node's ha/hold document: how long that node may keep its HA lease without a majority,
 * counted from when this node read the document. */
typedef struct {
    guint64 revision;
    gint64 end;
    gboolean has_span;
} CachedHold;

struct HaAlone {
    const Agent *agent;
    const HaMembers *members;
    void (*on_grant)(gpointer user);
    gpointer user;
    GHashTable *holds; /* node -> CachedHold */
    json_t *grant;     /* lease grant to send to the keeper once it is stored; or NULL */
    gboolean is_writing, was_sole;
};

HaAlone *ha_alone_new(const Agent *agent, const HaMembers *members,
                      void (*on_grant)(gpointer user), gpointer user)
{
    HaAlone *alone = g_new(HaAlone, 1);
    *alone = (HaAlone){agent, members, on_grant, user};
    alone->holds = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return alone;
}

void ha_alone_free(HaAlone *alone)
{
    g_hash_table_unref(alone->holds);
    json_decref(alone->grant);
    g_free(alone);
}

static char *ha_lease_extension_document_path(const char *node)
{
    return g_strconcat("ha/hold/", node, NULL);
}

/* ---- other nodes' holds ---- */

/* Returns how long the node may keep its HA lease without a majority, as cached from the
 * document ha/hold/NAME, or NULL if it has never had that document. */
static const CachedHold *lookup_ha_lease_extension(const HaAlone *alone, const char *node)
{
    const Store *store = alone->agent->store;
    g_autofree char *path = ha_lease_extension_document_path(node);
    guint64 revision = document_get_store_revision(store, path);
    CachedHold *seen = g_hash_table_lookup(alone->holds, node);
    if (!revision || (seen && seen->revision == revision))
        return seen;

    g_autoptr(json_t) object = document_read(store, path, NULL);
    gint64 span = LEASE_S(CLAMP(hold(object).seconds, 0, G_MAXINT32));
    seen = g_new(CachedHold, 1);
    *seen =
        (CachedHold){revision, ha_self_renewed_lease_end_time(ha_clock_now(), span), span > 0};
    g_hash_table_insert(alone->holds, g_strdup(node), seen);
    return seen;
}

gint64 ha_node_fenced_at(const HaAlone *alone, const json_t *out, const char *node)
{
    const CachedHold *seen = lookup_ha_lease_extension(alone, node);
    gint64 out_at = wire_get_integer(out, node, 0);
    return !seen || out_at > seen->end ? out_at : 0;
}

void ha_require_lease_extension_unchanged(const Agent *agent, const char *node,
                                          StoreTransaction *transaction)
{
    g_autofree char *path = ha_lease_extension_document_path(node);
    if (*node && !g_str_equal(node, agent->node))
        document_require_unchanged(agent->store, transaction, path);
}

gint64 ha_node_seconds_left_without_quorum(const HaAlone *alone, const char *node)
{
    const CachedHold *seen = lookup_ha_lease_extension(alone, node);
    gint64 left = seen && seen->has_span ? seen->end - ha_clock_now() : 0;
    return MAX(left, 0) / LEASE_S(1);
}

gboolean ha_node_has_confirmed_freeze(const Store *store, const char *node)
{
    g_autofree char *path = ha_lease_extension_document_path(node);
    g_autoptr(json_t) object = document_read(store, path, NULL);
    gint64 until = ha_freeze_end_time(store);
    return until && hold(object).until == until;
}

/* ---- two-node clusters ---- */

gboolean ha_is_two_node_with_qdevice(const Agent *agent)
{
    return corosync_conf_is_pair_with_qdevice(cluster_manager_corosync_conf(agent->cluster));
}

/* Returns HA_SOLE_NOBODY if name is NULL or that node is no longer in the cluster. */
static HaSoleSurvivor which_node_is_sole_voter(const Agent *agent, const HaMembers *members,
                                               const char *name)
{
    if (!name || ha_members_index(members, name) == LEASE_NODES_MAX)
        return HA_SOLE_NOBODY;
    return g_str_equal(name, agent->node) ? HA_SOLE_OWN : HA_SOLE_OTHER;
}

static gboolean all_have_qdevice_vote(const Agent *agent)
{
    const MembershipView *view =
        membership_get_view(cluster_manager_membership(agent->cluster));
    PTR_EACH (const MembershipNode, node, view ? view->nodes : NULL)
        if (node->member && !node->qdevice_votes)
            return FALSE;
    return view != NULL;
}

const char *ha_two_node_failover_obstacle(const Agent *agent, const HaMembers *members)
{
    g_autoptr(json_t) object = document_read(agent->store, PAIR_PATH, NULL);
    const Pair stored = pair(object);
    if (!all_have_qdevice_vote(agent))
        return "the quorum device gives no vote, so it is stopped when either node fails";
    if ((guint64)stored.version != ha_members_get_version(members) ||
        which_node_is_sole_voter(agent, members, stored.sole) != HA_SOLE_NOBODY)
        return "the keepers of the two nodes are not communicating: gantry-keeper.service of "
               "this version must run on both";
    return NULL;
}

static void log_sole_voter_change(HaAlone *alone, gboolean is_sole)
{
    const Agent *agent = alone->agent;
    if (is_sole == alone->was_sole)
        return;
    alone->was_sole = is_sole;
    event_log_add(
        agent->events, is_sole ? EVENT_WARNING : EVENT_INFO, agent->node, "ha", "%s %s",
        agent->node,
        is_sole
            ? "continues high availability alone, as the other node's keeper does not answer"
            : "no longer runs high availability alone");
}

/* ---- this node's actions ---- */

static void on_lease_grant_stored(guint64 revision, const GError *error, gpointer user)
{
    HaAlone *alone = user;
    if (error && wire_error_code(error) == WIRE_ERROR_CANCELLED)
        return;

    alone->is_writing = FALSE;
    if (error)
        g_clear_pointer(&alone->grant, json_decref);
    else
        alone->on_grant(alone->user);
}

/* Writes an HA document. Takes ownership of content and grant, which may be NULL. */
static void commit_document(HaAlone *alone, const char *path, json_t *content, json_t *grant)
{
    Store *store = alone->agent->store;
    g_autoptr(json_t) owned = content;
    document_preserve_unknown_keys(store, path, owned, "");
    alone->is_writing = TRUE;
    alone->grant = grant;
    store_commit(store, document_replace(store, path, owned), on_lease_grant_stored, alone);
}

static void commit_sole_voter_document(HaAlone *alone, gint64 version, const char *sole,
                                       json_t *grant)
{
    commit_document(alone, PAIR_PATH, pair_json(&(Pair){version, sole, .given.version = true}),
                    grant);
}

static void write_ha_lease_extension_document(HaAlone *alone, const HaAloneView *view,
                                              gint64 span)
{
    g_autofree char *path = ha_lease_extension_document_path(alone->agent->node);
    const Hold next = {span / LEASE_S(1), span ? ha_freeze_end_time(alone->agent->store) : 0,
                       .given = {true, true}};
    commit_document(alone, path, hold_json(&next),
                    span ? json_pack("{s:I}", "hold", (json_int_t)view->now + span) : NULL);
}

void ha_update_sole_voter_and_lease(HaAlone *alone, const json_t *keeper_standing,
                                    gboolean is_able)
{
    const Agent *agent = alone->agent;
    const Standing reported = standing(keeper_standing);
    if (!reported.version || alone->is_writing || alone->grant || !ha_store_is_current(agent))
        return;

    log_sole_voter_change(alone, reported.sole);

    g_autofree char *path = ha_lease_extension_document_path(agent->node);
    g_autoptr(json_t) own = document_read(agent->store, path, NULL);
    g_autoptr(json_t) object = document_read(agent->store, PAIR_PATH, NULL);
    const Pair stored = pair(object);
    const HaAloneView view = {
        .now = ha_clock_now(),
        .keeper = {.is_settled = reported.settled,
                   .is_paired = reported.paired,
                   .is_unanswered = reported.unanswered,
                   .is_sole = reported.sole,
                   .hold = reported.hold,
                   .time = reported.time},
        .is_able = is_able,
        .sole = which_node_is_sole_voter(agent, alone->members, stored.sole),
        .is_listed = stored.version == reported.version,
        .has_hold = hold(own).seconds > 0,
        .is_confirmed = ha_node_has_confirmed_freeze(agent->store, agent->node),
        .frozen = LEASE_S(ha_freeze_seconds_left(agent->store))};

    gint64 span = 0;
    switch (ha_next_lease_action_for_lone_node(&view, &span)) {
    case HA_ALONE_NOTHING:
        break;
    case HA_ALONE_LIST:
        commit_sole_voter_document(alone, reported.version,
                                   view.sole == HA_SOLE_NOBODY ? "" : stored.sole, NULL);
        break;
    case HA_ALONE_TAKE:
        commit_sole_voter_document(alone, reported.version, agent->node,
                                   json_pack("{s:I}", "sole", (json_int_t)reported.version));
        break;
    case HA_ALONE_GIVE:
        commit_sole_voter_document(alone, stored.version, "", NULL);
        break;
    case HA_ALONE_HOLD:
    case HA_ALONE_RELEASE:
        write_ha_lease_extension_document(alone, &view, span);
        break;
    case HA_ALONE_SHORTEN:
        alone->grant = json_pack("{s:I}", "hold", (json_int_t)(span ? view.now + span : 0));
        alone->on_grant(alone->user);
        break;
    }
}

void ha_add_lease_grant_to_request(const HaAlone *alone, json_t *question)
{
    if (alone->grant && !alone->is_writing)
        json_object_update(question, alone->grant);
}

/* Drops the lease grant once it was sent to the keeper (the HA watchdog process). If the
 * message is lost, the keeper's next reply shows that, and the store write is repeated. */
void ha_clear_sent_lease_grant(HaAlone *alone)
{
    if (!alone->is_writing)
        g_clear_pointer(&alone->grant, json_decref);
}
