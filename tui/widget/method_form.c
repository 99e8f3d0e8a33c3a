#include "tui/widget/method_form.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "tui/model/parameter.h"
#include "tui/screen/text.h"
#include "tui/widget/choices.h"

#include <string.h>

/* Above the fields are the pages' names; below them are help, choices and keys. */
enum { COLUMNS = 78, ROWS = 22, HEAD = 2, FOOT = 5, PAGES_MAX = 16, REMARK_ROWS = 4 };

#define CHOSEN_DEVICE "(device)"
#define TYPED_CURSOR  "(cursor)"
#define NEXT_NODE     " Ctrl-N another node "

typedef struct {
    const WireParameter *row;
    Input input;
    Choices choices;
    guint page;
    bool fixed;   /* the value is given, and the form does not ask for it */
    bool edited;  /* a key has gone to the field */
    char *before; /* the text while nobody touches it */
    char *waits;  /* says what holds until the next start; NULL: no change waits */
    char *remark; /* what is wrong with the text, or NULL */
    bool warns;   /* the remark is only a warning */
} Field;

typedef struct {
    Overlay overlay;
    MethodFormSetup setup;
    char *title, *command;
    char *problem; /* a refusal that names no field; it stands in the foot until the next key */
    bool leaving;  /* the last key was Esc, and another Esc discards what was typed */
    GArray *fields; /* of Field */
    const char *pages[PAGES_MAX];
    guint page_count, page; /* page_count: the summary */
    guint at;               /* the field with the cursor; the count of fields on the summary */
    json_t *chosen;         /* facts, and the texts of fields with choices, for `when` */
    json_t *now, *known;
} MethodForm;

static Field *field_at(const MethodForm *form, guint index)
{
    return index < form->fields->len ? &g_array_index(form->fields, Field, index) : NULL;
}

static const char *text_of(const Field *field)
{
    return field->input.text->str;
}

static const char *label_of(const Field *field)
{
    return field->row->label ? field->row->label : field->row->name;
}

static bool is_switch(const WireParameter *row)
{
    return row->type == WIRE_TYPE_BOOLEAN;
}

/* An empty label keeps a parameter out of all forms. */
static bool applies(const MethodForm *form, const Field *field)
{
    return *label_of(field) && field->row->type != WIRE_TYPE_OBJECT &&
           wire_parameter_applies(field->row, form->chosen);
}

/* The initial text may depend on other fields: on the device that the form is about, or on the
 * operating system of a new guest. */
static char *initial_of(const MethodForm *form, const WireParameter *row)
{
    const json_t *of_device =
        json_object_get(form->now, wire_get_string(form->chosen, CHOSEN_DEVICE, ""));
    const char *usual = wire_parameter_initial(row, form->chosen);
    /* Where the usual bridge does not exist, the node chooses one. */
    if (usual && row->names == WIRE_NAMES_BRIDGE &&
        !json_object_get(json_object_get(form->setup.known, row->name), usual))
        usual = NULL;
    char *text =
        form->now
            ? wire_parameter_to_text(
                  row, json_object_get(of_device ? of_device : form->now, row->name))
            : g_strdup(is_switch(row) ? g_strcmp0(usual, "true") == 0 ? "yes" : NULL : usual);
    return text ? text : g_strdup(is_switch(row) ? "no" : "");
}

static bool names_device(const MethodForm *form, const Field *field)
{
    return field->row->required && json_is_object(json_object_get(form->now, text_of(field)));
}

/* Fields that nobody has touched follow the choices. */
static void note_choices(const MethodForm *form)
{
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        if (field->row->choices)
            json_object_set_new(form->chosen, field->row->name, json_string(text_of(field)));
        if (names_device(form, field))
            json_object_set_new(form->chosen, CHOSEN_DEVICE, json_string(text_of(field)));
    }
    for (guint i = 0; i < form->fields->len; i++) {
        Field *field = field_at(form, i);
        g_autofree char *old = g_steal_pointer(&field->before);
        field->before = initial_of(form, field->row);
        if (strcmp(old, field->before) != 0 && strcmp(old, text_of(field)) == 0)
            input_set(&field->input, field->before);
    }
}

