/* Handles driver events: guests added, changed and removed, metrics, and driver health. */
#include "agent/core/alarms.h"
#include "agent/core/events.h"
#include "agent/core/inventory.h"
#include "agent/core/metric.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/identity.h"
#include "agent/guest/inventory/listener.h"
#include "agent/guest/inventory/missing.h"
#include "agent/guest/inventory/query.h"
#include "agent/guest/timeline/power.h"
#include "agent/guest/timeline/record.h"
#include "agent/history/history.h"
#include "agent/storage/catalog.h"
#include "backend/base/text.h"
#include "backend/guest/backup/live.h"
#include "backend/guest/spec/traits.h"
#include "backend/storage/handle.h"
#include "backend/storage/snapshot.h"
#include "backend/wire/message.h"

#include <string.h>

/* ---- whether a snapshot is possible ---- */

enum { SNAPSHOT_CHECK_DEADLINE = 20000 /* ms */ };

/* Identifies the guest of a snapshot check; it may change or vanish before the result. */
typedef struct {
    GuestTable *table;
    char *native;
    guint64 definition;
} SnapshotCheck;

#define SNAPSHOT_OBSTACLE(X) X(STRING, text) X(BOOLEAN, needs_stop)
WIRE_STRUCT(SnapshotObstacle, snapshot_obstacle, SNAPSHOT_OBSTACLE)

/* Returns why the guest cannot be snapshotted, or NULL if it can or that is unknown. */
static gpointer find_snapshot_obstacle(gpointer data, GError **error)
{
    const GuestContext guest = guest_context_from_query(data);
    g_autoptr(json_t) disks = guest_disks_list_attached(&guest, error);
    JSON_EACH (disk, disks) {
        const char *where = wire_get_string(disk, "where", NULL);
        const VolumeLocator address = {STORAGE_AT_FILE, (char *)(gintptr)where, NULL,
                                       STORAGE_TREE};
        g_auto(VolumeHandle) volume = {0};
        g_autoptr(GError) refusal = NULL;
        /* Snapshots leave out directories of the node that are only mounted into the guest. */
        if (!where || (EACH_INDEX(disk) > 0 && !wire_get_boolean(disk, "owned", FALSE)))
            continue;
        if (!volume_handle_from_locator(guest.catalog, &address, &volume, NULL))
            continue;
        if (storage_check_can_snapshot(&volume, TRUE, &refusal))
            continue;

        const gboolean needs_stop = storage_check_can_snapshot(&volume, FALSE, NULL);
        return snapshot_obstacle_json(
            &(SnapshotObstacle){.text = refusal->message, .needs_stop = needs_stop});
    }
    return NULL;
}

static void on_snapshot_checked(gpointer refusal, const GError *error, gpointer user)
{
    SnapshotCheck *check = user;
    Guest *guest = guest_table_find_by_uuid_or_path(check->table, check->native);
    if (refusal && guest && guest->snapshot_checked == check->definition) {
        const SnapshotObstacle obstacle = snapshot_obstacle(refusal);
        text_replace_with_copy(&guest->snapshot_refusal, obstacle.text);
        guest->snapshot_needs_stop = obstacle.needs_stop;
        guest_publish_to_inventory(check->table, guest);
    }

    json_decref(refusal);
    g_free(check->native);
    g_free(check);
}

/* Keeps Guest.snapshot_refusal current: whether the storages of a running guest's directory
 * trees allow a snapshot, so that a console can say so before it asks for a name. The check
 * probes the file system, so it runs in a worker, once per start and changed definition. It
 * only advises: guest.snapshot checks again. */
static void recheck_whether_guest_can_snapshot(GuestTable *table, Guest *guest)
{
    const GuestSummary *summary = guest->summary;
    /* Only guest kinds whose files are on the host (containers) have directory trees. */
    gboolean applies =
        summary->state == GUEST_STATE_RUNNING && guest->driver->get_mapped_root_uid;
    guint64 definition = applies ? summary->definition : 0;
    if (definition == guest->snapshot_checked)
        return;

    guest->snapshot_checked = definition;
    g_clear_pointer(&guest->snapshot_refusal, g_free);
    if (!definition)
        return;

    SnapshotCheck *check = g_new(SnapshotCheck, 1);
    *check = (SnapshotCheck){table, g_strdup(summary->native), definition};
    GuestQuery *query =
        guest_query_new(table->agent, guest, storage_catalog_build(table->agent));
    guest_query_submit(table->agent, query, "snapshot check", SNAPSHOT_CHECK_DEADLINE,
                       find_snapshot_obstacle, on_snapshot_checked, check);
}

