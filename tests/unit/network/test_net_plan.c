/* What a change of a network writes, what it refuses, and which networks it restarts. */
#include "backend/base/error.h"
#include "backend/net/plan.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <string.h>

#define LINK(name) "\"" name "\":{\"link_type\":\"ether\",\"address\":\"02:00:00:00:00:01\"}"
#define STATIC     "allow-hotplug eth0\niface eth0 inet static\n\taddress 192.0.2.1/24\n"
#define GATEWAY    STATIC "\tgateway 192.0.2.254\n"
#define PORT       "allow-hotplug eth0\niface eth0 inet manual\n"
#define OPTIONS    "\tbridge-ports eth0\n\tbridge-stp off\n\tbridge-fd 0\n"
#define MAC        "\thwaddress 02:00:00:00:00:01\n"
#define BRIDGE     "auto vmbr0\niface vmbr0 inet manual\n\tbridge-ports eth0\n"
#define BOND       "auto bond0\niface bond0 inet manual\n\tbond-slaves eth1\n"

typedef struct {
    const char *before;
    NetAction action;
    const char *network, *options; /* with commas between */
    const char *expected;          /* the new text, or a part of the refusal or the warning */
    const char *family;
    gboolean classic; /* under ifupdown */
} Case;

static NetPlan *plan_of(const Case *one, GError **error)
{
    static const char links[] =
        "{\"links\":{" LINK("eth0") "," LINK("eth1") ",\"eth2\":{\"addr_info\":[{\"local\":"
                                                     "\"10.0.0.2\",\"prefixlen\":8}]}}}";
    g_autoptr(json_t) kernel = json_loads(links, 0, NULL);
    g_autoptr(NetConfig) config = net_config_from_text(one->before);
    g_auto(GStrv) options = g_strsplit(one->options, ",", -1);
    const NetChange change = {one->action, one->network, NULL, one->family,
                              (const char *const *)options};
    return net_plan_new_for_kernel_state(
        &change, config, kernel, one->classic ? NET_MANAGER_IFUPDOWN : NET_MANAGER_IFUPDOWN2,
        error);
}

