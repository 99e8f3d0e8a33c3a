/* The files of a VM's backup (files.h). Its file systems are mounted by the kernel of
 * libguestfs's appliance, a small VM without network, which reads the disks from
 * backup/disk_export.h. The appliance's writes, such as journal replays, go to overlays. */
#include "backend/backup/disk_export.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/formats/backup.h"
#include "backend/import/browse/fstab.h"
#include "backend/import/browse/search.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { PIECE = 1 << 20, NAMES_AT_ONCE = 500, FSTAB_MAX = 256 << 10, LETTERS = 26 };

/* The part of libguestfs that is called here. The library is loaded when it is first needed, so
 * Gantry builds and runs without it. Its ABI is guaranteed: guestfs(3). */
typedef struct Guestfs Guestfs;

typedef struct {
    gint64 device, inode, mode, links, uid, gid, rdev, size, block_size, blocks, accessed[2],
        modified[2], changed[2], spare[6];
} GuestfsStat; /* guestfs_statns */

typedef struct {
    guint32 count;
    GuestfsStat *items;
} GuestfsStats;

typedef struct {
    char *name;
    guint32 length;
    char *value;
} GuestfsAttribute; /* guestfs_xattr */

typedef struct {
    guint32 count;
    GuestfsAttribute *items;
} GuestfsAttributes;

/* Optional arguments, each followed by its value. */
enum { DRIVE_READONLY = 0, DRIVE_FORMAT = 1, DRIVE_PROTOCOL = 5, DRIVE_SERVER = 6 };
enum { TAR_NUMERIC_OWNER = 1, TAR_XATTRS = 3, TAR_ACLS = 5 };
enum { GUESTFS_END = -1 };

/* clang-format off */
#define GUESTFS_FUNCTIONS(X) \
    X(Guestfs *, create, void) \
    X(void, close, Guestfs *) \
    X(void, set_error_handler, Guestfs *, void *, void *) \
    X(const char *, last_error, Guestfs *) \
    X(int, last_errno, Guestfs *) \
    X(int, set_backend, Guestfs *, const char *) \
    X(int, config, Guestfs *, const char *, const char *) \
    X(int, add_drive_opts, Guestfs *, const char *, ...) \
    X(int, launch, Guestfs *) \
    X(int, ping_daemon, Guestfs *) \
    X(char **, list_filesystems, Guestfs *) \
    X(char **, inspect_os, Guestfs *) \
    X(char **, inspect_get_mountpoints, Guestfs *, const char *) \
    X(int, mount_ro, Guestfs *, const char *, const char *) \
    X(int, umount_all, Guestfs *) \
    X(char *, realpath, Guestfs *, const char *) \
    X(GuestfsStat *, lstatns, Guestfs *, const char *) \
    X(char *, readlink, Guestfs *, const char *) \
    X(GuestfsAttributes *, lgetxattrs, Guestfs *, const char *) \
    X(void, free_xattr_list, GuestfsAttributes *) \
    X(int, find0, Guestfs *, const char *, const char *) \
    X(void, free_statns, GuestfsStat *) \
    X(char **, ls, Guestfs *, const char *) \
    X(GuestfsStats *, lstatnslist, Guestfs *, const char *, char *const *) \
    X(void, free_statns_list, GuestfsStats *) \
    X(char **, readlinklist, Guestfs *, const char *, char *const *) \
    X(char *, pread, Guestfs *, const char *, int, gint64, size_t *) \
    X(int, download, Guestfs *, const char *, const char *) \
    X(int, tar_out_opts, Guestfs *, const char *, const char *, ...)
/* NOLINTNEXTLINE(bugprone-macro-parentheses): a declaration */
#define GUESTFS_MEMBER(result, name, ...) result (*name)(__VA_ARGS__);
/* clang-format on */

typedef struct {
    GUESTFS_FUNCTIONS(GUESTFS_MEMBER)
} GuestfsLibrary;

