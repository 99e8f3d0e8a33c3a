/* A simulated agent: it feeds its ledger, and carries out what guest_reconcile() returns. */
#include "agent/store/guest_record.h"
#include "backend/base/each.h"
#include "backend/guest/spec/traits.h"
#include "tests/sim/guests_world.h"

#include <stdio.h>
#include <string.h>

const char *const world_natives[PLACES] = {"/a",
                                           "/b",
                                           "/c",
                                           "/d",
                                           "00000000-0000-4000-8000-000000000004",
                                           "00000000-0000-4000-8000-000000000005",
                                           "00000000-0000-4000-8000-000000000006"};
static const char *const node_names[NODES] = {"node0", "node1", "node2"};

void world_trace(const Node *node, const char *format, ...)
{
    if (!node->world->is_traced)
        return;

    va_list arguments;
    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    printf("node%d: %s\n", node->index, text);
}

void world_fail(const Node *node, int place, const char *what)
{
    if (!node->world->failure)
        node->world->failure =
            g_strdup_printf("%s on node%d %s", world_natives[place], node->index, what);
}

GuestEntry world_make_entry(int number, int place)
{
    return (GuestEntry){.number = number,
                        .kind = place < PATHS ? GUEST_KIND_CT : GUEST_KIND_VM,
                        .native = world_natives[place],
                        .name = world_natives[place],
                        .state = ""};
}

gboolean claim_is_doubted(const GuestClaim *claim)
{
    return json_is_true(json_object_get(claim->entry.last_seen, "doubted"));
}

/* A container's definition is its UUID, and unknown without one. */
static guint64 hash_machine(GuestKind kind, int uuid)
{
    return kind == GUEST_KIND_VM ? 1 : (guint64)uuid;
}

/* ---- the questions ---- */

static GuestWork get_work(const GuestEntry *guest, gpointer user)
{
    static const GuestWork works[] = {
        [TASK_CREATE] = GUEST_WORK_OTHER,      [TASK_RENAME] = GUEST_WORK_REDEFINES,
        [TASK_RESTORE] = GUEST_WORK_REDEFINES, [TASK_DELETE] = GUEST_WORK_OTHER,
        [TASK_SEND] = GUEST_WORK_OTHER,        [TASK_RECEIVE] = GUEST_WORK_BRINGS};
    const Node *node = user;
    return node->task.number == guest->number ? works[node->task.type] : GUEST_WORK_NONE;
}

static gboolean is_listed(GuestKind kind, gpointer user)
{
    return ((const Node *)user)->is_listed;
}

static gboolean never(int number, gpointer user)
{
    return FALSE;
}

static gboolean always(int number, gpointer user)
{
    return TRUE;
}

static GuestAssignment get_assignment(int number, gpointer user)
{
    const Node *node = user;
    const Stored *stored = &node->copy[number];
    if (!stored->ha)
        return GUEST_UNASSIGNED;
    if (stored->ha == node)
        return stored->ha_to ? GUEST_ASSIGNED_MOVING : GUEST_ASSIGNED_HERE;
    return stored->ha_to == node ? GUEST_ASSIGNED_MOVING : GUEST_ASSIGNED_ELSEWHERE;
}

static gboolean is_steady(const char *native, gpointer user)
{
    return TRUE;
}

static gboolean was_this_node(const GuestEntry *guest, const char *node, gpointer user)
{
    return FALSE;
}

static guint64 hash_definition(int number, gpointer user)
{
    return (guint64)((const Node *)user)->world->records[number].uuid;
}

static json_t *parse_traits(const GuestEntry *guest, gpointer user)
{
    return NULL;
}

static const GuestQuestions questions = {.get_work = get_work,
                                         .is_listed = is_listed,
                                         .is_reserved = never,
                                         .is_replicated = never,
                                         .get_assignment = get_assignment,
                                         .is_steady = is_steady,
                                         .was_this_node = was_this_node,
                                         .has_definition = always,
                                         .hash_definition = hash_definition,
                                         .parse_traits = parse_traits};

/* ---- the actions ---- */

