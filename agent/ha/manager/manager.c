#include "agent/ha/manager/private.h"

#include "agent/cluster/cluster.h"
#include "agent/cluster/store/store.h"
#include "agent/core/events.h"
#include "agent/ha/away.h"
#include "agent/ha/keeper_protocol.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/placement/reach.h"
#include "agent/replication/document.h"
#include "agent/storage/catalog.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"

#include <string.h>

enum {
    EVERY = 200 /* ms */,
    CALM = 1000 /* ms between polls of the HA keeper process when idle */,
    SECOND = 5 /* timer ticks per second */,
    REVIEW = 50 /* ticks */,
    REACH = 60 /* seconds */
};

static void ha_entry_free(gpointer data)
{
    HaEntry *entry = data;
    if (entry->adding)
        request_free(entry->adding);
    if (entry->leaving)
        request_free(entry->leaving);

    g_free(entry->target);
    g_free(entry->warning);
    g_free(entry->storage.name);
    g_free(entry->starts.error);
    ha_guest_free(entry->document);
    g_free(entry);
}

/* ---- actions ---- */

static void claim_guest_under_current_lease(HaEntry *entry)
{
    HaGuestDocument wish = *entry->document;
    *(ha_entry_is_migrating_here(entry) ? &wish.arrival : &wish.session) =
        entry->manager->session;
    ha_entry_write_guest_document(entry, &wish);
}

/* Updates the owner node in the guest's document in the same transaction, so that its VMID
 * keeps a single entry: see guest/inventory/documents.h. */
static void write_guest_owner_in_transaction(const HaEntry *entry, const char *node,
                                             StoreTransaction *transaction)
{
    const Agent *agent = entry->manager->agent;
    g_autofree char *path =
        g_strdup_printf(GUEST_DOCUMENTS_FOLDER "/%d", entry->document->number);
    g_autoptr(json_t) owner = document_read(agent->store, path, NULL);

    json_object_set_new(owner, "from", json_string(entry->document->node));
    json_object_set_new(owner, "node", json_string(node));
    wire_set_string(owner, "state", "stopped");

    g_autofree char *text = json_dumps(owner, JSON_COMPACT);
    document_require_unchanged(agent->store, transaction, path);
    store_transaction_put(transaction, path, text, strlen(text));
}

static const char *explain_why_guest_leaves_node(const HaEntry *entry)
{
    const Agent *agent = entry->manager->agent;
    if (!ha_entry_is_local(entry))
        return "holds no lease any more";
    if (!entry->manager->is_held)
        return "has no working watchdog";
    if (entry->storage.name)
        return "has lost its storage";
    return ha_node_shutdown_state(agent->store, agent->node) == HA_LEAVES
               ? "shuts down"
               : "could not start it";
}

static void reassign_guest_to_node(HaEntry *entry, const HaView *view, const HaAction *action)
{
    const char *node = view->cluster.nodes[action->node].name;
    g_autofree char *reason = placement_explain_choice(
        &view->cluster, &view->guests[action->guest].needs, &action->placement);

    HaGuestDocument wish = *entry->document;
    wish.node = (char *)(gintptr)node;
    wish.to = (char *)(gintptr) "";
    wish.session = wish.arrival = 0;
    wish.moved++;
    wish.failed = FALSE;

    g_autoptr(json_t) tried = json_copy(wish.tried);
    if (ha_entry_is_local(entry) &&
        (entry->starts.failures > wish.restarts || entry->storage.is_evicted)) {
        wire_array_add(tried, entry->document->node);
        wish.tried = tried;
        wish.relocations++;
    }

    StoreTransaction *transaction = ha_guest_build_write_transaction(&wish);
    write_guest_owner_in_transaction(entry, node, transaction);
    event_log_add(entry->manager->agent->events, EVENT_WARNING, entry->document->id, "ha",
                  "%s is reassigned to %s, as %s %s; %s", entry->document->name, node,
                  entry->document->node, explain_why_guest_leaves_node(entry), reason);
    ha_entry_commit(entry, transaction);
}

