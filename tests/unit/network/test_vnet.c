/* Virtual networks: subnets, what edits of the document accept, and what follows from a plan.
 */
#include "backend/base/error.h"
#include "backend/vnet/plan.h"
#include "backend/vnet/subnet.h"
#include "backend/wire/message.h"

#include <string.h>

/* JSON with ' for ". */
static json_t *parse(const char *text)
{
    g_autofree char *quoted = g_strdelimit(g_strdup(text), "'", '"');
    json_t *json = json_loads(quoted, 0, NULL);
    g_assert_nonnull(json);
    return json;
}

static void add(json_t *config, const char *name, const char *settings)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) json = parse(settings);
    (void)vnet_config_add(config, name, json, &error);
    g_assert_no_error(error);
}

static void assert_text(char *found, const char *expected)
{
    g_assert_cmpstr(found, ==, expected);
    g_free(found);
}

static void test_subnets(void)
{
    assert_text(subnet_of("10.9.3.7/22"), "10.9.0.0/22");
    assert_text(subnet_of("FD00:0:0::9/64"), "fd00::/64");
    assert_text(subnet_of("dhcp"), NULL);

    assert_text(subnet_nth_host("10.9.0.0/22", 256), "10.9.1.0");
    assert_text(subnet_nth_host("10.9.0.4/30", 2), "10.9.0.6");
    assert_text(subnet_nth_host("10.9.0.4/30", 3), NULL);
    assert_text(subnet_nth_host("10.9.0.4/30", 5), NULL);
    assert_text(subnet_nth_host("fd00::/64", 65537), "fd00::1:1");
    assert_text(subnet_mask("10.0.0.0/20"), "255.255.240.0");

    g_assert_true(subnet_overlaps("10.9.5.0/24", "10.0.0.0/8"));
    g_assert_false(subnet_overlaps("10.9.0.0/25", "10.9.0.128/25"));
}

static json_t *example(void)
{
    json_t *config = parse("{'later':1}");
    add(config, "lan", "{'subnet':'10.9.0.254/24','nat':true}");
    add(config, "red", "{'kind':'vxlan','subnet':'fd00:20::/64','pool':'red'}");
    add(config, "office", "{'kind':'vlan','tag':20,'subnet':'10.20.0.0/24'}");
    return config;
}

static void test_defaults(void)
{
    g_autoptr(json_t) config = example();
    const Vnet lan = vnet_of(vnet_find(config, "lan", NULL));
    const Vnet red = vnet_of(vnet_find(config, "red", NULL));
    const Vnet office = vnet_of(vnet_find(config, "office", NULL));

    g_assert_cmpstr(lan.subnet, ==, "10.9.0.0/24");
    g_assert_cmpstr(lan.gateway, ==, "10.9.0.254");
    g_assert_cmpstr(red.gateway6, ==, "fd00:20::1");
    g_assert_cmpstr(red.zone, ==, "red");
    g_assert_cmpint(red.tag, >, 0);
    g_assert_false(vnet_is_routed_by_node(config, &red));
    g_assert_false(vnet_has_node_gateway(&office));
    g_assert_null(office.gateway);
    g_assert_nonnull(json_object_get(config, "later"));

    g_assert_true(vnet_config_remove(config, "red", NULL));
    g_assert_null(json_object_get(vnet_zones(config), "red"));
}

