/* A copy of a domain's definition, with a name, an identity and addresses of its own. */
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/needs.h"

#include "backend/guest/kvm/spec.h"
#include "backend/wire/message.h"

#include <string.h>

gboolean kvm_volumes(const GuestSettings *settings, const char *native, GuestVolumeFound found,
                     gpointer user, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain =
        connection ? kvm_domain_find(connection, native, error) : NULL;
    g_autoptr(KvmXml) xml =
        domain ? kvm_domain_xml(domain, VIR_DOMAIN_XML_INACTIVE, error) : NULL;
    if (!xml)
        return FALSE;
    if (virDomainIsActive(domain) == 1 || virDomainHasManagedSaveImage(domain, 0) == 1)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "vm %s can't be copied while it runs or its memory is saved: shut it down",
            virDomainGetName(domain));
    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own)
            continue;
        g_auto(StorageAddress) address = kvm_disk_address(connection, disk);
        if (!address.path && !address.network)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "vm %s can't be copied: this node does not find its disk %s",
                             virDomainGetName(domain), disk->name);
        found(&(GuestVolume){disk->seed ? GUEST_VOLUME_SEED : GUEST_VOLUME_DISK, &address},
              user);
    }
    return TRUE;
}

/* The boot entries of the original are those of its disks, so they are copied. */
static gboolean copy_variables(KvmXml *xml, const char *before, const char *after,
                               GError **error)
{
    xmlNode *element = kvm_edit_find(kvm_edit_root(xml), "os/nvram");
    g_autofree char *path = kvm_xml_nvram(xml, before), *content = NULL;
    gsize length = 0;
    g_autoptr(GError) failure = NULL;
    if (!path || !g_file_test(path, G_FILE_TEST_EXISTS))
        return TRUE;
    g_autofree char *directory = g_path_get_dirname(path), *base = g_path_get_basename(path);
    const char *rest = g_str_has_prefix(base, before) ? base + strlen(before) : "_VARS.fd";
    g_autofree char *copy = g_strdup_printf("%s/%s%s", directory, after, rest);
    if (element && kvm_xml_text(element))
        xmlNodeSetContent(element, (const xmlChar *)copy);
    if (g_file_get_contents(path, &content, &length, &failure) &&
        g_file_set_contents_full(copy, content, (gssize)length, G_FILE_SET_CONTENTS_CONSISTENT,
                                 0600, &failure))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE, "the firmware's variables can't be copied: %s",
                     failure->message);
}

/* What says who the original is, and is no part of a spec. */
static void forget_identity(xmlNode *domain)
{
    xmlNode *metadata = kvm_edit_find(domain, "metadata");
    xmlNode *system = kvm_edit_find(domain, "sysinfo/system");
    if (kvm_edit_find(domain, "genid"))
        kvm_edit_text(domain, "genid", "%s", "");
    if (metadata) {
        kvm_edit_remove(metadata, "snapshots", NULL, NULL);
        kvm_edit_remove(metadata, "unused", NULL, NULL);
    }
    if (system)
        kvm_edit_remove(system, "entry", "name", "uuid");
    for (xmlNode *nic = kvm_edit_find(domain, "devices/interface"); nic;
         nic = kvm_edit_next(nic))
        kvm_edit_remove(nic, "target", NULL, NULL);
}

gboolean kvm_clone(const GuestSettings *settings, const char *source, const char *native,
                   GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain =
        connection ? kvm_domain_find(connection, source, error) : NULL;
    g_autoptr(KvmXml) xml =
        domain ? kvm_domain_xml(domain, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE, error)
               : NULL;
    if (!xml || !copy_variables(xml, virDomainGetName(domain), spec->name, error))
        return FALSE;
    g_autoptr(GuestSpec) old = kvm_spec_read(xml);
    spec->uuid = guest_spec_keep(spec, native);
    kvm_spec_write(xml, old, spec);
    forget_identity(kvm_edit_root(xml));
    g_autofree char *text = kvm_edit_print(xml);
    g_autoptr(KvmDomain) made = kvm_define(connection, text, VIR_DOMAIN_DEFINE_VALIDATE);
    if (!made)
        kvm_error_set(error, "libvirt does not take the definition of vm %s", spec->name);
    else if (spec->tpm)
        job_warn(job,
                 "%s has a new, empty TPM: disks that the original's TPM unlocks (BitLocker, "
                 "LUKS) need their recovery key",
                 spec->name);
    return made != NULL;
}
