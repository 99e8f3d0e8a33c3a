#include "backend/store/documents.h"

#include "backend/base/each.h"
#include "backend/base/error.h"

#include <string.h>

static void store_write_record_clear(gpointer data)
{
    StoreWrite *write = data;
    g_free(write->path);
    g_clear_pointer(&write->content, store_content_unref);
}

GArray *store_write_records_new(void)
{
    GArray *writes = g_array_new(FALSE, TRUE, sizeof(StoreWrite));
    g_array_set_clear_func(writes, store_write_record_clear);
    return writes;
}

void store_write_records_append(GArray *writes, const char *path, StoreContent *content,
                                guint64 revision)
{
    StoreWrite write = {.path = g_strdup(path),
                        .content = content ? store_content_ref(content) : NULL,
                        .revision = revision};
    g_array_append_val(writes, write);
}

static void document_free(gpointer data)
{
    StoreDocument *document = data;
    store_content_unref(document->content);
    g_free(document);
}

static int compare_paths(gconstpointer a, gconstpointer b, gpointer user)
{
    return strcmp(a, b);
}

void store_documents_init(StoreDocuments *documents)
{
    *documents =
        (StoreDocuments){.tree = g_tree_new_full(compare_paths, NULL, g_free, document_free)};
}

void store_documents_clear(StoreDocuments *documents)
{
    g_clear_pointer(&documents->tree, g_tree_unref);
}

gboolean store_path_is_prefix_of(const char *prefix, const char *path)
{
    size_t length = strlen(prefix);
    return length == 0 || (strncmp(prefix, path, length) == 0 &&
                           (path[length] == '\0' || path[length] == '/'));
}

const StoreDocument *store_documents_get(const StoreDocuments *documents, const char *path)
{
    return g_tree_lookup(documents->tree, path);
}

void store_documents_each(const StoreDocuments *documents, const char *path,
                          gboolean (*each)(const StoreDocument *document, gpointer user),
                          gpointer user)
{
    GTreeNode *node = g_tree_lower_bound(documents->tree, path);
    for (; node; node = g_tree_node_next(node)) {
        const StoreDocument *document = g_tree_node_value(node);
        if (store_path_is_prefix_of(path, document->path)) {
            if (!each(document, user))
                return;
        } else if (!g_str_has_prefix(document->path, path)) {
            return;
        }
    }
}

static guint64 document_size(const StoreDocument *document)
{
    return document
               ? strlen(document->path) + store_content_uncompressed_size(document->content)
               : 0;
}

/* Hashes the revision, the path's length, the path and the content, so that no two documents
 * give the same hash input. */
static void hash_document(const StoreDocument *document, guint64 lanes[4])
{
    g_autoptr(GChecksum) checksum = g_checksum_new(G_CHECKSUM_SHA256);
    g_autoptr(GBytes) bytes = store_content_to_bytes(document->content);
    gsize size;
    gconstpointer data = g_bytes_get_data(bytes, &size);
    guint64 head[2] = {GUINT64_TO_LE(document->revision),
                       GUINT64_TO_LE((guint64)strlen(document->path))};

    g_checksum_update(checksum, (const guchar *)head, sizeof head);
    g_checksum_update(checksum, (const guchar *)document->path, -1);
    g_checksum_update(checksum, data, (gssize)size);

    gsize length = 4 * sizeof *lanes;
    g_checksum_get_digest(checksum, (guint8 *)lanes, &length);
}

static void update_size_and_digest(StoreDocuments *documents, const StoreDocument *document,
                                   gboolean in)
{
    guint64 lanes[4], size = document_size(document);
    hash_document(document, lanes);
    documents->size += in ? size : -size;
    for (guint i = 0; i < G_N_ELEMENTS(lanes); i++) {
        guint64 lane = GUINT64_FROM_LE(lanes[i]);
        documents->sum[i] += in ? lane : -lane;
    }
}

gboolean store_documents_remove(StoreDocuments *documents, const char *path)
{
    const StoreDocument *old = store_documents_get(documents, path);
    if (!old)
        return FALSE;
    update_size_and_digest(documents, old, FALSE);
    return g_tree_remove(documents->tree, path);
}

void store_documents_put(StoreDocuments *documents, const char *path, StoreContent *content,
                         guint64 revision)
{
    char *key = g_strdup(path);
    StoreDocument document = {key, revision, store_content_ref(content)};
    (void)store_documents_remove(documents, path);
    update_size_and_digest(documents, &document, TRUE);
    g_tree_insert(documents->tree, key, g_memdup2(&document, sizeof document));
}

