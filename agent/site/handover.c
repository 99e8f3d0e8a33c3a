/* The task guest.handover, at the guest's owner (backend/site/ownership.h).
 *
 * It needs no journal. Each step is in the cluster's store, and if the task dies before it has
 * given the guest away, the agent withdraws the offer and starts the guest again (ledger.h). */
#include "agent/guest/inventory/settings.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/guest/recovery/site_marks.h"
#include "agent/guest/rules/restoring.h"
#include "agent/site/calls.h"
#include "agent/site/ledger.h"
#include "agent/site/monitor.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/store/schedule_record.h"
#include "agent/task/start.h"
#include "backend/base/wait.h"
#include "backend/guest/backup/own_data.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"

enum { ANSWER_SECONDS = 1800, RESTART_SECONDS = 120, POLL_US = 1000000, LOOK_US = 200000 };

/* Parameters added by check_handover(). backup: those of the site's job. autostart: those of
 * the call that a guest which has just arrived still awaits (chores.h), or NULL. */
#define ADDED(X) X(TEXT, id) X(TEXT, uuid) X(TEXT, native) X(JSON, backup) X(JSON, autostart)
WIRE_STRUCT(Added, added, ADDED)

typedef struct {
    SiteCalls calls;
    GuestHandoverParams params;
    Added guest;
    const char *name;
    gboolean is_halted; /* the guest ran, and this task has begun to stop it */
} Handover;

/* ---- the guest ---- */

static char *read_guest_state(const Handover *self, GError **error)
{
    const GuestShowParams params = {.guest = self->guest.id, .brief = true};
    g_autoptr(json_t) shown =
        site_call(&self->calls, NULL, "guest.show", guest_show_params_json(&params), error);
    if (!shown)
        return NULL;

    const GuestItem item = guest_item(shown);
    return g_strdup(WIRE_OR(item, state, ""));
}

static gboolean check_state(const char *name, const char *state, GError **error)
{
    if (text_is_any(state, "running", "stopped", "crashed", "template"))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s is %s, and a handover takes no memory along: let it run, or stop it",
                     name, state);
}

static GuestSpec *read_spec(const Handover *self, GError **error)
{
    const GuestSettings settings = guest_task_settings_read(self->calls.request->settings);
    return guest_driver_for_guest_id(self->guest.id)
        ->get_spec(&settings, self->guest.native, TRUE, error);
}

/* Returns the guest's state (g_free), if a handover can take the guest as it is now. */
static char *check_guest(const Handover *self, GError **error)
{
    g_autofree char *state = read_guest_state(self, error);
    if (!state)
        return NULL;
    if (!check_state(self->name, state, error))
        return NULL;

    g_autoptr(GuestSpec) spec = read_spec(self, error);
    if (!spec)
        return NULL;
    if (!guest_own_data_check(spec, g_str_equal(state, "running"), error))
        return NULL;
    return g_steal_pointer(&state);
}

/* Leaves nothing out, unlike the site's job. Returns the backup's name (g_free). warns: pass
 * its warnings on. */
static char *back_up(const Handover *self, gboolean warns, GError **error)
{
    BackupRunParams params = backup_run_params(self->guest.backup);
    params.guest = self->guest.id;
    params.every_disk = true;
    params.exclude_disks = params.exclude_paths = (WireStrings){0};
    params.given.exclude_disks = params.given.exclude_paths = false;
    params.mode = NULL;
    params.test = params.given.test = params.given.mode = false;

    g_autoptr(json_t) result =
        site_run_task(&self->calls, NULL, "backup.run", backup_run_params_json(&params),
                      warns ? self->name : NULL, error);
    return result ? g_strdup(backup_run_result(result).backup) : NULL;
}

static gboolean run_on_guest(const Handover *self, const char *method, json_t *params,
                             GError **error)
{
    wire_set_string(params, "guest", self->guest.id);
    g_autoptr(json_t) done =
        site_run_task(&self->calls, NULL, method, params, self->name, error);
    return done != NULL;
}

/* The other site takes the setting from the backup. */
static gboolean complete_autostart(const Handover *self, GError **error)
{
    if (!self->guest.autostart || self->params.plan)
        return TRUE;
    return run_on_guest(self, "guest.autostart", json_deep_copy(self->guest.autostart), error);
}

