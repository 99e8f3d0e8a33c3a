#include "backend/guest/spec/fields.h"

#include "backend/base/error.h"
#include "backend/guest/spec/application.h"
#include "backend/guest/spec/health_check.h"
#include "backend/guest/spec/list_syntax.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ip/host_address.h"
#include "backend/wire/values/ssh_key.h"
#include "backend/wire/values/user_data.h"

#include <string.h>

const char *guest_field_base_name(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot ? dot + 1 : name;
}

const char *guest_nic_field_name(gint64 index, const char *base)
{
    g_autofree char *name =
        index ? g_strdup_printf("net%d.%s", (int)index, base) : g_strdup(base);
    return g_intern_string(name);
}

gboolean guest_field_is_address(const char *name)
{
    return text_is_any(guest_field_base_name(name), "address", "gateway", "address6",
                       "gateway6");
}

gboolean guest_field_is_os_setting(const char *name)
{
    return guest_field_is_address(name) ||
           text_is_any(guest_field_base_name(name), "nameserver", "searchdomain", "user",
                       "password", "sshkeys", "upgrade", "shell", "userdata");
}

gboolean guest_fields_have_os_setting(const json_t *fields)
{
    JSON_MEMBERS (name, value, fields)
        if (guest_field_is_os_setting(name))
            return TRUE;
    return FALSE;
}

/* ---- addresses ---- */

static guint count_bits(GuestIpFamily family)
{
    return family == GUEST_IPV6 ? 128 : 32;
}

static gboolean parse_ip_address(const char *text, GuestIpFamily family, HostAddress *address)
{
    return host_address_parse(text, address) && address->bits == count_bits(family);
}

static gboolean parse_cidr(const char *text, GuestIpFamily family, HostAddress *address)
{
    return host_address_parse_with_prefix(text, address) && address->bits == count_bits(family);
}

GuestIp guest_nic_ip(const GuestNicSpec *nic, GuestIpFamily family)
{
    gboolean v6 = family == GUEST_IPV6;
    const char *address = !nic ? NULL : v6 ? nic->address6 : nic->address;
    const char *gateway = !nic ? NULL : v6 ? nic->gateway6 : nic->gateway;

    HostAddress subnet = {0}, router = {0};
    GuestIp ip = {.gateway =
                      gateway && parse_ip_address(gateway, family, &router) ? gateway : NULL};
    if (address && parse_cidr(address, family, &subnet)) {
        ip.mode = GUEST_IP_STATIC;
        ip.address = address;
        ip.on_link = ip.gateway && !host_address_is_neighbour(&router, &subnet);
    } else if (g_strcmp0(address, "dhcp") == 0) {
        ip.mode = GUEST_IP_DHCP;
    } else if (v6 && g_strcmp0(address, "auto") == 0) {
        ip.mode = GUEST_IP_AUTO;
    }
    return ip;
}

const char *guest_gateway_from_text(const char *text)
{
    return text_is_any(text, "none") ? NULL : text;
}

gboolean guest_nic_defaults_to_dhcp(const GuestNicSpec *nic)
{
    return nic->index == 0 && !nic->address && !guest_nic_ip(nic, GUEST_IPV6).address;
}

/* ---- validating values ---- */

static gboolean is_ipv4_gateway(const char *text)
{
    return !guest_gateway_from_text(text) ||
           parse_ip_address(text, GUEST_IPV4, &(HostAddress){0});
}

static gboolean is_ipv6_gateway(const char *text)
{
    return !guest_gateway_from_text(text) ||
           parse_ip_address(text, GUEST_IPV6, &(HostAddress){0});
}

static gboolean is_ipv4_setting(const char *text)
{
    return strcmp(text, "dhcp") == 0 || parse_cidr(text, GUEST_IPV4, &(HostAddress){0});
}

static gboolean is_ipv6_setting(const char *text)
{
    return text_is_any(text, "dhcp", "auto") || parse_cidr(text, GUEST_IPV6, &(HostAddress){0});
}

static gboolean is_ip_address_list(const char *text)
{
    SPLIT_EACH (server, text, " ")
        if (!g_hostname_is_ip_address(server))
            return FALSE;
    return TRUE;
}

