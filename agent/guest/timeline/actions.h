/* timeline/actions - what a task means for its undo, and joining its entries into one. Pure.
 *
 * A task's changes are observed one by one: its definition, its tags, its firewall rules, and
 * at last its outcome. */
#pragma once

#include <glib.h>
#include <jansson.h>

typedef struct {
    const char *method;
    gboolean keeps_volumes;  /* a volume that it replaces stays as it was */
    gboolean makes_requests; /* it sets tags or firewall rules by calls, as its owner */
    gboolean goes_back;      /* the volumes that it attaches are the guest's old ones */
    gboolean leads;    /* as an undo, it is likely to be refused, and needs no other call */
    const char *stays; /* what its undo leaves; may be NULL */
} TimelineActionRow;

/* All zero for any other method, and for NULL. */
TimelineActionRow timeline_find_action_row(const char *method);

/* A stored entry has this member if it may be joined. Those of release 0.4.0 lack it. */
#define TIMELINE_JOINS "joins"

/* entries: of GuestHistoryItem, newest first; borrowed. Removes those that another now covers,
 * and the member TIMELINE_JOINS. Gives each patch of disks its time (patch.h). */
void timeline_join_actions(GPtrArray *entries);
