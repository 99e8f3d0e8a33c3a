/* net/apply - takes the kernel from one configuration to another, and checks that it got there.
 *
 * ifup and ifdown do the work, as they will at boot, but only on the networks that differ and
 * those built on them, however these are started (auto, allow-hotplug). What the programs leave
 * undone on a running system is done with ip. A bridge that stays is never deleted, so its
 * guests keep their ports and VLANs. Blocks; for a task.
 */
#pragma once

#include "backend/job/job.h"
#include "backend/net/manager.h"

#define NET_APPLY_SECONDS 90 /* for one run of ifup or ifdown; dhclient waits 60 */

typedef struct {
    NetManager manager;
    const NetConfig *from, *to; /* the files on disk must be those of `to` */
    const json_t *kernel;       /* the state before: kernel.h */
    const Job *job;
} NetTransition;

/* WIRE_ERROR_FAILED with ifup's output, or with what the kernel lacks; WIRE_ERROR_TIMEOUT. On
 * failure the links are anywhere between the two. */
gboolean net_apply(const NetTransition *transition, GError **error);
/* Only the check, with repairs: do these networks of `to` exist in the kernel? */
gboolean net_verify(const NetTransition *transition, const char *const *names, GError **error);
/* After net_apply(): puts back addresses and routes that no file has, on the bridge if their
 * link has become its port. Each is a warning of the job. */
void net_carry_over(const NetTransition *transition);
/* What net_kernel_restore() needs in order to undo the transition. A new reference. */
json_t *net_transition_snapshot(const NetTransition *transition);
