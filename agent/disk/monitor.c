#include "agent/disk/monitor.h"

#include "agent/core/alarms.h"
#include "agent/guest/inventory/settings.h"
#include "agent/rpc/handlers.h"
#include "agent/storage/catalog.h"
#include "agent/storage/query.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/paths.h"
#include "backend/base/size.h"
#include "backend/disk/health.h"
#include "backend/disk/smart.h"
#include "backend/disk/usage.h"
#include "backend/guest/passthrough.h"
#include "backend/guest/refs.h"
#include "backend/wire/message.h"
#include "backend/wire/params/disk.h"
#include "backend/wire/params/results.h"
#include "backend/wire/struct.h"

#include <sys/stat.h>
#include <sys/sysmacros.h>

enum {
    SURVEY_SECONDS = 90,
    SMART_SECONDS = 25, /* for one disk */
    SMART_BUDGET = 15,  /* seconds of SMART reads per scan; other disks wait for the next */
    DEADLINE = 140000,  /* ms */
};

struct DiskMonitor {
    Agent *agent;
    guint timer;
    gboolean waiting; /* the periodic survey is running */
    json_t *readings; /* SMART readings by disk ID */
    json_t *alarms;   /* of the last scan, for the pools that the next cannot read */
    /* Sequence numbers of the newest disk scans; older scans change no alarm. */
    guint64 started, evaluated;
};

typedef struct {
    const char *fresh;   /* disk whose SMART cache to bypass; may be NULL */
    gboolean all_fresh;  /* bypass the SMART cache for all disks */
    gboolean no_smart;   /* read no SMART values, however stale */
    const json_t *probe; /* disks to probe, see disk_devices_read(); may be NULL */
    /* Builds the reply from the disk scan's result, which it may modify. Each row has `node`; a
     * disk's row also has its SMART reading (backend/disk/smart.h) with the time `updated`. */
    json_t *(*answer)(const Request *request, json_t *survey, GError **error);
} DiskQuery;

/* ---- host devices that are assigned to guests, running or not ---- */

/* A passed-through device, from guest_passthrough_list_assigned(). name: the VM's name. */
#define PASSED_DEVICE(X) X(TEXT, name) X(TEXT, source)
WIRE_STRUCT(PassedDevice, passed_device, PASSED_DEVICE)

static void collect_remote_guest_disks(const Agent *agent, const StoreDocument *document,
                                       GRegex *names, json_t *guests)
{
    g_autofree char *text = document_dup_content_string(document);
    g_autoptr(GMatchInfo) match = NULL;
    if (!text || !g_regex_match(names, text, 0, &match))
        return;

    g_autofree char *path = g_path_get_dirname(document->path);
    g_autoptr(json_t) guest = document_read(agent->store, path, NULL);
    const GuestRecord record = guest_record(guest);
    const char *node = record.node;
    for (; !g_str_equal(node, agent->node) && g_match_info_matches(match);
         (void)g_match_info_next(match, NULL)) {
        g_autofree char *name = g_match_info_fetch(match, 0);
        g_autofree char *whom =
            g_strdup_printf("%s on %s", WIRE_OR(record, name, "a guest"), node);
        json_array_append_new(guests, disk_user_json(&(DiskUser){whom, name}));
    }
}

/* Returns a new array of the devices of other nodes' guests, limited to names that identify the
 * same disk on every machine. Reads only the store, so it does not block. */
static json_t *list_disks_used_by_remote_guests(const Agent *agent)
{
    g_autoptr(GRegex) names =
        g_regex_new("/dev/disk/by-(id|uuid|partuuid)/[^'\"<\\s,]+", G_REGEX_RAW, 0, NULL);
    json_t *guests = json_array();
    DOCUMENT_EACH (document, agent->store, GUEST_DOCUMENTS_FOLDER)
        if (g_str_has_suffix(document->path, "/definition"))
            collect_remote_guest_disks(agent, document, names, guests);
    return guests;
}

/* A device node can be at any path, so devices are identified by number. */
static void add_block_device_user(json_t *guests, const GuestRefs *refs, const char *path)
{
    struct stat status;
    if (*path != '/' || guest_refs_path_is_unresponsive(path))
        return;

    gboolean exists = stat(path, &status) == 0, block = exists && S_ISBLK(status.st_mode);
    if (!block && (exists || !g_str_has_prefix(path, "/dev/")))
        return;

    g_autofree char *whom = guest_refs_find_users_of_path(refs, path);
    g_autofree char *number =
        block ? g_strdup_printf("%u:%u", major(status.st_rdev), minor(status.st_rdev)) : NULL;
    json_array_append_new(guests,
                          disk_user_json(&(DiskUser){whom ? whom : "a guest", path, number}));
}

