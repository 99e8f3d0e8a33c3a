#include "agent/guest/rules/bridge.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/net/link.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/remedy.h"

#include <string.h>

static gboolean has_non_link_local_ip(const NetLink *link)
{
    for (char **address = link->addresses; *address; address++)
        if (!g_str_has_prefix(*address, "fe80:"))
            return TRUE;
    return FALSE;
}

static gboolean is_nat_bridge(const char *name)
{
    return g_str_has_prefix(name, "lxcbr") || g_str_has_prefix(name, "virbr");
}

/* Ranks a link as the default bridge; 0 means unsuitable. libvirt's and LXC's NAT bridges come
 * last, and Docker's are not for guests. */
static int default_bridge_rank(const NetLink *link)
{
    if (link->type != NET_LINK_BRIDGE ||
        g_regex_match_simple("^(docker|podman|cni|br-[0-9a-f]{12}$)", link->name, G_REGEX_RAW,
                             0))
        return 0;
    if (strcmp(link->name, "vmbr0") == 0)
        return 5;
    if (link->vnet) /* if the node has no IP address on it, a vnet may be a tenant's */
        return has_non_link_local_ip(link) ? 3 : 0;
    if (is_nat_bridge(link->name))
        return link->name[0] == 'v' ? 2 : 1;
    return 3 + has_non_link_local_ip(link);
}

static void set_no_bridge_error(const GPtrArray *links, const char *missing, GError **error)
{
    g_autoptr(GString) others = g_string_new(NULL);
    const char *nic = NULL;
    PTR_EACH (const NetLink, link, links) {
        if (link->type == NET_LINK_BRIDGE)
            g_string_append_printf(others, "%s%s", others->len ? ", " : "choose ", link->name);
        else if (!nic && link->type != NET_LINK_LOOPBACK && !link->master &&
                 has_non_link_local_ip(link))
            nic = link->name;
    }

    g_autofree char *option = missing ? g_strconcat(" --name ", missing, NULL) : g_strdup("");
    const char *port = nic && !others->len ? nic : "NIC";
    wire_error_set_with_remedy(
        error, REMEDY("link.list"), WIRE_ERROR_NOT_FOUND, "bridge",
        "this node has no bridge %s: %s%screate one with 'gantry network "
        "bridge %s%s', create a NAT network with 'gantry vnet add lan "
        "--subnet 10.9.0.0/24 --nat', or use --bridge none for no network",
        missing ? missing : "for guests", others->str, others->len ? ", " : "", port, option);
}

/* Finds the named bridge, or the best one if name is NULL. The caller frees the result. */
static char *find_bridge(const char *name, GError **error)
{
    g_autoptr(GPtrArray) links = net_links_read(error);
    const char *best = NULL;
    int best_rank = 0;
    PTR_EACH (const NetLink, link, links) {
        int rank = name ? link->type == NET_LINK_BRIDGE && strcmp(link->name, name) == 0
                        : default_bridge_rank(link);
        if (rank > best_rank) {
            best = link->name;
            best_rank = rank;
        }
    }

    if (links && !best)
        set_no_bridge_error(links, name, error);
    return g_strdup(best);
}

gboolean guest_bridge_check_exists(const char *name, GError **error)
{
    if (!name || g_str_equal(name, "none"))
        return TRUE;
    g_autofree char *found = find_bridge(name, error);
    return found != NULL;
}

gboolean guest_bridge_resolve(json_t *params, GError **error)
{
    const char *name = guest_nic_add_params(params).bridge;
    if (name)
        return guest_bridge_check_exists(name, error);

    g_autofree char *best = find_bridge(NULL, error);
    if (!best)
        return FALSE;

    json_object_update_new(params,
                           guest_nic_add_params_json(&(GuestNicAddParams){.bridge = best}));
    return TRUE;
}

void guest_bridge_warn_of_nat(const char *name, const Job *job)
{
    g_autofree char *best = name && is_nat_bridge(name) ? find_bridge(NULL, NULL) : NULL;
    if (best && is_nat_bridge(best)) {
        job_warn(
            job,
            "the guest is on %s, behind NAT, so only this node reaches it: 'gantry network "
            "bridge NIC' creates a bridge to your network",
            name);
        job_offer_remedy(job, REMEDY("link.list"));
    }
}
