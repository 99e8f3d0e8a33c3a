#include "agent/cluster/store/parting.h"

#include "agent/cluster/nodes.h"
#include "agent/store/document.h"
#include "backend/base/each.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#include <string.h>

#define FOLDER "cluster/parted"

/* left: the documents, by cluster. removed: the time of its removal, by node. */
#define PARTINGS(X) X(JSON, left) X(JSON, removed)
WIRE_STRUCT(Partings, partings_of, PARTINGS)

static gboolean is_member_among_others(const Store *store)
{
    const ConsensusMembers *members = store_get_consensus_members(store);
    gboolean is_member = FALSE, has_others = FALSE;

    for (guint i = 0; members && i < members->count; i++) {
        if (members->list[i].removed)
            continue;

        if (members->list[i].birth == store_get_instance_id(store))
            is_member = TRUE;
        else
            has_others = TRUE;
    }
    return is_member && has_others;
}

StoreTransaction *cluster_parting_build_record(const Store *store, const char *node)
{
    if (!is_member_among_others(store))
        return NULL;

    g_autofree char *path =
        g_strdup_printf(FOLDER "/%016" G_GINT64_MODIFIER "x", store_get_cluster_id(store));
    g_autoptr(json_t) record = json_pack("{s:s}", "node", node);
    g_autofree char *text = json_dumps(record, JSON_COMPACT);

    StoreTransaction *transaction = store_transaction_new();
    store_transaction_put(transaction, path, text, strlen(text));
    return transaction;
}

json_t *cluster_partings_read(const Store *store)
{
    g_autoptr(json_t) removed = json_object();
    g_autoptr(GPtrArray) nodes = cluster_nodes_list_removed_while_down(store);
    PTR_EACH (const char, node, nodes) {
        g_autoptr(json_t) document = cluster_nodes_read_document(store, node);
        wire_set_integer(removed, node, wire_get_integer(document, "removed", 0));
    }

    g_autoptr(json_t) left = document_read_all_in_folder(store, FOLDER);
    return partings_of_json(&(Partings){.left = left, .removed = removed});
}

gboolean cluster_partings_include(const json_t *partings, const char *cluster, const char *node,
                                  gint64 time)
{
    const Partings known = partings_of(partings);
    const json_t *record = json_object_get(known.left, cluster);
    if (record)
        return g_strcmp0(node, wire_get_string(record, "node", "")) != 0;

    return node && time >= wire_get_integer(known.removed, node, G_MAXINT64);
}
