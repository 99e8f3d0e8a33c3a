/* Saving a container's files, and bringing them back beside the old one.
 *
 * Where its volumes are subvolumes of btrfs, one that runs is read from snapshots of them.
 * Else, and where a snapshot lacks nested subvolumes or mounts, it is read twice: first while
 * it works, then, frozen for a moment, only what has changed since. So the backup is as of one
 * moment, and the pause is short: after half a minute the container goes on in any case.
 */
#include "backend/guest/backup.h"
#include "backend/backup/archive.h"
#include "backend/guest/fields.h"
#include "backend/guest/guard.h"
#include "backend/guest/lxc/act.h"
#include "backend/guest/lxc/config.h"
#include "backend/guest/lxc/mounts.h"
#include "backend/guest/lxc/move_check.h"
#include "backend/proc/program.h"
#include "backend/storage/copy.h"
#include "backend/storage/subvolume.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <mntent.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#define METADATA ".mpxar.didx"
#define PAYLOAD  ".ppxar.didx"
#define STAMPS   ".stamps.didx"

enum { SUBVOLUME_INODE = 256, PASSES_MAX = 3, TOOL_SECONDS = 30, ZFS_MAGIC = 0x2fc12fc1 };
static const gint64 PAUSE_MAX_US = 30000000;

/* The file of the mount in that place of lxc_mounts_read(). */
static char *file_name(guint place, const char *ending)
{
    return place ? g_strdup_printf("mp%u%s", place - 1, ending)
                 : g_strconcat("root", ending, NULL);
}

/* ---- saving ---- */

/* A volume, and how it was when it was read last: by the backup before, or by a first pass. */
typedef struct {
    const LxcMount *mount;
    guint place;
    int directory;
    guint64 volume;
    gint64 settled;
    Archive archive;
    GPtrArray *omitted;
    ArchiveStats stats;
} Tree;

static void tree_free(gpointer data)
{
    Tree *tree = data;
    archive_clear(&tree->archive);
    g_ptr_array_unref(tree->omitted);
    if (tree->directory >= 0)
        (void)close(tree->directory);
    g_free(tree);
}

typedef struct {
    GuestBackup *backup;
    LxcHandle *handle;
    GPtrArray *trees;
    json_t *limits; /* for BackupInfo */
} Saving;

static gboolean open_tree_at(Tree *tree, const char *path, GError **error)
{
    if (tree->directory >= 0)
        (void)close(tree->directory);
    tree->directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (tree->directory < 0)
        wire_error_set(error, WIRE_ERROR_UNAVAILABLE, "%s can't be read: %s", path,
                       g_strerror(errno));
    return tree->directory >= 0;
}

/* The size limit of a volume that is a ZFS dataset or a btrfs subvolume; 0: it has none. */
static gint64 read_limit(const Tree *tree)
{
    struct statfs system;
    struct statx status;
    g_autofree char *output = NULL;
    const char *path = tree->mount->source;
    const char *argv[] = {"zfs", "get", "-Hp", "-o", "value", "refquota", path, NULL};
    if (fstatfs(tree->directory, &system) == 0 && system.f_type == ZFS_MAGIC &&
        statx(tree->directory, "", AT_EMPTY_PATH, 0, &status) == 0 &&
        status.stx_attributes & STATX_ATTR_MOUNT_ROOT &&
        program_run(argv, TOOL_SECONDS, &output, NULL))
        return g_ascii_strtoll(output, NULL, 10);
    return (gint64)storage_tree_limit(path);
}

static BackupIndex *known_index(const GuestBackup *backup, guint place, const char *ending)
{
    g_autofree char *name = file_name(place, ending);
    return guest_backup_known(backup, name);
}