/* A VM reboots into a pause, which keeps its last backup incremental. */
static gboolean halt(const Handover *self, GError **error)
{
    const gint64 timeout = self->params.stop_timeout;
    job_report_progress(self->calls.job, -1, "shutting the guest down");
    if (guest_driver_for_guest_id(self->guest.id)->pauses_at_reboot)
        return run_on_guest(
            self, "guest.reboot",
            guest_reboot_params_json(&(GuestRebootParams){.timeout = timeout, .pause = true}),
            error);

    return run_on_guest(self, "guest.shutdown",
                        guest_shutdown_params_json(&(GuestShutdownParams){.timeout = timeout}),
                        error);
}

static void warn_of_snapshots(const Handover *self)
{
    const GuestSnapshotsParams params = {.guest = self->guest.id};
    g_autoptr(json_t) listed = site_call(&self->calls, NULL, "guest.snapshots",
                                         guest_snapshots_params_json(&params), NULL);
    if (json_array_size(json_object_get(listed, "snapshots")) > 0)
        job_warn(self->calls.job,
                 "the snapshots of %s stay behind, with its original, and can block its return",
                 self->name);
}

/* ---- the other site ---- */

typedef gboolean (*IsAnswer)(SiteEntry own, SiteEntry other);

static gboolean answers_offer(SiteEntry own, SiteEntry other)
{
    return site_standing_from_name(own.standing) != SITE_OFFERED || other.offer >= own.offer;
}

static gboolean ends_arrival(SiteEntry own, SiteEntry other)
{
    const SiteStanding standing = site_standing_from_name(other.standing);
    if (other.generation < own.generation || other.task)
        return FALSE;
    return standing != SITE_DUE || other.failure || !other.agreed;
}

/* Returns the SiteState with the answer. The shared storage may fail meanwhile. */
static json_t *await_answer(const Handover *self, IsAnswer is_answer, GError **error)
{
    const Job *job = self->calls.job;
    const char *uuid = self->guest.uuid;
    const gint64 seconds = WIRE_OR(self->params, timeout, ANSWER_SECONDS);

    for (Waiter waiter = waiter_with_retry_timeout(job, seconds, POLL_US);;) {
        g_autoptr(GError) failure = NULL;
        g_autoptr(json_t) json = site_call_exchange(&self->calls, &failure);
        const SiteState state = site_state(json);
        if (json && is_answer(site_record_get_entry(state.own, uuid),
                              site_record_get_entry(state.other, uuid)))
            return g_steal_pointer(&json);
        if (wait_before_retry(&waiter))
            continue;

        wait_set_timeout_or_cancel_error(
            &waiter, error, "site %s has not answered within %d s%s%s", self->calls.site,
            (int)seconds, failure ? ": " : "", failure ? failure->message : "");
        return NULL;
    }
}

static gboolean await_acceptance(const Handover *self, GError **error)
{
    const SiteCalls *calls = &self->calls;
    job_report_progress(calls->job, -1, "waiting for the other site's answer");
    g_autoptr(json_t) json = await_answer(self, answers_offer, error);
    if (!json)
        return FALSE;

    const SiteState state = site_state(json);
    if (site_record_get_claim(state.own, self->guest.uuid).standing != SITE_OFFERED)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "the offer has lapsed, or site %s has recovered the guest meanwhile",
                         calls->site);

    const SiteEntry answer = site_record_get_entry(state.other, self->guest.uuid);
    g_autoptr(GString) obstacles = g_string_new(NULL);
    STRINGS_EACH (obstacle, answer.obstacles)
        text_append_item(obstacles, "; ", "%s", obstacle);
    if (site_standing_from_name(answer.standing) != SITE_READY)
        return wire_fail(error, WIRE_ERROR_STATE, "site %s cannot take it: %s", calls->site,
                         obstacles->str);

    STRINGS_EACH (warning, answer.warnings)
        job_warn(calls->job, "at site %s, %s", calls->site, warning);
    return TRUE;
}

