/* change/devices - guest.device_add, device_set and device_remove, as edits for change.h. What
 * a source is decides whether it becomes a device or a passed-through disk of the spec. */
#pragma once

#include "agent/guest/change/change.h"

gboolean guest_device_add(GuestChange *change, GError **error);
gboolean guest_device_set(GuestChange *change, GError **error);
gboolean guest_device_remove(GuestChange *change, GError **error);
