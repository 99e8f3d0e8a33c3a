/* For the dump, see linux/rtnetlink.h, linux/if_link.h and rtnl_stats_dump() in Linux (since
 * 4.7). The kernel replies within the call, so nothing here waits. */
#include "backend/net/rates.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/if_link.h>
#include <linux/rtnetlink.h>
#include <math.h>
#include <net/if.h>
#include <netlink/attr.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PIECE = 16384, FRESH = G_USEC_PER_SEC / 2 };

G_STATIC_ASSERT(NET_NAME_MAX > IF_NAMESIZE);

struct NetRates {
    int socket;
    guint32 sequence;      /* of the current request */
    gboolean renamed;      /* links added, removed or renamed since the last full read */
    int sysfs;             /* /sys/class/net, or -1 */
    GArray *links, *spare; /* NetRate arrays: the last sample, and a buffer for the next */
    gint64 read;           /* time of the last full read; 0: never */
    _Alignas(struct nlmsghdr) char piece[PIECE]; /* receive buffer */
};

NetRates *net_rates_new(GError **error)
{
    const struct sockaddr_nl address = {.nl_family = AF_NETLINK, .nl_groups = RTMGRP_LINK};
    g_autoptr(NetRates) rates = g_new(NetRates, 1);
    *rates = (NetRates){
        .socket = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE),
        .sysfs = open("/sys/class/net", O_RDONLY | O_DIRECTORY | O_CLOEXEC),
        .links = g_array_new(FALSE, FALSE, sizeof(NetRate)),
        .spare = g_array_new(FALSE, FALSE, sizeof(NetRate)),
    };

    if (rates->socket < 0 ||
        bind(rates->socket, (const struct sockaddr *)(const void *)&address, sizeof address) <
            0)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE,
                                    "cannot request the link counters over netlink");
    return g_steal_pointer(&rates);
}

void net_rates_free(NetRates *rates)
{
    if (!rates)
        return;

    io_close(&rates->socket);
    io_close(&rates->sysfs);
    g_array_unref(rates->links);
    g_array_unref(rates->spare);
    g_free(rates);
}

double net_counter_rate(guint64 old, guint64 new, double seconds)
{
    return new >= old &&seconds > 0 ? (double)(new - old) / seconds : NAN;
}

gboolean net_stats_parse(const void *body, size_t length, int *index, NetCounters *counters)
{
    struct if_stats_msg head;
    struct rtnl_link_stats64 stats = {0};
    if (length < sizeof head)
        return FALSE;

    memcpy(&head, body, sizeof head);
    size_t start = MIN(NLMSG_ALIGN(sizeof head), length);
    const struct nlattr *found = nla_find((const void *)((const char *)body + start),
                                          (int)(length - start), IFLA_STATS_LINK_64);
    if (!found || head.ifindex > G_MAXINT)
        return FALSE;

    (void)nla_memcpy(&stats, found, sizeof stats); /* struct size varies between kernels */
    *index = (int)head.ifindex;
    *counters = (NetCounters){
        .received = stats.rx_bytes,
        .sent = stats.tx_bytes,
        .errors = stats.rx_errors + stats.rx_dropped + stats.rx_missed_errors +
                  stats.tx_errors + stats.tx_dropped,
    };
    return TRUE;
}

/* Looks up the link's name. Returns FALSE if the link no longer exists. */
static gboolean lookup_link_name(const NetRates *rates, NetRate *link)
{
    struct ifreq request = {.ifr_ifindex = link->index};
    char path[NET_NAME_MAX + sizeof "/device"];
    if (ioctl(rates->socket, SIOCGIFNAME, &request) < 0)
        return FALSE;

    (void)g_strlcpy(link->name, request.ifr_name, sizeof link->name);
    (void)g_snprintf(path, sizeof path, "%s/device", link->name);
    link->physical = rates->sysfs >= 0 && faccessat(rates->sysfs, path, F_OK, 0) == 0;
    link->outer = g_str_has_prefix(link->name, "eth") || g_str_has_prefix(link->name, "en");
    return TRUE;
}

/* Finds the link in the last sample, where it usually has the same position. */
static const NetRate *find_previous_sample(const NetRates *rates, size_t position, int index)
{
    const GArray *links = rates->links;
    if (position < links->len && g_array_index(links, NetRate, position).index == index)
        return &g_array_index(links, NetRate, position);

    ARRAY_EACH (const NetRate, link, links)
        if (link->index == index)
            return link;
    return NULL;
}

static void update_link_rate(NetRate *link, const NetCounters *counters, gint64 now)
{
    double seconds = link->read ? (double)(now - link->read) / G_USEC_PER_SEC : 0;
    if (link->read && now - link->read < FRESH)
        return;

    link->in = net_counter_rate(link->counters.received, counters->received, seconds);
    link->out = net_counter_rate(link->counters.sent, counters->sent, seconds);
    link->counters = *counters;
    link->read = now;
}

