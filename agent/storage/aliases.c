#include "agent/storage/aliases.h"

#include "agent/agent.h"
#include "agent/core/worker.h"
#include "agent/storage/catalog.h"
#include "agent/storage/change.h"
#include "agent/storage/query.h"
#include "backend/storage/document.h"
#include "backend/wire/message.h"
#include "backend/wire/params/storage.h"

#define QUERY "directories of storages"

enum { QUERY_SECONDS = 3, DEADLINE_MS = 5000 };

gboolean storage_aliases_have_same_place(const json_t *one, const json_t *other)
{
    static const struct {
        const char *key, *fallback;
    } places[] = {
        {"path", ""},      {"server", ""},       {"export", ""},
        {"share", ""},     {"subdirectory", ""}, {"datastore", ""},
        {"namespace", ""}, {"url", ""},          {"target", ""},
        {"group", ""},     {"pool", ""},         {"config", "/etc/ceph/ceph.conf"},
    };
    const StorageDocument first = storage_document(one), second = storage_document(other);
    if (!g_str_equal(first.kind, second.kind))
        return FALSE;

    for (size_t i = 0; i < G_N_ELEMENTS(places); i++) {
        g_autofree char *here = g_canonicalize_filename(
            wire_get_string(first.parameters, places[i].key, places[i].fallback), "/");
        g_autofree char *there = g_canonicalize_filename(
            wire_get_string(second.parameters, places[i].key, places[i].fallback), "/");
        if (!g_str_equal(here, there))
            return FALSE;
    }
    return TRUE;
}

/* inodes: the answer to the query of that name, or NULL. */
static gboolean is_alias(const json_t *catalog, const json_t *inodes, const char *name,
                         const char *other)
{
    if (g_str_equal(name, other))
        return FALSE;
    if (json_equal(json_object_get(inodes, name), json_object_get(inodes, other)))
        return TRUE;

    const json_t *first = json_object_get(catalog, name);
    const json_t *second = json_object_get(catalog, other);
    return storages_share_a_node(first, second) &&
           storage_aliases_have_same_place(first, second);
}

static void reply(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    g_autoptr(json_t) inodes = result;
    const char *name = storage_add_params(request->params).storage;
    g_autoptr(json_t) catalog = storage_catalog_read_for_cluster(request->agent);

    g_autoptr(json_t) warnings = json_array();
    JSON_MEMBERS (other, document, catalog)
        if (is_alias(catalog, inodes, name, other))
            wire_array_add_printf(warnings,
                                  "storage %s is another name for %s: both show the same data, "
                                  "so what is deleted in one is gone from the other. If that "
                                  "is not intended, run 'gantry storage rm %s'",
                                  name, other, name);

    json_t *answer = json_object();
    if (json_array_size(warnings) > 0)
        json_object_set(answer, "warnings", warnings);
    request_reply_with_result(request, answer);
}

static gpointer read_inodes(gpointer catalog, GError **error)
{
    return storage_run_query("inodes", QUERY, catalog, QUERY_SECONDS, error);
}

void storage_aliases_reply_to_add(Request *request)
{
    const StorageAddParams params = storage_add_params(request->params);
    const gboolean has_directory = params.path || params.export || params.share;
    if (params.unchecked || !has_directory) {
        reply(NULL, NULL, request);
        return;
    }

    /* The new storage has just answered, although its state may not show that yet. */
    g_autoptr(json_t) current = storage_catalog_build(request->agent);
    json_t *catalog = json_deep_copy(current);
    (void)json_object_del(json_object_get(catalog, params.storage), "trouble");

    worker_submit_json_in_out(request->agent->workers, QUERY, DEADLINE_MS, read_inodes, catalog,
                              reply, request);
}