/* Records the end of a migration. Source and target have already transferred ownership of the
 * guest's VMID, unless one of them was lost. */
static void finish_migration(HaEntry *entry, const char *node)
{
    const HaManager *manager = entry->manager;
    const HaGuestDocument *document = entry->document;
    gboolean stays = g_str_equal(node, document->node);
    gint64 out_at = ha_manager_node_fenced_at(manager, document->node);
    gboolean is_lost =
        !stays && (out_at > entry->known || ha_node_is_lost(manager->agent, document->node));

    HaGuestDocument wish = *document;
    wish.node = (char *)(gintptr)node;
    wish.session = stays ? document->session : document->arrival;
    wish.to = (char *)(gintptr) "";
    wish.arrival = 0;
    /* An interrupted migration may not have copied the guest's state files. */
    if (!stays)
        wish.moved = is_lost ? 1 : 0;

    StoreTransaction *transaction = ha_guest_build_write_transaction(&wish);
    if (is_lost)
        write_guest_owner_in_transaction(entry, node, transaction);
    ha_entry_commit(entry, transaction);
}

/* ---- user requests ---- */

/* Updates the wanted state after a user starts or stops the guest. A guest that stops by
 * itself, or with its node, is restarted. */
static gboolean update_wanted_state(HaEntry *entry)
{
    const Guest *guest = ha_entry_find_local_guest(entry);
    if (entry->busy || entry->adding || !entry->manager->is_held)
        return FALSE;
    if (!guest || !ha_entry_is_local(entry) || *entry->document->to)
        return FALSE;

    gboolean runs = ha_guest_is_active(guest), wanted = entry->document->wanted;
    gboolean wish = entry->wish == WISH_NONE ? wanted || runs : entry->wish == WISH_RUN;
    if (wish == wanted) {
        if (runs == wish)
            entry->wish = WISH_NONE;
        return entry->wish == WISH_STOP;
    }

    HaGuestDocument next = *entry->document;
    next.wanted = wish;
    entry->says_wanted = TRUE;
    ha_entry_write_guest_document(entry, &next);
    return TRUE;
}

/* Applies a change of the wanted state that ha.set, on any node, made for a local guest. */
static void apply_wanted_state_change(HaEntry *entry, const HaGuestDocument *next)
{
    if (entry->document->wanted == next->wanted || entry->says_wanted ||
        !ha_entry_is_local(entry))
        return;
    entry->wish = next->wanted ? WISH_NONE : WISH_STOP;
    entry->must_stop = !next->wanted;
}

static void on_stop_requested(const json_t *result, const GError *error, gpointer user)
{
    g_autofree HaEntryKey *key = user;
    HaEntry *entry = ha_manager_find_guest_entry(key->manager, key->number);
    if (entry && error)
        entry->must_stop = wire_error_code(error) == WIRE_ERROR_BUSY;
}

static void stop_guest(HaEntry *entry)
{
    entry->must_stop = FALSE;
    if (entry->wish != WISH_STOP || !ha_guest_is_active(ha_entry_find_local_guest(entry)))
        return;
    ha_entry_shut_down_guest(entry, on_stop_requested, ha_entry_key_new(entry));
}

/* A guest being added waits until this node holds a lease and has written the guest to its list
 * of HA guests. */
