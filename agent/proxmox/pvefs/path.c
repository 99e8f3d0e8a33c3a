#include "agent/proxmox/pvefs/path.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"

#include <fcntl.h>

/* Top-level names that Proxmox VE acts on. As plain files they would only seem to take
 * effect. */
#define RESERVED                                                                               \
    "^(priv|ha|sdn|mapping|virtual-guest|openvz|ceph|\\.(clusterlog|debug|rrd)|"               \
    "(datacenter|domains|jobs|notifications|replication|status|user)\\.cfg|"                   \
    "(ceph|vzdump)\\.conf|corosync\\.conf\\.new|vzdump\\.cron|authkey\\.pub|"                  \
    "pve-root-ca\\.pem|pve-www\\.key)$"

struct timespec pvefs_mounted;

static char *read_corosync_conf(GError **error)
{
    GString *text = io_read_file(AT_FDCWD, COROSYNC_CONF, PVEFS_FILE_MAX);
    if (!text)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "this node is not in a cluster");
    return g_string_free(text, FALSE);
}

/* Makes etckeeper ignore the whole tree, so that apt does not depend on the agent. */
static char *gitignore_text(GError **error)
{
    return g_strdup("*\n");
}

/* Scripts detect Proxmox VE by this file. The original also has change counters. */
static char *version_text(GError **error)
{
    return g_strdup_printf("{\n\"starttime\": %" G_GINT64_FORMAT "\n}\n",
                           (gint64)pvefs_mounted.tv_sec);
}

const PvefsTopEntry pvefs_tops[] = {{".gitignore", gitignore_text},
                                    {".members", pvefs_format_members},
                                    {".version", version_text},
                                    {".vmlist", pvefs_format_vmlist},
                                    {"corosync.conf", read_corosync_conf},
                                    {"storage.cfg", pvefs_format_storage_cfg},
                                    {"local", .below = ""},
                                    {"lxc", .below = "/lxc"},
                                    {"qemu-server", .below = "/qemu-server"},
                                    {NULL}};

static gboolean matches_regex(const char *pattern, const char *name)
{
    return g_regex_match_simple(pattern, name, G_REGEX_RAW | G_REGEX_DOLLAR_ENDONLY, 0);
}

/* Any other NAME.fw is refused: as a plain file it would wrongly appear to have an effect. */
static PvefsPath classify_firewall_file_name(const char *name)
{
    if (!matches_regex("^(cluster|[1-9][0-9]{2,8})\\.fw$", name))
        return (PvefsPath){g_str_has_suffix(name, ".fw") ? NOWHERE : SPARE};
    return (PvefsPath){
        GUEST, .guest = {.number = (int)g_ascii_strtoll(name, NULL, 10), .rules = TRUE}};
}

/* Besides host.fw, only the temporary files that sed and editors create for it are allowed. */
static PvefsPath resolve_file_in_node_directory(const char *node, const char *name)
{
    PvefsPath resolved = {GUEST, .guest.rules = TRUE};
    (void)g_strlcpy(resolved.guest.node, node, sizeof resolved.guest.node);
    return g_str_equal(name, "host.fw")
               ? resolved
               : (PvefsPath){matches_regex("^(sed[[:alnum:]]{6}|\\.?host\\.fw.+)$", name)
                                 ? SPARE
                                 : NOWHERE};
}

PvefsPath pvefs_classify_path(const char *path)
{
    PvefsPath resolved = {NOWHERE};
    if (!path)
        return resolved;

    g_auto(GStrv) parts = g_strsplit(path + 1, "/", -1);
    guint depth = g_strv_length(parts);
    for (size_t i = 0; depth == 1 && pvefs_tops[i].name; i++)
        if (g_str_equal(pvefs_tops[i].name, parts[0]))
            return (PvefsPath){pvefs_tops[i].text ? TOP_FILE : LINK, &pvefs_tops[i]};
    if (depth == 0)
        return (PvefsPath){ROOT};

    if (g_str_equal(parts[0], "firewall"))
        return depth == 1   ? (PvefsPath){FIREWALL}
               : depth == 2 ? classify_firewall_file_name(parts[1])
                            : resolved;
    if (!g_str_equal(parts[0], "nodes"))
        return matches_regex(RESERVED, parts[0]) ? resolved : (PvefsPath){SPARE};
    if (depth > 2 && !text_is_any(parts[2], "lxc", "qemu-server"))
        return depth == 3 ? resolve_file_in_node_directory(parts[1], parts[2]) : resolved;

    resolved.kind = (const PvefsPathKind[]){NODES, NODE, FOLDER, SPARE}[MIN(depth, 4) - 1];
    (void)g_strlcpy(resolved.guest.node, depth > 1 ? parts[1] : "", sizeof resolved.guest.node);
    resolved.guest.kind =
        depth > 2 && g_str_equal(parts[2], "lxc") ? GUEST_KIND_CT : GUEST_KIND_VM;
    if (depth == 4 && matches_regex("^[1-9][0-9]{0,8}\\.conf$", parts[3])) {
        resolved.kind = GUEST;
        resolved.guest.number = (int)g_ascii_strtoll(parts[3], NULL, 10);
    }
    return resolved;
}
