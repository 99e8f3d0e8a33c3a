/* The stale definition on a failed node of a guest that now runs elsewhere.
 *
 * Through this duplicate definition, someone could start the guest twice. The store has the
 * definition and the disks are shared, so only the definition is removed. */
#include "agent/guest/recovery/leftover.h"
#include "agent/ha/manager/private.h"

enum { RETRY = 5 /* seconds */ };

typedef struct {
    HaManager *manager;
    char *native;
    int number;
} Removal;

static void on_removal_done(gpointer result, const GError *error, gpointer user)
{
    g_autofree Removal *removal = user;
    g_autofree char *native = removal->native;

    if (error)
        g_message("cannot remove the stale definition of %s, a guest that now belongs to "
                  "another node: %s",
                  native, error->message);
    else if (result)
        guest_table_forget_departed_guest(removal->manager->agent->guests, native,
                                          removal->number);

    HaEntry *entry = ha_manager_find_guest_entry(removal->manager, removal->number);
    if (!entry)
        return;
    entry->copy.is_leftover &= !result;
    entry->copy.removal = ha_clock_now() + (result ? 1 : RETRY) * G_TIME_SPAN_SECOND;
}

void ha_entry_remove_stale_definition(const HaEntry *entry)
{
    Agent *agent = entry->manager->agent;
    const HaGuestDocument *guest = entry->document;
    Removal *removal = g_new(Removal, 1);
    *removal = (Removal){entry->manager, g_strdup(guest->native), guest->number};
    guest_leftover_remove(agent, guest->kind, guest->native, guest->number, on_removal_done,
                          removal);
}
