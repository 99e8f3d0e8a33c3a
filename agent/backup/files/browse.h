/* files/browse - the methods that read the files of a backup (backend/import/browse/files.h),
 * and those that a guest has now (present.h there).
 *
 * A `gantryd stream` process serves each call, as root and outside the agent. It writes this
 * format to its descriptor, which for backup.get is the client's:
 *
 *      data frames, each a four-byte length (big-endian) and that many bytes;
 *      a length of 0; one line with a JSON-RPC response or error
 *
 * So the reader can tell a complete file from a broken connection. For a VM, the reply comes
 * from the appliance process (appliance.h) and is relayed unchanged.
 *
 * A search asks one backup after another. So the process of a request that `stays` then reads
 * further requests from its descriptor, a line each, until none comes for a second. The agent
 * sends it only those for the same group of backups on the same storage. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "backend/backup/store.h"
#include "backend/import/browse/files.h"
#include "backend/wire/struct.h"

/* The request to the `gantryd stream` process. It lists files, unless it must `get` them or
 * `read` a text. driver, native and settings name a guest, to be used in place of a backup. */
#define FILES_WORK(X)                                                                          \
    X(BOOLEAN, get)                                                                            \
    X(BOOLEAN, read)                                                                           \
    X(BOOLEAN, stays)                                                                          \
    X(BOOLEAN, as_tar)                                                                         \
    X(JSON, params)                                                                            \
    X(JSON, catalog)                                                                           \
    X(STRING, node) X(STRING, state) X(STRING, driver) X(STRING, native) X(JSON, settings)
WIRE_STRUCT(FilesWork, files_work, FILES_WORK)

/* Owns both members. */
typedef struct {
    BackupStore *store;
    RestoreSource *source;
} OpenedBackup;

/* Opens the backup named in the request `work`. backup must be cleared even after a failure. */
gboolean files_open_backup_for_browsing(OpenedBackup *backup, const FilesWork *work,
                                        GError **error);
void opened_backup_clear(OpenedBackup *backup);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(OpenedBackup, opened_backup_clear)

/* Lists or downloads the files that `work` requests. A failure is both replied and returned. */
gboolean files_serve_backup_list_or_get(BackupBrowser *files, const FilesWork *work, int to,
                                        GError **error);
/* Ends a reply with failure, if set, or else with result. Takes ownership of result. */
gboolean files_write_end_frame_and_result(int to, json_t *result, const GError *failure);

/* Fails with WIRE_ERROR_STATE if the guest's present files are out of reach. Does not block. */
gboolean files_check_guest_reachable(const Guest *guest, GError **error);

/* The StreamReceive of all these methods. */
gboolean files_serve_backup_download(const json_t *work, int data, GError **error);
