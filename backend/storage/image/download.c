#include "backend/storage/image/download.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/wait.h"
#include "backend/http/download.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/image/checksum.h"
#include "backend/storage/image/image.h"
#include "backend/wire/message.h"
#include "backend/wire/values/image_name.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    PROBE_SECONDS = 15,
    PIECE = 1 << 20,
    LIST_MAX = 16 << 20,
    WAIT = 200000 /* microseconds */
};

static HttpRequest build_request(const char *url, gboolean insecure, const Job *job)
{
    return (HttpRequest){
        .url = url, .follows_redirects = TRUE, .insecure = insecure, .job = job};
}

/* ---- checksums ---- */

/* Finds the checksum type with that many hex digits. Returns FALSE if there is none. */
static gboolean find_checksum_type(size_t digits, GChecksumType *type)
{
    static const GChecksumType types[] = {G_CHECKSUM_MD5, G_CHECKSUM_SHA1, G_CHECKSUM_SHA256,
                                          G_CHECKSUM_SHA384, G_CHECKSUM_SHA512};
    for (size_t i = 0; i < G_N_ELEMENTS(types); i++)
        if (2 * (size_t)g_checksum_type_get_length(types[i]) == digits) {
            *type = types[i];
            return TRUE;
        }
    return FALSE;
}

/* A weak checksum can be forged, but detects a corrupt download and is better than none. */
static char *parse_checksum(const StorageDownload *download, GError **error)
{
    const char *text = download->checksum;
    GChecksumType type;
    if (download->weak && !text[strspn(text, "0123456789abcdefABCDEF")] &&
        find_checksum_type(strlen(text), &type))
        return g_ascii_strdown(text, -1);
    return storage_checksum_parse(text, error);
}

static char *fetch_checksum(const StorageDownload *download, const Job *job, GError **error)
{
    const char *checksums = download->checksums;
    HttpRequest request = build_request(checksums, download->insecure, job);
    request.max = LIST_MAX;
    g_autoptr(GString) list = http_download_text(&request, error);

    g_autofree char *path = image_name_unescape_url(download->url);
    g_autofree char *list_path = image_name_unescape_url(checksums);
    char *sum = NULL;
    if (list)
        sum = storage_checksum_find_in_sums_file(list->str, list->len, path, list_path, error);
    if (!sum)
        g_prefix_error(error, "the list of checksums %s: ", checksums);
    return sum;
}

gboolean storage_download_find_checksum(const StorageDownload *download, const Job *job,
                                        char **sum, GError **error)
{
    if (!download->checksum && !download->checksums) {
        *sum = NULL;
        return TRUE;
    }

    char *found = download->checksum ? parse_checksum(download, error)
                                     : fetch_checksum(download, job, error);
    if (!found)
        return FALSE;

    *sum = found;
    return TRUE;
}

char *storage_file_checksum(const char *path, const char *like, const Job *job, GError **error)
{
    g_autofree guint8 *piece = g_malloc(PIECE);
    struct stat status;
    g_auto(Descriptor) file = open(path, O_RDONLY | O_CLOEXEC);
    GChecksumType type = G_CHECKSUM_SHA256;
    (void)find_checksum_type(strlen(like), &type);
    g_autoptr(GChecksum) sum = g_checksum_new(type);

    ssize_t got = file < 0 || fstat(file, &status) < 0 ? -1 : 1;
    for (gint64 done = 0; got > 0 && job_may_continue(job, error); done += got) {
        got = read(file, piece, PIECE);
        if (got > 0)
            g_checksum_update(sum, piece, got);
        job_report_progress(job, 100.0 * (double)done / (double)MAX(status.st_size, 1),
                            "checking it");
    }

    if (got < 0)
        wire_error_set_errno(error, WIRE_ERROR_STORAGE, "%s can't be read", path);
    return got == 0 ? g_strdup(g_checksum_get_string(sum)) : NULL;
}

/* ---- downloading the file ---- */

