#include "agent/guest/recovery/start_gate.h"

#include "agent/cluster/cluster.h"
#include "agent/core/events.h"
#include "agent/core/inventory.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/supervisor.h"
#include "agent/guest/recovery/originals.h"
#include "agent/guest/recovery/site_marks.h"
#include "agent/storage/catalog.h"
#include "agent/store/guest_record.h"
#include "agent/task/start.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/text.h"
#include "backend/ha/gate_files.h"
#include "backend/storage/document.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/params/results.h"

#include <fcntl.h>
#include <string.h>

#define HELD_LIST      "/run/gantry-held-guests"
#define AUTOSTART_LIST "/var/lib/gantry/autostart-guests"
#define QUORUM_MARK    "/run/gantry-had-quorum"

enum {
    DEADLINE = 20000 /* ms */,
    LISTING_PAUSE = 5 /* seconds */,
    MARKS_LIFETIME = 30 /* seconds until they are read again */,
    SUBMITTING = 5 /* seconds that a start may take to become a task */,
};

struct StartGate {
    GuestTable *table;
    guint timer, ticks;
    GHashTable *held, *autostart, *deferred; /* sets of native identifiers */
    GHashTable *opened; /* native identifier -> the tick of its guest.start */
    gboolean held_changed, autostart_changed; /* since the file was written */
    gboolean is_writing, is_listing;
    gboolean had_quorum, has_quorum_mark; /* since the boot */
    json_t *marks;                        /* the result of recovery.marks; NULL: unknown */
    guint next_listing;                   /* a tick */
    gboolean has_unmarked;                /* since this node has regained quorum */
};

/* ---- the files ---- */

gboolean start_gate_check(const char *native, GError **error)
{
    g_autofree char *text = io_read_text(HELD_LIST);
    if (!text)
        text = io_read_text(AUTOSTART_LIST);
    if (!text || !ha_guest_list_text_has_line(text, native))
        return TRUE;
    if (ha_has_force_start_marker(native))
        return TRUE;

    return wire_fail(
        error, WIRE_ERROR_STATE,
        "the guest may have been recovered on another node or site while this one was "
        "away, so only Gantry starts it: see 'gantry guest show'. Without the "
        "agent, run 'gantryd let-start %s' first",
        native);
}

static GHashTable *parse_list(const char *text)
{
    GHashTable *natives = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    SPLIT_EACH (line, text, "\n")
        if (*line)
            g_hash_table_add(natives, g_strdup(line));
    return natives;
}

static char *format_list(GHashTable *natives)
{
    GString *text = g_string_new(NULL);
    HASH_EACH (const char, native, natives)
        g_string_append_printf(text, "%s\n", native);
    return g_string_free(text, FALSE);
}

/* /run is in memory, so this does not block. A failed write is repeated at the next tick. */
static void save_held_list(StartGate *gate)
{
    if (!gate->held_changed)
        return;

    g_autofree char *text = format_list(gate->held);
    gate->held_changed = !io_replace_file(AT_FDCWD, HELD_LIST, text, strlen(text), 0600, FALSE);
}

static gpointer write_autostart_list(gpointer text, GError **error)
{
    (void)io_replace_path(AUTOSTART_LIST, text, -1, 0600, error);
    return NULL;
}

static void on_autostart_list_written(gpointer unused, const GError *error, gpointer user)
{
    StartGate *gate = user;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        return;

    gate->is_writing = FALSE;
    if (!error)
        return;
    g_info("cannot write the list of guests with autostart: %s", error->message);
    gate->autostart_changed = TRUE;
}

static void save_autostart_list(StartGate *gate)
{
    if (!gate->autostart_changed || gate->is_writing)
        return;

    /* Without the other list, this one would take effect before the next boot. */
    gate->held_changed = TRUE;
    save_held_list(gate);

    gate->autostart_changed = FALSE;
    gate->is_writing = TRUE;
    worker_submit(gate->table->agent->workers,
                  &(WorkerJob){.key = "the list of guests with autostart",
                               .deadline = DEADLINE,
                               .run = write_autostart_list,
                               .data = format_list(gate->autostart),
                               .free_data = g_free,
                               .done = on_autostart_list_written,
                               .user = gate});
}

