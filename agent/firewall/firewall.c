#include "agent/firewall/firewall.h"

#include "agent/core/alarms.h"
#include "agent/firewall/child.h"
#include "agent/firewall/documents.h"
#include "agent/firewall/site.h"
#include "agent/guest/inventory/guests.h"
#include "agent/guest/inventory/settings.h"
#include "agent/store/document.h"
#include "agent/store/guard.h"
#include "agent/store/paths.h"
#include "agent/store/reconciler.h"
#include "agent/vnet/child.h"
#include "backend/firewall/apply.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"

#include <unistd.h>

/* Querying the guest drivers for bridge ports delays loading the node's own firewall rules, so
 * these queries are batched. */
enum { VERIFY_SECONDS = 10, QUERY_BATCH_MS = 1000, QUERY_DEADLINE = 10000 /* ms */ };

/* A guest of the cluster that has rules. */
typedef struct {
    char *text;
    gboolean enabled;
    char *asked; /* the guest's guest_nic_ports_cache_key() at the last port query */
} GuestFirewallRules;

struct Firewall {
    Agent *agent;
    Reconciler runs;
    GTree *guests; /* GuestFirewallRules by number */

    gboolean active; /* our rules may be in the kernel or on disk */
    gboolean failed;
    NetMonitor *monitor;
    FlushWatch *flushes;
    gboolean verifying; /* a child process is checking the kernel's rules */
    gboolean flushed;   /* the rules may have been flushed, and no check has started yet */
    gboolean suspect; /* the rules may have been flushed, and no check has confirmed them yet */
    GPtrArray *links; /* of NetLink, until `monitor` reports a change; or NULL */
    json_t *site; /* cached FirewallSite (node addresses and networks); NULL: must be reread */
    json_t *nics; /* guest NICs not yet passed to a child process */
    json_t *report;        /* the FirewallReport of the last apply */
    json_t *problems;      /* messages */
    guint filtered;        /* number of filtered local guests */
    gboolean switches_off; /* the ruleset being applied disables all filtering */

    json_t *trial;                                /* as in the store */
    gint64 trial_seen, trial_end, trial_in_force; /* monotonic */
    guint trial_timer;
};

static void guest_firewall_rules_free(gpointer data)
{
    GuestFirewallRules *rules = data;
    g_free(rules->text);
    g_free(rules->asked);
    g_free(rules);
}

/* ---- trials: rules that await confirmation ---- */

static gint64 seconds_left_to_confirm(const Firewall *firewall)
{
    return (firewall->trial_end - g_get_monotonic_time() + G_USEC_PER_SEC - 1) / G_USEC_PER_SEC;
}

const json_t *firewall_unconfirmed_change(const Firewall *firewall)
{
    return firewall->trial && seconds_left_to_confirm(firewall) > 0 ? firewall->trial : NULL;
}

gint64 firewall_trial_applied_at(const Firewall *firewall)
{
    return firewall_unconfirmed_change(firewall) ? firewall->trial_in_force : 0;
}

static gboolean on_confirm_timeout(gpointer user)
{
    Firewall *firewall = user;
    Agent *agent = firewall->agent;
    const FirewallTrial trial = firewall_trial(firewall->trial);
    if (firewall->trial_in_force && wire_strings_contain(trial.nodes, agent->node))
        event_log_add(
            agent->events, EVENT_WARNING, agent->node, trial.who,
            "nobody confirmed the change to the firewall of %s within %d s: the earlier "
            "rules are back",
            agent->node, FIREWALL_TRIAL_SECONDS);

    if (firewall->trial_in_force || firewall->runs.running)
        reconciler_schedule(&firewall->runs);
    firewall->trial_in_force = firewall->trial_end = 0;

    store_commit(agent->store, document_replace(agent->store, FIREWALL_TRIAL_PATH, NULL), NULL,
                 NULL);
    /* Retry until the store has accepted the deletion. */
    firewall->trial_timer = g_timeout_add_seconds(VERIFY_SECONDS, on_confirm_timeout, firewall);
    return G_SOURCE_REMOVE;
}