static gboolean check_precondition(const StoreDocuments *documents,
                                   const StoreOperation *operation, GError **error)
{
    const StoreDocument *now = store_documents_get(documents, operation->path);
    if (operation->kind == STORE_REQUIRE_ABSENT && now)
        return wire_fail(error, WIRE_ERROR_CONFLICT, "%s exists already", operation->path);
    if (operation->kind == STORE_REQUIRE && !now)
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "the configuration entry %s does not exist any more", operation->path);
    if (operation->kind == STORE_REQUIRE && now->revision != operation->revision)
        return wire_fail(
            error, WIRE_ERROR_CONFLICT,
            "the configuration entry %s was changed since it was read: read it again",
            operation->path);
    return TRUE;
}

static gboolean is_write_operation(const StoreOperation *operation)
{
    return operation->kind == STORE_PUT || operation->kind == STORE_DELETE;
}

/* Maps each document path to its last put or delete operation. Keys and values are borrowed. */
static GHashTable *last_changes_by_path(const GArray *operations)
{
    GHashTable *changes = g_hash_table_new(g_str_hash, g_str_equal);
    ARRAY_EACH (StoreOperation, operation, operations)
        if (is_write_operation(operation))
            g_hash_table_insert(changes, operation->path, operation);
    return changes;
}

static gboolean check_store_size_limit(const StoreDocuments *documents, GHashTable *changes,
                                       GError **error)
{
    guint64 after = documents->size;
    HASH_EACH (StoreOperation, operation, changes) {
        GBytes *content = operation->content;
        after -= document_size(store_documents_get(documents, HASH_KEY(operation)));
        after += content ? strlen(HASH_KEY(operation)) + g_bytes_get_size(content) : 0;
    }

    if (after <= STORE_TOTAL_MAX || after <= documents->size)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_LIMIT,
                     "the store is full: it holds at most %llu MiB; delete documents first",
                     STORE_TOTAL_MAX >> 20);
}

static StoreContent *document_content_from_bytes(GBytes *bytes)
{
    gsize size;
    gconstpointer data = g_bytes_get_data(bytes, &size);
    return store_content_new(data, size);
}

gboolean store_documents_apply_transaction(StoreDocuments *documents,
                                           const StoreTransaction *transaction, GArray *writes,
                                           GError **error)
{
    const GArray *operations = transaction->operations;
    ARRAY_EACH (const StoreOperation, operation, operations)
        if (!check_precondition(documents, operation, error))
            return FALSE;

    g_autoptr(GHashTable) changes = last_changes_by_path(operations);
    if (!check_store_size_limit(documents, changes, error))
        return FALSE;

    documents->revision++;
    ARRAY_EACH (const StoreOperation, operation, operations) {
        if (!is_write_operation(operation))
            continue;
        const StoreOperation *last = g_hash_table_lookup(changes, operation->path);
        if (!last)
            continue;
        g_hash_table_remove(changes, operation->path);

        g_autoptr(StoreContent) content =
            last->content ? document_content_from_bytes(last->content) : NULL;
        if (content)
            store_documents_put(documents, last->path, content, documents->revision);
        else if (!store_documents_remove(documents, last->path))
            continue;
        store_write_records_append(writes, last->path, content, documents->revision);
    }
    return TRUE;
}

ConsensusHash store_documents_digest(const StoreDocuments *documents)
{
    ConsensusHash digest;
    guint64 all[5] = {GUINT64_TO_LE(documents->revision)};
    gsize length = sizeof digest.bytes;
    for (guint i = 0; i < G_N_ELEMENTS(documents->sum); i++)
        all[1 + i] = GUINT64_TO_LE(documents->sum[i]);

    g_autoptr(GChecksum) checksum = g_checksum_new(G_CHECKSUM_SHA256);
    g_checksum_update(checksum, (const guchar *)all, sizeof all);
    g_checksum_get_digest(checksum, digest.bytes, &length);
    return digest;
}

static gboolean append_document_as_store_write(gpointer path, gpointer value, gpointer writes)
{
    const StoreDocument *document = value;
    store_write_records_append(writes, path, document->content, document->revision);
    return FALSE;
}

GArray *store_documents_list(const StoreDocuments *documents)
{
    GArray *writes = store_write_records_new();
    g_tree_foreach(documents->tree, append_document_as_store_write, writes);
    return writes;
}
