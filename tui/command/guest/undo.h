/* guest/undo - takes back an entry of the history, with the calls that the entry names.
 *
 * It shows the plan and asks. The console runs it for its key, and for its timelines. */
#pragma once

#include "backend/wire/struct.h"
#include "tui/command/context.h"

/* clang-format off */
#define UNDO_ARGUMENTS(X) \
    X(GUEST, guest, .help = "undo this guest's last change, whoever made it") \
    X(STRING, entry, false, 1, 128, .help = "with a guest: the task of the entry to undo, or its time if it has none") \
    X(BOOLEAN, plan, .help = "only show what would go back, and what would not")
#define UPDATE_ARGUMENTS(X) \
    X(BOOLEAN, plan, .help = "only show what would change, stay or be left out") \
    X(BOOLEAN, undo, .help = "return to the root and image from before the last update")
/* clang-format on */

CommandFunction command_undo, command_guest_update;

/* Changes these parameters of guest.set, so that the history shows the call and the task as one
 * change, and one undo takes both back. task may be NULL. */
void command_join_change_to_task(json_t *params, const char *task);
