/* Methods about backups that are over in a moment. They read or change a storage, which may
 * hang, so a worker does each. */
#include "agent/agent.h"
#include "agent/backup/old.h"
#include "agent/backup/place.h"
#include "agent/backup/restore.h"
#include "agent/backup/settings.h"
#include "agent/guest/guests.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/task/start.h"
#include "backend/backup/backup.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

enum { DEADLINE = 60000 };

typedef json_t *(*Change)(Datastore *store, const json_t *params, GError **error);

typedef struct {
    Request *request;
    json_t *params, *storages;
    char *node, *state;
    Change change;
} Work;

static void work_free(gpointer data)
{
    Work *work = data;
    json_decref(work->params);
    json_decref(work->storages);
    g_free(work->node);
    g_free(work->state);
    g_free(work);
}

static void on_worked(gpointer result, const GError *error, gpointer user)
{
    request_finish(((const Work *)user)->request, result, error ? g_error_copy(error) : NULL);
}

static void submit(Request *request, WorkerFunction run, Change change, WorkerDone done)
{
    Work *work = g_new0(Work, 1);
    work->request = request;
    work->params = json_deep_copy(request->params);
    work->storages = storage_catalog(request->agent);
    work->node = g_strdup(request->agent->node);
    work->state = g_strdup(request->agent->config->state);
    work->change = change;
    g_autofree char *key =
        g_strdup_printf("backups %s", wire_get_string(request->params, "storage", ""));
    worker_submit(request->agent->workers, &(WorkerJob){.key = key,
                                                        .deadline = DEADLINE,
                                                        .run = run,
                                                        .data = work,
                                                        .free_data = work_free,
                                                        .free_result = wire_json_free,
                                                        .done = done,
                                                        .user = work});
}

static gpointer run_change(gpointer data, GError **error)
{
    const Work *work = data;
    g_autofree char *path = backup_place(
        work->storages, backup_place_named(work->storages, work->params), NULL, error);
    g_autoptr(Datastore) store = path ? datastore_open(path, error) : NULL;
    return store ? work->change(store, work->params, error) : NULL;
}

/* ---- the list ---- */

static json_t *entry_json(const Backup *backup, const char *storage)
{
    const json_t *unprotected = json_object_get(backup->manifest, "unprotected");
    const json_t *words = json_object_get(unprotected, "gantry");
    const json_t *check = json_object_get(unprotected, "verify_state");
    guint64 size = 0;
    size_t index;
    const json_t *file;
    json_array_foreach(json_object_get(backup->manifest, "files"), index, file)
    {
        size += (guint64)wire_get_integer(file, "size", 0);
    }
    const char *state = backup->manifest ? "good" : backup->problem ? "damaged" : "unfinished";
    if (g_strcmp0(wire_get_string(check, "state", NULL), "failed") == 0)
        state = "damaged";
    const char *notes =
        wire_get_string(words, "notes", wire_get_string(unprotected, "notes", NULL));
    return json_pack("{s:s,s:s,s:s,s:I,s:o,s:s,s:o,s:b,s:o,s:o,s:o}", "id", backup->name,
                     "guest", backup->group, "storage", storage, "time",
                     (json_int_t)backup->time, "name",
                     wire_string(wire_get_string(words, "name", NULL)), "state", state, "size",
                     json_integer((json_int_t)size), "protected", backup->kept, "checked",
                     wire_string(wire_get_string(check, "state", NULL)), "notes",
                     wire_string(notes), "problem",
                     wire_string(backup->future && !backup->problem ? "dated in the future"
                                                                    : backup->problem));
}