typedef struct {
    BackupBrowser base;
    const RestoreSource *source;
    GuestfsLibrary lib;
    Guestfs *handle;
    GPtrArray *exports;  /* a DiskExport for each libguestfs appliance disk: sda, sdb, ... */
    GPtrArray *disks;    /* the backup's GuestDiskSpec for each element of `exports` */
    GStrv filesystems;   /* device, type, device, type... */
    GStrv system;        /* the guest OS's (mount point, device) pairs; NULL: root unknown */
    char *mounted;       /* what is mounted: "/" (the guest OS), one device, or NULL */
    GHashTable *missing; /* mount point -> device, for mounts that failed */
    GMappedFile *paths;  /* all of the guest OS's, each with a NUL; NULL before a search */
} Files;

/* Reports an unreadable backup chunk, the real cause of any resulting appliance error. */
static gboolean check_no_backup_read_errors(const Files *files, GError **error)
{
    GError *failure = NULL;
    PTR_EACH (DiskExport, export, files->exports) {
        g_autoptr(GError) one = disk_export_steal_read_error(export);
        failure = failure ? failure : g_steal_pointer(&one);
    }
    return !failure || wire_pass_prefix(error, &failure, "the backup can't be read: ");
}

static gboolean fail_with_guestfs_error(const Files *files, const char *path, GError **error)
{
    const int problem = files->lib.last_errno(files->handle);
    g_autofree char *what =
        g_strconcat("can't be read: ", files->lib.last_error(files->handle), NULL);

    if (!check_no_backup_read_errors(files, error))
        return FALSE;
    if (problem == ENOENT || problem == ENOTDIR)
        return backup_browser_fail_at_path(error, WIRE_ERROR_NOT_FOUND, path,
                                           "is not in the backup");
    return backup_browser_fail_at_path(
        error,
        files->lib.ping_daemon(files->handle) == 0 ? WIRE_ERROR_FAILED : WIRE_ERROR_UNAVAILABLE,
        path, what);
}

/* ---- file systems ---- */

/* Names a device after the guest's disk: "@vda1" for the appliance's /dev/sda1, "@vg-root" for
 * /dev/vg/root. The caller frees it. */
static char *directory_name_for_guest_device(const Files *files, const char *device)
{
    const char *rest =
        strstr(device, "/dev/") ? strstr(device, "/dev/") + strlen("/dev/") : device;
    const char *name = "";
    const char *end = rest;
    guint number = 0; /* the letters after "sd" as a number: sda is 1 */
    if (g_regex_match_simple("^sd[a-z]{1,2}(\\d|/|$)", rest, G_REGEX_RAW, 0))
        for (end += strlen("sd"); g_ascii_islower(*end); end++)
            number = number * LETTERS + (guint)(*end - 'a' + 1);

    if (number > 0 && number <= files->disks->len) {
        const GuestDiskSpec *disk = files->disks->pdata[number - 1];
        name = disk->name ? disk->name : restore_source_get_disk_file_name(files->source, disk);
        rest = end;
    }
    return g_strdelimit(g_strconcat("@", name, rest, NULL), "/", '-');
}

static gboolean is_mountable_type(const char *type)
{
    return !text_is_any(type, "swap", "unknown");
}

/* Returns the appliance device to mount for an fstab device; guess is libguestfs's, and may
 * include a subvolume. For a disk missing from the backup, returns a text that cannot be
 * mounted. The caller frees it. */
static char *map_fstab_device_to_libguestfs(const Files *files, const char *device,
                                            const char *guess)
{
    guint position;
    const GuestDiskSpec *disk = fstab_find_disk(files->source->spec, device);
    if (!disk || !g_ptr_array_find(files->disks, disk, &position))
        return g_strconcat("the VM's ", device, NULL);

    g_autofree char *ours = position < LETTERS
                                ? g_strdup_printf("/dev/sd%c", 'a' + position)
                                : g_strdup_printf("/dev/sd%c%c", 'a' + position / LETTERS - 1,
                                                  'a' + position % LETTERS);
    g_autoptr(GRegex) regex = g_regex_new(FSTAB_DEVICE, G_REGEX_RAW, 0, NULL);
    return g_regex_replace_literal(regex, guess, -1, 0, ours, 0, NULL);
}

/* libguestfs maps both /dev/vdb and /dev/sdb to its second disk, which is wrong if the backup
 * lacks a disk or the VM has two buses. */
