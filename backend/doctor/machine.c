/* Checks of one machine: its processor, clock, packages, services and network. */
#include "backend/doctor/check.h"
#include "backend/wire/params/results.h"
#include "backend/wire/struct.h"

#include <string.h>

#define CERTIFICATE(X) X(INTEGER, expires) X(STRING, path)
WIRE_STRUCT(Certificate, certificate_of, CERTIFICATE)
/* Why a packet filter blocks a bridge; same as VnetBlockage in backend/vnet/filters.h. */
#define BLOCKAGE(X) X(TEXT, problem) X(JSON, command) X(BOOLEAN, temporary)
WIRE_STRUCT(Blockage, blockage_of, BLOCKAGE)

enum { DAY = 86400, CERTIFICATE_DAYS = 30, ROOT_WARNING = 90, ROOT_ERROR = 97 /* percent */ };

static void check_kvm(DoctorCheckup *checkup)
{
    const char *reason = json_string_value(doctor_get_collected_data(checkup, "kvm", "reason"));
    if (reason)
        doctor_add_finding(checkup, WARNING, NULL,
                           "%s has no KVM, so VMs are emulated and slow: %s", checkup->node,
                           reason);
}

static void check_clock(DoctorCheckup *checkup)
{
    if (!json_is_false(doctor_get_collected_data(checkup, "clock", "synchronised")))
        return;
    json_t *finding = doctor_add_finding(
        checkup, WARNING, NULL, "the clock of %s is not synchronised with a time server",
        checkup->node);
    const char *service =
        wire_get_string(doctor_get_collected_data(checkup, "clock", NULL), "source", "kernel");
    if (g_str_equal(service, "kernel")) {
        wire_set_boolean(finding, "advice", TRUE); /* there is no service that could fail */
        return;
    }

    wire_set_string_printf(finding, "remedy", "configure %s with a reachable time server",
                           service);
    json_object_set_new(finding, "run_on", json_null());
    doctor_set_remedy_command(checkup, finding,
                              "gantry node time {node} --servers pool.ntp.org", NULL);
    doctor_set_remedy_call(
        checkup, finding, CALL("node.time", "servers", "pool.ntp.org", "node", "{node}"), NULL);
}

/* ---- the kernel's limits ---- */

static void check_host_settings(DoctorCheckup *checkup)
{
    JSON_MEMBERS (name, fault, doctor_get_collected_data(checkup, "host", NULL))
        doctor_add_finding(checkup, WARNING, name, "on %s, %s", checkup->node,
                           json_string_value(fault));
}

#define KEY_QUOTA(X) X(INTEGER, user) X(TEXT, limit) X(INTEGER, used) X(INTEGER, quota)
WIRE_STRUCT(KeyQuota, key_quota, KEY_QUOTA)

static void check_key_quotas(DoctorCheckup *checkup)
{
    const double nearly_full = 0.9;
    WIRE_EACH (key_quota, row, doctor_get_collected_data(checkup, "keys", NULL)) {
        if ((double)row.used < nearly_full * (double)row.quota)
            continue;

        doctor_add_finding(checkup, WARNING, row.limit,
                           "user %" G_GINT64_FORMAT
                           " on %s has nearly used up %s (%" G_GINT64_FORMAT
                           "); then Docker in containers fails with 'disk quota exceeded'",
                           row.user, checkup->node, row.limit, row.quota);
    }
}

/* ---- packages ---- */

static const struct {
    const char *kind, *program;
} storage_programs[] = {{"btrfs", "btrfs"},    {"nfs", "showmount"}, {"cifs", "mount.cifs"},
                        {"iscsi", "iscsiadm"}, {"lvm", "lvs"},       {"lvmthin", "lvs"},
                        {"zfs", "zfs"},        {"rbd", "rbd"}};

static const char *program_for_storage_kind(const char *kind)
{
    for (size_t i = 0; i < G_N_ELEMENTS(storage_programs); i++)
        if (g_str_equal(storage_programs[i].kind, kind))
            return storage_programs[i].program;
    return NULL;
}

/* The "programs" fact maps each missing program to its package. */
const char *doctor_missing_package_for_storage(const DoctorCheckup *checkup, const char *kind)
{
    const json_t *missing = doctor_get_collected_data(checkup, "programs", NULL);
    return wire_get_string(missing, program_for_storage_kind(kind), NULL);
}

