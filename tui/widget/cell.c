#include "tui/widget/cell.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "tui/model/task_text.h"
#include "tui/model/units.h"

#include <math.h>
#include <string.h>

void cell_clear(Cell *cell)
{
    *cell->text = '\0';
    cell->role = ROLE_TEXT;
    cell->has_glyph = false;
    cell->percent = NAN;
    cell->span_count = 0;
}

void cell_append(Cell *cell, Role role, const char *text)
{
    g_strlcat(cell->text, text, sizeof cell->text);
    if (cell->span_count < CELL_SPANS_MAX)
        cell->spans[cell->span_count++].role = (guint8)role;
    cell->spans[cell->span_count - 1].end = (guint16)strlen(cell->text);
}

/* ---- values of records ---- */

char *cell_format_json(const json_t *value)
{
    char text[32];
    if (json_is_string(value))
        return *json_string_value(value) ? g_strdup(json_string_value(value)) : NULL;
    if (json_is_boolean(value))
        return g_strdup(json_is_true(value) ? "yes" : "no");
    if (json_is_integer(value))
        return g_strdup_printf("%" JSON_INTEGER_FORMAT, json_integer_value(value));
    if (!json_is_real(value))
        return NULL;

    units_format_number(json_real_value(value), text, sizeof text);
    return g_strdup(text);
}

char *cell_format_json_list(const json_t *values)
{
    GString *all = g_string_new(NULL);
    JSON_EACH (value, values) {
        g_autofree char *word = cell_format_json(value);
        if (word)
            text_append_item(all, ", ", "%s", word);
    }
    return g_string_free(all, all->len == 0);
}

static Glyph glyph_of_state(const char *word, Role *role)
{
    static const struct {
        const char *words; /* state names, each enclosed in vertical bars */
        Glyph glyph;
        Role role;
    } states[] = {
        {"|running|up|member|protected|on|good|done|stored|in|ok|ready|passed|recovered|",
         GLYPH_RUNNING, ROLE_RUNNING},
        {"|failed|failing|error|damaged|lost|down|refused|blocked|", GLYPH_FAILED, ROLE_ERROR},
        {"|warning|unprotected|unfinished|partial|unused|silent|", GLYPH_ATTENTION,
         ROLE_WARNING},
        {"|recovering|starting|leaving|arriving|", GLYPH_MOVING, ROLE_WARNING},
        {"|unknown|", GLYPH_UNKNOWN, ROLE_DIM},
    };

    g_autofree char *first = g_strdup_printf("|%.*s|", (int)strcspn(word, " ,:"), word);
    *role = ROLE_TEXT;
    if (strchr(word, '%')) {
        *role = ROLE_ACCENT;
        return GLYPH_TASK;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(states); i++)
        if (strstr(states[i].words, first)) {
            *role = states[i].role;
            return states[i].glyph;
        }
    return GLYPH_STOPPED;
}

void cell_add_state_glyph(Cell *cell)
{
    cell->has_glyph = true;
    cell->glyph = glyph_of_state(cell->text, &cell->glyph_role);
    if (cell->glyph_role == ROLE_ERROR || cell->glyph_role == ROLE_WARNING)
        cell->role = cell->glyph_role;
}

/* ---- fields of objects ---- */

GuestState cell_get_shown_guest_state(const Model *model, const ModelGuest *guest)
{
    return model_object_is_stale(model, &guest->base, NULL) ? GUEST_STATE_UNKNOWN
                                                            : (GuestState)guest->state;
}

bool cell_guest_waits(const Model *model, const ModelGuest *guest)
{
    return guest->wait_for && !isnan(guest->wait) &&
           cell_get_shown_guest_state(model, guest) == GUEST_STATE_RUNNING;
}

Glyph cell_guest_glyph(GuestState state, Role *role)
{
    *role = ROLE_WARNING;
    switch (state) {
    case GUEST_STATE_RUNNING:
        *role = ROLE_RUNNING;
        return GLYPH_RUNNING;
    case GUEST_STATE_STOPPED:
    case GUEST_STATE_TEMPLATE:
        *role = ROLE_TEXT;
        return GLYPH_STOPPED;
    case GUEST_STATE_SAVED:
        *role = ROLE_TEXT;
        return GLYPH_PAUSED;
    case GUEST_STATE_PAUSED:
        return GLYPH_PAUSED;
    case GUEST_STATE_STARTING:
    case GUEST_STATE_STOPPING:
        return GLYPH_MOVING;
    case GUEST_STATE_CRASHED:
        *role = ROLE_ERROR;
        return GLYPH_FAILED;
    default:
        return GLYPH_UNKNOWN;
    }
}

Glyph cell_task_glyph(const ModelTask *task, Role *role)
{
    *role = task->warning ? ROLE_WARNING : ROLE_TEXT;
    if (g_strcmp0(task->state, "failed") == 0) {
        *role = ROLE_ERROR;
        return GLYPH_FAILED;
    }
    if (g_strcmp0(task->state, "cancelled") == 0) {
        *role = ROLE_WARNING;
        return GLYPH_STOPPED;
    }
    if (g_strcmp0(task->state, "done") == 0)
        return GLYPH_DONE;
    *role = ROLE_ACCENT;
    return g_strcmp0(task->state, "queued") == 0 ? GLYPH_STOPPED : GLYPH_TASK;
}

