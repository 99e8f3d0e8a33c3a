/* backup/files - the methods backup.files and backup.get (backend/import/browse/files.h).
 *
 * Both are answered by a `gantryd stream` process, with root's rights and outside of the agent.
 * It writes an answer of one form to its descriptor, which for backup.get is the client's:
 *
 *     frames of data, each its length in four bytes (big-endian) and then so many bytes;
 *     a length of 0; a JSON-RPC response or failure, as a line
 *
 * So whoever reads can tell a whole file from a broken connection. A VM's answers come from
 * the process that keeps its appliance (appliance.h), and are passed on as they are.
 */
#pragma once

#include "backend/backup/store.h"
#include "backend/import/browse/files.h"
#include "backend/wire/struct.h"

/* What the process is asked. get: else it lists. */
#define FILES_WORK(X)                                                                          \
    X(BOOLEAN, get) X(JSON, params) X(JSON, catalog) X(STRING, node) X(STRING, state)
WIRE_STRUCT(FilesWork, files_work, FILES_WORK)

/* Owns both. */
typedef struct {
    BackupStore *store;
    GuestSource *source;
} FilesBackup;

/* The backup that the work is about. It must be cleared also after a failure. */
gboolean files_backup_open(FilesBackup *backup, const FilesWork *work, GError **error);
void files_backup_clear(FilesBackup *backup);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(FilesBackup, files_backup_clear)

/* Does the work and writes the whole answer. The error is the one that the answer has. */
gboolean files_answer(BackupFiles *files, const FilesWork *work, int to, GError **error);
/* Ends an answer with the failure, or else with the result, which is taken over. */
gboolean files_answer_end(int to, json_t *result, const GError *failure);

/* A StreamReceive, for work in which `get` is given. */
gboolean files_stream(const json_t *work, int data, GError **error);
