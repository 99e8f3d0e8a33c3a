#include "tui/app/action/shutdown_first.h"

#include "backend/wire/message.h"

static void on_confirm_answered(const char *const *answers, gpointer user)
{
    Console *console = user;
    if (!answers)
        return;
    GArray *subjects = inventory_ref_wrap_in_array(&console->shutdown.guest);
    console->shutdown.agreed = g_get_monotonic_time();
    console_run_action_unconfirmed(console, action_find("guest.shutdown"), subjects, NULL);
}

/* reason: may be NULL. */
static bool confirm_guest_shutdown(Console *console, const Action *action,
                                   const ModelGuest *guest, const char *reason, bool has_draft)
{
    const Model *model = console_inventory(console);
    g_autofree char *refusal = action_refusal(action_find("guest.shutdown"), model,
                                              &guest->base, console->options->readonly);
    if (refusal)
        return false;

    const char *name = model_object_display_name(model, &guest->base);
    g_autofree char *title = g_strdup_printf("Shut down %s first?", name);
    g_autofree char *running = g_strdup_printf("%s is running", name);
    g_autofree char *text = g_strdup_printf("Can't %s now: %s.\n\nThe action goes on as soon "
                                            "as %s is off. Start it again afterwards.",
                                            action->label, reason ? reason : running, name);

    console->shutdown = (ShutdownFirst){.action = action, .has_draft = has_draft};
    console->shutdown.guest = inventory_ref_from_object(&guest->base);
    console_push_overlay(console, form_new(&(FormSetup){.title = title,
                                                        .text = text,
                                                        .consent = "shut down",
                                                        .danger = true,
                                                        .answer = on_confirm_answered,
                                                        .user = console}));
    return true;
}

bool action_offer_shutdown_if_running(Console *console, const Action *action,
                                      const GPtrArray *targets)
{
    const ModelGuest *guest = targets->len == 1 ? targets->pdata[0] : NULL;
    return guest && guest->base.kind == OBJECT_GUEST &&
           action_needs_shutdown(action, console_inventory(console), guest) &&
           confirm_guest_shutdown(
               console, action, guest,
               action->act == GUEST_ACTION_SNAPSHOT ? guest->snapshot_refusal : NULL, false);
}

/* Returns the guest that must be stopped first: one that a restore overwrites, a container
 * whose disk is moved, or the source of a clone that uses no snapshot. */
static const ModelGuest *find_guest_to_stop(const PendingAction *pending)
{
    const char *method = pending->action->method;
    const bool clones =
        g_str_equal(method, "guest.clone") && !json_object_get(pending->params, "snapshot");
    const bool moves = g_str_equal(method, "guest.disk_move");

    const char *word = NULL;
    if (clones || moves)
        word = wire_get_string(pending->params, "guest", NULL);
    else if (g_str_equal(method, "backup.restore"))
        word = wire_get_string(pending->params, "over", NULL);
    const ModelNode *node = pending_action_get_node(pending);
    if (!word || !node)
        return NULL;

    PTR_EACH (const ModelGuest, guest,
              model_get_objects_of_kind(pending->model, OBJECT_GUEST)) {
        if (!model_guest_matches_id_or_name(&guest->base, word))
            continue;
        const bool in_reach =
            guest->base.node == node->base.node ||
            (node->cluster &&
             model_node_at(pending->model, guest->base.node)->cluster == node->cluster);
        if (!in_reach)
            continue;

        const bool may_keep_running =
            (clones && !guest->snapshot_refusal) || (moves && guest->kind == GUEST_KIND_VM);
        return may_keep_running ? NULL : guest;
    }
    return NULL;
}

bool action_offer_shutdown_on_submit(PendingAction *pending)
{
    const ModelGuest *guest = find_guest_to_stop(pending);
    if (!guest || guest->state != GUEST_STATE_RUNNING ||
        !confirm_guest_shutdown(pending->console, pending->action, guest, NULL, true))
        return false;
    pending_action_keep_as_draft(pending);
    return true;
}

void action_resume_after_guest_shutdown(Console *console)
{
    const ShutdownFirst waiting = console->shutdown;
    if (!waiting.agreed || console->last_key > waiting.agreed)
        return;

    ModelGuest *guest = (ModelGuest *)inventory_ref_resolve_same_identity(
        &waiting.guest, console_inventory(console));
    if (!guest || guest->state != GUEST_STATE_STOPPED || guest->task || console->overlays->len)
        return;

    console->shutdown = (ShutdownFirst){0};
    if (!waiting.has_draft) {
        g_autoptr(GPtrArray) targets = object_to_array(&guest->base);
        console_dispatch_action(console, waiting.action, targets);
    } else if (console->draft && console->draft->action == waiting.action) {
        confirm_and_send_action(g_steal_pointer(&console->draft));
    }
}
