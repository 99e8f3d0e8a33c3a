/* DIRECTORY/STORAGE.key holds the key, and STORAGE.json its metadata: {"config", "pool",
 * "user", "version"}. The version is random, and changes with the key. */
#include "backend/storage/credentials.h"

#include "backend/base/directory.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/lock.h"
#include "backend/wire/message.h"

#include <errno.h>
#include <libvirt/libvirt.h>
#include <libvirt/virterror.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORY "/run/gantry-credentials"
#define KEY       ".key"
#define ABOUT     ".json"

static char *credential_path(const char *storage, const char *ending)
{
    return g_strconcat(DIRECTORY "/", storage, ending, NULL);
}

static char *read_storage_key_file(const char *storage)
{
    return io_read_text(DIRECTORY "/%s" KEY, storage);
}

static json_t *read_credential_metadata(const char *storage)
{
    g_autofree char *path = credential_path(storage, ABOUT);
    return json_load_file(path, 0, NULL);
}

/* Returns a new object with the metadata of all keys, by storage name. */
static json_t *read_all_credential_metadata(GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autoptr(GPtrArray) names = directory_list(DIRECTORY, &failure);
    if (!names)
        return wire_fail_null(error, WIRE_ERROR_FAILED, "cannot list the Ceph client keys: %s",
                              failure->message);

    json_t *all = json_object();
    PTR_EACH (const char, name, names) {
        if (!g_str_has_suffix(name, ABOUT))
            continue;
        g_autofree char *storage = g_strndup(name, strlen(name) - strlen(ABOUT));
        (void)json_object_set_new(all, storage, read_credential_metadata(storage));
    }
    return all;
}

static gboolean field_equals(const json_t *about, const char *name, const char *value)
{
    return g_strcmp0(wire_get_string(about, name, NULL), value) == 0;
}

static gboolean write_file(const char *storage, const char *ending, const char *text,
                           GError **error)
{
    g_autoptr(GError) failure = NULL;
    g_autofree char *path = credential_path(storage, ending);
    (void)mkdir(DIRECTORY, 0700);
    return io_replace_path(path, text, -1, 0600, &failure) ||
           wire_fail(error, WIRE_ERROR_UNAVAILABLE,
                     "storage %s: cannot save its Ceph client key: %s", storage,
                     failure->message);
}

gboolean storage_credential_save(const char *storage, const StorageCredential *credential,
                                 GError **error)
{
    g_autofree char *key = read_storage_key_file(storage);
    g_autoptr(json_t) old = read_credential_metadata(storage);
    if (g_strcmp0(key, credential->key) == 0 &&
        field_equals(old, "config", credential->config) &&
        field_equals(old, "pool", credential->pool) &&
        field_equals(old, "user", credential->user))
        return TRUE;

    g_autofree char *version = g_uuid_string_random(), *path = credential_path(storage, ABOUT);
    g_autoptr(json_t) about =
        json_pack("{s:s,s:s,s:s,s:s}", "config", credential->config, "pool", credential->pool,
                  "user", credential->user, "version", version);
    g_autofree char *text = json_dumps(about, 0);

    /* Remove the old version ID before writing the new key, or libvirt's stale secret looks
     * current. */
    (void)unlink(path);
    if (!write_file(storage, KEY, credential->key, error))
        return FALSE;
    return write_file(storage, ABOUT, text, error);
}

void storage_credential_remove(const char *storage)
{
    g_autofree char *about = credential_path(storage, ABOUT),
                    *key = credential_path(storage, KEY);
    (void)unlink(about);
    (void)unlink(key);
}