static gboolean open_trees(Saving *saving, const GPtrArray *mounts, GError **error)
{
    GuestBackup *backup = saving->backup;
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        if (!mount->own) {
            job_log(backup->job, "%s is not saved: it is the node's directory %s",
                    mount->inside, mount->source);
            continue;
        }
        Tree *tree = g_new(Tree, 1);
        *tree = (Tree){mount, i, -1, .omitted = g_ptr_array_new_with_free_func(g_free)};
        g_ptr_array_add(saving->trees, tree);
        if (!open_tree_at(tree, mount->source, error))
            return FALSE;
        g_autofree char *name = file_name(i, "");
        json_object_set_new(saving->limits, name, json_integer(read_limit(tree)));
        tree->volume = archive_volume(tree->directory);
        Archive *old = &tree->archive;
        old->session = backup->before ? backup->before->session : NULL;
        old->stamps = known_index(backup, i, STAMPS);
        old->metadata = old->stamps ? known_index(backup, i, METADATA) : NULL;
        old->payload = old->metadata ? known_index(backup, i, PAYLOAD) : NULL;
    }
    return TRUE;
}

/* It may take long, so never while the container is frozen. */
static void flush_trees(const Saving *saving)
{
    for (guint i = 0; i < saving->trees->len; i++) {
        Tree *tree = saving->trees->pdata[i];
        tree->settled = archive_settle(tree->directory);
    }
}

/* One pass over all of them. from, to: percent. */
static gboolean read_trees(Saving *saving, double from, double to, GError **error)
{
    GuestBackup *backup = saving->backup;
    double share = (to - from) / saving->trees->len;
    for (guint i = 0; i < saving->trees->len; i++) {
        Tree *tree = saving->trees->pdata[i];
        g_auto(Archive) before = tree->archive;
        const ArchiveSource source = {.directory = tree->directory,
                                      .volume = tree->volume,
                                      .settled = tree->settled,
                                      .before = before.payload ? &before : NULL,
                                      .use_all = from > 0,
                                      .session = backup->writer->session,
                                      .packer = backup->packer,
                                      .job = backup->job,
                                      .from = from + share * i,
                                      .to = from + share * (i + 1),
                                      .expected = before.payload ? before.payload->size : 0,
                                      .omitted = tree->omitted};
        g_ptr_array_set_size(tree->omitted, 0);
        tree->stats = (ArchiveStats){0};
        gboolean good = archive_write(&source, &tree->archive, &tree->stats, error);
        if (!packer_wait(backup->packer, good ? error : NULL) || !good)
            return FALSE;
        backup->info.read += (gint64)tree->stats.read;
    }
    return TRUE;
}

typedef struct {
    LxcHandle *handle;
    const Job *job;
    gint64 start;
} Pause;

static gboolean has_to_end(gpointer user)
{
    const Pause *pause = user;
    return g_get_monotonic_time() - pause->start > PAUSE_MAX_US ||
           !job_continue(pause->job, NULL);
}

static void let_go(gpointer user)
{
    const Pause *pause = user;
    if (lxc_act_thaw(pause->handle))
        job_warn(pause->job,
                 "the container was resumed before all its changes were read, so the "
                 "backup may not show one single moment: is the backup storage slow?");
}

/* Does the work while the container stands still. The container goes on whatever happens. */
static gboolean while_frozen(Saving *saving, gboolean (*work)(Saving *saving, GError **error),
                             GError **error)
{
    LxcHandle *handle = saving->handle;
    const Job *job = saving->backup->job;
    if (!guest_backup_note(saving->backup, json_pack("{s:b}", "frozen", 1), error))
        return FALSE;
    if (!handle->freeze(handle)) {
        lxc_act_fail(handle, "frozen for a moment", error);
        return FALSE;
    }
    Pause pause = {handle, job, g_get_monotonic_time()};
    GuestGuard *guard = guest_guard_start(has_to_end, let_go, &pause);
    gboolean good = work(saving, error);
    gboolean thawed = guest_guard_stop(guard) || lxc_act_thaw(handle);
    job_log(job, "it stood still for %.1f s",
            (double)(g_get_monotonic_time() - pause.start) / G_USEC_PER_SEC);
    if (!thawed && good)
        lxc_act_fail(handle, "resumed", error);
    return good && thawed;
}

static gboolean read_again(Saving *saving, GError **error)
{
    return read_trees(saving, 90, 97, error);
}

