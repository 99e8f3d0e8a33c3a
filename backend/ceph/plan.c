#include "backend/ceph/plan.h"

#include "backend/base/error.h"
#include "backend/base/size.h"
#include "backend/base/text.h"
#include "backend/firewall/address.h"
#include "backend/wire/remedy.h"

#include <string.h>

#define GIB            (G_GINT64_CONSTANT(1) << 30)
#define WEIGHT         (1024.0 * (double)GIB) /* the bytes that a CRUSH weight of 1 stands for */
#define NEARLY_FULL    0.85                   /* the default mon_osd_nearfull_ratio */
#define DISK_MIN       (5 * GIB)              /* as in ceph-volume's inventory */
#define OSD_MEMORY     (4 * GIB)              /* the default osd_memory_target */
#define MONITOR_MEMORY (2 * GIB)              /* estimate for a Ceph monitor and manager */

typedef struct {
    const CephPlanFacts *facts;
    CephStatusResult status;
    char *network;
    json_t *nodes, *disks, *monitors, *notices, *obstacles;
    json_t *sizes, *counts; /* per node: total bytes and number of OSDs after the plan */
    gint64 mtu;             /* the first node's MTU in Ceph's network, for comparison */
} Plan;

G_GNUC_PRINTF(2, 3) static void add_text(json_t *list, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    json_array_append_new(list, wire_json_string_new(text));
}

static void add_to_per_node_sum(json_t *amounts, const char *node, gint64 amount)
{
    json_object_set_new(amounts, node,
                        json_integer(wire_get_integer(amounts, node, 0) + amount));
}

/* Returns the usable capacity. No node holds two copies of an object, so the one or two largest
 * nodes may be impossible to fill. */
gint64 ceph_plan_usable_bytes(const json_t *sizes)
{
    gint64 total = 0, largest = 0, second = 0;
    JSON_MEMBERS (node, value, sizes) {
        const gint64 size = json_integer_value(value);
        total += size;
        second = MAX(second, MIN(size, largest));
        largest = MAX(largest, size);
    }

    const gint64 even = MIN(total / CEPH_COPIES, (total - largest) / 2);
    return MIN(even, total - largest - second);
}

/* ---- the network ---- */

/* Returns the network (g_free) of ADDRESS/LENGTH without its host bits, or NULL. */
static char *cidr_without_host_bits(const char *address)
{
    FirewallRange range;
    const char *length = strchr(address, '/');
    if (!length || !firewall_range_parse(address, &range))
        return NULL;
    g_autofree char *text = firewall_range_print(&range);
    return g_strdup_printf("%.*s%s", (int)strcspn(text, "-"), text, length);
}

/* Returns the node's first address (g_free) within an address or network, or NULL. The address
 * keeps its prefix length if `whole` is set. */
static char *find_address_in_network(CephSurvey node, const char *within, gboolean whole)
{
    g_autoptr(GArray) ranges = firewall_ip_ranges_new();
    FirewallRange range;
    if (!within || !firewall_range_parse(within, &range))
        return NULL;
    g_array_append_val(ranges, range);

    STRINGS_EACH (address, node.addresses) {
        g_autofree char *host = g_strndup(address, strcspn(address, "/"));
        if (firewall_range_parse(host, &range) && firewall_ranges_contain(ranges, &range))
            return g_strdup(whole ? address : host);
    }
    return NULL;
}

static void choose_ceph_network(Plan *plan)
{
    const char *wanted = plan->facts->network;
    g_autofree char *given = wanted ? cidr_without_host_bits(wanted) : NULL, *of_link = NULL;
    WIRE_EACH (ceph_survey, node, plan->facts->nodes) {
        g_autofree char *address = find_address_in_network(node, node.link, TRUE);
        if (!plan->network)
            plan->network = g_strdup(node.network);
        if (!of_link && address)
            of_link = cidr_without_host_bits(address);
    }

    if (wanted && !given)
        add_text(plan->obstacles, "'%s' is not a network such as 10.1.0.0/24", wanted);
    else if (given && plan->network && !g_str_equal(given, plan->network))
        add_text(plan->obstacles, "Ceph already uses the network %s: omit --network",
                 plan->network);

    if (!plan->network)
        plan->network = g_strdup(wanted ? given : of_link);
    if (!plan->network && !wanted)
        add_text(plan->obstacles,
                 "cannot derive a network from the cluster's first link: give --network");

    if (plan->facts->creates && of_link && g_strcmp0(plan->network, of_link) == 0)
        add_text(plan->notices,
                 "Ceph shares %s with corosync, which its recovery can delay until nodes are "
                 "fenced. A network of its own (--network), of 10 Gbit/s or more, is safer",
                 of_link);
}

