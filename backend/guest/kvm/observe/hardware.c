/* The hardware part of kvm_describe(): the spec in the format of guest.show, and further data
 * from libvirt, such as the ports and terminals of a running VM. */
#include "backend/guest/kvm/spec/spec.h"
#include "backend/wire/message.h"

/* These return NULL for an empty string or 0, so that the JSON key is omitted. */
static json_t *string_or_null(const char *text)
{
    return text && *text ? wire_json_string_new(text) : NULL;
}

static json_t *integer_or_null(gint64 number)
{
    return number ? json_integer(number) : NULL;
}

static json_t *disk_to_json(const GuestDiskSpec *disk)
{
    json_t *chain = json_array();
    for (const GuestDiskSpec *below = disk->backing; below; below = below->backing)
        json_array_append_new(chain,
                              json_pack("{s:o*,s:o*}", "source", string_or_null(below->source),
                                        "format", string_or_null(below->format)));
    const char *discard = disk->discard ? "unmap" : disk->given.discard ? "ignore" : NULL;
    return json_pack("{s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:o*,s:s*,s:o*,s:b,s:b,s:o}",
                     "target", disk->name, "bus", disk->bus, "device", disk->device, "type",
                     disk->type, "format", disk->format, "cache", disk->cache, "io", disk->aio,
                     "discard", discard, "source", string_or_null(disk->source), "serial",
                     disk->serial, "boot", integer_or_null(disk->boot_order), "readonly",
                     disk->readonly, "shareable", disk->shareable, "backing", chain);
}

static json_t *nic_to_json(const GuestNicSpec *nic)
{
    g_autofree char *mac = nic->mac ? g_ascii_strdown(nic->mac, -1) : NULL;
    const char *link = nic->disconnect ? "down" : nic->given.disconnect ? "up" : NULL;
    return json_pack("{s:s*,s:s*,s:s*,s:s*,s:s*,s:s*,s:o*,s:[]}", "type", nic->connection,
                     "mac", mac, "model", nic->model, "source", nic->source, "target", nic->tap,
                     "link", link, "boot", integer_or_null(nic->boot_order), "addresses");
}

static json_t *spec_to_json(const GuestSpec *spec)
{
    gboolean efi = g_str_equal(spec->bios, "ovmf");
    json_t *disks = json_array(), *nics = json_array(), *hostdevs = json_array();
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        json_array_append_new(disks, disk_to_json(disk));
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        json_array_append_new(nics, nic_to_json(nic));
    for (const GuestDeviceSpec *device = spec->devices; device; device = device->next)
        if (g_strcmp0(device->kind, "directory") != 0)
            json_array_append_new(hostdevs,
                                  json_pack("{s:s*,s:s*,s:b}", "type", device->kind, "source",
                                            device->source, "managed", device->managed));

    return json_pack("{s:o*,s:o*,s:s*,s:s*,s:s,s:s*,s:o*,s:o,s:o,s:o}", "memory_max",
                     integer_or_null(spec->memory), "memory",
                     integer_or_null(spec->balloon ? spec->balloon : spec->memory), "arch",
                     spec->arch, "machine", spec->machine_type, "firmware",
                     efi ? "efi" : "bios", "nvram", spec->nvram, "secure_boot",
                     efi ? json_boolean(spec->secureboot) : NULL, "disks", disks, "nics", nics,
                     "hostdevs", hostdevs);
}

/* ---- data that is not part of a spec ---- */

/* Maps XML to a JSON key. If rows share a key, the last row that has a value wins. */
typedef struct {
    const char *key, *path, *attribute; /* with a NULL attribute, the element's text is read */
    gboolean is_number;
} XmlField;

#define FACTS(...) ((const XmlField[]){__VA_ARGS__, {NULL}})

static const XmlField *const of_domain = FACTS(
    {"type", "", "type"}, {"title", "title"}, {"description", "description"},
    {"vcpus_max", "vcpu", NULL, TRUE}, {"vcpus", "vcpu", NULL, TRUE},
    {"vcpus", "vcpu", "current", TRUE}, {"cpu_mode", "cpu", "mode"}, {"cpu_model", "cpu/model"},
    {"loader", "os/loader"}, {"emulator", "devices/emulator"});

static const struct {
    const char *key, *path;
    enum { LIST, ALWAYS, IF_PRESENT } form;
    const XmlField *facts;
} groups[] = {
    {"topology", "cpu/topology", IF_PRESENT,
     FACTS({"sockets", "", "sockets", TRUE}, {"dies", "", "dies", TRUE},
           {"cores", "", "cores", TRUE}, {"threads", "", "threads", TRUE})},
    {"balloon", "devices/memballoon", ALWAYS, FACTS({"model", "", "model"})},
    {"tpm", "devices/tpm", IF_PRESENT,
     FACTS({"model", "", "model"}, {"backend", "backend", "type"})},
    {"graphics", "devices/graphics", LIST,
     FACTS({"type", "", "type"}, {"listen", "", "listen"}, {"socket", "", "socket"},
           {"port", "", "port", TRUE}, {"tls_port", "", "tlsPort", TRUE},
           {"websocket", "", "websocket", TRUE})},
    {"videos", "devices/video", LIST, FACTS({"model", "model", "type"})},
    {"serials", "devices/serial", LIST,
     FACTS({"type", "", "type"}, {"target", "target", "type"}, {"port", "target", "port", TRUE},
           {"path", "source", "path"}, {"log", "log", "file"})},
    {"channels", "devices/channel", LIST,
     FACTS({"type", "", "type"}, {"name", "target", "name"}, {"state", "target", "state"})},
    {"filesystems", "devices/filesystem", LIST,
     FACTS({"source", "source", "name"}, {"source", "source", "dev"},
           {"source", "source", "file"}, {"source", "source", "dir"},
           {"target", "target", "dir"}, {"driver", "driver", "type"})},
};

static json_t *copy_xml_fields_to_json(json_t *object, xmlNode *node, const XmlField *facts)
{
    for (const XmlField *fact = facts; fact->key; fact++) {
        const xmlNode *at = kvm_edit_find_element(node, fact->path);
        const char *text = fact->attribute ? kvm_xml_attribute(at, fact->attribute)
                                           : kvm_xml_get_element_text(at);
        guint64 number;
        if (!fact->is_number)
            (void)json_object_set_new(object, fact->key, string_or_null(text));
        else if (kvm_xml_parse_number(text, &number) && number <= G_MAXINT64)
            wire_set_integer(object, fact->key, number);
    }
    return object;
}

json_t *kvm_xml_describe_hardware(const KvmXml *xml)
{
    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    xmlNode *domain = xmlDocGetRootElement(xml);
    json_t *object = copy_xml_fields_to_json(spec_to_json(spec), domain, of_domain),
           *boot = json_array();

    for (size_t i = 0; i < G_N_ELEMENTS(groups); i++) {
        xmlNode *node = kvm_edit_find_element(domain, groups[i].path);
        json_t *list = groups[i].form == LIST ? json_array() : NULL;
        for (; list && node; node = kvm_xml_next_same_name_sibling(node))
            json_array_append_new(
                list, copy_xml_fields_to_json(json_object(), node, groups[i].facts));
        if (node || groups[i].form != IF_PRESENT)
            json_object_set_new(
                object, groups[i].key,
                list ? list : copy_xml_fields_to_json(json_object(), node, groups[i].facts));
    }

    XML_EACH (kind, domain, "os/boot")
        (void)json_array_append_new(boot, string_or_null(kvm_xml_attribute(kind, "dev")));
    json_object_set_new(object, "boot", boot);
    return object;
}
