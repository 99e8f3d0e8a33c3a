#include "backend/peer/datagram.h"

#include "backend/base/bytes.h"
#include "backend/base/error.h"

#include <openssl/evp.h>
#include <openssl/rand.h>
#include <string.h>

enum {
    VERSION = 1,
    NUMBER_AT = 1,
    SALT_AT = 5,
    SALT = 16,
    COUNTER_AT = 21,
    HEAD = 29,
    TAG = 16,
    NONCE = 12,
    RETIRED = 64 /* number of salts remembered from before the sending peer's restarts */
};
G_STATIC_ASSERT(PEER_DATAGRAM_MAX == PEER_DATAGRAM_PAYLOAD + HEAD + TAG);

struct PeerEncryptor {
    EVP_CIPHER_CTX *cipher;
    guint8 head[HEAD]; /* header of the next datagram, except for its counter */
    guint64 counter;
};

struct PeerDecryptor {
    GBytes *authkey;
    guint32 number;
    char *from, *to;
    EVP_CIPHER_CTX *cipher; /* NULL until a datagram has been decrypted */
    guint8 salt[SALT];      /* salt from which the key in `cipher` was derived */
    guint64 next; /* the lowest counter that peer_decrypt_rejecting_replays() accepts */
    guint8 retired[RETIRED][SALT];
    guint retirements;
};

static void fill_nonce(guint8 nonce[NONCE], const guint8 *head)
{
    memset(nonce, 0, NONCE);
    memcpy(nonce + NONCE - sizeof(guint64), head + COUNTER_AT, sizeof(guint64));
}

static EVP_CIPHER_CTX *cipher_new(const PeerKey *key, gboolean encrypts)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    if (cipher && EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key->bytes, NULL,
                                    encrypts ? 1 : 0) == 1)
        return cipher;
    EVP_CIPHER_CTX_free(cipher);
    return NULL;
}

PeerEncryptor *peer_encryptor_new(GBytes *authkey, guint32 number, const char *from,
                                  const char *to, GError **error)
{
    g_autoptr(PeerEncryptor) encryptor = g_new0(PeerEncryptor, 1);
    PeerKey key;
    encryptor->head[0] = VERSION;
    bytes_put_be(encryptor->head + NUMBER_AT, sizeof number, number);

    if (RAND_bytes(encryptor->head + SALT_AT, SALT) != 1)
        return wire_fail_null(error, WIRE_ERROR_INTERNAL,
                              "OpenSSL cannot generate random numbers");
    if (!peer_key_derive_salted(authkey, encryptor->head + SALT_AT, SALT, from, to, &key,
                                error))
        return NULL;

    encryptor->cipher = cipher_new(&key, TRUE);
    if (encryptor->cipher)
        return g_steal_pointer(&encryptor);
    return wire_fail_null(error, WIRE_ERROR_INTERNAL, "OpenSSL does not support AES-256-GCM");
}

void peer_encryptor_free(PeerEncryptor *encryptor)
{
    if (!encryptor)
        return;
    EVP_CIPHER_CTX_free(encryptor->cipher);
    g_free(encryptor);
}

gsize peer_encrypt_datagram(PeerEncryptor *encryptor, const void *data, gsize size,
                            guint8 datagram[PEER_DATAGRAM_MAX])
{
    guint8 nonce[NONCE];
    int done = 0, rest = 0;
    if (size > PEER_DATAGRAM_PAYLOAD || encryptor->counter == G_MAXUINT64)
        return 0;

    bytes_put_be(encryptor->head + COUNTER_AT, sizeof(guint64), encryptor->counter);
    encryptor->counter++;
    memcpy(datagram, encryptor->head, HEAD);
    fill_nonce(nonce, datagram);

    if (EVP_EncryptInit_ex(encryptor->cipher, NULL, NULL, NULL, nonce) != 1 ||
        EVP_EncryptUpdate(encryptor->cipher, NULL, &done, datagram, HEAD) != 1 ||
        EVP_EncryptUpdate(encryptor->cipher, datagram + HEAD, &done, data, (int)size) != 1 ||
        EVP_EncryptFinal_ex(encryptor->cipher, datagram + HEAD + done, &rest) != 1 ||
        EVP_CIPHER_CTX_ctrl(encryptor->cipher, EVP_CTRL_GCM_GET_TAG, TAG,
                            datagram + HEAD + size) != 1)
        return 0;
    return HEAD + size + TAG;
}

PeerDecryptor *peer_decryptor_new(GBytes *authkey, guint32 number, const char *from,
                                  const char *to)
{
    PeerDecryptor *decryptor = g_new0(PeerDecryptor, 1);
    decryptor->authkey = g_bytes_ref(authkey);
    decryptor->number = number;
    decryptor->from = g_strdup(from);
    decryptor->to = g_strdup(to);
    return decryptor;
}

