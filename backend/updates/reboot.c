#include "backend/updates/reboot.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/base/program.h"
#include "backend/base/size.h"
#include "backend/base/text.h"
#include "backend/updates/packages.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#define IMAGE  "vmlinuz-"
#define INITRD "initrd.img-"

enum {
    /* The x86 boot header: see the kernel's Documentation/arch/x86/boot.rst. */
    HEADER_MAGIC = 0x202,
    HEADER_VERSION = 0x20E,
    HEADER_BASE = 0x200,
    LIST_MAX = 1 << 16,
    MODULES_MAX = 16 << 20,
    ROOM_LEAST = 64 << 20 /* minimum free bytes in /boot, even if the estimate is lower */
};

static char *read_kernel_sysctl(const char *name)
{
    g_autofree char *path = g_strconcat("/proc/sys/kernel/", name, NULL);
    char *value = proc_read_attribute_file(AT_FDCWD, path);
    return value ? value : g_strdup("");
}

char *reboot_get_running_kernel_release(void)
{
    return read_kernel_sysctl("osrelease");
}

/* Converts 6.1.0-18-cloud-amd64 to 6.1.0-18: the flavour must not affect version comparison. */
static char *strip_kernel_flavour(const char *release)
{
    const char *end = release;
    while (*end && !(end[0] == '-' && g_ascii_isalpha(end[1])))
        end++;
    return g_strndup(release, (gsize)(end - release));
}

static gboolean is_newer_kernel_release(const char *release, const char *than)
{
    g_autofree char *one = strip_kernel_flavour(release), *other = strip_kernel_flavour(than);
    return strverscmp(one, other) > 0;
}

/* Returns the newest installed kernel release if it is newer than the running one, or NULL. */
static char *find_newer_kernel(const RebootPaths *paths, const GPtrArray *boot_files)
{
    char *newest = NULL;
    PTR_EACH (const char, name, boot_files) {
        if (!g_str_has_prefix(name, IMAGE) || strstr(name, ".dpkg-"))
            continue;
        const char *release = name + strlen(IMAGE);
        if (g_ascii_isdigit(*release) &&
            is_newer_kernel_release(release, newest ? newest : paths->release))
            text_replace_with_copy(&newest, release);
    }
    return newest;
}

/* Debian replaces a kernel under the same name as long as its ABI is unchanged. An x86 image
 * contains the text of uname -v, which, unlike the file's mtime, does not depend on a clock. */
static gboolean was_running_kernel_updated(const RebootPaths *paths)
{
    g_autofree char *path = g_strdup_printf("%s/" IMAGE "%s", paths->boot, paths->release);
    guint8 head[HEADER_VERSION + 2];
    char text[512] = "";
    g_auto(Descriptor) image = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (image < 0)
        return FALSE;

    if (io_pread_up_to(image, head, sizeof head, 0) == (ssize_t)sizeof head &&
        memcmp(head + HEADER_MAGIC, "HdrS", 4) == 0)
        (void)io_pread_up_to(image, text, sizeof text - 1,
                             HEADER_BASE + head[HEADER_VERSION] +
                                 (head[HEADER_VERSION + 1] << 8));

    /* Use a substring search, since uname truncates its version string to 64 bytes. */
    return g_str_has_prefix(text, paths->release) && !strstr(text, paths->build);
}

static void add_reboot_required_file_reason(json_t *reasons, const char *run)
{
    g_autofree char *mark = g_build_filename(run, "reboot-required", NULL);
    g_autofree char *path = g_strconcat(mark, ".pkgs", NULL);
    if (access(mark, F_OK) != 0)
        return;

    g_autoptr(GString) list = io_read_file(AT_FDCWD, path, LIST_MAX);
    g_autoptr(json_t) names = json_array();
    SPLIT_EACH (line, list ? list->str : "", "\n")
        if (*g_strstrip(line) && !wire_array_has(names, line))
            wire_array_add(names, line);

    g_autofree char *joined = packages_join_names(names);
    wire_array_add_printf(reasons, "requested by %s", *joined ? joined : mark);
}

json_t *reboot_list_reasons_from_dirs(const RebootPaths *paths)
{
    json_t *reasons = json_array();

    /* An unreadable directory is no reason to reboot; reboot_check_next_kernel() reports it. */
    g_autoptr(GPtrArray) boot_files = directory_list(paths->boot, NULL);
    g_autofree char *newer = find_newer_kernel(paths, boot_files);
    if (newer)
        wire_array_add_printf(reasons, "kernel %s is installed, %s runs", newer,
                              paths->release);
    else if (was_running_kernel_updated(paths))
        wire_array_add_printf(reasons, "kernel %s was updated since it started",
                              paths->release);

    add_reboot_required_file_reason(reasons, paths->run);
    return reasons;
}

json_t *reboot_list_reasons_needed(void)
{
    g_autofree char *release = reboot_get_running_kernel_release(),
                    *build = read_kernel_sysctl("version");
    return reboot_list_reasons_from_dirs(&(RebootPaths){"/boot", "/run", release, build});
}

/* ---- checking the next kernel ---- */

