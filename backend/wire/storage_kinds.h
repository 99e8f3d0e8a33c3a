/* wire/storage_kinds - the kinds of storage, one row each.
 *
 *     KIND(name, description, type in the Proxmox API, content types in the Proxmox API)
 *
 * storage/drivers/NAME.c defines storage_driver_NAME. The list of drivers, the choices of
 * storage.add and the Proxmox API are derived from these rows. They live here because the
 * console has no access to the drivers. */
#pragma once

#define WIRE_STORAGE_FILES "images,rootdir,iso,vztmpl,import,backup,snippets"

#define WIRE_STORAGE_KINDS(KIND)                                                               \
    KIND(dir, "a directory", "dir", WIRE_STORAGE_FILES)                                        \
    KIND(btrfs, "a btrfs directory", "btrfs", WIRE_STORAGE_FILES)                              \
    KIND(nfs, "an NFS export", "nfs", WIRE_STORAGE_FILES)                                      \
    KIND(cifs, "an SMB share", "cifs", "images,iso,vztmpl,import,backup,snippets")             \
    KIND(iscsi, "the LUNs of an iSCSI target", "iscsi", "images")                              \
    KIND(lvm, "an LVM volume group", "lvm", "images")                                          \
    KIND(lvmthin, "an LVM thin pool", "lvmthin", "images")                                     \
    KIND(zfs, "a ZFS pool", "zfspool", "images,rootdir")                                       \
    KIND(rbd, "a Ceph pool", "rbd", "images")                                                  \
    KIND(pbs, "a Proxmox Backup Server", "pbs", "backup")                                      \
    KIND(s3, "an S3 bucket for backups", "s3", "backup")
