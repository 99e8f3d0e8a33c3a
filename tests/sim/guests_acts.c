/* What people do to guests, with virsh and lxc-* or through tasks. */
#include "tests/sim/guests_world.h"

static int pick(Node *node, int below)
{
    return (int)random_below(&node->world->random, (guint)below);
}

Machine world_give_new_files(World *world, Machine machine)
{
    machine.directory = machine.root = ++world->serial;
    return machine;
}

static Machine make_guest(World *world, gboolean has_uuid)
{
    const int guest = ++world->guest_count;
    return world_give_new_files(world, (Machine){.guest = guest, .uuid = has_uuid ? guest : 0});
}

static gboolean has_task(const Node *node, int place)
{
    const Task *task = &node->task;
    return task->type &&
           (task->place == place || (task->type == TASK_RENAME && task->to == place));
}

static gboolean is_locked(const Node *node, int place)
{
    return has_task(node, place) || node_keeps_place_for_ha(node, place);
}

static gboolean is_free(const Node *node, int place)
{
    return !node->machines[place].guest && !is_locked(node, place);
}

/* Nobody could tell that from a move, if the original went now. */
static gboolean has_unknown_copy(const Node *node, int place)
{
    const int uuid = node->machines[place].uuid;
    for (int other = 0; uuid && other < PATHS; other++) {
        const Machine *machine = &node->machines[other];
        if (other != place && machine->uuid == uuid &&
            !node->world->guests[machine->guest].number)
            return TRUE;
    }
    return FALSE;
}

static void swap(Machine *one, Machine *other)
{
    const Machine first = *one;
    *one = *other;
    *other = first;
}

/* ---- by hand ---- */

static void change_vm(Node *node, int place)
{
    Machine *machine = &node->machines[place];
    if (machine->guest || node->undefined[place].guest)
        swap(machine, &node->undefined[place]);
    else
        *machine = make_guest(node->world, FALSE);
    world_trace(node, "virsh leaves guest %d as %s", machine->guest, world_natives[place]);
}

static void change_container(Node *node, int place, int to)
{
    enum { DESTROY, RECREATE, RENAME, COPY, CARRY, ACTS };
    static const char *const names[] = {"destroys", "recreates", "renames or swaps", "copies",
                                        "carries"};
    World *world = node->world;
    Machine *machine = &node->machines[place];
    const Machine before = *machine;
    TrueGuest *guest = &world->guests[before.guest];

    const int act = before.guest ? pick(node, ACTS) : RECREATE;
    if (act == DESTROY && !has_unknown_copy(node, place)) {
        *machine = (Machine){0};
    } else if (act == RECREATE && !has_unknown_copy(node, place)) {
        *machine = make_guest(world, pick(node, 2));
    } else if (act == RENAME && !is_locked(node, to)) {
        swap(machine, &node->machines[to]);
    } else if (act == COPY && is_free(node, to) && !guest->is_carried) {
        node->machines[to] = make_guest(world, FALSE);
        node->machines[to].uuid = before.uuid;
        world->is_copied[before.uuid] = TRUE;
    } else if (act == CARRY && is_free(node, to) && before.uuid &&
               !world->is_copied[before.uuid]) {
        *machine = (Machine){0};
        node->machines[to] = world_give_new_files(world, before);
        guest->is_carried = TRUE;
    } else {
        return;
    }
    world_trace(node, "somebody %s guest %d at %s (to %s)", names[act], before.guest,
                world_natives[place], world_natives[to]);
}

void node_change_by_hand(Node *node)
{
    const int place = pick(node, pick(node, 2) ? PATHS : PLACES);
    if (has_task(node, place))
        return;

    if (node->machines[place].guest && pick(node, 6) == 0)
        node->machines[place].runs ^= 1;
    else if (is_locked(node, place))
        return;
    else if (place < PATHS)
        change_container(node, place, pick(node, PATHS));
    else
        change_vm(node, place);
}

gboolean node_decide_doubt(Node *node)
{
    if (!node->is_current || node->wants_survey || node->applied < node->world->log->len)
        return FALSE;

    for (int place = 0; place < PATHS; place++) {
        const GuestClaim *claim = node_get_claim(node, place);
        if (!claim || !claim_is_doubted(claim) || has_task(node, place))
            continue;

        const int number = claim->entry.number;
        const gboolean is_same =
            node->world->guests[node->machines[place].guest].number == number;
        world_trace(node, "somebody identifies %d as %s", number, is_same ? "same" : "new");
        guest_ledger_decide(node->ledger, number, is_same);
        node_reconcile(node);
        return TRUE;
    }
    return FALSE;
}

