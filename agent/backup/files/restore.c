/* The tasks backup.restore_file and undo.file.
 *
 * The backup's version is unpacked in a draft directory beside its place. Then it takes that
 * place, and what was there gets another name. So nothing of the guest is ever overwritten or
 * deleted, and an undo is the same swap. */
#include "agent/backup/files/appliance.h"
#include "agent/backup/recovery/trust.h"
#include "agent/backup/tasks.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/task/config.h"
#include "backend/base/error.h"
#include "backend/import/browse/present.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/undo.h"

#include <string.h>

enum { KEPT_NAME_MAX = 200 /* bytes before the suffix */ };

/* The paths of a Swap, escaped, and the inode of the incoming file if that is known. */
#define SWAP_JOURNAL(X)                                                                        \
    X(TEXT, path) X(STRING, aside) X(STRING, draft) X(STRING, incoming) X(INTEGER, inode)
WIRE_STRUCT(SwapJournal, swap_journal, SWAP_JOURNAL)

/* The paths are raw bytes. */
typedef struct {
    const Job *job;
    GuestSettings settings;
    GuestFiles *guest;
    char *path;
    char *aside;    /* where the file at the path goes; NULL if there is none */
    char *draft;    /* NULL in an undo */
    char *incoming; /* the file that gets the path; may be NULL in an undo */
} Swap;

static void swap_clear(Swap *swap)
{
    g_clear_pointer(&swap->guest, guest_files_close);
    g_free(swap->path);
    g_free(swap->aside);
    g_free(swap->draft);
    g_free(swap->incoming);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Swap, swap_clear)

/* ---- paths ---- */

/* Both accept NULL. */
static char *to_bytes(const char *text)
{
    return text ? backup_browser_unescape_path(text) : NULL;
}

static char *to_text(const char *bytes)
{
    return bytes ? backup_browser_escape_name(bytes) : NULL;
}

/* The tilde makes cron, apt, sudo and others ignore it in their directories. */
static char *name_kept_file(const char *path, const char *word, int attempt)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_utc();
    g_autoptr(GDateTime) when = g_date_time_add_seconds(now, attempt);
    g_autofree char *stamp = g_date_time_format(when, "%Y%m%dT%H%M%SZ");

    const char *name = strrchr(path, '/') + 1;
    const char *end = name + strnlen(name, KEPT_NAME_MAX);
    if (*end && g_utf8_validate(name, -1, NULL))
        end = g_utf8_prev_char(end + 1);
    return g_strdup_printf("%.*s.%s-%s~", (int)(end - path), path, word, stamp);
}

static gboolean look_for(const Swap *swap, const char *path, gboolean *exists, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) row = backup_browser_stat(&swap->guest->browser, path, NULL, &failure);
    if (!row && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);

    *exists = row != NULL;
    return TRUE;
}

/* ---- the swap ---- */

static gboolean open_guest(Swap *swap, const TaskRequest *request, const char *path,
                           GError **error)
{
    swap->path = to_bytes(path);
    swap->settings = guest_task_settings_read(request->settings);
    swap->guest = guest_files_open(guest_driver_for_guest_id(request->object), &swap->settings,
                                   request->native, error);
    return swap->guest != NULL;
}

/* word: says in the kept file's name what it is. */
static gboolean prepare_swap(Swap *swap, const char *word, GError **error)
{
    enum { ATTEMPTS = 20 };
    if (!swap->guest->ops->check_replaceable(swap->guest, swap->path, error))
        return FALSE;

    gboolean is_taken = FALSE;
    if (!look_for(swap, swap->path, &is_taken, error))
        return FALSE;

    for (int attempt = 0; is_taken && attempt < ATTEMPTS; attempt++) {
        text_replace_owned(&swap->aside, name_kept_file(swap->path, word, attempt));
        if (!look_for(swap, swap->aside, &is_taken, error))
            return FALSE;
    }

    g_autofree char *path = to_text(swap->path), *aside = to_text(swap->aside);
    if (aside)
        job_plan_step(swap->job, "keep the present %s as %s", path, aside);
    return TRUE;
}

