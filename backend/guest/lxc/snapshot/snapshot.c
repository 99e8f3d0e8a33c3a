/* Container snapshots, stored where liblxc keeps its own, so that lxc-snapshot lists them too:
 *
 *   LXCPATH/NAME/snaps/SNAPSHOT/config   the configuration, which names the copy of the root
 *                              /ts       the creation time; /comment: the description
 *                              /volumes  the copies of the other volumes, one per line
 *                              /parent   a symlink that names the parent snapshot
 *   LXCPATH/NAME/parent                  the parent of the current state
 *
 * Each volume's driver takes its snapshot while the container is paused. Its "copy" is
 *
 *   VOLUME@SNAPSHOT   a native snapshot: a subvolume on btrfs, and only a name on ZFS
 *   VOLUME.SNAPSHOT   a copy of the tree, in a directory storage or outside of every storage
 *   any other path    a copy too, such as lxc-snapshot makes
 *
 * A snapshot exists once its config does. That file is named config.part until the snapshot is
 * complete, and again while it is being deleted. Each step is idempotent.
 *
 * A rollback first stages all volumes, which can fail without harm. Once the journal has
 * "staged", the rollback is completed, even after a crash. */
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/identity.h"
#include "backend/guest/lxc/spec/config.h"

#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/guest/lxc/network/network.h"
#include "backend/guest/lxc/snapshot/former_root.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/guest/parts.h"
#include "backend/storage/handle.h"
#include "backend/storage/snapshot.h"
#include "backend/storage/tool.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* The journal of a snapshot operation. runs: the container was running, or is to be started.
 * staged: the result of stage_volume_rollbacks() for each volume. switched: the volumes and the
 * configuration have been rolled back. named: /etc/hostname had the configured host name. */
#define JOURNAL(X)                                                                             \
    X(STRING, snapshot)                                                                        \
    X(BOOLEAN, runs)                                                                           \
    X(JSON, staged) X(BOOLEAN, switched) X(BOOLEAN, old_settings) X(BOOLEAN, named)
WIRE_STRUCT(Journal, journal_from, JOURNAL)

typedef struct {
    const GuestSettings *settings;
    const char *native; /* LXCPATH/NAME */
    const char *snapshot;
    const Job *job;
    const char *name; /* the container's name */
    char *place;      /* LXCPATH/NAME/snaps/SNAPSHOT */
    char *config;     /* the container's configuration */
} SnapshotOp;

static void lxc_snapshot_op_clear(SnapshotOp *work)
{
    g_free(work->place);
    g_free(work->config);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(SnapshotOp, lxc_snapshot_op_clear)

/* Initializes work->name and the later members. field: the parameter to name in errors. */
static gboolean op_open(SnapshotOp *work, const char *field, GError **error)
{
    if (!lxc_check_container_path(work->settings, work->native, error))
        return FALSE;
    work->name = lxc_native_name(work->native);
    if (!lxc_name_valid(work->snapshot))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, field,
                               "'%s' is not a valid snapshot name",
                               work->snapshot ? work->snapshot : "");

    work->place = g_build_filename(work->native, "snaps", work->snapshot, NULL);
    work->config = lxc_config_load(work->native, error);
    if (!work->config)
        return FALSE;

    g_autofree char *root = lxc_mounts_rootfs_path(work->config);
    return root ||
           wire_fail(error, WIRE_ERROR_STATE,
                     "cannot snapshot container '%s': its root file system is not a directory",
                     work->name);
}

static gboolean write_journal(const SnapshotOp *work, Journal journal, GError **error)
{
    journal.snapshot = work->snapshot;
    g_autoptr(json_t) json = journal_from_json(&journal);
    return job_save_journal(work->job, json, error);
}

static gboolean run_action(const SnapshotOp *work, GuestAction which, GError **error)
{
    return lxc_run_action(work->settings, work->native, which, NULL, work->job, NULL, error);
}

static gboolean fail_no_such_snapshot(const SnapshotOp *work, GError **error)
{
    return wire_fail_reason(
        error, WIRE_REASON_NO_SUCH_SNAPSHOT, WIRE_ERROR_NOT_FOUND, "snapshot",
        "container '%s' has no snapshot '%s'; 'gantry guest snapshots' lists them", work->name,
        work->snapshot);
}

