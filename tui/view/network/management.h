/* network/management - the state of the management network's page, shared by management.c,
 * which handles keys and calls, and management_draw.c. */
#pragma once

#include "tui/app/core/core.h"
#include "tui/widget/choices.h"
#include "tui/widget/dialog.h"

/* What the cursor can be on, from top to bottom. */
typedef enum {
    ITEM_PORTS,
    ITEM_BOND,
    ITEM_VLAN,
    ITEM_ADDRESS,
    ITEM_GATEWAY,
    ITEM_DNS,
    ITEM_SEARCH,
    ITEM_APPLY,
    ITEM_TEST,
    ITEM_COUNT
} ManagementItem;

typedef struct {
    Console *console;
    guint node;
    ClusterCall *reading, *planning, *testing;
    guint ticks;

    json_t *now;    /* the last result of network.management, or NULL */
    json_t *loaded; /* parameter -> the text with which its field was filled */
    json_t *checks; /* of the last network.test, or NULL */
    char *trouble;  /* why the node cannot be read, or NULL */
    char *problem;  /* why the last key failed, or NULL */
    bool ports_raised;

    Input inputs[ITEM_APPLY]; /* that of the ports holds the ticked names, in their order */
    Choices modes;
    ManagementItem item;
    bool untouched; /* nothing was typed since the cursor came to the item */
    guint port, top;

    Box boxes[ITEM_COUNT]; /* where each item was last drawn */
} ManagementPage;

/* Returns the row of network.setup for an item before ITEM_APPLY. */
const WireParameter *management_item_parameter(ManagementItem item);
/* Returns why the item cannot be edited now, or NULL. */
const char *management_explain_disabled(const ManagementPage *self, ManagementItem item);
bool management_is_port_ticked(const ManagementPage *self, const char *name);
bool management_is_edited(const ManagementPage *self);

void management_draw(gpointer view, Screen *screen, Box box);
