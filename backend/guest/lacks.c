#include "backend/guest/lacks.h"

#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/xml.h"
#include "backend/guest/lxc/cpuset.h"
#include "backend/guest/needs.h"
#include "backend/guest/passthrough.h"

#include <libvirt/virterror.h>
#include <net/if.h>
#include <unistd.h>

static void add_missing(GString *lacks, const char *what, const char *name)
{
    g_string_append_printf(lacks, "%s%s%s", lacks->len ? ", " : "", what, name);
}

/* Without a CPU check, libvirt starts the VM with whatever features are available. */
static gboolean lacks_cpu(KvmConnection *connection, const char *definition)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(definition, strlen(definition), NULL);
    const xmlNode *root = xml ? kvm_xml_root(xml) : NULL, *cpu = kvm_xml_child(root, "cpu");
    const xmlNode *type = kvm_xml_child(kvm_xml_child(root, "os"), "type");
    const char *check = kvm_xml_attribute(cpu, "check");
    if (g_strcmp0(kvm_xml_attribute(cpu, "mode"), "custom") != 0 || !check ||
        g_str_equal(check, "none"))
        return FALSE;
    xmlBuffer *buffer = xmlBufferCreate();
    (void)xmlNodeDump(buffer, cpu->doc, (xmlNode *)(gintptr)cpu, 0, 0);
    int result = virConnectCompareHypervisorCPU(
        connection, NULL, kvm_xml_attribute(type, "arch"), kvm_xml_attribute(type, "machine"),
        kvm_xml_attribute(root, "type"), (const char *)xmlBufferContent(buffer), 0);
    xmlBufferFree(buffer);
    return result == VIR_CPU_COMPARE_INCOMPATIBLE;
}

static void check_vm(const GuestSettings *settings, const GuestSpec *spec, GString *lacks)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, NULL);
    if (!spec->emulated && access("/dev/kvm", F_OK) != 0)
        add_missing(lacks, "KVM", "");
    else if (connection && lacks_cpu(connection, spec->definition))
        add_missing(lacks, "features of the CPU model ",
                    spec->cpu ? spec->cpu : "in its definition");
    for (const GuestNicSpec *nic = spec->nics; connection && nic; nic = nic->next) {
        virNetworkPtr network =
            nic->network ? virNetworkLookupByName(connection, nic->network) : NULL;
        if (nic->network && (network ? virNetworkIsActive(network) == 0
                                     : virGetLastErrorCode() == VIR_ERR_NO_NETWORK))
            add_missing(lacks, "the libvirt network ", nic->network);
        if (network)
            (void)virNetworkFree(network);
    }
}

static void check_container(const GuestSpec *spec, GString *lacks)
{
    LxcCpus cpus;
    lxc_cpus_read(&cpus, "");
    int missing = lxc_cpuset_find_missing(spec->definition, &cpus);
    g_autofree char *number = g_strdup_printf("%d", missing);
    if (missing >= 0)
        add_missing(lacks, "the CPU ", number);
}

char *guest_lacks(const GuestSettings *settings, GuestKind kind, const char *definition,
                  GPtrArray *unreached)
{
    g_autoptr(GuestSpec) spec = guest_driver_of(kind)->read_spec(definition, NULL);
    if (!spec)
        return NULL;
    GString *lacks = g_string_new(NULL);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->source && *disk->source == '/' && !disk->optional && !disk->passthrough &&
            !g_ptr_array_find_with_equal_func(unreached, disk->source, g_str_equal, NULL) &&
            !guest_needs_reaches(NULL, disk->source))
            add_missing(lacks, "", disk->source);
    for (const GuestNicSpec *nic = spec->nics; nic; nic = nic->next)
        if (nic->bridge && *nic->bridge && !nic->network && !if_nametoindex(nic->bridge))
            add_missing(lacks, "the bridge ", nic->bridge);
    g_autoptr(GPtrArray) devices = g_ptr_array_new_with_free_func(g_free);
    guest_passthrough_lacks(settings, spec, devices);
    for (guint i = 0; i < devices->len; i++)
        add_missing(lacks, "", devices->pdata[i]);
    if (kind == GUEST_KIND_VM)
        check_vm(settings, spec, lacks);
    else
        check_container(spec, lacks);
    return g_string_free(lacks, lacks->len == 0);
}
