#include "backend/guest/missing_resources.h"

#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/guest/file_survey.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/edit.h"
#include "backend/guest/lxc/cpuset.h"
#include "backend/guest/passthrough.h"
#include "backend/guest/refs.h"
#include "backend/wire/message.h"

#include <libvirt/virterror.h>
#include <net/if.h>
#include <unistd.h>

#define RECONNECT "connect the guest to another with 'gantry guest nic-set'"

typedef struct {
    const GuestSettings *settings;
    const GuestSpec *spec;
    guint kinds;
    KvmConnection *connection; /* opened on first use */
    GPtrArray *lacks;
    json_t *cache; /* question -> answer; may be NULL */
} ResourceCheck;

static void missing_resource_free(gpointer lack)
{
    g_free(((MissingResource *)lack)->what);
    g_free(lack);
}

gboolean guest_missing_resources_contain(const GPtrArray *lacks, const char *what)
{
    PTR_EACH (const MissingResource, lack, lacks)
        if (g_str_equal(lack->what, what))
            return TRUE;
    return FALSE;
}

static void record_missing_resource(const ResourceCheck *search, MissingResourceKind kind,
                                    const char *noun, const char *name, const char *remedy)
{
    char *what = g_strconcat(noun, name, NULL);
    const MissingResource lack = {
        .kind = kind, .what = what, .remedy = remedy, .name = what + strlen(noun)};
    if ((search->kinds & kind) && !guest_missing_resources_contain(search->lacks, lack.what))
        g_ptr_array_add(search->lacks, g_memdup2(&lack, sizeof lack));
    else
        g_free(lack.what);
}

static gboolean connect_libvirt(ResourceCheck *search)
{
    if (!search->connection)
        search->connection = kvm_thread_connection(search->settings->libvirt_uri, NULL);
    return search->connection != NULL;
}

/* What a VM's definition asks of the host's CPU. Each member may be NULL. */
typedef struct {
    char *hypervisor, *arch, *machine;
    char *cpu; /* the XML element, if libvirt checks it before a start */
} CpuDemand;

static void cpu_demand_clear(gpointer data)
{
    CpuDemand *demand = data;
    g_free(demand->hypervisor);
    g_free(demand->arch);
    g_free(demand->machine);
    g_free(demand->cpu);
}

static void cpu_demand_release(gpointer demand)
{
    g_atomic_rc_box_release_full(demand, cpu_demand_clear);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(CpuDemand, cpu_demand_release)

static CpuDemand *parse_cpu_demand(const char *definition)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(definition);
    const xmlNode *root = kvm_xml_root(xml);
    const xmlNode *type = kvm_xml_child(kvm_xml_child(root, "os"), "type");
    CpuDemand *demand = g_atomic_rc_box_new(CpuDemand);
    *demand = (CpuDemand){.hypervisor = g_strdup(kvm_xml_attribute(root, "type")),
                          .arch = g_strdup(kvm_xml_attribute(type, "arch")),
                          .machine = g_strdup(kvm_xml_attribute(type, "machine"))};

    /* Without a check, libvirt starts the VM with whatever features are available. */
    const xmlNode *cpu = kvm_xml_child(root, "cpu");
    const char *check = kvm_xml_attribute(cpu, "check");
    if (!check || g_str_equal(check, "none"))
        return demand;

    if (g_strcmp0(kvm_xml_attribute(cpu, "mode"), "custom") == 0)
        demand->cpu = kvm_edit_print_element((xmlNode *)(gintptr)cpu);
    return demand;
}

/* The health checks ask about the same definitions in every round. */
static CpuDemand *get_cpu_demand(const char *definition)
{
    static SurveyCache demands = {.release = cpu_demand_release};
    g_autofree char *key = g_strdup_printf(
        "%" G_GUINT64_FORMAT, guest_definition_hash(definition, strlen(definition)));
    CpuDemand *demand = survey_cache_get(&demands, key);
    if (demand)
        return demand;

    demand = parse_cpu_demand(definition);
    survey_cache_expire(&demands);
    survey_cache_put(&demands, key, demand);
    return demand;
}

static gboolean is_cpu_incompatible(ResourceCheck *search, const CpuDemand *demand)
{
    g_autofree char *question =
        g_strjoin(" ", demand->cpu, demand->hypervisor, demand->arch, demand->machine, NULL);
    const json_t *known = json_object_get(search->cache, question);
    if (known)
        return json_is_true(known);
    if (!connect_libvirt(search))
        return FALSE;

    const gboolean is_incompatible =
        virConnectCompareHypervisorCPU(search->connection, NULL, demand->arch, demand->machine,
                                       demand->hypervisor, demand->cpu,
                                       0) == VIR_CPU_COMPARE_INCOMPATIBLE;
    (void)json_object_set_new(search->cache, question, json_boolean(is_incompatible));
    return is_incompatible;
}

static void check_host_cpu_support(ResourceCheck *search)
{
    const GuestSpec *spec = search->spec;
    g_autoptr(CpuDemand) demand = get_cpu_demand(spec->definition);
    if (g_strcmp0(demand->hypervisor, "kvm") == 0 && access("/dev/kvm", F_OK) != 0) {
        record_missing_resource(search, GUEST_LACKS_CPU, "", "KVM",
                                "enable virtualization in the node's firmware");
        return;
    }

    if (demand->cpu && is_cpu_incompatible(search, demand))
        record_missing_resource(search, GUEST_LACKS_CPU, "features of the CPU model ",
                                spec->cpu ? spec->cpu : "in its definition",
                                "choose another with 'gantry guest set GUEST cpu=MODEL'");
}

