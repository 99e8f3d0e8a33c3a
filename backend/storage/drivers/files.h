/* drivers/files - what kinds of storages have in common that keep volumes as files and
 * directories below one directory: dir, btrfs, nfs.
 *
 * A volume's name is its path below that directory. It is made under a name that begins with a
 * dot, which no listing shows, and renamed when it is whole; what a killed process left there
 * goes when the volume is made once more.
 */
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
/* A storage of a catalog that answers and keeps images as files: the oldest that is shared or
 * not, as asked, or else the oldest. NULL: there is none. Blocks. */
const StorageDriver *storage_files_choose(const json_t *catalog, gboolean shared,
                                          StoragePlace *place);

/* As the driver's functions. */
gboolean storage_files_marker(const StoragePlace *place, const char *fresh, char **marker,
                              GError **error);
char *storage_files_volume_at(const StoragePlace *place, const char *where);
char *storage_files_where(const StoragePlace *place, const char *volume, StorageFormat format);
/* Offers the places where disks are mounted with that file system (NULL: any) as `path`. */
void storage_files_offer(const char *filesystem, json_t *offers);

/* A volume comes from people and from documents: FALSE unless it stays below the directory. */
gboolean storage_files_check(const StoragePlace *place, const char *volume, GError **error);
gboolean storage_files_check_name(const StoragePlace *place, const VolumeSpec *spec,
                                  GError **error);
/* "images/.a.NODE.part" of "images/a", see storage_tool_part(). Caller frees. */
char *storage_files_temporary(const char *path);

gboolean storage_files_has_room(const StoragePlace *place, const VolumeSpec *spec,
                                GError **error);
/* The folder that such a volume stands in, open to QEMU, or to the users of containers alone.
 */
gboolean storage_files_make_parent(const char *path, const VolumeSpec *spec, GError **error);
/* Lets QEMU through the VM's folder that the file lies in. Proxmox VE makes such folders for
 * root alone, as does a script with a strict umask. */
void storage_files_open_folder(const char *path);
/* Puts what is whole into its place, which must be free; it survives a loss of power there. */
gboolean storage_files_put(const char *temporary, const char *path, GError **error);

/* Syncs the folder of a path that has just got its name; 0 or an errno. */
int storage_files_sync_name(const char *path);

/* The directories in a folder of the storage ("rootdir") as volumes: root file systems of
 * containers, whose size is not known. Hidden names, snapshots (NAME@SNAPSHOT) and the
 * folders of VMs are left out. */
void storage_files_list_trees(const StoragePlace *place, const char *folder,
                              StorageListing *listing);

/* ---- the kind dir ---- */

/* What a kind uses as it is whose storages are directories once they are mounted. */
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
