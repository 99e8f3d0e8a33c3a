/* action/call - the one way from a page to a method: its form, the question before a loss, the
 * call, and the message that says what came of it.
 *
 * The action's row and the method's row decide what the person is asked:
 *
 *   DO_FORM                          the form, without the parameters that are given
 *   the method's row has `loses`     what is lost, and the name must be typed; that also fills
 *   or `confirm`, or DANGER_NAME     the parameter `confirm`
 *   DANGER_ASK, RUN_TAKES            a question that y answers and Enter does not
 *   none of these                    nothing: it is done at once
 *
 * A refusal (role, --readonly, a node that is not reached) is said in the status line. A page
 * learns of the outcome by asking its source again when console->pending has fallen to 0 or a
 * task has ended; Action.shows gets an answer that only the person may see.
 */
#pragma once

#include "tui/app/action/action.h"
#include "tui/app/page/view.h"

#define CALL_ANY_NODE G_MAXUINT

/* Every json_t is an object by parameter, is stolen, and may be NULL; so may the strings be,
 * which are copied. */
typedef struct {
    guint node;       /* that is called; CALL_ANY_NODE: a quorate one, if there is one */
    const char *name; /* of what it is about: for the title, the message, and to be typed */
    json_t *given;    /* fixed values, which the form does not show; "guest" is an id */
    json_t *now;      /* the present values: the form sends only what is changed */
    json_t *preset;   /* what fields hold at first; sent like typed values */
    const char *loss; /* sentences on what this very call loses; the method's own follow */
    const char *only; /* the only fields that the form has, with blanks between */
} ActionCall;

void console_call(Console *console, const Action *action, const ActionCall *call);