static void report_if_program_missing(DoctorCheckup *checkup, Severity severity,
                                      const char *program, const char *use)
{
    const json_t *missing = doctor_get_collected_data(checkup, "programs", NULL);
    const char *package = wire_get_string(missing, program, NULL);
    if (package)
        doctor_add_finding(checkup, severity, package, "%s lacks the program %s, which %s",
                           checkup->node, program, use);
}

static void check_missing_programs(DoctorCheckup *checkup)
{
    static const char *const always[][2] = {
        {"ip", "sets up networks"},     {"qemu-img", "makes and copies the disks of VMs"},
        {"rsync", "copies containers"}, {"zstd", "unpacks archives"},
        {"xz", "unpacks templates"},
    };

    WIRE_EACH (storage_item, storage, doctor_get_collected_data(checkup, "storages", NULL)) {
        g_autofree char *use =
            g_strdup_printf("the storage %s needs", WIRE_OR(storage, id, "?"));
        report_if_program_missing(checkup, ERROR,
                                  program_for_storage_kind(WIRE_OR(storage, type, "")), use);
    }

    if (doctor_node_is_in_cluster(checkup))
        report_if_program_missing(checkup, ERROR, "corosync", "the cluster needs");
    if (json_is_true(doctor_get_collected_data(checkup, "firewall", "enabled")) ||
        json_integer_value(doctor_get_collected_data(checkup, "firewall", "guests")) > 0)
        report_if_program_missing(checkup, ERROR, "nft", "the firewall needs");
    for (size_t i = 0; i < G_N_ELEMENTS(always); i++)
        report_if_program_missing(checkup, WARNING, always[i][0], always[i][1]);
}

static void check_updates(DoctorCheckup *checkup)
{
    gint64 count =
        json_integer_value(doctor_get_collected_data(checkup, "updates", "security"));
    if (count > 0)
        doctor_add_finding(checkup, WARNING, NULL,
                           "%s has %" G_GINT64_FORMAT " security update%s waiting",
                           checkup->node, count, count == 1 ? "" : "s");
}

static void check_reboot_needed(DoctorCheckup *checkup)
{
    const char *reason = json_string_value(
        json_array_get(doctor_get_collected_data(checkup, "updates", "reboot_reasons"), 0));
    if (json_is_true(doctor_get_collected_data(checkup, "updates", "reboot_needed")))
        doctor_add_finding(checkup, WARNING, NULL, "%s needs a reboot%s%s", checkup->node,
                           reason ? ": " : "", reason ? reason : "");
}

/* ---- services and files ---- */

static void check_failed_units(DoctorCheckup *checkup)
{
    static const char *const explained[][2] = {
        {"corosync.service", "corosync@{node}"},
        {"corosync-qdevice.service", "quorum-device@{node}"},
        {"libvirtd.service", "libvirt@{node}"},
        {"gantry-firewall.service", "firewall@{node}"},
    };

    JSON_EACH (name, doctor_get_collected_data(checkup, "units", NULL)) {
        const char *unit = json_is_string(name) ? json_string_value(name) : "?";
        json_t *finding = doctor_add_finding(
            checkup, WARNING, unit, "the unit %s has failed on %s", unit, checkup->node);
        for (size_t i = 0; i < G_N_ELEMENTS(explained); i++)
            if (g_str_equal(explained[i][0], unit))
                doctor_add_finding_causes(checkup, finding, explained[i][1], NULL);
    }
}

/* Checks the root file system's free space, since the alarms do not cover one that is an
 * overlay or in memory. */
static void check_root_fs_usage(DoctorCheckup *checkup)
{
    /* A periodic finding would outlast the alarm by a reading, and count as news. */
    const json_t *mounts = doctor_get_collected_data(checkup, "node", "filesystems");
    if (checkup->periodic && wire_array_find(mounts, "path", "/"))
        return;

    double total = json_number_value(doctor_get_collected_data(checkup, "node", "root_total"));
    double used = json_number_value(doctor_get_collected_data(checkup, "node", "root_used"));
    double percent = total > 0 ? 100 * used / total : 0;
    if (percent >= ROOT_WARNING)
        doctor_add_finding(checkup, percent >= ROOT_ERROR ? ERROR : WARNING, "/",
                           "/ on %s is %.0f%% full: free space or make it larger",
                           checkup->node, percent);
}

