#include "agent/guest/recovery/writers.h"

#include "agent/guest/inventory/guests_private.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "backend/base/text.h"
#include "backend/guest/spec/fields.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/net_address.h"

#include <arpa/inet.h>

struct GuestWriters {
    GuestTable *table;
    guint watch;
    GHashTable *outdated;  /* numbers */
    GHashTable *by_number; /* of GuestWriter, as JSON */
    json_t *by_key;        /* location, endpoint or native identifier -> numbers */
};

/* ---- one guest ---- */

static gboolean is_exclusive(const GuestSpec *spec, const GuestDiskSpec *disk)
{
    if (!disk->source || disk->cdrom || disk->seed || disk->readonly || disk->shareable)
        return FALSE;
    if (!disk->path)
        return TRUE;

    /* A container on the node's own root shares that on purpose. */
    if (g_str_equal(disk->path, "/"))
        return !g_str_equal(disk->source, "/");
    return !disk->passthrough && !spec->share_data;
}

static char *name_location(const GuestDiskSpec *disk)
{
    if (*disk->source == '/' && !disk->address.network)
        return g_canonicalize_filename(disk->source, "/");
    if (!disk->address.network)
        return g_strdup_printf("pool:%s/%s", disk->pool ? disk->pool : "", disk->source);

    /* Two servers may use the same name. */
    const StorageNetwork network = storage_network(disk->address.network);
    const char *host = wire_get_string(json_array_get(network.hosts, 0), "name", "");
    return g_strdup_printf("%s:%s (%s)", WIRE_OR(network, protocol, "network"), disk->source,
                           WIRE_OR(network, config, host));
}

json_t *guest_list_written_disks(const GuestSpec *spec)
{
    json_t *locations = json_array();
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!is_exclusive(spec, disk))
            continue;

        g_autofree char *location = name_location(disk);
        wire_array_add(locations, location);
    }
    return locations;
}

static gboolean is_data_disk(const GuestSpec *spec, const GuestDiskSpec *disk)
{
    if (disk->path)
        return !g_str_equal(disk->path, "/");
    if (disk->format && !g_str_equal(disk->format, "raw"))
        return FALSE;

    for (const GuestDiskSpec *earlier = spec->disks; earlier != disk; earlier = earlier->next)
        if (!earlier->cdrom && !earlier->seed)
            return TRUE;
    return FALSE;
}

static json_t *list_data_disks(const GuestSpec *spec)
{
    json_t *locations = json_array();
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!is_exclusive(spec, disk) || !is_data_disk(spec, disk))
            continue;

        g_autofree char *location = name_location(disk);
        wire_array_add(locations, location);
    }
    return locations;
}

/* Returns NULL if the NIC is not connected. */
static char *name_network(const GuestNicSpec *nic)
{
    const char *bridge = nic->bridge ? nic->bridge : nic->source;
    if (!bridge || nic->disconnect)
        return NULL;
    return g_strdup_printf("%s %d", bridge, (int)nic->vlan);
}

static void add_endpoint(json_t *endpoints, const char *address, const char *network)
{
    int family;
    guint8 bytes[16];
    guint prefix;
    if (!net_address_parse(address, &family, bytes, &prefix))
        return;

    char text[INET6_ADDRSTRLEN];
    if (inet_ntop(family, bytes, text, sizeof text))
        wire_array_add_printf(endpoints, "%s %s", text, network);
}

json_t *guest_nic_list_endpoints(const GuestNicSpec *nic)
{
    json_t *endpoints = json_array();
    g_autofree char *network = name_network(nic);
    if (!network)
        return endpoints;

    for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
        const char *address = guest_nic_ip(nic, family).address;
        if (address)
            add_endpoint(endpoints, address, network);
    }
    return endpoints;
}

json_t *guest_list_endpoints(const GuestSpec *spec)
{
    json_t *endpoints = json_array();
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        g_autoptr(json_t) own = guest_nic_list_endpoints(nic);
        (void)json_array_extend(endpoints, own);
    }
    return endpoints;
}

