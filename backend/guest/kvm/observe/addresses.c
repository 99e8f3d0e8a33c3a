/* The IP addresses of a domain's NICs, from the guest agent, DHCP leases or ARP. */
#include "backend/guest/kvm/observe/describe.h"

#include "backend/wire/message.h"

enum { AGENT_TIMEOUT = 2 }; /* seconds */

/* Adds the addresses from one source, skipping NICs that an earlier source has filled in. */
static void add_domain_interface_ips(json_t *all, virDomainPtr domain, unsigned source,
                                     const char *name)
{
    g_autofree virDomainInterfacePtr *interfaces = NULL;
    int count = virDomainInterfaceAddresses(domain, &interfaces, source, 0);
    for (int i = 0; i < count; i++) {
        const virDomainInterface *interface = interfaces[i];
        if (interface->hwaddr && interface->naddrs > 0 &&
            g_strcmp0(interface->name, "lo") != 0) {
            g_autofree char *mac = g_ascii_strdown(interface->hwaddr, -1);
            json_t *known = json_object_get(all, mac);
            if (!known) {
                known = json_pack("{s:[], s:s}", "addresses", "from", name);
                json_object_set_new(all, mac, known);
            }

            json_t *list = json_object_get(known, "addresses");
            if (g_strcmp0(wire_get_string(known, "from", NULL), name) == 0)
                for (unsigned n = 0; n < interface->naddrs; n++)
                    wire_array_add_printf(list, "%s/%u", interface->addrs[n].addr,
                                          interface->addrs[n].prefix);
        }
        virDomainInterfaceFree(interfaces[i]);
    }
}

/* A guest agent query. Its thread references both members: the caller may stop waiting. */
typedef struct {
    virDomainPtr domain;
    GAsyncQueue *answers; /* of json_t */
} AgentQuery;

static gpointer query_guest_agent_ips(gpointer pointer)
{
    g_autofree AgentQuery *query = pointer;
    json_t *answer = json_object();
    (void)virDomainAgentSetResponseTimeout(query->domain, AGENT_TIMEOUT, 0);
    add_domain_interface_ips(answer, query->domain, VIR_DOMAIN_INTERFACE_ADDRESSES_SRC_AGENT,
                             "agent");
    (void)virDomainAgentSetResponseTimeout(query->domain,
                                           VIR_DOMAIN_AGENT_RESPONSE_TIMEOUT_BLOCK, 0);

    (void)virDomainFree(query->domain);
    g_async_queue_push(query->answers, answer);
    g_async_queue_unref(query->answers);
    return NULL;
}

json_t *kvm_read_guest_ip_addresses(virDomainPtr domain, gboolean agent, gint64 timeout_us)
{
    json_t *all = json_object();
    g_autoptr(GAsyncQueue) answers = NULL;
    gint64 until = g_get_monotonic_time() + timeout_us;
    if (agent && virDomainRef(domain) == 0) {
        answers = g_async_queue_new_full(wire_json_free);
        const AgentQuery query = {domain, g_async_queue_ref(answers)};
        g_thread_unref(
            g_thread_new("kvm-agent", query_guest_agent_ips, g_memdup2(&query, sizeof query)));
    }

    add_domain_interface_ips(all, domain, VIR_DOMAIN_INTERFACE_ADDRESSES_SRC_LEASE, "lease");
    add_domain_interface_ips(all, domain, VIR_DOMAIN_INTERFACE_ADDRESSES_SRC_ARP, "arp");

    gint64 left = until - g_get_monotonic_time();
    json_t *answer = answers ? g_async_queue_timeout_pop(answers, (guint64)MAX(left, 0)) : NULL;
    if (answer)
        json_object_update_new(all, answer);
    return all;
}