static gboolean await_arrival(const Handover *self, const char *backup, json_t **result,
                              GError **error)
{
    const char *site = self->calls.site;
    job_report_progress(self->calls.job, -1, "waiting for the other site to restore the guest");
    g_autoptr(json_t) state = await_answer(self, ends_arrival, error);
    if (!state)
        return FALSE;

    const SiteEntry arrived = site_record_get_entry(site_state(state).other, self->guest.uuid);
    if (arrived.failure)
        return wire_fail(error, WIRE_ERROR_FAILED, "%s", arrived.failure);
    if (site_standing_from_name(arrived.standing) == SITE_DUE || arrived.seized)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "that site has begun a recovery meanwhile, which may lack the last "
                         "writes. They are in the backup %s",
                         backup);

    *result = json_pack(
        "{s:s,s:s,s:[o,o]}", "guest", arrived.id, "backup", backup, "remarks",
        json_sprintf("%s is at site %s as %s %s", self->name, site, arrived.id, arrived.name),
        json_sprintf("%s stays here as its original, until you delete it or it returns",
                     self->guest.id));
    return TRUE;
}

/* ---- the steps ---- */

/* Returns the last backup's name (g_free), once the guest is stopped for good. */
static char *take_last_backup(Handover *self, GError **error)
{
    g_autofree char *state = check_guest(self, error);
    if (!state)
        return NULL;

    const SiteDetails details = {.restart = g_str_equal(state, "running")};
    if (!site_take_step(&self->calls, "hold", self->guest.uuid, details, error))
        return NULL;

    self->is_halted = details.restart;
    if (self->is_halted && !halt(self, error)) {
        g_prefix_error(error,
                       "it has not shut down, for which --stop-timeout gives it longer: ");
        return NULL;
    }

    /* Somebody may have started it just before the hold. */
    text_replace_owned(&state, read_guest_state(self, error));
    if (!state)
        return NULL;
    if (g_str_equal(state, "running"))
        return wire_fail_null(error, WIRE_ERROR_STATE, "it was started meanwhile");

    job_report_progress(self->calls.job, -1, "taking the last backup");
    g_autofree char *backup = back_up(self, TRUE, error);
    if (!backup)
        return NULL;

    const gboolean is_paused = g_str_equal(state, "paused");
    if (is_paused && !run_on_guest(self, "guest.stop", json_object(), error))
        return NULL;
    return g_steal_pointer(&backup);
}

static char *give_away(Handover *self, GError **error)
{
    if (!await_acceptance(self, error))
        return NULL;

    g_autofree char *backup = take_last_backup(self, error);
    if (!backup || !job_may_continue(self->calls.job, error))
        return NULL;

    if (!site_take_step(&self->calls, "give", self->guest.uuid, (SiteDetails){.backup = backup},
                        error))
        return NULL;
    return g_steal_pointer(&backup);
}

/* The agent starts the guest again; this only sees to it that the message is true. */
static const char *withdraw(const Handover *self)
{
    const SiteDetails details = {.restart = self->is_halted};
    if (!site_take_step(&self->calls, "withdraw", self->guest.uuid, details, NULL))
        return "is not handed over";

    g_autoptr(json_t) state = site_call_state(&self->calls, NULL);
    if (!site_claim_may_run(site_record_get_claim(site_state(state).own, self->guest.uuid)))
        return "is held here";
    if (!self->is_halted)
        return "stays here";

    Waiter waiter = waiter_with_retry_timeout(NULL, RESTART_SECONDS, LOOK_US);
    do {
        g_autofree char *now = read_guest_state(self, NULL);
        if (g_strcmp0(now, "running") == 0)
            return "stays here, and runs";
    } while (wait_before_retry(&waiter));
    return "stays here, but does not run again yet";
}

static gboolean run_plan(Handover *self, json_t **result, GError **error)
{
    const gboolean is_accepted = await_acceptance(self, error);
    (void)withdraw(self);
    if (!is_accepted)
        return wire_fail_prefix(error, "%s could not be handed over: ", self->name);

    g_autoptr(GuestSpec) spec = read_spec(self, error);
    if (!spec)
        return FALSE;

    *result = json_pack("{s:[o]}", "remarks",
                        json_sprintf("site %s can take %s", self->calls.site, self->name));

    const BackupRunParams job = backup_run_params(self->guest.backup);
    g_autofree char *omitted =
        guest_own_data_describe_excluded(spec, job.exclude_disks, job.exclude_paths);
    if (*omitted)
        wire_array_add_printf(json_object_get(*result, "remarks"),
                              "the handover also takes what the site's job leaves out: %s. The "
                              "room for that is checked then, before the guest stops",
                              omitted);
    return TRUE;
}

