/* action/action - the table of all user actions.
 *
 * A row is a built-in console command (move, sort, open) or an agent method (start a guest).
 * The table drives keys, menus, the palette, help, the key bar and confirmations. An
 * unavailable action is greyed out with the reason. No action that stops or destroys is bound
 * to a single key.
 *
 * Pure: depends on the model, not on the screen. */
#pragma once

#include "backend/wire/method.h"
#include "tui/model/model.h"
#include "tui/screen/key.h"

#include <stdbool.h>

struct Console;
struct PendingAction;

/* Where an action applies: object kinds (1 << ObjectKind) and view contexts. */
enum {
    ON_NODE = 1 << OBJECT_NODE,
    ON_GUEST = 1 << OBJECT_GUEST,
    ON_STORAGE = 1 << OBJECT_STORAGE,
    ON_LINK = 1 << OBJECT_LINK,
    ON_TASK = 1 << OBJECT_TASK,
    ON_EVENT = 1 << OBJECT_EVENT,
    ON_ALARM = 1 << OBJECT_ALARM,
    IN_ANY = 1 << 16,
    IN_TABLE = 1 << 17,
    IN_DASHBOARD = 1 << 18,
    IN_CHARTS = 1 << 19,
    IN_CLUSTER = 1 << 20,
    IN_GUESTS = 1 << 21, /* in the view that lists all guests */
    IN_OBJECT = 1 << 22, /* in the tabs of a guest, node or storage */
};

typedef enum {
    DANGER_NONE, /* no confirmation for one object, only for several */
    DANGER_ASK,  /* confirmed with y */
    DANGER_NAME, /* confirmed by typing the object's name */
} Danger;

typedef enum {
    DO_NONE, /* calls a method */
    DO_OPEN, /* opens the object, at the tab named in params, if any */
    DO_BACK,
    DO_QUIT,
    DO_PALETTE,
    DO_MENU,
    DO_HELP,
    DO_FILTER,
    DO_SORT,
    DO_REVERSE,
    DO_COLUMNS,
    DO_COLUMN_SET,
    DO_FOLD,
    DO_SWITCH, /* between the tree and the tabs beside it */
    DO_MARK,
    DO_RANGE,
    DO_MARK_ALL,
    DO_UNMARK,
    DO_UP,
    DO_DOWN,
    DO_LEFT,
    DO_RIGHT,
    DO_PAGE_UP,
    DO_PAGE_DOWN,
    DO_FIRST,
    DO_LAST,
    DO_VIEW, /* opens the view named in params */
    DO_REPAINT,
    DO_RETRY,
    DO_COPY,
    DO_MOUSE,
    DO_CHARTS,
    DO_SPAN,
    DO_SKIN,
    DO_OWN_SETTINGS,
    DO_CONSOLE,
    DO_SHELL,
    DO_PANE, /* returns to the last guest console */
    DO_DEFINITION,
    DO_SYSLOG,
    DO_UNSAVED,
    DO_GUESTS, /* runs the action named in `params` on all guests of the selected nodes */
    DO_RUN,    /* calls a method or runs a multi-step command, on a node or the cluster */
    DO_MOVE,   /* shows a migration plan; for guests, first asks for the target node */
    DO_FORM,   /* asks for the method's parameters, and calls the chosen node */
} ActionCommand;

/* Preconditions for offering an action on a node or the cluster. */
enum {
    RUN_ON_NODE = 1 << 0,   /* targets one node; asks for it if none is selected */
    RUN_AT_NODE = 1 << 1,   /* calls the target node, which must be reachable */
    RUN_BY_MEMBER = 1 << 2, /* calls a cluster member other than the target node */
    RUN_CLUSTERED = 1 << 3, /* the node must be in a cluster */
    RUN_ALONE = 1 << 4,     /* the node must be standalone */
    RUN_MISSING = 1 << 5,   /* the node must be offline */
    RUN_QUORATE = 1 << 6,   /* the cluster must be quorate */
    RUN_ON_GUEST = 1 << 7,  /* the action applies to the one selected guest, on its node */
    RUN_ON_LINK = 1 << 8,   /* targets one selected network interface, and its node */
    RUN_TAKES = 1 << 9,     /* removes something: the palette lists it last */
    RUN_ON_VM = 1 << 10,    /* VMs only; not offered for containers */
    RUN_ON_ONE = 1 << 11,   /* the action's form handles only one guest at a time */
    RUN_IN_PANE = 1 << 12,  /* runs in a terminal pane, since its output goes on */
    RUN_ON_CT = 1 << 13,    /* containers only */
    RUN_TRAITS = RUN_TAKES | RUN_ON_VM | RUN_ON_CT | RUN_ON_ONE |
                 RUN_IN_PANE, /* descriptive RUN_ flags; the others are preconditions */
};

