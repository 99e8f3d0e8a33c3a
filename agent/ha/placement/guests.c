/* Gathers a guest's inputs for a placement. */
#include "agent/guest/inventory/guests.h"
#include "agent/ha/placement/placer.h"
#include "agent/replication/document.h"

/* Returns what only the guest's node has, whatever its storages, or NULL. It comes from the
 * store, since the node may fail before the others have been asked what they reach. */
static const char *find_state_of_own_node(const HaPlacer *placer, const LedgerRecord *owner,
                                          const PlacementGuest *guest, const char *node)
{
    if (!owner)
        return NULL;
    if (ha_owners_read_definition(placer->owners, owner).is_restoring &&
        g_strcmp0(node, owner->node) != 0)
        return "the disks of its unfinished live restore";

    const gboolean is_saved = owner->state == GUEST_STATE_SAVED && !guest->runs;
    if (is_saved && guest->purpose == PLACEMENT_FAILOVER)
        return "its saved memory";
    return NULL;
}

static guint32 node_bitmask(const HaPlacer *placer, const char *node)
{
    guint index = ha_members_index(placer->members, node);
    return index < PLACEMENT_NODES_MAX ? 1U << index : 0;
}

/* Excludes the nodes on which the storage has failed too. */
static void exclude_faulty_nodes(const HaPlacer *placer, const char *storage,
                                 PlacementGuest *guest)
{
    const char *node;
    for (guint i = 0;
         i < PLACEMENT_NODES_MAX && *(node = ha_members_name_at(placer->members, i)); i++)
        if (json_object_get(ha_statuses_get_storage_faults(placer->statuses, node), storage)) {
            guest->gaps[i].disks = "a working storage";
            guest->gaps[i].disks_absent = TRUE;
        }
}

PlacementGuest ha_placement_build_guest_input(const HaPlacer *placer, int number,
                                              PlacementPurpose purpose)
{
    const LedgerRecord *owner = ha_owners_find(placer->owners, number);
    const HaManagedGuest managed = ha_owners_find_managed(placer->owners, number);
    const HaGuestDocument *document = managed.document;

    PlacementGuest guest = {
        .name = "", .number = number, .purpose = purpose, .memory = HA_MEMORY_STEP};
    if (owner) {
        guest.name = owner->entry.name;
        guest.memory = ha_owners_read_definition(placer->owners, owner).memory;
        guest.runs = guest_state_is_active(owner->state);
        guest.here = node_bitmask(placer, owner->node);
    }
    if (document) {
        guest.ha = TRUE;
        guest.priority = document->priority;
        guest.runs = document->wanted;
        guest.here = node_bitmask(placer, document->node) | node_bitmask(placer, document->to);
        STRINGS_EACH (name, wire_strings_from_json(document->tried))
            guest.tried |= node_bitmask(placer, name);
    }

    g_autoptr(json_t) replica = replica_document_read(placer->agent->store, number);
    const char *node;
    for (guint i = 0;
         i < PLACEMENT_NODES_MAX && *(node = ha_members_name_at(placer->members, i)); i++) {
        HaGuestProbe look =
            ha_guest_probe(document ? json_object_get(document->lacks, node) : NULL);
        const LedgerRecord *namesake = NULL;
        if (document)
            namesake = ha_owners_find_namesake(placer->owners, number, document->kind,
                                               document->native, node);
        else if (owner)
            namesake = ha_owners_find_namesake(placer->owners, number, owner->entry.kind,
                                               owner->entry.native, node);
        const char *disks = replica_describe_disks_node_lacks(placer->agent, replica, node,
                                                              look.unreached, look.shared);

        PlacementMissing *gap = &guest.gaps[i];
        const char *local = find_state_of_own_node(placer, owner, &guest, node);
        gap->disks = local ? local : disks;
        gap->disks_absent = !local && disks != look.unreached && disks != look.shared;
        gap->others = look.lacks;
        if (purpose != PLACEMENT_MIGRATION)
            gap->loss = replica_expected_age_at_next_run(replica, node);
        if (namesake)
            gap->namesake = namesake->id;
    }

    if (managed.failed_storage)
        exclude_faulty_nodes(placer, managed.failed_storage, &guest);
    return guest;
}

void ha_placement_set_unmet_guest_needs(const HaPlacer *placer, const json_t *answers,
                                        const char *id, PlacementGuest *guest)
{
    const char *node;
    g_autoptr(json_t) replica =
        replica_document_read(placer->agent->store, guest_number_in_id(id));

    for (guint i = 0; !guest->ha && i < PLACEMENT_NODES_MAX &&
                      *(node = ha_members_name_at(placer->members, i));
         i++) {
        const json_t *answer = json_object_get(answers, node);
        HaGuestProbe look = ha_guest_probe(ha_get_guest_prereq_check_result(answer, id));
        const char *disks = replica_describe_disks_node_lacks(placer->agent, replica, node,
                                                              look.unreached, look.shared);

        guest->gaps[i].disks = disks;
        guest->gaps[i].disks_absent = disks != look.unreached && disks != look.shared;
        if (look.lacks)
            guest->gaps[i].others = look.lacks;
        guest->gaps[i].unknown = json_object_size(answer) == 0;
    }
}