static gint64 get_inode(const Swap *swap, const char *path)
{
    GuestFiles *guest = swap->guest;
    return path && guest->ops->get_inode ? (gint64)guest->ops->get_inode(guest, path) : 0;
}

static gboolean save_journal(const Swap *swap, GError **error)
{
    g_autofree char *path = to_text(swap->path), *aside = to_text(swap->aside);
    g_autofree char *draft = to_text(swap->draft), *incoming = to_text(swap->incoming);
    g_autoptr(json_t) journal = swap_journal_json(
        &(SwapJournal){path, aside, draft, incoming, get_inode(swap, swap->incoming)});
    return job_save_journal(swap->job, journal, error);
}

static gboolean swap_files(const Swap *swap, GError **error)
{
    if (!save_journal(swap, error))
        return FALSE;

    GuestFiles *guest = swap->guest;
    if (swap->aside && swap->incoming)
        return guest->ops->replace(guest, swap->incoming, swap->path, swap->aside, error);
    if (swap->aside)
        return guest->ops->move(guest, swap->path, swap->aside, error);
    return !swap->incoming || guest->ops->move(guest, swap->incoming, swap->path, error);
}

static json_t *build_result(const Swap *swap)
{
    g_autofree char *path = to_text(swap->path), *aside = to_text(swap->aside);
    json_t *back = undo_file_params_json(&(UndoFileParams){.path = path, .kept = aside});
    json_t *result = json_pack("{s:s*,s:{s:s,s:o}}", "kept", aside, "undo", "method",
                               "undo.file", "params", back);
    if (aside)
        json_object_set_new(
            result, "remarks",
            json_pack("[o]", json_sprintf("what was there is kept as %s", aside)));
    return result;
}

/* A swap may have stopped with the incoming file aside, or with the path missing. The guest may
 * have created that again. */
static gboolean recover_swap(const TaskRequest *request, const json_t *note, const Job *job,
                             char **outcome, GError **error)
{
    const SwapJournal journal = swap_journal(note);
    g_auto(Swap)
        swap = {job, .aside = to_bytes(journal.aside), .draft = to_bytes(journal.draft),
                .incoming = to_bytes(journal.incoming)};
    if (!open_guest(&swap, request, journal.path, error))
        return FALSE;

    GuestFiles *guest = swap.guest;
    const gboolean is_halfway = journal.inode && journal.inode == get_inode(&swap, swap.aside);
    if (is_halfway && !guest->ops->move(guest, swap.aside, swap.incoming, error))
        return FALSE;

    gboolean has_path = FALSE, has_aside = FALSE, has_incoming = FALSE;
    if (!look_for(&swap, swap.path, &has_path, error))
        return FALSE;
    if (swap.aside && !look_for(&swap, swap.aside, &has_aside, error))
        return FALSE;
    if (swap.incoming && !look_for(&swap, swap.incoming, &has_incoming, error))
        return FALSE;

    if (has_aside && !has_path && !guest->ops->move(guest, swap.aside, swap.path, error))
        return FALSE;
    if (swap.draft && !guest->ops->remove(guest, swap.draft, error))
        return FALSE;

    if (has_aside && has_path)
        *outcome = g_strdup_printf("%s was %s; what was there is kept as %s", journal.path,
                                   has_incoming ? "not put back" : "replaced", journal.aside);
    else if (has_path && !swap.aside)
        *outcome = g_strdup_printf(has_incoming ? "%s was not put back" : "%s is there now",
                                   journal.path);
    else
        *outcome = g_strdup_printf("%s is as it was", journal.path);
    return TRUE;
}

/* ---- backup.restore_file ---- */

