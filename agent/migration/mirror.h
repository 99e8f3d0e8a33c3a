/* migration/mirror - keeps a disk thin while QEMU mirrors it to another node.
 *
 * QEMU does not know that the new volume reads as zeros. It writes zeros over all of it, and
 * sends every unused block of a device as data, so the copy would take its full size and the
 * time for that. This filter stands in the NBD connections from the source's QEMU to the
 * target's. A write of zeros to where nothing was written yet becomes a trim, which has no data
 * and allocates nothing. All else passes as it is, and the target answers every request.
 *
 * It is only for volumes that are new and read as zeros wherever they were not written.
 *
 * Protocol: https://github.com/NetworkBlockDevice/nbd/blob/master/doc/proto.md
 */
#pragma once

#include <glib.h>
#include <sys/types.h>

typedef struct MirrorFilter MirrorFilter;

/* Listens at path, for that user, and leads each connection to the socket at upstream, in
 * threads of this process. */
MirrorFilter *mirror_filter_new(const char *path, uid_t uid, gid_t gid, const char *upstream,
                                GError **error);
/* Cuts its connections and waits for its threads. Accepts NULL. */
void mirror_filter_free(MirrorFilter *filter);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(MirrorFilter, mirror_filter_free)
