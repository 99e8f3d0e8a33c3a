#include "backend/guest/lxc/template/init_script.h"

#include "backend/base/text.h"
#include "backend/guest/lxc/oci.h"
#include "backend/guest/spec/application.h"
#include "backend/wire/message.h"
#include "backend/wire/values/variables.h"

#include <string.h>

#define SCRIPT       "sbin/init"
#define ORIGINAL     ".gantry/init.original"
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
        for (char **word = words; *word && strchr(*word, '=') && variables_name_is_valid(*word);
             word++)
            g_strv_builder_add(all, *word);
    }
    return g_strv_builder_end(all);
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

static gboolean is_edited(const LxcRootfs *root, const GuestSpec *spec)
{
    if (guest_is_application(spec)) {
        g_autofree char *original = lxc_rootfs_read_file(root, ORIGINAL, NULL);
        g_autofree char *script = lxc_rootfs_read_file(root, SCRIPT, NULL);
        return original && *original && g_strcmp0(original, script) != 0;
    }

    /* Release 0.3.0 kept no copy, but wrote the script between these two files. */
    const gint64 written = lxc_rootfs_get_mtime(root, SCRIPT);
    return written < lxc_rootfs_get_mtime(root, LXC_OCI_BUSYBOX) ||
           written > lxc_rootfs_get_mtime(root, WRITTEN_NEXT);
}

void lxc_init_script_convert(const LxcRootfs *root, WireStrings image_env, GuestSpec *spec,
                             const Job *job)
{
    if (!is_edited(root, spec))
        return;

    json_t *env = guest_spec_own_json_ref(spec, json_array());
    STRINGS_EACH (variable, spec->env)
        wire_array_add(env, variable);

    g_autoptr(json_t) variables = read_variables(root);
    g_autoptr(GString) kept = g_string_new(NULL);
    g_autoptr(GString) replaced = g_string_new(NULL);
    JSON_MEMBERS (name, variable, variables) {
        const char *winner = variables_find(spec->env.items, name);
        if (!winner)
            winner = variables_find(image_env.items, name);

        if (!winner) {
            json_array_append(env, variable);
            text_append_item(kept, ", ", "%s", name);
        } else if (!g_str_equal(winner, json_string_value(variable))) {
            text_append_item(replaced, ", ", "%s", name);
        }
    }

    if (kept->len)
        GUEST_SET(spec, env, wire_strings_from_json(env));
    job_warn(job,
             "the edited /sbin/init of %s is no longer used after the update. Variables that "
             "become settings: %s. Variables that get another value: %s. Repeat any other "
             "edit with 'gantry guest set'",
             spec->name, kept->len ? kept->str : "none",
             replaced->len ? replaced->str : "none");
}
