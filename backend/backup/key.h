/* backup/key - backup encryption keys and key files, in Proxmox Backup Server's format.
 *
 * The key is 32 random bytes for AES-256-GCM. A second key is derived from it, which is hashed
 * into chunk digests, signs manifests, and yields the key's public fingerprint. The key file is
 * JSON, and may be protected by a passphrase (scrypt or PBKDF2).
 *
 * A key never changes, so any number of threads may use it. Nothing here does I/O, but deriving
 * a key from a passphrase takes almost a second.
 *
 * Format: https://pbs.proxmox.com/docs/technical-overview.html */
#pragma once

#include "backend/backup/index.h"

#include <jansson.h>

#define BACKUP_KEY_BYTES      32
#define BACKUP_KEY_NONCE      16
#define BACKUP_KEY_TAG        16
#define BACKUP_KEY_SHORT      23 /* characters of a fingerprint that are displayed */
#define BACKUP_PASSPHRASE_MIN 5  /* bytes; Proxmox's programs refuse a shorter passphrase */

typedef struct BackupKey {
    guint8 cipher[BACKUP_KEY_BYTES], derived[BACKUP_KEY_BYTES];
    char fingerprint[3 * 32]; /* "0e:ab:...", as in manifests */
    gint64 created;           /* seconds since 1970 */
} BackupKey;

/* Creates a key from bytes, or a random one if bytes is NULL. */
BackupKey *backup_key_new(const guint8 bytes[BACKUP_KEY_BYTES]);
void backup_key_free(BackupKey *key); /* wipes it; accepts NULL */
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupKey, backup_key_free)

/* Reads a key file, or the text of a "paper key". passphrase may be NULL. Fails with
 * WIRE_ERROR_PARAMS and the field "key" or "passphrase". */
BackupKey *backup_key_parse(const char *text, const char *passphrase, GError **error);
/* Returns the key file's content (g_free). With a NULL passphrase the key is not encrypted. */
char *backup_key_serialize(const BackupKey *key, const char *passphrase, GError **error);

/* Computes the digest of a chunk encrypted with key, or of a plain chunk if key is NULL. */
void backup_key_hash_chunk(const BackupKey *key, const void *data, size_t length,
                           ChunkDigest *digest);
/* Like backup_key_hash_chunk(), for sha256_lanes() equally long chunks, if that is more than
 * one. */
void backup_key_hash_chunks_multibuffer(const BackupKey *key, const guint8 *const *chunks,
                                        size_t length, ChunkDigest *digests);
/* Signs the manifest, except for its "unprotected" and "signature". */
void backup_key_sign(const BackupKey *key, const json_t *manifest,
                     char signature[CHUNK_DIGEST_TEXT]);

/* Encrypts in place. box holds a nonce, a tag and then length bytes of data. */
void backup_key_encrypt_data(const BackupKey *key, guint8 *box, size_t length);
/* Decrypts box into data. Returns FALSE if the key is wrong or the box was modified. */
gboolean backup_key_decrypt_data(const BackupKey *key, const guint8 *box, size_t length,
                                 void *data);
