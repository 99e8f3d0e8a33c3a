#include "agent/guest/change/system.h"

#include "agent/guest/health/probes.h"
#include "agent/guest/health/stream_process.h"
#include "agent/guest/inventory/settings.h"
#include "agent/task/agent_call.h"
#include "backend/base/wait.h"
#include "backend/guest/inside/script.h"
#include "backend/guest/migration/ops.h"
#include "backend/guest/spec/health_check.h"
#include "backend/guest/spec/root_ops.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "backend/wire/quote.h"

#include <string.h>

enum {
    USUAL_TIMEOUT = 180,
    COMMAND_SECONDS = 50,
    SILENCE_SECONDS = 900, /* a guest agent may be down while it is updated */
    SCRIPT_SECONDS = 4 * 3600,
    AGAIN_US = 1000000,
    LOCK_AGAIN_US = 3000000,
    QUOTED_BYTES = 1000,
};

void guest_system_init(GuestSystem *system, const TaskRequest *request, const Job *job)
{
    const GuestUpdateParams params = guest_update_params(request->params);
    *system = (GuestSystem){.request = request,
                            .job = job,
                            .driver = guest_driver_for_guest_id(request->object),
                            .resolver = task_make_path_in_use_checker(request),
                            .settings = guest_task_settings_read(request->settings),
                            .timeout = WIRE_OR(params, timeout, USUAL_TIMEOUT),
                            .changes = json_object()};
    system->settings.needs = &system->resolver;
}

void guest_system_clear(GuestSystem *system)
{
    json_decref(system->facts);
    json_decref(system->survey);
    json_decref(system->changes);
}

/* ---- commands ---- */

static gboolean quote_last_lines(const char *output, GError **error)
{
    const char *tail = output + strlen(output) - MIN(strlen(output), QUOTED_BYTES);
    if (tail > output && strchr(tail, '\n'))
        tail = strchr(tail, '\n') + 1;

    g_autofree char *lines = g_strstrip(wire_text_sanitize(tail, -1, TRUE));
    wire_error_take_quote(error, quote_new(lines, (double)wire_now_unix_seconds()));
    return FALSE;
}

/* The cause may be in the words of the guest agent. */
static void explain_silence(const GuestSystem *system, const GError *cause, GError **error)
{
    const WireErrorCode code = wire_error_code(cause);
    const gboolean has_agent = system->driver->call_guest_agent != NULL;

    if (has_agent && code == WIRE_ERROR_STATE)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "no guest agent is connected: install and start qemu-guest-agent in it");
    else if (has_agent && code == WIRE_ERROR_FAILED)
        wire_error_set(error, WIRE_ERROR_STATE,
                       "its guest agent runs no /bin/sh: that needs Linux, and guest-exec, "
                       "which Red Hat's family turns off");
    else
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE,
                       "it does not answer commands: look at its console");
    (void)quote_last_lines(cause->message, error);
}

static GString *run_command(const GuestSystem *system, char *const *command, GError **error)
{
    const StreamTarget target = {system->driver, &system->settings, system->request->native};
    int status = 0;
    g_autoptr(GError) failure = NULL;
    GString *output = stream_process_read_program(&target, command, COMMAND_SECONDS,
                                                  GUEST_SCRIPT_OUTPUT_MAX, &status, &failure);
    if (!output)
        explain_silence(system, failure, error);
    return output;
}

static gboolean check_runs(const GuestSystem *system, GError **error)
{
    GuestPresence here = {0};
    if (!system->driver->mover->probe_presence(&system->settings, system->request->native,
                                               &here, error))
        return FALSE;
    if (!here.active)
        return wire_fail(error, WIRE_ERROR_STATE, "it has stopped");
    return TRUE;
}

/* ---- facts ---- */

static gboolean read_facts(GuestSystem *system, GError **error)
{
    g_auto(GStrv) command = guest_system_build_facts_command();
    g_autoptr(GString) output = run_command(system, command, error);
    if (!output)
        return FALSE;

    wire_json_unref_and_set(
        &system->facts, guest_system_parse_facts(output->str, system->driver->has_own_kernel));
    return TRUE;
}

static gboolean note_error(const GuestSystem *system, GError *const *error)
{
    if (wire_error_code(*error) != WIRE_ERROR_CANCELLED)
        wire_set_string(system->changes, "error", (*error)->message);
    return FALSE;
}

gboolean guest_system_identify(GuestSystem *system, GError **error)
{
    if (!read_facts(system, error))
        return note_error(system, error);

    const SystemFacts facts = system_facts(system->facts);
    wire_set_string(system->changes, "system", facts.system);
    system->manager = guest_system_find_manager(facts.manager);
    if (system->manager)
        return TRUE;

    wire_error_set(
        error, WIRE_ERROR_STATE,
        "it has no package manager that Gantry knows: only that of Debian and Ubuntu");
    return note_error(system, error);
}

