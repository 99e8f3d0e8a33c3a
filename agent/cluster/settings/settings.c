#include "agent/cluster/settings/settings.h"
#include "agent/cluster/nodes.h"
#include "backend/wire/params/cluster.h"

#include "agent/rpc/request.h"
#include "agent/store/document.h"
#include "agent/task/manager.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/ha/lease.h"
#include "backend/http/proxy.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"
#include "backend/wire/values/ip/net_address.h"

static const struct {
    const char *name;
    const char *word; /* default of a string setting; NULL if the default is `number` */
    gint64 number;
} defaults[] = {
    {"description", "", 0},      {"notes", "", 0},
    {"move_bandwidth", NULL, 0}, {"move_link", NULL, 0},
    {"move_network", "", 0},     {"drain_order", "as-listed", 0},
    {"drain_parallel", NULL, 1}, {"ha_shutdown", "conditional", 0},
    {"ha_lease", NULL, 0},       {"ha_boot_wait", NULL, 300},
    {"http_proxy", "", 0},       {"no_proxy", "", 0},
    {"http_ca", "", 0},
};

static json_t *setting_default(guint index)
{
    return defaults[index].word ? json_string(defaults[index].word)
                                : json_integer(defaults[index].number);
}

/* Returns the setting's value in the document, or NULL if it is unset or invalid. */
static json_t *find_explicit_value(const json_t *document, const char *name)
{
    json_t *value = json_object_get(document, name);
    g_autoptr(json_t) params = json_pack("{s:O*}", name, value);
    const WireMethod *method = wire_method_find("cluster.settings_set");
    return value && wire_method_check_params(method, params, NULL) ? value : NULL;
}

json_t *cluster_settings_get_all(const Store *store)
{
    g_autoptr(json_t) document = document_read(store, CLUSTER_SETTINGS_PATH, NULL);
    json_t *all = json_object();
    for (guint i = 0; i < G_N_ELEMENTS(defaults); i++) {
        json_t *value = find_explicit_value(document, defaults[i].name);
        json_object_set_new(all, defaults[i].name,
                            value ? json_incref(value) : setting_default(i));
    }

    g_autofree char *proxy = wire_text_hide_url_secrets(wire_get_string(all, "http_proxy", ""));
    wire_set_string(all, "http_proxy", proxy);
    return all;
}

json_t *cluster_settings_list_explicit(const Store *store)
{
    g_autoptr(json_t) document = document_read(store, CLUSTER_SETTINGS_PATH, NULL);
    json_t *names = json_array();
    for (guint i = 0; i < G_N_ELEMENTS(defaults); i++)
        if (find_explicit_value(document, defaults[i].name))
            json_array_append_new(names, json_string(defaults[i].name));
    return names;
}

gint64 cluster_settings_get_integer(const Store *store, const char *name)
{
    g_autoptr(json_t) document = document_read(store, CLUSTER_SETTINGS_PATH, NULL);
    for (guint i = 0; i < G_N_ELEMENTS(defaults); i++) {
        if (!g_str_equal(defaults[i].name, name))
            continue;

        if (find_explicit_value(document, name))
            return wire_get_integer(document, name, 0);
        return defaults[i].number;
    }
    return 0;
}

static void publish_http_settings(const Store *store)
{
    g_autoptr(json_t) document = document_read(store, CLUSTER_SETTINGS_PATH, NULL);
    g_autoptr(GError) failure = NULL;
    if (!http_proxy_publish(wire_get_string(document, "http_proxy", ""),
                            wire_get_string(document, "no_proxy", ""), &failure))
        g_message("cannot apply the setting http_proxy: %s", failure->message);

    g_clear_error(&failure);
    if (!http_ca_publish(wire_get_string(document, "http_ca", ""), &failure))
        g_message("cannot apply the setting http_ca: %s", failure->message);
}

static void on_settings_changed(const char *path, const StoreDocument *document,
                                guint64 revision, gpointer user)
{
    const Agent *agent = user;
    publish_http_settings(agent->store);

    /* Reload the task settings, including move_link and the nodes' addresses in
     * move_network. */
    task_manager_reload_settings(agent->tasks);
}

void cluster_settings_watch(Agent *agent)
{
    (void)store_watch(agent->store, "cluster", on_settings_changed, agent, NULL);
    (void)store_watch(agent->store, CLUSTER_NODES_FOLDER, on_settings_changed, agent, NULL);
    on_settings_changed(NULL, NULL, 0, agent);
}

static gboolean is_known_setting(const char *name)
{
    for (guint i = 0; i < G_N_ELEMENTS(defaults); i++)
        if (g_str_equal(defaults[i].name, name))
            return TRUE;
    return FALSE;
}

static gboolean unset_settings(json_t *document, WireStrings names, GError **error)
{
    STRINGS_EACH (name, names) {
        if (!is_known_setting(name))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "unset",
                                   "there is no setting '%s'", name);
        json_object_del(document, name);
    }
    return TRUE;
}

StoreTransaction *cluster_settings_build_change(const Store *store, gpointer user,
                                                GError **error)
{
    const json_t *params = ((const Request *)user)->params;
    g_autoptr(json_t) document = document_read(store, CLUSTER_SETTINGS_PATH, NULL);
    const ClusterSettingsSetParams set = cluster_settings_set_params(params);
    if (!document_check_revision(store, CLUSTER_SETTINGS_PATH, params,
                                 "the cluster configuration", error) ||
        !unset_settings(document, set.unset, error))
        return NULL;
    if (set.move_network && *set.move_network &&
        !(strchr(set.move_network, '/') &&
          net_address_in_subnet(set.move_network, set.move_network)))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "move_network",
                                    "'%s' is not a subnet such as 10.1.0.0/24",
                                    set.move_network);
    if (set.ha_lease > 0 && LEASE_S(set.ha_lease) < LEASE_SHORTEST)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "ha_lease",
                                    "the HA lease must be 5 to 60 seconds");
    if (!http_proxy_check_settings(set.http_proxy, set.no_proxy, error))
        return NULL;
    if (!http_ca_check_setting(set.http_ca, error))
        return NULL;

    for (guint i = 0; i < G_N_ELEMENTS(defaults); i++) {
        json_t *value = json_object_get(params, defaults[i].name);
        if (value)
            json_object_set(document, defaults[i].name, value);
    }
    return document_replace(store, CLUSTER_SETTINGS_PATH, document);
}
