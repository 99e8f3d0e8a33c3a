/* timeline/patch - the difference between two specs, as data that undo.guest takes back. Pure.
 *
 * A patch is {"before": SPEC, "after": SPEC}. Both are partial specs in their JSON form: the
 * fields that differ, and the whole disks, NICs and devices that do. What only one of the two
 * has was unset or absent in the other. Of the secret fields, it has only `oci_config`. */
#pragma once

#include "backend/guest/spec/spec.h"

/* volumes: STORAGE:VOLUME -> the identity of a volume that was taken away (volumes.h). time: of
 * the change, in seconds since 1970; it stands in for an identity that was not recorded. */
#define SPEC_PATCH(X) X(JSON, before) X(JSON, after) X(JSON, volumes) X(NUMBER, time)
WIRE_STRUCT(SpecPatch, spec_patch, SPEC_PATCH)

/* Whether a patch can hold this field of the guest. */
gboolean spec_patch_covers_field(const char *name);
/* Whether the disk (may be NULL) has a volume of the guest, and is no medium or seed. */
gboolean spec_patch_is_data_disk(const GuestDiskSpec *disk);
/* Whether the two are data disks of the same name, with different volumes. Both may be NULL. */
gboolean spec_patch_replaces_volume(const GuestDiskSpec *one, const GuestDiskSpec *other);

json_t *spec_patch_new(const GuestSpec *old, const GuestSpec *spec);

/* Returns a new spec: `now` without the patch's change. Its disks have no `source`. Fails with
 * WIRE_ERROR_CONFLICT unless `now` still has all of `after`, and with WIRE_ERROR_PARAMS for an
 * invalid patch. */
GuestSpec *spec_patch_take_back(const GuestSpec *now, const json_t *patch, GError **error);

/* Gives spec the fields of `model` that describe the image of a container's root. */
void spec_patch_copy_image_fields(GuestSpec *spec, const GuestSpec *model);
/* Removes from the patch what only the guest's admins may read. patch may be NULL. */
void spec_patch_hide_secrets(const json_t *patch);
