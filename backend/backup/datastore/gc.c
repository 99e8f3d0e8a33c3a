/* Garbage collection: frees the chunks that no backup references.
 *
 * The exclusive lock keeps out all readers and writers, so a chunk that no index references is
 * garbage at once, and a backup without a manifest is a leftover of a crash.
 *
 * Mark: all indexes in the datastore are read, and each of their chunks sets a bit chosen by a
 * part of its digest; the part is picked at random for each run. Sweep: chunks whose bit is
 * clear are deleted. A few unreferenced chunks survive by collision; the next run, with other
 * bits, finds them. So memory use is constant for any store size, and no clock is relied on.
 *
 * An unreadable index aborts the run before anything is deleted, as its chunks are unknown. */
#include "backend/backup/backup.h"
#include "backend/backup/datastore/private.h"
#include "backend/backup/pxar/tree.h"
#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define GC_DUE ".gc-due"

enum { URGENT_FREE_PERCENT = 10 };
enum { BITS = 29, DIGEST_OFFSETS = 28, DEPTH_MAX = 24, FOLDERS = 65536 };

typedef struct {
    const Datastore *store;
    const Job *job;
    guint8 *bits;
    guint digest_offset; /* offset of the digest bytes that give a chunk's index in `bits` */
    CollectStats stats;
    guint refused; /* indexes that Proxmox Backup Server refuses */
} GcState;

static gboolean server_refuses_index(const BackupIndex *index)
{
    return index->fixed && index->chunk_size != CHUNK_SIZE;
}

static guint32 bit_index_for_digest(const GcState *gc, const ChunkDigest *digest)
{
    return (guint32)bytes_get_le(digest->bytes + gc->digest_offset, 4) >> (32 - BITS);
}

static gboolean is_chunk_marked_in_use(const GcState *gc, const ChunkDigest *digest)
{
    guint32 bit = bit_index_for_digest(gc, digest);
    return (gc->bits[bit / 8] >> bit % 8 & 1) != 0;
}

/* ---- garbage collection: mark ---- */

static gboolean mark_chunks_of_index(GcState *gc, int directory, const char *name,
                                     GError **error)
{
    g_autoptr(GBytes) bytes = datastore_file_read(directory, name, INDEX_FILE_MAX, error);
    if (!bytes)
        return FALSE;
    g_autoptr(BackupIndex) index =
        backup_index_parse(g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes), error);
    if (!index)
        return FALSE;

    gc->refused += server_refuses_index(index);
    for (guint i = 0; i < index->count; i++) {
        guint32 bit = bit_index_for_digest(gc, backup_index_digest_at(index, i));
        gc->bits[bit / 8] |= (guint8)(1u << bit % 8);
    }
    return TRUE;
}

static gboolean mark_chunks_in_directory(GcState *gc, const char *path, guint depth,
                                         GError **error)
{
    struct stat status;
    if (depth > DEPTH_MAX)
        return wire_fail(
            error, WIRE_ERROR_STORAGE,
            "%s is nested too deeply, so nothing is cleaned up in the backup store", path);

    int directory = file_tree_open_directory(gc->store->directory, path);
    DIR *stream = directory < 0 ? NULL : fdopendir(directory);
    if (!stream) {
        wire_error_set_errno(error, WIRE_ERROR_STORAGE,
                             "cannot read %s, so nothing is cleaned up in the backup store",
                             path);
        io_close(&directory);
        return FALSE;
    }

    gboolean ok = TRUE;
    const struct dirent *entry;
    while (ok && (errno = 0, entry = readdir(stream)) != NULL) {
        const char *name = entry->d_name;
        if (*name == '.')
            continue;
        if (fstatat(directory, name, &status, AT_SYMLINK_NOFOLLOW) != 0) {
            if (errno != ENOENT)
                break;
            continue;
        }

        g_autofree char *below = g_build_filename(path, name, NULL);
        /* Symlinks are not followed but may lead to backups, so one aborts garbage
         * collection. */
        if (S_ISDIR(status.st_mode) || S_ISLNK(status.st_mode))
            ok = mark_chunks_in_directory(gc, below, depth + 1, error);
        else if (g_str_has_suffix(name, ".fidx") || g_str_has_suffix(name, ".didx"))
            ok = mark_chunks_of_index(gc, directory, name, error);
        if (!ok && S_ISREG(status.st_mode))
            g_prefix_error(error,
                           "nothing is cleaned up, since %s can't be read (delete that "
                           "backup if it is lost): ",
                           below);
    }
    if (ok && errno != 0)
        ok = wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be read", path);

    (void)closedir(stream);
    return ok;
}

/* ---- garbage collection: sweep ---- */

/* Returns whether a chunk file, or a .tmp_ or .bad file named after a chunk, can be deleted. */
static gboolean is_garbage_chunk_file(const GcState *gc, int folder, const char *name)
{
    ChunkDigest digest;
    if (strlen(name) < CHUNK_DIGEST_TEXT - 1 || !chunk_digest_from_hex(name, &digest))
        return FALSE;

    const char *rest = name + CHUNK_DIGEST_TEXT - 1;
    if (!*rest)
        return !is_chunk_marked_in_use(gc, &digest);
    if (g_str_has_prefix(rest, ".tmp_"))
        return TRUE;

    /* A damaged chunk can be deleted once it has been replaced. */
    g_autofree char *good = g_strndup(name, CHUNK_DIGEST_TEXT - 1);
    return g_str_has_suffix(rest, ".bad") &&
           (!is_chunk_marked_in_use(gc, &digest) || faccessat(folder, good, F_OK, 0) == 0);
}

