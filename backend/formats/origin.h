/* formats/origin - an abstract directory of a foreign guest's files, with random-access reads.
 *
 * The readers of OVF, VMX and disk images use only this interface, so they work the same on a
 * local directory, on the members of an OVA (ovf/ova.h), and on files of another machine.
 *
 * File names come from untrusted text. Absolute names and ".." are rejected before an
 * implementation sees them, and no implementation follows a symlink out of the directory. Calls
 * block. Origins and files are reference-counted, and a file keeps its origin alive. */
#pragma once

#include "backend/base/error.h"

#define IMPORT_NAME_MAX 1024 /* maximum bytes in a file name, including directories */

typedef struct ImportOrigin ImportOrigin;
typedef struct ImportFile ImportFile;

typedef struct {
    /* Reads exactly the given range, which lies within the file. One thread at a time per
     * origin. Large files are read sequentially in 1 MiB pieces, so read-ahead pays. */
    gboolean (*read)(ImportFile *file, guint64 offset, void *data, size_t length,
                     GError **error);
    /* See import_file_find_data_extent(). NULL if this kind of file has no holes. */
    gboolean (*find_data)(ImportFile *file, guint64 offset, guint64 *begin, guint64 *end,
                          GError **error);
    /* Frees the members that are specific to this kind of file. May be NULL. */
    void (*clear)(ImportFile *file);
} ImportFileOps;

/* Base struct: each implementation of ImportFile has it as its first member. */
struct ImportFile {
    const ImportFileOps *ops;
    char *name; /* relative to its origin */
    guint64 size;
    ImportOrigin *origin; /* the file's directory, from import_origin_open_file(); or NULL */
    gboolean trusted;     /* the user has lifted the limit on the file's compression ratio */
};

typedef struct {
    /* name is relative, and has no empty part, "." or "..". Fails with WIRE_ERROR_NOT_FOUND. */
    ImportFile *(*open)(ImportOrigin *origin, const char *name, GError **error);
    /* Lists a directory of the import source ("": the top one). May be NULL. */
    GStrv (*list)(ImportOrigin *origin, const char *folder, GError **error);
    void (*clear)(ImportOrigin *origin); /* may be NULL */
    /* Opens an absolute path on a hypervisor host, whose VMs may have disks on other
     * datastores. If this is NULL, as for user-supplied files, absolute paths are rejected. */
    ImportFile *(*open_absolute)(ImportOrigin *origin, const char *path, GError **error);
    /* Optional. Returns a string that changes whenever the file is modified. */
    char *(*stamp)(ImportOrigin *origin, const char *name, GError **error);
} ImportOriginOps;

struct ImportOrigin {
    const ImportOriginOps *ops;
    char *name;         /* display name */
    GHashTable *stamps; /* private: file name -> its change stamp when it was first opened */
};

/* ---- for implementations: allocate zeroed structs with one reference ---- */

gpointer import_origin_new(size_t size, const ImportOriginOps *ops, const char *name);
gpointer import_file_new(size_t size, const ImportFileOps *ops, const char *name,
                         guint64 file_size);

/* ---- origins ---- */

ImportOrigin *import_origin_ref(ImportOrigin *origin);
void import_origin_unref(ImportOrigin *origin);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ImportOrigin, import_origin_unref)

/* Returns the normalized name (g_free): with no empty or "." components, and backslashes as
 * slashes. Returns NULL if it contains ".." or is absolute, including drive letters and
 * URLs. */
char *import_normalize_relative_path(const char *name);
/* Opens a file of the import directory `origin`. Falls back to ignoring case, as on Windows.
 * Fails with WIRE_ERROR_PARAMS if the name leads outside it, or WIRE_ERROR_NOT_FOUND. */
ImportFile *import_origin_open_file(ImportOrigin *origin, const char *name, GError **error);
/* Like import_origin_open_file(), for a name inside `file`, relative to that file's folder. */
ImportFile *import_file_open_sibling(const ImportFile *file, const char *name, GError **error);
/* Fails with WIRE_ERROR_CONFLICT if a source file of the import changed since first opened. */
gboolean import_origin_check_unchanged(ImportOrigin *origin, GError **error);

/* ---- files ---- */

/* Opens a local regular file. Its origin is its directory, restricted to the files that
 * wire/values/vm_files.h allows. Fails with WIRE_ERROR_STATE for any file that QEMU has open
 * for writing. */
ImportFile *import_file_new_for_path(const char *path, GError **error);
/* Wraps a regular file that belongs to no ImportOrigin. Takes ownership of the descriptor. */
ImportFile *import_file_from_fd(int descriptor, const char *name, GError **error);
/* Wraps data in memory as an ImportFile that belongs to no directory (origin). */
ImportFile *import_file_from_bytes(GBytes *bytes, const char *name);
ImportFile *import_file_ref(ImportFile *file);
void import_file_unref(ImportFile *file);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ImportFile, import_file_unref)

static inline gboolean import_fail_truncated(const char *name, GError **error)
{
    return wire_fail(error, WIRE_ERROR_PARSE, "%s is cut short: copy it again", name);
}

static inline gboolean import_fail_damaged(const char *name, GError **error)
{
    return wire_fail(error, WIRE_ERROR_PARSE, "%s is damaged: copy it again", name);
}

/* A read beyond the end of the file fails with import_fail_truncated(). */
gboolean import_file_read(ImportFile *file, guint64 offset, void *data, size_t length,
                          GError **error);
/* Finds the next range, from offset on, that may contain nonzero data. If there is none, sets
 * *begin and *end to the file's size. */
gboolean import_file_find_data_extent(ImportFile *file, guint64 offset, guint64 *begin,
                                      guint64 *end, GError **error);
/* Returns the names in the file's directory; NULL if the import source has no listings,
 * and NULL with *error if the listing fails. */
GStrv import_file_list_siblings(const ImportFile *file, GError **error);
/* Fails with WIRE_ERROR_STATE if a VMware lock exists next to the file. A folder that cannot be
 * listed passes: foreign_vm_add_disk() warns of it. */
gboolean import_file_check_no_vmware_lock(const ImportFile *file, GError **error);
/* Reads a whole file and appends a NUL, which the size does not include. Fails with
 * WIRE_ERROR_LIMIT if it is larger than max. */
GBytes *import_file_load(ImportFile *file, size_t max, GError **error);
