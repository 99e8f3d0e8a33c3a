#include "agent/guest/timeline/power.h"

#include "agent/core/inventory.h"
#include "agent/core/metric.h"
#include "agent/core/worker.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/supervisor.h"
#include "agent/guest/timeline/power_cause.h"
#include "agent/guest/timeline/record.h"
#include "agent/store/guest_record.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/wire/params/results.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

enum {
    TICK = 5,           /* seconds, like the next three */
    RESET_ECHO = 5,     /* firmware resets the machine again as part of one boot */
    REBOOT_DELAY = 300, /* a guest may obey guest.reboot so long after the task has ended */
    BOOT_DELAY = 300,   /* libvirt and LXC start their guests so long after the agent */
    FIGURES_STEP = 60,  /* seconds; a guest's figures can begin so long before its start */
    TICKS_PER_RENEWAL = 12,
    SAVE_DEADLINE = 30000, /* ms */
};

#define MOMENT 0.001 /* seconds; keeps two changes in their order */

/* A guest's last change. time: 0 if only its state is known. stopped: with `runs`, the time of
 * the stop before. has_died: the driver says GUEST_CAUSE_INIT_DIED. */
/* clang-format off */
#define LAST_CHANGE(X)                                                                         \
    X(BOOLEAN, runs) X(INTEGER, pid) X(NUMBER, time) X(NUMBER, stopped) X(STRING, cause)       \
    X(STRING, user) X(STRING, task) X(BOOLEAN, has_died)
/* clang-format on */
WIRE_STRUCT(LastChange, last_change, LAST_CHANGE)

/* guests: ID -> LastChange. is_closed: the agent has ended in order. */
#define POWER_FILE(X) X(STRING, boot) X(BOOLEAN, is_closed) X(JSON, guests)
WIRE_STRUCT(PowerFile, power_file, POWER_FILE)

/* Without text, only the file's time is renewed. */
#define SAVING(X) X(TEXT, path) X(STRING, text)
WIRE_STRUCT(Saving, saving_of, SAVING)

struct PowerLog {
    GuestTable *table;
    char *path, *boot;
    json_t *guests; /* as in PowerFile */
    json_t *resets; /* ID -> GuestSummary.resets, of the guests that this agent has seen */
    double began;   /* when this agent started */
    double watched; /* until when the previous one is known to have run; without one, `began` */
    gboolean is_first_of_boot;

    guint64 oom_kills[2]; /* the node's count at the last tick, and at the one before */
    guint timer, ticks;
    gboolean is_dirty, is_saving;
};

static double read_clock(void)
{
    return (double)g_get_real_time() / G_USEC_PER_SEC;
}

static guint64 count_oom_kills(void)
{
    static const char key[] = "\noom_kill ";
    g_autofree char *text = io_read_text("/proc/vmstat");
    const char *line = text ? strstr(text, key) : NULL;
    return line ? g_ascii_strtoull(line + strlen(key), NULL, 10) : 0;
}

/* ---- the file ---- */

/* An abandoned worker must not overwrite the agent's last words. */
static GMutex file_lock;
static gboolean is_file_closed;

static char *format_file(const PowerLog *log, gboolean is_closed)
{
    const PowerFile file = {.boot = log->boot, .is_closed = is_closed, .guests = log->guests};
    g_autoptr(json_t) json = power_file_json(&file);
    return json_dumps(json, JSON_COMPACT);
}

static gpointer run_save(gpointer data, GError **error)
{
    const Saving saving = saving_of(data);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&file_lock);
    if (is_file_closed)
        return json_object();

    if (!saving.text && utimensat(AT_FDCWD, saving.path, NULL, 0) < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot touch %s", saving.path);
    if (saving.text &&
        !io_replace_own_path(saving.path, saving.text, strlen(saving.text), 0600, error))
        return NULL;
    return json_object();
}

static void save(PowerLog *log);

