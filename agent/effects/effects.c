#include "agent/effects/effects.h"

#include "agent/effects/compare.h"
#include "agent/effects/duties.h"
#include "agent/effects/examine.h"
#include "agent/effects/prediction.h"
#include "agent/guest/inventory/guests.h"
#include "agent/ha/facts.h"
#include "agent/peer/session.h"
#include "agent/rpc/dry_run.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/effects.h"

enum { NAMED_MAX = 10 };

typedef struct {
    Request *change;
    Prediction *prediction;
    json_t *cases;    /* of EffectsCase: the guests that the change touches */
    json_t *findings; /* of EffectsFinding, by the guest's ID */
    GError *refusal;  /* why the edit of a definition would fail */
    guint open;       /* answers that are awaited */
} Survey;

/* The examination of one node's guests. */
typedef struct {
    Survey *survey;
    json_t *cases;
} Visit;

/* ---- the request ---- */

static void answer_question(const json_t *result, const GError *error, gpointer question)
{
    request_finish_with_worker_result(json_deep_copy(result), error, question);
}

Request *effects_unwrap_change(Request *question)
{
    const EffectsQuestion asked = effects_question(question->params);
    Caller planner = *question->caller;
    planner.is_dry_run = TRUE;

    /* The user confirms only after reading the answer. */
    json_t *params = json_deep_copy(asked.params);
    (void)json_object_del(params, "confirm");

    Request *change =
        request_new(question->agent, &planner, wire_method_find(asked.method), params);
    change->role = question->role;
    change->done = answer_question;
    change->done_user = question;
    return change;
}

static guint get_seconds(const Request *change)
{
    const Request *question = change->done_user;
    const EffectsQuestion asked = effects_question(question->params);
    return (guint)WIRE_OR(asked, timeout, EFFECTS_PLAN_SECONDS);
}

/* ---- the answer ---- */

/* failures: the guests' names, by the reason. */
static json_t *describe_unchecked(const json_t *failures)
{
    json_t *lines = json_array();
    JSON_MEMBERS (reason, names, failures) {
        g_autoptr(GString) text = g_string_new(NULL);
        STRINGS_EACH (name, wire_strings_from_json(names))
            if (EACH_INDEX(name) < NAMED_MAX)
                text_append_item(text, ", ", "%s", name);

        if (json_array_size(names) > NAMED_MAX)
            g_string_append_printf(text, " and %zu more", json_array_size(names) - NAMED_MAX);
        wire_array_add_printf(lines, "%s: %s", text->str, reason);
    }
    return lines;
}

static json_t *build_answer(const Survey *survey)
{
    /* A reason can name the node's paths and other tenants' guests. */
    const EffectsStyle style = {.reported = survey->prediction->reported,
                                .warns_of_ends = survey->prediction->warns_of_ends,
                                .hides_reasons = survey->change->caller->confined};
    g_autoptr(json_t) effects = json_array();
    g_autoptr(json_t) failures = json_object();

    WIRE_EACH (effects_case, guest, survey->cases) {
        const EffectsFinding found =
            effects_finding(json_object_get(survey->findings, guest.id));
        effects_compare(&guest, &found, &style, effects);
        if (!found.failure)
            continue;

        const char *reason = style.hides_reasons ? "it could not be examined" : found.failure;
        if (!json_object_get(failures, reason))
            json_object_set_new(failures, reason, json_array());
        wire_array_add(json_object_get(failures, reason), guest.name);
    }

    json_t *answer =
        json_pack("{s:O,s:o}", "effects", effects, "unchecked", describe_unchecked(failures));
    if (survey->prediction->remark)
        json_object_set_new(answer, "remarks", json_pack("[s]", survey->prediction->remark));
    return answer;
}

static void finish_if_last(Survey *survey)
{
    if (--survey->open > 0)
        return;

    if (survey->refusal)
        request_fail(survey->change, survey->refusal);
    else
        request_reply_with_result(survey->change, build_answer(survey));

    prediction_free(survey->prediction);
    json_decref(survey->cases);
    json_decref(survey->findings);
    g_free(survey);
}

/* ---- visiting the nodes ---- */

static void mark_unchecked(const Survey *survey, const json_t *cases, const char *reason)
{
    WIRE_EACH (effects_case, guest, cases)
        json_object_set_new(survey->findings, guest.id,
                            effects_finding_json(&(EffectsFinding){.failure = reason}));
}

static void on_examined(gpointer result, const GError *error, gpointer user)
{
    g_autofree Visit *visit = user;
    g_autoptr(json_t) cases = visit->cases;
    g_autoptr(json_t) answer = result;
    Survey *survey = visit->survey;

    const WireErrorCode code = wire_error_code(error);
    const gboolean is_silent = code == WIRE_ERROR_TIMEOUT || code == WIRE_ERROR_UNAVAILABLE;
    if (!error)
        (void)json_object_update(survey->findings, json_object_get(answer, "guests"));
    else if (survey->prediction->edit && !is_silent)
        survey->refusal = g_error_copy(error);
    else
        mark_unchecked(survey, cases, error->message);

    finish_if_last(survey);
}

