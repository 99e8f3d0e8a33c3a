/* High availability: /cluster/ha. */
#include "agent/proxmox/routes/route.h"

/* Converts vm/100 to vm:100. */
static json_t *ha_resource_id_of_guest(const json_t *guest)
{
    const HaItem item = ha_item(guest);
    g_autofree char *id = g_strdup(WIRE_OR(item, id, ""));
    return wire_json_string_new(g_strdelimit(id, "/", ':'));
}

/* Converts an HA guest to a Proxmox HA resource. rules, to look up its group, may be NULL. */
static json_t *ha_resource_to_json(const json_t *guest, const json_t *rules)
{
    const HaItem item = ha_item(guest);
    static const ProxmoxField fields[] = {{"max_restart", "restarts"},
                                          {"max_relocate", "moves"},
                                          {"comment", "comment"},
                                          PROXMOX_FIELDS_END};
    const char *id = WIRE_OR(item, id, "");
    json_t *made = json_pack("{s:o,s:s,s:s,s:s*}", "sid", ha_resource_id_of_guest(guest),
                             "type", g_str_has_prefix(id, "ct/") ? "ct" : "vm", "state",
                             WIRE_OR(item, wanted, TRUE) ? "started" : "stopped", "group",
                             proxmox_ha_find_group(rules, id));
    proxmox_add_translated_fields(made, guest, fields);
    return made;
}

/* These HA resource settings default to 1. Terraform's provider fails if a resource has a value
 * that it did not send, or lacks one that it sent. A stored resource without `stated`
 * returns max_restart and max_relocate until a client uses `type` or `delete`. */
static const char *const optional[] = {"max_restart", "max_relocate", "failback"};

static gboolean is_option_explicit(const json_t *guest, const char *name)
{
    json_t *stated = json_object_get(guest, "stated");
    return stated ? wire_strings_contain(wire_strings_from_json(stated), name)
                  : !g_str_equal(name, "failback");
}

static json_t *ha_resource_config_to_json(const json_t *guest, const json_t *rules)
{
    json_t *made = ha_resource_to_json(guest, rules);
    wire_set_integer(made, "failback", 1);
    for (size_t i = 0; i < G_N_ELEMENTS(optional); i++)
        if (wire_get_integer(made, optional[i], 1) == 1 &&
            !is_option_explicit(guest, optional[i]))
            (void)json_object_del(made, optional[i]);
    return made;
}

const char *proxmox_ha_state(const json_t *guest)
{
    const HaItem item = ha_item(guest);
    if (g_strcmp0(item.state, "failed") == 0)
        return "error";
    if (g_strcmp0(item.state, "recovering") == 0)
        return "recovery";
    return WIRE_OR(item, wanted, TRUE) ? "started" : "stopped";
}

static json_t *list_ha_resources(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) guests =
        proxmox_rpc_get_result_field(call, "ha.list", NULL, "guests", error);
    g_autoptr(json_t) rules = guests ? proxmox_ha_list_rules(call, NULL) : NULL;

    json_t *made = guests ? json_array() : NULL;
    WIRE_EACH (ha_item, guest, guests)
        if (g_str_has_prefix(WIRE_OR(guest, id, ""), WIRE_OR(call->args, type, "")))
            json_array_append_new(made, ha_resource_config_to_json(guest.json, rules));
    return made;
}

static json_t *find_ha_resource(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) guests =
        proxmox_rpc_get_result_field(call, "ha.list", NULL, "guests", error);
    if (!guests)
        return NULL;

    WIRE_EACH (ha_item, guest, guests)
        if (proxmox_sid_matches(guest.id, call->args.sid))
            return json_incref(guest.json);
    return wire_fail_field_null(error, WIRE_ERROR_NOT_FOUND, "sid", "no such resource '%s'",
                                call->args.sid);
}

