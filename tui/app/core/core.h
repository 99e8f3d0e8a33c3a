/* core/core - what every part of the console and every view may use: the facts that they share,
 * dialogs, the stack of views, and the selection.
 *
 * The files of app/ call each other in no circle. core/ is at the bottom and console.c at the
 * top; what must go upwards is one of the ConsoleHooks. A part keeps its own state in its .c
 * file. */
#pragma once

#include "tui/app/core/messages.h"
#include "tui/app/core/state.h"
#include "tui/app/page/view.h"
#include "tui/widget/chart.h"
#include "tui/widget/form.h"
#include "tui/widget/input.h"
#include "tui/widget/picker.h"

#define CONSOLE_VIEWS_MAX 32
#define CONSOLE_SPANS     3   /* number of chart time spans: hour, day, month */
#define CONSOLE_FRAME     100 /* ms between frames not triggered by a key */
#define CONSOLE_READONLY  "the console was started with --readonly"

typedef struct {
    const ViewClass *class;
    gpointer self;
} View;

/* A possible count prefix, as in "5j", while it is ambiguous: the digit has already opened a
 * view. */
typedef struct {
    View views[CONSOLE_VIEWS_MAX]; /* the view stack before the count's first digit */
    guint view_count;
    guint number; /* the repeat count typed so far; 0: none */
    gint64 until; /* monotonic time after which j or k ignores the count and keeps the view */
} CountPrefix;

struct CommandLine;

/* The upper parts of the console, as the lower ones reach them. */
typedef struct {
    void (*draw)(Console *console);
    void (*handle_key)(Console *console, Key key);
    void (*dispatch_action)(Console *console, const Action *action, GPtrArray *targets);
    /* command_line_run() */
    void (*run_command_line)(Console *console, const struct CommandLine *line, bool at_once);
    /* list_page_dispatch_for_node() */
    bool (*dispatch_for_node)(Console *console, const Action *action, ModelObject *node);
} ConsoleHooks;

struct Console {
    /* Set by app/ and app/core/; pages, forms and actions only read these. */
    const ConsoleHooks *hooks;
    const ConsoleOptions *options;
    Screen *screen; /* NULL while the console shuts down */
    ActionKeyBindings *keys;
    State *state;
    GPtrArray *clusters; /* of Cluster; an entry is NULL until console_connect_cluster() */
    guint cluster;
    struct IssueList *attention; /* the current cluster's */
    View views[CONSOLE_VIEWS_MAX];
    guint view_count;
    CountPrefix count;
    GPtrArray *overlays;
    GPtrArray *messages;  /* of Message, the newest last */
    gint64 message_until; /* monotonic */
    gint64 last_key;      /* monotonic */
    ChartStyle charts;
    guint span; /* index of the charts' time span, less than CONSOLE_SPANS */
    char *skin;
    bool installer; /* on the installation medium: it has no sections, and few actions */
    bool filtering, mouse;

    /* What one part leaves for another. */
    guint pending;          /* actions that await an agent's reply */
    char *latest_task;      /* the last task started here; the task list opens at it */
    char *latest_guest;     /* ID of the last guest created here; the guest list opens at it */
    char *field_search;     /* the search text that opened the form; it may name a field */
    const char *object_tab; /* static: the title of the tab that was chosen last, or NULL */
    bool previewing;        /* the view being drawn does not have the keyboard */
    bool pasting;

    /* The parts' own states, which only these files can look into. */
    struct ConsolePrivate *priv; /* console_private.h */
    struct StatusLine *status;   /* core/messages.c */
    struct Results *results;     /* action/results.c */
    struct PendingForms *forms;  /* action/pending_action.c */
    GSList *background;          /* action/background.c: running steps */
};

/* The name of the action's first key, or "". It lasts until the end of the enclosing block. */
#define KEY_TEXT(console, action) action_key_text((console)->keys, action, (char[32]){0}, 32)

/* ---- core.c ---- */

Cluster *console_current_cluster(const Console *console);
Model *console_inventory(const Console *console);
/* Returns the current cluster's name, as the top line has it. */
const char *console_cluster_display_name(const Console *console);
View *console_current_view(Console *console);
/* Returns the current view's table, or NULL. */
Table *console_current_table(Console *console);
/* Returns the current view's own keys, as in ViewClass, or NULL. */
const char *const *console_view_key_hints(Console *console);
void console_queue_redraw(Console *console);
/* Redraws without the frame delay of pushed updates, for a program's response to a key. */
void console_queue_urgent_redraw(Console *console);
/* Returns the dialog that receives keys, or NULL. */
Overlay *console_top_overlay(const Console *console);
void console_push_overlay(Console *console, Overlay *overlay);
void console_remove_overlay(Console *console, const Overlay *overlay);
/* Handles the key as if the user had typed it. */
void console_handle_key(Console *console, Key key);
/* Performs any action. targets: its objects, if it applies to objects. */
void console_dispatch_action(Console *console, const Action *action, GPtrArray *targets);

/* ---- selection.c ---- */

/* Returns the mask of active UI contexts and object kinds, for action_for_key(). */
unsigned console_get_keybinding_context(Console *console);
/* Returns the action targets (to be unreffed): the marked objects, or the one at the cursor. */
GPtrArray *console_selected_objects(Console *console);
/* Returns the object under the cursor, or the one that the view shows, or NULL. */
ModelObject *console_current_object(Console *console);
/* Returns the object's error, address or name, for the clipboard; to be g_freed. */
char *console_text_to_copy(const Model *model, const ModelObject *object);

/* ---- navigation.c ---- */

void console_open_view(Console *console, const ViewClass *class, const InventoryRef *subject);
/* Returns a top-level view's single instance without showing it. */
gpointer console_get_view(Console *console, const ViewClass *class);
/* Replaces the current view with a top-level one, so Esc does not go back through the tabs. */
void console_replace_view(Console *console, const ViewClass *class);
/* A guest opens on Now, anything else on the tab chosen last. */
void console_open_object(Console *console, const ModelObject *object);
/* Opens Guests. An object's tabs are closed first. */
void console_open_tree(Console *console);
/* Opens the view with the object, which may be NULL, as its subject. */
void console_open_view_of_object(Console *console, const ViewClass *class,
                                 const ModelObject *object);
/* Opens a guest's or node's page at the tab with that title; "": the tab chosen last. */
void console_open_tab(Console *console, const ModelObject *object, const char *tab);
void console_go_back(Console *console);
/* Restores an earlier view stack; all its views must still be open or in cached_views. */
void console_restore_views(Console *console, const View *views, guint count);
/* Closes all views, also the cached ones. */
void console_close_views(Console *console);
/* Opens the first view: Home, or the installer. */
void console_open_home(Console *console);
