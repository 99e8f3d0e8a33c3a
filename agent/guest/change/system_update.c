#include "agent/guest/change/system_update.h"

#include "agent/guest/change/system.h"
#include "agent/guest/inventory/task_target.h"
#include "agent/guest/lifecycle/action.h"
#include "agent/guest/lifecycle/snapshots.h"
#include "agent/guest/rules/admission.h"
#include "agent/guest/steps/start.h"
#include "backend/base/wait.h"
#include "backend/guest/spec/root_ops.h"
#include "backend/updates/packages.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/quote.h"
#include "backend/wire/remedy.h"

enum { TRIAL_SECONDS = 15, KEEP_DAYS = 7, DAY_SECONDS = 86400 };

/* Stored in journals. */
typedef enum {
    STEP_SNAPSHOT,
    STEP_INSTALL,
    STEP_REBOOT,
    STEP_JUDGE,
    STEP_GO_BACK,
    STEP_CONCLUDE,
    STEP_DONE
} Step;

/* facts, survey: from before the update. stops: the snapshot needs the guest off. old_boot: the
 * one that the reboot ends. failure, units: what is wrong since. inner: the journal of the
 * method `acting`. outcome, report: for the recovery. */
/* clang-format off */
#define PATCH_JOURNAL(X)                                                                       \
    X(INTEGER, step) X(JSON, facts) X(JSON, survey) X(STRING, snapshot) X(BOOLEAN, stops)      \
    X(STRINGS, kept) X(STRING, old_boot) X(STRING, failure) X(STRINGS, units)                  \
    X(BOOLEAN, went_back) X(STRING, acting) X(JSON, inner) X(STRING, outcome) X(JSON, report)
/* clang-format on */
WIRE_STRUCT(PatchJournal, patch_journal, PATCH_JOURNAL)

typedef struct {
    GuestSystem system;
    const TaskRequest *request;
    const Job *job;
    GuestUpdateParams params;
    json_t *note;  /* a PatchJournal */
    Job inner;     /* keeps its journal within that */
    json_t *quote; /* for the failure */
} Patch;

static void patch_clear(Patch *patch)
{
    guest_system_clear(&patch->system);
    json_decref(patch->note);
    json_decref(patch->quote);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Patch, patch_clear)

static gboolean save_inner_journal(const json_t *journal, gpointer user, GError **error)
{
    const Patch *patch = user;
    (void)json_object_del(patch->note, "inner");
    if (journal)
        (void)json_object_set_new(patch->note, "inner", json_deep_copy(journal));
    return job_save_journal(patch->job, patch->note, error);
}

/* Steals note. */
static void patch_init(Patch *patch, const TaskRequest *request, const Job *job, json_t *note)
{
    static const JobEvents nested = {.save_journal = save_inner_journal};
    *patch = (Patch){.request = request,
                     .job = job,
                     .params = guest_update_params(request->params),
                     .note = note,
                     .inner = {.events = &nested, .user = patch, .parent = job}};
    guest_system_init(&patch->system, request, job);
}

static gboolean enter_step(const Patch *patch, Step step, GError **error)
{
    wire_set_integer(patch->note, "step", step);
    return job_save_journal(patch->job, patch->note, error);
}

/* ---- other methods' work, under this task's lock ---- */

static gboolean recover_inner_work(const Patch *patch, GError **error)
{
    const PatchJournal journal = patch_journal(patch->note);
    if (!journal.inner)
        return TRUE;

    g_autoptr(json_t) note = json_deep_copy(journal.inner);
    g_autofree char *method = g_strdup(journal.acting);
    TaskRequest request = *patch->request;
    request.method = method;

    g_autofree char *outcome = NULL;
    const gboolean is_done =
        journal.step == STEP_REBOOT
            ? guest_reboot_recover(&request, note, &patch->inner, &outcome, error)
            : guest_task_recover(guest_drivers, &request, note, &patch->inner, &outcome, error);
    if (!is_done)
        return FALSE;
    return job_save_journal(&patch->inner, NULL, error);
}

/* Steals more. The task's own parameters have the timeout, and a tenant's limits. */
static gboolean act(const Patch *patch, const char *method, json_t *more, GError **error)
{
    g_autoptr(json_t) params = json_deep_copy(patch->request->params);
    (void)json_object_del(params, "force");
    (void)json_object_update_new(params, more);
    TaskRequest request = *patch->request;
    request.method = method;
    request.params = params;

    wire_set_string(patch->note, "acting", method);
    g_autoptr(json_t) unused = NULL;
    if (guest_task_run(guest_drivers, &request, &patch->inner, &unused, error))
        return job_save_journal(&patch->inner, NULL, error);

    (void)recover_inner_work(patch, NULL);
    return FALSE;
}

