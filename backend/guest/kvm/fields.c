#include "backend/guest/kvm/fields.h"

#include "backend/guest/fields.h"
#include "backend/guest/kvm/cpu.h"
#include "backend/guest/kvm/devices.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

enum { ROOT_PORTS = 12 };

typedef struct {
    const char *name;
    void (*put)(xmlNode *domain, const json_t *value);
    /* What the definition says: a new value, or NULL for nothing. */
    json_t *(*read)(const xmlNode *domain);
} KvmField;

static gint64 number_of(const json_t *value)
{
    return (gint64)json_integer_value(value);
}

/* ---- processors and memory ---- */

static void put_memory(xmlNode *domain, const json_t *value)
{
    kvm_edit_text(domain, "memory", "%" G_GINT64_FORMAT, number_of(value) / 1024);
    kvm_edit_attribute(kvm_edit_element(domain, "memory"), "unit", "KiB");
    kvm_edit_remove(domain, "currentMemory", NULL, NULL);
}

static void put_balloon(xmlNode *domain, const json_t *value)
{
    kvm_edit_remove(domain, "currentMemory", NULL, NULL);
    if (json_is_null(value))
        return;
    kvm_edit_text(domain, "currentMemory", "%" G_GINT64_FORMAT, number_of(value) / 1024);
    kvm_edit_attribute(kvm_edit_element(domain, "currentMemory"), "unit", "KiB");
}

/* Threads and dies of a topology that somebody else wrote become one each. */
static void put_topology(xmlNode *domain, const char *which, gint64 count)
{
    xmlNode *topology = kvm_edit_element(domain, "cpu/topology");
    const char *other = strcmp(which, "cores") == 0 ? "sockets" : "cores";
    guint64 others = 1;
    (void)kvm_xml_number(kvm_xml_attribute(topology, other), &others);
    others = CLAMP(others, 1, 1024);
    g_autofree char *number = g_strdup_printf("%" G_GINT64_FORMAT, count);
    g_autofree char *rest = g_strdup_printf("%" G_GUINT64_FORMAT, others);
    kvm_edit_attribute(topology, which, number);
    kvm_edit_attribute(topology, other, rest);
    kvm_edit_attribute(topology, "threads", "1");
    kvm_edit_attribute(topology, "dies", NULL);
    kvm_edit_attribute(topology, "clusters", NULL);
    kvm_edit_text(domain, "vcpu", "%" G_GINT64_FORMAT, count * (gint64)others);
    kvm_edit_attribute(kvm_edit_element(domain, "vcpu"), "current", NULL);
}

static void put_sockets(xmlNode *domain, const json_t *value)
{
    put_topology(domain, "sockets", number_of(value));
}

static void put_cores(xmlNode *domain, const json_t *value)
{
    put_topology(domain, "cores", number_of(value));
}

static void put_cpulimit(xmlNode *domain, const json_t *value)
{
    xmlNode *tune = kvm_edit_element(domain, "cputune");
    kvm_edit_remove(tune, "global_period", NULL, NULL);
    kvm_edit_remove(tune, "global_quota", NULL, NULL);
    if (number_of(value) == 0)
        return;
    kvm_edit_text(tune, "global_period", "%d", KVM_CPU_PERIOD);
    kvm_edit_text(tune, "global_quota", "%" G_GINT64_FORMAT, number_of(value) * KVM_CPU_PERIOD);
}

/* Version 1 of control groups counts from 1024, version 2 from 100. */
static void put_cpuunits(xmlNode *domain, const json_t *value)
{
    gboolean second = access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0;
    gint64 units = number_of(value);
    kvm_edit_remove(kvm_edit_element(domain, "cputune"), "shares", NULL, NULL);
    if (units != 100)
        kvm_edit_text(domain, "cputune/shares", "%" G_GINT64_FORMAT,
                      second ? units : MAX(2, units * 1024 / 100));
}

/* ---- the board ---- */

/* What QEMU's docs/system/i386/hyperv.rst recommends, without those that need a certain
 * processor or TSC and so would hinder a migration. Without the clock and the timers an idle
 * Windows keeps a CPU of the node busy. */
