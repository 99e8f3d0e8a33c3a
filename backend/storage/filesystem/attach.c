#include "backend/storage/filesystem/attach.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/storage/credentials.h"
#include "backend/storage/device.h"
#include "backend/storage/filesystem/mount.h"
#include "backend/storage/tool.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/loop.h>
#include <linux/magic.h>
#include <signal.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#define RUN(output, error, ...)                                                                \
    program_run((const char *[]){__VA_ARGS__, NULL}, STORAGE_TOOL_CHANGE, output, error)

enum { LOOP_TRIES = 64, SECONDS = 20, PAUSE = 50000 /* microseconds */ };

void attached_device_clear(AttachedDevice *device)
{
    if (device->path)
        (void)close(device->descriptor);
    g_clear_pointer(&device->path, g_free);
}

static gboolean open_device(const char *path, int flags, AttachedDevice *device)
{
    int descriptor = open(path, flags | O_CLOEXEC);
    if (descriptor >= 0)
        *device = (AttachedDevice){g_strdup(path), descriptor};
    return descriptor >= 0;
}

static char *read_backing_path_symlink(const char *state)
{
    g_autofree char *link = g_strconcat(state, ".source", NULL);
    return g_file_read_link(link, NULL);
}

/* ---- loop devices ---- */

/* Compares names first, because the status of a loop device on a dead server hangs. */
static gboolean find_loop_device(const GPtrArray *block_devices, const char *file,
                                 const struct stat *status, AttachedDevice *device)
{
    PTR_EACH (const char, name, block_devices) {
        g_autofree char *backing = io_read_text("/sys/block/%s/loop/backing_file", name);
        g_autofree char *path = g_build_filename("/dev", name, NULL);
        struct loop_info64 info = {0};
        if (!backing || !strstr(backing, strrchr(file, '/')) ||
            !open_device(path, O_RDONLY, device))
            continue;

        if (ioctl(device->descriptor, LOOP_GET_STATUS64, &info) == 0 &&
            info.lo_device == status->st_dev && info.lo_inode == status->st_ino)
            return TRUE;
        attached_device_clear(device);
    }
    return FALSE;
}

static gboolean is_file_on_smb_share(const char *file)
{
    struct statfs on = {0};
    (void)statfs(file, &on);
    return (guint32)on.f_type == SMB2_SUPER_MAGIC || (guint32)on.f_type == CIFS_SUPER_MAGIC;
}

/* Flushes and detaches a loop device on SMB. ext4 does not flush its last write, which marks it
 * as unmounted, and the SMB client loses dirty pages once their file is closed. */
static gboolean detach_loop_device_if_on_smb(const char *source, const AttachedDevice *device)
{
    return !is_file_on_smb_share(source) ||
           (fsync(device->descriptor) == 0 && ioctl(device->descriptor, LOOP_CLR_FD, 0) == 0);
}

/* Without direct I/O, ext4's multiple-mount protection would read this node's cache. On SMB
 * a loop device fails with direct I/O; there the protocol's leases keep the caches coherent. */
static gboolean create_loop_device(const char *file, AttachedDevice *device)
{
    g_auto(Descriptor) backing = open(file, O_RDWR | O_NOFOLLOW | O_CLOEXEC);
    if (backing < 0)
        return FALSE;
    const struct loop_config config = {
        .fd = (guint32)backing,
        .block_size = 4096,
        .info.lo_flags =
            is_file_on_smb_share(file) ? 0 : LO_FLAGS_AUTOCLEAR | LO_FLAGS_DIRECT_IO};

    /* Load the loop module: without systemd's static device nodes, nothing loads it on
     * demand. */
    if (access("/dev/loop-control", F_OK) < 0)
        (void)RUN(NULL, NULL, "modprobe", "loop");

    g_auto(Descriptor) control = open("/dev/loop-control", O_RDWR | O_CLOEXEC);
    int problem = control < 0 ? errno : EBUSY;
    for (int tries = 0; control >= 0 && problem == EBUSY && tries < LOOP_TRIES; tries++) {
        g_autofree char *path =
            g_strdup_printf("/dev/loop%d", ioctl(control, LOOP_CTL_GET_FREE));
        if (open_device(path, O_RDWR, device) &&
            ioctl(device->descriptor, LOOP_CONFIGURE, &config) == 0)
            return TRUE;
        problem = errno;
        attached_device_clear(device);
    }

    errno = problem;
    return FALSE;
}

static gboolean open_as_block_device(const char *source, gboolean create,
                                     AttachedDevice *device)
{
    struct stat status;
    if (stat(source, &status) < 0)
        return FALSE;
    if (S_ISBLK(status.st_mode))
        return open_device(source, O_RDONLY, device);

    /* With a second loop device for the file, its file system could be mounted twice. */
    g_autoptr(GPtrArray) block_devices = directory_list("/sys/block", NULL);
    if (!block_devices)
        return FALSE;
    if (find_loop_device(block_devices, source, &status, device))
        return TRUE;
    return create && create_loop_device(source, device);
}

