#include "backend/guest/kvm/observe/describe.h"
#include "backend/guest/backup/snapshots.h"
#include "backend/guest/kvm/image.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/xml.h"
#include "backend/guest/refs.h"
#include "backend/guest/spec/spec.h"

#include "backend/wire/message.h"

enum {
    AGENT_WAIT_US = 2 * G_USEC_PER_SEC,
    SNAPSHOTS_MAX = 1000,
};

char *kvm_get_definition(const GuestSettings *settings, const char *native, gboolean saved,
                         GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return NULL;
    return kvm_domain_xml_text(domain, saved ? VIR_DOMAIN_XML_INACTIVE : 0, error);
}

/* Adds the sizes from virDomainGetBlockInfo; an empty drive has none. */
static void add_disk_sizes(virDomainPtr domain, json_t *disk)
{
    virDomainBlockInfo info;
    const char *target = wire_get_string(disk, "target", NULL);
    const char *source = wire_get_string(disk, "source", NULL);
    /* Skip an unresponsive storage: libvirt accesses the file, and would hang too. */
    if (!target || !source || guest_refs_path_is_unresponsive(source) ||
        virDomainGetBlockInfo(domain, target, &info, 0) < 0)
        return;

    wire_set_integer(disk, "capacity", info.capacity);
    wire_set_integer(disk, "allocation", info.allocation);
    wire_set_integer(disk, "physical", info.physical);
}

static void add_balloon_stats(virDomainPtr domain, json_t *balloon)
{
    static const struct {
        int tag;
        const char *key;
        guint64 factor;
    } tags[] = {
        {VIR_DOMAIN_MEMORY_STAT_ACTUAL_BALLOON, "actual", 1024},
        {VIR_DOMAIN_MEMORY_STAT_AVAILABLE, "available", 1024},
        {VIR_DOMAIN_MEMORY_STAT_UNUSED, "unused", 1024},
        {VIR_DOMAIN_MEMORY_STAT_USABLE, "usable", 1024},
        {VIR_DOMAIN_MEMORY_STAT_RSS, "rss", 1024},
        {VIR_DOMAIN_MEMORY_STAT_SWAP_IN, "swap_in", 1024},
        {VIR_DOMAIN_MEMORY_STAT_SWAP_OUT, "swap_out", 1024},
        {VIR_DOMAIN_MEMORY_STAT_DISK_CACHES, "disk_caches", 1024},
        {VIR_DOMAIN_MEMORY_STAT_LAST_UPDATE, "updated", 1},
    };

    virDomainMemoryStatStruct stats[VIR_DOMAIN_MEMORY_STAT_NR];
    int count = virDomainMemoryStats(domain, stats, VIR_DOMAIN_MEMORY_STAT_NR, 0);
    for (int i = 0; i < count; i++)
        for (size_t t = 0; t < G_N_ELEMENTS(tags); t++)
            if (stats[i].tag == tags[t].tag && stats[i].val <= G_MAXINT64 / 1024)
                wire_set_integer(balloon, tags[t].key,
                                 (json_int_t)(stats[i].val * tags[t].factor));

    unsigned long maximum = virDomainGetMaxMemory(domain);
    if (maximum)
        wire_set_integer(balloon, "maximum", (json_int_t)maximum * 1024);
}

static void add_addresses(virDomainPtr domain, gboolean agent, json_t *nics)
{
    g_autoptr(json_t) all = kvm_read_guest_ip_addresses(domain, agent, AGENT_WAIT_US);
    JSON_EACH (nic, nics)
        (void)json_object_update(nic, json_object_get(all, wire_get_string(nic, "mac", "")));
}

static json_t *snapshot_to_json(virDomainSnapshotPtr snapshot)
{
    json_t *object = json_object();
    wire_set_nonempty_string(object, "name", virDomainSnapshotGetName(snapshot));
    wire_set_boolean(object, "current", virDomainSnapshotIsCurrent(snapshot, 0) == 1);
    g_autofree char *text = virDomainSnapshotGetXMLDesc(snapshot, 0);
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(text);
    const xmlNode *root = kvm_xml_root(xml);
    guint64 created;
    wire_set_nonempty_string(object, "description", kvm_xml_text_at(root, "description"));
    wire_set_nonempty_string(object, "state", kvm_xml_text_at(root, "state"));
    wire_set_nonempty_string(object, "parent", kvm_xml_text_at(root, "parent/name"));
    if (kvm_xml_parse_number(kvm_xml_text_at(root, "creationTime"), &created) &&
        created <= G_MAXINT64)
        wire_set_integer(object, "created", created);

    return object;
}

