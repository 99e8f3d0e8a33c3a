/* guest/lxc/act - acts on a container.
 *
 * Each looks at the state first and is refused with WIRE_ERROR_STATE where
 * guest_act_refusal() says so, WIRE_ERROR_NOT_FOUND when the container vanished,
 * WIRE_ERROR_UNAVAILABLE when its monitor does not answer. Then:
 *
 *   start      the container belongs to nobody: its monitor leaves this process's
 *              session, control group and descriptors, and survives it.
 *   shutdown   asks init to end and waits params.timeout seconds (180); then fails,
 *              or stops it with params.then "stop".
 *   reboot     is done when another init runs; a container that stops instead is
 *              a failure.
 *   delete     with params.all_disks: the container, its snapshots and its root file
 *              system. Without:
 *              only the definition goes, LXCPATH/NAME/config becomes
 *              config.deleted-DATE-TIME beside the untouched root file system, and
 *              naming it config again brings the container back, with its snapshots. The
 *              result says {"kept": directory, "config": file}.
 *   rename     the directory, the paths to it in the configuration and the host name
 *              where it was the old name, also in /etc/hostname and /etc/hosts. The result says
 * {"native": the new one}. autostart  changes lxc.start.auto in the configuration and no other
 * line.
 *
 * A program that starts or enters a container lends it its own /proc/self/exe: a script in
 * the container whose interpreter is that path gets hold of the file, and root in there may
 * overwrite it (CVE-2019-5736). With LXC_MEMFD_REXEC in the environment liblxc runs the program
 * again from a sealed copy in memory; without such a copy start and exec are refused.
 *
 * A task that is killed in delete or rename is finished, or undone where nothing
 * irreversible had happened, by lxc_recover(); the notes are
 * {"act": "delete", "device", "inode"} and {"act": "rename", "name": NEW}. All other acts are
 * one step of liblxc's and leave nothing to recover.
 */
#pragma once

#include "backend/guest/disks.h"
#include "backend/guest/lxc/container.h"

gboolean lxc_act(const GuestSettings *settings, const char *native, GuestAct act,
                 const json_t *params, const Job *job, json_t **result, GError **error);
gboolean lxc_recover(const GuestSettings *settings, const char *native, GuestAct act,
                     const json_t *note, const Job *job, char **outcome, GError **error);

/* snapshot/snapshot.c: GUEST_ACT_SNAPSHOT, _ROLLBACK and _SNAPSHOT_DELETE. */
gboolean lxc_snapshot_act(const GuestSettings *settings, const char *native, GuestAct which,
                          const json_t *params, const Job *job, GError **error);
gboolean lxc_snapshot_recover(const GuestSettings *settings, const char *native, GuestAct which,
                              const json_t *note, const Job *job, char **outcome,
                              GError **error);
/* As GuestDisks has them. */
gboolean lxc_read_snapshot(const GuestSettings *settings, const char *native,
                           const char *snapshot, GuestOriginsRead read, gpointer user,
                           GError **error);
json_t *lxc_rollback_plan(const GuestSettings *settings, const char *native,
                          const char *snapshot, GError **error);
/* snapshot/record.c. A snapshot's configuration has this name while it is not whole. */
#define LXC_SNAPSHOT_DRAFT "config.part"
/* The content of a file of a snapshot or a container; or NULL. The caller frees it. */
char *lxc_snapshot_text(const char *directory, const char *name);
/* The names of those that there are, and of what an interrupted act left: a new array. */
GPtrArray *lxc_snapshot_names(const char *native);
/* The snapshot that a snapshot or a container came after, by its directory; or NULL. */
char *lxc_snapshot_parent(const char *directory);
/* It only tells people, and no files depend on it: no act fails for it. parent may be NULL. */
void lxc_snapshot_set_parent(const char *directory, const char *parent);
/* What came after that snapshot comes after its parent from now on. */
void lxc_snapshot_hand_down(const char *native, const char *snapshot);
/* The paths of one's copies, of the root file system and of each volume. The caller frees them.
 */
