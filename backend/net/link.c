#include "backend/net/link.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/source.h"
#include "backend/net/rates.h"

#include <errno.h>
#include <fcntl.h>
#include <glib-unix.h>
#include <linux/rtnetlink.h>
#include <net/if.h>
#include <net/if_arp.h>
#include <netlink/netlink.h>
#include <netlink/route/addr.h>
#include <netlink/route/link.h>
#include <string.h>
#include <unistd.h>

enum { ADDRESSES_MAX = 256 };

static const struct {
    const char *kind;
    NetLinkType type;
} kinds[] = {
    {"bridge", NET_LINK_BRIDGE}, {"openvswitch", NET_LINK_BRIDGE}, {"veth", NET_LINK_VETH},
    {"tun", NET_LINK_TAP},       {"macvtap", NET_LINK_TAP},        {"vlan", NET_LINK_VLAN},
    {"bond", NET_LINK_BOND},     {"team", NET_LINK_BOND},
};

typedef struct nl_sock NetSocket;
typedef struct nl_cache NetCache;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetSocket, nl_socket_free)
G_DEFINE_AUTOPTR_CLEANUP_FUNC(NetCache, nl_cache_free)

void net_link_free(NetLink *link)
{
    if (!link)
        return;

    g_free(link->name);
    g_free(link->mac);
    g_free(link->master);
    g_free(link->lower);
    g_strfreev(link->addresses);
    g_free(link);
}

gboolean net_link_equal(const NetLink *a, const NetLink *b)
{
    return a->index == b->index && a->type == b->type && a->state == b->state &&
           a->mtu == b->mtu && a->speed == b->speed && strcmp(a->name, b->name) == 0 &&
           g_strcmp0(a->mac, b->mac) == 0 && g_strcmp0(a->master, b->master) == 0 &&
           g_strcmp0(a->lower, b->lower) == 0 &&
           g_strv_equal((const char *const *)a->addresses, (const char *const *)b->addresses);
}

const char *net_link_type_name(NetLinkType type)
{
    static const char *const names[] = {
        [NET_LINK_OTHER] = "other",   [NET_LINK_PHYSICAL] = "physical",
        [NET_LINK_BRIDGE] = "bridge", [NET_LINK_VETH] = "veth",
        [NET_LINK_TAP] = "tap",       [NET_LINK_VLAN] = "vlan",
        [NET_LINK_BOND] = "bond",     [NET_LINK_LOOPBACK] = "loopback"};
    return names[type];
}

const char *net_link_state_name(NetLinkState state)
{
    static const char *const names[] = {
        [NET_LINK_DOWN] = "down", [NET_LINK_NO_CARRIER] = "no-carrier", [NET_LINK_UP] = "up"};
    return names[state];
}

NetLinkType net_link_type_from_netlink(const char *kind, unsigned arp_type, gboolean has_device)
{
    for (size_t i = 0; kind && i < G_N_ELEMENTS(kinds); i++)
        if (strcmp(kinds[i].kind, kind) == 0)
            return kinds[i].type;
    if (arp_type == ARPHRD_LOOPBACK)
        return NET_LINK_LOOPBACK;
    return has_device ? NET_LINK_PHYSICAL : NET_LINK_OTHER;
}

NetLinkState net_link_state_from_flags(unsigned flags)
{
    if (!(flags & IFF_UP))
        return NET_LINK_DOWN;
    return flags & IFF_RUNNING ? NET_LINK_UP : NET_LINK_NO_CARRIER;
}

static char *format_mac(struct rtnl_link *link)
{
    struct nl_addr *address = rtnl_link_get_addr(link);
    if (!address || nl_addr_get_len(address) == 0 || nl_addr_iszero(address))
        return NULL;
    char text[128];
    return g_strdup(nl_addr2str(address, text, sizeof text));
}

