#include "backend/wire/values/frames.h"

#include <string.h>
#include <unistd.h>

void frame_write_header(char header[FRAME_HEADER_SIZE], int descriptor, guint32 length)
{
    const guint32 big_endian = GUINT32_TO_BE(length);
    header[0] = (char)descriptor;
    memcpy(header + 1, &big_endian, sizeof big_endian);
}

static void read_header_byte(FrameReader *reader, char byte)
{
    reader->header[reader->header_length++] = (guint8)byte;
    if (reader->header_length < FRAME_HEADER_SIZE)
        return;

    guint32 big_endian;
    memcpy(&big_endian, reader->header + 1, sizeof big_endian);
    reader->left = GUINT32_FROM_BE(big_endian);
    reader->header_length = 0;
}

gboolean frame_reader_feed(FrameReader *reader, const char *bytes, gsize length, FrameData take,
                           gpointer user)
{
    for (const char *end = bytes + length; bytes < end;) {
        if (reader->left == 0) {
            read_header_byte(reader, *bytes++);
            continue;
        }

        const gsize count = MIN(reader->left, (gsize)(end - bytes));
        const gboolean is_output = reader->header[0] == STDOUT_FILENO;
        if (!take(is_output ? STDOUT_FILENO : STDERR_FILENO, bytes, count, user))
            return FALSE;

        reader->left -= (guint32)count;
        bytes += count;
    }
    return TRUE;
}
