/* The names that the firewall's rules use: aliases, IP sets and security groups. Gantry's
 * methods create or update alike; these calls do only one or the other, so they check for
 * existence first. */
#include "agent/proxmox/routes/firewall.h"

#include <string.h>

/* A kind of firewall object, such as an alias. key: the API parameter naming the object. */
typedef struct {
    const char *member, *key, *noun;
    const ProxmoxField *fields;
} NamedObjectKind;

static const NamedObjectKind aliases = {
    "aliases", "name", "alias",
    (const ProxmoxField[]){
        {"name", "name"}, {"cidr", "address"}, {"comment", "comment"}, PROXMOX_FIELDS_END}};
static const NamedObjectKind ipsets = {
    "ipsets", "name", "IPSet",
    (const ProxmoxField[]){{"name", "name"}, {"comment", "comment"}, PROXMOX_FIELDS_END}};
static const NamedObjectKind groups = {
    "groups", "group", "Security group",
    (const ProxmoxField[]){{"group", "name"}, {"comment", "comment"}, PROXMOX_FIELDS_END}};
static const NamedObjectKind entries = {
    "entries", "cidr", "IP/Network",
    (const ProxmoxField[]){{"cidr", "address"},
                           {"nomatch", "excluded", PROXMOX_FLAG},
                           {"comment", "comment"},
                           PROXMOX_FIELDS_END}};

/* Proxmox stores a single address without its prefix length. */
static char *strip_single_host_netmask(const char *text)
{
    const char *whole = strchr(text, ':') ? "/128" : "/32";
    return g_strndup(text, strlen(text) - (g_str_has_suffix(text, whole) ? strlen(whole) : 0));
}

/* Finds a firewall object by name in parent: a firewall.list result, or one of its IP sets. */
static json_t *find_firewall_object_by_name(const json_t *parent, const NamedObjectKind *kind,
                                            const char *name)
{
    g_autofree char *wanted = strip_single_host_netmask(name);
    JSON_EACH (one, json_object_get(parent, kind->member)) {
        g_autofree char *its =
            strip_single_host_netmask(wire_get_string(one, kind->fields->ours, ""));
        if (g_ascii_strcasecmp(its, wanted) == 0)
            return one;
    }
    return NULL;
}

/* Finds a firewall object or sets a not-found error. parent is NULL if error is already set. */
static json_t *find_firewall_object_or_fail(const json_t *parent, const NamedObjectKind *kind,
                                            const char *name, GError **error)
{
    json_t *one = find_firewall_object_by_name(parent, kind, name);
    if (parent && !one)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "no such %s '%s'", kind->noun, name);
    return one;
}

static gboolean check_name_unused(const json_t *parent, const NamedObjectKind *kind,
                                  const char *name, GError **error)
{
    return parent && (!find_firewall_object_by_name(parent, kind, name) ||
                      wire_fail_field(error, WIRE_ERROR_PARAMS, kind->key,
                                      "%s '%s' already exists", kind->noun, name));
}

static json_t *firewall_object_to_json(const json_t *one, const NamedObjectKind *kind,
                                       const json_t *listed)
{
    json_t *object = proxmox_object_from_gantry(one, kind->fields);
    (void)json_object_set_new(object, "digest", json_string(firewall_reply(listed).digest));
    if (object && kind == &aliases)
        wire_set_integer(object, "ipversion",
                         strchr(wire_get_string(one, "address", ""), ':') ? 6 : 4);
    return object;
}

static json_t *firewall_objects_to_json(const json_t *parent, const NamedObjectKind *kind,
                                        const json_t *listed)
{
    json_t *list = parent ? json_array() : NULL;
    JSON_EACH (one, json_object_get(parent, kind->member))
        json_array_append_new(list, firewall_object_to_json(one, kind, listed));
    return list;
}

static const NamedObjectKind *firewall_object_kind_for_api_route(const ProxmoxCall *call)
{
    if (g_str_has_suffix(call->row->path, "/aliases"))
        return &aliases;
    return g_str_has_suffix(call->row->path, "/groups") ? &groups : &ipsets;
}

static json_t *list_firewall_objects(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    return firewall_objects_to_json(listed, firewall_object_kind_for_api_route(call), listed);
}

/* Creates an IP set or a group. If `rename` names an existing one, renames that instead, or
 * only updates its comment. */
