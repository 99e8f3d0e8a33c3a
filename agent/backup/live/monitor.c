#include "agent/backup/live/monitor.h"

#include "agent/backup/live/holds.h"
#include "agent/backup/live/protection.h"
#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/guest/inventory/guests.h"
#include "agent/local/task_reason.h"
#include "agent/storage/catalog.h"
#include "agent/task/manager.h"
#include "backend/guest/backup/live.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"

enum { TICK_MS = 1000, DEADLINE_MS = 10000, PAUSED_TICKS_MAX = 60 };
/* In seconds. Damage does not heal, and each attempt makes the store look for more. */
enum { PAUSE_MAX = 120, DAMAGE_PAUSE_MAX = 3600 };

typedef struct {
    char *id;           /* vm/100 */
    gint64 submitted;   /* monotonic; 0: never */
    guint pause;        /* seconds from then to the next attempt */
    double progress;    /* the highest that a task has reported */
    guint ticks_paused; /* by a disk error */
    gboolean is_listed;
} Watched;

static struct {
    Agent *agent;
    GHashTable *restores; /* of Watched, by the guest's ID */
    guint timer;
    gboolean is_listing, is_woken;
    guint storages; /* how many were available at the last tick */
} monitor;

static void watched_free(gpointer data)
{
    Watched *watched = data;
    g_free(watched->id);
    g_free(watched);
}

const TaskInfo *live_restore_find_task(const Agent *agent, const char *id)
{
    const TaskEngine *engine = task_manager_get_engine(agent->tasks);
    g_autoptr(GPtrArray) tasks = task_engine_list(engine, G_MAXINT);

    PTR_EACH (const TaskInfo, task, tasks)
        if (g_str_equal(task->object, id) && g_str_equal(task->method, LIVE_RESTORE_METHOD))
            return task;
    return NULL;
}

static gboolean has_found_damage(const TaskInfo *task)
{
    return task_info_reason(task) == WIRE_REASON_NEEDS_SALVAGE;
}

/* ---- the alarm ---- */

static const char *advise(const TaskInfo *task)
{
    if (has_found_damage(task))
        return "Run 'gantry backup restore-resume' with --storage for a copy of the backup, or "
               "with --salvage";
    if (task->state == TASK_CANCELLED)
        return "Run 'gantry backup restore-resume' or 'gantry backup restore-abandon'";
    return "It continues by itself once that is mended";
}

static void update_alarm(const Watched *watched, const Guest *guest, const TaskInfo *task,
                         const json_t *record)
{
    if (!task || task->state == TASK_DONE)
        return;

    g_autofree char *risk = live_restore_describe_missing_protection(record);
    g_autofree char *addition = risk ? g_strconcat(". The backup ", risk, NULL) : g_strdup("");

    /* A lost backup pauses the VM too, but then the task soon fails and says why. */
    if (watched->ticks_paused > PAUSED_TICKS_MAX && !task_info_has_ended(task) &&
        task->progress >= 0) {
        alarms_raise(monitor.agent->alarms, EVENT_ERROR, PROBLEM_LIVE_RESTORE, guest->id,
                     guest->id,
                     "%s is paused during its live restore. If that lasts, the storage is "
                     "full: free some space, then resume it",
                     guest->summary->name);
        return;
    }

    /* A new attempt ends the error only when it has got to the data. */
    if (!task_info_has_ended(task)) {
        if (task->progress >= 0 ||
            !alarms_is_raised(monitor.agent->alarms, PROBLEM_LIVE_RESTORE, guest->id))
            alarms_raise(monitor.agent->alarms, EVENT_WARNING, PROBLEM_LIVE_RESTORE, guest->id,
                         guest->id,
                         "%s is being restored live: until that ends, it needs its backup, and "
                         "can't be changed, backed up or migrated%s",
                         guest->summary->name, addition);
        return;
    }

    g_autoptr(json_t) remedy =
        REMEDY(LIVE_RESTORE_METHOD, "guest", guest->id, "node", monitor.agent->node);
    g_autofree char *text =
        g_strdup_printf("the live restore of %s is interrupted, so the VM pauses, and keeps "
                        "its writes: %s. %s%s",
                        guest->summary->name, task->error ? task->error : "its task has ended",
                        advise(task), addition);
    const Problem problem = {.type = PROBLEM_LIVE_RESTORE,
                             .subject = guest->id,
                             .severity = EVENT_ERROR,
                             .object = guest->id,
                             .text = text,
                             .remedy = remedy,
                             .cause = "live restore is interrupted",
                             .task = task->id};
    alarms_raise_problem(monitor.agent->alarms, &problem);
}

/* ---- the task ---- */

static gboolean is_attempt_due(const Watched *watched, const TaskInfo *task)
{
    TaskManager *tasks = monitor.agent->tasks;

    if (task && !task_manager_has_ended(tasks, task))
        return FALSE;
    if (task && task->state == TASK_CANCELLED &&
        !task_manager_task_ended_before_startup(tasks, task->id))
        return FALSE;

    /* backup.restore submits the first one itself. */
    const TaskInfo *holder =
        task_engine_find_by_object(task_manager_get_engine(tasks), watched->id);
    if (holder && g_str_has_prefix(holder->method, "backup."))
        return FALSE;

    return g_get_monotonic_time() >= watched->submitted + watched->pause * G_TIME_SPAN_SECOND;
}

