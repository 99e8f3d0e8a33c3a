/* Writes an HA guest's document to the store, and drops the entry of a guest that has none. */
#include "agent/ha/manager/private.h"
#include "backend/base/error.h"

void ha_manager_remove_guest(HaManager *manager, int number)
{
    const HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    if (!entry)
        return;

    ha_health_clear_alarms(entry);
    ha_firmware_forget(manager->firmware, number);
    g_hash_table_remove(manager->entries, GINT_TO_POINTER(number));
    manager->is_other = TRUE;
    guest_table_publish_all(manager->agent->guests);
}

static void on_document_written(guint64 revision, const GError *error, gpointer user)
{
    g_autofree HaEntryKey *key = user;
    if (error && wire_error_code(error) == WIRE_ERROR_CANCELLED)
        return;
    HaEntry *entry = ha_manager_find_guest_entry(key->manager, key->number);
    if (!entry)
        return;

    entry->busy = entry->says_wanted = FALSE;
    /* The store write may or may not have succeeded, so assume that this node has no HA claim
     * on the guest until its document is read again. */
    if (error && wire_error_code(error) != WIRE_ERROR_CONFLICT)
        entry->document->session = 0;

    Request *adding = g_steal_pointer(&entry->adding);
    if (adding && error) {
        request_fail(adding, g_error_copy(error));
        ha_manager_remove_guest(key->manager, key->number);
    } else if (adding) {
        request_reply_with_result(adding, json_pack("{s:s*}", "warning", entry->warning));
    }
}

void ha_entry_commit(HaEntry *entry, StoreTransaction *transaction)
{
    entry->busy = TRUE;
    ha_require_lease_extension_unchanged(entry->manager->agent, entry->document->node,
                                         transaction);
    ha_require_lease_extension_unchanged(entry->manager->agent, entry->document->to,
                                         transaction);
    store_commit(entry->manager->agent->store, transaction, on_document_written,
                 ha_entry_key_new(entry));
}

void ha_entry_write_guest_document(HaEntry *entry, const HaGuestDocument *document)
{
    ha_entry_commit(entry, ha_guest_build_write_transaction(document));
}
