/* Turns the agent's alarms into findings. The texts come from the alarms; kinds.inc adds
 * remedies, commands and causes. A command is never taken from an alarm's text, which may
 * contain guest-controlled strings. */
#include "backend/doctor/check.h"
#include "backend/doctor/doctor.h"
#include "backend/doctor/kinds.h"
#include "backend/wire/params/results.h"
#include "backend/wire/quote.h"
#include "backend/wire/remedy.h"

#include <string.h>

gboolean doctor_is_alarm_check_name(const char *name)
{
    const ProblemType type = problem_parse_code(name);
    if (type == PROBLEM_NONE)
        return g_str_equal(name, problem_kind_get(type)->code);
    return problem_kind_get(type)->key || type == PROBLEM_FOUND_CRASHED;
}

static StorageItem find_storage(const DoctorCheckup *checkup, const char *id)
{
    return storage_item(
        wire_array_find(doctor_get_collected_data(checkup, "storages", NULL), "id", id));
}

static gboolean has_type_and_size(const json_t *storage, const json_t *mount)
{
    return json_equal(json_object_get(storage, "filesystem"), json_object_get(mount, "type")) &&
           json_equal(json_object_get(storage, "total"), json_object_get(mount, "total"));
}

gboolean doctor_storage_is_on_mount(const DoctorCheckup *checkup, const json_t *storage,
                                    const json_t *mount)
{
    if (!has_type_and_size(storage, mount))
        return FALSE;

    g_autofree char *path = g_strconcat(wire_get_string(storage, "path", ""), "/", NULL);
    const json_t *nearest = mount;
    size_t longest = 0;
    JSON_EACH (other, doctor_get_collected_data(checkup, "node", "filesystems")) {
        g_autofree char *top =
            g_build_path("/", wire_get_string(other, "path", "?"), "/", NULL);
        if (!has_type_and_size(storage, other) || !g_str_has_prefix(path, top) ||
            strlen(top) <= longest)
            continue;

        nearest = other;
        longest = strlen(top);
    }
    return nearest == mount;
}

static void add_full_filesystem_as_cause(const DoctorCheckup *checkup, json_t *finding,
                                         StorageItem storage)
{
    WIRE_EACH (file_system_item, mount,
               doctor_get_collected_data(checkup, "node", "filesystems"))
        if (doctor_storage_is_on_mount(checkup, storage.json, mount.json))
            doctor_add_finding_causes(checkup, finding, "space:{object}@{node}", mount.path);
}

static void suggest_mounting_storage_disk(const DoctorCheckup *checkup, json_t *finding,
                                          StorageItem storage)
{
    g_autofree char *path = g_strconcat(WIRE_OR(storage, path, ""), "/", NULL);
    JSON_EACH (mount_point, doctor_get_collected_data(checkup, "unmounted", NULL)) {
        g_autofree char *top = g_strconcat(json_string_value(mount_point), "/", NULL);
        if (!top || !g_str_has_prefix(path, top))
            continue;

        wire_set_string(finding, "remedy", "its disk is connected: mount it");
        wire_set_string(finding, "run_on", checkup->node);
        doctor_set_remedy_command(checkup, finding, "mount {object}",
                                  json_string_value(mount_point));
    }
}

static void add_alarm_causes_and_remedy(const DoctorCheckup *checkup, json_t *finding,
                                        ProblemType type, const char *object)
{
    const StorageItem storage = find_storage(checkup, object);
    const char *package =
        doctor_missing_package_for_storage(checkup, WIRE_OR(storage, type, ""));

    WIRE_EACH (member_item, node, doctor_get_collected_data(checkup, "cluster", "nodes"))
        if (type == PROBLEM_QUORUM && !WIRE_OR(node, member, TRUE))
            doctor_add_finding_causes(checkup, finding, "corosync@{object}", node.name);
    if (type == PROBLEM_STORAGE_FULL)
        add_full_filesystem_as_cause(checkup, finding, storage);
    if (type == PROBLEM_STORAGE_FAILED)
        suggest_mounting_storage_disk(checkup, finding, storage);
    if (g_str_equal(finding_item(finding).check, "storage-offline") && package)
        doctor_add_finding_causes(checkup, finding, "package:{object}@{node}", package);
}

