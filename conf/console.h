/* conf/console - the console's configuration: config.yaml and clusters.yaml in
 * $XDG_CONFIG_HOME/gantry (~/.config/gantry).
 *
 * Both files are optional. Names that only the console knows (actions, keys, skin roles,
 * columns) are validated through ConsoleNames, so that an invalid one is reported with its
 * location like any other error. The tables in console.c define the keys; the shipped
 * conf/config.yaml and conf/clusters.yaml are examples.
 *
 * If a function's warnings (of char *, to be g_freed) is not NULL, an unknown key, action,
 * role, view or column is skipped and reported there, since configuration files outlive
 * releases. */
#pragma once

#include "conf/schema.h"

typedef enum {
    CONSOLE_COLOURS_AUTO, /* what the terminal has */
    CONSOLE_COLOURS_8,
    CONSOLE_COLOURS_16,
    CONSOLE_COLOURS_256,
    CONSOLE_COLOURS_TRUE
} ConsoleColours;

typedef enum {
    CONSOLE_CHARTS_AUTO,
    CONSOLE_CHARTS_BRAILLE,
    CONSOLE_CHARTS_BLOCKS,
    CONSOLE_CHARTS_ASCII
} ConsoleCharts;

typedef enum { CONSOLE_APPLIES_GUEST, CONSOLE_APPLIES_NODE } ConsoleApplies;

/* A name with a list of values: a role and its style, an action and its keys, or a view and its
 * columns. */
typedef struct {
    char *name;
    char **words;
} ConsoleWords;

/* A user-defined command, run locally and never through a shell. {id}, {name} and {node} in an
 * argument are replaced with the object's values. */
typedef struct {
    char *name;
    char *key; /* NULL: from the palette only */
    char **command;
    gboolean dangerous; /* asks for confirmation */
    ConsoleApplies applies;
} ConsoleCommand;

typedef struct {
    char *name;
    char **nodes;      /* targets */
    ConsoleWords *via; /* node: its jump host, an earlier entry of nodes */
} ConsoleCluster;

typedef struct {
    ConsoleColours colours;
    gboolean ascii;
    gboolean mouse;
    gboolean readonly;
    ConsoleCharts charts;
    char *skin;            /* a built-in one */
    ConsoleWords *styles;  /* role: style; a NULL name ends each of these arrays */
    ConsoleWords *keys;    /* action: keys */
    ConsoleWords *columns; /* view: columns */
    ConsoleCommand *commands;
} ConsoleConfig;

/* Validators for the console's names; a NULL function accepts everything. */
typedef struct {
    bool (*action)(const char *name);
    bool (*key)(const char *text);
    bool (*skin)(const char *name);
    bool (*role)(const char *name);
    bool (*style)(const char *text);
    bool (*view)(const char *name);
    bool (*column)(const char *view, const char *name);
} ConsoleNames;

/* path NULL: the user's config.yaml, which may be absent. Errors as in
 * conf/yaml.h. names may be NULL. */
ConsoleConfig *conf_console_load(const char *path, const ConsoleNames *names,
                                 GPtrArray *warnings, GError **error);
ConsoleConfig *conf_console_parse(const char *name, const char *text, size_t length,
                                  const ConsoleNames *names, GError **error);
/* Parses the cluster-wide console settings, which may contain only charts, skin, styles, keys
 * and columns of config.yaml. Commands in particular are excluded, or anyone who can change the
 * cluster could run programs on every user's machine. All other keys get their defaults. */
ConsoleConfig *conf_shared_parse(const char *name, const char *text, size_t length,
                                 const ConsoleNames *names, GPtrArray *warnings,
                                 GError **error);
#define CONF_SHARED_MAX 65536 /* bytes of such a text */
void conf_console_free(ConsoleConfig *config);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ConsoleConfig, conf_console_free)

/* The clusters of clusters.yaml, ended by one without a name; path NULL: the
 * user's own, which may be absent. */
ConsoleCluster *conf_clusters_load(const char *path, GPtrArray *warnings, GError **error);
ConsoleCluster *conf_clusters_parse(const char *name, const char *text, size_t length,
                                    GError **error);
void conf_clusters_free(ConsoleCluster *clusters);

/* Returns a command's argv for an object; free it with g_strfreev(). Returns NULL if the
 * program would take the object's name for an option. */
char **conf_command_expand(const ConsoleCommand *command, const char *id, const char *name,
                           const char *node, GError **error);

/* The schemas of the two files. */
const ConfEntry *conf_console_entries(void);
const ConfEntry *conf_clusters_entries(void);
const ConfEntry *conf_shared_entries(void);
