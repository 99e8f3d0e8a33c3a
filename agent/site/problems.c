#include "agent/site/problems.h"

#include "agent/backup/recovery/site_namespaces.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/store/schedule_record.h"
#include "backend/base/text.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"

/* LATE_SECONDS: beyond the interval, for a run to take its time and the survey to notice. */
enum { NAMED_MAX = 5, LATE_SECONDS = 180 };
enum { PAIRING_SECONDS = 900 }; /* for a person to run site-add at the other site */

/* Guests with one kind of problem. */
typedef struct {
    GString *text;
    json_t *keys;
} Group;

static Group group_new(void)
{
    return (Group){g_string_new(NULL), json_array()};
}

static void group_clear(Group *group)
{
    g_string_free(group->text, TRUE);
    json_decref(group->keys);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Group, group_clear)

/* reason may be NULL. */
static void group_add(Group *group, const char *uuid, const char *name, const char *reason)
{
    const size_t count = json_array_size(group->keys);
    wire_array_add(group->keys, uuid);
    if (count == NAMED_MAX)
        g_string_append(group->text, "; and more");
    else if (count < NAMED_MAX && reason)
        text_append_item(group->text, "; ", "%s: %s", name, reason);
    else if (count < NAMED_MAX)
        text_append_item(group->text, ", ", "%s", name);
}

/* Adds nothing for an empty group. group may be NULL. */
G_GNUC_PRINTF(4, 5)
static void report(json_t *problems, SiteProblem problem, const Group *group,
                   const char *format, ...)
{
    if (group && json_array_size(group->keys) == 0)
        return;

    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    problem.text = text;
    problem.guests = group ? group->keys : NULL;
    if (!problem.method)
        problem.method = "cluster.site_show";
    json_array_append_new(problems, site_problem_json(&problem));
}

json_t *site_survey_read(const SiteLedger *ledger)
{
    g_autoptr(json_t) survey =
        site_document_read(ledger->agent->store, ledger->site, "/survey");
    json_t *rows = json_object();

    WIRE_EACH (site_plan_item, item, json_object_get(survey, "guests")) {
        const SiteClaim own = site_record_get_claim(ledger->own, item.uuid);
        const SiteClaim other = site_record_get_claim(ledger->other, item.uuid);
        if (site_claim_has_copy(other) && other.standing != SITE_GONE &&
            other.generation >= own.generation && !site_claims_conflict(own, other))
            json_object_set(rows, item.uuid, item.json);
    }
    return rows;
}

/* A backup server hides what a token may not read, so that looks like no record at all. */
static gboolean has_waited_for_partner(const SiteLedger *ledger)
{
    if (site_record(ledger->other).serial > 0)
        return FALSE;

    JSON_MEMBERS (uuid, json, site_record(ledger->own).guests) {
        const SiteEntry entry = site_entry(json);
        if (entry.since && wire_now_unix_seconds() - entry.since > PAIRING_SECONDS)
            return TRUE;
    }
    return FALSE;
}

static void check_records(const SiteLedger *ledger, json_t *problems)
{
    const SiteProblem problem = {
        .code = "records", .is_error = true, .method = "cluster.site_sync"};
    g_autoptr(json_t) status =
        site_document_read(ledger->agent->store, ledger->site, "/status");
    const char *failure = site_status(status).failure;

    if (failure)
        report(problems, problem, NULL, "this cluster cannot exchange records with site %s: %s",
               ledger->site, failure);
    else if (has_waited_for_partner(ledger))
        report(
            problems, problem, NULL,
            "this cluster has never seen a record of site %s, so it would not notice a "
            "recovery there. Run 'gantry cluster site-add' there, and let each site read the "
            "other's backups",
            ledger->site);
}

