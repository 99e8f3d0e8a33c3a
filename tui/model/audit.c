#include "tui/model/audit.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <stdlib.h>

/* Returns a node's audit log without redundant copies of other nodes' entries. It is sorted
 * oldest first, so that the newest entry can be popped from the end. */
static json_t *drop_duplicates(const json_t *log, const char *owner, const json_t *logs,
                               GHashTable *seen)
{
    json_t *kept = json_array();
    for (size_t i = json_array_size(log); i-- > 0;) {
        json_t *entry = json_array_get(log, i);
        const AuditItem audited = audit_item(entry);
        const char *node = WIRE_OR(audited, node, owner);
        if (g_str_equal(node, owner) ||
            (!json_object_get(logs, node) &&
             g_hash_table_add(seen, json_dumps(entry, WIRE_DUMP | JSON_SORT_KEYS))))
            json_array_append(kept, entry);
    }
    return kept;
}

static json_t *last_audit_entry(const json_t *log)
{
    return json_array_get(log, json_array_size(log) - 1);
}

json_t *audit_logs_merge(json_t *logs, size_t limit)
{
    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, free, NULL);
    g_autoptr(json_t) rests = json_object();
    json_t *merged = json_array();
    JSON_MEMBERS (owner, log, logs)
        json_object_set_new(rests, owner, drop_duplicates(log, owner, logs, seen));

    while (json_array_size(merged) < limit) {
        json_t *newest = NULL;
        JSON_MEMBERS (owner, log, rests)
            if (last_audit_entry(log) &&
                (!newest || audit_item(last_audit_entry(log)).time >
                                audit_item(last_audit_entry(newest)).time))
                newest = log;
        if (!newest)
            break;

        json_array_append(merged, last_audit_entry(newest));
        json_array_remove(newest, json_array_size(newest) - 1);
    }
    return merged;
}
