/* change/change - the one task that changes a guest's spec, whichever method asked for it.
 *
 * The method's edit() turns a copy of the saved spec into the wanted one. Then:
 *
 *   1. The spec is checked, and its new volumes are created; a new seed too, if cloud-init
 * would be told something else. A failure or a kill up to here removes them again.
 *   2. The journal gets the wanted spec and the old definition. From here on a killed task is
 *      finished.
 *   3. The driver writes the definition, in one step. If it refuses, the new volumes go.
 *   4. A running guest gets what it takes now; the rest is pending. Detached volumes are
 * recorded as unused, the old seed goes unless a snapshot needs it, and the guest is renamed.
 *
 * Tags, notes, pool and protection are set in step 4; the rest of inventory/marks.h when the
 * task has ended.
 */
#pragma once

#include "agent/guest/create/creation.h"

typedef struct {
    GuestCreation task;
    GuestSpec *old, *running; /* as saved and as it runs; the same when it is off */
    GuestSpec *spec;          /* what edit() changes or replaces */
    json_t *asked; /* edit() may set it: the flat fields that were named, changed or not */
    const GuestDiskSpec *added;          /* edit() may set it: the result names this disk */
    const GuestDeviceSpec *added_device; /* the same */
    const char *detached; /* edit() may set it: a volume that only the running guest had */
    json_t *result;       /* edit() may set it; else it is {"pending": [field, ...]} */
} GuestChange;

/* TaskKind.variant */
typedef struct {
    gboolean (*edit)(GuestChange *change, GError **error);
    gboolean adds_seed;  /* a VM without one gets it when cloud-init is told something */
    gboolean keeps_seed; /* one that is detached becomes unused, as a disk does */
} GuestChangeVariant;

/* What the kinds' checks add to a task's parameters. */
#define GUEST_CHANGE_LIMITS(X)                                                                 \
    X(BOOLEAN, by_operator)  /* only media, onboot and `remembered` may change */              \
    X(BOOLEAN, transient)    /* it has no saved definition, so nothing can be pending */       \
    X(BOOLEAN, protection)   /* it may lose no disk */                                         \
    X(BOOLEAN, any_drives)   /* a template: CDs and the seed may change, and disks may come */ \
    X(INTEGER, named_nics)   /* guest_firewall_nics(): these may not change their numbers */   \
    X(STRING, disks_refusal) /* why no disk may come or go in its state */
WIRE_STRUCT(GuestChangeLimits, guest_change_limits, GUEST_CHANGE_LIMITS)

gboolean guest_change_run(const TaskRequest *request, const Job *job, json_t **result,
                          GError **error);
gboolean guest_change_recover(const TaskRequest *request, const json_t *journal, const Job *job,
                              char **outcome, GError **error);

/* For an edit(): the seed is written anew, in that storage or (NULL) where it is. */
void guest_change_renew_seed(GuestSpec *spec, const char *storage);