json_t *proxmox_guest_ha_status(const ProxmoxCall *call)
{
    g_autoptr(json_t) guests =
        proxmox_rpc_get_result_field(call, "ha.list", NULL, "guests", NULL);
    const json_t *guest = wire_array_find(guests, "id", call->guest);
    g_autoptr(json_t) rules = guest ? proxmox_ha_list_rules(call, NULL) : NULL;
    return json_pack("{s:i,s:s*,s:s*}", "managed", guest != NULL, "state",
                     guest ? proxmox_ha_state(guest) : NULL, "group",
                     proxmox_ha_find_group(rules, call->guest));
}

static json_t *show_ha_resource(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) guest = find_ha_resource(call, error),
                      rules = guest ? proxmox_ha_list_rules(call, NULL) : NULL;
    if (!guest)
        return NULL;

    json_t *made = ha_resource_config_to_json(guest, rules);
    g_autofree char *text = json_dumps(made, JSON_COMPACT | JSON_SORT_KEYS);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
    wire_set_string(made, "digest", digest);
    return made;
}

/* Calls a method for a listed guest, on its own node if `on_guest_node`. Steals params. */
static json_t *start_task_for_ha_guest(const ProxmoxCall *call, const char *method,
                                       const json_t *guest, gboolean on_guest_node,
                                       json_t *params, GError **error)
{
    const HaItem item = ha_item(guest);
    const char *id = WIRE_OR(item, id, "");
    const ProxmoxCall at = proxmox_call_on_node(call, on_guest_node ? item.node : NULL);
    json_object_set_new(params, "guest", json_string(id));
    return proxmox_start_task(&at, method, params, id, error);
}

/* guest: the resource's entry in ha.list, or NULL for a new HA resource. The parameters
 * `stated` (the names of the options set explicitly) and `comment` are added only if their
 * values change. */
static json_t *build_ha_resource_params(const ProxmoxCall *call, const json_t *guest)
{
    json_t *params = json_object();
    proxmox_copy_or_reset_param(params, "restarts", call, "max_restart", json_integer(1));
    proxmox_copy_or_reset_param(params, "moves", call, "max_relocate", json_integer(1));
    const char *had = wire_get_string(guest, "comment", "");
    const char *comment =
        WIRE_OR(call->args, comment, proxmox_call_deletes_key(call, "comment") ? "" : had);

    g_autoptr(json_t) stated = json_array();
    gboolean differs = FALSE;
    for (size_t i = 0; i < G_N_ELEMENTS(optional); i++) {
        gboolean was = is_option_explicit(guest, optional[i]);
        gboolean inherited = was && guest && !call->args.type;
        gboolean is = json_object_get(call->params, optional[i]) ||
                      (inherited && !proxmox_call_deletes_key(call, optional[i]));
        if (is)
            json_array_append_new(stated, json_string(optional[i]));
        differs |= is != was;
    }

    if (differs)
        json_object_set(params, "stated", stated);
    if (!g_str_equal(comment, had))
        json_object_set_new(params, "comment", json_string(comment));
    return params;
}

/* Returns the HA state that the API call sets, "started" or "stopped", or NULL if none. */
static const char *requested_state(const ProxmoxCall *call)
{
    if (call->args.state)
        return text_is_any(call->args.state, "stopped", "disabled") ? "stopped" : "started";
    return proxmox_call_deletes_key(call, "state") ? "started" : NULL;
}

/* Accepts failback only with its default value: in Gantry it is a setting of the placement
 * rule, not of the guest. */
static gboolean check_failback_is_default(const ProxmoxCall *call, GError **error)
{
    return WIRE_OR(call->args, failback, TRUE) ||
           wire_fail_field(error, WIRE_ERROR_PARAMS, "failback",
                           "in Gantry, failback is not set per guest: set nofailback=1 on the "
                           "guest's HA group");
}

static gboolean set_requested_ha_group(const ProxmoxCall *call, const json_t *guest,
                                       GError **error)
{
    const char *group =
        WIRE_OR(call->args, group, proxmox_call_deletes_key(call, "group") ? "" : NULL);
    if (!group)
        return TRUE;

    const HaItem item = ha_item(guest);
    return proxmox_ha_set_group(call, WIRE_OR(item, id, ""), group, error);
}

