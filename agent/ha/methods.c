/* ha.*: user-facing methods that show and configure high availability. */
#include "agent/cluster/effect.h"
#include "agent/guest/recovery/originals.h"
#include "agent/guest/recovery/rivals.h"
#include "agent/guest/rules/restoring.h"
#include "agent/ha/away.h"
#include "agent/ha/freeze.h"
#include "agent/ha/keeper_protocol.h"
#include "agent/ha/maintenance.h"
#include "agent/ha/manager/private.h"
#include "agent/ha/placement/reach.h"
#include "agent/ha/placement/rules.h"
#include "agent/ha/quorum.h"
#include "agent/rpc/dry_run.h"
#include "agent/rpc/handlers.h"
#include "backend/base/error.h"
#include "backend/wire/params/ha.h"
#include "backend/wire/remedy.h"

#include <string.h>

static gboolean any_guest_runs_here(const Agent *agent, const json_t *guests)
{
    JSON_EACH (one, guests) {
        const Guest *guest = guest_table_find(agent->guests, wire_get_string(one, "id", ""));
        if (guest && guest_state_is_active(guest->summary->state))
            return TRUE;
    }
    return FALSE;
}

/* Whether some node can take one of the guests that should run and are still here. */
static gboolean can_hand_over_any(const HaManager *manager)
{
    if (ha_all_peers_down_or_shutting_down(manager->agent))
        return FALSE;

    HaView view;
    ha_view_fill(manager, &view);
    HASH_EACH (const HaEntry, entry, manager->entries) {
        if (!ha_entry_is_local(entry) || !entry->document->wanted)
            continue;

        const HaGuest guest = ha_view_build_guest_state(entry);
        if (guest.moving ||
            placement_choose_node(&view.cluster, &guest.needs).node != PLACEMENT_NONE)
            return TRUE;
    }
    return FALSE;
}

/* A reason for which no HA guest can run here has a row even if it concerns no device. */
static json_t *list_watchdogs(const HaManager *manager)
{
    const char *problem = ha_manager_get_watchdog_error(manager);
    json_t *rows = json_array();

    JSON_EACH (row, keeper_reply(manager->answer).watchdogs)
        json_array_append_new(rows, json_copy(row));
    if (problem && !wire_array_find(rows, "problem", problem))
        json_array_append_new(rows, keeper_watchdog_json(&(KeeperWatchdog){
                                        .state = "missing", .problem = problem}));

    JSON_EACH (row, rows)
        wire_set_string(row, "node", manager->agent->node);
    return rows;
}

static void serve_ha_guest_list(Request *request)
{
    const Agent *agent = request->agent;
    json_t *answer = json_pack("{s:o,s:o}", "guests", ha_manager_list_guests(agent->ha),
                               "maintenance", ha_maintenance_list_nodes(agent->store));
    json_object_set_new(answer, "watchdogs", list_watchdogs(agent->ha));
    wire_set_nonempty_string(answer, "unfenced", keeper_reply(agent->ha->answer).trouble);

    json_t *freeze = ha_freeze_status_json(agent->store);
    if (freeze)
        json_object_set_new(answer, "freeze", freeze);
    if (ha_node_shutdown_state(agent->store, agent->node) == HA_LEAVES) {
        wire_set_string(answer, "leaves", agent->node);
        wire_set_boolean(answer, "stranded",
                         !can_hand_over_any(agent->ha) &&
                             !any_guest_runs_here(agent, json_object_get(answer, "guests")));
    }
    request_reply_with_result(request, answer);
}

static const Guest *find_guest(Request *request, const char *text, GError **error)
{
    const Guest *guest = guest_table_resolve(request->agent->guests, text, error);
    if (guest)
        request->object = g_strdup(guest->id);
    return guest;
}

/* Called before a local task migrates the guest to the node named in the request. Replies once
 * the guest may also run there. */
static void serve_ha_move(Request *request)
{
    GError *error = NULL;
    const HaMoveParams params = ha_move_params(request->params);
    const Guest *guest = find_guest(request, params.guest, &error);
    if (!guest) {
        request_fail(request, error);
        return;
    }

    HaEntry *entry = ha_manager_find_guest_entry(request->agent->ha, guest->number);
    if (!entry) {
        request_reply_with_result(request, json_object());
        return;
    }
    if (entry->adding || entry->leaving || !ha_entry_is_local(entry)) {
        request_refuse(request, WIRE_ERROR_BUSY, NULL,
                       "%s %s is still changing state under high availability: try again",
                       guest->id, guest->summary->name);
        return;
    }

    text_replace_with_copy(&entry->target, params.node);
    entry->leaving = request;
    entry->deadline = ha_clock_now() + HA_LEASE_WAIT * G_TIME_SPAN_SECOND;
    ha_manager_update_watchdog_soon(entry->manager);
}

