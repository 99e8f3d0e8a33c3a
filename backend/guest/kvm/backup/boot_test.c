/* A VM's boot test (guest/backup/boot_test.h): a transient domain, which libvirt destroys when
 * the connection that has started it ends. */
#include "backend/guest/backup/boot_test.h"

#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/guest/file.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/spec/edit.h"
#include "backend/storage/tree/tree.h"

#include <fcntl.h>
#include <libvirt/libvirt-qemu.h>
#include <string.h>

#define TPM_STATES "/var/lib/libvirt/swtpm"

enum { AGENT_SECONDS = 5 };

/* ---- the test VM's definition ---- */

/* Removes all child elements except those in `names`, where each name is enclosed in spaces. */
static void remove_children_except(xmlNode *element, const char *names)
{
    xmlNode *next = element ? xmlFirstElementChild(element) : NULL;
    while (next) {
        xmlNode *child = next;
        g_autofree char *name = g_strdup_printf(" %s ", (const char *)child->name);
        next = xmlNextElementSibling(child);
        if (child->ns || !strstr(names, name))
            kvm_edit_remove_xml_node(child);
    }
}

/* Returns the first element at the path and removes the rest, which libvirt would read too. */
static xmlNode *find_element_and_drop_duplicates(xmlNode *parent, const char *name)
{
    xmlNode *first = kvm_edit_find_element(parent, name);
    while (first && kvm_xml_next_same_name_sibling(first))
        kvm_edit_remove_xml_node(kvm_xml_next_same_name_sibling(first));
    return first;
}

static void redirect_disks_to_files(xmlNode *devices, const GuestSpec *spec)
{
    for (xmlNode *next = kvm_edit_find_element(devices, "disk"); next;) {
        xmlNode *element = next;
        const GuestDiskSpec *disk = guest_spec_disk(
            spec,
            kvm_xml_attribute(find_element_and_drop_duplicates(element, "target"), "dev"));
        next = kvm_xml_next_same_name_sibling(element);
        if (!disk || !disk->own || !disk->name) {
            kvm_edit_remove_xml_node(element);
            continue;
        }

        remove_children_except(
            element, " target address alias boot readonly serial wwn blockio geometry ");
        kvm_edit_set_attr(element, "type", "file");
        (void)kvm_edit_add_element(element, "driver", "name", "qemu", "type", "raw", "cache",
                                   "unsafe", NULL);
        (void)kvm_edit_add_element(element, "source", "file", disk->source, NULL);
    }
}

static void isolate_test_vm_devices(xmlNode *devices, const GuestSpec *spec,
                                    const char *console)
{
    remove_children_except(devices, " disk controller video tpm ");
    redirect_disks_to_files(devices, spec);
    XML_EACH (video, devices, "video") {
        remove_children_except(video, " model address ");
        remove_children_except(find_element_and_drop_duplicates(video, "model"), "");
    }

    xmlNode *tpm = find_element_and_drop_duplicates(devices, "tpm"),
            *backend = find_element_and_drop_duplicates(tpm, "backend");
    remove_children_except(backend, " encryption active_pcr_banks ");
    if (!kvm_xml_has_attribute(backend, "type", "emulator"))
        kvm_edit_remove_xml_node(tpm);

    xmlNode *serial = kvm_edit_add_element(devices, "serial", "type", "file", NULL);
    (void)kvm_edit_add_element(serial, "source", "path", console, NULL);
    xmlNode *agent = kvm_edit_add_element(devices, "channel", "type", "unix", NULL);
    (void)kvm_edit_add_element(agent, "target", "type", "virtio", "name",
                               "org.qemu.guest_agent.0", NULL);
    kvm_edit_set_text(devices, "rng[@model=virtio]/backend[@model=random]", "/dev/urandom");
}

/* libvirt creates the NVRAM from its template if the file does not exist. */
static void use_private_nvram(xmlNode *os, const char *variables)
{
    remove_children_except(os, " type firmware loader nvram boot kernel initrd cmdline dtb ");
    xmlNode *loader = find_element_and_drop_duplicates(os, "loader"),
            *nvram = find_element_and_drop_duplicates(os, "nvram");
    if (kvm_xml_get_element_text(loader))
        kvm_edit_set_attr(loader, "readonly", "yes");

    if (nvram) {
        remove_children_except(nvram, "");
        kvm_edit_set_attr(nvram, "type", NULL);
    }
    if (nvram || kvm_xml_has_attribute(os, "firmware", "efi") ||
        kvm_xml_has_attribute(loader, "type", "pflash"))
        kvm_edit_set_text(os, "nvram", "%s", variables);
}

static void isolate_domain_xml_for_boot_test(KvmXml *xml, const BootTest *test,
                                             const GuestSpec *spec, const char *variables,
                                             const char *console)
{
    xmlNode *domain = kvm_xml_root(xml);
    remove_children_except(
        domain, " memory currentMemory vcpu iothreads os features cpu clock devices ");
    kvm_edit_set_text(domain, "name", "%s", test->name);
    kvm_edit_set_text(domain, "uuid", "%s", test->uuid);
    kvm_edit_set_attr(kvm_edit_ensure_element(domain, "vcpu"), "cpuset", NULL);
    kvm_edit_remove_children(find_element_and_drop_duplicates(domain, "cpu"), "numa", NULL,
                             NULL);

    (void)find_element_and_drop_duplicates(domain, "os");
    (void)find_element_and_drop_duplicates(domain, "devices");
    use_private_nvram(kvm_edit_ensure_element(domain, "os"), variables);
    isolate_test_vm_devices(kvm_edit_ensure_element(domain, "devices"), spec, console);
}

