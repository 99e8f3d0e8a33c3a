#include "agent/storage/owner.h"

#include "agent/rpc/roles.h"
#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/paths.h"
#include "backend/storage/document.h"
#include "backend/storage/drivers/files.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

static char *storage_name_from_volume_id(const char *volume)
{
    return g_strndup(volume, strcspn(volume, ":"));
}

/* ---- volume records in the store ---- */

gboolean volume_owner_guest_exists(const Store *store, const char *guest)
{
    g_autoptr(json_t) document = roles_read_guest_document(store, guest);
    return document != NULL;
}

json_t *volume_records_read_all(const Store *store)
{
    json_t *records = json_array();
    g_autoptr(json_t) documents = document_read_all_in_folder(store, VOLUME_RECORDS_FOLDER);
    JSON_MEMBERS (hash, document, documents) {
        const VolumeRecord record = volume_record(document);
        if (record.volume && record.guest)
            json_array_append(records, document);
    }
    return records;
}

/* A standalone node may have had another name when it wrote the record. */
static gboolean is_on_other_node(const Agent *agent, const json_t *catalog, VolumeRecord record)
{
    g_autofree char *storage = storage_name_from_volume_id(record.volume);
    return record.node && !g_str_equal(record.node, agent->node) &&
           !store_is_standalone(agent->store) && !storage_is_shared_by_nodes(catalog, storage);
}

static json_t *describe_owner(const Store *store, const char *guest)
{
    g_autoptr(json_t) document = roles_read_guest_document(store, guest);
    if (!document)
        return NULL;

    return volume_record_json(
        &(VolumeRecord){.guest = guest, .identity = guest_record(document).identity});
}

/* Returns a new array. 0.3.0 recorded no former owners, but the volume's name tells the first.
 */
static json_t *read_former_owners(const Store *store, VolumeRecord record)
{
    if (json_is_array(record.former))
        return json_deep_copy(record.former);

    json_t *former = json_array();
    if (!record.disk)
        return former;

    g_autofree char *first = volume_owner(NULL, record.volume);
    if (g_strcmp0(first, record.guest) != 0)
        (void)json_array_append_new(former, describe_owner(store, first));
    return former;
}

/* Returns the document of an owner, or NULL if that guest has been deleted. */
static json_t *read_owner_document(const Store *store, VolumeRecord owner)
{
    g_autoptr(json_t) document = roles_read_guest_document(store, owner.guest);
    if (owner.identity && g_strcmp0(owner.identity, guest_record(document).identity) != 0)
        return NULL;
    return g_steal_pointer(&document);
}

/* Returns a new string, which is empty for a guest in no pool. */
static char *read_pool_of_guest(const Store *store, const char *guest)
{
    GuestKind kind;
    int number;
    if (!guest_id_parse(guest, &kind, &number))
        return g_strdup("");

    g_autofree char *path = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/gantry", number);
    g_autoptr(json_t) metadata = document_read(store, path, NULL);

    return g_strdup(wire_get_string(metadata, "pool", ""));
}

static void return_to_lender(const Store *store, VolumeRecord *record,
                             const json_t *lender_document)
{
    g_autofree char *pool = read_pool_of_guest(store, record->lender);
    if (g_strcmp0(record->pool, pool) != 0)
        return;

    const GuestRecord lender = guest_record(lender_document);
    record->guest = record->lender;
    record->identity = lender.identity;
    record->name = lender.name;
    record->disk = NULL;
    record->deleted = FALSE;
}

static json_t *describe_record(const Agent *agent, const json_t *catalog, VolumeRecord record)
{
    g_autoptr(json_t) guest = read_owner_document(agent->store, record);
    record.deleted = record.identity && !guest;
    record.elsewhere = is_on_other_node(agent, catalog, record);
    record.inherited |= !record.name; /* recorded while no guest had the number */

    g_autoptr(json_t) former = read_former_owners(agent->store, record);
    WIRE_EACH (volume_record, owner, former) {
        g_autoptr(json_t) lender = read_owner_document(agent->store, owner);
        if (!lender)
            continue;

        record.lender = owner.guest;
        if (record.deleted)
            return_to_lender(agent->store, &record, lender);
        return volume_record_json(&record);
    }
    return volume_record_json(&record);
}

