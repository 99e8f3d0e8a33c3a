/* Scheduled tasks: backup jobs and their results, the guests that no job covers, the jobs that
 * copy backups to another storage, snapshot jobs and their snapshots, and other schedules. */
#include "tui/view/list_view.h"

#include "backend/wire/params/results.h"
#include "backend/wire/task_text.h"
#include "tui/model/task_text.h"
#include "tui/view/backup/days.h"
#include "tui/view/overview.h"
#include "tui/view/views.h"

/* Adds "result" (for the LIST_STATE column) and "settings" (the edit form's initial values). */
static void add_schedule_row_fields(json_t *row)
{
    const ScheduleItem schedule = schedule_item(row);
    json_t *settings = json_object();
    SPLIT_EACH (member, "when enabled node notify grace", " ")
        if (!json_is_null(json_object_get(row, member)))
            json_object_set(settings, member, json_object_get(row, member));
    json_object_set_new(row, "settings", settings);
    wire_set_string(row, "result",
                    WIRE_OR(schedule, enabled, true) ? WIRE_OR(schedule, state, "not run yet")
                                                     : "off");
}

static void add_backup_job_row_fields(const ListPage *page, json_t *row)
{
    add_schedule_row_fields(row);
    json_object_update_missing_new(json_object_get(row, "settings"),
                                   json_deep_copy(backup_job_item(row).params));
}

/* ---- backup jobs ---- */

static void fill_backup_job_row(const ListPage *page, json_t *row)
{
    const BackupJobItem job = backup_job_item(row);
    const char *usual = job.destination;
    add_backup_job_row_fields(page, row);
    if (usual && !job.storage)
        wire_set_string_printf(row, "storage", "(%s)", usual);

    if (job.made_up && WIRE_OR(job, enabled, true))
        wire_set_string(row, "result", "saved since");
}

static void warn_of_guests_in_no_backup_job(const ListPage *page, const json_t *answer,
                                            Page *out)
{
    size_t count = json_array_size(backup_jobs_result(answer).uncovered);
    if (count)
        page_add_linef(out, ROLE_WARNING, "%zu %s in no backup job: see the tab Not covered.",
                       count, count == 1 ? "guest is" : "guests are");
}

static void show_job_problem(const ListPage *page, const json_t *row, Page *out)
{
    const BackupJobItem job = backup_job_item(row);
    if (job.error)
        page_add_styled_field(out, job.made_up ? ROLE_DIM : ROLE_ERROR, "Last run", job.error);
}

static bool lay_out_jobs(gpointer page, Box *panel)
{
    enum { DETAIL_ROWS = 6, ERROR_ROWS = 3, PANEL_ROWS = 5, WIDE = 120 };
    const json_t *job = table_record_at_cursor(list_page_get_table(page));
    const bool wraps = backup_job_item(job).error && panel->columns < WIDE;
    return overview_lay_out(page, panel, DETAIL_ROWS + (wraps ? ERROR_ROWS : 0), PANEL_ROWS);
}

static void open_failed_task_log(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    g_autoptr(GTree) last =
        last_tasks_of_backup_job(console_inventory(console), backup_job_item(row).name);
    for (GTreeNode *at = g_tree_node_first(last); at; at = g_tree_node_next(at))
        if (((const ModelTask *)g_tree_node_value(at))->error) {
            console_open_object(console, g_tree_node_value(at));
            return;
        }

    console_open_view(console, &view_tasks, NULL);
}

static const ListSource job_sources[] = {
    {.method = "backup.jobs", .member = "jobs", .amend = fill_backup_job_row}, {0}};

static const ListColumn job_columns[] = {{"name", "Job"},
                                         {"when", "When"},
                                         {"guests", "Guests"},
                                         {"result", "Result", LIST_STATE},
                                         {"storage", "Storage"},
                                         {"keeps", "Keeps"},
                                         {"next", "Next", LIST_WHEN},
                                         {"last", "Last", LIST_WHEN},
                                         {"node", "Node"},
                                         {0}};