static gboolean write_state_file(const char *path, GBytes *content, GError **error)
{
    g_autoptr(GError) failure = NULL;
    if (!path || !content)
        return TRUE;
    g_autofree char *directory = g_path_get_dirname(path);
    (void)guest_directories_make(directory); /* the write below reports any error */
    return io_write_path(path, g_bytes_get_data(content, NULL),
                         (gssize)g_bytes_get_size(content), 0600, &failure) ||
           wire_fail(error, WIRE_ERROR_STORAGE, "%s", failure->message);
}

/* ---- the test VM ---- */

/* Without enough free memory, the OOM killer would kill a real guest. */
static gboolean check_free_memory(const GuestSpec *spec, GError **error)
{
    const gint64 available = (gint64)proc_memory_available();
    return !available || spec->memory <= available ||
           wire_fail(error, WIRE_ERROR_LIMIT,
                     "the test copy needs %d MiB of memory, and this node has %d MiB free: "
                     "test it on another node",
                     (int)(spec->memory >> 20), (int)(available >> 20));
}

/* Pings the guest agent, but only if it is connected: libvirtd logs an error for each command
 * otherwise. */
static gboolean ping_guest_agent(KvmDomain *domain)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, 0, NULL);
    if (!xml || !kvm_xml_summary(xml).agent)
        return FALSE;
    g_autofree char *answer =
        virDomainQemuAgentCommand(domain, "{\"execute\":\"guest-ping\"}", AGENT_SECONDS, 0);
    return answer != NULL;
}

static gboolean wait_for_boot_test_result(BootTest *test, KvmDomain *domain, const char *path,
                                          GError **error)
{
    g_auto(Descriptor) console = open(path, O_RDONLY | O_CLOEXEC);
    int active = 1;
    while (active == 1 && boot_test_should_continue(test)) {
        boot_test_read_console(test, console);
        if (ping_guest_agent(domain))
            boot_test_set_verdict(test, TRUE, "its agent answered");
        active = virDomainIsActive(domain);
    }

    if (active == 0 || (active < 0 && virGetLastErrorCode() == VIR_ERR_NO_DOMAIN))
        boot_test_set_verdict(test, FALSE, "it powered off");
    else if (active < 0 && !test->verdict.text)
        kvm_error_set(error, "cannot read the state of the test copy");
    return active == 1 || test->verdict.text;
}

static gboolean run_boot_test(BootTest *test, const RestoreSource *source,
                              const GuestSpec *spec, GError **error)
{
    g_autofree char *variables = g_build_filename(test->path, "nvram", NULL);
    g_autofree char *console = g_build_filename(test->path, "console", NULL);
    g_autoptr(KvmXml) xml = kvm_xml_parse(spec->definition, strlen(spec->definition), error);
    if (!xml || !check_free_memory(spec, error))
        return FALSE;

    isolate_domain_xml_for_boot_test(xml, test, spec, variables, console);
    g_autofree char *text = kvm_edit_serialize_xml(xml), *tpm = kvm_xml_tpm_path(xml);
    if (!write_state_file(variables, source->nvram, error) ||
        !write_state_file(tpm, source->tpm, error))
        return FALSE;

    g_autoptr(KvmConnection) connection = kvm_connect(test->settings->libvirt_uri, error);
    if (!connection)
        return FALSE;
    g_autoptr(KvmDomain) domain =
        virDomainCreateXML(connection, text, VIR_DOMAIN_START_AUTODESTROY);
    if (!domain)
        return kvm_fail(error, "the boot test's VM can't be started");

    job_log(test->job, "the test copy runs as %s, without network", test->name);
    gboolean ok = wait_for_boot_test_result(test, domain, console, error);
    (void)virDomainDestroy(domain);
    return ok;
}

/* A restarted libvirtd no longer knows which connection owns the domain, so destroy it here. */
static gboolean stop_boot_test_guest(const BootTest *test, GError **error)
{
    g_autoptr(KvmConnection) connection =
        kvm_connect_with_retry(test->settings->libvirt_uri, error);
    if (!connection)
        return FALSE;

    g_autoptr(KvmDomain) domain = virDomainLookupByUUIDString(connection, test->uuid);
    if (domain && virDomainDestroy(domain) != 0 && virDomainIsActive(domain) == 1)
        return wire_fail(error, WIRE_ERROR_FAILED,
                         "the boot test's VM can't be stopped: run 'virsh destroy %s'",
                         test->name);

    g_autofree char *tpm = g_build_filename(TPM_STATES, test->uuid, NULL);
    return dir_tree_remove(tpm, error);
}

const GuestBootTester guest_boot_tester_kvm = {run_boot_test, stop_boot_test_guest};
