/* backup/boot_test - restores a backup (a RestoreSource) into a scratch directory, boots the
 * copy, and waits for a guest agent reply or a login prompt.
 *
 * The copy's definition is built from an allowlist. It can write only to its own disks: it has
 * no network, host devices, host directories or hooks. It is not listed as a guest: a container
 * is outside the LXC paths, and a VM is a transient domain that the observer skips by name.
 *
 * Everything that a test creates can be found from its directory's path, which the caller
 * records in its journal first. Calls block. */
#pragma once

#include "backend/guest/backup/restore.h"

#define BOOT_TEST_PREFIX "gantry-test-" /* name prefix of a test guest */

typedef struct {
    gboolean passed;
    char *text;    /* "its agent answered after 12 s"; the caller frees it */
    json_t *quote; /* a failed copy's last output (wire/quote.h), or NULL; likewise */
} BootVerdict;

/* Copies a disk of source->spec into the directory, as a raw file or a file tree, and points
 * the disk at the copy. To skip the disk, clears disk->own instead. */
typedef gboolean (*BootTestCopy)(RestoreSource *source, GuestDiskSpec *disk,
                                 const char *directory, const Job *job, GError **error);

/* Returns a unique path (g_free) for a boot test, below the existing directory scratch. */
char *boot_test_generate_scratch_path(const char *scratch);
/* Runs a boot test. Returns TRUE if there is a verdict, pass or fail; FALSE if the node is at
 * fault, e.g. out of space or memory. Call boot_test_remove_guest() afterwards in both cases.
 * If `copy` is NULL, the disks are created by restoring the source. */
gboolean boot_test_run(const GuestSettings *settings, RestoreSource *source, BootTestCopy copy,
                       const char *path, guint seconds, const Job *job, BootVerdict *verdict,
                       GError **error);
/* Stops and deletes the temporary test guest. Idempotent, and safe at any stage. */
gboolean boot_test_remove_guest(const GuestSettings *settings, GuestKind kind, const char *path,
                                GError **error);

/* ---- for the drivers ---- */

typedef struct {
    const GuestSettings *settings;
    const char *path; /* the test's directory */
    char *name, *uuid;
    const Job *job;
    guint seconds;
    gint64 started; /* monotonic */
    GString *line;  /* the console's last line that is not empty */
    gboolean line_ended;
    BootVerdict verdict; /* verdict.text is NULL until the boot test has a result */
} BootTest;

typedef struct GuestBootTester {
    /* Starts the temporary test guest, and watches it until boot_test_should_continue() is
     * FALSE. In spec, the guest's own disks are the restored copies. */
    gboolean (*boot)(BootTest *test, const RestoreSource *source, const GuestSpec *spec,
                     GError **error);
    /* Stops the test guest, and removes its resources outside the test's directory. */
    gboolean (*stop)(const BootTest *test, GError **error);
} GuestBootTester;

extern const GuestBootTester guest_boot_tester_kvm, guest_boot_tester_lxc;

/* Records the verdict unless there already is one. Appends the elapsed time to `what`, e.g. "it
 * powered off". */
void boot_test_set_verdict(BootTest *test, gboolean passed, const char *what);
/* Reads pending output from the console descriptor (-1: none); passes the test at a login
 * prompt. */
void boot_test_read_console(BootTest *test, int console);
/* Sleeps briefly. Returns FALSE once there is a verdict or the job is cancelled. Sets the
 * verdict itself on timeout. */
gboolean boot_test_should_continue(BootTest *test);
