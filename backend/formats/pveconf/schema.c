#include "backend/formats/pveconf/schema.h"

#include "backend/formats/pveconf/property.h"
#include "backend/guest/spec/list_syntax.h"
#include "backend/wire/message.h"
#include "backend/wire/values/ssh_key.h"

#include <string.h>

#define GIB (G_GINT64_CONSTANT(1) << 30)

/* ---- values ---- */

/* Translates a Proxmox value to the spec field's value, or back if !forward. Returns NULL if
 * none of row->values matches. The caller frees the result. */
static char *map_value_to_or_from_proxmox(const ProxmoxKey *row, const char *text,
                                          gboolean forward)
{
    SPLIT_EACH (value, row->values ? row->values : "*", "|") {
        g_auto(GStrv) pair = g_strsplit(value, ">", 2);
        if (forward || !pair[1] ? g_pattern_match_simple(pair[0], text)
                                : strcmp(pair[1], text) == 0)
            return g_strdup(pair[1] ? pair[forward] : text);
    }
    return NULL;
}

static gint64 unit_multiplier_for_key(const ProxmoxKey *row)
{
    return row->syntax == PROXMOX_SYNTAX_MIB     ? 1 << 20
           : row->syntax == PROXMOX_SYNTAX_MILLI ? 1000
                                                 : row->syntax == PROXMOX_SYNTAX_NUMBER;
}

static json_t *parse_number(const ProxmoxKey *row, const char *text)
{
    char *end;
    double number = g_ascii_strtod(text, &end);
    if (*end || !(number >= 0 && number < 1e9) ||
        (unit_multiplier_for_key(row) == 1 && number != (gint64)number))
        return NULL;
    return json_integer((json_int_t)(number * (double)unit_multiplier_for_key(row) + 0.5));
}

/* Parses a list into an array, or into a space-separated string if the field is a string. */
static json_t *parse_config_value_list(const ProxmoxKey *row, const char *text,
                                       const char *separators)
{
    g_auto(GStrv) items = g_strsplit_set(text, separators, -1);
    g_autoptr(GString) joined = g_string_new(NULL);
    g_autoptr(json_t) list = json_array();
    for (char **item = items; *item; item++)
        if (*g_strstrip(*item)) {
            if (row->values && !proxmox_word_is_one_of(*item, row->values))
                return NULL;
            wire_array_add(list, *item);
            text_append_item(joined, " ", "%s", *item);
        }

    if (joined->len == 0)
        return json_null();
    return row->field.type == WIRE_MEMBER_STRINGS ? json_incref(list)
                                                  : wire_json_string_new(joined->str);
}

static json_t *parse_ssh_keys(const ProxmoxKey *row, const char *text)
{
    g_autofree char *plain = g_uri_unescape_string(text, NULL);
    g_auto(GStrv) keys = ssh_keys_split(plain ? plain : text);
    g_autofree char *lines = g_strjoinv("\n", keys);
    return parse_config_value_list(row, lines, "\n");
}

json_t *proxmox_key_parse_value(const ProxmoxKey *row, const char *text)
{
    gboolean on;
    if (row->syntax == PROXMOX_SYNTAX_SWITCH) {
        if (!proxmox_boolean_parse(text, &on))
            return NULL;
        text = on ? "1" : "0";
    }
    if (row->syntax == PROXMOX_SYNTAX_WORDS)
        return parse_config_value_list(row, text, ",; ");
    g_autofree char *ours = map_value_to_or_from_proxmox(row, text, TRUE);
    if (!ours || !*ours)
        return ours ? json_null() : NULL;
    if (row->field.type == WIRE_MEMBER_BOOLEAN)
        return json_boolean(*ours == '1');
    if (unit_multiplier_for_key(row))
        return parse_number(row, ours);
    if (row->syntax == PROXMOX_SYNTAX_SSH_KEYS)
        return parse_ssh_keys(row, ours);

    g_autofree char *lower =
        row->syntax == PROXMOX_SYNTAX_MAC ? g_ascii_strdown(ours, -1) : NULL;
    return wire_json_string_new(lower ? lower : ours);
}

