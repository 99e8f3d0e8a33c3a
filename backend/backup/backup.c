#include "backend/backup/backup.h"

#include "backend/backup/backup_private.h"
#include "backend/backup/blob.h"
#include "backend/backup/name.h"
#include "backend/wire/error.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct BackupWriter {
    Datastore *store;
    char *name, *group;
    gint64 time;
    int directory;
    json_t *files;
    gboolean finished;
};

static gboolean refuse(GError **error, const char *name)
{
    return wire_fail(error, WIRE_ERROR_STORAGE, "can't write the backup %s: %s", name,
                     g_strerror(errno));
}

/* ---- beginning ---- */

static gboolean make_group(BackupWriter *writer, const char *owner, GError **error)
{
    g_auto(GStrv) words = g_strsplit(writer->group, "/", -1);
    g_autoptr(GString) path = g_string_new(NULL);
    int top = datastore_directory(writer->store);
    for (guint i = 0; words[i]; i++) {
        g_string_append_printf(path, "%s%s", i ? "/" : "", words[i]);
        if (mkdirat(top, path->str, 0755) != 0) {
            if (errno != EEXIST)
                return refuse(error, writer->group);
            continue;
        }
        int folder = openat(top, path->str, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        if (folder < 0)
            return refuse(error, writer->group);
        datastore_adopt(writer->store, folder);
        (void)close(folder);
    }
    g_string_append(path, "/owner");
    if (faccessat(top, path->str, F_OK, AT_SYMLINK_NOFOLLOW) == 0)
        return TRUE;
    g_autofree char *line = g_strdup_printf("%s\n", owner);
    int folder = openat(top, writer->group, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    gboolean good = folder < 0 ? refuse(error, writer->group)
                               : datastore_file_write(writer->store, folder, "owner", line,
                                                      strlen(line), error);
    if (folder >= 0)
        (void)close(folder);
    return good;
}

/* What is newest must be found by its name, also when two backups begin within a second, or on
 * nodes whose clocks differ a little. One from the far future is not followed: all later ones
 * would have false dates, and retention would take them for those of one day. */
static gboolean make_directory(BackupWriter *writer, GError **error)
{
    g_autoptr(GPtrArray) present = backup_list(writer->store, writer->group, error);
    if (!present)
        return FALSE;
    writer->time = g_get_real_time() / G_USEC_PER_SEC;
    for (guint i = 0; i < present->len; i++) {
        const Backup *other = present->pdata[i];
        if (!other->future)
            writer->time = MAX(writer->time, other->time + 1);
    }
    int top = datastore_directory(writer->store);
    for (;; writer->time++) {
        g_free(writer->name);
        writer->name = backup_name_join(writer->group, writer->time);
        if (mkdirat(top, writer->name, 0755) == 0)
            break;
        if (errno != EEXIST)
            return refuse(error, writer->name);
    }
    writer->directory =
        openat(top, writer->name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (writer->directory < 0)
        return refuse(error, writer->name);
    datastore_adopt(writer->store, writer->directory);
    return TRUE;
}

BackupWriter *backup_writer_new(Datastore *store, const char *group, const char *owner,
                                GError **error)
{
    if (!backup_group_is_good(group))
        return wire_fail_null(error, WIRE_ERROR_PARAMS,
                              "backups can't be kept under the name %s", group);
    g_autoptr(BackupWriter) writer = g_new0(BackupWriter, 1);
    writer->store = store;
    writer->group = g_strdup(group);
    writer->directory = -1;
    writer->files = json_array();
    if (!make_group(writer, owner, error) || !make_directory(writer, error))
        return NULL;
    return g_steal_pointer(&writer);
}

const char *backup_writer_name(const BackupWriter *writer)
{
    return writer->name;
}

void backup_writer_free(BackupWriter *writer)
{
    if (!writer)
        return;
    if (writer->directory >= 0) {
        (void)close(writer->directory);
        if (!writer->finished)
            (void)backup_directory_remove(writer->store, writer->name, NULL);
    }
    json_decref(writer->files);
    g_free(writer->name);
    g_free(writer->group);
    g_free(writer);
}

/* ---- files ---- */

static void note_file(BackupWriter *writer, const char *name, guint64 size,
                      const ChunkDigest *sum)
{
    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_print(sum, text);
    json_array_append_new(writer->files,
                          json_pack("{s:s,s:s,s:I,s:s}", "filename", name, "crypt-mode", "none",
                                    "size", (json_int_t)size, "csum", text));
}

static gboolean write_blob(const BackupWriter *writer, const char *name, const void *data,
                           size_t length, size_t *size, ChunkDigest *sum, GError **error)
{
    g_autofree guint8 *blob = g_malloc(blob_bound(length));
    *size = blob_write(blob, data, length);
    chunk_digest_make(blob, *size, sum);
    return datastore_file_write(writer->store, writer->directory, name, blob, *size, error);
}

gboolean backup_writer_add_blob(BackupWriter *writer, const char *name, const void *data,
                                size_t length, GError **error)
{
    size_t size;
    ChunkDigest sum;
    if (length > BACKUP_FILE_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT, "%s is too large for a backup: %zu bytes",
                         name, length);
    if (!write_blob(writer, name, data, length, &size, &sum, error))
        return FALSE;
    note_file(writer, name, size, &sum);
    return TRUE;
}

gboolean backup_writer_add_secret(BackupWriter *writer, const char *name, const char *text,
                                  GError **error)
{
    mode_t before = umask(077);
    gboolean good = backup_writer_add_blob(writer, name, text, strlen(text), error);
    (void)umask(before);
    return good;
}

gboolean backup_writer_add_index(BackupWriter *writer, const char *name,
                                 const BackupIndex *index, GError **error)
{
    ChunkDigest sum;
    g_autoptr(GBytes) file = backup_index_write(index);
    if (!datastore_file_write(writer->store, writer->directory, name,
                              g_bytes_get_data(file, NULL), g_bytes_get_size(file), error))
        return FALSE;
    backup_index_sum(index, &sum);
    note_file(writer, name, index->size, &sum);
    return TRUE;
}

gboolean backup_writer_finish(BackupWriter *writer, const json_t *unprotected, GError **error)
{
    size_t size;
    ChunkDigest sum;
    g_auto(GStrv) words = g_strsplit(writer->group, "/", -1);
    guint count = g_strv_length(words);
    g_autoptr(json_t) manifest = json_pack(
        "{s:s,s:s,s:I,s:O,s:o,s:n}", "backup-type", words[count - 2], "backup-id",
        words[count - 1], "backup-time", (json_int_t)writer->time, "files", writer->files,
        "unprotected", unprotected ? json_deep_copy(unprotected) : json_object(), "signature");
    g_autofree char *text = json_dumps(manifest, JSON_COMPACT);
    if (!datastore_sync(writer->store, error) ||
        !write_blob(writer, BACKUP_MANIFEST, text, strlen(text), &size, &sum, error))
        return FALSE;
    writer->finished = TRUE;
    return TRUE;
}
