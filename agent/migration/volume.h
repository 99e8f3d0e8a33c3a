/* migration/volume - a volume in the journal of a migration, and its release: at the source the
 * original once the guest has left, at the target the copy if the guest did not come. */
#pragma once

#include "backend/wire/struct.h"

/* path: by which guests need it. storage: NULL for one outside of every storage, whose `volume`
 * is its file name. device, inode: of a file or a tree, once it exists. snapshots: of a tree.
 * 0.1.0 wrote only path, device and inode. */
/* clang-format off */
#define JOURNAL_VOLUME(X)                                                                      \
    X(STRING, path) X(STRING, storage) X(STRING, volume) X(INTEGER, device) X(INTEGER, inode)  \
    X(STRINGS, snapshots)
/* clang-format on */
WIRE_STRUCT(JournalVolume, journal_volume, JOURNAL_VOLUME)

/* Sets device and inode, if there is a file or a tree at its path. */
void journal_volume_identify(JournalVolume *volume);
/* Releases it with its snapshots and whatever a killed process left of it. One that is gone is
 * no error; WIRE_ERROR_CONFLICT when another file has its path now. The caller has asked who
 * needs it. Blocks. */
gboolean journal_volume_release(const json_t *catalog, JournalVolume volume, GError **error);