/* ---- what the fields say ---- */

/* Whether the field gives a parameter. */
static bool counts(const MethodForm *form, const Field *field)
{
    bool same = strcmp(text_of(field), field->before) == 0;
    if (!applies(form, field) ||
        (form->setup.assigns && g_strcmp0(field->row->name, form->setup.chooser) == 0))
        return false;
    if (field->row->required)
        return true;
    if (form->setup.assigns)
        return !same || (!form->now && field->row->initial);
    /* A person who empties a present setting wants to remove it. */
    return !same && (*text_of(field) || form->now);
}

/* An emptied number that may be 0 is 0. A new reference, or NULL when the text does not fit. */
static json_t *value_of(const Field *field)
{
    bool zero =
        !*text_of(field) && !field->row->required && field->row->type == WIRE_TYPE_INTEGER;
    return wire_parameter_from_text(field->row, zero ? "0" : text_of(field), NULL);
}

/* A method with the parameter `unset` removes an emptied setting by that. */
static bool is_unset(const MethodForm *form, const Field *field)
{
    return !*text_of(field) && !field->row->required &&
           wire_parameters_find(form->setup.parameters, "unset");
}

/* The values that fit their rows; a new object. */
static json_t *read_fields(const MethodForm *form, bool with_fixed_options)
{
    json_t *params = json_object();
    g_autoptr(json_t) unset = json_array();
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        if (!counts(form, field) ||
            (field->fixed && !field->row->required && !with_fixed_options))
            continue;
        json_t *value = value_of(field);
        if (value)
            json_object_set_new(params, field->row->name, value);
        else if (is_unset(form, field))
            json_array_append_new(unset, json_string(field->row->name));
    }
    (void)json_array_extend(unset, json_object_get(params, "unset"));
    if (json_array_size(unset) > 0)
        json_object_set(params, "unset", unset);
    return params;
}

/* A new guest with no other login gets the person's own keys, until that field is touched. */
static void suggest_keys(const MethodForm *form)
{
    for (guint i = 0; i < form->fields->len && !form->now; i++) {
        Field *field = field_at(form, i);
        if (field->edited || strcmp(field->row->name, "sshkeys") != 0)
            continue;
        input_set(&field->input, "");
        g_autoptr(json_t) params = read_fields(form, true);
        g_autoptr(json_t) files =
            parameter_lacks_login(form->setup.parameters, params) ? parameter_own_keys() : NULL;
        g_autofree char *text = wire_parameter_to_text(field->row, files);
        input_set(&field->input, text ? text : "");
    }
}

static json_t *read_typed(const MethodForm *form)
{
    json_t *typed = json_object();
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        if (field->edited &&
            (strcmp(text_of(field), field->before) != 0 ||
             strcmp(field->row->name, "sshkeys") == 0)) /* declined keys stay so */
            json_object_set_new(typed, field->row->name, wire_string(text_of(field)));
    }
    return typed;
}

/* Takes the text over. */
static void set_remark(Field *field, char *text, bool warns)
{
    g_free(field->remark);
    field->remark = text;
    field->warns = warns;
}

static char *find_unknown(const MethodForm *form, const Field *field)
{
    const json_t *known = json_object_get(form->known, field->row->name);
    g_auto(GStrv) words = g_strsplit(text_of(field), ",", field->choices.several ? -1 : 1);
    for (char **word = words; known && *word; word++)
        if (**word && !json_object_get(known, *word))
            return g_strdup_printf("There is no %s '%s' here.",
                                   wire_names_noun(wire_parameter_names(field->row)), *word);
    return NULL;
}

/* FALSE when the field keeps the form from being submitted. An agent's remark stays until the
 * text changes. */
static bool check_field(const MethodForm *form, Field *field)
{
    if (!counts(form, field) || is_unset(form, field))
        return true;
    if (input_is_full(&field->input)) {
        set_remark(field, g_strdup("This text is too long for a form, and its end is lost."),
                   false);
        return false;
    }
    g_autoptr(json_t) value = value_of(field);
    g_autofree char *expected = wire_parameter_describe(field->row);
    if (value && !field->remark)
        set_remark(field, find_unknown(form, field), true);
    else if (!value)
        set_remark(field,
                   *text_of(field) || !field->row->required
                       ? g_strdup_printf("%s must be %s.", label_of(field), expected)
                       : g_strdup_printf("%s is required.", label_of(field)),
                   false);
    return value != NULL;
}

