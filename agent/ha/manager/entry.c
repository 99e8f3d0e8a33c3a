/* Questions about the manager's entries and the keeper's last reply. Nothing here changes them.
 */
#include "agent/ha/keeper_protocol.h"
#include "agent/ha/manager/private.h"
#include "backend/base/error.h"

enum { STRAY_AFTER = 1 /* seconds */ };

gboolean ha_entry_is_local(const HaEntry *entry)
{
    return g_str_equal(entry->document->node, entry->manager->agent->node);
}

gboolean ha_entry_is_migrating_here(const HaEntry *entry)
{
    return g_str_equal(entry->document->to, entry->manager->agent->node);
}

gboolean ha_entry_is_local_or_incoming(const HaEntry *entry)
{
    return ha_entry_is_local(entry) || ha_entry_is_migrating_here(entry) || entry->adding;
}

guint ha_entry_get_owning_lease_session_id(const HaEntry *entry)
{
    const HaGuestDocument *document = entry->document;
    return ha_entry_is_local(entry)            ? document->session
           : ha_entry_is_migrating_here(entry) ? document->arrival
                                               : 0;
}

gboolean ha_entry_native_is_unique(const HaEntry *entry)
{
    return guest_driver_of(entry->document->kind)->native_is_unique;
}

static GuestEntry identify(const HaEntry *entry)
{
    const HaGuestDocument *document = entry->document;
    return (GuestEntry){
        .number = document->number, .kind = document->kind, .native = document->native};
}

gboolean ha_entry_is_held(const HaEntry *entry)
{
    const GuestEntry guest = identify(entry);
    return guest_ledger_holds(guest_table_get_ledger(entry->manager->agent->guests), &guest);
}

gboolean ha_entry_has_local_name_conflict(const HaEntry *entry)
{
    const GuestEntry guest = identify(entry);
    return guest_ledger_has_namesake(guest_table_get_ledger(entry->manager->agent->guests),
                                     &guest);
}

gboolean ha_manager_check_no_name_conflict(const HaManager *manager, int number, GError **error)
{
    const HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    if (!entry || !ha_entry_has_local_name_conflict(entry))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STATE,
                     "%s can't start on %s, which has another guest named %s: rename that one",
                     entry->document->id, manager->agent->node, entry->document->name);
}

/* Looks the guest up by native identifier: its number may be another guest's until this node
 * learns that the guest has moved. */
const Guest *ha_entry_find_local_guest(const HaEntry *entry)
{
    return ha_entry_has_local_name_conflict(entry)
               ? NULL
               : guest_table_find_by_uuid_or_path(entry->manager->agent->guests,
                                                  entry->document->native);
}

gboolean ha_entry_has_leftover_processes(const HaEntry *entry)
{
    return wire_strings_contain(keeper_reply(entry->manager->answer).lingering,
                                entry->document->native) &&
           !ha_entry_has_local_name_conflict(entry);
}

gboolean ha_entry_runs_on_wrong_node(const HaEntry *entry)
{
    return entry->stray.since && !ha_entry_is_local_or_incoming(entry) &&
           ha_clock_now() > entry->stray.since + STRAY_AFTER * G_TIME_SPAN_SECOND;
}

HaEntry *ha_manager_find_guest_entry(const HaManager *manager, int number)
{
    return manager ? g_hash_table_lookup(manager->entries, GINT_TO_POINTER(number)) : NULL;
}

HaEntryKey *ha_entry_key_new(const HaEntry *entry)
{
    HaEntryKey *key = g_new(HaEntryKey, 1);
    *key = (HaEntryKey){entry->manager, entry->document->number};
    return key;
}

const char *ha_manager_get_watchdog_error(const HaManager *manager)
{
    return manager->has_answered && !manager->answer
               ? "its keeper does not run: start gantry-keeper.service"
               : keeper_reply(manager->answer).trouble;
}

gint64 ha_manager_node_fenced_at(const HaManager *manager, const char *node)
{
    return ha_node_fenced_at(manager->alone, keeper_reply(manager->answer).out, node);
}

HaFirmwareGuest ha_entry_describe_for_firmware(const HaEntry *entry)
{
    return (HaFirmwareGuest){entry->document, ha_entry_find_local_guest(entry),
                             entry->starts.is_defined};
}