static void put_enlightenments(xmlNode *domain)
{
    static const char *const names[] = {"relaxed", "vapic",  "spinlocks", "vpindex", "runtime",
                                        "synic",   "stimer", "tlbflush",  "ipi"};
    xmlNode *hyperv = kvm_edit_element(domain, "features/hyperv");
    xmlNode *clock = kvm_edit_element(domain, "clock");
    for (size_t i = 0; i < G_N_ELEMENTS(names); i++)
        kvm_edit_attribute(kvm_edit_element(hyperv, names[i]), "state", "on");
    kvm_edit_attribute(kvm_edit_element(hyperv, "spinlocks"), "retries", "4095");
    kvm_edit_remove(clock, "timer", "name", "hypervclock");
    (void)kvm_edit_add(clock, "timer", "name", "hypervclock", "present", "yes", NULL);
}

/* Windows takes the board's clock for local time, and runs better when it finds Hyper-V. */
static void put_ostype(xmlNode *domain, const json_t *value)
{
    gboolean windows = g_str_has_prefix(json_string_value(value), "win");
    kvm_edit_attribute(kvm_edit_element(domain, "clock"), "offset",
                       windows ? "localtime" : "utc");
    if (windows && g_strcmp0(kvm_xml_attribute(domain, "type"), "kvm") == 0)
        put_enlightenments(domain);
}

/* Another chipset has other buses, on which libvirt places the devices anew. On q35 a device
 * can only be plugged into a port that was there at the start. */
static void put_machine(xmlNode *domain, const json_t *value)
{
    xmlNode *devices = kvm_edit_element(domain, "devices");
    kvm_edit_attribute(kvm_edit_element(domain, "os/type"), "machine",
                       json_string_value(value));
    kvm_edit_remove(devices, "controller", "type", "pci");
    kvm_edit_remove(devices, "controller", "type", "ide");
    kvm_edit_remove(devices, "watchdog", "model", "itco");
    for (xmlNode *one = xmlFirstElementChild(devices); one; one = xmlNextElementSibling(one))
        kvm_edit_remove(one, "address", "type", "pci");
    if (strcmp(json_string_value(value), "q35") != 0)
        return;
    (void)kvm_edit_add(devices, "controller", "type", "pci", "model", "pcie-root", NULL);
    for (int port = 0; port < ROOT_PORTS; port++)
        (void)kvm_edit_add(devices, "controller", "type", "pci", "model", "pcie-root-port",
                           NULL);
}

/* libvirt chooses loader and variables that fit. The keys of Secure Boot are among the
 * variables, so a VM that has had others gets a new file; its old one stays. */
static void put_secureboot(xmlNode *domain, const json_t *value)
{
    xmlNode *os = kvm_edit_element(domain, "os");
    const char *enabled = json_is_true(value) ? "yes" : "no";
    if (!kvm_xml_attribute(os, "firmware") && !kvm_xml_child(os, "nvram"))
        return;
    const char *name = kvm_xml_text(kvm_xml_child(domain, "name"));
    g_autofree char *old = kvm_xml_nvram(domain->doc, name);
    g_autofree char *directory = old ? g_path_get_dirname(old) : NULL;
    kvm_edit_attribute(os, "firmware", "efi");
    kvm_edit_remove(os, "loader", NULL, NULL);
    kvm_edit_remove(os, "nvram", NULL, NULL);
    if (old && access(old, F_OK) == 0)
        kvm_edit_text(os, "nvram", "%s/%s_VARS-%08x.fd", directory, name, g_random_int());
    xmlNode *firmware = kvm_edit_element(os, "firmware");
    kvm_edit_remove(firmware, "feature", NULL, NULL);
    (void)kvm_edit_add(firmware, "feature", "enabled", enabled, "name", "secure-boot", NULL);
    (void)kvm_edit_add(firmware, "feature", "enabled", enabled, "name", "enrolled-keys", NULL);
    if (json_is_true(value))
        kvm_edit_attribute(kvm_edit_element(domain, "features/smm"), "state", "on");
}