/* ---- disks ---- */

/* Whether an earlier candidate is the same device, a partition of it, or its parent disk. */
static gboolean overlaps_earlier_osd_candidate(CephSurvey node, CephCandidate candidate)
{
    const DiskItem row = disk_item(candidate.row);
    WIRE_EACH (ceph_candidate, earlier, node.disks) {
        const DiskItem other = disk_item(earlier.row);
        if (earlier.json == candidate.json)
            break;
        if (g_str_equal(other.id, row.id) || g_strcmp0(other.parent, row.disk) == 0 ||
            g_strcmp0(row.parent, other.disk) == 0)
            return TRUE;
    }
    return FALSE;
}

static gboolean is_weighted_osd(const Plan *plan, gint64 number)
{
    WIRE_EACH (ceph_osd_item, osd, plan->status.osds)
        if (osd.number == number && osd.weight > 0)
            return TRUE;
    return FALSE;
}

static void plan_osd_on_disk(Plan *plan, CephSurvey node, CephCandidate candidate)
{
    const DiskItem row = disk_item(candidate.row);
    g_autofree char *name = g_strconcat(node.node, ":", candidate.named, NULL);
    const gboolean is_osd = candidate.given.osd && !candidate.removed;
    const gboolean has_data = candidate.removed || (!is_osd && !row.unused);
    g_autofree char *osd =
        g_strdup_printf("%sosd.%d", candidate.removed ? "removed " : "", (int)candidate.osd);
    const char *use = candidate.given.osd ? osd : row.use;

    if (candidate.error || !row.json) {
        add_text(plan->obstacles, "cannot use %s: %s", name,
                 WIRE_OR(candidate, error, "its node does not answer"));
        return;
    }

    if (overlaps_earlier_osd_candidate(node, candidate))
        add_text(plan->obstacles, "%s is named twice, or overlaps another of the disks", name);
    else if (plan->facts->ids.count && !wire_strings_contain(plan->facts->ids, row.id))
        add_text(plan->obstacles, "%s is now a different disk than in the plan", name);
    else if (is_osd && g_strcmp0(osd, plan->facts->replaced) == 0)
        add_text(plan->obstacles, "%s is the disk of %s itself: name a new one", name, osd);
    else if (row.size < DISK_MIN)
        add_text(plan->obstacles, "%s is too small: an OSD needs at least 5 GiB", name);
    else if (has_data && !wire_strings_contain(plan->facts->wipe, name))
        add_text(plan->obstacles, "%s is not blank (%s): to erase it, name it again in --wipe",
                 name, use);
    if (g_str_equal(row.health, "failing"))
        add_text(plan->notices, "%s is failing: %s", name, row.finding);

    json_array_append_new(plan->disks, ceph_disk_item_json(&(CephDiskItem){
                                           .node = node.node,
                                           .disk = row.disk,
                                           .size = row.size,
                                           .model = *row.model ? row.model : NULL,
                                           .serial = *row.serial ? row.serial : NULL,
                                           .use = use,
                                           .action = is_osd     ? "keep"
                                                     : has_data ? "wipe"
                                                                : "create",
                                           .id = row.id}));

    if (!is_osd || !is_weighted_osd(plan, candidate.osd)) {
        add_to_per_node_sum(plan->sizes, node.node, row.size);
        add_to_per_node_sum(plan->counts, node.node, 1);
    }
}

