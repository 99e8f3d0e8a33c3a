/* backup/boot_test - restores a source into a scratch directory, boots that copy, and waits for
 * a sign of life: an answer of its agent, or a login prompt.
 *
 * The copy's definition is made from an allowlist. It has its own disks and nothing else of the
 * node that it could write to: no network, no devices, no directories, no hooks. It is not a
 * guest: a container lies outside of the LXC paths, and a VM is a transient domain that the
 * observer passes over by its name.
 *
 * All that a test leaves is found from its directory's path, which the caller puts into its
 * journal first. Calls block.
 */
#pragma once

#include "backend/guest/backup/restore.h"

#define BOOT_TEST_PREFIX "gantry-test-" /* of a copy's name */

typedef struct {
    gboolean passed;
    char *text; /* "its agent answered after 12 s"; the caller frees it */
} BootVerdict;

/* A new path for a test, below a directory that exists. The caller frees it. */
char *boot_test_path(const char *scratch);
/* TRUE when there is a verdict, good or bad. FALSE when the fault is the node's, as for a lack
 * of space or memory. boot_test_remove() must follow in both cases. */
gboolean boot_test_run(const GuestSettings *settings, GuestSource *source, const char *path,
                       guint seconds, const Job *job, BootVerdict *verdict, GError **error);
/* Stops the copy and deletes it. Can be done at any point, and again. */
gboolean boot_test_remove(const GuestSettings *settings, GuestKind kind, const char *path,
                          GError **error);

/* ---- for the drivers ---- */

typedef struct {
    const GuestSettings *settings;
    const char *path; /* of its directory */
    char *name, *uuid;
    const Job *job;
    guint seconds;
    gint64 started; /* monotonic */
    GString *line;  /* the console's last line that is not empty */
    gboolean line_ended;
    BootVerdict verdict; /* without a text until it is known */
} BootTest;

typedef struct GuestBootTester {
    /* Starts the copy, whose own disks in spec are the restored ones, and watches it until
     * boot_test_goes_on() is FALSE. */
    gboolean (*boot)(BootTest *test, const GuestSource *source, const GuestSpec *spec,
                     GError **error);
    /* Ends it, and removes what it has outside of its directory. */
    gboolean (*stop)(const BootTest *test, GError **error);
} GuestBootTester;

extern const GuestBootTester guest_boot_tester_kvm, guest_boot_tester_lxc;

/* The first verdict counts. The time since the start is added to what: "it powered off". */
void boot_test_decide(BootTest *test, gboolean passed, const char *what);
/* Reads what a console's descriptor (-1: none) has now, and decides at a login prompt. */
void boot_test_read(BootTest *test, int console);
/* Waits a moment. FALSE once there is a verdict, which it gives itself when the time is over,
 * or when the job is cancelled. */
gboolean boot_test_goes_on(BootTest *test);