/* Where nothing is said of Secure Boot, libvirt would switch it on. */
static void put_bios(xmlNode *domain, const json_t *value)
{
    gboolean uefi = strcmp(json_string_value(value), "ovmf") == 0;
    xmlNode *os = kvm_edit_element(domain, "os");
    static const char *const parts[] = {"loader", "nvram", "firmware"};
    for (size_t i = 0; i < G_N_ELEMENTS(parts); i++)
        kvm_edit_remove(os, parts[i], NULL, NULL);
    kvm_edit_attribute(os, "firmware", uefi ? "efi" : NULL);
    put_secureboot(domain, json_false());
}

/* ---- devices ---- */

static xmlNode *devices_of(xmlNode *domain)
{
    return kvm_edit_element(domain, "devices");
}

/* One thread serves the controller and the disks that are virtio's. */
static void put_iothread(xmlNode *domain, const json_t *value)
{
    xmlNode *one = xmlFirstElementChild(devices_of(domain));
    if (json_is_true(value) && !kvm_xml_child(domain, "iothreads"))
        kvm_edit_text(domain, "iothreads", "1");
    for (; one; one = xmlNextElementSibling(one))
        if (g_strcmp0(kvm_xml_attribute(one, "model"), "virtio-scsi") == 0 ||
            g_strcmp0(kvm_xml_attribute(kvm_xml_child(one, "target"), "bus"), "virtio") == 0)
            kvm_edit_attribute(kvm_edit_element(one, "driver"), "iothread",
                               json_is_true(value) ? "1" : NULL);
}

static void put_tpm(xmlNode *domain, const json_t *value)
{
    xmlNode *devices = devices_of(domain);
    kvm_edit_remove(devices, "tpm", NULL, NULL);
    if (json_is_true(value))
        (void)kvm_edit_add(kvm_edit_add(devices, "tpm", "model", "tpm-crb", NULL), "backend",
                           "type", "emulator", "version", "2.0", NULL);
}

/* The picture comes over a socket that libvirt names; no port is opened. */
static void put_vga(xmlNode *domain, const json_t *value)
{
    const char *type = json_string_value(value);
    gboolean none = strcmp(type, "none") == 0;
    xmlNode *devices = devices_of(domain);
    kvm_edit_remove(devices, "video", NULL, NULL);
    (void)kvm_edit_add(kvm_edit_add(devices, "video", NULL), "model", "type",
                       strcmp(type, "std") == 0 ? "vga" : type, NULL);
    if (none)
        kvm_edit_remove(devices, "graphics", NULL, NULL);
    else if (!kvm_xml_child(devices, "graphics"))
        (void)kvm_edit_add(kvm_edit_add(devices, "graphics", "type", "vnc", NULL), "listen",
                           "type", "socket", NULL);
}

static void put_serial(xmlNode *domain, const json_t *value)
{
    xmlNode *devices = devices_of(domain);
    gboolean has = kvm_xml_child(devices, "serial") != NULL;
    if (has == json_is_true(value))
        return;
    kvm_edit_remove(devices, "serial", NULL, NULL);
    kvm_edit_remove(devices, "console", NULL, NULL);
    if (!json_is_true(value))
        return;
    xmlNode *serial = kvm_edit_add(devices, "serial", "type", "pty", NULL);
    (void)kvm_edit_add(serial, "target", "port", "0", NULL);
    xmlNode *console = kvm_edit_add(devices, "console", "type", "pty", NULL);
    (void)kvm_edit_add(console, "target", "type", "serial", "port", "0", NULL);
}

static void put_agent(xmlNode *domain, const json_t *value)
{
    static const char name[] = "org.qemu.guest_agent.0";
    xmlNode *devices = devices_of(domain);
    xmlNode *channel = kvm_edit_find(devices, "channel");
    while (channel &&
           g_strcmp0(kvm_xml_attribute(kvm_xml_child(channel, "target"), "name"), name) != 0)
        channel = kvm_edit_next(channel);
    if (channel && !json_is_true(value)) {
        xmlUnlinkNode(channel);
        xmlFreeNode(channel);
    } else if (!channel && json_is_true(value)) {
        channel = kvm_edit_add(devices, "channel", "type", "unix", NULL);
        (void)kvm_edit_add(channel, "target", "type", "virtio", "name", name, NULL);
    }
}

