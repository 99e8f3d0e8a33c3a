/* firewall.list and firewall.drops: a target's rules, and the counters of this node's
 * kernel. */
#include "agent/firewall/methods.h"

#include "agent/firewall/child.h"
#include "agent/firewall/firewall.h"
#include "agent/vnet/documents.h"
#include "backend/firewall/compile.h"
#include "backend/firewall/sandbox.h"
#include "backend/guest/driver.h"
#include "backend/wire/message.h"
#include "backend/wire/params/firewall.h"

#include <string.h>

#define LXC_COMMON "/usr/share/lxc/config/common.conf"

enum { DROPS_MAX = 1000 };

/* ---- remarks ---- */

static void add_nic_remarks(const GuestSpec *spec, const FirewallTarget *target,
                            json_t *remarks)
{
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const char *kind = nic->connection ? nic->connection : "bridge";
        if (nic->no_firewall)
            wire_array_add_printf(
                remarks,
                "net%d of %s is not filtered, as it has no_firewall (in Proxmox "
                "VE's words, it lacks firewall=1): 'gantry guest nic-set %s net%d "
                "--no-firewall=false' changes that",
                (int)nic->index, target->id, target->id, (int)nic->index);
        else if (!text_is_any(kind, "bridge", "network", "veth") ||
                 (!nic->bridge && !nic->network))
            wire_array_add_printf(remarks,
                                  "net%d of %s is not filtered, as it is not a "
                                  "port of a bridge",
                                  (int)nic->index, target->id);
    }

    if (!guest_driver_of(spec->kind)->native_is_unique && spec->definition &&
        !strstr(spec->definition, "lxc.include"))
        wire_array_add_printf(remarks,
                              "%s gets its rules only a moment after each start, as its "
                              "configuration lacks 'lxc.include = " LXC_COMMON "'",
                              target->id);
}

static gboolean is_inbound_reject_rule(const FirewallLine *rule)
{
    return g_str_equal(rule->type, "in") && g_str_equal(rule->action, "REJECT");
}

/* Whether one of these rules, or of the groups they refer to, rejects incoming packets. */
static gboolean has_inbound_reject_rule(const FirewallFile *cluster,
                                        const FirewallSection *rules)
{
    FIREWALL_EACH_LINE (rule, rules)
        if (!rule->off &&
            (is_inbound_reject_rule(rule) ||
             (cluster && g_str_equal(rule->type, "group") &&
              has_inbound_reject_rule(
                  NULL, firewall_section_find(cluster, FIREWALL_GROUP, rule->action)))))
            return TRUE;
    return FALSE;
}

void firewall_collect_config_warnings(const Agent *agent, const FirewallTarget *target,
                                      const FirewallFile *cluster, const FirewallFile *file,
                                      json_t *remarks)
{
    if (target->scope == FIREWALL_CLUSTER ||
        !firewall_option_is_on(file, target->scope, "enable"))
        return;

    if (firewall_is_switched_off(cluster))
        wire_array_add_printf(remarks,
                              "%s is not filtered while the cluster's firewall is "
                              "disabled: 'gantry firewall option cluster enable=' leaves "
                              "it to each node and guest",
                              target->id);
    if (target->scope != FIREWALL_GUEST)
        return;

    g_autoptr(GuestSpec) spec = firewall_load_spec_of_guest(agent->store, target);
    if (spec)
        add_nic_remarks(spec, target, remarks);
    if (has_inbound_reject_rule(cluster, firewall_section_find(file, FIREWALL_RULES, NULL)) ||
        g_str_equal(firewall_option_get(file, FIREWALL_GUEST, "policy_in"), "REJECT"))
        json_array_append_new(remarks, json_string(FIREWALL_NO_ANSWER));
}

/* ---- listing a file's rules ---- */

static json_t *rule_key_to_json_string(guint32 key)
{
    return json_sprintf(FIREWALL_KEY_FORMAT, key);
}

