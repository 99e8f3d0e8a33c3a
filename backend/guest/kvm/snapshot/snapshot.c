/* Taking and deleting a VM's snapshots, and recovering from a crash: see snapshots.h. */
#include "backend/guest/kvm/snapshot/operation.h"

#include "backend/base/error_reason.h"
#include "backend/base/io.h"
#include "backend/base/proc.h"
#include "backend/guest/backup/snapshots.h"
#include "backend/guest/file.h"
#include "backend/guest/kvm/backup/fleecing.h"
#include "backend/guest/kvm/firmware.h"
#include "backend/guest/kvm/inside/clock.h"
#include "backend/guest/kvm/monitor.h"
#include "backend/guest/kvm/refs.h"
#include "backend/guest/kvm/snapshot/damage.h"
#include "backend/guest/kvm/snapshot/lvm.h"
#include "backend/guest/passthrough.h"
#include "backend/ha/keeper_client.h"
#include "backend/storage/device.h"
#include "backend/storage/drivers/files.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/qcow2.h"
#include "backend/storage/snapshot.h"
#include "backend/wire/message.h"

#include <string.h>
#include <unistd.h>

static const char *const state_files[] = {KVM_SNAPSHOT_FILES};

void snapshot_op_clear(SnapshotOp *work)
{
    g_clear_pointer(&work->record, xmlFreeDoc);
    g_clear_pointer(&work->disks, g_ptr_array_unref);
    g_free(work->tag);
}

gboolean snapshot_op_init(SnapshotOp *work, const KvmAction *action, const char *name,
                          GError **error)
{
    *work = (SnapshotOp){.act = action,
                         .name = name,
                         .tag = g_strconcat(KVM_SNAPSHOT_PREFIX, name, NULL),
                         .record = kvm_snapshots_load(action->domain, error)};
    work->entry = kvm_snapshot_find(work->record, name);
    return work->record != NULL;
}

gboolean snapshot_op_set_state(const SnapshotOp *work, const char *state, GError **error)
{
    kvm_edit_set_attr(work->entry, "state", state);
    return kvm_snapshots_write_metadata(work->act->domain, work->record, error);
}

gboolean snapshot_op_write_journal(const SnapshotOp *work, Journal journal, GError **error)
{
    g_autofree char *boot = proc_boot_id();
    journal.boot = boot;
    journal.name = work->act->name;
    journal.snapshot = work->name;
    g_autoptr(json_t) json = journal_from_json(&journal);
    return job_save_journal(work->act->job, json, error);
}

static gboolean copy_content(const char *from, const char *to, gboolean replaces,
                             GError **error)
{
    g_autofree char *content = NULL;
    gsize length = 0;
    if (!g_file_get_contents(from, &content, &length, error))
        return FALSE;

    if (replaces)
        return io_replace_own_path(to, content, length, 0600, error);
    return io_create_path(to, content, length, 0600, error);
}

/* Copies a VM's NVRAM or TPM state into a snapshot, or back. Does nothing if a path is NULL. */
static gboolean copy_state_file(const char *own, const char *saved, gboolean back,
                                GError **error)
{
    if (!own || !saved)
        return TRUE;

    const char *from = back ? saved : own, *to = back ? own : saved;
    g_autofree char *directory = g_path_get_dirname(to);
    if (!guest_directories_make(directory))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", directory);

    g_autoptr(GError) failure = NULL;
    if (!copy_content(from, to, back, &failure))
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "cannot copy the UEFI variables or the TPM's state: %s",
                         failure->message);
    return TRUE;
}

static const KvmSnapshotDisk *find_disk(const GPtrArray *disks, const VolumeLocator *address)
{
    PTR_EACH (const KvmSnapshotDisk, disk, disks)
        if (g_strcmp0(volume_locator_path_or_rbd_image(&disk->volume.address),
                      volume_locator_path_or_rbd_image(address)) == 0)
            return disk;
    return NULL;
}