static void check_hung_mounts(DoctorCheckup *checkup)
{
    WIRE_EACH (file_system_item, mount,
               doctor_get_collected_data(checkup, "node", "filesystems")) {
        const char *path = WIRE_OR(mount, path, "?");
        if (mount.silent <= 0)
            continue;

        json_t *finding =
            doctor_add_finding(checkup, ERROR, path, "%s on %s (%s) does not answer", path,
                               checkup->node, WIRE_OR(mount, source, "?"));

        g_autofree char *below = g_strconcat(path, "/", NULL);
        WIRE_EACH (storage_item, storage, doctor_get_collected_data(checkup, "storages", NULL))
            if (g_strcmp0(storage.path, path) == 0 ||
                g_str_has_prefix(WIRE_OR(storage, path, ""), below))
                doctor_add_finding_causes(checkup, finding, "storage-offline:{object}@{node}",
                                          WIRE_OR(storage, id, ""));
    }
}

static void check_certificate(DoctorCheckup *checkup)
{
    const Certificate certificate =
        certificate_of(doctor_get_collected_data(checkup, "certificate", NULL));
    gint64 remaining = WIRE_OR(certificate, expires, G_MAXINT64) - checkup->now;
    const char *path = WIRE_OR(certificate, path, "?");
    if (remaining >= (gint64)CERTIFICATE_DAYS * DAY)
        return;

    g_autofree char *when =
        remaining < 2 * (gint64)DAY
            ? g_strdup(remaining <= 0 ? "has expired" : "expires within two days")
            : g_strdup_printf("expires in %d days", (int)(remaining / DAY));
    json_t *finding =
        doctor_add_finding(checkup, remaining <= 0 ? ERROR : WARNING, NULL,
                           "the API's certificate on %s, %s, %s", checkup->node, path, when);
    doctor_set_remedy_command(
        checkup, finding, "mv {object} {object}.old && gantry node restart gantry-api", path);
}

/* ---- the network ---- */

/* Debian maps the host name to a loopback address. That is harmless for Gantry, and matters
 * only if corosync's configuration uses names. */
static gboolean is_corosync_link_address(const DoctorCheckup *checkup, const char *name)
{
    const MemberItem own = member_item(wire_array_find(
        doctor_get_collected_data(checkup, "cluster", "nodes"), "name", checkup->node));
    g_autofree char *qualified = g_strconcat(name, ".", NULL);
    JSON_EACH (address, own.addresses)
        if (json_is_string(address) &&
            (g_str_equal(json_string_value(address), name) ||
             g_str_has_prefix(json_string_value(address), qualified)))
            return TRUE;
    return FALSE;
}

static void check_loopback_host_name(DoctorCheckup *checkup)
{
    const char *address =
        json_string_value(doctor_get_collected_data(checkup, "address", "loopback"));
    const char *name = json_string_value(doctor_get_collected_data(checkup, "address", "name"));
    if (!address || !name || !is_corosync_link_address(checkup, name))
        return;

    json_t *finding =
        doctor_add_finding(checkup, WARNING, NULL,
                           "corosync.conf names %s, which resolves to %s on that node: "
                           "other nodes cannot reach this address",
                           name, address);

    /* Pick the first address that is not loopback or link-local, preferring that of vmbr0. */
    const char *best = NULL;
    WIRE_EACH (link_item, link, doctor_get_collected_data(checkup, "links", NULL)) {
        const char *first = json_string_value(json_array_get(link.addresses.items, 0));
        if (first && g_strcmp0(link.type, "loopback") != 0 &&
            !g_str_has_prefix(first, "fe80:") && (!best || g_strcmp0(link.id, "vmbr0") == 0))
            best = first;
    }

    /* Suggest a command to fix /etc/hosts only for the 127.0.1.1 line that Debian's installer
     * writes; any other line is the admin's own. */
    g_autofree char *script =
        best ? g_strdup_printf("s/^127[.]0[.]1[.]1\\b/%.*s/", (int)strcspn(best, "/"), best)
             : NULL;
    if (script && g_str_equal(address, "127.0.1.1"))
        doctor_set_remedy_command(checkup, finding, "sed -i {object} /etc/hosts", script);
}

