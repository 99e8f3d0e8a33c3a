#include "tui/widget/choices.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/model/match.h"
#include "tui/widget/dialog.h"

#include <string.h>

static void forget_input(Choices *choices)
{
    g_clear_pointer(&choices->typed, g_free);
    g_clear_pointer(&choices->highlight, g_free);
    text_input_clear(&choices->search);
    choices->open = false;
    choices->after_comma = false;
    choices->stepped = false;
    *choices->prefix = '\0';
}

void choices_clear(Choices *choices)
{
    g_clear_pointer(&choices->words, g_ptr_array_unref);
    forget_input(choices);
    picker_list_clear(&choices->list);
    g_clear_pointer(&choices->about, json_decref);
}

void choices_set_labels(Choices *choices, const json_t *offers)
{
    g_clear_pointer(&choices->about, json_decref);
    WIRE_EACH (choice_offer, offer, offers) {
        if (!offer.value || !(offer.label || offer.note))
            continue;

        if (!choices->about)
            choices->about = json_object();
        json_object_set(choices->about, offer.value, offer.json);
    }
}

const char *choices_label_for_value(const Choices *choices, const char *word)
{
    const ChoiceOffer offer = choice_offer(json_object_get(choices->about, word));
    if (offer.label)
        return offer.label;
    if (*word)
        return word;
    return choices->none ? "none" : "default";
}

const char *choices_note_for_value(const Choices *choices, const char *word)
{
    return choice_offer(json_object_get(choices->about, word)).note;
}

void choices_set_from_json(Choices *choices, const json_t *offers, bool with_default)
{
    g_clear_pointer(&choices->words, g_ptr_array_unref);
    choices_set_labels(choices, offers);
    if (json_array_size(offers) == 0)
        return;
    choices->words = g_ptr_array_new_with_free_func(g_free);
    if (with_default && !choices->several)
        g_ptr_array_add(choices->words, g_strdup(""));

    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    WIRE_EACH (choice_offer, offer, offers) {
        const char *word = WIRE_OR(offer, value, json_string_value(offer.json));
        if (word && *word && g_hash_table_add(seen, g_strdup(word)))
            g_ptr_array_add(choices->words, g_strdup(word));
    }
}

/* ---- the field's text ---- */

char **choices_split(const Choices *choices, const Input *input)
{
    g_auto(GStrv) parts = g_strsplit_set(input->text->str, choices->separators, -1);
    g_autoptr(GStrvBuilder) values = g_strv_builder_new();
    for (char **part = parts; *part; part++)
        if (**part)
            g_strv_builder_add(values, *part);
    return g_strv_builder_end(values);
}

static const char *last_word(const Choices *choices, const Input *input)
{
    const char *word = input->text->str;
    for (const char *c = word; choices->several && *c; c++)
        if (strchr(choices->separators, *c))
            word = c + 1;
    return word;
}

/* Returns the word's position, from 1; or 0. */
static guint position_of(char *const *values, const char *word)
{
    for (guint i = 0; values[i]; i++)
        if (g_str_equal(values[i], word))
            return i + 1;
    return 0;
}

/* Writes the values into the field, without `out`, and with `in` as the last. Both may be NULL.
 */
static void write_values(const Choices *choices, Input *input, char *const *values,
                         const char *out, const char *in)
{
    const char separator[] = {*choices->separators, '\0'};
    g_autoptr(GString) text = g_string_new(NULL);

    for (; *values; values++) {
        if (g_strcmp0(*values, out) == 0 || g_strcmp0(*values, in) == 0)
            continue;
        if (in && choices->alone && text_is_any(choices->alone, in, *values))
            continue;
        text_append_item(text, separator, "%s", *values);
    }
    if (in)
        text_append_item(text, separator, "%s", in);
    text_input_set_text(input, text->str);
}

/* ---- the rows ---- */

static const char *get_filter(const Choices *choices)
{
    if (choices->open)
        return choices->search.text->str;
    return choices->typed ? choices->typed : "";
}

static guint find_row(const Choices *choices, const char *value)
{
    PTR_EACH (const PickerItem, item, choices->list.items)
        if (g_strcmp0(item->data, value) == 0)
            return EACH_INDEX(item);
    return PICKER_NO_ITEM;
}

