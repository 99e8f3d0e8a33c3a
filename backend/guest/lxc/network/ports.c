#include "backend/guest/lxc/network/ports.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/guest/lxc/observe/net.h"
#include "backend/guest/vlan.h"

#include <net/if.h>
#include <sched.h>
#include <string.h>
#include <unistd.h>

enum { SECONDS = 60 };

#define RUN(error, ...) program_run((const char *[]){__VA_ARGS__, NULL}, SECONDS, NULL, error)
#define RUN_INSIDE(init, output, error, ...)                                                   \
    run_ip_in_netns(init, (const char *[]){__VA_ARGS__, NULL}, output, error)

/* Runs the node's ip(8) in the container's network namespace. */
static gboolean run_ip_in_netns(pid_t init, const char *const *arguments, char **output,
                                GError **error)
{
    g_autofree char *namespace = g_strdup_printf("--net=/proc/%d/ns/net", (int)init);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add_many(builder, "nsenter", namespace, "ip", NULL);
    g_strv_builder_addv(builder, (const char **)(gintptr)arguments);
    g_auto(GStrv) argv = g_strv_builder_end(builder);
    return program_run((const char *const *)argv, SECONDS, output, error);
}

const char *lxc_ports_guest_ifname(const GuestNicSpec *nic)
{
    g_autofree char *usual = g_strdup_printf("eth%d", (int)nic->index);
    return nic->ifname ? nic->ifname : g_intern_string(usual);
}

char *lxc_ports_find_host_veth(pid_t init, const GuestNicSpec *nic)
{
    char port[IF_NAMESIZE];
    g_autoptr(LxcNet) net =
        lxc_net_open_netlink(init, (const char *[]){lxc_ports_guest_ifname(nic), NULL});
    return net ? g_strdup(if_indextoname(lxc_net_peer_ifindex(net, nic->mac), port)) : NULL;
}

gboolean lxc_ports_require_private_netns(pid_t init, GError **error)
{
    static const char *const interfaces[] = {"lo", NULL};
    g_autoptr(LxcNet) net = lxc_net_open_netlink(init, interfaces);
    return net || wire_fail(error, WIRE_ERROR_FAILED,
                            "cannot set up the container's NICs: it is stopping, or shares the "
                            "node's network");
}

/* ---- rate and disconnect ---- */

/* megabytes: per second; 0: no limit. */
static gboolean set_rate_limit(const char *port, gint64 megabytes, GError **error)
{
    /* tc's "bps" means bytes per second. The burst is a tenth of a second of traffic, which TCP
     * needs to sustain the rate. */
    g_autofree char *rate = g_strdup_printf("%" G_GINT64_FORMAT "bps", megabytes << 20);
    g_autofree char *burst =
        g_strdup_printf("%" G_GINT64_FORMAT "kb", MIN(megabytes * 100, 1 << 18));

    /* These fail harmlessly if no limit was set. */
    (void)RUN(NULL, "tc", "qdisc", "del", "dev", port, "root");
    (void)RUN(NULL, "tc", "qdisc", "del", "dev", port, "ingress");
    if (!megabytes)
        return TRUE;

    if (!RUN(error, "tc", "qdisc", "add", "dev", port, "root", "tbf", "rate", rate, "burst",
             burst, "latency", "50ms"))
        return FALSE;
    if (!RUN(error, "tc", "qdisc", "add", "dev", port, "ingress"))
        return FALSE;
    return RUN(error, "tc", "filter", "add", "dev", port, "ingress", "protocol", "all", "u32",
               "match", "u32", "0", "0", "police", "rate", rate, "burst", burst, "mtu", "64kb",
               "drop");
}

/* Tests rate limiting in a thread with a temporary network namespace. Returns a GError or
 * NULL. */
static gpointer probe_rate_limit_support_in_thread(gpointer unused)
{
    GError *failure = NULL;
    if (unshare(CLONE_NEWNET) == 0)
        (void)set_rate_limit("lo", 1, &failure);
    return failure;
}

gboolean lxc_ports_check_rate_support(const GuestSpec *old, const GuestSpec *spec,
                                      GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *before = guest_spec_nic(old, nic->index);
        if (!nic->rate || (before && before->rate))
            continue;

        g_autoptr(GError) failure =
            g_thread_join(g_thread_new("lxc-rate", probe_rate_limit_support_in_thread, NULL));
        return !failure ||
               wire_fail_field(error, WIRE_ERROR_UNAVAILABLE,
                               guest_nic_field_name(nic->index, "rate"),
                               "this node can't limit the rate of net%d, which needs the "
                               "kernel's sch_tbf, cls_u32 and act_police: %s",
                               (int)nic->index, failure->message);
    }
    return TRUE;
}