static char *print_list(const ProxmoxKey *row, const json_t *list)
{
    g_auto(GStrv) items = wire_strings_dup(wire_strings_from_json(list));
    g_autoptr(json_t) set = json_object();
    for (char **item = items; *item; item++)
        json_object_set_new(set, *item, json_null());
    g_auto(GStrv) sorted = proxmox_sorted_keys(set);

    if (row->syntax == PROXMOX_SYNTAX_WORDS)
        return g_strjoinv(";", sorted);
    g_autofree char *lines = g_strjoinv("\n", items),
                    *escaped = g_uri_escape_string(lines, NULL, FALSE);
    return g_strconcat(escaped, *escaped ? "%0A" : "", NULL);
}

char *proxmox_key_format_value(const ProxmoxKey *row, const json_t *value)
{
    char number[G_ASCII_DTOSTR_BUF_SIZE];
    g_autofree char *ours = NULL;
    if (row->field.type == WIRE_MEMBER_BOOLEAN)
        ours = g_strdup(json_is_true(value) ? "1" : "0");
    else if (json_is_integer(value))
        ours = g_strdup(g_ascii_formatd(number, sizeof number, "%.12g",
                                        (double)json_integer_value(value) /
                                            (double)unit_multiplier_for_key(row)));
    else if (json_is_array(value))
        ours = print_list(row, value);
    else if (value)
        ours = row->syntax == PROXMOX_SYNTAX_MAC ? g_ascii_strup(json_string_value(value), -1)
                                                 : g_strdup(json_string_value(value));
    if (!ours || !*ours)
        return NULL;

    g_autofree char *theirs = map_value_to_or_from_proxmox(row, ours, FALSE),
                    *again = theirs ? map_value_to_or_from_proxmox(row, theirs, TRUE) : NULL;
    if (theirs)
        return again && !*again ? NULL : g_steal_pointer(&theirs);

    /* A value without a Proxmox equivalent is shown unchanged; a disabled device is omitted. */
    return row->syntax == PROXMOX_SYNTAX_TEXT && row->field.type == WIRE_MEMBER_BOOLEAN
               ? NULL
               : g_steal_pointer(&ours);
}

char *proxmox_key_convert_base64_value(const ProxmoxKey *row, const ProxmoxKeyContext *subject,
                                       const char *text, gboolean decode)
{
    if (!text || !(row->flags & PROXMOX_KEY_BASE64) ||
        !g_regex_match_simple("(^|,)base64=1", wire_get_string(subject->config, "smbios1", ""),
                              0, 0))
        return g_strdup(text);
    if (!decode)
        return g_base64_encode((const guchar *)text, strlen(text));

    gsize length;
    g_autofree guchar *bytes = g_base64_decode(text, &length);
    return length ? g_utf8_make_valid((const char *)bytes, (gssize)length) : g_strdup("");
}

/* ---- conditions under which a key has an effect ---- */

static gboolean starts_at_boot(const ProxmoxKeyContext *subject)
{
    return subject->spec->onboot;
}

static gboolean has_uefi(const ProxmoxKeyContext *subject)
{
    return g_strcmp0(subject->spec->bios, "ovmf") == 0;
}

static gboolean has_cloudinit_drive(const ProxmoxKeyContext *subject)
{
    return guest_spec_find_cloud_init_disk(subject->spec) != NULL;
}

static gboolean has_display(const ProxmoxKeyContext *subject)
{
    return g_strcmp0(subject->spec->vga, "none") != 0;
}

static gboolean has_watchdog(const ProxmoxKeyContext *subject)
{
    return subject->spec->watchdog != NULL;
}

static gboolean is_hard_disk(const ProxmoxKeyContext *subject)
{
    return !subject->disk->cdrom && !subject->disk->seed;
}

static gboolean supports_ssd_flag(const ProxmoxKeyContext *subject)
{
    return is_hard_disk(subject) && g_strcmp0(subject->disk->bus, "virtio") != 0;
}

static gboolean is_mount_point(const ProxmoxKeyContext *subject)
{
    return g_strcmp0(subject->disk->path, "/") != 0;
}

/* ---- keys that need more than a field mapping ---- */

/* Omits a generated name such as VM100: Gantry guests need a name, but Proxmox VMs do not. */
static char *write_guest_name(const ProxmoxKeyContext *subject)
{
    const GuestSpec *spec = subject->spec;
    return spec->name && spec->remembered &&
                   g_regex_match_simple("^VM[0-9]+$", spec->name, 0, 0)
               ? NULL
               : g_strdup(spec->name);
}

