/* gantry audit ls: the merged audit logs of all nodes. */
#include "tui/model/audit.h"
#include "backend/wire/params/audit.h"
#include "tui/command/act.h"

enum { ENTRIES_DEFAULT = 200 };

/* Returns the entries of each node that replies, keyed by node name, or NULL if none
 * replies. */
static json_t *fetch_audit_logs(const Act *act, GError **error)
{
    g_autoptr(json_t) logs = json_object();
    g_autoptr(GPtrArray) failures =
        g_ptr_array_new_with_free_func((GDestroyNotify)g_error_free);
    for (guint i = 0; i < client_count(act->client); i++) {
        const ClientNode *node = client_node(act->client, i);
        GError *failure = NULL;
        g_autoptr(json_t) result =
            act_call_node(act, i, act->method->name, act_params(act, act->method), &failure);
        if (result)
            json_object_set(logs, connection_peer(node->connection)->node,
                            json_object_get(result, act->command->key));
        else
            g_ptr_array_add(failures, failure);
    }
    if (json_object_size(logs) == 0 && failures->len > 0) {
        g_propagate_error(error, g_ptr_array_steal_index(failures, 0));
        return NULL;
    }
    for (guint i = 0; i < failures->len; i++)
        act_remark("gantry: %s; for that node, only entries in the cluster store are listed",
                   ((const GError *)failures->pdata[i])->message);
    return g_steal_pointer(&logs);
}

gboolean act_audit(const Act *act, GError **error)
{
    g_autoptr(json_t) logs = client_add_peers(act->client, act->options, error)
                                 ? fetch_audit_logs(act, error)
                                 : NULL;
    if (!logs)
        return FALSE;
    g_autoptr(json_t) entries = audit_merge(
        logs, (size_t)WIRE_OR(audit_list_params(act->params), limit, ENTRIES_DEFAULT));
    return act_print(act, entries);
}