/* ---- the snapshot ---- */

static gboolean take_snapshot(const Patch *patch, const Job *job, GError **error)
{
    if (!guest_check_operation_preconditions(GUEST_ADMIT_SNAPSHOT, patch->request,
                                             &patch->system.settings, job, error))
        return FALSE;

    wire_set_string(patch->note, "acting", "guest.snapshot");
    const SnapshotItem item = {.name = patch_journal(patch->note).snapshot,
                               .description = "before an update",
                               .created = wire_now_unix_seconds(),
                               .job = GUEST_UPDATES_JOB,
                               .expendable = true};
    return task_snapshot_take(patch->request, &item, FALSE, job, error);
}

typedef struct {
    gboolean has_passed, needs_stop;
} Rehearsal;

static void on_planned(const char *member, const char *text, gpointer user)
{
    Rehearsal *rehearsal = user;
    rehearsal->has_passed |= member == NULL;
    rehearsal->needs_stop |= g_strcmp0(member, "stops") == 0;
}

static void ignore_line(const char *line, gpointer user)
{
}

static Consent accept_downtime(gpointer user)
{
    return consent_add((Consent){0}, WIRE_REASON_DOWNTIME);
}

/* A dry run of the snapshot, also within the real update. */
static gboolean rehearse_snapshot(const Patch *patch, gboolean *needs_stop, GError **error)
{
    static const JobEvents events = {
        .plan = on_planned, .log = ignore_line, .consent = accept_downtime};
    Rehearsal rehearsal = {0};
    const Job dry = {.events = &events, .user = &rehearsal, .parent = patch->job};

    g_autoptr(GError) failure = NULL;
    if (!take_snapshot(patch, &dry, &failure) && !rehearsal.has_passed)
        return wire_pass(error, &failure);

    *needs_stop = rehearsal.needs_stop;
    return TRUE;
}

/* Puts its name into the journal, unless there is to be none. */
static gboolean choose_snapshot(const Patch *patch, GError **error)
{
    g_autoptr(GDateTime) now = g_date_time_new_now_local();
    g_autofree char *name = g_date_time_format(now, "update-%Y%m%d-%H%M%S");
    wire_set_string(patch->note, "snapshot", name);

    gboolean needs_stop = FALSE;
    g_autoptr(GError) refusal = NULL;
    const gboolean is_possible = rehearse_snapshot(patch, &needs_stop, &refusal);
    if (is_possible && (!needs_stop || patch->params.restart)) {
        wire_set_boolean(patch->note, "stops", needs_stop);
        return TRUE;
    }

    (void)json_object_del(patch->note, "snapshot");
    if (is_possible)
        return job_check_consent(patch->job, WIRE_REASON_NO_SNAPSHOT, error,
                                 "the storage of %s takes no snapshot while it runs, so the "
                                 "update has no way back. --restart shuts it down for one",
                                 patch->request->name);
    return job_check_consent(patch->job, WIRE_REASON_NO_SNAPSHOT, error,
                             "%s cannot have a snapshot, so the update has no way back: %s",
                             patch->request->name, refusal->message);
}

static gboolean prepare_way_back(Patch *patch, GError **error)
{
    const PatchJournal journal = patch_journal(patch->note);
    if (!journal.snapshot)
        return TRUE;

    /* The list must show what is pending, also if the update ends here. */
    json_t *found = json_pack("{s:O}", "updates", patch->system.changes);
    (void)json_object_set_new(patch->note, "report", found);
    if (!enter_step(patch, STEP_SNAPSHOT, error))
        return FALSE;
    if (journal.stops && !act(patch, "guest.shutdown", json_object(), error))
        return FALSE;

    job_report_progress(patch->job, -1, "taking a snapshot");
    if (!take_snapshot(patch, &patch->inner, error))
        return FALSE;
    if (!job_save_journal(&patch->inner, NULL, error))
        return FALSE;
    if (!journal.stops)
        return TRUE;

    if (!guest_start(patch->request, &patch->system.settings, patch->job, error))
        return FALSE;
    return guest_system_await_boot(&patch->system, NULL, error);
}