static int find_place(const char *native)
{
    int place = 0;
    while (place < PLACES - 1 && !g_str_equal(world_natives[place], native))
        place++;
    return place;
}

static void begin_transaction(Node *node, const GuestClaim *claim)
{
    const LedgerRecord *record = guest_ledger_get_record(node->ledger, claim->entry.number);
    GuestClaim *copy = guest_claim_copy(claim);
    g_ptr_array_add(node->world->claims, copy);

    const Transaction transaction = {.claim = copy, .revision = record ? record->revision : 0};
    g_array_append_val(node->transactions, transaction);
}

static void list_guest(Node *node, int place, const ReconcileAction *action)
{
    const gboolean may_differ = action->verb == RECONCILE_RENUMBER || !node->listed[place];
    if (!may_differ && node->listed[place] != action->number)
        world_fail(node, place, "changes its number without notice");
    node->listed[place] = action->verb == RECONCILE_UNLIST ? 0 : action->number;
}

static void carry_out(Node *node, const ReconcileAction *action)
{
    static const char *const verbs[] = {
        "drop", "claim",    "delete",     "write",  "unlist", "renumber", "list",
        "add",  "replaced", "late state", "remove", "rename", "unmark",   "survey"};
    if (action->claim)
        world_trace(node, "    %s %d %s, phase %d%s", verbs[action->verb], action->number,
                    action->claim->entry.native, action->claim->phase,
                    claim_is_doubted(action->claim) ? ", in doubt" : "");
    else
        world_trace(node, "    %s %d %s", verbs[action->verb], action->number,
                    action->native ? action->native : "");

    if (action->claim && (action->verb == RECONCILE_WRITE || action->verb == RECONCILE_DELETE))
        begin_transaction(node, action->claim);
    if (action->verb == RECONCILE_SURVEY)
        node->wants_survey = TRUE;
    if (action->verb == RECONCILE_UNMARK && !node->unmarking) {
        node->unmarking = action->number;
        node->unmarking_change = node->copy[action->number].change;
    }
    if (!action->native || action->verb == RECONCILE_LATE_STATE)
        return;

    const int place = find_place(action->native);
    if (action->verb == RECONCILE_REMOVE)
        node_begin_removal(node, place, action->number);
    else if (action->verb == RECONCILE_RENAME)
        node_rename_original(node, place, action->number);
    else
        list_guest(node, place, action);
}

static void reconcile(Node *node, gboolean is_surveyed)
{
    char seed[16];
    g_snprintf(seed, sizeof seed, "%d", ++node->world->serial);
    const GuestFacts facts = {.ledger = node->ledger,
                              .ask = &questions,
                              .user = node,
                              .seed = seed,
                              .has_all_records = TRUE,
                              .is_current = node->is_current,
                              .is_surveying = node->wants_survey,
                              .is_surveyed = is_surveyed};

    g_autoptr(GArray) actions = guest_reconcile(&facts);
    guest_reconcile_apply(node->ledger, actions);
    ARRAY_EACH (const ReconcileAction, action, actions)
        carry_out(node, action);
    node_write_guest_list(node);
}

void node_reconcile(Node *node)
{
    reconcile(node, FALSE);
}

/* ---- the drivers ---- */

static json_t *make_traits(const Machine *machine)
{
    g_autofree char *uuid = machine->uuid ? g_strdup_printf("u%d", machine->uuid) : NULL;
    g_autofree char *root = g_strdup_printf("r%d", machine->root);
    g_autofree char *directory = g_strdup_printf("d%d", machine->directory);
    return guest_traits_json(&(GuestTraits){
        .uuid = uuid, .root = "/root", .root_stamp = root, .directory_stamp = directory});
}

gboolean node_is_reported(const Node *node, int place)
{
    return memcmp(&node->machines[place], &node->reported[place], sizeof(Machine)) == 0;
}

