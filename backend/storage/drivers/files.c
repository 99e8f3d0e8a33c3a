#include "backend/storage/drivers/files.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/proc.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/mount_record.h"
#include "backend/storage/tool.h"
#include "backend/wire/message.h"
#include "backend/wire/values/volume_name.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define MARKER ".gantry-storage"

enum { OFFERS_MAX = 100, MARKER_MAX = 64 };

char *storage_files_root_path(const StorageConfig *storage)
{
    const char *path = wire_get_string(storage->parameters, "path", NULL);
    return path ? g_strdup(path) : g_build_filename(STORAGE_MOUNTS, storage->name, NULL);
}

static gboolean is_mount_root(int directory)
{
    /* A bind mount may have the device number of its parent directory. */
    struct statx status;
    if (statx(directory, "", AT_EMPTY_PATH, 0, &status) == 0 &&
        (status.stx_attributes & STATX_ATTR_MOUNT_ROOT))
        return TRUE;

    struct stat own, above;
    return fstat(directory, &own) == 0 &&
           fstatat(directory, "..", &above, AT_SYMLINK_NOFOLLOW) == 0 &&
           (own.st_dev != above.st_dev || own.st_ino == above.st_ino);
}

/* The file system of a dead disk stays mounted, and its directories still open. */
static gboolean has_io_error(const char *path)
{
    g_autoptr(GDir) listing = g_dir_open(path, 0, NULL);
    errno = 0;
    return listing && !g_dir_read_name(listing) && errno == EIO;
}

static gboolean storage_requires_mount_point(const StorageConfig *storage)
{
    return json_is_true(json_object_get(storage->parameters, "mountpoint")) ||
           !json_object_get(storage->parameters, "path");
}

int storage_files_open_directory(const StorageConfig *storage, GError **error)
{
    g_autofree char *path = storage_files_root_path(storage);
    g_auto(Descriptor) directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 && errno == ENOENT) {
        wire_error_set_with_reason(
            error, wire_reason_from_errno(ENOENT), WIRE_ERROR_UNAVAILABLE, NULL,
            "storage %s: there is no directory %s: restore or mount it", storage->name, path);
        return -1;
    }
    if (directory < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_UNAVAILABLE,
                                        "storage %s: %s can't be opened", storage->name, path);

    if (storage_requires_mount_point(storage) && !is_mount_root(directory))
        return wire_fail_negative(
            error, WIRE_ERROR_UNAVAILABLE,
            "storage %s: nothing is mounted on %s: mount it; Gantry writes nothing "
            "there until then",
            storage->name, path);
    if (has_io_error(path))
        return wire_fail_negative(error, WIRE_ERROR_UNAVAILABLE,
                                  "storage %s: %s cannot be read because of an I/O error: see "
                                  "'journalctl -k'",
                                  storage->name, path);
    if (!storage_check_still_mounted(storage, path, error))
        return -1;
    return g_steal_fd(&directory);
}

static gboolean read_mount_id(int descriptor, guint64 *mount)
{
    g_autofree char *text = io_read_text("/proc/thread-self/fdinfo/%d", descriptor);
    const char *at = text ? strstr(text, "mnt_id:") : NULL;
    if (!at)
        return FALSE;
    at += strlen("mnt_id:");
    return proc_scan_number(&at, mount);
}

static gboolean fail_directory_access(int reason, GError **error)
{
    if (reason != ENOENT && reason != ENOTDIR)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "the directory can't be read: %s",
                         g_strerror(reason));
    return wire_fail(
        error, WIRE_ERROR_UNAVAILABLE,
        reason == ENOENT
            ? "the directory does not exist; create it, or correct 'storages' in gantryd.yaml"
            : "this is not a directory; correct 'storages' in gantryd.yaml");
}

gboolean storage_measure_directory(const char *path, StorageUsage *usage, GError **error)
{
    g_auto(Descriptor) directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct statvfs status;
    if (directory < 0 || fstatvfs(directory, &status) < 0)
        return fail_directory_access(errno, error);

    guint64 id = 0, block = status.f_frsize ? status.f_frsize : status.f_bsize;
    g_autoptr(GPtrArray) mounts = read_mount_id(directory, &id) ? mounts_read(NULL) : NULL;
    const Mount *own = NULL;
    PTR_EACH (const Mount, mount, mounts)
        if (!own && mount->id == id)
            own = mount;
    if (own && own->read_only_after_error)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "the kernel has made %s read-only, usually after a "
                         "disk error: see 'journalctl -k'",
                         own->path);

    *usage =
        (StorageUsage){.total = status.f_blocks * block,
                       .used = (status.f_blocks - MIN(status.f_bfree, status.f_blocks)) * block,
                       .filesystem = own ? g_strdup(own->type) : NULL};
    return TRUE;
}

gboolean storage_config_is_shared(const StorageDriver *driver, const StorageConfig *storage)
{
    return driver->shared || wire_get_boolean(storage->parameters, "shared", FALSE);
}

