/* The last step of a container's restore (guest/backup/restore.h): writes its configuration,
 * which switches to the new volumes atomically. */
#include "backend/guest/backup/restore.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/backup/confined.h"
#include "backend/guest/lxc/backup/ids.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/network/network.h"
#include "backend/guest/lxc/oci.h"
#include "backend/guest/lxc/refs.h"
#include "backend/guest/lxc/root.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/spec.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

/* ---- the source's own ID map ---- */

static gboolean accept_id_map_from_backup(const GuestRestore *restore)
{
    RestoreSource *source = restore->source;
    gboolean reaches = FALSE;
    if (!source->id_map)
        return FALSE;

    if (!lxc_ids_is_complete_map(source->id_map, &reaches)) {
        restore_source_add_warning(
            source, "the container's lxc.idmap is left out, since it is not valid or "
                    "maps to the node's root: it gets this node's usual map");
        return FALSE;
    }

    g_autofree char *text = g_strjoinv(", ", source->id_map);
    if (!reaches || restore->trusted) {
        restore_source_log_config_change(
            source, "the container keeps its user and group ID map: %s", text);
        return TRUE;
    }

    text_array_add_printf(restore->imported ? source->refusals : source->warnings,
                          "the container's lxc.idmap maps to users or groups of the "
                          "node, and is accepted only with --trust: %s",
                          text);
    return FALSE;
}

static char *build_container_config(const GuestRestore *restore, GError **error)
{
    GuestSpec *spec = restore->source->spec;
    const gboolean has_own = accept_id_map_from_backup(restore);
    LxcSubidRange usual;

    /* Only predict the ID range, since a plan must change nothing. Root is granted its first
     * subordinate IDs in define_container(). */
    if (!has_own && (restore->imported || restore->plan) && spec->unprivileged &&
        lxc_subid_range_propose_if_none(&usual))
        return g_string_free(lxc_spec_to_new_config(spec, usual.first, usual.count), FALSE);
    if (!has_own)
        return lxc_definition_from_spec(restore->settings, spec, restore->job, error);

    g_autoptr(GString) config = lxc_spec_to_new_config(spec, 1, 1);
    g_autofree char *lines = g_strjoinv("\nlxc.idmap = ", restore->source->id_map);
    (void)g_string_replace(config, "u 0 1 1\nlxc.idmap = g 0 1 1", lines, 1);
    return g_strdup(config->str);
}

/* ---- privileged or not ---- */

#define COMMON "lxc.include = /usr/share/lxc/config/common.conf\n"

/* Adds or removes the lines that lxc_spec_to_new_config() writes only if unprivileged. */
static gboolean write_idmap(GString *config, gboolean unprivileged, const Job *job,
                            GError **error)
{
    static const char *const lines =
        "^[ \t]*lxc\\.(idmap[ \t]*=.*|include[ \t]*=.*[/.]userns\\.conf|"
        "mount\\.auto = sys:mixed)[ \t]*(\n|\\z)";
    LxcSubidRange map;

    if (!unprivileged) {
        g_autoptr(GRegex) regex = g_regex_new(lines, G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
        g_autofree char *text =
            g_regex_replace_literal(regex, config->str, -1, 0, "", 0, error);
        return text && g_string_assign(config, text);
    }

    if (!lxc_subid_range_ensure(&map, job, error))
        return FALSE;
    g_autofree char *mapped = g_strdup_printf(
        COMMON "lxc.include = /usr/share/lxc/config/userns.conf\n"
               "lxc.idmap = u 0 %u %u\nlxc.idmap = g 0 %u %u\nlxc.mount.auto = sys:mixed\n",
        map.first, map.count, map.first, map.count);
    return g_string_replace(config, COMMON, mapped, 1) == 1 ||
           wire_fail_field(error, WIRE_ERROR_STATE, "unprivileged",
                           "the container's configuration does not include LXC's common.conf, "
                           "so Gantry cannot make the container unprivileged: restore from a "
                           "backup in vzdump's format instead");
}

/* Converts between privileged and unprivileged. Rewrites the devices and raw lines too, since
 * only a privileged container has device rules. */
static gboolean convert_config_privilege_mode(GuestSpec *spec, gboolean unprivileged,
                                              const Job *job, GError **error)
{
    g_autoptr(GString) config = g_string_new(spec->definition);
    g_autoptr(GuestSpec) whole = lxc_spec_read(config->str), bare = guest_spec_copy(whole);
    if (lxc_config_has(whole->lxc ? whole->lxc : "", "lxc.idmap"))
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "unprivileged",
            "the container has an lxc.idmap of its own, and so stays unprivileged");

    bare->devices = NULL;
    bare->lxc = NULL;
    lxc_spec_write(config, whole, bare);

    if (!write_idmap(config, unprivileged, job, error))
        return FALSE;

    bare->unprivileged = whole->unprivileged = unprivileged;
    whole->nesting &= unprivileged;
    lxc_spec_write(config, bare, whole);
    spec->definition = guest_spec_strdup(spec, config->str);
    return TRUE;
}

