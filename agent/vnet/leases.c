#include "agent/vnet/leases.h"

#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <string.h>

/* Limit on background changes per transaction; the rest go into the next one. */
enum { TIDY_MAX = 500 };

#define LEASE(X) X(INTEGER, guest) X(STRING, mac)
WIRE_STRUCT(LeaseDocument, lease_document, LEASE)

struct VnetLeases {
    const Agent *agent;
    const json_t *config;
    GPtrArray *all;      /* owns the leases */
    GHashTable *by_path; /* store path of the lease's document -> VnetLease */
};

static const char *const address_keys[] = {"address", "address6"};

static void lease_free(gpointer data)
{
    VnetLease *lease = data;
    g_free(lease->vnet);
    g_free(lease->address);
    g_free(lease->mac);
    g_free(lease);
}

static char *address_lease_document_path(const char *vnet, const char *address)
{
    return g_strdup_printf(VNET_ADDRESS_FOLDER "/%s/%s", vnet, address);
}

static VnetLease *find_ip_lease(const VnetLeases *leases, const char *vnet, const char *address)
{
    g_autofree char *path = address_lease_document_path(vnet, address);
    return g_hash_table_lookup(leases->by_path, path);
}

static VnetLease *add_vnet_address_lease(VnetLeases *leases, const char *vnet,
                                         const char *address)
{
    VnetLease *lease = g_new(VnetLease, 1);
    *lease = (VnetLease){g_strdup(vnet), g_strdup(address), g_strdup("")};
    g_ptr_array_add(leases->all, lease);
    g_hash_table_insert(leases->by_path, address_lease_document_path(vnet, address), lease);
    return lease;
}

static void release_ip_lease(VnetLease *lease)
{
    lease->guest = 0;
    lease->edit = VNET_LEASE_CHANGED;
}

static void load_ip_lease_from_document(VnetLeases *leases, const StoreDocument *document)
{
    g_auto(GStrv) words = g_strsplit(document->path + strlen(VNET_ADDRESS_FOLDER), "/", -1);
    g_autoptr(json_t) json = document_parse(document->content);
    const LeaseDocument stored = lease_document(json);
    if (g_strv_length(words) != 3 || !stored.mac)
        return;

    const Vnet vnet = vnet_of(vnet_find(leases->config, words[1], NULL));
    g_autofree char *owner = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", (int)stored.guest);
    VnetLease *lease = add_vnet_address_lease(leases, words[1], words[2]);
    text_replace_with_copy(&lease->mac, stored.mac);
    lease->guest = (int)stored.guest;
    lease->revision = document->revision;

    if (lease->guest && !store_get(leases->agent->store, owner))
        release_ip_lease(lease);
    if (!vnet_contains_address(&vnet, lease->address)) {
        lease->guest = 0;
        lease->edit = VNET_LEASE_REMOVED;
    }
}

VnetLeases *vnet_leases_read(const Agent *agent, const json_t *config)
{
    VnetLeases *leases = g_new(VnetLeases, 1);
    *leases = (VnetLeases){agent, config, g_ptr_array_new_with_free_func(lease_free),
                           g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL)};
    DOCUMENT_EACH (document, agent->store, VNET_ADDRESS_FOLDER)
        load_ip_lease_from_document(leases, document);
    return leases;
}

void vnet_leases_free(VnetLeases *leases)
{
    g_ptr_array_unref(leases->all);
    g_hash_table_unref(leases->by_path);
    g_free(leases);
}

static int compare_lease_addresses(gconstpointer left, gconstpointer right)
{
    const VnetLease *both[] = {*(const VnetLease *const *)left,
                               *(const VnetLease *const *)right};
    const int order = strcmp(both[0]->vnet, both[1]->vnet);
    if (order)
        return order;

    guint8 bytes[2][16] = {{0}};
    int family[2] = {0};
    guint prefix;
    for (int i = 0; i < 2; i++)
        (void)net_address_parse(both[i]->address, &family[i], bytes[i], &prefix);

    if (family[0] != family[1])
        return family[0] - family[1];
    return memcmp(bytes[0], bytes[1], sizeof bytes[0]);
}

