#include "backend/guest/lxc/template/image.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/program.h"
#include "backend/base/subprocess.h"
#include "backend/base/wait.h"
#include "backend/guest/lxc/template/architecture.h"
#include "backend/guest/lxc/template/changes.h"
#include "backend/guest/lxc/template/fetch.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#define SCRATCH_PARENT "/var/tmp"
#define SCRATCH_PREFIX "gantry-oci-"
#define WORK           ".gantry" /* in the root */

enum { CHOWN_SECONDS = 60, POLL_US = 50000 };

void lxc_image_free(LxcImage *image)
{
    g_free(image->digest);
    json_decref(image->config);
    g_free(image);
}

gboolean lxc_image_is_oci(const char *template)
{
    return lxc_fetch_is_from_registry(template) || lxc_fetch_detect_archive(template);
}

json_t *lxc_image_list_volumes(const LxcImage *image)
{
    json_t *paths = json_array();

    JSON_MEMBERS (name, unused, json_object_get(image->config, "Volumes")) {
        g_autofree char *path = g_canonicalize_filename(name, "/");
        if (!g_str_equal(path, "/") && !wire_array_has(paths, path))
            wire_array_add(paths, path);
    }
    return paths;
}

/* ---- a directory for the download, which is locked while it is in use ---- */

typedef struct {
    char *path;
    int lock;
} Scratch;

static void scratch_clear(Scratch *scratch)
{
    if (scratch->path)
        (void)dir_tree_remove(scratch->path, NULL); /* or else the next download does it */
    g_clear_pointer(&scratch->path, g_free);
    io_close(&scratch->lock);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Scratch, scratch_clear)

static gboolean scratch_lock(Scratch *scratch, const char *path)
{
    scratch->lock = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (scratch->lock < 0)
        return FALSE;
    if (!lock_flock_retry_eintr(scratch->lock, LOCK_EX | LOCK_NB))
        return FALSE;

    scratch->path = g_strdup(path);
    return TRUE;
}

void lxc_image_remove_abandoned_downloads(void)
{
    g_autoptr(GPtrArray) names = directory_list(SCRATCH_PARENT, NULL);

    PTR_EACH (const char, name, names) {
        if (!g_str_has_prefix(name, SCRATCH_PREFIX))
            continue;

        g_autofree char *path = g_build_filename(SCRATCH_PARENT, name, NULL);
        struct stat status;
        if (lstat(path, &status) < 0 || status.st_uid != geteuid())
            continue;

        /* One without a layout may be so new that it is not locked yet. */
        g_autofree char *layout = g_build_filename(path, LXC_FETCH_LAYOUT, NULL);
        g_auto(Scratch) abandoned = {.lock = -1};
        if (access(layout, F_OK) == 0)
            (void)scratch_lock(&abandoned, path);
    }
}

static gboolean scratch_create(Scratch *scratch, const char *parent, GError **error)
{
    g_autofree char *path = g_build_filename(parent, SCRATCH_PREFIX "XXXXXX", NULL);

    if (!g_mkdtemp(path))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", path);
    if (!scratch_lock(scratch, path))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot lock %s", path);
    return TRUE;
}

/* ---- fetching ---- */

static gboolean check_tools_installed(GError **error)
{
    g_autofree char *skopeo = g_find_program_in_path("skopeo");
    g_autofree char *umoci = g_find_program_in_path("umoci");

    if (!skopeo || !umoci)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "this node cannot use OCI images: run 'apt install skopeo umoci "
                         "busybox-static bubblewrap'");
    return TRUE;
}