/* ---- from field to field, and from page to page ---- */

static bool is_on_page(const MethodForm *form, const Field *field, guint page)
{
    return !field->fixed && field->page == page && applies(form, field);
}

/* The first field of a page from that index on; the count of fields when there is none. */
static guint next_on_page(const MethodForm *form, guint page, guint from)
{
    while (from < form->fields->len && !is_on_page(form, field_at(form, from), page))
        from++;
    return from;
}

static guint previous_on_page(const MethodForm *form, guint from)
{
    for (guint i = from; i > 0; i--)
        if (is_on_page(form, field_at(form, i - 1), form->page))
            return i - 1;
    return form->fields->len;
}

static bool page_is_shown(const MethodForm *form, guint page)
{
    return page == form->page_count || next_on_page(form, page, 0) < form->fields->len;
}

static void go_to_page(MethodForm *form, int page, int step)
{
    while (page >= 0 && page < (int)form->page_count && !page_is_shown(form, (guint)page))
        page += step;
    if (page < 0 || page > (int)form->page_count)
        return;
    form->page = (guint)page;
    form->at = next_on_page(form, form->page, 0);
    for (guint i = 0; form->page == form->page_count && i < form->fields->len; i++)
        (void)check_field(form, field_at(form, i));
}

static void go_on(MethodForm *form)
{
    guint next = next_on_page(form, form->page, form->at + 1);
    if (next < form->fields->len)
        form->at = next;
    else
        go_to_page(form, (int)form->page + 1, 1);
}

static void go_back(MethodForm *form)
{
    guint previous = previous_on_page(form, form->at), page = form->page;
    if (previous < form->fields->len) {
        form->at = previous;
        return;
    }
    go_to_page(form, (int)page - 1, -1);
    if (form->page != page)
        form->at = previous_on_page(form, form->fields->len);
}

static void go_to_field(MethodForm *form, guint index)
{
    form->page = field_at(form, index)->page;
    form->at = index;
}

static void show_problem(MethodForm *form, const GError *problem)
{
    for (guint i = 0; i < form->fields->len; i++) {
        Field *field = field_at(form, i);
        if (g_strcmp0(wire_error_field(problem), field->row->name) == 0 &&
            is_on_page(form, field, field->page)) {
            set_remark(field, g_strdup(problem->message), false);
            go_to_field(form, i);
            return;
        }
    }
    form->problem = g_strdup(problem->message);
}

/* ---- drawing ---- */

/* Returns the rows that the text needs. Draws those that are in the box, which may be none. */
static int draw_lines(Screen *screen, Box box, int from, Role role, const char *text)
{
    g_auto(GStrv) lines = text_wrap(text, MAX(box.columns, 1));
    int count = (int)g_strv_length(lines);
    for (int i = MAX(0, -from); i < count && from + i < box.rows; i++)
        draw_text(screen, box.row + from + i, box.column, box.columns, role, lines[i]);
    return count;
}

static const char *page_name(const MethodForm *form, guint page)
{
    return page == form->page_count ? "Summary" : form->pages[page];
}

/* On a narrow screen the names begin so late that the current page is among them. */
static void draw_pages(const MethodForm *form, Screen *screen, Box box)
{
    guint first = form->page;
    for (int width = (int)strlen(page_name(form, first)); first > 0; first--) {
        width +=
            page_is_shown(form, first - 1) ? (int)strlen(page_name(form, first - 1)) + 2 : 0;
        if (width > box.columns)
            break;
    }
    int used = 0;
    for (guint i = first; i <= form->page_count && used < box.columns; i++)
        if (page_is_shown(form, i))
            used +=
                2 + draw_text(screen, box.row, box.column + used, box.columns - used,
                              i == form->page ? ROLE_SELECTED : ROLE_DIM, page_name(form, i));
}

