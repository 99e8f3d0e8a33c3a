#include "backend/formats/origin.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/wire/values/vm_files.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/openat2.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ---- origins ---- */

gpointer import_origin_new(size_t size, const ImportOriginOps *ops, const char *name)
{
    ImportOrigin *origin = g_atomic_rc_box_alloc0(size);
    origin->ops = ops;
    origin->name = g_strdup(name);
    origin->stamps = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    return origin;
}

ImportOrigin *import_origin_ref(ImportOrigin *origin)
{
    return g_atomic_rc_box_acquire(origin);
}

static void import_origin_clear(gpointer data)
{
    ImportOrigin *origin = data;
    if (origin->ops->clear)
        origin->ops->clear(origin);
    g_hash_table_unref(origin->stamps);
    g_free(origin->name);
}

void import_origin_unref(ImportOrigin *origin)
{
    if (origin)
        g_atomic_rc_box_release_full(origin, import_origin_clear);
}

static gboolean is_absolute(const char *name)
{
    if (*name == '/' || *name == '\\' || strstr(name, "://"))
        return TRUE;

    const gboolean has_drive_letter = g_ascii_isalpha(*name) && name[1] == ':';
    return has_drive_letter && (name[2] == '\\' || name[2] == '/');
}

char *import_normalize_relative_path(const char *name)
{
    g_auto(GStrv) parts = g_strsplit_set(name, "/\\", -1);
    if (is_absolute(name) || g_strv_contains((const char *const *)parts, ".."))
        return NULL;

    GString *clean = g_string_new(NULL);
    for (char **part = parts; *part; part++)
        if (**part && !g_str_equal(*part, "."))
            text_append_item(clean, "/", "%s", *part);
    return g_string_free(clean, FALSE);
}

/* Looks up a file name, ignoring case. Returns it as spelled in the import source, or NULL. */
static char *find_name_nocase(ImportOrigin *origin, const char *name)
{
    g_autoptr(GString) found = g_string_new(NULL);
    SPLIT_EACH (part, name, "/") {
        g_auto(GStrv) names = origin->ops->list(origin, found->str, NULL);
        char **one = names;
        while (one && *one && g_ascii_strcasecmp(*one, part) != 0)
            one++;
        if (!one || !*one)
            return NULL;
        text_append_item(found, "/", "%s", *one);
    }
    return g_strdup(found->str);
}

static ImportFile *open_file_in_import_origin(ImportOrigin *origin, const char *name,
                                              GError **error)
{
    g_autofree char *clean = import_normalize_relative_path(name);
    g_autoptr(GError) failure = NULL;
    if (!clean)
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "the file %s is outside of %s, and so is not read: move it "
                              "inside, and refer to it without a path",
                              name, origin->name);
    if (!*clean)
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "a file reference in %s is empty",
                              origin->name);

    ImportFile *file = origin->ops->open(origin, clean, &failure);
    if (file)
        return file;

    if (wire_error_code(failure) != WIRE_ERROR_NOT_FOUND || !origin->ops->list)
        return wire_pass_null(error, &failure);
    g_autofree char *spelling = find_name_nocase(origin, clean);
    if (!spelling)
        return wire_pass_null(error, &failure);
    return origin->ops->open(origin, spelling, error);
}

static gboolean remember_initial_file_version(ImportOrigin *origin, const char *name,
                                              GError **error)
{
    if (!origin->ops->stamp || g_hash_table_contains(origin->stamps, name))
        return TRUE;
    char *stamp = origin->ops->stamp(origin, name, error);
    return stamp && g_hash_table_insert(origin->stamps, g_strdup(name), stamp);
}

ImportFile *import_origin_open_file(ImportOrigin *origin, const char *name, GError **error)
{
    if (strlen(name) > IMPORT_NAME_MAX)
        return wire_fail_null(error, WIRE_ERROR_LIMIT,
                              "the name %.40s... is longer than %d bytes", name,
                              IMPORT_NAME_MAX);

    g_autoptr(ImportFile) file = NULL;
    if (*name == '/' && origin->ops->open_absolute) {
        g_autofree char *path = g_canonicalize_filename(name, "/");
        file = origin->ops->open_absolute(origin, path, error);
    } else {
        file = open_file_in_import_origin(origin, name, error);
    }
    if (!file)
        return NULL;

    if (!file->origin)
        file->origin = import_origin_ref(origin);
    if (!remember_initial_file_version(origin, file->name, error))
        return NULL;
    return g_steal_pointer(&file);
}

gboolean import_origin_check_unchanged(ImportOrigin *origin, GError **error)
{
    HASH_EACH (const char, before, origin->stamps) {
        const char *name = HASH_KEY(before);
        g_autofree char *now = origin->ops->stamp(origin, name, error);
        if (!now)
            return FALSE;
        if (!g_str_equal(now, before))
            return wire_fail(error, WIRE_ERROR_CONFLICT,
                             "%s has changed while it was read: shut its VM down, or wait "
                             "until the file is complete, and import it again",
                             name);
    }
    return TRUE;
}

