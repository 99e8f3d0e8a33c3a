/* Copies the node's network configuration into a new namespace: see sandbox.h. */
#include "backend/base/text.h"
#include "backend/firewall/sandbox_private.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/firewall/nft.h"
#include "backend/net/files.h"
#include "backend/net/kernel.h"
#include "backend/net/link.h"
#include "backend/net/private_bridge.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <string.h>

#define SYSCTLS "/proc/sys/net/"

/* ---- other programs' rules ---- */

/* The firewall tools, in the order in which their rules are restored. A tool is run only if
 * nftables has tables of its family, or its file in /proc lists some. */
static const struct {
    const char *save[3], *restore[4], *family, *tables;
} tools[] = {
    {{"ipset", "save"}, {"ipset", "restore"}},
    {{"iptables-nft-save"}, {"iptables-nft-restore"}, "table ip "},
    {{"ip6tables-nft-save"}, {"ip6tables-nft-restore"}, "table ip6 "},
    {{"iptables-legacy-save"},
     {"iptables-legacy-restore", "-w"},
     NULL,
     "/proc/net/ip_tables_names"},
    {{"ip6tables-legacy-save"},
     {"ip6tables-legacy-restore", "-w"},
     NULL,
     "/proc/net/ip6_tables_names"},
    {{NULL}, {"nft", "-f", "/dev/stdin"}},
};

/* Appends a tool's rule dump, without comments and counters: they would defeat the cache. */
static void append_ruleset_dump(json_t *foreign, const char *tool, const char *const *argv)
{
    g_autofree char *output = NULL;
    if (!program_run_ignore_status(argv, SANDBOX_SECONDS, &output, NULL) || !*output)
        return;
    g_autoptr(GRegex) noise =
        g_regex_new("^#.*$| \\[\\d+:\\d+\\]$", G_REGEX_MULTILINE, 0, NULL);
    g_autofree char *text = g_regex_replace_literal(noise, output, -1, 0, "", 0, NULL);
    wire_set_string_printf(foreign, tool, "%s\n%s\n", wire_get_string(foreign, tool, ""), text);
}

/* line: "table FAMILY NAME". nft cannot restore the tables that iptables has made. */
static void dump_third_party_table(json_t *foreign, const char *line)
{
    g_auto(GStrv) words = g_strsplit(line, " ", 3);
    if (!g_regex_match_simple("^table (ip6?|inet) (?!" NFT_TABLE "$)\\w[\\w./-]*$", line, 0, 0))
        return;

    g_autofree char *tool = g_strconcat(words[1], "tables-nft-restore", NULL);
    g_autofree char *heading = g_strconcat("\n*", words[2], "\n", NULL);
    if (!strstr(wire_get_string(foreign, tool, ""), heading))
        append_ruleset_dump(
            foreign, "nft",
            (const char *[]){"nft", "--stateless", "list", "table", words[1], words[2], NULL});
}

json_t *firewall_third_party_read(void)
{
    json_t *foreign = json_object();
    g_autofree char *tables = NULL;
    if (!program_run((const char *[]){"nft", "list", "tables", NULL}, SANDBOX_SECONDS, &tables,
                     NULL))
        return foreign;

    for (size_t i = 0; tools[i].save[0]; i++) {
        g_autofree char *legacy =
            tools[i].tables ? proc_read_attribute_file(AT_FDCWD, tools[i].tables) : NULL;
        if (tools[i].tables ? legacy && *legacy
                            : !tools[i].family || strstr(tables, tools[i].family))
            append_ruleset_dump(foreign, tools[i].restore[0], tools[i].save);
    }

    SPLIT_EACH (line, tables, "\n")
        dump_third_party_table(foreign, line);
    return foreign;
}

gboolean firewall_grep_third_party_rules(const json_t *foreign, const char *pattern)
{
    JSON_MEMBERS (tool, text, foreign)
        if (g_regex_match_simple(pattern, json_string_value(text),
                                 G_REGEX_MULTILINE | G_REGEX_CASELESS, 0))
            return TRUE;
    return FALSE;
}

gboolean firewall_third_party_may_drop(const json_t *foreign, const FirewallProbe *probe)
{
    const char *setting = strchr(probe->dest, ':') ? SYSCTLS "bridge/bridge-nf-call-ip6tables"
                                                   : SYSCTLS "bridge/bridge-nf-call-iptables";
    return firewall_grep_third_party_rules(foreign, "\\b(drop|reject)\\b") &&
           (!probe->bridged || proc_attribute_read_number(AT_FDCWD, setting, 0));
}