/* ---- driver events ---- */

static void log_state_change(GuestTable *table, const Guest *guest, const GuestSummary *before)
{
    const GuestSummary *now = guest->summary;
    const char *who = guest_recent_task_owner(table, guest->id);
    if (!g_str_equal(before->name, now->name))
        event_log_add(table->agent->events, EVENT_INFO, guest->id, who, "%s is now named %s",
                      before->name, now->name);
    if (before->state == now->state)
        return;

    EventSeverity severity = now->state == GUEST_STATE_CRASHED ? EVENT_ERROR : EVENT_INFO;
    /* libvirt cannot tell a task's pause, such as a backup's, from a user's. */
    gboolean by_task = who && now->cause == GUEST_CAUSE_PAUSE_REQUEST;
    g_autofree char *reason = by_task       ? g_strdup(" (by a task)")
                              : now->reason ? g_strdup_printf(" (%s)", now->reason)
                                            : g_strdup("");
    event_log_add(table->agent->events, severity, guest->id, who, "%s %s %s%s", now->name,
                  severity == EVENT_ERROR ? "has" : "is", guest_state_name(now->state), reason);
}

/* Raises an alarm for a VM that QEMU paused on a write error to avoid data loss: an
 * administrator must free space. */
static void update_disk_alarm(const GuestTable *table, const Guest *guest)
{
    const GuestSummary *now = guest->summary;

    if (now->state != GUEST_STATE_PAUSED || now->cause != GUEST_CAUSE_DISK_ERROR)
        alarms_clear(table->agent->alarms, PROBLEM_DISK_ERROR, guest->id);
    else if (!live_record_exists(now->native)) /* a live restore has its own alarm */
        alarms_raise(table->agent->alarms, EVENT_ERROR, PROBLEM_DISK_ERROR, guest->id,
                     guest->id,
                     "%s is paused: it could not write to its disk, usually because the "
                     "storage is full; free some space, then resume it",
                     now->name);
}

static void clear_metrics(Guest *guest)
{
    memset(&guest->figures, 0, sizeof guest->figures);
    g_clear_pointer(&guest->vcpu, g_free);
}

static gboolean is_inactive_state(GuestState state)
{
    return state == GUEST_STATE_STOPPED || state == GUEST_STATE_SAVED ||
           state == GUEST_STATE_CRASHED;
}

static Guest *add_guest_to_table(GuestTable *table, const GuestSummary *summary, int number)
{
    Guest *guest = g_new0(Guest, 1);
    guest->driver = guest_driver_of(summary->kind);
    guest->summary = guest_summary_copy(summary);
    guest->number = number;
    guest->id = g_strdup_printf("%s/%d", guest_kind_name(summary->kind), guest->number);

    g_hash_table_insert(table->by_native, g_strdup(summary->native), guest);
    g_hash_table_replace(table->by_id, guest->id, guest);
    return guest;
}

/* Logs an event for a guest that is new to this node or has come back, but not for known guests
 * found at agent startup. */
static void log_guest_appeared(GuestTable *table, const Guest *guest)
{
    gboolean back = g_hash_table_remove(table->departed, guest->id);
    if (back || guest->fresh)
        event_log_add(table->agent->events, EVENT_INFO, guest->id,
                      guest_recent_task_owner(table, guest->id), "%s %s (%s)",
                      guest->summary->name, guest->fresh ? "appeared" : "is back",
                      guest_state_name(guest->summary->state));
}

