/* storage/encryption - the cluster's backup encryption keys, and the key of each storage.
 *
 *    encryption/key/HEX        {"name", "fingerprint", "created",
 *                               "parameters": {"key": SEALED}}
 *    encryption/storage/NAME   {"key": FINGERPRINT}
 *
 * HEX is the fingerprint without colons. SEALED is the key file (backend/backup/key.h) without
 * a passphrase, stored and distributed like a storage password (secrets.h). Both documents are
 * separate from the storage's own, so removing a storage loses no key, adding it again keeps it
 * encrypted, and a copied backup is read with the same key on any storage. agent/backup/keys.c
 * writes them. */
#pragma once

#include "backend/backup/key.h"
#include "backend/storage/secret.h"
#include "backend/store/store.h"
#include "backend/wire/struct.h"

#define ENCRYPTION_FOLDER   "encryption"
#define ENCRYPTION_KEYS     ENCRYPTION_FOLDER "/key"
#define ENCRYPTION_STORAGES ENCRYPTION_FOLDER "/storage"
/* Key in each storage of storage_catalog_build(): the result of encryption_describe(). */
#define ENCRYPTION_MEMBER "encryption"

#define ENCRYPTION_KEY(X)                                                                      \
    X(STRING, name) X(STRING, fingerprint) X(INTEGER, created) X(JSON, parameters)
WIRE_STRUCT(EncryptionKey, encryption_key, ENCRYPTION_KEY)

/* keys: the key documents. key: the fingerprint of the key for new backups. */
#define ENCRYPTION(X) X(JSON, keys) X(STRING, key)
WIRE_STRUCT(Encryption, encryption_of, ENCRYPTION)

/* Returns the store documents of all backup encryption keys as a new array. */
json_t *encryption_list_keys(const Store *store);
/* Returns an Encryption as a new object, or NULL if it would be empty. store may be NULL. */
json_t *encryption_describe(const Store *store, const char *storage);
/* Decrypts the backup encryption key in a store document with this node's secret key. Fails
 * with WIRE_ERROR_UNAVAILABLE if it was not sealed for this node. */
BackupKey *encryption_key_unseal(const SecretKey *node, const json_t *document, GError **error);
/* Returns a transaction that adds one of this node's keys from before its join to the cluster,
 * or NULL if the cluster has them all. The name gets a suffix, to clash with no other. */
StoreTransaction *encryption_build_pre_join_key(const Store *store);
