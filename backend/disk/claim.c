#include "backend/disk/claim.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/text.h"
#include "backend/disk/devices.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { END_BYTES = 1 << 20, WIPE_SECONDS = 300, SETTLE_SECONDS = 40 };

DiskHandle *disk_handle_open_by_name(const char *name, GError **error)
{
    g_autofree char *path = g_strconcat("/dev/", name, NULL);
    struct stat status;
    if (lstat(path, &status) < 0 || !S_ISBLK(status.st_mode))
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "%s is not a block device", path);

    int file = open(path, O_RDONLY | O_CLOEXEC);
    if (file < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_UNAVAILABLE, "%s can't be opened", path);

    DiskHandle *pin = g_new(DiskHandle, 1);
    *pin = (DiskHandle){g_steal_pointer(&path), file};
    return pin;
}

void disk_handle_close(DiskHandle *pin)
{
    if (!pin)
        return;
    (void)close(pin->pin);
    g_free(pin->path);
    g_free(pin);
}

/* Compares the text of the fd symlinks: following them could block on a dead server. A link's
 * mode is the access mode of its open file. Readers are ignored, as they are transient: udev,
 * LVM, smartctl. directory is the process's /proc/PID/fd, and descriptors are the names in it.
 */
static gboolean process_has_disk_open_for_write(const char *directory,
                                                const GPtrArray *descriptors,
                                                const DiskHandle *pin,
                                                const char *const *partitions)
{
    PTR_EACH (const char, name, descriptors) {
        g_autofree char *link = g_build_filename(directory, name, NULL);
        g_autofree char *file = g_file_read_link(link, NULL);
        if (!file)
            continue;

        const gboolean on_disk =
            g_str_equal(file, pin->path) || (partitions && g_strv_contains(partitions, file));
        struct stat status;
        if (on_disk && lstat(link, &status) == 0 && status.st_mode & S_IWUSR)
            return TRUE;
    }
    return FALSE;
}

/* Scans /proc for writers: QEMU and dd do not open a device exclusively. */
static gboolean check_disk_has_no_writers(const DiskHandle *pin, const char *const *partitions,
                                          GError **error)
{
    g_autoptr(GPtrArray) processes = directory_list("/proc", error);
    if (!processes)
        return FALSE;

    PTR_EACH (const char, name, processes) {
        if (!g_ascii_isdigit(*name))
            continue;

        g_autoptr(GError) failure = NULL;
        g_autofree char *directory = g_build_filename("/proc", name, "fd", NULL);
        g_autoptr(GPtrArray) descriptors = directory_list(directory, &failure);
        /* A process that has just ended is no error. */
        if (!descriptors && access(directory, R_OK) == 0)
            return wire_pass(error, &failure);
        if (!process_has_disk_open_for_write(directory, descriptors, pin, partitions))
            continue;

        g_autofree char *program = io_read_text("/proc/%s/comm", name);
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "process %s (%s) has %s open for writing: end it first", name,
                         program ? g_strchomp(program) : "?", pin->path);
    }
    return TRUE;
}

/* Opens the device exclusively; returns the descriptor or -1. While it is open, neither the
 * device nor its partitions can be mounted or mapped. */
static int open_exclusive(const DiskHandle *pin, const char *const *partitions, GError **error)
{
    struct stat pinned, claimed;
    if (!check_disk_has_no_writers(pin, partitions, error))
        return -1;

    int file = open(pin->path, O_RDONLY | O_EXCL | O_CLOEXEC);
    if (file < 0 && errno == EBUSY)
        return wire_fail_negative(error, WIRE_ERROR_BUSY,
                                  "the kernel has %s in use, perhaps mounted in a container: "
                                  "'fuser -vm %s' may show by whom",
                                  pin->path, pin->path);
    if (file < 0)
        return wire_fail_errno_negative(error, WIRE_ERROR_UNAVAILABLE, "%s can't be opened",
                                        pin->path);

    if (fstat(pin->pin, &pinned) == 0 && fstat(file, &claimed) == 0 &&
        pinned.st_rdev == claimed.st_rdev)
        return file;
    (void)close(file);
    return wire_fail_negative(error, WIRE_ERROR_CONFLICT, "%s now refers to a different device",
                              pin->path);
}

gboolean disk_check_not_busy(const DiskHandle *pin, const char *const *partitions,
                             GError **error)
{
    g_auto(Descriptor) file = open_exclusive(pin, partitions, error);
    return file >= 0;
}

