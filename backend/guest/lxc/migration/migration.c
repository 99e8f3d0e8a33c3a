/* Migrating and replicating a container. Its directory LXCPATH/NAME is copied file by file.
 *
 * A container exists on the node that has its "config" file. The target writes that file last,
 * and the source renames it to LXC_MOVED before the target starts the container; both steps can
 * be undone. Numeric ownership is preserved, so that an ID-mapped container can access its
 * files. */
#include "backend/base/directory.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/guest/backup/restore.h"
#include "backend/guest/lxc/action.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/freezer.h"
#include "backend/guest/lxc/migration/check.h"
#include "backend/guest/lxc/observe/inspect.h"
#include "backend/guest/lxc/refs.h"
#include "backend/guest/lxc/root.h"
#include "backend/guest/lxc/snapshot/former_root.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/mounts.h"
#include "backend/guest/migration/replicator.h"
#include "backend/guest/passthrough.h"
#include "backend/storage/filesystem/layer.h"
#include "backend/storage/handle.h"
#include "backend/storage/tree/tree.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define LXC_MOVED "config.gantry-moved"

/* A snapshot's files in LXCPATH/NAME/snaps/SNAPSHOT (snapshot/snapshot.c), except its volume
 * list. `current` is TRUE if the container's present state descends from it. */
/* clang-format off */
#define SNAPSHOT_RECORD(X)                                                                     \
    X(STRING, name) X(STRING, config) X(STRING, ts) X(STRING, comment) X(STRING, parent)       \
    X(BOOLEAN, current)
/* clang-format on */
WIRE_STRUCT(SnapshotRecord, snapshot_record, SNAPSHOT_RECORD)

/* ---- at the source ---- */

/* Takes ownership of target. */
static MigrationDisk *offer_volume(MigrationOffer *offer, char *target, const char *path,
                                   unsigned owner, MigrationVerdict *verdict)
{
    g_autoptr(GError) error = NULL;
    MigrationDisk *tree = migration_offer_add_disk(offer);
    tree->target = target;
    tree->path = g_strdup(path);
    tree->format = g_strdup("tree");
    tree->address = (VolumeLocator){.path = g_strdup(tree->path), .format = STORAGE_TREE};
    tree->owner = owner;

    if (!ext4_layer_acquire_volume_mount(path, &error) ||
        !ext4_layer_estimate_space_for_tree(path, &tree->allocation, &tree->ext4_bytes, &error))
        migration_add_obstacle(verdict, "check its storage", "%s", error->message);
    tree->size = tree->allocation;
    return tree;
}

static void add_volumes_to_migration_offer(LxcHandle *handle, MigrationOffer *offer,
                                           MigrationVerdict *verdict)
{
    /* Ask liblxc for the root file system, which may be set in an included file. */
    g_autofree char *rootfs = lxc_get_rootfs_item(handle);
    g_autofree char *config =
        lxc_config_set(offer->definition, "lxc.rootfs.path", rootfs ? rootfs : "");
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(config);
    struct stat root = {0};
    if (!lxc_mounts_find(mounts, "/"))
        migration_add_obstacle(verdict,
                               "only containers on plain directories can be migrated so far",
                               "its root file system is %s", rootfs ? rootfs : "not known");

    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        if (!mount->own)
            continue;

        if (!mount->entry && ext4_layer_acquire_volume_mount(mount->source, NULL))
            (void)stat(mount->source, &root);
        MigrationDisk *tree =
            offer_volume(offer, i ? g_strdup_printf("mp%u", i - 1) : g_strdup("rootfs"),
                         mount->source, root.st_uid, verdict);
        tree->unenforced_size = lxc_mounts_get_unenforced_size(config, mount->inside);
    }
}

static gboolean migration_includes_disk_path(const MigrationOffer *offer, const char *path)
{
    PTR_EACH (const MigrationDisk, disk, offer->disks)
        if (strcmp(disk->path, path) == 0)
            return TRUE;
    return FALSE;
}

