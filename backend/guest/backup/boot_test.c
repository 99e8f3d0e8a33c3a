#include "backend/guest/backup/boot_test.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/guest/backup/backup.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/quote.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { POLL_US = 250000, LINE_MAX_BYTES = 200, RESERVE_PART = 20, ID_LENGTH = 8 };
static const guint64 RESERVE_MAX = G_GUINT64_CONSTANT(4) << 30;

char *boot_test_generate_scratch_path(const char *scratch)
{
    g_autofree char *uuid = g_uuid_string_random();
    return g_strdup_printf("%s/." BOOT_TEST_PREFIX "%s", scratch, uuid);
}

static void boot_test_clear(BootTest *test)
{
    g_free(test->name);
    g_free(test->uuid);
    g_free(test->verdict.text);
    json_decref(test->verdict.quote);
    g_string_free(test->line, TRUE);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(BootTest, boot_test_clear)

/* Returns the boot test at path. Its uuid is NULL unless the path came from
 * boot_test_generate_scratch_path(). */
static BootTest boot_test_from_path(const GuestSettings *settings, const char *path)
{
    g_autofree char *base = g_path_get_basename(path);
    const char *uuid =
        g_str_has_prefix(base, "." BOOT_TEST_PREFIX) ? base + strlen("." BOOT_TEST_PREFIX) : "";
    return (BootTest){.settings = settings,
                      .path = path,
                      .name = g_strdup_printf(BOOT_TEST_PREFIX "%.*s", ID_LENGTH, uuid),
                      .uuid = g_uuid_string_is_valid(uuid) ? g_strdup(uuid) : NULL,
                      .line = g_string_new(NULL)};
}

/* ---- watching the test guest ---- */

void boot_test_set_verdict(BootTest *test, gboolean passed, const char *what)
{
    const gint64 seconds = (g_get_monotonic_time() - test->started) / G_USEC_PER_SEC;
    if (!test->verdict.text)
        test->verdict =
            (BootVerdict){passed, g_strdup_printf("%s after %d s", what, (int)seconds)};
}

/* Looks for getty's prompt: "login: " or "HOST login: ". */
static void scan_byte_for_login_prompt(BootTest *test, char byte)
{
    GString *line = test->line;
    if (byte == '\n' || byte == '\r' || byte == '\0') {
        test->line_ended = TRUE;
        return;
    }

    if (test->line_ended)
        g_string_truncate(line, 0);
    test->line_ended = FALSE;
    if (line->len < LINE_MAX_BYTES)
        g_string_append_c(line, byte);

    if (byte == ' ' && g_str_has_suffix(line->str, "login: ") &&
        g_regex_match_simple("^(?!Last )(\\S* )?login: $", line->str, G_REGEX_RAW, 0))
        boot_test_set_verdict(test, TRUE, "it showed a login prompt");
}

void boot_test_read_console(BootTest *test, int console)
{
    char bytes[1 << 16];
    const ssize_t length = console < 0 ? 0 : read(console, bytes, sizeof bytes);
    for (ssize_t i = 0; i < length; i++)
        scan_byte_for_login_prompt(test, bytes[i]);
}

gboolean boot_test_should_continue(BootTest *test)
{
    if (!test->started)
        test->started = g_get_monotonic_time();
    else if (!test->verdict.text)
        (void)wait_sleep_cancellable(test->job, POLL_US, NULL);

    job_report_progress(test->job, -1, "waiting for the test copy to boot");
    if (g_get_monotonic_time() - test->started > (gint64)test->seconds * G_USEC_PER_SEC)
        boot_test_set_verdict(test, FALSE, "no agent and no login prompt");
    return !test->verdict.text && job_may_continue(test->job, NULL);
}

/* ---- the job wrapper, which cancels before the scratch storage is full ---- */

typedef struct {
    BootTest *test;
    const Job *job; /* the caller's */
    gint full;      /* atomic */
    guint volumes;
    gboolean booting;
} Run;

/* Returns the bytes that the boot test may still use on the file system of path. The rest of
 * the free space is reserved for guests with disks on it. */
static guint64 free_space_minus_reserve(const char *path)
{
    struct statvfs status;
    if (statvfs(path, &status) != 0)
        return G_MAXUINT64;
    const guint64 available = (guint64)status.f_bavail * status.f_frsize;
    const guint64 reserve =
        MIN((guint64)status.f_blocks * status.f_frsize / RESERVE_PART, RESERVE_MAX);
    return available - MIN(available, reserve);
}

static gboolean fail_no_space(const BootTest *test, GError **error)
{
    g_autofree char *scratch = g_path_get_dirname(test->path);
    return wire_fail_field(
        error, WIRE_ERROR_STORAGE, "scratch",
        "%s has too little free space for the test copy: name another storage with --scratch",
        scratch);
}

/* Logs restore warnings as plain lines: they do not matter for a temporary copy. */
static void on_log(const char *line, gpointer user)
{
    job_log(((const Run *)user)->job, "the test copy: %s",
            line + (g_str_has_prefix(line, JOB_WARNING) ? strlen(JOB_WARNING) : 0));
}

static gboolean on_cancelled(gpointer user)
{
    Run *run = user;
    if (free_space_minus_reserve(run->test->path) == 0)
        g_atomic_int_set(&run->full, TRUE);
    return g_atomic_int_get(&run->full) || !job_may_continue(run->job, NULL);
}

/* ---- restoring the test guest ---- */

static gboolean create_sparse_image(const char *path, guint64 size)
{
    const guint64 block = 4096;
    g_auto(Descriptor) file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return file >= 0 && ftruncate(file, (off_t)((size + block - 1) / block * block)) == 0;
}

/* Only the container's root may access the files, some of which are setuid. */
static gboolean create_volume_directory(const BootTest *test, const char *path,
                                        const VolumeSpec *volume)
{
    return chown(test->path, 0, volume->gid) == 0 && chmod(test->path, 0710) == 0 &&
           mkdir(path, 0755) == 0 && chown(path, volume->uid, volume->gid) == 0;
}

static gboolean create_boot_test_volume(const GuestRestore *restore, const GuestDiskSpec *disk,
                                        VolumeSpec volume, VolumeLocator *address,
                                        GError **error)
{
    Run *run = restore->user;
    const gboolean tree = volume.format == STORAGE_TREE;
    if (volume.reserve > free_space_minus_reserve(run->test->path))
        return fail_no_space(run->test, error);

    g_autofree char *path = g_strdup_printf("%s/disk-%u", run->test->path, run->volumes++);
    if (!(tree ? create_volume_directory(run->test, path, &volume)
               : create_sparse_image(path, volume.size)))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create %s", path);

    *address = (VolumeLocator){STORAGE_AT_FILE, g_steal_pointer(&path), NULL,
                               tree ? STORAGE_TREE : STORAGE_RAW};
    return TRUE;
}

static gboolean boot_guest(const GuestRestore *restore, const GuestSpec *spec, GError **error)
{
    Run *run = restore->user;
    run->booting = TRUE;
    return guest_driver_of(spec->kind)
               ->saver->tester->boot(run->test, restore->source, spec, error) &&
           (run->test->verdict.text || job_may_continue(restore->job, error));
}

static gboolean restore_and_boot(Run *run, RestoreSource *source, GError **error)
{
    BootTest *test = run->test;
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) journal = json_object(), remarks = json_array();
    const GuestRestore restore = {.settings = test->settings,
                                  .source = source,
                                  .native = test->uuid,
                                  .name = test->name,
                                  .make = create_boot_test_volume,
                                  .use = boot_guest,
                                  .user = run,
                                  .journal = journal,
                                  .remarks = remarks,
                                  .job = test->job};
    if (guest_restore(&restore, &failure))
        return TRUE;

    const WireErrorCode code = wire_error_code(failure); /* some codes mean a damaged backup */
    if (run->full || run->booting || (code != WIRE_ERROR_PARSE && code != WIRE_ERROR_NOT_FOUND))
        return wire_pass(error, &failure);
    test->verdict.text = wire_text_sanitize(failure->message, -1, FALSE);
    return TRUE;
}