/* Omits the key `template` unless it is 1: scripts test for its presence, and a clone inherits
 * its template's stored keys. */
static char *format_template_flag(const ProxmoxKeyContext *subject)
{
    return subject->spec->is_template ? g_strdup("1") : NULL;
}

static void read_hostname(const ProxmoxKeyContext *subject, const char *text)
{
    if (text)
        subject->spec->hostname = subject->spec->name;
}

static char *write_hostname(const ProxmoxKeyContext *subject)
{
    return g_strdup(subject->spec->hostname ? subject->spec->hostname : subject->spec->name);
}

/* Omits the key if the container uses the node's name servers, which is the default. */
static char *write_nameserver(const ProxmoxKeyContext *subject)
{
    const GuestSpec *spec = subject->spec;
    return g_strcmp0(spec->nameserver, spec->node_nameserver) == 0 ? NULL
                                                                   : g_strdup(spec->nameserver);
}

/* Falls back to the libosinfo id that virt-install and virt-manager record. */
static char *write_ostype(const ProxmoxKeyContext *subject)
{
    static const char *const systems[][2] = {{"microsoft.com/win/(11|2k2[25])", "win11"},
                                             {"microsoft.com/win/(10|2k1[69])", "win10"},
                                             {"microsoft.com/win/(8|2k12)", "win8"},
                                             {"microsoft.com/win/7", "win7"},
                                             {"microsoft.com/|bsd", "other"},
                                             {"^http", "l26"}};
    const GuestSpec *spec = subject->spec;
    for (size_t i = 0; !spec->ostype && spec->osinfo && i < G_N_ELEMENTS(systems); i++)
        if (g_regex_match_simple(systems[i][0], spec->osinfo, 0, 0))
            return g_strdup(systems[i][1]);
    return g_strdup(spec->ostype ? spec->ostype : "other");
}

/* Returns Proxmox's ostype for the first recognized distribution ID: the container's own, or
 * that of a related distribution. */
static char *format_distribution_as_ostype(const ProxmoxKeyContext *subject)
{
    static const char *const systems[][2] = {
        {"alpine|centos|debian|devuan|fedora|gentoo|nixos|openeuler|opensuse|ubuntu"},
        {"arch", "archlinux"},
        {"almalinux|rhel|rocky", "centos"},
        {"sles|suse", "opensuse"}};

    SPLIT_EACH (id, subject->spec->distribution, " ")
        for (size_t i = 0; i < G_N_ELEMENTS(systems); i++)
            if (proxmox_word_is_one_of(id, systems[i][0]))
                return g_strdup(systems[i][1] ? systems[i][1] : id);
    return NULL;
}

static char *write_arch(const ProxmoxKeyContext *subject)
{
    static const ProxmoxKey names = {
        .values = "x86_64>amd64|linux64>amd64|aarch64>arm64|i?86>i386|linux32>i386|x86>i386|*"};
    return subject->spec->arch ? map_value_to_or_from_proxmox(&names, subject->spec->arch, TRUE)
                               : NULL;
}

/* A container without its own CPU weight has the default, 100. */
static char *write_cpuunits(const ProxmoxKeyContext *subject)
{
    return g_strdup_printf("%d", subject->spec->cpuunits ? (int)subject->spec->cpuunits : 100);
}

static void read_localtime(const ProxmoxKeyContext *subject, const char *text)
{
    if (!text)
        subject->spec->localtime = subject->spec->ostype && *subject->spec->ostype == 'w';
}

/* vmgenid=1 generates a new VM generation ID, which then becomes the value of vmgenid. */
static void read_genid(const ProxmoxKeyContext *subject, const char *text)
{
    if (g_strcmp0(text, "1") == 0)
        subject->spec->genid = guest_spec_own_pointer(subject->spec, g_uuid_string_random());
}

/* A new VM takes the SMBIOS UUID as its libvirt UUID too. libvirt cannot change the UUID of an
 * existing VM, so there only the SMBIOS UUID changes. */
