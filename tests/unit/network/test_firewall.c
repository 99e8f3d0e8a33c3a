/* Files of rules, what they mean, and what nftables is given. */
#include "backend/firewall/compile.h"

#include "backend/wire/message.h"

#include <string.h>

static const char cluster_text[] = "[OPTIONS]\n\nenable: 1\n\n"
                                   "[ALIASES]\n\nOffice 192.0.2.0/24 # upstairs\n\n"
                                   "# who may\n[IPSET admins] # people\n\n"
                                   "office\n!192.0.2.64/26\n192.0.2.70\n2001:db8::/32\n\n"
                                   "[IPSET blacklist]\n\n192.0.2.13\n\n"
                                   "[RULES]\n\n# for now\n|IN ACCEPT\nIN DROP -p udp\n\n"
                                   "[group web]\n\nIN Web(ACCEPT) -source +admins\n# the end\n";

static void test_round_trip(void)
{
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(FirewallFile) file =
        firewall_file_parse(cluster_text, FIREWALL_CLUSTER, problems);
    g_autoptr(FirewallFile) loose =
        firewall_file_parse("\xef\xbb\xbf[rules]\r\n  in  ssh(accept)\t--source 192.0.2.1 "
                            "#a\r\n[Options]\nPolicy_In:reject",
                            FIREWALL_GUEST, problems);

    g_autofree char *text = firewall_file_print(file), *tidy = firewall_file_print(loose);
    g_assert_cmpuint(problems->len, ==, 0);
    g_assert_cmpstr(text, ==, cluster_text);
    g_assert_cmpstr(
        tidy, ==,
        "[OPTIONS]\n\npolicy_in: REJECT\n\n[RULES]\n\nIN SSH(ACCEPT) -source 192.0.2.1 # a\n");
}

static void test_nic_name(void)
{
    g_autoptr(FirewallFile) file =
        firewall_file_parse("[RULES]\nIN DROP -i net01", FIREWALL_GUEST, NULL);
    g_autofree char *text = firewall_file_print(file);
    g_assert_nonnull(strstr(text, "IN DROP -i net1\n"));
}

