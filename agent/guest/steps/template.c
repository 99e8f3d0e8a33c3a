#include "agent/guest/steps/template.h"

#include "agent/storage/private_media.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/guest/spec/root_ops.h"
#include "backend/storage/drivers/files.h"

#include <sys/stat.h>

enum { ARCHIVE_BYTES_MIN = 8 << 20, USUAL_COMPRESSION = 3 };

#define CACHE_JOURNAL(X) X(STRING, cache_storage) X(STRING, cache_volume)
WIRE_STRUCT(CacheJournal, cache_journal, CACHE_JOURNAL)

typedef struct {
    const GuestRootOps *roots;
    const char *template, *identity;
    uid_t owner;
    const Job *job;
} Unpacking;

static gboolean is_archive(const char *template)
{
    return *template == '/';
}

static gboolean deserves_cache(const char *template)
{
    if (!is_archive(template))
        return TRUE;
    if (private_media_is_foreign(template, (WireStrings){0}))
        return FALSE;

    struct stat file;
    return stat(template, &file) == 0 && file.st_size >= ARCHIVE_BYTES_MIN;
}

/* Returns 0 for an image in a registry, whose size shows only when it is unpacked. */
static guint64 estimate_unpacked_size(const char *template)
{
    if (!is_archive(template))
        return 0;

    struct stat file;
    if (stat(template, &file) < 0)
        return 0;
    return (guint64)file.st_size * (g_str_has_suffix(template, ".tar") ? 1 : USUAL_COMPRESSION);
}

/* Returns a text (g_free) that changes with the template's content. Hashing an archive would
 * take longer than the rest of the creation, and no program can set a file's ctime. */
static char *identify_template(const Unpacking *work, GError **error)
{
    if (!is_archive(work->template)) {
        g_autoptr(json_t) image = work->roots->inspect_image(work->template, work->job, error);
        return image ? g_strdup(guest_root_image(image).digest) : NULL;
    }

    struct stat file;
    if (stat(work->template, &file) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_NOT_FOUND, "cannot open %s",
                                    work->template);
    return g_strdup_printf("%ju %jd %jd.%ld", (uintmax_t)file.st_ino, (intmax_t)file.st_size,
                           (intmax_t)file.st_ctim.tv_sec, file.st_ctim.tv_nsec);
}

static gboolean fill_cache(const char *root, gconstpointer user, GError **error)
{
    const Unpacking *work = user;
    g_autofree char *identity = NULL;
    if (!work->roots->unpack_for_cache(root, work->template, work->owner, work->job, &identity,
                                       error))
        return FALSE;

    if (is_archive(work->template))
        text_replace_owned(&identity, identify_template(work, NULL));
    if (g_strcmp0(identity, work->identity) != 0)
        return wire_fail(error, WIRE_ERROR_STATE, "%s has changed meanwhile", work->template);
    return TRUE;
}

gboolean guest_template_open_cache(GuestVolumes *volumes, const StorageDriver *driver,
                                   const StorageConfig *storage, const VolumeSpec *spec,
                                   const char *template, TemplateCache *cache, GError **error)
{
    if (!deserves_cache(template))
        return TRUE;

    const guint64 expected = estimate_unpacked_size(template);
    if (!template_cache_is_possible(driver, storage, spec, expected))
        return TRUE;

    Unpacking work = {.roots = guest_driver_for_guest_id(volumes->guest)->roots,
                      .template = template,
                      .owner = spec->uid,
                      .job = volumes->job};
    g_autofree char *identity = identify_template(&work, error);
    if (!identity)
        return FALSE;

    work.identity = identity;
    template_cache_init(cache, driver, storage, spec, expected, template, identity);
    const CacheJournal journal = {storage->name, cache->volume};
    (void)json_object_update_new(volumes->note, cache_journal_json(&journal));
    if (!job_save_journal(volumes->job, volumes->note, error))
        return FALSE;

    g_autoptr(GError) failure = NULL;
    if (template_cache_open(cache, fill_cache, &work, volumes->job, &failure))
        return TRUE;

    /* The container's own volume would have no more room. */
    if (wire_error_reason(failure) == WIRE_REASON_NO_SPACE && !cache->is_smaller)
        return wire_pass(error, &failure);

    job_log(volumes->job, "the template gets no cache: %s", failure->message);
    template_cache_clear(cache);
    cache->origin.volume = NULL;
    return job_may_continue(volumes->job, error);
}

static gboolean is_absent(const StorageDriver *driver, const StorageConfig *storage,
                          const VolumeSpec *spec)
{
    g_autofree char *volume = driver->new_volume_name(spec);
    g_auto(VolumeLocator) address = {0};
    g_autoptr(GError) failure = NULL;
    (void)driver->locate(storage, volume, &address, &failure);
    return g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
}

gboolean guest_template_copy_cache(const StorageDriver *driver, const StorageConfig *storage,
                                   const VolumeSpec *spec, const StorageOrigin *cache,
                                   GuestDiskSpec *root, const Job *job, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (storage_create_volume(driver, storage, spec, cache, job, &failure))
        return TRUE;

    /* A deletion has several steps, and each gives the clone another error. */
    if (!storage_config_is_shared(driver, storage))
        return wire_pass(error, &failure);
    if (!is_absent(driver, storage, spec))
        return wire_pass(error, &failure);
    if (!job_may_continue(job, error))
        return FALSE;

    job_log(job, "the template is unpacked without its cache: %s", failure->message);
    root->is_from_cache = false;
    return storage_create_volume(driver, storage, spec, NULL, job, error);
}

gboolean guest_template_recover(const json_t *catalog, const json_t *note, GError **error)
{
    const CacheJournal journal = cache_journal(note);
    if (!journal.cache_storage || !journal.cache_volume)
        return TRUE;

    StorageConfig storage;
    const StorageDriver *driver =
        storage_config_find(catalog, journal.cache_storage, &storage, error);
    if (!driver)
        return FALSE;
    return template_cache_remove_partial(driver, &storage, journal.cache_volume, error);
}
