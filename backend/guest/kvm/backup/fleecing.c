#include "backend/guest/kvm/backup/fleecing.h"

#include "backend/backup/disk.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/kvm/backup/scratch_copy.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/host_io.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <glib/gstdio.h>
#include <libvirt/libvirt-qemu.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { CBW_SECONDS = 30, STATUS_SECONDS = 5, RESERVE_PART = 20 };

/* clang-format off */
/* The "frozen" object in a task's journal. place: the directory of the NBD socket. */
#define FROZEN_JOURNAL(X)                                                                      \
    X(TEXT, bitmap) X(TEXT, before) X(TEXT, place) X(BOOLEAN, paused) X(JSON, disks)
WIRE_STRUCT(FrozenJournal, frozen_journal, FROZEN_JOURNAL)
#define JOURNAL_DISK(X) X(TEXT, target) X(TEXT, device) X(TEXT, node) X(BOOLEAN, changes)
WIRE_STRUCT(JournalDisk, journal_disk, JOURNAL_DISK)
/* A result of add-fd, or an item of query-fdsets. */
#define QEMU_FDSET(X) X(INTEGER, id, "fdset-id") X(JSON, fds)
FOREIGN_STRUCT(QemuFdset, qemu_fdset, QEMU_FDSET)
/* clang-format on */

static void disk_free(gpointer data)
{
    KvmFleecingDisk *disk = data;
    io_close(&disk->scratch);
    g_free(disk->target);
    g_free(disk->device);
    g_free(disk->node);
    g_free(disk);
}

void kvm_fleecing_clear(KvmFleecing *frozen)
{
    g_clear_pointer(&frozen->disks, g_ptr_array_unref);
    g_clear_pointer(&frozen->socket, g_free);
    g_clear_pointer(&frozen->place, g_free);
}

/* ---- selecting the disks ---- */

/* Returns whether the previous dirty bitmap is usable. Its granularity must equal the disk's
 * chunk size, or parts of a chunk could not be read. */
static gboolean has_usable_bitmap(const KvmFleecing *frozen, QemuNode inserted,
                                  guint chunk_size)
{
    WIRE_EACH (qemu_bitmap, bitmap, inserted.bitmaps)
        if (g_strcmp0(bitmap.name, frozen->before) == 0)
            return bitmap.recording && !bitmap.inconsistent && bitmap.granularity == chunk_size;
    return FALSE;
}

static gboolean add_disk(KvmFleecing *frozen, const json_t *drives, KvmXml *xml,
                         const char *target, GError **error)
{
    const QemuDrive drive = kvm_monitor_find_drive(drives, kvm_disk_alias(xml, target));
    const QemuNode inserted = qemu_node(drive.inserted);
    const char *node = inserted.name;
    if (!target || !node)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "QEMU does not know the disk %s",
                         target ? target : "without a name");
    if (g_str_has_prefix(node, KVM_NODE_PREFIX))
        return wire_fail(error, WIRE_ERROR_BUSY, "another backup is reading the disk %s",
                         target);

    KvmFleecingDisk *disk = g_new0(KvmFleecingDisk, 1);
    disk->target = g_strdup(target);
    disk->device = g_strdup(drive.qdev);
    disk->node = g_strdup(node);
    disk->size = (guint64)wire_get_integer(inserted.image, "virtual-size", 0);
    disk->chunk_size = frozen->backup->chunk_size;
    if (frozen->is_indexed)
        disk->chunk_size = disk_choose_chunk_size(disk->chunk_size, 0, disk->size);
    disk->changes = has_usable_bitmap(frozen, inserted, disk->chunk_size);
    disk->scratch = -1;
    g_ptr_array_add(frozen->disks, disk);
    return TRUE;
}

/* Asks the VM's own QEMU, which may be older than the installed one. */
static gboolean decide_on_copy(KvmFleecing *frozen, const xmlNode *domain, GError **error)
{
    if (!kvm_tuning_uses_iothread(domain))
        return TRUE;

    g_autoptr(json_t) version =
        kvm_monitor_call(frozen->domain, "query-version", NULL, -1, error);
    if (!version)
        return FALSE;

    const gint64 major = wire_get_integer(json_object_get(version, "qemu"), "major", 0);
    frozen->needs_copy = major < KVM_QEMU_WITH_IOTHREADS;
    return TRUE;
}