/* ---- keeping the lists current ---- */

static gboolean has_native_autostart(const GuestTable *table, const Guest *guest)
{
    return guest->summary->autostart && !table->agent->supervisor->has(table->agent, guest);
}

/* Whether another node or site can take the guest over. */
static gboolean has_rival(const GuestTable *table, const char *native)
{
    if (!store_is_standalone(table->agent->store))
        return TRUE;
    if (guest_site_marks_are_empty(table))
        return FALSE;

    const int number = guest_documents_get_vmid(table->documents, native);
    return guest_site_hold_get_site(table, number) != NULL;
}

static void update_autostart_list(StartGate *gate)
{
    const GuestTable *table = gate->table;

    HASH_EACH (const char, native, gate->autostart) {
        /* A guest stays listed while its driver is down. */
        const Guest *guest = guest_table_find_by_uuid_or_path(table, native);
        const gboolean stays = guest ? has_native_autostart(table, guest)
                                     : guest_documents_get_vmid(table->documents, native) ||
                                           g_hash_table_contains(gate->held, native);
        if (stays && has_rival(table, native))
            continue;
        HASH_REMOVE(native);
        gate->autostart_changed = TRUE;
    }

    HASH_EACH (const Guest, guest, table->by_native)
        if (has_native_autostart(table, guest) && has_rival(table, guest->summary->native))
            gate->autostart_changed |=
                g_hash_table_add(gate->autostart, g_strdup(guest->summary->native));
}

/* An original that a person has started may reboot, or be restarted by a backup. */
static gboolean is_in_use(const StartGate *gate, const char *native)
{
    const Guest *guest = guest_table_find_by_uuid_or_path(gate->table, native);
    if (!guest)
        return FALSE;
    return g_hash_table_contains(gate->opened, native) ||
           guest_state_is_active(guest->summary->state) ||
           guest_table_guest_has_task(gate->table, guest->id);
}

static gboolean is_running(const StartGate *gate, const char *native)
{
    const Guest *guest = guest_table_find_by_uuid_or_path(gate->table, native);
    return guest && guest_state_is_active(guest->summary->state);
}

/* An arriving guest is started by its restore. HA holds its own guests until the record is
 * read, and must find the gate open at once. */
static gboolean is_held_for_site(const StartGate *gate, int number, const char *native)
{
    const SiteHold hold = guest_site_hold_get(gate->table, number);
    if (hold >= SITE_HOLD_LEAVING)
        return TRUE;
    if (hold == SITE_HOLD_NONE || hold == SITE_HOLD_ARRIVING || is_in_use(gate, native))
        return FALSE;

    g_autofree char *managed = ha_guest_store_path(number);
    return !store_get(gate->table->agent->store, managed);
}

/* Returns a new set of native identifiers. It includes guests whose driver is down. */
static GHashTable *list_held_for_sites(const StartGate *gate)
{
    GHashTable *natives = parse_list(NULL);
    HASH_EACH (const json_t, mark, guest_site_marks_get_all(gate->table)) {
        GuestKind kind;
        const int number = GPOINTER_TO_INT(HASH_KEY(mark));
        const char *native = guest_table_get_uuid_or_path(gate->table, number, &kind);
        if (native && is_held_for_site(gate, number, native))
            g_hash_table_add(natives, g_strdup(native));
    }

    HASH_EACH (const Guest, guest, gate->table->by_native)
        if (guest_site_hold_get(gate->table, guest->number) == SITE_HOLD_FOREIGN)
            g_hash_table_add(natives, g_strdup(guest->summary->native));
    return natives;
}

