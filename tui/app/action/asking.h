/* action/asking - an action on its way from the key to the agent. For the files that take it
 * there:
 *
 *     call.c      which node and object it is about; the call; what came of it
 *     form/forms.c     the form, if it has one            form/offers.c    what there is to
 * choose from confirm.c   the question before a loss         background.c  steps that are a
 * command's
 *
 * An Asking has one owner at a time: a dialog, the calls that are under way for it, or the
 * console as its draft. A function that takes one over frees it or hands it on.
 */
#pragma once

#include "tui/app/console_private.h"

#define ASKING_DEADLINE 30000 /* ms */

typedef struct Asking {
    Console *console;
    const Action *action;
    Cluster *cluster;
    char *node;        /* by name: its place may be another's when the person is through */
    char *about;       /* for the title: "vm/100 web", "3 guests"; NULL: only the node */
    char *name;        /* of its object, or NULL */
    char *notice;      /* why the cluster has chosen the node, or NULL */
    char *loss, *only; /* see ActionCall */
    GArray *subjects;  /* of Subject: all its guests, where they are several; else NULL */
    json_t *given, *preset, *facts, *now, *running, *offers, *known,
        *typed;        /* MethodFormSetup */
    json_t *snapshots; /* of its guest, for the question before a rollback */
    GError *problem;   /* why the form is back */
    json_t *params;    /* of the last submission, with the given ones */
    gint64 submitted;  /* monotonic */
    GArray *held;   /* of Key, typed while a node is asked for the next dialog; NULL: none is */
    char *placed;   /* the cluster's choice, while other nodes are asked for images; or NULL */
    guint searches; /* nodes that are left to ask */
    guint waiting;  /* answers that the form waits for */
    char *lacks;    /* why there can be no form, or NULL */
    struct Asking *previous; /* of the node that Ctrl-N has left, until this form is open */
} Asking;

/* call.c */
Asking *asking_new(Console *console, const Action *action, const ModelNode *node);
void asking_free(gpointer asking);
/* As the user of a dialog, which may go without an answer. Its callback steals the asking. */
Asking **asking_box(Asking *asking);
void asking_box_free(gpointer box);
/* NULL: the node is gone. */
const ModelNode *asking_node(const Asking *asking);
/* Calls a method of the node that the action goes to; the reply must begin with
 * asking_answered(). Steals params. */
void asking_ask(Asking *asking, const char *method, json_t *params, RpcReply reply,
                gpointer user);
void asking_answered(const Asking *asking);
/* The submitted parameters that the action's method takes, as a new object. */
json_t *asking_method_params(const Asking *asking);
/* Keeps the keys from now on: in the list below, they would be other actions. */
void asking_hold_keys(Asking *asking);
/* Ends that. NULL when the person has given up or the console ends; else the keys, to be
 * unreffed. */
GArray *asking_release_keys(Asking *asking);
/* These take it over. */
void asking_submit(Asking *asking, json_t *params); /* stolen; NULL: the person has left */
void asking_send(Asking *asking);

/* form/forms.c */
const WireParameter *asking_parameters(const Asking *asking);
/* Whether the person has a field to fill in. */
bool form_asks_anything(const Asking *asking);
/* These take it over. The first two ask the node for choices, and the second first asks the
 * cluster which node it is to be. */
void form_open(Asking *asking);
void form_open_placed(Asking *asking);
void form_show(Asking *asking);
/* Returns to the node that Ctrl-N has left. FALSE when there is none. */
bool form_fall_back(Asking *asking, const char *why);

/* form/offers.c */
/* From the model. */
void offers_add_known(Asking *asking);
/* From the node. Calls `ready` when all have answered, which may be at once; `lacks` says then
 * whether the form can't open. */
void offers_ask(Asking *asking, void (*ready)(Asking *asking));
/* Adds what goes with the chosen values: the storage that a backup is on, a download's name. */
void offers_complete(const Asking *asking, json_t *params);

/* confirm.c: asks, if the action needs that, and sends. Takes it over. */
void confirm_and_send(Asking *asking);