static gboolean check_ssh_keys(WireStrings keys, GError **error)
{
    for (gsize i = 0; i < keys.count; i++) {
        const char *line = wire_strings_get_nth(keys, i);
        if (!ssh_key_is_comment(line) && !ssh_key_is_present(line))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "sshkeys",
                                   "SSH key %zu is not a public key: give each on one line, "
                                   "such as 'ssh-ed25519 AAAA...', "
                                   "or the path of a .pub file that begins with /, ./ or ~/",
                                   i + 1);
    }
    return TRUE;
}

static gboolean check_user_data(const char *text, GError **error)
{
    if (!text || g_str_equal(text, GUEST_PASSWORD_HIDDEN))
        return TRUE;

    g_autoptr(GError) cause = NULL;
    if (!user_data_check_format(text, &cause))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "userdata", "%s", cause->message);
    return TRUE;
}

/* A script may pass a whole file as one item of the list. */
static void warn_about_ssh_key(const char *item, gsize number, const Job *job)
{
    g_auto(GStrv) lines = g_strsplit_set(item, "\r\n", -1);
    for (char **line = lines; *line; line++) {
        if (ssh_key_is_comment(*line))
            continue;

        g_autoptr(GError) cause = NULL;
        if (!ssh_key_check(*line, &cause))
            job_warn(job, "a login will fail with SSH key %zu: %s", number, cause->message);
    }
}

void guest_fields_warn_unusable(const GuestSpec *old, const GuestSpec *spec, const Job *job)
{
    for (gsize i = 0; i < spec->sshkeys.count; i++) {
        const char *key = wire_strings_get_nth(spec->sshkeys, i);
        if (!old || !wire_strings_contain(old->sshkeys, key))
            warn_about_ssh_key(key, i + 1, job);
    }

    if (!spec->userdata || (old && g_strcmp0(old->userdata, spec->userdata) == 0))
        return;

    g_autoptr(GError) cause = NULL;
    if (!user_data_check_yaml(spec->userdata, &cause))
        job_warn(job, "cloud-init will ignore the user data until it is corrected: %s",
                 cause->message);
}

/* Checks an address that is well-formed. */
static gboolean check_mac_is_usable(const char *mac, GError **error)
{
    if (!mac)
        return TRUE;

    if (g_ascii_xdigit_value(mac[1]) & 1)
        return wire_fail_field(
            error, WIRE_ERROR_PARAMS, "mac",
            "mac must be a unicast address, but %s is multicast: make its first byte even",
            mac);
    if (!mac[strspn(mac, "0:")])
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "mac",
                               "mac must be other than all zeros: omit it to get a random one");
    return TRUE;
}

static gboolean is_valid_command_line(const char *text)
{
    g_auto(GStrv) words = guest_args_split(text);
    return words && *words && !g_regex_match_simple("[\\x01-\\x08\\x0a-\\x1f]", text, 0, 0);
}

static gboolean is_signal(const char *text)
{
    return guest_application_parse_signal(text) != 0;
}

static gboolean is_vlan_list(const char *text)
{
    return guest_vlans_parse(text, &(GuestVlans){0});
}

/* Checks the syntax only; liblxc validates the keys. */
static gboolean check_lxc_lines(const char *text, GError **error)
{
    if (g_strcmp0(text, GUEST_PASSWORD_HIDDEN) == 0)
        return TRUE;

    SPLIT_EACH (line, text, "\n") {
        if (!g_regex_match_simple("^lxc(\\.[\\w-]+)+ *=[^\\x01-\\x08\\x0a-\\x1f]*\\z", line, 0,
                                  0))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "lxc",
                "'%.200s' is not an LXC setting such as 'lxc.cap.drop = mknod'", line);
        if (g_regex_match_simple("^lxc\\.(rootfs\\.(path|options)|start\\.auto) *=", line, 0,
                                 0))
            return wire_fail_field(
                error, WIRE_ERROR_PARAMS, "lxc",
                "'%.200s' is managed by Gantry: set rootfs or onboot instead", line);
    }
    return TRUE;
}

