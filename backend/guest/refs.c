#include "backend/guest/refs.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/mounts.h"
#include "backend/base/text.h"
#include "backend/guest/driver.h"
#include "backend/guest/index.h"
#include "backend/guest/migration/replicated.h"
#include "backend/guest/refs_bridge.h"
#include "backend/guest/refs_private.h"
#include "backend/storage/device.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/wire/values/volume_name.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    NAMED_MAX = 3,      /* how many of the guests that use a file are named in a message */
    BESIDE_MAX = 30000, /* entries scanned in a directory and its VM subdirectories */
    FEW_LOOKUPS = 100,
    FEW_PROBES = 8,
    AGENT_SECONDS = 150,
};

/* Tables that pay off only in a question about many paths. Each is NULL until then. */
typedef struct Shortcuts {
    guint lookups, probes;
    GHashTable *users[USES]; /* GuestRefs.users of all entries together */
    GHashTable *parents;     /* a file's name -> the examined directories that have one */
} Shortcuts;

static GHashTable *list_table_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                 (GDestroyNotify)g_ptr_array_unref);
}

/* Equal items arrive one after another, so a look at the last one avoids duplicates. */
static void list_table_add(GHashTable *table, const char *key, char *item)
{
    GPtrArray *list = g_hash_table_lookup(table, key);
    if (!list) {
        list = g_ptr_array_new();
        g_hash_table_insert(table, g_strdup(key), list);
    }

    if (list->len == 0 || list->pdata[list->len - 1] != item)
        g_ptr_array_add(list, item);
}

GuestRefs *guest_refs_new_path_index(const char *node)
{
    GuestRefs *refs = g_atomic_rc_box_new(GuestRefs);
    *refs = (GuestRefs){
        .node = g_strdup(node),
        .user_list = g_ptr_array_new_with_free_func(g_free),
        .users = {list_table_new(), list_table_new()},
        .added = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
        .survey = file_survey_new(),
        .entries = g_ptr_array_new_with_free_func((GDestroyNotify)guest_refs_free_path_index),
        .shortcuts = g_new0(Shortcuts, 1)};
    return refs;
}

static void refs_clear(gpointer data)
{
    GuestRefs *refs = data;
    for (PathUse use = 0; use < USES; use++) {
        g_hash_table_unref(refs->users[use]);
        g_clear_pointer(&refs->shortcuts->users[use], g_hash_table_unref);
    }

    g_clear_pointer(&refs->shortcuts->parents, g_hash_table_unref);
    g_clear_pointer(&refs->survey, file_survey_free);
    g_clear_pointer(&refs->sources, g_array_unref);
    g_hash_table_unref(refs->added);
    g_ptr_array_unref(refs->entries);
    g_ptr_array_unref(refs->user_list);
    g_free(refs->shortcuts);
    g_free(refs->doubt);
    g_free(refs->image_doubt);
    g_free(refs->except);
    g_free(refs->node);
}

void guest_refs_free_path_index(GuestRefs *refs)
{
    if (refs)
        g_atomic_rc_box_release_full(refs, refs_clear);
}

char *guest_refs_name_guest(GuestKind kind, const char *name)
{
    return g_strconcat(guest_kind_name(kind), " ", name, NULL);
}

void guest_refs_ignore_paths_of_guest(GuestRefs *refs, GuestKind kind, const char *native)
{
    text_replace_with_copy(&refs->except, native);
    refs->except_kind = kind;
}

void guest_refs_set_current_path_user(GuestRefs *refs, const char *whom)
{
    refs->whom = g_strdup(whom);
    g_ptr_array_add(refs->user_list, refs->whom);
}

gboolean guest_refs_set_current_guest(GuestRefs *refs, GuestKind kind, const char *native,
                                      const char *name)
{
    if (refs->except && kind == refs->except_kind && g_strcmp0(native, refs->except) == 0)
        return FALSE;
    g_autofree char *whom = guest_refs_name_guest(kind, name);
    guest_refs_set_current_path_user(refs, whom);
    return TRUE;
}

/* ---- canonical paths ---- */

G_LOCK_DEFINE_STATIC(unresponsive);
static GStrv unresponsive;

void guest_refs_set_hung_dirs_to_skip(const char *const *directories)
{
    G_LOCK(unresponsive);
    g_strfreev(unresponsive);
    unresponsive = g_strdupv((char **)(gintptr)directories);
    G_UNLOCK(unresponsive);
}