static LxcImage *fetch_image(LxcFetch request, GError **error)
{
    g_auto(LxcFetch) fetch = request;
    if (!lxc_fetch_run(&fetch, error))
        return NULL;

    g_autoptr(json_t) details = json_loads(fetch.details, 0, NULL);
    if (!json_is_object(details))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "template",
                                    "%s is not a container image: it has no configuration",
                                    fetch.template);

    /* skopeo checks this only for an image of several architectures. */
    const char *architecture = wire_get_string(details, "architecture", "");
    const char *needed = lxc_architecture_needed_instead_of(architecture);
    if (needed)
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "template",
            "the image is for the architecture %s, but this node needs one for %s",
            architecture, needed);

    json_t *config = json_object_get(details, "config");
    LxcImage *image = g_new0(LxcImage, 1);
    image->digest = g_steal_pointer(&fetch.digest);
    image->config = json_is_object(config) ? json_incref(config) : json_object();
    return image;
}

/* Takes at most half of the free space of the node's own file system. */
static LxcImage *fetch_to_node(const char *template, Scratch *scratch, const Job *job,
                               GError **error)
{
    lxc_image_remove_abandoned_downloads();
    if (!scratch_create(scratch, SCRATCH_PARENT, error))
        return NULL;

    struct statvfs space;
    if (fstatvfs(scratch->lock, &space) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot measure %s",
                                    scratch->path);

    const LxcFetch request = {.template = template,
                              .scratch = scratch->path,
                              .limit = (guint64)space.f_bavail * space.f_frsize / 2,
                              .job = job};
    return fetch_image(request, error);
}

static LxcImage *fetch_to_node_or_volume(const char *template, const char *work,
                                         Scratch *scratch, const Job *job, GError **error)
{
    g_autoptr(GError) failure = NULL;
    LxcImage *image = fetch_to_node(template, scratch, job, &failure);
    if (image)
        return image;

    const WireErrorCode code = wire_error_code(failure);
    if (code != WIRE_ERROR_LIMIT && code != WIRE_ERROR_STORAGE)
        return wire_pass_null(error, &failure);

    job_log(job, "%s; trying in the container's volume", failure->message);
    scratch_clear(scratch);
    if (!scratch_create(scratch, work, error))
        return NULL;

    const LxcFetch request = {
        .template = template, .scratch = scratch->path, .limit = G_MAXUINT64, .job = job};
    return fetch_image(request, error);
}

LxcImage *lxc_image_inspect(const char *template, const Job *job, GError **error)
{
    if (!check_tools_installed(error))
        return NULL;
    if (lxc_fetch_is_from_registry(template))
        return fetch_image((LxcFetch){.template = template, .job = job}, error);

    g_auto(Scratch) scratch = {.lock = -1};
    return fetch_to_node(template, &scratch, job, error);
}

/* ---- unpacking ---- */