#define SNIPPET_FORM "^[\\w.-]+:(?-i)snippets/[^/.][^/]*$"
#define SNIPPET(name)                                                                          \
    {                                                                                          \
        "snippet_" name, "local:snippets/" name ".yaml", .pattern = SNIPPET_FORM               \
    }
#define NUMBERS "^[0-9]{1,4}(-[0-9]{1,4})?(,[0-9]{1,4}(-[0-9]{1,4})?)*$"

gboolean guest_fields_check(const json_t *fields, GError **error)
{
    static const struct {
        const char *name, *example;
        gboolean (*fits)(const char *text);
        const char *pattern; /* regular expression, used if `fits` is NULL */
    } forms[] = {
        {"address", "192.0.2.5/24, or dhcp", is_ipv4_setting},
        {"gateway", "192.0.2.1, or none", is_ipv4_gateway},
        {"address6", "2001:db8::5/64, auto or dhcp", is_ipv6_setting},
        {"gateway6", "2001:db8::1, or none", is_ipv6_gateway},
        {"nameserver", "192.0.2.1", is_ip_address_list},
        {"uuid", "0c5e8f2a-6a35-4d0c-9d55-0123456789ab", g_uuid_string_is_valid},
        {"mac", "52:54:00:12:34:56", .pattern = "^[0-9a-f]{2}(:[0-9a-f]{2}){5}$"},
        {"user", "anna", .pattern = "^[a-z0-9_][a-z0-9_.@$-]*$"},
        {"run_as", "postgres or 1000:1000", .pattern = "^[\\w.@$-]+(:[\\w.@$-]+)?$"},
        {"workdir", "/srv/app", .pattern = "^/"},
        {"stop_signal", "SIGTERM, INT or 3", is_signal},
        {"affinity", "0-3,8", .pattern = NUMBERS},
        {"hostnodes", "0 or 0-1", .pattern = NUMBERS},
        {"machine_type", "pc-q35-7.2 or pc-i440fx-7.2", .pattern = "^[a-z][\\w.-]*$"},
        {"cpu_flags", "+aes -pcid", .pattern = "^[+-][\\w.-]+( [+-][\\w.-]+)*$"},
        {"mount_types", "nfs cifs", .pattern = "^[a-z0-9_.]+( [a-z0-9_.]+)*$"},
        {"timezone", "Europe/Berlin, or host", .pattern = "^[\\w+-]+(/[\\w+-]+)*$"},
        SNIPPET("user"),
        SNIPPET("vendor"),
        SNIPPET("network"),
        SNIPPET("meta"),
        {"hookscript", "local:snippets/hook.sh", .pattern = SNIPPET_FORM},
        {"smbios_uuid", "0c5e8f2a-6a35-4d0c-9d55-0123456789ab", g_uuid_string_is_valid},
        {"args", "-cpu host -name 'a b', on one line and with each quote closed",
         is_valid_command_line},
        {"trunks", "10,20-30, of VLANs from 1 to 4094", is_vlan_list},
        {"wwn", "0x5000c50015ea71ac", .pattern = "^(0x)?[0-9a-f]{16}$"},
        {"hv_vendor", "proxmox", .pattern = "^[a-z0-9]+$"},
        {"rom", "/usr/share/kvm/card.rom", .pattern = "^/(?!(.*/)?\\.\\.(/|$))"},
        {"mode", "0660", .pattern = "^0?[0-7]{3}$"},
        {"ifname", "eth1", .pattern = "^[a-z][a-z0-9_-]*$"},
        {"label", "data or scsi1",
         .pattern = "^(?!(cloudinit|net[0-9]+|[hsv]d[a-z]{1,2}|/.*)$)"},
    };
    for (size_t i = 0; i < G_N_ELEMENTS(forms); i++) {
        const char *name = forms[i].name, *text = wire_get_string(fields, name, NULL);
        if (!text ||
            (forms[i].fits ? forms[i].fits(text)
                           : g_regex_match_simple(forms[i].pattern, text, G_REGEX_CASELESS, 0)))
            continue;
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "%s must be like %s, not '%s'%s",
                               name, forms[i].example, text,
                               guest_field_is_address(name) && !strchr(name, '6') &&
                                       strchr(text, ':')
                                   ? "; for IPv6 use address6 and gateway6"
                                   : "");
    }

    if (!check_mac_is_usable(wire_get_string(fields, "mac", NULL), error))
        return FALSE;
    if (!check_lxc_lines(wire_get_string(fields, "lxc", NULL), error))
        return FALSE;
    if (!health_check_validate(wire_get_string(fields, "check", NULL), error))
        return FALSE;
    if (!guest_application_check_fields(fields, error))
        return FALSE;
    if (!check_user_data(wire_get_string(fields, "userdata", NULL), error))
        return FALSE;
    return check_ssh_keys(wire_strings_from_json(json_object_get(fields, "sshkeys")), error);
}