/* An empty field shows what the help says after "default: ". */
static void draw_default(const Field *field, Screen *screen, Box box)
{
    const char *said = field->row->help ? strstr(field->row->help, "default: ") : NULL;
    if (said && !*text_of(field) && !*field->before)
        draw_printf(screen, box.row, box.column + 1, box.columns - 1, ROLE_DIM, "(%.*s)",
                    (int)strcspn(said, ";"), said);
}

static void draw_value(const Field *field, bool current, Screen *screen, Box box)
{
    const char *beside = field->waits ? field->waits : field->row->unit;
    if (beside) {
        int width = field->waits ? box.columns / 2 : (int)strlen(beside) + 1;
        box.columns -= width;
        draw_text(screen, box.row, box.column + box.columns + 1, width - 1,
                  field->waits ? ROLE_WARNING : ROLE_DIM, beside);
    }
    if (field->choices.closed) {
        draw_printf(screen, box.row, box.column, box.columns,
                    current ? ROLE_SELECTED : ROLE_TEXT, current ? "< %s >" : "%s",
                    *text_of(field) ? text_of(field) : "default");
        return;
    }
    input_draw(&field->input, screen, box.row, box.column, box.columns);
    draw_default(field, screen, box);
}

/* Draws a field at a row of the box, as far as it is in the box. Returns the rows that it
 * needs. */
static int draw_one(const Field *field, bool current, Screen *screen, Box box, int row,
                    int label)
{
    Role role = field->warns ? ROLE_WARNING : ROLE_ERROR;
    Box value = {box.row + row, box.column + label + 1, 1, box.columns - label - 2};
    if (row >= 0 && row < box.rows) {
        draw_field(screen, value.row, box.column, label, current ? ROLE_ACCENT : ROLE_TEXT,
                   ALIGN_LEFT, label_of(field));
        draw_value(field, current, screen, value);
    }
    if (!field->remark)
        return 1;
    if (row + 1 >= 0 && row + 1 < box.rows)
        draw_glyph(screen, value.row + 1, value.column, role, GLYPH_ATTENTION);
    Box below = {box.row, value.column + 2, MIN(box.rows, row + 1 + REMARK_ROWS),
                 value.columns - 2};
    int rows = draw_lines(screen, below, row + 1, role, field->remark);
    return 1 + MIN(rows, REMARK_ROWS);
}

/* A page that is longer than the box scrolls. The current field is drawn last, so that the
 * terminal's cursor stays in it. */
static void draw_fields(const MethodForm *form, Screen *screen, Box box)
{
    const guint first = next_on_page(form, form->page, 0), end = form->fields->len;
    Box nowhere = {box.row, box.column, 0, box.columns};
    int label = 0, top = 0, row = 0, current = 0;
    for (guint i = first; i < end; i = next_on_page(form, form->page, i + 1))
        label = MAX(label, text_columns(label_of(field_at(form, i)), true));
    for (guint i = first; i <= form->at; i = next_on_page(form, form->page, i + 1)) {
        current = row;
        row += draw_one(field_at(form, i), false, screen, nowhere, 0, label);
        top = CLAMP(row - box.rows, 0, current);
    }
    row = -top;
    for (guint i = first; i < end; i = next_on_page(form, form->page, i + 1))
        row += draw_one(field_at(form, i), false, screen, i == form->at ? nowhere : box, row,
                        label);
    (void)draw_one(field_at(form, form->at), true, screen, box, current - top, label);
    if (top > 0)
        draw_glyph(screen, box.row, box.column + box.columns - 1, ROLE_ACCENT, GLYPH_UP);
    if (row > box.rows)
        draw_glyph(screen, box.row + box.rows - 1, box.column + box.columns - 1, ROLE_ACCENT,
                   GLYPH_DOWN);
}

/* "Memory: 2G -> 4G", a line each. */
static char *list_changes(const MethodForm *form)
{
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        if (!field->fixed && !names_device(form, field) && counts(form, field))
            g_string_append_printf(text, "%s: %s -> %s\n", label_of(field),
                                   *field->before ? field->before : "nothing",
                                   field->row->secret ? "a new one"
                                   : *text_of(field)  ? text_of(field)
                                                      : "nothing");
    }
    return g_string_free(text->len ? text : g_string_append(text, "Nothing is changed yet."),
                         FALSE);
}