char *storage_credential_find_key_file(const json_t *network)
{
    /* Validate the name: it may come from a guest definition, and goes into QEMU's options. */
    const char *storage = wire_get_string(network, "credential", "");
    if (!*storage || storage[strspn(storage, G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_.")])
        return NULL;
    g_autofree char *path = credential_path(storage, KEY);
    return access(path, R_OK) == 0 ? g_steal_pointer(&path) : NULL;
}

char *storage_credential_find(const char *config, const char *image, char **user)
{
    /* storage_sync_libvirt_secrets() reports an unreadable directory. */
    g_autoptr(json_t) all = read_all_credential_metadata(NULL);
    if (!all)
        return NULL;

    g_autofree char *pool = g_path_get_dirname(image);

    JSON_MEMBERS (storage, about, all) {
        if (field_equals(about, "config", config) && field_equals(about, "pool", pool)) {
            *user = g_strdup(wire_get_string(about, "user", NULL));
            return g_strdup(storage);
        }
    }
    return NULL;
}

/* ---- libvirt's secrets: https://libvirt.org/formatsecret.html ---- */

typedef virSecret LibvirtSecret;
G_DEFINE_AUTOPTR_CLEANUP_FUNC(LibvirtSecret, virSecretFree)

static LibvirtSecret *define_secret(virConnectPtr connection, const char *uuid,
                                    const char *usage, const char *version)
{
    g_autofree char *text = g_markup_printf_escaped(
        "<secret ephemeral='no' private='yes'><uuid>%s</uuid>"
        "<description>The key of a storage of Gantry, version %s</description>"
        "<usage type='ceph'><name>%s</name></usage></secret>",
        uuid, version, usage);
    return virSecretDefineXML(connection, text, 0);
}

static gboolean fail_key_rejected(const char *storage, GError **error)
{
    return wire_fail(
        error, WIRE_ERROR_FAILED,
        "storage %s: libvirt rejects its Ceph client key, which VMs on this storage need: %s",
        storage, virGetLastErrorMessage());
}

/* Stores the key in a libvirt secret. A private secret cannot be read back, so its description
 * records the key's version. The description is written last. */
static gboolean set_libvirt_secret(virConnectPtr connection, const char *storage,
                                   const char *version, GError **error)
{
    g_autofree char *usage = g_strconcat(STORAGE_CREDENTIAL_USAGE, storage, NULL);
    g_autoptr(LibvirtSecret) secret =
        virSecretLookupByUsage(connection, VIR_SECRET_USAGE_TYPE_CEPH, usage);
    g_autofree char *text = secret ? virSecretGetXMLDesc(secret, 0) : NULL;
    g_autofree char *encoded = read_storage_key_file(storage), *uuid = g_uuid_string_random();
    if (!encoded || (text && strstr(text, version)))
        return TRUE;

    if (secret)
        (void)virSecretGetUUIDString(secret, uuid);
    else
        secret = define_secret(connection, uuid, usage, "none");

    gsize size = 0;
    g_autofree guchar *key = g_base64_decode(encoded, &size);
    if (!secret || virSecretSetValue(secret, key, size, 0) != 0)
        return fail_key_rejected(storage, error);

    g_autoptr(LibvirtSecret) done = define_secret(connection, uuid, usage, version);
    if (!done)
        return fail_key_rejected(storage, error);
    return TRUE;
}

gboolean storage_sync_libvirt_secrets(virConnectPtr connection, GError **error)
{
    /* Serialize processes: otherwise a slower one could store an older key under a newer
     * version, or define a second secret with the same usage. */
    g_auto(Descriptor) lock = lock_directory(DIRECTORY, LOCK_EX);
    if (lock < 0 && errno == ENOENT)
        return TRUE;
    if (lock < 0)
        return wire_fail_errno(error, WIRE_ERROR_FAILED,
                               "cannot lock the Ceph client keys in " DIRECTORY);

    g_autoptr(json_t) all = read_all_credential_metadata(error);
    if (!all)
        return FALSE;

    gboolean ok = TRUE;
    JSON_MEMBERS (storage, about, all)
        ok &= set_libvirt_secret(connection, storage, wire_get_string(about, "version", "?"),
                                 ok ? error : NULL);
    return ok;
}

gboolean storage_sync_libvirt_secrets_by_uri(const char *uri, GError **error)
{
    g_autoptr(json_t) all = read_all_credential_metadata(error);
    if (!all)
        return FALSE;
    if (json_object_size(all) == 0)
        return TRUE;

    virConnectPtr connection = virConnectOpen(uri);
    if (!connection)
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "libvirt at %s can't be reached: %s",
                         uri, virGetLastErrorMessage());

    gboolean ok = storage_sync_libvirt_secrets(connection, error);
    (void)virConnectClose(connection);
    return ok;
}