static void plan_osd_disks(Plan *plan)
{
    WIRE_EACH (ceph_osd_item, osd, plan->status.osds)
        if (osd.weight > 0 && g_strcmp0(osd.osd, plan->facts->replaced) != 0) {
            add_to_per_node_sum(plan->sizes, osd.node, (gint64)(osd.weight * WEIGHT));
            add_to_per_node_sum(plan->counts, osd.node, 1);
        }

    g_autoptr(json_t) nodes = json_object();
    WIRE_EACH (ceph_survey, node, plan->facts->nodes) {
        WIRE_EACH (ceph_candidate, candidate, node.disks) {
            plan_osd_on_disk(plan, node, candidate);
            add_to_per_node_sum(nodes, node.node, 1);
        }
    }

    if (plan->facts->creates && json_object_size(nodes) < CEPH_COPIES)
        add_text(plan->obstacles,
                 "Ceph needs disks on at least three nodes, and these are on %zu. Two nodes "
                 "can use replication instead: see 'gantry help replica'",
                 json_object_size(nodes));
}

/* ---- nodes ---- */

static void check_nodes_for_ceph_obstacles(Plan *plan)
{
    const char *fsid = plan->status.fsid;
    gboolean has_monitor = FALSE, has_osds = FALSE;
    WIRE_EACH (ceph_survey, node, plan->facts->nodes) {
        fsid = fsid ? fsid : node.fsid;
        has_monitor |= node.monitor;
        has_osds |= node.osds;

        /* If Ceph is not running, a node that does not answer may be the one that has its
         * monitor. */
        if (node.error && !plan->status.json)
            add_text(plan->obstacles, "all nodes must be online: %s", node.error);
        else if (node.error)
            add_text(plan->notices,
                     "%s is left out (%s): run 'gantry ceph add' when it is back", node.node,
                     node.error);
        else if (node.foreign)
            add_text(plan->obstacles,
                     "%s on %s belongs to a Ceph cluster that Gantry did not create: move it, "
                     "and give its storages the new path with 'gantry storage set --config'",
                     node.foreign, node.node);
        else if (node.fsid && g_strcmp0(node.fsid, fsid) != 0)
            add_text(plan->obstacles,
                     "%s is configured for another Ceph cluster (%s): if that is gone, remove "
                     "/etc/ceph/ceph.conf there",
                     node.node, node.fsid);
        else if (!node.fsid && node.monitor)
            add_text(plan->obstacles,
                     "%s has a monitor in /var/lib/ceph/mon, but no /etc/ceph/ceph.conf: "
                     "restore that file, or remove the monitor's directory",
                     node.node);
    }

    if (!plan->status.json && has_osds && !has_monitor)
        add_text(plan->obstacles, "there are OSDs but no monitor, and a new cluster would lose "
                                  "their data: see \"Recovery using OSDs\" in Ceph's manual");
}

static void add_monitor_to_plan(Plan *plan, const char *node, const char *address)
{
    if (address && !wire_array_find(plan->monitors, "monitor", node))
        json_array_append_new(plan->monitors, ceph_monitor_item_json(&(CephMonitorItem){
                                                  .monitor = node, .address = address}));
}

/* Returns the node with OSDs that has the oldest Ceph, if another such node has a newer one. */
static CephSurvey find_node_with_older_release(const Plan *plan)
{
    CephSurvey oldest = {0};
    gint64 newest = 0;
    WIRE_EACH (ceph_survey, node, plan->facts->nodes) {
        if (!node.release || wire_get_integer(plan->counts, node.node, 0) == 0)
            continue;

        newest = MAX(newest, node.release);
        if (!oldest.json || node.release < oldest.release)
            oldest = node;
    }
    return oldest.release < newest ? oldest : (CephSurvey){0};
}

/* A cluster admits no daemon that is older than the monitor that founded it, which is the first
 * in the plan. */
static void plan_for_mixed_releases(Plan *plan)
{
    const CephSurvey oldest = find_node_with_older_release(plan);
    if (!oldest.json)
        return;

    add_text(
        plan->notices,
        "%s has Ceph %d, and other nodes a newer release. Ceph can refuse its daemons once all "
        "monitors are newer: upgrade it to the same Debian release",
        oldest.node, (int)oldest.release);

    g_autofree char *address = find_address_in_network(oldest, plan->network, FALSE);
    if (json_array_size(plan->monitors) == 0)
        add_monitor_to_plan(plan, oldest.node, address);
}