/* ---- from snapshots ---- */

static gboolean has_mounts_below(const char *source)
{
    g_autofree char *real = realpath(source, NULL);
    g_autofree char *prefix = g_strconcat(real ? real : source, "/", NULL);
    FILE *table = setmntent("/proc/self/mounts", "re");
    struct mntent entry;
    char line[2 * PATH_MAX];
    gboolean found = !table;
    while (!found && getmntent_r(table, &entry, line, sizeof line))
        found = g_str_has_prefix(entry.mnt_dir, prefix);
    if (table)
        (void)endmntent(table);
    return found;
}

static gboolean are_subvolumes(const Saving *saving)
{
    struct statx status;
    for (guint i = 0; i < saving->trees->len; i++) {
        const Tree *tree = saving->trees->pdata[i];
        int directory = tree->directory;
        /* The snapshot lies beside it, which must be the same file system. */
        if (!subvolume_is_here(directory) || has_mounts_below(tree->mount->source) ||
            statx(directory, "", AT_EMPTY_PATH, STATX_INO, &status) < 0 ||
            status.stx_ino != SUBVOLUME_INODE || status.stx_attributes & STATX_ATTR_MOUNT_ROOT)
            return FALSE;
    }
    return TRUE;
}

/* Removes the snapshot beside a volume, and takes a new one of `from` unless that is -1. The
 * path of that one, or NULL with errno. */
static char *renew_snapshot(const LxcMount *mount, int from)
{
    g_autofree char *above = g_path_get_dirname(mount->source),
                    *base = g_path_get_basename(mount->source);
    g_autofree char *name = g_strconcat(".gantry-backup-", base, NULL);
    int folder = open(above, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder < 0)
        return NULL;
    if (subvolume_is_here(folder))
        (void)subvolume_destroy(folder, name);
    int problem = from < 0 ? ENOENT : subvolume_copy(folder, name, from, TRUE);
    (void)close(folder);
    errno = problem;
    return problem ? NULL : g_build_filename(above, name, NULL);
}

static void remove_snapshots(const GPtrArray *mounts)
{
    for (guint i = 0; i < mounts->len; i++)
        if (((const LxcMount *)mounts->pdata[i])->own)
            g_free(renew_snapshot(mounts->pdata[i], -1));
}

static gboolean take_snapshots(Saving *saving, GError **error)
{
    for (guint i = 0; i < saving->trees->len; i++) {
        Tree *tree = saving->trees->pdata[i];
        g_autofree char *path = renew_snapshot(tree->mount, tree->directory);
        if (!path)
            wire_error_set(error, WIRE_ERROR_STORAGE, "btrfs takes no snapshot of %s: %s",
                           tree->mount->source, g_strerror(errno));
        if (!path || !open_tree_at(tree, path, error))
            return FALSE;
    }
    job_log(saving->backup->job, "its files are read from a snapshot");
    return TRUE;
}

static gboolean snapshots_were_whole(const Saving *saving)
{
    for (guint i = 0; i < saving->trees->len; i++)
        if (((const Tree *)saving->trees->pdata[i])->stats.hollow > 0)
            return FALSE;
    return TRUE;
}

static gboolean leave_snapshots(Saving *saving, GError **error)
{
    job_log(saving->backup->job,
            "a snapshot lacks nested subvolumes: the container is read again");
    for (guint i = 0; i < saving->trees->len; i++) {
        Tree *tree = saving->trees->pdata[i];
        if (!open_tree_at(tree, tree->mount->source, error))
            return FALSE;
    }
    return TRUE;
}

/* ---- the whole ---- */

static gboolean is_running(const Saving *saving)
{
    return g_strcmp0(saving->handle->state(saving->handle), "RUNNING") == 0;
}

/* If the last pass met nothing newer than its beginning, it has read the trees as they were
 * then. */
static gboolean has_changed_since(const Saving *saving, gint64 time)
{
    for (guint i = 0; i < saving->trees->len; i++) {
        const ArchiveStats *stats = &((const Tree *)saving->trees->pdata[i])->stats;
        if (stats->newest > time || stats->torn > 0)
            return TRUE;
    }
    return FALSE;
}