static gboolean has_booted(GuestSystem *system, const char *old_boot)
{
    if (!read_facts(system, NULL))
        return FALSE;

    const SystemFacts facts = system_facts(system->facts);
    if (facts.is_booting || facts.is_installing)
        return FALSE;
    return facts.manager && g_strcmp0(facts.boot, old_boot) != 0;
}

gboolean guest_system_await_boot(GuestSystem *system, const char *old_boot, GError **error)
{
    Waiter waiter = waiter_with_retry_timeout(system->job, system->timeout, AGAIN_US);
    while (!has_booted(system, old_boot)) {
        const gboolean is_installing = system_facts(system->facts).is_installing;
        job_report_progress(system->job, -1,
                            is_installing ? "waiting for the lock of its packages"
                                          : "waiting for it to boot");
        if (!wait_before_retry(&waiter))
            return wait_fail(&waiter, error, "%s within %d s",
                             is_installing ? "another installation in it has not ended"
                                           : "it has not come up",
                             (int)system->timeout);
    }
    return TRUE;
}

/* ---- long scripts ---- */

/* Sets *log (g_free) once the script has ended. */
static DetachedState poll_script(const GuestSystem *system, char *const *command, char **log)
{
    g_autoptr(GString) output = run_command(system, command, NULL);
    if (!output)
        return DETACHED_UNKNOWN;

    const char *text = NULL;
    const DetachedState state = guest_system_parse_detached(output->str, &text);
    if (state == DETACHED_SUCCEEDED || state == DETACHED_FAILED)
        *log = g_strdup(text);
    return state;
}

/* Returns the script's output (g_free), whatever its status. */
static char *await_script(const GuestSystem *system, const char *token, const char *script,
                          gboolean *has_failed, GError **error)
{
    g_auto(GStrv) command = guest_system_build_detached_command(token, script);
    Waiter waiter = waiter_with_retry_timeout(system->job, SCRIPT_SECONDS, AGAIN_US);
    gint64 heard = g_get_monotonic_time();
    do {
        char *log = NULL;
        const DetachedState state = poll_script(system, command, &log);
        if (log) {
            *has_failed = state == DETACHED_FAILED;
            return log;
        }

        if (state == DETACHED_RUNNING)
            heard = g_get_monotonic_time();
        else if (!check_runs(system, error))
            return NULL;

        if (g_get_monotonic_time() - heard > SILENCE_SECONDS * G_TIME_SPAN_SECOND)
            return wire_fail_null(error, WIRE_ERROR_TIMEOUT,
                                  "it has not answered for %d minutes", SILENCE_SECONDS / 60);
    } while (wait_before_retry(&waiter));

    wait_set_timeout_or_cancel_error(&waiter, error, "%s is still at work in it after %d hours",
                                     system->manager->program, SCRIPT_SECONDS / 3600);
    return NULL;
}

static void fail_as_script_did(const GuestSystem *system, const char *log, GError **error)
{
    const char *reason = guest_system_explain_failure(system->manager, log);
    if (reason)
        wire_error_set(error, WIRE_ERROR_FAILED, "%s", reason);
    else
        wire_error_set(error, WIRE_ERROR_FAILED, "%s has failed in it",
                       system->manager->program);
    (void)quote_last_lines(log, error);
}

/* For a script that installs nothing. Repeats it while another program holds a lock. */
static char *run_script(const GuestSystem *system, const char *script, GError **error)
{
    for (Waiter waiter = waiter_with_retry_timeout(system->job, system->timeout, LOCK_AGAIN_US);
         ;) {
        gboolean has_failed = FALSE;
        g_autofree char *token = g_uuid_string_random();
        g_autofree char *log = await_script(system, token, script, &has_failed, error);
        if (!log || !has_failed)
            return g_steal_pointer(&log);

        if (guest_system_is_locked(system->manager, log)) {
            job_report_progress(system->job, -1, "waiting for the lock of its packages");
            if (wait_before_retry(&waiter))
                continue;
        }

        if (job_may_continue(system->job, error))
            fail_as_script_did(system, log, error);
        return NULL;
    }
}

gboolean guest_system_refresh(GuestSystem *system, GError **error)
{
    job_report_progress(system->job, -1, "fetching its package lists");
    g_autofree char *log = run_script(system, system->manager->refresh, error);
    if (log)
        return TRUE;

    g_prefix_error(error, "cannot fetch its package lists: ");
    return note_error(system, error);
}

