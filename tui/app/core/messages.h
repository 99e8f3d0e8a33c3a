/* core/messages - the status line: its message, the remedy that it offers, and the history. */
#pragma once

#include "tui/app/page/view.h"

/* A message that was shown; the newest is the last of console->messages. */
typedef struct Message {
    gint64 when; /* seconds since 1970 */
    Role role;
    char *text;
    gconstpointer about; /* a later message with the same `about` replaces this one; or NULL */
    InventoryRef task;   /* the task whose log has details; empty id if none */
    json_t *remedy;      /* that of the error in the text, or NULL */
    json_t *outcomes;    /* of a bulk action (outcomes.h), or NULL */
} Message;

/* Create and free console->messages and console->status. */
void console_init_messages(Console *console);
void console_free_messages(Console *console);

/* Shows a message and adds it to the history. Takes ownership of text; task and remedy are
 * copied, and may be NULL. */
void message_show_and_record(Console *console, Role role, char *text, gconstpointer about,
                             const InventoryRef *task, const json_t *remedy);
void console_notify(Console *console, Role role, const char *format, ...) G_GNUC_PRINTF(3, 4);
/* Shows each line of an array, which may be NULL, as a warning. */
void console_show_warnings(Console *console, const GPtrArray *warnings);
/* Says why something can't be done: "Can't start web1: it is running". name may be NULL. */
void console_show_refusal(Console *console, const Action *action, const char *name,
                          const char *reason);
/* Opens a dialog with the text. */
void console_show_error(Console *console, const char *title, const char *text);
/* Shows one of console->messages in the bottom line, until the next key press. */
void console_show_message(Console *console, const Message *message);

/* What the status line has now; borrowed. */
typedef struct {
    const char *text; /* NULL: no message */
    Role role;
    bool answers_dialog; /* show it in place of the dialog's key hints, since the dialog may
                            cover other rows */
    const char *remedy_label; /* what REMEDY_KEY opens; NULL: nothing */
} ShownMessage;

ShownMessage console_get_shown_message(const Console *console);
/* These change only the status line, not the history. */
void console_hide_message(Console *console);
void console_extend_message(Console *console, const char *more);
void console_show_message_in_dialog(Console *console);

/* Until the next key press, REMEDY_KEY opens an error's remedy (copied), or else the log of
 * `task`. Both may be NULL. */
#define REMEDY_KEY (K_F1 + 1)
void console_offer_remedy(Console *console, const json_t *remedy, const InventoryRef *task);
/* Call on each key press. Returns true if REMEDY_KEY opened the offered remedy or task log. */
bool console_handle_suggested_fix_key(Console *console, Key key);
