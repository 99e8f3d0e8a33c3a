/* Reading a VM's spec, and writing a change into its saved definition. */
#include "backend/guest/kvm/cpu.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec.h"

GuestSpec *kvm_domain_spec(KvmDomain *domain, gboolean saved, GError **error)
{
    g_autofree char *text = virDomainGetXMLDesc(domain, saved ? VIR_DOMAIN_XML_INACTIVE : 0);
    if (!text)
        kvm_domain_error_set(error, domain, "the definition of ", "can't be read");
    return text ? kvm_spec_parse(text, error) : NULL;
}

GuestSpec *kvm_spec(const GuestSettings *settings, const char *native, gboolean saved,
                    GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain =
        connection ? kvm_domain_find(connection, native, error) : NULL;
    GuestSpec *spec = domain ? kvm_domain_spec(domain, saved, error) : NULL;
    int autostart = 0;
    if (spec && virDomainGetAutostart(domain, &autostart) == 0)
        GUEST_SET(spec, onboot, autostart != 0);
    /* The aliases that keep a gap between NICs open are only in the saved definition. */
    g_autoptr(GuestSpec) next = spec && !saved ? kvm_domain_spec(domain, TRUE, NULL) : NULL;
    for (int index = GUEST_NICS_MAX - 1; next && index >= 0; index--) {
        const GuestNicSpec *nic = guest_spec_nic(next, index);
        GuestNicSpec *same = nic ? guest_spec_nic_by_mac(spec, nic->mac) : NULL;
        if (same && !guest_spec_nic(spec, index))
            same->index = index;
    }
    if (next)
        spec->remembered = guest_spec_keep(spec, next->remembered);
    return spec;
}

gboolean kvm_change(const GuestSettings *settings, const char *native, const GuestSpec *old,
                    GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain =
        connection ? kvm_domain_find(connection, native, error) : NULL;
    g_autoptr(GuestSpec) now = domain ? kvm_domain_spec(domain, TRUE, error) : NULL;
    g_autoptr(KvmXml) xml =
        now ? kvm_domain_xml(domain, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE, error)
            : NULL;
    if (!xml ||
        (g_strcmp0(spec->cpu, old->cpu) != 0 && !kvm_cpu_resolve(connection, spec, error)))
        return FALSE;
    g_autoptr(GuestSpec) running =
        virDomainIsActive(domain) == 1 ? kvm_domain_spec(domain, FALSE, NULL) : NULL;
    kvm_spec_name_disks(spec, old, running);
    if (virDomainIsPersistent(domain) != 1)
        return TRUE;
    if (!g_str_equal(now->definition, old->definition))
        return wire_fail(
            error, WIRE_ERROR_CONFLICT,
            "somebody has changed vm %s just now: nothing of yours was done; try again",
            old->name);
    g_autofree char *before = kvm_edit_print(xml);
    kvm_spec_write(xml, old, spec);
    g_autofree char *text = kvm_edit_print(xml);
    if (g_str_equal(text, before))
        return TRUE;
    g_autoptr(KvmDomain) defined = kvm_define(connection, text, VIR_DOMAIN_DEFINE_VALIDATE);
    if (!defined)
        kvm_error_set(error, "vm %s stays as it was, libvirt does not take the change",
                      old->name);
    return defined != NULL;
}