gboolean storage_is_shared_by_nodes(const json_t *catalog, const char *name)
{
    StorageConfig storage;
    const StorageDriver *driver =
        name ? storage_config_find_even_if_down(catalog, name, &storage, NULL) : NULL;
    return driver && storage_config_is_shared(driver, &storage);
}

const StorageDriver *storage_files_pick_image_storage(const json_t *catalog, gboolean shared,
                                                      StorageConfig *storage)
{
    g_autoptr(GPtrArray) names = storage_list_storages_oldest_first(catalog);
    for (guint i = 0; i < 2 * names->len; i++) {
        const char *name = names->pdata[i < names->len ? i : i - names->len];
        const StorageDriver *driver = storage_config_find(catalog, name, storage, NULL);
        if (!driver || !(driver->contents & STORAGE_ISO))
            continue;

        const gboolean first_round = i < names->len;
        if (first_round && storage_config_is_shared(driver, storage) != shared)
            continue;
        if (!storage_allows_content(json_object_get(catalog, name), driver, STORAGE_IMAGES))
            continue;
        if (driver->activate(storage, NULL))
            return driver;
    }
    return NULL;
}

gboolean storage_files_create_marker(const StorageConfig *storage, GError **error)
{
    g_autofree char *path = storage_files_volume_path(storage, MARKER, STORAGE_RAW);
    g_autofree char *marker = g_uuid_string_random();
    g_autofree char *part = g_strdup_printf("%s.%s", path, marker);
    g_autoptr(GError) failure = NULL;

    if (io_replace_path(part, marker, -1, 0644, &failure))
        (void)storage_files_rename_durably(part, path, &failure);
    (void)unlink(part);

    /* WIRE_ERROR_STATE: another node was first. */
    if (failure && !g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_STATE))
        return wire_fail(error, WIRE_ERROR_STORAGE, "cannot write %s: %s", path,
                         failure->message);
    return TRUE;
}

char *storage_files_read_marker(const StorageConfig *storage, GError **error)
{
    g_autofree char *path = storage_files_volume_path(storage, MARKER, STORAGE_RAW);
    g_auto(Descriptor) file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
        return wire_fail_errno_null(error,
                                    errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE,
                                    "cannot open %s", path);

    char text[MARKER_MAX];
    const ssize_t length = read(file, text, sizeof text);
    if (length < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot read %s", path);
    if (length == 0 || !g_utf8_validate(text, length, NULL))
        return wire_fail_null(error, WIRE_ERROR_PARSE, "%s is damaged: delete it", path);
    return g_strndup(text, (gsize)length);
}

char *storage_files_volume_name_for_path(const StorageConfig *storage, const char *location)
{
    g_autofree char *top = storage_files_root_path(storage);
    size_t length = strlen(top);
    while (length > 1 && top[length - 1] == '/')
        length--;
    return strncmp(location, top, length) == 0 && location[length] == '/'
               ? g_strdup(location + length + 1)
               : NULL;
}

char *storage_files_volume_path(const StorageConfig *storage, const char *volume,
                                StorageFormat format)
{
    g_autofree char *top = storage_files_root_path(storage);
    return g_build_filename(top, volume, NULL);
}

static gboolean is_mount_usable_as_storage(const Mount *mount, const char *filesystem)
{
    const gboolean of_system = strcmp(mount->path, "/") == 0 ||
                               g_str_has_prefix(mount->path, "/boot") ||
                               g_str_has_prefix(mount->path, "/etc/");
    if (of_system || !g_str_has_prefix(mount->source, "/dev/"))
        return FALSE;
    return !filesystem || strcmp(mount->type, filesystem) == 0;
}

void storage_files_scan_mounts(const char *filesystem, json_t *offers)
{
    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    json_t *paths = json_array();
    PTR_EACH (const Mount, mount, mounts)
        if (json_array_size(paths) < OFFERS_MAX &&
            is_mount_usable_as_storage(mount, filesystem))
            wire_array_add(paths, mount->path);
    json_object_set_new(offers, "path", paths);
}

gboolean storage_files_check_volume_path(const StorageConfig *storage, const char *volume,
                                         GError **error)
{
    gboolean ok = *volume && strlen(volume) < PATH_MAX / 2;
    SPLIT_EACH (part, volume, "/")
        ok = ok && *part && *part != '.';
    return ok || wire_fail(error, WIRE_ERROR_PARAMS, "storage %s has no volume '%s'",
                           storage->name, volume);
}

gboolean storage_files_check_volume_name(const StorageConfig *storage, const VolumeSpec *spec,
                                         GError **error)
{
    if (spec->volume)
        return storage_files_check_volume_path(storage, spec->volume, error);
    size_t length = strlen(spec->name);
    if (length > 0 && length <= 128 && spec->name[0] != '.' && !strpbrk(spec->name, "/@"))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_PARAMS, "'%s' is not a valid volume name", spec->name);
}

char *storage_files_temporary_path(const char *path)
{
    g_autofree char *directory = g_path_get_dirname(path);
    g_autofree char *base = g_path_get_basename(path);
    g_autofree char *part = storage_temp_name_for_volume(base);
    g_autofree char *hidden = g_strconcat(".", part, NULL);
    return g_build_filename(directory, hidden, NULL);
}

