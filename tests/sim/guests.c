/* guests - guest_reconcile() against random histories (guests_world.h), each from a seed.
 *
 *     guests [--seed N] [--runs N] [--fault NAME] [--trace]
 *
 * The first broken promise ends it, and `guests --seed N --runs 1 --trace` tells what happened.
 * With --fault a rule is taken out (agent/guest/reconcile/faults.h), and the exit status is 0
 * once a history shows the harm that this rule prevents. */
#include "agent/guest/reconcile/faults.h"
#include "backend/base/each.h"
#include "tests/sim/guests_world.h"

#include <stdio.h>

enum { STEPS = 150, HEALING_ROUNDS_MAX = 1000 };

/* ---- the promises ---- */

static void check_and_tag(Node *node, int place)
{
    World *world = node->world;
    const GuestClaim *claim = node_get_claim(node, place);
    if (!claim)
        return;

    for (int other = 0; other < place; other++)
        if (node->listed[other] == node->listed[place])
            world_fail(node, place, "shares its number");

    const int index = node->machines[place].guest;
    TrueGuest *guest = &world->guests[index];
    Stored *stored = &world->records[claim->entry.number];
    if (claim->revision != stored->revision || claim_is_doubted(claim))
        return;
    if (stored->tag && stored->tag != index && !guest_claim_is_tentative(claim))
        world_fail(node, place, INHERITS);

    if ((guest->number && !guest->is_carried) || !node_is_settled(node, place))
        return;
    guest->is_carried = FALSE;
    if (guest->number)
        return;

    world_trace(node, "guest %d is tagged as %d", index, stored->number);
    guest->number = stored->number;
    stored->tag = index;
    stored->uuid = node->machines[place].uuid;
}

static gboolean has_twin(const Node *node, int place)
{
    for (int i = 0; i < NODES; i++)
        if (i != node->index && node->world->nodes[i].machines[place].guest)
            return TRUE;
    return FALSE;
}

static void check_place_at_rest(const Node *node, int place)
{
    const World *world = node->world;
    const int guest = node->machines[place].guest;
    if (!guest) {
        const GuestClaim *claim = guest_ledger_find_claim(node->ledger, world_natives[place]);
        if (claim && !claim->is_missing)
            world_fail(node, place, STUCK);
        return;
    }
    if (!node_is_settled(node, place)) {
        world_fail(node, place, "is not stored");
        return;
    }

    const int number = node->listed[place];
    if (world->guests[guest].number != number || world->records[number].tag != guest)
        world_fail(node, place, LOSES);
    if (place >= PATHS && has_twin(node, place) && !node_get_claim(node, place)->twin)
        world_fail(node, place, "is on two nodes, unnoticed");

    const json_t *last_seen = world->records[number].claim->entry.last_seen;
    HASH_EACH (const LedgerRecord, record, node->ledger->local) {
        if (record->entry.number == number)
            continue;
        if (g_str_equal(record->entry.native, world_natives[place]) ||
            json_equal(record->entry.last_seen, last_seen))
            world_fail(node, place, TWICE);
    }
}

/* ---- a history ---- */

static void disturb(Node *node)
{
    Random *random = &node->world->random;
    if (random_once_in(random, 2)) {
        world_trace(node, "cannot write the store");
        node->is_cut_off = TRUE;
        node->is_current = FALSE;
    } else if (node->ledger) {
        node_kill(node);

        /* A power cut, which no task would outlive. */
        const guint lost = node->task.type ? 0 : random_below(random, 3);
        node->applied -= MIN(lost, node->applied - node->flushed);
    }
}

static gboolean mend(Node *node)
{
    if (!node->ledger && !node->held_by) {
        node_start(node);
        return TRUE;
    }

    const gboolean was_cut_off = node->is_cut_off;
    node->is_cut_off = FALSE;
    return was_cut_off;
}

/* Returns FALSE if the node has nothing left to do. */
static gboolean work(Node *node)
{
    gboolean has_worked = node_advance_task(node);
    for (int place = 0; place < PLACES; place++) {
        has_worked |= node_stop_stray(node, place);
        has_worked |= node_report(node, place);
        has_worked |= node_advance_removal(node, place);
    }
    has_worked |= node_advance_unmarking(node);
    has_worked |= node_survey(node);
    while (node_advance_transaction(node) || node_apply_log(node))
        has_worked = TRUE;
    return has_worked;
}

static void take_step(Node *node)
{
    Random *random = &node->world->random;
    const guint percent = random_below(random, 100);
    if (percent < 16)
        node_change_by_hand(node);
    else if (percent < 32)
        node_begin_task(node);
    else if (percent < 44)
        node_advance_task(node);
    else if (percent < 58)
        node_report(node, (int)random_below(random, PLACES));
    else if (percent < 60)
        node_advance_removal(node, (int)random_below(random, PLACES));
    else if (percent < 64)
        node_survey(node);
    else if (percent < 74)
        node_advance_transaction(node);
    else if (percent < 79)
        node_apply_log(node);
    else if (percent < 87)
        work(node);
    else if (percent < 88)
        node_decide_doubt(node);
    else if (percent < 92)
        disturb(node);
    else
        mend(node);
}

static void take_step_of_outage(Node *node)
{
    const guint percent = random_below(&node->world->random, 100);
    if (percent < 35)
        node_replace_other(node);
    else if (percent < 60)
        work(node);
    else if (percent < 75)
        disturb(node);
    else
        mend(node);
}

static void check_node(Node *node)
{
    for (int place = 0; place < PLACES; place++)
        check_and_tag(node, place);
}