static void remap_fstab_devices(const Files *files, const char *root)
{
    size_t size = 0;
    g_autofree char *bytes =
        files->lib.mount_ro(files->handle, root, "/") == 0
            ? files->lib.pread(files->handle, "/etc/fstab", FSTAB_MAX, 0, &size)
            : NULL;
    g_autofree char *text = g_strndup(bytes, size);

    for (char **pair = files->system; text && pair && pair[0] && pair[1]; pair += 2) {
        g_autofree char *device = fstab_device_for_mount_point(text, pair[0]);
        if (!device)
            continue;
        text_replace_owned(&pair[1], g_str_equal(pair[0], "/") ? g_strdup(root)
                                                               : map_fstab_device_to_libguestfs(
                                                                     files, device, pair[1]));
    }
}

/* Unless inspection finds exactly one OS, a sole file system is used as the root. */
static void inspect_guest_os(Files *files)
{
    g_auto(GStrv) roots = files->lib.inspect_os(files->handle);
    const char *only = NULL;
    guint count = 0;
    for (char **pair = files->filesystems; pair[0] && pair[1]; pair += 2)
        if (is_mountable_type(pair[1]) && count++ == 0)
            only = pair[0];

    if (roots && g_strv_length(roots) == 1) {
        files->system = files->lib.inspect_get_mountpoints(files->handle, roots[0]);
        remap_fstab_devices(files, roots[0]);
    } else if (count == 1) {
        files->system = g_strdupv((char *[]){(char *)"/", (char *)(gintptr)only, NULL});
    }
}

/* Mounts shorter paths first, since the others are mounted below them. */
static gboolean mount_guest_filesystems(Files *files)
{
    g_hash_table_remove_all(files->missing);
    for (size_t length = 1; length < PATH_MAX; length++)
        for (char **pair = files->system; pair[0] && pair[1]; pair += 2) {
            if (strlen(pair[0]) != length ||
                files->lib.mount_ro(files->handle, pair[1], pair[0]) == 0)
                continue;
            if (length == 1)
                return FALSE;
            g_hash_table_insert(files->missing, pair[0], pair[1]);
        }
    return TRUE;
}

/* Mounts the file system that the path's prefix selects, and returns the rest of the path. */
static const char *mount_filesystem_containing_path(Files *files, const char *path,
                                                    GError **error)
{
    const size_t length = *path == '@' ? strcspn(path, "/") : 0;
    const char *wanted = length || !files->system ? NULL : "/";
    for (char **pair = files->filesystems; length && pair[0] && pair[1]; pair += 2) {
        g_autofree char *name = directory_name_for_guest_device(files, pair[0]);
        if (strlen(name) == length && strncmp(name, path, length) == 0)
            wanted = pair[0];
    }
    if (!wanted) {
        (void)backup_browser_fail_at_path(
            error, WIRE_ERROR_NOT_FOUND, path,
            "is not on a known file system: the path @ lists them");
        return NULL;
    }

    if (g_strcmp0(files->mounted, wanted) == 0)
        return path + length;

    g_clear_pointer(&files->mounted, g_free);
    if (files->lib.umount_all(files->handle) != 0 ||
        !(length ? files->lib.mount_ro(files->handle, wanted, "/") == 0
                 : mount_guest_filesystems(files))) {
        (void)fail_with_guestfs_error(files, path, error);
        return NULL;
    }

    files->mounted = g_strdup(wanted);
    return path + length;
}

static void warn_of_missing_mounts(const Files *files, const char *path, gboolean deep,
                                   const Job *job)
{
    if (g_strcmp0(files->mounted, "/") != 0)
        return;
    HASH_EACH (const char, device, files->missing) {
        const char *point = HASH_KEY(device);
        if (path_is_within(path, point) || (deep && path_is_within(point, path)))
            job_warn(job, "what is mounted at %s (%s) is not in the backup, or can't be read",
                     point, device);
    }
}

static char *resolve_parent(const Files *files, const char *path)
{
    g_autofree char *above = g_path_get_dirname(path), *name = g_path_get_basename(path);
    g_autofree char *parent = files->lib.realpath(files->handle, above);
    return parent ? g_canonicalize_filename(name, parent) : NULL;
}

enum {
    FOLLOW = 1, /* a link in the last component */
    DEEP = 2,   /* warn of all that is missing below the path */
};