gboolean guest_refs_path_is_unresponsive(const char *path)
{
    gboolean found = FALSE;

    G_LOCK(unresponsive);
    for (size_t i = 0; unresponsive && unresponsive[i] && !found; i++)
        found = path_is_within(path, unresponsive[i]);
    G_UNLOCK(unresponsive);
    return found;
}

gboolean guest_refs_path_exists(const char *path)
{
    if (guest_refs_path_is_unresponsive(path))
        return FALSE;

    return access(path, F_OK) == 0 || storage_device_is_reachable(path) ||
           ext4_layer_volume_exists(path);
}

gboolean guest_refs_path_exists_and_is_unused(const GuestRefs *others, const char *path)
{
    if (!guest_refs_path_exists(path))
        return FALSE;

    g_autofree char *whom = others ? guest_refs_find_users_of_path(others, path) : NULL;
    return !whom;
}

static char *format_inode_key(const GuestRefs *refs, const char *path)
{
    const FileStamp *stamp = file_survey_stamp(refs->survey, path);
    if (stamp->error)
        return NULL;
    return g_strdup_printf("%" G_GUINT64_FORMAT ":%" G_GUINT64_FORMAT, stamp->device,
                           stamp->inode);
}

/* Resolves symlinks in the part of the path that exists. */
static char *resolve_symlinks(const char *path)
{
    g_autofree char *clean = g_canonicalize_filename(path, "/");
    g_autofree char *there = g_strdup(clean);
    g_autofree char *real = NULL;
    if (guest_refs_path_is_unresponsive(clean))
        return g_steal_pointer(&clean);

    while (!(real = realpath(there, NULL)) && strcmp(there, "/") != 0)
        text_replace_owned(&there, g_path_get_dirname(there));
    return g_build_filename(real ? real : "/", clean + strlen(there), NULL);
}

static void record_name(GuestRefs *refs, const char *name)
{
    list_table_add(refs->users[USE_NEEDED], name, refs->whom);
}

static void record_file(GuestRefs *refs, PathUse use, const char *path)
{
    if (!g_hash_table_contains(refs->users[USE_NEEDED], path))
        guest_index_depend_on_path(refs, path);

    g_autofree char *inode = format_inode_key(refs, path);
    list_table_add(refs->users[use], path, refs->whom);
    if (inode)
        list_table_add(refs->users[use], inode, refs->whom);
}

/* Records the path and all its parent directories except the root. */
static void record_path_and_parents_in_use(GuestRefs *refs, const char *path)
{
    g_autofree char *at = g_strdup(path);
    while (at[strspn(at, "/")]) {
        record_file(refs, USE_NEEDED, at);
        text_replace_owned(&at, g_path_get_dirname(at));
    }
}

gboolean guest_refs_is_volume_parent_missing(const char *path)
{
    /* Skip /dev paths and Ceph images (/POOL/IMAGE): their directory may be absent even though
     * the volume exists. */
    if (*path != '/' || g_str_has_prefix(path, "/dev/") ||
        strrchr(path, '/') == strchr(path + 1, '/') || guest_refs_path_is_unresponsive(path))
        return FALSE;
    g_autofree char *directory = g_path_get_dirname(path);
    return access(directory, F_OK) != 0 && errno == ENOENT &&
           volume_name_owner_vmid(path, NULL);
}

char *guest_refs_missing_volume_lookup_key(const char *path)
{
    g_autofree char *name = g_path_get_basename(path);
    return g_strconcat("missing:/", name, NULL);
}

void guest_refs_mark_path_in_use(GuestRefs *refs, const char *path)
{
    /* Each snapshot of a VM names its files again. */
    if (refs->whom && g_hash_table_lookup(refs->added, path) == refs->whom)
        return;

    g_hash_table_insert(refs->added, g_strdup(path), refs->whom);
    if (*path != '/') {
        if (*path)
            record_name(refs, path);
        return;
    }

    g_autofree char *clean = g_canonicalize_filename(path, "/");
    record_path_and_parents_in_use(refs, clean);

    /* Only now that the links have their stamps: one may change in between. */
    g_autofree char *resolved = resolve_symlinks(path);
    if (strcmp(clean, resolved) != 0)
        record_path_and_parents_in_use(refs, resolved);
    if (guest_refs_is_volume_parent_missing(clean)) {
        g_autofree char *key = guest_refs_missing_volume_lookup_key(clean);
        record_name(refs, key);
    }
}

