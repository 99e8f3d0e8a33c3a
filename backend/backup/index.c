#include "backend/backup/index.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"

#include <openssl/evp.h>
#include <openssl/rand.h>
#include <string.h>

/* Field offsets in the index header; SIZE and UNIT exist only in fixed indexes. */
enum { UUID = 8, CREATED = 24, SUM = 32, SIZE = 64, UNIT = 72, HEAD = 4096 };
enum { UUID_LENGTH = 16, END_LENGTH = 8 };

static const guint8 magics[2][8] = {
    {0x1c, 0x91, 0x4e, 0xa5, 0x19, 0xba, 0xb3, 0xcd}, /* dynamic */
    {0x2f, 0x7f, 0x41, 0xed, 0x91, 0xfd, 0x0f, 0xcd}, /* fixed */
};

void chunk_digest_compute(const void *data, size_t length, ChunkDigest *digest)
{
    unsigned size = sizeof digest->bytes;
    if (!EVP_Digest(data, length, digest->bytes, &size, EVP_sha256(), NULL))
        g_error("OpenSSL has no SHA-256");
}

gboolean chunk_digest_equal(const ChunkDigest *a, const ChunkDigest *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

gboolean chunk_digest_from_hex(const char *text, ChunkDigest *digest)
{
    for (size_t i = 0; i < sizeof digest->bytes; i++) {
        int high = g_ascii_xdigit_value(text[2 * i]);
        int low = high < 0 ? -1 : g_ascii_xdigit_value(text[2 * i + 1]);
        if (low < 0)
            return FALSE;
        digest->bytes[i] = (guint8)(high << 4 | low);
    }
    return TRUE;
}

void chunk_digest_to_hex(const ChunkDigest *digest, char text[CHUNK_DIGEST_TEXT])
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < sizeof digest->bytes; i++) {
        text[2 * i] = digits[digest->bytes[i] >> 4];
        text[2 * i + 1] = digits[digest->bytes[i] & 15];
    }
    text[CHUNK_DIGEST_TEXT - 1] = '\0';
}

/* Uses a random seed: a store may contain arbitrary digests, including ones crafted to collide
 * in a known hash function. */
static guint hash_digest_as_table_key(gconstpointer digest)
{
    static gsize seed;
    guint64 words[sizeof(ChunkDigest) / sizeof(guint64)];
    if (g_once_init_enter(&seed))
        g_once_init_leave(&seed, g_random_int() | 1);

    guint64 hash = seed;
    memcpy(words, digest, sizeof words);
    for (size_t i = 0; i < G_N_ELEMENTS(words); i++) {
        hash = (hash ^ words[i]) * 0x9e3779b97f4a7c15;
        hash ^= hash >> 32;
    }
    return (guint)hash;
}

GHashTable *chunk_table_new(void)
{
    return g_hash_table_new_full(hash_digest_as_table_key, (GEqualFunc)chunk_digest_equal,
                                 g_free, g_free);
}

void chunk_table_add(GHashTable *table, const ChunkDigest *digest, const void *value,
                     size_t size)
{
    g_hash_table_insert(table, g_memdup2(digest, sizeof *digest), g_memdup2(value, size));
}

static BackupIndex *allocate_chunk_index(gboolean fixed, guint count)
{
    BackupIndex *index = g_new0(BackupIndex, 1);
    index->fixed = fixed;
    index->created = g_get_real_time() / G_USEC_PER_SEC;
    index->count = count;
    index->digests = g_array_set_size(g_array_new(FALSE, TRUE, sizeof(ChunkDigest)), count);
    if (!fixed)
        index->ends = g_array_set_size(g_array_new(FALSE, TRUE, sizeof(guint64)), count);
    return index;
}

BackupIndex *backup_index_new_fixed(guint64 size, guint chunk_size)
{
    BackupIndex *index =
        allocate_chunk_index(TRUE, (guint)((size + chunk_size - 1) / chunk_size));
    index->size = size;
    index->chunk_size = chunk_size;
    return index;
}

BackupIndex *backup_index_new_dynamic(void)
{
    return allocate_chunk_index(FALSE, 0);
}

void backup_index_free(BackupIndex *index)
{
    if (!index)
        return;
    g_array_unref(index->digests);
    g_clear_pointer(&index->ends, g_array_unref);
    g_free(index);
}

guint backup_index_append(BackupIndex *index, guint64 length)
{
    static const ChunkDigest none;
    index->size += length;
    g_array_append_val(index->ends, index->size);
    g_array_append_val(index->digests, none);
    return index->count++;
}

ChunkDigest *backup_index_digest_at(const BackupIndex *index, guint position)
{
    return &g_array_index(index->digests, ChunkDigest, position);
}

static guint64 chunk_end_offset(const BackupIndex *index, guint position)
{
    if (index->fixed)
        return MIN((position + 1) * index->chunk_size, index->size);
    return g_array_index(index->ends, guint64, position);
}

