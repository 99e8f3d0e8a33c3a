/* net/interfaces - the text of one interfaces(5) file: read it, and change single lines.
 *
 * The format is read as ifupdown and ifupdown2 read it: line by line, with any indentation, LF
 * or CRLF, and a backslash that continues a line. Every line that is neither blank nor a
 * comment becomes a stanza, an option or a directive, so reading cannot fail. An edit replaces
 * the bytes of the lines that it is about and no others.
 *
 * Pure: text in, text out. A stanza passed to an edit must have been read from that very text.
 * Option names are the same with '-' and '_', and are reported with '-'.
 */
#pragma once

#include <glib.h>

#define INTERFACES_MAX       (1u << 20) /* bytes of a file */
#define INTERFACES_VALUE_MAX 4096u

/* "NAME VALUE", with the lines that continue it. */
typedef struct {
    char *name;
    char *value;                  /* may be empty; lists of links have single blanks */
    guint number;                 /* of its first line, from 1 */
    gsize start, end;             /* offsets, without the line break */
    gsize value_start, value_end; /* offsets */
} InterfaceLine;

/* One "iface" line and its options. A network may have several. */
typedef struct {
    char *name;         /* vmbr0 */
    char *family;       /* inet, inet6 */
    char *method;       /* static, manual, dhcp; "" in ifupdown2's short form */
    InterfaceLine head; /* the "iface" line */
    GPtrArray *options; /* of InterfaceLine, in the file's order */
} InterfaceStanza;

typedef struct {
    GPtrArray *stanzas;    /* of InterfaceStanza */
    GPtrArray *directives; /* of InterfaceLine: auto, source and all else outside of stanzas */
    gboolean unfinished;   /* the last line is continued into nothing: do not edit this text */
} Interfaces;

Interfaces *interfaces_read(const char *text);
void interfaces_free(Interfaces *interfaces);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(Interfaces, interfaces_free)

/* The value of the first option of that name, or NULL. */
const char *interface_stanza_value(const InterfaceStanza *stanza, const char *option);
/* The words of a value, which may be NULL. The caller frees them. */
GStrv interfaces_words(const char *value);
/* An option's name as it must be written: ifupdown knows accept_ra only so. */
const char *interfaces_spelling(const char *option);

/* WIRE_ERROR_PARAMS unless "OPTION VALUE" would be read back as this one option. */
gboolean interfaces_check_option(const char *option, const char *value, GError **error);

/* All edits return a new text, which the caller frees. */

/* Gives the option one line for each of the values (checked; ended by NULL), so none removes
 * it. New lines follow the stanza's last option. */
char *interfaces_set(const char *text, const InterfaceStanza *stanza, const char *option,
                     const char *const *values);
char *interfaces_set_method(const char *text, const InterfaceStanza *stanza,
                            const char *method);
/* Adds an empty stanza with the method "manual": behind another stanza, or, if that is NULL, at
 * the end. automatic: with an "auto" line. */
char *interfaces_add(const char *text, const InterfaceStanza *behind, const char *name,
                     const char *family, gboolean automatic);
char *interfaces_remove_stanza(const char *text, const InterfaceStanza *stanza);
/* Removes all stanzas of the network, and its name from "auto" and "allow-" lines. */
char *interfaces_remove(const char *text, const char *name);

/* The lines from the first to the last difference, with "-", "+" or a blank in front. */
char *interfaces_difference(const char *before, const char *after);
