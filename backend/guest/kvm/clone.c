/* Cloning a domain: finds the sources of its disks, and copies its definition with a new name,
 * identity and addresses. */
#include "backend/guest/backup/guard.h"
#include "backend/guest/kvm/backup/fleecing.h"
#include "backend/guest/kvm/firmware.h"
#include "backend/guest/kvm/kvm.h"
#include "backend/guest/kvm/refs.h"

#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/guest/kvm/snapshot/snapshots.h"
#include "backend/guest/kvm/spec/spec.h"
#include "backend/guest/passthrough.h"
#include "backend/wire/message.h"

enum { SCRATCH_CLUSTER = 1 << 20 };

gboolean kvm_list_volumes(const GuestSettings *settings, const char *native,
                          GuestVolumeFound found, gpointer user, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, native, error);
    if (!domain)
        return FALSE;
    g_autoptr(KvmXml) xml = kvm_domain_settings_xml(domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml)
        return FALSE;

    if (virDomainIsActive(domain) == 1 || virDomainHasManagedSaveImage(domain, 0) == 1)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            "vm %s can't be copied while it runs or its memory is saved: shut it down",
            virDomainGetName(domain));

    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    for (const GuestDiskSpec *disk = spec->disks; disk; disk = disk->next) {
        if (!disk->own)
            continue;
        g_auto(VolumeLocator) address =
            kvm_resolve_disk_source(virDomainGetConnect(domain), disk);
        if (!address.path && !address.network)
            return wire_fail(error, WIRE_ERROR_STATE,
                             "cannot copy vm %s: its disk %s was not found on this node",
                             virDomainGetName(domain), disk->name);
        found(&(GuestVolume){disk->seed ? GUEST_VOLUME_SEED : GUEST_VOLUME_DISK, &address},
              user);
    }
    return TRUE;
}

/* ---- cloning from a snapshot or a running VM ---- */

/* Opens the volumes of a definition's disks. The returned GuestCloneSource items own them. */
static GArray *open_source_volumes(const KvmAction *action, const KvmXml *xml, const char *tag,
                                   GError **error)
{
    g_autoptr(GPtrArray) disks = kvm_snapshot_list_disks(action, xml, NULL, error);
    GArray *origins = disks ? guest_clone_sources_new() : NULL;
    PTR_EACH (KvmSnapshotDisk, disk, disks) {
        GuestCloneSource *origin = guest_clone_sources_add(origins, disk->target);
        origin->volume = disk->volume;
        origin->snapshot = g_strdup(tag);
        disk->volume = (VolumeHandle){0};
    }
    return origins;
}

static xmlNode *find_complete_snapshot(KvmXml *record, KvmDomain *domain, const char *snapshot,
                                       GError **error)
{
    xmlNode *entry = kvm_snapshot_find(record, snapshot);
    const char *state = kvm_xml_attribute(entry, "state");
    if (text_is_any(state, "made", "rolling-back"))
        return entry;
    return wire_fail_reason_null(
        error, WIRE_REASON_NO_SUCH_SNAPSHOT, WIRE_ERROR_NOT_FOUND, "snapshot",
        "vm %s has no %ssnapshot '%s'; 'gantry guest snapshots' lists them",
        virDomainGetName(domain), entry ? "complete " : "", snapshot);
}

gboolean kvm_read_snapshot_disks(const GuestSettings *settings, const char *native,
                                 const char *snapshot, GuestOriginsRead read, gpointer user,
                                 GError **error)
{
    g_auto(KvmAction) action = {.settings = settings, .native = native};
    if (!kvm_action_open_domain(&action, error))
        return FALSE;

    g_autoptr(KvmXml) record = kvm_snapshots_load(action.domain, error);
    if (!record)
        return FALSE;
    xmlNode *entry = find_complete_snapshot(record, action.domain, snapshot, error);
    if (!entry)
        return FALSE;

    g_autofree char *tag = g_strconcat(KVM_SNAPSHOT_PREFIX, snapshot, NULL);
    g_autoptr(KvmXml) then = kvm_snapshot_dup_domain_xml(entry);
    g_autoptr(GuestSpec) spec = kvm_spec_read(then);
    g_autoptr(GArray) origins = open_source_volumes(&action, then, tag, error);
    return origins && read(spec, origins, user, error);
}

