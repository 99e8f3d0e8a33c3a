#include "tui/widget/input.h"

#include "tui/screen/text.h"

#include <string.h>

void text_input_init(Input *input, const char *text)
{
    *input = (Input){.text = g_string_new(text)};
    input->cursor = input->text->len;
}

void text_input_clear(Input *input)
{
    if (!input->text)
        return;
    explicit_bzero(input->text->str, input->text->allocated_len);
    g_string_free(input->text, TRUE);
    input->text = NULL;
}

void text_input_set_text(Input *input, const char *text)
{
    g_string_assign(input->text, text);
    input->cursor = input->text->len;
}

bool text_input_is_full(const Input *input)
{
    return input->text->len + 6 > INPUT_MAX;
}

static gsize offset_of_char_before_cursor(const Input *input)
{
    const char *at = input->text->str + input->cursor;
    return input->cursor ? (gsize)(g_utf8_prev_char(at) - input->text->str) : 0;
}

static gsize next_char_offset(const Input *input)
{
    const char *at = input->text->str + input->cursor;
    return *at ? (gsize)(g_utf8_next_char(at) - input->text->str) : input->cursor;
}

static void erase_text_range(Input *input, gsize from, gsize to)
{
    g_string_erase(input->text, (gssize)from, (gssize)(to - from));
    input->cursor = from;
}

static void erase_word(Input *input)
{
    gsize from = input->cursor;
    while (from > 0 && input->text->str[from - 1] == ' ')
        from--;
    while (from > 0 && input->text->str[from - 1] != ' ')
        from--;
    erase_text_range(input, from, input->cursor);
}

bool text_input_handle_key(Input *input, Key key)
{
    switch (key) {
    case K_LEFT:
    case K_CTRL('b'):
        input->cursor = offset_of_char_before_cursor(input);
        return true;
    case K_RIGHT:
    case K_CTRL('f'):
        input->cursor = next_char_offset(input);
        return true;
    case K_HOME:
    case K_CTRL('a'):
        input->cursor = 0;
        return true;
    case K_END:
    case K_CTRL('e'):
        input->cursor = input->text->len;
        return true;
    case K_BACKSPACE:
        erase_text_range(input, offset_of_char_before_cursor(input), input->cursor);
        return true;
    case K_DELETE:
    case K_CTRL('d'):
        erase_text_range(input, input->cursor, next_char_offset(input));
        return true;
    case K_CTRL('w'):
        erase_word(input);
        return true;
    case K_CTRL('u'):
        erase_text_range(input, 0, input->cursor);
        return true;
    case K_CTRL('k'):
        g_string_truncate(input->text, input->cursor);
        return true;
    }

    const bool is_control = key < 32 || key == 127 || (key >= 0x80 && key < 0xA0);
    if (is_control || key >= KEY_FIRST || !g_unichar_validate((gunichar)key))
        return false;
    if (text_input_is_full(input))
        return true;

    char bytes[8];
    int length = g_unichar_to_utf8((gunichar)key, bytes);
    g_string_insert_len(input->text, (gssize)input->cursor, bytes, length);
    input->cursor += (gsize)length;
    return true;
}

char *text_input_display_text(const Input *input)
{
    return input->hidden ? g_strnfill((gsize)g_utf8_strlen(input->text->str, -1), '*')
                         : g_strdup(input->text->str);
}

void text_input_draw(const Input *input, Screen *screen, int row, int column, int columns)
{
    g_autofree char *shown = text_input_display_text(input);
    const char *text = shown;
    gsize cursor = input->hidden ? (gsize)g_utf8_strlen(input->text->str, (gssize)input->cursor)
                                 : input->cursor;
    g_autofree char *before = g_strndup(text, cursor);
    int at = text_display_width(before, screen_is_utf8(screen));

    /* Scroll long text to keep the cursor visible. */
    while (at >= columns && *text) {
        int width = 0;
        (void)text_next_char(&text, screen_is_utf8(screen), &width);
        at -= width;
    }

    draw_padded_text(screen, row, column, columns, ROLE_INPUT, ALIGN_LEFT, text);
    draw_set_cursor_position(screen, row, column + at);
}
