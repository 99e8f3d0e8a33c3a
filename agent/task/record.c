#include "agent/task/engine_private.h"
#include "backend/base/directory.h"
#include "backend/base/source.h"
#include "backend/storage/tree/tree.h"

#define TRIM_INTERVAL_S (24 * 3600)
#define LOAD_RETRY_S    5

G_DEFINE_AUTOPTR_CLEANUP_FUNC(TaskEngine, task_engine_unref)

/* Retention: deletes old rows first, then the task directories that have no row. */

static void remove_orphaned_directories(TaskIo *work)
{
    int tasks = task_io_open_parent_directory(work->engine, NULL, NULL);
    if (tasks < 0)
        return;

    g_autoptr(GPtrArray) names = directory_list(work->engine->directory, NULL);
    PTR_EACH (const char, id, names) {
        if (!task_id_is_valid(id) || g_hash_table_contains(work->ids, id))
            continue;
        /* Skip a task created after the ids were read: it is not orphaned. */
        if ((guint64)task_id_time(id) > work->offset)
            continue;

        g_auto(TaskSavedState) on_disk;
        task_files_read_state(tasks, id, &on_disk);
        g_autofree char *path = g_build_filename(work->engine->directory, id, NULL);
        if (on_disk.life != TASK_LIFE_ALIVE)
            (void)dir_tree_remove(path, NULL);
    }
}

static void on_task_ids_read(GHashTable *ids, const GError *error, gpointer data)
{
    g_autoptr(TaskEngine) engine = data;
    if (!ids || engine->closed)
        return;
    for (GTreeNode *node = g_tree_node_first(engine->tasks); node;
         node = g_tree_node_next(node))
        g_hash_table_add(ids, g_strdup(g_tree_node_key(node)));
    task_io_enqueue(engine, NULL,
                    (TaskIo){.run = remove_orphaned_directories,
                             .ids = g_hash_table_ref(ids),
                             .offset = (guint64)engine->last_time});
}

static gboolean prune_old_task_records(gpointer data)
{
    TaskEngine *engine = data;
    local_db_delete_old_records(engine->local, engine->keep_days, NULL, NULL);
    local_task_list_ids(engine->local, on_task_ids_read, task_engine_ref(engine));
    return G_SOURCE_CONTINUE;
}

static gboolean retry_loading_task_records(gpointer data)
{
    TaskEngine *engine = data;
    g_clear_pointer(&engine->load_source, g_source_unref);
    task_records_load_from_database(engine);
    return G_SOURCE_REMOVE;
}

/* Adds a task loaded from the database. An unfinished one is queued again or finalized. */
static void add_task_from_database(TaskEngine *engine, const TaskInfo *record)
{
    gboolean ended = task_info_has_ended(record) && !record->unrecovered;
    gint64 time = task_id_is_valid(record->id) ? task_id_time(record->id) : 0;
    engine->last_time = MAX(engine->last_time, time);

    Task *task = task_engine_add_task(engine, task_info_copy(record),
                                      ended ? PHASE_ENDED : PHASE_SETTLING);
    if (ended)
        return;

    if (!record->unrecovered)
        g_clear_pointer(&task->info->error, g_free);
    if (record->state == TASK_QUEUED && g_str_equal(record->boot, engine->boot)) {
        queue_add_task(task);
    } else {
        queue_acquire_slot(task);
        task_monitor_begin_finalizing_task(task);
    }
}

static void on_tasks_loaded(GPtrArray *tasks, const GError *error, gpointer data)
{
    g_autoptr(TaskEngine) engine = data;
    if (engine->closed)
        return;

    PTR_EACH (const TaskInfo, record, tasks)
        add_task_from_database(engine, record);
    engine->is_loaded = tasks != NULL;
    if (engine->events.loaded)
        engine->events.loaded(error, engine->user);

    if (tasks) {
        engine->trim_source =
            gsource_attach_with_callback(g_timeout_source_new_seconds(TRIM_INTERVAL_S),
                                         engine->context, prune_old_task_records, engine);
        (void)prune_old_task_records(engine);
        queue_start_ready_tasks(engine);
    } else {
        engine->load_source =
            gsource_attach_with_callback(g_timeout_source_new_seconds(LOAD_RETRY_S),
                                         engine->context, retry_loading_task_records, engine);
    }
}

void task_records_load_from_database(TaskEngine *engine)
{
    local_task_load_open_and_recent(engine->local, TASK_KEPT_IN_MEMORY, on_tasks_loaded,
                                    task_engine_ref(engine));
}
