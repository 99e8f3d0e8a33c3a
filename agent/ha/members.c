#include "agent/ha/members.h"

#include "agent/cluster/cluster.h"
#include "agent/core/worker.h"
#include "agent/ha/keeper_protocol.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/corosync/files.h"
#include "backend/corosync/quorum_device.h"
#include "backend/ha/lease.h"
#include "backend/peer/ring.h"
#include "backend/wire/message.h"

enum { DEADLINE = 20000 /* ms */, RETRY = 150 /* polls: 30 s */ };

/* Member list key that says why a node's address is unresolved. gantry-keeper ignores it. */
static const char UNRESOLVED[] = "unresolved";

struct HaMembers {
    const Agent *agent;
    void (*on_list)(gpointer user);
    gpointer user;
    json_t *list;        /* NULL: not known yet */
    guint64 version;     /* of the corosync.conf for which a list was last requested */
    gboolean has_failed; /* that request failed, so the next poll repeats it */
    guint polls;
};

typedef struct {
    GPtrArray *nodes; /* of CorosyncNode */
    /* Member list for the HA watchdog process; "authkey" and "nodes" come later. */
    json_t *members;
} MembersQuery;

static void members_query_free(gpointer data)
{
    MembersQuery *query = data;
    g_ptr_array_unref(query->nodes);
    json_decref(query->members);
    g_free(query);
}

static json_t *cluster_member_to_json(const PeerMember *member)
{
    json_t *addresses = json_array();
    for (guint link = 0; link < COROSYNC_LINKS_MAX; link++) {
        const PeerAddress *address = peer_member_address_on_link(member, link);
        g_autofree char *text = address ? peer_address_text(address) : NULL;
        json_array_append_new(addresses, text ? json_string(text) : json_null());
    }
    return json_pack("{s:i,s:s,s:o}", "id", (int)member->id, "name", member->name, "addresses",
                     addresses);
}

static gpointer build_member_list_with_authkey(gpointer data, GError **error)
{
    const MembersQuery *query = data;
    int directory = corosync_directory_open(COROSYNC_DIRECTORY, error);
    if (directory < 0)
        return NULL;

    g_autoptr(GBytes) key = corosync_key_load(directory, error);
    io_close(&directory);
    if (!key)
        return NULL;

    gsize size;
    const guchar *bytes = g_bytes_get_data(key, &size);
    g_autofree char *text = g_base64_encode(bytes, size);

    g_autoptr(GPtrArray) ring = peer_members_resolve_addresses(query->nodes, 0);
    json_t *nodes = json_array();
    for (guint i = 0; i < ring->len; i++)
        json_array_append_new(nodes, cluster_member_to_json(ring->pdata[i]));

    json_t *members = json_copy(query->members);
    json_object_set_new(members, "authkey", json_string(text));
    json_object_set_new(members, "nodes", nodes);
    PTR_EACH (const PeerMember, member, ring)
        if (member->error)
            wire_set_string(members, UNRESOLVED, member->error);
    return members;
}

/* Returns why the list lacks a node's address, or NULL. Accepts NULL. */
static const char *get_unresolved(const json_t *list)
{
    return wire_get_string(list, UNRESOLVED, NULL);
}

static void on_members_read(gpointer list, const GError *error, gpointer user)
{
    HaMembers *members = user;
    if (!list) {
        /* A list with an unresolved address is retried anyway, at a slower pace. */
        if (!get_unresolved(members->list))
            members->has_failed = TRUE;
        return;
    }

    /* Drop the member list if a newer corosync.conf version has been requested since. */
    if ((guint64)keeper_members(list).version != ha_members_get_version(members)) {
        json_decref(list);
        return;
    }

    const char *failure = get_unresolved(list);
    if (failure && g_strcmp0(failure, get_unresolved(members->list)) != 0)
        g_warning("high availability cannot use a node's address in corosync.conf, retrying; "
                  "check DNS and /etc/hosts: %s",
                  failure);

    wire_json_unref_and_set(&members->list, list);
    members->on_list(members->user);
}

