/* backup/keys - backup key-remove, which shows what needs the key before it asks. */
#pragma once

#include "tui/command/context.h"

CommandFunction command_backup_key_remove;
