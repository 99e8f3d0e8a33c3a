#include "backend/guest/spec/spec.h"

#include "backend/base/error.h"
#include "backend/guest/spec/remembered.h"
#include "backend/wire/message.h"
#include "backend/wire/values/size_text.h"

#include <string.h>

#define PART(name, Type, FIELDS, ...)                                                          \
    const GuestSpecPart guest_spec_part_##name = {                                             \
        wire_spec_##name, (const WireMember[]){FIELDS(Type##_ROW){NULL}},                      \
        (const char *const[]){__VA_ARGS__, NULL}}
#define GuestSpec_ROW(type, member)       GUEST_FIELD(GuestSpec, member),
#define GuestDiskSpec_ROW(type, member)   GUEST_FIELD(GuestDiskSpec, member),
#define GuestNicSpec_ROW(type, member)    GUEST_FIELD(GuestNicSpec, member),
#define GuestDeviceSpec_ROW(type, member) GUEST_FIELD(GuestDeviceSpec, member),

PART(guest, GuestSpec, SPEC_GUEST_FIELDS, "arch", "nvram", "shared_memory", "osinfo",
     "distribution", "node_nameserver", "oci_image", "oci_digest", "oci_config", "copy_of",
     "unknown");
PART(disk, GuestDiskSpec, SPEC_DISK_FIELDS, "shareable");
PART(nic, GuestNicSpec, SPEC_NIC_FIELDS, "connection", "network");
PART(device, GuestDeviceSpec, SPEC_DEVICE_FIELDS, "id", "managed");

/* Describes a spec's linked list of disks, NICs or devices. `next` must be first in each. */
typedef struct {
    const char *key;
    const GuestSpecPart *part;
    size_t offset, size;
} List;

enum { DISKS, NICS, DEVICES, LISTS };

static const List lists[LISTS] = {
    {"disks", &guest_spec_part_disk, offsetof(GuestSpec, disks), sizeof(GuestDiskSpec)},
    {"nics", &guest_spec_part_nic, offsetof(GuestSpec, nics), sizeof(GuestNicSpec)},
    {"devices", &guest_spec_part_device, offsetof(GuestSpec, devices), sizeof(GuestDeviceSpec)},
};

static void **spec_list_head_pointer(const GuestSpec *spec, const List *list)
{
    return G_STRUCT_MEMBER_P((gintptr)spec, list->offset);
}

GuestSpec *guest_spec_new(GuestKind kind)
{
    const GuestSpec spec = {.kind = kind,
                            .memory_kept = g_ptr_array_new_with_free_func(g_free),
                            .values_kept = json_array()};
    return g_memdup2(&spec, sizeof spec);
}

GuestSpec *guest_spec_copy(const GuestSpec *spec)
{
    GuestSpec *copy = g_memdup2(spec, sizeof *spec);
    g_ptr_array_ref(copy->memory_kept);
    json_incref(copy->values_kept);

    for (const List *list = lists; list < lists + LISTS; list++)
        for (void **link = spec_list_head_pointer(copy, list); *link; link = *link)
            *link = guest_spec_own_pointer(copy, g_memdup2(*link, list->size));
    return copy;
}

void guest_spec_free(GuestSpec *spec)
{
    if (!spec)
        return;
    g_ptr_array_unref(spec->memory_kept);
    json_decref(spec->values_kept);
    g_free(spec);
}

void *guest_spec_own_pointer(GuestSpec *spec, void *block)
{
    g_ptr_array_add(spec->memory_kept, block);
    return block;
}

const char *guest_spec_strdup(GuestSpec *spec, const char *text)
{
    return text ? guest_spec_own_pointer(spec, g_strdup(text)) : NULL;
}

json_t *guest_spec_own_json_ref(GuestSpec *spec, json_t *value)
{
    json_array_append_new(spec->values_kept, value);
    return value;
}

/* ---- disks, NICs and devices ---- */

