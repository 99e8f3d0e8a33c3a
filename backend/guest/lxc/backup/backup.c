/* Backing up a container's files.
 *
 * If its volumes are on btrfs, LVM thin or Ceph, a running container is read from snapshots.
 * Otherwise, or if a snapshot lacks nested subvolumes or mounts, it is read twice: first while
 * it runs, then, briefly frozen, only the changes since. The backup is thus consistent, and the
 * pause is short: the container is resumed after 30 seconds in any case. */
#include "backend/guest/backup/backup.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/mounts.h"
#include "backend/guest/backup/boot_test.h"
#include "backend/guest/backup/guard.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/freezer.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/copy.h"
#include "backend/storage/snapshot.h"
#include "backend/storage/tree/subvolume.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

#define METADATA "root" GUEST_BACKUP_METADATA
#define PAYLOAD  "root" GUEST_BACKUP_PAYLOAD
#define STAMPS   "root" GUEST_BACKUP_STAMPS

enum { SUBVOLUME_INODE = 256, PASSES_MAX = 3 };
static const gint64 PAUSE_MAX_US = 30000000;

typedef struct {
    GuestBackup *backup;
    LxcHandle *handle;
    const json_t *storages;
    json_t *limits; /* for BackupInfo */
    ArchiveIdmap ids;
    GArray *volumes;   /* ArchiveVolume items; the array owns their paths and descriptors */
    GPtrArray *mounts; /* the LxcMount of each */
    /* The archive written by the previous backup, or by an earlier pass of this one. */
    Archive archive;
    ArchiveStats stats;
    GPtrArray *omitted;
    GArray *handles; /* the VolumeHandle of each volume */
    gboolean was_resumed_early;
} BackupRun;

static void volume_free_members(gpointer data)
{
    ArchiveVolume *volume = data;
    g_free((gpointer)(gintptr)volume->path);
    io_close(&volume->directory);
}

