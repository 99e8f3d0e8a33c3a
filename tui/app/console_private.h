/* app/console_private - the console's parts, and what views may ask of it. */
#pragma once

#include "tui/app/page/view.h"
#include "tui/widget/chart.h"
#include "tui/widget/form.h"
#include "tui/widget/input.h"
#include "tui/widget/picker.h"

#define CONSOLE_VIEWS_MAX 32
#define CONSOLE_SPANS     3   /* of charts: hour, day, month */
#define CONSOLE_FRAME     100 /* ms between frames that no key asked for */

typedef struct {
    const ViewClass *class;
    gpointer self;
} View;

/* What "5j" may mean, while it is not known yet: the digit has opened a view. */
typedef struct {
    View views[CONSOLE_VIEWS_MAX]; /* as they were before the digit */
    guint view_count;
    guint number; /* typed so far; 0: none */
    gint64 until; /* monotonic: a motion that comes later is one in the new view */
} Count;

typedef struct State State;
typedef struct Panes Panes;

struct Console {
    const ConsoleOptions *options;
    ConsoleOptions
        edited_options; /* personal_settings.c: in force once the person has edited them */
    struct ConsoleSetup *edited; /* what they point to */
    GMainLoop *loop;
    Screen *screen;
    ActionKeys *keys;
    State *state;
    GPtrArray *clusters; /* Cluster, NULL until gone to */
    guint cluster;
    GPtrArray *panes; /* Panes of each cluster, NULL until one is opened */
    View views[CONSOLE_VIEWS_MAX];
    guint view_count;
    GArray *left; /* View: top views that were left; they come back as they were */
    Count count;
    GPtrArray *overlays;
    GHashTable *prompts; /* of nodes: the Overlay that asks for its connection */
    GPtrArray *messages; /* action/results.h: Message, the newest last */
    GPtrArray *results;  /* action/results.h: acts that are going on */
    char *latest_task;   /* the last that was begun from here; the list of tasks begins at it */
    char *message;       /* what is shown; or NULL */
    gint64 message_until; /* monotonic */
    guint frame;          /* source of the next frame, or 0 */
    guint waking;         /* source: when a question begins to take keys, or 0 */
    gint64 last_frame;
    gint64 last_key; /* monotonic */
    Input filter;
    char *filter_before;
    char *filter_error;
    GPtrArray *shared;                       /* shared_settings.h: of each cluster, or NULL */
    char *shared_columns[OBJECT_KIND_COUNT]; /* of the cluster that is shown; or NULL */
    ChartStyle charts;
    guint span; /* of charts, below CONSOLE_SPANS */
    char *skin;
    GHashTable *own_tasks; /* results by the ids of their tasks */
    Role message_role;
    bool filtering, pasting, mouse;
    gpointer handed;      /* to the view that is being opened */
    struct Asking *draft; /* action/call.c: the last form that has not succeeded, or NULL */
    struct Asking
        *opening;       /* action/call.c: the form that waits for its node's answer, or NULL */
    GSList *background; /* action/background.c: the steps that are under way */
    guint pending;      /* acts that no agent has answered yet */
};

/* personal_settings.c: opens config.yaml in the person's editor and takes what it says then. */
void console_edit_settings(Console *console);

/* console.c */
Cluster *console_cluster(const Console *console);
Model *console_model(const Console *console);
View *console_view(Console *console);
/* The keys of that view's own, as in ViewClass; or NULL. */
const char *const *console_view_keys(Console *console);
/* Something may look different now; draws soon. */
void console_changed(Console *console);
/* Without the pause between frames that pushes have: a program answers a key. */
void console_draw_soon(Console *console);
void console_say(Console *console, Role role, const char *format, ...) G_GNUC_PRINTF(3, 4);
/* Shows the newest of console->messages at the bottom, until a key. */
void console_show_message(Console *console);
void console_push(Console *console, Overlay *overlay);
void console_remove(Console *console, const Overlay *overlay);
void console_open(Console *console, const ViewClass *class, const Subject *subject);
/* A top view in place of the one that is shown: Esc does not walk back through tabs. */
void console_replace_view(Console *console, const ViewClass *class);
void console_open_object(Console *console, const ModelObject *object);
void console_back(Console *console);
void console_close_views(Console *console);
/* Brings the views back that were there before; they must all be open or left still. */
void console_restore_views(Console *console, const View *views, guint count);
void console_go_to_cluster(Console *console, guint cluster);