/* Reads the live definition; *live stays NULL if the VM is off. */
static gboolean read_live_xml(const KvmAction *action, KvmXml **live, GError **error)
{
    return virDomainIsActive(action->domain) != 1 ||
           (*live = kvm_domain_settings_xml(action->domain, 0, error)) != NULL;
}

gboolean snapshot_op_open_disks(SnapshotOp *work, GError **error)
{
    g_autoptr(KvmXml) then = kvm_snapshot_dup_domain_xml(work->entry), live = NULL;
    if (read_live_xml(work->act, &live, error))
        work->disks = kvm_snapshot_list_disks(work->act, then, live, error);
    return work->disks != NULL;
}

/* ---- snapshots of the volumes ---- */

/* Returns whether QEMU must take and delete this disk's snapshots. */
static gboolean needs_qemu(const KvmSnapshotDisk *disk)
{
    return disk->alias && disk->volume.address.format == STORAGE_QCOW2;
}

/* Returns the QMP arguments for the disk's snapshot. Block node names change at each start. */
static json_t *qemu_snapshot_arguments(const SnapshotOp *work, const KvmSnapshotDisk *disk,
                                       GError **error)
{
    g_autoptr(json_t) drives =
        kvm_monitor_call(work->act->domain, "query-block", NULL, -1, error);
    const char *node = qemu_node(kvm_monitor_find_drive(drives, disk->alias).inserted).name;
    if (drives && !node)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "QEMU does not know the disk %s",
                       disk->target);
    return node
               ? json_pack("{s:s,s:o}", "device", node, "name", wire_json_string_new(work->tag))
               : NULL;
}

typedef struct {
    const SnapshotOp *work;
    KvmSnapshotDisk *disk;
    gboolean in_use; /* TRUE: handle the disks that QEMU has open; FALSE: the others */
} SnapshotRequest;

/* Frees its argument, and returns a GError or NULL. */
static gpointer snapshot_via_storage(gpointer user)
{
    g_autofree SnapshotRequest *request = user;
    KvmSnapshotDisk *disk = request->disk;
    const char *tag = request->work->tag;
    const VolumeHandle *volume = &disk->volume;
    const StorageDriver *driver = volume->driver;
    GError *error = NULL;

    if (disk->alias && driver->snapshot_prepare) {
        if (request->in_use)
            (void)driver->snapshot_finish(volume, tag, disk->prepared, &error);
        else
            (void)driver->snapshot_prepare(volume, tag, &disk->prepared, &error);
    } else if ((disk->alias != NULL) == request->in_use) {
        (void)driver->snapshot(volume, tag, request->work->act->job, &error);
    }
    return error;
}

static gboolean snapshot_via_qemu(const SnapshotOp *work, GError **error)
{
    g_autoptr(json_t) actions = json_array();
    PTR_EACH (const KvmSnapshotDisk, disk, work->disks) {
        if (!needs_qemu(disk))
            continue;
        json_t *data = qemu_snapshot_arguments(work, disk, error);
        if (!data)
            return FALSE;
        json_array_append_new(
            actions,
            json_pack("{s:s,s:o}", "type", "blockdev-snapshot-internal-sync", "data", data));
    }

    return !json_array_size(actions) ||
           kvm_monitor_run(work->act->domain, "transaction",
                           json_pack("{s:O}", "actions", actions), error);
}

/* Snapshots the disks that QEMU has open (in_use), or the others; in parallel, since the VM may
 * be paused. Call it for the others first: that call also does the preparation for the open
 * disks that is not time-critical. */
static gboolean snapshot_disks(const SnapshotOp *work, gboolean in_use, GError **error)
{
    g_autoptr(GPtrArray) threads = g_ptr_array_new();
    PTR_EACH (KvmSnapshotDisk, disk, work->disks) {
        const SnapshotRequest request = {work, disk, in_use};
        if (!needs_qemu(disk))
            g_ptr_array_add(threads, g_thread_new("snapshot", snapshot_via_storage,
                                                  g_memdup2(&request, sizeof request)));
    }

    gboolean ok = !in_use || snapshot_via_qemu(work, error);
    PTR_EACH (GThread, thread, threads) {
        GError *failure = g_thread_join(thread);
        if (failure)
            ok = wire_pass(ok ? error : NULL, &failure);
    }
    return ok;
}