/* Returns the row that the word stands for, or PICKER_NO_ITEM if that would be a guess. */
static guint find_row_meant(const Choices *choices, const char *word)
{
    guint found = find_row(choices, word), prefixed = 0;
    if (found != PICKER_NO_ITEM)
        return found;
    if (choices->list.items->len == 1)
        return 0;

    PTR_EACH (const PickerItem, item, choices->list.items) {
        if (g_ascii_strcasecmp(item->data, word) == 0)
            return EACH_INDEX(item);
        if (g_ascii_strncasecmp(item->data, word, strlen(word)) == 0) {
            found = EACH_INDEX(item);
            prefixed++;
        }
    }
    return prefixed == 1 ? found : PICKER_NO_ITEM;
}

static guint find_current_row(const Choices *choices, const Input *input)
{
    guint row = find_row(choices, choices->highlight);
    if (row != PICKER_NO_ITEM)
        return row;

    const char *filter = get_filter(choices);
    if (choices->open && *filter)
        row = find_row(choices, filter);
    else if (*filter)
        return find_row_meant(choices, last_word(choices, input));
    else if (!choices->several)
        row = find_row(choices, input->text->str);

    if (row == PICKER_NO_ITEM && (choices->open || choices->several))
        return 0;
    return row;
}

/* Returns whether the typed word is a value of its own, and not just a part of a listed one. */
static bool typed_word_needs_row(const Choices *choices)
{
    if (!choices->typed || choices->open)
        return false;
    if (g_ptr_array_find_with_equal_func(choices->words, choices->typed, g_str_equal, NULL))
        return false;
    return choices->examples || json_object_get(choices->known, choices->typed);
}

static gint compare_positions(gconstpointer a, gconstpointer b)
{
    const PickerItem *x = *(PickerItem *const *)a, *y = *(PickerItem *const *)b;
    if (x->checked != y->checked)
        return x->checked ? -1 : 1;
    return (int)x->position - (int)y->position;
}

/* The items borrow their values, so each entry point of this file calls this first. */
static void refresh_rows(Choices *choices, const Input *input)
{
    const char *filter = get_filter(choices);
    g_auto(GStrv) values = choices->several ? choices_split(choices, input) : NULL;
    GPtrArray *items = picker_items_new();

    PTR_EACH (char, word, choices->words) {
        const char *label = choices_label_for_value(choices, word);
        const char *note = choices_note_for_value(choices, word);
        const char *texts[] = {word, label, choices->open ? note : NULL};
        if (*filter && !*word)
            continue;
        if (match_words_in_texts(filter, texts, G_N_ELEMENTS(texts)) == MATCH_NONE)
            continue;

        const guint position = values ? position_of(values, word) : 0;
        PickerItem *item = picker_add(items, 0, label, note);
        item->data = word;
        item->checked = position > 0;
        item->position = choices->ordered ? position : 0;
    }
    if (choices->ordered)
        g_ptr_array_sort(items, compare_positions);

    if (items->len && typed_word_needs_row(choices)) {
        picker_add(items, 0, choices->typed, "as typed")->data = choices->typed;
        g_ptr_array_insert(items, 0, g_ptr_array_steal_index(items, items->len - 1));
    }

    choices->list.lead = choices->several ? PICKER_TICKS : PICKER_PLAIN;
    picker_list_set_items(&choices->list, items);
    choices->list.at = find_current_row(choices, input);
}

/* ---- choosing ---- */

/* Puts the highlighted row into the field. With `toggle`, a ticked row is taken out. */
static void take_current_row(Choices *choices, Input *input, bool toggle)
{
    const PickerItem *item = picker_list_current(&choices->list);
    if (!item)
        return;
    if (!choices->several) {
        text_input_set_text(input, item->data);
        forget_input(choices);
        return;
    }

    g_auto(GStrv) values = choices_split(choices, input);
    if (choices->typed || !item->checked)
        write_values(choices, input, values, choices->typed, item->data);
    else if (toggle)
        write_values(choices, input, values, item->data, NULL);

    text_replace_with_copy(&choices->highlight, item->data);
    g_clear_pointer(&choices->typed, g_free);
    if (choices->open)
        text_input_set_text(&choices->search, "");
}

