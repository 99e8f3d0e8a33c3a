/* health/checks - compares one guest with what it needs. A check is a row in checks.c.
 *
 * Checks only read. Each answers good by adding nothing, bad by adding an obstacle, or unknown
 * by adding one with the code OBSTACLE_UNKNOWN. Free space is not checked here: storages, file
 * systems and size-limited volumes have their own alarms. */
#pragma once

#include "backend/guest/driver.h"

/* The subject is a VM that runs with discard on qcow2 on LVM. */
#define OBSTACLE_DISCARD "discard"

/* All members are borrowed. */
typedef struct {
    const char *id, *node;
    const GuestSettings *settings; /* with storages and mappings */
    const GuestSpec *saved;
    const GuestSpec *live; /* NULL unless the guest runs */
    int pid;               /* of a running container's init */
    gboolean is_template;
    const json_t *known; /* the obstacles found last time, for thresholds; may be NULL */
    json_t *cache;       /* as in GuestAdmission */
} GuestHealthProbe;

/* Returns a new array of GuestObstacle (obstacle.h). Blocks, and may hang on a file system. */
json_t *guest_health_run_checks(const GuestHealthProbe *probe);
/* Whether guest.reconnect would succeed, and only attach ports that are in no bridge. A port
 * that is down or in another bridge may be so on purpose. */
gboolean guest_health_should_reconnect(const GuestHealthProbe *probe);
