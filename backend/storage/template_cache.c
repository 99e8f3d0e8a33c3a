#include "backend/storage/template_cache.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/wait.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/tool.h"
#include "backend/storage/tree/snapshot.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LOCKS "/run/gantry-locks"
#define NOTES "/var/lib/gantry/template-caches" /* an empty file each; its time is the note */

#define GIB ((guint64)1 << 30)

enum { LABEL_MAX = 32, UNUSED_SECONDS = 7 * 86400, WAIT_SECONDS = 86400, PAUSE_US = 20000 };

/* ---- names ---- */

/* Returns the cache's file in that directory (g_free). */
static char *build_state_path(const char *directory, const char *storage, const char *volume)
{
    g_autofree char *name = g_path_get_basename(volume);
    return g_strdup_printf("%s/%s:%s", directory, storage, name);
}

gboolean template_cache_is_name(const char *volume)
{
    if (!strstr(volume, TEMPLATE_CACHE_PREFIX))
        return FALSE;
    return g_regex_match_simple("(^|[:/])" TEMPLATE_CACHE_PATTERN "$", volume, G_REGEX_RAW, 0);
}

/* Returns "debian-13" for /srv/debian-13.tar.zst (g_free). */
static char *build_label(const char *template)
{
    g_autofree char *file = g_path_get_basename(template);
    const char *ending = strstr(file + 1, ".tar");
    const size_t length = ending ? (size_t)(ending - file) : strlen(file);

    char *label = g_ascii_strdown(file, (gssize)MIN(length, LABEL_MAX));
    return g_strcanon(label, G_CSET_a_2_z G_CSET_DIGITS, '-');
}

static guint64 get_volume_size(const VolumeSpec *spec)
{
    return ext4_layer_choose_volume_size(spec->size, 0);
}

/* An ext4 can grow but not shrink, and one that has grown a lot has too small a journal. So a
 * template has a cache for each power of two, up to one that has ample room. Returns 0 if the
 * volume is smaller than all of them, or may hold what its cache would not. */
static guint64 choose_filesystem_size(const VolumeSpec *spec, guint64 expected)
{
    const guint64 wanted = get_volume_size(spec);
    guint64 size = GIB;
    if (wanted < size)
        return 0;

    while (size <= wanted / 2 && size < MAX(8 * GIB, 2 * expected))
        size *= 2;
    if (size < wanted && size < ext4_layer_choose_volume_size(1, expected))
        return 0;
    return size;
}

gboolean template_cache_is_possible(const StorageDriver *driver, const StorageConfig *storage,
                                    const VolumeSpec *spec, guint64 expected)
{
    if (ext4_layer_uses_raw_volumes(driver) && !choose_filesystem_size(spec, expected))
        return FALSE;

    /* In a shared directory, two nodes would fill the same temporary volume. */
    const gboolean has_files = (driver->contents & STORAGE_ISO) != 0;
    if (has_files && storage_config_is_shared(driver, storage))
        return FALSE;
    if (storage->base != &storage_driver_dir)
        return storage_driver_check_support(driver, STORAGE_TREE, STORAGE_CAN_LINKED_CLONE,
                                            FALSE, NULL);

    g_autofree char *inside = storage_files_volume_path(storage, "rootdir", STORAGE_TREE);
    return dir_tree_supports_reflink(inside);
}

void template_cache_init(TemplateCache *cache, const StorageDriver *driver,
                         const StorageConfig *storage, const VolumeSpec *spec, guint64 expected,
                         const char *template, const char *identity)
{
    const guint64 size =
        ext4_layer_uses_raw_volumes(driver) ? choose_filesystem_size(spec, expected) : 0;
    g_autofree char *key =
        g_strdup_printf("%s %u:%u %" G_GUINT64_FORMAT, identity, spec->uid, spec->gid, size);
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, key, -1);
    g_autofree char *label = build_label(template);
    char *name = g_strdup_printf(TEMPLATE_CACHE_PREFIX "%s-%.16s", label, hash);

    const VolumeSpec own = {name,        STORAGE_TREE, size, .uid = spec->uid, .gid = spec->gid,
                            .reserve = 1};
    *cache =
        (TemplateCache){driver, storage, own, name, driver->new_volume_name(&own), .lock = -1};
    cache->is_smaller = size && size < get_volume_size(spec);
    if (!size &&
        storage_driver_check_support(driver, STORAGE_TREE, STORAGE_CAN_RESIZE, FALSE, NULL))
        cache->limit = spec->size;
}

