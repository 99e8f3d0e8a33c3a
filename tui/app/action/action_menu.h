/* action/action_menu - which actions stand on the first page of the menu, and under which
 * heading. Every other action of app/action/action.h is one step further, under "More". */
#pragma once

#include "tui/app/console_private.h"

#define ACTION_GROUP_MAX 6

typedef struct {
    const char *title;
    const char *actions[ACTION_GROUP_MAX]; /* their names */
} ActionGroup;

/* Ended by one without a title. */
const ActionGroup *action_groups(void);