/* Reads the pending firewall trial. Uses its absolute deadline, since a starting or rejoining
 * node may find a trial that began long before. Small clock differences can only shorten it. */
static void load_pending_firewall_trial(Firewall *firewall)
{
    g_autoptr(json_t) trial = document_read(firewall->agent->store, FIREWALL_TRIAL_PATH, NULL);
    const FirewallTrial stored = firewall_trial(trial);
    const char *id = stored.id;
    if (g_strcmp0(id, firewall_trial(firewall->trial).id) == 0)
        return;

    gint64 left = CLAMP(stored.until - wire_now_unix_seconds(), 0, FIREWALL_TRIAL_SECONDS);
    wire_json_unref_and_set(&firewall->trial, id ? g_steal_pointer(&trial) : NULL);
    firewall->trial_seen = g_get_monotonic_time();
    firewall->trial_end = firewall->trial_seen + left * G_USEC_PER_SEC;
    firewall->trial_in_force = 0;

    g_clear_handle_id(&firewall->trial_timer, g_source_remove);
    if (id)
        firewall->trial_timer = g_timeout_add((guint)left * 1000, on_confirm_timeout, firewall);
}

/* ---- reading rules from the store ---- */

static gint compare_guest_numbers(gconstpointer a, gconstpointer b, gpointer unused)
{
    return GPOINTER_TO_INT(a) - GPOINTER_TO_INT(b);
}

/* Updates the guest's cached firewall rules from its document; TRUE if they changed. */
static gboolean cache_guest_firewall_rules(Firewall *firewall, int number,
                                           const StoreDocument *document)
{
    g_autoptr(json_t) metadata = document ? document_parse(document->content) : NULL;
    const char *text = wire_get_string(metadata, FIREWALL_GUEST_MEMBER, NULL);
    GuestFirewallRules *old = g_tree_lookup(firewall->guests, GINT_TO_POINTER(number));
    if (!text)
        return g_tree_remove(firewall->guests, GINT_TO_POINTER(number));
    if (old && g_str_equal(old->text, text))
        return FALSE;

    g_autoptr(FirewallFile) file = firewall_file_parse(text, FIREWALL_GUEST, NULL);
    GuestFirewallRules *rules = g_new(GuestFirewallRules, 1);
    *rules = (GuestFirewallRules){g_strdup(text), firewall_guest_is_on(NULL, file),
                                  old ? g_steal_pointer(&old->asked) : NULL};
    g_tree_insert(firewall->guests, GINT_TO_POINTER(number), rules);
    return TRUE;
}

static void on_guest_document_changed(const char *path, const StoreDocument *document,
                                      guint64 revision, gpointer user)
{
    Firewall *firewall = user;
    const char *rest;
    int number = guest_store_path_parse(path, &rest);
    if (number && (g_str_equal(rest, "/gantry")
                       ? cache_guest_firewall_rules(firewall, number, document)
                       : g_tree_lookup(firewall->guests, GINT_TO_POINTER(number)) != NULL))
        reconciler_schedule(&firewall->runs);
}

/* Called when the stored rules change. Drops the cached site (the node's addresses and
 * networks), since the rules are validated against the current one. */
static void on_firewall_rules_changed(const char *path, const StoreDocument *document,
                                      guint64 revision, gpointer user)
{
    Firewall *firewall = user;
    g_clear_pointer(&firewall->site, wire_json_free);
    load_pending_firewall_trial(firewall);
    reconciler_schedule(&firewall->runs);
}

static void on_addresses_changed(const char *path, const StoreDocument *document,
                                 guint64 revision, gpointer user)
{
    Firewall *firewall = user;
    if (firewall->filtered)
        reconciler_schedule(&firewall->runs);
}

