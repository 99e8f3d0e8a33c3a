/* Time, network, store, and what goes wrong around the machines. */
#include "tests/sim/ha_world.h"

#include <stdio.h>
#include <string.h>

enum { FAULT_KINDS = 25 };

guint ha_world_count(guint32 nodes)
{
    return (guint)__builtin_popcount(nodes);
}

void ha_world_note(const HaWorld *world, const char *what, guint node, guint guest)
{
    if (!world->is_traced)
        return;
    printf("%10.4f node%u %s", (double)world->now / 1e6, node + 1, what);
    printf(guest < HA_GUESTS ? " guest %u\n" : "\n", guest);
}

/* ---- events in their order: a heap ---- */

static gboolean is_before(const Event *a, const Event *b)
{
    return a->at != b->at ? a->at < b->at : a->order < b->order;
}

void ha_world_add(HaWorld *world, gint64 delay, Event event)
{
    event.at = world->now + delay;
    event.order = world->order++;
    g_array_append_val(world->heap, event);

    Event *events = (Event *)(void *)world->heap->data;
    guint at = world->heap->len - 1;
    for (; at > 0 && is_before(&event, &events[(at - 1) / 2]); at = (at - 1) / 2)
        events[at] = events[(at - 1) / 2];
    events[at] = event;
}

static Event take_first(HaWorld *world)
{
    Event *events = (Event *)(void *)world->heap->data;
    Event first = events[0], last = events[world->heap->len - 1];
    guint count = world->heap->len - 1, at = 0;
    g_array_set_size(world->heap, count);

    for (guint child = 1; child < count; child = 2 * at + 1) {
        if (child + 1 < count && is_before(&events[child + 1], &events[child]))
            child++;
        if (!is_before(&events[child], &last))
            break;
        events[at] = events[child];
        at = child;
    }

    if (count > 0)
        events[at] = last;
    return first;
}

/* ---- the network and the store ---- */

gboolean ha_world_hears(const HaWorld *world, guint node, guint from)
{
    return node == from || !(world->cut[from] & 1U << node);
}

gboolean ha_world_is_quorate(const HaWorld *world, guint node)
{
    guint count = 0;
    if (node == world->device.survivor)
        return TRUE;

    for (guint other = 0; other < world->node_count; other++)
        if (world->members & 1U << other && world->nodes[other].state == MACHINE_ON &&
            ha_world_hears(world, node, other) && ha_world_hears(world, other, node))
            count++;
    return world->members & 1U << node && count > ha_world_count(world->members) / 2;
}

static gboolean is_accepted(const HaWorld *world, const Event *event, const Claim *stored)
{
    if (!ha_world_is_quorate(world, event->node))
        return FALSE;
    if (event->claim.revision != stored->revision + 1)
        return FALSE;
    if (!event->asked && event->holds != ha_alone_revisions(world->holds, stored, event->node))
        return FALSE;

    return world->members & 1U << event->claim.node &&
           (event->claim.to == LEASE_NODES_MAX || world->members & 1U << event->claim.to);
}

/* On the disks of a majority, or not; and who wrote hears of it, or not. */
static void write_store(HaWorld *world, Event *event)
{
    Claim *claim = &world->claims[event->guest];
    event->good = is_accepted(world, event, claim);
    if (event->good)
        *claim = event->claim;
    if (event->good && claim->node != event->node)
        ha_world_note(world, "gives away", event->node, event->guest);
    if (event->good && claim->to < LEASE_NODES_MAX)
        ha_world_note(world, "moves", event->node, event->guest);

    if (!world->is_calm && random_once_in(&world->random, 20))
        event->good = FALSE;
    event->kind = HAPPENS_WRITTEN;
    ha_world_add(world, random_below(&world->random, (guint)LEASE_MS(40)), *event);
}

void ha_world_begin_process(HaWorld *world, guint node, guint guest)
{
    ha_world_note(world, "starts", node, guest);

    for (guint other = 0; other < world->node_count; other++) {
        const Place *place = &world->nodes[other].guests[guest];
        if (other == node || !(place->runs || place->dirty) || world->failure)
            continue;

        world->is_wrong = TRUE;
        world->failure = g_strdup_printf("guest %u %s on node%u and runs on node%u", guest,
                                         place->runs ? "runs" : "has writes in the cache",
                                         other + 1, node + 1);
    }
}

/* ---- what goes wrong ---- */