guint64 backup_index_chunk_offset(const BackupIndex *index, guint position)
{
    return position == 0 ? 0 : chunk_end_offset(index, position - 1);
}

guint64 backup_index_chunk_length(const BackupIndex *index, guint position)
{
    return chunk_end_offset(index, position) - backup_index_chunk_offset(index, position);
}

guint backup_index_find_chunk(const BackupIndex *index, guint64 offset)
{
    if (index->fixed)
        return (guint)(offset / index->chunk_size);

    guint low = 0, high = index->count - 1;
    while (low < high) {
        guint middle = low + (high - low) / 2;
        if (offset < chunk_end_offset(index, middle))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

/* ---- the index file format ---- */

static size_t chunk_index_entry_size(gboolean fixed)
{
    return sizeof(ChunkDigest) + (fixed ? 0 : END_LENGTH);
}

static void serialize_chunk_index_entries(const BackupIndex *index, guint8 *at)
{
    for (guint i = 0; i < index->count; i++) {
        if (!index->fixed) {
            bytes_put_le(at, 8, chunk_end_offset(index, i));
            at += END_LENGTH;
        }
        memcpy(at, backup_index_digest_at(index, i), sizeof(ChunkDigest));
        at += sizeof(ChunkDigest);
    }
}

void backup_index_checksum(const BackupIndex *index, ChunkDigest *sum)
{
    size_t length = index->count * chunk_index_entry_size(index->fixed);
    g_autofree guint8 *entries = g_malloc(length + 1);
    serialize_chunk_index_entries(index, entries);
    chunk_digest_compute(entries, length, sum);
}

GBytes *backup_index_serialize(const BackupIndex *index)
{
    size_t length = index->count * chunk_index_entry_size(index->fixed);
    guint8 *file = g_malloc0(HEAD + length);
    ChunkDigest sum;
    serialize_chunk_index_entries(index, file + HEAD);
    chunk_digest_compute(file + HEAD, length, &sum);

    memcpy(file, magics[index->fixed], sizeof magics[0]);
    (void)RAND_bytes(file + UUID, UUID_LENGTH);
    bytes_put_le(file + CREATED, 8, (guint64)index->created);
    memcpy(file + SUM, &sum, sizeof sum);
    if (index->fixed) {
        bytes_put_le(file + SIZE, 8, index->size);
        bytes_put_le(file + UNIT, 8, index->chunk_size);
    }
    return g_bytes_new_take(file, HEAD + length);
}

static gboolean is_valid_fixed_index_header(const guint8 *file, guint64 count)
{
    guint64 size = bytes_get_le(file + SIZE, 8), unit = bytes_get_le(file + UNIT, 8);
    return unit >= 4096 && unit <= CHUNK_MAX && (unit & (unit - 1)) == 0 && size > 0 &&
           (size - 1) / unit + 1 == count;
}

static gboolean parse_chunk_index_entries(BackupIndex *index, const guint8 *at)
{
    for (guint i = 0; i < index->count; i++) {
        if (!index->fixed) {
            guint64 end = bytes_get_le(at, 8);
            if (end <= index->size || end - index->size > CHUNK_MAX)
                return FALSE;
            g_array_index(index->ends, guint64, i) = index->size = end;
            at += END_LENGTH;
        }

        memcpy(backup_index_digest_at(index, i), at, sizeof(ChunkDigest));
        at += sizeof(ChunkDigest);
    }
    return TRUE;
}

static BackupIndex *parse_chunk_index_file(const guint8 *file, size_t length)
{
    if (length < HEAD)
        return NULL;
    gboolean fixed = memcmp(file, magics[TRUE], sizeof magics[0]) == 0;
    if (!fixed && memcmp(file, magics[FALSE], sizeof magics[0]) != 0)
        return NULL;

    size_t rest = length - HEAD, count = rest / chunk_index_entry_size(fixed);
    if (rest % chunk_index_entry_size(fixed) != 0 || count > CHUNK_COUNT_MAX)
        return NULL;
    if (fixed && !is_valid_fixed_index_header(file, count))
        return NULL;

    ChunkDigest sum;
    chunk_digest_compute(file + HEAD, rest, &sum);
    if (memcmp(file + SUM, &sum, sizeof sum) != 0)
        return NULL;

    g_autoptr(BackupIndex) index = allocate_chunk_index(fixed, (guint)count);
    index->created = (gint64)bytes_get_le(file + CREATED, 8);
    if (fixed) {
        index->size = bytes_get_le(file + SIZE, 8);
        index->chunk_size = bytes_get_le(file + UNIT, 8);
    }
    return parse_chunk_index_entries(index, file + HEAD) ? g_steal_pointer(&index) : NULL;
}

BackupIndex *backup_index_parse(const void *data, size_t length, GError **error)
{
    BackupIndex *index = parse_chunk_index_file(data, length);
    if (!index)
        return wire_fail_null(error, WIRE_ERROR_PARSE,
                              "the file is damaged: it is not a chunk index");
    return index;
}
