/* Writes small ISO 9660 images, such as a cloud-init seed, with Rock Ridge and Joliet names.
 * This uses libarchive, because xorriso 1.5.4 sometimes crashes on a busy machine. */
#pragma once

#include <glib.h>
#include <jansson.h>

enum { ISO9660_LABEL_MAX = 16 }; /* Joliet's limit */

/* files has each file's text under its relative path. Paths and label are ASCII, and keep their
 * case. The image must not exist; it gets mode 0600, and is not synced. After a failure, which
 * is WIRE_ERROR_STORAGE, the caller removes what there is of it. */
gboolean iso9660_write(const char *path, const char *label, json_t *files, GError **error);
