/* cluster.nodes, cluster.settings* and cluster.console*: the node records, cluster settings and
 * shared console settings in the store. */
#include "agent/cluster/cluster.h"
#include "agent/cluster/settings/console_settings.h"
#include "agent/cluster/settings/settings.h"
#include "agent/core/inventory.h"
#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/store/document.h"
#include "backend/wire/params/cluster.h"
#include "conf/console.h"

#include <string.h>

static void serve_cluster_nodes_list(Request *request)
{
    request_reply_with_result(
        request,
        json_pack("{s:o}", "nodes", cluster_manager_list_nodes(request->agent->cluster)));
}

static void serve_get_cluster_settings(Request *request)
{
    const Store *store = request->agent->store;
    request_reply_with_result(
        request,
        json_pack("{s:o,s:o,s:I}", "settings", cluster_settings_get_all(store), "set",
                  cluster_settings_list_explicit(store), "revision",
                  (json_int_t)document_get_store_revision(store, CLUSTER_SETTINGS_PATH)));
}

/* ---- console settings ---- */

static void publish_console_settings_revision(const char *path, const StoreDocument *document,
                                              guint64 change, gpointer user)
{
    const Agent *agent = user;
    guint64 revision = document_get_store_revision(agent->store, CONSOLE_SETTINGS_PATH);
    json_t *value = revision ? json_integer((json_int_t)revision) : json_null();
    inventory_update(agent->inventory, OBJECT_NODE, agent->node,
                     json_pack("{s:o}", "console_settings", value));
}

void console_settings_watch(Agent *agent)
{
    (void)store_watch(agent->store, CONSOLE_SETTINGS_PATH, publish_console_settings_revision,
                      agent, NULL);
    publish_console_settings_revision(NULL, NULL, 0, agent);
}

static void serve_console(Request *request)
{
    const StoreDocument *document = store_get(request->agent->store, CONSOLE_SETTINGS_PATH);
    g_autoptr(GBytes) bytes = document ? store_content_to_bytes(document->content) : NULL;
    gsize size = 0;
    const char *text = bytes ? g_bytes_get_data(bytes, &size) : NULL;
    json_t *value = text ? json_stringn(text, size) : json_null();
    request_reply_with_result(
        request, json_pack("{s:o,s:I}", "text", value ? value : json_null(), "revision",
                           (json_int_t)(document ? document->revision : 0)));
}

static StoreTransaction *build_console_settings_transaction(const Store *store, gpointer user,
                                                            GError **error)
{
    const Request *request = user;
    const ClusterConsoleSetParams params = cluster_console_set_params(request->params);
    const char *text = WIRE_OR(params, text, "");
    size_t length = strlen(text);
    if (!document_check_revision(store, CONSOLE_SETTINGS_PATH, request->params,
                                 "the shared console configuration", error))
        return NULL;

    StoreTransaction *transaction = store_transaction_new();
    document_require_unchanged(store, transaction, CONSOLE_SETTINGS_PATH);
    if (length > 0)
        store_transaction_put(transaction, CONSOLE_SETTINGS_PATH, text, length);
    else
        store_transaction_add_delete(transaction, CONSOLE_SETTINGS_PATH);
    return transaction;
}

static void serve_set_shared_console_config(Request *request)
{
    GError *error = NULL;
    const ClusterConsoleSetParams params = cluster_console_set_params(request->params);
    const char *text = WIRE_OR(params, text, "");

    g_autoptr(ConsoleConfig) parsed =
        conf_shared_parse("text", text, strlen(text), NULL, NULL, &error);
    if (!parsed)
        request_fail(request, error);
    else
        audit_and_commit_document_change(request, build_console_settings_transaction,
                                         request_answer_on_store_commit);
}

const HandlerRow handlers_settings[] = {
    {"cluster.console", serve_console},
    {"cluster.console_set", serve_set_shared_console_config},
    {"cluster.nodes", serve_cluster_nodes_list},
    {"cluster.settings", serve_get_cluster_settings},
    {"cluster.settings_set", audit_commit_change_and_reply,
     .build = cluster_settings_build_change},
    {NULL, NULL},
};
