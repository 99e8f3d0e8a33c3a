#include "agent/task/manager.h"

#include "agent/core/alarms.h"
#include "agent/core/events.h"
#include "agent/core/inventory.h"
#include "agent/task/holds.h"
#include "agent/task/unasked.h"
#include "backend/base/error.h"
#include "backend/store/store.h"
#include "backend/wire/action/action.h"
#include "backend/wire/params/results.h"
#include "backend/wire/quote.h"
#include "backend/wire/remedy.h"
#include "backend/wire/task_text.h"
#include "backend/wire/vocabulary.h"

struct TaskManager {
    Agent *agent;
    const TaskHooks *hooks;
    TaskEngine *engine;
    GPtrArray *waiters;  /* of Waiter */
    GHashTable *ending;  /* IDs of ended tasks whose end is reported after a guest refresh */
    GHashTable *earlier; /* ids of published tasks that ended before this agent started */
    guint trim, sweep;
    double began;                /* seconds since 1970 */
    void (*read)(gpointer user); /* see task_manager_start() */
    gpointer user;
};

typedef struct {
    TaskManager *manager;
    char *id;
    Request *request;
    guint deadline;
} Waiter;

enum { TRIM_EVERY = 3600, SWEEP_EVERY = 30, STORE_FLUSH_TIMEOUT = 20 }; /* seconds */

enum { EARLIER_SHOWN = 200 };

/* Parameters common to all tasks. */
#define TASK_COMMON(X) X(BOOLEAN, plan)
WIRE_STRUCT(TaskCommon, task_common, TASK_COMMON)

/* ---- waiting for a task to end ---- */

static void waiter_free(gpointer data)
{
    Waiter *waiter = data;
    g_clear_handle_id(&waiter->deadline, g_source_remove);
    if (waiter->request)
        request_refuse(waiter->request, WIRE_ERROR_CANCELLED, NULL, "the agent is stopping");
    g_free(waiter->id);
    g_free(waiter);
}

static gboolean on_wait_timeout(gpointer user)
{
    Waiter *waiter = user;
    request_refuse(g_steal_pointer(&waiter->request), WIRE_ERROR_TIMEOUT, NULL,
                   "task %s has not ended yet", waiter->id);
    waiter->deadline = 0;
    g_ptr_array_remove(waiter->manager->waiters, waiter);
    return G_SOURCE_REMOVE;
}

static gboolean works_on_guest(const TaskInfo *info)
{
    GuestKind kind;
    int number;
    return guest_id_parse(info->object, &kind, &number);
}

/* Returns the remedy for a task's error or warning, completed with the task's node and guest,
 * or NULL. It depends on the task alone: tasks are shown before the guests have been listed. */
static json_t *get_remedy(const TaskManager *manager, const TaskInfo *info)
{
    if (info->state != TASK_FAILED && info->state != TASK_DONE)
        return NULL;

    g_autoptr(json_t) stored = remedy_copy_from(info->result);
    const Remedy remedy = remedy_of(stored);
    const WireMethod *method = wire_method_find(WIRE_OR(remedy, method, ""));
    if (!method)
        return NULL;

    if (!remedy.node)
        wire_set_string(stored, "node", manager->agent->node);

    const WireParameter *guest = wire_parameter_find(method, "guest");
    const gboolean lacks_guest =
        guest && guest->required && !json_object_get(remedy.params, guest->name);
    if (lacks_guest && works_on_guest(info))
        wire_set_string(json_object_get(stored, "params"), guest->name, info->object);
    return g_steal_pointer(&stored);
}

json_t *task_manager_task_json(const TaskManager *manager, const TaskInfo *info, gboolean full)
{
    TaskInfo shown = *info;
    if (g_hash_table_contains(manager->ending, info->id)) {
        shown.state = TASK_RUNNING;
        shown.ended = 0;
        shown.error = shown.field = NULL;
        shown.result = NULL;
    }

    /* The remedy and the quote are stored in the result, but shown beside the error. */
    json_t *remedy = get_remedy(manager, &shown);
    const json_t *quote = quote_get(shown.result);
    g_autoptr(json_t) rest = NULL;
    if (remedy || quote) {
        rest = json_copy(shown.result);
        (void)json_object_del(rest, REMEDY_MEMBER);
        (void)json_object_del(rest, QUOTE_MEMBER);
        shown.result = json_object_size(rest) ? rest : NULL;
    }

    json_t *object = task_info_json(&shown, full);
    json_object_set_new(object, REMEDY_MEMBER, remedy ? remedy : json_null());
    quote_set(object, quote);
    wire_set_string(object, "node", manager->agent->node);
    return object;
}