/* ---- Ceph images ---- */

static gboolean is_krbd_device(const char *source)
{
    return source && g_regex_match_simple("^/dev/rbd[0-9]+$", source, 0, 0);
}

/* Returns whether the device still maps this image. The kernel reuses the number of a device
 * that was unmapped by hand. `pool` may be POOL/NAMESPACE; the namespace is not compared. */
static gboolean device_maps_rbd_image(const char *source, const char *pool, const char *image)
{
    const char *number = source + strlen("/dev/rbd");
    g_autofree char *name = io_read_text("/sys/bus/rbd/devices/%s/name", number);
    g_autofree char *mapped = io_read_text("/sys/bus/rbd/devices/%s/pool", number);
    g_autofree char *wanted = g_strndup(pool, strcspn(pool, "/"));
    return name && g_str_equal(g_strchomp(name), image) && mapped &&
           g_str_equal(g_strchomp(mapped), wanted);
}

/* Returns the daemon that has locked its PID file, or 0. */
static pid_t qemu_storage_daemon_pid(const char *state)
{
    g_autofree char *path = g_strconcat(state, ".pid", NULL);
    struct flock lock = {.l_type = F_WRLCK};
    g_auto(Descriptor) file = open(path, O_RDONLY | O_CLOEXEC);
    gboolean runs = file >= 0 && fcntl(file, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
    return runs ? MAX(lock.l_pid, 0) : 0;
}

static gboolean stop_storage_daemon(const char *state)
{
    g_autofree char *file = g_strconcat(state, ".image", NULL);
    Waiter waiter = waiter_with_retry_timeout(NULL, SECONDS, PAUSE);
    if (umount2(file, UMOUNT_NOFOLLOW) < 0 && errno == EBUSY)
        return FALSE;
    (void)unlink(file);

    for (pid_t daemon; (daemon = qemu_storage_daemon_pid(state));)
        if (kill(daemon, SIGTERM) == 0 && !wait_before_retry(&waiter))
            return FALSE;
    return TRUE;
}

static char *start_qemu_storage_daemon(const char *state, json_t *image, const char *key,
                                       GError **error)
{
    g_autofree char *file = g_strconcat(state, ".image", NULL),
                    *pid = g_strconcat(state, ".pid", NULL);
    g_autofree char *blockdev = json_dumps(image, JSON_COMPACT);
    g_autofree char *export = g_strconcat(
        "fuse,id=export,node-name=image,writable=on,allow-other=off,mountpoint=", file, NULL);
    g_autofree char *secret =
        g_strconcat("secret,id=key,", key ? "format=base64,file=" : "data=none", key, NULL);

    if (qemu_storage_daemon_pid(state))
        return g_steal_pointer(&file);

    (void)stop_storage_daemon(state);
    if (!io_replace_path(file, "", 0, 0644, error))
        return NULL;
    if (!RUN(NULL, error, "qemu-storage-daemon", "--daemonize", "--pidfile", pid, "--object",
             secret, "--blockdev", blockdev, "--export", export))
        return NULL;
    return g_steal_pointer(&file);
}

/* Unlike Ceph's programs, the kernel must be told the protocol's version, and monitors may
 * offer only one. Returns the device. */
static char *map_with_krbd(const char *name, const char *config, const char *user,
                           const char *key, GError **error)
{
    static const char *const modes[] = {"ms_mode=prefer-crc", "ms_mode=legacy"};
    g_autoptr(GString) failures = g_string_new(NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(modes); i++) {
        g_autoptr(GError) failure = NULL;
        char *device = NULL;
        if (RUN(&device, &failure, "rbd", "device", "map", name, "--options", modes[i],
                "--conf", config, "--id", user, key ? "--keyfile" : NULL, key))
            return device;
        if (wire_error_code(failure) != WIRE_ERROR_FAILED)
            return wire_pass_null(error, &failure);
        text_append_item(failures, "; ", "%s", failure->message);
    }

    return wire_fail_null(error, WIRE_ERROR_FAILED, "%s", failures->str);
}

static char *map_rbd_image(const char *state, const json_t *network, GError **error)
{
    const char *name = wire_get_string(network, "name", ""),
               *user = wire_get_string(network, "user", "admin");
    const char *config = wire_get_string(network, "config", "/etc/ceph/ceph.conf");
    g_autofree char *pool = g_path_get_dirname(name), *image = g_path_get_basename(name);
    g_autofree char *key = storage_credential_find_key_file(network),
                    *source = read_backing_path_symlink(state);

    if (is_krbd_device(source) && device_maps_rbd_image(source, pool, image))
        return g_steal_pointer(&source);
    if (!qemu_storage_daemon_pid(state) &&
        (access("/sys/bus/rbd", F_OK) == 0 || RUN(NULL, NULL, "modprobe", "rbd")))
        return map_with_krbd(name, config, user, key, error);

    g_autoptr(json_t) options = json_pack(
        "{s:s,s:s,s:s,s:s,s:s,s:s,s:s*,s:s,s:{s:b}}", "driver", "rbd", "node-name", "image",
        "pool", pool, "image", image, "conf", config, "user", user, "key-secret",
        key ? "key" : NULL, "discard", "unmap", "cache", "direct", TRUE);
    return start_qemu_storage_daemon(state, options, key, error);
}

/* ---- any volume ---- */

gboolean attach_volume(const char *state, const VolumeLocator *raw, AttachedDevice *device,
                       GError **error)
{
    g_autofree char *link = g_strconcat(state, ".source", NULL),
                    *known = read_backing_path_symlink(state);

    g_autofree char *source = NULL;
    if (raw->network)
        source = map_rbd_image(state, raw->network, error);
    else
        source = g_strdup(raw->path);
    if (!source || !storage_device_acquire(source, error))
        return FALSE;

    if (g_strcmp0(known, source) != 0)
        (void)unlink(link);
    if ((symlink(source, link) != 0 && errno != EEXIST) ||
        !open_as_block_device(source, TRUE, device))
        return wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE,
                               "cannot open %s as a block device", source);
    return TRUE;
}

