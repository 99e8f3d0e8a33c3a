/* Removes conntrack entries that no longer match the rules.
 *
 * NAT rules apply only to a connection's first packet. Without this cleanup, a UDP sender that
 * started before a port was forwarded would never get through, and one that continues after its
 * guest is gone would reach the next guest with that address.
 *
 * A record file holds the last translations: {"PROTOCOL PORT ADDRESS PORT [NODE-ADDRESS]":
 * guest} for a forward, and {"ADDRESS": guest} for NAT. The kernel is queried only when the
 * record changes, over ctnetlink (linux/netfilter/nfnetlink_conntrack.h). */
#include "backend/vnet/apply_private.h"

#include "backend/base/error.h"
#include "backend/net/files.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <arpa/inet.h> /* must precede the kernel's headers, which define the same names */

#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <netlink/netlink.h>

#define RECORD_FILE VNET_RUN "/translated.json"

enum { BUFFER = 1 << 16 };

typedef struct {
    json_t *gone;           /* keys of the NAT mappings removed from RECORD_FILE */
    json_t *fresh;          /* "PROTOCOL PORT" of new forwards */
    const GPtrArray *links; /* the node's links */
    GPtrArray *removals;    /* messages for the kernel */
} StaleFlowScan;

typedef struct {
    char source[INET6_ADDRSTRLEN], target[INET6_ADDRSTRLEN];
    int protocol, source_port, target_port;
} Tuple;

/* ---- the kernel's table ---- */

/* parent may be NULL. */
static struct nlattr *find_nested_attr(const struct nlattr *parent, int type)
{
    return parent ? nla_find(nla_data(parent), nla_len(parent), type) : NULL;
}

static struct nlattr *find_attr(struct nl_msg *message, int type)
{
    return nlmsg_find_attr(nlmsg_hdr(message), sizeof(struct nfgenmsg), type);
}

static void read_conntrack_ip(const struct nlattr *ip, int v4, int v6,
                              char text[INET6_ADDRSTRLEN])
{
    const struct nlattr *ipv4 = find_nested_attr(ip, v4), *ipv6 = find_nested_attr(ip, v6);
    if (ipv4 || ipv6)
        (void)inet_ntop(ipv4 ? AF_INET : AF_INET6, nla_data(ipv4 ? ipv4 : ipv6), text,
                        INET6_ADDRSTRLEN);
}

static int read_port(const struct nlattr *port)
{
    return port ? ntohs(nla_get_u16(port)) : 0;
}

static Tuple read_conntrack_tuple(const struct nlattr *nested)
{
    const struct nlattr *ip = find_nested_attr(nested, CTA_TUPLE_IP);
    const struct nlattr *ports = find_nested_attr(nested, CTA_TUPLE_PROTO);
    const struct nlattr *protocol = find_nested_attr(ports, CTA_PROTO_NUM);

    Tuple tuple = {.protocol = protocol ? nla_get_u8(protocol) : 0,
                   .source_port = read_port(find_nested_attr(ports, CTA_PROTO_SRC_PORT)),
                   .target_port = read_port(find_nested_attr(ports, CTA_PROTO_DST_PORT))};
    read_conntrack_ip(ip, CTA_IP_V4_SRC, CTA_IP_V6_SRC, tuple.source);
    read_conntrack_ip(ip, CTA_IP_V4_DST, CTA_IP_V6_DST, tuple.target);
    return tuple;
}

static gboolean is_local_address(const GPtrArray *links, const char *address)
{
    PTR_EACH (const NetLink, link, links)
        if (net_address_in_list(address, link->addresses))
            return TRUE;
    return FALSE;
}

static gboolean is_stale_flow(const StaleFlowScan *scan, struct nl_msg *entry)
{
    const struct nlattr *bits = find_attr(entry, CTA_STATUS);
    guint32 status = bits ? ntohl(nla_get_u32(bits)) : 0;
    const Tuple original = read_conntrack_tuple(find_attr(entry, CTA_TUPLE_ORIG));
    const Tuple reply = read_conntrack_tuple(find_attr(entry, CTA_TUPLE_REPLY));

    g_autofree char *port = g_strdup_printf("%d %d", original.protocol, original.target_port);
    g_autofree char *forward =
        g_strdup_printf("%s %s %d", port, reply.source, reply.source_port);
    g_autofree char *limited = g_strconcat(forward, " ", original.target, NULL);

    if ((status & IPS_SRC_NAT) && json_object_get(scan->gone, original.source))
        return TRUE;
    if (status & IPS_DST_NAT)
        return json_object_get(scan->gone, forward) || json_object_get(scan->gone, limited);
    return json_object_get(scan->fresh, port) && is_local_address(scan->links, original.target);
}

static struct nl_msg *new_ctnetlink_message(int type, int flags, guint8 family)
{
    struct nl_msg *message = nlmsg_alloc_simple(NFNL_SUBSYS_CTNETLINK << 8 | type, flags);
    struct nfgenmsg head = {.nfgen_family = family};
    if (!message || nlmsg_append(message, &head, sizeof head, NLMSG_ALIGNTO) < 0)
        g_error("no memory for a netlink message");
    return message;
}