char *guest_mac_new(void)
{
    guint32 random = g_random_int();
    return g_strdup_printf("52:54:00:%02x:%02x:%02x", random & 0xff, random >> 8 & 0xff,
                           random >> 16 & 0xff);
}

/* ---- reading fields from a spec ---- */

/* only: the method whose parameters are wanted, or NULL. Unset booleans of a VM's disks, NICs
 * and devices are included as false. */
static void add_spec_fields_to_json(json_t *fields, const GuestSpec *spec,
                                    const GuestSpecPart *part, const void *object,
                                    const char *prefix, const char *only)
{
    const WireMethod *method = only ? wire_method_find(only) : NULL;
    for (const WireMember *field = part->fields; field->name; field++) {
        if (method && !wire_parameter_find(method, field->name))
            continue;
        if (!*prefix && g_str_equal(field->name, "bus"))
            continue; /* unlike the other fields of disks, it is never set for all */

        g_autofree char *name = g_strconcat(prefix, field->name, NULL);
        json_t *value = guest_field_get(field, object);
        if (!value && field->type == WIRE_MEMBER_BOOLEAN && spec->kind == GUEST_KIND_VM &&
            object != spec)
            value = json_false();

        /* Omit these flags when false, or every definition would need metadata for them. */
        if (json_is_false(value) &&
            (text_is_any(field->name, "no_backup", "no_replicate", "no_firewall", "primary",
                         "config_drive") ||
             (spec->kind == GUEST_KIND_CT && g_str_equal(field->name, "disconnect"))))
            continue;
        (void)json_object_set_new(fields, name, value);
    }
}

static gboolean is_writable_disk(const GuestDiskSpec *disk)
{
    return !disk->path && !disk->cdrom && !disk->seed && !disk->readonly &&
           g_strcmp0(disk->device, "lun") != 0;
}

json_t *guest_fields_from_spec(const GuestSpec *spec, gboolean all)
{
    json_t *fields = json_object();
    add_spec_fields_to_json(fields, spec, &guest_spec_part_guest, spec, "",
                            all ? NULL : "guest.configure");
    if (!all && (spec->given.millicpus || spec->millicpus))
        json_object_set_new(fields, "cpulimit",
                            spec->millicpus % 1000 ? json_real((double)spec->millicpus / 1000)
                                                   : json_integer(spec->millicpus / 1000));
    if (spec->kind == GUEST_KIND_CT && spec->given.onboot)
        wire_set_boolean(fields, "onboot", spec->onboot);

    if (!guest_spec_nic(spec, 0))
        wire_set_string(fields, "bridge", "none");
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        add_spec_fields_to_json(fields, spec, &guest_spec_part_nic, nic,
                                guest_nic_field_name(nic->index, ""),
                                all ? NULL : "guest.nic_set");

    gboolean first = !all;
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->name || !(all || is_writable_disk(disk)))
            continue;
        g_autofree char *prefix = g_strconcat(disk->name, ".", NULL);
        if (first)
            add_spec_fields_to_json(fields, spec, &guest_spec_part_disk, disk, "",
                                    "guest.disk_set");
        add_spec_fields_to_json(fields, spec, &guest_spec_part_disk, disk, prefix,
                                all ? NULL : "guest.disk_set");
        first = FALSE;
    }

    for (const GuestDeviceSpec *device = all ? spec->devices : NULL; device;
         device = device->next) {
        g_autofree char *prefix = g_strconcat(device->name, ".", NULL);
        if (prefix)
            add_spec_fields_to_json(fields, spec, &guest_spec_part_device, device, prefix,
                                    NULL);
    }
    return fields;
}