static const Case written[] = {
    {GATEWAY, NET_BRIDGE, "eth0", "",
     PORT "\nauto vmbr0\niface vmbr0 inet static\n" OPTIONS
          "\taddress 192.0.2.1/24\n\tgateway 192.0.2.254\n" MAC},
    {"auto eth0\r\niface eth0 inet dhcp\r\niface eth0 inet6 auto\r\n", NET_BRIDGE, "eth0", "",
     "auto eth0\r\niface eth0 inet manual\r\n\r\nauto vmbr0\r\niface vmbr0 inet dhcp\r\n"
     "\tbridge-ports eth0\r\n\tbridge-stp off\r\n\tbridge-fd 0\r\n"
     "\thwaddress 02:00:00:00:00:01\r\n\r\niface vmbr0 inet6 auto\r\n"},
    {STATIC "\tdns-nameserver 192.0.2.7\n\tdns-nameserver 192.0.2.8\n", NET_BRIDGE, "eth0", "",
     PORT
     "\nauto vmbr0\niface vmbr0 inet static\n" OPTIONS
     "\taddress 192.0.2.1/24\n\tdns-nameserver 192.0.2.7\n\tdns-nameserver 192.0.2.8\n" MAC},
    {STATIC "iface eth0 inet6 auto\n", NET_BRIDGE, "eth0", "",
     PORT "\nauto vmbr0\niface vmbr0 inet static\n" OPTIONS "\taddress 192.0.2.1/24\n" MAC
          "\tpost-up echo 2 >/proc/sys/net/ipv6/conf/$IFACE/accept_ra\n"
          "\niface vmbr0 inet6 auto\n"},
    /* At boot ifupdown must make a bond before its bridge. */
    {PORT BRIDGE BOND, NET_SET, "vmbr0", "bridge-ports=bond0",
     "auto bond0\n" PORT "auto vmbr0\niface vmbr0 inet manual\n\tbridge-ports bond0\n" BOND,
     .classic = TRUE},
    /* What is about the hardware stays; routes and aliases move. */
    {STATIC "\tmtu 9000\n\tup ethtool -K eth0 tso off\n\tup ip route add 10.0.0.0/8 dev eth0\n"
            "auto eth0:1\niface eth0:1 inet static\n\taddress 192.0.2.2/24\n",
     NET_BRIDGE, "eth0", "",
     PORT
     "\tmtu 9000\n\tup ethtool -K eth0 tso off\n\nauto vmbr0\niface vmbr0 inet static\n" OPTIONS
     "\taddress 192.0.2.1/24\n\tup ip route add 10.0.0.0/8 dev vmbr0\n" MAC
     "\tmtu 9000\n\niface vmbr0 inet static\n\taddress 192.0.2.2/24\n"},
    {GATEWAY, NET_ADD, "vmbr0", "address=192.0.2.9/24,bridge-ports=eth0",
     PORT "\nauto vmbr0\niface vmbr0 inet static\n\taddress 192.0.2.9/24\n" OPTIONS
          "\tgateway 192.0.2.254\n" MAC},
    {GATEWAY, NET_ADD, "vmbr0", "address=203.0.113.5/32,bridge-ports=eth0",
     PORT "\nauto vmbr0\niface vmbr0 inet static\n\taddress 203.0.113.5/32\n" OPTIONS
          "\tgateway 192.0.2.254\n" MAC},
    {STATIC, NET_SET, "eth0", "address=2001:db8::1/64",
     STATIC "\niface eth0 inet6 static\n\taddress 2001:db8::1/64\n"},
    {STATIC, NET_SET, "eth0", "method=auto", STATIC "\niface eth0 inet6 auto\n", "inet6"},
    {STATIC, NET_ADD, "eth0", "address=2001:db8::1/64,gateway=fe80::1",
     STATIC "\niface eth0 inet6 static\n\taddress 2001:db8::1/64\n\tgateway fe80::1\n",
     "inet6"},
    {STATIC "iface eth0 inet6 static\n\taddress 2001:db8::1/64\n", NET_SET, "eth0",
     "address=", STATIC, "inet6"},
    {STATIC, NET_SET, "eth0", "address=192.0.2.1/24,address=192.0.2.2/24",
     STATIC "\taddress 192.0.2.2/24\n"},
    {STATIC, NET_SET, "eth0", "address=192.0.2.1/24,address=192.0.2.2/24",
     STATIC "\niface eth0 inet static\n\taddress 192.0.2.2/24\n", .classic = TRUE},
    {GATEWAY, NET_SET, "eth0", "method=dhcp", "allow-hotplug eth0\niface eth0 inet dhcp\n"},
    {"iface eth0 inet static\n address 10.0.0.1\n netmask 255.0.0.0\n", NET_SET, "eth0",
     "address=10.0.0.1/24", "iface eth0 inet static\n address 10.0.0.1/24\n"},
    {PORT BRIDGE, NET_SET, "vmbr0", "mtu=9000", PORT "\tmtu 9000\n" BRIDGE "\tmtu 9000\n"},
    {PORT "\tmtu 9000\n" BRIDGE "\tmtu 9000\n", NET_SET, "vmbr0", "mtu=", PORT BRIDGE},
    {PORT, NET_ADD, "eth0.20", "mtu=1400",
     PORT "\nauto eth0.20\niface eth0.20 inet manual\n\tmtu 1400\n"},
    {PORT BRIDGE, NET_REMOVE, "vmbr0", "", PORT},
};

static void test_written(void)
{
    for (size_t i = 0; i < G_N_ELEMENTS(written); i++) {
        GError *error = NULL;
        g_autoptr(NetPlan) plan = plan_of(&written[i], &error);
        g_assert_no_error(error);
        const NetConfigFile *file = plan->after->files->pdata[0];
        g_assert_cmpstr(file->text, ==, written[i].expected);
    }
}

static void assert_holds(const char *text, const char *part)
{
    if (!strstr(text, part))
        g_error("no '%s' in '%s'", part, text);
}