static gboolean delete_via_qemu(const SnapshotOp *work, const KvmSnapshotDisk *disk,
                                GError **error)
{
    const VolumeHandle *volume = &disk->volume;
    g_autoptr(GPtrArray) names = volume->driver->snapshots(volume, error);
    if (!names || !g_ptr_array_find_with_equal_func(names, work->tag, g_str_equal, NULL))
        return names != NULL;

    kvm_lvm_prepare_deletion(work->act, disk);
    json_t *arguments = qemu_snapshot_arguments(work, disk, error);
    return arguments &&
           kvm_monitor_run(work->act->domain, "blockdev-snapshot-delete-internal-sync",
                           arguments, error);
}

/* A missing snapshot is not an error. */
static gboolean delete_disk_snapshot(const SnapshotOp *work, const KvmSnapshotDisk *disk,
                                     GError **error)
{
    const VolumeHandle *volume = &disk->volume;
    if (!needs_qemu(disk))
        return volume->driver->snapshot_delete(volume, work->tag, error);

    if (!delete_via_qemu(work, disk, error))
        return FALSE;

    kvm_lvm_finish_deletion(work->act, disk);
    return TRUE;
}

/* Returns the path prefix for memory, NVRAM and TPM files: next to a file-based disk, or else
 * in a file storage, which is shared if the disk is. The caller frees it. */
static char *choose_state_file_prefix(const SnapshotOp *work, GError **error)
{
    const KvmAction *action = work->act;
    const VolumeHandle *volume = NULL;
    StorageConfig storage;
    PTR_EACH (const KvmSnapshotDisk, disk, work->disks) {
        volume = &disk->volume;
        /* On btrfs, volume_path() is outside the subvolume, and so survives a rollback. */
        if (volume->address.kind == STORAGE_AT_FILE)
            return volume->adhoc ? g_strdup(volume->address.path)
                                 : volume->driver->volume_path(&volume->storage, volume->volume,
                                                               volume->address.format);
    }

    gboolean shared = volume && storage_config_is_shared(volume->driver, &volume->storage);
    const StorageDriver *driver =
        storage_files_pick_image_storage(action->settings->storages, shared, &storage);
    if (!driver || !volume)
        return wire_fail_null(error, WIRE_ERROR_STATE,
                              "cannot snapshot vm %s: its memory and UEFI variables are files, "
                              "and this node has no dir, btrfs or nfs storage for images",
                              action->name);
    if (shared && !storage_config_is_shared(driver, &storage))
        job_warn(action->job,
                 "the snapshot's memory and UEFI variables are in storage %s, which only this "
                 "node has: no shared storage holds files",
                 storage.name);

    g_autofree char *name =
        g_strdup_printf("images/%s.%s", volume->volume, volume->storage.name);
    g_autofree char *path = storage_files_volume_path(&storage, name, STORAGE_RAW);
    if (!storage_files_make_parent(path, &(VolumeSpec){.format = STORAGE_RAW}, error))
        return NULL;
    return g_steal_pointer(&path);
}

/* ---- taking a snapshot ---- */

static gboolean check_new_snapshot_name(const SnapshotOp *work, GError **error)
{
    const char *name = work->name;
    const char *reason = NULL;
    if (!g_ascii_isalpha(*name) ||
        name[strspn(name, G_CSET_a_2_z G_CSET_A_2_Z "0123456789-_.")])
        reason = "a name must begin with a letter and contain only letters, digits, '-', '_' "
                 "and '.'";
    else if (strlen(name) > 40)
        reason = "a name can have at most 40 characters";
    else if (work->entry)
        reason = "a snapshot of that name already exists";
    else if (xmlChildElementCount(kvm_xml_root(work->record)) >= GUEST_SNAPSHOTS_MAX)
        reason = "it has too many snapshots; delete some first";

    if (reason)
        return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                               "cannot snapshot vm %s as '%s': %s", work->act->name, name,
                               reason);
    return TRUE;
}