static void answer_requests_awaiting_task(TaskManager *manager, const TaskInfo *info)
{
    for (guint i = manager->waiters->len; i > 0; i--) {
        Waiter *waiter = manager->waiters->pdata[i - 1];
        if (!g_str_equal(waiter->id, info->id))
            continue;
        request_reply_with_result(g_steal_pointer(&waiter->request),
                                  task_manager_task_json(manager, info, TRUE));
        g_ptr_array_remove_index(manager->waiters, i - 1);
    }
}

gboolean task_manager_has_ended(const TaskManager *manager, const TaskInfo *info)
{
    return task_info_has_ended(info) && !g_hash_table_contains(manager->ending, info->id);
}

void task_manager_wait(TaskManager *manager, const char *id, guint timeout, Request *request)
{
    const TaskInfo *info = task_engine_find_task_info(manager->engine, id);
    if (!info) {
        request_refuse(request, WIRE_ERROR_NOT_FOUND, "task", "there is no task %s", id);
        return;
    }
    if (task_manager_has_ended(manager, info)) {
        request_reply_with_result(request, task_manager_task_json(manager, info, TRUE));
        return;
    }

    Waiter *waiter = g_new(Waiter, 1);
    *waiter = (Waiter){manager, g_strdup(id), request};
    if (timeout)
        waiter->deadline = g_timeout_add_seconds(timeout, on_wait_timeout, waiter);
    g_ptr_array_add(manager->waiters, waiter);
}

/* ---- publishing task state ---- */

/* The agent retries a live restore until it works. */
static gboolean is_repeated_failure(const TaskManager *manager, const TaskInfo *info)
{
    if (info->state != TASK_FAILED || !g_str_equal(info->owner, "live restore"))
        return FALSE;

    g_autoptr(GPtrArray) newest_first = task_engine_list(manager->engine, G_MAXUINT);
    PTR_EACH (const TaskInfo, other, newest_first)
        if (other->created < info->created && g_str_equal(other->object, info->object) &&
            g_str_equal(other->method, info->method))
            return other->state == TASK_FAILED && other->code == info->code;
    return FALSE;
}

/* A dry run changes nothing, so it is left out of task lists. */
static gboolean is_dry_run(const TaskKind *kind, const TaskInfo *info)
{
    return (kind && kind->plans) || task_common(info->params).plan ||
           task_info_is_dry_run(info);
}

/* Whether this is an action whose only task has logged the same end. */
static gboolean repeats_only_child(const TaskInfo *info)
{
    const json_t *targets = action_result(info->result).targets;
    const TaskItem child = task_item(action_outcome(json_array_get(targets, 0)).task);
    if (json_array_size(targets) != 1 || !child.json ||
        task_state_of(child.json) != info->state)
        return FALSE;
    if (info->state != TASK_DONE)
        return TRUE;

    g_autofree char *outcome = task_info_outcome(info);
    g_autofree char *warning = task_info_join_warnings(info);
    return g_strcmp0(outcome, child.outcome) == 0 && g_strcmp0(warning, child.warning) == 0;
}

static gboolean deserves_event(const TaskManager *manager, const TaskInfo *info)
{
    if (task_info_is_dry_run(info))
        return FALSE;
    if (info->state == TASK_FAILED && is_dry_run(manager->hooks->find(info->method), info))
        return FALSE;

    return !is_repeated_failure(manager, info) && !repeats_only_child(info);
}

static void log_task_end(const TaskManager *manager, const TaskInfo *info)
{
    if (!deserves_event(manager, info))
        return;

    EventLog *events = manager->agent->events;
    g_autofree char *title = task_info_title(info), *wanted = task_info_name_failed_work(info);
    g_autofree char *outcome = task_info_outcome(info),
                    *warning = task_info_join_warnings(info);

    g_autoptr(json_t) storages = task_list_storages(info->method, info->params, info->result);
    EventDetails details = {EVENT_CODE_OTHER, .task = info->id, .storages = storages};

    if (outcome) {
        event_log_add_full(events, &details, warning ? EVENT_WARNING : EVENT_INFO, info->object,
                           info->owner, "%s%s%s", outcome, warning ? ". Warning: " : "",
                           warning ? warning : "");
    } else if (info->state == TASK_FAILED) {
        details.code = EVENT_CODE_TASK_FAILED;
        details.quote = quote_get(info->result);
        event_log_add_full(events, &details, EVENT_ERROR, info->object, info->owner,
                           "Could not %s: %s", wanted,
                           info->error ? info->error : "the reason is not known");
    } else {
        event_log_add_full(events, &details, EVENT_INFO, info->object, info->owner,
                           "Cancelled: %s", title);
    }
}