/* ---- volumes ---- */

/* Returns the root file system and the other volumes, each once, as LxcMount. */
static GPtrArray *list_volumes(const char *config)
{
    GPtrArray *mounts = lxc_mounts_read(config);
    for (guint i = mounts->len; i-- > 0;) {
        const LxcMount *mount = mounts->pdata[i];
        if (!mount->own || lxc_mounts_find_source(mounts, mount->source) != mount)
            g_ptr_array_remove_index(mounts, i);
    }
    return mounts;
}

/* The snapshot of one of a container's volumes. */
typedef struct {
    VolumeHandle volume;
    char *copy; /* path of the volume snapshot, as listed in the snapshot record */
    char *name; /* the snapshot name that is passed to the storage driver */
    gint64 staged;
} VolumeCopy;

static void volume_copy_clear(gpointer data)
{
    VolumeCopy *part = data;
    volume_handle_clear(&part->volume);
    g_free(part->copy);
    g_free(part->name);
}

static GArray *volume_copies_new(void)
{
    GArray *parts = g_array_new(FALSE, TRUE, sizeof(VolumeCopy));
    g_array_set_clear_func(parts, volume_copy_clear);
    return parts;
}

static VolumeCopy *get_nth_volume_copy(GArray *parts, guint index)
{
    return &g_array_index(parts, VolumeCopy, index);
}

static VolumeCopy *volume_copies_append(GArray *parts)
{
    (void)g_array_set_size(parts, parts->len + 1);
    return get_nth_volume_copy(parts, parts->len - 1);
}

static gboolean volume_copy_init_for_new_snapshot(const SnapshotOp *work, const char *path,
                                                  VolumeCopy *part, GError **error)
{
    part->name = g_strdup(work->snapshot);
    part->copy = lxc_snapshot_path_for_volume(work->settings, path, work->snapshot,
                                              &part->volume, error);
    return part->copy != NULL;
}

/* Initializes *part for `copy`, a volume copy listed in the snapshot's record. path: the volume
 * to roll back, or NULL for the volume that was copied. If `copy` is not a storage-level
 * snapshot of that volume, it is treated as a plain directory. */
static gboolean volume_copy_init_from_record(const SnapshotOp *work, const char *copy,
                                             const char *path, VolumeCopy *part, GError **error)
{
    g_autofree char *origin = lxc_snapshot_origin_volume(copy, work->snapshot);
    if (origin && (!path || g_str_equal(path, origin))) {
        if (!volume_copy_init_for_new_snapshot(work, origin, part, error))
            return FALSE;
        if (g_str_equal(part->copy, copy))
            return TRUE;
        volume_copy_clear(part);
    }

    const VolumeLocator address = {STORAGE_AT_FILE, (char *)(gintptr)(path ? path : copy), NULL,
                                   STORAGE_TREE};
    *part = (VolumeCopy){.copy = g_strdup(copy), .name = g_strdup(copy)};
    volume_handle_init_unmanaged(&address, &part->volume);
    return TRUE;
}

/* ---- taking a snapshot ---- */

static gboolean rename_snapshot_config_file(const SnapshotOp *work, const char *from,
                                            const char *to, GError **error)
{
    g_autofree char *old = g_build_filename(work->place, from, NULL);
    g_autofree char *new = g_build_filename(work->place, to, NULL);
    return (rename(old, new) == 0 && io_sync_path(work->place)) || errno == ENOENT ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE,
                           "the snapshot's configuration file %s can't be renamed", old);
}

/* Records the volume snapshots before creating them, so that a crash leaves no orphan. */
static gboolean write_draft_snapshot_metadata(const SnapshotOp *work, GArray *parts,
                                              const char *description, GError **error)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *time = g_date_time_format(now, "%Y:%m:%d %H:%M:%S");
    g_autofree char *root = g_strconcat("dir:", get_nth_volume_copy(parts, 0)->copy, NULL);
    g_autofree char *config = lxc_config_set(work->config, "lxc.rootfs.path", root);
    g_autoptr(GString) list = g_string_new(NULL);
    for (guint i = 1; i < parts->len; i++)
        g_string_append_printf(list, "%s\n", get_nth_volume_copy(parts, i)->copy);

    if (g_mkdir_with_parents(work->place, 0755) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", work->place);
    if (!lxc_snapshot_write_file(work->place, LXC_SNAPSHOT_DRAFT, config, error))
        return FALSE;
    if (!lxc_snapshot_write_file(work->place, "ts", time, error))
        return FALSE;
    if (list->len && !lxc_snapshot_write_file(work->place, "volumes", list->str, error))
        return FALSE;
    return lxc_snapshot_write_file(work->place, "comment", description, error);
}

