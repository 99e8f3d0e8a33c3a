/* inventory/definitions - keeps the store's copies of the local guest definitions up to date.
 *
 * A driver's summary includes the hash of the guest's saved definition. If it differs from that
 * of the store's copy, a worker reads the definition, and it is stored verbatim. An event
 * records the change and, if known, who made it. If the store is not writable,
 * guest_definitions_flush() retries. Snapshot records that are not in the definition are
 * stored in the same way. */
#include "agent/core/events.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/settings.h"
#include "agent/guest/timeline/record.h"
#include "agent/task/engine.h"
#include "agent/task/manager.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/guest/migration/replicator.h"

#include <string.h>

enum { READ_DEADLINE = 20000 /* ms */ };

typedef struct {
    GuestTable *table;
    const GuestDriver *driver;
    char *native, *name, *actor;
    char *holder;  /* ID of the last task that had the guest locked at a change; or NULL */
    json_t *cause; /* of the latest change, for the timeline; or NULL */
    int number;
    guint64 hash;             /* hash of the definition, as reported by the driver */
    guint64 stored;           /* hash of the definition in the store; 0: none */
    gboolean busy;            /* a read or write is in progress */
    guint64 given_up;         /* hash of a definition that could not be stored; 0: none */
    guint64 snapshots;        /* hash of the snapshot records, as reported by the driver */
    guint64 stored_snapshots; /* hash of the snapshot records stored or being stored */
} Definition;

static void guest_definition_free(gpointer data)
{
    Definition *definition = data;
    g_free(definition->native);
    g_free(definition->name);
    g_free(definition->actor);
    g_free(definition->holder);
    json_decref(definition->cause);
    g_free(definition);
}

static void sync_definition_if_changed(Definition *definition);

/* ---- writing ---- */

/* Lets a callback look up a guest's Definition, which may have been freed in the meantime. */
typedef struct {
    GuestTable *table;
    char *native;
    int number;
    guint64 hash;
    gboolean fresh;
    char *id;
    char *before, *after; /* the definitions; before is NULL for the first one */
    json_t *cause;
} DefinitionRef;

static void log_definition_change(const Definition *definition)
{
    g_autofree char *id =
        g_strdup_printf("%s/%d", guest_kind_name(definition->driver->kind), definition->number);
    event_log_add(definition->table->agent->events, EVENT_INFO, id, definition->actor,
                  definition->actor ? "the definition of %s was changed"
                                    : "the definition of %s was changed outside of Gantry",
                  definition->name);
}

/* Stops retrying until the definition or store changes: an oversized definition fails again. */
static void stop_retrying(Definition *definition, guint64 hash, const GError *error)
{
    definition->given_up = hash;
    if (wire_error_code(error) != WIRE_ERROR_LIMIT)
        return;
    g_autofree char *id =
        g_strdup_printf("%s/%d", guest_kind_name(definition->driver->kind), definition->number);
    event_log_add(definition->table->agent->events, EVENT_WARNING, id, NULL,
                  "cannot save the definition of %s in the cluster's store: %s",
                  definition->name, error->message);
}

static void on_definition_saved(const GError *error, gpointer user)
{
    DefinitionRef *saving = user;
    if (!error && saving->before && !g_str_equal(saving->before, saving->after))
        timeline_add_definition(saving->table->timeline, saving->id, saving->before,
                                saving->after, saving->cause);

    Definition *definition = g_hash_table_lookup(saving->table->definitions, saving->native);
    if (definition) {
        definition->busy = FALSE;
        if (error)
            stop_retrying(definition, saving->hash, error);
        if (!error && definition->number == saving->number) {
            definition->stored = saving->hash;
            if (!saving->fresh)
                log_definition_change(definition);
            g_clear_pointer(&definition->actor, g_free);
            sync_definition_if_changed(definition);
        }
    }
    g_free(saving->native);
    g_free(saving->id);
    g_free(saving->before);
    g_free(saving->after);
    json_decref(saving->cause);
    g_free(saving);
}

/* ---- reading ---- */

