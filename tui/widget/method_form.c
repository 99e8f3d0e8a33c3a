#include "tui/widget/method_form.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"
#include "tui/screen/text.h"
#include "tui/widget/input.h"

#include <string.h>

enum { COLUMNS = 78, ROWS = 22, FOOT = 4, PAGES_MAX = 16 };

#define CHOSEN_DEVICE "(device)"

typedef struct {
    const WireParameter *row;
    char *choices; /* with | between; NULL: text is typed */
    bool typed;    /* other text than the choices may be typed */
    bool fixed;    /* it is given, and not asked for */
    char *before;  /* what it has when nobody touches it */
    char *waits;   /* says what holds until the next start; NULL: no change waits */
    bool edited;
    guint page;
    Input input;
} Field;

typedef struct {
    Overlay overlay;
    MethodFormSetup setup;
    char *title, *command, *problem;
    GArray *fields; /* of Field */
    const char *pages[PAGES_MAX];
    guint page_count, page; /* page_count: the summary */
    guint at;               /* the field with the cursor; of its page */
    json_t *chosen;         /* texts of fields with choices, for `when` */
} MethodForm;

static Field *field_at(const MethodForm *form, guint index)
{
    return &g_array_index(form->fields, Field, index);
}

static bool is_switch(const WireParameter *row)
{
    return row->type == WIRE_TYPE_BOOLEAN;
}

/* What there is here to choose from; for one that may be left out "" is the first. */
static char *choices_of(const WireParameter *row, const json_t *offers)
{
    const json_t *words = json_object_get(offers, row->name);
    size_t index;
    const json_t *word;
    if (is_switch(row))
        return g_strdup("no|yes");
    if (json_array_size(words) == 0)
        return row->choices && !row->required && !row->initial
                   ? g_strconcat("|", row->choices, NULL)
                   : g_strdup(row->choices);
    GString *text = g_string_new(row->required || row->initial ? NULL : "|");
    json_array_foreach(words, index, word)
        g_string_append_printf(text, "%s%s", index ? "|" : "", json_string_value(word));
    return g_string_free(text, FALSE);
}

/* What a field has when nobody touches it, which may depend on the choices: on the device that
 * the form is about, or on the system of a new guest. */
static char *initial_of(const MethodForm *form, const WireParameter *row)
{
    const json_t *now = form->setup.now;
    const json_t *of_device =
        json_object_get(now, wire_get_string(form->chosen, CHOSEN_DEVICE, ""));
    const char *usual = wire_parameter_initial(row, form->chosen);
    char *text =
        now ? wire_parameter_to_text(row,
                                     json_object_get(of_device ? of_device : now, row->name))
            : g_strdup(is_switch(row) ? g_strcmp0(usual, "true") == 0 ? "yes" : NULL : usual);
    return text ? text : g_strdup(is_switch(row) ? "no" : "");
}

static bool is_shown(const MethodForm *form, const Field *field)
{
    return !field->fixed && field->page == form->page &&
           wire_parameter_applies(field->row, form->chosen);
}

static void note_choices(const MethodForm *form)
{
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        if (field->row->choices)
            json_object_set_new(form->chosen, field->row->name,
                                json_string(field->input.text->str));
        if (field->row->required &&
            json_is_object(json_object_get(form->setup.now, field->input.text->str)))
            json_object_set_new(form->chosen, CHOSEN_DEVICE,
                                json_string(field->input.text->str));
    }
    for (guint i = 0; i < form->fields->len; i++) {
        Field *field = field_at(form, i);
        g_autofree char *old = g_steal_pointer(&field->before);
        field->before = initial_of(form, field->row);
        if (strcmp(old, field->before) != 0 && strcmp(old, field->input.text->str) == 0)
            input_set(&field->input, field->before);
    }
}

/* ---- from page to page ---- */

/* The next field that is shown, from one on; the count when there is none. */
static guint next_shown(const MethodForm *form, guint from)
{
    while (from < form->fields->len && !is_shown(form, field_at(form, from)))
        from++;
    return from;
}

static guint previous_shown(const MethodForm *form, guint from)
{
    for (guint i = from; i > 0; i--)
        if (is_shown(form, field_at(form, i - 1)))
            return i - 1;
    return form->fields->len;
}

static bool page_has_fields(MethodForm *form, guint page)
{
    guint before = form->page;
    form->page = page;
    bool has = next_shown(form, 0) < form->fields->len;
    form->page = before;
    return has;
}

static void go_to_page(MethodForm *form, guint page)
{
    form->page = page;
    form->at = next_shown(form, 0);
}

