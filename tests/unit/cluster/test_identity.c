/* Under which name a machine is in its cluster, whatever it is called. */
#include "agent/node/identity.h"

#include <string.h>

static const char text[] =
    "totem {\n version: 2\n cluster_name: lab\n config_version: 3\n"
    " transport: knet\n}\nquorum {\n provider: corosync_votequorum\n}\n"
    "nodelist {\n node {\n  nodeid: 1\n  name: one\n  ring0_addr: 192.0.2.1\n }\n"
    " node {\n  nodeid: 2\n  name: two\n  ring0_addr: 192.0.2.2\n }\n}\n";

static void check(const CorosyncText *conf, const char *wanted, const char *known,
                  const char *address, const char *expected)
{
    const char *const addresses[] = {"127.0.0.1", address, NULL};
    g_autofree char *name = node_identity_choose_name(conf, wanted, known, addresses);
    g_assert_cmpstr(name, ==, expected);
}

static void test_name(void)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(CorosyncText) conf = corosync_conf_parse(text, strlen(text), &error);
    g_assert_no_error(error);

    check(conf, "one", "one", "192.0.2.1", "one");
    /* Another host name, with and without a state that remembers. */
    check(conf, "tower", "one", "192.0.2.1", "one");
    check(conf, "tower", NULL, "192.0.2.1", "one");
    /* It was given the name of another member. */
    check(conf, "two", "one", "192.0.2.1", "one");
    /* Other addresses as well. */
    check(conf, "tower", "one", "198.51.100.1", "one");
    check(conf, "tower", NULL, "198.51.100.1", "tower");
    /* Alone each name is good. */
    check(NULL, "tower", "one", "192.0.2.1", "tower");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/identity/name", test_name);
    return g_test_run();
}
