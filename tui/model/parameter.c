#include "tui/model/parameter.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/base/text_file.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ssh_key.h"
#include "backend/wire/values/url.h"
#include "backend/wire/values/user_data.h"
#include "backend/wire/values/variables.h"

#include <glob.h>
#include <string.h>
#include <sys/stat.h>

enum { FILES_MAX = 200, FILE_BYTES_MAX = 2 * WIRE_STRING_MAX /* room for UTF-16 */ };

/* ---- command arguments ---- */

/* Appends a parameter as command-line arguments. With `assigns`, each value of a list is a
 * separate argument. */
static void append_parameter_to_argv(GPtrArray *words, const WireParameter *row,
                                     const char *text, bool assigns)
{
    g_autofree char *option = g_strdelimit(g_strdup(row->name), "_", '-');
    if (row->required)
        g_ptr_array_add(words, g_strdup(text));
    else if (!assigns && row->type == WIRE_TYPE_BOOLEAN)
        text_array_add_printf(words, "--%s%s", option, strcmp(text, "yes") == 0 ? "" : "=no");
    else if (!assigns || row->type != WIRE_TYPE_STRINGS || !*text)
        text_array_add_printf(words, "%s%s=%s", assigns ? "" : "--", option, text);
    else
        SPLIT_EACH (value, text, ",")
            if (*value)
                text_array_add_printf(words, "%s=%s", option, value);
}

/* The values are secret, and then come from the environment. A file's path stays whole. */
static void append_variable_names(GPtrArray *words, const WireParameter *row,
                                  const json_t *items, bool assigns)
{
    JSON_EACH (item, items) {
        const char *text = json_string_value(item);
        g_autofree char *name = g_strndup(text, strcspn(text, "="));
        append_parameter_to_argv(words, row, name, assigns);
    }
}

GPtrArray *parameters_to_cli_argv(const WireParameter *rows, const json_t *params, bool assigns)
{
    GPtrArray *words = g_ptr_array_new_with_free_func(g_free);
    for (int needed = 1; needed >= 0; needed--)
        for (const WireParameter *row = rows; row->name; row++) {
            g_autofree char *text =
                wire_parameter_to_text(row, json_object_get(params, row->name));
            if (!text || row->required != (needed == 1))
                continue;

            if (row->syntax == WIRE_SYNTAX_VARIABLES)
                append_variable_names(words, row, json_object_get(params, row->name), assigns);
            else
                append_parameter_to_argv(words, row, row->secret ? PARAMETER_ASK : text,
                                         assigns);
        }
    return words;
}

char *parameters_to_cli_command(const char *command, const WireParameter *rows,
                                const json_t *params, bool assigns)
{
    static const char plain[] = G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_=./:,@+";
    g_autoptr(GPtrArray) words = parameters_to_cli_argv(rows, params, assigns);

    GString *line = g_string_new(command);
    PTR_EACH (const char, word, words) {
        g_autofree char *quoted = g_shell_quote(word);
        g_string_append_printf(line, " %s",
                               *word && !word[strspn(word, plain)] ? word : quoted);
    }
    return g_string_free(line, FALSE);
}

bool parameter_name_in_list(const char *name, const char *list)
{
    if (!name || !list || !strstr(list, name)) /* fast path, without allocation */
        return false;
    g_auto(GStrv) names = g_strsplit(list, " ", -1);
    return g_strv_contains((const char *const *)names, name);
}

void parameter_add_choice(json_t *offers, const char *parameter, const char *word)
{
    if (!json_object_get(offers, parameter))
        json_object_set_new(offers, parameter, json_array());
    wire_array_add(json_object_get(offers, parameter), word);
}

/* ---- files on this machine ---- */

static bool is_path(const char *word)
{
    return *word == '/' || g_str_has_prefix(word, "./") || g_str_has_prefix(word, "~/");
}

static char *expand_home(const char *path)
{
    return *path == '~' ? g_strconcat(g_get_home_dir(), path + 1, NULL) : g_strdup(path);
}

/* Whether a value names a file, as opposed to being the content itself. */
static bool names_file(const WireParameter *row, const char *word)
{
    if (is_path(word) || g_str_equal(word, TEXT_FILE_STDIN))
        return true;
    if (g_file_test(word, G_FILE_TEST_EXISTS))
        return true;

    /* No SSH key and no user data looks like this, so the file is missing. */
    return row->syntax != WIRE_SYNTAX_PLAIN &&
           g_regex_match_simple("^[\\w./@+-]+$", word, 0, 0);
}

static bool is_stream(const char *path)
{
    struct stat status;
    if (g_str_equal(path, TEXT_FILE_STDIN))
        return true;
    if (stat(path, &status) < 0)
        return false;
    return !S_ISREG(status.st_mode) && !S_ISDIR(status.st_mode);
}

