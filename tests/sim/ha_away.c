/* Machines that restart or are shut down on purpose, and say so. */
#include "tests/sim/ha_world.h"

#include <string.h>

enum { SLOWEST_SHUTDOWN = 8 /* s */, PATIENCE = 30 /* s, for guests to leave */ };

void ha_away_begin(HaWorld *world, guint node, HaShutdownState away)
{
    Machine *machine = &world->nodes[node];
    if (machine->state != MACHINE_ON || machine->goes_down || !(world->members & 1U << node))
        return;
    ha_world_note(world, away == HA_RETURNS ? "restarts" : "shuts down", node, HA_GUESTS);
    machine->goes_down = TRUE;
    ha_world_add(
        world, LEASE_MS(5),
        (Event){.kind = HAPPENS_SAY, .node = node, .boot = machine->boot, .away = away});
}

/* The machine shuts down its guests, whether anybody has heard of it or not. */
static void shut_down_guests(HaWorld *world, guint node)
{
    const Machine *machine = &world->nodes[node];
    for (guint guest = 0; guest < HA_GUESTS; guest++)
        if (machine->guests[guest].runs && !machine->guests[guest].stuck)
            ha_world_add(world, random_below(&world->random, (guint)LEASE_S(2)),
                         (Event){.kind = HAPPENS_DEATH,
                                 .node = node,
                                 .boot = machine->boot,
                                 .guest = guest,
                                 .serial = machine->guests[guest].serial});
}

/* No guest that is to run is this node's any more. */
static gboolean has_left(const HaWorld *world, guint node)
{
    for (guint guest = 0; guest < HA_GUESTS; guest++)
        if (world->claims[guest].wanted && world->claims[guest].node == node)
            return FALSE;
    return TRUE;
}

void ha_away_handle(HaWorld *world, const Event *event)
{
    Machine *machine = &world->nodes[event->node];
    if (event->kind == HAPPENS_DOWN && machine->away[event->node] == HA_LEAVES &&
        !has_left(world, event->node) && event->serial < PATIENCE) {
        Event again = *event;
        again.serial++;
        ha_world_add(world, LEASE_S(1), again);
        return;
    }

    if (event->kind == HAPPENS_DOWN) {
        /* Somebody may have thought better of it. */
        if (!world->is_calm && random_once_in(&world->random, 8))
            machine->goes_down = FALSE;
        else
            ha_node_lose_power(world, event->node);
        return;
    }

    if (ha_world_is_quorate(world, event->node))
        world->away[event->node] = machine->away[event->node] = event->away;
    shut_down_guests(world, event->node);
    ha_world_add(world,
                 LEASE_S(2) + random_below(&world->random, (guint)LEASE_S(SLOWEST_SHUTDOWN)),
                 (Event){.kind = HAPPENS_DOWN, .node = event->node, .boot = event->boot});
}

/* Or it has not read yet whose they are. */
static gboolean waits_for_lease(const Machine *machine, guint node)
{
    for (guint guest = 0; guest < HA_GUESTS; guest++) {
        const Place *place = &machine->guests[guest];
        if (place->claim.node == LEASE_NODES_MAX)
            return TRUE;
        if (place->claim.node == node &&
            (machine->lease.phase != LEASE_HELD || place->session != machine->lease.session))
            return TRUE;
    }
    return FALSE;
}

/* A machine that is back says so as soon as its guests are under its new lease. */
void ha_away_read(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    if (world->is_calm || !random_once_in(&world->random, 4))
        memcpy(machine->away, world->away, sizeof machine->away);
    if (machine->away[node] != HA_STAYS && !machine->goes_down &&
        !waits_for_lease(machine, node))
        world->away[node] = machine->away[node] = HA_STAYS;
}

/* ---- what is promised ---- */

gboolean ha_away_prove(HaWorld *world)
{
    HaShutdownState away = random_once_in(&world->random, 2) ? HA_RETURNS : HA_LEAVES;
    guint node = random_below(&world->random, world->node_count);
    guint32 before = 0;
    if (!(world->members & 1U << node))
        return TRUE;

    for (guint guest = 0; guest < HA_GUESTS; guest++)
        before |= world->claims[guest].node == node ? 1U << guest : 0;

    guint boot = world->nodes[node].boot;
    ha_away_begin(world, node, away);
    while (world->nodes[node].boot == boot && !world->failure)
        ha_world_pass_time(world, LEASE_MS(100));
    if (away == HA_LEAVES && !world->failure && !has_left(world, node))
        world->failure = g_strdup_printf("node%u was shut down with its guests", node + 1);

    /* It starts, and nobody says that others are out for as long as a lease. */
    ha_world_pass_time(world, LEASE_S(45) + 2 * world->lease);
    for (guint guest = 0; guest < HA_GUESTS && !world->failure; guest++) {
        if (away != HA_RETURNS || !(before & 1U << guest) || world->claims[guest].node == node)
            continue;
        world->is_wrong = TRUE;
        world->failure =
            g_strdup_printf("guest %u was taken from node%u, which restarted", guest, node + 1);
    }

    return !world->failure &&
           ha_world_wait_for_guests(world, LEASE_NODES_MAX, LEASE_S(10),
                                    away == HA_RETURNS ? "a node has restarted"
                                                       : "a node was shut down");
}
