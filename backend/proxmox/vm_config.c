/* libvirt's domain XML as the keys of a VM: each row has the XPath of its value. */
#include "backend/proxmox/keys.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <libxml/parser.h>
#include <libxml/xpath.h>
#include <stdlib.h>
#include <string.h>

enum { XML_MAX = 4 << 20, DEVICES_MAX = 256, BOOT_KINDS_MAX = 4 };

#define LABELLED "alias[starts-with(@name, 'ua-') and @name != 'ua-cloudinit']"

/* Values of one side in words of the other; a value that no pair has stays as it is. */
typedef struct {
    const char *ours, *theirs; /* theirs NULL: it is Proxmox's default, and left out */
} Word;

static const Word scsi_models[] = {{"virtio-scsi", "virtio-scsi-pci"},
                                   {"lsilogic", "lsi"},
                                   {"lsisas1068", "megasas"},
                                   {"vmpvscsi", "pvscsi"},
                                   {NULL, NULL}};
static const Word displays[] = {{"vga", "std"}, {"bochs", "std"}, {NULL, NULL}};
static const Word discards[] = {{"unmap", "on"}, {"ignore", NULL}, {NULL, NULL}};
static const Word caches[] = {{"default", NULL}, {"none", NULL}, {NULL, NULL}};
static const Word media[] = {{"disk", NULL}, {"lun", NULL}, {NULL, NULL}};
static const Word link_states[] = {{"down", "1"}, {"up", NULL}, {NULL, NULL}};
static const Word cpu_modes[] = {
    {"host-passthrough", "host"}, {"host-model", "host"}, {"maximum", "max"}, {NULL, NULL}};

typedef enum {
    TEXT,
    NUMBER,
    KIB_AS_MIB,
    BYTES_AS_MIB, /* as text, without a needless fraction */
    PRESENT,      /* 1 if there is such a thing, else left out */
} Form;

typedef struct {
    const char *key;
    const char *path; /* XPath, from the domain or the device */
    Form form;
    const Word *words;
} Row;

static const Row rows[] = {
    {"name", "name", TEXT, NULL},
    {"memory", "memory", KIB_AS_MIB, NULL},
    {"balloon", "currentMemory[. != ../memory]", KIB_AS_MIB, NULL},
    {"sockets", "cpu/topology/@sockets", NUMBER, NULL},
    {"cores", "cpu/topology/@cores", NUMBER, NULL},
    {"vcpus", "vcpu/@current", NUMBER, NULL},
    {"cpu", "cpu/model[not(../@mode) or ../@mode = 'custom']", TEXT, NULL},
    {"cpu", "cpu/@mode[. != 'custom']", TEXT, cpu_modes},
    {"cpuunits", "cputune/shares", NUMBER, NULL},
    {"machine", "os/type/@machine", TEXT, NULL},
    {"scsihw", "devices/controller[@type = 'scsi']/@model", TEXT, scsi_models},
    {"vga", "devices/video/model/@type", TEXT, displays},
    {"numa", "cpu/numa", PRESENT, NULL},
    {"vmgenid", "genid", TEXT, NULL},
    {NULL, NULL, TEXT, NULL},
};

static const Row disk_rows[] = {
    {"media", "@device", TEXT, media},
    {"cache", "driver/@cache", TEXT, caches},
    {"discard", "driver/@discard", TEXT, discards},
    {"aio", "driver/@io", TEXT, NULL},
    {"iothread", "driver/@iothread", PRESENT, NULL},
    {"iothread",
     "self::*[@device = 'disk' and target/@bus = 'scsi']/../controller/driver/@iothread",
     PRESENT, NULL},
    {"serial", "serial", TEXT, NULL},
    {"ro", "readonly[../@device != 'cdrom']", PRESENT, NULL},
    {"ssd", "target/@rotation_rate[. = '1']", PRESENT, NULL},
    {"mbps_rd", "iotune/read_bytes_sec", BYTES_AS_MIB, NULL},
    {"mbps_wr", "iotune/write_bytes_sec", BYTES_AS_MIB, NULL},
    {"iops_rd", "iotune/read_iops_sec", TEXT, NULL},
    {"iops_wr", "iotune/write_iops_sec", TEXT, NULL},
    {NULL, NULL, TEXT, NULL},
};

