/* guest/lxc/action - actions on a container.
 *
 * Each action first checks the state. It fails with WIRE_ERROR_STATE if guest_action_refusal()
 * forbids it, WIRE_ERROR_NOT_FOUND if the container has vanished, and WIRE_ERROR_UNAVAILABLE if
 * its monitor does not answer. Then:
 *
 *   start      detaches the container: its monitor leaves this process's session, control
 *              group and descriptors, and outlives it.
 *   shutdown   asks init to exit and waits params.timeout seconds (180); then fails, or
 *              stops the container if params.then is "stop".
 *   reboot     completes when a new init runs; fails if the container stops instead.
 *   delete     with params.all_disks, removes the container, its snapshots and its root
 *              file system. Otherwise only renames LXCPATH/NAME/config to
 *              config.deleted-DATE-TIME and leaves the root file system untouched;
 *              renaming it back restores the container with its snapshots. The result is
 *              {"kept": directory, "config": file}.
 *   rename     renames the directory, updates the paths to it in the configuration, and
 *              changes the host name if it was the old name, also in /etc/hostname and
 *              /etc/hosts. The result is {"native": the new identifier}.
 *   autostart  changes lxc.start.auto in the configuration and no other line.
 *
 * A program that starts or enters a container exposes its own /proc/self/exe: a script in the
 * container with that path as its interpreter can open the file, and the container's root may
 * overwrite it (CVE-2019-5736). With LXC_MEMFD_REXEC in the environment, liblxc re-executes the
 * program from a sealed copy in memory; without such a copy, start and exec are refused.
 *
 * lxc_recover_interrupted_action() completes a delete or rename whose task was killed, or rolls
 * it back if nothing irreversible had happened. The journals are {"act": "delete", "device",
 * "inode"} and
 * {"act": "rename", "name": NEW}. All other actions are a single liblxc step and need no
 * recovery. */
#pragma once

#include "backend/guest/disks.h"
#include "backend/guest/lxc/container.h"
#include "backend/storage/handle.h"

/* An action on one container, or the recovery of one. All members are borrowed. */
typedef struct {
    const GuestSettings *settings;
    const char *native; /* LXCPATH/NAME */
    GuestAction which;
    const json_t *params; /* NULL in a recovery */
    const Job *job;
    const char *name;      /* NAME */
    const json_t *journal; /* only in a recovery */
} LxcAction;

/* params may be NULL. So may result, except for a delete or rename. */
gboolean lxc_run_action(const GuestSettings *settings, const char *native, GuestAction which,
                        const json_t *params, const Job *job, json_t **result, GError **error);
gboolean lxc_recover_interrupted_action(const GuestSettings *settings, const char *native,
                                        GuestAction which, const json_t *note, const Job *job,
                                        char **outcome, GError **error);

/* snapshot/snapshot.c: GUEST_ACTION_SNAPSHOT, _ROLLBACK and _SNAPSHOT_DELETE. */
gboolean lxc_snapshot_run_action(const LxcAction *action, GError **error);
gboolean lxc_snapshot_recover_interrupted(const LxcAction *action, char **outcome,
                                          GError **error);
/* See GuestDisks. */
gboolean lxc_read_snapshot_disks(const GuestSettings *settings, const char *native,
                                 const char *snapshot, GuestOriginsRead read, gpointer user,
                                 GError **error);
json_t *lxc_plan_rollback(const GuestSettings *settings, const char *native,
                          const json_t *params, char **definition, GError **error);
/* snapshot/record.c. File name of an incomplete snapshot's configuration. */
#define LXC_SNAPSHOT_DRAFT "config.part"
/* Replaces the file atomically and durably. Does nothing if text is NULL. */
gboolean lxc_snapshot_write_file(const char *directory, const char *name, const char *text,
                                 GError **error);
/* Returns a new array of snapshot names, including leftovers of interrupted actions. */
GPtrArray *lxc_snapshot_names(const char *native, GError **error);
/* Returns the parent snapshot of the snapshot or container in this directory, or NULL. */
char *lxc_snapshot_parent(const char *directory);
/* Sets the parent; NULL or an invalid name means none. Ignores errors: it is informational. */
void lxc_snapshot_set_parent(const char *directory, const char *parent);
/* Reparents the snapshot's children to its own parent. */
void lxc_snapshot_reparent_children(const char *native, const char *snapshot);
/* Returns the paths of a snapshot's copies of the root file system and of each volume. The
 * caller frees them. */
GPtrArray *lxc_snapshot_list_volume_paths(const char *native, const char *snapshot);
/* Returns the path that a snapshot record lists for the snapshot of the volume at `path`; the
 * caller frees it. Fills in *volume, which the caller clears even on failure. */
char *lxc_snapshot_path_for_volume(const GuestSettings *settings, const char *path,
                                   const char *snapshot, VolumeHandle *volume, GError **error);
