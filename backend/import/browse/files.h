/* browse/files - lists and reads individual files in a backup.
 *
 * A path is as the guest sees it, through its volumes or its fstab. Symbolic links and ".." are
 * followed inside of the backup, never out of it. A VM's file systems are also available
 * individually, as @vda1/etc, and "@" lists them. Owners are the guest's.
 *
 * Names are bytes that a guest has chosen. In listings and paths each byte that is a control
 * character or not UTF-8 is escaped as \xNN, so every name is safe to print and can be
 * requested.
 *
 * Calls block. A container's files come from its archives, a VM's through libguestfs.
 */
#pragma once

#include "backend/backup/chunk_cache.h"
#include "backend/guest/backup/source.h"

#include <sys/types.h>

typedef struct BackupBrowser BackupBrowser;
typedef struct FileSearch FileSearch; /* search.h */

#define BROWSER_TAR_MEMBER "item"
enum { BROWSER_DIGEST_MAX = 4 << 20, BROWSER_TEXT_MAX = 1 << 20 }; /* bytes of a file */

typedef struct {
    const char *name;   /* bytes */
    const char *target; /* a symlink's target, or a file system's description; may be NULL */
    mode_t mode;        /* st_mode; 0 for an item that stands for a VM's whole file system */
    guint64 size;
    gint64 modified;
    guint32 uid, gid;
} BackupFile;

/* One page of a directory listing; for a non-directory, just that file. */
typedef struct {
    guint64 from;  /* number of entries to skip */
    guint64 total; /* entries in the directory */
    json_t *rows;  /* one row per file: name, type, mode, uid, gid, size, modified, target */
    gsize bytes;   /* approximate size of `rows`, in bytes */
    gboolean directory;
} BackupBrowserListing;

typedef struct {
    gboolean (*write)(gpointer user, const void *data, size_t length, GError **error);
    gpointer user;
    gboolean no_tar; /* refuse to send a directory as tar */
    /* Send any other file as tar too, as ./BROWSER_TAR_MEMBER. That may be a link. */
    gboolean as_tar;
    gboolean no_sparse; /* see TarWriter; a VM's backup never sends sparse members */
} BackupBrowserOutput;

/* Paths are raw bytes here. The job gets a warning for anything below the path that the backup
 * lacks. Errors: WIRE_ERROR_NOT_FOUND, WIRE_ERROR_STATE, WIRE_ERROR_PARSE. */
typedef struct {
    gboolean (*list)(BackupBrowser *files, const char *path, BackupBrowserListing *listing,
                     const Job *job, GError **error);
    /* Lists only the path itself, even if it is a directory or a link. */
    gboolean (*stat)(BackupBrowser *files, const char *path, BackupBrowserListing *listing,
                     const Job *job, GError **error);
    gboolean (*find)(BackupBrowser *files, FileSearch *search, GError **error);
    /* Sends a regular file's content, or a directory as a tar archive with members below
     * "./". */
    gboolean (*get)(BackupBrowser *files, const char *path, const BackupBrowserOutput *output,
                    const Job *job, GError **error);
    void (*close)(BackupBrowser *files);
} BackupBrowserOps;

/* Base struct, the first member of the container and VM implementations. */
struct BackupBrowser {
    const BackupBrowserOps *ops;
};

/* The source is from backup_open_as_guest_source(), and must outlive the result, as must the
 * cache, which may be NULL. */
BackupBrowser *backup_browser_open_container(const RestoreSource *source, ChunkCache *cache,
                                             GError **error);
/* Boots the libguestfs appliance, which takes seconds or minutes. `sockets` is the path prefix
 * for its sockets, in a private directory. WIRE_ERROR_UNAVAILABLE names the missing package. */
BackupBrowser *backup_browser_open_vm(const RestoreSource *source, const char *sockets,
                                      GError **error);
void backup_browser_close(BackupBrowser *files);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(BackupBrowser, backup_browser_close)

/* Returns the new row that stat() lists. */
json_t *backup_browser_stat(BackupBrowser *files, const char *path, const Job *job,
                            GError **error);
/* The same, with the SHA-256 of a regular file of up to BROWSER_DIGEST_MAX as "digest". */
json_t *backup_browser_identify(BackupBrowser *files, const char *path, const Job *job,
                                GError **error);
/* Returns a file's text (g_free) as UTF-8 that is safe for a terminal: other bytes are written
 * as \xNN. Fails with WIRE_ERROR_STATE if it is binary, or larger than BROWSER_TEXT_MAX. */
char *backup_browser_read_text(BackupBrowser *files, const char *path, const Job *job,
                               GError **error);

/* Convert between a name's escaped and raw forms. The caller frees the result. */
char *backup_browser_escape_name(const char *bytes);
char *backup_browser_unescape_path(const char *text);

/* ---- for implementations ---- */

gboolean backup_browser_listing_is_full(const BackupBrowserListing *listing);
void backup_browser_listing_add(BackupBrowserListing *listing, const BackupFile *file);
/* Fails with "PATH WHAT". */
gboolean backup_browser_fail_at_path(GError **error, int code, const char *path,
                                     const char *what);
/* Fails with "PATH WHAT: ERRNO". */
gboolean backup_browser_fail_errno_at_path(GError **error, const char *path, const char *what);
/* Checks that a file with this mode can be extracted from a backup. */
gboolean backup_browser_check_extractable(const char *path, mode_t mode,
                                          const BackupBrowserOutput *output, GError **error);
