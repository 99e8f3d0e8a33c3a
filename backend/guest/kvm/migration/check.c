/* Checks whether another node's domain could run on this node. All obstacles are reported at
 * once. */
#include "backend/base/proc.h"
#include "backend/guest/host_devices.h"
#include "backend/guest/kvm/firmware.h"
#include "backend/guest/kvm/host_io.h"
#include "backend/guest/kvm/migration/migration.h"
#include "backend/guest/kvm/migration/new_qemu.h"
#include "backend/guest/kvm/spec/cpu.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/storage/credentials.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

typedef struct {
    KvmConnection *connection;
    const MigrationOffer *offer;
    MigrationVerdict *verdict;
    KvmXml *xml;     /* the live definition if there is one, else the saved one */
    GuestSpec *spec; /* read from xml */
} KvmMoveCheck;

/* ---- versions ---- */

/* Formats 8002001 as "8.2". */
static char *version_text(guint64 version)
{
    return g_strdup_printf("%u.%u", (guint)(version / 1000000), (guint)(version / 1000 % 1000));
}

static void check_version_not_older(const MigrationOffer *offer, const char *what, guint64 here,
                                    guint64 there, MigrationVerdict *verdict)
{
    if (!here || !there || there / 1000 >= here / 1000)
        return;
    g_autofree char *ours = version_text(here), *theirs = version_text(there);
    migration_add_obstacle(
        verdict, "upgrade that software on the target node, or migrate with a restart",
        "the target node has %s %s, older than the %s that the VM runs with on %s", what,
        theirs, ours, offer->from);
}

void kvm_migration_check_versions(const MigrationOffer *offer, guint64 libvirt, guint64 qemu,
                                  MigrationVerdict *verdict)
{
    if (offer->mode != MIGRATION_LIVE)
        return;
    check_version_not_older(offer, "libvirt", offer->libvirt, libvirt, verdict);
    check_version_not_older(offer, "QEMU", offer->qemu, qemu, verdict);
}

static void check_new_qemu(const KvmMoveCheck *check, guint64 libvirt, guint64 qemu)
{
    if (check->offer->mode != MIGRATION_LIVE || libvirt >= KVM_LIBVIRT_WITH_NEW_QEMU)
        return;
    if (!kvm_new_qemu_refuses_cpu(kvm_xml_root(check->xml), check->offer->qemu, qemu))
        return;

    g_autofree char *ours = version_text(check->offer->qemu), *theirs = version_text(qemu);
    migration_add_obstacle(check->verdict, "migrate it with --restart",
                           "it has several cores and runs in QEMU %s, from which the target "
                           "node's libvirt cannot take it live into QEMU %s",
                           ours, theirs);
}

/* Detects equal host UUIDs, as on cloned machines, or on boards whose vendor set none. */
static void check_host_uuid_differs(const KvmMoveCheck *check)
{
    g_autofree char *own = kvm_host_uuid(check->connection);
    if (check->offer->mode != MIGRATION_LIVE || !own || g_strcmp0(own, check->offer->host) != 0)
        return;
    migration_add_obstacle(
        check->verdict,
        "set a new host_uuid (from uuidgen) in /etc/libvirt/libvirtd.conf on the target node "
        "and restart libvirtd, or migrate with a restart",
        "libvirt treats both nodes as one host, because they have the same UUID (%s)", own);
}

/* ---- machine type, firmware and CPU ---- */

gboolean kvm_domcaps_os_enum_contains(const char *capabilities, const char *name,
                                      const char *value)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(capabilities);
    XML_EACH (choice,
              kvm_edit_find_element_by_attr(kvm_xml_root(xml), "os/enum", "", "name", name),
              "value")
        if (g_strcmp0(kvm_xml_get_element_text(choice), value) == 0)
            return TRUE;
    return FALSE;
}

static void check_file_readable(const KvmMoveCheck *check, const xmlNode *parent,
                                const char *element, const char *what)
{
    const char *path = kvm_xml_get_element_text(kvm_xml_child(parent, element));
    if (path && *path == '/' && access(path, R_OK) != 0)
        migration_add_obstacle(check->verdict, "copy the file to the target node",
                               "%s, %s, is missing on the target node", what, path);
}

/* The firmware is either a file named in the definition, or a type that libvirt resolves at
 * start. If there is no NVRAM yet, it is created from a template. */
