/* HA and recoveries, and the promises about what they leave behind. */
#include "tests/sim/guests_world.h"

static gboolean once_in(Node *node, guint times)
{
    return random_once_in(&node->world->random, times);
}

static Stored *get_record(const Node *node, int place)
{
    World *world = node->world;
    const int guest = node->machines[place].guest;
    Stored *stored = &world->records[world->guests[guest].number];
    return guest && stored->tag == guest ? stored : NULL;
}

static gboolean is_at(const Stored *stored, int place)
{
    return stored->claim && g_str_equal(stored->claim->entry.native, world_natives[place]);
}

/* ---- HA ---- */

gboolean node_has_stale_copy(const Node *node, int place)
{
    const Stored *stored = get_record(node, place);
    return stored && stored->ha && stored->ha != node && stored->ha_to != node;
}

static Stored *find_ha_guest(World *world, int place, const Node *from)
{
    for (Stored *stored = world->records; stored < world->records + NUMBERS_MAX; stored++)
        if (stored->ha && is_at(stored, place) && (!from || stored->from == from->index))
            return stored;
    return NULL;
}

gboolean node_keeps_place_for_ha(const Node *node, int place)
{
    const Stored *stored = get_record(node, place);
    return node->held[place] || (stored && stored->ha);
}

void node_write_guest_list(Node *node)
{
    if (!node->is_current)
        return;

    for (int place = 0; place < PATHS; place++) {
        const GPtrArray *records =
            guest_ledger_list_records(node->ledger, world_natives[place]);
        node->held[place] = 0;
        for (guint i = 0; records && i < records->len; i++) {
            const GuestEntry *guest = &((const LedgerRecord *)records->pdata[i])->entry;
            if (!node->copy[guest->number].ha || guest_ledger_has_namesake(node->ledger, guest))
                continue;
            if (guest_ledger_holds(node->ledger, guest))
                node->held[place] = guest->number;
        }
    }
}

static void protect(Node *node, int place)
{
    World *world = node->world;
    Stored *stored = get_record(node, place);
    if (!stored || stored->ha || !node_is_settled(node, place))
        return;
    if (world->is_copied[node->machines[place].uuid] && node->machines[place].uuid)
        return;
    if (place >= PATHS && find_ha_guest(world, place, NULL))
        return;

    /* ha.add refuses an original. */
    if (guest_ledger_find_original(node->ledger, world_natives[place]))
        return;

    world_trace(node, "puts %d under HA", stored->number);
    stored->ha = node;
    world_log(world, stored);
    node_catch_up(node);
}

/* The keeper has stopped the guest on the lost node, whose agent may be running. */
static void fail_over(Node *node, Node *lost, int place)
{
    World *world = node->world;
    Stored *stored = get_record(lost, place);
    if (!stored || stored->ha != lost || stored->ha_to || lost->task.type)
        return;
    if (lost->ledger && !lost->is_cut_off)
        return;

    const gboolean returns = node->machines[place].guest == stored->tag;
    if (guest_ledger_find_claim(node->ledger, world_natives[place]) || node->removing[place])
        return;
    if (!returns && !node_has_room(node, place))
        return;

    world_trace(node, "is given %d of node%d", stored->number, lost->index);
    lost->machines[place].runs = 0;
    stored->ha = node;
    stored->from = lost->index;
    stored->node = node->index;
    stored->revision = world->log->len + 1;
    world_log(world, stored);
    node_catch_up(node);

    node->task = (Task){.type = TASK_RECEIVE,
                        .guest = stored->tag,
                        .number = stored->number,
                        .place = place,
                        .has_acted = TRUE};
    if (!returns)
        node->machines[place] = world_give_new_files(world, lost->machines[place]);
}

