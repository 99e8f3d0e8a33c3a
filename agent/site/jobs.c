#include "agent/site/jobs.h"

#include "agent/schedule/author.h"
#include "agent/schedule/calendar.h"
#include "agent/site/ledger.h"
#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/store/schedule_guests.h"
#include "agent/store/schedule_record.h"
#include "backend/storage/document.h"
#include "backend/wire/params/backup.h"

enum { MINUTE = 60, HOUR = 3600, DAY = 86400 };
enum { KEEP_LAST = 12, KEEP_HOURLY = 24, KEEP_DAILY = 7 };

gboolean site_jobs_parse_interval(const char *text, gint64 *seconds, GError **error)
{
    g_autoptr(GRegex) syntax = g_regex_new(
        "^\\s*(\\d{1,4})\\s*(?:(m|mins?|minutes?)|h|hours?)\\s*$", G_REGEX_CASELESS, 0, NULL);
    g_autoptr(GMatchInfo) match = NULL;
    gint64 value = 0;
    if (g_regex_match(syntax, text, 0, &match)) {
        g_autofree char *number = g_match_info_fetch(match, 1),
                        *minutes = g_match_info_fetch(match, 2);
        value = g_ascii_strtoll(number, NULL, 10) * (minutes && *minutes ? MINUTE : HOUR);
    }

    const gboolean divides_hour = value > 0 && HOUR % value == 0;
    const gboolean divides_day = value > 0 && value % HOUR == 0 && DAY % value == 0;
    if (!divides_hour && !divides_day)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "every",
                               "'%s' is no interval that divides an hour into minutes or a day "
                               "into hours, such as 5m, 15m or 2h",
                               text);

    *seconds = value;
    return TRUE;
}

static char *format_calendar(gint64 seconds)
{
    if (seconds < HOUR)
        return g_strdup_printf("*/%d", (int)(seconds / MINUTE));
    if (seconds < DAY)
        return g_strdup_printf("*/%d:00", (int)(seconds / HOUR));
    return g_strdup("daily");
}

typedef struct {
    const Request *request;
    const char *site;
    gint64 every;
    gboolean copies;
    const char *node; /* NULL: all */
    json_t *initial;  /* the parameters that a user may change later */
    json_t *fixed;    /* those that the pairing decides; NULL: there is no such job */
} SiteJob;

static void fill_schedule(const SiteJob *job, json_t *schedule)
{
    const Request *request = job->request;
    if (json_object_size(schedule) == 0) {
        json_object_update_new(schedule,
                               json_pack("{s:s,s:O}", "method",
                                         job->copies ? "backup.copy" : SCHEDULE_BACKUP_METHOD,
                                         "params", job->initial));
        schedule_author_set(schedule, request);
    }

    json_object_update(json_object_get(schedule, "params"), job->fixed);
    wire_set_nonempty_string(schedule, "node", job->node);

    g_autofree char *typed = format_calendar(job->every);
    g_autofree char *when = calendar_to_systemd(typed);
    if (g_str_equal(schedule_document(schedule).when, when))
        return;

    wire_set_string(schedule, "when", when);
    wire_set_string(schedule, "typed", typed);
    wire_set_integer(schedule, "since", wire_now_unix_seconds());
}

static gboolean write_job(const SiteJob *job, StoreTransaction *transaction, GError **error)
{
    const Store *store = job->request->agent->store;
    g_autofree char *name = site_job_name(job->site, job->copies);
    g_autofree char *path = g_strconcat(SCHEDULE_FOLDER "/", name, NULL);
    g_autoptr(json_t) schedule = document_read(store, path, NULL);
    const gboolean is_ours = backup_all_params(schedule_document(schedule).params).site != NULL;

    if (!job->fixed) {
        DOCUMENT_EACH (document, is_ours ? store : NULL, path)
            store_transaction_add_delete(transaction, document->path);
        return TRUE;
    }
    if (json_object_size(schedule) > 0 && !is_ours)
        return wire_fail(
            error, WIRE_ERROR_CONFLICT,
            "a site's job would be called %s, like another schedule: remove that one", name);

    fill_schedule(job, schedule);
    site_document_write(store, transaction, path, schedule);
    return TRUE;
}

/* Small chunks make frequent backups smaller, but a backup server has only one size. A backup
 * sees for itself whether one uses its directory, but not whether one uses that of its copy. */
static const char *choose_chunk_size(const Agent *agent, const SitePairing *pairing)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_cluster(agent);
    const char *kind = storage_document(json_object_get(catalog, pairing->storage)).kind;
    if (g_strcmp0(kind, "pbs") == 0)
        return NULL;
    if (!pairing->copy_to)
        return "1M";

    kind = storage_document(json_object_get(catalog, pairing->copy_to)).kind;
    return g_strcmp0(kind, "s3") == 0 ? "1M" : NULL;
}

gboolean site_jobs_write(const Request *request, const char *site, const json_t *json,
                         StoreTransaction *transaction, GError **error)
{
    const SitePairing pairing = site_pairing(json);
    BackupAllParams initial = {
        .keep_last = KEEP_LAST, .keep_hourly = KEEP_HOURLY, .keep_daily = KEEP_DAILY};
    g_autoptr(json_t) retention = backup_all_params_json(&initial);
    g_autoptr(json_t) copying = backup_copy_params_json(
        &(BackupCopyParams){.from = pairing.storage, .to = pairing.copy_to, .site = site});
    const SiteJob copy = {.request = request,
                          .site = site,
                          .every = pairing.every,
                          .copies = TRUE,
                          .node = pairing.copy_node,
                          .initial = retention,
                          .fixed = pairing.copy_to ? copying : NULL};
    if (!write_job(&copy, transaction, error))
        return FALSE;

    /* A freeze every few minutes would hurt more than it helps. */
    initial.no_freeze = true;
    initial.chunk_size = choose_chunk_size(request->agent, &pairing);

    g_autoptr(json_t) settings = backup_all_params_json(&initial);
    g_autoptr(json_t) saving = backup_all_params_json(
        &(BackupAllParams){.storage = pairing.storage, .namespace = pairing.as, .site = site});
    const SiteJob backup = {.request = request,
                            .site = site,
                            .every = pairing.every,
                            .initial = settings,
                            .fixed = *pairing.as ? saving : NULL};
    return write_job(&backup, transaction, error);
}