static void test_refusals(void)
{
    static const char *const rows[][3] = {
        {"LAN", "{}", "vnet"},
        {"a b", "{}", "vnet"},
        {"x\n", "{}", "vnet"},
        {"gv1u", "{}", "vnet"},
        {"sixteen-letters0", "{}", "vnet"},
        {"x", "{'zone':'../a'}", "zone"},
        {"x", "{'subnet':'10.1.0.0'}", "subnet"},
        {"x", "{'subnet':'10.1.0.0/31'}", "subnet"},
        {"x", "{'subnet':'169.254.1.0/24'}", "subnet"},
        {"x", "{'subnet':'10.0.0.0/8'}", "subnet"},
        {"x", "{'subnet':'10.9.0.0/24','zone':'z','routed':true}", "subnet"},
        {"x", "{'subnet6':'10.1.0.0/24'}", "subnet6"},
        {"x", "{'subnet6':'fd00:20::/80','zone':'red'}", "subnet6"},
        {"x", "{'subnet':'10.1.0.0/24','gateway':'10.1.0.255'}", "gateway"},
        {"x", "{'nat':true}", "nat"},
        {"x", "{'tag':5}", "tag"},
        {"x", "{'kind':'vlan'}", "tag"},
        {"x", "{'kind':'vlan','tag':4095}", "tag"},
        {"x", "{'kind':'vlan','tag':20}", "tag"},
        {"x", "{'kind':'qinq','tag':7,'service_tag':20}", "tag"},
        {"x", "{'kind':'qinq','tag':7}", "service_tag"},
        {"x", "{'kind':'vlan','tag':7,'parent':'eth0 up'}", "parent"},
        {"x", "{'kind':'vlan','tag':7,'parent':'lan'}", "parent"},
        {"x", "{'kind':'evpn'}", "kind"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(json_t) config = example(), settings = parse(rows[i][1]);
        g_test_message("%s %s", rows[i][0], rows[i][1]);
        g_assert_false(vnet_config_add(config, rows[i][0], settings, &error));
        g_assert_cmpstr(wire_error_get_field_name(error), ==, rows[i][2]);
    }
}

static void test_zone_hands_down(void)
{
    g_autoptr(json_t) config = json_object();
    g_autoptr(json_t) first = parse("{'kind':'vlan','parent':'bond0','mtu':9000}");
    g_autoptr(json_t) second = parse("{'parent':'bond1','mtu':0}");

    g_assert_true(vnet_config_put_zone(config, "z", first, NULL));
    add(config, "a", "{'zone':'z','tag':1}");
    add(config, "b", "{'zone':'z','tag':2,'parent':'eth9'}");
    g_assert_cmpint(vnet_of(vnet_find(config, "b", NULL)).mtu, ==, 9000);

    g_assert_true(vnet_config_put_zone(config, "z", second, NULL));
    g_assert_cmpstr(vnet_of(vnet_find(config, "a", NULL)).parent, ==, "bond1");
    g_assert_cmpstr(vnet_of(vnet_find(config, "b", NULL)).parent, ==, "eth9");
    g_assert_cmpint(vnet_of(vnet_find(config, "b", NULL)).mtu, ==, 0);

    g_assert_false(vnet_config_remove_zone(config, "z", NULL));
}

static void test_zone_follows_pool(void)
{
    static const char *const rows[][3] = {
        {"lan", "{'pool':'a'}", "a"},
        {"lan", "{'pool':'b'}", "b"},
        {"lan", "{'pool':''}", "b"},
        {"lan", "{'pool':'c'}", "b"},
        {"red", "{'pool':'d','zone':'e'}", "e"},
    };

    g_autoptr(json_t) config = example();
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(json_t) settings = parse(rows[i][1]);
        g_assert_true(vnet_config_set(config, rows[i][0], settings, NULL));
        g_assert_cmpstr(vnet_of(vnet_find(config, rows[i][0], NULL)).zone, ==, rows[i][2]);
    }

    g_assert_null(json_object_get(vnet_zones(config), "a"));
}

/* Guests that others have made may be called anything. */
static void test_names_stay_names(void)
{
    g_autoptr(json_t) config = example();
    g_autoptr(json_t) hosts = parse(
        "[{'vnet':'lan','address':'10.9.0.2','mac':'52:54:00:00:00:02','name':'a\\nlog-queries'"
        "},"
        " {'vnet':'lan','address':'10.9.0.3','mac':'52:54:00:00:00:03','name':'example.org'}]");
    const VnetPlan plan = {.node = "n", .config = config, .hosts = hosts};

    g_autofree char *text = vnet_dnsmasq_config(&plan, VNET_DEFAULT_ZONE);
    g_autofree char *tenants = vnet_dnsmasq_config(&plan, "red");
    g_assert_null(strstr(text, "log-queries"));
    g_assert_nonnull(strstr(text, "dhcp-host=52:54:00:00:00:02,10.9.0.2\n"));
    g_assert_nonnull(strstr(text, "host-record=example.org.lan.internal,10.9.0.3\n"));
    g_assert_null(strstr(tenants, "10.9.0."));
}

static void test_own_nameserver(void)
{
    g_autoptr(json_t) config = example(), hosts = json_array();
    g_autoptr(json_t) good =
        parse("{'nameserver':'10.1.0.53','subnet6':'fd00:9::/64','nameserver6':'fd00:1::53'}");
    g_assert_true(vnet_config_set(config, "lan", good, NULL));

    const VnetPlan plan = {.node = "n", .config = config, .hosts = hosts};
    g_autofree char *text = vnet_dnsmasq_config(&plan, VNET_DEFAULT_ZONE);
    g_assert_nonnull(strstr(text, ",option:dns-server,10.1.0.53\n"));
    g_assert_nonnull(strstr(text, ",option6:dns-server,[fd00:1::53]\n"));

    static const char *const bad[] = {"{'nameserver':'fd00:1::53'}",
                                      "{'nameserver6':'10.1.0.53'}",
                                      "{'nameserver':'10.1.0.53\\nlog-queries'}"};
    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++) {
        g_autoptr(json_t) tried = json_deep_copy(config), settings = parse(bad[i]);
        g_assert_false(vnet_config_set(tried, "lan", settings, NULL));
    }
}