static void read_uuid(const ProxmoxKeyContext *subject, const char *text)
{
    GuestSpec *spec = subject->spec;
    spec->smbios_uuid = guest_spec_own_pointer(spec, g_ascii_strdown(text, -1));
    if (!spec->uuid && !spec->remembered)
        spec->uuid = spec->smbios_uuid;
    if (g_strcmp0(spec->uuid, spec->smbios_uuid) == 0)
        GUEST_UNSET(spec, smbios_uuid);
}

static char *write_uuid(const ProxmoxKeyContext *subject)
{
    return g_strdup(subject->spec->smbios_uuid ? subject->spec->smbios_uuid
                                               : subject->spec->uuid);
}

/* A definition always pins a machine version. Plain "q35" matches any q35 version, and selects
 * the newest when set. */
static void read_machine_type(const ProxmoxKeyContext *subject, const char *text)
{
    GuestSpec *spec = subject->spec;
    gboolean q35 = spec->machine_type && strstr(spec->machine_type, "q35");
    if (strchr(text, '-'))
        spec->machine_type = guest_spec_own_pointer(spec, g_strndup(text, strcspn(text, "+")));
    else if (!subject->trial || q35 != (strcmp(text, "q35") == 0))
        GUEST_UNSET(spec, machine_type);
}

static char *format_machine_type(const ProxmoxKeyContext *subject)
{
    return g_strdup(subject->spec->machine_type ? subject->spec->machine_type
                                                : subject->spec->machine);
}

static char *write_nvram(const ProxmoxKeyContext *subject)
{
    return g_strdup(subject->spec->nvram);
}

/* libvirt's XML omits the current vCPU count or memory when it equals the maximum. A `vcpus`
 * value above the maximum takes effect when a later change adds cores. */
static void read_vcpus(const ProxmoxKeyContext *subject, const char *text)
{
    GuestSpec *spec = subject->spec;
    if (spec->vcpus >= guest_spec_count_vcpus(spec, TRUE))
        GUEST_UNSET(spec, vcpus);
}

/* Disks, NICs and USB devices are always hotplugged. Releases up to 0.2.0 stored Proxmox's
 * `hotplug` key without applying it, so a dry run does not set spec->hotplug if the guest has
 * none. */
static void parse_hotplug_key(const ProxmoxKeyContext *subject, const char *text)
{
    gboolean cpu = text && strstr(text, "cpu"), memory = text && strstr(text, "memory");
    if (subject->trial && !subject->spec->hotplug)
        return;

    GUEST_UNSET(subject->spec, hotplug);
    if (cpu)
        subject->spec->hotplug = memory ? "cpu,memory" : "cpu";
    else
        subject->spec->hotplug = memory ? "memory" : NULL;
}

static char *format_hotplug_key(const ProxmoxKeyContext *subject)
{
    const char *more = subject->spec->hotplug;
    return more && !g_str_equal(more, "none") ? g_strconcat("network,disk,usb,", more, NULL)
                                              : NULL;
}

static void read_balloon(const ProxmoxKeyContext *subject, const char *text)
{
    if (subject->spec->balloon == subject->spec->memory)
        GUEST_UNSET(subject->spec, balloon);
}

#define LEVEL "x86-64-v"

/* An x86-64-vN level is defined by its features, so the aes flag changes the reported level. */
static char *write_cputype(const ProxmoxKeyContext *subject)
{
    const char *type = subject->spec->cpu,
               *flags = subject->spec->cpu_flags ? subject->spec->cpu_flags : "";
    if (type && g_str_has_prefix(type, LEVEL) && strstr(flags, "-aes"))
        return g_strdup(LEVEL "2");
    return g_strdup(g_strcmp0(type, LEVEL "2") == 0 && strstr(flags, "+aes") ? LEVEL "2-AES"
                                                                             : type);
}

/* Resets the CPU type to the configured x86-64-vN level, so that new flags apply to that level
 * and not to the one derived from the old flags. */
static void read_cpu_flags(const ProxmoxKeyContext *subject, const char *text)
{
    g_autoptr(json_t) options =
        proxmox_property_parse(wire_get_string(subject->config, "cpu", ""), "cputype", NULL);
    const char *type = wire_get_string(options, "cputype", "");
    if (g_str_has_prefix(type, LEVEL))
        subject->spec->cpu = guest_spec_strdup(subject->spec, type);
}