static const Row nic_rows[] = {
    {"bridge", "source/@bridge", TEXT, NULL},
    {"bridge", "source/@network", TEXT, NULL},
    {"link_down", "link/@state", TEXT, link_states},
    {"mtu", "mtu/@size", TEXT, NULL},
    {"queues", "driver/@queues", TEXT, NULL},
    {"tag", "vlan/tag/@id", TEXT, NULL},
    {NULL, NULL, TEXT, NULL},
};

/* ---- reading ---- */

static xmlXPathObject *evaluate(xmlXPathContext *context, xmlNode *from, const char *path)
{
    (void)xmlXPathSetContextNode(from, context);
    return xmlXPathEvalExpression((const xmlChar *)path, context);
}

/* The text of the first thing there; NULL: there is none. Caller frees. */
static char *find_text(xmlXPathContext *context, xmlNode *from, const char *path)
{
    xmlXPathObject *found = evaluate(context, from, path);
    char *text = NULL;
    if (found && found->nodesetval && found->nodesetval->nodeNr > 0) {
        xmlChar *content = xmlNodeGetContent(found->nodesetval->nodeTab[0]);
        text = g_strstrip(g_strdup(content ? (char *)content : ""));
        xmlFree(content);
    }
    xmlXPathFreeObject(found);
    return text;
}

static const char *in_their_words(const char *text, const Word *words)
{
    for (const Word *word = words; word && word->ours; word++)
        if (strcmp(word->ours, text) == 0)
            return word->theirs;
    return text;
}

/* A number of KiB unless the element says another unit, as libvirt always does. */
static json_t *as_json(const char *text, Form form)
{
    guint64 number = 0;
    if (form == PRESENT)
        return json_integer(1);
    if (form == TEXT)
        return *text ? wire_string(text) : NULL;
    if (!g_ascii_string_to_unsigned(text, 10, 0, G_MAXINT64, &number, NULL))
        return NULL;
    if (form == BYTES_AS_MIB)
        return json_sprintf("%g", (double)number / (1 << 20));
    return json_integer((json_int_t)(form == KIB_AS_MIB ? number / 1024 : number));
}

static void read_rows(xmlXPathContext *context, xmlNode *from, const Row *table, json_t *made)
{
    for (const Row *row = table; row->key; row++) {
        g_autofree char *text = find_text(context, from, row->path);
        const char *word = text ? in_their_words(text, row->words) : NULL;
        json_t *value = word ? as_json(word, row->form) : NULL;
        if (value)
            json_object_set_new(made, row->key, value);
    }
}

/* In a property string every value is text. */
static json_t *read_parts(xmlXPathContext *context, xmlNode *from, const Row *table)
{
    json_t *parts = json_object();
    const char *name;
    json_t *value;
    void *next;
    read_rows(context, from, table, parts);
    json_object_foreach_safe(parts, next, name, value)
    {
        if (json_is_integer(value))
            json_object_set_new(
                parts, name, json_sprintf("%" JSON_INTEGER_FORMAT, json_integer_value(value)));
        else if (strchr(json_string_value(value), ','))
            json_object_del(parts, name);
    }
    return parts;
}

/* ---- devices ---- */

typedef struct {
    xmlXPathContext *context;
    xmlNode *domain;
    const ProxmoxFacts *facts;
    json_t *made;
    json_t *firsts; /* the first key of each kind that <boot dev> has */
    GString *order; /* of booting: lines with a number and a key */
} Reader;

/* Calls it for each device of the path with its index among them. */
static void each_device(const Reader *reader, const char *path,
                        void (*read)(const Reader *reader, xmlNode *device, int index))
{
    xmlXPathObject *found = evaluate(reader->context, reader->domain, path);
    int count = found && found->nodesetval ? found->nodesetval->nodeNr : 0;
    for (int i = 0; i < MIN(count, DEVICES_MAX); i++)
        read(reader, found->nodesetval->nodeTab[i], i);
    xmlXPathFreeObject(found);
}

/* vda is 0, sdb is 1, sdaa is 26. -1: it has another form. */
static int target_index(const char *target)
{
    int index = 0;
    const char *letters = target && strlen(target) > 2 ? target + 2 : "";
    for (const char *p = letters; *p; p++) {
        if (!g_ascii_islower(*p) || p - letters > 2)
            return -1;
        index = index * 26 + *p - 'a' + 1;
    }
    return index - 1;
}

gboolean proxmox_key_is_disk(const char *key)
{
    return g_regex_match_simple("^((scsi|virtio|sata|ide|mp)[0-9]{1,3}|rootfs)$", key, 0, 0);
}

