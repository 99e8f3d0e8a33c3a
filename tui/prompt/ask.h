/* prompt/ask - questions on the person's terminal, not on stdin or stdout.
 *
 * A command that the console runs (tui/app/action/background.h) has ASK_DIALOG_VARIABLE in its
 * environment and no terminal. It writes each question to standard output, as a line of
 * ASK_DIALOG_MARK and a JSON object:
 *
 *     {"text": "Keep it?", "seconds": 60}                                   yes or no
 *     {"text": "Import?", "change": true}                                   or ["change"]
 *     {"title": .., "marks": [{"label": .., "note": .., "refusal": ..}]}    their places
 *     {"title": .., "text": .., "fields": [{"label": .., "echo": false}]}   fields
 *     {"edit": "the text", "name": "notes.txt", "max": 65536}               for the editor
 *
 * It reads the answer from standard input as a line of JSON: an array with a string for each
 * field, or null for no. An editor that has failed gives [null, "why"]. Whatever else the
 * command writes is cleaned of control characters, so no text of a node can pass for a
 * question.
 */
#pragma once

#include "tui/connection/prompt.h"

#include <jansson.h>

#define ASK_DIALOG_VARIABLE "GANTRY_DIALOG"
#define ASK_DIALOG_MARK     '\036'

/* Whether the console shows what this command says and asks. */
gboolean ask_is_dialog(void);

/* One answer a field, to be freed with prompt_answers_free(); NULL when there is
 * no terminal, or at end of file or Ctrl-C. Blocks. */
char **ask_on_terminal(const Prompt *prompt);

/* Whether somebody can be asked. */
gboolean ask_is_possible(void);

/* A line for one question of our own; NULL as above. */
char *ask_line(const char *question);

/* The same for a question that has "[y/N]" at or near its end. seconds: after so many the
 * answer is of no use any more; 0: never. */
char *ask_yes_or_no(const char *question, int seconds);

typedef enum { ASK_NO, ASK_YES, ASK_CHANGE } AskAnswer;
/* A question about a plan, without its keys. changeable: that is a third answer. */
AskAnswer ask_yes_no_change(const char *question, gboolean changeable);

/* Only in a dialog: which of the items the person marks, as a new array of their places; NULL
 * when the list was left. */
json_t *ask_marks(const char *title, json_t *items);

/* The text as the person leaves it in their editor; see edit_text(). */
char *ask_edit(const char *text, const char *name, gsize max, GError **error);

/* A secret: asked for without echo when standard input is a terminal, else its next line. NULL
 * as above. */
char *ask_secret(const char *label);
