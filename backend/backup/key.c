#include "backend/backup/key.h"

#include "backend/backup/name.h"
#include "backend/backup/sha256.h"
#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/struct.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <string.h>

enum { BOX_HEAD = BACKUP_KEY_NONCE + BACKUP_KEY_TAG, DERIVED_ROUNDS = 10, SALT = 32 };
/* The parameters that Proxmox writes, and upper limits on the work a key file may demand. */
enum { SCRYPT_N = 65536, SCRYPT_R = 8, SCRYPT_P_MAX = 4, SCRYPT_MEMORY_MAX = 300 << 20 };
enum { PBKDF2_ROUNDS_MAX = 2000000 };

#define KEY_FILE(X)                                                                            \
    X(JSON, kdf) X(STRING, created) X(STRING, data) X(STRING, fingerprint) X(STRING, hint)
WIRE_STRUCT(KeyFile, key_file, KEY_FILE)

#define DERIVATION(X) X(INTEGER, n) X(INTEGER, r) X(INTEGER, p) X(INTEGER, iter) X(STRING, salt)
WIRE_STRUCT(Derivation, derivation_of, DERIVATION)

/* Aborts if an OpenSSL call failed. That happens only without memory or randomness, and nothing
 * may be written then. */
static void require(gboolean ok)
{
    if (!ok)
        g_error("OpenSSL cannot encrypt");
}

void backup_key_hash_chunk(const BackupKey *key, const void *data, size_t length,
                           ChunkDigest *digest)
{
    if (!key) {
        chunk_digest_compute(data, length, digest);
        return;
    }
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    require(context && EVP_DigestInit_ex(context, EVP_sha256(), NULL) &&
            EVP_DigestUpdate(context, data, length) &&
            EVP_DigestUpdate(context, key->derived, sizeof key->derived) &&
            EVP_DigestFinal_ex(context, digest->bytes, NULL));
    EVP_MD_CTX_free(context);
}

void backup_key_hash_chunks_multibuffer(const BackupKey *key, const guint8 *const *chunks,
                                        size_t length, ChunkDigest *digests)
{
    sha256_multibuffer(chunks, length, key ? key->derived : NULL, key ? sizeof key->derived : 0,
                       digests);
}

BackupKey *backup_key_new(const guint8 bytes[BACKUP_KEY_BYTES])
{
    static const char salt[] = "_id_key",
                      subject[] = "Proxmox Backup Encryption Key Fingerprint";
    ChunkDigest input, digest;
    BackupKey *key = g_new0(BackupKey, 1);
    key->created = wire_now_unix_seconds();
    if (bytes)
        memcpy(key->cipher, bytes, sizeof key->cipher);
    else
        require(RAND_priv_bytes(key->cipher, sizeof key->cipher) == 1);

    require(PKCS5_PBKDF2_HMAC((const char *)key->cipher, sizeof key->cipher,
                              (const guint8 *)salt, (int)strlen(salt), DERIVED_ROUNDS,
                              EVP_sha256(), sizeof key->derived, key->derived));

    chunk_digest_compute(subject, strlen(subject), &input);
    backup_key_hash_chunk(key, input.bytes, sizeof input.bytes, &digest);
    for (size_t i = 0; i < sizeof digest.bytes; i++) /* g_snprintf() cuts off the last colon */
        g_snprintf(key->fingerprint + 3 * i, sizeof key->fingerprint - 3 * i,
                   "%02x:", digest.bytes[i]);
    return key;
}

void backup_key_free(BackupKey *key)
{
    if (key)
        OPENSSL_cleanse(key, sizeof *key);
    g_free(key);
}

void backup_key_sign(const BackupKey *key, const json_t *manifest,
                     char signature[CHUNK_DIGEST_TEXT])
{
    ChunkDigest code;
    g_autoptr(json_t) covered = json_deep_copy(manifest);
    (void)json_object_del(covered, "unprotected");
    (void)json_object_del(covered, "signature");

    g_autofree char *text = json_dumps(covered, JSON_COMPACT | JSON_SORT_KEYS);
    require(HMAC(EVP_sha256(), key->derived, sizeof key->derived, (const guint8 *)text,
                 strlen(text), code.bytes, NULL) != NULL);
    chunk_digest_to_hex(&code, signature);
}

