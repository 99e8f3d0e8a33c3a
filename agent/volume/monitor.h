/* volume/monitor - compares this node's storages with the cluster's volume records.
 *
 * A storage is listed after the agent starts and once a day, or twice a minute if it has
 * volumes on record or size-limited volumes of containers. The survey
 *
 *   - reserves the numbers of guests that earlier releases deleted without their disks,
 *   - drops the records (storage/owner.h) of volumes that were removed outside of Gantry,
 *   - records the volumes of a renumbered guest, which are named after its former number,
 *   - deletes the templates' caches that have expired (backend/storage/template_cache.h),
 *   - raises an alarm for a container's volume that is nearly full. */
#pragma once

#include "agent/agent.h"

typedef struct VolumeMonitor VolumeMonitor;

/* The monitor owns Agent.volume_references, and runs usage.h. */
VolumeMonitor *volume_monitor_new(Agent *agent);
/* Call after the main loop has ended. Accepts NULL. */
void volume_monitor_free(VolumeMonitor *survey);
