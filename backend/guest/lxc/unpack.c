/* Unpacking a template, and the ID mapping that it is unpacked with: see root.h. */
#include "backend/guest/lxc/root.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/subprocess.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/storage/image/image.h"
#include "backend/storage/lock.h"
#include "backend/wire/remedy.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FIRST_MIN = 100000, USERMOD_SECONDS = 30 };

/* ---- subordinate IDs ---- */

/* Returns the start of root's range in a file of USER:FIRST:COUNT lines, or 0. Raises *free to
 * the end of the highest range. */
static guint64 find_root_subid_range(const char *path, guint64 *free)
{
    g_autofree char *text = io_read_text("%s", path);
    guint64 own = 0;
    SPLIT_EACH (line, text, "\n") {
        g_auto(GStrv) parts = g_strsplit(g_strstrip(line), ":", 3);
        guint64 first, count;
        if (g_strv_length(parts) != 3 ||
            !g_ascii_string_to_unsigned(parts[1], 10, 0, G_MAXUINT32, &first, NULL) ||
            !g_ascii_string_to_unsigned(parts[2], 10, 0, G_MAXUINT32, &count, NULL))
            continue;

        *free = MAX(*free, first + count);
        if (!own && count >= LXC_MAPPED_IDS && text_is_any(parts[0], "root", "0"))
            own = first;
    }
    return own;
}

typedef struct {
    guint64 users, groups; /* the starts of root's ranges, or 0 */
    guint64 free;          /* the start of a new range */
} RootRanges;

static RootRanges read_root_ranges(void)
{
    RootRanges ranges = {.free = FIRST_MIN};
    ranges.users = find_root_subid_range("/etc/subuid", &ranges.free);
    ranges.groups = find_root_subid_range("/etc/subgid", &ranges.free);
    return ranges;
}

/* usermod replaces one file after the other. Under this lock, both or neither are new. */
static StorageLock *lock_subids(GError **error)
{
    return storage_lock_acquire("subordinate-ids", FALSE, error);
}

gboolean lxc_subid_range_propose_if_none(LxcSubidRange *mapping)
{
    g_autoptr(StorageLock) lock = lock_subids(NULL);
    const RootRanges ranges = read_root_ranges();
    *mapping = (LxcSubidRange){(uid_t)ranges.free, LXC_MAPPED_IDS};
    return !ranges.users && !ranges.groups;
}

static gboolean reserve_range_if_none(const Job *job, GError **error)
{
    g_autoptr(StorageLock) lock = lock_subids(error);
    if (!lock)
        return FALSE;

    const RootRanges ranges = read_root_ranges();
    if (ranges.users || ranges.groups)
        return TRUE;

    g_autofree char *range = g_strdup_printf("%" G_GUINT64_FORMAT "-%" G_GUINT64_FORMAT,
                                             ranges.free, ranges.free + LXC_MAPPED_IDS - 1);
    const char *words[] = {"usermod", "--add-subuids", range, "--add-subgids",
                           range,     "root",          NULL};
    if (!program_run(words, USERMOD_SECONDS, NULL, error))
        return FALSE;

    job_log(job, "reserved the ID range %s for containers in /etc/subuid and /etc/subgid",
            range);
    return TRUE;
}

gboolean lxc_subid_range_ensure(LxcSubidRange *mapping, const Job *job, GError **error)
{
    RootRanges ranges = read_root_ranges();
    if (!ranges.users || !ranges.groups) {
        if (!reserve_range_if_none(job, error))
            return FALSE;
        ranges = read_root_ranges();
    }

    if (!ranges.users || ranges.users != ranges.groups)
        return wire_fail(error, WIRE_ERROR_CONFIG,
                         "/etc/subuid and /etc/subgid give root different ID ranges: use the "
                         "same 65536 IDs in both, such as root:100000:65536");
    *mapping = (LxcSubidRange){(uid_t)ranges.users, LXC_MAPPED_IDS};
    return TRUE;
}

gboolean lxc_get_mapped_root_uid(const Job *job, uid_t *user, GError **error)
{
    LxcSubidRange mapping;
    if (!lxc_subid_range_ensure(&mapping, job, error))
        return FALSE;
    *user = mapping.first;
    return TRUE;
}

/* ---- tar ---- */