static void draw_summary(const MethodForm *form, Screen *screen, Box box)
{
    g_autoptr(json_t) params = read_fields(form, false);
    g_autofree char *line = parameter_command_line(form->command, form->setup.parameters,
                                                   params, form->setup.assigns);
    g_autofree char *changes = form->now ? list_changes(form) : NULL;
    int row = 0;
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        if (!field->remark || !applies(form, field))
            continue;
        g_autofree char *text = g_strdup_printf("%s, %s: %s", form->pages[field->page],
                                                label_of(field), field->remark);
        row += draw_lines(screen, box, row, field->warns ? ROLE_WARNING : ROLE_ERROR, text);
    }
    row += row > 0;
    row += 1 + draw_lines(screen, box, row, ROLE_TEXT, "Enter does the same as this command:");
    row += 1 + draw_lines(screen, box, row, ROLE_ACCENT, line);
    if (changes)
        (void)draw_lines(screen, box, row, ROLE_TEXT, changes);
}

static const char *keys_of(const MethodForm *form, const Field *field)
{
    if (form->leaving)
        return "Esc again discards what you typed; any other key keeps it";
    if (!field)
        return "Enter do it  PgUp back  Esc leave";
    if (!field->choices.words)
        return "Tab next  PgDn next page  Esc leave";
    return field->choices.several
               ? "Tab next  Left Right choose  Space tick  PgDn next page  Esc leave"
               : "Tab next  Left Right choose  PgDn next page  Esc leave";
}

static void draw_foot(const MethodForm *form, Screen *screen, Box box)
{
    const Field *field = field_at(form, form->at);
    bool offers = field && field->choices.words && !is_switch(field->row) && !form->problem;
    Box help = {box.row, box.column, offers ? 2 : FOOT - 1, box.columns};
    if (form->problem)
        (void)draw_lines(screen, help, 0, ROLE_ERROR, form->problem);
    else if (field)
        (void)draw_lines(screen, help, 0, ROLE_DIM, field->row->help);
    if (offers)
        choices_draw(&field->choices, &field->input, screen,
                     (Box){box.row + 2, box.column, 2, box.columns});
    draw_text(screen, box.row + FOOT - 1, box.column, box.columns,
              form->leaving ? ROLE_WARNING : ROLE_TEXT, keys_of(form, field));
}

static void form_draw(Overlay *overlay, Screen *screen)
{
    const MethodForm *form = (MethodForm *)overlay;
    Box box = draw_frame(screen, draw_centre(screen, ROWS, COLUMNS), ROLE_BORDER, form->title);
    box.column++;
    box.columns -= 2;
    Box body = {box.row + HEAD, box.column, box.rows - HEAD - FOOT, box.columns};
    draw_pages(form, screen, box);
    if (form->setup.next_node && box.columns > (int)strlen(NEXT_NODE))
        draw_text(screen, box.row + box.rows, box.column, box.columns, ROLE_DIM, NEXT_NODE);
    if (form->page < form->page_count)
        draw_fields(form, screen, body);
    else
        draw_summary(form, screen, body);
    draw_foot(form, screen, (Box){body.row + body.rows, box.column, FOOT, box.columns});
}

/* ---- keys ---- */

static void offer_files(Field *field)
{
    g_autoptr(json_t) files =
        parameter_find_files(field->choices.typed ? field->choices.typed : "");
    choices_set(&field->choices, files, true);
}

static void look_up(MethodForm *form)
{
    Field *field = field_at(form, form->at);
    const WireMethod *method =
        field && field->row->offers ? wire_method_find(field->row->offers) : NULL;
    if (field && field->row->names == WIRE_NAMES_FILE)
        offer_files(field);
    if (!method || !form->setup.look_up)
        return;
    g_autoptr(json_t) said = read_fields(form, true);
    json_t *params = json_object();
    for (const WireParameter *row = method->parameters; row && row->name; row++)
        (void)json_object_set(params, row->name, json_object_get(said, row->name));
    form->setup.look_up(&form->overlay, method->name, params, form->setup.user);
}

