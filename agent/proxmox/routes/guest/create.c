/* A guest's configuration: POST /nodes/{node}/{kind}, and GET, PUT and POST of config.
 *
 * A call's keys are parsed into a spec (backend/formats/pveconf/config.h), which the node
 * applies in one task. */
#include "agent/proxmox/routes/route.h"
#include "backend/base/error_reason.h"
#include "backend/formats/pveconf/schema.h"
#include "backend/guest/spec/cloud_init.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/values/volume_name.h"

#include <stdio.h>
#include <string.h>

/* ---- reading ---- */

/* libvirt stores the UEFI variables and the TPM's state, but clients expect a volume of the VM.
 * So a request for a new volume, or a clone's inherited one, gets a placeholder name that no
 * disk has. */
static void name_efi_or_tpm_volume(const ProxmoxCall *call, json_t *config, const char *key,
                                   int number)
{
    g_autoptr(json_t) options =
        proxmox_property_parse(wire_get_string(config, key, ""), "file", NULL);
    const char *file = wire_get_string(options, "file", "");
    int owner = volume_name_owner_vmid(file, NULL);
    double gib;
    if (!strchr(file, ':'))
        return;

    if (proxmox_parse_new_volume_size(file, &gib) || proxmox_volume_is_efi_or_tpm(file) ||
        (owner && owner != call->number)) {
        g_autofree char *storage = g_strndup(file, strcspn(file, ":"));
        g_autoptr(json_t) all =
            proxmox_rpc_get_result_field(call, "storage.list", NULL, "storages", NULL);
        const StorageItem found = storage_item(wire_array_find(all, "id", storage));
        const char *kind = WIRE_OR(found, type, "");
        json_object_set_new(
            options, "file",
            proxmox_word_is_one_of(kind, "lvm|lvmthin|zfs|rbd")
                ? json_sprintf("%s:vm-%d-disk-%d", storage, call->number, number)
                : json_sprintf("%s:%d/vm-%d-disk-%d.%s", storage, call->number, call->number,
                               number, wire_get_string(options, "format", "raw")));
    }

    g_autofree char *text = proxmox_property_print(options, "file");
    wire_set_string(config, key, text);
}

/* Mimics Proxmox's formatting, which Terraform's providers rely on: a container's description
 * ends with a newline, a VM's is trimmed, and every efidisk0 has a storage and an option. */
static void apply_proxmox_quirks(const ProxmoxCall *call, const GuestSpec *spec, json_t *config)
{
    name_efi_or_tpm_volume(call, config, "efidisk0", PROXMOX_STATE_DISK);
    name_efi_or_tpm_volume(call, config, "tpmstate0", PROXMOX_STATE_DISK + 1);

    g_autofree char *trimmed = g_strdup(wire_get_string(config, "description", NULL));
    if (trimmed && spec->kind == GUEST_KIND_VM)
        wire_set_nonempty_string(config, "description", g_strchomp(trimmed));
    const char *notes = wire_get_string(config, "description", "\n"),
               *efi = wire_get_string(config, "efidisk0", NULL);
    if (spec->kind == GUEST_KIND_CT && !g_str_has_suffix(notes, "\n"))
        wire_set_string_printf(config, "description", "%s\n", notes);

    if (!efi)
        return;
    const char *option = strchr(efi, ',') ? "" : ",pre-enrolled-keys=0";
    json_object_set_new(config, "efidisk0",
                        *efi == '/'
                            ? json_sprintf("libvirt:%s%s", strrchr(efi, '/') + 1, option)
                            : json_sprintf("%s%s", efi, option));
}

/* Adds a size option if the key has none: scripts identify a guest's volumes as the lines that
 * have a size. */
static void add_size_option(json_t *config, const char *key, const char *size)
{
    const char *text = wire_get_string(config, key, NULL);
    g_autoptr(json_t) options = text ? proxmox_property_parse(text, "file", NULL) : NULL;
    if (!options || json_object_get(options, "size"))
        return;

    json_object_set_new(options, "size", json_string(size));
    g_autofree char *sized = proxmox_property_print(options, "file");
    wire_set_string(config, key, sized);
}

/* The result has a digest: 40 hex digits that change when any other key does. */
static json_t *spec_to_config(const ProxmoxCall *call, const GuestSpec *spec,
                              const json_t *unused)
{
    json_t *config = proxmox_config_from_spec(spec);
    apply_proxmox_quirks(call, spec, config);

    /* The sizes of efidisk0 and tpmstate0 in a vzdump archive. */
    add_size_option(config, "efidisk0", "528K");
    add_size_option(config, "tpmstate0", "4M");
    JSON_MEMBERS (key, volume, unused) {
        g_autofree char *id = proxmox_volume_translate_id(json_string_value(volume), TRUE);
        wire_set_string(config, key, id);
    }

    g_autofree char *text = json_dumps(config, JSON_COMPACT | JSON_SORT_KEYS);
    g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA1, text, -1);
    json_object_set_new(config, "digest", json_string(digest));
    return config;
}

