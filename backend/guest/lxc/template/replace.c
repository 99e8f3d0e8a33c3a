/* GuestRootOps for containers: making a second root from a new image, and switching to it. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/application/log.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/network/network.h"
#include "backend/guest/lxc/observe/inspect.h"
#include "backend/guest/lxc/oci.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/lxc/template/cache.h"
#include "backend/guest/lxc/template/image.h"
#include "backend/guest/lxc/template/init_script.h"
#include "backend/guest/lxc/template/survey.h"
#include "backend/guest/lxc/template/volumes.h"
#include "backend/guest/spec/application.h"
#include "backend/guest/spec/root_ops.h"
#include "backend/storage/handle.h"
#include "init/protocol.h"

#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { SIGNAL_SECONDS = 30 };

static json_t *inspect_image(const char *template, const Job *job, GError **error)
{
    g_autoptr(LxcImage) image = lxc_image_inspect(template, job, error);
    if (!image)
        return NULL;

    return json_pack("{s:s,s:o,s:O*}", "digest", image->digest, "volumes",
                     lxc_image_list_volumes(image), "env",
                     json_object_get(image->config, "Env"));
}

static LxcRootfs *open_root(const GuestSpec *spec, GError **error)
{
    return lxc_rootfs_open(guest_spec_disk(spec, "/")->source, error);
}

static gboolean fail_not_application(const GuestSpec *spec, GError **error)
{
    return wire_fail(error, WIRE_ERROR_STATE,
                     "container '%s' is a whole system, not an application from an OCI image: "
                     "update it with its own package manager",
                     spec->name);
}

static gboolean check_replaceable(const GuestSettings *settings, const GuestSpec *spec,
                                  GError **error)
{
    const GuestDiskSpec *disk = guest_spec_disk(spec, "/");
    if (!disk)
        return fail_not_application(spec, error);
    if (!storage_ensure_mounted(settings->storages, disk->source, error))
        return FALSE;

    g_autoptr(LxcRootfs) root = open_root(spec, error);
    if (!root)
        return FALSE;
    if (!guest_is_application(spec) && !lxc_rootfs_exists(root, LXC_OCI_BUSYBOX))
        return fail_not_application(spec, error);
    return TRUE;
}

/* A migrated container may have another range than this node's new ones. */
static uid_t get_owner(const GuestSpec *spec)
{
    const ArchiveIdmap ids = guest_restorer_lxc.read_idmap(spec->definition);
    uid_t owner = 0;

    (void)archive_idmap_translate(&ids, ARCHIVE_TO_NODE, FALSE, &owner);
    return owner;
}

static gboolean convert(GuestSpec *spec, const json_t *image, const Job *job, GError **error)
{
    g_autoptr(LxcRootfs) root = open_root(spec, error);
    if (!root)
        return FALSE;

    lxc_init_script_convert(root, guest_root_image(image).env, spec, job);
    return TRUE;
}

static gboolean set_up_root(const LxcRootfs *root, const GuestSpec *old, GuestSpec *spec,
                            const Job *job, GError **error)
{
    g_autoptr(LxcRootfs) old_root = open_root(old, error);
    if (!old_root)
        return FALSE;

    spec->distribution = guest_spec_own_pointer(spec, lxc_identity_read_distribution(root));
    if (!lxc_identity_renew(root, spec->hostname ? spec->hostname : spec->name, FALSE, job,
                            error))
        return FALSE;
    if (!lxc_identity_set_timezone(root, spec->timezone, job, error))
        return FALSE;

    g_autoptr(GString) known_lines = g_string_new(NULL); /* the definition has them already */
    if (!lxc_network_write(root, NULL, spec, known_lines, job, error))
        return FALSE;
    if (!lxc_identity_copy(old_root, root, error))
        return FALSE;
    return lxc_volumes_clear_mount_points(spec, error);
}