/* Zeroes both ends of the device: ZFS and Ceph store more there than the signature that wipefs
 * erases. */
static gboolean zero_device_ends(int file)
{
    g_autofree char *zeros = g_malloc0(END_BYTES);
    off_t size = lseek(file, 0, SEEK_END);
    size_t length = (size_t)MIN(size, END_BYTES);
    return size >= 0 && io_write_all_at(file, zeros, length, 0) &&
           io_write_all_at(file, zeros, length, size - (off_t)length) && fsync(file) == 0;
}

/* --force is needed because the caller's exclusive open would also block wipefs. */
static gboolean erase_signatures(const char *path, const Job *job, GError **error)
{
    const char *argv[] = {"wipefs", "--all", "--force", "--quiet", path, NULL};
    job_log(job, "erasing %s", path);
    if (!program_run(argv, WIPE_SECONDS, NULL, error))
        return FALSE;
    g_auto(Descriptor) file = open(path, O_WRONLY | O_CLOEXEC);
    return (file >= 0 && zero_device_ends(file)) ||
           wire_fail_errno(error, WIRE_ERROR_FAILED, "%s can't be written", path);
}

static gboolean check_no_signatures(const char *path, GError **error)
{
    g_autoptr(json_t) signatures = disk_read_signatures(path, error);
    if (!signatures)
        return FALSE;
    if (json_array_size(signatures) == 0)
        return TRUE;

    const DiskSignature first = disk_signature(json_array_get(signatures, 0));
    return wire_fail(error, WIRE_ERROR_FAILED,
                     "%s still holds %s after it was wiped: the disk may be failing", path,
                     WIRE_OR(first, type, "data"));
}

void disk_await_udev(void)
{
    const char *argv[] = {"udevadm", "settle", "--timeout=30", NULL};
    if (access("/run/udev/control", F_OK) == 0)
        (void)program_run(argv, SETTLE_SECONDS, NULL, NULL);
}

gboolean disk_wipe(const DiskHandle *pin, const char *const *partitions, const Job *job,
                   GError **error)
{
    const char *argv[] = {"partx", "--delete", pin->path, NULL};
    g_autoptr(GError) failure = NULL;

    int file = open_exclusive(pin, partitions, error);
    gboolean ok = file >= 0, divided = partitions && *partitions;
    for (size_t i = 0; ok && divided && partitions[i]; i++)
        ok = erase_signatures(partitions[i], job, error);

    /* udev opens the partitions briefly after each write. */
    disk_await_udev();
    ok = ok && erase_signatures(pin->path, job, error) && check_no_signatures(pin->path, error);
    disk_await_udev();

    if (ok && divided && ioctl(file, BLKRRPART) < 0 &&
        !program_run(argv, WIPE_SECONDS, NULL, &failure))
        job_warn(job, "the kernel shows the old partitions until the next boot: %s",
                 failure->message);

    io_close(&file);
    disk_await_udev();
    return ok;
}

gboolean disk_write_gpt(const DiskHandle *pin, const char *uuid, GError **error)
{
    const char *argv[] = {"sfdisk", "--quiet", "--lock", pin->path, NULL};
    g_autofree char *script =
        g_strconcat("label: gpt\n", uuid ? "label-id: " : NULL, uuid, "\n", NULL);
    gboolean written = program_run_with_input(argv, script, WIPE_SECONDS, NULL, error);
    disk_await_udev();
    return written &&
           (disk_has_empty_gpt(pin) ||
            wire_fail(
                error, WIRE_ERROR_FAILED,
                "%s lacks the partition table that was just written: the disk may be failing",
                pin->path));
}

gboolean disk_has_empty_gpt(const DiskHandle *pin)
{
    const char *argv[] = {"sfdisk", "--json", pin->path, NULL};
    g_autoptr(json_t) signatures = disk_read_signatures(pin->path, NULL);
    g_autofree char *output = NULL;
    WIRE_EACH (disk_signature, signature, signatures)
        if (!text_is_any(signature.type, "gpt", "PMBR"))
            return FALSE;

    if (!signatures || !program_run(argv, WIPE_SECONDS, &output, NULL))
        return FALSE;

    g_autoptr(json_t) report = json_loads(output, 0, NULL);
    const json_t *table = json_object_get(report, "partitiontable");
    return g_str_equal(wire_get_string(table, "label", ""), "gpt") &&
           json_array_size(json_object_get(table, "partitions")) == 0;
}
