/* node/keyboard - the layout of the keyboard at the machine's own screen.
 *
 * /etc/default/keyboard is the truth (keyboard(5)), and console-setup makes the kernel's keymap
 * of it. Layouts and variants are those of xkb-data's list. What takes no text blocks.
 */
#pragma once

#include "backend/base/job.h"

#define KEYBOARD_FILE "/etc/default/keyboard"

/* The text of that list. WIRE_ERROR_UNAVAILABLE, with the package to install. */
char *keyboard_list_read(GError **error);
/* "de German" and so on. layout NULL: all layouts; else the variants of the one with that code.
 * The caller frees them. */
GStrv keyboard_choices(const char *list, const char *layout);
/* The code that is meant among those choices: by its code, its name, or both as they are
 * offered, in any case. To be g_freed; NULL when there is none. */
char *keyboard_choose(const char *list, const char *layout, const char *typed);

/* Whether the keymap, as ckbcomp prints it, has the letters that a log-in needs. */
gboolean keyboard_is_latin(const char *keymap);

/* A variable of the file's text, to be g_freed; NULL when it is not set. */
char *keyboard_value(const char *text, const char *variable);
/* That text with another layout and variant, which must be codes; all else stays. */
char *keyboard_edit(const char *text, const char *layout, const char *variant);
/* The same for one that is not Latin: it comes second to us, with keys that switch. */
char *keyboard_edit_second(const char *text, const char *layout, const char *variant);

/* As people type them; variant may be NULL. Writes the file and loads the keymap, or leaves
 * both as they were. Needs all rights of root. WIRE_ERROR_PARAMS, WIRE_ERROR_UNAVAILABLE. */
gboolean keyboard_set(const char *layout, const char *variant, const Job *job, GError **error);
