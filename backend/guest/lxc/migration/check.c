/* Checks whether another node's container could run on this node. All obstacles are reported at
 * once. */
#include "backend/guest/lxc/migration/check.h"

#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/guest/lxc/observe/cgroup.h"
#include "backend/guest/lxc/observe/inspect.h"
#include "backend/guest/lxc/root.h"

#include <string.h>
#include <sys/stat.h>

#define APPARMOR_PROFILES "/sys/kernel/security/apparmor/profiles"

/* ---- mapped ids ---- */

gboolean lxc_subids_contain(const char *subids, guint64 first, guint64 count)
{
    SPLIT_EACH (line, subids, "\n") {
        g_auto(GStrv) fields = g_strsplit(g_strstrip(line), ":", 4);
        if (g_strv_length(fields) != 3 || !text_is_any(fields[0], "root", "0"))
            continue;

        guint64 start, length;
        if (!g_ascii_string_to_unsigned(fields[1], 10, 0, G_MAXUINT32, &start, NULL) ||
            !g_ascii_string_to_unsigned(fields[2], 10, 0, G_MAXUINT32, &length, NULL))
            continue;
        if (first >= start && first + count <= start + length)
            return TRUE;
    }
    return FALSE;
}

/* A line is "u 0 100000 65536": type, first container ID, first host ID, count. */
static gboolean parse_idmap_line(const char *line, char *kind, guint64 *first, guint64 *count)
{
    g_auto(GStrv) words = g_strsplit(line, " ", 5);
    if (g_strv_length(words) != 4 || strlen(words[0]) != 1)
        return FALSE;
    *kind = *words[0];
    return g_ascii_string_to_unsigned(words[2], 10, 0, G_MAXUINT32, first, NULL) &&
           g_ascii_string_to_unsigned(words[3], 10, 1, G_MAXUINT32, count, NULL);
}

static void check_subid_range(const char *file, const char *whose, const char *subids,
                              guint64 first, guint64 count, MigrationVerdict *verdict)
{
    if (!subids || lxc_subids_contain(subids, first, count))
        return;
    g_autofree char *fix = g_strdup_printf(
        "add root:%" G_GUINT64_FORMAT ":%" G_GUINT64_FORMAT " to that file", first, count);
    migration_add_obstacle(verdict, fix,
                           "its %s are mapped to %" G_GUINT64_FORMAT " to %" G_GUINT64_FORMAT
                           ", which %s on the target node does not delegate to root",
                           whose, first, first + count - 1, file);
}

void lxc_check_idmap(const char *lines, const char *subuid, const char *subgid,
                     MigrationVerdict *verdict)
{
    SPLIT_EACH (line, lines, "\n") {
        char kind;
        guint64 first, count;
        if (!parse_idmap_line(g_strstrip(line), &kind, &first, &count))
            continue;

        if (kind != 'g')
            check_subid_range("/etc/subuid", "users", subuid, first, count, verdict);
        if (kind != 'u')
            check_subid_range("/etc/subgid", "groups", subgid, first, count, verdict);
    }
}

/* Returns NULL if the program is not installed, in which case root may map any IDs. */
static char *read_subids(const char *program, const char *path)
{
    g_autofree char *found = g_find_program_in_path(program);
    if (!found)
        return NULL;

    /* In this order, since another arrival may be reserving the range. */
    LxcSubidRange next;
    const gboolean has_none = lxc_subid_range_propose_if_none(&next);
    g_autofree char *text = io_read_text("%s", path);
    if (has_none)
        return g_strdup_printf("%s\nroot:%u:%u", text ? text : "", next.first, next.count);
    return g_strdup(text ? text : "");
}

static void check_idmap(LxcHandle *handle, MigrationVerdict *verdict)
{
    g_autofree char *lines = lxc_get_config_item(handle, "lxc.idmap");
    g_autofree char *subuid = read_subids("newuidmap", "/etc/subuid");
    g_autofree char *subgid = read_subids("newgidmap", "/etc/subgid");
    lxc_check_idmap(lines, subuid, subgid, verdict);
    if (lines && !g_file_test("/proc/self/ns/user", G_FILE_TEST_EXISTS))
        migration_add_obstacle(verdict,
                               "boot the target node with a kernel that has user namespaces",
                               "its user and group ids are mapped, and the target node's "
                               "kernel has no user namespaces");
}

