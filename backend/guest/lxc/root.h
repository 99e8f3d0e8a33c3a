/* guest/lxc/root - a new container's root file system: the users that it belongs to, and
 * unpacking a template into it.
 *
 * A template is somebody else's work. It is unpacked by tar inside of the container's own
 * mapping of users, so nothing in it can be more than the container may be.
 */
#pragma once

#include "backend/base/job.h"

#include <sys/types.h>

/* Users of the container are those of the node from first on; first 0: the same ones. */
typedef struct {
    uid_t first;
    guint count;
} LxcMapping;

/* What /etc/subuid and /etc/subgid give to root; gives it a part when it has none. */
gboolean lxc_mapping_find(LxcMapping *mapping, const Job *job, GError **error);
/* Whether root has none yet; then this is the part that it would get. */
gboolean lxc_mapping_foresee(LxcMapping *mapping);

/* The first of them: the container's root. */
gboolean lxc_root_user(const Job *job, uid_t *user, GError **error);

/* With file capabilities, ACLs and user attributes; what the storage can't hold of these is a
 * warning. The system may be up to two directories deep in the archive, whose other members are
 * then left out. WIRE_ERROR_PARAMS for an archive with no root file system in it. */
gboolean lxc_root_unpack(const char *root, const char *archive, const LxcMapping *mapping,
                         const Job *job, GError **error);