static void survey_unasked(const TaskManager *manager)
{
    if (!manager->engine)
        return;

    g_autoptr(GPtrArray) tasks = task_engine_list(manager->engine, G_MAXUINT);
    g_autoptr(GPtrArray) acts = g_ptr_array_new();
    PTR_EACH (TaskInfo, info, tasks)
        if (!is_dry_run(manager->hooks->find(info->method), info))
            g_ptr_array_add(acts, info);
    task_unasked_survey(manager->agent, acts);
}

static void publish_task(TaskManager *manager, const TaskInfo *info)
{
    const TaskKind *kind = manager->hooks->find(info->method);
    if (kind && kind->changed && !task_info_is_dry_run(info))
        kind->changed(manager->agent, info);

    if (!is_dry_run(kind, info))
        inventory_update(manager->agent->inventory, OBJECT_TASK, info->id,
                         task_manager_task_json(manager, info, FALSE));
    if (task_info_has_ended(info))
        answer_requests_awaiting_task(manager, info);
}

/* ---- reporting a task's end only once its effects are visible ---- */

typedef struct {
    TaskManager *manager;
    char *id;
} FinishingTask;

static FinishingTask *finishing_task_new(TaskManager *manager, const char *id)
{
    FinishingTask *ending = g_new(FinishingTask, 1);
    *ending = (FinishingTask){manager, g_strdup(id)};
    return ending;
}

static void finishing_task_free(gpointer data)
{
    FinishingTask *ending = data;
    g_free(ending->id);
    g_free(ending);
}

static const TaskInfo *find_info_of_finishing_task(const FinishingTask *ending)
{
    return ending->manager->engine
               ? task_engine_find_task_info(ending->manager->engine, ending->id)
               : NULL;
}

static void publish_task_end(gpointer user)
{
    FinishingTask *ending = user;
    const TaskInfo *info = find_info_of_finishing_task(ending);
    g_hash_table_remove(ending->manager->ending, ending->id);

    if (info) {
        log_task_end(ending->manager, info);
        if (json_object_get(info->result, TASK_UNASKED_MEMBER))
            survey_unasked(ending->manager);
        if (!is_dry_run(ending->manager->hooks->find(info->method), info))
            ending->manager->hooks->ended(ending->manager->agent, info);
        publish_task(ending->manager, info);
    }

    finishing_task_free(ending);
}

/* The store now shows what the task's guest uses, which takes the place of its holds. */
static void release_holds_then_publish(gpointer user)
{
    const FinishingTask *ending = user;
    const Agent *agent = ending->manager->agent;
    if (task_holds_release(agent, ending->id))
        store_flush(agent->store, STORE_FLUSH_TIMEOUT, publish_task_end, user);
    else
        publish_task_end(user);
}

static gboolean may_change_guest(const TaskManager *manager, const TaskInfo *info)
{
    const TaskKind *kind = manager->hooks->find(info->method);
    return kind && !is_dry_run(kind, info) && works_on_guest(info);
}

/* A shortfall fails its task only after the hooks have dealt with the part that was done. */
static gboolean needs_confirmation(const TaskInfo *info, gpointer manager)
{
    return may_change_guest(manager, info) || result_notes(info->result).shortfalls.count > 0;
}

static void on_task_confirmed(const GError *error, const char *warning, gpointer user)
{
    FinishingTask *ending = user;
    if (ending->manager->engine)
        task_engine_confirm_end(ending->manager->engine, ending->id, error, warning);
    release_holds_then_publish(ending);
}

static void confirm_task_end(gpointer user)
{
    FinishingTask *ending = user;
    TaskManager *manager = ending->manager;
    const TaskInfo *info = find_info_of_finishing_task(ending);

    if (info && may_change_guest(manager, info))
        manager->hooks->confirm(manager->agent, info, info->created < manager->began,
                                on_task_confirmed, ending);
    else if (info && needs_confirmation(info, manager))
        on_task_confirmed(NULL, NULL, ending);
    else
        release_holds_then_publish(ending);
}

