/* Reading a VM's spec, writing a change into its saved definition, and hiding secrets. */
#include "backend/base/text.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/host_io.h"
#include "backend/guest/kvm/inside/ssh_keys.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/secure_boot.h"
#include "backend/guest/kvm/spec/balloon.h"
#include "backend/guest/kvm/spec/cpu.h"
#include "backend/guest/kvm/spec/discard.h"
#include "backend/guest/kvm/spec/pci.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/guest/spec/remembered.h"

#include <string.h>

GuestSpec *kvm_domain_spec(KvmDomain *domain, gboolean saved, GError **error)
{
    g_autofree char *text =
        kvm_domain_xml_text(domain, saved ? VIR_DOMAIN_XML_INACTIVE : 0, error);
    if (!text)
        return NULL;
    return kvm_spec_parse(text, error);
}

/* Reads the CPU type that the VM started with. libvirt expands the CPU in the live XML. The
 * migratable XML has the requested type, but for host-model only the node's model and
 * vendor. */
static void read_running_cpu_type(KvmDomain *domain, GuestSpec *spec, const GuestSpec *next)
{
    g_autoptr(KvmXml) xml =
        g_strcmp0(spec->cpu, next->cpu) != 0
            ? kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_MIGRATABLE, NULL)
            : NULL;
    if (xml && g_strcmp0(next->cpu, "host-model") == 0 &&
        kvm_edit_find_element(kvm_xml_root(xml), "cpu/vendor"))
        spec->cpu = "host-model";
    else if (xml && kvm_cpu_get_type(kvm_xml_root(xml)))
        spec->cpu = guest_spec_strdup(spec, kvm_cpu_get_type(kvm_xml_root(xml)));
}

/* Copies values from the saved spec into the live one, so that fields which only the saved
 * definition has, or which libvirt fills in at start, do not show as changes. */
static void normalize_live_spec(GuestSpec *spec, const GuestSpec *next)
{
    guest_spec_set_proxmox_keys(spec, next->remembered);
    spec->hookscript = guest_spec_strdup(spec, next->hookscript);
    spec->check = guest_spec_strdup(spec, next->check);
    /* The live balloon size is up to the guest OS, and to automatic ballooning. */
    if (spec->memory == next->memory || next->balloon_min) {
        spec->balloon = next->balloon;
        spec->given.balloon = next->given.balloon;
    }

    for (GuestNicSpec *nic = spec->nics; nic; nic = nic->next) {
        const GuestNicSpec *same = guest_spec_nic_by_mac(next, nic->mac);
        if (same)
            nic->given.no_firewall = nic->no_firewall = same->no_firewall;
        if (!same || !nic->network || g_strcmp0(nic->network, same->network) != 0)
            continue;
        nic->connection = guest_spec_strdup(spec, same->connection);
        GUEST_UNSET(nic, bridge);
    }

    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        const GuestDiskSpec *same = guest_spec_disk(next, disk->name);
        disk->given.no_backup = disk->no_backup = same && same->no_backup;
        disk->given.no_replicate = disk->no_replicate = same && same->no_replicate;
        if (same && g_strcmp0(same->source, disk->source) == 0)
            disk->mapping = guest_spec_strdup(spec, same->mapping);
    }

    for (GuestDeviceSpec *device = spec->devices; device; device = device->next) {
        const GuestDeviceSpec *same = guest_spec_find_device(next, device->name);
        if (!same || g_strcmp0(same->source, device->source) != 0)
            continue;
        device->mapping = guest_spec_strdup(spec, same->mapping);
        device->id = guest_spec_strdup(spec, same->id);
    }
}

/* The saved minimum is in effect at once, if the VM was started with one. */
static void read_running_balloon_min(GuestSpec *spec, const GuestSpec *next)
{
    GUEST_UNSET(spec, balloon_min);
    if (!next->balloon_min)
        return;

    g_autoptr(KvmXml) xml = kvm_xml_parse_settings(spec->definition, NULL);
    if (xml && kvm_balloon_deflates(xml))
        GUEST_SET(spec, balloon_min, next->balloon_min);
}

/* A setting without effect needs no restart. */
static void read_running_discard(const GuestSpec *spec, GuestDiskSpec *disk,
                                 const GuestSpec *next)
{
    if (disk->address.kind != STORAGE_AT_BLOCK || disk->address.format != STORAGE_QCOW2)
        return;

    g_autoptr(KvmXml) xml = kvm_xml_parse_settings(spec->definition, NULL);
    const xmlNode *element = kvm_disk_find(xml, disk->name);
    if (!kvm_disk_is_lvm_image(element))
        return;

    const GuestDiskSpec *same = guest_spec_disk(next, disk->name);
    disk->leaks_discards = kvm_discard_is_exposed_live(element, !same || same->discard);
    if (same && !disk->leaks_discards) {
        disk->discard = same->discard;
        disk->given.discard = same->given.discard;
    }
}

