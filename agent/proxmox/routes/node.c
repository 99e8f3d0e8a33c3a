/* Nodes: /nodes, and /version. */
#include "agent/proxmox/routes/route.h"

#include <string.h>

/* Clients expect a hexadecimal id; this one spells "gantry". */
#define REPOSITORY "67616e747279"

static const ProxmoxField fields[] = {{"node", "id"},
                                      {"maxcpu", "cpus"},
                                      {"cpu", "cpu", PROXMOX_PART},
                                      {"mem", "mem_used"},
                                      {"maxmem", "mem_total"},
                                      {"disk", "root_used"},
                                      {"maxdisk", "root_total"},
                                      {"uptime", "boot", PROXMOX_SINCE},
                                      PROXMOX_FIELDS_END};

/* Returns an object keyed by node name: {} if this node can reach that node, else null. */
static json_t *find_cluster_nodes(const ProxmoxCall *call)
{
    json_t *nodes = json_object();
    WIRE_EACH (proxmox_peer, peer, call->greeting.peers) {
        const char *name = WIRE_OR(peer, name, "");
        /* This node counts as online, even while it is still discovering the other nodes. */
        gboolean seen = peer.member || g_str_equal(name, call->own);
        json_object_set_new(nodes, name, seen ? json_object() : json_null());
    }

    if (json_object_size(nodes) == 0)
        json_object_set_new(nodes, call->own, json_object());
    return nodes;
}

json_t *proxmox_rpc_all_nodes(const ProxmoxCall *call, const char *const *methods)
{
    json_t *nodes = find_cluster_nodes(call);
    g_autoptr(GArray) queries = g_array_new(FALSE, FALSE, sizeof(ProxmoxAgentCall));
    JSON_MEMBERS (name, results, nodes)
        for (size_t i = 0; json_is_object(results) && methods[i]; i++) {
            ProxmoxAgentCall query = {.node = name, .method = methods[i]};
            if (g_str_equal(methods[i], "guest.list"))
                query.params = json_pack("{s:o}", "fields", proxmox_guest_field_names());
            g_array_append_val(queries, query);
        }

    call->agents->ask((gpointer)queries->data, queries->len, call->agents->user);
    ARRAY_EACH (ProxmoxAgentCall, query, queries) {
        (void)json_object_set(json_object_get(nodes, query->node), query->method,
                              query->result);
        proxmox_warn_of_failed_call(call, query->node, query->method, query->error);
        proxmox_agent_call_clear(query);
    }
    return nodes;
}

json_t *proxmox_node_get_result_field(const json_t *results, const char *method,
                                      const char *member)
{
    return json_object_get(json_object_get(results, method), member);
}

json_t *proxmox_node_json(const char *name, const json_t *results)
{
    const json_t *node =
        json_array_get(proxmox_node_get_result_field(results, "node.list", "nodes"), 0);
    if (!node)
        return json_pack("{s:s,s:s,s:s}", "node", name, "status",
                         json_is_null(results) ? "offline" : "unknown", "level", "");
    json_t *made =
        json_pack("{s:s,s:s,s:i}", "status", "online", "level", "", "cgroup-mode", 2);
    proxmox_add_translated_fields(made, node, fields);
    return made;
}

static json_t *list_nodes(const ProxmoxCall *call, GError **error)
{
    static const char *const methods[] = {"node.list", "api.status", NULL};
    g_autoptr(json_t) nodes = proxmox_rpc_all_nodes(call, methods);

    json_t *made = json_array();
    JSON_MEMBERS (name, results, nodes) {
        json_t *one = proxmox_node_json(name, results);
        wire_set_string(one, "type", "node");
        wire_set_string_printf(one, "id", "node/%s", name);
        /* Terraform's provider needs ssl_fingerprint: send an empty one if no API server
         * reports it. */
        const json_t *server = json_object_get(results, "api.status");
        wire_set_string(one, "ssl_fingerprint", wire_get_string(server, "fingerprint", ""));
        json_array_append_new(made, one);
    }
    return made;
}

static json_t *space_usage_to_json(gint64 total, gint64 used)
{
    return json_pack("{s:I,s:I,s:I}", "total", (json_int_t)total, "used", (json_int_t)used,
                     "free", (json_int_t)(total - used));
}

