/* wire/values/frames - a program's standard output and standard error in one stream. Pure.
 *
 * A frame is the number of the descriptor (1 byte: 1 or 2), the length of the data (4 bytes,
 * big-endian), and the data. gantry-protocol(7) describes this for guest.exec. */
#pragma once

#include <glib.h>

enum { FRAME_HEADER_SIZE = 5 };

void frame_write_header(char header[FRAME_HEADER_SIZE], int descriptor, guint32 length);

/* Starts as {0}. */
typedef struct {
    guint8 header[FRAME_HEADER_SIZE];
    gsize header_length;
    guint32 left; /* bytes of the current frame that are still to come */
} FrameReader;

/* Returns FALSE to stop the reading. descriptor is STDOUT_FILENO or STDERR_FILENO. */
typedef gboolean (*FrameData)(int descriptor, const char *bytes, gsize length, gpointer user);

/* Takes the next bytes of the stream, however they are cut. Returns FALSE if take() has. */
gboolean frame_reader_feed(FrameReader *reader, const char *bytes, gsize length, FrameData take,
                           gpointer user);
