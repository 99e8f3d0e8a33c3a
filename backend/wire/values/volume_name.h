/* values/volume_name - whose a volume is by its name, and which volume a name means. Pure.
 *
 * In a directory a VM's disk lies in one of two places:
 *
 *   images/vm-101-disk-0.qcow2       made by Gantry's own commands
 *   images/101/vm-101-disk-0.qcow2   in the VM's folder, as in Proxmox VE: made by qm or the
 *                                    API, or written there by a script, under any name
 *
 * A volume may be given with its storage, STORAGE:NAME, unless a function says otherwise.
 */
#pragma once

#include "backend/wire/vocabulary.h"

#include <glib.h>

/* The number of the VM in whose folder the volume, or the file at that path, lies; 0: none, or
 * it is NULL. */
int volume_name_folder(const char *volume);

/* The number of the guest that owns it; 0: none, or it is NULL. A VM owns the disks in its
 * folder, but no CD, archive or foreign image there; any other volume belongs to the guest that
 * it is named after. kind may be NULL. */
int volume_name_owner(const char *volume, GuestKind *kind);

/* Whether `given` is that volume, or one of the other names that scripts have for it: in the
 * other of the two places, without folder and ending as on LVM, or with base- and subvol- for
 * vm- and ct-. Both have a storage, or neither. */
gboolean volume_name_means(const char *given, const char *volume);

/* The one of names (of char *, without a storage) that `given` means, borrowed; `given` itself
 * when there is none. With `exact`, a volume of that very name goes before the others.
 * WIRE_ERROR_AMBIGUOUS when several are left. */
const char *volume_name_choose(const char *given, const GPtrArray *names, gboolean exact,
                               GError **error);

/* What follows the news that a storage does not exist: which ones do (of char *), and for those
 * that Proxmox VE's installer makes, the command that adds it. The caller frees it. */
char *volume_name_advise_storage(const char *storage, const GPtrArray *existing);
