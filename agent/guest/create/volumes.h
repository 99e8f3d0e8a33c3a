/* create/volumes - the volumes that a task makes for a guest, each on the task's note before it
 * is made, so that none is left when the task does not come to its end.
 *
 * A volume of a guest is named after it and its use, with the first number that is free:
 * vm-101-disk-0, ct-102-disk-0, vm-101-cloudinit-0.
 */
#pragma once

#include "agent/storage/media.h"
#include "agent/task/kind.h"
#include "backend/guest/driver.h"
#include "backend/guest/file.h"
#include "backend/storage/clone.h"

typedef struct {
    const json_t *catalog; /* of the task's settings: see storage/catalog.h */
    const Job *job;
    const char *guest; /* vm/101 */
    json_t *note;      /* an object that has "volumes"; others may keep more in it */
    /* Disks that are files go into the VM's folder. Scripts compute that path for a VM that qm
     * or the API has configured, which is one whose spec has `remembered`. */
    gboolean in_folder;
} GuestVolumes;

/* The name of the storage that has a volume at that address; NULL: none of this node. */
const char *guest_volumes_home(const json_t *catalog, const StorageAddress *address);

/* The size limit of the container's volume at that path, in bytes; 0: none. */
guint64 guest_volumes_limit(const json_t *catalog, const char *path);

/* The size that its storage lists for STORAGE:VOLUME; 0: not known. */
guint64 guest_volumes_size(const json_t *catalog, const char *name);

/* The volume as people name it, STORAGE:VOLUME, or its path when no storage has it; the caller
 * frees that. The volume is added to note, the "volumes" of one, unless that is NULL
 * or its storage deletes nothing. */
char *guest_volumes_name(const json_t *catalog, const StorageAddress *address, json_t *note);

/* Makes one of that use ("disk") as storage_make() does: empty, or a copy. The copy of a
 * container's volume has its size limit; the job is warned when the storage has no limits. */
gboolean guest_volumes_copy(GuestVolumes *volumes, const char *storage, const char *use,
                            VolumeSpec spec, const StorageOrigin *origin,
                            StorageAddress *address, GError **error);
/* The same from an image at an address, or NULL. */
gboolean guest_volumes_make(GuestVolumes *volumes, const char *storage, const char *use,
                            VolumeSpec spec, const StorageAddress *from,
                            StorageAddress *address, GError **error);
/* storage_make_sweep() of STORAGE:VOLUME; a failure is a warning. */
void guest_volumes_sweep_origin(const json_t *catalog, const char *storage, const char *volume,
                                const char *name, const Job *job);
/* Warns the job if a container's new volume was to have a size that its storage cannot enforce.
 */
void guest_volumes_warn_unlimited(const Job *job, const StorageDriver *driver,
                                  const StoragePlace *place, const char *volume, guint64 size);
/* Releases all that stand in a note, but for what somebody uses by now. */
gboolean guest_volumes_release(const TaskRequest *request, const json_t *note, const Job *job,
                               GError **error);

/* These go by names alone, and ask no storage. A volume is STORAGE:VOLUME here.
 *
 * The volume at a path, or at pool/image; NULL: no storage has that. The caller frees it. */
char *guest_volumes_at(const json_t *catalog, const char *where);
/* As volume_name_owner() has it; volume may be NULL. */
gboolean guest_volumes_is_owned(const char *volume, const char *guest /* vm/101 */);
/* Whether it is what a snapshot keeps beside a disk: a copy of it, memory, firmware variables.
 */
gboolean guest_volumes_is_of_snapshot(const char *volume);

/* FALSE when a guest of the cluster needs what is there, or when that is not known. */
gboolean guest_volumes_allow(const TaskRequest *request, const StorageAddress *address,
                             GError **error);
/* The same, but the task's own guest does not count. */
gboolean guest_volumes_allow_own(const TaskRequest *request, const StorageAddress *address,
                                 GError **error);
