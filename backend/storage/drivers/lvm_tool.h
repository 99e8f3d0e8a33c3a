/* drivers/lvm_tool - runs LVM commands for the kinds lvm and lvmthin.
 *
 * The storage's parameter `group` is the volume group. Everything that takes a GError
 * blocks. */
#pragma once

#include "backend/storage/tool.h"

/* Runs a command that changes no metadata. The caller frees *output, which may be NULL. */
gboolean lvm_run(const StorageConfig *storage, const char *const *argv, char **output,
                 GError **error);
#define LVM_RUN(storage, output, error, ...)                                                   \
    lvm_run(storage, (const char *const[]){__VA_ARGS__, NULL}, output, error)

/* Runs a command that changes metadata. LVM suspends a volume while changing it, and killing
 * LVM then would hang the guest's disk. So the command runs to completion even if its caller is
 * killed, for at most `seconds` unless that is 0. */
gboolean lvm_run_metadata_change(const StorageConfig *storage, guint seconds,
                                 const char *const *argv, GError **error);
#define LVM_CHANGE(storage, error, ...)                                                        \
    lvm_run_metadata_change(storage, 0, (const char *const[]){__VA_ARGS__, NULL}, error)
/* Marks a change made without LVM commands as in progress until all copies of the returned
 * descriptor are closed. Returns -1 and sets errno on failure. */
int lvm_take_change_lock(void);
/* Waits until all changes on this node have finished, including those of killed processes. */
void lvm_wait_for_changes_to_finish(void);

/* Returns the report of program ("lvs", "vgs", "pvs") on a group, volume or device (NULL: all),
 * as an array of rows with these fields as strings. Sizes are in bytes. */
json_t *lvm_report(const StorageConfig *storage, const char *program, const char *fields,
                   const char *about, GError **error);
/* The row with that lv_name, or NULL. Borrowed. */
const json_t *lvm_find_row(const json_t *rows, const char *volume);
const char *lvm_row_text(const json_t *row, const char *field); /* "" if the field is missing */
double lvm_row_field_as_number(const json_t *row, const char *field);

/* Returns the used share (0 to 1) of a group's metadata area, from a row with these fields. */
#define LVM_METADATA_FIELDS "vg_mda_size,vg_mda_free"
double lvm_row_metadata_fullness(const json_t *row);
/* Returns vgcreate's option (g_free) for the metadata area of a new group, which cannot grow
 * later. size: of the group's smallest device, in bytes. */
char *lvm_format_metadata_option(guint64 size);

const char *lvm_group_name(const StorageConfig *storage);
/* GROUP/VOLUME and /dev/GROUP/VOLUME. The caller frees them. */
char *lvm_full_name(const StorageConfig *storage, const char *volume);
char *lvm_device_path(const StorageConfig *storage, const char *volume);

/* Implementations of the driver functions of the same names. */
char *lvm_volume_name_for_path(const StorageConfig *storage, const char *location);
char *lvm_volume_path(const StorageConfig *storage, const char *volume, StorageFormat format);