static gboolean check_disks_can_snapshot(const SnapshotOp *work, GError **error)
{
    PTR_EACH (const KvmSnapshotDisk, disk, work->disks) {
        if (!storage_check_can_snapshot(&disk->volume, disk->alias != NULL, error))
            return wire_fail_prefix(error, "cannot snapshot vm %s because of its disk %s: ",
                                    work->act->name, disk->target);
        if (storage_snapshot_check_exists(&disk->volume, work->tag, NULL))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                                   "cannot snapshot vm %s as '%s': the volume of its disk %s "
                                   "already has a snapshot of that name",
                                   work->act->name, work->name, disk->target);
    }
    return work->disks->len ||
           wire_fail(error, WIRE_ERROR_STATE, "cannot snapshot vm %s: it has no writable disk",
                     work->act->name);
}

/* Checks whether the running VM has disks that its saved definition lacks. A snapshot omits
 * those, because a rollback restores the saved definition. */
static gboolean check_no_live_only_disks(const SnapshotOp *work, const KvmXml *live,
                                         gboolean memory, GError **error)
{
    const KvmAction *action = work->act;
    g_autoptr(GuestSpec) spec = live ? kvm_spec_read(live) : NULL;
    for (const GuestDiskSpec *disk = spec ? spec->disks : NULL; disk; disk = disk->next) {
        g_auto(VolumeLocator) address = kvm_resolve_disk_source(action->connection, disk);
        if (!disk->own || disk->seed || find_disk(work->disks, &address))
            continue;

        if (memory)
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "cannot snapshot the memory of vm %s: its disk %s is not in its saved "
                "definition. Restart the VM, or take the snapshot without memory",
                action->name, disk->name);
        job_warn(action->job,
                 "the disk %s is not in the snapshot: the VM loses it at its next start",
                 disk->name);
    }
    return TRUE;
}

/* Adds the snapshot to the VM's XML list of snapshots, in the state "making". */
static gboolean add_snapshot_entry(SnapshotOp *work, KvmXml *saved, const char *description,
                                   gboolean memory, GError **error)
{
    xmlNode *root = kvm_xml_root(work->record);
    g_autofree char *nvram = kvm_xml_nvram_path(saved, work->act->name), *prefix = NULL;
    g_autofree char *tpm = kvm_xml_tpm_path(saved);
    const gboolean has[G_N_ELEMENTS(state_files)] = {memory, path_exists(nvram),
                                                     path_exists(tpm)};
    kvm_firmware_warn_tpm_omitted(saved, "snapshot", work->act->job);
    if ((has[0] || has[1] || has[2]) && !(prefix = choose_state_file_prefix(work, error)))
        return FALSE;

    work->entry = kvm_edit_add_element(root, "snapshot", "name", work->name, "created",
                                       KVM_DECIMAL(wire_now_unix_seconds()), "parent",
                                       kvm_xml_attribute(root, "current"), NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(state_files); i++) {
        g_autofree char *path =
            has[i] ? g_strdup_printf("%s.%s.%s", prefix, work->name, state_files[i]) : NULL;
        kvm_edit_set_attr(work->entry, state_files[i], path);
    }
    if (description && *description)
        kvm_edit_set_text(work->entry, "description", "%s", description);

    xmlNode *domain = xmlDocCopyNode(kvm_xml_root(saved), work->record, 1);
    kvm_snapshots_strip_metadata(domain);
    (void)xmlAddChild(work->entry, domain);
    kvm_damage_mark_record(work->act->domain, root);
    return snapshot_op_set_state(work, "making", error);
}