static void turn_page(MethodForm *form, int step)
{
    int page = (int)form->page + step;
    while (page >= 0 && page < (int)form->page_count && !page_has_fields(form, (guint)page))
        page += step;
    if (page >= 0 && page <= (int)form->page_count)
        go_to_page(form, (guint)page);
}

/* ---- what the fields say ---- */

static bool is_untouched(const MethodForm *form, const Field *field)
{
    const char *text = field->input.text->str;
    bool same = strcmp(text, field->before) == 0;
    if (form->setup.assigns && g_strcmp0(field->row->name, form->setup.chooser) == 0)
        return true;
    if (form->setup.assigns && !field->row->required)
        return same && (form->setup.now || !field->row->initial);
    /* Who empties a setting that something has now wants it taken back. */
    return !field->row->required && (same || (!*text && !form->setup.now));
}

/* A new object; NULL with an error, and *wrong is the field at fault. */
static json_t *read_fields(const MethodForm *form, guint *wrong, GError **error)
{
    g_autoptr(json_t) params = json_object();
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        if (!wire_parameter_applies(field->row, form->chosen) || is_untouched(form, field))
            continue;
        json_t *value = wire_parameter_from_text(field->row, field->input.text->str, error);
        if (!value) {
            *wrong = i;
            return NULL;
        }
        json_object_set_new(params, field->row->name, value);
    }
    return json_incref(params);
}

static void add_word(GString *line, const char *word)
{
    bool plain =
        *word && !word[strspn(word, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                    "0123456789-_=./:,@+")];
    g_autofree char *quoted = plain ? g_strdup(word) : g_shell_quote(word);
    g_string_append_printf(line, " %s", quoted);
}

static void add_option(GPtrArray *words, const WireParameter *row, const char *text,
                       bool assigns)
{
    g_autofree char *option = g_strdelimit(g_strdup(row->name), "_", '-');
    if (assigns)
        g_ptr_array_add(words, g_strdup_printf("%s=%s", option, text));
    else if (is_switch(row))
        g_ptr_array_add(
            words, g_strdup_printf("--%s%s", option, strcmp(text, "yes") == 0 ? "" : "=no"));
    else
        g_ptr_array_add(words, g_strdup_printf("--%s=%s", option, text));
}

/* Of a list that is assigned each value is a word. */
static void add_words(GPtrArray *words, const WireParameter *row, const char *text,
                      bool assigns)
{
    g_auto(GStrv) values = g_strsplit(text, ",", -1);
    if (row->required)
        g_ptr_array_add(words, g_strdup(text));
    else if (!assigns || row->type != WIRE_TYPE_STRINGS || !*text)
        add_option(words, row, text, assigns);
    else
        for (char **value = values; *value; value++)
            if (**value)
                add_option(words, row, *value, assigns);
}

GPtrArray *method_form_words(const WireMethod *method, const json_t *params, bool assigns)
{
    GPtrArray *words = g_ptr_array_new_with_free_func(g_free);
    for (int needed = 1; needed >= 0; needed--)
        for (const WireParameter *row = method->parameters; row->name; row++) {
            g_autofree char *text =
                wire_parameter_to_text(row, json_object_get(params, row->name));
            if (text && row->required == (needed == 1))
                add_words(words, row, text, assigns);
        }
    return words;
}

static char *command_line(const MethodForm *form)
{
    g_autoptr(GPtrArray) words = g_ptr_array_new_with_free_func(g_free);
    GString *line = g_string_new(form->command);
    for (int needed = 1; needed >= 0; needed--)
        for (guint i = 0; i < form->fields->len; i++) {
            const Field *field = field_at(form, i);
            const char *text = field->row->secret ? "..." : field->input.text->str;
            if (field->row->required != (needed == 1) || is_untouched(form, field) ||
                (field->fixed && !needed) || !wire_parameter_applies(field->row, form->chosen))
                continue;
            add_words(words, field->row, text, form->setup.assigns);
        }
    for (guint i = 0; i < words->len; i++)
        add_word(line, words->pdata[i]);
    return g_string_free(line, FALSE);
}

