#include "agent/guest/inventory/lost.h"

#include "backend/wire/message.h"

struct LostGuests {
    Inventory *inventory;
    Store *store;
    GuestDocuments *documents;
    guint watch;
    GHashTable *nodes; /* names of the unreachable nodes */
    GHashTable *shown; /* guest number -> its published guest_documents_find() object */
};

/* Publishes the guest as a whole new object, never as a delta, because a watcher that sees it
 * for the first time needs its `node` field. */
static void update_guest(LostGuests *self, int number)
{
    const json_t *before = g_hash_table_lookup(self->shown, GINT_TO_POINTER(number));
    g_autoptr(json_t) guest = guest_documents_find(self->documents, number);
    const gboolean is_lost =
        guest && g_hash_table_contains(self->nodes, wire_get_string(guest, "node", ""));
    if (is_lost && json_equal(before, guest))
        return;

    if (before) {
        inventory_remove_object(self->inventory, OBJECT_LOST_GUEST,
                                wire_get_string(before, "id", ""));
        g_hash_table_remove(self->shown, GINT_TO_POINTER(number));
    }
    if (is_lost) {
        g_hash_table_replace(self->shown, GINT_TO_POINTER(number), json_incref(guest));
        inventory_update(self->inventory, OBJECT_LOST_GUEST, wire_get_string(guest, "id", ""),
                         json_incref(guest));
    }
}

static void on_document_changed(const char *path, const StoreDocument *document,
                                guint64 revision, gpointer user)
{
    LostGuests *self = user;
    int number = guest_number_from_path(path);
    if (number && g_hash_table_size(self->nodes) > 0)
        update_guest(self, number);
}

void lost_guests_set_unreachable_nodes(LostGuests *self, GHashTable *nodes)
{
    g_autoptr(GHashTable) numbers = g_hash_table_new(NULL, NULL);
    g_hash_table_remove_all(self->nodes);
    HASH_EACH (void, node, nodes)
        g_hash_table_add(self->nodes, g_strdup(HASH_KEY(node)));

    HASH_EACH (void, guest, self->shown)
        g_hash_table_add(numbers, HASH_KEY(guest));
    g_autoptr(GArray) stored = g_hash_table_size(self->nodes) > 0
                                   ? guest_documents_list_numbers(self->documents)
                                   : NULL;
    ARRAY_EACH (const int, number, stored)
        g_hash_table_add(numbers, GINT_TO_POINTER(*number));

    HASH_EACH (void, number, numbers)
        update_guest(self, GPOINTER_TO_INT(number));
}

LostGuests *lost_guests_new(Inventory *inventory, Store *store, GuestDocuments *documents)
{
    LostGuests *self = g_new0(LostGuests, 1);
    self->inventory = inventory;
    self->store = store;
    self->documents = documents;
    self->nodes = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    self->shown = g_hash_table_new_full(NULL, NULL, NULL, wire_json_free);
    self->watch = store_watch(store, GUEST_DOCUMENTS_FOLDER, on_document_changed, self, NULL);
    return self;
}

void lost_guests_free(LostGuests *self)
{
    if (!self)
        return;
    store_unwatch(self->store, self->watch);
    g_hash_table_unref(self->nodes);
    g_hash_table_unref(self->shown);
    g_free(self);
}
