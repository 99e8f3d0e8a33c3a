/* https/upload - a file that comes as multipart/form-data (RFC 7578), and goes on to its node
 * while it comes: nothing of it is kept here.
 *
 * As in the original, the file is the last part. So its size follows from that of the body. Its
 * last bytes go on only when the body has ended as it must, so the node never takes a cut file
 * for a whole one.
 */
#pragma once

#include "agent/proxmox/agents.h"

#define API_UPLOAD_FIELDS_MAX 16384 /* bytes in front of the file */

typedef struct {
    ProxmoxFile file;
    ApiAgents *agents;
    int body; /* a descriptor that has the rest of it */
    const char *boundary;
} ApiUpload;

/* Of a Content-Type, which may be NULL; NULL: the body is of another type. The caller frees it.
 */
char *api_upload_boundary(const char *type);

/* Pure: whether text is all that stands in front of the file. Then params have the fields, and
 * `filename`. */
gboolean api_upload_parse(const char *text, const char *boundary, json_t *params);

/* Reads a body of that length up to its file, and fills upload->file in. Blocks. */
gboolean api_upload_begin(ApiUpload *upload, guint64 length, json_t *params, GError **error);
