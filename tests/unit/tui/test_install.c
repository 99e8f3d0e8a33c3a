/* The plan of gantry install, from what machines say. */
#include "backend/wire/message.h"
#include "backend/wire/release/version.h"
#include "config.h"
#include "tui/command/install/plan.h"

#include <string.h>

/* Lines as machine.sh prints them, with | for the newline and without the @. The first value of
 * a key counts, and "-KEY" takes away all of its values but one that follows it. */
static HostInstallPlan *add(Plan *plan, const char *own)
{
    guint n = plan->machines->len + 1;
    g_autofree char *host = g_strdup_printf("host%u", n);
    g_autofree char *text = g_strdup_printf(
        "%s|system Debian 13|os debian|release 13|architecture amd64|name node%u|machine_id "
        "id%u|"
        "host_key key%u|systemd yes|kvm yes|memory 8000|free_usr 9000|free_var 9000|"
        "address virbr0 192.168.122.1/24 static|address eno1 192.0.2.%u/24 static|bridge "
        "virbr0|"
        "main eno1|nic eno1|manager ifupdown|probed yes|version 0.2.0|others 200",
        own, n, n, n, n);
    g_auto(GStrv) lines = g_strsplit(text, "|", -1);

    HostInstallPlan *machine = plan_add_install_target_host(plan, host);
    machine->resolved = TRUE;
    machine->source = g_strdup("/debs");

    for (char **line = lines; *line; line++) {
        g_autofree char *gone = g_strdup_printf("-%.*s", (int)strcspn(*line, " "), *line);
        g_autofree char *output = g_strconcat("@", *line, NULL);
        gboolean removed = g_strv_contains((const char *const *)lines, gone);
        if (!removed || (line > lines && g_str_equal(line[-1], gone)))
            host_facts_parse_key_value_line(machine->facts, output);
    }
    return machine;
}

static char *step_names(const Plan *plan, guint index)
{
    g_autoptr(json_t) all = plan_install_steps_to_json(plan);
    const json_t *steps =
        json_object_get(json_array_get(json_object_get(all, "machines"), index), "steps");
    GString *names = g_string_new(NULL);
    for (size_t i = 0; i < json_array_size(steps); i++)
        g_string_append_printf(
            names, "%s%s", i ? " " : "",
            json_string_value(json_object_get(json_array_get(steps, i), "step")));
    return g_string_free(names, FALSE);
}

#define INSTALLED "installed 0.2.0|current yes|"
#define BRIDGED   "bridged yes|"
#define MEMBER                                                                                 \
    "cluster prod|cluster_key k|quorate yes|storage yes|member node1|seen node1|ring "         \
    "192.0.2.1|"