/* Returns the note shown beside a REJECT for incoming packets, or NULL. */
static const char *remark_for_reject_rule(const FirewallTarget *target)
{
    return target->scope == FIREWALL_GUEST ? "drops"
           : target->is_group              ? "drops for guests"
                                           : NULL;
}

static json_t *firewall_rules_to_json(const FirewallTarget *target, const FirewallFile *cluster,
                                      const FirewallFile *file, const FirewallSection *rules)
{
    g_autoptr(GArray) keys = firewall_list_rule_keys(target->id, rules);
    json_t *list = json_array();

    FIREWALL_EACH_LINE (rule, rules) {
        guint pos = firewall_line_index_in_section(rules, rule);
        g_autofree char *text = firewall_rule_print(rule);
        g_autofree char *problem = firewall_rule_find_undefined_name(cluster, file, rule);

        json_array_append_new(
            list,
            json_pack("{s:i,s:s,s:b,s:s,s:s,s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,"
                      "s:s*,s:s*,s:o*}",
                      "pos", (int)pos, "rule", text, "enabled", !rule->off, "type", rule->type,
                      "action", rule->action, "macro", rule->macro, "iface", rule->iface,
                      "source", rule->source, "dest", rule->dest, "proto", rule->proto, "dport",
                      rule->dport, "sport", rule->sport, "log", rule->log, "icmp-type",
                      rule->icmp_type, "comment", rule->comment, "problem", problem, "note",
                      is_inbound_reject_rule(rule) ? remark_for_reject_rule(target) : NULL,
                      "key",
                      g_str_equal(rule->type, "group")
                          ? NULL
                          : rule_key_to_json_string(g_array_index(keys, guint32, pos))));
    }
    return list;
}

static json_t *default_policies_to_json(const FirewallTarget *target, const FirewallFile *file)
{
    json_t *list = json_array();
    for (FirewallDirection direction = 0; !target->is_group && direction < FIREWALL_DIRECTIONS;
         direction++) {
        g_autofree char *name =
            g_strconcat("policy_", firewall_direction_name(direction), NULL);
        const char *verdict = firewall_option_get(file, target->scope, name);
        if (verdict && (direction != FIREWALL_FORWARD || !g_str_equal(verdict, "ACCEPT")))
            json_array_append_new(
                list, json_pack("{s:o,s:s*,s:o}", "rule", json_sprintf("%s %s", name, verdict),
                                "note",
                                direction == FIREWALL_IN && g_str_equal(verdict, "REJECT")
                                    ? remark_for_reject_rule(target)
                                    : NULL,
                                "key",
                                rule_key_to_json_string(
                                    firewall_default_policy_key(target->id, direction))));
    }
    return list;
}

static json_t *firewall_options_to_json(const FirewallFile *file)
{
    const FirewallSection *given = firewall_section_find(file, FIREWALL_OPTIONS, NULL);
    json_t *list = json_array();

    for (const FirewallOption *option = firewall_options; option->name; option++) {
        const FirewallLine *line = firewall_line_find_by_name(given, option->name);
        if (option->scopes & 1u << file->scope)
            json_array_append_new(
                list, json_pack("{s:s,s:s?,s:b,s:s,s:s}", "option", option->name, "value",
                                firewall_option_get(file, file->scope, option->name), "given",
                                line && line->value, "takes", option->expected, "help",
                                option->help));
    }
    return list;
}

static json_t *aliases_or_ipset_to_json(const FirewallSection *section)
{
    json_t *list = json_array();
    FIREWALL_EACH_LINE (line, section)
        json_array_append_new(
            list, line->value ? json_pack("{s:s,s:s,s:s*}", "name", line->name, "address",
                                          line->value, "comment", line->comment)
                              : json_pack("{s:s,s:b,s:s*}", "address", line->name, "excluded",
                                          line->off, "comment", line->comment));
    return list;
}

static json_t *firewall_sections_to_json(const FirewallFile *file, FirewallSectionKind kind)
{
    json_t *list = json_array();
    gboolean is_set = kind == FIREWALL_IPSET;
    PTR_EACH (const FirewallSection, section, file->sections)
        if (section->kind == kind)
            json_array_append_new(list,
                                  json_pack("{s:s,s:s*,s:o}", "name", section->name, "comment",
                                            section->comment, is_set ? "entries" : "rules",
                                            is_set ? aliases_or_ipset_to_json(section)
                                                   : json_integer(section->lines->len)));
    return list;
}

