/* pveconf/config - between a guest's spec and Proxmox VE's configuration keys.
 *
 *   net0: virtio=52:54:00:24:51:3A,bridge=vmbr0
 *   scsi0: local:101/vm-101-disk-0.qcow2,discard=on,size=32G
 *
 * One reader and one writer, both by the rows of schema.h. The spec is the truth. The words in
 * which keys were given are kept in its `remembered`, and are written again as long as reading
 * them would change nothing. So a key reads back as it was given, follows what is changed by
 * other means, and is absent when it was not given and has Proxmox's default.
 *
 * Pure; the texts may come from anywhere.
 */
#pragma once

#include "backend/formats/pveconf/property.h"
#include "backend/guest/spec/spec.h"

/* Changes the spec by keys, an object of strings; null or "" deletes a key. A spec without a
 * name is a new guest's, which gets Proxmox's defaults for the rest.
 *
 * What Gantry cannot do is WIRE_ERROR_PARAMS with the key as its field, and leaves the spec
 * half changed. With skipped it is left out instead, and added there as "KEY: why" (g_free). */
gboolean proxmox_config_read(GuestSpec *spec, const json_t *keys, GPtrArray *skipped,
                             GError **error);
/* The keys, as a new object. Numbers and booleans are JSON numbers where Proxmox's clients
 * expect them. A container's raw lines are listed under `lxc`, as Proxmox does; the
 * reader takes them there as one text (config_lxc.h).
 */
json_t *proxmox_config_write(const GuestSpec *spec);

/* The key `env`, which has a NUL between two variables, as requests have it: a new text with
 * one on each line. Empty of what is no string. */
char *proxmox_env_lines(const json_t *env);

/* Proxmox renames a guest that runs, and gives two guests one name; libvirt and LXC do neither.
 * So its keys may have a name that the guest has yet to get. It is void once the guest has got
 * another by any means, as a clone has. The first gives a new text, or NULL; the second takes
 * NULL for none. */
char *proxmox_config_next_name(const GuestSpec *spec);
void proxmox_config_set_next_name(GuestSpec *spec, const char *name);
/* For cloud-init: a shallow copy with the name of the keys. It lives as long as the spec. */
GuestSpec proxmox_config_named(const GuestSpec *spec);

/* Reader and writer with the text of qemu-server.conf or pct.conf, without its snapshots and
 * pending changes. Nothing that reaches into a node is taken over: a path as a volume is
 * skipped, as are args, hookscript, devices and lxc.*. Disks have their volume and size as the
 * text has them. */
GuestSpec *proxmox_config_parse(GuestKind kind, const char *text, GPtrArray *skipped);
char *proxmox_config_print(const GuestSpec *spec);

/* What the guest was given that only reads back, as "hotplug: memory" or "scsi0: shared=1". */
GStrv proxmox_config_idle(const GuestSpec *spec);

/* Keys as the lines of such a file, but for the digest. The caller frees the text. */
char *proxmox_config_lines(const json_t *keys);

/* A disk's key (scsi0, rootfs, mp1), to be freed; NULL: Proxmox has no such bus. It is the
 * label of a disk that came by a key; any other is numbered by its name: sdb is scsi1. */
char *proxmox_disk_key(const GuestSpec *spec, const GuestDiskSpec *disk);
/* The way back; NULL: there is none. */
GuestDiskSpec *proxmox_disk_find(const GuestSpec *spec, const char *key);

/* The key that a field of guest.create's or guest.change's errors belongs to: "net1" of
 * "net1.bridge", "cpulimit" of "millicpus". The caller frees it. */
char *proxmox_field_key(GuestKind kind, const char *field);