static void cut_some(HaWorld *world)
{
    guint node = random_below(&world->random, world->node_count);
    guint other_node = random_below(&world->random, world->node_count);
    guint32 side = (guint32)random_next(&world->random);

    switch (random_below(&world->random, 8)) {
    case 0: /* one is not heard */
        world->cut[node] = G_MAXUINT32;
        break;
    case 1: /* one hears nobody */
        for (guint other = 0; other < world->node_count; other++)
            world->cut[other] |= 1U << node;
        break;
    case 2: /* both */
        world->cut[node] = G_MAXUINT32;
        for (guint other = 0; other < world->node_count; other++)
            world->cut[other] |= 1U << node;
        break;
    case 3: /* two sides */
        for (guint other = 0; other < world->node_count; other++)
            world->cut[other] = side & 1U << other ? ~side : side;
        break;
    default: /* two do not hear each other, or do again */
        world->cut[node] ^= 1U << other_node;
        world->cut[other_node] ^= 1U << node;
    }
}

static void freeze(HaWorld *world, guint node)
{
    if (world->nodes[node].state != MACHINE_ON)
        return;
    ha_world_note(world, "is frozen", node, HA_GUESTS);
    world->nodes[node].state = MACHINE_FROZEN;
    ha_world_add(world, 1 + random_below(&world->random, (guint)LEASE_S(20)),
                 (Event){.kind = HAPPENS_THAW, .node = node, .boot = world->nodes[node].boot});
}

static void stop_keeper(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    if (!machine->keeper_runs)
        return;

    ha_world_note(world, "has no keeper", node, HA_GUESTS);
    machine->keeper_runs = FALSE;

    guint most = random_once_in(&world->random, 3) ? (guint)LEASE_S(12) : (guint)LEASE_S(1);
    ha_world_add(world, 1 + random_below(&world->random, most),
                 (Event){.kind = HAPPENS_REVIVE,
                         .node = node,
                         .boot = machine->boot,
                         .good = random_once_in(&world->random, 2)});
}

/* A person starts or stops a guest; one that is stopped may be moved. */
static void ask_for_guest(HaWorld *world)
{
    guint guest = random_below(&world->random, HA_GUESTS);
    guint node = random_below(&world->random, world->node_count);
    Claim claim = world->claims[guest];
    Place *place = &world->nodes[claim.node].guests[guest];

    const gboolean can_move =
        claim.to == LEASE_NODES_MAX && place->runs && !place->busy && !place->moving;
    const gboolean is_other_member = node != claim.node && world->members & 1U << node;
    const gboolean moves = can_move && is_other_member && random_once_in(&world->random, 2);
    if (moves) {
        claim.arrival = 0;
        claim.to = node;
        node = claim.node;
    }

    if (world->nodes[node].state != MACHINE_ON || !ha_world_is_quorate(world, node))
        return;

    place->moving = place->moving || moves;
    claim.revision++;
    claim.wanted = moves || !claim.wanted || random_once_in(&world->random, 2);
    ha_world_add(world, LEASE_MS(5),
                 (Event){.kind = HAPPENS_WRITE,
                         .node = node,
                         .boot = world->nodes[node].boot,
                         .guest = guest,
                         .asked = TRUE,
                         .claim = claim});
}

static gboolean has_guests(const HaWorld *world, guint node)
{
    for (guint guest = 0; guest < HA_GUESTS; guest++)
        if (world->claims[guest].node == node || world->claims[guest].to == node ||
            world->nodes[node].guests[guest].runs)
            return TRUE;
    return FALSE;
}

/* One node joins or leaves, once a majority has the list of the last change. A quorum device
 * is added or removed in the same way, and nobody joins while there is one. */
static void change_members(HaWorld *world)
{
    guint node = random_below(&world->random, world->node_count), known = 0;
    guint32 members = world->members ^ 1U << node;
    for (guint other = 0; other < world->node_count; other++)
        if (world->members & 1U << other && world->nodes[other].state == MACHINE_ON &&
            world->nodes[other].version == world->version)
            known++;
    if (known <= ha_world_count(world->members) / 2)
        return;

    if (ha_world_count(world->members) == 2 &&
        (world->device.exists || random_once_in(&world->random, 2))) {
        if (world->device.exists && !random_once_in(&world->random, 8))
            return;

        ha_world_note(world, "adds or removes the quorum device", node, HA_GUESTS);
        world->device.exists = !world->device.exists;
        world->version++;
        return;
    }

    if (ha_world_count(members) < world->fewest || has_guests(world, node) ||
        world->nodes[node].state != MACHINE_ON)
        return;

    ha_world_note(world, "joins or leaves", node, HA_GUESTS);
    world->members = members;
    world->device.exists = ha_world_count(members) == 2;
    world->version++;
}