static void heal(World *world)
{
    gboolean is_busy = TRUE;
    for (int round = 0; is_busy && round < HEALING_ROUNDS_MAX; round++) {
        is_busy = FALSE;
        for (Node *node = world->nodes; node < world->nodes + NODES; node++) {
            is_busy |= mend(node) || work(node) || node_decide_doubt(node);
            check_node(node);
        }
    }

    for (const Node *node = world->nodes; node < world->nodes + NODES; node++)
        for (int place = 0; place < PLACES && !is_busy; place++)
            node_check_failovers(node, place);

    for (const Node *node = world->nodes; node < world->nodes + NODES; node++)
        if (node->task.type || (is_busy && node->index == NODES - 1))
            world_fail(node, node->task.place, RESTLESS);
}

/* Returns the broken promise (g_free), or NULL. */
static char *run_history(guint64 seed, gboolean is_traced)
{
    g_autoptr(GArray) log = g_array_new(FALSE, FALSE, sizeof(Stored));
    g_autoptr(GPtrArray) claims = g_ptr_array_new_with_free_func(guest_claim_free);
    World world = {.is_traced = is_traced, .log = log, .claims = claims};
    random_seed(&world.random, seed);
    for (int i = 0; i < NODES; i++)
        world.nodes[i] = (Node){.world = &world,
                                .index = i,
                                .transactions = g_array_new(FALSE, FALSE, sizeof(Transaction))};
    heal(&world);

    /* With fewer nodes in play, more befalls each guest. */
    const guint busy_nodes = 1 + random_below(&world.random, NODES);
    const gboolean has_outages = busy_nodes > 1 && random_once_in(&world.random, 2);
    for (int step = 0; step < STEPS && !world.failure; step++) {
        Node *node = &world.nodes[random_below(&world.random, busy_nodes)];
        if (has_outages && random_once_in(&world.random, 2))
            take_step_of_outage(node);
        else
            take_step(node);
        check_node(node);
    }
    if (!world.failure)
        heal(&world);

    for (Node *node = world.nodes; node < world.nodes + NODES; node++) {
        for (int place = 0; place < PLACES && !world.failure; place++)
            check_place_at_rest(node, place);
        g_clear_pointer(&node->ledger, guest_ledger_free);
        g_array_unref(node->transactions);
    }
    return world.failure;
}

#ifdef RECONCILE_MUTANTS
ReconcileFault reconcile_fault;
#endif

/* Returns the harm to look for, or NULL if this build has no such fault. */
static const char *set_fault(const char *name)
{
#ifdef RECONCILE_MUTANTS
    static const struct {
        const char *name, *harm;
        ReconcileFault fault;
    } faults[] = {
        {"path-only", INHERITS, RECONCILE_FAULT_PATH_ONLY},
        {"no-moves", LOSES, RECONCILE_FAULT_NO_MOVES},
        {"never-missing", STUCK, RECONCILE_FAULT_NEVER_MISSING},
        {"no-survey", LOSES, RECONCILE_FAULT_NO_SURVEY},
        {"shared-uuid", INHERITS, RECONCILE_FAULT_SHARED_UUID},
        {"stale-store", TWICE, RECONCILE_FAULT_STALE_STORE},
        {"never-removes", STAYS, RECONCILE_FAULT_NEVER_REMOVES},
        {"early-removal", NEEDED, RECONCILE_FAULT_EARLY_REMOVAL},
        {"any-namesake", NEEDED, RECONCILE_FAULT_ANY_NAMESAKE},
        {"any-original", NEEDED, RECONCILE_FAULT_ANY_ORIGINAL},
        {"never-takes", UNTAKEN, RECONCILE_FAULT_NEVER_TAKES},
        {"never-unmarks", MARKED, RECONCILE_FAULT_NEVER_UNMARKS},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(faults); i++)
        if (g_str_equal(faults[i].name, name)) {
            reconcile_fault = faults[i].fault;
            return faults[i].harm;
        }
#endif
    return NULL;
}

int main(int argc, char **argv)
{
    int seed = 1, runs = 1000;
    gboolean is_traced = FALSE;
    g_autofree char *fault = NULL;
    const GOptionEntry entries[] = {
        {"seed", 0, 0, G_OPTION_ARG_INT, &seed, "of the first history", "N"},
        {"runs", 0, 0, G_OPTION_ARG_INT, &runs, "histories", "N"},
        {"fault", 0, 0, G_OPTION_ARG_STRING, &fault, "to be found", "NAME"},
        {"trace", 0, 0, G_OPTION_ARG_NONE, &is_traced, "tell what happens", NULL},
        {0}};

    g_autoptr(GError) error = NULL;
    g_autoptr(GOptionContext) context = g_option_context_new(NULL);
    g_option_context_add_main_entries(context, entries, NULL);
    if (!g_option_context_parse(context, &argc, &argv, &error)) {
        fprintf(stderr, "guests: %s\n", error->message);
        return 2;
    }

    const char *harm = fault ? set_fault(fault) : "";
    if (!harm) {
        fprintf(stderr, "guests: this build has no fault '%s'\n", fault);
        return 2;
    }

    for (int run = seed; run < seed + runs; run++) {
        g_autofree char *failure = run_history((guint64)run, is_traced);
        if (failure && g_str_has_suffix(failure, harm)) {
            printf("BROKEN with seed %d: %s\n", run, failure);
            return fault ? 0 : 1;
        }
    }

    printf("%d histories of %d steps, and nothing found\n", runs, STEPS);
    return fault ? 1 : 0;
}
