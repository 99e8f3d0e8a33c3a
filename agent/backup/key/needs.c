#include "agent/backup/key/needs.h"

#include "agent/backup/storage.h"
#include "agent/cluster/cluster.h"
#include "agent/peer/session.h"
#include "agent/storage/catalog.h"
#include "agent/storage/encryption.h"
#include "backend/base/error.h"
#include "backend/base/error_reason.h"
#include "backend/base/text.h"
#include "backend/wire/params/backup.h"
#include "backend/wire/params/results.h"

#include <string.h>

enum { DEADLINE = 20000 /* ms */ };

/* catalog: this node's. gone: the key's former storages that the cluster does not have. */
#define KEY_SEARCH(X)                                                                          \
    X(JSON, key)                                                                               \
    X(JSON, catalog) X(STRINGS, gone) X(TEXT, node) X(INTEGER, port) X(BOOLEAN, in_cluster)
WIRE_STRUCT(KeySearch, key_search, KEY_SEARCH)

/* The members of a row of backup.list that matter here. key: the fingerprint, or its start. */
#define KEY_USE(X) X(TEXT, id) X(TEXT, storage) X(TEXT, state) X(STRING, key)
WIRE_STRUCT(KeyUse, key_use, KEY_USE)

/* A backup without a manifest does not tell its key. */
static gboolean may_need_key(const KeyUse *backup, const EncryptionKey *key)
{
    if (!backup->key)
        return text_is_any(backup->state, "unreadable", "unfinished");
    return strncmp(backup->key, key->fingerprint, BACKUP_KEY_SHORT) == 0;
}

static void report_backups(const json_t *rows, const EncryptionKey *key, const char *node,
                           json_t *needs)
{
    g_autoptr(json_t) reported = json_object();
    WIRE_EACH (key_use, backup, rows) {
        if (!may_need_key(&backup, key) || json_object_get(reported, backup.storage))
            continue;

        wire_set_boolean(reported, backup.storage, TRUE);
        wire_array_add_printf(
            needs, "storage %s on %s %s backups that need the key %s, such as %s",
            backup.storage, node, backup.key ? "has" : "may have", key->name, backup.id);
    }
}

static void report_unread(const char *storage, const char *reason, const EncryptionKey *key,
                          json_t *needs)
{
    wire_array_add_printf(needs, "storage %s may have backups that need the key %s: %s",
                          storage, key->name, reason);
}

static json_t *describe_key_use(const Backup *backup, gconstpointer storage)
{
    KeyUse use = {
        .id = backup->name, .storage = storage, .state = backup_get_state_name(backup)};
    if (backup_is_encrypted(backup->manifest))
        use.key = backup_signing_key_fingerprint(backup->manifest);
    return key_use_json(&use);
}

static void search_own_storage(const KeySearch *search, const char *storage, json_t *needs)
{
    const EncryptionKey key = encryption_key(search->key);
    const BackupListing listing = {.row = describe_key_use, .user = storage, .brief = TRUE};
    g_autoptr(json_t) rows = json_array();
    g_autoptr(GError) failure = NULL;
    (void)backup_storage_list_backups(search->catalog, storage, &listing, rows, &failure);

    report_backups(rows, &key, search->node, needs);
    if (failure && wire_error_reason(failure) != WIRE_REASON_NO_SUCH_STORAGE)
        report_unread(storage, failure->message, &key, needs);
}

static void search_peer(const KeySearch *search, const PeerDirectory *peers, const char *node,
                        json_t *needs)
{
    const EncryptionKey key = encryption_key(search->key);
    const PeerTarget to = {peers, search->node, node, (guint)search->port, "gantryd"};
    const BackupListParams params = {.brief = true};
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) answer =
        peer_call(to, "backup.list", backup_list_params_json(&params), &failure);
    if (!answer) {
        wire_array_add_printf(needs, "node %s may have backups that need the key %s: %s", node,
                              key.name, failure->message);
        return;
    }

    const BackupListResult list = backup_list_result(answer);
    report_backups(list.backups, &key, node, needs);
    JSON_MEMBERS (storage, reason, list.silent)
        report_unread(storage, json_string_value(reason), &key, needs);
}

static gboolean search_peers(const KeySearch *search, json_t *needs, GError **error)
{
    g_autoptr(PeerDirectory) peers = peer_directory_from_corosync(error);
    if (!peers)
        return FALSE;

    /* One finding decides, and each node would list the shared storages again. */
    PTR_EACH (const CorosyncNode, node, peers->nodes) {
        if (json_array_size(needs) > 0)
            break;
        if (node->name && !g_str_equal(node->name, search->node))
            search_peer(search, peers, node->name, needs);
    }
    return TRUE;
}

static gpointer run_search(gpointer data, GError **error)
{
    const KeySearch search = key_search(data);
    const EncryptionKey key = encryption_key(search.key);
    g_autoptr(json_t) needs = json_array();

    STRINGS_EACH (storage, search.gone)
        report_unread(storage, "it encrypted with that key, and has been removed", &key, needs);
    JSON_MEMBERS (storage, document, search.catalog)
        search_own_storage(&search, storage, needs);

    if (search.in_cluster && !search_peers(&search, needs, error))
        return NULL;
    return g_steal_pointer(&needs);
}

void backup_key_find_needs(const Agent *agent, const json_t *key, WorkerDone done,
                           gpointer user)
{
    g_autoptr(json_t) known = storage_catalog_read_for_cluster(agent);
    g_autoptr(json_t) gone = json_array();
    STRINGS_EACH (storage, encryption_key(key).former_storages)
        if (!json_object_get(known, storage))
            wire_array_add(gone, storage);

    g_autoptr(json_t) copy = json_deep_copy(key);
    g_autoptr(json_t) catalog = storage_catalog_build(agent);
    const KeySearch search = {.key = copy,
                              .catalog = catalog,
                              .gone = wire_strings_from_json(gone),
                              .node = agent->node,
                              .port = agent->config->cluster_port,
                              .in_cluster =
                                  cluster_manager_corosync_conf(agent->cluster) != NULL};
    worker_submit_json_in_out(agent->workers, "the backups of a key", DEADLINE, run_search,
                              key_search_json(&search), done, user);
}
