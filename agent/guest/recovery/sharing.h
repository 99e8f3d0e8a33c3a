/* recovery/sharing - the data disks that guests have been seen to write at the same time.
 *
 *    guest/NUMBER/shared   {OTHER NUMBER: [location]}
 *
 * Gantry starts no such pair (rivals.h), so it runs since before 0.6.0, or somebody has started
 * it with libvirt or LXC. It may well be meant, as for a cluster file system. So it is a
 * problem, but both guests go on starting and failing over. Only a guest's node writes its
 * document. */
#pragma once

#include "agent/guest/recovery/writers.h"

/* Two guests, by their numbers, that both write to a location (writers.h). */
typedef struct {
    int own, other;
    const char *disk;
} GuestSharing;

/* Records that both run, if it is a data disk of both. `own` is a local guest. */
void guest_sharing_record(const GuestTable *table, GuestWriters *writers, GuestSharing pair);
/* Whether it is a data disk of both, and either's node has recorded that. */
gboolean guest_sharing_is_established(const GuestTable *table, GuestWriters *writers,
                                      GuestSharing pair);
