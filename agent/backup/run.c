/* The tasks backup.run and backup.thaw. */
#include "agent/backup/place.h"
#include "agent/backup/settings.h"
#include "agent/backup/tasks.h"
#include "agent/guest/tasks.h"
#include "agent/task/ask.h"
#include "agent/task/start.h"
#include "backend/backup/name.h"
#include "backend/guest/backup.h"
#include "backend/guest/driver.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>
#include <sys/resource.h>

/* Guests come first: what hashes and compresses takes what they leave. */
enum { NICENESS = 15 };
enum { FULL_DAYS = 30, FREEZE_SECONDS = 60, DAY_S = 86400 };

static const GuestSaver *saver_of(const char *object)
{
    const GuestDriver *driver = guest_driver_of_id(object);
    return driver ? driver->saver : NULL;
}

/* The gaps are those of Proxmox's notes-template. */
static json_t *fill_in(const TaskRequest *request, const char *notes)
{
    g_autoptr(GString) text = g_string_new(notes);
    g_autofree char *number = g_path_get_basename(request->object);
    (void)g_string_replace(text, "{{vmid}}", number, 0);
    (void)g_string_replace(text, "{{node}}", wire_get_string(request->settings, "node", ""), 0);
    (void)g_string_replace(text, "{{guestname}}", request->name, 0);
    return wire_string(text->str);
}

/* Backups in chunks of different sizes share nothing, so the size stays until somebody names
 * one. */
static guint chunk_size_of(const TaskRequest *request, const Backup *before)
{
    const char *named = wire_get_string(request->params, "chunk_size", "");
    gboolean small = *named ? g_str_equal(named, "1M")
                            : before && wire_get_integer(backup_words(before->manifest),
                                                         "chunk_size", 0) == CHUNK_SIZE_SMALL;
    return small ? CHUNK_SIZE_SMALL : CHUNK_SIZE;
}

/* A number of the request; 0 and none mean the default. */
static gint64 option(const TaskRequest *request, const char *name, gint64 otherwise)
{
    gint64 value = wire_get_integer(request->params, name, 0);
    return value > 0 ? value : otherwise;
}

/* Reading everything now and then ends any error that later backups would inherit. "full" in a
 * manifest is when its guest was last read whole. */
static void decide_full(const TaskRequest *request, GuestBackup *backup)
{
    gint64 now = g_get_real_time() / G_USEC_PER_SEC,
           days = option(request, "full_days", FULL_DAYS);
    gint64 last = backup->before
                      ? wire_get_integer(backup_words(backup->before->manifest), "full", 0)
                      : 0;
    /* An hour early, so that a daily job does not miss its day by seconds. */
    gboolean due = last <= now - days * DAY_S + 3600;
    backup->full = due || wire_get_boolean(request->params, "full", FALSE);
    if (due && backup->before)
        job_log(backup->job, "everything is read, as it is every %d days", (int)days);
    json_object_set_new(backup->words, "full", json_integer(backup->full ? now : last));
}

static void thaw_later(const GuestBackup *backup)
{
    const TaskRequest *request = backup->user;
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) begun =
        task_ask(request, "backup.thaw", json_pack("{s:s}", "of", request->object), &failure);
    if (begun)
        job_log(backup->job, "task %s thaws the guest as soon as its agent answers",
                wire_get_string(begun, "task", "?"));
    else
        job_warn(backup->job, "the guest may stay frozen (%s): run 'gantry backup thaw %s'",
                 failure->message, request->name);
}

static void warn_of_future(const Datastore *store, const char *group, const Job *job)
{
    g_autoptr(GPtrArray) all = backup_list(store, group, NULL);
    const Backup *newest = all && all->len ? all->pdata[0] : NULL;
    if (newest && newest->future)
        job_warn(job,
                 "the backup %s is dated in the future, and retention ignores it: check this "
                 "node's clock, and delete that backup if the clock is right",
                 newest->name);
}

static gboolean save(const TaskRequest *request, const GuestSaver *saver, GuestBackup *backup,
                     GError **error)
{
    GuestSettings settings;
    json_t *document = json_object_get(request->params, "document");
    g_autofree char *text = json_dumps(document ? document : json_null(), JSON_ENCODE_ANY);
    const char *notes = wire_get_string(request->params, "notes", NULL);
    json_object_set_new(backup->words, "name", wire_string(request->name));
    json_object_set_new(backup->words, "native", wire_string(request->native));
    json_object_set_new(backup->words, "node",
                        wire_string(wire_get_string(request->settings, "node", "")));
    json_object_set_new(backup->words, "chunk_size", json_integer(backup->chunk_size));
    if (backup_task_job(request))
        json_object_set_new(backup->words, "job", wire_string(backup_task_job(request)));
    decide_full(request, backup);
    if (notes)
        json_object_set_new(backup->words, "notes", fill_in(request, notes));
    g_autoptr(GPtrArray) paths = guest_task_settings_read(request->settings, &settings);
    return backup_writer_add_blob(backup->writer, "guest.json.blob", text, strlen(text),
                                  error) &&
           backup_settings_save(request, backup->writer, backup->job, error) &&
           saver->save(&settings, request->native, backup, error);
}