static gboolean is_wanted(const GuestBackup *backup, const GuestDiskSpec *disk)
{
    if (g_strcmp0(disk->device, "disk") != 0 || disk->readonly)
        return FALSE;
    if (!disk->name)
        return TRUE;

    /* A backup has files only for the disks of the persistent definition. */
    if (backup->info.disks && !json_object_get(backup->info.disks, disk->name))
        return FALSE;
    return !wire_strings_contain(backup->info.excluded_disks, disk->name);
}

gboolean kvm_fleecing_find_writable_disks(KvmFleecing *frozen, GError **error)
{
    struct statvfs status;
    if (statvfs(frozen->backup->scratch, &status) == 0)
        frozen->reserve = (guint64)status.f_blocks * status.f_frsize / RESERVE_PART;
    g_autoptr(KvmXml) xml = kvm_domain_xml(frozen->domain, 0, error);
    if (!xml)
        return FALSE;
    if (!decide_on_copy(frozen, kvm_xml_root(xml), error))
        return FALSE;

    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    g_autoptr(json_t) drives = kvm_monitor_call(frozen->domain, "query-block", NULL, -1, error);
    if (!drives)
        return FALSE;
    frozen->disks = g_ptr_array_new_with_free_func(disk_free);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next)
        if (is_wanted(frozen->backup, disk) &&
            !add_disk(frozen, drives, xml, disk->name, error))
            return FALSE;
    return TRUE;
}

/* ---- the scratch files ---- */

char *kvm_fleecing_format_name(const char *kind, const char *target)
{
    return g_strdup_printf(KVM_NODE_PREFIX "%s-%s", kind, target);
}

/* Uses an unnamed file, which disappears when QEMU and this process have closed it. */
static gboolean add_scratch_file_block_node(KvmFleecing *frozen, KvmFleecingDisk *disk,
                                            GError **error)
{
    const off_t size = frozen->needs_copy ? 0 : (off_t)disk->size; /* an image grows */
    disk->scratch = open(frozen->backup->scratch, O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
    if (disk->scratch < 0 || ftruncate(disk->scratch, size) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create a scratch file in %s",
                               frozen->backup->scratch);

    if (frozen->needs_copy && !kvm_scratch_copy_format(frozen, disk, error))
        return FALSE;

    g_autofree char *opaque = g_strdup_printf(KVM_NODE_PREFIX "%s", disk->target);
    g_autoptr(json_t) set = kvm_monitor_call(
        frozen->domain, "add-fd", json_pack("{s:s}", "opaque", opaque), disk->scratch, error);
    if (!set)
        return FALSE;

    g_autofree char *node = kvm_fleecing_format_name("scratch", disk->target);
    g_autofree char *path = g_strdup_printf("/dev/fdset/%d", (int)qemu_fdset(set).id);
    return kvm_monitor_run(frozen->domain, "blockdev-add",
                           json_pack("{s:s,s:s,s:s,s:s,s:{s:b,s:b}}", "driver", "file",
                                     "node-name", node, "filename", path, "discard", "unmap",
                                     "cache", "direct", 0, "no-flush", 1),
                           error);
}

gboolean kvm_fleecing_check_scratch_space(const KvmFleecing *frozen, GError **error)
{
    struct statvfs status;
    if (statvfs(frozen->backup->scratch, &status) != 0 ||
        (guint64)status.f_bavail * status.f_frsize >= frozen->reserve)
        return TRUE;
    if (frozen->needs_copy)
        return wire_fail(
            error, WIRE_ERROR_STORAGE,
            "%s has no room for a copy of the VM's data, which this QEMU needs for "
            "disks with an I/O thread: run 'gantry guest tune %s', then shut the VM down "
            "and start it. A backup can also use another storage, with --scratch",
            frozen->backup->scratch, virDomainGetName(frozen->domain));
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "%s is nearly full, and holds the blocks that the VM overwrites during "
                     "its backup: free some space, or back up at a quieter time",
                     frozen->backup->scratch);
}

/* ---- the point-in-time snapshot ---- */

static json_t *dirty_bitmap_qmp_arguments(const char *node, const char *name)
{
    return json_pack("{s:s,s:s}", "node", node, "name", name);
}

