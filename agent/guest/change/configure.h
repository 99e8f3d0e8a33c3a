/* change/configure - the methods that change a guest. guest.change takes a whole spec; the
 * others name a few fields, a NIC or a disk. Each is an edit of the spec for the one task of
 * change.h.
 */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/task/start.h"
#include "backend/guest/spec/spec.h"

/* In the agent, for a task's parameters: checks the form of the flat fields among them, and
 * puts a hash in the place of a password. */
gboolean guest_configure_prepare(json_t *params, GError **error);
/* The same for the parameter `spec`, which gets the parameter `password` and loses what is for
 * the guest's document (inventory/marks.h). guest is NULL for a new one. Returns that spec. */
GuestSpec *guest_configure_prepare_spec(const Agent *agent, const Guest *guest, GuestKind kind,
                                        json_t *params, GError **error);
/* Those of the parameters that are fields of guest.configure, each with the prefix: a new
 * object. */
json_t *guest_configure_fields(const json_t *params, const char *prefix);

/* The NICs that the guest's firewall names in a rule or an IP filter: bit 1 is net1. */
guint32 guest_firewall_nics(const Agent *agent, const Guest *guest);

/* What tells one saved definition of the guest from another. The caller frees it. */
char *guest_digest(const Guest *guest);
/* WIRE_ERROR_CONFLICT when the task has the parameter `digest`, and that is not the guest's. */
gboolean guest_check_digest(const TaskStart *start, GError **error);