static bool lacks_quorum(const ModelNode *node)
{
    return node->cluster && node->quorate == FALSE;
}

Glyph cell_node_status_glyph(const ModelNode *node, Role *role)
{
    switch ((ModelConnection)node->connection) {
    case MODEL_CONNECTION_UP:
        if (model_node_is_unresponsive(node)) {
            *role = ROLE_WARNING;
            return GLYPH_UNKNOWN;
        }
        *role = node->drivers || lacks_quorum(node) || node->maintenance == TRUE ? ROLE_WARNING
                                                                                 : ROLE_RUNNING;
        return *role == ROLE_WARNING ? GLYPH_ATTENTION : GLYPH_RUNNING;
    case MODEL_CONNECTION_FAILED:
        *role = ROLE_ERROR;
        return GLYPH_FAILED;
    case MODEL_CONNECTION_DOWN:
        *role = ROLE_ERROR;
        return GLYPH_UNKNOWN;
    default:
        *role = ROLE_WARNING;
        return GLYPH_MOVING;
    }
}

static const char *state_name_of_connected_node(const ModelNode *node)
{
    if (lacks_quorum(node))
        return "no quorum";
    if (node->drivers)
        return "degraded";
    if (node->maintenance == TRUE)
        return node->running > 0 ? "draining" : "drained";
    return node->ready ? "up" : "reading";
}

void cell_format_node_state(const ModelNode *node, char *buffer, size_t size)
{
    const char *age = UNITS_DURATION(floor(wall_clock_seconds()) - (double)node->heard);
    if (model_node_is_unresponsive(node))
        g_snprintf(buffer, size, "silent %s", age);
    else if (node->connection == MODEL_CONNECTION_UP)
        g_strlcpy(buffer, state_name_of_connected_node(node), size);
    else if (node->connection == MODEL_CONNECTION_CONNECTING)
        g_strlcpy(buffer, "connecting", size);
    else if (node->heard > 0)
        g_snprintf(buffer, size, "lost %s", age);
    else
        g_strlcpy(buffer, node->connection == MODEL_CONNECTION_FAILED ? "refused" : "no answer",
                  size);
}

/* Returns the colour role for a state or severity name of an alarm, event, storage or link. */
static Role cell_style_for_state_name(const char *word)
{
    if (text_is_any(word, "error", "failed", "silent", "crashed"))
        return ROLE_ERROR;
    return text_is_any(word, "warning", "inactive", "no-carrier", "cancelled") ? ROLE_WARNING
                                                                               : ROLE_TEXT;
}

bool is_owning_node_connected(const Model *model, const ModelObject *object)
{
    const ModelNode *node = model_node_at(model, object->node);
    return !node || node->connection == MODEL_CONNECTION_UP;
}

/* Returns whether the field is a metric, which is stale once its node is unreachable. */
static bool is_live_metric_field(const ModelField *field, const ModelObject *object)
{
    return object->kind != OBJECT_TASK &&
           (field->meaning == MEANS_PERCENT || field->meaning == MEANS_RATE ||
            text_is_any(field->name, "mem_used", "load", "boot", "started", "running"));
}

/* Shows an age as "3h ago". A missing backup is shown as an error; a missing replica or
 * snapshot is not. */
static void fill_backup_age_cell(Cell *cell, const ModelField *field, double time)
{
    bool backup = strcmp(field->name, "backup") == 0;
    if (time > 0) {
        g_strlcat(cell->text, " ago", sizeof cell->text);
        return;
    }
    g_strlcpy(cell->text, backup ? "never" : "none", sizeof cell->text);
    cell->role = backup ? ROLE_ERROR : ROLE_DIM;
}

static Role style_role_for_usage_percent(double percent)
{
    return percent >= 97 ? ROLE_ERROR : percent >= 90 ? ROLE_WARNING : ROLE_TEXT;
}

static void fill_guest_state_cell(Cell *cell, const Model *model, const ModelGuest *guest)
{
    GuestState state = cell_get_shown_guest_state(model, guest);
    cell->glyph = cell_guest_glyph(state, &cell->glyph_role);
    /* A template is never started, so it needs no "stopped" glyph. */
    cell->has_glyph = state != GUEST_STATE_TEMPLATE || guest->task;

    const ModelObject *found =
        guest->task ? model_find_object(model, guest->base.node, OBJECT_TASK, guest->task)
                    : NULL;
    if (found && !model_object_is_stale(model, found, NULL)) {
        const ModelTask *task = (const ModelTask *)found;
        cell->glyph = GLYPH_TASK;
        cell->glyph_role = ROLE_ACCENT;
        if (task->progress >= 0)
            g_snprintf(cell->text, sizeof cell->text, "%.0f%%", task->progress);
        else
            task_format_as_guest_state(task, cell->text, sizeof cell->text);
    } else {
        g_strlcpy(cell->text, guest_state_name(state), sizeof cell->text);
    }
}