static void try_finish_adding_ha_guest(HaEntry *entry)
{
    HaManager *manager = entry->manager;
    gboolean listed = ha_guest_list_contains(manager->roll, entry->document->native);
    if (manager->is_held && listed && !entry->busy) {
        claim_guest_under_current_lease(entry);
        return;
    }

    const char *problem = ha_manager_get_watchdog_error(manager);
    if (entry->busy || (!problem && ha_clock_now() < entry->deadline))
        return;

    GError *error = NULL;
    if (problem)
        wire_error_set(&error, WIRE_ERROR_UNAVAILABLE,
                       "%s can't run guests under high availability: %s", manager->agent->node,
                       problem);
    else if (manager->is_held && !listed)
        wire_error_set(&error, WIRE_ERROR_STORAGE,
                       "%s can't be written on %s: see the agent's log", HA_ROLL,
                       manager->agent->node);
    else
        wire_error_set(
            &error, WIRE_ERROR_UNAVAILABLE,
            "%s got no HA lease within %d s: 'gantry-keeper' must run on a majority of the "
            "nodes, and reach the others on port %u (UDP); see the alarms of this node",
            manager->agent->node, HA_LEASE_WAIT, manager->agent->config->cluster_port + 1);

    request_fail(g_steal_pointer(&entry->adding), error);
    ha_manager_remove_guest(manager, entry->document->number);
}

/* The migration may start once the target node holds a lease and has recorded it in the guest's
 * document. */
static void try_pending_migration(HaEntry *entry)
{
    HaGuestDocument *document = entry->document;
    gboolean told = g_str_equal(document->to, entry->target);
    if (!told && !entry->busy) {
        HaGuestDocument wish = *document;
        wish.to = entry->target;
        wish.arrival = 0;
        ha_entry_write_guest_document(entry, &wish);
    }

    if (told && document->arrival) {
        request_reply_with_result(g_steal_pointer(&entry->leaving), json_object());
        return;
    }

    if (ha_clock_now() >= entry->deadline)
        request_refuse(g_steal_pointer(&entry->leaving), WIRE_ERROR_UNAVAILABLE, NULL,
                       "%s got no HA lease within %d s, and needs one to run a guest under "
                       "high availability: see the alarms of that node",
                       entry->target, HA_LEASE_WAIT);
}

/* Requests that wait for a lease advance with the keeper's replies. Without any, they would
 * take effect whenever it returns, long after their callers have given up. */
static void refuse_requests_without_keeper(HaManager *manager)
{
    if (manager->answer && !keeper_client_is_overdue(manager->link))
        return;

    g_autoptr(GList) entries = g_hash_table_get_values(manager->entries);
    for (const GList *node = entries; node; node = node->next) {
        HaEntry *entry = node->data;
        Request **waiting = entry->adding ? &entry->adding : &entry->leaving;
        if (!*waiting || entry->busy || ha_clock_now() < entry->deadline)
            continue;

        const gboolean is_new = entry->adding != NULL;
        request_refuse(g_steal_pointer(waiting), WIRE_ERROR_UNAVAILABLE, NULL,
                       "%s can't run guests under high availability: its keeper does not "
                       "answer: restart gantry-keeper.service",
                       manager->agent->node);
        if (is_new)
            ha_manager_remove_guest(manager, entry->document->number);
    }
}

/* ---- periodic work ---- */

static void plan_and_execute_ha_actions(HaManager *manager, GPtrArray *entries)
{
    g_autofree HaGuest *guests = g_new0(HaGuest, entries->len);
    g_autofree HaAction *acts = g_new0(HaAction, entries->len);
    HaView view;
    ha_cold_start_mark_waiting_guests(manager);
    if (entries->len == 0)
        return;

    ha_view_fill(manager, &view);
    view.guest_count = entries->len;
    view.guests = guests;
    for (guint i = 0; i < entries->len; i++)
        guests[i] = ha_view_build_guest_state(entries->pdata[i]);

    guint count = ha_plan_actions(&view, acts);
    for (guint i = 0; i < count; i++) {
        HaEntry *entry = entries->pdata[acts[i].guest];
        if (acts[i].kind == HA_CLAIM)
            claim_guest_under_current_lease(entry);
        else if (acts[i].kind == HA_START)
            ha_entry_start_guest(entry);
        else if (acts[i].kind == HA_ARRIVE)
            finish_migration(entry, ha_members_name_at(manager->members, acts[i].node));
        else
            reassign_guest_to_node(entry, &view, &acts[i]);
    }
}