/* Checks that the container uses no other files in its directory, which is removed from this
 * node by the migration. */
static void check_all_needed_files_migrate(const MigrationOffer *offer,
                                           MigrationVerdict *verdict)
{
    g_autofree char *logless = lxc_config_set(offer->definition, "lxc.log.file", "");
    g_autofree char *config = lxc_config_set(logless, "lxc.console.logfile", "");
    g_autoptr(GuestRefs) refs = guest_refs_new_path_index(NULL);
    (void)guest_refs_set_current_guest(refs, GUEST_KIND_CT, offer->native, offer->name);
    (void)lxc_collect_paths_in_definition(config, refs, NULL);

    g_autoptr(GError) failure = NULL;
    g_autoptr(GPtrArray) names = directory_list(offer->native, &failure);
    if (!names)
        migration_add_obstacle(verdict, "check the node's file system", "%s", failure->message);

    PTR_EACH (const char, name, names) {
        g_autofree char *path = g_build_filename(offer->native, name, NULL);
        g_autofree char *whom = migration_includes_disk_path(offer, path)
                                    ? NULL
                                    : guest_refs_find_users_of_path(refs, path);
        if (whom)
            migration_add_obstacle(
                verdict, "move the data into a volume, or to a path that both nodes share",
                "it uses the path %s, which would not move with it", path);
    }
}

/* Adds to the migration offer the volumes that a snapshot has but are no longer attached. */
static void add_snapshot_volumes_to_migration(MigrationOffer *offer, const char *config,
                                              MigrationVerdict *verdict)
{
    g_autoptr(GPtrArray) mounts = config ? lxc_mounts_read(config) : NULL;
    const MigrationDisk *root = migration_offer_find_disk(offer, "rootfs");
    if (!root)
        return;

    PTR_EACH (const LxcMount, mount, mounts) {
        if (!mount->own || !mount->entry || migration_includes_disk_path(offer, mount->source))
            continue;
        if (g_file_test(mount->source, G_FILE_TEST_IS_DIR) ||
            ext4_layer_volume_exists(mount->source))
            offer_volume(offer, g_strdup_printf(MIGRATION_HELD "%u", offer->disks->len),
                         mount->source, root->owner, verdict);
    }
}

static void add_former_root_to_migration(MigrationOffer *offer, const char *config,
                                         const char *snapshot, MigrationVerdict *verdict)
{
    const MigrationDisk *root = migration_offer_find_disk(offer, "rootfs");
    if (!root || !config)
        return;

    g_autofree char *former =
        lxc_snapshot_find_former_root(offer->definition, config, snapshot);
    if (former && !migration_includes_disk_path(offer, former))
        offer_volume(offer, g_strdup_printf(MIGRATION_HELD "%u", offer->disks->len), former,
                     root->owner, verdict);
}

/* Adds a snapshot to the offer sent to the target node. A snapshot migrates as part of its
 * volumes, so one that is stored as a separate copy cannot migrate. */
static void add_snapshot_to_migration_offer(const GuestSettings *settings,
                                            MigrationOffer *offer, const char *name,
                                            MigrationVerdict *verdict)
{
    g_autofree char *directory = g_build_filename(offer->native, "snaps", name, NULL);
    g_autofree char *config = io_read_text("%s/config", directory);
    g_autofree char *ts = io_read_text("%s/ts", directory);
    g_autofree char *comment = io_read_text("%s/comment", directory);
    g_autofree char *parent = lxc_snapshot_parent(directory);
    g_autofree char *current = lxc_snapshot_parent(offer->native);
    g_autoptr(GPtrArray) copies = lxc_snapshot_list_volume_paths(offer->native, name);

    add_snapshot_volumes_to_migration(offer, config, verdict);
    add_former_root_to_migration(offer, config, name, verdict);

    PTR_EACH (const MigrationDisk, disk, offer->disks) {
        guint index;
        g_auto(VolumeHandle) volume = {0};
        g_autofree char *copy =
            lxc_snapshot_path_for_volume(settings, disk->path, name, &volume, NULL);
        if (copy && g_ptr_array_find_with_equal_func(copies, copy, g_str_equal, &index))
            g_ptr_array_remove_index(copies, index);
    }

    if (!config || !lxc_name_valid(name))
        migration_add_obstacle(verdict, "delete it", "its snapshot %s is incomplete", name);
    else if (copies->len)
        migration_add_obstacle(
            verdict, "delete that snapshot first",
            "its snapshot %s needs %s, which is not a snapshot of one of its "
            "current volumes and would stay behind",
            name, (const char *)copies->pdata[0]);

    json_array_append_new(offer->snapshots, snapshot_record_json(&(SnapshotRecord){
                                                name, config, ts, comment, parent,
                                                g_strcmp0(current, name) == 0}));
}

