/* Pools of guests: /pools. Older clients name a pool in the path, newer ones by `poolid`. */
#include "agent/proxmox/routes/row.h"

#include <string.h>

/* All guests as /cluster/resources has them. */
static json_t *find_guests(const ProxmoxCall *call)
{
    g_autoptr(json_t) params = json_pack("{s:s}", "type", "vm");
    g_auto(ProxmoxAnswer) answer = {0};
    proxmox_api_answer(&(ProxmoxRequest){"GET", "/cluster/resources", params}, call->agents,
                       &answer);
    return g_steal_pointer(&answer.data);
}

static json_t *members_of(const ProxmoxCall *call, const char *pool)
{
    json_t *guests = find_guests(call);
    const char *type = wire_get_string(call->params, "type", NULL);
    for (size_t i = json_array_size(guests); i-- > 0;) {
        const json_t *guest = json_array_get(guests, i);
        if (strcmp(wire_get_string(guest, "pool", ""), pool) != 0 ||
            (type && strcmp(wire_get_string(guest, "type", ""), type) != 0))
            json_array_remove(guests, i);
    }
    return guests;
}

static json_t *list(const ProxmoxCall *call, GError **error)
{
    const char *wanted = wire_get_string(call->params, "poolid", NULL);
    g_autoptr(json_t) found = proxmox_ask(call, "pool.list", NULL, error), made = json_array();
    JSON_EACH (pool, json_object_get(found, "pools")) {
        const char *name = wire_get_string(pool, "pool", ""),
                   *comment = wire_get_string(pool, "comment", "");
        if (!wanted || strcmp(wanted, name) == 0)
            json_array_append_new(made, json_pack("{s:s,s:s*,s:o*}", "poolid", name, "comment",
                                                  *comment ? comment : NULL, "members",
                                                  wanted ? members_of(call, name) : NULL));
    }
    if (found && wanted && json_array_size(made) == 0)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "pool '%s' does not exist", wanted);
    return *error ? NULL : json_incref(made);
}

static json_t *show(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) found = list(call, error);
    return json_incref(json_array_get(found, 0));
}

/* Checks first, since pool.add would accept an existing pool and replace its comment. */
static json_t *add(const ProxmoxCall *call, GError **error)
{
    const char *name = wire_get_string(call->params, "poolid", "");
    g_autoptr(json_t) pools = proxmox_ask_list(call, "pool.list", NULL, "pools", error);
    if (wire_array_find(pools, "pool", name))
        return wire_fail_null(error, WIRE_ERROR_FAILED, "pool '%s' already exists", name);
    return *error ? NULL : proxmox_act(call, "pool.add", error);
}

/* Each guest's own node is asked. */
static gboolean move_guest(const ProxmoxCall *call, const json_t *guests, const char *number,
                           GError **error)
{
    const char *pool = wire_get_string(call->params, "poolid", "");
    gboolean out = wire_get_boolean(call->params, "delete", FALSE);
    JSON_EACH (guest, guests) {
        if (wire_get_integer(guest, "vmid", 0) != g_ascii_strtoll(number, NULL, 10))
            continue;
        const char *now = wire_get_string(guest, "pool", pool);
        if (strcmp(now, pool) != 0 &&
            (out || !wire_get_boolean(call->params, "allow-move", FALSE)))
            return wire_fail(error, WIRE_ERROR_STATE, "VM %s belongs to pool '%s'", number,
                             now);
        ProxmoxCall there = *call;
        there.node = wire_get_string(guest, "node", NULL);
        g_autoptr(json_t) done = proxmox_ask(
            &there, "guest.set",
            json_pack("{s:s,s:s}", "guest", number, "pool", out ? "" : pool), error);
        return done != NULL;
    }
    return wire_fail(error, WIRE_ERROR_NOT_FOUND, "VM %s does not exist", number);
}

static json_t *change(const ProxmoxCall *call, GError **error)
{
    const json_t *numbers = json_object_get(call->params, "vms");
    g_autoptr(json_t) pool = show(call, error), guests = find_guests(call);
    for (size_t i = 0; pool && i < json_array_size(numbers); i++)
        if (!move_guest(call, guests, json_string_value(json_array_get(numbers, i)), error))
            return NULL;
    return pool && json_object_get(call->params, "comment")
               ? proxmox_act(call, "pool.add", error)
               : NULL;
}

#define POOL    PROXMOX_ONE("poolid", PROXMOX_STRING, TRUE, .min = 1, .max = 64, .gives = "pool")
#define COMMENT PROXMOX_ONE("comment", PROXMOX_STRING, .gives = "comment")
#define TYPE    PROXMOX_ONE("type", PROXMOX_STRING, .choices = "qemu|lxc|storage")
static const ProxmoxParameter list_parameters[] = {
    {"poolid", PROXMOX_STRING}, TYPE, PROXMOX_END};
static const ProxmoxParameter show_parameters[] = {TYPE, PROXMOX_END};
static const ProxmoxParameter add_parameters[] = {POOL, COMMENT, PROXMOX_END};
static const ProxmoxParameter remove_parameters[] = {POOL, PROXMOX_END};
static const ProxmoxParameter change_parameters[] = {POOL,
                                                     COMMENT,
                                                     {"vms", PROXMOX_LIST},
                                                     {"delete", PROXMOX_BOOLEAN},
                                                     {"allow-move", PROXMOX_BOOLEAN},
                                                     PROXMOX_REFUSED("storage", STRING),
                                                     PROXMOX_END};

const ProxmoxRow proxmox_rows_pool[] = {
    {"GET", "/pools", list_parameters, .answer = list, .help = "the pools of guests"},
    {"POST", "/pools", add_parameters, .answer = add, .help = "makes a pool"},
    {"PUT", "/pools", change_parameters, .answer = change, .help = "changes a pool"},
    {"DELETE", "/pools", remove_parameters, "pool.remove", .help = "removes a pool"},
    {"GET", "/pools/{poolid}", show_parameters, .answer = show,
     .help = "a pool and its guests"},
    {"PUT", "/pools/{poolid}", change_parameters, .answer = change, .help = "changes a pool"},
    {"DELETE", "/pools/{poolid}", remove_parameters, "pool.remove", .help = "removes a pool"},
    {.verb = NULL},
};