gboolean attached_device_open_if_mounted(const char *state, AttachedDevice *device)
{
    g_autofree char *source = read_backing_path_symlink(state);
    g_auto(AttachedDevice) exclusive = {0};
    return source && open_as_block_device(source, FALSE, device) &&
           !open_device(device->path, O_RDONLY | O_EXCL, &exclusive) && errno == EBUSY;
}

gboolean attached_device_refresh_size(const char *state, const AttachedDevice *device,
                                      guint64 size, GError **error)
{
    g_autofree char *file = g_strconcat(state, ".image", NULL);
    Waiter waiter = waiter_with_retry_timeout(NULL, SECONDS, PAUSE);
    if (qemu_storage_daemon_pid(state))
        (void)!truncate(file, (off_t)size);

    do {
        /* Only loop devices need to be told the new size. */
        (void)ioctl(device->descriptor, LOOP_SET_CAPACITY, 0);
        if (lseek(device->descriptor, 0, SEEK_END) >= (off_t)size)
            return TRUE;
    } while (wait_before_retry(&waiter));

    return wait_fail(
        &waiter, error,
        "%s does not show the volume's new size: restart the container, and resize it again",
        device->path);
}

gboolean detach_volume(const char *state)
{
    g_autofree char *link = g_strconcat(state, ".source", NULL),
                    *source = read_backing_path_symlink(state);
    AttachedDevice device = {0};
    const gboolean mounted = attached_device_open_if_mounted(state, &device),
                   exists = device.path != NULL;
    const gboolean busy = mounted || (exists && !detach_loop_device_if_on_smb(source, &device));
    attached_device_clear(&device);

    if (busy)
        return FALSE;
    if (!stop_storage_daemon(state))
        return FALSE;
    if (exists && is_krbd_device(source) && !RUN(NULL, NULL, "rbd", "device", "unmap", source))
        return FALSE;

    (void)unlink(link);
    return TRUE;
}

/* ---- from a device to its volume ---- */

/* Returns MAJOR:MINOR for a device and the name for a file (g_free), or NULL. */
static char *identify_source(const char *link)
{
    g_autofree char *source = g_file_read_link(link, NULL);
    if (!source)
        return NULL;
    if (!g_str_has_prefix(source, "/dev/"))
        return g_path_get_basename(source);

    struct stat status;
    if (stat(source, &status) < 0)
        return NULL;
    return g_strdup_printf("%u:%u", major(status.st_rdev), minor(status.st_rdev));
}

static gboolean add_attached_volumes(json_t *volumes, const char *directory, GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(directory, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        if (!g_pattern_match_simple(".*.source", name))
            continue;

        g_autofree char *link = g_build_filename(directory, name, NULL);
        g_autofree char *key = identify_source(link);
        if (!key)
            continue;

        g_autofree char *volume = g_strndup(name + 1, strlen(name + 1) - strlen(".source"));
        if (!json_object_get(volumes, key))
            json_object_set_new(volumes, key, json_array());
        wire_array_add_printf(json_object_get(volumes, key), "%s/%s", directory, volume);
    }
    return TRUE;
}

json_t *attached_volumes_list(GError **error)
{
    g_autoptr(GPtrArray) storages = directory_list(FILESYSTEM_MOUNTS, error);
    if (!storages)
        return NULL;

    g_autoptr(json_t) volumes = json_object();
    PTR_EACH (const char, storage, storages) {
        g_autofree char *directory = g_build_filename(FILESYSTEM_MOUNTS, storage, NULL);
        if (!add_attached_volumes(volumes, directory, error))
            return NULL;
    }
    return g_steal_pointer(&volumes);
}

const json_t *attached_volumes_find(const json_t *volumes, const char *device)
{
    g_autofree char *file = io_read_text("/sys/dev/block/%s/loop/backing_file", device);
    if (!file)
        return json_object_get(volumes, device);

    g_autofree char *name = g_path_get_basename(g_strchomp(file));
    return json_object_get(volumes, name);
}
