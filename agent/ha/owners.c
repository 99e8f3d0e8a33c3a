#include "agent/ha/owners.h"

#include "agent/guest/inventory/guests.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "backend/guest/backup/live.h"
#include "backend/wire/message.h"

#include <string.h>

/* Caps a guest's memory, so that sums cannot overflow whatever the definitions say. */
#define MEMORY_MAX (G_GINT64_CONSTANT(1) << 44)

struct HaOwners {
    const Store *store;
    HaManagedLookup find_managed;
    gconstpointer user;
    GHashTable *by_number; /* of HaOwner */
    GHashTable *by_native; /* of GPtrArray of HaOwner, borrowed */
};

static void guest_owner_document_free(gpointer data)
{
    HaOwner *owner = data;
    g_free(owner->id);
    g_free(owner->name);
    g_free(owner->native);
    g_free(owner->node);
    g_free(owner->from);
    g_free(owner);
}

void ha_owners_reload(HaOwners *owners, int number)
{
    HaOwner *owner = ha_owners_find(owners, number);
    GPtrArray *same = owner ? g_hash_table_lookup(owners->by_native, owner->native) : NULL;
    if (same && g_ptr_array_remove(same, owner) && same->len == 0)
        g_hash_table_remove(owners->by_native, owner->native);
    g_hash_table_remove(owners->by_number, GINT_TO_POINTER(number));

    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", number);
    g_autoptr(json_t) object = document_read(owners->store, path, NULL);
    const GuestRecord record = guest_record(object);
    const char *native = record.native;
    if (!native)
        return;

    owner = g_new(HaOwner, 1);
    *owner = (HaOwner){.number = number,
                       .name = g_strdup(WIRE_OR(record, name, "")),
                       .native = g_strdup(native),
                       .node = g_strdup(record.node),
                       .from = g_strdup(record.from)};
    (void)guest_kind_from_name(record.kind, &owner->kind);
    owner->id = g_strdup_printf("%s/%d", guest_kind_name(owner->kind), number);
    (void)guest_state_from_name(record.state, &owner->state);

    g_hash_table_insert(owners->by_number, GINT_TO_POINTER(number), owner);
    same = g_hash_table_lookup(owners->by_native, native);
    if (!same)
        g_hash_table_insert(owners->by_native, g_strdup(native), same = g_ptr_array_new());
    g_ptr_array_add(same, owner);
}

HaOwners *ha_owners_new(const Store *store, HaManagedLookup find_managed, gconstpointer user)
{
    HaOwners *owners = g_new(HaOwners, 1);
    *owners = (HaOwners){store, find_managed, user};
    owners->by_number = g_hash_table_new_full(NULL, NULL, NULL, guest_owner_document_free);
    owners->by_native = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                              (GDestroyNotify)g_ptr_array_unref);
    DOCUMENT_EACH (document, store, GUEST_DOCUMENTS_FOLDER) {
        int number = guest_number_from_path(document->path);
        if (number && strchr(document->path, '/') == strrchr(document->path, '/'))
            ha_owners_reload(owners, number);
    }
    return owners;
}

void ha_owners_free(HaOwners *owners)
{
    g_hash_table_unref(owners->by_native);
    g_hash_table_unref(owners->by_number);
    g_free(owners);
}

GHashTable *ha_owners_get_all(const HaOwners *owners)
{
    return owners->by_number;
}

HaOwner *ha_owners_find(const HaOwners *owners, int number)
{
    return g_hash_table_lookup(owners->by_number, GINT_TO_POINTER(number));
}

const HaOwner *ha_owners_find_by_id(const HaOwners *owners, const char *id)
{
    const HaOwner *owner = ha_owners_find(owners, guest_number_in_id(id));
    return owner && g_str_equal(owner->id, id) ? owner : NULL;
}

HaManagedGuest ha_owners_find_managed(const HaOwners *owners, int number)
{
    return owners->find_managed(owners->user, number);
}

gboolean ha_owners_has_managed(const HaOwners *owners, const char *native)
{
    const GPtrArray *same = g_hash_table_lookup(owners->by_native, native);
    PTR_EACH (const HaOwner, owner, same)
        if (ha_owners_find_managed(owners, owner->number).document)
            return TRUE;
    return FALSE;
}

const HaOwner *ha_owners_find_namesake(const HaOwners *owners, int number, GuestKind kind,
                                       const char *native, const char *node)
{
    const GPtrArray *same = g_hash_table_lookup(owners->by_native, native);
    PTR_EACH (const HaOwner, other, guest_driver_of(kind)->native_is_unique ? NULL : same) {
        const HaGuestDocument *managed = ha_owners_find_managed(owners, other->number).document;
        if (other->number != number &&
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

gint64 ha_owners_read_memory(const HaOwners *owners, HaOwner *owner)
{
    if (owner->memory)
        return owner->memory;
    g_autoptr(GuestSpec) spec = ha_read_guest_spec(owners->store, owner->kind, owner->number);
    owner->is_restoring =
        spec && spec->definition && live_restore_is_in_definition(spec->definition);
    owner->memory = spec && spec->memory > 0 ? MIN(spec->memory, MEMORY_MAX) : HA_MEMORY_STEP;
    return owner->memory;
}
