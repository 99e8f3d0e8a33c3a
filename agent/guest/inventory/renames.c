#include "agent/guest/inventory/renames.h"

#include "agent/core/worker.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "backend/base/each.h"

enum { LOOK_DEADLINE = 5000 /* ms */ };

typedef struct {
    GuestTable *table;
    GuestRenameTarget get_new_path;
    void (*done)(gpointer user);
    gpointer user;
} Recovery;

static gboolean renames_local_container(const Recovery *recovery, const TaskInfo *task)
{
    const GuestDocuments *documents = recovery->table->documents;
    const int number = guest_number_in_id(task->object);
    g_autofree char *path = recovery->get_new_path(task);
    if (!path || !guest_vmid_claim_find(documents, number))
        return FALSE;

    /* The task may be that of an earlier guest with this number. */
    g_autoptr(json_t) record = guest_documents_read_by_number(documents, number);
    return task->created >= wire_get_number(record, "created", 0);
}

static gboolean is_completed_migration(const TaskInfo *task)
{
    const WireMethod *method = wire_method_find(task->method);
    if (!method || task->state != TASK_DONE)
        return FALSE;
    return method->sends || method->receives;
}

/* Returns TaskInfo, newest first. A migration writes the guest's path to the store, which
 * outdates the renames before it. */
static GPtrArray *list_renames(const Recovery *recovery)
{
    const TaskEngine *engine = task_manager_get_engine(recovery->table->agent->tasks);
    g_autoptr(GPtrArray) tasks = task_engine_list(engine, G_MAXUINT);
    g_autoptr(GHashTable) migrated = g_hash_table_new(g_str_hash, g_str_equal);

    GPtrArray *renames = g_ptr_array_new();
    PTR_EACH (TaskInfo, task, tasks) {
        if (g_hash_table_contains(migrated, task->object))
            continue;
        if (is_completed_migration(task))
            g_hash_table_add(migrated, task->object);
        else if (renames_local_container(recovery, task))
            g_ptr_array_add(renames, task);
    }
    return renames;
}

/* ---- moving the numbers ---- */

/* A guest's number is still at an earlier path than the result of its last rename. */
typedef struct {
    GuestVmidClaim *owner;
    char *path;
    GPtrArray *former; /* the earlier paths, borrowed from the tasks */
} Move;

static void move_free(gpointer data)
{
    Move *move = data;
    g_ptr_array_unref(move->former);
    g_free(move->path);
    g_free(move);
}

/* An interrupted task counts as failed even if its recovery has completed the rename. */
static gboolean has_had_no_effect(const TaskInfo *task, const json_t *missing)
{
    if (!task_info_has_ended(task) || task->state == TASK_DONE)
        return FALSE;
    return !json_object_get(missing, task->native);
}

/* Adds the guest's move, if it needs one. moves: new path -> Move. */
static void plan_move(const Recovery *recovery, const GPtrArray *renames, const char *id,
                      const json_t *missing, GHashTable *moves)
{
    g_autoptr(GPtrArray) former = g_ptr_array_new();
    const TaskInfo *last = NULL;
    PTR_EACH (const TaskInfo, task, renames) {
        if (!g_str_equal(task->object, id) || has_had_no_effect(task, missing))
            continue;
        if (!last)
            last = task;
        g_ptr_array_add(former, task->native);
    }

    /* An unfinished task has announced its rename again: see guest_table_expect_rename(). */
    if (!last || !task_info_has_ended(last))
        return;

    GuestVmidClaim *owner =
        guest_vmid_claim_find(recovery->table->documents, guest_number_in_id(id));
    if (!g_ptr_array_find_with_equal_func(former, owner->native, g_str_equal, NULL))
        return;

    g_autofree char *path = recovery->get_new_path(last);
    if (g_str_equal(path, owner->native))
        return;
    if (json_object_get(missing, path) || g_hash_table_contains(moves, path))
        return;

    Move *move = g_new(Move, 1);
    *move = (Move){owner, g_steal_pointer(&path), g_steal_pointer(&former)};
    g_hash_table_insert(moves, move->path, move);
}

static gboolean is_move_of(gpointer path, gpointer move, gpointer owner)
{
    return ((const Move *)move)->owner == owner;
}

/* Returns a move to the path of a container that stays there, or NULL. */
static const Move *find_blocked_move(const GuestDocuments *documents, GHashTable *moves)
{
    HASH_EACH (const Move, move, moves) {
        GuestVmidClaim *holder = g_hash_table_lookup(documents->by_native, move->path);
        if (holder && !g_hash_table_find(moves, is_move_of, holder))
            return move;
    }
    return NULL;
}

static void apply_moves(GuestDocuments *documents, GHashTable *moves)
{
    const Move *blocked;
    while ((blocked = find_blocked_move(documents, moves)))
        g_hash_table_remove(moves, blocked->path);

    /* All leave before any arrives, since containers may have swapped their names. */
    HASH_EACH (const Move, move, moves)
        g_hash_table_remove(documents->by_native, move->owner->native);

    HASH_EACH (const Move, move, moves) {
        /* A record with any of these paths may still arrive from the other nodes. */
        PTR_EACH (const char, native, move->former)
            g_ptr_array_add(move->owner->former_natives, g_strdup(native));

        g_autofree char *name = g_path_get_basename(move->path);
        guest_vmid_claim_set_uuid_or_path(documents, move->owner, move->path, name);
        guest_documents_schedule_flush(documents);
    }
}

/* ---- looking at the paths ---- */

/* Returns an object whose keys are the paths that do not exist. */
static gpointer find_missing_paths(gpointer paths, GError **error)
{
    json_t *missing = json_object();
    JSON_EACH (path, paths)
        if (!g_file_test(json_string_value(path), G_FILE_TEST_EXISTS))
            wire_set_boolean(missing, json_string_value(path), TRUE);
    return missing;
}

static void on_paths_checked(gpointer result, const GError *error, gpointer user)
{
    g_autofree Recovery *recovery = user;
    g_autoptr(json_t) missing = result;
    if (error)
        g_warning("cannot look for renamed containers, so their tasks' results are trusted: %s",
                  error->message);

    g_autoptr(GPtrArray) renames = list_renames(recovery);
    g_autoptr(GHashTable) moves =
        g_hash_table_new_full(g_str_hash, g_str_equal, NULL, move_free);
    PTR_EACH (const TaskInfo, task, renames)
        plan_move(recovery, renames, task->object, missing, moves);

    apply_moves(recovery->table->documents, moves);
    recovery->done(recovery->user);
}

void guest_renames_recover(GuestTable *table, GuestRenameTarget get_new_path,
                           void (*done)(gpointer user), gpointer user)
{
    const Recovery recovery = {table, get_new_path, done, user};
    g_autoptr(GPtrArray) renames = list_renames(&recovery);
    if (renames->len == 0) {
        done(user);
        return;
    }

    json_t *paths = json_array();
    PTR_EACH (const TaskInfo, task, renames) {
        g_autofree char *path = get_new_path(task);
        wire_array_add(paths, task->native);
        wire_array_add(paths, path);
    }
    worker_submit_json_in_out(table->agent->workers, "renames", LOOK_DEADLINE,
                              find_missing_paths, paths, on_paths_checked,
                              g_memdup2(&recovery, sizeof recovery));
}