/* Asks the guest's own node, since the others do not know the guest. */
static json_t *add_ha_resource(const ProxmoxCall *call, GError **error)
{
    if (!check_failback_is_default(call, error))
        return NULL;

    g_autoptr(json_t) guest = proxmox_guest_find(call, call->args.sid, error);
    if (guest)
        json_decref(start_task_for_ha_guest(call, "ha.add", guest, TRUE,
                                            build_ha_resource_params(call, NULL), error));
    if (*error)
        return NULL;

    if (!set_requested_ha_group(call, guest, error))
        json_decref(
            start_task_for_ha_guest(call, "ha.remove", guest, TRUE, json_object(), NULL));
    else if (requested_state(call))
        json_decref(start_task_for_ha_guest(call, "ha.set", guest, TRUE,
                                            json_pack("{s:s}", "state", requested_state(call)),
                                            error));
    return NULL;
}

static json_t *update_ha_resource(const ProxmoxCall *call, GError **error)
{
    if (!check_failback_is_default(call, error))
        return NULL;

    g_autoptr(json_t) guest = find_ha_resource(call, error);
    if (!guest || !set_requested_ha_group(call, guest, error))
        return NULL;

    json_t *params = build_ha_resource_params(call, guest);
    wire_set_nonempty_string(params, "state", requested_state(call));
    return start_task_for_ha_guest(call, "ha.set", guest, FALSE, params, error);
}

static json_t *remove_ha_resource(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) guest = find_ha_resource(call, error);
    if (!guest)
        return NULL;

    const HaItem item = ha_item(guest);
    if (!proxmox_ha_set_group(call, WIRE_OR(item, id, ""), "", error))
        return NULL;
    return start_task_for_ha_guest(call, "ha.remove", guest, FALSE, json_object(), error);
}

gboolean proxmox_guest_is_ha_managed(const ProxmoxCall *call)
{
    g_autoptr(json_t) guests =
        proxmox_rpc_get_result_field(call, "ha.list", NULL, "guests", NULL);
    return wire_array_find(guests, "id", call->guest) != NULL;
}

/* Removes the guest from HA. Calls the guest's own node, so that it knows of the removal before
 * the guest is deleted. */
gboolean proxmox_ha_remove_guest(const ProxmoxCall *call, GError **error)
{
    if (proxmox_guest_is_ha_managed(call) && proxmox_ha_set_group(call, call->guest, "", error))
        json_decref(proxmox_call_gantryd_for_guest(call, "ha.remove", error));
    return !*error;
}

/* Relocating stops the guest here and starts it on the target. Like Proxmox, takes local disks
 * along, and returns before the guest has moved. */
static json_t *migrate_or_relocate_ha_resource(const ProxmoxCall *call, GError **error)
{
    const ProxmoxCall here =
        proxmox_call_on_node(call, NULL); /* `node` names the destination */
    g_autoptr(json_t) guest = find_ha_resource(&here, error);
    if (!guest)
        return NULL;

    const HaItem item = ha_item(guest);
    gboolean restarts =
        g_str_has_suffix(call->row->path, "relocate") && WIRE_OR(item, wanted, TRUE);
    json_t *params = json_pack("{s:s,s:b,s:s*}", "node", call->node, "with_disks", TRUE, "mode",
                               restarts ? "restart" : NULL);
    g_autoptr(json_t) upid =
        start_task_for_ha_guest(call, "guest.migrate", guest, TRUE, params, error);
    return upid ? json_pack("{s:o,s:s}", "sid", ha_resource_id_of_guest(guest),
                            "requested-node", call->node)
                : NULL;
}

