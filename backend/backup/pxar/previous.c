#include "backend/backup/pxar/previous.h"

#include "backend/backup/pxar/tree.h"
#include "backend/base/io.h"

#include <linux/magic.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

/* An unchanged file of at least this many bytes always reuses the previous backup's chunks,
 * even if the rest of its first and last chunk is obsolete data. */
static const guint64 LARGE = 64u << 20;

struct PreviousArchive {
    ChunkReader *metadata, *payload, *stamps;
    guint64 files; /* number of regular files seen so far, including the current entry */
    ArchiveReader *reader;
    ArchiveEvent event;
    const ArchiveEntry *entry;
};

/* A damaged archive is treated as ended, so the remaining files are read from disk. */
void previous_archive_read_next_entry(PreviousArchive *walk)
{
    if (walk->event != ARCHIVE_END &&
        !archive_reader_next(walk->reader, &walk->event, &walk->entry, NULL))
        walk->event = ARCHIVE_END;
    if (walk->event == ARCHIVE_ENTRY && S_ISREG(walk->entry->mode))
        walk->files++;
}

PreviousArchive *previous_archive_new(const Archive *previous)
{
    if (!previous)
        return NULL;

    PreviousArchive *walk = g_new0(PreviousArchive, 1);
    walk->metadata = chunk_reader_new(previous->session, previous->metadata);
    walk->payload = chunk_reader_new(previous->session, previous->payload);
    walk->stamps = chunk_reader_new(previous->session, previous->stamps);
    walk->reader = archive_reader_new(walk->metadata, walk->payload);

    /* Checking the payload up front would read the whole previous backup. */
    archive_reader_defer_payload_checks(walk->reader);
    previous_archive_read_next_entry(walk);
    return walk;
}

void previous_archive_free(PreviousArchive *walk)
{
    if (!walk)
        return;

    archive_reader_free(walk->reader);
    chunk_reader_free(walk->metadata);
    chunk_reader_free(walk->payload);
    chunk_reader_free(walk->stamps);
    g_free(walk);
}

const ArchiveEntry *previous_archive_seek_entry(PreviousArchive *walk, guint depth,
                                                const char *name)
{
    for (; walk->event != ARCHIVE_END; previous_archive_read_next_entry(walk)) {
        if (walk->entry->depth != depth)
            continue;
        if (walk->event == ARCHIVE_LEAVE)
            return NULL;
        int order = strcmp(walk->entry->name, name);
        if (order >= 0)
            return order == 0 ? walk->entry : NULL;
    }
    return NULL;
}

void previous_archive_leave_directory(PreviousArchive *walk, guint depth)
{
    while (walk->event != ARCHIVE_END &&
           (walk->event != ARCHIVE_LEAVE || walk->entry->depth != depth))
        previous_archive_read_next_entry(walk);
    previous_archive_read_next_entry(walk);
}

/* ---- detecting unchanged files ---- */

guint64 archive_get_fsid_of_directory(int directory)
{
    struct statfs status;
    guint64 volume = 0;
    G_STATIC_ASSERT(sizeof status.f_fsid == sizeof volume);
    if (fstatfs(directory, &status) == 0)
        memcpy(&volume, &status.f_fsid, sizeof volume);
    return volume;
}

/* Returns whether the file system's ctime is reliable. Others have no ctime (FAT), do no
 * writeback (tmpfs) or give no guarantees (FUSE). */
static gboolean has_reliable_ctime(int directory)
{
    static const guint32 ZFS_MAGIC = 0x2fc12fc1, CEPH_MAGIC = 0x00c36400;
    const guint32 known[] = {EXT4_SUPER_MAGIC, XFS_SUPER_MAGIC, BTRFS_SUPER_MAGIC, ZFS_MAGIC,
                             F2FS_SUPER_MAGIC, NFS_SUPER_MAGIC, CEPH_MAGIC};
    struct statfs status;
    if (fstatfs(directory, &status) != 0)
        return FALSE;
    for (size_t i = 0; i < G_N_ELEMENTS(known); i++)
        if ((guint32)status.f_type == known[i])
            return TRUE;
    return FALSE;
}

gint64 archive_flush_dirty_pages(int directory)
{
    /* File timestamps lag the clock by a tick, and may be truncated to whole seconds. */
    const gint64 margin = 1100000;
    gint64 now = g_get_real_time();
    return has_reliable_ctime(directory) && syncfs(directory) == 0 ? now - margin : 0;
}

FileStamp file_change_stamp_from_stat(const struct stat *status, guint64 volume, dev_t device)
{
    guint64 changed =
        (guint64)status->st_ctim.tv_sec * 1000000000 + (guint64)status->st_ctim.tv_nsec;
    /* A file bind-mounted from another device gets no stamp, so every backup reads it. */
    if (status->st_dev != device)
        return (FileStamp){0};
    return (FileStamp){GUINT64_TO_LE(volume), GUINT64_TO_LE(status->st_ino),
                       GUINT64_TO_LE(changed)};
}