void guest_table_unlist(GuestTable *table, const char *native)
{
    Guest *guest = g_hash_table_lookup(table->by_native, native);
    if (!guest)
        return;

    event_log_add(table->agent->events, EVENT_INFO, guest->id,
                  guest_recent_task_owner(table, guest->id), "%s is gone",
                  guest->summary->name);
    g_hash_table_add(table->departed, g_strdup(guest->id));

    alarms_clear(table->agent->alarms, PROBLEM_DISK_ERROR, guest->id);
    guest_clear_crash_alarms(table, guest);
    guest_identity_clear_alarm(table, guest);
    g_ptr_array_set_size(guest_table_get_driver(table, guest->summary->kind)->measured, 0);
    g_hash_table_remove(table->definitions, native);

    /* Leave the ID (ct/100) registered if another Guest has it by now: a renamed container may
     * be reported under its new path before the old path is removed. */
    if (guest_table_find(table, guest->id) == guest) {
        inventory_remove_object(table->agent->inventory, OBJECT_GUEST, guest->id);
        g_hash_table_remove(table->by_id, guest->id);
        timeline_forget_guest(table->timeline, guest->id);
    }
    g_hash_table_remove(table->by_native, native);

    guest_duplicates_queue_check(table->copies, native);
}

void guest_table_list(GuestTable *table, const char *native, int number, gboolean is_new)
{
    const GuestSummary *summary = g_hash_table_lookup(table->reported, native);
    Guest *guest = g_hash_table_lookup(table->by_native, native);
    gboolean was_active = guest && guest_state_is_active(guest->summary->state);
    if (!guest) {
        guest = add_guest_to_table(table, summary, number);
        guest->fresh = is_new;
        if (is_new)
            power_log_forget(table->power, guest->id);
        log_guest_appeared(table, guest);
        guests_missing_remove_guest(table->agent, guest->id);
    } else {
        g_autoptr(GuestSummary) before = guest->summary;
        guest->summary = guest_summary_copy(summary);
        if (before->definition != summary->definition)
            guest->measured = 0; /* it may have another boot disk */
        log_state_change(table, guest, before);
    }
    guest->unreachable = FALSE;
    guest->stale_since = summary->busy_since;

    guest_identity_update_alarm(table, guest);
    guest_definitions_update(table, guest, guest_recent_task_owner(table, guest->id));
    recheck_whether_guest_can_snapshot(table, guest);
    power_log_observe(table->power, guest);
    guest_detect_crash(table, guest, was_active);
    guest_publish_to_inventory(table, guest);
    guest_duplicates_queue_check(table->copies, summary->native);
    update_disk_alarm(table, guest);
    if (table->agent->guest_listener)
        table->agent->guest_listener->reported(table->agent, guest);

    if (!guest_state_is_active(summary->state) && guest->figures.native) {
        clear_metrics(guest);
        guest_publish_metrics(table, guest);
    }
}

static void update_guest_from_summary(GuestTableDriver *driver, const GuestSummary *summary)
{
    enum { FIRST_REPORTS_MS = 50 }; /* all guests come at once then */
    GuestTable *table = driver->table;
    GuestSummary *copy = guest_summary_copy(summary);
    g_hash_table_replace(table->reported, copy->native, copy);

    g_autofree char *name = g_utf8_make_valid(summary->name, -1);
    const LedgerReport report = {.kind = summary->kind,
                                 .native = summary->native,
                                 .name = name,
                                 .state = guest_state_name(summary->state),
                                 .traits = summary->traits,
                                 .definition = summary->definition};
    guest_ledger_set_report(table->documents->ledger, &report);

    if (driver->known)
        guest_documents_reconcile(table->documents, FALSE);
    else
        guest_documents_reconcile_within(table->documents, FIRST_REPORTS_MS);
}

static gboolean on_pause_timeout(gpointer user)
{
    Guest *guest = user;
    g_autoptr(GuestSummary) summary = g_steal_pointer(&guest->paused);
    guest->pause = 0;
    update_guest_from_summary(guest->reporter, summary);
    return G_SOURCE_REMOVE;
}

static void on_guest_summary_changed(const GuestSummary *summary, gpointer user)
{
    GuestTableDriver *driver = user;
    Guest *guest = g_hash_table_lookup(driver->table->by_native, summary->native);
    if (guest) {
        g_clear_handle_id(&guest->pause, g_source_remove);
        g_clear_pointer(&guest->paused, guest_summary_free);
    }

    const gboolean has_paused = guest && summary->state == GUEST_STATE_PAUSED &&
                                guest->summary->state == GUEST_STATE_RUNNING;
    const gboolean is_deferred =
        has_paused && g_get_monotonic_time() <= guest->steady &&
        (guest->steady == G_MAXINT64 || !guest_table_guest_has_task(driver->table, guest->id));
    if (!is_deferred) {
        update_guest_from_summary(driver, summary);
        return;
    }

    guest->reporter = driver;
    guest->paused = guest_summary_copy(summary);
    guest->pause = g_timeout_add(GUEST_SETTLE_MS, on_pause_timeout, guest);
}