static void update_held_list(StartGate *gate)
{
    const GuestLedger *ledger = guest_table_get_ledger(gate->table);
    g_autoptr(GHashTable) for_sites = list_held_for_sites(gate);

    HASH_EACH (const char, native, for_sites)
        gate->held_changed |= g_hash_table_add(gate->held, g_strdup(native));

    HASH_EACH (const char, native, gate->held) {
        if (g_hash_table_contains(for_sites, native))
            continue;
        if (guest_ledger_find_original(ledger, native) && !is_running(gate, native))
            continue;
        HASH_REMOVE(native);
        gate->held_changed = TRUE;
    }

    HASH_EACH (const GuestOriginal, mark, ledger->marks)
        if (guest_ledger_find_original(ledger, mark->native) && !is_in_use(gate, mark->native))
            gate->held_changed |= g_hash_table_add(gate->held, g_strdup(mark->native));
}

void start_gate_update_site_holds(GuestTable *table)
{
    if (!table->gate->had_quorum)
        return;

    update_held_list(table->gate);
    save_held_list(table->gate);
}

/* ---- before the first quorum ---- */

static gboolean awaits_quorum(const StartGate *gate)
{
    const Agent *agent = gate->table->agent;
    if (gate->had_quorum || store_state(agent->store) == STORE_WORKING)
        return FALSE;
    return cluster_manager_corosync_conf(agent->cluster) != NULL;
}

json_t *start_gate_list_mark_storages(const Agent *agent, const char *node)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_cluster(agent);
    json_t *names = json_array();

    JSON_MEMBERS (name, document, catalog) {
        const StorageDriver *driver = storage_driver_find(storage_document(document).kind);
        if (!driver || !(driver->contents & STORAGE_BACKUP))
            continue;

        if (storage_is_shared_by_nodes(catalog, name) &&
            storage_catalog_is_enabled_on_node(document, node))
            wire_array_add(names, name);
    }
    return names;
}

static gboolean can_read_mark_storages(const Agent *agent)
{
    g_autoptr(json_t) names = start_gate_list_mark_storages(agent, agent->node);
    STRINGS_EACH (name, wire_strings_from_json(names)) {
        const StorageItem storage =
            storage_item(inventory_find(agent->inventory, OBJECT_STORAGE, name));
        if (g_strcmp0(storage.state, "available") != 0)
            return FALSE;
    }
    return TRUE;
}

static void on_marks_read(const json_t *result, const GError *error, gpointer user)
{
    StartGate *gate = user;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        return;

    gate->is_listing = FALSE;
    gate->next_listing = gate->ticks + (error ? LISTING_PAUSE : MARKS_LIFETIME);
    wire_json_unref_and_set(&gate->marks, json_deep_copy(result));
    if (error)
        g_info("cannot read the marks of recoveries: %s", error->message);
}

/* Repeatedly, since a start delay or a schedule can start a guest long after the boot. */
static void read_marks_if_due(StartGate *gate)
{
    Agent *agent = gate->table->agent;
    if (gate->is_listing || gate->ticks < gate->next_listing || !store_is_loaded(agent->store))
        return;

    if (!can_read_mark_storages(agent)) {
        wire_json_unref_and_set(&gate->marks, NULL);
        return;
    }

    gate->is_listing = TRUE;
    request_dispatch_as_agent(agent, "recovery", "recovery.marks", json_object(), on_marks_read,
                              gate);
}

static void on_marks_removed(const json_t *result, const GError *error, gpointer user)
{
    const Agent *agent = user;
    if (error)
        g_info("cannot remove the marks of recoveries: %s", error->message);

    STRINGS_EACH (mark, recovery_unmark_result(result).kept)
        event_log_add(agent->events, EVENT_WARNING, agent->node, "recovery",
                      "cannot remove the mark %s. Delete it, or its guest waits for quorum at "
                      "each boot",
                      mark);
}

