#include "agent/site/copies.h"

#include "agent/ha/guest.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/sites.h"
#include "backend/guest/driver.h"
#include "backend/guest/spec/traits.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/ha.h"

/* By path. A change that looked each one up would conflict with every guest's (store/guard.h).
 */
static GHashTable *list_documents(const Store *store)
{
    GHashTable *documents = g_hash_table_new(g_str_hash, g_str_equal);
    SPLIT_EACH (folder, GUEST_DOCUMENTS_FOLDER " " HA_GUEST_FOLDER, " ") {
        g_autoptr(GPtrArray) listed = document_list(store, folder);
        PTR_EACH (StoreDocument, document, listed)
            g_hash_table_insert(documents, (gpointer)(gintptr)document->path, document);
    }
    return documents;
}

static const StoreDocument *find_part(GHashTable *documents, const StoreDocument *guest,
                                      const char *part)
{
    g_autofree char *path = g_strconcat(guest->path, part, NULL);
    return g_hash_table_lookup(documents, path);
}

static char *make_key(const GuestDriver *driver, GuestRecord record,
                      const StoreDocument *definition)
{
    if (driver->native_is_unique)
        return g_ascii_strdown(record.native, -1);
    if (!definition)
        return NULL;

    g_autofree char *text = document_dup_content_string(definition);
    g_autoptr(json_t) traits = driver->parse_traits(text);
    const char *uuid = guest_traits(traits).uuid;
    if (!uuid || !g_uuid_string_is_valid(uuid))
        uuid = record.identity;
    return uuid ? g_ascii_strdown(uuid, -1) : NULL;
}

static json_t *describe_ha(const HaGuestDocument *ha)
{
    if (!ha)
        return NULL;

    return ha_add_params_json(&(HaAddParams){.priority = ha->priority,
                                             .restarts = ha->restarts,
                                             .moves = ha->moves,
                                             .given = {.restarts = true, .moves = true}});
}

static char *digest_files(const StoreDocument *files)
{
    g_autofree char *text = document_dup_content_string(files);
    return g_compute_checksum_for_string(G_CHECKSUM_SHA1, text ? text : "", -1);
}

static gboolean is_active(GuestRecord record)
{
    GuestState state;
    return guest_state_from_name(record.state, &state) && guest_state_is_active(state);
}

static void add_copy(json_t *copies, GHashTable *documents, const StoreDocument *document,
                     int number, const char *own_node)
{
    g_autoptr(json_t) content = document_parse(document->content);
    const GuestRecord record = guest_record(content);
    g_autofree char *id = g_strdup_printf("%s/%d", record.kind, number);
    const GuestDriver *driver = guest_driver_for_guest_id(id);
    if (!driver || !record.native)
        return;

    const StoreDocument *stored = find_part(documents, document, "/gantry");
    const StoreDocument *definition = find_part(documents, document, "/definition");
    g_autoptr(json_t) metadata = stored ? document_parse(stored->content) : NULL;
    const SiteMark mark = site_mark_of(metadata);
    g_autofree char *key =
        mark.site ? g_strdup(mark.uuid) : make_key(driver, record, definition);
    if (!key || (json_object_get(copies, key) && !mark.site))
        return;

    g_autofree char *ha_path = ha_guest_store_path(number);
    g_autoptr(HaGuestDocument) managed = ha_guest_read(g_hash_table_lookup(documents, ha_path));
    g_autoptr(json_t) ha = describe_ha(managed);
    g_autofree char *files = digest_files(find_part(documents, document, "/files"));
    const GuestSetParams settings = guest_set_params(metadata);
    const SiteCopy copy = {.id = id,
                           .name = record.name,
                           .node = *record.node ? record.node : own_node,
                           .tags = settings.tags,
                           .pool = settings.pool,
                           .defined = definition != NULL,
                           .active = is_active(record),
                           .running = g_strcmp0(record.state, "running") == 0,
                           .runs = managed ? managed->wanted : is_active(record),
                           .protection = wire_get_boolean(metadata, "protection", FALSE),
                           .files = files,
                           .ha = ha,
                           .mark = mark.site ? mark.json : NULL};
    json_object_set_new(copies, key, site_copy_json(&copy));
}

json_t *site_copies_read(const Agent *agent)
{
    g_autoptr(GHashTable) documents = list_documents(agent->store);
    json_t *copies = json_object();

    DOCUMENT_EACH (document, agent->store, GUEST_DOCUMENTS_FOLDER) {
        const char *rest;
        const int number = guest_store_path_parse(document->path, &rest);
        if (number && !*rest)
            add_copy(copies, documents, document, number, agent->node);
    }
    return copies;
}
