#include "backend/guest/kvm/secure_boot.h"

#include "backend/base/io.h"
#include "backend/guest/file.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/storage/image/uefi_certificates.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <unistd.h>

enum { STORE_MAX = 64 << 20 /* the size of Arm's */ };

/* The files of a VM with Secure Boot. */
typedef struct {
    char *name;
    char *nvram;
    char *template; /* from which libvirt would create nvram; NULL if it is not known */
    char *tpm;      /* NULL without a TPM */
} Firmware;

static void firmware_clear(Firmware *firmware)
{
    g_free(firmware->name);
    g_free(firmware->nvram);
    g_free(firmware->template);
    g_free(firmware->tpm);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Firmware, firmware_clear)

static gboolean exists(const char *path)
{
    return path && g_file_test(path, G_FILE_TEST_EXISTS);
}

/* libvirt 9.0 chooses the firmware at each start, and leaves it out of the definition. */
static const char *find_template(const xmlNode *domain, const GuestSpec *spec)
{
    const char *named = kvm_xml_attribute_at(domain, "os/nvram", "template");
    if (named)
        return named;

    if (kvm_xml_text_at(domain, "os/loader") || g_strcmp0(spec->arch, "x86_64") != 0)
        return NULL;
    if (!kvm_xml_has_attribute(
            kvm_edit_find_element(domain, "os/firmware/feature[@name=enrolled-keys]"),
            "enabled", "yes"))
        return NULL;
    return UEFI_SECURE_TEMPLATE;
}

/* Fails with WIRE_ERROR_STATE if the VM has no Secure Boot. */
static gboolean find_firmware(KvmDomain *domain, Firmware *firmware, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml)
        return FALSE;

    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    g_auto(GStrv) paths = kvm_xml_possible_nvram_paths(xml, spec->name);
    if (!spec->secureboot || !*paths)
        return wire_fail(error, WIRE_ERROR_STATE, "vm %s has no Secure Boot", spec->name);

    char *nvram = kvm_xml_nvram_path(xml, spec->name);
    *firmware = (Firmware){.name = g_strdup(spec->name),
                           .nvram = nvram ? nvram : g_strdup(*paths),
                           .template = g_strdup(find_template(kvm_xml_root(xml), spec)),
                           .tpm = kvm_xml_tpm_path(xml)};
    return TRUE;
}