void template_cache_clear(TemplateCache *cache)
{
    if (!cache->name)
        return;

    io_close(&cache->lock);
    volume_handle_clear(&cache->handle);
    g_clear_pointer(&cache->name, g_free);
    g_clear_pointer(&cache->volume, g_free);
}

/* ---- making and using it ---- */

/* Those who copy a cache share its lock. Returns a descriptor, or -1 with errno set. */
static int lock_cache(const StorageConfig *storage, const char *volume, int operation)
{
    g_autofree char *path = build_state_path(LOCKS, storage->name, volume);
    (void)mkdir(LOCKS, 0700);
    return lock_file(path, operation);
}

static gboolean note_use(const TemplateCache *cache, GError **error)
{
    g_autofree char *path = build_state_path(NOTES, cache->storage->name, cache->volume);
    (void)mkdir(NOTES, 0700);
    return io_write_path(path, "", -1, 0600, error);
}

/* Fails with WIRE_ERROR_NOT_FOUND. */
static gboolean open_volume(TemplateCache *cache, GError **error)
{
    VolumeHandle *handle = &cache->handle;
    volume_handle_clear(handle);
    *handle = (VolumeHandle){cache->driver, *cache->storage, g_strdup(cache->volume),
                             .size = cache->spec.size};
    if (!cache->driver->locate(cache->storage, cache->volume, &handle->address, error))
        return FALSE;

    cache->origin = (StorageOrigin){handle, .linked = TRUE, .is_template_cache = TRUE};
    return ext4_layer_open_raw_volume(handle, error);
}

/* Returns the file (g_free) which says that the template does not fit into the cache. */
static char *build_overflow_path(const TemplateCache *cache)
{
    g_autofree char *note = build_state_path(NOTES, cache->storage->name, cache->volume);
    return g_strconcat(note, ".overflow", NULL);
}

static gboolean fill_or_note_overflow(const TemplateCache *cache, const char *root,
                                      TemplateCacheFill fill, gconstpointer user,
                                      GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (fill(root, user, &failure))
        return TRUE;

    if (cache->is_smaller && wire_error_reason(failure) == WIRE_REASON_NO_SPACE) {
        g_autofree char *path = build_overflow_path(cache);
        (void)io_write_path(path, "", -1, 0600, NULL);
    }
    return wire_pass(error, &failure);
}

static gboolean fill_and_commit(const TemplateCache *cache, TemplateCacheFill fill,
                                gconstpointer user, GError **error)
{
    g_auto(VolumeHandle) part = {0};
    if (!cache->driver->begin_create(cache->storage, &cache->spec, &part, error))
        return FALSE;

    /* An image that is too large must not fill the storage under other guests. */
    if (cache->limit && !cache->driver->resize(&part, cache->limit, error))
        return FALSE;
    if (!fill_or_note_overflow(cache, part.address.path, fill, user, error))
        return FALSE;

    const int problem = storage_flush_path_to_disk(part.address.path);
    if (problem)
        return wire_fail_cause(error, problem, WIRE_ERROR_STORAGE, "cannot write %s",
                               part.address.path);
    return cache->driver->commit_create(&part, &cache->spec, error);
}

static gboolean make_cache(TemplateCache *cache, TemplateCacheFill fill, gconstpointer user,
                           const Job *job, GError **error)
{
    g_autofree char *overflow = build_overflow_path(cache);
    if (access(overflow, F_OK) == 0)
        return wire_fail(error, WIRE_ERROR_LIMIT, "it is too large for one");

    job_log(job, "unpacking the template into %s:%s, for later containers too",
            cache->storage->name, cache->volume);

    g_autoptr(GError) failure = NULL;
    if (!fill_and_commit(cache, fill, user, &failure)) {
        (void)cache->driver->remove_partial(cache->storage, cache->volume, NULL);

        /* Another node may have been quicker. */
        if (!open_volume(cache, NULL))
            return wire_pass(error, &failure);
        return TRUE;
    }

    if (!open_volume(cache, error))
        return FALSE;
    if (!cache->handle.lower)
        return TRUE;
    return filesystem_unmount_when_unused(cache->handle.address.path, error);
}