/* Somebody puts the definition back on the node that the guest was taken from. */
static void put_back(Node *node, int place)
{
    const Stored *stored = find_ha_guest(node->world, place, node);
    if (!stored || stored->ha_to || stored->ha->task.type || stored->ha == node)
        return;
    if (!node_has_room(node, place) || (place < PATHS && !stored->uuid))
        return;
    if (guest_ledger_find_claim(node->ledger, world_natives[place]))
        return;

    world_trace(node, "somebody defines %d again", stored->number);
    node->machines[place] = world_give_new_files(node->world, stored->ha->machines[place]);
    node_report(node, place);
    node_survey(node);
}

void world_begin_ha_migration(Node *source, Node *target, int number)
{
    Stored *stored = &source->world->records[number];
    if (!stored->ha)
        return;

    stored->ha_to = target;
    world_log(source->world, stored);
    node_catch_up(source);
    node_catch_up(target);
    target->flushed = target->applied;
}

/* The target's task may fail although the guest has arrived. */
void world_end_ha_migration(Node *target, int number, gboolean has_arrived)
{
    Stored *stored = &target->world->records[number];
    if (!stored->ha)
        return;

    stored->ha_to = NULL;
    if (has_arrived)
        stored->ha = target;
    world_log(target->world, stored);
    if (!has_arrived || once_in(target, 2))
        return;

    world_trace(target, "loses the task of %d", number);
    target->task = (Task){0};
    if (target->ledger && guest_ledger_release(target->ledger, number))
        node_reconcile(target);
}

static gboolean is_listed_as_departed_ha_guest(const Node *node, int place)
{
    const int number = node->listed[place];
    return node->copy[number].ha && !guest_ledger_get_claim(node->ledger, number);
}

gboolean node_stop_stray(Node *node, int place)
{
    if (!node->is_current || !node->machines[place].runs)
        return FALSE;
    if (!node_has_stale_copy(node, place) && !is_listed_as_departed_ha_guest(node, place))
        return FALSE;

    node->machines[place].runs = 0;
    return TRUE;
}

/* ---- recoveries ---- */

void world_mark_takeover(Node *lost, int place, int number)
{
    Stored *stored = &lost->world->records[number];
    const int uuid = lost->machines[place].uuid;
    const gboolean has_own_data = (place < PATHS && !uuid) || once_in(lost, 3);

    world_trace(lost, "keeps an original of %d%s", number, has_own_data ? ", with data" : "");
    stored->left[lost->index] =
        (Mark){.native = world_natives[place], .uuid = uuid, .has_own_data = has_own_data};
    world_log(lost->world, stored);
}

/* The guest at this place passes for the restored backup of the lost node's. */
static void mark_restore(Node *node, Node *lost, int place)
{
    Stored *original = get_record(lost, place);
    const Stored *successor = get_record(node, place);
    if (lost->ledger || !original || !successor || original == successor)
        return;
    if (original->ha || original->successor)
        return;

    world_trace(node, "has restored %d as %d", original->number, successor->number);
    original->successor = successor->number;
    original->successor_tag = successor->tag;
    world_log(node->world, original);
}

void node_begin_failover(Node *node, Node *other, int place)
{
    if (!node->is_current)
        return;

    fail_over(node, other, place);
    if (node->task.type)
        return;

    mark_restore(node, other, place);
    put_back(node, place);
    if (once_in(node, 6))
        protect(node, place);
}

/* ---- the actions ---- */

static const Mark *find_mark(const Node *node, const Stored *successor, int place)
{
    const Mark *mark = &successor->left[node->index];
    return mark->native == world_natives[place] ? mark : NULL;
}

/* To any node, a VM with the UUID of another node's guest is a copy of it. */
static gboolean is_only_a_definition(const Node *node, int place, const Stored *successor)
{
    const Machine *machine = &node->machines[place];
    if (node_has_stale_copy(node, place))
        return TRUE;
    if (machine->guest == successor->tag)
        return FALSE;

    const int left_by = node->world->guests[machine->guest].left_by;
    if (successor->ha && (place >= PATHS || left_by == successor->number))
        return TRUE;

    const Mark *mark = find_mark(node, successor, place);
    return mark && !mark->has_own_data && mark->uuid == machine->uuid;
}