static void test_refused(void)
{
    static const Case cases[] = {
        {STATIC, NET_ADD, "vmbr4", "address=10.9.9.1/24", "no link vmbr4"},
        {STATIC, NET_ADD, "vmbr4", "brigde-ports=eth1", "did you mean bridge-ports?"},
        {STATIC, NET_SET, "eth0", "gatway=192.0.2.9", "did you mean gateway?"},
        {GATEWAY, NET_ADD, "eth1", "address=10.0.0.1/8,gateway=10.0.0.9",
         "eth0 has the default"},
        {STATIC, NET_SET, "eth0", "gateway=2001:db8::1", "needs a static address"},
        {STATIC, NET_SET, "eth0", "address=192.0.2.2/24", "not of the family inet6", "inet6"},
        {STATIC, NET_SET, "eth0", "method=dhcp,address=192.0.2.2/24", "exclude each other"},
        {STATIC, NET_SET, "eth0", "address=192.0.2.1/24", "already has these settings"},
        {"iface eth0 inet dhcp\r\n", NET_ADD, "eth0", "mtu=1400", "a network eth0 already"},
        {STATIC, NET_BRIDGE, "eth7", "", "no link eth7"},
        {STATIC, NET_BRIDGE, "eth2", "", "10.0.0.2/8, which is in no interfaces file"},
        {PORT BRIDGE, NET_BRIDGE, "eth0", "", "a port of vmbr0 already"},
        {PORT BRIDGE, NET_SET, "eth0", "address=192.0.2.1/24", "give it to vmbr0"},
        {PORT BRIDGE, NET_SET, "vmbr0", "bridge-ports=", "no longer be a bridge"},
        {PORT BRIDGE, NET_REMOVE, "eth0", "", "vmbr0 is built on eth0"},
        {STATIC, NET_SET, "eth0", "bridge-ports=eth1", "eth0 exists and is not a bridge"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(GError) error = NULL;
        g_autoptr(NetPlan) plan = plan_of(&cases[i], &error);
        assert_holds(plan ? "no refusal" : error->message, cases[i].expected);
    }
}

static void test_warnings(void)
{
    static const Case cases[] = {
        {STATIC, NET_SET, "eth0", "gateway=10.0.0.1", "10.0.0.1 is in no network of eth0"},
        {STATIC, NET_SET, "eth0", "address=192.0.2.1/32,pointopoint=10.0.0.1,gateway=10.0.0.1"},
        {STATIC, NET_SET, "eth0", "link-speed=1000", "does not know the option link-speed"},
        {STATIC, NET_ADD, "br0", "bridge-ports=eth0,method=manual",
         "loses the address 192.0.2.1"},
        {"iface eth0 inet static\n address 192.0.2.1/24\n gateway 10.0.0.1\n", NET_ADD, "br0",
         "bridge-ports=eth0,address=192.0.2.1/24", "gateway 10.0.0.1 of eth0 is dropped"},
        {"iface eth0 inet manual\n", NET_SET, "eth0", "mtu=1400", "does not come up at boot"},
        {"  auto eth0\niface eth0 inet manual\n", NET_SET, "eth0", "mtu=1400"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(NetPlan) plan = plan_of(&cases[i], NULL);
        g_assert_nonnull(plan);
        g_assert_cmpuint(plan->warnings->len, ==, cases[i].expected != NULL);
        if (cases[i].expected)
            assert_holds(plan->warnings->pdata[0], cases[i].expected);
    }
}

static void test_affected(void)
{
    static const Case change = {"iface vmbr1 inet manual\n bridge-ports bond0.20\n" STATIC
                                "iface bond0 inet manual\n bond-slaves eth1\n"
                                "iface eth1 inet manual\n",
                                NET_SET, "eth1", "alias=uplink"};
    g_autoptr(NetPlan) plan = plan_of(&change, NULL);
    g_auto(GStrv) names = net_config_changed_networks(plan->before, plan->after);
    g_autofree char *order = g_strjoinv(" ", names);
    g_assert_cmpstr(order, ==, "eth1 bond0 vmbr1");
}

static void test_sources(void)
{
    static const char *const files[][2] = {{"main.conf", "source-directory .\nsource *.cfg\n"},
                                           {"br0", "iface br0 inet manual\n"},
                                           {"br0.bak", "iface old inet manual\n"},
                                           {"br1.cfg", "iface br1 inet manual\n"}};

    g_autofree char *directory = g_dir_make_tmp("interfaces-XXXXXX", NULL);
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    for (size_t i = 0; i < G_N_ELEMENTS(files); i++) {
        g_ptr_array_add(paths, g_build_filename(directory, files[i][0], NULL));
        g_assert_true(g_file_set_contents(paths->pdata[i], files[i][1], -1, NULL));
    }

    g_autoptr(NetConfig) config = net_config_load(paths->pdata[0], NULL);
    for (guint i = 0; i < paths->len; i++)
        (void)g_unlink(paths->pdata[i]);
    (void)g_rmdir(directory);

    g_autofree char *all = net_config_render(config, NULL, NULL);
    g_assert_cmpstr(all, ==, "iface br0 inet manual\niface br1 inet manual\n");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/net-plan/written", test_written);
    g_test_add_func("/net-plan/refused", test_refused);
    g_test_add_func("/net-plan/warnings", test_warnings);
    g_test_add_func("/net-plan/affected", test_affected);
    g_test_add_func("/net-plan/sources", test_sources);
    return g_test_run();
}
