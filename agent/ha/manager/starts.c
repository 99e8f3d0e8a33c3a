/* Starts this node's HA guests, and handles failed starts: backoff, giving up, retries. */
#include "agent/core/events.h"
#include "agent/guest/inventory/guests.h"
#include "agent/ha/away.h"
#include "agent/ha/manager/private.h"
#include "backend/base/error.h"
#include "backend/wire/params/ha.h"

#include <unistd.h>

enum {
    STABLE = 30,     /* seconds; a guest that stops sooner after starting counts as crashed */
    PAUSE_MAX = 300, /* seconds */
    RETRY = 600,     /* seconds until a failed guest is retried if nothing changes */
    CRASHES_TOLD = 3
};

/* Delays the guest's next start by 1, 2, 4, ... seconds as count grows. */
static void set_start_backoff(HaEntry *entry, guint count)
{
    gint64 pause = MIN(G_GINT64_CONSTANT(1) << MIN(count - 1, 16), PAUSE_MAX);
    entry->starts.retry = ha_clock_now() + pause * G_TIME_SPAN_SECOND;
}

static void record_failure(HaEntry *entry, const char *reason)
{
    text_set_printf(&entry->starts.error, "it did not start on %s: %s",
                    entry->manager->agent->node, reason);
    set_start_backoff(entry, ++entry->starts.failures);
}

static void reset_start_failures(HaEntry *entry)
{
    entry->starts.failures = 0;
    entry->starts.failed = 0;
    g_clear_pointer(&entry->starts.error, g_free);
}

/* ---- starting ---- */

static void on_start_requested(const json_t *result, const GError *error, gpointer user)
{
    g_autofree HaEntryKey *key = user;
    HaEntry *entry = ha_manager_find_guest_entry(key->manager, key->number);
    if (!entry || !error)
        return;

    entry->busy = FALSE;
    if (wire_error_code(error) == WIRE_ERROR_BUSY)
        set_start_backoff(entry, 1);
    else
        record_failure(entry, error->message);
}

static void on_nvram_and_tpm_restored(gpointer lacks_copy, const GError *error, gpointer user)
{
    const HaEntryKey *key = user;
    Agent *agent = key->manager->agent;
    const HaEntry *entry = ha_manager_find_guest_entry(key->manager, key->number);
    if (lacks_copy && entry)
        event_log_add(agent->events, EVENT_WARNING, entry->document->id, "ha",
                      "%s moves to %s without its UEFI variables or TPM state: the cluster has "
                      "no copy, as the guest never ran",
                      entry->document->name, agent->node);

    if (error)
        on_start_requested(NULL, error, user);
    else
        request_dispatch_as_agent(agent, "ha", "ha.start",
                                  ha_start_params_json(&(HaStartParams){.number = key->number}),
                                  on_start_requested, user);
}

void ha_entry_start_guest(HaEntry *entry)
{
    entry->busy = TRUE;
    const HaFirmwareGuest local = ha_entry_describe_for_firmware(entry);
    ha_firmware_restore(entry->manager->firmware, &local, on_nvram_and_tpm_restored,
                        ha_entry_key_new(entry));
}

void ha_on_start_ended(Agent *agent, const TaskInfo *info)
{
    HaEntry *entry = ha_manager_find_guest_entry(agent->ha, guest_number_in_id(info->object));
    if (!entry)
        return;

    entry->busy = FALSE;
    if (info->state == TASK_DONE) {
        reset_start_failures(entry);
        entry->starts.is_defined = TRUE;
        /* Record the start now: the guest may stop before it is ever observed running. */
        entry->starts.since = entry->document->wanted ? ha_clock_now() : 0;
    } else if (info->state != TASK_CANCELLED) {
        record_failure(entry, info->error ? info->error : "its task was interrupted");
    }

    ha_manager_update_watchdog_soon(agent->ha);
}

/* ---- running ---- */

/* Returns TRUE if neither a user nor Gantry stopped the guest. */
static gboolean stopped_unexpectedly(const HaEntry *entry)
{
    const HaManager *manager = entry->manager;
    if (!entry->document->wanted || entry->wish == WISH_STOP || *entry->document->to)
        return FALSE;
    if (!manager->is_held || manager->session != ha_entry_get_owning_lease_session_id(entry))
        return FALSE;
    return ha_node_shutdown_state(manager->agent->store, manager->agent->node) == HA_STAYS;
}

static gboolean is_guest_stable_since_start(const HaEntry *entry)
{
    return entry->starts.since &&
           ha_clock_now() > entry->starts.since + STABLE * G_TIME_SPAN_SECOND;
}