static json_t *show_ha_status(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) cluster = proxmox_call_gantryd(call, "cluster.status", NULL, error);
    if (!cluster)
        return NULL;
    g_autoptr(json_t) found = proxmox_call_gantryd(call, "ha.list", NULL, error);
    if (!found)
        return NULL;

    const ClusterStatusResult status = cluster_status_result(cluster);
    gboolean quorate = json_array_size(status.nodes) == 0 || status.quorate;
    json_t *made =
        json_pack("[{s:s,s:s,s:s,s:i,s:s}]", "id", "quorum", "type", "quorum", "node",
                  call->own, "quorate", quorate, "status", quorate ? "OK" : "No quorum!");

    JSON_EACH (guest, ha_list_result(found).guests) {
        json_t *one = ha_resource_to_json(guest, NULL);
        const PveHaStatus resource = pve_ha_status(one);
        wire_set_string_printf(one, "id", "service:%s", WIRE_OR(resource, sid, ""));
        wire_set_string(one, "type", "service");
        json_object_set_new(one, "node", json_string(ha_item(guest).node));
        wire_set_nonempty_string(one, "state", proxmox_ha_state(guest));
        wire_set_nonempty_string(one, "status", proxmox_ha_state(guest));
        json_array_append_new(made, one);
    }
    return made;
}

#define SETTINGS                                                                               \
    {"state", PROXMOX_STRING, .choices = "started|enabled|stopped|disabled"},                  \
        {"max_restart", PROXMOX_INTEGER, .min = 0, .max = 100},                                \
        {"max_relocate", PROXMOX_INTEGER, .min = 0, .max = 100},                               \
        {"group", PROXMOX_STRING, .max = 64}, {"failback", PROXMOX_BOOLEAN},                   \
        PROXMOX_ONE("comment", PROXMOX_STRING)
#define TYPE PROXMOX_ONE("type", PROXMOX_STRING, .choices = "vm|ct")

static const ProxmoxParameter list_parameters[] = {TYPE, PROXMOX_END};
static const ProxmoxParameter add_parameters[] = {
    {"sid", PROXMOX_STRING, TRUE, .min = 3, .max = 64}, TYPE, SETTINGS, PROXMOX_END};
static const ProxmoxParameter set_parameters[] = {SETTINGS,
                                                  {"delete", PROXMOX_LIST},
                                                  {"digest", PROXMOX_STRING, .ignored = TRUE},
                                                  PROXMOX_END};
static const ProxmoxParameter move_parameters[] = {
    {"node", PROXMOX_STRING, TRUE, .min = 1, .max = 63}, PROXMOX_END};
static const ProxmoxParameter remove_parameters[] = {PROXMOX_IGNORED("purge", BOOLEAN),
                                                     PROXMOX_END};

const ProxmoxRoute proxmox_rows_ha[] = {
    {"GET", "/cluster/ha/resources", list_parameters, .answer = list_ha_resources,
     .help = "the guests under high availability"},
    {"POST", "/cluster/ha/resources", add_parameters, .answer = add_ha_resource,
     .help = "puts a guest under high availability"},
    {"GET", "/cluster/ha/resources/{sid}", .answer = show_ha_resource,
     .help = "a guest under high availability"},
    {"PUT", "/cluster/ha/resources/{sid}", set_parameters, .answer = update_ha_resource,
     .help = "changes a guest's HA settings"},
    {"DELETE", "/cluster/ha/resources/{sid}", remove_parameters, .answer = remove_ha_resource,
     .help = "takes a guest out of high availability"},
    {"POST", "/cluster/ha/resources/{sid}/migrate", move_parameters,
     .answer = migrate_or_relocate_ha_resource, .help = "migrates an HA guest to another node"},
    {"POST", "/cluster/ha/resources/{sid}/relocate", move_parameters,
     .answer = migrate_or_relocate_ha_resource,
     .help = "stops an HA guest, and starts it on another node"},
    {"GET", "/cluster/ha/status/current", .answer = show_ha_status,
     .help = "the quorum, and the guests under high availability"},
    {.verb = NULL},
};
