/* Listing and modifying backups on a Proxmox Backup Server, through its API. */
#include "backend/backup/backup.h"
#include "backend/backup/blob.h"
#include "backend/backup/name.h"
#include "backend/backup/pbs/server_private.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/remedy.h"

#include <string.h>

enum { NAMESPACES_MAX = 1000, ROWS_MAX = 200000 };
enum { CACHE_BYTES = 32 << 20, CACHE_S = 3600 };

/* ---- names ---- */

/* Returns a new object with the API parameters that identify a group and, unless time is 0, one
 * backup in it. */
static json_t *pbs_store_build_backup_id_params(const BackupStore *store, const char *group,
                                                gint64 time)
{
    g_auto(GStrv) words = g_strsplit(group, "/", -1);
    g_autoptr(GString) space = g_string_new(pbs_client_of_store(store)->namespace);
    char **word = words;
    for (; word[2]; word += 2)
        text_append_item(space, "/", "%s", word[1]);
    return json_pack("{s:s*,s:s,s:s,s:o*}", "ns", space->len ? space->str : NULL, "backup-type",
                     word[0], "backup-id", word[1], "backup-time",
                     time ? json_integer(time) : NULL);
}

json_t *pbs_store_backup_params_from_name(const BackupStore *store, const char *name,
                                          GError **error)
{
    gint64 time;
    g_autofree char *group = NULL;
    return backup_name_split(name, &group, &time, error)
               ? pbs_store_build_backup_id_params(store, group, time)
               : NULL;
}

/* Converts a server namespace to a name prefix: "a/b" becomes "ns/b/" in the store for "a".
 * Returns NULL if it is outside the store. The caller frees it. */
static char *pbs_namespace_to_group_prefix(const char *own, const char *space)
{
    if (!g_str_has_prefix(space, own))
        return NULL;
    const char *rest = space + strlen(own);
    if (*own && *rest && *rest++ != '/')
        return NULL;
    return backup_group_path(rest, "");
}

/* ---- groups ---- */

/* Appends the rows of a listing of one namespace, each with the name of its group. */
static gboolean append_pbs_namespace_listing(PbsClient *client, const char *path,
                                             const char *space, json_t *all, GError **error)
{
    g_autofree char *prefix = pbs_namespace_to_group_prefix(client->namespace, space);
    if (!prefix)
        return TRUE;

    g_autoptr(json_t) rows = pbs_client_get_json_array(
        client, path, json_pack("{s:s*}", "ns", *space ? space : NULL), error);
    if (!rows)
        return FALSE;
    if (json_array_size(all) + json_array_size(rows) > ROWS_MAX)
        return pbs_client_fail_invalid_reply(client, error);

    JSON_EACH (row, rows) {
        const BackupManifest fields = backup_manifest(row);
        g_autofree char *group = g_strdup_printf("%s%s/%s", prefix, fields.type, fields.id);
        if (!backup_group_is_valid(group))
            return pbs_client_fail_invalid_reply(client, error);
        wire_set_nonempty_string(row, "group", group);
        json_array_append(all, row);
    }
    return TRUE;
}

/* Never fails with WIRE_ERROR_NOT_FOUND, which would look like a storage without backups. */
static json_t *list_across_pbs_namespaces(PbsClient *client, const char *path, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) rows = json_array();
    g_autoptr(json_t) spaces = pbs_client_get_json_array(
        client, "namespace",
        json_pack("{s:s*}", "parent", *client->namespace ? client->namespace : NULL), &failure);
    if (json_array_size(spaces) > NAMESPACES_MAX)
        (void)pbs_client_fail_invalid_reply(client, &failure);
    for (size_t i = 0; !failure && i < json_array_size(spaces); i++)
        (void)append_pbs_namespace_listing(
            client, path, wire_get_string(json_array_get(spaces, i), "ns", ""), rows, &failure);

    if (failure && wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return wire_fail_null(error, WIRE_ERROR_UNAVAILABLE, "%s", failure->message);
    if (failure)
        return wire_pass_null(error, &failure);
    return g_steal_pointer(&rows);
}