void volume_add_owners_to_catalog(const Agent *agent, json_t *catalog)
{
    g_autoptr(json_t) records = volume_records_read_all(agent->store);
    WIRE_EACH (volume_record, record, records) {
        g_autofree char *name = storage_name_from_volume_id(record.volume);
        json_t *storage = json_object_get(catalog, name);
        if (!storage)
            continue;

        if (!storage_document(storage).volumes)
            json_object_set_new(storage, "volumes", json_array());
        json_array_append_new(json_object_get(storage, "volumes"),
                              describe_record(agent, catalog, record));
    }
}

char *volume_record_path(VolumeRecord record)
{
    g_autofree char *key = g_strconcat(record.volume, "\n", record.node, NULL);
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, key, -1);
    return g_strconcat(VOLUME_RECORDS_FOLDER "/", hash, NULL);
}

/* Returns a new array of the former owners that a volume with the record `old` (all zero: none)
 * has once it passes to `guest`. Returning it to one of them ends the later loans. */
static json_t *list_owners_before(const Store *store, const char *volume, VolumeRecord old,
                                  const char *guest)
{
    g_autoptr(json_t) owners = read_former_owners(store, old);
    g_autofree char *named = volume_owner(NULL, volume);
    const VolumeRecord last = {.guest = old.volume ? old.guest : named,
                               .identity = old.identity};
    json_array_append_new(owners, volume_record_json(&last));

    json_t *former = json_array();
    WIRE_EACH (volume_record, owner, owners) {
        g_autoptr(json_t) document = read_owner_document(store, owner);
        if (!document)
            continue;
        if (g_strcmp0(owner.guest, guest) == 0)
            break;

        json_array_append_new(former, describe_owner(store, owner.guest));
    }
    return former;
}

static const char *node_of_local_volume(const Agent *agent, const json_t *catalog,
                                        const char *volume)
{
    g_autofree char *storage = storage_name_from_volume_id(volume);
    return storage_is_shared_by_nodes(catalog, storage) ? NULL : agent->node;
}

/* Adds the guest's identity, name and pool. Without a guest, the record is dropped. */
static StoreTransaction *replace_record(const Store *store, VolumeRecord record)
{
    g_autofree char *path = volume_record_path(record);
    if (!record.guest)
        return document_replace(store, path, NULL);

    g_autoptr(json_t) document = roles_read_guest_document(store, record.guest);
    g_autofree char *pool = read_pool_of_guest(store, record.guest);
    const GuestRecord owner = guest_record(document);
    record.identity = owner.identity;
    record.name = owner.name;
    record.pool = pool;

    g_autoptr(json_t) json = volume_record_json(&record);
    return document_replace(store, path, json);
}

StoreTransaction *volume_record_build_transaction(const Agent *agent, const char *volume,
                                                  const char *guest, const char *disk)
{
    g_autoptr(json_t) catalog = storage_catalog_build(agent);
    const VolumeRecord old = volume_record_find(catalog, volume);
    g_autoptr(json_t) former = NULL;
    if (disk)
        former = list_owners_before(agent->store, volume, old, guest);
    else
        former = read_former_owners(agent->store, old);

    const VolumeRecord record = {.volume = volume,
                                 .node = node_of_local_volume(agent, catalog, volume),
                                 .guest = guest,
                                 .disk = disk ? disk : old.disk,
                                 .former = former,
                                 .inherited = old.inherited && !disk};
    StoreTransaction *transaction = replace_record(agent->store, record);

    if (old.volume && g_strcmp0(old.node, record.node) != 0) {
        g_autofree char *old_path = volume_record_path(old);
        store_transaction_add_delete(transaction, old_path);
    }
    return transaction;
}

static VolumeRecord find_record_of_node(const json_t *records, const char *volume,
                                        const char *node)
{
    WIRE_EACH (volume_record, record, records)
        if (g_str_equal(record.volume, volume) &&
            (!record.node || g_str_equal(record.node, node)))
            return record;
    return (VolumeRecord){0};
}

