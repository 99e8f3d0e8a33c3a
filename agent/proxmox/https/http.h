/* https/http - what requests of Proxmox's clients mean, before anybody is known. Pure.
 *
 * Everything comes from the network: what is too large, no UTF-8 or of another form is refused.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

#define API_BODY_MAX   (512u << 10) /* bytes, as Proxmox takes them */
#define API_PARAMS_MAX 1024

/* The parameters of a request: those of the body, then those of the query, which win. A key
 * that is repeated in a form is an array. type: Content-Type, or NULL, which is a form. NULL:
 * WIRE_ERROR_PARAMS. */
json_t *api_http_params(const char *query, const char *type, const char *body, gsize length,
                        GError **error);

/* What a client shows. One of both, or none. */
typedef struct {
    char *ticket, *token;
} ApiCredentials;

/* authorization and cookie: the headers, or NULL. Tickets come in either. */
void api_http_credentials(const char *authorization, const char *cookie,
                          ApiCredentials *credentials);
void api_credentials_clear(ApiCredentials *credentials);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ApiCredentials, api_credentials_clear)

/* What CSRFPreventionToken must be for a ticket: who can't read the ticket can't make it.
 * Caller frees. */
char *api_http_csrf(const char *ticket);

/* The first line of a message as a reason phrase: clients read only that one. Caller frees. */
char *api_http_reason(const char *message);
