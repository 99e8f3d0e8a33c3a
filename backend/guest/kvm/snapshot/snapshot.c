/* Taking, rolling back and deleting a VM's snapshots: see snapshots.h. */
#include "backend/guest/kvm/snapshot/snapshots.h"

#include "backend/guest/file.h"
#include "backend/guest/kvm/backup/frozen.h"
#include "backend/guest/kvm/disk.h"
#include "backend/guest/kvm/needs.h"
#include "backend/guest/passthrough.h"
#include "backend/storage/credentials.h"
#include "backend/storage/handle.h"
#include "backend/storage/image/qcow2.h"
#include "backend/storage/snapshot.h"
#include "backend/storage/tool.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* runs: the VM ran, or is to run after a rollback. pauses: the task may have left it paused. */
#define JOURNAL(X) X(STRING, name) X(STRING, snapshot) X(BOOLEAN, runs) X(BOOLEAN, pauses)
WIRE_STRUCT(Journal, journal_from, JOURNAL)

static const char *const state_files[] = {KVM_SNAPSHOT_FILES};

/* An operation on one snapshot. */
typedef struct {
    const KvmAct *act;
    const char *name;
    char *tag; /* its name on the volumes */
    KvmXml *record;
    xmlNode *entry;   /* this snapshot in the record, or NULL */
    GPtrArray *disks; /* of KvmSnapshotDisk */
} SnapshotOp;

static void work_clear(SnapshotOp *work)
{
    g_clear_pointer(&work->record, kvm_xml_free);
    g_clear_pointer(&work->disks, g_ptr_array_unref);
    g_free(work->tag);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(SnapshotOp, work_clear)

static gboolean op_open(SnapshotOp *work, const KvmAct *act, const char *name, GError **error)
{
    *work = (SnapshotOp){.act = act,
                         .name = name,
                         .tag = g_strconcat(KVM_SNAPSHOT_PREFIX, name, NULL),
                         .record = kvm_snapshots_load(act->domain, error)};
    if (work->record)
        work->entry = kvm_snapshot_find(work->record, name);
    return work->record != NULL;
}

/* Sets the snapshot's state and stores the record. */
static gboolean set_state(const SnapshotOp *work, const char *state, GError **error)
{
    kvm_edit_attribute(work->entry, "state", state);
    return kvm_snapshots_store(work->act->domain, work->record, error);
}

static gboolean is_in_state(const xmlNode *entry, const char *state)
{
    return g_strcmp0(kvm_xml_attribute(entry, "state"), state) == 0;
}

static gboolean write_journal(const SnapshotOp *work, Journal journal, GError **error)
{
    journal.name = work->act->name;
    journal.snapshot = work->name;
    g_autoptr(json_t) json = journal_from_json(&journal);
    return job_note(work->act->job, json, error);
}

static const char *file_of(const SnapshotOp *work, const char *which)
{
    return kvm_xml_attribute(work->entry, which);
}

static gboolean copy_file(const char *from, const char *to, GError **error)
{
    g_autofree char *content = NULL;
    gsize length = 0;
    g_autoptr(GError) failure = NULL;
    g_autofree char *directory = g_path_get_dirname(to);
    if (!guest_directories_make(directory))
        return wire_fail(error, WIRE_ERROR_STORAGE, "cannot create %s: %s", directory,
                         g_strerror(errno));
    if (g_file_get_contents(from, &content, &length, &failure) &&
        g_file_set_contents_full(to, content, (gssize)length,
                                 G_FILE_SET_CONTENTS_CONSISTENT | G_FILE_SET_CONTENTS_DURABLE,
                                 0600, &failure))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_STORAGE,
                     "cannot copy the UEFI variables or the TPM's state: %s", failure->message);
}

static gboolean exists(const char *path)
{
    return path && g_file_test(path, G_FILE_TEST_EXISTS);
}

static const KvmSnapshotDisk *disk_at(const GPtrArray *disks, guint index)
{
    return disks->pdata[index];
}

/* Returns the element of disks with this address, or NULL. */
static const KvmSnapshotDisk *find_disk(const GPtrArray *disks, const StorageAddress *address)
{
    for (guint i = 0; i < disks->len; i++)
        if (g_strcmp0(storage_address_where(&disk_at(disks, i)->volume.address),
                      storage_address_where(address)) == 0)
            return disks->pdata[i];
    return NULL;
}

/* Reads the live definition; *live stays NULL if the VM is off. */
static gboolean read_live(const KvmAct *act, KvmXml **live, GError **error)
{
    return virDomainIsActive(act->domain) != 1 ||
           (*live = kvm_domain_xml(act->domain, 0, error)) != NULL;
}

