/* connection/host_certificate - a host's SSH certificate (PROTOCOL.certkeys of OpenSSH).
 *
 * libssh never asks a server for its certificate. So it is fetched over a connection of its
 * own, which ends before any secret is agreed on. That connection proves nothing and need not:
 * a certificate carries its authority's signature, and it counts only for a server that proves
 * to libssh that it has the certified key. For the same reason it may be cached.
 *
 * ssh-keygen checks the signature; without that program no certificate is read.
 */
#pragma once

#include <glib.h>

typedef struct {
    char *text;                       /* "TYPE BASE64", as in a file */
    char *type, *key;                 /* the certified key, as known_hosts would have it */
    char *authority_type, *authority; /* the same of the key that signed it */
    char *algorithm;                  /* of that signature: "rsa-sha2-512" */
    GStrv principals;
    guint64 valid_after, valid_before; /* seconds since 1970 */
    gboolean for_host, has_critical_options;
} HostCertificate;

/* NULL: it is no certificate, or its signature is wrong. */
HostCertificate *host_certificate_parse(const char *text);
void host_certificate_free(HostCertificate *certificate);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(HostCertificate, host_certificate_free)

/* Of the words "TYPE BASE64" of a file: the key, or the key that a certificate is for, whoever
 * has signed it; in base64, to be g_freed. NULL: they are neither. */
char *host_certificate_plain_key(const char *type, const char *encoded);

/* Asks the SSH server at the other end of the socket, for at most so many seconds. algorithms:
 * those of certificates, with commas. NULL: it shows none. The socket is of no use afterwards.
 */
HostCertificate *host_certificate_fetch(int socket, const char *algorithms, int seconds);

/* Why it is not good for that host at that time, in ssh's terms; NULL when it is. Whether its
 * authority is trusted is not asked here. algorithms: CASignatureAlgorithms. Caller frees. */
char *host_certificate_find_fault(const HostCertificate *certificate, const char *host,
                                  const char *algorithms, gint64 now);

/* The cache in ~/.cache/gantry, by the host's name in known_hosts. Storing NULL forgets. */
HostCertificate *host_certificate_load(const char *name);
void host_certificate_store(const char *name, const HostCertificate *certificate);
