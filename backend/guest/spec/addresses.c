#include "backend/guest/spec/addresses.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/guest/spec/fields.h"
#include "backend/wire/values/ip/host_address.h"

/* One IP version of one NIC. */
typedef struct {
    const GuestNicSpec *nic, *before; /* before may be NULL */
    GuestIpFamily family;
    const char *address_field, *gateway_field;
} Setting;

static const char *get_address(const GuestNicSpec *nic, GuestIpFamily family)
{
    if (!nic)
        return NULL;
    return family == GUEST_IPV6 ? nic->address6 : nic->address;
}

static const char *get_gateway(const GuestNicSpec *nic, GuestIpFamily family)
{
    if (!nic)
        return NULL;
    return family == GUEST_IPV6 ? nic->gateway6 : nic->gateway;
}

static gboolean is_address_changed(const Setting *setting)
{
    return g_strcmp0(get_address(setting->nic, setting->family),
                     get_address(setting->before, setting->family)) != 0;
}

static gboolean is_gateway_changed(const Setting *setting)
{
    return g_strcmp0(get_gateway(setting->nic, setting->family),
                     get_gateway(setting->before, setting->family)) != 0;
}

/* Returns FALSE if the address is not static. */
static gboolean parse_own_address(const Setting *setting, HostAddress *own)
{
    const char *text = get_address(setting->nic, setting->family);
    return text && host_address_parse_with_prefix(text, own);
}

static gboolean check_address(const Setting *setting, GError **error)
{
    HostAddress own;
    if (!is_address_changed(setting) || !parse_own_address(setting, &own))
        return TRUE;

    const char *fault = host_address_find_fault(&own);
    if (fault)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, setting->address_field,
                               "net%d cannot have the address %s: it %s",
                               (int)setting->nic->index,
                               get_address(setting->nic, setting->family), fault);
    return TRUE;
}

static gboolean check_gateway(const Setting *setting, const Job *job, GError **error)
{
    const char *text = get_gateway(setting->nic, setting->family);
    HostAddress own, gateway;
    const gboolean is_static = parse_own_address(setting, &own);
    const gboolean is_changed =
        is_gateway_changed(setting) || (is_static && is_address_changed(setting));
    if (!text || !is_changed)
        return TRUE;

    const char *fault = NULL;
    if (!host_address_parse(text, &gateway))
        fault = "is no IP address";
    else if (is_static)
        fault = host_address_find_gateway_fault(&gateway, &own);
    else
        fault = host_address_find_fault(&gateway);

    if (fault)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, setting->gateway_field,
                               "net%d cannot have the gateway %s: it %s",
                               (int)setting->nic->index, text, fault);

    /* A single address has no neighbours, so its gateway is always outside. */
    if (is_static && own.prefix < own.bits && !host_address_is_neighbour(&gateway, &own))
        job_warn(job,
                 "the gateway %s of net%d is outside %s, and works only if it is on the same "
                 "link: --%s sets another",
                 text, (int)setting->nic->index, get_address(setting->nic, setting->family),
                 setting->gateway_field);
    return TRUE;
}

static gboolean has_ipv4_route(const GuestSpec *spec)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const GuestIp ip = guest_nic_ip(nic, GUEST_IPV4);
        if (ip.gateway || ip.mode == GUEST_IP_DHCP || guest_nic_defaults_to_dhcp(nic))
            return TRUE;
    }
    return FALSE;
}

static void warn_of_lost_route(const GuestSpec *old, const GuestSpec *spec,
                               const GuestNicSpec *nic, const GuestNicSpec *before,
                               const Job *job)
{
    if (!before || g_strcmp0(before->bridge, nic->bridge) != 0)
        return;

    const char *address = guest_nic_ip(nic, GUEST_IPV4).address;
    if (!address || guest_nic_ip(before, GUEST_IPV4).address)
        return;

    if (has_ipv4_route(old) && !has_ipv4_route(spec))
        job_warn(job, "with %s in place of DHCP, %s has no default route: --gateway sets one",
                 address, spec->name);
}

static gboolean check_nic(const GuestNicSpec *nic, const GuestNicSpec *before, const Job *job,
                          GError **error)
{
    const Setting settings[] = {{nic, before, GUEST_IPV4, "address", "gateway"},
                                {nic, before, GUEST_IPV6, "address6", "gateway6"}};

    for (size_t i = 0; i < G_N_ELEMENTS(settings); i++) {
        if (!check_address(&settings[i], error))
            return FALSE;
        if (!check_gateway(&settings[i], job, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean check_name_servers(const char *servers, GError **error)
{
    SPLIT_EACH (server, servers, " ") {
        HostAddress address;
        if (host_address_parse(server, &address) && !host_address_is_unicast(&address))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "nameserver",
                                   "%s cannot be a DNS server: it is a multicast or reserved "
                                   "address",
                                   server);
    }
    return TRUE;
}

static gboolean check_search_domains(const char *domains, GError **error)
{
    SPLIT_EACH (domain, domains, " ")
        if (!g_regex_match_simple("^[\\w.~-]*$", domain, 0, 0))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "searchdomain",
                                   "'%s' is not a domain such as example.org: separate several "
                                   "with spaces",
                                   domain);
    return TRUE;
}

gboolean guest_addresses_check(const GuestSpec *old, const GuestSpec *spec, const Job *job,
                               GError **error)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *before = guest_spec_find_old_nic(old, spec, nic);
        if (!check_nic(nic, before, job, error))
            return FALSE;
        warn_of_lost_route(old, spec, nic, before, job);
    }

    const gboolean keeps_servers = old && g_strcmp0(old->nameserver, spec->nameserver) == 0;
    if (!keeps_servers && !check_name_servers(spec->nameserver, error))
        return FALSE;

    if (old && g_strcmp0(old->searchdomain, spec->searchdomain) == 0)
        return TRUE;
    return check_search_domains(spec->searchdomain, error);
}
