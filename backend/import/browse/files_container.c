/* The files of a container's backup (files.h): one archive, or in older backups one for each
 * volume. */
#include "backend/backup/pxar/exclude.h"
#include "backend/backup/pxar/find.h"
#include "backend/backup/pxar/private.h"
#include "backend/backup/pxar/scan.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/formats/backup.h"
#include "backend/formats/vzdump/tar.h"
#include "backend/import/browse/search.h"

#include <string.h>
#include <sys/stat.h>

enum { LINKS_MAX = 40, PIECE = 1 << 20, NAMES_PER_CLOCK = 256 };

typedef struct {
    char *path; /* where it is mounted */
    BackupPxarReaders tree;
} Volume;

typedef struct {
    BackupBrowser base;
    const RestoreSource *source;
    GPtrArray *volumes; /* the root first */
    TarWriter tar;      /* used only for the container's UID and GID range */
    ChunkCache *cache;
} Files;

/* The result of a path lookup. */
typedef struct {
    Volume *volume; /* NULL: a synthetic parent directory of a mount point */
    ArchiveSpan span;
    gsize length; /* length of the file's path, with symlinks resolved */
} Node;

static void volume_free(gpointer data)
{
    Volume *volume = data;
    backup_pxar_readers_clear(&volume->tree);
    g_free(volume->path);
    g_free(volume);
}

/* ---- path lookup ---- */

static const ArchiveEntry *read_archive_entry_of_tree_node(const Node *node, GError **error)
{
    static const ArchiveEntry synthetic = {.mode = S_IFDIR | 0755};
    if (!node->volume)
        return &synthetic;
    return archive_reader_entry_at(node->volume->tree.reader, node->span.start, error);
}

static GArray *find_archived_entries_in_dir(const Node *node, const char *name, GError **error)
{
    if (!node->volume)
        return g_array_new(FALSE, FALSE, sizeof(ArchiveSpan));
    return archive_find_entries(node->volume->tree.metadata, node->span, name, error);
}

static Node volume_root_directory(Volume *volume, gsize length)
{
    return (Node){volume, {0, chunk_reader_size(volume->tree.metadata)}, length};
}

/* Looks up a directory entry by its full path. Also finds mount points that the archive lacks,
 * since LXC creates them only at the first start. */
static gboolean look_up_directory_entry(const Files *files, const Node *parent,
                                        const GString *path, Node *child, GError **error)
{
    const char *name = path->str + parent->length + 1;
    gboolean leads_to_mount = FALSE;
    for (guint i = 1; i < files->volumes->len; i++) {
        Volume *volume = files->volumes->pdata[i];
        leads_to_mount |= path_is_within(volume->path, path->str);
        if (g_str_equal(volume->path, path->str)) {
            *child = volume_root_directory(volume, path->len);
            return TRUE;
        }
    }

    g_autoptr(GArray) spans = find_archived_entries_in_dir(parent, name, error);
    ARRAY_EACH (const ArchiveSpan, span, spans) {
        *child = (Node){parent->volume, *span, path->len};
        const ArchiveEntry *entry = read_archive_entry_of_tree_node(child, error);
        if (!entry || g_strcmp0(entry->name, name) == 0)
            return entry != NULL;
    }

    *child = (Node){.length = path->len};
    if (!spans)
        return FALSE;
    if (!leads_to_mount)
        return backup_browser_fail_at_path(error, WIRE_ERROR_NOT_FOUND, path->str,
                                           "is not in the backup");
    return TRUE;
}

/* Resolves a path as the kernel does. real gets the path without symlinks; the root is "".
 * follow is for a link in the last component. */