gboolean storage_download_reject_html(const char *part, const char *name, GError **error)
{
    guint8 head[STORAGE_IMAGE_HEAD];
    int file = open(part, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    ssize_t length = file < 0 ? 0 : io_pread_up_to(file, head, sizeof head, 0);
    const char *reason = length > 0 ? storage_image_detect_html(head, (size_t)length) : NULL;
    io_close(&file);

    if (!reason)
        return TRUE;
    (void)unlink(part);
    return wire_fail(error, WIRE_ERROR_PARAMS, "%s was discarded: %s", name, reason);
}

static gboolean has_partial_download(const char *part)
{
    struct stat status;
    return stat(part, &status) == 0 && status.st_size > 0;
}

/* Only a download with a checksum is continued by a later request. */
static gboolean fail_download(const char *url, const char *part, const char *sum,
                              const GError *cause, GError **error)
{
    const char *advice = "";
    if (sum && has_partial_download(part))
        advice = "; the partial download is kept, repeat the request to resume";
    else
        (void)unlink(part);

    return wire_fail(error, wire_error_code(cause), "%s: %s%s", url, cause->message, advice);
}

/* Downloads to the partial file `part`, which is open as `file`. That may be complete although
 * the server fails; the checksum decides then. */
static gboolean download_and_verify(const StorageConfig *storage,
                                    const StorageDownload *download, const char *part, int file,
                                    const char *sum, const Job *job, GError **error)
{
    const char *url = download->url;
    HttpRequest request = build_request(url, download->insecure, job);
    request.rate = storage_config_get_write_limit(storage);

    g_autoptr(GError) failure = NULL;
    const gboolean loaded = http_download(&request, file, sum != NULL, &failure);
    if (!storage_download_reject_html(part, url, error))
        return FALSE;

    g_autofree char *found = NULL;
    if (sum && (loaded || has_partial_download(part)))
        found = storage_file_checksum(part, sum, job, loaded ? error : NULL);
    if (sum ? g_strcmp0(found, sum) == 0 : loaded)
        return TRUE;
    if (!loaded)
        return fail_download(url, part, sum, failure, error);

    if (!found)
        return FALSE;
    (void)unlink(part);
    return wire_fail(error, WIRE_ERROR_FAILED,
                     "checksum mismatch for %s: its sum is %s, not %s; it was removed", url,
                     found, sum);
}

gboolean storage_fd_matches_path(int file, const char *path)
{
    struct stat opened, named;
    return fstat(file, &opened) == 0 && stat(path, &named) == 0 &&
           opened.st_dev == named.st_dev && opened.st_ino == named.st_ino;
}

int storage_lock_partial_file(const char *part, const Job *job, GError **error)
{
    for (gint64 pause = 0; wait_sleep_cancellable(job, pause, error); pause = WAIT) {
        g_auto(Descriptor) file = lock_file(part, LOCK_EX | LOCK_NB);
        if (file < 0 && errno != EWOULDBLOCK)
            return wire_fail_errno_negative(error, WIRE_ERROR_STORAGE, "cannot create %s",
                                            part);
        if (file >= 0 && storage_fd_matches_path(file, part))
            return g_steal_fd(&file);

        job_report_progress(job, -1, "waiting for another task that is downloading the file");
    }
    return -1;
}

/* Verifies a file that another task, on any node, created meanwhile, maybe from another URL. */
static gboolean verify_concurrent_download(const char *path, const char *sum, const Job *job,
                                           GError **error)
{
    if (!sum)
        return TRUE;

    g_autofree char *found = storage_file_checksum(path, sum, job, error);
    if (!found)
        return FALSE;
    if (!g_str_equal(found, sum))
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "another task has downloaded a different file as %s: choose another name", path);
    return TRUE;
}

/* The Terraform provider matches the start of this message, then deletes the file if
 * allowed. */
gboolean storage_download_fail_file_exists(const char *path, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STATE,
                     "refusing to override existing file: %s is there already; delete that "
                     "volume first to download it again",
                     path);
}

static gboolean verify_existing_file(const char *path, const char *sum, const Job *job,
                                     GError **error)
{
    g_autofree char *found = storage_file_checksum(path, sum, job, error);
    if (found && g_str_equal(found, sum)) {
        job_log(job, "%s is there already and has that checksum", path);
        return TRUE;
    }
    return found && wire_fail(error, WIRE_ERROR_STATE,
                              "checksum mismatch: %s is there already, and its sum is %s, not "
                              "%s; delete that volume first to download it again",
                              path, found, sum);
}

gboolean storage_download(const StorageConfig *storage, const StorageDownload *download,
                          const char *path, const Job *job, GError **error)
{
    g_autofree char *part = storage_files_temporary_path(path);
    g_autofree char *sum = NULL;
    if (download->checksum) {
        sum = parse_checksum(download, error);
        if (!sum)
            return FALSE;
    }

    gboolean present = g_file_test(path, G_FILE_TEST_EXISTS);
    if (present && (!download->reuse || (!sum && !download->checksums)))
        return storage_download_fail_file_exists(path, error);

    if (!sum && download->checksums && !(sum = fetch_checksum(download, job, error)))
        return FALSE;
    if (present)
        return verify_existing_file(path, sum, job, error);

    g_auto(Descriptor) held = storage_lock_partial_file(part, job, error);
    if (held < 0)
        return FALSE;

    if (!g_file_test(path, G_FILE_TEST_EXISTS) &&
        !download_and_verify(storage, download, part, held, sum, job, error))
        return FALSE;
    if (g_file_test(path, G_FILE_TEST_EXISTS)) {
        (void)unlink(part);
        return verify_concurrent_download(path, sum, job, error);
    }

    (void)fchmod(held, 0644); /* readable by QEMU, which opens ISO images directly */
    return storage_files_rename_durably(part, path, error);
}

static gboolean ask_for_headers(const char *url, gboolean insecure, HttpReply *reply,
                                GError **error)
{
    HttpRequest request = build_request(url, insecure, NULL);
    request.method = "HEAD";
    request.deadline = g_get_monotonic_time() + PROBE_SECONDS * G_TIME_SPAN_SECOND;
    if (!http_send(&request, reply, error))
        return FALSE;
    return http_check_status(reply->status, error);
}

json_t *storage_download_probe(const char *url, gboolean insecure, GError **error)
{
    g_auto(HttpReply) reply = {0};
    g_autoptr(GError) failure = NULL;
    if (!ask_for_headers(url, insecure, &reply, &failure))
        return wire_fail_null(error, WIRE_ERROR_FAILED, "%s: %s", url, failure->message);

    g_autofree char *path = image_name_unescape_url(url);
    g_autofree char *name = g_path_get_basename(path);
    const char *type = http_reply_get_header(&reply, "content-type");
    const char *length = http_reply_get_header(&reply, "content-length");
    const gint64 size = length ? g_ascii_strtoll(length, NULL, 10) : 0;
    return json_pack("{s:o,s:o*,s:o*}", "name", wire_json_string_new(name), "size",
                     size > 0 ? json_integer(size) : NULL, "type",
                     type && *type ? wire_json_string_new(type) : NULL);
}

gboolean storage_download_is_gone(const char *url, gboolean insecure)
{
    g_auto(HttpReply) reply = {0};
    (void)ask_for_headers(url, insecure, &reply, NULL);
    return reply.status == 404 || reply.status == 410;
}