gboolean is_unchanged_since_last_backup(PreviousArchive *walk, const struct stat *status,
                                        const FileStamp *stamp)
{
    const ArchiveEntry *entry = walk->entry;
    if (!stamp->changed || !S_ISREG(status->st_mode) || !S_ISREG(entry->mode))
        return FALSE;
    if (entry->size != (guint64)status->st_size ||
        entry->modified.tv_sec != status->st_mtim.tv_sec ||
        entry->modified.tv_nsec != status->st_mtim.tv_nsec)
        return FALSE;

    FileStamp old;
    if (!chunk_reader_read(walk->stamps, walk->files * sizeof old, &old, sizeof old, NULL))
        return FALSE;
    return memcmp(&old, stamp, sizeof old) == 0;
}

/* ---- finding the chunks that are still in use ---- */

typedef struct {
    const ArchiveSource *source;
    PreviousArchive *walk;
    GString *path;
    guint64 *used; /* bytes still in use in each chunk of the previous backup's file data */
} LiveChunkScan;

static void count_reused_bytes_per_chunk(const LiveChunkScan *scan, const ArchiveEntry *entry)
{
    const BackupIndex *payload = scan->source->previous->payload;
    guint64 start = entry->content - ITEM_HEAD, end = entry->content + entry->size;
    for (guint i = backup_index_find_chunk(payload, start);
         i < payload->count && backup_index_chunk_offset(payload, i) < end; i++) {
        guint64 from = backup_index_chunk_offset(payload, i);
        guint64 length = backup_index_chunk_length(payload, i);
        scan->used[i] +=
            entry->size >= LARGE ? length : MIN(end, from + length) - MAX(start, from);
    }
}

static void scan_directory(const LiveChunkScan *scan, int directory, dev_t device,
                           guint64 volume, guint depth);

static void scan_volume_for_reuse(const LiveChunkScan *scan, const ArchiveVolume *volume,
                                  guint depth)
{
    struct stat status;
    if (fstat(volume->directory, &status) == 0)
        scan_directory(scan, volume->directory, status.st_dev, volume->volume, depth);
}

/* Scans for reusable chunks below an entry that was a directory in the last backup. */
static void scan_subdirectory(const LiveChunkScan *scan, int parent, const char *name,
                              dev_t device, guint64 volume, guint depth)
{
    struct stat status;
    gboolean leads;
    const ArchiveVolume *mounted =
        file_tree_find_volume_mounted_at(scan->source, scan->path->str, &leads);
    g_auto(Descriptor) inner = mounted ? -1 : file_tree_open_directory(parent, name);

    previous_archive_read_next_entry(scan->walk);
    if (mounted)
        scan_volume_for_reuse(scan, mounted, depth);
    else if (inner >= 0 && fstat(inner, &status) == 0 &&
             !file_tree_is_mount_point(inner, &status, device))
        scan_directory(scan, inner, status.st_dev,
                       status.st_dev == device ? volume : archive_get_fsid_of_directory(inner),
                       depth);
    else if (leads)
        scan_directory(scan, -1, device, volume, depth);

    previous_archive_leave_directory(scan->walk, depth);
}

static void scan_directory(const LiveChunkScan *scan, int directory, dev_t device,
                           guint64 volume, guint depth)
{
    struct stat status;
    const gsize length = scan->path->len;
    g_autoptr(GPtrArray) names =
        file_tree_list_entries_and_mounts(scan->source, scan->path->str, directory);
    PTR_EACH (const char, name, names) {
        const ArchiveEntry *entry = previous_archive_seek_entry(scan->walk, depth, name);
        if (entry && S_ISDIR(entry->mode)) {
            g_string_append_printf(scan->path, "%s%s", length ? "/" : "", name);
            scan_subdirectory(scan, directory, name, device, volume, depth + 1);
            g_string_truncate(scan->path, length);
        } else if (entry && fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) == 0) {
            const FileStamp stamp = file_change_stamp_from_stat(&status, volume, device);
            if (is_unchanged_since_last_backup(scan->walk, &status, &stamp))
                count_reused_bytes_per_chunk(scan, entry);
        }
    }
}

gboolean *previous_archive_find_reusable_chunks(const ArchiveSource *source)
{
    const BackupIndex *payload = source->previous->payload;
    g_autofree guint64 *used = g_new0(guint64, payload->count);
    g_autoptr(PreviousArchive) walk = previous_archive_new(source->previous);
    g_autoptr(GString) path = g_string_new(NULL);
    const LiveChunkScan scan = {source, walk, path, used};

    previous_archive_read_next_entry(walk);
    if (!source->use_all)
        scan_volume_for_reuse(&scan, source->volumes, 1);

    gboolean *worth = g_new0(gboolean, payload->count + 1);
    for (guint i = 0; i < payload->count; i++)
        worth[i] = source->use_all || 2 * used[i] >= backup_index_chunk_length(payload, i);
    return worth;
}
