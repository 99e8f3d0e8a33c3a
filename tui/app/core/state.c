#include "tui/app/core/state.h"

#include "backend/base/io.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <glib/gstdio.h>
#include <jansson.h>

enum { SIZE_MAX_STATE = 256 * 1024 };

struct State {
    json_t *values;
    char *path;
    json_t *changes; /* the keys that are not saved yet; null stands for a removed key */
};

State *ui_state_load(char **problem)
{
    State *state = g_new0(State, 1);
    state->path = g_build_filename(g_get_user_state_dir(), "gantry", "state.json", NULL);
    state->changes = json_object();

    GStatBuf info;
    if (g_stat(state->path, &info) == 0) {
        if (info.st_size <= SIZE_MAX_STATE && S_ISREG(info.st_mode))
            state->values = json_load_file(state->path, 0, NULL);
        if (!json_is_object(state->values)) {
            *problem = g_strdup_printf("%s can't be read and is ignored", state->path);
            wire_json_unref_and_set(&state->values, NULL);
        }
    }

    if (!state->values)
        state->values = json_object();
    return state;
}

const char *ui_state_get(const State *state, const char *key)
{
    return json_string_value(json_object_get(state->values, key));
}

static void set_or_delete_state_key(State *state, const char *key, const char *value)
{
    if (value)
        json_object_set_new(state->values, key, json_string(value));
    else
        json_object_del(state->values, key);
}

void ui_state_set(State *state, const char *key, const char *value)
{
    if (g_strcmp0(ui_state_get(state, key), value) == 0)
        return;
    set_or_delete_state_key(state, key, value);
    json_object_set_new(state->changes, key, value ? json_string(value) : json_null());
}

static char *write_file(const State *state)
{
    g_autofree char *directory = g_path_get_dirname(state->path);
    if (g_mkdir_with_parents(directory, 0700) != 0)
        return g_strdup_printf("%s: %s", directory, g_strerror(errno));

    g_autofree char *text = json_dumps(state->values, JSON_INDENT(2) | JSON_SORT_KEYS);
    g_autoptr(GError) error = NULL;
    gboolean written = io_replace_path(state->path, text, -1, 0644, &error);
    return written ? NULL : g_strdup(error->message);
}

char *ui_state_save_changes(State *state)
{
    if (json_object_size(state->changes) == 0)
        return NULL;

    g_autofree char *unreadable = NULL;
    State *stored = ui_state_load(&unreadable);
    JSON_MEMBERS (key, value, state->changes)
        set_or_delete_state_key(stored, key, json_string_value(value));

    char *problem = write_file(unreadable ? state : stored);
    ui_state_free(stored);
    if (!problem)
        json_object_clear(state->changes);
    return problem;
}

void ui_state_set_and_save_entry(State *state, const char *key, const char *value)
{
    g_autofree char *problem = NULL;
    State *stored = ui_state_load(&problem);
    ui_state_set(stored, key, value);
    g_free(problem ? NULL : ui_state_save_changes(stored));
    ui_state_free(stored);
    json_object_set_new(state->values, key, json_string(value));
}

void ui_state_free(State *state)
{
    if (!state)
        return;
    json_decref(state->values);
    json_decref(state->changes);
    g_free(state->path);
    g_free(state);
}
