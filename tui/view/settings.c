/* This console's appearance and configuration. Enter changes a setting: keys and commands in
 * the user's editor, the others directly. */
#include "tui/app/menus.h"
#include "tui/app/shared_settings.h"
#include "tui/view/list_view.h"

/* A row of the settings page. Enter runs `action`, or edits the columns of `view`. */
typedef struct {
    const char *label, *action, *view;
    ObjectKind kind; /* object kind that `view` lists, if `view` is set */
} Setting;

static const Setting settings[] = {
    {"Colours", "skin", NULL, 0},
    {"Charts", "charts", NULL, 0},
    {"Mouse", "mouse", NULL, 0},
    {"Columns of guests", NULL, "guests", OBJECT_GUEST},
    {"Columns of storages", NULL, "storage", OBJECT_STORAGE},
    {"Columns of tasks", NULL, "tasks", OBJECT_TASK},
    {"Keys and commands", "own", NULL, 0},
};

static char *format_setting_value(const Console *console, const Setting *setting)
{
    if (setting->view) {
        const char *columns = console_get_table_setting(console, setting->kind, "columns");
        return g_strdup(columns ? columns : "default");
    }
    if (g_str_equal(setting->action, "skin"))
        return g_strdup(console->skin);
    if (g_str_equal(setting->action, "charts"))
        return g_strdup(chart_style_name(console->charts));
    if (g_str_equal(setting->action, "mouse"))
        return g_strdup(console->mouse ? "on" : "off");
    return g_strdup_printf("%u keys of your own, in your config.yaml",
                           console->options->binding_count);
}

static void console_settings_to_rows(const ListPage *page, const json_t *answer, json_t *rows)
{
    const Console *console = list_page_get_console(page);
    for (guint i = 0; i < G_N_ELEMENTS(settings); i++) {
        g_autofree char *value = format_setting_value(console, &settings[i]);
        json_array_append_new(rows,
                              json_pack("{s:s,s:o,s:i}", "setting", settings[i].label, "value",
                                        wire_json_string_new(value), "index", (int)i));
    }

    for (const ConsoleCommand *own = console->options->commands; own && own->name; own++) {
        g_autofree char *words = g_strjoinv(" ", own->command);
        json_array_append_new(rows,
                              json_pack("{s:o,s:o}", "setting", wire_json_string_new(own->name),
                                        "value", wire_json_string_new(words)));
    }
}

/* Rows of user-defined commands have no index, and open the editor for keys and commands. */
static void edit_console_setting(ListPage *page, const json_t *row)
{
    Console *console = list_page_get_console(page);
    const Setting *setting =
        &settings[wire_get_integer(row, "index", G_N_ELEMENTS(settings) - 1)];
    g_autoptr(GPtrArray) none = g_ptr_array_new();

    if (setting->view) {
        console_open_view(console, view_class_find(setting->view), NULL);
        console_open_columns_menu(console);
    } else {
        console_dispatch_action(console, action_find(setting->action), none);
    }
}

static const ListColumn columns[] = {{"setting", "Setting"}, {"value", "Value"}, {0}};
static const ListAction actions_of_settings[] = {
    {"Enter", "change", .given = "", .run = edit_console_setting}, {0}};

static const ListSetup own_settings = {.sources = ONE_SOURCE(.shape = console_settings_to_rows),
                                       .columns = columns,
                                       .actions = actions_of_settings};

LIST_VIEW(view_settings, own_settings, .name = "settings", .title = "Settings of this console",
          .top = true);