/* Flushes what the TaskKind.ended() hook writes to the store before reporting that the task has
 * ended: a script that has deleted a guest must not find the guest still listed in the cluster,
 * or its number taken. */
static void on_task_target_refreshed(gpointer user)
{
    const FinishingTask *seen = user;
    Agent *agent = seen->manager->agent;
    const TaskInfo *info = find_info_of_finishing_task(seen);
    const TaskKind *kind = info ? seen->manager->hooks->find(info->method) : NULL;
    FinishingTask *ending = finishing_task_new(seen->manager, seen->id);
    if (!kind || !kind->ended || task_info_is_dry_run(info)) {
        confirm_task_end(ending);
        return;
    }

    kind->ended(agent, info);
    store_flush(agent->store, STORE_FLUSH_TIMEOUT, confirm_task_end, ending);
}

static void refresh_object_then_publish_task_end(TaskManager *manager, const TaskInfo *info)
{
    FinishingTask *ending = finishing_task_new(manager, info->id);
    g_hash_table_add(manager->ending, g_strdup(info->id));
    if (manager->hooks->refresh(manager->agent, info->object, on_task_target_refreshed, ending,
                                finishing_task_free))
        return;
    on_task_target_refreshed(ending);
    finishing_task_free(ending);
}

static void on_task_changed(const TaskInfo *info, gpointer user)
{
    TaskManager *manager = user;
    gboolean ended = task_info_has_ended(info);
    if (g_hash_table_contains(manager->ending, info->id))
        return;

    const json_t *before = inventory_find(manager->agent->inventory, OBJECT_TASK, info->id);
    /* Another task may still be running on the guest, which can be started during a backup. */
    const TaskInfo *working =
        ended ? task_engine_find_by_object(manager->engine, info->object) : info;
    if (*info->object && !task_info_is_dry_run(info))
        manager->hooks->set_task(manager->agent, info->object, working);
    if (!ended && !is_dry_run(manager->hooks->find(info->method), info))
        manager->hooks->active(manager->agent, info);

    /* Report the end only once, and not for tasks loaded at agent startup. */
    if (ended && !task_state_has_ended(task_state_of(before)))
        refresh_object_then_publish_task_end(manager, info);
    else
        publish_task(manager, info);
}

static void on_task_removed(const char *id, gpointer user)
{
    inventory_remove_object(((TaskManager *)user)->agent->inventory, OBJECT_TASK, id);
}

/* Publishes the newest tasks from before the agent restarted, without calling their hooks. */
static void publish_tasks_from_before_restart(TaskManager *manager)
{
    g_autoptr(GPtrArray) tasks = task_engine_list(manager->engine, EARLIER_SHOWN);
    PTR_EACH (const TaskInfo, info, tasks) {
        if (!task_info_has_ended(info) || info->unrecovered ||
            is_dry_run(manager->hooks->find(info->method), info) ||
            g_hash_table_contains(manager->ending, info->id) ||
            inventory_find(manager->agent->inventory, OBJECT_TASK, info->id))
            continue;
        g_hash_table_add(manager->earlier, g_strdup(info->id));
        inventory_update(manager->agent->inventory, OBJECT_TASK, info->id,
                         task_manager_task_json(manager, info, FALSE));
    }
}

gboolean task_manager_task_ended_before_startup(const TaskManager *manager, const char *id)
{
    return g_hash_table_contains(manager->earlier, id);
}

static void on_tasks_loaded(const GError *error, gpointer user)
{
    TaskManager *manager = user;
    if (error)
        alarms_raise(manager->agent->alarms, EVENT_ERROR, PROBLEM_TASKS_DATABASE, NULL,
                     manager->agent->node, "no task can be started on %s: %s",
                     manager->agent->node, error->message);
    else
        alarms_clear(manager->agent->alarms, PROBLEM_TASKS_DATABASE, NULL);

    /* Publish unfinished tasks again, so that the hooks of their TaskKind run, also for tasks
     * that finished while the agent was down. */
    g_autoptr(GPtrArray) tasks = task_engine_list(manager->engine, G_MAXUINT);
    PTR_EACH (const TaskInfo, info, tasks)
        if (!task_info_has_ended(info))
            on_task_changed(info, manager);

    publish_tasks_from_before_restart(manager);
    survey_unasked(manager);
    manager->read(manager->user);
}