static void warn_guest_frozen(const GuestBackup *backup)
{
    job_fall_short(backup->job, "the original may still be frozen: run 'gantry backup thaw %s'",
                   (const char *)backup->user);
}

static gboolean is_fleecing_storage_full(gpointer frozen)
{
    return !kvm_fleecing_check_scratch_space(frozen, NULL);
}

static void abort_disk_fleecing(gpointer frozen)
{
    (void)kvm_fleecing_tear_down(frozen, FALSE, NULL);
}

/* Points the clone's disk sources at the point-in-time NBD exports. A disk that is only
 * attached at the next start is not in use, and needs no export. */
static void set_clone_sources_to_nbd_exports(const KvmFleecing *frozen, const GuestSpec *saved,
                                             const GuestSpec *live, GArray *origins)
{
    ARRAY_EACH (GuestCloneSource, origin, origins) {
        const char *source = guest_spec_disk(saved, origin->disk)->source;
        const GuestDiskSpec *disk = live->disks;
        while (disk && g_strcmp0(disk->source, source) != 0)
            disk = disk->next;
        if (disk)
            origin->frozen =
                (VolumeLocator){.kind = STORAGE_AT_NETWORK,
                                .network = json_pack("{s:s,s:o}", "protocol", "nbd", "name",
                                                     json_sprintf("unix:%s:exportname=%s",
                                                                  frozen->socket, disk->name))};
    }
}

/* Reads a running VM the way a backup does, but leaves the backups' dirty bitmap intact. */
gboolean kvm_read_running_disks(const GuestSettings *settings, const char *native,
                                const char *scratch, const Job *job, GuestOriginsRead read,
                                gpointer user, GError **error)
{
    g_auto(KvmAction) action = {.settings = settings, .native = native, .job = job};
    if (!kvm_action_open_domain(&action, error))
        return FALSE;

    g_autoptr(KvmXml) xml = kvm_domain_xml(action.domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!xml)
        return FALSE;
    g_autoptr(GuestSpec) live = kvm_domain_spec(action.domain, FALSE, error);
    if (!live)
        return FALSE;
    g_autoptr(GArray) origins = open_source_volumes(&action, xml, NULL, error);
    if (!origins)
        return FALSE;

    g_autoptr(GuestSpec) spec = kvm_spec_read(xml);
    g_autoptr(json_t) note = json_object();
    const GuestBackup reader = {.chunk_size = SCRATCH_CLUSTER,
                                .scratch = scratch,
                                .freeze_seconds = KVM_FREEZE_SECONDS,
                                .thaw_later = warn_guest_frozen,
                                .user = action.name,
                                .job = action.job,
                                .note = note};
    g_auto(KvmFleecing)
        frozen = {.domain = action.domain, .backup = &reader, .bitmap = "gantry-clone"};

    gboolean ok = kvm_fleecing_find_writable_disks(&frozen, error) &&
                  kvm_fleecing_start_and_export(&frozen, error);
    if (ok) {
        set_clone_sources_to_nbd_exports(&frozen, spec, live, origins);
        GuestGuard *guard =
            guest_freeze_watchdog_start(is_fleecing_storage_full, abort_disk_fleecing, &frozen);
        ok = read(spec, origins, user, error);
        if (guest_freeze_watchdog_stop(guard))
            g_prefix_error(
                error,
                "%s filled up with blocks that the VM overwrote during the copy: ", scratch);
    }

    return kvm_fleecing_tear_down(&frozen, FALSE, ok ? error : NULL) && ok;
}

/* ---- the clone's definition ---- */

