/* Finds the rows of the action table by name and by key, and says what kind of action one is.
 */
#include "tui/app/action/action.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/namesakes.h"
#include "tui/model/parameter.h"

#include <string.h>

static const Action *table;
static guint table_rows;

void action_table_init(const Action *rows, guint count)
{
    table = rows;
    table_rows = count;
}

const Action *actions(void)
{
    g_assert(table);
    return table;
}

guint action_count(void)
{
    g_assert(table);
    return table_rows;
}

/* Names that users' key bindings may have, and the actions that they stand for. */
static const struct {
    const char *name, *action;
    unsigned where; /* its keys work there, besides the action's own; 0: they replace those */
} former_names[] = {
    {"view.alarms", "view.problems"},
    {"view.events", "view.timeline"},
    {"view.audit", "view.timeline", IN_ANY},
    {"dashboard.guests", "view.guests", IN_DASHBOARD},
    {"dashboard.nodes", "view.nodes", IN_DASHBOARD},
    {"dashboard.tasks", "view.tasks", IN_DASHBOARD},
    {"tab.tasks", "tab.history", ON_GUEST | ON_NODE},
    {"tab.details", "tab.hardware", ON_GUEST},
};

const Action *action_find(const char *name)
{
    static GHashTable *by_name; /* cached: every frame looks up the actions that it shows */
    if (!by_name) {
        by_name = g_hash_table_new(g_str_hash, g_str_equal);
        for (guint i = action_count(); i-- > 0;)
            g_hash_table_insert(by_name, (gpointer)(gintptr)table[i].name,
                                (gpointer)(gintptr)&table[i]);
        for (size_t i = 0; i < G_N_ELEMENTS(former_names); i++)
            g_hash_table_insert(by_name, (gpointer)(gintptr)former_names[i].name,
                                g_hash_table_lookup(by_name, former_names[i].action));
    }
    return g_hash_table_lookup(by_name, name);
}

bool action_operates_on_objects(const Action *action)
{
    return action->command == DO_NONE || action->command == DO_RUN ||
           action->command == DO_MOVE || action->command == DO_FORM;
}

bool action_is_dangerous(const Action *action)
{
    return action->danger != DANGER_NONE || action->needs & RUN_TAKES ||
           action_needs_typed_name(action, NULL);
}

const char *action_data_loss_warning(const Action *action, const json_t *params)
{
    const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
    if (!method || json_is_true(json_object_get(params, "preview")))
        return NULL;

    return namesakes_find_loss(method, params);
}

/* Returns whether the user must type a name to confirm. Multi-step commands show a plan and ask
 * for confirmation themselves, and a list of names is entered in a form field instead. */
bool action_needs_typed_name(const Action *action, const json_t *params)
{
    const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
    const WireParameter *confirm = method ? wire_parameter_find(method, "confirm") : NULL;
    if (action_runs_subcommand(action))
        return strstr(action->params, "{confirm}") != NULL;
    return action->danger == DANGER_NAME || action_data_loss_warning(action, params) ||
           (confirm && confirm->type == WIRE_TYPE_STRING);
}

bool action_needs_confirmation(const Action *action, bool after_form)
{
    return !action_runs_subcommand(action) &&
           (action->danger == DANGER_ASK || (action->needs & RUN_TAKES && !after_form));
}

bool action_has_form(const Action *action)
{
    return action->command == DO_FORM || action->form;
}

bool action_runs_subcommand(const Action *action)
{
    return action->command == DO_RUN && action->params;
}

bool action_accepts_many_guests(const Action *action)
{
    return action->where & ON_GUEST && !(action->needs & RUN_ON_ONE) &&
           action_operates_on_objects(action) && action->command != DO_RUN &&
           g_strcmp0(action->field, "name") != 0;
}

char *action_command_name(const Action *action)
{
    const WireMethod *method = wire_method_find(action->method);
    return method->words
               ? g_strdup(method->words)
               : g_strdelimit(g_strdelimit(g_strdup(method->name), "_", '-'), ".", ' ');
}

json_t *action_copy_accepted_params(const Action *action, const json_t *params)
{
    json_t *taken = json_object();
    for (const WireParameter *row = wire_method_find(action->method)->parameters;
         row && row->name; row++)
        (void)json_object_set(taken, row->name, json_object_get(params, row->name));
    return taken;
}