static gboolean delete_snapshot_data_and_metadata(const SnapshotOp *work, GError **error)
{
    g_autofree char *above = g_build_filename(work->native, "snaps", NULL);
    g_autoptr(GPtrArray) copies = lxc_snapshot_list_volume_paths(work->native, work->snapshot);
    g_autoptr(GArray) parts = volume_copies_new();
    PTR_EACH (const char, copy, copies)
        if (!volume_copy_init_from_record(work, copy, NULL, volume_copies_append(parts), error))
            return FALSE;

    if (!rename_snapshot_config_file(work, "config", LXC_SNAPSHOT_DRAFT, error))
        return FALSE;
    lxc_snapshot_reparent_children(work->native, work->snapshot);

    job_report_progress(work->job, -1, "deleting the snapshot's files");
    ARRAY_EACH (const VolumeCopy, part, parts) {
        g_autoptr(GError) absent = NULL;
        /* Go on if the storage is lost, so that the container can still be deleted. */
        if (part->volume.adhoc &&
            !storage_ensure_mounted(work->settings->storages, part->copy, &absent))
            job_fall_short(work->job,
                           "the snapshot data %s could not be deleted, and stays: %s",
                           part->copy, absent->message);
        else if (!part->volume.driver->snapshot_delete(&part->volume, part->name, error))
            return FALSE;
    }

    if (!dir_tree_remove(work->place, error))
        return FALSE;
    (void)rmdir(above);
    return TRUE;
}

gboolean lxc_snapshots_remove(const GuestSettings *settings, const char *native, const Job *job,
                              GError **error)
{
    g_autoptr(GPtrArray) names = lxc_snapshot_names(native, error);
    PTR_EACH (const char, name, names) {
        g_autofree char *place = g_build_filename(native, "snaps", name, NULL);
        const SnapshotOp work = {settings, native, name, job, .place = place};
        if (!delete_snapshot_data_and_metadata(&work, error))
            return FALSE;
        job_log(job, "its snapshot '%s' is deleted", name);
    }
    return names != NULL;
}

/* Appends a VolumeCopy for each volume to `parts`, the root file system first. */
static gboolean check_can_snapshot(const SnapshotOp *work, GArray *parts, GError **error)
{
    g_autoptr(GPtrArray) mounts = list_volumes(work->config);
    g_autoptr(GError) failure = NULL;
    gboolean taken = access(work->place, F_OK) == 0;

    PTR_EACH (const LxcMount, mount, mounts) {
        const char *path = mount->source;
        g_autofree char *beside = g_strconcat(path, ".", work->snapshot, NULL);
        VolumeCopy *part = volume_copies_append(parts);
        if (!storage_ensure_mounted(work->settings->storages, path, error) ||
            !volume_copy_init_for_new_snapshot(work, path, part, error))
            return FALSE;
        taken = taken || access(beside, F_OK) == 0 ||
                storage_snapshot_check_exists(&part->volume, part->name, NULL);
        if (!failure)
            (void)storage_check_can_snapshot(&part->volume, FALSE, &failure);
    }

    const char *reason = strlen(work->snapshot) > 40
                             ? "a name has letters, digits, '-', '_' and '.', 40 at the most"
                         : taken   ? "a snapshot of that name already exists"
                         : failure ? failure->message
                                   : NULL;
    return !reason || wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                                      "cannot snapshot container '%s' as '%s': %s", work->name,
                                      work->snapshot, reason);
}

/* A container that is paused already, or has just stopped, is left as it is. */
static gboolean pause_if_running(const SnapshotOp *work, gboolean *paused, GError **error)
{
    g_autoptr(GError) failure = NULL;
    *paused = run_action(work, GUEST_ACTION_PAUSE, &failure);
    if (*paused)
        return TRUE;

    g_autoptr(LxcHandle) handle = lxc_open_container_handle(work->native, error);
    if (!handle)
        return FALSE;
    if (text_is_any(handle->state(handle), "RUNNING", "FREEZING"))
        return wire_pass(error, &failure);
    return TRUE;
}