void ha_update_guest_crash_backoff(HaEntry *entry)
{
    if (!ha_entry_is_local(entry) || entry->busy)
        return;

    if (is_guest_stable_since_start(entry) || !entry->document->wanted)
        entry->starts.crashes = 0;
    if (ha_guest_is_active(ha_entry_find_local_guest(entry))) {
        entry->starts.since = entry->starts.since ? entry->starts.since : ha_clock_now();
        reset_start_failures(entry);
        return;
    }

    if (entry->starts.since && stopped_unexpectedly(entry) && ++entry->starts.crashes > 1)
        set_start_backoff(entry, entry->starts.crashes);
    entry->starts.since = 0;
}

void ha_reset_start_retries_on_new_config(HaEntry *entry, const HaGuestDocument *next)
{
    const HaGuestDocument *last = entry->document;
    gboolean moves = !g_str_equal(last->node, next->node);
    if (moves || (last->failed && !next->failed) || last->wanted != next->wanted) {
        reset_start_failures(entry);
        entry->starts.retry = 0;
        entry->starts.crashes = 0;
    }

    if (moves) {
        entry->starts.since = 0;
        entry->starts.is_defined = FALSE;
    }
}

/* ---- reporting to the cluster ---- */

/* Retries a failed guest when another node becomes suitable, or after RETRY. Nodes on which it
 * has not failed are preferred. */
static void retry_failed_guest_if_due(HaEntry *entry, const HaView *view, const HaGuest *guest,
                                      HaGuestDocument *next)
{
    guint32 options = placement_choose_node(&view->cluster, &guest->needs).suitable;
    guint32 gained = options & ~entry->starts.options;
    gboolean is_new = !entry->starts.failed;
    entry->starts.options = options;
    if (is_new)
        entry->starts.failed = ha_clock_now();

    next->failed =
        is_new || !entry->document->failed ||
        (!gained && ha_clock_now() < entry->starts.failed + RETRY * G_TIME_SPAN_SECOND);
    if (next->failed)
        return;

    guint32 tried = guest->needs.tried & ~gained;
    next->relocations = 0;
    json_array_clear(next->tried);
    for (guint place = 0; options & ~tried && place < view->cluster.count; place++)
        if (tried & 1U << place)
            wire_array_add(next->tried, ha_members_name_at(entry->manager->members, place));
}

char *ha_entry_describe_risk(const HaEntry *entry)
{
    const Guest *guest = ha_entry_find_local_guest(entry);
    if (guest && guest->summary->ungated)
        return g_strdup("lxc-start could start it while it runs on another node, as it lacks "
                        "Gantry's start hook: add 'lxc.include = "
                        "/usr/share/lxc/config/common.conf' to its configuration");

    const char *hook = guest_driver_of(entry->document->kind)->start_hook;
    if (hook && access(hook, X_OK) != 0)
        return g_strdup_printf("virsh could start it while it runs on another node, as %s is "
                               "missing: restore that file, and restart libvirtd",
                               hook);

    if (entry->storage.name)
        return g_strdup_printf("storage %s has failed on %s", entry->storage.name,
                               entry->document->node);

    const char *unsaved =
        ha_firmware_get_error(entry->manager->firmware, entry->document->number);
    return g_strdup(unsaved ? unsaved : "");
}

void ha_publish_guest_status(HaEntry *entry, const HaView *view)
{
    if (!ha_entry_is_local(entry) || *entry->document->to)
        return;
    const HaGuest guest = ha_view_build_guest_state(entry);
    const Guest *here = ha_entry_find_local_guest(entry);
    if (guest.busy || !guest.claimed || !view->leased)
        return;

    HaGuestDocument next = *entry->document;
    g_autoptr(json_t) tried = next.tried = json_copy(next.tried);
    if (here) {
        next.name = (char *)(gintptr)here->summary->name;
        next.memory = here->summary->memory_max;
        next.autostart = guest.undefined ? next.autostart : here->summary->autostart;
    }
    g_autofree char *risk = next.risk = ha_entry_describe_risk(entry);
    next.moved = is_guest_stable_since_start(entry) ? 0 : next.moved;

    next.failed = FALSE;
    if (guest.runs || !(guest.needs.runs || guest.undefined)) {
        next.failure = (char *)(gintptr) "";
        next.relocations = 0;
        json_array_clear(tried);
    }
    if (entry->starts.crashes >= CRASHES_TOLD)
        next.failure = (char *)(gintptr) "it keeps stopping soon after it starts, and is "
                                         "restarted with increasing delays";
    if (entry->storage.is_evicted)
        next.failure = risk;
    if (entry->starts.error)
        next.failure = entry->starts.error;

    if (ha_guest_has_failed(view, &guest))
        retry_failed_guest_if_due(entry, view, &guest, &next);

    g_autoptr(json_t) before = ha_guest_json(entry->document), after = ha_guest_json(&next);
    if (!json_equal(before, after))
        ha_entry_write_guest_document(entry, &next);
}
