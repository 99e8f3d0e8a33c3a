#include "backend/backup/check/verdict.h"

#include "backend/backup/blob.h"
#include "backend/base/error.h"

/* ---- data ---- */

static gboolean has_digest(const BackupKey *key, GBytes *blob, const ChunkDigest *digest)
{
    size_t length;
    g_autofree guint8 *data = g_malloc(CHUNK_MAX);
    if (!blob_decode(key, g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), data, CHUNK_MAX,
                     &length, NULL))
        return FALSE;

    ChunkDigest found;
    backup_key_hash_chunk(key, data, length, &found);
    return chunk_digest_equal(&found, digest);
}

ChunkState backup_judge_chunk(const BackupStore *store, GBytes *blob, const ChunkDigest *digest)
{
    gsize size;
    const void *data = g_bytes_get_data(blob, &size);
    if (!blob_is_encrypted(data, size))
        return has_digest(NULL, blob, digest) ? CHUNK_INTACT : CHUNK_DAMAGED;

    PTR_EACH (const BackupKey, key, store->keys)
        if (has_digest(key, blob, digest))
            return CHUNK_INTACT;
    return blob_is_intact(data, size) ? CHUNK_SEALED : CHUNK_DAMAGED;
}

gboolean backup_file_matches(const json_t *manifest, const char *file, GBytes *content)
{
    gsize size;
    const void *data = g_bytes_get_data(content, &size);
    ChunkDigest sum;
    if (g_str_has_suffix(file, ".blob")) {
        chunk_digest_compute(data, size, &sum);
    } else {
        g_autoptr(BackupIndex) index = backup_index_parse(data, size, NULL);
        if (!index)
            return FALSE;
        backup_index_checksum(index, &sum);
    }

    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_to_hex(&sum, text);
    const ManifestFile entry =
        manifest_file(wire_array_find(backup_manifest(manifest).files, "filename", file));
    return g_ascii_strcasecmp(WIRE_OR(entry, csum, ""), text) == 0;
}

gboolean backup_store_can_decrypt(const BackupStore *store, const json_t *manifest)
{
    PTR_EACH (const BackupKey, key, store->keys)
        if (g_strcmp0(key->fingerprint, backup_signing_key_fingerprint(manifest)) == 0)
            return TRUE;
    return !backup_is_encrypted(manifest);
}

/* ---- marks ---- */

/* Proxmox Backup Server reads only `state`. */
#define VERIFY_STATE(X) X(STRING, state) X(BOOLEAN, unreadable) X(STRING, audit)
WIRE_STRUCT(VerifyState, verify_state_of, VERIFY_STATE)

static const VerifyState stored_marks[] = {
    [BACKUP_MARK_VERIFIED] = {.state = "ok"},
    [BACKUP_MARK_MISSING] = {.state = "failed", .audit = "missing"},
    [BACKUP_MARK_ARCHIVED] = {.state = "failed", .unreadable = true, .audit = "archived"},
    [BACKUP_MARK_CORRUPT] = {.state = "failed", .audit = "corrupt"},
    [BACKUP_MARK_UNREADABLE] = {.state = "failed", .unreadable = true},
    [BACKUP_MARK_DAMAGED] = {.state = "failed"},
};

BackupMark backup_mark_from_manifest(const json_t *manifest)
{
    const VerifyState found =
        verify_state_of(json_object_get(backup_manifest(manifest).unprotected, "verify_state"));
    if (g_strcmp0(found.state, "ok") == 0)
        return BACKUP_MARK_VERIFIED;
    if (g_strcmp0(found.state, "failed") != 0)
        return BACKUP_MARK_NONE;

    for (BackupMark mark = BACKUP_MARK_MISSING; mark <= BACKUP_MARK_CORRUPT; mark++)
        if (g_strcmp0(found.audit, stored_marks[mark].audit) == 0)
            return mark;
    return found.unreadable ? BACKUP_MARK_UNREADABLE : BACKUP_MARK_DAMAGED;
}

json_t *backup_mark_to_json(BackupMark mark)
{
    return mark == BACKUP_MARK_NONE ? NULL : verify_state_of_json(&stored_marks[mark]);
}

gboolean backup_mark_is_revocable(BackupMark mark)
{
    return mark == BACKUP_MARK_MISSING || mark == BACKUP_MARK_ARCHIVED;
}

gboolean backup_mark_is_from_audit(BackupMark mark)
{
    return stored_marks[mark].audit != NULL;
}

BackupMark backup_mark_combine(BackupMark old, BackupMark found)
{
    if (found == BACKUP_MARK_NONE && !backup_mark_is_revocable(old))
        return old;
    if (backup_mark_is_revocable(found) && old >= BACKUP_MARK_CORRUPT)
        return old;

    /* Confirming the damage must not end the audit's alarm. */
    if (found == BACKUP_MARK_DAMAGED && backup_mark_is_from_audit(old))
        return BACKUP_MARK_CORRUPT;
    return found;
}

const char *backup_mark_describe(BackupMark mark)
{
    if (mark == BACKUP_MARK_MISSING)
        return "some of its data is missing";
    if (mark == BACKUP_MARK_ARCHIVED)
        return "some of its data is in an archive storage class";
    return "some of its data was overwritten";
}

void backup_record_verdict(BackupStore *store, const char *name, BackupMark mark,
                           const char *reason, const char *node, const Job *job,
                           VerifyStats *stats)
{
    g_autoptr(GError) failure = NULL;
    if (!store->ops->set_mark(store, name, mark, node, job, &failure)) {
        const WireErrorCode code = wire_error_code(failure);
        if (code == WIRE_ERROR_NOT_FOUND || code == WIRE_ERROR_BUSY)
            return;

        /* A damaged manifest needs no mark, nor does a sound backup on a read-only disk. */
        const gboolean is_needed = reason && code != WIRE_ERROR_PARSE;
        stats->unmarked_backups += is_needed;
        job_log(job, "%sthe result for %s is not recorded: %s", is_needed ? JOB_WARNING : "",
                name, failure->message);
    }

    stats->backups++;
    if (!reason)
        return;

    stats->damaged_backups++;
    stats->archived_backups += mark == BACKUP_MARK_ARCHIVED;
    job_log(job, "backup %s is %s: %s", name,
            stored_marks[mark].unreadable ? "unreadable" : "damaged", reason);
}

void backup_report_loss(BackupStore *store, const char *name, BackupMark mark, const Job *job)
{
    g_autofree char *group = g_path_get_dirname(name);
    g_autoptr(GPtrArray) backups = backup_list(store, group, NULL);
    PTR_EACH (const Backup, backup, backups)
        if (g_str_equal(backup->name, name) && backup_is_damaged(backup))
            return;

    VerifyStats stats = {0};
    backup_record_verdict(store, name, mark, backup_mark_describe(mark), NULL, job, &stats);
    if (stats.damaged_backups > 0)
        job_warn(job,
                 "the backup %s in %s cannot be restored, as %s: check the others with 'gantry "
                 "backup verify --quick'",
                 name, store->label, backup_mark_describe(mark));
}
