/* installer/installation - the steps that put the medium's system on disks.
 *
 * The node's settings are first made on the running medium, by the Set up page or from the
 * answers. So each has been tried before a disk is written. The installation then unpacks the
 * unchanged system, and copies those settings into it.
 *
 * The steps block, and run in a process of their own with a private mount namespace. A failed
 * installation is not undone, but can be repeated. */
#pragma once

#include "agent/installer/disks.h"
#include "backend/base/job.h"

#define INSTALLER_RUNTIME "/run/gantry-installer"
#define INSTALLER_TARGET  INSTALLER_RUNTIME "/target" /* the new root */

/* The partitions' numbers. */
enum { PARTITION_BIOS = 1, PARTITION_EFI, PARTITION_ROOT, PARTITION_GUESTS, PARTITION_END };

typedef struct {
    ConfNode *answers; /* NULL if a person installs */
    json_t *devices;
    json_t *pools; /* of InstallerPool; read only for a plan */
    InstallerDisks chosen;
    char *interfaces; /* the text of the node's /etc/network/interfaces */
    const Job *job;

    /* Set by the steps. */
    char *volumes[PARTITION_END]; /* the path of each partition, or of its mirror */
    char *fstab;
} Installation;

typedef gboolean InstallerStep(Installation *self, GError **error);

/* settings.c; the first two change only the running medium. */
InstallerStep installer_apply_answers, installer_check_settings, installer_copy_settings;
void installer_describe_settings(const Installation *self, GString *plan);
/* volumes.c */
InstallerStep installer_partition, installer_make_volumes, installer_mount, installer_unmount;
/* system.c */
InstallerStep installer_unpack, installer_renew_identity, installer_write_apt_sources;
/* boot.c */
InstallerStep installer_prepare_initrd, installer_install_grub, installer_write_boot_menu;
/* Returns those of the medium's boot options that the node keeps (g_free). Pure. */
char *installer_select_boot_options(char *const *words);
/* first_boot.c: what needs the node's own agent is left to gantry-first-boot.service. */
InstallerStep installer_schedule_first_boot;
gboolean installer_run_first_boot(GError **error);

/* ---- target.c: helpers of the steps ---- */

enum { INSTALLER_PROGRAM_SECONDS = 1800 };

/* Fails with WIRE_ERROR_UNAVAILABLE if the medium lacks its system, or a step's program. */
gboolean installer_check_medium(GError **error);
/* Runs a program of the medium. input may be NULL. */
gboolean installer_run(GError **error, const char *input, ...) G_GNUC_NULL_TERMINATED;
#define installer_run_in_target(error, input, ...)                                             \
    installer_run(error, input, "chroot", INSTALLER_TARGET, __VA_ARGS__)
/* Replaces a file, and makes its directory. length may be -1 for a string. */
gboolean installer_write(const char *path, const char *data, gssize length, int mode,
                         GError **error);
gboolean installer_write_text(const char *path, const char *text, GError **error);
/* Removes the files that match a glob(7) pattern, if any. */
gboolean installer_remove(const char *pattern, GError **error);
