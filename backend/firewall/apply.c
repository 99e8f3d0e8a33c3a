#include "backend/firewall/apply.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/proc.h"
#include "backend/guest/spec/fields.h"
#include "backend/net/files.h"
#include "backend/net/link.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STATE_FILE FIREWALL_RUN "/state.json"
#define PART       "firewall"

enum { FILE_MAX = 1 << 28 };

/* Runtime state. nics: by interface index. holds: a Hold (below) for each starting guest, by
 * libvirt UUID or LXC directory. by_bridge: the kernel has nf_conntrack_bridge. lean and
 * labels: as in FirewallKernel. */
#define STATE(X)                                                                               \
    X(JSON, nics)                                                                              \
    X(JSON, holds) X(JSON, trial) X(BOOLEAN, by_bridge) X(BOOLEAN, lean) X(BOOLEAN, labels)
WIRE_STRUCT(State, state_of, STATE)

/* Blocks traffic on newly created bridge ports while a guest starts. present: the interfaces
 * that existed when the blocking began, as an object keyed by ifindex. */
#define HOLD(X) X(INTEGER, deadline) X(JSON, present)
WIRE_STRUCT(Hold, hold_of, HOLD)

/* The firewall's stored plan and state, valid while `lock` is held. */
typedef struct {
    int lock;
    json_t *plan;                 /* the stored FirewallPlan; NULL if the firewall is off */
    json_t *state, *nics, *holds; /* `nics` and `holds` are borrowed from `state` */
    GPtrArray *links;
    GPtrArray *files; /* of the policy */
    FirewallPolicy *policy;
    FirewallTracking tracking;
} LockedState;

static void free_firewall_state_and_unlock(LockedState *work)
{
    firewall_policy_free(work->policy);
    g_clear_pointer(&work->files, g_ptr_array_unref);
    g_clear_pointer(&work->links, g_ptr_array_unref);
    json_decref(work->plan);
    json_decref(work->state);
    if (work->lock > 0)
        (void)close(work->lock);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(LockedState, free_firewall_state_and_unlock)

/* ---- the plan and state files ---- */

/* value: NULL removes the file. */
static gboolean write_json(const char *path, const json_t *value, gboolean durable,
                           GError **error)
{
    g_autofree char *text = value ? json_dumps(value, JSON_COMPACT) : NULL;
    if (!text) {
        if (unlink(path) < 0 && errno != ENOENT)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);
        return TRUE;
    }

    g_autoptr(GString) old = io_read_file(AT_FDCWD, path, FILE_MAX);
    if (old && g_str_equal(old->str, text))
        return TRUE;

    g_autofree char *folder = g_path_get_dirname(path), *name = g_path_get_basename(path);
    g_auto(Descriptor) directory = -1;
    if (g_mkdir_with_parents(folder, 0700) == 0)
        directory = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 || !io_replace_file(directory, name, text, strlen(text), 0600, durable))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", path);
    return TRUE;
}

static json_t *get_or_create_json_object(json_t *object, const char *name)
{
    if (!json_is_object(json_object_get(object, name)))
        json_object_set_new(object, name, json_object());
    return json_object_get(object, name);
}

static gboolean read_stored_firewall_plan(LockedState *work, GError **error)
{
    work->plan = net_state_file_read(FIREWALL_PLAN);
    if (json_is_object(work->plan) || access(FIREWALL_PLAN, F_OK) < 0)
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     FIREWALL_PLAN " is damaged: gantryd recreates it when it starts");
}

