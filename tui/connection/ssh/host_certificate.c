#include "tui/connection/ssh/host_certificate.h"

#include "backend/base/io.h"
#include "tui/connection/ssh/encoding.h"
#include "tui/connection/ssh/known_hosts.h"

#include <fcntl.h>
#include <glib/gstdio.h>
#include <string.h>
#include <sys/socket.h>

#define SUFFIX "-cert-v01@openssh.com"

enum {
    PACKET_MAX = 65536,
    GREETING_MAX = 1024 /* max. banner lines, and max. bytes per line */,
    SKIPPED_MAX = 16
};
enum {
    MESSAGE_DISCONNECT = 1,
    MESSAGE_KEXINIT = 20,
    MESSAGE_ECDH_INIT = 30,
    MESSAGE_ECDH_REPLY
};
enum { CERTIFICATE_OF_HOST = 2 };

/* ---- parsing a certificate ---- */

/* Returns the key type for a certificate type, or NULL if `type` is not a certificate type. */
static char *key_type_of_certificate_type(const char *type)
{
    return g_regex_match_simple("^(ssh-(ed25519|rsa)|ecdsa-sha2-nistp\\d+)\\Q" SUFFIX "\\E$",
                                type, G_REGEX_DOLLAR_ENDONLY | G_REGEX_RAW, 0)
               ? g_strndup(type, strlen(type) - strlen(SUFFIX))
               : NULL;
}

/* The certified key has the fields that follow the nonce: one for Ed25519, two for the rest. */
static char *read_public_key_from_certificate(const char *type, Reader *reader)
{
    g_autoptr(GByteArray) key = g_byte_array_new();
    put_string(key, type, strlen(type));

    (void)read_ssh_string(reader); /* nonce */
    for (int i = g_str_equal(type, "ssh-ed25519") ? 1 : 2; i > 0; i--) {
        Reader field = read_ssh_string(reader);
        if (field.at)
            put_string(key, field.at, field.left);
    }
    return g_base64_encode(key->data, key->len);
}

char *host_certificate_extract_public_key(const char *type, const char *encoded)
{
    gsize length = 0;
    g_autofree guint8 *blob = g_base64_decode(encoded, &length);
    Reader reader = {blob, length};
    g_autofree char *own = read_c_string(&reader),
                    *certified = key_type_of_certificate_type(own);

    if (!reader.at || !g_str_equal(own, type))
        return NULL;
    return certified ? read_public_key_from_certificate(certified, &reader)
                     : g_base64_encode(blob, length);
}

static gboolean read_ssh_cert_principals(HostCertificate *certificate, Reader list)
{
    g_autoptr(GStrvBuilder) names = g_strv_builder_new();
    while (list.left) {
        g_autofree char *name = read_c_string(&list);
        g_strv_builder_add(names, name);
    }
    certificate->principals = g_strv_builder_end(names);
    return list.at != NULL;
}

static HostCertificate *decode_certificate(Reader reader)
{
    g_autofree char *encoded = g_base64_encode(reader.at, reader.left);
    g_autofree char *type = read_c_string(&reader);
    g_autoptr(HostCertificate) certificate = g_new0(HostCertificate, 1);
    certificate->type = key_type_of_certificate_type(type);
    if (!certificate->type)
        return NULL;

    certificate->text = g_strjoin(" ", type, encoded, NULL);
    certificate->key = read_public_key_from_certificate(certificate->type, &reader);
    (void)read_uint(&reader, 8); /* serial */
    certificate->for_host = read_uint(&reader, 4) == CERTIFICATE_OF_HOST;
    (void)read_ssh_string(&reader); /* key id */
    gboolean named = read_ssh_cert_principals(certificate, read_ssh_string(&reader));
    certificate->valid_after = read_uint(&reader, 8);
    certificate->valid_before = read_uint(&reader, 8);
    certificate->has_critical_options = read_ssh_string(&reader).left > 0;
    (void)read_ssh_string(&reader); /* extensions */
    (void)read_ssh_string(&reader); /* reserved */

    Reader authority = read_ssh_string(&reader), signature = read_ssh_string(&reader);
    certificate->authority = g_base64_encode(authority.at, authority.left);
    certificate->authority_type = read_c_string(&authority);
    certificate->algorithm = read_c_string(&signature);

    /* ssh-keygen rejects a certificate with an invalid signature. */
    const char *const check[] = {"ssh-keygen", "-l", "-f", KEYGEN_INPUT, NULL};
    g_autofree char *fingerprint =
        named && reader.at && !reader.left ? keygen_run(check, certificate->text) : NULL;
    return fingerprint ? g_steal_pointer(&certificate) : NULL;
}

