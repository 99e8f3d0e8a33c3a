#include "backend/guest/lxc/template/changes.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/guest/driver.h"
#include "backend/guest/lxc/oci.h"
#include "backend/storage/tree/tree.h"

#include <string.h>
#include <sys/stat.h>

#define LIST ".gantry/files"

static char *hash_file(const char *path, const struct stat *status)
{
    g_autofree char *facts = g_strdup_printf("%jd %jd %s", (intmax_t)status->st_size,
                                             (intmax_t)status->st_mtime, path);

    return g_strdup_printf("%" G_GINT64_MODIFIER "x",
                           guest_definition_hash(facts, strlen(facts)));
}

static gboolean record_file(const DirTreeEntry *entry, gpointer list, GError **error)
{
    if (!S_ISREG(entry->mode))
        return TRUE;

    struct stat status;
    if (fstat(entry->file, &status) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot examine %s", entry->path);

    g_autofree char *hash = hash_file(entry->path, &status);
    g_string_append_printf(list, "%s\n", hash);
    return TRUE;
}

gboolean lxc_changes_record_image(const char *root, GError **error)
{
    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open(root, error);
    if (!rootfs)
        return FALSE;

    g_autoptr(GString) list = g_string_new(NULL);
    if (!dir_tree_walk(root, record_file, NULL, list, error))
        return FALSE;
    return lxc_rootfs_write_file(rootfs, LIST, 0644, list->str, error);
}

typedef struct {
    GHashTable *hashes; /* empty without a list */
    gint64 unpacked;
    LxcChangeFound found;
    gpointer user;
} Search;

static gboolean is_maintained_by_gantry(const char *path)
{
    if (g_str_has_prefix(path, "/.gantry/") || g_str_has_prefix(path, "/etc/ssh/ssh_host_"))
        return TRUE;
    return text_is_any(path, "/etc/hostname", "/etc/hosts", "/etc/resolv.conf", "/etc/timezone",
                       "/etc/machine-id", "/sbin/init", "/usr/sbin/init");
}

static gboolean is_from_image(const Search *search, const char *path, const struct stat *status)
{
    if (g_hash_table_size(search->hashes) == 0)
        return lxc_rootfs_status_to_mtime(status) < search->unpacked;

    g_autofree char *hash = hash_file(path, status);
    return g_hash_table_contains(search->hashes, hash);
}

static gboolean compare_file(const DirTreeEntry *entry, gpointer user, GError **error)
{
    const Search *search = user;
    const char *inside = entry->path + strlen(".");
    if (!S_ISREG(entry->mode) || is_maintained_by_gantry(inside))
        return TRUE;

    struct stat status;
    if (fstat(entry->file, &status) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot examine %s", inside);

    if (!is_from_image(search, entry->path, &status))
        search->found(inside, (guint64)status.st_size, search->user);
    return TRUE;
}

gboolean lxc_changes_find(const char *root, LxcChangeFound found, gpointer user, GError **error)
{
    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open(root, error);
    if (!rootfs)
        return FALSE;

    g_autofree char *list = lxc_rootfs_read_file(rootfs, LIST, NULL);
    g_autoptr(GHashTable) hashes = g_hash_table_new(g_str_hash, g_str_equal);
    for (char *rest = list; rest && *rest;)
        g_hash_table_add(hashes, strsep(&rest, "\n"));

    Search search = {.hashes = hashes,
                     .unpacked = lxc_rootfs_get_mtime(rootfs, LXC_OCI_BUSYBOX),
                     .found = found,
                     .user = user};
    return dir_tree_walk(root, compare_file, NULL, &search, error);
}
