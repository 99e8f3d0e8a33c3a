#include "backend/guest/lxc/live_mounts.h"

#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/text.h"
#include "backend/guest/lxc/container.h"
#include "backend/guest/lxc/process.h"
#include "backend/storage/filesystem/attach.h"
#include "backend/wire/message.h"

#include <stdlib.h>
#include <string.h>

/* Each member is read on first use. */
struct LxcLiveMounts {
    GHashTable *sockets; /* a monitor's address -> "socket:[INODE]" */
    gboolean has_searched;
    GPtrArray *mounts;     /* the node's */
    GHashTable *by_device; /* MAJOR:MINOR -> GPtrArray of those */
    json_t *attached;      /* from attached_volumes_list() */
};

LxcLiveMounts *lxc_live_mounts_new(void)
{
    return g_new0(LxcLiveMounts, 1);
}

void lxc_live_mounts_free(LxcLiveMounts *live)
{
    g_clear_pointer(&live->sockets, g_hash_table_unref);
    g_clear_pointer(&live->by_device, g_hash_table_unref);
    g_clear_pointer(&live->mounts, g_ptr_array_unref);
    json_decref(live->attached);
    g_free(live);
}

/* ---- finding a container's init: its parent has the command socket ---- */

static GMutex inits_lock;
static GHashTable *inits; /* "socket:[INODE]" -> LxcProcess, from the last search */

/* A line ends with "INODE @NAME"; the flags of a socket that listens are 00010000. */
static GHashTable *read_command_sockets(void)
{
    GHashTable *sockets = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autofree char *table = io_read_text("/proc/net/unix");

    SPLIT_EACH (line, table, "\n") {
        char *name = strstr(line, " @");
        if (!name || !g_str_has_suffix(name, "/command"))
            continue;

        *name++ = '\0';
        if (strstr(line, " 00010000 "))
            g_hash_table_insert(sockets, g_strdup(name),
                                g_strdup_printf("socket:[%s]", strrchr(line, ' ') + 1));
    }
    return sockets;
}

static void add_by_sockets_of_parent(GHashTable *found, const LxcProcess *init)
{
    g_autofree char *directory = g_strdup_printf("/proc/%d/fd", (int)init->parent);
    g_autoptr(GPtrArray) names =
        directory_list(directory, NULL); /* the process may have ended */
    PTR_EACH (const char, name, names) {
        g_autofree char *link = g_build_filename(directory, name, NULL);
        g_autofree char *target = g_file_read_link(link, NULL);
        if (target && g_str_has_prefix(target, "socket:"))
            g_hash_table_insert(found, g_steal_pointer(&target), g_memdup2(init, sizeof *init));
    }
}

/* Returns pid 0 unless the last search found an init that still runs. */
static LxcProcess recall_init(const char *socket)
{
    g_mutex_lock(&inits_lock);
    const LxcProcess *found = inits ? g_hash_table_lookup(inits, socket) : NULL;
    const LxcProcess known = found ? *found : (LxcProcess){0};
    g_mutex_unlock(&inits_lock);

    LxcProcess now;
    if (!lxc_process_read_stat(known.pid, &now) || now.start_ticks != known.start_ticks)
        return (LxcProcess){0};
    return known;
}

/* Each start of a container causes a search, so it passes over the inits that are known. */
static gboolean search_inits(const LxcLiveMounts *live, GError **error)
{
    g_autoptr(GPtrArray) names = directory_list("/proc", error);
    if (!names)
        return FALSE;

    GHashTable *found = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    g_autoptr(GHashTable) known = g_hash_table_new(NULL, NULL);
    g_autoptr(GList) sockets = g_hash_table_get_values(live->sockets);
    for (const GList *socket = sockets; socket; socket = socket->next) {
        const LxcProcess init = recall_init(socket->data);
        if (!init.pid)
            continue;

        g_hash_table_insert(found, g_strdup(socket->data), g_memdup2(&init, sizeof init));
        g_hash_table_add(known, GINT_TO_POINTER(init.pid));
    }

    PTR_EACH (const char, name, names) {
        const pid_t pid = (pid_t)strtol(name, NULL, 10);
        if (pid <= 1 || g_hash_table_contains(known, GINT_TO_POINTER(pid)))
            continue;
        if (lxc_process_nspid(pid) != 1)
            continue;

        LxcProcess init;
        if (lxc_process_read_stat(pid, &init))
            add_by_sockets_of_parent(found, &init);
    }

    g_autoptr(GMutexLocker) held = g_mutex_locker_new(&inits_lock);
    g_clear_pointer(&inits, g_hash_table_unref);
    inits = found;
    return TRUE;
}