/* tar cannot detect the compression of its standard input, so it is passed as an option. */
static const char *detect_archive_compression(int archive)
{
    guint8 head[STORAGE_IMAGE_HEAD];
    ssize_t length = pread(archive, head, sizeof head, 0);
    StorageImage image;
    storage_image_probe(head, length > 0 ? (size_t)length : 0, &image);
    return image.packed ? image.format : NULL;
}

/* A template archive, and the tar process that reads it as the container's root user. */
typedef struct {
    const char *path;
    const LxcSubidRange *mapping;
    int archive; /* its descriptor */
    Subprocess child;
} Tar;

static void tar_clear(Tar *tar)
{
    io_close(&tar->archive);
    subprocess_clear(&tar->child);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Tar, tar_clear)

static gboolean tar_start(Tar *tar, const char *const *options, int output, GError **error)
{
    tar->archive = open(tar->path, O_RDONLY | O_CLOEXEC);
    if (tar->archive < 0)
        return wire_fail_errno(error, WIRE_ERROR_NOT_FOUND, "%s can't be opened", tar->path);

    const LxcSubidRange *mapping = tar->mapping;
    g_autofree char *users = g_strdup_printf("u:0:%u:%u", mapping->first, mapping->count);
    g_autofree char *groups = g_strdup_printf("g:0:%u:%u", mapping->first, mapping->count);
    g_autofree char *packed = g_strconcat("--", detect_archive_compression(tar->archive), NULL);
    g_autoptr(GStrvBuilder) builder = g_strv_builder_new();
    if (mapping->first)
        g_strv_builder_add_many(builder, "lxc-usernsexec", "-m", users, "-m", groups, "--",
                                NULL);
    g_strv_builder_add_many(builder, "tar", "--file=-", packed[2] ? packed : NULL, NULL);
    g_strv_builder_addv(builder, (const char **)(gintptr)options);
    g_auto(GStrv) argv = g_strv_builder_end(builder);
    return subprocess_start(&tar->child, (const char *const *)argv, tar->archive, output,
                            error);
}

/* Reports the read position in the archive as progress. */
static gboolean tar_track_progress(Tar *tar, const Job *job, GError **error)
{
    struct stat whole;
    double size = fstat(tar->archive, &whole) == 0 && whole.st_size ? (double)whole.st_size : 1;

    while (!subprocess_has_ended(&tar->child)) {
        job_report_progress(job, 100.0 * (double)lseek(tar->archive, 0, SEEK_CUR) / size,
                            "unpacking the template");
        if (!wait_sleep_cancellable(job, 50 * G_TIME_SPAN_MILLISECOND, error)) {
            (void)kill(tar->child.pid, SIGTERM);
            (void)subprocess_wait(&tar->child, NULL);
            return FALSE;
        }
    }
    return TRUE;
}

/* tar names no cause for a write that has succeeded in part. */
static gboolean tells_of_full_disk(const char *messages)
{
    return g_regex_match_simple("No space left on device|Disk quota exceeded|: Wrote only ",
                                messages, G_REGEX_RAW, 0);
}

/* tar only warns of an attribute or an ACL that it could not set. */
static gboolean tar_wait_and_check(Tar *tar, const Job *job, GError **error)
{
    g_autofree char *text = NULL;
    int status = subprocess_wait(&tar->child, &text);
    const char *messages = status && !*text ? "tar does not say why" : text;
    if (status && tells_of_full_disk(messages))
        return wire_fail_reason(error, WIRE_REASON_NO_SPACE, WIRE_ERROR_FAILED, "disk",
                                "%s does not fit into the root disk: make the disk larger, or "
                                "free space in its storage",
                                tar->path);
    if (status)
        return wire_fail(error, WIRE_ERROR_FAILED, "%s can't be unpacked: %s%s", tar->path,
                         g_regex_match_simple(
                             "Unexpected EOF|unexpected end|ends unexpectedly|premature end",
                             messages, G_REGEX_CASELESS, 0)
                             ? "it is cut short; get it again: "
                             : "",
                         messages);

    if (*messages)
        job_warn(job, "unpacking the template: %.*s%s", (int)strcspn(messages, "\n"), messages,
                 strchr(messages, '\n') ? " (and more)" : "");
    return TRUE;
}

/* ---- locating the root directory in the archive ---- */

/* "./" counts as a path component for tar, but not as a nesting level. */
static int count_path_components(const char *prefix, gboolean with_dots)
{
    int count = 0;
    SPLIT_EACH (part, prefix, "/")
        count += *part && (with_dots || strcmp(part, ".") != 0);
    return count;
}