/* Returns the name of the drive's current block node. The caller frees it. */
static char *query_drive_block_node(KvmDomain *domain, const char *device)
{
    g_autoptr(json_t) drives = kvm_monitor_call(domain, "query-block", NULL, -1, NULL);
    WIRE_EACH (qemu_drive, drive, drives)
        if (drive.given.qdev && g_str_equal(drive.qdev, device))
            return g_strdup(qemu_node(drive.inserted).name);
    return NULL;
}

/* Attaches a block node to a drive. Fails if it is already attached: that would crash QEMU. */
static gboolean set_drive_block_node(KvmDomain *domain, const char *device, const char *node,
                                     GError **error)
{
    g_autofree char *present = query_drive_block_node(domain, device);
    if (!present || g_str_equal(present, node))
        return wire_fail(error, WIRE_ERROR_CONFLICT,
                         "the disk was changed by somebody else: its QEMU block node is not "
                         "the expected one");
    return kvm_monitor_run(
        domain, "qom-set",
        json_pack("{s:s,s:s,s:s}", "path", device, "property", "drive", "value", node), error);
}

static gboolean insert_copy_before_write_filter(const KvmFleecing *frozen,
                                                const KvmFleecingDisk *disk, GError **error)
{
    g_autofree char *filter = kvm_fleecing_format_name("cbw", disk->target);
    g_autofree char *scratch = kvm_fleecing_format_name("scratch", disk->target);
    json_t *added = dirty_bitmap_qmp_arguments(disk->node, frozen->bitmap);
    wire_set_integer(added, "granularity", disk->chunk_size);
    json_t *actions = json_pack("[{s:s,s:o}]", "type", "block-dirty-bitmap-add", "data", added);
    gboolean limits_to_changes = disk->changes && !frozen->seamless;
    if (limits_to_changes)
        json_array_append_new(
            actions, json_pack("{s:s,s:o}", "type", "block-dirty-bitmap-disable", "data",
                               dirty_bitmap_qmp_arguments(disk->node, frozen->before)));
    if (!kvm_monitor_run(frozen->domain, "transaction", json_pack("{s:o}", "actions", actions),
                         error))
        return FALSE;

    json_t *options = json_pack("{s:s,s:s,s:s,s:s,s:s,s:i}", "driver", "copy-before-write",
                                "node-name", filter, "file", disk->node, "target", scratch,
                                "on-cbw-error", "break-snapshot", "cbw-timeout", CBW_SECONDS);
    if (limits_to_changes)
        json_object_set_new(options, "bitmap",
                            dirty_bitmap_qmp_arguments(disk->node, frozen->before));
    if (!kvm_monitor_run(frozen->domain, "blockdev-add", options, error))
        return FALSE;
    if (!set_drive_block_node(frozen->domain, disk->device, filter, error))
        return FALSE;

    if (limits_to_changes || !disk->changes)
        return TRUE;
    return kvm_monitor_run(frozen->domain, "block-dirty-bitmap-disable",
                           dirty_bitmap_qmp_arguments(disk->node, frozen->before), error);
}

static gboolean start_preserving_disks(const KvmFleecing *frozen, GError **error)
{
    if (frozen->needs_copy)
        return kvm_scratch_copy_start(frozen, error);

    PTR_EACH (const KvmFleecingDisk, disk, frozen->disks)
        if (!insert_copy_before_write_filter(frozen, disk, error))
            return FALSE;
    return TRUE;
}

/* Returns a new object with the state needed for cleanup, in the journal's format. */
static json_t *build_fleecing_cleanup_journal(const KvmFleecing *frozen)
{
    json_t *disks = json_array();
    PTR_EACH (const KvmFleecingDisk, disk, frozen->disks)
        json_array_append_new(disks, json_pack("{s:s,s:s,s:s,s:b}", "target", disk->target,
                                               "device", disk->device, "node", disk->node,
                                               "changes", disk->changes));
    return json_pack("{s:s,s:s,s:s,s:b,s:o}", "bitmap", frozen->bitmap, "before",
                     frozen->before ? frozen->before : "", "place",
                     frozen->place ? frozen->place : "", "paused", frozen->held, "disks",
                     disks);
}