static void check_arrivals(const SiteLedger *ledger, json_t *problems)
{
    g_auto(Group) due = group_new();
    JSON_MEMBERS (uuid, json, site_record(ledger->own).guests) {
        const SiteEntry entry = site_entry(json);
        if (site_standing_from_name(entry.standing) == SITE_DUE && !entry.task &&
            (entry.failure || !entry.agreed))
            group_add(&due, uuid, entry.name, entry.failure);
    }

    report(problems,
           (SiteProblem){.code = "due", .is_error = true, .method = "cluster.site_recover"},
           &due,
           "guests of site %s belong here now, but run nowhere until 'gantry cluster "
           "site-recover %s' "
           "has restored them. %s",
           ledger->site, ledger->site, due.text->str);
}

/* A handover that has crossed a recovery here left later writes than were restored. */
static gboolean has_missed_writes(SiteEntry own, SiteEntry other)
{
    return own.seized && other.backup && own.generation == other.generation &&
           g_strcmp0(own.backup, other.backup) != 0 &&
           site_standing_from_name(own.standing) != SITE_GONE;
}

static void check_conflicts(const SiteLedger *ledger, json_t *problems)
{
    g_auto(Group) both = group_new();
    JSON_MEMBERS (uuid, json, site_record(ledger->own).guests) {
        const SiteEntry own = site_entry(json),
                        other = site_record_get_entry(ledger->other, uuid);
        g_autofree char *reason = NULL;
        if (site_claims_conflict(site_record_get_claim(ledger->own, uuid),
                                 site_record_get_claim(ledger->other, uuid)))
            reason = g_strdup(
                "each site has a guest with this UUID. Delete one, or run 'gantry cluster "
                "site-recover' with --originals where it shall stay");
        else if (has_missed_writes(own, other))
            reason =
                g_strdup_printf("it was recovered here during its handover, and lacks the last "
                                "writes. They are in the backup %s",
                                other.backup);

        if (reason)
            group_add(&both, uuid, own.name, reason);
    }

    report(problems, (SiteProblem){.code = "conflict"}, &both,
           "this cluster and site %s disagree. %s", ledger->site, both.text->str);
}

static void check_survey(const SiteLedger *ledger, json_t *problems)
{
    g_auto(Group) late = group_new(), blocked = group_new();
    g_autoptr(json_t) rows = site_survey_read(ledger);
    const gint64 every = site_record(ledger->other).every;
    const gint64 now = wire_now_unix_seconds();

    JSON_MEMBERS (uuid, row, rows) {
        const SitePlanItem item = site_plan_item(row);
        const gint64 last =
            item.backup ? item.time : site_record_get_entry(ledger->other, uuid).since;
        const char *obstacle = wire_strings_get_nth(item.obstacles, 0);
        if (last > now + BACKUP_CLOCK_SKEW_S)
            group_add(&late, uuid, item.name,
                      "a clock is wrong, so its backup's age is unknown");
        else if (now - last > every + LATE_SECONDS)
            group_add(&late, uuid, item.name, item.backup ? NULL : obstacle);

        if (item.backup && obstacle)
            group_add(&blocked, uuid, item.name, obstacle);
    }

    report(problems, (SiteProblem){.code = "late", .is_error = true}, &late,
           "site %s has missed a backup, which is due every %d min. If it is lost, see 'gantry "
           "cluster site-recover %s --plan'. Overdue: %s",
           ledger->site, (int)(every / 60), ledger->site, late.text->str);
    report(problems, (SiteProblem){.code = "blocked"}, &blocked,
           "guests of site %s could not start here. %s", ledger->site, blocked.text->str);
}

static gboolean has_working_job(const SiteLedger *ledger)
{
    g_autofree char *name = site_job_name(ledger->site, FALSE);
    g_autofree char *path = g_strconcat(SCHEDULE_FOLDER "/", name, NULL);
    g_autoptr(json_t) json = document_read(ledger->agent->store, path, NULL);
    const ScheduleDocument job = schedule_document(json);
    const BackupAllParams params = backup_all_params(job.params);
    const SitePairing pairing = site_pairing(ledger->pairing);

    return !job.off && g_strcmp0(params.storage, pairing.storage) == 0 &&
           g_strcmp0(params.namespace, pairing.as) == 0;
}