GPtrArray *vnet_leases_list_assigned(const VnetLeases *leases)
{
    g_autoptr(GHashTable) oldest = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    GPtrArray *held = g_ptr_array_new();

    PTR_EACH (VnetLease, lease, leases->all) {
        if (!lease->guest)
            continue;

        g_autofree char *nic =
            g_strdup_printf("%d %s %s %d", lease->guest, lease->vnet, lease->mac,
                            (int)vnet_ip_family_of(lease->address));
        VnetLease *other = g_hash_table_lookup(oldest, nic);
        lease->pending = other && other->revision <= lease->revision;
        if (other && !lease->pending)
            other->pending = TRUE;
        if (!lease->pending)
            g_hash_table_insert(oldest, g_steal_pointer(&nic), lease);
        g_ptr_array_add(held, lease);
    }

    g_ptr_array_sort(held, compare_lease_addresses);
    return held;
}

/* ---- assigning ---- */

typedef struct {
    VnetLeases *leases;
    int guest;
    const char *name; /* net0 */
    VnetNic nic;
    Vnet vnet;
    const char *mac;    /* in lower case */
    const json_t *nics; /* all NICs of the guest */
    gboolean in_force;
} AddressRequest;

static gboolean fail_already_leased(const AddressRequest *call, const VnetLease *lease,
                                    const char *what, const char *field, GError **error)
{
    g_autoptr(json_t) other = vnet_lookup_guest_by_number(call->leases->agent, lease->guest);
    g_autofree char *remedy =
        call->nic.changed ? g_strdup("choose another, or leave it out to get a free one")
        : g_str_equal(field, "mac")
            ? g_strdup_printf("give it another with 'gantry guest nic-set %d %s --mac MAC'",
                              call->guest, call->name)
            : g_strdup_printf("'gantry guest nic-set %d %s --unset %s' gives it a free one",
                              call->guest, call->name, field);
    return wire_fail_reason(error, WIRE_REASON_ADDRESS_TAKEN, WIRE_ERROR_STATE, field,
                            "NIC %s can't have %s in network %s, as %s %s has it: %s",
                            call->name, what, lease->vnet, wire_get_string(other, "id", ""),
                            wire_get_string(other, "name", ""), remedy);
}

static VnetLease *assign_lease_to_requesting_nic(const AddressRequest *call, VnetLease *lease)
{
    gboolean is_own = lease->guest == call->guest, fits = g_str_equal(lease->mac, call->mac);
    lease->wanted = TRUE;
    lease->lags = is_own && !fits && !call->in_force;
    if (is_own && (fits || lease->lags))
        return lease;

    text_replace_with_copy(&lease->mac, call->mac);
    lease->guest = call->guest;
    lease->edit = VNET_LEASE_CHANGED;
    return lease;
}

static VnetLease *claim_address(const AddressRequest *call, const char *address, GError **error)
{
    VnetFamily family = vnet_ip_family_of(address);
    VnetLease *lease = find_ip_lease(call->leases, call->nic.bridge, address);

    if (g_strcmp0(address, vnet_gateway(&call->vnet, family)) == 0)
        return wire_fail_reason_null(error, WIRE_REASON_ADDRESS_TAKEN, WIRE_ERROR_STATE,
                                     address_keys[family],
                                     "%s can't have %s, the gateway of %s: choose another",
                                     call->name, address, call->nic.bridge);
    if (lease && lease->guest && (lease->guest != call->guest || lease->wanted)) {
        (void)fail_already_leased(call, lease, address, address_keys[family], error);
        return NULL;
    }

    return assign_lease_to_requesting_nic(
        call, lease ? lease : add_vnet_address_lease(call->leases, call->nic.bridge, address));
}

