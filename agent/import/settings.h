/* import/settings - what --set changes in the guest of a source. Pure. */
#pragma once

#include "backend/guest/backup/source.h"

typedef enum {
    IMPORT_MARKS,    /* what goes into the guest's document: tags, onboot, ... */
    IMPORT_HARDWARE, /* all others; words that are no setting are refused with these */
} ImportSettings;

/* words: SETTING=VALUE, or the name of a switch; ';' separates the values of a list. What is
 * wrong becomes a refusal of the source. */
void import_settings_apply(GuestSource *source, WireStrings words, ImportSettings which);
