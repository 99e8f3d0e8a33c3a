#include "backend/doctor/problem.h"

#include "backend/doctor/check.h"
#include "backend/wire/params/results.h"

#include <string.h>

/* Alarms that several nodes raise for one cause: under one key; and
 * if the key ends with the name of a shared storage. */
#define SHARED_BY_KEY                                                                          \
    "cluster/node/ cluster/host/ cluster/guests/ cluster/encryption cluster/two-node "         \
    "cluster/device ha/freeze ha/rule/ ceph/ backup-stale/ vnet/network/ notify/"
#define SHARED_BY_STORAGE "storage/ silent/ full/ backup-unread/ needs/read-only/ needs/inodes/"

/* Causes beyond those of a check's row, which would remove rows from the doctor's output.
 * {object} is the last part of the alarm's key. */
static const struct {
    const char *alarms, *causes;
} more_causes[] = {
    {.alarms = "cluster/node/ cluster/store cluster/link/", .causes = "quorum"},
    {.alarms = "replica/", .causes = "node-down:{object} agent-down:{object}"},
    {.alarms = "needs/network/ needs/down/", .causes = "bridge-port:{object}@{node}"},
    {.alarms = "backup-stale/", .causes = "schedule:{object}@{node}"},
    {.alarms = "needs/unknown/", .causes = "libvirt@{node}"},
    {.alarms = "backup-unread/ needs/read-only/", .causes = "storage-offline:{object}@{node}"},
};

gboolean problem_key_matches(const char *key, const char *patterns)
{
    for (const char *at = patterns; *at; at += strspn(at, " ")) {
        const size_t length = strcspn(at, " ");
        if (strncmp(key, at, length) == 0 && (at[length - 1] == '/' || !key[length]))
            return TRUE;
        at += length;
    }
    return FALSE;
}

static void add_causes(const DoctorCheckup *checkup, json_t *problem, const char *key)
{
    g_autofree char *subject = g_path_get_basename(key);
    for (size_t i = 0; i < G_N_ELEMENTS(more_causes); i++)
        if (problem_key_matches(key, more_causes[i].alarms))
            doctor_add_finding_causes(checkup, problem, more_causes[i].causes, subject);

    if (problem_key_matches(key, "replica/")) { /* replica/NUMBER/NODE */
        g_auto(GStrv) parts = g_strsplit(key, "/", 3);
        doctor_add_finding_causes(checkup, problem, "alarm:replica-volumes/{object}@{node}",
                                  parts[1]);
    }

    if (!problem_key_matches(key, "link/"))
        return;

    /* A bridge loses its carrier with its port. */
    JSON_EACH (port, doctor_get_collected_data(checkup, "ports", subject)) {
        g_autofree char *both = g_strconcat(subject, "/", json_string_value(port), NULL);
        doctor_add_finding_causes(checkup, problem, "bridge-port:{object}@{node}", both);
    }
}

/* A failed run whose remedy lies in the backup job has the same cause on all nodes. */
static gboolean is_fault_of_job(const AlarmItem *alarm)
{
    const char *remedy = wire_get_string(alarm->remedy_call, "method", "");
    return problem_key_matches(alarm->id, "schedule/") && g_str_has_prefix(remedy, "backup.");
}

static void set_shared_name(const DoctorCheckup *checkup, json_t *problem, const char *key)
{
    g_autofree char *subject = g_path_get_basename(key);
    const char *check = wire_get_string(problem, "check", "");
    const StorageItem storage = storage_item(
        wire_array_find(doctor_get_collected_data(checkup, "storages", NULL), "id", subject));

    if (problem_key_matches(key, PROBLEMS_OF_TWO_NODES))
        wire_set_string(problem, "shared", check);
    else if (problem_key_matches(key, SHARED_BY_KEY))
        wire_set_string(problem, "shared", key);
    else if (storage.shared && problem_key_matches(key, SHARED_BY_STORAGE))
        wire_set_string(problem, "shared", key);
}

/* A full file system stands for the alarms of its storages, so it has to name them. */
static void name_storages(const DoctorCheckup *checkup, json_t *problem, const char *path)
{
    const FileSystemItem mount = file_system_item(wire_array_find(
        doctor_get_collected_data(checkup, "node", "filesystems"), "path", path));

    WIRE_EACH (storage_item, storage, doctor_get_collected_data(checkup, "storages", NULL)) {
        if (!doctor_storage_is_on_mount(checkup, storage.json, mount.json))
            continue;

        wire_set_string_printf(problem, "text", "%s; it holds storage %s",
                               wire_get_string(problem, "text", ""), storage.id);
        if (storage.shared)
            wire_set_string_printf(problem, "shared", "full/%s", storage.id);
    }
}

json_t *problem_from_finding(const json_t *facts, const json_t *finding, gint64 since)
{
    json_t *problem = json_deep_copy(finding);

    (void)json_object_del(problem, "advice");
    wire_set_string_printf(problem, "key", "check/%s", wire_get_string(finding, "id", ""));
    wire_set_string(problem, "node", wire_get_string(facts, "name", "?"));
    wire_set_integer(problem, "since", since);
    json_object_set_new(problem, "alarm", json_null());
    json_object_set_new(problem, "shared", json_null());
    json_object_set_new(problem, "guests", json_null());
    return problem;
}

json_t *problem_from_alarm(const json_t *facts, const json_t *alarm)
{
    const AlarmItem item = alarm_item(alarm);
    g_autoptr(json_t) findings = json_array();
    DoctorCheckup checkup = {
        .facts = facts, .node = wire_get_string(facts, "name", "?"), .findings = findings};

    const json_t *finding = doctor_add_alarm_finding(&checkup, alarm);
    json_t *problem = problem_from_finding(facts, finding, item.since);
    wire_set_string(problem, "key", item.id);
    wire_set_string(problem, "alarm", item.id);

    add_causes(&checkup, problem, item.id);
    set_shared_name(&checkup, problem, item.id);
    if (is_fault_of_job(&item))
        wire_set_string(problem, "shared", item.id);
    if (problem_key_matches(item.id, "space/"))
        name_storages(&checkup, problem, WIRE_OR(item, object, ""));
    return problem;
}
