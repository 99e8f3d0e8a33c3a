/* storage/storage - reads the state and volumes of configured directories and libvirt pools.
 *
 * Every function may hang on a dead server or daemon, so each is called in a worker with a
 * deadline, one call per storage, and the caller reports a storage that does not answer as
 * "silent". No state is kept between calls; any number may run at once.
 *
 * Volume names are raw on-disk names: any bytes but NUL. They are safe for
 * wire_json_string_new(), but not for a terminal. */
#pragma once

#include <glib.h>

typedef enum { STORAGE_AVAILABLE, STORAGE_INACTIVE, STORAGE_FAILED } StorageState;

typedef struct {
    char *name;
    char *type;       /* "dir", or the kind of libvirt pool */
    char *path;       /* the directory, or the pool's source; may be NULL */
    char *filesystem; /* type of the file system; may be NULL */
    StorageState state;
    char *reason;        /* the error and its remedy; NULL if there is none */
    guint64 total, used; /* capacity and usage in bytes; both 0 if unknown */
} Storage;

void storage_free(Storage *storage);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Storage, storage_free)
const char *storage_state_name(StorageState state); /* "available", ... */

/* Lists libvirt's pools over a new connection, except those whose directory is in known
 * (NULL-terminated, may be NULL). Fails with WIRE_ERROR_UNAVAILABLE. */
GPtrArray *storage_pools_read(const char *uri, const char *const *known, GError **error);
/* Sets the storage's type and path from a pool's XML, leaving other fields alone. Pure. Returns
 * FALSE, changing nothing, if the XML is not a pool's. */
gboolean storage_pool_parse(const char *xml, Storage *storage);

typedef struct {
    char *name;         /* relative to the directory ("images/a.qcow2"), or the volume name */
    const char *format; /* static image format name (image/image.h); NULL: not known */
    guint64 size;       /* bytes that a guest sees */
    guint64 allocation; /* bytes that it occupies */
    gint64 modified;    /* seconds since 1970; 0: not known */
    char *backing;      /* the backing file's name from the image header; or NULL */
    gboolean damaged, encrypted;
    guint64 file_size; /* file length in bytes; 0 if the volume is not a file */
} StorageVolume;

#define STORAGE_VOLUMES_MAX 10000
#define STORAGE_DEPTH_MAX   3 /* levels of subdirectories that are searched */

typedef struct {
    GPtrArray *volumes; /* of StorageVolume, by name */
    gboolean more;      /* the list is truncated */
} StorageListing;

/* For g_ptr_array_sort(): by name. */
gint storage_volume_compare(gconstpointer a, gconstpointer b);

StorageListing storage_listing_new(void);
/* Appends the volume, or sets `more` if the listing is full. Takes ownership of its strings. */
void storage_listing_add(StorageListing *listing, StorageVolume volume);
void storage_listing_clear(StorageListing *listing);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StorageListing, storage_listing_clear)

/* Whether a path in a directory storage is a backup, part of one, or the backup directory. */
gboolean storage_is_backup_path(const char *name);

/* Lists the volumes of a directory: every file in it and in snippets/, and files in other
 * subdirectories that are images by content or name. Does not follow symlinks or cross file
 * systems, and skips hidden names, backups and containers' root file systems.
 * WIRE_ERROR_NOT_FOUND or WIRE_ERROR_UNAVAILABLE if it cannot be read. */
gboolean storage_volumes_read(const char *path, StorageListing *listing, GError **error);
/* The same, with StorageConfig.only_guest. */
gboolean storage_volumes_read_for_guest(const char *path, int guest, StorageListing *listing,
                                        GError **error);
/* Whether a file is named after a guest other than this one. FALSE if guest is 0. */
gboolean storage_is_name_of_other_guest(const char *name, int guest);
gboolean storage_pool_volumes_read(const char *uri, const char *pool, StorageListing *listing,
                                   GError **error);