/* Returns whether the IP address lease belongs to the guest, but none of its NICs has the
 * lease's MAC address or is configured with its IP address any more. */
static gboolean is_orphaned_lease(const AddressRequest *call, const VnetLease *lease)
{
    if (lease->guest != call->guest || lease->wanted)
        return FALSE;

    JSON_MEMBERS (name, json, call->nics) {
        const VnetNic nic = vnet_nic_of(json);
        const char *named =
            vnet_ip_family_of(lease->address) == VNET_IPV4 ? nic.address : nic.address6;
        if (g_strcmp0(nic.bridge, lease->vnet) == 0 &&
            (g_ascii_strcasecmp(WIRE_OR(nic, mac, ""), lease->mac) == 0 ||
             (named && net_address_equal(named, lease->address))))
            return FALSE;
    }
    return TRUE;
}

/* Returns the NIC's current lease, possibly under its former MAC address, or else a former
 * lease. */
static VnetLease *find_nic_lease(const AddressRequest *call, VnetFamily family)
{
    VnetLease *former = NULL, *orphan = NULL;
    PTR_EACH (VnetLease, lease, call->leases->all) {
        gboolean fits = g_str_equal(lease->mac, call->mac);
        if (!fits && !is_orphaned_lease(call, lease))
            continue;
        if (vnet_ip_family_of(lease->address) != family ||
            !g_str_equal(lease->vnet, call->nic.bridge) || lease->edit == VNET_LEASE_REMOVED)
            continue;
        if (vnet_is_routed_address(&call->vnet, lease->address) ||
            g_strcmp0(lease->address, vnet_gateway(&call->vnet, family)) == 0)
            continue;

        if (!fits)
            orphan = lease;
        else if (lease->guest == call->guest)
            return lease;
        else if (!lease->guest)
            former = lease;
    }
    return orphan ? orphan : former;
}

static VnetLease *claim_free_address(const AddressRequest *call, VnetFamily family,
                                     GError **error)
{
    const char *subnet = vnet_subnet(&call->vnet, family);
    VnetLease *lease = find_nic_lease(call, family);

    for (guint32 nth = 1; !lease; nth++) {
        g_autofree char *address = subnet_nth_host(subnet, nth);
        if (!address)
            return wire_fail_null(error, WIRE_ERROR_LIMIT,
                                  "%s gets no address: all of %s in %s are taken. Widen the "
                                  "subnet with 'gantry vnet set', or delete a guest",
                                  call->name, subnet, call->nic.bridge);

        VnetLease *present = find_ip_lease(call->leases, call->nic.bridge, address);
        if (g_strcmp0(address, vnet_gateway(&call->vnet, family)) != 0 &&
            !(present && present->guest))
            lease = present ? present
                            : add_vnet_address_lease(call->leases, call->nic.bridge, address);
    }

    return assign_lease_to_requesting_nic(call, lease);
}

static gboolean assign_address_of_family(const AddressRequest *call, VnetFamily family,
                                         json_t *answer, GError **error)
{
    const char *subnet = vnet_subnet(&call->vnet, family);
    const char *setting = family == VNET_IPV4 ? call->nic.address : call->nic.address6;
    g_autofree char *named = subnet_strip_prefix(setting);

    /* Assign no address of a family that the NIC does not use: the guest's name must not
     * resolve to an address that it does not answer on. */
    if (!subnet ||
        (!call->nic.changed && vnet_nic_lacks_address_family(&call->nic, &call->vnet, family)))
        return TRUE;

    if (named && !vnet_contains_address(&call->vnet, named)) {
        if (!call->nic.changed)
            return TRUE;
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, address_keys[family],
            "%s is not a host address in %s of %s: choose one that is, leave it out to "
            "get a free one, or add it with 'gantry vnet set --routed-addresses'",
            named, subnet, call->nic.bridge);
    }

    /* With an external router, that router's DHCP server assigns the address. */
    if (!named && !vnet_has_node_gateway(&call->vnet) && (setting || !call->nic.writable))
        return TRUE;

    const VnetLease *lease;
    if (named)
        lease = claim_address(call, named, error);
    else
        lease = claim_free_address(call, family, error);
    if (!lease)
        return FALSE;

    wire_set_nonempty_string(answer, address_keys[family], lease->address);
    return TRUE;
}

