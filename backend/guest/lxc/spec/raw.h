/* spec/raw - the field `lxc`: an administrator's own lines in a configuration. Pure.
 *
 *   # gantry.raw begin
 *   lxc.mount.entry = /dev/net/tun dev/net/tun none bind,create=file
 *   # gantry.raw end
 *
 * They come last, so they overrule the other fields, and none of them is read as a disk, a
 * device or a limit. Three things differ from appending them, as they do in Proxmox VE:
 *
 *   - An lxc.idmap among them replaces the container's map, which becomes comments meanwhile.
 *   - A rule that allows a device takes no other device from an unprivileged container.
 *   - GUEST_ENV_KEY, which older versions of LXC lack, is written as lxc.environment below a
 *     comment. So the hooks that mount things into the container get that variable too.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/spec/spec.h"

/* The configuration as it is without those lines. *raw gets them, or NULL. Free both. */
char *lxc_raw_split(const char *config, char **raw);
/* The way back. raw may be NULL. */
void lxc_raw_append(GString *config, const char *raw);

/* Before a configuration with spec's lines is used. Refuses to mount a storage's volume, and
 * warns of a map under which the container's files are not its own. old may be NULL. */
gboolean lxc_raw_check(const char *config, const GuestSpec *old, const GuestSpec *spec,
                       const Job *job, GError **error);