gboolean node_report(Node *node, int place)
{
    if (!node->ledger || node_is_reported(node, place))
        return FALSE;

    const Machine *machine = &node->machines[place];
    const GuestEntry entry = world_make_entry(0, place);
    node->reported[place] = *machine;
    world_trace(node, "  reports guest %d at %s", machine->guest, entry.native);

    if (machine->guest) {
        const LedgerReport report = {.kind = entry.kind,
                                     .native = entry.native,
                                     .name = machine->is_renamed ? "renamed" : entry.name,
                                     .state = machine->runs ? "running" : "stopped",
                                     .traits = place < PATHS ? make_traits(machine) : NULL,
                                     .definition = hash_machine(entry.kind, machine->uuid)};
        guest_ledger_set_report(node->ledger, &report);
        json_decref(report.traits);
    } else {
        guest_ledger_remove_report(node->ledger, entry.native);
        node->listed[place] = 0;
    }
    node_reconcile(node);
    return TRUE;
}

gboolean node_survey(Node *node)
{
    if (!node->ledger || !node->wants_survey)
        return FALSE;

    /* PLACES is prime, so that every stride reaches all of them. */
    const guint first = random_below(&node->world->random, PLACES);
    const guint stride = 1 + random_below(&node->world->random, PLACES - 1);
    for (guint i = 0; i < PLACES; i++)
        node_report(node, (int)((first + i * stride) % PLACES));

    world_trace(node, "  ends a survey");
    node->wants_survey = FALSE;
    node->is_listed = TRUE;
    reconcile(node, TRUE);
    return TRUE;
}

/* ---- the store ---- */

void world_log(World *world, Stored *stored)
{
    stored->change = world->log->len + 1;
    g_array_append_val(world->log, *stored);
}

static void add_marks(Node *node, const Stored *stored)
{
    const Mark *left = &stored->left[node->index];
    const GuestEntry *entry = &stored->claim->entry;
    if (left->native) {
        g_autofree char *uuid = left->uuid ? g_strdup_printf("u%d", left->uuid) : NULL;
        const guint64 definition =
            left->has_own_data ? 0 : hash_machine(entry->kind, left->uuid);
        guest_ledger_add_mark(node->ledger, &(GuestOriginal){.native = left->native,
                                                             .kind = entry->kind,
                                                             .successor = stored->number,
                                                             .shares_disks = TRUE,
                                                             .definition = definition,
                                                             .uuid = uuid});
    }

    if (!stored->successor || stored->node != node->index)
        return;
    if (node->copy[stored->successor].claim)
        guest_ledger_add_mark(node->ledger, &(GuestOriginal){.native = entry->native,
                                                             .kind = entry->kind,
                                                             .number = stored->number,
                                                             .successor = stored->successor,
                                                             .rename = "renamed"});
}

static void read_marks(Node *node)
{
    guest_ledger_clear_marks(node->ledger);
    for (const Stored *stored = node->copy; stored < node->copy + NUMBERS_MAX; stored++)
        if (stored->claim)
            add_marks(node, stored);
}

static void apply_entry(Node *node, guint index)
{
    const Stored *stored = &g_array_index(node->world->log, Stored, index);
    const gboolean has_same_record = node->copy[stored->number].revision == stored->revision;
    node->copy[stored->number] = *stored;
    if (has_same_record)
        return;
    if (!stored->claim) {
        guest_ledger_set_record(node->ledger, stored->number, NULL);
        return;
    }

    const LedgerRecord record = {.entry = stored->claim->entry,
                                 .node = node_names[stored->node],
                                 .from = stored->from < 0 ? "" : node_names[stored->from],
                                 .revision = stored->revision,
                                 .is_local = stored->node == node->index};
    guest_ledger_set_record(node->ledger, stored->number, &record);
}

gboolean node_apply_log(Node *node)
{
    World *world = node->world;
    if (!node->ledger || node->is_cut_off)
        return FALSE;
    if (node->applied == world->log->len && node->is_current)
        return FALSE;

    for (guint n = 1 + random_below(&world->random, 4); n && node->applied < world->log->len;
         n--)
        apply_entry(node, node->applied++);
    read_marks(node);
    world_trace(node, "  has revision %u of %u", node->applied, world->log->len);

    if (!node->is_current && node->applied == world->log->len) {
        node->is_current = TRUE;
        guest_ledger_retry(node->ledger);
    }
    node_reconcile(node);
    return TRUE;
}