static void put_rng(xmlNode *domain, const json_t *value)
{
    xmlNode *devices = devices_of(domain);
    kvm_edit_remove(devices, "rng", NULL, NULL);
    if (!json_is_true(value))
        return;
    xmlNode *rng = kvm_edit_add(devices, "rng", "model", "virtio", NULL);
    (void)kvm_edit_add(rng, "backend", "model", "random", NULL);
    kvm_edit_text(rng, "backend", "%s", "/dev/urandom");
}

/* ---- what it is started from ---- */

/* libvirt takes an order of devices or one of kinds of devices, and not both. */
static void put_boot(xmlNode *domain, const json_t *value)
{
    size_t index;
    const json_t *name;
    xmlNode *device = xmlFirstElementChild(devices_of(domain));
    for (; device; device = xmlNextElementSibling(device))
        kvm_edit_remove(device, "boot", NULL, NULL);
    kvm_edit_remove(kvm_edit_element(domain, "os"), "boot", NULL, NULL);
    json_array_foreach(value, index, name)
    {
        g_autofree char *order = g_strdup_printf("%zu", index + 1);
        device = kvm_device_find(domain, json_string_value(name));
        if (device && !kvm_xml_child(device, "boot"))
            (void)kvm_edit_add(device, "boot", "order", order, NULL);
    }
}

/* ---- what a definition says ---- */

/* The element at a path, or NULL. */
static const xmlNode *at(const xmlNode *node, const char *path)
{
    return kvm_edit_find((xmlNode *)(gintptr)node, path);
}

static json_t *number_at(const xmlNode *domain, const char *path, const char *attribute)
{
    guint64 number;
    return kvm_xml_number(kvm_xml_attribute(at(domain, path), attribute), &number) &&
                   number <= G_MAXINT64
               ? json_integer((json_int_t)number)
               : NULL;
}

static json_t *read_memory(const xmlNode *domain)
{
    guint64 bytes;
    return kvm_xml_bytes(at(domain, "memory"), &bytes) ? json_integer((json_int_t)bytes) : NULL;
}

static json_t *read_balloon(const xmlNode *domain)
{
    guint64 now, most;
    return kvm_xml_bytes(at(domain, "currentMemory"), &now) &&
                   kvm_xml_bytes(at(domain, "memory"), &most) && now != most
               ? json_integer((json_int_t)now)
               : NULL;
}

static json_t *read_sockets(const xmlNode *domain)
{
    guint64 count = 1;
    json_t *sockets = number_at(domain, "cpu/topology", "sockets");
    (void)kvm_xml_number(kvm_xml_text(at(domain, "vcpu")), &count);
    return sockets ? sockets : json_integer((json_int_t)count);
}

static json_t *read_cores(const xmlNode *domain)
{
    json_t *cores = number_at(domain, "cpu/topology", "cores");
    return cores ? cores : json_integer(1);
}

static json_t *read_cpulimit(const xmlNode *domain)
{
    guint64 quota = 0, period = 0;
    const xmlNode *tune = at(domain, "cputune");
    (void)kvm_xml_number(kvm_xml_text(kvm_xml_child(tune, "global_quota")), &quota);
    (void)kvm_xml_number(kvm_xml_text(kvm_xml_child(tune, "global_period")), &period);
    return json_integer(period && quota < G_MAXINT64 ? (json_int_t)(quota / period) : 0);
}

static json_t *read_cpuunits(const xmlNode *domain)
{
    gboolean second = access("/sys/fs/cgroup/cgroup.controllers", F_OK) == 0;
    guint64 shares;
    if (!kvm_xml_number(kvm_xml_text(at(domain, "cputune/shares")), &shares) ||
        shares > G_MAXINT32)
        return json_integer(100);
    return json_integer((json_int_t)(second ? shares : (shares * 100 + 512) / 1024));
}

static json_t *read_machine(const xmlNode *domain)
{
    const char *machine = kvm_xml_attribute(at(domain, "os/type"), "machine");
    return machine ? json_string(strstr(machine, "q35") ? "q35" : "pc") : NULL;
}

