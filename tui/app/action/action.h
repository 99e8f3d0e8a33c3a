/* action/action - everything that a person can ask for, in one table.
 *
 * A row is a command of the console's own (move, sort, open) or a method of an
 * agent (start a guest). The table drives keys, menus, the palette, help, the
 * line of keys and confirmation. An action that can't be used now is shown
 * greyed with the reason; nothing that stops or destroys sits on a single key.
 *
 * Pure: knows the model, not the screen.
 */
#pragma once

#include "backend/wire/method.h"
#include "tui/model/model.h"
#include "tui/screen/key.h"

#include <stdbool.h>

struct Console;

/* Where an action makes sense: kinds of objects (1 << ObjectKind) and places. */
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
};

typedef enum {
    DANGER_NONE, /* done at once for one object, asked for several */
    DANGER_ASK,  /* asked, with y */
    DANGER_NAME, /* the object's name must be typed */
} Danger;

typedef enum {
    DO_NONE, /* calls a method */
    DO_OPEN,
    DO_BACK,
    DO_QUIT,
    DO_PALETTE,
    DO_MENU,
    DO_HELP,
    DO_FILTER,
    DO_SORT,
    DO_REVERSE,
    DO_COLUMNS,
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
    DO_VIEW, /* the view that params names */
    DO_REPAINT,
    DO_RETRY,
    DO_MOUSE,
    DO_CHARTS,
    DO_SPAN,
    DO_SKIN,
    DO_OWN_SETTINGS,
    DO_CONSOLE,
    DO_SHELL,
    DO_PANE, /* back to the console that was left */
    DO_DEFINITION,
    DO_SYSLOG,
    DO_RUN,  /* is about a node, which is chosen first, or about the cluster; may have steps */
    DO_MOVE, /* shows a plan, and asks where to before it for guests */
    DO_FORM, /* asks for the method's parameters, and calls the node that is chosen */
} ActionDo;

/* What an act on a node or the cluster needs before it can be offered. */
enum {
    RUN_ON_NODE = 1 << 0,   /* is about one node, chosen first where none is */
    RUN_AT_NODE = 1 << 1,   /* and asks that node, which must be reached */
    RUN_BY_MEMBER = 1 << 2, /* asks a member of the cluster, another one than the node */
    RUN_CLUSTERED = 1 << 3, /* the node must be in a cluster */
    RUN_ALONE = 1 << 4,     /* the node must be in none */
    RUN_MISSING = 1 << 5,   /* the node must be off */
    RUN_QUORATE = 1 << 6,   /* the cluster must be quorate */
    RUN_ON_GUEST = 1 << 7,  /* is about one guest that is chosen, and its node */
    RUN_ON_LINK = 1 << 8,   /* is about one link that is chosen, and its node */
    RUN_TAKES = 1 << 9,     /* takes something away: the palette offers it last */
    RUN_ON_VM = 1 << 10,    /* containers never have it, and are not offered it */
    RUN_SEVERAL = 1 << 11,  /* one form does for all marked guests */
    RUN_IN_PANE = 1 << 12,  /* its program draws a VM's screen, and needs a terminal */
    RUN_TRAITS = RUN_TAKES | RUN_ON_VM | RUN_SEVERAL |
                 RUN_IN_PANE, /* these say what an act is; the others what it needs */
};