json_t *guest_fields_diff(const GuestSpec *old, const GuestSpec *spec, gboolean all)
{
    g_autoptr(json_t) before = guest_fields_from_spec(old, all),
                      after = guest_fields_from_spec(spec, all);
    g_autoptr(json_t) both = json_copy(after);
    json_t *diff = json_object();
    (void)json_object_update(both, before);

    JSON_MEMBERS (name, unused, both) {
        json_t *value = json_object_get(before, name), *other = json_object_get(after, name);
        json_t *either = value ? value : other, *only = value && other ? NULL : either;
        if (!json_equal(value, other) && !(all && json_is_false(only)))
            json_object_set(diff, name, value ? value : json_null());
    }
    return diff;
}

/* ---- writing fields into a spec ---- */

static gboolean set_field(GuestSpec *spec, const char *name, json_t *value, GError **error)
{
    const char *base = guest_field_base_name(name);
    g_autofree char *device = base == name ? NULL : g_strndup(name, (gsize)(base - name - 1));
    int index = device ? guest_nic_index(device) : 0;
    const GuestSpecPart *part = &guest_spec_part_disk;
    void *object = guest_spec_disk(spec, device);

    if (strcmp(name, "cpulimit") == 0) {
        double cpus = CLAMP(json_number_value(value), 0, G_MAXINT32);
        GUEST_SET(spec, millicpus, (gint64)(cpus * 1000 + 0.5));
        return TRUE;
    }

    if (text_is_any(base, "gateway", "gateway6") &&
        !guest_gateway_from_text(json_string_value(value)))
        value = json_null();

    if (!device && guest_spec_find_field(&guest_spec_part_guest, base)) {
        part = &guest_spec_part_guest;
        object = spec;
    } else if (index >= 0 && guest_spec_find_field(&guest_spec_part_nic, base)) {
        part = &guest_spec_part_nic;
        object = guest_spec_nic(spec, index);
    } else if (!object && guest_spec_find_device(spec, device)) {
        part = &guest_spec_part_device;
        object = guest_spec_find_device(spec, device);
    }

    const WireMember *field = guest_spec_find_field(part, base);
    if (!field || !guest_field_applies(part, field, spec->kind))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "%s has no field '%s'",
                               spec->name, name);

    if (object)
        (void)guest_field_set(spec, field, object, json_incref(value));
    else if (device || part == &guest_spec_part_nic)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name,
                               "%s has no %s: 'gantry guest fields' shows what it has",
                               spec->name, device ? device : "net0");
    for (GuestDiskSpec *disk = object ? NULL : spec->disks; disk; disk = disk->next)
        if (is_writable_disk(disk))
            (void)guest_field_set(spec, field, disk, json_incref(value));
    return TRUE;
}

void guest_fields_set_values(GuestSpec *spec, const json_t *fields)
{
    JSON_MEMBERS (name, value, fields)
        (void)set_field(spec, name, value, NULL);
}

static gboolean is_nic_removed_by_changes(const json_t *changes, int index)
{
    const json_t *bridge = json_object_get(changes, guest_nic_field_name(index, "bridge"));
    return json_is_null(bridge) || g_strcmp0(json_string_value(bridge), "none") == 0;
}

static void remove_nic(GuestSpec *spec, int index)
{
    const GuestNicSpec *removed = guest_spec_nic(spec, index);
    guest_spec_remove_device(spec, removed);
    for (GuestNicSpec *nic = spec->nics; removed && nic; nic = nic->next)
        if (spec->kind == GUEST_KIND_VM && nic->index > index)
            nic->index--;
}

