/* drivers/files - helpers for the storage kinds that keep volumes as files and directories
 * below one directory: dir, btrfs, nfs.
 *
 * A volume's name is its path below that directory. It is created under a name that begins with
 * a dot, hidden from listings, and renamed when complete. Leftovers of a killed process are
 * removed when the volume is created again. */
#pragma once

#include "backend/storage/driver.h"

/* The directory below which Gantry mounts storages itself: STORAGE_MOUNTS/NAME. */
#define STORAGE_MOUNTS "/run/gantry/storage"

/* Returns the storage's directory (g_free): its parameter `path`, or Gantry's mount point. */
char *storage_files_root_path(const StorageConfig *storage);
/* Opens the storage's directory. Returns -1 if it is missing, or should be mounted but is
 * not. */
int storage_files_open_directory(const StorageConfig *storage, GError **error);

/* Gets the usage of the directory's file system. Fails if the kernel has made it read-only. */
gboolean storage_measure_directory(const char *path, StorageUsage *usage, GError **error);

/* Returns whether all nodes that have the storage see the same data. */
gboolean storage_config_is_shared(const StorageDriver *driver, const StorageConfig *storage);
/* storage_config_is_shared() by storage name. Returns FALSE if name is NULL or unknown. */
gboolean storage_is_shared_by_nodes(const json_t *catalog, const char *name);
/* Chooses a responsive file-based image storage from the catalog: the oldest that matches
 * `shared`, or else the oldest. Returns NULL if there is none. Blocks. */
const StorageDriver *storage_files_pick_image_storage(const json_t *catalog, gboolean shared,
                                                      StorageConfig *storage);

/* Implementations of the driver functions of the same names. */
char *storage_files_read_marker(const StorageConfig *storage, GError **error);
gboolean storage_files_create_marker(const StorageConfig *storage, GError **error);
char *storage_files_volume_name_for_path(const StorageConfig *storage, const char *location);
char *storage_files_volume_path(const StorageConfig *storage, const char *volume,
                                StorageFormat format);
/* Offers the mount points of disks with this file system (NULL: any) as values for `path`. */
void storage_files_scan_mounts(const char *filesystem, json_t *offers);

/* Validates an untrusted volume name: returns FALSE if it escapes the storage's directory. */
gboolean storage_files_check_volume_path(const StorageConfig *storage, const char *volume,
                                         GError **error);
gboolean storage_files_check_volume_name(const StorageConfig *storage, const VolumeSpec *spec,
                                         GError **error);
/* Returns a temporary name (g_free): "images/.a.NODE.part" for "images/a". See
 * storage_temp_name_for_volume(). */
char *storage_files_temporary_path(const char *path);

gboolean storage_files_check_free_space(const StorageConfig *storage, const VolumeSpec *spec,
                                        GError **error);
/* Creates the volume's parent directory, accessible to QEMU, or only to container users. */
gboolean storage_files_make_parent(const char *path, const VolumeSpec *spec, GError **error);
/* Makes the VM folder that contains the file traversable by QEMU. Proxmox VE creates such
 * folders as root-only, as does a script with a strict umask. */
void storage_files_allow_qemu_access(const char *path);
/* Durably renames a completed temporary to path, which must not exist. */
gboolean storage_files_rename_durably(const char *temporary, const char *path, GError **error);

/* Syncs the parent directory of a newly created or renamed path. Returns 0 or an errno. */
int storage_files_sync_parent(const char *path);

/* Lists a storage folder's ("rootdir") subdirectories as volumes: container root file systems
 * of unknown size. Omits hidden names, snapshots (NAME@SNAPSHOT) and per-VM directories.
 * Fails, and clears the listing, if the folder exists but cannot be read. */
gboolean storage_files_list_directories(const StorageConfig *storage, const char *folder,
                                        StorageListing *listing, GError **error);

/* ---- the kind dir ---- */

/* The dir driver's methods, also used by kinds that are plain directories once mounted. */
extern const StorageCapability storage_dir_abilities[STORAGE_FORMATS];
gboolean storage_dir_locate_volume(const StorageConfig *storage, const char *volume,
                                   VolumeLocator *address, GError **error);
char *storage_dir_new_volume_name(const VolumeSpec *spec);
gboolean storage_dir_allocate(const StorageConfig *storage, const VolumeSpec *spec,
                              char **volume, GError **error);
gboolean storage_dir_remove_partial_volume(const StorageConfig *storage, const char *volume,
                                           GError **error);
gboolean storage_dir_delete_volume(const StorageConfig *storage, const char *volume,
                                   GError **error);
gboolean storage_dir_begin_create_volume(const StorageConfig *storage, const VolumeSpec *spec,
                                         VolumeHandle *part, GError **error);
gboolean storage_dir_commit_new_volume(const VolumeHandle *part, const VolumeSpec *spec,
                                       GError **error);
gboolean storage_dir_resize(const VolumeHandle *volume, guint64 size, GError **error);
gboolean storage_dir_check_can_snapshot(const VolumeHandle *volume, gboolean running,
                                        GError **error);
GPtrArray *storage_dir_list_snapshots(const VolumeHandle *volume, GError **error);
gboolean storage_dir_snapshot(const VolumeHandle *volume, const char *snapshot, const Job *job,
                              GError **error);
gboolean storage_dir_snapshot_delete(const VolumeHandle *volume, const char *snapshot,
                                     GError **error);
gboolean storage_dir_roll_back(const VolumeHandle *volume, const char *snapshot, gint64 staged,
                               GError **error);
gboolean storage_dir_stage_rollback(const VolumeHandle *volume, const char *snapshot,
                                    const Job *job, gint64 *staged, GError **error);
gboolean storage_dir_unstage_rollback(const VolumeHandle *volume, gint64 undo, GError **error);
gboolean storage_dir_snapshot_locate(const VolumeHandle *volume, const char *snapshot,
                                     VolumeLocator *address, GError **error);
gboolean storage_dir_clone(const StorageConfig *storage, const VolumeLocator *from,
                           const char *snapshot, const VolumeSpec *spec, const Job *job,
                           char **clone, GError **error);

/* StorageDriver initializers shared by the kinds that are plain directories once mounted. */
#define STORAGE_DIR_OPERATIONS                                                                 \
    .abilities = storage_dir_abilities, .read_marker = storage_files_read_marker,              \
    .create_marker = storage_files_create_marker, .locate = storage_dir_locate_volume,         \
    .volume_for_location = storage_files_volume_name_for_path,                                 \
    .volume_path = storage_files_volume_path, .new_volume_name = storage_dir_new_volume_name,  \
    .remove_partial = storage_dir_remove_partial_volume,                                       \
    .delete_volume = storage_dir_delete_volume, .resize = storage_dir_resize,                  \
    .check_can_snapshot = storage_dir_check_can_snapshot,                                      \
    .snapshots = storage_dir_list_snapshots, .snapshot = storage_dir_snapshot,                 \
    .snapshot_locate = storage_dir_snapshot_locate,                                            \
    .commit_create = storage_dir_commit_new_volume, .roll_back = storage_dir_roll_back,        \
    .snapshot_delete = storage_dir_snapshot_delete
