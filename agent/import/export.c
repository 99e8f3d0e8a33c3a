/* The task export.guest.
 *
 * The VM is backed up into a temporary datastore, and the OVA is written from there. This works
 * on every storage and while the VM runs, and a slow client does not prolong the VM's
 * backup. */
#include "backend/wire/params/export.h"
#include "agent/backup/tasks.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/guest/steps/metadata.h"
#include "backend/backup/datastore/datastore.h"
#include "backend/backup/stream.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/size.h"
#include "backend/formats/backup.h"
#include "backend/formats/ovf/ova_write.h"
#include "backend/guest/spec/fields.h"
#include "backend/import/relay.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/remedy.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FREEZE_SECONDS = 60, READ_PERCENT = 30 /* percent of the progress */ };

/* Parameters added by check_ova_export_allowed(). marks: the guest's metadata, i.e. the spec
 * fields that are kept in the cluster store. */
#define EXPORT_EXTRAS(X) X(JSON, marks) X(STRING, firewall)
WIRE_STRUCT(ExportExtras, export_extras, EXPORT_EXTRAS)

/* The export's journal; the guest driver adds fields. part: the temporary OVA file. */
#define EXPORT_JOURNAL(X) X(STRING, stage) X(STRING, part)
WIRE_STRUCT(ExportJournal, export_journal, EXPORT_JOURNAL)

typedef struct {
    const TaskRequest *request;
    const Job *job;
    char *stage;
    char *path, *part; /* the OVA's final and temporary path, if it is written on the node */
    int file;
    ImportSourceRef client; /* connection to the client, if the OVA is written there */
} Export;

static void ova_export_clear(Export *export)
{
    g_free(export->stage);
    g_free(export->path);
    g_free(export->part);
    io_close(&export->file);
    import_file_unref(export->client.file);
    import_relay_close(export->client.relay);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Export, ova_export_clear)

/* ---- the destination ---- */

/* Returns the OVA's path. In a storage, that is the folder where imports look for it. */
static char *find_path(const TaskRequest *request, const char *file, GError **error)
{
    if (*file == '/') {
        if (!caller_is_root(request->caller))
            return wire_fail_field_null(error, WIRE_ERROR_NOT_ALLOWED, "file",
                                        "only root may export to a path of the node: give "
                                        "STORAGE:NAME.ova");
        return g_canonicalize_filename(file, NULL);
    }
    if (!g_regex_match_simple("^[^:]+:\\w[\\w.+-]{0,100}\\.ova\\z", file, G_REGEX_RAW, 0))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "file",
                                    "%s is neither an absolute path nor STORAGE:NAME.ova with "
                                    "a name of letters, digits and . _ + -",
                                    file);

    g_autofree char *storage = g_strndup(file, strcspn(file, ":"));
    StorageConfig config;
    const StorageDriver *driver =
        storage_config_find(backup_task_storages(request), storage, &config, error);
    if (!driver)
        return NULL;
    if (!(driver->contents & STORAGE_ISO))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "file",
                                    "storage %s cannot hold an OVA: it is not a directory",
                                    storage);
    if (!driver->activate(&config, error))
        return NULL;

    g_autofree char *top = storage_files_root_path(&config);
    g_autofree char *folder = g_build_filename(top, "import", NULL);
    (void)mkdir(folder, 0755); /* the write reports errors */
    return g_build_filename(folder, strchr(file, ':') + 1, NULL);
}

static gboolean check_path_unused(const char *path, GError **error)
{
    struct stat status;
    return lstat(path, &status) != 0 ||
           wire_fail_field(error, WIRE_ERROR_STATE, "file",
                           "the file %s is there already: choose another name", path);
}

static gboolean fail_write(const Export *export, GError **error)
{
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written", export->path);
}

