/* backup/archive - a tree of files as a pxar archive of two streams: what the files are
 * (names, owners, modes, attributes, links: the metadata) and what is in them (the payload).
 *
 * Because of the two streams an unchanged file need not be read: the chunks of the last
 * backup's payload that hold it are named again, with whatever else is in them, and the
 * metadata says where in them the file is. A file counts as unchanged when its size and time
 * are those of the last backup and its inode has not been touched since that began. Chunks
 * of which less than half is still used are not named again: what is left of them is read
 * anew, so that old data does not pile up.
 *
 * Archives of one stream, as older clients write them, can be read, too. An archive from a
 * store is not trusted: names, depths and sizes are checked, and nothing is ever made
 * outside of the directory that it is unpacked into.
 *
 * Format: https://pbs.proxmox.com/docs/file-formats.html and the public crate pxar
 */
#pragma once

#include "backend/backup/stream.h"

#include <sys/types.h>

/* ---- reading ---- */

typedef enum {
    ARCHIVE_ENTRY, /* a file or a directory, whose content follows until its LEAVE */
    ARCHIVE_LEAVE,
    ARCHIVE_END,
} ArchiveEvent;

typedef struct {
    char *name;       /* "": the root; one component, never "." or ".." */
    guint depth;      /* 0: the root */
    guint64 position; /* of its name in the metadata */
    mode_t mode;      /* 0 for a further link to a file */
    uid_t uid;
    gid_t gid;
    struct timespec modified;
    guint64 size;    /* of a regular file */
    guint64 content; /* where its bytes are in the payload */
    char *target;    /* of a symbolic link; of a further link: the path of the first */
    dev_t device;
    GPtrArray *attributes; /* of GBytes: name, NUL, value */
} ArchiveEntry;

typedef struct ArchiveReader ArchiveReader;

/* payload: NULL for an archive of one stream. Both are borrowed. */
ArchiveReader *archive_reader_new(ChunkReader *metadata, ChunkReader *payload);
void archive_reader_free(ArchiveReader *reader);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ArchiveReader, archive_reader_free)
/* entry is valid until the next call. WIRE_ERROR_PARSE. */
gboolean archive_reader_next(ArchiveReader *reader, ArchiveEvent *event,
                             const ArchiveEntry **entry, GError **error);
/* Bytes of the file that was read last. */
gboolean archive_reader_content(ArchiveReader *reader, guint64 offset, void *data,
                                size_t length, GError **error);

/* Makes the tree below an open, empty directory. */
gboolean archive_unpack(ArchiveReader *reader, int directory, const Job *job, GError **error);

/* ---- writing ---- */

typedef struct {
    const BackupIndex *metadata, *payload;
    gint64 begun;     /* seconds since 1970: files touched since then are read */
    gboolean use_all; /* name its chunks again however little of them is used */
} ArchiveBefore;

typedef struct {
    guint64 files; /* entries of all kinds */
    guint64 bytes; /* content of regular files */
    guint64 read;  /* of these, bytes that were read */
    guint torn;    /* files that changed or vanished while they were read */
    gint64 newest; /* the latest change of any entry (its ctime), in microseconds since 1970 */
} ArchiveFigures;

typedef struct {
    int directory;               /* open, borrowed */
    const ArchiveBefore *before; /* NULL: everything is read */
    const Datastore *store;
    Packer *packer;
    const Job *job;
    double from, to;  /* percent of the job's progress */
    guint64 expected; /* bytes of content, for the progress; 0: not known */
} ArchiveSource;

/* Other file systems mounted below are left out. Fills two dynamic indexes; their chunks
 * are stored after packer_wait(). */
gboolean archive_write(const ArchiveSource *source, BackupIndex *metadata, BackupIndex *payload,
                       ArchiveFigures *figures, GError **error);
