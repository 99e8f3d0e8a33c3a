#include "agent/storage/holds.h"

#include "agent/cluster/nodes.h"
#include "agent/storage/aliases.h"
#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "backend/storage/document.h"
#include "backend/storage/driver.h"

static gboolean is_member(const Store *store, const char *node)
{
    g_autoptr(json_t) document = cluster_nodes_read_document(store, node);
    return json_object_size(document) > 0 && !json_object_get(document, "removed");
}

json_t *restore_holds_list(const Store *store, const char *except)
{
    json_t *holds = json_array();
    g_autoptr(json_t) documents = document_read_all_in_folder(store, RESTORE_HOLDS_FOLDER);

    JSON_MEMBERS (node, document, documents) {
        if (g_strcmp0(node, except) == 0 || !is_member(store, node))
            continue;

        JSON_MEMBERS (native, hold, document)
            json_array_append(holds, hold);
    }
    return holds;
}

gboolean restore_hold_refuse(const RestoreHold *hold, WireErrorCode code, const char *noun,
                             const char *object, GError **error)
{
    const char *advice = "or cancel its task";
    if (hold->live)
        advice = "continue it with 'gantry backup restore-resume', or give it up with 'gantry "
                 "backup restore-abandon'";

    return wire_fail(error, code,
                     "the unfinished restore of %s %s on %s needs the %s %s: wait for it, %s. "
                     "If that node is lost for good, run 'gantry cluster remove %s'",
                     hold->guest, hold->name, hold->node, noun, object, advice, hold->node);
}

gboolean restore_holds_check_key_removal(const Store *store, const char *name,
                                         const char *fingerprint, GError **error)
{
    g_autoptr(json_t) holds = restore_holds_list(store, NULL);

    WIRE_EACH (restore_hold, hold, holds)
        if (!hold.key || g_str_equal(hold.key, fingerprint))
            return restore_hold_refuse(&hold, WIRE_ERROR_BUSY, "key", name, error);
    return TRUE;
}

/* ---- storages ---- */

/* Returns the definition that the restore's node uses, given the cluster's document; or NULL.
 */
static const json_t *find_definition(const RestoreHold *hold, const char *name,
                                     const json_t *document)
{
    if (json_object_size(document) > 0 &&
        storage_catalog_is_enabled_on_node(document, hold->node))
        return document;
    return json_object_get(hold->directories, name);
}

static gboolean may_read_from(const RestoreHold *hold, const char *name,
                              const json_t *definition)
{
    if (hold->storage)
        return g_str_equal(hold->storage, name);

    const StorageDriver *driver = storage_driver_find(storage_document(definition).kind);
    return driver && driver->contents & STORAGE_BACKUP;
}

/* Even valid credentials may be those of somebody who cannot read the backup. */
static gboolean have_same_access(const json_t *one, const json_t *other)
{
    static const char *const keys[] = {"token",  "secret",  "access_key", "fingerprint",
                                       "region", "proxy",   "user",       "password",
                                       "domain", "options", "smb_version"};

    for (size_t i = 0; i < G_N_ELEMENTS(keys); i++) {
        const json_t *first = json_object_get(storage_document(one).parameters, keys[i]);
        const json_t *second = json_object_get(storage_document(other).parameters, keys[i]);
        if (first != second && !json_equal(first, second))
            return FALSE;
    }
    return TRUE;
}

gboolean restore_holds_check_storage_change(const Store *store, const char *name,
                                            const json_t *new, GError **error)
{
    g_autofree char *path = storage_catalog_path(name);
    g_autoptr(json_t) old = document_read(store, path, NULL);
    g_autoptr(json_t) holds = restore_holds_list(store, NULL);

    WIRE_EACH (restore_hold, hold, holds) {
        const json_t *before = find_definition(&hold, name, old);
        if (!before || !may_read_from(&hold, name, before))
            continue;

        const json_t *after = find_definition(&hold, name, new);
        if (!after)
            return restore_hold_refuse(&hold, WIRE_ERROR_BUSY, "storage", name, error);
        if (!storage_aliases_have_same_place(before, after))
            return restore_hold_refuse(&hold, WIRE_ERROR_BUSY,
                                       "present location of the storage", name, error);
        if (!hold.failing && !have_same_access(before, after))
            return restore_hold_refuse(&hold, WIRE_ERROR_BUSY,
                                       "present connection settings of the storage", name,
                                       error);
    }
    return TRUE;
}

gboolean restore_holds_check_saved_settings(const Store *store, const json_t *documents,
                                            GError **error)
{
    JSON_MEMBERS (path, text, documents) {
        if (!g_str_has_prefix(path, STORAGE_CATALOG_PATH "/") || store_get(store, path))
            continue;

        g_autofree char *name = g_path_get_basename(path);
        g_autoptr(json_t) document = json_loads(json_string_value(text), 0, NULL);
        if (!restore_holds_check_storage_change(store, name, document, error))
            return FALSE;
    }
    return TRUE;
}
