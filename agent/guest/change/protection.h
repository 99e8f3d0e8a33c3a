/* change/protection - a guest that neither can be deleted or restored over, nor lose a disk.
 *
 * The flag is in the guest's document (inventory/marks.h), not in its definition: so a rollback
 * does not take it away, and it also holds for a guest whose node is lost.
 */
#pragma once

#include "agent/rpc/request.h"

/* Of the guest with that number, on whichever node. */
gboolean guest_is_protected(const Agent *agent, int number);
/* WIRE_ERROR_STATE if it is. id: vm/100. refusal: "can't be deleted". */
gboolean guest_protection_permits(const Agent *agent, const char *id, const char *refusal,
                                  GError **error);
/* The error of that, for a task that knows the flag. */
gboolean guest_protection_refuse(const char *id, const char *refusal, GError **error);
/* WIRE_ERROR_NOT_ALLOWED when changes of a guest's document switch it off, and the request is
 * not an admin's. */
gboolean guest_protection_check_change(const Request *request, gboolean is_protected,
                                       const json_t *changes, GError **error);
