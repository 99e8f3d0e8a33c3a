/* The policy "migrate": a node is drained of its running HA guests before it shuts down, and
 * undrained when it is back.
 *
 *   ha/return/NAME  {"tries":N,"began":SECONDS,"task":ID}: the node was drained for a
 *                   shutdown, not by a user. Holds the number of undrain attempts since,
 *                   and the time and task of the last one
 */
#include "agent/core/events.h"
#include "agent/ha/away.h"
#include "agent/ha/freeze.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/manager/private.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/wire/params/node.h"
#include "backend/wire/params/task.h"
#include "backend/wire/task.h"

/* A node that has just started may still be mounting its storages. */
enum { TRIES = 10, PAUSE = 30 /* seconds */ };

#define UNDRAIN_RECORD(X) X(INTEGER, tries) X(INTEGER, began) X(STRING, task)
WIRE_STRUCT(UndrainRecord, undrain_record, UNDRAIN_RECORD)

static char *undrain_record_path(const Agent *agent)
{
    return g_strconcat("ha/return/", agent->node, NULL);
}

/* Returns a new array with the ids of the HA guests that run here. */
static json_t *list_running_ha_guests(const Agent *agent)
{
    json_t *ids = json_array();
    HASH_EACH (const HaEntry, entry, agent->ha->entries)
        if (!entry->adding && ha_entry_is_local(entry) &&
            ha_guest_is_active(ha_entry_find_local_guest(entry)))
            wire_array_add(ids, entry->document->id);
    return ids;
}

/* ---- draining ---- */

static void on_drain_begun(const json_t *result, const GError *error, gpointer user)
{
    if (error)
        request_fail(user, g_error_copy(error));
    else
        request_reply_with_result(user, json_deep_copy(result));
}

static void on_undrain_record_stored(guint64 revision, const GError *error, gpointer user)
{
    Request *request = user;
    if (error) {
        request_fail(request, g_error_copy(error));
        return;
    }

    g_autoptr(json_t) ids = list_running_ha_guests(request->agent);
    const NodeDrainParams params = {
        .guests = wire_strings_from_json(ids), .order = "small-first", .skip = true};
    request_dispatch_as_agent(request->agent, "ha", "node.drain",
                              node_drain_params_json(&params), on_drain_begun, request);
}

static StoreTransaction *build_undrain_record(const Store *store, gpointer user, GError **error)
{
    g_autofree char *path = undrain_record_path(((const Request *)user)->agent);
    g_autoptr(json_t) note = undrain_record_json(&(UndrainRecord){.given.tries = true});
    return document_replace(store, path, note);
}

void ha_drain_for_shutdown(Request *request)
{
    Agent *agent = request->agent;
    g_autoptr(json_t) ids = list_running_ha_guests(agent);

    if (json_array_size(ids) == 0 || ha_freeze_seconds_left(agent->store) > 0)
        request_reply_with_result(request, json_object());
    else if (ha_maintenance_since(agent->store, agent->node))
        on_undrain_record_stored(0, NULL, request); /* user-set maintenance: never undrain */
    else
        document_commit_change(agent->store, build_undrain_record, on_undrain_record_stored,
                               request);
}

void ha_log_unmigrated_guests_at_shutdown(const Agent *agent, HaShutdownState away)
{
    g_autoptr(json_t) ids = list_running_ha_guests(agent);
    JSON_EACH (id, ids)
        event_log_add(
            agent->events, EVENT_WARNING, json_string_value(id), "ha",
            "%s did not migrate before %s goes down (%s), so it is shut down and %s",
            json_string_value(id), agent->node,
            ha_freeze_seconds_left(agent->store) > 0 ? "high availability is frozen"
                                                     : "the log of the drain says why",
            away == HA_RETURNS ? "waits for that node" : "starts elsewhere if it can");
}

/* ---- undraining ---- */

static void delete_undrain_record(const Agent *agent)
{
    g_autofree char *path = undrain_record_path(agent);
    store_commit(agent->store, document_replace(agent->store, path, NULL), NULL, NULL);
}

static void on_undrain_task_started(const json_t *result, const GError *error, gpointer user)
{
    const Agent *agent = user;
    g_autofree char *path = undrain_record_path(agent);
    g_autoptr(json_t) stored = document_read(agent->store, path, NULL);
    const UndrainRecord next = {.tries = undrain_record(stored).tries + 1,
                                .began = wire_now_unix_seconds(),
                                .task = task_reply(result).task};
    json_object_update_new(stored, undrain_record_json(&next));
    store_commit(agent->store, document_replace(agent->store, path, stored), NULL, NULL);
}

static void retry_undrain(Agent *agent)
{
    g_autofree char *path = undrain_record_path(agent);
    g_autoptr(json_t) stored = document_read(agent->store, path, NULL);
    const UndrainRecord last = undrain_record(stored);
    if (wire_now_unix_seconds() < last.began + PAUSE ||
        ha_freeze_seconds_left(agent->store) > 0)
        return;

    /* Each undrain attempt ends maintenance mode. So if the node entered maintenance after the
     * last attempt, a user requested it. */
    gboolean is_overruled =
        last.tries > 0 && ha_maintenance_since(agent->store, agent->node) > last.began;
    if (last.tries >= TRIES)
        event_log_add(agent->events, EVENT_WARNING, agent->node, "ha",
                      "not all guests have come back to %s after its shutdown: 'gantry node "
                      "undrain %s' says why",
                      agent->node, agent->node);

    if (is_overruled || last.tries >= TRIES)
        delete_undrain_record(agent);
    else
        request_dispatch_as_agent(agent, "ha", "node.undrain",
                                  node_undrain_params_json(&(NodeUndrainParams){.skip = true}),
                                  on_undrain_task_started, agent);
}

static void on_undrain_task_state(const json_t *task, const GError *error, gpointer user)
{
    if (error && wire_error_code(error) == WIRE_ERROR_CANCELLED)
        return;
    if (!error && !task_state_has_ended(task_state_of(task)))
        return;

    const json_t *result = json_object_get(task, "result");
    if (wire_get_integer(result, "moved", -1) ==
        (gint64)json_array_size(json_object_get(result, "guests")))
        delete_undrain_record(user);
    else
        retry_undrain(user);
}

void ha_undrain_after_boot(Agent *agent)
{
    g_autofree char *path = undrain_record_path(agent);
    guint64 revision;
    g_autoptr(json_t) stored = document_read(agent->store, path, &revision);
    const char *task = undrain_record(stored).task;

    if (task && *task)
        request_dispatch_as_agent(agent, "ha", "task.show",
                                  task_show_params_json(&(TaskShowParams){.task = task}),
                                  on_undrain_task_state, agent);
    else if (revision)
        retry_undrain(agent);
}