static void hang_agents(HaWorld *world)
{
    guint32 some = (guint32)random_next(&world->random);
    for (guint node = 0; node < world->node_count; node++)
        world->nodes[node].agent_hangs = (some & 3U << node) == 3U << node;
}

/* The power fails for a moment in all of the room but one machine, and its switch stays off. */
static void lose_others(HaWorld *world, guint node)
{
    for (guint other = 0; other < world->node_count; other++) {
        world->cut[other] = other == node ? G_MAXUINT32 : 1U << node;
        if (other == node)
            continue;
        ha_node_lose_power(world, other);
        ha_world_add(
            world, LEASE_S(1),
            (Event){.kind = HAPPENS_POWER, .node = other, .boot = world->nodes[other].boot});
    }
}

/* Somebody freezes and thaws, and gets a firewall wrong in between. */
static void work_on_network(HaWorld *world, guint node)
{
    switch (random_below(&world->random, 8)) {
    case 0:
    case 1:
        ha_alone_freeze(world, LEASE_S(random_below(&world->random, 30)));
        break;
    case 2:
        ha_alone_freeze(world, 0);
        break;
    case 3:
        world->lagging = random_once_in(&world->random, 2) ? 0 : 1U << node;
        break;
    case 4:
        world->walled = 0;
        break;
    default:
        world->walled = world->walled ? world->walled : 1U << node;
    }
}

static void go_wrong(HaWorld *world)
{
    guint node = random_below(&world->random, world->node_count);
    guint kind = random_once_in(&world->random, 2) ? world->favourite
                                                   : random_below(&world->random, FAULT_KINDS);

    switch (kind) {
    case 0:
    case 1:
    case 2:
    case 3:
        cut_some(world);
        break;
    case 4:
        memset(world->cut, 0, sizeof world->cut);
        break;
    case 5:
        freeze(world, node);
        break;
    case 6:
        ha_node_lose_power(world, node);
        break;
    case 7:
    case 8:
        stop_keeper(world, node);
        break;
    case 9:
        hang_agents(world);
        break;
    case 10:
        world->lossy = random_below(&world->random, 4) * 3;
        world->is_slow = random_once_in(&world->random, 2);
        break;
    case 11:
    case 12:
    case 13:
        change_members(world);
        break;
    case 14:
    case 15:
        ha_away_begin(world, node, kind == 14 ? HA_RETURNS : HA_LEAVES);
        break;
    case 16:
    case 17:
        world->setting = LEASE_S(
            random_once_in(&world->random, 2) ? 5 : 5 + random_below(&world->random, 20));
        break;
    case 18:
        lose_others(world, node);
        break;
    case 19:
    case 20:
    case 22:
        work_on_network(world, node);
        break;
    case 21:
        world->device.cut =
            random_once_in(&world->random, 2) ? 0 : (guint32)random_next(&world->random);
        break;
    default:
        for (guint i = 0; i < HA_GUESTS; i++)
            ask_for_guest(world);
    }
}

/* ---- events ---- */

static void thaw(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    if (machine->state != MACHINE_FROZEN)
        return;
    ha_world_note(world, "wakes up", node, HA_GUESTS);
    machine->state = MACHINE_ON;
}

static void revive(HaWorld *world, const Event *event)
{
    Machine *machine = &world->nodes[event->node];
    if (machine->keeper_runs)
        return;

    ha_world_note(world, event->good ? "has its keeper again" : "has a new keeper", event->node,
                  HA_GUESTS);
    if (!event->good) {
        ha_node_start_keeper(world, event->node);
        return;
    }

    machine->keeper_runs = TRUE;
    machine->due = 0;
    ha_world_add(world, 0,
                 (Event){.kind = HAPPENS_KEEPER, .node = event->node, .boot = machine->boot});
}