/* Returns 0 if the container has no init, and -1 on error. */
static pid_t find_init(LxcLiveMounts *live, const char *native, GError **error)
{
    if (!live->sockets)
        live->sockets = read_command_sockets();

    g_autofree char *address = lxc_monitor_address(native);
    const char *socket = g_hash_table_lookup(live->sockets, address);
    if (!socket)
        return 0;

    const pid_t init = recall_init(socket).pid;
    if (init || live->has_searched)
        return init;

    if (!search_inits(live, error))
        return -1;
    live->has_searched = TRUE;
    return recall_init(socket).pid;
}

/* ---- from a container's mounts to the node's paths ---- */

static gboolean read_node_mounts(LxcLiveMounts *live, GError **error)
{
    live->mounts = mounts_read(error);
    if (!live->mounts)
        return FALSE;

    live->by_device =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, (GDestroyNotify)g_ptr_array_unref);

    PTR_EACH (Mount, mount, live->mounts) {
        if (text_is_any(mount->type, "proc", "sysfs", "devtmpfs", "devpts", "cgroup", "cgroup2",
                        "fuse.lxcfs"))
            continue;

        if (!g_hash_table_contains(live->by_device, mount->device))
            g_hash_table_insert(live->by_device, mount->device, g_ptr_array_new());
        g_ptr_array_add(g_hash_table_lookup(live->by_device, mount->device), mount);
    }
    return TRUE;
}

static void add_bound_paths(const LxcLiveMounts *live, const Mount *inner, GPtrArray *paths)
{
    if (g_str_has_suffix(inner->root, "//deleted"))
        return;

    PTR_EACH (const Mount, outer, g_hash_table_lookup(live->by_device, inner->device)) {
        g_autofree char *top = g_build_filename(outer->root, "/", NULL);
        if (g_str_has_prefix(inner->root, top) && inner->root[strlen(top)])
            g_ptr_array_add(paths,
                            g_build_filename(outer->path, inner->root + strlen(top), NULL));
    }
}

/* The node does not keep these mounted while their container runs. */
static void add_ext4_volumes(const LxcLiveMounts *live, const Mount *inner, GPtrArray *paths)
{
    if (!g_str_equal(inner->type, "ext4"))
        return;

    JSON_EACH (path, attached_volumes_find(live->attached, inner->device))
        g_ptr_array_add(paths, g_strdup(json_string_value(path)));
}

/* Until it has changed its root, a starting init has a copy of all the node's mounts. */
static gboolean has_root_of_node(const LxcLiveMounts *live, const GPtrArray *mounts)
{
    PTR_EACH (const Mount, inner, mounts) {
        if (!g_str_equal(inner->path, "/"))
            continue;

        PTR_EACH (const Mount, outer, g_hash_table_lookup(live->by_device, inner->device))
            if (g_str_equal(outer->path, "/") && g_str_equal(outer->root, inner->root))
                return TRUE;
    }
    return FALSE;
}

GStrv lxc_live_mounts_list(LxcLiveMounts *live, const char *native, GError **error)
{
    const pid_t init = find_init(live, native, error);
    if (init < 0)
        return NULL;

    if (!init)
        return g_new0(char *, 1);

    if (!live->attached)
        live->attached = attached_volumes_list(error);
    if (!live->attached)
        return NULL;

    if (!live->mounts && !read_node_mounts(live, error))
        return NULL;

    GPtrArray *paths = g_ptr_array_new();
    g_autofree char *table = io_read_text("/proc/%d/mountinfo", (int)init);
    g_autoptr(GPtrArray) mounts = mounts_parse(table ? table : "");
    if (has_root_of_node(live, mounts))
        return text_array_to_strv(paths);

    PTR_EACH (const Mount, mount, mounts) {
        add_bound_paths(live, mount, paths);
        add_ext4_volumes(live, mount, paths);
    }
    return text_array_to_strv(paths);
}
