/* ovf/write - the descriptor of a VM, in the OVF 1.0 that VMware and VirtualBox read.
 *
 * VirtIO, which VMware lacks, becomes SATA and E1000. What the VM really has is in a section of
 * Gantry's own (system.h), which others pass over. Pure, but for the job's warnings.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/spec/spec.h"

typedef struct {
    const GuestDiskSpec *disk;
    char *file;
    guint64 capacity, file_size;
} OvfDisk;

/* What only Gantry reads, besides the spec. Each may be NULL. */
typedef struct {
    GBytes *efi_boot;
    const char *firewall;
} OvfExtras;

/* The spec's other drives are left out, but for CD drives. The text grows only with the digits
 * of the files' sizes. The caller frees it. */
char *ovf_write(const GuestSpec *spec, const OvfDisk *disks, guint count, OvfExtras extras);
/* Tells the job what the VM loses, or has in another form, on another hypervisor. */
void ovf_write_warn(const GuestSpec *spec, OvfExtras extras, const Job *job);
