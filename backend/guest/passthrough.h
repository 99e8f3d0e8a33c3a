/* guest/passthrough - host resources assigned to a guest: devices, disks marked `passthrough`,
 * pinned CPUs and huge pages.
 *
 * Only root may assign a source (host_devices.h) directly. Other users name a mapping that root
 * has created: a cluster-wide name with a source on each node. The definition holds both, so
 * that libvirt and LXC can start the guest; the source is updated from the mapping when the
 * guest arrives on a node and before each start. GuestSettings.mappings has this node's
 * entries:
 *
 *   {"gpu": {"kind": "pci", "source": "0000:01:00.0", "id": "10de:2204"},
 *    "media": {"kind": "directory"}}                     it has no source on this node
 *
 * All functions block, unless they take only a spec. */
#pragma once

#include "backend/guest/driver.h"
#include "backend/guest/host_devices.h"
#include "backend/guest/spec/spec.h"

/* Resolves a source or a mapping name on this node. Fails with WIRE_ERROR_NOT_ALLOWED for a
 * source unless by_root is set. */
gboolean guest_passthrough_find_device(const GuestSettings *settings, const char *text,
                                       gboolean by_root, HostDevice *found, GError **error);

/* Resolves the source of each device and passed-through disk that is not in old (may be NULL),
 * and rejects one that the node or a running VM uses. Warns if a container gains access to the
 * node's kernel settings. */
gboolean guest_passthrough_resolve(const GuestSettings *settings, GuestSpec *spec,
                                   const GuestSpec *old, gboolean by_root, const Job *job,
                                   GError **error);

/* Updates the host device addresses in the guest's definition. saved: from
 * GuestDriver.get_spec. With `starts`, also releases passed-through disks from the host's LVM
 * (host_lvm.h), and rejects anything that would fail the start or harm the node. job may be
 * NULL. */
gboolean guest_passthrough_update_addresses(const GuestSettings *settings, const char *native,
                                            const GuestSpec *saved, gboolean starts,
                                            const Job *job, GError **error);

/* Like guest_passthrough_update_addresses(), for a guest that has just been defined here.
 * Errors are left for its start to report. */
void guest_passthrough_apply_mappings(const GuestDriver *driver, const GuestSettings *settings,
                                      const char *native);

/* Appends (g_strdup) the spec's host resources that this node lacks: "the mapping gpu". The
 * spec may be another node's. */
void guest_passthrough_find_missing(const GuestSettings *settings, const GuestSpec *spec,
                                    GPtrArray *lacks);
/* Returns a new array with the guest's names for those devices and disks, such as "pci0". */
json_t *guest_passthrough_name_missing(const GuestSettings *settings, const GuestSpec *spec);
/* At a migration's source: adds obstacles for host resources that tie the guest to its node. */
void guest_passthrough_check_migration(const GuestSpec *spec, gboolean live,
                                       MigrationVerdict *verdict);

/* Fails with WIRE_ERROR_STATE if QEMU cannot save the state of one of the VM's devices. */
gboolean guest_passthrough_check_ram_save(const GuestSpec *running, GError **error);
/* Warns about each host resource: "sdb is the node's /dev/sdx: " plus the consequence. With
 * only_data, only about disks and directories. */
void guest_passthrough_warn_per_device(const GuestSpec *spec, gboolean only_data,
                                       const char *consequence, const Job *job);

/* A new array of {device, kind, source, mapping, target, readonly}. */
json_t *guest_passthrough_list(const GuestSpec *spec);
/* Lists the node's devices (host_devices_list()), adding `mapping` and the VMs using each. */
json_t *guest_passthrough_list_host_devices(const GuestSettings *settings);
/* Returns the devices assigned to VMs, including stopped ones: a new array of {name, source},
 * with one entry per PCI function. */
json_t *guest_passthrough_list_assigned(const GuestSettings *settings);