/* Appends the devices of this node's guests. Blocks. */
static gboolean add_devices_used_by_local_guests(const GuestSettings *settings, json_t *guests,
                                                 GError **error)
{
    g_autoptr(GuestRefs) refs =
        guest_refs_collect_local_used_paths(settings, NULL, GUEST_KIND_VM, NULL, error);
    if (!refs)
        return FALSE;

    g_autofree char *text = guest_refs_serialize_used_paths(refs);
    SPLIT_EACH (path, text, "\n")
        add_block_device_user(guests, refs, path);

    /* A passed-through controller's disks reappear on the node while its VM is stopped. If
     * libvirt has guests and is unresponsive, guest_refs_collect_local_used_paths() has already
     * failed. */
    g_autoptr(json_t) given = guest_passthrough_list_assigned(settings);
    WIRE_EACH (passed_device, device, given) {
        g_autofree char *whom = g_strconcat("vm ", device.name, NULL);
        json_array_append_new(guests,
                              disk_user_json(&(DiskUser){whom, .hardware = device.source}));
    }
    return TRUE;
}

/* ---- in a worker ---- */

typedef struct {
    json_t *known;  /* the input for disk_scan_disks_and_pools() */
    json_t *recent; /* IDs of disks whose SMART reading is recent; NULL: all disks */
    char *fresh;
    GuestSettings settings; /* if all zero, the guests that use the disks are not looked up */

    /* Only the main loop uses the members below. */
    DiskMonitor *monitor;
    guint64 number;
    Request *request; /* NULL: a periodic survey */
    json_t *(*answer)(const Request *request, json_t *survey, GError **error);
} SurveyJob;

static void disk_survey_job_free(gpointer data)
{
    SurveyJob *work = data;
    json_decref(work->known);
    json_decref(work->recent);
    g_free(work->fresh);
    g_free(work);
}

/* Reads SMART data in a helper process. The query is keyed by the disk's name, so that a hung
 * disk is not queried repeatedly. */
static json_t *read_smart(const char *disk)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *name = g_strconcat("/dev/", disk, NULL);
    g_autoptr(json_t) query = json_pack("{s:s}", "disk", disk);
    json_t *reading = storage_run_query("smart", name, query, SMART_SECONDS, &failure);
    return reading
               ? reading
               : disk_smart_make_unknown_health(wire_error_code(failure) == WIRE_ERROR_TIMEOUT
                                                    ? "the disk does not answer"
                                                    : failure->message);
}

static gboolean may_have_smart(DiskItem row)
{
    return !row.parent && !g_str_equal(row.kind, "lun");
}

static json_t *read_smart_of_due_disks(const SurveyJob *work, const json_t *rows)
{
    const json_t *fresh = work->fresh ? disk_usage_find_row(rows, work->fresh, NULL) : NULL;
    gint64 end = g_get_monotonic_time() + (gint64)SMART_BUDGET * G_USEC_PER_SEC;
    json_t *readings = json_object();

    WIRE_EACH (disk_item, row, rows) {
        gboolean due = work->recent && !wire_array_has(work->recent, row.id) &&
                       g_get_monotonic_time() < end;
        if (may_have_smart(row) && (row.json == fresh || due))
            json_object_set_new(readings, row.id, read_smart(row.disk));
    }
    return readings;
}

static gpointer scan_host_disks_and_smart(gpointer data, GError **error)
{
    const SurveyJob *work = data;
    g_autoptr(GError) unknown = NULL, failure = NULL;
    if (work->settings.libvirt_uri &&
        !add_devices_used_by_local_guests(&work->settings,
                                          json_object_get(work->known, "guests"), &unknown))
        json_object_set_new(
            work->known, "unknown",
            json_pack("{s:o}", "guests", wire_json_string_new(unknown->message)));

    json_t *survey = storage_run_query("disks", "/dev", work->known, SURVEY_SECONDS, &failure);
    if (!survey && wire_error_code(failure) == WIRE_ERROR_TIMEOUT)
        return wire_fail_null(
            error, WIRE_ERROR_TIMEOUT,
            "the disks of %s can't be listed, since a disk or a pool does not "
            "answer: look for it with 'journalctl --dmesg' there",
            g_get_host_name());
    if (!survey)
        return wire_pass_null(error, &failure);

    json_object_set_new(survey, "readings",
                        read_smart_of_due_disks(work, disk_list_result(survey).disks));
    return survey;
}