static void test_refusals(void)
{
    static const char *const cases[][2] = {
        {"IN ACCEPT", "in no section"},
        {"[RULES]\nIN", "a rule is IN"},
        {"[RULES]\nIN Nope(ACCEPT)", "no macro 'Nope'"},
        {"[RULES]\nIN ACCEPT -p tcp -dport 90:80", "not a list of ports"},
        {"[RULES]\nIN ACCEPT -p gre -dport 80", "protocol"},
        {"[RULES]\nIN ACCEPT -p icmp -source ::1", "mixes IPv4 and IPv6"},
        {"[RULES]\nIN ACCEPT -source 192.0.2.1;drop", "not an address"},
        {"[RULES]\nIN ACCEPT -i eth0", "such as net0"},
        {"[RULES]\nIN SSH(ACCEPT) -p udp", "its own protocols"},
        {"[RULES]\nFORWARD DROP", "for the cluster and for nodes"},
        {"[OPTIONS]\nips: 1", "does not support it"},
        {"[OPTIONS]\nlayer2_protocols: ARP,nope", "must be a list"},
        {"[group web]", "no security groups"},
        {"[IPSET a\"b]", "a name is"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
        firewall_file_list_errors(cases[i][0], problems);
        g_test_message("%s", cases[i][0]);
        g_assert_cmpuint(problems->len, ==, 1);
        g_assert_nonnull(strstr(problems->pdata[0], cases[i][1]));
    }
}

static void test_too_many_errors(void)
{
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(GString) text = g_string_new("[RULES]\n");
    for (int i = 0; i < 150; i++)
        g_string_append(text, "nonsense\n");

    firewall_file_list_errors(text->str, problems);
    g_assert_cmpuint(problems->len, ==, 101);
    g_assert_nonnull(strstr(problems->pdata[100], "line 102 and any later"));
}

static void test_sets(void)
{
    static const char *const entries[] = {"10.0.0.9/8", "!10.1.0.0/16", "10.1.2.3",
                                          "11.0.0.0/8", "!172.16.0.1",  "::/0",
                                          "!8000::/2"};
    g_autoptr(GArray) ranges = firewall_ip_ranges_new();
    g_autoptr(GString) all = g_string_new(NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(entries); i++) {
        FirewallRange range;
        g_assert_true(firewall_range_parse(entries[i] + (*entries[i] == '!'), &range));
        range.excluded = *entries[i] == '!';
        g_array_append_val(ranges, range);
    }

    firewall_ranges_flatten(ranges);
    for (guint i = 0; i < ranges->len; i++) {
        g_autofree char *text = firewall_range_print(&g_array_index(ranges, FirewallRange, i));
        g_string_append_printf(all, "%s ", text);
    }
    g_assert_cmpstr(all->str, ==,
                    "10.0.0.0-10.0.255.255 10.1.2.3 10.2.0.0-11.255.255.255 "
                    "::-7fff:ffff:ffff:ffff:ffff:ffff:ffff:ffff "
                    "c000::-ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff ");
}

static const char *decide(const FirewallChain *chain, const char *source, int protocol,
                          int port)
{
    FirewallPacket packet = {
        .protocol = protocol, .sport = 50000, .dport = port, .iface = "net0"};
    g_assert_true(firewall_range_parse(source, &packet.source));
    packet.dest = packet.source;
    return firewall_chain_evaluate(chain, &packet)->origin->text;
}

static void test_decisions(void)
{
    g_autoptr(json_t) local = json_pack("[s]", "198.51.100.1/24"),
                      members = json_pack("[s]", "203.0.113.2");
    const FirewallSite site = {"node1", wire_strings_from_json(local),
                               wire_strings_from_json(members), .port = 5440};
    g_autoptr(FirewallFile) cluster = firewall_file_parse(cluster_text, FIREWALL_CLUSTER, NULL);
    g_autoptr(FirewallFile) file =
        firewall_file_parse("[ALIASES]\noffice 10.0.0.1\n[IPSET "
                            "ipfilter-net0]\n10.0.0.5\n[RULES]\nIN DROP -i net1\nGROUP web\n"
                            "IN SSH(ACCEPT) -source office\nIN Ping(ACCEPT) -source "
                            "dc/office\nIN ACCEPT -source gone",
                            FIREWALL_GUEST, NULL);
    g_autoptr(FirewallPolicy) policy = firewall_policy_new(&site, cluster, NULL);
    const FirewallPort port =
        firewall_policy_add_guest_nic(policy, firewall_policy_add_guest(policy, "vm/100", file),
                                      &(FirewallNic){.mac = "52:54:00:12:34:56"});
    const FirewallChain *in = port.chains[FIREWALL_IN], *out = port.chains[FIREWALL_OUT],
                        *node = policy->node[FIREWALL_IN];
    g_assert_cmpstr(decide(in, "192.0.2.70", IPPROTO_TCP, 443), ==,
                    "IN Web(ACCEPT) -source +admins");
    g_assert_cmpstr(decide(in, "2001:db8::1", IPPROTO_TCP, 80), ==,
                    "IN Web(ACCEPT) -source +admins");
    g_assert_cmpstr(decide(in, "192.0.2.71", IPPROTO_TCP, 443), ==, "policy_in DROP");
    g_assert_cmpstr(decide(in, "192.0.2.13", IPPROTO_TCP, 443), ==, "the IP set blacklist");
    g_assert_cmpstr(decide(in, "10.0.0.1", IPPROTO_TCP, 22), ==,
                    "IN SSH(ACCEPT) -source office");
    g_assert_cmpstr(decide(in, "192.0.2.1", IPPROTO_TCP, 22), ==, "policy_in DROP");
    g_assert_cmpstr(decide(in, "192.0.2.1", IPPROTO_ICMP, 8), ==,
                    "IN Ping(ACCEPT) -source dc/office");
    g_assert_cmpstr(decide(out, "10.0.0.6", IPPROTO_TCP, 1), ==, "ipfilter-net0");
    g_assert_cmpstr(decide(out, "fe80::5054:ff:fe12:3456", IPPROTO_TCP, 1), ==,
                    "policy_out ACCEPT");
    g_assert_cmpstr(decide(out, "fe80::5054:ff:fe12:3456", IPPROTO_ICMPV6, 134), ==,
                    "option radv");
    g_assert_cmpstr(decide(node, "203.0.113.2", IPPROTO_UDP, 5405), ==,
                    "the cluster's own traffic");
    g_assert_cmpstr(decide(node, "203.0.113.3", IPPROTO_UDP, 5405), ==, "IN DROP -p udp");
    g_assert_cmpstr(decide(node, "198.51.100.9", IPPROTO_TCP, 22), ==, "the IP set management");
    g_assert_cmpstr(decide(policy->node[FIREWALL_FORWARD], "192.0.2.13", IPPROTO_TCP, 80), ==,
                    "the IP set blacklist");
    g_assert_cmpuint(policy->problems->len, ==, 1);
    g_assert_cmpstr(policy->problems->pdata[0], ==,
                    "rule 4 of vm/100 is not in force: there is no alias 'gone'");

    g_autoptr(NftRules) rules = firewall_compile(policy, &(FirewallKernel){FIREWALL_BY_BRIDGE});
    g_autofree char *text = nft_rules_print(rules, NULL);
    g_assert_nonnull(
        strstr(text, "ip saddr @fw-set-admins-4 meta l4proto 6 th dport 443 counter accept"));
    g_assert_null(strstr(text, "upstairs"));
}

static void test_ways_in(void)
{
    static const struct {
        const char *rules;
        gboolean open;
    } cases[] = {{"", TRUE},
                 {"IN DROP", FALSE},
                 {"IN SSH(REJECT)\nIN ACCEPT", FALSE},
                 {"IN DROP -source 198.51.100.0/25", TRUE},
                 {"IN DROP -source local_network", FALSE},
                 {"IN ACCEPT -i lo\nIN Web(ACCEPT)\nIN DROP", FALSE},
                 {"IN SSH(ACCEPT) -source 2001:db8:7::7\nIN DROP", TRUE},
                 {"IN SSH(ACCEPT) -dest 10.0.0.1\nIN DROP", TRUE},
                 {"GROUP ssh -i wg0\nIN DROP", TRUE}};

    g_autoptr(json_t) local = json_pack("[s]", "198.51.100.1/24");
    g_autoptr(FirewallFile) cluster = firewall_file_parse(
        "[OPTIONS]\nenable: 1\n[group ssh]\nIN SSH(ACCEPT)", FIREWALL_CLUSTER, NULL);

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autofree char *text = g_strconcat("[RULES]\n", cases[i].rules, NULL);
        g_autoptr(FirewallFile) host = firewall_file_parse(text, FIREWALL_NODE, NULL);
        g_autoptr(FirewallPolicy) policy = firewall_policy_new(
            &(FirewallSite){"node1", wire_strings_from_json(local)}, cluster, host);

        g_test_message("%s", cases[i].rules);
        g_assert_cmpint(firewall_chain_accepts_port(policy->node[FIREWALL_IN], 22), ==,
                        cases[i].open);
    }
}

static void test_quoting(void)
{
    for (int i = 0; i < 4; i++) {
        g_autoptr(NftRules) rules = nft_rules_new();
        NftBlock *chain = nft_ensure_chain(rules, NFT_INET, i == 0 ? "a b" : "a", NULL);
        nft_add_line(chain, "iifname %s ip saddr %s %s",
                     nft_format_interface(rules, i == 1 ? "a\" drop" : "a"),
                     nft_format_address(rules, i == 2 ? "192.0.2.1 drop" : "192.0.2.1"),
                     i == 3 ? "; drop" : "");
        g_assert_null(nft_rules_print(rules, NULL));
    }
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/firewall/round-trip", test_round_trip);
    g_test_add_func("/firewall/nic-name", test_nic_name);
    g_test_add_func("/firewall/refusals", test_refusals);
    g_test_add_func("/firewall/too-many-errors", test_too_many_errors);
    g_test_add_func("/firewall/sets", test_sets);
    g_test_add_func("/firewall/decisions", test_decisions);
    g_test_add_func("/firewall/ways-in", test_ways_in);
    g_test_add_func("/firewall/quoting", test_quoting);
    return g_test_run();
}
