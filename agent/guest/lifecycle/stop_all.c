#include "agent/guest/lifecycle/stop_all.h"

#include "agent/guest/lifecycle/final_replication.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/vocabulary.h"
#include "conf/agent.h"

#include <stdio.h>

#define UNORDERED G_MAXINT64

enum { TIMEOUT = 180 /* seconds */, TIMEOUT_MAX = 86400, FORCE_SECONDS = 60, POLL_US = 500000 };
/* Refused stop requests before cluster.shutdown cancels the guest's blocking task. */
enum { REFUSALS_MAX = 20 };

typedef struct {
    const char *id, *name; /* borrowed from the agent's guest list */
    gint64 order;          /* among all guests */
    GQuark queue;          /* of a tenant, or 0 */
    gint64 queue_order;
    gint64 timeout; /* seconds */
    gboolean asked, finished;
    guint refusals;
} GuestStop;

typedef struct {
    const char *socket;
    gint64 timeout;
    gint64 order;   /* guests whose start order is below this value are not stopped */
    const Job *job; /* only for cluster.shutdown */
    gboolean failed;
} StopAll;

static json_t *fetch_guest_summary(const StopAll *all, const char *id, GError **error)
{
    return agent_call_local(all->socket, "guest.show",
                            json_pack("{s:s,s:b}", "guest", id, "brief", TRUE), error);
}

static GuestState parse_guest_state(const GuestItem *guest)
{
    GuestState state = GUEST_STATE_UNKNOWN;
    (void)guest_state_from_name(WIRE_OR(*guest, state, ""), &state);
    return state;
}

/* ---- selecting the guests ---- */

static gint compare_shutdown_order(gconstpointer a, gconstpointer b)
{
    const GuestStop *one = a, *other = b;
    return (one->order < other->order) - (one->order > other->order);
}

/* Returns the guests to stop. Includes stopped guests that have a task, since it may be about
 * to start them. */
static GArray *list_guests_to_stop(const StopAll *all, const json_t *list, const json_t *ha)
{
    GArray *guests = g_array_new(FALSE, FALSE, sizeof(GuestStop));
    WIRE_EACH (guest_item, item, guest_list_result(list).guests) {
        GuestStop one = {.id = WIRE_OR(item, id, ""), .name = WIRE_OR(item, name, "")};
        if (wire_array_find(ha_list_result(ha).guests, "id", one.id) ||
            !(guest_state_is_active(parse_guest_state(&item)) || item.task))
            continue;

        g_autoptr(json_t) shown = fetch_guest_summary(all, one.id, NULL);
        const GuestShowResult detail = guest_show_result(shown);
        one.queue = g_quark_from_string(detail.start_queue);
        one.queue_order = detail.start_order;
        one.order = one.queue ? UNORDERED : WIRE_OR(detail, start_order, UNORDERED);
        if (one.order >= all->order)
            g_array_append_val(guests, one);
    }

    g_array_sort(guests, compare_shutdown_order);
    return guests;
}

/* ---- stopping the guests ---- */

/* A paused guest cannot react to a shutdown request, so it is resumed first. */
static gboolean shut_down_or_resume_guest(const StopAll *all, GuestStop *one, GuestState state,
                                          GError **error)
{
    if (state == GUEST_STATE_PAUSED) {
        g_autoptr(json_t) resumed = agent_call_local(
            all->socket, "guest.resume", json_pack("{s:s}", "guest", one->id), error);
        return resumed != NULL;
    }

    g_autoptr(json_t) answer =
        agent_call_local(all->socket, "guest.shutdown",
                         json_pack("{s:s,s:I,s:s}", "guest", one->id, "timeout",
                                   (json_int_t)one->timeout, "then", "stop"),
                         error);
    if (!answer)
        return FALSE;

    one->asked = TRUE;
    (void)printf("shutting down %s %s\n", one->id, one->name);
    return TRUE;
}

/* Advances the shutdown of one guest. Returns FALSE on a permanent error. A refusal due to
 * another task or a recent state change is retried. */
static gboolean advance_shutdown(const StopAll *all, GuestStop *one, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) guest = fetch_guest_summary(all, one->id, &failure);
    const GuestItem item = guest_item(guest);
    const GuestState state = parse_guest_state(&item);
    const char *task = item.task;

    if (guest && !guest_state_is_active(state)) {
        one->finished = !task;
        return TRUE;
    }
    if (guest && (one->asked || shut_down_or_resume_guest(all, one, state, &failure)))
        return TRUE;

    WireErrorCode code = wire_error_code(failure);
    if (all->job && task && code == WIRE_ERROR_BUSY && ++one->refusals % REFUSALS_MAX == 0) {
        job_log(all->job, "cancelling task %s of %s", task, one->name);
        json_decref(agent_call_local(all->socket, "task.cancel",
                                     json_pack("{s:s}", "task", task), NULL));
    }

    one->finished = code == WIRE_ERROR_NOT_FOUND; /* a transient VM vanishes on stop */
    if (one->finished || code == WIRE_ERROR_BUSY || code == WIRE_ERROR_STATE)
        return TRUE;
    return wire_pass(error, &failure);
}

