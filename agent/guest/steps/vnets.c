#include "agent/guest/steps/vnets.h"

#include "agent/guest/rules/addresses.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/guest/spec/fields.h"
#include "backend/net/link.h"
#include "backend/vnet/config.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/vnet.h"
#include "backend/wire/values/ip/net_address.h"

enum { ETHERNET_MTU = 1500 };

static const char **nic_address_field_for_family(GuestNicSpec *nic, VnetFamily family)
{
    return family == VNET_IPV4 ? &nic->address : &nic->address6;
}

static const char **nic_gateway_field_for_family(GuestNicSpec *nic, VnetFamily family)
{
    return family == VNET_IPV4 ? &nic->gateway : &nic->gateway6;
}

/* ---- leaving a network ---- */

/* Clears the addresses and gateways of the NIC's old network, unless this change sets them. */
static void clear_vnet_addresses(GuestNicSpec *nic, GuestNicSpec *before, const Vnet *vnet)
{
    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        const char **address = nic_address_field_for_family(nic, family),
                   **gateway = nic_gateway_field_for_family(nic, family);
        if (g_strcmp0(*address, *nic_address_field_for_family(before, family)) == 0 &&
            vnet_contains_address(vnet, *address))
            *address = NULL;
        if (g_strcmp0(*gateway, vnet_gateway(vnet, family)) == 0)
            *gateway = NULL;
    }
}

void guest_vnets_clear_addresses(const GuestCreation *task, GuestSpec *spec)
{
    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const Vnet vnet = vnet_of(guest_nic_find_vnet(task->request, nic));
        clear_vnet_addresses(nic, nic, &vnet);
    }
}

static const char *vnet_dns_server(const Vnet *vnet)
{
    if (vnet->nameserver || vnet->nameserver6)
        return vnet->nameserver ? vnet->nameserver : vnet->nameserver6;
    return !vnet_has_node_gateway(vnet) ? NULL : vnet->gateway ? vnet->gateway : vnet->gateway6;
}

static void clear_old_vnet_settings(const GuestCreation *task, GuestSpec *spec,
                                    GuestNicSpec *nic, GuestNicSpec *before)
{
    const Vnet vnet = vnet_of(guest_nic_find_vnet(task->request, before));
    g_autofree char *domain = g_strconcat(before->bridge, VNET_DOMAIN, NULL);
    if (g_strcmp0(spec->searchdomain, domain) == 0) {
        spec->searchdomain = NULL;
        if (g_strcmp0(spec->nameserver, vnet_dns_server(&vnet)) == 0)
            spec->nameserver = NULL;
    }

    if (!nic)
        return;
    clear_vnet_addresses(nic, before, &vnet);
    if (task->driver->seeded && nic->mtu == before->mtu)
        GUEST_UNSET(nic, mtu);

    const Vnet next = vnet_of(guest_nic_find_vnet(task->request, nic));
    if (!task->driver->seeded && !next.subnet && !next.subnet6 &&
        guest_nic_defaults_to_dhcp(nic))
        nic->address = "dhcp";
}

static void clear_settings_of_old_vnets(const GuestCreation *task, GuestSpec *spec,
                                        const GuestSpec *old)
{
    for (GuestNicSpec *before = old ? old->nics : NULL; before; before = before->next) {
        GuestNicSpec *nic = spec->nics;
        while (nic && guest_spec_find_old_nic(old, spec, nic) != before)
            nic = nic->next;
        if (guest_nic_find_vnet(task->request, before) &&
            (!nic || g_strcmp0(nic->bridge, before->bridge) != 0))
            clear_old_vnet_settings(task, spec, nic, before);
    }
}

/* ---- joining a network ---- */

static gboolean nic_addressing_changed(const GuestNicSpec *nic, const GuestNicSpec *before)
{
    return !before || g_strcmp0(nic->bridge, before->bridge) != 0 ||
           g_strcmp0(nic->mac, before->mac) != 0 ||
           g_strcmp0(nic->address, before->address) != 0 ||
           g_strcmp0(nic->address6, before->address6) != 0;
}