/* Deletes this update's snapshot, or else those of all earlier ones. */
static void delete_snapshots(const Patch *patch, gboolean own)
{
    const char *name = patch_journal(patch->note).snapshot;
    g_autoptr(json_t) all = task_snapshots_list(patch->request, NULL);
    g_autoptr(json_t) automatic = task_snapshots_select_automatic(all, GUEST_UPDATES_JOB);

    WIRE_EACH (snapshot_item, item, automatic) {
        g_autoptr(GError) failure = NULL;
        if (own != (g_strcmp0(item.name, name) == 0))
            continue;
        if (!task_snapshot_delete(patch->request, item.name, patch->job, &failure))
            job_warn(patch->job, "%s", failure->message);
    }
}

/* The recovery from STEP_SNAPSHOT. Returns its outcome (g_free). */
static char *abandon_update(const Patch *patch, GError **error)
{
    const char *name = patch->request->name;
    delete_snapshots(patch, TRUE);

    GuestPresence here = {0};
    const GuestSystem *system = &patch->system;
    if (!system->driver->mover->probe_presence(&system->settings, patch->request->native, &here,
                                               error))
        return NULL;
    if (!patch_journal(patch->note).stops || !here.defined)
        return g_strdup_printf("nothing was installed in %s", name);

    /* A shutdown that the task has asked for may still be under way. */
    if (here.active)
        (void)act(patch, "guest.shutdown", json_object(), NULL);

    g_autoptr(GError) failure = NULL;
    if (!guest_start(patch->request, &system->settings, patch->job, &failure))
        return g_strdup_printf("nothing was installed in %s, and it could not be started: %s",
                               name, failure->message);
    return g_strdup_printf("nothing was installed in %s, which runs again", name);
}

/* ---- the checks and the plan ---- */

static gboolean must_reboot(const Patch *patch)
{
    return patch->params.reboot && system_facts(patch->system.facts).needs_reboot;
}

static gboolean check_last_update(Patch *patch, GError **error)
{
    g_autoptr(json_t) known = guest_system_read_known(&patch->system, error);
    if (!known)
        return FALSE;
    if (!guest_system_is_still_broken(&patch->system, known))
        return TRUE;

    return job_check_consent(
        patch->job, WIRE_REASON_UNHEALTHY, error,
        "%s is out of order since its last update: %s. Repair it, or run "
        "'gantry guest update %s --undo': another update ends that way back",
        patch->request->name, guest_updates_item(known).failure, patch->request->name);
}

static gboolean check_health(const Patch *patch, GError **error)
{
    const char *name = patch->request->name;
    if (system_facts(patch->system.facts).is_unsound)
        return job_check_consent(patch->job, WIRE_REASON_UNHEALTHY, error,
                                 "%s has half-installed packages: run '%s' in it first", name,
                                 patch->system.manager->repair);

    g_autoptr(GError) failure = NULL;
    if (guest_system_check(&patch->system, 0, &failure))
        return TRUE;
    if (!job_may_continue(patch->job, error))
        return FALSE;
    return job_check_consent(
        patch->job, WIRE_REASON_UNHEALTHY, error,
        "%s is out of order, so an update cannot be judged: %s. Repair it first", name,
        failure->message);
}