/* ---- beginning tasks ---- */

static gboolean accepts_request(Node *node)
{
    node_catch_up(node);
    return node->is_listed && !node->task.type;
}

static void set_task(Node *node, Task task)
{
    static const char *const names[] = {"",       "create", "rename", "restore",
                                        "delete", "send",   "receive"};
    world_trace(node, "begins to %s %d at %s (to %d)", names[task.type], task.number,
                world_natives[task.place], task.to);
    task.guest = node->world->records[task.number].tag;
    node->task = task;
}

gboolean node_has_room(const Node *node, int place)
{
    return node->is_current && is_free(node, place) && !node->reported[place].guest &&
           !node->undefined[place].guest;
}

static void begin_creation(Node *node, int place)
{
    if (!node_has_room(node, place) ||
        guest_ledger_find_claim(node->ledger, world_natives[place]))
        return;

    set_task(node, (Task){.type = TASK_CREATE, .place = place});
    guest_ledger_set_claim(node->ledger, &(GuestClaim){.entry = world_make_entry(0, place),
                                                       .phase = CLAIM_CREATING});
    node_reconcile(node);
}

static void begin_arrival(Node *node, int number, int place)
{
    const GuestEntry entry = world_make_entry(number, place);
    set_task(node, (Task){.type = TASK_RECEIVE, .number = number, .place = place});
    guest_ledger_expect_arrival(node->ledger, &entry);
    node_reconcile(node);
}

/* What stays on the lost node is another guest from now on. */
static void begin_takeover(Node *node, Node *lost, int place)
{
    World *world = node->world;
    Machine *machine = &lost->machines[place];
    const int number = world->guests[machine->guest].number;
    const GuestClaim *stored = world->records[number].claim;
    if (!stored || world->records[number].ha || lost->task.type || !node_has_room(node, place))
        return;
    if (!g_str_equal(stored->entry.native, world_natives[place]))
        return;

    begin_arrival(node, number, place);
    node->machines[place] = world_give_new_files(world, *machine);
    node->task.has_acted = TRUE;

    if (pick(node, 4))
        world_mark_takeover(lost, place, number);
    world->is_copied[machine->uuid] = TRUE;
    machine->guest = ++world->guest_count;
    world->guests[machine->guest].left_by = number;

    /* Whoever takes a guest has confirmed that its node stays off meanwhile. */
    lost->held_by = node;
}

static void begin_change(Node *node, Node *other, int place)
{
    Task task = {
        .type = TASK_RENAME + pick(node, 4), .number = node->listed[place], .place = place};
    if (node->world->guests[node->machines[place].guest].number != task.number)
        return;

    if (node_keeps_place_for_ha(node, place) && task.type != TASK_SEND)
        return;

    if (task.type == TASK_RENAME) {
        task.to = pick(node, PATHS);
        if (place >= PATHS || !is_free(node, task.to))
            return;

        set_task(node, task);
        guest_ledger_expect_rename(node->ledger, task.number, world_natives[task.to]);
        node_reconcile(node);
        return;
    }

    if (!node_is_settled(node, place) || has_unknown_copy(node, place))
        return;
    if (task.type == TASK_SEND) {
        if (!node->is_current || !accepts_request(other) || !node_has_room(other, place))
            return;

        /* Placement keeps an HA guest from a node that has a namesake's record. */
        if (node_keeps_place_for_ha(node, place) &&
            guest_ledger_find_claim(other->ledger, world_natives[place]))
            return;

        task.to = other->index;
        world_begin_ha_migration(node, other, task.number);
        begin_arrival(other, task.number, place);
    }
    set_task(node, task);
}

void node_begin_task(Node *node)
{
    const int place = pick(node, PLACES);
    Node *other = &node->world->nodes[(node->index + 1 + pick(node, NODES - 1)) % NODES];
    if (!accepts_request(node))
        return;

    if (node_get_claim(node, place))
        begin_change(node, other, place);
    else if (!other->ledger && !other->held_by && other->machines[place].guest)
        begin_takeover(node, other, place);
    else
        begin_creation(node, place);
}