void guest_refs_add_directory_tree(GuestRefs *refs, const char *path)
{
    guest_refs_mark_path_in_use(refs, path);
    if (*path != '/')
        return;
    g_autofree char *clean = g_canonicalize_filename(path, "/"),
                    *resolved = resolve_symlinks(path);
    record_file(refs, USE_TREE, clean);
    record_file(refs, USE_TREE, resolved);
}

void guest_refs_add_paths_from_text(GuestRefs *refs, const char *value)
{
    if (*value == '/') {
        guest_refs_mark_path_in_use(refs, value);
        return;
    }

    if (!strchr(value, '/'))
        return;

    g_auto(GStrv) words = g_strsplit_set(value, " \t\r\n,=:;\"'{}[]", -1);
    for (char **word = words; *word; word++)
        if (**word == '/' && (*word)[1])
            guest_refs_mark_path_in_use(refs, *word);
}

void guest_refs_add_bridge(GuestRefs *refs, const char *bridge)
{
    g_autofree char *key = g_strconcat(GUEST_REFS_BRIDGE, bridge, NULL);
    record_name(refs, key);
}

static void append_added_paths(GString *text, const GuestRefs *refs, GHashTable *seen)
{
    HASH_EACH (const char, whom, refs->added) {
        char *path = HASH_KEY(whom);
        if (!strchr(path, '\n') && g_hash_table_add(seen, path))
            g_string_append_printf(text, "%s\n", path);
    }
}

char *guest_refs_serialize_used_paths(const GuestRefs *refs)
{
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    GString *text = g_string_new(NULL);

    append_added_paths(text, refs, seen);
    PTR_EACH (const GuestRefs, entry, refs->entries)
        append_added_paths(text, entry, seen);
    return g_string_free(text, FALSE);
}

void guest_refs_deserialize_used_paths(GuestRefs *refs, const char *text)
{
    SPLIT_EACH (path, text, "\n")
        if (*path)
            guest_refs_mark_path_in_use(refs, path);
}

/* ---- finding ---- */

static void collect_from_table(GHashTable *table, const char *key, GPtrArray *found)
{
    if (g_hash_table_size(table) == 0)
        return;

    PTR_EACH (char, user, g_hash_table_lookup(table, key))
        if (!g_ptr_array_find(found, user, NULL))
            g_ptr_array_add(found, user);
}

static GHashTable *merge_entries(const GuestRefs *refs, PathUse use)
{
    GHashTable *merged = list_table_new();
    PTR_EACH (const GuestRefs, entry, refs->entries)
        HASH_EACH (const GPtrArray, users, entry->users[use])
            list_table_add(merged, HASH_KEY(users), entry->whom);
    return merged;
}

static void collect_users(const GuestRefs *refs, PathUse use, const char *key, GPtrArray *found)
{
    Shortcuts *shortcuts = refs->shortcuts;
    if (!shortcuts->users[use] && ++shortcuts->lookups > FEW_LOOKUPS)
        shortcuts->users[use] = merge_entries(refs, use);

    if (shortcuts->users[use]) {
        collect_from_table(shortcuts->users[use], key, found);
    } else {
        PTR_EACH (const GuestRefs, entry, refs->entries)
            collect_from_table(entry->users[use], key, found);
    }
    collect_from_table(refs->users[use], key, found);
}

static void collect_users_of_file(const GuestRefs *refs, PathUse use, const char *path,
                                  GPtrArray *found)
{
    g_autofree char *inode = format_inode_key(refs, path);
    collect_users(refs, use, path, found);
    if (inode)
        collect_users(refs, use, inode, found);
}

static gboolean have_same_raw_volume(const GuestRefs *refs, const char *one, const char *other)
{
    g_autofree char *first = ext4_layer_raw_volume_path(one);
    g_autofree char *second = ext4_layer_raw_volume_path(other);
    if (!first || !second)
        return FALSE;
    if (g_str_equal(first, second))
        return TRUE;

    g_autofree char *first_inode = format_inode_key(refs, first);
    g_autofree char *second_inode = format_inode_key(refs, second);
    return first_inode && g_strcmp0(first_inode, second_inode) == 0;
}