static gboolean run_handover(const TaskRequest *request, const Job *job, json_t **result,
                             GError **error)
{
    Handover self = {.calls = site_calls_for_task(request, job),
                     .params = guest_handover_params(request->params),
                     .guest = added(request->params),
                     .name = request->name};
    g_autofree char *guest_state = check_guest(&self, error);
    if (!guest_state)
        return wire_fail_prefix(error, "%s cannot be handed over: ", self.name);

    g_autoptr(json_t) state = site_call_exchange(&self.calls, error);
    if (!state)
        return FALSE;
    if (site_record(site_state(state).other).serial == 0)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "site %s has never written a record: run 'gantry cluster site-add' there too",
            self.calls.site);

    if (!complete_autostart(&self, error))
        return FALSE;

    /* The other site judges by this one, and the last one then has little to add. */
    g_autofree char *first = self.params.plan ? NULL : back_up(&self, FALSE, error);
    if (!first && !self.params.plan)
        return FALSE;

    warn_of_snapshots(&self);
    if (!site_take_step(&self.calls, "offer", self.guest.uuid, (SiteDetails){.backup = first},
                        error))
        return FALSE;
    if (self.params.plan)
        return run_plan(&self, result, error);

    g_autofree char *backup = give_away(&self, error);
    if (!backup)
        return wire_fail_prefix(error, "%s %s: ", self.name, withdraw(&self));

    if (!await_arrival(&self, backup, result, error))
        return wire_fail_prefix(error,
                                "%s belongs to site %s now, and stays stopped here, but is not "
                                "known to run there. See 'gantry cluster sites' at that site: ",
                                self.name, self.calls.site);
    return TRUE;
}

/* ---- in the agent ---- */

static json_t *read_job_params(const Store *store, const char *site, GError **error)
{
    g_autofree char *name = site_job_name(site, FALSE);
    g_autofree char *path = g_strconcat(SCHEDULE_FOLDER "/", name, NULL);
    g_autoptr(json_t) job = document_read(store, path, NULL);
    const json_t *params = schedule_document(job).params;
    if (!params)
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "the backup job %s is missing: 'gantry cluster site-set %s' adds it again", name,
            site);
    return json_deep_copy(params);
}

static gboolean check_handover(TaskStart *start, GError **error)
{
    const Agent *agent = start->agent;
    const Guest *guest = guest_of_task(start);
    const char *name = guest->summary->name, *site = guest_handover_params(start->params).site;
    if (!site_check_exists(agent, site, error))
        return FALSE;

    const SiteMark mark = guest_site_mark_get(agent->guests, guest->number);
    if (g_strcmp0(mark.site, site) != 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "site %s does not protect %s %s: add it with --guests or --tags of "
                         "'gantry cluster site-set %s'",
                         site, guest->id, name, site);
    if (!guest_site_hold_check(agent->guests, guest, SITE_HOLD_ARRIVING, error))
        return FALSE;
    if (!guest_check_not_restoring(guest->summary->native, name, error))
        return FALSE;

    g_autoptr(json_t) backup = read_job_params(agent->store, site, error);
    if (!backup)
        return FALSE;
    if (!check_state(name, guest_state_name(guest_state(guest)), error))
        return FALSE;

    json_object_update_new(start->params, added_json(&(Added){.id = guest->id,
                                                              .uuid = mark.uuid,
                                                              .native = guest->summary->native,
                                                              .backup = backup,
                                                              .autostart = mark.autostart}));
    task_start_set_object(start, "", name, "");
    return TRUE;
}

const TaskKind site_handover_task_kinds[] = {
    {.method = "guest.handover",
     .lane = TASK_LANE_FREE,
     .grace = RESTART_SECONDS,
     .check = check_handover,
     .run = run_handover,
     .ended = site_monitor_on_task_ended},
    {.method = NULL},
};
