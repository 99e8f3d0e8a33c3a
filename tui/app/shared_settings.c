#include "tui/app/shared_settings.h"

#include "tui/app/console_private.h"
#include "tui/app/names.h"
#include "tui/app/setup.h"

#include <string.h>

static const ConsoleConfig *current_settings(const Console *console)
{
    return console->cluster < console->priv->shared->len
               ? console->priv->shared->pdata[console->cluster]
               : NULL;
}

static bool apply_key_bindings(Console *console, const ConsoleConfig *config, GError **error)
{
    g_autoptr(GArray) bindings = g_array_new(FALSE, TRUE, sizeof(ActionBinding));
    g_autoptr(GPtrArray) texts = g_ptr_array_new_with_free_func(g_free);
    config_add_bindings(bindings, texts, config ? config->keys : NULL);
    g_array_append_vals(bindings, console->options->bindings, console->options->binding_count);

    ActionKeyBindings *keys = action_key_bindings_new(
        (const ActionBinding *)(gpointer)bindings->data, bindings->len, error);
    if (!keys)
        return false;

    action_key_bindings_free(console->keys);
    console->keys = keys;
    return true;
}

/* Applies the cluster's skin, unless the user's file sets one or the user chose one in the
 * console. */
static void apply_skin(Console *console, const ConsoleConfig *config)
{
    const ConsoleConfig *own = console->options->own;
    const char *chosen = ui_state_get(console->state, "skin");
    const ConsoleWords *own_styles = own ? own->styles : NULL;
    bool own_skin = own && strcmp(own->skin, "terminal") != 0;
    bool is_own = own_skin || (chosen && !(own_styles && own_styles->name));
    const char *name = config ? config->skin : NULL;
    if (is_own)
        name = own_skin ? own->skin : chosen;

    g_autoptr(Skin) skin = skin_from_config(
        name ? name : "terminal", is_own || !config ? NULL : config->styles, own_styles);
    screen_set_skin(console->screen, skin);
    text_replace_with_copy(&console->skin, skin->name);
}

void shared_settings_apply_chart_style(Console *console)
{
    const ConsoleConfig *config = current_settings(console);
    const char *name = console->options->charts;
    if (!name)
        name = ui_state_get(console->state, "charts");
    if (!name && config)
        name = config_chart_style(config);

    if (!name || !chart_style_from_name(name, &console->charts))
        console->charts = CHART_BRAILLE;
}

const char *shared_columns(const Console *console, ObjectKind kind)
{
    if (kind == OBJECT_KIND_COUNT) /* a table of records */
        return NULL;

    return console->options->columns[kind] ? console->options->columns[kind]
                                           : console->priv->shared_columns[kind];
}

/* Applies the columns to open tables too, except those that the user has customized. */
static void apply_shared_column_settings(Console *console, const ConsoleConfig *config)
{
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++)
        g_clear_pointer(&console->priv->shared_columns[kind], g_free);
    for (const ConsoleWords *one = config ? config->columns : NULL; one && one->name; one++) {
        ObjectKind kind;
        if (console_view_object_kind(one->name, &kind))
            console->priv->shared_columns[kind] = g_strjoinv(" ", one->words);
    }

    for (guint i = 0; i < console->view_count; i++) {
        const View *view = &console->views[i];
        Table *table =
            view->class->top && view->class->table ? view->class->table(view->self) : NULL;
        const char *columns = table ? shared_columns(console, table_object_kind(table)) : NULL;
        if (columns && !(view->class->where & IN_DASHBOARD) &&
            !console_get_table_setting(console, table_object_kind(table), "columns"))
            table_set_columns(table, columns);
    }
}

static void warn_invalid_settings(Console *console, Cluster *cluster, const GError *error)
{
    console_notify(console, ROLE_WARNING, "ignoring the console defaults of %s: %s",
                   cluster_name(cluster), error->message);
}

void shared_settings_apply_to_console(Console *console)
{
    g_autoptr(GError) error = NULL;
    const ConsoleConfig *config = current_settings(console);
    if (!apply_key_bindings(console, config, &error)) {
        warn_invalid_settings(console, console_current_cluster(console), error);
        return;
    }

    apply_shared_column_settings(console, config);
    shared_settings_apply_chart_style(console);
    apply_skin(console, config);
    console_queue_redraw(console);
}

void shared_settings_load(Cluster *cluster, const char *text, gpointer user)
{
    Console *console = user;
    g_autoptr(GError) error = NULL;
    guint index;
    if (!g_ptr_array_find(console->clusters, cluster, &index))
        return;

    g_autoptr(GPtrArray) warnings = g_ptr_array_new_with_free_func(g_free);
    ConsoleConfig *config = NULL;
    if (text)
        config = conf_shared_parse("the cluster's settings", text, strlen(text),
                                   console_get_settings_validators(), warnings, &error);

    conf_console_free(console->priv->shared->pdata[index]);
    console->priv->shared->pdata[index] = config;
    if (index == console->cluster)
        shared_settings_apply_to_console(console);

    console_show_warnings(console, warnings);
    if (error)
        warn_invalid_settings(console, cluster, error);
}

const char *console_get_table_setting(const Console *console, ObjectKind kind, const char *what)
{
    g_autofree char *key = g_strjoin(".", object_kind_name(kind), what, NULL);
    return ui_state_get(console->state, key);
}