/* Opens the disks that the snapshot includes. */
static gboolean open_disks(SnapshotOp *work, GError **error)
{
    g_autoptr(KvmXml) then = kvm_snapshot_definition(work->entry), live = NULL;
    if (read_live(work->act, &live, error))
        work->disks = kvm_snapshot_disks(work->act, then, live, error);
    return work->disks != NULL;
}

/* ---- taking a snapshot ---- */

static gboolean check_name(const SnapshotOp *work, GError **error)
{
    const char *name = work->name;
    size_t length = strlen(name);
    const char *why = NULL;
    if (!g_ascii_isalpha(*name) ||
        name[strspn(name, G_CSET_a_2_z G_CSET_A_2_Z "0123456789-_.")])
        why = "a name begins with a letter and has letters, digits, '-', '_' and '.'";
    else if (length > 40)
        why = "a name has 40 characters at the most";
    else if (work->entry)
        why = "a snapshot of that name already exists";
    else if (xmlChildElementCount(kvm_edit_root(work->record)) >= KVM_SNAPSHOTS_MAX)
        why = "it has too many snapshots; delete some first";
    if (why)
        wire_error_set_field(error, WIRE_ERROR_PARAMS, "name",
                             "cannot snapshot vm %s as '%s': %s", work->act->name, name, why);
    return !why;
}

static gboolean check_disks(const SnapshotOp *work, GError **error)
{
    for (guint i = 0; i < work->disks->len; i++) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        if (!storage_snapshot_check(&disk->volume, disk->alias != NULL, error))
            return wire_fail_prefix(error, "cannot snapshot vm %s because of its disk %s: ",
                                    work->act->name, disk->target);
        if (storage_snapshot_find(&disk->volume, work->tag, NULL))
            return wire_fail_field(error, WIRE_ERROR_PARAMS, "name",
                                   "cannot snapshot vm %s as '%s': the volume of its disk %s "
                                   "already has a snapshot of that name",
                                   work->act->name, work->name, disk->target);
    }
    return work->disks->len ||
           wire_fail(error, WIRE_ERROR_STATE, "cannot snapshot vm %s: it has no writable disk",
                     work->act->name);
}

/* A rollback restores the saved definition, so a snapshot covers that definition's disks.
 * Checks whether the running VM has others. */
static gboolean check_live(const SnapshotOp *work, const KvmXml *live, gboolean memory,
                           GError **error)
{
    const KvmAct *act = work->act;
    g_autoptr(GuestSpec) spec = live ? kvm_spec_read(live) : NULL;
    for (const GuestDiskSpec *disk = spec ? spec->disks : NULL; disk; disk = disk->next) {
        g_auto(StorageAddress) address = kvm_disk_address(act->connection, disk);
        if (!disk->own || disk->seed || find_disk(work->disks, &address))
            continue;
        if (memory)
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "cannot snapshot the memory of vm %s: its disk %s is not in its saved "
                "definition. Restart the VM, or take the snapshot without memory",
                act->name, disk->name);
        job_warn(act->job,
                 "the disk %s is not in the snapshot: the VM loses it at its next start",
                 disk->name);
    }
    return TRUE;
}

/* Adds the snapshot to the record, in the state "making". */
static gboolean add_entry(SnapshotOp *work, KvmXml *saved, const char *description,
                          gboolean memory, GError **error)
{
    xmlNode *root = kvm_edit_root(work->record);
    g_autofree char *nvram = kvm_xml_nvram(saved, work->act->name), *prefix = NULL;
    g_autofree char *tpm = kvm_xml_tpm(saved);
    const gboolean has[G_N_ELEMENTS(state_files)] = {memory, exists(nvram), exists(tpm)};
    if ((has[0] || has[1] || has[2]) &&
        !(prefix = kvm_snapshot_state_prefix(work->act, work->disks, error)))
        return FALSE;
    g_autofree char *created =
        g_strdup_printf("%" G_GINT64_FORMAT, g_get_real_time() / G_USEC_PER_SEC);
    work->entry = kvm_edit_add(root, "snapshot", "name", work->name, "created", created,
                               "parent", kvm_xml_attribute(root, "current"), NULL);
    for (size_t i = 0; i < G_N_ELEMENTS(state_files); i++) {
        g_autofree char *path =
            has[i] ? g_strdup_printf("%s.%s.%s", prefix, work->name, state_files[i]) : NULL;
        kvm_edit_attribute(work->entry, state_files[i], path);
    }
    if (description && *description)
        kvm_edit_text(work->entry, "description", "%s", description);
    xmlNode *domain = xmlDocCopyNode(kvm_edit_root(saved), work->record, 1);
    kvm_snapshots_strip(domain);
    (void)xmlAddChild(work->entry, domain);
    return set_state(work, "making", error);
}