/* After a failure, the next renewal tries again. */
static void on_saved(gpointer result, const GError *error, gpointer user)
{
    PowerLog *log = user;
    json_decref(result);
    log->is_saving = FALSE;

    if (error) {
        g_message("cannot record which guests run: %s", error->message);
        log->is_dirty = TRUE;
    } else if (log->is_dirty) {
        save(log);
    }
}

static void save(PowerLog *log)
{
    if (log->is_saving)
        return;

    g_autofree char *text = log->is_dirty ? format_file(log, FALSE) : NULL;
    log->is_dirty = FALSE;
    log->is_saving = TRUE;
    worker_submit_json_in_out(log->table->agent->workers, "the state directory", SAVE_DEADLINE,
                              run_save, saving_of_json(&(Saving){log->path, text}), on_saved,
                              log);
}

/* `last` may borrow from the guest's present record. */
static void set_last_change(PowerLog *log, const char *id, const LastChange *last)
{
    json_object_set_new(log->guests, id, last_change_json(last));
    log->is_dirty = TRUE;
    save(log);
}

/* ---- entries ---- */

static char *format_cause(const LastChange *last)
{
    g_autofree char *user = last->user ? power_describe_user(last->user) : NULL;
    return g_strjoin(" ", last->cause, user, NULL);
}

/* item: the members that `last` does not give. */
static void add_entry(const PowerLog *log, const char *id, const char *name,
                      const LastChange *last, GuestHistoryItem item)
{
    g_autofree char *cause = format_cause(last);
    g_autofree char *text = g_strjoin(" ", name, cause, NULL);
    item.kind = LOCAL_HISTORY_POWER;
    item.time = last->time;
    item.text = text;
    item.cause = cause;
    item.user = last->user;
    item.task = last->task;
    item.runs = last->runs;
    item.given.runs = true;

    g_autoptr(json_t) entry = guest_history_item_json(&item);
    timeline_add_entry(log->table->timeline, id, entry);
}

/* The guests may have been recovered elsewhere, and then no driver reports them here. */
static void record_outage(PowerLog *log, gboolean was_orderly)
{
    JSON_MEMBERS (id, json, log->guests) {
        const LastChange before = last_change(json);
        if (!before.runs)
            continue;

        const LastChange last = {
            .time = MAX(log->watched, before.time + MOMENT),
            .cause = was_orderly ? "stopped with its node"
                                 : "stopped when its node lost power or was reset"};
        g_autoptr(json_t) document =
            guest_documents_read_by_number(log->table->documents, guest_number_in_id(id));
        const GuestRecord record = guest_record(document);
        add_entry(log, id, WIRE_OR(record, name, id), &last, (GuestHistoryItem){0});
        json_object_set_new(log->guests, id, last_change_json(&last));
    }
}

/* ---- who has asked ---- */

/* One report of a guest. */
typedef struct {
    PowerLog *log;
    const Guest *guest;
    LastChange before;
    gboolean is_late; /* this agent has not seen it, though it was here */
} Sighting;

static gboolean is_at_work(const Sighting *seen, const TaskInfo *task, PowerChange change)
{
    if (!task->started)
        return FALSE;
    if (!guest_task_end_is_published(seen->log->table->agent, task))
        return TRUE;
    if (task->ended <= seen->before.time || g_strcmp0(task->id, seen->before.task) == 0)
        return FALSE;
    if (seen->is_late && task->ended >= seen->log->watched)
        return TRUE;

    return change == POWER_RESTART && task->state == TASK_DONE &&
           power_is_obeyed_late(task->method) && read_clock() - task->ended < REBOOT_DELAY;
}

/* A task kills a container just as a fault does, but not one that it has just started. */
static gboolean has_crashed(const Sighting *seen, const TaskInfo *task)
{
    const GuestSummary *summary = seen->guest->summary;
    if (summary->state == GUEST_STATE_CRASHED)
        return TRUE;
    if (summary->cause != GUEST_CAUSE_INIT_DIED)
        return FALSE;
    return !seen->before.runs || g_strcmp0(task->id, seen->before.task) == 0;
}