StoreTransaction *volume_record_build_move(const Agent *agent, const char *volume,
                                           const char *guest, const char *origin,
                                           const char *origin_node)
{
    g_autoptr(json_t) catalog = storage_catalog_build(agent);
    g_autoptr(json_t) records = volume_records_read_all(agent->store);
    VolumeRecord old = volume_record_find(catalog, origin);
    if (origin_node)
        old = find_record_of_node(records, origin, origin_node);

    g_autoptr(json_t) former = list_owners_before(agent->store, origin, old, guest);
    const VolumeRecord record = {.volume = volume,
                                 .node = node_of_local_volume(agent, catalog, volume),
                                 .guest = json_array_size(former) ? guest : NULL,
                                 .disk = old.disk,
                                 .former = former};
    return replace_record(agent->store, record);
}

StoreTransaction *volume_record_build_kept_replica(const Agent *agent, const char *volume,
                                                   const char *guest, const char *node,
                                                   const char *id)
{
    const VolumeRecord record = {.volume = volume, .node = node, .guest = guest, .replica = id};
    return replace_record(agent->store, record);
}

void volume_json_add_owner(const Agent *agent, const json_t *catalog, const char *storage,
                           json_t *volume)
{
    g_autofree char *name = g_strconcat(storage, ":", volume_item(volume).name, NULL);
    g_autofree char *owner = volume_owner(catalog, name);
    const VolumeRecord record = volume_record_find(catalog, name);
    if (!owner && !record.volume)
        return;

    wire_set_nonempty_string(volume, "owner", owner ? owner : record.guest);
    if (record.deleted)
        wire_set_nonempty_string(volume, "deleted_guest", record.name);
    if (agent->store)
        wire_set_boolean(volume, "orphan", !volume_owner_guest_exists(agent->store, owner));
}

/* ---- volume records in a catalog ---- */

static const json_t *get_owner_records_of_storage(const json_t *catalog, const char *volume)
{
    g_autofree char *storage = storage_name_from_volume_id(volume ? volume : "");
    return storage_document(json_object_get(catalog, storage)).volumes;
}

VolumeRecord volume_record_find(const json_t *catalog, const char *volume)
{
    const json_t *records = get_owner_records_of_storage(catalog, volume);
    /* This runs for each volume of a listing, so parse a record in full only if it matches. */
    JSON_EACH (record, records)
        if (g_strcmp0(wire_get_string(record, "volume", ""), volume) == 0 &&
            !volume_record(record).elsewhere)
            return volume_record(record);
    return (VolumeRecord){0};
}

VolumeRecord volume_record_find_loan(const json_t *catalog, const char *volume,
                                     const char *guest)
{
    WIRE_EACH (volume_record, record, get_owner_records_of_storage(catalog, volume))
        if (record.lender && g_str_equal(record.volume, volume) &&
            g_str_equal(record.guest, guest))
            return record;
    return (VolumeRecord){0};
}

gboolean volume_records_keep_replica(const json_t *catalog, const char *id)
{
    JSON_MEMBERS (name, storage, catalog)
        WIRE_EACH (volume_record, record, storage_document(storage).volumes)
            if (record.deleted && !record.elsewhere && id && g_strcmp0(record.replica, id) == 0)
                return TRUE;
    return FALSE;
}

gboolean volume_has_owner_record(const json_t *catalog, const char *volume)
{
    return volume &&
           wire_array_find(get_owner_records_of_storage(catalog, volume), "volume", volume);
}

char *volume_owner(const json_t *catalog, const char *volume)
{
    const VolumeRecord record = volume_record_find(catalog, volume);
    GuestKind kind;
    if (record.volume)
        return record.deleted ? NULL : g_strdup(record.guest);
    int number = volume_name_owner_vmid(volume, &kind);
    return number ? g_strdup_printf("%s/%d", guest_kind_name(kind), number) : NULL;
}

gboolean volume_is_owned_by(const json_t *catalog, const char *volume, const char *guest)
{
    g_autofree char *owner = volume_owner(catalog, volume);
    return g_strcmp0(owner, guest) == 0;
}

json_t *volume_records_for_guest(const json_t *catalog, const char *guest, gboolean elsewhere)
{
    json_t *found = json_array();
    JSON_MEMBERS (name, storage, catalog)
        WIRE_EACH (volume_record, record, storage_document(storage).volumes)
            if (record.elsewhere == !!elsewhere && !record.deleted &&
                g_strcmp0(record.guest, guest) == 0)
                json_array_append(found, record.json);
    return found;
}