static void *append_new_item_to_spec(GuestSpec *spec, const List *list)
{
    void **link = spec_list_head_pointer(spec, list);
    while (*link)
        link = *link;
    return *link = guest_spec_own_pointer(spec, g_malloc0(list->size));
}

GuestDiskSpec *guest_spec_add_disk(GuestSpec *spec)
{
    return append_new_item_to_spec(spec, &lists[DISKS]);
}

GuestNicSpec *guest_spec_add_nic(GuestSpec *spec, gint64 index)
{
    GuestNicSpec *nic = append_new_item_to_spec(spec, &lists[NICS]);
    GUEST_SET(nic, index, index);
    return nic;
}

GuestDeviceSpec *guest_spec_add_device(GuestSpec *spec)
{
    return append_new_item_to_spec(spec, &lists[DEVICES]);
}

void guest_spec_remove_device(GuestSpec *spec, const void *item)
{
    for (const List *list = lists; list < lists + LISTS; list++)
        for (void **link = spec_list_head_pointer(spec, list); *link; link = *link)
            if (*link == item) {
                *link = *(void *const *)item;
                return;
            }
}

GuestDiskSpec *guest_spec_disk(const GuestSpec *spec, const char *name)
{
    GuestDiskSpec *labelled = NULL;
    for (GuestDiskSpec *disk = spec && name ? spec->disks : NULL; disk; disk = disk->next) {
        if (g_strcmp0(disk->name, name) == 0)
            return disk;
        if (!labelled && g_strcmp0(disk->label, name) == 0)
            labelled = disk;
    }
    return labelled;
}

GuestDeviceSpec *guest_spec_find_device(const GuestSpec *spec, const char *name)
{
    GuestDeviceSpec *device = spec && name ? spec->devices : NULL;
    while (device && g_strcmp0(device->name, name) != 0)
        device = device->next;
    return device;
}

const char *guest_device_name_prefix(const char *kind)
{
    static const char *const stems[][2] = {
        {"pci", "hostpci"}, {"usb", "usb"}, {"directory", "virtiofs"}, {"device", "dev"}};
    for (size_t i = 0; i < G_N_ELEMENTS(stems); i++)
        if (g_strcmp0(kind, stems[i][0]) == 0)
            return stems[i][1];
    return "hostdev";
}

void guest_spec_name_devices(GuestSpec *spec)
{
    for (GuestDeviceSpec *device = spec->devices; device; device = device->next)
        for (int number = 0; !device->name; number++) {
            g_autofree char *name =
                g_strdup_printf("%s%d", guest_device_name_prefix(device->kind), number);
            if (!guest_spec_find_device(spec, name))
                device->name = guest_spec_strdup(spec, name);
        }
}

gboolean guest_spec_can_hotplug(const GuestSpec *spec, const char *resource)
{
    return spec->hotplug && strstr(spec->hotplug, resource);
}

gint64 guest_spec_count_vcpus(const GuestSpec *spec, gboolean all)
{
    return spec->vcpus && !all ? spec->vcpus
                               : CLAMP(spec->sockets, 1, 4096) * CLAMP(spec->cores, 1, 4096) *
                                     CLAMP(spec->threads, 1, 4096);
}

gint64 guest_spec_hugepage_size(const GuestSpec *spec)
{
    return g_strcmp0(spec->hugepages, "1G") == 0   ? 1 << 30
           : g_strcmp0(spec->hugepages, "2M") == 0 ? 2 << 20
                                                   : 0;
}

GuestDiskSpec *guest_spec_find_cloud_init_disk(const GuestSpec *spec)
{
    GuestDiskSpec *disk = spec ? spec->disks : NULL;
    while (disk && !disk->seed)
        disk = disk->next;
    return disk;
}

GuestNicSpec *guest_spec_nic(const GuestSpec *spec, gint64 index)
{
    GuestNicSpec *nic = spec ? spec->nics : NULL;
    while (nic && nic->index != index)
        nic = nic->next;
    return nic;
}