/* ---- in the main loop ---- */

/* Merges the SMART readings from disk scan `number`. Drops those of removed disks, and never
 * replaces a reading from a later scan. */
static void store_smart_readings(DiskMonitor *monitor, json_t *survey, json_int_t number)
{
    json_t *readings = json_object();
    const DiskListResult found = disk_list_result(survey);
    WIRE_EACH (disk_item, row, found.disks) {
        const json_t *fresh = json_object_get(json_object_get(survey, "readings"), row.id);
        json_t *before = json_object_get(monitor->readings, row.id);
        if (number < smart_reading(before).survey)
            fresh = NULL;
        json_t *reading = fresh ? disk_smart_merge(before, fresh) : json_incref(before);
        if (fresh) {
            wire_set_integer(reading, "updated", wire_now_unix_seconds());
            wire_set_integer(reading, "survey", number);
        }

        (void)json_object_update(row.json, reading);
        (void)json_object_del(row.json, "survey");
        (void)json_object_set_new(readings, row.id, reading);
        if (!reading && may_have_smart(row))
            wire_set_nonempty_string(row.json, "health", "unknown");
        wire_set_nonempty_string(row.json, "node", monitor->agent->node);
    }

    JSON_EACH (pool, found.pools)
        wire_set_nonempty_string(pool, "node", monitor->agent->node);
    (void)json_object_del(survey, "readings");
    wire_json_unref_and_set(&monitor->readings, readings);
}

static void update_alarms(DiskMonitor *monitor, const json_t *survey)
{
    const Agent *agent = monitor->agent;
    json_t *alarms = disk_health_build_alarms(survey, agent->node, monitor->alarms);
    AlarmList *list = alarm_list_new();
    JSON_MEMBERS (key, json, alarms) {
        const DiskAlarm alarm = disk_alarm(json);
        g_autofree char *subject = NULL;
        const ProblemType type = problem_parse_key(key, &subject);
        alarm_list_add(list, alarm.error ? EVENT_ERROR : EVENT_WARNING, type, subject,
                       agent->node, "%s", alarm.text);
    }

    alarms_replace(agent->alarms, monitor, list);
    alarms_clear(agent->alarms, PROBLEM_DISKS_SILENT, NULL);
    wire_json_unref_and_set(&monitor->alarms, alarms);
}

static void on_disks_surveyed(gpointer result, const GError *error, gpointer user)
{
    const SurveyJob *work = user;
    g_autoptr(json_t) survey = result;
    DiskMonitor *monitor = work->monitor;
    const Agent *agent = monitor->agent;

    if (survey)
        store_smart_readings(monitor, survey, (json_int_t)work->number);
    if (survey && work->number > monitor->evaluated) {
        monitor->evaluated = work->number;
        update_alarms(monitor, survey);
    }

    if (work->request) {
        GError *failure = error ? g_error_copy(error) : NULL;
        json_t *answer = NULL;
        if (survey)
            answer = work->answer(work->request, survey, &failure);
        request_finish(work->request, answer, failure);
        return;
    }

    monitor->waiting = FALSE;
    if (error && wire_error_code(error) == WIRE_ERROR_TIMEOUT)
        alarms_raise(agent->alarms, EVENT_WARNING, PROBLEM_DISKS_SILENT, NULL, agent->node,
                     "%s", error->message);
    else if (error)
        g_info("cannot scan the disks: %s", error->message);
}

static json_t *list_disks_with_fresh_smart(const DiskMonitor *monitor)
{
    json_t *ids = json_array();
    JSON_MEMBERS (id, reading, monitor->readings)
        if (ABS(wire_now_unix_seconds() - smart_reading(reading).updated) < DISK_SMART_EVERY)
            json_array_append_new(ids, json_string(id));
    return ids;
}