static gboolean snapshot_volumes(const SnapshotOp *work, gboolean runs, GArray *parts,
                                 GError **error)
{
    gboolean paused = FALSE, taken = TRUE;
    if (runs && !pause_if_running(work, &paused, error))
        return wire_fail_prefix(error, "no snapshot was taken: ");

    for (guint i = 0; taken && i < parts->len; i++) {
        const VolumeCopy *part = get_nth_volume_copy(parts, i);
        taken = part->volume.driver->snapshot(&part->volume, part->name, work->job, error);
    }

    if (paused && !run_action(work, GUEST_ACTION_RESUME, taken ? error : NULL))
        return FALSE;
    return taken;
}

static gboolean take_snapshot(const SnapshotOp *work, const GuestSnapshotParams *params,
                              GError **error)
{
    gboolean runs = lxc_monitor_is_listening(work->native);
    g_autoptr(GArray) parts = volume_copies_new();
    g_autofree char *parent = lxc_snapshot_parent(work->native);
    if (params->memory)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "memory",
            "only snapshots of VMs can include memory, not those of containers");

    if (!check_can_snapshot(work, parts, error))
        return FALSE;
    ARRAY_EACH (const VolumeCopy, part, parts)
        if (runs && !lxc_snapshot_check_live(&part->volume, work->name, work->job, error))
            return FALSE;
    if (!write_journal(work, (Journal){.runs = runs}, error))
        return FALSE;

    if (write_draft_snapshot_metadata(work, parts, params->description, error) &&
        snapshot_volumes(work, runs, parts, error)) {
        lxc_snapshot_set_parent(work->place, parent);
        lxc_snapshot_set_parent(work->native, work->snapshot);
        if (rename_snapshot_config_file(work, LXC_SNAPSHOT_DRAFT, "config", error))
            return job_save_journal(work->job, NULL, error);
    }

    if (delete_snapshot_data_and_metadata(work, NULL))
        (void)job_save_journal(work->job, NULL, NULL);
    return FALSE;
}

/* ---- rolling back ---- */

/* Checks that nothing else uses the paths, like another container or a disk image in them. */
static gboolean check_paths_unused_by_others(const SnapshotOp *work, const GPtrArray *paths,
                                             GError **error)
{
    const GuestRefsQuery query = {paths, GUEST_KIND_CT, work->native};
    return guest_refs_check_paths_unused(work->settings, &query, error);
}

typedef struct {
    char *config;  /* the configuration after the rollback */
    GArray *parts; /* a VolumeCopy for each volume to roll back */
    gboolean torn; /* some volumes were rolled back irreversibly */
    GuestSpec *present, *then;
    GuestTransition transition; /* .spec describes the container after the rollback */
} Rollback;

static void rollback_clear(Rollback *rollback)
{
    g_free(rollback->config);
    g_array_unref(rollback->parts);
    guest_spec_free(rollback->transition.spec);
    guest_spec_free(rollback->then);
    guest_spec_free(rollback->present);
    guest_transition_clear(&rollback->transition);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Rollback, rollback_clear)

