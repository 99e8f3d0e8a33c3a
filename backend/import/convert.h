/* import/convert - virt-v2v makes the system in a VM's disks ready for VirtIO: it installs the
 * drivers, and removes those of the hypervisor that the VM came from.
 *
 * It changes the disks where they are, so it only ever gets copies. They are not trusted:
 * virt-v2v reads them in libguestfs's own VM, and has no network. Its temporary files go with
 * it. Blocks, for minutes.
 */
#pragma once

#include "backend/guest/spec/spec.h"

gboolean import_convert_is_installed(void);
/* Whether it would give that guest anything that it does not use yet. */
gboolean import_convert_is_useful(const GuestSpec *spec);
/* Gives the spec the hardware that the converted system expects. */
void import_convert_spec(GuestSpec *spec);
/* The spec's disks are files or block devices. WIRE_ERROR_FAILED with what virt-v2v has said,
 * also when it had no drivers to install. */
gboolean import_convert_run(const GuestSpec *spec, const Job *job, GError **error);