/* Returns the variables that the VM would start with. */
static GBytes *read_variables(const Firmware *firmware, GError **error)
{
    const char *path = exists(firmware->nvram) ? firmware->nvram : firmware->template;
    if (!path)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "it has no UEFI variables yet: start it once");

    g_auto(Descriptor) file = open(path, O_RDONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
    if (file < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot open %s", path);

    GString *content = io_read_to_end(file, STORE_MAX);
    if (!content)
        return wire_fail_errno_null(error, WIRE_ERROR_STORAGE, "cannot read %s", path);
    return g_string_free_to_bytes(content);
}

/* libvirt gives the file to QEMU's user at each start. */
static gboolean write_variables(const Firmware *firmware, GBytes *store, GError **error)
{
    g_autofree char *directory = g_path_get_dirname(firmware->nvram);
    if (!guest_directories_make(directory))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", directory);

    g_autoptr(GError) failure = NULL;
    if (!io_replace_own_path(firmware->nvram, g_bytes_get_data(store, NULL),
                             g_bytes_get_size(store), 0600, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE, "cannot write %s: %s", firmware->nvram,
                         failure->message);
    return TRUE;
}

/* ---- new VMs ---- */

static gboolean create_variables(const Firmware *firmware, const Job *job, GError **error)
{
    g_autoptr(GBytes) defaults = read_variables(firmware, error);
    if (!defaults)
        return FALSE;

    g_autoptr(GBytes) enrolled = uefi_certificates_enroll(defaults, error);
    if (!enrolled)
        return FALSE;
    if (g_bytes_equal(enrolled, defaults))
        return TRUE;

    if (!write_variables(firmware, enrolled, error))
        return FALSE;

    job_log(job, "%s trusts Microsoft's Secure Boot certificates of 2023", firmware->name);
    return TRUE;
}

void kvm_secure_boot_prepare_new(KvmDomain *domain, const Job *job)
{
    g_auto(Firmware) firmware = {0};
    if (!find_firmware(domain, &firmware, NULL) || exists(firmware.nvram))
        return;

    g_autoptr(GError) failure = NULL;
    (void)create_variables(&firmware, job, &failure);
    if (failure)
        job_warn(job,
                 "%s will not start a boot loader that is signed only with Microsoft's "
                 "certificates of 2023, because %s. Then run 'gantry guest enroll-keys %s'",
                 firmware.name, failure->message, firmware.name);
}

void kvm_secure_boot_prepare_first_start(KvmDomain *domain, const Job *job)
{
    g_auto(Firmware) firmware = {0};
    if (!find_firmware(domain, &firmware, NULL))
        return;
    if (exists(firmware.nvram) || exists(firmware.tpm))
        return;

    g_autoptr(GError) failure = NULL;
    (void)create_variables(&firmware, job, &failure);
    if (failure)
        job_log(job, "%s starts without Microsoft's Secure Boot certificates of 2023: %s",
                firmware.name, failure->message);
}

/* ---- existing VMs ---- */

/* QEMU keeps a copy of the variables, also in saved memory, and would write it back. */
static gboolean check_is_off(KvmDomain *domain, const Job *job, GError **error)
{
    GuestState state;
    if (!kvm_state_read(domain, &state, error))
        return FALSE;

    if (guest_state_is_active(state))
        return job_require_shutdown(job, NULL, error, "it is running");
    if (virDomainHasManagedSaveImage(domain, 0) != 0)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "it has saved memory: start it, and shut it down first");
    return TRUE;
}

static void report_unchanged(const Firmware *firmware, GBytes *store, json_t *remarks,
                             const Job *job)
{
    g_autofree char *present = uefi_certificates_describe(store, NULL);
    if (!present) {
        job_warn(job,
                 "%s was not changed: it does not trust Microsoft's certificates of 2011, so "
                 "it does not get those of 2023",
                 firmware->name);
        return;
    }

    wire_array_add_printf(remarks, "%s already has the certificates of 2023: %s",
                          firmware->name, present);
}

static gboolean enroll(KvmDomain *domain, const Firmware *firmware, gboolean unsealed,
                       json_t *remarks, const Job *job, GError **error)
{
    g_autoptr(GBytes) before = read_variables(firmware, error);
    if (!before)
        return FALSE;

    g_autoptr(GBytes) enrolled = uefi_certificates_enroll(before, error);
    if (!enrolled)
        return FALSE;
    if (g_bytes_equal(enrolled, before)) {
        report_unchanged(firmware, before, remarks, job);
        return TRUE;
    }

    if (exists(firmware->tpm) && !unsealed)
        return wire_fail_field(
            error, WIRE_ERROR_STATE, "bitlocker_suspended",
            "BitLocker, or LUKS with a key in the TPM, would then ask for its recovery key. In "
            "Windows, run 'manage-bde -protectors -disable C:' and shut down. Then, or if no "
            "disk is encrypted, give --bitlocker-suspended");
    if (!check_is_off(domain, job, error))
        return FALSE;
    if (!job_may_commit(job, error))
        return FALSE;

    if (!write_variables(firmware, enrolled, error))
        return FALSE;

    g_autofree char *added = uefi_certificates_describe(enrolled, before);
    wire_array_add_printf(remarks, "enrolled in %s: %s", firmware->name, added);
    return TRUE;
}

gboolean kvm_secure_boot_enroll(const GuestSettings *settings, const char *native,
                                gboolean unsealed, json_t *remarks, const Job *job,
                                GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    g_auto(Firmware) firmware = {0};
    g_autoptr(GError) failure = NULL;
    if (!find_firmware(domain, &firmware, &failure)) {
        if (wire_error_code(failure) != WIRE_ERROR_STATE)
            return wire_pass(error, &failure);

        job_warn(job, "%s, so it needs no certificates and was not changed", failure->message);
        return TRUE;
    }

    if (!enroll(domain, &firmware, unsealed, remarks, job, error))
        return wire_fail_prefix(error, "vm %s gets no new certificates: ", firmware.name);
    return TRUE;
}

static void add_if_lacking(KvmDomain *domain, json_t *names)
{
    g_auto(Firmware) firmware = {0};
    if (!find_firmware(domain, &firmware, NULL))
        return;

    g_autoptr(GBytes) store = read_variables(&firmware, NULL);
    if (store && uefi_certificates_are_lacking(store))
        wire_array_add(names, firmware.name);
}

json_t *kvm_secure_boot_list_lacking(const GuestSettings *settings)
{
    json_t *names = json_array();
    g_autoptr(KvmConnection) connection = kvm_thread_connection(settings->libvirt_uri, NULL);
    if (!connection)
        return names;

    g_autofree virDomainPtr *domains = NULL;
    const int count =
        virConnectListAllDomains(connection, &domains, VIR_CONNECT_LIST_DOMAINS_PERSISTENT);
    for (int i = 0; i < count; i++) {
        g_autoptr(KvmDomain) domain = domains[i];
        add_if_lacking(domain, names);
    }
    return names;
}
