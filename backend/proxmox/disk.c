/* Disks of guests: resize, move_disk, move_volume, unlink. */
#include "backend/proxmox/keys.h"
#include "backend/proxmox/property.h"

#include <string.h>

/* The one of guest.disks that the configuration has under that key; a new reference. */
static json_t *find_disk(const ProxmoxCall *call, const char *key, GError **error)
{
    g_autoptr(json_t) names = json_object(),
                      config = proxmox_guest_config(call, FALSE, names, error);
    g_autoptr(json_t) found = config ? proxmox_ask_guest(call, "guest.disks", error) : NULL;
    const json_t *disks = json_object_get(found, "disks");
    for (size_t i = 0; i < json_array_size(disks); i++)
        if (json_equal(json_object_get(json_array_get(disks, i), "disk"),
                       json_object_get(names, key)))
            return json_incref(json_array_get(disks, i));
    if (found)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "disk '%s' does not exist", key);
    return NULL;
}

/* {guest, disk} of the disk that the parameter names; NULL: error is set. */
static json_t *address(const ProxmoxCall *call, const json_t *disk)
{
    return disk ? json_pack("{s:s,s:O}", "guest", call->guest, "disk",
                            json_object_get(disk, "disk"))
                : NULL;
}

static json_t *resize(const ProxmoxCall *call, GError **error)
{
    const char *text = wire_get_string(call->params, "size", "");
    g_autoptr(json_t) disk = find_disk(call, wire_get_string(call->params, "disk", ""), error);
    gint64 size;
    if (!disk)
        return NULL;
    if (*text == '+' && !wire_get_integer(disk, "size", 0))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "size",
                                    "the disk has no size to add to: give its new total size");
    if (!proxmox_size_parse(text + (*text == '+'), &size))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "size",
                                    "'%s' is no size like +10G", text);
    json_t *params = address(call, disk);
    json_object_set_new(
        params, "size",
        json_integer(size + (*text == '+' ? wire_get_integer(disk, "size", 0) : 0)));
    return proxmox_start(call, "guest.disk_resize", params, call->guest, error);
}

/* Proxmox keeps the old volume unless it is told to delete it. */
static json_t *move(const ProxmoxCall *call, GError **error)
{
    const char *key = call->kind == GUEST_KIND_CT ? "volume" : "disk";
    g_autoptr(json_t) disk = find_disk(call, wire_get_string(call->params, key, ""), error);
    json_t *params = address(call, disk);
    if (!params)
        return NULL;
    json_object_set(params, "storage", json_object_get(call->params, "storage"));
    if (json_object_get(call->params, "format"))
        json_object_set(params, "format", json_object_get(call->params, "format"));
    if (!wire_get_boolean(call->params, "delete", FALSE))
        json_object_set_new(params, "keep", json_true());
    return proxmox_start(call, "guest.disk_move", params, call->guest, error);
}

static gboolean delete_volume(const ProxmoxCall *call, const json_t *volume, GError **error)
{
    g_autoptr(json_t) deleted =
        proxmox_finish(call, "volume.delete",
                       json_pack("{s:O,s:O}", "volume", volume, "confirm", volume), error);
    return deleted != NULL;
}

static gboolean unlink_one(const ProxmoxCall *call, const char *key, gboolean destroy,
                           GError **error)
{
    g_autoptr(json_t) disk = find_disk(call, key, error);
    g_autoptr(json_t) done =
        disk ? proxmox_finish(call, "guest.disk_detach", address(call, disk), error) : NULL;
    const json_t *volume = json_object_get(done, "volume");
    /* What is in a drive is not the guest's own, nor is another number's volume. */
    if (!done || !destroy || !volume || strcmp(wire_get_string(disk, "kind", ""), "cd") == 0 ||
        json_is_false(json_object_get(disk, "owned")))
        return done != NULL;
    return delete_volume(call, volume, error);
}

static gboolean delete_unused(const ProxmoxCall *call, const char *key, GError **error)
{
    g_autoptr(json_t) config = proxmox_guest_config(call, FALSE, NULL, error);
    const json_t *volume = json_object_get(config, key);
    if (!volume)
        return config &&
               wire_fail(error, WIRE_ERROR_NOT_FOUND, "disk '%s' does not exist", key);
    return delete_volume(call, volume, error);
}