void proxmox_guest_clear(ProxmoxGuest *guest)
{
    guest_spec_free(guest->spec);
    json_decref(guest->config);
    json_decref(guest->current);
}

static json_t *read_unused_volumes(const ProxmoxCall *call, GError **error)
{
    g_autoptr(GError) failure = NULL;
    json_t *unused = proxmox_rpc_get_result_field(
        call, "guest.unused", json_pack("{s:s}", "guest", call->guest), "unused", &failure);
    if (failure)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE,
                              "cannot list the unused disks of %s: %s", call->guest,
                              failure->message);
    return unused;
}

/* Also succeeds without the unusedN keys, and then sets unused_error (may be NULL). */
static gboolean read_guest(const ProxmoxCall *call, ProxmoxGuest *guest, GError **unused_error,
                           GError **error)
{
    g_autoptr(json_t) found = proxmox_call_gantryd_for_guest(call, "guest.spec", error);
    if (!found)
        return FALSE;

    const SpecReply reply = spec_reply(found);
    /* Fail for a guest on another node: this error tells clients that it has migrated. */
    if (!reply.digest)
        return wire_fail_reason(error, WIRE_REASON_NO_SUCH_GUEST, WIRE_ERROR_NOT_FOUND, "guest",
                                "guest %s is on another node", call->guest);
    guest->spec = guest_spec_from_json(call->kind, reply.spec, error);
    if (!guest->spec)
        return FALSE;

    g_autoptr(json_t) unused = read_unused_volumes(call, unused_error);
    g_autoptr(GuestSpec) running = guest_spec_from_json(call->kind, reply.running, NULL);
    if (running)
        guest_spec_set_proxmox_keys(running, guest->spec->remembered);
    guest->digest = guest_spec_strdup(guest->spec, reply.digest);
    guest->config = spec_to_config(call, guest->spec, unused);
    guest->current = running ? spec_to_config(call, running, unused) : json_copy(guest->config);

    if (call->args.digest &&
        !g_str_equal(call->args.digest, wire_get_string(guest->config, "digest", "")))
        return wire_fail(
            error, WIRE_ERROR_FAILED,
            "detected modified configuration - file changed by other user? Try again.");
    return TRUE;
}

gboolean proxmox_guest_read(const ProxmoxCall *call, ProxmoxGuest *guest, GError **error)
{
    return read_guest(call, guest, NULL, error);
}

static gboolean read_guest_to_show(const ProxmoxCall *call, ProxmoxGuest *guest, GError **error)
{
    g_autoptr(GError) unused_error = NULL;
    if (!read_guest(call, guest, &unused_error, error))
        return FALSE;

    if (unused_error)
        proxmox_warn(call, "unusedN is left out: %s", unused_error->message);
    return TRUE;
}

static gboolean check_guest_not_protected(const ProxmoxCall *call, const ProxmoxGuest *guest,
                                          const char *action, GError **error)
{
    return !wire_get_integer(guest->config, "protection", 0) ||
           wire_fail(error, WIRE_ERROR_FAILED, "can't %s %s %d - protection mode enabled",
                     action, call->kind == GUEST_KIND_CT ? "CT" : "VM", call->number);
}

gboolean proxmox_guest_check_unprotected(const ProxmoxCall *call, const char *action,
                                         GError **error)
{
    g_auto(ProxmoxGuest) guest = {0};
    if (!proxmox_guest_read(call, &guest, error))
        return FALSE;

    return check_guest_not_protected(call, &guest, action, error);
}

static json_t *read_snapshot_config(const ProxmoxCall *call, const char *snapshot,
                                    GError **error)
{
    g_autoptr(json_t) found = proxmox_call_gantryd(
        call, "guest.spec", json_pack("{s:s,s:s}", "guest", call->guest, "snapshot", snapshot),
        error);
    if (!found)
        return NULL;

    g_autoptr(GuestSpec) spec = guest_spec_from_json(call->kind, spec_reply(found).spec, error);
    return spec ? spec_to_config(call, spec, NULL) : NULL;
}

static json_t *show_config(const ProxmoxCall *call, GError **error)
{
    g_auto(ProxmoxGuest) guest = {0};
    if (*call->args.snapshot)
        return read_snapshot_config(call, call->args.snapshot, error);
    if (!read_guest_to_show(call, &guest, error))
        return NULL;
    return json_incref(call->args.current ? guest.current : guest.config);
}

