#include "backend/guest/spec/remembered.h"

#include "backend/wire/message.h"

/* JSON key of a pending rename; the value is [current name, pending name]. */
#define NEXT_NAME "next-name"

void guest_spec_set_proxmox_keys(GuestSpec *spec, const char *text)
{
    g_autoptr(json_t) keys = text ? json_loads(text, 0, NULL) : NULL;
    g_auto(GStrv) features = g_strsplit(wire_get_string(keys, "features", ""), ",", -1);
    const json_t *names = json_object_get(keys, NEXT_NAME);

    spec->remembered = guest_spec_strdup(spec, text);
    spec->disks_in_folder = spec->iso_as_disk = spec->follows_node_dns = text != NULL;
    spec->named_by_host = text && spec->kind == GUEST_KIND_CT;
    spec->wants_mknod = g_strv_contains((const char *const *)features, "mknod=1");
    spec->rename.from = guest_spec_strdup(spec, json_string_value(json_array_get(names, 0)));
    spec->rename.to = guest_spec_strdup(spec, json_string_value(json_array_get(names, 1)));
}

const char *guest_spec_pending_new_name(const GuestSpec *spec)
{
    return spec->name && g_strcmp0(spec->rename.from, spec->name) == 0 ? spec->rename.to : NULL;
}

void guest_spec_set_pending_name(GuestSpec *spec, const char *name)
{
    g_autoptr(json_t) keys = json_loads(spec->remembered ? spec->remembered : "{}", 0, NULL);
    if (name ? json_object_set_new(keys, NEXT_NAME, json_pack("[s,s]", spec->name, name)) != 0
             : json_object_del(keys, NEXT_NAME) != 0)
        return;
    g_autofree char *text = json_dumps(keys, JSON_COMPACT | JSON_SORT_KEYS);
    guest_spec_set_proxmox_keys(spec, text);
}

GuestSpec guest_spec_copy_with_pending_name(const GuestSpec *spec)
{
    GuestSpec renamed = *spec;
    const char *next = guest_spec_pending_new_name(spec);
    renamed.name = next ? next : spec->name;
    return renamed;
}

const char *guest_spec_display_name(const GuestSpec *spec)
{
    const char *alias =
        spec->named_by_host ? spec->hostname : guest_spec_pending_new_name(spec);
    return g_strcmp0(alias, spec->name) != 0 ? alias : NULL;
}

gboolean guest_spec_disk_keeps_zeroes(const GuestSpec *spec, const GuestDiskSpec *disk)
{
    if (!spec->remembered || !disk->label)
        return FALSE;

    g_autoptr(json_t) keys = json_loads(spec->remembered, 0, NULL);
    return g_regex_match_simple("(^|,)detect_zeroes=(0|no|off|false)(,|$)",
                                wire_get_string(keys, disk->label, ""), 0, 0);
}
