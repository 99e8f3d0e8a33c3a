#include "tui/view/backup/days.h"

#include "backend/wire/params/results.h"
#include "tui/app/action/command_line.h"
#include "tui/model/order.h"
#include "tui/model/units.h"
#include "tui/view/overview.h"

#include <string.h>

#define GUEST_METHOD "backup.run"

enum { WEEK = 7 };

typedef enum { FAILED, DAMAGED, UNSAVED, UNKNOWN, SAVED } Standing;

/* The heading of this week: the initials of the days, up to today. */
static char weekdays[] = "M T W T F S S";

typedef struct {
    const Model *model;
    const GlyphSet *glyphs;
    guint32 today;     /* a Julian day */
    GHashTable *tasks; /* ModelGuest -> the ModelTask of its latest backup */
} Calendar;

static void calendar_clear(Calendar *calendar)
{
    g_hash_table_unref(calendar->tasks);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Calendar, calendar_clear)

/* Returns the Julian day of YYYY-MM-DD, or 0. */
static guint32 parse_day(const char *text)
{
    g_autofree char *noon = g_strconcat(text ? text : "", "T12:00:00Z", NULL);
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(noon, NULL);
    if (!time)
        return 0;

    g_autoptr(GDate) date =
        g_date_new_dmy((GDateDay)g_date_time_get_day_of_month(time),
                       g_date_time_get_month(time), (GDateYear)g_date_time_get_year(time));
    return g_date_get_julian(date);
}

/* The nodes' date counts, since the console may be in another time zone. */
static guint32 find_today(const Model *model)
{
    const char *latest = NULL;
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (g_strcmp0(guest->backup_date, latest) > 0)
            latest = guest->backup_date;
    if (latest)
        return parse_day(latest);

    g_autoptr(GDate) date = g_date_new();
    g_date_set_time_t(date, wire_now_unix_seconds());
    return g_date_get_julian(date);
}

static GHashTable *index_latest_tasks(const Model *model)
{
    GHashTable *tasks = g_hash_table_new(NULL, NULL);
    PTR_EACH (ModelTask, task, model_get_objects_of_kind(model, OBJECT_TASK)) {
        if (g_strcmp0(task->method, GUEST_METHOD) != 0 || !task->object)
            continue;

        ModelObject *guest =
            model_find_object(model, task->base.node, OBJECT_GUEST, task->object);
        const ModelTask *other = g_hash_table_lookup(tasks, guest);
        if (guest && (!other || other->created < task->created))
            g_hash_table_insert(tasks, guest, task);
    }
    return tasks;
}

static Calendar calendar_read(const ListPage *page)
{
    const Model *model = list_page_get_inventory_model(page);
    const Calendar calendar = {.model = model,
                               .glyphs = screen_glyphs(list_page_get_console(page)->screen),
                               .today = find_today(model),
                               .tasks = index_latest_tasks(model)};

    /* Julian day 1 is a Monday. */
    for (size_t i = 0; i < WEEK; i++)
        weekdays[2 * i] = "MTWTFSS"[(calendar.today + i) % WEEK];
    return calendar;
}

/* ---- rows ---- */

static Standing judge_guest(const ModelGuest *guest)
{
    char latest = '-';
    for (const char *day = guest->backup_days; day && *day; day++)
        if (*day != '-')
            latest = *day;

    if (latest == 'f')
        return FAILED;
    if (latest == 'd')
        return DAMAGED;
    if (guest->last_backup >= 0)
        return guest->last_backup ? SAVED : UNSAVED;
    return UNKNOWN;
}

/* last: the Julian day with which the week ends. */
static json_t *format_week(const Calendar *calendar, const ModelGuest *guest, gint64 last)
{
    const char *days = guest->backup_days ? guest->backup_days : "";
    const gint64 count = (gint64)strlen(days);
    const gint64 end = count + last - parse_day(guest->backup_date);
    json_t *spans = json_array();

    for (gint64 i = end - WEEK; i < end; i++) {
        Role role = ROLE_DIM;
        Glyph glyph = GLYPH_BAR_EMPTY;
        if (i >= 0 && i < count && days[i] != '-') {
            role = days[i] == 's' ? ROLE_RUNNING : ROLE_ERROR;
            glyph = days[i] == 's' ? GLYPH_RUNNING : GLYPH_FAILED;
        }

        g_autofree char *text =
            g_strconcat(glyph_text(glyph, calendar->glyphs), i + 1 < end ? " " : "", NULL);
        table_add_span(spans, role, text);
    }
    return spans;
}

