#include "backend/guest/kvm/devices.h"

#include "backend/guest/fields.h"
#include "backend/wire/message.h"

#include <string.h>

typedef enum {
    TEXT,
    NUMBER,
    MEGABYTES, /* libvirt counts KiB */
    SWITCH,
} Form;

/* A field is an attribute. Of a switch, one of the two words may be NULL: no attribute. */
typedef struct {
    const char *name, *path, *attribute;
    Form form;
    const char *yes, *no;
} Row;

static const Row card_rows[] = {
    {"bridge", "source", "bridge", TEXT},
    {"model", "model", "type", TEXT},
    {"mac", "mac", "address", TEXT},
    {"vlan", "vlan/tag", "id", NUMBER},
    {"mtu", "mtu", "size", NUMBER},
    {"rate", "bandwidth/inbound", "average", MEGABYTES},
    {"rate", "bandwidth/outbound", "average", MEGABYTES},
    {"disconnect", "link", "state", SWITCH, "down", "up"},
    {NULL},
};

static const Row disk_rows[] = {
    {"cache", "driver", "cache", TEXT},
    {"discard", "driver", "discard", SWITCH, "unmap", "ignore"},
    {"ssd", "target", "rotation_rate", SWITCH, "1", NULL},
    {NULL},
};

static gboolean has_field(const Row *rows, const char *base)
{
    while (rows->name && strcmp(rows->name, base) != 0)
        rows++;
    return rows->name != NULL;
}

gboolean kvm_card_has_field(const char *base)
{
    return has_field(card_rows, base);
}

gboolean kvm_disk_has_field(const char *base)
{
    return has_field(disk_rows, base);
}

/* ---- finding ---- */

xmlNode *kvm_card_find(xmlNode *domain, int number)
{
    xmlNode *card = number < 0 ? NULL : kvm_edit_find(domain, "devices/interface");
    for (; card && number > 0; number--)
        card = kvm_edit_next(card);
    return card;
}

static const char *target_of(const xmlNode *disk)
{
    return kvm_xml_attribute(kvm_xml_child(disk, "target"), "dev");
}

xmlNode *kvm_device_find(xmlNode *domain, const char *name)
{
    g_autofree char *field = g_strconcat(name, ".", NULL);
    g_autofree char *alias = g_strconcat(KVM_ALIAS_PREFIX, name, NULL);
    if (guest_field_card(field) >= 0)
        return kvm_card_find(domain, guest_field_card(field));
    xmlNode *disk = kvm_edit_find(domain, "devices/disk");
    while (disk && g_strcmp0(target_of(disk), name) != 0 &&
           g_strcmp0(kvm_xml_attribute(kvm_xml_child(disk, "alias"), "name"), alias) != 0)
        disk = kvm_edit_next(disk);
    return disk;
}

static gboolean is_written(const xmlNode *disk)
{
    const char *device = kvm_xml_attribute(disk, "device");
    return (!device || strcmp(device, "disk") == 0) && !kvm_xml_child(disk, "readonly");
}

/* ---- writing ---- */

static char *text_of(const Row *row, const json_t *value)
{
    json_int_t number = json_integer_value(value);
    if (row->form == SWITCH)
        return g_strdup(json_is_true(value) ? row->yes : row->no);
    if (!json_is_integer(value))
        return g_strdup(json_string_value(value));
    return g_strdup_printf("%" JSON_INTEGER_FORMAT,
                           row->form == MEGABYTES ? number * 1000000 / 1024 : number);
}

/* libvirt refuses elements that say nothing, so they go with their last attribute. */
static void put_field(const Row *rows, xmlNode *device, const char *base, const json_t *value)
{
    for (const Row *row = rows; row->name; row++) {
        if (strcmp(row->name, base) != 0)
            continue;
        g_autofree char *text = text_of(row, value);
        xmlNode *element = kvm_edit_element(device, row->path);
        kvm_edit_attribute(element, row->attribute, text);
        while (element != device && !element->properties && !xmlFirstElementChild(element)) {
            xmlNode *above = element->parent;
            kvm_edit_drop(element);
            element = above;
        }
    }
}