static const ListAction job_actions[] = {
    {"Enter", "change", "backup.job.set", "name", .now = "settings"},
    {"l", "log", .when = "error", .run = open_failed_task_log},
    {"+ n", "add", "backup.job.add"},
    {"- D", "remove", "backup.job.remove", "name"},
    {"R", "run now", "backup.job.run", "name method"},
    {"d", "by day", .opens = &view_backup_days},
    {0}};

static const ListSetup jobs = {.sources = job_sources,
                               .columns = job_columns,
                               .actions = job_actions,
                               .head = warn_of_guests_in_no_backup_job,
                               .detail = show_job_problem,
                               .panels = backup_days_draw_panels,
                               .empty = "No backup job yet. Press + to add one."};

LIST_VIEW(view_backups, jobs, .name = "backups", .title = "Backup jobs", .top = true,
          .lay_out = lay_out_jobs);

/* ---- not covered ---- */

static void open_page_of_selected_guest(ListPage *page, const json_t *row)
{
    const ModelObject *guest = list_page_current_object(page);
    if (guest)
        console_open_object(list_page_get_console(page), guest);
}

static const ListColumn uncovered_columns[] = {{"id", "Guest"},  {"name", "Name"},
                                               {"node", "Node"}, {"pool", "Pool"},
                                               {"tags", "Tags"}, {0}};

static const ListAction uncovered_actions[] = {
    {"Enter", "open", .when = "id", .run = open_page_of_selected_guest},
    {"+", "add a job", "backup.job.add"},
    {"B", "back up now", "guest.backup", .when = "id"},
    {0}};

static const ListSetup uncovered = {
    .sources = ONE_SOURCE(.method = "backup.jobs", .member = "uncovered"),
    .columns = uncovered_columns,
    .actions = uncovered_actions,
    .name = "name",
    .guest = "id",
    .empty = "No guest is left out of the backup jobs."};

LIST_VIEW(view_uncovered, uncovered, .name = "uncovered", .title = "Guests in no backup job",
          .top = true);

/* ---- copy jobs ---- */

static const ListColumn copy_columns[] = {{"name", "Job"},
                                          {"when", "When"},
                                          {"from", "From"},
                                          {"to", "To"},
                                          {"result", "Result", LIST_STATE},
                                          {"keeps", "Keeps"},
                                          {"next", "Next", LIST_WHEN},
                                          {"last", "Last", LIST_WHEN},
                                          {"node", "Node"},
                                          {"error", "Problem", LIST_PROBLEM, .detail = true},
                                          {0}};

static const ListAction copy_actions[] = {
    {"Enter", "change", "backup.copy.set", "name", .now = "settings"},
    {"+ n", "add", "backup.copy.add"},
    {"- D", "remove", "backup.copy.remove", "name"},
    {"R", "run now", "backup.copy.run", "name method"},
    {NULL, NULL, "backup.copy"},
    {0}};

static const ListSetup copies = {
    .sources = ONE_SOURCE(.method = "backup.copies", .member = "jobs",
                          .amend = add_backup_job_row_fields),
    .columns = copy_columns,
    .actions = copy_actions,
    .empty = "No copy job yet. Press + to copy backups to a second storage on a schedule."};

LIST_VIEW(view_backup_copies, copies, .name = "backup-copies", .title = "Copy jobs",
          .top = true);

/* ---- snapshot jobs ---- */

static const ListColumn snapshot_job_columns[] = {
    {"name", "Job"},
    {"when", "When"},
    {"guests", "Guests"},
    {"result", "Result", LIST_STATE},
    {"keeps", "Keeps"},
    {"next", "Next", LIST_WHEN},
    {"last", "Last", LIST_WHEN},
    {"node", "Node"},
    {"error", "Problem", LIST_PROBLEM, .detail = true},
    {0}};

