/* Defining a VM that did not exist: a plain definition, the fields that were asked for, and its
 * volumes. */
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/fields.h"
#include "backend/guest/kvm/kvm.h"

#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <string.h>

/* What all have, whatever was asked for. */
static const char plain[] = "<domain>"
                            "<os><type>hvm</type></os>"
                            "<features><acpi/><apic/></features>"
                            "<clock offset='utc'><timer name='rtc' tickpolicy='catchup'/>"
                            "<timer name='hpet' present='no'/></clock>"
                            "<on_poweroff>destroy</on_poweroff><on_reboot>restart</on_reboot>"
                            "<on_crash>destroy</on_crash>"
                            "<devices>"
                            "<controller type='usb' model='qemu-xhci'/>"
                            "<input type='tablet' bus='usb'/>"
                            "<memballoon model='virtio'><stats period='5'/></memballoon>"
                            "</devices></domain>";

/* QEMU's own processor, where the node can't give its: the cache of translated code is 1 GiB
 * unless it is told. */
static void put_accelerator(KvmConnection *connection, xmlNode *domain, const Job *job)
{
    char *abilities = virConnectGetDomainCapabilities(connection, NULL, NULL, NULL, "kvm", 0);
    kvm_edit_attribute(domain, "type", abilities ? "kvm" : "qemu");
    if (!abilities) {
        job_log(job, "the node has no KVM: the VM's processor is emulated, which is slow");
        kvm_edit_text(domain, "features/tcg/tb-cache", "%d", 128);
        kvm_edit_attribute(kvm_edit_element(domain, "features/tcg/tb-cache"), "unit", "MiB");
    }
    free(abilities);
}

/* ---- disks ---- */

/* An installer's CD is in a drive that every system knows; Debian's kernel for clouds has no
 * driver for that one, and finds cloud-init's seed on virtio-scsi. */
static void put_volume(xmlNode *devices, const GuestVolume *volume, const char *bus, int order)
{
    const char *on = volume->role == GUEST_VOLUME_DISK   ? bus
                     : volume->role == GUEST_VOLUME_SEED ? "scsi"
                                                         : "sata";
    g_autofree char *target = kvm_disk_free_target(devices, NULL, on);
    g_autofree char *place = g_strdup_printf("%d", order);
    xmlNode *element = kvm_disk_put(devices, volume, on, target);
    if (volume->role != GUEST_VOLUME_SEED)
        (void)kvm_edit_add(element, "boot", "order", place, NULL);
}

static void put_volumes(xmlNode *domain, const GuestWish *wish)
{
    const char *bus = wire_get_string(wish->fields, "bus", "scsi");
    xmlNode *devices = kvm_edit_element(domain, "devices");
    (void)kvm_edit_add(devices, "controller", "type", "scsi", "model", "virtio-scsi", NULL);
    int order = 1;
    for (size_t i = 0; i < wish->volume_count; i++)
        put_volume(devices, &wish->volumes[i], bus, order++);
}

/* After the disks: the network is tried when nothing else can be started from. */
static void put_network_boot(xmlNode *domain, const GuestWish *wish)
{
    xmlNode *card = kvm_edit_find(domain, "devices/interface");
    g_autofree char *place = g_strdup_printf("%zu", wish->volume_count + 1);
    if (card && wish->volume_count > 0)
        (void)kvm_edit_add(card, "boot", "order", place, NULL);
}

/* ---- the whole ---- */

static char *definition_new(KvmConnection *connection, const GuestWish *wish, const Job *job,
                            GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(plain, strlen(plain), error);
    if (!xml)
        return NULL;
    xmlNode *domain = kvm_edit_root(xml);
    kvm_edit_text(domain, "name", "%s", wish->name);
    kvm_edit_text(domain, "uuid", "%s", wish->native);
    put_accelerator(connection, domain, job);
    put_volumes(domain, wish);
    kvm_fields_put(xml, wish->fields);
    put_network_boot(domain, wish);
    return kvm_edit_print(xml);
}

gboolean kvm_create(const GuestSettings *settings, const GuestWish *wish, const Job *job,
                    GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    if (!connection)
        return FALSE;
    g_autofree char *text = definition_new(connection, wish, job, error);
    if (!text)
        return FALSE;
    g_autoptr(KvmDomain) domain = kvm_define(connection, text, VIR_DOMAIN_DEFINE_VALIDATE);
    if (!domain) {
        kvm_error_set(error, "libvirt does not take the definition of vm %s", wish->name);
        return FALSE;
    }
    if (!wire_get_boolean(wish->fields, "onboot", FALSE) ||
        virDomainSetAutostart(domain, 1) == 0)
        return TRUE;
    kvm_domain_error_set(error, domain, "", "is made, but can't be set to start with the node");
    return FALSE;
}

char *kvm_spec_definition(const GuestSettings *settings, GuestSpec *spec, const Job *job,
                          GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    if (!connection)
        return NULL;
    char *abilities = virConnectGetDomainCapabilities(connection, NULL, NULL, NULL, "kvm", 0);
    if (!abilities && !spec->emulated) {
        job_log(job, "the node has no KVM: the VM's processor is emulated, which is slow");
        GUEST_SET(spec, emulated, true);
    }
    free(abilities);
    g_autoptr(KvmXml) xml = kvm_spec_write_new(spec);
    return kvm_edit_print(xml);
}