/* Sets those of `rate` and `disconnect` in which nic differs from old, the port's current ones.
 */
static gboolean change_rate_and_link(const char *port, const GuestNicSpec *old,
                                     const GuestNicSpec *nic, GError **error)
{
    return (nic->rate == old->rate || set_rate_limit(port, nic->rate, error)) &&
           (nic->disconnect == old->disconnect ||
            RUN(error, "ip", "link", "set", "dev", port, nic->disconnect ? "down" : "up"));
}

gboolean lxc_ports_apply_rate_and_link(const GuestSpec *spec, pid_t init, GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        /* Only a veth has its own host-side interface. For any other NIC type, the peer would
         * be one of the node's interfaces. */
        if ((!nic->rate && !nic->disconnect) || g_strcmp0(nic->connection, "veth") != 0)
            continue;
        /* After a reboot the host-side veth may be missing, if the NIC was added but takes
         * effect only at the next start. */
        g_autofree char *port = lxc_ports_find_host_veth(init, nic);
        if (!port && !lxc_ports_require_private_netns(init, error))
            return FALSE;
        if (port && !change_rate_and_link(port, &(GuestNicSpec){0}, nic, error))
            return FALSE;
    }
    return TRUE;
}

/* ---- the pair ---- */

static gboolean link_has_sysfs_entry(const char *link, const char *name)
{
    g_autofree char *path = g_build_filename("/sys/class/net", link, name, NULL);
    return access(path, F_OK) == 0;
}

static gboolean needs_reconnect(const GuestNicSpec *old, const GuestNicSpec *nic)
{
    return !old || g_strcmp0(old->bridge, nic->bridge) != 0 || old->vlan != nic->vlan ||
           g_strcmp0(old->trunks, nic->trunks) != 0 || old->mtu != nic->mtu;
}

/* LXC replaces each x in an address with a random digit. */
gboolean lxc_ports_has_new_static_mac(const GuestNicSpec *old, const GuestNicSpec *nic)
{
    return nic->mac && !strpbrk(nic->mac, "xX") &&
           (!old->mac || g_ascii_strcasecmp(old->mac, nic->mac) != 0);
}

gboolean lxc_ports_check_bridge(const GuestNicSpec *old, const GuestNicSpec *nic,
                                GError **error)
{
    if (!needs_reconnect(old, nic))
        return TRUE;

    if (old && old->tap && link_has_sysfs_entry(old->tap, "master") &&
        !link_has_sysfs_entry(old->tap, "brport"))
        return wire_fail(error, WIRE_ERROR_STATE, "the NIC's port %s is not on a Linux bridge",
                         old->tap);
    if (nic->bridge && !link_has_sysfs_entry(nic->bridge, "bridge"))
        return wire_fail(error, WIRE_ERROR_STATE, "this node has no Linux bridge %s",
                         nic->bridge);

    return guest_vlan_check_bridge(nic, error);
}

/* As in LXC, the default is the bridge's MTU. The caller frees the result. */
static char *choose_mtu(const GuestNicSpec *nic)
{
    char *mtu =
        !nic->mtu && nic->bridge ? io_read_text("/sys/class/net/%s/mtu", nic->bridge) : NULL;
    if (mtu)
        return g_strchomp(mtu);
    return g_strdup_printf("%d", nic->mtu ? (int)nic->mtu : 1500);
}

/* Leaves the port down, so that it passes nothing before it is in its VLAN. It leaves the
 * bridge first, since a bridge's MTU follows that of its ports. */
static gboolean attach_to_bridge(pid_t init, const GuestNicSpec *nic, GError **error)
{
    if (!RUN(error, "ip", "link", "set", "dev", nic->tap, "down", "nomaster"))
        return FALSE;

    g_autofree char *mtu = choose_mtu(nic);
    if (!RUN_INSIDE(init, NULL, error, "link", "set", "dev", lxc_ports_guest_ifname(nic), "mtu",
                    mtu))
        return FALSE;
    if (!RUN(error, "ip", "link", "set", "dev", nic->tap, "mtu", mtu,
             nic->bridge ? "master" : NULL, nic->bridge))
        return FALSE;

    if (!nic->vlan && !nic->trunks)
        return TRUE;
    return guest_vlan_apply_to_port(nic->tap, nic->vlan, nic->trunks, error);
}

static gboolean change_veth_pair(pid_t init, const GuestNicSpec *old, const GuestNicSpec *nic,
                                 gboolean reconnects, GError **error)
{
    GuestNicSpec port = *old;
    port.disconnect |= reconnects;

    if (reconnects && !attach_to_bridge(init, nic, error))
        return FALSE;
    if (lxc_ports_has_new_static_mac(old, nic) &&
        !RUN_INSIDE(init, NULL, error, "link", "set", "dev", lxc_ports_guest_ifname(nic),
                    "address", nic->mac))
        return FALSE;
    return change_rate_and_link(nic->tap, &port, nic, error);
}