/* Copies the UEFI variables and the TPM's state into the snapshot, or back from it. */
static gboolean copy_firmware(const SnapshotOp *work, gboolean back, GError **error)
{
    g_autoptr(KvmXml) xml = kvm_snapshot_definition(work->entry);
    g_autofree char *nvram = kvm_xml_nvram(xml, work->act->name), *tpm = kvm_xml_tpm(xml);
    const struct {
        const char *own, *saved;
    } files[] = {{nvram, file_of(work, "nvram")}, {tpm, file_of(work, "tpm")}};
    for (size_t i = 0; i < G_N_ELEMENTS(files); i++)
        if (files[i].own && files[i].saved &&
            !(back ? copy_file(files[i].saved, files[i].own, error)
                   : copy_file(files[i].own, files[i].saved, error)))
            return FALSE;
    return TRUE;
}

/* Called while the guest is paused or off. */
static gboolean snapshot_active_disks(gpointer user, GError **error)
{
    const SnapshotOp *work = user;
    return kvm_snapshot_disks_take(work->act, work->disks, TRUE, work->tag, error) &&
           copy_firmware(work, FALSE, error);
}

/* Storage drivers snapshot one volume at a time, and do not see QEMU's caches. */
static gboolean needs_pause(const SnapshotOp *work)
{
    for (guint i = 0; i < work->disks->len; i++)
        if (disk_at(work->disks, i)->alias &&
            !kvm_snapshot_disk_uses_qemu(work->disks->pdata[i]))
            return TRUE;
    return FALSE;
}

static guint count_in_use(const SnapshotOp *work)
{
    guint count = 0;
    for (guint i = 0; i < work->disks->len; i++)
        count += disk_at(work->disks, i)->alias != NULL;
    return count;
}

/* QEMU flushes its caches when it pauses. The snapshot of a single volume is atomic, so in that
 * case the VM resumes without waiting for the storage. */
static gboolean snapshot_while_paused(SnapshotOp *work, GError **error)
{
    const KvmAct *act = work->act;
    gboolean waits = count_in_use(work) > 1;
    gint64 began = g_get_monotonic_time();
    if (virDomainSuspend(act->domain) < 0)
        return kvm_fail(error, "vm %s can't be paused for its snapshot", act->name);
    gboolean taken =
        waits ? snapshot_active_disks(work, error) : copy_firmware(work, FALSE, error);
    if (virDomainResume(act->domain) < 0)
        job_warn(act->job, "vm %s is still paused: run 'gantry guest resume %s'", act->name,
                 act->name);
    else
        job_log(act->job, "it was paused for %" G_GINT64_FORMAT " ms",
                (g_get_monotonic_time() - began) / 1000);
    return taken &&
           (waits || kvm_snapshot_disks_take(act, work->disks, TRUE, work->tag, error));
}

static gboolean snapshot_quiesced(SnapshotOp *work, gboolean pauses, GError **error)
{
    KvmDomain *domain = work->act->domain;
    KvmFreeze answer = kvm_agent_freeze(domain, KVM_FREEZE_SECONDS, work->act->job);
    gboolean quiet = answer == KVM_FREEZE_DONE;
    gboolean taken =
        pauses ? snapshot_while_paused(work, error) : snapshot_active_disks(work, error);
    if (answer != KVM_FREEZE_NONE && !kvm_agent_thaw(domain))
        job_warn(work->act->job, "the guest may be frozen: run 'gantry backup thaw %s'",
                 virDomainGetName(domain));
    if (taken)
        job_log(work->act->job,
                quiet
                    ? "the guest's file systems were quiesced"
                    : "the guest's agent did not answer: its files are only crash-consistent");
    return taken;
}

/* ---- deleting a snapshot, even an incomplete one ---- */

/* Removes the entry, and reparents its children to its parent. */
static void remove_entry(SnapshotOp *work)
{
    xmlNode *root = kvm_edit_root(work->record);
    const char *parent = kvm_xml_attribute(work->entry, "parent");
    XML_EACH (other, root, "snapshot")
        if (g_strcmp0(kvm_xml_attribute(other, "parent"), work->name) == 0)
            kvm_edit_attribute(other, "parent", parent);
    if (g_strcmp0(kvm_xml_attribute(root, "current"), work->name) == 0)
        kvm_edit_attribute(root, "current", parent);
    xmlUnlinkNode(work->entry);
    xmlFreeNode(work->entry);
    work->entry = NULL;
}

