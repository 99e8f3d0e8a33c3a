/* HA placement rules: /cluster/ha/rules, and the older /cluster/ha/groups.
 *
 * As in Proxmox VE 9, a group is a rule of node affinity whose name begins with GROUP. Its
 * guests are the resources that name it, and it may have none. */
#include "agent/proxmox/routes/route.h"

#include <string.h>

#define GROUP "ha-group-"

static const struct {
    const char *kind, *type, *affinity;
    gboolean strict;
} kinds[] = {{"prefer", "node-affinity", NULL, FALSE},
             {"require", "node-affinity", NULL, TRUE},
             {"together", "resource-affinity", "positive"},
             {"apart", "resource-affinity", "negative"}};

static size_t index_of_ha_rule_kind(const json_t *rule)
{
    const RuleItem item = rule_item(rule);
    size_t i = G_N_ELEMENTS(kinds) - 1;
    while (i > 0 && !g_str_equal(kinds[i].kind, WIRE_OR(item, kind, "")))
        i--;
    return i;
}

static gboolean is_ha_groups_api_call(const ProxmoxCall *call)
{
    return strstr(call->row->path, "/groups") != NULL;
}

/* Returns the name of the HA rule that the API call refers to. The caller frees it. */
static char *requested_rule_name(const ProxmoxCall *call)
{
    return is_ha_groups_api_call(call) ? g_strconcat(GROUP, call->args.group, NULL)
                                       : g_strdup(call->args.rule);
}

/* Returns the group's name, or NULL if the rule is not a group. */
static const char *ha_group_name_of_rule(const json_t *rule)
{
    const RuleItem item = rule_item(rule);
    const char *name = WIRE_OR(item, name, "");
    return g_str_has_prefix(name, GROUP) && !kinds[index_of_ha_rule_kind(rule)].affinity
               ? name + strlen(GROUP)
               : NULL;
}

/* Joins the items with commas, converting vm/100 to vm:100. */
static json_t *join_ha_resource_ids(WireStrings list)
{
    g_auto(GStrv) items = wire_strings_dup(list);
    g_autofree char *text = g_strjoinv(",", items);
    return wire_json_string_new(g_strdelimit(text, "/", ':'));
}

static json_t *rule_to_json(const ProxmoxCall *call, const json_t *listed)
{
    const RuleItem rule = rule_item(listed);
    size_t kind = index_of_ha_rule_kind(listed);
    const char *affinity = kinds[kind].affinity;

    json_t *made =
        is_ha_groups_api_call(call)
            ? json_pack("{s:s,s:s,s:i,s:i}", "group", ha_group_name_of_rule(listed), "type",
                        "group", "restricted", kinds[kind].strict, "nofailback",
                        !WIRE_OR(rule, failback, TRUE))
            : json_pack("{s:s,s:s,s:o,s:s*,s:o*}", "rule", rule.name, "type", kinds[kind].type,
                        "resources", join_ha_resource_ids(wire_strings_from_json(rule.guests)),
                        "affinity", affinity, "strict",
                        affinity ? NULL : json_integer(kinds[kind].strict));
    if (!affinity)
        json_object_set_new(made, "nodes", join_ha_resource_ids(rule.nodes));
    wire_set_nonempty_string(made, "comment", wire_get_string(listed, "comment", NULL));
    return made;
}

json_t *proxmox_ha_list_rules(const ProxmoxCall *call, GError **error)
{
    return proxmox_rpc_get_result_field(call, "rule.list", NULL, "rules", error);
}

static gboolean rule_has_ha_resource(const json_t *rule, const char *sid)
{
    JSON_EACH (guest, rule_item(rule).guests)
        if (proxmox_sid_matches(json_string_value(guest), sid))
            return TRUE;
    return FALSE;
}

static json_t *list_ha_rules(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) rules = proxmox_ha_list_rules(call, error);
    if (!rules)
        return NULL;

    json_t *made = json_array();
    JSON_EACH (rule, rules) {
        if (is_ha_groups_api_call(call) && !ha_group_name_of_rule(rule))
            continue;
        if (call->args.resource && !rule_has_ha_resource(rule, call->args.resource))
            continue;
        if (call->args.type &&
            !g_str_equal(call->args.type, kinds[index_of_ha_rule_kind(rule)].type))
            continue;
        json_array_append_new(made, rule_to_json(call, rule));
    }
    return made;
}

