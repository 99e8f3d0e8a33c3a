/* app/console_private - the state of the console's main loop, keyboard and frame, for the files
 * of app/ and app/core/. Pages, forms and actions use core/core.h. */
#pragma once

#include "tui/app/action/action_menu.h"
#include "tui/app/action/call.h"
#include "tui/app/action/run.h"
#include "tui/app/core/core.h"
#include "tui/app/menus.h"
#include "tui/app/panes.h"
#include "tui/app/shared_settings.h"

typedef struct ConsolePrivate {
    GMainLoop *loop;
    ConsoleOptions edited_options;           /* set once the user has edited the settings */
    struct ConsoleSetup *edited;             /* owns the memory that edited_options refers to */
    GPtrArray *shared;                       /* each cluster's console settings, or NULL */
    char *shared_columns[OBJECT_KIND_COUNT]; /* table columns set cluster-wide, or NULL */

    GArray *cached_views;      /* of View: inactive top-level views, kept with their state */
    gpointer handed;           /* data passed to the view that is being opened */
    GPtrArray *panes;          /* Panes of each cluster, NULL until one is opened */
    struct Activity *activity; /* activity.c: the panels below a short list, or NULL */
    GHashTable *prompts;       /* per node: the Overlay with its connection's prompt */
    guint frame;               /* GSource ID of the next redraw, or 0 */
    guint waking;              /* timer after which a dialog accepts keys, or 0 */
    gint64 last_frame;

    Input filter;
    char *filter_before;
    char *filter_error;
    bool escaped_filter; /* Esc has ended a filter, and no other key has followed */
    bool pasted_break;   /* a pasted line break is pending, to be entered as a space */
} ConsolePrivate;

/* console.c */
extern const ConsoleHooks console_hooks;
void console_draw(Console *console);
/* Returns the cluster with that index, and begins to connect if it is new. A cluster shows no
 * SSH prompts until the user has gone there. */
Cluster *console_connect_cluster(Console *console, guint index);
void console_go_to_cluster(Console *console, guint cluster);

/* personal_settings.c: opens config.yaml in the user's editor, then reloads it. */
void console_edit_settings(Console *console);

/* keys.c: the ConsoleHooks of these names. */
void keys_handle_key(Console *console, Key key);
void keys_dispatch_action(Console *console, const Action *action, GPtrArray *targets);
/* Whether the action's key works on every page that it applies to. */
bool console_offers_action(const Console *console, const Action *action);

/* palette.c */
void console_open_palette(Console *console);

/* prompts.c */
void console_on_prompt(Cluster *cluster, guint node, gpointer user);
/* Shows the next queued SSH prompt, unless the user is typing. */
void console_show_next_prompt(Console *console);
/* Returns the title of a prompt that is waiting for the user to finish typing, or NULL. */
const char *console_pending_prompt_title(const Console *console);
