#include "tui/app/setup.h"

#include "conf/console.h"
#include "tui/app/names.h"

#include <string.h>

struct ConsoleSetup {
    ConsoleConfig *config;
    ConsoleCluster *named;
    GArray *clusters;   /* ClusterSetup */
    GPtrArray *members; /* GArray of ClusterMember, one per cluster */
    GPtrArray *texts;
    GArray *bindings;
    Skin *skin;
    ConsoleOptions options;
};

static const char *take_string_ownership(ConsoleSetup *setup, char *text)
{
    g_ptr_array_add(setup->texts, text);
    return text;
}

static void add_cluster(ConsoleSetup *setup, const char *name, const char *const *targets,
                        const ConsoleWords *via)
{
    GArray *members = g_array_new(FALSE, TRUE, sizeof(ClusterMember));
    for (; *targets; targets++) {
        ClusterMember member = {take_string_ownership(setup, g_strdup(*targets)), NULL};
        for (const ConsoleWords *one = via; one && one->name; one++)
            if (strcmp(one->name, *targets) == 0)
                member.via = take_string_ownership(setup, g_strdup(one->words[0]));
        g_array_append_val(members, member);
    }

    ClusterSetup cluster = {take_string_ownership(setup, g_strdup(name)),
                            (const ClusterMember *)(gpointer)members->data, members->len,
                            FALSE};
    g_ptr_array_add(setup->members, members);
    g_array_append_val(setup->clusters, cluster);
}

static const ConsoleCluster *find_cluster(const ConsoleSetup *setup, const char *name)
{
    for (const ConsoleCluster *cluster = setup->named; cluster && cluster->name; cluster++)
        if (strcmp(cluster->name, name) == 0)
            return cluster;
    return NULL;
}

static void add_clusters_from_arguments(ConsoleSetup *setup, const char *const *words)
{
    static const char *const local[] = {"local", NULL};
    g_autoptr(GPtrArray) targets = g_ptr_array_new();
    for (const char *const *word = words; *word; word++) {
        const ConsoleCluster *cluster = find_cluster(setup, *word);
        if (cluster)
            add_cluster(setup, cluster->name, (const char *const *)cluster->nodes,
                        cluster->via);
        else
            g_ptr_array_add(targets, (gpointer)(gintptr)*word);
    }

    if (targets->len) {
        const char *name = targets->pdata[0];
        g_ptr_array_add(targets, NULL);
        add_cluster(setup, name, (const char *const *)targets->pdata, NULL);
    }

    for (const ConsoleCluster *cluster = setup->named; !*words && cluster && cluster->name;
         cluster++)
        add_cluster(setup, cluster->name, (const char *const *)cluster->nodes, cluster->via);
    if (setup->clusters->len == 0)
        add_cluster(setup, "local", local, NULL);
}

/* Goes by role, not by line, so that a specific role overrides the one that it follows. */
static void apply_configured_styles_to_skin(Skin *skin, const ConsoleWords *styles)
{
    for (Role role = 0; role < ROLE_COUNT; role++) {
        for (const ConsoleWords *line = styles; line && line->name; line++) {
            if (!g_str_equal(line->name, skin_role_name(role)))
                continue;

            SkinStyle style;
            g_autofree char *text = g_strjoinv(" ", line->words);
            if (skin_style_parse(text, &style, NULL))
                skin_set_style(skin, role, style);
        }
    }
}

Skin *skin_from_config(const char *name, const ConsoleWords *first, const ConsoleWords *second)
{
    Skin *skin = skin_load_builtin(name);
    if (!skin)
        skin = skin_load_builtin("terminal");
    apply_configured_styles_to_skin(skin, first);
    apply_configured_styles_to_skin(skin, second);
    return skin;
}

const char *config_chart_style(const ConsoleConfig *config)
{
    static const char *const charts[] = {NULL, "braille", "blocks", "ascii"};
    return charts[config->charts];
}

void config_add_bindings(GArray *bindings, GPtrArray *texts, const ConsoleWords *keys)
{
    for (; keys && keys->name; keys++) {
        char *text = g_strjoinv(" ", keys->words);
        ActionBinding binding = {keys->name, text};
        g_ptr_array_add(texts, text);
        g_array_append_val(bindings, binding);
    }
}

static void apply_appearance(ConsoleSetup *setup)
{
    static const int colours[] = {0, 8, 16, 256, SKIN_EXACT};
    const ConsoleConfig *config = setup->config;
    ConsoleOptions *options = &setup->options;

    options->own = config;
    options->readonly = config->readonly;
    options->ascii = config->ascii;
    options->mouse = config->mouse;
    options->colours = colours[config->colours];
    options->charts = config_chart_style(config);

    /* If the file sets no skin, the one last chosen in the console is used. */
    if (strcmp(config->skin, "terminal") == 0 && !config->styles->name)
        return;
    setup->skin = skin_from_config(config->skin, config->styles, NULL);
    options->skin = setup->skin;
}

static void apply_bindings_columns_and_commands(ConsoleSetup *setup)
{
    const ConsoleConfig *config = setup->config;
    config_add_bindings(setup->bindings, setup->texts, config->keys);
    for (const ConsoleWords *columns = config->columns; columns && columns->name; columns++) {
        ObjectKind kind;
        if (console_view_object_kind(columns->name, &kind))
            setup->options.columns[kind] =
                take_string_ownership(setup, g_strjoinv(" ", columns->words));
    }

    setup->options.bindings = (const ActionBinding *)(gpointer)setup->bindings->data;
    setup->options.binding_count = setup->bindings->len;
    setup->options.commands = config->commands;
}

ConsoleSetup *console_setup_load(const char *const *words, GError **error)
{
    g_autoptr(ConsoleSetup) setup = g_new0(ConsoleSetup, 1);
    setup->texts = g_ptr_array_new_with_free_func(g_free);
    setup->members = g_ptr_array_new_with_free_func((GDestroyNotify)g_array_unref);
    setup->clusters = g_array_new(FALSE, TRUE, sizeof(ClusterSetup));
    setup->bindings = g_array_new(FALSE, TRUE, sizeof(ActionBinding));
    setup->options.warnings = g_ptr_array_new_with_free_func(g_free);

    setup->config = conf_console_load(NULL, console_get_settings_validators(),
                                      setup->options.warnings, error);
    if (!setup->config)
        return NULL;
    setup->named = conf_clusters_load(NULL, setup->options.warnings, error);
    if (!setup->named)
        return NULL;

    add_clusters_from_arguments(setup, words);
    apply_appearance(setup);
    apply_bindings_columns_and_commands(setup);
    setup->options.clusters = (const ClusterSetup *)(gpointer)setup->clusters->data;
    setup->options.cluster_count = setup->clusters->len;
    return g_steal_pointer(&setup);
}

void console_setup_free(ConsoleSetup *setup)
{
    if (!setup)
        return;

    conf_console_free(setup->config);
    conf_clusters_free(setup->named);
    g_array_unref(setup->clusters);
    g_ptr_array_unref(setup->members);
    g_ptr_array_unref(setup->texts);
    g_array_unref(setup->bindings);
    g_ptr_array_unref(setup->options.warnings);
    skin_free(setup->skin);
    g_free(setup);
}

ConsoleOptions *console_setup_get_options(ConsoleSetup *setup)
{
    return &setup->options;
}
