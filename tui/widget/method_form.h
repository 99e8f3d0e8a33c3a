/* widget/method_form - a form made from a method's row (backend/wire/method.h).
 *
 * A parameter is a field: its label, page, choices, initial value and help are the row's, and a
 * field that is not for what was chosen so far is not shown. Behind the last page is a summary:
 * the command that does the same, and what was found wrong. Only there Enter does it.
 *
 * Tab, Enter and the arrows go from field to field, PgUp and PgDn from page to page, Left and
 * Right through choices. Nothing is asked of an agent here.
 */
#pragma once

#include "backend/wire/method.h"
#include "tui/widget/overlay.h"

/* params: what differs from the initial values, checked; a new object that the callee owns.
 * NULL when the form was left. */
typedef void (*MethodFormAnswer)(json_t *params, gpointer user);

typedef struct {
    const WireMethod *method;
    const char *title;
    const char *command; /* the words before the parameters: "gantry -H node1 guest create" */
    const json_t *given; /* values to begin with, or NULL; without a label they are not asked */
    const json_t *now;   /* what the fields are, where only changes are asked for; or NULL */
    const json_t *running; /* of fields whose change waits, what holds meanwhile; may be NULL */
    const json_t
        *offers;         /* what a parameter may be here: {"storage": ["local", ..]}, or NULL */
    const char *problem; /* what an agent said of them, or NULL: then the summary is shown */
    /* The command takes NAME=VALUE words, initial values are said, too, and an emptied field
     * takes its value away. `chooser`, of such a form, only chooses which fields there are. */
    bool assigns;
    const char *chooser;
    MethodFormAnswer answer;
    /* The cursor came to a field whose values a method tells (its row's `offers`): it is to be
     * called with params, a new object, and its answer given to method_form_offer(). May be
     * NULL. */
    void (*look_up)(Overlay *form, const char *method, json_t *params, gpointer user);
    gpointer user;
    GDestroyNotify free_user;
} MethodFormSetup;

/* The words of a command that says these params, after its verb: what is required, then
 * options; with assigns NAME=VALUE. Free it with g_ptr_array_unref(). */
GPtrArray *method_form_words(const WireMethod *method, const json_t *params, bool assigns);

/* Copies all strings in it, but for the chooser. */
Overlay *method_form_new(const MethodFormSetup *setup);
/* Words by parameter that may be chosen there, or something else typed. Does nothing with an
 * overlay of another kind. */
void method_form_offer(Overlay *form, const json_t *offers);
