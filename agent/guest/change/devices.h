/* change/devices - guest.device_add, device_set and device_remove, as edits for change.h. The
 * type of the source determines whether it becomes a device or a passthrough disk in the
 * spec. */
#pragma once

#include "agent/guest/change/change.h"

gboolean guest_device_add(GuestChange *change, GError **error);
gboolean guest_device_set(GuestChange *change, GError **error);
gboolean guest_device_remove(GuestChange *change, GError **error);