static void describe_standing(json_t *row, const ModelGuest *guest, Standing standing,
                              const ModelTask *task)
{
    const double age = (double)MAX(wire_now_unix_seconds() - guest->last_backup, 0);
    if (guest->last_backup > 0)
        wire_set_string_printf(row, "age", "%s ago", UNITS_DURATION(age));
    else
        wire_set_string(row, "age", guest->last_backup == 0 ? "never" : "unknown");

    if (standing == DAMAGED) {
        wire_set_string(row, "problem", "its newest backup is damaged");
    } else if (standing == FAILED && task && task->error) {
        wire_set_string(row, "problem", task->error);
        wire_set_boolean(row, "has_log", true);
    } else if (standing == FAILED) {
        wire_set_string(row, "problem", "its last backup failed: see its job");
    }
}

static json_t *build_row(const Calendar *calendar, const ModelGuest *guest)
{
    json_t *row = json_object();
    wire_set_string(row, "id", model_object_get_id(&guest->base));
    wire_set_string(row, "name", guest->name);
    wire_set_string(row, "node", model_node_at(calendar->model, guest->base.node)->name);
    wire_set_integer(row, "node_index", guest->base.node);
    wire_set_string(row, "storage", guest->backup_storage);
    wire_set_integer(row, "last", guest->last_backup);

    if (guest->last_backup >= 0 || guest->backup_days) {
        json_object_set_new(row, "before",
                            format_week(calendar, guest, (gint64)calendar->today - WEEK));
        json_object_set_new(row, "week", format_week(calendar, guest, calendar->today));
    }

    const Standing standing = judge_guest(guest);
    wire_set_integer(row, "standing", standing);
    describe_standing(row, guest, standing, g_hash_table_lookup(calendar->tasks, guest));
    return row;
}

static const ListColumn columns[] = {
    {"name", "Guest"},
    {"before", "Week before", LIST_SPANS, .rank = COLUMN_MINOR, .sort_by = "last"},
    {"week", weekdays, LIST_SPANS, .rank = COLUMN_ESSENTIAL, .sort_by = "standing"},
    {"age", "Saved", .rank = COLUMN_ESSENTIAL, .sort_by = "last"},
    {"storage", "On", .rank = COLUMN_MINOR},
    {"node", "Node", .rank = COLUMN_MINOR},
    {"problem", "Problem", LIST_PROBLEM},
    {0}};

/* ---- below the list of jobs ---- */

static int compare_guests(gconstpointer a, gconstpointer b, gpointer calendar)
{
    const ModelGuest *x = *(ModelGuest *const *)a, *y = *(ModelGuest *const *)b;
    const int order = (int)judge_guest(x) - (int)judge_guest(y);
    return order ? order : order_compare_text(x->name, y->name);
}

static GPtrArray *list_guests_of_job(const Model *model, const json_t *job)
{
    g_autoptr(json_t) covered = json_object();
    STRINGS_EACH (id, backup_job_item(job).covered)
        wire_set_boolean(covered, id, true);

    GPtrArray *guests = g_ptr_array_new();
    PTR_EACH (ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        if (guest->name &&
            (!job || json_object_get(covered, model_object_get_id(&guest->base))))
            g_ptr_array_add(guests, guest);
    return guests;
}

void backup_days_draw_panels(const ListPage *page, const json_t *job, Screen *screen, Box box)
{
    static const RecordSetup setup = {
        .columns = columns, .identity = "id node", .empty = "No guests."};
    box = overview_draw_activity(page, SECTION_BACKUP, box);

    g_auto(Calendar) calendar = calendar_read(page);
    g_autoptr(GPtrArray) guests = list_guests_of_job(calendar.model, job);
    g_ptr_array_sort_with_data(guests, compare_guests, &calendar);

    g_autoptr(json_t) rows = json_array();
    for (guint i = 0; i < MIN(guests->len, (guint)box.rows); i++)
        json_array_append_new(rows, build_row(&calendar, guests->pdata[i]));

    g_autofree char *title = job ? g_strconcat("Guests of ", backup_job_item(job).name, NULL)
                                 : g_strdup("All guests");
    overview_draw_records(screen, box, title, &setup, rows, guests->len, "d by day");
}

/* ---- the page ---- */

static void guests_to_rows(const ListPage *page, const json_t *jobs, json_t *rows)
{
    g_auto(Calendar) calendar = calendar_read(page);
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(calendar.model, OBJECT_GUEST))
        json_array_append_new(rows, build_row(&calendar, guest));
}