static json_t *put_ipset_or_group(const ProxmoxCall *call, GError **error)
{
    const NamedObjectKind *kind = firewall_object_kind_for_api_route(call);
    const char *method = kind == &groups ? "firewall.group_add" : "firewall.ipset_add";
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    const char *name = kind == &groups ? call->args.group : call->args.name,
               *old = call->args.rename;

    if (old && !find_firewall_object_or_fail(listed, kind, old, error))
        return NULL;
    if (!old && !check_name_unused(listed, kind, name, error))
        return NULL;

    json_t *params = json_pack("{s:s,s:s*,s:s*}", "name", old ? old : name, "rename",
                               old ? name : NULL, "comment", call->args.comment);
    return proxmox_firewall_change(call, method, NULL, params, error);
}

/* ---- aliases ---- */

static json_t *show_alias(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    return firewall_object_to_json(
        find_firewall_object_or_fail(listed, &aliases, call->args.name, error), &aliases,
        listed);
}

static json_t *create_or_update_firewall_alias(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    const gboolean updates = g_str_equal(call->row->verb, "PUT");
    if (updates && !find_firewall_object_or_fail(listed, &aliases, call->args.name, error))
        return NULL;
    if (!updates && !check_name_unused(listed, &aliases, call->args.name, error))
        return NULL;

    return proxmox_firewall_change(
        call, "firewall.alias_add", NULL,
        json_pack("{s:s,s:s,s:s,s:s*}", "name", call->args.name, "address", call->args.cidr,
                  "comment", WIRE_OR(call->args, comment, ""), "rename", call->args.rename),
        error);
}

static json_t *remove_alias(const ProxmoxCall *call, GError **error)
{
    return proxmox_firewall_change(call, "firewall.alias_remove", NULL,
                                   json_pack("{s:s}", "name", call->args.name), error);
}

/* ---- IP sets ---- */

static json_t *remove_ipset(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    const json_t *ipset = find_firewall_object_or_fail(listed, &ipsets, call->args.name, error);
    if (!ipset)
        return NULL;
    if (json_array_size(json_object_get(ipset, "entries")) && !call->args.force)
        return wire_fail_null(error, WIRE_ERROR_STATE, "IPSet '%s' is not empty",
                              call->args.name);

    return proxmox_firewall_change(call, "firewall.ipset_remove", listed,
                                   json_pack("{s:s}", "name", call->args.name), error);
}

static json_t *show_ipset_entries(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    const json_t *ipset = find_firewall_object_or_fail(listed, &ipsets, call->args.name, error);
    if (!call->args.cidr)
        return firewall_objects_to_json(ipset, &entries, listed);
    const json_t *entry = find_firewall_object_or_fail(ipset, &entries, call->args.cidr, error);
    return firewall_object_to_json(entry, &entries, listed);
}

static json_t *change_ipset_entry(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    const char *name = call->args.name, *cidr = call->args.cidr;
    const json_t *ipset = find_firewall_object_or_fail(listed, &ipsets, name, error);

    const gboolean adds = g_str_equal(call->row->verb, "POST");
    if (adds && !check_name_unused(ipset, &entries, cidr, error))
        return NULL;
    if (!adds && !find_firewall_object_or_fail(ipset, &entries, cidr, error))
        return NULL;

    cidr =
        wire_get_string(find_firewall_object_by_name(ipset, &entries, cidr), "address", cidr);
    json_t *params = json_pack("{s:s,s:[o]}", "name", name, "addresses",
                               json_sprintf("%s%s", call->args.nomatch ? "!" : "", cidr));

    if (g_str_equal(call->row->verb, "DELETE"))
        return proxmox_firewall_change(call, "firewall.ipset_remove", NULL, params, error);
    json_object_set_new(params, "comment", json_string(WIRE_OR(call->args, comment, "")));
    return proxmox_firewall_change(call, "firewall.ipset_add", NULL, params, error);
}

/* ---- groups ---- */

static json_t *remove_security_group(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    if (!listed)
        return NULL;
    if (json_array_size(firewall_reply(listed).rules))
        return wire_fail_null(error, WIRE_ERROR_STATE, "Security group '%s' is not empty",
                              call->args.group);

    return proxmox_firewall_change(call, "firewall.group_remove", listed,
                                   json_pack("{s:s}", "name", call->args.group), error);
}

/* ---- all aliases and IP sets that a rule can refer to ---- */

static gboolean add_alias_and_ipset_refs(const ProxmoxCall *call, json_t *refs, GError **error)
{
    g_autoptr(json_t) listed = proxmox_firewall_read_config(call, error);
    for (int is_set = 0; is_set <= 1; is_set++) {
        const char *type = is_set ? "ipset" : "alias";
        if (!g_str_equal(WIRE_OR(call->args, type, type), type))
            continue;

        JSON_EACH (one, json_object_get(listed, is_set ? ipsets.member : aliases.member)) {
            const char *name = wire_get_string(one, "name", "");
            json_array_append_new(refs, json_pack("{s:s,s:s,s:o,s:s,s:O*}", "type", type,
                                                  "name", name, "ref",
                                                  json_sprintf("%s%s", is_set ? "+" : "", name),
                                                  "scope", call->guest ? "guest" : "dc",
                                                  "comment", json_object_get(one, "comment")));
        }
    }
    return listed != NULL;
}