static void report_not_stopped(StopAll *all, GuestStop *one, const char *reason)
{
    (void)fprintf(stderr, "gantryd stop-guests: %s %s is not stopped: %s\n", one->id, one->name,
                  reason);
    job_warn(all->job, "%s %s is not stopped: %s", one->id, one->name, reason);
    one->finished = all->failed = TRUE;
}

/* A guest waits for the later ones of its queue, but only for their share of the timeout. */
static gboolean awaits_turn(const StopAll *all, const GuestStop *one, const GuestStop *guests,
                            guint count, gint64 elapsed)
{
    gint64 members = 0, later = 0;
    gboolean later_one_runs = FALSE;
    if (!one->queue)
        return FALSE;

    for (const GuestStop *other = guests; other < guests + count; other++) {
        if (other->queue != one->queue)
            continue;
        members++;
        if (other->queue_order <= one->queue_order)
            continue;
        later++;
        later_one_runs |= !other->finished;
    }
    return later_one_runs && elapsed * members < all->timeout * later;
}

static void stop_guests_in_parallel(StopAll *all, GuestStop *guests, guint count)
{
    const gint64 began = g_get_monotonic_time();
    Waiter waiter = waiter_with_retry_timeout(NULL, all->timeout + FORCE_SECONDS, POLL_US);
    for (gboolean late = FALSE;; late = !wait_before_retry(&waiter)) {
        const gint64 elapsed = (g_get_monotonic_time() - began) / G_USEC_PER_SEC;
        gboolean waits = FALSE;
        for (GuestStop *one = guests; one < guests + count; one++) {
            if (awaits_turn(all, one, guests, count, elapsed)) {
                waits = TRUE;
                continue;
            }

            g_autoptr(GError) error = NULL;
            one->timeout = one->queue ? MAX(all->timeout - elapsed, 1) : all->timeout;
            if (!one->finished && !advance_shutdown(all, one, &error))
                report_not_stopped(all, one, error->message);
            if (!one->finished && late)
                report_not_stopped(all, one,
                                   "its tasks have not ended in time; see 'gantry task ls'");
            waits |= !one->finished;
        }
        if (!waits)
            return;
    }
}

static void stop_guests_in_order(StopAll *all, const json_t *list, const json_t *ha)
{
    g_autoptr(GArray) found = list_guests_to_stop(all, list, ha);
    for (guint first = 0, next = 0; first < found->len; first = next) {
        GuestStop *guests = &g_array_index(found, GuestStop, first);
        while (next < found->len &&
               g_array_index(found, GuestStop, next).order == guests->order)
            next++;
        stop_guests_in_parallel(all, guests, next - first);
    }
}

gboolean guest_stop_all_with_min_start_order(const char *socket, gint64 order, gint64 timeout,
                                             const Job *job, GError **error)
{
    g_autoptr(json_t) list = agent_call_local(socket, "guest.list", json_object(), error);
    stop_guests_in_order(&(StopAll){socket, timeout, order, job}, list, NULL);
    return list != NULL;
}

int guest_stop_all_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(AgentConfig) config = conf_agent_load(NULL, NULL);
    StopAll all = {.socket = config ? config->socket : "/run/gantry.sock", .timeout = TIMEOUT};
    if (argc > 2 || (argc == 2 && !g_ascii_string_to_signed(argv[1], 10, 1, TIMEOUT_MAX,
                                                            &all.timeout, NULL))) {
        (void)fprintf(stderr, "usage: gantryd stop-guests [SECONDS], from 1 to %d\n",
                      TIMEOUT_MAX);
        return 2;
    }

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    g_autoptr(json_t) list = agent_call_local(all.socket, "guest.list", json_object(), &error);
    g_autoptr(json_t) ha = NULL;
    if (list)
        ha = agent_call_local(all.socket, "ha.list", json_object(), &error);
    if (!ha) {
        (void)fprintf(stderr, "gantryd stop-guests: %s\n", error->message);
        return 1;
    }

    const gboolean with_cluster = g_file_test(GUEST_CLUSTER_SHUTDOWN_MARK, G_FILE_TEST_EXISTS);
    stop_guests_in_order(&all, list, with_cluster ? NULL : ha);
    if (!with_cluster)
        (void)guest_run_final_replication(all.socket, "gantryd stop-guests");
    return all.failed;
}
