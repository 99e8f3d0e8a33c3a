#include "agent/ha/gate.h"
#include "agent/move/reception_private.h"
#include "backend/guest/driver.h"

gboolean reception_guest_define(Reception *reception, GError **error)
{
    const MoveOffer *offer = reception->offer;
    const GuestMover *mover = guest_driver_of(offer->kind)->mover;
    g_autofree char *definition = mover->placed
                                      ? mover->placed(offer, reception->verdict, error)
                                      : g_strdup(offer->definition);
    return definition && mover->define(&reception->settings, offer->native, definition,
                                       offer->autostart, error);
}

/* A live one was started by libvirt and waits; another is started if it shall run. */
gboolean reception_guest_run(Reception *reception, gboolean run, GError **error)
{
    const MoveOffer *offer = reception->offer;
    const GuestDriver *driver = guest_driver_of(offer->kind);
    GuestPresence here;
    if (!driver->mover->look(&reception->settings, offer->native, &here, error))
        return FALSE;
    if (offer->mode == MOVE_LIVE)
        driver->mover->complete(&reception->settings, offer);
    if (!run || (here.active && !here.paused))
        return TRUE;
    if (!ha_gate_await(offer->native, error))
        return FALSE;
    if (here.active)
        return driver->mover->resume(&reception->settings, offer->native, error);
    g_autoptr(json_t) none = json_object(), result = NULL;
    return driver->act(&reception->settings, offer->native, GUEST_ACT_START, none,
                       reception->job, &result, error);
}

gboolean reception_guest_remove(Reception *reception, GError **error)
{
    return guest_driver_of(reception->offer->kind)
        ->mover->remove(&reception->settings, reception->offer->native, reception->job, error);
}
