/* steps/params - prepares the parameters of the tasks that create or change a guest. Nothing
 * here blocks. */
#pragma once

#include "agent/guest/inventory/guests.h"
#include "agent/task/kind.h"
#include "backend/guest/spec/spec.h"

/* Prepares a task's parameters in the agent: validates the syntax of the flat fields, and
 * replaces a password with its hash. */
gboolean guest_configure_prepare_params(json_t *params, GError **error);

/* Prepares a task's parameter `spec` in the agent: merges in the parameter `password`, and
 * removes the fields that belong in the guest's metadata (steps/metadata.h). guest is NULL
 * for a new guest. Returns the spec. */
GuestSpec *guest_configure_prepare_spec(const Agent *agent, const Guest *guest, GuestKind kind,
                                        json_t *params, GError **error);

/* Returns the parameter that sets this field of a guest or NIC, or NULL if it is no field. */
const WireParameter *guest_configure_find_field(const char *name);

/* Returns a new object with the parameters that are guest.configure fields, each prefixed. */
json_t *guest_configure_extract_fields(const json_t *params, const char *prefix);

/* Validates a guest name, which is also its host name. */
gboolean guest_check_name(const char *name, GError **error);

/* Locks the name that the parameters give to a guest, and the volumes that they attach. */
void guest_list_name_and_volumes_to_lock(const TaskInfo *info, GPtrArray *objects);
