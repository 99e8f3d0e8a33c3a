/* Nodes that renew their own leases, as agent/ha/alone.c has them do: the survivor of two nodes
 * with a quorum device, and all nodes during a freeze. */
#include "tests/sim/ha_world.h"

#include "backend/ha/faults.h"

#include <string.h>

enum { DEVICE_EVERY = 250, DEVICE_SLOWEST = 12000, SLOWEST_WRITE = 40 /* ms */ };

/* ---- the quorum device, and the store that goes on by its vote ---- */

static gboolean is_on(const HaWorld *world, guint node)
{
    return world->nodes[node].state == MACHINE_ON;
}

static gboolean gets_vote(const HaWorld *world, guint node)
{
    return is_on(world, node) && !(world->device.cut & 1U << node) &&
           world->nodes[node].boot == world->device.boots[node];
}

/* One decision for each split. Who does not get the vote then has lost quorum, and its store
 * waits for the other's. */
static void decide(HaWorld *world)
{
    guint first = (guint)g_bit_nth_lsf(world->members, -1) % LEASE_NODES_MAX;
    guint second = (guint)g_bit_nth_msf(world->members, -1) % LEASE_NODES_MAX;

    if (ha_world_count(world->members) != 2 ||
        (is_on(world, first) && is_on(world, second) && ha_world_hears(world, first, second) &&
         ha_world_hears(world, second, first))) {
        world->device.survivor = LEASE_NODES_MAX;
        world->device.decision = 0;
        world->device.boots[first] = world->nodes[first].boot;
        world->device.boots[second] = world->nodes[second].boot;
    } else if (!world->device.decision) {
        world->device.decision =
            world->now + LEASE_MS(random_below(&world->random, DEVICE_SLOWEST));
    } else if (world->now >= world->device.decision) {
        world->device.decision = G_MAXINT64;
        if (world->device.exists && (gets_vote(world, first) || gets_vote(world, second))) {
            world->device.survivor = gets_vote(world, first) ? first : second;
            ha_world_note(world, "has the device's vote", world->device.survivor, HA_GUESTS);
        }
    }
}

void ha_alone_run_device(HaWorld *world)
{
    decide(world);
    ha_world_add(world, LEASE_MS(DEVICE_EVERY), (Event){.kind = HAPPENS_DEVICE});
}

/* ---- the agent ---- */

void ha_alone_read(HaWorld *world, guint node, gint64 now)
{
    Machine *machine = &world->nodes[node];
    if (world->lagging & 1U << node || (!world->is_calm && random_once_in(&world->random, 4)))
        return;

    machine->pair = world->pair;
    machine->frozen = world->frozen;
    for (guint other = 0; other < world->node_count; other++) {
        if (machine->holds[other].revision == world->holds[other].revision)
            continue;
        machine->holds[other] = world->holds[other];
        machine->hold_ends[other] =
            ha_self_renewed_lease_end_time(now, world->holds[other].span);
    }
}

static void write_note(HaWorld *world, guint node, Note note, gboolean is_pair,
                       LeaseEvent grant)
{
    Machine *machine = &world->nodes[node];
    guint most = !world->is_calm && random_once_in(&world->random, 8) ? 20000 : SLOWEST_WRITE;
    note.revision++;
    machine->is_noting = TRUE;
    machine->grant = grant;
    ha_world_add(world, 1 + random_below(&world->random, (guint)LEASE_MS(most)),
                 (Event){.kind = is_pair ? HAPPENS_PAIR : HAPPENS_HOLD,
                         .node = node,
                         .boot = machine->boot,
                         .note = note});
}

void ha_alone_write(HaWorld *world, Event *event)
{
    Note *note = event->kind == HAPPENS_PAIR ? &world->pair : &world->holds[event->node];
    event->good =
        ha_world_is_quorate(world, event->node) && event->note.revision == note->revision + 1;
    if (event->good) {
        *note = event->note;
        ha_world_note(world,
                      event->kind == HAPPENS_HOLD ? (note->span ? "holds" : "holds no more")
                      : note->sole == event->node ? "is the sole voter"
                                                  : "is not the sole voter",
                      event->node, HA_GUESTS);
    }

    if (!world->is_calm && random_once_in(&world->random, 20))
        event->good = FALSE;
    event->kind = HAPPENS_NOTED;
    ha_world_add(world, random_below(&world->random, (guint)LEASE_MS(SLOWEST_WRITE)), *event);
}

static HaAloneView fill_view(const HaWorld *world, guint node, gint64 now)
{
    const Machine *machine = &world->nodes[node];
    guint sole = machine->pair.sole;
    gboolean is_member = sole < LEASE_NODES_MAX && machine->members & 1U << sole;
    gint64 left = MAX(machine->frozen - world->now, 0);
    return (HaAloneView){.now = now,
                         .keeper = lease_get_ha_status(&machine->lease, now),
                         .is_able = !machine->lacks_watchdog,
                         .sole = !is_member     ? HA_SOLE_NOBODY
                                 : sole == node ? HA_SOLE_OWN
                                                : HA_SOLE_OTHER,
                         .is_listed = machine->pair.version == machine->version,
                         .has_hold = machine->holds[node].span > 0,
                         .is_confirmed = machine->holds[node].until == machine->frozen,
                         .frozen = left / LEASE_S(1) * LEASE_S(1)};
}