#define PEER_VISIT(X) X(TEXT, own) X(TEXT, node) X(INTEGER, port) X(TEXT, user) X(JSON, params)
WIRE_STRUCT(PeerVisit, peer_visit, PEER_VISIT)

static gpointer ask_peer(gpointer data, GError **error)
{
    const PeerVisit visit = peer_visit(data);
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers)
        return NULL;

    const PeerTarget to = {peers, visit.own, visit.node, (guint)visit.port, visit.user};
    return peer_call(to, "change.examine", json_deep_copy(visit.params), error);
}

static gboolean check_peer_can_answer(const Agent *agent, const char *node, GError **error)
{
    if (ha_node_is_lost(agent, node))
        return wire_fail(error, WIRE_ERROR_UNREACHABLE, "%s is offline", node);
    return TRUE;
}

static void visit_peer(Visit *visit, const char *node, guint seconds)
{
    const Request *change = visit->survey->change;
    const Agent *agent = change->agent;

    g_autoptr(GError) failure = NULL;
    if (!check_peer_can_answer(agent, node, &failure)) {
        on_examined(NULL, failure, visit);
        return;
    }

    g_autoptr(json_t) params = json_pack("{s:{s:o},s:i}", "order", "cases",
                                         json_deep_copy(visit->cases), "timeout", (int)seconds);
    const PeerVisit call = {agent->node, node, agent->config->cluster_port, change->user,
                            params};
    g_autofree char *key = g_strconcat("the guests of ", node, NULL);
    worker_submit_json_in_out(agent->workers, key, seconds * 1000, ask_peer,
                              peer_visit_json(&call), on_examined, visit);
}

static void visit_nodes(Survey *survey)
{
    const Agent *agent = survey->change->agent;
    const guint seconds = get_seconds(survey->change);

    g_autoptr(json_t) nodes = json_object();
    WIRE_EACH (effects_case, guest, survey->cases) {
        if (!survey->prediction->edit && !duties_need_examination(guest.before, guest.after))
            continue;

        if (!json_object_get(nodes, guest.node))
            json_object_set_new(nodes, guest.node, json_array());
        json_array_append(json_object_get(nodes, guest.node), guest.json);
    }

    JSON_MEMBERS (node, cases, nodes) {
        Visit *visit = g_new(Visit, 1);
        *visit = (Visit){survey, json_incref(cases)};
        survey->open++;

        if (g_str_equal(node, agent->node))
            effects_examine(agent, cases, g_steal_pointer(&survey->prediction->order), seconds,
                            on_examined, visit);
        else
            visit_peer(visit, node, seconds);
    }
}

/* ---- the guests that a change touches ---- */

static json_t *list_guests(const Agent *agent, const Prediction *prediction)
{
    if (prediction->guest)
        return json_pack("[O]", prediction->guest);
    return guest_table_list_cluster_guests(agent->guests, NULL);
}

static json_t *list_cases(const Agent *agent, const Prediction *prediction)
{
    const DutiesScope scope = {.places = prediction->places,
                               .sites = prediction->changed != NULL};
    g_autoptr(DutiesView) present = duties_view_new(agent, NULL, scope);
    g_autoptr(DutiesView) future = duties_view_new(agent, prediction->documents, scope);
    g_autoptr(json_t) guests = list_guests(agent, prediction);
    json_t *cases = json_array();

    WIRE_EACH (cluster_guest_item, guest, guests) {
        const json_t *changed = prediction->changed ? prediction->changed : guest.json;
        g_autoptr(json_t) before = duties_of_guest(present, guest.json);
        g_autoptr(json_t) after = duties_of_guest(future, changed);
        if (!prediction->edit && json_equal(before, after))
            continue;

        const EffectsCase one = {guest.id, guest.name, guest.node, before, after};
        json_array_append_new(cases, effects_case_json(&one));
    }
    return cases;
}

static void begin_survey(json_t *documents, const GError *refusal, gpointer user)
{
    Request *change = user;
    if (refusal) {
        request_fail(change, g_error_copy(refusal));
        return;
    }

    GError *error = NULL;
    Prediction *prediction = prediction_new(change, documents, &error);
    if (!prediction) {
        request_fail(change, error);
        return;
    }

    Survey *survey = g_new(Survey, 1);
    *survey = (Survey){.change = change,
                       .prediction = prediction,
                       .cases = list_cases(change->agent, prediction),
                       .findings = json_object(),
                       .open = 1};
    visit_nodes(survey);
    finish_if_last(survey);
}

void effects_serve_change(Request *change)
{
    if (prediction_needs_documents(change->method))
        dry_run_predict_documents(change, begin_survey, change);
    else
        begin_survey(NULL, NULL, change);
}

#define EXAMINE_PARAMS(X) X(JSON, order) X(INTEGER, timeout)
WIRE_STRUCT(ExamineParams, examine_params, EXAMINE_PARAMS)

void effects_serve_examination(Request *request)
{
    const ExamineParams params = examine_params(request->params);
    effects_examine(request->agent, json_object_get(params.order, "cases"), NULL,
                    (guint)params.timeout, request_finish_with_worker_result, request);
}
