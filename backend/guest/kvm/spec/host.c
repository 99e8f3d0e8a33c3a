/* The node's devices and directories in libvirt's XML: see spec.h.
 *
 * A device's name is its alias ua-NAME. Each further function of a PCI card is a <hostdev> of
 * its own, with the alias ua-NAME-1 and so on. */
#include "backend/guest/kvm/spec/fields.h"

#include <string.h>

static gboolean is_filesystem_element(const xmlNode *element)
{
    return xmlStrEqual(element->name, BAD_CAST "filesystem");
}

/* Returns NULL if the element is not a host device or directory. */
static const char *read_hostdev_kind(const xmlNode *element)
{
    if (is_filesystem_element(element))
        return "directory";
    return xmlStrEqual(element->name, BAD_CAST "hostdev") ? kvm_xml_attribute(element, "type")
                                                          : NULL;
}

static guint parse_number(const char *text)
{
    return text ? (guint)g_ascii_strtoull(text, NULL, 0) : 0;
}

/* Returns the source in the format of host_devices.h, or a mediated device's UUID. Returns NULL
 * for any other form. */
static char *read_host_device_source(xmlNode *element)
{
    static const char *const places[] = {"file", "dev", "dir", "name", "volume"};
    xmlNode *address = kvm_edit_find_element(element, "source/address");
    for (size_t i = 0; is_filesystem_element(element) && i < G_N_ELEMENTS(places); i++)
        if (kvm_xml_attribute_at(element, "source", places[i]))
            return g_strdup(kvm_xml_attribute_at(element, "source", places[i]));

    if (kvm_xml_attribute(address, "slot"))
        return g_strdup_printf("%04x:%02x:%02x.%x",
                               parse_number(kvm_xml_attribute(address, "domain")),
                               parse_number(kvm_xml_attribute(address, "bus")),
                               parse_number(kvm_xml_attribute(address, "slot")),
                               parse_number(kvm_xml_attribute(address, "function")));
    if (kvm_edit_find_element(element, "source/vendor"))
        return g_strdup_printf(
            "%04x:%04x", parse_number(kvm_xml_attribute_at(element, "source/vendor", "id")),
            parse_number(kvm_xml_attribute_at(element, "source/product", "id")));
    return g_strdup(kvm_xml_attribute(address, "uuid"));
}

/* Returns the name in the element's alias, or NULL if invalid for this kind of device. */
static char *device_name_from_alias(xmlNode *element)
{
    const char *alias = kvm_xml_attribute_at(element, "alias", "name");
    g_autofree char *form =
        g_strconcat("^" KVM_ALIAS_PREFIX, guest_device_name_prefix(read_hostdev_kind(element)),
                    "[0-9]{1,3}(-[0-9]+)?$", NULL);
    if (!alias || !g_regex_match_simple(form, alias, G_REGEX_RAW, 0))
        return NULL;
    alias += strlen(KVM_ALIAS_PREFIX);
    return g_strndup(alias, strcspn(alias, "-"));
}

static GuestDeviceSpec *parse_host_device_element(xmlNode *element, GuestSpec *spec)
{
    const char *name = guest_spec_own_pointer(spec, device_name_from_alias(element));
    const char *source = guest_spec_own_pointer(spec, read_host_device_source(element));
    GuestDeviceSpec *device = guest_spec_find_device(spec, name);
    if (device && device->source && source && g_str_equal(device->kind, "pci")) {
        device->source =
            guest_spec_own_pointer(spec, g_strconcat(device->source, ";", source, NULL));
        return device;
    }

    name = device ? NULL : name;
    device = guest_spec_add_device(spec);
    *device = (GuestDeviceSpec){
        .name = name,
        .kind = guest_spec_strdup(spec, read_hostdev_kind(element)),
        .source = source,
        .target = guest_spec_strdup(spec, kvm_xml_attribute_at(element, "target", "dir")),
        .readonly = kvm_xml_child(element, "readonly") != NULL,
        .optional = kvm_device_is_optional(element),
        .no_rom = kvm_edit_find_element(element, "rom[@bar=off]") != NULL,
        .rom = guest_spec_strdup(spec, kvm_xml_attribute_at(element, "rom", "file")),
        .managed = kvm_xml_has_attribute(element, "managed", "yes"),
        .located = true};
    return device;
}

void kvm_hostdevs_read(xmlNode *domain, GuestSpec *spec, GHashTable *owners)
{
    xmlNode *one = xmlFirstElementChild(kvm_edit_find_element(domain, "devices"));
    for (; one; one = xmlNextElementSibling(one)) {
        GuestDeviceSpec *device =
            read_hostdev_kind(one) ? parse_host_device_element(one, spec) : NULL;
        if (device && owners)
            g_hash_table_insert(owners, one, device);
    }
    guest_spec_name_devices(spec);
}

xmlNode *kvm_spec_find_hostdev(KvmXml *xml, const GuestDeviceSpec *device, const char *source)
{
    xmlNode *one = xmlFirstElementChild(kvm_edit_find_element(kvm_xml_root(xml), "devices"));
    for (; one; one = xmlNextElementSibling(one)) {
        g_autofree char *its = read_hostdev_kind(one) ? read_host_device_source(one) : NULL;
        if (its && g_str_equal(its, source) &&
            g_strcmp0(read_hostdev_kind(one), device->kind) == 0 &&
            g_strcmp0(kvm_xml_attribute_at(one, "target", "dir"), device->target) == 0)
            break;
    }
    return one;
}

/* ---- writing ---- */