static void test_steps(void)
{
    static const char *const rows[][4] = {
        {"", NULL, "packages bridge storage"},
        {"", "", "packages bridge create storage", "packages bridge join"},
        {"admin anna|account yes", "admin bob", "packages account bridge create storage role",
         "packages account bridge join role"},
        {INSTALLED BRIDGED, INSTALLED, "create storage", "bridge join"},
        {INSTALLED BRIDGED MEMBER, "bridge br0", "", "packages join"},
        {INSTALLED BRIDGED MEMBER "member node2", INSTALLED BRIDGED MEMBER, "", ""},
        {INSTALLED BRIDGED MEMBER "member node2", BRIDGED, "", "packages join"},
        {INSTALLED BRIDGED MEMBER, INSTALLED BRIDGED "admin a|account y|in_group y|role y", "",
         "join role"},
        {"installed 0.1.0|" BRIDGED MEMBER "member node2", "interrupted yes|" BRIDGED MEMBER,
         "upgrade", "upgrade"},
        {"under_way yes|-version|" BRIDGED, NULL, "packages storage"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(Plan) plan = plan_new_installation();
        for (guint m = 0; m < 2 && rows[i][m]; m++)
            add(plan, rows[i][m]);

        plan_compute_install_steps(plan);
        g_test_message("row %zu", i);
        g_assert_cmpuint(plan_count_install_obstacles(plan), ==, 0);
        for (guint m = 0; m < plan->machines->len; m++) {
            g_autofree char *names = step_names(plan, m);
            g_assert_cmpstr(names, ==, rows[i][2 + m]);
        }
    }
}

static void expect(Plan *plan, const char *words)
{
    plan_compute_install_steps(plan);
    g_autofree char *text = plan_format_install_steps(plan);
    guint obstacles = g_str_has_prefix(words, "Obstacle") ? 1 : 0;
    if (!strstr(text, words) || plan_count_install_obstacles(plan) != obstacles)
        g_error("expected \"%s\" alone in:\n%s", words, text);
}

static void test_findings(void)
{
    static const char *const rows[][3] = {
        {"", "system Debian 11|-release|release 11", "Obstacle: it runs Debian 11"},
        {"", "system Ubuntu|-os|os ubuntu", "Obstacle: it runs Ubuntu"},
        {"", "-architecture|architecture i386", "Obstacle: its architecture is i386"},
        {"", "-architecture|architecture arm64",
         "Warning: on arm64, Gantry runs only containers"},
        {"", "proxmox pve-manager", "Obstacle: it has Proxmox VE"},
        {"", "-kvm", "Warning: it has no /dev/kvm"},
        {"", "memory 480", "Obstacle: it has 480 MiB of memory"},
        {"", "memory 980", "Warning: it has 980 MiB of memory"},
        {"", "free_var 900", "Obstacle: /var has 900 MiB free"},
        {"", "-manager|manager NetworkManager", "Obstacle: eno1 is managed by NetworkManager"},
        {"", "-manager|manager netplan without systemd-networkd",
         "Obstacle: eno1 is managed by netplan"},
        {"", "-manager", "Obstacle: /etc/network/interfaces does not configure eno1"},
        {"", "not_ethernet yes", "Obstacle: eno1 is not wired Ethernet"},
        {"", "-nic", "Obstacle: it has no default route"},
        {"", "trial yes", "Obstacle: a network change awaits confirmation"},
        {"", "unresolved node2", "Warning: it can't resolve its own name"},
        {"", "name localhost", "Obstacle: it has no host name"},
        {"", "name NODE1", "Obstacle: it has the same name as host1"},
        {"", "machine_id id1", "Obstacle: it has the same machine ID as host1"},
        {"-address|address eno1 192.0.2.1/24 static",
         "name node1|machine_id id1|-address|address eno1 192.0.2.1/24 static",
         "Obstacle: it is the same machine as host1"},
        {"", "host_key key1", "Obstacle: it has the same SSH host key as host1"},
        {"", "locked held by 7", "Obstacle: apt or dpkg is locked (held by 7)"},
        {"", "broken x", "Obstacle: it has broken packages"},
        {"", "removes docker|removes x", "Obstacle: apt would remove docker, x"},
        {"", "mirror 404|unresolvable x", "Obstacle: a package source fails (404)"},
        {"", "mirror 404|installed 0.1.0|others 0", "Warning: a package source fails"},
        {"", "mirror 404|installed 0.1.0|others 1", "Obstacle: a package source fails"},
        {"", "mirror cdrom://x", "Obstacle: a package source fails (cdrom://x): replace the"},
        {"", "unresolvable libc6", "Obstacle: apt cannot install Gantry 0.2.0 (libc6)"},
        {"", "lacks lxc", "Obstacle: no package source offers lxc"},
        {"", "-version", "Obstacle: there is no gantry-agent package"},
        {"", INSTALLED "keeps 0.3.0", "Warning: it keeps Gantry 0.3.0"},
        {"", INSTALLED "silent yes", "Obstacle: it has Gantry, but its agent does not answer"},
        {"", "installed 0.5.0|curlrc header|curlrc -k|-version|version " GANTRY_VERSION,
         "Warning: the new release does not read /root/.curlrc, so Gantry loses: header, -k"},
        {"",
         "installed 0.5.0|curlrc proxy|curlrc_decisive proxy|-version|version " GANTRY_VERSION,
         "Obstacle: its downloads would take another route"},
        {"", "cluster old|cluster_key k", "Obstacle: it is in another cluster, old"},
        {MEMBER, "cluster prod|cluster_key other", "Obstacle: it is in another cluster, prod"},
        {MEMBER "member node2|seen node2", "", "Obstacle: the cluster prod has another node"},
        {MEMBER "-quorate", "", "Obstacle: its cluster prod is not quorate"},
        {MEMBER "device yes", "", "Obstacle: its cluster has a quorum device"},
        {MEMBER "member node3|installed 0.1.0", "", "Warning: node3 is in its cluster too"},
        {MEMBER "member node3|installed 0.4.0|-version|version " GANTRY_VERSION, "",
         "Obstacle: host1 runs Gantry 0.4.0, and the nodes of a cluster may differ"},
        {MEMBER "member node3|installed " WIRE_OLDEST_MEMBER
                "|runs node3 0.4.0|-version|version " GANTRY_VERSION,
         "", "Obstacle: node3 runs Gantry 0.4.0"},
        {MEMBER "member node3|installed 0.4.0|-version|version " WIRE_OLDEST_MEMBER, "",
         "upgrade Gantry 0.4.0 to " WIRE_OLDEST_MEMBER},
        {MEMBER "installed 0.1.0|-version|version " GANTRY_VERSION, "",
         "upgrade Gantry 0.1.0 to " GANTRY_VERSION},
        {"", "-address|address eno1 198.51.100.2/24 static",
         "Obstacle: it has no address in the network of 192.0.2.1"},
        {"", "-address|address eno1 192.0.2.2/24 dynamic",
         "Warning: its address 192.0.2.2 is from DHCP"},
        {"address eno2 10.0.0.1/24 static", "address eno2 10.0.0.2/24 static",
         "join the cluster gantry, at 192.0.2.2\n"},
        {"address eno2 10.0.0.1/24 static", "-address|address eno2 10.0.0.2/24 static",
         "join the cluster gantry, at 10.0.0.2\n"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(Plan) plan = plan_new_installation();
        add(plan, rows[i][0]);
        add(plan, rows[i][1]);
        expect(plan, rows[i][2]);
    }
}

static void test_clocks(void)
{
    static const struct {
        double ahead;
        const char *words;
    } rows[] = {{-365 * 86400.0, "Obstacle: its clock is 365 days behind"},
                {600, "Obstacle: its clock is 10 minutes ahead of"},
                {2, "Warning: its clock is 2 seconds ahead of"}};

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(Plan) plan = plan_new_installation();
        add(plan, "")->clock = rows[i].ahead;
        expect(plan, rows[i].words);
    }
}

static void test_options(void)
{
    static const char *const rows[][5] = {
        {"-manager", "prod", "none", NULL, "create the cluster prod, at 192.0.2.1"},
        {(MEMBER), "test", NULL, NULL, "Obstacle: it is in the cluster prod, not test"},
        {"-nic", NULL, "eth9", NULL, "Obstacle: it has no NIC eth9"},
        {"bridge br0", NULL, "eno1", NULL, "make a bridge of eno1"},
        {"", NULL, NULL, "192.0.2.9", "Obstacle: it does not have the address 192.0.2.9"},
        {(MEMBER), NULL, NULL, "192.0.2.9", "Obstacle: 192.0.2.9 is not a link of the cluster"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autoptr(Plan) plan = plan_new_installation();
        plan->wanted_cluster = rows[i][1];
        plan->wanted_bridge = rows[i][2];
        plan->wanted_links[0] = rows[i][3];
        add(plan, rows[i][0]);
        expect(plan, rows[i][4]);
    }
}

static void test_lines(void)
{
    static const char *const rows[][2] = {
        {"dlstatus:3:9.8039:Retrieving file 3 of 12", "downloading 9%"},
        {"pmstatus:libc6:amd64:45.4545:Unpacking libc6 (amd64)", "installing 45%"},
        {"Unpacking gantry (0.2.0) ...", NULL}};

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        g_autofree char *progress = host_facts_parse_apt_progress(rows[i][0]);
        g_assert_cmpstr(progress, ==, rows[i][1]);
    }

    g_autoptr(Facts) facts = host_facts_new();
    host_facts_parse_key_value_line(facts, "name from a profile");
    host_facts_parse_key_value_line(facts, "@name a\033b");
    host_facts_parse_key_value_line(facts, "@memory lots");
    g_assert_cmpstr(host_facts_get_first_value(facts, "name"), ==, "a\uFFFDb");
    g_assert_cmpint(host_facts_get_number(facts, "memory"), ==, -1);

    for (int i = 0; i < FACTS_MAX; i++)
        host_facts_parse_key_value_line(facts, "@address x");
    host_facts_parse_key_value_line(facts, "@late x");
    g_assert_false(host_facts_has_key(facts, "late"));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/install/steps", test_steps);
    g_test_add_func("/install/findings", test_findings);
    g_test_add_func("/install/clocks", test_clocks);
    g_test_add_func("/install/options", test_options);
    g_test_add_func("/install/lines", test_lines);
    return g_test_run();
}