static gboolean save_fleecing_journal(const KvmFleecing *frozen, GError **error)
{
    return guest_backup_write_journal(
        frozen->backup, json_pack("{s:o}", "frozen", build_fleecing_cleanup_journal(frozen)),
        error);
}

/* The timeout applies to the domain, not to one call; libvirt's default is none. */
static void set_guest_agent_timeout(KvmDomain *domain, int seconds)
{
    (void)virDomainAgentSetResponseTimeout(domain, seconds, 0);
}

KvmFreeze kvm_agent_freeze(KvmDomain *domain, guint seconds, const Job *job)
{
    gint64 deadline = g_get_monotonic_time() + (gint64)seconds * G_USEC_PER_SEC;
    job_report_progress(job, -1, "freezing the guest's file systems");
    job_log(job, "asking the guest's agent to freeze its file systems");

    set_guest_agent_timeout(domain, (int)seconds);
    gboolean done = virDomainFSFreeze(domain, NULL, 0, 0) >= 0;
    /* A VM without a running agent is no cause for a warning. */
    if (!done && virGetLastErrorCode() != VIR_ERR_AGENT_UNRESPONSIVE &&
        virGetLastErrorCode() != VIR_ERR_ARGUMENT_UNSUPPORTED &&
        virGetLastErrorCode() != VIR_ERR_OPERATION_INVALID &&
        g_get_monotonic_time() < deadline - G_USEC_PER_SEC / 10)
        job_warn(job,
                 "the guest could not freeze its file systems, so the copy is only "
                 "crash-consistent: %s",
                 virGetLastErrorMessage());
    set_guest_agent_timeout(domain, VIR_DOMAIN_AGENT_RESPONSE_TIMEOUT_BLOCK);

    if (done || g_get_monotonic_time() < deadline - G_USEC_PER_SEC / 10)
        return done ? KVM_FREEZE_DONE : KVM_FREEZE_NONE;
    job_warn(job,
             "the guest's agent did not freeze its file systems within %u s, so the copy is "
             "only crash-consistent: check its freeze hooks",
             seconds);
    return KVM_FREEZE_LATE;
}

gboolean kvm_agent_thaw(KvmDomain *domain, const Job *job)
{
    set_guest_agent_timeout(domain, KVM_FREEZE_SECONDS);
    gboolean done = virDomainFSThaw(domain, NULL, 0, 0) >= 0;
    if (!done) {
        job_warn(job,
                 "the guest reported an error when it was thawed, so the copy may be only "
                 "crash-consistent: %s",
                 virGetLastErrorMessage());
        /* The guest may be thawed despite the error: Windows thaws by itself after 10 s, and a
         * guest agent hook fails only after the thaw. */
        g_autofree char *text = virDomainQemuAgentCommand(
            domain, "{\"execute\":\"guest-fsfreeze-status\"}", STATUS_SECONDS, 0);
        g_autoptr(json_t) status = text ? json_loads(text, 0, NULL) : NULL;
        done = g_str_equal(wire_get_string(status, "return", ""), "thawed");
    }

    set_guest_agent_timeout(domain, VIR_DOMAIN_AGENT_RESPONSE_TIMEOUT_BLOCK);
    return done;
}

gboolean kvm_agent_ensure_thawed(KvmDomain *domain)
{
    if (kvm_agent_thaw(domain, NULL))
        return TRUE;
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, 0, NULL);
    return xml && !kvm_xml_summary(xml).agent;
}

/* Captures all disks at one point in time, with the guest's file systems frozen if its agent
 * can do that. Resumes the VM on failure too. */