static gboolean check_mac(const AddressRequest *call, GError **error)
{
    if (!g_regex_match_simple("^[0-9a-f]{2}(:[0-9a-f]{2}){5}$", call->mac,
                              G_REGEX_DOLLAR_ENDONLY, 0) ||
        g_str_equal(call->mac, VNET_GATEWAY_MAC))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "mac",
                               "%s needs a MAC address of its own in %s: set one with --mac",
                               call->name, call->nic.bridge);
    PTR_EACH (const VnetLease, lease, call->leases->all)
        if (lease->guest && lease->guest != call->guest && g_str_equal(lease->mac, call->mac) &&
            g_str_equal(lease->vnet, call->nic.bridge))
            return fail_already_leased(call, lease, call->mac, "mac", error);
    return TRUE;
}

json_t *vnet_leases_assign(VnetLeases *leases, int guest, const json_t *nics, gboolean in_force,
                           GError **error)
{
    g_autoptr(json_t) answers = json_object();
    JSON_MEMBERS (name, json, nics) {
        const VnetNic nic = vnet_nic_of(json);
        const json_t *network = vnet_find(leases->config, nic.bridge, NULL);
        g_autofree char *mac = g_ascii_strdown(WIRE_OR(nic, mac, ""), -1);
        const AddressRequest call = {leases,           guest, name, nic,
                                     vnet_of(network), mac,   nics, in_force};
        if (!network)
            continue;

        json_t *answer = json_object();
        json_object_set_new(answers, name, answer);
        /* Skip a NIC without a fixed MAC address, for which LXC generates a new one at each
         * start. */
        if (!nic.mac)
            continue;

        if (!check_mac(&call, error))
            return NULL;
        if (!assign_address_of_family(&call, VNET_IPV4, answer, error))
            return NULL;
        if (!assign_address_of_family(&call, VNET_IPV6, answer, error))
            return NULL;
    }
    return g_steal_pointer(&answers);
}

gboolean vnet_leases_prune(VnetLeases *leases, int guest, char *const *used)
{
    gboolean is_done = TRUE;
    PTR_EACH (VnetLease, lease, leases->all) {
        if (lease->guest != guest)
            continue;
        if (!lease->wanted && used && !net_address_in_list(lease->address, used))
            release_ip_lease(lease);
        else if (!lease->wanted || lease->lags)
            is_done = FALSE;
    }
    return is_done;
}

/* ---- writing to the store ---- */

StoreTransaction *vnet_leases_build_transaction(const VnetLeases *leases)
{
    const Store *store = leases->agent->store;
    g_autoptr(StoreTransaction) transaction = store_transaction_new();
    guint count = 0;

    PTR_EACH (const VnetLease, lease, leases->all) {
        if (lease->edit == VNET_LEASE_SAME || (count >= TIDY_MAX && !lease->wanted))
            continue;

        g_autofree char *path = address_lease_document_path(lease->vnet, lease->address);
        g_autoptr(json_t) json =
            lease_document_json(&(LeaseDocument){lease->guest, lease->mac});
        document_preserve_unknown_keys(store, path, json, "guest");
        g_autofree char *text = json_dumps(json, JSON_COMPACT | JSON_SORT_KEYS);

        document_require_unchanged(store, transaction, path);
        if (lease->edit == VNET_LEASE_REMOVED)
            store_transaction_add_delete(transaction, path);
        else
            store_transaction_put(transaction, path, text, strlen(text));
        count++;
    }

    document_require_unchanged(store, transaction, VNET_CONFIG_PATH);
    return count ? g_steal_pointer(&transaction) : NULL;
}
