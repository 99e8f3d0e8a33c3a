/* steps/volumes - creates a guest's volumes in a task. Each is recorded in the task's journal
 * (note) before it is created, so that an unfinished task leaves none behind.
 *
 * A volume is named after its guest and its use, with the first free number: vm-101-disk-0,
 * ct-102-disk-0, vm-101-cloudinit-0. A missing volume's name is not free while a guest or a
 * snapshot refers to it, and a disk's stays retired after that (store/retired.h). */
#pragma once

#include "agent/guest/rules/footprint.h"
#include "agent/storage/media.h"
#include "agent/task/kind.h"
#include "backend/guest/driver.h"
#include "backend/guest/file.h"
#include "backend/storage/clone.h"

typedef struct {
    const json_t *catalog; /* storage catalog from the task's settings (storage/catalog.h) */
    const Job *job;
    const char *guest;  /* vm/101 */
    json_t *note;       /* task journal: an object with "volumes"; callers may add keys */
    gboolean in_folder; /* see GuestSpec.disks_in_folder */
    const TaskRequest *request; /* the task, whose object is that guest */
    /* A plan checks each volume's storage and quota, but creates nothing and gets no address.
     */
    gboolean plan;
    /* Under a disk quota: the guest before the task's first volume, and with all that were
     * admitted since. Owned, may be NULL. */
    GuestFootprint *before, *after;
    json_t *needs; /* of a plan, see rules/room.h; owned, may be NULL */
} GuestVolumes;

/* Returns the volume's display name: STORAGE:VOLUME, or its path if it is in no storage. The
 * caller frees it. Also adds the volume to note, a journal's "volumes", unless note is NULL or
 * the storage never deletes. */
char *guest_volumes_journal_and_get_name(const json_t *catalog, const VolumeLocator *address,
                                         json_t *note);

/* Checks the pool's quota before the volume at a path or pool/image gets this size; 0 announces
 * that the task will delete it. NULL stands for additional space. The functions below admit
 * the volumes that they create. */
gboolean guest_volumes_admit_size(GuestVolumes *volumes, const char *where, guint64 bytes,
                                  GError **error);

/* Creates a volume, empty or as a copy, like storage_create_volume(). `use` is the part of its
 * name that tells its purpose ("disk"). A copy of a container's volume keeps its size limit;
 * the job is warned if the storage supports no limits. */
gboolean guest_volumes_copy(GuestVolumes *volumes, const char *storage, const char *use,
                            VolumeSpec spec, const StorageOrigin *origin,
                            VolumeLocator *address, GError **error);
/* Like guest_volumes_copy(), but copies the image at `from`; NULL gives an empty volume. */
gboolean guest_volumes_create(GuestVolumes *volumes, const char *storage, const char *use,
                              VolumeSpec spec, const VolumeLocator *from,
                              VolumeLocator *address, GError **error);
/* Creates the volume for a root that is to have the files of root->archive. It is empty, unless
 * this sets root->is_from_cache (template.h). */
gboolean guest_volumes_create_root(GuestVolumes *volumes, const char *storage, VolumeSpec spec,
                                   GuestDiskSpec *root, VolumeLocator *address, GError **error);
/* Ends a plan: warns the job of each storage that may be too small for the planned volumes. */
void guest_volumes_warn_of_shortages(const GuestVolumes *volumes);
/* Like guest_volumes_warn_of_shortages(), but fails where a storage would refuse the volumes.
 */
gboolean guest_volumes_check_planned_room(const GuestVolumes *volumes, GError **error);
/* Adds to what a plan needs in a storage. */
void guest_volumes_plan_space(GuestVolumes *volumes, const char *storage, guint64 bytes);
/* Calls storage_remove_clone_leftovers() for the volume; a failure is a shortfall. */
void guest_volumes_remove_temp_snapshot(const json_t *catalog, const char *storage,
                                        const char *volume, const char *name, const Job *job);
/* Warns the job if the storage cannot enforce the requested size of a container's new
 * volume. */
void guest_volumes_warn_if_size_unenforced(const Job *job, const StorageDriver *driver,
                                           const StorageConfig *storage, const char *volume,
                                           guint64 size);
/* Releases all volumes in a journal, except those that are now in use. */
gboolean guest_volumes_delete_journal_listed(const TaskRequest *request, const json_t *note,
                                             const Job *job, GError **error);

/* Returns FALSE if a guest in the cluster uses the address, or if that cannot be determined. */
gboolean guest_volumes_require_unused(const TaskRequest *request, const VolumeLocator *address,
                                      GError **error);
/* Like guest_volumes_require_unused(), but ignores the task's own guest. */
gboolean guest_volumes_check_unused_by_others(const TaskRequest *request,
                                              const VolumeLocator *address, GError **error);