#define REMEDY_PARAMS(X) X(JSON, guest) X(INTEGER, memory)
WIRE_STRUCT(RemedyParams, remedy_params, REMEDY_PARAMS)

/* value: a string, or an array of them. */
static void append_arguments(GString *command, const json_t *value)
{
    g_autoptr(json_t) words = json_pack(json_is_array(value) ? "O" : "[O*]", value);
    STRINGS_EACH (word, wire_strings_from_json(words)) {
        g_autofree char *quoted = doctor_quote_argument(word);
        g_string_append_printf(command, " %s", quoted);
    }
}

/* For the commands whose arguments only the alarm's own remedy knows. */
static void set_command_from_call(json_t *finding, ProblemType type)
{
    const json_t *params = remedy_of(json_object_get(finding, REMEDY_MEMBER)).params;
    const json_t *guests = remedy_params(params).guest;
    const gint64 memory = remedy_params(params).memory;
    if (!guests)
        return;

    g_autoptr(GString) command = NULL;
    if (type == PROBLEM_LEFT_OFF) {
        command = g_string_new("gantry guest start");
        append_arguments(command, guests);
    } else if ((type == PROBLEM_OOM || type == PROBLEM_THRASHING) && memory > 0) {
        command = g_string_new("gantry guest set");
        append_arguments(command, guests);
        g_string_append_printf(command, " --memory %" G_GINT64_FORMAT "M", memory >> 20);
    }

    if (command)
        wire_set_string(finding, "command", command->str);
}

json_t *doctor_add_alarm_finding(DoctorCheckup *checkup, const json_t *item)
{
    const AlarmItem alarm = alarm_item(item);
    const char *key = WIRE_OR(alarm, id, "");
    const char *object = WIRE_OR(alarm, object, checkup->node);
    g_autofree char *of_key = NULL;
    const ProblemType type = problem_parse_key(key, &of_key);
    ProblemKind row = *problem_kind_get(type);
    const gboolean is_about_subject = row.about == ABOUT_SUBJECT;
    if (is_about_subject && !of_key)
        row.about = ABOUT_NODE;

    /* All nodes report the same alarm for a full shared storage. */
    if (type == PROBLEM_STORAGE_FULL && find_storage(checkup, object).shared)
        row.about = ABOUT_OBJECT;

    /* If an alarm names only a node, its key tells it from similar alarms. */
    const gboolean names_node =
        g_str_equal(object, checkup->node) || g_str_has_prefix(key, "path/");
    const char *subject = object;
    if (row.about == ABOUT_SUBJECT)
        subject = of_key;
    else if (names_node && row.about == ABOUT_NODE_OBJECT && strchr(key, '/'))
        subject = strchr(key, '/') + 1;

    const Severity severity = g_strcmp0(alarm.severity, "error") == 0 ? ERROR : WARNING;
    checkup->kind = &row;
    checkup->gives_advice = FALSE;
    json_t *finding =
        doctor_add_finding(checkup, severity, subject, "%s", WIRE_OR(alarm, text, key));
    checkup->kind = NULL;
    wire_set_string(finding, "object", object);
    quote_set(finding, quote_get(item));
    add_alarm_causes_and_remedy(checkup, finding, type, subject);

    if (!finding_item(finding).remedy)
        wire_set_string(finding, "remedy", row.remedy);

    if (is_about_subject) {
        doctor_set_remedy_command(checkup, finding, row.command, object);
        doctor_set_remedy_call(checkup, finding, row.call, alarm.object);
    }

    json_t *remedy = remedy_copy_from(item);
    if (remedy)
        json_object_set_new(finding, REMEDY_MEMBER, remedy);
    set_command_from_call(finding, type);
    return finding;
}

void doctor_evaluate_alarms(DoctorCheckup *checkup)
{
    /* With the list of guests, the check "crashed" reports those alarms. */
    const gboolean has_guests = doctor_get_collected_data(checkup, "guests", NULL) != NULL;

    WIRE_EACH (alarm_item, alarm, doctor_get_collected_data(checkup, "alarms", NULL))
        if (!has_guests || problem_parse_key(WIRE_OR(alarm, id, ""), NULL) != PROBLEM_CRASHED)
            doctor_add_alarm_finding(checkup, alarm.json);
}
