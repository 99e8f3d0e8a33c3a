#include "backend/ceph/downtime.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/text.h"
#include "backend/ceph/config.h"
#include "backend/ceph/daemons.h"
#include "backend/ceph/status.h"
#include "backend/updates/health.h"
#include "backend/wire/remedy.h"

#include <glob.h>
#include <string.h>
#include <unistd.h>

#define OSD_DIRECTORIES HEALTH_CEPH_DIRECTORY "/osd/ceph-*"
#define HOLD_FILE       HEALTH_CEPH_DIRECTORY "/gantry-noout"

/* Returns whether any OSD directory exists. Its content says nothing: it is a tmpfs mount
 * point, empty until the OSD is activated. */
static gboolean has_osd_directory(void)
{
    glob_t found = {0};
    const gboolean has = glob(OSD_DIRECTORIES, GLOB_NOSORT, NULL, &found) == 0;
    globfree(&found);
    return has;
}

gboolean ceph_has_local_daemons_or_noout(void)
{
    return ceph_config_is_managed() && (health_has_ceph_daemons(HEALTH_CEPH_DIRECTORY) ||
                                        has_osd_directory() || access(HOLD_FILE, F_OK) == 0);
}

static json_t *read_osds(GError **error)
{
    g_autoptr(json_t) tree = CEPH_QUERY(error, "osd", "tree");
    return tree ? ceph_status_parse_osds(tree, NULL) : NULL;
}

static void remove_osd_directory_if_stale(const char *path, json_t *removed)
{
    g_autofree char *keyring = g_build_filename(path, "keyring", NULL);
    if (access(keyring, F_OK) == 0)
        return;

    g_autofree char *name = g_strconcat("osd.", strrchr(path, '-') + 1, NULL);
    g_autoptr(json_t) osds = read_osds(NULL);
    if (!osds || wire_array_find(osds, "osd", name))
        return;

    if (rmdir(path) == 0) /* spares one that is mounted or has files */
        wire_array_add(removed, path);
}

json_t *ceph_remove_stale_osd_directories(void)
{
    json_t *removed = json_array();
    glob_t found = {0};
    if (!ceph_config_is_managed())
        return removed;

    if (glob(OSD_DIRECTORIES, GLOB_NOSORT, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++)
            remove_osd_directory_if_stale(found.gl_pathv[i], removed);
    globfree(&found);
    return removed;
}

static gboolean has_noout_flag(const json_t *map, const char *node)
{
    return wire_array_has(json_object_get(ceph_osd_map(map).crush_node_flags, node), "noout");
}

/* Runs `ceph KIND ok-to-stop NAMES`, where names are separated by spaces. */
static gboolean ceph_daemons_ok_to_stop(const char *kind, const char *names)
{
    g_autofree char *line = g_strdup_printf("%s ok-to-stop %s", kind, names);
    g_auto(GStrv) arguments = g_strsplit(line, " ", -1);
    return !*names || ceph_run(NULL, (const char *const *)arguments, NULL, NULL);
}

static gboolean fail_cannot_ask(const char *node, const GError *failure, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STATE,
                     "cannot ask Ceph whether it can spare node %s: %s", node,
                     failure->message);
}