static BackupBrowser *open_backup(const TaskRequest *request, OpenedBackup *opened,
                                  const Job *job, GError **error)
{
    const BackupRestoreFileParams params = backup_restore_file_params(request->params);
    const TaskConfig config = task_config(request->settings);
    const FilesWork work = {.params = request->params,
                            .catalog = config.storages,
                            .node = config.node,
                            .state = config.state};
    if (!files_open_backup_for_browsing(opened, &work, error))
        return NULL;

    const RestoreSource *source = opened->source;
    if (!params.trust &&
        !backup_trust_check_signature(opened->store, params.backup, source->is_signed, error))
        return NULL;
    if (guest_driver_of(source->spec->kind)->volume_format == STORAGE_TREE)
        return backup_browser_open_container(source, NULL, error);
    return libguestfs_helper_open_browser(&work, opened->store->label, job);
}

/* A missing directory gets the mode and owner that it has in the backup, through any link. */
static gboolean make_directory_like_backup(const Swap *swap, BackupBrowser *backup,
                                           const char *path, GError **error)
{
    g_autofree char *followed = g_strconcat(path, "/.", NULL);
    g_autoptr(json_t) row = backup_browser_stat(backup, followed, NULL, error);
    if (!row)
        return FALSE;

    const BackupFileItem saved = backup_file_item(row);
    const BackupFile like = {.mode =
                                 (mode_t)g_ascii_strtoull(WIRE_OR(saved, mode, "755"), NULL, 8),
                             .uid = (guint32)saved.uid,
                             .gid = (guint32)saved.gid};
    return swap->guest->ops->make_directory(swap->guest, path, &like, error);
}

/* In a dry run, it only names them. */
static gboolean make_parents(const Swap *swap, BackupBrowser *backup, const char *path,
                             GError **error)
{
    g_autofree char *parent = g_path_get_dirname(path);
    gboolean exists = g_str_equal(parent, "/");
    if (!exists && !look_for(swap, parent, &exists, error))
        return FALSE;
    if (exists)
        return TRUE;

    if (!make_parents(swap, backup, parent, error))
        return FALSE;

    g_autofree char *text = to_text(parent);
    job_plan_step(swap->job, "create the directory %s", text);
    return job_is_dry_run(swap->job) || make_directory_like_backup(swap, backup, parent, error);
}

/* The archive of a directory has that as its root. */
static gboolean put_back(const Swap *swap, BackupBrowser *backup, gboolean is_directory,
                         GError **error)
{
    static const BackupFile roots_own = {.mode = 0700};
    GuestFiles *guest = swap->guest;
    if (!guest->ops->make_directory(guest, swap->draft, &roots_own, error))
        return FALSE;

    const char *item = swap->incoming;
    if (is_directory && !guest->ops->make_directory(guest, item, &roots_own, error))
        return FALSE;

    job_report_progress(swap->job, -1, "copying");
    if (!guest->ops->unpack(guest, is_directory ? item : swap->draft, backup, swap->path,
                            swap->job, error))
        return FALSE;

    gboolean is_unpacked = FALSE;
    if (!look_for(swap, item, &is_unpacked, error))
        return FALSE;
    if (!is_unpacked)
        return backup_browser_fail_at_path(error, WIRE_ERROR_FAILED, swap->path,
                                           "was not unpacked in the guest");

    if (!job_may_continue(swap->job, error))
        return FALSE;
    if (!swap_files(swap, error))
        return FALSE;
    return guest->ops->remove(guest, swap->draft, error);
}