static void read_link_type_and_speed(int sysfs, struct rtnl_link *source, NetLink *link)
{
    char path[NET_NAME_MAX + sizeof "/device"];
    (void)g_snprintf(path, sizeof path, "%s/device", link->name);
    gboolean has_device = sysfs >= 0 && faccessat(sysfs, path, F_OK, 0) == 0;
    link->type = net_link_type_from_netlink(rtnl_link_get_type(source),
                                            rtnl_link_get_arptype(source), has_device);
    if (link->type != NET_LINK_PHYSICAL || link->state != NET_LINK_UP)
        return; /* for other links the kernel reports no speed, or -1 */

    (void)g_snprintf(path, sizeof path, "%s/speed", link->name);
    gint64 speed = proc_attribute_read_number(sysfs, path, 0);
    link->speed = speed > 0 && speed < G_MAXINT ? (int)speed : 0;
}

/* Returns NULL if there is no such link. */
static char *link_name_by_index(NetCache *links, int index)
{
    char name[NET_NAME_MAX];
    return index ? g_strdup(rtnl_link_i2name(links, index, name, sizeof name)) : NULL;
}

static NetLink *link_from_rtnl(struct rtnl_link *source, NetCache *links, GHashTable *by_index,
                               int sysfs)
{
    const GPtrArray *addresses =
        g_hash_table_lookup(by_index, GINT_TO_POINTER(rtnl_link_get_ifindex(source)));
    NetLink *link = g_new(NetLink, 1);
    *link = (NetLink){
        .index = rtnl_link_get_ifindex(source),
        .name = g_strndup(rtnl_link_get_name(source), NET_NAME_MAX - 1),
        .state = net_link_state_from_flags(rtnl_link_get_flags(source)),
        .mac = format_mac(source),
        .mtu = (int)rtnl_link_get_mtu(source),
        .master = link_name_by_index(links, rtnl_link_get_master(source)),
        .addresses = addresses ? g_strdupv((GStrv)(void *)addresses->pdata) : g_new0(char *, 1),
        .vnet = rtnl_link_get_group(source) == NET_VNET_GROUP,
    };

    read_link_type_and_speed(sysfs, source, link);
    if (link->type == NET_LINK_VLAN)
        link->lower = link_name_by_index(links, rtnl_link_get_link(source));
    return link;
}

/* Returns a table of link index -> GPtrArray of "address/prefix". */
static GHashTable *group_addresses_by_link(NetCache *cache)
{
    GHashTable *by_index =
        g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)g_ptr_array_unref);
    for (struct nl_object *object = nl_cache_get_first(cache); object;
         object = nl_cache_get_next(object)) {
        struct rtnl_addr *source = (struct rtnl_addr *)(void *)object;
        struct nl_addr *local = rtnl_addr_get_local(source);
        gpointer key = GINT_TO_POINTER(rtnl_addr_get_ifindex(source));
        char text[128];
        if (!local)
            continue;

        GPtrArray *list = g_hash_table_lookup(by_index, key);
        if (!list) {
            list = g_ptr_array_new_null_terminated(0, g_free, TRUE);
            g_hash_table_insert(by_index, key, list);
        }
        if (list->len >= ADDRESSES_MAX)
            continue;

        (void)nl_addr2str(local, text, sizeof text);
        /* libnl omits the prefix of a single-host address. */
        g_ptr_array_add(list,
                        strchr(text, '/')
                            ? g_strdup(text)
                            : g_strdup_printf("%s/%u", text, nl_addr_get_prefixlen(local)));
    }
    return by_index;
}

static gint compare_links(gconstpointer a, gconstpointer b)
{
    const NetLink *first = *(NetLink *const *)a, *second = *(NetLink *const *)b;
    return first->index - second->index;
}