/* Replaces the nodes' host names with the addresses that they last resolved to, so that a retry
 * during a DNS outage takes no address away from gantry-keeper. */
static void replace_hostnames_with_addresses(GPtrArray *nodes, const json_t *members)
{
    for (guint i = 0; i < nodes->len; i++) {
        CorosyncNode *node = nodes->pdata[i];
        const KeeperNode known = keeper_node(json_array_get(keeper_members(members).nodes, i));
        JSON_EACH (address, known.addresses)
            if (json_is_string(address))
                text_replace_with_copy(&node->addresses[EACH_INDEX(address)],
                                       json_string_value(address));
    }
}

/* Takes nodes, an array of CorosyncNode. key names the worker's queue. */
static void request_list(HaMembers *members, const CorosyncText *conf, GPtrArray *nodes,
                         const char *key)
{
    const Agent *agent = members->agent;
    const AgentConfig *config = agent->config;
    MembersQuery *query = g_new(MembersQuery, 1);
    query->nodes = nodes;
    query->members =
        json_pack("{s:I,s:s,s:i,s:s?,s:b}", "version", (json_int_t)members->version, "own",
                  agent->node, "port", (int)config->cluster_port + 1, "watchdog",
                  config->ha_watchdog, "pair", corosync_conf_is_pair_with_qdevice(conf));

    worker_submit(agent->workers, &(WorkerJob){.key = key,
                                               .deadline = DEADLINE,
                                               .run = build_member_list_with_authkey,
                                               .data = query,
                                               .free_data = members_query_free,
                                               .free_result = wire_json_free,
                                               .done = on_members_read,
                                               .user = members});
}

void ha_members_poll(HaMembers *members)
{
    const CorosyncText *conf = cluster_manager_corosync_conf(members->agent->cluster);
    const guint64 version = conf ? corosync_conf_version(conf) : 0;
    const gboolean may_retry = members->polls++ % RETRY == 0;

    if (version != members->version || members->has_failed) {
        members->version = version;
        members->has_failed = FALSE;
        (void)json_object_del(members->list, UNRESOLVED);
        if (conf)
            request_list(members, conf, corosync_conf_nodes(conf), "addresses of the cluster");
    } else if (conf && may_retry && get_unresolved(members->list)) {
        GPtrArray *nodes = corosync_conf_nodes(conf);
        replace_hostnames_with_addresses(nodes, members->list);
        request_list(members, conf, nodes, "unresolved addresses");
    }
}

HaMembers *ha_members_new(const Agent *agent, void (*on_list)(gpointer user), gpointer user)
{
    HaMembers *members = g_new(HaMembers, 1);
    *members = (HaMembers){agent, on_list, user};
    return members;
}

void ha_members_free(HaMembers *members)
{
    json_decref(members->list);
    g_free(members);
}

json_t *ha_members_get_list(const HaMembers *members)
{
    return members->list;
}

guint64 ha_members_get_version(const HaMembers *members)
{
    return members->has_failed ? 0 : members->version;
}

gboolean ha_members_check_known(const Agent *agent, const HaMembers *members, GError **error)
{
    if (!members || !members->list)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "%s has not read its cluster's members yet: try again", agent->node);
    return TRUE;
}

guint ha_members_index(const HaMembers *members, const char *name)
{
    const json_t *nodes = json_object_get(members->list, "nodes");
    for (guint i = 0; i < json_array_size(nodes); i++)
        if (g_strcmp0(ha_members_name_at(members, i), name) == 0)
            return i;
    return LEASE_NODES_MAX;
}

const char *ha_members_name_at(const HaMembers *members, guint index)
{
    return wire_get_string(json_array_get(json_object_get(members->list, "nodes"), index),
                           "name", "");
}
