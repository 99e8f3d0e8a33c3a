#include "agent/replication/lock.h"

#include "backend/base/error.h"
#include "backend/guest/migration/replicated.h"

#include <fcntl.h>
#include <signal.h>

/* Uses POSIX record locks because children do not inherit them: a container would hold an
 * inherited lock forever. */
enum { GUEST_BYTE, WORK_BYTE };
enum { LOOK_US = 10000, KILL_MS = 3000, HANGS_MS = 20000 };

/* Returns the lock file's descriptor, or -1. Each file is opened only once, since closing it
 * would drop its locks. */
static int open_lock_file_once(int number)
{
    static GHashTable *files;
    gpointer known;
    if (!files)
        files = g_hash_table_new(NULL, NULL);
    if (g_hash_table_lookup_extended(files, GINT_TO_POINTER(number), NULL, &known))
        return GPOINTER_TO_INT(known);

    g_autofree char *path = replica_state_file_path(REPLICA_RUN, number, "lock");
    (void)g_mkdir_with_parents(REPLICA_RUN, 0700);
    int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (file >= 0)
        g_hash_table_insert(files, GINT_TO_POINTER(number), GINT_TO_POINTER(file));
    return file;
}

static struct flock one_byte_lock_range(short type, off_t byte)
{
    return (struct flock){.l_type = type, .l_whence = SEEK_SET, .l_start = byte, .l_len = 1};
}

/* Takes the guest's replication lock, terminating a replication process that still holds it
 * after `timeout` ms. Returns FALSE immediately if tasks hold it. */
static gboolean acquire_lock_or_kill_holder(int file, short type, guint timeout)
{
    gint64 began = g_get_monotonic_time();
    for (;; g_usleep(LOOK_US)) {
        struct flock lock = one_byte_lock_range(type, GUEST_BYTE);
        gint64 waited = (g_get_monotonic_time() - began) / 1000;
        if (fcntl(file, F_SETLK, &lock) == 0)
            return TRUE;

        if (fcntl(file, F_GETLK, &lock) < 0 || lock.l_type == F_RDLCK ||
            waited > timeout + HANGS_MS)
            return FALSE;
        if (lock.l_type == F_WRLCK && lock.l_pid > 0 && waited >= timeout)
            (void)kill(lock.l_pid, waited < timeout + KILL_MS ? SIGTERM : SIGKILL);
    }
}

gboolean replica_lock_for_replication_run(int number, gboolean preempt, GError **error)
{
    int file = open_lock_file_once(number);
    struct flock lock = one_byte_lock_range(F_WRLCK, GUEST_BYTE);
    if (file < 0)
        return wire_fail_errno(error, WIRE_ERROR_STORAGE, "cannot create a lock in %s",
                               REPLICA_RUN);

    gboolean locked;
    if (preempt)
        locked = acquire_lock_or_kill_holder(file, F_WRLCK, 0);
    else
        locked = fcntl(file, F_SETLK, &lock) == 0;
    if (!locked)
        return wire_fail(error, WIRE_ERROR_BUSY,
                         "the guest is busy with a task or another replication run");
    return TRUE;
}

/* Succeeds if the lock file cannot be created: no replication run can start then either. */
gboolean replica_lock_for_task(int number, guint timeout, const Job *job, GError **error)
{
    int file = open_lock_file_once(number);
    struct flock lock = one_byte_lock_range(F_RDLCK, GUEST_BYTE);
    if (file < 0 || fcntl(file, F_SETLK, &lock) == 0)
        return TRUE;
    job_report_progress(job, -1, "waiting for its replication");
    return acquire_lock_or_kill_holder(file, F_RDLCK, timeout) ||
           wire_fail(error, WIRE_ERROR_BUSY,
                     "a replication run of the guest hangs and cannot be stopped: check "
                     "whether its storage responds");
}

gboolean replica_take_or_release_send_lock(int number, gboolean acquire)
{
    struct flock lock = one_byte_lock_range(acquire ? F_WRLCK : F_UNLCK, WORK_BYTE);
    return fcntl(open_lock_file_once(number), F_SETLK, &lock) == 0;
}
