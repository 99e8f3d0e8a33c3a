/* The cluster as the planner sees it (backend/ha/plan.h), and what this node tells the others
 * for theirs. */
#include "agent/cluster/cluster.h"
#include "agent/cluster/nodes.h"
#include "agent/cluster/store.h"
#include "agent/ha/away.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/manager_private.h"
#include "agent/store/document.h"
#include "backend/wire/error.h"

#include <math.h>

/* Memory in use counts in such steps, so that it is not written again all the time. */
#define MEMORY_STEP (256.0 * 1024 * 1024)

guint ha_manager_place(const HaManager *manager, const char *name)
{
    const json_t *nodes = json_object_get(manager->members, "nodes");
    for (guint i = 0; i < json_array_size(nodes); i++)
        if (g_strcmp0(ha_manager_name(manager, i), name) == 0)
            return i;
    return LEASE_NODES_MAX;
}

const char *ha_manager_name(const HaManager *manager, guint place)
{
    return wire_get_string(json_array_get(json_object_get(manager->members, "nodes"), place),
                           "name", "");
}

/* ---- nodes ---- */

json_t *ha_status_read(const HaManager *manager, const char *node)
{
    g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", node, NULL);
    return document_read(manager->agent->store, path, NULL);
}

/* What this node's running guests may use, or do use if they have no limit. Others count the
 * limits of those under high availability themselves, as soon as they have placed them. */
static gint64 other_memory(const HaManager *manager)
{
    gint64 sum = 0;
    GHashTableIter iterator;
    gpointer value;
    g_hash_table_iter_init(&iterator, manager->owners);
    while (g_hash_table_iter_next(&iterator, NULL, &value)) {
        const HaOwner *owner = value;
        const Guest *guest = guest_table_find_native(manager->agent->guests, owner->native);
        if (!ha_guest_is_active(guest) || guest->number != owner->number)
            continue;
        if (!guest->summary->memory_max && guest->figures.memory_used > 0)
            sum += (gint64)(ceil(guest->figures.memory_used / MEMORY_STEP) * MEMORY_STEP);
        else if (!ha_manager_entry(manager, owner->number))
            sum += (gint64)guest->summary->memory_max;
    }
    return sum;
}

static void on_published(guint64 revision, const GError *error, gpointer user)
{
    if (!error || wire_error_code(error) != WIRE_ERROR_CANCELLED)
        ((HaManager *)user)->is_publishing = FALSE;
}

void ha_status_publish(HaManager *manager)
{
    Store *store = manager->agent->store;
    if (manager->is_publishing || !manager->has_answered ||
        !guest_table_is_complete(manager->agent->guests))
        return;
    g_autofree char *path = g_strconcat(HA_STATUS_FOLDER "/", manager->agent->node, NULL);
    g_autoptr(json_t) before = document_read(store, path, NULL);
    g_autoptr(json_t) status = json_pack("{s:s*,s:I}", "trouble", ha_manager_trouble(manager),
                                         "memory", (json_int_t)other_memory(manager));
    if (status)
        document_keep_unknown(store, path, status, "trouble memory");
    if (!status || json_equal(status, before))
        return;
    manager->is_publishing = TRUE;
    store_commit(store, document_replace(store, path, status), on_published, manager);
}

static void fill_node(const HaManager *manager, guint place, HaNode *node)
{
    const Agent *agent = manager->agent;
    const char *name = ha_manager_name(manager, place);
    g_autoptr(json_t) known = cluster_nodes_find(agent->store, name);
    g_autoptr(json_t) status = ha_status_read(manager, name);
    node->away = ha_away_find(agent->store, name);
    node->takes = node->away == HA_STAYS && !json_object_get(status, "trouble") &&
                  !g_hash_table_contains(cluster_part_lost(agent->cluster), name) &&
                  !ha_maintenance_since(agent->store, name);
    node->takes_stopped = json_object_size(status) > 0;
    node->out_at = wire_get_integer(json_object_get(manager->answer, "out"), name, 0);
    node->free = wire_get_integer(known, "memory", 0) - wire_get_integer(status, "memory", 0);
}

void ha_view_fill(const HaManager *manager, HaView *view)
{
    const Agent *agent = manager->agent;
    GHashTableIter iterator;
    gpointer value;
    *view = (HaView){.own = ha_manager_place(manager, agent->node),
                     .manages = cluster_store_leads(cluster_part_store(agent->cluster)),
                     .leased = manager->is_held,
                     .unable = ha_manager_trouble(manager) &&
                               wire_get_boolean(manager->answer, "idle", FALSE),
                     .node_count =
                         (guint)json_array_size(json_object_get(manager->members, "nodes"))};
    for (guint place = 0; place < view->node_count; place++)
        fill_node(manager, place, &view->nodes[place]);
    g_hash_table_iter_init(&iterator, manager->entries);
    while (g_hash_table_iter_next(&iterator, NULL, &value)) {
        const HaGuestDocument *document = ((const HaEntry *)value)->document;
        guint place = ha_manager_place(manager, document->node);
        if (place < LEASE_NODES_MAX && document->wanted)
            view->nodes[place].free -= (gint64)document->memory;
    }
}

/* ---- guests ---- */

static guint32 bits_of(const HaManager *manager, const json_t *names)
{
    guint32 nodes = 0;
    size_t index;
    const json_t *name;
    json_array_foreach(names, index, name)
    {
        guint place = ha_manager_place(manager, json_string_value(name));
        nodes |= place < LEASE_NODES_MAX ? 1U << place : 0;
    }
    return nodes;
}

static guint32 possible_nodes(const HaEntry *entry)
{
    const HaManager *manager = entry->manager;
    const HaOwner *owner = ha_entry_owner(entry);
    const GPtrArray *same = g_hash_table_lookup(manager->natives, entry->document->native);
    guint32 nodes = ~bits_of(manager, entry->document->unfit);
    /* Its memory is in a file of its node. */
    if (owner && owner->state == GUEST_STATE_SAVED && !entry->document->wanted)
        return 0;
    for (guint place = 0; same && same->len > 1 && place < LEASE_NODES_MAX; place++)
        if (*ha_manager_name(manager, place) &&
            ha_entry_namesake(entry, ha_manager_name(manager, place)))
            nodes &= ~(1U << place);
    return nodes;
}

HaGuest ha_view_guest(const HaEntry *entry)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    const GuestTable *guests = manager->agent->guests;
    gboolean is_ours = ha_entry_is_ours(entry);
    const Guest *guest = is_ours ? ha_entry_guest(entry) : NULL;
    return (HaGuest){.node = ha_manager_place(manager, document->node),
                     .to = *document->to ? ha_manager_place(manager, document->to)
                                         : LEASE_NODES_MAX,
                     .known = entry->known,
                     .wanted = document->wanted,
                     .priority = document->priority,
                     .memory = document->memory,
                     .possible = possible_nodes(entry),
                     .tried = bits_of(manager, document->tried),
                     .claimed = is_ours && manager->session == ha_entry_session(entry),
                     .runs = ha_guest_is_active(guest),
                     .lingers = is_ours && ha_entry_lingers(entry),
                     .undefined = document->moved > 0 && !entry->starts.is_defined,
                     .waits = ha_clock_now() < entry->starts.retry,
                     .gone = !guest && guest_table_is_complete(guests),
                     .moving = guest_table_is_busy(guests, document->id) ||
                               (guest && !guest_is_settled(guest)),
                     .busy = entry->busy || entry->adding,
                     .failures = entry->starts.failures,
                     .restarts = document->restarts,
                     .moved = document->relocations,
                     .moves = document->moves};
}