static void handle(HaWorld *world, Event *event)
{
    Machine *machine = &world->nodes[event->node];
    if (event->kind == HAPPENS_FAULT) {
        if (!world->is_calm)
            go_wrong(world);
        ha_world_add(world, random_below(&world->random, (guint)LEASE_S(4)),
                     (Event){.kind = HAPPENS_FAULT, .boot = event->boot});
        return;
    }
    if (event->kind == HAPPENS_DEVICE) {
        ha_alone_run_device(world);
        return;
    }

    /* These may reach the store after their node has lost its power. */
    if (event->kind == HAPPENS_PAIR || event->kind == HAPPENS_HOLD) {
        ha_alone_write(world, event);
        return;
    }

    if (event->boot != machine->boot)
        return;

    if (event->kind == HAPPENS_WATCHDOG) {
        if (machine->is_armed && world->now >= machine->deadline)
            ha_node_lose_power(world, event->node);
    } else if (event->kind == HAPPENS_POWER) {
        if (machine->state != MACHINE_OFF)
            return;
        ha_world_note(world, "boots", event->node, HA_GUESTS);
        ha_node_boot(world, event->node);
    } else if (event->kind == HAPPENS_THAW) {
        thaw(world, event->node);
    } else if (event->kind == HAPPENS_WRITE) {
        write_store(world, event);
    } else if (machine->state == MACHINE_FROZEN && event->kind != HAPPENS_MESSAGE) {
        /* A frozen machine goes on where it was. */
        ha_world_add(world, LEASE_MS(100), *event);
    } else if (event->kind == HAPPENS_REVIVE) {
        revive(world, event);
    } else if (machine->state == MACHINE_ON) {
        ha_node_handle(world, event);
    }
}

static void pass(HaWorld *world)
{
    Event event = take_first(world);
    world->now = event.at;
    world->events++;
    handle(world, &event);
}

/* ---- a run ---- */

/* Two nodes can bear a loss only with a quorum device, and if both can take guests. */
static void heal_pair(HaWorld *world)
{
    world->version += world->device.exists ? 0 : 1;
    world->device.exists = TRUE;
    world->device.cut = 0;
    world->lease = MAX(world->lease, HA_PAIR_LEASE);

    for (guint node = 0; node < world->node_count; node++) {
        Machine *machine = &world->nodes[node];
        machine->lacks_watchdog = machine->lease.is_pinned = FALSE;
    }
}

static void heal(HaWorld *world)
{
    world->is_calm = TRUE;
    world->is_slow = FALSE;
    world->lossy = 0;
    world->lease = MAX(world->setting, world->usual);
    world->frozen = 0;
    world->walled = world->lagging = 0;

    if (ha_world_count(world->members) == 2)
        heal_pair(world);

    memset(world->cut, 0, sizeof world->cut);
    for (guint node = 0; node < world->node_count; node++) {
        world->nodes[node].agent_hangs = FALSE;
        for (guint guest = 0; guest < HA_GUESTS; guest++)
            world->nodes[node].guests[guest].stuck = FALSE;
    }
}

static gboolean takes_stopped(const HaWorld *world, guint lost)
{
    for (guint node = 0; node < world->node_count; node++)
        if (node != lost && world->members & 1U << node && !world->nodes[node].lacks_watchdog)
            return TRUE;
    return FALSE;
}

/* One that is wanted and runs nowhere that matters, or is stopped and left on the lost node;
 * HA_GUESTS: there is none. */
static guint find_missing(const HaWorld *world, guint lost)
{
    for (guint guest = 0; guest < HA_GUESTS; guest++) {
        const Claim *claim = &world->claims[guest];
        gboolean runs = !claim->wanted && (claim->node != lost || !takes_stopped(world, lost));
        for (guint node = 0; node < world->node_count; node++)
            runs = runs || (node != lost && world->nodes[node].guests[guest].runs);
        if (!runs)
            return guest;
    }
    return HA_GUESTS;
}

gboolean ha_world_wait_for_guests(HaWorld *world, guint lost, gint64 span, const char *when)
{
    gint64 end = world->now + span;
    guint missing;
    while ((missing = find_missing(world, lost)) < HA_GUESTS && world->now < end &&
           !world->failure)
        pass(world);

    if (missing < HA_GUESTS && !world->failure)
        world->failure = g_strdup_printf("guest %u does not run %.1f s after %s", missing,
                                         (double)span / 1e6, when);
    return !world->failure;
}

void ha_world_pass_time(HaWorld *world, gint64 span)
{
    gint64 end = world->now + span;
    while (world->now < end && !world->failure)
        pass(world);
}