static gboolean list_storage(const Work *work, const char *storage, json_t *backups,
                             GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *path = backup_place(work->storages, storage, NULL, error);
    g_autoptr(Datastore) store = path ? datastore_open(path, &failure) : NULL;
    if (failure && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return TRUE; /* it has no backups yet */
    g_autoptr(GPtrArray) all = store ? backup_list(store, NULL, &failure) : NULL;
    if (failure)
        g_propagate_error(error, g_steal_pointer(&failure));
    for (guint i = 0; all && i < all->len; i++) {
        const Backup *backup = all->pdata[i];
        const char *of = wire_get_string(work->params, "of", NULL);
        if (!backup_is_of(backup, of) &&
            !(strchr(of, '/') && g_str_has_suffix(backup->group, of)))
            continue;
        json_t *row = entry_json(all->pdata[i], storage);
        json_object_set_new(
            row, "job",
            wire_string(wire_get_string(backup_words(backup->manifest), "job", NULL)));
        json_object_set_new(row, "node", json_string(work->node));
        json_array_append_new(backups, row);
    }
    return all != NULL;
}

/* Of one storage, or of all that are directories and online. */
static gpointer run_list(gpointer data, GError **error)
{
    const Work *work = data;
    const char *wanted = wire_get_string(work->params, "storage", NULL), *name;
    g_autoptr(json_t) backups = json_array();
    g_autoptr(GError) unread = NULL;
    json_t *storage;
    if (wanted && !list_storage(work, wanted, backups, error))
        return NULL;
    json_object_foreach(work->storages, name, storage)
    {
        g_autoptr(GError) failure = NULL;
        g_autofree char *path =
            wanted ? NULL : backup_place(work->storages, name, NULL, &failure);
        if (failure && !unread && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
            unread = g_steal_pointer(&failure);
        if (path && !list_storage(work, name, backups, error))
            return NULL;
    }
    /* Nobody shall believe that the backups are gone while their server is. */
    if (unread && json_array_size(backups) == 0) {
        g_propagate_prefixed_error(error, g_steal_pointer(&unread),
                                   "no backup was found, but not all storages could be read: ");
        return NULL;
    }
    gboolean none = json_array_size(backups) == 0 && !json_object_get(work->params, "of");
    return json_pack("{s:O,s:s*}", "backups", backups, "hint",
                     none ? "to see those on a disk or share, add the directory that contains "
                            "backup/: gantry storage add NAME dir --path PATH --content backup"
                          : NULL);
}

static void serve_list(Request *request)
{
    submit(request, run_list, NULL, on_worked);
}

/* ---- one ---- */

static json_t *delete_one(Datastore *store, const json_t *params, GError **error)
{
    return backup_delete(store, wire_get_string(params, "backup", ""), error) ? json_object()
                                                                              : NULL;
}

static void serve_delete(Request *request)
{
    submit(request, run_change, delete_one, on_worked);
}

static json_t *set_one(Datastore *store, const json_t *params, GError **error)
{
    const char *name = wire_get_string(params, "backup", "");
    const json_t *keep = json_object_get(params, "protected");
    const json_t *notes = json_object_get(params, "notes");
    if ((keep && !backup_protect(store, name, json_is_true(keep), error)) ||
        (notes && !backup_set(store, name, "notes", notes, error)))
        return NULL;
    return json_object();
}

static void serve_set(Request *request)
{
    submit(request, run_change, set_one, on_worked);
}

/* A list shows the backups of all nodes, and each node has storages of its own. */
static GError *say_where_to_look(const Request *request, const GError *error)
{
    g_autofree char *group = g_path_get_dirname(wire_get_string(request->params, "backup", ""));
    g_autofree char *number = g_path_get_basename(group), *node = NULL;
    g_free(guest_table_definition(request->agent->guests, number, &node));
    GError *told = NULL;
    if (node)
        wire_error_set(&told, WIRE_ERROR_NOT_FOUND,
                       "%s: %s; its guest is on %s, so try 'gantry -H %s backup restore'",
                       request->agent->node, error->message, node, node);
    else
        wire_error_set(
            &told, WIRE_ERROR_NOT_FOUND,
            "%s: %s; 'gantry backup ls' shows on which node each backup can be restored",
            request->agent->node, error->message);
    return told;
}

static void on_looked(gpointer result, const GError *error, gpointer user)
{
    Request *request = ((const Work *)user)->request;
    g_autoptr(json_t) saved = result;
    if (!error)
        backup_restore_begin(request, saved);
    else if (wire_error_code(error) == WIRE_ERROR_NOT_FOUND && !wire_error_field(error))
        request_fail(request, say_where_to_look(request, error));
    else
        on_worked(NULL, error, user);
}

/* A new guest needs a name before its task begins, and the backup knows it. */
static void serve_restore(Request *request)
{
    if (json_object_get(request->params, "over"))
        task_start_serve(request);
    else
        submit(request, run_change, backup_restore_look, on_looked);
}

static void on_settings_read(gpointer result, const GError *error, gpointer user)
{
    if (error)
        on_worked(NULL, error, user);
    else
        backup_settings_add(((const Work *)user)->request, result);
}

static gpointer run_read_settings(gpointer data, GError **error)
{
    const Work *work = data;
    g_autofree char *path = backup_place(
        work->storages, backup_place_named(work->storages, work->params), NULL, error);
    g_autoptr(Datastore) store = path ? datastore_open(path, error) : NULL;
    return store ? backup_settings_read(store, work->params, work->state, error) : NULL;
}

static void serve_restore_settings(Request *request)
{
    submit(request, run_read_settings, NULL, on_settings_read);
}

/* ---- pruning ---- */

static json_t *prune(Datastore *store, const json_t *params, GError **error)
{
    const PruneKeep keep = backup_keep_read(params, "");
    if (prune_keeps_all(&keep))
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "last",
            "say what to keep: last, hourly, daily, weekly, monthly, yearly");
    json_t *rows = backup_prune(store, &keep, wire_get_string(params, "of", NULL), NULL,
                                wire_get_boolean(params, "preview", FALSE), error);
    return rows ? json_pack("{s:o}", "backups", rows) : NULL;
}

static void serve_prune(Request *request)
{
    submit(request, run_change, prune, on_worked);
}

const HandlerRow handlers_backup[] = {
    {"backup.list", serve_list},
    {"backup.restore", serve_restore},
    {"backup.delete", serve_delete},
    {"backup.set", serve_set},
    {"backup.prune", serve_prune},
    {"backup.settings", backup_settings_serve},
    {"backup.restore_settings", serve_restore_settings},
    {NULL, NULL},
};
