#include "backend/storage/image/copy.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/storage/credentials.h"
#include "backend/storage/device.h"
#include "backend/storage/image/qcow2.h"
#include "backend/storage/image/snapshot_view.h"
#include "backend/storage/tree/metadata.h"
#include "backend/storage/tree/nested.h"
#include "backend/storage/tree/subvolume.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    HEADER_SECONDS = 60, /* seconds for a program that only reads or writes headers */
    MAP_SECONDS = 3600   /* seconds for a program that maps a whole disk's holes */
};

char *volume_locator_to_qemu_img_arg(const VolumeLocator *address)
{
    /* If this fails, qemu-img reports the missing device. */
    (void)storage_device_acquire(address->path, NULL);
    if (address->kind != STORAGE_AT_NETWORK)
        return g_strdup(address->path);

    const StorageNetwork network = storage_network(address->network);
    GString *name = g_string_new(NULL);
    g_string_append_printf(name, "%s:%s", WIRE_OR(network, protocol, "rbd"),
                           WIRE_OR(network, name, ""));
    if (network.snapshot)
        g_string_append_printf(name, "@%s", network.snapshot);
    if (network.user)
        g_string_append_printf(name, ":id=%s", network.user);
    if (network.config)
        g_string_append_printf(name, ":conf=%s", network.config);

    g_autofree char *key = storage_credential_find_key_file(address->network);
    if (key)
        g_string_append_printf(name, ":keyfile=%s", key);
    return g_string_free(name, FALSE);
}

int storage_flush_path_to_disk(const char *path)
{
    struct stat status;
    g_auto(Descriptor) file = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    return file < 0 || fstat(file, &status) < 0 ||
                   (S_ISDIR(status.st_mode) ? syncfs(file) : fsync(file)) < 0
               ? errno
               : 0;
}