/* "Memory: 2G -> 4G", a line each. */
static char *list_changes(const MethodForm *form)
{
    GString *text = g_string_new(NULL);
    for (guint i = 0; i < form->fields->len; i++) {
        const Field *field = field_at(form, i);
        bool device = field->row->required &&
                      json_is_object(json_object_get(form->setup.now, field->input.text->str));
        if (!field->fixed && !device && !is_untouched(form, field) &&
            wire_parameter_applies(field->row, form->chosen))
            g_string_append_printf(text, "%s: %s -> %s\n", field->row->label,
                                   *field->before ? field->before : "nothing",
                                   field->row->secret        ? "a new one"
                                   : *field->input.text->str ? field->input.text->str
                                                             : "nothing");
    }
    if (!text->len)
        g_string_append(text, "Nothing is changed yet.");
    return g_string_free(text, FALSE);
}

/* ---- drawing ---- */

static void draw_pages(MethodForm *form, Screen *screen, Box inside)
{
    int column = inside.column + 1, end = inside.column + inside.columns - 1;
    for (guint i = 0; i <= form->page_count; i++) {
        const char *name = i == form->page_count ? "Summary" : form->pages[i];
        if (i < form->page_count && !page_has_fields(form, i))
            continue;
        column += draw_text(screen, inside.row, column, end - column,
                            i == form->page ? ROLE_SELECTED : ROLE_DIM, name);
        column += 2;
    }
}

static void draw_one(const Field *field, bool current, Screen *screen, int row, Box inside,
                     int label)
{
    const char *name = field->row->label ? field->row->label : field->row->name;
    int column = inside.column + label + 2, columns = inside.columns - label - 4;
    draw_field(screen, row, inside.column + 1, label, current ? ROLE_ACCENT : ROLE_TEXT,
               ALIGN_LEFT, name);
    if (field->waits) {
        columns /= 2;
        draw_text(screen, row, column + columns + 1, columns - 1, ROLE_WARNING, field->waits);
    }
    if (field->choices && !field->typed)
        draw_printf(screen, row, column, columns, current ? ROLE_SELECTED : ROLE_TEXT,
                    current ? "< %s >" : "%s", field->input.text->str);
    else
        input_draw(&field->input, screen, row, column, columns);
}

static void draw_lines(Screen *screen, Box box, Role role, const char *text)
{
    g_auto(GStrv) lines = text_wrap(text, box.columns);
    for (int i = 0; lines[i] && i < box.rows; i++)
        draw_text(screen, box.row + i, box.column, box.columns, role, lines[i]);
}

/* The page scrolls when it is longer than the box; the field at hand is drawn last, so that the
 * terminal's cursor is in it. */
static void draw_fields(const MethodForm *form, Screen *screen, Box inside)
{
    int label = 0, rows = inside.rows - FOOT - 2, place = 0, at = 0;
    for (guint i = next_shown(form, 0); i < form->fields->len; i = next_shown(form, i + 1)) {
        const WireParameter *row = field_at(form, i)->row;
        label = MAX(label, text_columns(row->label ? row->label : row->name, true));
        at = i == form->at ? place : at;
        place++;
    }
    int top = MAX(0, at - rows + 1), current = -1;
    place = 0;
    for (guint i = next_shown(form, 0); i < form->fields->len; i = next_shown(form, i + 1)) {
        int row = place++ - top;
        if (i == form->at)
            current = row;
        else if (row >= 0 && row < rows)
            draw_one(field_at(form, i), false, screen, inside.row + 2 + row, inside, label);
    }
    if (current >= 0)
        draw_one(field_at(form, form->at), true, screen, inside.row + 2 + current, inside,
                 label);
}

static void draw_summary(const MethodForm *form, Screen *screen, Box inside)
{
    g_autofree char *line = command_line(form);
    g_autofree char *changes = form->setup.now ? list_changes(form) : NULL;
    Box box = {inside.row + 2, inside.column + 1, inside.rows - FOOT - 2, inside.columns - 2};
    draw_lines(screen, box, ROLE_TEXT,
               "Enter does this. The same as a command, for a script or for many:");
    box.row += 2;
    box.rows -= 2;
    draw_lines(screen, box, ROLE_ACCENT, line);
    box.row += 4;
    box.rows -= 4;
    if (changes)
        draw_lines(screen, box, ROLE_TEXT, changes);
}

static void draw_help(const Field *field, Screen *screen, Box box)
{
    if (!field->typed || !field->choices) {
        draw_lines(screen, box, ROLE_DIM, field->row->help);
        return;
    }
    g_auto(GStrv) words = g_strsplit(field->choices, "|", -1);
    g_autofree char *list = g_strjoinv("  ", words);
    g_autofree char *text =
        g_strdup_printf("%s. There: %s", field->row->help, g_strstrip(list));
    draw_lines(screen, box, ROLE_DIM, text);
}