/* Adds the typed value to params. Tags are changes: "web -test" adds web and removes test. */
void action_add_input_to_params(const Action *action, const char *typed, json_t *params)
{
    if (strcmp(action->field, "tags") != 0) {
        wire_set_string(params, action->field, typed);
        return;
    }

    g_auto(GStrv) words = g_strsplit_set(typed, " ,", -1);
    for (char **word = words; *word; word++) {
        const char *tag = *word + (**word == '-' || **word == '+');
        if (*tag)
            parameter_add_choice(params, **word == '-' ? "remove_tags" : "add_tags", tag);
    }
}

char *action_title(const Action *action)
{
    return g_strdup_printf("%c%s", g_ascii_toupper(*action->label), action->label + 1);
}

char *action_button_label(const Action *action)
{
    char *word = action->button ? g_strdup(action->button) : action_title(action);
    if (!action->button)
        word[strcspn(word, " ,")] = '\0';
    return word;
}

bool action_opens_object(const Action *action)
{
    return action->command == DO_OPEN || action->command == DO_CONSOLE ||
           action->command == DO_SHELL || action->command == DO_DEFINITION ||
           action->command == DO_SYSLOG || action->command == DO_UNSAVED;
}

struct ActionKeyBindings {
    Key former[G_N_ELEMENTS(former_names)][ACTION_KEYS_MAX];
    Key keys[][ACTION_KEYS_MAX]; /* for each row, and for the one that ends the table */
};

/* Returns the keys that a binding of this name replaces. The name must be known. */
static Key *find_bound_keys(ActionKeyBindings *keys, const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(former_names); i++)
        if (former_names[i].where && g_str_equal(former_names[i].name, name))
            return keys->former[i];
    return keys->keys[action_find(name) - table];
}

static bool has_key(const Key *keys, Key key)
{
    for (int i = 0; i < ACTION_KEYS_MAX && keys[i]; i++)
        if (keys[i] == key)
            return true;
    return false;
}

static bool parse_key_bindings(const char *text, Key *keys, GError **error)
{
    int count = 0;
    memset(keys, 0, ACTION_KEYS_MAX * sizeof *keys);

    SPLIT_EACH (word, text, " ") {
        if (!*word)
            continue;
        if (count == ACTION_KEYS_MAX)
            return wire_fail(error, WIRE_ERROR_CONFIG,
                             "too many key bindings for one action: %s", word);
        if (!key_parse_keystroke_name(word, &keys[count++]))
            return wire_fail(error, WIRE_ERROR_CONFIG,
                             "invalid key %s: use g, G, F5, Ctrl-P, Alt-x, Enter, PgDn ...",
                             word);
    }
    return true;
}

ActionKeyBindings *action_key_bindings_new(const ActionBinding *bindings, guint count,
                                           GError **error)
{
    g_autoptr(ActionKeyBindings) keys =
        g_malloc0(sizeof *keys + (action_count() + 1) * sizeof *keys->keys);
    for (guint i = 0; i < action_count(); i++)
        if (!parse_key_bindings(table[i].keys, keys->keys[i], error))
            return NULL;

    for (guint i = 0; i < count; i++) {
        const Action *action = action_find(bindings[i].action);
        if (!action)
            return wire_fail_null(error, WIRE_ERROR_CONFIG,
                                  "cannot bind a key to unknown action %s", bindings[i].action);
        if (action->danger == DANGER_NAME && bindings[i].keys && *bindings[i].keys)
            return wire_fail_null(error, WIRE_ERROR_CONFIG,
                                  "%s is destructive and cannot be bound to a key",
                                  action->name);

        Key *bound = find_bound_keys(keys, bindings[i].action);
        if (!parse_key_bindings(bindings[i].keys, bound, error))
            return NULL;
    }

    return g_steal_pointer(&keys);
}

void action_key_bindings_free(ActionKeyBindings *keys)
{
    g_free(keys);
}

const Action *action_for_key(const ActionKeyBindings *keys, Key key, unsigned where)
{
    for (size_t i = 0; i < G_N_ELEMENTS(former_names); i++)
        if ((former_names[i].where & where) && has_key(keys->former[i], key))
            return action_find(former_names[i].action);

    for (guint i = 0; i < action_count(); i++)
        if ((table[i].where & where) && has_key(keys->keys[i], key))
            return &table[i];
    return NULL;
}

const char *action_key_text(const ActionKeyBindings *keys, const Action *action, char *buffer,
                            size_t size)
{
    Key key = keys->keys[action - table][0];
    if (key)
        return key_format_keystroke_name(key, buffer, size);
    *buffer = '\0';
    return buffer;
}