/* A disk that came by a key has that as its label. Any other is numbered by its letter, or gets
 * the next key that is free; cloud-init's seed is where Proxmox has it. NULL: no key has its
 * bus. */
static char *disk_key(const Reader *reader, const char *alias, const char *bus,
                      const char *target)
{
    const char *label = alias && g_str_has_prefix(alias, "ua-") ? alias + strlen("ua-") : "";
    gboolean seed = strcmp(label, "cloudinit") == 0;
    if (proxmox_key_is_disk(label))
        return g_strdup(label);
    for (int index = seed ? 2 : target_index(target); index >= 0; index++) {
        g_autofree char *key = g_strdup_printf("%s%d", seed ? "ide" : bus, index);
        if (!json_object_get(reader->made, key))
            return proxmox_key_is_disk(key) ? g_steal_pointer(&key) : NULL;
    }
    return NULL;
}

/* "32G", or in the largest unit that leaves no rest. */
static char *size_text(gint64 bytes)
{
    static const char units[] = "KMGT";
    int unit = -1;
    while (unit < 3 && bytes > 0 && bytes % 1024 == 0) {
        bytes /= 1024;
        unit++;
    }
    return unit < 0 ? g_strdup_printf("%" G_GINT64_FORMAT, bytes)
                    : g_strdup_printf("%" G_GINT64_FORMAT "%c", bytes, units[unit]);
}

static void add_size(const Reader *reader, const char *target, json_t *parts)
{
    const json_t *disks =
        json_object_get(json_object_get(reader->facts->guest, "detail"), "disks");
    for (size_t i = 0; i < json_array_size(disks); i++) {
        const json_t *disk = json_array_get(disks, i);
        gint64 size = wire_get_integer(disk, "capacity", 0);
        if (size <= 0 || strcmp(wire_get_string(disk, "target", ""), target) != 0)
            continue;
        g_autofree char *text = size_text(size);
        json_object_set_new(parts, "size", json_string(text));
    }
}

static void add_string(const Reader *reader, const char *key, const json_t *parts,
                       const char *first)
{
    g_autofree char *text = proxmox_property_print(parts, first);
    json_object_set_new(reader->made, key, wire_string(text));
}

/* A device with <boot order='2'/> is the second. kind: as in <boot dev='hd'/> of the system. */
static void note_order(const Reader *reader, xmlNode *device, const char *key, const char *kind)
{
    if (!json_object_get(reader->firsts, kind))
        json_object_set_new(reader->firsts, kind, json_string(key));
    g_autofree char *order = find_text(reader->context, device, "boot/@order");
    if (order)
        g_string_append_printf(reader->order, "%04d %s\n",
                               (int)g_ascii_strtoll(order, NULL, 10) % 10000, key);
}

static void read_disk(const Reader *reader, xmlNode *disk, int unused)
{
    static const char *const sources[] = {"source/@file", "source/@dev", "source/@volume",
                                          "source/@name"};
    g_autofree char *bus = find_text(reader->context, disk, "target/@bus");
    g_autofree char *target = find_text(reader->context, disk, "target/@dev");
    g_autofree char *source = NULL;
    g_autofree char *alias = find_text(reader->context, disk, "alias/@name");
    g_autofree char *key = bus && target ? disk_key(reader, alias, bus, target) : NULL;
    if (!key)
        return;
    (void)json_object_set_new(reader->facts->disks, key, wire_string(target));
    for (size_t i = 0; !source && i < G_N_ELEMENTS(sources); i++)
        source = find_text(reader->context, disk, sources[i]);
    g_autofree char *volume =
        source ? proxmox_volume_name(source, reader->facts->storages) : g_strdup("none");
    g_autoptr(json_t) parts = read_parts(reader->context, disk, disk_rows);
    json_object_set_new(parts, "file", wire_string(volume));
    add_size(reader, target, parts);
    add_string(reader, key, parts, "file");
    note_order(reader, disk, key, json_object_get(parts, "media") ? "cdrom" : "hd");
}

/* The model is the name of the address. */
static void read_nic(const Reader *reader, xmlNode *nic, int index)
{
    g_autofree char *mac = find_text(reader->context, nic, "mac/@address");
    g_autofree char *model = find_text(reader->context, nic, "model/@type");
    g_autofree char *upper = g_ascii_strup(mac ? mac : "", -1);
    g_autofree char *first =
        g_strdup_printf("%s=%s", model && *model ? model : "virtio", upper);
    g_autofree char *key = g_strdup_printf("net%d", index);
    g_autoptr(json_t) parts = read_parts(reader->context, nic, nic_rows);
    json_object_set_new(parts, "model", wire_string(first));
    add_string(reader, key, parts, "model");
    note_order(reader, nic, key, "network");
}