static gboolean capture_disks_at_point_in_time(KvmFleecing *frozen, GError **error)
{
    int state = 0;
    (void)virDomainGetState(frozen->domain, &state, NULL, 0);
    gboolean runs =
        state == VIR_DOMAIN_RUNNING && (!frozen->seamless || frozen->disks->len > 1);
    frozen->held = runs;
    if (!save_fleecing_journal(frozen, error))
        return FALSE;

    const GuestBackup *backup = frozen->backup;
    KvmFreeze answer =
        runs && backup->freeze_seconds
            ? kvm_agent_freeze(frozen->domain, backup->freeze_seconds, backup->job)
            : KVM_FREEZE_NONE;
    gboolean quiesced = answer == KVM_FREEZE_DONE;

    /* A copy starts atomically, and a pause would move virtio disks between threads. */
    const gboolean pauses = runs && !frozen->needs_copy;
    gboolean ok;
    if (pauses && virDomainSuspend(frozen->domain) < 0)
        ok = kvm_fail(error, "cannot pause the VM to capture its disks");
    else
        ok = start_preserving_disks(frozen, error);

    frozen->held = pauses;
    if (pauses) {
        static const char what[] = "cannot resume the VM after capturing its disks";
        g_autoptr(GError) failure = NULL;
        if (virDomainResume(frozen->domain) != 0)
            kvm_error_set(&failure, what);
        /* Check the VM's state, not the resume's result: the VM may just have been killed. */
        frozen->held = virDomainGetState(frozen->domain, &state, NULL, 0) != 0 ||
                       state == VIR_DOMAIN_PAUSED;
        if (frozen->held && ok) {
            if (!failure)
                kvm_error_set(&failure, what);
            ok = wire_pass(error, &failure);
        }
    }

    if (answer == KVM_FREEZE_LATE || frozen->held ||
        (quiesced && !kvm_agent_thaw(frozen->domain, backup->job)))
        backup->thaw_later(backup);
    job_log(backup->job,
            quiesced ? "the guest's file systems were quiesced"
            : !backup->freeze_seconds
                ? "the guest was not frozen: its files are only crash-consistent"
                : "the guest's agent did not answer: its files are only crash-consistent");
    return ok && save_fleecing_journal(frozen, error);
}

/* ---- QEMU's NBD server ---- */

gboolean kvm_fleecing_export_disk_over_nbd(const KvmFleecing *frozen,
                                           const KvmFleecingDisk *disk, const char *node,
                                           GError **error)
{
    g_autofree char *id = g_strconcat(KVM_NODE_PREFIX, disk->target, NULL);
    json_t *options = json_pack("{s:s,s:s,s:s,s:s}", "type", "nbd", "id", id, "node-name", node,
                                "name", disk->target);
    if (disk->changes)
        json_object_set_new(
            options, "bitmaps",
            json_pack("[o]", dirty_bitmap_qmp_arguments(disk->node, frozen->before)));
    return kvm_monitor_run(frozen->domain, "block-export-add", options, error);
}

/* Makes the disk's "snap" node readable. */
static gboolean complete_view(const KvmFleecing *frozen, const KvmFleecingDisk *disk,
                              const char *view, GError **error)
{
    if (frozen->needs_copy)
        return kvm_scratch_copy_finish(frozen, disk, error);

    g_autofree char *filter = kvm_fleecing_format_name("cbw", disk->target);
    return kvm_monitor_run(frozen->domain, "blockdev-add",
                           json_pack("{s:s,s:s,s:s}", "driver", "snapshot-access", "node-name",
                                     view, "file", filter),
                           error);
}

static gboolean export_disk_snapshot_over_nbd(const KvmFleecing *frozen,
                                              const KvmFleecingDisk *disk, GError **error)
{
    g_autofree char *view = kvm_fleecing_format_name("snap", disk->target);
    if (!complete_view(frozen, disk, view, error))
        return FALSE;
    return kvm_fleecing_export_disk_over_nbd(frozen, disk, view, error);
}

gboolean kvm_fleecing_start(KvmFleecing *frozen, GError **error)
{
    frozen->place = g_strdup("/run/gantry-backup-XXXXXX");
    if (!g_mkdtemp(frozen->place)) {
        wire_error_set_errno(error, WIRE_ERROR_FAILED, "cannot create %s", frozen->place);
        g_clear_pointer(&frozen->place, g_free);
        return FALSE;
    }
    frozen->socket = g_build_filename(frozen->place, "nbd", NULL);
    if (!save_fleecing_journal(frozen, error))
        return FALSE;

    if (frozen->needs_copy)
        job_log(
            frozen->backup->job,
            "copying the VM's data to %s first, as this QEMU cannot export disks with an I/O "
            "thread; 'gantry guest tune %s' avoids that",
            frozen->backup->scratch, virDomainGetName(frozen->domain));
    PTR_EACH (KvmFleecingDisk, disk, frozen->disks) {
        if (!add_scratch_file_block_node(frozen, disk, error))
            return FALSE;
        if (frozen->needs_copy && !kvm_scratch_copy_open(frozen, disk, error))
            return FALSE;
    }

    return capture_disks_at_point_in_time(frozen, error);
}

