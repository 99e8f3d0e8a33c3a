#include "backend/guest/lxc/template/fetch.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/program.h"
#include "backend/base/subprocess.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/http/proxy.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define AS_GZIP   "--dest-compress-format=gzip" /* umoci cannot unpack zstd */
#define AUTH_FILE "/etc/gantry/registry-auth.json"
#define SHA256    "sha256:"

enum {
    ANSWER_SECONDS = 60,
    STALL_SECONDS = 120,
    POLL_US = 100000,
    DOCUMENT_MAX = 4 << 20,
    MEMBER_NAME_MAX = 4096,
    MEMBERS_EXAMINED = 4
};

void lxc_fetch_clear(LxcFetch *fetch)
{
    g_clear_pointer(&fetch->digest, g_free);
    g_clear_pointer(&fetch->details, g_free);
}

gboolean lxc_fetch_is_from_registry(const char *template)
{
    return g_str_has_prefix(template, "docker://");
}

static gboolean matches(const char *pattern, const char *text)
{
    return g_regex_match_simple(pattern, text, G_REGEX_RAW | G_REGEX_DOLLAR_ENDONLY, 0);
}

static gboolean check_digest(const char *digest, GError **error)
{
    if (!matches("^" SHA256 "[0-9a-f]{64}$", digest))
        return wire_fail(error, WIRE_ERROR_FAILED, "it has no SHA-256 digest");
    return TRUE;
}

const char *lxc_fetch_detect_archive(const char *path)
{
    if (!g_file_test(path, G_FILE_TEST_IS_REGULAR))
        return NULL;

    const char *argv[] = {"tar", "--list", "--force-local", "--file", path, NULL};
    g_auto(Subprocess) tar = {.death_signal = SIGKILL};
    if (!subprocess_start(&tar, argv, SUBPROCESS_NULL, SUBPROCESS_PIPE, NULL))
        return NULL;

    g_auto(Descriptor) members = tar.pipes[STDOUT_FILENO];
    for (int i = 0; i < MEMBERS_EXAMINED; i++) {
        g_autofree char *line = io_read_line(members, MEMBER_NAME_MAX);
        if (!line)
            return NULL;

        const char *name = g_str_has_prefix(line, "./") ? line + 2 : line;
        if (matches("^(blobs(/|$)|oci-layout$|index\\.json$)", name))
            return "oci-archive";
        if (matches("^(" SHA256 ")?[0-9a-f]{64}($|[./])", name))
            return "docker-archive";
        if (!text_is_any(name, "", "manifest.json", "repositories")) /* either may have these */
            return NULL;
    }
    return NULL;
}

/* ---- running skopeo ---- */

/* Reduces skopeo's log line, time="..." level=fatal msg="...", to its message. */
static char *describe_failure(const char *template, const char *message)
{
    if (!lxc_fetch_is_from_registry(template) && strstr(message, "unexpected EOF"))
        return g_strdup("the archive is truncated; copy it again");

    g_autoptr(GRegex) pattern = g_regex_new("level=fatal msg=\"(.*)\"", G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(pattern, message, 0, &match))
        return g_strdup(message);

    g_autofree char *escaped = g_match_info_fetch(match, 1);
    GString *text = g_string_new(escaped);
    (void)g_string_replace(text, "\\\"", "\"", 0);
    return g_string_free(text, FALSE);
}

static gboolean add_file_size(const DirTreeEntry *entry, gpointer total, GError **error)
{
    enum { INODE_BYTES = 4096 };
    struct stat status;

    if (fstat(entry->file, &status) == 0)
        *(guint64 *)total += (guint64)status.st_size + INODE_BYTES;
    return TRUE;
}

