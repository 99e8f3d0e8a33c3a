/* The backups of a datastore, one directory each. A backup is complete once it has a manifest,
 * which is written last and removed first. */
#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/datastore/private.h"
#include "backend/backup/name.h"
#include "backend/backup/pxar/tree.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/base/text.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PROTECTED ".protected"
#define OWNER     "root@pam\n"

enum { NAMESPACES_MAX = 7 };

typedef struct {
    BackupSession base;
    const Job *job;
    int directory, lock; /* -1: none yet */
    gboolean unfinished; /* the session is writing a backup, and has not finished it yet */
    GArray *chunks;      /* of ChunkDigest: what the written indexes refer to; may be NULL */
} Session;

static gboolean fail_with_errno(GError **error, const char *what, const char *name)
{
    return wire_fail_errno(error, WIRE_ERROR_STORAGE, "can't %s the backup %s", what, name);
}

static int open_backup(const BackupStore *store, const char *name, GError **error)
{
    if (!backup_name_split(name, NULL, NULL, error))
        return -1;

    int directory = file_tree_open_directory(store_as_datastore(store)->directory, name);
    if (directory < 0 && errno == ENOENT)
        wire_error_set(error, WIRE_ERROR_NOT_FOUND, "there is no backup %s", name);
    else if (directory < 0)
        wire_error_set_errno(error, datastore_error_code(errno), "can't open the backup %s",
                             name);
    return directory;
}

/* ---- listing backups ---- */

/* `space` is the namespace prefix: "" or "ns/a/". */
static gboolean collect_backup_groups(const Datastore *store, const char *space, guint depth,
                                      GPtrArray *groups, GError **error)
{
    static const char *const types[] = {"vm", "ct", "host"};
    for (size_t i = 0; i < G_N_ELEMENTS(types); i++) {
        g_autofree char *path = g_strconcat(space, types[i], NULL);
        g_autoptr(GPtrArray) ids = datastore_list_directory(store, path, error);
        if (!ids)
            return FALSE;
        PTR_EACH (const char, id, ids) {
            g_autofree char *group = g_strconcat(path, "/", id, NULL);
            if (backup_group_is_valid(group))
                g_ptr_array_add(groups, g_steal_pointer(&group));
        }
    }

    g_autofree char *below = g_strconcat(space, "ns", NULL);
    g_autoptr(GPtrArray) spaces = datastore_list_directory(store, below, error);
    for (guint i = 0; spaces && i < spaces->len && depth < NAMESPACES_MAX; i++) {
        g_autofree char *inner = g_strconcat(below, "/", spaces->pdata[i], "/", NULL);
        if (!collect_backup_groups(store, inner, depth + 1, groups, error))
            return FALSE;
    }
    return spaces != NULL;
}

static gboolean datastore_list_groups(BackupStore *store, GPtrArray *groups, GError **error)
{
    return collect_backup_groups(store_as_datastore(store), "", 0, groups, error);
}

/* The link count or the size tells two changes within one clock tick apart. */
static char *datastore_stamp_group(BackupStore *store, const char *group)
{
    struct stat status;
    if (fstatat(store_as_datastore(store)->directory, group, &status, AT_SYMLINK_NOFOLLOW) < 0)
        return NULL;

    return g_strdup_printf("%jd.%ld %ju %jd", (intmax_t)status.st_ctim.tv_sec,
                           status.st_ctim.tv_nsec, (uintmax_t)status.st_nlink,
                           (intmax_t)status.st_size);
}

static GBytes *read_manifest(int directory, GError **error)
{
    return datastore_file_read(directory, BACKUP_MANIFEST, blob_max_size(BACKUP_FILE_MAX),
                               error);
}

/* A backup counts as protected if the check fails. */
static gboolean is_protected(int directory)
{
    return faccessat(directory, PROTECTED, F_OK, AT_SYMLINK_NOFOLLOW) == 0 || errno != ENOENT;
}