static json_t *describe_firewall(const Agent *agent, const FirewallTarget *target,
                                 GError **error)
{
    const json_t *trial = firewall_unconfirmed_change(agent->firewall);
    g_autofree char *text = firewall_read_stored_rules_text(agent->store, trial, target->path);
    g_autofree char *digest = firewall_digest(text);
    g_autoptr(FirewallFile) file = firewall_file_parse(text, target->scope, NULL);
    g_autoptr(FirewallFile) cluster =
        firewall_read_file(agent->store, trial, FIREWALL_CLUSTER_PATH, FIREWALL_CLUSTER);
    const FirewallSection *rules = firewall_rules_section(file, target, error);
    if (!rules)
        return NULL;

    gboolean enabled =
        target->scope == FIREWALL_GUEST
            ? firewall_guest_is_on(cluster, file)
            : firewall_node_is_on(cluster, target->scope == FIREWALL_NODE ? file : NULL);
    json_t *remarks = json_array();
    firewall_collect_config_warnings(agent, target, cluster, file, remarks);

    return json_pack(
        "{s:s,s:o,s:s?,s:b,s:b,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:o,s:s}", "target", target->id,
        "name", wire_json_string_new(target->name), "node", target->node, "enabled", enabled,
        "on_trial", json_object_get(firewall_trial(trial).texts, target->path) != NULL, "rules",
        firewall_rules_to_json(target, cluster, file, rules), "policies",
        default_policies_to_json(target, file), "options", firewall_options_to_json(file),
        "aliases",
        aliases_or_ipset_to_json(firewall_section_find(file, FIREWALL_ALIASES, NULL)), "ipsets",
        firewall_sections_to_json(file, FIREWALL_IPSET), "groups",
        firewall_sections_to_json(file, FIREWALL_GROUP), "remarks", remarks, "text",
        wire_json_string_new(text), "digest", digest);
}

/* counts: hit counters by rule key, or NULL. A rule not in the kernel gets no "hits". */
static void reply_with_firewall_rules(Request *request, const json_t *counts)
{
    static const char *const lists[] = {"rules", "policies"};
    GError *error = NULL;
    g_auto(FirewallTarget) target = {0};

    json_t *answer = NULL;
    if (firewall_target_find(request->agent, request->object, &target, &error))
        answer = describe_firewall(request->agent, &target, &error);

    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++)
        JSON_EACH (rule, json_object_get(answer, lists[i])) {
            (void)json_object_set(rule, "hits",
                                  json_object_get(counts, wire_get_string(rule, "key", "")));
            (void)json_object_del(rule, "key");
        }

    request_finish(request, answer, error);
}

static void on_rule_counters_read(gpointer counts, const GError *error, gpointer request)
{
    if (error)
        request_fail(request, g_error_copy(error));
    else
        reply_with_firewall_rules(request, counts);
    json_decref(counts);
}

/* Sets request->object to the firewall target `text` (may be NULL), or fails the request. */
static gboolean resolve_firewall_named_in_request(Request *request, const char *text)
{
    GError *error = NULL;
    g_auto(FirewallTarget) target = {0};
    if (text && !firewall_target_find(request->agent, text, &target, &error)) {
        request_fail(request, error);
        return FALSE;
    }

    firewall_target_warn_of_namesakes(request, firewall_list_params(request->params).target,
                                      &target);
    request->object = g_steal_pointer(&target.id);
    return TRUE;
}

void firewall_serve_list(Request *request)
{
    const FirewallListParams params = firewall_list_params(request->params);
    if (!resolve_firewall_named_in_request(
            request, params.target && *params.target ? params.target : FIREWALL_CLUSTER_TARGET))
        return;
    if (params.hits && firewall_is_active(request->agent->firewall))
        firewall_call_helper_async(request->agent, "counters",
                                   firewall_ask_json(&(FirewallAsk){.target = request->object}),
                                   on_rule_counters_read, request);
    else
        reply_with_firewall_rules(request, NULL);
}

