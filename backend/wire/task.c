#include "backend/wire/task.h"

#include "backend/wire/message.h"
#include "backend/wire/method.h"

#include <string.h>

#define STAMP_LENGTH 22 /* the length of 20261123T101500.123456 */
#define ID_MAX       128
#define NODE_CHARS   G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS ".-"

static const char *const state_names[TASK_STATE_COUNT] = {
    [TASK_QUEUED] = "queued", [TASK_RUNNING] = "running",     [TASK_DONE] = "done",
    [TASK_FAILED] = "failed", [TASK_CANCELLED] = "cancelled",
};

const char *task_state_name(TaskState state)
{
    return (unsigned)state < TASK_STATE_COUNT ? state_names[state] : "?";
}

gboolean task_state_from_name(const char *name, TaskState *out)
{
    for (int i = 0; name && i < TASK_STATE_COUNT; i++) {
        if (g_str_equal(state_names[i], name)) {
            *out = (TaskState)i;
            return TRUE;
        }
    }
    return FALSE;
}

gboolean task_state_has_ended(TaskState state)
{
    return state != TASK_QUEUED && state != TASK_RUNNING;
}

TaskState task_state_of(const json_t *task)
{
    TaskState state = TASK_FAILED;
    (void)task_state_from_name(json_string_value(json_object_get(task, "state")), &state);
    return state;
}

gboolean task_is_child_of(const json_t *task, const char *id, const char *owner)
{
    const char *parent = json_string_value(json_object_get(task, "parent"));
    if (!parent || g_strcmp0(parent, id) != 0)
        return FALSE;

    return g_strcmp0(json_string_value(json_object_get(task, "owner")), owner) == 0;
}

json_t *task_result_of(const json_t *task)
{
    return json_object_get(task, "result");
}

static int parse_digits(const char *text, int count)
{
    int number = 0;
    for (int i = 0; i < count; i++)
        number = number * 10 + g_ascii_digit_value(text[i]);
    return number;
}

static GDateTime *parse_timestamp(const char *id)
{
    static const char shape[] = "00000000T000000.000000-";
    for (size_t i = 0; i < sizeof shape - 1; i++)
        if (shape[i] == '0' ? !g_ascii_isdigit(id[i]) : id[i] != shape[i])
            return NULL;
    return g_date_time_new_utc(parse_digits(id, 4), parse_digits(id + 4, 2),
                               parse_digits(id + 6, 2), parse_digits(id + 9, 2),
                               parse_digits(id + 11, 2), parse_digits(id + 13, 2));
}

gboolean task_id_is_valid(const char *id)
{
    if (!id || strlen(id) > ID_MAX)
        return FALSE;

    g_autoptr(GDateTime) time = parse_timestamp(id);
    if (!time)
        return FALSE;

    const char *node = id + STAMP_LENGTH + 1;
    return *node && !node[strspn(node, NODE_CHARS)];
}

gint64 task_id_time(const char *id)
{
    g_autoptr(GDateTime) time = parse_timestamp(id);
    return time ? g_date_time_to_unix(time) * G_USEC_PER_SEC + parse_digits(id + 16, 6) : 0;
}

const char *task_id_node(const char *id)
{
    return id + STAMP_LENGTH + 1;
}

char *task_id_new(gint64 microseconds, const char *node)
{
    g_autoptr(GDateTime) time = g_date_time_new_from_unix_utc(microseconds / G_USEC_PER_SEC);
    g_autofree char *stamp = g_date_time_format(time, "%Y%m%dT%H%M%S");
    g_autofree char *safe = g_strndup(node && *node ? node : "node", 64);
    g_strcanon(safe, NODE_CHARS, '-');
    return g_strdup_printf("%s.%06d-%s", stamp, (int)(microseconds % G_USEC_PER_SEC), safe);
}

gboolean task_is_partial(const json_t *task)
{
    return json_is_true(json_object_get(task, "partial"));
}

/* text is STORAGE, STORAGE:VOLUME or NULL. */
static void add_storage(json_t *storages, const char *text)
{
    if (!text || !*text)
        return;

    g_autofree char *name = g_strndup(text, strcspn(text, ":"));
    if (!wire_array_has(storages, name))
        wire_array_add(storages, name);
}

json_t *task_list_storages(const char *method, const json_t *params, const json_t *result)
{
    json_t *storages = json_array();
    const WireMethod *found = wire_method_find(method);
    for (const WireParameter *row = found ? found->parameters : NULL; row && row->name; row++) {
        const char *value = wire_get_string(params, row->name, "");
        const gboolean is_volume = g_str_equal(row->name, "volume") && strchr(value, ':');
        if (is_volume || row->names == WIRE_NAMES_STORAGE || g_str_equal(row->name, "storage"))
            add_storage(storages, value);
    }

    add_storage(storages, wire_get_string(result, "storage", NULL));
    return storages;
}