/* Keeps the existing monitors, and adds more on nodes with OSDs. */
static void plan_monitors(Plan *plan)
{
    WIRE_EACH (ceph_monitor_item, monitor, plan->status.monitors)
        add_monitor_to_plan(plan, monitor.monitor, monitor.address);
    WIRE_EACH (ceph_survey, node, plan->status.json ? NULL : plan->facts->nodes) {
        g_autofree char *address = find_address_in_network(node, plan->network, FALSE);
        if (node.monitor)
            add_monitor_to_plan(plan, node.node, address);
    }

    plan_for_mixed_releases(plan);

    WIRE_EACH (ceph_survey, node, plan->facts->nodes) {
        g_autofree char *address = find_address_in_network(node, plan->network, FALSE);
        if (json_array_size(plan->monitors) < CEPH_MONITORS &&
            wire_get_integer(plan->counts, node.node, 0) > 0)
            add_monitor_to_plan(plan, node.node, address);
    }
}

/* With different MTUs small packets pass, so Ceph starts, but its I/O hangs. */
static void warn_of_mtu_mismatch(Plan *plan, CephSurvey node)
{
    g_autofree char *address = find_address_in_network(node, plan->network, TRUE);
    const gint64 mtu = address ? wire_get_integer(node.mtus, address, 0) : 0;
    if (!plan->mtu)
        plan->mtu = mtu;
    else if (mtu && mtu != plan->mtu)
        add_text(plan->notices,
                 "%s has the MTU %d in Ceph's network, and another node %d, which can make I/O "
                 "hang: make them equal with 'gantry network set'",
                 node.node, (int)mtu, (int)plan->mtu);
}

static void add_node_to_plan(Plan *plan, CephSurvey node)
{
    g_autofree char *address = find_address_in_network(node, plan->network, FALSE);
    CephNodeItem item = {.node = node.node,
                         .address = address,
                         .monitor = wire_array_find(plan->monitors, "monitor", node.node),
                         .osds = wire_get_integer(plan->counts, node.node, 0),
                         .memory = node.memory,
                         .given = {.monitor = true, .osds = true}};
    item.needs = item.osds * OSD_MEMORY + (item.monitor ? MONITOR_MEMORY : 0);
    json_array_append_new(plan->nodes, ceph_node_item_json(&item));

    if (!address && plan->network)
        add_text(item.needs ? plan->obstacles : plan->notices,
                 "%s has no address in Ceph's network %s, or its link is down: see 'gantry "
                 "network ls'",
                 node.node, plan->network);
    warn_of_mtu_mismatch(plan, node);
    if (item.needs > node.memory / 2)
        add_text(plan->notices, "Ceph needs more than half of the memory of %s", node.node);
    if (node.firewall && item.needs && !node.monitor && !node.osds && plan->network)
        add_text(plan->notices,
                 "%s has a firewall, which must let Ceph in: 'gantry firewall add cluster \"IN "
                 "Ceph(ACCEPT) -source %s\"'",
                 node.node, plan->network);
}

static const char *describe_fault_tolerance(const Plan *plan)
{
    const size_t nodes = json_object_size(plan->sizes);
    if (nodes < CEPH_COPIES || json_array_size(plan->monitors) < CEPH_MONITORS)
        return "nothing: Ceph needs disks and monitors on three nodes";
    return nodes == CEPH_COPIES
               ? "one node, or any of its disks. Data has two copies until that node is back"
               : "one node, or any of its disks. Ceph then makes the third copies again, if "
                 "the other nodes have the space";
}

/* Refuses while data is damaged: the OSD to be removed may have the only good copy. */
static gboolean check_no_damaged_pgs(const json_t *status, GError **error)
{
    const CephProblemItem damage = ceph_problem_item(
        wire_array_find(ceph_status_result(status).problems, "check", "PG_DAMAGED"));
    return !damage.json || wire_fail(error, WIRE_ERROR_STATE,
                                     "cannot remove an OSD while Ceph has damaged data, since "
                                     "it may hold the only good copy: %s",
                                     damage.remedy);
}