static void handle_stats_message(NetRates *rates, gint64 now, const struct nlmsghdr *message)
{
    int index;
    NetCounters counters;
    if (!net_stats_parse(NLMSG_DATA(message), NLMSG_PAYLOAD(message, 0), &index, &counters))
        return;

    const NetRate *old = find_previous_sample(rates, rates->spare->len, index);
    NetRate link = old ? *old : (NetRate){.index = index};
    update_link_rate(&link, &counters, now);
    g_array_append_val(rates->spare, link);
}

typedef enum { MORE, DONE, REFUSED } ReplyStatus;

/* Processes the receive buffer. The reply to a single-link request is one message. */
static ReplyStatus process_netlink_reply(NetRates *rates, gint64 now, size_t length)
{
    const struct nlmsghdr *message = (const struct nlmsghdr *)(const void *)rates->piece;
    for (; NLMSG_OK(message, length); message = NLMSG_NEXT(message, length)) {
        if (message->nlmsg_seq != rates->sequence)
            rates->renamed = TRUE; /* a change notification */
        else if (message->nlmsg_type == RTM_NEWSTATS)
            handle_stats_message(rates, now, message);
        else
            return message->nlmsg_type == NLMSG_DONE ? DONE : REFUSED;

        if (message->nlmsg_seq == rates->sequence && !(message->nlmsg_flags & NLM_F_MULTI))
            return DONE;
    }
    return MORE;
}

static ssize_t receive_netlink_datagram(NetRates *rates)
{
    ssize_t got;
    do {
        got = recv(rates->socket, rates->piece, sizeof rates->piece, 0);
        if (got < 0 && errno == ENOBUFS) /* changes were lost */
            rates->renamed = TRUE;
    } while (got < 0 && (errno == ENOBUFS || errno == EINTR));
    return got;
}

/* Requests the counters of one link, or of all (index 0), into the spare array. */
static gboolean request_link_counters(NetRates *rates, int index, gint64 now)
{
    struct {
        struct nlmsghdr header;
        struct if_stats_msg body;
    } request = {
        .header = {.nlmsg_len = sizeof request,
                   .nlmsg_type = RTM_GETSTATS,
                   .nlmsg_flags = NLM_F_REQUEST | (index ? 0 : NLM_F_DUMP),
                   .nlmsg_seq = ++rates->sequence},
        .body = {.ifindex = (guint32)index,
                 .filter_mask = IFLA_STATS_FILTER_BIT(IFLA_STATS_LINK_64)},
    };

    ReplyStatus piece = send(rates->socket, &request, sizeof request, 0) < 0 ? REFUSED : MORE;
    while (piece == MORE) {
        ssize_t got = receive_netlink_datagram(rates);
        piece = got > 0 ? process_netlink_reply(rates, now, (size_t)got) : REFUSED;
    }
    return piece == DONE;
}

static gboolean refresh_all_link_rates(NetRates *rates, gint64 now, GError **error)
{
    g_array_set_size(rates->spare, 0);
    if (!request_link_counters(rates, 0, now))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "the kernel does not report the links' counters over netlink");

    for (guint i = rates->spare->len; i-- > 0;) {
        NetRate *link = &g_array_index(rates->spare, NetRate, i);
        if ((rates->renamed || !link->name[0]) && !lookup_link_name(rates, link))
            g_array_remove_index(rates->spare, i);
    }
    rates->renamed = FALSE;

    GArray *last = rates->links;
    rates->links = rates->spare;
    rates->spare = last;
    rates->read = now;
    return TRUE;
}

static void refresh_uplink_rates(NetRates *rates, gint64 now)
{
    ARRAY_EACH (NetRate, link, rates->links) {
        if (!link->physical && !link->outer)
            continue;

        g_array_set_size(rates->spare, 0);
        if (request_link_counters(rates, link->index, now) && rates->spare->len == 1)
            *link = g_array_index(rates->spare, NetRate, 0);
        else
            link->in = link->out = NAN;
    }
}

gboolean net_rates_read(NetRates *rates, gint64 now, gboolean all, GError **error)
{
    /* Drain change notifications: a full socket would have no room for the reply. */
    while (receive_netlink_datagram(rates) > 0)
        rates->renamed = TRUE;

    if (!rates->read || rates->renamed || (all && now - rates->read >= FRESH))
        return refresh_all_link_rates(rates, now, error);
    if (!all)
        refresh_uplink_rates(rates, now);
    return TRUE;
}

const NetRate *net_rates_get_link_rates(const NetRates *rates, size_t *count)
{
    *count = rates->links->len;
    return (const NetRate *)(const void *)rates->links->data;
}

const NetRate *net_rates_find(const NetRates *rates, const char *name)
{
    ARRAY_EACH (const NetRate, link, rates->links)
        if (strcmp(link->name, name) == 0)
            return link;
    return NULL;
}

void net_rates_total(const NetRates *rates, double *in, double *out)
{
    gboolean has_physical = FALSE, has_outer = FALSE;
    ARRAY_EACH (const NetRate, link, rates->links) {
        has_physical |= link->physical;
        has_outer |= link->outer;
    }

    *in = *out = has_physical || has_outer ? 0 : NAN;
    ARRAY_EACH (const NetRate, link, rates->links)
        if (has_physical ? link->physical : link->outer) {
            *in += link->in;
            *out += link->out;
        }
}
