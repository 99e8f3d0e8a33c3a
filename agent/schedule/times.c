#include "agent/schedule/times.h"

#include "agent/schedule/calendar.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"

#define HOUR        "(?:[01]?\\d|2[0-4])"
#define TO_OR_AND   "(?:,|\\.\\.)"
#define WHOLE_TIME  "[0-2]?\\d:\\d\\d?(?::\\d\\d?)?"
#define WORD(regex) "(?<!\\S)(?:" regex ")(?!\\S)"

/* ---- forms with two readings ---- */

static const struct {
    const char *pattern;
    const char *reason; /* follows the quoted match; \0 stands for the match too */
} ambiguous_forms[] = {
    {"^ *[\\d*][\\d*/,-]*(?: +[\\d*][\\d*/,-]*){3} +\\S+ *$",
     "is a line of cron: write days and a time, such as 02:30 or mon..fri 22:00"},
    {WORD(HOUR "(?:" TO_OR_AND HOUR ")*|" HOUR "\\.\\." HOUR "/\\d+"),
     "could be hours or minutes: write \\0:00 for hours of the day, or *:\\0 for minutes past "
     "each hour"},
    {WORD("\\d+"), "has no unit: write a time such as 02:30, *:30 for half past each hour, or "
                   "*/30 for every 30 minutes"},
    {WORD("\\d\\d?:(?:00?|15|30|45)(?:" TO_OR_AND HOUR ")+"),
     "could end in hours or in minutes: write whole times, such as 6:00,18:00 or 6:00,6:15, or "
     "a range such as 8..17:00"},
    {WORD("(?!\\*:)[^: ]+:[^: ]*" TO_OR_AND "[0-2]?\\d(?:\\.\\.\\d+|/\\d+)*:\\S*"),
     "is neither a list of whole times, such as 6:00,18:00, nor hours followed by minutes: "
     "write 8..17:00 for each hour from 08:00 to 17:00, or 8..17,22:00/15 for each quarter of "
     "those hours and of 22"},
    {WORD("(?!\\d\\d-\\d\\d +\\d)\\d\\d?-\\d\\d?"),
     "could be a range or a date: write 8..17:00 for hours, *-1..5 for days of the month, or "
     "*-08-17 for each 17 August"},
    {WORD("\\d\\d?-\\d\\d?-\\d\\d?"),
     "could begin with the day or the year: write a date such as 2030-08-17"},
};

static gboolean check_one_reading(const char *event, GError **error)
{
    for (size_t i = 0; i < G_N_ELEMENTS(ambiguous_forms); i++) {
        g_autoptr(GRegex) form = g_regex_new(ambiguous_forms[i].pattern, 0, 0, NULL);
        g_autoptr(GMatchInfo) match = NULL;
        if (!g_regex_match(form, event, 0, &match))
            continue;

        g_autofree char *word = g_match_info_fetch(match, 0);
        g_autofree char *reason =
            g_match_info_expand_references(match, ambiguous_forms[i].reason, NULL);
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "when", "'%s' %s", word, reason);
    }
    return TRUE;
}

/* ---- lists of whole times ---- */

enum { FIELDS = 3, HOURS = 24, MINUTES = 60 };

/* The values that occur as hours, as minutes and as seconds: bit N stands for N. */
typedef struct {
    guint64 values[FIELDS];
} TimeFields;

/* Adds H:M or H:M:S to the fields, and gives its second of the day. */
static gboolean add_time(TimeFields *fields, const char *time, guint *second, GError **error)
{
    g_auto(GStrv) parts = g_strsplit(time, ":", FIELDS);
    guint total = 0;
    for (guint f = 0; f < FIELDS; f++) {
        const guint64 value = parts[f] ? g_ascii_strtoull(parts[f], NULL, 10) : 0;
        if (value >= (f == 0 ? HOURS : MINUTES))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "when",
                                   "%s is no time of day: use 0:00 to 23:59", time);

        fields->values[f] |= G_GUINT64_CONSTANT(1) << value;
        total = total * MINUTES + (guint)value;
    }

    *second = total;
    return TRUE;
}

