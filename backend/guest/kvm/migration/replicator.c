/* Replication of a VM. Disks in use are read through backup/fleecing.h, as for a backup. */
#include "backend/guest/migration/replicator.h"

#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/guest/kvm/backup/fleecing.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/wire/message.h"

#include <glib/gstdio.h>
#include <string.h>

enum { GRANULARITY = 64 << 10 };

/* ---- everything but the disks ---- */

static void describe_snapshots(const xmlNode *domain, GuestDescription *description)
{
    XML_EACH (one, domain, "metadata/snapshots/snapshot") {
        g_autofree char *tag =
            g_strconcat(KVM_SNAPSHOT_PREFIX, kvm_xml_attribute(one, "name"), NULL);
        const char *created = kvm_xml_attribute(one, "created");
        wire_set_string(description->snapshots, tag, created ? created : "");
        kvm_snapshot_add_state_files(one, description->files);
    }
}

static gboolean describe_domain(const GuestSettings *settings, const char *native,
                                gboolean with_snapshots, GuestDescription *description,
                                GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    if (!kvm_check_no_pending_rollback(domain, "replicate", error))
        return FALSE;
    g_autoptr(KvmXml) xml = kvm_domain_xml(domain, KVM_XML_EDITABLE, error);
    if (!xml)
        return FALSE;

    if (!with_snapshots)
        kvm_snapshots_strip_metadata(kvm_xml_root(xml));
    int autostart = 0;
    (void)virDomainGetAutostart(domain, &autostart);

    *description = (GuestDescription){.definition = kvm_edit_serialize_xml(xml),
                                      .autostart = autostart != 0,
                                      .snapshots = json_object(),
                                      .files = g_ptr_array_new_with_free_func(g_free)};
    guest_mover_kvm.state_files(description->definition, description->files);
    describe_snapshots(kvm_xml_root(xml), description);
    return TRUE;
}

/* Renames the VM in a definition. Pins the NVRAM path, since the replica stores the UEFI
 * variables under the old name. */
static char *rename_definition(const char *definition, const char *native, const char *name,
                               GError **error)
{
    g_autoptr(KvmXml) xml = kvm_xml_parse(definition, strlen(definition), error);
    if (!xml)
        return NULL;

    g_autofree char *variables =
        kvm_xml_nvram_path(xml, kvm_xml_text_at(kvm_xml_root(xml), "name"));
    if (variables)
        kvm_edit_set_text(kvm_xml_root(xml), "os/nvram", "%s", variables);
    kvm_edit_set_text(kvm_xml_root(xml), "name", "%s", name);
    return kvm_edit_serialize_xml(xml);
}

static gboolean run_with_vm_paused(const GuestSettings *settings, const char *native,
                                   const Job *job,
                                   gboolean (*still)(gpointer user, GError **error),
                                   gpointer user, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    int state = 0;
    g_autoptr(json_t) note = json_pack("{s:{s:b}}", "frozen", "paused", 1);
    if (!domain)
        return FALSE;
    if (virDomainGetState(domain, &state, NULL, 0) == 0 && state != VIR_DOMAIN_RUNNING)
        return still(user, error);

    if (!job_save_journal(job, note, error))
        return FALSE;
    if (virDomainSuspend(domain) != 0)
        return kvm_fail(error, "cannot pause the VM to capture its disks");

    gboolean ok = still(user, error);
    if (virDomainResume(domain) == 0)
        return job_save_journal(job, NULL, ok ? error : NULL) && ok;
    if (ok)
        kvm_error_set(error, "cannot resume the VM after capturing its disks");
    return FALSE;
}

/* ---- bitmaps ---- */

/* Removes the dirty bitmaps whose names begin with `family` (may be NULL), except `keep`.
 * Returns the bitmap `keep` (borrowed), or a zeroed struct if it does not exist. */
static QemuBitmap prune_bitmaps(KvmDomain *domain, QemuDrive drive, const char *family,
                                const char *keep)
{
    const QemuNode node = qemu_node(drive.inserted);
    QemuBitmap kept = {0};
    WIRE_EACH (qemu_bitmap, bitmap, node.bitmaps)
        if (g_strcmp0(bitmap.name, keep) == 0)
            kept = bitmap;
        else if (family && g_str_has_prefix(bitmap.name, family))
            kvm_monitor_remove_bitmap(domain, WIRE_OR(node, name, ""), bitmap.name);
    return kept;
}

static gboolean add_dirty_bitmap(KvmDomain *domain, const char *node, const char *name,
                                 GError **error)
{
    return kvm_monitor_run(
        domain, "block-dirty-bitmap-add",
        json_pack("{s:s,s:s,s:i}", "node", node, "name", name, "granularity", GRANULARITY),
        error);
}

