#include "backend/guest/backup/backup.h"

#include "backend/backup/check/audit.h"
#include "backend/backup/pxar/exclude.h"
#include "backend/base/error.h"
#include "backend/guest/backup/binds.h"
#include "backend/guest/spec/spec.h"
#include "backend/wire/message.h"

#include <string.h>

char *guest_backup_archive_name(guint index, const char *ending)
{
    return index ? g_strdup_printf("mp%u%s", index - 1, ending)
                 : g_strconcat("root", ending, NULL);
}

gboolean guest_backup_parse_kind(const char *group, GuestKind *kind, GError **error)
{
    g_autofree char *above = g_path_get_dirname(group), *type = g_path_get_basename(above);
    return guest_kind_from_name(type, kind) ||
           wire_fail(error, WIRE_ERROR_STATE, "%s is not a backup group of a VM or a container",
                     group);
}

/* A container's root and the cloud-init seed cannot be excluded: a restore needs them. */
static gboolean can_exclude_disk(const GuestDiskSpec *disk)
{
    return disk && disk->own && disk->name && !disk->seed && g_strcmp0(disk->path, "/") != 0;
}

static gboolean is_disk_named(WireStrings names, const GuestDiskSpec *disk)
{
    if (wire_strings_contain(names, disk->name))
        return TRUE;
    return disk->label && wire_strings_contain(names, disk->label);
}

static gboolean is_disk_excluded(const GuestBackup *backup, const GuestDiskSpec *disk)
{
    if (backup->every_disk || !can_exclude_disk(disk))
        return FALSE;
    return disk->no_backup || is_disk_named(backup->exclude_disks, disk);
}

static gboolean omits_only_the_usual(const GuestBackup *backup, const GuestSpec *spec)
{
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!is_disk_excluded(backup, disk))
            continue;
        if (!disk->no_backup && !is_disk_named(backup->usual_disks, disk))
            return FALSE;
    }
    if (spec->kind == GUEST_KIND_VM)
        return TRUE;

    STRINGS_EACH (pattern, backup->exclude_paths)
        if (*pattern && !wire_strings_contain(backup->usual_paths, pattern))
            return FALSE;
    return TRUE;
}

/* A restore could not attach a disk that the definition lacks. */
static void leave_out_transient_disks(GuestBackup *backup, const GuestSpec *spec,
                                      const GuestSpec *running)
{
    for (const GuestDiskSpec *disk = running->disks; disk; disk = disk->next) {
        if (!disk->name || disk->cdrom || disk->readonly || guest_spec_disk(spec, disk->name))
            continue;

        if (!is_disk_named(backup->usual_disks, disk))
            backup->info.whole = false;

        if (is_disk_named(backup->exclude_disks, disk))
            job_log(backup->job, "disk %s is left out, as asked", disk->name);
        else
            job_fall_short(backup->job,
                           "disk %s is not in the backup: the VM has it only until it stops. "
                           "Add it to the definition with 'virsh attach-disk --config', detach "
                           "it, or give --exclude-disks %s",
                           disk->name, disk->name);
    }
}

/* Whether it makes sense to name the disk among the exclusions. */
static gboolean may_be_left_out(const GuestSpec *spec, const GuestSpec *running,
                                const char *name)
{
    const GuestDiskSpec *disk = guest_spec_disk(spec, name);
    if (disk)
        return !disk->own || can_exclude_disk(disk);
    return running && guest_spec_disk(running, name);
}

void guest_backup_decide_exclusions(GuestBackup *backup, const GuestSpec *spec,
                                    const GuestSpec *running)
{
    backup->info.whole = omits_only_the_usual(backup, spec);
    if (running)
        leave_out_transient_disks(backup, spec, running);

    size_t own = 0;
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        own += disk->own && !disk->seed;
        if (!is_disk_excluded(backup, disk))
            continue;

        wire_array_add(backup->excluded, disk->name);
        job_log(backup->job, "disk %s is left out, as %s", disk->name,
                disk->no_backup ? "its backup setting requires" : "asked");
    }

    if (own > 0 && json_array_size(backup->excluded) == own)
        job_warn(backup->job,
                 "all its disks are excluded: the backup contains only its definition");

    /* In a backup job an unknown disk is no warning, since the job's exclusion list applies to
     * all its guests. */
    const char *level = backup->info.job ? "" : JOB_WARNING;
    STRINGS_EACH (name, backup->exclude_disks)
        if (!may_be_left_out(spec, running, name))
            job_log(backup->job, "%sit has no disk %s that can be left out", level, name);

    if (json_array_size(backup->excluded))
        backup->info.excluded_disks = wire_strings_from_json(backup->excluded);

    if (backup->exclude_paths.count && spec->kind == GUEST_KIND_VM) {
        job_log(backup->job, "%sno paths are left out: a VM's disks are backed up whole",
                level);
        return;
    }
    backup->info.excluded_paths = backup->exclude_paths;
    STRINGS_EACH (name, backup->exclude_paths)
        job_log(backup->job, "paths that match %s are left out", name);
}