static gboolean check_room(const Patch *patch, GError **error)
{
    const SystemSurvey survey = system_survey(patch->system.survey);
    if (!survey.needs)
        return TRUE;

    g_autofree char *needs = g_format_size_full((guint64)survey.needs, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *room = g_format_size_full((guint64)survey.room, G_FORMAT_SIZE_IEC_UNITS);
    return wire_fail_reason(error, WIRE_REASON_NO_SPACE, WIRE_ERROR_STATE, NULL,
                            "the disk of %s is too full: the update needs about %s, and %s are "
                            "free. Free some space, or enlarge the disk",
                            patch->request->name, needs, room);
}

/* Its service would be gone rather than failed, so the judgement afterwards could pass. */
static gboolean check_removals(const Patch *patch, GError **error)
{
    const SystemSurvey survey = system_survey(patch->system.survey);
    if (!survey.removed.count)
        return TRUE;

    g_autofree char *names = packages_join_names(survey.removed.items);
    return job_check_consent(patch->job, WIRE_REASON_REMOVED_PACKAGES, error,
                             "the update of %s would remove %s. Check its sources, or hold "
                             "what it needs with apt-mark",
                             patch->request->name, names);
}

static json_t *list_package_names(const SystemSurvey *survey)
{
    json_t *names = json_array();
    WIRE_EACH (package_change, change, survey->packages)
        wire_array_add(names, change.package);
    return names;
}

/* Returns "3 packages (1 security): a, b, c" (g_free). */
static char *describe_packages(const SystemSurvey *survey)
{
    GString *text = g_string_new(NULL);
    g_string_printf(text, "%d package%s", (int)survey->pending,
                    survey->pending == 1 ? "" : "s");
    if (survey->security)
        g_string_append_printf(text, " (%d security)", (int)survey->security);

    g_autoptr(json_t) names = list_package_names(survey);
    g_autofree char *list = packages_join_names(names);
    g_string_append_printf(text, ": %s", list);
    return g_string_free(text, FALSE);
}

static json_t *plan_update(const Patch *patch, gboolean has_work)
{
    const Job *job = patch->job;
    const char *name = patch->request->name;
    const PatchJournal journal = patch_journal(patch->note);
    const SystemSurvey survey = system_survey(patch->system.survey);

    if (journal.stops)
        job_plan_step(job, "Shut %s down, take a snapshot, and start it again", name);
    else if (journal.snapshot)
        job_plan_step(job, "Take a snapshot of %s", name);

    g_autofree char *packages = describe_packages(&survey);
    if (survey.pending)
        job_plan_step(job, "Give %s %s", name, packages);
    if (has_work && patch->params.reboot)
        job_plan_step(job, "Reboot %s if it needs that", name);
    if (has_work)
        job_plan_step(job, "Look at the check and the units of %s%s", name,
                      patch->params.require_check && journal.snapshot
                          ? ", and roll it back if they fail"
                          : "");

    g_autofree char *summary = survey.pending
                                   ? g_strdup_printf("%s would get %s", name, packages)
                                   : g_strdup_printf("%s knows of no updates yet", name);
    return json_pack("{s:b,s:s,s:[s]}", "changed", survey.pending > 0, "summary", summary,
                     "unchecked", "newer packages, since only the update fetches the lists");
}

/* ---- the steps after the snapshot ---- */

static gboolean install_packages(Patch *patch, GError **error)
{
    const SystemSurvey survey = system_survey(patch_journal(patch->note).survey);
    json_t *kept = guest_system_install(&patch->system, survey.removed.count > 0, error);
    if (!kept)
        return FALSE;

    (void)json_object_set_new(patch->note, "kept", kept);
    return TRUE;
}

static gboolean reboot_if_needed(Patch *patch, GError **error)
{
    GuestSystem *system = &patch->system;
    if (!guest_system_await_boot(system, NULL, error))
        return FALSE;

    const SystemFacts facts = system_facts(system->facts);
    const char *old_boot = patch_journal(patch->note).old_boot;
    if (!must_reboot(patch))
        return TRUE;
    if (old_boot && !g_str_equal(old_boot, facts.boot))
        return TRUE;

    wire_set_string(patch->note, "old_boot", facts.boot);
    if (!enter_step(patch, STEP_REBOOT, error))
        return FALSE;

    job_report_progress(patch->job, -1, "rebooting");
    if (!act(patch, "guest.reboot", json_object(), error))
        return FALSE;
    return guest_system_await_boot(system, patch_journal(patch->note).old_boot, error);
}

static gboolean judge_units(const Patch *patch, const json_t *trial_facts, GError **error)
{
    const SystemFacts now = system_facts(patch->system.facts);
    const SystemFacts before = system_facts(patch_journal(patch->note).facts);
    g_autoptr(json_t) units = json_array();
    STRINGS_EACH (unit, now.failed)
        if (!wire_strings_contain(before.failed, unit))
            wire_array_add(units, unit);

    /* A service that keeps crashing is running nearly all the time. */
    const SystemFacts begun = system_facts(trial_facts);
    STRINGS_EACH (count, now.restarts) {
        g_autofree char *unit = g_strndup(count, strcspn(count, ":"));
        const gint64 restarts =
            guest_system_count_restarts(&now, unit) - guest_system_count_restarts(&begun, unit);
        if (restarts >= GUEST_SYSTEM_CRASHES && !wire_array_has(units, unit))
            wire_array_add(units, unit);
    }
    if (json_array_size(units) == 0)
        return TRUE;

    (void)json_object_set(patch->note, "units", units);
    g_autofree char *names = packages_join_names(units);
    return wire_fail(error, WIRE_ERROR_FAILED, "%s %s failed", names,
                     json_array_size(units) == 1 ? "has" : "have");
}

static gboolean judge_guest(Patch *patch, GError **error)
{
    GuestSystem *system = &patch->system;
    const gint64 trial = WIRE_OR(patch->params, trial, TRIAL_SECONDS);
    if (!system->facts && !guest_system_await_boot(system, NULL, error))
        return FALSE;

    g_autoptr(json_t) trial_facts = json_incref(system->facts);
    job_report_progress(patch->job, -1, "watching its services");
    if (!wait_sleep_cancellable(patch->job, trial * G_USEC_PER_SEC, error))
        return FALSE;

    /* A failed unit says more than the check that fails with it. */
    g_autoptr(GError) unchecked = NULL;
    (void)guest_system_check(system, system->timeout, &unchecked);
    if (!guest_system_await_boot(system, NULL, error))
        return FALSE;
    if (!judge_units(patch, trial_facts, error))
        return FALSE;
    if (unchecked)
        return wire_pass(error, &unchecked);

    if (system_facts(system->facts).is_unsound)
        return wire_fail(error, WIRE_ERROR_FAILED, "it has half-installed packages");
    return TRUE;
}

static gboolean go_back_if_asked(Patch *patch, GError **error)
{
    const PatchJournal journal = patch_journal(patch->note);
    if (!journal.failure || !journal.snapshot || !patch->params.require_check)
        return TRUE;
    if (!job_may_continue(patch->job, NULL))
        return TRUE;

    job_report_progress(patch->job, -1, "rolling it back");
    const GuestRollbackParams params = {.snapshot = journal.snapshot, .start = true};
    if (!act(patch, "guest.rollback", guest_rollback_params_json(&params), error))
        return wire_fail_prefix(error,
                                "%s, and it could not be rolled back: ", journal.failure);

    wire_set_boolean(patch->note, "went_back", TRUE);
    return TRUE;
}

/* ---- the result ---- */

/* Returns what there is to say of a guest without pending updates (g_free). */
static char *describe_rest(const GuestSystem *system)
{
    const GuestUpdatesItem answer = guest_updates_item(system->changes);
    const char *name = system->request->name;
    g_autofree char *count = guest_updates_format_count(system->changes);
    if (count)
        return g_strdup_printf("%s has updates: %s", name, count);
    if (answer.error)
        return g_strdup_printf("%s has no updates, but %s", name, answer.error);
    if (answer.reboot)
        return g_strdup_printf("%s has no updates, but needs a reboot", name);
    if (answer.held)
        return g_strdup_printf("%s has no updates but %d held back", name, (int)answer.held);
    return g_strdup_printf("%s is up to date", name);
}

static json_t *build_plain_result(const GuestSystem *system, const char *summary)
{
    const GuestUpdateResult result = {
        .summary = summary, .updates = system->changes, .given.changed = true};
    return guest_update_result_json(&result);
}

static void warn_of_what_is_left(const Patch *patch)
{
    const char *name = patch->request->name;
    const GuestUpdatesItem answer = guest_updates_item(patch->system.changes);
    STRINGS_EACH (path, patch_journal(patch->note).kept)
        job_warn(patch->job, "%s keeps its changed %s, although the package has a newer one",
                 name, path);
    if (answer.held)
        job_warn(patch->job, "%s holds back %d more", name, (int)answer.held);
    if (answer.reboot)
        job_warn(patch->job, "%s needs a reboot to use its updates", name);
}

static void record_verdict(Patch *patch)
{
    const PatchJournal journal = patch_journal(patch->note);
    GuestSystem *system = &patch->system;
    json_t *changes = system->changes;
    const gint64 now = wire_now_unix_seconds();

    /* An answer from before the update must not pass for the present one. */
    (void)json_object_update_new(changes, guest_updates_build_reset());
    if (journal.went_back) {
        /* The failure of an earlier update is in the snapshot too. */
        (void)json_object_del(changes, "failure");
        (void)json_object_del(changes, "units");
        return;
    }

    wire_set_string(changes, "error", "it has not been asked since its update");
    g_autoptr(GError) unknown = NULL;
    if (job_may_continue(patch->job, NULL) && guest_system_identify(system, &unknown))
        (void)guest_system_survey(system, &unknown);

    wire_set_string(changes, "failure", journal.failure);
    if (journal.units.count)
        (void)json_object_set_new(changes, "units", json_deep_copy(journal.units.items));
    (void)json_object_set_new(changes, "failed_before",
                              json_deep_copy(system_facts(journal.facts).failed.items));
    if (!journal.failure)
        wire_set_integer(changes, "updated", now);

    if (journal.snapshot) {
        wire_set_integer(changes, "saved", now);
        wire_set_integer(changes, "expires",
                         now + DAY_SECONDS * WIRE_OR(patch->params, keep, KEEP_DAYS));
    } else if (system_survey(journal.survey).pending) {
        wire_set_string(changes, "expires", NULL);
    }
}

static json_t *build_report(const Patch *patch)
{
    const PatchJournal journal = patch_journal(patch->note);
    const SystemSurvey survey = system_survey(journal.survey);
    const char *name = patch->request->name;
    if (journal.went_back)
        return build_plain_result(&patch->system, NULL);

    g_autofree char *packages = describe_packages(&survey);
    g_autofree char *summary =
        survey.pending ? g_strdup_printf("%s%s has got %s", name,
                                         journal.old_boot ? " was rebooted, and" : "", packages)
                       : g_strdup_printf("%s was rebooted", name);

    g_autoptr(json_t) undo = NULL;
    if (journal.snapshot)
        undo = json_pack("{s:s,s:{s:s,s:b}}", "method", "guest.rollback", "params", "snapshot",
                         journal.snapshot, "start", TRUE);

    g_autoptr(json_t) installed = list_package_names(&survey);
    const GuestUpdateResult result = {.changed = survey.pending > 0,
                                      .summary = summary,
                                      .installed = wire_strings_from_json(installed),
                                      .kept_files = journal.kept,
                                      .rebooted = journal.old_boot != NULL,
                                      .undo = undo,
                                      .updates = patch->system.changes,
                                      .given.changed = true};
    return guest_update_result_json(&result);
}

static gboolean conclude(Patch *patch, GError **error)
{
    const PatchJournal journal = patch_journal(patch->note);
    record_verdict(patch);
    if (system_survey(journal.survey).pending)
        delete_snapshots(patch, journal.went_back);
    if (!journal.went_back)
        warn_of_what_is_left(patch);

    (void)json_object_set_new(patch->note, "report", build_report(patch));
    return TRUE;
}

static void note_failure(Patch *patch, const GError *failure)
{
    const gboolean is_cancelled = wire_error_code(failure) == WIRE_ERROR_CANCELLED;
    wire_set_string(patch->note, "failure",
                    is_cancelled
                        ? "the update was cancelled before it could be judged, and its "
                          "installation is left to end"
                        : failure->message);

    if (wire_error_get_quote(failure))
        wire_json_unref_and_set(&patch->quote, json_incref(wire_error_get_quote(failure)));
}

/* Fails only if the journal cannot be written. Any step may be repeated. */
static gboolean run_steps(Patch *patch, Step first, GError **error)
{
    static gboolean (*const steps[STEP_DONE])(Patch *,
                                              GError **) = {[STEP_INSTALL] = install_packages,
                                                            [STEP_REBOOT] = reboot_if_needed,
                                                            [STEP_JUDGE] = judge_guest,
                                                            [STEP_GO_BACK] = go_back_if_asked,
                                                            [STEP_CONCLUDE] = conclude};

    for (Step step = first; step < STEP_DONE; step++) {
        if (step < STEP_GO_BACK && patch_journal(patch->note).failure)
            continue;
        if (!enter_step(patch, step, error))
            return FALSE;

        g_autoptr(GError) failure = NULL;
        if (!steps[step](patch, &failure))
            note_failure(patch, failure);
    }
    return enter_step(patch, STEP_DONE, error);
}

/* Returns what follows the failure (g_free). */
static char *describe_way_back(const Patch *patch)
{
    const PatchJournal journal = patch_journal(patch->note);
    if (journal.went_back)
        return g_strdup("it was rolled back, and has lost what it wrote since the snapshot");
    if (!journal.snapshot)
        return g_strdup("this update has taken no snapshot, so repair it by hand");
    return g_strdup_printf("'gantry guest update %s --undo' rolls it back",
                           patch->request->name);
}

/* The journal stays, so the recovery follows with its outcome and the report. */
static gboolean fail_as_judged(const Patch *patch, GError **error)
{
    g_autofree char *way_back = describe_way_back(patch);
    wire_set_string(patch->note, "outcome", way_back);
    if (!enter_step(patch, STEP_DONE, error))
        return FALSE;

    const PatchJournal journal = patch_journal(patch->note);
    json_t *remedy = NULL;
    if (journal.snapshot && !journal.went_back)
        remedy = REMEDY("undo.run", "of", patch->request->object, "method", "guest.update");

    wire_error_set_with_remedy(error, remedy, WIRE_ERROR_FAILED, NULL,
                               "%s was out of order after its update: %s", patch->request->name,
                               journal.failure);
    wire_error_take_quote(error, json_incref(patch->quote));
    return FALSE;
}

/* ---- the tasks ---- */

static gboolean skip_guest(const GuestSystem *system, const char *reason, json_t **result)
{
    g_autofree char *summary = g_strdup_printf("%s is skipped", system->request->name);
    job_warn(system->job, "%s: %s", summary, reason);

    wire_json_unref_and_set(result, build_plain_result(system, summary));
    wire_set_boolean(*result, "skipped", TRUE);
    return TRUE;
}

/* A guest that cannot say what it is may need its updates, so the run is not whole. */
static gboolean skip_unidentified(const GuestSystem *system, const GError *cause,
                                  json_t **result)
{
    if (wire_error_code(cause) != WIRE_ERROR_UNAVAILABLE)
        return skip_guest(system, cause->message, result);

    job_fall_short(system->job, "%s could not be asked for its updates: %s",
                   system->request->name, cause->message);
    wire_json_unref_and_set(result, build_plain_result(system, NULL));
    wire_set_boolean(*result, "skipped", TRUE);
    return TRUE;
}

static gboolean report_no_work(const GuestSystem *system, json_t **result)
{
    g_autofree char *summary = describe_rest(system);
    wire_json_unref_and_set(result, build_plain_result(system, summary));
    return TRUE;
}

static gboolean fail_unchanged(GError **error)
{
    return wire_fail_prefix(error, "nothing was installed: ");
}

/* A guest that its last update has silenced must stop a run like any other failure. */
static gboolean may_skip(const Patch *patch)
{
    if (!patch->params.if_possible)
        return FALSE;

    g_autoptr(json_t) known = guest_system_read_known(&patch->system, NULL);
    return known && !guest_updates_item(known).failure;
}

static gboolean examine_guest(Patch *patch, GError **error)
{
    GuestSystem *system = &patch->system;
    const SystemFacts first = system_facts(system->facts);
    const gboolean is_busy = first.is_booting || first.is_installing;
    if (is_busy && !guest_system_await_boot(system, NULL, error))
        return fail_unchanged(error);
    if (!check_last_update(patch, error))
        return FALSE;

    if (!job_is_dry_run(patch->job) && !guest_system_refresh(system, error))
        return fail_unchanged(error);
    if (!guest_system_survey(system, error))
        return fail_unchanged(error);

    (void)json_object_set(patch->note, "facts", system->facts);
    (void)json_object_set(patch->note, "survey", system->survey);
    const SystemSurvey survey = system_survey(system->survey);
    if (!survey.pending && system_facts(system->facts).is_unsound)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s has no updates, but half-installed packages: run '%s' in it",
                         patch->request->name, system->manager->repair);
    if ((survey.pending || must_reboot(patch)) && !check_health(patch, error))
        return FALSE;
    if (!survey.pending)
        return TRUE;
    if (!check_room(patch, error))
        return FALSE;
    if (!check_removals(patch, error))
        return FALSE;
    return choose_snapshot(patch, error);
}

