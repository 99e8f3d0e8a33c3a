/* Starting a VM, and repairing definitions from Gantry 0.1.0 that do not start. */
#include "backend/guest/binds.h"
#include "backend/guest/kvm/action.h"
#include "backend/guest/kvm/boot_key.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/host_io.h"
#include "backend/guest/kvm/inside/clock.h"
#include "backend/guest/kvm/migration/new_qemu.h"
#include "backend/guest/kvm/secure_boot.h"
#include "backend/guest/kvm/snapshot/damage.h"
#include "backend/guest/kvm/snapshot/lvm.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/cpu.h"
#include "backend/guest/kvm/spec/discard.h"
#include "backend/guest/kvm/spec/pci.h"
#include "backend/guest/kvm/vlans.h"
#include "backend/guest/migration/activate.h"
#include "backend/guest/passthrough.h"
#include "backend/guest/vlan.h"

#include "backend/ha/stored.h"
#include "backend/storage/credentials.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <string.h>

/* Returns whether the saved definition was changed. Ignores errors: the start reports them. */
static gboolean apply_domain_xml_fixup(const KvmAction *action,
                                       gboolean (*change)(xmlNode *domain), const char *what)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(action->domain, KVM_XML_EDITABLE, NULL);
    if (!xml || !change(kvm_xml_root(xml)) || !kvm_define_xml(action->connection, xml, 0))
        return FALSE;
    job_log(action->job, "the definition of %s is updated: %s", action->name, what);
    return TRUE;
}

/* Most VMs need no change. So this function and the next two first try theirs on `trial`, the
 * root of one kvm_domain_settings_xml(), and only then read the whole definition. */
