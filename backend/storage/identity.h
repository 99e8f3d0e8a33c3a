/* storage/identity - tells a volume from every other that has had or will get its name.
 *
 * An identity is the same on all nodes that see the volume, and stays through writes and
 * reboots. A copy has another one. All functions block. */
#pragma once

#include "backend/storage/driver.h"

typedef struct VolumeIdentity {
    char *id;       /* opaque */
    double created; /* seconds since 1970; 0: not known */
    double renamed; /* the latest time at which it can have got its name; 0: not known */
} VolumeIdentity;

void volume_identity_clear(VolumeIdentity *identity);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(VolumeIdentity, volume_identity_clear)

/* name: STORAGE:VOLUME. Mounts no volume. Fails with WIRE_ERROR_NOT_FOUND if there is none. */
gboolean volume_identity_read(const json_t *catalog, const char *name, VolumeIdentity *identity,
                              GError **error);

/* Whether the volume is known to have had its name at that time, in seconds since 1970. */
gboolean volume_identity_predates(const VolumeIdentity *identity, double time);