static void describe_snapshots_for_migration(const GuestSettings *settings,
                                             MigrationOffer *offer, MigrationVerdict *verdict)
{
    g_autofree char *clones = g_build_filename(offer->native, "lxc_snapshots", NULL);
    g_autoptr(GError) failure = NULL;
    g_autoptr(GPtrArray) names = lxc_snapshot_names(offer->native, &failure);
    if (!names)
        migration_add_obstacle(verdict, "check the node's file system", "%s", failure->message);
    PTR_EACH (const char, name, names)
        add_snapshot_to_migration_offer(settings, offer, name, verdict);

    if (g_file_test(clones, G_FILE_TEST_EXISTS))
        migration_add_obstacle(verdict, "delete them first", "liblxc clones depend on it");
}

static void check_run_state_fits_migration_mode(const LxcInspection *found,
                                                MigrationOffer *offer,
                                                MigrationVerdict *verdict)
{
    gboolean active = found->summary->state != GUEST_STATE_STOPPED;
    if (offer->mode == MIGRATION_LIVE)
        migration_add_obstacle(verdict, "migrate it with a restart",
                               "containers cannot be migrated live");
    else if (active != (offer->mode == MIGRATION_RESTART))
        migration_add_obstacle(verdict,
                               active ? "shut it down, or migrate it with a restart"
                                      : "migrate it offline",
                               active ? "it is running" : "it is not running");
    if (found->summary->state == GUEST_STATE_PAUSED)
        migration_add_obstacle(verdict, "resume it first", "it is frozen");

    if (active)
        offer->memory = found->summary->memory_max;
    offer->autostart = found->summary->autostart;
}

static MigrationOffer *build_migration_offer(const GuestSettings *settings, const char *native,
                                             const MigrationOptions *options,
                                             MigrationVerdict *verdict, GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return NULL;
    g_autoptr(LxcInspection) found = lxc_inspect(native, error);
    if (!found)
        return NULL;
    g_autoptr(LxcHandle) handle = lxc_open_container_handle(native, error);
    if (!handle)
        return NULL;

    g_autoptr(MigrationOffer) offer = migration_offer_new();
    offer->definition = lxc_config_load(native, error);
    if (!offer->definition)
        return NULL;

    offer->kind = GUEST_KIND_CT;
    offer->id = g_strdup(options->id);
    offer->number = options->number;
    offer->from = g_strdup(options->from);
    offer->storage = g_strdup(options->storage);
    offer->lxc = g_strdup(lxc_get_version());
    offer->cgroup_v2 = !lxc_cgroup_is_v1("memory");
    offer->name = g_strdup(lxc_native_name(native));
    offer->native = g_strdup(native);
    offer->unused = io_read_text("%s/unused", native);
    offer->with_disks = TRUE;
    offer->persistent = TRUE;
    offer->mode = options->mode >= 0                             ? (MigrationMode)options->mode
                  : found->summary->state != GUEST_STATE_STOPPED ? MIGRATION_RESTART
                                                                 : MIGRATION_OFFLINE;

    check_run_state_fits_migration_mode(found, offer, verdict);
    add_volumes_to_migration_offer(handle, offer, verdict);
    describe_snapshots_for_migration(settings, offer, verdict);
    check_all_needed_files_migrate(offer, verdict);
    return g_steal_pointer(&offer);
}