static void backup_run_clear(BackupRun *run)
{
    archive_clear(&run->archive);
    json_decref(run->limits);
    g_array_unref(run->volumes);
    g_array_unref(run->handles);
    g_ptr_array_unref(run->mounts);
    g_ptr_array_unref(run->omitted);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(BackupRun, backup_run_clear)

static ArchiveVolume *nth_volume(const BackupRun *run, guint index)
{
    return &g_array_index(run->volumes, ArchiveVolume, index);
}

static const char *source_path_of_nth_mount(const BackupRun *run, guint index)
{
    return ((const LxcMount *)run->mounts->pdata[index])->source;
}

static gboolean open_volume_directory(ArchiveVolume *volume, const char *path, GError **error)
{
    io_close(&volume->directory);
    volume->directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return volume->directory >= 0 ||
           wire_fail_errno(error, WIRE_ERROR_UNAVAILABLE, "%s can't be read", path);
}

/* index: the mount's index among all of the container's mounts. */
static gboolean add_volume(BackupRun *run, LxcMount *mount, guint index, GError **error)
{
    g_autofree char *inside = g_canonicalize_filename(mount->inside, "/");
    g_autofree char *name = guest_backup_archive_name(index, "");
    g_auto(VolumeHandle) handle = {0};

    ARRAY_EACH (const ArchiveVolume, other, run->volumes)
        if (g_str_equal(other->path, inside + 1))
            return wire_fail(error, WIRE_ERROR_STATE,
                             "cannot back up the container: its configuration mounts more than "
                             "one volume at %s",
                             inside);

    g_array_append_val(run->volumes, ((ArchiveVolume){g_strdup(inside + 1), -1}));
    g_ptr_array_add(run->mounts, mount);
    ArchiveVolume *volume = nth_volume(run, run->volumes->len - 1);
    /* Activate the storage handle before opening the directory: that mounts the volume. */
    if (!volume_handle_find_and_mount_dir(run->storages, mount->source, &handle, error) ||
        !open_volume_directory(volume, mount->source, error))
        return FALSE;

    guint64 limit = handle.size ? handle.size : storage_subvolume_size_limit(mount->source);
    wire_set_integer(run->limits, name, limit);
    volume->volume = archive_get_fsid_of_directory(volume->directory);
    g_array_append_val(run->handles, handle);
    memset(&handle, 0, sizeof handle); /* run->handles owns the storage handle now */
    return TRUE;
}

static gboolean open_volumes(BackupRun *run, const GPtrArray *mounts, GError **error)
{
    GuestBackup *backup = run->backup;
    Archive *old = &run->archive;

    PTR_EACH (LxcMount, mount, mounts) {
        if (!mount->own)
            job_log(backup->job, "%s is not backed up: it is the node's directory %s",
                    mount->inside, mount->source);
        else if (!wire_strings_contain(backup->info.excluded_disks, mount->inside) &&
                 !add_volume(run, mount, EACH_INDEX(mount), error))
            return FALSE;
    }

    old->session = backup->before ? backup->before->session : NULL;
    old->stamps = guest_backup_read_previous_index(backup, STAMPS);
    old->metadata = old->stamps ? guest_backup_read_previous_index(backup, METADATA) : NULL;
    old->payload = old->metadata ? guest_backup_read_previous_index(backup, PAYLOAD) : NULL;
    return TRUE;
}

/* Flushing may be slow, so never do it while the container is frozen. */
static void flush_volumes(const BackupRun *run)
{
    ARRAY_EACH (ArchiveVolume, volume, run->volumes)
        volume->flushed_at = archive_flush_dirty_pages(volume->directory);
}

/* Makes one pass over all volumes. from, to: the progress range in percent. */
static gboolean write_volumes_to_archive(BackupRun *run, double from, double to, GError **error)
{
    GuestBackup *backup = run->backup;
    g_auto(Archive) previous = run->archive;
    const ArchiveSource source = {.volumes = nth_volume(run, 0),
                                  .volume_count = run->volumes->len,
                                  .ids = &run->ids,
                                  .previous = previous.payload ? &previous : NULL,
                                  .use_all = from > 0,
                                  .session = backup->writer->session,
                                  .packer = backup->packer,
                                  .job = backup->job,
                                  .from = from,
                                  .to = to,
                                  .expected = previous.payload ? previous.payload->size : 0,
                                  .omitted = run->omitted,
                                  .exclude = backup->exclude_paths};

    g_ptr_array_set_size(run->omitted, 0);
    gboolean ok = archive_write(&source, &run->archive, &run->stats, error);
    if (!chunk_writer_flush(backup->packer, ok ? error : NULL) || !ok)
        return FALSE;

    backup->info.read += (gint64)run->stats.read;
    return TRUE;
}

typedef struct {
    LxcHandle *handle;
    const Job *job;
    gint64 start;
    gboolean is_cut_short;
} Pause;

static gboolean is_cancelled_or_paused_too_long(gpointer user)
{
    const Pause *pause = user;
    return g_get_monotonic_time() - pause->start > PAUSE_MAX_US ||
           !job_may_continue(pause->job, NULL);
}

static void thaw_container_early(gpointer user)
{
    Pause *pause = user;
    pause->is_cut_short = lxc_freezer_thaw(pause->handle, NULL);
}

/* Runs work() while the container is frozen. Thaws it on failure too. */
static gboolean run_while_frozen(BackupRun *run,
                                 gboolean (*work)(BackupRun *run, GError **error),
                                 GError **error)
{
    LxcHandle *handle = run->handle;
    GuestBackup *backup = run->backup;
    const Job *job = backup->job;

    if (!backup->on_pause(backup, TRUE, error) ||
        !guest_backup_write_journal(backup, json_pack("{s:b}", "frozen", 1), error))
        return FALSE;
    if (!lxc_freezer_freeze(handle, error))
        return FALSE;

    Pause pause = {handle, job, g_get_monotonic_time()};
    GuestGuard *guard = guest_freeze_watchdog_start(is_cancelled_or_paused_too_long,
                                                    thaw_container_early, &pause);

    /* Lift the bandwidth limit, which would keep the container frozen for longer. */
    const Job unlimited = job_copy_with_rate_limit(job, 0, &(JobLimit){0});
    backup->job = &unlimited;
    gboolean ok = work(run, error);
    backup->job = job;

    gboolean thawed = guest_freeze_watchdog_stop(guard);
    if (!thawed)
        thawed = lxc_freezer_thaw(handle, ok ? error : NULL);

    run->was_resumed_early |= pause.is_cut_short;
    job_log(job, "the container was frozen for %.1f s",
            (double)(g_get_monotonic_time() - pause.start) / G_USEC_PER_SEC);
    if (!ok || !thawed)
        return FALSE;
    return backup->on_pause(backup, FALSE, error);
}

static gboolean archive_volumes_second_pass(BackupRun *run, GError **error)
{
    return write_volumes_to_archive(run, 90, 97, error);
}

/* ---- from snapshots ---- */

static gboolean has_mounts_below(const char *source)
{
    g_autofree char *real = realpath(source, NULL);
    g_autofree char *prefix = g_strconcat(real ? real : source, "/", NULL);

    g_autoptr(GPtrArray) mounts = mounts_read(NULL);
    PTR_EACH (const Mount, mount, mounts)
        if (g_str_has_prefix(mount->path, prefix))
            return TRUE;
    return !mounts;
}

static gboolean all_are_subvolumes(const BackupRun *run)
{
    struct statx status;
    for (guint i = 0; i < run->volumes->len; i++) {
        int directory = nth_volume(run, i)->directory;
        /* The snapshot is made beside the volume, so the volume's parent must be on the same
         * file system. */
        if (!subvolume_fd_is_btrfs(directory) ||
            has_mounts_below(source_path_of_nth_mount(run, i)) ||
            statx(directory, "", AT_EMPTY_PATH, STATX_INO, &status) < 0 ||
            status.stx_ino != SUBVOLUME_INODE || status.stx_attributes & STATX_ATTR_MOUNT_ROOT)
            return FALSE;
    }
    return TRUE;
}

/* Deletes the backup's btrfs snapshot beside the volume, then snapshots the subvolume open at
 * descriptor `from`, if not -1. Returns the new snapshot's path, or NULL with errno set. */
static char *replace_btrfs_snapshot(const LxcMount *mount, int from)
{
    g_autofree char *above = g_path_get_dirname(mount->source),
                    *base = g_path_get_basename(mount->source);
    g_autofree char *name = g_strconcat(".gantry-backup-", base, NULL);
    g_auto(Descriptor) folder = open(above, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return NULL;

    if (subvolume_fd_is_btrfs(folder))
        (void)subvolume_destroy(folder, name);

    int problem = from < 0 ? ENOENT : subvolume_snapshot(folder, name, from, TRUE);
    errno = problem;
    return problem ? NULL : g_build_filename(above, name, NULL);
}

static void remove_btrfs_snapshots(const GPtrArray *mounts)
{
    PTR_EACH (const LxcMount, mount, mounts)
        if (mount->own)
            g_free(replace_btrfs_snapshot(mount, -1));
}

static gboolean take_btrfs_snapshots(BackupRun *run, GError **error)
{
    for (guint i = 0; i < run->volumes->len; i++) {
        ArchiveVolume *volume = nth_volume(run, i);
        g_autofree char *path =
            replace_btrfs_snapshot(run->mounts->pdata[i], volume->directory);
        if (!path)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                                   "cannot create a btrfs snapshot of %s",
                                   source_path_of_nth_mount(run, i));
        if (!open_volume_directory(volume, path, error))
            return FALSE;
    }

    job_log(run->backup->job, "the container's files are read from a snapshot");
    return TRUE;
}

static gboolean reopen_volumes_without_snapshot(BackupRun *run, GError **error)
{
    job_log(run->backup->job,
            "a snapshot lacks nested subvolumes: the container is read again");
    for (guint i = 0; i < run->volumes->len; i++)
        if (!open_volume_directory(nth_volume(run, i), source_path_of_nth_mount(run, i), error))
            return FALSE;
    return TRUE;
}

/* ---- from snapshots of block volumes ---- */

/* Too long for a user's snapshot name, so that the two cannot collide. */
#define BLOCK_SNAPSHOT "gantry-temporary-snapshot-of-a-running-backup"

static gboolean can_take_block_snapshots(const BackupRun *run)
{
    ARRAY_EACH (const VolumeHandle, volume, run->handles)
        if (!volume->lower || !storage_check_can_snapshot(volume, TRUE, NULL))
            return FALSE;
    return TRUE;
}

static gboolean take_block_snapshots(BackupRun *run, GError **error)
{
    ARRAY_EACH (const VolumeHandle, volume, run->handles)
        if (!volume->driver->snapshot(volume, BLOCK_SNAPSHOT, NULL, error))
            return FALSE;
    return TRUE;
}

static gboolean remove_block_snapshot(const VolumeHandle *volume, GError **error)
{
    return !volume->lower ||
           (volume->driver->remove_partial(&volume->storage, volume->volume, error) &&
            volume->driver->snapshot_delete(volume, BLOCK_SNAPSHOT, error));
}

static gboolean open_volumes_from_block_snapshots(BackupRun *run, GError **error)
{
    ARRAY_EACH (const VolumeHandle, handle, run->handles) {
        g_auto(VolumeHandle) view = {0};
        if (!handle->driver->begin_linked_clone(
                handle, BLOCK_SNAPSHOT, &(VolumeSpec){.name = handle->volume}, &view, error) ||
            !open_volume_directory(nth_volume(run, EACH_INDEX(handle)), view.address.path,
                                   error))
            return FALSE;
    }
    job_log(run->backup->job, "the container's files are read from a snapshot");
    return TRUE;
}

static gboolean archive_block_snapshots(BackupRun *run, GError **error)
{
    if (!run_while_frozen(run, take_block_snapshots, error))
        return FALSE;
    if (!open_volumes_from_block_snapshots(run, error))
        return FALSE;
    return write_volumes_to_archive(run, 0, 97, error);
}

static gboolean back_up_via_block_snapshots(BackupRun *run, GError **error)
{
    flush_volumes(run);
    gboolean ok = archive_block_snapshots(run, error);

    g_array_set_size(run->volumes, 0); /* closes the snapshots */
    ARRAY_EACH (const VolumeHandle, volume, run->handles)
        ok = remove_block_snapshot(volume, ok ? error : NULL) && ok;
    return ok;
}

/* ---- the whole backup ---- */

static gboolean is_running(const BackupRun *run)
{
    return g_strcmp0(run->handle->state(run->handle), "RUNNING") == 0;
}

/* The container may be started or stopped during any pass over its files. */
static gboolean archive_volumes_consistently(BackupRun *run, GError **error)
{
    double done = 0;
    if (is_running(run) && can_take_block_snapshots(run))
        return back_up_via_block_snapshots(run, error);

    if (is_running(run) && all_are_subvolumes(run)) {
        flush_volumes(run);
        if (!run_while_frozen(run, take_btrfs_snapshots, error) ||
            !write_volumes_to_archive(run, 0, 90, error))
            return FALSE;
        if (run->stats.empty_subvolumes == 0)
            return TRUE;
        if (!reopen_volumes_without_snapshot(run, error))
            return FALSE;
        done = 90;
    }

    for (int pass = 0; pass < PASSES_MAX; pass++) {
        gint64 now = g_get_real_time();
        flush_volumes(run);
        if (!write_volumes_to_archive(run, pass ? 90 : done, 90, error))
            return FALSE;
        if (is_running(run))
            return run_while_frozen(run, archive_volumes_second_pass, error);
        /* The backup is consistent if no file has changed since this archiving pass began. */
        if (run->stats.newest <= now && run->stats.torn == 0)
            return TRUE;
    }

    if (run->stats.torn == 0)
        job_warn(run->backup->job, "the container is stopped, but its files keep changing or "
                                   "have times in the future");
    return TRUE;
}

static void report_gaps(const BackupRun *run)
{
    GuestBackup *backup = run->backup;
    if (run->was_resumed_early)
        job_fall_short(
            backup->job,
            "the backup may be inconsistent, since the container was resumed before "
            "all its changes were read: use a faster backup storage, or --mode stop");
    else if (run->stats.torn > 0)
        job_fall_short(backup->job,
                       "the backup is inconsistent, since %u files changed while they were "
                       "read: stop what else writes to the container's volumes",
                       run->stats.torn);

    if (run->stats.too_deep == 0) {
        PTR_EACH (const char, path, run->omitted)
            job_warn(backup->job, "the backup omits the contents of /%s", path);
        return;
    }

    backup->info.whole = false;
    PTR_EACH (const char, path, run->omitted)
        job_fall_short(backup->job, "the backup omits the contents of /%s", path);
}

static gboolean finish_backup(const BackupRun *run, GError **error)
{
    GuestBackup *backup = run->backup;
    backup->info.size = (gint64)run->stats.bytes;
    report_gaps(run);

    if (!backup_writer_add_index(backup->writer, METADATA, run->archive.metadata, error))
        return FALSE;
    if (!backup_writer_add_index(backup->writer, PAYLOAD, run->archive.payload, error))
        return FALSE;
    if (!backup_writer_add_index(backup->writer, STAMPS, run->archive.stamps, error))
        return FALSE;
    return guest_backup_finish(backup, error);
}

static LxcHandle *open_container(const GuestSettings *settings, const char *native,
                                 char **config, GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return NULL;

    *config = lxc_config_load(native, error);
    if (!*config)
        return NULL;
    return lxc_open_container_handle(native, error);
}

/* Unquotes mount entries: in a backup, quotes mark a mount that an older Gantry skipped. */
static char *unquote_mount_entries(const char *config)
{
    g_autoptr(GRegex) quoted =
        g_regex_new("^([ \t]*lxc\\.mount\\.entry[ \t]*=[ \t]*)([\"'])(.*)\\2[ \t\r]*$",
                    G_REGEX_MULTILINE | G_REGEX_RAW, 0, NULL);
    return g_regex_replace(quoted, config, -1, 0, "\\1\\3", 0, NULL);
}

/* Returns the configuration with an explicit lxc.rootfs.path, which may otherwise come from an
 * included file. */
static char *config_with_explicit_rootfs(LxcHandle *handle, const char *config)
{
    g_autofree char *root =
        lxc_config_has(config, "lxc.rootfs.path") ? NULL : lxc_get_rootfs_item(handle);
    return root ? lxc_config_set(config, "lxc.rootfs.path", root) : g_strdup(config);
}

static gboolean write_backup(BackupRun *run, const GuestSpec *spec, const GPtrArray *mounts,
                             GError **error)
{
    const char *config = run->backup->definition;
    backup_writer_begin_index(run->backup->writer, PAYLOAD);
    if (!backup_writer_add_blob(run->backup->writer, guest_saver_lxc.definition, config,
                                strlen(config), error))
        return FALSE;

    if (!open_volumes(run, mounts, error))
        return FALSE;
    guest_backup_record_binds(run->backup, spec, lxc_mounts_find(mounts, "/")->source);

    if (!archive_volumes_consistently(run, error))
        return FALSE;
    return finish_backup(run, error);
}

static gboolean lxc_backup(const GuestSettings *settings, const char *native,
                           GuestBackup *backup, GError **error)
{
    g_autofree char *written = NULL;
    g_autoptr(LxcHandle) handle = open_container(settings, native, &written, error);
    if (!handle)
        return FALSE;

    g_autofree char *unquoted = unquote_mount_entries(written);
    g_autofree char *config = config_with_explicit_rootfs(handle, unquoted);
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(config);
    g_auto(BackupRun) run = {backup,
                             handle,
                             settings->storages,
                             .limits = json_object(),
                             .ids = guest_restorer_lxc.read_idmap(config),
                             .volumes = g_array_new(FALSE, FALSE, sizeof(ArchiveVolume)),
                             .mounts = g_ptr_array_new(),
                             .handles = g_array_new(FALSE, FALSE, sizeof(VolumeHandle)),
                             .omitted = g_ptr_array_new_with_free_func(g_free)};
    g_array_set_clear_func(run.volumes, volume_free_members);
    g_array_set_clear_func(run.handles, (GDestroyNotify)volume_handle_clear);

    if (!lxc_mounts_find(mounts, "/"))
        return wire_fail(
            error, WIRE_ERROR_UNAVAILABLE,
            "only containers whose root file system is a directory can be backed up so far");

    g_autofree char *uuid = lxc_config_uuid(config);
    g_autoptr(GuestSpec) spec = lxc_spec_read(config);
    guest_backup_decide_exclusions(backup, spec, NULL);
    backup->info.uuid = uuid;
    backup->info.limits = run.limits;
    backup->definition = config;

    gboolean ok = write_backup(&run, spec, mounts, error);
    remove_btrfs_snapshots(mounts);
    return ok;
}

static gboolean clean_up_interrupted_backup(const GuestSettings *settings, const char *native,
                                            const json_t *note, const Job *job, GError **error)
{
    if (!wire_get_boolean(note, "frozen", FALSE))
        return TRUE;

    g_autofree char *config = NULL;
    g_autoptr(LxcHandle) handle = open_container(settings, native, &config, NULL);
    if (!handle)
        return TRUE;

    if (handle->is_running(handle) && !lxc_freezer_thaw(handle, error))
        return FALSE;

    g_autoptr(GPtrArray) mounts = lxc_mounts_read(config);
    remove_btrfs_snapshots(mounts);
    PTR_EACH (const LxcMount, mount, mounts) {
        g_auto(VolumeHandle) volume = {0};
        if (!ext4_layer_is_container_mount(mount->source))
            continue;
        if (!volume_handle_find_and_mount_dir(settings->storages, mount->source, &volume,
                                              error))
            return FALSE;
        if (!remove_block_snapshot(&volume, error))
            return FALSE;
    }
    return TRUE;
}

const GuestBackupOps guest_saver_lxc = {
    .definition = "config.lxc.blob",
    .save = lxc_backup,
    .save_recover = clean_up_interrupted_backup,
    .restorer = &guest_restorer_lxc,
    .tester = &guest_boot_tester_lxc,
};