/* ---- drops ---- */

static gint compare_newest_first(gconstpointer a, gconstpointer b)
{
    gint64 one = wire_get_integer(*(json_t *const *)a, "time", 0),
           other = wire_get_integer(*(json_t *const *)b, "time", 0);
    return (other > one) - (other < one);
}

/* A node's dropped packets include those dropped by the cluster-wide rules and policy. */
static gboolean is_requested_firewall_target(const Request *request, const char *target)
{
    const char *wanted = request->object;
    if (!wanted || g_str_equal(wanted, target))
        return TRUE;
    return g_str_has_prefix(wanted, "node/") && g_str_equal(target, FIREWALL_CLUSTER_TARGET) &&
           g_str_equal(wanted + strlen("node/"), request->agent->node);
}

/* json describes a dropped packet. If a virtual network dropped it, sets json's "rule" to the
 * reason, and returns TRUE if the packet concerns the request's firewall target. */
static gboolean explain_vnet_drop(const Request *request, const json_t *hosts, json_t *json)
{
    const FirewallDrop drop = firewall_drop(json);
    const char *reason =
        vnet_explain_dropped_packet((guint32)g_ascii_strtoull(drop.key, NULL, 16));
    if (!reason)
        return FALSE;

    wire_set_nonempty_string(json, "target", FIREWALL_VNET);
    wire_set_nonempty_string(json, "rule", reason);

    JSON_EACH (host, hosts) {
        const char *address = wire_get_string(host, "address", "");
        if (is_requested_firewall_target(request, wire_get_string(host, "id", "")) &&
            (g_strcmp0(address, drop.source) == 0 || g_strcmp0(address, drop.dest) == 0))
            return TRUE;
    }
    return is_requested_firewall_target(request, FIREWALL_CLUSTER_TARGET);
}

static void on_dropped_packets_read(gpointer result, const GError *error, gpointer user)
{
    Request *request = user;
    g_autoptr(json_t) all = result;
    g_autoptr(GPtrArray) chosen = g_ptr_array_new();
    if (error) {
        request_fail(request, g_error_copy(error));
        return;
    }

    g_autoptr(json_t) config = vnet_config_read(request->agent->store);
    g_autoptr(json_t) hosts = vnet_list_guest_addresses(request->agent, config);
    /* Keep only the guests on networks that the node routes to; elsewhere an address does not
     * identify a guest. */
    for (size_t i = json_array_size(hosts); i-- > 0;) {
        const Vnet vnet =
            vnet_of(vnet_find(config, vnet_host_of(json_array_get(hosts, i)).vnet, NULL));
        if (!vnet_is_routed_by_node(config, &vnet))
            json_array_remove(hosts, i);
    }

    JSON_EACH (drop, all)
        if (explain_vnet_drop(request, hosts, drop) ||
            is_requested_firewall_target(request, wire_get_string(drop, "target", "")))
            g_ptr_array_add(chosen, drop);
    g_ptr_array_sort(chosen, compare_newest_first);

    json_t *drops = json_array();
    for (guint i = 0; i < MIN(chosen->len, DROPS_MAX); i++) {
        json_object_set_new(chosen->pdata[i], "node", json_string(request->agent->node));
        json_array_append(drops, chosen->pdata[i]);
    }
    request_reply_with_result(request, json_pack("{s:o}", "drops", drops));
}

void firewall_serve_dropped_packets(Request *request)
{
    if (!resolve_firewall_named_in_request(request,
                                           firewall_drops_params(request->params).target))
        return;
    g_autoptr(json_t) config = vnet_config_read(request->agent->store);
    if (firewall_is_active(request->agent->firewall) ||
        json_object_size(vnet_get_definitions(config)))
        firewall_call_helper_async(request->agent, "drops", NULL, on_dropped_packets_read,
                                   request);
    else
        on_dropped_packets_read(NULL, NULL, request);
}