/* draw.c */
void console_draw(Console *console);

/* keys.c */
void console_key(Console *console, Key key);
/* Whatever it is; targets: what it is about, where it is about objects. */
void console_do(Console *console, const Action *action, GPtrArray *targets);
/* The places and kinds that hold now, for action_for_key. */
unsigned console_where(Console *console);
/* What the person set for a kind of table, "columns" or "sort"; or NULL. */
const char *console_layout(const Console *console, ObjectKind kind, const char *what);
/* What the person set for a kind of table is kept. */
void console_keep_layout(Console *console, const Table *table);
/* What acts are about: marked, or under the cursor. To be unreffed. */
GPtrArray *console_targets(Console *console);

/* count.c: before a digit opens a view, and before any key that is for a view. TRUE when it was
 * a motion with a count, and is done. */
void console_count_digit(Console *console, Key key);
bool console_count_motion(Console *console, Key key);

/* action/acts.c: asks if need be, and calls the agents; or goes on in action/call.c or
 * view/guest/move.c. */
void console_act(Console *console, const Action *action, GPtrArray *targets);
/* Calls the agents for these subjects (Subject), with further parameters, without asking.
 * Steals both. */
void console_act_on(Console *console, const Action *action, GArray *subjects, json_t *params);
void console_show_error(Console *console, const char *title, const char *text);
/* Says why something can't be done: "Can't start web1: it is running". name may be NULL. */
void console_refuse(Console *console, const Action *action, const char *name, const char *why);

/* action/call.c: the action's form and question, and its call, about the targets. */
void console_fill_in(Console *console, const Action *action, const GPtrArray *targets);
/* Why that can't be done now; to be g_freed. */
char *console_run_refusal(Console *console, const Action *action, const GPtrArray *targets);
void console_drop_draft(Console *console);
/* Keeps a key for a form that is about to open. FALSE when no form is. */
bool console_hold_key(Console *console, Key key);

/* view/guest/move.c: the choice of a node for guests, and then view/guest/move_plan.c: what
 * will move, and how; that alone for a node that is drained. */
void console_move(Console *console, const Action *action, GPtrArray *targets);
void console_plan_move(Console *console, const Action *action, GArray *subjects,
                       const char *node);
void console_plan_drain(Console *console, const Action *action, const ModelObject *node);

/* user_commands.c: commands of the person's own. where as of console_where(). */
#define CONSOLE_READONLY "the console was started with --readonly"
bool console_user_command_fits(const ConsoleCommand *command, unsigned where);
const ConsoleCommand *console_user_command_for_key(Console *console, Key key);
void console_user_command_run(Console *console, const ConsoleCommand *command,
                              const GPtrArray *targets);

/* action/action_menu.c, menus.c, palette.c */
void console_menu(Console *console);
void console_sort_menu(Console *console);
void console_columns_menu(Console *console);
void console_palette(Console *console);

/* view/panes.c */
void console_open_program(Console *console, const ModelObject *object, bool is_console);
/* The pane that was left, with its menu. */
void console_open_menu(Console *console);
/* gantry with these words, in a pane; title is for people. */
void console_open_command(Console *console, const char *title, char *const *argv);
/* How many programs in them still run. */
guint panes_count_running(const Panes *panes);
void panes_free(Panes *panes);

/* prompts.c */
void console_on_asking(Cluster *cluster, guint node, gpointer user);
/* Puts the next question of SSH that waits, if nobody is typing anything. */
void console_ask_next(Console *console);
/* The title of a question that waits until somebody is through with typing; or NULL. */
const char *console_question_waiting(const Console *console);

/* state.c: what is kept between runs. Strings by key ("guests.columns"). A file
 * that can't be read is said in *trouble (to be g_freed) and ignored. */
State *state_load(char **trouble);
const char *state_get(const State *state, const char *key);
void state_set(State *state, const char *key, const char *value);
/* NULL, or why it could not be written; to be g_freed. */
char *state_save(State *state);
void state_free(State *state);

/* Says each line of an array, which may be NULL, as a warning. */
void console_warn_all(Console *console, const GPtrArray *warnings);