/* Moves the highlighted value one place, adding it first if it is absent. */
static void move_current_value(Choices *choices, Input *input, bool later)
{
    take_current_row(choices, input, false);

    g_auto(GStrv) values = choices_split(choices, input);
    const guint from = position_of(values, choices->highlight);
    const guint to = later ? from + 1 : from - 1;
    if (!from || !to || !values[to - 1])
        return;

    char *neighbour = values[to - 1];
    values[to - 1] = values[from - 1];
    values[from - 1] = neighbour;
    write_values(choices, input, values, NULL, NULL);
}

static void step_to_next_row(Choices *choices, Input *input, bool forward)
{
    const PickerList *list = &choices->list;
    const PickerItem *item = picker_list_current(list);
    const guint count = list->items->len;
    guint at = 0;
    if (item)
        at = (list->at + (forward ? 1 : count - 1)) % count;

    /* The first step completes a begun word. */
    if (!item || choices->several || g_str_equal(item->data, input->text->str))
        item = list->items->pdata[at];

    if (choices->several) {
        text_replace_with_copy(&choices->highlight, item->data);
        return;
    }

    text_input_set_text(input, item->data);
    choices->stepped = true;
}

bool choices_handle_click(Choices *choices, Input *input, int row, int column)
{
    refresh_rows(choices, input);
    if (!picker_list_point_at(&choices->list, row, column))
        return false;
    take_current_row(choices, input, true);
    return true;
}

void choices_accept(Choices *choices, Input *input)
{
    refresh_rows(choices, input);
    if (*get_filter(choices) || (choices->open && !choices->several))
        take_current_row(choices, input, false);
    forget_input(choices);
}

/* ---- keys ---- */

static void handle_typed_key(Choices *choices, Input *input, Key key)
{
    g_autofree char *before = g_strdup(input->text->str);
    const bool letter = key > ' ' && key <= '~' && key != ',';
    const bool appends =
        choices->several && choices->words && input->cursor == input->text->len;

    if (appends && key == ',' && choices->typed)
        take_current_row(choices, input, false);

    /* The last value is complete, so a letter starts a new one. */
    if (appends && letter && !choices->typed) {
        if (g_strcmp0(before, choices->alone) == 0)
            text_input_set_text(input, "");
        if (*last_word(choices, input))
            (void)text_input_handle_key(input, (guchar)*choices->separators);
    }

    (void)text_input_handle_key(input, key);
    if (g_str_equal(before, input->text->str))
        return;

    const char *word = last_word(choices, input);
    text_replace_with_copy(&choices->typed, *word ? word : NULL);
    choices->stepped = false;
    g_clear_pointer(&choices->highlight, g_free);
}

/* Selects the next choice, from index `from`, whose label or value has the typed prefix. */
static bool jump_to_prefix(const Choices *choices, Input *input, guint from)
{
    const GPtrArray *items = choices->list.items;
    const size_t length = strlen(choices->prefix);

    for (guint i = 0; i < items->len; i++) {
        const PickerItem *item = items->pdata[(from + i) % items->len];
        if (g_ascii_strncasecmp(item->label, choices->prefix, length) == 0 ||
            g_ascii_strncasecmp(item->data, choices->prefix, length) == 0) {
            text_input_set_text(input, item->data);
            return true;
        }
    }
    return false;
}

/* In a closed field, typing selects by prefix. A letter that matches none starts a new one. */
static void jump_by_letter(Choices *choices, Input *input, Key key)
{
    if (key <= ' ' || key > '~') {
        *choices->prefix = '\0';
        return;
    }

    const char letter[] = {(char)key, '\0'};
    const bool continues = g_strlcat(choices->prefix, letter, sizeof choices->prefix) > 1;
    if (continues && jump_to_prefix(choices, input, 0))
        return;

    g_strlcpy(choices->prefix, letter, sizeof choices->prefix);
    (void)jump_to_prefix(choices, input,
                         picker_list_current(&choices->list) ? choices->list.at + 1 : 0);
}

static bool handle_tick_key(Choices *choices, Input *input, Key key)
{
    const bool moves = choices->ordered && (key == '<' || key == '>');
    if (!choices->several || !choices->list.items->len || (key != K_SPACE && !moves))
        return false;

    if (choices->list.at == PICKER_NO_ITEM)
        choices->list.at = 0;
    if (moves)
        move_current_value(choices, input, key == '>');
    else
        take_current_row(choices, input, true);
    return true;
}

