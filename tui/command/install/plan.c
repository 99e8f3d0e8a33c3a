#include "tui/command/install/plan.h"

#include "backend/base/text.h"
#include "backend/net/private_bridge.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/release/version.h"
#include "tui/command/network/network.h"

#include <string.h>

enum {
    MEMORY_LEAST = 700, /* MiB; about what a machine with 768 MiB of RAM reports */
    MEMORY_SMALL = 1800,
    SPACE_OWN = 256,   /* MiB for Gantry's packages, with some to spare */
    SPACE_EACH = 8,    /* MiB of disk space assumed for each other package */
    CLOCK_WARNING = 2, /* seconds */
    CLOCK_OBSTACLE = 300,
};

#define DEFAULT_CLUSTER   "gantry"
#define HAS(machine, key) host_facts_has_key((machine)->facts, key)
#define GET(machine, key) host_facts_get_first_value((machine)->facts, key)

static void host_install_plan_free(gpointer data)
{
    HostInstallPlan *machine = data;
    for (int step = 0; step < STEP_COUNT; step++)
        g_free(machine->steps[step]);
    g_ptr_array_unref(machine->obstacles);
    g_ptr_array_unref(machine->warnings);
    host_facts_free(machine->facts);
    g_free(machine->source);
    g_free(machine->host);
    g_free(machine);
}

Plan *plan_new_installation(void)
{
    Plan *plan = g_new0(Plan, 1);
    plan->machines = g_ptr_array_new_with_free_func(host_install_plan_free);
    return plan;
}

void plan_free_installation(Plan *plan)
{
    if (!plan)
        return;

    for (int i = 0; i < PLAN_LINKS; i++)
        g_free(plan->links[i]);
    g_ptr_array_unref(plan->machines);
    g_free(plan->cluster);
    g_free(plan);
}

HostInstallPlan *plan_add_install_target_host(Plan *plan, const char *host)
{
    HostInstallPlan *machine = g_new0(HostInstallPlan, 1);
    machine->host = g_strdup(host);
    machine->facts = host_facts_new();
    machine->obstacles = g_ptr_array_new_with_free_func(g_free);
    machine->warnings = g_ptr_array_new_with_free_func(g_free);

    g_ptr_array_add(plan->machines, machine);
    return machine;
}

void plan_add_obstacle(HostInstallPlan *machine, const char *format, ...)
{
    g_ptr_array_add(machine->obstacles, TEXT_FROM_ARGUMENTS(format));
}

void plan_warn(HostInstallPlan *machine, const char *format, ...)
{
    g_ptr_array_add(machine->warnings, TEXT_FROM_ARGUMENTS(format));
}

static char *format_host_fact_values(const HostInstallPlan *machine, const char *key)
{
    return g_strjoinv(", ", (char **)(gintptr)host_facts_get_values(machine->facts, key));
}

static gboolean probed_host_fact_has_value(const HostInstallPlan *machine, const char *key,
                                           const char *value)
{
    for (const char *const *each = host_facts_get_values(machine->facts, key); *each; each++)
        if (g_ascii_strcasecmp(*each, value) == 0)
            return TRUE;
    return FALSE;
}

/* ---- one machine ---- */

static gboolean runs_supported_debian(const HostInstallPlan *machine)
{
    return probed_host_fact_has_value(machine, "os", "debian") &&
           (probed_host_fact_has_value(machine, "release", "12") ||
            probed_host_fact_has_value(machine, "release", "13"));
}

static gboolean has_known_architecture(const HostInstallPlan *machine)
{
    return probed_host_fact_has_value(machine, "architecture", "amd64") ||
           probed_host_fact_has_value(machine, "architecture", "arm64");
}

gboolean plan_host_can_install_packages(const HostInstallPlan *machine)
{
    return HAS(machine, "probed") && runs_supported_debian(machine) &&
           has_known_architecture(machine) && !HAS(machine, "proxmox") &&
           !HAS(machine, "unpackaged");
}