/* Logs the loss of the lease; otherwise the events would show only that the guests crashed. */
static void log_lease_loss(const HaManager *manager, const json_t *answer)
{
    const KeeperReply reply = keeper_reply(answer);
    gboolean need = FALSE;
    if (!answer || !manager->is_held || (reply.held && reply.session == manager->session))
        return;

    json_decref(ha_nodes_to_watch(manager, &need));
    if (need && !manager->is_stale)
        event_log_add(manager->agent->events, EVENT_ERROR, manager->agent->node, "ha",
                      "%s lost its lease and stops its guests under high availability: %s",
                      manager->agent->node,
                      WIRE_OR(reply, trouble, "it did not reach a majority of the nodes"));
}

static void on_watchdog_keeper_reply(const json_t *answer, gpointer user)
{
    const KeeperReply reply = keeper_reply(answer);
    HaManager *manager = user;
    gboolean has_guests = g_hash_table_size(manager->entries) > 0;
    log_lease_loss(manager, answer);

    manager->is_held = reply.held;
    manager->session = (guint)reply.session;
    wire_json_unref_and_set(&manager->answer, json_incref((json_t *)(gintptr)answer));
    manager->has_answered = TRUE;

    ha_health_update_node_alarms(manager->agent, ha_manager_get_watchdog_error(manager),
                                 has_guests);
    ha_lease_duration_tracker_update(manager->lease, answer, has_guests);

    /* Do not act until the keeper (the HA watchdog process) has been told of the latest
     * changes. */
    if (answer && manager->is_stale)
        ha_manager_update_watchdog_soon(manager);
    if (!answer || manager->is_stale || !ha_members_get_list(manager->members))
        return;

    ha_update_sole_voter_and_lease(manager->alone, reply.standing,
                                   !ha_manager_get_watchdog_error(manager));
    g_autoptr(GList) values = g_hash_table_get_values(manager->entries);
    g_autoptr(GPtrArray) entries = g_ptr_array_new();
    for (GList *node = values; node; node = node->next) {
        HaEntry *entry = node->data;
        ha_update_guest_crash_backoff(entry);
        if (entry->must_stop && !entry->busy)
            stop_guest(entry);
        if (entry->leaving)
            try_pending_migration(entry);
        if (entry->adding)
            try_finish_adding_ha_guest(entry);
        else if (!update_wanted_state(entry) && !ha_poll_replication_before_shutdown(entry))
            g_ptr_array_add(entries, entry);
    }

    if (ha_store_is_current(manager->agent))
        plan_and_execute_ha_actions(manager, entries);
}

static gboolean any_local_guest_awaits_ha_lease(const HaManager *manager)
{
    HASH_EACH (void, entry, manager->entries)
        if (ha_entry_is_local(entry) &&
            (!manager->is_held ||
             ha_entry_get_owning_lease_session_id(entry) != manager->session))
            return TRUE;
    return FALSE;
}

/* Schedules a reachability check shortly, once the other nodes have seen the change too. */
static void probe_nodes_soon(HaManager *manager)
{
    manager->reached = MIN(manager->reached, ha_clock_now() + G_TIME_SPAN_SECOND);
    manager->reach_pause = G_TIME_SPAN_SECOND;
}

static void on_nodes_probed(const json_t *answers, gpointer user)
{
    HaManager *manager = user;
    manager->is_reaching = FALSE;
    HASH_EACH (HaEntry, entry, manager->entries) {
        HaGuestDocument wish = *entry->document;
        g_autoptr(json_t) lacks = wish.lacks =
            ha_merge_unmet_guest_prereqs(answers, entry->document);
        if (!lacks || entry->adding || !ha_entry_is_local(entry) || *wish.to)
            continue;

        /* A node that has just come back may still be mounting its storages. */
        if (json_object_size(lacks) > 0)
            manager->reached = MIN(manager->reached, ha_clock_now() + manager->reach_pause);
        if (!json_equal(lacks, entry->document->lacks)) {
            /* Probe again until the guest's HA document lists the resources that each node
             * lacks. */
            probe_nodes_soon(manager);
            if (!entry->busy)
                ha_entry_write_guest_document(entry, &wish);
        }
    }
}