/* Somebody may start or stop the container during any pass. */
static gboolean read_all(Saving *saving, GError **error)
{
    double done = 0;
    if (is_running(saving) && are_subvolumes(saving)) {
        flush_trees(saving);
        if (!while_frozen(saving, take_snapshots, error) || !read_trees(saving, 0, 90, error))
            return FALSE;
        if (snapshots_were_whole(saving))
            return TRUE;
        if (!leave_snapshots(saving, error))
            return FALSE;
        done = 90;
    }
    for (int pass = 0; pass < PASSES_MAX; pass++) {
        gint64 now = g_get_real_time();
        flush_trees(saving);
        if (!read_trees(saving, pass ? 90 : done, 90, error))
            return FALSE;
        if (is_running(saving))
            return while_frozen(saving, read_again, error);
        if (!has_changed_since(saving, now))
            return TRUE;
    }
    job_warn(saving->backup->job,
             "the container does not run, but its files keep changing or have times in the "
             "future: the backup may not show one single moment");
    return TRUE;
}

static gboolean add_index(const GuestBackup *backup, guint place, const char *ending,
                          const BackupIndex *index, GError **error)
{
    g_autofree char *name = file_name(place, ending);
    return backup_writer_add_index(backup->writer, name, index, error);
}

static gboolean finish(const Saving *saving, GError **error)
{
    GuestBackup *backup = saving->backup;
    for (guint i = 0; i < saving->trees->len; i++) {
        const Tree *tree = saving->trees->pdata[i];
        backup->info.size += (gint64)tree->stats.bytes;
        if (tree->stats.torn > 0)
            job_warn(backup->job, "%u files changed while they were read", tree->stats.torn);
        for (guint k = 0; k < tree->omitted->len; k++)
            job_warn(backup->job, "the backup lacks what is in %s/%s",
                     tree->place ? tree->mount->inside : "", (char *)tree->omitted->pdata[k]);
        if (!add_index(backup, tree->place, METADATA, tree->archive.metadata, error) ||
            !add_index(backup, tree->place, PAYLOAD, tree->archive.payload, error) ||
            !add_index(backup, tree->place, STAMPS, tree->archive.stamps, error))
            return FALSE;
    }
    return guest_backup_finish(backup, error);
}

static LxcHandle *open_container(const GuestSettings *settings, const char *native,
                                 char **config, GError **error)
{
    const char *path;
    g_autofree char *name = NULL;
    int directory = lxc_native_split(settings, native, &path, &name, error)
                        ? lxc_directory_open(path, name, error)
                        : -1;
    if (directory < 0)
        return NULL;
    *config = lxc_config_read(directory, error);
    (void)close(directory);
    return *config ? lxc_handle_open(path, name, error) : NULL;
}

/* A file that the configuration includes may name the root file system. */
static char *with_root(LxcHandle *handle, const char *config)
{
    g_autofree char *own = lxc_config_find(config, "lxc.rootfs.path");
    g_autofree char *root = own ? NULL : lxc_handle_item(handle, "lxc.rootfs.path");
    return root ? lxc_config_set(config, "lxc.rootfs.path", root) : g_strdup(config);
}

static gboolean lxc_backup(const GuestSettings *settings, const char *native,
                           GuestBackup *backup, GError **error)
{
    g_autofree char *written = NULL;
    g_autoptr(LxcHandle) handle = open_container(settings, native, &written, error);
    if (!handle)
        return FALSE;
    g_autofree char *config = with_root(handle, written);
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(config);
    g_autoptr(GPtrArray) trees = g_ptr_array_new_with_free_func(tree_free);
    g_autoptr(json_t) limits = json_object();
    Saving saving = {backup, handle, trees, limits};
    if (!lxc_mounts_find(mounts, "/"))
        return wire_fail(
            error, WIRE_ERROR_UNAVAILABLE,
            "only containers whose root file system is a directory can be saved so far");
    g_autofree char *uuid = lxc_config_uuid(config);
    backup->info.uuid = uuid;
    backup->info.limits = limits;
    gboolean good = backup_writer_add_blob(backup->writer, "lxc.conf.blob", config,
                                           strlen(config), error) &&
                    open_trees(&saving, mounts, error) && read_all(&saving, error) &&
                    finish(&saving, error);
    remove_snapshots(mounts);
    return good;
}

