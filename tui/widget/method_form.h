/* widget/method_form - a form made from a method's row (backend/wire/method.h).
 *
 * Each parameter is a field. The row gives the field its label, page, unit, choices, initial
 * value and help. The form hides a field that does not apply to what was chosen so far. Rare
 * fields are folded away under "More". F10 or Ctrl-S submits the form from anywhere. Behind the
 * last field come the buttons, with the command that does the same; only there does Enter
 * submit.
 *
 * The form checks a field when the cursor leaves it, and writes what is wrong below that field.
 * An error keeps the form from being submitted. A warning, as for a name that no object has,
 * does not.
 *
 * Tab, Enter, Up and Down go from field to field, and PgUp and PgDn from page to page;
 * choices.h has the keys within a field. The form itself asks no agent.
 */
#pragma once

#include "backend/wire/method.h"
#include "tui/widget/overlay.h"

/* params holds the checked values that differ from the initial ones. typed holds the texts of
 * the fields that the person changed, for MethodFormSetup.typed. The callee owns both objects.
 * Both are NULL when the person has left the form. */
typedef void (*MethodFormAnswer)(json_t *params, json_t *typed, gpointer user);

/* Every json_t here is an object by parameter, and may be NULL. */
typedef struct {
    const WireParameter *parameters;
    const char *title;
    const char *command; /* the words before the parameters: "gantry -H node1 guest create"; may
                            be NULL */
    const char *button;  /* "Create" */
    const char *notice;  /* stands in the place of the help until the first key; may be NULL */
    /* Names of parameters, with blanks between; each may be NULL. */
    const char *only;      /* the form has no other optional fields, and one page */
    const char *usual;     /* all other optional fields are under "More" */
    const char *rare;      /* or else these are */
    const json_t *given;   /* fixed values, which the form does not show */
    const json_t *preset;  /* values to begin with, which count as typed ones do */
    const json_t *facts;   /* what the rows' `when` may ask about the object: {"type": "vm"} */
    const json_t *now;     /* the present values, when the form asks for changes */
    const json_t *running; /* the values that hold until a pending change applies */
    const json_t *offers;  /* the choices (choices.h): {"storage": ["local", ..]} */
    const json_t *known;   /* all valid names, as keys; the form warns of others */
    /* For a form that comes back after a refusal. The problem stands at the field that it
     * names. */
    const json_t *typed;
    const GError *problem;
    /* The command takes NAME=VALUE words, initial values are among them, and an emptied field
     * removes its value. In such a form, `chooser` only chooses which fields there are. */
    bool assigns;
    const char *chooser;
    MethodFormAnswer answer;
    /* The cursor has come to a field whose choices a method tells (`offers` in its row). The
     * callee owns params, calls that method, and gives the answer to method_form_offer(). May
     * be NULL. */
    void (*look_up)(Overlay *form, const char *method, json_t *params, gpointer user);
    /* The person has pressed Ctrl-N: the form ends without an answer, and the callee, who owns
     * typed, opens it for another node. NULL: the form is for this node alone. */
    void (*next_node)(json_t *typed, gpointer user);
    gpointer user;
    GDestroyNotify free_user;
} MethodFormSetup;

/* Whether the form would have a field. It takes only parameters, given and only. */
bool method_form_asks(const MethodFormSetup *setup);
/* The form copies what it needs of the setup, except the parameters and the chooser. */
Overlay *method_form_new(const MethodFormSetup *setup);
/* Gives fields new choices. Does nothing to an overlay of another kind. */
void method_form_offer(Overlay *form, const json_t *offers);