static json_t *read_bios(const xmlNode *domain)
{
    gboolean uefi =
        kvm_xml_attribute(at(domain, "os"), "firmware") ||
        g_strcmp0(kvm_xml_attribute(at(domain, "os/loader"), "type"), "pflash") == 0;
    return json_string(uefi ? "ovmf" : "seabios");
}

static json_t *read_secureboot(const xmlNode *domain)
{
    const char *secure = kvm_xml_attribute(at(domain, "os/loader"), "secure");
    const xmlNode *feature = at(domain, "os/firmware/feature");
    while (feature && g_strcmp0(kvm_xml_attribute(feature, "name"), "secure-boot") != 0)
        feature = kvm_xml_next(feature);
    return json_boolean(
        g_strcmp0(feature ? kvm_xml_attribute(feature, "enabled") : secure, "yes") == 0);
}

static json_t *read_iothread(const xmlNode *domain)
{
    const xmlNode *devices = at(domain, "devices");
    const xmlNode *one = devices ? devices->children : NULL;
    while (one && !kvm_xml_attribute(kvm_xml_child(one, "driver"), "iothread"))
        one = one->next;
    return json_boolean(one != NULL);
}

static json_t *read_tpm(const xmlNode *domain)
{
    return json_boolean(at(domain, "devices/tpm") != NULL);
}

static json_t *read_vga(const xmlNode *domain)
{
    const char *type = kvm_xml_attribute(at(domain, "devices/video/model"), "type");
    return json_string(!type ? "none" : strcmp(type, "vga") == 0 ? "std" : type);
}

static json_t *read_serial(const xmlNode *domain)
{
    return json_boolean(at(domain, "devices/serial") != NULL);
}

static json_t *read_agent(const xmlNode *domain)
{
    const xmlNode *channel = at(domain, "devices/channel");
    while (channel && g_strcmp0(kvm_xml_attribute(kvm_xml_child(channel, "target"), "name"),
                                "org.qemu.guest_agent.0") != 0)
        channel = kvm_xml_next(channel);
    return json_boolean(channel != NULL);
}

static json_t *read_rng(const xmlNode *domain)
{
    return json_boolean(at(domain, "devices/rng") != NULL);
}

typedef struct {
    guint64 order;
    char *name;
} BootEntry;

static gint compare_boot(gconstpointer a, gconstpointer b)
{
    const BootEntry *one = a, *other = b;
    return (one->order > other->order) - (one->order < other->order);
}

static void add_boot(GArray *entries, const xmlNode *device, char *name)
{
    BootEntry entry = {0, name};
    if (name &&
        kvm_xml_number(kvm_xml_attribute(kvm_xml_child(device, "boot"), "order"), &entry.order))
        g_array_append_val(entries, entry);
    else
        g_free(name);
}

static json_t *read_boot(const xmlNode *domain)
{
    g_autoptr(GArray) entries = g_array_new(FALSE, FALSE, sizeof(BootEntry));
    const xmlNode *device = at(domain, "devices/disk");
    for (; device; device = kvm_xml_next(device))
        add_boot(entries, device,
                 g_strdup(kvm_xml_attribute(kvm_xml_child(device, "target"), "dev")));
    device = at(domain, "devices/interface");
    for (int number = 0; device; device = kvm_xml_next(device), number++)
        add_boot(entries, device, g_strdup_printf("net%d", number));
    g_array_sort(entries, compare_boot);
    json_t *names = json_array();
    for (guint i = 0; i < entries->len; i++) {
        BootEntry *entry = &g_array_index(entries, BootEntry, i);
        json_array_append_new(names, wire_string(entry->name));
        g_free(entry->name);
    }
    return names;
}

/* ---- what libvirt has no element for ---- */

/* Which system is inside and what it is told stand in the definition's metadata, as JSON. So
 * they go with every move, snapshot, clone and backup. */
#define SYSTEM_URI "urn:gantry:system:1"

static gboolean is_of_system(const char *name)
{
    return guest_field_is_inside(name) || strcmp(name, "ostype") == 0;
}

static xmlNode *find_system(xmlNode *domain)
{
    xmlNode *element = kvm_edit_find(domain, "metadata/system");
    while (element && (!element->ns || !xmlStrEqual(element->ns->href, BAD_CAST SYSTEM_URI)))
        element = kvm_edit_next(element);
    return element;
}