GuestNicSpec *guest_spec_nic_by_mac(const GuestSpec *spec, const char *mac)
{
    GuestNicSpec *nic = spec && mac ? spec->nics : NULL;
    while (nic && (!nic->mac || g_ascii_strcasecmp(nic->mac, mac) != 0))
        nic = nic->next;
    return nic;
}

int guest_nic_index(const char *name)
{
    guint64 index;
    return name && g_str_has_prefix(name, "net") &&
                   g_ascii_string_to_unsigned(name + strlen("net"), 10, 0, GUEST_NICS_MAX - 1,
                                              &index, NULL)
               ? (int)index
               : -1;
}

GuestNicSpec *guest_spec_find_old_nic(const GuestSpec *old, const GuestSpec *spec,
                                      const GuestNicSpec *nic)
{
    GuestNicSpec *there = guest_spec_nic(old, nic->index);
    /* A container's NIC is matched by its index. For a VM, try the same index first, since two
     * NICs may have the same MAC address. */
    if (spec->kind == GUEST_KIND_CT || (there && g_strcmp0(there->mac, nic->mac) == 0))
        return there;
    GuestNicSpec *same = guest_spec_nic_by_mac(old, nic->mac);
    return same ? same : there && !guest_spec_nic_by_mac(spec, there->mac) ? there : NULL;
}

void guest_spec_set_disk_source(GuestSpec *spec, GuestDiskSpec *disk,
                                const VolumeLocator *address)
{
    disk->address = address ? *address : (VolumeLocator){0};
    disk->address.path = guest_spec_own_pointer(spec, g_strdup(disk->address.path));
    disk->address.network = guest_spec_own_json_ref(spec, json_incref(disk->address.network));
    disk->source = disk->address.kind == STORAGE_AT_NETWORK
                       ? wire_get_string(disk->address.network, "name", NULL)
                       : disk->address.path;
    disk->volume = disk->source;
}

/* ---- table-driven field access ---- */

const WireMember *guest_spec_find_field(const GuestSpecPart *part, const char *name)
{
    const WireMember *field = part->fields;
    while (field->name && strcmp(field->name, name) != 0)
        field++;
    return field->name ? field : NULL;
}

gboolean guest_field_applies(const GuestSpecPart *part, const WireMember *field, GuestKind kind)
{
    g_autoptr(json_t) guest = json_pack("{s:s}", "type", guest_kind_name(kind));
    return wire_parameter_condition_holds(&part->rows[field - part->fields], guest);
}

json_t *guest_field_get(const WireMember *field, const void *object)
{
    g_autoptr(json_t) one = wire_struct_write((const WireMember[]){*field, {0}}, object);
    return json_incref(json_object_get(one, field->name));
}

gboolean guest_field_set(GuestSpec *spec, const WireMember *field, void *object, json_t *value)
{
    wire_struct_read((const WireMember[]){*field, {0}},
                     guest_spec_own_json_ref(spec, json_pack("{s:o*}", field->name, value)),
                     object);
    if (g_str_equal(field->name, "remembered"))
        guest_spec_set_proxmox_keys(spec, spec->remembered);
    return G_STRUCT_MEMBER(bool, object, field->given_offset);
}

gboolean guest_field_differs(const WireMember *field, const void *old, const void *object)
{
    g_autoptr(json_t) before = guest_field_get(field, old);
    g_autoptr(json_t) after = guest_field_get(field, object);
    if (after)
        return !json_equal(before, after);
    return json_is_string(before) || json_is_true(before) || json_integer_value(before) != 0 ||
           json_array_size(before) > 0;
}

gboolean guest_device_differs(const GuestDeviceSpec *old, const GuestDeviceSpec *device)
{
    const WireMember *field = guest_spec_part_device.fields;
    while (
        old && device && field->name &&
        !(guest_field_differs(field, old, device) && guest_field_differs(field, device, old)))
        field++;
    return field->name != NULL;
}