static gboolean lxc_backup_recover(const GuestSettings *settings, const char *native,
                                   const json_t *note, const Job *job, GError **error)
{
    g_autofree char *config = NULL;
    g_autoptr(LxcHandle) handle = wire_get_boolean(note, "frozen", FALSE)
                                      ? open_container(settings, native, &config, NULL)
                                      : NULL;
    if (!handle)
        return TRUE;
    if (handle->is_running(handle) && !lxc_act_thaw(handle)) {
        lxc_act_fail(handle, "resumed", error);
        return FALSE;
    }
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(config);
    remove_snapshots(mounts);
    return TRUE;
}

/* ---- bringing it back ---- */

/* It gets other MACs; one that takes another's place has that one's (present: its
 * configuration, or NULL). Fixed addresses stay, which is said. */
static void choose_addresses(const GuestRestore *restore, GString *config, const char *present)
{
    if (restore->same_macs && !present)
        return;
    for (guint i = 0; i < GUEST_CARDS_MAX; i++) {
        g_autofree char *key = g_strdup_printf("lxc.net.%u.hwaddr", i);
        g_autofree char *saved = lxc_config_find(config->str, key), *fresh = guest_mac_new();
        g_autofree char *own = present ? lxc_config_find(present, key) : NULL;
        g_autofree char *changed =
            saved ? lxc_config_set(config->str, key, own ? own : fresh) : NULL;
        if (changed)
            g_string_assign(config, changed);
    }
    if (!present && g_regex_match_simple("address.*/[0-9]", config->str, 0, 0))
        json_array_append_new(
            restore->remarks,
            json_string(
                "it has the same fixed addresses as the old one: change them before both run"));
}

static BackupIndex *load_index(const GuestRestore *restore, guint place, const char *ending,
                               GError **error)
{
    g_autofree char *name = file_name(place, ending);
    return backup_reader_index(restore->backup, name, error);
}