/* Returns one entry per key: the current value, and the pending one if it differs. */
static json_t *show_pending_config(const ProxmoxCall *call, GError **error)
{
    gboolean cloud_init = g_str_has_suffix(call->row->path, "cloudinit");
    g_auto(ProxmoxGuest) guest = {0};
    if (!read_guest_to_show(call, &guest, error))
        return NULL;

    g_autoptr(json_t) all = json_copy(guest.config);
    json_t *entries = json_array();
    (void)json_object_update(all, guest.current);
    (void)json_object_del(all, "digest");

    JSON_MEMBERS (key, now, all) {
        json_t *next = json_object_get(guest.config, key);
        now = json_object_get(guest.current, key);
        if (!cloud_init ||
            g_regex_match_simple("^(ci|ipconfig|sshkeys|nameserver|searchdomain)", key, 0, 0))
            json_array_append_new(entries,
                                  json_pack("{s:s,s:O*,s:O*,s:o*}", "key", key, "value", now,
                                            "pending", json_equal(now, next) ? NULL : next,
                                            "delete", next ? NULL : json_integer(1)));
    }
    return entries;
}

/* Regenerates the cloud-init seed, but only if it uses a snippet: every other change rewrites
 * the seed anyway. */
static json_t *regenerate_cloudinit(const ProxmoxCall *call, GError **error)
{
    g_auto(ProxmoxGuest) guest = {0};
    if (!proxmox_guest_read(call, &guest, error))
        return NULL;
    const GuestDiskSpec *seed = guest_spec_find_cloud_init_disk(guest.spec);
    if (!seed || !seed->volume || !json_object_get(guest.config, "cicustom"))
        return NULL;

    g_autofree char *storage = g_strndup(seed->volume, strcspn(seed->volume, ":"));
    const GuestConfigureParams params = {.guest = call->guest, .seed = storage};
    json_decref(proxmox_rpc_and_wait(call, "guest.configure",
                                     guest_configure_params_json(&params), error));
    return NULL;
}

/* As in Proxmox, dumps the data generated from the keys, even if a snippet replaces it. */
static json_t *dump_cloudinit(const ProxmoxCall *call, GError **error)
{
    const char *type = call->args.type;
    g_auto(ProxmoxGuest) guest = {0};
    if (!proxmox_guest_read(call, &guest, error))
        return NULL;

    const GuestSpec named = guest_spec_copy_with_pending_name(guest.spec);
    g_autoptr(json_t) files =
        cloud_init_render_with_snippets(&named, named.uuid ? named.uuid : "", NULL);
    g_autofree char *name =
        g_strconcat(type, strcmp(type, "network") == 0 ? "-config" : "-data", NULL);
    return json_string(wire_get_string(files, name, ""));
}

/* ---- converting a call to a spec ---- */

/* Returns the call's parameters that are configuration keys, as a new object. */
static json_t *requested_config_keys(const ProxmoxCall *call)
{
    json_t *keys = json_object();
    JSON_MEMBERS (name, value, call->params) {
        const ProxmoxParameter *parameter = proxmox_parameter_find(call->row->parameters, name);
        if (parameter && parameter->type == PROXMOX_KEY)
            json_object_set(keys, name, value);
    }

    const char *medium = call->args.cdrom;
    if (medium)
        wire_set_string_printf(keys, "ide2", "%s%s", medium,
                               strstr(medium, "media=") ? "" : ",media=cdrom");
    return keys;
}

static void map_error_field_to_key(const ProxmoxCall *call, GError **error)
{
    if (!*error || !wire_error_get_field_name(*error))
        return;
    g_autoptr(GError) failure = g_steal_pointer(error);
    g_autofree char *key =
        proxmox_key_for_error_field(call->kind, wire_error_get_field_name(failure));
    wire_error_set_with_reason(error, wire_error_reason(failure), wire_error_code(failure), key,
                               "%s", failure->message);
}

/* The password is sent outside the spec, so that the node keeps it out of its records. */
static const char *extract_password(GuestSpec *spec)
{
    const char *password = spec->password;
    if (!password || strcmp(password, GUEST_PASSWORD_HIDDEN) == 0)
        return NULL;
    GUEST_UNSET(spec, password);
    return password;
}

/* ---- changing ---- */

/* Adds to `keys` the configuration keys that the API request deletes or reverts. Adds to
 * `volumes` those to destroy: the volumes of unusedN, and with force the guest's own disks. */