typedef struct {
    GuestTable *table; /* not for the worker thread */
    const GuestDriver *driver;
    char *native;
    GuestSettings settings;
} ReadJob;

static void definition_read_job_free(gpointer data)
{
    ReadJob *reading = data;
    g_free(reading->native);
    g_free(reading);
}

typedef struct {
    char *text;
    char *files;     /* for guest/NUMBER/files */
    char *snapshots; /* for guest/NUMBER/snapshots; NULL if they cannot be read */
} ReadResult;

static void definition_read_result_free(gpointer data)
{
    ReadResult *read = data;
    g_free(read->text);
    g_free(read->files);
    g_free(read->snapshots);
    g_free(read);
}

#define NO_SNAPSHOTS "{}"

static gpointer read_guest_definition_in_worker(gpointer data, GError **error)
{
    const ReadJob *reading = data;
    char *text =
        reading->driver->get_definition(&reading->settings, reading->native, TRUE, error);
    if (!text)
        return NULL;

    g_autoptr(GuestRefs) refs = guest_refs_new_path_index(NULL);
    guest_refs_set_current_path_user(refs, reading->native);
    (void)reading->driver->collect_definition_paths(text, refs, NULL);
    char *files = guest_refs_serialize_used_paths(refs);

    const GuestReplicator *replicator = guest_replicator_for_kind(reading->driver->kind);
    g_autoptr(GError) failure = NULL;
    char *snapshots = NULL;
    if (replicator->records)
        snapshots = replicator->records(reading->native, &failure);
    if (!snapshots && !failure)
        snapshots = g_strdup(NO_SNAPSHOTS);

    ReadResult *read = g_new(ReadResult, 1);
    *read = (ReadResult){text, files, snapshots};
    return read;
}

static void save_snapshots_document_if_changed(const Definition *definition, const char *text)
{
    GuestDocuments *documents = definition->table->documents;
    g_autofree char *stored =
        guest_documents_dup_text(documents, definition->number, "/snapshots");
    if (!g_str_equal(text, stored ? stored : NO_SNAPSHOTS))
        guest_documents_set_text(documents, definition->number, "/snapshots", text, NULL, NULL);
}

static void hash_stored_guest_definition(Definition *definition, int number)
{
    const GuestDocuments *documents = definition->table->documents;
    g_autoptr(GBytes) copy = guest_documents_get_definition(documents, number);
    g_autofree char *records = guest_documents_dup_text(documents, number, "/snapshots");

    gsize size;
    const char *text = copy ? g_bytes_get_data(copy, &size) : NULL;
    definition->stored = text ? guest_definition_hash(text, size) : 0;
    definition->stored_snapshots = records && !g_str_equal(records, NO_SNAPSHOTS)
                                       ? guest_definition_hash(records, strlen(records))
                                       : 0;
}

static gboolean should_store_guest_definition(const Definition *definition)
{
    return definition->hash != definition->stored && definition->hash != definition->given_up;
}

static void save_definition_to_store(Definition *definition, const char *text)
{
    size_t length = strlen(text);
    DefinitionRef *saving = g_new(DefinitionRef, 1);
    *saving = (DefinitionRef){
        .table = definition->table,
        .native = g_strdup(definition->native),
        .number = definition->number,
        .hash = guest_definition_hash(text, length),
        .fresh = definition->stored == 0,
        .id = g_strdup_printf("%s/%d", guest_kind_name(definition->driver->kind),
                              definition->number),
        .before = guest_documents_dup_text(definition->table->documents, definition->number,
                                           "/definition"),
        .after = g_strdup(text),
        .cause = json_incref(definition->cause)};
    guest_documents_set_text(definition->table->documents, definition->number, "/definition",
                             text, on_definition_saved, saving);
}