static gboolean save_to(const TaskRequest *request, const GuestSaver *saver, Datastore *store,
                        const Job *job, json_t **result, GError **error)
{
    g_autofree char *group = backup_task_group(request, request->object);
    if (!backup_group_is_good(group))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "namespace",
            "a namespace is as berlin or berlin/test: letters, digits, '_', '.' and '-'");
    g_autoptr(Backup) before = backup_find_last(store, group);
    g_autoptr(BackupWriter) writer = backup_writer_new(store, group, "root@pam", error);
    if (!writer)
        return FALSE;
    g_autoptr(Packer) packer = packer_new(store, 0);
    g_autoptr(json_t) words = json_object();
    g_autoptr(json_t) note = json_pack("{s:s,s:s}", "store", datastore_path(store), "backup",
                                       backup_writer_name(writer));
    GuestBackup backup = {.store = store,
                          .writer = writer,
                          .packer = packer,
                          .before = before,
                          .chunk_size = chunk_size_of(request, before),
                          .scratch = wire_get_string(request->settings, "state", "/var/tmp"),
                          .freeze_seconds =
                              wire_get_boolean(request->params, "no_freeze", FALSE)
                                  ? 0
                                  : (guint)option(request, "freeze_timeout", FREEZE_SECONDS),
                          .thaw_later = thaw_later,
                          .user = request,
                          .job = job,
                          .note = note,
                          .words = words};
    job_log(job, "backup %s in %s", backup_writer_name(writer), datastore_path(store));
    warn_of_future(store, group, job);
    if (!save(request, saver, &backup, error))
        return FALSE;
    PackerFigures figures = packer_figures(packer);
    *result = json_pack("{s:s,s:I,s:I,s:I}", "backup", backup_writer_name(writer), "size",
                        (json_int_t)backup.size, "read", (json_int_t)backup.read, "stored",
                        (json_int_t)figures.stored);
    g_autofree char *size = g_format_size_full(backup.size, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *read = g_format_size_full(backup.read, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *stored = g_format_size_full(figures.stored, G_FORMAT_SIZE_IEC_UNITS);
    job_log(job, "done: %s, of which %s were read; %s are new in the store", size, read,
            stored);
    json_object_set_new(
        *result, "remarks",
        json_pack("[o,o]",
                  json_sprintf("%s is saved as %s", request->name, backup_writer_name(writer)),
                  json_sprintf("%s of %s are new in %s", stored, size, datastore_path(store))));
    return TRUE;
}

static gboolean run(const TaskRequest *request, const Job *job, json_t **result, GError **error)
{
    (void)setpriority(PRIO_PROCESS, 0, NICENESS);
    const GuestSaver *saver = saver_of(request->object);
    g_autoptr(Datastore) store = backup_task_open(request, TRUE, NULL, error);
    return store && datastore_lock(store, DATASTORE_SHARED, TRUE, job, error) &&
           datastore_has_room(store, CHUNK_SIZE, error) &&
           save_to(request, saver, store, job, result, error) &&
           (!wire_get_boolean(request->params, "protected", FALSE) ||
            backup_protect(store, wire_get_string(*result, "backup", ""), TRUE, error));
}

static gboolean recover(const TaskRequest *request, const json_t *note, const Job *job,
                        char **outcome, GError **error)
{
    GuestSettings settings;
    g_autoptr(GPtrArray) paths = guest_task_settings_read(request->settings, &settings);
    const GuestSaver *saver = saver_of(request->object);
    const char *name = wire_get_string(note, "backup", "");
    if (!saver->save_recover(&settings, request->native, note, job, error))
        return FALSE;
    g_autoptr(Datastore) store = datastore_open(wire_get_string(note, "store", ""), NULL);
    gboolean finished = store && !backup_discard(store, name);
    if (finished && wire_get_boolean(request->params, "protected", FALSE) &&
        !backup_protect(store, name, TRUE, error))
        return FALSE;
    *outcome = g_strdup(finished ? "the backup is good, and the guest goes on"
                                 : "the guest goes on as before; nothing of the backup is left "
                                   "but chunks, which the next clean-up removes");
    return TRUE;
}

static gboolean check(TaskStart *start, GError **error)
{
    if (!guest_answers(start->guest, error))
        return FALSE;
    /* Tags and notes are part of a backup. */
    json_object_set_new(start->params, "document",
                        guest_table_document(start->agent->guests, start->guest));
    return TRUE;
}

/* It locks nothing: the guest may be stopped or rebooted while this waits. */
static gboolean check_thaw(TaskStart *start, GError **error)
{
    const Guest *guest = guest_table_resolve(start->agent->guests,
                                             wire_get_string(start->params, "of", ""), error);
    if (!guest)
        return FALSE;
    if (!guest->driver->saver->thaw)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "of", "%s has no guest agent",
                               guest->id);
    json_object_set_new(start->params, "of", json_string(guest->id));
    task_start_set_object(start, "", guest->summary->name, guest->summary->native);
    return TRUE;
}

static gboolean run_thaw(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    GuestSettings settings;
    g_autoptr(GPtrArray) paths = guest_task_settings_read(request->settings, &settings);
    const GuestSaver *saver = saver_of(wire_get_string(request->params, "of", ""));
    return saver->thaw(&settings, request->native, job, error);
}

const TaskKind backup_run_task_kinds[] = {
    {.method = "backup.thaw", .lane = TASK_LANE_FREE, .check = check_thaw, .run = run_thaw},
    {.method = "backup.run",
     .lane = TASK_LANE_BULK,
     .lets_power = TRUE,
     .check = check,
     .run = run,
     .recover = recover},
    {.method = NULL},
};
