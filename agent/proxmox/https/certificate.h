/* https/certificate - the certificate that HTTPS clients see.
 *
 * api.pem in the server's directory has the certificate (and its chain) and api.key the key; an
 * administrator may put others there. Where there are none the server makes its own, signed by
 * itself, with all names and addresses of the node, good for ten years: clients that remember a
 * fingerprint keep it.
 */
#pragma once

#include <glib.h>

typedef struct {
    char *chain, *key; /* paths */
} ApiCertificate;

gboolean api_certificate_open(const char *directory, ApiCertificate *certificate,
                              GError **error);
void api_certificate_clear(ApiCertificate *certificate);
