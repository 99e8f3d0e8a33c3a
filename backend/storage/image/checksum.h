/* image/checksum - parses a file's SHA-256 or SHA-512 sum from user input or a checksum list.
 * Pure.
 *
 * Both functions return the sum in lower case; free it with g_free(). */
#pragma once

#include <glib.h>

/* Parses a single sum, HEX or sha256:HEX. WIRE_ERROR_PARAMS. */
char *storage_checksum_parse(const char *text, GError **error);

/* Finds a file's sum in a list, a text file with lines in the format of GNU's, BSD's or
 * OpenSSL's tools. A list with only a sum matches any file. path is the file's location, such
 * as its URL; among names with directories, the best match wins. list_path is the list's
 * location, or NULL. If it is named after the file, as FILE.sha256, and lists one file, that
 * may have any name. Fails with WIRE_ERROR_NOT_FOUND, or WIRE_ERROR_PARAMS if the list is no
 * text or ambiguous. */
char *storage_checksum_find_in_sums_file(const char *list, gsize size, const char *path,
                                         const char *list_path, GError **error);