/* TRUE when the form was submitted. Otherwise the cursor is in the first field at fault. */
static bool submit(MethodForm *form)
{
    g_autoptr(GError) error = NULL;
    for (guint i = 0; i < form->fields->len; i++)
        if (!check_field(form, field_at(form, i))) {
            go_to_field(form, i);
            return false;
        }
    g_autoptr(json_t) params = read_fields(form, true);
    if (!parameter_read_files(form->setup.parameters, params, &error)) {
        show_problem(form, error);
        return false;
    }
    form->setup.answer(g_steal_pointer(&params), read_typed(form), form->setup.user);
    return true;
}

static void field_key(const MethodForm *form, Field *field, Key key)
{
    g_autofree char *before = g_strdup(text_of(field));
    /* Nobody means 2G512 or 18 cores: a first digit begins another number. */
    bool number = field->row->type == WIRE_TYPE_BYTES || field->row->type == WIRE_TYPE_INTEGER;
    if (number && !field->edited && key >= '0' && key <= '9')
        input_set(&field->input, "");
    field->edited = true;
    /* A blank behind a comma is part of a pasted key's comment. */
    if (form->overlay.pasted && field->row->names == WIRE_NAMES_FILE)
        field->choices.after_comma = false;
    choices_key(&field->choices, &field->input, key, form->overlay.pasted);
    if (strcmp(before, text_of(field)) == 0)
        return;
    set_remark(field, NULL, false);
    if (field->row->names == WIRE_NAMES_FILE)
        offer_files(field);
    note_choices(form);
    suggest_keys(form);
}

static void move(MethodForm *form, Key key)
{
    Field *field = field_at(form, form->at);
    if (field) {
        choices_leave(&field->choices, &field->input,
                      json_object_get(form->known, field->row->name) != NULL);
        if (field->edited)
            (void)check_field(form, field);
    }
    if (key == K_PAGE_DOWN)
        go_to_page(form, (int)form->page + 1, 1);
    else if (key == K_PAGE_UP)
        go_to_page(form, (int)form->page - 1, -1);
    else if (key == K_BACK_TAB || key == K_UP)
        go_back(form);
    else
        go_on(form);
    if (field_at(form, form->at) != field)
        look_up(form);
}

/* Returns whether the form stays. */
static bool leave(MethodForm *form, bool at_once)
{
    g_autoptr(json_t) typed = read_typed(form);
    form->leaving = !at_once && json_object_size(typed) > 0;
    if (!form->leaving)
        form->setup.answer(NULL, NULL, form->setup.user);
    return form->leaving;
}

static bool form_key(Overlay *overlay, Key key)
{
    MethodForm *form = (MethodForm *)overlay;
    Field *field = field_at(form, form->at);
    if (key == K_ESC || key == K_CTRL('c'))
        return leave(form, form->leaving || key != K_ESC);
    form->leaving = false;
    g_clear_pointer(&form->problem, g_free);
    if (key == K_ENTER && overlay->pasted) { /* each line is an item of a list */
        if (field && field->choices.several && *text_of(field))
            field_key(form, field, ',');
        return true;
    }
    if (key == K_CTRL('n') && form->setup.next_node) {
        json_t *typed = read_typed(form);
        json_object_set_new(typed, TYPED_CURSOR, json_integer(form->at));
        form->setup.next_node(typed, form->setup.user);
        return false;
    }
    if (key == K_ENTER && !field)
        return !submit(form);
    if (key == K_PAGE_DOWN || key == K_PAGE_UP || key == K_TAB || key == K_BACK_TAB ||
        key == K_DOWN || key == K_UP || key == K_ENTER)
        move(form, key);
    else if (field)
        field_key(form, field, key);
    return true;
}

/* ---- making and freeing ---- */

static void form_free(Overlay *overlay)
{
    MethodForm *form = (MethodForm *)overlay;
    for (guint i = 0; i < form->fields->len; i++) {
        Field *field = field_at(form, i);
        input_clear(&field->input);
        choices_clear(&field->choices);
        g_free(field->before);
        g_free(field->waits);
        g_free(field->remark);
    }
    if (form->setup.free_user)
        form->setup.free_user(form->setup.user);
    g_array_unref(form->fields);
    json_decref(form->chosen);
    json_decref(form->now);
    json_decref(form->known);
    g_free(form->title);
    g_free(form->command);
    g_free(form->problem);
    g_free(form);
}

