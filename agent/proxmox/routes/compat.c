#include "agent/proxmox/routes/compat.h"

#include "backend/formats/pveconf/config.h"
#include "backend/wire/compat.h"
#include "backend/wire/message.h"

static const struct {
    GuestKind kind;
    const char *key, *value;
    const char *option; /* the value is one of this option, in a key that is given without it */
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

void proxmox_compat_add_defaults(GuestKind kind, json_t *keys)
{
    for (size_t i = 0; compat_keeps(COMPAT_CREATE_DEFAULTS) && i < G_N_ELEMENTS(defaults);
         i++) {
        const char *key = defaults[i].key, *option = defaults[i].option;
        const char *given = wire_get_string(keys, key, NULL);
        if (defaults[i].kind != kind)
            continue;
        g_autoptr(json_t) options =
            given && option ? proxmox_property_parse(given, NULL, NULL) : NULL;
        if (!given && !option)
            json_object_set_new(keys, key, json_string(defaults[i].value));
        else if (json_object_size(options) > 0 && !json_object_get(options, option))
            json_object_set_new(keys, key,
                                json_sprintf("%s,%s=%s", given, option, defaults[i].value));
    }
}

void proxmox_compat_add_keys(const GuestSpec *spec, json_t *config)
{
    static const char shown[] = "name|ostype|memory|swap|sockets|cores|machine|scsihw|vga|boot";
    if (!compat_keeps(COMPAT_CONFIG_KEYS))
        return;
    /* A guest that was never configured by keys shows these, too. */
    GuestSpec native = *spec;
    native.remembered = NULL;
    g_autoptr(json_t) all = proxmox_config_write(&native);
    JSON_MEMBERS (key, value, all)
        if (proxmox_is_one_of(key, shown) && !json_object_get(config, key))
            json_object_set(config, key, value);
    (void)json_object_update_missing_new(config, json_pack("{s:i}", "cpuunits", 100));
}
