/* steps/template - decides whether a new container's root is a copy of its template's cache
 * (backend/storage/template_cache.h). Blocks.
 *
 * A pool's own upload has no cache, since that would take space outside the pool's quota. Nor
 * has a template that is unpacked as quickly as a volume is cloned. */
#pragma once

#include "agent/guest/steps/volumes.h"
#include "backend/storage/template_cache.h"

/* template: the path of an archive, or docker://REFERENCE. Sets cache->origin.volume, unless
 * the caller is to unpack the template itself. Writes the journal. */
gboolean guest_template_open_cache(GuestVolumes *volumes, const StorageDriver *driver,
                                   const StorageConfig *storage, const VolumeSpec *spec,
                                   const char *template, TemplateCache *cache, GError **error);
/* Creates the root's volume as a copy of the open cache. If another node has deleted that
 * meanwhile, the volume is empty, and root->is_from_cache is cleared. */
gboolean guest_template_copy_cache(const StorageDriver *driver, const StorageConfig *storage,
                                   const VolumeSpec *spec, const StorageOrigin *cache,
                                   GuestDiskSpec *root, const Job *job, GError **error);
/* Removes the unfinished cache of a task that was killed. */
gboolean guest_template_recover(const json_t *catalog, const json_t *note, GError **error);
