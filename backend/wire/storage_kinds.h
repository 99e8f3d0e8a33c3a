/* wire/storage_kinds - the kinds of storage, one row each.
 *
 *     KIND(name, words for people, its type in Proxmox's API, its content there)
 *
 * backend/storage/NAME.c defines storage_driver_NAME. The list of drivers, the choices of
 * storage.add and Proxmox's API come from these rows. They stand here because the console knows
 * no driver.
 */
#pragma once

#define WIRE_STORAGE_FILES "images,rootdir,iso,vztmpl,import,backup"

#define WIRE_STORAGE_KINDS(KIND)                                                               \
    KIND(dir, "a directory", "dir", WIRE_STORAGE_FILES)                                        \
    KIND(btrfs, "one on btrfs", "btrfs", WIRE_STORAGE_FILES)                                   \
    KIND(nfs, "an export of an NFS server", "nfs", WIRE_STORAGE_FILES)                         \
    KIND(lvmthin, "a thin pool of LVM", "lvmthin", "images")                                   \
    KIND(zfs, "a pool of ZFS", "zfspool", "images,rootdir")                                    \
    KIND(rbd, "a pool of Ceph", "rbd", "images")