static gboolean lock_and_read_firewall_state(LockedState *work, GError **error)
{
    (void)mkdir(FIREWALL_RUN, 0700);
    work->lock = lock_directory(FIREWALL_RUN, LOCK_EX);
    if (work->lock < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot lock " FIREWALL_RUN);

    work->state = net_state_file_read(STATE_FILE);
    if (!work->state)
        work->state = json_object();
    work->nics = get_or_create_json_object(work->state, "nics");
    work->holds = get_or_create_json_object(work->state, "holds");
    return TRUE;
}

/* ---- probing the kernel ---- */

static gboolean has_bridge_netfilter(void)
{
    return proc_attribute_read_number(AT_FDCWD, "/proc/sys/net/bridge/bridge-nf-call-iptables",
                                      0) &&
           proc_attribute_read_number(AT_FDCWD, "/proc/sys/net/bridge/bridge-nf-call-ip6tables",
                                      0);
}

static gboolean probe_conntrack(NftFamily family, GError **error)
{
    return nft_check_kernel_accepts_rule(family, NULL, "ct state established accept", error);
}

static gboolean nft_supports_bridge_rule(const char *rule)
{
    return nft_check_kernel_accepts_rule(NFT_BRIDGE, "type filter hook prerouting priority 0",
                                         rule, NULL);
}

/* Probes the kernel's connection tracking and caches the result, unless nft itself fails. */
static FirewallTracking detect_conntrack_mode(LockedState *work)
{
    const State cached = state_of(work->state);
    gboolean by_bridge = cached.by_bridge;

    if (!cached.given.by_bridge) {
        by_bridge = probe_conntrack(NFT_BRIDGE, NULL);
        if (by_bridge || probe_conntrack(NFT_INET, NULL))
            wire_set_boolean(work->state, "by_bridge", by_bridge);
        wire_set_boolean(
            work->state, "lean",
            by_bridge && !nft_supports_bridge_rule("meta ibrname \"a\" ct zone set 1 reject"));
        wire_set_boolean(work->state, "labels",
                         by_bridge && nft_supports_bridge_rule("ct label set 1"));
    }

    if (by_bridge)
        return FIREWALL_BY_BRIDGE;
    return has_bridge_netfilter() ? FIREWALL_BY_NETFILTER : FIREWALL_UNTRACKED;
}

#define UNTRACKED                                                                              \
    "this node's kernel does not track connections on bridges, which a guest's firewall "      \
    "needs: use one with the module nf_conntrack_bridge, as Debian's is"

gboolean firewall_check_kernel_support(gboolean for_guests, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (for_guests && probe_conntrack(NFT_BRIDGE, NULL))
        return TRUE;
    if (!probe_conntrack(NFT_INET, &failure))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "this node cannot filter packets: %s",
                         failure->message);
    if (!for_guests || has_bridge_netfilter())
        return TRUE;
    return wire_fail(error, WIRE_ERROR_UNAVAILABLE, UNTRACKED);
}

static void set_conntrack_sysctls(const FirewallPolicy *policy)
{
    for (const FirewallOption *option = firewall_options; option->name; option++) {
        const char *value = g_str_has_prefix(option->name, "nf_conntrack_") && !option->fallback
                                ? firewall_option_get(policy->host, FIREWALL_NODE, option->name)
                                : NULL;
        if (!value || !policy->node[FIREWALL_IN])
            continue;

        g_autofree char *path = g_strconcat("/proc/sys/net/netfilter/", option->name, NULL);
        g_auto(Descriptor) file = open(path, O_WRONLY | O_CLOEXEC);
        if (file < 0 || !io_write_text(file, value))
            text_array_add_printf(policy->problems, "the kernel refuses %s: %s", option->name,
                                  g_strerror(errno));
    }
}

/* ---- links ---- */

static void format_ifindex(char key[16], gint64 ifindex)
{
    (void)g_snprintf(key, 16, "%d", (int)ifindex);
}

/* Returns a new object whose keys are the links' indexes. */
static json_t *build_ifindex_set(const GPtrArray *links)
{
    json_t *present = json_object();
    char key[16];
    PTR_EACH (const NetLink, link, links) {
        format_ifindex(key, link->index);
        wire_set_boolean(present, key, TRUE);
    }
    return present;
}

static void add_nics(const LockedState *work, const json_t *nics)
{
    char key[16];
    WIRE_EACH (firewall_nic, nic, nics) {
        format_ifindex(key, nic.ifindex);
        if (nic.ifindex)
            json_object_set(work->nics, key, nic.json);
    }
}