static Backup *read_backup(const BackupStore *store, const char *group, gint64 time,
                           GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *name = backup_name_from_group_and_time(group, time);
    g_auto(Descriptor) directory = open_backup(store, name, &failure);
    g_autoptr(GBytes) manifest = NULL;
    if (directory >= 0)
        manifest = read_manifest(directory, &failure);

    g_autoptr(Backup) backup = backup_new(group, time, manifest);
    if (failure && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        backup_set_problem(backup, failure);
    backup->is_protected = directory >= 0 && is_protected(directory);

    if (!failure || !backup_error_is_outage(failure))
        return g_steal_pointer(&backup);
    return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "backup %s in %s: %s", name,
                          store->label, failure->message);
}

static gboolean datastore_list_backups(BackupStore *store, const char *group,
                                       GPtrArray *backups, GError **error)
{
    g_autoptr(GPtrArray) names =
        datastore_list_directory(store_as_datastore(store), group, error);
    if (!names)
        return FALSE;

    for (guint i = names->len; i-- > 0;) {
        gint64 time = backup_time_parse(names->pdata[i]);
        if (time <= 0)
            continue;
        Backup *backup = read_backup(store, group, time, error);
        if (!backup)
            return FALSE;
        g_ptr_array_add(backups, backup);
    }
    return TRUE;
}

/* ---- changing backups ---- */

/* Opens and locks a backup's directory, so that a manifest cannot be written into a backup that
 * is being removed. Proceeds without the lock if directories cannot be locked. Fails with
 * WIRE_ERROR_BUSY while the backup is being written. */
static int open_and_lock_backup(const BackupStore *store, const char *name, GError **error)
{
    int directory = open_backup(store, name, error);
    if (directory < 0)
        return -1;
    if (lock_flock_retry_eintr(directory, LOCK_EX | LOCK_NB) || errno != EWOULDBLOCK)
        return directory;

    if (faccessat(directory, BACKUP_MANIFEST, F_OK, AT_SYMLINK_NOFOLLOW) != 0) {
        io_close(&directory);
        wire_error_set(
            error, WIRE_ERROR_BUSY,
            "a task is still writing or deleting the backup %s: wait for it, or cancel it",
            name);
        return -1;
    }

    (void)lock_flock_retry_eintr(directory, LOCK_EX);
    return directory;
}

static gboolean remove_backup_files(int directory)
{
    if ((unlinkat(directory, BACKUP_MANIFEST, 0) < 0 && errno != ENOENT) ||
        fsync(directory) < 0)
        return FALSE;

    g_autoptr(GPtrArray) names = file_tree_list_directory(directory);
    PTR_EACH (const char, name, names)
        if (unlinkat(directory, name, 0) < 0 && errno != ENOENT)
            return FALSE;
    return names != NULL;
}

static gboolean datastore_remove_backup(BackupStore *store, const char *name, GError **error)
{
    g_auto(Descriptor) directory = open_and_lock_backup(store, name, error);
    if (directory < 0)
        return FALSE;
    if (is_protected(directory))
        return wire_fail_remedy(error, REMEDY("backup.set"), WIRE_ERROR_STATE, NULL,
                                "the backup %s is protected: unprotect it with 'gantry "
                                "backup set --protected=no'",
                                name);

    if (faccessat(directory, BACKUP_MANIFEST, F_OK, AT_SYMLINK_NOFOLLOW) != 0)
        datastore_request_gc(store_as_datastore(store));

    if (!remove_backup_files(directory))
        return fail_with_errno(error, "delete", name);
    if (unlinkat(store_as_datastore(store)->directory, name, AT_REMOVEDIR) != 0)
        return fail_with_errno(error, "delete", name);
    return TRUE;
}

static gboolean datastore_set_backup_protected(BackupStore *store, const char *name,
                                               gboolean on, GError **error)
{
    g_autoptr(GBytes) empty = g_bytes_new_static("", 0);
    g_auto(Descriptor) directory = open_and_lock_backup(store, name, error);
    if (directory < 0)
        return FALSE;

    if (on)
        return datastore_file_write(store_as_datastore(store), directory, PROTECTED, empty,
                                    0644, error);
    if (unlinkat(directory, PROTECTED, 0) != 0 && errno != ENOENT)
        return fail_with_errno(error, "change", name);
    return TRUE;
}

