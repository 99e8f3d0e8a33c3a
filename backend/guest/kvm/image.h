/* guest/kvm/image - disk image files: which file one is, and what it stands on.
 *
 * The header of an image names its backing file; libvirt's XML of a domain that does not
 * run leaves the chain out, so it is read here. A guest writes what it likes into a raw disk,
 * also such a header: one counts only where the definition, or the image above, says that the
 * file is of that format.
 */
#pragma once

#include <glib.h>
#include <jansson.h>

/* The path of the backing file of the image at path, which is of that format (NULL: raw);
 * absolute, or as written where it is no plain path (json:, nbd:). NULL when it has none, or is
 * not a regular file. *below is the backing file's format, or NULL. Caller frees both. */
char *kvm_image_backing(const char *path, const char *format, char **below);
/* All that the image is based on, nearest first: a new array of {source, format}. It ends at a
 * storage that does not answer. */
json_t *kvm_image_chain(const char *path, const char *format);