static void fit_cpu_of_definition(const KvmAction *action, xmlNode *trial)
{
    static const struct {
        gboolean (*change)(xmlNode *domain);
        const char *what;
    } fixups[] = {
        {kvm_cpu_disable_svm_for_qemu64, "its CPU no longer asks for AMD's svm"},
        {kvm_cpu_set_phys_bits, "its CPU can address its memory and devices"},
        {kvm_pci_fit_address_width, "its CPU has the address width of this node"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(fixups); i++)
        if (fixups[i].change(trial))
            (void)apply_domain_xml_fixup(action, fixups[i].change, fixups[i].what);
}

/* The kernel or QEMU may have changed since the VM was defined. Ignores errors, likewise. */
static void fit_io_of_definition(const KvmAction *action, xmlNode *trial)
{
    if (!kvm_tuning_find_record(trial))
        return;
    const KvmHostIo host = kvm_host_io_probe(action->connection);
    if (!kvm_host_io_fit_definition(trial, host))
        return;

    g_autoptr(KvmXml) xml = kvm_domain_xml(action->domain, KVM_XML_EDITABLE, NULL);
    if (!xml || !kvm_host_io_fit_definition(kvm_xml_root(xml), host))
        return;

    if (kvm_define_xml(action->connection, xml, 0))
        job_log(action->job, "the definition of %s is updated: its disk I/O suits this node",
                action->name);
}

/* Unlike the other changes of a definition, this one must succeed. */
static gboolean withhold_discards(const KvmAction *action, xmlNode *trial, GError **error)
{
    if (!kvm_discard_fit(trial))
        return TRUE;

    g_autoptr(KvmXml) xml = kvm_domain_xml(action->domain, KVM_XML_EDITABLE, error);
    if (!xml)
        return FALSE;

    (void)kvm_discard_fit(kvm_xml_root(xml));
    if (!kvm_define_xml(action->connection, xml, 0))
        return kvm_fail(error, "vm %s can't be started without discard on LVM", action->name);
    return TRUE;
}

static gboolean fit_io_of_saved_memory(const KvmAction *action, GError **error)
{
    g_autofree char *text =
        virDomainManagedSaveGetXMLDesc(action->domain, VIR_DOMAIN_SAVE_IMAGE_XML_SECURE);
    g_autoptr(KvmXml) xml = kvm_xml_parse_with_any_root(text);
    if (!xml)
        return TRUE;

    const gboolean is_exposed = kvm_discard_exposes_any(kvm_xml_root(xml));
    kvm_damage_store_marks_of_memory(action, kvm_xml_root(xml));
    if (!kvm_host_io_fit_modes(kvm_xml_root(xml), kvm_host_io_probe(action->connection)))
        return TRUE;

    g_autofree char *fitted = kvm_edit_serialize_xml(xml);
    if (virDomainManagedSaveDefineXML(action->domain, fitted, 0) < 0 && is_exposed)
        return kvm_fail(error, "vm %s can't be resumed without discard on LVM", action->name);
    return TRUE;
}

/* libvirt's hook has already set the tags, unless libvirtd was started before Gantry was
 * installed. */
gboolean kvm_start_apply_vlan_tags(const KvmAction *action, GError **error)
{
    g_autoptr(KvmXml) live = kvm_domain_settings_xml(action->domain, 0, NULL);
    if (!live || kvm_vlans_apply(live, error))
        return TRUE;
    (void)virDomainDestroy(action->domain);
    return wire_fail_prefix(error, "vm %s was stopped right after starting: ", action->name);
}

static gboolean start_domain(const KvmAction *action, gboolean paused, GError **error)
{
    if (!ha_stored_ensure(action->native, error))
        return FALSE;
    if (!kvm_lvm_prepare_start(action, error))
        return wire_fail_prefix(error, "vm %s can't be started: ", action->name);

    if (virDomainCreateWithFlags(action->domain, paused ? VIR_DOMAIN_START_PAUSED : 0) == 0)
        return kvm_start_apply_vlan_tags(action, error);
    return kvm_fail(error, "vm %s can't be started", action->name);
}

/* When libvirt has compared the whole CPU, and found nothing but what a new QEMU reports
 * differently, the VM can do without a second comparison. */
static gboolean resume_domain(const KvmAction *action, gboolean paused, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (start_domain(action, paused, &failure))
        return TRUE;
    if (!kvm_new_qemu_explains(failure->message))
        return wire_pass(error, &failure);

    job_log(action->job, "an older QEMU has saved it, which described its cores differently");
    if (!kvm_memory_relax_cpu_check(action, error))
        return wire_fail_prefix(error, "vm %s can't be resumed in this QEMU: ", action->name);
    return start_domain(action, paused, error);
}

/* A VM stays paused if it was asked to, or was saved so. */
static void finish_resuming(const KvmAction *action)
{
    int state = VIR_DOMAIN_NOSTATE;
    (void)virDomainGetState(action->domain, &state, NULL, 0);

    if (state == VIR_DOMAIN_PAUSED)
        guest_activate_disks(action->settings, action->native, action->job);
    else
        kvm_clock_set_after_restore(action);
}

static gboolean prepare_vlans_and_passthrough(const KvmAction *action, GError **error)
{
    g_autoptr(GuestSpec) spec = kvm_domain_spec(action->domain, TRUE, NULL);
    if (!spec)
        return TRUE;

    if (!guest_binds_activate_storages(action->settings, spec, error))
        return wire_fail_prefix(error, "vm %s can't be started: ", action->name);

    if (!guest_vlans_check(spec, error) ||
        !guest_passthrough_update_addresses(action->settings, action->native, spec, TRUE,
                                            action->job, error))
        return wire_fail_prefix(error, "vm %s can't be started: ", action->name);

    if (strstr(spec->definition, "<vlan") && !kvm_libvirt_supports_vlans(action->connection))
        (void)apply_domain_xml_fixup(action, kvm_vlans_move_to_metadata,
                                     "Gantry sets its VLAN tags, as this libvirt cannot");
    return TRUE;
}

gboolean kvm_start(const KvmAction *action, gboolean paused, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(KvmXml) trial =
        kvm_domain_settings_xml(action->domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!trial)
        return FALSE;
    if (!withhold_discards(action, kvm_xml_root(trial), error))
        return FALSE;

    gboolean saved = virDomainHasManagedSaveImage(action->domain, 0) == 1;
    if (saved) {
        if (!fit_io_of_saved_memory(action, error))
            return FALSE;
        job_log(action->job, "restoring the saved memory of %s", action->name);
    } else {
        fit_cpu_of_definition(action, kvm_xml_root(trial));
        fit_io_of_definition(action, kvm_xml_root(trial));
        kvm_secure_boot_prepare_first_start(action->domain, action->job);
        if (!prepare_vlans_and_passthrough(action, error))
            return FALSE;
        job_log(action->job, "starting %s%s", action->name, paused ? ", paused" : "");
    }

    if (!storage_sync_libvirt_secrets(action->connection, &failure))
        job_warn(action->job, "%s", failure->message);
    g_clear_error(&failure);

    const gboolean runs = saved ? resume_domain(action, paused, &failure)
                                : start_domain(action, paused, &failure);
    if (runs) {
        if (saved)
            finish_resuming(action);
        return TRUE;
    }

    /* Add Ceph <auth> only after QEMU has failed to connect: a VM that can read the keyring
     * stays unchanged. */
    if (!saved && strstr(failure->message, "error connecting") &&
        apply_domain_xml_fixup(action, kvm_disks_add_ceph_auth,
                               "its Ceph disks take their key from libvirt"))
        return start_domain(action, paused, error);

    if (strstr(failure->message, "Cannot access storage file") &&
        strstr(failure->message, g_strerror(ENOENT)))
        return wire_fail_remedy(
            error, REMEDY("backup.restore"), wire_error_code(failure), NULL,
            "%s. If the file is lost, run 'gantry backup restore BACKUP --over %s', or remove "
            "it from the VM with 'gantry guest disk-detach' (a CD: 'gantry guest eject')",
            failure->message, action->name);
    return wire_pass(error, &failure);
}

gboolean kvm_action_start(const KvmAction *action, GError **error)
{
    if (!kvm_check_no_pending_rollback(action->domain, "start", error))
        return FALSE;
    if (!job_may_act(action->job, error))
        return FALSE;

    /* Whoever starts a VM paused is going to watch it boot. */
    const gboolean paused = guest_start_params(action->params).paused;
    g_autofree char *drive = paused ? NULL : kvm_boot_key_find_drive(action);
    if (!kvm_start(action, paused, error))
        return FALSE;

    kvm_boot_key_press(action, drive);
    return TRUE;
}