static json_t *load_manifest(int directory, const char *name, GError **error)
{
    g_autoptr(GBytes) blob = read_manifest(directory, error);
    if (!blob)
        return NULL;

    return backup_manifest_parse(blob, name, error);
}

/* Sets a key of the manifest's "unprotected". Takes ownership of value; NULL removes the key.
 */
static gboolean save_manifest_field(const BackupStore *store, int directory, json_t *manifest,
                                    const char *key, json_t *value, GError **error)
{
    if (!json_is_object(json_object_get(manifest, "unprotected")))
        json_object_set_new(manifest, "unprotected", json_object());

    json_t *unprotected = json_object_get(manifest, "unprotected");
    if (value)
        json_object_set_new(unprotected, key, value);
    else
        (void)json_object_del(unprotected, key);

    g_autoptr(GBytes) blob = backup_manifest_encode(manifest);
    return datastore_file_write(store_as_datastore(store), directory, BACKUP_MANIFEST, blob,
                                0644, error);
}

static gboolean datastore_set_notes(BackupStore *store, const char *name, const char *notes,
                                    GError **error)
{
    g_auto(Descriptor) directory = open_and_lock_backup(store, name, error);
    if (directory < 0)
        return FALSE;

    g_autoptr(json_t) manifest = load_manifest(directory, name, error);
    if (!manifest)
        return FALSE;

    return save_manifest_field(store, directory, manifest, "notes", json_string(notes), error);
}

static gboolean datastore_set_mark(BackupStore *store, const char *name, BackupMark mark,
                                   const char *node, const Job *job, GError **error)
{
    g_auto(Descriptor) directory = open_and_lock_backup(store, name, error);
    if (directory < 0)
        return FALSE;

    g_autoptr(json_t) manifest = load_manifest(directory, name, error);
    if (!manifest)
        return FALSE;

    /* Proxmox Backup Server requires a task ID (UPID) of its own kind. */
    g_autofree char *task = g_strdup_printf(
        "UPID:%s:%08X:%08X:%08X:%08X:verify:gantry:root@pam:", node ? node : "localhost",
        (unsigned)getpid(), 0u, 0u, (unsigned)wire_now_unix_seconds());
    json_t *state =
        backup_mark_to_json(backup_mark_combine(backup_mark_from_manifest(manifest), mark));
    if (state)
        wire_set_string(state, "upid", task);

    return save_manifest_field(store, directory, manifest, "verify_state", state, error);
}

/* ---- sessions ---- */

static void datastore_close_session(BackupSession *base)
{
    Session *session = (Session *)base;
    if (session->unfinished && session->directory >= 0) /* a child may share the lock */
        (void)lock_flock_retry_eintr(session->directory, LOCK_UN);
    io_close(&session->directory);
    if (session->unfinished)
        (void)datastore_remove_backup(base->store, base->name, NULL);

    io_close(&session->lock);
    g_clear_pointer(&session->chunks, g_array_unref);
    g_free(base->name);
    g_free(session);
}

static BackupSession *datastore_open_reader(BackupStore *store, const char *name,
                                            const Job *job, GError **error)
{
    int directory = open_backup(store, name, error);
    if (directory < 0)
        return NULL;
    Session *session = g_new(Session, 1);
    *session = (Session){{store, g_strdup(name)}, job, directory, -1, FALSE};
    return &session->base;
}

/* Takes the datastore lock only for an index file: a reader without an index reads no chunks,
 * so it need not wait for garbage collection. */
static GBytes *datastore_get_file(BackupSession *base, const char *file, size_t max,
                                  GError **error)
{
    Session *session = (Session *)base;
    if (session->lock < 0 && !g_str_has_suffix(file, ".blob") &&
        (session->lock = datastore_lock(store_as_datastore(base->store), FALSE, TRUE,
                                        session->job, error)) < 0)
        return NULL;
    return datastore_file_read(session->directory, file, max, error);
}