static const ListAction snapshot_job_actions[] = {
    {"Enter", "change", "snapshot.job.set", "name", .now = "settings"},
    {"+ n", "add", "snapshot.job.add"},
    {"- D", "remove", "snapshot.job.remove", "name"},
    {"R", "run now", "snapshot.job.run", "name"},
    {"v", "snapshots", .opens = &view_snapshot_list},
    {0}};

static const ListSetup snapshot_jobs = {
    .sources = ONE_SOURCE(.method = "snapshot.jobs", .member = "jobs",
                          .amend = add_backup_job_row_fields),
    .columns = snapshot_job_columns,
    .actions = snapshot_job_actions,
    .empty = "No snapshot job yet. Press + to add one. Snapshots do not replace backups."};

LIST_VIEW(view_snapshot_jobs, snapshot_jobs, .name = "snapshot-jobs", .title = "Snapshot jobs",
          .top = true);

static const ListColumn snapshot_columns[] = {{"name", "Guest"},
                                              {"snapshot", "Snapshot"},
                                              {"created", "Taken", LIST_WHEN},
                                              {"job", "Job"},
                                              {"protected", "Protected"},
                                              {"admin_only", "Admins only", .detail = true},
                                              {"node", "Node"},
                                              {"description", "Note"},
                                              {0}};

static const ListAction snapshot_actions[] = {
    {"Enter", "open guest", .when = "guest", .run = open_page_of_selected_guest},
    {"X", "protection", "snapshot.protect", "guest snapshot off=protected"},
    {"A", "admins only", "snapshot.protect.admin", "guest snapshot"},
    {0}};

static const ListSetup snapshots = {
    .sources =
        ONE_SOURCE(.method = "snapshot.list", .member = "snapshots", .ask = LIST_ASK_ALL),
    .columns = snapshot_columns,
    .actions = snapshot_actions,
    .identity = "guest snapshot",
    .name = "snapshot",
    .sort = "name -created",
    .guest = "guest",
    .empty = "No guest has a snapshot.",
    .again = 30};

LIST_VIEW(view_snapshot_list, snapshots, .name = "snapshot-list", .title = "All snapshots");

/* ---- other schedules ---- */

static void schedules_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const WireMethod *job = wire_method_find("backup.all");
    WIRE_EACH (schedule_item, schedule, schedule_list_result(answer).schedules) {
        const json_t *params = schedule.params;
        TaskTextFacts facts = {.method = WIRE_OR(schedule, method, ""),
                               .name = wire_get_string(params, "guest", NULL),
                               .params = params};
        if (wire_method_find(facts.method) == job)
            continue;

        json_t *row = list_add_row(rows, schedule.json);
        add_schedule_row_fields(row);
        g_autofree char *title = task_text_format_title(&facts);
        wire_set_string(row, "what", title);
    }
}

static const ListColumn schedule_columns[] = {
    {"name", "Schedule"},
    {"when", "When"},
    {"what", "What"},
    {"result", "Result", LIST_STATE},
    {"next", "Next", LIST_WHEN},
    {"last", "Last", LIST_WHEN},
    {"node", "Node"},
    {"error", "Problem", LIST_PROBLEM, .detail = true},
    {0}};

static const ListAction schedule_actions[] = {
    {"Enter", "change", "schedule.set", "name", .now = "settings"},
    {"+", "add", "schedule.add"},
    {"-", "remove", "schedule.remove", "name"},
    {"R", "run now", "schedule.run", "name"},
    {0}};

static const ListSetup schedules = {
    .sources = ONE_SOURCE(.method = "schedule.list", .shape = schedules_to_rows),
    .columns = schedule_columns,
    .actions = schedule_actions,
    .empty = "No schedules yet. Press + to schedule a task, such as "
             "a weekly reboot. Backup jobs are under b Backup."};

LIST_VIEW(view_schedules, schedules, .name = "schedules", .title = "Schedules", .top = true);
