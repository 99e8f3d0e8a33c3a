#include "agent/guest/recovery/start_gate.h"

#include "agent/cluster/cluster.h"
#include "agent/core/inventory.h"
#include "agent/guest/inventory/guests_private.h"
#include "agent/guest/inventory/supervisor.h"
#include "agent/guest/recovery/originals.h"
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
    json_t *backed_up; /* its keys are the numbers of the guests with a shared backup; NULL:
                          unknown */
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

    return wire_fail(error, WIRE_ERROR_STATE,
                     "the guest may have been recovered on another node while this one was "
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

static void update_autostart_list(StartGate *gate)
{
    const GuestTable *table = gate->table;
    const gboolean is_member = !store_is_standalone(table->agent->store);

    HASH_EACH (const char, native, gate->autostart) {
        /* A guest stays listed while its driver is down. */
        const Guest *guest = guest_table_find_by_uuid_or_path(table, native);
        const gboolean stays = guest ? has_native_autostart(table, guest)
                                     : guest_documents_get_vmid(table->documents, native) ||
                                           g_hash_table_contains(gate->held, native);
        if (is_member && stays)
            continue;
        HASH_REMOVE(native);
        gate->autostart_changed = TRUE;
    }

    HASH_EACH (const Guest, guest, table->by_native)
        if (is_member && has_native_autostart(table, guest))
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

static void update_held_list(StartGate *gate)
{
    GHashTable *originals = guest_originals_get_all(gate->table);

    HASH_EACH (const char, native, gate->held) {
        if (g_hash_table_contains(originals, native) && !is_running(gate, native))
            continue;
        HASH_REMOVE(native);
        gate->held_changed = TRUE;
    }

    HASH_EACH (const GuestOriginal, original, originals)
        if (!is_in_use(gate, original->native))
            gate->held_changed |= g_hash_table_add(gate->held, g_strdup(original->native));
}

/* ---- before the first quorum ---- */

static gboolean awaits_quorum(const StartGate *gate)
{
    const Agent *agent = gate->table->agent;
    if (gate->had_quorum || store_state(agent->store) == STORE_WORKING)
        return FALSE;
    return cluster_manager_corosync_conf(agent->cluster) != NULL;
}

static gboolean can_read_shared_storages(const Agent *agent, const json_t *catalog)
{
    JSON_MEMBERS (name, document, catalog) {
        const StorageItem storage =
            storage_item(inventory_find(agent->inventory, OBJECT_STORAGE, name));
        const WireStrings content = storage_document(document).content;
        if (content.count && !wire_strings_contain(content, "backup"))
            continue;
        if (storage_is_shared_by_nodes(catalog, name) &&
            g_strcmp0(storage.state, "available") != 0)
            return FALSE;
    }
    return TRUE;
}

static void on_backups_listed(const json_t *result, const GError *error, gpointer user)
{
    StartGate *gate = user;
    if (g_error_matches(error, WIRE_ERROR, WIRE_ERROR_CANCELLED))
        return;

    const BackupListResult list = backup_list_result(result);
    gate->is_listing = FALSE;
    if (error || list.silent)
        return;

    g_autoptr(json_t) catalog = storage_catalog_build(gate->table->agent);
    gate->backed_up = json_object();
    WIRE_EACH (backup_item, backup, list.backups) {
        g_autofree char *number = g_path_get_basename(backup.guest);
        if (storage_is_shared_by_nodes(catalog, backup.storage))
            wire_set_boolean(gate->backed_up, number, TRUE);
    }
}

static void list_backups_if_due(StartGate *gate)
{
    Agent *agent = gate->table->agent;
    if (gate->backed_up || gate->is_listing || gate->ticks % LISTING_PAUSE != 0)
        return;

    g_autoptr(json_t) catalog = storage_catalog_read_for_this_node(agent);
    if (!can_read_shared_storages(agent, catalog))
        return;

    gate->is_listing = TRUE;
    request_dispatch_as_agent(agent, "recovery", "backup.list",
                              json_pack("{s:b}", "brief", TRUE), on_backups_listed, gate);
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

gboolean start_gate_needs_quorum(const GuestTable *table, const Guest *guest)
{
    const StartGate *gate = table->gate;
    if (!awaits_quorum(gate))
        return FALSE;
    if (uses_shared_storage(table, guest))
        return TRUE;

    g_autoptr(json_t) metadata = guest_table_get_metadata(table, guest);
    if (guest_autostart_params(metadata).without_quorum)
        return FALSE;

    /* A guest that has migrated may have backups on its former node. */
    g_autoptr(json_t) record = guest_documents_read_by_number(table->documents, guest->number);
    if (guest_record(record).given.from)
        return TRUE;

    g_autofree char *number = g_strdup_printf("%d", guest->number);
    return !gate->backed_up || json_object_get(gate->backed_up, number);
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
    if (start_gate_needs_quorum(table, guest))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s does not start by itself until %s has quorum: it may have been "
                         "recovered on another node",
                         guest->id, guest->summary->name, table->agent->node);
    return guest_originals_check_not_held(table, guest, error);
}

static gboolean open_gate(const Request *request, const Guest *guest, GError **error)
{
    const GuestTable *table = request->agent->guests;
    StartGate *gate = table->gate;

    /* Only the agent's own requests, such as a schedule's, have a callback. */
    if (request->done && !check_may_start_by_itself(table, guest, error))
        return FALSE;
    if (!guest_check_not_running_elsewhere(table, guest, error))
        return FALSE;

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
    } else if (awaits_quorum(gate)) {
        list_backups_if_due(gate);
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
    json_decref(gate->backed_up);
    g_free(gate);
}