/* Finds what no comparison of files shows. A definition has a Ceph image as POOL/IMAGE, and an
 * ext4 volume has another path in each storage that shows its raw volume. */
static void collect_users_of_aliases(const GuestRefs *refs, const char *path, GPtrArray *found)
{
    collect_users(refs, USE_NEEDED, path + 1, found);
    if (!ext4_layer_is_container_mount(path))
        return;

    g_autoptr(GError) failure = NULL;
    g_autoptr(GPtrArray) namesakes = ext4_layer_list_namesakes(path, &failure);
    if (!namesakes) {
        /* The volume must not pass for unused. Interned, because found only borrows. */
        g_autofree char *doubt = g_strdup_printf("possibly a guest (%s)", failure->message);
        g_ptr_array_add(found, (gpointer)(guintptr)g_intern_string(doubt));
        return;
    }

    PTR_EACH (const char, namesake, namesakes) {
        const guint before = found->len;
        collect_users(refs, USE_NEEDED, namesake, found);
        if (found->len > before && !have_same_raw_volume(refs, path, namesake))
            g_ptr_array_set_size(found, (int)before);
    }
}

static void collect_users_of_path(const GuestRefs *refs, const char *path, GPtrArray *found)
{
    g_autofree char *clean = g_canonicalize_filename(path, "/");
    g_autofree char *at = resolve_symlinks(path);
    g_autofree char *base = g_path_get_basename(clean);
    collect_users(refs, USE_NEEDED, clean, found);
    collect_users_of_file(refs, USE_NEEDED, at, found);
    collect_users(refs, USE_NEEDED, base, found);
    collect_users_of_aliases(refs, clean, found);

    for (;;) {
        collect_users_of_file(refs, USE_TREE, at, found);
        if (!at[strspn(at, "/")])
            return;
        text_replace_owned(&at, g_path_get_dirname(at));
    }
}

static void collect_users_naming_path(const GuestRefs *refs, const char *path, GPtrArray *found)
{
    g_autofree char *resolved = resolve_symlinks(path);
    collect_users(refs, USE_NEEDED, path, found);
    collect_users(refs, USE_NEEDED, resolved, found);
    collect_users_of_aliases(refs, path, found);
}

static char *format_users(const GuestRefs *refs, const GPtrArray *found)
{
    if (found->len == 0)
        return NULL;

    GString *text = g_string_new(NULL);
    for (guint i = 0; i < found->len && i < NAMED_MAX; i++) {
        text_append_item(text, ", ", "%s", (const char *)found->pdata[i]);
        if (refs->node)
            g_string_append_printf(text, " on %s", refs->node);
    }
    if (found->len > NAMED_MAX)
        g_string_append_printf(text, " and %u more", found->len - NAMED_MAX);
    return g_string_free(text, FALSE);
}

char *guest_refs_find_users_of_path(const GuestRefs *refs, const char *path)
{
    g_autoptr(GPtrArray) found = g_ptr_array_new();
    if (*path == '/')
        collect_users_of_path(refs, path, found);
    else if (g_str_has_prefix(path, GUEST_REFS_NAMED "/"))
        collect_users_naming_path(refs, path + strlen(GUEST_REFS_NAMED), found);
    else
        collect_users(refs, USE_NEEDED, path, found);
    return format_users(refs, found);
}

static void collect_doubt(const GuestRefs *refs, const FileStamp *file, GPtrArray *found)
{
    if (refs->doubt)
        g_ptr_array_add(found, refs->doubt);
    else if (refs->image_doubt && file->type != S_IFDIR)
        g_ptr_array_add(found, refs->image_doubt);
}

char *guest_refs_find_possible_users(const GuestRefs *refs, const char *path)
{
    char *users = guest_refs_find_users_of_path(refs, path);
    if (users || *path != '/')
        return users;

    const FileStamp *file = file_survey_stamp(refs->survey, path);
    if (file->error == ENOENT)
        return NULL;

    g_autoptr(GPtrArray) found = g_ptr_array_new();
    PTR_EACH (const GuestRefs, entry, refs->entries)
        collect_doubt(entry, file, found);
    collect_doubt(refs, file, found);
    return format_users(refs, found);
}

/* ---- another node's directories ---- */