static gboolean update_guest(Patch *patch, json_t **result, GError **error)
{
    GuestSystem *system = &patch->system;
    const gboolean installs = system_survey(system->survey).pending > 0;
    const gboolean reboots = must_reboot(patch);
    if (job_is_dry_run(patch->job)) {
        wire_json_unref_and_set(result, plan_update(patch, installs || reboots));
        return TRUE;
    }

    if (!installs && !reboots) {
        wire_set_integer(system->changes, "updated", wire_now_unix_seconds());
        return report_no_work(system, result);
    }

    if (installs && !guest_system_download(system, error))
        return fail_unchanged(error);
    if (!job_may_commit(patch->job, error))
        return FALSE;
    if (!prepare_way_back(patch, error))
        return FALSE;
    if (!job_may_continue(patch->job, error))
        return FALSE;

    if (!run_steps(patch, installs ? STEP_INSTALL : STEP_REBOOT, error))
        return FALSE;
    if (patch_journal(patch->note).failure)
        return fail_as_judged(patch, error);

    wire_json_unref_and_set(result, json_deep_copy(patch_journal(patch->note).report));
    return TRUE;
}

/* An application of an early release has no recorded image, so only its root tells. */
static gboolean check_is_no_application(const GuestSystem *system, GError **error)
{
    const GuestDriver *driver = system->driver;
    if (!driver->roots)
        return TRUE;

    g_autoptr(GuestSpec) spec =
        driver->get_spec(&system->settings, system->request->native, TRUE, error);
    if (!spec)
        return FALSE;
    if (!driver->roots->check_replaceable(&system->settings, spec, NULL))
        return TRUE;

    return wire_fail_field(error, WIRE_ERROR_PARAMS, "template",
                           "the image of %s was not recorded when it was created: name the new "
                           "one with --template",
                           spec->name);
}

