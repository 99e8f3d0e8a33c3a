/* guest tune: shows its plan, and asks first if a person runs it. */
#pragma once

#include "tui/command/context.h"

CommandFunction command_guest_tune;