/* Pairs each volume snapshot with its volume, using the snapshot's configuration. */
static gboolean open_snapshot_volumes(const SnapshotOp *work, Rollback *rollback,
                                      GError **error)
{
    g_autofree char *old = io_read_text("%s/config", work->place);
    g_autofree char *root = lxc_config_find(work->config, "lxc.rootfs.path");
    g_autofree char *root_copy = old ? lxc_mounts_rootfs_path(old) : NULL;
    if (!old)
        return fail_no_such_snapshot(work, error);
    if (!root_copy)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the snapshot '%s' of container '%s' is not a directory: roll back to "
                         "it with lxc-snapshot",
                         work->snapshot, work->name);

    g_autofree char *former = lxc_snapshot_find_former_root(work->config, old, work->snapshot);
    if (former)
        text_set_printf(&root, "dir:%s", former);

    /* The root may have moved since, away from the absolute targets of the snapshot's mounts.
     */
    g_autoptr(GString) portable = g_string_new(old);
    lxc_mounts_set_source(portable, &(LxcMount){0}, root_copy);

    rollback->config = lxc_config_set(portable->str, "lxc.rootfs.path", root);
    g_autoptr(GPtrArray) mounts = list_volumes(rollback->config);
    g_autoptr(GPtrArray) copies = lxc_snapshot_list_volume_paths(work->native, work->snapshot);
    PTR_EACH (const LxcMount, mount, mounts) {
        const char *copy = mount->entry ? NULL : root_copy;
        for (const char *separator = ".@"; !copy && *separator; separator++) {
            g_autofree char *one =
                g_strdup_printf("%s%c%s", mount->source, *separator, work->snapshot);
            guint index;
            if (g_ptr_array_find_with_equal_func(copies, one, g_str_equal, &index))
                copy = copies->pdata[index];
        }
        if (copy && !volume_copy_init_from_record(work, copy, mount->source,
                                                  volume_copies_append(rollback->parts), error))
            return FALSE;
    }
    return TRUE;
}

/* Computes the configuration after the rollback. This is idempotent, so a recovery gets the
 * same result from a configuration that was already rolled back. */
static gboolean plan_rollback(const SnapshotOp *work, gboolean old_settings, Rollback *rollback,
                              GError **error)
{
    if (!open_snapshot_volumes(work, rollback, error))
        return FALSE;

    g_autoptr(GString) config = g_string_new(rollback->config);
    rollback->present = lxc_spec_read(work->config);
    rollback->then = lxc_spec_read(config->str);
    rollback->transition = (GuestTransition){GUEST_OP_ROLLBACK, guest_spec_copy(rollback->then),
                                             rollback->present, .old_settings = old_settings};
    guest_carry_over_or_drop_settings(&rollback->transition);
    lxc_spec_write(config, rollback->then, rollback->transition.spec);

    const char *uuid = rollback->present->uuid;
    g_free(rollback->config);
    rollback->config = uuid && g_strcmp0(uuid, rollback->then->uuid) != 0
                           ? lxc_config_set_uuid(config->str, uuid)
                           : g_strdup(config->str);
    return TRUE;
}

/* Appends to `newer` the snapshots that block a rollback; see
 * storage_list_newer_snapshots(). */
static gboolean find_newer_snapshots(const SnapshotOp *work, const VolumeCopy *part,
                                     GPtrArray *newer, GError **error)
{
    if (*part->name != '/')
        return storage_list_newer_snapshots(&part->volume, part->name, newer, error);
    if (!storage_ensure_mounted(work->settings->storages, part->copy, error))
        return FALSE;
    return access(part->copy, F_OK) == 0 ||
           wire_fail_reason(error, WIRE_REASON_NO_SUCH_SNAPSHOT, WIRE_ERROR_NOT_FOUND,
                            "snapshot", "the snapshot's copy of the files, %s, is gone",
                            part->copy);
}

static gboolean check_rollback(const SnapshotOp *work, const Rollback *rollback,
                               GPtrArray *newer, GError **error)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new();
    ARRAY_EACH (const VolumeCopy, part, rollback->parts) {
        if (!find_newer_snapshots(work, part, newer, error))
            return FALSE;
        g_ptr_array_add(paths, part->volume.address.path);
    }
    return check_paths_unused_by_others(work, paths, error);
}

static gboolean stage_volume_rollbacks(const SnapshotOp *work, const Rollback *rollback,
                                       json_t *staged, GError **error)
{
    ARRAY_EACH (VolumeCopy, part, rollback->parts) {
        const StorageDriver *driver = part->volume.driver;
        if (driver->stage_rollback &&
            !driver->stage_rollback(&part->volume, part->name, work->job, &part->staged, error))
            return FALSE;
        json_array_append_new(staged, json_integer(part->staged));
    }
    return TRUE;
}

