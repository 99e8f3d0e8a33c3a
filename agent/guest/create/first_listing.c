#include "agent/guest/create/first_listing.h"

#include "agent/guest/inventory/definitions.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "backend/base/each.h"
#include "backend/base/error.h"

enum { POLL_MS = 50, WAIT_SECONDS = 20 };

typedef struct {
    Request *request;
    gint64 deadline; /* monotonic */
} Deferred;

static gboolean are_guests_stored(GuestTable *table)
{
    if (!guest_ledger_has_stored_all(guest_documents_open_ledger(table->documents)))
        return FALSE;

    HASH_EACH (const Guest, guest, table->by_native)
        if (guest_definitions_get_status(table, guest->number).is_pending)
            return FALSE;
    return TRUE;
}

static gboolean must_wait(GuestTable *table)
{
    if (table->is_first_listing_stored)
        return FALSE;
    if (!guest_table_is_complete(table))
        return TRUE;

    /* Such a store refuses the new guest too, and says why. */
    if (store_state(table->agent->store) != STORE_WORKING)
        return FALSE;

    table->is_first_listing_stored = are_guests_stored(table);
    return !table->is_first_listing_stored;
}

static gboolean on_timer(gpointer user)
{
    const Deferred *deferred = user;
    Request *request = deferred->request;
    GuestTable *table = request->agent->guests;
    if (!must_wait(table)) {
        request_dispatch(request);
        return G_SOURCE_REMOVE;
    }
    if (g_get_monotonic_time() < deferred->deadline)
        return G_SOURCE_CONTINUE;

    if (!guest_table_is_complete(table)) {
        request_refuse(request, WIRE_ERROR_UNAVAILABLE, NULL,
                       "%s cannot tell which names and UUIDs are free: libvirt or LXC has not "
                       "listed its guests since gantryd started; try again in a moment",
                       table->agent->node);
        return G_SOURCE_REMOVE;
    }

    /* One guest that cannot be stored must not keep out all others. */
    table->is_first_listing_stored = TRUE;
    request_dispatch(request);
    return G_SOURCE_REMOVE;
}

gboolean guest_first_listing_defer(Request *request)
{
    if (!must_wait(request->agent->guests))
        return FALSE;

    Deferred *deferred = g_new(Deferred, 1);
    *deferred = (Deferred){request, g_get_monotonic_time() + WAIT_SECONDS * G_TIME_SPAN_SECOND};
    g_timeout_add_full(G_PRIORITY_DEFAULT, POLL_MS, on_timer, deferred, g_free);
    return TRUE;
}