GPtrArray *lxc_snapshot_files(const char *native, const char *snapshot);
/* The volume that a copy is a storage's own snapshot of, and goes with; NULL: it is a tree of
 * its own. The caller frees it. */
char *lxc_snapshot_origin(const char *copy, const char *snapshot);
/* All of them go, for good. Can be done again. */
gboolean lxc_snapshots_remove(const GuestSettings *settings, const char *native, const Job *job,
                              GError **error);
/* create.c: see GuestDriver. */
gboolean lxc_create(const GuestSettings *settings, const char *native, GuestSpec *spec,
                    const Job *job, GError **error);

/* For a recovery: waits for the end of a start or a stop that a killed task has left under way.
 * liblxc gives up a start whose caller has died. */
void lxc_act_settle(const char *path, const char *name);

/* create.c: with this file, whole when it gets its name, there is a container. */
gboolean lxc_config_create(const char *native, const char *text, GError **error);
/* Removes that file's draft, and the container's directory if it is empty then. */
gboolean lxc_create_tidy(const GuestSettings *settings, const char *native, GError **error);
/* clone.c, spec/configure.c: see GuestDriver. */
gboolean lxc_volumes(const GuestSettings *settings, const char *native, GuestVolumeFound found,
                     gpointer user, GError **error);
gboolean lxc_clone(const GuestSettings *settings, const char *source, const char *snapshot,
                   const char *native, GuestSpec *spec, const Job *job, GError **error);
GuestSpec *lxc_spec(const GuestSettings *settings, const char *native, gboolean saved,
                    GError **error);
char *lxc_spec_definition(const GuestSettings *settings, GuestSpec *spec, const Job *job,
                          GError **error);
gboolean lxc_change(const GuestSettings *settings, const char *native, const GuestSpec *old,
                    GuestSpec *spec, const Job *job, GError **error);
gboolean lxc_hotplug(const GuestSettings *settings, const char *native, const GuestSpec *old,
                     const GuestSpec *spec, const Job *job, GError **error);
/* Puts params.text in the place of its configuration, if liblxc can read it. */
gboolean lxc_define(const char *path, const char *name, const json_t *params, const Job *job,
                    GError **error);

/* The container opened for an act that makes sense in its state now, or NULL with
 * the refusal. */
LxcHandle *lxc_act_open(const char *path, const char *name, GuestAct act, GError **error);

/* delete.c */
gboolean lxc_delete(const GuestSettings *settings, const char *native, const json_t *params,
                    const Job *job, json_t **result, GError **error);
gboolean lxc_delete_recover(const GuestSettings *settings, const char *native,
                            const json_t *note, const Job *job, char **outcome, GError **error);
/* GuestDriver.removal */
json_t *lxc_removal(const GuestSettings *settings, const char *native, const json_t *params,
                    GError **error);
/* Removes PATH/NAME with all in it, following no links and leaving no file system. That
 * it is not there is no error. */
gboolean lxc_tree_remove(const char *path, const char *name, GError **error);
/* rename.c */
gboolean lxc_rename(const char *path, const char *name, const json_t *params, const Job *job,
                    json_t **result, GError **error);
gboolean lxc_rename_recover(const char *path, const char *name, const json_t *note,
                            const Job *job, char **outcome, GError **error);

/* Lets a frozen container go on, also when a kill has cut its freezing off. */
gboolean lxc_act_thaw(LxcHandle *handle);

/* Why liblxc failed, from its log of this process: to be called right after. Adds
 * to *error "container NAME could not be WHAT: REASON". */
void lxc_act_fail(LxcHandle *handle, const char *what, GError **error);
/* Writes what differs into the text of a configuration, and into the files of spec's root. */
gboolean lxc_write_system(GString *config, const GuestSpec *old, const GuestSpec *spec,
                          const Job *job, GError **error);
