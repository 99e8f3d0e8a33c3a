/* Test reads of the disks that QEMU reaches without the kernel.
 *
 * They go through the VM's own connection, since a new one may fail while that one works. QMP
 * has no command that reads. The human monitor's qemu-io has, and returns at once from an
 * aio_read; the drive's statistics then show how it has ended. query-block is avoided: it reads
 * a Ceph image's header in QEMU's main loop, which would stop the VM. */
#include "backend/base/each.h"
#include "backend/base/wait.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/guest/kvm/spec/tuning.h"
#include "backend/wire/message.h"

enum { POLL_US = 500000, OCCUPIED_MS = 20000 };

#define READ_COUNTS(X)                                                                         \
    X(INTEGER, done, "rd_operations") X(INTEGER, failed, "failed_rd_operations")
FOREIGN_STRUCT(ReadCounts, read_counts, READ_COUNTS)
#define QEMU_VERSION(X) X(INTEGER, major) X(INTEGER, minor) X(INTEGER, micro)
FOREIGN_STRUCT(QemuVersion, qemu_version, QEMU_VERSION)

typedef struct {
    const char *alias;
    ReadCounts before;
} TestRead;

/* Whether libvirt waits for QEMU's answer, and is not merely busy with the VM. */
static gboolean is_monitor_occupied(KvmDomain *domain)
{
    virDomainControlInfo control;
    if (virDomainGetControlInfo(domain, &control, 0) < 0)
        return FALSE;
    return control.state == VIR_DOMAIN_CONTROL_OCCUPIED && control.stateTime >= OCCUPIED_MS;
}

/* libvirt gives up on a command while an earlier one hangs in QEMU, as on the lost disk. */
static json_t *call_until_answered(KvmDomain *domain, const char *command, json_t *arguments,
                                   GError **error)
{
    for (;;) {
        g_autoptr(GError) failure = NULL;
        json_t *result =
            kvm_monitor_call(domain, command, json_incref(arguments), -1, &failure);
        if (result)
            return result;
        if (failure->code != WIRE_ERROR_TIMEOUT || !is_monitor_occupied(domain))
            return wire_pass_null(error, &failure);
    }
}

/* With I/O threads, some versions of QEMU can crash when their main loop reads from Ceph. They
 * are judged only by whether the monitor hangs. */
static gboolean check_read_is_safe(KvmDomain *domain, const KvmXml *xml, GError **error)
{
    if (!kvm_tuning_uses_iothread(kvm_xml_root(xml)))
        return TRUE;

    g_autoptr(json_t) answer = call_until_answered(domain, "query-version", NULL, error);
    if (!answer)
        return FALSE;

    const QemuVersion qemu = qemu_version(json_object_get(answer, "qemu"));
    const gboolean is_mended = qemu.minor > 1 || (qemu.minor == 0 && qemu.micro >= 7);
    if (qemu.major == 9 || (qemu.major == 10 && !is_mended))
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "this QEMU may crash at a test read");
    return TRUE;
}

static gboolean begin_read(KvmDomain *domain, const char *device, GError **error)
{
    g_autofree char *line = g_strdup_printf("qemu-io -d %s \"aio_read -q 0 4k\"", device);
    g_autoptr(json_t) arguments = json_pack("{s:s}", "command-line", line);
    g_autoptr(json_t) said =
        call_until_answered(domain, "human-monitor-command", arguments, error);
    if (!said)
        return FALSE;

    if (json_string_length(said) > 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "QEMU does not read %s: %s", device,
                         json_string_value(said));
    return TRUE;
}

/* Sets *counts, and returns the drive's path in QEMU (g_free). */
static char *count_reads(KvmDomain *domain, const char *alias, ReadCounts *counts,
                         GError **error)
{
    g_autoptr(json_t) drives = call_until_answered(domain, "query-blockstats", NULL, error);
    if (!drives)
        return NULL;

    const QemuDrive drive = kvm_monitor_find_drive(drives, alias);
    if (!drive.stats)
        return wire_fail_null(error, WIRE_ERROR_NOT_FOUND, "QEMU no longer has the disk");

    *counts = read_counts(drive.stats);
    return g_strdup(drive.qdev);
}

static gboolean start_test(KvmDomain *domain, TestRead *read, GError **error)
{
    g_autofree char *device = count_reads(domain, read->alias, &read->before, error);
    if (!device)
        return FALSE;

    return begin_read(domain, device, error);
}

/* A read by the guest itself is as good a sign as this one. */
static gboolean await_test(KvmDomain *domain, const TestRead *read, GError **error)
{
    while (wait_sleep_cancellable(NULL, POLL_US, error)) {
        ReadCounts now;
        g_autofree char *device = count_reads(domain, read->alias, &now, error);
        if (!device)
            return FALSE;

        if (now.done > read->before.done)
            return TRUE;
        if (now.failed > read->before.failed)
            return wire_fail(error, WIRE_ERROR_STORAGE, "QEMU cannot read %s", device);
    }
    return FALSE;
}

gboolean kvm_read_network_disks(const GuestSettings *settings, const char *native,
                                GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, 0, error);
    if (!xml)
        return FALSE;

    if (!check_read_is_safe(domain, xml, error))
        return FALSE;

    /* All at once, so that slow reads do not add up to the caller's time limit. */
    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    g_autoptr(GArray) reads = g_array_new(FALSE, FALSE, sizeof(TestRead));
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own || disk->seed || disk->address.kind != STORAGE_AT_NETWORK)
            continue;

        TestRead read = {.alias = kvm_disk_alias(xml, disk->name)};
        if (!start_test(domain, &read, error))
            return FALSE;
        g_array_append_val(reads, read);
    }

    ARRAY_EACH (TestRead, read, reads)
        if (!await_test(domain, read, error))
            return FALSE;
    return TRUE;
}
