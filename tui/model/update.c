#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/remedy.h"
#include "backend/wire/struct.h"
#include "tui/model/fields.h"

#include <math.h>
#include <string.h>

/* An object's strings are short. Longer ones are truncated, so that a peer cannot bloat the
 * model with one field. */
enum { TEXT_MAX = 2048 };

#define MEMBER(object, field, type) (*(type *)(void *)((char *)(object) + (field)->offset))

/* Fields that only code reads. They are no columns, and have no bit in a change mask. */
static const struct {
    ObjectKind kind;
    ModelField field;
} hidden[] = {
    {OBJECT_TASK,
     {REMEDY_MEMBER, .storage = STORE_OBJECT, .offset = offsetof(ModelTask, remedy)}},
    {OBJECT_ALARM,
     {REMEDY_MEMBER, .storage = STORE_OBJECT, .offset = offsetof(ModelAlarm, remedy)}},
    {OBJECT_NODE,
     {"findings_changed", .storage = STORE_INT64,
      .offset = offsetof(ModelNode, findings_changed)}},
    {OBJECT_EVENT, {"code", .storage = STORE_STRING, .offset = offsetof(ModelEvent, code)}},
    {OBJECT_EVENT, {"task", .storage = STORE_STRING, .offset = offsetof(ModelEvent, task)}},
    {OBJECT_EVENT,
     {"storages", .storage = STORE_WORDS, .offset = offsetof(ModelEvent, storages)}},
    {OBJECT_GUEST,
     {"shares_disks", .storage = STORE_FLAG, .offset = offsetof(ModelGuest, shares_disks)}},
    {OBJECT_GUEST,
     {"stopped", .storage = STORE_INT64, .offset = offsetof(ModelGuest, stopped)}},
    {OBJECT_GUEST,
     {"stop_cause", .storage = STORE_STRING, .offset = offsetof(ModelGuest, stop_cause)}},
    {OBJECT_GUEST,
     {"wait_for", .storage = STORE_STRING, .offset = offsetof(ModelGuest, wait_for)}},
    {OBJECT_GUEST, {"image", .storage = STORE_STRING, .offset = offsetof(ModelGuest, image)}},
    {OBJECT_GUEST,
     {"backup_date", .storage = STORE_STRING, .offset = offsetof(ModelGuest, backup_date)}},
    {OBJECT_GUEST,
     {"last_backup", .storage = STORE_INT64, .offset = offsetof(ModelGuest, last_backup)}},
    {OBJECT_GUEST,
     {"backup_storage", .storage = STORE_STRING,
      .offset = offsetof(ModelGuest, backup_storage)}},
    {OBJECT_GUEST,
     {"backup_days", .storage = STORE_STRING, .offset = offsetof(ModelGuest, backup_days)}},
    {OBJECT_GUEST,
     {"snapshot_needs_stop", .storage = STORE_FLAG,
      .offset = offsetof(ModelGuest, snapshot_needs_stop)}},
};

static bool is_string(const ModelField *field)
{
    if (field->storage == STORE_NONE)
        return field->meaning == MEANS_TEXT && !field->text;
    return field->storage == STORE_STRING || field->storage == STORE_WORDS ||
           field->storage == STORE_DRIVERS || field->storage == STORE_OBJECT;
}

void model_object_clear(ModelObject *object)
{
    for (const ModelField *field = model_fields_for_object_kind((ObjectKind)object->kind);
         field->name; field++)
        if (is_string(field))
            g_clear_pointer(&MEMBER(object, field, char *), g_ref_string_release);
    for (size_t i = 0; i < G_N_ELEMENTS(hidden); i++)
        if (hidden[i].kind == object->kind && is_string(&hidden[i].field))
            g_clear_pointer(&MEMBER(object, &hidden[i].field, char *), g_ref_string_release);
    g_clear_pointer(&object->id, g_ref_string_release);
}

static bool update_interned_string(char **member, const char *text)
{
    g_autofree char *cut = NULL;
    if (text && !*text)
        text = NULL;
    if (text && strlen(text) > TEXT_MAX) {
        const char *end = g_utf8_find_prev_char(text, text + TEXT_MAX);
        cut = g_strndup(text, end ? (gsize)(end - text) : 0);
        text = cut;
    }

    if (g_strcmp0(*member, text) == 0)
        return false;

    g_clear_pointer(member, g_ref_string_release);
    *member = text ? g_ref_string_new_intern(text) : NULL;
    return true;
}

static bool set_string_list(char **member, const json_t *value)
{
    g_autoptr(GString) words = g_string_new(NULL);
    JSON_EACH (item, value)
        if (json_is_string(item) && words->len <= TEXT_MAX)
            text_append_item(words, " ", "%s", json_string_value(item));
    return update_interned_string(member, words->str);
}

/* Lists only the drivers that have a problem: "kvm stale: does not answer". */
static bool set_driver_problems_text(char **member, const json_t *value)
{
    g_autoptr(GString) words = g_string_new(NULL);
    WIRE_EACH (driver_item, item, value) {
        const char *state = WIRE_OR(item, state, "ok");
        if (strcmp(state, "ok") == 0 || words->len > TEXT_MAX)
            continue;
        text_append_item(words, "; ", "%s %s: %s", WIRE_OR(item, name, "?"), state,
                         WIRE_OR(item, reason, "no reason given"));
    }

    return update_interned_string(member, words->str);
}

