#include "agent/schedule/calendar.h"

#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/program.h"

#include <string.h>

enum { SECONDS = 20 };

/* ---- Proxmox VE's syntax ---- */

typedef struct {
    guint first, last;
} Range;

/* Converts one value of a list. A star with a step starts at the first value, and systemd
 * requires a step to repeat at least once. */
static void append_systemd_value(GString *out, const char *value, Range range)
{
    const char *slash = strchr(value, '/'), *dots = strstr(value, "..");
    guint64 step;
    if (!slash || !g_ascii_string_to_unsigned(slash + 1, 10, 1, range.last, &step, NULL)) {
        g_string_append(out, value);
        return;
    }

    g_autofree char *head = g_str_has_prefix(value, "*/")
                                ? g_strdup_printf("%u", range.first)
                                : g_strndup(value, (gsize)(slash - value));
    gboolean repeats =
        dots || strchr(head, '.') || g_ascii_strtoull(head, NULL, 10) + step <= range.last;
    g_string_append_printf(out, "%s%s", head, repeats ? slash : "");
}

/* Appends a time (H:M:S) or date (Y-M-D) in systemd syntax. Each field is a list of values. */
static void append_oncalendar_fields(GString *out, const char *word, const char *separator,
                                     const Range *ranges, guint count)
{
    g_auto(GStrv) fields = g_strsplit(word, separator, (gint)count);
    for (guint f = 0; fields[f]; f++) {
        g_auto(GStrv) values = g_strsplit(fields[f], ",", 0);
        g_string_append(out, f ? separator : "");
        for (guint v = 0; values[v]; v++) {
            g_string_append(out, v ? "," : "");
            append_systemd_value(out, values[v], ranges[f]);
        }
    }
}

static void append_systemd_word(GString *out, const char *word)
{
    static const Range time[] = {{0, 23}, {0, 59}, {0, 59}};
    static const Range date[] = {{2000, 2199}, {1, 12}, {1, 31}};
    const char *dash = strchr(word, '-');

    if (g_ascii_isalpha(*word)) {
        g_autoptr(GRegex) from_sunday =
            g_regex_new("\\b(sun(?:day)?)\\.\\.(?!sun)", G_REGEX_CASELESS, 0, NULL);
        g_autofree char *days = g_regex_replace(from_sunday, word, -1, 0, "\\1,mon..", 0, NULL);
        g_string_append(out, days ? days : word);
    } else if ((!g_ascii_isdigit(*word) && *word != '*') || strchr(word, '~')) {
        g_string_append(out, word);
    } else if (dash) {
        guint no_year = dash == strrchr(word, '-');
        append_oncalendar_fields(out, word, "-", date + no_year, 3 - no_year);
    } else {
        g_autofree char *with_hour = g_strconcat(strchr(word, ':') ? "" : "*:", word, NULL);
        append_oncalendar_fields(out, with_hour, ":", time, 3);
    }
}

char *calendar_to_systemd(const char *event)
{
    GString *out = g_string_new(NULL);
    SPLIT_EACH (word, event, " ") {
        g_string_append(out, *word && out->len ? " " : "");
        append_systemd_word(out, word);
    }
    return g_string_free(out, FALSE);
}

/* ---- finding the next occurrence ---- */

/* Parses "Next elapse: Mon 2026-12-21 02:30:00 UTC". If the host has another time zone, the
 * next line has "(in UTC): ...". */
static gboolean parse_systemd_next_elapse(const char *line, gint64 *next)
{
    const char *date = strstr(line, ": ");
    date = date ? strchr(date + 2, ' ') : NULL;
    if (!date || !g_str_has_suffix(line, " UTC"))
        return FALSE;

    g_autofree char *iso = g_strndup(date + 1, strlen("2026-12-21 02:30:00"));
    g_strdelimit(iso, " ", 'T');
    g_autoptr(GTimeZone) utc = g_time_zone_new_utc();
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(iso, utc);
    if (time)
        *next = g_date_time_to_unix(time);
    return time != NULL;
}

static gboolean query_next_elapse(const char *event, gint64 after, gint64 *next, GError **error)
{
    g_autofree char *base = g_strdup_printf("--base-time=@%" G_GINT64_FORMAT, after);
    g_autofree char *output = NULL;
    const char *const program[] = {"systemd-analyze", "calendar", base, "--", event, NULL};
    if (!program_run(program, SECONDS, &output, error))
        return FALSE;

    SPLIT_EACH (line, output, "\n") {
        if (strstr(line, "Next elapse: never")) {
            *next = CALENDAR_NEVER;
            return TRUE;
        }
        if ((strstr(line, "Next elapse: ") || strstr(line, "(in UTC): ")) &&
            parse_systemd_next_elapse(line, next))
            return TRUE;
    }

    return wire_fail(error, WIRE_ERROR_FAILED,
                     "systemd-analyze did not report when '%s' next elapses: %s", event,
                     output);
}

/* Removes a trailing time zone from event and returns it. Without one, returns the node's. */
static GTimeZone *extract_time_zone(char *event)
{
    char *space = strrchr(event, ' ');
    if (!space || !g_ascii_isalpha(space[1]))
        return g_time_zone_new_identifier(g_getenv("TZ"));
    *space = '\0';
    return g_time_zone_new_identifier(space + 1);
}

/* systemd skips a time that a clock change jumps over. Queried in UTC with the wall-clock time
 * as base, it returns the next wall-clock time, whether or not that exists. */
static gint64 next_time_in_dst_gap(const char *event, gint64 after)
{
    g_autofree char *bare = g_strdup(event);
    g_autoptr(GTimeZone) zone = *event == '@' ? NULL : extract_time_zone(bare);
    int now = zone ? g_time_zone_find_interval(zone, G_TIME_TYPE_UNIVERSAL, after) : -1;
    if (now < 0 ||
        now == g_time_zone_find_interval(zone, G_TIME_TYPE_UNIVERSAL, G_MAXINT64 / 2))
        return CALENDAR_NEVER; /* no more clock changes in this zone */

    g_autofree char *in_utc = g_strconcat(bare, " UTC", NULL);
    gint64 wall;
    if (!query_next_elapse(in_utc, after + g_time_zone_get_offset(zone, now), &wall, NULL) ||
        wall == CALENDAR_NEVER ||
        g_time_zone_find_interval(zone, G_TIME_TYPE_STANDARD, wall) >= 0)
        return CALENDAR_NEVER;

    int interval = g_time_zone_adjust_time(zone, G_TIME_TYPE_STANDARD, &wall);
    return wall - g_time_zone_get_offset(zone, interval);
}

gboolean calendar_next_elapse(const char *event, gint64 after, gint64 *next, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *spelled = calendar_to_systemd(event);
    gint64 regular;
    if (query_next_elapse(spelled, after, &regular, &failure)) {
        gint64 skipped = next_time_in_dst_gap(spelled, after);
        *next = MIN(regular, skipped);
        return TRUE;
    }

    if (wire_error_code(failure) == WIRE_ERROR_FAILED)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "when",
            "systemd does not understand the time '%s': use a form such as daily, 02:30, "
            "'6:00,18:00', mon..fri 22:00, */15 or */2:00 (see systemd.time(7))",
            event);
    return wire_pass(error, &failure);
}