static char *read_file(const char *word, bool allows_streams, GError **error)
{
    g_autofree char *path = expand_home(word);
    if (!allows_streams && is_stream(path))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "a form cannot wait for %s: give a regular file",
                              text_file_display_name(word));

    char *text = text_file_read(path, FILE_BYTES_MAX, error);
    if (!text)
        return wire_fail_prefix_null(error, "on this machine: ");
    return text;
}

static gboolean add_user_data(json_t *items, const char *name, const char *text, GError **error)
{
    /* The agent checks this too, but a wrong file should not leave this machine. */
    if (!user_data_check_format(text, error))
        return wire_fail_prefix(error, "%s, line 1: ", name);

    wire_array_add(items, text);
    return TRUE;
}

static gboolean add_lines(json_t *items, const WireParameter *row, const char *name,
                          const char *text, GError **error)
{
    if (ssh_keys_contain_private(text))
        return wire_fail(error, WIRE_ERROR_PARAMS, "%s " SSH_KEY_PRIVATE_REFUSAL, name);

    const size_t before = json_array_size(items);
    g_auto(GStrv) lines = row->syntax == WIRE_SYNTAX_SSH_KEYS
                              ? ssh_keys_split(text)
                              : g_strsplit_set(text, "\r\n", -1);
    for (char **line = lines; *line; line++)
        if (*g_strstrip(*line) && **line != '#')
            wire_array_add(items, *line);

    if (json_array_size(items) == before)
        return wire_fail(error, WIRE_ERROR_PARAMS, "%s holds no key", name);
    return TRUE;
}

static gboolean add_literal(json_t *items, const WireParameter *row, const char *text,
                            GError **error)
{
    if (row->syntax != WIRE_SYNTAX_USER_DATA && ssh_keys_contain_private(text))
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "the text was not sent: it " SSH_KEY_PRIVATE_REFUSAL);

    g_autofree char *url = url_normalize(text);
    wire_array_add(items, url_is_http(url) ? url : text);
    return TRUE;
}

/* As in Docker, a bare NAME has its value from this process's environment. */
static gboolean add_variable(json_t *items, const char *text, GError **error)
{
    const char *value = strchr(text, '=') ? variables_get_value(text) : g_getenv(text);
    if (!value)
        return wire_fail(error, WIRE_ERROR_PARAMS,
                         "'%s' has no value, and is not in your environment: write NAME=VALUE",
                         text);

    g_autofree char *variable =
        g_strdup_printf("%.*s=%s", (int)strcspn(text, "="), text, value);
    if (!g_utf8_validate(variable, -1, NULL))
        return wire_fail(error, WIRE_ERROR_PARAMS, "the value of %s is not UTF-8", text);

    variables_set(items, variable);
    return TRUE;
}

/* A file does not say whether it is for Compose or for `docker run`, which takes each line as
 * it is. */
static void warn_of_ambiguous_values(GString *warning, const char *text,
                                     const json_t *variables)
{
    g_autoptr(json_t) literals = json_array();
    g_auto(GStrv) lines = g_strsplit_set(text, "\r\n", -1);
    for (char **line = lines; *line; line++)
        variables_set(literals, g_strchug(*line));

    g_autoptr(GString) names = g_string_new(NULL);
    JSON_EACH (item, variables) {
        const char *variable = json_string_value(item);
        const char *literal = variables_find(literals, variable);
        if (literal && !g_str_equal(literal, variable))
            text_append_item(names, ", ", "%.*s", (int)strcspn(variable, "="), variable);
    }
    if (names->len)
        text_append_item(warning, " ",
                         "%s lost quotes, blanks or a # comment, as in Compose. To keep them, "
                         "as 'docker run' does, quote the whole value.",
                         names->str);
}

static gboolean add_variables_file(json_t *items, const char *path, bool allows_streams,
                                   GString *warning, GError **error)
{
    g_autofree char *text = read_file(path, allows_streams, error);
    if (!text)
        return FALSE;

    g_autoptr(json_t) variables = variables_parse_file(text, error);
    if (!variables)
        return wire_fail_prefix(error, "%s, ", text_file_display_name(path));

    warn_of_ambiguous_values(warning, text, variables);
    JSON_EACH (variable, variables)
        if (!add_variable(items, json_string_value(variable), error))
            return wire_fail_prefix(error, "%s: ", text_file_display_name(path));
    return TRUE;
}

