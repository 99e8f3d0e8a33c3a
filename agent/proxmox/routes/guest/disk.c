/* Disks of guests: resize, move_disk, move_volume. */
#include "agent/proxmox/routes/route.h"
#include "backend/base/error_reason.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/values/volume_name.h"

#include <string.h>

/* Returns the disk with that key, borrowed from guest. */
static const GuestDiskSpec *find_disk(const ProxmoxCall *call, const char *key,
                                      ProxmoxGuest *guest, GError **error)
{
    if (!proxmox_guest_read(call, guest, error))
        return NULL;

    const GuestDiskSpec *disk = proxmox_disk_find(guest->spec, key);
    if (!disk)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "disk '%s' does not exist", key);
    return disk;
}

/* Parses the options of a Proxmox configuration key of the guest, such as rootfs, into a new
 * object; empty if the key is absent. */
static json_t *parse_options_of_config_key(const ProxmoxGuest *guest, const char *key)
{
    return proxmox_property_parse(wire_get_string(guest->config, key, ""), "file", NULL);
}

/* Stores disk options that have no effect in Gantry but are returned when the configuration key
 * is read. The returned UPID has the task type of the method `as`. */
static json_t *save_ignored_disk_options(const ProxmoxCall *call, ProxmoxGuest *guest,
                                         const char *key, const json_t *options, const char *as,
                                         GError **error)
{
    g_autofree char *text = proxmox_property_print(options, "file");
    g_autoptr(json_t) keys = json_pack("{s:s}", key, text);
    if (!proxmox_config_apply_to_spec(guest->spec, keys, NULL, error))
        return NULL;
    g_autoptr(json_t) started =
        proxmox_guest_submit_config_change(call, guest, NULL, NULL, error);
    return proxmox_result_to_upid(call, as, call->guest, started);
}

/* The size is "20G", or "+10G" to grow by that much. A container's volume on directory storage
 * has no limit, only a recorded size. */
static json_t *resize_disk(const ProxmoxCall *call, GError **error)
{
    const char *text = call->args.size, *key = call->args.disk;
    g_auto(ProxmoxGuest) guest = {0};
    const GuestDiskSpec *disk = find_disk(call, key, &guest, error);
    if (!disk)
        return NULL;

    g_autoptr(json_t) options = parse_options_of_config_key(&guest, key);
    gint64 size, now = disk->size;
    if (!now && disk->path)
        (void)proxmox_size_parse(wire_get_string(options, "size", ""), &now);
    if (*text == '+' && !now)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "size",
                                    "the disk has no size to add to: give its new total size");
    if (!proxmox_size_parse(text, &size))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "size",
                                    "'%s' is not a size like +10G", text);
    size += *text == '+' ? now : 0;

    if (now && size == now)
        return proxmox_start_task_sequence(call, NULL, "guest.disk_resize", error);
    if (now && !disk->size && size < now)
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "size",
            "the size of disk %s is already %s, and can't be made smaller", key,
            wire_get_string(options, "size", ""));
    if (now && !disk->size) {
        wire_set_string_printf(options, "size", "%" G_GINT64_FORMAT, size);
        return save_ignored_disk_options(call, &guest, key, options, "guest.disk_resize",
                                         error);
    }

    /* Send "+SIZE" as a relative size, since an earlier resize may finish before this task
     * runs. That needs at least 1 MiB. */
    const bool grow = *text == '+' && size - now >= 1 << 20;
    const GuestDiskResizeParams params = {.guest = call->guest,
                                          .disk = disk->name,
                                          .size = grow ? size - now : size,
                                          .grow = grow};
    return proxmox_start_task(call, "guest.disk_resize", guest_disk_resize_params_json(&params),
                              call->guest, error);
}

/* Only rewrites the efidisk0 or tpmstate0 configuration key. No data moves: libvirt stores UEFI
 * variables and TPM state itself, whatever storage the key names. */
static json_t *move_efi_or_tpm_volume(const ProxmoxCall *call, const char *key, GError **error)
{
    g_auto(ProxmoxGuest) guest = {0};
    if (!proxmox_guest_read(call, &guest, error))
        return NULL;

    g_autoptr(json_t) options = parse_options_of_config_key(&guest, key);
    const char *name = strchr(wire_get_string(options, "file", ""), ':');
    if (!name)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "disk '%s' does not exist", key);

    wire_set_string_printf(options, "file", "%s%s", call->args.storage, name);
    proxmox_copy_param(options, "format", call, "format");
    return save_ignored_disk_options(call, &guest, key, options, "guest.disk_move", error);
}