static gboolean is_bind_named(const GuestDiskSpec *bind, WireStrings disks, WireStrings paths)
{
    if (bind->no_backup || is_disk_named(disks, bind))
        return TRUE;

    g_autofree char *content = g_strconcat(bind->path, "/*", NULL);
    STRINGS_EACH (pattern, paths)
        if (exclude_pattern_matches(pattern, bind->path) || g_str_equal(pattern, content))
            return TRUE;
    return FALSE;
}

void guest_backup_record_binds(GuestBackup *backup, const GuestSpec *spec, const char *root)
{
    g_autoptr(json_t) binds = guest_binds_list_excluded(spec, root);
    if (!backup->binds || json_array_size(binds) == 0)
        return;

    WIRE_EACH (excluded_bind, bind, binds) {
        const GuestDiskSpec *disk = guest_spec_disk(spec, bind.name);
        if (!bind.image_data || !disk)
            continue;

        if (!is_bind_named(disk, backup->usual_disks, backup->usual_paths))
            backup->info.whole = false;
        if (!is_bind_named(disk, backup->exclude_disks, backup->exclude_paths))
            wire_set_boolean(bind.json, "unasked", TRUE);
    }

    (void)json_array_extend(backup->binds, binds);
    backup->info.excluded_binds = backup->binds;
}

gboolean guest_backup_write_journal(const GuestBackup *backup, json_t *extra, GError **error)
{
    g_autoptr(json_t) journal = extra;
    json_object_update(journal, (json_t *)(gintptr)backup->note);
    return job_save_journal(backup->job, journal, error);
}

static gboolean mark_if_partial(const GuestBackup *backup, GError **error)
{
    if (backup->info.whole)
        return TRUE;
    return backup_writer_add_blob(backup->writer, BACKUP_PARTIAL_MARK, "partial\n",
                                  strlen("partial\n"), error);
}

gboolean guest_backup_finish(GuestBackup *backup, GError **error)
{
    if (!chunk_writer_flush(backup->packer, error))
        return FALSE;
    if (!backup->add_last(backup, error))
        return FALSE;
    if (!mark_if_partial(backup, error))
        return FALSE;

    backup->info.stored = (gint64)chunk_writer_get_stats(backup->packer).stored;
    job_report_progress(backup->job, 99, "syncing the backup to disk");
    g_autoptr(json_t) unprotected = json_pack(
        "{s:o,s:s*}", "gantry", backup_info_of_json(&backup->info), "notes", backup->notes);
    return backup_writer_finish(backup->writer, unprotected, error);
}

BackupIndex *guest_backup_read_previous_index(const GuestBackup *backup, const char *file)
{
    BackupSession *session = backup->writer->session;
    if (backup->full || !backup->before || !backup_reader_has_file(backup->before, file))
        return NULL;

    g_autoptr(GError) error = NULL;
    g_autoptr(BackupIndex) index = backup_reader_read_index(backup->before, file, &error);
    if (!index) {
        job_log(backup->job, "%s; all data is read", error->message);
        return NULL;
    }

    const ChunkDigest *previous = NULL;
    for (guint i = 0; i < index->count; i++) {
        /* Most of a large disk is one chunk of zeros. */
        const ChunkDigest *digest = backup_index_digest_at(index, i);
        if (previous && chunk_digest_equal(previous, digest))
            continue;

        previous = digest;
        if (!session->store->ops->has_chunk(session, digest)) {
            job_log(backup->job,
                    "a chunk of %s of the last backup is missing; all data is read", file);
            backup_audit_chunk(session->store, backup->before->session->name, digest,
                               backup->job);
            return NULL;
        }
    }
    return g_steal_pointer(&index);
}
