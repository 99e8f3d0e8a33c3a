/* create/create - making a guest: guest.create.
 *
 * In the agent (start.c) the guest gets what names it: a number, which the store must
 * have confirmed, and a native identifier that nobody has. So the task is about vm/101 before
 * there is one, and its volumes are named after it: vm-101-disk-0.
 *
 * In the task's process (create.c) the parameters become a spec, its volumes are made, and the
 * driver writes the definition, last. A volume stands in the task's journal before it is made:
 *
 *   {"volumes": [{"storage": S, "volume": S}], "temporary": PATH}
 *
 * When the task ends before there is a definition, they go; when it is there, they stay.
 */
#pragma once

#include "agent/rpc/request.h"
#include "agent/task/kind.h"
#include "backend/guest/spec/spec.h"

/* RequestHandlers. */
void guest_create_serve(Request *request);
void guest_clone_serve(Request *request);
void guest_media_serve(Request *request);
/* For another method that makes a guest. Its task gets params, which have type and name, and
 * which this takes over. They may have native, and a preferred_number, for which the guest gets
 * another if a second node was faster. */
void guest_create_serve_as(Request *request, json_t *params);
/* The kind's ended(): the number of a guest that did not come to be is free again. */
void guest_create_ended(struct Agent *agent, const TaskInfo *info);

/* clone.c: guest.clone, which makes a guest from another one. */
gboolean guest_clone_run(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error);
gboolean guest_clone_recover(const TaskRequest *request, const json_t *note, const Job *job,
                             char **outcome, GError **error);
void guest_clone_locks(const TaskInfo *info, GPtrArray *objects);
const char *guest_clone_reads(const TaskInfo *info);
/* Locks the name that the parameters give to a guest, and the volumes that they attach. */
void guest_spec_locks(const TaskInfo *info, GPtrArray *objects);
/* Whether a guest may get that name, which is its host name too. */
gboolean guest_check_name(const char *name, GError **error);
/* The checked spec that guest.create's parameters ask for, with or without `spec`. It borrows
 * from them. Does not block. */
GuestSpec *guest_create_spec(GuestKind kind, const json_t *params, GError **error);

gboolean guest_create_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error);
gboolean guest_create_recover(const TaskRequest *request, const json_t *note, const Job *job,
                              char **outcome, GError **error);