static bool has_default(const WireParameter *row)
{
    return !row->required && !row->initial && !is_switch(row);
}

static void set_choices(Field *field, const json_t *offers)
{
    const WireParameter *row = field->row;
    const char *fixed = is_switch(row) ? "no|yes" : row->choices;
    g_auto(GStrv) words = g_strsplit(fixed ? fixed : "", "|", -1);
    g_autoptr(json_t) own = json_array();
    for (char **word = words; *word; word++)
        json_array_append_new(own, json_string(*word));
    field->choices.several = row->type == WIRE_TYPE_STRINGS;
    field->choices.closed = fixed && !field->choices.several;
    choices_set(&field->choices, fixed ? own : json_object_get(offers, row->name),
                has_default(row));
}

static void add_field(MethodForm *form, const WireParameter *row, const MethodFormSetup *setup)
{
    g_autofree char *given =
        wire_parameter_to_text(row, json_object_get(setup->given, row->name));
    const json_t *running = json_object_get(setup->running, row->name);
    g_autofree char *old = json_is_null(running) ? NULL : wire_parameter_to_text(row, running);
    Field field = {.row = row,
                   .page = form->page_count - 1,
                   .fixed = given && !row->label,
                   .before = initial_of(form, row),
                   .waits = running ? g_strdup_printf("pending, now %s", old ? old : "unset")
                                    : NULL};
    set_choices(&field, setup->offers);
    input_init(&field.input, given ? given : field.before);
    field.input.hidden = row->secret;
    if (field.choices.words && !field.choices.several && row->required && !*text_of(&field))
        input_set(&field.input, field.choices.words->pdata[0]);
    g_array_append_val(form->fields, field);
}

static void restore_typed(const MethodForm *form, const json_t *typed)
{
    for (guint i = 0; i < form->fields->len; i++) {
        Field *field = field_at(form, i);
        const char *text = wire_get_string(typed, field->row->name, NULL);
        field->edited = text != NULL;
        if (text)
            input_set(&field->input, text);
    }
    note_choices(form);
    suggest_keys(form);
}

Overlay *method_form_new(const MethodFormSetup *setup)
{
    static const OverlayClass class = {form_draw, form_key, form_free, true, true};
    MethodForm *form = g_new0(MethodForm, 1);
    form->overlay.class = &class;
    form->setup = *setup;
    form->title = g_strdup(setup->title);
    form->command = g_strdup(setup->command);
    form->fields = g_array_new(FALSE, TRUE, sizeof(Field));
    form->now = json_deep_copy(setup->now);
    form->known = json_deep_copy(setup->known);
    form->chosen = setup->facts ? json_deep_copy(setup->facts) : json_object();
    (void)json_object_set(form->chosen, "type", json_object_get(form->now, "type"));
    for (const WireParameter *row = setup->parameters; row && row->name; row++) {
        bool turns = !form->page_count ||
                     (row->page && strcmp(row->page, form->pages[form->page_count - 1]) != 0);
        if (turns && form->page_count < PAGES_MAX)
            form->pages[form->page_count++] = row->page ? row->page : "General";
        add_field(form, row, setup);
    }
    /* The first time settles the initial values, which may replace a text that equals an old
     * one. */
    restore_typed(form, setup->typed);
    restore_typed(form, setup->typed);
    go_to_page(form, 0, 1);
    guint cursor = (guint)wire_get_integer(setup->typed, TYPED_CURSOR, form->at);
    if (field_at(form, cursor))
        go_to_field(form, cursor);
    else
        go_to_page(form, (int)form->page_count, 1);
    if (setup->problem)
        show_problem(form, setup->problem);
    look_up(form);
    return &form->overlay;
}

void method_form_offer(Overlay *overlay, const json_t *offers)
{
    const MethodForm *form = (MethodForm *)overlay;
    for (guint i = 0; overlay->class->draw == form_draw && i < form->fields->len; i++) {
        Field *field = field_at(form, i);
        if (field->row->offers && json_object_get(offers, field->row->name))
            set_choices(field, offers);
    }
}