typedef struct {
    Request *request;
    char *id;
} AddRequest;

/* Applies the parameters of ha.set, or of ha.add, which has the same ones except state. */
static void apply_options(HaGuestDocument *document, HaSetParams params)
{
    document->priority = (int)WIRE_OR(params, priority, document->priority);
    document->restarts = (guint)WIRE_OR(params, restarts, document->restarts);
    document->moves = (guint)WIRE_OR(params, moves, document->moves);

    if (params.comment)
        wire_set_string(document->stored, "comment", params.comment);
    if (params.given.stated)
        json_object_set_new(document->stored, "stated", json_deep_copy(params.stated.items));
    document->wanted = params.state ? g_str_equal(params.state, "started") : document->wanted;
}

/* Returns a warning about the nodes that cannot run the guest, or NULL if all can. */
static char *describe_unsuitable_nodes(const HaEntry *entry)
{
    const HaGuestDocument *document = entry->document;
    PlacementCluster cluster;
    ha_placement_build_cluster_input(&entry->manager->placer, &cluster);
    PlacementGuest guest = ha_placement_build_guest_input(&entry->manager->placer,
                                                          document->number, PLACEMENT_FAILOVER);
    guest.runs = TRUE;
    const Placement placement = placement_choose_node(&cluster, &guest);
    g_autofree char *refusals = placement_describe_rejections(&cluster, &guest, &placement);

    gboolean is_local = FALSE;
    for (guint i = 0; i < cluster.count; i++)
        is_local |= guest.gaps[i].disks && *guest.gaps[i].disks == '/';

    if (!placement.suitable)
        return g_strdup_printf(
            "%s could start on no other node: %s. If %s fails, the guest waits for that node%s",
            document->name, refusals, document->node,
            is_local ? ". Local disks need a replica: see 'gantry replica add'" : "");
    return *refusals
               ? g_strdup_printf("%s can't start everywhere: %s", document->name, refusals)
               : NULL;
}

/* Returns the warning of ha.add, or NULL. was_probed: another node has said what it lacks. */
static char *describe_gaps_in_protection(const HaEntry *entry, gboolean was_probed)
{
    const char *name = entry->document->name;
    g_autofree char *risk = ha_entry_describe_risk(entry);
    g_autofree char *nodes = was_probed
                                 ? describe_unsuitable_nodes(entry)
                                 : g_strdup_printf("no other node has reported whether it "
                                                   "could start %s: see gantry cluster status",
                                                   name);
    GString *text = g_string_new(nodes);

    if (*risk)
        text_append_item(text, ". ", "%s is unprotected: %s", name, risk);
    return g_string_free(text, text->len == 0);
}

static void ha_add_request_free(gpointer user)
{
    g_autofree AddRequest *adding = user;
    request_free(adding->request);
    g_free(adding->id);
}

/* Called when the other nodes have reported what they lack to run the guest. */
static void on_nodes_probed(const json_t *answers, gpointer user)
{
    g_autofree AddRequest *adding = user;
    g_autofree char *id = adding->id;
    HaManager *manager = adding->request->agent->ha;
    const Guest *guest = guest_table_find(manager->agent->guests, id);
    if (!guest || ha_manager_has_guest(manager, guest)) {
        request_refuse(adding->request, WIRE_ERROR_STATE, NULL, "%s %s meanwhile", id,
                       guest ? "was put under high availability" : "was removed");
        return;
    }

    HaGuestDocument *document =
        ha_guest_new(guest->summary->kind, guest->number, guest->summary->native,
                     guest->summary->name, manager->agent->node);
    g_autoptr(json_t) lacks = ha_merge_unmet_guest_prereqs(answers, document);
    apply_options(document, ha_set_params(adding->request->params));
    document->wanted = ha_guest_is_active(guest);
    document->memory = guest->summary->memory_max;
    document->autostart = guest->summary->autostart;
    if (lacks)
        json_object_update(document->lacks, lacks);

    ha_manager_apply_guest_document(manager, guest->number, document);
    HaEntry *entry = ha_manager_find_guest_entry(manager, guest->number);
    entry->adding = adding->request;
    entry->warning = describe_gaps_in_protection(entry, lacks != NULL);
    entry->deadline = ha_clock_now() + HA_LEASE_WAIT * G_TIME_SPAN_SECOND;
    ha_manager_update_watchdog_soon(manager);
}