/* ---- the cipher ---- */

static EVP_CIPHER_CTX *start_cipher(const BackupKey *key, const guint8 *nonce, gboolean encrypt)
{
    EVP_CIPHER_CTX *context = EVP_CIPHER_CTX_new();
    require(context &&
            EVP_CipherInit_ex(context, EVP_aes_256_gcm(), NULL, NULL, NULL, encrypt) &&
            EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_IVLEN, BACKUP_KEY_NONCE, NULL) &&
            EVP_CipherInit_ex(context, NULL, NULL, key->cipher, nonce, encrypt));
    return context;
}

void backup_key_encrypt_data(const BackupKey *key, guint8 *box, size_t length)
{
    int done = 0;
    guint8 *data = box + BOX_HEAD;
    require(RAND_bytes(box, BACKUP_KEY_NONCE) == 1);
    EVP_CIPHER_CTX *context = start_cipher(key, box, TRUE);
    require(EVP_CipherUpdate(context, data, &done, data, (int)length) &&
            EVP_CipherFinal_ex(context, data + done, &done) &&
            EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_GET_TAG, BACKUP_KEY_TAG,
                                box + BACKUP_KEY_NONCE));
    EVP_CIPHER_CTX_free(context);
}

gboolean backup_key_decrypt_data(const BackupKey *key, const guint8 *box, size_t length,
                                 void *data)
{
    int done = 0;
    guint8 tag[BACKUP_KEY_TAG];
    memcpy(tag, box + BACKUP_KEY_NONCE, sizeof tag);

    EVP_CIPHER_CTX *context = start_cipher(key, box, FALSE);
    gboolean ok = EVP_CipherUpdate(context, data, &done, box + BOX_HEAD, (int)length) &&
                  EVP_CIPHER_CTX_ctrl(context, EVP_CTRL_GCM_SET_TAG, sizeof tag, tag) &&
                  EVP_CipherFinal_ex(context, (guint8 *)data + done, &done);
    EVP_CIPHER_CTX_free(context);
    return ok;
}

/* ---- the key file ---- */

/* Derives a key from a passphrase. Returns NULL if the file specifies no KDF, or one that
 * exceeds the limits. */
static BackupKey *derive_key_from_passphrase(const json_t *kdf, const char *passphrase)
{
    const json_t *scrypt = json_object_get(kdf, "Scrypt");
    const Derivation how = derivation_of(scrypt ? scrypt : json_object_get(kdf, "PBKDF2"));
    gsize length = 0;
    g_autofree guint8 *salt = g_base64_decode(WIRE_OR(how, salt, ""), &length);

    g_autoptr(BackupKey) key = g_new0(BackupKey, 1);
    if (scrypt) {
        if (how.p > SCRYPT_P_MAX)
            return NULL;
        if (!EVP_PBE_scrypt(passphrase, strlen(passphrase), salt, length, (guint64)how.n,
                            (guint64)how.r, (guint64)how.p, SCRYPT_MEMORY_MAX, key->cipher,
                            sizeof key->cipher))
            return NULL;
    } else {
        if (how.iter <= 0 || how.iter > PBKDF2_ROUNDS_MAX)
            return NULL;
        if (!PKCS5_PBKDF2_HMAC(passphrase, (int)strlen(passphrase), salt, (int)length,
                               (int)how.iter, EVP_sha256(), sizeof key->cipher, key->cipher))
            return NULL;
    }
    return g_steal_pointer(&key);
}

static BackupKey *fail_invalid_key_file(GError **error)
{
    return wire_fail_field_null(
        error, WIRE_ERROR_PARAMS, "key",
        "this is not a Proxmox Backup Server key file, or it is damaged");
}

