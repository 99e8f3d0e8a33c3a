/* `gantryd leave`: announces this machine's shutdown, and waits for its HA guests to move
 * away. */
#include "agent/ha/away.h"

#include "agent/guest/lifecycle/final_replication.h"
#include "agent/guest/lifecycle/stop_all.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/base/program.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "conf/agent.h"

#include <stdio.h>
#include <string.h>

/* These timeouts leave `gantryd stop-guests` nearly half of the 30 minutes that systemd allows
 * for a shutdown. */
enum {
    MIGRATING = 600 /* seconds */,
    CANCELLING = 60 /* seconds */,
    LEAVING = 240 /* seconds */,
    POLL_US = 500000
};

static char *run_systemctl(const char *verb)
{
    enum { SYSTEMCTL_SECONDS = 60 };
    const char *const command[] = {"systemctl", verb, NULL};
    char *output = NULL;
    return program_run_ignore_status(command, SYSTEMCTL_SECONDS, &output, NULL) ? output
                                                                                : g_strdup("");
}

/* Returns "reboot" or "shutdown", or NULL if the machine is not stopping. */
static const char *detect_shutdown_kind(void)
{
    g_autofree char *state = run_systemctl("is-system-running");
    g_autofree char *jobs = run_systemctl("list-jobs");
    if (!g_str_has_prefix(state, "stopping"))
        return NULL;
    return strstr(jobs, "reboot.target") || strstr(jobs, "kexec.target") ? "reboot"
                                                                         : "shutdown";
}

static gboolean await_guests_gone(const char *socket, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(NULL, LEAVING, POLL_US);
    for (;;) {
        g_autoptr(json_t) list = agent_call_local(socket, "ha.list", json_object(), error);
        if (!list)
            return FALSE;

        const char *node = wire_get_string(list, "leaves", "");
        guint remaining = 0; /* guests that should run and are not yet assigned elsewhere */
        WIRE_EACH (ha_item, guest, ha_list_result(list).guests)
            remaining += guest.wanted && strcmp(WIRE_OR(guest, node, ""), node) == 0;

        /* Stop waiting if no node can take the guests, as when a rule forbids it, or a UPS
         * shuts down the whole cluster. */
        if (remaining == 0 || wire_get_boolean(list, "stranded", FALSE))
            return TRUE;
        if (!wait_before_retry(&waiter))
            return wire_fail(error, WIRE_ERROR_TIMEOUT,
                             "%u guests under high availability have not left after %d s",
                             remaining, LEAVING);
    }
}

/* Migrates guests away at shutdown, if ha_shutdown=migrate. Errors are only reported, since the
 * machine shuts down regardless. */
static void migrate_guests(const char *socket)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(json_t) begun =
        agent_call_local(socket, "ha.leave", json_pack("{s:s}", "how", "prepare"), &error);
    g_auto(TaskWatch) watch =
        agent_task_watch_new(socket, wire_get_string(begun, "task", NULL), CANCELLING);
    if (watch.id && !task_await(&watch, MIGRATING, NULL, &error) &&
        !task_state_has_ended(watch.state)) {
        task_cancel(&watch);
        (void)task_await(&watch, CANCELLING, NULL, NULL);
    }

    if (error)
        (void)fprintf(stderr, "gantryd leave: migrating the guests: %s\n", error->message);
    WIRE_EACH (drained_guest_item, guest, node_drain_result(watch.result).guests) {
        const char *reason = WIRE_OR(guest, error, NULL);
        (void)printf("%s %s %s %s\n", guest.guest, guest.name,
                     reason ? "does not migrate:" : "is on",
                     reason ? reason : WIRE_OR(guest, node, ""));
    }
}

int ha_leave_command_main(int argc, char **argv)
{
    g_autoptr(GError) error = NULL;
    const char *how = argc > 1 ? argv[1] : detect_shutdown_kind();
    g_autoptr(AgentConfig) config = conf_agent_load(NULL, NULL);
    const char *socket = config ? config->socket : "/run/gantry.sock";
    if (!how || (!g_str_equal(how, "stay") &&
                 g_file_test(GUEST_CLUSTER_SHUTDOWN_MARK, G_FILE_TEST_EXISTS)))
        return 0;

    if (text_is_any(how, "reboot", "shutdown")) {
        migrate_guests(socket);
        (void)guest_run_final_replication(socket, "gantryd leave");
    }

    g_autoptr(json_t) reply = agent_call_local(
        socket, "ha.leave", json_pack("{s:o}", "how", wire_json_string_new(how)), &error);
    if (reply && await_guests_gone(socket, &error))
        return 0;

    (void)fprintf(stderr, "gantryd leave: %s\n", error->message);
    return 1;
}