gboolean snapshot_op_copy_nvram_and_tpm(const SnapshotOp *work, gboolean back, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_snapshot_dup_domain_xml(work->entry);
    g_autofree char *nvram = kvm_xml_nvram_path(xml, work->act->name),
                    *tpm = kvm_xml_tpm_path(xml);
    /* If the NVRAM file is missing, use the first candidate path, where libvirt would create
     * it. */
    g_auto(GStrv) usual = kvm_xml_possible_nvram_paths(xml, work->act->name);
    return copy_state_file(nvram ? nvram : usual[0], snapshot_file_path(work, "nvram"), back,
                           error) &&
           copy_state_file(tpm, snapshot_file_path(work, "tpm"), back, error);
}

/* The guest must be paused or off while this runs. */
static gboolean snapshot_open_disks_and_firmware(gpointer user, GError **error)
{
    const SnapshotOp *work = user;
    return snapshot_disks(work, TRUE, error) &&
           snapshot_op_copy_nvram_and_tpm(work, FALSE, error);
}

/* Storage drivers snapshot one volume at a time, and do not see QEMU's caches. */
static gboolean needs_guest_pause(const SnapshotOp *work)
{
    PTR_EACH (const KvmSnapshotDisk, disk, work->disks)
        if (disk->alias && !needs_qemu(disk))
            return TRUE;
    return FALSE;
}

/* QEMU flushes its caches when it pauses. The snapshot of a single volume is atomic, so in that
 * case the VM resumes without waiting for the storage. */
static gboolean snapshot_while_paused(SnapshotOp *work, GError **error)
{
    const KvmAction *action = work->act;
    guint open_disks = 0;
    PTR_EACH (const KvmSnapshotDisk, disk, work->disks)
        open_disks += disk->alias != NULL;
    gboolean waits = open_disks > 1;

    gint64 began = g_get_monotonic_time();
    if (virDomainSuspend(action->domain) < 0)
        return kvm_fail(error, "vm %s can't be paused for its snapshot", action->name);

    gboolean taken;
    if (waits)
        taken = snapshot_open_disks_and_firmware(work, error);
    else
        taken = snapshot_op_copy_nvram_and_tpm(work, FALSE, error);

    if (virDomainResume(action->domain) < 0)
        job_fall_short(action->job, "vm %s is still paused: run 'gantry guest resume %s'",
                       action->name, action->name);
    else
        job_log(action->job, "it was paused for %" G_GINT64_FORMAT " ms",
                (g_get_monotonic_time() - began) / 1000);

    if (!taken || waits)
        return taken;
    return snapshot_disks(work, TRUE, error);
}

static gboolean take_quiesced_snapshot(SnapshotOp *work, gboolean pauses, GError **error)
{
    KvmDomain *domain = work->act->domain;
    KvmFreeze answer = kvm_agent_freeze(domain, KVM_FREEZE_SECONDS, work->act->job);
    gboolean quiesced = answer == KVM_FREEZE_DONE;

    gboolean taken;
    if (pauses)
        taken = snapshot_while_paused(work, error);
    else
        taken = snapshot_open_disks_and_firmware(work, error);

    if (answer != KVM_FREEZE_NONE && !kvm_agent_thaw(domain, work->act->job))
        job_fall_short(work->act->job, "the guest may be frozen: run 'gantry backup thaw %s'",
                       virDomainGetName(domain));
    if (taken)
        job_log(work->act->job,
                quiesced
                    ? "the guest's file systems were quiesced"
                    : "the guest's agent did not answer: its files are only crash-consistent");
    return taken;
}

/* ---- deleting a snapshot, even an incomplete one ---- */

/* Removes the snapshot's XML element, and reparents its child snapshots to its parent. */
static void remove_snapshot_xml_element(SnapshotOp *work)
{
    xmlNode *root = kvm_xml_root(work->record);
    const char *parent = kvm_xml_attribute(work->entry, "parent");
    XML_EACH (other, root, "snapshot")
        if (kvm_xml_has_attribute(other, "parent", work->name))
            kvm_edit_set_attr(other, "parent", parent);
    if (kvm_xml_has_attribute(root, "current", work->name))
        kvm_edit_set_attr(root, "current", parent);

    g_clear_pointer(&work->entry, kvm_edit_remove_xml_node);
}