/* Proxmox keeps the old volume unless it is told to delete it. */
static json_t *move_disk(const ProxmoxCall *call, GError **error)
{
    const char *key = call->args.disk;
    if (proxmox_word_is_one_of(key, "efidisk0|tpmstate0"))
        return move_efi_or_tpm_volume(call, key, error);

    g_auto(ProxmoxGuest) guest = {0};
    const GuestDiskSpec *disk =
        find_disk(call, call->kind == GUEST_KIND_CT ? call->args.volume : key, &guest, error);
    if (!disk)
        return NULL;

    const GuestDiskMoveParams params = {.guest = call->guest,
                                        .disk = disk->name,
                                        .storage = call->args.storage,
                                        .format = call->args.format,
                                        .keep = !call->args.delete};
    return proxmox_start_task(call, "guest.disk_move", guest_disk_move_params_json(&params),
                              call->guest, error);
}

/* A size without a unit is in KiB here. Returns the volume id. */
static json_t *allocate_volume(const ProxmoxCall *call, GError **error)
{
    const char *text = call->args.size;
    g_autofree char *with_unit = g_strconcat(text, strpbrk(text, "KMGT") ? "" : "K", NULL);
    g_auto(GStrv) name = g_strsplit(call->args.filename, ".", 2);
    gint64 size = 0, vmid = call->args.vmid;
    int named = volume_name_owner_vmid(name[0], NULL);
    (void)proxmox_size_parse(with_unit, &size); /* on error size is 0, which is refused later */

    json_t *params = json_pack("{s:s,s:I,s:s*}", "name", name[0], "size", (json_int_t)size,
                               "format", WIRE_OR(call->args, format, name[1]));
    proxmox_copy_param(params, "storage", call, "storage");
    /* Put the volume in the VMID's folder, unless its name contains another guest's number,
     * which then determines the owner. */
    if (!named || named == vmid)
        proxmox_copy_param(params, "folder", call, "vmid");

    g_autoptr(json_t) made = proxmox_rpc_and_wait(call, "volume.create", params, error);
    if (!made)
        return NULL;

    g_autofree char *volume =
        proxmox_volume_translate_id(wire_get_string(made, "volume", ""), TRUE);
    return *volume ? wire_json_string_new(volume) : NULL;
}

static const ProxmoxParameter allocate_parameters[] = {
    {"filename", PROXMOX_STRING, TRUE, .min = 1, .max = 128},
    PROXMOX_VMID("vmid", TRUE),
    {"size", PROXMOX_STRING, TRUE, .min = 1, .max = 32},
    {"format", PROXMOX_STRING, .choices = "qcow2|raw"},
    PROXMOX_END};
static const ProxmoxParameter resize_parameters[] = {
    {"disk", PROXMOX_STRING, TRUE, .min = 1, .max = 32},
    {"size", PROXMOX_STRING, TRUE, .min = 1, .max = 32},
    {"digest", PROXMOX_STRING},
    {"skiplock", PROXMOX_BOOLEAN, .ignored = TRUE},
    PROXMOX_END};
#define MOVE(key)                                                                              \
    {(key), PROXMOX_STRING, TRUE, .min = 1, .max = 32},                                        \
        {"storage", PROXMOX_STRING, TRUE, .min = 1, .max = 64}, {"digest", PROXMOX_STRING},    \
        {"bwlimit", PROXMOX_INTEGER, .ignored = TRUE},                                         \
        {"target-vmid", PROXMOX_STRING, .refused = TRUE},                                      \
        {"target-" key, PROXMOX_STRING, .refused = TRUE},                                      \
        {"target-digest", PROXMOX_STRING, .refused = TRUE},                                    \
        PROXMOX_ONE("delete", PROXMOX_BOOLEAN)
static const ProxmoxParameter move_disk_parameters[] = {
    MOVE("disk"), {"format", PROXMOX_STRING, .choices = "qcow2|raw"}, PROXMOX_END};
static const ProxmoxParameter move_volume_parameters[] = {MOVE("volume"), PROXMOX_END};

const ProxmoxRoute proxmox_rows_disk[] = {
    {"PUT", GUEST_PATH "/resize", resize_parameters, .answer = resize_disk,
     .help = "makes a disk larger"},
    {"POST", VM_PATH "/move_disk", move_disk_parameters, .answer = move_disk,
     .help = "moves a disk to another storage"},
    {"POST", CT_PATH "/move_volume", move_volume_parameters, .answer = move_disk,
     .help = "moves a container's volume to another storage"},
    {"POST", "/nodes/{node}/storage/{storage}/content", allocate_parameters,
     .answer = allocate_volume, .help = "makes an empty volume"},
    {.verb = NULL},
};
