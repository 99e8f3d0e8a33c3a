#include "tui/view/home/dashboard_data.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/console_private.h"
#include "tui/model/units.h"
#include "tui/view/storage/storage.h"

#include <math.h>
#include <string.h>

enum { DEADLINE = 15000 /* ms */, AGAIN = 30 /* s */, AWAY = 3 /* s */, JOB_NAME = 24 };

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
    wire_json_unref_and_set(&facts->jobs, json_incref(json_object_get(result, "jobs")));
    facts->uncovered = (guint)json_array_size(json_object_get(result, "uncovered"));
}

static void on_notify_targets_reply(const json_t *result, const GError *error, gpointer user)
{
    DashboardData *facts = user;
    if (!record_dashboard_query_result(facts, HOME_RECIPIENTS, error))
        return;

    /* A monitor gets heartbeats, but no messages. */
    facts->recipients = 0;
    JSON_EACH (target, json_object_get(result, "targets"))
        if (!wire_get_integer(target, "heartbeat", 0))
            facts->recipients++;
}

static void on_volumes_listed(const json_t *result, const GError *error, gpointer user)
{
    DashboardData *facts = user;
    if (!record_dashboard_query_result(facts, HOME_IMAGES, error))
        return;
    facts->images = 0;
    JSON_EACH (volume, json_object_get(result, "volumes"))
        facts->images += volume_is_image(volume);
}

static void on_failover_preview(const json_t *result, const GError *error, gpointer user)
{
    DashboardData *facts = user;
    g_clear_pointer(&facts->losses, json_decref);
    if (record_dashboard_query_result(facts, HOME_LOSSES, error) &&
        wire_get_integer(result, "protected", 0) > 0)
        facts->losses = json_incref(json_object_get(result, "nodes"));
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

static void draw_glyph_and_text(Screen *screen, Box line, Role role, Glyph glyph,
                                const char *text)
{
    draw_glyph(screen, line.row, line.column, role, glyph);
    draw_text(screen, line.row, line.column + 2, line.columns - 2,
              role == ROLE_RUNNING ? ROLE_TEXT : role, text);
}

void dashboard_draw_backup_coverage(const DashboardData *facts, Screen *screen, Box box)
{
    char text[96];
    if (!facts->known[HOME_JOBS]) {
        draw_glyph_and_text(screen, box, ROLE_DIM, GLYPH_UNKNOWN, "Backups: not known");
        return;
    }
    JSON_EACH (job, facts->jobs) {
        if (!is_job_state_failed(job))
            continue;
        g_snprintf(text, sizeof text, "Backup failed: %s", wire_get_string(job, "name", ""));
        draw_glyph_and_text(screen, box, ROLE_ERROR, GLYPH_FAILED, text);
        return;
    }

    const guint unsaved = count_guests_without_backup(console_inventory(facts->console));
    if (unsaved && json_array_size(facts->jobs) > 0) {
        g_snprintf(text, sizeof text, "%u %s no backup", unsaved,
                   unsaved == 1 ? "guest has" : "guests have");
        draw_glyph_and_text(screen, box, ROLE_WARNING, GLYPH_ATTENTION, text);
        return;
    }

    g_snprintf(text, sizeof text, "%u guest%s in no backup job", facts->uncovered,
               facts->uncovered == 1 ? "" : "s");
    if (json_array_size(facts->jobs) == 0)
        draw_glyph_and_text(screen, box, facts->uncovered ? ROLE_WARNING : ROLE_DIM,
                            facts->uncovered ? GLYPH_ATTENTION : GLYPH_STOPPED,
                            "No backup job yet");
    else if (facts->uncovered)
        draw_glyph_and_text(screen, box, ROLE_WARNING, GLYPH_ATTENTION, text);
    else
        draw_glyph_and_text(screen, box, ROLE_RUNNING, GLYPH_DONE,
                            "All guests in a backup job");
}

void dashboard_draw_failure_tolerance(const DashboardData *facts, Screen *screen, Box box)
{
    const json_t *worst = wire_array_find(facts->losses, "borne", "no");
    bool is_grave = worst != NULL;
    worst = worst ? worst : wire_array_find(facts->losses, "borne", "partly");
    if (!worst) {
        draw_glyph_and_text(screen, box, ROLE_RUNNING, GLYPH_DONE,
                            "Any single node failure is tolerated");
        return;
    }

    g_autoptr(GString) text = g_string_new("The loss of");
    JSON_EACH (node, facts->losses)
        if (json_equal(json_object_get(node, "borne"), json_object_get(worst, "borne")))
            g_string_append_printf(text, "%s %s", node == worst ? "" : " or",
                                   wire_get_string(node, "node", "?"));
    g_string_append_printf(text, " %s",
                           is_grave ? "isn't tolerated: " : "stops guests without HA");
    if (is_grave)
        g_string_append(text, wire_get_string(worst, "reason", ""));

    draw_glyph_and_text(screen, box, is_grave ? ROLE_WARNING : ROLE_DIM,
                        is_grave ? GLYPH_FAILED : GLYPH_STOPPED, text->str);
}

static void draw_scheduled_job_line(Screen *screen, Box line, const json_t *job)
{
    const ScheduleItem item = schedule_item(job);
    const char *last = UNITS_DURATION(fmax(wall_clock_seconds() - (double)item.last, 0));
    const char *next = UNITS_DURATION(fmax((double)item.next - wall_clock_seconds(), 0));
    bool on = WIRE_OR(item, enabled, TRUE) && item.next;
    g_autofree char *past =
        item.last
            ? g_strdup_printf("%s %s ago", is_job_state_failed(job) ? "failed" : "ran", last)
            : g_strdup("has not run yet");

    draw_padded_text(screen, line.row, line.column + 2, JOB_NAME, ROLE_TEXT, ALIGN_LEFT,
                     WIRE_OR(item, name, ""));
    draw_printf(screen, line.row, line.column + JOB_NAME + 3, line.columns - JOB_NAME - 3,
                is_job_state_failed(job) ? ROLE_ERROR : ROLE_DIM, "%s, %s%s", past,
                on ? "next in " : "off", on ? next : "");
}

guint dashboard_draw_backup_jobs(const DashboardData *facts, Screen *screen, Box box)
{
    guint count = (guint)json_array_size(facts->jobs);
    guint shown = MIN(count, (guint)MAX(box.rows - 1, 0));
    dashboard_draw_backup_coverage(facts, screen, box);
    for (guint i = 0; i < shown; i++)
        draw_scheduled_job_line(screen, (Box){box.row + 1 + (int)i, box.column, 1, box.columns},
                                json_array_get(facts->jobs, i));
    return count - shown;
}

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