/* Requires the running container `name` to shut down, unless the volume has live snapshots. */
gboolean lxc_snapshot_check_live(const VolumeHandle *volume, const char *name, const Job *job,
                                 GError **error);
/* If the path `copy` is a storage-level snapshot (VOLUME@SNAPSHOT), returns VOLUME, whose
 * deletion also deletes it; NULL for an independent directory. The caller frees it. */
char *lxc_snapshot_origin_volume(const char *copy, const char *snapshot);
/* Returns what another node needs to use the snapshots, as a new object:
 * {"current": NAME, "snapshots": {NAME: {"parent": NAME, FILE: TEXT, ...}}}. Omits incomplete
 * snapshots, and those whose data is in the container's directory. */
json_t *lxc_snapshot_records_read(const char *native, GError **error);
/* Like lxc_snapshot_records_read(), as JSON text (g_free); NULL without an error if there are
 * no records. */
char *lxc_snapshot_records_read_as_text(const char *native, GError **error);
/* Replaces the container's snapshot records (NULL: none). Never removes a snapshot's data. */
gboolean lxc_snapshot_records_write(const char *native, const json_t *records, GError **error);
/* Permanently deletes all snapshots of the container. Idempotent. */
gboolean lxc_snapshots_remove(const GuestSettings *settings, const char *native, const Job *job,
                              GError **error);
/* create.c: see GuestDriver. */
gboolean lxc_create(const GuestSettings *settings, const char *native, GuestSpec *spec,
                    const Job *job, GError **error);

/* For a recovery: waits until a start or stop left by a killed task has finished. liblxc aborts
 * a start whose caller has died. */
void lxc_action_await_stable_state(const char *native);

/* Prefix of the config file's new name when a container is deleted but its files are kept. */
#define LXC_DELETED "config.deleted-"
/* create.c: renames the snapshot records and unused-volume list that a deleted container left
 * to NAME.deleted-TIME, so that the next container of that name does not read them. */
gboolean lxc_set_aside_stale_snapshot_records(const char *native, GError **error);
/* create.c: flushes the root file system, then creates the configuration file atomically, which
 * makes the container exist. */
gboolean lxc_config_create(const char *native, const char *text, GError **error);
/* Removes the temporary configuration file, and the container's directory if then empty. */
gboolean lxc_undo_partial_create(const GuestSettings *settings, const char *native,
                                 GError **error);
/* create.c, spec/configure.c: see GuestDriver. */
gboolean lxc_list_volumes(const GuestSettings *settings, const char *native,
                          GuestVolumeFound found, gpointer user, GError **error);
gboolean lxc_clone(const GuestSettings *settings, const char *source, const char *snapshot,
                   const char *native, GuestSpec *spec, const Job *job, GError **error);
GuestSpec *lxc_get_spec(const GuestSettings *settings, const char *native, gboolean saved,
                        GError **error);
char *lxc_definition_from_spec(const GuestSettings *settings, GuestSpec *spec, const Job *job,
                               GError **error);
gboolean lxc_change_definition(const GuestSettings *settings, const char *native,
                               const GuestSpec *old, GuestSpec *spec, const Job *job,
                               GError **error);
gboolean lxc_hotplug(const GuestSettings *settings, const char *native, const GuestSpec *old,
                     const GuestSpec *spec, const Job *job, GError **error);
/* Replaces the container's configuration with params.text, if liblxc can parse it. */
gboolean lxc_define(const LxcAction *action, GError **error);

/* Opens the container for an action; NULL with an error if its state forbids the action. */
LxcHandle *lxc_open_for_action(const char *native, GuestAction action, GError **error);

/* delete.c */
gboolean lxc_delete(const LxcAction *action, json_t **result, GError **error);
gboolean lxc_delete_finish_interrupted(const LxcAction *action, char **outcome, GError **error);
/* GuestDriver.preview_delete */
json_t *lxc_preview_delete(const GuestSettings *settings, const char *native,
                           const json_t *params, GError **error);
/* rename.c */
gboolean lxc_rename(const LxcAction *action, json_t **result, GError **error);
gboolean lxc_rename_recover(const LxcAction *action, char **outcome, GError **error);

/* Sets *error to "container NAME could not be WHAT: REASON", with the reason from this
 * process's liblxc log. Call right after the failure. */
void lxc_action_error_set(LxcHandle *handle, const char *what, GError **error);
/* Calls lxc_action_error_set() and evaluates to FALSE. */
#define lxc_action_fail(...) (lxc_action_error_set(__VA_ARGS__), FALSE)
/* Writes the differences between the specs to the configuration text and to the files in spec's
 * root file system. */
gboolean lxc_write_config_and_rootfs(GString *config, const GuestSpec *old,
                                     const GuestSpec *spec, const Job *job, GError **error);
