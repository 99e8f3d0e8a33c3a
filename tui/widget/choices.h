/* widget/choices - the list of a form field's choices.
 *
 * The field's text is the value. Typing narrows the list, and leaving the field accepts the
 * highlighted row. A field that also takes other values lists the typed text first, so that it
 * is never replaced unasked. The arrows step through the rows.
 *
 * In a field for several values, typing narrows by the last word, and Space ticks a row. If
 * their order matters, < and > move it.
 *
 * F4 opens the list: it grows and takes the keys, and typing searches the details too. */
#pragma once

#include "backend/wire/struct.h"
#include "tui/widget/input.h"
#include "tui/widget/picker_list.h"

#include <jansson.h>

/* An offer that is more than a word. withdrawn: this fixed choice is not listed. default: what
 * the empty value stands for. with: parameters that this choice implies. plain: a bridge that
 * cannot carry a VLAN. shows_cluster: a pool that is not private. */
/* clang-format off */
#define CHOICE_OFFER(X)                                                                        \
    X(STRING, value) X(STRING, label) X(STRING, note) X(BOOLEAN, withdrawn)                    \
    X(STRING, default_) X(JSON, with) X(BOOLEAN, plain) X(BOOLEAN, shows_cluster)
/* clang-format on */
WIRE_STRUCT(ChoiceOffer, choice_offer, CHOICE_OFFER)

enum { CHOICES_OPEN_KEY = K_F1 + 3 };

typedef struct {
    GPtrArray *words;    /* the choices (char *), or NULL if none; "" means the default */
    json_t *about;       /* choice -> object with its label or note; may be NULL */
    const json_t *known; /* its keys are valid too, though not listed; borrowed, may be NULL */
    bool several;        /* the field takes a list of values */
    const char *separators; /* between those values; the first is the one that is written */
    const char *alone;      /* a value that excludes the others, or NULL */
    bool ordered;           /* their order matters */
    bool closed;            /* only the listed values can be entered */
    bool examples;          /* other values are as valid as the listed ones */
    bool none;              /* the empty choice "" means "none" rather than the default */

    /* While the cursor is in the field: */
    char *typed;      /* the word that narrows the list, or NULL */
    char *highlight;  /* the value that the user has moved to, or NULL */
    bool after_comma; /* the last key was a comma */
    bool stepped;     /* an arrow has changed the value */
    char prefix[32];  /* typed so far into a closed field */
    bool open;
    bool ticked;     /* a row was ticked since the list was opened */
    Input search;    /* shown in place of the field's text while the list is open */
    PickerList list; /* each item's `data` is its value */
} Choices;

void choices_clear(Choices *choices);
/* Replaces the choices with those in the array `offers`; with_default prepends "". Each is a
 * string, or an object with `value` and optionally `label` (shown instead in a fixed-choice
 * field) and `note` (details, as in PickerItem). The label of "" names the default. */
void choices_set_from_json(Choices *choices, const json_t *offers, bool with_default);
/* Like choices_set_from_json(), but stores only the labels and notes and keeps the choices. */
void choices_set_labels(Choices *choices, const json_t *offers);
/* Return the display label of the choice `word`, and its note or NULL. Both are borrowed. */
const char *choices_label_for_value(const Choices *choices, const char *word);
const char *choices_note_for_value(const Choices *choices, const char *word);

/* Returns whether the list needs a key that would otherwise move the focus or end the form. */
bool choices_wants_key(Choices *choices, const Input *input, Key key);
/* Handles a key sent to the field. A pasted key is treated as text and selects nothing. */
void choices_handle_key(Choices *choices, Input *input, Key key, bool pasted);
/* Chooses the row at this position. Returns false if there is none. */
bool choices_handle_click(Choices *choices, Input *input, int row, int column);
/* Called when the cursor leaves the field: the highlighted row replaces the typed word. */
void choices_accept(Choices *choices, Input *input);
/* Returns the values in a field for several. The caller frees them with g_strfreev(). */
char **choices_split(const Choices *choices, const Input *input);

/* Returns the rows needed for the choices that match now. */
int choices_count_rows(Choices *choices, const Input *input);
void choices_draw(Choices *choices, const Input *input, Screen *screen, Box box);
