/* Backing up a VM: a running one through fleecing.h, a stopped one from its images. */
#include "backend/backup/disk.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"
#include "backend/guest/backup/boot_test.h"
#include "backend/guest/backup/guard.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/kvm/backup/fleecing.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/firmware.h"
#include "backend/guest/kvm/observe/events.h"
#include "backend/guest/kvm/refs.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/server.h"
#include "backend/wire/message.h"

#include <string.h>

/* ---- names of disks ---- */

/* Returns a disk's file name in the backup, as in Proxmox: the bus, and a number derived from
 * libvirt's target name (vdb gives drive-virtio1). */
static char *disk_file_name_in_backup(const char *target, const char *bus)
{
    guint number = 0;
    for (const char *letter = strlen(target) > 2 ? target + 2 : ""; g_ascii_islower(*letter);
         letter++)
        number = number * 26 + (guint)(*letter - 'a' + 1);
    if (text_is_any(bus, "virtio", "scsi", "sata", "ide") && number > 0)
        return g_strdup_printf("drive-%s%u" GUEST_BACKUP_IMAGE, bus, number - 1);
    return g_strdup_printf("drive-%s" GUEST_BACKUP_IMAGE, target);
}

/* Maps each disk to its archive name: {"vda": "drive-virtio0.img.fidx"}. */
static json_t *map_disks_to_archive_names(const GuestSpec *spec)
{
    json_t *names = json_object();
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        g_autofree char *archive =
            disk->name ? disk_file_name_in_backup(disk->name, disk->bus) : NULL;
        if (archive)
            json_object_set_new(names, disk->name, json_string(archive));
    }
    return names;
}

/* ---- definition, NVRAM and TPM state ---- */

/* Adds UEFI variables or TPM state: small files that are written as a whole. A file that the VM
 * has not created yet is not an error. */
static gboolean back_up_nvram_or_tpm_file(const GuestBackup *backup, const char *name,
                                          const char *path, GBytes **kept, GError **error)
{
    char *content = NULL;
    g_autoptr(GError) failure = NULL;
    gsize length;
    if (!path || !g_file_test(path, G_FILE_TEST_EXISTS))
        return TRUE;

    if (!g_file_get_contents(path, &content, &length, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be read: %s", path,
                         failure->message);

    *kept = g_bytes_new_take(content, length);
    return backup_writer_add_blob(backup->writer, name, content, length, error);
}

/* Marks the passed-through disks that this backup includes, by setting `own`: the writable
 * ones of a running VM, and those that the last backup has. Without the latter, retention would
 * remove a disk's last copy. live: the running VM's definition, or NULL. */
static void mark_passthrough_disks_for_backup(const GuestBackup *backup, GuestSpec *spec,
                                              KvmXml *live)
{
    for (GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->name || !disk->passthrough || disk->readonly)
            continue;
        g_autofree char *archive = disk_file_name_in_backup(disk->name, disk->bus);
        gboolean kept = backup->before && backup_reader_has_file(backup->before, archive);
        disk->own = (live && kvm_disk_find(live, disk->name)) || (kept && !disk->mapping);
    }
}

static GuestSpec *back_up_xml_nvram_and_tpm(GuestBackup *backup, KvmDomain *domain,
                                            KvmXml *live, GError **error)
{
    g_autofree char *text = kvm_domain_xml_text(domain, KVM_XML_EDITABLE, error);
    if (!text)
        return NULL;
    g_autoptr(KvmXml) xml = kvm_xml_parse(text, strlen(text), error);
    if (!xml)
        return NULL;
    if (!backup_writer_add_blob(backup->writer, guest_saver_kvm.definition, text, strlen(text),
                                error))
        return NULL;

    g_autofree char *variables = kvm_xml_nvram_path(xml, virDomainGetName(domain));
    g_autofree char *tpm = kvm_xml_tpm_path(xml);
    kvm_firmware_warn_tpm_omitted(xml, "backup", backup->job);
    if (!back_up_nvram_or_tpm_file(backup, GUEST_BACKUP_NVRAM, variables, &backup->nvram,
                                   error) ||
        !back_up_nvram_or_tpm_file(backup, GUEST_BACKUP_TPM, tpm, &backup->tpm, error))
        return NULL;

    GuestSpec *spec = kvm_spec_parse(text, error);
    if (!spec)
        return NULL;
    mark_passthrough_disks_for_backup(backup, spec, live);

    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (disk->name && !disk->own && !disk->cdrom && !disk->no_backup)
            job_warn(backup->job, "disk %s is not in the backup: it is %s", disk->name,
                     disk->passthrough ? "a disk of the node"
                     : disk->readonly  ? "read-only"
                                       : "a LUN that is passed through");
    return spec;
}

/* ---- a running VM ---- */

