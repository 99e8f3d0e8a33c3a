/* Backup jobs and their results, and the guests that no job covers. */
#include "tui/view/backup/schedules.h"

#include "backend/wire/message.h"
#include "tui/app/console_private.h"

static void shape_jobs(const ListPage *page, const json_t *answer, json_t *rows)
{
    size_t index;
    const json_t *job;
    json_array_foreach(json_object_get(answer, "jobs"), index, job)
    {
        json_t *row = schedule_row(job);
        (void)json_object_update_missing(json_object_get(row, "settings"),
                                         json_object_get(job, "params"));
        json_array_append_new(rows, row);
    }
}

static void put_uncovered(const ListPage *page, const json_t *answer, Page *out)
{
    size_t count = json_array_size(json_object_get(answer, "uncovered"));
    g_autofree char *text = g_strdup_printf("%zu %s in no backup job: see the tab Not covered.",
                                            count, count == 1 ? "guest is" : "guests are");
    if (count)
        page_line(out, ROLE_WARNING, text);
}

static const ListSource job_sources[] = {{.method = "backup.jobs", .shape = shape_jobs}, {0}};

static const ListColumn job_columns[] = {{"name", "Job"},
                                         {"when", "When"},
                                         {"guests", "Guests"},
                                         {"result", "Result", LIST_STATE},
                                         {"keeps", "Keeps"},
                                         {"storage", "Storage"},
                                         {"next", "Next", LIST_WHEN},
                                         {"last", "Last", LIST_WHEN},
                                         {"node", "Node"},
                                         {"error", "Problem", LIST_PROBLEM, .detail = true},
                                         {0}};

static const ListAction job_actions[] = {
    {"Enter", "change", "backup.job.set", "name", .now = "settings"},
    {"+ n", "add", "backup.job.add"},
    {"- D", "remove", "backup.job.remove", "name"},
    {"R", "run now", "backup.job.run", "name method"},
    {0}};

static const ListSetup jobs = {.sources = job_sources,
                               .columns = job_columns,
                               .actions = job_actions,
                               .head = put_uncovered,
                               .empty = "No backup job yet. Press + to add one."};

LIST_VIEW(view_backups, jobs, .name = "backups", .title = "Backup jobs", .top = true);

/* ---- not covered ---- */

static void open_guest(ListPage *page, const json_t *row)
{
    const ModelObject *guest = list_page_object(page);
    if (guest)
        console_open_object(list_page_console(page), guest);
}

static const ListSource uncovered_sources[] = {{.method = "backup.jobs", .member = "uncovered"},
                                               {0}};

static const ListColumn uncovered_columns[] = {{"id", "Guest"},  {"name", "Name"},
                                               {"node", "Node"}, {"pool", "Pool"},
                                               {"tags", "Tags"}, {0}};

static const ListAction uncovered_actions[] = {
    {"Enter", "open", .when = "id", .run = open_guest},
    {"+", "add a job", "backup.job.add"},
    {"B", "back up now", "guest.backup", .when = "id"},
    {0}};

static const ListSetup uncovered = {.sources = uncovered_sources,
                                    .columns = uncovered_columns,
                                    .actions = uncovered_actions,
                                    .name = "name",
                                    .guest = "id",
                                    .empty = "No guest is left out of the backup jobs."};

LIST_VIEW(view_uncovered, uncovered, .name = "uncovered", .title = "Guests in no backup job",
          .top = true);
