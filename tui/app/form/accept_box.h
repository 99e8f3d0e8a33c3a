/* form/accept_box - asks whether to go on in spite of an obstacle
 * (backend/base/danger/consent.h). */
#pragma once

#include "backend/base/danger/consent.h"
#include "tui/app/core/core.h"

typedef struct {
    const Action *action;
    WireReason reason;
    const char *text; /* the refusal */
    Consent consent;  /* what the refused call had accepted */
    /* consent: with this obstacle too; NULL if the user declines. */
    void (*answer)(const Consent *consent, gpointer user);
    gpointer user;
    GDestroyNotify free_user; /* if the console ends before an answer */
} AcceptQuestion;

/* The dialog ignores keys that were meant for the view below it. */
void accept_box_show(Console *console, const AcceptQuestion *question);