static void remove_marks_if_due(StartGate *gate)
{
    Agent *agent = gate->table->agent;
    if (store_state(agent->store) != STORE_WORKING || store_is_standalone(agent->store)) {
        gate->has_unmarked = FALSE;
        return;
    }
    if (gate->has_unmarked || !can_read_mark_storages(agent))
        return;

    gate->has_unmarked = TRUE;
    request_dispatch_as_agent(agent, "recovery", "recovery.unmark", json_object(),
                              on_marks_removed, agent);
}

static gboolean uses_shared_storage(const GuestTable *table, const Guest *guest)
{
    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(table->agent);
    g_autofree char *files = guest_table_get_guest_file_paths(table, guest->number);

    SPLIT_EACH (path, files, "\n") {
        g_autofree char *volume = NULL;
        if (storage_is_shared_by_nodes(catalog,
                                       storage_name_for_location(catalog, path, &volume)))
            return TRUE;
    }
    return FALSE;
}

static gboolean is_exempt(const GuestTable *table, int number)
{
    g_autoptr(json_t) metadata = guest_documents_read_metadata(table->documents, number);
    return guest_autostart_params(metadata).without_quorum;
}

/* Then it may have backups on its former node, which its own cannot read. */
static gboolean has_migrated(const GuestTable *table, int number)
{
    g_autoptr(json_t) record = guest_documents_read_by_number(table->documents, number);
    return guest_record(record).given.from;
}

gboolean start_gate_relies_on_marks(const GuestTable *table, int number)
{
    return !is_exempt(table, number) && !has_migrated(table, number);
}

static StartDoubt find_doubt(const GuestTable *table, const Guest *guest, const json_t *marks)
{
    if (uses_shared_storage(table, guest))
        return START_DOUBT_SHARED;
    if (is_exempt(table, guest->number))
        return START_DOUBT_NONE;

    g_autofree char *number = g_strdup_printf("%d", guest->number);
    const RecoveryMarksResult found = recovery_marks_result(marks);
    if (json_object_get(found.marked, number))
        return START_DOUBT_MARKED;
    if (has_migrated(table, guest->number))
        return START_DOUBT_MIGRATED;
    if (!marks)
        return START_DOUBT_UNREAD;
    return START_DOUBT_NONE;
}

StartDoubt start_gate_find_doubt(const GuestTable *table, const Guest *guest)
{
    if (!awaits_quorum(table->gate))
        return START_DOUBT_NONE;
    return find_doubt(table, guest, table->gate->marks);
}

const char *start_doubt_describe(StartDoubt doubt)
{
    static const char *const texts[] = {
        [START_DOUBT_SHARED] = "other nodes can use its disks",
        [START_DOUBT_MARKED] = "it was recovered on another node",
        [START_DOUBT_MIGRATED] = "its former node may recover it from a backup",
        [START_DOUBT_UNREAD] = "a shared backup storage has not been read",
    };
    return texts[doubt];
}

static gboolean is_in_cluster(const Agent *agent)
{
    return agent->guests && store_is_loaded(agent->store) && !store_is_standalone(agent->store);
}

json_t *start_gate_list_advice(const Agent *agent)
{
    const GuestTable *table = agent->guests;
    json_t *advice = json_array();
    if (!is_in_cluster(agent))
        return advice;

    HASH_EACH (const Guest, guest, table->by_native) {
        const json_t *item = inventory_find(agent->inventory, OBJECT_GUEST, guest->id);
        if (!guest_item(item).autostart || agent->supervisor->has(agent, guest))
            continue;

        const StartDoubt doubt = find_doubt(table, guest, NULL);
        if (doubt == START_DOUBT_MIGRATED)
            wire_array_add_printf(
                advice,
                "%s %s waits for quorum when %s boots, as %s. If it must "
                "not, set its autostart and order again, with --without-quorum",
                guest->id, guest->summary->name, agent->node, start_doubt_describe(doubt));
    }
    return advice;
}

gboolean start_gate_has_deferred(const GuestTable *table, const Guest *guest)
{
    if (!guest)
        return g_hash_table_size(table->gate->deferred) > 0;
    return g_hash_table_contains(table->gate->deferred, guest->summary->native);
}