static void read_serial(const Reader *reader, xmlNode *serial, int index)
{
    g_autofree char *key = g_strdup_printf("serial%d", index);
    json_object_set_new(reader->made, key, json_string("socket"));
}

/* As Proxmox writes the address: 0000:01:00.0 */
static void read_pci(const Reader *reader, xmlNode *device, int index)
{
    static const char *const names[] = {"@domain", "@bus", "@slot", "@function"};
    guint64 numbers[G_N_ELEMENTS(names)] = {0};
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_autofree char *path = g_strdup_printf("source/address/%s", names[i]);
        g_autofree char *text = find_text(reader->context, device, path);
        numbers[i] = text ? g_ascii_strtoull(text, NULL, 0) & 0xffff : 0;
    }
    g_autofree char *key = g_strdup_printf("hostpci%d", index);
    json_object_set_new(reader->made, key,
                        json_sprintf("%04x:%02x:%02x.%x", (guint)numbers[0], (guint)numbers[1],
                                     (guint)numbers[2], (guint)numbers[3]));
}

/* ---- what several elements say together ---- */

static void read_processors(const Reader *reader)
{
    g_autofree char *count = find_text(reader->context, reader->domain, "vcpu");
    g_autofree char *quota = find_text(reader->context, reader->domain, "cputune/global_quota");
    g_autofree char *period =
        find_text(reader->context, reader->domain, "cputune/global_period");
    gint64 part = quota ? g_ascii_strtoll(quota, NULL, 10) : 0;
    gint64 whole = period ? g_ascii_strtoll(period, NULL, 10) : 100000;
    if (!json_object_get(reader->made, "cores")) {
        json_object_set_new(reader->made, "sockets", json_integer(1));
        json_object_set_new(
            reader->made, "cores",
            json_integer(CLAMP(count ? g_ascii_strtoll(count, NULL, 10) : 1, 1, 1 << 20)));
    }
    if (part > 0 && whole > 0)
        json_object_set_new(reader->made, "cpulimit",
                            json_sprintf("%g", (double)part / (double)whole));
}

static void read_firmware(const Reader *reader)
{
    g_autofree char *uefi = find_text(reader->context, reader->domain,
                                      "os/@firmware[. = 'efi'] | os/loader[@type = 'pflash']");
    g_autofree char *variables = find_text(reader->context, reader->domain, "os/nvram");
    if (!uefi)
        return;
    json_object_set_new(reader->made, "bios", json_string("ovmf"));
    if (variables && *variables && !strchr(variables, ',')) {
        g_autofree char *volume = proxmox_volume_name(variables, reader->facts->storages);
        json_object_set_new(reader->made, "efidisk0", wire_string(volume));
    }
}

/* libosinfo's name of the system, as virt-install and virt-manager leave it. */
static void read_system(const Reader *reader)
{
    static const struct {
        const char *part, *type;
    } systems[] = {{"microsoft.com/win/11", "win11"},
                   {"microsoft.com/win/2k25", "win11"},
                   {"microsoft.com/win/2k22", "win11"},
                   {"microsoft.com/win/10", "win10"},
                   {"microsoft.com/win/2k19", "win10"},
                   {"microsoft.com/win/2k16", "win10"},
                   {"microsoft.com/win/8", "win8"},
                   {"microsoft.com/win/2k12", "win8"},
                   {"microsoft.com/win/7", "win7"},
                   {"microsoft.com/", "other"},
                   {"bsd", "other"},
                   {"http", "l26"}};
    g_autofree char *id =
        find_text(reader->context, reader->domain, "metadata//*[local-name() = 'os']/@id");
    const char *type = "other";
    for (size_t i = 0; id && i < G_N_ELEMENTS(systems); i++)
        if (strstr(id, systems[i].part)) {
            type = systems[i].type;
            break;
        }
    json_object_set_new(reader->made, "ostype", json_string(type));
}

