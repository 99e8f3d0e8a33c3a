/* prompt/ask - prompts on the user's terminal, not on stdin or stdout.
 *
 * A command run by the console (tui/app/action/background.h) has ASK_DIALOG_VARIABLE in its
 * environment and no terminal. It writes each question to standard output, as a line of
 * ASK_DIALOG_MARK and an AskQuestion.
 *
 * It reads the answer from standard input as a line of JSON: an array with a string for each
 * field, or null for no. A failed editor gives [null, "why"]. All other output of the command
 * is stripped of control characters, so text from a node cannot forge a question. */
#pragma once

#include "backend/wire/struct.h"
#include "tui/connection/prompt.h"

#include <jansson.h>

#define ASK_DIALOG_VARIABLE "GANTRY_DIALOG"
#define ASK_DIALOG_MARK     '\036'

/* By its members, it is one of:
 *
 *     text, seconds         yes or no
 *     text, change          yes, no or ["change"]
 *     title, marks          AskMarks; the answer has the indexes of those that are marked
 *     title, text, fields   AskFields
 *     edit, name, max       a text for the editor, its file's name, and its limit in bytes
 *     reason, remedy_call   of an error; it has no answer
 *     guests                DowntimeGuests for the table of the next question; likewise */
/* clang-format off */
#define ASK_QUESTION(X)                                                                        \
    X(STRING, title) X(TEXT, text) X(INTEGER, seconds) X(BOOLEAN, change) X(JSON, marks)       \
    X(JSON, fields) X(STRING, edit) X(STRING, name) X(INTEGER, max) X(STRING, reason)          \
    X(JSON, remedy_call) X(JSON, guests)
WIRE_STRUCT(AskQuestion, ask_question, ASK_QUESTION)

/* refusal: why it cannot be marked. singly: it must be chosen by itself, so there is no row
 * for all. */
#define ASK_MARK(X)                                                                            \
    X(TEXT, label) X(STRING, note) X(STRING, refusal) X(BOOLEAN, marked) X(BOOLEAN, singly)
WIRE_STRUCT(AskMark, ask_mark, ASK_MARK)
/* clang-format on */

#define ASK_FIELD(X) X(TEXT, label) X(BOOLEAN, echo)
WIRE_STRUCT(AskField, ask_field, ASK_FIELD)

/* Returns TRUE if the console displays this command's output and questions. */
gboolean prompts_are_shown_in_tui_dialog(void);

/* One string per field. g_auto(AskAnswers) wipes and frees them. */
typedef char **AskAnswers;
G_DEFINE_AUTO_CLEANUP_FREE_FUNC(AskAnswers, prompt_answers_free, NULL)

/* Returns NULL without a terminal, at end of file, or on Ctrl-C. Blocks. */
AskAnswers ask_on_terminal(const Prompt *prompt);

gboolean ask_can_prompt_user(void);

/* Prompts for one line. Returns NULL in the same cases as ask_on_terminal(). */
char *ask_line(const char *question);

/* Like ask_line(); question omits the key hint. seconds: when the change that it asks about is
 * undone; 0: never. */
char *ask_yes_or_no(const char *question, int seconds);

typedef enum { ASK_NO, ASK_YES, ASK_CHANGE } AskAnswer;
/* Asks about a plan; question omits the key hint. changeable: also offer the answer
 * "change". */
AskAnswer ask_yes_no_or_change(const char *question, gboolean changeable);

/* Only in a dialog: returns a new array with the indexes of the items that the user marks, or
 * NULL if cancelled. */
json_t *ask_select_items(const char *title, json_t *items);

/* Only in a dialog: adds the guests to the plan that the next question shows. */
void ask_add_affected_guests(const json_t *guests);

/* Returns the text as edited in the user's editor; see edit_text(). */
char *ask_in_editor(const char *text, const char *name, gsize max, GError **error);

/* Reads a secret from standard input: without echo on a terminal, otherwise the next line.
 * Returns NULL at end of file or on Ctrl-C. */
char *ask_secret(const char *label);
/* Overwrites and frees a secret, which may be NULL. */
void secret_wipe_and_free(char *secret);
