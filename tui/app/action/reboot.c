/* The confirmation of one guest's reboot. It names the pending changes, and
 * offers a forced stop and start for a guest that does not respond. */
#include "tui/app/core/core.h"

#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/run.h"

enum { NAMED = 6, DEADLINE = 10000 /* ms */ };

typedef struct {
    Console *console;
    const Action *action;
    InventoryRef guest;
    char *name;
    json_t *params;
    ActionRunner run;
    bool applies;
    Overlay *dialog;
    ClusterCall *query;
} Reboot;

static void reboot_action_free(gpointer user)
{
    Reboot *self = user;
    cluster_call_cancel(&self->query);
    json_decref(self->params);
    g_free(self->name);
    g_free(self);
}

static void on_confirm_answered(const char *const *answers, gpointer user)
{
    const Reboot *self = user;
    if (answers)
        self->run(self->console, self->action, inventory_ref_wrap_in_array(&self->guest),
                  json_incref(self->params));
    else
        console_notify(self->console, ROLE_TEXT, "%s: nothing was done", self->action->label);
}

static void on_force_confirmed(gpointer user)
{
    const Reboot *self = user;
    self->run(self->console, action_find("guest.cycle"),
              inventory_ref_wrap_in_array(&self->guest), NULL);
}

/* changes: the guest's pending changes, one per line, or "" while they are unknown. */
static char *format_reboot_prompt(const Reboot *self, const char *changes)
{
    return g_strdup_printf(self->applies
                               ? "Shut %s down and start it, to apply its pending changes.\n%s"
                               : "Ask %s to reboot. These changes may stay pending:\n%s",
                           self->name, changes);
}

static const char *value_text(const json_t *value)
{
    return json_is_string(value) ? json_string_value(value) : "none";
}

static void on_guest_pending_changes_reply(const json_t *result, const GError *error,
                                           gpointer user)
{
    Reboot *self = user;
    g_autoptr(GString) changes = g_string_new(NULL);
    guint count = 0;
    self->query = NULL;

    WIRE_EACH (pending_item, change, guest_pending_result(result).pending)
        if (count++ < NAMED)
            g_string_append_printf(changes, "  %s: from %s to %s\n", change.item,
                                   value_text(change.now), value_text(change.next));
    if (count > NAMED)
        g_string_append_printf(changes, "  and %u more", count - NAMED);
    if (!count || !self->console->screen)
        return;

    g_autofree char *text = format_reboot_prompt(self, changes->str);
    form_set_text(self->dialog, text);
    console_queue_redraw(self->console);
}

void reboot_ask_confirmation(Console *console, const Action *action, const ModelGuest *guest,
                             const json_t *params, ActionRunner run)
{
    const Model *model = console_inventory(console);
    const GuestRebootParams requested = guest_reboot_params(params);
    const bool applies = WIRE_OR(requested, apply, action == action_find("guest.apply"));

    Reboot *self = g_new(Reboot, 1);
    *self = (Reboot){.console = console,
                     .action = action,
                     .name = g_strdup(model_object_display_name(model, &guest->base)),
                     .params = json_deep_copy(params),
                     .run = run,
                     .applies = applies};
    self->guest = inventory_ref_from_object(&guest->base);

    g_autofree char *title = g_strdup_printf("Reboot %s?", self->name);
    g_autofree char *text = guest->pending == TRUE
                                ? format_reboot_prompt(self, "")
                                : g_strdup_printf("Ask %s to reboot.", self->name);
    self->dialog = form_new(&(FormSetup){
        .title = title,
        .text = text,
        .consent = "reboot",
        .danger = true,
        .other = {'f',
                  "If it hangs or has no system running, it cannot respond. Then f forces a "
                  "stop and a start, like a power cut: unwritten data is lost.",
                  "force a stop and start", on_force_confirmed},
        .answer = on_confirm_answered,
        .user = self,
        .free_user = reboot_action_free});
    console_push_overlay(console, self->dialog);

    self->query = cluster_call(console_current_cluster(console), guest->base.node,
                               "guest.pending", json_pack("{s:s}", "guest", self->guest.id),
                               DEADLINE, on_guest_pending_changes_reply, self);
}