static void probe_nodes_if_due(HaManager *manager, const HaView *view)
{
    guint32 present = 0;
    for (guint place = 0; place < view->cluster.count; place++)
        if (!view->cluster.nodes[place].lost)
            present |= 1U << place;
    if (present & ~manager->present)
        probe_nodes_soon(manager);
    manager->present = present;
    if (!manager->is_held || manager->is_reaching || ha_clock_now() < manager->reached)
        return;

    manager->reached = ha_clock_now() + REACH * G_TIME_SPAN_SECOND;
    manager->reach_pause =
        CLAMP(2 * manager->reach_pause, G_TIME_SPAN_SECOND, REACH * G_TIME_SPAN_SECOND);
    manager->is_reaching = TRUE;

    ha_placement_query_nodes(
        &manager->placer,
        &(HaQuery){.calls = ha_build_guest_prereq_check_rpcs(manager->agent->node, NULL, TRUE),
                   .except = manager->agent->node,
                   .seconds = HA_REACH_SECONDS,
                   .done = on_nodes_probed,
                   .user = manager});
}

/* Deletes the orphaned HA documents of a guest that was deleted after its node left, or that is
 * not under HA. */
static void delete_orphaned_ha_documents(Store *store, const char *folder)
{
    DOCUMENT_EACH (document, store, folder) {
        const char *number = strrchr(document->path, '/');
        g_autofree char *guest = g_strconcat(HA_GUEST_FOLDER, number, NULL);
        g_autofree char *owner = g_strconcat(GUEST_DOCUMENTS_FOLDER, number, NULL);
        const char *reason = g_str_equal(document->path, guest) ? owner : guest;
        if (!ha_guest_number_from_path(guest) || store_get(store, reason))
            continue;

        StoreTransaction *transaction = document_replace(store, document->path, NULL);
        store_transaction_require_absent(transaction, reason);
        store_commit(store, transaction, NULL, NULL);
    }
}

static void save_firmware_of_local_guests(HaManager *manager)
{
    g_autoptr(GArray) guests = g_array_new(FALSE, FALSE, sizeof(HaFirmwareGuest));
    HASH_EACH (const HaEntry, entry, manager->entries) {
        if (!ha_entry_is_local(entry) || entry->adding)
            continue;

        const HaFirmwareGuest guest = ha_entry_describe_for_firmware(entry);
        g_array_append_val(guests, guest);
    }
    ha_firmware_save_changes(manager->firmware, guests);
}

/* Runs once a second while the cluster has HA guests. */
static void run_periodic_checks(HaManager *manager, gboolean current)
{
    HaView view;
    ha_view_fill(manager, &view);
    ha_health_update(manager, &view);
    if (!current || !ha_members_get_list(manager->members))
        return;

    HASH_EACH (void, entry, manager->entries) {
        ha_storage_check_guest_for_disk_loss(entry, &view);
        ha_publish_guest_status(entry, &view);
    }

    save_firmware_of_local_guests(manager);
    probe_nodes_if_due(manager, &view);
}