static void test_forward_gives_a_route(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) config = example();
    add(config, "blue", "{'subnet':'fd00:20::/64','pool':'blue'}");
    const Vnet red = vnet_of(vnet_find(config, "red", NULL));

    g_assert_true(vnet_config_add_forward(
        config, &(VnetForward){"red", "tcp", 80, 100, 80, "lan"}, NULL));
    g_assert_true(vnet_is_routed_by_node(config, &red));

    g_autoptr(json_t) tried = json_deep_copy(config);
    g_assert_false(
        vnet_config_add_forward(tried, &(VnetForward){"blue", "tcp", 81, 101, 80}, &error));
    g_assert_cmpstr(wire_error_get_field_name(error), ==, "subnet6");
    g_assert_false(
        vnet_config_add_forward(config, &(VnetForward){"office", "tcp", 82, 102, 80}, NULL));

    g_assert_false(vnet_config_remove_forward(config, &(VnetForward){"blue", "tcp", 80}, NULL));
    g_assert_true(vnet_config_remove_forward(config, &(VnetForward){"lan", "tcp", 80}, NULL));
    g_assert_false(vnet_is_routed_by_node(config, &red));
}

/* What a zone opens comes after the nodes' own addresses, and before their subnets. */
static void test_site_is_closed(void)
{
    static const char *const in_order[] = {
        "ip daddr {198.51.100.7} meta mark set 0x71000001 goto vnet_drop",
        "ip daddr {198.51.100.0/25} accept",
        "ip daddr {198.51.100.0/24} meta mark set 0x71000003 goto vnet_drop"};

    g_autoptr(json_t) config = example(), site = parse("['198.51.100.7/24']");
    g_autoptr(json_t) open = parse("{'open':['198.51.100.9/25']}"),
                      bad = parse("{'open':['a']}");
    add(config, "blue", "{'subnet':'10.30.0.0/24','pool':'blue','nat':true}");
    g_assert_true(vnet_config_put_zone(config, "blue", open, NULL));

    const VnetPlan plan = {.node = "n", .config = config, .site = wire_strings_from_json(site)};
    g_autoptr(NftRules) rules = vnet_rules_build(&plan, &(VnetLocal){0});
    g_autofree char *text = nft_rules_print(rules, NULL);
    const char *rest = text;
    for (size_t i = 0; rest && i < G_N_ELEMENTS(in_order); i++)
        rest = strstr(rest, in_order[i]);
    g_assert_nonnull(rest);
    g_assert_nonnull(strstr(text, "vnet_drop drop\n"));

    g_assert_false(vnet_config_put_zone(config, "blue", bad, NULL));
    g_assert_false(vnet_config_put_zone(config, VNET_DEFAULT_ZONE, open, NULL));
}

static void test_isolated_ports(void)
{
    g_autoptr(json_t) config = example(), on = parse("{'isolate_ports':true}");
    g_autoptr(json_t) ports = parse("['tap1']");
    g_assert_true(vnet_config_set(config, "lan", on, NULL));

    const VnetPlan plan = {.node = "n", .config = config};
    g_autoptr(NftRules) by_bridge = vnet_rules_build(&plan, &(VnetLocal){0}),
                        by_port = vnet_rules_build(&plan, &(VnetLocal){.isolated = ports});
    g_autofree char *text = nft_rules_print(by_bridge, NULL),
                    *fallback = nft_rules_print(by_port, NULL);
    g_assert_nonnull(strstr(text, "meta ibrname {\"lan\"} drop"));
    g_assert_nonnull(strstr(fallback, "oifname {\"tap1\"} drop"));
    g_assert_null(strstr(fallback, "ibrname"));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/vnet/subnets", test_subnets);
    g_test_add_func("/vnet/defaults", test_defaults);
    g_test_add_func("/vnet/refusals", test_refusals);
    g_test_add_func("/vnet/zone-hands-down", test_zone_hands_down);
    g_test_add_func("/vnet/zone-follows-pool", test_zone_follows_pool);
    g_test_add_func("/vnet/isolated-ports", test_isolated_ports);
    g_test_add_func("/vnet/own-nameserver", test_own_nameserver);
    g_test_add_func("/vnet/names-stay-names", test_names_stay_names);
    g_test_add_func("/vnet/forward-gives-a-route", test_forward_gives_a_route);
    g_test_add_func("/vnet/site-is-closed", test_site_is_closed);
    return g_test_run();
}
