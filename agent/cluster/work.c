#include "agent/cluster/work.h"

#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/wait.h"
#include "backend/ceph/downtime.h"
#include "backend/corosync/key_change.h"
#include "backend/corosync/quorum_device.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>
#include <sys/random.h>

gboolean cluster_task_load_corosync_conf(ClusterTask *work, GError **error)
{
    g_clear_pointer(&work->base, corosync_text_free);
    g_clear_pointer(&work->target, corosync_text_free);

    work->base = corosync_file_load(work->directory, COROSYNC_CONF, error);
    if (!work->base || !corosync_conf_check(work->base, error))
        return FALSE;

    work->target = corosync_text_copy(work->base);
    corosync_conf_set_version(work->target, corosync_conf_version(work->base) + 1);
    return TRUE;
}

gboolean cluster_task_apply_corosync_conf(const ClusterTask *work, ClusterChange change,
                                          GError **error)
{
    change.base = work->base;
    change.target = work->target;
    return cluster_change_run_as_coordinator(&change, work->job, error);
}

/* ---- nodes ---- */

static gboolean is_corosync_member(const MembershipView *view, gconstpointer user)
{
    const MembershipNode *node = membership_view_find_by_name(view, user);
    return node && node->member;
}

gboolean cluster_task_add_node_to_conf(CorosyncText *conf, const char *name,
                                       const char *const addresses[static 2], GError **error)
{
    CorosyncNode node = {
        .id = corosync_conf_unused_node_id(conf), .name = (char *)(gintptr)name, .votes = 1};
    for (guint i = 0; i < 2 && addresses[i]; i++) {
        guint link = corosync_conf_nth_link(conf, i);
        if (link == COROSYNC_LINKS_MAX)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "link1",
                                   "the cluster has one link only: give one address");
        node.addresses[link] = (char *)(gintptr)addresses[i];
    }

    return corosync_conf_add_node(conf, &node, error);
}

static gboolean has_settled_in_store(const ClusterTask *work, const char *node)
{
    g_autoptr(json_t) status =
        task_call_agent(work->request, "cluster.status", json_object(), NULL);
    const json_t *row = wire_array_find(cluster_status_result(status).nodes, "name", node);
    const StoreReport report = store_report(json_object_get(row, "store"));
    /* A node gives up another cluster's store only when its own task has ended. */
    if (g_str_equal(node, work->node) && g_strcmp0(report.state, "foreign") == 0)
        return TRUE;
    return report.voting;
}

/* Until then the new node refuses changes, and does not make up for the loss of another. The
 * join is committed, and goes on by itself, so a slow one is no failure. */
void cluster_task_await_vote(const ClusterTask *work, const char *node)
{
    enum { VOTE_SECONDS = 45 };
    job_report_progress(work->job, -1, "waiting for the node to copy the cluster's settings");

    Waiter waiter = waiter_with_retry_timeout(work->job, VOTE_SECONDS, G_USEC_PER_SEC / 10);
    do {
        if (has_settled_in_store(work, node))
            return;
    } while (wait_before_retry(&waiter));

    job_warn(work->job,
             "%s has joined, but cannot change the cluster's settings yet: see 'gantry cluster "
             "status'",
             node);
}

/* Returns the name (g_free) of a member whose agent says that it has no quorum, or NULL. */
static char *find_member_without_quorum(const ClusterTask *work)
{
    g_autoptr(json_t) status =
        task_call_agent(work->request, "cluster.status", json_object(), NULL);
    if (!cluster_status_result(status).quorate)
        return g_strdup(work->node);

    WIRE_EACH (member_item, node, cluster_status_result(status).nodes) {
        if (!node.member || g_str_equal(node.name, work->node))
            continue;

        g_autoptr(json_t) theirs =
            task_call_node(work->request, node.name, "cluster.status", json_object(), NULL);
        if (theirs && !cluster_status_result(theirs).quorate)
            return g_strdup(node.name);
    }
    return NULL;
}

gboolean cluster_task_await_quorum(const ClusterTask *work, GError **error)
{
    enum { QUORUM_SECONDS = 30 };
    Waiter waiter = waiter_with_retry_timeout(work->job, QUORUM_SECONDS, G_USEC_PER_SEC / 10);
    for (;;) {
        g_autofree char *node = find_member_without_quorum(work);
        if (!node)
            return TRUE;
        if (!wait_before_retry(&waiter))
            return wait_fail(&waiter, error,
                             "%s still has no quorum after %d s: see 'gantry cluster status'",
                             node, QUORUM_SECONDS);
    }
}

