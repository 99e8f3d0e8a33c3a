#include "backend/guest/lxc/template/init_script.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <string.h>

#define SCRIPT       "sbin/init"
#define WRITTEN_NEXT ".gantry/dhcp"

enum { SCRIPT_MAX = 64 << 10 };

/* Returns the variables in the script's commands `set --` and `export`, which may span lines.
 */
static GStrv read_words(const char *script)
{
    g_autoptr(GRegex) command =
        g_regex_new("^(?:set --|export )((?:'[^']*+'|\"(?:\\\\.|[^\"])*+\"|\\\\.|[^\\n])*+)",
                    G_REGEX_MULTILINE | G_REGEX_DOTALL, 0, NULL);
    g_autoptr(GStrvBuilder) all = g_strv_builder_new();
    g_autoptr(GMatchInfo) match = NULL;

    for (g_regex_match(command, script, 0, &match); g_match_info_matches(match);
         g_match_info_next(match, NULL)) {
        g_autofree char *text = g_match_info_fetch(match, 1);
        g_auto(GStrv) words = NULL;
        if (!g_shell_parse_argv(text, NULL, &words, NULL))
            continue;

        /* The variables end where the program begins. */
        for (char **word = words; *word && g_regex_match_simple("^\\w+=", *word, 0, 0); word++)
            g_strv_builder_add(all, *word);
    }
    return g_strv_builder_end(all);
}

static const char *find_variable(WireStrings variables, const char *name)
{
    STRINGS_EACH (variable, variables)
        if (g_str_has_prefix(variable, name) && variable[strlen(name)] == '=')
            return variable;
    return NULL;
}

/* Returns NAME=VALUE by name, as a new object. The last of a name counts. */
static json_t *read_variables(const LxcRootfs *root)
{
    json_t *variables = json_object();
    g_autofree char *script = lxc_rootfs_read_file(root, SCRIPT, NULL);
    if (!script || strlen(script) > SCRIPT_MAX || !g_utf8_validate(script, -1, NULL))
        return variables;

    g_auto(GStrv) words = read_words(script);
    for (char **word = words; *word; word++) {
        g_autofree char *name = g_strndup(*word, strcspn(*word, "="));
        if (!text_is_any(name, "HOME", "PATH", "TERM")) /* umoci has added these */
            wire_set_string(variables, name, *word);
    }
    return variables;
}

void lxc_init_script_convert(const LxcRootfs *root, WireStrings image_env, GuestSpec *spec,
                             const Job *job)
{
    if (lxc_rootfs_get_mtime(root, SCRIPT) <= lxc_rootfs_get_mtime(root, WRITTEN_NEXT))
        return;

    json_t *env = guest_spec_own_json_ref(spec, json_array());
    STRINGS_EACH (variable, spec->env)
        wire_array_add(env, variable);

    g_autoptr(json_t) variables = read_variables(root);
    g_autoptr(GString) kept = g_string_new(NULL);
    g_autoptr(GString) replaced = g_string_new(NULL);
    JSON_MEMBERS (name, variable, variables) {
        if (find_variable(spec->env, name))
            continue;

        const char *in_image = find_variable(image_env, name);
        if (!in_image) {
            json_array_append(env, variable);
            text_append_item(kept, ", ", "%s", name);
        } else if (!g_str_equal(in_image, json_string_value(variable))) {
            text_append_item(replaced, ", ", "%s", name);
        }
    }

    if (kept->len)
        GUEST_SET(spec, env, wire_strings_from_json(env));
    job_warn(
        job,
        "the edited /sbin/init of %s is no longer used after the update. Variables that "
        "become settings: %s. Variables that get the new image's value: %s. Repeat any other "
        "edit with 'gantry guest set'",
        spec->name, kept->len ? kept->str : "none", replaced->len ? replaced->str : "none");
}
