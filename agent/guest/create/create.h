/* create/create - creates a guest: guest.create.
 *
 * The agent (prepare.c) first assigns the guest a number, which the store must confirm, and an
 * unused native identifier. So the task's object is vm/101 before that guest exists, and its
 * volumes are named after it: vm-101-disk-0.
 *
 * The task's process (create.c) builds a spec from the parameters, creates the volumes, and
 * finally has the driver write the definition. Each volume is recorded in the task's journal
 * before it is created:
 *
 *    {"volumes": [{"storage": S, "volume": S}], "temporary": PATH}
 *
 * If the task ends before the definition exists, the volumes are removed; otherwise they
 * stay.
 *
 * The dry run of a task that creates a guest claims no number, name or address. Its object is
 * the ID that the guest would prefer, or else a placeholder. */
#pragma once

#include "agent/rpc/request.h"
#include "agent/task/kind.h"
#include "backend/guest/spec/spec.h"

/* RequestHandlers. */
void guest_create_serve_request(Request *request);
void guest_clone_serve(Request *request);
void guest_media_serve(Request *request);
/* Serves a method other than guest.create that creates a guest. Takes ownership of params,
 * which go to its task and must have `type` and `name`. They may have `native`, and a
 * `preferred_number`, which is replaced if another node claims it first. Just after the agent's
 * start, the request may go to its handler a second time: see first_listing.h. */
void guest_create_serve_with_spec(Request *request, json_t *params);
/* TaskKind.ended(): frees the guest number if the guest was not created. */
void guest_create_on_ended(struct Agent *agent, const TaskInfo *info);

/* clone.c: guest.clone, which makes a guest from another one. */
gboolean guest_clone_run(const TaskRequest *request, const Job *job, json_t **result,
                         GError **error);
gboolean guest_clone_recover(const TaskRequest *request, const json_t *note, const Job *job,
                             char **outcome, GError **error);
void guest_clone_list_locks(const TaskInfo *info, GPtrArray *objects);
const char *guest_clone_source_needing_lock(const TaskInfo *info);
/* Builds and validates the spec from guest.create's parameters, with or without `spec`. The
 * result borrows from them. Does not block. */
GuestSpec *guest_create_build_spec(GuestKind kind, const json_t *params, GError **error);

gboolean guest_create_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error);
gboolean guest_create_recover(const TaskRequest *request, const json_t *note, const Job *job,
                              char **outcome, GError **error);