void ha_alone_act(HaWorld *world, guint node, gint64 now)
{
    Machine *machine = &world->nodes[node];
    const LeaseEvent none = {.kind = LEASE_TICK};
    if (machine->is_noting || !machine->keeper_runs)
        return;

    if (machine->grant.kind == LEASE_HOLD ||
        (machine->grant.kind == LEASE_SOLE && machine->granted == machine->version))
        ha_node_step(world, node, machine->grant);
    machine->grant = none;

    if (!ha_world_is_quorate(world, node))
        return;

    const HaAloneView view = fill_view(world, node, now);
    Note pair = machine->pair,
         hold = {.revision = machine->holds[node].revision, .until = machine->frozen};
    switch (ha_next_lease_action_for_lone_node(&view, &hold.span)) {
    case HA_ALONE_NOTHING:
        break;
    case HA_ALONE_LIST:
        pair.version = machine->version;
        pair.sole = view.sole == HA_SOLE_NOBODY ? LEASE_NODES_MAX : pair.sole;
        write_note(world, node, pair, TRUE, none);
        break;
    case HA_ALONE_TAKE:
        pair.version = machine->granted = machine->version;
        pair.sole = node;
        write_note(world, node, pair, TRUE, (LeaseEvent){.kind = LEASE_SOLE});
        break;
    case HA_ALONE_GIVE:
        pair.sole = LEASE_NODES_MAX;
        write_note(world, node, pair, TRUE, none);
        break;
    case HA_ALONE_HOLD:
        write_note(world, node, hold, FALSE,
                   (LeaseEvent){.kind = LEASE_HOLD, .until = now + hold.span});
        break;
    case HA_ALONE_SHORTEN:
        machine->grant =
            (LeaseEvent){.kind = LEASE_HOLD, .until = hold.span ? now + hold.span : 0};
        break;
    case HA_ALONE_RELEASE:
        write_note(world, node, hold, FALSE, none);
        break;
    }
}

guint ha_alone_revisions(const Note *holds, const Claim *claim, guint writer)
{
    guint sum = 0; /* they only grow */
    const guint ends[] = {claim->node, claim->to};
    for (guint i = 0; i < G_N_ELEMENTS(ends); i++)
        if (ends[i] < LEASE_NODES_MAX && ends[i] != writer && !ha_has_fault(HA_FAULT_OLD_HOLD))
            sum += holds[ends[i]].revision;
    return sum;
}

/* ---- people ---- */

void ha_alone_freeze(HaWorld *world, gint64 span)
{
    ha_world_note(world, span ? "freezes all" : "thaws all", 0, HA_GUESTS);
    world->frozen = span ? world->now + span : 0;
}

/* ---- what is promised ---- */

void ha_alone_watch(HaWorld *world, guint except)
{
    for (guint guest = 0; guest < HA_GUESTS; guest++) {
        guint node = world->claims[guest].node;
        const Place *place = &world->nodes[node].guests[guest];
        world->watched[guest].node = node != except && place->runs ? node : LEASE_NODES_MAX;
        world->watched[guest].serial = place->serial;
        world->watched[guest].boot = world->nodes[node].boot;
    }
}

gboolean ha_alone_is_undisturbed(HaWorld *world, const char *when)
{
    for (guint guest = 0; guest < HA_GUESTS && !world->failure; guest++) {
        guint node = world->watched[guest].node;
        if (node == LEASE_NODES_MAX)
            continue;

        const Place *place = &world->nodes[node].guests[guest];
        if (!place->runs || place->serial != world->watched[guest].serial ||
            world->nodes[node].boot != world->watched[guest].boot)
            world->failure = g_strdup_printf("guest %u was stopped on node%u when %s", guest,
                                             node + 1, when);
    }
    return !world->failure;
}

static gboolean prove_freeze(HaWorld *world)
{
    gint64 outage = 2 * world->lease;
    ha_alone_freeze(world, outage + LEASE_S(5 + random_below(&world->random, 30)));

    ha_alone_watch(world, LEASE_NODES_MAX);
    ha_world_pass_time(world, LEASE_S(1));

    memset(world->cut, 0xff, sizeof world->cut);
    world->device.cut = G_MAXUINT32;
    ha_world_pass_time(world, outage);

    memset(world->cut, 0, sizeof world->cut);
    world->device.cut = 0;
    ha_world_pass_time(world, LEASE_S(5));

    ha_alone_freeze(world, 0);
    ha_world_pass_time(world, LEASE_S(5));
    return ha_alone_is_undisturbed(world, "the network was down during a freeze");
}

gboolean ha_alone_prove(HaWorld *world)
{
    if (random_once_in(&world->random, 3) && !prove_freeze(world))
        return FALSE;
    if (!world->device.exists)
        return TRUE;

    ha_alone_watch(world, LEASE_NODES_MAX);
    world->device.cut = G_MAXUINT32;
    ha_world_pass_time(world, world->lease + LEASE_S(2));
    world->device.cut = 0;
    return ha_alone_is_undisturbed(world, "the quorum device was lost");
}
