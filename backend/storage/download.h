/* storage/download - files from the web into a storage: whole and as their publisher made them,
 * or not at all.
 *
 * What has come so far stands beside the file under a hidden name (files.h). A download that
 * was cut goes on there when it is asked for again. curl does the work.
 */
#pragma once

#include "backend/storage/driver.h"

/* The sum of the file `name` in a list as publishers have them, of SHA-256 or SHA-512:
 * "SUM  name", "SUM *name", "SHA256 (name) = SUM", or nothing but one sum. In small letters, to
 * be g_freed; NULL: the list has none. Pure. */
char *storage_checksum_find(const char *list, const char *name);

/* Makes the file at path, which must not be there, from what is at url. The sum is checksum, or
 * stands in the list at the address checksums; one of both may be NULL. The limit of the
 * storage that the path is in holds. */
gboolean storage_download(const StoragePlace *place, const char *url, const char *checksum,
                          const char *checksums, const char *path, const Job *job,
                          GError **error);

/* The file's sum of the same kind as `like`, SHA-256 or SHA-512; NULL when it can't be read, or
 * the job is cancelled. */
char *storage_file_sum(const char *path, const char *like, const Job *job, GError **error);

/* What the server says of the file at url, without sending it: a new object with name and,
 * where the server tells them, size (bytes) and type. */
json_t *storage_download_probe(const char *url, GError **error);
