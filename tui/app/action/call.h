/* action/call - how a page calls a method: the form, the confirmation before data loss, the
 * call, and the result message.
 *
 * The action's row and the method's row determine what the user is asked:
 *
 *    DO_FORM                          the form, without the given parameters
 *    the method's row has `loses`     shows what is lost and requires typing the name, which
 *    or `confirm`, or DANGER_NAME     also fills the parameter `confirm`
 *    DANGER_ASK, RUN_TAKES            a confirmation with y; Enter does not confirm
 *    none of these                    nothing: the call is made at once
 *
 * A refusal (role, --readonly, an unreachable node) is shown in the status line. A page sees
 * the result by reloading its source when console->pending drops to 0 or a task ends;
 * Action.shows gets a result that only the user may see. */
#pragma once

#include "tui/app/action/action.h"
#include "tui/app/page/view.h"

#define CALL_ANY_NODE G_MAXUINT

/* Every json_t is an object keyed by parameter, is stolen, and may be NULL. The strings are
 * copied, and may also be NULL. */
typedef struct {
    guint node;       /* the node to call; CALL_ANY_NODE: a quorate one, if possible */
    const char *name; /* the object's name, for title, message and confirmation */
    json_t *given;    /* parameter values that the form does not show; "guest" is a guest ID */
    json_t *now;      /* the current values: the form sends only changes */
    json_t *preset;   /* initial field values; sent as if typed */
    const char *loss; /* warning of what this call destroys; shown before the method's own */
    const char *notice; /* text naming the part of the guest that the form edits */
    const char *only;   /* the form's only fields, space-separated */
} ActionCall;

void console_begin_action(Console *console, const Action *action, const ActionCall *call);
/* Shows the action's form and confirmation, and calls it for the targets. preset
 * (may be NULL) fills fields. at_once: skip the form if no required value is missing. */
void console_open_action_form(Console *console, const Action *action, const GPtrArray *targets,
                              const json_t *preset, bool at_once);
/* Returns why the action is unavailable now; free it with g_free. */
char *console_action_refusal(Console *console, const Action *action, const GPtrArray *targets);
/* Buffers a key for a form that is about to open. Returns FALSE if there is no such form. */
bool console_buffer_key_while_form_opens(Console *console, Key key);
/* Asks for a node, and starts the action there. */
void console_choose_node(Console *console, const Action *action);
