/* guest take: returns only once the next command will find the guest on its new node. */
#pragma once

#include "tui/command/context.h"

CommandFunction command_guest_take;