/* Returns the path in the appliance, with symlinks resolved. The caller frees it. */
static char *resolve_path(Files *files, const char *path, int flags, GuestfsStat *status,
                          const Job *job, GError **error)
{
    const char *rest = mount_filesystem_containing_path(files, path, error);
    if (!rest)
        return NULL;

    g_autofree char *absolute = g_build_filename("/", rest, NULL);
    g_autofree char *real = flags & FOLLOW ? files->lib.realpath(files->handle, absolute)
                                           : resolve_parent(files, absolute);
    GuestfsStat *found = real ? files->lib.lstatns(files->handle, real) : NULL;
    warn_of_missing_mounts(files, found ? real : absolute, flags & DEEP && found, job);
    if (!found) {
        (void)fail_with_guestfs_error(files, path, error);
        return NULL;
    }

    *status = *found;
    files->lib.free_statns(found);
    return g_steal_pointer(&real);
}

/* ---- listing ---- */

static void add_file_to_listing(BackupBrowserListing *listing, const char *name,
                                const char *target, const GuestfsStat *status)
{
    backup_browser_listing_add(
        listing, &(BackupFile){name, S_ISLNK(status->mode) ? target : NULL,
                               (mode_t)status->mode, (guint64)status->size, status->modified[0],
                               (guint32)status->uid, (guint32)status->gid});
}

static gboolean stat_and_add_directory_entries(const Files *files, const char *directory,
                                               char *const *names,
                                               BackupBrowserListing *listing)
{
    const guint count = g_strv_length((char **)(gintptr)names);
    g_auto(GStrv) targets = files->lib.readlinklist(files->handle, directory, names);
    GuestfsStats *stats =
        targets ? files->lib.lstatnslist(files->handle, directory, names) : NULL;

    gboolean ok = stats && stats->count == count && g_strv_length(targets) == count;
    for (guint i = 0; ok && i < count && !backup_browser_listing_is_full(listing); i++)
        add_file_to_listing(listing, names[i], targets[i],
                            stats->items[i].mode > 0 ? &stats->items[i]
                                                     : &(GuestfsStat){.mode = S_IFREG});

    if (stats)
        files->lib.free_statns_list(stats);
    return ok;
}

static gboolean list_directory(const Files *files, const char *real,
                               BackupBrowserListing *listing)
{
    g_auto(GStrv) names = files->lib.ls(files->handle, real);
    listing->total = names ? g_strv_length(names) : 0;

    for (guint64 at = listing->from;
         at < listing->total && !backup_browser_listing_is_full(listing); at += NAMES_AT_ONCE) {
        char *some[NAMES_AT_ONCE + 1] = {0};
        memcpy((void *)some, (const void *)(names + at),
               MIN(listing->total - at, NAMES_AT_ONCE) * sizeof *some);
        if (!stat_and_add_directory_entries(files, real, some, listing))
            return FALSE;
    }
    return names != NULL;
}

static void list_filesystems(const Files *files, BackupBrowserListing *listing)
{
    for (char **pair = files->filesystems; pair[0] && pair[1]; pair += 2) {
        g_autofree char *name = directory_name_for_guest_device(files, pair[0]);
        if (is_mountable_type(pair[1]) && listing->total++ >= listing->from)
            backup_browser_listing_add(listing, &(BackupFile){name, pair[1]});
    }
}

static gboolean list_path_in_backup(BackupBrowser *base, const char *path,
                                    BackupBrowserListing *listing, const Job *job,
                                    GError **error)
{
    Files *files = (Files *)base;
    GuestfsStat status;
    listing->directory = TRUE;
    if (g_str_equal(path, "@") || (g_str_equal(path, "/") && !files->system)) {
        list_filesystems(files, listing);
        if (!listing->total)
            job_warn(job, "no file system was found on its disks");
        return TRUE;
    }

    g_autofree char *real = resolve_path(files, path, FOLLOW, &status, job, error);
    if (!real)
        return FALSE;

    if (S_ISDIR(status.mode)) {
        if (!list_directory(files, real, listing))
            return fail_with_guestfs_error(files, path, error);
        return check_no_backup_read_errors(files, error);
    }

    g_autofree char *name = g_path_get_basename(real);
    listing->directory = FALSE;
    listing->total = 1;
    add_file_to_listing(listing, name, NULL, &status);
    return TRUE;
}