/* Returns TRUE if the request sets the NIC's bridge again without addresses. This is how a
 * guest picks up a subnet that was added or enlarged later. */
static gboolean request_renews_outdated_nic_ips(const TaskRequest *request,
                                                const GuestNicSpec *nic)
{
    const GuestNicSetParams params = guest_nic_set_params(request->params);
    const Vnet vnet = vnet_of(guest_nic_find_vnet(request, nic));
    const VnetNic facts = {.address = nic->address, .address6 = nic->address6};
    g_autofree char *name = guest_nic_dup_name(nic);
    return params.bridge && !params.address && !params.address6 &&
           g_strcmp0(params.nic, name) == 0 && vnet_nic_is_outdated(&facts, &vnet);
}

/* Only the first NIC gets a default route and the DNS server. A container's NIC inherits the
 * MTU of its bridge; a VM's needs it set explicitly. */
static void apply_assigned_addresses(const GuestCreation *task, GuestSpec *spec,
                                     GuestNicSpec *nic, gboolean writable,
                                     const NicAssignment *assigned)
{
    const Vnet vnet = vnet_of(guest_nic_find_vnet(task->request, nic));
    gboolean is_first = nic == spec->nics, is_static = FALSE;
    gboolean reattached = request_renews_outdated_nic_ips(task->request, nic);

    for (VnetFamily family = 0; family < VNET_FAMILIES; family++) {
        const char *given = family == VNET_IPV4 ? assigned->address : assigned->address6;
        const char **address = nic_address_field_for_family(nic, family),
                   **gateway = nic_gateway_field_for_family(nic, family);
        if (!given)
            continue;

        job_log(task->job, "net%d has the address %s in %s", (int)nic->index, given,
                nic->bridge);
        if ((!*address || (reattached && net_address_equal(*address, given))) && writable)
            *address = guest_spec_own_pointer(
                spec, g_strdup_printf("%s/%u", given,
                                      subnet_prefix_length(vnet_subnet(&vnet, family))));

        gboolean is_written = *address && net_address_equal(*address, given);
        if (is_written && is_first && !*gateway)
            *gateway = guest_spec_strdup(spec, vnet_gateway(&vnet, family));
        if (!is_written && g_strcmp0(*gateway, vnet_gateway(&vnet, family)) == 0)
            *gateway = NULL;
        is_static |= is_written;
    }

    if (is_static && is_first && vnet_dns_server(&vnet) && !spec->nameserver) {
        spec->nameserver = guest_spec_strdup(spec, vnet_dns_server(&vnet));
        if (!spec->searchdomain)
            spec->searchdomain =
                guest_spec_own_pointer(spec, g_strconcat(nic->bridge, VNET_DOMAIN, NULL));
    }

    if (task->driver->seeded && !nic->mtu && assigned->mtu != ETHERNET_MTU)
        GUEST_SET(nic, mtu, assigned->mtu);
}

/* A network's bridge outlasts its removal by a moment, and must not pass for an ordinary one.
 */
static gboolean check_not_removed_vnet(const GuestCreation *task, const GuestNicSpec *nic,
                                       const GuestNicSpec *before, GError **error)
{
    if (!nic->bridge || guest_nic_find_vnet(task->request, nic))
        return TRUE;
    if (before && g_strcmp0(nic->bridge, before->bridge) == 0)
        return TRUE;

    g_autoptr(GPtrArray) links = net_links_read(error);
    if (!links)
        return FALSE;

    const NetLink *link = net_links_find(links, nic->bridge);
    if (link && link->vnet)
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "bridge",
                               "virtual network %s is being removed: choose another bridge",
                               nic->bridge);
    return TRUE;
}

