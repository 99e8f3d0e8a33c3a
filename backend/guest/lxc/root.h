/* guest/lxc/root - a new container's root file system: its ID mapping, and unpacking a template
 * into it.
 *
 * Templates are untrusted. tar runs inside the container's own ID mapping, so no file can get
 * more privilege than the container has. */
#pragma once

#include "backend/base/job.h"

#include <sys/types.h>

enum { LXC_MAPPED_IDS = 65536 };

/* Container IDs map to host IDs starting at `first`; first 0 is the identity mapping. */
typedef struct {
    uid_t first;
    guint count;
} LxcSubidRange;

/* Gets root's range from /etc/subuid and /etc/subgid, allocating one if root has none. */
gboolean lxc_subid_range_ensure(LxcSubidRange *mapping, const Job *job, GError **error);
/* Returns whether root has no subordinate ID range yet; if so, sets *mapping to the range that
 * it would get. */
gboolean lxc_subid_range_propose_if_none(LxcSubidRange *mapping);

/* Gets the host UID of a container's root: the first ID of the subordinate ID range. */
gboolean lxc_get_mapped_root_uid(const Job *job, uid_t *user, GError **error);

/* Unpacks a template, including file capabilities, ACLs and user xattrs; warns about those that
 * the storage does not support. The root file system may be up to two directories deep in the
 * archive, whose other members are then skipped. Fails with WIRE_ERROR_PARAMS if the archive
 * contains no root file system. */
gboolean lxc_unpack_template(const char *root, const char *archive,
                             const LxcSubidRange *mapping, const Job *job, GError **error);