gboolean snapshot_op_delete(SnapshotOp *work, GError **error)
{
    const KvmAction *action = work->act;
    PTR_EACH (const KvmSnapshotDisk, disk, work->disks) {
        job_report_progress(action->job, 100.0 * EACH_INDEX(disk) / work->disks->len,
                            disk->target);
        if (!delete_disk_snapshot(work, disk, error))
            return FALSE;
    }

    for (size_t i = 0; i < G_N_ELEMENTS(state_files); i++)
        if (snapshot_file_path(work, state_files[i]))
            (void)unlink(snapshot_file_path(work, state_files[i]));

    remove_snapshot_xml_element(work);
    return kvm_snapshots_write_metadata(action->domain, work->record, error);
}

static gboolean snapshot_disks_and_state(SnapshotOp *work, const Journal *journal,
                                         gboolean memory, GError **error)
{
    if (!snapshot_disks(work, FALSE, error))
        return FALSE;

    if (memory)
        return kvm_memory_save_to_file(work->act, snapshot_file_path(work, "memory"),
                                       snapshot_open_disks_and_firmware, work, error);
    if (journal->runs)
        return take_quiesced_snapshot(work, journal->pauses, error);
    return snapshot_open_disks_and_firmware(work, error);
}

static gboolean take_snapshot(SnapshotOp *work, const Journal *journal, gboolean memory,
                              GError **error)
{
    if (!snapshot_disks_and_state(work, journal, memory, error))
        return FALSE;

    int state = VIR_DOMAIN_NOSTATE;
    (void)virDomainGetState(work->act->domain, &state, NULL, 0);
    if (state == VIR_DOMAIN_RUNNING && (memory || journal->pauses))
        kvm_clock_set(work->act);

    return kvm_lvm_confirm(work->disks, error);
}

gboolean kvm_action_snapshot(const KvmAction *action, GError **error)
{
    const GuestSnapshotParams params = guest_snapshot_params(action->params);
    g_auto(SnapshotOp) work = {0};
    if (!kvm_check_no_pending_rollback(action->domain, "snapshot", error))
        return FALSE;

    if (!job_is_dry_run(action->job))
        kvm_damage_store_marks(action);
    if (!snapshot_op_init(&work, action, WIRE_OR(params, name, ""), error))
        return FALSE;
    if (!check_new_snapshot_name(&work, error))
        return FALSE;

    g_autoptr(KvmXml) live = NULL;
    GuestState state;
    if (!read_live_xml(action, &live, error))
        return FALSE;
    if (!kvm_state_read(action->domain, &state, error))
        return FALSE;

    gboolean memory = live && params.memory;
    if (memory && state != GUEST_STATE_RUNNING)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cannot snapshot the memory of vm %s while it is paused: resume it, "
                         "or take the snapshot without memory",
                         action->name);

    g_autoptr(KvmXml) saved =
        kvm_domain_settings_xml(action->domain, VIR_DOMAIN_XML_INACTIVE, error);
    if (!saved)
        return FALSE;
    work.disks = kvm_snapshot_list_disks(action, saved, live, error);
    if (!work.disks)
        return FALSE;
    if (!check_disks_can_snapshot(&work, error))
        return FALSE;
    if (!check_no_live_only_disks(&work, live, memory, error))
        return FALSE;

    g_autoptr(GuestSpec) spec = kvm_spec_read(live ? live : saved);
    if (memory && !guest_passthrough_check_ram_save(spec, error))
        return FALSE;
    guest_passthrough_warn_per_device(spec, TRUE, "a rollback does not restore its contents",
                                      action->job);

    if (!kvm_lvm_reserve(work.disks, NULL, action->job, error))
        return wire_fail_prefix(error, "cannot snapshot vm %s: ", action->name);

    const Journal journal = {.runs = live != NULL,
                             .pauses = !memory && state != GUEST_STATE_PAUSED &&
                                       needs_guest_pause(&work)};
    if (!snapshot_op_write_journal(&work, journal, error))
        return FALSE;
    if (!add_snapshot_entry(&work, saved, params.description, memory, error))
        return FALSE;

    if (!take_snapshot(&work, &journal, memory, error)) {
        if (snapshot_op_delete(&work, NULL))
            (void)job_save_journal(action->job, NULL, NULL);
        return FALSE;
    }

    kvm_edit_set_attr(kvm_xml_root(work.record), "current", work.name);
    if (!snapshot_op_set_state(&work, "made", error))
        return FALSE;
    return job_save_journal(action->job, NULL, error);
}

