#include "agent/migration/file.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/storage/stream.h"

#include <errno.h>
#include <fcntl.h>
#include <openssl/evp.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { HASH_BYTES = 32, TIMEOUT_SECONDS = 60 };

/* ---- records ---- */

gboolean migration_file_header_parse(const guint8 head[MIGRATION_RECORD_HEAD], guint64 position,
                                     MigrationRecord *record, GError **error)
{
    MigrationRecord found = {(char)head[0], bytes_get_be(head + 1, 8),
                             (guint32)bytes_get_be(head + 9, 4)};

    gboolean ok = found.offset >= position && found.offset <= MIGRATION_FILE_MAX;
    if (found.kind == 'D')
        ok = ok && found.length > 0 && found.length <= MIGRATION_RECORD_MAX &&
             found.offset + found.length <= MIGRATION_FILE_MAX;
    else
        ok = ok && found.kind == 'E' && found.length == HASH_BYTES;
    if (!ok)
        return wire_fail(error, WIRE_ERROR_PARSE, "received a malformed file transfer record");

    *record = found;
    return TRUE;
}

void migration_file_header_write(const MigrationRecord *record,
                                 guint8 head[MIGRATION_RECORD_HEAD])
{
    head[0] = (guint8)record->kind;
    bytes_put_be(head + 1, 8, record->offset);
    bytes_put_be(head + 9, 4, record->length);
}

/* ---- the stream ---- */

typedef struct {
    StorageStream stream;
    EVP_MD_CTX *hash;
} Transfer;

static gboolean file_transfer_init(Transfer *transfer, StorageChannel *channel, GError **error)
{
    channel->timeout = TIMEOUT_SECONDS;
    *transfer = (Transfer){storage_stream_open(channel), EVP_MD_CTX_new()};
    return (transfer->hash && EVP_DigestInit_ex(transfer->hash, EVP_sha256(), NULL) == 1) ||
           wire_fail(error, WIRE_ERROR_INTERNAL, "OpenSSL does not support SHA-256");
}

static void file_transfer_clear(Transfer *transfer)
{
    EVP_MD_CTX_free(transfer->hash);
    storage_stream_clear(&transfer->stream);
}
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Transfer, file_transfer_clear)

/* Hashes and sends one record. Its data must already be in transfer->stream.frame. */
static gboolean put_record(Transfer *transfer, MigrationRecord record, GError **error)
{
    StorageStream *stream = &transfer->stream;
    guint8 head[MIGRATION_RECORD_HEAD];
    migration_file_header_write(&record, head);
    if (record.kind == 'D') {
        (void)EVP_DigestUpdate(transfer->hash, head, sizeof head);
        (void)EVP_DigestUpdate(transfer->hash, stream->frame, record.length);
    }

    return storage_stream_write(stream, head, sizeof head, error) &&
           storage_stream_write(stream, stream->frame, record.length, error);
}

gboolean migration_file_send(const char *path, StorageChannel *channel, GError **error)
{
    struct stat status;
    g_auto(Transfer) transfer = {0};
    g_auto(Descriptor) from = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    if (from < 0 || fstat(from, &status) < 0 || !S_ISREG(status.st_mode))
        return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be read: %s", path,
                         from < 0 ? g_strerror(errno) : "it is not a file");

    const guint64 size = (guint64)status.st_size;
    if (!file_transfer_init(&transfer, channel, error))
        return FALSE;

    for (guint64 at = 0, end = 0; at < end || io_find_data_extent(from, size, &at, &end);) {
        ssize_t got = io_pread_up_to(from, transfer.stream.frame,
                                     MIN(end - at, MIGRATION_RECORD_MAX), (off_t)at);
        if (got <= 0)
            return wire_fail(error, WIRE_ERROR_STORAGE, "%s can't be read: %s", path,
                             got ? g_strerror(errno) : "it shrank during the copy");

        if (!put_record(&transfer, (MigrationRecord){'D', at, (guint32)got}, error))
            return FALSE;
        at += (guint64)got;
        storage_stream_report_progress(&transfer.stream, (double)at / (double)size);
    }

    (void)EVP_DigestFinal_ex(transfer.hash, transfer.stream.frame, NULL);
    return put_record(&transfer, (MigrationRecord){'E', size, HASH_BYTES}, error);
}

gboolean migration_file_receive(int to, StorageChannel *channel, GError **error)
{
    g_auto(Transfer) transfer = {0};
    StorageStream *stream = &transfer.stream;
    guint8 head[MIGRATION_RECORD_HEAD], hash[EVP_MAX_MD_SIZE];
    MigrationRecord record = {0};
    if (!file_transfer_init(&transfer, channel, error))
        return FALSE;

    for (;;) {
        if (!storage_stream_read(stream, head, sizeof head, error))
            return FALSE;
        if (!migration_file_header_parse(head, record.offset + record.length, &record, error))
            return FALSE;
        if (!storage_stream_read(stream, stream->frame, record.length, error))
            return FALSE;
        if (record.kind == 'E')
            break;

        (void)EVP_DigestUpdate(transfer.hash, head, sizeof head);
        (void)EVP_DigestUpdate(transfer.hash, stream->frame, record.length);
        if (!io_write_all_at(to, stream->frame, record.length, (off_t)record.offset))
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written",
                                   channel->what);
    }

    (void)EVP_DigestFinal_ex(transfer.hash, hash, NULL);
    if (memcmp(stream->frame, hash, HASH_BYTES) != 0)
        return wire_fail(error, WIRE_ERROR_FAILED, "copying %s: the checksum does not match",
                         channel->what);

    if (ftruncate(to, (off_t)record.offset) != 0 || fsync(to) != 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "%s can't be written", channel->what);
    return TRUE;
}