/* Starts a disk survey. Unless it is periodic (no request), it also finds each disk's users. */
static void begin_disk_scan(DiskMonitor *monitor, Request *request, const DiskQuery *query)
{
    const Agent *agent = monitor->agent;
    SurveyJob *work = g_new(SurveyJob, 1);
    *work = (SurveyJob){.known = json_pack("{s:b,s:o*}", "passive", !request, "probe",
                                           json_deep_copy(query->probe)),
                        .fresh = g_strdup(query->fresh),
                        .monitor = monitor,
                        .number = ++monitor->started,
                        .request = request,
                        .answer = query->answer};

    if (!query->no_smart)
        work->recent = query->all_fresh ? json_array() : list_disks_with_fresh_smart(monitor);
    if (request) {
        g_autoptr(json_t) storages = storage_catalog_read_for_cluster(agent);
        wire_set_nonempty_string(work->known, "node", agent->node);
        json_object_set_new(work->known, "storages", json_deep_copy(storages));
        json_object_set_new(work->known, "guests", list_disks_used_by_remote_guests(agent));
        work->settings = agent_get_guest_settings(agent);
    }

    worker_submit(agent->workers,
                  &(WorkerJob){.key = request ? "the node's disks" : "the health of the disks",
                               .deadline = DEADLINE,
                               .run = scan_host_disks_and_smart,
                               .data = work,
                               .free_data = disk_survey_job_free,
                               .free_result = wire_json_free,
                               .done = on_disks_surveyed,
                               .user = work});
}

static gboolean on_timer(gpointer user)
{
    DiskMonitor *monitor = user;
    if (!monitor->waiting) {
        monitor->waiting = TRUE;
        begin_disk_scan(monitor, NULL, &(DiskQuery){0});
    }
    return G_SOURCE_CONTINUE;
}

DiskMonitor *disk_monitor_new(Agent *agent)
{
    DiskMonitor *monitor = g_new0(DiskMonitor, 1);
    monitor->agent = agent;
    monitor->timer = g_timeout_add_seconds(DISK_EVERY, on_timer, monitor);
    return monitor;
}

void disk_monitor_free(DiskMonitor *monitor)
{
    if (!monitor)
        return;
    g_source_remove(monitor->timer);
    json_decref(monitor->readings);
    json_decref(monitor->alarms);
    g_free(monitor);
}

/* ---- the methods: three views of a survey ---- */

static json_t *build_disk_list_result(const Request *request, json_t *survey, GError **error)
{
    json_t *rows = json_object_get(survey, "disks");
    for (size_t i = json_array_size(rows); i-- > 0;) {
        json_t *row = json_array_get(rows, i);
        (void)json_object_del(row, "attributes");
        if (disk_item(row).parent && !disk_list_params(request->params).partitions)
            (void)json_array_remove(rows, i);
    }
    return json_incref(survey);
}

static void serve_disk_list(Request *request)
{
    begin_disk_scan(request->agent->disks, request,
                    &(DiskQuery){.all_fresh = disk_list_params(request->params).refresh,
                                 .answer = build_disk_list_result});
}

static json_t *describe_disk_with_partitions(const Request *request, json_t *survey,
                                             GError **error)
{
    const json_t *rows = disk_list_result(survey).disks;
    json_t *disk = disk_usage_find_row(rows, disk_show_params(request->params).disk, error);
    if (!disk)
        return NULL;

    json_t *partitions = json_array();
    WIRE_EACH (disk_item, row, rows)
        if (g_strcmp0(row.parent, disk_item(disk).disk) == 0)
            json_array_append_new(
                partitions,
                disk_item_json(&(DiskItem){
                    .disk = row.disk, .size = row.size, .use = row.use, .given.size = true}));
    json_object_set_new(disk, "partitions", partitions);
    return json_incref(disk);
}

static void serve_disk_show(Request *request)
{
    begin_disk_scan(request->agent->disks, request,
                    &(DiskQuery){.fresh = disk_show_params(request->params).disk,
                                 .no_smart = TRUE,
                                 .answer = describe_disk_with_partitions});
}

static json_t *build_scan_result(const Request *request, json_t *survey, GError **error)
{
    json_t *offers = json_array();
    WIRE_EACH (disk_item, row, disk_list_result(survey).disks) {
        g_autofree char *size = size_format((guint64)row.size);
        g_autofree char *note = g_strconcat(size, " ", row.model, NULL);
        if (row.unused && !row.parent)
            json_array_append_new(offers, json_pack("{s:s,s:o}", "value", row.disk, "note",
                                                    wire_json_string_new(g_strchomp(note))));
    }

    json_object_set_new(survey, "offers", json_pack("{s:o}", "disks", offers));
    return json_incref(survey);
}

static void serve_disk_scan(Request *request)
{
    begin_disk_scan(request->agent->disks, request,
                    &(DiskQuery){.probe = disk_scan_params(request->params).probe.items,
                                 .no_smart = TRUE,
                                 .answer = build_scan_result});
}

const HandlerRow handlers_disk[] = {
    {"disk.list", serve_disk_list},
    {"disk.show", serve_disk_show},
    {"disk.scan", serve_disk_scan},
    {NULL, NULL},
};