static gboolean release(SnapshotOp *work, GError **error)
{
    const KvmAct *act = work->act;
    for (guint i = 0; i < work->disks->len; i++) {
        job_progress(act->job, 100.0 * i / work->disks->len, disk_at(work->disks, i)->target);
        if (!kvm_snapshot_disk_release(act, work->disks->pdata[i], work->tag, error))
            return FALSE;
    }
    for (size_t i = 0; i < G_N_ELEMENTS(state_files); i++)
        if (file_of(work, state_files[i]))
            (void)unlink(file_of(work, state_files[i]));
    remove_entry(work);
    return kvm_snapshots_store(act->domain, work->record, error);
}

gboolean kvm_act_snapshot(const KvmAct *act, GError **error)
{
    const GuestSnapshotParams params = guest_snapshot_params(act->params);
    g_auto(SnapshotOp) work = {0};
    g_autoptr(KvmXml) saved = NULL, live = NULL;
    GuestState state;
    if (!op_open(&work, act, WIRE_OR(params, name, ""), error) || !check_name(&work, error) ||
        !read_live(act, &live, error) || !kvm_state_read(act->domain, &state, NULL, error))
        return FALSE;
    gboolean memory = live && params.memory;
    if (memory && state != GUEST_STATE_RUNNING)
        return wire_fail(error, WIRE_ERROR_STATE,
                         "cannot snapshot the memory of vm %s while it is paused: resume it, "
                         "or take the snapshot without memory",
                         act->name);
    if (!(saved = kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE, error)) ||
        !(work.disks = kvm_snapshot_disks(act, saved, live, error)) ||
        !check_disks(&work, error) || !check_live(&work, live, memory, error))
        return FALSE;
    g_autoptr(GuestSpec) spec = kvm_spec_read(live ? live : saved);
    if (memory && !guest_passthrough_check_save(spec, error))
        return FALSE;
    guest_passthrough_warn(spec, TRUE, "a rollback does not restore its contents", act->job);
    const Journal journal = {.runs = live != NULL,
                             .pauses =
                                 !memory && state != GUEST_STATE_PAUSED && needs_pause(&work)};
    if (!write_journal(&work, journal, error) ||
        !add_entry(&work, saved, params.description, memory, error))
        return FALSE;
    gboolean taken = kvm_snapshot_disks_take(act, work.disks, FALSE, work.tag, error) &&
                     (memory ? kvm_memory_save(act, file_of(&work, "memory"),
                                               snapshot_active_disks, &work, error)
                      : live ? snapshot_quiesced(&work, journal.pauses, error)
                             : snapshot_active_disks(&work, error));
    if (!taken) {
        if (release(&work, NULL))
            (void)job_note(act->job, NULL, NULL);
        return FALSE;
    }
    kvm_edit_attribute(kvm_edit_root(work.record), "current", work.name);
    return set_state(&work, "made", error) && job_note(act->job, NULL, error);
}

/* Like op_open(), but fails if the snapshot does not exist. */
static gboolean op_open_existing(SnapshotOp *work, const KvmAct *act, const char *name,
                                 GError **error)
{
    return op_open(work, act, name, error) &&
           (work->entry ||
            wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "snapshot",
                            "vm %s has no snapshot '%s'; 'gantry guest snapshots' lists them",
                            act->name, name));
}

gboolean kvm_act_snapshot_set(const KvmAct *act, GError **error)
{
    const GuestSnapshotSetParams params = guest_snapshot_set_params(act->params);
    g_auto(SnapshotOp) work = {0};
    if (!op_open_existing(&work, act, WIRE_OR(params, snapshot, ""), error))
        return FALSE;
    kvm_edit_text(work.entry, "description", "%s", WIRE_OR(params, description, ""));
    return kvm_snapshots_store(act->domain, work.record, error);
}

static gboolean delete_snapshot(const KvmAct *act, const char *name, GError **error)
{
    g_auto(SnapshotOp) work = {0};
    return op_open_existing(&work, act, name, error) && open_disks(&work, error) &&
           write_journal(&work, (Journal){0}, error) && set_state(&work, "deleting", error) &&
           release(&work, error) && job_note(act->job, NULL, error);
}

gboolean kvm_act_snapshot_delete(const KvmAct *act, GError **error)
{
    const GuestSnapshotDeleteParams params = guest_snapshot_delete_params(act->params);
    return delete_snapshot(act, WIRE_OR(params, snapshot, ""), error);
}

/* ---- rolling back ---- */

