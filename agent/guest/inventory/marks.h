/* inventory/marks - what Gantry itself keeps of a guest beside its native definition: tags,
 * notes, its pool, that it is a template, and its place in the start order. It stands in the
 * guest's own document (documents.h), so all nodes know it:
 *
 *   {"template": true, "protection": true, "startup": {"order": N, "delay": SECONDS}}
 *
 * A template never starts, so that clones may stand on its disks (guest.clone with `linked`).
 * It is one before its task begins, and one until the task has ended that makes it a guest
 * again.
 *
 * A guest with a turn is started by Gantry, and neither by libvirt nor by LXC, which know no
 * order between VMs and containers: see boot.h.
 */
#pragma once

#include "agent/guest/create/creation.h"
#include "agent/guest/inventory/guests.h"

/* A RequestHandler: guest.set. */
void guest_set_serve(Request *request);

/* What the guest's document says, as fields of a spec's JSON form: a new object. */
json_t *guest_marks_show(const Agent *agent, const Guest *guest);
/* The way back, for a kind's check: takes these fields out of the spec, checks them, and leaves
 * in the task's parameters what is to change. guest is NULL for a new one. */
gboolean guest_marks_take(const Agent *agent, const Guest *guest, GuestSpec *spec,
                          json_t *params, GError **error);
/* What it has left there: members for the document, or NULL. */
const json_t *guest_marks_changes(const json_t *params);
/* Leaves there that the guest goes into that pool. */
void guest_marks_put_pool(json_t *params, const char *pool);
/* Whether the task with these parameters makes the guest a template; and the part of that which
 * is for its process, if so. */
gboolean guest_marks_make_template(const json_t *params);
gboolean guest_marks_seal_template(const GuestCreation *task, GError **error);
/* Takes the right to write from the files of a template's disks. */
gboolean guest_marks_seal(const GuestCreation *task, GError **error);
/* For the kind's ended(): writes them if the task is done, or if the guest shows that its
 * recovery has finished it. */
void guest_marks_ended(Agent *agent, const TaskInfo *info);

/* The kind guest.template. */
gboolean guest_template_check(struct TaskStart *start, GError **error);
gboolean guest_template_run(const TaskRequest *request, const Job *job, json_t **result,
                            GError **error);
void guest_template_changed(Agent *agent, const TaskInfo *info);
void guest_template_ended(Agent *agent, const TaskInfo *info);

/* Of the kind guest.autostart. */
gboolean guest_turn_check(struct TaskStart *start, GError **error);
void guest_turn_ended(Agent *agent, const TaskInfo *info);