gboolean firewall_is_blocked_by_third_party(const FirewallPath *path)
{
    return path->filter && !text_is_any(path->filter, FIREWALL_VNET, FIREWALL_ROUTING);
}

/* ---- links and routes, as lines for `ip -batch` ---- */

static gboolean is_safe_name(const char *name)
{
    return g_regex_match_simple("^\\w[\\w.-]*$", name, G_REGEX_RAW, 0);
}

/* Appends the commands that recreate a network interface. uplinks receives a guessed uplink for
 * each address family. A guest's port is skipped unless a third-party rule names it, since nft
 * could not load that rule without the port. */
static void append_ip_commands_for_link(GString *lines, const char *name, const json_t *link,
                                        const json_t *foreign, json_t *uplinks)
{
    g_auto(GStrv) addresses = net_kernel_addresses(link, NULL);
    const IpLink info = ip_link(link);
    const char *group = WIRE_OR(info, group, "default");
    gboolean is_loopback = g_str_equal(name, "lo");

    if (!is_safe_name(name))
        return;
    if (info.given.master && net_kernel_is_tap_or_veth(link) &&
        !strstr(wire_get_string(foreign, "nft", ""), name))
        return;

    if (!is_loopback)
        g_string_append_printf(
            lines, "link add name %s address " SANDBOX_MAC " group %s type bridge\n", name,
            group);
    g_string_append_printf(lines, "link set dev %s arp off up\n", name);

    for (char **address = addresses; *address; address++) {
        const char *family = net_address_family(*address);
        g_string_append_printf(lines, "address replace %s dev %s%s\n", *address, name,
                               strchr(*address, ':') ? " nodad" : "");
        if (!is_loopback && !net_is_third_party_nat_bridge(name) &&
            !g_str_equal(group, G_STRINGIFY(NET_VNET_GROUP)) &&
            !json_object_get(uplinks, family))
            wire_set_nonempty_string(uplinks, family, name);
    }
}

static const char *default_route_cidr(const char *family)
{
    return g_str_equal(family, "inet") ? "0.0.0.0/0" : "::/0";
}

/* Gateways are omitted, as no packet leaves the sandbox. Other routing tables are merged into
 * the main one, except for their default routes. */
static void append_route_command(GString *lines, const json_t *route, json_t *uplinks)
{
    const IpRoute info = ip_route(route);
    const json_t *hop = json_array_get(info.nexthops, 0);
    const char *link = hop ? ip_route(hop).dev : info.dev;
    const char *target = info.dst, *family = net_kernel_route_family(route);
    gboolean is_default = g_str_equal(target, "default");

    if (info.given.type || !is_safe_name(link) || g_str_has_prefix(target, "fe80:"))
        return;
    if (is_default && info.given.table)
        return;

    g_string_append_printf(lines, "route replace %s dev %s metric %u\n",
                           is_default ? default_route_cidr(family) : target, link,
                           (guint)info.metric);
    if (is_default && !json_object_get(uplinks, family))
        wire_set_nonempty_string(uplinks, family, link);
}

/* Returns `ip` commands that recreate the node's links and routes in the sandbox. Also resolves
 * FIREWALL_UPLINK in the probes. */
static char *build_network_commands(const FirewallSandbox *sandbox, const json_t *kernel,
                                    json_t *probes)
{
    GString *lines = g_string_new(NULL);
    g_autoptr(json_t) guesses = json_object(), uplinks = json_object();
    const NetKernel network = net_kernel(kernel);

    JSON_MEMBERS (name, link, network.links)
        append_ip_commands_for_link(lines, name, link, sandbox->foreign, guesses);
    JSON_EACH (route, network.routes)
        append_route_command(lines, route, uplinks);

    JSON_MEMBERS (family, link, sandbox->assume_uplink ? guesses : NULL)
        if (!json_object_get(uplinks, family))
            g_string_append_printf(lines, "route replace %s dev %s\n",
                                   default_route_cidr(family), json_string_value(link));
    (void)json_object_update_missing(uplinks, guesses);

    WIRE_EACH (firewall_probe_of, probe, probes)
        if (g_strcmp0(probe.in, FIREWALL_UPLINK) == 0)
            (void)json_object_set(probe.json, "in",
                                  json_object_get(uplinks, net_address_family(probe.source)));
    return g_string_free(lines, FALSE);
}

/* ---- building the network namespace ---- */

/* Inputs for tracing test packets in an isolated network namespace. network: `ip -batch`
 * commands. own: the virtual networks' nftables rules. */
