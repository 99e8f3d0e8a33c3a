/* disks/unused - the volumes that a guest owns and does not use.
 *
 * A guest owns the volumes that have its number in their name, or lie in its folder. One that
 * was detached from it is also on record with the guest (GuestDisks.read_unused), under a name
 * that stays the same as long as the volume is unused: unused0, unused1. One without such a
 * record has no name: an earlier guest with the same number may have left it.
 *
 * All functions block.
 */
#pragma once

#include "backend/guest/driver.h"

/* A guest, for whoever looks at its volumes. Everything is borrowed. */
typedef struct {
    const GuestDriver *driver;
    const GuestSettings *settings;
    const json_t *catalog; /* see storage/catalog.h */
    const char *id;        /* vm/101 */
    const char *native;
} GuestOwner;

/* The guest's disks as GuestDisks.list has them, each with "volume" (STORAGE:VOLUME, or null)
 * and "owned". A new array. */
json_t *guest_disks_attached(const GuestOwner *guest, GError **error);

/* Its unused volumes in the same form, of the kind "unused", with "disk" null where there is no
 * record: a new array. disks: its attached ones. Volumes that another guest of this node uses
 * are left out, as are storages that do not answer. */
json_t *guest_unused_list(const GuestOwner *guest, const json_t *disks);
/* Those on record, {"unused0": "STORAGE:VOLUME"}. No storage is asked when there are none. */
json_t *guest_unused_recorded(const GuestOwner *guest, GError **error);

/* Records a volume that the guest has just lost, if it is the guest's own. */
gboolean guest_unused_record(const GuestOwner *guest, const char *volume, GError **error);

/* Whether one of these disks is that volume, or is based on it. */
gboolean guest_disks_use(const json_t *catalog, const json_t *disks, const char *volume);