static BackupKey *decrypt_key_file(const KeyFile *file, const guint8 *box,
                                   const char *passphrase, GError **error)
{
    guint8 bytes[BACKUP_KEY_BYTES];
    g_autofree char *hint =
        file->hint ? g_strdup_printf(" (its hint: %.200s)", file->hint) : g_strdup("");
    if (!passphrase)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "passphrase",
                                    "the key file needs its passphrase%s: add '--passphrase -'",
                                    hint);

    g_autoptr(BackupKey) lock = derive_key_from_passphrase(file->kdf, passphrase);
    if (!lock)
        return fail_invalid_key_file(error);
    if (!backup_key_decrypt_data(lock, box, sizeof bytes, bytes))
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "passphrase",
                                    "wrong passphrase for the key file%s", hint);

    BackupKey *key = backup_key_new(bytes);
    OPENSSL_cleanse(bytes, sizeof bytes);
    return key;
}

BackupKey *backup_key_parse(const char *text, const char *passphrase, GError **error)
{
    g_autoptr(json_t) object = json_loads(strchrnul(text, '{'), JSON_DISABLE_EOF_CHECK, NULL);
    const KeyFile file = key_file(object);
    gboolean locked = json_is_object(file.kdf);
    gsize length = 0;
    g_autofree guint8 *data = g_base64_decode(WIRE_OR(file, data, ""), &length);
    if (length != (locked ? BOX_HEAD : 0) + BACKUP_KEY_BYTES)
        return fail_invalid_key_file(error);

    g_autoptr(BackupKey) key = NULL;
    if (locked)
        key = decrypt_key_file(&file, data, passphrase, error);
    else
        key = backup_key_new(data);
    OPENSSL_cleanse(data, length);
    if (!key)
        return NULL;
    if (file.fingerprint && g_ascii_strcasecmp(file.fingerprint, key->fingerprint) != 0)
        return fail_invalid_key_file(error);

    g_autoptr(GDateTime) created =
        g_date_time_new_from_iso8601(WIRE_OR(file, created, ""), NULL);
    if (created)
        key->created = g_date_time_to_unix(created);
    return g_steal_pointer(&key);
}

static json_t *new_scrypt_params(void)
{
    guint8 salt[SALT];
    require(RAND_bytes(salt, sizeof salt) == 1);
    g_autofree char *text = g_base64_encode(salt, sizeof salt);
    return json_pack("{s:{s:i,s:i,s:i,s:s}}", "Scrypt", "n", SCRYPT_N, "r", SCRYPT_R, "p", 1,
                     "salt", text);
}

char *backup_key_serialize(const BackupKey *key, const char *passphrase, GError **error)
{
    guint8 box[BOX_HEAD + BACKUP_KEY_BYTES];
    char created[BACKUP_TIME_LENGTH + 1], now[BACKUP_TIME_LENGTH + 1];
    if (passphrase && strlen(passphrase) < BACKUP_PASSPHRASE_MIN)
        return wire_fail_field_null(error, WIRE_ERROR_PARAMS, "passphrase",
                                    "a passphrase must have at least %d characters",
                                    BACKUP_PASSPHRASE_MIN);

    g_autoptr(json_t) kdf = passphrase ? new_scrypt_params() : json_null();
    g_autoptr(BackupKey) lock = passphrase ? derive_key_from_passphrase(kdf, passphrase) : NULL;
    if (passphrase && !lock)
        return wire_fail_null(error, WIRE_ERROR_FAILED,
                              "not enough memory on the node to encrypt the key file");

    memcpy(box + BOX_HEAD, key->cipher, sizeof key->cipher);
    if (lock)
        backup_key_encrypt_data(lock, box, sizeof key->cipher);
    g_autofree char *data = lock ? g_base64_encode(box, sizeof box)
                                 : g_base64_encode(key->cipher, sizeof key->cipher);
    OPENSSL_cleanse(box, sizeof box);

    backup_time_format(key->created, created);
    backup_time_format(wire_now_unix_seconds(), now);
    g_autoptr(json_t) file =
        json_pack("{s:O,s:s,s:s,s:s,s:s}", "kdf", kdf, "created", created, "modified", now,
                  "data", data, "fingerprint", key->fingerprint);
    return json_dumps(file, JSON_INDENT(2));
}