static gboolean set_restore_privilege_mode(const GuestRestore *restore, gboolean unprivileged,
                                           GError **error)
{
    RestoreSource *source = restore->source;
    if (source->spec->definition &&
        !convert_config_privilege_mode(source->spec, unprivileged, restore->job, error))
        return FALSE;

    if (source->id_map)
        restore_source_add_warning(
            source, "the container's lxc.idmap is left out, since it becomes privileged");
    g_clear_pointer(&source->id_map, g_strfreev);

    /* Nesting would let a privileged container change the node's kernel settings. */
    if (!unprivileged && source->spec->nesting) {
        GUEST_SET(source->spec, nesting, false);
        restore_source_log_config_change(
            source, "nesting is off, since the container becomes privileged");
    }

    GUEST_SET(source->spec, unprivileged, unprivileged);
    restore_source_log_config_change(
        source,
        "the container is %sprivileged now; file ownership in the node's "
        "directories is unchanged",
        unprivileged ? "un" : "");
    return TRUE;
}

/* ---- the configuration ---- */

/* Finds hooks, scripts, and includes that may contain them, except those shipped with LXC; also
 * raw lines, which only an admin may set. Returns only the key: viewers can read the refusal,
 * and the value may be a secret. */
static char *find_admin_only_config_key(const char *config)
{
    static const char program[] = "^\\s*lxc\\.(hook|include|net\\S*script)";
    static const char shipped[] = "^[^=]*=\\s*/usr/share/lxc(fs)?(/\\w[\\w.-]*)+/?\\s*$";

    g_autofree char *valid = g_utf8_make_valid(config, -1);
    g_auto(GStrv) lines = g_strsplit_set(valid, "\r\n", -1);
    for (char **line = lines; *line; line++)
        if (g_regex_match_simple(program, *line, 0, 0) &&
            !g_regex_match_simple(shipped, *line, 0, 0))
            return g_strstrip(g_strndup(*line, strcspn(*line, "=")));

    g_autoptr(GuestSpec) spec = lxc_spec_read(config);
    if (spec->lxc)
        return g_strstrip(g_strndup(spec->lxc, strcspn(spec->lxc, "=:\n")));
    return spec->hookscript ? g_strconcat("hookscript: ", spec->hookscript, NULL) : NULL;
}

/* Returns whether the directory has no configuration, root or snapshots. A deleted container
 * may leave those, and the new one must not adopt them. */
static gboolean has_no_leftover_data(const char *native)
{
    g_autofree char *config = g_build_filename(native, "config", NULL);
    g_autofree char *root = g_build_filename(native, "rootfs", NULL);
    g_autoptr(GPtrArray) snapshots = lxc_snapshot_names(native, NULL);
    return snapshots && snapshots->len == 0 && access(config, F_OK) != 0 && errno == ENOENT &&
           access(root, F_OK) != 0;
}

static gboolean check_restore_target(const GuestRestore *restore, GuestSpec **present,
                                     GError **error)
{
    const GuestSpec *spec = restore->source->spec;
    const gboolean is_foreign_application = guest_is_application(spec) && !spec->oci_image;
    if (is_foreign_application && !lxc_oci_check_busybox(error))
        return FALSE;

    if (!restore->over)
        return (lxc_name_valid(restore->name) && has_no_leftover_data(restore->native)) ||
               wire_fail_field(error, WIRE_ERROR_CONFLICT, "name",
                               "cannot create a new container at %s: choose another name",
                               restore->native);

    g_autoptr(LxcHandle) handle = lxc_open_container_handle(restore->native, error);
    if (!handle)
        return FALSE;

    g_autoptr(GPtrArray) snapshots = lxc_snapshot_names(restore->native, error);
    if (!snapshots)
        return FALSE;
    if (snapshots->len > 0 && !restore->drop_snapshots)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "container '%s' has snapshots, which depend on its current files: "
                         "delete them first, or restore the backup as a new container",
                         restore->name);

    if (!restore->as_if_off && g_strcmp0(handle->state(handle), "STOPPED") != 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "container '%s' is not off: shut it down first", restore->name);

    g_autofree char *config =
        guest_driver_lxc.get_definition(restore->settings, restore->native, TRUE, error);
    if (!config)
        return FALSE;
    *present = lxc_spec_read(config);
    return TRUE;
}

/* Rejects two mounts at one path: the restored container would then share a volume with the
 * container that was backed up. */
static gboolean check_unique_mount_points(const char *config, const GuestSpec *spec,
                                          GError **error)
{
    g_autoptr(GuestSpec) written = lxc_spec_read(config);
    for (const GuestDiskSpec *disk = written->disks; disk; disk = disk->next)
        if (disk->own &&
            (guest_spec_disk(written, disk->path) != disk ||
             g_strcmp0(disk->source, guest_spec_disk(spec, disk->path)->source) != 0))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "the container can't be restored: its configuration mounts more "
                             "than one directory at %s",
                             disk->path);
    return TRUE;
}

