/* template/interfaces - keeps the template's part of a container's /etc/network/interfaces.
 *
 * The file has Gantry's stanzas, then a comment that marks their end, then whatever else the
 * template had or the user has added. The caller frees the results. */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/lxc/rootfs.h"

#define LXC_INTERFACES "etc/network/interfaces"

/* Cuts a file's text, in place, to Gantry's part. */
void lxc_interfaces_cut_to_own(char *text);

/* Returns the file's new text: `own`, and what the present file says of other interfaces. With
 * is_template, Gantry has not written the file yet. Warns of a `source` line that is dropped
 * because its files would configure an interface a second time. */
char *lxc_interfaces_merge(const LxcRootfs *root, const char *own, gboolean is_template,
                           const Job *job);
