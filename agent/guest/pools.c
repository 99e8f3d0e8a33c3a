#include "agent/guest/pools.h"
#include "agent/rpc/roles.h"
#include "backend/wire/params/pool.h"

#include "agent/guest/inventory/guests.h"
#include "agent/rpc/audit.h"
#include "agent/rpc/handlers.h"
#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/vnet/config.h"
#include "conf/schema.h"

#include <string.h>

#define FOLDER "pool"

gboolean pools_check(const Store *store, const char *name, GError **error)
{
    g_autofree char *path = g_strconcat(FOLDER "/", name, NULL);
    if (!*name || store_get(store, path))
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "pool",
                           "pool '%s' does not exist: 'gantry pool add' makes one", name);
}

gboolean pools_check_move(const Request *request, const char *from, const char *to,
                          GError **error)
{
    if (!to || g_strcmp0(from, to) == 0 || wire_role_permits(request->role, WIRE_ROLE_ADMIN))
        return TRUE;
    g_autoptr(json_t) roles = roles_list(request->agent->store);
    JSON_EACH (role, roles)
        if (g_strcmp0(wire_get_string(role, "pool", NULL), to) == 0 &&
            g_str_equal(wire_get_string(role, "role", ""), wire_role_name(WIRE_ROLE_ADMIN)))
            return wire_fail_field(
                error, WIRE_ERROR_NOT_ALLOWED, "pool",
                "cannot move the guest into the pool %s: the pool's admins "
                "would control it, so this needs the role admin, and %s is %s",
                to, request->user, wire_role_name(request->role));
    return TRUE;
}

void pools_ensure(const Store *store, StoreTransaction *transaction, const char *name)
{
    static const char empty[] = "{\"comment\":\"\"}";
    g_autofree char *path = g_strconcat(FOLDER "/", name, NULL);
    document_require(store, transaction, path);
    if (!store_get(store, path))
        store_transaction_put(transaction, path, empty, strlen(empty));
}

static json_t *members_of(const json_t *guests, const char *name)
{
    json_t *members = json_array();
    for (size_t i = 0; i < json_array_size(guests); i++)
        if (strcmp(wire_get_string(json_array_get(guests, i), "pool", ""), name) == 0)
            json_array_append(members, json_object_get(json_array_get(guests, i), "id"));
    return members;
}

static gboolean add_pool(const StoreDocument *document, gpointer pools)
{
    g_autoptr(json_t) pool = document_parse(document->content);
    json_array_append_new(pools,
                          json_pack("{s:s,s:s}", "pool", document->path + strlen(FOLDER "/"),
                                    "comment", wire_get_string(pool, "comment", "")));
    return TRUE;
}

static void serve_list(Request *request)
{
    g_autoptr(json_t) guests = guest_table_all(request->agent->guests, NULL);
    json_t *pools = json_array();
    store_each(request->agent->store, FOLDER, add_pool, pools);
    JSON_EACH (pool, pools)
        json_object_set_new(pool, "guests",
                            members_of(guests, wire_get_string(pool, "pool", "")));
    request_answer(request, json_pack("{s:o}", "pools", pools));
}

static StoreTransaction *build_add(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    g_autofree char *path = g_strconcat(FOLDER "/", request->object, NULL);
    g_autoptr(json_t) old = document_read(store, path, NULL);
    g_autoptr(json_t) pool = json_pack("{s:s}", "comment",
                                       WIRE_OR(pool_add_params(request->params), comment,
                                               wire_get_string(old, "comment", "")));
    document_keep_unknown(store, path, pool, "");
    if (conf_check_name(request->object))
        return document_replace(store, path, pool);
    return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "pool",
                                "a pool's name has letters, digits, '.', '-' and '_'");
}

static StoreTransaction *build_remove(const Store *store, gpointer user, GError **error)
{
    const Request *request = user;
    g_autofree char *path = g_strconcat(FOLDER "/", request->object, NULL);
    g_autoptr(json_t) guests = guest_table_all(request->agent->guests, NULL);
    g_autoptr(json_t) members = members_of(guests, request->object);
    if (!pools_check(store, request->object, error))
        return NULL;
    g_autoptr(json_t) roles = roles_list(store);
    const json_t *role = wire_array_find(roles, "pool", request->object);
    if (role)
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "%s has a role on the pool: 'gantry role remove %s --pool %s' revokes it",
            wire_get_string(role, "who", ""), wire_get_string(role, "who", ""),
            request->object);
    g_autoptr(json_t) networks = document_read(store, VNET_CONFIG_PATH, NULL);
    JSON_MEMBERS (name, network, vnet_networks(networks))
        if (g_strcmp0(vnet_of(network).pool, request->object) == 0)
            return wire_fail_null(error, WIRE_ERROR_STATE,
                                  "the virtual network %s belongs to the pool: remove it, or "
                                  "run \"gantry vnet set %s --pool ''\"",
                                  name, name);
    if (json_array_size(members) == 0)
        return document_replace(store, path, NULL);
    return wire_fail_null(
        error, WIRE_ERROR_STATE,
        "pool '%s' is not empty: 'gantry guest set %s pool=' takes a guest out",
        request->object, json_string_value(json_array_get(members, 0)));
}

static void serve_add(Request *request)
{
    request->object = g_strdup(pool_add_params(request->params).pool);
    audit_change(request, build_add, request_on_stored);
}

static void serve_remove(Request *request)
{
    request->object = g_strdup(pool_remove_params(request->params).pool);
    audit_change(request, build_remove, request_on_stored);
}

const HandlerRow handlers_pool[] = {
    {"pool.list", serve_list},
    {"pool.add", serve_add},
    {"pool.remove", serve_remove},
    {NULL, NULL},
};
