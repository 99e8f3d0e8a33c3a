#include "agent/net/links.h"

#include "agent/core/alarms.h"
#include "agent/core/inventory.h"
#include "agent/core/metric.h"
#include "agent/net/boot.h"
#include "backend/base/text.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"

enum { TREE_DEPTH_MAX = 8 };

struct LinkTable {
    Agent *agent;
    NetMonitor *monitor;
    NetKnownGoodRecorder *boot;
    GHashTable *names; /* names of the network links published in the inventory */
};

/* Returns a key like "node1 vmbr0 bond0 eno1", which sorts as a tree. The caller frees it. */
static char *link_hierarchy_sort_key(const LinkTable *table, const GPtrArray *links,
                                     const NetLink *link)
{
    char *sort_key = g_strdup(link->name);
    for (int depth = 0; link && depth < TREE_DEPTH_MAX; depth++) {
        link = net_links_find(links, link->master ? link->master : link->lower);
        text_replace_owned(&sort_key, g_strconcat(link ? link->name : table->agent->node, " ",
                                                  sort_key, NULL));
    }
    return sort_key;
}

static json_t *net_link_to_json(const LinkTable *table, const GPtrArray *links,
                                const NetLink *link)
{
    g_autofree char *sort_key = link_hierarchy_sort_key(table, links, link);
    return json_pack(
        "{s:s,s:s,s:s,s:o,s:o,s:o,s:o,s:o,s:o}", "node", table->agent->node, "type",
        net_link_type_name(link->type), "state", net_link_state_name(link->state), "mac",
        wire_json_string_new(link->mac), "mtu", metric_nonzero_or_null(link->mtu), "master",
        wire_json_string_new(link->master), "place", wire_json_string_new(sort_key),
        "addresses", wire_array_from_strv(link->addresses), "speed",
        metric_nonzero_or_null(link->speed));
}

/* Raises an alarm for a NIC that is up with no carrier, but not for a bridge without ports. */
static void update_carrier_alarm(const LinkTable *table, const NetLink *link)
{
    if (link->type == NET_LINK_PHYSICAL && link->state == NET_LINK_NO_CARRIER && link->master)
        alarms_raise(table->agent->alarms, EVENT_WARNING, PROBLEM_CARRIER, link->name,
                     link->name,
                     "link %s on %s has no carrier: check the cable and the switch's port",
                     link->name, table->agent->node);
    else
        alarms_clear(table->agent->alarms, PROBLEM_CARRIER, link->name);
}

static void on_links_changed(gpointer user)
{
    LinkTable *table = user;
    g_autoptr(GError) error = NULL;
    g_autoptr(GPtrArray) links = net_links_read(&error);
    if (!links) {
        g_warning("the network interfaces of this node can't be read: %s", error->message);
        return;
    }

    g_autoptr(GHashTable) before = g_steal_pointer(&table->names);
    table->names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    PTR_EACH (const NetLink, link, links) {
        inventory_update(table->agent->inventory, OBJECT_LINK, link->name,
                         net_link_to_json(table, links, link));
        update_carrier_alarm(table, link);
        g_hash_table_add(table->names, g_strdup(link->name));
    }

    HASH_EACH (const char, name, before) {
        if (g_hash_table_contains(table->names, name))
            continue;

        inventory_remove_object(table->agent->inventory, OBJECT_LINK, name);
        alarms_clear(table->agent->alarms, PROBLEM_CARRIER, name);
    }
}

LinkTable *net_link_table_new(Agent *agent)
{
    g_autoptr(GError) error = NULL;
    LinkTable *table = g_new0(LinkTable, 1);
    table->agent = agent;
    table->names = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

    table->monitor = net_monitor_new(NULL, on_links_changed, table, &error);
    if (!table->monitor)
        g_warning("cannot monitor link changes: %s", error->message);

    on_links_changed(table);
    table->boot = net_known_good_recorder_new(agent);
    return table;
}

void net_link_table_free(LinkTable *table)
{
    if (!table)
        return;
    net_known_good_recorder_free(table->boot);
    net_monitor_free(table->monitor);
    g_hash_table_destroy(table->names);
    g_free(table);
}

void net_link_table_publish_rates(LinkTable *table, const NetRates *rates)
{
    size_t count;
    const NetRate *links = rates ? net_rates_get_link_rates(rates, &count) : NULL;
    for (size_t i = 0; links && i < count; i++)
        if (g_hash_table_contains(table->names, links[i].name))
            inventory_update(table->agent->inventory, OBJECT_LINK, links[i].name,
                             json_pack("{s:o,s:o,s:I}", "net_in", metric_json(links[i].in, 1),
                                       "net_out", metric_json(links[i].out, 1), "errors",
                                       (json_int_t)links[i].counters.errors));
}