static gboolean recreate_dirty_bitmaps(const GuestSettings *settings, const char *native,
                                       const char *family, const char *bitmap, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    if (virDomainIsActive(domain) == 0)
        return TRUE;

    g_autoptr(json_t) drives = kvm_monitor_call(domain, "query-block", NULL, -1, error);
    WIRE_EACH (qemu_drive, drive, drives) {
        const QemuNode inserted = qemu_node(drive.inserted);
        (void)prune_bitmaps(domain, drive, family, NULL);
        if (bitmap && !WIRE_OR(inserted, ro, TRUE) &&
            !add_dirty_bitmap(domain, WIRE_OR(inserted, name, ""), bitmap, error))
            return FALSE;
    }
    return drives != NULL;
}

static const char *find_first_existing_bitmap(KvmDomain *domain, WireStrings marks)
{
    g_autoptr(json_t) drives =
        marks.count ? kvm_monitor_call(domain, "query-block", NULL, -1, NULL) : NULL;
    STRINGS_EACH (name, marks)
        WIRE_EACH (qemu_drive, drive, drives)
            if (prune_bitmaps(domain, drive, NULL, name).json)
                return name;
    return NULL;
}

/* Matches disks by <source>: the persistent definition may give a disk another name. */
static GuestTrackedDisk *find_change_tracking_for_disk(const GuestTracking *tracking,
                                                       const GuestSpec *live, const char *name)
{
    const GuestDiskSpec *now = guest_spec_disk(live, name);
    for (guint i = 0; now && i < tracking->count; i++)
        if (!tracking->disks[i].open && g_strcmp0(tracking->disks[i].source, now->source) == 0)
            return &tracking->disks[i];
    return NULL;
}

/* Reduces frozen->disks to the requested disks, and gives them the requested names. A single
 * QEMU query covers all disks, so *clean refers to one point in time. */
static gboolean select_disks_for_dirty_tracking(KvmFleecing *frozen,
                                                const GuestTracking *tracking, gboolean *clean,
                                                GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(frozen->domain, 0, error);
    if (!xml)
        return FALSE;
    g_autoptr(json_t) drives = kvm_monitor_call(frozen->domain, "query-block", NULL, -1, error);
    if (!drives)
        return FALSE;

    g_autoptr(GuestSpec) live = kvm_spec_read(xml);
    *clean = TRUE;
    for (guint i = frozen->disks->len; i-- > 0;) {
        KvmFleecingDisk *disk = frozen->disks->pdata[i];
        GuestTrackedDisk *tracked = find_change_tracking_for_disk(tracking, live, disk->target);
        if (!tracked) {
            g_ptr_array_remove_index(frozen->disks, i);
            continue;
        }

        const QemuDrive drive =
            kvm_monitor_find_drive(drives, kvm_disk_alias(xml, disk->target));
        disk->changes =
            disk->changes && tracked->known && (!tracked->size || tracked->size == disk->size);
        const QemuBitmap before = prune_bitmaps(frozen->domain, drive, tracking->family,
                                                disk->changes ? frozen->before : NULL);

        tracked->open = TRUE;
        tracked->size = disk->size;
        tracked->tracked = disk->changes;
        tracked->clean = disk->changes && WIRE_OR(before, count, 1) == 0;
        *clean = *clean && tracked->clean;
        text_replace_with_copy(&disk->target, tracked->name);
    }

    /* If any disk is dirty, treat all as dirty: the snapshot is taken later, and the VM may
     * write to any disk until then. */
    for (guint i = 0; !*clean && tracking->bitmap && i < tracking->count; i++)
        tracking->disks[i].clean = FALSE;
    return TRUE;
}

/* State for is_cancelled_or_scratch_low(), which stops the disk reads if scratch space runs
 * low. */
typedef struct {
    const KvmFleecing *frozen;
    GError *failure;
} CancelWatch;

static gboolean is_cancelled_or_scratch_low(gpointer user)
{
    CancelWatch *watch = user;
    if (!watch->failure && !kvm_fleecing_check_scratch_space(watch->frozen, NULL))
        wire_error_set(&watch->failure, WIRE_ERROR_STORAGE,
                       "%s is nearly full, and holds the blocks that the VM overwrites during "
                       "replication: free some space",
                       watch->frozen->backup->scratch);
    return watch->failure || !job_may_continue(watch->frozen->backup->job, &watch->failure);
}

static gboolean read_disks_at_point_in_time(KvmFleecing *frozen, const GuestTracking *tracking,
                                            GError **error)
{
    static const JobEvents events = {.cancelled = is_cancelled_or_scratch_low};
    CancelWatch watch = {frozen};
    g_autoptr(GError) failure = NULL;
    gboolean ok =
        kvm_fleecing_start_and_export(frozen, &failure) &&
        tracking->read(tracking, frozen->socket,
                       &(Job){&events, &watch, .parent = frozen->backup->job}, &failure);
    if (!ok)
        g_propagate_error(error, g_error_copy(watch.failure ? watch.failure : failure));
    g_clear_error(&watch.failure);

    GError **cleanup_error = ok ? error : NULL;
    if (!kvm_fleecing_tear_down(frozen, ok, cleanup_error) || frozen->held)
        return FALSE;
    if (!job_save_journal(tracking->job, NULL, cleanup_error))
        return FALSE;
    return ok;
}

