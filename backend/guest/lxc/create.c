/* Creating a container from a template, or as a clone with a new name, addresses and SSH host
 * keys. Its root file system comes first, then its configuration. */
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/network/network.h"
#include "backend/guest/lxc/network/ports.h"
#include "backend/guest/lxc/observe/describe.h"
#include "backend/guest/lxc/oci.h"
#include "backend/guest/lxc/root.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/lxc/spec/raw.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/lxc/template/architecture.h"
#include "backend/guest/lxc/template/cache.h"
#include "backend/guest/lxc/template/image.h"
#include "backend/guest/lxc/template/volumes.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/backup/binds.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/nameservers.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define DRAFT ".config.first"

static gboolean fail_cannot_create_path(const char *native, GError **error)
{
    if (errno == EEXIST)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s exists already: its files belong to another container", native);
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be made", native);
}

gboolean lxc_set_aside_stale_snapshot_records(const char *native, GError **error)
{
    static const char *const names[] = {"snaps",  "snaps.moving",      "parent",
                                        "unused", LXC_APPLICATION_LOG, LXC_APPLICATION_OLD_LOG};
    const gint64 now = g_get_real_time();

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = g_build_filename(native, names[i], NULL);
        g_autofree char *aside = g_strdup_printf("%s.deleted-%" G_GINT64_FORMAT, path, now);
        if (rename(path, aside) < 0 && errno != ENOENT)
            return fail_cannot_create_path(aside, error);
    }
    return TRUE;
}