static void show_legend(const ListPage *page, const json_t *jobs, Page *out)
{
    const GlyphSet *glyphs = screen_glyphs(list_page_get_console(page)->screen);
    page_add_linef(
        out, ROLE_DIM,
        "%s saved   %s failed or damaged   %s none, or pruned   The last day is today.",
        glyph_text(GLYPH_RUNNING, glyphs), glyph_text(GLYPH_FAILED, glyphs),
        glyph_text(GLYPH_BAR_EMPTY, glyphs));
}

static ModelObject *find_guest(const ListPage *page, const json_t *row)
{
    return model_find_object(list_page_get_inventory_model(page),
                             (guint)wire_get_integer(row, "node_index", 0), OBJECT_GUEST,
                             wire_get_string(row, "id", ""));
}

/* Returns one of the guest's jobs, a failed one if there is any; or all zero. */
static BackupJobItem find_job(const ListPage *page, const json_t *row)
{
    BackupJobItem found = {0};
    WIRE_EACH (backup_job_item, job,
               backup_jobs_result(list_page_get_query_reply(page, 0)).jobs) {
        if (!wire_strings_contain(job.covered, wire_get_string(row, "id", "")))
            continue;
        if (job.error && !job.made_up)
            return job;
        if (!found.json && job.enabled)
            found = job;
    }
    return found;
}

static void back_up_like_job(ListPage *page, const json_t *row)
{
    const WireMethod *method = wire_method_find(GUEST_METHOD);
    g_autoptr(json_t) params = json_object();
    const BackupJobItem job = find_job(page, row);
    wire_set_nonempty_string(params, "storage", job.storage); /* tenants see only this */
    JSON_MEMBERS (name, value, job.params)
        if (wire_parameter_find(method, name))
            json_object_set(params, name, value);

    g_autoptr(GPtrArray) targets = object_to_array(find_guest(page, row));
    const CommandLine line = {
        .action = action_find("guest.backup"), .targets = targets, .params = params};
    if (targets->len)
        command_line_run(list_page_get_console(page), &line, false);
}

static void open_backups(ListPage *page, const json_t *row)
{
    const ModelObject *guest = find_guest(page, row);
    if (guest)
        console_open_tab(list_page_get_console(page), guest, "Backups");
}

static void open_log(ListPage *page, const json_t *row)
{
    g_autoptr(GHashTable) tasks = index_latest_tasks(list_page_get_inventory_model(page));
    const ModelObject *task = g_hash_table_lookup(tasks, find_guest(page, row));
    if (task)
        console_open_object(list_page_get_console(page), task);
}

static const ListAction actions_of_guests[] = {
    {"Enter", "retry this one", .when = "problem", .run = back_up_like_job},
    {"Enter", "back up now", .when = "id !problem", .run = back_up_like_job},
    {"L", "log", .when = "has_log", .run = open_log},
    {"f", "its backups", .when = "id", .run = open_backups},
    {0}};

static const ListSetup days = {.sources =
                                   ONE_SOURCE(.method = "backup.jobs", .shape = guests_to_rows),
                               .columns = columns,
                               .actions = actions_of_guests,
                               .identity = "id node",
                               .sort = "standing name",
                               .head = show_legend,
                               .empty = "No guests yet."};

LIST_VIEW(view_backup_days, days, .name = "backup-days", .title = "Backups by day",
          .top = true);