static gboolean fail_too_small(const char *layout, GError **error)
{
    enum { USUAL_COMPRESSION = 3 };
    guint64 bytes = 0;
    if (!dir_tree_disk_usage(layout, &bytes, error))
        return FALSE;

    g_autofree char *packed = g_format_size_full(bytes, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *unpacked =
        g_format_size_full(bytes * USUAL_COMPRESSION, G_FORMAT_SIZE_IEC_UNITS);
    return wire_fail_reason(
        error, WIRE_REASON_NO_SPACE, WIRE_ERROR_FAILED, "disk",
        "the image does not fit into the root disk: it has %s compressed, and "
        "may need %s or more. Make the disk larger, or free space in its storage",
        packed, unpacked);
}

/* umoci is a child of lxc-usernsexec, and would outlive it. */
static void lead_process_group(void)
{
    (void)setpgid(0, 0);
}

static gboolean await_umoci(Subprocess *umoci, const char *layout, const Job *job,
                            GError **error)
{
    job_report_progress(job, -1, "unpacking the image");
    while (!subprocess_has_ended(umoci))
        if (!wait_sleep_cancellable(job, POLL_US, error)) {
            (void)kill(-umoci->pid, SIGKILL);
            return FALSE;
        }

    g_autofree char *output = NULL;
    if (subprocess_wait(umoci, &output) == 0)
        return TRUE;

    /* umoci has one exit status for all, and has emptied the volume again. */
    if (strstr(output, "no space left") || strstr(output, "quota exceeded"))
        return fail_too_small(layout, error);
    return wire_fail_field(error, WIRE_ERROR_FAILED, "template", "cannot unpack the image: %s",
                           *output ? g_strstrip(output) : "umoci was killed");
}

static gboolean run_umoci(const Scratch *scratch, const char *bundle,
                          const LxcSubidRange *mapping, const Job *job, GError **error)
{
    g_autofree char *layout = g_build_filename(scratch->path, LXC_FETCH_LAYOUT, NULL);
    g_autofree char *owner = g_strdup_printf("%u:%u", mapping->first, mapping->first);
    const char *give[] = {"chown", "-R", owner, layout, NULL};
    if (!program_run(give, CHOWN_SECONDS, NULL, error))
        return FALSE;
    if (fchown(scratch->lock, (uid_t)-1, mapping->first) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot share %s", scratch->path);
    if (fchmod(scratch->lock, 0710) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot share %s", scratch->path);

    g_autofree char *image = g_build_filename(scratch->path, LXC_FETCH_IMAGE, NULL);
    g_autofree char *map = g_strdup_printf("b:0:%u:%u", mapping->first, mapping->count);
    const char *argv[] = {"lxc-usernsexec", "-m",      map,   "--",   "umoci",
                          "unpack",         "--image", image, bundle, NULL};
    g_auto(Subprocess) umoci = {.death_signal = SIGKILL, .set_up = lead_process_group};
    if (!subprocess_start(&umoci, argv, SUBPROCESS_NULL, SUBPROCESS_NULL, error))
        return FALSE;
    return await_umoci(&umoci, layout, job, error);
}

static gboolean move_files_to_root(const char *bundle, const char *root, GError **error)
{
    g_autofree char *top = g_build_filename(bundle, "rootfs", NULL);
    struct stat status;
    if (lstat(top, &status) < 0 || !S_ISDIR(status.st_mode))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "template",
                               "the image has no root directory");

    g_autoptr(GPtrArray) names = directory_list(top, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        if (g_str_equal(name, WORK))
            continue;

        g_autofree char *from = g_build_filename(top, name, NULL);
        g_autofree char *to = g_build_filename(root, name, NULL);
        if (rename(from, to) < 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", to);
    }
    return TRUE;
}

static LxcImage *unpack_bundle(const char *work, const char *bundle, const char *template,
                               const LxcSubidRange *mapping, const Job *job, GError **error)
{
    if (mkdir(work, 0700) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot create %s", work);

    g_auto(Scratch) scratch = {.lock = -1};
    g_autoptr(LxcImage) image = fetch_to_node_or_volume(template, work, &scratch, job, error);
    if (!image)
        return NULL;

    if (chown(work, mapping->first, mapping->first) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot set the owner of %s",
                                    work);
    if (!run_umoci(&scratch, bundle, mapping, job, error))
        return NULL;
    return g_steal_pointer(&image);
}

LxcImage *lxc_image_unpack(const char *root, const char *template, const LxcSubidRange *mapping,
                           const Job *job, GError **error)
{
    if (!mapping->first)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "unprivileged",
                                    "a container from an OCI image must be unprivileged");
    if (!check_tools_installed(error))
        return NULL;

    g_autofree char *work = g_build_filename(root, WORK, NULL);
    g_autofree char *bundle = g_build_filename(work, "bundle", NULL);
    g_autoptr(LxcImage) image = unpack_bundle(work, bundle, template, mapping, job, error);
    if (!image)
        return NULL;

    if (!move_files_to_root(bundle, root, error))
        return NULL;
    if (!dir_tree_remove(bundle, error))
        return NULL;
    if (chmod(work, 0755) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot set the mode of %s",
                                    work);

    if (!lxc_changes_record_image(root, error))
        return NULL;
    return g_steal_pointer(&image);
}