json_t *firewall_rule_texts_by_guest(const Firewall *firewall)
{
    guard_note_listing(firewall->agent->store, GUEST_DOCUMENTS_FOLDER);

    json_t *texts = json_object();
    for (GTreeNode *node = g_tree_node_first(firewall->guests); node;
         node = g_tree_node_next(node)) {
        g_autofree char *number = g_strdup_printf("%d", GPOINTER_TO_INT(g_tree_node_key(node)));
        wire_set_string(texts, number, ((GuestFirewallRules *)g_tree_node_value(node))->text);
    }
    return texts;
}

/* ---- building this node's firewall plan ---- */

/* The cluster's and this node's rule texts, and whether the node and guests are filtered. */
typedef struct {
    char *cluster, *host;
    gboolean node, guests;
} RuleTexts;

static void cluster_and_host_rules_clear(RuleTexts *texts)
{
    g_free(texts->cluster);
    g_free(texts->host);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(RuleTexts, cluster_and_host_rules_clear)

static RuleTexts read_rule_texts(const Agent *agent, const json_t *trial)
{
    g_autofree char *path = firewall_node_path(agent->node);
    RuleTexts texts = {
        firewall_read_stored_rules_text(agent->store, trial, FIREWALL_CLUSTER_PATH),
        firewall_read_stored_rules_text(agent->store, trial, path)};

    g_autoptr(FirewallFile) cluster =
        firewall_file_parse(texts.cluster, FIREWALL_CLUSTER, NULL),
                            host = firewall_file_parse(texts.host, FIREWALL_NODE, NULL);
    texts.node = firewall_node_is_on(cluster, host);
    texts.guests = !firewall_is_switched_off(cluster);
    return texts;
}

static void add_guest_to_firewall_plan(const Agent *agent, int number, const char *text,
                                       const json_t *allocated, json_t *guests, json_t *others)
{
    GuestKind kind = 0;
    g_autofree char *key = g_strdup_printf("%d", number);
    const char *native = guest_table_get_uuid_or_path(agent->guests, number, &kind);
    if (native) {
        g_autofree char *id = g_strconcat(guest_kind_name(kind), "/", key, NULL);
        json_object_set_new(guests, native,
                            firewall_planned_json(
                                &(FirewallPlanned){id, text, json_object_get(allocated, key)}));
        return;
    }

    g_autofree char *path = g_strconcat(GUEST_DOCUMENTS_FOLDER "/", key, NULL);
    g_autoptr(json_t) claim = document_read(agent->store, path, NULL);
    if (guest_kind_from_name(wire_get_string(claim, "kind", ""), &kind))
        json_array_append(others, json_object_get(claim, guest_driver_of(kind)->native_is_unique
                                                             ? "native"
                                                             : "name"));
}

/* Returns a new FirewallUpdate, without a plan if all filtering is off. */
static json_t *build_ruleset_update(Firewall *firewall)
{
    const Agent *agent = firewall->agent;
    const json_t *open = firewall_unconfirmed_change(firewall);
    g_auto(RuleTexts) stored = read_rule_texts(agent, NULL),
                      tried = read_rule_texts(agent, open);

    g_autoptr(json_t) guests = json_object(), others = json_array();
    g_autoptr(json_t) allocated =
        g_tree_nnodes(firewall->guests) ? firewall_vnet_addresses_by_guest(agent->store) : NULL;
    for (GTreeNode *node = g_tree_node_first(firewall->guests); node;
         node = g_tree_node_next(node)) {
        GuestFirewallRules *rules = g_tree_node_value(node);
        if (rules->enabled && (stored.guests || tried.guests))
            add_guest_to_firewall_plan(agent, GPOINTER_TO_INT(g_tree_node_key(node)),
                                       rules->text, allocated, guests, others);
        else
            g_clear_pointer(&rules->asked, g_free);
    }

    firewall->filtered = (guint)json_object_size(guests);
    if (!open && !stored.node && !firewall->filtered && !json_array_size(others))
        return json_object();

    if (!firewall->site)
        firewall->site = firewall_read_node_networks(agent);
    g_autoptr(json_t) plan = firewall_plan_json(&(FirewallPlan){
        firewall->site, stored.cluster, stored.host, guests, wire_strings_from_json(others)});
    g_autoptr(json_t) trial = open ? firewall_trial_rules_json(&(FirewallTrialRules){
                                         firewall_trial(open).id, tried.cluster, tried.host,
                                         seconds_left_to_confirm(firewall)})
                                   : NULL;
    return firewall_update_json(&(FirewallUpdate){plan, trial, firewall->nics});
}

/* ---- applying ---- */

static void report_problems(Firewall *firewall, const GError *error)
{
    Agent *agent = firewall->agent;
    json_array_clear(firewall->problems);
    if (error)
        wire_array_add(firewall->problems, error->message);
    (void)json_array_extend(firewall->problems, json_object_get(firewall->report, "problems"));
    firewall->failed = error != NULL;

    if (json_array_size(firewall->problems))
        alarms_raise(agent->alarms, error ? EVENT_ERROR : EVENT_WARNING, PROBLEM_FIREWALL, NULL,
                     agent->node, "the firewall of %s does not match its rules: %s%s",
                     agent->node, json_string_value(json_array_get(firewall->problems, 0)),
                     json_array_size(firewall->problems) > 1 ? "; see 'gantry firewall status'"
                                                             : "");
    else
        alarms_clear(agent->alarms, PROBLEM_FIREWALL, NULL);
}

static void on_links_changed(gpointer user)
{
    Firewall *firewall = user;
    g_clear_pointer(&firewall->site, wire_json_free);
    g_clear_pointer(&firewall->links, g_ptr_array_unref);
    reconciler_schedule(&firewall->runs);
}

static void verify_and_repair_nftables_async(Firewall *firewall);

/* If the repair failed, schedules a full apply of the rules, which reports the problem. */
static void on_rule_repair_done(gpointer result, const GError *error, gpointer user)
{
    Firewall *firewall = user;
    json_decref(result);
    nft_warn_if_rules_were_flushed(firewall->agent);

    firewall->verifying = FALSE;
    firewall->suspect = error || firewall->flushed;

    if (error)
        reconciler_schedule(&firewall->runs);
    if (firewall->flushed)
        verify_and_repair_nftables_async(firewall);
}

static void verify_and_repair_nftables_async(Firewall *firewall)
{
    if (firewall->verifying)
        return;
    firewall->verifying = TRUE;
    firewall->flushed = FALSE;
    firewall_call_helper_async(firewall->agent, "verify", NULL, on_rule_repair_done, firewall);
}

static void on_ruleset_flushed(gpointer user)
{
    Firewall *firewall = user;
    firewall->flushed = firewall->suspect = TRUE;
    verify_and_repair_nftables_async(firewall);
}

static gboolean collect_guest_tap_veth_queries(Firewall *firewall, GPtrArray *queries);

static gboolean on_verify_timer(gpointer user)
{
    Firewall *firewall = user;
    if (!firewall->monitor)
        g_clear_pointer(&firewall->links, g_ptr_array_unref);
    if (!firewall->links)
        firewall->links = net_links_read(NULL);

    /* Poll, since there is no notification of a changed route or a new member. */
    g_autoptr(json_t) site = firewall_find_node_networks(firewall->agent, firewall->links);
    if (firewall->failed || !json_equal(site, firewall->site))
        on_links_changed(firewall);
    else if (collect_guest_tap_veth_queries(firewall, NULL))
        reconciler_schedule(&firewall->runs);
    else if (!firewall->runs.running)
        verify_and_repair_nftables_async(firewall);
    return G_SOURCE_CONTINUE;
}

static void set_link_and_nft_monitoring(Firewall *firewall, gboolean active)
{
    reconciler_set_periodic_check(&firewall->runs, active);
    if (active && !firewall->active) {
        firewall->monitor = net_monitor_new(NULL, on_links_changed, firewall, NULL);
        firewall->flushes = nft_flush_watch_new(firewall->agent, on_ruleset_flushed, firewall);
    } else if (!active) {
        g_clear_pointer(&firewall->monitor, net_monitor_free);
        g_clear_pointer(&firewall->flushes, nft_flush_watch_free);
        g_clear_pointer(&firewall->links, g_ptr_array_unref);
        g_clear_pointer(&firewall->site, wire_json_free);
    }

    firewall->active = active;
}

static void on_ruleset_applied(gpointer result, const GError *error, gpointer user)
{
    Firewall *firewall = user;
    const char *in_force = firewall_report(result).trial;

    if (result) {
        wire_json_unref_and_set(&firewall->report, result);
        json_array_clear(firewall->nics);
        set_link_and_nft_monitoring(firewall, !firewall->switches_off);
    }

    if (in_force && !firewall->trial_in_force &&
        g_strcmp0(in_force, firewall_trial(firewall->trial).id) == 0)
        firewall->trial_in_force = g_get_monotonic_time();
    firewall->suspect &= firewall->verifying;

    nft_warn_if_rules_were_flushed(firewall->agent);
    report_problems(firewall, error);
    reconciler_end_pass(&firewall->runs, error);
}

static void apply_firewall_rules(Firewall *firewall)
{
    json_t *update = build_ruleset_update(firewall);
    firewall->switches_off = !firewall_update(update).plan;
    if (firewall->switches_off && !firewall->active) {
        json_decref(update);
        reconciler_end_pass(&firewall->runs, NULL);
        return;
    }

    set_link_and_nft_monitoring(firewall, TRUE);
    firewall_call_helper_async(firewall->agent, "apply", update, on_ruleset_applied, firewall);
}

/* ---- ports of running guests: hooks also report them, but only at start ---- */

typedef struct {
    const GuestDriver *driver;
    char *native, *stamp;
    int number;
    GuestSettings settings;
} PortQuery;

static void guest_nic_query_free(gpointer data)
{
    PortQuery *query = data;
    g_free(query->native);
    g_free(query->stamp);
    g_free(query);
}

/* Returns a stamp that changes whenever the guest's ports may have changed. */
static char *guest_nic_ports_cache_key(const GuestSummary *summary)
{
    return g_strdup_printf("%" G_GINT64_FORMAT " %" G_GUINT64_FORMAT " %d %d", summary->started,
                           summary->definition, summary->state, summary->pending);
}

/* Returns whether the host-side NIC ports of any guest must be queried. Adds a PortQuery for
 * each such guest to queries, which may be NULL. */
static gboolean collect_guest_tap_veth_queries(Firewall *firewall, GPtrArray *queries)
{
    const GuestTable *table = firewall->agent->guests;
    for (GTreeNode *node = g_tree_node_first(firewall->guests); node;
         node = g_tree_node_next(node)) {
        const GuestFirewallRules *rules = g_tree_node_value(node);
        int number = GPOINTER_TO_INT(g_tree_node_key(node));
        GuestKind kind;
        const char *native =
            rules->enabled ? guest_table_get_uuid_or_path(table, number, &kind) : NULL;
        const Guest *guest = native ? guest_table_find_by_uuid_or_path(table, native) : NULL;
        if (!guest || guest->stale_since || !guest_state_is_active(guest->summary->state))
            continue;

        /* A task that changes a container's NICs reports them itself. Do not query meanwhile: a
         * stale answer could arrive later and overwrite that report. */
        if (rules->asked && guest->driver->set_ports &&
            guest_table_guest_has_task(table, guest->id))
            continue;

        g_autofree char *stamp = guest_nic_ports_cache_key(guest->summary);
        if (g_strcmp0(stamp, rules->asked) == 0)
            continue;
        if (!queries)
            return TRUE;

        PortQuery *query = g_new(PortQuery, 1);
        *query = (PortQuery){guest->driver, g_strdup(native), g_steal_pointer(&stamp), number,
                             agent_get_guest_settings(firewall->agent)};
        g_ptr_array_add(queries, query);
    }
    return queries && queries->len;
}

/* Result of querying the guests' ports. nics: FirewallNic array. stamps: guest number ->
 * guest_nic_ports_cache_key(), for guests that answered. more: time ran out before all
 * were queried. */
#define PORTS(X) X(JSON, nics) X(JSON, stamps) X(BOOLEAN, more)
WIRE_STRUCT(Ports, ports_of, PORTS)

static gpointer query_ports(gpointer data, GError **error)
{
    const GPtrArray *queries = data;
    const gint64 end = g_get_monotonic_time() + QUERY_BATCH_MS * G_TIME_SPAN_MILLISECOND;
    g_autoptr(json_t) nics = json_array(), stamps = json_object();
    guint i = 0;

    for (; i < queries->len && g_get_monotonic_time() < end; i++) {
        const PortQuery *query = queries->pdata[i];
        g_autoptr(GuestSpec) spec =
            query->driver->get_spec(&query->settings, query->native, FALSE, NULL);
        g_autofree char *number = g_strdup_printf("%d", query->number);
        if (!spec)
            continue;

        firewall_list_guest_nics(nics, query->native, spec);
        json_object_set_new(stamps, number, json_string(query->stamp));
    }

    return ports_of_json(&(Ports){nics, stamps, i < queries->len && json_object_size(stamps)});
}

static void on_ports_queried(gpointer result, const GError *error, gpointer user)
{
    Firewall *firewall = user;
    g_autoptr(json_t) answer = result;
    const Ports ports = ports_of(answer);

    (void)json_array_extend(firewall->nics, json_object_get(answer, "nics"));
    JSON_MEMBERS (number, stamp, ports.stamps) {
        GuestFirewallRules *rules = g_tree_lookup(
            firewall->guests, GINT_TO_POINTER((int)g_ascii_strtoll(number, NULL, 10)));
        if (rules)
            text_replace_with_copy(&rules->asked, json_string_value(stamp));
    }

    if (error)
        g_warning("firewall: cannot determine the bridge ports of running guests: %s",
                  error->message);
    if (ports.more)
        reconciler_request_another_pass(&firewall->runs);
    apply_firewall_rules(firewall);
}

/* Starts the next apply. If the store cannot be read, the kernel keeps its current rules. */
static void reconcile_firewall_rules(gpointer user)
{
    Firewall *firewall = user;
    const Agent *agent = firewall->agent;
    g_autoptr(GError) error = NULL;
    if (!reconciler_try_begin_pass(&firewall->runs))
        return;
    if (!store_has_all_documents(agent->store, &error)) {
        firewall->failed = firewall->active;
        reconciler_end_pass(&firewall->runs, error);
        return;
    }

    g_autoptr(GPtrArray) queries = g_ptr_array_new_with_free_func(guest_nic_query_free);
    g_auto(RuleTexts) texts = read_rule_texts(agent, firewall_unconfirmed_change(firewall));
    if (!texts.guests || !collect_guest_tap_veth_queries(firewall, queries)) {
        apply_firewall_rules(firewall);
        return;
    }

    worker_submit(agent->workers, &(WorkerJob){.key = "the ports of guests",
                                               .deadline = QUERY_DEADLINE,
                                               .run = query_ports,
                                               .data = g_steal_pointer(&queries),
                                               .free_data = (GDestroyNotify)g_ptr_array_unref,
                                               .free_result = wire_json_free,
                                               .done = on_ports_queried,
                                               .user = firewall});
}

/* ---- for the rest of the agent ---- */

void firewall_apply_async(Firewall *firewall, FirewallApplied done, gpointer user)
{
    reconciler_call_after_next_pass(&firewall->runs, done, user);
    reconciler_schedule(&firewall->runs);
}

void firewall_reapply_if_maybe_flushed(Firewall *firewall, FirewallApplied done, gpointer user)
{
    if (firewall->active && firewall->suspect)
        firewall_apply_async(firewall, done, user);
    else
        done(NULL, user);
}

gboolean firewall_is_active(const Firewall *firewall)
{
    return firewall->active;
}

static json_t *unconfirmed_firewall_change_json(const Firewall *firewall)
{
    const FirewallTrial trial = firewall_trial(firewall->trial);
    if (!firewall_unconfirmed_change(firewall))
        return json_null();
    return json_pack(
        "{s:s,s:o,s:O?,s:b,s:I,s:f}", "id", trial.id, "who", wire_json_string_new(trial.who),
        "nodes", json_object_get(firewall->trial, "nodes"), "in_force",
        firewall->trial_in_force != 0, "left", (json_int_t)seconds_left_to_confirm(firewall),
        "age", (double)(g_get_monotonic_time() - firewall->trial_seen) / G_USEC_PER_SEC);
}

json_t *firewall_status(const Firewall *firewall)
{
    g_auto(RuleTexts) texts =
        read_rule_texts(firewall->agent, firewall_unconfirmed_change(firewall));
    g_autoptr(json_t) site = firewall_read_node_networks(firewall->agent);
    return json_pack(
        "{s:O?,s:o?,s:s,s:b,s:i,s:s?,s:o,s:o}", "local_network", json_object_get(site, "local"),
        "undone_in",
        firewall_unconfirmed_change(firewall) ? json_integer(seconds_left_to_confirm(firewall))
                                              : NULL,
        "node", firewall->agent->node, "enabled", texts.node, "guests", (int)firewall->filtered,
        "tracking", firewall_report(firewall->report).tracking, "problems",
        json_copy(firewall->problems), "trial", unconfirmed_firewall_change_json(firewall));
}

Firewall *firewall_new(Agent *agent)
{
    Firewall *firewall = g_new(Firewall, 1);
    *firewall = (Firewall){
        .agent = agent,
        .runs = {agent->store, reconcile_firewall_rules, firewall, 0, on_verify_timer,
                 VERIFY_SECONDS},
        .guests = g_tree_new_full(compare_guest_numbers, NULL, NULL, guest_firewall_rules_free),
        .nics = json_array(),
        .problems = json_array()};

    reconciler_watch_store_path(&firewall->runs, FIREWALL_FOLDER, on_firewall_rules_changed);
    reconciler_watch_store_path(&firewall->runs, GUEST_DOCUMENTS_FOLDER,
                                on_guest_document_changed);
    reconciler_watch_store_path(&firewall->runs, FIREWALL_ALLOTTED_FOLDER,
                                on_addresses_changed);
    set_link_and_nft_monitoring(firewall, access(FIREWALL_PLAN, F_OK) == 0);

    DOCUMENT_EACH (document, agent->store, GUEST_DOCUMENTS_FOLDER)
        on_guest_document_changed(document->path, document, 0, firewall);
    on_firewall_rules_changed(NULL, NULL, 0, firewall);
    return firewall;
}

void firewall_free(Firewall *firewall)
{
    if (!firewall)
        return;

    reconciler_stop_and_clear(&firewall->runs);
    set_link_and_nft_monitoring(firewall, FALSE);
    g_clear_handle_id(&firewall->trial_timer, g_source_remove);

    g_tree_unref(firewall->guests);
    json_decref(firewall->trial);
    json_decref(firewall->nics);
    json_decref(firewall->report);
    json_decref(firewall->problems);
    g_free(firewall);
}