static gboolean prepare_export_destination(Export *export, GError **error)
{
    const TaskRequest *request = export->request;
    const ExportGuestParams params = export_guest_params(request->params);

    if (params.relay) {
        const ImportFormat *host = NULL;
        if (!import_relay_open(params.relay, export->job, &export->client, &host, error))
            return FALSE;
    } else {
        export->path = find_path(request, params.file, error);
        if (!export->path)
            return FALSE;
        if (!check_path_unused(export->path, error))
            return FALSE;
    }

    g_autofree char *folder = export->path ? g_path_get_dirname(export->path) : NULL;
    g_autofree char *scratch = NULL;
    if (params.scratch)
        scratch = backup_task_scratch_directory(request, params.scratch, error);
    else if (folder)
        scratch = g_strdup(folder);
    else
        scratch = g_strdup(wire_get_string(request->settings, "state", "/var/tmp"));
    if (!scratch)
        return FALSE;

    export->stage = g_strdup_printf("%s/.gantry-%s.tmp", scratch, request->id);
    export->part = folder ? g_strdup_printf("%s/.gantry-%s.part", folder, request->id) : NULL;
    return TRUE;
}

static gboolean send_chunk(ImportRelay *relay, guint64 offset, const void *data, size_t length,
                           GError **error)
{
    g_autofree char *at = g_strdup_printf("%" G_GUINT64_FORMAT, offset),
                    *bytes = g_strdup_printf("%zu", length);
    const char *const argv[] = {"file", "write", at, bytes, NULL};
    if (!import_relay_start_remote_command(relay, argv, error))
        return FALSE;
    if (!import_relay_send_input(relay, data, length, error))
        return FALSE;

    char nothing;
    return import_relay_read_command_output(relay, &nothing, 1, error) >= 0;
}

static gboolean write_chunk(gpointer user, guint64 offset, const void *data, size_t length,
                            GError **error)
{
    const Export *export = user;
    if (export->client.relay)
        return send_chunk(export->client.relay, offset, data, length, error);
    return io_write_all_at(export->file, data, length, (off_t)offset) ||
           fail_write(export, error);
}

static gboolean sync_and_rename_exported_file(const Export *export, GError **error)
{
    g_autofree char *folder = g_path_get_dirname(export->path);
    if (fsync(export->file) != 0)
        return fail_write(export, error);
    return check_path_unused(export->path, error) &&
           ((rename(export->part, export->path) == 0 && io_sync_path(folder)) ||
            fail_write(export, error));
}

/* ---- reading the VM ---- */

static gboolean add_extra_files_noop(const GuestBackup *backup, GError **error)
{
    return TRUE;
}

static gboolean noop_guest_pause_callback(const GuestBackup *backup, gboolean begins,
                                          GError **error)
{
    return TRUE;
}

/* Reports the VM backup's progress as the first READ_PERCENT of the export task's. */
static void forward_backup_progress(double percent, const char *activity, gpointer job)
{
    job_report_progress(job, percent < 0 ? percent : percent * READ_PERCENT / 100, activity);
}

static gboolean save_backup_journal(const json_t *journal, gpointer job, GError **error)
{
    return job_save_journal(job, journal, error);
}

/* Backs up the VM into the staging store and returns the backup's name. */
static char *back_up_vm_to_staging(const Export *export, BackupStore *stage,
                                   const json_t *journal, GError **error)
{
    static const JobEvents events = {forward_backup_progress,
                                     .save_journal = save_backup_journal};
    const Job job = {&events, (gpointer)(gintptr) export->job, .parent = export->job};
    const TaskRequest *request = export->request;
    const GuestSettings settings = guest_task_settings_read(request->settings);

    g_autoptr(BackupWriter) writer = backup_writer_new(stage, request->object, &job, error);
    if (!writer)
        return NULL;

    g_autoptr(ChunkWriter) packer = chunk_writer_new(writer->session, 0);
    g_autoptr(json_t) excluded = json_array();
    GuestBackup backup = {
        .writer = writer,
        .packer = packer,
        .alone = TRUE,
        .full = TRUE,
        .every_disk = TRUE,
        .chunk_size = CHUNK_SIZE,
        .scratch = export_guest_params(request->params).scratch
                       ? export->stage
                       : wire_get_string(request->settings, "state", "/var/tmp"),
        .freeze_seconds = FREEZE_SECONDS,
        .thaw_later = backup_task_submit_guest_thaw,
        .add_last = add_extra_files_noop,
        .on_pause = noop_guest_pause_callback,
        .excluded = excluded,
        .user = request,
        .job = &job,
        .note = journal,
        .info = {.name = request->name, .native = request->native, .chunk_size = CHUNK_SIZE}};
    if (!guest_saver_kvm.save(&settings, request->native, &backup, error))
        return NULL;
    return g_strdup(backup_writer_get_backup_name(writer));
}

