/* A machine of the simulated cluster: keeper, watchdog, agent and the guests' processes. */
#include "tests/sim/ha_world.h"

#include "backend/ha/faults.h"

#include <string.h>

enum { AGENT_EVERY = 150, SLOWEST_WRITE = 40, SLOWEST_START = 900 /* ms */ };

static gint64 clock_of(const HaWorld *world, const Machine *machine)
{
    return machine->offset + (gint64)((double)world->now * machine->rate);
}

/* So long by the machine's clock. */
static gint64 real_time(const Machine *machine, gint64 span)
{
    return (gint64)((double)span / machine->rate);
}

/* Among the members of a list; LEASE_NODES_MAX: it is none. */
static guint place_of(guint32 members, guint node)
{
    return node < LEASE_NODES_MAX && members & 1U << node
               ? ha_world_count(members & ((1U << node) - 1))
               : LEASE_NODES_MAX;
}

static guint node_at(guint32 members, guint place)
{
    for (guint node = 0; node < LEASE_NODES_MAX; node++)
        if (place_of(members, node) == place)
            return node;
    return LEASE_NODES_MAX;
}

/* What keeps the watchdog armed after a lease has run out. */
static gboolean has_remains(const Machine *machine)
{
    for (guint guest = 0; guest < HA_GUESTS; guest++) {
        const Place *place = &machine->guests[guest];
        if ((place->runs && !(place->stuck && ha_has_fault(HA_FAULT_EARLY_DISARM))) ||
            (place->dirty && !ha_has_fault(HA_FAULT_NO_FLUSH)))
            return TRUE;
    }
    return FALSE;
}

/* ---- the keeper ---- */

static void send_message(HaWorld *world, guint from, guint to, const LeaseMessage *message)
{
    guint copies = random_once_in(&world->random, 50) ? 2 : 1;
    if (random_once_in(&world->random, world->lossy) || !ha_world_hears(world, to, from) ||
        world->walled & (1U << from | 1U << to))
        return;

    while (copies-- > 0) {
        guint late = world->is_calm ? 0 : world->is_slow ? 2 : 40;
        gint64 delay = random_once_in(&world->random, late)
                           ? random_below(&world->random, (guint)LEASE_S(3))
                           : 50 + random_below(&world->random, (guint)LEASE_MS(5));
        ha_world_add(world, delay,
                     (Event){.kind = HAPPENS_MESSAGE,
                             .node = to,
                             .boot = world->nodes[to].boot,
                             .from = from,
                             .message = *message});
    }
}

static void end_guests(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    for (guint guest = 0; guest < HA_GUESTS; guest++)
        if (machine->guests[guest].runs && !machine->guests[guest].stuck)
            ha_world_add(world, random_below(&world->random, (guint)LEASE_MS(300)),
                         (Event){.kind = HAPPENS_DEATH,
                                 .node = node,
                                 .boot = machine->boot,
                                 .guest = guest,
                                 .serial = machine->guests[guest].serial});
}

static void feed(HaWorld *world, guint node, gint64 span)
{
    Machine *machine = &world->nodes[node];
    /* The device has a clock of its own, and is a little late. */
    gint64 late = random_below(&world->random, (guint)LEASE_MS(20));
    machine->is_armed = TRUE;
    machine->deadline = world->now + real_time(machine, span) + late;
    ha_world_add(world, machine->deadline - world->now,
                 (Event){.kind = HAPPENS_WATCHDOG, .node = node, .boot = machine->boot});
}

void ha_node_step(HaWorld *world, guint node, LeaseEvent event)
{
    Machine *machine = &world->nodes[node];
    LeaseActions actions;
    event.now = clock_of(world, machine);
    lease_handle_event(&machine->lease, &event, &actions);

    for (guint place = 0; actions.ask && place < machine->lease.voters.count; place++)
        if (place != machine->lease.voters.own)
            send_message(world, node, node_at(machine->members, place), &actions.question);
    if (actions.reply)
        send_message(world, node, node_at(machine->members, actions.to), &actions.answer);

    if (actions.feed)
        feed(world, node, actions.feed);
    if (actions.end)
        end_guests(world, node);

    if (machine->lease.phase == LEASE_REST)
        machine->is_armed = FALSE;
    machine->record.is_held =
        machine->lease.phase == LEASE_HELD || machine->lease.phase == LEASE_ENDING;
    machine->record.hold = machine->lease.hold;
    machine->record.sole = machine->lease.is_sole ? machine->lease.voters.version : 0;
    machine->record.time = machine->lease.time;
    machine->record.session = machine->lease.session;
    machine->record.begin = machine->lease.begin;

    gint64 next = lease_next_wakeup(&machine->lease);
    if (next == G_MAXINT64)
        return;
    gint64 wait = MAX(real_time(machine, next - event.now), 100);
    if (machine->due > world->now && machine->due <= world->now + wait)
        return;

    machine->due = world->now + wait;
    ha_world_add(world, wait,
                 (Event){.kind = HAPPENS_KEEPER, .node = node, .boot = machine->boot});
}