static void draw_foot(const MethodForm *form, Screen *screen, Box inside)
{
    Box box = {inside.row + inside.rows - FOOT, inside.column + 1, FOOT - 1,
               inside.columns - 2};
    if (form->problem)
        draw_lines(screen, box, ROLE_ERROR, form->problem);
    else if (form->at < form->fields->len)
        draw_help(field_at(form, form->at), screen, box);
    draw_text(screen, box.row + FOOT - 1, box.column, box.columns, ROLE_TEXT,
              form->page == form->page_count
                  ? "Enter do it  PgUp back  Esc leave"
                  : "Tab next  Left Right choose  PgDn next page  Esc leave");
}

static void form_draw(Overlay *overlay, Screen *screen)
{
    MethodForm *form = (MethodForm *)overlay;
    Box inside =
        draw_frame(screen, draw_centre(screen, ROWS, COLUMNS), ROLE_BORDER, form->title);
    draw_pages(form, screen, inside);
    if (form->page < form->page_count)
        draw_fields(form, screen, inside);
    else
        draw_summary(form, screen, inside);
    draw_foot(form, screen, inside);
}

/* ---- keys ---- */

static void choose(const MethodForm *form, Field *field, int step)
{
    g_auto(GStrv) words = g_strsplit(field->choices, "|", -1);
    int count = (int)g_strv_length(words), at = 0;
    while (at < count && strcmp(words[at], field->input.text->str) != 0)
        at++;
    at = at == count ? 0 : (at + count + step) % count;
    input_set(&field->input, words[at]);
    note_choices(form);
}

static void go_on(MethodForm *form)
{
    guint next = next_shown(form, form->at + 1);
    if (next < form->fields->len)
        form->at = next;
    else
        turn_page(form, 1);
}

static void go_back(MethodForm *form)
{
    guint previous = previous_shown(form, MIN(form->at, form->fields->len));
    if (previous < form->fields->len) {
        form->at = previous;
        return;
    }
    guint page = form->page;
    turn_page(form, -1);
    if (form->page != page)
        form->at = previous_shown(form, form->fields->len);
}

static void set_problem(MethodForm *form, const char *text)
{
    g_free(form->problem);
    form->problem = g_strdup(text);
}

/* TRUE when it was given. Else the field at fault has the cursor. */
static bool give(MethodForm *form)
{
    guint wrong = 0;
    g_autoptr(GError) error = NULL;
    json_t *params = read_fields(form, &wrong, &error);
    if (params) {
        form->setup.answer(params, form->setup.user);
        return true;
    }
    set_problem(form, error->message);
    form->page = field_at(form, wrong)->page;
    form->at = wrong;
    return false;
}

static bool field_key(MethodForm *form, Key key)
{
    Field *field = form->at < form->fields->len ? field_at(form, form->at) : NULL;
    if (!field)
        return false;
    /* Nobody means 2G512 or 18 cores: a first digit begins another number. */
    bool number = field->row->type == WIRE_TYPE_BYTES || field->row->type == WIRE_TYPE_INTEGER;
    if (number && !field->edited && key >= '0' && key <= '9')
        input_set(&field->input, "");
    field->edited = true;
    if (!field->choices)
        return input_key(&field->input, key);
    if (field->typed && key != K_LEFT && key != K_RIGHT)
        return input_key(&field->input, key);
    if (key == K_LEFT || key == K_RIGHT || key == K_SPACE)
        choose(form, field, key == K_LEFT ? -1 : 1);
    return key == K_LEFT || key == K_RIGHT || key == K_SPACE;
}

/* What was said so far, as far as that method wants to know it. */
static json_t *said_for(const MethodForm *form, const WireMethod *method)
{
    json_t *params = json_object();
    for (const WireParameter *row = method->parameters; row && row->name; row++)
        for (guint i = 0; i < form->fields->len; i++) {
            const Field *field = field_at(form, i);
            if (strcmp(field->row->name, row->name) != 0 || is_untouched(form, field) ||
                !wire_parameter_applies(field->row, form->chosen))
                continue;
            json_t *value = wire_parameter_from_text(row, field->input.text->str, NULL);
            if (value)
                json_object_set_new(params, row->name, value);
        }
    return params;
}

static void look_up(MethodForm *form)
{
    const Field *field = form->at < form->fields->len ? field_at(form, form->at) : NULL;
    const WireMethod *method =
        field && field->row->offers ? wire_method_find(field->row->offers) : NULL;
    if (method && form->setup.look_up)
        form->setup.look_up(&form->overlay, method->name, said_for(form, method),
                            form->setup.user);
}

static bool handle_key(MethodForm *form, Key key);

