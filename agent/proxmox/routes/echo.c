/* Makes the settings of storages, jobs, rules and networks read back as a client stated them.
 *
 * Proxmox VE stores the parameters of a call and returns just those, and Terraform fails on any
 * difference. Gantry derives the answer from its own objects, which fill in defaults, round
 * values and lack some tuning options. So after each change the differences are recorded:
 *
 *    {"ipam": [null, "pve"], "compress": ["zstd", null]}      [as stated, as derived]
 *
 * A record applies only while the derived value is the same, so it never hides a change that
 * was made by other means. A guest has the same in its spec: see formats/pveconf/config.h. */
#include "agent/proxmox/routes/route.h"
#include "backend/wire/params/api.h"

/* An API collection whose objects are at PATH/{ID}. keys: the settings that a GET returns
 * exactly as the client sent them; the others are derived from Gantry's own objects. Users with
 * the viewer role can read these settings, so none may be secret. */
typedef struct {
    const char *path, *id, *keys;
} EchoList;

static const EchoList lists[] = {
    {"/storage", "storage",
     "content|shared|is_mountpoint|mkdir|create-base-path|create-subdirs|sparse|prune-backups|"
     "krbd|saferemove|snapshot-as-volume-chain|format"},
    {"/cluster/backup", "id",
     "all|storage|mode|mailnotification|bwlimit|stopwait|maxfiles|prune-backups|remove|dumpdir|"
     "quiet|tmpdir|pigz|zstd|ionice|lockwait|fleecing|performance|pbs-change-detection-mode|"
     "stdexcludes|compress|notification-mode|repeat-missed|protected"},
    {"/cluster/ha/groups", "group", "restricted|nofailback"},
    {"/cluster/ha/rules", "rule", "strict|affinity|disable"},
    {"/cluster/replication", "id", "schedule|rate"},
    {"/cluster/sdn/zones", "zone", "ipam|dhcp|nodes|peers|vlan-protocol|vxlan-port"},
    {"/cluster/sdn/vnets", "vnet", "vlanaware|isolate-ports"},
    {"/cluster/sdn/vnets/{vnet}/subnets", "subnet", "snat|dhcp-range|dnszoneprefix"},
};

/* Returns the EchoList for an API path, or NULL. */
static const EchoList *find_params_to_save_for_api_path(const char *path)
{
    for (size_t i = 0; i < G_N_ELEMENTS(lists); i++) {
        g_autofree char *item = g_strdup_printf("%s/{%s}", lists[i].path, lists[i].id);
        if (g_str_equal(path, lists[i].path) || g_str_equal(path, item))
            return &lists[i];
    }
    return NULL;
}

/* Fetches the recorded client parameters from the node that received the API call: a job's
 * `node` parameter is a setting, not the node to query. */
json_t *proxmox_read_saved_api_params(const ProxmoxCall *call, const char *path)
{
    const ProxmoxCall here = proxmox_call_on_node(call, NULL);
    return proxmox_call_gantryd(&here, "api.stated",
                                api_stated_params_json(&(ApiStatedParams){.path = path}), NULL);
}

static json_t *value_or_json_null(json_t *value)
{
    return value ? value : json_null();
}

json_t *proxmox_prefer_saved_api_param(const json_t *record, const char *key, json_t *derived)
{
    const json_t *pair = json_object_get(record, key);
    json_t *value = json_equal(json_array_get(pair, 1), value_or_json_null(derived))
                        ? json_array_get(pair, 0)
                        : derived;
    return json_is_null(value) ? NULL : value;
}

void proxmox_overlay_saved_api_params(const json_t *record, json_t *object)
{
    JSON_MEMBERS (key, pair, record) {
        json_t *derived = json_object_get(object, key);
        json_t *stated = proxmox_prefer_saved_api_param(record, key, derived);
        if (stated)
            json_object_set(object, key, stated);
        else
            (void)json_object_del(object, key);
    }
}

static void overlay_saved_api_params_on_object(const EchoList *list, const json_t *records,
                                               json_t *object)
{
    proxmox_overlay_saved_api_params(
        json_object_get(records, wire_get_string(object, list->id, "")), object);
}

/* ---- recording ---- */

/* Proxmox returns these backup options as strings, except for the boolean `enabled`. */
static json_t *parse_backup_tuning_options(const char *text)
{
    json_t *options = proxmox_property_parse(text, "enabled", NULL);
    gboolean on;
    if (proxmox_boolean_parse(wire_get_string(options, "enabled", ""), &on))
        wire_set_integer(options, "enabled", on);
    return options;
}