json_t *ceph_plan_deployment(const CephPlanFacts *facts)
{
    g_autoptr(json_t) nodes = json_array(), disks = json_array(), monitors = json_array(),
                      notices = json_array(), obstacles = json_array(), sizes = json_object(),
                      counts = json_object();
    Plan plan = {facts,   ceph_status_result(facts->status),
                 NULL,    nodes,
                 disks,   monitors,
                 notices, obstacles,
                 sizes,   counts};

    check_nodes_for_ceph_obstacles(&plan);
    choose_ceph_network(&plan);
    g_autofree char *network = plan.network;
    plan_osd_disks(&plan);
    plan_monitors(&plan);

    g_autoptr(GError) damage = NULL;
    if (facts->replaced && !check_no_damaged_pgs(facts->status, &damage))
        add_text(obstacles, "%s", damage->message);
    const CephOsdItem old = ceph_osd_item(
        facts->replaced ? wire_array_find(plan.status.osds, "osd", facts->replaced) : NULL);
    if (facts->replaced)
        add_text(notices,
                 "%s is removed, and its disk (last seen as %s:%s) erased, once the other "
                 "disks have its data",
                 facts->replaced, old.node, WIRE_OR(old, disk, "unknown"));

    WIRE_EACH (ceph_survey, node, facts->nodes)
        if (!node.error)
            add_node_to_plan(&plan, node);

    return ceph_init_result_json(
        &(CephInitResult){.network = network,
                          .usable = ceph_plan_usable_bytes(sizes),
                          .tolerates = describe_fault_tolerance(&plan),
                          .monitors = monitors,
                          .notices = wire_strings_from_json(notices),
                          .obstacles = wire_strings_from_json(obstacles),
                          .nodes = nodes,
                          .disks = disks,
                          .given = {.usable = true, .notices = true, .obstacles = true}});
}

/* ---- removal ---- */

gboolean ceph_plan_check_osd_removal(const json_t *status, const json_t *leaving,
                                     gboolean degraded, GError **error)
{
    g_autoptr(json_t) sizes = json_object();
    gboolean has_data = FALSE, is_running = FALSE;
    gint64 stored = 0;
    const CephStatusResult cluster = ceph_status_result(status);

    WIRE_EACH (ceph_osd_item, osd, cluster.osds) {
        const gboolean is_up = g_str_equal(osd.state, "up");
        if (wire_array_find(leaving, "osd", osd.osd)) {
            has_data |= osd.weight > 0;
            is_running |= is_up;
        } else if (is_up && osd.in && osd.weight > 0) {
            add_to_per_node_sum(sizes, osd.node, (gint64)(osd.weight * WEIGHT));
        }
    }
    WIRE_EACH (ceph_pool_item, pool, cluster.pools)
        stored += pool.stored;

    const size_t nodes = json_object_size(sizes);
    if (!check_no_damaged_pgs(status, error))
        return FALSE;
    if (degraded && is_running)
        return wire_fail_field(error, WIRE_ERROR_STATE, "degraded",
                               "--degraded is only for OSDs that are down");
    if (has_data && nodes < CEPH_COPIES - (degraded ? 1U : 0U))
        return wire_fail_remedy(
            error, REMEDY("ceph.add"), WIRE_ERROR_STATE, NULL,
            "only %zu of the nodes would have running OSDs, and each of the three "
            "copies needs its own node: first add a disk with 'gantry ceph add'%s",
            nodes, is_running || degraded ? "" : ", or accept two copies with --degraded");

    const double room = (double)ceph_plan_usable_bytes(sizes) * NEARLY_FULL;
    if (!has_data || degraded || (double)stored <= room)
        return TRUE;

    g_autofree char *has = size_format((guint64)stored), *fits = size_format((guint64)room);
    return wire_fail_remedy(
        error, REMEDY("ceph.add"), WIRE_ERROR_STATE, NULL,
        "Ceph stores %s, and the remaining disks have room for %s: first add a "
        "disk with 'gantry ceph add'",
        has, fits);
}
