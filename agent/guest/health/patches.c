#include "agent/guest/health/patches.h"

#include "agent/core/alarms.h"
#include "agent/guest/health/life.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/timeline/updates.h"
#include "agent/rpc/request.h"
#include "backend/updates/guest_system.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/params/snapshot.h"

enum { REVIEW_SECONDS = 60, RETRY_SECONDS = 3600 };

static void on_drop_started(const json_t *result, const GError *error, gpointer user)
{
    if (error)
        g_debug("the snapshot of an update cannot expire yet: %s", error->message);
}

/* A later update has a snapshot too, even if its record could not be stored. */
static void drop_snapshot(Agent *agent, const char *id)
{
    g_autoptr(json_t) known = guest_updates_read(agent, id);
    const SnapshotDropParams params = {
        .guest = id, .job = GUEST_UPDATES_JOB, .until = guest_updates_item(known).saved};
    request_dispatch_as_agent(agent, "updates", "snapshot.drop",
                              snapshot_drop_params_json(&params), on_drop_started, NULL);
}

static void add_problem(AlarmList *problems, const Guest *guest, const GuestUpdatesItem *known)
{
    g_autofree char *advice =
        known->expires ? g_strdup_printf("'gantry guest update %s --undo' takes it back; after "
                                         "a repair instead",
                                         guest->id)
                       : g_strdup("it has no snapshot: after a repair");

    alarm_list_add(problems, EVENT_ERROR, PROBLEM_BAD_UPDATE, guest->id, guest->id,
                   "%s %s is out of order since its update: %s. %s, run 'gantry guest updates "
                   "%s --refresh'",
                   guest->id, guest->summary->name, known->failure, advice, guest->id);
}

/* The nodes' problems are one line, so the text names no guest. */
static void add_overdue_problem(AlarmList *problems, const Agent *agent, const json_t *ids)
{
    const Problem problem = {.type = PROBLEM_UNPATCHED,
                             .severity = EVENT_WARNING,
                             .object = agent->node,
                             .text = "security updates of guests have been pending for a week. "
                                     "'gantry guest updates' lists them, and 'gantry guest "
                                     "update' installs them",
                             .affects = ids};
    alarm_list_add_problem(problems, &problem);
}

void guest_patches_review(Agent *agent)
{
    GuestTable *table = agent->guests;
    const gint64 now = g_get_monotonic_time();
    if (now < table->review_updates_at || !guest_table_is_complete(table))
        return;
    table->review_updates_at = now + REVIEW_SECONDS * G_TIME_SPAN_SECOND;

    AlarmList *problems = alarm_list_new();
    g_autoptr(GPtrArray) expired = g_ptr_array_new_with_free_func(g_free);
    g_autoptr(json_t) overdue = json_array();
    HASH_EACH (const Guest, guest, table->by_id) {
        g_autoptr(json_t) json = guest_updates_read(agent, guest->id);
        if (guest_state(guest) == GUEST_STATE_RUNNING && guest_updates_are_overdue(json))
            wire_array_add(overdue, guest->id);

        const GuestUpdatesItem known = guest_updates_item(json);
        if (known.failure)
            add_problem(problems, guest, &known);
        else if (known.expires && known.expires <= wire_now_unix_seconds())
            g_ptr_array_add(expired, g_strdup(guest->id));
    }
    if (json_array_size(overdue))
        add_overdue_problem(problems, agent, overdue);
    alarms_replace(agent->alarms, &table->review_updates_at, problems);

    PTR_EACH (const char, id, expired)
        if (!guest_table_guest_has_task(table, id))
            drop_snapshot(agent, id);
}

void guest_patches_on_task_ended(Agent *agent, const TaskInfo *info)
{
    const json_t *changes = guest_update_result(info->result).updates;
    if (changes)
        guest_updates_save(agent, info->object, changes);
    else
        guest_life_on_update_ended(agent, info);
}

void guest_patches_on_drop_ended(Agent *agent, const TaskInfo *info)
{
    const char *job = snapshot_drop_params(info->params).job;
    if (job && !g_str_equal(job, GUEST_UPDATES_JOB))
        return;

    g_autoptr(json_t) known = guest_updates_read(agent, info->object);
    const gint64 expires = guest_updates_item(known).expires;
    if (!expires)
        return;

    const gint64 again = MAX(expires, wire_now_unix_seconds() + RETRY_SECONDS);
    g_autoptr(json_t) changes = json_pack(
        "{s:o}", "expires", info->state == TASK_DONE ? json_null() : json_integer(again));
    guest_updates_save(agent, info->object, changes);
}