/* Deletes the volume's newer snapshots; a container snapshot is deleted on all its volumes. */
static gboolean delete_newer_snapshots(const SnapshotOp *work, const VolumeCopy *part,
                                       GError **error)
{
    g_autoptr(GPtrArray) newer = g_ptr_array_new_with_free_func(g_free);
    if (part->volume.driver->list_newer_snapshots &&
        !find_newer_snapshots(work, part, newer, error))
        return FALSE;

    PTR_EACH (const char, name, newer) {
        g_autofree char *place = g_build_filename(work->native, "snaps", name, NULL);
        const SnapshotOp other = {work->settings, work->native, name, work->job,
                                  .place = place};
        if ((access(place, F_OK) == 0 && !delete_snapshot_data_and_metadata(&other, error)) ||
            !part->volume.driver->snapshot_delete(&part->volume, name, error))
            return FALSE;
        if (!g_str_has_prefix(name, STORAGE_REPLICA_SNAPSHOT))
            job_warn(work->job, "the newer snapshot '%s' is deleted by the rollback", name);
    }
    return TRUE;
}

/* If `staged`, rolls back the volumes prepared by stage_rollback(), which is reversible;
 * otherwise the remaining volumes. */
static gboolean roll_back_volumes(const SnapshotOp *work, Rollback *rollback, gboolean staged,
                                  GError **error)
{
    ARRAY_EACH (const VolumeCopy, part, rollback->parts) {
        if ((part->staged != 0) != staged)
            continue;
        if (!delete_newer_snapshots(work, part, error) ||
            !part->volume.driver->roll_back(&part->volume, part->name, part->staged, error))
            return FALSE;
        rollback->torn |= !staged;
    }
    return TRUE;
}

static gboolean clean_up_staged_volume_rollbacks(const Rollback *rollback, gboolean undo,
                                                 GError **error)
{
    gboolean ok = TRUE;
    ARRAY_EACH (const VolumeCopy, part, rollback->parts) {
        const StorageDriver *driver = part->volume.driver;
        if (driver->unstage_rollback &&
            !driver->unstage_rollback(&part->volume, undo ? part->staged : 0,
                                      ok ? error : NULL))
            ok = FALSE;
    }
    return ok;
}

static gboolean write_config(const SnapshotOp *work, const Rollback *rollback, GError **error)
{
    g_autoptr(GString) config = g_string_new(rollback->config);
    lxc_network_write_after_restore(rollback->then, rollback->transition.spec, config,
                                    work->job);
    return g_str_equal(work->config, config->str) ||
           lxc_config_replace_file(work->native, work->config, config->str, error);
}

static gboolean switch_to_snapshot(const SnapshotOp *work, Rollback *rollback, GError **error)
{
    if (lxc_monitor_is_listening(work->native) && !run_action(work, GUEST_ACTION_STOP, error))
        return FALSE;

    if (!roll_back_volumes(work, rollback, TRUE, error))
        return FALSE;
    if (!roll_back_volumes(work, rollback, FALSE, error))
        return FALSE;
    return write_config(work, rollback, error);
}

static gboolean apply_rollback(const SnapshotOp *work, Rollback *rollback, GError **error)
{
    if (switch_to_snapshot(work, rollback, error)) {
        rollback->torn = FALSE;
        lxc_snapshot_set_parent(work->native, work->snapshot);
        return TRUE;
    }

    rollback->torn = rollback->torn || !clean_up_staged_volume_rollbacks(rollback, TRUE, NULL);
    if (rollback->torn)
        g_prefix_error(error,
                       "only some volumes of container '%s' were rolled back to '%s'; except "
                       "on ZFS their newer files are kept beside them as .gantry-rollback-NAME "
                       "until you roll back again: ",
                       work->name, work->snapshot);
    return FALSE;
}

/* Continues from the journal's state. Always clears the journal, since a later recovery would
 * discard what the container has written since. */
static gboolean finish_rollback(const SnapshotOp *work, Rollback *rollback, Journal journal,
                                gboolean ok, GError **error)
{
    if (ok && journal.staged && !journal.switched) {
        journal.switched = true;
        ok = apply_rollback(work, rollback, error) && write_journal(work, journal, error);
    }

    if (ok && journal.switched && journal.named)
        lxc_identity_restore_hostname(rollback->transition.spec, work->job);
    if (ok && journal.switched && journal.runs && !lxc_monitor_is_listening(work->native))
        ok = run_action(work, GUEST_ACTION_START, error);

    if (!rollback->torn &&
        !clean_up_staged_volume_rollbacks(rollback, FALSE, ok ? error : NULL))
        ok = FALSE;
    return job_save_journal(work->job, NULL, ok ? error : NULL) && ok;
}