static gboolean on_timer(gpointer user)
{
    HaManager *manager = user;
    Agent *agent = manager->agent;
    gboolean current = ha_store_is_current(agent);

    ha_members_poll(manager->members);
    HASH_EACH (HaEntry, entry, manager->entries)
        ha_entry_stop_if_stray(entry);
    ha_manager_update_guest_list(manager);
    ha_freezer_poll(manager->freezer);
    refuse_requests_without_keeper(manager);

    if (manager->ticks % SECOND == 0)
        ha_rule_repair_poll(manager->repair);
    if (manager->ticks % SECOND == 0 && current && ha_members_get_list(manager->members) &&
        manager->has_answered)
        ha_statuses_publish(manager->placer.statuses, ha_manager_get_watchdog_error(manager),
                            g_hash_table_size(manager->entries) > 0);
    if (manager->ticks++ % SECOND == 0 && g_hash_table_size(manager->entries) > 0)
        run_periodic_checks(manager, current);

    if (current && manager->ticks % (2 * SECOND) == 0 &&
        (cluster_store_is_leader(cluster_manager_get_store(agent->cluster)) ||
         store_is_standalone(agent->store))) {
        delete_orphaned_ha_documents(agent->store, HA_GUEST_FOLDER);
        delete_orphaned_ha_documents(agent->store, HA_FIRMWARE_FOLDER);
    }

    /* A rebooted node announces its return only once its guests are under its new lease;
     * otherwise the other nodes would fail them over. */
    if (current && !any_local_guest_awaits_ha_lease(manager) &&
        manager->turns++ % REVIEW == 0) {
        ha_withdraw_node_shutdown_notice(agent);
        manager->is_other = TRUE; /* retry a failed write of the HA guest list */
    }

    if (current && !manager->was_current) {
        manager->was_current = TRUE;
        guest_table_publish_all(manager->agent->guests);
    }

    gint64 patience = keeper_reply(manager->answer).calm && !manager->is_stale
                          ? CALM * G_TIME_SPAN_MILLISECOND
                          : 0;
    if (ha_members_get_list(manager->members) && ha_clock_now() >= manager->asked + patience)
        ha_manager_send_watchdog_request(manager);
    return G_SOURCE_CONTINUE;
}

/* ---- the store ---- */

void ha_manager_apply_guest_document(HaManager *manager, int number, HaGuestDocument *document)
{
    HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    if (entry) {
        entry->awaits_boot &= entry->document->session == document->session;
        apply_wanted_state_change(entry, document);
        ha_reset_start_retries_on_new_config(entry, document);
        if (!g_str_equal(entry->document->node, document->node)) {
            ha_firmware_forget(manager->firmware, number);
            probe_nodes_soon(manager);
        }
        ha_guest_free(entry->document);
        entry->document = document;
    } else {
        entry = g_new0(HaEntry, 1);
        entry->manager = manager;
        entry->document = document;
        g_hash_table_insert(manager->entries, GINT_TO_POINTER(number), entry);
        manager->is_other = TRUE;
    }

    entry->known = ha_clock_now();
}

static void on_ha_document_changed(const char *path, const StoreDocument *document,
                                   guint64 revision, gpointer user)
{
    HaManager *manager = user;
    int number = ha_guest_number_from_path(path);
    HaGuestDocument *guest = ha_guest_read(document);

    if (guest)
        ha_manager_apply_guest_document(manager, number, guest);
    else
        ha_manager_remove_guest(manager, number);
    ha_manager_update_watchdog_soon(manager);
}

/* Called when a guest's document changes; that guest may now use an HA guest's name or
 * files. */
static void on_guest_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    HaManager *manager = user;
    int number = guest_number_from_path(path);
    const HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    if (number) /* the guest's memory size may have changed too */
        ha_owners_forget_definition(manager->owners, number);

    /* Every node drops a deleted guest from the rules at once: a new guest may reuse its
     * number. */
    if (!document && strchr(path, '/') == strrchr(path, '/') &&
        ha_store_is_current(manager->agent))
        ha_rules_prune(&manager->placer);
    if (strchr(path, '/') != strrchr(path, '/') && entry && ha_entry_is_local(entry))
        probe_nodes_soon(manager);

    if (g_hash_table_size(manager->entries) == 0)
        return;
    manager->is_other = TRUE;
    ha_manager_update_watchdog_soon(manager);
}

/* Called when storages or replicas change. */
static void on_disks_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    probe_nodes_soon(user);
}

static void on_maintenance_changed(const char *path, const StoreDocument *document,
                                   guint64 revision, gpointer user)
{
    const Agent *agent = user;
    task_manager_reload_settings(agent->tasks);
}

/* ---- what the parts are told of the manager ---- */

static void on_members_known(gpointer user)
{
    HaManager *manager = user;
    manager->reached = 0;
}