/* ---- at the target ---- */

/* Returns the volume's size limit if the destination storage cannot enforce it, else 0. */
static guint64 get_unenforceable_size_limit(const MigrationDisk *disk,
                                            const MigrationDestination *to)
{
    const StorageDriver *driver = to->kind ? storage_driver_find(to->kind) : NULL;
    if (ext4_layer_is_container_mount(to->path) ||
        (driver &&
         storage_driver_check_support(driver, STORAGE_TREE, STORAGE_CAN_RESIZE, FALSE, NULL)))
        return 0;
    return disk->limit ? disk->limit : disk->unenforced_size;
}

static GString *rewrite_config_volume_paths(const char *config, const MigrationOffer *offer,
                                            const MigrationVerdict *verdict)
{
    GString *text = g_string_new(config);
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(config);
    const char *root = NULL;
    PTR_EACH (const MigrationDisk, disk, offer->disks) {
        const MigrationDestination *to =
            migration_verdict_find_disk_to_copy(verdict, disk->target);
        if (!to || g_str_equal(migration_destination_path(to), disk->path))
            continue;

        if (g_str_equal(disk->target, "rootfs"))
            root = migration_destination_path(to);
        PTR_EACH (const LxcMount, mount, mounts) {
            if (!g_str_equal(mount->source, disk->path))
                continue;
            if (mount->entry)
                lxc_mounts_set_source(text, mount, migration_destination_path(to));
            lxc_mounts_set_unenforced_size(text, mount->inside,
                                           get_unenforceable_size_limit(disk, to));
        }
    }

    /* Set lxc.rootfs.path explicitly, since the old value may come from an included file. */
    if (root)
        lxc_mounts_set_source(text, &(LxcMount){0}, root);
    return text;
}

static gboolean create_parent_snapshot_symlink(const char *directory, const char *parent,
                                               GError **error)
{
    g_autofree char *path = g_build_filename(directory, "parent", NULL);
    return !parent || !lxc_name_valid(parent) || symlink(parent, path) == 0 ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", path);
}

/* Returns the volume that was the root when the snapshot was taken: see former_root.h. */
static const MigrationDisk *find_root_of_snapshot(const MigrationOffer *offer,
                                                  SnapshotRecord record)
{
    g_autofree char *former =
        lxc_snapshot_get_former_root(offer->definition, record.config, record.name);

    PTR_EACH (const MigrationDisk, disk, offer->disks)
        if (g_strcmp0(disk->path, former) == 0)
            return disk;
    return migration_offer_find_disk(offer, "rootfs");
}