static void check_os_and_hardware(HostInstallPlan *machine)
{
    gint64 memory = host_facts_get_number(machine->facts, "memory");

    if (!runs_supported_debian(machine))
        plan_add_obstacle(machine, "it runs %s: Gantry needs Debian 12 or 13",
                          *GET(machine, "system") ? GET(machine, "system")
                                                  : "an unknown system");
    else if (!has_known_architecture(machine))
        plan_add_obstacle(machine, "its architecture is %s: Gantry needs amd64 or arm64",
                          GET(machine, "architecture"));
    if (HAS(machine, "proxmox"))
        plan_add_obstacle(
            machine,
            "it has Proxmox VE (the package %s), which Gantry can't run beside: "
            "install Gantry on another machine, and move the guests with gantry import",
            GET(machine, "proxmox"));

    if (memory >= 0 && memory < MEMORY_LEAST)
        plan_add_obstacle(machine,
                          "it has %d MiB of memory: a node needs 768 MiB before any guest",
                          (int)memory);
    else if (memory >= 0 && memory < MEMORY_SMALL)
        plan_warn(machine, "it has %d MiB of memory, which leaves little for guests",
                  (int)memory);

    if (probed_host_fact_has_value(machine, "architecture", "arm64"))
        plan_warn(machine,
                  "on arm64, Gantry runs only containers, from your own templates or OCI "
                  "images: its VMs and its list of images are for amd64");
    else if (!HAS(machine, "kvm"))
        plan_warn(machine,
                  "it has no /dev/kvm, so VMs will be emulated and very slow: switch on "
                  "VT-x or AMD-V in its firmware, or nested virtualization on its host");

    if (!HAS(machine, "systemd"))
        plan_warn(machine, "systemd does not run there: something else must start and restart "
                           "gantryd");

    if (probed_host_fact_has_value(machine, "name", "localhost") || !*GET(machine, "name"))
        plan_add_obstacle(machine,
                          "it has no host name: set one with hostnamectl set-hostname NAME");
    if (HAS(machine, "unresolved"))
        plan_warn(machine,
                  "it can't resolve its own name %s, which slows sudo and libvirt: add "
                  "the name to /etc/hosts",
                  GET(machine, "unresolved"));
}

static void check_clock(HostInstallPlan *machine)
{
    static const struct {
        double seconds;
        const char *name;
    } units[] = {{86400, "days"}, {3600, "hours"}, {60, "minutes"}, {1, "seconds"}};

    double apart = ABS(machine->clock);
    if (apart < CLOCK_WARNING)
        return;

    size_t unit = 0;
    while (apart < 2 * units[unit].seconds)
        unit++;
    text_array_add_printf(apart < CLOCK_OBSTACLE ? machine->warnings : machine->obstacles,
                          "its clock is %.0f %s %s this workstation's: set the one that "
                          "is wrong, as with timedatectl set-ntp true",
                          apart / units[unit].seconds, units[unit].name,
                          machine->clock > 0 ? "ahead of" : "behind");
}

static void check_disk_space(HostInstallPlan *machine)
{
    static const char *const directories[][2] = {{"free_usr", "/usr"}, {"free_var", "/var"}};
    gint64 others = host_facts_get_number(machine->facts, "others");
    int needed = SPACE_OWN + SPACE_EACH * (int)CLAMP(others, 0, G_MAXINT16);

    for (size_t i = 0; i < G_N_ELEMENTS(directories); i++) {
        gint64 space = host_facts_get_number(machine->facts, directories[i][0]);
        if (space >= 0 && space < needed)
            plan_add_obstacle(
                machine, "%s has %d MiB free, and the packages need about %d: free some space",
                directories[i][1], (int)space, needed);
    }
}

