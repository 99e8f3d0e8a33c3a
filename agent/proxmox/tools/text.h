/* tools/text - an answer as text: what pvesh prints. */
#pragma once

#include <glib.h>
#include <jansson.h>

typedef enum {
    API_TEXT,        /* for people: a table, or the plain value */
    API_JSON,        /* one line, keys sorted */
    API_JSON_PRETTY, /* the same with indentation */
    API_YAML,
    API_TEXT_BARE, /* API_TEXT without a table's heading */
} ApiFormat;

/* "text", "json", "json-pretty" or "yaml". */
gboolean api_format_from_name(const char *name, ApiFormat *format);

/* With the newline at its end; empty for null. The blanks in indented JSON are Proxmox's, since
 * scripts grep it. The caller frees it. */
char *api_text(const json_t *data, ApiFormat format);
