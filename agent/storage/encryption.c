#include "agent/storage/encryption.h"

#include "agent/store/document.h"
#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/store/documents.h"
#include "backend/wire/message.h"
#include "backend/wire/remedy.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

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

/* ---- the files that a purge keeps ---- */

enum { DEADLINE = 15000 /* ms */ };

/* texts: the files' contents, by their names. */
#define KEY_FILES(X) X(TEXT, directory) X(JSON, texts)
WIRE_STRUCT(KeyFiles, key_files, KEY_FILES)

static gboolean write_if_changed(const char *path, const char *text, GError **error)
{
    g_autofree char *present = NULL;
    (void)g_file_get_contents(path, &present, NULL, NULL);
    if (g_strcmp0(present, text) == 0)
        return TRUE;

    return io_replace_path(path, text, -1, 0600, error);
}

static gboolean remove_other_files(const KeyFiles *files, GError **error)
{
    g_autoptr(GPtrArray) names = directory_list(files->directory, error);
    if (!names)
        return FALSE;

    PTR_EACH (const char, name, names) {
        if (json_object_get(files->texts, name))
            continue;

        g_autofree char *path = g_build_filename(files->directory, name, NULL);
        if (unlink(path) != 0)
            return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot delete %s", path);
    }
    return TRUE;
}

static gboolean update_directory(const KeyFiles *files, GError **error)
{
    static GMutex mutex;
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&mutex);
    if (!directory_make(files->directory, error))
        return FALSE;

    JSON_MEMBERS (name, text, files->texts) {
        g_autofree char *path = g_build_filename(files->directory, name, NULL);
        if (!write_if_changed(path, json_string_value(text), error))
            return FALSE;
    }
    return remove_other_files(files, error);
}

static gpointer run_update(gpointer data, GError **error)
{
    const KeyFiles files = key_files(data);
    g_autoptr(GError) failure = NULL;
    if (!update_directory(&files, &failure))
        g_info("cannot save the keys of backups in %s: %s", files.directory, failure->message);
    return NULL;
}

/* Restored settings can bring any name, and two keys with the same one. */
static char *name_file(const EncryptionKey *key)
{
    g_autoptr(GString) hex = g_string_new(key->fingerprint);
    (void)g_string_replace(hex, ":", "", 0);

    char *name = g_strdup_printf("%.64s-%.8s.key", key->name, hex->str);
    return g_strcanon(name, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "_.-", '_');
}

void encryption_sync_key_files(const Agent *agent)
{
    if (!agent->store || !store_is_loaded(agent->store))
        return;

    g_autoptr(json_t) keys = encryption_list_keys(agent->store);
    g_autoptr(json_t) texts = json_object();
    WIRE_EACH (encryption_key, key, keys) {
        /* A missing key must not replace the file that an earlier purge has kept. */
        if (!secret_is_sealed_for(json_object_get(key.parameters, "key"), agent->node))
            continue;

        g_autofree char *name = name_file(&key);
        g_autofree char *text = json_dumps(key.json, JSON_COMPACT | JSON_SORT_KEYS);
        wire_set_string(texts, name, text);
    }

    g_autofree char *directory = g_build_filename(agent->config->state, "backup-keys", NULL);
    const KeyFiles files = {.directory = directory, .texts = texts};
    worker_submit_json_in_out(agent->workers, "the files of the backup keys", DEADLINE,
                              run_update, key_files_json(&files), NULL, NULL);
}

BackupKey *encryption_parse_key_file(const char *text, const char *passphrase, GError **error)
{
    g_autoptr(json_t) document = json_loads(text, 0, NULL);
    const json_t *sealed = json_object_get(encryption_key(document).parameters, "key");
    if (!secret_is_sealed(sealed))
        return backup_key_parse(text, passphrase, error);

    g_autoptr(SecretKey) node = secret_key_load(SECRET_KEY_PATH, error);
    if (!node)
        return NULL;

    g_autofree char *opened = secret_unseal(node, sealed);
    if (!opened)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "key",
                                    "this node's " SECRET_KEY_PATH " does not open the key "
                                    "file: import it on the machine that it comes from");

    return backup_key_parse(opened, NULL, error);
}