gboolean guest_vnets_assign_ips(const GuestCreation *task, GuestSpec *spec,
                                const GuestSpec *old, GError **error)
{
    gboolean writable = !task->driver->seeded || guest_spec_find_cloud_init_disk(spec),
             any = FALSE;
    g_autoptr(json_t) nics = json_object();
    clear_settings_of_old_vnets(task, spec, old);
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *before = guest_spec_find_old_nic(old, spec, nic);
        if (!check_not_removed_vnet(task, nic, before, error))
            return FALSE;

        gboolean changed = nic_addressing_changed(nic, before) ||
                           request_renews_outdated_nic_ips(task->request, nic);
        if (!guest_nic_find_vnet(task->request, nic))
            continue;
        guest_vnets_describe_nic(nics, nic, changed, changed && writable);
        any |= changed;
    }
    if (!any)
        return TRUE;

    const VnetAssignParams params = {.nics = nics, .plan = task->volumes.plan};
    g_autoptr(json_t) answers = guest_vnets_request_addresses(task->request, params, error);
    if (!answers)
        return FALSE;

    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        g_autofree char *name = guest_nic_dup_name(nic);
        const NicAssignment assigned = nic_assignment(json_object_get(answers, name));
        if (assigned.given.mtu && vnet_nic_of(json_object_get(nics, name)).changed)
            apply_assigned_addresses(task, spec, nic, writable, &assigned);
    }
    return TRUE;
}

gboolean guest_vnets_assign_ips_on_create(const GuestCreation *task, GuestSpec *spec,
                                          GError **error)
{
    const GuestCreateParams params = guest_create_params(task->request->params);
    const Vnet vnet = vnet_of(guest_nic_find_vnet(task->request, spec->nics));
    if (spec->nics && !params.spec && !params.address && (vnet.subnet || vnet.subnet6))
        spec->nics->address = NULL;
    return guest_vnets_assign_ips(task, spec, NULL, error);
}

/* ---- cloning and migrating ---- */

/* Returns the NIC's static or reserved address (g_free) without a prefix length, or NULL. */
static char *find_nic_ip_address(const json_t *reserved, const char *guest,
                                 const GuestNicSpec *nic, GuestIpFamily family)
{
    JSON_EACH (row, nic->mac ? reserved : NULL) {
        const char *address = wire_get_string(row, "address", "");
        if (g_str_equal(wire_get_string(row, "guest", ""), guest) &&
            g_ascii_strcasecmp(wire_get_string(row, "mac", ""), nic->mac) == 0 &&
            (strchr(address, ':') != NULL) == (family == GUEST_IPV6))
            return g_strdup(address);
    }
    return subnet_strip_prefix(guest_nic_ip(nic, family).address);
}

json_t *guest_vnets_map_old_to_new_addresses(const TaskRequest *request, const char *original,
                                             const GuestSpec *old, const GuestSpec *spec)
{
    g_autoptr(json_t) answer =
        json_object_get(request->settings, "vnets")
            ? task_call_agent(request, "vnet.addresses", json_object(), NULL)
            : NULL;
    const json_t *reserved = json_object_get(answer, "addresses");

    json_t *map = json_object();
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
            g_autofree char *from = find_nic_ip_address(
                reserved, original, guest_spec_nic(old, nic->index), family);
            g_autofree char *to = find_nic_ip_address(reserved, request->object, nic, family);
            if (from && to && !g_str_equal(from, to))
                wire_set_nonempty_string(map, from, to);
        }
    return map;
}

void guest_vnets_warn_if_node_local(const TaskRequest *request, const GuestSpec *spec,
                                    const char *node, const Job *job)
{
    for (const GuestNicSpec *nic = spec ? spec->nics : NULL; nic; nic = nic->next)
        if (g_strcmp0(vnet_of(guest_nic_find_vnet(request, nic)).kind, "local") == 0)
            job_warn(job,
                     "net%d of %s is in the local network %s: after the migration the NIC "
                     "reaches only that network's guests on %s, and its forwarded ports are at "
                     "the address of %s",
                     (int)nic->index, request->name, nic->bridge, node, node);
}
