/* snapshot/move - a container's snapshots follow a volume to another storage.
 *
 * Their records are several files, and the container's configuration is another. So a move is
 * noted before that is written, and finished afterwards, also after a crash. All block.
 */
#pragma once

#include "backend/guest/driver.h"

/* *have: whether one of its snapshots has a snapshot of the volume at that path. */
gboolean lxc_snapshots_have(const GuestSettings *settings, const char *native, const char *path,
                            gboolean *have, GError **error);
gboolean lxc_snapshots_note_move(const char *native, const char *from, const char *to,
                                 GError **error);
/* If the container has the new volume of the noted move, the snapshots that came along with it
 * take the place of the old ones, which are removed. Without a note nothing happens. */
gboolean lxc_snapshots_finish_move(const GuestSettings *settings, const char *native,
                                   const Job *job, GError **error);
