/* Puts the guest table together, and carries out what guest_reconcile() decides about it. */
#include "agent/cluster/cluster.h"
#include "agent/core/events.h"
#include "agent/core/inventory.h"
#include "agent/core/test_guests.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/identity.h"
#include "agent/guest/recovery/leftover.h"
#include "agent/guest/recovery/originals.h"
#include "agent/guest/recovery/rivals.h"
#include "agent/guest/recovery/site_marks.h"
#include "agent/guest/recovery/start_gate.h"
#include "agent/guest/timeline/power.h"
#include "agent/guest/timeline/record.h"
#include "agent/task/manager.h"
#include "backend/base/each.h"
#include "backend/guest/spec/traits.h"

#include <string.h>

static void running_task_free(gpointer data)
{
    GuestRunningTask *work = data;
    g_free(work->task);
    g_free(work->owner);
    g_free(work);
}

static void guest_free(gpointer data)
{
    Guest *guest = data;
    g_clear_handle_id(&guest->pause, g_source_remove);
    guest_summary_free(guest->paused);
    guest_summary_free(guest->summary);
    g_free(guest->vcpu);
    g_free(guest->called);
    g_free(guest->snapshot_refusal);
    g_free(guest->actor);
    g_free(guest->id);
    g_free(guest);
}

static void guest_table_driver_entry_free(gpointer data)
{
    GuestTableDriver *driver = data;
    if (driver->observer)
        driver->driver->observe_stop(driver->observer);
    g_ptr_array_unref(driver->measured);
    g_free(driver->reason);
    g_free(driver);
}

static void on_document_changed(int number, gpointer user)
{
    GuestTable *table = user;
    table->review_updates_at = 0;

    for (size_t i = 0; guest_drivers[i]; i++) {
        g_autofree char *id =
            g_strdup_printf("%s/%d", guest_kind_name(guest_drivers[i]->kind), number);
        Guest *guest = guest_table_find(table, id);
        if (!guest)
            continue;

        guest_definitions_update(table, guest, NULL);
        guest_publish_to_inventory(table, guest);
        guest_duplicates_queue_check(table->copies, guest->summary->native);
    }
}

/* The action that follows publishes the guest under its new number. */
static void renumber_guest(GuestTable *table, const char *native, int to)
{
    Guest *guest = g_hash_table_lookup(table->by_native, native);
    if (!guest)
        return;

    /* Two guests may be exchanging their numbers. */
    if (guest_table_find(table, guest->id) == guest) {
        inventory_remove_object(table->agent->inventory, OBJECT_GUEST, guest->id);
        g_hash_table_remove(table->by_id, guest->id);
    }

    g_autofree char *before = guest->id;
    if (!guest->former_number)
        guest->former_number = guest->number;
    guest->number = to;
    guest->id = g_strdup_printf("%s/%d", guest_kind_name(guest->summary->kind), to);
    memset(&guest->history, 0, sizeof guest->history);
    g_hash_table_replace(table->by_id, guest->id, guest);

    event_log_add(
        table->agent->events, EVENT_WARNING, guest->id, NULL,
        "%s was renumbered from %s to %s: another guest in the cluster has its old number",
        guest->summary->name, before, guest->id);
}

static void check_late_state(GuestTable *table, const char *native)
{
    Guest *guest = g_hash_table_lookup(table->by_native, native);
    if (!guest || guest->summary->state != GUEST_STATE_STOPPED)
        return;
    guest_detect_unobserved_stop(table, guest);
    guest_publish_to_inventory(table, guest);
}

static void request_survey(const GuestTable *table)
{
    PTR_EACH (GuestTableDriver, driver, table->drivers) {
        if (driver->driver->native_is_unique || driver->is_surveying || !driver->known)
            continue;

        driver->is_surveying = TRUE;
        driver->driver->observe_refresh(driver->observer, GUEST_SURVEY);
    }
}

static void carry_out(const ReconcileAction *action, gpointer user)
{
    GuestTable *table = user;
    switch (action->verb) {
    case RECONCILE_UNLIST:
        guest_table_unlist(table, action->native);
        break;
    case RECONCILE_RENUMBER:
        renumber_guest(table, action->native, action->number);
        break;
    case RECONCILE_LIST:
    case RECONCILE_ADD:
        guest_table_list(table, action->native, action->number, action->verb == RECONCILE_ADD);
        break;
    case RECONCILE_REPLACED:
        guest_identity_tell_replacement(table, &action->claim->entry);
        break;
    case RECONCILE_LATE_STATE:
        check_late_state(table, action->native);
        break;
    case RECONCILE_REMOVE:
        guest_leftover_remove(table, action->native, action->number);
        break;
    case RECONCILE_RENAME:
        guest_originals_rename(table, action->native);
        break;
    case RECONCILE_UNMARK:
        guest_originals_unmark(table, action->number);
        break;
    case RECONCILE_SURVEY:
        request_survey(table);
        break;
    default:
        break;
    }
}

static void queue_duplicate_check(GuestTable *table, const char *native)
{
    guest_duplicates_queue_check(table->copies, native);
}