void kvm_card_put(xmlNode *card, const char *base, const json_t *value)
{
    if (strcmp(base, "bridge") == 0) {
        kvm_edit_attribute(card, "type", "bridge");
        kvm_edit_remove(card, "source", NULL, NULL);
    }
    put_field(card_rows, card, base, value);
}

static void put_card(xmlNode *domain, int number, const json_t *changes)
{
    xmlNode *card = kvm_card_find(domain, number);
    if (!card && json_object_get(changes, guest_field_of_card(number, "bridge"))) {
        g_autofree char *mac = guest_mac_new();
        card = kvm_edit_add(kvm_edit_element(domain, "devices"), "interface", NULL);
        (void)kvm_edit_add(card, "mac", "address", mac, NULL);
        (void)kvm_edit_add(card, "model", "type", "virtio", NULL);
    }
    for (const Row *row = card_rows; card && row->name; row++) {
        const json_t *value = json_object_get(changes, guest_field_of_card(number, row->name));
        if (value)
            kvm_card_put(card, row->name, value);
    }
}

static void put_disks(xmlNode *domain, const char *name, const json_t *value)
{
    g_autofree char *device = guest_field_device(name);
    const xmlNode *named = device ? kvm_device_find(domain, device) : NULL;
    for (xmlNode *disk = kvm_edit_find(domain, "devices/disk"); disk;
         disk = kvm_edit_next(disk))
        if (device ? disk == named : is_written(disk))
            put_field(disk_rows, disk, guest_field_base(name), value);
}

void kvm_devices_put(xmlNode *domain, const json_t *changes)
{
    const char *name;
    json_t *value;
    for (int number = 0; number < GUEST_CARDS_MAX; number++)
        put_card(domain, number, changes);
    for (int number = GUEST_CARDS_MAX - 1; number >= 0; number--)
        if (guest_fields_remove_card(changes, number))
            kvm_edit_drop(kvm_card_find(domain, number));
    json_object_foreach((json_t *)(gintptr)changes, name, value)
    {
        put_disks(domain, name, value);
    }
}

/* ---- reading ---- */

static json_t *read_field(const Row *row, xmlNode *device)
{
    const char *text = kvm_xml_attribute(kvm_edit_find(device, row->path), row->attribute);
    guint64 number;
    if (row->form == SWITCH)
        return json_boolean(g_strcmp0(text, row->yes) == 0);
    if (row->form == TEXT)
        return text ? wire_string(text) : NULL;
    if (!kvm_xml_number(text, &number) || number > G_MAXUINT32)
        return NULL;
    return json_integer(
        (json_int_t)(row->form == MEGABYTES ? (number * 1024 + 500000) / 1000000 : number));
}

static void read_device(const Row *rows, xmlNode *device, const char *prefix, json_t *fields)
{
    for (const Row *row = rows; row->name; row++) {
        g_autofree char *name = g_strconcat(prefix, row->name, NULL);
        json_t *value = read_field(row, device);
        if (value)
            json_object_set_new(fields, name, value);
    }
}

/* What is said of all disks is what the first one has. */
void kvm_devices_read(xmlNode *domain, json_t *fields)
{
    xmlNode *device = kvm_card_find(domain, 0);
    if (!device)
        json_object_set_new(fields, "bridge", json_string("none"));
    for (int number = 0; device && number < GUEST_CARDS_MAX; device = kvm_edit_next(device))
        read_device(card_rows, device, guest_field_of_card(number++, ""), fields);
    gboolean first = TRUE;
    for (device = kvm_edit_find(domain, "devices/disk"); device;
         device = kvm_edit_next(device)) {
        if (!is_written(device) || !target_of(device))
            continue;
        g_autofree char *prefix = g_strconcat(target_of(device), ".", NULL);
        if (first)
            read_device(disk_rows, device, "", fields);
        read_device(disk_rows, device, prefix, fields);
        first = FALSE;
    }
}