void peer_decryptor_free(PeerDecryptor *decryptor)
{
    if (!decryptor)
        return;

    EVP_CIPHER_CTX_free(decryptor->cipher);
    g_bytes_unref(decryptor->authkey);
    g_free(decryptor->from);
    g_free(decryptor->to);
    g_free(decryptor);
}

static gboolean decrypt_datagram(EVP_CIPHER_CTX *cipher, const guint8 *datagram, gsize size,
                                 guint8 *data)
{
    guint8 nonce[NONCE];
    int done = 0, rest = 0;
    fill_nonce(nonce, datagram);
    return EVP_DecryptInit_ex(cipher, NULL, NULL, NULL, nonce) == 1 &&
           EVP_DecryptUpdate(cipher, NULL, &done, datagram, HEAD) == 1 &&
           EVP_DecryptUpdate(cipher, data, &done, datagram + HEAD, (int)size) == 1 &&
           EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG,
                               (void *)(gintptr)(datagram + HEAD + size)) == 1 &&
           EVP_DecryptFinal_ex(cipher, data + done, &rest) == 1;
}

/* Handles a new salt: the sender restarted, or the datagram is forged. The salt is adopted only
 * if the datagram authenticates. */
static gboolean decrypt_and_adopt_sender_salt(PeerDecryptor *decryptor, const guint8 *datagram,
                                              gsize size, guint8 *data)
{
    PeerKey key;
    if (!peer_key_derive_salted(decryptor->authkey, datagram + SALT_AT, SALT, decryptor->from,
                                decryptor->to, &key, NULL))
        return FALSE;

    EVP_CIPHER_CTX *cipher = cipher_new(&key, FALSE);
    if (!cipher || !decrypt_datagram(cipher, datagram, size, data)) {
        EVP_CIPHER_CTX_free(cipher);
        return FALSE;
    }

    EVP_CIPHER_CTX_free(decryptor->cipher);
    decryptor->cipher = cipher;
    memcpy(decryptor->salt, datagram + SALT_AT, SALT);
    return TRUE;
}

gboolean peer_decrypt(PeerDecryptor *decryptor, const void *datagram, gsize size,
                      guint8 data[PEER_DATAGRAM_PAYLOAD], gsize *data_size)
{
    const guint8 *bytes = datagram;
    if (peer_datagram_sender_id(datagram, size) != decryptor->number)
        return FALSE;

    *data_size = size - HEAD - TAG;
    if (decryptor->cipher && memcmp(decryptor->salt, bytes + SALT_AT, SALT) == 0)
        return decrypt_datagram(decryptor->cipher, bytes, *data_size, data);
    return decrypt_and_adopt_sender_salt(decryptor, bytes, *data_size, data);
}

static gboolean is_retired_datagram_salt(const PeerDecryptor *decryptor, const guint8 *salt)
{
    for (guint i = 0; i < MIN(decryptor->retirements, RETIRED); i++)
        if (memcmp(decryptor->retired[i], salt, SALT) == 0)
            return TRUE;
    return FALSE;
}

gboolean peer_decrypt_rejecting_replays(PeerDecryptor *decryptor, const void *datagram,
                                        gsize size, guint8 data[PEER_DATAGRAM_PAYLOAD],
                                        gsize *data_size)
{
    const guint8 *bytes = datagram;
    guint8 before[SALT];
    if (peer_datagram_sender_id(datagram, size) != decryptor->number)
        return FALSE;

    gboolean is_new_salt =
        !decryptor->cipher || memcmp(decryptor->salt, bytes + SALT_AT, SALT) != 0;
    guint64 counter = bytes_get_be(bytes + COUNTER_AT, sizeof(guint64));
    if (is_new_salt ? is_retired_datagram_salt(decryptor, bytes + SALT_AT)
                    : counter < decryptor->next)
        return FALSE;

    memcpy(before, decryptor->salt, SALT);
    gboolean had_salt = decryptor->cipher != NULL;
    if (!peer_decrypt(decryptor, datagram, size, data, data_size))
        return FALSE;

    if (is_new_salt && had_salt)
        memcpy(decryptor->retired[decryptor->retirements++ % RETIRED], before, SALT);
    decryptor->next = counter + 1;
    return TRUE;
}

guint32 peer_datagram_sender_id(const void *datagram, gsize size)
{
    const guint8 *bytes = datagram;
    if (size < HEAD + TAG || size > PEER_DATAGRAM_MAX || bytes[0] != VERSION)
        return 0;
    return (guint32)bytes_get_be(bytes + NUMBER_AT, sizeof(guint32));
}