ImportFile *import_file_open_sibling(const ImportFile *file, const char *name, GError **error)
{
    if (!file->origin)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND,
                              "%s needs the file %s, but was not opened from a directory in "
                              "which to look for that file",
                              file->name, name);
    const char *slash = is_absolute(name) ? NULL : strrchr(file->name, '/');
    g_autofree char *path =
        g_strdup_printf("%.*s%s", slash ? (int)(slash - file->name) + 1 : 0, file->name, name);
    return import_origin_open_file(file->origin, path, error);
}

/* ---- files ---- */

gpointer import_file_new(size_t size, const ImportFileOps *ops, const char *name,
                         guint64 file_size)
{
    ImportFile *file = g_atomic_rc_box_alloc0(size);
    *file = (ImportFile){ops, g_strdup(name), file_size};
    return file;
}

ImportFile *import_file_ref(ImportFile *file)
{
    return g_atomic_rc_box_acquire(file);
}

static void import_file_clear(gpointer data)
{
    ImportFile *file = data;
    if (file->ops->clear)
        file->ops->clear(file);
    import_origin_unref(file->origin);
    g_free(file->name);
}

void import_file_unref(ImportFile *file)
{
    if (file)
        g_atomic_rc_box_release_full(file, import_file_clear);
}

gboolean import_file_read(ImportFile *file, guint64 offset, void *data, size_t length,
                          GError **error)
{
    if (offset > file->size || length > file->size - offset)
        return import_fail_truncated(file->name, error);
    return length == 0 || file->ops->read(file, offset, data, length, error);
}

gboolean import_file_find_data_extent(ImportFile *file, guint64 offset, guint64 *begin,
                                      guint64 *end, GError **error)
{
    guint64 from = offset, to = file->size;
    if (offset < file->size && file->ops->find_data &&
        !file->ops->find_data(file, offset, &from, &to, error))
        return FALSE;
    *begin = MIN(MAX(from, offset), file->size);
    *end = to > *begin ? MIN(to, file->size) : file->size;
    return TRUE;
}

GStrv import_file_list_siblings(const ImportFile *file, GError **error)
{
    ImportOrigin *origin = file->origin;
    const char *slash = strrchr(file->name, '/');
    g_autofree char *folder = g_strndup(file->name, slash ? (size_t)(slash - file->name) : 0);
    if (!origin || !origin->ops->list)
        return NULL;
    return origin->ops->list(origin, folder, error);
}

/* Does not look for VMware's .lck file when importing from a hypervisor host, since that host
 * itself reports whether a VM is running. */
gboolean import_file_check_no_vmware_lock(const ImportFile *file, GError **error)
{
    g_autofree char *name = g_path_get_basename(file->name),
                    *lock = g_strconcat(name, ".lck", NULL);
    if (!file->origin || file->origin->ops->open_absolute)
        return TRUE;

    g_auto(GStrv) names = import_file_list_siblings(file, NULL);
    if (!names || !g_strv_contains((const char *const *)names, lock))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s is in use: shut the VM down, and close it in VMware. If that is done, "
                     "remove %s",
                     file->name, lock);
}

GBytes *import_file_load(ImportFile *file, size_t max, GError **error)
{
    if (file->size > max)
        return wire_fail_null(error, WIRE_ERROR_LIMIT,
                              "%s is too large: such a file may have %zu KiB", file->name,
                              max >> 10);
    g_autofree char *data = g_malloc0(file->size + 1);
    if (!import_file_read(file, 0, data, file->size, error))
        return NULL;
    return g_bytes_new_take(g_steal_pointer(&data), file->size);
}

/* ---- a file in memory ---- */

typedef struct {
    ImportFile base;
    GBytes *bytes;
} GbytesFile;

static gboolean gbytes_file_read(ImportFile *file, guint64 offset, void *data, size_t length,
                                 GError **error)
{
    memcpy(data, (const char *)g_bytes_get_data(((GbytesFile *)file)->bytes, NULL) + offset,
           length);
    return TRUE;
}

static void gbytes_file_finalize(ImportFile *file)
{
    g_bytes_unref(((GbytesFile *)file)->bytes);
}

ImportFile *import_file_from_bytes(GBytes *bytes, const char *name)
{
    static const ImportFileOps ops = {.read = gbytes_file_read, .clear = gbytes_file_finalize};
    GbytesFile *file = import_file_new(sizeof *file, &ops, name, g_bytes_get_size(bytes));
    file->bytes = g_bytes_ref(bytes);
    return &file->base;
}

/* ---- a local file ---- */

typedef struct {
    ImportFile base;
    int descriptor;
} LocalFile;

static gboolean local_file_read(ImportFile *file, guint64 offset, void *data, size_t length,
                                GError **error)
{
    ssize_t got = io_pread_up_to(((LocalFile *)file)->descriptor, data, length, (off_t)offset);
    return got == (ssize_t)length ||
           wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be read: %s", file->name,
                     got < 0 ? g_strerror(errno) : "it has become shorter since it was opened");
}

static gboolean local_file_find_data_extent(ImportFile *file, guint64 offset, guint64 *begin,
                                            guint64 *end, GError **error)
{
    *begin = offset;
    (void)io_find_data_extent(((LocalFile *)file)->descriptor, file->size, begin, end);
    return TRUE;
}