gboolean cluster_task_add_node(ClusterTask *work, GError **error)
{
    const ClusterAddParams params = cluster_add_params(work->request->params);
    const char *const addresses[] = {params.link0, params.link1};
    g_autofree char *missing = g_strdup_printf("%s did not become a member", params.node);
    const ClusterChange change = {.holds = is_corosync_member,
                                  .user = params.node,
                                  .waiting = "waiting for the node to join",
                                  .missing = missing};
    if (!cluster_task_add_node_to_conf(work->target, params.node, addresses, error))
        return FALSE;
    if (!cluster_task_apply_corosync_conf(work, change, error))
        return FALSE;

    cluster_task_await_vote(work, params.node);
    return TRUE;
}

static gboolean check_all_online(const ClusterTask *work, GError **error)
{
    g_autoptr(json_t) status =
        task_call_agent(work->request, "cluster.status", json_object(), error);
    if (!status)
        return FALSE;

    WIRE_EACH (member_item, node, cluster_status_result(status).nodes) {
        g_autoptr(CorosyncNode) listed = corosync_conf_find_node(work->base, node.name);
        if (listed && !node.member)
            return wire_fail(error, WIRE_ERROR_STATE, "%s is offline, and would be locked out",
                             node.name);
    }
    return TRUE;
}

/* The old key cannot decrypt a recording of these calls: see backend/peer/stream.h. */
static gboolean send_key_to_all(const ClusterTask *work, const char *key, GError **error)
{
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(work->base);
    PTR_EACH (const CorosyncNode, node, nodes) {
        const char *other = g_str_equal(node->name, work->node) ? NULL : node->name;
        json_t *params = cluster_key_accept_params_json(&(ClusterKeyAcceptParams){.key = key});
        g_autoptr(json_t) reply =
            task_call_node(work->request, other, "cluster.key_accept", params, error);
        if (!reply)
            return wire_fail_prefix(error, "%s did not take a new one: ", node->name);
    }
    return TRUE;
}

static gboolean replace_key(ClusterTask *work, GError **error)
{
    job_report_progress(work->job, -1, "replacing the cluster's key");
    if (!cluster_task_load_corosync_conf(work, error))
        return FALSE;
    if (!check_all_online(work, error))
        return FALSE;

    guint8 bytes[COROSYNC_KEY_BYTES];
    if (getrandom(bytes, sizeof bytes, 0) != (ssize_t)sizeof bytes)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot get random numbers");

    g_autofree char *text = g_base64_encode(bytes, sizeof bytes);
    if (!send_key_to_all(work, text, error))
        return FALSE;

    g_autoptr(GBytes) key = g_bytes_new_static(bytes, sizeof bytes);
    g_autofree char *digest = corosync_key_digest(key);
    corosync_conf_set_authkey_digest(work->target, digest);
    return cluster_task_apply_corosync_conf(work, (ClusterChange){0}, error);
}

gboolean cluster_task_remove_node(ClusterTask *work, GError **error)
{
    const char *node = cluster_remove_params(work->request->params).node;
    g_autoptr(GError) failure = NULL;
    if (!ceph_check_node_has_no_daemons(node, &failure)) {
        if (wire_error_code(failure) == WIRE_ERROR_STATE)
            return wire_pass(error, &failure);
        /* Only warn: removing a node from the cluster must not depend on Ceph being healthy. */
        job_warn(work->job, "Ceph may still need the disks of %s, so do not wipe them: %s",
                 node, failure->message);
    }

    if (!cluster_task_load_corosync_conf(work, error))
        return FALSE;
    if (!corosync_conf_remove_node(work->target, node, error))
        return FALSE;
    if (!corosync_conf_mark_key_exposed(work->directory, work->target, error))
        return FALSE;
    if (!cluster_task_apply_corosync_conf(work, (ClusterChange){0}, error))
        return FALSE;

    g_clear_error(&failure);
    if (!replace_key(work, &failure))
        job_fall_short(work->job,
                       "%s is removed, but its copy of the cluster's key is still valid: %s. "
                       "Run 'gantry cluster rekey' when all nodes are online",
                       node, failure->message);
    return TRUE;
}

/* ---- the quorum device ---- */

static gboolean all_have_qdevice_vote(const MembershipView *view, gconstpointer user)
{
    PTR_EACH (const MembershipNode, node, view->nodes)
        if (node->member && !node->qdevice_votes)
            return FALSE;
    return TRUE;
}