static const ArchiveEntry *resolve_path(const Files *files, const char *path, gboolean follow,
                                        Node *node, GString *real, GError **error)
{
    g_autoptr(GArray) stack = g_array_new(FALSE, FALSE, sizeof(Node));
    g_autoptr(GString) rest = g_string_new(path);
    *node = volume_root_directory(files->volumes->pdata[0], 0);
    g_array_append_val(stack, *node);

    for (int links = 0;;) {
        *node = g_array_index(stack, Node, stack->len - 1);
        g_string_truncate(real, node->length);
        const ArchiveEntry *entry = read_archive_entry_of_tree_node(node, error);
        if (!entry)
            return NULL;

        if (!follow && !rest->str[strspn(rest->str, "/")])
            return entry;

        if (S_ISLNK(entry->mode) && stack->len > 1 && ++links <= LINKS_MAX) {
            g_string_prepend(g_string_prepend_c(rest, '/'), entry->target);
            g_array_set_size(stack, *entry->target == '/' ? 1 : stack->len - 1);
            continue;
        }

        g_string_erase(rest, 0, (gssize)strspn(rest->str, "/"));
        if (S_ISLNK(entry->mode) || (rest->len && !S_ISDIR(entry->mode))) {
            (void)backup_browser_fail_at_path(error, WIRE_ERROR_NOT_FOUND, real->str,
                                              S_ISLNK(entry->mode) ? "is a symbolic link loop"
                                                                   : "is not a directory");
            return NULL;
        }
        if (!rest->len)
            return entry;

        g_autofree char *name = g_strndup(rest->str, strcspn(rest->str, "/"));
        g_string_erase(rest, 0, (gssize)strlen(name));
        if (g_str_equal(name, "..")) {
            g_array_set_size(stack, MAX(stack->len - 1, 1));
        } else if (!g_str_equal(name, ".")) {
            Node child;
            g_string_append_printf(real, "/%s", name);
            if (!look_up_directory_entry(files, node, real, &child, error))
                return NULL;
            g_array_append_val(stack, child);
        }
    }
}

/* Warns of mounts and paths excluded from the backup, so that an empty directory or a missing
 * file does not mislead. */
static void warn_of_omitted_paths(const Files *files, const char *real, gboolean found,
                                  gboolean deep, const Job *job)
{
    const BackupInfo info =
        backup_info_from_manifest(backup_source_get_reader(files->source)->manifest);
    const char *path = *real ? real : "/";

    for (const GuestDiskSpec *disk = files->source->spec->disks; disk; disk = disk->next)
        if (disk->path && !restore_source_get_disk_file_name(files->source, disk) &&
            (path_is_within(path, disk->path) || (deep && path_is_within(disk->path, path))))
            job_warn(job, "what is mounted at %s is not in the backup", disk->path);

    STRINGS_EACH (pattern, info.excluded_paths)
        if (found ? exclude_may_match_below(pattern, path, deep)
                  : exclude_pattern_matches(pattern, path))
            job_warn(job, "paths that match %s were left out of the backup", pattern);
}

/* ---- listing ---- */

static guint32 map_id_to_container(const Files *files, guint32 id)
{
    return id - files->tar.first_id < files->tar.id_count ? id - files->tar.first_id : id;
}

static void add_archive_entry(const Files *files, BackupBrowserListing *listing,
                              const char *name, const ArchiveEntry *entry)
{
    backup_browser_listing_add(listing, &(BackupFile){name, entry->target, entry->mode,
                                                      entry->size, entry->modified.tv_sec,
                                                      map_id_to_container(files, entry->uid),
                                                      map_id_to_container(files, entry->gid)});
}

/* Returns the names in a directory that lead to mount points but are not in its archive. */
static GPtrArray *find_missing_mount_dirs(const Files *files, const Node *node,
                                          const GString *real)
{
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 1; i < files->volumes->len; i++) {
        const char *path = ((const Volume *)files->volumes->pdata[i])->path;
        if (!g_str_has_prefix(path, real->str) || path[real->len] != '/')
            continue;

        path += real->len + 1;
        g_autofree char *name = g_strndup(path, strcspn(path, "/"));
        g_autoptr(GArray) spans = find_archived_entries_in_dir(node, name, NULL);
        if (spans && !spans->len &&
            !g_ptr_array_find_with_equal_func(names, name, g_str_equal, NULL))
            g_ptr_array_add(names, g_steal_pointer(&name));
    }
    return names;
}

static gboolean list_directory(const Files *files, const Node *node, const GString *real,
                               BackupBrowserListing *listing, GError **error)
{
    g_autoptr(GArray) spans = find_archived_entries_in_dir(node, NULL, error);
    if (!spans)
        return FALSE;

    g_autoptr(GPtrArray) missing = find_missing_mount_dirs(files, node, real);
    listing->total = spans->len + missing->len;
    for (guint64 i = listing->from;
         i < listing->total && !backup_browser_listing_is_full(listing); i++) {
        const Node child = i < spans->len
                               ? (Node){node->volume, g_array_index(spans, ArchiveSpan, i)}
                               : (Node){0};
        const ArchiveEntry *entry = read_archive_entry_of_tree_node(&child, error);
        if (!entry)
            return FALSE;
        add_archive_entry(files, listing,
                          child.volume ? entry->name : missing->pdata[i - spans->len], entry);
    }
    return TRUE;
}

