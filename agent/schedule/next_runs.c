#include "agent/schedule/next_runs.h"

#include "agent/schedule/calendar.h"
#include "backend/base/text.h"
#include "backend/wire/params/results.h"

/* ---- answers to changes ---- */

enum { RUNS_SHOWN = 3, CHANGE_DEADLINE = 30000 /* ms */, WEEKDAY_SUFFICES = 6 * 86400 /* s */ };

typedef struct {
    Request *request;
    gboolean is_new, is_quiet;
    RequestHandler then;
} Forecast;

/* Maps a calendar event to an array of its next times, which is not empty. */
static gpointer compute_next_runs(gpointer data, GError **error)
{
    const char *event = json_string_value(data);
    g_autoptr(json_t) runs = json_array();
    gint64 time = wire_now_unix_seconds();
    while (json_array_size(runs) < RUNS_SHOWN) {
        if (!calendar_next_elapse(event, time, &time, error))
            return NULL;
        if (time == CALENDAR_NEVER)
            break;

        json_array_append_new(runs, json_integer(time));
    }

    if (json_array_size(runs) == 0)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "when",
                                    "'%s' is in the past and never occurs again", event);
    return g_steal_pointer(&runs);
}

static char *format_run(gint64 seconds, gboolean with_date)
{
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_local(seconds);
    if (!time)
        return g_strdup("?");

    g_autofree char *format = g_strconcat(with_date ? "%a %F" : "%a", " %H:%M",
                                          g_date_time_get_second(time) ? ":%S" : "", NULL);
    return g_date_time_format(time, format);
}

/* In the node's time zone, like the event. It is short, since the console has one line for it.
 */
static json_t *describe_runs(const json_t *runs)
{
    const gint64 last = json_integer_value(json_array_get(runs, json_array_size(runs) - 1));
    const gboolean with_date = last - wire_now_unix_seconds() > WEEKDAY_SUFFICES;
    g_autoptr(GString) times = g_string_new(NULL);
    JSON_EACH (run, runs) {
        g_autofree char *time = format_run(json_integer_value(run), with_date);
        text_append_item(times, ", ", "%s", time);
    }

    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    return json_sprintf("Next runs: %s%s (%s)", times->str,
                        json_array_size(runs) < RUNS_SHOWN ? ", and no more" : "",
                        g_date_time_get_timezone_abbreviation(now));
}

static void on_next_runs_computed(gpointer result, const GError *error, gpointer user)
{
    g_autofree Forecast *forecast = user;
    g_autoptr(json_t) runs = result;
    Request *request = forecast->request;
    if (!runs && forecast->is_new) {
        request_fail(request, g_error_copy(error));
        return;
    }

    if (runs && !forecast->is_quiet) {
        json_object_set(request->notes, "next_runs", runs);
        json_object_set_new(request->notes, "remarks", json_pack("[o]", describe_runs(runs)));
    }
    forecast->then(request);
}

void schedule_note_next_runs(Request *request, const char *event, gboolean is_new,
                             gboolean is_quiet, RequestHandler then)
{
    if (is_quiet && !is_new) {
        then(request);
        return;
    }

    Forecast *forecast = g_new(Forecast, 1);
    *forecast = (Forecast){request, is_new, is_quiet, then};
    worker_submit_json_in_out(request->agent->workers, "calendar", CHANGE_DEADLINE,
                              compute_next_runs, json_string(event), on_next_runs_computed,
                              forecast);
}

/* ---- answers with lists of schedules ---- */

enum { LIST_DEADLINE = 5000 /* ms */ };

typedef struct {
    Request *request;
    json_t *answer, *rows; /* `rows` is borrowed from `answer` */
} Listing;

/* Maps {schedule: calendar event} to {schedule: next time}. */
static gpointer compute_next_run_times(gpointer events, GError **error)
{
    json_t *times = json_object();
    gint64 next;
    JSON_MEMBERS (name, event, events)
        if (calendar_next_elapse(json_string_value(event), wire_now_unix_seconds(), &next,
                                 NULL) &&
            next != CALENDAR_NEVER)
            wire_set_integer(times, name, next);
    return times;
}

static void on_next_run_times_computed(gpointer result, const GError *error, gpointer user)
{
    g_autofree Listing *listing = user;
    g_autoptr(json_t) times = result;
    WIRE_EACH (schedule_item, row, listing->rows)
        (void)json_object_set(row.json, "next", json_object_get(times, WIRE_OR(row, name, "")));
    request_reply_with_result(listing->request, listing->answer);
}

void schedule_reply_with_next_run_times(Request *request, json_t *answer, json_t *rows)
{
    g_autoptr(json_t) events = json_object();
    WIRE_EACH (schedule_item, row, rows)
        if (!row.given.next && row.enabled)
            json_object_set_new(events, WIRE_OR(row, name, ""),
                                json_string(WIRE_OR(row, event, "")));
    if (json_object_size(events) == 0) {
        request_reply_with_result(request, answer);
        return;
    }

    Listing *listing = g_new(Listing, 1);
    *listing = (Listing){request, answer, rows};
    worker_submit_json_in_out(request->agent->workers, "calendar for lists", LIST_DEADLINE,
                              compute_next_run_times, g_steal_pointer(&events),
                              on_next_run_times_computed, listing);
}
