#include "tui/view/home/dashboard_data.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/core/core.h"
#include "tui/model/units.h"
#include "tui/view/storage/storage.h"
#include "tui/widget/dialog.h"
#include "tui/widget/panel.h"

#include <math.h>
#include <string.h>

enum { DEADLINE = 15000 /* ms */, AGAIN = 30 /* s */, AWAY = 3 /* s */ };

/* A node may refuse a request; its data is then not shown. */
static bool record_dashboard_query_result(DashboardData *facts, guint question,
                                          const GError *error)
{
    facts->asks[question] = NULL;
    facts->known[question] |= !error;
    console_queue_redraw(facts->console);
    return !error;
}

static void on_backup_jobs_loaded(const json_t *result, const GError *error, gpointer user)
{
    DashboardData *facts = user;
    if (!record_dashboard_query_result(facts, HOME_JOBS, error))
        return;
    const BackupJobsResult listed = backup_jobs_result(result);
    wire_json_unref_and_set(&facts->jobs, json_deep_copy(listed.jobs));
    facts->uncovered = (guint)json_array_size(listed.uncovered);
}

static void on_notify_targets_reply(const json_t *result, const GError *error, gpointer user)
{
    DashboardData *facts = user;
    if (!record_dashboard_query_result(facts, HOME_RECIPIENTS, error))
        return;

    /* A monitor gets heartbeats, but no messages. */
    facts->recipients = 0;
    WIRE_EACH (notify_item, target, notify_list_result(result).targets)
        if (!target.heartbeat)
            facts->recipients++;
}

static void on_volumes_listed(const json_t *result, const GError *error, gpointer user)
{
    DashboardData *facts = user;
    if (!record_dashboard_query_result(facts, HOME_IMAGES, error))
        return;
    facts->images = 0;
    JSON_EACH (volume, volume_list_result(result).volumes)
        facts->images += volume_is_image(volume);
}

static void on_failover_preview(const json_t *result, const GError *error, gpointer user)
{
    const HaPreviewResult preview = ha_preview_result(result);
    DashboardData *facts = user;
    g_clear_pointer(&facts->losses, json_decref);
    if (record_dashboard_query_result(facts, HOME_LOSSES, error) && preview.protected > 0)
        facts->losses = json_deep_copy(preview.nodes);
}

static void send_query(DashboardData *facts, guint question, guint node, const char *method,
                       RpcReply reply)
{
    cluster_call_cancel(&facts->asks[question]);
    facts->asks[question] = cluster_call(console_current_cluster(facts->console), node, method,
                                         NULL, DEADLINE, reply, facts);
}

void dashboard_data_poll_if_due(DashboardData *facts)
{
    const Model *model = console_inventory(facts->console);
    const ModelNode *node = action_choose_node_to_query(model, NULL);
    gint64 now = g_get_monotonic_time();
    bool due = !facts->asked || now - facts->asked > (gint64)AGAIN * G_USEC_PER_SEC ||
               now - facts->looked > (gint64)AWAY * G_USEC_PER_SEC ||
               facts->message != facts->console->message_until;
    facts->looked = now;
    if (!due || !node || !node->ready)
        return;

    facts->asked = now;
    facts->message = facts->console->message_until;
    send_query(facts, HOME_JOBS, node->base.node, "backup.jobs", on_backup_jobs_loaded);
    send_query(facts, HOME_RECIPIENTS, node->base.node, "notify.list", on_notify_targets_reply);
    if (model_get_objects_of_kind(model, OBJECT_NODE)->len > 1)
        send_query(facts, HOME_LOSSES, node->base.node, "ha.preview", on_failover_preview);
    /* volume.list scans the node's storages, so count images only while there is no guest. */
    if (model_get_objects_of_kind(model, OBJECT_GUEST)->len == 0)
        send_query(facts, HOME_IMAGES, node->base.node, "volume.list", on_volumes_listed);
}

void dashboard_data_clear(DashboardData *facts)
{
    for (guint i = 0; i < HOME_QUESTIONS; i++)
        cluster_call_cancel(&facts->asks[i]);
    json_decref(facts->jobs);
    json_decref(facts->losses);
}

static bool is_job_state_failed(const json_t *job)
{
    const BackupJobItem item = backup_job_item(job);
    return g_strcmp0(item.state, "failed") == 0 && !item.made_up;
}

static guint count_guests_without_backup(const Model *model)
{
    guint count = 0;
    PTR_EACH (const ModelGuest, guest, model_get_objects_of_kind(model, OBJECT_GUEST))
        count += guest->last_backup == 0;
    return count;
}

/* ---- the panel Protection ---- */

typedef struct {
    Screen *screen; /* NULL: only count the rows */
    Box box;
    int rows; /* needed so far */
} Lines;

G_GNUC_PRINTF(4, 5)
static void add_line(Lines *lines, Role role, Glyph glyph, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    const Box box = lines->box;

    if (lines->screen && lines->rows < box.rows)
        draw_glyph(lines->screen, box.row + lines->rows, box.column + 1, role, glyph);
    lines->rows += dialog_draw_text(lines->screen,
                                    (Box){box.row, box.column + 3, box.rows, box.columns - 4},
                                    lines->rows, role == ROLE_RUNNING ? ROLE_TEXT : role, text);
}