gboolean storage_files_check_free_space(const StorageConfig *storage, const VolumeSpec *spec,
                                        GError **error)
{
    struct statvfs status;
    g_autofree char *path = storage_files_root_path(storage);
    if (statvfs(path, &status) == 0)
        return storage_check_volume_fits(storage, (guint64)status.f_bavail * status.f_frsize,
                                         spec, error);
    return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE,
                           "storage %s: cannot read its free space", storage->name);
}

/* Keeps the node's users out of container files: root in a container could leave a setuid
 * program that makes them root. The containers' root user gets access through its group. */
static gboolean allow_only_container_root_user(const char *parent, const VolumeSpec *spec)
{
    return (!spec->gid || lchown(parent, (uid_t)-1, spec->gid) == 0) &&
           chmod(parent, 0710) == 0;
}

void storage_files_allow_qemu_access(const char *path)
{
    const mode_t search = S_IXGRP | S_IXOTH;
    g_autofree char *folder = g_path_get_dirname(path);
    g_auto(Descriptor) directory =
        open(folder, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    struct stat status;
    /* Only change a root:root directory: any other owner or group was set to give QEMU
     * access. */
    if (directory >= 0 && fstat(directory, &status) == 0 && !status.st_uid && !status.st_gid &&
        !(status.st_mode & S_IXOTH))
        (void)fchmod(directory, (status.st_mode & ALLPERMS) | search);
}

/* QEMU and container users are not root: they need search permission on the directory, whatever
 * the agent's umask is. */
gboolean storage_files_make_parent(const char *path, const VolumeSpec *spec, GError **error)
{
    g_autofree char *parent = g_path_get_dirname(path);
    if (volume_name_get_vmid_from_dir(path)) {
        if (!storage_files_make_parent(parent, spec, error))
            return FALSE;
        storage_files_allow_qemu_access(path);
    }

    gboolean made = mkdir(parent, 0755) == 0;
    if (made)
        (void)storage_files_sync_parent(parent); /* so the new directory survives a crash */
    else if (errno != EEXIST)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", parent);

    gboolean accessible = TRUE;
    if (spec->format == STORAGE_TREE && !spec->volume)
        accessible = allow_only_container_root_user(parent, spec);
    else if (made)
        accessible = chmod(parent, 0755) == 0;
    if (!accessible)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", parent);
    return TRUE;
}

/* Emulates RENAME_NOREPLACE for NFS: hard-links a file, or renames a directory over a new empty
 * one. In both cases only one of two racing callers succeeds. */
static int rename_noreplace_nfs(const char *temporary, const char *path)
{
    struct stat status;
    if (lstat(temporary, &status) < 0)
        return -1;
    if (!S_ISDIR(status.st_mode))
        return link(temporary, path) < 0 ? -1 : unlink(temporary);
    return mkdir(path, 0700) < 0 ? -1 : rename(temporary, path);
}

int storage_files_sync_parent(const char *path)
{
    g_autofree char *folder = g_path_get_dirname(path);
    return io_sync_path(folder) ? 0 : errno;
}

gboolean storage_files_rename_durably(const char *temporary, const char *path, GError **error)
{
    int problem = storage_flush_path_to_disk(temporary);
    if (!problem && renameat2(AT_FDCWD, temporary, AT_FDCWD, path, RENAME_NOREPLACE) < 0 &&
        (errno != EINVAL || rename_noreplace_nfs(temporary, path) < 0))
        problem = errno;
    if (!problem)
        problem = storage_files_sync_parent(path);

    if (!problem)
        return TRUE;
    return wire_fail_cause(error, problem,
                           problem == EEXIST ? WIRE_ERROR_STATE : WIRE_ERROR_STORAGE,
                           problem == EEXIST ? "%s exists already" : "cannot create %s", path);
}

gboolean storage_files_list_directories(const StorageConfig *storage, const char *folder,
                                        StorageListing *listing, GError **error)
{
    g_autofree char *path = storage_files_volume_path(storage, folder, STORAGE_TREE);
    g_autoptr(GPtrArray) names = directory_list(path, error);
    if (!names) {
        storage_listing_clear(listing);
        return FALSE;
    }

    PTR_EACH (const char, name, names) {
        if (listing->more)
            break;
        if (storage_is_name_of_other_guest(name, storage->only_guest))
            continue;
        if (name[0] == '.' || strchr(name, '@'))
            continue;
        const gboolean is_guest_id = !name[strspn(name, "0123456789")];
        if (g_str_equal(folder, "images") && is_guest_id)
            continue;

        struct stat status;
        g_autofree char *inner = g_build_filename(path, name, NULL);
        if (lstat(inner, &status) < 0 || !S_ISDIR(status.st_mode))
            continue;

        const StorageVolume tree = {.name = g_strdup_printf("%s/%s", folder, name),
                                    .format = "tree",
                                    .modified = status.st_mtim.tv_sec};
        storage_listing_add(listing, tree);
    }

    g_ptr_array_sort(listing->volumes, storage_volume_compare);
    return TRUE;
}