static json_t *cpu_info(const json_t *node)
{
    static const ProxmoxField known[] = {{"cpus", "cpus"},
                                         {"cores", "physical_cores"},
                                         {"sockets", "sockets"},
                                         {"model", "cpu_model"},
                                         PROXMOX_FIELDS_END};
    json_t *made =
        json_pack("{s:i,s:s}", "user_hz", 100, "hvm", node_item(node).kvm ? "1" : "0");
    proxmox_add_translated_fields(made, node, known);
    return made;
}

static void add_kernel_and_firmware(const ProxmoxCall *call, NodeItem node, json_t *made)
{
    json_t *kernel =
        json_pack("{s:s,s:s}", "sysname", "Linux", "release", WIRE_OR(node, kernel, ""));
    json_object_set_new(made, "current-kernel", kernel);

    g_autoptr(json_t) answer = proxmox_call_gantryd(call, "node.system", NULL, NULL);
    if (!answer)
        return;

    const NodeSystemResult system = node_system_result(answer);
    wire_set_string(kernel, "machine", system.machine);
    wire_set_string(kernel, "version", system.kernel_build);
    json_object_set_new(made, "boot-info",
                        json_pack("{s:s}", "mode", system.efi ? "efi" : "legacy-bios"));
}

static json_t *show_node_status(const ProxmoxCall *call, GError **error)
{
    static const ProxmoxField known[] = {{"cpu", "cpu", PROXMOX_PART},
                                         {"wait", "iowait", PROXMOX_PART},
                                         {"uptime", "boot", PROXMOX_SINCE},
                                         {"kversion", "kernel"},
                                         PROXMOX_FIELDS_END};

    g_autoptr(json_t) node = proxmox_call_gantryd(call, "node.show", NULL, error);
    if (!node)
        return NULL;

    const NodeItem item = node_item(node);
    json_t *root_file_system = space_usage_to_json(item.root_total, item.root_used);
    wire_set_integer(root_file_system, "avail", item.root_total - item.root_used);
    json_t *memory = space_usage_to_json(item.mem_total, item.mem_used);
    /* Unavailable memory counts as used. */
    wire_set_integer(memory, "available", item.mem_total - item.mem_used);
    json_t *load = json_array();
    for (size_t i = 0; i < 3; i++)
        wire_array_add_printf(load, "%.2f", json_number_value(json_array_get(item.load, i)));

    json_t *made =
        json_pack("{s:i,s:s,s:o,s:o,s:o,s:o,s:o}", "idle", 0, "pveversion",
                  "pve-manager/" PROXMOX_VERSION "/" REPOSITORY, "loadavg", load, "cpuinfo",
                  cpu_info(node), "rootfs", root_file_system, "memory", memory, "swap",
                  space_usage_to_json(item.swap_total, item.swap_used));
    proxmox_add_translated_fields(made, node, known);
    json_object_set_new(made, "ksm", json_pack("{s:i}", "shared", 0)); /* not measured */
    add_kernel_and_firmware(call, item, made);
    return made;
}

static json_t *show_node_time(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) answer = proxmox_call_gantryd(call, "node.system", NULL, error);
    if (!answer)
        return NULL;

    const NodeSystemResult system = node_system_result(answer);
    const char *name = WIRE_OR(system, zone, "UTC");
    g_autoptr(GTimeZone) zone = g_time_zone_new_identifier(name);
    if (!zone)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "the time zone %s is not known here",
                              name);

    const json_int_t seconds = WIRE_OR(system, time, wire_now_unix_seconds());
    const int interval = g_time_zone_find_interval(zone, G_TIME_TYPE_UNIVERSAL, seconds);
    return json_pack("{s:s,s:I,s:I}", "timezone", name, "time", seconds, "localtime",
                     seconds + g_time_zone_get_offset(zone, interval));
}

static json_t *list_certificates(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) certificate =
        proxmox_rpc_get_result_field(call, "api.certificate", NULL, "certificate", error);
    if (!certificate)
        return NULL;
    return json_is_null(certificate) ? json_array() : json_pack("[O]", certificate);
}

/* ---- hardware ---- */