/* skopeo has no limit for a size or a pause, so this watches what it writes. */
static gboolean watch_copy(const LxcFetch *fetch, const Subprocess *skopeo, GError **error)
{
    const gboolean is_download = lxc_fetch_is_from_registry(fetch->template);
    gint64 changed = g_get_monotonic_time();
    guint64 before = 0;

    while (!subprocess_has_ended(skopeo)) {
        guint64 bytes = 0;
        if (!dir_tree_walk(fetch->scratch, add_file_size, NULL, &bytes, error))
            return FALSE;
        if (bytes > fetch->limit)
            return wire_fail(error, WIRE_ERROR_LIMIT, "there is too little free space in %s",
                             fetch->scratch);

        const gint64 now = g_get_monotonic_time();
        if (bytes != before)
            changed = now;
        if (is_download && now - changed > STALL_SECONDS * G_TIME_SPAN_SECOND)
            return wire_fail(error, WIRE_ERROR_TIMEOUT,
                             "the registry has sent nothing for %d s; try again later",
                             STALL_SECONDS);

        before = bytes;
        if (!wait_sleep_cancellable(fetch->job, POLL_US, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean run_skopeo(const LxcFetch *fetch, const char *const *argv, int output,
                           GError **error)
{
    g_auto(Subprocess) skopeo = {.death_signal = SIGKILL};
    if (!subprocess_start(&skopeo, argv, SUBPROCESS_NULL, output, error))
        return FALSE;
    if (!watch_copy(fetch, &skopeo, error))
        return FALSE;

    g_autofree char *messages = NULL;
    if (subprocess_wait(&skopeo, &messages) == 0)
        return TRUE;

    const gboolean is_full = strstr(messages, "no space left on device") != NULL;
    return wire_fail(error, is_full ? WIRE_ERROR_LIMIT : WIRE_ERROR_FAILED, "%s",
                     *messages ? messages : "skopeo was killed");
}

/* ---- from an archive ---- */

static gboolean check_plain_file(const DirTreeEntry *entry, gpointer user, GError **error)
{
    if (S_ISREG(entry->mode) || S_ISDIR(entry->mode))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_FAILED, "its %s is a link or a special file",
                     entry->path);
}

/* An archive may be a tenant's. skopeo unpacks it through its symbolic links, and fetches the
 * URLs that it names, so it gets no network, and only two folders of its own to write to. */
static gboolean run_in_sandbox(const LxcFetch *fetch, const char **command, int output,
                               GError **error)
{
    g_autofree char *layout = g_build_filename(fetch->scratch, LXC_FETCH_LAYOUT, NULL);
    g_autofree char *temporary = g_build_filename(fetch->scratch, "tmp", NULL);
    if (mkdir(temporary, 0700) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", temporary);

    g_autoptr(GStrvBuilder) words = g_strv_builder_new();

    g_strv_builder_add_many(words, "bwrap", "--die-with-parent", "--unshare-ipc",
                            "--unshare-net", "--unshare-pid", "--cap-drop", "ALL", "--cap-add",
                            "CAP_DAC_OVERRIDE", NULL);
    g_strv_builder_add_many(words, "--ro-bind", "/usr", "/usr", "--symlink", "usr/lib", "/lib",
                            "--symlink", "usr/lib64", "/lib64", "--symlink", "usr/bin", "/bin",
                            NULL);
    g_strv_builder_add_many(words, "--ro-bind-try", "/etc/containers", "/etc/containers",
                            "--ro-bind", fetch->template, "/archive", NULL);
    g_strv_builder_add_many(words, "--bind", temporary, "/tmp", "--bind", layout,
                            "/" LXC_FETCH_LAYOUT, "--remount-ro", "/", NULL);
    g_strv_builder_addv(words, command);

    g_auto(GStrv) argv = g_strv_builder_end(words);
    if (!run_skopeo(fetch, (const char *const *)argv, output, error))
        return FALSE;
    return dir_tree_remove(temporary, error);
}

/* The copy has the configuration in OCI's format, which lacks Docker's HEALTHCHECK. */
static char *read_original_config(const LxcFetch *fetch, const char *source, GError **error)
{
    g_auto(Descriptor) output = io_create_memfd("config", "");
    if (output < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED, "cannot read its configuration");

    const char *inspect[] = {"skopeo",   "--tmpdir", "/tmp", "inspect",
                             "--config", "--raw",    source, NULL};
    if (!run_in_sandbox(fetch, inspect, output, error))
        return NULL;

    (void)lseek(output, 0, SEEK_SET);
    GString *text = io_read_to_end(output, DOCUMENT_MAX);
    if (!text)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED, "cannot read its configuration");
    return g_string_free(text, FALSE);
}

static char *read_layout_file(const char *layout, const char *name, GError **error)
{
    g_autofree char *path = g_build_filename(layout, name, NULL);
    GString *text = io_read_file(AT_FDCWD, path, DOCUMENT_MAX);
    if (!text)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED, "cannot read its %s", name);

    return g_string_free(text, FALSE);
}

static gboolean read_digest(LxcFetch *fetch, const char *layout, GError **error)
{
    g_autofree char *index_text = read_layout_file(layout, "index.json", error);
    if (!index_text)
        return FALSE;

    g_autoptr(json_t) index = json_loads(index_text, 0, NULL);
    const json_t *manifests = json_object_get(index, "manifests");
    if (json_array_size(manifests) != 1)
        return wire_fail(error, WIRE_ERROR_FAILED, "it must hold exactly one image");

    fetch->digest = g_strdup(wire_get_string(json_array_get(manifests, 0), "digest", ""));
    return check_digest(fetch->digest, error);
}

static gboolean copy_archive(LxcFetch *fetch, GError **error)
{
    const char *format = lxc_fetch_detect_archive(fetch->template);
    if (!format)
        return wire_fail(error, WIRE_ERROR_PARAMS, "it is not an OCI or Docker archive");

    g_autofree char *layout = g_build_filename(fetch->scratch, LXC_FETCH_LAYOUT, NULL);
    if (mkdir(layout, 0700) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", layout);

    job_report_progress(fetch->job, -1, "reading the archive");
    g_autofree char *source = g_strconcat(format, ":/archive", NULL);
    const char *destination = "oci:/" LXC_FETCH_IMAGE;
    const char *copy[] = {"skopeo", "--tmpdir", "/tmp",      "copy", "--quiet",
                          AS_GZIP,  source,     destination, NULL};
    if (!run_in_sandbox(fetch, copy, SUBPROCESS_NULL, error))
        return FALSE;

    fetch->details = read_original_config(fetch, source, error);
    if (!fetch->details)
        return FALSE;

    /* The archive could write to the layout, and a link there leads elsewhere from outside the
     * sandbox. */
    if (!dir_tree_walk(layout, check_plain_file, NULL, NULL, error))
        return FALSE;
    return read_digest(fetch, layout, error);
}

/* ---- from a registry ---- */

/* skopeo's default credentials file depends on the login session, and is lost on reboot. */
static const char *find_auth_option(void)
{
    return access(AUTH_FILE, F_OK) == 0 ? "--authfile=" AUTH_FILE : NULL;
}

static char *ask_registry(const char *reference, const char *option, gboolean raw,
                          GError **error)
{
    const char *argv[] = {
        "skopeo",  "inspect",          "--no-tags", option, raw ? "--raw=true" : "--raw=false",
        reference, find_auth_option(), NULL};
    g_autoptr(GError) failure = NULL;
    char *answer = NULL;
    if (program_run(argv, ANSWER_SECONDS, &answer, &failure))
        return answer;

    if (wire_error_code(failure) != WIRE_ERROR_TIMEOUT)
        return wire_pass_null(error, &failure);
    return wire_fail_null(error, WIRE_ERROR_TIMEOUT,
                          "the registry has not answered in %d s; check its address, and the "
                          "node's network and proxy",
                          ANSWER_SECONDS);
}

/* Replaces the reference's tag, which may move at any time, by the digest. */
static char *pin_reference(const char *reference, const char *digest)
{
    const char *name = strrchr(reference, '/');
    const size_t length = (size_t)(name - reference) + strcspn(name, ":@");

    return g_strdup_printf("%.*s@%s", (int)length, reference, digest);
}

/* Docker ignores a tag beside a digest, and skopeo refuses it. */
static char *drop_tag_beside_digest(const char *reference)
{
    const char *digest = strchr(strrchr(reference, '/'), '@');
    return digest ? pin_reference(reference, digest + 1) : g_strdup(reference);
}

/* skopeo's conversion drops Docker's HEALTHCHECK, but a manifest of schema 1 needs it. */
static char *ask_for_config(const char *reference, GError **error)
{
    g_autofree char *original = ask_registry(reference, "--config", TRUE, error);
    if (!original || *original)
        return g_steal_pointer(&original);
    return ask_registry(reference, "--config", FALSE, error);
}

static gboolean pull_image(LxcFetch *fetch, GError **error)
{
    lxc_fetch_clear(fetch);
    job_report_progress(fetch->job, -1, "asking the registry");
    g_autofree char *reference = drop_tag_beside_digest(fetch->template);
    fetch->digest = ask_registry(reference, "--format={{.Digest}}", FALSE, error);
    if (!fetch->digest)
        return FALSE;
    if (!check_digest(g_strstrip(fetch->digest), error))
        return FALSE;

    g_autofree char *from = pin_reference(fetch->template, fetch->digest);
    fetch->details = ask_for_config(from, error);
    if (!fetch->details)
        return FALSE;
    if (!fetch->scratch)
        return TRUE;

    job_report_progress(fetch->job, -1, "fetching the image");
    g_autofree char *to = g_strconcat("oci:", fetch->scratch, "/" LXC_FETCH_IMAGE, NULL);
    const char *argv[] = {
        "skopeo", "--tmpdir", fetch->scratch,     "copy", "--quiet", "--retry-times=3", AS_GZIP,
        from,     to,         find_auth_option(), NULL};
    return run_skopeo(fetch, argv, SUBPROCESS_NULL, error);
}

static gboolean pull_image_with(LxcFetch *fetch, GStrv variables, GError **error)
{
    subprocess_set_thread_variables((const char *const *)variables);
    const gboolean pulled = pull_image(fetch, error);
    subprocess_set_thread_variables(NULL);
    return pulled;
}

/* A registry of the site may be out of the proxy's reach, so the direct way is tried too. */
static gboolean pull_image_by_any_route(LxcFetch *fetch, GError **error)
{
    g_auto(GStrv) direct = http_ca_get_variables();
    g_auto(GStrv) proxy = http_proxy_get_variables();
    if (!proxy)
        return pull_image_with(fetch, direct, error);

    g_autoptr(GError) failure = NULL;
    if (pull_image_with(fetch, proxy, &failure))
        return TRUE;
    if (wire_error_code(failure) == WIRE_ERROR_LIMIT)
        return wire_pass(error, &failure);
    if (!job_may_continue(fetch->job, error))
        return FALSE;

    g_autofree char *reason = describe_failure(fetch->template, failure->message);
    job_warn(fetch->job, "cannot fetch the image through the proxy, so trying without it: %s",
             reason);
    return pull_image_with(fetch, direct, error);
}

gboolean lxc_fetch_run(LxcFetch *fetch, GError **error)
{
    g_autoptr(GError) failure = NULL;
    gboolean fetched;
    if (lxc_fetch_is_from_registry(fetch->template))
        fetched = pull_image_by_any_route(fetch, &failure);
    else
        fetched = copy_archive(fetch, &failure);
    if (fetched)
        return TRUE;

    lxc_fetch_clear(fetch);
    g_autofree char *reason = describe_failure(fetch->template, failure->message);
    return wire_fail_field(error, wire_error_code(failure), "template",
                           "cannot fetch the image %s: %s", fetch->template, reason);
}