/* Writes a draft and renames it to "config", which makes the container appear atomically. */
gboolean lxc_config_create(const char *native, const char *text, GError **error)
{
    g_autofree char *path = g_build_filename(native, "config", NULL);
    g_autoptr(GError) failure = NULL;
    if (!lxc_config_sync_new_rootfs_to_disk(NULL, text, error))
        return FALSE;
    if (mkdir(native, 0711) < 0 && (errno != EEXIST || access(path, F_OK) == 0))
        return fail_cannot_create_path(native, error);
    /* Refuse a leftover root file system in the directory: it would be deleted with the
     * container. */
    g_autofree char *root = g_build_filename(native, "rootfs", NULL);
    if (rmdir(root) < 0 && errno == ENOTEMPTY)
        return wire_fail_field(error, WIRE_ERROR_STATE, "name",
                               "%s holds the files of a deleted container: move or remove it, "
                               "or choose another name",
                               root);
    if (!lxc_set_aside_stale_snapshot_records(native, error))
        return FALSE;
    if (chmod(native, 0711) < 0)
        return fail_cannot_create_path(native, error);

    g_autoptr(GString) config = g_string_new(text);
    lxc_application_set_log_path(config, native);
    g_autofree char *uuid = g_uuid_string_random();
    g_autofree char *own = lxc_config_set_uuid(config->str, uuid);
    g_autofree char *draft = g_build_filename(native, DRAFT, NULL);
    if (!io_write_path(draft, own, -1, 0640, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
    if (!io_sync_path(draft))
        return fail_cannot_create_path(draft, error);

    g_auto(Descriptor) directory = open(native, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 || renameat(directory, DRAFT, directory, "config") < 0 ||
        fsync(directory) < 0)
        return fail_cannot_create_path(path, error);
    return TRUE;
}

gboolean lxc_undo_partial_create(const GuestSettings *settings, const char *native,
                                 GError **error)
{
    g_autofree char *draft = g_build_filename(native, DRAFT, NULL);
    (void)unlink(draft);
    (void)rmdir(native);
    return TRUE;
}

static gboolean check_suits_system(GuestSpec *spec, GError **error)
{
    spec->oci_image = spec->oci_digest = spec->oci_config = NULL; /* of a copied spec */
    return guest_application_check_applies(spec, error);
}

static gboolean fill_root(const GuestDiskSpec *root, const LxcSubidRange *mapping,
                          GuestSpec *spec, const Job *job, GError **error)
{
    if (root->is_from_cache) {
        gboolean is_oci = FALSE;
        if (!lxc_cache_adopt_copy(root, spec, &is_oci, job, error))
            return FALSE;
        if (is_oci)
            return TRUE;
        return check_suits_system(spec, error);
    }

    if (chown(root->source, mapping->first, mapping->first) < 0)
        return fail_cannot_create_path(root->source, error);
    if (lxc_image_is_oci(root->archive))
        return lxc_oci_unpack(root->source, root->archive, mapping, spec, job, error);
    if (!check_suits_system(spec, error))
        return FALSE;
    return lxc_unpack_template(root->source, root->archive, mapping, job, error);
}

static gboolean personalize_system(const LxcRootfs *root, const GuestSpec *spec,
                                   GString *config, const Job *job, GError **error)
{
    if (!lxc_identity_renew(root, spec->hostname ? spec->hostname : spec->name, FALSE, job,
                            error))
        return FALSE;
    if (!lxc_identity_set_root_credentials(root, spec, job, error))
        return FALSE;
    if (!lxc_identity_set_timezone(root, spec->timezone, job, error))
        return FALSE;
    return lxc_network_write(root, NULL, spec, config, job, error);
}

gboolean lxc_create(const GuestSettings *settings, const char *native, GuestSpec *spec,
                    const Job *job, GError **error)
{
    const GuestDiskSpec *root = guest_spec_disk(spec, "/");
    LxcSubidRange mapping = {0};
    if (!root || !root->source || !root->archive)
        return wire_fail(
            error, WIRE_ERROR_PARAMS,
            "a container needs a template and a root file system directory on this node");
    if (!lxc_ports_check_rate_support(NULL, spec, error))
        return FALSE;

    if (spec->unprivileged && !lxc_subid_range_ensure(&mapping, job, error))
        return FALSE;
    if (!fill_root(root, &mapping, spec, job, error))
        return FALSE;

    g_autoptr(LxcRootfs) rootfs = lxc_rootfs_open_new(root->source, error);
    if (!rootfs)
        return FALSE;
    g_autofree char *init = lxc_rootfs_realpath_basename(rootfs, "sbin/init");
    if (!init && !guest_is_application(spec))
        return wire_fail_remedy(
            error, REMEDY("image.list"), WIRE_ERROR_PARAMS, "template",
            "%s has no /sbin/init, so the container could not start: use the "
            "template of a whole system, see 'gantry image ls'",
            root->archive);
    lxc_architecture_warn_if_foreign(rootfs, job);

    guest_set_default_nameservers(spec, NULL, job);
    spec->distribution = guest_spec_own_pointer(spec, lxc_identity_read_distribution(rootfs));
    g_autoptr(GString) config = lxc_spec_to_new_config(spec, mapping.first, mapping.count);
    if (!guest_is_application(spec))
        g_string_append(config, lxc_config_lines_for_init_system(rootfs));
    if (!lxc_raw_validate_config_lines(config->str, NULL, spec, job, error))
        return FALSE;

    spec->lacks_ssh_server = !lxc_identity_has_ssh_server(rootfs);
    if (!personalize_system(rootfs, spec, config, job, error))
        return FALSE;
    if (!lxc_volumes_prepare_first(spec, job, error))
        return FALSE;

    if (access("/var/lib/lxcfs/proc", F_OK) < 0)
        job_log(job, "lxcfs does not run on this node, so the container will see the node's "
                     "memory and uptime: apt install lxcfs");
    g_autoptr(LxcHandle) tried = lxc_handle_new_from_config_text(config->str, error);
    return tried && lxc_config_create(native, config->str, error);
}

char *lxc_definition_from_spec(const GuestSettings *settings, GuestSpec *spec, const Job *job,
                               GError **error)
{
    LxcSubidRange mapping = {0};
    if (spec->unprivileged && !lxc_subid_range_ensure(&mapping, job, error))
        return NULL;
    return g_string_free(lxc_spec_to_new_config(spec, mapping.first, mapping.count), FALSE);
}

gboolean lxc_list_volumes(const GuestSettings *settings, const char *native,
                          GuestVolumeFound found, gpointer user, GError **error)
{
    g_autofree char *text = lxc_get_definition(settings, native, TRUE, error);
    if (!text)
        return FALSE;

    const char *name = lxc_native_name(native);
    if (lxc_monitor_is_listening(native))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "container '%s' can't be copied while it runs: shut it down", name);

    g_autoptr(GPtrArray) mounts = lxc_mounts_read(text);
    if (!lxc_mounts_find(mounts, "/"))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cannot copy container '%s': its root file system is not a directory",
                         name);

    PTR_EACH (const LxcMount, mount, mounts) {
        const VolumeLocator address = {STORAGE_AT_FILE, mount->source, NULL, STORAGE_TREE};
        if (mount->own)
            found(&(GuestVolume){GUEST_VOLUME_ROOT, &address}, user);
    }
    return TRUE;
}

gboolean lxc_clone(const GuestSettings *settings, const char *source, const char *snapshot,
                   const char *native, GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(GuestSpec) old = lxc_spec_read(spec->definition);
    g_autoptr(GString) config = g_string_new(spec->definition);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (!disk->own && disk->readonly) /* guest/backup/binds.h warns of the others */
            job_log(job, "%s is the node's directory %s: both containers use it", disk->path,
                    disk->source);

    g_autoptr(LxcRootfs) root = lxc_rootfs_open_new(guest_spec_disk(spec, "/")->source, error);
    if (!root)
        return FALSE;
    if (!lxc_identity_renew(root, spec->hostname, TRUE, job, error))
        return FALSE;

    /* Only the root tells whether a VOLUME is a link to a bind. */
    const char *warning = guest_binds_drop_onboot(spec, guest_spec_disk(spec, "/")->source);
    if (warning)
        job_warn(job, "%s", warning);

    if (!lxc_write_config_and_rootfs(config, old, spec, job, error))
        return FALSE;
    return lxc_config_create(native, config->str, error);
}