/* Restores the original UUID. With the new one from lxc_config_create(), backup retention would
 * treat the container as another guest. */
static void restore_original_container_uuid(const GuestRestore *restore)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *fresh =
        guest_driver_lxc.get_definition(restore->settings, restore->native, TRUE, &failure);
    g_autofree char *own = fresh ? lxc_config_set_uuid(fresh, restore->uuid) : NULL;
    if (!own || !lxc_config_replace_file(restore->native, fresh, own, &failure))
        job_fall_short(
            restore->job,
            "the container has a new UUID, because its old one could not be restored: %s",
            failure->message);
}

/* Sets the new host name in the restored root's files; returns the configuration with it. */
static char *set_new_hostname(const GuestRestore *restore, const GuestSpec *saved,
                              const GuestSpec *spec, const char *config)
{
    g_autoptr(GError) failure = NULL;
    const GuestDiskSpec *disk = guest_spec_disk(spec, "/");
    g_autoptr(LxcRootfs) root = NULL;
    if (disk)
        root = lxc_rootfs_open(disk->source, &failure);

    if (!root || !lxc_identity_update_hostname(root, saved->hostname ? saved->hostname : "",
                                               restore->hostname, restore->job, &failure))
        job_fall_short(restore->job,
                       "change the host name in the container's /etc/hostname yourself: %s",
                       failure ? failure->message : "its root file system is not a directory");
    return lxc_config_set(config, "lxc.uts.name", restore->hostname);
}

/* Adds the init and network lines, which depend on the container's files and so are missing
 * from a configuration made from a spec. Only an application's root may get a file. */
static gboolean add_init_and_network_config(const GuestSpec *spec, GString *config,
                                            GError **error)
{
    const GuestDiskSpec *disk = guest_spec_disk(spec, "/");
    g_autoptr(LxcRootfs) root = disk ? lxc_rootfs_open(disk->source, NULL) : NULL;
    GuestSpec unaddressed = *spec;
    unaddressed.nics = NULL;
    if (!root)
        return TRUE;

    if (!guest_is_application(spec))
        g_string_append(config, lxc_config_lines_for_init_system(root));
    else if (!lxc_oci_adopt_root(root, error))
        return FALSE;

    return !lxc_network_is_set_by_lxc(root) ||
           lxc_network_write(root, &unaddressed, spec, config, NULL, error);
}

static gboolean define_container(const GuestRestore *restore, const GuestSpec *saved,
                                 GuestSpec *spec, const GuestSpec *present, GError **error)
{
    const char *was = restore->source->native;
    g_autoptr(GString) config = g_string_new(saved->definition);
    lxc_spec_write(config, saved, spec);
    if (!check_unique_mount_points(config->str, spec, error) ||
        (restore->source->proxmox_config && !add_init_and_network_config(spec, config, error)))
        return FALSE;

    if (present)
        lxc_network_write_after_restore(saved, spec, config, restore->job);

    if (restore->imported && spec->unprivileged && !restore->source->id_map)
        (void)lxc_subid_range_ensure(&(LxcSubidRange){0}, restore->job, NULL);
    lxc_ids_grant(restore->job, config->str); /* warns if the range is still missing */

    lxc_application_set_log_path(config, restore->native);
    g_autofree char *moved = lxc_config_rewrite_container_dir(
        config->str, was && *was ? was : restore->native, restore->native);
    g_autofree char *text =
        restore->hostname ? set_new_hostname(restore, saved, spec, moved) : g_strdup(moved);

    if (present) {
        g_autofree char *own = present->uuid && g_strcmp0(present->uuid, spec->uuid) != 0
                                   ? lxc_config_set_uuid(text, present->uuid)
                                   : NULL;
        return lxc_config_replace_file(restore->native, present->definition, own ? own : text,
                                       error);
    }

    if (!restore->same_macs && g_regex_match_simple("address.*/[0-9]", text, 0, 0))
        wire_array_add(restore->remarks, "the container has the same static addresses as the "
                                         "original: change them before both run");

    /* A copy would start beside the original. For a replacement, the agent turns it on. */
    g_string_assign(config, text);
    lxc_config_remove_key(config, "lxc.start.auto", "1");
    if (!lxc_config_create(restore->native, config->str, error))
        return FALSE;
    if (restore->uuid)
        restore_original_container_uuid(restore);
    return TRUE;
}

const GuestRestorer guest_restorer_lxc = {
    .check = check_restore_target,
    .build_definition = build_container_config,
    .find_privilege = find_admin_only_config_key,
    .warn_of_included_binds = lxc_warn_of_included_binds,
    .convert = set_restore_privilege_mode,
    .read_idmap = lxc_ids_read_map,
    .find_node_resource = lxc_confined_find_node_resource,
    .define = define_container,
};
