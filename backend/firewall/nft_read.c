/* Reads counters and set elements over netlink (linux/netfilter/nf_tables.h): for the rules of
 * a thousand guests `nft list` takes seconds, and netlink 50 ms. Also follows the kernel's
 * notifications of changes. */
#include "backend/firewall/nft_private.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"

#include <netinet/in.h> /* must precede the kernel's headers, which define the same names */

#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <netlink/attr.h>
#include <netlink/msg.h>
#include <netlink/netlink.h>
#include <sys/socket.h>

enum {
    BUFFER = 1 << 16,
    TRIES = 5,
    USERDATA_COMMENT = 0 /* nft's type number for a comment */
};

/* Rules and sets use the same netlink attribute numbers for their table and their name. */
G_STATIC_ASSERT((int)NFTA_RULE_TABLE == (int)NFTA_SET_ELEM_LIST_TABLE &&
                (int)NFTA_RULE_CHAIN == (int)NFTA_SET_ELEM_LIST_SET);

/* Returns 0 or a libnl error. */
static int netlink_dump(NftFamily family, int type, const char *name, nl_recvmsg_msg_cb_t found,
                        gpointer user)
{
    struct nl_sock *socket = nl_socket_alloc();
    struct nl_msg *message = nlmsg_alloc_simple(NFNL_SUBSYS_NFTABLES << 8 | type, NLM_F_DUMP);
    struct nfgenmsg head = {.nfgen_family =
                                family == NFT_BRIDGE ? NFPROTO_BRIDGE : NFPROTO_INET};

    int status = socket && message ? nl_connect(socket, NETLINK_NETFILTER) : -NLE_NOMEM;
    if (status == 0) {
        (void)nl_socket_set_msg_buf_size(socket, BUFFER);
        (void)nl_socket_modify_cb(socket, NL_CB_VALID, NL_CB_CUSTOM, found, user);
        (void)nlmsg_append(message, &head, sizeof head, NLMSG_ALIGNTO);
        (void)nla_put_string(message, NFTA_RULE_TABLE, NFT_TABLE);
        if (name)
            (void)nla_put_string(message, NFTA_RULE_CHAIN, name);
        status = nl_send_auto(socket, message);
    }
    if (status > 0)
        status = nl_recvmsgs_default(socket);

    nlmsg_free(message);
    nl_socket_free(socket);
    return status == -NLE_OBJ_NOTFOUND ? 0 : status;
}

static gboolean check_netlink_status(int status, GError **error)
{
    if (status < 0)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "the kernel's nftables cannot be read: %s", nl_geterror(status));
    return TRUE;
}

/* parent may be NULL. */
static struct nlattr *find_nested_attr(const struct nlattr *parent, int type)
{
    return parent ? nla_find(nla_data(parent), nla_len(parent), type) : NULL;
}

static struct nlattr *find_attr(struct nl_msg *message, int type)
{
    return nlmsg_find_attr(nlmsg_hdr(message), sizeof(struct nfgenmsg), type);
}

static guint64 attr_to_u64(const struct nlattr *number)
{
    return number ? GUINT64_FROM_BE(nla_get_u64(number)) : 0;
}

/* Returns the expression's packet count; 0 unless it is a counter. */
static guint64 read_counter_packet_count(const struct nlattr *expression)
{
    const struct nlattr *name = find_nested_attr(expression, NFTA_EXPR_NAME);
    return name && nla_strcmp(name, "counter") == 0
               ? attr_to_u64(find_nested_attr(find_nested_attr(expression, NFTA_EXPR_DATA),
                                              NFTA_COUNTER_PACKETS))
               : 0;
}

/* ---- counters ---- */

/* User data is a sequence of type-length-value items. */
static char *parse_comment(const struct nlattr *userdata)
{
    const guint8 *data = userdata ? nla_data(userdata) : NULL;
    int size = userdata ? nla_len(userdata) : 0;
    for (int at = 0; at + 2 <= size && at + 2 + data[at + 1] <= size; at += 2 + data[at + 1])
        if (data[at] == USERDATA_COMMENT)
            return g_strndup((const char *)data + at + 2, data[at + 1]);
    return NULL;
}

static int on_nft_rule(struct nl_msg *message, void *counts)
{
    g_autofree char *comment = parse_comment(find_attr(message, NFTA_RULE_USERDATA));
    struct nlattr *expressions = find_attr(message, NFTA_RULE_EXPRESSIONS), *expression;
    int left;
    if (!comment || !expressions)
        return NL_OK;

    guint64 packets = (guint64)wire_get_integer(counts, comment, 0);
    nla_for_each_nested(expression, expressions, left) packets +=
        read_counter_packet_count(expression);
    wire_set_integer(counts, comment, packets);
    return NL_OK;
}