static char *write_cpu_flags(const ProxmoxKeyContext *subject)
{
    const char *flags = subject->spec->cpu_flags;
    return flags ? g_strdelimit(g_strdup(flags), " ", ';') : NULL;
}

static char *format_allowed_fs_types(const ProxmoxKeyContext *subject)
{
    const char *types = subject->spec->mount_types;
    return types ? g_strdelimit(g_strdup(types), " ", ';') : NULL;
}

/* A `watchdog` key that names no model selects the default model. */
static void read_default_watchdog_model(const ProxmoxKeyContext *subject, const char *text)
{
    if (!text && json_object_get(subject->config, "watchdog"))
        subject->spec->watchdog = "i6300esb";
}

/* A new NIC has no connection yet. Without a bridge Proxmox gives a VM QEMU's user-mode NAT. */
static void read_bridge(const ProxmoxKeyContext *subject, const char *text)
{
    if (!text && !subject->nic->connection)
        subject->nic->connection = subject->spec->kind == GUEST_KIND_VM ? "user" : "veth";
}

static char *write_bridge(const ProxmoxKeyContext *subject)
{
    return g_strdup(subject->nic->bridge ? subject->nic->bridge : subject->nic->network);
}

static void read_trunks(const ProxmoxKeyContext *subject, const char *text)
{
    subject->nic->trunks = guest_spec_own_pointer(subject->spec, guest_vlans_normalize(text));
}

static char *write_trunks(const ProxmoxKeyContext *subject)
{
    return subject->nic->trunks ? g_strdelimit(g_strdup(subject->nic->trunks), ",", ';') : NULL;
}

static char *write_ifname(const ProxmoxKeyContext *subject)
{
    const GuestNicSpec *nic = subject->nic;
    return nic->ifname ? g_strdup(nic->ifname) : g_strdup_printf("eth%d", (int)nic->index);
}

/* ---- disks ---- */

/* "local:32" is a new volume of 32 GiB, and so is "32", on the request's storage. */
static void read_volume_option(const ProxmoxKeyContext *subject, const char *text)
{
    GuestSpec *spec = subject->spec;
    GuestDiskSpec *disk = subject->disk;
    const char *colon = strchr(text, ':');
    double gib;
    gboolean empty = proxmox_parse_new_volume_size(text, &gib);

    if (colon && (empty || disk->seed))
        disk->storage = guest_spec_own_pointer(spec, g_strndup(text, (gsize)(colon - text)));
    if (empty && gib > 0)
        disk->size = (gint64)(gib * (double)GIB);
    if (!empty && !disk->seed && !proxmox_word_is_one_of(text, PROXMOX_NO_MEDIUM))
        disk->volume = guest_spec_own_pointer(spec, proxmox_volume_translate_id(text, FALSE));
    if (is_hard_disk(subject) &&
        g_str_has_prefix(text, spec->kind == GUEST_KIND_CT ? "/" : "/dev/"))
        disk->passthrough = true;
}

/* Normalizes the path: scripts concatenate paths, and Proxmox accepts "//srv/" or "srv". A "."
 * or ".." is kept, and rejected later. */
static void read_mount_path(const ProxmoxKeyContext *subject, const char *text)
{
    if (!text || !is_mount_point(subject))
        return;

    g_autoptr(GString) path = g_string_new(NULL);
    SPLIT_EACH (part, text, "/")
        if (*part)
            g_string_append_printf(path, "/%s", part);
    if (path->len > 0)
        subject->disk->path = guest_spec_strdup(subject->spec, path->str);
}

static char *write_volume_option(const ProxmoxKeyContext *subject)
{
    const GuestDiskSpec *disk = subject->disk;
    return disk->volume  ? proxmox_volume_translate_id(disk->volume, TRUE)
           : disk->cdrom ? g_strdup("none")
                         : NULL;
}

static char *write_media_option(const ProxmoxKeyContext *subject)
{
    return is_hard_disk(subject) ? NULL : g_strdup("cdrom");
}

static void read_import_from_option(const ProxmoxKeyContext *subject, const char *text)
{
    if (text)
        subject->disk->image =
            guest_spec_own_pointer(subject->spec, proxmox_translate_image_id(text));
}