static json_t *read_system(xmlNode *domain)
{
    const char *text = kvm_xml_text(find_system(domain));
    g_autoptr(json_t) system = text ? json_loads(text, 0, NULL) : NULL;
    return json_is_object(system) ? json_incref(system) : json_object();
}

/* Addresses stay with their cards, which move up. */
static void remove_card_addresses(json_t *system, int removed)
{
    static const char *const bases[] = {"address", "gateway", "address6", "gateway6"};
    for (int card = removed; card < GUEST_CARDS_MAX; card++)
        for (size_t i = 0; i < G_N_ELEMENTS(bases); i++) {
            json_t *next = json_object_get(system, guest_field_of_card(card + 1, bases[i]));
            (void)json_object_del(system, guest_field_of_card(card, bases[i]));
            if (next)
                json_object_set(system, guest_field_of_card(card, bases[i]), next);
        }
}

static void put_system(xmlNode *domain, const json_t *changes)
{
    g_autoptr(json_t) system = read_system(domain);
    const char *name;
    json_t *value;
    void *next;
    guest_fields_merge(system, changes);
    json_object_foreach_safe(system, next, name, value)
    {
        if (!is_of_system(name))
            (void)json_object_del(system, name);
    }
    for (int card = GUEST_CARDS_MAX - 1; card >= 0; card--)
        if (guest_fields_remove_card(changes, card))
            remove_card_addresses(system, card);
    kvm_edit_drop(find_system(domain));
    if (json_object_size(system) == 0)
        return;
    g_autofree char *text = json_dumps(system, JSON_SORT_KEYS);
    xmlNode *element = kvm_edit_add(kvm_edit_element(domain, "metadata"), "system", NULL);
    xmlSetNs(element, xmlNewNs(element, BAD_CAST SYSTEM_URI, BAD_CAST "inside"));
    xmlNodeAddContent(element, BAD_CAST text);
}

static json_t *read_ostype(const xmlNode *domain)
{
    g_autoptr(json_t) system = read_system((xmlNode *)(gintptr)domain);
    return json_incref(json_object_get(system, "ostype"));
}

/* In the order in which they are put. */
static const KvmField rows[] = {
    {"memory", put_memory, read_memory},
    {"balloon", put_balloon, read_balloon},
    {"sockets", put_sockets, read_sockets},
    {"cores", put_cores, read_cores},
    {"cpu", kvm_cpu_put, kvm_cpu_read},
    {"cpulimit", put_cpulimit, read_cpulimit},
    {"cpuunits", put_cpuunits, read_cpuunits},
    {"ostype", put_ostype, read_ostype},
    {"iothread", put_iothread, read_iothread},
    {"machine", put_machine, read_machine},
    {"bios", put_bios, read_bios},
    {"tpm", put_tpm, read_tpm},
    {"vga", put_vga, read_vga},
    {"secureboot", put_secureboot, read_secureboot},
    {"serial", put_serial, read_serial},
    {"agent", put_agent, read_agent},
    {"rng", put_rng, read_rng},
    {"boot", put_boot, read_boot},
};

void kvm_fields_put(KvmXml *xml, const json_t *fields)
{
    xmlNode *domain = kvm_edit_root(xml);
    kvm_devices_put(domain, fields);
    put_system(domain, fields);
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const json_t *value = json_object_get(fields, rows[i].name);
        if (value)
            rows[i].put(domain, value);
    }
}

gboolean kvm_field_known(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++)
        if (strcmp(rows[i].name, name) == 0)
            return TRUE;
    return is_of_system(name) || kvm_card_has_field(guest_field_base(name)) ||
           kvm_disk_has_field(guest_field_base(name));
}

json_t *kvm_fields_read(KvmXml *xml)
{
    json_t *fields = json_object();
    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        json_t *value = rows[i].read(kvm_xml_root(xml));
        if (value)
            json_object_set_new(fields, rows[i].name, value);
    }
    kvm_devices_read(kvm_edit_root(xml), fields);
    (void)json_object_update_missing_new(fields, read_system(kvm_edit_root(xml)));
    return fields;
}
