#include "backend/guest/kvm/firmware.h"

#include "backend/base/directory.h"
#include "backend/base/io.h"
#include "backend/guest/kvm/observe/files.h"
#include "backend/guest/kvm/spec/edit.h"

#include <string.h>
#include <unistd.h>

#define VARIABLES "/var/lib/libvirt/qemu/nvram"

/* The first libvirt that accepts a loader beside the automatic choice of firmware. */
enum { LIBVIRT_KEEPS_LOADER = 9002000 };

/* Rules most domains out by libvirt's file, at a fraction of the cost of asking libvirt. */
static gboolean may_use_nvram(const char *definitions, const char *name, GStrv paths)
{
    g_autofree char *text = io_read_text("%s/%s.xml", definitions, name);
    if (!text)
        return TRUE;

    /* libvirt derives a missing path from the name, and escapes some characters. */
    for (char **path = paths; *path; path++)
        if (strstr(text, *path) || strstr(*path, name) || strpbrk(*path, "&<>'\""))
            return TRUE;
    return FALSE;
}

static gboolean is_other_nvram_user(KvmDomain *domain, const char *uuid, GStrv paths)
{
    g_autoptr(KvmXml) other = kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_INACTIVE, NULL);
    if (!other || g_strcmp0(kvm_xml_text_at(kvm_xml_root(other), "uuid"), uuid) == 0)
        return FALSE;

    const char *path = kvm_xml_text_at(kvm_xml_root(other), "os/nvram");
    return path && g_strv_contains((const char *const *)paths, path);
}

char *kvm_firmware_find_nvram_user(KvmConnection *connection, const KvmXml *xml)
{
    const char *name = kvm_xml_text_at(kvm_xml_root(xml), "name");
    g_auto(GStrv) paths = name ? kvm_xml_possible_nvram_paths(xml, name) : NULL;
    if (!paths || !*paths)
        return NULL;

    g_autofree char *uri = virConnectGetURI(connection);
    g_auto(GStrv) directories = uri ? kvm_find_directories(uri) : NULL;
    g_autofree virDomainPtr *domains = NULL;
    const int count = virConnectListAllDomains(connection, &domains, 0);

    char *user = NULL;
    for (int i = 0; i < count; i++) {
        g_autoptr(KvmDomain) domain = domains[i];
        const char *other = virDomainGetName(domain);
        if (directories && !may_use_nvram(directories[KVM_DIR_DEFINITIONS], other, paths))
            continue;

        if (!user &&
            is_other_nvram_user(domain, kvm_xml_text_at(kvm_xml_root(xml), "uuid"), paths))
            user = g_strdup(other);
    }
    return user;
}

char *kvm_firmware_renew_nvram_path(KvmXml *xml, const char *name)
{
    const char *old_name = kvm_xml_text_at(kvm_xml_root(xml), "name");
    g_auto(GStrv) candidates = kvm_xml_possible_nvram_paths(xml, old_name);
    g_autofree char *old = kvm_xml_nvram_path(xml, old_name);
    if (!*candidates)
        return NULL;

    g_autofree char *directory = g_path_get_dirname(*candidates);
    char *path = g_strdup_printf("%s/%s_VARS-%08x.%s", directory, name, g_random_int(),
                                 old && g_str_has_suffix(old, ".qcow2") ? "qcow2" : "fd");
    kvm_edit_set_text(kvm_xml_root(xml), "os/nvram", "%s", path);
    return path;
}

char *kvm_firmware_old_nvram_path(const char *path, const char *uuid, const char *id)
{
    return g_str_has_prefix(path, VARIABLES "/")
               ? g_strconcat(VARIABLES "/", uuid, ".before-", id, NULL)
               : NULL;
}

void kvm_firmware_remove_old_nvram(const char *uuid)
{
    g_autofree char *prefix = g_strconcat(uuid, ".before-", NULL);
    g_autoptr(GPtrArray) names = directory_list(VARIABLES, NULL);
    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(VARIABLES, name, NULL);
        if (g_str_has_prefix(name, prefix))
            (void)unlink(path);
    }
}

/* Gives a VM new to this node another NVRAM path if a different VM uses its current one. */
static gboolean avoid_nvram_collision(KvmConnection *connection, KvmXml *xml)
{
    const char *uuid = kvm_xml_text_at(kvm_xml_root(xml), "uuid"),
               *name = kvm_xml_text_at(kvm_xml_root(xml), "name");
    g_auto(GStrv) paths = name ? kvm_xml_possible_nvram_paths(xml, name) : NULL;
    if (!uuid || !paths || !*paths)
        return FALSE;

    g_autoptr(KvmDomain) existing = virDomainLookupByUUIDString(connection, uuid);
    g_autofree char *user = existing ? NULL : kvm_firmware_find_nvram_user(connection, xml);
    g_autofree char *path = user ? kvm_firmware_renew_nvram_path(xml, name) : NULL;
    return path != NULL;
}

/* A newer libvirt writes its chosen loader into the definition, next to firmware='efi'. An
 * older libvirt rejects that, so keep only the loader, which matches the UEFI variables. */
static gboolean disable_firmware_autoselect(KvmConnection *connection, KvmXml *xml)
{
    static const char *const formats[][2] = {
        {"loader", "format"}, {"nvram", "format"}, {"nvram", "templateFormat"}};
    xmlNode *os = kvm_edit_find_element(kvm_xml_root(xml), "os[@firmware=efi]");
    unsigned long version = 0;
    if (!os || !kvm_xml_text_at(kvm_xml_root(xml), "os/loader") ||
        virConnectGetLibVersion(connection, &version) < 0 || version >= LIBVIRT_KEEPS_LOADER)
        return FALSE;

    kvm_edit_set_attr(os, "firmware", NULL);
    kvm_edit_remove_children(os, "firmware", NULL, NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(formats); i++) {
        xmlNode *element = kvm_edit_find_element(os, formats[i][0]);
        if (kvm_xml_has_attribute(element, formats[i][1], "raw"))
            kvm_edit_set_attr(element, formats[i][1], NULL);
    }
    return TRUE;
}

gboolean kvm_firmware_adapt_xml_to_host(KvmConnection *connection, KvmXml *xml)
{
    const gboolean moved = avoid_nvram_collision(connection, xml);
    return disable_firmware_autoselect(connection, xml) || moved;
}

xmlNode *kvm_firmware_find_tpm_state_source(const KvmXml *xml)
{
    return kvm_edit_find_element(kvm_xml_root(xml),
                                 "devices/tpm/backend[@type=emulator]/source");
}

void kvm_firmware_warn_tpm_omitted(const KvmXml *xml, const char *copy, const Job *job)
{
    const char *path = kvm_xml_attribute(kvm_firmware_find_tpm_state_source(xml), "path");
    if (path)
        job_warn(
            job,
            "the TPM's state is not in the %s, because the definition keeps it in %s: copy "
            "that yourself",
            copy, path);
}