static bool set_float_from_json(float *member, const json_t *value)
{
    float number = json_is_number(value) ? (float)json_number_value(value) : NAN;
    if (isnan(number) ? isnan(*member) : number == *member)
        return false;
    *member = number;
    return true;
}

static bool set_double(double *member, const json_t *value)
{
    double number = json_is_number(value) ? json_number_value(value) : NAN;
    if (isnan(number) ? isnan(*member) : number == *member)
        return false;
    *member = number;
    return true;
}

static bool assign_field_and_detect_change(void *member, const void *value, size_t size)
{
    bool changed = memcmp(member, value, size) != 0;
    memcpy(member, value, size);
    return changed;
}

#define SET_INTEGER(object, field, type, value)                                                \
    assign_field_and_detect_change(&MEMBER(object, field, type), &(type){(type)(value)},       \
                                   sizeof(type))

static bool set_field(ModelObject *object, const ModelField *field, const json_t *value)
{
    gint64 integer = json_is_integer(value) ? json_integer_value(value)
                     : json_is_real(value)  ? (gint64)CLAMP(json_real_value(value), -1, 9e15)
                                            : MODEL_UNKNOWN;

    switch (field->storage) {
    case STORE_FLOAT:
        return set_float_from_json(&MEMBER(object, field, float), value);
    case STORE_FIRST:
        return set_float_from_json(&MEMBER(object, field, float), json_array_get(value, 0));
    case STORE_DOUBLE:
        return set_double(&MEMBER(object, field, double), value);
    case STORE_INT32:
        return SET_INTEGER(object, field, gint32, CLAMP(integer, MODEL_UNKNOWN, G_MAXINT32));
    case STORE_INT64:
        return SET_INTEGER(object, field, gint64, integer);
    case STORE_FLAG:
        return SET_INTEGER(object, field, gint8,
                           json_is_boolean(value) ? json_is_true(value) : MODEL_UNKNOWN);
    case STORE_STATE: {
        GuestState state = GUEST_STATE_UNKNOWN;
        (void)guest_state_from_name(json_string_value(value), &state);
        return SET_INTEGER(object, field, guint8, state);
    }
    case STORE_STRING:
        return update_interned_string(&MEMBER(object, field, char *), json_string_value(value));
    case STORE_OBJECT: {
        g_autofree char *text = json_is_object(value) ? json_dumps(value, JSON_COMPACT) : NULL;
        return update_interned_string(&MEMBER(object, field, char *), text);
    }
    case STORE_WORDS:
        return set_string_list(&MEMBER(object, field, char *), value);
    case STORE_DRIVERS:
        return set_driver_problems_text(&MEMBER(object, field, char *), value);
    default:
        return false;
    }
}

/* A field that agents send, and its bit in a change mask. */
typedef struct {
    const ModelField *field;
    guint64 bit;
} StoredField;

static void index_field(GHashTable *index, const ModelField *field, guint64 bit)
{
    const StoredField stored = {.field = field, .bit = bit};
    g_hash_table_insert(index, (gpointer)(gintptr)field->name,
                        g_memdup2(&stored, sizeof stored));
}

/* Returns a kind's StoredFields by name. The table is never freed. */
static GHashTable *get_stored_fields(ObjectKind kind)
{
    static GHashTable *indexes[OBJECT_KIND_COUNT];
    if (indexes[kind])
        return indexes[kind];

    const ModelField *fields = model_fields_for_object_kind(kind);
    indexes[kind] = g_hash_table_new(g_str_hash, g_str_equal);
    for (int i = 0; fields[i].name; i++)
        if (fields[i].storage != STORE_NONE)
            index_field(indexes[kind], &fields[i], G_GUINT64_CONSTANT(1) << i);

    for (size_t i = 0; i < G_N_ELEMENTS(hidden); i++)
        if (hidden[i].kind == kind)
            index_field(indexes[kind], &hidden[i].field, 0);
    return indexes[kind];
}

guint64 model_object_update_from_json(ModelObject *object, const json_t *json, bool whole)
{
    GHashTable *fields = get_stored_fields((ObjectKind)object->kind);
    guint64 changed = 0;

    if (whole) {
        HASH_EACH (const StoredField, stored, fields)
            if (set_field(object, stored->field, json_object_get(json, stored->field->name)))
                changed |= stored->bit;
        return changed;
    }

    /* A delta names few of the fields. */
    JSON_MEMBERS (name, value, json) {
        const StoredField *stored = g_hash_table_lookup(fields, name);
        if (stored && set_field(object, stored->field, value))
            changed |= stored->bit;
    }
    return changed;
}

void model_object_init(ModelObject *object, ObjectKind kind)
{
    memset(object, 0, model_struct_size_for_object_kind(kind));
    object->kind = (guint8)kind;
    (void)model_object_update_from_json(object, NULL, true); /* sets all fields to unknown */
}