void ha_node_start_keeper(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    LeaseVoters voters = {machine->version, ha_world_count(machine->members),
                          place_of(machine->members, node), machine->is_pair};

    machine->keeper_runs = TRUE;
    machine->due = 0;

    lease_init(&machine->lease, &voters, random_next(&world->random), &machine->times,
               machine->stored, clock_of(world, machine));
    machine->lease.is_sole =
        machine->record.sole == voters.version ||
        (ha_has_fault(HA_FAULT_OLD_SOLE) && machine->granted == voters.version);
    machine->lease.hold = machine->record.hold;
    if (machine->record.session)
        machine->lease.session = machine->record.session;
    if (machine->record.is_held)
        lease_resume_on_keeper_restart(&machine->lease, machine->record.session,
                                       machine->record.begin, machine->record.time);

    ha_node_step(world, node, (LeaseEvent){.kind = LEASE_TICK});
}

static void tick_keeper(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    gboolean over = machine->lease.phase == LEASE_ENDING && !has_remains(machine);
    ha_node_step(world, node, (LeaseEvent){.kind = over ? LEASE_ENDED : LEASE_TICK});
}

static void hear(HaWorld *world, const Event *event)
{
    const Machine *machine = &world->nodes[event->node];
    guint from = place_of(machine->members, event->from);
    if (from < LEASE_NODES_MAX)
        ha_node_step(
            world, event->node,
            (LeaseEvent){.kind = LEASE_HEARD, .from = from, .message = &event->message});
}

/* ---- the agent ---- */

static void follow_members(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    int places[LEASE_NODES_MAX];
    if (machine->version == world->version || !(world->members & 1U << node))
        return;

    LeaseVoters voters = {world->version, ha_world_count(world->members),
                          place_of(world->members, node), world->device.exists};
    for (guint i = 0; i < voters.count; i++) {
        guint before = place_of(machine->members, node_at(world->members, i));
        places[i] = before < LEASE_NODES_MAX ? (int)before : -1;
    }

    machine->version = world->version;
    machine->members = world->members;
    machine->is_pair = voters.is_pair;
    lease_set_voters(&machine->lease, &voters, places, clock_of(world, machine));
}

/* As agent/ha/lease_time.c; a write reaches the disk between two turns. */
static void follow_setting(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    gint64 now = clock_of(world, machine), wanted = world->setting;
    if (machine->is_pair)
        wanted = MAX(wanted, HA_PAIR_LEASE);
    gint64 allowed = MAX(wanted, world->usual);
    if (!machine->keeper_runs)
        return;

    machine->times = (LeaseTimes){wanted, world->usual, MIN(allowed, machine->stored)};
    lease_set_durations(&machine->lease, &machine->times, now);
    machine->stored = MAX(allowed, lease_max_duration(&machine->lease, now));
}

static void know(const HaWorld *world, guint node, guint guest, const Claim *claim)
{
    Machine *machine = &((HaWorld *)(gintptr)world)->nodes[node];
    Place *place = &machine->guests[guest];
    place->claim = *claim;
    place->known = clock_of(world, machine);
    place->session = claim->node == node ? claim->session
                     : claim->to == node ? claim->arrival
                                         : 0;
    place->gone = place->gone && claim->node == node && claim->to < LEASE_NODES_MAX;
}

static void read_store(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    follow_members(world, node);
    follow_setting(world, node);
    ha_away_read(world, node);
    ha_alone_read(world, node, clock_of(world, machine));

    for (guint guest = 0; guest < HA_GUESTS; guest++) {
        Place *place = &machine->guests[guest];
        if (place->claim.revision == world->claims[guest].revision ||
            (!world->is_calm && random_once_in(&world->random, 4)))
            continue;

        if (place->claim.node != world->claims[guest].node)
            place->failures = 0;
        know(world, node, guest, &world->claims[guest]);
    }
}

