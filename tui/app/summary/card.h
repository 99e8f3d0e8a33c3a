/* summary/card - a guest, node or storage at a glance: its problems and use, and a guest's week
 * of backups and last change. A low box gets the most important lines. The node is asked only
 * once the cursor rests. */
#pragma once

#include "tui/app/core/core.h"

typedef struct Card Card;

Card *card_new(Console *console);
void card_free(Card *card);
/* Returns how many of these rows a card takes; 0 if they are too few. */
int card_choose_rows(int rows);
/* Draws a panel that fills the box. foot: for its border, unless a problem is cut; may be NULL.
 */
void card_draw(Card *card, const ModelObject *object, const char *foot, Box box);

/* Percentages of what the guest may use; NAN if unknown. Without a limit of its own, it may use
 * all of the node's processors and memory. */
typedef struct {
    double cpu, memory, disk;
    /* Never for a VM: its volumes may be fully allocated while its file systems are empty. */
    bool disk_is_short;
} GuestUsage;
GuestUsage guest_compute_usage(const Model *model, const ModelGuest *guest);

/* Returns the title and error of the guest's newest task (g_free), or NULL unless it failed. */
char *guest_describe_failure(const Model *model, const ModelObject *guest);