/* Creates the group and its owner file: Proxmox Backup Server skips a group with no owner. */
static gboolean create_backup_group_directory(const Datastore *store, const char *group,
                                              GError **error)
{
    for (const char *end = group; *end;) {
        end = strchrnul(end + 1, '/');
        g_autofree char *path = g_strndup(group, (gsize)(end - group));
        if (!datastore_make_folder(store, store->directory, path, 0755))
            return fail_with_errno(error, "write", group);
    }

    g_auto(Descriptor) folder = file_tree_open_directory(store->directory, group);
    if (folder < 0)
        return fail_with_errno(error, "write", group);

    g_autoptr(GBytes) owner = g_bytes_new_static(OWNER, strlen(OWNER));
    return faccessat(folder, "owner", F_OK, AT_SYMLINK_NOFOLLOW) == 0 ||
           datastore_file_write(store, folder, "owner", owner, 0644, error);
}

static gboolean create_backup_directory(Session *session, const char *group, gint64 earliest,
                                        GError **error)
{
    const Datastore *store = store_as_datastore(session->base.store);
    for (gint64 time = MAX(earliest, wire_now_unix_seconds());; time++) {
        text_replace_owned(&session->base.name, backup_name_from_group_and_time(group, time));
        if (mkdirat(store->directory, session->base.name, 0755) == 0)
            break;
        if (errno != EEXIST)
            return fail_with_errno(error, "write", session->base.name);
    }
    session->unfinished = TRUE;
    session->directory = open_backup(&store->base, session->base.name, error);
    if (session->directory < 0)
        return FALSE;

    (void)lock_flock_retry_eintr(session->directory, LOCK_EX); /* until it is finished */
    datastore_chown_file(store, session->directory);
    return TRUE;
}