static gboolean write_snapshot_record(const GuestSettings *settings,
                                      const MigrationOffer *offer,
                                      const MigrationVerdict *verdict, SnapshotRecord record,
                                      GError **error)
{
    if (!lxc_name_valid(record.name) || !record.config)
        return wire_fail(error, WIRE_ERROR_PARAMS, "%s sent an invalid snapshot record",
                         offer->from);

    g_autofree char *directory = g_build_filename(offer->native, "snaps", record.name, NULL);
    g_autoptr(GString) config = rewrite_config_volume_paths(record.config, offer, verdict);
    g_autoptr(GString) volumes = g_string_new(NULL);
    PTR_EACH (const MigrationDisk, disk, offer->disks) {
        const MigrationDestination *to = migration_verdict_find_disk(verdict, disk->target);
        if (!g_ptr_array_find_with_equal_func(disk->snapshots, record.name, g_str_equal, NULL))
            continue;

        g_auto(VolumeHandle) volume = {0};
        g_autofree char *copy = lxc_snapshot_path_for_volume(
            settings, migration_destination_path(to), record.name, &volume, error);
        if (!copy)
            return FALSE;
        if (disk == find_root_of_snapshot(offer, record))
            lxc_mounts_set_source(config, &(LxcMount){0}, copy);
        else
            g_string_append_printf(volumes, "%s\n", copy);
    }

    if (g_mkdir_with_parents(directory, 0755) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", directory);

    if (!create_parent_snapshot_symlink(directory, record.parent, error))
        return FALSE;
    if (!create_parent_snapshot_symlink(offer->native, record.current ? record.name : NULL,
                                        error))
        return FALSE;

    if (!lxc_snapshot_write_file(directory, "volumes", volumes->len ? volumes->str : NULL,
                                 error))
        return FALSE;
    if (!lxc_snapshot_write_file(directory, "ts", record.ts, error))
        return FALSE;
    if (!lxc_snapshot_write_file(directory, "comment", record.comment, error))
        return FALSE;
    return lxc_snapshot_write_file(directory, "config", config->str, error);
}

static char *build_migrated_container_config(const GuestSettings *settings,
                                             const MigrationOffer *offer,
                                             const MigrationVerdict *verdict, GError **error)
{
    if (!lxc_snapshot_write_file(offer->native, "unused", offer->unused, error))
        return NULL;
    WIRE_EACH (snapshot_record, record, offer->snapshots)
        if (!write_snapshot_record(settings, offer, verdict, record, error))
            return NULL;
    return g_string_free(rewrite_config_volume_paths(offer->definition, offer, verdict), FALSE);
}

/* ---- the container's directory ---- */

static gboolean query_guest_presence(const GuestSettings *settings, const char *native,
                                     GuestPresence *presence, GError **error)
{
    g_autofree char *config = g_build_filename(native, "config", NULL);
    *presence = (GuestPresence){0};
    presence->defined = lxc_check_container_path(settings, native, NULL) &&
                        g_file_test(config, G_FILE_TEST_EXISTS);
    presence->active = presence->defined && lxc_monitor_is_listening(native);
    return TRUE;
}

static gboolean create_directory(const char *native, GError **error)
{
    return mkdir(native, 0770) == 0 ||
           wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create %s", native);
}

/* Writes the configuration, which makes the container exist on this node. */
static gboolean write_config(const char *native, const char *config, GError **error)
{
    /* The root file system is usually below the container's directory, but may be anywhere. */
    g_autofree char *rootfs = lxc_mounts_rootfs_path(config);
    if (!rootfs)
        rootfs = g_build_filename(native, "rootfs", NULL);

    struct stat status = {0};
    /* Take the owner from the ID map: a block volume is not mounted until the container belongs
     * to this node. */
    if (ext4_layer_is_container_mount(rootfs)) {
        const ArchiveIdmap ids = guest_restorer_lxc.read_idmap(config);
        (void)archive_idmap_translate(&ids, ARCHIVE_TO_NODE, FALSE, &status.st_uid);
        (void)archive_idmap_translate(&ids, ARCHIVE_TO_NODE, TRUE, &status.st_gid);
    } else if (stat(rootfs, &status) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "cannot access the container's files, %s, on this node", rootfs);

    /* A node that has never created a container has no subordinate IDs yet. If they cannot be
     * allocated, the start reports it. */
    if (status.st_uid != 0)
        (void)lxc_subid_range_ensure(&(LxcSubidRange){0}, NULL, NULL);

    /* As liblxc creates it: accessible only to the container's root user. */
    if (chown(native, status.st_uid, status.st_gid) < 0 || chmod(native, 0770) < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE,
                               "the owner of the container's directory %s can't be set",
                               native);

    return lxc_snapshot_write_file(native, "config", config, error);
}

/* Idempotent. */
static gboolean rename_container_config_file(const char *native, const char *from,
                                             const char *to, GError **error)
{
    g_auto(Descriptor) directory = open(native, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0 ||
        (renameat2(directory, from, directory, to, RENAME_NOREPLACE) < 0 &&
         (errno != ENOENT || faccessat(directory, to, F_OK, AT_SYMLINK_NOFOLLOW) < 0)))
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s/%s can't be renamed to %s",
                               native, from, to);
    (void)fsync(directory);
    return TRUE;
}