typedef struct {
    const char *name;  /* for rebinding: "guest.start", "sort" */
    const char *label; /* display text: "start" */
    const char *keys;  /* default keys, space-separated; may be NULL */
    const char *menu;  /* its key in the action menu; may be NULL */
    unsigned where;
    ActionCommand command;
    int act; /* a GuestAction for guest actions, else -1 */
    Danger danger;
    const char *method;
    /* Further parameters as JSON, or a view's name. For DO_RUN, the command line that runs its
     * steps (background.h), with the placeholders {at} and {member} (SSH targets), {node},
     * {guest}, {network}, {confirm} and the form's fields; if NULL, the method is called. */
    const char *params;
    const char *field; /* the one parameter to ask for; run.c has its form */
    const char *help;
    unsigned needs;            /* RUN_* flags, for DO_RUN, DO_FORM, and DO_MOVE on nodes */
    const WireParameter *form; /* DO_RUN: the form's fields; may be NULL */
    const char *synonyms;      /* other search terms, for the palette; may be NULL */
    bool places;   /* DO_FORM: the cluster chooses the node, unless the user selected one */
    bool any_node; /* DO_FORM: Ctrl-N can switch nodes even if a list row supplied parameters */
    bool reports;  /* task failure reports a finding, not bad input: do not reopen the form */
    bool retired;  /* not in palette or help; only a view offers it */
    bool in_turn;  /* several guests go one at a time, until one fails */
    bool of_site; /* its parameter `site` is a second site; its dialogs name this cluster too */
    /* Form layout. Space-separated parameter names; each may be NULL. */
    const char *only;     /* if set, the only optional fields that the form shows */
    const char *usual;    /* the optional fields that are not under "More" */
    const char *rare;     /* the fields under "More"; set either this or `usual` */
    const char *button;   /* button text, e.g. "Create"; default: the label's first word */
    const char *confirms; /* parameter whose value is typed to confirm; default: object name */
    bool recovery;        /* opens the recovery page of its node, in place of a form */
    /* Turns the values of `form` into the method's parameters, in place. May be NULL. */
    void (*compose)(json_t *params);
    /* Returns the method that the agent calls once the action's own has succeeded for the guest
     * `name`, and its new parameters in *next; or NULL if these values need none. May be NULL.
     */
    const char *(*then)(const json_t *params, const char *name, json_t **next);
    bool tells_then;     /* the result line is about that second call */
    const char *outcome; /* message for steps that print no result; may be NULL */
    /* Displays the method's result, if the user needs to see it. May be NULL. */
    void (*shows)(struct Console *console, const json_t *result);
    /* The same for the method's task, once it has ended in any way. May be NULL. */
    void (*shows_task)(struct Console *console, const json_t *params, const json_t *task);
    /* Replaces the confirmation: it takes ownership, and sends the call if the user agrees. May
     * be NULL. */
    void (*confirm)(struct PendingAction *pending);
} Action;

#define ACTION_KEYS_MAX 4

/* The rows name the dialogs of some actions, so they are above all code that reads them. Call
 * actions_register() at start, before any other function here; it hands the rows to
 * action_table_init(). */
void actions_register(void);
void action_table_init(const Action *rows, guint count);

/* Returns the table of all console actions, terminated by a row without a name. */
const Action *actions(void);
guint action_count(void);
/* Also finds an action by a former name, which users' key bindings may have. */
const Action *action_find(const char *name);
/* Returns TRUE if the action applies to selected objects rather than to the screen. */
bool action_operates_on_objects(const Action *action);
/* Returns TRUE if the action stops, destroys or removes something. Such actions are never on a
 * single key, and are listed last. */
