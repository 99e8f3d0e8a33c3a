/* Backup jobs, how they went, and the guests that none of them saves. Asked of action_member().
 */
#include "tui/app/call.h"
#include "tui/app/console_private.h"

#include "backend/wire/message.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/view/answer.h"
#include "tui/view/list.h"

#include <string.h>

enum { SHORT_AGO = 6 * 86400 /* s in which the day of the week says it */ };

typedef struct {
    Console *console;
    List list;
    Answer answer; /* of backup.jobs */
} BackupsView;

static void ask(BackupsView *view)
{
    const ModelNode *node = action_member(console_model(view->console), NULL);
    if (node)
        answer_refresh(&view->answer, node->base.node, "backup.jobs");
}

static gpointer backups_open(Console *console, const Subject *subject)
{
    BackupsView *view = g_new0(BackupsView, 1);
    view->console = view->answer.console = console;
    ask(view);
    return view;
}

static void backups_close(gpointer data)
{
    BackupsView *view = data;
    answer_clear(&view->answer);
    g_free(view);
}

/* ---- the page ---- */

/* "Mon 02:30", with the year's day where it is far. */
static char *say_time(const json_t *job, const char *key)
{
    gint64 time = wire_get_integer(job, key, 0);
    gint64 away = ABS(time - g_get_real_time() / G_USEC_PER_SEC);
    g_autoptr(GDateTime) moment = time ? g_date_time_new_from_unix_local(time) : NULL;
    return moment ? g_date_time_format(moment, away < SHORT_AGO ? "%a %H:%M" : "%-d %b %H:%M")
                  : g_strdup("-");
}

static void draw_row(Screen *screen, int row, Box box, Role first, Role rest,
                     const char *const *cells)
{
    static const int widths[] = {10, 12, 14, 10, 9, 9, 0};
    box.row = row;
    list_draw_cells(screen, box, widths, first, rest, cells);
}

static void draw_job(const BackupsView *view, Screen *screen, int row, Box box, guint index,
                     const json_t *job)
{
    gboolean on = wire_get_boolean(job, "enabled", TRUE);
    const char *state = wire_get_string(job, "state", NULL);
    Role role = g_strcmp0(state, "failed") == 0 ? ROLE_ERROR : on ? ROLE_TEXT : ROLE_DIM;
    Role first = list_draw_cursor(&view->list, screen, row, index);
    g_autofree char *next = on ? say_time(job, "next") : g_strdup("off");
    g_autofree char *last = say_time(job, "last");
    const char *const cells[] = {wire_get_string(job, "name", "?"),
                                 wire_get_string(job, "when", "?"),
                                 wire_get_string(job, "guests", "all"),
                                 wire_get_string(job, "keeps", "all"),
                                 next,
                                 last,
                                 state ? state : "-"};
    draw_row(screen, row, box, first == ROLE_TEXT ? role : first, role, cells);
}

/* Why the job failed that the cursor is on. */
static int draw_reason(const json_t *job, Screen *screen, int row, Box box, int end)
{
    const char *error = wire_get_string(job, "error", NULL);
    g_auto(GStrv) lines = error ? text_wrap(error, box.columns - 4) : NULL;
    for (char **line = lines; line && *line && row < end; line++)
        draw_text(screen, row++, 3, box.columns - 4, ROLE_ERROR, *line);
    return row + (lines ? 1 : 0);
}

static void draw_uncovered(const json_t *guests, Screen *screen, int row, Box box, int end)
{
    size_t index;
    const json_t *guest;
    guint count = (guint)json_array_size(guests);
    if (row >= end)
        return;
    if (!count) {
        draw_text(screen, row, 1, box.columns - 2, ROLE_DIM, "Every guest is saved by a job");
        return;
    }
    draw_text(screen, row++, 1, box.columns - 2, ROLE_WARNING,
              count > 1 ? "No job saves these guests" : "No job saves this guest");
    json_array_foreach(guests, index, guest)
    {
        if (row == end - 1 && index + 1 < count) {
            draw_printf(screen, row, 3, box.columns - 4, ROLE_DIM,
                        "and %u more: gantry backup uncovered", count - (guint)index);
            return;
        }
        if (row < end)
            draw_printf(screen, row++, 3, box.columns - 4, ROLE_TEXT, "%-8s %-16s %s",
                        wire_get_string(guest, "id", "?"), wire_get_string(guest, "name", ""),
                        wire_get_string(guest, "node", ""));
    }
}