static void write_claim(HaWorld *world, guint node, guint guest, Claim claim)
{
    Machine *machine = &world->nodes[node];
    machine->guests[guest].busy = TRUE;
    claim.revision = machine->guests[guest].claim.revision + 1;
    guint most = !world->is_calm && random_once_in(&world->random, 30) ? 20000 : SLOWEST_WRITE;
    ha_world_add(world, 1 + random_below(&world->random, (guint)LEASE_MS(most)),
                 (Event){.kind = HAPPENS_WRITE,
                         .node = node,
                         .boot = machine->boot,
                         .guest = guest,
                         .claim = claim,
                         .holds = ha_alone_revisions(machine->holds,
                                                     &machine->guests[guest].claim, node)});
}

/* What the act writes, as agent/ha/manager/manager.c does. */
static Claim claim_for(const Machine *machine, guint node, const HaAction *action)
{
    Claim claim = machine->guests[action->guest].claim;
    guint at = node_at(machine->members, action->node);
    if (action->kind == HA_CLAIM) {
        *(claim.node == node ? &claim.session : &claim.arrival) = machine->lease.session;
        return claim;
    }

    claim.session = action->kind == HA_PLACE ? 0
                    : claim.node == at       ? claim.session
                                             : claim.arrival;
    claim.node = at;
    claim.to = LEASE_NODES_MAX;
    claim.arrival = 0;
    return claim;
}

static void do_act(HaWorld *world, guint node, const HaAction *action)
{
    Machine *machine = &world->nodes[node];
    Place *place = &machine->guests[action->guest];
    if (action->kind == HA_START) {
        /* Some are quick, some slow, and some hang for long before they go on. */
        guint most = random_once_in(&world->random, 3) ? 50 : SLOWEST_START;
        if (!world->is_calm && random_once_in(&world->random, 8))
            most = 60000;
        gboolean claimed = !ha_has_fault(HA_FAULT_NO_CLAIM);

        place->busy = TRUE;
        ha_world_add(world, random_below(&world->random, (guint)LEASE_MS(most)),
                     (Event){.kind = HAPPENS_LAUNCH,
                             .node = node,
                             .boot = machine->boot,
                             .guest = action->guest,
                             .session = claimed ? place->session : machine->lease.session});
        return;
    }

    write_claim(world, node, action->guest, claim_for(machine, node, action));
}

static guint32 bit_of(guint place)
{
    return place < LEASE_NODES_MAX ? 1U << place : 0;
}

static gboolean fill_view(HaWorld *world, guint node, HaView *view, HaGuest *guests)
{
    const Machine *machine = &world->nodes[node];
    gint64 now = clock_of(world, machine);
    gboolean needs = FALSE;

    *view = (HaView){.own = machine->lease.voters.own,
                     .manages = ha_world_is_quorate(world, node),
                     .leased = machine->keeper_runs && lease_is_held(&machine->lease, now),
                     .unable = machine->lacks_watchdog && machine->keeper_runs,
                     .cluster.count = machine->lease.voters.count,
                     .guest_count = HA_GUESTS,
                     .guests = guests};

    for (guint place = 0; place < view->cluster.count; place++) {
        guint other = node_at(machine->members, place);
        view->nodes[place].away = machine->away[other];
        gint64 out_at = lease_node_fenced_time(&machine->lease, place);
        view->nodes[place].out_at = out_at > machine->hold_ends[other] ? out_at : 0;
        view->cluster.nodes[place] = (PlacementNode){
            .lost =
                !ha_world_hears(world, node, other) || world->nodes[other].state != MACHINE_ON,
            .leaving = machine->away[other] != HA_STAYS,
            .ha_error = world->nodes[other].lacks_watchdog ? "no watchdog" : NULL,
            .memory = 1 + random_below(&world->random, 1000)};
    }

    for (guint guest = 0; guest < HA_GUESTS; guest++) {
        const Place *place = &machine->guests[guest];
        guests[guest] =
            (HaGuest){.node = place_of(machine->members, place->claim.node),
                      .to = place_of(machine->members, place->claim.to),
                      .known = place->known,
                      .awaits_boot = !world->is_calm && guest == 0 && machine->boot % 2 == 0,
                      .needs = {.number = (int)guest,
                                .ha = TRUE,
                                .runs = place->claim.wanted,
                                .memory = 1},
                      .claimed = place->session == machine->lease.session && place->session > 0,
                      .runs = place->runs,
                      .gone = place->gone,
                      .moving = place->moving,
                      .busy = place->busy,
                      .failures = place->failures,
                      .restarts = 1,
                      .moved = place->moved,
                      .moves = 1000};
        guests[guest].needs.here = bit_of(guests[guest].node) | bit_of(guests[guest].to);
        needs = needs || place->runs || guests[guest].to == view->own ||
                guests[guest].node == view->own;
    }
    return needs && !machine->lacks_watchdog;
}

