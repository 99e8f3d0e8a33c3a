/* Snapshots of guests: /nodes/{node}/{kind}/{vmid}/snapshot. */
#include "agent/proxmox/routes/route.h"

static const ProxmoxField fields[] = {{"name", "name"},
                                      {"description", "description"},
                                      {"snaptime", "created", PROXMOX_WHOLE},
                                      {"parent", "parent"},
                                      {"vmstate", "memory", PROXMOX_BIT},
                                      PROXMOX_FIELDS_END};

static json_t *query_snapshots(const ProxmoxCall *call, GError **error)
{
    return proxmox_rpc_get_result_field(
        call, "guest.snapshots", json_pack("{s:s}", "guest", call->guest), "snapshots", error);
}

/* The last entry is the guest's current state; its parent is the current snapshot. */
static json_t *list_snapshots(const ProxmoxCall *call, GError **error)
{
    g_autoptr(json_t) all = query_snapshots(call, error);
    json_t *current = json_pack("{s:s,s:s}", "name", "current", "description", "You are here!");
    json_t *made = json_array();

    WIRE_EACH (snapshot_item, snapshot, all) {
        json_t *one = json_pack("{s:s}", "description", "");
        proxmox_add_translated_fields(one, snapshot.json, fields);
        json_array_append_new(made, one);
        if (snapshot.current)
            wire_set_nonempty_string(current, "parent", snapshot.name);
    }

    json_array_append_new(made, current);
    return made;
}

static json_t *show_snapshot(const ProxmoxCall *call, GError **error)
{
    const char *wanted = call->args.snapname;
    g_autoptr(json_t) all = query_snapshots(call, error);
    if (all && !wire_array_find(all, "name", wanted))
        wire_error_set_field(error, WIRE_ERROR_NOT_FOUND, "snapname",
                             "snapshot '%s' does not exist", wanted);
    return proxmox_object_from_gantry(wire_array_find(all, "name", wanted), fields);
}

static json_t *set_description(const ProxmoxCall *call, GError **error)
{
    if (!call->args.description)
        return NULL;

    json_t *params = json_pack("{s:s}", "guest", call->guest);
    proxmox_copy_param(params, "snapshot", call, "snapname");
    proxmox_copy_param(params, "description", call, "description");
    json_decref(proxmox_rpc_and_wait(call, "guest.snapshot_set", params, error));
    return NULL;
}

static const ProxmoxParameter describe_parameters[] = {
    {"description", PROXMOX_STRING, .max = 1024}, PROXMOX_END};
static const ProxmoxParameter take_parameters[] = {
    {"snapname", PROXMOX_STRING, TRUE, .min = 1, .max = 40, .maps_to = "name"},
    {"description", PROXMOX_STRING, .max = 1024, .maps_to = "description"},
    {"vmstate", PROXMOX_BOOLEAN, .maps_to = "memory"},
    PROXMOX_END};
static const ProxmoxParameter delete_parameters[] = {
    {"snapname", PROXMOX_STRING, TRUE, .maps_to = "snapshot"},
    {"force", PROXMOX_BOOLEAN, .ignored = TRUE},
    PROXMOX_END};
static const ProxmoxParameter rollback_parameters[] = {
    {"snapname", PROXMOX_STRING, TRUE, .maps_to = "snapshot"},
    {"start", PROXMOX_BOOLEAN, .maps_to = "start"},
    PROXMOX_END};

#define SNAPSHOTS GUEST_PATH "/snapshot"

const ProxmoxRoute proxmox_rows_snapshot[] = {
    {"GET", SNAPSHOTS, .answer = list_snapshots, .help = "the snapshots of a guest"},
    {"POST", SNAPSHOTS, take_parameters, "guest.snapshot", .help = "takes a snapshot"},
    {"GET", SNAPSHOTS "/{snapname}/config", .answer = show_snapshot,
     .help = "a snapshot's configuration"},
    {"PUT", SNAPSHOTS "/{snapname}/config", describe_parameters, .answer = set_description,
     .help = "changes a snapshot's description"},
    {"GET", SNAPSHOTS "/{snapname}", .answer = proxmox_build_api_path_listing,
     .help = "a snapshot's directory index"},
    {"DELETE", SNAPSHOTS "/{snapname}", delete_parameters, "guest.snapshot_delete",
     .help = "deletes a snapshot"},
    {"POST", SNAPSHOTS "/{snapname}/rollback", rollback_parameters, "guest.rollback",
     .help = "rolls a guest back to a snapshot"},
    {.verb = NULL},
};