HostCertificate *host_certificate_parse(const char *text)
{
    g_auto(GStrv) words = g_strsplit_set(text, " \n", 3);
    gsize length = 0;
    g_autofree guint8 *blob = words[0] && words[1] ? g_base64_decode(words[1], &length) : NULL;
    return blob ? decode_certificate((Reader){blob, length}) : NULL;
}

void host_certificate_free(HostCertificate *certificate)
{
    if (!certificate)
        return;

    g_free(certificate->text);
    g_free(certificate->type);
    g_free(certificate->key);
    g_free(certificate->authority_type);
    g_free(certificate->authority);
    g_free(certificate->algorithm);
    g_strfreev(certificate->principals);
    g_free(certificate);
}

char *host_certificate_explain_invalid(const HostCertificate *certificate, const char *host,
                                       const char *algorithms, gint64 now)
{
    g_auto(GStrv) allowed = g_strsplit(algorithms, ",", -1);
    /* Require the host to be listed exactly among the principals, which every version of
     * OpenSSH accepts. Older ones also treat an empty list as all hosts, and newer ones treat
     * principals as patterns. */
    gboolean listed = g_strv_contains((const char *const *)certificate->principals, host);

    if (!certificate->for_host)
        return g_strdup("it is not a host certificate");
    if ((guint64)now < certificate->valid_after)
        return g_strdup("it is not yet valid");
    if ((guint64)now >= certificate->valid_before)
        return g_strdup("it has expired");
    if (!listed)
        return g_strdup_printf("%s is not one of its principals", host);
    if (certificate->has_critical_options)
        return g_strdup("it has critical options");
    if (!g_strv_contains((const char *const *)allowed, certificate->algorithm))
        return g_strdup("CASignatureAlgorithms does not allow its signature");
    return NULL;
}

/* ---- the first half of a key exchange (RFC 4253, sections 4.2, 6 and 7; RFC 5656, 4) ---- */

static gboolean send_packet(int socket, GByteArray *payload)
{
    static const guint8 zeros[16];
    guint8 padding = (guint8)(4 + (8 - (payload->len + 9) % 8) % 8);
    g_byte_array_prepend(payload, &padding, 1);
    g_byte_array_append(payload, zeros, padding);
    return send_ssh_encoded_string(socket, payload->data, payload->len);
}

/* Returns the next packet of this message type. *payload is what follows the message number. */
static guint8 *receive_packet(int socket, guint message, Reader *payload)
{
    for (int i = 0; i < SKIPPED_MAX; i++) {
        g_autofree guint8 *packet = receive_string(socket, PACKET_MAX, payload);
        if (!packet)
            return NULL;

        (void)read_uint(payload, 1); /* padding length */
        guint64 found = read_uint(payload, 1);
        if (found == message)
            return g_steal_pointer(&packet);
        if (found == MESSAGE_DISCONNECT)
            break;
    }
    return NULL;
}

static gboolean exchange_version_banners(int socket)
{
    static const char ours[] = "SSH-2.0-gantry\r\n";
    gboolean sent = io_send_all(socket, ours, strlen(ours));

    for (int i = 0; sent && i < GREETING_MAX; i++) {
        g_autofree char *line = io_read_line(socket, GREETING_MAX);
        if (!line || g_str_has_prefix(line, "SSH-"))
            return line != NULL;
    }
    return FALSE;
}

