/* Deleting a domain and the selected disks.
 *
 * Everything is checked before anything is changed: the domain is not running, and each disk to
 * delete is a writable file with no other user (removal.c). Then the files are journaled by
 * path and inode, the definition is removed, the journal is updated, and the files are deleted.
 * A crash in between is rolled forward from the journal:
 *
 *   {"step": "undefine" or "files", "name": S, "keep_tpm": B,
 *    "files": [{"target": S, "path": S, "device": N, "inode": N}]}
 *
 * Recovery keeps a file that no longer matches the journal or is now in use. It also keeps a
 * domain that is running again, or that was redefined after the journal recorded its
 * removal. */
#include "backend/guest/file.h"
#include "backend/guest/kvm/action.h"
#include "backend/guest/kvm/firmware.h"

#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#include <string.h>

/* KEEP_NVRAM: the NVRAM file is handled with the other files. */
#define UNDEFINE_FLAGS                                                                         \
    (VIR_DOMAIN_UNDEFINE_MANAGED_SAVE | VIR_DOMAIN_UNDEFINE_SNAPSHOTS_METADATA |               \
     VIR_DOMAIN_UNDEFINE_KEEP_NVRAM | VIR_DOMAIN_UNDEFINE_CHECKPOINTS_METADATA)

#define JOURNAL(X) X(STRING, step) X(STRING, name) X(JSON, files) X(BOOLEAN, keep_tpm)
WIRE_STRUCT(Journal, journal_from, JOURNAL)

/* keep_tpm: a disk that is kept may be useless without the TPM that holds its keys. */
static gboolean undefine_domain(const KvmAction *action, gboolean keep_tpm, GError **error)
{
    unsigned tpm = keep_tpm ? VIR_DOMAIN_UNDEFINE_KEEP_TPM : VIR_DOMAIN_UNDEFINE_TPM;
    return virDomainUndefineFlags(action->domain, UNDEFINE_FLAGS | tpm) == 0 ||
           virGetLastErrorCode() == VIR_ERR_NO_DOMAIN ||
           kvm_fail(error, "the definition of vm %s can't be removed", action->name);
}

/* Deletes through the file's libvirt pool, so that the pool stays up to date; else directly. */
static gboolean delete_file(const KvmAction *action, KvmRemovalFile entry, GError **error)
{
    GuestFile meant = {(dev_t)entry.device, (ino_t)entry.inode}, now;
    if (*entry.path != '/')
        return wire_fail(error, WIRE_ERROR_INTERNAL,
                         "cannot delete a file of the VM: the task's recovery record has no "
                         "valid path for the file");

    if (guest_file_get_inode(entry.path, &now, NULL) && now.device == meant.device &&
        now.inode == meant.inode) {
        g_autoptr(virStorageVol) volume =
            virStorageVolLookupByPath(action->connection, entry.path);
        if (volume && virStorageVolDelete(volume, 0) == 0)
            return TRUE;
    }
    return guest_file_remove_if_same_inode(entry.path, meant, error);
}

/* Deletes as many files as possible, and logs each failure. Returns FALSE if any file remains.
 * users, if not NULL, names what still uses each file; such a file is kept. */
static gboolean delete_disk_files(const KvmAction *action, const json_t *files,
                                  const GPtrArray *users, GError **error)
{
    size_t count = json_array_size(files);
    g_autoptr(GError) first = NULL;
    WIRE_EACH (kvm_removal_file, entry, files) {
        g_autoptr(GError) failure = NULL;
        const char *user = users ? users->pdata[EACH_INDEX(entry)] : NULL;
        job_report_progress(action->job, 100.0 * (double)EACH_INDEX(entry) / (double)count,
                            entry.path);
        if (user)
            wire_error_set(&failure, WIRE_ERROR_BUSY, "%s was kept: it is used by %s",
                           entry.path, user);
        else if (delete_file(action, entry, &failure))
            job_log(action->job, "deleted %s", entry.path);
        if (!failure)
            continue;

        job_log(action->job, "%s", failure->message);
        if (!first)
            first = g_steal_pointer(&failure);
    }

    if (first)
        return wire_pass_prefix(error, &first,
                                "vm %s was deleted, but not all of its disks: ", action->name);
    return TRUE;
}

static gboolean save_vm_delete_journal(const KvmAction *action, const char *step,
                                       const json_t *files, gboolean keep_tpm, GError **error)
{
    g_autoptr(json_t) note = journal_from_json(
        &(Journal){step, action->name, files, keep_tpm, .given.keep_tpm = true});
    return job_save_journal(action->job, note, error);
}

/* Removes the definition, then the files. The "undefine" step is already journaled. */
static gboolean finish_vm_delete(const KvmAction *action, const json_t *files,
                                 gboolean keep_tpm, const GPtrArray *users, GError **error)
{
    if (action->domain && !undefine_domain(action, keep_tpm, error))
        return FALSE;
    if (!keep_tpm)
        kvm_firmware_remove_old_nvram(action->native);
    if (action->domain)
        job_log(action->job, "removed the definition of %s", action->name);

    if (json_array_size(files) &&
        !save_vm_delete_journal(action, "files", files, keep_tpm, error))
        return FALSE;
    gboolean ok = delete_disk_files(action, files, users, error);
    /* Clear the journal even after a failure: a later retry would not do better. */
    return job_save_journal(action->job, NULL, ok ? error : NULL) && ok;
}

gboolean kvm_action_delete(const KvmAction *action, GError **error)
{
    g_autoptr(json_t) plan = kvm_plan_guest_deletion(action, error);
    if (!plan)
        return FALSE;
    const json_t *files = json_object_get(plan, "files"), *kept = json_object_get(plan, "kept");
    gboolean keep_tpm = wire_get_boolean(plan, "disks_kept", FALSE);

    if (!job_may_continue(action->job, error))
        return FALSE;
    if (!kvm_action_check_state(action, error))
        return FALSE;

    if (!save_vm_delete_journal(action, "undefine", files, keep_tpm, error))
        return FALSE;
    if (!finish_vm_delete(action, files, keep_tpm, NULL, error))
        return FALSE;

    *action->result = json_pack("{s:O}", "kept", kept);
    return TRUE;
}

gboolean kvm_recover_interrupted_delete(const KvmAction *action, char **outcome, GError **error)
{
    const Journal journal = journal_from(action->params);
    if (!journal.step || !json_is_array(journal.files))
        return wire_fail(
            error, WIRE_ERROR_INTERNAL,
            "cannot resume deleting the VM: the task's recovery record is incomplete");

    gboolean runs = action->domain && virDomainIsActive(action->domain) == 1;
    if (runs || (action->domain && strcmp(journal.step, "undefine") != 0)) {
        *outcome =
            g_strdup_printf("vm %s was not deleted: %s", action->name,
                            runs ? "it is running again" : "it has since been redefined");
        return job_save_journal(action->job, NULL, error);
    }

    g_autoptr(GPtrArray) users =
        kvm_removal_find_guests_using_files(action, journal.files, error);
    *outcome = g_strdup_printf("the deletion of vm %s was finished", action->name);
    return users && finish_vm_delete(action, journal.files, WIRE_OR(journal, keep_tpm, TRUE),
                                     users, error);
}