static json_t *find_rule(const ProxmoxCall *call, GError **error)
{
    const char *what = is_ha_groups_api_call(call) ? "group" : "rule";
    g_autofree char *name = requested_rule_name(call);
    g_autoptr(json_t) rules = proxmox_ha_list_rules(call, error);
    json_t *rule = wire_array_find(rules, "name", name);
    if (rule && (!is_ha_groups_api_call(call) || ha_group_name_of_rule(rule)))
        return json_incref(rule);

    if (rules)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "no such ha %s '%s'", what,
                       is_ha_groups_api_call(call) ? name + strlen(GROUP) : name);
    return NULL;
}

static json_t *show_rule(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) rule = find_rule(call, error);
    return rule ? rule_to_json(call, rule) : NULL;
}

/* ---- changes ---- */

/* Maps the Proxmox API call to a Gantry placement rule kind. before: the existing rule, or NULL
 * if new. */
static const char *choose_rule_kind(const ProxmoxCall *call, const json_t *before,
                                    GError **error)
{
    size_t old = before ? index_of_ha_rule_kind(before) : 0;
    const char *flag = is_ha_groups_api_call(call) ? "restricted" : "strict";
    const char *type = is_ha_groups_api_call(call) ? kinds[0].type
                                                   : WIRE_OR(call->args, type, kinds[old].type);
    const char *affinity = WIRE_OR(call->args, affinity, kinds[old].affinity);
    gboolean strict = kinds[old].strict && !proxmox_call_deletes_key(call, flag);
    /* A Proxmox API endpoint takes either `strict` or `restricted`, never both. */
    strict = WIRE_OR(call->args, restricted, WIRE_OR(call->args, strict, strict));

    /* Newer clients send affinity=positive for node affinity too. */
    if (g_str_equal(type, kinds[0].type) && g_strcmp0(affinity, "positive") == 0)
        affinity = NULL;

    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        if (g_str_equal(type, kinds[i].type) && g_strcmp0(affinity, kinds[i].affinity) == 0 &&
            strict == kinds[i].strict)
            return kinds[i].kind;
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "affinity",
                                "a resource-affinity rule needs an affinity and is never "
                                "strict; a node-affinity rule must be positive");
}

static json_t *add_or_update_ha_rule(const ProxmoxCall *call, GError **error)
{
    gboolean is_new = g_str_equal(call->row->verb, "POST");
    g_autofree char *name = requested_rule_name(call);
    g_autoptr(json_t) before = NULL;
    if (!is_new) {
        before = find_rule(call, error);
        if (!before)
            return NULL;
    }

    const char *kind = choose_rule_kind(call, before, error);
    if (!kind)
        return NULL;

    json_t *params = json_pack("{s:s,s:s}", "name", name, "kind", kind);
    g_autoptr(json_t) guests = json_array();
    STRINGS_EACH (sid, call->args.resources) {
        g_autofree char *guest = g_strdup(sid);
        json_array_append_new(guests, json_string(g_strdelimit(guest, ":", '/')));
    }
    if (!before || call->args.given.resources)
        json_object_set(params, "guests", guests);
    proxmox_copy_param(params, "nodes", call, "nodes");
    proxmox_copy_or_reset_param(params, "comment", call, "comment", json_string(""));
    if (call->args.given.nofailback || proxmox_call_deletes_key(call, "nofailback"))
        wire_set_boolean(params, "failback", !call->args.nofailback);

    return proxmox_rpc_discard_result(call, before ? "rule.set" : "rule.add", params, error);
}

static json_t *remove_rule(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) rule = find_rule(call, error);
    const RuleItem item = rule_item(rule);

    if (is_ha_groups_api_call(call) && json_array_size(item.guests) > 0)
        wire_error_set(error, WIRE_ERROR_STATE, "ha group is used by service '%s'",
                       json_string_value(json_array_get(item.guests, 0)));
    else if (rule)
        json_decref(proxmox_call_gantryd(call, "rule.remove",
                                         json_pack("{s:s}", "name", item.name), error));
    return NULL;
}

/* ---- a resource's group ---- */

const char *proxmox_ha_find_group(const json_t *rules, const char *guest)
{
    WIRE_EACH (rule_item, rule, rules)
        if (ha_group_name_of_rule(rule.json) && wire_array_has(rule.guests, guest))
            return ha_group_name_of_rule(rule.json);
    return NULL;
}

static gboolean add_or_remove_guest_in_ha_group(const ProxmoxCall *call, const char *group,
                                                const char *how, const char *guest,
                                                GError **error)
{
    g_autoptr(json_t) done = proxmox_call_gantryd(
        call, "rule.set",
        json_pack("{s:o,s:[s]}", "name", json_sprintf(GROUP "%s", group), how, guest), error);
    return done != NULL;
}