static gboolean collect_deleted_and_reverted_keys(const ProxmoxCall *call,
                                                  const ProxmoxGuest *guest, json_t *keys,
                                                  json_t *volumes, GError **error)
{
    const WireStrings deleted = WIRE_OR(call->args, idlist, call->args.deletions);
    STRINGS_EACH (key, call->args.revert) {
        const json_t *now = json_object_get(guest->current, key);
        g_autoptr(json_t) list = json_is_array(now) ? json_pack("{s:O}", key, now) : NULL;
        g_autofree char *lines =
            list ? proxmox_config_keys_to_text(list) : proxmox_env_to_lines(now);
        json_object_set_new(keys, key,
                            list || g_str_equal(key, "env") ? wire_json_string_new(lines)
                            : json_is_integer(now)
                                ? json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(now))
                                : json_string(wire_get_string(guest->current, key, "")));
    }

    STRINGS_EACH (key, deleted) {
        key = strcmp(key, "cdrom") == 0 ? "ide2" : key;
        const GuestDiskSpec *disk = proxmox_disk_find(guest->spec, key);
        gboolean has_data = disk && !disk->cdrom && !disk->seed;
        const char *unused =
            g_str_has_prefix(key, "unused") ? wire_get_string(guest->config, key, NULL) : NULL;

        if (json_object_get(keys, key))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "delete",
                                   "%s cannot be both set and deleted", key);
        if ((unused || has_data) &&
            !check_guest_not_protected(call, guest, "remove a disk of", error))
            return FALSE;
        if (!unused && !disk && call->args.given.idlist)
            return wire_fail(error, WIRE_ERROR_NOT_FOUND, "disk '%s' does not exist", key);

        if (unused)
            wire_array_add(volumes, unused);
        else if (has_data && disk->volume && call->args.force &&
                 volume_name_owner_vmid(disk->volume, NULL) == call->number)
            wire_array_add(volumes, disk->volume);
        json_object_set_new(keys, key, json_null());
    }
    return TRUE;
}

/* Deleting volumes is irreversible, so call this only after the guest change has succeeded. */
static void delete_volumes(const ProxmoxCall *call, const json_t *volumes, GError **error)
{
    STRINGS_EACH (volume, wire_strings_from_json(volumes)) {
        if (*error)
            return;

        g_autofree char *id = proxmox_volume_resolve_id(call, volume, error);
        if (id)
            json_decref(proxmox_rpc_and_wait(
                call, "volume.delete", json_pack("{s:s,s:s}", "volume", id, "confirm", id),
                error));
    }
}

static gboolean is_guest_active(const ProxmoxCall *call)
{
    g_autoptr(json_t) guest = proxmox_call_gantryd_for_guest(call, "guest.show", NULL);
    return proxmox_word_is_one_of(detail_reply(guest_show_result(guest).detail).state,
                                  "running|paused|starting|stopping");
}

static gboolean is_name_taken(const ProxmoxCall *call, const char *name)
{
    g_autoptr(json_t) guests = proxmox_rpc_get_result_field(
        call, "guest.list", json_pack("{s:[s,s]}", "fields", "name", "type"), "guests", NULL);
    WIRE_EACH (guest_item, other, guests)
        if (g_str_equal(WIRE_OR(other, name, ""), name) &&
            g_str_equal(WIRE_OR(other, type, ""), guest_kind_name(call->kind)))
            return TRUE;
    return FALSE;
}

char *proxmox_guest_unique_name(const ProxmoxCall *call, const char *name, int number)
{
    /* A guest name has at most 63 characters, of which the VMID suffix takes up to 9. */
    return is_name_taken(call, name) ? g_strdup_printf("%.53s-%d", name, number)
                                     : g_strdup(name);
}

/* Defers the rename if the guest is running or the new name is taken: the guest keeps the name
 * `now` until proxmox_guest_apply_pending_name(). An invalid name is refused here. */
static gboolean defer_guest_rename_if_blocked(const ProxmoxCall *call, GuestSpec *spec,
                                              const char *now, GError **error)
{
    const char *key = call->kind == GUEST_KIND_CT ? "hostname" : "name", *next = spec->name;
    if (g_strcmp0(now, next) == 0 || !(is_guest_active(call) || is_name_taken(call, next)))
        return TRUE;
    if (!g_regex_match_simple("^(?=.*[A-Z])[A-Z0-9]([A-Z0-9.-]{0,61}[A-Z0-9])?$", next,
                              G_REGEX_CASELESS | G_REGEX_DOLLAR_ENDONLY, 0))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, key,
                               "'%s' can't be a guest's name: give up to 63 letters, digits, "
                               "'-' and '.', with a letter among them",
                               next);

    spec->name = now;
    guest_spec_set_pending_name(spec, next);
    return TRUE;
}