typedef enum { FOUND_CACHE, FOUND_NOTHING, FOUND_BUSY, FOUND_ERROR } Found;

/* Keeps the lock in cache->lock. */
static Found look_under_lock(TemplateCache *cache, int operation, GError **error)
{
    io_close(&cache->lock);
    cache->lock = lock_cache(cache->storage, cache->volume, operation | LOCK_NB);
    if (cache->lock < 0 && errno == EWOULDBLOCK)
        return FOUND_BUSY;
    if (cache->lock < 0) {
        (void)wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot lock %s", cache->name);
        return FOUND_ERROR;
    }

    if (!note_use(cache, error))
        return FOUND_ERROR;

    g_autoptr(GError) failure = NULL;
    if (open_volume(cache, &failure))
        return FOUND_CACHE;
    if (wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return FOUND_NOTHING;

    (void)wire_pass(error, &failure);
    return FOUND_ERROR;
}

gboolean template_cache_open(TemplateCache *cache, TemplateCacheFill fill, gconstpointer user,
                             const Job *job, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(job, WAIT_SECONDS, PAUSE_US);
    for (;;) {
        Found found = look_under_lock(cache, LOCK_SH, error);
        if (found == FOUND_NOTHING)
            found = look_under_lock(cache, LOCK_EX, error);
        if (found == FOUND_ERROR)
            return FALSE;
        if (found == FOUND_NOTHING && !make_cache(cache, fill, user, job, error))
            return FALSE;
        if (found != FOUND_BUSY)
            break;

        /* With jitter, or two processes that find nothing could block each other for ever. */
        job_report_progress(job, -1, "waiting for another task to unpack the template");
        waiter.interval = g_random_int_range(PAUSE_US, 4 * PAUSE_US);
        if (!wait_before_retry(&waiter))
            return wait_fail(&waiter, error, "another task is still at work on %s",
                             cache->name);
    }

    if (!lock_flock_retry_eintr(cache->lock, LOCK_SH))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot lock %s", cache->name);
    return TRUE;
}

/* ---- removing it ---- */

gboolean template_cache_remove_partial(const StorageDriver *driver,
                                       const StorageConfig *storage, const char *volume,
                                       GError **error)
{
    /* Whoever has the lock has found the cache, or begins by removing the same. */
    g_auto(Descriptor) lock = lock_cache(storage, volume, LOCK_EX | LOCK_NB);
    if (lock < 0)
        return TRUE;
    return driver->remove_partial(storage, volume, error);
}

gboolean template_cache_has_expired(const char *storage, const char *volume)
{
    if (!template_cache_is_name(volume))
        return FALSE;

    g_autofree char *path = build_state_path(NOTES, storage, volume);
    struct stat note;
    if (stat(path, &note) < 0)
        return FALSE;
    return time(NULL) - note.st_mtime >= UNUSED_SECONDS;
}

gboolean template_cache_delete(const VolumeHandle *cache, GError **error)
{
    g_auto(Descriptor) lock = lock_cache(&cache->storage, cache->volume, LOCK_EX);
    if (lock < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot lock %s", cache->volume);

    /* ZFS deletes a volume with clones only if their snapshot is to go with the last. */
    if (cache->driver->begin_linked_clone &&
        !cache->driver->snapshot_delete(cache, TEMPLATE_CACHE_SNAPSHOT, error))
        return FALSE;
    if (!cache->driver->delete_volume(&cache->storage, cache->volume, error))
        return FALSE;

    g_autofree char *note = build_state_path(NOTES, cache->storage.name, cache->volume);
    (void)unlink(note);
    return TRUE;
}