static void add_apt_obstacles(HostInstallPlan *machine)
{
    g_autofree char *removed = format_host_fact_values(machine, "removes"),
                    *lacking = format_host_fact_values(machine, "lacks");

    if (HAS(machine, "locked"))
        plan_add_obstacle(
            machine,
            "apt or dpkg is locked (%s): wait until that program has ended, and do not "
            "remove the lock",
            GET(machine, "locked"));
    if (HAS(machine, "broken"))
        plan_add_obstacle(machine,
                          "it has broken packages (%s): run dpkg --configure -a and apt "
                          "--fix-broken install there",
                          GET(machine, "broken"));
    if (*removed)
        plan_add_obstacle(
            machine, "apt would remove %s for Gantry: if that is intended, remove them first",
            removed);

    if (HAS(machine, "mirror")) /* packages may only seem missing, as the mirror is down */
        return;
    if (HAS(machine, "unresolvable"))
        plan_add_obstacle(
            machine,
            "apt cannot install Gantry %s (%s): check that the packages were built "
            "for Debian %s, and that the machine has a Debian package source",
            GET(machine, "version"), GET(machine, "unresolvable"), GET(machine, "release"));
    else if (*lacking)
        plan_add_obstacle(
            machine,
            "no package source offers %s, which guests need: add a Debian mirror to "
            "/etc/apt/sources.list",
            lacking);
    else if (!HAS(machine, "version") && !HAS(machine, "under_way"))
        plan_add_obstacle(machine,
                          "there is no gantry-agent package, neither here nor in its package "
                          "sources: name the directory of the .deb files with --packages");
}

/* A failing package source is only a warning if nothing needs to be downloaded. */
static void check_apt_mirror(HostInstallPlan *machine)
{
    gboolean needed =
        !HAS(machine, "current") && !(HAS(machine, "installed") && machine->source &&
                                      host_facts_get_number(machine->facts, "others") == 0);
    const char *remedy =
        strstr(GET(machine, "mirror"), "cdrom:")
            ? "replace the cdrom: line of /etc/apt/sources.list by a Debian mirror"
            : "check its network and DNS, or correct the source in /etc/apt";
    if (HAS(machine, "mirror"))
        text_array_add_printf(needed ? machine->obstacles : machine->warnings,
                              "a package source fails (%s): %s", GET(machine, "mirror"),
                              remedy);
}

static gboolean refuse_if_too_old(HostInstallPlan *machine, const char *node,
                                  const char *version)
{
    if (!wire_version_is_too_old(version))
        return FALSE;

    plan_add_obstacle(machine, WIRE_TOO_OLD_FORMAT, node, version);
    return TRUE;
}

/* A single node upgrades from any release, and older packages may be the step between. */
static void check_release_step(HostInstallPlan *machine)
{
    const char *const *members = host_facts_get_values(machine->facts, "member");
    if (!members[0] || !members[1] || wire_version_is_older(GET(machine, "version")))
        return;
    if (refuse_if_too_old(machine, machine->host, GET(machine, "installed")))
        return;

    for (const char *const *line = host_facts_get_values(machine->facts, "runs"); *line;
         line++) {
        g_auto(GStrv) words = g_strsplit(*line, " ", 2);
        if (words[0] && refuse_if_too_old(machine, words[0], words[1]))
            return;
    }
}

static char *join_facts(const HostInstallPlan *machine, const char *key)
{
    return g_strjoinv(", ", (char **)(gintptr)host_facts_get_values(machine->facts, key));
}

static void check_curlrc(HostInstallPlan *machine)
{
    if (!HAS(machine, "curlrc") || wire_version_is_older(GET(machine, "version")))
        return;

    g_autofree char *lost = join_facts(machine, "curlrc");
    plan_warn(machine, "the new release does not read /root/.curlrc, so Gantry loses: %s",
              lost);
    if (!HAS(machine, "curlrc_decisive"))
        return;

    g_autofree char *decisive = join_facts(machine, "curlrc_decisive");
    plan_add_obstacle(
        machine,
        "its downloads would take another route or trust other servers without "
        "these options of /root/.curlrc: %s. Set a proxy with gantry cluster settings "
        "http_proxy=URL no_proxy=LIST, and list your own buckets and backup servers there. "
        "Add an authority with update-ca-certificates. Then comment those lines out. For "
        "SOCKS, see the changelog",
        decisive);
}

