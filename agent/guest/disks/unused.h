/* disks/unused - the volumes that a guest owns but does not use.
 *
 * A guest owns the volumes that have its number in their name or are in its directory. A
 * detached volume is also recorded with the guest (GuestDisks.read_unused), under a name that
 * is stable while it stays unused: unused0, unused1. A volume without such a record has no
 * name; an earlier guest with the same number may have left it.
 *
 * All functions block. */
#pragma once

#include "backend/guest/driver.h"

/* The guest whose volumes are inspected. All fields are borrowed. */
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

/* Returns a new array of the unused volumes in the same format, with kind "unused", and with
 * "disk" null if there is no record. disks: the attached disks. Skips volumes that another
 * local guest uses, and unresponsive storages. */
json_t *guest_unused_list(const GuestOwner *guest, const json_t *disks);
/* Returns the recorded unused volumes, {"unused0": "STORAGE:VOLUME"}. Accesses no storage if
 * there are none. */
json_t *guest_unused_recorded(const GuestOwner *guest, GError **error);

/* Records a just-detached volume as unused, if the guest owns it. */
gboolean guest_unused_record(const GuestOwner *guest, const char *volume, GError **error);

/* Whether one of these disks is that volume, or is based on it. */
gboolean guest_disks_use(const json_t *catalog, const json_t *disks, const char *volume);