gboolean cluster_task_add_quorum_device(ClusterTask *work, GError **error)
{
    const ClusterDeviceAddParams params = cluster_device_add_params(work->request->params);
    g_autofree char *missing = g_strdup_printf(
        "the quorum device gave no vote: does corosync-qnetd run on %s, is its TCP port 5403 "
        "open to all nodes, and does corosync-qdevice run on them?",
        params.host);
    const ClusterChange change = {.holds = all_have_qdevice_vote,
                                  .waiting = "waiting for the device's vote",
                                  .missing = missing};
    return corosync_quorum_device_add(work->target, params.host, params.algorithm, error) &&
           cluster_task_apply_corosync_conf(work, change, error);
}

gboolean cluster_task_remove_quorum_device(ClusterTask *work, GError **error)
{
    return corosync_quorum_device_remove(work->target, error) &&
           cluster_task_apply_corosync_conf(work, (ClusterChange){0}, error);
}

/* ---- links ---- */

static gboolean link_reaches_all_members(const MembershipView *view, gconstpointer user)
{
    guint link = GPOINTER_TO_UINT(user);
    PTR_EACH (const MembershipNode, node, view->nodes) {
        gboolean up = !node->member || node->id == view->own;
        ARRAY_EACH (const MembershipLink, one, node->links)
            up |= one->link == link && one->connected;
        if (!up)
            return FALSE;
    }
    return TRUE;
}

/* Changes corosync.conf from base to work->target; fails unless `link` connects all members. */
static gboolean apply_corosync_link_change(const ClusterTask *work, const CorosyncText *base,
                                           guint link, GError **error)
{
    g_autofree char *missing = g_strdup_printf(
        "link %u did not connect all members: are its addresses right, and is UDP port %u open "
        "between the nodes?",
        link, 5405 + link);
    ClusterChange change = {.base = base,
                            .target = work->target,
                            .holds = link_reaches_all_members,
                            .user = GUINT_TO_POINTER(link),
                            .waiting = "waiting for the link",
                            .missing = missing};
    return cluster_change_run_as_coordinator(&change, work->job, error);
}

/* Sets the link's addresses in work->target. A node that is not in `given` (NODE=ADDRESS) keeps
 * its address. */
static gboolean set_link_addresses(const ClusterTask *work, guint link, WireStrings given,
                                   GError **error)
{
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(work->base);
    g_autofree const char **addresses = g_new(const char *, nodes->len);
    PTR_EACH (const CorosyncNode, node, nodes) {
        size_t length = strlen(node->name);
        addresses[EACH_INDEX(node)] = node->addresses[link];
        STRINGS_EACH (word, given)
            if (strncmp(word, node->name, length) == 0 && word[length] == '=')
                addresses[EACH_INDEX(node)] = word + length + 1;
    }

    return corosync_conf_set_link(work->target, link, addresses, error);
}

/* Re-adds the corosync link with the journaled addresses, unless corosync.conf still has it. */
static gboolean restore_corosync_link(ClusterTask *work, const json_t *journal, GError **error)
{
    guint link = (guint)cluster_address_params(work->request->params).link;
    const WireStrings given = wire_strings_from_json(json_object_get(journal, "addresses"));
    if (!cluster_task_load_corosync_conf(work, error))
        return FALSE;
    if (corosync_conf_has_link(work->base, link))
        return TRUE;

    job_log(work->job, "restoring link %u with its previous addresses", link);
    if (set_link_addresses(work, link, given, error) &&
        cluster_task_apply_corosync_conf(work, (ClusterChange){.restores = TRUE}, error))
        return TRUE;

    g_auto(GStrv) words = wire_strings_dup(given);
    g_autofree char *all = g_strjoinv(" ", words);
    return wire_fail_prefix(error,
                            "the cluster is without link %u now: add it with gantry cluster "
                            "link add %s. Restoring it failed: ",
                            link, all);
}

/* Builds the journal: {"addresses": ["NODE=ADDRESS", ...]}. */
static json_t *corosync_link_addresses_to_json(const CorosyncText *conf, guint link)
{
    g_autoptr(GPtrArray) nodes = corosync_conf_nodes(conf);
    json_t *words = json_array();
    PTR_EACH (const CorosyncNode, node, nodes)
        if (node->addresses[link])
            wire_array_add_printf(words, "%s=%s", node->name, node->addresses[link]);
    return json_pack("{s:o}", "addresses", words);
}

