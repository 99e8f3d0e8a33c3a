/* What anybody can send to the API's port: the head of a request, and behind its empty line the
 * body. */
#include "agent/proxmox/https/head.h"
#include "agent/proxmox/https/http.h"
#include "agent/proxmox/https/upload.h"
#include "backend/wire/message.h"

#include <stdint.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    g_autofree char *text = g_strndup((const char *)data, size);
    const char *end = strstr(text, "\r\n\r\n"), *why = NULL;
    size_t length = end ? (size_t)(end - text) : size;
    g_auto(ApiHttpHeaders) head = {0};
    if (api_http_headers_parse(text, length, &head, &why) != 0) {
        if (!why)
            __builtin_trap();
        return 0;
    }

    g_autoptr(GError) error = NULL;
    g_auto(ApiCredentials) shown = {0};
    const char *body = end ? end + 4 : "", *mark = strchr(head.target, '?');
    g_autoptr(json_t) params = api_http_parse_params(
        mark ? mark + 1 : NULL, api_http_headers_lookup(&head, "content-type"), body,
        strlen(body), &error);
    api_http_parse_credentials(api_http_headers_lookup(&head, "authorization"),
                               api_http_headers_lookup(&head, "cookie"), &shown);

    g_autofree char *boundary =
        api_upload_get_multipart_boundary(api_http_headers_lookup(&head, "content-type"));
    g_autoptr(json_t) fields = json_object();
    if (boundary)
        (void)api_upload_parse(body, boundary, fields);

    if (shown.ticket)
        g_free(api_http_csrf_token(shown.ticket));
    if ((params == NULL) == (error == NULL))
        __builtin_trap();
    return 0;
}