/* Returns the task that has caused the change, borrowed, or NULL. */
static const TaskInfo *find_task(const Sighting *seen, PowerChange change)
{
    const TaskEngine *engine = task_manager_get_engine(seen->log->table->agent->tasks);
    if (!engine)
        return NULL;

    g_autoptr(GPtrArray) tasks = task_engine_list(engine, G_MAXUINT);
    const TaskInfo *maker = NULL;
    PTR_EACH (const TaskInfo, task, tasks) {
        if (!g_str_equal(task->object, seen->guest->id) || !is_at_work(seen, task, change))
            continue;

        if (power_is_changed_by(task->method, change))
            return change == POWER_STOP && has_crashed(seen, task) ? NULL : task;
        if (!task_engine_lets_power(engine, task->id))
            maker = task;
    }
    return change == POWER_START && !seen->before.time ? maker : NULL;
}

/* ---- observing ---- */

static gboolean is_with_node(const Sighting *seen, PowerChange change)
{
    const PowerLog *log = seen->log;
    if (change == POWER_STOP)
        return log->table->agent->supervisor->node_is_leaving();

    const GuestSummary *summary = seen->guest->summary;
    return log->is_first_of_boot && summary->autostart && seen->before.time < log->began &&
           (double)summary->started < log->began + BOOT_DELAY;
}

static double choose_time(const Sighting *seen, PowerChange change)
{
    const gint64 started = seen->guest->summary->started;
    const gboolean has_own_time = seen->is_late && change != POWER_STOP && started;
    return MAX(has_own_time ? (double)started : read_clock(), seen->before.time + MOMENT);
}

/* A guest that starts here for the first time, as after a failover, has not run here before. */
static double find_stop_before(const Sighting *seen, PowerChange change, double time)
{
    if (change != POWER_START)
        return 0;
    return seen->before.time ? seen->before.time : time - FIGURES_STEP;
}

static void record_change(const Sighting *seen, PowerChange change)
{
    PowerLog *log = seen->log;
    const Agent *agent = log->table->agent;
    const Guest *guest = seen->guest;
    const GuestSummary *summary = guest->summary;
    const TaskInfo *task = find_task(seen, change);
    const PowerFacts facts = {.change = change,
                              .summary = summary,
                              .method = task ? task->method : NULL,
                              .is_late = seen->is_late,
                              .is_with_node = is_with_node(seen, change),
                              .follows_oom_kill =
                                  !seen->is_late && count_oom_kills() > log->oom_kills[1]};

    g_autofree char *cause = power_describe_change(&facts);
    const double time = choose_time(seen, change);
    const LastChange last = {.runs = change != POWER_STOP,
                             .pid = summary->pid,
                             .time = time,
                             .stopped = find_stop_before(seen, change, time),
                             .cause = cause,
                             .user = task ? task->owner : NULL,
                             .task = task ? task->id : NULL,
                             .has_died = summary->cause == GUEST_CAUSE_INIT_DIED};

    /* The event of a VM's crash is a fault, which says as much. */
    const gboolean is_fault =
        summary->state == GUEST_STATE_CRASHED && !facts.follows_oom_kill && !seen->is_late;
    if (!power_is_migration(&facts) && !agent->supervisor->hides(agent, guest))
        add_entry(log, guest->id, summary->name, &last,
                  (GuestHistoryItem){.method = facts.method, .is_covered = task || is_fault});
    set_last_change(log, guest->id, &last);
}

/* A VM that waits for its migration has not started. */
static gboolean is_up(const GuestSummary *summary)
{
    if (summary->state == GUEST_STATE_PAUSED)
        return summary->cause != GUEST_CAUSE_OPERATION;
    return summary->state == GUEST_STATE_RUNNING;
}