/* ---- a disk in the staging store ---- */

typedef struct {
    ImportFile base;
    BackupIndex *index;
    ChunkReader *chunks;
    ChunkDigest zeros;
} StagedDisk;

static gboolean read_disk_from_backup_chunks(ImportFile *file, guint64 offset, void *data,
                                             size_t length, GError **error)
{
    return chunk_reader_read(((StagedDisk *)file)->chunks, offset, data, length, error);
}

/* Finds the next data range at or after offset. Skips at most one all-zero chunk; the chunk
 * after it is reported as data without being checked. */
static gboolean staged_disk_find_data_extent(ImportFile *file, guint64 offset, guint64 *begin,
                                             guint64 *end, GError **error)
{
    const StagedDisk *staged = (StagedDisk *)file;
    const guint chunk = backup_index_find_chunk(staged->index, offset);
    const guint64 next = (chunk + 1) * staged->index->chunk_size;
    *begin = chunk_digest_equal(backup_index_digest_at(staged->index, chunk), &staged->zeros)
                 ? next
                 : offset;
    *end = *begin + staged->index->chunk_size;
    return TRUE;
}

static void staged_disk_clear(ImportFile *file)
{
    chunk_reader_free(((StagedDisk *)file)->chunks);
    backup_index_free(((StagedDisk *)file)->index);
}

static gboolean add_staged_disk(GHashTable *contents, const RestoreSource *source,
                                const GuestDiskSpec *disk, GError **error)
{
    static const ImportFileOps ops = {read_disk_from_backup_chunks,
                                      staged_disk_find_data_extent, staged_disk_clear};

    BackupIndex *index = backup_source_read_image_index(source, disk, error);
    if (!index)
        return FALSE;

    StagedDisk *staged = import_file_new(sizeof *staged, &ops, disk->name, index->size);
    staged->index = index;
    staged->chunks = chunk_reader_new(backup_source_get_reader(source)->session, index);
    staged->zeros = disk_zero_chunk_digest(index);
    return g_hash_table_insert(contents, (gpointer)(gintptr)disk, staged);
}

/* ---- the task ---- */

static gboolean write_ova(Export *export, const json_t *journal, guint64 *size, GError **error)
{
    g_autoptr(BackupStore) stage = datastore_open(export->stage, TRUE, error);
    if (!stage)
        return FALSE;
    g_autofree char *backup = back_up_vm_to_staging(export, stage, journal, error);
    if (!backup)
        return FALSE;
    g_autoptr(RestoreSource) source =
        backup_open_as_guest_source(stage, backup, export->job, error);
    if (!source)
        return FALSE;

    /* The backup no longer holds the VM. Reset the journal, so that recovery does not end a
     * later backup of that VM. */
    if (!job_save_journal(export->job, journal, error))
        return FALSE;

    if (!backup_source_read_nvram_tpm(source, error))
        return FALSE;

    GuestSpec *spec = source->spec;
    const ExportExtras extras = export_extras(export->request->params);
    guest_fields_set_values(spec, extras.marks);

    g_autoptr(GHashTable) contents =
        g_hash_table_new_full(NULL, NULL, NULL, (GDestroyNotify)import_file_unref);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (restore_source_get_disk_file_name(source, disk) && !disk->seed &&
            !add_staged_disk(contents, source, disk, error))
            return FALSE;

    return ova_write(spec, contents, source->nvram, extras.firewall,
                     &(OvaOutput){write_chunk, export, export->job, READ_PERCENT, 99}, size,
                     error);
}

