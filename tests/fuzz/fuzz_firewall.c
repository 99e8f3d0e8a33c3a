/* Bytes as a .fw file of each kind: what is taken of it prints, reads back the same, and
 * compiles to rules that nftables may be given. */
#include "backend/firewall/compile.h"

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size);

static FirewallFile *read_twice(const char *text, FirewallScope scope)
{
    g_autoptr(GPtrArray) problems = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(FirewallFile) first = firewall_file_parse(text, scope, problems);
    g_autofree char *printed = firewall_file_print(first);

    g_ptr_array_set_size(problems, 0);
    FirewallFile *file = firewall_file_parse(printed, scope, problems);
    g_autofree char *again = firewall_file_print(file);
    g_assert_cmpuint(problems->len, ==, 0);
    g_assert_cmpstr(again, ==, printed);
    return file;
}

int LLVMFuzzerTestOneInput(const guint8 *data, size_t size)
{
    g_autofree char *text = g_utf8_make_valid((const char *)data, (gssize)size);
    g_autoptr(FirewallFile) cluster = read_twice(text, FIREWALL_CLUSTER),
                            host = read_twice(text, FIREWALL_NODE),
                            guest = read_twice(text, FIREWALL_GUEST);

    g_autoptr(FirewallPolicy) policy =
        firewall_policy_new(&(FirewallSite){"node1"}, cluster, host);
    (void)firewall_policy_add_guest_nic(
        policy, firewall_policy_add_guest(policy, "vm/100", guest),
        &(FirewallNic){.mac = "52:54:00:12:34:56", .ifindex = 7});

    g_autoptr(NftRules) rules = firewall_compile(policy, &(FirewallKernel){FIREWALL_BY_BRIDGE});
    g_autofree char *commands = nft_rules_print(rules, NULL);
    g_assert_nonnull(commands);
    return 0;
}