gboolean system_update_run(const TaskRequest *request, const Job *job, json_t **result,
                           GError **error)
{
    g_auto(Patch) patch = {0};
    patch_init(&patch, request, job, json_object());
    const char *skips = system_update_added(request->params).skips;
    if (skips)
        return skip_guest(&patch.system, skips, result);

    g_autoptr(GError) unknown = NULL;
    if (!check_is_no_application(&patch.system, &unknown)) {
        if (patch.params.if_possible)
            return skip_guest(&patch.system, unknown->message, result);
        return wire_pass(error, &unknown);
    }

    /* It shares the changes, so a failure reports all that was learnt before it. */
    if (!job_is_dry_run(job))
        *result = json_pack("{s:O}", "updates", patch.system.changes);

    if (!guest_system_identify(&patch.system, &unknown)) {
        if (may_skip(&patch))
            return skip_unidentified(&patch.system, unknown, result);
        return wire_pass(error, &unknown);
    }

    if (!examine_guest(&patch, error))
        return FALSE;
    return update_guest(&patch, result, error);
}

gboolean system_update_recover(const TaskRequest *request, const json_t *note, const Job *job,
                               char **outcome, GError **error)
{
    g_auto(Patch) patch = {0};
    patch_init(&patch, request, job, json_deep_copy(note));
    if (!recover_inner_work(&patch, error))
        return FALSE;

    const PatchJournal found = patch_journal(note);
    if (found.step == STEP_SNAPSHOT) {
        *outcome = abandon_update(&patch, error);
        return *outcome != NULL;
    }

    patch.system.manager = guest_system_find_manager(system_facts(found.facts).manager);
    if (!patch.system.manager)
        return wire_fail(error, WIRE_ERROR_INTERNAL, "the journal names no package manager");
    if (!run_steps(&patch, (Step)found.step, error))
        return FALSE;

    const PatchJournal journal = patch_journal(patch.note);
    g_autofree char *way_back = describe_way_back(&patch);
    if (journal.outcome)
        *outcome = g_strdup(journal.outcome);
    else if (journal.failure)
        *outcome = g_strdup_printf("%s was out of order after its update: %s; %s",
                                   request->name, journal.failure, way_back);
    else
        *outcome =
            g_strdup_printf("the update of %s was finished, and has gone well", request->name);
    return TRUE;
}