gboolean kvm_fleecing_export(KvmFleecing *frozen, GError **error)
{
    if (!kvm_nbd_start(frozen->domain, frozen->socket, error))
        return FALSE;

    PTR_EACH (const KvmFleecingDisk, disk, frozen->disks)
        if (!export_disk_snapshot_over_nbd(frozen, disk, error))
            return FALSE;
    return TRUE;
}

gboolean kvm_fleecing_start_and_export(KvmFleecing *frozen, GError **error)
{
    if (!kvm_fleecing_start(frozen, error))
        return FALSE;
    return kvm_fleecing_export(frozen, error);
}

/* ---- cleanup: each step queries QEMU first, so it can run at any point, and again ---- */

enum { TRIES = 100, PAUSE_US = 50000, CONNECTIONS = 3 };

static gboolean has_block_node(KvmDomain *domain, const char *name)
{
    g_autoptr(json_t) nodes = kvm_monitor_call(domain, "query-named-block-nodes",
                                               json_pack("{s:b}", "flat", 1), -1, NULL);
    return wire_array_find(nodes, "node-name", name) != NULL;
}

/* Retries, since a reader's connection may keep the block node in use a moment longer. */
static void remove_block_node(KvmDomain *domain, const char *kind, const char *target,
                              const Job *job)
{
    g_autofree char *name = kvm_fleecing_format_name(kind, target);
    g_autoptr(GError) error = NULL;
    Waiter waiter = waiter_with_max_attempts(NULL, TRIES, PAUSE_US);
    for (gboolean again = TRUE; again && has_block_node(domain, name);
         again = wait_before_retry(&waiter)) {
        g_clear_error(&error);
        if (kvm_monitor_run(domain, "blockdev-del", json_pack("{s:s}", "node-name", name),
                            &error))
            return;
    }

    if (error)
        job_log(job, "%s", error->message);
}

static void remove_fdsets(KvmDomain *domain)
{
    g_autoptr(json_t) sets = kvm_monitor_call(domain, "query-fdsets", NULL, -1, NULL);
    WIRE_EACH (qemu_fdset, set, sets)
        JSON_EACH (file, set.fds)
            if (g_str_has_prefix(wire_get_string(file, "opaque", ""), KVM_NODE_PREFIX))
                (void)kvm_monitor_run(domain, "remove-fd",
                                      json_pack("{s:I}", "fdset-id", (json_int_t)set.id), NULL);
}

/* Merges the new dirty bitmap into the old, re-enables the old and removes the new. QEMU
 * crashes if a transaction enables a missing bitmap, so a first merge checks that both
 * exist. */
static void merge_back_into_old_bitmap(KvmDomain *domain, const char *node, const char *before,
                                       const char *bitmap)
{
    g_autoptr(json_t) merge =
        json_pack("{s:s,s:s,s:[s]}", "node", node, "target", before, "bitmaps", bitmap);
    g_autoptr(json_t) actions = json_pack(
        "[{s:s,s:o},{s:s,s:O},{s:s,s:o}]", "type", "block-dirty-bitmap-enable", "data",
        dirty_bitmap_qmp_arguments(node, before), "type", "block-dirty-bitmap-merge", "data",
        merge, "type", "block-dirty-bitmap-remove", "data",
        dirty_bitmap_qmp_arguments(node, bitmap));
    if (!kvm_monitor_run(domain, "block-dirty-bitmap-merge", json_incref(merge), NULL) ||
        !kvm_monitor_run(domain, "transaction", json_pack("{s:O}", "actions", actions), NULL))
        kvm_monitor_remove_bitmap(domain, node, bitmap);
}