/* Uses no temporary file, since the recovery of a killed task removes only `to`. */
static gboolean copy_file_in_place(const char *from, const char *to, GError **error)
{
    g_autofree char *content = NULL;
    gsize length = 0;
    if (!g_file_get_contents(from, &content, &length, error))
        return FALSE;

    if (!io_write_path(to, content, (gssize)length, 0600, error))
        return FALSE;
    if (!io_sync_path(to))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot write %s", to);
    return TRUE;
}

/* Copies the NVRAM, whose boot entries belong to the disks, from the snapshot `entry` or else
 * from the original VM. The copy has a new path: another VM may have the usual one. */
static gboolean copy_nvram(KvmXml *xml, const char *before, const GuestSpec *clone,
                           const xmlNode *entry, GError **error)
{
    g_autofree char *path = kvm_xml_nvram_path(xml, before);
    g_autofree char *copy = kvm_firmware_renew_nvram_path(xml, clone->name);
    const char *from = entry ? kvm_xml_attribute(entry, "nvram") : path;
    g_autoptr(GError) failure = NULL;
    if (!copy || !from || (!entry && !g_file_test(from, G_FILE_TEST_EXISTS)))
        return TRUE;

    kvm_mark_file_to_delete_if_no_vm(clone->uuid, copy);
    if (copy_file_in_place(from, copy, &failure))
        return TRUE;

    kvm_keep_or_delete_marked_file(clone->uuid, FALSE);
    return wire_fail(error, WIRE_ERROR_STORAGE, "the firmware's variables can't be copied: %s",
                     failure->message);
}

/* Removes data that identifies the original VM and is not part of a spec. */
static void strip_vm_identity(xmlNode *domain)
{
    kvm_definition_keep_protected_xml(domain->doc, NULL);
    kvm_edit_remove_xml_node(kvm_firmware_find_tpm_state_source(domain->doc));
    kvm_edit_remove_children(kvm_edit_find_element(domain, "sysinfo/system"), "entry", "name",
                             "uuid");
    XML_EACH (nic, domain, "devices/interface")
        kvm_edit_remove_children(nic, "target", NULL, NULL);
}

gboolean kvm_clone(const GuestSettings *settings, const char *source, const char *snapshot,
                   const char *native, GuestSpec *spec, const Job *job, GError **error)
{
    g_autoptr(KvmDomain) domain = kvm_domain_open(settings, source, error);
    if (!domain)
        return FALSE;
    g_autoptr(KvmXml) now = kvm_domain_xml(domain, KVM_XML_EDITABLE, error);
    if (!now)
        return FALSE;

    g_autoptr(KvmXml) record = NULL;
    xmlNode *entry = NULL;
    if (snapshot) {
        record = kvm_snapshots_load(domain, error);
        if (!record)
            return FALSE;
        entry = find_complete_snapshot(record, domain, snapshot, error);
        if (!entry)
            return FALSE;
    } else if (!kvm_check_no_pending_rollback(domain, "clone", error)) {
        return FALSE;
    }

    g_autoptr(KvmXml) xml = entry ? kvm_snapshot_dup_domain_xml(entry) : g_steal_pointer(&now);
    if (entry)
        kvm_definition_keep_protected_xml(xml, now);
    g_autoptr(GuestSpec) old = kvm_spec_read(xml);
    spec->uuid = guest_spec_strdup(spec, native);
    if (!copy_nvram(xml, old->name, spec, entry, error))
        return FALSE;

    kvm_spec_write(xml, old, spec);
    strip_vm_identity(kvm_xml_root(xml));
    gboolean made =
        kvm_define_xml(virDomainGetConnect(domain), xml, VIR_DOMAIN_DEFINE_VALIDATE);
    kvm_keep_or_delete_marked_file(native, made);
    if (!made)
        return kvm_fail(error, "libvirt rejects the definition of vm %s", spec->name);

    guest_passthrough_warn_per_device(spec, FALSE, "the clone has it too", job);
    return TRUE;
}