static gboolean export_and_read_disks(KvmFleecing *frozen, const GuestTracking *tracking,
                                      const char *socket, GError **error)
{
    if (!kvm_nbd_start(frozen->domain, socket, error))
        return FALSE;

    PTR_EACH (const KvmFleecingDisk, disk, frozen->disks) {
        if (tracking->bitmap &&
            !add_dirty_bitmap(frozen->domain, disk->node, tracking->bitmap, error))
            return FALSE;
        if (disk->changes &&
            !kvm_monitor_run(frozen->domain, "block-dirty-bitmap-disable",
                             json_pack("{s:s,s:s}", "node", disk->node, "name", frozen->before),
                             error))
            return FALSE;
        if (!kvm_fleecing_export_disk_over_nbd(frozen, disk, disk->node, error))
            return FALSE;
    }

    return tracking->read(tracking, socket, tracking->job, error);
}

/* Only the replicated disks: the target has files of its own for these. */
static gboolean activate_exported_disks(gpointer user, GError **error)
{
    const KvmFleecing *frozen = user;
    PTR_EACH (const KvmFleecingDisk, disk, frozen->disks) {
        json_t *arguments = json_pack("{s:s,s:b}", "node-name", disk->node, "active", 1);
        if (!kvm_monitor_run(frozen->domain, "blockdev-set-active", arguments, error))
            return FALSE;
    }
    return TRUE;
}

/* Reads the disks of a migrating VM, which need no copy-before-write filter. The
 * journal lets recovery stop the NBD server if the VM resumes here after all. */
static gboolean read_disks_of_migrating_vm(KvmFleecing *frozen, const GuestTracking *tracking,
                                           GError **error)
{
    char place[] = "/run/gantry-backup-XXXXXX";
    if (!g_mkdtemp(place))
        return wire_fail_errno(error, WIRE_ERROR_FAILED, "cannot create %s", place);
    g_autofree char *socket = g_build_filename(place, "nbd", NULL);
    g_autoptr(json_t) note = json_pack("{s:{s:s}}", "frozen", "place", place);

    gboolean ok = job_save_journal(tracking->job, note, error) &&
                  export_and_read_disks(frozen, tracking, socket, error);

    kvm_nbd_stop(frozen->domain);
    (void)g_unlink(socket);
    (void)g_rmdir(place);
    return job_save_journal(tracking->job, NULL, ok ? error : NULL) && ok;
}

/* Replication does not freeze the guest's file systems, so there is nothing to thaw. */
static void thaw_noop(const GuestBackup *backup)
{
}

static gboolean read_disks_with_change_tracking(const GuestSettings *settings,
                                                const char *native, GuestTracking *tracking,
                                                GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    if (tracking->bitmap && virDomainIsActive(domain) == 0)
        return tracking->read(tracking, NULL, tracking->job, error);
    tracking->before = find_first_existing_bitmap(domain, tracking->base_bitmaps);
    g_autoptr(json_t) note = json_object();
    const GuestBackup backup = {.chunk_size = GRANULARITY,
                                .scratch = tracking->scratch,
                                .thaw_later = thaw_noop,
                                .job = tracking->job,
                                .note = note};
    g_auto(KvmFleecing) frozen = {.domain = domain,
                                  .backup = &backup,
                                  .bitmap = tracking->bitmap,
                                  .before = tracking->before,
                                  .seamless = TRUE};
    gboolean clean = FALSE;
    if (!kvm_fleecing_find_writable_disks(&frozen, error))
        return FALSE;

    const gboolean migrates = !tracking->bitmap || tracking->mirror;
    if (migrates && frozen.needs_copy)
        return wire_fail(
            error, WIRE_ERROR_UNAVAILABLE,
            "this QEMU cannot mirror disks with an I/O thread to their replica: run "
            "'gantry guest tune %s', and migrate it with --restart this once",
            virDomainGetName(domain));

    if (!select_disks_for_dirty_tracking(&frozen, tracking, &clean, error))
        return FALSE;
    if (clean)
        return tracking->read(tracking, NULL, tracking->job, error);
    if (!migrates)
        return read_disks_at_point_in_time(&frozen, tracking, error);

    tracking->activator = (DiskActivator){activate_exported_disks, &frozen};
    const gboolean ok = read_disks_of_migrating_vm(&frozen, tracking, error);
    tracking->activator = (DiskActivator){0};
    return ok;
}

const GuestReplicator guest_replicator_kvm = {.snapshot_prefix = KVM_SNAPSHOT_PREFIX,
                                              .describe = describe_domain,
                                              .rename = rename_definition,
                                              .run_while_paused = run_with_vm_paused,
                                              .track_changes = read_disks_with_change_tracking,
                                              .add_bitmaps = recreate_dirty_bitmaps};