static const char *backup_group_of_row(const json_t *row)
{
    return wire_get_string(row, "group", "");
}

static gboolean pbs_store_list_groups(BackupStore *store, GPtrArray *groups, GError **error)
{
    g_autoptr(json_t) rows =
        list_across_pbs_namespaces(pbs_client_of_store(store), "groups", error);
    JSON_EACH (row, rows)
        g_ptr_array_add(groups, g_strdup(backup_group_of_row(row)));
    g_ptr_array_sort(groups, wire_compare_strings);
    return rows != NULL;
}

/* ---- manifests ---- */

/* The server's listing omits most of a manifest, and fetching each costs a request. So a
 * process caches manifests, keyed by their row in the listing, which includes the manifest's
 * size, its last verification and the first line of its notes. Manifests with multi-line notes
 * are not cached: a boot test result may change there without changing the row. */
G_LOCK_DEFINE_STATIC(cache);
static struct {
    GHashTable *blobs;
    size_t bytes;
    gint64 expires; /* monotonic */
} cache;

static void manifest_cache_clear(void)
{
    G_LOCK(cache);
    cache.expires = 0;
    G_UNLOCK(cache);
}

static GBytes *manifest_cache_get(const char *key)
{
    G_LOCK(cache);
    if (cache.bytes > CACHE_BYTES || g_get_monotonic_time() >= cache.expires) {
        g_clear_pointer(&cache.blobs, g_hash_table_unref);
        cache.blobs = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                            (GDestroyNotify)g_bytes_unref);
        cache.bytes = 0;
        cache.expires = g_get_monotonic_time() + (gint64)CACHE_S * G_USEC_PER_SEC;
    }

    GBytes *blob = g_hash_table_lookup(cache.blobs, key);
    blob = blob ? g_bytes_ref(blob) : NULL;
    G_UNLOCK(cache);
    return blob;
}

static void manifest_cache_put(const char *key, GBytes *blob)
{
    G_LOCK(cache);
    g_hash_table_insert(cache.blobs, g_strdup(key), g_bytes_ref(blob));
    cache.bytes += g_bytes_get_size(blob) + strlen(key);
    G_UNLOCK(cache);
}

static gboolean has_multiline_notes(const char *group, gint64 time, GBytes *blob)
{
    g_autoptr(Backup) backup = backup_new(group, time, blob);
    const char *notes = backup_notes_from_manifest(backup->manifest);
    return notes && strchr(notes, '\n');
}

static GBytes *read_manifest(BackupStore *store, const char *group, gint64 time,
                             const json_t *row, GError **error)
{
    g_autofree char *text = json_dumps(row, JSON_COMPACT | JSON_SORT_KEYS);
    g_autofree char *whole = g_strjoin(" ", store->label, group, text, NULL);
    g_autofree char *key = g_compute_checksum_for_string(G_CHECKSUM_SHA256, whole, -1);
    GBytes *blob = manifest_cache_get(key);
    if (blob)
        return blob;

    json_t *params = pbs_store_build_backup_id_params(store, group, time);
    json_object_set_new(params, "file-name", json_string(BACKUP_MANIFEST));
    blob = pbs_client_download(pbs_client_of_store(store), "download", params,
                               blob_max_size(BACKUP_FILE_MAX), error);
    if (blob && !has_multiline_notes(group, time, blob))
        manifest_cache_put(key, blob);
    return blob;
}

/* ---- backups ---- */

/* Members of a row in the server's backup list, beyond those of BackupManifest. size: total
 * size of the backup's files; absent if the server cannot read the manifest. */
#define LISTED_BACKUP(X)                                                                       \
    X(BOOLEAN, protected)                                                                      \
    X(INTEGER, size) X(JSON, comment) X(JSON, verification) X(JSON, fingerprint)
WIRE_STRUCT(ListedBackup, listed_backup, LISTED_BACKUP)

static gboolean is_finished(const json_t *row)
{
    return wire_array_find(backup_manifest(row).files, "filename", BACKUP_MANIFEST) != NULL;
}

/* An API token may be allowed to list another owner's backup but not to read its manifest; the
 * Backup is then built from the list row alone. */
