/* guest/edit - a guest's file in /etc/pve, and what an edit of it asks for.
 *
 * The file has the description as comments, the keys in alphabetical order, and a container's
 * lxc.* lines in their own. It is read as Proxmox reads it: every comment belongs to the
 * description, and of two lines with one key the later counts.
 *
 * Pure; the texts may come from anywhere.
 */
#pragma once

#include "backend/guest/spec/spec.h"

/* The file of a configuration as GET config answers it. The caller frees the text. */
char *proxmox_edit_text(const json_t *config);

/* The parameters of PUT config that make the file `before` into `after`: a new object, which is
 * empty when both say the same.
 *
 * No request that comes from here deletes a volume or takes one from the guest. Such an edit is
 * WIRE_ERROR_PARAMS, as are a line that has no key of the schema, a snapshot's section, and a
 * file that is empty or cut off within a line. */
json_t *proxmox_edit_request(GuestKind kind, const char *before, const char *after,
                             GError **error);

/* Whether that request may go to a guest whose file is `now` meanwhile. It is WIRE_ERROR_STATE
 * if both have changed one key in different ways. The description is one key, and so are all
 * lxc.* lines. */
gboolean proxmox_edit_merges(GuestKind kind, const char *before, const char *after,
                             const char *now, GError **error);
