/* cluster.add and cluster.accept: the two halves of a join. */
#include "agent/cluster/addresses.h"
#include "agent/cluster/cluster.h"
#include "agent/cluster/request.h"
#include "agent/cluster/tasks.h"
#include "agent/cluster/work.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/corosync/files.h"
#include "backend/net/link.h"

#include <string.h>

enum { FILES_DEADLINE = 15000 /* ms */ };

/* ---- cluster.add: its reply holds what the joiner needs ---- */

typedef struct {
    CorosyncText *conf; /* including the new node */
    GBytes *key;
    gboolean known; /* the joining node was already in corosync.conf */
    Request *request;
} AddNodeContext;

static void add_node_context_free(gpointer data)
{
    AddNodeContext *work = data;
    corosync_text_free(work->conf);
    g_clear_pointer(&work->key, g_bytes_unref);
    g_free(work);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(AddNodeContext, add_node_context_free)

/* Returns an AddNodeContext without its request. */
static gpointer run_prepare_joining_node_config(gpointer data, GError **error)
{
    const ClusterAddParams params = cluster_add_params(data);
    const char *const addresses[] = {params.link0, params.link1};
    g_auto(Descriptor) directory = corosync_directory_open(COROSYNC_DIRECTORY, error);
    if (directory < 0)
        return NULL;

    g_autoptr(AddNodeContext) work = g_new0(AddNodeContext, 1);
    work->conf = corosync_file_load(directory, COROSYNC_CONF, error);
    if (!work->conf || !corosync_conf_check(work->conf, error))
        return NULL;
    work->key = corosync_key_load(directory, error);
    if (!work->key)
        return NULL;

    g_autoptr(CorosyncNode) known = corosync_conf_find_node(work->conf, params.node);
    work->known = known != NULL;
    if (work->known)
        return g_steal_pointer(&work);

    corosync_conf_set_version(work->conf, corosync_conf_version(work->conf) + 1);
    if (!cluster_task_add_node_to_conf(work->conf, params.node, addresses, error))
        return NULL;
    return g_steal_pointer(&work);
}

static json_t *build_add_node_reply(const AddNodeContext *work, const char *task)
{
    gsize size;
    const guchar *key = g_bytes_get_data(work->key, &size);
    g_autofree char *text = corosync_text_serialize(work->conf);
    g_autofree char *base64 = g_base64_encode(key, size);
    return json_pack("{s:o,s:s,s:s}", "task", wire_json_string_new(task), "config", text, "key",
                     base64);
}

static void on_add_node_task_submitted(const char *task, const GError *error, gpointer user)
{
    g_autoptr(AddNodeContext) work = user;
    if (error)
        request_fail(work->request, g_error_copy(error));
    else
        request_reply_with_result(work->request, build_add_node_reply(work, task));
}

static void on_joiner_prepared(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    AddNodeContext *work = result;
    if (error) {
        request_fail(request, g_error_copy(error));
        return;
    }

    work->request = request;
    if (work->known)
        on_add_node_task_submitted(NULL, NULL, work);
    else
        cluster_submit_task_full(request, request->params,
                                 cluster_add_params(request->params).node,
                                 on_add_node_task_submitted, work);
}

/* Requires the same corosync.conf on all members: one with a different file might not reach the
 * new node or the cluster. */
static gboolean require_same_corosync_conf(const Request *request, GError **error)
{
    g_auto(GStrv) strays = cluster_manager_list_conf_mismatches(request->agent->cluster);
    g_autofree char *names = g_strjoinv(", ", strays);
    if (!*names)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "corosync.conf is not the same on %s as on %s, so no node can join: see "
                     "gantry cluster status for what to do",
                     names, request->agent->node);
}

static gboolean node_has_address(const CorosyncNode *node, const char *address)
{
    for (guint i = 0; i < corosync_node_link_count(node); i++)
        if (g_strcmp0(node->addresses[i], address) == 0)
            return TRUE;
    return FALSE;
}

/* A node already in corosync.conf may rejoin; another machine with the same name may not. */
static gboolean require_unique_name(const Request *request, const ClusterAddParams *params,
                                    GError **error)
{
    const char *name = params->node, *address = params->link0;
    g_autoptr(CorosyncNode) known =
        corosync_conf_find_node(cluster_get_corosync_conf(request), name);
    const MembershipNode *seen =
        membership_view_find_by_name(cluster_membership_view_for_request(request), name);

    if (g_str_equal(name, "localhost"))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "node",
            "a machine named localhost cannot join, because every node resolves that name to "
            "itself: rename it with hostnamectl set-hostname NAME (letters, digits and "
            "dashes), and restart gantryd there");
    if (!known || !address || node_has_address(known, address))
        return TRUE;

    if (seen && seen->member)
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "node",
            "the cluster has a node %s already, which is another machine: give "
            "the one at %s another name with hostnamectl set-hostname NAME, and "
            "restart gantryd there",
            name, address);
    return wire_fail_field(
        error, WIRE_ERROR_STATE, "node",
        "the cluster has an offline node %s at another address: if the machine at %s "
        "replaces it, first remove the old node with gantry cluster remove %s",
        name, address, name);
}

/* The joiner's interfaces are checked in cluster.accept. This node's are checked only while it
 * is the sole member, as no other node has reached it yet. */