json_t *proxmox_guest_submit_config_change(const ProxmoxCall *call, const ProxmoxGuest *guest,
                                           const char *password, const json_t *live,
                                           GError **error)
{
    g_autoptr(json_t) spec = guest_spec_to_json(guest->spec);
    const GuestChangeParams params = {.guest = call->guest,
                                      .spec = spec,
                                      .digest = guest->digest,
                                      .password = password,
                                      .live = wire_strings_from_json(live)};
    return proxmox_call_gantryd(call, "guest.change", guest_change_params_json(&params), error);
}

/* Only admins create or rename guests. */
static gboolean caller_is_admin(const ProxmoxCall *call)
{
    return g_str_equal(call->greeting.role, "admin");
}

void proxmox_guest_apply_pending_name(const ProxmoxCall *call)
{
    g_auto(ProxmoxGuest) guest = {0};
    if (!caller_is_admin(call) || !proxmox_guest_read(call, &guest, NULL))
        return;

    const char *next = guest_spec_pending_new_name(guest.spec);
    if (!next || is_name_taken(call, next))
        return;

    guest_spec_set_pending_name(guest.spec, NULL);
    guest.spec->name = next;
    g_autoptr(json_t) started =
        proxmox_guest_submit_config_change(call, &guest, NULL, NULL, NULL);
    json_decref(proxmox_await_task(call, started, NULL));
}

/* Returns the device kinds in the VM's `hotplug` key as a new array, for guest.change's `live`.
 * Clients do not reboot for these, so as in Proxmox the call fails if a device cannot be
 * plugged or unplugged. */
static json_t *list_hotpluggable_device_kinds(const json_t *config)
{
    const char *enabled = wire_get_string(config, "hotplug", "1");
    json_t *live = json_array();
    SPLIT_EACH (kind, "network,disk", ",")
        if (g_str_equal(enabled, "1") || strstr(enabled, kind))
            json_array_append_new(live, json_string(kind));
    return live;
}

/* Clients match Proxmox's wording if a new disk's storage is missing. */
static void explain_missing_storage(const ProxmoxCall *call, const GuestSpec *spec,
                                    GError **error)
{
    g_autoptr(json_t) all =
        *error ? proxmox_rpc_get_result_field(call, "storage.list", NULL, "storages", NULL)
               : NULL;
    const GuestDiskSpec *disk = all ? spec->disks : NULL;
    while (disk && (!disk->storage || wire_array_find(all, "id", disk->storage)))
        disk = disk->next;
    if (disk)
        g_prefix_error(error, "storage '%s' does not exist: ", disk->storage);
}

static gboolean deletes_unused_disk(const ProxmoxCall *call)
{
    const WireStrings deleted = WIRE_OR(call->args, idlist, call->args.deletions);
    STRINGS_EACH (key, deleted)
        if (g_str_has_prefix(key, "unused"))
            return TRUE;
    return FALSE;
}

/* PUT returns when the change is done; POST returns the task. */
static gboolean changes_mount_point(json_t *keys)
{
    JSON_MEMBERS (key, value, keys)
        if (g_str_has_prefix(key, "mp"))
            return TRUE;
    return FALSE;
}

static json_t *change_config(const ProxmoxCall *call, GError **error)
{
    gboolean waits = strcmp(call->row->verb, "PUT") == 0;
    g_auto(ProxmoxGuest) guest = {0};
    g_autoptr(json_t) keys = requested_config_keys(call), volumes = json_array();
    g_autoptr(GError) unused_error = NULL;
    if (!read_guest(call, &guest, &unused_error, error))
        return NULL;
    if (unused_error && deletes_unused_disk(call))
        return wire_pass_null(error, &unused_error);
    if (!collect_deleted_and_reverted_keys(call, &guest, keys, volumes, error))
        return NULL;

    /* Drop unchanged keys: clients send back what they have read, including unusedN, which is
     * not in the spec. */
    JSON_MEMBERS (key, value, guest.config)
        if (json_equal(value, json_object_get(keys, key)))
            (void)json_object_del(keys, key);

    const char *name = guest.spec->name;
    if (!proxmox_config_apply_to_spec(guest.spec, keys, NULL, error) ||
        !defer_guest_rename_if_blocked(call, guest.spec, name, error))
        return NULL;

    const char *password = extract_password(guest.spec);
    g_autoptr(json_t) live =
        call->kind == GUEST_KIND_VM ? list_hotpluggable_device_kinds(guest.config) : NULL;
    g_autoptr(json_t) started =
        proxmox_guest_submit_config_change(call, &guest, password, live, error);
    map_error_field_to_key(call, error);

    g_autoptr(json_t) result = NULL;
    if (started && (waits || json_array_size(volumes) > 0))
        result = proxmox_await_task(call, started, error);

    /* The caller gets no task, whose log would say what a new mount hides or brings along. */
    if (waits && changes_mount_point(keys))
        JSON_EACH (warning, json_object_get(result, "warnings"))
            proxmox_warn(call, "%s", json_string_value(warning));

    explain_missing_storage(call, guest.spec, error);
    delete_volumes(call, volumes, error);
    return waits || *error ? NULL
                           : proxmox_result_to_upid(call, "guest.change", call->guest, started);
}

