/* What other modules ask of the manager (manager.h). */
#include "agent/guest/inventory/guests.h"
#include "agent/ha/keeper_protocol.h"
#include "agent/ha/manager/private.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

enum { SHUTDOWN = 120 /* seconds */ };

gboolean ha_manager_may_leave_cluster(const HaManager *manager, GError **error)
{
    if (!manager || g_hash_table_size(manager->entries) == 0)
        return TRUE;

    const char *own = manager->agent->node;
    g_autoptr(GList) entries = g_hash_table_get_values(manager->entries);
    for (const GList *item = entries; item; item = item->next) {
        const HaGuestDocument *document = ((const HaEntry *)item->data)->document;
        if (ha_entry_is_local_or_incoming(item->data))
            return wire_fail_remedy(
                error, REMEDY("node.drain", "node", own), WIRE_ERROR_STATE, NULL,
                "%s can't leave: %s %s is under high availability there, and would "
                "be stopped. Run 'gantry node drain %s' or 'gantry ha remove %s' first",
                own, document->id, document->name, own, document->id);
    }

    if (json_array_size(keeper_members(ha_members_get_list(manager->members)).nodes) !=
        HA_NODES_LEAST)
        return TRUE;
    return wire_fail(
        error, WIRE_ERROR_STATE,
        "%s can't leave: with two nodes and no quorum device, guests under high availability "
        "are stopped when either node fails. Add a node first; or run 'gantry ha remove' for "
        "each guest of 'gantry ha ls', and add them again after 'gantry cluster device add'",
        own);
}

gboolean ha_manager_has_guest(const HaManager *manager, const Guest *guest)
{
    return ha_manager_find_guest_entry(manager, guest->number) != NULL;
}

static HaListing choose_listing(const HaEntry *entry)
{
    if (ha_entry_has_local_name_conflict(entry))
        return HA_UNLISTED;
    if (ha_entry_native_is_unique(entry) || !ha_entry_is_held(entry))
        return HA_LISTED;
    return HA_LISTED_AS_HELD;
}

static void write_guest_list(HaManager *manager)
{
    g_autoptr(GPtrArray) lines = g_ptr_array_new_with_free_func(g_free);
    HASH_EACH (const HaEntry, entry, manager->entries) {
        const HaGuestDocument *document = entry->document;
        if (entry->listing != HA_UNLISTED)
            g_ptr_array_add(lines, g_strdup(document->native));
        if (entry->listing == HA_LISTED_AS_HELD)
            g_ptr_array_add(lines,
                            ha_guest_list_format_held(document->number, document->native));
    }

    /* Keep listing a guest that may still have a local copy. It may have failed over and been
     * removed from HA while this node was down, and its old definition must not start. */
    g_auto(GStrv) before = ha_guest_list_get_saved_entries(manager->roll);
    for (char **native = before; *native; native++)
        if (guest_table_may_have_duplicate(manager->agent->guests, *native) &&
            !ha_owners_has_managed(manager->owners, *native))
            g_ptr_array_add(lines, g_strdup(*native));

    ha_guest_list_replace(manager->roll, lines);
    manager->is_other = FALSE;
}

void ha_manager_update_guest_list(HaManager *manager)
{
    HASH_EACH (HaEntry, entry, manager->entries) {
        const HaListing listing = choose_listing(entry);
        manager->is_other |= entry->listing != listing;
        entry->listing = listing;
    }

    if (manager->is_other && ha_store_is_current(manager->agent))
        write_guest_list(manager);
}

void ha_entry_shut_down_guest(const HaEntry *entry, RequestDone done, gpointer user)
{
    request_dispatch_as_agent(entry->manager->agent, "ha", "guest.shutdown",
                              json_pack("{s:s,s:i,s:s}", "guest", entry->document->id,
                                        "timeout", SHUTDOWN, "then", "stop"),
                              done, user);
}

void ha_manager_shut_down_guests(HaManager *manager)
{
    HASH_EACH (const HaEntry, entry, manager->entries)
        if (!entry->adding && ha_entry_is_local(entry) &&
            ha_guest_is_active(ha_entry_find_local_guest(entry)))
            ha_entry_shut_down_guest(entry, NULL, NULL);
}

static int compare_numbers(gconstpointer a, gconstpointer b)
{
    return GPOINTER_TO_INT(a) - GPOINTER_TO_INT(b);
}

/* Describes an HA guest. A node that cannot reach the guest's disks is not listed as lacking
 * them if it has a replica. */
static json_t *describe_ha_guest(const HaEntry *entry)
{
    HaGuestDocument shown = *entry->document;
    const PlacementGuest guest = ha_placement_build_guest_input(
        &entry->manager->placer, shown.number, PLACEMENT_FAILOVER);
    g_autoptr(json_t) lacks = shown.lacks = json_copy(shown.lacks);
    const char *node;
    for (guint i = 0;
         i < PLACEMENT_NODES_MAX && *(node = ha_members_name_at(entry->manager->members, i));
         i++)
        if (!guest.gaps[i].disks && !guest.gaps[i].others)
            (void)json_object_del(lacks, node);

    json_t *object = ha_guest_json(&shown);
    if (*wire_get_string(shown.stored, "comment", ""))
        json_object_set(object, "comment", json_object_get(shown.stored, "comment"));
    if (json_object_get(shown.stored, "stated"))
        json_object_set(object, "stated", json_object_get(shown.stored, "stated"));
    return object;
}

json_t *ha_manager_list_guests(const HaManager *manager)
{
    json_t *list = json_array();
    g_autoptr(GList) numbers = g_hash_table_get_keys(manager->entries);
    HaView view;
    ha_view_fill(manager, &view);

    numbers = g_list_sort(numbers, compare_numbers);
    for (GList *node = numbers; node; node = node->next) {
        const HaEntry *entry = g_hash_table_lookup(manager->entries, node->data);
        if (entry->adding)
            continue;

        json_t *object = describe_ha_guest(entry);
        json_object_set_new(object, "id", json_string(entry->document->id));
        HaHealth health = ha_health_assess(entry, &view);
        json_object_set_new(object, "state", json_string(health.state));
        wire_set_string(object, "reason", health.reason);
        g_free(health.reason);
        json_object_del(object, "session");
        json_object_del(object, "arrival");
        json_array_append_new(list, object);
    }
    return list;
}

guint ha_manager_count_guests(const HaManager *manager)
{
    return g_hash_table_size(manager->entries);
}

gboolean ha_manager_was_current(const HaManager *manager)
{
    return manager->was_current;
}

const HaPlacer *ha_manager_get_placer(const HaManager *manager)
{
    return manager ? &manager->placer : NULL;
}

gboolean ha_manager_check_placement_rules(const HaManager *manager, const char *id,
                                          const char *node, PlacementGroupPolicy group_policy,
                                          GError **error)
{
    if (!manager)
        return TRUE;
    return ha_placement_check_rules(&manager->placer, id, node, group_policy, error);
}

void ha_manager_save_rule_repair_error(HaManager *manager, const TaskInfo *info)
{
    if (manager)
        ha_rule_repair_save_error(manager->repair, info);
}
