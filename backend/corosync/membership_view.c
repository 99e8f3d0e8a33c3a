#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/corosync/conf.h"
#include "backend/corosync/membership_private.h"

#include <string.h>

/* ---- MembershipView ---- */

static void node_free(gpointer data)
{
    MembershipNode *node = data;
    g_free(node->name);
    g_array_unref(node->links);
    g_free(node);
}

MembershipView *membership_view_ref(const MembershipView *view)
{
    MembershipView *shared = (MembershipView *)(gintptr)view;
    g_atomic_int_inc(&shared->references);
    return shared;
}

void membership_view_unref(MembershipView *view)
{
    if (!view || !g_atomic_int_dec_and_test(&view->references))
        return;
    g_ptr_array_unref(view->nodes);
    g_free(view->cluster);
    g_free(view);
}

const MembershipNode *membership_view_find_by_id(const MembershipView *view, guint id)
{
    PTR_EACH (const MembershipNode, node, view ? view->nodes : NULL)
        if (node->id == id)
            return node;
    return NULL;
}

const MembershipNode *membership_view_find_by_name(const MembershipView *view, const char *name)
{
    PTR_EACH (const MembershipNode, node, view ? view->nodes : NULL)
        if (g_str_equal(node->name, name))
            return node;
    return NULL;
}

guint membership_view_count_members(const MembershipView *view)
{
    guint count = 0;
    PTR_EACH (const MembershipNode, node, view ? view->nodes : NULL)
        count += node->member ? 1 : 0;
    return count;
}

/* ---- cmap ---- */

static char *get_string(cmap_handle_t cmap, const char *key)
{
    char *text = NULL;
    return cmap_get_string(cmap, key, &text) == CS_OK ? text : NULL;
}

/* Returns an integer value, or 0 if it is missing. Uses one query for any width, because each
 * query wakes corosync. */
static guint64 get_number(cmap_handle_t cmap, const char *key)
{
    union {
        guint64 wide;
        guint32 narrow;
        guint8 byte;
    } value = {0};
    size_t size = sizeof value;
    cmap_value_types_t type;
    if (cmap_get(cmap, key, &value, &size, &type) != CS_OK)
        return 0;

    if (type == CMAP_VALUETYPE_UINT64)
        return value.wide;
    if (type == CMAP_VALUETYPE_UINT32)
        return value.narrow;
    return type == CMAP_VALUETYPE_UINT8 ? value.byte : 0;
}

/* ---- building a view ---- */

static MembershipNode *find_or_add_node(MembershipView *view, guint id)
{
    MembershipNode *node = (MembershipNode *)(gintptr)membership_view_find_by_id(view, id);
    if (node)
        return node;

    node = g_new0(MembershipNode, 1);
    node->id = id;
    node->name = g_strdup("");
    node->votes = 1;
    node->links = g_array_new(FALSE, TRUE, sizeof(MembershipLink));
    g_ptr_array_add(view->nodes, node);
    return node;
}

/* Reads the nodes of the loaded corosync.conf: nodelist.node.POSITION.KEY, without gaps. */
static void read_node_list(MembershipView *view, cmap_handle_t cmap)
{
    char key[64];
    for (guint i = 0; i < COROSYNC_NODES_MAX * 2; i++) {
        g_snprintf(key, sizeof key, "nodelist.node.%u.nodeid", i);
        guint id = (guint)get_number(cmap, key);
        if (!id)
            break;

        MembershipNode *node = find_or_add_node(view, id);
        g_snprintf(key, sizeof key, "nodelist.node.%u.name", i);
        char *name = get_string(cmap, key);
        if (name)
            text_replace_owned(&node->name, name);

        guint32 votes;
        g_snprintf(key, sizeof key, "nodelist.node.%u.quorum_votes", i);
        if (cmap_get_uint32(cmap, key, &votes) == CS_OK)
            node->votes = votes;
    }
}

/* Reads a link's counter: stats.knet.nodeNODE.linkLINK.WHAT */
static guint64 read_link_counter(const MembershipHandles *handles, guint node, guint link,
                                 const char *what)
{
    char key[80];
    g_snprintf(key, sizeof key, "stats.knet.node%u.link%u.%s", node, link, what);
    return get_number(handles->stats, key);
}

static void read_link_stats(MembershipLink *link, guint node, const MembershipHandles *handles)
{
    link->latency = (guint)read_link_counter(handles, node, link->link, "latency_ave");
    link->latency_max = (guint)read_link_counter(handles, node, link->link, "latency_max");
    link->down_count = (guint)read_link_counter(handles, node, link->link, "down_count");
    link->up_count = (guint)read_link_counter(handles, node, link->link, "up_count");
    link->sent = read_link_counter(handles, node, link->link, "tx_total_packets");
    link->received = read_link_counter(handles, node, link->link, "rx_total_packets");
    link->retries = read_link_counter(handles, node, link->link, "tx_data_retries") +
                    read_link_counter(handles, node, link->link, "tx_ping_retries") +
                    read_link_counter(handles, node, link->link, "tx_pong_retries");
    link->errors = read_link_counter(handles, node, link->link, "tx_total_errors");
    link->mtu = (guint)read_link_counter(handles, node, link->link, "mtu");
}