/* ---- support in liblxc and the kernel ---- */

static gboolean has_key_with_prefix(const char *config, const char *prefix)
{
    SPLIT_EACH (line, config, "\n")
        if (g_str_has_prefix(g_strstrip(line), prefix))
            return TRUE;
    return FALSE;
}

void lxc_check_cgroup_version(const MigrationOffer *offer, gboolean v2,
                              MigrationVerdict *verdict)
{
    const char *needed = v2 ? "lxc.cgroup2." : "lxc.cgroup.";
    const char *other = v2 ? "lxc.cgroup." : "lxc.cgroup2.";
    if (offer->cgroup_v2 != v2 && has_key_with_prefix(offer->definition, other) &&
        !has_key_with_prefix(offer->definition, needed))
        migration_add_obstacle(
            verdict,
            v2 ? "set the container's limits as lxc.cgroup2.* too"
               : "set the container's limits as lxc.cgroup.* too",
            "its limits (%s*) would not apply: the target node uses cgroup version %d", other,
            v2 ? 2 : 1);
}

void lxc_check_apparmor(const char *profile, const char *profiles, MigrationVerdict *verdict)
{
    if (!profile || !profiles || text_is_any(profile, "unconfined", "unchanged", "generated"))
        return;

    SPLIT_EACH (line, profiles, "\n") {
        char *mode = strrchr(line, '(');
        if (mode && mode > line && mode[-1] == ' ')
            mode[-1] = '\0';
        if (strcmp(line, profile) == 0)
            return;
    }

    migration_add_obstacle(
        verdict,
        "load it on the target node: run apparmor_parser -r on its file in /etc/apparmor.d",
        "its AppArmor profile %s is not loaded on the target node", profile);
}

/* Checks the configuration with this node's liblxc and included files. */
static void check_config(const MigrationOffer *offer, MigrationVerdict *verdict)
{
    g_autoptr(LxcHandle) handle = lxc_handle_new_from_config_text(offer->definition, NULL);
    lxc_check_cgroup_version(offer, !lxc_cgroup_is_v1("memory"), verdict);
    if (!handle) {
        migration_add_obstacle(
            verdict,
            "update liblxc on the target node, or remove the unsupported keys; included files "
            "must also exist on that node",
            "liblxc on the target node (%s, source node %s) rejects its configuration",
            lxc_get_version(), offer->lxc ? offer->lxc : "?");
        return;
    }

    g_autofree char *profile = lxc_get_config_item(handle, "lxc.apparmor.profile");
    g_autofree char *profiles = io_read_text(APPARMOR_PROFILES);
    lxc_check_apparmor(profile, profiles, verdict);
    check_idmap(handle, verdict);
}

static void check_program_installed(const char *program, const char *remedy,
                                    MigrationVerdict *verdict)
{
    g_autofree char *found = g_find_program_in_path(program);
    if (!found)
        migration_add_obstacle(verdict, remedy, "the target node has no %s", program);
}

gboolean lxc_migration_check(const GuestSettings *settings, const MigrationOffer *offer,
                             MigrationVerdict *verdict, GError **error)
{
    struct stat status;
    if (!lxc_check_container_path(settings, offer->native, NULL)) {
        migration_add_obstacle(
            verdict, "add that directory to lxc.paths in the target node's gantryd.yaml",
            "the directory of %s is not a container path on the target node", offer->native);
        return TRUE;
    }

    if (lstat(offer->native, &status) == 0)
        migration_add_obstacle(
            verdict,
            "rename one of the two containers, or remove the leftover on the target node",
            "%s already exists on the target node", offer->native);

    check_program_installed("rsync", "apt install rsync", verdict);
    check_program_installed("bwrap", "apt install bubblewrap", verdict);
    check_config(offer, verdict);
    return TRUE;
}
