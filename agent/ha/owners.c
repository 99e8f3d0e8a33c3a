#include "agent/ha/owners.h"

#include "agent/guest/inventory/guests.h"
#include "agent/store/document.h"
#include "backend/guest/backup/live.h"
#include "backend/wire/message.h"

/* Caps a guest's memory, so that sums cannot overflow whatever the definitions say. */
#define MEMORY_MAX (G_GINT64_CONSTANT(1) << 44)

struct HaOwners {
    const Store *store;
    const GuestLedger *ledger;
    HaManagedLookup find_managed;
    gconstpointer user;
    GHashTable *definitions; /* number -> HaDefinitionFacts */
};

HaOwners *ha_owners_new(const Agent *agent, HaManagedLookup find_managed, gconstpointer user)
{
    HaOwners *owners = g_new(HaOwners, 1);
    *owners = (HaOwners){.store = agent->store,
                         .ledger = guest_table_get_ledger(agent->guests),
                         .find_managed = find_managed,
                         .user = user,
                         .definitions = g_hash_table_new_full(NULL, NULL, NULL, g_free)};
    return owners;
}

void ha_owners_free(HaOwners *owners)
{
    g_hash_table_unref(owners->definitions);
    g_free(owners);
}

void ha_owners_forget_definition(HaOwners *owners, int number)
{
    g_hash_table_remove(owners->definitions, GINT_TO_POINTER(number));
}

GHashTable *ha_owners_get_all(const HaOwners *owners)
{
    return owners->ledger->records;
}

const LedgerRecord *ha_owners_find(const HaOwners *owners, int number)
{
    return guest_ledger_get_record(owners->ledger, number);
}

const LedgerRecord *ha_owners_find_by_id(const HaOwners *owners, const char *id)
{
    const LedgerRecord *owner = ha_owners_find(owners, guest_number_in_id(id));
    return owner && g_str_equal(owner->id, id) ? owner : NULL;
}

HaManagedGuest ha_owners_find_managed(const HaOwners *owners, int number)
{
    return owners->find_managed(owners->user, number);
}

gboolean ha_owners_has_managed(const HaOwners *owners, const char *native)
{
    const GPtrArray *same = guest_ledger_list_records(owners->ledger, native);
    PTR_EACH (const LedgerRecord, owner, same)
        if (ha_owners_find_managed(owners, owner->entry.number).document)
            return TRUE;
    return FALSE;
}

const LedgerRecord *ha_owners_find_namesake(const HaOwners *owners, int number, GuestKind kind,
                                            const char *native, const char *node)
{
    const GPtrArray *same = guest_ledger_list_records(owners->ledger, native);
    PTR_EACH (const LedgerRecord, other,
              guest_driver_of(kind)->native_is_unique ? NULL : same) {
        const HaGuestDocument *managed =
            ha_owners_find_managed(owners, other->entry.number).document;
        if (other->entry.number != number &&
            (g_str_equal(other->node, node) || (managed && g_str_equal(managed->to, node))))
            return other;
    }
    return NULL;
}

GuestSpec *ha_read_guest_spec(const Store *store, GuestKind kind, int number)
{
    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/definition", number);
    g_autofree char *text = document_dup_content_string(store_get(store, path));
    return text ? guest_driver_of(kind)->read_spec(text, NULL) : NULL;
}

HaDefinitionFacts ha_owners_read_definition(const HaOwners *owners, const LedgerRecord *guest)
{
    gpointer key = GINT_TO_POINTER(guest->entry.number);
    const HaDefinitionFacts *known = g_hash_table_lookup(owners->definitions, key);
    if (known)
        return *known;

    g_autoptr(GuestSpec) spec =
        ha_read_guest_spec(owners->store, guest->entry.kind, guest->entry.number);
    const HaDefinitionFacts facts = {
        .memory = spec && spec->memory > 0 ? MIN(spec->memory, MEMORY_MAX) : HA_MEMORY_STEP,
        .is_restoring =
            spec && spec->definition && live_restore_is_in_definition(spec->definition)};
    g_hash_table_insert(owners->definitions, key, g_memdup2(&facts, sizeof facts));
    return facts;
}