static gboolean directory_has_marker_file(const char *directory, const char *probe)
{
    g_autofree char *path = g_build_filename(directory, probe, NULL);
    struct stat status;
    return *directory == '/' && !guest_refs_path_is_unresponsive(directory) &&
           lstat(path, &status) == 0;
}

/* Returns Shortcuts.parents, or NULL if a directory cannot be listed. */
static GHashTable *list_examined_directories(const GuestRefs *refs)
{
    g_autoptr(GHashTable) parents = list_table_new();
    g_autoptr(GPtrArray) directories = file_survey_directories(refs->survey);

    PTR_EACH (char, directory, directories) {
        g_autoptr(GPtrArray) names = directory_list(directory, NULL);
        if (!names)
            return NULL;
        PTR_EACH (const char, name, names)
            list_table_add(parents, name, directory);
    }
    return g_steal_pointer(&parents);
}

/* Returns the directories that may have a file of that name; the paths are borrowed. */
static GPtrArray *list_possible_parents(const GuestRefs *refs, const char *name)
{
    if (!refs->shortcuts->parents)
        return file_survey_directories(refs->survey);

    GPtrArray *parents = g_hash_table_lookup(refs->shortcuts->parents, name);
    return parents ? g_ptr_array_ref(parents) : g_ptr_array_new();
}

/* Finds the directory with the probe at `rest`, such as /images/100, below a guest's tree. */
static char *find_probe_below_trees(const GuestRefs *refs, const char *rest, const char *probe)
{
    g_autofree char *first = g_strndup(rest + 1, strcspn(rest + 1, "/"));
    g_autoptr(GPtrArray) parents = list_possible_parents(refs, first);
    g_autoptr(GPtrArray) users = g_ptr_array_new();

    PTR_EACH (const char, parent, parents) {
        g_ptr_array_set_size(users, 0);
        collect_users(refs, USE_TREE, parent, users);
        if (users->len == 0)
            continue;

        g_autofree char *place = g_build_filename(parent, rest, NULL);
        if (directory_has_marker_file(place, probe))
            return g_steal_pointer(&place);
    }
    return NULL;
}

char *guest_refs_map_remote_dir_to_local(const GuestRefs *refs, const char *directory,
                                         const char *probe)
{
    if (directory_has_marker_file(directory, probe))
        return g_strdup(directory);
    if (++refs->shortcuts->probes == FEW_PROBES)
        refs->shortcuts->parents = list_examined_directories(refs);

    g_autoptr(GPtrArray) parents = list_possible_parents(refs, probe);
    PTR_EACH (const char, parent, parents)
        if (directory_has_marker_file(parent, probe))
            return g_strdup(parent);

    for (const char *rest = strchr(directory, '/'); rest; rest = strchr(rest + 1, '/')) {
        char *found = find_probe_below_trees(refs, rest, probe);
        if (found)
            return found;
    }
    return NULL;
}

/* ---- images that belong to no guest ---- */

typedef struct {
    GuestRefs *refs;
    GHashTable *inodes; /* set of the inode keys of the queried paths */
    int left;           /* how many more files may be examined */
} OverlaySearch;

static gboolean is_queried_or_missing(const OverlaySearch *search, const char *path)
{
    g_autofree char *inode = format_inode_key(search->refs, path);
    return !inode || g_hash_table_contains(search->inodes, inode);
}

static void record_if_overlay(const OverlaySearch *search, const char *path)
{
    g_auto(FileBacking) below = file_survey_backing(search->refs->survey, path, "qcow2");
    if (!below.path || *below.path != '/')
        return;
    if (is_queried_or_missing(search, path) || !is_queried_or_missing(search, below.path))
        return;

    g_autofree char *whom = guest_refs_find_users_of_path(search->refs, path);
    if (whom)
        return;

    g_autofree char *image = g_strdup_printf("the image %s", path);
    guest_refs_set_current_path_user(search->refs, image);
    guest_refs_mark_path_in_use(search->refs, below.path);
}

/* Searches a directory and its per-VM subdirectories. */
static gboolean search_overlays(OverlaySearch *search, const char *directory, GError **error)
{
    const gboolean has_folders = g_str_has_suffix(directory, "/images");
    g_autoptr(GPtrArray) names = file_survey_list(search->refs->survey, directory, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        if (search->left-- <= 0)
            break;

        g_autofree char *path = g_build_filename(directory, name, NULL);
        if (!has_folders || name[strspn(name, "0123456789")])
            record_if_overlay(search, path);
        else if (!search_overlays(search, path, error))
            return FALSE;
    }
    return TRUE;
}