static char *read_link(const Files *files, const char *real, const GuestfsStat *status)
{
    return S_ISLNK(status->mode) ? files->lib.readlink(files->handle, real) : NULL;
}

static gboolean stat_path_in_backup(BackupBrowser *base, const char *path,
                                    BackupBrowserListing *listing, const Job *job,
                                    GError **error)
{
    Files *files = (Files *)base;
    GuestfsStat status;
    g_autofree char *real = resolve_path(files, path, 0, &status, job, error);
    if (!real)
        return FALSE;

    g_autofree char *name = g_path_get_basename(path);
    g_autofree char *target = read_link(files, real, &status);
    add_file_to_listing(listing, name, target, &status);
    return TRUE;
}

/* ---- searching ---- */

/* One call for all names is many times faster than one for each directory. */
static gboolean read_all_paths(Files *files, GError **error)
{
    g_auto(Descriptor) file = io_create_memfd("gantry-paths", "");
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create a file in memory");

    g_autofree char *to = g_strdup_printf("/proc/self/fd/%d", file);
    if (files->lib.find0(files->handle, "/", to) != 0)
        return fail_with_guestfs_error(files, "/", error);
    if (!check_no_backup_read_errors(files, error))
        return FALSE;

    files->paths = g_mapped_file_new_from_fd(file, FALSE, error);
    return files->paths != NULL;
}

static gboolean add_match(const Files *files, const char *path, FileSearch *search,
                          GError **error)
{
    GuestfsStat *status = files->lib.lstatns(files->handle, path);
    if (!status)
        return fail_with_guestfs_error(files, path, error);

    g_autofree char *target = read_link(files, path, status);
    add_file_to_listing(search->listing, path, target, status);
    files->lib.free_statns(status);
    return TRUE;
}

static gboolean find_in_backup(BackupBrowser *base, FileSearch *search, GError **error)
{
    Files *files = (Files *)base;
    if (!mount_filesystem_containing_path(files, "/", error))
        return FALSE;
    if (!files->paths && !read_all_paths(files, error))
        return FALSE;

    const char *all = g_mapped_file_get_contents(files->paths);
    const gsize size = g_mapped_file_get_length(files->paths);
    for (guint64 at = search->offset; at < size && !search->next;) {
        g_autofree char *name = g_strndup(all + at, strnlen(all + at, size - at));
        g_autofree char *path = g_build_filename("/", name, NULL);
        at += strlen(name) + 1;
        if (!*name || !file_search_matches(search, path))
            continue;

        if (!add_match(files, path, search, error))
            return FALSE;
        if (file_search_must_pause(search))
            file_search_pause(search, 0, at, "");
        search->percent = (int)(at * 100 / size);
    }
    return TRUE;
}

/* ---- reading ---- */

/* libguestfs writes only to files, so a thread reads its output from a pipe. */
typedef struct {
    int pipe;
    const BackupBrowserOutput *output;
    GError *failure;
} Copy;

static gpointer copy_pipe_to_output(gpointer data)
{
    Copy *copy = data;
    g_autofree guint8 *piece = g_malloc(PIECE);
    for (ssize_t got; (got = io_read_up_to(copy->pipe, piece, PIECE)) > 0;)
        if (!copy->output->write(copy->output->user, piece, (size_t)got, &copy->failure))
            break;

    (void)close(copy->pipe);
    return NULL;
}