/* Updates the fields that depend on a changed field, unless guest.configure sets them too. */
static void update_dependent_fields(GuestSpec *spec, const GuestSpec *before,
                                    const json_t *changes)
{
    if (spec->memory != before->memory && !json_object_get(changes, "balloon"))
        GUEST_UNSET(spec, balloon);

    /* Without a topology each vCPU counts as a socket, so use one socket; otherwise the new
     * core count would be multiplied. */
    if (spec->kind == GUEST_KIND_VM && !before->threads && json_object_get(changes, "cores") &&
        !json_object_get(changes, "sockets"))
        GUEST_SET(spec, sockets, 1);
    if (spec->sockets != before->sockets || spec->cores != before->cores) {
        if (!json_object_get(changes, "vcpus"))
            GUEST_UNSET(spec, vcpus);
        GUEST_UNSET(spec, threads);
    }
    if (guest_spec_can_hotplug(spec, "memory") && !guest_spec_can_hotplug(before, "memory"))
        GUEST_SET(spec, numa, true);

    /* A machine version implies its chipset. Without a version, libvirt pins the newest. */
    if (spec->machine_type && g_strcmp0(spec->machine_type, before->machine_type) != 0)
        spec->machine = strstr(spec->machine_type, "q35") ? "q35" : "pc";
    else if (g_strcmp0(spec->machine, before->machine) != 0)
        GUEST_UNSET(spec, machine_type);
    else if (!spec->machine_type && before->machine_type)
        spec->machine_type = spec->machine;

    if (!spec->scsi_controller && before->scsi_controller)
        spec->scsi_controller = "virtio-scsi";
    if (g_strcmp0(spec->ostype, before->ostype) != 0)
        GUEST_UNSET(spec, localtime);
}

static gboolean is_nic_added_by_changes(const GuestSpec *spec, const json_t *changes, int index)
{
    if (!json_object_get(changes, guest_nic_field_name(index, "bridge")) ||
        guest_spec_nic(spec, index))
        return FALSE;
    if (index == 0)
        return TRUE;
    if (is_nic_removed_by_changes(changes, index))
        return FALSE;
    return spec->kind == GUEST_KIND_CT || guest_spec_nic(spec, index - 1);
}

gboolean guest_fields_apply(GuestSpec *spec, const json_t *changes, GError **error)
{
    const GuestSpec before = *spec;
    for (int index = 0; index < GUEST_NICS_MAX; index++)
        if (is_nic_added_by_changes(spec, changes, index))
            (void)guest_spec_add_nic(spec, index);

    JSON_MEMBERS (name, value, changes)
        if (!set_field(spec, name, value, error))
            return FALSE;

    for (int index = GUEST_NICS_MAX - 1; index >= 0; index--)
        if (is_nic_removed_by_changes(changes, index))
            remove_nic(spec, index);

    update_dependent_fields(spec, &before, changes);
    return TRUE;
}

/* ---- fields stored in a definition ---- */

/* Returns a new object with the fields whose is_kept() equals `kept`. Takes ownership of
 * fields. */
static json_t *select_fields_by_predicate(json_t *fields, GuestFieldFilter is_kept,
                                          gboolean kept)
{
    json_t *chosen = json_object();
    JSON_MEMBERS (name, value, fields)
        if (!is_kept(name) == !kept)
            json_object_set(chosen, name, value);
    json_decref(fields);
    return chosen;
}

static json_t *parse_json(const char *text)
{
    return text ? json_loads(text, JSON_DISABLE_EOF_CHECK, NULL) : NULL;
}

void guest_fields_deserialize(GuestSpec *spec, const char *text, GuestFieldFilter is_kept)
{
    g_autoptr(json_t) fields = select_fields_by_predicate(parse_json(text), is_kept, TRUE);
    guest_fields_set_values(spec, fields);
}

char *guest_fields_serialize(const GuestSpec *spec, const char *text, GuestFieldFilter is_kept)
{
    g_autoptr(json_t) fields = select_fields_by_predicate(parse_json(text), is_kept, FALSE);
    (void)json_object_update_new(
        fields, select_fields_by_predicate(guest_fields_from_spec(spec, TRUE), is_kept, TRUE));
    return json_object_size(fields) > 0 ? json_dumps(fields, JSON_SORT_KEYS) : NULL;
}
