/* spec/words - the texts of a spec that stand for lists. Pure; they may come from anywhere. */
#pragma once

#include <glib.h>

/* A command line as Proxmox VE splits `args`: at blanks, except inside of '' or "" and after a
 * backslash. Nothing is expanded, and # begins no comment. NULL: a quote is not closed. */
GStrv guest_words_split(const char *text);
/* A new text that is split into these words again. */
char *guest_words_join(char *const *words);

#define GUEST_VLAN_MAX 4094

typedef struct {
    gboolean has[GUEST_VLAN_MAX + 1];
} GuestVlans;

/* "10,20-30", with commas, semicolons or white space between. NULL is the empty set. FALSE: it
 * is no such list. */
gboolean guest_vlans_parse(const char *text, GuestVlans *vlans);
/* The list as a spec has it: sorted, with ranges and commas. A new text; NULL for an empty one,
 * and for what is none. */
char *guest_vlans_tidy(const char *text);
