/* High availability: /cluster/ha. */
#include "backend/proxmox/row.h"

#include <string.h>

/* vm/100 is vm:100. */
static json_t *sid_of(const json_t *guest)
{
    g_autofree char *id = g_strdup(wire_get_string(guest, "id", ""));
    g_strdelimit(id, "/", ':');
    return wire_string(id);
}

static json_t *make(const json_t *guest)
{
    static const ProxmoxField fields[] = {{"max_restart", "restarts", PROXMOX_COPY},
                                          {"max_relocate", "moves", PROXMOX_COPY},
                                          {"type", "kind", PROXMOX_COPY},
                                          PROXMOX_FIELDS_END};
    gboolean wanted = wire_get_boolean(guest, "wanted", TRUE);
    json_t *made =
        json_pack("{s:o,s:s}", "sid", sid_of(guest), "state", wanted ? "started" : "stopped");
    proxmox_fields_add(made, guest, fields);
    return made;
}

static json_t *list(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) found = proxmox_ask(call, "ha.list", NULL, error);
    const json_t *guests = json_object_get(found, "guests");
    json_t *made = found ? json_array() : NULL;
    for (size_t i = 0; i < json_array_size(guests); i++)
        json_array_append_new(made, make(json_array_get(guests, i)));
    return made;
}

/* "vm:100", or 100 alone, as a guest of Gantry. Caller frees. */
static char *guest_of(const ProxmoxCall *call)
{
    char *guest = g_strdup(wire_get_string(call->params, "sid", ""));
    return g_strdelimit(guest, ":", '/');
}

static gboolean is_meant(const json_t *guest, const char *wanted)
{
    const char *id = wire_get_string(guest, "id", "");
    const char *slash = strchr(id, '/');
    return strcmp(id, wanted) == 0 || (slash && strcmp(slash + 1, wanted) == 0);
}

static json_t *find(const ProxmoxCall *call, GError **error)
{
    g_autofree char *wanted = guest_of(call);
    g_autoptr(json_t) found = proxmox_ask(call, "ha.list", NULL, error);
    const json_t *guests = json_object_get(found, "guests");
    for (size_t i = 0; i < json_array_size(guests); i++)
        if (is_meant(json_array_get(guests, i), wanted))
            return json_incref(json_array_get(guests, i));
    if (found)
        wire_error_set_field(error, WIRE_ERROR_NOT_FOUND, "sid", "no such resource '%s'",
                             wire_get_string(call->params, "sid", ""));
    return NULL;
}

json_t *proxmox_ha_of(const ProxmoxCall *call)
{
    g_autoptr(json_t) found = proxmox_ask(call, "ha.list", NULL, NULL);
    const json_t *guests = json_object_get(found, "guests");
    for (size_t i = 0; i < json_array_size(guests); i++)
        if (is_meant(json_array_get(guests, i), call->guest))
            return json_pack("{s:i,s:s}", "managed", 1, "state", "started");
    return json_pack("{s:i}", "managed", 0);
}

static json_t *show(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) guest = find(call, error);
    return guest ? make(guest) : NULL;
}

static json_t *given(const ProxmoxCall *call, const char *guest)
{
    json_t *params = json_pack("{s:s}", "guest", guest);
    for (const ProxmoxParameter *p = call->row->parameters; p && p->name; p++)
        if (p->gives && json_object_get(call->params, p->name))
            json_object_set(params, p->gives, json_object_get(call->params, p->name));
    return params;
}

/* The node that has the guest is asked: the others do not know it. */
static void ask_its_node(const ProxmoxCall *call, const char *method, const char *guest,
                         GError **error)
{
    g_autoptr(json_t) all = proxmox_ask(call, "cluster.guests", NULL, error);
    const json_t *guests = json_object_get(all, "guests");
    ProxmoxCall there = *call;
    for (size_t i = 0; i < json_array_size(guests); i++)
        if (is_meant(json_array_get(guests, i), guest))
            there.node = wire_get_string(json_array_get(guests, i), "node", NULL);
    json_t *params = given(call, guest);
    if (all)
        json_decref(proxmox_ask(&there, method, params, error));
    else
        json_decref(params);
}

static json_t *add(const ProxmoxCall *call, GError **error)
{
    g_autofree char *guest = guest_of(call);
    ask_its_node(call, "ha.add", guest, error);
    return NULL;
}

