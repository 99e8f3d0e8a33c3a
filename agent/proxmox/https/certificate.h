/* https/certificate - the HTTPS server certificate.
 *
 * In the server's directory, api.pem has the certificate and its chain, and api.key the key; an
 * administrator may replace them. If they are missing, the server creates a self-signed
 * certificate for all of the node's names and addresses. It is valid for ten years, so that
 * pinned fingerprints keep working. */
#pragma once

#include <glib.h>

typedef struct {
    char *chain, *key; /* paths */
} ApiCertificate;

gboolean api_certificate_open(const char *directory, ApiCertificate *certificate,
                              GError **error);
void api_certificate_clear(ApiCertificate *certificate);
