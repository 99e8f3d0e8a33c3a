#include "agent/guest/recovery/sharing.h"

#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/store/document.h"
#include "backend/wire/message.h"

enum { KEY_SIZE = 16 };

static gboolean is_data_of_both(GuestWriters *writers, GuestSharing pair)
{
    if (!wire_strings_contain(guest_writers_get(writers, pair.own).data, pair.disk))
        return FALSE;
    return wire_strings_contain(guest_writers_get(writers, pair.other).data, pair.disk);
}

static gboolean has_record(const Store *store, int number, int other, const char *disk)
{
    char key[KEY_SIZE];
    g_snprintf(key, sizeof key, "%d", other);

    g_autofree char *path = guest_document_path(number, "/shared");
    g_autoptr(json_t) shared = document_read(store, path, NULL);
    return wire_array_has(json_object_get(shared, key), disk);
}

void guest_sharing_record(const GuestTable *table, GuestWriters *writers, GuestSharing pair)
{
    Store *store = table->agent->store;
    if (store_state(store) != STORE_WORKING || !is_data_of_both(writers, pair))
        return;
    if (has_record(store, pair.own, pair.other, pair.disk))
        return;

    char key[KEY_SIZE];
    g_snprintf(key, sizeof key, "%d", pair.other);

    g_autofree char *path = guest_document_path(pair.own, "/shared");
    g_autoptr(json_t) shared = document_read(store, path, NULL);
    if (!json_is_array(json_object_get(shared, key)))
        (void)json_object_set_new(shared, key, json_array());
    wire_array_add(json_object_get(shared, key), pair.disk);

    /* The next call repeats a write that has failed. */
    store_commit(store, document_replace(store, path, shared), NULL, NULL);
}

gboolean guest_sharing_is_established(const GuestTable *table, GuestWriters *writers,
                                      GuestSharing pair)
{
    const Store *store = table->agent->store;
    if (!is_data_of_both(writers, pair))
        return FALSE;

    return has_record(store, pair.own, pair.other, pair.disk) ||
           has_record(store, pair.other, pair.own, pair.disk);
}