void node_replace_other(Node *node)
{
    Node *other = &node->world->nodes[(node->index + 1 + pick(node, NODES - 1)) % NODES];
    for (int place = 0; place < PLACES && accepts_request(node); place++) {
        node_begin_failover(node, other, place);
        if (node->task.type || other->ledger || other->held_by)
            continue;
        if (other->machines[place].guest && pick(node, 4) == 0)
            begin_takeover(node, other, place);
    }
}

/* ---- their work and their end ---- */

static gboolean await_number(Node *node)
{
    const GuestClaim *claim =
        guest_ledger_find_claim(node->ledger, world_natives[node->task.place]);
    if (!claim || !guest_ledger_is_stored(node->ledger, claim))
        return FALSE;

    node->task.number = claim->entry.number;
    return TRUE;
}

/* A task's process outlives the agent. Renames and migrations sometimes fail. */
static void act(Node *node)
{
    World *world = node->world;
    Task *task = &node->task;
    Machine *machine = &node->machines[task->place];
    const gboolean fails = pick(node, 5) == 0;
    task->has_acted = TRUE;
    world_trace(node, "the task of %d acts", task->number);

    if (task->type == TASK_CREATE) {
        *machine = make_guest(world, task->place < PATHS);
        world->guests[machine->guest].number = task->number;
        world->records[task->number].tag = machine->guest;
    } else if (task->type == TASK_RESTORE) {
        machine->root = ++world->serial;
    } else if (task->type == TASK_DELETE) {
        *machine = (Machine){0};
    } else if (task->type == TASK_RENAME && !fails) {
        swap(machine, &node->machines[task->to]);
    } else if (task->type == TASK_SEND) {
        Node *target = &world->nodes[task->to];
        target->task.has_acted = TRUE;
        if (!fails) {
            target->machines[task->place] = world_give_new_files(world, *machine);
            *machine = (Machine){0};
        }
        world_end_ha_migration(target, task->number, !fails);
    }
}

/* Like the hooks that the agent calls at a task's end. */
static gboolean tell_ledger(Node *node)
{
    const Task *task = &node->task;
    const GuestClaim *claim = guest_ledger_get_claim(node->ledger, task->number);
    const gboolean is_reused = node->world->records[task->number].tag != task->guest;
    if (!claim || (is_reused && claim->phase != CLAIM_ARRIVING))
        return FALSE;

    const gboolean is_here = node->machines[task->place].guest != 0;
    if (task->type == TASK_DELETE)
        return guest_ledger_delete(node->ledger, task->number);
    if (task->type == TASK_RECEIVE && is_here)
        return guest_ledger_take(node->ledger, task->number);
    if ((task->type == TASK_RECEIVE || task->type == TASK_SEND) && !is_here)
        return guest_ledger_release(node->ledger, task->number);
    return FALSE;
}

static gboolean is_effect_stored(const Node *node)
{
    const Task *task = &node->task;
    const Stored *stored = &node->world->records[task->number];
    if (task->type == TASK_RENAME || task->type == TASK_RESTORE)
        return TRUE;
    if (!node->machines[task->place].guest)
        return stored->tag != task->guest || stored->node != node->index;

    const GuestClaim *claim = node_get_claim(node, task->place);
    return claim && claim->revision == stored->revision &&
           guest_ledger_is_stored(node->ledger, claim);
}

gboolean node_advance_task(Node *node)
{
    Task *task = &node->task;
    if (!task->type || (task->type == TASK_RECEIVE && !task->has_acted))
        return FALSE;
    if (!task->number)
        return await_number(node);
    if (!task->has_acted) {
        act(node);
        return TRUE;
    }

    if (!node->ledger)
        return FALSE;
    if (node_report(node, task->place) || node_survey(node))
        return TRUE;
    if (task->type == TASK_RENAME && node_report(node, task->to))
        return TRUE;

    if (!tell_ledger(node)) {
        if (!is_effect_stored(node))
            return FALSE;

        world_trace(node, "the task of %d ends", task->number);
        *task = (Task){0};
        for (int i = 0; i < NODES; i++)
            if (node->world->nodes[i].held_by == node)
                node->world->nodes[i].held_by = NULL;
    }
    node_reconcile(node);
    return TRUE;
}