/* Removes the link on all nodes, then adds it again with the addresses in work->target. */
static gboolean replace_corosync_link(const ClusterTask *work, guint link, GError **error)
{
    g_autoptr(CorosyncText) without = corosync_text_copy(work->target);
    corosync_conf_remove_link(without, link);
    corosync_conf_set_version(work->target, corosync_conf_version(without) + 1);

    job_log(work->job,
            "removing link %u on all nodes; the cluster uses the other links meanwhile", link);
    ClusterChange removal = {.base = work->base, .target = without};
    if (!corosync_conf_check(without, error))
        return FALSE;
    if (!cluster_change_run_as_coordinator(&removal, work->job, error))
        return FALSE;

    job_log(work->job, "adding the link again with the new addresses");
    return apply_corosync_link_change(work, without, link, error);
}

gboolean cluster_task_readdress_knet_link(ClusterTask *work, GError **error)
{
    g_autoptr(GError) failure = NULL;
    const ClusterAddressParams params = cluster_address_params(work->request->params);
    guint link = (guint)params.link;
    g_autoptr(json_t) all = json_pack("[s++]", params.node, "=", params.address);
    STRINGS_EACH (word, params.also)
        wire_array_add(all, word);

    g_autoptr(json_t) journal = corosync_link_addresses_to_json(work->base, link);
    if (!set_link_addresses(work, link, wire_strings_from_json(all), error))
        return FALSE;
    if (!cluster_task_apply_corosync_conf(work, (ClusterChange){.dry_run = TRUE}, error))
        return FALSE;
    if (!job_save_journal(work->job, journal, error))
        return FALSE;

    if (replace_corosync_link(work, link, error))
        return TRUE;

    if (restore_corosync_link(work, journal, &failure))
        (void)job_save_journal(work->job, NULL, NULL);
    else
        g_prefix_error(error, "%s. Original error: ", failure->message);
    return FALSE;
}

/* Returns TRUE once no change of corosync.conf is pending. The agents roll back a change whose
 * leader has died. */
static gboolean has_no_pending_change(gpointer user)
{
    const ClusterTask *work = user;
    return !corosync_file_exists(work->directory, COROSYNC_CONF_OLD) &&
           !corosync_file_exists(work->directory, COROSYNC_CONF_NEW);
}

char *cluster_task_recover_address_change(ClusterTask *work, const json_t *journal)
{
    enum { ATTEMPTS = 3, UNDONE_WITHIN = 40 /* seconds */ };
    g_autoptr(GError) error = NULL;

    /* Retry: other nodes may take longer to roll back, and refuse changes meanwhile. */
    Waiter waiter = waiter_with_max_attempts(NULL, ATTEMPTS, 1500 * G_TIME_SPAN_MILLISECOND);
    do {
        g_clear_error(&error);
        cluster_wait_context_init(&work->wait, NULL, NULL, work, NULL);
        (void)cluster_wait_until(&work->wait, has_no_pending_change, UNDONE_WITHIN, "", NULL);
        cluster_wait_context_clear(&work->wait);

        if (restore_corosync_link(work, journal, &error))
            return g_strdup(
                "the link is configured: gantry cluster status shows its addresses");
    } while (wait_before_retry(&waiter));
    return g_strdup(error->message);
}

gboolean cluster_task_add_corosync_link(ClusterTask *work, GError **error)
{
    const WireStrings given = cluster_link_add_params(work->request->params).addresses;
    guint link = corosync_conf_unused_link(work->base);
    if (link >= COROSYNC_LINKS_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT,
                         "the cluster already has %d links, corosync's maximum",
                         COROSYNC_LINKS_MAX);
    return set_link_addresses(work, link, given, error) &&
           apply_corosync_link_change(work, work->base, link, error);
}

gboolean cluster_task_remove_corosync_link(ClusterTask *work, GError **error)
{
    corosync_conf_remove_link(work->target,
                              (guint)cluster_link_remove_params(work->request->params).link);
    return corosync_conf_check(work->target, error) &&
           cluster_task_apply_corosync_conf(work, (ClusterChange){0}, error);
}

/* ---- changing the cluster's key and name ---- */

gboolean cluster_task_change_corosync_key(ClusterTask *work, GError **error)
{
    corosync_conf_set_authkey_digest(work->target,
                                     cluster_rekey_params(work->request->params).key);
    return cluster_task_apply_corosync_conf(work, (ClusterChange){0}, error);
}

gboolean cluster_task_rename_cluster(ClusterTask *work, GError **error)
{
    corosync_conf_set_cluster_name(work->target,
                                   cluster_rename_params(work->request->params).name);
    return cluster_task_apply_corosync_conf(work, (ClusterChange){0}, error);
}
