/* action/action_menu - the actions on the menu's first page, and their headings. All other
 * actions of app/action/action.h are under "More". */
#pragma once

#include "tui/app/core/core.h"
#include "tui/app/topics.h"

#define ACTION_GROUP_MAX 8

typedef struct {
    const char *title;
    const char *actions[ACTION_GROUP_MAX]; /* action names */
} ActionGroup;

/* Terminated by a group without a title. */
const ActionGroup *action_get_menu_groups(void);

void console_open_action_menu(Console *console);
void console_show_help_topic(Console *console, const Topic *topic);