static gboolean list_path_in_backup(BackupBrowser *base, const char *path,
                                    BackupBrowserListing *listing, const Job *job,
                                    GError **error)
{
    const Files *files = (Files *)base;
    g_autoptr(GString) real = g_string_new(NULL);
    Node node;

    const ArchiveEntry *entry = resolve_path(files, path, TRUE, &node, real, error);
    if (!entry || S_ISDIR(entry->mode))
        warn_of_omitted_paths(files, real->str, entry != NULL, FALSE, job);
    if (!entry)
        return FALSE;

    listing->directory = S_ISDIR(entry->mode);
    if (listing->directory)
        return list_directory(files, &node, real, listing, error);

    listing->total = 1;
    add_archive_entry(files, listing, entry->name, entry);
    return TRUE;
}

static gboolean stat_path_in_backup(BackupBrowser *base, const char *path,
                                    BackupBrowserListing *listing, const Job *job,
                                    GError **error)
{
    const Files *files = (Files *)base;
    g_autoptr(GString) real = g_string_new(NULL);
    Node node;

    const ArchiveEntry *entry = resolve_path(files, path, FALSE, &node, real, error);
    if (!entry) {
        warn_of_omitted_paths(files, real->str, FALSE, FALSE, job);
        return FALSE;
    }

    g_autofree char *name = g_path_get_basename(path);
    add_archive_entry(files, listing, name, entry);
    return TRUE;
}

/* ---- searching ---- */

static gboolean add_if_matching(const Files *files, const Volume *volume, const char *inside,
                                guint64 start, FileSearch *search, GError **error)
{
    g_autofree char *joined = volume->path[1] ? g_strconcat(volume->path, inside, NULL) : NULL;
    const char *path = joined ? joined : inside;
    if (!file_search_matches(search, path))
        return TRUE;

    const ArchiveEntry *entry = archive_reader_entry_at(volume->tree.reader, start, error);
    if (!entry)
        return FALSE;

    add_archive_entry(files, search->listing, path, entry);
    return TRUE;
}

static gboolean search_volume(const Files *files, guint index, FileSearch *search,
                              GError **error)
{
    const Volume *volume = files->volumes->pdata[index];
    const gboolean resumes = index == search->part;
    g_autoptr(GString) path = g_string_new(resumes ? search->path : "");
    ArchiveScan scan = {volume->tree.metadata, resumes ? search->offset : 0, path, path->len};

    /* A single stream has the content too, of which most is skipped. */
    if (volume->tree.payload)
        chunk_reader_read_ahead(scan.metadata, scan.position, G_MAXUINT64);
    const guint stride = volume->tree.payload ? NAMES_PER_CLOCK : 1;

    for (guint count = 1; count % stride || count == 1 || !file_search_must_pause(search);
         count++) {
        guint64 start = 0;
        if (!archive_scan_next(&scan, &start, error))
            return FALSE;
        if (!start)
            return TRUE;

        if (!add_if_matching(files, volume, path->str, start, search, error))
            return FALSE;
    }

    file_search_pause(search, index, scan.position,
                      g_string_truncate(path, scan.directory)->str);
    search->percent = (int)(scan.position * 100 / chunk_reader_size(scan.metadata));
    return TRUE;
}

static gboolean find_in_backup(BackupBrowser *base, FileSearch *search, GError **error)
{
    const Files *files = (Files *)base;
    for (guint64 i = search->part; i < files->volumes->len && !search->next; i++)
        if (!search_volume(files, (guint)i, search, error))
            return FALSE;
    return TRUE;
}

/* ---- reading ---- */