static void plan_packages(HostInstallPlan *machine)
{
    if (HAS(machine, "unpackaged"))
        plan_warn(machine, "%s is not from a package, and stays as it is",
                  GET(machine, "unpackaged"));
    if (HAS(machine, "keeps"))
        plan_warn(machine, "it keeps Gantry %s, which is newer than the packages",
                  GET(machine, "keeps"));

    /* Stop at a node whose agent does not answer. Otherwise an upgrade that broke one node
     * would continue with the next. */
    if (HAS(machine, "current") && HAS(machine, "silent"))
        plan_add_obstacle(
            machine,
            "it has Gantry, but its agent does not answer: see systemctl status gantryd there");

    check_apt_mirror(machine);
    if (!machine->resolved || HAS(machine, "current"))
        return;

    check_disk_space(machine);
    add_apt_obstacles(machine);
    check_release_step(machine);
    check_curlrc(machine);

    GString *text = g_string_new(NULL);
    gint64 others = host_facts_get_number(machine->facts, "others");
    if (HAS(machine, "under_way") || HAS(machine, "interrupted"))
        g_string_printf(text, "finish the installation that %s",
                        HAS(machine, "under_way") ? "is under way" : "was interrupted");
    else if (HAS(machine, "installed"))
        g_string_printf(text, "upgrade Gantry %s to %s", GET(machine, "installed"),
                        GET(machine, "version"));
    else
        g_string_printf(text, "install Gantry%s%s", HAS(machine, "version") ? " " : "",
                        GET(machine, "version"));
    g_string_append_printf(text, ", from %s",
                           machine->source ? machine->source : "its package sources");
    if (others > 0)
        g_string_append_printf(text, ", with %d other package%s", (int)others,
                               others == 1 ? "" : "s");

    /* Upgrading restarts the agent, so cluster members get STEP_UPGRADE, which runs on one
     * machine at a time. */
    machine->steps[HAS(machine, "installed") || HAS(machine, "cluster") ? STEP_UPGRADE
                                                                        : STEP_PACKAGES] =
        g_string_free(text, FALSE);
}

static gboolean has_bridge(const HostInstallPlan *machine)
{
    for (const char *const *name = host_facts_get_values(machine->facts, "bridge"); *name;
         name++)
        if (!net_is_third_party_nat_bridge(*name))
            return TRUE;
    return FALSE;
}

static void plan_bridge(const Plan *plan, HostInstallPlan *machine)
{
    static const char way_out[] = "name another NIC with --bridge, or use --bridge none";
    const char *wanted = plan->wanted_bridge, *nic = GET(machine, "nic");

    if (HAS(machine, "trial"))
        plan_add_obstacle(machine,
                          "a network change awaits confirmation: confirm it with gantry "
                          "network confirm, or wait a minute until it is undone");

    if (g_strcmp0(wanted, "none") == 0 || HAS(machine, "bridged") ||
        (!wanted && has_bridge(machine)))
        return;

    if (!*nic)
        plan_add_obstacle(machine, "it has no %s%s to make the bridge of: %s",
                          wanted ? "NIC " : "default route, and so no NIC",
                          wanted ? wanted : "", way_out);
    else if (HAS(machine, "not_ethernet"))
        plan_add_obstacle(machine, "%s is not wired Ethernet and cannot be bridged: %s", nic,
                          way_out);
    else if (!HAS(machine, "manager"))
        plan_add_obstacle(machine,
                          "/etc/network/interfaces does not configure %s: add it there, %s",
                          nic, way_out);
    else if (probed_host_fact_has_value(machine, "manager", "NetworkManager") ||
             probed_host_fact_has_value(machine, "manager", "netplan without systemd-networkd"))
        plan_add_obstacle(machine,
                          "%s is managed by %s, which Gantry does not configure: make a bridge "
                          "there first, or use --bridge none and use 'gantry vnet add --nat'",
                          nic, GET(machine, "manager"));
    else
        machine->steps[STEP_BRIDGE] = g_strdup_printf(
            "make a bridge of %s, which takes over its addresses; undone unless the machine "
            "answers afterwards",
            nic);
}