static gboolean roll_back_container_to_snapshot(const SnapshotOp *work,
                                                const GuestRollbackParams *params,
                                                GError **error)
{
    g_auto(Rollback) rollback = {.parts = volume_copies_new()};
    g_autoptr(json_t) staged = json_array();
    g_autoptr(GPtrArray) newer = g_ptr_array_new_with_free_func(g_free);
    Journal journal = {.runs = lxc_monitor_is_listening(work->native) || params->start,
                       .old_settings = params->old_settings};

    if (!plan_rollback(work, params->old_settings, &rollback, error))
        return FALSE;
    if (!check_rollback(work, &rollback, newer, error) ||
        !storage_check_may_drop_snapshots(newer, params->discard_newer, error))
        return wire_fail_prefix(error, "cannot roll back container '%s' to '%s': ", work->name,
                                work->snapshot);

    journal.named = lxc_identity_has_configured_hostname(rollback.present);
    if (!write_journal(work, journal, error))
        return FALSE;

    gboolean ok = stage_volume_rollbacks(work, &rollback, staged, error);
    ok = ok && job_may_commit(work->job, error);
    journal.staged = staged;
    ok = ok && write_journal(work, journal, error);
    return finish_rollback(work, &rollback, journal, ok, error);
}

static gboolean resume_interrupted_rollback(const SnapshotOp *work, Journal journal,
                                            GError **error)
{
    g_auto(Rollback) rollback = {.parts = volume_copies_new()};
    if (!plan_rollback(work, journal.old_settings, &rollback, error)) {
        if (journal.staged && !journal.switched)
            g_prefix_error(error,
                           "container '%s' may be only partly rolled back to '%s': roll it "
                           "back again before you start it: ",
                           work->name, work->snapshot);
        return FALSE;
    }

    ARRAY_EACH (VolumeCopy, part, rollback.parts)
        part->staged = json_integer_value(json_array_get(journal.staged, EACH_INDEX(part)));

    /* Finish the rollback even if the wait fails: the volumes must not stay half reverted. */
    lxc_action_await_stable_state(work->native);
    journal.runs = journal.runs || lxc_monitor_is_listening(work->native);
    return finish_rollback(work, &rollback, journal, TRUE, error);
}

json_t *lxc_plan_rollback(const GuestSettings *settings, const char *native,
                          const json_t *params, char **definition, GError **error)
{
    const GuestRollbackParams options = guest_rollback_params(params);
    g_auto(SnapshotOp) work = {settings, native, options.snapshot};
    g_auto(Rollback) rollback = {.parts = volume_copies_new()};
    g_autoptr(GPtrArray) newer = g_ptr_array_new_with_free_func(g_free);

    if (!op_open(&work, "snapshot", error) ||
        !plan_rollback(&work, options.old_settings, &rollback, error))
        return NULL;
    if (!check_rollback(&work, &rollback, newer, error))
        return wire_fail_prefix_null(
            error, "cannot roll back container '%s' to '%s': ", work.name, work.snapshot);

    json_t *plan = guest_describe_hardware_changes(&rollback.transition);
    json_object_set_new(plan, "discards", storage_discarded_snapshots_json(newer));
    wire_set_boolean(plan, "starts", options.start || lxc_monitor_is_listening(native));
    *definition = g_steal_pointer(&rollback.config);
    return plan;
}

/* ---- for a clone ---- */

gboolean lxc_read_snapshot_disks(const GuestSettings *settings, const char *native,
                                 const char *snapshot, GuestOriginsRead read, gpointer user,
                                 GError **error)
{
    g_auto(SnapshotOp) work = {settings, native, snapshot};
    g_auto(Rollback) then = {.parts = volume_copies_new()};
    if (!op_open(&work, "snapshot", error) || !open_snapshot_volumes(&work, &then, error))
        return FALSE;

    g_autoptr(GuestSpec) spec = lxc_spec_read(then.config);
    g_autoptr(GArray) origins = guest_clone_sources_new();
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        for (guint i = 0; disk->own && i < then.parts->len; i++) {
            VolumeCopy *part = get_nth_volume_copy(then.parts, i);
            if (g_strcmp0(part->volume.address.path, disk->source) != 0)
                continue;
            GuestCloneSource *origin = guest_clone_sources_add(origins, disk->name);
            origin->volume = part->volume;
            origin->snapshot = g_steal_pointer(&part->name);
            part->volume = (VolumeHandle){0};
        }
    return read(spec, origins, user, error);
}