void node_catch_up(Node *node)
{
    while (node_apply_log(node))
        continue;
}

static void commit(const Node *node, Transaction *transaction)
{
    World *world = node->world;
    const int number = transaction->claim->entry.number;
    Stored *stored = &world->records[number];
    transaction->is_decided = TRUE;
    if (stored->revision != transaction->revision)
        return;

    if (!stored->claim)
        *stored = (Stored){.number = number, .node = node->index, .from = -1};
    if (stored->node != node->index)
        stored->from = stored->node;
    stored->node = node->index;
    stored->claim = transaction->claim;
    stored->revision = world->log->len + 1;
    if (guest_claim_is_pending_delete(transaction->claim))
        *stored = (Stored){.number = number};

    world_log(world, stored);
    world_trace(node, "  commits %d as revision %u", number, world->log->len);
}

gboolean node_advance_transaction(Node *node)
{
    if (node->transactions->len == 0)
        return FALSE;

    Transaction *first = &g_array_index(node->transactions, Transaction, 0);
    if (!first->is_decided && !node->is_cut_off) {
        commit(node, first);
        return TRUE;
    }

    /* Watchers hear of a change before its writer does. */
    if (node_apply_log(node))
        return TRUE;

    const int number = first->claim->entry.number;
    g_array_remove_index(node->transactions, 0);
    world_trace(node, "  has %s for %d", node->is_cut_off ? "a refusal" : "an answer", number);
    guest_ledger_end_transaction(node->ledger, number, node->is_cut_off);
    node_reconcile(node);
    return TRUE;
}

/* ---- the agent's process ---- */

void node_start(Node *node)
{
    world_trace(node, "starts at revision %u", node->applied);
    node->ledger = guest_ledger_new(node_names[node->index]);
    node->wants_survey = TRUE;
    for (guint i = 0; i < node->applied; i++)
        apply_entry(node, i);
    read_marks(node);
    node_reconcile(node);

    for (int place = 0; place < PATHS; place++)
        if (node->held[place])
            guest_ledger_recall_held(node->ledger, node->held[place], world_natives[place]);

    const Task *task = &node->task;
    const GuestEntry entry = world_make_entry(task->number, task->place);
    if (task->type == TASK_RECEIVE)
        guest_ledger_expect_arrival(node->ledger, &entry);
    if (task->type == TASK_RENAME)
        guest_ledger_expect_rename(node->ledger, task->number, world_natives[task->to]);
    node_reconcile(node);
}

void node_kill(Node *node)
{
    world_trace(node, "is killed");
    ARRAY_EACH (Transaction, transaction, node->transactions)
        if (!transaction->is_decided && !node->is_cut_off &&
            random_once_in(&node->world->random, 2))
            commit(node, transaction);
    g_array_set_size(node->transactions, 0);

    g_clear_pointer(&node->ledger, guest_ledger_free);
    memset(node->reported, 0, sizeof node->reported);
    memset(node->listed, 0, sizeof node->listed);
    memset(node->copy, 0, sizeof node->copy);
    memset(node->removing, 0, sizeof node->removing);
    memset(node->removed, 0, sizeof node->removed);
    node->unmarking = 0;
    node->is_listed = node->is_current = FALSE;

    /* A creation has no task before it has a number. */
    if (!node->task.number)
        node->task = (Task){0};
}

const GuestClaim *node_get_claim(const Node *node, int place)
{
    if (!node->listed[place] || !node_is_reported(node, place))
        return NULL;

    const LedgerReport *report =
        g_hash_table_lookup(node->ledger->reports, world_natives[place]);
    const GuestClaim *claim = guest_ledger_get_claim(node->ledger, node->listed[place]);
    return report->is_judged && claim && claim->is_present ? claim : NULL;
}

gboolean node_is_settled(const Node *node, int place)
{
    const GuestClaim *claim = node_get_claim(node, place);
    if (!claim || claim->revision != node->world->records[claim->entry.number].revision)
        return FALSE;
    return !claim_is_doubted(claim) && guest_ledger_is_stored(node->ledger, claim);
}