static gboolean is_isolated_bridge(const NetLink *bridge)
{
    for (char **address = bridge->addresses; *address; address++)
        if (!g_str_has_prefix(*address, "fe80:"))
            return FALSE;

    if (bridge->name[strspn(bridge->name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_-.")])
        return FALSE;

    g_autofree char *pattern = g_strconcat("/sys/class/net/", bridge->name, "/upper_*", NULL);
    g_auto(GStrv) uppers = net_file_list_matching_paths(pattern);
    return !*uppers;
}

/* The kernel tracks connections on all bridges or none. So even a bridge without a filtered
 * port gets its own conntrack zone: otherwise its connections would already be tracked when
 * they leave a tenant's router, and would get no NAT. */
static GArray *list_bridges(const LockedState *work)
{
    GArray *bridges = g_array_new(FALSE, FALSE, sizeof(FirewallBridge));

    PTR_EACH (const NetLink, link, work->links) {
        if (link->type != NET_LINK_BRIDGE)
            continue;
        const FirewallBridge bridge = {link->name, link->index, is_isolated_bridge(link)};
        g_array_append_val(bridges, bridge);
    }
    return bridges;
}

/* While guests are starting, new bridge ports are blocked. Returns the ports that are not:
 * those older than every such start, and those whose guests are now known. */
static GArray *find_unblocked_ports(const LockedState *work)
{
    if (!json_object_size(work->holds))
        return NULL;

    GArray *open = g_array_new(FALSE, FALSE, sizeof(int));
    char key[16];
    PTR_EACH (const NetLink, link, work->links) {
        gboolean passes = TRUE;
        format_ifindex(key, link->index);
        JSON_MEMBERS (native, hold, work->holds)
            passes = passes && json_object_get(hold_of(hold).present, key);
        if (passes || json_object_get(work->nics, key))
            g_array_append_val(open, link->index);
    }
    return open;
}

static gboolean has_expired(const json_t *hold_or_trial)
{
    return hold_of(hold_or_trial).deadline <= net_trial_system_uptime_seconds();
}

static void prune_gone_nics_and_expired_blocks(const LockedState *work, const json_t *present)
{
    g_autoptr(json_t) nics = json_copy(work->nics), holds = json_copy(work->holds);

    JSON_MEMBERS (key, unused, nics)
        if (!json_object_get(present, key))
            (void)json_object_del(work->nics, key);

    JSON_MEMBERS (native, hold, holds)
        if (has_expired(hold))
            (void)json_object_del(work->holds, native);
}

/* ---- building and loading the policy ---- */

void firewall_list_guest_nics(json_t *nics, const char *native, const GuestSpec *spec)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        g_autoptr(json_t) addresses = json_array();
        for (GuestIpFamily family = 0; family < GUEST_IP_FAMILIES; family++) {
            const char *text = guest_nic_ip(nic, family).address;

            if (text)
                json_array_append_new(addresses, json_stringn(text, strcspn(text, "/")));
        }

        const FirewallNic made = {.index = nic->index,
                                  .mac = nic->mac,
                                  .addresses = wire_strings_from_json(addresses),
                                  .exempt = nic->no_firewall,
                                  .bridge = nic->bridge,
                                  .name = nic->tap,
                                  .ifindex = nic->tap ? if_nametoindex(nic->tap) : 0,
                                  .native = native};
        json_array_append_new(nics, firewall_nic_json(&made));
    }
}

json_t *firewall_nic_copy_with_leased_ips(const json_t *nic, const json_t *allotted)
{
    FirewallNic made = firewall_nic(nic);
    g_autofree char *mac = g_ascii_strdown(made.mac ? made.mac : "", -1);

    g_autoptr(json_t) addresses = json_array();
    (void)json_array_extend(addresses, json_object_get(nic, "addresses"));
    (void)json_array_extend(addresses, json_object_get(allotted, mac));

    made.addresses = wire_strings_from_json(addresses);
    return firewall_nic_json(&made);
}

static const FirewallFile *parse_file(const LockedState *work, const char *text,
                                      FirewallScope scope)
{
    FirewallFile *file = firewall_file_parse(text, scope, NULL);
    g_ptr_array_add(work->files, file);
    return file;
}

static FirewallTrialRules get_unexpired_trial_rules(const LockedState *work)
{
    const json_t *trial = state_of(work->state).trial;
    return firewall_trial_rules(trial && !has_expired(trial) ? trial : NULL);
}

static void build_firewall_policy(LockedState *work)
{
    const FirewallPlan plan = firewall_plan(work->plan);
    const FirewallSite site = firewall_site(plan.site);
    const FirewallTrialRules trial = get_unexpired_trial_rules(work);
    g_autoptr(GHashTable) guests = g_hash_table_new(g_str_hash, g_str_equal);

    work->files = g_ptr_array_new_with_free_func((GDestroyNotify)firewall_file_free);
    const FirewallFile *cluster =
        parse_file(work, trial.id ? trial.cluster : plan.cluster, FIREWALL_CLUSTER);
    work->policy = firewall_policy_new(
        &site, cluster, parse_file(work, trial.id ? trial.host : plan.host, FIREWALL_NODE));

    JSON_MEMBERS (native, entry, plan.guests) {
        const FirewallPlanned planned = firewall_planned(entry);
        const FirewallFile *file = parse_file(work, planned.text, FIREWALL_GUEST);
        if (planned.id && firewall_guest_is_on(cluster, file))
            g_hash_table_insert(guests, (gpointer)(gintptr)native,
                                firewall_policy_add_guest(work->policy, planned.id, file));
    }

    JSON_MEMBERS (key, known, work->nics) {
        const FirewallNic stored = firewall_nic(known);
        const char *native = WIRE_OR(stored, native, "");
        FirewallGuest *guest = g_hash_table_lookup(guests, native);
        if (!guest || stored.exempt)
            continue;

        g_autoptr(json_t) whole = firewall_nic_copy_with_leased_ips(
            known, firewall_planned(json_object_get(plan.guests, native)).allotted);
        const FirewallNic nic = firewall_nic(whole);
        (void)firewall_policy_add_guest_nic(work->policy, guest, &nic);
    }
}

/* Loads the stored rules into the kernel, and saves the updated state. */
static gboolean load_firewall_rules(LockedState *work, GError **error)
{
    if (!(work->links = net_links_read(error)))
        return FALSE;
    g_autoptr(json_t) present = build_ifindex_set(work->links);
    prune_gone_nics_and_expired_blocks(work, present);

    build_firewall_policy(work);
    g_autoptr(GArray) bridges = list_bridges(work), open = find_unblocked_ports(work);
    if (work->policy->guests->len)
        work->tracking = detect_conntrack_mode(work);

    const State state = state_of(work->state);
    FirewallKernel kernel = {work->tracking, has_bridge_netfilter(), bridges, open,
                             .links = work->links};
    kernel.lean = state.lean;
    kernel.labels = kernel.tracking == FIREWALL_BY_BRIDGE && state.labels;
    g_autoptr(NftRules) rules = firewall_compile(work->policy, &kernel);

    if (!write_json(STATE_FILE, work->plan ? work->state : NULL, FALSE, error))
        return FALSE;
    return nft_load(PART, rules, error);
}

/* ---- public functions ---- */

/* Returns the seconds that provisional rules stay on trial, if the trial begins now; else 0. */
static gint64 start_or_end_trial_rules(const LockedState *work, const json_t *wanted)
{
    FirewallTrialRules trial = firewall_trial_rules(wanted);
    if (!trial.id) {
        (void)json_object_del(work->state, "trial");
        return 0;
    }

    if (g_strcmp0(trial.id, firewall_trial_rules(state_of(work->state).trial).id) == 0)
        return 0;

    trial.deadline = net_trial_system_uptime_seconds() + trial.seconds;
    json_object_set_new(work->state, "trial", firewall_trial_rules_json(&trial));
    return trial.seconds;
}

json_t *firewall_apply(const FirewallUpdate *update, GError **error)
{
    static const char *const modules[] = {NULL, "nf_conntrack_bridge", "br_netfilter"};
    g_auto(LockedState) work = {0};
    g_autoptr(GError) unsaved = NULL;

    if (!lock_and_read_firewall_state(&work, error))
        return NULL;
    if (!update && !read_stored_firewall_plan(&work, error))
        return NULL;

    gint64 undo_in = update ? start_or_end_trial_rules(&work, update->trial) : 0;
    if (update) {
        work.plan = json_incref((json_t *)(gintptr)update->plan);
        add_nics(&work, update->nics);
        /* Trial rules need the saved plan to roll back to, so they fail if it cannot be saved.
         * Other changes are applied anyway. */
        if (!write_json(FIREWALL_PLAN, work.plan, TRUE, &unsaved) && update->trial)
            return wire_pass_null(error, &unsaved);
    }

    if (!load_firewall_rules(&work, error))
        return NULL;

    GPtrArray *problems = work.policy->problems;
    set_conntrack_sysctls(work.policy);
    if (unsaved)
        g_ptr_array_add(problems, g_strdup(unsaved->message));
    if (work.policy->guests->len && work.tracking == FIREWALL_UNTRACKED)
        g_ptr_array_add(problems, g_strdup(UNTRACKED));
    if (work.policy->guests->len && state_of(work.state).lean)
        g_ptr_array_add(problems,
                        g_strdup("this node's kernel lacks NFT_BRIDGE_REJECT, NFT_BRIDGE_META "
                                 "or NF_CONNTRACK_ZONES: a guest's OUT REJECT acts as DROP, "
                                 "and all bridges share one connection tracking table"));

    g_autoptr(json_t) messages = wire_array_from_ptr_array(problems);
    return firewall_report_json(&(FirewallReport){get_unexpired_trial_rules(&work).id, undo_in,
                                                  modules[work.tracking],
                                                  wire_strings_from_json(messages)});
}

gboolean firewall_unload(GError **error)
{
    g_auto(LockedState) work = {0};
    g_autoptr(NftRules) none = nft_rules_new();
    return lock_and_read_firewall_state(&work, error) && nft_load(PART, none, error);
}

gboolean firewall_reload_rules_if_stale(GError **error)
{
    g_autoptr(json_t) state = net_state_file_read(STATE_FILE);
    JSON_MEMBERS (native, hold, state_of(state).holds)
        if (has_expired(hold)) {
            g_autoptr(json_t) report = firewall_apply(NULL, error);
            return report != NULL;
        }
    return nft_repair(error);
}

FirewallPlanState firewall_look_up_guest_in_plan(const char *native, const char *name)
{
    g_autoptr(json_t) json = net_state_file_read(FIREWALL_PLAN);
    const FirewallPlan plan = firewall_plan(json);
    /* If the firewall plan file is damaged, assume that it lists the guest, so that
     * firewall_block_new_bridge_ports() reports the damage. */
    if (json_object_get(plan.guests, native) || (!json && access(FIREWALL_PLAN, F_OK) == 0))
        return FIREWALL_PLANNED_HERE;
    return wire_strings_contain(plan.others, native) ||
                   (name && wire_strings_contain(plan.others, name))
               ? FIREWALL_ELSEWHERE
               : FIREWALL_NOT_PLANNED;
}

gboolean firewall_block_new_bridge_ports(const char *native, GError **error)
{
    g_auto(LockedState) work = {0};
    if (!lock_and_read_firewall_state(&work, error))
        return FALSE;
    if (!read_stored_firewall_plan(&work, error))
        return FALSE;

    if (detect_conntrack_mode(&work) == FIREWALL_UNTRACKED) {
        if (!firewall_check_kernel_support(FALSE, error))
            return FALSE;
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, UNTRACKED);
    }

    g_autoptr(GPtrArray) links = net_links_read(error);
    if (!links)
        return FALSE;

    g_autoptr(json_t) present = build_ifindex_set(links);
    json_object_set_new(
        work.holds, native,
        hold_of_json(
            &(Hold){net_trial_system_uptime_seconds() + FIREWALL_HOLD_SECONDS, present}));
    if (load_firewall_rules(&work, error))
        return TRUE;

    (void)json_object_del(work.holds, native);
    (void)write_json(STATE_FILE, work.state, FALSE, NULL);
    return FALSE;
}

