/* pxar/archive - a tree of files as a pxar archive of two streams: what the files are
 * (names, owners, modes, attributes, links: the metadata) and what is in them (the payload).
 *
 * Because of the two streams an unchanged file need not be read: the chunks of the last
 * backup's payload that hold it are named again, with whatever else is in them, and the
 * metadata says where in them the file is. Chunks of which less than half is still used are
 * not named again: what is left of them is read anew, so that old data does not pile up.
 *
 * A file counts as unchanged only if it is the same inode of the same file system, with the
 * same ctime, which no program can set. pxar has no place for these, so a third stream holds
 * them: an empty stamp, then one for each regular file, in the order of the metadata. No
 * restore needs it.
 *
 * A file's holes are zeros in the payload, and large ones are chunks that nobody reads.
 *
 * Archives of one stream, as older clients write them, can be read, too. An archive from a
 * store is not trusted: names, depths and sizes are checked, and nothing is ever made
 * outside of the directory that it is unpacked into.
 *
 * Format: https://pbs.proxmox.com/docs/file-formats.html and the public crate pxar
 */
#pragma once

#include "backend/backup/pxar/ids.h"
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
    guint64 flags;    /* pxar's: chattr(1) attributes, and whether it is a btrfs subvolume */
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

/* How many of its `length` bytes at offset, from the first on, are known to be a hole, or (not
 * `hole`) have to be read. */
guint64 archive_reader_run(ArchiveReader *reader, guint64 offset, guint64 length,
                           gboolean hole);

/* A directory of the archive whose content goes to another place. */
typedef struct {
    const char *path; /* "/srv/data" */
    int directory;    /* open and empty */
} ArchiveMount;

typedef struct {
    int directory; /* open and empty */
    const ArchiveMount *mounts;
    guint mount_count;
    const ArchiveIds *ids; /* of the container as which the archive sees; NULL: as the node */
    /* Proxmox has written it: nothing is made that the container's root could not make. */
    gboolean foreign;
    gboolean salvage; /* a file whose content cannot be read is left out, with a warning */
    const Job *job;
} ArchiveTarget;

/* Makes the tree. What its file system cannot hold (ACLs, extended attributes, chattr
 * attributes) is a warning of the job. */
gboolean archive_unpack(ArchiveReader *reader, const ArchiveTarget *target, GError **error);

/* ---- writing ---- */

/* The three streams, as dynamic indexes that it owns. */
typedef struct {
    BackupIndex *metadata, *payload, *stamps;
    BackupSession *session; /* borrowed: reads the metadata and the stamps */
} Archive;

void archive_clear(Archive *archive);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(Archive, archive_clear)

typedef struct {
    guint64 files; /* entries of all kinds */
    guint64 bytes; /* content of regular files */
    guint64 read;  /* of these, bytes that were read */
    guint torn;    /* files that changed or vanished while they were read */
    guint hollow;  /* nested subvolumes that a btrfs snapshot shows as empty directories */
    gint64 newest; /* the latest change of any entry (its ctime), in microseconds since 1970 */
} ArchiveStats;

/* A directory of the node, and where the archive has it. */
typedef struct {
    const char *path; /* "" for the root, else "srv/data": no ".", ".." or double slash */
    int directory;    /* open, borrowed */
    guint64 volume;   /* archive_volume() of it, or of what it is a snapshot of */
    gint64 settled;   /* see archive_settle(); files changed since get no stamp */
} ArchiveVolume;

typedef struct {
    /* The root first, and no path twice. The others cover what is in their places, and the
     * directories that lead to them are made up where they are missing. */
    const ArchiveVolume *volumes;
    guint volume_count;
    const ArchiveIds *ids;  /* of the container; NULL: it has the node's */
    const Archive *before;  /* NULL: everything is read */
    gboolean use_all;       /* name its chunks again however little of them is used */
    BackupSession *session; /* the packer's */
    Packer *packer;
    const Job *job;
    double from, to;  /* percent of the job's progress */
    guint64 expected; /* bytes of content, for the progress; 0: not known */
    /* Gets "PATH: why" for each directory whose content is not in the archive: another file
     * system is mounted there, a volume covers it, or it is nested too deeply. Frees its
     * strings; may be NULL. */
    GPtrArray *omitted;
    WireStrings exclude; /* see exclude.h */
} ArchiveSource;

/* Identifies the file system, or the btrfs subvolume, that holds an open directory. */
guint64 archive_volume(int directory);
/* A write through a memory mapping changes the ctime only if it hits a clean page. This writes
 * the file system's dirty pages back, and returns a time (microseconds since 1970): a file with
 * an older ctime cannot change without getting a new one. 0 where no such time exists. */
gint64 archive_settle(int directory);

/* Includes nested btrfs subvolumes. Fails on a file that exists and cannot be read. *archive
 * gets new indexes, also after a failure; their chunks are stored after packer_wait(), and they
 * must not be freed before. */
gboolean archive_write(const ArchiveSource *source, Archive *archive, ArchiveStats *stats,
                       GError **error);