gboolean ceph_downtime_check_ok_to_stop(const char *node, GError **error)
{
    if (!ceph_has_local_daemons_or_noout())
        return TRUE;

    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) map = CEPH_QUERY(&failure, "osd", "dump");
    if (!map)
        return fail_cannot_ask(node, failure, error);
    g_autoptr(json_t) monitor_map = CEPH_QUERY(&failure, "mon", "dump");
    if (!monitor_map)
        return fail_cannot_ask(node, failure, error);
    g_autoptr(json_t) osds = read_osds(&failure);
    if (!osds)
        return fail_cannot_ask(node, failure, error);

    g_autoptr(GString) nodes = g_string_new(node), stopping = g_string_new(NULL);
    JSON_MEMBERS (other, flags, ceph_osd_map(map).crush_node_flags)
        if (has_noout_flag(map, other) && !g_str_equal(other, node))
            text_append_item(nodes, " ", "%s", other);
    WIRE_EACH (ceph_osd_item, osd, osds)
        if (g_str_equal(osd.state, "up") &&
            (g_str_equal(osd.node, node) || has_noout_flag(map, osd.node)))
            text_append_item(stopping, " ", "%d", (int)osd.number);

    /* Pass only monitor names: with any other name, Ceph 18 answers ok-to-stop without
     * checking. */
    g_autofree char *monitors = ceph_filter_nodes_with_monitor(monitor_map, nodes->str);
    const char *danger = NULL;
    if (!ceph_daemons_ok_to_stop("mon", monitors))
        danger = "Ceph's monitors would lose their majority";
    else if (!ceph_daemons_ok_to_stop("osd", stopping->str))
        danger = "Ceph cannot confirm that all data stays available";
    if (!danger)
        return TRUE;

    const guint others = g_string_replace(nodes, " ", " and ", 0);
    return wire_fail_remedy(error, REMEDY("ceph.status"), WIRE_ERROR_STATE, NULL,
                            "without %s%s, %s: see 'gantry ceph status'", nodes->str,
                            others ? " (marked noout for maintenance)" : "", danger);
}

gboolean ceph_downtime_set_noout(const char *node, GError **error)
{
    if (!ceph_has_local_daemons_or_noout())
        return TRUE;

    g_autofree char *boot = proc_boot_id();
    g_autoptr(json_t) map = CEPH_QUERY(error, "osd", "dump");
    if (!map)
        return FALSE;
    g_autoptr(json_t) tree = CEPH_QUERY(error, "osd", "tree");
    if (!tree)
        return FALSE;

    /* A flag that an administrator has set is left alone. */
    if (has_noout_flag(map, node) && access(HOLD_FILE, F_OK) != 0)
        return TRUE;

    /* Only a CRUSH host can have the flag, and a node gets one when its first OSD starts. An
     * empty host takes no data. It goes under the root, as a later OSD would not move it. */
    if (!wire_array_find(json_object_get(tree, "nodes"), "name", node)) {
        if (!ceph_monitor_exists(node))
            return TRUE;
        if (!CEPH_RUN(error, "osd", "crush", "add-bucket", node, "host", "root=default"))
            return FALSE;
    }

    if (!ceph_replace_file(HOLD_FILE, boot, 0644, error))
        return FALSE;
    return CEPH_RUN(error, "osd", "set-group", "noout", node);
}

gboolean ceph_downtime_unset_noout(const char *node, GError **error)
{
    if (access(HOLD_FILE, F_OK) != 0)
        return TRUE;
    /* The node may have been removed from Ceph meanwhile. */
    g_autoptr(json_t) map = CEPH_QUERY(error, "osd", "dump");
    return map &&
           (!has_noout_flag(map, node) ||
            CEPH_RUN(error, "osd", "unset-group", "noout", node)) &&
           (unlink(HOLD_FILE) == 0 ||
            wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot remove " HOLD_FILE));
}

gboolean ceph_noout_predates_boot(void)
{
    g_autofree char *held = io_read_text(HOLD_FILE), *boot = proc_boot_id();
    return held && g_strcmp0(held, boot) != 0;
}

gboolean ceph_node_osds_are_up(const char *node)
{
    g_autoptr(json_t) osds = read_osds(NULL);
    WIRE_EACH (ceph_osd_item, osd, osds)
        if (g_str_equal(osd.node, node) && !g_str_equal(osd.state, "up"))
            return FALSE;
    return osds != NULL;
}

gboolean ceph_check_node_has_no_daemons(const char *node, GError **error)
{
    if (!ceph_config_is_managed())
        return TRUE;

    g_autoptr(json_t) answer = ceph_status_read(NULL, FALSE, error);
    const CephStatusResult status = ceph_status_result(answer);
    if (wire_array_find(status.osds, "node", node) ||
        wire_array_find(status.monitors, "monitor", node))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "Ceph still has a monitor or OSDs on %s: run 'gantry ceph remove-node "
                         "%s' first",
                         node, node);
    return answer != NULL;
}
