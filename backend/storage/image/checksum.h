/* image/checksum - a file's SHA-256 or SHA-512 sum, from what publishers and people write.
 * Pure.
 *
 * Both functions return it in lower case, to be g_freed.
 */
#pragma once

#include <glib.h>

/* From one that is given by itself, as HEX or sha256:HEX. WIRE_ERROR_PARAMS. */
char *storage_checksum_parse(const char *text, GError **error);

/* From a list in UTF-8, Latin-1 or UTF-16, whose lines are as GNU's, BSD's or OpenSSL's tools
 * write them, or have the name and the sum among other words, or one after the other. A list
 * that names no file is about any. path: where the file is, such as its URL; of names with
 * directories, the one that fits it best counts. WIRE_ERROR_NOT_FOUND, which says so if there
 * are only other kinds of sums. */
char *storage_checksum_find(const char *list, gsize size, const char *path, GError **error);