static void on_lease_grant(gpointer manager)
{
    ha_manager_update_watchdog_soon(manager);
}

static HaManagedGuest find_managed_guest(gconstpointer manager, int number)
{
    const HaEntry *entry = ha_manager_find_guest_entry(manager, number);
    return entry ? (HaManagedGuest){entry->document, entry->storage.name} : (HaManagedGuest){0};
}

static gboolean node_has_guests(gconstpointer user, const char *node)
{
    const HaManager *manager = user;
    HASH_EACH (HaEntry, value, manager->entries) {
        const HaGuestDocument *document = value->document;
        if (g_str_equal(document->node, node) || g_str_equal(document->to, node))
            return TRUE;
    }
    return FALSE;
}

HaManager *ha_manager_new(Agent *agent)
{
    HaManager *manager = g_new0(HaManager, 1);
    manager->agent = agent;
    manager->link = keeper_client_new(on_watchdog_keeper_reply, manager);
    manager->roll = ha_guest_list_new(agent);
    manager->entries = g_hash_table_new_full(NULL, NULL, NULL, ha_entry_free);
    manager->lease = ha_lease_duration_tracker_new(agent);

    manager->members = ha_members_new(agent, on_members_known, manager);
    manager->owners = ha_owners_new(agent, find_managed_guest, manager);
    manager->alone = ha_alone_new(agent, manager->members, on_lease_grant, manager);
    manager->freezer = ha_freezer_new(agent, manager->members, node_has_guests, manager);
    manager->firmware = ha_firmware_new(agent, manager->owners);
    manager->placer = (HaPlacer){.agent = agent,
                                 .members = manager->members,
                                 .owners = manager->owners,
                                 .statuses = ha_statuses_new(agent, manager->owners),
                                 .rules = ha_rules_new(),
                                 .queries = ha_queries_new(agent)};
    manager->repair = ha_rule_repair_new(&manager->placer);

    DOCUMENT_EACH (document, agent->store, HA_GUEST_FOLDER) {
        HaGuestDocument *guest = ha_guest_read(document);
        if (guest)
            ha_manager_apply_guest_document(manager, guest->number, guest);
    }

    manager->watches[0] =
        store_watch(agent->store, HA_GUEST_FOLDER, on_ha_document_changed, manager, NULL);
    manager->watches[1] =
        store_watch(agent->store, GUEST_DOCUMENTS_FOLDER, on_guest_changed, manager, NULL);
    manager->watches[2] =
        store_watch(agent->store, STORAGE_CATALOG_PATH, on_disks_changed, manager, NULL);
    manager->watches[3] =
        store_watch(agent->store, REPLICA_FOLDER, on_disks_changed, manager, NULL);
    manager->watches[4] =
        store_watch(agent->store, HA_MAINTENANCE_FOLDER, on_maintenance_changed, agent, NULL);

    manager->timer = g_timeout_add(EVERY, on_timer, manager);
    return manager;
}

void ha_manager_free(HaManager *manager)
{
    if (!manager)
        return;

    g_source_remove(manager->timer);
    g_clear_handle_id(&manager->soon, g_source_remove);
    for (guint i = 0; i < G_N_ELEMENTS(manager->watches); i++)
        store_unwatch(manager->agent->store, manager->watches[i]);
    ha_queries_free(manager->placer.queries);

    keeper_client_free(manager->link);
    ha_guest_list_free(manager->roll);
    g_hash_table_unref(manager->entries);
    json_decref(manager->answer);
    json_decref(manager->paths);
    ha_rule_repair_free(manager->repair);
    ha_rules_free(manager->placer.rules);
    ha_statuses_free(manager->placer.statuses);
    ha_firmware_free(manager->firmware);
    ha_freezer_free(manager->freezer);
    ha_alone_free(manager->alone);
    ha_owners_free(manager->owners);
    ha_members_free(manager->members);
    g_free(manager->lease);
    g_free(manager);
}