/* Reads the size option, which a restore needs in order to create the volume. */
static void read_size(const ProxmoxKeyContext *subject, const char *text)
{
    if (text && subject->disk->volume)
        (void)proxmox_size_parse(text, &subject->disk->size);
}

static char *format_disk_size(const ProxmoxKeyContext *subject)
{
    return subject->disk->size > 0 ? proxmox_size_print(subject->disk->size) : NULL;
}

/* Releases up to 0.2.0 stored `replicate` without applying it, so a dry run never sets
 * no_replicate. Nodes with those releases reject that field even if it is false. */
static void read_replicate_option(const ProxmoxKeyContext *subject, const char *text)
{
    GuestDiskSpec *disk = subject->disk;
    if (!subject->trial || disk->no_replicate)
        disk->given.no_replicate = disk->no_replicate = g_strcmp0(text, "0") == 0;
}

static char *write_replicate_flag(const ProxmoxKeyContext *subject)
{
    return subject->disk->no_replicate ? g_strdup("0") : NULL;
}

/* A VM has one I/O thread if any disk requests it. Only virtio devices can use it. */
static void read_iothread(const ProxmoxKeyContext *subject, const char *text)
{
    gboolean scsi = g_str_has_prefix(wire_get_string(subject->config, "scsihw", ""), "virtio");
    GUEST_SET(subject->spec, iothread, false);
    HASH_EACH (void, disk, subject->disks) {
        const char *key = HASH_KEY(disk);
        if ((g_str_has_prefix(key, "virtio") || (scsi && g_str_has_prefix(key, "scsi"))) &&
            strstr(wire_get_string(subject->config, key, ""), ",iothread=1"))
            subject->spec->iothread = true;
    }
}

static char *write_iothread(const ProxmoxKeyContext *subject)
{
    return subject->spec->iothread && subject->disk->bus &&
                   proxmox_word_is_one_of(subject->disk->bus, "scsi|virtio")
               ? g_strdup("1")
               : NULL;
}

/* ---- devices of the node ---- */

/* For a device given by a resource mapping, omit the host device that it resolves to. */
static char *write_device_source(const ProxmoxKeyContext *subject)
{
    return subject->device->mapping ? NULL : g_strdup(subject->device->source);
}

#define ROMS "/usr/share/kvm/"

static void parse_romfile_option(const ProxmoxKeyContext *subject, const char *text)
{
    /* Keep a ROM file outside the directory ROMS, since no Proxmox key could have set it. */
    if (text || g_str_has_prefix(subject->device->rom ? subject->device->rom : "", ROMS))
        subject->device->rom =
            text ? guest_spec_own_pointer(subject->spec, g_strconcat(ROMS, text, NULL)) : NULL;
}

static char *format_romfile_option(const ProxmoxKeyContext *subject)
{
    const char *rom = subject->device->rom;
    return rom && g_str_has_prefix(rom, ROMS) ? g_strdup(rom + strlen(ROMS)) : NULL;
}

/* The host device path in the Proxmox setting is also the device's path inside the guest. */
static void parse_device_path_in_guest(const ProxmoxKeyContext *subject, const char *text)
{
    if (text)
        subject->device->target = guest_spec_strdup(subject->spec, text);
}

/* ---- the boot order ---- */

const char *proxmox_find_key_for_disk(GHashTable *disks, const GuestDiskSpec *disk)
{
    HASH_EACH (const GuestDiskSpec, other, disks)
        if (other == disk)
            return HASH_KEY(other);
    return NULL;
}

/* As in Proxmox, a device that does not exist is skipped. */
static void add_boot_device(const ProxmoxKeyContext *subject, const char *key, json_t *order)
{
    const GuestDiskSpec *disk = g_hash_table_lookup(subject->disks, key);
    if (disk ? !disk->seed : guest_spec_nic(subject->spec, guest_nic_index(key)) != NULL)
        wire_array_add(order, disk && disk->name ? disk->name : key);
}

/* Without an explicit boot order, libvirt boots a VM from its disks. */
static gboolean boot_order_has_only_hard_disks(const GuestSpec *spec)
{
    STRINGS_EACH (name, spec->boot) {
        const GuestDiskSpec *disk = guest_spec_disk(spec, name);
        if (!disk || disk->cdrom)
            return FALSE;
    }
    return TRUE;
}

