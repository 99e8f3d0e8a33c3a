#include "agent/storage/encryption.h"

#include "agent/store/document.h"
#include "backend/base/error.h"
#include "backend/store/documents.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <string.h>

json_t *encryption_list_keys(const Store *store)
{
    json_t *keys = json_array();
    g_autoptr(json_t) documents = document_read_all_in_folder(store, ENCRYPTION_KEYS);
    JSON_MEMBERS (hex, document, documents) {
        const EncryptionKey key = encryption_key(document);
        if (key.name && key.fingerprint)
            json_array_append(keys, document);
    }
    return keys;
}

json_t *encryption_describe(const Store *store, const char *storage)
{
    if (!store)
        return NULL;

    g_autofree char *path = g_strconcat(ENCRYPTION_STORAGES "/", storage, NULL);
    g_autoptr(json_t) chosen = document_read(store, path, NULL);
    g_autoptr(json_t) keys = encryption_list_keys(store);
    const Encryption encryption = {keys, encryption_of(chosen).key};
    return encryption.key || json_array_size(keys) ? encryption_of_json(&encryption) : NULL;
}

BackupKey *encryption_key_unseal(const SecretKey *node, const json_t *document, GError **error)
{
    const EncryptionKey key = encryption_key(document);
    g_autofree char *text = secret_unseal(node, json_object_get(key.parameters, "key"));
    if (text)
        return backup_key_parse(text, NULL, error);
    return wire_fail_remedy_null(
        error, REMEDY("backup.key_import"), WIRE_ERROR_UNAVAILABLE, NULL,
        "the key %s (%.*s) has not reached this node: start a node that has it, "
        "or add its key file with 'gantry backup key-import'",
        key.name, BACKUP_KEY_SHORT, key.fingerprint);
}

StoreTransaction *encryption_build_pre_join_key(const Store *store)
{
    const GArray *alone = store_get_pre_join_documents(store);
    if (!alone)
        return NULL;

    ARRAY_EACH (const StoreWrite, old, alone) {
        if (!g_str_has_prefix(old->path, ENCRYPTION_KEYS "/") || store_get(store, old->path))
            continue;

        g_autoptr(json_t) document = document_parse(old->content);
        const EncryptionKey key = encryption_key(document);
        if (!key.name)
            continue;

        /* A name has at most 64 characters. */
        const char *hex = old->path + strlen(ENCRYPTION_KEYS "/");
        g_autofree char *name = g_strdup_printf("%.55s-%.8s", key.name, hex);
        wire_set_string(document, "name", name);
        return document_replace(store, old->path, document);
    }
    return NULL;
}