#define MODEL(X)                                                                               \
    X(STRING, network)                                                                         \
    X(STRING, own) X(JSON, foreign) X(JSON, probes) X(BOOLEAN, forwards) X(BOOLEAN, forwards6)
WIRE_STRUCT(Model, model_of, MODEL)

void sandbox_sysctl(const char *name, gboolean on)
{
    g_autofree char *path = g_strconcat(SYSCTLS, name, NULL);
    g_auto(Descriptor) file = open(path, O_WRONLY | O_CLOEXEC);
    if (file >= 0)
        (void)io_write_text(file, on ? "1" : "0");
}

static gboolean copy_network_and_rules_to_netns(const Model *model, GError **error)
{
    /* Turn off these inherited IPv4 sysctls: in the test network namespace, links have no
     * carrier and test packets have no return route. */
    static const char *const off[] = {"ipv4/conf/all/rp_filter", "ipv4/conf/default/rp_filter",
                                      "ipv4/conf/all/ignore_routes_with_linkdown",
                                      "ipv4/conf/default/ignore_routes_with_linkdown"};
    for (size_t i = 0; i < G_N_ELEMENTS(off); i++)
        sandbox_sysctl(off[i], FALSE);
    sandbox_sysctl("ipv4/ip_forward", model->forwards);
    sandbox_sysctl("ipv6/conf/all/forwarding", model->forwards6);

    /* Ignore errors: a route that cannot be copied affects only the test packets using it. */
    (void)program_run_with_input((const char *[]){"ip", "-force", "-batch", "-", NULL},
                                 model->network, SANDBOX_SECONDS, NULL, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(tools); i++) {
        const char *rules = wire_get_string(model->foreign, tools[i].restore[0], NULL);
        if (rules &&
            !program_run_with_input(tools[i].restore, rules, SANDBOX_SECONDS, NULL, error))
            return FALSE;
    }

    if (!*model->own)
        return TRUE;
    return program_run_with_input((const char *[]){"nft", "-f", "/dev/stdin", NULL}, model->own,
                                  SANDBOX_SECONDS, NULL, error);
}

static json_t *trace_test_packets_in_new_netns(const Model *model, GError **error)
{
    g_auto(Descriptor) home = open("/proc/thread-self/ns/net", O_RDONLY | O_CLOEXEC);
    if (home < 0 || unshare(CLONE_NEWNET) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE,
                                    "cannot create a network namespace");

    json_t *paths = NULL;
    if (copy_network_and_rules_to_netns(model, error))
        paths = sandbox_inject_and_trace_packets(model->foreign, model->probes, error);

    if (setns(home, CLONE_NEWNET) < 0)
        g_error("cannot return to the node's network namespace: %s", g_strerror(errno));
    return paths;
}

json_t *firewall_sandbox_trace(const FirewallSandbox *sandbox, const json_t *probes,
                               GError **error)
{
    g_autoptr(json_t) kernel = net_kernel_read(error), placed = json_deep_copy(probes);
    if (!kernel)
        return NULL;

    g_autofree char *network = build_network_commands(sandbox, kernel, placed);
    g_autofree char *own = nft_print_loaded_rules(FIREWALL_VNET);
    const Model model = {
        network,
        own,
        sandbox->foreign,
        placed,
        proc_attribute_read_number(AT_FDCWD, SYSCTLS "ipv4/ip_forward", 0) != 0,
        proc_attribute_read_number(AT_FDCWD, SYSCTLS "ipv6/conf/all/forwarding", 0) != 0};

    g_autoptr(json_t) inputs = model_of_json(&model);
    g_autoptr(json_t) cached = sandbox->cache ? json_load_file(sandbox->cache, 0, NULL) : NULL;
    if (json_equal(inputs, json_array_get(cached, 0)))
        return json_incref(json_array_get(cached, 1));

    json_t *paths = trace_test_packets_in_new_netns(&model, error);
    gboolean has_policy_routing = FALSE;
    WIRE_EACH (ip_route, route, net_kernel(kernel).routes)
        has_policy_routing |= route.given.table && g_str_equal(route.dst, "default");
    JSON_EACH (path, has_policy_routing ? paths : NULL)
        wire_set_boolean(path, "policy_routing", TRUE);

    g_autoptr(json_t) both = paths ? json_pack("[O,O]", inputs, paths) : NULL;
    if (both && sandbox->cache)
        (void)net_state_file_write(sandbox->cache, both, NULL);
    return paths;
}