static char *build_definition(const char *native, const GuestSpec *old, const GuestSpec *spec,
                              GError **error)
{
    g_autoptr(GString) config = g_string_new(old->definition);
    lxc_spec_write(config, old, spec);
    lxc_application_set_log_path(config, native);

    g_autoptr(LxcHandle) parsed = lxc_handle_new_from_config_text(config->str, error);
    if (!parsed)
        return NULL;

    /* Now, so that the application is not down for it. */
    if (!lxc_config_sync_new_rootfs_to_disk(old->definition, config->str, error))
        return NULL;
    return g_strdup(config->str);
}

static char *fill_root(const char *native, const GuestSpec *old, GuestSpec *spec,
                       const Job *job, GError **error)
{
    g_autoptr(LxcRootfs) root = open_root(spec, error);
    if (!root)
        return NULL;

    const GuestDiskSpec *disk = guest_spec_disk(spec, "/");
    const LxcSubidRange mapping = {.first = get_owner(old), .count = LXC_MAPPED_IDS};
    if (!lxc_oci_unpack(disk->source, disk->archive, &mapping, spec, job, error))
        return NULL;
    if (!guest_is_application(spec))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "template",
                                    "%s is a whole system, not an application: create a new "
                                    "container from it",
                                    disk->image);

    if (!set_up_root(root, old, spec, job, error))
        return NULL;
    return build_definition(native, old, spec, error);
}

static gboolean replace_definition(const char *native, const char *before, const char *text,
                                   GError **error)
{
    if (lxc_monitor_is_listening(native))
        return wire_fail(error, WIRE_ERROR_STATE, "container '%s' was started in the meantime",
                         lxc_native_name(native));

    return lxc_config_replace_file(native, before, text, error);
}

static GuestSummary *summarize(const char *native, GError **error)
{
    g_autoptr(LxcInspection) inspection = lxc_inspect(native, error);
    return inspection ? guest_summary_copy(inspection->summary) : NULL;
}

/* Pending signals arrive by number, not in the order in which they were sent. */
static gboolean wait_until_signals_are_taken(pid_t process)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, SIGNAL_SECONDS, G_USEC_PER_SEC / 20);
    do {
        g_autofree char *status = io_read_text("/proc/%d/status", (int)process);
        if (!status)
            return FALSE;
        if (g_regex_match_simple("^ShdPnd:\\s+0+$", status, G_REGEX_MULTILINE | G_REGEX_RAW, 0))
            return TRUE;
    } while (wait_before_retry(&waiter));
    return FALSE;
}

/* The init follows the last request. An image's own process 1 may not. */
static gboolean restart_after_shutdown(const char *native)
{
    g_autoptr(LxcInspection) inspection = lxc_inspect(native, NULL);
    if (!inspection || inspection->init_handle < 0)
        return FALSE;

    g_autofree char *link = g_strdup_printf("/proc/%d/exe", (int)inspection->init);
    g_autofree char *program = g_file_read_link(link, NULL);
    if (!text_is_any(program, INIT_PROGRAM))
        return FALSE;
    if (!wait_until_signals_are_taken(inspection->init))
        return FALSE;
    return syscall(SYS_pidfd_send_signal, inspection->init_handle, SIGINT, NULL, 0) == 0;
}

static void settle(const char *native)
{
    lxc_action_await_stable_state(native);
    lxc_image_remove_abandoned_downloads();
}

const GuestRootOps guest_root_ops_lxc = {
    .prepare_volume = lxc_volumes_prepare_added,
    .inspect_image = inspect_image,
    .unpack_for_cache = lxc_cache_fill,
    .check_replaceable = check_replaceable,
    .get_owner = get_owner,
    .survey = lxc_survey_root,
    .convert = convert,
    .fill = fill_root,
    .replace = replace_definition,
    .wait_until_up = lxc_application_wait_until_up,
    .summarize = summarize,
    .restart_after_shutdown = restart_after_shutdown,
    .settle = settle,
};