static void check_vm_firmware_present(const KvmMoveCheck *check, const xmlNode *os,
                                      const char *known)
{
    const char *kind = kvm_xml_attribute(os, "firmware");
    const char *template = kvm_xml_attribute_at(os, "nvram", "template");
    gboolean has_variables = migration_verdict_find_disk(check->verdict, "nvram") != NULL;
    const char *tpm = kvm_xml_attribute(kvm_firmware_find_tpm_state_source(check->xml), "path");

    check_file_readable(check, os, "loader", "its firmware");
    if (tpm && check->offer->mode != MIGRATION_LIVE && access(tpm, F_OK) != 0)
        migration_add_obstacle(check->verdict, "copy the TPM state to the target node",
                               "its TPM's state, %s, is missing on the target node", tpm);
    if (kind && known && !kvm_xml_child(os, "loader") &&
        !kvm_domcaps_os_enum_contains(known, "firmware", kind))
        migration_add_obstacle(check->verdict,
                               "install it on the target node: apt install ovmf",
                               "the target node has no %s firmware", kind);
    if (template && *template == '/' && !has_variables &&
        check->offer->mode != MIGRATION_LIVE && access(template, R_OK) != 0)
        migration_add_obstacle(check->verdict, "install the same firmware on the target node",
                               "its UEFI variables template, %s, is missing on the target node",
                               template);
}

static void check_machine_type_support(const KvmMoveCheck *check)
{
    const xmlNode *root = kvm_xml_root(check->xml), *os = kvm_xml_child(root, "os");
    const xmlNode *type = kvm_xml_child(os, "type");
    const char *emulator = kvm_xml_text_at(root, "devices/emulator");
    const char *machine = kvm_xml_attribute(type, "machine");
    const char *arch = kvm_xml_attribute(type, "arch");
    const char *virtual = kvm_xml_attribute(root, "type");

    g_autofree char *known =
        virConnectGetDomainCapabilities(check->connection, emulator, arch, machine, virtual, 0);
    if (!known)
        migration_add_obstacle(
            check->verdict,
            "update QEMU on the target node, or give the VM an older machine type",
            "QEMU on the target node cannot run it (machine %s, type %s): %s",
            machine ? machine : "?", virtual ? virtual : "?", virGetLastErrorMessage());

    check_file_readable(check, os, "kernel", "its kernel");
    check_file_readable(check, os, "initrd", "its initial RAM disk");
    check_vm_firmware_present(check, os, known);
}

char *kvm_migration_get_host_cpu_xml(KvmConnection *connection, const xmlNode *domain)
{
    if (g_strcmp0(kvm_cpu_get_type(domain), "host") != 0)
        return NULL;

    g_autofree char *text = virConnectGetDomainCapabilities(
        connection, NULL, NULL, NULL, kvm_xml_attribute(domain, "type"), 0);
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(text);
    xmlNode *cpu = kvm_edit_find_element(kvm_xml_root(xml), "cpu/mode[@name=host-model]");
    if (!kvm_xml_child(cpu, "model"))
        return NULL;

    xmlNodeSetName(cpu, BAD_CAST "cpu");
    kvm_edit_remove_children(cpu, "feature", "name",
                             "invtsc"); /* a migratable VM does not get invtsc */
    return kvm_edit_print_element(cpu);
}

/* Returns the physical address width in a result of kvm_migration_get_host_cpu_xml(), or 0 if
 * libvirt has not reported it. */
static guint64 cpu_phys_bits(const KvmXml *cpu)
{
    const char *limit = kvm_xml_attribute_at(kvm_xml_root(cpu), "maxphysaddr", "limit");
    return limit ? g_ascii_strtoull(limit, NULL, 10) : 0;
}

/* With the host's CPU, a VM's firmware places devices by the physical address width, which
 * libvirt does not compare. Checks the width, and returns the source's CPU XML without it. */
static char *check_and_strip_phys_bits(const KvmMoveCheck *check, const char *source,
                                       const char *own)
{
    g_autoptr(KvmXml) theirs = kvm_xml_parse_with_any_root(source);
    g_autoptr(KvmXml) ours = kvm_xml_parse_with_any_root(own);
    const guint64 needed = cpu_phys_bits(theirs), offered = cpu_phys_bits(ours);
    if (!theirs)
        return NULL;

    if (offered && offered < needed && check->offer->mode == MIGRATION_LIVE)
        migration_add_obstacle(
            check->verdict, "migrate with a restart",
            "the target node's CPU has physical addresses of %d bits, and the VM uses %d",
            (int)offered, (int)needed);

    kvm_edit_remove_children(kvm_xml_root(theirs), "maxphysaddr", NULL, NULL);
    return kvm_edit_print_element(kvm_xml_root(theirs));
}

/* libvirt compares the CPU as it would at start. A CPU that it cannot compare is accepted. */
static void check_cpu_compatible(const KvmMoveCheck *check)
{
    xmlNode *root = kvm_xml_root(check->xml), *cpu = kvm_xml_child(root, "cpu");
    const xmlNode *type = kvm_edit_find_element(root, "os/type");
    const char *source = check->offer->cpu;
    g_autofree char *own =
        source ? kvm_migration_get_host_cpu_xml(check->connection, root) : NULL;
    if (!cpu || check->offer->mode == MIGRATION_OFFLINE || (own && g_str_equal(own, source)))
        return;

    g_autofree char *host = source ? check_and_strip_phys_bits(check, source, own) : NULL;
    g_autofree char *wanted = kvm_edit_print_element(cpu);
    int result = virConnectCompareHypervisorCPU(
        check->connection, kvm_xml_text_at(root, "devices/emulator"),
        kvm_xml_attribute(type, "arch"), kvm_xml_attribute(type, "machine"),
        kvm_xml_attribute(root, "type"), host ? host : wanted,
        VIR_CONNECT_COMPARE_CPU_FAIL_INCOMPATIBLE);
    if (result < 0 && virGetLastErrorCode() == VIR_ERR_CPU_INCOMPATIBLE)
        migration_add_obstacle(
            check->verdict,
            check->offer->mode == MIGRATION_LIVE
                ? "give it a CPU model that both nodes have, or migrate with a restart"
                : "give it a CPU model that both nodes have",
            "the target node's CPU lacks features that it uses: %s", virGetLastErrorMessage());
}