static gboolean require_reachable_addresses(const Request *request,
                                            const ClusterAddParams *params, GError **error)
{
    const CorosyncText *conf = cluster_get_corosync_conf(request);
    if (params->link0 &&
        !cluster_address_check_reachable(NULL, params->node, params->link0, "link0", error))
        return FALSE;
    if (params->link1 &&
        !cluster_address_check_reachable(NULL, params->node, params->link1, "link1", error))
        return FALSE;

    if (corosync_text_count_sections(conf, "nodelist.node") > 1)
        return TRUE;
    g_autoptr(GPtrArray) links = net_links_read(NULL);
    g_autoptr(CorosyncNode) own = corosync_conf_find_node(conf, request->agent->node);
    for (guint i = 0; own && i < corosync_node_link_count(own); i++) {
        if (own->addresses[i] &&
            !cluster_address_check_reachable(links, own->name, own->addresses[i], NULL, error))
            return wire_fail_prefix(
                error, "link %u must be replaced first (gantry cluster link): ", i);
    }
    return TRUE;
}

static gboolean check_can_add_node(const Request *request, GError **error)
{
    if (!cluster_require_quorum(request, error))
        return FALSE;
    if (!cluster_require_no_quorum_device(request, error))
        return FALSE;
    if (!require_same_corosync_conf(request, error))
        return FALSE;

    const ClusterAddParams params = cluster_add_params(request->params);
    if (!require_reachable_addresses(request, &params, error))
        return FALSE;
    return require_unique_name(request, &params, error);
}

void cluster_serve_add_node(Request *request)
{
    GError *error = NULL;
    if (!check_can_add_node(request, &error)) {
        request_fail(request, error);
        return;
    }

    worker_submit(request->agent->workers, &(WorkerJob){.key = "corosync.conf",
                                                        .deadline = FILES_DEADLINE,
                                                        .run = run_prepare_joining_node_config,
                                                        .data = json_deep_copy(request->params),
                                                        .free_data = wire_json_free,
                                                        .free_result = add_node_context_free,
                                                        .done = on_joiner_prepared,
                                                        .user = request});
}

/* ---- cluster.accept ---- */

typedef struct {
    char *text;
    guchar *key;
    gsize size;
} AcceptWork;

static void received_join_files_free(gpointer data)
{
    AcceptWork *work = data;
    g_free(work->text);
    if (work->key)
        explicit_bzero(work->key, work->size);
    g_free(work->key);
    g_free(work);
}

static gpointer write_received_files(gpointer data, GError **error)
{
    const AcceptWork *work = data;
    g_auto(Descriptor) directory = corosync_directory_open(COROSYNC_DIRECTORY, error);
    if (directory < 0)
        return NULL;
    gboolean ok = corosync_file_write(directory, CLUSTER_KEY_ACCEPTED, work->key, work->size,
                                      0400, error) &&
                  corosync_file_write(directory, CLUSTER_CONF_ACCEPTED, work->text,
                                      strlen(work->text), 0644, error);
    return ok ? GINT_TO_POINTER(1) : NULL;
}

static void on_files_written(gpointer result, const GError *error, gpointer user)
{
    g_autoptr(json_t) params = json_object();
    cluster_submit_task(user, params, ((const Request *)user)->agent->node,
                        error ? g_error_copy(error) : NULL);
}

/* Also lets a member join its own cluster again, to catch up on changes that it missed. */
static gboolean check_standalone_or_rejoining(const Request *request, const CorosyncText *conf,
                                              GError **error)
{
    const CorosyncText *present = cluster_get_corosync_conf(request);
    if (!present ||
        !g_str_equal(corosync_conf_cluster_name(present), corosync_conf_cluster_name(conf)) ||
        corosync_conf_version(present) > corosync_conf_version(conf))
        return cluster_require_standalone(request, error);
    return TRUE;
}

static gboolean check_conf_has_this_node(const Request *request, const CorosyncText *conf,
                                         GError **error)
{
    g_autoptr(GPtrArray) links = net_links_read(error);
    if (!links)
        return FALSE;

    g_autoptr(CorosyncNode) own = corosync_conf_find_node(conf, request->agent->node);
    if (!own)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "config",
                               "the received corosync.conf has no node %s",
                               request->agent->node);

    for (guint i = 0; i < corosync_node_link_count(own); i++) {
        const char *address = own->addresses[i];
        if (address && !cluster_addresses_contain(links, address))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "config",
                                   "%s is not an address of %s: join with --link%u ADDRESS",
                                   address, request->agent->node, i);
        /* Skip the reachability check for a rejoining member: its addresses worked before. */
        if (address && !cluster_get_corosync_conf(request) &&
            !cluster_address_check_reachable(links, own->name, address, "config", error))
            return FALSE;
    }
    return TRUE;
}

void cluster_serve_accept_join(Request *request)
{
    GError *error = NULL;
    const ClusterAcceptParams params = cluster_accept_params(request->params);
    const char *text = params.config;
    AcceptWork *work = g_new0(AcceptWork, 1);
    g_autoptr(CorosyncText) conf = corosync_conf_parse(text, strlen(text), &error);
    work->text = g_strdup(text);
    work->key = g_base64_decode(params.key, &work->size);

    if (!error && (work->size < COROSYNC_KEY_MIN || work->size > COROSYNC_KEY_MAX))
        wire_error_set_field(&error, WIRE_ERROR_PARAMS, "key", "not a valid corosync key");
    if (!error && check_standalone_or_rejoining(request, conf, &error))
        (void)check_conf_has_this_node(request, conf, &error);
    if (error) {
        received_join_files_free(work);
        request_fail(request, error);
        return;
    }

    worker_submit(request->agent->workers, &(WorkerJob){.key = "corosync.conf",
                                                        .deadline = FILES_DEADLINE,
                                                        .run = write_received_files,
                                                        .data = work,
                                                        .free_data = received_join_files_free,
                                                        .done = on_files_written,
                                                        .user = request});
}
