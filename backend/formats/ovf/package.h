/* ovf/package - the files of an OVF as an origin: one that comes in chunks
 * (disk.vmdk.000000000, ...) is joined, and each is held against the manifest.
 *
 * A file's checksum is taken while it is read, so one that is read from front to back is read
 * only once. Format: DMTF DSP0243, sections 5.1 and 7.1.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/formats/origin.h"

#define OVF_MANIFEST_MAX (1u << 20)
#define OVF_CHUNKS_MAX   4096

/* manifest: a file of `files`, or NULL. WIRE_ERROR_PARSE. */
ImportOrigin *ovf_package_open(ImportOrigin *files, ImportFile *manifest, GError **error);
/* Reads what is left of each file that was opened since the last call, and compares its
 * checksum. WIRE_ERROR_PARSE. The job is warned of files that the manifest does not list. */
gboolean ovf_package_verify(ImportOrigin *package, const Job *job, GError **error);