static gboolean check_entry(const SnapshotOp *work, GError **error)
{
    const char *name =
        kvm_xml_text(kvm_xml_child(kvm_xml_child(work->entry, "domain"), "name"));
    if (!work->entry)
        return wire_fail_field(error, WIRE_ERROR_NOT_FOUND, "snapshot", "no such snapshot");
    if (!is_in_state(work->entry, "made") && !is_in_state(work->entry, "rolling-back"))
        return wire_fail_field(error, WIRE_ERROR_STATE, "snapshot",
                               "the snapshot is incomplete; delete it");
    for (size_t i = 0; i < G_N_ELEMENTS(state_files); i++) {
        const char *path = file_of(work, state_files[i]);
        if (path && access(path, R_OK) != 0)
            return wire_fail_field(error, WIRE_ERROR_STATE, "snapshot",
                                   "its %s, %s, is gone, or on another node", state_files[i],
                                   path);
    }
    return !file_of(work, "memory") || g_strcmp0(name, work->act->name) == 0 ||
           wire_fail_field(
               error, WIRE_ERROR_STATE, "snapshot",
               "the snapshot's memory was saved when the VM was named %s: rename it back first",
               name);
}

/* Returns the name of the VM's snapshot for a volume snapshot `tag`, or NULL if it is
 * foreign. */
static const char *own_snapshot_name(const SnapshotOp *work, const char *tag)
{
    const char *name =
        g_str_has_prefix(tag, KVM_SNAPSHOT_PREFIX) ? tag + strlen(KVM_SNAPSHOT_PREFIX) : NULL;
    return name && kvm_snapshot_find(work->record, name) ? name : NULL;
}

/* Checks that all volumes have the snapshot. newer receives the volume snapshots that must be
 * discarded, and names their user-visible names (borrowed). */
static gboolean check_volumes(const SnapshotOp *work, GPtrArray *newer, GPtrArray *names,
                              GError **error)
{
    for (guint i = 0; i < work->disks->len; i++) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        g_autoptr(GError) failure = NULL;
        if (storage_rollback_discards(&disk->volume, work->tag, newer, &failure))
            continue;
        return wire_fail_field(error,
                               failure->code == WIRE_ERROR_NOT_FOUND ? WIRE_ERROR_STATE
                                                                     : wire_error_code(failure),
                               "snapshot", "its disk %s: %s", disk->target, failure->message);
    }
    for (guint i = 0; i < newer->len; i++) {
        const char *own = own_snapshot_name(work, newer->pdata[i]);
        g_ptr_array_add(names, own ? (gpointer)(gintptr)own : newer->pdata[i]);
    }
    return TRUE;
}

/* Discards a newer snapshot. One of the VM's own is deleted entirely, from its other disks
 * too. */
static gboolean discard_snapshot(const SnapshotOp *work, const char *tag, GError **error)
{
    const char *name = own_snapshot_name(work, tag);
    for (guint i = 0; !name && i < work->disks->len; i++) {
        const StorageHandle *volume = &disk_at(work->disks, i)->volume;
        g_autoptr(GPtrArray) newer = g_ptr_array_new_with_free_func(g_free);
        if (!storage_rollback_discards(volume, work->tag, newer, error) ||
            (g_ptr_array_find_with_equal_func(newer, tag, g_str_equal, NULL) &&
             !volume->driver->snapshot_release(volume, tag, error)))
            return FALSE;
    }
    g_auto(SnapshotOp) other = {.act = work->act, .name = name, .tag = g_strdup(tag)};
    other.record = work->record;
    other.entry = name ? kvm_snapshot_find(work->record, name) : NULL;
    gboolean gone = !name || (open_disks(&other, error) &&
                              set_state(&other, "deleting", error) && release(&other, error));
    other.record = NULL;
    if (gone && !g_str_has_prefix(tag, STORAGE_REPLICA_SNAPSHOT))
        job_warn(work->act->job, "the newer snapshot '%s' is deleted", name ? name : tag);
    return gone;
}

static gboolean roll_back_disks(const SnapshotOp *work, const GPtrArray *newer, GError **error)
{
    for (guint i = 0; i < newer->len; i++)
        if (!discard_snapshot(work, newer->pdata[i], error))
            return FALSE;
    for (guint i = 0; i < work->disks->len; i++) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        job_progress(work->act->job, 100.0 * i / work->disks->len, disk->target);
        if (!storage_roll_back(&disk->volume, work->tag, work->act->job, error))
            return FALSE;
        job_log(work->act->job, "rolled back %s", disk->target);
    }
    return TRUE;
}

