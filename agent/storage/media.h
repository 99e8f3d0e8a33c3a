/* storage/media - the storages and volumes that people name for a guest: where its disks go,
 * and the images, CDs and templates that it is made from. catalog: see catalog.h. All block.
 */
#pragma once

#include "backend/storage/driver.h"
#include "backend/wire/values/image_name.h"

typedef struct {
    StorageContent content;
    const char *parameter; /* of guest.create */
    const char *folder;    /* in a storage */
} MediaKind;

extern const MediaKind media_kinds[]; /* by ImageKind */

/* The storage of that name, or the oldest that may hold such things and is there. place borrows
 * from the catalog. */
const StorageDriver *guest_volumes_place(const json_t *catalog, const char *name,
                                         StorageContent content, StoragePlace *place,
                                         GError **error);

/* A volume that is to be a guest's disk again: STORAGE:VOLUME, by any name that
 * volume_name_means() knows, or its path in a storage. An image that stands on another is taken
 * only if that is a storage's, too. */
gboolean guest_volumes_find_disk(const json_t *catalog, const char *text,
                                 StorageAddress *address, GError **error);

/* What there is to be named so: {"image": ["STORAGE:VOLUME", ..], "iso": .., "template": ..}.
 */
json_t *guest_volumes_media(const json_t *catalog);

/* What somebody names as the source of a guest's disk, CD or root file system:
 *
 *   STORAGE:VOLUME   a volume; the end of its path is enough: local:debian-13.qcow2
 *   NAME             the only file of that name, with or without its ending, in any storage
 *                    that may hold such things
 *   /PATH            a file of the node, for root only: an administrator is not everybody
 *
 * A CD or a template that is clearly something else is refused. A file for a disk is not looked
 * at: it must go through import_image_open(), or it could show the node's files to a guest.
 */
gboolean guest_volumes_find(const json_t *catalog, const char *text, StorageContent content,
                            gboolean root, StorageAddress *address, GError **error);

/* A script may give a disk in a VM's folder any name: sets the format of such a file. FALSE,
 * and the format stays, when it is neither raw nor qcow2, or needs another file. */
gboolean guest_volumes_settle_format(StorageAddress *address, GError **error);
