#include "agent/storage/references.h"

#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/paths.h"
#include "agent/task/manager.h"
#include "backend/base/text.h"
#include "backend/storage/drivers/files.h"
#include "backend/wire/message.h"

#include <stdlib.h>

#define REFERENCED "referenced" /* in a storage of the catalog: volume -> a guest's number */

#define ENTRY(X) X(INTEGER, number) X(BOOLEAN, is_local) X(STRINGS, paths)
WIRE_STRUCT(Entry, entry_of, ENTRY)

struct VolumeReferences {
    Agent *agent;
    guint watch;
    GRegex *volume_name;
    json_t *entries; /* guest/NUMBER -> Entry, for the guests that have such paths */
    /* path -> a guest's number, for this node's guests and for all. Many clones share one path.
     * Derived from `entries` on demand; NULL after a change. */
    json_t *local, *all;
};

static json_t *list_foreign_paths(const VolumeReferences *references, int number)
{
    g_autofree char *document = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d/files", number);
    g_autofree char *files =
        document_dup_content_string(store_get(references->agent->store, document));
    json_t *paths = json_array();

    SPLIT_EACH (path, files, "\n") {
        g_autoptr(GMatchInfo) match = NULL;
        if (!g_regex_match(references->volume_name, path, 0, &match))
            continue;

        g_autofree char *owner = g_match_info_fetch(match, 1);
        if (strtol(owner, NULL, 10) != number)
            wire_array_add(paths, path);
    }
    return paths;
}

/* Returns whether the change of this document has changed the index. */
static gboolean index_document(VolumeReferences *references, const char *path)
{
    const char *rest = "";
    const int number = guest_store_path_parse(path, &rest);
    if (!number || !text_is_any(rest, "", "/files"))
        return FALSE;

    g_autofree char *key = g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", number);
    g_autoptr(json_t) paths = list_foreign_paths(references, number);
    if (!json_array_size(paths))
        return json_object_del(references->entries, key) == 0;

    g_autoptr(json_t) guest = document_read(references->agent->store, key, NULL);
    const Entry entry = {.number = number,
                         .is_local =
                             g_str_equal(guest_record(guest).node, references->agent->node),
                         .paths = wire_strings_from_json(paths)};
    g_autoptr(json_t) json = entry_of_json(&entry);
    if (json_equal(json, json_object_get(references->entries, key)))
        return FALSE;

    json_object_set(references->entries, key, json);
    return TRUE;
}

static void on_guest_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    VolumeReferences *references = user;
    if (!index_document(references, path))
        return;

    wire_json_unref_and_set(&references->local, NULL);
    wire_json_unref_and_set(&references->all, NULL);
    if (references->agent->tasks)
        task_manager_reload_settings(references->agent->tasks);
}

VolumeReferences *volume_references_new(Agent *agent)
{
    VolumeReferences *references = g_new(VolumeReferences, 1);
    *references = (VolumeReferences){
        .agent = agent,
        .volume_name = g_regex_new("/(?:vm|ct)-([0-9]{1,9})-", G_REGEX_RAW, 0, NULL),
        .entries = json_object()};

    DOCUMENT_EACH (document, agent->store, GUEST_DOCUMENTS_FOLDER)
        (void)index_document(references, document->path);
    references->watch =
        store_watch(agent->store, GUEST_DOCUMENTS_FOLDER, on_guest_changed, references, NULL);
    return references;
}

void volume_references_free(VolumeReferences *references)
{
    store_unwatch(references->agent->store, references->watch);
    g_regex_unref(references->volume_name);
    json_decref(references->entries);
    json_decref(references->local);
    json_decref(references->all);
    g_free(references);
}

static void index_by_path(VolumeReferences *references)
{
    references->local = json_object();
    references->all = json_object();

    JSON_MEMBERS (key, json, references->entries) {
        const Entry entry = entry_of(json);
        STRINGS_EACH (path, entry.paths) {
            wire_set_integer(references->all, path, entry.number);
            if (entry.is_local)
                wire_set_integer(references->local, path, entry.number);
        }
    }
}

void volume_references_add_to_catalog(VolumeReferences *references, json_t *catalog)
{
    if (!references || !json_object_size(references->entries))
        return;
    if (!references->all)
        index_by_path(references);

    JSON_MEMBERS (name, document, catalog) {
        StorageConfig storage;
        const StorageDriver *driver =
            storage_config_find_even_if_down(catalog, name, &storage, NULL);
        if (!driver || !driver->volume_for_location)
            continue;

        const gboolean is_shared = storage_config_is_shared(driver, &storage);
        g_autoptr(json_t) volumes = json_object();
        JSON_MEMBERS (path, number, is_shared ? references->all : references->local) {
            g_autofree char *volume = driver->volume_for_location(&storage, path);
            if (volume)
                json_object_set_new(volumes, volume, json_copy(number));
        }
        if (json_object_size(volumes))
            json_object_set(document, REFERENCED, volumes);
    }
}

int volume_references_find_guest(const json_t *catalog, const char *storage, const char *volume,
                                 int except)
{
    const json_t *volumes = json_object_get(json_object_get(catalog, storage), REFERENCED);
    const int number = (int)wire_get_integer(volumes, volume, 0);
    return number == except ? 0 : number;
}
