/* guest/picture - a screen of pixels as text for a terminal.
 *
 * Most of what a VM shows before its system has a network is text: a BIOS menu, a boot loader,
 * an installer, a console. So the letters are recognised by their pixels, exactly, and written
 * as letters in their colours; that needs no more room than the text itself. What is no text
 * becomes blocks, two pixels each, scaled to the terminal.
 *
 * Two fonts are known: VGA's, and GNU Unifont, in which Debian's installer writes. That one is
 * read from the system's file, once, where it is installed. For one thread.
 */
#pragma once

#include <glib.h>

#define PICTURE_UNIFONT "/usr/share/unifont/unifont.hex"

typedef struct {
    int width, height;
    guint32 *pixels; /* 0xRRGGBB, line by line */
} Picture;

/* As many lines as there are rows, each with its colours and no longer than the columns. full:
 * the terminal has all colours, not only 256. */
GStrv picture_lines(const Picture *picture, int rows, int columns, gboolean full);