static gboolean extract_file(const Node *node, guint64 size, const BackupBrowserOutput *output,
                             GError **error)
{
    g_autofree guint8 *piece = g_malloc(PIECE);
    archive_reader_read_content_ahead(node->volume->tree.reader);
    for (guint64 offset = 0; offset < size; offset += PIECE) {
        const size_t length = MIN(size - offset, PIECE);
        if (!archive_reader_read_content(node->volume->tree.reader, offset, piece, length,
                                         error) ||
            !output->write(output->user, piece, length, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean extract_directory(const Files *files, const Node *node, const GString *real,
                                  const TarWriter *tar, GError **error)
{
    if (node->volume) {
        const char *inside = real->str + MIN(strlen(node->volume->path), real->len);
        archive_reader_set_root_directory(node->volume->tree.reader, node->span.start,
                                          inside + (*inside == '/'));
        if (!tar_write_tree(tar, node->volume->tree.reader, "/", error))
            return FALSE;
    }

    for (guint i = 1; i < files->volumes->len; i++) {
        const Volume *volume = files->volumes->pdata[i];
        if (!g_str_has_prefix(volume->path, real->str) || volume->path[real->len] != '/')
            continue;
        archive_reader_set_root_directory(volume->tree.reader, 0, "");
        if (!tar_write_tree(tar, volume->tree.reader, volume->path + real->len, error))
            return FALSE;
    }

    return tar_write_end(tar, error);
}

static gboolean extract_from_backup(BackupBrowser *base, const char *path,
                                    const BackupBrowserOutput *output, const Job *job,
                                    GError **error)
{
    const Files *files = (Files *)base;
    g_autoptr(GString) real = g_string_new(NULL);
    const TarWriter tar = {output->write,       output->user, files->tar.first_id,
                           files->tar.id_count, job,          output->no_sparse};
    Node node;

    const ArchiveEntry *entry = resolve_path(files, path, !output->as_tar, &node, real, error);
    if (!entry || S_ISDIR(entry->mode))
        warn_of_omitted_paths(files, real->str, entry != NULL, entry != NULL, job);
    if (!entry || !backup_browser_check_extractable(path, entry->mode, output, error))
        return FALSE;

    if (S_ISDIR(entry->mode))
        return extract_directory(files, &node, real, &tar, error);
    if (!output->as_tar)
        return extract_file(&node, entry->size, output, error);

    ArchiveReader *reader = node.volume->tree.reader;
    archive_reader_read_content_ahead(reader);
    if (!tar_write_entry(&tar, reader, "./" BROWSER_TAR_MEMBER, entry, error))
        return FALSE;
    return tar_write_end(&tar, error);
}

/* ---- opening and closing ---- */

static void close_files(BackupBrowser *base)
{
    g_ptr_array_unref(((Files *)base)->volumes);
    g_free(base);
}

static gboolean add_volume(Files *files, const GuestDiskSpec *disk, GError **error)
{
    Volume *volume = g_new0(Volume, 1);
    g_ptr_array_add(files->volumes, volume);
    volume->path = g_canonicalize_filename(disk->path, "/");

    if (!backup_source_open_pxar_readers(files->source, disk, &volume->tree, error))
        return FALSE;

    chunk_reader_set_cache(volume->tree.metadata, files->cache);
    if (volume->tree.payload)
        chunk_reader_set_cache(volume->tree.payload, files->cache);
    archive_reader_defer_payload_checks(volume->tree.reader);
    return TRUE;
}

BackupBrowser *backup_browser_open_container(const RestoreSource *source, ChunkCache *cache,
                                             GError **error)
{
    static const BackupBrowserOps operations = {list_path_in_backup, stat_path_in_backup,
                                                find_in_backup, extract_from_backup,
                                                close_files};

    const GuestSpec *spec = source->spec;
    const GuestDiskSpec *root = spec->disks;
    while (root && g_strcmp0(root->path, "/") != 0)
        root = root->next;
    if (!root || !restore_source_get_disk_file_name(source, root))
        return wire_fail_null(error, WIRE_ERROR_PARSE, "backup %s has no root file system",
                              source->name);

    Files *files = g_new(Files, 1);
    *files = (Files){
        {&operations}, source, g_ptr_array_new_with_free_func(volume_free), .cache = cache};
    g_autoptr(BackupBrowser) base = &files->base;
    if (!add_volume(files, root, error))
        return NULL;
    backup_source_set_tar_uid_range(source, &files->tar);
    if (backup_source_is_single_archive(source))
        return g_steal_pointer(&base);

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk != root && disk->path && restore_source_get_disk_file_name(source, disk) &&
            !add_volume(files, disk, error))
            return NULL;
    return g_steal_pointer(&base);
}