typedef struct {
    const char *name;  /* for rebinding: "guest.start", "sort" */
    const char *label; /* for people: "start" */
    const char *keys;  /* defaults, with spaces; may be NULL */
    const char *menu;  /* its key in the menu of acts; may be NULL */
    unsigned where;
    ActionDo command;
    int act; /* GuestAct for acts on guests, else -1 */
    Danger danger;
    const char *method;
    /* JSON of further parameters, or a view's name. Of DO_RUN the words of the command that has
     * its steps (background.h), with {at} and {member}, targets of SSH, {node}, {guest},
     * {network}, {confirm} and the form's fields; NULL: the method is called. */
    const char *params;
    const char *field;  /* a parameter that is asked for */
    const char *prompt; /* and how */
    const char *help;
    unsigned needs;            /* of DO_RUN, of DO_FORM, and of DO_MOVE on nodes */
    const char *removal;       /* the method that says which paths would go; may be NULL */
    const WireParameter *form; /* of DO_RUN: what is asked for; may be NULL */
    const char
        *synonyms; /* words that people know from elsewhere, for the palette; may be NULL */
    bool places;   /* of DO_FORM: the cluster chooses the node, unless one is selected */
    bool any_node; /* of DO_FORM: Ctrl-N goes to another node, though a row is given */
    bool retired; /* only settings files or a tab name it: the palette and the help leave it out
                   */
    /* Of its form. Names of parameters, with blanks between; each may be NULL. */
    const char *only;   /* it has no other optional fields */
    const char *usual;  /* all other optional fields are under "More" */
    const char *rare;   /* or else these are */
    const char *button; /* "Create"; default: the first word of the label */
    const char
        *confirms;       /* the parameter that names what is lost; default: its object's name */
    const char *plan;    /* of a rollback: the method that tells what else it does */
    const char *outcome; /* of steps whose last words are none; may be NULL */
    /* Gets the method's answer, where that holds something for the person. May be NULL. */
    void (*shows)(struct Console *console, const json_t *result);
    /* For a method with `preview`: appends what its answer says would be deleted to the text of
     * the confirmation, and returns how many objects that is. May be NULL. */
    guint (*victims)(const json_t *preview, GString *text);
} Action;

#define ACTION_KEYS_MAX 4

/* The table, ended by one without a name. */
const Action *actions(void);
guint action_count(void);
const Action *action_find(const char *name);
/* It is about chosen objects, not about the screen. */
bool action_is_act(const Action *action);
/* It stops, destroys or takes away: never on one key, and last where there is a choice. */
bool action_is_dangerous(const Action *action);
/* What a call with these parameters (NULL: none) loses for good, by the method's row; or NULL.
 */
const char *action_loss(const Action *action, const json_t *params);
/* Whether that call needs a name typed. */
bool action_wants_name(const Action *action, const json_t *params);
/* Whether it needs a y at least. */
bool action_wants_yes(const Action *action, bool after_form);
bool action_has_form(const Action *action);
bool action_has_steps(const Action *action);
/* The label with a capital, and the word on its button. The caller frees them. */
char *action_title(const Action *action);
char *action_button(const Action *action);
/* It opens something of one object: its page, its console, its log. */
bool action_opens_object(const Action *action);

/* What the person said of keys: the action's name and its keys with spaces. */
typedef struct {
    const char *action;
    const char *keys;
} ActionBinding;

typedef struct ActionKeys ActionKeys;
/* The table's keys with bindings put over them. WIRE_ERROR_CONFIG for an unknown
 * action or key. */
ActionKeys *action_keys_new(const ActionBinding *bindings, guint count, GError **error);
void action_keys_free(ActionKeys *keys);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ActionKeys, action_keys_free)
/* The first action whose key this is at a place; or NULL. */
const Action *action_for_key(const ActionKeys *keys, Key key, unsigned where);
/* Its first key's name, "" when it has none; into buffer. */
const char *action_key_text(const ActionKeys *keys, const Action *action, char *buffer,
                            size_t size);

/* The node that is asked about the cluster: a quorate one if there is one, since the others
 * may see less, and not that one if it can be avoided. NULL when none is reached. */
const ModelNode *action_member(const Model *model, const ModelNode *but);

/* Whether it can ever be done to such an object: a container never gets an NMI. What never can
 * is not offered; what can't now is grey. */
bool action_is_for(const Action *action, const ModelObject *object);

/* Why this can't be done to that object now, in words to be g_freed; NULL when
 * it can. readonly: the console was started so. object may be NULL for what is about the
 * cluster, or about a node that is chosen later. */
char *action_refusal(const Action *action, const Model *model, const ModelObject *object,
                     bool readonly);
/* The reason of the first when it can be done to none of them; NULL when it can to one. */
char *action_refusal_of_all(const Action *action, const Model *model, const GPtrArray *objects,
                            bool readonly);
/* The same for a call from a page, which has chosen the node (NULL: none is reached) and
 * perhaps a guest. */
char *action_refusal_of_call(const Action *action, const Model *model, const ModelNode *node,
                             const ModelGuest *guest, bool readonly);
