#include "backend/guest/kvm/migration/new_qemu.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/spec/cpu.h"
#include "backend/wire/message.h"

#include <stdlib.h>

#define OVMF "/usr/share/OVMF/OVMF_CODE"

enum { MAJOR = 1000000, NEW_QEMU = 10 * MAJOR };

static gboolean has_several_threads_in_a_socket(const xmlNode *cpu)
{
    static const char *const levels[] = {"dies", "cores", "threads"};
    for (size_t i = 0; i < G_N_ELEMENTS(levels); i++) {
        const char *count = kvm_xml_attribute_at(cpu, "topology", levels[i]);
        if (count && g_ascii_strtoull(count, NULL, 10) > 1)
            return TRUE;
    }
    return FALSE;
}

gboolean kvm_new_qemu_refuses_cpu(const xmlNode *domain, guint64 from, guint64 to)
{
    if (!from || from >= NEW_QEMU || to < NEW_QEMU)
        return FALSE;

    /* libvirt lets the host's own CPU have any feature. */
    const char *type = kvm_cpu_get_type(domain);
    if (!type || g_str_equal(type, "host"))
        return FALSE;
    return has_several_threads_in_a_socket(kvm_xml_child(domain, "cpu"));
}

/* The message ends with "extra features: ht", in the node's language. */
gboolean kvm_new_qemu_explains(const char *message)
{
    return g_regex_match_simple(": (ht|cmp_legacy)(,ht|,cmp_legacy)?$", message, 0, 0);
}

/* ---- before an upgrade ---- */

/* Gantry writes neither, but a VM that was adopted or imported may have them. */
static void add_obstacles_to_start(const xmlNode *domain, const char *name, json_t *obstacles)
{
    const char *machine = kvm_xml_attribute_at(domain, "os/type", "machine");
    if (machine && g_regex_match_simple("^pc-i440fx-(1\\.\\d|2\\.[0-3])$", machine, 0, 0))
        wire_array_add_printf(
            obstacles,
            "vm %s has the machine type %s, which the new QEMU lacks: run "
            "'gantry guest set %s machine_type=pc-i440fx-7.2', and restart it",
            name, machine, name);

    const char *loader = kvm_xml_text_at(domain, "os/loader");
    if (text_is_any(loader, OVMF ".fd", OVMF ".ms.fd", OVMF ".secboot.fd"))
        wire_array_add_printf(
            obstacles,
            "vm %s has the firmware %s, which Debian 13 lacks: copy that file "
            "to another name in its directory on each node, and name the "
            "copy with 'virsh edit %s'",
            name, loader, name);
}

static gboolean examine_vm(KvmDomain *domain, guint64 qemu, json_t *obstacles, json_t *restarts,
                           GError **error)
{
    const char *name = virDomainGetName(domain);
    g_autoptr(KvmXml) saved = kvm_domain_xml(domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!saved)
        return FALSE;

    add_obstacles_to_start(kvm_xml_root(saved), name, obstacles);
    if (virDomainIsActive(domain) != 1)
        return TRUE;

    g_autoptr(KvmXml) live = kvm_domain_xml(domain, 0, error);
    if (!live)
        return FALSE;

    if (kvm_new_qemu_refuses_cpu(kvm_xml_root(live), kvm_monitor_query_version(domain), qemu))
        wire_set_string(restarts, name,
                        "it has several cores, and so cannot go live into the new QEMU");
    return TRUE;
}

gboolean kvm_new_qemu_examine_vms(const GuestSettings *settings, int major, json_t *obstacles,
                                  json_t *restarts, GError **error)
{
    const guint64 qemu = (guint64)major * MAJOR;
    if (qemu < NEW_QEMU)
        return TRUE;

    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, error);
    if (!connection)
        return FALSE;

    virDomainPtr *list = NULL;
    const int count = virConnectListAllDomains(connection, &list, 0);
    if (count < 0)
        return kvm_fail(error, "cannot list the VMs");

    g_autoptr(GPtrArray) domains =
        g_ptr_array_new_with_free_func((GDestroyNotify)kvm_domain_free);
    for (int i = 0; i < count; i++)
        g_ptr_array_add(domains, list[i]);
    free(list);

    PTR_EACH (KvmDomain, domain, domains)
        if (!examine_vm(domain, qemu, obstacles, restarts, error))
            return FALSE;
    return TRUE;
}