static gboolean check_can_add_guest_to_ha(const HaManager *manager, const Guest *guest,
                                          GError **error)
{
    if (!guest->summary->persistent)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "%s %s has no saved definition, so no other node could start it",
                         guest->id, guest->summary->name);
    if (ha_manager_has_guest(manager, guest))
        return wire_fail_remedy(
            error, REMEDY("ha.set", "guest", guest->id), WIRE_ERROR_STATE, NULL,
            "%s %s is under high availability already: change its settings with "
            "'gantry ha set %s'",
            guest->id, guest->summary->name, guest->id);
    if (!guest_originals_check_not_held(manager->agent->guests, guest, error))
        return FALSE;
    if (!guest_check_not_restoring(guest->summary->native, guest->summary->name, error))
        return FALSE;

    guint count =
        (guint)json_array_size(keeper_members(ha_members_get_list(manager->members)).nodes);
    if (count >= HA_NODES_LEAST || ha_is_two_node_with_qdevice(manager->agent))
        return TRUE;
    return wire_fail_remedy(
        error, count == 2 ? REMEDY("cluster.device_add") : NULL, WIRE_ERROR_STATE, NULL,
        "high availability needs at least %d nodes, or two and a quorum device, so that a "
        "majority is left when one is lost; this cluster has %u: %s",
        HA_NODES_LEAST, MAX(count, 1),
        count == 2 ? "add a node, or run 'gantry cluster device add HOST'" : "add nodes first");
}

/* The real call waits for a watchdog and a lease, so a present fault is only a warning. */
static void finish_dry_run(Request *request)
{
    const char *node = request->agent->node;
    const char *problem = ha_manager_get_watchdog_error(request->agent->ha);
    if (problem)
        request_warn(request, "guests under high availability cannot run on %s now: %s", node,
                     problem);

    dry_run_note_unchecked(request, "whether %s can arm its watchdog and get a lease", node);
    dry_run_reply_if_store_works(request);
}

static void on_rivals_known(const GError *refusal, gpointer user)
{
    Request *request = user;
    HaManager *manager = request->agent->ha;
    if (refusal) {
        request_fail(request, g_error_copy(refusal));
        return;
    }
    if (request->caller->is_dry_run) {
        finish_dry_run(request);
        return;
    }

    AddRequest *adding = g_new(AddRequest, 1);
    *adding = (AddRequest){request, g_strdup(request->object)};
    ha_placement_query_nodes(&manager->placer,
                             &(HaQuery){.calls = ha_build_guest_prereq_check_rpcs(
                                            manager->agent->node, adding->id, TRUE),
                                        .except = manager->agent->node,
                                        .awaited = adding->id,
                                        .seconds = HA_REACH_SECONDS,
                                        .done = on_nodes_probed,
                                        .drop = ha_add_request_free,
                                        .user = adding});
}

/* Puts a local guest under HA, and replies once this node holds a lease. */
static void serve_ha_add(Request *request)
{
    GError *error = NULL;
    HaManager *manager = request->agent->ha;
    const Guest *guest = find_guest(request, ha_add_params(request->params).guest, &error);
    if (!guest || !check_can_add_guest_to_ha(manager, guest, &error)) {
        request_fail(request, error);
        return;
    }

    /* HA would take a copy that runs elsewhere for a leftover, and end it. */
    GuestTable *table = request->agent->guests;
    const GuestContender contender = guest_contender_of(table, guest, SITE_HOLD_UNPAIRED);
    guest_rivals_ask(table, &contender, on_rivals_known, request);
}

/* ---- finding a guest on any node (its node may be permanently down) ---- */

static gboolean name_matches(const HaGuestDocument *document, const char *text)
{
    return g_str_equal(text, document->id) ||
           g_str_equal(text, strchr(document->id, '/') + 1) ||
           g_str_equal(text, document->name);
}