static void tear_down_disk_fleecing(KvmDomain *domain, JournalDisk disk, const char *before,
                                    const char *bitmap, gboolean ok, const Job *job)
{
    const char *target = disk.target, *device = disk.device, *node = disk.node;
    g_autofree char *filter = kvm_fleecing_format_name("cbw", target);
    g_autofree char *present = query_drive_block_node(domain, device);
    g_autoptr(GError) error = NULL;

    kvm_scratch_copy_cancel(domain, target);
    remove_block_node(domain, "snap", target, job);
    if (g_strcmp0(present, filter) == 0 && !set_drive_block_node(domain, device, node, &error))
        job_log(job, "%s: %s", target, error->message);
    remove_block_node(domain, "cbw", target, job);
    remove_block_node(domain, "scratch", target, job);

    if (ok && *before)
        kvm_monitor_remove_bitmap(domain, node, before);
    else if (!ok && disk.changes)
        merge_back_into_old_bitmap(domain, node, before, bitmap);
    else if (!ok)
        kvm_monitor_remove_bitmap(domain, node, bitmap);
}

static void resume_and_thaw(KvmDomain *domain, const Job *job)
{
    int state = 0, reason = 0;
    if (virDomainGetState(domain, &state, &reason, 0) == 0 && state == VIR_DOMAIN_PAUSED &&
        reason == VIR_DOMAIN_PAUSED_USER)
        (void)virDomainResume(domain);
    if (!kvm_agent_ensure_thawed(domain))
        job_fall_short(job,
                       "the guest's agent does not answer, and the guest may stay frozen: run "
                       "'gantry backup thaw %s'",
                       virDomainGetName(domain));
}

static void tear_down_point_in_time_export(KvmDomain *domain, FrozenJournal frozen, gboolean ok,
                                           const Job *job)
{
    if (virDomainIsActive(domain) == 1) {
        kvm_nbd_stop(domain);
        WIRE_EACH (journal_disk, disk, frozen.disks)
            tear_down_disk_fleecing(domain, disk, frozen.before, frozen.bitmap, ok, job);
        remove_fdsets(domain);
        if (frozen.paused)
            resume_and_thaw(domain, job);
    }

    if (g_str_has_prefix(frozen.place, "/run/gantry-backup-")) {
        g_autofree char *socket = g_build_filename(frozen.place, "nbd", NULL);
        (void)g_unlink(socket);
        (void)g_rmdir(frozen.place);
    }
}

/* Returns the same domain on a working connection. Reconnects if libvirtd was restarted while
 * the disks were being read. */
static KvmDomain *ref_domain_on_live_connection(KvmDomain *domain, GError **error)
{
    char native[VIR_UUID_STRING_BUFLEN];
    if (virDomainIsActive(domain) >= 0)
        return virDomainRef(domain) == 0 ? domain : NULL;

    g_autofree char *uri = virConnectGetURI(virDomainGetConnect(domain));
    g_autoptr(KvmConnection) connection = kvm_connect_with_retry(uri, error);
    (void)virDomainGetUUIDString(domain, native);
    if (!connection)
        return NULL;
    return kvm_domain_find(connection, native, error);
}

gboolean kvm_fleecing_tear_down(KvmFleecing *frozen, gboolean ok, GError **error)
{
    /* kvm_fleecing_start_and_export() never ran: any NBD server or filter in QEMU is another
     * reader's. */
    if (!frozen->place)
        return TRUE;

    g_autoptr(json_t) all = build_fleecing_cleanup_journal(frozen);
    g_autoptr(GError) failure = NULL;
    /* If libvirtd exits during the cleanup, retry with the next one. */
    for (int i = 0; i < CONNECTIONS; i++) {
        g_autoptr(KvmDomain) domain = ref_domain_on_live_connection(frozen->domain, &failure);
        if (domain)
            tear_down_point_in_time_export(domain, frozen_journal(all), ok,
                                           frozen->backup->job);
        if (!domain || virDomainIsActive(domain) >= 0)
            break;
    }

    /* A scratch file's space is freed once QEMU has closed it too. */
    PTR_EACH (KvmFleecingDisk, disk, frozen->disks)
        io_close(&disk->scratch);

    if (failure && failure->code != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);
    return TRUE;
}

void kvm_fleecing_clean_up_after_crash(KvmDomain *domain, const json_t *note, const Job *job)
{
    const json_t *frozen = json_object_get(note, "frozen");
    if (frozen)
        tear_down_point_in_time_export(domain, frozen_journal(frozen), FALSE, job);
}
