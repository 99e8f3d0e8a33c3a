#include "agent/migration/legacy.h"

#include "agent/migration/directory.h"
#include "backend/base/error.h"
#include "backend/guest/spec/application.h"
#include "backend/guest/spec/check.h"
#include "backend/storage/tree/metadata.h"

#define UPGRADE                                                                                \
    "upgrade that node first: its guests keep running meanwhile, and can migrate to upgraded " \
    "nodes"

/* The pre-0.1.0 preview release has its sockets elsewhere, and supports neither container
 * volumes nor a VM's auxiliary files. */
gboolean legacy_prerelease_can_receive_guest(const MigrationOffer *offer, const char *node,
                                             MigrationVerdict *verdict)
{
    gboolean takes = offer->mode != MIGRATION_LIVE;
    PTR_EACH (const MigrationDisk, disk, offer->disks)
        takes = takes && !disk->seed && !migration_disk_is_state_file(disk) &&
                (!migration_offer_find_rootfs(offer) ||
                 migration_disk_is_in_guest_dir(offer, disk));
    if (!takes)
        migration_add_obstacle(verdict, UPGRADE,
                               "%s runs the preview of Gantry, from before 0.1.0, which cannot "
                               "receive this migration from a later version",
                               node);
    return takes;
}

void legacy_check_migration_to_0_3_0(const GuestDriver *driver, const MigrationOffer *offer,
                                     const char *node, MigrationVerdict *verdict)
{
    g_autoptr(GuestSpec) spec = driver->read_spec(offer->definition, NULL);
    if (guest_is_application(spec))
        migration_add_obstacle(verdict, UPGRADE,
                               "%s runs a Gantry before 0.4.0, which has no init for the "
                               "container's application",
                               node);
}

void legacy_check_migration_to_0_1_0(const GuestDriver *driver, const MigrationOffer *offer,
                                     const char *node, MigrationVerdict *verdict)
{
    g_autoptr(GuestSpec) spec = driver->read_spec(offer->definition, NULL);
    const char *ignored = spec ? guest_spec_find_setting_that_needs_hook(spec) : NULL;
    if (ignored)
        migration_add_obstacle(verdict, UPGRADE,
                               "%s runs Gantry 0.1.0, which would ignore the guest's %s", node,
                               ignored);

    gboolean has_snapshots = json_array_size(offer->snapshots) > 0;
    /* A container would lose its snapshots, whose records are not part of its definition. */
    gboolean loses_snapshots = has_snapshots && migration_offer_find_rootfs(offer);
    PTR_EACH (const MigrationDisk, disk, offer->disks) {
        if (!migration_verdict_find_disk_to_copy(verdict, disk->target))
            continue;

        loses_snapshots |=
            (has_snapshots && !migration_disk_name_is_state_file(disk->target)) ||
            (disk->snapshots->len && disk->address.format != STORAGE_QCOW2);
        if (disk->address.kind != STORAGE_AT_FILE ||
            (disk->linked && offer->mode != MIGRATION_LIVE))
            migration_add_obstacle(
                verdict, UPGRADE,
                "%s runs Gantry 0.1.0, which cannot receive disk %s, as it %s", node,
                disk->target, disk->linked ? "has a backing image" : "is not a file");
    }

    if (loses_snapshots)
        migration_add_obstacle(verdict, "upgrade that node first, or delete the snapshots",
                               "%s runs Gantry 0.1.0, which cannot receive its snapshots",
                               node);
}

gboolean legacy_check_target_keeps_file_attrs(const MigrationPeer *route,
                                              const MigrationDisk *disk, const json_t *extras,
                                              GError **error)
{
    if (dir_tree_any_file_has_inode_flags(extras))
        return wire_fail(error, WIRE_ERROR_STATE,
                         "files in %s have flags (see lsattr) that the older gantryd of %s "
                         "would drop: upgrade that node first",
                         disk->path, route->node);
    if (json_array_size(extras) || disk->limit)
        job_warn(route->job,
                 "volume %s has all its files, but no size limit, nested subvolumes or btrfs "
                 "flags on node %s, whose gantryd is older",
                 disk->path, route->node);
    return TRUE;
}

/* Only the pre-0.1.0 preview release leaves offer->host unset. */
gboolean legacy_allow_prerelease_qemu_sockets(const MigrationPeer *route,
                                              const MigrationOffer *offer, gid_t gid,
                                              GError **error)
{
    g_auto(PeerSession) session = {.to = migration_peer_get_connect_params(route)};
    gboolean preview;
    return offer->host || (peer_session_detect_prerelease_node(&session, &preview, error) &&
                           (!preview || migration_dir_allow_qemu_group(offer->id, gid, error)));
}