/* The directory is private while the files are copied, and then gets
 * create_volume_directory()'s permissions. */
static gboolean copy_disks_and_boot_guest(Run *run, RestoreSource *source, BootTestCopy copy,
                                          GError **error)
{
    const BootTest *test = run->test;
    const GuestDiskSpec *first = source->spec->disks;
    struct stat root = {0};

    for (GuestDiskSpec *disk = source->spec->disks; disk; disk = disk->next)
        if (disk->own && !copy(source, disk, test->path, test->job, error))
            return FALSE;

    const GuestDriver *driver = guest_driver_of(source->spec->kind);
    const gboolean tree = driver->volume_format == STORAGE_TREE;
    if (tree && !(first && first->own && stat(first->source, &root) == 0))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the boot test's container has no root file system");
    if (chown(test->path, 0, root.st_gid) != 0 || chmod(test->path, tree ? 0710 : 0711) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot set the permissions of %s",
                               test->path);

    /* Allocate subordinate IDs if needed: a node that has never had a container has none
     * yet. */
    if (root.st_uid && !driver->get_mapped_root_uid(test->job, &root.st_uid, error))
        return FALSE;
    return boot_guest(&(GuestRestore){.source = source, .user = run, .job = test->job},
                      source->spec, error);
}

gboolean boot_test_run(const GuestSettings *settings, RestoreSource *source, BootTestCopy copy,
                       const char *path, guint seconds, const Job *job, BootVerdict *verdict,
                       GError **error)
{
    static const JobEvents events = {.log = on_log, .cancelled = on_cancelled};
    g_auto(BootTest) test = boot_test_from_path(settings, path);
    Run run = {&test, job};
    const Job watched = {&events, &run, job ? job->limit : NULL, job};
    test.job = &watched;
    test.seconds = seconds;

    if (mkdir(path, 0700) != 0 || (!copy && chmod(path, 0711) != 0))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", path);

    g_autoptr(GError) failure = NULL;
    gboolean tested;
    if (copy)
        tested = copy_disks_and_boot_guest(&run, source, copy, &failure);
    else
        tested = restore_and_boot(&run, source, &failure);
    if (!tested && run.full)
        return fail_no_space(&test, error);
    if (!tested)
        return wire_pass(error, &failure);

    g_autofree char *line = wire_text_sanitize(test.line->str, -1, FALSE);
    if (!test.verdict.passed && !test.verdict.quote)
        test.verdict.quote = quote_new(line, (double)g_get_real_time() / G_USEC_PER_SEC);

    *verdict = test.verdict;
    test.verdict = (BootVerdict){0};
    return TRUE;
}

gboolean boot_test_remove_guest(const GuestSettings *settings, GuestKind kind, const char *path,
                                GError **error)
{
    g_auto(BootTest) test = boot_test_from_path(settings, path);
    return !test.uuid || (guest_driver_of(kind)->saver->tester->stop(&test, error) &&
                          dir_tree_remove(path, error));
}
