/* widget/choices - the values that a field of a form offers, and the keys that pick among them.
 *
 * The field's text is the value; the choices only help to write it. Typing narrows the choices
 * to those that contain the typed text. Left and Right put one after the other into the field.
 *
 * The text of a list has commas between its words, and typing narrows by the last word. There
 * Left and Right move a highlight, and Space adds the highlighted choice to the list or takes
 * it out.
 */
#pragma once

#include "tui/widget/input.h"

#include <jansson.h>

typedef struct {
    GPtrArray *words; /* char *; NULL: the field offers nothing. "" stands for the default. */
    json_t *about;    /* by word, the offers that have a label or a note; may be NULL */
    bool several;     /* the field is a list */
    bool closed;      /* no other text can be typed */
    bool none;        /* "" stands for nothing, and for no default */
    bool after_comma; /* the last key has typed a comma */
    char *typed;      /* what narrows the words; NULL: nothing does */
    guint highlight;  /* in a list: the index among the words that match */
} Choices;

void choices_clear(Choices *choices);
/* Replaces the words with an array of offers; with_default puts "" before them. An offer is a
 * string, or an object with `value` and perhaps `label`, which a closed field shows in its
 * place, and `note`, which stands beside it. */
void choices_set(Choices *choices, const json_t *offers, bool with_default);
/* Takes only the labels and notes of these offers. */
void choices_describe(Choices *choices, const json_t *offers);
/* What people read for the word, and the note beside it or NULL. Both are borrowed. */
const char *choices_label(const Choices *choices, const char *word);
const char *choices_note(const Choices *choices, const char *word);

/* Handles any key that is meant for the field. A pasted key is only text, and chooses nothing.
 */
void choices_key(Choices *choices, Input *input, Key key, bool pasted);
/* The cursor leaves the field. With complete, a typed word that only one choice begins with
 * becomes that choice. */
void choices_leave(Choices *choices, Input *input, bool complete);

/* The rows that all words need in so many columns. Words with notes have a row each. */
int choices_rows(const Choices *choices, const Input *input, int columns);
/* Draws the words that match, scrolled so that the current one is in the box. */
void choices_draw(const Choices *choices, const Input *input, Screen *screen, Box box);