gboolean firewall_unblock_new_bridge_ports(const char *native, const GuestSpec *running,
                                           GError **error)
{
    g_auto(LockedState) work = {0};
    g_autoptr(json_t) nics = json_array();

    if (!lock_and_read_firewall_state(&work, error))
        return FALSE;
    if (!read_stored_firewall_plan(&work, error))
        return FALSE;

    gboolean held = json_object_del(work.holds, native) == 0;
    if (running && (held || json_object_get(firewall_plan(work.plan).guests, native)))
        firewall_list_guest_nics(nics, native, running);
    add_nics(&work, nics);

    if (!held && !json_array_size(nics))
        return TRUE;
    return load_firewall_rules(&work, error);
}

json_t *firewall_list_drops(GError **error)
{
    g_auto(LockedState) work = {.plan = net_state_file_read(FIREWALL_PLAN),
                                .state = net_state_file_read(STATE_FILE)};
    json_t *drops = firewall_drops_read(error);
    if (!json_array_size(drops))
        return drops;

    work.nics = json_object_get(work.state, "nics");
    build_firewall_policy(&work);

    JSON_EACH (drop, drops) {
        guint32 key = (guint32)g_ascii_strtoull(firewall_drop(drop).key, NULL, 16);
        const FirewallOrigin *origin =
            g_hash_table_lookup(work.policy->origins, GUINT_TO_POINTER(key));
        if (!origin)
            continue;

        wire_set_string(drop, "target", origin->target);
        wire_set_string(drop, "rule", origin->text);
        if (origin->position != FIREWALL_ANY)
            wire_set_integer(drop, "pos", origin->position);
    }
    return drops;
}