static const char *explain_lack_of_protection(const SiteLedger *ledger, const char *uuid,
                                              SiteCopy copy, gboolean has_job)
{
    const SiteMark mark = site_mark(copy.mark);
    if (g_strcmp0(mark.site, ledger->site) == 0) {
        const gboolean needs_job = g_str_equal(mark.state, SITE_MARK_PROTECTED);
        return needs_job && !has_job ? "the site's backup job is off, changed or missing"
                                     : NULL;
    }

    if (!site_pairing_selects(ledger->pairing, copy))
        return NULL;
    if (mark.site)
        return "another site has it already";
    if (site_record_get_entry(ledger->other, uuid).json)
        return "that site has a guest with its UUID";
    if (json_object_size(site_record(ledger->own).guests) >= SITE_GUESTS_MAX)
        return "a site protects at most 1000 guests";
    return NULL;
}

static gboolean is_deleted_there(const SiteLedger *ledger, const char *uuid)
{
    const SiteEntry other = site_record_get_entry(ledger->other, uuid);
    return site_standing_from_name(other.standing) == SITE_GONE &&
           !site_entry_is_unprotected(other);
}

static void check_originals(const SiteLedger *ledger, json_t *problems)
{
    g_auto(Group) originals = group_new();
    g_autofree char *advice = g_strdup_printf(
        "deleted there, so this is its only copy: take it back with 'gantry cluster "
        "site-recover %s --originals --guests NAME', or delete it",
        ledger->site);
    gboolean has_only_copies = FALSE;

    JSON_MEMBERS (uuid, json, ledger->copies) {
        const SiteCopy copy = site_copy(json);
        const SiteMark mark = site_mark(copy.mark);
        if (g_strcmp0(mark.site, ledger->site) != 0)
            continue;

        /* What a handover has left behind is no problem while the guest lives there. */
        const gboolean is_only_copy =
            g_str_equal(mark.state, SITE_MARK_ORIGINAL) && is_deleted_there(ledger, uuid);
        if (!mark.superseded && !is_only_copy)
            continue;

        group_add(&originals, uuid, copy.name, is_only_copy ? advice : NULL);
        has_only_copies |= is_only_copy;
    }

    report(problems, (SiteProblem){.code = "originals"}, &originals,
           "site %s has recovered guests of this cluster. Their originals are held here, and "
           "may have newer data than was restored there. Hand them back from there%s: %s",
           ledger->site, has_only_copies ? ", if it still has them" : ", or delete them",
           originals.text->str);
}

static void check_other_jobs(const SiteLedger *ledger, json_t *problems)
{
    g_auto(Group) jobs = group_new();
    g_autoptr(json_t) names =
        backup_site_list_other_jobs(ledger->agent, ledger->site, ledger->pairing);
    STRINGS_EACH (name, wire_strings_from_json(names))
        group_add(&jobs, name, name, NULL);

    report(
        problems, (SiteProblem){.code = "jobs"}, &jobs,
        "other jobs are set to write into the namespaces of this site or of site %s, where a "
        "recovery would take their backups for the site's. Give them another --namespace "
        "with 'gantry backup job-set': %s",
        ledger->site, jobs.text->str);
}

static void check_copies(const SiteLedger *ledger, json_t *problems)
{
    g_auto(Group) unprotected = group_new();
    const gboolean has_job = has_working_job(ledger);

    JSON_MEMBERS (uuid, json, ledger->copies) {
        const SiteCopy copy = site_copy(json);
        const char *reason = explain_lack_of_protection(ledger, uuid, copy, has_job);
        if (reason)
            group_add(&unprotected, uuid, copy.name, reason);
    }

    report(problems, (SiteProblem){.code = "unprotected", .method = "cluster.site_set"},
           &unprotected, "guests are not backed up for site %s. %s", ledger->site,
           unprotected.text->str);
}

json_t *site_problems_list(const SiteLedger *ledger)
{
    json_t *problems = json_array();
    check_records(ledger, problems);
    check_arrivals(ledger, problems);
    check_conflicts(ledger, problems);
    check_survey(ledger, problems);
    check_copies(ledger, problems);
    check_originals(ledger, problems);
    check_other_jobs(ledger, problems);
    return problems;
}
