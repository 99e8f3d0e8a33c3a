/* Listing, annotating and removing backups.
 *
 * A manifest is never rewritten. What can change is in objects beside it, of which the current
 * version counts. Gantry does not lock those, and no restore needs them. */
#include "backend/backup/s3/private.h"
#include "backend/wire/remedy.h"

#include <string.h>

#define PROTECTED ".protected"
#define VERIFIED  ".verified"
#define DAMAGED   ".damaged"
#define NOTES     ".notes"

/* These count only beside DAMAGED. */
static const char *const audit_flags[] = {[BACKUP_MARK_MISSING] = ".missing",
                                          [BACKUP_MARK_ARCHIVED] = ".archived",
                                          [BACKUP_MARK_CORRUPT] = ".corrupt"};

enum { NOTES_MAX = 64 << 10, REMEMBERED_BYTES_MAX = 8 << 20 };

/* ---- small files ----
 *
 * The agent lists all backups again and again, and providers charge for each request. A
 * version never changes, so the process remembers those that it has read. */

static struct {
    GMutex mutex;
    GHashTable *replies; /* a version's identity -> S3Reply */
    size_t bytes;
} remembered;

static void reply_free(gpointer reply)
{
    s3_reply_clear(reply);
    g_free(reply);
}

static gboolean recall(const char *identity, S3Reply *reply)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&remembered.mutex);
    const S3Reply *known =
        remembered.replies ? g_hash_table_lookup(remembered.replies, identity) : NULL;
    if (!known)
        return FALSE;

    *reply = (S3Reply){.body = g_bytes_ref(known->body), .locked_until = known->locked_until};
    return TRUE;
}

static void remember(const char *identity, const S3Reply *reply)
{
    gsize size;
    const void *data = g_bytes_get_data(reply->body, &size);
    if (size > NOTES_MAX || !blob_is_intact(data, size))
        return;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&remembered.mutex);
    if (!remembered.replies)
        remembered.replies = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, reply_free);
    if (remembered.bytes > REMEMBERED_BYTES_MAX) {
        g_hash_table_remove_all(remembered.replies);
        remembered.bytes = 0;
    }

    const S3Reply copy = {.body = g_bytes_new(data, size), .locked_until = reply->locked_until};
    g_hash_table_insert(remembered.replies, g_strdup(identity), g_memdup2(&copy, sizeof copy));
    remembered.bytes += size + strlen(identity);
}

static gboolean read_small_file(const S3Context *context, const BucketFolder *folder,
                                const char *file, const S3Version *version, S3Reply *reply,
                                GError **error)
{
    g_autofree char *identity = g_strdup_printf(
        "%s %s/%s %s %s %" G_GINT64_FORMAT, s3_client_get_url(context->client), folder->name,
        file, version->id ? version->id : "", version->etag, version->modified);
    if (recall(identity, reply))
        return TRUE;

    if (!bucket_folder_read(context, folder, file, version, blob_max_size(BACKUP_FILE_MAX),
                            reply, error))
        return FALSE;

    remember(identity, reply);
    return TRUE;
}

/* ---- reading a backup ---- */

static const S3Version *find_current(const BucketFolder *folder, const char *file)
{
    return s3_object_get_current(g_hash_table_lookup(folder->files, file));
}

static gboolean has_flag(const BucketFolder *folder, const char *flag)
{
    const S3Version *version = find_current(folder, flag);
    return version && version->size == 0;
}

BackupMark bucket_get_mark(const BucketFolder *folder)
{
    if (!has_flag(folder, DAMAGED))
        return has_flag(folder, VERIFIED) ? BACKUP_MARK_VERIFIED : BACKUP_MARK_NONE;

    for (BackupMark mark = BACKUP_MARK_CORRUPT; mark >= BACKUP_MARK_MISSING; mark--)
        if (has_flag(folder, audit_flags[mark]))
            return mark;
    return BACKUP_MARK_DAMAGED;
}

/* Takes ownership of value. */
static void set_unprotected(json_t *manifest, const char *key, json_t *value)
{
    if (!json_is_object(json_object_get(manifest, "unprotected")))
        json_object_set_new(manifest, "unprotected", json_object());
    json_object_set_new(json_object_get(manifest, "unprotected"), key, value);
}

/* If the notes are damaged, those that the backup was made with apply. */
static gboolean add_notes(const S3Context *context, const BucketFolder *folder,
                          json_t *manifest, GError **error)
{
    const S3Version *version = find_current(folder, NOTES);
    if (!version || version->size > NOTES_MAX)
        return TRUE;

    g_auto(S3Reply) reply = {0};
    g_autoptr(GError) failure = NULL;
    if (!read_small_file(context, folder, NOTES, version, &reply, &failure)) {
        if (bucket_error_is_local(failure))
            return TRUE;
        return wire_pass(error, &failure);
    }

    size_t length;
    g_autofree char *notes = g_malloc0(NOTES_MAX + 1);
    if (blob_read(g_bytes_get_data(reply.body, NULL), g_bytes_get_size(reply.body), notes,
                  NOTES_MAX, &length, NULL))
        set_unprotected(manifest, "notes", wire_json_string_new(notes));
    return TRUE;
}

