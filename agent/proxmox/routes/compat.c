#include "agent/proxmox/routes/compat.h"

#include "backend/formats/pveconf/config.h"
#include "backend/wire/compat.h"
#include "backend/wire/message.h"

#include <string.h>

static const struct {
    GuestKind kind;
    const char *key, *value;
    const char *option; /* if set, `value` is the default of this sub-option of `key` */
} defaults[] = {
    {GUEST_KIND_VM, "memory", "2048"},
    {GUEST_KIND_VM, "ostype", "l26"},
    {GUEST_KIND_VM, "cpu", "x86-64-v2-AES"},
    {GUEST_KIND_VM, "machine", "q35"},
    {GUEST_KIND_VM, "scsihw", "virtio-scsi-pci"},
    {GUEST_KIND_VM, "agent", "1"},
    {GUEST_KIND_VM, "serial0", "socket"},
    {GUEST_KIND_VM, "rng0", "source=/dev/urandom"},
    {GUEST_KIND_CT, "memory", "2048"},
    {GUEST_KIND_CT, "cores", "1"},
    {GUEST_KIND_CT, "rootfs", "0"},
    {GUEST_KIND_CT, "features", "nesting=1"},
    {GUEST_KIND_CT, "features", "1", "nesting"},
    {GUEST_KIND_CT, "net0", "dhcp", "ip"},
};

static int compare_version_strings(const void *a, const void *b)
{
    return strverscmp(*(char *const *)a, *(char *const *)b);
}

/* Returns a device's letter in `boot`: c for a disk, d for a CD drive, n for the network. */
static char boot_order_letter(const char *key, const char *value)
{
    if (g_str_equal(key, "net0"))
        return 'n';
    if (!g_regex_match_simple("^(ide|sata|scsi|virtio)[0-9]", key, 0, 0) ||
        strstr(value, "cloudinit"))
        return '-';
    return strstr(value, "media=cdrom") ? 'd' : 'c';
}

/* Converts the letters of `boot` (such as "cdn") into a device list at creation, as 0.1.0 did.
 * A device that is added later is then not booted from. */
static void fix_boot_order(json_t *keys)
{
    const char *letters = wire_get_string(keys, "boot", "cdn");
    const char *only = wire_get_string(keys, "bootdisk", NULL);
    g_auto(GStrv) names = proxmox_sorted_keys(keys);
    g_autoptr(GString) order = g_string_new(NULL);
    if (letters[strspn(letters, "acdn")])
        return;

    qsort(names, g_strv_length(names), sizeof *names, compare_version_strings);
    for (; *letters; letters++)
        for (char **name = names; *name; name++) {
            const char *text = wire_get_string(keys, *name, "");
            char letter = boot_order_letter(*name, text);
            if (*text && letter == *letters &&
                (letter != 'c' || !only || g_str_equal(only, *name)))
                g_string_append_printf(order, "%s%s", order->len ? ";" : "order=", *name);
        }

    if (order->len)
        json_object_set_new(keys, "boot", json_string(order->str));
}

void proxmox_compat_add_cloudinit_defaults(const json_t *config, json_t *keys)
{
    gboolean adds_seed = FALSE;
    JSON_MEMBERS (key, value, keys)
        adds_seed |=
            g_regex_match_simple("^[^,]+:cloudinit(,|$)", wire_get_string(keys, key, ""), 0, 0);
    if (adds_seed && compat_emulates(COMPAT_CREATE_DEFAULTS) &&
        !json_object_get(config, "ciupgrade"))
        (void)json_object_update_missing_new(keys, json_pack("{s:s}", "ciupgrade", "0"));
}