/* Returns how many values it has appended. */
static guint append_values(GString *out, guint64 values)
{
    guint count = 0;
    for (guint value = 0; value < MINUTES; value++)
        if (values >> value & 1)
            g_string_append_printf(out, "%s%02u", count++ ? "," : "", value);
    return count;
}

/* An event occurs at each combination of its hours, minutes and seconds, so it can stand only
 * for a list that has them all. */
static char *convert_list(const char *list, GError **error)
{
    TimeFields fields = {0};
    g_autoptr(GHashTable) distinct = g_hash_table_new(NULL, NULL);
    SPLIT_EACH (time, list, ",") {
        guint second;
        if (!add_time(&fields, time, &second, error))
            return NULL;

        g_hash_table_add(distinct, GUINT_TO_POINTER(second));
    }

    g_autoptr(GString) event = g_string_new(NULL);
    guint combinations = append_values(event, fields.values[0]);
    combinations *= append_values(g_string_append_c(event, ':'), fields.values[1]);
    if (fields.values[2] != 1)
        combinations *= append_values(g_string_append_c(event, ':'), fields.values[2]);

    if (combinations != g_hash_table_size(distinct))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "when",
                                    "one schedule can't run at '%s', as all its hours have the "
                                    "same minutes: write times such as 6:00,18:00 or "
                                    "6:30,18:30, or add a schedule for each time",
                                    list);
    return g_strdup(event->str);
}

/* `mon, 6:00` keeps its space: that is a day and a time. */
static char *close_up_lists(const char *typed)
{
    g_autoptr(GRegex) gap =
        g_regex_new("(?<=\\d) *, *(?=\\d)|(?<=[a-z]) *, *(?=[a-z])", G_REGEX_CASELESS, 0, NULL);
    char *closed = g_regex_replace_literal(gap, typed, -1, 0, ",", 0, NULL);
    return closed ? closed : g_strdup(typed);
}

char *schedule_times_read(const char *typed, GError **error)
{
    g_autofree char *closed = close_up_lists(typed);
    g_autoptr(GRegex) syntax = g_regex_new(WORD(WHOLE_TIME "(?:," WHOLE_TIME ")+"), 0, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    if (!g_regex_match(syntax, closed, 0, &match))
        return check_one_reading(closed, error) ? g_steal_pointer(&closed) : NULL;

    g_autofree char *list = g_match_info_fetch(match, 0);
    g_autofree char *times = convert_list(list, error);
    if (!times)
        return NULL;

    /* The date beside the list may have two readings too. */
    g_autofree char *rest = g_regex_replace_literal(syntax, closed, -1, 0, "0:00", 0, NULL);
    if (!check_one_reading(rest, error))
        return NULL;

    GString *event = g_string_new(closed);
    g_string_replace(event, list, times, 1);
    return g_string_free(event, FALSE);
}

/* ---- stored schedules ---- */

static gboolean is_spelled_as(const char *event, const char *systemd)
{
    g_autofree char *spelled = calendar_to_systemd(event);
    return g_str_equal(spelled, systemd);
}

static gboolean is_read_as(const char *typed, const char *systemd)
{
    g_autofree char *event = schedule_times_read(typed, NULL);
    return event && is_spelled_as(event, systemd);
}

gboolean schedule_times_are_plain(const char *event)
{
    g_autofree char *spelled = calendar_to_systemd(event);
    return is_read_as(event, spelled);
}

const char *schedule_times_get_event(const ScheduleDocument *schedule)
{
    return is_spelled_as(schedule->typed, schedule->when) ? schedule->typed : schedule->when;
}

const char *schedule_times_get_text(const ScheduleDocument *schedule)
{
    if (is_read_as(schedule->typed, schedule->when))
        return schedule->typed;
    if (g_str_equal(schedule->meant, schedule->when))
        return schedule->when;
    return schedule_times_get_event(schedule);
}

gboolean schedule_times_are_misread(const ScheduleDocument *schedule)
{
    if (g_str_equal(schedule->meant, schedule->when))
        return FALSE;
    return !schedule_times_are_plain(schedule_times_get_event(schedule));
}
