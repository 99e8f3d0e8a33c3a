/* widget/method_form_private - a form's state, for its three files: method_form.c has the keys,
 * method_form_fields.c what the fields say, and method_form_draw.c the picture. */
#pragma once

#include "tui/widget/choices.h"
#include "tui/widget/dialog.h"
#include "tui/widget/method_form.h"

#define METHOD_FORM_PAGES_MAX 16

typedef struct {
    const WireParameter *row; /* NULL: this is the line "More" of its page */
    Input input;
    Choices choices;
    guint page;
    bool fixed;  /* the value is given, and the form does not ask for it */
    bool stated; /* a preset switch: it is sent even as no, which need not be the node's default
                  */
    bool absent; /* this form does not have it */
    bool rare;   /* it is under "More" */
    bool edited; /* a key has gone to the field */
    char *label; /* "" keeps it out of all forms */
    char *before; /* the text while nobody touches it */
    char *waits;  /* says what holds until the next start; NULL: no change waits */
    char *remark; /* what is wrong with the text, or NULL */
    bool warns;   /* the remark is only a warning */
    Box place;    /* where it was drawn last, for the mouse; may be empty */
} Field;

typedef struct {
    const char *name;
    bool unfolded; /* its rare fields are shown */
    Box place;
} FormPage;

typedef struct {
    Overlay overlay;
    MethodFormSetup setup;
    char *title, *command, *button, *verb;
    const char *keys[DIALOG_KEYS_MAX];
    /* These two stand in the place of the help until the next key. */
    char *problem; /* a refusal that names no field */
    char *notice;
    bool leaving;   /* the last key was Esc, and another Esc discards what was typed */
    bool cancels;   /* of the two buttons, the second has the focus */
    GArray *fields; /* of Field, by page; on each the usual ones, "More", the rare ones */
    FormPage pages[METHOD_FORM_PAGES_MAX + 1];
    guint page_count, page; /* page_count: the summary, where the buttons have the focus */
    guint at;               /* the field with the cursor; the count of fields on the summary */
    json_t *chosen;         /* facts, and the texts of fields with choices, for `when` */
    json_t *now, *known;
    const Screen *screen; /* that it was drawn on last, or NULL */
    Box submit_place, cancel_place;
} MethodForm;

/* method_form_fields.c */
/* NULL behind the last. */
Field *field_at(const MethodForm *form, guint index);
const char *field_text(const Field *field);
bool field_is_switch(const Field *field);
bool field_applies(const MethodForm *form, const Field *field);
/* Whether the field gives a parameter. */
bool field_counts(const MethodForm *form, const Field *field);
/* It chooses the disk or network interface that the other fields are about. */
bool field_names_device(const MethodForm *form, const Field *field);
/* Takes the text over. */
void field_set_remark(Field *field, char *text, bool warns);
/* FALSE when the field keeps the form from being submitted. An agent's remark stays until the
 * text changes. */
bool field_check(const MethodForm *form, Field *field);
/* What a number without a unit means in this field: "MiB", "GiB", or NULL. */
const char *field_usual_unit(const Field *field);
/* The cursor leaves it: what was typed is completed and checked. */
void field_leave(const MethodForm *form, Field *field);
void field_set_choices(Field *field, const json_t *offers);

/* Makes the pages and fields of the setup. */
void fields_add(MethodForm *form, const MethodFormSetup *setup);
void fields_clear(MethodForm *form);
/* Fields that nobody has touched follow the others. */
void fields_follow(const MethodForm *form);
/* The values that fit their rows; a new object. */
json_t *fields_read(const MethodForm *form, bool with_digest);
/* The texts that the person has changed; a new object. */
json_t *fields_read_typed(const MethodForm *form);

/* Whether it is a line of that page now. */
bool field_is_on_page(const MethodForm *form, const Field *field, guint page);
/* The first line of a page from that index on; the count of fields when there is none. */
guint fields_next_on_page(const MethodForm *form, guint page, guint from);
bool fields_page_is_shown(const MethodForm *form, guint page);

/* method_form_draw.c */
void method_form_draw(Overlay *overlay, Screen *screen);
const char *const *method_form_keys(Overlay *overlay);