/* Returns the shallowest directory with bin, etc, sbin or usr: "", "./" or "debian/rootfs/". A
 * typical template shows it in its first members, and is not read to its end. */
static char *detect_rootfs_dir_in_archive(FILE *members, const Job *job)
{
    g_autoptr(GRegex) system = g_regex_new(
        "^(?:\\./|/)?(?:[^/]+/){0,2}?(?=(?:bin|etc|sbin|usr)(?:/|$))", G_REGEX_RAW, 0, NULL);
    char *best = NULL, *member = NULL;
    size_t size = 0;

    while ((!best || count_path_components(best, FALSE) > 0) && job_may_continue(job, NULL) &&
           getline(&member, &size, members) > 0) {
        g_autoptr(GMatchInfo) match = NULL;
        g_autofree char *prefix =
            g_regex_match(system, member, 0, &match) ? g_match_info_fetch(match, 0) : NULL;
        if (prefix && (!best || count_path_components(prefix, FALSE) <
                                    count_path_components(best, FALSE)))
            text_replace_with_copy(&best, prefix);
    }

    free(member);
    return best;
}

static char *find_rootfs_prefix(const char *archive, const LxcSubidRange *mapping,
                                const Job *job, GError **error)
{
    static const char *const options[] = {"--list", "--quoting-style=literal", NULL};
    g_auto(Tar) tar = {archive, mapping, .archive = -1};

    job_report_progress(job, -1, "reading the template");
    if (!tar_start(&tar, options, SUBPROCESS_PIPE, error))
        return NULL;
    const int output = tar.child.pipes[STDOUT_FILENO];
    FILE *members = fdopen(output, "r");
    g_autofree char *prefix = members ? detect_rootfs_dir_in_archive(members, job) : NULL;
    (void)(members ? fclose(members) : close(output)); /* stops tar if it is still writing */
    if (!job_may_continue(job, error) || (!prefix && !tar_wait_and_check(&tar, NULL, error)))
        return NULL;
    if (!prefix)
        wire_error_set_with_remedy(
            error, REMEDY("image.list"), WIRE_ERROR_PARAMS, "template",
            "%s is not a root file system: it has no /etc, /sbin or /usr; see "
            "'gantry image ls' for templates",
            archive);
    return g_steal_pointer(&prefix);
}

/* Returns tar's option to skip /dev: LXC fills it itself, and the container's root may not
 * create devices. */
static char *format_tar_exclude_dev_option(const char *prefix)
{
    GString *option = g_string_new("--exclude=");
    for (; *prefix; prefix++)
        g_string_append_printf(option, "%s%c", strchr("*?[\\", *prefix) ? "\\" : "", *prefix);
    return g_string_free(g_string_append(option, "dev/*"), FALSE);
}

gboolean lxc_unpack_template(const char *root, const char *archive,
                             const LxcSubidRange *mapping, const Job *job, GError **error)
{
    g_autofree char *prefix = find_rootfs_prefix(archive, mapping, job, error);
    if (!prefix)
        return FALSE;

    gboolean nested = count_path_components(prefix, FALSE) > 0;
    g_autofree char *devices = format_tar_exclude_dev_option(prefix);
    g_autofree char *strip = g_strdup_printf("--strip-components=%d",
                                             nested ? count_path_components(prefix, TRUE) : 0);

    /* Only some xattrs: trusted.* and SELinux labels are for the node to set. */
    const char *const options[] = {"--extract",
                                   "--numeric-owner",
                                   "--preserve-permissions",
                                   "--acls",
                                   "--xattrs",
                                   "--xattrs-include=user.*",
                                   "--xattrs-include=security.capability",
                                   "--xattrs-include=system.posix_acl_*",
                                   "--warning=no-timestamp",
                                   "--warning=no-unknown-keyword",
                                   "--anchored",
                                   "--exclude=./dev/*",
                                   "--exclude=dev/*",
                                   devices,
                                   strip,
                                   "--directory",
                                   root,
                                   "--no-unquote",
                                   "--no-wildcards",
                                   "--",
                                   nested ? prefix : NULL,
                                   NULL};

    g_auto(Tar) tar = {archive, mapping, .archive = -1};
    if (nested)
        job_log(job, "the root file system is the template's directory %s", prefix);
    if (!tar_start(&tar, options, SUBPROCESS_NULL, error))
        return FALSE;
    if (!tar_track_progress(&tar, job, error))
        return FALSE;
    return tar_wait_and_check(&tar, job, error);
}