/* By default, memory controllers, bridges and processors are left out. */
static json_t *list_pci_devices(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all =
        proxmox_rpc_get_result_field(call, "node.buses", NULL, "pci", error);
    if (!all)
        return NULL;

    g_autofree char *hidden =
        g_ascii_strdown(wire_get_string(call->params, "pci-class-blacklist", "05;06;0b"), -1);
    g_strdelimit(hidden, ";, ", '|');

    json_t *made = json_array();
    JSON_EACH (device, all) {
        const char *class = wire_get_string(device, "class", "0x00");
        g_autofree char *base = g_strndup(class + strlen("0x"), 2);
        if (!proxmox_word_is_one_of(base, hidden))
            json_array_append(made, device);
    }
    return made;
}

static json_t *list_usb_devices(const ProxmoxCall *call, GError **error)
{
    return proxmox_rpc_get_result_field(call, "node.buses", NULL, "usb", error);
}

static json_t *show_version(const ProxmoxCall *call, GError **error)
{
    return json_pack("{s:s,s:s,s:s}", "version", PROXMOX_VERSION, "release", PROXMOX_RELEASE,
                     "repoid", REPOSITORY);
}

/* ---- network ---- */

static json_t *show_dns(const ProxmoxCall *call, GError **error)
{
    static const char *const keys[] = {"dns1", "dns2", "dns3"};
    g_autoptr(json_t) answer = proxmox_call_gantryd(call, "network.management", NULL, error);
    if (!answer)
        return NULL;

    const NetworkManagementResult network = network_management_result(answer);
    g_auto(GStrv) domains = g_strsplit(WIRE_OR(network, search, ""), " ", -1);
    g_auto(GStrv) servers = g_strsplit(WIRE_OR(network, dns, ""), " ", -1);

    json_t *made = json_object();
    wire_set_nonempty_string(made, "search", domains[0]);
    for (size_t i = 0; i < G_N_ELEMENTS(keys) && servers[i]; i++)
        wire_set_string(made, keys[i], servers[i]);
    return made;
}

/* Adds the first address of each family, as address, prefix length and CIDR. */
static void add_addresses(json_t *made, const json_t *addresses)
{
    static const struct {
        const char *address, *netmask, *cidr;
    } keys[] = {{"address", "netmask", "cidr"}, {"address6", "netmask6", "cidr6"}};

    for (size_t i = json_array_size(addresses); i-- > 0;) {
        const char *text = json_string_value(json_array_get(addresses, i));
        const char *slash = text ? strchr(text, '/') : NULL;
        size_t family = text && strchr(text, ':') != NULL;
        if (!slash || g_str_has_prefix(text, "fe80:"))
            continue;

        json_object_set_new(made, keys[family].cidr, json_string(text));
        json_object_set_new(made, keys[family].address,
                            json_stringn(text, (size_t)(slash - text)));
        json_object_set_new(made, keys[family].netmask, json_string(slash + 1));
    }
}

/* stanza: of /etc/network/interfaces; ipv6: it is an inet6 stanza. */
static void add_stanza_options(json_t *made, const json_t *stanza, gboolean ipv6)
{
    static const struct {
        const char *option, *theirs, *theirs6;
    } names[] = {{"gateway=", "gateway", "gateway6"}, {"bridge-ports=", "bridge_ports"},
                 {"bridge_ports=", "bridge_ports"},   {"bond-slaves=", "slaves"},
                 {"bond-mode=", "bond_mode"},         {"vlan-raw-device=", "vlan-raw-device"}};

    JSON_EACH (option, network_item(stanza).options) {
        const char *text = json_string_value(option);
        for (size_t i = 0; text && i < G_N_ELEMENTS(names); i++)
            if (g_str_has_prefix(text, names[i].option))
                wire_set_string(made,
                                ipv6 && names[i].theirs6 ? names[i].theirs6 : names[i].theirs,
                                text + strlen(names[i].option));
        if (g_strcmp0(text, "bridge-vlan-aware=yes") == 0)
            wire_set_integer(made, "bridge_vlan_aware", 1);
    }
}

/* Terraform's provider logs in at the address that has a gateway, else at the first by
 * priority. Priority is the position in the file, so that lxcbr0 or docker0 come last. */