/* An intruder can get a version in front of the original, by finishing a multipart upload that
 * began earlier. Gantry makes none. */
const S3Version *bucket_choose_manifest(const S3Context *context, const BucketFolder *folder,
                                        GError **error)
{
    const S3Object *object = g_hash_table_lookup(folder->files, BACKUP_MANIFEST);
    if (object->versions->len == 1)
        return object->versions->pdata[0];

    PTR_EACH (const S3Version, version, object->versions) {
        if (version->is_multipart)
            continue;

        g_auto(S3Reply) reply = {0};
        g_autoptr(GError) failure = NULL;
        if (!read_small_file(context, folder, BACKUP_MANIFEST, version, &reply, &failure)) {
            if (!bucket_error_is_local(failure))
                return wire_pass_null(error, &failure);
            continue;
        }

        g_autoptr(json_t) manifest = backup_manifest_parse(reply.body, folder->name, NULL);
        if (manifest)
            return version;
    }
    return object->versions->pdata[0];
}

Backup *bucket_read_backup(const S3Context *context, const BucketFolder *folder, GError **error)
{
    g_autofree char *group = NULL;
    gint64 time;
    if (!backup_name_split(folder->name, &group, &time, error))
        return NULL;

    const S3Version *version = bucket_choose_manifest(context, folder, error);
    if (!version)
        return NULL;

    /* A manifest that is too large arrives truncated, and so counts as damaged. */
    g_auto(S3Reply) reply = {0};
    g_autoptr(GError) failure = NULL;
    (void)read_small_file(context, folder, BACKUP_MANIFEST, version, &reply, &failure);
    if (failure && wire_error_code(failure) != WIRE_ERROR_PARSE)
        return wire_pass_null(error, &failure);

    g_autoptr(Backup) backup = backup_new(group, time, reply.body);
    backup->is_protected = has_flag(folder, PROTECTED);
    backup->is_rewritten = bucket_folder_is_rewritten(folder);
    if (reply.locked_until > wire_now_unix_seconds())
        backup->locked_until = reply.locked_until;
    if (!backup->manifest)
        return g_steal_pointer(&backup);

    json_t *state = backup_mark_to_json(bucket_get_mark(folder));
    if (state)
        set_unprotected(backup->manifest, "verify_state", state);

    if (!add_notes(context, folder, backup->manifest, error))
        return NULL;
    return g_steal_pointer(&backup);
}

/* ---- listing ---- */

gboolean bucket_list_groups(BackupStore *store, GPtrArray *groups, GError **error)
{
    const S3Context context = bucket_context(store, NULL);
    g_autoptr(GPtrArray) folders = bucket_list_folders(&context, NULL, error);
    if (!folders)
        return FALSE;

    g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
    PTR_EACH (const BucketFolder, folder, folders) {
        if (!bucket_folder_is_finished(folder))
            continue;
        if (g_hash_table_add(seen, g_path_get_dirname(folder->name)))
            g_ptr_array_add(groups, g_path_get_dirname(folder->name));
    }
    return TRUE;
}

typedef struct {
    S3Context context;
    GAsyncQueue *backups;
} GroupListing;

/* One object that the server will not hand out must not hide all other backups. */
static Backup *describe_unreadable(const BucketFolder *folder, const GError *failure)
{
    g_autofree char *group = g_path_get_dirname(folder->name);
    Backup *backup = backup_new(group, backup_time_parse(strrchr(folder->name, '/') + 1), NULL);
    backup_set_problem(backup, failure);
    return backup;
}

gboolean bucket_describe_folder(const S3Context *context, const BucketFolder *folder,
                                Backup **backup, GError **error)
{
    g_autoptr(GError) failure = NULL;
    Backup *read = NULL;
    if (bucket_folder_is_finished(folder))
        read = bucket_read_backup(context, folder, &failure);

    if (failure && s3_error_is_unreadable(failure))
        read = describe_unreadable(folder, failure);
    else if (failure && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);

    *backup = read;
    return TRUE;
}

static gboolean list_backup(gpointer folder, gpointer user, GError **error)
{
    GroupListing *listing = user;
    Backup *backup;
    if (!bucket_describe_folder(&listing->context, folder, &backup, error))
        return FALSE;

    if (backup)
        g_async_queue_push(listing->backups, backup);
    return TRUE;
}