static void on_submitted(const json_t *result, const GError *error, gpointer user)
{
    if (error)
        g_message("cannot resume a live restore yet: %s", error->message);
}

static Watched *watch_restore(const char *id)
{
    Watched *watched = g_hash_table_lookup(monitor.restores, id);
    if (watched)
        return watched;

    watched = g_new(Watched, 1);
    *watched = (Watched){.id = g_strdup(id)};
    g_hash_table_insert(monitor.restores, watched->id, watched);
    return watched;
}

static void supervise_restore(const Guest *guest, const json_t *record,
                              gboolean storage_is_back)
{
    const TaskInfo *task = live_restore_find_task(monitor.agent, guest->id);
    Watched *watched = watch_restore(guest->id);
    watched->is_listed = TRUE;
    const gboolean is_paused = guest->summary->state == GUEST_STATE_PAUSED &&
                               guest->summary->cause == GUEST_CAUSE_DISK_ERROR;
    watched->ticks_paused = is_paused ? watched->ticks_paused + 1 : 0;
    update_alarm(watched, guest, task, record);

    if (task && task->progress > watched->progress) {
        watched->progress = task->progress;
        watched->pause = 0;
    }
    if (storage_is_back)
        watched->pause = 0;
    if (!is_attempt_due(watched, task))
        return;

    const guint longest = has_found_damage(task) ? DAMAGE_PAUSE_MAX : PAUSE_MAX;
    watched->pause = MIN(watched->pause * 3 / 2 + 1, longest);
    watched->submitted = g_get_monotonic_time();
    request_dispatch_as_agent(monitor.agent, "live restore", LIVE_RESTORE_METHOD,
                              json_pack("{s:s}", "guest", guest->id), on_submitted, NULL);
}

/* ---- the monitor ---- */

static guint count_available_storages(void)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(monitor.agent);
    guint count = 0;

    JSON_MEMBERS (name, document, catalog) {
        const json_t *item = inventory_find(monitor.agent->inventory, OBJECT_STORAGE, name);
        count += g_strcmp0(storage_item(item).state, "available") == 0;
    }
    return count;
}

static void forget_ended_restores(void)
{
    HASH_EACH (Watched, watched, monitor.restores) {
        if (watched->is_listed) {
            watched->is_listed = FALSE;
            continue;
        }

        alarms_clear(monitor.agent->alarms, PROBLEM_LIVE_RESTORE, watched->id);
        HASH_REMOVE(watched);
    }
}

static void on_listed(gpointer result, const GError *error, gpointer user)
{
    g_autoptr(json_t) records = result;
    monitor.is_listing = FALSE;
    if (!records)
        return;

    backup_holds_follow_records(records);

    const guint before = monitor.storages;
    monitor.storages = count_available_storages();
    JSON_MEMBERS (native, record, records) {
        const Guest *guest = guest_table_find_by_uuid_or_path(monitor.agent->guests, native);
        if (guest)
            supervise_restore(guest, record, monitor.storages > before);
    }
    forget_ended_restores();

    if (json_object_size(records) == 0 && !monitor.is_woken)
        g_clear_handle_id(&monitor.timer, g_source_remove);
}

/* Returns the records by UUID. An unreadable one is empty: its task reports that. */
static gpointer list_records(gpointer data, GError **error)
{
    g_autoptr(json_t) natives = live_record_list(error);
    if (!natives)
        return NULL;

    json_t *records = json_object();
    STRINGS_EACH (native, wire_strings_from_json(natives)) {
        json_t *record = live_record_read(native, NULL);
        json_object_set_new(records, native, record ? record : json_object());
    }
    return records;
}

static gboolean on_tick(gpointer user)
{
    if (monitor.is_listing)
        return G_SOURCE_CONTINUE;

    monitor.is_listing = TRUE;
    monitor.is_woken = FALSE;
    worker_submit_json_in_out(monitor.agent->workers, "the list of live restores", DEADLINE_MS,
                              list_records, NULL, on_listed, NULL);
    return G_SOURCE_CONTINUE;
}

void live_restore_monitor_wake(void)
{
    monitor.is_woken = TRUE;
    if (monitor.agent && !monitor.timer)
        monitor.timer = g_timeout_add(TICK_MS, on_tick, NULL);
}

void live_restore_monitor_start(Agent *agent)
{
    monitor.agent = agent;
    monitor.restores = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, watched_free);
    backup_holds_start(agent);
    live_restore_monitor_wake();
}

void live_restore_monitor_stop(void)
{
    g_clear_handle_id(&monitor.timer, g_source_remove);
    g_clear_pointer(&monitor.restores, g_hash_table_unref);
    backup_holds_stop();
    monitor.agent = NULL;
}