static gboolean unpack(const GuestRestore *restore, guint place, const char *files,
                       GError **error)
{
    g_autoptr(BackupIndex) metadata = load_index(restore, place, METADATA, error);
    g_autoptr(BackupIndex) payload =
        metadata ? load_index(restore, place, PAYLOAD, error) : NULL;
    if (!payload)
        return FALSE;
    g_autoptr(ChunkReader) first = chunk_reader_new(restore->backup->session, metadata);
    g_autoptr(ChunkReader) second = chunk_reader_new(restore->backup->session, payload);
    g_autoptr(ArchiveReader) reader = archive_reader_new(first, second);
    int directory = open(files, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    gboolean good = archive_unpack(reader, directory, restore->salvage, restore->job, error);
    if (good && syncfs(directory) != 0) {
        wire_error_set(error, WIRE_ERROR_STORAGE, "%s can't be brought to the disk: %s", files,
                       g_strerror(errno));
        good = FALSE;
    }
    (void)close(directory);
    return good;
}

/* After its files are there: they may take more space than they did, without compression or
 * shared extents. */
static void restore_limit(const GuestRestore *restore, guint place, const LxcMount *mount)
{
    g_autofree char *name = file_name(place, "");
    g_autoptr(GError) failure = NULL;
    gint64 limit = wire_get_integer(backup_info(restore->backup->manifest).limits, name, 0);
    if (limit <= 0 || restore->resize(restore, STORAGE_TREE, (guint64)limit, &failure))
        return;
    g_autofree char *size = g_format_size_full((guint64)limit, G_FORMAT_SIZE_IEC_UNITS);
    job_warn(restore->job, "volume %s has lost its size limit of %s: %s", mount->inside, size,
             failure->message);
}

/* newuidmap lets root map only the ids that a file of the node gives to it. */
static void grant_range(const GuestRestore *restore, gboolean users, guint64 first,
                        guint64 count)
{
    const char *path = users ? "/etc/subuid" : "/etc/subgid";
    g_autofree char *given = NULL;
    g_autoptr(GError) failure = NULL;
    if (g_file_get_contents(path, &given, NULL, NULL) && lxc_subids_hold(given, first, count))
        return;
    g_autofree char *range =
        g_strdup_printf("%" G_GUINT64_FORMAT "-%" G_GUINT64_FORMAT, first, first + count - 1);
    const char *argv[] = {"usermod", users ? "--add-subuids" : "--add-subgids", range, "root",
                          NULL};
    if (program_run(argv, TOOL_SECONDS, NULL, &failure))
        job_warn(
            restore->job,
            "the container needs the ids %s, which %s now gives to root: check that it gives "
            "them to no other user",
            range, path);
    else
        job_warn(restore->job,
                 "the container can't start before %s gives the ids %s to root: %s", path,
                 range, failure->message);
}

/* A line is "u 0 100000 65536": kind, first id inside, first id outside, how many. */
static void grant_ids(const GuestRestore *restore, const char *config)
{
    g_auto(GStrv) maps = lxc_config_all(config, "lxc.idmap");
    for (char **map = maps; *map; map++) {
        g_auto(GStrv) fields = g_regex_split_simple("[ \t]+", *map, G_REGEX_RAW, 0);
        guint64 first, count;
        if (g_strv_length(fields) == 4 &&
            g_ascii_string_to_unsigned(fields[2], 10, 1, G_MAXUINT32, &first, NULL) &&
            g_ascii_string_to_unsigned(fields[3], 10, 1, G_MAXUINT32, &count, NULL))
            grant_range(restore, *fields[0] == 'u', first, count);
    }
}

/* Who the container's root is on the node. */
static unsigned root_user(const char *config)
{
    g_auto(GStrv) maps = lxc_config_all(config, "lxc.idmap");
    for (char **map = maps; *map; map++)
        if (g_str_has_prefix(*map, "u 0 "))
            return (unsigned)g_ascii_strtoull(*map + strlen("u 0 "), NULL, 10);
    return 0;
}

/* Hooks, scripts, and included files that may have some; but not those that come with LXC. */
static gboolean check_programs(const GuestRestore *restore, const char *config, GError **error)
{
    static const char program[] = "^\\s*lxc\\.(hook|include|net\\S*script)";
    static const char shipped[] = "^[^=]*=\\s*/usr/share/lxc(fs)?(/\\w[\\w.-]*)+/?\\s*$";
    g_autofree char *valid = g_utf8_make_valid(config, -1);
    g_auto(GStrv) lines = g_strsplit_set(valid, "\r\n", -1);
    for (char **line = lines; *line; line++)
        if (g_regex_match_simple(program, *line, 0, 0) &&
            !g_regex_match_simple(shipped, *line, 0, 0))
            return guest_restore_permits(restore, *line, error);
    return TRUE;
}

/* Fills new volumes; the configuration that names them. */
static GString *restore_files(const GuestRestore *restore, const char *present, GError **error)
{
    g_autoptr(GBytes) blob = backup_reader_blob(restore->backup, "lxc.conf.blob", error);
    if (!blob)
        return NULL;
    g_autofree char *text = g_strndup(g_bytes_get_data(blob, NULL), g_bytes_get_size(blob));
    if (!check_programs(restore, text, error))
        return NULL;
    g_autoptr(GString) config = g_string_new(text);
    g_autoptr(GPtrArray) mounts = lxc_mounts_read(config->str);
    const StorageWish wish = {
        .format = STORAGE_TREE, .uid = root_user(config->str), .gid = root_user(config->str)};
    for (guint i = 0; i < mounts->len; i++) {
        const LxcMount *mount = mounts->pdata[i];
        g_auto(StorageAddress) address = {0};
        if (!mount->own) {
            job_log(restore->job, "%s is the node's directory %s, which no backup has",
                    mount->inside, mount->source);
            continue;
        }
        if (!restore->make(restore, GUEST_VOLUME_ROOT, mount->source, wish, &address, error) ||
            !unpack(restore, i, address.path, error))
            return NULL;
        restore_limit(restore, i, mount);
        lxc_mounts_move(config, mount, address.path);
    }
    grant_ids(restore, config->str);
    choose_addresses(restore, config, present);
    const char *old = backup_info(restore->backup->manifest).native;
    g_autofree char *moved =
        lxc_config_move(config->str, old && *old ? old : restore->native, restore->native);
    return g_string_new(moved);
}

/* lxc_config_create() gives a fresh one, under which retention would take it for another guest.
 */
static void restore_uuid(const GuestRestore *restore)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *path = g_path_get_dirname(restore->native);
    int directory = lxc_directory_open(path, restore->name, &failure);
    g_autofree char *fresh = directory < 0 ? NULL : lxc_config_read(directory, &failure);
    g_autofree char *own = fresh ? lxc_config_set_uuid(fresh, restore->uuid) : NULL;
    if (!own || !lxc_config_write(directory, fresh, own, &failure))
        job_warn(restore->job, "the container has a new UUID: %s", failure->message);
    if (directory >= 0)
        (void)close(directory);
}

