/* guest.updates, the task that refreshes one of its rows, and guest.update_all. */
#include "agent/action/run.h"
#include "agent/cluster/nodes.h"
#include "agent/guest/change/system_update.h"
#include "agent/guest/health/patches.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/timeline/updates.h"
#include "agent/rpc/handlers.h"
#include "agent/task/agent_call.h"
#include "backend/base/error_reason.h"
#include "backend/updates/guest_system.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/values/selection.h"

enum { ASKED_AT_ONCE = 4, BUSY_SECONDS = 900, NAMED_MAX = 20 };

/* ---- guest.updates ---- */

static gboolean is_selected(const json_t *guest, WireStrings words)
{
    STRINGS_EACH (word, words)
        if (selection_word_includes(selection_guest_from_json(guest), word))
            return TRUE;
    return words.count == 0;
}

static void serve_list(Request *request)
{
    const GuestUpdatesParams params = guest_updates_params(request->params);
    g_autoptr(json_t) guests = guest_table_list_cluster_guests(request->agent->guests, NULL);
    json_t *rows = json_array();

    WIRE_EACH (cluster_guest_item, guest, guests) {
        if (!is_selected(guest.json, params.guests))
            continue;

        json_t *row = guest_updates_read(request->agent, guest.id);
        (void)json_object_update(row, guest.json);
        (void)json_object_del(row, "native");
        if (!params.packages)
            (void)json_object_del(row, "packages");

        guest_updates_set_status(row, wire_now_unix_seconds());
        (void)json_array_append_new(rows, row);
    }
    request_reply_with_result(request, json_pack("{s:o}", "guests", rows));
}

const HandlerRow handlers_guest_updates[] = {
    {"guest.updates", serve_list},
    {NULL, NULL},
};

/* ---- guest.update_all ---- */

static gboolean check_window(const TaskRequest *request, GError **error)
{
    const char *window = guest_update_all_params(request->params).window;
    if (!window)
        return TRUE;

    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    const int minute = 60 * g_date_time_get_hour(now) + g_date_time_get_minute(now);
    gboolean is_open = FALSE;
    if (!guest_updates_parse_window(window, minute, &is_open, error))
        return FALSE;
    if (!is_open)
        return wire_fail(error, WIRE_ERROR_CANCELLED, "not begun outside the window %s",
                         window);
    return TRUE;
}

static gboolean check_all(TaskStart *start, GError **error)
{
    task_start_set_object(start, "", "updates", "");

    g_autofree char *older = cluster_nodes_find_older(start->agent->store);
    if (older)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "node %s runs an earlier release, which cannot update the systems of "
                         "guests: upgrade it first",
                         older);

    gboolean is_open = FALSE;
    const char *window = guest_update_all_params(start->params).window;
    return !window || guest_updates_parse_window(window, 0, &is_open, error);
}

/* Those that a short window has left out come first the next time, and so does a failed one. */
static int compare_longest_due_first(gconstpointer a, gconstpointer b)
{
    const GuestUpdatesItem one = guest_updates_item(*(json_t *const *)a);
    const GuestUpdatesItem other = guest_updates_item(*(json_t *const *)b);
    if (one.given.failure != other.given.failure)
        return one.given.failure ? -1 : 1;
    return (one.updated > other.updated) - (one.updated < other.updated);
}

static json_t *build_calls(const TaskRequest *request)
{
    if (guest_update_all_params(request->params).only_refresh)
        return json_pack("[{s:s}]", "method", "guest.updates_refresh");

    GuestUpdateParams params = guest_update_params(request->params);
    params.if_possible = true;
    return json_pack("[{s:s,s:o}]", "method", "guest.update", "params",
                     guest_update_params_json(&params));
}

/* Returns the first word that means none of the guests, or NULL. */
static const char *find_unknown_word(WireStrings words, const json_t *guests)
{
    STRINGS_EACH (word, words) {
        gboolean is_known = g_str_equal(word, SELECTION_NOBODY);
        JSON_EACH (guest, guests)
            is_known |= selection_guest_is_called(selection_guest_from_json(guest), word);
        if (!is_known)
            return word;
    }
    return NULL;
}

/* A misspelt exception would have the guest updated that was to be spared. */
static gboolean check_words(const Selection *selection, const json_t *guests, const Job *job,
                            GError **error)
{
    const char *exception = find_unknown_word(selection->except, guests);
    if (exception)
        return wire_fail_reason(error, WIRE_REASON_NO_SUCH_GUEST, WIRE_ERROR_NOT_FOUND,
                                "except",
                                "no guest was begun, since there is no guest %s to leave out: "
                                "correct 'except'",
                                exception);

    const char *missing = find_unknown_word(selection->guests, guests);
    if (missing)
        job_fall_short(job, "there is no guest %s: correct 'guests'", missing);
    return TRUE;
}