static json_t *unlink_all(const ProxmoxCall *call, GError **error)
{
    const json_t *keys = json_object_get(call->params, "idlist");
    gboolean destroy = wire_get_boolean(call->params, "force", FALSE);
    for (size_t i = 0; i < json_array_size(keys); i++) {
        const char *key = json_string_value(json_array_get(keys, i));
        if (g_str_has_prefix(key, "unused") ? !delete_unused(call, key, error)
                                            : !unlink_one(call, key, destroy, error))
            return NULL;
    }
    return NULL;
}

/* A size without a unit is KiB here. The answer is the volume. */
static json_t *allocate(const ProxmoxCall *call, GError **error)
{
    const char *text = wire_get_string(call->params, "size", "");
    g_autofree char *with_unit = g_strconcat(text, strpbrk(text, "KMGT") ? "" : "K", NULL);
    g_auto(GStrv) name = g_strsplit(wire_get_string(call->params, "filename", "-"), ".", 2);
    gint64 size = 0;
    (void)proxmox_size_parse(with_unit, &size); /* the method refuses 0 */
    json_t *params = json_pack("{s:s,s:I,s:s*}", "name", name[0], "size", (json_int_t)size,
                               "format", wire_get_string(call->params, "format", name[1]));
    proxmox_pass(params, "storage", call, "storage");
    g_autoptr(json_t) made = proxmox_finish(call, "volume.create", params, error);
    g_autofree char *volume = proxmox_volume_id(wire_get_string(made, "volume", ""), TRUE);
    return *volume ? wire_string(volume) : NULL;
}

static const ProxmoxParameter allocate_parameters[] = {
    {"filename", PROXMOX_STRING, TRUE, .min = 1, .max = 128},
    {"vmid", PROXMOX_INTEGER, TRUE, .min = GUEST_NUMBER_MIN, .max = GUEST_NUMBER_MAX},
    {"size", PROXMOX_STRING, TRUE, .min = 1, .max = 32},
    {"format", PROXMOX_STRING, .choices = "qcow2|raw"},
    PROXMOX_END};
static const ProxmoxParameter resize_parameters[] = {
    {"disk", PROXMOX_STRING, TRUE, .min = 1, .max = 32},
    {"size", PROXMOX_STRING, TRUE, .min = 1, .max = 32},
    {"digest", PROXMOX_STRING},
    PROXMOX_END};
#define MOVE(key)                                                                              \
    {(key), PROXMOX_STRING, TRUE, .min = 1, .max = 32},                                        \
        {"storage", PROXMOX_STRING, TRUE, .min = 1, .max = 64},                                \
    {                                                                                          \
        "delete", PROXMOX_BOOLEAN                                                              \
    }
static const ProxmoxParameter move_disk_parameters[] = {
    MOVE("disk"), {"format", PROXMOX_STRING, .choices = "qcow2|raw"}, PROXMOX_END};
static const ProxmoxParameter move_volume_parameters[] = {MOVE("volume"), PROXMOX_END};
static const ProxmoxParameter unlink_parameters[] = {
    {"idlist", PROXMOX_LIST, TRUE}, {"force", PROXMOX_BOOLEAN}, PROXMOX_END};

const ProxmoxRow proxmox_rows_disk[] = {
    {"PUT", "/nodes/{node}/{kind}/{vmid}/resize", resize_parameters, .answer = resize,
     .help = "makes a disk larger"},
    {"POST", "/nodes/{node}/{qemu}/{vmid}/move_disk", move_disk_parameters, .answer = move,
     .help = "moves a disk to another storage"},
    {"POST", "/nodes/{node}/{lxc}/{vmid}/move_volume", move_volume_parameters, .answer = move,
     .help = "moves a container's volume to another storage"},
    {"PUT", "/nodes/{node}/{qemu}/{vmid}/unlink", unlink_parameters, .answer = unlink_all,
     .help = "takes disks from a VM, and with force=1 deletes them"},
    {"POST", "/nodes/{node}/storage/{storage}/content", allocate_parameters, .answer = allocate,
     .help = "makes an empty volume"},
    {.verb = NULL},
};