static void on_guest_gone(const char *native, gpointer user)
{
    GuestTable *table = ((GuestTableDriver *)user)->table;
    if (!g_hash_table_remove(table->reported, native))
        return;

    guest_ledger_remove_report(table->documents->ledger, native);
    guest_table_unlist(table, native);
    guest_documents_reconcile(table->documents, FALSE);
}

/* A wait for a guest that is not identified yet goes on until the survey has ended. */
static void on_guest_polled(const char *native, gint64 asked, gpointer user)
{
    GuestTableDriver *driver = user;
    GuestTable *table = driver->table;
    if (g_str_equal(native, GUEST_SURVEY)) {
        driver->is_surveying = FALSE;
        guest_documents_reconcile(table->documents, TRUE);
        guest_pending_waits_poll(table->waits);
        return;
    }

    const LedgerReport *report = g_hash_table_lookup(table->documents->ledger->reports, native);
    if (report && report->is_news)
        guest_documents_reconcile(table->documents, FALSE);
    if (!report || !report->is_news)
        guest_complete_pending_waits(table->waits, native, asked);
}

/* Caches guests by their index in the metrics sample, whose order rarely changes. */
static Guest *find_guest_for_metrics(const GuestTableDriver *driver, size_t index,
                                     const char *native)
{
    gpointer *guest = &driver->measured->pdata[index];
    if (!*guest || strcmp(((const Guest *)*guest)->summary->native, native) != 0)
        *guest = g_hash_table_lookup(driver->table->by_native, native);
    return *guest;
}

/* Publishes the guests' load over the last hour, at long intervals as it changes slowly. */
static void publish_hourly_load(GuestTableDriver *driver)
{
    gint64 now = g_get_monotonic_time();
    if (driver->hours && now - driver->hours < (gint64)HISTORY_HOUR_EVERY * G_USEC_PER_SEC)
        return;

    driver->hours = now;
    PTR_EACH (const Guest, guest, driver->measured)
        if (guest && inventory_find(driver->table->agent->inventory, OBJECT_GUEST, guest->id))
            inventory_update(
                driver->table->agent->inventory, OBJECT_GUEST, guest->id,
                metrics_history_get_last_hour_cpu(driver->table->agent->history, guest->id));
}

static void on_metrics(const GuestMetrics *metrics, size_t count, gpointer user)
{
    GuestTableDriver *driver = user;
    GuestTable *table = driver->table;
    g_ptr_array_set_size(driver->measured, (gint)count);
    gboolean watched = inventory_is_watched(table->agent->inventory, OBJECT_GUEST);

    for (size_t i = 0; i < count; i++) {
        Guest *guest = find_guest_for_metrics(driver, i, metrics[i].native);
        if (guest && metrics[i].oom_kills && table->agent->guest_listener)
            table->agent->guest_listener->oom_killed(table->agent, guest, metrics[i].oom_kills,
                                                     metrics[i].oom_cause);
        /* Metrics sampled before the guest stopped may arrive after the stop event. */
        if (!guest || is_inactive_state(guest->summary->state))
            continue;

        size_t size = (size_t)metrics[i].vcpu_count * sizeof(double);
        guest->vcpu = g_realloc(guest->vcpu, size);
        if (metrics[i].vcpu && size)
            memcpy(guest->vcpu, metrics[i].vcpu, size);
        guest->figures = metrics[i];
        guest->figures.native = guest->summary->native;
        guest->figures.vcpu = metrics[i].vcpu ? guest->vcpu : NULL;
        guest->shown = FALSE;

        metrics_history_add_guest_sample(table->agent->history, guest->id, &guest->history,
                                         &guest->figures);
        if (watched)
            guest_publish_metrics(table, guest);
    }

    publish_hourly_load(driver);
}