static void add_interface_settings(json_t *made, const json_t *stanzas, const char *name)
{
    for (size_t i = json_array_size(stanzas); i-- > 0;) {
        const json_t *stanza = json_array_get(stanzas, i);
        const NetworkItem item = network_item(stanza);
        if (!g_str_equal(WIRE_OR(item, name, ""), name))
            continue;

        gboolean ipv6 = g_strcmp0(item.family, "inet6") == 0;
        wire_set_integer(made, "priority", (json_int_t)i + 1);
        if (ipv6) /* the IPv4 "method" depends only on whether there is an address */
            json_object_set_new(made, "method6", json_string(WIRE_OR(item, method, "manual")));
        if (wire_get_boolean(stanza, "automatic", FALSE))
            wire_set_integer(made, "autostart", 1);
        add_stanza_options(made, stanza, ipv6);
    }
}

static gboolean interface_type_matches(const char *wanted, const char *type)
{
    if (!wanted || g_str_equal(wanted, type) || g_str_equal(wanted, "include_sdn"))
        return TRUE;
    return proxmox_word_is_one_of(wanted, "any_bridge|any_local_bridge") &&
           g_str_equal(type, "bridge");
}

static json_t *list_interfaces(const ProxmoxCall *call, GError **error)
{
    const char *wanted = call->args.type;
    g_autoptr(json_t) links =
        proxmox_rpc_get_result_field(call, "link.list", NULL, "links", error);
    g_autoptr(json_t) stanzas =
        links ? proxmox_rpc_get_result_field(call, "network.list", NULL, "networks", NULL)
              : NULL;

    json_t *made = links ? json_array() : NULL;
    WIRE_EACH (link_item, link, links) {
        const char *type = text_is_any(link.type, "physical", "veth") ? "eth" : link.type;
        if (!text_is_any(link.type, "physical", "veth", "bridge", "bond", "vlan"))
            continue;
        if (!interface_type_matches(wanted, type))
            continue;

        json_t *one = json_pack("{s:s,s:s,s:i,s:i}", "iface", link.id, "type", type, "active",
                                g_strcmp0(link.state, "up") == 0, "priority",
                                (int)(json_array_size(stanzas) + EACH_INDEX(link) + 1));
        add_addresses(one, link.addresses.items);
        wire_set_string(one, "method", json_object_get(one, "address") ? "static" : "manual");
        add_interface_settings(one, stanzas, WIRE_OR(link, id, ""));
        json_array_append_new(made, one);
    }
    return made;
}

static const ProxmoxParameter network_parameters[] = {{"type", PROXMOX_STRING, .max = 32},
                                                      PROXMOX_END};

static const ProxmoxParameter pci_parameters[] = {
    {"pci-class-blacklist", PROXMOX_STRING, .max = 256},
    PROXMOX_IGNORED("verbose", BOOLEAN),
    PROXMOX_END};

static const ProxmoxParameter time_parameters[] = {
    {"timezone", PROXMOX_STRING, TRUE, .min = 1, .max = 64, .maps_to = "zone"}, PROXMOX_END};

const ProxmoxRoute proxmox_rows_node[] = {
    {"GET", "/version", .answer = show_version, .help = "the API version"},
    {"GET", "/nodes", .answer = list_nodes, .help = "the nodes of the cluster"},
    {"GET", "/nodes/{node}", .answer = proxmox_build_api_path_listing,
     .help = "a node's directory index"},
    {"GET", "/nodes/{node}/status", .answer = show_node_status, .help = "a node's status"},
    {"GET", "/nodes/{node}/network", network_parameters, .answer = list_interfaces,
     .help = "the network interfaces of a node"},
    {"GET", "/nodes/{node}/dns", .answer = show_dns, .help = "the DNS servers of a node"},
    {"GET", "/nodes/{node}/certificates/info", .answer = list_certificates,
     .help = "the certificate of a node's API"},
    {"GET", "/nodes/{node}/hardware/pci", pci_parameters, .answer = list_pci_devices,
     .help = "the PCI devices of a node"},
    {"GET", "/nodes/{node}/hardware/usb", .answer = list_usb_devices,
     .help = "the USB devices of a node"},
    {"GET", "/nodes/{node}/time", .answer = show_node_time,
     .help = "a node's time zone, and the time there"},
    {"PUT", "/nodes/{node}/time", time_parameters, "node.time",
     .help = "sets a node's time zone"},
    {"GET", "/nodes/{node}/version", .answer = show_version, .help = "the API version"},
    {.verb = NULL},
};
