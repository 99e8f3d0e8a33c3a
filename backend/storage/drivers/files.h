/* drivers/files - helpers for the storage kinds that keep volumes as files and directories
 * below one directory: dir, btrfs, nfs.
 *
 * A volume's name is its path below that directory. It is created under a name that begins with
 * a dot, hidden from listings, and renamed when complete. Leftovers of a killed process are
 * removed when the volume is created again. */
#pragma once

#include "backend/storage/driver.h"

/* Where storages lie that Gantry mounts itself: STORAGE_MOUNTS/NAME. */
#define STORAGE_MOUNTS "/run/gantry/storage"

/* The storage's directory: its parameter `path`, or where Gantry mounts it. Caller frees. */
char *storage_files_path(const StoragePlace *place);
/* The same, opened; -1 when it is not there, or nothing is mounted where it should be. */
int storage_files_open(const StoragePlace *place, GError **error);

/* Whether all nodes that have the storage reach the same one. */
gboolean storage_place_is_shared(const StorageDriver *driver, const StoragePlace *place);
/* Chooses a responsive file-based image storage from the catalog: the oldest that matches
 * `shared`, or else the oldest. Returns NULL if there is none. Blocks. */
const StorageDriver *storage_files_choose(const json_t *catalog, gboolean shared,
                                          StoragePlace *place);

/* Implementations of the driver functions of the same names. */
gboolean storage_files_marker(const StoragePlace *place, const char *fresh, char **marker,
                              GError **error);
char *storage_files_volume_at(const StoragePlace *place, const char *where);
char *storage_files_where(const StoragePlace *place, const char *volume, StorageFormat format);
/* Offers the mount points of disks with this file system (NULL: any) as values for `path`. */
void storage_files_offer(const char *filesystem, json_t *offers);

/* Validates an untrusted volume name: returns FALSE if it escapes the storage's directory. */
gboolean storage_files_check(const StoragePlace *place, const char *volume, GError **error);
gboolean storage_files_check_name(const StoragePlace *place, const VolumeSpec *spec,
                                  GError **error);
/* "images/.a.NODE.part" of "images/a", see storage_tool_part(). Caller frees. */
char *storage_files_temporary(const char *path);

gboolean storage_files_has_room(const StoragePlace *place, const VolumeSpec *spec,
                                GError **error);
/* Creates the volume's parent directory, accessible to QEMU, or only to container users. */
gboolean storage_files_make_parent(const char *path, const VolumeSpec *spec, GError **error);
/* Makes the VM folder that contains the file traversable by QEMU. Proxmox VE creates such
 * folders as root-only, as does a script with a strict umask. */
void storage_files_open_folder(const char *path);
/* Durably renames a completed temporary to path, which must not exist. */
gboolean storage_files_put(const char *temporary, const char *path, GError **error);

/* Syncs the folder of a path that has just got its name; 0 or an errno. */
int storage_files_sync_name(const char *path);

/* The directories in a folder of the storage ("rootdir") as volumes: root file systems of
 * containers, whose size is not known. Hidden names, snapshots (NAME@SNAPSHOT) and the
 * folders of VMs are left out. */
void storage_files_list_trees(const StoragePlace *place, const char *folder,
                              StorageListing *listing);

/* ---- the kind dir ---- */

/* Reused unchanged by kinds whose storages are plain directories once mounted. */
extern const StorageAbility storage_dir_abilities[STORAGE_FORMATS];
gboolean storage_dir_measure(const StoragePlace *place, StorageRoom *room, GError **error);
gboolean storage_dir_list(const StoragePlace *place, StorageListing *listing, GError **error);
gboolean storage_dir_locate(const StoragePlace *place, const char *volume,
                            StorageAddress *address, GError **error);
char *storage_dir_name(const VolumeSpec *spec);
gboolean storage_dir_allocate(const StoragePlace *place, const VolumeSpec *spec, char **volume,
                              GError **error);
gboolean storage_dir_sweep(const StoragePlace *place, const char *volume, GError **error);
gboolean storage_dir_release(const StoragePlace *place, const char *volume, GError **error);
gboolean storage_dir_begin(const StoragePlace *place, const VolumeSpec *spec,
                           StorageHandle *part, GError **error);
gboolean storage_dir_commit(const StorageHandle *part, const VolumeSpec *spec, GError **error);
gboolean storage_dir_resize(const StorageHandle *volume, guint64 size, GError **error);
gboolean storage_dir_snapshot_check(const StorageHandle *volume, gboolean running,
                                    GError **error);
GPtrArray *storage_dir_snapshots(const StorageHandle *volume, GError **error);
gboolean storage_dir_snapshot(const StorageHandle *volume, const char *snapshot, const Job *job,
                              GError **error);
gboolean storage_dir_snapshot_release(const StorageHandle *volume, const char *snapshot,
                                      GError **error);
gboolean storage_dir_roll_back(const StorageHandle *volume, const char *snapshot, gint64 staged,
                               GError **error);
gboolean storage_dir_stage(const StorageHandle *volume, const char *snapshot, const Job *job,
                           gint64 *staged, GError **error);
gboolean storage_dir_unstage(const StorageHandle *volume, gint64 undo, GError **error);
gboolean storage_dir_snapshot_locate(const StorageHandle *volume, const char *snapshot,
                                     StorageAddress *address, GError **error);
gboolean storage_dir_clone(const StoragePlace *place, const StorageAddress *from,
                           const char *snapshot, const VolumeSpec *spec, const Job *job,
                           char **clone, GError **error);