static gboolean snapshot_op_open_existing(SnapshotOp *work, const KvmAction *action,
                                          const char *name, GError **error)
{
    return snapshot_op_init(work, action, name, error) &&
           (work->entry ||
            wire_fail_reason(error, WIRE_REASON_NO_SUCH_SNAPSHOT, WIRE_ERROR_NOT_FOUND,
                             "snapshot",
                             "vm %s has no snapshot '%s'; 'gantry guest snapshots' lists them",
                             action->name, name));
}

gboolean kvm_action_snapshot_edit(const KvmAction *action, GError **error)
{
    const GuestSnapshotSetParams params = guest_snapshot_set_params(action->params);
    g_auto(SnapshotOp) work = {0};
    if (!snapshot_op_open_existing(&work, action, WIRE_OR(params, snapshot, ""), error))
        return FALSE;
    if (!job_may_act(action->job, error))
        return FALSE;

    kvm_edit_set_text(work.entry, "description", "%s", WIRE_OR(params, description, ""));
    return kvm_snapshots_write_metadata(action->domain, work.record, error);
}

static gboolean delete_snapshot(const KvmAction *action, const char *name, GError **error)
{
    g_auto(SnapshotOp) work = {0};
    if (!snapshot_op_open_existing(&work, action, name, error))
        return FALSE;
    if (!snapshot_op_open_disks(&work, error))
        return FALSE;

    if (!snapshot_op_write_journal(&work, (Journal){0}, error))
        return FALSE;
    if (!snapshot_op_set_state(&work, "deleting", error))
        return FALSE;

    if (!snapshot_op_delete(&work, error))
        return FALSE;
    return job_save_journal(action->job, NULL, error);
}

gboolean kvm_action_snapshot_delete(const KvmAction *action, GError **error)
{
    const GuestSnapshotDeleteParams params = guest_snapshot_delete_params(action->params);
    return delete_snapshot(action, WIRE_OR(params, snapshot, ""), error);
}

/* ---- after a crash ---- */

/* If QEMU died within a transaction, images may have wrong refcounts, which further writes
 * would make worse. */