/* "order=scsi0;net0", or letters: c for disks, d for CD drives, n for the network. */
static void read_boot_order(const ProxmoxKeyContext *subject, const char *text)
{
    const char *only = wire_get_string(subject->config, "bootdisk", NULL);
    const char *value = strchr(text, '=') ? strchr(text, '=') + 1 : text;
    gboolean listed = g_str_has_prefix(text, "order=");
    json_t *order = guest_spec_own_json_ref(subject->spec, json_array());

    SPLIT_EACH (key, listed ? value : NULL, ";")
        add_boot_device(subject, key, order);
    for (; !listed && *value; value++) {
        for (const GuestDiskSpec *disk = subject->spec->disks; disk; disk = disk->next) {
            const char *key = proxmox_find_key_for_disk(subject->disks, disk);
            if (!key || *value != (disk->cdrom ? 'd' : 'c'))
                continue;
            if (disk->cdrom || !only || strcmp(only, key) == 0)
                add_boot_device(subject, key, order);
        }
        if (*value == 'n')
            add_boot_device(subject, "net0", order);
    }

    /* In a dry run, a boot order that names only absent devices counts as unchanged. It takes
     * effect when one of those devices is added. */
    if (subject->trial && json_array_size(order) == 0 &&
        boot_order_has_only_hard_disks(subject->spec))
        return;
    subject->spec->boot = wire_strings_from_json(order);
    subject->spec->given.boot = json_array_size(order) > 0;
}

/* No-op reader for a key that other code looks up directly. */
static void parse_config_key_noop(const ProxmoxKeyContext *subject, const char *text)
{
}

static char *write_boot_order(const ProxmoxKeyContext *subject)
{
    g_autoptr(GString) text = g_string_new("order=");
    STRINGS_EACH (name, subject->spec->boot) {
        const char *key =
            proxmox_find_key_for_disk(subject->disks, guest_spec_disk(subject->spec, name));
        g_string_append_printf(text, "%s%s", EACH_INDEX(name) ? ";" : "", key ? key : name);
    }
    return subject->spec->boot.count ? g_strdup(text->str) : NULL;
}

/* ---- the schema tables ---- */

#define KEY(name, ...)    {name, 0, PROXMOX_SYNTAX_##__VA_ARGS__},
#define OPTION(name, ...) {name, PROXMOX_KEY_OPTION, PROXMOX_SYNTAX_##__VA_ARGS__},
#define GROUP(name, of)   {name, PROXMOX_KEY_GROUP | (of)},
#define GUEST(member)     GUEST_FIELD(GuestSpec, member)
#define DISK(member)      GUEST_FIELD(GuestDiskSpec, member)
#define NIC(member)       GUEST_FIELD(GuestNicSpec, member)
#define HOST(member)      GUEST_FIELD(GuestDeviceSpec, member)
#define NO_FIELD          .field = {NULL}
#define NONE              .values = ""

enum {
    DISKS = PROXMOX_KEY_DISK | PROXMOX_KEY_DEVICE,
    NICS = PROXMOX_KEY_NIC,
    HOSTS = PROXMOX_KEY_HOST | PROXMOX_KEY_DEVICE,
    DEVICE = PROXMOX_KEY_DEVICE,
    FIRST = PROXMOX_KEY_FIRST,
    KEEPS = PROXMOX_KEY_KEEPS,
    SECRET = PROXMOX_KEY_SECRET,
    ALWAYS = PROXMOX_KEY_ALWAYS,
    NATIVE = PROXMOX_KEY_NATIVE,
    QUIET = PROXMOX_KEY_QUIET,
    FACT = PROXMOX_KEY_FACT,
    LOCAL = PROXMOX_KEY_LOCAL,
    BASE64 = PROXMOX_KEY_BASE64,
};

static const ProxmoxKey vm_keys[] = {
#include "backend/formats/pveconf/schema_vm.inc"
    {NULL}};

static const ProxmoxKey ct_keys[] = {
#include "backend/formats/pveconf/schema_ct.inc"
    {NULL}};

const ProxmoxKey *proxmox_guest_config_schema(GuestKind kind)
{
    return kind == GUEST_KIND_CT ? ct_keys : vm_keys;
}
