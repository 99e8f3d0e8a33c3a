/* What the HA manager sends to the keeper (the watchdog process): the guests, their
 * directories, and the nodes to watch. */
#include "agent/ha/manager/private.h"

#include "agent/ha/alone.h"
#include "agent/ha/away.h"
#include "backend/ha/keeper_client.h"
#include "backend/wire/message.h"

/* Omits an HA guest if an unrelated local container has the same path: the keeper (the HA
 * watchdog process) would mistake that container for the guest, and block and kill it. */
static json_t *list_ha_guests_for_lease_keeper(const HaManager *manager)
{
    json_t *list = json_array();
    HASH_EACH (const HaEntry, entry, manager->entries)
        if (!ha_entry_has_local_name_conflict(entry))
            json_array_append_new(
                list, json_pack("{s:s,s:s,s:I,s:b,s:b}", "native", entry->document->native,
                                "kind", guest_kind_name(entry->document->kind), "session",
                                (json_int_t)ha_entry_get_owning_lease_session_id(entry), "runs",
                                ha_guest_is_active(ha_entry_find_local_guest(entry)), "stray",
                                ha_entry_runs_on_wrong_node(entry)));
    return list;
}

/* Lists the directories with the files of this node's guests, but only of guests that run or
 * should run. The keeper (the HA watchdog process) holds them open, which must not block
 * unmounting at shutdown. */
static json_t *list_guest_paths_to_hold_open(const HaManager *manager)
{
    g_autoptr(json_t) seen = json_object();
    gboolean stays =
        ha_node_shutdown_state(manager->agent->store, manager->agent->node) == HA_STAYS;
    json_t *list = json_array();

    HASH_EACH (const HaEntry, entry, manager->entries) {
        gboolean writes = (stays && entry->document->wanted) ||
                          ha_guest_is_active(ha_entry_find_local_guest(entry));
        g_autofree char *text = ha_entry_is_local_or_incoming(entry) && writes
                                    ? guest_table_get_guest_file_paths(manager->agent->guests,
                                                                       entry->document->number)
                                    : NULL;

        SPLIT_EACH (path, text, "\n") {
            g_autofree char *parent = g_path_get_dirname(path);
            const char *const both[] = {parent, path};
            for (guint i = 0; *path == '/' && i < G_N_ELEMENTS(both); i++)
                if (!json_object_get(seen, both[i]) &&
                    json_object_set_new(seen, both[i], json_null()) == 0)
                    json_array_append_new(list, json_string(both[i]));
        }
    }
    return list;
}

static void add_node_to_watch_list(const HaManager *manager, const char *node, json_t *list)
{
    if (*node && !g_str_equal(node, manager->agent->node) && !wire_array_has(list, node))
        json_array_append_new(list, json_string(node));
}

json_t *ha_nodes_to_watch(const HaManager *manager, gboolean *need)
{
    json_t *list = json_array();
    HASH_EACH (const HaEntry, entry, manager->entries) {
        *need =
            *need || ha_entry_is_local_or_incoming(entry) || ha_entry_runs_on_wrong_node(entry);
        add_node_to_watch_list(manager, entry->document->node, list);
        add_node_to_watch_list(manager, entry->document->to, list);
    }
    return list;
}

void ha_manager_send_watchdog_request(HaManager *manager)
{
    /* No watchdog resets a node that only stands by. The next reply clears the alarm. */
    if (keeper_client_is_overdue(manager->link))
        ha_health_update_node_alarms(
            manager->agent, "its keeper does not answer: restart gantry-keeper.service",
            g_hash_table_size(manager->entries) > 0);

    gboolean need = FALSE;
    json_t *watch = ha_nodes_to_watch(manager, &need);
    if (!manager->paths)
        manager->paths = list_guest_paths_to_hold_open(manager);
    json_t *members = ha_members_get_list(manager->members);
    wire_set_string(members, "watchdog", manager->agent->config->ha_watchdog);
    json_t *question =
        json_pack("{s:o,s:o,s:O,s:O,s:o,s:b}", "watch", watch, "guests",
                  list_ha_guests_for_lease_keeper(manager), "paths", manager->paths, "members",
                  members, "lease", ha_lease_durations_to_json(manager->lease), "need", need);
    ha_add_lease_grant_to_request(manager->alone, question);
    manager->asked = ha_clock_now();
    if (!keeper_client_send(manager->link, question))
        return;
    manager->is_stale = FALSE;
    ha_clear_sent_lease_grant(manager->alone);
}

static gboolean on_idle_send_ask_keeper(gpointer user)
{
    HaManager *manager = user;
    manager->soon = 0;
    if (ha_members_get_list(manager->members))
        ha_manager_send_watchdog_request(manager);
    return G_SOURCE_REMOVE;
}

/* Schedules an update of the keeper (the HA watchdog process) after a change; deferred, because
 * changes often come in bursts. */
void ha_manager_update_watchdog_soon(HaManager *manager)
{
    manager->is_stale = TRUE;
    g_clear_pointer(&manager->paths, json_decref);
    if (!manager->soon)
        manager->soon = g_idle_add(on_idle_send_ask_keeper, manager);
}

gboolean ha_is_up_to_date(const HaManager *manager)
{
    if (manager->is_other || !ha_guest_list_is_written(manager->roll))
        return FALSE;
    return !manager->members ||
           (!manager->is_stale && !keeper_client_is_waiting(manager->link));
}