bool action_is_dangerous(const Action *action);
/* Returns what a call with these parameters (NULL: none) destroys permanently, according to the
 * method's row; or NULL. */
const char *action_data_loss_warning(const Action *action, const json_t *params);
/* Returns TRUE if the call must be confirmed by typing a name. */
bool action_needs_typed_name(const Action *action, const json_t *params);
/* Returns TRUE if the action needs confirmation: pressing y, or typing a name. */
bool action_needs_confirmation(const Action *action, bool after_form);
bool action_has_form(const Action *action);
bool action_runs_subcommand(const Action *action);
/* Whether one call of the action can apply to several guests. */
bool action_accepts_many_guests(const Action *action);
/* Returns the words of the method's command, "guest snapshot". The caller frees them. */
char *action_command_name(const Action *action);
/* Returns a new object with those of the parameters that the action's method takes. */
json_t *action_copy_accepted_params(const Action *action, const json_t *params);
/* Adds to params the text that the user typed at the action's prompt (Action.field). */
void action_add_input_to_params(const Action *action, const char *typed, json_t *params);
/* Return the capitalized label, and the button text. The caller frees them. */
char *action_title(const Action *action);
char *action_button_label(const Action *action);
/* Returns TRUE if the action opens one object's page, console or log. */
bool action_opens_object(const Action *action);

/* A user's key binding: the action's name and its space-separated keys. */
typedef struct {
    const char *action;
    const char *keys;
} ActionBinding;

typedef struct ActionKeyBindings ActionKeyBindings;
/* Returns the default keys, overridden by bindings. Fails with WIRE_ERROR_CONFIG for an unknown
 * action or key. */
ActionKeyBindings *action_key_bindings_new(const ActionBinding *bindings, guint count,
                                           GError **error);
void action_key_bindings_free(ActionKeyBindings *keys);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ActionKeyBindings, action_key_bindings_free)
/* Returns the first action bound to key in the context `where`, or NULL. */
const Action *action_for_key(const ActionKeyBindings *keys, Key key, unsigned where);
/* Writes the name of the action's first key, or "", into buffer. */
const char *action_key_text(const ActionKeyBindings *keys, const Action *action, char *buffer,
                            size_t size);

/* Returns the node to query about the cluster: a quorate one if possible, since others may see
 * less, and preferably not `avoid`. Returns NULL if none is reachable. */
const ModelNode *action_choose_node_to_query(const Model *model, const ModelNode *avoid);

/* Returns the node to call about a guest: its own. While that is lost, another member serves
 * the guest's backups and its data in the cluster's store. */
const ModelNode *action_node_to_call_for_guest(const Action *action, const Model *model,
                                               const ModelObject *guest);

/* Returns TRUE if the action can ever apply to such an object (a container never gets an NMI).
 * Inapplicable actions are hidden; temporarily unavailable ones are greyed out. */
bool action_applies_to(const Action *action, const ModelObject *object);

/* Returns why the action is unavailable for object now (free with g_free), or NULL if it is
 * available. readonly: the console is read-only. object may be NULL for an action on the
 * cluster, or on a node that is chosen later. */
char *action_refusal(const Action *action, const Model *model, const ModelObject *object,
                     bool readonly);
/* Returns why the user's role on the node does not permit the method, or NULL if it may. method
 * may be NULL. The caller frees the text. */
char *action_refusal_for_missing_role(const ModelNode *node, const WireMethod *method);
/* Whether the user's role permits the method for the object, which may be a guest of a pool. */
bool action_role_permits(const Model *model, const ModelObject *object, const char *method);
/* Returns the first object's refusal if the action is available for no object, else NULL. */
char *action_refusal_if_no_target_allowed(const Action *action, const Model *model,
                                          const GPtrArray *objects, bool readonly);
/* Like action_refusal(), for an action started from a console page that has already chosen the
 * node (NULL: none is reachable) and possibly a guest. */
char *action_refusal_on_node(const Action *action, const Model *model, const ModelNode *node,
                             const ModelGuest *guest, bool readonly);

/* Adds the objects that the action is available for to the empty array `able`. Returns their
 * names and what is left out (g_free): "db1 db2. Left out: web1 (it is stopped)". */
char *action_describe_targets(const Action *action, const Model *model,
                              const GPtrArray *objects, GPtrArray *able);