static json_t *list_alias_and_ipset_refs(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) refs = json_array();
    ProxmoxCall of_cluster = *call;
    of_cluster.guest = NULL;
    of_cluster.node = NULL;

    if (!add_alias_and_ipset_refs(&of_cluster, refs, error) ||
        (call->guest && !add_alias_and_ipset_refs(call, refs, error)))
        return NULL;
    return g_steal_pointer(&refs);
}

/* ---- API routes ---- */

#define NAME(name, needed) PROXMOX_ONE(name, PROXMOX_STRING, needed, 1, 64)
#define ABOUT              FIREWALL_COMMENT, FIREWALL_DIGEST, PROXMOX_END

static const ProxmoxParameter alias_parameters[] = {NAME("name", TRUE), NAME("cidr", TRUE),
                                                    NAME("rename", FALSE), ABOUT};
static const ProxmoxParameter ipset_parameters[] = {NAME("name", TRUE), NAME("rename", FALSE),
                                                    ABOUT};
static const ProxmoxParameter group_parameters[] = {NAME("group", TRUE), NAME("rename", FALSE),
                                                    ABOUT};
static const ProxmoxParameter entry_parameters[] = {
    NAME("name", TRUE), NAME("cidr", TRUE), {"nomatch", PROXMOX_BOOLEAN}, ABOUT};
static const ProxmoxParameter remove_parameters[] = {FIREWALL_DIGEST, PROXMOX_END};
static const ProxmoxParameter force_parameters[] = {{"force", PROXMOX_BOOLEAN}, PROXMOX_END};
static const ProxmoxParameter refs_parameters[] = {
    {"type", PROXMOX_STRING, .choices = "alias|ipset"}, PROXMOX_END};

/* clang-format off */
#define NAME_ROWS(path) \
    {"GET", path "/refs", refs_parameters, .answer = list_alias_and_ipset_refs, .help = "the aliases and IP sets that rules can use"}, \
    {"GET", path "/aliases", .answer = list_firewall_objects, .help = "the aliases"}, \
    {"POST", path "/aliases", alias_parameters, .answer = create_or_update_firewall_alias, .help = "makes an alias"}, \
    {"GET", path "/aliases/{name}", .answer = show_alias, .help = "an alias"}, \
    {"PUT", path "/aliases/{name}", alias_parameters, .answer = create_or_update_firewall_alias, .help = "changes an alias"}, \
    {"DELETE", path "/aliases/{name}", remove_parameters, .answer = remove_alias, .help = "removes an alias"}, \
    {"GET", path "/ipset", .answer = list_firewall_objects, .help = "the IP sets"}, \
    {"POST", path "/ipset", ipset_parameters, .answer = put_ipset_or_group, .help = "makes or renames an IP set"}, \
    {"GET", path "/ipset/{name}", .answer = show_ipset_entries, .help = "the entries of an IP set"}, \
    {"POST", path "/ipset/{name}", entry_parameters, .answer = change_ipset_entry, .help = "adds an entry to an IP set"}, \
    {"DELETE", path "/ipset/{name}", force_parameters, .answer = remove_ipset, .help = "removes an IP set"}, \
    {"GET", path "/ipset/{name}/{cidr*}", .answer = show_ipset_entries, .help = "an entry of an IP set"}, \
    {"PUT", path "/ipset/{name}/{cidr*}", entry_parameters, .answer = change_ipset_entry, .help = "changes an entry of an IP set"}, \
    {"DELETE", path "/ipset/{name}/{cidr*}", remove_parameters, .answer = change_ipset_entry, .help = "removes an entry of an IP set"}

const ProxmoxRoute proxmox_rows_firewall_names[] = {
    NAME_ROWS(FIREWALL_OF_CLUSTER),
    NAME_ROWS(FIREWALL_OF_GUEST),
    {"GET", FIREWALL_OF_CLUSTER "/groups", .answer = list_firewall_objects, .help = "the security groups"},
    {"POST", FIREWALL_OF_CLUSTER "/groups", group_parameters, .answer = put_ipset_or_group, .help = "makes or renames a security group"},
    {"DELETE", FIREWALL_OF_CLUSTER "/groups/{group}", .answer = remove_security_group, .help = "removes an empty security group"},
    {.verb = NULL},
};
/* clang-format on */
