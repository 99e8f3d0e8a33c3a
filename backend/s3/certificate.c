/* Trusting a server by its certificate's fingerprint.
 *
 * curl can pin only a public key. So a first handshake, which carries no request, fetches the
 * certificate; if that has the fingerprint, its key is pinned for all connections. */
#include "backend/s3/private.h"

#include <openssl/pem.h>
#include <openssl/sha.h>
#include <string.h>

G_DEFINE_AUTOPTR_CLEANUP_FUNC(X509, X509_free)

static X509 *read_certificate(CURL *curl)
{
    struct curl_certinfo *chain = NULL;
    if (curl_easy_getinfo(curl, CURLINFO_CERTINFO, &chain) != CURLE_OK)
        return NULL;
    if (chain->num_of_certs < 1)
        return NULL;

    for (const struct curl_slist *line = chain->certinfo[0]; line; line = line->next) {
        if (!g_str_has_prefix(line->data, "Cert:"))
            continue;

        BIO *text = BIO_new_mem_buf(line->data + strlen("Cert:"), -1);
        X509 *certificate = PEM_read_bio_X509(text, NULL, NULL, NULL);
        BIO_free(text);
        return certificate;
    }
    return NULL;
}

static void ignore_authorities(CURL *curl)
{
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(curl, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(curl, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
}

static CURLcode fetch_certificate(const S3Context *context, X509 **certificate)
{
    CURL *curl = curl_easy_init();
    s3_set_connection_options(context, curl);
    ignore_authorities(curl);
    curl_easy_setopt(curl, CURLOPT_URL, context->client->origin);
    curl_easy_setopt(curl, CURLOPT_CONNECT_ONLY, 1L);
    curl_easy_setopt(curl, CURLOPT_CERTINFO, 1L);

    const CURLcode code = curl_easy_perform(curl);
    if (code == CURLE_OK)
        *certificate = read_certificate(curl);
    curl_easy_cleanup(curl);

    return code == CURLE_OK && !*certificate ? CURLE_SSL_CONNECT_ERROR : code;
}

static char *format_fingerprint(const X509 *certificate)
{
    guint8 digest[EVP_MAX_MD_SIZE];
    unsigned length = 0;
    (void)X509_digest(certificate, EVP_sha256(), digest, &length);

    GString *text = g_string_new(NULL);
    for (unsigned i = 0; i < length; i++)
        text_append_item(text, ":", "%02x", digest[i]);
    return g_string_free(text, FALSE);
}

static char *format_pin(const X509 *certificate)
{
    guint8 *key = NULL;
    guint8 digest[SHA256_DIGEST_LENGTH];
    const int length = i2d_X509_PUBKEY(X509_get_X509_PUBKEY(certificate), &key);
    (void)SHA256(key, (size_t)MAX(length, 0), digest);
    OPENSSL_free(key);

    g_autofree char *encoded = g_base64_encode(digest, sizeof digest);
    return g_strconcat("sha256//", encoded, NULL);
}

static void set_certificate_error(const S3Client *client, const char *fingerprint,
                                  const char *reason, GError **error)
{
    wire_error_set_field(error, WIRE_ERROR_UNAVAILABLE, "fingerprint",
                         "the certificate of %s is not trusted (%s). Its fingerprint is %s: if "
                         "that is the server's, give it as --fingerprint to 'gantry storage "
                         "add' or 'gantry storage set'",
                         client->host, reason, fingerprint);
}

static S3Outcome learn_pin(const S3Context *context, GError **error)
{
    S3Client *client = context->client;
    g_autoptr(X509) certificate = NULL;
    const CURLcode code = fetch_certificate(context, &certificate);
    if (code != CURLE_OK)
        return s3_explain_transfer(context, code, error);

    g_autofree char *fingerprint = format_fingerprint(certificate);
    if (g_ascii_strcasecmp(fingerprint, client->fingerprint) != 0) {
        set_certificate_error(client, fingerprint, "another fingerprint was given", error);
        return S3_FAILED;
    }

    client->pin = format_pin(certificate);
    return S3_DONE;
}

S3Outcome s3_pin_certificate(const S3Context *context, CURL *curl, GError **error)
{
    S3Client *client = context->client;
    if (!client->fingerprint)
        return S3_DONE;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&client->mutex);
    if (!client->pin) {
        const S3Outcome outcome = learn_pin(context, error);
        if (outcome != S3_DONE)
            return outcome;
    }

    const CURLcode code = curl_easy_setopt(curl, CURLOPT_PINNEDPUBLICKEY, client->pin);
    if (code != CURLE_OK)
        return s3_explain_transfer(context, code, error);

    ignore_authorities(curl);
    return S3_DONE;
}

void s3_explain_certificate(const S3Context *context, const char *reason, GError **error)
{
    g_autoptr(X509) certificate = NULL;
    (void)fetch_certificate(context, &certificate);

    g_autofree char *fingerprint =
        certificate ? format_fingerprint(certificate) : g_strdup("unknown");
    set_certificate_error(context->client, fingerprint, reason, error);
}