/* ---- the JSON form ---- */

json_t *guest_spec_to_json(const GuestSpec *spec)
{
    json_t *json = wire_struct_write(guest_spec_part_guest.fields, spec);
    for (const List *list = lists; list < lists + LISTS; list++) {
        json_t *items = json_array();
        for (void **item = *spec_list_head_pointer(spec, list); item; item = *item)
            json_array_append_new(items, wire_struct_write(list->part->fields, item));
        json_object_set_new(json, list->key, items);
    }
    return json;
}

/* Returns a copy of a field's value, with a size such as "512M" in bytes. "512" is left to be
 * refused: it is bytes in JSON, but MiB in an option. */
static json_t *read_field_value(const WireParameter *row, const json_t *value)
{
    const char *text = json_string_value(value);
    if (row->type != WIRE_TYPE_BYTES || !text || size_text_is_bare(text))
        return json_deep_copy(value);

    guint64 bytes = 0;
    if (!size_text_parse(row, text, &bytes))
        return json_deep_copy(value);
    return json_integer((json_int_t)bytes);
}

/* where: prefix for field names in errors, such as "nics[1]." or "". */
static gboolean parse_spec_part_from_json(GuestSpec *spec, const GuestSpecPart *part,
                                          void *object, const json_t *json, const char *where,
                                          GError **error)
{
    if (!json_is_object(json))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "spec",
                               "a spec and each of its disks and NICs must be a JSON object");
    JSON_MEMBERS (key, value, json) {
        const WireMember *field = guest_spec_find_field(part, key);
        g_autofree char *name = g_strconcat(where, key, NULL);
        if (!field)
            return wire_fail_field(error, WIRE_ERROR_PARAMS, name,
                                   "a guest spec has no field '%s'", name);

        const WireParameter *row = &part->rows[field - part->fields];
        if (guest_field_set(spec, field, object, read_field_value(row, value)) ||
            json_is_null(value))
            continue;

        g_autofree char *expected =
            row->type == WIRE_TYPE_BYTES
                ? g_strdup("a whole number of bytes, or a string with a unit, such as \"512M\"")
                : wire_parameter_describe_valid_values(row);
        return wire_fail_field(error, WIRE_ERROR_PARAMS, name, "%s must be %s", name, expected);
    }
    return TRUE;
}

static gboolean parse_spec_list_field(GuestSpec *spec, const List *list, const json_t *items,
                                      GError **error)
{
    if (items && (!json_is_array(items) || json_array_size(items) > GUEST_DISKS_MAX))
        return wire_fail_field(error, WIRE_ERROR_PARAMS, list->key,
                               "%s must be a list of at most %d objects", list->key,
                               GUEST_DISKS_MAX);

    JSON_EACH (item, items) {
        g_autofree char *where = g_strdup_printf("%s[%zu].", list->key, EACH_INDEX(item));
        if (!parse_spec_part_from_json(spec, list->part, append_new_item_to_spec(spec, list),
                                       item, where, error))
            return FALSE;
    }
    return TRUE;
}

GuestSpec *guest_spec_from_json(GuestKind kind, const json_t *json, GError **error)
{
    g_autoptr(GuestSpec) spec = guest_spec_new(kind);
    g_autoptr(json_t) fields = json_copy((json_t *)(gintptr)json);

    for (const List *list = lists; list < lists + LISTS; list++) {
        if (!parse_spec_list_field(spec, list, json_object_get(json, list->key), error))
            return NULL;
        (void)json_object_del(fields, list->key);
    }

    gint64 next = 0;
    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        GUEST_SET(nic, index, WIRE_OR(*nic, index, next));
        next = MIN(nic->index, GUEST_NICS_MAX) + 1;
    }

    if (!parse_spec_part_from_json(spec, &guest_spec_part_guest, spec, fields, "", error))
        return NULL;
    return g_steal_pointer(&spec);
}
