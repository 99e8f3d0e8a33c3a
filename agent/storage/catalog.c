#include "agent/storage/catalog.h"

#include "agent/storage/encryption.h"
#include "agent/storage/owner.h"
#include "agent/storage/references.h"
#include "agent/storage/storages.h"
#include "agent/store/document.h"
#include "backend/guest/refs.h"
#include "backend/storage/document.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/wire/message.h"

#include <string.h>

gboolean storage_catalog_is_enabled_on_node(const json_t *document, const char *name)
{
    const WireStrings nodes = storage_document(document).nodes;
    return nodes.count == 0 || wire_strings_contain(nodes, name);
}

json_t *storage_catalog_read_configured(const Agent *agent)
{
    json_t *catalog = json_object();
    for (guint i = 0; i < agent->config->storage_count; i++) {
        const AgentStorage *storage = &agent->config->storages[i];
        json_object_set_new(catalog, storage->name,
                            json_pack("{s:s,s:{s:o}}", "kind", "dir", "parameters", "path",
                                      wire_json_string_new(storage->path)));
    }
    return catalog;
}

json_t *storage_catalog_read_for_this_node(const Agent *agent)
{
    json_t *catalog = storage_catalog_read_configured(agent);
    g_autoptr(json_t) stored = document_read_all_in_folder(agent->store, STORAGE_CATALOG_PATH);
    JSON_MEMBERS (name, document, stored)
        if (storage_catalog_is_enabled_on_node(document, agent->node))
            json_object_set(catalog, name, document);

    if (agent->storages)
        storage_table_add_removed_but_in_use(agent->storages, catalog);
    return catalog;
}

json_t *storage_catalog_read_for_cluster(const Agent *agent)
{
    json_t *documents = storage_catalog_read_for_this_node(agent);
    json_object_update_new(documents,
                           document_read_all_in_folder(agent->store, STORAGE_CATALOG_PATH));
    return documents;
}

char *storage_catalog_path(const char *name)
{
    return g_strconcat(STORAGE_CATALOG_PATH "/", name, NULL);
}

void storage_catalog_skip_unresponsive(const json_t *catalog)
{
    g_autoptr(GPtrArray) directories = g_ptr_array_new_with_free_func(g_free);
    JSON_MEMBERS (name, document, catalog) {
        const StorageDocument entry = storage_document(document);
        StorageConfig storage = {name, entry.parameters};
        if (!entry.trouble)
            continue;

        g_ptr_array_add(directories, storage_files_root_path(&storage));
        g_ptr_array_add(directories, g_build_filename(FILESYSTEM_MOUNTS, name, NULL));

        const StorageDriver *driver =
            storage_config_find_even_if_down(catalog, name, &storage, NULL);
        if (!driver || (driver->contents & STORAGE_ISO) ||
            !storage_config_is_shared(driver, &storage))
            continue;

        /* For shared block storage, also treat its directory under /dev as unresponsive. */
        g_autofree char *any = driver->volume_path(&storage, "any", STORAGE_RAW);
        if (g_str_has_prefix(any, "/dev/"))
            g_ptr_array_add(directories, g_path_get_dirname(any));
    }

    g_ptr_array_add(directories, NULL);
    guest_refs_set_hung_dirs_to_skip((const char *const *)directories->pdata);
}

json_t *storage_catalog_build(const Agent *agent)
{
    g_autoptr(json_t) documents = storage_catalog_read_for_this_node(agent);
    json_t *catalog = json_object();
    JSON_MEMBERS (name, document, documents) {
        const char *problem = storage_table_get_access_problem(agent->storages, name);
        json_t *copy = json_copy(document);
        if (problem)
            json_object_set_new(copy, "trouble", json_string(problem));
        (void)json_object_set_new(copy, ENCRYPTION_MEMBER,
                                  encryption_describe(agent->store, name));
        json_object_set_new(catalog, name, copy);
    }

    volume_add_owners_to_catalog(agent, catalog);
    volume_references_add_to_catalog(agent->volume_references, catalog);
    return catalog;
}

/* A deleted storage stays for tasks up to the ID in its held_for; task IDs sort by time. */
void storage_catalog_drop_deleted_entries(json_t *catalog, const char *task)
{
    const char *name;
    json_t *document;
    void *next;
    json_object_foreach_safe(catalog, next, name, document)
    {
        const StorageDocument entry = storage_document(document);
        if (strcmp(task, WIRE_OR(entry, held_for, task)) > 0)
            (void)json_object_del(catalog, name);
    }
}
