/* backup/recovery/untrusted - keeps a guest from a backup that another cluster may have written
 * from reaching into this node. It gets what a tenant's guest may have, and no more. A restore
 * and a site's plan ask the same functions. */
#pragma once

#include "backend/guest/backup/restore.h"

/* Returns the generation of the guest in a backup (store/sites.h), or 0 unless the backup is
 * signed and of the guest with that key. */
gint64 backup_get_signed_generation(const RestoreSource *source, const char *uuid);
/* Describes (g_free) how a definition would reach beyond what a tenant's guest may, or returns
 * NULL. */
char *backup_untrusted_find_privilege(const GuestSpec *spec);
/* Whether the disk is a CD drive with something else than an ISO image in a storage. It could
 * read any file of the node. */
gboolean backup_untrusted_is_unsafe_cdrom(const json_t *storages, const GuestDiskSpec *disk);

/* For a backup.restore with `site_guest`; does nothing for others. Requires a signed backup of
 * that guest. Without `trust`, it also refuses privileges, and ejects unsafe CDs from spec.
 * Fails with WIRE_ERROR_STATE. */
gboolean backup_untrusted_restrict_site_guest(const json_t *params, const GuestRestore *restore,
                                              GuestSpec *spec, GError **error);
