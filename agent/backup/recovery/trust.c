#include "agent/backup/recovery/trust.h"

#include "agent/backup/recovery/untrusted.h"
#include "agent/backup/storage.h"
#include "agent/backup/tasks.h"
#include "agent/guest/rules/tenant.h"
#include "agent/storage/encryption.h"
#include "agent/task/agent_call.h"
#include "backend/base/error.h"
#include "backend/storage/document.h"
#include "backend/wire/params/results.h"

gboolean backup_trust_lacks_signature(const json_t *storages, const char *storage,
                                      const Backup *backup)
{
    const StorageDocument document = storage_document(json_object_get(storages, storage));
    if (!encryption_of(document.encryption).key || !backup->manifest)
        return FALSE;

    /* A server's brief list has only the files' modes. */
    return !backup_is_encrypted(backup->manifest) &&
           !wire_array_find(backup_manifest(backup->manifest).files, "crypt-mode", "sign-only");
}

gboolean backup_trust_check_signature(const BackupStore *store, const char *backup,
                                      gboolean is_signed, GError **error)
{
    if (is_signed || !store->encrypts)
        return TRUE;
    return wire_fail_field(error, WIRE_ERROR_STATE, "trust",
                           "storage %s encrypts its backups, but %s is not signed, so anyone "
                           "who can write there could have made it. If you know that it is "
                           "yours, add --trust",
                           store->storage, backup);
}

/* Another program's guest has no definition yet, and gets one from its settings alone. */
static char *find_privilege(const json_t *storages, const GuestSpec *saved,
                            gboolean allows_root)
{
    GuestSpec spec = *saved;
    if (guest_driver_of(spec.kind)->volume_format == STORAGE_TREE && allows_root)
        spec.unprivileged = true;
    if (guest_driver_of(spec.kind)->volume_format == STORAGE_TREE && !spec.unprivileged)
        return g_strdup("root's rights on the node, as a privileged container");

    if (!spec.definition) {
        spec.disks = NULL;
        return guest_tenant_find_privilege(&spec);
    }

    for (const GuestDiskSpec *disk = spec.disks; disk; disk = disk->next)
        if (backup_untrusted_is_unsafe_cdrom(storages, disk) &&
            g_file_test(disk->source, G_FILE_TEST_EXISTS))
            return g_strdup_printf("the node's %.200s", disk->source);
    return backup_untrusted_find_privilege(&spec);
}

/* Backups from before 0.4.0 record no cluster, and go by their guest. */
static gboolean is_own_backup(const TaskRequest *request, const BackupStore *store,
                              const char *name)
{
    g_autofree char *group = backup_storage_parse_group(name, NULL);
    const BackupListParams params = {.of = group, .storage = store->storage};
    g_autoptr(json_t) answer =
        task_call_agent(request, "backup.list", backup_list_params_json(&params), NULL);

    const BackupItem backup =
        backup_item(wire_array_find(backup_list_result(answer).backups, "id", name));
    if (backup.cluster)
        return !backup.other_cluster;
    return backup.uuid && backup.current_name;
}

gboolean backup_trust_check_privileges(const TaskRequest *request, const BackupStore *store,
                                       const RestoreSource *source, gboolean allows_root,
                                       GError **error)
{
    if (source->is_signed)
        return TRUE;

    g_autofree char *privilege =
        find_privilege(backup_task_storages(request), source->spec, allows_root);
    if (!privilege || is_own_backup(request, store, source->name))
        return TRUE;

    return wire_fail_field(error, WIRE_ERROR_STATE, "trust",
                           "the guest in %s would get %s, and this cluster has neither made "
                           "nor signed that backup. To allow that, add --trust",
                           source->name, privilege);
}