/* ---- creating ---- */

/* Windows needs a VM generation ID to detect a rollback. */
static gboolean gets_generation_id(const json_t *keys)
{
    return *wire_get_string(keys, "ostype", "") == 'w';
}

static json_t *create_guest(const ProxmoxCall *call, json_t *keys, GError **error)
{
    gboolean container = call->kind == GUEST_KIND_CT;
    g_autoptr(GuestSpec) spec = guest_spec_new(call->kind);

    if (container)
        (void)json_object_update_missing_new(
            keys, json_pack("{s:o,s:s,s:s}", "hostname", json_sprintf("CT%d", call->number),
                            "rootfs", "4", "unprivileged", "1"));
    if (!container && gets_generation_id(keys))
        (void)json_object_update_missing_new(keys, json_pack("{s:s}", "vmgenid", "1"));
    if (!proxmox_config_apply_to_spec(spec, keys, NULL, error))
        return NULL;

    if (!spec->name)
        spec->name = guest_spec_own_pointer(spec, g_strdup_printf("VM%d", call->number));
    const char *wanted = spec->name;
    spec->name =
        guest_spec_own_pointer(spec, proxmox_guest_unique_name(call, wanted, call->number));
    if (!g_str_equal(spec->name, wanted))
        guest_spec_set_pending_name(spec, wanted);
    if (!container && !spec->uuid) /* choose the UUID now, since it salts the password hash */
        spec->uuid = guest_spec_own_pointer(spec, g_uuid_string_random());
    spec->pool = call->args.pool;

    GuestDiskSpec *root = container ? proxmox_disk_find(spec, "rootfs") : NULL;
    if (root && root->volume)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "rootfs",
                                    "a template is unpacked into a new volume: give a storage "
                                    "and a size in GiB, such as local:8");
    if (root) {
        const ProxmoxKey lines = {.syntax = PROXMOX_SYNTAX_SSH_KEYS,
                                  .field.type = WIRE_MEMBER_STRINGS};
        root->image =
            guest_spec_own_pointer(spec, proxmox_translate_image_id(call->args.ostemplate));
        spec->sshkeys = wire_strings_from_json(guest_spec_own_json_ref(
            spec, proxmox_key_parse_value(&lines, call->args.ssh_public_keys)));
        spec->password = call->args.password;
    }

    const char *password = extract_password(spec);
    g_autoptr(json_t) json = guest_spec_to_json(spec);
    const GuestCreateParams params = {.type = guest_kind_name(call->kind),
                                      .name = spec->name,
                                      .number = call->number,
                                      .start = call->args.start,
                                      .storage = call->args.storage,
                                      .password = password,
                                      .spec = json};

    g_autoptr(json_t) steps = json_array();
    proxmox_steps_append_agent_call(steps, NULL, "guest.create",
                                    guest_create_params_json(&params));
    json_t *task = proxmox_start_task_sequence(call, steps, "guest.create", error);
    map_error_field_to_key(call, error);
    return task;
}

/* Returns whether the VM is running and has had no task since its creation, apart from
 * guest.disk_resize and task.sequence. FALSE for non-admins. */
gboolean proxmox_vm_is_new_and_running(const ProxmoxCall *call)
{
    g_autoptr(json_t) tasks =
        call->kind == GUEST_KIND_VM && caller_is_admin(call) && is_guest_active(call)
            ? proxmox_rpc_get_result_field(call, "task.list", NULL, "tasks", NULL)
            : NULL;
    WIRE_EACH (task_item, task, tasks) {
        const char *method = WIRE_OR(task, method, "");
        if (g_str_equal(WIRE_OR(task, object, ""), call->guest) &&
            !proxmox_word_is_one_of(method, "guest.disk_resize|task.sequence"))
            return g_str_equal(method, "guest.create");
    }
    return FALSE;
}