/* Restores the snapshot's definition, keeping the current name and snapshot record. */
static gboolean restore_definition(const SnapshotOp *work, GError **error)
{
    const KvmAct *act = work->act;
    g_autoptr(KvmXml) now =
        kvm_domain_xml(act->domain, VIR_DOMAIN_XML_INACTIVE | VIR_DOMAIN_XML_SECURE, error);
    g_autoptr(KvmXml) then = kvm_snapshot_definition(work->entry);
    if (!now)
        return FALSE;
    xmlNode *domain = kvm_edit_root(then);
    kvm_edit_text(domain, "name", "%s", act->name);
    /* A new generation ID tells the guest that it has gone back in time. */
    g_autofree char *generation = g_uuid_string_random();
    if (kvm_edit_find(domain, "genid"))
        kvm_edit_text(domain, "genid", "%s", generation);
    kvm_definition_keep(then, now);
    g_autofree char *text = kvm_edit_print(then);
    g_autoptr(KvmDomain) defined = kvm_define(act->connection, text, 0);
    if (!defined)
        kvm_error_set(error, "libvirt rejects the snapshot's definition of vm %s", act->name);
    return defined != NULL;
}

void kvm_checkpoints_forget(KvmDomain *domain)
{
    virDomainCheckpointPtr *checkpoints = NULL;
    int count = virDomainListAllCheckpoints(domain, &checkpoints, 0);
    for (int i = 0; i < count; i++) {
        (void)virDomainCheckpointDelete(checkpoints[i],
                                        VIR_DOMAIN_CHECKPOINT_DELETE_METADATA_ONLY);
        (void)virDomainCheckpointFree(checkpoints[i]);
    }
    free(checkpoints);
}

/* Returns the memory file's definition with the disk addresses from the record, since a
 * migration may have changed them. Returns NULL if none has changed. The caller frees it. */
static char *relocate_disks(const SnapshotOp *work, const char *memory)
{
    g_autofree char *text = virDomainSaveImageGetXMLDesc(work->act->connection, memory,
                                                         VIR_DOMAIN_SAVE_IMAGE_XML_SECURE);
    g_autoptr(KvmXml) xml = text ? kvm_xml_parse(text, strlen(text), NULL) : NULL;
    g_autoptr(KvmXml) then = kvm_snapshot_definition(work->entry);
    g_autoptr(GuestSpec) saved = xml ? kvm_spec_read(xml) : NULL, record = kvm_spec_read(then);
    gboolean moved = FALSE;
    for (const GuestDiskSpec *disk = record->disks; disk; disk = disk->next) {
        const GuestDiskSpec *old = guest_spec_disk(saved, disk->name);
        if (!disk->own || disk->pool || !old || g_strcmp0(old->source, disk->source) == 0)
            continue;
        kvm_disk_replace_source(kvm_disk_find(xml, old->name), &disk->address);
        moved = TRUE;
    }
    return moved ? kvm_edit_print(xml) : NULL;
}

static gboolean start_after_rollback(const SnapshotOp *work, gboolean runs, GError **error)
{
    const KvmAct *act = work->act;
    const char *memory = file_of(work, "memory");
    if (!memory && !runs)
        return TRUE;
    g_autofree char *xml = memory ? relocate_disks(work, memory) : NULL;
    (void)storage_credentials_publish(act->connection, NULL);
    if (memory
            ? virDomainRestoreFlags(act->connection, memory, xml, VIR_DOMAIN_SAVE_RUNNING) == 0
            : virDomainCreate(act->domain) == 0)
        return TRUE;
    return kvm_fail(error, "vm %s was rolled back, but cannot be started", act->name);
}

/* Performs the rollback. Each step is idempotent. */
static gboolean apply_rollback(const SnapshotOp *work, const GPtrArray *newer, gboolean runs,
                               GError **error)
{
    const KvmAct *act = work->act;
    if (virDomainIsActive(act->domain) == 1 && virDomainDestroy(act->domain) < 0) {
        kvm_end_error_set(error, act->domain, "can't be stopped");
        return FALSE;
    }
    (void)virDomainManagedSaveRemove(act->domain, 0);
    if (!roll_back_disks(work, newer, error) || !restore_definition(work, error) ||
        !copy_firmware(work, TRUE, error))
        return FALSE;
    kvm_checkpoints_forget(act->domain);
    gboolean started = start_after_rollback(work, runs, error);
    /* This rollback supersedes an earlier one that was abandoned. */
    XML_EACH (one, kvm_edit_root(work->record), "snapshot")
        if (is_in_state(one, "rolling-back"))
            kvm_edit_attribute(one, "state", "made");
    kvm_edit_attribute(kvm_edit_root(work->record), "current", work->name);
    return set_state(work, "made", started ? error : NULL) &&
           job_note(act->job, NULL, started ? error : NULL) && started;
}