static void check_bridge_port(DoctorCheckup *checkup, const char *master, const char *port)
{
    const json_t *link =
        wire_array_find(doctor_get_collected_data(checkup, "links", NULL), "id", port);
    const gboolean attached = g_strcmp0(wire_get_string(link, "master", NULL), master) == 0;
    g_autofree char *both = g_strconcat(master, "/", port, NULL);
    if (attached && !g_str_equal(wire_get_string(link, "state", ""), "down"))
        return;
    json_t *finding =
        doctor_add_finding(checkup, ERROR, both, "%s on %s is missing its port %s, which %s",
                           master, checkup->node, port,
                           !link      ? "does not exist"
                           : attached ? "is down"
                                      : "is not attached to it");

    g_autofree char *bridge = doctor_quote_argument(master);
    if (!link) {
        wire_set_string_printf(finding, "remedy",
                               "the NIC may have been renamed: find its new name, "
                               "and set it with 'gantry network set %s'",
                               bridge);
        json_object_set_new(finding, "run_on", json_null());
        doctor_set_remedy_command(checkup, finding, "gantry link ls --node {node}", NULL);
        doctor_set_remedy_call(checkup, finding, CALL("link.list"), NULL);
        return;
    }

    /* A port must be down to be added to a bond. */
    g_autofree char *nic = doctor_quote_argument(port);
    wire_set_string_printf(
        finding, "command",
        "ip link set %s down && ip link set %s master %s && ip link set %s up", nic, nic,
        bridge, nic);
}

static void check_bridge_ports(DoctorCheckup *checkup)
{
    /* While a network change is unconfirmed, configured and actual links may differ. */
    if (json_is_object(doctor_get_collected_data(checkup, "networks", "trial")))
        return;

    JSON_MEMBERS (master, ports, doctor_get_collected_data(checkup, "ports", NULL)) {
        if (!wire_array_find(doctor_get_collected_data(checkup, "links", NULL), "id", master)) {
            /* Without --force, ifup does nothing if its state says that the link is up. */
            doctor_set_remedy_command(
                checkup,
                doctor_add_finding(checkup, ERROR, master,
                                   "%s of /etc/network/interfaces does not exist on %s", master,
                                   checkup->node),
                "ifup --force {object}", master);
            continue;
        }

        JSON_EACH (port, ports)
            if (json_is_string(port))
                check_bridge_port(checkup, master, json_string_value(port));
    }
}

static void check_bridges_blocked_by_filters(DoctorCheckup *checkup)
{
    JSON_MEMBERS (bridge, json, doctor_get_collected_data(checkup, "filters", NULL)) {
        const Blockage blockage = blockage_of(json);
        /* Use the same object ID as the virtual network's alarm, so that this finding is listed
         * as that alarm's cause. */
        g_autofree char *object = g_strconcat("network/", bridge, NULL);
        json_t *finding =
            doctor_add_finding(checkup, ERROR, object, "network %s does not work on %s: %s",
                               bridge, checkup->node, blockage.problem);

        json_object_set_new(finding, "command", json_deep_copy(blockage.command));
        if (blockage.temporary)
            wire_set_nonempty_string(finding, "remedy",
                                     "allow the traffic in that filter, now and at each boot");
    }
}

static void check_unconfirmed_network_change(DoctorCheckup *checkup)
{
    if (json_is_object(doctor_get_collected_data(checkup, "networks", "trial")))
        doctor_add_finding(checkup, WARNING, NULL,
                           "a change of the network of %s is not confirmed, and will be undone",
                           checkup->node);
}

const Check doctor_checks_machine[] = {
    {PROBLEM_NO_KVM, "kvm", check_kvm},
    {PROBLEM_CLOCK, "clock", check_clock, .periodic = TRUE},
    {PROBLEM_HOST_SETTING, "host", check_host_settings},
    {PROBLEM_KEY_QUOTA, "keys", check_key_quotas, .periodic = TRUE},
    {PROBLEM_PACKAGE, "programs", check_missing_programs, .periodic = TRUE},
    {PROBLEM_SECURITY_UPDATES, "updates", check_updates},
    {PROBLEM_REBOOT, "updates", check_reboot_needed},
    {PROBLEM_UNIT, "units", check_failed_units, .periodic = TRUE},
    {PROBLEM_SPACE, "node", check_root_fs_usage, .periodic = TRUE},
    {PROBLEM_HUNG_MOUNT, "node", check_hung_mounts, .periodic = TRUE},
    {PROBLEM_CERTIFICATE, "certificate", check_certificate, .periodic = TRUE},
    {PROBLEM_LOOPBACK_NAME, "address", check_loopback_host_name, .periodic = TRUE},
    {PROBLEM_BRIDGE_PORT, "ports links", check_bridge_ports, .periodic = TRUE},
    {PROBLEM_PACKET_FILTER, "filters", check_bridges_blocked_by_filters, .periodic = TRUE},
    {PROBLEM_NETWORK_UNCONFIRMED, "networks", check_unconfirmed_network_change},
    {PROBLEM_NONE}};