/* Returns a new array of libvirt's snapshots of the domain, followed by Gantry's. */
static json_t *list_snapshots(virDomainPtr domain)
{
    g_autofree virDomainSnapshotPtr *snapshots = NULL;
    json_t *list = json_array();
    int count = virDomainListAllSnapshots(domain, &snapshots, 0);
    for (int i = 0; i < count; i++) {
        if (i < SNAPSHOTS_MAX)
            json_array_append_new(list, snapshot_to_json(snapshots[i]));
        (void)virDomainSnapshotFree(snapshots[i]);
    }

    kvm_snapshots_describe(domain, list);
    return list;
}

json_t *kvm_list_snapshots(const GuestSettings *settings, const char *native, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return NULL;

    return list_snapshots(domain);
}

static void add_summary_to_json(json_t *object, const GuestSummary *summary)
{
    wire_set_string(object, "name", summary->name);
    wire_set_string(object, "native", summary->native);
    wire_set_string(object, "state", guest_state_name(summary->state));
    wire_set_nonempty_string(object, "reason", summary->reason);
    wire_set_boolean(object, "persistent", summary->persistent);
    wire_set_boolean(object, "autostart", summary->autostart);
    wire_set_boolean(object, "pending", summary->pending);
    wire_set_boolean(object, "agent", summary->agent);
    if (summary->started) {
        gint64 uptime = wire_now_unix_seconds() - summary->started;
        wire_set_integer(object, "started", summary->started);
        wire_set_integer(object, "uptime", MAX(uptime, 0));
    }
}

/* Only the saved definition has the minimum that applies. */
static void add_balloon_min(json_t *object, KvmDomain *domain)
{
    g_autoptr(GuestSpec) saved = kvm_domain_spec(domain, TRUE, NULL);
    if (saved && saved->balloon_min)
        wire_set_integer(object, "balloon_min", saved->balloon_min);
}

json_t *kvm_describe(const GuestSettings *settings, const char *native, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return NULL;
    g_autoptr(GuestSummary) summary = kvm_summary_read(domain, error);
    if (!summary)
        return NULL;

    gboolean active = virDomainIsActive(domain) == 1;
    g_autoptr(KvmXml) xml =
        kvm_domain_settings_xml(domain, active ? 0 : VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml)
        return NULL;

    json_t *object = kvm_xml_describe_hardware(xml);
    add_summary_to_json(object, summary);
    wire_set_boolean(object, "managed_save", virDomainHasManagedSaveImage(domain, 0) == 1);
    if (summary->balloons)
        add_balloon_min(object, domain);

    JSON_EACH (disk, json_object_get(object, "disks")) {
        add_disk_sizes(domain, disk);
        /* libvirt's XML has the backing files only while the domain runs. */
        if (!json_array_size(json_object_get(disk, "backing")))
            json_object_set_new(disk, "backing",
                                kvm_image_backing_chain(wire_get_string(disk, "source", NULL),
                                                        wire_get_string(disk, "format", NULL)));
    }

    gint64 pid = active ? kvm_pid_read(summary->name) : 0;
    if (pid)
        wire_set_integer(object, "pid", pid);
    if (active) {
        add_balloon_stats(domain, json_object_get(object, "balloon"));
        add_addresses(domain, summary->agent, json_object_get(object, "nics"));
    }

    json_object_set_new(object, "snapshots", list_snapshots(domain));
    return object;
}

static gboolean has_deprecated_machine(KvmDomain *domain, const KvmXml *capabilities)
{
    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_INACTIVE, NULL);
    const char *type =
        xml ? kvm_xml_attribute_at(kvm_xml_root(xml), "os/type", "machine") : NULL;
    if (!type)
        return FALSE;

    XML_EACH (guest, kvm_xml_root(capabilities), "guest")
        XML_EACH (machine, guest, "arch/machine")
            if (g_strcmp0(kvm_xml_get_element_text(machine), type) == 0)
                return kvm_xml_has_attribute(machine, "deprecated", "yes");
    return FALSE;
}

json_t *kvm_list_deprecated_machines(const GuestSettings *settings)
{
    json_t *names = json_array();
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, NULL);
    if (!connection)
        return names;

    g_autofree virDomainPtr *domains = NULL;
    const int count =
        virConnectListAllDomains(connection, &domains, VIR_CONNECT_LIST_DOMAINS_PERSISTENT);
    if (count <= 0)
        return names;

    g_autofree char *text = virConnectGetCapabilities(connection);
    g_autoptr(KvmXml) capabilities = kvm_xml_parse_with_any_root(text);
    for (int i = 0; i < count; i++) {
        g_autoptr(KvmDomain) domain = domains[i];
        if (capabilities && has_deprecated_machine(domain, capabilities))
            wire_array_add(names, virDomainGetName(domain));
    }
    return names;
}
