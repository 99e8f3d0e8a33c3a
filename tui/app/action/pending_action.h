/* action/pending_action - the state of an action between the key press and the agent call.
 * Shared by:
 *
 *      call.c         the target node and object, the call, and its result
 *      form/forms.c   the form, if it has one
 *      form/offers.c  the choices for the form's fields
 *      confirm.c      the confirmation before data loss
 *      background.c   steps that run as a command
 *
 * A PendingAction has one owner at a time: a dialog, its pending calls, or the console as its
 * draft. A function that takes ownership frees it or passes it on. */
#pragma once

#include "backend/base/danger/consent.h"
#include "tui/app/action/call.h"
#include "tui/app/core/core.h"
#include "tui/widget/method_form.h"

#define ASKING_DEADLINE 30000 /* ms */

/* How a form or a confirmation hands its action back to call.c, which has opened it. These are
 * pending_action_submit(), confirm_and_send_action(), pending_action_send() and
 * console_begin_action(). */
typedef struct {
    void (*submit)(struct PendingAction *pending, json_t *params);
    void (*confirm)(struct PendingAction *pending);
    void (*send)(struct PendingAction *pending);
    void (*begin)(Console *console, const Action *action, const ActionCall *call);
} PendingSteps;

typedef struct PendingAction {
    Console *console;
    const PendingSteps *steps;
    const Action *action;
    Cluster *cluster;
    Model *model;       /* the cluster's inventory */
    char *node;         /* target node, by name: its index may change while the user types */
    char *about;        /* for the title: "vm/100 web", "3 guests"; NULL: only the node */
    char *name;         /* name of the action's target object, or NULL */
    char *notice;       /* why the cluster has chosen the node, or NULL */
    char *loss, *only;  /* see ActionCall */
    InventoryRef guest; /* the single target guest; its id is empty if there is none */
    GArray *subjects; /* of InventoryRef: the target guests, if there are several; else NULL */
    json_t *given, *preset, *facts, *now, *running, *offers, *known,
        *typed;       /* see MethodFormSetup */
    bool at_once;     /* skip the form if `preset` has all required values */
    json_t *disks;    /* the single target guest's disks, if the form needs them; or NULL */
    json_t *warnings; /* about the submitted parameters; shown with the result */
    GError *problem;  /* why the form is shown again */
    json_t *params;   /* the last submitted parameters, including the fixed ones */
    Consent consent;  /* the obstacles that the user has accepted for `params` */
    char *task;       /* ID of the task that the last submission started, or NULL */
    gint64 submitted; /* monotonic */
    GArray *held;     /* of Key: keys typed while the next dialog loads; else NULL */
    char *placed;     /* node that placement chose; kept while searching others for images */
    guint searches;   /* nodes still to be queried */
    guint waiting;    /* replies that the form is waiting for */
    char *lacks;      /* why the form cannot open, or NULL */
    /* Form to go back to if this one fails to open after Ctrl-N. */
    struct PendingAction *previous;
    void (*show_plan)(struct PendingAction *pending, const json_t *plan);
} PendingAction;

/* pending_action.c */
PendingAction *pending_action_new(Console *console, const PendingSteps *steps,
                                  const Action *action, const ModelNode *node);
void pending_action_free(gpointer pending);
/* Returns the action's node, or NULL if it is gone. */
const ModelNode *pending_action_get_node(const PendingAction *pending);
/* Returns the index of the node that gets the call. Without a node, returns an invalid index,
 * so that the call fails with an error. */
guint pending_action_choose_node(const PendingAction *pending);
/* Calls a method on the action's node; the reply callback must call
 * pending_action_mark_rpc_done() first. Steals params. */
void pending_action_send_rpc(PendingAction *pending, const char *method, json_t *params,
                             RpcReply reply, gpointer user);
void pending_action_mark_rpc_done(const PendingAction *pending);
/* Starts buffering keys, which would otherwise trigger other actions in the list below. */
void pending_action_start_key_buffering(PendingAction *pending);
/* Stops buffering keystrokes and returns them in an array that the caller unrefs; NULL if the
 * user cancelled or the console is exiting. */
GArray *pending_action_steal_typeahead(PendingAction *pending);
/* Takes ownership of pending. */
void pending_action_keep_as_draft(PendingAction *pending);
/* Wraps pending as user data for a dialog, which may close without an answer. The dialog's
 * callback steals it from the box. */
PendingAction **pending_action_alloc_pointer(PendingAction *pending);
void free_boxed_pending_action(gpointer box);
const WireParameter *pending_action_parameters(const PendingAction *pending);

/* Returns the action that buffers keys while it waits for a node's reply, or NULL. */
PendingAction *console_get_opening_form(const Console *console);
void console_cancel_opening_form(Console *console);
/* Returns the last form that has not succeeded, or NULL. */
PendingAction *console_get_draft(const Console *console);
void console_discard_draft(Console *console);
void console_init_forms(Console *console);
void console_free_forms(Console *console);

/* call.c: these take ownership of pending. */
void pending_action_submit(PendingAction *pending,
                           json_t *params); /* stolen; NULL: the user cancelled */
void pending_action_send(PendingAction *pending);

/* form/forms.c */
bool form_has_fields(const PendingAction *pending);
/* These show the form and take ownership of pending. form_open() first queries the node for
 * choices; form_open_on_auto_chosen_node() also lets the cluster choose that node. */
void form_open(PendingAction *pending);
void form_open_on_auto_chosen_node(PendingAction *pending);
void form_show(PendingAction *pending);
/* Reopens the form on the node it had before Ctrl-N. Returns FALSE if there is none. */
bool form_reopen_previous(PendingAction *pending, const char *reason);

/* form/layouts.c: applies the action's layout, if it has one, to setup, whose `user` is a
 * pending_action_alloc_pointer(). Adds the layout's suggestions to pending->offers. */
void form_apply_layout(const PendingAction *pending, MethodFormSetup *setup);

/* form/offers.c */
/* Returns the storage of that name on the action's node, or NULL. */
const ModelStorage *form_choices_find_node_storage(const PendingAction *pending,
                                                   const char *name);
void form_choices_fill_from_inventory(PendingAction *pending);
/* Queries the node for the choices of the form's fields. Calls `ready`, possibly at once, when
 * all replies are in. If the form cannot open, pending->lacks then says why. */
void form_choices_fetch_from_node(PendingAction *pending,
                                  void (*ready)(PendingAction *pending));
/* Shows the value that an empty field stands for, unless value is "". */
void form_choices_add_default(const PendingAction *pending, const char *parameter,
                              const char *value);
/* Adds the parameters that the chosen values imply: a backup's storage, a download's name. */
void form_choices_add_implied_params(const PendingAction *pending, json_t *params);

/* confirm.c: asks for confirmation if needed and sends the call. Takes ownership of pending. */
void confirm_and_send_action(PendingAction *pending);
/* Asks the agent for a dry run, and shows its plan in the confirmation. */
void confirm_with_dry_run(PendingAction *pending);
/* Calls the action's method with its parameter `plan` or `preview`, and passes the result and
 * pending to `show`. Keys typed meanwhile are dropped. Takes ownership of pending. */
void confirm_with_own_plan(PendingAction *pending, const char *parameter,
                           void (*show)(PendingAction *pending, const json_t *plan));

/* Returns the first line of a confirmation, which names both clusters; to be g_freed. */
char *confirm_name_both_sites(const PendingAction *pending);