static void local_file_close(ImportFile *file)
{
    (void)close(((LocalFile *)file)->descriptor);
}

ImportFile *import_file_from_fd(int descriptor, const char *name, GError **error)
{
    static const ImportFileOps ops = {local_file_read, local_file_find_data_extent,
                                      local_file_close};
    struct stat status;
    if (fstat(descriptor, &status) != 0 || !S_ISREG(status.st_mode)) {
        (void)close(descriptor);
        return wire_fail_null(error, WIRE_ERROR_PARAMS, "%s is not a regular file", name);
    }

    LocalFile *file = import_file_new(sizeof *file, &ops, name, (guint64)status.st_size);
    file->descriptor = descriptor;
    return &file->base;
}

/* ---- a local directory ---- */

typedef struct {
    ImportOrigin base; /* base.name is the directory's real path */
    int descriptor;
    char *named; /* name of the file that the user chose to import */
} Directory;

static int open_beneath(ImportOrigin *origin, const char *name, int flags, GError **error)
{
    const struct open_how how = {.flags = (guint64)flags | O_RDONLY | O_NONBLOCK | O_NOCTTY |
                                          O_CLOEXEC,
                                 .resolve = RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS};
    const int directory = ((Directory *)origin)->descriptor;
    int file;

    do
        file = (int)syscall(SYS_openat2, directory, name, &how, sizeof how);
    while (file < 0 && errno == EINTR);
    if (file >= 0)
        return file;

    if (errno == ENOENT || errno == ENOTDIR)
        return wire_fail_negative(error, WIRE_ERROR_NOT_FOUND, "there is no file %s in %s",
                                  name, origin->name);
    if (errno == EXDEV)
        return wire_fail_negative(error, WIRE_ERROR_PARAMS,
                                  "%s is a link that leads out of %s, and so is not read: "
                                  "replace the link with the file itself",
                                  name, origin->name);
    return wire_fail_errno_negative(error, WIRE_ERROR_STORAGE, "%s in %s can't be opened", name,
                                    origin->name);
}

/* Checks the file that was actually opened, after resolving symlinks. */
static gboolean check_file_importable(const ImportOrigin *origin, int file, const char *name,
                                      GError **error)
{
    g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", file),
                    *path = g_file_read_link(link, NULL);
    return vm_files_check_importable(origin->name, path ? path : "", name, error);
}

static ImportFile *open_file_in_import_dir(ImportOrigin *origin, const char *name,
                                           GError **error)
{
    const int descriptor = open_beneath(origin, name, 0, error);
    if (descriptor < 0)
        return NULL;
    g_autoptr(ImportFile) file = import_file_from_fd(descriptor, name, error);
    if (!file)
        return NULL;

    const gboolean named_by_user = g_str_equal(name, ((Directory *)origin)->named);
    if (!named_by_user && !check_file_importable(origin, descriptor, name, error))
        return NULL;
    if (!vm_files_check_not_in_use(descriptor, name, error))
        return NULL;
    return g_steal_pointer(&file);
}

static char *directory_get_change_stamp(ImportOrigin *origin, const char *name, GError **error)
{
    g_autoptr(ImportFile) file = open_file_in_import_dir(origin, name, error);
    return file ? vm_files_get_size_and_mtime(((LocalFile *)file)->descriptor) : NULL;
}

static GStrv import_directory_list(ImportOrigin *origin, const char *folder, GError **error)
{
    g_auto(Descriptor) descriptor =
        open_beneath(origin, *folder ? folder : ".", O_DIRECTORY, error);
    if (descriptor < 0)
        return NULL;

    g_autofree char *path = g_strdup_printf("/proc/self/fd/%d", descriptor);
    g_autoptr(GPtrArray) entries = directory_list(path, error);
    if (!entries)
        return NULL;

    g_autoptr(GStrvBuilder) names = g_strv_builder_new();
    PTR_EACH (const char, name, entries)
        g_strv_builder_add(names, name);
    return g_strv_builder_end(names);
}

static void import_directory_close(ImportOrigin *origin)
{
    (void)close(((Directory *)origin)->descriptor);
    g_free(((Directory *)origin)->named);
}

/* Resolves symlinks first: referenced files are next to the real file, not to a link to it. */
ImportFile *import_file_new_for_path(const char *path, GError **error)
{
    static const ImportOriginOps ops = {open_file_in_import_dir, import_directory_list,
                                        import_directory_close,
                                        .stamp = directory_get_change_stamp};
    char real[PATH_MAX];
    g_autofree char *folder = realpath(path, real) ? g_path_get_dirname(real) : NULL;
    const int descriptor = folder ? open(folder, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
    if (descriptor < 0)
        return wire_fail_field_null(
            error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE, "source",
            "%s can't be read on the node: %s", path, g_strerror(errno));

    Directory *directory = import_origin_new(sizeof *directory, &ops, folder);
    g_autoptr(ImportOrigin) origin = &directory->base;
    directory->descriptor = descriptor;
    directory->named = g_path_get_basename(real);
    return import_origin_open_file(origin, directory->named, error);
}
