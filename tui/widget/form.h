/* widget/form - a question: text, fields, and what Enter will do.
 *
 * Four uses: a confirmation without fields (y does it, Enter does not: nothing
 * happens by leaning on Enter); a confirmation that wants a word typed exactly;
 * fields to fill in (a password, a new name); and a text that is only read.
 *
 * A form that comes up by itself (`uncalled`) shows an empty box first. It takes no key until
 * FORM_PAUSE after it was drawn, nor while keys go on coming, and only then says what it asks.
 */
#pragma once

#include "tui/widget/overlay.h"

#define FORM_FIELDS_MAX 16
#define FORM_PAUSE      500 /* ms */

typedef struct {
    const char *label;
    const char *value; /* may be NULL */
    bool hidden;
} FormField;

/* answers: one string a field and NULL; NULL instead when it was left with Esc.
 * Valid during the call. */
typedef void (*FormAnswer)(const char *const *answers, gpointer user);

typedef struct {
    const char *title;
    const char *text;    /* may have several lines; is wrapped */
    const char *consent; /* what Enter or y does: "stop 3 guests"; NULL: it is only read */
    const char *leave;   /* what Esc does; may be NULL */
    const char *word;    /* the first field must be exactly this; may be NULL */
    bool danger;
    bool difference; /* lines of the text that begin with + or - are added or removed ones */
    /* Another way out, on a key of its own: "Or: Ctrl-N makes a new guest". The form ends
     * without an answer. */
    struct {
        Key key;
        const char *text; /* NULL: the key is only named in the last line */
        const char *label;
        void (*chosen)(gpointer user);
    } other;
    bool uncalled;
    FormField fields[FORM_FIELDS_MAX];
    guint count;
    FormAnswer answer; /* may be NULL */
    gpointer user;
    GDestroyNotify free_user;
} FormSetup;

/* Copies everything in it. */
Overlay *form_new(const FormSetup *setup);
/* Replaces the text of an overlay that form_new() has made. */
void form_set_text(Overlay *form, const char *text);