typedef struct {
    GuestBackup *backup;
    KvmFleecing frozen;
    GPtrArray *before; /* per disk: its BackupIndex in the previous backup, or NULL */
    guint64 done, all; /* bytes of disks */
} LiveBackup;

/* Says how much of the disk is read, and why. index: the disk's last backup index, or NULL. */
static const char *explain_full_or_incremental_read(const GuestBackup *backup,
                                                    const KvmFleecingDisk *disk,
                                                    const BackupIndex *index)
{
    if (disk->changes)
        return "reads only what changed since the last backup";
    if (backup->full)
        return "reads everything";
    if (!index)
        return "reads everything: it has no earlier backup here";
    if (index->chunk_size != disk->chunk_size)
        return "reads everything, since the last backup has chunks of another size";
    return "reads everything, since QEMU has no dirty bitmap (the VM was off, migrated, or its "
           "disk was resized)";
}

/* Chooses an incremental read for each disk whose dirty bitmap, size and chunk size match the
 * last backup. */
static void choose_disks_to_read_incrementally(LiveBackup *live)
{
    PTR_EACH (KvmFleecingDisk, disk, live->frozen.disks) {
        BackupIndex *index = guest_backup_read_previous_index(
            live->backup, wire_get_string(live->backup->info.disks, disk->target, ""));
        disk->changes = disk->changes && index && index->size == disk->size &&
                        index->chunk_size == disk->chunk_size;
        job_log(live->backup->job, "%s: %s", disk->target,
                explain_full_or_incremental_read(live->backup, disk, index));
        g_ptr_array_add(live->before, index);
        live->all += disk->size;
    }
}

/* State for is_cancelled_or_scratch_low(), which stops the backup if scratch space runs low. */
typedef struct {
    const LiveBackup *live;
    const Job *job;
    GError *failure;
} CancelWatch;

static gboolean is_cancelled_or_scratch_low(gpointer user)
{
    CancelWatch *watch = user;
    return watch->failure || !job_may_continue(watch->job, &watch->failure) ||
           !kvm_fleecing_check_scratch_space(&watch->live->frozen, &watch->failure);
}

static gboolean back_up_disk(LiveBackup *live, guint disk_index, GError **error)
{
    static const JobEvents events = {.cancelled = is_cancelled_or_scratch_low};
    CancelWatch watch = {.live = live, .job = live->backup->job};
    const Job job = {&events, &watch, watch.job ? watch.job->limit : NULL, watch.job};
    const KvmFleecingDisk *disk = live->frozen.disks->pdata[disk_index];
    const char *archive = wire_get_string(live->backup->info.disks, disk->target, "");
    DiskStats stats;
    DiskServer server = {.socket = live->frozen.socket,
                         .name = disk->target,
                         .what = disk->target,
                         .chunk_size = live->backup->chunk_size,
                         .job = &job,
                         .from = 98.0 * (double)live->done / (double)live->all,
                         .to = 98.0 * (double)(live->done + disk->size) / (double)live->all};

    g_autoptr(GError) failure = NULL;
    backup_writer_begin_index(live->backup->writer, archive);
    g_autoptr(BackupIndex) index =
        disk_back_up(&server, live->backup->packer, live->before->pdata[disk_index],
                     disk->changes ? live->frozen.before : NULL, &stats, &failure);
    if (!index && watch.failure)
        return wire_pass(error, &watch.failure);
    if (!index)
        return wire_pass(error, &failure);

    live->done += disk->size;
    live->backup->info.size += (gint64)stats.size;
    live->backup->info.read += (gint64)stats.read;
    if (!chunk_writer_flush(live->backup->packer, error))
        return FALSE;
    return backup_writer_add_index(live->backup->writer, archive, index, error);
}

/* The backup watchdog's is_due() callback. A cancelled disk reader ends by itself, unless it is
 * blocked on the target storage. */
static gboolean is_cancelled_or_fleecing_full(gpointer user)
{
    const KvmFleecing *frozen = user;
    return !job_may_continue(frozen->backup->job, NULL) ||
           !kvm_fleecing_check_scratch_space(frozen, NULL);
}

static void abandon_backup(gpointer user)
{
    KvmFleecing *frozen = user;
    job_log(frozen->backup->job,
            "%s does not answer: abandoning the backup so that the VM can continue",
            frozen->backup->writer->session->store->label);
    (void)kvm_fleecing_tear_down(frozen, FALSE, NULL);
}