/* A container whose monitor has crashed runs on, without a known init. */
static gboolean is_down(const GuestSummary *summary)
{
    if (summary->state == GUEST_STATE_CRASHED)
        return summary->pid || !summary->started;
    return summary->state == GUEST_STATE_STOPPED || summary->state == GUEST_STATE_SAVED;
}

static void observe_running(const Sighting *seen)
{
    const GuestSummary *summary = seen->guest->summary;
    const LastChange *before = &seen->before;
    const gint64 resets = wire_get_integer(seen->log->resets, seen->guest->id, summary->resets);

    if (!before->json && (double)summary->started < seen->log->watched) {
        set_last_change(seen->log, seen->guest->id,
                        &(LastChange){.runs = true, .pid = summary->pid});
        return;
    }

    const gboolean has_new_process = summary->pid && before->pid && summary->pid != before->pid;
    const gboolean was_reset =
        summary->resets > resets && read_clock() - before->time > RESET_ECHO;
    if (!before->runs)
        record_change(seen, POWER_START);
    else if (has_new_process || was_reset)
        record_change(seen, POWER_RESTART);
}

static void observe_stopped(const Sighting *seen)
{
    const LastChange *before = &seen->before;
    const gboolean has_died = seen->guest->summary->cause == GUEST_CAUSE_INIT_DIED;

    /* A run may be so short that only its end is reported. */
    if (before->runs || (has_died && !before->has_died && !seen->is_late))
        record_change(seen, POWER_STOP);
    else if (!before->json)
        set_last_change(seen->log, seen->guest->id, &(LastChange){.has_died = has_died});
}

static Sighting sighting_of(PowerLog *log, const Guest *guest)
{
    const gboolean is_unseen = !json_object_get(log->resets, guest->id);
    const LastChange before = last_change(json_object_get(log->guests, guest->id));
    const gboolean was_here = before.json || !guest_table_is_complete(log->table);
    return (Sighting){log, guest, before, .is_late = is_unseen && was_here};
}

void power_log_observe(PowerLog *log, const Guest *guest)
{
    const GuestSummary *summary = guest->summary;
    const Sighting seen = sighting_of(log, guest);

    /* A container is stopped for a moment when it reboots. on_tick() sees if that lasts. */
    if (is_up(summary))
        observe_running(&seen);
    else if (is_down(summary) && summary->cause != GUEST_CAUSE_REBOOT)
        observe_stopped(&seen);
    else
        return;

    wire_set_integer(log->resets, guest->id, summary->resets);
}

void power_log_forget(PowerLog *log, const char *id)
{
    (void)json_object_del(log->resets, id);
    log->is_dirty |= json_object_del(log->guests, id) == 0;
}

/* ---- the timer ---- */

/* A guest is also absent while it is renamed, or its driver does not answer. */
static gboolean has_left(const PowerLog *log, const char *id)
{
    const GuestTable *table = log->table;
    if (guest_table_find(table, id) || guest_table_guest_has_task(table, id))
        return FALSE;

    g_autoptr(json_t) record =
        guest_documents_read_by_number(table->documents, guest_number_in_id(id));
    return !g_str_equal(guest_record(record).node, table->agent->node);
}

static void forget_departed_guests(PowerLog *log)
{
    g_autoptr(GPtrArray) departed = g_ptr_array_new_with_free_func(g_free);
    JSON_MEMBERS (id, json, log->guests)
        if (has_left(log, id))
            g_ptr_array_add(departed, g_strdup(id));

    PTR_EACH (const char, id, departed)
        power_log_forget(log, id);
    if (departed->len > 0)
        save(log);
}

static void record_unfinished_reboots(PowerLog *log)
{
    Inventory *inventory = log->table->agent->inventory;
    HASH_EACH (const Guest, guest, log->table->by_id) {
        if (guest->summary->cause != GUEST_CAUSE_REBOOT)
            continue;

        const Sighting seen = sighting_of(log, guest);
        observe_stopped(&seen);
        if (!inventory_find(inventory, OBJECT_GUEST, guest->id))
            continue;

        json_t *fields = json_object();
        power_log_add_fields(log, guest, fields);
        inventory_update(inventory, OBJECT_GUEST, guest->id, fields);
    }
}