static void read_knet_link_status(MembershipNode *node, const MembershipHandles *handles)
{
    struct corosync_cfg_node_status_v1 status = {0};
    if (corosync_cfg_node_status_get(handles->cfg, node->id, CFG_NODE_STATUS_V1, &status) !=
        CS_OK)
        return;

    for (guint i = 0; i < CFG_MAX_LINKS; i++) {
        const struct corosync_knet_link_status_v1 *from = &status.link_status[i];
        if (!from->enabled)
            continue;

        MembershipLink link = {.link = i, .enabled = TRUE, .connected = from->connected};
        g_strlcpy(link.address, from->dst_ipaddr, sizeof link.address);
        read_link_stats(&link, node->id, handles);
        g_array_append_val(node->links, link);
    }
}

static void read_node_status(MembershipView *view, MembershipNode *node,
                             const MembershipHandles *handles)
{
    struct votequorum_info info;
    char key[64];
    if (node->member && votequorum_getinfo(handles->votequorum, node->id, &info) == CS_OK) {
        node->votes = info.node_votes;
        node->qdevice_alive = (info.flags & VOTEQUORUM_INFO_QDEVICE_ALIVE) != 0;
        node->qdevice_votes = (info.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE) != 0;
    }

    g_snprintf(key, sizeof key, "runtime.members.%u.config_version", node->id);
    node->config_version = node->member ? get_number(handles->cmap, key) : 0;
    if (node->id != view->own)
        read_knet_link_status(node, handles);
}

static gint compare_node_ids(gconstpointer a, gconstpointer b)
{
    const MembershipNode *first = *(MembershipNode *const *)a;
    const MembershipNode *second = *(MembershipNode *const *)b;
    return first->id < second->id ? -1 : first->id > second->id;
}

/* The first query fails if corosync is gone or not ready. */
static cs_error_t read_votes(MembershipView *view, const MembershipHandles *handles)
{
    struct votequorum_info info;
    unsigned int own = 0;
    cs_error_t code = corosync_cfg_local_get(handles->cfg, &own);
    if (code == CS_OK)
        code = votequorum_getinfo(handles->votequorum, own, &info);
    if (code != CS_OK)
        return code;

    view->own = own;
    view->expected = info.highest_expected;
    view->total = info.total_votes;
    view->quorum = info.quorum;
    view->quorate = (info.flags & VOTEQUORUM_INFO_QUORATE) != 0;
    view->qdevice_votes = (info.flags & VOTEQUORUM_INFO_QDEVICE_CAST_VOTE) != 0;
    return CS_OK;
}

static void read_totem_ring_stats(MembershipRing *ring, const MembershipHandles *handles)
{
    ring->token_timeout = (guint)get_number(handles->cmap, "runtime.config.totem.token");
    ring->token_mean = (guint)get_number(handles->stats, "stats.srp.mtt_rx_token");
    ring->tokens = get_number(handles->stats, "stats.srp.orf_token_rx");
    ring->retransmitted = get_number(handles->stats, "stats.srp.mcast_retx");
    ring->lost_tokens = get_number(handles->stats, "stats.srp.operational_token_lost");
    ring->gathers = get_number(handles->stats, "stats.srp.gather_entered");
}

MembershipView *membership_read_view(const MembershipHandles *handles,
                                     const MembershipQuorumState *quorum_state,
                                     cs_error_t *code)
{
    g_autoptr(MembershipView) view = g_new0(MembershipView, 1);
    view->references = 1;
    view->taken = g_get_monotonic_time();
    view->nodes = g_ptr_array_new_with_free_func(node_free);

    *code = read_votes(view, handles);
    if (*code != CS_OK)
        return NULL;

    view->quorate = view->quorate && quorum_state->quorate;
    view->losses = quorum_state->losses;
    view->ring_node = quorum_state->ring.nodeid;
    view->ring_sequence = quorum_state->ring.seq;
    view->cluster = get_string(handles->cmap, "totem.cluster_name");
    view->config_version = get_number(handles->cmap, "totem.config_version");
    read_totem_ring_stats(&view->statistics, handles);

    read_node_list(view, handles->cmap);
    ARRAY_EACH (const guint, id, quorum_state->members)
        find_or_add_node(view, *id)->member = TRUE;
    PTR_EACH (MembershipNode, node, view->nodes)
        read_node_status(view, node, handles);
    g_ptr_array_sort(view->nodes, compare_node_ids);
    return g_steal_pointer(&view);
}
