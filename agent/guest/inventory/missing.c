#include "agent/guest/inventory/missing.h"

#include "agent/cluster/cluster.h"
#include "agent/core/alarms.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/store/document.h"
#include "backend/base/each.h"
#include "backend/wire/message.h"

#define FOLDER GUESTS_MISSING_FOLDER "/"

enum { SCAN_SECONDS = 5 };

struct GuestsMissing {
    Agent *agent;
    guint timer;
    json_t *absent; /* IDs of guests absent at the last scan, which may only be migrating */
};

gboolean guest_is_reported_missing(const Agent *agent, const char *node, const char *id)
{
    g_autofree char *path = g_strconcat(FOLDER, node, NULL);
    g_autoptr(json_t) document = document_read(agent->store, path, NULL);
    const json_t *ids = json_object_get(document, "guests");
    return id ? wire_array_has(ids, id) : json_array_size(ids) > 0;
}

/* In a failover, HA takes the guest's record before it starts the task that defines it. */
static gboolean is_surely_missing(const Agent *agent, const GuestClaim *claim)
{
    if (!claim || !claim->is_missing)
        return FALSE;

    g_autofree char *managed = ha_guest_store_path(claim->entry.number);
    return store_is_standalone(agent->store) || !store_get(agent->store, managed);
}

gboolean guest_is_missing(const Agent *agent, const char *node, const char *id)
{
    if (guest_is_reported_missing(agent, node, id))
        return TRUE;
    if (!agent->guests || g_strcmp0(node, agent->node) != 0)
        return FALSE;

    const GuestLedger *ledger = agent->guests->documents->ledger;
    if (id)
        return is_surely_missing(agent, guest_ledger_get_claim(ledger, guest_number_in_id(id)));

    HASH_EACH (const GuestClaim, claim, ledger->claims)
        if (is_surely_missing(agent, claim))
            return TRUE;
    return FALSE;
}

gboolean guest_kind_is_listed(const Agent *agent, GuestKind kind)
{
    PTR_EACH (const GuestTableDriver, driver, agent->guests->drivers)
        if (driver->driver->kind == kind)
            return driver->health == GUEST_DRIVER_OK;
    return FALSE;
}

static StoreTransaction *build_prune_of_missing_guest_list(const Store *store, gpointer user,
                                                           GError **error)
{
    const Agent *agent = user;
    g_autofree char *path = g_strconcat(FOLDER, agent->node, NULL);
    g_autoptr(json_t) document = document_read(store, path, NULL);

    json_t *ids = json_object_get(document, "guests");
    for (size_t i = json_array_size(ids); i-- > 0;)
        if (json_is_string(json_array_get(ids, i)) &&
            g_hash_table_contains(agent->guests->by_id,
                                  json_string_value(json_array_get(ids, i))))
            json_array_remove(ids, i);
    return document_replace(store, path, json_array_size(ids) ? document : NULL);
}

/* Errors are ignored: the next scan retries a failed write. */
static void on_missing_guest_list_saved(guint64 revision, const GError *error, gpointer user)
{
}

void guests_missing_remove_guest(Agent *agent, const char *id)
{
    if (agent->store && guest_is_reported_missing(agent, agent->node, id))
        document_commit_change(agent->store, build_prune_of_missing_guest_list,
                               on_missing_guest_list_saved, agent);
}

static gint compare_claims(gconstpointer one, gconstpointer other)
{
    return ((const GuestClaim *)one)->entry.number - ((const GuestClaim *)other)->entry.number;
}

/* Without a stored definition, no other node could take the guest. */
static void add_missing_guests(const GuestDocuments *documents, json_t *ids)
{
    g_autoptr(GList) claims = NULL;
    HASH_EACH (GuestClaim, claim, documents->ledger->claims)
        if (claim->is_missing &&
            guest_document_find(documents, claim->entry.number, "/definition"))
            claims = g_list_insert_sorted(claims, claim, compare_claims);

    for (const GList *item = claims; item; item = item->next) {
        const GuestEntry *guest = &((const GuestClaim *)item->data)->entry;
        wire_array_add_printf(ids, "%s/%d", guest_kind_name(guest->kind), guest->number);
    }
}

/* Raises an alarm for missing guests, except those undefined while the agent was running, which
 * already have an event. */
static void update_alarm(const Agent *agent, const json_t *ids)
{
    g_autoptr(GString) names = g_string_new(NULL);
    JSON_EACH (id, ids)
        if (!g_hash_table_contains(agent->guests->departed, json_string_value(id)))
            text_append_item(names, ", ", "%s", json_string_value(id));

    if (names->len)
        alarms_raise(
            agent->alarms, EVENT_ERROR, PROBLEM_GUESTS_MISSING, NULL, agent->node,
            "guests are missing on %s: %s. To recover one, run 'gantry guest take GUEST "
            "--confirm %s' on a node that has the disks or a replica, or delete the guest",
            agent->node, names->str, agent->node);
    else
        alarms_clear(agent->alarms, PROBLEM_GUESTS_MISSING, NULL);
}

static gboolean on_timer(gpointer user)
{
    GuestsMissing *missing = user;
    const Agent *agent = missing->agent;
    if (store_state(agent->store) != STORE_WORKING)
        return G_SOURCE_CONTINUE;
    PTR_EACH (const GuestTableDriver, driver, agent->guests->drivers)
        if (!driver->known)
            return G_SOURCE_CONTINUE;

    g_autoptr(json_t) before = missing->absent, ids = json_array();
    missing->absent = json_array();
    if (cluster_manager_corosync_conf(agent->cluster))
        add_missing_guests(agent->guests->documents, missing->absent);
    JSON_EACH (id, missing->absent)
        if (wire_array_has(before, json_string_value(id)))
            json_array_append(ids, id);
    update_alarm(agent, ids);

    g_autofree char *path = g_strconcat(FOLDER, agent->node, NULL);
    g_autoptr(json_t) stored = document_read(agent->store, path, NULL);
    g_autoptr(json_t) wanted = json_array_size(ids) ? json_pack("{s:O}", "guests", ids) : NULL;
    if (wanted ? !json_equal(stored, wanted) : json_object_size(stored) > 0)
        store_commit(agent->store, document_replace(agent->store, path, wanted), NULL, NULL);
    return G_SOURCE_CONTINUE;
}

GuestsMissing *guests_missing_tracker_new(Agent *agent)
{
    GuestsMissing *missing = g_new0(GuestsMissing, 1);
    missing->agent = agent;
    missing->timer = g_timeout_add_seconds(SCAN_SECONDS, on_timer, missing);
    return missing;
}

void guests_missing_tracker_free(GuestsMissing *missing)
{
    if (!missing)
        return;
    g_source_remove(missing->timer);
    json_decref(missing->absent);
    g_free(missing);
}