static void set_hex_attribute(xmlNode *element, const char *attribute, const char *digits)
{
    g_autofree char *number = g_strconcat("0x", digits, NULL);
    kvm_edit_set_attr(element, attribute, number);
}

static void write_hostdev_source(xmlNode *element, const GuestDeviceSpec *device,
                                 const char *source)
{
    static const char *const parts[] = {"domain", "bus", "slot", "function"};
    g_auto(GStrv) numbers = g_strsplit_set(source, ":.", G_N_ELEMENTS(parts));

    kvm_edit_remove_children(element, "source", NULL, NULL);
    xmlNode *from = kvm_edit_add_element(
        element, "source", "dir", is_filesystem_element(element) ? source : NULL,
        "startupPolicy", device->optional ? "optional" : NULL, NULL);
    for (guint i = 0; !is_filesystem_element(element) && numbers[i]; i++)
        if (g_str_equal(device->kind, "pci"))
            set_hex_attribute(kvm_edit_ensure_element(from, "address"), parts[i], numbers[i]);
        else
            set_hex_attribute(kvm_edit_ensure_element(from, i ? "product" : "vendor"), "id",
                              numbers[i]);
}

static xmlNode *add_hostdev_element(xmlNode *devices, const GuestDeviceSpec *device,
                                    guint function)
{
    g_autofree char *alias =
        function ? g_strdup_printf(KVM_ALIAS_PREFIX "%s-%u", device->name, function)
                 : g_strconcat(KVM_ALIAS_PREFIX, device->name, NULL);
    gboolean directory = g_str_equal(device->kind, "directory");
    xmlNode *element = directory
                           ? kvm_edit_add_element(devices, "filesystem", "type", "mount",
                                                  "accessmode", "passthrough", NULL)
                           : kvm_edit_add_element(devices, "hostdev", "mode", "subsystem",
                                                  "type", device->kind, "managed", "yes", NULL);

    if (directory)
        (void)kvm_edit_add_element(element, "driver", "type", "virtiofs", NULL);
    (void)kvm_edit_add_element(element, "alias", "name", alias, NULL);
    return element;
}

/* On a multifunction device, only the first function gets the ROM file. */
static void write_pci_rom_xml(xmlNode *element, const GuestDeviceSpec *device, gboolean first)
{
    xmlNode *rom = kvm_edit_ensure_element(element, "rom");
    if (device->no_rom || kvm_edit_find_element(element, "rom[@bar=off]"))
        kvm_edit_set_attr(rom, "bar", device->no_rom ? "off" : NULL);
    if (first)
        kvm_edit_set_attr(rom, "file", device->rom);
    if (!rom->properties)
        kvm_edit_remove_xml_node(rom);
}

/* Reuses the device's elements, so that it keeps the slots that the guest OS knows it by. */
static void write_hostdev_xml(xmlNode *devices, GPtrArray *elements,
                              const GuestDeviceSpec *device)
{
    g_auto(GStrv) sources = kvm_split_hostdev_source(device);
    guint count = 0;
    for (; sources[count]; count++) {
        xmlNode *element = count < elements->len ? elements->pdata[count]
                                                 : add_hostdev_element(devices, device, count);
        write_hostdev_source(element, device, sources[count]);
        if (device->target)
            kvm_edit_set_attr(kvm_edit_ensure_element(element, "target"), "dir",
                              device->target);
        kvm_edit_remove_children(element, "readonly", NULL, NULL);
        if (device->readonly)
            (void)kvm_edit_add_element(element, "readonly", NULL);
        write_pci_rom_xml(element, device, count == 0);
    }

    for (; count < elements->len; count++)
        kvm_edit_remove_xml_node(elements->pdata[count]);
}

GStrv kvm_split_hostdev_source(const GuestDeviceSpec *device)
{
    return g_strsplit(device->source ? device->source : "", ";",
                      g_strcmp0(device->kind, "pci") == 0 ? -1 : 1);
}

static GPtrArray *find_device_elements(xmlNode *devices, GHashTable *owners, const char *name)
{
    GPtrArray *elements = g_ptr_array_new();
    for (xmlNode *one = xmlFirstElementChild(devices); one; one = xmlNextElementSibling(one)) {
        const GuestDeviceSpec *owner = g_hash_table_lookup(owners, one);
        if (owner && g_str_equal(owner->name, name))
            g_ptr_array_add(elements, one);
    }
    return elements;
}

void kvm_hostdevs_write(xmlNode *domain, const GuestSpec *old, const GuestSpec *spec)
{
    xmlNode *devices = kvm_edit_ensure_element(domain, "devices");
    g_autoptr(GuestSpec) there = guest_spec_new(GUEST_KIND_VM);
    g_autoptr(GHashTable) owners = g_hash_table_new(NULL, NULL);
    kvm_hostdevs_read(domain, there, owners);

    /* Each host device is visited once, before any of its XML elements is freed. */
    for (const GuestDeviceSpec *before = there->devices; before; before = before->next) {
        const GuestDeviceSpec *device = guest_spec_find_device(spec, before->name);
        g_autoptr(GPtrArray) elements = find_device_elements(devices, owners, before->name);
        PTR_EACH (xmlNode, element, elements)
            (void)g_hash_table_remove(owners, element);
        if (device && guest_device_differs(guest_spec_find_device(old, before->name), device))
            write_hostdev_xml(devices, elements, device);
        for (guint i = 0; !device && i < elements->len; i++)
            kvm_edit_remove_xml_node(elements->pdata[i]);
    }

    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next) {
        g_autoptr(GPtrArray) none = g_ptr_array_new();
        if (!guest_spec_find_device(there, device->name))
            write_hostdev_xml(devices, none, device);
    }
}