static gboolean restore_beside(const GuestRestore *restore, GError **error)
{
    if (!lxc_name_valid(restore->name) || (rmdir(restore->native) < 0 && errno != ENOENT))
        return wire_fail_field(error, WIRE_ERROR_CONFLICT, "name",
                               "%s can't be a new container: choose another name",
                               restore->native);
    g_autoptr(GString) config = restore_files(restore, NULL, error);
    /* It would come up beside the old one, with that one's address. */
    g_autofree char *text = config ? lxc_config_drop(config->str, "lxc.start.auto", "1") : NULL;
    if (!text || !lxc_config_create(restore->native, text, error))
        return FALSE;
    if (restore->uuid)
        restore_uuid(restore);
    return TRUE;
}

/* Its configuration names the new files from one moment to the next, and the old ones stay. */
static gboolean restore_over(const GuestSettings *settings, const GuestRestore *restore,
                             GError **error)
{
    g_autofree char *before = NULL, *path = g_path_get_dirname(restore->native);
    g_autoptr(LxcHandle) handle = open_container(settings, restore->native, &before, error);
    g_autoptr(GPtrArray) snapshots = lxc_snapshot_names(restore->native);
    if (!handle)
        return FALSE;
    if (g_strcmp0(handle->state(handle), "STOPPED") != 0 || snapshots->len > 0)
        return wire_fail(
            error, WIRE_ERROR_STATE,
            snapshots->len > 0
                ? "container '%s' has snapshots, which belong to its files as they are: "
                  "delete them first, or restore the backup as a new container"
                : "container '%s' is not off: shut it down first",
            restore->name);
    g_autoptr(GString) config = restore_files(restore, before, error);
    int directory = config ? lxc_directory_open(path, restore->name, error) : -1;
    if (directory < 0)
        return FALSE;
    gboolean good = lxc_config_write(directory, before, config->str, error);
    (void)close(directory);
    g_autoptr(GPtrArray) old = lxc_mounts_read(before);
    for (guint i = 0; good && i < old->len; i++) {
        const LxcMount *mount = old->pdata[i];
        if (mount->own)
            job_log(restore->job,
                    "the old files stay in %s, unused: remove them when you are sure",
                    mount->source);
    }
    return good;
}

static gboolean lxc_restore(const GuestSettings *settings, const GuestRestore *restore,
                            GError **error)
{
    return restore->over ? restore_over(settings, restore, error)
                         : restore_beside(restore, error);
}

const GuestSaver guest_saver_lxc = {
    .definition = "lxc.conf.blob",
    .save = lxc_backup,
    .save_recover = lxc_backup_recover,
    .restore = lxc_restore,
};