static gboolean remove_container(const GuestSettings *settings, const char *native,
                                 const Job *job, GError **error)
{
    GuestPresence here;
    (void)query_guest_presence(settings, native, &here, NULL);
    if (here.active &&
        !lxc_run_action(settings, native, GUEST_ACTION_STOP, NULL, job, NULL, error))
        return FALSE;
    return !here.defined || rename_container_config_file(native, "config", LXC_MOVED, error);
}

static gboolean reinstate_container_config(const GuestSettings *settings, const char *native,
                                           const char *definition, gboolean autostart,
                                           GError **error)
{
    return rename_container_config_file(native, LXC_MOVED, "config", error);
}

/* Removes the whole directory of a container that is no longer, or not yet, defined. */
static gboolean remove_container_dir_if_no_config(const char *native, GError **error)
{
    g_autofree char *config = g_build_filename(native, "config", NULL);
    if (g_file_test(config, G_FILE_TEST_EXISTS))
        return wire_fail(
            error, WIRE_ERROR_CONFLICT,
            "the directory %s holds a container's config file, and was not deleted", native);
    return dir_tree_remove(native, error);
}

/* Creates the container's directory if needed: its root file system may be on shared storage
 * while the directory is not on this node yet. */
static gboolean define_container(const GuestSettings *settings, const char *native,
                                 const char *definition, gboolean autostart, GError **error)
{
    GuestPresence here;
    gboolean present = g_file_test(native, G_FILE_TEST_IS_DIR);
    (void)query_guest_presence(settings, native, &here, NULL);
    if (here.defined)
        return TRUE;

    if (!present && !create_directory(native, error))
        return FALSE;
    if (write_config(native, definition, error)) {
        guest_passthrough_apply_mappings(&guest_driver_lxc, settings, native);
        return TRUE;
    }

    if (!present)
        (void)remove_container_dir_if_no_config(native, NULL);
    return FALSE;
}

/* Removes the directory of a container that has left this node, unless it holds more than
 * LXC's own files. */
static void remove_container_dir_if_unused(const char *native)
{
    g_autofree char *log = g_strconcat(lxc_native_name(native), ".log", NULL);
    const char *const own[] = {LXC_MOVED,
                               log,
                               "rootfs.dev",
                               "apparmor",
                               "unused",
                               LXC_APPLICATION_LOG,
                               LXC_APPLICATION_OLD_LOG,
                               "application.started",
                               NULL};

    g_autoptr(GPtrArray) files = directory_list(native, NULL);
    if (!files || !g_file_test(native, G_FILE_TEST_IS_DIR))
        return;

    /* Keep the directory if it has other files or snapshots, which need their configuration. */
    PTR_EACH (const char, file, files)
        if (!g_strv_contains(own, file))
            return;
    (void)remove_container_dir_if_no_config(native, NULL);
}

const GuestMigrationOps guest_mover_lxc = {
    .build_offer = build_migration_offer,
    .check = lxc_migration_check,
    .create_directory = create_directory,
    .remove_undefined = remove_container_dir_if_no_config,
    .build_target_definition = build_migrated_container_config,
    .define = define_container,
    .probe_presence = query_guest_presence,
    .remove = remove_container,
    .undo_remove = reinstate_container_config,
    .remove_if_empty = remove_container_dir_if_unused,
};

/* ---- replication ---- */

/* A snapshot of a volume that the container no longer has cannot be replicated. */
static gboolean is_snapshot_volume_attached(const char *native, const char *name,
                                            const char *definition)
{
    g_autoptr(GPtrArray) copies = lxc_snapshot_list_volume_paths(native, name);
    g_autofree char *origin =
        copies->len ? lxc_snapshot_origin_volume(copies->pdata[0], name) : NULL;
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(definition);
    return origin && lxc_mounts_find_source(mounts, origin);
}