/* Returns STORAGE:backup/NAME for a file in a storage's dump/, or NULL. The caller frees it. */
static char *archive_volume_id(const ProxmoxCall *call, const char *path)
{
    g_autoptr(json_t) storages =
        proxmox_rpc_get_result_field(call, "storage.list", NULL, "storages", NULL);
    g_autofree char *name = g_path_get_basename(path),
                    *wanted = g_canonicalize_filename(path, "/");

    WIRE_EACH (storage_item, storage, storages) {
        g_autofree char *file =
            g_build_filename(WIRE_OR(storage, path, ""), "dump", name, NULL);
        if (g_str_equal(file, wanted))
            return g_strconcat(WIRE_OR(storage, id, ""), ":backup/", name, NULL);
    }
    return NULL;
}

/* A backup brings its own configuration. With force it replaces the guest that has the VMID. */
static json_t *restore_guest(const ProxmoxCall *call, json_t *keys, const char *archive,
                             GError **error)
{
    const char *name = call->kind == GUEST_KIND_CT ? "hostname" : "name";
    g_autofree char *volume = *archive == '/' ? archive_volume_id(call, archive) : NULL;
    g_auto(GStrv) halves = g_strsplit(volume ? volume : archive, ":backup/", 2);
    g_autoptr(GuestSpec) given = guest_spec_new(call->kind);
    JSON_MEMBERS (key, value, keys)
        if (strcmp(key, name) != 0 &&
            !proxmox_word_is_one_of(key, "tags|description|template|unprivileged"))
            return wire_fail_field_null(
                error, WIRE_ERROR_PARAMS, key,
                "a guest is restored as it was: change this setting afterwards");
    if (g_strv_length(halves) != 2)
        return wire_fail_field_null(
            error, WIRE_ERROR_PARAMS, "archive",
            "a backup must be STORAGE:backup/..., as the storage's content lists it, or the "
            "path of an archive in a storage's dump/");
    g_autoptr(json_t) existing =
        call->args.force ? proxmox_call_gantryd_for_guest(call, "guest.show", NULL) : NULL;
    if (!proxmox_config_apply_to_spec(given, keys, NULL, error) ||
        (existing && !proxmox_guest_check_unprotected(call, "restore", error)))
        return NULL;
    if (call->args.live_restore && given->is_template)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "live-restore",
                                    "a template cannot be started");

    /* The container gets the requested hostname even if that guest name is taken. */
    if (given->hostname && !existing)
        given->name = guest_spec_own_pointer(
            given, proxmox_guest_unique_name(call, given->name, call->number));
    json_t *params = json_pack("{s:s,s:s,s:b,s:s*}", "storage", halves[0], "backup", halves[1],
                               "same_macs", !call->args.unique, "name", given->name);
    json_object_set_new(params, existing ? "over" : "number",
                        existing ? json_string(call->guest) : json_integer(call->number));
    proxmox_copy_param(params, "to", call, "storage");
    if (call->args.live_restore)
        wire_set_boolean(params, "live", TRUE);
    wire_set_nonempty_string(params, "hostname", given->hostname);
    if (*wire_get_string(keys, "unprivileged", ""))
        wire_set_boolean(params, "unprivileged", given->unprivileged);
    g_autoptr(json_t) steps = json_array();
    g_autoptr(json_t) metadata = guest_set_params_json(
        &(GuestSetParams){.tags = given->tags, .notes = given->notes, .pool = call->args.pool});
    proxmox_steps_append_agent_call(steps, NULL, "backup.restore", params);
    g_autoptr(json_t) replaced =
        existing ? proxmox_call_gantryd_for_guest(call, "guest.fields", NULL) : NULL;
    wire_set_nonempty_string(json_array_get(steps, 0), "makes",
                             existing && !replaced ? NULL : call->guest);
    wire_set_nonempty_string(json_array_get(steps, 0), "digest",
                             guest_fields_result(replaced).digest);
    proxmox_steps_append_agent_call(steps, call->guest, "guest.set",
                                    json_object_size(metadata) > 0 ? json_incref(metadata)
                                                                   : NULL);
    proxmox_steps_append_agent_call(steps, call->guest, "guest.template",
                                    given->is_template ? json_object() : NULL);
    if (call->args.start && !call->args.live_restore)
        json_array_append_new(steps,
                              json_pack("{s:s,s:{s:s},s:b}", "method", "guest.start", "params",
                                        "guest", call->guest, "needs_success", TRUE));
    return proxmox_start_task_sequence(call, steps, "backup.restore", error);
}