static void sweep_chunk_directory(GcState *gc, int folder)
{
    struct stat status;
    const struct dirent *entry;
    DIR *stream = fdopendir(folder);
    while (stream && (entry = readdir(stream)) != NULL) {
        if (*entry->d_name == '.' ||
            fstatat(folder, entry->d_name, &status, AT_SYMLINK_NOFOLLOW) != 0)
            continue;

        guint64 bytes = (guint64)status.st_blocks * 512;
        if (!is_garbage_chunk_file(gc, folder, entry->d_name)) {
            gc->stats.chunks++;
            gc->stats.bytes += bytes;
        } else if (unlinkat(folder, entry->d_name, 0) == 0) {
            gc->stats.removed++;
            gc->stats.freed += bytes;
        }
    }

    if (stream)
        (void)closedir(stream);
    else
        (void)close(folder);
}

static gboolean sweep_chunks(GcState *gc, GError **error)
{
    g_autoptr(GPtrArray) names = datastore_list_chunk_directories(gc->store, error);
    if (!names)
        return FALSE;

    for (guint i = 0; i < names->len; i++) {
        if (i % 256 == 0) {
            job_report_progress(gc->job, 10 + 90.0 * i / names->len, "deleting unused chunks");
            if (!job_may_continue(gc->job, error))
                return FALSE;
        }

        int folder = file_tree_open_directory(gc->store->chunks, names->pdata[i]);
        if (folder >= 0)
            sweep_chunk_directory(gc, folder);
    }
    return TRUE;
}

static guint remove_unfinished_backups(BackupStore *store)
{
    g_autoptr(GPtrArray) all = backup_list(store, NULL, NULL);
    guint removed = 0;
    PTR_EACH (const Backup, backup, all)
        removed += !backup->manifest && !backup->problem &&
                   backup_remove_if_unfinished(store, backup->name);
    return removed;
}

/* Creates all chunk directories, which Proxmox Backup Server requires before it adopts a
 * datastore. Gantry otherwise creates them on demand, as creating them all is slow. The
 * server also insists on these exact modes; the backups' own directories stay private. */
static gboolean create_chunk_directories(const Datastore *store, GError **error)
{
    char name[5];
    for (unsigned i = 0; i < FOLDERS; i++) {
        g_snprintf(name, sizeof name, "%04x", i);
        if (!datastore_make_folder(store, store->chunks, name, 0750) ||
            fchmodat(store->chunks, name, 0750, AT_SYMLINK_NOFOLLOW) != 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                                   "cannot create the chunk directories in %s",
                                   store->base.label);
    }
    return (fchmod(store->chunks, 0750) == 0 &&
            fchmodat(store->directory, ".lock", 0644, AT_SYMLINK_NOFOLLOW) == 0 &&
            fchmod(store->directory, 0755) == 0) ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the permissions of %s",
                           store->base.label);
}

gboolean datastore_gc(BackupStore *base, CollectOptions options, const Job *job,
                      CollectStats *stats, GError **error)
{
    const Datastore *store = store_as_datastore(base);
    g_auto(Descriptor) lock = datastore_lock(store, TRUE, options.wait, job, error);
    if (lock < 0)
        return FALSE;

    g_autofree guint8 *bits = g_malloc0((1u << BITS) / 8);
    GcState gc = {store, job, bits, (guint)g_random_int_range(0, DIGEST_OFFSETS + 1)};
    job_report_progress(job, 0, "finding the chunks in use");
    gc.stats.unfinished = remove_unfinished_backups(base);

    /* Removed first, so that a collection that cannot succeed does not delay every backup. */
    (void)unlinkat(store->directory, GC_DUE, 0);

    if (options.complete && !create_chunk_directories(store, error))
        return FALSE;
    if (!mark_chunks_in_directory(&gc, ".", 0, error))
        return FALSE;
    if (!sweep_chunks(&gc, error))
        return FALSE;

    if (options.complete && gc.refused > 0)
        job_fall_short(job,
                       "%s has disks in chunks of 1 MiB (%u in all backups). Proxmox Backup "
                       "Server cannot read them, nor collect garbage beside them: back those "
                       "VMs up with --chunk-size 4M, and delete their earlier backups",
                       base->label, gc.refused);

    *stats = gc.stats;
    return TRUE;
}

/* A disk without room for the flag needs none: see datastore_needs_gc(). */
void datastore_request_gc(const Datastore *store)
{
    g_auto(Descriptor) flag =
        openat(store->directory, GC_DUE, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);
    if (flag >= 0)
        datastore_chown_file(store, flag);
}

gboolean datastore_needs_gc(BackupStore *base, gboolean urgent)
{
    const Datastore *store = store_as_datastore(base);
    if (!datastore_check_free_space(store, CHUNK_SIZE, NULL))
        return TRUE;
    if (faccessat(store->directory, GC_DUE, F_OK, AT_SYMLINK_NOFOLLOW) != 0)
        return FALSE;
    if (!urgent)
        return TRUE;

    struct statvfs status;
    if (fstatvfs(store->directory, &status) != 0)
        return FALSE;
    return status.f_bavail * 100 < status.f_blocks * URGENT_FREE_PERCENT;
}