static void check_libvirt_network(ResourceCheck *search, const char *name)
{
    g_autofree char *question = g_strconcat("network ", name, NULL);
    if (json_is_true(json_object_get(search->cache, question)))
        return;
    if (!connect_libvirt(search))
        return;

    virNetworkPtr network = virNetworkLookupByName(search->connection, name);
    if (!network) {
        if (virGetLastErrorCode() == VIR_ERR_NO_NETWORK)
            record_missing_resource(search, GUEST_LACKS_NETWORK, "the libvirt network ", name,
                                    "define it, or " RECONNECT);
        return;
    }

    if (virNetworkIsActive(network) == 0)
        record_missing_resource(search, GUEST_LACKS_NETWORK, "the libvirt network ", name,
                                "start it with 'virsh net-start'");
    else
        (void)json_object_set_new(search->cache, question, json_true());
    (void)virNetworkFree(network);
}

static gboolean link_exists(const ResourceCheck *search, const char *link)
{
    g_autofree char *question = g_strconcat("link ", link, NULL);
    if (json_is_true(json_object_get(search->cache, question)))
        return TRUE;
    if (!if_nametoindex(link))
        return FALSE;

    (void)json_object_set_new(search->cache, question, json_true());
    return TRUE;
}

static void check_nic(ResourceCheck *search, const GuestNicSpec *nic)
{
    const gboolean direct =
        text_is_any(nic->connection, "direct", "macvlan", "ipvlan", "vlan", "phys");
    const char *link = nic->bridge ? nic->bridge : direct ? nic->source : NULL;
    /* A running container takes a "phys" link from the node, so treat that link as a device. */
    const gboolean taken = g_strcmp0(nic->connection, "phys") == 0;

    if (nic->network)
        check_libvirt_network(search, nic->network);
    else if (link && *link && !link_exists(search, link))
        record_missing_resource(
            search, taken ? GUEST_LACKS_DEVICE : GUEST_LACKS_NETWORK,
            direct ? "the network link " : "the bridge ", link,
            "create it, run 'gantry network restore' if it is configured, or " RECONNECT);
}

static void check_disk_source_exists(const ResourceCheck *search, const GuestDiskSpec *disk)
{
    const MissingResourceKind kind =
        disk->cdrom && !disk->seed ? GUEST_LACKS_MEDIUM : GUEST_LACKS_VOLUME;
    if (!(search->kinds & kind) || disk->optional || disk->passthrough)
        return;

    if (disk->source && *disk->source == '/' && !guest_refs_path_exists(disk->source))
        record_missing_resource(search, kind, "", disk->source,
                                kind == GUEST_LACKS_MEDIUM
                                    ? "put the file there, or eject it"
                                    : "check its storage with 'gantry storage ls'");
}

static void find_missing_devices_and_cpus(const ResourceCheck *search)
{
    g_autoptr(GPtrArray) devices = g_ptr_array_new_with_free_func(g_free);
    guest_passthrough_find_missing(search->settings, search->spec, devices);
    PTR_EACH (const char, device, devices)
        record_missing_resource(search, GUEST_LACKS_DEVICE, "", device,
                                "add it to the node, or remove it from the guest");
    if (search->spec->kind != GUEST_KIND_CT || !search->spec->definition)
        return;

    LxcCpus cpus = {0};
    if (sched_getaffinity(0, sizeof cpus.available, &cpus.available) < 0)
        return;

    int missing = lxc_cpuset_find_unavailable_cpu(search->spec->definition, &cpus);
    g_autofree char *number = g_strdup_printf("%d", missing);
    if (missing >= 0)
        record_missing_resource(
            search, GUEST_LACKS_DEVICE, "the CPU ", number,
            "change its cpuset.cpus, or let Gantry choose: 'gantry guest set GUEST cores=N'");
}

GPtrArray *guest_find_missing_resources(const GuestSettings *settings, const GuestSpec *spec,
                                        guint kinds)
{
    return guest_find_missing_resources_cached(settings, spec, kinds, NULL);
}

GPtrArray *guest_find_missing_resources_cached(const GuestSettings *settings,
                                               const GuestSpec *spec, guint kinds,
                                               json_t *cache)
{
    ResourceCheck search = {.settings = settings,
                            .spec = spec,
                            .kinds = kinds,
                            .lacks = g_ptr_array_new_with_free_func(missing_resource_free),
                            .cache = cache};

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        check_disk_source_exists(&search, disk);
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        check_nic(&search, nic);
    if (kinds & GUEST_LACKS_DEVICE)
        find_missing_devices_and_cpus(&search);
    if ((kinds & GUEST_LACKS_CPU) && spec->kind == GUEST_KIND_VM && spec->definition)
        check_host_cpu_support(&search);

    kvm_disconnect(search.connection);
    return search.lacks;
}

/* An unreadable directory may hold a hook, so no resource is certain to be missing. */
static gboolean may_have_custom_libvirt_hook(void)
{
    g_autoptr(GPtrArray) names = directory_list("/etc/libvirt/hooks/qemu.d", NULL);
    if (!names)
        return TRUE;

    PTR_EACH (const char, name, names)
        if (!g_str_equal(name, "gantry"))
            return TRUE;
    return access("/etc/libvirt/hooks/qemu", X_OK) == 0;
}

gboolean guest_has_native_start_hook(const GuestSpec *spec)
{
    if (spec->kind == GUEST_KIND_VM)
        return may_have_custom_libvirt_hook();
    return spec->definition && strstr(spec->definition, "lxc.hook.pre-");
}

gboolean guest_has_start_hook(const GuestSpec *spec)
{
    return spec->hookscript || guest_has_native_start_hook(spec);
}
