/* core/state - state that persists between runs, as strings by key ("guests.columns"). An
 * unreadable file is reported in *problem (to be g_freed) and ignored. */
#pragma once

typedef struct State State;

State *ui_state_load(char **problem);
const char *ui_state_get(const State *state, const char *key);
void ui_state_set(State *state, const char *key, const char *value); /* NULL removes the key */
/* Writes only this key to the file, which other consoles may have changed. Ignores errors. */
void ui_state_set_and_save_entry(State *state, const char *key, const char *value);
/* Merges the changed keys into the file. Returns NULL, or an error message to be g_freed. */
char *ui_state_save_changes(State *state);
void ui_state_free(State *state);