static gboolean back_up_frozen_disks(LiveBackup *live, GError **error)
{
    const GuestBackup *backup = live->backup;
    if (!backup->on_pause(backup, TRUE, error))
        return FALSE;

    if (!kvm_fleecing_start(&live->frozen, error))
        return FALSE;

    /* A database that a hook has stopped must not wait for the copy. */
    const gboolean resumes_early = live->frozen.needs_copy;
    if (resumes_early && !backup->on_pause(backup, FALSE, error))
        return FALSE;

    if (!kvm_fleecing_export(&live->frozen, error))
        return FALSE;

    g_autoptr(GError) failure = NULL;
    GuestGuard *guard = guest_freeze_watchdog_start(is_cancelled_or_fleecing_full,
                                                    abandon_backup, &live->frozen);
    gboolean ok = resumes_early || backup->on_pause(backup, FALSE, &failure);
    for (guint i = 0; ok && i < live->frozen.disks->len; i++)
        ok = back_up_disk(live, i, &failure);
    ok = ok && guest_backup_finish(live->backup, &failure);
    gboolean ended = guest_freeze_watchdog_stop(guard);
    /* If the watchdog stopped the NBD server, report why, instead of the read error. */
    if (!ok && (!ended || (job_may_continue(live->backup->job, error) &&
                           kvm_fleecing_check_scratch_space(&live->frozen, error))))
        g_propagate_error(error, g_steal_pointer(&failure));
    return ok;
}

static gboolean back_up_running_vm(GuestBackup *backup, KvmDomain *domain, GError **error)
{
    g_autofree char *bitmap =
        g_strdup_printf("gantry-%08x%08x", g_random_int(), g_random_int());
    BackupInfo before =
        backup_info_from_manifest(backup->before ? backup->before->manifest : NULL);
    g_autoptr(GPtrArray) indexes =
        g_ptr_array_new_with_free_func((GDestroyNotify)backup_index_free);
    LiveBackup live = {.backup = backup,
                       .frozen = {.domain = domain,
                                  .backup = backup,
                                  .bitmap = bitmap,
                                  .before = before.bitmap,
                                  .is_indexed = TRUE},
                       .before = indexes};

    gboolean ok = kvm_fleecing_find_writable_disks(&live.frozen, error);
    if (ok) {
        choose_disks_to_read_incrementally(&live);
        backup->info.bitmap = bitmap;
        ok = back_up_frozen_disks(&live, error);
        ok =
            kvm_fleecing_tear_down(&live.frozen, ok && !backup->alone, ok ? error : NULL) && ok;
    }

    kvm_fleecing_clear(&live.frozen);
    return ok;
}

/* ---- disks that are not in use ---- */

static gboolean back_up_inactive_disk(GuestBackup *backup, KvmConnection *connection,
                                      const GuestDiskSpec *disk, GError **error)
{
    const char *archive = wire_get_string(backup->info.disks, disk->name, "");
    ImageNbdServer images = {0};
    DiskStats stats;
    g_auto(VolumeLocator) address = kvm_resolve_disk_source(connection, disk);
    if (!address.path && !address.network)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                         "the disk %s was not found on this node", disk->name);

    g_autoptr(BackupIndex) previous = guest_backup_read_previous_index(backup, archive);
    if (!image_nbd_server_start(&images, &address, disk->format ? disk->format : "raw", TRUE,
                                error))
        return FALSE;

    DiskServer server = {.socket = images.socket,
                         .name = "",
                         .what = disk->name,
                         .chunk_size = backup->chunk_size,
                         .job = backup->job,
                         .to = disk->seed ? 0 : 98};
    backup_writer_begin_index(backup->writer, archive);
    g_autoptr(BackupIndex) index =
        disk_back_up(&server, backup->packer, previous, NULL, &stats, error);
    (void)image_nbd_server_stop(&images, NULL);
    if (!index || !chunk_writer_flush(backup->packer, error))
        return FALSE;

    backup->info.size += (gint64)stats.size;
    backup->info.read += (gint64)stats.read;
    return backup_writer_add_index(backup->writer, archive, index, error);
}

/* Backs up the disks that are not in use. For a running VM these are the cloud-init seed, and
 * disks that are only attached at the next start. */
static gboolean back_up_inactive_disks(GuestBackup *backup, KvmDomain *domain, KvmXml *live,
                                       GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml || !guest_backup_write_journal(backup, json_object(), error))
        return FALSE;

    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    mark_passthrough_disks_for_backup(backup, spec, live);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->name || !disk->own ||
            wire_strings_contain(backup->info.excluded_disks, disk->name))
            continue;
        const gboolean is_read_live = live && !disk->seed && kvm_disk_find(live, disk->name);
        if (is_read_live)
            continue;

        if (!back_up_inactive_disk(backup, virDomainGetConnect(domain), disk, error))
            return FALSE;
    }
    return TRUE;
}

static int on_lifecycle(virConnectPtr connection, virDomainPtr domain, int event, int detail,
                        void *started)
{
    if (event == VIR_DOMAIN_EVENT_STARTED)
        g_atomic_int_set((gint *)started, 1);
    return 0;
}

