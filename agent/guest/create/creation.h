/* create/creation - what the tasks that create, clone, restore and change a guest have in
 * common, in the process of the task. */
#pragma once

#include "agent/guest/create/create.h"
#include "agent/guest/create/volumes.h"
#include "agent/guest/disks/unused.h"
#include "backend/guest/driver.h"
#include "backend/guest/spec/spec.h"

typedef struct {
    const TaskRequest *request;
    const Job *job;
    const GuestDriver *driver;
    GPtrArray *lxc_paths;
    GuestSettings settings;
    GuestVolumes volumes; /* its note is the task's journal */
} GuestCreation;

gboolean guest_creation_begin(GuestCreation *creation, const TaskRequest *request,
                              const Job *job, GError **error);
/* The same for a recovery, which may go by the guest's definition afterwards. */
gboolean guest_creation_resume(GuestCreation *creation, const TaskRequest *request,
                               const Job *job, GError **error);
void guest_creation_clear(GuestCreation *creation);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestCreation, guest_creation_clear)

/* Borrows from creation. */
GuestOwner guest_creation_owner(const GuestCreation *creation);
/* Records a volume that the guest has just lost as unused, and says so in a warning. */
void guest_creation_keep_unused(const GuestCreation *creation, const char *volume);
/* guest_spec_check(), and that this node has the bridges which old (may be NULL) has not. Does
 * not block. */
gboolean guest_creation_check(const GuestSpec *spec, const GuestSpec *old, GError **error);
gboolean guest_creation_autostart(const GuestCreation *creation, gboolean enable,
                                  GError **error);
/* The driver has written a new guest's definition: nothing is to be undone any more. Starts it
 * if that was asked for. */
gboolean guest_creation_end(const GuestCreation *creation, json_t **result, GError **error);
/* That this node would run a new hookscript. Warns of what is new and has no effect. old may be
 * NULL. */
gboolean guest_creation_check_node(const GuestCreation *creation, const GuestSpec *spec,
                                   const GuestSpec *old, GError **error);