static gboolean describe_container(const GuestSettings *settings, const char *native,
                                   gboolean with_snapshots, GuestDescription *description,
                                   GError **error)
{
    g_autofree char *definition =
        guest_driver_lxc.get_definition(settings, native, TRUE, error);
    if (!definition)
        return FALSE;

    json_t *records;
    if (with_snapshots)
        records = lxc_snapshot_records_read(native, error);
    else
        records = json_pack("{s:{}}", "snapshots");
    if (!records)
        return FALSE;

    json_t *snapshots = json_object_get(records, "snapshots"), *stamps = json_object();
    g_autoptr(json_t) all = json_copy(snapshots);
    JSON_MEMBERS (name, record, all)
        if (is_snapshot_volume_attached(native, name, definition))
            wire_set_string(stamps, name, wire_get_string(record, "ts", ""));
        else
            json_object_del(snapshots, name);

    *description = (GuestDescription){.definition = g_steal_pointer(&definition),
                                      .snapshots = stamps,
                                      .records = records,
                                      .files = g_ptr_array_new()};
    return TRUE;
}

static char *rename_definition(const char *definition, const char *native, const char *name,
                               GError **error)
{
    g_autofree char *renamed = guest_driver_lxc.renamed_native_id(native, name);
    return lxc_config_rewrite_container_dir(definition, native, renamed);
}

/* Call only while no container is defined at `native`. Keeps the snapshot records of a deleted
 * container, since nothing else describes its snapshots. A migrated one's are not kept. */
static gboolean preserve_orphaned_snapshot_records(const char *native, GError **error)
{
    gboolean deleted = FALSE, moved = FALSE;
    g_autoptr(GPtrArray) names = directory_list(native, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        deleted |= g_str_has_prefix(name, LXC_DELETED);
        moved |= g_str_equal(name, LXC_MOVED);
    }
    return !deleted || moved || lxc_set_aside_stale_snapshot_records(native, error);
}

static gboolean write_snapshot_records(const char *native, const json_t *records,
                                       GError **error)
{
    if (!preserve_orphaned_snapshot_records(native, error))
        return FALSE;
    if (!records)
        return TRUE;

    g_autofree char *moved = g_build_filename(native, LXC_MOVED, NULL);
    if (!dir_tree_remove(moved, error))
        return FALSE;
    return lxc_snapshot_records_write(native, records, error);
}

/* Removes the container's directory, including the snapshot records: the node that now has the
 * guest has its own. */
static gboolean remove_leftover_container_dir(const char *native, GError **error)
{
    if (!preserve_orphaned_snapshot_records(native, error) ||
        !lxc_snapshot_records_write(native, NULL, error))
        return FALSE;
    remove_container_dir_if_unused(native);
    return TRUE;
}

static gboolean run_while_frozen(const GuestSettings *settings, const char *native,
                                 const Job *job,
                                 gboolean (*still)(gpointer user, GError **error),
                                 gpointer user, GError **error)
{
    g_autoptr(json_t) note = json_pack("{s:b}", "frozen", 1);
    if (!lxc_check_container_path(settings, native, error))
        return FALSE;
    g_autoptr(LxcHandle) handle = lxc_open_container_handle(native, error);
    if (!handle)
        return FALSE;
    if (g_strcmp0(handle->state(handle), "RUNNING") != 0)
        return still(user, error);

    if (!job_save_journal(job, note, error))
        return FALSE;
    if (!lxc_freezer_freeze(handle, error))
        return FALSE;

    gboolean ok = still(user, error);
    if (!lxc_freezer_thaw(handle, ok ? error : NULL))
        return FALSE;
    return job_save_journal(job, NULL, ok ? error : NULL) && ok;
}

const GuestReplicator guest_replicator_lxc = {.snapshot_prefix = "",
                                              .describe = describe_container,
                                              .rename = rename_definition,
                                              .records = lxc_snapshot_records_read_as_text,
                                              .write_snapshot_records = write_snapshot_records,
                                              .remove_leftovers = remove_leftover_container_dir,
                                              .run_while_paused = run_while_frozen};
