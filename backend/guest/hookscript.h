/* guest/hookscript - a per-guest script that root runs when the guest starts and stops.
 *
 * The script is a snippet and receives the guest's number and the phase, as in Proxmox VE:
 *
 *   pre-start    a failure aborts the start
 *   post-start
 *   pre-stop     before a stop or shutdown requested through Gantry
 *   post-stop    after any stop, and after a start that failed after pre-start
 *
 * The task that starts or stops the guest runs it, so no libvirt or LXC lock is held and it may
 * call qm and pct. A start creates a marker file in /run, meaning that post-stop is pending.
 * The process that locks the marker runs post-stop and removes it: the task that stops the
 * guest, or else a process spawned by the libvirt or LXC hook, or else the next start.
 *
 * Only a file that only root can have written is run. An upload is never executable. All
 * functions block. */
#pragma once

#include "backend/guest/driver.h"

/* This directory exists only on a node that has run a hookscript: see conf/before-start. */
#define GUEST_HOOKSCRIPT_MARKS   "/run/gantry-hookscripts"
#define GUEST_HOOKSCRIPT_SECONDS 300

typedef struct {
    const GuestDriver *driver;
    const GuestSettings *settings;
    const char *native;
    int number;
} GuestHookTarget;

/* Calls GuestDriver.run_action and runs the hookscript phases of that action. */
gboolean guest_run_action_with_hookscript(const GuestHookTarget *guest, GuestAction action,
                                          const json_t *params, const Job *job, json_t **result,
                                          GError **error);
/* Returns the maximum time by which the hookscript can delay a start: a pending post-stop plus
 * two phases. Returns 0 if there is no hookscript or definition is NULL. */
int guest_hookscript_max_start_delay(const GuestDriver *driver, const char *definition);
/* For an incoming live migration: called before the VM's QEMU starts here, and once it runs. */
gboolean guest_hookscript_pre_start(const GuestHookTarget *guest, const char *definition,
                                    const Job *job, GError **error);
void guest_hookscript_post_start(const GuestHookTarget *guest, const Job *job);
/* Records that the guest's hookscript has changed (NULL: removed). If the guest is running, the
 * new script is the one called when it stops. */
void guest_hookscript_record_change(const GuestHookTarget *guest, const char *volume,
                                    const Job *job);

/* Resolves STORAGE:snippets/FILE to a path, which the caller frees. Returns NULL, with the
 * error field "hookscript", if the file would not be run. */
char *guest_hookscript_find(const json_t *catalog, const char *volume, GError **error);
/* Runs one phase. The output goes to the job's log and, on failure, its tail into the error.
 * The script's background processes are left running, except on WIRE_ERROR_TIMEOUT. */
gboolean guest_hookscript_run(const char *path, int number, const char *phase, guint seconds,
                              const Job *job, GError **error);

/* Whether pre-start has run for the guest, and post-stop not yet. */
gboolean guest_hookscript_needs_post_stop(const char *native);
/* For the hook that runs when a guest stops: returns at once and runs post-stop in a detached
 * process, which logs to syslog. The caller must be single-threaded. */
void guest_hookscript_spawn_post_stop(GuestKind kind, const char *native);