static gint compare_by_group(gconstpointer a, gconstpointer b)
{
    const gint order = strcmp((*(Backup *const *)a)->group, (*(Backup *const *)b)->group);
    return order ? order : backup_compare_newest_first(a, b);
}

gboolean bucket_list_backups(BackupStore *store, const char *group, GPtrArray *backups,
                             GError **error)
{
    g_autoptr(GAsyncQueue) read = g_async_queue_new_full((GDestroyNotify)backup_free);
    GroupListing listing = {.context = bucket_context(store, NULL), .backups = read};
    g_autoptr(GPtrArray) folders = bucket_list_folders(&listing.context, group, error);
    if (!folders)
        return FALSE;
    if (!bucket_for_each(folders, BUCKET_REQUESTS, list_backup, &listing, error))
        return FALSE;

    GPtrArray *sorted = g_ptr_array_new();
    for (Backup *backup; (backup = g_async_queue_try_pop(read));)
        g_ptr_array_add(sorted, backup);
    g_ptr_array_sort(sorted, compare_by_group);
    g_ptr_array_extend_and_steal(backups, sorted);
    return TRUE;
}

/* ---- changing ---- */

static gboolean set_flag(const S3Context *context, const BucketFolder *folder, const char *flag,
                         gboolean on, GError **error)
{
    if (has_flag(folder, flag) == !!on)
        return TRUE;

    g_autofree char *key = bucket_file_key(folder->name, flag);
    if (!on)
        return s3_hide_key(context, key, error);

    g_autoptr(GBytes) empty = g_bytes_new(NULL, 0);
    return s3_send(context, &(S3Request){.method = "PUT", .key = key, .body = empty}, NULL,
                   error);
}

gboolean bucket_protect(BackupStore *store, const char *name, gboolean on, GError **error)
{
    const S3Context context = bucket_context(store, NULL);
    g_autoptr(BucketFolder) folder = bucket_find_folder(&context, name, error);
    if (!folder)
        return FALSE;

    return set_flag(&context, folder, PROTECTED, on, error);
}

/* In this order, an interruption turns no revocable mark into a lasting one. */
gboolean bucket_set_mark(BackupStore *store, const char *name, BackupMark mark,
                         const char *node, const Job *job, GError **error)
{
    const S3Context context = bucket_context(store, job);
    g_autoptr(BucketFolder) folder = bucket_find_folder(&context, name, error);
    if (!folder)
        return FALSE;

    const BackupMark next = backup_mark_combine(bucket_get_mark(folder), mark);
    for (BackupMark kind = BACKUP_MARK_MISSING; kind <= BACKUP_MARK_CORRUPT; kind++)
        if (kind == next && !set_flag(&context, folder, audit_flags[kind], TRUE, error))
            return FALSE;

    if (!set_flag(&context, folder, DAMAGED, next > BACKUP_MARK_VERIFIED, error))
        return FALSE;

    for (BackupMark kind = BACKUP_MARK_MISSING; kind <= BACKUP_MARK_CORRUPT; kind++)
        if (kind != next && !set_flag(&context, folder, audit_flags[kind], FALSE, error))
            return FALSE;

    return set_flag(&context, folder, VERIFIED, next == BACKUP_MARK_VERIFIED, error);
}

gboolean bucket_set_notes(BackupStore *store, const char *name, const char *notes,
                          GError **error)
{
    const S3Context context = bucket_context(store, NULL);
    g_autoptr(BucketFolder) folder = bucket_find_folder(&context, name, error);
    if (!folder)
        return FALSE;

    guint8 *blob = g_malloc(blob_max_size(strlen(notes)));
    g_autoptr(GBytes) body = g_bytes_new_take(blob, blob_write(blob, notes, strlen(notes)));
    g_autofree char *key = bucket_file_key(name, NOTES);
    return s3_send(&context, &(S3Request){.method = "PUT", .key = key, .body = body}, NULL,
                   error);
}

gboolean bucket_remove_backup(BackupStore *store, const char *name, GError **error)
{
    const S3Context context = bucket_context(store, NULL);
    g_autoptr(BucketFolder) folder = bucket_find_folder(&context, name, error);
    if (!folder)
        return FALSE;
    if (has_flag(folder, PROTECTED))
        return wire_fail_remedy(error, REMEDY("backup.set"), WIRE_ERROR_STATE, NULL,
                                "the backup %s is protected: unprotect it with 'gantry "
                                "backup set --protected=no'",
                                name);

    if (!s3_delete_object(&context, g_hash_table_lookup(folder->files, BACKUP_MANIFEST), error))
        return wire_fail_prefix(error, "cannot delete the backup %s: ", name);

    /* The backup is gone; garbage collection removes what this leaves. */
    gboolean emptied;
    g_hash_table_remove(folder->files, BACKUP_MANIFEST);
    (void)bucket_folder_clear(&context, folder, &emptied, NULL);
    return TRUE;
}
