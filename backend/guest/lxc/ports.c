#include "backend/guest/lxc/ports.h"

#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/guest/lxc/observe/net.h"
#include "backend/guest/spec/fields.h"

#include <net/if.h>
#include <sched.h>

enum { SECONDS = 60 };

#define RUN(error, ...) program_run((const char *[]){__VA_ARGS__, NULL}, SECONDS, NULL, error)

/* megabytes: per second; 0: no limit. */
static gboolean set_rate(const char *port, gint64 megabytes, GError **error)
{
    /* tc's "bps" means bytes per second. The burst is a tenth of a second of traffic, which TCP
     * needs to sustain the rate. */
    g_autofree char *rate = g_strdup_printf("%" G_GINT64_FORMAT "bps", megabytes << 20);
    g_autofree char *burst =
        g_strdup_printf("%" G_GINT64_FORMAT "kb", MIN(megabytes * 100, 1 << 18));
    /* These fail where there was no limit. */
    (void)RUN(NULL, "tc", "qdisc", "del", "dev", port, "root");
    (void)RUN(NULL, "tc", "qdisc", "del", "dev", port, "ingress");
    return !megabytes || (RUN(error, "tc", "qdisc", "add", "dev", port, "root", "tbf", "rate",
                              rate, "burst", burst, "latency", "50ms") &&
                          RUN(error, "tc", "qdisc", "add", "dev", port, "ingress") &&
                          RUN(error, "tc", "filter", "add", "dev", port, "ingress", "protocol",
                              "all", "u32", "match", "u32", "0", "0", "police", "rate", rate,
                              "burst", burst, "mtu", "64kb", "drop"));
}

/* Tests rate limiting in a thread with a temporary network namespace. Returns a GError or
 * NULL. */
static gpointer try_rate(gpointer unused)
{
    GError *failure = NULL;
    if (unshare(CLONE_NEWNET) == 0)
        (void)set_rate("lo", 1, &failure);
    return failure;
}

gboolean lxc_ports_check(const GuestSpec *old, const GuestSpec *spec, GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *before = guest_spec_nic(old, nic->index);
        if (!nic->rate || (before && before->rate))
            continue;
        g_autoptr(GError) failure = g_thread_join(g_thread_new("lxc-rate", try_rate, NULL));
        return !failure ||
               wire_fail_field(error, WIRE_ERROR_UNAVAILABLE,
                               guest_field_of_nic(nic->index, "rate"),
                               "this node can't limit the rate of net%d, which needs the "
                               "kernel's sch_tbf, cls_u32 and act_police: %s",
                               (int)nic->index, failure->message);
    }
    return TRUE;
}

/* old: the port's current settings, or NULL if unknown. */
static gboolean set_port(const char *port, const GuestNicSpec *old, const GuestNicSpec *nic,
                         GError **error)
{
    return ((old && nic->disconnect == old->disconnect) ||
            RUN(error, "ip", "link", "set", "dev", port, nic->disconnect ? "down" : "up")) &&
           ((old && nic->rate == old->rate) || set_rate(port, nic->rate, error));
}

gboolean lxc_ports_start(const GuestSpec *spec, pid_t init, GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        /* For any type but veth, the peer would be the node's own interface. */
        if ((!nic->rate && !nic->disconnect) || g_strcmp0(nic->connection, "veth") != 0)
            continue;
        char port[IF_NAMESIZE];
        g_autofree char *usual = g_strdup_printf("eth%d", (int)nic->index);
        g_autoptr(LxcNet) net =
            lxc_net_open(init, (const char *[]){nic->ifname ? nic->ifname : usual, NULL});
        if (!net)
            return wire_fail(error, WIRE_ERROR_FAILED,
                             "cannot rate-limit or disconnect net%d: the container has no "
                             "network of its own",
                             (int)nic->index);
        /* After a reboot from inside, a NIC that is pending until the next start is still
         * missing. */
        if (if_indextoname(lxc_net_peer(net, nic->mac), port) &&
            !set_port(port, &(GuestNicSpec){0}, nic, error))
            return FALSE;
    }
    return TRUE;
}

gboolean lxc_ports_change(const GuestSpec *running, const GuestSpec *old, const GuestSpec *spec,
                          GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *now = guest_spec_nic(running, nic->index);
        if (now && now->tap && *now->tap &&
            !set_port(now->tap, guest_spec_nic(old, nic->index), nic, error))
            return FALSE;
    }
    return TRUE;
}