static json_t *list_targets(const TaskRequest *request, const Job *job, GError **error)
{
    g_autoptr(json_t) listed = task_call_agent(request, "guest.updates", NULL, error);
    if (!listed)
        return NULL;

    const GuestUpdateAllParams params = guest_update_all_params(request->params);
    const Selection selection = {SELECTION_NARROWS, params.guests, params.tags, params.pools,
                                 params.except};
    if (!check_words(&selection, guest_updates_result(listed).guests, job, error))
        return NULL;

    g_autoptr(GPtrArray) guests = g_ptr_array_new();
    JSON_EACH (guest, guest_updates_result(listed).guests)
        if (selection_includes(&selection, selection_guest_from_json(guest)))
            g_ptr_array_add(guests, guest);
    if (guests->len == 0)
        return wire_fail_reason_null(error, WIRE_REASON_NO_SUCH_GUEST, WIRE_ERROR_NOT_FOUND,
                                     NULL,
                                     "no guest is selected: check its guests, tags and pools");

    g_ptr_array_sort(guests, compare_longest_due_first);
    g_autoptr(json_t) calls = build_calls(request);
    json_t *targets = json_array();
    PTR_EACH (json_t, json, guests) {
        const GuestUpdatesItem guest = guest_updates_item(json);
        const ActionTarget target = {guest.id, guest.name, guest.node, calls};
        (void)json_array_append_new(targets, action_target_json(&target));
    }
    return targets;
}

typedef enum {
    FATE_FAILED,
    FATE_SILENT,
    FATE_UPDATED,
    FATE_AS_IT_WAS,
    FATE_SKIPPED,
    FATE_LEFT,
    FATES
} Fate;

static Fate find_fate(const ActionOutcome *outcome)
{
    const GuestUpdateResult result = guest_update_result(outcome->result);
    const WireErrorCode code = wire_error_from_name(plan_obstacle(outcome->error).code);
    if (result.skipped)
        return outcome->error ? FATE_SILENT : FATE_SKIPPED;
    if (outcome->error)
        return code == WIRE_ERROR_CANCELLED && !outcome->task ? FATE_LEFT : FATE_FAILED;
    return result.changed || result.rebooted ? FATE_UPDATED : FATE_AS_IT_WAS;
}

static void append_guests(GString *summary, const json_t *outcomes, Fate fate,
                          const char *label)
{
    int count = 0;
    WIRE_EACH (action_outcome, outcome, outcomes) {
        if (find_fate(&outcome) != fate)
            continue;

        if (++count == 1)
            text_append_item(summary, "; ", "%s: %s", label, outcome.name);
        else if (count <= NAMED_MAX)
            g_string_append_printf(summary, ", %s", outcome.name);
    }
    if (count > NAMED_MAX)
        g_string_append_printf(summary, " and %d more", count - NAMED_MAX);
}

/* Gives the action's result its summary. Fails with that, and with the worst error. */
static gboolean sum_up(const TaskRequest *request, json_t *result, GError **error)
{
    const gboolean only_asks = guest_update_all_params(request->params).only_refresh;
    const char *const labels[FATES] = {
        only_asks ? "not asked" : "stopped at", "not answering", "updated",
        only_asks ? "asked" : "unchanged",      "skipped",       "not begun"};
    const json_t *outcomes = action_result(result).targets;
    g_autoptr(GString) summary = g_string_new(NULL);
    for (Fate fate = 0; fate < FATES; fate++)
        append_guests(summary, outcomes, fate, labels[fate]);

    PlanObstacle worst = {0};
    gboolean has_updated = FALSE;
    WIRE_EACH (action_outcome, outcome, outcomes) {
        has_updated |= find_fate(&outcome) == FATE_UPDATED;
        if (outcome.error && (!worst.json || find_fate(&outcome) == FATE_FAILED))
            worst = plan_obstacle(outcome.error);
        (void)json_object_del(json_object_get(outcome.json, "result"), "updates");
    }

    wire_set_string(result, "summary", summary->str);
    wire_set_boolean(result, "changed", has_updated);
    if (!worst.json)
        return TRUE;

    return wire_fail_remedy(error, json_deep_copy(worst.remedy_call), WIRE_ERROR_FAILED, NULL,
                            "%s. %s: %s", summary->str, worst.name, worst.text);
}

static gboolean run_all(const TaskRequest *request, const Job *job, json_t **result,
                        GError **error)
{
    g_autoptr(json_t) targets = list_targets(request, job, error);
    if (!targets)
        return FALSE;

    const gboolean only_asks = guest_update_all_params(request->params).only_refresh;
    const ActionPace pace = {.parallel = ASKED_AT_ONCE,
                             .in_turn = !only_asks,
                             .busy = BUSY_SECONDS,
                             .may_begin = check_window};
    (void)action_run_paced(request, job, targets, &pace, result, NULL);
    if (!job_may_continue(job, error))
        return FALSE;
    if (job_is_dry_run(job))
        return TRUE;
    return sum_up(request, *result, error);
}

const TaskKind guest_updates_task_kinds[] = {
    {.method = "guest.updates_refresh",
     .lane = TASK_LANE_PATIENT,
     .has_dry_run = TRUE,
     .reports = TRUE,
     .history = TASK_HISTORY_CHANGES,
     .check = system_refresh_check,
     .run = system_refresh_run,
     .ended = guest_patches_on_task_ended},
    {.method = "guest.update_all",
     .lane = TASK_LANE_FREE,
     .has_dry_run = TRUE,
     .reports = TRUE,
     .grace = 600,
     .check = check_all,
     .run = run_all,
     .recover = action_recover},
    {.method = NULL},
};
