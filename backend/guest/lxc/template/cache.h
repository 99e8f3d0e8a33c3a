/* template/cache - fills a template's cache (backend/storage/template_cache.h), and turns a
 * copy of it into a container's root.
 *
 * A file at the top of the cache says what unpacking has found out. No container keeps it.
 * Both functions block. */
#pragma once

#include "backend/guest/spec/spec.h"

/* GuestRootOps.unpack_for_cache */
gboolean lxc_cache_fill(const char *root, const char *template, uid_t owner, const Job *job,
                        char **digest, GError **error);
/* Does for such a copy what lxc_oci_unpack() does after the unpacking, if the template is an
 * OCI image. *is_oci tells that. Gives the warnings of the unpacking. Fails if the files exceed
 * the disk's size. */
gboolean lxc_cache_adopt_copy(const GuestDiskSpec *disk, GuestSpec *spec, gboolean *is_oci,
                              const Job *job, GError **error);