gboolean lxc_ports_reconfigure_veth(pid_t init, const GuestNicSpec *old,
                                    const GuestNicSpec *nic, GError **error)
{
    const gboolean reconnects = needs_reconnect(old, nic);
    if (change_veth_pair(init, old, nic, reconnects, error))
        return TRUE;
    /* Roll back. That may fail at the same step, in which case the port must not be left
     * down. */
    if (!change_veth_pair(init, nic, old, reconnects, NULL) && !old->disconnect && !old->vlan &&
        !old->trunks)
        (void)RUN(NULL, "ip", "link", "set", "dev", old->tap, "up",
                  old->bridge ? "master" : NULL, old->bridge);
    return FALSE;
}

gboolean lxc_ports_set_guest_link_up(pid_t init, const GuestNicSpec *nic, GError **error)
{
    return RUN_INSIDE(init, NULL, error, "link", "set", "dev", lxc_ports_guest_ifname(nic),
                      "up");
}

gboolean lxc_ports_plug(pid_t init, const GuestNicSpec *nic, GError **error)
{
    /* A bridge adopts its ports' lowest MAC address, so give the port a high one starting with
     * fe. */
    g_autofree char *random = guest_mac_new(), *mac = g_strconcat("fe", random + 2, NULL);
    g_autofree char *namespace = g_strdup_printf("%d", (int)init);

    if (!lxc_ports_unplug_veth(nic, error) ||
        !RUN(error, "ip", "link", "add", "name", nic->tap, "address", mac, "type", "veth",
             "peer", "name", lxc_ports_guest_ifname(nic), "netns", namespace))
        return FALSE;

    if (change_veth_pair(init, &(GuestNicSpec){0}, nic, TRUE, error) &&
        lxc_ports_set_guest_link_up(init, nic, error))
        return TRUE;
    (void)lxc_ports_unplug_veth(nic, NULL);
    return FALSE;
}

gboolean lxc_ports_unplug_veth(const GuestNicSpec *nic, GError **error)
{
    return !nic->tap || !if_nametoindex(nic->tap) ||
           RUN(error, "ip", "link", "delete", "dev", nic->tap);
}

gboolean lxc_ports_create_bridge(const char *name)
{
    return RUN(NULL, "ip", "link", "add", "name", name, "type", "bridge");
}

void lxc_ports_delete_link(const char *name)
{
    (void)RUN(NULL, "ip", "link", "delete", "dev", name);
}

/* ---- addresses ---- */

static const char *const family_options[] = {[GUEST_IPV4] = "-4", [GUEST_IPV6] = "-6"};

/* The default route is appended, so that another NIC's stays in use. */
gboolean lxc_ports_add_ip_in_container(pid_t init, const GuestNicSpec *nic,
                                       GuestIpFamily family, GError **error)
{
    const GuestIp ip = guest_nic_ip(nic, family);
    const char *option = family_options[family], *name = lxc_ports_guest_ifname(nic);
    if (!ip.address)
        return TRUE;

    if (!RUN_INSIDE(init, NULL, error, option, "address", "replace", ip.address, "dev", name,
                    family == GUEST_IPV4 ? "broadcast" : NULL, "+"))
        return FALSE;
    if (!ip.gateway)
        return TRUE;

    g_autofree char *route = NULL;
    if (!RUN_INSIDE(init, &route, error, option, "route", "show", "default", "via", ip.gateway,
                    "dev", name))
        return FALSE;
    if (*route)
        return TRUE;
    return RUN_INSIDE(init, NULL, error, option, "route", "append", "default", "via",
                      ip.gateway, "dev", name, ip.on_link ? "onlink" : NULL);
}

/* Ignores errors: the network manager may have removed the address and route already. */
void lxc_ports_remove_ip_in_container(pid_t init, const GuestNicSpec *nic, GuestIpFamily family)
{
    const GuestIp ip = guest_nic_ip(nic, family);
    const char *option = family_options[family], *name = lxc_ports_guest_ifname(nic);
    if (ip.mode == GUEST_IP_NONE)
        return;

    if (ip.gateway || !ip.address)
        (void)RUN_INSIDE(init, NULL, NULL, option, "route", "delete", "default", "dev", name,
                         ip.address ? "via" : NULL, ip.gateway);

    if (ip.address)
        (void)RUN_INSIDE(init, NULL, NULL, option, "address", "delete", ip.address, "dev",
                         name);
    else
        (void)RUN_INSIDE(init, NULL, NULL, option, "address", "flush", "dev", name, "scope",
                         "global");
}