static gboolean download(const Files *files, const char *real, gboolean is_directory,
                         const BackupBrowserOutput *output, GError **error)
{
    int ends[2];
    if (pipe2(ends, O_CLOEXEC) != 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create a pipe");
    Copy copy = {ends[0], output};
    GThread *thread = g_thread_new("files-out", copy_pipe_to_output, &copy);

    g_autofree char *to = g_strdup_printf("/dev/fd/%d", ends[1]);
    int result;
    if (is_directory)
        result = files->lib.tar_out_opts(files->handle, real, to, TAR_NUMERIC_OWNER, 1,
                                         TAR_XATTRS, 1, TAR_ACLS, 1, GUESTFS_END);
    else
        result = files->lib.download(files->handle, real, to);
    (void)close(ends[1]);
    (void)g_thread_join(thread);

    if (copy.failure)
        return wire_pass(error, &copy.failure);
    if (result != 0)
        return fail_with_guestfs_error(files, real, error);
    return check_no_backup_read_errors(files, error);
}

/* Returns them as an ArchiveEntry has them. A file system may have none at all. */
static GPtrArray *read_attributes(const Files *files, const char *real)
{
    GPtrArray *attributes = g_ptr_array_new_with_free_func((GDestroyNotify)g_bytes_unref);
    GuestfsAttributes *list = files->lib.lgetxattrs(files->handle, real);
    if (!list)
        return attributes;

    for (const GuestfsAttribute *one = list->items; one < list->items + list->count; one++) {
        GString *bytes = g_string_append_c(g_string_new(one->name), '\0');
        g_string_append_len(bytes, one->value, one->length);
        g_ptr_array_add(attributes, g_string_free_to_bytes(bytes));
    }
    files->lib.free_xattr_list(list);
    return attributes;
}

/* libguestfs makes archives only of directories. */
static gboolean send_as_tar(const Files *files, const char *real, const GuestfsStat *status,
                            const BackupBrowserOutput *output, const Job *job, GError **error)
{
    g_autoptr(GPtrArray) attributes = read_attributes(files, real);
    g_autofree char *target = read_link(files, real, status);
    const TarWriter tar = {output->write, output->user, .job = job};
    const ArchiveEntry entry = {.mode = (mode_t)status->mode,
                                .uid = (uid_t)status->uid,
                                .gid = (gid_t)status->gid,
                                .modified = {status->modified[0], status->modified[1]},
                                .size = S_ISREG(status->mode) ? (guint64)status->size : 0,
                                .target = target,
                                .device = (dev_t)status->rdev,
                                .attributes = attributes};
    if (!tar_write_entry(&tar, NULL, "./" BROWSER_TAR_MEMBER, &entry, error))
        return FALSE;

    if (entry.size && !download(files, real, FALSE, output, error))
        return FALSE;
    if (!tar_write_padding(&tar, entry.size, error))
        return FALSE;
    return tar_write_end(&tar, error);
}

static gboolean extract_from_backup(BackupBrowser *base, const char *path,
                                    const BackupBrowserOutput *output, const Job *job,
                                    GError **error)
{
    Files *files = (Files *)base;
    GuestfsStat status;
    g_autofree char *real =
        resolve_path(files, path, output->as_tar ? DEEP : DEEP | FOLLOW, &status, job, error);
    if (!real)
        return FALSE;
    if (!backup_browser_check_extractable(path, (mode_t)status.mode, output, error))
        return FALSE;

    if (output->as_tar && !S_ISDIR(status.mode))
        return send_as_tar(files, real, &status, output, job, error);
    return download(files, real, S_ISDIR(status.mode), output, error);
}

/* ---- the appliance ---- */

#define GUESTFS_SYMBOL(result, name, ...) {"guestfs_" #name, offsetof(GuestfsLibrary, name)},

/* The library is never unloaded. */
static gboolean load_libguestfs(GuestfsLibrary *library, GError **error)
{
    static const struct {
        const char *name;
        size_t offset;
    } symbols[] = {GUESTFS_FUNCTIONS(GUESTFS_SYMBOL)};

    void *handle = dlopen("libguestfs.so.0", RTLD_NOW | RTLD_LOCAL);
    for (size_t i = 0; i < G_N_ELEMENTS(symbols); i++) {
        void *function = handle ? dlsym(handle, symbols[i].name) : NULL;
        if (!function)
            return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                             "a VM's files are read with libguestfs, which is not installed on "
                             "%s: run 'apt install guestfish libguestfs-xfs' there",
                             g_get_host_name());
        memcpy((char *)library + symbols[i].offset, (const void *)&function, sizeof function);
    }
    return TRUE;
}