/* Locks the new backup's directory, to tell a copy in progress from one that was killed. */
static gboolean claim_backup_directory(Session *session, GError **error)
{
    const Datastore *store = store_as_datastore(session->base.store);
    const char *name = session->base.name;
    if (mkdirat(store->directory, name, 0755) != 0 && errno != EEXIST)
        return fail_with_errno(error, "write", name);
    if ((session->directory = open_backup(&store->base, name, error)) < 0)
        return FALSE;

    if (!lock_flock_retry_eintr(session->directory, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK)
        return wire_fail(error, WIRE_ERROR_BUSY, "another task is writing %s to %s", name,
                         store->base.label);
    if (faccessat(session->directory, BACKUP_MANIFEST, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
        return wire_fail(error, WIRE_ERROR_CONFLICT, "%s has a backup %s already",
                         store->base.label, name);

    session->unfinished = TRUE;
    datastore_chown_file(store, session->directory);
    return TRUE;
}

static gboolean prepare_backup_directory(Session *session, const char *group, gint64 earliest,
                                         GError **error)
{
    const Datastore *store = store_as_datastore(session->base.store);
    if (!datastore_check_free_space(store, CHUNK_SIZE, error))
        return FALSE;
    if (!create_backup_group_directory(store, group, error))
        return FALSE;

    if (session->base.name)
        return claim_backup_directory(session, error);
    return create_backup_directory(session, group, earliest, error);
}

/* If name is NULL, names the backup after the first unused timestamp from `earliest` on. */
static BackupSession *begin_writing_backup(BackupStore *base, const char *group,
                                           const char *name, gint64 earliest, const Job *job,
                                           GError **error)
{
    const Datastore *store = store_as_datastore(base);
    Session *session = g_new(Session, 1);
    *session = (Session){
        {base, g_strdup(name)}, job, -1, datastore_lock(store, FALSE, TRUE, job, error), FALSE};

    if (session->lock < 0 || !prepare_backup_directory(session, group, earliest, error)) {
        datastore_close_session(&session->base);
        return NULL;
    }
    return &session->base;
}

static BackupSession *datastore_open_writer(BackupStore *store, const char *group,
                                            gint64 earliest, const Job *job, GError **error)
{
    return begin_writing_backup(store, group, NULL, earliest, job, error);
}

static BackupSession *datastore_open_copy_writer(BackupStore *store, const char *name,
                                                 const Job *job, GError **error)
{
    g_autofree char *group = g_path_get_dirname(name);
    return begin_writing_backup(store, group, name, 0, job, error);
}

/* The mode is explicit, as a default ACL overrides the umask. */
static gboolean datastore_put_blob(BackupSession *session, const char *file, GBytes *blob,
                                   gboolean secret, GError **error)
{
    return datastore_file_write(store_as_datastore(session->store),
                                ((Session *)session)->directory, file, blob,
                                secret ? 0600 : 0644, error);
}

static void remember_chunks(Session *session, const BackupIndex *index)
{
    if (!session->chunks)
        session->chunks = g_array_new(FALSE, FALSE, sizeof(ChunkDigest));

    const ChunkDigest *previous = NULL;
    for (guint i = 0; i < index->count; i++) {
        const ChunkDigest *digest = backup_index_digest_at(index, i);
        if (!previous || !chunk_digest_equal(digest, previous)) /* as in a disk's empty part */
            g_array_append_vals(session->chunks, digest, 1);
        previous = digest;
    }
}

static gboolean check_chunks_remain(const Session *session, GError **error)
{
    const Datastore *store = store_as_datastore(session->base.store);
    for (guint i = 0; session->chunks && i < session->chunks->len; i++) {
        if (!datastore_chunk_is_missing(store, &g_array_index(session->chunks, ChunkDigest, i)))
            continue;

        datastore_request_gc(store);
        return wire_fail(
            error, WIRE_ERROR_STORAGE,
            "a chunk of %s was found damaged, or was deleted, while the backup was "
            "written: take it again",
            session->base.name);
    }
    return TRUE;
}

static gboolean datastore_put_index(BackupSession *session, const char *file,
                                    const BackupIndex *index, GError **error)
{
    remember_chunks((Session *)session, index);

    g_autoptr(GBytes) content = backup_index_serialize(index);
    return datastore_put_blob(session, file, content, FALSE, error);
}

static gboolean datastore_finish_backup(BackupSession *base, GBytes *manifest, GError **error)
{
    Session *session = (Session *)base;
    if (syncfs(session->directory) != 0)
        return fail_with_errno(error, "write", base->name);

    /* Whoever sets a chunk aside then marks the backups that have a manifest. So with the
     * manifest written first, either they see this backup, or the check sees the gap. */
    if (datastore_put_blob(base, BACKUP_MANIFEST, manifest, FALSE, error))
        session->unfinished = !check_chunks_remain(session, error);

    (void)lock_flock_retry_eintr(session->directory, LOCK_UN);
    return !session->unfinished;
}

/* ---- the BackupStore interface ---- */

static void datastore_close(BackupStore *base)
{
    Datastore *store = (Datastore *)base;
    io_close(&store->chunks);
    io_close(&store->directory);
    g_free(base->label);
    g_free(base);
}

const BackupStoreOps datastore_operations = {
    .close = datastore_close,
    .list_groups = datastore_list_groups,
    .stamp_group = datastore_stamp_group,
    .list = datastore_list_backups,
    .concurrent_list = TRUE,
    .remove = datastore_remove_backup,
    .protect = datastore_set_backup_protected,
    .set_notes = datastore_set_notes,
    .gc = datastore_gc,
    .verify = datastore_verify,
    .audit = &datastore_audit_operations,
    .set_mark = datastore_set_mark,
    .record_damage = datastore_record_damage,
    .needs_gc = datastore_needs_gc,
    .open_reader = datastore_open_reader,
    .open_writer = datastore_open_writer,
    .open_copy = datastore_open_copy_writer,
    .close_session = datastore_close_session,
    .get_file = datastore_get_file,
    .get_chunk = datastore_get_chunk,
    .has_chunk = datastore_has_chunk,
    .put_chunk = datastore_put_chunk,
    .put_blob = datastore_put_blob,
    .put_index = datastore_put_index,
    .finish = datastore_finish_backup,
};