/* Backs up a stopped VM. Nothing keeps QEMU from opening the disks meanwhile, so libvirt's
 * events are used to detect a start, even if the VM is off again by the end. The events get
 * their own connection: libvirtd drops a connection with an event loop after 30 s of silence,
 * which must not end a running VM's backup. */
static gboolean back_up_stopped_vm(const GuestSettings *settings, const char *native,
                                   GuestBackup *backup, GError **error)
{
    (void)kvm_events_start();
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    KvmConnection *connection = virDomainGetConnect(domain);
    gint started = 0;
    int callback = virConnectDomainEventRegisterAny(
        connection, domain, VIR_DOMAIN_EVENT_ID_LIFECYCLE,
        VIR_DOMAIN_EVENT_CALLBACK((void (*)(void))on_lifecycle), &started, NULL);

    int active = callback < 0 ? -1 : virDomainIsActive(domain);
    gboolean ok = active != 0 || back_up_inactive_disks(backup, domain, NULL, error);
    if (ok && active == 0)
        active = virDomainIsActive(domain);
    if (ok && active < 0)
        kvm_error_set(error, "libvirt can't tell whether the VM was off during its backup: "
                             "take the backup again");

    kvm_events_flush();
    if (callback >= 0)
        (void)virConnectDomainEventDeregisterAny(connection, callback);
    kvm_events_flush();

    if (!ok || active < 0)
        return FALSE;
    if (!active && !g_atomic_int_get(&started))
        return guest_backup_finish(backup, error);
    return wire_fail(
        error, WIRE_ERROR_STATE,
        "the VM was started during its backup: take the backup again; it also works "
        "while the VM runs");
}

static gboolean kvm_backup(const GuestSettings *settings, const char *native,
                           GuestBackup *backup, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;

    const gboolean runs = virDomainIsActive(domain) == 1;
    g_autoptr(KvmXml) live = NULL;
    if (runs) {
        live = kvm_domain_xml(domain, 0, error);
        if (!live)
            return FALSE;
    }
    if (!kvm_check_no_pending_rollback(domain, "back up", error))
        return FALSE;

    g_autoptr(GuestSpec) spec = back_up_xml_nvram_and_tpm(backup, domain, live, error);
    G_GNUC_UNUSED g_autoptr(GBytes) nvram = backup->nvram;
    G_GNUC_UNUSED g_autoptr(GBytes) tpm = backup->tpm;
    if (!spec)
        return FALSE;

    g_autoptr(json_t) archives = map_disks_to_archive_names(spec);
    g_autoptr(GuestSpec) running = live ? kvm_spec_read(live) : NULL;
    guest_backup_decide_exclusions(backup, spec, running);
    guest_backup_record_binds(backup, spec, NULL);
    backup->definition = spec->definition;
    backup->info.disks = archives;

    if (!runs)
        return back_up_stopped_vm(settings, native, backup, error);
    if (!back_up_inactive_disks(backup, domain, live, error))
        return FALSE;
    return back_up_running_vm(backup, domain, error);
}

static gboolean kvm_recover_interrupted_backup(const GuestSettings *settings,
                                               const char *native, const json_t *note,
                                               const Job *job, GError **error)
{
    g_autoptr(KvmConnection) connection = kvm_connect_with_retry(settings->libvirt_uri, error);
    g_autoptr(KvmDomain) domain = NULL;
    if (!connection || !kvm_domain_find_optional(connection, native, &domain, error))
        return FALSE;

    if (domain)
        kvm_fleecing_clean_up_after_crash(domain, note, job);
    return TRUE;
}

/* Retries until the guest is thawed: libvirt sends nothing to a guest agent that is still busy,
 * so the thaw cannot be queued. */
static gboolean kvm_thaw(const GuestSettings *settings, const char *native, const Job *job,
                         GError **error)
{
    job_report_progress(job, -1, "waiting for the guest's agent");
    for (gint64 pause = 0; wait_sleep_cancellable(job, pause, error); pause = G_USEC_PER_SEC) {
        g_autoptr(KvmConnection) connection =
            kvm_connect_with_retry(settings->libvirt_uri, error);
        if (!connection)
            return FALSE;
        g_autoptr(KvmDomain) domain = kvm_domain_find(connection, native, error);
        if (!domain)
            return FALSE;

        if (kvm_agent_ensure_thawed(domain))
            return TRUE;
    }
    return FALSE;
}

const GuestBackupOps guest_saver_kvm = {
    .definition = "domain.xml.blob",
    .thaw = kvm_thaw,
    .save = kvm_backup,
    .save_recover = kvm_recover_interrupted_backup,
    .restorer = &guest_restorer_kvm,
    .tester = &guest_boot_tester_kvm,
};