/* Sets request->object to the guest that the request names, preferring a local guest. */
static gboolean resolve_guest(const HaManager *manager, Request *request, GError **error)
{
    const char *text = ha_remove_params(request->params).guest, *id = NULL;
    g_autoptr(GError) failure = NULL;
    const Guest *guest = guest_table_resolve(manager->agent->guests, text, &failure);

    gboolean searches = !guest && wire_error_code(failure) != WIRE_ERROR_AMBIGUOUS;
    g_autoptr(GList) entries = searches ? g_hash_table_get_values(manager->entries) : NULL;
    for (const GList *item = entries; item; item = item->next) {
        const HaGuestDocument *document = ((const HaEntry *)item->data)->document;
        if (!name_matches(document, text))
            continue;
        if (id)
            return wire_fail(error, WIRE_ERROR_AMBIGUOUS,
                             "%s matches both %s and %s: use one of these IDs", text, id,
                             document->id);
        id = document->id;
    }

    if (guest || id) {
        request->object = g_strdup(guest ? guest->id : id);
        return TRUE;
    }
    return wire_pass(error, &failure);
}

static HaGuestDocument *read_requested_ha_document(const Store *store, const Request *request,
                                                   GError **error)
{
    g_autofree char *path = ha_guest_store_path(guest_number_in_id(request->object));
    HaGuestDocument *document = ha_guest_read(store_get(store, path));
    if (!document)
        return wire_fail_null(error, WIRE_ERROR_STATE, "%s is not under high availability",
                              request->object);
    return document;
}

/* Changing the settings of a failed guest also retries it. */
static StoreTransaction *build_ha_settings_transaction(const Store *store, gpointer user,
                                                       GError **error)
{
    const Request *request = user;
    g_autoptr(HaGuestDocument) document = read_requested_ha_document(store, request, error);
    if (!document)
        return NULL;

    apply_options(document, ha_set_params(request->params));
    document->failed = FALSE;
    document->relocations = 0;
    json_array_clear(document->tried);
    return ha_guest_build_write_transaction(document);
}

static StoreTransaction *build_ha_guest_removal(const Store *store, gpointer user,
                                                GError **error)
{
    g_autoptr(HaGuestDocument) document = read_requested_ha_document(store, user, error);
    if (!document)
        return NULL;

    g_autofree char *path = ha_guest_store_path(document->number);
    g_autofree char *firmware = g_strdup_printf(HA_FIRMWARE_FOLDER "/%d", document->number);
    StoreTransaction *transaction = document_replace(store, path, NULL);
    store_transaction_add_delete(transaction, firmware);
    return transaction;
}

static void on_removal_stored(guint64 revision, const GError *error, gpointer request)
{
    cluster_effect_answer(request, error, NULL, EFFECT_HA);
}

static void serve_ha_remove(Request *request)
{
    GError *error = NULL;
    if (resolve_guest(request->agent->ha, request, &error))
        dry_run_commit_or_reply(request, build_ha_guest_removal, on_removal_stored);
    else
        request_fail(request, error);
}

static void serve_ha_set(Request *request)
{
    GError *error = NULL;
    if (resolve_guest(request->agent->ha, request, &error))
        dry_run_commit_or_reply(request, build_ha_settings_transaction,
                                request_answer_on_store_commit);
    else
        request_fail(request, error);
}

static void serve_ha_freeze(Request *request)
{
    ha_freezer_serve_freeze(request->agent->ha->freezer, request);
}

const HandlerRow handlers_ha[] = {
    {"ha.list", serve_ha_guest_list},
    {"ha.add", serve_ha_add, .has_dry_run = TRUE},
    {"ha.set", serve_ha_set, .has_dry_run = TRUE},
    {"ha.move", serve_ha_move},
    {"ha.remove", serve_ha_remove, .has_dry_run = TRUE},
    {"ha.may_change", ha_quorum_serve_check},
    {"ha.store", ha_quorum_serve_store},
    {"ha.maintain", ha_serve_maintenance_request},
    {"ha.leave", ha_serve_node_leave},
    {"ha.freeze", serve_ha_freeze},
    {"ha.thaw", ha_freezer_serve_thaw},
    {"ha.preview", ha_serve_failover_preview},
    {"rule.list", ha_rules_serve_list},
    {"rule.add", ha_rules_serve_change, .build = ha_rules_build_addition, .has_dry_run = TRUE},
    {"rule.set", ha_rules_serve_change, .build = ha_rules_build_update, .has_dry_run = TRUE},
    {"rule.remove", ha_rules_serve_remove, .build = ha_rules_build_removal,
     .has_dry_run = TRUE},
    {"cluster.moves", ha_placement_serve_migrations_plan},
    {"guest.place", ha_placement_serve_place_guests},
    {"guest.place_new", ha_placement_serve_place_new_guest},
    {NULL, NULL},
};