static Backup *read_backup(BackupStore *store, const char *group, gint64 time, json_t *row,
                           gboolean brief, GError **error)
{
    /* A row without a size does not tell whether the manifest is corrupt or unreadable. */
    const ListedBackup listed = listed_backup(row);
    const gboolean row_suffices = brief && listed.given.size;
    g_autoptr(GError) failure = NULL;
    g_autoptr(GBytes) blob = NULL;
    if (is_finished(row) && !row_suffices)
        blob = read_manifest(store, group, time, row, &failure);
    const WireErrorCode code = failure ? wire_error_code(failure) : WIRE_ERROR_NOT_FOUND;
    if (code != WIRE_ERROR_NOT_FOUND && code != WIRE_ERROR_NOT_ALLOWED &&
        code != WIRE_ERROR_FAILED)
        return wire_pass_null(error, &failure);

    const gboolean from_row =
        code == WIRE_ERROR_NOT_ALLOWED || (row_suffices && is_finished(row));
    Backup *backup = backup_new(group, time, blob);
    backup->is_protected = listed.protected;
    if (code == WIRE_ERROR_FAILED || (code == WIRE_ERROR_NOT_ALLOWED && !listed.given.size))
        backup_set_problem(backup, failure);
    else if (from_row)
        backup->manifest =
            json_pack("{s:O,s:{s:O*,s:O*,s:O*}}", "files", backup_manifest(row).files,
                      "unprotected", "notes", listed.comment, "verify_state",
                      listed.verification, "key-fingerprint", listed.fingerprint);
    return backup;
}

static gint compare_group_then_newest(gconstpointer a, gconstpointer b)
{
    const json_t *one = *(json_t *const *)a, *other = *(json_t *const *)b;
    const int order = strcmp(backup_group_of_row(one), backup_group_of_row(other));
    if (order)
        return order;
    const gint64 first = backup_manifest(one).time, second = backup_manifest(other).time;
    return (first < second) - (first > second);
}

/* group is NULL for a brief listing of all groups. */
static gboolean read_backups_from_pbs_rows(BackupStore *store, const char *group,
                                           const json_t *rows, GPtrArray *backups,
                                           GError **error)
{
    char text[BACKUP_TIME_LENGTH + 1];
    gboolean has_newer = FALSE;
    g_autoptr(GPtrArray) sorted = g_ptr_array_new();
    JSON_EACH (row, rows) {
        wire_set_nonempty_string(row, "group", group);
        g_ptr_array_add(sorted, row);
    }
    g_ptr_array_sort(sorted, compare_group_then_newest);

    for (guint i = 0; i < sorted->len; i++) {
        json_t *row = sorted->pdata[i];
        const gint64 time = backup_manifest(row).time;
        backup_time_format(time, text);
        /* Reject duplicates: retention would count a backup listed twice as two, and prune
         * it. */
        if (backup_time_parse(text) == 0 ||
            (i > 0 && compare_group_then_newest(&row, &sorted->pdata[i - 1]) == 0))
            return pbs_client_fail_invalid_reply(pbs_client_of_store(store), error);

        Backup *backup = read_backup(store, backup_group_of_row(row), time, row, !group, error);
        if (!backup)
            return FALSE;

        if (i > 0 &&
            !g_str_equal(backup_group_of_row(row), backup_group_of_row(sorted->pdata[i - 1])))
            has_newer = FALSE;
        /* An unfinished backup counts as abandoned if its group has a newer finished one, as in
         * the server's own prune. */
        backup->abandoned = has_newer && !is_finished(row);
        has_newer |= is_finished(row);
        g_ptr_array_add(backups, backup);
    }
    return TRUE;
}

/* A missing group yields an empty list. */
static gboolean pbs_store_list_backups(BackupStore *store, const char *group,
                                       GPtrArray *backups, GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(json_t) rows =
        pbs_client_get_json_array(pbs_client_of_store(store), "snapshots",
                                  pbs_store_build_backup_id_params(store, group, 0), &failure);
    if (!rows && wire_error_code(failure) != WIRE_ERROR_NOT_FOUND)
        return wire_pass(error, &failure);
    return read_backups_from_pbs_rows(store, group, rows, backups, error);
}

