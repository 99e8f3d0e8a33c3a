/* change/system - runs the scripts of backend/updates/guest_system.h in a task's guest, and
 * judges its health. Blocks.
 *
 * No message has the guest's output, other than filtered names. An error quotes the last lines.
 * Messages call the guest "it". */
#pragma once

#include "agent/guest/disks/task_refs.h"
#include "agent/task/kind.h"
#include "backend/guest/driver.h"
#include "backend/updates/guest_system.h"

/* A service that is restarted so often during a trial keeps crashing. Once may be its routine.
 */
enum { GUEST_SYSTEM_CRASHES = 2 };

typedef struct {
    const TaskRequest *request;
    const Job *job;
    const GuestDriver *driver;
    GuestRefsResolver resolver;
    GuestSettings settings;
    gint64 timeout;                /* seconds, for a lock, a boot and the check */
    const PackageManager *manager; /* set by guest_system_identify() */
    json_t *facts;                 /* the last SystemFacts */
    json_t *survey;                /* the last SystemSurvey */
    json_t *changes;               /* for guest_updates_save(): all that has been learnt */
} GuestSystem;

/* The struct must not move afterwards. */
void guest_system_init(GuestSystem *system, const TaskRequest *request, const Job *job);
void guest_system_clear(GuestSystem *system);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(GuestSystem, guest_system_clear)

/* Reads the facts. Fails with WIRE_ERROR_UNAVAILABLE if it does not answer, and with another
 * code if it answers but has no known package manager. */
gboolean guest_system_identify(GuestSystem *system, GError **error);
/* Reads the facts as soon as it has booted, and no other program installs packages. old_boot:
 * the one that has to end, or NULL. */
gboolean guest_system_await_boot(GuestSystem *system, const char *old_boot, GError **error);

/* These need the manager. */
gboolean guest_system_refresh(GuestSystem *system, GError **error);
gboolean guest_system_survey(GuestSystem *system, GError **error);
gboolean guest_system_download(GuestSystem *system, GError **error);
/* Another call in the same task joins the first one's installation, which nothing interrupts.
 * Returns a new array of the configuration files that were kept. */
json_t *guest_system_install(GuestSystem *system, gboolean may_remove, GError **error);

/* Runs its check until that passes, or for that many seconds. Succeeds if it has none. */
gboolean guest_system_check(const GuestSystem *system, gint64 seconds, GError **error);
/* Returns the guest's row of guest.updates, as a new object. */
json_t *guest_system_read_known(const GuestSystem *system, GError **error);
/* Whether the failure in that row lasts. If not, `changes` end it. Needs the facts. */
gboolean guest_system_is_still_broken(GuestSystem *system, const json_t *known);