GPtrArray *net_links_read(GError **error)
{
    g_autoptr(NetSocket) socket = nl_socket_alloc();
    g_autoptr(NetCache) links = NULL;
    g_autoptr(NetCache) addresses = NULL;

    int code = socket ? nl_connect(socket, NETLINK_ROUTE) : -NLE_NOMEM;
    if (code == 0)
        code = rtnl_link_alloc_cache(socket, AF_UNSPEC, &links);
    if (code == 0)
        code = rtnl_addr_alloc_cache(socket, &addresses);
    if (code < 0)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                              "can't read the links over netlink: %s", nl_geterror(code));

    g_auto(Descriptor) sysfs = open("/sys/class/net", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    g_autoptr(GHashTable) by_index = group_addresses_by_link(addresses);
    GPtrArray *list = g_ptr_array_new_with_free_func((GDestroyNotify)net_link_free);
    for (struct nl_object *object = nl_cache_get_first(links);
         object && list->len < NET_LINKS_MAX; object = nl_cache_get_next(object)) {
        struct rtnl_link *source = (struct rtnl_link *)(void *)object;
        if (rtnl_link_get_name(source))
            g_ptr_array_add(list, link_from_rtnl(source, links, by_index, sysfs));
    }

    g_ptr_array_sort(list, compare_links);
    return list;
}

const NetLink *net_links_find(const GPtrArray *links, const char *name)
{
    PTR_EACH (const NetLink, link, links)
        if (g_strcmp0(link->name, name) == 0)
            return link;
    return NULL;
}

/* ---- monitoring ---- */

enum { DEBOUNCE_MS = 200, PIECE = 32768 };

struct NetMonitor {
    int descriptor;
    GMainContext *context;
    GSource *readable;
    GSource *debounce; /* coalescing timer; NULL if no event is pending */
    NetMonitorChanged changed;
    gpointer user;
};

static gboolean on_debounce_timeout(gpointer user)
{
    NetMonitor *monitor = user;
    g_clear_pointer(&monitor->debounce, g_source_unref);
    monitor->changed(monitor->user); /* may free the monitor */
    return G_SOURCE_REMOVE;
}

/* Empties the socket and discards the contents. An overrun (ENOBUFS) also counts as an event.
 * Returns FALSE if the socket is broken. */
static gboolean drain_socket(int descriptor)
{
    char piece[PIECE];
    for (;;) {
        ssize_t got = recv(descriptor, piece, sizeof piece, MSG_DONTWAIT | MSG_TRUNC);
        if (got > 0 || (got < 0 && (errno == EINTR || errno == ENOBUFS)))
            continue;
        return got < 0 && (errno == EAGAIN || errno == EWOULDBLOCK);
    }
}

static gboolean on_netlink_readable(gint descriptor, GIOCondition condition, gpointer user)
{
    NetMonitor *monitor = user;
    gboolean is_intact = drain_socket(descriptor);
    if (!monitor->debounce)
        monitor->debounce = gsource_attach_with_callback(
            g_timeout_source_new(DEBOUNCE_MS), monitor->context, on_debounce_timeout, monitor);
    return is_intact ? G_SOURCE_CONTINUE : G_SOURCE_REMOVE;
}

NetMonitor *net_monitor_new(GMainContext *context, NetMonitorChanged changed, gpointer user,
                            GError **error)
{
    const struct sockaddr_nl address = {
        .nl_family = AF_NETLINK,
        .nl_groups = RTMGRP_LINK | RTMGRP_IPV4_IFADDR | RTMGRP_IPV6_IFADDR,
    };
    g_auto(Descriptor) descriptor =
        socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_ROUTE);
    if (descriptor < 0 ||
        bind(descriptor, (const struct sockaddr *)(const void *)&address, sizeof address) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE,
                                    "can't watch the links over netlink");

    NetMonitor *monitor = g_new(NetMonitor, 1);
    *monitor = (NetMonitor){
        .descriptor = g_steal_fd(&descriptor),
        .context = context ? g_main_context_ref(context) : NULL,
        .changed = changed,
        .user = user,
    };

    monitor->readable =
        gsource_attach_with_callback(g_unix_fd_source_new(monitor->descriptor, G_IO_IN),
                                     context, G_SOURCE_FUNC(on_netlink_readable), monitor);
    return monitor;
}

void net_monitor_free(NetMonitor *monitor)
{
    if (!monitor)
        return;

    gsource_destroy_and_clear(&monitor->readable);
    gsource_destroy_and_clear(&monitor->debounce);
    (void)close(monitor->descriptor);
    if (monitor->context)
        g_main_context_unref(monitor->context);
    g_free(monitor);
}