/* Call after plan_cluster_creation_and_joins(): a joining node's roles are replaced by the
 * cluster's. */
static void plan_admin_account(HostInstallPlan *machine)
{
    const char *admin = GET(machine, "admin");
    if (!*admin)
        return;

    if (!HAS(machine, "account"))
        machine->steps[STEP_ACCOUNT] = g_strdup_printf(
            "make the account %s, in the group gantry, with the SSH keys of your login", admin);
    else if (!HAS(machine, "in_group"))
        machine->steps[STEP_ACCOUNT] = g_strdup_printf("add %s to the group gantry", admin);

    if (!HAS(machine, "role") || machine->steps[STEP_JOIN])
        machine->steps[STEP_ROLE] = g_strdup_printf("give %s the role admin", admin);
}

/* ---- duplicate and cloned machines ---- */

static gboolean hosts_share_probed_value(const HostInstallPlan *one,
                                         const HostInstallPlan *other, const char *key)
{
    for (const char *const *value = host_facts_get_values(one->facts, key); *value; value++)
        if (probed_host_fact_has_value(other, key, *value))
            return TRUE;
    return FALSE;
}

static gboolean is_same_machine(const HostInstallPlan *machine, const HostInstallPlan *other)
{
    g_autofree char *addresses = format_host_fact_values(machine, "address"),
                    *others = format_host_fact_values(other, "address");
    return hosts_share_probed_value(machine, other, "machine_id") &&
           hosts_share_probed_value(machine, other, "name") && g_str_equal(addresses, others);
}

static void check_machine_identities_differ(HostInstallPlan *machine,
                                            const HostInstallPlan *other)
{
    static const char *const rows[][3] = {
        {"name", "name", "give it another with hostnamectl set-hostname NAME"},
        {"machine_id", "machine ID",
         "empty /etc/machine-id, remove /var/lib/dbus/machine-id, and reboot"},
        {"host_key", "SSH host key",
         "remove /etc/ssh/ssh_host_*, and run dpkg-reconfigure openssh-server"},
    };

    if (is_same_machine(machine, other)) {
        plan_add_obstacle(machine, "it is the same machine as %s: name each once", other->host);
        return;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++)
        if (hosts_share_probed_value(machine, other, rows[i][0]))
            plan_add_obstacle(machine, "it has the same %s as %s: %s", rows[i][1], other->host,
                              rows[i][2]);
}

/* ---- the cluster ---- */

/* Returns the machine's reachable addresses in link.list format, the main NIC's first. */
static json_t *host_addresses_to_link_list_json(const HostInstallPlan *machine)
{
    json_t *addresses = json_array();
    size_t preferred = 0;
    for (const char *const *line = host_facts_get_values(machine->facts, "address"); *line;
         line++) {
        g_auto(GStrv) words = g_strsplit(*line, " ", 3);
        if (g_strv_length(words) == 3 && !net_is_third_party_nat_bridge(words[0]))
            json_array_insert_new(addresses,
                                  probed_host_fact_has_value(machine, "main", words[0])
                                      ? preferred++
                                      : json_array_size(addresses),
                                  wire_json_string_new(words[1]));
    }

    return json_pack("{s:[{s:o}]}", "links", "addresses", addresses);
}

/* Returns machine's address in the same subnet as the first machine's `address`, or NULL. */
static char *address_in_network(const HostInstallPlan *machine, const HostInstallPlan *first,
                                const char *address)
{
    g_autoptr(json_t) own = host_addresses_to_link_list_json(first),
                      theirs = host_addresses_to_link_list_json(machine);
    g_autofree char *found = network_find_address_in_subnet(own, address, theirs);
    return g_strcmp0(found, address) != 0 ? g_steal_pointer(&found) : NULL;
}

/* Returns the first machine's address whose subnet has the most other machines (the earliest on
 * a tie), or NULL if it has no address. */
