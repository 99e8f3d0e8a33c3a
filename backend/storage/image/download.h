/* image/download - files from the web into a storage: whole and as their publisher made them,
 * or not at all.
 *
 * What has come so far stands beside the file under a hidden name (drivers/files.h). A download
 * that was cut goes on there when it is asked for again. curl does the work.
 */
#pragma once

#include "backend/storage/driver.h"

typedef struct {
    const char *url;
    /* The sum is checksum, or stands in the list at the address checksums; either may be NULL
     * (checksum.h has their forms). */
    const char *checksum, *checksums;
    gboolean weak;     /* no sum is demanded, so checksum may be MD5, SHA-1 or SHA-384 too */
    gboolean insecure; /* certificates are not verified */
    gboolean reuse;    /* a file that is there and has the sum counts as downloaded */
} StorageDownload;

/* Makes the file at path, which must not be there. The limit of the storage that the path is in
 * holds. */
gboolean storage_download(const StoragePlace *place, const StorageDownload *download,
                          const char *path, const Job *job, GError **error);

/* FALSE and WIRE_ERROR_STATE, for a file that a download would overwrite. */
gboolean storage_download_refuse(const char *path, GError **error);

/* Opens and locks a part, which is made if need be; -1 on an error. Two that write to one file
 * would spoil it, so the second waits. The first renames or removes the part before it closes
 * it. */
int storage_part_take(const char *part, const Job *job, GError **error);
/* A lock counts only on the file that still has that name. */
gboolean storage_part_is_at(int file, const char *path);

/* Refuses and removes a part that is a web page. name: for the message. */
gboolean storage_part_check(const char *part, const char *name, GError **error);

/* The file's sum of the same kind as `like`, whose length tells it, else SHA-256; NULL when it
 * can't be read, or the job is cancelled. */
char *storage_file_sum(const char *path, const char *like, const Job *job, GError **error);

/* What the server says of the file at url, without sending it: a new object with name and,
 * where the server tells them, size (bytes) and type. */
json_t *storage_download_probe(const char *url, gboolean insecure, GError **error);