/* ---- disks ---- */

/* Checks that this node's libvirt has each Ceph disk's secret: QEMU gets the key from there. */
static void check_ceph_secrets(const KvmMoveCheck *check)
{
    (void)storage_sync_libvirt_secrets(check->connection, NULL);
    for (const GuestDiskSpec *disk = check->spec->disks; disk; disk = disk->next) {
        const char *storage = wire_get_string(disk->address.network, "credential", NULL);
        if (!storage || migration_verdict_find_disk_to_copy(check->verdict, disk->name))
            continue;

        g_autofree char *usage = g_strconcat(STORAGE_CREDENTIAL_USAGE, storage, NULL);
        virSecretPtr secret =
            virSecretLookupByUsage(check->connection, VIR_SECRET_USAGE_TYPE_CEPH, usage);
        if (secret)
            (void)virSecretFree(secret);
        else
            migration_add_obstacle(
                check->verdict, "check the storage on the target node with gantry storage ls",
                "libvirt on the target node has no key for the storage %s", storage);
    }
}

/* ---- memory ---- */

static void check_free_memory(const KvmMoveCheck *check)
{
    const gint64 page = guest_spec_hugepage_size(check->spec);
    const guint64 free_bytes =
        page ? (guint64)(host_count_huge_pages("", page / 1024, "free") * page)
             : proc_memory_available();
    if ((!free_bytes && !page) || free_bytes >= check->offer->memory)
        return;

    g_autofree char *need = g_format_size_full(check->offer->memory, G_FORMAT_SIZE_IEC_UNITS);
    g_autofree char *have = g_format_size_full(free_bytes, G_FORMAT_SIZE_IEC_UNITS);
    migration_add_obstacle(check->verdict,
                           "stop or migrate other guests on the target node first",
                           "it needs %s of %s, and the target node has %s free", need,
                           page ? "huge pages" : "memory", have);
}

/* ---- name and UUID conflicts ---- */

static void check_domain_conflicts(const KvmMoveCheck *check)
{
    g_autoptr(KvmDomain) same =
        virDomainLookupByUUIDString(check->connection, check->offer->native);
    g_autoptr(KvmDomain) named = virDomainLookupByName(check->connection, check->offer->name);
    /* In a live migration QEMU itself writes the UEFI variables into the NVRAM file, so no
     * other VM may use that file. */
    g_autofree char *user = check->offer->mode == MIGRATION_LIVE
                                ? kvm_firmware_find_nvram_user(check->connection, check->xml)
                                : NULL;

    if (user)
        migration_add_obstacle(
            check->verdict, "migrate that VM to another node first",
            "vm %s on the target node keeps its UEFI variables in the same file", user);
    if (same)
        migration_add_obstacle(check->verdict,
                               "remove that definition, if it is a leftover copy of this VM",
                               "the target node has a libvirt domain with the same UUID (%s)",
                               virDomainGetName(same));
    else if (named)
        migration_add_obstacle(check->verdict, "rename one of the two VMs",
                               "the target node has another domain named %s",
                               check->offer->name);
}

gboolean kvm_migration_check(const GuestSettings *settings, const MigrationOffer *offer,
                             MigrationVerdict *verdict, GError **error)
{
    const char *text = offer->live ? offer->live : offer->definition;
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    if (!connection)
        return FALSE;
    g_autoptr(KvmXml) xml = kvm_xml_parse(text, strlen(text), error);
    if (!xml)
        return FALSE;

    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    const KvmMoveCheck check = {connection, offer, verdict, xml, spec};
    check_ceph_secrets(&check);
    check_host_uuid_differs(&check);
    unsigned long libvirt = 0, qemu = 0;
    (void)virConnectGetLibVersion(connection, &libvirt);
    (void)virConnectGetVersion(connection, &qemu);
    kvm_migration_check_versions(offer, libvirt, qemu, verdict);
    check_new_qemu(&check, libvirt, qemu);
    check_machine_type_support(&check);
    check_cpu_compatible(&check);
    check_free_memory(&check);
    check_domain_conflicts(&check);

    const KvmHostIo host = kvm_host_io_probe(connection);
    verdict->io = (MigrationTargetIo){
        .io_uring = host.io_uring, .native = host.native, .no_iothreads = !host.iothreads};
    return TRUE;
}