static json_t *create_or_restore_guest(const ProxmoxCall *call, GError **error)
{
    const char *archive = call->args.restore ? call->args.ostemplate : call->args.archive;
    if (call->args.live_restore && !archive)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "live-restore",
                                    "only a backup can be restored live, not an imported disk");

    g_autoptr(json_t) keys = requested_config_keys(call);
    if (archive)
        return restore_guest(call, keys, archive, error);
    return create_guest(call, keys, error);
}

/* ---- API routes ---- */

/* Declares each guest configuration key of the schema as an API parameter. */
#define KEY(name, ...)   {name, PROXMOX_KEY},
#define GROUP(name, ...) {name, PROXMOX_KEY},
#define OPTION(...)
#define TEXT(name)          {name, PROXMOX_STRING},
#define SWITCH(name)        {name, PROXMOX_BOOLEAN},
#define IGNORED(name, type) {name, PROXMOX_##type, .ignored = TRUE},
#define REFUSED(name, type) {name, PROXMOX_##type, .refused = TRUE},
#define CREATION                                                                               \
    PROXMOX_VMID("vmid", TRUE),                                                                \
        TEXT("storage") TEXT("pool") SWITCH("start") SWITCH("force") SWITCH("unique")          \
            REFUSED("ha-managed", BOOLEAN) IGNORED("bwlimit", INTEGER)
#define CHANGE                                                                                 \
    {"delete", PROXMOX_LIST}, {"revert", PROXMOX_LIST},                                        \
        TEXT("digest") IGNORED("background_delay", STRING) IGNORED("skiplock", BOOLEAN)        \
            SWITCH("force")

/* clang-format off */
static const ProxmoxParameter vm_parameters[] = {
    CREATION TEXT("archive") TEXT("cdrom")
    IGNORED("import-working-storage", STRING) SWITCH("live-restore")
#include "backend/formats/pveconf/schema_vm.inc"
    PROXMOX_END};
static const ProxmoxParameter ct_parameters[] = {
    CREATION {"ostemplate", PROXMOX_STRING, TRUE, .min = 1},
    SWITCH("restore") TEXT("password") TEXT("ssh-public-keys")
    IGNORED("ignore-unpack-errors", BOOLEAN)
#include "backend/formats/pveconf/schema_ct.inc"
    PROXMOX_END};
static const ProxmoxParameter vm_change_parameters[] = {
    CHANGE TEXT("cdrom") IGNORED("import-working-storage", STRING)
#include "backend/formats/pveconf/schema_vm.inc"
    PROXMOX_END};
static const ProxmoxParameter ct_change_parameters[] = {
    CHANGE
#include "backend/formats/pveconf/schema_ct.inc"
    PROXMOX_END};
static const ProxmoxParameter config_parameters[] = {
    SWITCH("current") TEXT("snapshot") PROXMOX_END};
static const ProxmoxParameter dump_parameters[] = {
    {"type", PROXMOX_STRING, TRUE, .choices = "user|network|meta"}, PROXMOX_END};
static const ProxmoxParameter unlink_parameters[] = {
    {"idlist", PROXMOX_LIST, TRUE}, SWITCH("force") PROXMOX_END};
/* clang-format on */

const ProxmoxRoute proxmox_rows_create[] = {
    {"POST", "/nodes/{node}/{qemu}", vm_parameters, .answer = create_or_restore_guest,
     .help = "makes a VM"},
    {"POST", "/nodes/{node}/{lxc}", ct_parameters, .answer = create_or_restore_guest,
     .help = "makes a container from a template"},
    {"GET", GUEST_PATH "/config", config_parameters, .answer = show_config,
     .help = "the definition of a guest"},
    {"GET", GUEST_PATH "/pending", .answer = show_pending_config,
     .help = "the configuration, with pending changes"},
    {"PUT", VM_PATH "/config", vm_change_parameters, .answer = change_config,
     .help = "changes a VM's configuration"},
    {"POST", VM_PATH "/config", vm_change_parameters, .answer = change_config,
     .help = "changes a VM's configuration, and returns the task"},
    {"PUT", CT_PATH "/config", ct_change_parameters, .answer = change_config,
     .help = "changes a container's configuration"},
    {"PUT", VM_PATH "/unlink", unlink_parameters, .answer = change_config,
     .help = "detaches disks from a VM, and with force=1 deletes them"},
    {"GET", VM_PATH "/cloudinit", .answer = show_pending_config,
     .help = "the cloud-init settings"},
    {"PUT", VM_PATH "/cloudinit", .answer = regenerate_cloudinit,
     .help = "regenerates the cloud-init seed"},
    {"GET", VM_PATH "/cloudinit/dump", dump_parameters, .answer = dump_cloudinit,
     .help = "a file of cloud-init's seed"},
    {.verb = NULL},
};
