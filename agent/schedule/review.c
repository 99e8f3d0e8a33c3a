#include "agent/schedule/review.h"

#include "agent/core/alarms.h"
#include "agent/schedule/nodes.h"
#include "agent/schedule/times.h"
#include "backend/wire/remedy.h"

/* The prefixes of the alarms' keys. Under "schedule/" they would be one finding with a failure.
 */

void schedule_review_clear(ScheduleReport report)
{
    alarms_clear(report.agent->alarms, PROBLEM_SCHEDULE_TIME, report.name);
    alarms_clear(report.agent->alarms, PROBLEM_SCHEDULE_AUTHOR, report.name);
}

/* Steals remedy. */
static void raise_alarm(ScheduleReport report, ProblemType type, EventSeverity severity,
                        const char *text, json_t *remedy)
{
    const Problem problem = {.type = type,
                             .subject = report.name,
                             .severity = severity,
                             .object = report.name,
                             .text = text,
                             .remedy = remedy};
    alarms_raise_problem(report.agent->alarms, &problem);
    json_decref(remedy);
}

/* ---- its time ---- */

void schedule_review_times(ScheduleReport report)
{
    if (!schedule_times_are_misread(report.document)) {
        alarms_clear(report.agent->alarms, PROBLEM_SCHEDULE_TIME, report.name);
        return;
    }

    const char *typed = schedule_times_get_event(report.document);
    g_autoptr(GError) refusal = NULL;
    g_autofree char *event = schedule_times_read(typed, &refusal);
    g_autofree char *text = NULL;
    if (event)
        text =
            g_strdup_printf("the schedule %s does not run at the times '%s': it reads them as "
                            "hours:minutes:seconds. Set them again with 'gantry schedule set "
                            "%s --when'",
                            report.name, typed, report.name);
    else
        text =
            g_strdup_printf("the schedule %s may run at other times than were meant: %s. Set "
                            "its time again with 'gantry schedule set %s --when'",
                            report.name, refusal->message, report.name);

    json_t *remedy = event ? REMEDY("schedule.set", "name", report.name, "when", typed)
                           : REMEDY("schedule.set", "name", report.name);
    raise_alarm(report, PROBLEM_SCHEDULE_TIME, EVENT_WARNING, text, remedy);
}

/* ---- its author ---- */

void schedule_review_raise_orphaned(ScheduleReport report, const char *reason)
{
    const gboolean is_job = schedule_method_is_job(report.document->method);
    g_autofree char *text = g_strdup_printf(
        "the schedule %s %s %s. Check what it does, then take it over with 'gantry schedule "
        "set "
        "%s --enabled=yes', or remove it",
        report.name, is_job ? "goes on as a job of the cluster, but" : "does not run:", reason,
        report.name);
    raise_alarm(report, PROBLEM_SCHEDULE_AUTHOR, is_job ? EVENT_WARNING : EVENT_ERROR, text,
                REMEDY("schedule.set", "name", report.name, "enabled", "yes"));
}

typedef struct {
    Agent *agent;
    char *name;
    json_t *document; /* the one that is being reviewed */
} Review;

static void review_free(Review *review)
{
    g_free(review->name);
    json_decref(review->document);
    g_free(review);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Review, review_free)

/* If the user database does not answer, the alarm stays as it is. */
static void on_rights_found(const Caller *rights, const GError *error, gpointer user)
{
    g_autoptr(Review) review = user;
    g_autofree char *path = g_strconcat(SCHEDULE_FOLDER "/", review->name, NULL);
    g_autoptr(json_t) stored = document_read(review->agent->store, path, NULL);
    if (!json_equal(stored, review->document))
        return;

    const ScheduleDocument document = schedule_document(stored);
    const ScheduleReport report = {review->agent, review->name, &document};
    if (rights)
        alarms_clear(report.agent->alarms, PROBLEM_SCHEDULE_AUTHOR, report.name);
    else if (wire_error_code(error) == WIRE_ERROR_NOT_ALLOWED)
        schedule_review_raise_orphaned(report, error->message);
}

static gboolean depends_on_author(ScheduleReport report)
{
    if (report.document->off || schedule_author_is_permanent(report.document))
        return FALSE;
    return schedule_runs_on_this_node(report.agent, report.document);
}

void schedule_review_author(ScheduleReport report, const ScheduleAuthority *authority)
{
    if (!depends_on_author(report)) {
        alarms_clear(report.agent->alarms, PROBLEM_SCHEDULE_AUTHOR, report.name);
        return;
    }

    Review *review = g_new(Review, 1);
    *review =
        (Review){report.agent, g_strdup(report.name), json_deep_copy(report.document->json)};
    authority->find_rights(report.agent, report.name, report.document, on_rights_found, review);
}