static void tell_keeper(HaWorld *world, guint node, gboolean needs, const HaGuest *guests)
{
    guint32 nodes = 0;
    const Machine *machine = &world->nodes[node];
    for (guint guest = 0; guest < HA_GUESTS; guest++)
        nodes |= guests[guest].needs.here;

    if (!machine->keeper_runs)
        return;
    ha_node_step(world, node, (LeaseEvent){.kind = LEASE_NEED, .need = needs});
    ha_node_step(
        world, node,
        (LeaseEvent){.kind = LEASE_WATCH, .nodes = nodes & ~(1U << machine->lease.voters.own)});
}

/* A person's stop ends what runs. */
static void obey_people(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    for (guint guest = 0; guest < HA_GUESTS; guest++) {
        Place *place = &machine->guests[guest];
        if (place->runs && !place->stuck && !place->claim.wanted)
            place->runs = FALSE;
    }
}

static void run_agent(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    HaView view;
    HaGuest guests[HA_GUESTS];
    HaAction acts[HA_GUESTS];

    ha_world_add(world, 1000 + random_below(&world->random, (guint)LEASE_MS(AGENT_EVERY)),
                 (Event){.kind = HAPPENS_AGENT, .node = node, .boot = machine->boot});
    if (machine->agent_hangs)
        return;

    if (ha_world_is_quorate(world, node))
        read_store(world, node);
    obey_people(world, node);

    gboolean needs = fill_view(world, node, &view, guests);
    tell_keeper(world, node, needs, guests);
    ha_alone_act(world, node, clock_of(world, machine));

    guint count = ha_plan_actions(&view, acts);
    for (guint i = 0; i < count; i++)
        do_act(world, node, &acts[i]);
}

/* Whether it took place or not, the node may not hear of it: then it reads the store again. */
static void take_answer(HaWorld *world, const Event *event)
{
    const Claim *claim = &event->claim;
    Place *place = &world->nodes[event->node].guests[event->guest];
    gboolean moves = event->asked && claim->node == event->node && claim->to < LEASE_NODES_MAX;

    place->busy = place->busy && event->asked;
    if (event->good)
        know(world, event->node, event->guest, claim);
    else
        place->session = 0;
    place->moving = place->moving && (event->good || !moves);

    if (!place->moving || !moves)
        return;
    ha_world_add(world, random_below(&world->random, (guint)LEASE_S(3)),
                 (Event){.kind = HAPPENS_GIVE_UP,
                         .node = event->node,
                         .boot = event->boot,
                         .guest = event->guest,
                         .from = claim->to});
}

/* That of a move clears up, and is over then. */
static void end_task(HaWorld *world, const Event *event)
{
    ha_world_add(world, random_below(&world->random, (guint)LEASE_S(3)),
                 (Event){.kind = HAPPENS_OVER,
                         .node = event->node,
                         .boot = event->boot,
                         .guest = event->guest});
}

/* The task of a move: it may fail; else the guest ends here, and its new node is told,
 * sometimes late. */
static void give_up(HaWorld *world, const Event *event)
{
    Place *place = &world->nodes[event->node].guests[event->guest];
    Machine *target = &world->nodes[event->from];
    guint most = !world->is_calm && random_once_in(&world->random, 8) ? 40000 : 50;
    gboolean goes = place->moving && place->runs && !place->stuck;
    end_task(world, event);
    if (!goes || random_once_in(&world->random, 4))
        return;

    ha_world_note(world, "gives up", event->node, event->guest);
    place->runs = FALSE;
    place->gone = TRUE;

    if (target->state != MACHINE_ON)
        return;
    target->guests[event->guest].moving = TRUE;
    ha_world_add(world, random_below(&world->random, (guint)LEASE_MS(most)),
                 (Event){.kind = HAPPENS_COMMIT,
                         .node = event->from,
                         .boot = target->boot,
                         .guest = event->guest});

    /* This node is lost just now, and the other one's agent waits for it. */
    if (!world->is_calm && random_once_in(&world->random, 16)) {
        target->agent_hangs = TRUE;
        ha_node_lose_power(world, event->node);
    }
}

/* ---- processes ---- */

