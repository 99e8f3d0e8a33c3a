#include "agent/storage/survey.h"

#include "backend/base/directory.h"
#include "backend/storage/driver.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <sys/resource.h>
#include <sys/stat.h>

enum { STAT_BLOCK = 512, SAMPLE_ENTRIES = 4096 };

typedef struct {
    void (*progress)(void);
    gint64 reported; /* monotonic */
    gint64 bytes, entries;
} Tally;

static gboolean count_entry(const DirTreeEntry *entry, gpointer user, GError **error)
{
    Tally *tally = user;
    const gint64 now = g_get_monotonic_time();
    if (now - tally->reported >= G_USEC_PER_SEC) {
        tally->progress();
        tally->reported = now;
    }

    struct stat status;
    if (entry->mount || fstat(entry->file, &status) < 0)
        return TRUE;

    /* Each name of a file counts for its share, which needs no table of inodes. */
    const gint64 names = S_ISDIR(status.st_mode) ? 1 : MAX((gint64)status.st_nlink, 1);
    tally->bytes += status.st_blocks * STAT_BLOCK / names;
    tally->entries++;
    return TRUE;
}

static json_t *walk_trees(const StorageDriver *driver, const StorageConfig *storage,
                          WireStrings trees, void (*progress)(void))
{
    const gint64 began = g_get_monotonic_time();
    json_t *walked = json_object();

    STRINGS_EACH (volume, trees) {
        g_autofree char *path = driver->volume_path(storage, volume, STORAGE_TREE);
        Tally tally = {.progress = progress, .reported = began};
        if (path && dir_tree_walk(path, count_entry, NULL, &tally, NULL))
            wire_set_integer(walked, volume, tally.bytes);
        else
            json_object_set_new(walked, volume, json_null());

        if (g_get_monotonic_time() - began >= G_USEC_PER_SEC)
            break;
    }
    return walked;
}

/* A chunk's hash chooses its folder, so any of the folders are a fair sample. */
static gint64 estimate_chunks(const char *top, const char *chunks, void (*progress)(void))
{
    g_autofree char *path = g_build_filename(top, chunks, NULL);
    Tally tally = {.progress = progress};
    gint64 folders = 0, sampled = 0;

    g_autoptr(GPtrArray) names = directory_list(path, NULL);
    PTR_EACH (const char, name, names) {
        folders++;
        if (tally.entries >= SAMPLE_ENTRIES)
            continue;

        g_autofree char *folder = g_build_filename(path, name, NULL);
        if (dir_tree_walk(folder, count_entry, NULL, &tally, NULL))
            sampled++;
    }
    return sampled ? tally.bytes / sampled * folders : 0;
}

/* agent/backup/storage.h describes the folders. Any of them may be missing. */
static gint64 measure_backups(const StorageConfig *storage, void (*progress)(void))
{
    g_autofree char *top = storage_files_root_path(storage);
    g_autofree char *dumps = g_build_filename(top, "dump", NULL);
    Tally archives = {.progress = progress};
    (void)dir_tree_walk(dumps, count_entry, NULL, &archives, NULL);

    return archives.bytes + estimate_chunks(top, ".chunks", progress) +
           estimate_chunks(top, "backup/.chunks", progress);
}

static gint64 read_cpu_microseconds(int who)
{
    struct rusage usage = {0};
    (void)getrusage(who, &usage);
    return (usage.ru_utime.tv_sec + usage.ru_stime.tv_sec) * G_USEC_PER_SEC +
           usage.ru_utime.tv_usec + usage.ru_stime.tv_usec;
}

static gint64 read_cpu_with_children(void)
{
    return read_cpu_microseconds(RUSAGE_SELF) + read_cpu_microseconds(RUSAGE_CHILDREN);
}

static json_t *describe_volumes(const StorageListing *listing)
{
    json_t *volumes = json_array();
    PTR_EACH (const StorageVolume, volume, listing->volumes) {
        const gboolean is_tree = g_strcmp0(volume->format, "tree") == 0;
        const SurveyedVolume row = {
            .name = volume->name,
            .size = (gint64)volume->size,
            .used = (gint64)volume->allocation,
            .needs_walk = is_tree && !volume->size && !volume->allocation,
        };
        json_array_append_new(volumes, surveyed_volume_json(&row));
    }
    return volumes;
}

json_t *storage_survey_space(SpaceOrder order, void (*progress)(void), GError **error)
{
    const gint64 cpu_before = read_cpu_with_children();
    StorageConfig storage = {0};
    const StorageDriver *driver =
        storage_config_find(order.catalog, order.storage, &storage, error);
    if (!driver)
        return NULL;

    g_auto(StorageListing) listing = {0};
    if (!driver->list(&storage, &listing, error))
        return NULL;
    ext4_layer_fill_allocated_sizes(&storage, &listing);

    g_autoptr(json_t) volumes = describe_volumes(&listing);
    g_autoptr(json_t) walked = walk_trees(driver, &storage, order.trees, progress);
    SpaceSurvey survey = {.volumes = volumes, .walked = walked};
    if (driver->contents & STORAGE_BACKUP)
        survey.backups = measure_backups(&storage, progress);

    survey.cpu = read_cpu_with_children() - cpu_before;
    return space_survey_json(&survey);
}