/* Returns NULL if there is no such guest. */
static json_t *read_writer(const GuestDocuments *documents, int number)
{
    g_autoptr(json_t) stored = guest_documents_read_by_number(documents, number);
    const GuestRecord record = guest_record(stored);
    GuestKind kind;
    if (!record.native || !guest_kind_from_name(record.kind, &kind))
        return NULL;

    g_autofree char *text = guest_documents_dup_text(documents, number, "/definition");
    g_autoptr(GuestSpec) spec = text ? guest_driver_of(kind)->read_spec(text, NULL) : NULL;
    if (!spec)
        return guest_writer_json(&(GuestWriter){.native = record.native});

    g_autoptr(json_t) disks = guest_list_written_disks(spec);
    g_autoptr(json_t) data = list_data_disks(spec);
    g_autoptr(json_t) endpoints = guest_list_endpoints(spec);
    g_autofree char *network =
        spec->nics && !spec->nics->next ? name_network(spec->nics) : NULL;
    return guest_writer_json(&(GuestWriter){.native = record.native,
                                            .uuid = spec->uuid,
                                            .disks = wire_strings_from_json(disks),
                                            .data = wire_strings_from_json(data),
                                            .endpoints = wire_strings_from_json(endpoints),
                                            .network = network});
}

/* ---- the index ---- */

static void add_key(GuestWriters *self, const char *key, int number)
{
    if (!json_object_get(self->by_key, key))
        (void)json_object_set_new(self->by_key, key, json_array());
    (void)json_array_append_new(json_object_get(self->by_key, key), json_integer(number));
}

static void remove_key(GuestWriters *self, const char *key, int number)
{
    json_t *numbers = json_object_get(self->by_key, key);
    for (size_t i = json_array_size(numbers); i-- > 0;)
        if (json_integer_value(json_array_get(numbers, i)) == number)
            (void)json_array_remove(numbers, i);

    if (json_array_size(numbers) == 0)
        (void)json_object_del(self->by_key, key);
}

static void visit_keys(GuestWriters *self, int number,
                       void (*visit)(GuestWriters *self, const char *key, int number))
{
    const GuestWriter writer =
        guest_writer(g_hash_table_lookup(self->by_number, GINT_TO_POINTER(number)));
    if (writer.native)
        visit(self, writer.native, number);
    STRINGS_EACH (location, writer.disks)
        visit(self, location, number);
    STRINGS_EACH (endpoint, writer.endpoints)
        visit(self, endpoint, number);
}

static void update_index(GuestWriters *self)
{
    HASH_EACH (void, key, self->outdated) {
        const int number = GPOINTER_TO_INT(key);
        visit_keys(self, number, remove_key);

        json_t *writer = read_writer(self->table->documents, number);
        if (writer)
            g_hash_table_insert(self->by_number, key, writer);
        else
            g_hash_table_remove(self->by_number, key);
        visit_keys(self, number, add_key);
    }
    g_hash_table_remove_all(self->outdated);
}

GuestWriter guest_writers_get(GuestWriters *writers, int number)
{
    update_index(writers);
    return guest_writer(g_hash_table_lookup(writers->by_number, GINT_TO_POINTER(number)));
}

const json_t *guest_writers_find(GuestWriters *writers, const char *key)
{
    update_index(writers);
    return json_object_get(writers->by_key, key);
}

static void on_document_changed(const char *path, const StoreDocument *document,
                                guint64 revision, gpointer user)
{
    GuestWriters *self = user;
    const char *rest;
    const int number = guest_store_path_parse(path, &rest);
    if (number && text_is_any(rest, "", "/definition"))
        g_hash_table_add(self->outdated, GINT_TO_POINTER(number));
}

GuestWriters *guest_writers_new(GuestTable *table)
{
    Store *store = table->agent->store;
    GuestWriters *self = g_new(GuestWriters, 1);
    *self = (GuestWriters){.table = table,
                           .outdated = g_hash_table_new(NULL, NULL),
                           .by_number = g_hash_table_new_full(NULL, NULL, NULL, wire_json_free),
                           .by_key = json_object()};

    DOCUMENT_EACH (document, store, GUEST_DOCUMENTS_FOLDER)
        on_document_changed(document->path, document, 0, self);
    self->watch = store_watch(store, GUEST_DOCUMENTS_FOLDER, on_document_changed, self, NULL);
    return self;
}

void guest_writers_free(GuestWriters *writers)
{
    store_unwatch(writers->table->agent->store, writers->watch);
    g_hash_table_unref(writers->outdated);
    g_hash_table_unref(writers->by_number);
    json_decref(writers->by_key);
    g_free(writers);
}
