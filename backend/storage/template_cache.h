/* storage/template_cache - a container template, unpacked once in a storage that shares blocks.
 *
 * The cache is a volume of no guest, cache-debian-13-0123456789abcdef. Its name stands for all
 * that its content depends on, so it is never changed: a renewed template gets another. New
 * containers are linked clones of it, and outlive it.
 *
 * A node's processes exclude each other with a lock. Nodes that share a Ceph pool need none,
 * since each fills a volume of its own, and only the first can give it the name. Ceph keeps a
 * deleted image for its clones. A clone that comes too late fails, and leaves no volume.
 *
 * Each node notes when it has last used a cache. It deletes only caches that it has a note of.
 *
 * All functions block, except template_cache_is_name(). */
#pragma once

#include "backend/storage/clone.h"

#define TEMPLATE_CACHE_PREFIX  "cache-"
#define TEMPLATE_CACHE_PATTERN TEMPLATE_CACHE_PREFIX "[a-z0-9-]+-[0-9a-f]{16}"
/* On a storage whose clones start from a snapshot. */
#define TEMPLATE_CACHE_SNAPSHOT "gantry:cache"

typedef struct {
    const StorageDriver *driver; /* the one that creates the container's volume */
    const StorageConfig *storage;
    VolumeSpec spec;     /* the cache's */
    char *name;          /* spec.name */
    char *volume;        /* its name in the storage */
    guint64 limit;       /* that of the container's volume, if the cache is a directory; or 0 */
    gboolean is_smaller; /* it is an ext4 that holds less than the container's volume */
    int lock;
    VolumeHandle handle;
    StorageOrigin origin; /* for storage_create_volume(), once it is open */
} TemplateCache;

void template_cache_clear(TemplateCache *cache);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(TemplateCache, template_cache_clear)

/* Whether a container's new volume could share its blocks with a cache. expected: the bytes
 * that the template is thought to take; 0: unknown. */
gboolean template_cache_is_possible(const StorageDriver *driver, const StorageConfig *storage,
                                    const VolumeSpec *spec, guint64 expected);

/* Names the cache for such a volume. template: a path or reference, for people. identity:
 * differs whenever the template's content does. Borrows driver and storage. */
void template_cache_init(TemplateCache *cache, const StorageDriver *driver,
                         const StorageConfig *storage, const VolumeSpec *spec, guint64 expected,
                         const char *template, const char *identity);

/* Unpacks the template into an empty directory. WIRE_REASON_NO_SPACE if it does not fit. */
typedef gboolean (*TemplateCacheFill)(const char *root, gconstpointer user, GError **error);

/* Finds the cache, waits for the process that is making it, or makes it. Nobody on this node
 * deletes it before template_cache_clear(). The struct must not move afterwards. A template
 * that has once exceeded a cache with is_smaller fails at once. */
gboolean template_cache_open(TemplateCache *cache, TemplateCacheFill fill, gconstpointer user,
                             const Job *job, GError **error);
/* Removes what a killed template_cache_open() has left. */
gboolean template_cache_remove_partial(const StorageDriver *driver,
                                       const StorageConfig *storage, const char *volume,
                                       GError **error);

/* volume: a name in a storage, or a path. */
gboolean template_cache_is_name(const char *volume);
/* Whether the volume is a cache that this node has used, but not for a week. */
gboolean template_cache_has_expired(const char *storage, const char *volume);
/* Waits for the copies that this node is making of it. */
gboolean template_cache_delete(const VolumeHandle *cache, GError **error);
