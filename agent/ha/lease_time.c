#include "agent/ha/lease_time.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/settings/settings.h"
#include "agent/core/alarms.h"
#include "agent/ha/keeper_protocol.h"
#include "backend/base/io.h"
#include "backend/corosync/quorum_device.h"

enum {
    DEADLINE = 20000 /* ms */,
    PATIENCE = 10 /* seconds before an unapplied lease change raises an alarm */,
    PAIR_MARGIN = 8 /* seconds */,
    LONGEST = 60 /* seconds */
};

struct HaLeaseDurationTracker {
    Agent *agent;
    gint64 stored, writing; /* HA lease duration (s): on disk; being written, or 0 */
    gboolean has_file;
    gint64 retry;   /* earliest monotonic time to retry writing the lease file */
    gint64 differs; /* since when the HA lease duration differs from the setting; 0: equal */
};

/* Returns the minimum lease. In a two-node cluster it must last until the quorum device has
 * voted for this node and the store has recorded that. */
static gint64 min_lease_seconds(const HaLeaseDurationTracker *time)
{
    const CorosyncText *conf = cluster_manager_corosync_conf(time->agent->cluster);
    if (!corosync_conf_is_pair_with_qdevice(conf))
        return 0;
    gint64 seconds = (corosync_quorum_device_vote_delay_ms(conf) + 999) / 1000 + PAIR_MARGIN;
    return MIN(seconds, LONGEST);
}

static gint64 wanted_lease_seconds(const HaLeaseDurationTracker *time)
{
    gint64 setting = cluster_settings_get_integer(time->agent->store, "ha_lease");
    gint64 floor = min_lease_seconds(time);
    return MAX(setting ? setting : time->agent->config->ha_lease, floor);
}

/* A node that has not read the setting uses the lease time in gantryd.yaml, so allow for it. */
static gint64 max_lease_seconds(const HaLeaseDurationTracker *time)
{
    gint64 seconds = wanted_lease_seconds(time);
    return MAX(seconds, time->agent->config->ha_lease);
}

json_t *ha_lease_durations_to_json(const HaLeaseDurationTracker *time)
{
    gint64 seconds = max_lease_seconds(time);
    return json_pack("{s:I,s:I,s:I,s:I}", "wanted", (json_int_t)wanted_lease_seconds(time),
                     "usual", (json_int_t)time->agent->config->ha_lease, "allowed",
                     (json_int_t)MIN(seconds, time->stored), "before",
                     (json_int_t)time->stored);
}

static gpointer write_ha_lease_duration_file(gpointer text, GError **error)
{
    (void)io_replace_path(HA_LEASE_FILE, text, -1, 0600, error);
    return NULL;
}

static void on_ha_lease_duration_written(gpointer result, const GError *error, gpointer user)
{
    HaLeaseDurationTracker *time = user;
    if (error) {
        g_warning("cannot save the HA lease duration on this node: %s", error->message);
        time->retry = g_get_monotonic_time() + DEADLINE * G_TIME_SPAN_MILLISECOND;
    } else {
        time->stored = time->writing;
    }

    time->has_file = !error;
    time->writing = 0;
}

static void save_ha_lease_duration(HaLeaseDurationTracker *time, gint64 seconds)
{
    if (time->writing || (time->has_file && seconds == time->stored) ||
        g_get_monotonic_time() < time->retry)
        return;
    time->writing = seconds;
    time->stored = MIN(time->stored, seconds);
    worker_submit(time->agent->workers,
                  &(WorkerJob){.key = "ha",
                               .deadline = DEADLINE,
                               .run = write_ha_lease_duration_file,
                               .data = g_strdup_printf("%d\n", (int)seconds),
                               .free_data = g_free,
                               .done = on_ha_lease_duration_written,
                               .user = time});
}

static void update_lease_alarm(HaLeaseDurationTracker *time, const json_t *answer)
{
    const KeeperReply reply = keeper_reply(answer);
    const Agent *agent = time->agent;
    gint64 now = g_get_monotonic_time(), seconds = wanted_lease_seconds(time);
    gint64 held = WIRE_OR(reply, lease, agent->config->ha_lease);

    if (!reply.held || held == seconds) {
        time->differs = 0;
        alarms_clear(agent->alarms, PROBLEM_HA_LEASE, NULL);
        return;
    }

    time->differs = time->differs ? time->differs : now;
    if (now < time->differs + PATIENCE * G_TIME_SPAN_SECOND)
        return;

    const char *reason = "another node does not allow a longer lease. Set the lease with "
                         "'gantry cluster settings ha_lease=SECONDS'";
    if (reply.pinned)
        reason = "its watchdog refuses that timeout. Choose another lease";
    alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_HA_LEASE, NULL, agent->node,
                 "the HA lease of %s is %d s, not %d s: %s", agent->node, (int)held,
                 (int)seconds, reason);
}

void ha_lease_duration_tracker_update(HaLeaseDurationTracker *time, const json_t *answer,
                                      gboolean has_guests)
{
    const KeeperReply reply = keeper_reply(answer);
    const gint64 seconds = max_lease_seconds(time);
    const gint64 longest = WIRE_OR(reply, longest, time->stored);

    if (answer && (has_guests || seconds > time->stored))
        save_ha_lease_duration(time, MAX(seconds, longest));
    update_lease_alarm(time, answer);
}

HaLeaseDurationTracker *ha_lease_duration_tracker_new(Agent *agent)
{
    g_autofree char *text = NULL;
    HaLeaseDurationTracker *time = g_new0(HaLeaseDurationTracker, 1);
    time->agent = agent;

    time->has_file =
        g_file_get_contents(HA_LEASE_FILE, &text, NULL, NULL) &&
        g_ascii_string_to_signed(g_strchomp(text), 10, 5, LONGEST, &time->stored, NULL);
    if (!time->has_file)
        time->stored = agent->config->ha_lease;
    return time;
}