static gboolean repair_qcow2_images(const SnapshotOp *work, GError **error)
{
    PTR_EACH (const KvmSnapshotDisk, disk, work->disks) {
        const VolumeLocator *address = &disk->volume.address;
        if (disk->alias || address->format != STORAGE_QCOW2 || !address->path)
            continue;

        if (!storage_device_acquire(address->path, error))
            return FALSE;
        if (!qcow2_repair(address->path, work->act->job, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean clean_up_partial_snapshot(const KvmAction *action, const Journal *journal,
                                          char **outcome, GError **error)
{
    g_auto(SnapshotOp) work = {0};
    if (!snapshot_op_init(&work, action, journal->snapshot, error))
        return FALSE;
    if (kvm_xml_has_attribute(work.entry, "state", "made")) {
        *outcome = g_strdup_printf("vm %s has the snapshot '%s'", action->name, work.name);
        return TRUE;
    }

    kvm_memory_save_recover(action->domain, action->job);
    if (journal->pauses)
        (void)virDomainResume(action->domain); /* fails harmlessly if the VM is running */
    if (!kvm_agent_ensure_thawed(action->domain))
        job_warn(action->job, "the guest may be frozen: run 'gantry backup thaw %s'",
                 action->name);

    if (work.entry) {
        if (!snapshot_op_open_disks(&work, error))
            return FALSE;
        if (!repair_qcow2_images(&work, error))
            return FALSE;
        if (!snapshot_op_delete(&work, error))
            return FALSE;
    }

    *outcome = g_strdup_printf(
        "vm %s: the snapshot '%s' was not created, and its remains were removed", action->name,
        work.name);
    return TRUE;
}

/* Returns whether the operation is still unfinished. A failed recovery is retried when the
 * agent starts, maybe weeks later. By then another task may have finished the work, and the
 * guest may have written data that must not be lost. */
static gboolean is_snapshot_op_unfinished(const KvmAction *action, const char *name)
{
    g_auto(SnapshotOp) work = {0};
    return !snapshot_op_init(&work, action, name, NULL) ||
           kvm_xml_has_attribute(work.entry, "state",
                                 action->kind == GUEST_ACTION_ROLLBACK ? "rolling-back"
                                                                       : "deleting");
}

/* A node that was down still has the definition of a VM that may run elsewhere by now, and
 * nothing locks an image on shared LVM. Whichever node starts the VM repairs its images. */
static gboolean detect_possible_failover(const KvmAction *action, const Journal *journal,
                                         gboolean *is_possible, GError **error)
{
    g_autofree char *boot = proc_boot_id();
    if (g_strcmp0(boot, journal->boot) == 0 &&
        keeper_check_guest_may_start(action->native, NULL))
        return TRUE;

    g_auto(SnapshotOp) work = {0};
    if (!snapshot_op_init(&work, action, journal->snapshot, error))
        return FALSE;
    if (!work.entry || kvm_xml_has_attribute(work.entry, "state", "made"))
        return TRUE;

    if (!snapshot_op_open_disks(&work, error))
        return FALSE;

    *is_possible = kvm_lvm_may_be_open_elsewhere(work.disks);
    return TRUE;
}

gboolean kvm_snapshot_recover(const KvmAction *action, char **outcome, GError **error)
{
    Journal journal = journal_from(action->params);
    const char *name = journal.snapshot = WIRE_OR(journal, snapshot, "");
    gboolean may_have_failed_over = FALSE;
    if (action->domain &&
        !detect_possible_failover(action, &journal, &may_have_failed_over, error))
        return FALSE;

    gboolean ok = TRUE;
    if (!action->domain) {
        *outcome = g_strdup_printf("vm %s no longer exists", action->name);
    } else if (may_have_failed_over) {
        *outcome = g_strdup_printf(
            "the disks of vm %s were left alone, as another node may have taken them over: %s",
            action->name,
            action->kind == GUEST_ACTION_ROLLBACK ? "roll it back again"
                                                  : "delete the incomplete snapshot");
    } else if (action->kind == GUEST_ACTION_SNAPSHOT) {
        ok = clean_up_partial_snapshot(action, &journal, outcome, error);
    } else if (!is_snapshot_op_unfinished(action, name)) {
        *outcome =
            g_strdup_printf("vm %s and its snapshot '%s' need no recovery", action->name, name);
    } else if (action->kind == GUEST_ACTION_ROLLBACK) {
        /* discard_newer is safe: a rollback is journaled only after the user confirms what it
         * discards. */
        const GuestRollbackParams again = {.snapshot = name,
                                           .start = journal.runs,
                                           .discard_newer = true,
                                           .old_settings = journal.old_settings};
        ok = kvm_roll_back(action, &again, error);
        *outcome = g_strdup_printf("vm %s was rolled back to '%s'", action->name, name);
    } else {
        g_autoptr(GError) failure = NULL;
        if (!delete_snapshot(action, name, &failure) &&
            !g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND))
            ok = wire_pass(error, &failure);
        *outcome = g_strdup_printf("the snapshot '%s' of vm %s is deleted", name, action->name);
    }

    return ok && job_save_journal(action->job, NULL, error);
}