static char *choose_link_address(const Plan *plan)
{
    const HostInstallPlan *first = plan->machines->pdata[0];
    g_autoptr(json_t) own = host_addresses_to_link_list_json(first);
    const json_t *addresses =
        link_item(json_array_get(link_list_result(own).links, 0)).addresses.items;
    char *best = NULL;
    guint most = 0;

    JSON_EACH (cidr, addresses) {
        const char *text = json_string_value(cidr);
        g_autofree char *address = g_strndup(text, strcspn(text, "/"));
        guint count = 1;
        for (guint i = 1; i < plan->machines->len; i++) {
            g_autofree char *theirs =
                address_in_network(plan->machines->pdata[i], first, address);
            count += theirs != NULL;
        }

        if (count > most) {
            most = count;
            text_replace_owned(&best, g_steal_pointer(&address));
        }
    }
    return best;
}

static void warn_if_dhcp_address(HostInstallPlan *machine, const char *address)
{
    g_autofree char *word = g_strdup_printf(" %s/", address);
    for (const char *const *line = host_facts_get_values(machine->facts, "address"); *line;
         line++)
        if (strstr(*line, word) && g_str_has_suffix(*line, " dynamic"))
            plan_warn(machine,
                      "its address %s is from DHCP, and the node drops out of the cluster if "
                      "it changes: reserve it, or make it static",
                      address);
}

static void plan_new_cluster(Plan *plan, HostInstallPlan *first)
{
    g_autoptr(json_t) own = host_addresses_to_link_list_json(first);
    plan->cluster = g_strdup(plan->wanted_cluster ? plan->wanted_cluster : DEFAULT_CLUSTER);
    plan->links[0] =
        plan->wanted_links[0] ? g_strdup(plan->wanted_links[0]) : choose_link_address(plan);
    plan->links[1] = g_strdup(plan->wanted_links[1]);
    if (!plan->links[0]) {
        plan_add_obstacle(first, "it has no address at which other nodes could reach it");
        return;
    }

    first->steps[STEP_CREATE] =
        g_strdup_printf("create the cluster %s, at %s%s%s", plan->cluster, plan->links[0],
                        plan->links[1] ? " and " : "", plan->links[1] ? plan->links[1] : "");

    for (int i = PLAN_LINKS; i-- > 0;) {
        if (!plan->links[i])
            continue;
        warn_if_dhcp_address(first, plan->links[i]);
        if (network_has_address(own, plan->links[i]))
            continue;

        plan_add_obstacle(first,
                          "it does not have the address %s: give one of its own with --link%d",
                          plan->links[i], i);
        g_clear_pointer(&plan->links[i], g_free);
    }
}

static void plan_install_into_existing_cluster(Plan *plan, HostInstallPlan *first)
{
    g_autoptr(json_t) own = host_addresses_to_link_list_json(first);
    int count = 0;
    plan->cluster = g_strdup(GET(first, "cluster"));
    if (plan->wanted_cluster && !g_str_equal(plan->wanted_cluster, plan->cluster))
        plan_add_obstacle(first,
                          "it is in the cluster %s, not %s: leave out --cluster, or use gantry "
                          "cluster rename",
                          plan->cluster, plan->wanted_cluster);

    for (const char *const *ring = host_facts_get_values(first->facts, "ring"); *ring; ring++)
        if (count < PLAN_LINKS && network_has_address(own, *ring))
            plan->links[count++] = g_strdup(*ring);

    for (int i = 0; i < PLAN_LINKS; i++)
        if (plan->wanted_links[i] &&
            !probed_host_fact_has_value(first, "ring", plan->wanted_links[i]))
            plan_add_obstacle(
                first,
                "%s is not a link of the cluster %s: omit --link%d, or use gantry cluster link",
                plan->wanted_links[i], plan->cluster, i);
}