static gboolean pbs_store_list_without_details(BackupStore *store, GPtrArray *backups,
                                               GError **error)
{
    g_autoptr(json_t) rows =
        list_across_pbs_namespaces(pbs_client_of_store(store), "snapshots", error);
    return rows && read_backups_from_pbs_rows(store, NULL, rows, backups, error);
}

/* Takes ownership of `more`, the additional API parameters, which may be NULL. */
static gboolean call_backup_endpoint(BackupStore *store, const char *name, const char *method,
                                     const char *path, json_t *more, GError **error)
{
    g_autoptr(json_t) taken = more;
    g_autoptr(GError) failure = NULL;
    json_t *params = pbs_store_backup_params_from_name(store, name, error);
    if (!params)
        return FALSE;
    (void)json_object_update(params, taken);

    g_autoptr(json_t) done =
        pbs_client_call(pbs_client_of_store(store), method, path, params, &failure);
    if (done)
        return TRUE;

    if (wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        return wire_fail(error, WIRE_ERROR_NOT_FOUND, "there is no backup %s", name);
    if (wire_error_code(failure) == WIRE_ERROR_BUSY)
        g_prefix_error(&failure, "cannot change the backup %s: ", name);
    if (wire_error_code(failure) == WIRE_ERROR_STATE)
        return wire_fail_remedy(
            error, REMEDY("backup.set"), WIRE_ERROR_STATE, NULL,
            "the backup %s is protected: unprotect it with 'gantry backup set --protected=no'",
            name);
    return wire_pass(error, &failure);
}

static gboolean pbs_store_remove_backup(BackupStore *store, const char *name, GError **error)
{
    return call_backup_endpoint(store, name, "DELETE", "snapshots", NULL, error);
}

static gboolean pbs_store_set_protected(BackupStore *store, const char *name, gboolean on,
                                        GError **error)
{
    return call_backup_endpoint(store, name, "PUT", "protected",
                                json_pack("{s:b}", "protected", on), error);
}

static gboolean pbs_store_set_notes(BackupStore *store, const char *name, const char *notes,
                                    GError **error)
{
    gboolean ok = call_backup_endpoint(store, name, "PUT", "notes",
                                       json_pack("{s:s}", "notes", notes), error);
    manifest_cache_clear();
    return ok;
}

/* ---- the BackupStore interface ---- */

static void pbs_store_close(BackupStore *store)
{
    pbs_client_free(pbs_client_of_store(store));
    g_free(((Server *)store)->suspect_group);
    g_free(store->label);
    g_free(store);
}

static const BackupStoreOps operations = {
    .close = pbs_store_close,
    .list_groups = pbs_store_list_groups,
    .list = pbs_store_list_backups,
    .list_brief = pbs_store_list_without_details,
    .remove = pbs_store_remove_backup,
    .protect = pbs_store_set_protected,
    .set_notes = pbs_store_set_notes,
    .gc = pbs_store_gc,
    .verify = pbs_store_verify,
    .record_damage = pbs_store_record_damage,
    .open_reader = pbs_store_open_reader,
    .open_writer = pbs_store_open_writer,
    .open_copy = pbs_store_open_writer_for_copy,
    .close_session = pbs_store_close_session,
    .get_file = pbs_store_get_file,
    .get_chunk = pbs_store_get_chunk,
    .has_chunk = pbs_store_has_chunk,
    .begin_index = pbs_store_begin_index,
    .put_chunk = pbs_store_put_chunk,
    .put_blob = pbs_store_put_blob,
    .put_index = pbs_store_put_index,
    .finish = pbs_store_finish,
};

BackupStore *backup_server_open(PbsClient *client)
{
    Server *server = g_new(Server, 1);
    *server = (Server){{&operations,
                        g_strdup_printf("%s:%s%s%s", client->server, client->datastore,
                                        *client->namespace ? "/" : "", client->namespace),
                        CHUNK_SIZE},
                       client};
    return &server->base;
}