gboolean guest_refs_record_overlays_of_paths(GuestRefs *refs, const GPtrArray *paths,
                                             GError **error)
{
    g_autoptr(GHashTable) inodes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    g_autoptr(GHashTable) places = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    PTR_EACH (const char, path, paths) {
        char *inode = *path == '/' ? format_inode_key(refs, path) : NULL;
        if (!inode)
            continue;

        g_hash_table_add(inodes, inode);
        if (file_survey_stamp(refs->survey, path)->type != S_IFREG)
            continue;

        char *directory = g_path_get_dirname(path);
        if (volume_name_get_vmid_from_dir(path))
            *strrchr(directory, '/') = '\0';
        g_hash_table_add(places, directory);
    }

    HASH_EACH (const char, directory, places) {
        OverlaySearch search = {.refs = refs, .inodes = inodes, .left = BESIDE_MAX};
        if (!search_overlays(&search, directory, error))
            return FALSE;
    }
    return TRUE;
}

/* ---- queries ---- */

static gboolean is_on_any_mount(const GPtrArray *mounts, const char *path)
{
    PTR_EACH (const Mount, mount, mounts)
        if (path_is_within(path, mount->path))
            return TRUE;
    return FALSE;
}

/* Like guest_refs_mark_path_in_use(), for a path without links. What is on a remote mount is
 * recorded only as text, so that a dead server holds up no work on other storages. */
static void mark_mount_path_in_use(GuestRefs *refs, const GPtrArray *remote, const char *path)
{
    g_autofree char *at = g_strdup(path);
    while (!g_str_equal(at, "/") && is_on_any_mount(remote, at)) {
        record_name(refs, at);
        text_replace_owned(&at, g_path_get_dirname(at));
    }

    guest_refs_mark_path_in_use(refs, at);
}

/* Returns what a remote mount shows (g_free). NFS has the directory in the source, and the
 * others have it in the root. */
static char *format_remote_place(const Mount *mount)
{
    g_autofree char *place = g_build_filename("/", mount->source, mount->root, NULL);
    return g_canonicalize_filename(place, "/");
}

/* Records where the other mounts of its file system have what `bind` shows. For a local mount,
 * the inode of its mount point does that. */
static void mark_origins_in_use(GuestRefs *refs, const GPtrArray *remote, const Mount *bind)
{
    g_autofree char *place = format_remote_place(bind);
    PTR_EACH (const Mount, other, remote) {
        if (other == bind || !g_str_equal(other->device, bind->device))
            continue;

        g_autofree char *top = format_remote_place(other);
        if (!path_is_within(place, top))
            continue;

        g_autofree char *origin = g_build_filename(other->path, place + strlen(top), NULL);
        mark_mount_path_in_use(refs, remote, origin);
    }
}

/* Records the mount points, since removing a tree would also empty file systems mounted in it.
 * A ZFS dataset at its default mount point (tank/x at /tank/x) is itself removed by name, so
 * only its parent directory is recorded. */
static gboolean add_mounts(GuestRefs *refs, GError **error)
{
    g_autoptr(GPtrArray) mounts = mounts_read(error);
    if (!mounts)
        return FALSE;

    g_autoptr(GPtrArray) remote = g_ptr_array_new();
    PTR_EACH (Mount, mount, mounts)
        if (mount->is_remote)
            g_ptr_array_add(remote, mount);

    guest_refs_set_current_path_user(refs, "a file system mounted there");
    PTR_EACH (const Mount, mount, remote)
        mark_origins_in_use(refs, remote, mount);

    PTR_EACH (const Mount, mount, mounts) {
        g_autofree char *above = g_path_get_dirname(mount->path);
        gboolean own =
            strcmp(mount->type, "zfs") == 0 && strcmp(mount->path + 1, mount->source) == 0;
        /* Container volumes are unmounted by their storage driver. */
        if (!ext4_layer_is_container_mount(mount->path))
            mark_mount_path_in_use(refs, remote, own ? above : mount->path);
    }
    return TRUE;
}

