/* Answers the questions of guest_reconcile() from the agent's tasks, drivers and store. */
#include "agent/cluster/cluster.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/base/each.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ranges.h"

#include <string.h>

enum { ASK_AGAIN_MS = 500, REMOVE_AGAIN_US = 5 * G_USEC_PER_SEC };

/* The tables are filled at the first question that needs them. */
typedef struct {
    GuestTable *table;
    GHashTable *works;    /* number -> GuestWork */
    GHashTable *reserved; /* numbers */
    json_t *retired;      /* ranges */
    gboolean is_passing;  /* an answer will change without notice */
} Answers;

static GuestWork classify_task(const TaskManager *manager, const TaskInfo *task)
{
    const TaskKind *kind = task_manager_get_hooks(manager)->find(task->method);
    const WireMethod *method = wire_method_find(task->method);
    if (!kind || !method || task->state == TASK_QUEUED)
        return GUEST_WORK_OTHER;

    if (kind->redefines)
        return GUEST_WORK_REDEFINES;
    if (kind->takes_over || method->receives)
        return GUEST_WORK_BRINGS;
    return GUEST_WORK_OTHER;
}

/* A task counts until clients see its end. That is after the driver has reported the result,
 * also if the agent was down meanwhile. */
static GHashTable *list_works(const TaskManager *manager)
{
    GHashTable *works = g_hash_table_new(NULL, NULL);
    if (!manager || !task_manager_get_engine(manager))
        return works;

    g_autoptr(GPtrArray) tasks = task_engine_list(task_manager_get_engine(manager), G_MAXUINT);
    PTR_EACH (const TaskInfo, task, tasks) {
        if (task_manager_has_ended(manager, task))
            continue;

        gpointer number = GINT_TO_POINTER(guest_number_in_id(task->object));
        const GuestWork work = classify_task(manager, task);
        if (work > GPOINTER_TO_UINT(g_hash_table_lookup(works, number)))
            g_hash_table_insert(works, number, GUINT_TO_POINTER(work));
    }
    return works;
}

static GuestWork get_work(const GuestEntry *guest, gpointer user)
{
    Answers *answers = user;
    if (!answers->works)
        answers->works = list_works(answers->table->agent->tasks);

    const GuestWork work =
        GPOINTER_TO_UINT(g_hash_table_lookup(answers->works, GINT_TO_POINTER(guest->number)));
    answers->is_passing |= work != GUEST_WORK_NONE;
    return work;
}

static gboolean is_listed(GuestKind kind, gpointer user)
{
    const Answers *answers = user;
    return guest_table_get_driver(answers->table, kind)->health == GUEST_DRIVER_OK;
}

static gboolean is_reserved(int number, gpointer user)
{
    Answers *answers = user;
    const GuestDocuments *documents = answers->table->documents;
    if (!answers->retired)
        answers->retired = guest_documents_list_retired(documents);
    if (ranges_contain(answers->retired, number))
        return TRUE;

    if (!answers->reserved)
        answers->reserved = guest_numbers_still_referenced(documents->store);

    /* Firewall rules may be stored before their guest exists. */
    return g_hash_table_contains(answers->reserved, GINT_TO_POINTER(number)) ||
           guest_document_find(documents, number, "/gantry");
}

static gboolean is_replicated(int number, gpointer user)
{
    const Answers *answers = user;
    g_autofree char *path = g_strdup_printf(REPLICA_FOLDER "/%d", number);
    return store_get(answers->table->agent->store, path) != NULL;
}

static GuestAssignment get_assignment(int number, gpointer user)
{
    const Agent *agent = ((const Answers *)user)->table->agent;
    g_autofree char *path = ha_guest_store_path(number);
    g_autoptr(json_t) managed = document_read(agent->store, path, NULL);
    const char *node = wire_get_string(managed, "node", NULL);
    const char *to = wire_get_string(managed, "to", "");
    if (!node)
        return GUEST_UNASSIGNED;

    if (g_str_equal(node, agent->node))
        return *to ? GUEST_ASSIGNED_MOVING : GUEST_ASSIGNED_HERE;
    return g_str_equal(to, agent->node) ? GUEST_ASSIGNED_MOVING : GUEST_ASSIGNED_ELSEWHERE;
}

static gboolean has_just_resisted_removal(const Guest *guest)
{
    return guest->removal_failed &&
           g_get_monotonic_time() < guest->removal_failed + REMOVE_AGAIN_US;
}

static gboolean is_steady(const char *native, gpointer user)
{
    Answers *answers = user;
    const Guest *guest = guest_table_find_by_uuid_or_path(answers->table, native);
    if (guest && guest_state_is_stable(guest) && !has_just_resisted_removal(guest))
        return TRUE;

    answers->is_passing = TRUE;
    return FALSE;
}

/* The machine has left the cluster, was renamed, and may have joined again with the guest. */
static gboolean was_this_node(const GuestEntry *guest, const char *node, gpointer user)
{
    const GuestTable *table = ((const Answers *)user)->table;
    if (store_is_standalone(table->agent->store))
        return TRUE;

    return cluster_manager_node_has_left(table->agent->cluster, node) &&
           guest_prejoin_matches_cluster_guest(table->documents, guest);
}

static gboolean has_definition(int number, gpointer user)
{
    const Answers *answers = user;
    return guest_document_find(answers->table->documents, number, "/definition") != NULL;
}

static guint64 hash_definition(int number, gpointer user)
{
    const Answers *answers = user;
    g_autofree char *text =
        guest_documents_dup_text(answers->table->documents, number, "/definition");
    return text ? guest_definition_hash(text, strlen(text)) : 0;
}

static json_t *parse_traits(const GuestEntry *guest, gpointer user)
{
    const Answers *answers = user;
    g_autofree char *text =
        guest_documents_dup_text(answers->table->documents, guest->number, "/definition");
    return text ? guest_driver_of(guest->kind)->parse_traits(text) : NULL;
}

static const GuestQuestions questions = {.get_work = get_work,
                                         .is_listed = is_listed,
                                         .is_reserved = is_reserved,
                                         .is_replicated = is_replicated,
                                         .get_assignment = get_assignment,
                                         .is_steady = is_steady,
                                         .was_this_node = was_this_node,
                                         .has_definition = has_definition,
                                         .hash_definition = hash_definition,
                                         .parse_traits = parse_traits};

gboolean guest_table_will_remove_original(GuestTable *table, const char *native)
{
    Answers answers = {.table = table};
    const GuestFacts facts = {
        .ledger = table->documents->ledger, .ask = &questions, .user = &answers};
    return guest_reconcile_will_remove_original(&facts, native);
}

GArray *guest_table_reconcile(const GuestFacts *facts, gpointer table)
{
    Answers answers = {.table = table};
    GuestFacts all = *facts;
    all.ask = &questions;
    all.user = &answers;
    PTR_EACH (const GuestTableDriver, driver, answers.table->drivers)
        all.is_surveying |= driver->is_surveying;

    GArray *actions = guest_reconcile(&all);

    if (answers.is_passing)
        guest_documents_reconcile_within(answers.table->documents, ASK_AGAIN_MS);
    g_clear_pointer(&answers.works, g_hash_table_unref);
    g_clear_pointer(&answers.reserved, g_hash_table_unref);
    json_decref(answers.retired);
    return actions;
}
