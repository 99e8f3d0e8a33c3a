/* migration/legacy - migration beside nodes of 0.1.0, and of the preview before it.
 *
 * They know a VM's disks only as files, which keep their format and go by the command "file"
 * (file.h), and they carry no snapshots. Offer and verdict say by `streams` that a node is
 * newer.
 */
#pragma once

#include "agent/migration/route.h"
#include "agent/migration/volume.h"
#include "backend/guest/driver.h"
#include "backend/guest/migration/migration.h"

/* ---- an older target ---- */

/* FALSE, with an obstacle: the preview would take the guest without some of its parts. */
gboolean legacy_preview_takes(const MigrationOffer *offer, const char *node,
                              MigrationVerdict *verdict);
/* Adds to a verdict without `streams` what that node cannot receive. */
void legacy_check_target(const GuestDriver *driver, const MigrationOffer *offer,
                         const char *node, MigrationVerdict *verdict);
/* For a tree that went to a node which does not say that it has applied its extras: an error
 * when file flags are lost, a warning for what else is. */
gboolean legacy_check_extras(const MoveRoute *route, const MigrationDisk *disk,
                             const json_t *extras, GError **error);

/* ---- an older source ---- */

/* The preview tells QEMU to listen in the migration's own directory: opens that to QEMU's
 * group.
 */
gboolean legacy_admit_preview(const MoveRoute *route, const MigrationOffer *offer, gid_t gid,
                              GError **error);

/* ---- an older journal ---- */

/* The volume of an entry that has only a path. *handle has no driver if there is nothing to
 * release. */
gboolean legacy_find_volume(const json_t *catalog, JournalVolume volume, StorageHandle *handle,
                            GError **error);