GuestSpec *kvm_get_spec(const GuestSettings *settings, const char *native, gboolean saved,
                        GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return NULL;

    /* A stopped domain has one definition, and each reading is a round trip to libvirtd. */
    const gboolean is_off = virDomainGetID(domain) == (unsigned)-1;
    GuestSpec *spec = kvm_domain_spec(domain, saved || is_off, error);
    if (!spec)
        return NULL;

    int autostart = 0;
    if (virDomainGetAutostart(domain, &autostart) == 0)
        GUEST_SET(spec, onboot, autostart != 0);
    if (saved)
        return spec;

    /* The aliases that preserve gaps in the NIC numbering are only in the saved definition. */
    g_autoptr(GuestSpec) next =
        is_off ? guest_spec_copy(spec) : kvm_domain_spec(domain, TRUE, NULL);
    if (!next)
        return spec;
    for (int index = GUEST_NICS_MAX - 1; index >= 0; index--) {
        const GuestNicSpec *nic = guest_spec_nic(next, index);
        GuestNicSpec *same = nic ? guest_spec_nic_by_mac(spec, nic->mac) : NULL;
        if (same && !guest_spec_nic(spec, index))
            same->index = index;
    }

    read_running_cpu_type(domain, spec, next);
    read_running_balloon_min(spec, next);
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        read_running_discard(spec, disk, next);
    normalize_live_spec(spec, next);
    return spec;
}

static void warn_of_withheld_discards(KvmXml *xml, const GuestSpec *old, const Job *job)
{
    for (const GuestDiskSpec *disk = old->disks; disk; disk = disk->next)
        if (!disk->discard && kvm_discard_is_withheld(kvm_disk_find(xml, disk->name)))
            job_warn(job, "%s: " GUEST_DISCARD_WITHHELD, disk->name);
}

gboolean kvm_change_definition(const GuestSettings *settings, const char *native,
                               const GuestSpec *old, GuestSpec *spec, const Job *job,
                               GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    g_autoptr(GuestSpec) now = kvm_domain_spec(domain, TRUE, error);
    if (!now)
        return FALSE;
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, KVM_XML_EDITABLE, error);
    if (!xml)
        return FALSE;

    if (g_strcmp0(spec->cpu, old->cpu) != 0 &&
        !kvm_cpu_normalize_type(virDomainGetConnect(domain), spec, error))
        return FALSE;

    g_autoptr(GuestSpec) running =
        virDomainIsActive(domain) == 1 ? kvm_domain_spec(domain, FALSE, NULL) : NULL;
    kvm_spec_assign_disk_names(spec, old, running);

    if (!job_may_act(job, error))
        return FALSE;

    if (virDomainIsPersistent(domain) != 1)
        return TRUE;
    if (!g_str_equal(now->definition, old->definition))
        return wire_fail(
            error, WIRE_ERROR_CONFLICT,
            "vm %s was changed concurrently, so your change was not applied; try again",
            old->name);

    if (spec->revokes_sshkeys && !kvm_ssh_keys_revoke(domain, old, spec, job, error))
        return FALSE;

    g_autofree char *before = kvm_edit_serialize_xml(xml);
    g_autoptr(KvmXml) unchanged = kvm_xml_parse_settings(now->definition, NULL);
    kvm_spec_write(xml, old, spec);
    kvm_host_io_set_sector_sizes(xml, unchanged, job);
    g_autofree char *text = kvm_edit_serialize_xml(xml);
    if (g_str_equal(text, before))
        return TRUE;

    g_autoptr(KvmDomain) defined =
        kvm_define(virDomainGetConnect(domain), text, VIR_DOMAIN_DEFINE_VALIDATE);
    if (!defined)
        return kvm_fail(error, "vm %s was not changed, libvirt rejects the change", old->name);

    if (spec->secureboot && !old->secureboot)
        kvm_secure_boot_prepare_new(defined, job);
    warn_of_withheld_discards(xml, old, job);
    kvm_pci_warn_of_limits(old, spec, job);
    kvm_balloon_warn_of_obstacle(old, spec, job);
    return TRUE;
}

/* ---- the XML without secrets, for users who may only view the guest ---- */

/* Returns TRUE for elements where people put passwords: those that libvirt passes through
 * unchecked (qemu:commandline, qemu:env, application metadata), and the firmware strings. */
static gboolean may_hold_secrets(const xmlNode *node)
{
    return node->ns || text_is_any((const char *)node->name, "metadata", "sysinfo");
}

static void strip_secrets(xmlNode *node)
{
    (void)xmlUnsetProp(node, BAD_CAST "passwd");
    for (xmlNode *child = node->children, *next; child; child = next) {
        next = child->next;
        if (child->type == XML_COMMENT_NODE ||
            (child->type == XML_ELEMENT_NODE && may_hold_secrets(child)))
            kvm_edit_remove_xml_node(child);
        else if (child->type == XML_ELEMENT_NODE)
            strip_secrets(child);
    }
}

char *kvm_redact_definition(const char *definition)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse_settings(definition, NULL);
    xmlChar *dumped = NULL;
    int size = 0;
    if (!xml)
        return g_strdup("");

    strip_secrets(kvm_xml_root(xml));
    xmlDocDumpMemory(xml, &dumped, &size);
    char *text = g_strndup((const char *)dumped, (gsize)MAX(size, 0));
    xmlFree(dumped);
    return text;
}