gboolean guest_system_survey(GuestSystem *system, GError **error)
{
    job_report_progress(system->job, -1, "listing its updates");
    g_autofree char *script = guest_system_build_survey_script(system->manager);
    g_autofree char *log = run_script(system, script, error);
    if (!log) {
        g_prefix_error(error, "cannot list its updates: ");
        return note_error(system, error);
    }

    wire_json_unref_and_set(&system->survey, guest_system_parse_survey(system->manager, log));
    const SystemSurvey survey = system_survey(system->survey);
    const GuestUpdatesItem answer = {
        .pending = survey.pending,
        .security = survey.security,
        .held = survey.held,
        .reboot = system_facts(system->facts).needs_reboot,
        .checked = wire_now_unix_seconds(),
        .packages = survey.packages,
        .given = {.pending = true, .security = true, .held = true, .reboot = true}};
    (void)json_object_update_new(system->changes, guest_updates_item_json(&answer));

    /* apt has nothing pending for a package that is unpacked, but not in effect. */
    const gboolean is_unsound = system_facts(system->facts).is_unsound;
    wire_set_string(system->changes, "error",
                    is_unsound ? "it has half-installed packages" : NULL);
    return TRUE;
}

gboolean guest_system_download(GuestSystem *system, GError **error)
{
    job_report_progress(system->job, -1, "downloading its updates");
    g_autofree char *log = run_script(system, system->manager->download, error);
    return log != NULL;
}

json_t *guest_system_install(GuestSystem *system, gboolean may_remove, GError **error)
{
    job_report_progress(system->job, -1, "installing its updates");
    gboolean has_failed = FALSE;
    g_autofree char *token =
        g_compute_checksum_for_string(G_CHECKSUM_SHA1, system->request->id, -1);
    g_autofree char *script = guest_system_build_install_script(system->manager, may_remove);
    g_autofree char *log = await_script(system, token, script, &has_failed, error);
    if (!log)
        return NULL;

    if (has_failed) {
        fail_as_script_did(system, log, error);
        return NULL;
    }
    return guest_system_parse_kept_files(system->manager, log);
}

/* ---- health ---- */

/* Returns what a probe needs. Only the agent knows the addresses of a VM. */
static GuestSummary *summarize(const GuestSystem *system, GError **error)
{
    const GuestDriver *driver = system->driver;
    const TaskRequest *request = system->request;
    if (driver->roots)
        return driver->roots->summarize(request->native, error);

    const GuestShowParams params = {.guest = request->object, .brief = true};
    g_autoptr(json_t) shown =
        task_call_agent(request, "guest.show", guest_show_params_json(&params), error);
    if (!shown)
        return NULL;

    g_autofree char *definition =
        driver->get_definition(&system->settings, request->native, TRUE, error);
    if (!definition)
        return NULL;

    GuestSummary *summary = g_new0(GuestSummary, 1);
    summary->native = g_strdup(request->native);
    summary->check = health_check_find(definition, driver->read_spec);
    summary->addresses =
        wire_strings_dup(wire_strings_from_json(json_object_get(shown, "addresses")));
    return summary;
}

gboolean guest_system_check(const GuestSystem *system, gint64 seconds, GError **error)
{
    for (Waiter waiter = waiter_with_retry_timeout(system->job, seconds, AGAIN_US);;) {
        g_autoptr(GuestSummary) summary = summarize(system, error);
        if (!summary)
            return FALSE;
        if (!summary->check)
            return TRUE;

        job_report_progress(system->job, -1, "waiting for its check to pass");
        g_autofree char *reason = NULL;
        if (guest_probe_run_check(system->driver, &system->settings, summary, &reason) ==
            VERDICT_GOOD)
            return TRUE;

        if (seconds && wait_before_retry(&waiter))
            continue;
        if (!job_may_continue(system->job, error))
            return FALSE;
        return wire_fail(error, WIRE_ERROR_FAILED, "its check fails: %s", reason);
    }
}

json_t *guest_system_read_known(const GuestSystem *system, GError **error)
{
    json_t *params = json_pack("{s:[s]}", "guests", system->request->object);
    g_autoptr(json_t) listed = task_call_agent(system->request, "guest.updates", params, error);
    if (!listed)
        return NULL;

    json_t *row = json_array_get(guest_updates_result(listed).guests, 0);
    return row ? json_incref(row) : json_object();
}

/* A restart by hand resets the count of a service that kept crashing. */
static gboolean is_failing(const SystemFacts *facts, const char *unit)
{
    if (guest_system_count_restarts(facts, unit) >= GUEST_SYSTEM_CRASHES)
        return TRUE;
    return wire_strings_contain(facts->failed, unit);
}

gboolean guest_system_is_still_broken(GuestSystem *system, const json_t *json)
{
    const GuestUpdatesItem known = guest_updates_item(json);
    const SystemFacts facts = system_facts(system->facts);
    if (!known.failure)
        return FALSE;
    if (facts.is_unsound || facts.is_booting)
        return TRUE;

    /* An update that could not be judged names no units. */
    STRINGS_EACH (unit, facts.failed)
        if (!known.units.count && !wire_strings_contain(known.failed_before, unit))
            return TRUE;

    STRINGS_EACH (unit, known.units)
        if (is_failing(&facts, unit))
            return TRUE;
    if (!guest_system_check(system, 0, NULL))
        return TRUE;

    wire_set_string(system->changes, "failure", NULL);
    wire_set_string(system->changes, "units", NULL);
    return FALSE;
}
