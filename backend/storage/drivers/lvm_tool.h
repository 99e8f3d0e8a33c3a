/* drivers/lvm_tool - LVM's programs, for the kinds lvm and lvmthin.
 *
 * The place's parameter `group` is the volume group. Everything that takes a GError blocks.
 */
#pragma once

#include "backend/storage/tool.h"

/* A command that changes no metadata. *output (may be NULL) is the caller's. */
gboolean lvm_run(const StoragePlace *place, const char *const *argv, char **output,
                 GError **error);
#define LVM_RUN(place, output, error, ...)                                                     \
    lvm_run(place, (const char *const[]){__VA_ARGS__, NULL}, output, error)

/* LVM suspends a volume while it changes it, and one that is killed then leaves the guest's
 * disk hanging. So a change runs to its end even when its caller is killed; or, unless seconds
 * is 0, for that long at most. */
gboolean lvm_change(const StoragePlace *place, guint seconds, const char *const *argv,
                    GError **error);
#define LVM_CHANGE(place, error, ...)                                                          \
    lvm_change(place, 0, (const char *const[]){__VA_ARGS__, NULL}, error)
/* For a change without LVM's programs: it lasts until all copies of this descriptor are closed.
 * -1: see errno. */
int lvm_begin_change(void);
/* Until all changes on this node have ended, also those of killed processes. */
void lvm_await_changes(void);

/* What program ("lvs", "vgs", "pvs") reports about a group, volume or device (NULL: all): an
 * array of rows, with these fields as text. Sizes are bytes. */
json_t *lvm_report(const StoragePlace *place, const char *program, const char *fields,
                   const char *about, GError **error);
/* The row with that lv_name, or NULL. Borrowed. */
const json_t *lvm_find_row(const json_t *rows, const char *volume);
const char *lvm_text(const json_t *row, const char *field); /* "" if there is none */
double lvm_number(const json_t *row, const char *field);

const char *lvm_group(const StoragePlace *place);
/* GROUP/VOLUME and /dev/GROUP/VOLUME. The caller frees them. */
char *lvm_full_name(const StoragePlace *place, const char *volume);
char *lvm_device(const StoragePlace *place, const char *volume);

/* As the driver's functions. */
char *lvm_volume_at(const StoragePlace *place, const char *where);
char *lvm_where(const StoragePlace *place, const char *volume, StorageFormat format);
char *lvm_name(const VolumeSpec *spec);