void node_begin_removal(Node *node, int place, int successor)
{
    const World *world = node->world;
    node->removing[place] = TRUE;
    if (node->reported[place].runs)
        world_fail(node, place, "is removed while it runs");

    /* Nobody can act on what a driver or the store has yet to tell. */
    if (!node_is_reported(node, place) || (node->is_current && node->applied < world->log->len))
        return;
    if (!is_only_a_definition(node, place, &world->records[successor]))
        world_fail(node, place, NEEDED);
}

gboolean node_advance_removal(Node *node, int place)
{
    if (!node->removing[place])
        return FALSE;

    node->removing[place] = FALSE;
    const LedgerReport *seen = g_hash_table_lookup(node->ledger->reports, world_natives[place]);
    if (!seen || !seen->removed_for)
        return TRUE;

    const gboolean has_task = node->task.type && node->task.place == place;
    if (!node_is_reported(node, place) || has_task || once_in(node, 6)) {
        world_trace(node, "cannot remove %s", seen->native);
        guest_ledger_fail_removal(node->ledger, seen->native);
        node_reconcile(node);
        return TRUE;
    }

    world_trace(node, "removes %s", seen->native);
    if (seen->number != seen->removed_for && !node_has_stale_copy(node, place))
        node->removed[place] = node->machines[place].guest;
    node->machines[place] = (Machine){0};
    node_report(node, place);
    return TRUE;
}

void node_rename_original(Node *node, int place, int number)
{
    if (!node->copy[number].successor)
        world_fail(node, place, "is renamed, but has no successor");
    if (node_is_reported(node, place))
        node->machines[place].is_renamed = TRUE;
}

gboolean node_advance_unmarking(Node *node)
{
    if (!node->unmarking)
        return FALSE;

    Stored *stored = &node->world->records[node->unmarking];
    const gboolean is_unchanged = stored->change == node->unmarking_change;
    node->unmarking = 0;
    if (is_unchanged && !node->is_cut_off) {
        stored->left[node->index] = (Mark){0};
        world_log(node->world, stored);
        node_catch_up(node);
    }
    node_reconcile(node);
    return TRUE;
}

/* ---- at rest ---- */

static void check_takeover(const Node *node, int place, const Stored *successor)
{
    const Mark *mark = find_mark(node, successor, place);
    if (!mark)
        return;

    const Machine *machine = &node->machines[place];
    if (!machine->guest || machine->guest == successor->tag) {
        world_fail(node, place, MARKED);
        return;
    }

    const LedgerReport *seen = g_hash_table_lookup(node->ledger->reports, mark->native);
    if (machine->runs || seen->is_tried || mark->has_own_data || mark->uuid != machine->uuid)
        return;
    if (guest_ledger_find_original(node->ledger, mark->native)->successor == successor->number)
        world_fail(node, place, STAYS);
}

static void check_restore(const Node *node, int place)
{
    const Stored *original = get_record(node, place);
    const Machine *machine = &node->machines[place];
    if (!original || !original->successor || machine->runs || machine->is_renamed)
        return;

    const Stored *successor = &node->world->records[original->successor];
    const LedgerReport *seen = g_hash_table_lookup(node->ledger->reports, world_natives[place]);
    if (successor->tag != original->successor_tag || seen->is_tried)
        return;
    if (g_str_equal(successor->claim->entry.name, seen->name))
        world_fail(node, place, "keeps the name of its successor");
}

void node_check_failovers(const Node *node, int place)
{
    const World *world = node->world;
    if (node_has_stale_copy(node, place))
        world_fail(node, place, STAYS);
    check_restore(node, place);

    for (const Stored *stored = world->records; stored < world->records + NUMBERS_MAX;
         stored++) {
        check_takeover(node, place, stored);
        if (stored->tag && stored->tag == node->removed[place])
            world_fail(node, place, "is removed, but its own number stays");
        if (stored->ha == node && is_at(stored, place) && stored->node != node->index)
            world_fail(node, place, UNTAKEN);
    }
}