static gboolean on_tick(gpointer user)
{
    PowerLog *log = user;
    log->oom_kills[1] = log->oom_kills[0];
    log->oom_kills[0] = count_oom_kills();

    if (guest_table_is_complete(log->table))
        forget_departed_guests(log);
    if (++log->ticks % TICKS_PER_RENEWAL != 0)
        return G_SOURCE_CONTINUE;

    record_unfinished_reboots(log);
    save(log);
    return G_SOURCE_CONTINUE;
}

/* ---- answering ---- */

char *power_log_describe_last(const PowerLog *log, const Guest *guest, double *time)
{
    const LastChange last = last_change(json_object_get(log->guests, guest->id));
    if (!last.cause || last.runs != guest_state_is_active(guest->summary->state))
        return NULL;
    if (last.time < timeline_get_tenancy_start(log->table->agent, guest->id))
        return NULL;

    *time = last.time;
    return format_cause(&last);
}

gboolean power_log_was_off(const PowerLog *log, const Guest *guest, gint64 time)
{
    const LastChange last = last_change(json_object_get(log->guests, guest->id));
    if (!last.runs)
        return last.time && (gint64)last.time <= time;
    return last.stopped && (gint64)last.stopped <= time && time < (gint64)last.time;
}

void power_log_add_fields(const PowerLog *log, const Guest *guest, json_t *fields)
{
    double time = 0;
    g_autofree char *cause = power_log_describe_last(log, guest, &time);
    const gboolean runs = guest_state_is_active(guest->summary->state);

    wire_set_string(fields, "start_cause", runs ? cause : NULL);
    wire_set_string(fields, "stop_cause", runs ? NULL : cause);
    json_object_set_new(fields, "stopped", metric_nonzero_or_null(runs ? 0 : (gint64)time));
}

/* ---- the log ---- */

static void load_file(PowerLog *log)
{
    struct stat status;
    if (stat(log->path, &status) < 0)
        return;

    g_autoptr(json_t) json = json_load_file(log->path, 0, NULL);
    const PowerFile file = power_file(json);
    if (!json_is_object(file.guests))
        return;

    wire_json_unref_and_set(&log->guests, json_deep_copy(file.guests));
    log->watched = (double)status.st_mtim.tv_sec + (double)status.st_mtim.tv_nsec / 1e9;
    log->is_first_of_boot = file.boot && log->boot && !g_str_equal(file.boot, log->boot);
    if (log->is_first_of_boot)
        record_outage(log, file.is_closed);
}

PowerLog *power_log_new(GuestTable *table)
{
    PowerLog *log = g_new(PowerLog, 1);
    const double now = read_clock();
    const guint64 oom_kills = count_oom_kills();
    *log = (PowerLog){.table = table,
                      .path = g_build_filename(table->agent->config->state, "power.json", NULL),
                      .boot = proc_describe_boot(),
                      .guests = json_object(),
                      .resets = json_object(),
                      .began = now,
                      .watched = now,
                      .oom_kills = {oom_kills, oom_kills},
                      .timer = g_timeout_add_seconds(TICK, on_tick, log),
                      .is_dirty = TRUE};

    load_file(log);
    save(log);
    return log;
}

static void close_file(const PowerLog *log)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&file_lock);
    is_file_closed = TRUE;

    g_autoptr(GError) error = NULL;
    g_autofree char *text = format_file(log, TRUE);
    if (!io_replace_own_path(log->path, text, strlen(text), 0600, &error))
        g_message("cannot record which guests run: %s", error->message);
}

void power_log_free(PowerLog *log)
{
    close_file(log);

    g_source_remove(log->timer);
    json_decref(log->guests);
    json_decref(log->resets);
    g_free(log->path);
    g_free(log->boot);
    g_free(log);
}