/* Queues the removal of a stale conntrack entry. It must name the connection, or it would empty
 * the whole table. */
static int on_conntrack_entry(struct nl_msg *entry, void *user)
{
    const StaleFlowScan *scan = user;
    struct nlattr *tuple = find_attr(entry, CTA_TUPLE_ORIG), *zone = find_attr(entry, CTA_ZONE);
    if (!tuple || !is_stale_flow(scan, entry))
        return NL_OK;

    const struct nfgenmsg *head = nlmsg_data(nlmsg_hdr(entry));
    struct nl_msg *removal = new_ctnetlink_message(IPCTNL_MSG_CT_DELETE, 0, head->nfgen_family);
    if (nla_put(removal, NLA_F_NESTED | CTA_TUPLE_ORIG, nla_len(tuple), nla_data(tuple)) == 0 &&
        (!zone || nla_put_u16(removal, CTA_ZONE, nla_get_u16(zone)) == 0))
        g_ptr_array_add(scan->removals, removal);
    else
        nlmsg_free(removal);
    return NL_OK;
}

static gboolean remove_stale_conntrack_flows(StaleFlowScan *scan, GError **error)
{
    struct nl_sock *socket = nl_socket_alloc();
    struct nl_msg *dump = new_ctnetlink_message(IPCTNL_MSG_CT_GET, NLM_F_DUMP, AF_UNSPEC);

    int status = socket ? nl_connect(socket, NETLINK_NETFILTER) : -NLE_NOMEM;
    if (status == 0) {
        (void)nl_socket_set_msg_buf_size(socket, BUFFER);
        (void)nl_socket_modify_cb(socket, NL_CB_VALID, NL_CB_CUSTOM, on_conntrack_entry, scan);
        status = nl_send_auto(socket, dump);
    }
    if (status > 0)
        status = nl_recvmsgs_default(socket);

    PTR_EACH (struct nl_msg, removal, scan->removals) {
        int removed = nl_send_sync(socket, removal); /* frees the message */
        if (removed < 0 && removed != -NLE_OBJ_NOTFOUND)
            status = removed;
    }

    nlmsg_free(dump);
    nl_socket_free(socket);
    if (status < 0)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "cannot drop the connections that predate a NAT change: %s",
                         nl_geterror(status));
    return TRUE;
}

/* ---- the record of translations ---- */

static json_t *collect_nat_mappings(const VnetPlan *plan, const VnetLocal *local)
{
    json_t *record = json_object();
    WIRE_EACH (vnet_host_of, host, plan->hosts)
        if (host.here && vnet_of(vnet_find(plan->config, host.vnet, NULL)).nat)
            wire_set_integer(record, host.address, host.guest);

    WIRE_EACH (vnet_forward_of, forward, local->forwards)
        WIRE_EACH (vnet_host_of, host, plan->hosts) {
            if (!vnet_is_port_forward_to_host(&forward, &host))
                continue;
            for (int port = (int)forward.port; port <= vnet_forward_last_port(&forward);
                 port++) {
                g_autofree char *key = g_strdup_printf(
                    "%d %d %s %d %s", vnet_forward_is_udp(&forward) ? IPPROTO_UDP : IPPROTO_TCP,
                    port, host.address, (int)(forward.to + port - forward.port),
                    WIRE_OR(forward, address, ""));
                wire_set_integer(record, g_strchomp(key), host.guest);
            }
        }
    return record;
}

gboolean vnet_flows_flush_stale(const VnetApplyContext *work, const VnetLocal *local,
                                GError **error)
{
    g_autoptr(json_t) old = json_load_file(RECORD_FILE, 0, NULL);
    g_autoptr(json_t) record = collect_nat_mappings(work->plan, local);
    g_autoptr(json_t) gone = json_object(), fresh = json_object();
    g_autoptr(GPtrArray) removals = g_ptr_array_new();
    if (old ? json_equal(old, record) : !json_object_size(record))
        return TRUE;

    JSON_MEMBERS (key, guest, old)
        if (!json_equal(guest, json_object_get(record, key)))
            wire_set_boolean(gone, key, TRUE);
    JSON_MEMBERS (key, guest, record) {
        g_auto(GStrv) words = g_strsplit(key, " ", 3);
        if (!words[1] || json_object_get(old, key))
            continue;
        g_autofree char *port = g_strconcat(words[0], " ", words[1], NULL);
        wire_set_boolean(fresh, port, TRUE);
    }

    if (json_object_size(gone) || json_object_size(fresh)) {
        StaleFlowScan scan = {gone, fresh, work->present, removals};
        if (!remove_stale_conntrack_flows(&scan, error))
            return FALSE;
    }
    return net_state_file_write(RECORD_FILE, json_object_size(record) ? record : NULL, error);
}