static void on_guest_definition_read(gpointer result, const GError *error, gpointer user)
{
    const ReadJob *reading = user;
    ReadResult *read = result;
    Definition *definition = g_hash_table_lookup(reading->table->definitions, reading->native);
    if (definition && read && read->snapshots)
        save_snapshots_document_if_changed(definition, read->snapshots);

    if (definition && read && should_store_guest_definition(definition)) {
        guest_documents_set_text(reading->table->documents, definition->number, "/files",
                                 read->files, NULL, NULL);
        save_definition_to_store(definition, read->text);
    } else if (definition) {
        definition->busy = FALSE;
        if (read)
            sync_definition_if_changed(definition);
        else
            hash_stored_guest_definition(definition, definition->number);
    }

    g_clear_pointer(&read, definition_read_result_free);
}

static void sync_definition_if_changed(Definition *definition)
{
    GuestTable *table = definition->table;
    if (definition->busy || definition->hash == 0 ||
        (!should_store_guest_definition(definition) &&
         definition->snapshots == definition->stored_snapshots) ||
        !guest_documents_is_vmid_claimed_here(table->documents, definition->number))
        return;

    definition->busy = TRUE;
    definition->stored_snapshots = definition->snapshots;

    ReadJob *reading = g_new0(ReadJob, 1);
    *reading = (ReadJob){table, definition->driver, g_strdup(definition->native),
                         agent_get_guest_settings(table->agent)};
    worker_submit(table->agent->workers,
                  &(WorkerJob){.key = definition->driver->name,
                               .deadline = READ_DEADLINE,
                               .run = read_guest_definition_in_worker,
                               .data = reading,
                               .free_data = definition_read_job_free,
                               .free_result = definition_read_result_free,
                               .done = on_guest_definition_read,
                               .user = reading});
}

/* ---- the table of definitions ---- */

/* A task of another guest can change this one: a clone takes a snapshot of its running source.
 * Returns the owner of such a task, or NULL. Its last change may be reported after its end. */
static const char *find_owner_of_holder(Definition *definition, const char *id)
{
    const TaskManager *tasks = definition->table->agent->tasks;
    const TaskEngine *engine = tasks ? task_manager_get_engine(tasks) : NULL;
    if (!engine)
        return NULL;

    const TaskInfo *task = task_engine_find_by_object(engine, id);
    if (task) {
        text_replace_with_copy(&definition->holder, task->id);
        return task->owner;
    }
    if (!definition->holder)
        return NULL;

    task = task_engine_find_task_info(engine, definition->holder);
    const double now = (double)g_get_real_time() / G_USEC_PER_SEC;
    if (!task || now - task->ended > GUEST_SETTLE_MS / 1000.0)
        return NULL;
    return task->owner;
}

void guest_definitions_update(GuestTable *table, const Guest *guest, const char *actor)
{
    const GuestSummary *summary = guest->summary;
    Definition *definition = g_hash_table_lookup(table->definitions, summary->native);
    if (!definition) {
        definition = g_new(Definition, 1);
        *definition = (Definition){table, guest->driver, g_strdup(summary->native)};
        g_hash_table_insert(table->definitions, definition->native, definition);
    }

    if (definition->number != guest->number)
        hash_stored_guest_definition(definition, guest->number);
    definition->number = guest->number;
    text_replace_with_copy(&definition->name, summary->name);
    if (!actor && definition->hash != summary->definition)
        actor = find_owner_of_holder(definition, guest->id);
    if (actor && definition->hash != summary->definition)
        text_replace_with_copy(&definition->actor, actor);
    if (definition->hash != summary->definition)
        wire_json_unref_and_set(&definition->cause,
                                timeline_find_cause(table->timeline, guest->id));
    definition->hash = summary->definition;
    definition->snapshots = summary->snapshots;

    timeline_observe_guest(table->timeline, guest);
    sync_definition_if_changed(definition);
}

void guest_definitions_flush(GuestTable *table)
{
    HASH_EACH (Definition, definition, table->definitions) {
        hash_stored_guest_definition(definition, definition->number);
        definition->given_up = 0;
        sync_definition_if_changed(definition);
    }
}

GHashTable *guest_definitions_new(void)
{
    return g_hash_table_new_full(g_str_hash, g_str_equal, NULL, guest_definition_free);
}