static gboolean add_literal_or_file(json_t *items, const WireParameter *row, const char *word,
                                    bool allows_streams, GString *warning, GError **error)
{
    if (row->syntax == WIRE_SYNTAX_VARIABLES && row->names == WIRE_NAMES_FILE)
        return add_variables_file(items, word, allows_streams, warning, error);
    if (row->syntax == WIRE_SYNTAX_VARIABLES)
        return add_variable(items, word, error);
    if (!names_file(row, word))
        return add_literal(items, row, word, error);

    g_autofree char *text = read_file(word, allows_streams, error);
    if (!text)
        return FALSE;

    const char *name = text_file_display_name(word);
    if (!*text)
        return wire_fail(error, WIRE_ERROR_PARAMS, "%s is empty", name);
    if (row->syntax == WIRE_SYNTAX_USER_DATA)
        return add_user_data(items, name, text, error);
    return add_lines(items, row, name, text, error);
}

static json_t *join_lines(const json_t *lines)
{
    g_autoptr(GString) text = g_string_new(NULL);
    JSON_EACH (line, lines)
        g_string_append_printf(text, "%s%s", EACH_INDEX(line) ? "\n" : "",
                               json_string_value(line));
    return wire_json_string_new(text->str);
}

static gboolean expand_values(const WireParameter *rows, json_t *params, bool allows_streams,
                              GString *warning, GError **error)
{
    for (const WireParameter *row = rows; row && row->name; row++) {
        json_t *value = json_object_get(params, row->name);
        const bool expands =
            row->names == WIRE_NAMES_FILE || row->syntax == WIRE_SYNTAX_VARIABLES;
        if (!expands || !value || json_is_object(value))
            continue;
        g_autoptr(json_t) words =
            json_is_array(value) ? json_incref(value) : json_pack("[O]", value);
        g_autoptr(json_t) lines = json_array();
        g_autoptr(GError) cause = NULL;
        JSON_EACH (word, words)
            if (!add_literal_or_file(lines, row, json_string_value(word), allows_streams,
                                     warning, &cause))
                return wire_fail_field(error, WIRE_ERROR_PARAMS, row->name, "%s",
                                       cause->message);

        json_object_set_new(params, row->name,
                            json_is_array(value) ? json_incref(lines) : join_lines(lines));
    }
    return TRUE;
}

gboolean parameter_expand_file_values(const WireParameter *rows, json_t *params, GError **error)
{
    g_autoptr(GString) unused = g_string_new(NULL);
    return expand_values(rows, params, false, unused, error);
}

char *parameter_find_file_warning(const WireParameter *rows, const json_t *params)
{
    g_autoptr(json_t) copy = json_deep_copy(params);
    GString *warning = g_string_new(NULL);
    (void)expand_values(rows, copy, false, warning, NULL);
    return g_string_free(warning, warning->len == 0);
}

gboolean parameter_expand_files_and_pipes(const WireParameter *rows, json_t *params,
                                          GString *warning, GError **error)
{
    return expand_values(rows, params, true, warning, error);
}

json_t *parameter_complete_path(const char *typed)
{
    json_t *paths = json_array();
    glob_t found = {0};
    g_autofree char *wanted = *typed ? g_strconcat(typed, "*", NULL) : g_strdup("~/.ssh/*.pub");
    g_autofree char *pattern = expand_home(wanted);
    size_t home = *wanted == '~' ? strlen(g_get_home_dir()) : 0;

    if (is_path(wanted) && glob(pattern, GLOB_MARK, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc && i < FILES_MAX; i++)
            wire_array_add_printf(paths, "%s%s", home ? "~" : "", found.gl_pathv[i] + home);
    globfree(&found);
    return paths;
}

bool parameters_give_guest_no_login(const WireParameter *rows, const json_t *params)
{
    if (g_str_has_prefix(wire_get_string(params, "template", ""), "docker://"))
        return false; /* an application needs none */

    return wire_parameters_find(rows, "sshkeys") &&
           (json_object_get(params, "image") || json_object_get(params, "template")) &&
           !json_object_get(params, "sshkeys") && !json_object_get(params, "password");
}

static void add_if_public_key_file(json_t *paths, const char *path)
{
    if (g_str_has_suffix(path, "-cert.pub") || strchr(path, ','))
        return;

    g_autofree char *text = read_file(path, false, NULL);
    if (!text || ssh_keys_contain_private(text))
        return;

    g_auto(GStrv) lines = ssh_keys_split(text);
    for (char **line = lines; *line; line++) {
        if (!ssh_key_is_comment(*line) && ssh_key_is_present(*line)) {
            wire_array_add(paths, path);
            return;
        }
    }
}

json_t *parameter_list_public_key_files(void)
{
    g_autoptr(json_t) files = parameter_complete_path("");
    json_t *paths = json_array();
    JSON_EACH (file, files)
        add_if_public_key_file(paths, json_string_value(file));

    if (json_array_size(paths) == 0 || g_getenv("SSH_CONNECTION"))
        add_if_public_key_file(paths, "~/.ssh/authorized_keys");
    return paths;
}
