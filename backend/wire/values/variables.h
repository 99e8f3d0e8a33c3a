/* values/variables - lists of environment variables: JSON arrays of "NAME=VALUE". Pure.
 *
 * Values are secrets, so no error quotes one, nor a text that may be a part of one. */
#pragma once

#include <glib.h>
#include <jansson.h>

/* In these three, `name` ends at its first '=', so a whole variable may be passed. */
gboolean variables_name_is_valid(const char *name);
/* Returns the borrowed "NAME=VALUE", or NULL. list may be NULL. */
const char *variables_find(const json_t *list, const char *name);
gboolean variables_remove(json_t *list, const char *name);

/* Returns what follows the first '=', or "". */
const char *variables_get_value(const char *variable);

/* These replace a variable of the same name in its place, or else append. more may be NULL. */
void variables_set(json_t *list, const char *variable);
void variables_merge(json_t *list, const json_t *more);

/* Fails with WIRE_ERROR_PARAMS for that field unless each item is NAME=VALUE. */
gboolean variables_check(const json_t *list, const char *field, GError **error);

/* Parses UTF-8 text like an env_file of Docker Compose, with comments, quotes and `export`, but
 * expands no $NAME. Returns a new list, in which a line without a value is a bare "NAME". Fails
 * with WIRE_ERROR_PARAMS, naming the line. */
json_t *variables_parse_file(const char *text, GError **error);
