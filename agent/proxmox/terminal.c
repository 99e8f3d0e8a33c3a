#include "agent/proxmox/terminal.h"

#include "backend/base/io.h"
#include "backend/base/text.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

typedef struct {
    int descriptor;
    char partial[4]; /* incomplete UTF-8 character from the last write */
    size_t length;
} Filter;

static ssize_t write_sanitized(void *cookie, const char *data, size_t size)
{
    Filter *filter = cookie;
    g_autoptr(GString) text = g_string_new_len(filter->partial, (gssize)filter->length);
    g_string_append_len(text, data, (gssize)size);

    const char *end = text->str + text->len, *last = g_utf8_find_prev_char(text->str, end);
    gboolean is_cut = last && end - last < (gssize)sizeof filter->partial &&
                      g_utf8_get_char_validated(last, end - last) == (gunichar)-2;
    filter->length = is_cut ? (size_t)(end - last) : 0;
    memcpy(filter->partial, end - filter->length, filter->length);

    g_autofree char *clean =
        wire_text_sanitize(text->str, (gssize)(text->len - filter->length), TRUE);
    return io_write_all(filter->descriptor, clean, strlen(clean)) ? (ssize_t)size : 0;
}

static void wrap_tty_stream_in_sanitizer(FILE **stream, Filter *filter, int buffering)
{
    FILE *filtered =
        isatty(filter->descriptor)
            ? fopencookie(filter, "w", (cookie_io_functions_t){.write = write_sanitized})
            : NULL;
    if (!filtered)
        return;
    (void)setvbuf(filtered, NULL, buffering, 0);
    *stream = filtered;
}

void api_terminal_sanitize_output(void)
{
    static Filter output = {.descriptor = STDOUT_FILENO},
                  errors = {.descriptor = STDERR_FILENO};
    wrap_tty_stream_in_sanitizer(&stdout, &output, _IOLBF);
    wrap_tty_stream_in_sanitizer(&stderr, &errors, _IONBF);
}