static void add_backup_coverage(const DashboardData *facts, Lines *lines)
{
    const guint unsaved = count_guests_without_backup(console_inventory(facts->console));
    const bool has_jobs = json_array_size(facts->jobs) > 0;

    if (!facts->known[HOME_JOBS])
        add_line(lines, ROLE_DIM, GLYPH_UNKNOWN, "Backups: not known");
    else if (!has_jobs && facts->uncovered)
        add_line(lines, ROLE_WARNING, GLYPH_ATTENTION, "No backup job yet");
    else if (!has_jobs)
        add_line(lines, ROLE_DIM, GLYPH_STOPPED, "No backup job yet");
    else if (unsaved)
        add_line(lines, ROLE_WARNING, GLYPH_ATTENTION, "%u %s no backup", unsaved,
                 unsaved == 1 ? "guest has" : "guests have");
    else if (facts->uncovered)
        add_line(lines, ROLE_WARNING, GLYPH_ATTENTION, "%u guest%s in no backup job",
                 facts->uncovered, facts->uncovered == 1 ? "" : "s");
    else
        add_line(lines, ROLE_RUNNING, GLYPH_DONE, "All guests in a backup job");
}

static void add_failure_tolerance(const DashboardData *facts, Lines *lines)
{
    const json_t *grave = wire_array_find(facts->losses, "borne", "no");
    const json_t *worst = grave ? grave : wire_array_find(facts->losses, "borne", "partly");
    if (!worst) {
        add_line(lines, ROLE_RUNNING, GLYPH_DONE, "Any single node failure is tolerated");
        return;
    }

    g_autoptr(GString) names = g_string_new(NULL);
    WIRE_EACH (node_loss_item, node, facts->losses)
        if (g_str_equal(node.borne, node_loss_item(worst).borne))
            text_append_item(names, " or ", "%s", WIRE_OR(node, node, "?"));

    if (grave)
        add_line(lines, ROLE_WARNING, GLYPH_FAILED, "The loss of %s isn't tolerated: %s",
                 names->str, node_loss_item(grave).reason);
    else
        add_line(lines, ROLE_DIM, GLYPH_STOPPED, "The loss of %s stops guests without HA",
                 names->str);
}

static void add_job(const json_t *job, Lines *lines)
{
    enum { ROOM_FOR_NEXT = 56 /* columns */ };
    const ScheduleItem item = schedule_item(job);
    const bool failed = is_job_state_failed(job);
    g_autoptr(GString) text = g_string_new(WIRE_OR(item, name, ""));

    if (item.last)
        g_string_append_printf(text, " %s %s ago", failed ? "failed" : "ran",
                               UNITS_DURATION(fdim(wall_clock_seconds(), (double)item.last)));
    else
        g_string_append(text, " has not run yet");

    if (!WIRE_OR(item, enabled, TRUE) || !item.next)
        g_string_append(text, ", off");
    else if (lines->box.columns >= ROOM_FOR_NEXT)
        g_string_append_printf(text, ", next in %s",
                               UNITS_DURATION(fdim((double)item.next, wall_clock_seconds())));

    if (failed)
        add_line(lines, ROLE_ERROR, GLYPH_FAILED, "%s", text->str);
    else
        add_line(lines, ROLE_DIM, item.last ? GLYPH_DONE : GLYPH_STOPPED, "%s", text->str);
}

static void add_protection(const DashboardData *facts, Lines *lines)
{
    JSON_EACH (job, facts->jobs)
        if (is_job_state_failed(job))
            add_job(job, lines);

    add_backup_coverage(facts, lines);
    if (facts->losses)
        add_failure_tolerance(facts, lines);

    JSON_EACH (job, facts->jobs)
        if (!is_job_state_failed(job))
            add_job(job, lines);
}

int dashboard_count_protection_rows(const DashboardData *facts, int columns)
{
    Lines lines = {.box = panel_inner_box((Box){.columns = columns})};
    add_protection(facts, &lines);
    return lines.rows + 2;
}

void dashboard_draw_protection(const DashboardData *facts, Box box, bool focused)
{
    Lines lines = {.screen = facts->console->screen, .box = panel_inner_box(box)};
    add_protection(facts, &lines);

    const int hidden = lines.rows - lines.box.rows;
    g_autofree char *foot = hidden > 0 ? g_strdup_printf("%d more", hidden) : NULL;
    panel_draw(lines.screen, box,
               &(Panel){.title = "Protection", .foot = foot, .focused = focused});
}

/* ---- totals ---- */

static double zero_if_nan(double value)
{
    return isnan(value) ? 0 : value;
}

Totals sum_node_totals(const Model *model)
{
    Totals sum = {0};
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        if (node->connection != MODEL_CONNECTION_UP)
            continue;

        sum.cpus += MAX(node->cpus, 0);
        sum.cpu_busy += zero_if_nan(node->cpu) / 100 * MAX(node->cpus, 0);
        sum.memory += zero_if_nan(node->mem_total);
        sum.memory_used += zero_if_nan(node->mem_used);
        sum.disk_read += zero_if_nan(node->disk_read);
        sum.disk_write += zero_if_nan(node->disk_write);
        sum.net_in += zero_if_nan(node->net_in);
        sum.net_out += zero_if_nan(node->net_out);
    }
    return sum;
}