static void set_guests_unreachable(GuestTable *table, const GuestTableDriver *driver,
                                   gint64 since)
{
    HASH_EACH (Guest, guest, table->by_native) {
        if (guest->driver != driver->driver || (!since && !guest->unreachable))
            continue;

        guest->unreachable = since != 0;
        guest->stale_since = since ? since : guest->summary->busy_since;
        if (since)
            clear_metrics(guest);
        guest_publish_to_inventory(table, guest);
        if (since)
            guest_publish_metrics(table, guest);
    }
}

static void publish_driver_health(const GuestTable *table)
{
    static const char *const states[] = {"ok", "stale", "absent"};
    json_t *list = json_array();
    PTR_EACH (const GuestTableDriver, driver, table->drivers)
        json_array_append_new(
            list, json_pack("{s:s,s:s,s:o,s:o}", "name", driver->driver->name, "state",
                            states[driver->health], "since",
                            metric_nonzero_or_null(driver->since), "reason",
                            driver->known ? wire_json_string_new(driver->reason)
                                          : json_string("it has not been reached yet")));

    json_t *fields = json_pack("{s:o}", "drivers", list);
    json_object_update(fields, table->versions);
    inventory_update(table->agent->inventory, OBJECT_NODE, table->agent->node, fields);
}

/* A node without libvirt or LXC is normal; raise an alarm only if a driver hangs, worked and is
 * now gone, or should have guests. */
static void update_hypervisor_health_alarm(const GuestTable *table,
                                           const GuestTableDriver *driver,
                                           GuestDriverHealth health, const char *reason)
{
    if (health == GUEST_DRIVER_OK)
        alarms_clear(table->agent->alarms, PROBLEM_DRIVER, driver->driver->name);
    else if (health == GUEST_DRIVER_STALE || driver->health == GUEST_DRIVER_OK)
        alarms_raise(table->agent->alarms, EVENT_ERROR, PROBLEM_DRIVER, driver->driver->name,
                     driver->driver->name,
                     "the %s of %s are shown in their last known state: %s",
                     driver->driver->label, table->agent->node,
                     reason ? reason : "their driver does not answer");
    else if (!driver->known && guest_table_lacks_stored_guest(table, driver->driver))
        alarms_raise(table->agent->alarms, EVENT_ERROR, PROBLEM_DRIVER, driver->driver->name,
                     driver->driver->name, "the %s of %s cannot be read: %s",
                     driver->driver->label, table->agent->node,
                     reason ? reason : "their driver does not answer");
}

static void on_hypervisor_health(GuestDriverHealth health, gint64 since, const char *reason,
                                 const json_t *versions, gpointer user)
{
    static const struct {
        EventSeverity severity;
        const char *text;
    } messages[] = {[GUEST_DRIVER_OK] = {EVENT_INFO, "answers"},
                    [GUEST_DRIVER_STALE] = {EVENT_WARNING, "does not answer"},
                    [GUEST_DRIVER_ABSENT] = {EVENT_WARNING, "is not available"}};
    GuestTableDriver *driver = user;
    GuestTable *table = driver->table;

    if (driver->known ? driver->health != health : health == GUEST_DRIVER_STALE)
        event_log_add(table->agent->events, messages[health].severity, driver->driver->name,
                      NULL, "the %s driver %s%s%s", driver->driver->name, messages[health].text,
                      reason ? ": " : "", reason ? reason : "");
    update_hypervisor_health_alarm(table, driver, health, reason);

    /* The first report of health follows those of all guests, as the end of a survey does. */
    const gboolean is_surveyed = !driver->known && !driver->driver->native_is_unique;
    driver->health = health;
    guest_documents_reconcile(table->documents, is_surveyed);
    if (is_surveyed)
        guest_pending_waits_poll(table->waits);

    driver->known = TRUE;
    driver->since = since;
    text_replace_with_copy(&driver->reason, reason);
    if (versions)
        json_object_update(table->versions, (json_t *)(gintptr)versions);

    set_guests_unreachable(table, driver, health == GUEST_DRIVER_OK ? 0 : since);
    publish_driver_health(table);
}

const GuestEvents guest_driver_events = {on_guest_summary_changed, on_guest_gone,
                                         on_guest_polled, on_metrics, on_hypervisor_health};