GuestRefs *guest_refs_collect_local_used_paths(const GuestSettings *settings, const char *node,
                                               GuestKind kind, const char *native,
                                               GError **error)
{
    g_autoptr(GuestRefs) refs = guest_refs_new_path_index(node);
    guest_refs_ignore_paths_of_guest(refs, kind, native);
    for (size_t i = 0; guest_drivers[i]; i++)
        if (!guest_drivers[i]->collect_paths_in_use(settings, refs, error))
            return NULL;
    if (!guest_replicas_mark_disks_in_use(refs, error))
        return NULL;
    if (!native)
        guest_index_expire();

    if (!add_mounts(refs, error))
        return NULL;
    return g_steal_pointer(&refs);
}

static GPtrArray *query_own_index(const GuestSettings *settings, const GuestRefsQuery *query,
                                  char *(*find)(const GuestRefs *, const char *),
                                  GError **error)
{
    g_autoptr(GuestRefs) refs =
        guest_refs_collect_local_used_paths(settings, NULL, query->kind, query->native, error);
    if (!refs)
        return NULL;
    if (!guest_refs_record_overlays_of_paths(refs, query->paths, error))
        return NULL;

    GPtrArray *answer = g_ptr_array_new_with_free_func(g_free);
    PTR_EACH (const char, path, query->paths)
        g_ptr_array_add(answer, find(refs, path));
    return answer;
}

static gboolean are_paths_utf8(const GPtrArray *paths)
{
    PTR_EACH (const char, path, paths)
        if (!g_utf8_validate(path, -1, NULL))
            return FALSE;
    return TRUE;
}

GPtrArray *guest_refs_query_local_users(const GuestSettings *settings,
                                        const GuestRefsQuery *query, GError **error)
{
    if (query->paths->len == 0)
        return g_ptr_array_new();

    if (settings->agent_socket && are_paths_utf8(query->paths)) {
        GPtrArray *users =
            guest_index_ask_agent(settings->agent_socket, query, AGENT_SECONDS, NULL);
        if (users)
            return users;
    }

    /* A task outlives its agent, and then reads the guests itself. */
    return query_own_index(settings, query, guest_refs_find_users_of_path, error);
}

gboolean guest_refs_find_local_users(const GuestSettings *settings, GuestKind kind,
                                     const char *native, const char *path, char **users,
                                     GError **error)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    g_ptr_array_add(paths, g_strdup(path));

    const GuestRefsQuery query = {.paths = paths, .kind = kind, .native = native};
    g_autoptr(GPtrArray) answer = guest_refs_query_local_users(settings, &query, error);
    if (!answer)
        return FALSE;

    *users = g_strdup(answer->pdata[0]);
    return TRUE;
}

GPtrArray *guest_refs_query_who_uses_paths(const GuestSettings *settings,
                                           const GuestRefsQuery *query, GError **error)
{
    if (!are_paths_utf8(query->paths))
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                              "cannot check whether the file is in use: its path is not UTF-8");

    if (!settings->needs)
        return query_own_index(settings, query, guest_refs_find_possible_users, error);

    g_autoptr(GPtrArray) answer = g_ptr_array_new_with_free_func(g_free);
    for (guint first = 0; first < query->paths->len; first += GUEST_REFS_PATHS_MAX) {
        g_autoptr(GPtrArray) paths = g_ptr_array_new();
        for (guint i = first; i < MIN(query->paths->len, first + GUEST_REFS_PATHS_MAX); i++)
            g_ptr_array_add(paths, query->paths->pdata[i]);

        GuestRefsQuery part = *query;
        part.paths = paths;
        GPtrArray *users = settings->needs->ask(&part, settings->needs->user, error);
        if (!users)
            return NULL;
        g_ptr_array_extend_and_steal(answer, users);
    }
    return g_steal_pointer(&answer);
}

gboolean guest_refs_check_paths_unused(const GuestSettings *settings,
                                       const GuestRefsQuery *query, GError **error)
{
    g_autoptr(GPtrArray) answer = guest_refs_query_who_uses_paths(settings, query, error);
    PTR_EACH (const char, users, answer)
        if (users)
            return wire_fail(error, WIRE_ERROR_BUSY, "%s is also used by %s",
                             (const char *)query->paths->pdata[EACH_INDEX(users)], users);
    return answer != NULL;
}
