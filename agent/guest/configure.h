/* guest/configure - changing the fields of a guest (backend/guest/fields.h): the tasks
 * guest.configure, nic_add, nic_set, nic_remove and disk_set.
 *
 * Each turns its parameters into one change, which the driver writes into the definition in one
 * step. When cloud-init would be told something else afterwards, the VM gets a new seed, and
 * the old one goes unless a snapshot needs it. The note has "seed" from before the change until
 * the seed fits the definition again, so a task that is killed in between is finished.
 *
 * The result has `pending`: the changed fields that the guest has from its next start on.
 */
#pragma once

#include "agent/task/kind.h"

/* What guest.fields says in the place of a password's hash. */
#define GUEST_PASSWORD_HIDDEN "**********"

/* Checks the addresses in params, and puts a hash in the place of a password. */
gboolean guest_configure_prepare(json_t *params, GError **error);

/* Of the fields that differ between the saved ones and those of now: the value of now, or
 * null. A new object. */
json_t *guest_configure_pending(const json_t *saved, const json_t *now);

gboolean guest_configure_run(const TaskRequest *request, const Job *job, json_t **result,
                             GError **error);
/* The same for a card behind the last one, and for a card that goes. */
gboolean guest_card_add_run(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error);
gboolean guest_card_remove_run(const TaskRequest *request, const Job *job, json_t **result,
                               GError **error);
gboolean guest_configure_recover(const TaskRequest *request, const json_t *note, const Job *job,
                                 char **outcome, GError **error);

/* guest.rename: the driver's action, then a seed with the new host name where there is one. */
gboolean guest_rename_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error);
gboolean guest_rename_recover(const TaskRequest *request, const json_t *note, const Job *job,
                              char **outcome, GError **error);