json_t *nft_read_counters(NftFamily family, const char *chain, GError **error)
{
    g_autoptr(json_t) counts = json_object();
    int status = -NLE_DUMP_INTR; /* a table changed during the dump */
    for (int i = 0; i < TRIES && status == -NLE_DUMP_INTR; i++) {
        json_object_clear(counts);
        status = netlink_dump(family, NFT_MSG_GETRULE, chain, on_nft_rule, counts);
    }
    return check_netlink_status(status, error) ? g_steal_pointer(&counts) : NULL;
}

/* ---- elements ---- */

static int on_nft_set_elements(struct nl_msg *message, void *found)
{
    struct nlattr *elements = find_attr(message, NFTA_SET_ELEM_LIST_ELEMENTS), *element;
    int left;
    if (!elements)
        return NL_OK;

    nla_for_each_nested(element, elements, left)
    {
        const struct nlattr *key =
            find_nested_attr(find_nested_attr(element, NFTA_SET_ELEM_KEY), NFTA_DATA_VALUE);
        NftElement one = {
            .packets = read_counter_packet_count(find_nested_attr(element, NFTA_SET_ELEM_EXPR)),
            .expires = attr_to_u64(find_nested_attr(element, NFTA_SET_ELEM_EXPIRATION))};
        one.key_size = (gsize)nla_memcpy(one.key, key, sizeof one.key);
        if (key)
            g_array_append_val(found, one);
    }
    return NL_OK;
}

GArray *nft_read_set(NftFamily family, const char *set, GError **error)
{
    g_autoptr(GArray) found = g_array_new(FALSE, FALSE, sizeof(NftElement));
    int status = netlink_dump(family, NFT_MSG_GETSETELEM, set, on_nft_set_elements, found);
    return status == -NLE_DUMP_INTR || check_netlink_status(status, error)
               ? g_steal_pointer(&found)
               : NULL;
}

/* ---- notifications ---- */

/* QUEUE_BYTES is enough for the notifications from loading a thousand guests' rules. */
enum { DATAGRAM_BYTES = 1 << 16, QUEUE_BYTES = 32 << 20 };

G_STATIC_ASSERT((int)NFTA_RULE_TABLE == (int)NFTA_TABLE_NAME);

int nft_watch_open(GError **error)
{
    int watch = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_NETFILTER);
    if (watch < 0)
        wire_error_set_errno(error, WIRE_ERROR_UNAVAILABLE, "cannot open a netlink socket");
    return watch;
}

gboolean nft_watch_subscribe(int watch, GError **error)
{
    const struct sockaddr_nl address = {.nl_family = AF_NETLINK,
                                        .nl_groups = 1U << (NFNLGRP_NFTABLES - 1)};
    /* Errors are ignored: a smaller queue may overflow during a large load, which only causes a
     * needless check. */
    (void)setsockopt(watch, SOL_SOCKET, SO_RCVBUFFORCE, &(int){QUEUE_BYTES}, sizeof(int));
    if (bind(watch, (const struct sockaddr *)(const void *)&address, sizeof address) == 0)
        return TRUE;
    return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE,
                           "cannot join the netlink group for nftables events");
}

static gboolean string_attr_equals(struct nlmsghdr *message, int type, const char *name)
{
    const struct nlattr *found = nlmsg_find_attr(message, sizeof(struct nfgenmsg), type);
    return found && nla_strcmp(found, name) == 0;
}

/* Tracks whether an nftables table has lost its rule in NFT_STAMP_CHAIN. Gantry's own
 * transactions delete that rule too, but then add a new one. */
static void track_loss_of_nft_sentinel_rule(struct nlmsghdr *message,
                                            gboolean lost[NFT_FAMILIES])
{
    const int type = NFNL_MSG_TYPE(message->nlmsg_type);
    if (!nlmsg_valid_hdr(message, sizeof(struct nfgenmsg)) ||
        !string_attr_equals(message, NFTA_TABLE_NAME, NFT_TABLE))
        return;
    const struct nfgenmsg *head = nlmsg_data(message);
    if (type == NFT_MSG_DELTABLE ||
        ((type == NFT_MSG_DELRULE || type == NFT_MSG_NEWRULE) &&
         string_attr_equals(message, NFTA_RULE_CHAIN, NFT_STAMP_CHAIN)))
        lost[head->nfgen_family == NFPROTO_BRIDGE ? NFT_BRIDGE : NFT_INET] =
            type != NFT_MSG_NEWRULE;
}

gboolean nft_watch_detect_ruleset_flush(int watch)
{
    g_autofree struct nlmsghdr *datagram = g_malloc(DATAGRAM_BYTES);
    gboolean lost[NFT_FAMILIES] = {FALSE}, overrun = FALSE;

    for (;;) {
        int size = (int)TEMP_FAILURE_RETRY(recv(watch, datagram, DATAGRAM_BYTES, 0));
        if (size < 0 && errno == ENOBUFS)
            overrun = TRUE;
        else if (size <= 0)
            return overrun || lost[NFT_INET] || lost[NFT_BRIDGE];

        for (struct nlmsghdr *one = datagram; nlmsg_ok(one, size); one = nlmsg_next(one, &size))
            track_loss_of_nft_sentinel_rule(one, lost);
    }
}