static json_t *change(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) guest = find(call, error);
    const char *state = wire_get_string(call->params, "state", NULL);
    if (!guest)
        return NULL;
    json_t *params = given(call, wire_get_string(guest, "id", ""));
    if (state)
        json_object_set_new(
            params, "state",
            json_string(strcmp(state, "stopped") == 0 || strcmp(state, "disabled") == 0
                            ? "stopped"
                            : "started"));
    json_decref(proxmox_ask(call, "ha.set", params, error));
    return NULL;
}

static json_t *take_out(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) guest = find(call, error);
    if (guest)
        json_decref(proxmox_ask(call, "ha.remove",
                                given(call, wire_get_string(guest, "id", "")), error));
    return NULL;
}

static json_t *status(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) cluster = proxmox_ask(call, "cluster.status", NULL, error);
    g_autoptr(json_t) found = cluster ? proxmox_ask(call, "ha.list", NULL, error) : NULL;
    const json_t *guests = json_object_get(found, "guests");
    gboolean quorate = json_array_size(json_object_get(cluster, "nodes")) == 0 ||
                       json_is_true(json_object_get(cluster, "quorate"));
    json_t *made = found ? json_array() : NULL;
    if (found)
        json_array_append_new(made, json_pack("{s:s,s:s,s:s,s:i,s:s}", "id", "quorum", "type",
                                              "quorum", "node", call->own, "quorate", quorate,
                                              "status", quorate ? "OK" : "No quorum!"));
    for (size_t i = 0; i < json_array_size(guests); i++) {
        json_t *one = make(json_array_get(guests, i));
        json_object_set_new(one, "id",
                            json_sprintf("service:%s", wire_get_string(one, "sid", "")));
        json_object_set_new(one, "type", json_string("service"));
        json_object_set(one, "node", json_object_get(json_array_get(guests, i), "node"));
        const char *health = wire_get_string(json_array_get(guests, i), "state", "");
        if (strcmp(health, "failed") == 0 || strcmp(health, "recovering") == 0)
            json_object_set_new(
                one, "state",
                json_string(strcmp(health, "failed") == 0 ? "error" : "recovery"));
        json_object_set(one, "status", json_object_get(one, "state"));
        json_array_append_new(made, one);
    }
    return made;
}

/* A guest that is to be started again is: what is off stays off by itself. */
#define SETTINGS(states)                                                                       \
    {"state", PROXMOX_STRING, .choices = (states)},                                            \
        {"max_restart", PROXMOX_INTEGER, .min = 0, .max = 100, .gives = "restarts"},           \
    {                                                                                          \
        "max_relocate", PROXMOX_INTEGER, .min = 0, .max = 100, .gives = "moves"                \
    }

static const ProxmoxParameter list_parameters[] = {{"type", PROXMOX_STRING, .choices = "vm|ct"},
                                                   PROXMOX_END};
static const ProxmoxParameter add_parameters[] = {
    {"sid", PROXMOX_STRING, TRUE, .min = 3, .max = 64},
    SETTINGS("started|enabled"),
    PROXMOX_END};
static const ProxmoxParameter set_parameters[] = {SETTINGS("started|enabled|stopped|disabled"),
                                                  PROXMOX_END};
static const ProxmoxParameter remove_parameters[] = {{"purge", PROXMOX_BOOLEAN}, PROXMOX_END};

const ProxmoxRow proxmox_rows_ha[] = {
    {"GET", "/cluster/ha/resources", list_parameters, .answer = list,
     .help = "the guests under high availability"},
    {"POST", "/cluster/ha/resources", add_parameters, .answer = add,
     .help = "puts a guest under high availability"},
    {"GET", "/cluster/ha/resources/{sid}", .answer = show,
     .help = "a guest under high availability"},
    {"PUT", "/cluster/ha/resources/{sid}", set_parameters, .answer = change,
     .help = "changes how a guest is started again"},
    {"DELETE", "/cluster/ha/resources/{sid}", remove_parameters, .answer = take_out,
     .help = "takes a guest out of high availability"},
    {"GET", "/cluster/ha/status/current", .answer = status,
     .help = "the quorum, and the guests under high availability"},
    {.verb = NULL},
};