GuestTable *guest_table_new(Agent *agent)
{
    static const GuestDocumentsEvents documents_events = {
        .changed = on_document_changed, .reconcile = guest_table_reconcile, .act = carry_out};
    GuestTable *table = g_new0(GuestTable, 1);
    table->agent = agent;
    table->by_native = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, guest_free);
    table->by_id = g_hash_table_new(g_str_hash, g_str_equal);
    table->drivers = g_ptr_array_new_with_free_func(guest_table_driver_entry_free);
    table->works = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, running_task_free);
    table->departed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    table->versions = json_object();
    table->waits = guest_pending_waits_new();
    table->reported = g_hash_table_new_full(g_str_hash, g_str_equal, NULL,
                                            (GDestroyNotify)guest_summary_free);

    for (size_t i = 0; guest_drivers[i]; i++) {
        GuestTableDriver *driver = g_new(GuestTableDriver, 1);
        *driver = (GuestTableDriver){table, guest_drivers[i], .measured = g_ptr_array_new(),
                                     .health = GUEST_DRIVER_ABSENT};
        g_ptr_array_add(table->drivers, driver);
    }

    table->documents = guest_documents_new(agent->store, agent->node, &documents_events, table);
    guest_documents_reconcile(table->documents, FALSE);

    table->timeline = timeline_new(table);
    table->power = power_log_new(table);
    table->definitions = guest_definitions_new();
    table->metadata_writes = json_object();
    table->lost = lost_guests_new(agent->inventory, agent->store, table->documents);
    lost_guests_set_unreachable_nodes(table->lost, cluster_manager_lost_nodes(agent->cluster));
    table->copies = guest_duplicates_new(table);
    table->originals = guest_originals_new(table, queue_duplicate_check);
    table->site_marks = guest_site_marks_new(table, start_gate_update_site_holds);
    table->rivals = guest_rivals_new(table, queue_duplicate_check);
    table->gate = start_gate_new(table);

    return table;
}

/* Releases before 0.6.0 retired no numbers. The record of tasks knows the recent ones. */
static void retire_numbers_of_past_tasks(const GuestTable *table)
{
    const TaskManager *manager = table->agent->tasks;
    const TaskEngine *engine = manager ? task_manager_get_engine(manager) : NULL;
    if (!engine)
        return;

    g_autoptr(GPtrArray) tasks = task_engine_list(engine, G_MAXUINT);
    PTR_EACH (const TaskInfo, task, tasks) {
        if (task->state != TASK_DONE || test_guest_has_name(task->name))
            continue;

        const int number = guest_number_in_id(task->object);
        if (number && guest_documents_number_is_free(table->documents, number))
            guest_documents_retire(table->documents, number);
    }
}

void guest_table_start_observers(GuestTable *table)
{
    retire_numbers_of_past_tasks(table);

    const Agent *agent = table->agent;
    const GuestSettings settings = {agent->config->libvirt_uri,
                                    (const char *const *)agent->config->lxc_paths};
    PTR_EACH (GuestTableDriver, driver, table->drivers)
        driver->observer = driver->driver->observe(&settings, g_main_context_default(),
                                                   &guest_driver_events, driver);

    guest_pending_waits_poll(table->waits);
}

void guest_table_free(GuestTable *table)
{
    if (!table)
        return;
    g_ptr_array_unref(table->drivers);
    g_ptr_array_unref(table->waits);
    g_hash_table_destroy(table->by_id);
    g_hash_table_destroy(table->by_native);
    g_hash_table_destroy(table->reported);
    g_hash_table_destroy(table->works);
    g_hash_table_destroy(table->departed);
    start_gate_free(table->gate);
    guest_rivals_free(table->rivals);
    guest_site_marks_free(table->site_marks);
    guest_originals_free(table->originals);
    guest_duplicates_free(table->copies);
    lost_guests_free(table->lost);
    g_hash_table_destroy(table->definitions);
    json_decref(table->metadata_writes);
    power_log_free(table->power);
    timeline_free(table->timeline);
    guest_documents_free(table->documents);
    json_decref(table->versions);
    g_free(table);
}

void guest_table_set_task(GuestTable *table, const char *id, const char *task,
                          const char *owner)
{
    Guest *guest = guest_table_find(table, id);
    if (task) {
        GuestRunningTask *work = g_new(GuestRunningTask, 1);
        *work = (GuestRunningTask){g_strdup(task), g_strdup(owner)};
        g_hash_table_replace(table->works, g_strdup(id), work);
    } else {
        g_hash_table_remove(table->works, id);
    }

    /* A guest is not missing while a task has it. */
    if (!guest) {
        const GuestClaim *claim =
            guest_ledger_get_claim(table->documents->ledger, guest_number_in_id(id));
        if (claim && claim->is_missing)
            guest_documents_reconcile_within(table->documents, 0);
        return;
    }

    guest->acted = g_get_monotonic_time();
    if (owner)
        text_replace_with_copy(&guest->actor, owner);
    guest_publish_to_inventory(table, guest);
}

void guest_table_flush_to_store(GuestTable *table)
{
    guest_documents_schedule_flush(table->documents);
    guest_definitions_flush(table);
}