/* ---- guest.start ---- */

static gboolean check_may_start_by_itself(const GuestTable *table, const Guest *guest,
                                          GError **error)
{
    const StartDoubt doubt = start_gate_find_doubt(table, guest);
    if (doubt)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s does not start by itself until %s has quorum: %s", guest->id,
                         guest->summary->name, table->agent->node, start_doubt_describe(doubt));
    if (!guest_site_hold_check(table, guest, SITE_HOLD_UNREAD, error))
        return FALSE;
    return guest_originals_check_not_held(table, guest, error);
}

static gboolean open_gate(const Request *request, const Guest *guest, GError **error)
{
    const GuestTable *table = request->agent->guests;
    StartGate *gate = table->gate;

    if (!guest_site_hold_check(table, guest, SITE_HOLD_ARRIVING, error))
        return FALSE;

    /* Only the agent's own requests, such as a schedule's, have a callback. */
    if (request->done && !check_may_start_by_itself(table, guest, error))
        return FALSE;
    if (request->caller->is_dry_run)
        return TRUE;

    g_hash_table_replace(gate->opened, g_strdup(guest->summary->native),
                         GUINT_TO_POINTER(gate->ticks));
    gate->held_changed |= g_hash_table_remove(gate->held, guest->summary->native);
    save_held_list(gate);
    return TRUE;
}

void start_gate_serve_start(Request *request)
{
    GError *error = NULL;
    const Guest *guest = guest_table_resolve(request->agent->guests,
                                             guest_start_params(request->params).guest, NULL);

    if (guest && !open_gate(request, guest, &error)) {
        text_replace_with_copy(&request->object, guest->id);
        request_fail(request, error);
        return;
    }
    task_start_from_request(request);
}

/* ---- the gate ---- */

static gboolean on_tick(gpointer user)
{
    StartGate *gate = user;
    const Store *store = gate->table->agent->store;

    gate->ticks++;
    HASH_EACH (void, tick, gate->opened)
        if (gate->ticks > GPOINTER_TO_UINT(tick) + SUBMITTING)
            HASH_REMOVE(tick);

    gate->had_quorum |= store_state(store) == STORE_WORKING;
    if (gate->had_quorum && !gate->has_quorum_mark && !store_is_standalone(store))
        gate->has_quorum_mark = io_replace_file(AT_FDCWD, QUORUM_MARK, "", 0, 0600, FALSE);

    if (gate->had_quorum) {
        update_held_list(gate);
        update_autostart_list(gate);
        remove_marks_if_due(gate);
    } else if (awaits_quorum(gate)) {
        read_marks_if_due(gate);
    }

    save_held_list(gate);
    save_autostart_list(gate);
    return G_SOURCE_CONTINUE;
}

StartGate *start_gate_new(GuestTable *table)
{
    g_autofree char *held = io_read_text(HELD_LIST);
    g_autofree char *autostart = io_read_text(AUTOSTART_LIST);
    const gboolean had_quorum = g_file_test(QUORUM_MARK, G_FILE_TEST_EXISTS);

    StartGate *gate = g_new(StartGate, 1);
    *gate = (StartGate){.table = table,
                        .held = parse_list(held ? held : autostart),
                        .autostart = parse_list(autostart),
                        .deferred = parse_list(held ? NULL : autostart),
                        .opened = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL),
                        .had_quorum = had_quorum,
                        .has_quorum_mark = had_quorum};
    gate->timer = g_timeout_add_seconds(1, on_tick, gate);
    return gate;
}

void start_gate_free(StartGate *gate)
{
    g_source_remove(gate->timer);
    g_hash_table_unref(gate->held);
    g_hash_table_unref(gate->autostart);
    g_hash_table_unref(gate->deferred);
    g_hash_table_unref(gate->opened);
    json_decref(gate->marks);
    g_free(gate);
}