/* Makes a reflink copy: both files share their blocks until one is written to. */
static gboolean try_reflink(const VolumeLocator *from, const VolumeLocator *to)
{
    if (from->kind != STORAGE_AT_FILE || to->kind != STORAGE_AT_FILE ||
        from->format != STORAGE_RAW || to->format != STORAGE_RAW)
        return FALSE;
    g_auto(Descriptor) source = open(from->path, O_RDONLY | O_CLOEXEC);
    g_auto(Descriptor) target = open(to->path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    return source >= 0 && target >= 0 && ioctl(target, FICLONE, source) == 0 &&
           fsync(target) == 0;
}

/* Bypassing the page cache gets a copy to disk in half the time, and evicts nothing else from
 * memory. That holds for local file systems, which are detected by O_TMPFILE: NFS lacks it, and
 * needs the cache. */
static const char *cache_mode(const VolumeLocator *to)
{
    g_autofree char *directory =
        to->kind == STORAGE_AT_FILE ? g_path_get_dirname(to->path) : NULL;
    g_auto(Descriptor) file =
        directory ? open(directory, O_TMPFILE | O_RDWR | O_DIRECT | O_CLOEXEC, 0600) : -1;
    return file >= 0 ? "none" : "writeback";
}

gboolean storage_copy_image(const StorageConfig *storage, const VolumeLocator *from,
                            const char *snapshot, const VolumeLocator *to,
                            StorageCopyTarget kind, const Job *job, GError **error)
{
    if (!snapshot && try_reflink(from, to))
        return TRUE;

    g_auto(SnapshotView) view = {0};
    if (snapshot && !snapshot_view_open(&view, from->path, snapshot, error))
        return FALSE;

    g_autofree char *at = snapshot ? g_strdup_printf("snapshot.name=%s", snapshot) : NULL;
    g_autofree char *source = volume_locator_to_qemu_img_arg(from),
                    *target = volume_locator_to_qemu_img_arg(to);
    if (kind != STORAGE_COPY_CREATE && to->kind == STORAGE_AT_BLOCK &&
        to->format == STORAGE_QCOW2)
        text_replace_owned(&target, qcow2_name_for_writing(to->path));

    g_autofree char *limit =
        g_strdup_printf("%" G_GUINT64_FORMAT, storage_config_get_write_limit(storage));

    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    g_strv_builder_add_many(builder, "qemu-img", "convert", "-p", "-t", cache_mode(to), "-f",
                            storage_format_to_string(from->format), "-O",
                            storage_format_to_string(to->format), NULL);
    if (to->kind == STORAGE_AT_NETWORK) /* parallel writes keep all disks busy */
        g_strv_builder_add_many(builder, "-W", "-m", "16", NULL);
    if (storage_config_get_write_limit(storage))
        g_strv_builder_add_many(builder, "-r", limit, NULL);
    if (kind == STORAGE_COPY_SPARSE)
        g_strv_builder_add(builder, "--target-is-zero");
    if (kind != STORAGE_COPY_CREATE)
        g_strv_builder_add(builder, "-n");
    else if (to->format == STORAGE_QCOW2)
        g_strv_builder_add_many(builder, "-o", "cluster_size=1M", NULL);
    if (from->kind == STORAGE_AT_BLOCK && from->format == STORAGE_QCOW2 && !view.name)
        g_strv_builder_add_many(builder, "-T", "none", NULL); /* the cache may be stale */
    if (at && !view.name) /* -U is safe: a running VM does not modify a snapshot */
        g_strv_builder_add_many(builder, "-U", "-l", at, NULL);
    g_strv_builder_add_many(builder, view.name ? view.name : source, target, NULL);

    g_auto(GStrv) argv = g_strv_builder_end(builder);
    return program_run_with_progress((const char *const *)argv, job, "copying the disk", error);
}

/* Reads one number from the JSON output of a qemu-img command. */
static gboolean parse_qemu_img_value(const char *output, const char *command, const char *key,
                                     guint64 *value, GError **error)
{
    g_autoptr(json_t) report = json_loads(output, 0, NULL);
    gint64 found = wire_get_integer(report, key, -1);
    if (found < 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "qemu-img %s reports no %s", command, key);
    *value = (guint64)found;
    return TRUE;
}

gboolean storage_image_size(const VolumeLocator *image, guint64 *size, GError **error)
{
    g_autofree char *name = volume_locator_to_qemu_img_arg(image);
    g_autofree char *output = NULL;
    return QEMU_IMG(HEADER_SECONDS, &output, error, "info", "-f",
                    storage_format_to_string(image->format), "--output", "json", "-U", name) &&
           parse_qemu_img_value(output, "info", "virtual-size", size, error);
}

gboolean storage_image_allocation(const VolumeLocator *image, guint64 *bytes, GError **error)
{
    g_autofree char *name = volume_locator_to_qemu_img_arg(image);
    g_autofree char *output = NULL;
    return QEMU_IMG(MAP_SECONDS, &output, error, "measure", "-f",
                    storage_format_to_string(image->format), "-Oqcow2", "-ocluster_size=1M",
                    "--output=json", "-U", name) &&
           parse_qemu_img_value(output, "measure", "required", bytes, error);
}

gboolean storage_image_resize(const VolumeLocator *image, guint64 size, GError **error)
{
    g_autofree char *name = volume_locator_to_qemu_img_arg(image);
    g_autofree char *text = g_strdup_printf("%" G_GUINT64_FORMAT, size);
    return QEMU_IMG(HEADER_SECONDS, NULL, error, "resize", "-q", "-f",
                    storage_format_to_string(image->format), name, text);
}

/* ---- trees ---- */

static gboolean check_write_result(const char *path, int problem, GError **error)
{
    return !problem ||
           wire_fail_cause(error, problem, WIRE_ERROR_STORAGE, "cannot write %s", path);
}

/* cp may cross into subvolumes: dir_tree_read_inode_attrs() has shown that nothing is mounted
 * inside `from`. cp drops extended attributes silently, so they are compared afterwards. */
gboolean storage_copy_tree(const char *from, const char *to, const Job *job, GError **error)
{
    g_autofree char *content = g_build_filename(from, ".", NULL);
    const char *argv[] = {"cp", "--archive", "--reflink=auto", content, to, NULL};

    g_autoptr(json_t) extras = dir_tree_read_inode_attrs(from, job, error);
    if (!extras)
        return FALSE;

    if (!dir_tree_precreate_btrfs_inodes(to, extras, error))
        return FALSE;
    if (!program_run_with_progress(argv, job, "copying files", error))
        return FALSE;
    if (!dir_tree_copy_xattrs(from, to, error))
        return FALSE;
    if (!dir_tree_apply_inode_attrs(to, extras, job, error))
        return FALSE;
    return check_write_result(to, storage_flush_path_to_disk(to), error);
}

static int open_directory(const char *path)
{
    return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

guint64 storage_subvolume_size_limit(const char *path)
{
    g_auto(Descriptor) directory = open_directory(path);
    return subvolume_get_limit(directory);
}

static gboolean is_subvolume(const char *path)
{
    g_auto(Descriptor) directory = open_directory(path);
    return subvolume_fd_is_root(directory);
}

/* A snapshot would silently lack the files of such a mount. */
static gboolean may_have_mounts_inside(const char *top)
{
    g_autofree char *real = realpath(top, NULL);
    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    if (!real || !mounts)
        return TRUE;

    g_autofree char *inside = g_strconcat(real, "/", NULL);
    PTR_EACH (const Mount, mount, mounts)
        if (g_str_has_prefix(mount->path, inside))
            return TRUE;
    return FALSE;
}

gboolean storage_tree_is_bare_subvolume(const char *path)
{
    g_auto(Descriptor) top = open_directory(path);
    if (!subvolume_fd_is_root(top) || subvolume_get_limit(top))
        return FALSE;

    g_autoptr(GPtrArray) nested = g_ptr_array_new_with_free_func(g_free);
    if (nested_subvolumes_list(top, nested) != 0 || nested->len > 0)
        return FALSE;
    return !may_have_mounts_inside(path);
}

gboolean storage_copy_tree_to_subvolume(const char *from, const char *to, const Job *job,
                                        GError **error)
{
    /* Unlike a failed snapshot, an existing tree must not be removed below. */
    if (access(to, F_OK) == 0)
        return check_write_result(to, EEXIST, error);

    if (!may_have_mounts_inside(from) && nested_subvolumes_snapshot(from, to, job) == 0)
        return TRUE;

    /* Whatever prevents a snapshot, the files can be copied, or the copy says why not. */
    if (!dir_tree_remove(to, error))
        return FALSE;

    g_autofree char *above = g_path_get_dirname(to), *name = g_path_get_basename(to);
    g_auto(Descriptor) folder = open_directory(above);
    if (!check_write_result(to, subvolume_create(folder, name), error))
        return FALSE;
    return storage_copy_tree(from, to, job, error);
}

gboolean storage_copy_tree_as_replacement(const char *from, const char *to, const char *model,
                                          const Job *job, GError **error)
{
    g_autofree char *above = g_path_get_dirname(to);
    if (!is_subvolume(model) || !subvolume_path_is_on_btrfs(above)) {
        if (mkdir(to, 0700) < 0)
            return check_write_result(to, errno, error);
        return storage_copy_tree(from, to, job, error);
    }

    if (!storage_copy_tree_to_subvolume(from, to, job, error))
        return FALSE;

    const guint64 limit = storage_subvolume_size_limit(model);
    if (!limit)
        return TRUE;

    g_auto(Descriptor) copy = open_directory(to);
    if (!check_write_result(to, subvolume_set_limit(copy, limit), error))
        return FALSE;
    return check_write_result(to, subvolume_commit(copy), error);
}