static void backups_draw(gpointer data, Screen *screen, Box box)
{
    static const char *const titles[] = {"Job",  "When", "Guests", "Keeps",
                                         "Next", "Last", "Result"};
    BackupsView *view = data;
    const json_t *jobs = json_object_get(view->answer.value, "jobs");
    int row = box.row, end = box.row + box.rows, rows = MAX(box.rows / 2, 1);
    if (view->answer.trouble)
        draw_text(screen, row++, 1, box.columns - 2, ROLE_WARNING, view->answer.trouble);
    if (!view->answer.value) {
        draw_text(screen, row + 1, 3, box.columns - 4, ROLE_DIM, "loading");
        return;
    }
    list_settle(&view->list, (guint)json_array_size(jobs), rows);
    if (json_array_size(jobs))
        draw_row(screen, row++, box, ROLE_HEADING, ROLE_HEADING, titles);
    else
        draw_text(screen, row++, 1, box.columns - 2, ROLE_TEXT,
                  "There is no backup job yet: n makes one");
    for (guint i = view->list.top;
         i < json_array_size(jobs) && (int)(i - view->list.top) < rows; i++)
        draw_job(view, screen, row++, box, i, json_array_get(jobs, i));
    row = draw_reason(json_array_get(jobs, view->list.at), screen, row + 1, box, end);
    draw_uncovered(json_object_get(view->answer.value, "uncovered"), screen, row, box, end);
}

/* ---- keys ---- */

/* What the form begins with. */
static json_t *fields_of(const json_t *job)
{
    json_t *fields = json_copy(json_object_get(job, "params"));
    static const char *const own[] = {"name", "when", "enabled", "node", "notify", "grace"};
    for (size_t i = 0; fields && i < G_N_ELEMENTS(own); i++) {
        json_t *value = json_object_get(job, own[i]);
        if (value && !json_is_null(value))
            json_object_set(fields, own[i], value);
    }
    return fields;
}

static bool backups_key(gpointer data, Key key)
{
    static const struct {
        Key key;
        const char *action;
    } acts[] = {{'n', "backup.job.add"},
                {K_ENTER, "backup.job.set"},
                {'R', "backup.job.run"},
                {'D', "backup.job.remove"}};
    BackupsView *view = data;
    const json_t *jobs = json_object_get(view->answer.value, "jobs");
    const json_t *job = json_array_get(jobs, view->list.at);
    for (size_t i = 0; i < G_N_ELEMENTS(acts); i++) {
        if (acts[i].key != key)
            continue;
        if (i == 0 || job)
            console_call(view->console, action_find(acts[i].action),
                         &(ActionCall){.node = CALL_ANY_NODE,
                                       .name = i ? wire_get_string(job, "name", "") : NULL,
                                       .given = i ? json_pack("{s:O}", "name",
                                                              json_object_get(job, "name"))
                                                  : NULL,
                                       .now = i == 1 ? fields_of(job) : NULL});
        view->answer.asked = 0;
        return true;
    }
    return list_key(&view->list, (guint)json_array_size(jobs), key);
}

static void backups_tick(gpointer data)
{
    ask(data);
}

static void backups_describe(gpointer data, GString *out)
{
    const BackupsView *view = data;
    if (view->answer.value)
        g_string_append_printf(out, "   %zu",
                               json_array_size(json_object_get(view->answer.value, "jobs")));
}

static const char *const backups_keys[] = {"n",       "new job", "Enter",  "change", "R",
                                           "run now", "D",       "remove", NULL};

const ViewClass view_backups = {.name = "backups",
                                .title = "Backup jobs",
                                .top = true,
                                .open = backups_open,
                                .close = backups_close,
                                .draw = backups_draw,
                                .key = backups_key,
                                .keys = backups_keys,
                                .tick = backups_tick,
                                .describe = backups_describe};
