/* create/mount_points - the parameter `volume` of guest.create. Pure. */
#pragma once

#include "backend/guest/spec/spec.h"

/* Adds a disk for each PATH:SIZE[:STORAGE], outer directories first. format may be NULL. Fails
 * with WIRE_ERROR_PARAMS. */
gboolean guest_create_add_mount_points(GuestSpec *spec, WireStrings volumes, const char *format,
                                       GError **error);