static bool form_key(Overlay *overlay, Key key)
{
    MethodForm *form = (MethodForm *)overlay;
    guint before = form->at;
    bool stays = handle_key(form, key);
    if (stays && form->at != before)
        look_up(form);
    return stays;
}

static bool handle_key(MethodForm *form, Key key)
{
    if (key == K_ESC || key == K_CTRL('c')) {
        form->setup.answer(NULL, form->setup.user);
        return false;
    }
    if (key == K_ENTER && form->page == form->page_count)
        return !give(form);
    set_problem(form, NULL);
    if (key == K_PAGE_DOWN)
        turn_page(form, 1);
    else if (key == K_PAGE_UP)
        turn_page(form, -1);
    else if (key == K_TAB || key == K_DOWN || key == K_ENTER)
        go_on(form);
    else if (key == K_BACK_TAB || key == K_UP)
        go_back(form);
    else
        (void)field_key(form, key);
    return true;
}

/* ---- its life ---- */

static void form_free(Overlay *overlay)
{
    MethodForm *form = (MethodForm *)overlay;
    for (guint i = 0; i < form->fields->len; i++) {
        input_clear(&field_at(form, i)->input);
        g_free(field_at(form, i)->choices);
        g_free(field_at(form, i)->before);
        g_free(field_at(form, i)->waits);
    }
    if (form->setup.free_user)
        form->setup.free_user(form->setup.user);
    g_array_unref(form->fields);
    json_decref(form->chosen);
    json_decref((json_t *)(gintptr)form->setup.now);
    g_free(form->title);
    g_free(form->command);
    g_free(form->problem);
    g_free(form);
}

static void add_fields(MethodForm *form, const json_t *given)
{
    for (const WireParameter *row = form->setup.method->parameters; row && row->name; row++) {
        bool turns = !form->page_count ||
                     (row->page && strcmp(row->page, form->pages[form->page_count - 1]) != 0);
        if (turns && form->page_count < PAGES_MAX)
            form->pages[form->page_count++] = row->page ? row->page : "Fields";
        g_autofree char *text = wire_parameter_to_text(row, json_object_get(given, row->name));
        Field field = {.row = row,
                       .choices = choices_of(row, form->setup.offers),
                       .before = initial_of(form, row),
                       .typed = !row->choices && !is_switch(row),
                       .fixed = text && !row->label,
                       .page = form->page_count - 1};
        const json_t *running = json_object_get(form->setup.running, row->name);
        g_autofree char *old =
            json_is_null(running) ? NULL : wire_parameter_to_text(row, running);
        if (running)
            field.waits = g_strdup_printf("pending, now %s", old ? old : "unset");
        input_init(&field.input, text ? text : field.before);
        field.input.hidden = row->secret;
        if (field.choices && row->required && !*field.input.text->str) {
            g_auto(GStrv) words = g_strsplit(field.choices, "|", -1);
            input_set(&field.input, words[0]);
        }
        g_array_append_val(form->fields, field);
    }
}

Overlay *method_form_new(const MethodFormSetup *setup)
{
    static const OverlayClass class = {form_draw, form_key, form_free, true};
    MethodForm *form = g_new0(MethodForm, 1);
    form->overlay.class = &class;
    form->setup = *setup;
    form->title = g_strdup(setup->title);
    form->command = g_strdup(setup->command);
    form->problem = g_strdup(setup->problem);
    form->fields = g_array_new(FALSE, TRUE, sizeof(Field));
    form->chosen = json_object();
    if (json_object_get(setup->now, "type"))
        json_object_set(form->chosen, "type", json_object_get(setup->now, "type"));
    form->setup.now = json_incref((json_t *)(gintptr)setup->now);
    add_fields(form, setup->given);
    note_choices(form);
    go_to_page(form, setup->problem ? form->page_count : 0);
    while (form->page < form->page_count && !page_has_fields(form, form->page))
        go_to_page(form, form->page + 1);
    look_up(form);
    return &form->overlay;
}

void method_form_offer(Overlay *overlay, const json_t *offers)
{
    MethodForm *form = (MethodForm *)overlay;
    if (overlay->class->draw != form_draw)
        return;
    for (guint i = 0; i < form->fields->len; i++) {
        Field *field = &g_array_index(form->fields, Field, i);
        const json_t *words = json_object_get(offers, field->row->name);
        if (!field->row->offers || !words)
            continue;
        g_free(field->choices);
        field->choices = json_array_size(words) ? choices_of(field->row, offers) : NULL;
        field->typed = true;
    }
}