static void plan_join(const Plan *plan, HostInstallPlan *machine)
{
    const HostInstallPlan *first = plan->machines->pdata[0];
    gboolean listed = probed_host_fact_has_value(first, "member", GET(machine, "name"));
    if (HAS(machine, "cluster") && !(hosts_share_probed_value(machine, first, "cluster") &&
                                     hosts_share_probed_value(machine, first, "cluster_key"))) {
        plan_add_obstacle(
            machine,
            "it is in another cluster, %s: take it out with gantry cluster leave, or "
            "name it first so that the others join that one",
            GET(machine, "cluster"));
        return;
    }
    if (HAS(machine, "cluster") && listed)
        return;

    /* If a member with this host name is online, it is another machine. If it is listed but
     * offline, it is this machine, reinstalled or interrupted while joining. */
    if (probed_host_fact_has_value(first, "seen", GET(machine, "name")) &&
        !hosts_share_probed_value(machine, first, "name"))
        plan_add_obstacle(
            machine,
            "the cluster %s has another node called %s: give this one another name "
            "with hostnamectl set-hostname NAME",
            plan->cluster, GET(machine, "name"));

    GString *text = g_string_new(NULL);
    g_string_printf(text, "join the cluster %s", plan->cluster);
    for (int i = 0; i < PLAN_LINKS && plan->links[i]; i++) {
        g_autofree char *address = address_in_network(machine, first, plan->links[i]);
        if (!address) {
            plan_add_obstacle(
                machine,
                "it has no address in the network of %s, which %s has in the cluster: "
                "give it one",
                plan->links[i], first->host);
            continue;
        }

        g_string_append_printf(text, "%s %s", i ? " and" : ", at", address);
        warn_if_dhcp_address(machine, address);
    }
    machine->steps[STEP_JOIN] = g_string_free(text, FALSE);

    if (HAS(machine, "storage"))
        plan_warn(
            machine,
            "it keeps its guests, but the cluster's storages, roles and jobs replace its own");
}

static void check_cluster_accepts_joins(const Plan *plan, HostInstallPlan *first)
{
    if (HAS(first, "cluster") && !HAS(first, "quorate"))
        plan_add_obstacle(
            first,
            "its cluster %s is not quorate, so no node can join: see gantry cluster "
            "status; after an interrupted join, wait a minute",
            plan->cluster);
    if (HAS(first, "device"))
        plan_add_obstacle(first,
                          "its cluster has a quorum device, so no node can join: remove it "
                          "first with gantry cluster device remove");
}

static void warn_of_unlisted_cluster_nodes(const Plan *plan, HostInstallPlan *first)
{
    for (const char *const *member = host_facts_get_values(first->facts, "member"); *member;
         member++) {
        gboolean named = FALSE;
        PTR_EACH (const HostInstallPlan, machine, plan->machines)
            named |=
                !HAS(machine, "probed") || probed_host_fact_has_value(machine, "name", *member);
        if (!named)
            plan_warn(first, "%s is in its cluster too, and is not upgraded unless you name it",
                      *member);
    }
}

static void plan_cluster_creation_and_joins(Plan *plan, HostInstallPlan *first)
{
    gboolean joins = FALSE, upgrades = first->steps[STEP_UPGRADE] != NULL;
    if (HAS(first, "cluster"))
        plan_install_into_existing_cluster(plan, first);
    else if (plan->machines->len > 1 || plan->wanted_cluster || plan->wanted_links[0])
        plan_new_cluster(plan, first);

    for (guint i = 1; i < plan->machines->len; i++) {
        HostInstallPlan *machine = plan->machines->pdata[i];
        if (HAS(machine, "probed") && !is_same_machine(machine, first))
            plan_join(plan, machine);
        joins |= machine->steps[STEP_JOIN] != NULL;
        upgrades |= machine->steps[STEP_UPGRADE] != NULL;
    }

    if (joins)
        check_cluster_accepts_joins(plan, first);
    if (upgrades)
        warn_of_unlisted_cluster_nodes(plan, first);

    if (!HAS(first, "storage"))
        first->steps[STEP_STORAGE] =
            g_strdup("add the storage " PLAN_STORAGE ", in " PLAN_STORAGE_PATH);
}