static void fill_state_cell(Cell *cell, const Model *model, const ModelObject *object)
{
    const ModelNode *node = (const ModelNode *)object;
    switch ((ObjectKind)object->kind) {
    case OBJECT_NODE:
        cell->has_glyph = true;
        cell->glyph = cell_node_status_glyph(node, &cell->glyph_role);
        cell_format_node_state(node, cell->text, sizeof cell->text);
        break;
    case OBJECT_GUEST:
        fill_guest_state_cell(cell, model, (const ModelGuest *)object);
        break;
    case OBJECT_TASK:
        cell->has_glyph = true;
        cell->glyph = cell_task_glyph((const ModelTask *)object, &cell->glyph_role);
        break;
    default:
        if (object->kind != OBJECT_EVENT && object->kind != OBJECT_ALARM &&
            !is_owning_node_connected(model, object)) {
            *cell = (Cell){"unknown", ROLE_DIM, true, GLYPH_UNKNOWN, ROLE_WARNING};
            break;
        }

        cell->role = cell_style_for_state_name(cell->text);
        cell->has_glyph = cell->role != ROLE_TEXT;
        cell->glyph = cell->role == ROLE_ERROR ? GLYPH_FAILED : GLYPH_ATTENTION;
        cell->glyph_role = cell->role;
    }
}

/* Shows "disk 47%", or nothing while all is well. */
static void fill_wait_cell(Cell *cell, const Model *model, const ModelGuest *guest)
{
    cell->role = ROLE_WARNING;
    if (!cell_guest_waits(model, guest)) {
        *cell->text = '\0';
        return;
    }

    const char *what = g_str_equal(guest->wait_for, "memory") ? "mem" : guest->wait_for;
    g_snprintf(cell->text, sizeof cell->text, "%s %.0f%%", what, (double)guest->wait);
}

static void fill_task_cell(Cell *cell, const char *field, const ModelTask *task)
{
    if (strcmp(field, "what") == 0)
        task_format_title(task, cell->text, sizeof cell->text);
    if (strcmp(field, "how") != 0)
        return;

    task_format_status(task, cell->text, sizeof cell->text);
    cell->has_glyph = true;
    cell->glyph = cell_task_glyph(task, &cell->glyph_role);
    cell->role = ROLE_TEXT;
}

/* Drops link-local addresses: every link has one, and it would hide the others. */
static void hide_link_local_addresses(Cell *cell)
{
    for (char *at;
         (at = strstr(cell->text, "fe80::")) && (at == cell->text || at[-1] == ' ');) {
        const char *rest = at + strcspn(at, " ");
        rest += *rest == ' ';
        memmove(at, rest, strlen(rest) + 1);
    }
    if (!*g_strchomp(cell->text))
        g_strlcpy(cell->text, "-", sizeof cell->text);
}

void cell_fill_from_field(Cell *cell, const Model *model, const ModelField *field,
                          const ModelObject *object)
{
    cell_clear(cell);
    model_field_format_value(model, field, object, cell->text, sizeof cell->text);
    if (field->storage == STORE_WORDS && strcmp(field->name, "addresses") == 0)
        hide_link_local_addresses(cell);
    if (!is_owning_node_connected(model, object) && is_live_metric_field(field, object))
        g_strlcpy(cell->text, "-", sizeof cell->text);

    if (object->kind == OBJECT_GUEST && strcmp(field->name, "wait") == 0)
        fill_wait_cell(cell, model, (const ModelGuest *)object);
    else if (object->kind == OBJECT_GUEST && model_field_is_number(field) &&
             field->meaning != MEANS_SINCE)
        cell->role = strcmp(cell->text, "-") == 0 ? ROLE_DIM : ROLE_TEXT; /* the common case */
    else if (text_is_any(field->name, "state", "severity"))
        fill_state_cell(cell, model, object);
    else if (strcmp(cell->text, "-") == 0)
        cell->role = ROLE_DIM;
    else if (text_is_any(field->name, "error", "trouble"))
        cell->role = ROLE_ERROR;
    else if (strcmp(field->name, "ha") == 0 && strcmp(cell->text, "protected") == 0)
        g_strlcpy(cell->text, "yes", sizeof cell->text);
    else if (strcmp(field->name, "ha") == 0)
        cell->role = strcmp(cell->text, "failed") == 0 ? ROLE_ERROR : ROLE_WARNING;
    else if (strcmp(field->name, "trend") == 0)
        cell->role = ROLE_ACCENT;
    else if (field->meaning == MEANS_SINCE &&
             text_is_any(field->name, "backup", "replica", "snapshot"))
        fill_backup_age_cell(cell, field, model_field_get_numeric_value(model, field, object));
    else if (field->meaning == MEANS_PERCENT &&
             (object->kind == OBJECT_NODE || strcmp(field->name, "full") == 0))
        cell->role =
            style_role_for_usage_percent(model_field_get_numeric_value(model, field, object));

    if (object->kind == OBJECT_TASK)
        fill_task_cell(cell, field->name, (const ModelTask *)object);
}
