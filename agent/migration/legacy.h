/* migration/legacy - migration to and from nodes that run 0.1.0 or the earlier preview.
 *
 * Those support VM disks only as files, which keep their format and are sent with the command
 * "file" (file.h), and they transfer no snapshots. A newer node sets `streams` in its offer and
 * verdict. */
#pragma once

#include "agent/migration/peer.h"
#include "backend/guest/driver.h"
#include "backend/guest/migration/migration.h"

/* ---- an older target ---- */

/* Returns FALSE and adds an obstacle if a pre-0.1.0 target would drop parts of the guest. */
gboolean legacy_prerelease_can_receive_guest(const MigrationOffer *offer, const char *node,
                                             MigrationVerdict *verdict);
/* For a target whose check result lacks `applications`: adds an obstacle for such a guest. */
void legacy_check_migration_to_0_3_0(const GuestDriver *driver, const MigrationOffer *offer,
                                     const char *node, MigrationVerdict *verdict);
/* If the migration target runs release 0.1.0 (its check result has no `streams`), adds an
 * obstacle for each thing that it cannot receive. */
void legacy_check_migration_to_0_1_0(const GuestDriver *driver, const MigrationOffer *offer,
                                     const char *node, MigrationVerdict *verdict);
/* Checks what a directory tree loses on a target that does not confirm applying `extras` (what
 * rsync does not copy). Lost file flags are an error; other losses are a warning. */
gboolean legacy_check_target_keeps_file_attrs(const MigrationPeer *route,
                                              const MigrationDisk *disk, const json_t *extras,
                                              GError **error);

/* ---- an older source ---- */

/* If the source runs the pre-0.1.0 preview release, gives QEMU's group access to the
 * migration's socket directory, because that release makes QEMU listen there. */
gboolean legacy_allow_prerelease_qemu_sockets(const MigrationPeer *route,
                                              const MigrationOffer *offer, gid_t gid,
                                              GError **error);