void plan_compute_install_steps(Plan *plan)
{
    HostInstallPlan *first = plan->machines->pdata[0];
    PTR_EACH (HostInstallPlan, machine, plan->machines) {
        if (!HAS(machine, "probed"))
            continue;

        check_os_and_hardware(machine);
        check_clock(machine);
        for (guint j = 0; j < EACH_INDEX(machine); j++)
            check_machine_identities_differ(machine, plan->machines->pdata[j]);
        plan_packages(machine);
        plan_bridge(plan, machine);
    }

    if (HAS(first, "probed"))
        plan_cluster_creation_and_joins(plan, first);
    PTR_EACH (HostInstallPlan, machine, plan->machines)
        plan_admin_account(machine);
}

/* ---- the result ---- */

guint plan_count_install_obstacles(const Plan *plan)
{
    guint count = 0;
    PTR_EACH (const HostInstallPlan, machine, plan->machines)
        count += machine->obstacles->len;
    return count;
}

static guint count_install_steps(const HostInstallPlan *machine)
{
    guint count = 0;
    for (int step = 0; step < STEP_COUNT; step++)
        count += machine->steps[step] != NULL;
    return count;
}

guint plan_count_steps(const Plan *plan)
{
    guint count = 0;
    PTR_EACH (const HostInstallPlan, machine, plan->machines)
        count += count_install_steps(machine);
    return count;
}

static void append_labelled_lines(GString *text, const char *label, const GPtrArray *lines)
{
    PTR_EACH (const char, line, lines)
        g_string_append_printf(text, "  %s: %s\n", label, line);
}

char *plan_format_install_steps(const Plan *plan)
{
    GString *text = g_string_new(NULL);
    PTR_EACH (const HostInstallPlan, machine, plan->machines) {
        g_string_append_printf(text, "%s%s", EACH_INDEX(machine) ? "\n" : "", machine->host);
        if (HAS(machine, "probed"))
            g_string_append_printf(text, ": %s, %s, %s", GET(machine, "name"),
                                   GET(machine, "system"), GET(machine, "architecture"));
        g_string_append_c(text, '\n');

        for (int step = 0; step < STEP_COUNT; step++)
            if (machine->steps[step])
                g_string_append_printf(text, "  - %s\n", machine->steps[step]);
        if (!count_install_steps(machine) && !machine->obstacles->len)
            g_string_append(text, "  nothing to do\n");

        append_labelled_lines(text, "Warning", machine->warnings);
        append_labelled_lines(text, "Obstacle", machine->obstacles);
    }
    return g_string_free(text, FALSE);
}

static json_t *host_install_plan_to_json(const HostInstallPlan *machine)
{
    static const char *const names[STEP_COUNT] = {"upgrade", "packages", "account", "bridge",
                                                  "create",  "join",     "storage", "role"};
    static const char *const states[] = {"planned", "done", "failed"};

    json_t *steps = json_array();
    for (int step = 0; step < STEP_COUNT; step++)
        if (machine->steps[step])
            json_array_append_new(steps, json_pack("{s:s,s:o,s:s}", "step", names[step], "text",
                                                   wire_json_string_new(machine->steps[step]),
                                                   "state", states[machine->states[step]]));

    return json_pack("{s:o,s:s?,s:s?,s:o,s:o,s:o}", "host", wire_json_string_new(machine->host),
                     "node", *host_facts_get_values(machine->facts, "name"), "system",
                     *host_facts_get_values(machine->facts, "system"), "steps", steps,
                     "obstacles", wire_array_from_ptr_array(machine->obstacles), "warnings",
                     wire_array_from_ptr_array(machine->warnings));
}

json_t *plan_install_steps_to_json(const Plan *plan)
{
    json_t *machines = json_array();
    PTR_EACH (const HostInstallPlan, machine, plan->machines)
        json_array_append_new(machines, host_install_plan_to_json(machine));
    return json_pack("{s:s?,s:o}", "cluster", plan->cluster, "machines", machines);
}
