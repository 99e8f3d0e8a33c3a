/* Opens the user's config.yaml in their editor from the console's settings, and applies it when
 * the editor exits. An invalid file changes nothing in the running console, but the next
 * `gantry` would refuse to start with it, so the console reports where the error is. */
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "tui/app/console_private.h"
#include "tui/app/setup.h"
#include "tui/app/shared_settings.h"
#include "tui/screen/edit.h"

static const char first_text[] =
    "# Your settings for this console; see gantry-config(5). For example:\n"
    "#keys:\n"
    "#  palette: [\":\", Ctrl-P]\n"
    "#commands:\n"
    "#  - name: Ping\n"
    "#    key: Alt-p\n"
    "#    command: [ping, -c, \"3\", \"{name}\"]\n"
    "#    applies: guest\n";

static bool create_default_config(const char *path, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(path);
    if (g_mkdir_with_parents(directory, 0700) == 0)
        return io_write_path(path, first_text, -1, 0600, error);
    return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create %s", directory);
}

/* Edits the file in place, not a copy, because for many users it is a link. */
static bool open_config_file_in_editor(Console *console, const char *path, GError **error)
{
    if (!g_file_test(path, G_FILE_TEST_EXISTS) && !create_default_config(path, error))
        return false;
    screen_suspend(console->screen);
    bool edited = edit_file(path, error);
    screen_resume(console->screen);
    return edited;
}

/* Applies the new settings. Command-line options are kept, and so are the clusters, which are
 * already connected. */
static void apply_personal_settings(Console *console, ConsoleSetup *setup)
{
    const ConsoleOptions *loaded = console_setup_get_options(setup);
    ConsoleOptions options = *console->options;
    options.bindings = loaded->bindings;
    options.binding_count = loaded->binding_count;
    options.commands = loaded->commands;
    options.own = loaded->own;
    options.skin = loaded->skin;
    options.charts = loaded->charts;
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++)
        options.columns[kind] = loaded->columns[kind];

    console->priv->edited_options = options;
    console->options = &console->priv->edited_options;
    console_setup_free(console->priv->edited);
    console->priv->edited = setup;

    shared_settings_apply_to_console(console);
}

/* Loads the settings, and checks that their keys can be bound. */
static ConsoleSetup *load_valid_settings(GError **error)
{
    static const char *const no_words[] = {NULL};
    g_autoptr(ConsoleSetup) setup = console_setup_load(no_words, error);
    if (!setup)
        return NULL;

    const ConsoleOptions *loaded = console_setup_get_options(setup);
    g_autoptr(ActionKeyBindings) keys =
        action_key_bindings_new(loaded->bindings, loaded->binding_count, error);
    if (!keys)
        return NULL;
    return g_steal_pointer(&setup);
}

void console_edit_settings(Console *console)
{
    g_autofree char *path =
        g_build_filename(g_get_user_config_dir(), "gantry", "config.yaml", NULL);
    g_autoptr(GError) error = NULL;
    if (!open_config_file_in_editor(console, path, &error)) {
        console_notify(console, ROLE_ERROR, "%s", error->message);
        return;
    }

    ConsoleSetup *setup = load_valid_settings(&error);
    if (!setup) {
        console_notify(console, ROLE_ERROR,
                       "Settings not applied; correct this error first: %s", error->message);
        return;
    }

    apply_personal_settings(console, setup);
    console_notify(console, ROLE_TEXT, "Your settings are applied");
    console_show_warnings(console, console_setup_get_options(setup)->warnings);
}