static void close_files(BackupBrowser *base)
{
    Files *files = (Files *)base;
    if (files->handle)
        files->lib.close(files->handle);

    g_ptr_array_unref(files->exports);
    g_ptr_array_unref(files->disks);
    g_hash_table_unref(files->missing);
    g_clear_pointer(&files->paths, g_mapped_file_unref);
    g_strfreev(files->filesystems);
    g_strfreev(files->system);
    g_free(files->mounted);
    g_free(files);
}

static gboolean fail_guestfs_launch(const Files *files, GError **error)
{
    const char *reason =
        files->handle ? files->lib.last_error(files->handle) : g_strerror(errno);
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "libguestfs does not start on %s (%.*s): run libguestfs-test-tool there",
                     g_get_host_name(), reason ? (int)strcspn(reason, "\n") : 0,
                     reason ? reason : "");
}

static gboolean add_disk(Files *files, const GuestDiskSpec *disk, const char *sockets,
                         GError **error)
{
    g_autofree char *path = g_strdup_printf("%s%u", sockets, files->exports->len);
    g_autofree char *server = g_strconcat("unix:", path, NULL);
    const BackupReader *reader = backup_source_get_reader(files->source);

    BackupIndex *index = backup_source_read_image_index(files->source, disk, error);
    if (!index)
        return FALSE;
    DiskExport *export = disk_export_start(reader->session, index, path, error);
    if (!export)
        return FALSE;

    g_ptr_array_add(files->exports, export);
    g_ptr_array_add(files->disks, (gpointer)(gintptr)disk);
    if (files->lib.add_drive_opts(files->handle, "", DRIVE_READONLY, 1, DRIVE_FORMAT, "raw",
                                  DRIVE_PROTOCOL, "nbd", DRIVE_SERVER, (char *[]){server, NULL},
                                  GUESTFS_END) != 0)
        return fail_guestfs_launch(files, error);
    return TRUE;
}

static gboolean launch_and_list_filesystems(Files *files)
{
    const GuestfsLibrary *lib = &files->lib;
    if (lib->set_backend(files->handle, "direct") != 0)
        return FALSE;
    if (lib->config(files->handle, "-sandbox",
                    "on,obsolete=deny,elevateprivileges=deny,spawn=deny") != 0)
        return FALSE;
    if (lib->launch(files->handle) != 0)
        return FALSE;

    files->filesystems = lib->list_filesystems(files->handle);
    return files->filesystems != NULL;
}

/* Uses the "direct" backend, since libvirt would list the appliance as a guest. */
static gboolean start_guestfs_appliance(Files *files, const char *sockets, GError **error)
{
    const RestoreSource *source = files->source;
    const GuestfsLibrary *lib = &files->lib;
    if (!load_libguestfs(&files->lib, error))
        return FALSE;

    if (!(files->handle = lib->create()))
        return fail_guestfs_launch(files, error);
    lib->set_error_handler(files->handle, NULL, NULL);

    for (const GuestDiskSpec *disk = source->spec->disks; disk; disk = disk->next)
        if (!disk->seed && restore_source_get_disk_file_name(source, disk) &&
            !add_disk(files, disk, sockets, error))
            return FALSE;
    if (!files->exports->len)
        return wire_fail(error, WIRE_ERROR_STATE, "backup %s has no disk", source->name);

    if (!launch_and_list_filesystems(files)) {
        if (!check_no_backup_read_errors(files, error))
            return FALSE;
        return fail_guestfs_launch(files, error);
    }

    inspect_guest_os(files);
    /* Discard read errors from probing, so that they do not fail the first request. */
    (void)check_no_backup_read_errors(files, NULL);
    return TRUE;
}

BackupBrowser *backup_browser_open_vm(const RestoreSource *source, const char *sockets,
                                      GError **error)
{
    static const BackupBrowserOps operations = {list_path_in_backup, stat_path_in_backup,
                                                find_in_backup, extract_from_backup,
                                                close_files};
    Files *files = g_new(Files, 1);
    *files =
        (Files){{&operations},
                source,
                .exports = g_ptr_array_new_with_free_func((GDestroyNotify)disk_export_stop),
                .disks = g_ptr_array_new(),
                .missing = g_hash_table_new(g_str_hash, g_str_equal)};
    g_autoptr(BackupBrowser) base = &files->base;
    return start_guestfs_appliance(files, sockets, error) ? g_steal_pointer(&base) : NULL;
}
