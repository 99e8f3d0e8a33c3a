/* values/image_name - what the name of a file says it is, and what it is called in a storage.
 * Pure.
 *
 * Endings count in any case. A disk or a tar archive may have a second one for its compressor.
 */
#pragma once

#include <glib.h>

#define IMAGE_NAME_ENDINGS                                                                     \
    ".iso for a CD, .tar for a template, and .qcow2, .img, .raw, .vmdk, .vhdx, .vhd or .vdi "  \
    "for a disk; templates and disks may add .gz, .xz, .zst or .bz2"

typedef enum { IMAGE_UNKNOWN, IMAGE_DISK, IMAGE_CD, IMAGE_TEMPLATE } ImageKind;

/* *stem (may be NULL) is the length of the name without its ending. */
ImageKind image_name_kind(const char *name, size_t *stem);

/* "my_disc_1.iso" of "my disc (1).ISO": letters, digits, '.', '-' and '_', and the ending in
 * lower case. A name without a known ending gets that of `file`, unless that is NULL. Caller
 * frees. */
char *image_name_clean(const char *name, const char *file);

/* The path of a URL, without its query and with %2B as '+'. Caller frees. */
char *image_name_of_url(const char *url);
