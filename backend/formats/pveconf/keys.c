#include "backend/formats/pveconf/keys.h"

#include "backend/formats/pveconf/property.h"
#include "backend/wire/message.h"

#include <string.h>

/* ---- rows ---- */

gboolean proxmox_key_is_option(const ProxmoxKey *row)
{
    return row->role & PROXMOX_KEY_OPTION;
}

const ProxmoxKey *proxmox_key_find(GuestKind kind, const char *name)
{
    for (const ProxmoxKey *key = proxmox_guest_config_schema(kind); key->name; key++)
        if (!proxmox_key_is_option(key) && proxmox_key_matches_pattern(key->name, name))
            return key;
    return NULL;
}

const ProxmoxKey *proxmox_key_first_row(const ProxmoxKey *key)
{
    while (key->role & PROXMOX_KEY_GROUP)
        key++;
    return key;
}

const ProxmoxKey *proxmox_key_next_option(const ProxmoxKey *row)
{
    return proxmox_key_is_option(row) && proxmox_key_is_option(row + 1) ? row + 1 : NULL;
}

const ProxmoxKey *proxmox_key_find_option(const ProxmoxKey *key, const char *option)
{
    const ProxmoxKey *row = proxmox_key_first_row(key);
    while (row && !proxmox_word_is_one_of(option, row->name))
        row = proxmox_key_next_option(row);
    return row;
}

static gint compare_by_row(gconstpointer a, gconstpointer b, gpointer kind)
{
    const char *one = *(char *const *)a, *other = *(char *const *)b;
    ptrdiff_t distance =
        proxmox_key_find(*(GuestKind *)kind, one) - proxmox_key_find(*(GuestKind *)kind, other);
    return distance ? (gint)distance : strverscmp(one, other);
}

GPtrArray *proxmox_key_list_for_guest(const ProxmoxKeyContext *guest, const json_t *more)
{
    GuestKind kind = guest->spec->kind;
    g_autoptr(json_t) all = json_copy((json_t *)(gintptr)more);
    GPtrArray *names = g_ptr_array_new_with_free_func(g_free);

    (void)json_object_update(all, guest->config);
    HASH_EACH (void, disk, guest->disks)
        json_object_set_new(all, HASH_KEY(disk), json_null());
    for (const GuestDeviceSpec *device = guest->spec->devices; device; device = device->next)
        (void)json_object_set_new(all, device->name, json_null());

    for (const ProxmoxKey *key = proxmox_guest_config_schema(kind); key->name; key++) {
        g_autofree char *stem = g_strndup(key->name, strcspn(key->name, "["));
        if (!proxmox_key_is_option(key) && !strchr(key->name, '['))
            json_object_set_new(all, key->name, json_null());
        for (const GuestNicSpec *nic = guest->spec->nics; nic && key->role & PROXMOX_KEY_NIC;
             nic = nic->next) {
            g_autofree char *numbered = g_strdup_printf("%s%d", stem, (int)nic->index);
            json_object_set_new(all, numbered, json_null());
        }
    }

    JSON_MEMBERS (name, unused, all)
        if (proxmox_key_find(kind, name))
            g_ptr_array_add(names, g_strdup(name));
    g_ptr_array_sort_with_data(names, compare_by_row, &kind);
    return names;
}

/* ---- the options of a key ---- */

static const char *name_of_positional_option(const ProxmoxKey *key)
{
    const ProxmoxKey *row = proxmox_key_first_row(key);
    return row->flags & PROXMOX_KEY_FIRST ? row->name : NULL;
}

json_t *proxmox_key_split_options(const ProxmoxKey *key, const char *text, GError **error)
{
    static const char *const models[] = {
        "virtio",   "e1000",         "e1000e",        "rtl8139",      "vmxnet3",
        "pcnet",    "ne2k_pci",      "ne2k_isa",      "i82551",       "i82557b",
        "i82559er", "e1000-82540em", "e1000-82544gc", "e1000-82545em"};

    if (!(key->role & PROXMOX_KEY_GROUP))
        return json_pack("{s:s*}", key->name, text);

    const char *first = name_of_positional_option(key);
    json_t *options = proxmox_property_parse(text ? text : "", first, error);
    if (g_strcmp0(first, "file") == 0 &&
        json_object_set(options, "file", json_object_get(options, "volume")) == 0)
        (void)json_object_del(options, "volume");

    /* A NIC's model may be the key of its MAC address: virtio=02:00:00:00:00:01. */
    for (size_t i = 0; g_strcmp0(first, "model") == 0 && i < G_N_ELEMENTS(models); i++)
        if (json_object_set(options, "macaddr", json_object_get(options, models[i])) == 0) {
            json_object_set_new(options, "model", json_string(models[i]));
            (void)json_object_del(options, models[i]);
        }
    return options;
}

json_t *proxmox_key_join_options(const ProxmoxKey *key, json_t *options)
{
    if (!(key->role & PROXMOX_KEY_GROUP))
        return json_incref(json_object_get(options, key->name));

    g_autoptr(json_t) parts = json_copy(options);
    const char *model = wire_get_string(options, "model", NULL),
               *mac = wire_get_string(options, "macaddr", NULL);
    if (model && mac) {
        wire_set_string_printf(parts, "model", "%s=%s", model, mac);
        (void)json_object_del(parts, "macaddr");
    }

    /* A container's NIC begins with name=, and scripts rely on that. */
    const char *ifname = wire_get_string(options, "name", NULL);
    if (ifname)
        wire_set_string_printf(parts, "name", "name=%s", ifname);

    const char *first = proxmox_key_first_row(key)->syntax == PROXMOX_SYNTAX_NUMBER
                            ? NULL
                            : name_of_positional_option(key);
    g_autofree char *text = proxmox_property_print(parts, ifname ? "name" : first);
    return *text ? wire_json_string_new(text) : NULL;
}
