#include "tui/app/action/trust.h"

#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <string.h>

/* Returns NULL if the refusal is about something else. */
static const char *find_offered_fingerprint(const PendingAction *pending)
{
    const Remedy remedy = remedy_of(wire_error_get_remedy(pending->problem));
    if (g_strcmp0(remedy.method, pending->action->method) != 0)
        return NULL;
    return wire_get_string(remedy.params, "fingerprint", NULL);
}

static void on_answer(const char *const *answers, gpointer user)
{
    PendingAction *pending = g_steal_pointer((PendingAction **)user);
    if (!answers) {
        wire_error_take_remedy(&pending->problem, NULL);
        form_show(pending);
        return;
    }

    const char *fingerprint = find_offered_fingerprint(pending);
    wire_set_string(pending->typed, "fingerprint", fingerprint);
    wire_set_string(pending->params, "fingerprint", fingerprint);
    pending->steps->confirm(pending);
}

bool action_offer_trust(PendingAction *pending)
{
    const char *fingerprint = find_offered_fingerprint(pending);
    if (!fingerprint)
        return false;

    const char *given = wire_get_string(pending->params, "fingerprint", "");
    const int half = (int)(strlen(fingerprint) + 1) / 2;
    g_autofree char *text = g_strdup_printf(
        "%s Its SHA-256 fingerprint is:\n\n%.*s\n%s\n\n"
        "Compare that with what the server shows. A server with another one is not yours, and "
        "would get the backups.",
        *given ? "The server's certificate is not the one that was given."
               : "No authority that the node trusts has signed the server's certificate.",
        half, fingerprint, fingerprint + half);

    const FormSetup setup = {.title = "Trust this certificate?",
                             .text = text,
                             .consent = "trust it",
                             .danger = *given != '\0',
                             .answer = on_answer,
                             .user = pending_action_alloc_pointer(pending),
                             .free_user = free_boxed_pending_action};
    console_push_overlay(pending->console, form_new(&setup));
    return true;
}
