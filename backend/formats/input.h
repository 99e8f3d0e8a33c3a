/* formats/input - the bytes of an archive that may be compressed, from front to back.
 *
 * Its first bytes tell zstd, gzip, xz, bzip2 and lzop from a plain one. The compressor's own
 * program unpacks it beside the reader, and its checksum has been checked when the end is
 * reported. One thread at a time; every call blocks.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/formats/origin.h"

/* Beyond the first GiB, an archive may not grow by more than this factor. */
#define IMPORT_RATIO_MAX 1000

typedef struct ImportInput ImportInput;

/* Opens a regular file, taking ownership of the descriptor. trusted: no limit on the
 * compression ratio. WIRE_ERROR_UNAVAILABLE if the decompressor is missing. */
ImportInput *import_input_open(int file, gboolean trusted, GError **error);
/* The same of a file of an origin, which a thread reads ahead while this is open. */
ImportInput *import_input_open_file(ImportFile *file, gboolean trusted, GError **error);
/* Call after import_input_open() to make a few trailing bytes after gzip data a job warning
 * instead of an error. Some publishers sign their images that way. */
void import_input_allow_trailer(ImportInput *input, const Job *job);
/* Whether a file that begins so is compressed. Pure. */
gboolean import_input_is_packed(const guint8 *head, size_t length);
void import_input_close(ImportInput *input);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ImportInput, import_input_close)

/* How many bytes were read, fewer than length only at the end; or -1 and WIRE_ERROR_PARSE,
 * WIRE_ERROR_LIMIT or WIRE_ERROR_STORAGE. */
gssize import_input_read(ImportInput *input, void *data, size_t length, GError **error);
/* How much of the file has been read, in percent. */
double import_input_percent(const ImportInput *input);
