/* The member list for the keeper (backend/ha/keeper.h). A worker builds it from corosync.conf
 * and its key, since the disk and the resolver may hang. */
#include "agent/cluster/cluster.h"
#include "agent/ha/keeper_protocol.h"
#include "agent/ha/manager/private.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/corosync/files.h"
#include "backend/corosync/quorum_device.h"
#include "backend/peer/ring.h"
#include "backend/wire/message.h"

#include <jansson.h>

enum { DEADLINE = 20000 /* ms */, RETRY = 150 /* timer ticks: 30 s */ };

/* Member list key that says why a node's address is unresolved. gantry-keeper ignores it. */
static const char UNRESOLVED[] = "unresolved";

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

static void on_members_read(gpointer result, const GError *error, gpointer user)
{
    HaManager *manager = user;
    if (!result) {
        if (!json_object_get(manager->members, UNRESOLVED)) /* else a retry is already due */
            manager->version = 0;
        return;
    }

    /* Drop the member list if a newer corosync.conf version has been requested since. */
    if ((guint64)keeper_members(result).version != manager->version) {
        json_decref(result);
        return;
    }

    const char *failure = wire_get_string(result, UNRESOLVED, NULL);
    if (failure && g_strcmp0(failure, wire_get_string(manager->members, UNRESOLVED, NULL)) != 0)
        g_warning("high availability cannot use a node's address in corosync.conf, retrying; "
                  "check DNS and /etc/hosts: %s",
                  failure);

    wire_json_unref_and_set(&manager->members, result);
    manager->reached = 0;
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

void ha_members_reload_if_changed(HaManager *manager)
{
    const Agent *agent = manager->agent;
    const AgentConfig *config = agent->config;
    const CorosyncText *conf = cluster_manager_corosync_conf(agent->cluster);
    guint64 version = conf ? corosync_conf_version(conf) : 0;
    const gboolean is_retry = version == manager->version;
    if (!is_retry)
        (void)json_object_del(manager->members, UNRESOLVED);
    else if (manager->ticks % RETRY != 0 || !json_object_get(manager->members, UNRESOLVED))
        return;

    manager->version = version;
    if (!conf)
        return;

    MembersQuery *query = g_new(MembersQuery, 1);
    query->nodes = corosync_conf_nodes(conf);
    if (is_retry)
        replace_hostnames_with_addresses(query->nodes, manager->members);
    query->members =
        json_pack("{s:I,s:s,s:i,s:s?,s:b}", "version", (json_int_t)version, "own", agent->node,
                  "port", (int)config->cluster_port + 1, "watchdog", config->ha_watchdog,
                  "pair", corosync_conf_is_pair_with_qdevice(conf));

    worker_submit(agent->workers, &(WorkerJob){.key = is_retry ? "unresolved addresses"
                                                               : "addresses of the cluster",
                                               .deadline = DEADLINE,
                                               .run = build_member_list_with_authkey,
                                               .data = query,
                                               .free_data = members_query_free,
                                               .free_result = wire_json_free,
                                               .done = on_members_read,
                                               .user = manager});
}
