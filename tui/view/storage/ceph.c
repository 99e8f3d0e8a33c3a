/* Ceph: its health, capacity and recovery, and its OSDs by node with their disks' health. */
#include "tui/app/page/list_page.h"

#include "backend/base/size.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/core/core.h"

enum { SOURCE_STATUS, SOURCE_DISKS };

/* Adds what the OSD's node knows about its disk. */
static void add_disk_details(const ListPage *page, CephOsdItem osd)
{
    const ModelNode *node =
        model_node_by_name(console_inventory(list_page_get_console(page)), osd.node);
    const json_t *survey =
        node ? list_page_get_reply_from_node(page, SOURCE_DISKS, node->base.node) : NULL;
    const DiskItem disk = disk_item(
        osd.disk ? wire_array_find(disk_list_result(survey).disks, "disk", osd.disk) : NULL);
    /* Skip an unused disk: a stopped OSD's device name may belong to its replacement by now. */
    if (disk.unused)
        return;

    wire_set_nonempty_string(osd.json, "health", disk.health);
    wire_set_nonempty_string(osd.json, "finding", disk.finding);
    wire_set_nonempty_string(osd.json, "model", disk.model);
    wire_set_nonempty_string(osd.json, "serial", disk.serial);
    if (g_str_equal(disk.health, "failing"))
        wire_set_nonempty_string(osd.json, LIST_ROLE, "error");
}

static void osds_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const CephStatusResult status = ceph_status_result(answer);
    WIRE_EACH (ceph_osd_item, osd, status.osds) {
        json_t *row = json_deep_copy(osd.json);
        add_disk_details(page, ceph_osd_item(row));
        if (status.managed)
            json_object_set_new(row, "managed", json_true());
        if (!g_str_equal(osd.state, "up"))
            wire_set_nonempty_string(row, LIST_ROLE, "error");
        json_array_append_new(rows, row);
    }
}

static void add_capacity_facts(CephStatusResult status, Page *out)
{
    g_autofree char *used = size_format((guint64)status.used);
    g_autofree char *size = size_format((guint64)status.size);
    if (status.size)
        page_add_field_printf(out, "Disks", "%s of %s used, counting every copy", used, size);

    WIRE_EACH (ceph_pool_item, pool, status.pools) {
        g_autofree char *stored = size_format((guint64)pool.stored);
        g_autofree char *available = size_format((guint64)pool.available);
        /* Skip the Ceph manager's own pool, under its old and its new name. */
        if (!g_str_equal(pool.pool, "device_health_metrics") && !g_str_equal(pool.pool, ".mgr"))
            page_add_field_printf(out, "Pool", "%s: %s stored, %s available", pool.pool, stored,
                                  available);
    }
}

static void show_ceph_status(const ListPage *page, const json_t *answer, Page *out)
{
    const CephStatusResult status = ceph_status_result(answer);
    g_autoptr(GString) monitors = g_string_new(NULL);
    if (!answer || g_str_equal(status.state, "none"))
        return;

    g_autofree char *summary =
        g_strconcat(status.summary,
                    status.fsid && !status.managed ? " (Gantry only watches it)" : "", NULL);
    page_add_styled_field(out,
                          g_str_equal(status.state, "ok")        ? ROLE_RUNNING
                          : g_str_equal(status.state, "warning") ? ROLE_WARNING
                                                                 : ROLE_ERROR,
                          "Health", summary);
    if (status.recovery)
        page_add_label_and_value(out, "Recovery", status.recovery);
    add_capacity_facts(status, out);

    WIRE_EACH (ceph_monitor_item, monitor, status.monitors)
        text_append_item(monitors, ", ", "%s%s", monitor.monitor,
                         monitor.quorum ? "" : " (down)");
    if (monitors->len)
        page_add_label_and_value(out, "Monitors", monitors->str);

    WIRE_EACH (ceph_pool_item, pool, status.pools)
        if (pool.risk)
            page_add_line(out, ROLE_WARNING, pool.risk);
    WIRE_EACH (ceph_problem_item, problem, status.problems) {
        g_autofree char *text = g_strdup_printf("%s: %s", problem.text, problem.remedy);
        page_add_line(out,
                      g_str_equal(problem.severity, "error")     ? ROLE_ERROR
                      : g_str_equal(problem.severity, "warning") ? ROLE_WARNING
                                                                 : ROLE_TEXT,
                      text);
    }
}

static const ListSource sources[] = {
    [SOURCE_STATUS] = {.method = "ceph.status", .shape = osds_to_rows},
    [SOURCE_DISKS] = {.method = "disk.list", .ask = LIST_ASK_ALL, .optional = true},
    {0}};

static const ListColumn columns[] = {{"node", "Node"},
                                     {"osd", "OSD"},
                                     {"state", "State", LIST_STATE},
                                     {"disk", "Disk"},
                                     {"health", "Health", LIST_STATE},
                                     {"used", "Used", LIST_BYTES},
                                     {"size", "Size", LIST_BYTES},
                                     {"in", "In"},
                                     {"model", "Model"},
                                     {"serial", "Serial"},
                                     {"finding", "SMART", .detail = true},
                                     {0}};

/* Offers to create a cluster, or to extend the one that is there. */
static void create_or_extend_ceph(ListPage *page, const json_t *row)
{
    const CephStatusResult status =
        ceph_status_result(list_page_get_query_reply(page, SOURCE_STATUS));
    console_begin_action(list_page_get_console(page),
                         action_find(status.managed ? "ceph.add" : "ceph.init"),
                         &(ActionCall){.node = CALL_ANY_NODE});
}

static const ListAction actions_of_osds[] = {
    {"+", "add disks", .run = create_or_extend_ceph},
    {"Enter", "replace", "ceph.replace", "osd", "managed"},
    {"- Enter", "remove", "ceph.remove", "osd", "managed"},
    {"- Enter", "remove", "ceph.remove_node", "node", "managed"},
    {0}};

static const ListSetup osds = {.sources = sources,
                               .columns = columns,
                               .actions = actions_of_osds,
                               .identity = "osd",
                               .name = "osd",
                               .sort = "node number",
                               .head = show_ceph_status,
                               .empty =
                                   "No OSDs. Press + to create Ceph on three nodes' disks.",
                               .again = 15};

LIST_VIEW(view_ceph, osds, .name = "ceph", .title = "Ceph", .top = true);
