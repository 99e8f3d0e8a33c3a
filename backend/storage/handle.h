/* storage/handle - from a guest's disk, or a volume's name, to its storage and driver.
 *
 * A disk that no storage lists, such as one that virsh or lxc-create made, gets a handle too:
 * its directory serves as a storage of the kind dir that has no name (`adhoc` is set). It can
 * be resized, snapshotted and sent as its format allows, but it is nobody's to release.
 *
 * catalog is an object of storage documents by name: GuestSettings.storages, or "storages" in a
 * task's settings. NULL has none. It must outlive the handle.
 */
#pragma once

#include "backend/storage/driver.h"

/* The volume at an address, which is copied. Blocks. It fails only when a storage that may have
 * the volume does not answer; a disk that is not there is one outside of every storage. It
 * mounts no volume, so it is for callers that describe or delete one, and do not use its files.
 */
gboolean storage_handle_find(const json_t *catalog, const StorageAddress *address,
                             StorageHandle *handle, GError **error);
/* The same for a task that uses the volume's files: a tree is mounted, or it fails. */
gboolean storage_handle_at(const json_t *catalog, const StorageAddress *address,
                           StorageHandle *handle, GError **error);
/* The same for the directory tree at a path. */
gboolean storage_handle_at_tree(const json_t *catalog, const char *path, StorageHandle *handle,
                                GError **error);
/* The same without asking any storage: as if the address were outside of all. */
void storage_handle_adhoc(const StorageAddress *address, StorageHandle *handle);
/* A volume by its name; `size` stays 0, and a tree is not mounted. Blocks.
 * WIRE_ERROR_NOT_FOUND. */
gboolean storage_handle_open(const json_t *catalog, const char *storage, const char *volume,
                             StorageHandle *handle, GError **error);

void storage_handle_clear(StorageHandle *handle);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StorageHandle, storage_handle_clear)

/* For people: STORAGE:VOLUME, or where it is. The caller frees it. */
char *storage_handle_name(const StorageHandle *handle);

/* By names alone, so it does not block: the storage that a path or pool/image lies in (of
 * storages within each other, the inner one), and *volume, to be freed. NULL: none. */
const char *storage_name_at(const json_t *catalog, const char *where, char **volume);

/* The names of a catalog, borrowed from it, the oldest storage first: adding one changes no
 * default. */
GPtrArray *storage_names(const json_t *catalog);
/* Whether the storage, which has that driver, is meant for such things. */
gboolean storage_holds(const json_t *document, const StorageDriver *driver,
                       StorageContent content);

/* Its path, or pool/image; borrowed. NULL: an empty drive. */
const char *storage_address_where(const StorageAddress *address);
/* What backend/guest/needs.h is asked about: the path, or /pool/image. The caller frees it. */
char *storage_address_needed(const StorageAddress *address);
StorageAddress storage_address_copy(const StorageAddress *address);

/* Makes sure that the volume at path, if there is one, is mounted: see
 * StorageDriver.activate_tree. Quicker than storage_handle_at(), which does the same. Blocks.
 */
gboolean storage_activate_tree(const json_t *catalog, const char *path, GError **error);