/* Removes the guest from its old HA group first: two groups may contradict each other. */
gboolean proxmox_ha_set_group(const ProxmoxCall *call, const char *guest, const char *group,
                              GError **error)
{
    g_autoptr(json_t) rules = proxmox_ha_list_rules(call, error);
    g_autofree char *name = g_strconcat(GROUP, group, NULL);
    const char *old = proxmox_ha_find_group(rules, guest);
    if (!rules || g_strcmp0(old, group) == 0)
        return rules != NULL;
    if (*group && !wire_array_find(rules, "name", name))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "group", "no such ha group '%s'",
                               group);

    if (old && !add_or_remove_guest_in_ha_group(call, old, "leave", guest, error))
        return FALSE;
    if (!*group || add_or_remove_guest_in_ha_group(call, group, "join", guest, error))
        return TRUE;

    if (old)
        (void)add_or_remove_guest_in_ha_group(call, old, "join", guest, NULL);
    return FALSE;
}

#define TYPE(needed)                                                                           \
    PROXMOX_ONE("type", PROXMOX_STRING, needed, .choices = "node-affinity|resource-affinity")
#define NAME(name)                                                                             \
    PROXMOX_ONE(name, PROXMOX_STRING, TRUE, .min = 1, .max = 64, .maps_to = "name")
#define COMMENT PROXMOX_ONE("comment", PROXMOX_STRING, .max = 1024)
#define CHANGING                                                                               \
    {"delete", PROXMOX_LIST}, PROXMOX_ONE("digest", PROXMOX_STRING, .ignored = TRUE)
#define RULE(needed)                                                                           \
    TYPE(needed), {"resources", PROXMOX_LIST, needed, .maps_to = "guests"},                    \
        {"nodes", PROXMOX_LIST}, {"strict", PROXMOX_BOOLEAN},                                  \
        {"affinity", PROXMOX_STRING, .choices = "positive|negative"},                          \
        {"disable", PROXMOX_BOOLEAN, .refused = TRUE}, COMMENT
#define NODES(needed)                                                                          \
    {"type", PROXMOX_STRING, .choices = "group"}, {"nodes", PROXMOX_LIST, needed},             \
        {"restricted", PROXMOX_BOOLEAN}, {"nofailback", PROXMOX_BOOLEAN}, COMMENT

static const ProxmoxParameter list_parameters[] = {
    {"type", PROXMOX_STRING}, {"resource", PROXMOX_STRING, .max = 64}, PROXMOX_END};
static const ProxmoxParameter rule_new[] = {NAME("rule"), RULE(TRUE), PROXMOX_END};
static const ProxmoxParameter rule_changed[] = {NAME("rule"), RULE(FALSE), CHANGING,
                                                PROXMOX_END};
static const ProxmoxParameter group_new[] = {NAME("group"), NODES(TRUE), PROXMOX_END};
static const ProxmoxParameter group_changed[] = {NAME("group"), NODES(FALSE), CHANGING,
                                                 PROXMOX_END};

#define RULES  "/cluster/ha/rules"
#define GROUPS "/cluster/ha/groups"

const ProxmoxRoute proxmox_rows_ha_rules[] = {
    {"GET", RULES, list_parameters, .answer = list_ha_rules, .help = "the placement rules"},
    {"POST", RULES, rule_new, .answer = add_or_update_ha_rule, .help = "adds a placement rule"},
    {"GET", RULES "/{rule}", .answer = show_rule, .help = "a placement rule"},
    {"PUT", RULES "/{rule}", rule_changed, .answer = add_or_update_ha_rule,
     .help = "changes a placement rule"},
    {"DELETE", RULES "/{rule}", .answer = remove_rule, .help = "removes a placement rule"},
    {"GET", GROUPS, list_parameters, .answer = list_ha_rules,
     .help = "the groups of nodes that resources can name"},
    {"POST", GROUPS, group_new, .answer = add_or_update_ha_rule,
     .help = "adds a group of nodes"},
    {"GET", GROUPS "/{group}", .answer = show_rule, .help = "a group of nodes"},
    {"PUT", GROUPS "/{group}", group_changed, .answer = add_or_update_ha_rule,
     .help = "changes a group of nodes"},
    {"DELETE", GROUPS "/{group}", .answer = remove_rule,
     .help = "removes a group that no resource names"},
    {.verb = NULL},
};