static gboolean has_initrd(const RebootPaths *paths, const char *release)
{
    g_autofree char *path = g_strdup_printf("%s/" INITRD "%s", paths->boot, release);
    struct stat status;
    return stat(path, &status) == 0 && status.st_size > 0;
}

static gboolean may_have_zfs_pools(const RebootPaths *paths)
{
    g_autoptr(GPtrArray) names = directory_list(paths->zfs, NULL);
    if (!names)
        return TRUE;

    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(paths->zfs, name, NULL);
        if (g_file_test(path, G_FILE_TEST_IS_DIR))
            return TRUE;
    }
    return FALSE;
}

/* Returns whether that kernel has no ZFS module. DKMS skips a kernel whose headers are missing,
 * and apt still succeeds. */
static gboolean lacks_zfs(const RebootPaths *paths, const char *release)
{
    g_autofree char *path = g_build_filename(paths->modules, release, "modules.dep", NULL);
    g_autoptr(GString) list = io_read_file(AT_FDCWD, path, MODULES_MAX);
    return list && !strstr(list->str, "/zfs.ko");
}

gboolean reboot_check_next_kernel_in_dirs(const RebootPaths *paths, GError **error)
{
    g_autoptr(GPtrArray) boot_files = directory_list(paths->boot, error);
    if (!boot_files)
        return FALSE;

    g_autofree char *newer = find_newer_kernel(paths, boot_files);
    const char *next = newer ? newer : paths->release;
    if (has_initrd(paths, paths->release) && !has_initrd(paths, next))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "kernel %s has no initrd, so the node may not boot: finish an "
            "interrupted upgrade with --repair, or run 'update-initramfs -c -k %s' "
            "and 'update-grub'",
            next, next);

    if (may_have_zfs_pools(paths) && lacks_zfs(paths, next))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "kernel %s has no ZFS module, so the pools would be missing: install "
                         "linux-headers-%s, and run 'dkms autoinstall -k %s'",
                         next, next, next);
    return TRUE;
}

gboolean reboot_check_next_kernel(GError **error)
{
    g_autofree char *release = reboot_get_running_kernel_release();
    const RebootPaths paths = {.boot = "/boot",
                               .release = release,
                               .modules = "/lib/modules",
                               .zfs = "/proc/spl/kstat/zfs"};
    return reboot_check_next_kernel_in_dirs(&paths, error);
}

/* ---- shutdown ---- */

#define GOING_FILE "/run/gantry-going-down"

enum { GOING_SECONDS = 300, SYSTEMD_SECONDS = 30 };

void reboot_set_requested(gboolean requested)
{
    g_autofree char *boot = proc_boot_id();
    /* Errors are ignored: a full /run must not prevent a reboot. */
    if (requested)
        (void)io_replace_path(GOING_FILE, boot, -1, 0644, NULL);
    else
        (void)unlink(GOING_FILE);
}

static gboolean is_reboot_requested(void)
{
    g_autofree char *boot = proc_boot_id(), *noted = NULL;
    struct stat status;
    return stat(GOING_FILE, &status) == 0 && time(NULL) - status.st_mtime < GOING_SECONDS &&
           g_file_get_contents(GOING_FILE, &noted, NULL, NULL) && g_str_equal(noted, boot);
}

static gboolean is_system_stopping(void)
{
    static const char *const command[] = {"systemctl", "is-system-running", NULL};
    g_autofree char *state = NULL;
    return access("/run/systemd/system", F_OK) == 0 &&
           program_run_ignore_status(command, SYSTEMD_SECONDS, &state, NULL) &&
           g_str_equal(state, "stopping");
}

gboolean reboot_check_not_in_progress(GError **error)
{
    if (is_reboot_requested() || is_system_stopping())
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the machine is shutting down, which would interrupt dpkg: try again "
                         "after its next boot");
    return TRUE;
}

/* ---- free space ---- */

static guint64 largest_file_size(const char *directory, const GPtrArray *names,
                                 const char *prefix)
{
    guint64 largest = 0;
    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(directory, name, NULL);
        struct stat status;
        if (g_str_has_prefix(name, prefix) && stat(path, &status) == 0)
            largest = MAX(largest, (guint64)status.st_size);
    }
    return largest;
}

gboolean reboot_check_space_for_kernel(const char *boot, GError **error)
{
    struct statvfs space;
    if (statvfs(boot, &space) != 0)
        return TRUE;

    g_autoptr(GPtrArray) names = directory_list(boot, error);
    if (!names)
        return FALSE;

    /* A dpkg trigger may build the new initrd a second time, next to the first. */
    guint64 needed =
        largest_file_size(boot, names, IMAGE) + 2 * largest_file_size(boot, names, INITRD);
    guint64 available = (guint64)space.f_bfree * space.f_frsize;
    needed = MAX(needed, ROOM_LEAST);
    if (available >= needed)
        return TRUE;

    g_autofree char *has = size_format(available);
    g_autofree char *wants = size_format(needed);
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "%s has %s free, and the new kernel needs about %s: remove old kernels "
                     "with 'apt autoremove --purge'",
                     boot, has, wants);
}