static void read_switches(const Reader *reader)
{
    g_autofree char *agent =
        find_text(reader->context, reader->domain,
                  "devices/channel/target[@name = 'org.qemu.guest_agent.0']");
    g_autofree char *acpi = find_text(reader->context, reader->domain, "features/acpi");
    g_autofree char *emulated = find_text(reader->context, reader->domain, "@type[. = 'qemu']");
    g_autofree char *uuid = find_text(reader->context, reader->domain, "uuid");
    if (agent)
        json_object_set_new(reader->made, "agent", json_string("1"));
    if (!acpi)
        json_object_set_new(reader->made, "acpi", json_integer(0));
    if (emulated)
        json_object_set_new(reader->made, "kvm", json_integer(0));
    if (uuid && *uuid && !strchr(uuid, ','))
        json_object_set_new(reader->made, "smbios1", json_sprintf("uuid=%s", uuid));
}

static gint by_text(gconstpointer a, gconstpointer b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

/* By the devices' own order, else by the system's kinds of devices, the first of each. */
static void read_order(const Reader *reader)
{
    g_auto(GStrv) lines = g_strsplit(reader->order->str, "\n", -1);
    g_autoptr(GString) order = g_string_new(NULL);
    qsort(lines, g_strv_length(lines), sizeof *lines, by_text);
    for (char **line = lines; *line; line++)
        if (**line)
            g_string_append_printf(order, "%s%s", order->len ? ";" : "",
                                   strchr(*line, ' ') + 1);
    gboolean by_kind = order->len == 0;
    for (int i = 1; by_kind && i <= BOOT_KINDS_MAX; i++) {
        g_autofree char *path = g_strdup_printf("os/boot[%d]/@dev", i);
        g_autofree char *kind = find_text(reader->context, reader->domain, path);
        const char *key = kind ? wire_get_string(reader->firsts, kind, NULL) : NULL;
        if (!kind)
            break;
        if (key)
            g_string_append_printf(order, "%s%s", order->len ? ";" : "", key);
    }
    if (order->len > 0)
        json_object_set_new(reader->made, "boot", json_sprintf("order=%s", order->str));
}

/* ---- the whole ---- */

static void read_domain(const Reader *reader)
{
    read_rows(reader->context, reader->domain, rows, reader->made);
    read_processors(reader);
    read_firmware(reader);
    read_system(reader);
    read_switches(reader);
    each_device(reader, "devices/disk[" LABELLED "]", read_disk);
    each_device(reader, "devices/disk[not(" LABELLED ")]", read_disk);
    each_device(reader, "devices/interface", read_nic);
    each_device(reader, "devices/serial", read_serial);
    each_device(reader, "devices/hostdev[@type = 'pci']", read_pci);
    read_order(reader);
}

json_t *proxmox_config_vm(const char *xml, const ProxmoxFacts *facts, GError **error)
{
    size_t length = strlen(xml);
    xmlDoc *document =
        length <= XML_MAX
            ? xmlReadMemory(xml, (int)length, NULL, NULL,
                            XML_PARSE_NONET | XML_PARSE_NOERROR | XML_PARSE_NOWARNING)
            : NULL;
    xmlNode *domain = document ? xmlDocGetRootElement(document) : NULL;
    /* A definition has no entities, and those of others may be as long as they like. */
    xmlXPathContext *context =
        domain && !document->intSubset ? xmlXPathNewContext(document) : NULL;
    json_t *made = NULL;
    if (context) {
        made = json_object();
        const Reader reader = {.context = context,
                               .domain = domain,
                               .facts = facts,
                               .made = made,
                               .firsts = json_object(),
                               .order = g_string_new(NULL)};
        read_domain(&reader);
        json_decref(reader.firsts);
        g_string_free(reader.order, TRUE);
    } else {
        wire_error_set(error, WIRE_ERROR_PARSE, "this is no definition of a VM");
    }
    xmlXPathFreeContext(context);
    xmlFreeDoc(document);
    return made;
}

char *proxmox_volume_name(const char *path, const json_t *storages)
{
    for (size_t i = 0; i < json_array_size(storages); i++) {
        const json_t *storage = json_array_get(storages, i);
        const char *root = wire_get_string(storage, "path", NULL);
        size_t length = root ? strlen(root) : 0;
        const char *unused;
        if (length <= 1 || strncmp(path, root, length) != 0 || path[length] != '/')
            continue;
        g_autofree char *name = proxmox_volume_rename(path + length + 1, TRUE, &unused);
        return g_strdup_printf("%s:%s", wire_get_string(storage, "id", ""), name);
    }
    return g_strdup(path);
}
