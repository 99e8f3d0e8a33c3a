/* backup/index - the ordered list of chunks that make up a disk image or an archive.
 *
 * A fixed index (.fidx) is for disk images: every chunk except the last has the same size. A
 * dynamic index (.didx) is for streams with variable boundaries, and records where each chunk
 * ends. A chunk is identified by the SHA-256 of its data, plus a key if it is encrypted
 * (key.h).
 *
 * An index is read as a whole: 32 or 40 bytes a chunk, so 8 MiB for a disk of 1 TiB.
 *
 * Format: https://pbs.proxmox.com/docs/file-formats.html
 */
#pragma once

#include <glib.h>

#define CHUNK_SIZE       (4u << 20) /* default for disk images, as in Proxmox */
#define CHUNK_SIZE_SMALL (1u << 20) /* for disks with many small, scattered writes */
#define CHUNK_MAX        (16u << 20)
#define CHUNK_COUNT_MAX  (1u << 23) /* 32 TiB in chunks of 4 MiB */
#define INDEX_FILE_MAX   (4096 + (size_t)CHUNK_COUNT_MAX * 40)

typedef struct {
    guint8 bytes[32];
} ChunkDigest;

#define CHUNK_DIGEST_TEXT 65 /* hexadecimal, with its NUL */

void chunk_digest_compute(const void *data, size_t length, ChunkDigest *digest);
gboolean chunk_digest_equal(const ChunkDigest *a, const ChunkDigest *b);
void chunk_digest_to_hex(const ChunkDigest *digest, char text[CHUNK_DIGEST_TEXT]);
/* Parses the digest with which the text begins. */
gboolean chunk_digest_from_hex(const char *text, ChunkDigest *digest);

/* Returns a hash table keyed by digest, which owns its keys and values. */
GHashTable *chunk_table_new(void);
/* Copies the digest, and size bytes of value, which may be NULL. */
void chunk_table_add(GHashTable *table, const ChunkDigest *digest, const void *value,
                     size_t size);

typedef struct {
    gboolean fixed;
    guint64 chunk_size; /* bytes per chunk; only in a fixed index */
    guint64 size;       /* bytes of the image or archive */
    gint64 created;     /* seconds since 1970 */
    guint count;
    GArray *digests; /* of ChunkDigest */
    GArray *ends;    /* of guint64, dynamic only */
    /* The chunks' encryption key, or NULL; set when backup.h has read the index. Borrowed. */
    const struct BackupKey *key;
} BackupIndex;

/* Creates a fixed index with all digests zero, to be filled in by position. size > 0. */
BackupIndex *backup_index_new_fixed(guint64 size, guint chunk_size);
BackupIndex *backup_index_new_dynamic(void);
void backup_index_free(BackupIndex *index);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupIndex, backup_index_free)

/* Appends a chunk of `length` bytes to a dynamic index and returns its position. */
guint backup_index_append(BackupIndex *index, guint64 length);

ChunkDigest *backup_index_digest_at(const BackupIndex *index, guint position);
guint64 backup_index_chunk_offset(const BackupIndex *index, guint position);
/* Returns the number of data bytes in the chunk at this position. */
guint64 backup_index_chunk_length(const BackupIndex *index, guint position);
/* Returns the position of the chunk that contains offset, which must be less than the size. */
guint backup_index_find_chunk(const BackupIndex *index, guint64 offset);

/* Computes the checksum recorded in the manifest: SHA-256 over the index's entries. */
void backup_index_checksum(const BackupIndex *index, ChunkDigest *sum);
GBytes *backup_index_serialize(const BackupIndex *index);
/* Parses an index; the magic determines its kind. Validates the whole format, including the
 * checksum. Fails with WIRE_ERROR_PARSE. */
BackupIndex *backup_index_parse(const void *data, size_t length, GError **error);