/* Converts a parameter to the type that Proxmox VE returns. Returns a new value, or NULL. */
static json_t *convert_param_to_proxmox_type(const char *key, json_t *value)
{
    const char *text = json_string_value(value);
    gint64 number;

    if (json_is_boolean(value))
        return json_integer(json_is_true(value));
    if (text && proxmox_word_is_one_of(key, "pigz|zstd|ionice|lockwait|vxlan-port|rate") &&
        g_ascii_string_to_signed(text, 10, 0, G_MAXINT, &number, NULL))
        return json_integer(number);
    if (text && g_str_equal(key, "rate"))
        return json_real(g_ascii_strtod(text, NULL));
    if (text && *text && proxmox_word_is_one_of(key, "fleecing|performance"))
        return parse_backup_tuning_options(text);
    if (g_str_equal(key, "dhcp-range")) {
        json_t *ranges = json_array();
        JSON_EACH (range, value)
            (void)json_array_append_new(
                ranges, proxmox_property_parse(json_string_value(range), NULL, NULL));
        return ranges;
    }
    return json_is_array(value) ? proxmox_join_string_array(value, ",")
           : text && !*text     ? NULL
                                : json_incref(value);
}

/* Reads back the object the call changed, or returns NULL. A new subnet is found by CIDR. */
static json_t *read_back_object_after_change(const EchoList *list, const ProxmoxCall *call,
                                             const char *path)
{
    g_autoptr(json_t) params = json_object();
    g_autoptr(GError) ignored = NULL;
    ProxmoxCall get = proxmox_call_on_node(call, NULL);
    get.params = params;
    get.row = proxmox_route_find("GET", path, params);
    get.args = proxmox_args(params);

    g_autoptr(json_t) all = get.row ? get.row->answer(&get, &ignored) : NULL;
    const char *id = wire_get_string(call->params, list->id, "");
    json_t *object = wire_array_find(all, list->id, id);
    return json_incref(object ? object : wire_array_find(all, "cidr", id));
}

static json_t *diff_api_params_with_stored_values(const EchoList *list, const ProxmoxCall *call,
                                                  const json_t *old, const json_t *object)
{
    json_t *record = json_object();
    SPLIT_EACH (key, object ? list->keys : NULL, "|") {
        json_t *given = json_object_get(call->params, key),
               *derived = json_object_get(object, key);
        gboolean absent =
            g_str_equal(call->row->verb, "POST") || proxmox_call_deletes_key(call, key);

        g_autoptr(json_t) stated = NULL;
        if (given)
            stated = convert_param_to_proxmox_type(key, given);
        else if (!absent)
            stated = json_incref(proxmox_prefer_saved_api_param(old, key, derived));
        else if (g_str_equal(key, "content")) /* Proxmox returns `content` even if never set */
            stated = json_incref(derived);

        /* Remember the client's differing value only for these settings, which have several
         * spellings. Any other mismatch with Gantry's value must stay visible. */
        if (stated && derived &&
            !proxmox_word_is_one_of(key, "content|bwlimit|prune-backups|peers|schedule|rate"))
            continue;
        if (!json_equal(value_or_json_null(stated), value_or_json_null(derived)))
            json_object_set_new(record, key, json_pack("[O?,O?]", stated, derived));
    }
    return record;
}

gboolean proxmox_save_or_overlay_api_params(const ProxmoxCall *call, json_t *answer,
                                            GError **error)
{
    const EchoList *list = find_params_to_save_for_api_path(call->row->path);
    if (!list)
        return TRUE;

    g_autoptr(GString) path = g_string_new(list->path);
    (void)g_string_replace(path, "{vnet}", call->args.vnet, 1);
    g_autoptr(json_t) records = proxmox_read_saved_api_params(call, path->str);

    if (g_str_equal(call->row->verb, "GET")) {
        overlay_saved_api_params_on_object(list, records, answer);
        JSON_EACH (object, answer)
            overlay_saved_api_params_on_object(list, records, object);
        return TRUE;
    }

    g_autoptr(json_t) object = read_back_object_after_change(list, call, path->str);
    const char *id = wire_get_string(object ? object : call->params, list->id, "");
    const json_t *old = json_object_get(records, id);
    g_autoptr(json_t) record = diff_api_params_with_stored_values(list, call, old, object);
    if (old ? json_equal(old, record) : json_object_size(record) == 0)
        return TRUE;

    const ProxmoxCall here = proxmox_call_on_node(call, NULL);
    const ApiStateParams params = {.path = path->str, .item = id, .values = record};
    g_autoptr(json_t) done =
        proxmox_call_gantryd(&here, "api.state", api_state_params_json(&params), error);
    return done ||
           wire_fail_prefix(
               error,
               "%s is saved, but the Proxmox API may return values other than those given: ",
               id);
}