/* Sends the server's own KEXINIT lists back, except the key exchange and host key ones. */
static gboolean send_kexinit(int socket, Reader theirs, const char *exchange,
                             const char *algorithms)
{
    static const guint8 head[17] = {MESSAGE_KEXINIT}, tail[5];
    g_autoptr(GByteArray) offer = g_byte_array_append(g_byte_array_new(), head, sizeof head);
    put_string(offer, exchange, strlen(exchange));
    put_string(offer, algorithms, strlen(algorithms));

    for (int i = 0; i < 8; i++) { /* ciphers, MACs, compressions and languages, each way */
        Reader list = read_ssh_string(&theirs);
        if (!list.at)
            return FALSE;
        put_string(offer, list.at, list.left);
    }
    return send_packet(socket, g_byte_array_append(offer, tail, sizeof tail));
}

/* Key exchange methods with a fixed public value. Nothing is ever encrypted, so any valid one
 * will do: each is its group's generator. */
static const struct {
    const char *name, *value; /* in base64 */
} exchanges[] = {
    {"curve25519-sha256", "CQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="},
    {"curve25519-sha256@libssh.org", "CQAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="},
    {"ecdh-sha2-nistp256", "BGsX0fLhLEJH+Lzm5WOkQPJ3A32BLeszoPShOUXYmMKWT+NC4v4af5uO5+tKfA+"
                           "eFivOM1drMV7Oy7ZAaDe/UfU="},
};

static gboolean begin_key_exchange(int socket, const char *algorithms)
{
    Reader theirs;
    g_autofree guint8 *packet = receive_packet(socket, MESSAGE_KEXINIT, &theirs);
    if (!packet)
        return FALSE;

    (void)read_bytes(&theirs, 16); /* cookie */
    g_autofree char *names = read_c_string(&theirs);
    g_auto(GStrv) offered = g_strsplit(names, ",", -1);
    (void)read_ssh_string(&theirs); /* host keys */

    for (size_t i = 0; i < G_N_ELEMENTS(exchanges); i++) {
        if (!g_strv_contains((const char *const *)offered, exchanges[i].name))
            continue;
        static const guint8 head = MESSAGE_ECDH_INIT;
        g_autoptr(GByteArray) init = g_byte_array_append(g_byte_array_new(), &head, 1);
        append_ssh_string_from_base64(init, exchanges[i].value);
        return send_kexinit(socket, theirs, exchanges[i].name, algorithms) &&
               send_packet(socket, init);
    }
    return FALSE;
}

HostCertificate *host_certificate_fetch(int socket, const char *algorithms, int seconds)
{
    const struct timeval limit = {.tv_sec = seconds};
    Reader reply;
    if (fcntl(socket, F_SETFL, 0) != 0 ||
        setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit) != 0 ||
        !exchange_version_banners(socket) || !begin_key_exchange(socket, algorithms))
        return NULL;
    g_autofree guint8 *packet = receive_packet(socket, MESSAGE_ECDH_REPLY, &reply);
    return packet ? decode_certificate(read_ssh_string(&reply)) : NULL;
}

/* ---- the cache ---- */

static char *host_certificate_cache_path(const char *name)
{
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, name, -1);
    return g_build_filename(g_get_user_cache_dir(), "gantry", "host-certificates", hash, NULL);
}

HostCertificate *host_certificate_load(const char *name)
{
    g_autofree char *path = host_certificate_cache_path(name);
    g_autoptr(GString) text = io_read_file(AT_FDCWD, path, (size_t)PACKET_MAX * 2);
    return text ? host_certificate_parse(text->str) : NULL;
}

void host_certificate_update_cache(const char *name, const HostCertificate *certificate)
{
    g_autofree char *path = host_certificate_cache_path(name),
                    *directory = g_path_get_dirname(path);
    if (!certificate)
        (void)g_unlink(path);
    else if (g_mkdir_with_parents(directory, 0700) == 0)
        (void)io_replace_path(path, certificate->text, -1, 0644, NULL);
}
