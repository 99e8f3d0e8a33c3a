/* storage/private_media - the ISO images and templates that a pool's admins have uploaded.
 *
 * They lie beside the public ones. The name of each begins with a prefix made of its pool's
 * identity, as in private-1f0c9a2e_debian.iso. So an upload never takes or shadows a name that
 * others use, and a later pool of the same name does not inherit it.
 *
 * A volume is a file name, with or without its storage and folder. */
#pragma once

#include "backend/wire/struct.h"

/* Returns the prefix (g_free) for a pool's UUID. */
char *private_media_prefix(const char *identity);
/* Returns volume (g_free) with the prefix before its file name, unless it is there already. */
char *private_media_add_prefix(const char *prefix, const char *volume);
/* Whether STORAGE:VOLUME is an upload, in its folder, with one of these prefixes. */
gboolean private_media_is_own(const char *volume, WireStrings prefixes);
/* Whether the volume is an upload with none of these prefixes. */
gboolean private_media_is_foreign(const char *volume, WireStrings prefixes);

/* Appends a row of pool.usage for each upload, finished or not. prefixes: an object, by pool.
 * Removes those that were killed ten minutes ago. Skips unavailable storages, but fails if a
 * folder of an available one cannot be read. Blocks. */
gboolean private_media_add_usage(const json_t *catalog, const json_t *prefixes, json_t *rows,
                                 GError **error);