/* ---- operations ---- */

static gboolean delete_snapshot(const SnapshotOp *work, GError **error)
{
    if (access(work->place, F_OK) != 0)
        return fail_no_such_snapshot(work, error);

    /* Only a complete snapshot (one with a config file) can be in use by other guests. */
    g_autofree char *whole = io_read_text("%s/config", work->place);
    g_autoptr(GPtrArray) copies = lxc_snapshot_list_volume_paths(work->native, work->snapshot);
    PTR_EACH (const char, copy, copies) {
        g_autofree char *origin = lxc_snapshot_origin_volume(copy, work->snapshot);
        if (!origin && !storage_ensure_mounted(work->settings->storages, copy, error))
            return FALSE;
    }

    if (whole && !check_paths_unused_by_others(work, copies, error))
        return FALSE;

    if (!write_journal(work, (Journal){0}, error))
        return FALSE;
    if (!delete_snapshot_data_and_metadata(work, error))
        return FALSE;
    return job_save_journal(work->job, NULL, error);
}

gboolean lxc_snapshot_run_action(const LxcAction *action, GError **error)
{
    const GuestSnapshotParams taking = guest_snapshot_params(action->params);
    const GuestRollbackParams back = guest_rollback_params(action->params);
    gboolean takes = action->which == GUEST_ACTION_SNAPSHOT;
    g_auto(SnapshotOp) work = {action->settings, action->native,
                               takes ? taking.name : back.snapshot, action->job};
    if (!op_open(&work, takes ? "name" : "snapshot", error))
        return FALSE;

    switch (action->which) {
    case GUEST_ACTION_SNAPSHOT:
        return take_snapshot(&work, &taking, error);
    case GUEST_ACTION_ROLLBACK:
        return roll_back_container_to_snapshot(&work, &back, error);
    case GUEST_ACTION_SNAPSHOT_SET:
        if (access(work.place, F_OK) != 0)
            return fail_no_such_snapshot(&work, error);
        if (!job_may_act(work.job, error))
            return FALSE;
        return lxc_snapshot_write_file(work.place, "comment", WIRE_OR(taking, description, ""),
                                       error);
    default:
        return delete_snapshot(&work, error);
    }
}

gboolean lxc_snapshot_recover_interrupted(const LxcAction *action, char **outcome,
                                          GError **error)
{
    const GuestAction which = action->which;
    const Journal journal = journal_from(action->journal);
    g_autofree char *whole = NULL;
    g_autoptr(GError) failure = NULL;
    g_auto(SnapshotOp)
        work = {action->settings, action->native, WIRE_OR(journal, snapshot, ""), action->job};

    gboolean ok = op_open(&work, "snapshot", &failure);
    if (ok && which == GUEST_ACTION_SNAPSHOT) {
        if (journal.runs)
            (void)run_action(&work, GUEST_ACTION_RESUME, NULL);
        whole = io_read_text("%s/config", work.place);
    }
    if (ok && which == GUEST_ACTION_ROLLBACK)
        ok = resume_interrupted_rollback(&work, journal, &failure);
    else if (ok && !whole)
        ok = delete_snapshot(&work, &failure);

    if (!ok && !g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND)) {
        if (which == GUEST_ACTION_ROLLBACK)
            (void)job_save_journal(work.job, NULL, NULL); /* see finish_rollback() */
        return wire_pass(error, &failure);
    }

    *outcome = g_strdup_printf(
        whole ? "container '%s' has the snapshot '%s'"
        : which != GUEST_ACTION_ROLLBACK
            ? "container '%s' has nothing left of the snapshot '%s'"
        : journal.staged && ok ? "container '%s' was rolled back to '%s'"
                               : "container '%s' is unchanged, and was not rolled back to '%s'",
        action->name, work.snapshot);
    return job_save_journal(work.job, NULL, error);
}