static void handle_key_while_open(Choices *choices, Input *input, Key key)
{
    if (key == K_ESC || key == K_CTRL('c') || key == CHOICES_OPEN_KEY) {
        forget_input(choices);
    } else if (key == K_ENTER) {
        if (!choices->list.items->len)
            return;
        /* After Space, Enter only closes the list. */
        if (!choices->ticked || *get_filter(choices))
            take_current_row(choices, input, true);
        forget_input(choices);
    } else if (picker_list_move(&choices->list, key, false)) {
        const PickerItem *item = picker_list_current(&choices->list);
        text_replace_with_copy(&choices->highlight, item ? item->data : NULL);
    } else if (text_input_handle_key(&choices->search, key)) {
        g_clear_pointer(&choices->highlight, g_free);
    }
}

/* key: Up or Down. Down enters a list that has no highlighted row. */
static bool has_row_towards(const PickerList *list, Key key)
{
    if (!picker_list_current(list))
        return key == K_DOWN && list->items->len > 0;
    return key == K_UP ? list->at > 0 : list->at + 1 < list->items->len;
}

bool choices_wants_key(Choices *choices, const Input *input, Key key)
{
    if (choices->open)
        return key != K_TAB && key != K_BACK_TAB && key != K_MOUSE && key != DIALOG_SUBMIT &&
               key != DIALOG_SUBMIT_TOO;
    if (key != K_UP && key != K_DOWN)
        return false;

    /* They leave the list at its ends, but not with a value that they have changed: somebody
     * who walks through the form would set each field to its last choice. */
    refresh_rows(choices, input);
    return choices->stepped || has_row_towards(&choices->list, key);
}

void choices_handle_key(Choices *choices, Input *input, Key key, bool pasted)
{
    /* Accept "web, db": ignore the space after a comma. */
    if (key == K_SPACE && choices->several && choices->after_comma)
        return;
    choices->after_comma = key == ',';

    refresh_rows(choices, input);
    if (!pasted && handle_tick_key(choices, input, key)) {
        choices->ticked = true;
        return;
    }

    const bool can_step = !pasted && choices->list.items->len;
    if (choices->open) {
        handle_key_while_open(choices, input, key);
    } else if (key == CHOICES_OPEN_KEY && choices->words) {
        choices->open = true;
        choices->ticked = false;
        text_input_init(&choices->search, choices->list.items->len ? choices->typed : NULL);
    } else if (key == K_UP || key == K_DOWN) {
        if (has_row_towards(&choices->list, key))
            step_to_next_row(choices, input, key == K_DOWN);
    } else if (can_step && key == K_LEFT) {
        step_to_next_row(choices, input, false);
    } else if (can_step && (key == K_RIGHT || (key == K_SPACE && choices->closed))) {
        step_to_next_row(choices, input, true);
    } else if (!choices->closed) {
        handle_typed_key(choices, input, key);
    } else if (!pasted) {
        jump_by_letter(choices, input, key);
    }
}

/* ---- drawing ---- */

int choices_count_rows(Choices *choices, const Input *input)
{
    refresh_rows(choices, input);
    if (choices->list.items->len)
        return (int)choices->list.items->len;

    const bool valid =
        choices->examples || json_object_get(choices->known, get_filter(choices));
    return valid && !choices->open ? 0 : 1;
}

void choices_draw(Choices *choices, const Input *input, Screen *screen, Box box)
{
    enum { HIDDEN_COLUMNS = 12 };
    PickerList *list = &choices->list;
    refresh_rows(choices, input);

    const int beside = (int)list->items->len > box.rows ? HIDDEN_COLUMNS : 0;
    const Box rows = {box.row, box.column + 1, box.rows, box.columns - 1 - beside};
    for (int i = 0; i < box.rows; i++)
        draw_glyph(screen, box.row + i, rows.column - 1,
                   choices->open ? ROLE_ACCENT : ROLE_BORDER, GLYPH_VERTICAL);

    (void)picker_list_draw(list, screen, rows);
    if (!list->items->len)
        draw_text(screen, rows.row, rows.column + 1, rows.columns - 1, ROLE_DIM,
                  "No choice matches.");
    if (beside)
        draw_printf(screen, box.row + box.rows - 1, rows.column + rows.columns + 1, beside - 1,
                    ROLE_DIM, "%d more", (int)list->items->len - box.rows);
}
