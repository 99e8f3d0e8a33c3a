/* guest/creation - what making a guest from nothing (create.c) and from another one
 * (clone.c) have in common, in the process of the task. */
#pragma once

#include "agent/guest/create.h"
#include "agent/guest/volumes.h"
#include "backend/guest/driver.h"

#define CREATION_VOLUMES_MAX 32

typedef struct {
    const TaskRequest *request;
    const Job *job;
    const GuestDriver *driver;
    GPtrArray *lxc_paths;
    GuestSettings settings;
    GuestVolumes volumes;
    GuestVolume list[CREATION_VOLUMES_MAX];
    StorageAddress addresses[CREATION_VOLUMES_MAX];
    size_t count;
} GuestCreation;

gboolean guest_creation_begin(GuestCreation *creation, const TaskRequest *request,
                              const Job *job, GError **error);
/* The same for a recovery, which may go by the guest's definition afterwards. */
gboolean guest_creation_resume(GuestCreation *creation, const TaskRequest *request,
                               const Job *job, GError **error);
void guest_creation_clear(GuestCreation *creation);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestCreation, guest_creation_clear)

/* Room for one more volume, of a role of GuestVolume: where it is, is still to be said. */
StorageAddress *guest_creation_add(GuestCreation *creation, int role);
/* Adds the volume from which cloud-init reads these fields. storage may be NULL. */
gboolean guest_creation_seed(GuestCreation *creation, const char *storage, const json_t *fields,
                             GError **error);
/* Removes what that has left when it was cut off. */
void guest_creation_tidy(const json_t *note);
GuestWish guest_creation_wish(const GuestCreation *creation);
/* The driver has written the definition: nothing is to be undone any more; starts it if that
 * was asked for. */
gboolean guest_creation_end(const GuestCreation *creation, json_t **result, GError **error);