/* ---- the database and the engine ---- */

static void on_database_health(DatabaseHealth health, const GError *reason, gpointer user)
{
    Agent *agent = user;
    if (reason)
        alarms_raise(agent->alarms, EVENT_ERROR, PROBLEM_LOCAL_DATABASE, NULL, agent->node,
                     "%s", reason->message);
    else
        alarms_clear(agent->alarms, PROBLEM_LOCAL_DATABASE, NULL);
}

static gboolean on_task_retention_timer(gpointer user)
{
    const TaskManager *manager = user;
    local_db_delete_old_records(manager->agent->local, manager->agent->config->task_keep_days,
                                NULL, NULL);
    survey_unasked(manager);
    return G_SOURCE_CONTINUE;
}

TaskManager *task_manager_new(Agent *agent, const TaskHooks *hooks)
{
    g_autofree char *path = g_build_filename(agent->config->state, "local.db", NULL);
    TaskManager *manager = g_new0(TaskManager, 1);
    manager->agent = agent;
    manager->hooks = hooks;
    manager->began = (double)g_get_real_time() / G_USEC_PER_SEC;
    manager->waiters = g_ptr_array_new_with_free_func(waiter_free);
    manager->ending = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    manager->earlier = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    agent->local = local_database_open(path, on_database_health, agent);
    manager->trim = g_timeout_add_seconds(TRIM_EVERY, on_task_retention_timer, manager);
    return manager;
}

static void create_or_reload_task_engine(TaskManager *manager)
{
    static const TaskEvents events = {on_task_changed, on_task_removed, on_tasks_loaded,
                                      needs_confirmation};
    const AgentConfig *config = manager->agent->config;
    g_autoptr(json_t) for_tasks = json_object();
    manager->hooks->add_settings(manager->agent, for_tasks);
    wire_set_string(for_tasks, "node", config->node);
    wire_set_string(for_tasks, "state", config->state);
    wire_set_string(for_tasks, "socket", config->socket);
    wire_set_integer(for_tasks, "cluster_port", config->cluster_port);
    json_object_set_new(for_tasks, "cluster_start",
                        wire_array_from_strv(config->cluster_start));
    json_object_set_new(for_tasks, "cluster_stop", wire_array_from_strv(config->cluster_stop));

    g_autofree char *directory = g_build_filename(config->state, "tasks", NULL);
    const TaskSettings settings = {.directory = directory,
                                   .node = config->node,
                                   .find = manager->hooks->find,
                                   .parallel = config->task_parallel,
                                   .bulk = config->task_bulk,
                                   .patient = config->task_patient,
                                   .keep_days = config->task_keep_days,
                                   .settings = for_tasks,
                                   .adapt = manager->hooks->adapt_settings};
    if (manager->engine)
        task_engine_reload(manager->engine, &settings);
    else
        manager->engine = task_engine_new(&settings, manager->agent->local, &events, manager);
}

void task_manager_start(TaskManager *manager, void (*read)(gpointer user), gpointer user)
{
    manager->read = read;
    manager->user = user;
    manager->sweep = g_timeout_add_seconds(SWEEP_EVERY, task_holds_sweep, manager->agent);
    create_or_reload_task_engine(manager);
}

void task_manager_reload_settings(TaskManager *manager)
{
    if (manager->engine)
        create_or_reload_task_engine(manager);
}

void task_manager_stop(TaskManager *manager)
{
    g_ptr_array_set_size(manager->waiters, 0);
    g_clear_pointer(&manager->engine, task_engine_free);
}

void task_manager_free(TaskManager *manager)
{
    if (!manager)
        return;

    g_source_remove(manager->trim);
    g_clear_handle_id(&manager->sweep, g_source_remove);
    (void)local_database_close(manager->agent->local);
    g_ptr_array_unref(manager->waiters);
    g_hash_table_unref(manager->ending);
    g_hash_table_unref(manager->earlier);
    g_free(manager);
}

gboolean task_manager_may_stop_guest(const TaskManager *manager, const char *method)
{
    const TaskKind *kind = manager->hooks->find(method);
    return kind && kind->has_dry_run && !kind->as_owner;
}

const TaskHooks *task_manager_get_hooks(const TaskManager *manager)
{
    return manager->hooks;
}

TaskEngine *task_manager_get_engine(const TaskManager *manager)
{
    return manager->engine;
}