static void launch(HaWorld *world, const Event *event, guint session)
{
    Machine *machine = &world->nodes[event->node];
    Place *place = &machine->guests[event->guest];
    const Lease *lease = &machine->lease;
    gboolean allowed = machine->keeper_runs && lease_is_held(lease, clock_of(world, machine)) &&
                       (session == lease->session || ha_has_fault(HA_FAULT_ANY_SESSION));
    if (!allowed || place->runs)
        return;
    if (!world->is_calm && random_once_in(&world->random, 50)) {
        place->failures++;
        return;
    }

    place->failures = place->moved = 0;
    place->runs = TRUE;
    place->gone = FALSE;
    place->stuck = !world->is_calm && random_once_in(&world->random, 10);
    place->serial++;

    ha_world_begin_process(world, event->node, event->guest);
}

static void end_process(HaWorld *world, const Event *event)
{
    Place *place = &world->nodes[event->node].guests[event->guest];
    if (place->serial != event->serial || !place->runs)
        return;

    place->runs = FALSE;
    if (world->nodes[event->node].lease.phase != LEASE_ENDING)
        return;

    /* The storage may be cut off, too. */
    guint most = !world->is_calm && random_once_in(&world->random, 8) ? 30000 : 100;
    Event flush = *event;
    flush.kind = HAPPENS_FLUSH;
    place->dirty = TRUE;
    ha_world_add(world, random_below(&world->random, (guint)LEASE_MS(most)), flush);
}

/* ---- the machine ---- */

void ha_node_lose_power(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    if (machine->state == MACHINE_OFF)
        return;

    ha_world_note(world, "is off", node, HA_GUESTS);
    machine->state = MACHINE_OFF;
    machine->boot++;
    machine->is_armed = machine->keeper_runs = machine->goes_down = FALSE;
    memset(machine->away, 0, sizeof machine->away);
    memset(&machine->record, 0, sizeof machine->record);
    memset(machine->holds, 0, sizeof machine->holds);
    memset(machine->hold_ends, 0, sizeof machine->hold_ends);
    machine->is_noting = FALSE;
    machine->grant.kind = LEASE_TICK;

    /* Only the disk remembers: what was given up here is not defined any more. */
    for (guint guest = 0; guest < HA_GUESTS; guest++)
        machine->guests[guest] =
            (Place){.gone = machine->guests[guest].gone,
                    .claim = {.node = LEASE_NODES_MAX, .to = LEASE_NODES_MAX}};

    ha_world_add(world, LEASE_S(4) + random_below(&world->random, (guint)LEASE_S(40)),
                 (Event){.kind = HAPPENS_POWER, .node = node, .boot = machine->boot});
}

void ha_node_boot(HaWorld *world, guint node)
{
    Machine *machine = &world->nodes[node];
    machine->state = MACHINE_ON;
    machine->agent_hangs = FALSE;
    /* What it has on its disk of the cluster's setting may be old. */
    machine->times =
        (LeaseTimes){world->usual, world->usual, MIN(world->usual, machine->stored)};
    machine->offset = random_below(&world->random, 1000) * LEASE_S(1);

    ha_node_start_keeper(world, node);
    ha_world_add(world, random_below(&world->random, (guint)LEASE_MS(AGENT_EVERY)),
                 (Event){.kind = HAPPENS_AGENT, .node = node, .boot = machine->boot});
}

void ha_node_handle(HaWorld *world, Event *event)
{
    Place *place = &world->nodes[event->node].guests[event->guest];
    switch (event->kind) {
    case HAPPENS_KEEPER:
        if (world->nodes[event->node].keeper_runs)
            tick_keeper(world, event->node);
        break;
    case HAPPENS_MESSAGE:
        if (world->nodes[event->node].keeper_runs)
            hear(world, event);
        break;
    case HAPPENS_AGENT:
        run_agent(world, event->node);
        break;
    case HAPPENS_WRITTEN:
        take_answer(world, event);
        break;
    case HAPPENS_NOTED:
        world->nodes[event->node].is_noting = FALSE;
        if (!event->good)
            world->nodes[event->node].grant.kind = LEASE_TICK;
        break;
    case HAPPENS_LAUNCH:
        place->busy = FALSE;
        launch(world, event, event->session);
        break;
    case HAPPENS_GIVE_UP:
        give_up(world, event);
        break;
    case HAPPENS_COMMIT:
        launch(world, event, place->session);
        end_task(world, event);
        break;
    case HAPPENS_OVER:
        place->moving = FALSE;
        break;
    case HAPPENS_SAY:
    case HAPPENS_DOWN:
        ha_away_handle(world, event);
        break;
    case HAPPENS_FLUSH:
        place->dirty = FALSE;
        break;
    case HAPPENS_DEATH:
        end_process(world, event);
        break;
    default:
        break;
    }
}