void proxmox_compat_add_create_defaults(GuestKind kind, json_t *keys)
{
    if (!compat_emulates(COMPAT_CREATE_DEFAULTS))
        return;

    if (kind == GUEST_KIND_VM) {
        fix_boot_order(keys);
        proxmox_compat_add_cloudinit_defaults(NULL, keys);
    }

    for (size_t i = 0; i < G_N_ELEMENTS(defaults); i++) {
        const char *key = defaults[i].key, *option = defaults[i].option;
        const char *given = wire_get_string(keys, key, NULL);
        if (defaults[i].kind != kind)
            continue;

        g_autoptr(json_t) options =
            given && option ? proxmox_property_parse(given, NULL, NULL) : NULL;
        if (!given && !option)
            json_object_set_new(keys, key, json_string(defaults[i].value));
        else if (json_object_size(options) > 0 && !json_object_get(options, option))
            wire_set_string_printf(keys, key, "%s,%s=%s", given, option, defaults[i].value);
    }
}

/* Sorts by Proxmox key (the label, e.g. scsi0). The cloud-init seed has none, and is last. */
static gboolean disk_sorts_before(const GuestDiskSpec *disk, const GuestDiskSpec *other)
{
    return disk->label && (!other->label || strverscmp(disk->label, other->label) < 0);
}

void proxmox_compat_sort_disks(GuestSpec *spec)
{
    if (spec->kind != GUEST_KIND_VM || !compat_emulates(COMPAT_CREATE_DEFAULTS))
        return;

    GuestDiskSpec *rest = g_steal_pointer(&spec->disks);
    while (rest) {
        GuestDiskSpec *disk = rest, **link = &spec->disks;
        rest = disk->next;
        while (*link && !disk_sorts_before(disk, *link))
            link = &(*link)->next;
        disk->next = *link;
        *link = disk;
    }
}

/* Returns a container's key as 0.1.0 formatted it, or NULL if identical. The root had no size,
 * and a NIC's options were sorted, except that ip=dhcp came last. The caller frees it. */
static char *format_legacy_ct_config_value(const char *key, const char *text)
{
    gboolean is_nic = proxmox_key_matches_pattern("net[n]", key);
    if (!text || !(is_nic || g_str_equal(key, "rootfs")))
        return NULL;

    g_autoptr(json_t) options = proxmox_property_parse(text, "file", NULL);
    gboolean dhcp = g_str_equal(wire_get_string(options, "ip", ""), "dhcp");
    (void)json_object_del(options, dhcp ? "ip" : "size");
    g_autofree char *rest = options ? proxmox_property_print(options, "file") : NULL;
    return rest ? g_strconcat(rest, dhcp ? ",ip=dhcp" : "", NULL) : NULL;
}

static json_t *sorted_tags(const char *text)
{
    g_auto(GStrv) tags = g_regex_split_simple("[;, ]+", text, 0, 0);
    qsort(tags, g_strv_length(tags), sizeof *tags, wire_compare_strings);
    g_autofree char *sorted = g_strjoinv(";", tags);
    return wire_json_string_new(sorted);
}

void proxmox_compat_add_config_keys(const GuestSpec *spec, json_t *config)
{
    static const char shown[] =
        "name|ostype|memory|swap|sockets|cores|machine|scsihw|vga|boot|lxc";
    if (!compat_emulates(COMPAT_CONFIG_KEYS))
        return;

    /* Show these keys as for a guest that was never configured through Proxmox keys. */
    GuestSpec native = *spec;
    guest_spec_set_proxmox_keys(&native, NULL);
    g_autoptr(json_t) all = proxmox_config_from_spec(&native);
    JSON_MEMBERS (key, value, all)
        if (proxmox_word_is_one_of(key, shown) &&
            (!json_object_get(config, key) || proxmox_word_is_one_of(key, "machine|boot|lxc")))
            json_object_set(config, key, value);

    JSON_MEMBERS (key, value, config) {
        g_autofree char *old =
            spec->kind == GUEST_KIND_CT
                ? format_legacy_ct_config_value(key, json_string_value(value))
                : NULL;
        if (old)
            wire_set_string(config, key, old);
    }

    if (json_object_get(config, "tags"))
        json_object_set_new(config, "tags", sorted_tags(wire_get_string(config, "tags", "")));
    (void)json_object_update_missing_new(config, json_pack("{s:i}", "cpuunits", 100));
}