/* Checks that nothing else uses the disks: a rollback would change its backing image. */
static gboolean check_disks_unshared(const SnapshotOp *work, GError **error)
{
    g_autoptr(GPtrArray) paths = g_ptr_array_new_with_free_func(g_free);
    for (guint i = 0; i < work->disks->len; i++)
        g_ptr_array_add(paths,
                        storage_address_needed(&disk_at(work->disks, i)->volume.address));
    const GuestNeedsQuestion question = {
        .paths = paths, .kind = GUEST_KIND_VM, .native = work->act->native};
    return guest_needs_allow(work->act->settings, &question, error);
}

/* Adds the writable disks of one of the VM's definitions to names, mapping address to name. */
static gboolean add_attached(const KvmAct *act, unsigned flags, GHashTable *names,
                             GError **error)
{
    g_autoptr(KvmXml) xml = kvm_domain_xml(act->domain, flags, error);
    g_autoptr(GuestSpec) spec = xml ? kvm_spec_read(xml) : NULL;
    for (const GuestDiskSpec *disk = spec ? spec->disks : NULL; disk; disk = disk->next) {
        g_auto(StorageAddress) address = kvm_disk_address(act->connection, disk);
        if (disk->own && !disk->seed && storage_address_where(&address))
            g_hash_table_insert(names, g_strdup(storage_address_where(&address)),
                                g_strdup(disk->name));
    }
    return xml != NULL;
}

/* Refuses to overwrite a detached disk, which the user was told is kept, unless the rollback
 * has already begun. dropped receives the disks that the VM will lose. */
static gboolean compare_disks(const SnapshotOp *work, GHashTable *dropped, GError **error)
{
    if (!add_attached(work->act, 0, dropped, error) ||
        !add_attached(work->act, VIR_DOMAIN_XML_INACTIVE, dropped, error))
        return FALSE;
    for (guint i = 0; i < work->disks->len; i++) {
        const char *where = storage_address_where(&disk_at(work->disks, i)->volume.address);
        if (!g_hash_table_remove(dropped, where) && is_in_state(work->entry, "made"))
            return wire_fail(
                error, WIRE_ERROR_STATE,
                "that would overwrite the detached volume %s; attach it again first", where);
    }
    return TRUE;
}

/* What a rollback discards besides the guest's newer data. */
typedef struct {
    GPtrArray *newer, *names; /* see check_volumes() */
    json_t *warnings;
} Plan;

static void plan_clear(Plan *plan)
{
    g_clear_pointer(&plan->newer, g_ptr_array_unref);
    g_clear_pointer(&plan->names, g_ptr_array_unref);
    json_decref(plan->warnings);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Plan, plan_clear)

static gboolean make_plan(SnapshotOp *work, Plan *plan, GError **error)
{
    g_autoptr(GHashTable) dropped =
        g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
    GHashTableIter iterator;
    gpointer where, name;
    *plan = (Plan){g_ptr_array_new_with_free_func(g_free), g_ptr_array_new(), json_array()};
    if (!check_entry(work, error) || !open_disks(work, error) ||
        !check_volumes(work, plan->newer, plan->names, error) ||
        !check_disks_unshared(work, error) || !compare_disks(work, dropped, error))
        return FALSE;
    g_hash_table_iter_init(&iterator, dropped);
    while (g_hash_table_iter_next(&iterator, &where, &name)) {
        g_autofree char *text = g_strdup_printf(
            "%s is not in the snapshot '%s': its volume %s is detached and kept",
            (const char *)name, work->name, (const char *)where);
        json_array_append_new(plan->warnings, wire_string(text));
    }
    g_autoptr(KvmXml) then = kvm_snapshot_definition(work->entry);
    g_autofree char *tpm = kvm_xml_tpm(then);
    if (exists(tpm) && !file_of(work, "tpm"))
        json_array_append_new(
            plan->warnings,
            json_sprintf("the TPM keeps its current state, as the snapshot '%s' has none: a "
                         "disk that it unlocks may need its recovery key",
                         work->name));
    return TRUE;
}

json_t *kvm_rollback_plan(const KvmAct *act, const char *snapshot, GError **error)
{
    g_auto(SnapshotOp) work = {0};
    g_auto(Plan) plan = {0};
    if (op_open(&work, act, snapshot, error) && make_plan(&work, &plan, error))
        return json_pack("{s:o,s:O}", "discards", storage_rollback_list(plan.names), "warnings",
                         plan.warnings);
    return wire_fail_prefix_null(error, "cannot roll back vm %s to '%s': ", act->name,
                                 snapshot);
}