gboolean system_refresh_run(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error)
{
    g_auto(GuestSystem) system = {0};
    guest_system_init(&system, request, job);
    const SystemUpdateAdded added = system_update_added(request->params);
    if (!added.is_system)
        wire_set_string(system.changes, "error", added.skips);

    job_plan_step(job, "Fetch the package lists of %s", request->name);
    if (!job_may_act(job, error))
        return FALSE;
    if (added.skips)
        return skip_guest(&system, added.skips, result);

    g_autoptr(GError) unknown = NULL;
    if (!guest_system_identify(&system, &unknown))
        return skip_unidentified(&system, unknown, result);

    *result = json_pack("{s:O}", "updates", system.changes);
    g_autoptr(json_t) known = guest_system_read_known(&system, error);
    if (!known)
        return FALSE;

    (void)guest_system_is_still_broken(&system, known);
    if (!guest_system_refresh(&system, error))
        return FALSE;
    if (!guest_system_survey(&system, error))
        return FALSE;
    return report_no_work(&system, result);
}

/* ---- in the agent ---- */

static gboolean skip_unless_running(TaskStart *start)
{
    const GuestState state = guest_state(guest_of_task(start));
    if (state == GUEST_STATE_RUNNING)
        return FALSE;

    wire_set_string_printf(start->params, "skips", "it is %s%s",
                           state == GUEST_STATE_TEMPLATE ? "a " : "", guest_state_name(state));
    return TRUE;
}

gboolean system_update_check(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    const GuestUpdateParams params = guest_update_params(start->params);
    if (!guest_check_driver_responds(guest, error))
        return FALSE;

    wire_set_boolean(start->params, "is_system", TRUE);
    if (!skip_unless_running(start))
        return TRUE;

    g_autoptr(json_t) known = guest_updates_read(start->agent, guest->id);
    if (params.if_possible && !guest_updates_item(known).failure)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s %s cannot be updated: %s, and must be running", guest->id,
                     guest->summary->name, system_update_added(start->params).skips);
}

gboolean system_refresh_check(TaskStart *start, GError **error)
{
    const Guest *guest = guest_of_task(start);
    if (guest->summary->image) {
        wire_set_string(start->params, "skips",
                        "it is an application: 'gantry guest update --plan' checks its image");
        return TRUE;
    }

    wire_set_boolean(start->params, "is_system", TRUE);
    (void)skip_unless_running(start);
    return guest_check_driver_responds(guest, error);
}
