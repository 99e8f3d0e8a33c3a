#include "tui/command/guest/why.h"

#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/time_text.h"
#include "tui/command/context.h"

#include <string.h>

/* A time of day that is still to come means yesterday's. */
static gboolean parse_past_time(const char *text, gint64 *seconds, GError **error)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    gint64 time = 0;
    if (!time_text_parse(text, now, &time) || time == 0)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "at",
                               "'%s' is not a time; write 03:10, 'yesterday 22:00', "
                               "'2026-03-01 14:30' or 20m",
                               text);

    const gboolean is_time_of_day = strchr(text, ':') && !text[strspn(text, "0123456789:")];
    if (is_time_of_day && time > g_date_time_to_unix(now)) {
        g_autoptr(GDateTime) yesterday = g_date_time_add_days(now, -1);
        (void)time_text_parse(text, yesterday, &time);
    }

    *seconds = time;
    return TRUE;
}

static void print_answer(const CommandContext *cmd, GuestWhyResult answer)
{
    SPLIT_EACH (line, answer.text, "\n")
        (void)command_print_line(cmd, "%s", line);

    if (answer.remedy && answer.command)
        (void)command_print_line(cmd, "To %s: %s", answer.remedy, answer.command);
    else if (answer.remedy)
        (void)command_print_line(cmd, "Remedy: %s", answer.remedy);
}

gboolean command_guest_why(const CommandContext *cmd, GError **error)
{
    const char *at = why_arguments(cmd->params).at;
    gint64 time = 0;
    if (at && !parse_past_time(at, &time, error))
        return FALSE;

    Connection *connection = command_find_connection(cmd, error);
    if (!connection)
        return FALSE;

    const GuestWhyParams params = {.guest = guest_show_params(cmd->params).guest, .at = time};
    g_autoptr(json_t) reply =
        command_send_rpc(cmd, connection, "guest.why", guest_why_params_json(&params), error);
    if (!reply)
        return FALSE;

    if (!command_is_human_output(cmd))
        return command_print_result(cmd, reply);
    print_answer(cmd, guest_why_result(reply));
    return TRUE;
}

/* ---- guest top ---- */

static int compare_waits(gconstpointer a, gconstpointer b)
{
    static const char *const keys[] = {"wait", "cpu_wait", "disk_wait", "cpu"};
    const json_t *first = *(json_t *const *)a, *second = *(json_t *const *)b;

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        const double difference =
            wire_get_number(second, keys[i], -1) - wire_get_number(first, keys[i], -1);
        if (difference != 0)
            return difference > 0 ? 1 : -1;
    }
    return 0;
}

gboolean command_guest_top(const CommandContext *cmd, GError **error)
{
    if (!client_connect_other_nodes(cmd->client, error))
        return FALSE;

    g_autoptr(json_t) all = command_query_all_nodes(cmd);
    g_autoptr(GPtrArray) running = g_ptr_array_new();
    WIRE_EACH (guest_item, guest, all)
        if (g_strcmp0(guest.state, "running") == 0)
            g_ptr_array_add(running, guest.json);
    g_ptr_array_sort(running, compare_waits);

    g_autoptr(json_t) rows = json_array();
    PTR_EACH (json_t, guest, running)
        json_array_append(rows, guest);

    if (running->len == 0 && *cmd->status != 0)
        return TRUE;
    return command_print_result(cmd, rows);
}