static gboolean run_restore(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    const BackupRestoreFileParams params = backup_restore_file_params(request->params);
    g_auto(Swap) swap = {job};
    if (!open_guest(&swap, request, params.path, error))
        return FALSE;
    if (!prepare_swap(&swap, "before", error))
        return FALSE;

    job_report_progress(job, -1, "opening the backup");
    g_auto(OpenedBackup) opened = {0};
    g_autoptr(BackupBrowser) backup = open_backup(request, &opened, job, error);
    if (!backup)
        return FALSE;

    g_autoptr(json_t) row = backup_browser_stat(backup, swap.path, job, error);
    if (!row)
        return FALSE;

    const BackupFileItem saved = backup_file_item(row);
    if (g_str_equal(saved.type, "socket"))
        return backup_browser_fail_at_path(error, WIRE_ERROR_STATE, swap.path,
                                           "is a socket, which its program creates");
    if (!make_parents(&swap, backup, swap.path, error))
        return FALSE;

    job_plan_step(job, "put the %s %s back from %s, with mode %s and owner %u:%u", saved.type,
                  params.path, params.backup, saved.mode, (guint)saved.uid, (guint)saved.gid);
    g_autofree char *parent = g_path_get_dirname(swap.path);
    g_autofree char *name = g_strconcat(".gantry-restore-", request->id, NULL);
    swap.draft = g_build_filename(parent, name, NULL);
    swap.incoming = g_build_filename(swap.draft, BROWSER_TAR_MEMBER, NULL);
    if (!save_journal(&swap, error))
        return FALSE;

    if (!put_back(&swap, backup, g_str_equal(saved.type, "directory"), error))
        return FALSE;
    if (!job_save_journal(job, NULL, error))
        return FALSE;

    *result = build_result(&swap);
    return TRUE;
}

/* ---- undo.file ---- */

static gboolean run_undo(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error)
{
    const UndoFileParams params = undo_file_params(request->params);
    g_auto(Swap) swap = {job};
    if (!open_guest(&swap, request, params.path, error))
        return FALSE;
    if (!prepare_swap(&swap, "undone", error))
        return FALSE;

    swap.incoming = to_bytes(params.kept);
    const char *kept = swap.incoming;
    gboolean is_kept = FALSE;
    if (kept && !look_for(&swap, kept, &is_kept, error))
        return FALSE;
    if (kept && !is_kept)
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "kept",
                               "%s can't be brought back: it is no longer in the guest",
                               params.kept);

    if (kept)
        job_plan_step(job, "rename %s to %s", params.kept, params.path);
    if (!swap_files(&swap, error))
        return FALSE;
    if (!job_save_journal(job, NULL, error))
        return FALSE;

    *result = build_result(&swap);
    return TRUE;
}

/* ---- in the agent ---- */

/* Makes the parameter canonical. */
static gboolean check_path(TaskStart *start, const char *parameter, const char *path,
                           GError **error)
{
    if (*path != '/')
        return wire_fail_field(error, WIRE_ERROR_PARAMS, parameter,
                               "%s is no path in the guest: give one that begins with /", path);

    g_autofree char *canonical = g_canonicalize_filename(path + strspn(path, "/"), "/");
    if (g_str_equal(canonical, "/"))
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, parameter,
            "/ is the whole guest: restore that with 'gantry backup restore'");

    wire_set_string(start->params, parameter, canonical);
    return TRUE;
}

static gboolean check_swap(TaskStart *start, GError **error)
{
    /* The parameters of undo.file include the paths of both methods. */
    const UndoFileParams params = undo_file_params(start->request->params);
    if (!check_path(start, "path", params.path, error))
        return FALSE;

    if (params.kept && !check_path(start, "kept", params.kept, error))
        return FALSE;

    const Guest *guest = guest_of_task(start);
    if (guest->template)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s is a template, whose files never change: use a clone of it",
                         guest->summary->name);
    return files_check_guest_reachable(guest, error);
}

/* One file is wanted at once, so neither waits in the lane of the night's backups. */
const TaskKind backup_restore_file_task_kinds[] = {
    {.method = "backup.restore_file",
     .lane = TASK_LANE_PATIENT,
     .has_dry_run = TRUE,
     .check = check_swap,
     .run = run_restore,
     .recover = recover_swap,
     .history = TASK_HISTORY_FILES},
    {.method = "undo.file",
     .lane = TASK_LANE_PATIENT,
     .has_dry_run = TRUE,
     .check = check_swap,
     .run = run_undo,
     .recover = recover_swap,
     .history = TASK_HISTORY_FILES},
    {.method = NULL},
};