/* Runs all possible checks before changing anything. */
static gboolean roll_back(const KvmAct *act, const GuestRollbackParams *params, GError **error)
{
    g_auto(SnapshotOp) work = {0};
    g_auto(Plan) plan = {0};
    gboolean runs = virDomainIsActive(act->domain) == 1 || params->start;
    if (!op_open(&work, act, params->snapshot ? params->snapshot : "", error))
        return FALSE;
    if (!make_plan(&work, &plan, error) ||
        !storage_rollback_confirm(plan.names, params->discard_newer, error))
        return wire_fail_prefix(error, "cannot roll back vm %s to '%s': ", act->name,
                                work.name);
    if (!write_journal(&work, (Journal){.runs = runs}, error) ||
        !set_state(&work, "rolling-back", error))
        return FALSE;
    for (size_t i = 0; i < json_array_size(plan.warnings); i++)
        job_warn(act->job, "%s", json_string_value(json_array_get(plan.warnings, i)));
    return apply_rollback(&work, plan.newer, runs, error);
}

gboolean kvm_act_rollback(const KvmAct *act, GError **error)
{
    const GuestRollbackParams params = guest_rollback_params(act->params);
    return roll_back(act, &params, error);
}

/* ---- after a crash ---- */

/* If QEMU died within a transaction, images may have wrong refcounts, which further writes
 * would make worse. */
static gboolean repair_images(const SnapshotOp *work, GError **error)
{
    for (guint i = 0; i < work->disks->len; i++) {
        const KvmSnapshotDisk *disk = work->disks->pdata[i];
        const StorageAddress *address = &disk->volume.address;
        if (!disk->alias && address->format == STORAGE_QCOW2 && address->path &&
            !qcow2_repair(address->path, work->act->job, error))
            return FALSE;
    }
    return TRUE;
}

static gboolean undo_snapshot(const KvmAct *act, const Journal *journal, char **outcome,
                              GError **error)
{
    g_auto(SnapshotOp) work = {0};
    if (!op_open(&work, act, journal->snapshot, error))
        return FALSE;
    if (is_in_state(work.entry, "made")) {
        *outcome = g_strdup_printf("vm %s has the snapshot '%s'", act->name, work.name);
        return TRUE;
    }
    kvm_memory_recover(act->domain, act->job);
    if (journal->pauses)
        (void)virDomainResume(act->domain); /* fails if it is running */
    (void)virDomainFSThaw(act->domain, NULL, 0, 0);
    if (work.entry &&
        (!open_disks(&work, error) || !repair_images(&work, error) || !release(&work, error)))
        return FALSE;
    *outcome = g_strdup_printf(
        "vm %s: the snapshot '%s' was not created, and its remains were removed", act->name,
        work.name);
    return TRUE;
}

/* Returns whether the operation is still unfinished. A failed recovery is retried when the
 * agent starts, maybe weeks later. By then another task may have finished the work, and the
 * guest may have written data that must not be lost. */
static gboolean is_in_progress(const KvmAct *act, const char *name)
{
    g_auto(SnapshotOp) work = {0};
    return !op_open(&work, act, name, NULL) ||
           is_in_state(work.entry,
                       act->act == GUEST_ACT_ROLLBACK ? "rolling-back" : "deleting");
}

gboolean kvm_snapshot_recover(const KvmAct *act, char **outcome, GError **error)
{
    Journal journal = journal_from(act->params);
    const char *name = journal.snapshot = WIRE_OR(journal, snapshot, "");
    gboolean good = TRUE;
    if (!act->domain) {
        *outcome = g_strdup_printf("vm %s no longer exists", act->name);
    } else if (act->act == GUEST_ACT_SNAPSHOT) {
        good = undo_snapshot(act, &journal, outcome, error);
    } else if (!is_in_progress(act, name)) {
        *outcome =
            g_strdup_printf("vm %s and its snapshot '%s' need no recovery", act->name, name);
    } else if (act->act == GUEST_ACT_ROLLBACK) {
        /* A rollback is journaled only after the user has confirmed what it discards. */
        const GuestRollbackParams again = {
            .snapshot = name, .start = journal.runs, .discard_newer = true};
        good = roll_back(act, &again, error);
        *outcome = g_strdup_printf("vm %s was rolled back to '%s'", act->name, name);
    } else {
        g_autoptr(GError) failure = NULL;
        good = delete_snapshot(act, name, &failure) ||
               g_error_matches(failure, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
        if (!good)
            g_propagate_error(error, g_steal_pointer(&failure));
        *outcome = g_strdup_printf("the snapshot '%s' of vm %s is deleted", name, act->name);
    }
    return good && job_note(act->job, NULL, error);
}