static gboolean lose_one(HaWorld *world)
{
    guint node = random_below(&world->random, world->node_count);
    gint64 began = world->now;
    gboolean is_cut = random_once_in(&world->random, 2);
    if (!(world->members & 1U << node))
        return TRUE;

    ha_world_note(world, is_cut ? "is cut off, alone" : "dies, alone", node, HA_GUESTS);
    ha_alone_watch(world, node);
    if (is_cut) {
        world->device.cut = 1U << node;
        for (guint other = 0; other < world->node_count; other++)
            world->cut[other] |= 1U << node;
        world->cut[node] = G_MAXUINT32;
    } else {
        ha_node_lose_power(world, node);
        world->nodes[node].boot++; /* it stays off */
    }

    if (!ha_world_wait_for_guests(world, node, world->lease + HA_WORLD_BOUND,
                                  is_cut ? "one node was cut off" : "one node died"))
        return FALSE;

    world->worst = MAX(world->worst, world->now - began);
    if (world->device.exists)
        ha_world_pass_time(world, world->lease);
    return ha_alone_is_undisturbed(world, "another node was lost");
}

gboolean ha_world_run(HaWorld *world, guint events)
{
    while (world->events < events && !world->failure)
        pass(world);
    if (world->failure)
        return FALSE;

    heal(world);
    /* Machines boot, old leases and what follows a start run out. */
    ha_world_pass_time(world, LEASE_S(60));
    if (!ha_world_wait_for_guests(world, LEASE_NODES_MAX, 2 * world->lease + LEASE_S(20),
                                  "everything works again"))
        return FALSE;

    ha_world_pass_time(world, world->lease + LEASE_S(10));
    return !world->failure && ha_away_prove(world) && ha_alone_prove(world) && lose_one(world);
}

HaWorld *ha_world_new(guint64 seed, guint nodes, gboolean is_traced)
{
    HaWorld *world = g_new0(HaWorld, 1);
    world->seed = seed;
    world->is_traced = is_traced;
    random_seed(&world->random, seed);
    world->heap = g_array_new(FALSE, FALSE, sizeof(Event));
    world->now = LEASE_S(100);

    world->node_count = nodes > 3 ? 3 + random_below(&world->random, nodes - 2) : nodes;
    world->fewest =
        world->node_count <= 3 && (nodes <= 3 || random_once_in(&world->random, 2)) ? 2 : 3;
    world->device.survivor = world->pair.sole = LEASE_NODES_MAX;

    world->lease = LEASE_SHORTEST + random_below(&world->random, 6) * LEASE_S(1);
    world->usual = world->setting = world->lease;
    world->nodes[0].lacks_watchdog = random_once_in(&world->random, 6);
    guint homes = 1 + random_below(&world->random, world->node_count); /* of guests, at first */

    world->members = world->node_count == 32 ? G_MAXUINT32 : (1U << world->node_count) - 1;
    if (world->fewest == 2 && world->node_count == 3 && random_once_in(&world->random, 3)) {
        world->members = 3;
        homes = MIN(homes, 2);
    }
    world->device.exists = world->members == 3;
    world->version = 2;

    for (guint guest = 0; guest < HA_GUESTS; guest++)
        world->claims[guest] = (Claim){.revision = 1,
                                       .node = random_below(&world->random, homes),
                                       .wanted = TRUE,
                                       .to = LEASE_NODES_MAX};

    for (guint node = 0; node < world->node_count; node++) {
        Machine *machine = &world->nodes[node];
        /* Clocks are wrong by up to one second in a thousand. */
        machine->rate = 1 + ((double)random_below(&world->random, 2001) - 1000) / 1e6;
        machine->stored = world->usual;
        /* One that is outside was a member once. */
        machine->members = world->members | 1U << node;
        machine->version = world->members & 1U << node ? 2 : 1;
        machine->is_pair = machine->members == 3;
        machine->pair = world->pair;
        for (guint guest = 0; guest < HA_GUESTS; guest++)
            machine->guests[guest].claim.node = machine->guests[guest].claim.to =
                LEASE_NODES_MAX;
        ha_node_boot(world, node);
    }

    world->favourite = random_below(&world->random, FAULT_KINDS);
    ha_world_add(world, LEASE_S(20), (Event){.kind = HAPPENS_FAULT});
    if (world->fewest == 2)
        ha_alone_run_device(world);
    return world;
}

void ha_world_free(HaWorld *world)
{
    g_array_unref(world->heap);
    g_free(world->failure);
    g_free(world);
}
