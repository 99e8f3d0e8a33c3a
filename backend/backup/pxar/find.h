/* pxar/find - goes to a file of an archive (archive.h) without reading what lies
 * before it: each directory ends with a table of its entries.
 *
 * The tables are not trusted. An entry lies inside of its directory, so no walk can go round.
 */
#pragma once

#include "backend/backup/pxar/archive.h"

/* Where an entry, with all that is in it, is in the metadata. The root's is all of that. */
typedef struct {
    guint64 start, end;
} ArchiveSpan;

/* The spans of a directory's entries, in the archive's order. With a name: only of those that
 * may have it. WIRE_ERROR_PARSE. */
GArray *archive_find_entries(ChunkReader *metadata, ArchiveSpan directory, const char *name,
                             GError **error);

/* These two are in read.c. */

/* The entry that begins there, valid until the reader's next call. A further link to a file is
 * given as that file. */
const ArchiveEntry *archive_reader_entry_at(ArchiveReader *reader, guint64 start,
                                            GError **error);
/* From now on the reader gives the directory that begins there as if it were the root. path:
 * that directory's in the archive, "" or "etc/ssl". Further links to files outside of it are
 * given as files. */
void archive_reader_enter(ArchiveReader *reader, guint64 start, const char *path);