/* On failure, recovery removes the staging store and the partial file. */
static gboolean export_guest_as_ova(const TaskRequest *request, const Job *job, json_t **result,
                                    GError **error)
{
    g_auto(Export) export = {request, job, .file = -1};
    const char *file = export_guest_params(request->params).file;
    guint64 size = 0;
    if (!prepare_export_destination(&export, error))
        return FALSE;

    g_autoptr(json_t) journal =
        export_journal_json(&(ExportJournal){.stage = export.stage, .part = export.part});
    if (!job_save_journal(job, journal, error))
        return FALSE;

    if (export.part &&
        (export.file = open(export.part, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600)) < 0)
        return fail_write(&export, error);
    if (mkdir(export.stage, 0700) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", export.stage);

    if (!write_ova(&export, journal, &size, error))
        return FALSE;
    if (!dir_tree_remove(export.stage, error))
        return FALSE;
    if (export.part && !sync_and_rename_exported_file(&export, error))
        return FALSE;
    if (!job_save_journal(job, NULL, error))
        return FALSE;

    g_autofree char *amount = size_format(size);
    *result = json_pack("{s:o,s:o*,s:I,s:[o]}", "file", wire_json_string_new(file), "path",
                        export.path ? wire_json_string_new(export.path) : NULL, "size",
                        (json_int_t)size, "remarks",
                        json_sprintf("%s is exported to %s (%s)", request->name, file, amount));
    return TRUE;
}

static gboolean recover_interrupted_ova_export(const TaskRequest *request, const json_t *note,
                                               const Job *job, char **outcome, GError **error)
{
    const GuestSettings settings = guest_task_settings_read(request->settings);
    const ExportJournal journal = export_journal(note);

    if (!guest_saver_kvm.save_recover(&settings, request->native, note, job, error))
        return FALSE;
    if (journal.stage && !dir_tree_remove(journal.stage, error))
        return FALSE;
    if (journal.part && !dir_tree_remove(journal.part, error))
        return FALSE;

    *outcome = g_strdup("the VM is unaffected, and no unfinished OVA is left on the node");
    return TRUE;
}

static gboolean check_ova_export_allowed(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    if (guest->driver->saver != &guest_saver_kvm)
        return wire_fail_remedy(
            error, REMEDY("backup.run", "guest", guest->id, "format", "vzdump"),
            WIRE_ERROR_PARAMS, "guest",
            "%s is a container, and an OVA holds only a VM: 'gantry backup run "
            "%s --format vzdump' writes a tar of its files, which Proxmox VE "
            "restores",
            guest->id, guest->summary->name);
    if (!guest_check_driver_responds(guest, error))
        return FALSE;

    g_autoptr(json_t) document = guest_table_get_metadata(start->agent->guests, guest);
    g_autoptr(json_t) marks = guest_metadata_json(start->agent, guest);
    if (guest->summary->autostart)
        wire_set_boolean(marks, "onboot", TRUE);
    (void)json_object_update_new(start->params,
                                 export_extras_json(&(ExportExtras){
                                     marks, wire_get_string(document, "firewall", NULL)}));
    return TRUE;
}

const TaskKind export_task_kinds[] = {
    {.method = "export.guest",
     .lane = TASK_LANE_BULK,
     .lets_power = TRUE,
     .grace = BACKUP_GRACE_SECONDS,
     .check = check_ova_export_allowed,
     .run = export_guest_as_ova,
     .recover = recover_interrupted_ova_export},
    {.method = NULL},
};
