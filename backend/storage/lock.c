#include "backend/storage/lock.h"

#include "backend/base/error.h"
#include "backend/base/lock.h"
#include "backend/base/wait.h"
#include "backend/wire/message.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define DIRECTORY "/run/gantry-locks"

enum { WAIT_SECONDS = 2 * STORAGE_LOCK_EXPIRY, PAUSE_MS = 100, PAUSE_MAX_MS = 1000 };
enum { RENEW_SECONDS = STORAGE_LOCK_SECONDS / 3 };

struct StorageLock {
    char *name, *token;
    int file;
    gint64 end; /* lease expiry, monotonic time; 0: no cluster lease */
};

static StorageLockCall call_agent;

void storage_lock_set_rpc_function(StorageLockCall call)
{
    call_agent = call;
}

static gboolean send_storage_lock_request(const StorageLock *lock, const char *method,
                                          GError **error)
{
    if (!call_agent)
        return wire_fail(error, WIRE_ERROR_INTERNAL,
                         "this process has no connection to gantryd");
    g_autoptr(json_t) answer = call_agent(
        method, json_pack("{s:s,s:s}", "name", lock->name, "token", lock->token), error);
    return answer != NULL;
}

static gboolean try_acquire_storage_lock(StorageLock *lock, gboolean cluster, GError **error)
{
    gint64 asked = g_get_monotonic_time();
    if (!lock_flock_retry_eintr(lock->file, LOCK_EX | LOCK_NB))
        return wire_fail(error, WIRE_ERROR_BUSY, "another task of this node holds the lock");
    if (!cluster)
        return TRUE;

    if (!send_storage_lock_request(lock, "storage.lock", error))
        return FALSE;
    lock->end = asked + (gint64)STORAGE_LOCK_SECONDS * G_USEC_PER_SEC;
    return TRUE;
}

StorageLock *storage_lock_acquire(const char *name, gboolean cluster, GError **error)
{
    g_autofree char *path = g_build_filename(DIRECTORY, name, NULL);
    Waiter waiter = waiter_with_retry_timeout(NULL, WAIT_SECONDS, 0);

    (void)mkdir(DIRECTORY, 0700);
    int file = open(path, O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
    if (file < 0)
        return wire_fail_errno_null(error, WIRE_ERROR_FAILED, "%s can't be opened", path);

    g_autoptr(StorageLock) lock = g_new(StorageLock, 1);
    *lock = (StorageLock){g_strdup(name), g_uuid_string_random(), file, 0};
    for (int pause = PAUSE_MS;; pause = MIN(pause + PAUSE_MS, PAUSE_MAX_MS)) {
        g_autoptr(GError) failure = NULL;
        if (try_acquire_storage_lock(lock, cluster, &failure))
            return g_steal_pointer(&lock);

        /* Random jitter, so that no node always retries just after another. */
        waiter.interval = g_random_int_range(pause, 2 * pause) * G_TIME_SPAN_MILLISECOND;
        if (wire_error_code(failure) != WIRE_ERROR_BUSY || !wait_before_retry(&waiter))
            return wire_fail_null(error, wire_error_code(failure),
                                  "the lock %s can't be taken: %s", name, failure->message);
    }
}

guint storage_lock_seconds_left(const StorageLock *lock)
{
    return (guint)MAX((lock->end - g_get_monotonic_time()) / G_USEC_PER_SEC, 0);
}

/* Errors are ignored: a cluster lock that cannot be released expires. */
void storage_lock_release(StorageLock *lock)
{
    if (!lock)
        return;
    if (lock->end)
        (void)send_storage_lock_request(lock, "storage.unlock", NULL);

    (void)close(lock->file);
    g_free(lock->name);
    g_free(lock->token);
    g_free(lock);
}

G_LOCK_DEFINE_STATIC(held_locks);
static GSList *held_locks; /* of StorageLock */

static void release_held_locks(void)
{
    G_LOCK(held_locks);
    g_slist_free_full(g_steal_pointer(&held_locks), (GDestroyNotify)storage_lock_release);
    G_UNLOCK(held_locks);
}

/* Renews the held locks: the agents treat a rewritten lock as new. The interval tolerates two
 * failed renewals. */
static gpointer renew_held_locks(gpointer user)
{
    for (gboolean more = TRUE; more;) {
        g_usleep((gulong)RENEW_SECONDS * G_USEC_PER_SEC);

        G_LOCK(held_locks);
        for (const GSList *one = held_locks; one; one = one->next)
            (void)send_storage_lock_request(one->data, "storage.lock", NULL);
        more = held_locks != NULL;
        G_UNLOCK(held_locks);
    }
    return NULL;
}

static gboolean acquire_lock_until_process_exit(const char *name, GError **error)
{
    for (const GSList *one = held_locks; one; one = one->next)
        if (g_str_equal(((const StorageLock *)one->data)->name, name))
            return TRUE;

    G_UNLOCK(held_locks); /* let the held storage locks be renewed during the wait */
    StorageLock *lock = storage_lock_acquire(name, TRUE, error);
    G_LOCK(held_locks);

    if (lock && !held_locks) {
        (void)atexit(release_held_locks);
        g_thread_unref(g_thread_new("renew", renew_held_locks, NULL));
    }
    if (lock)
        held_locks = g_slist_prepend(held_locks, lock);
    return lock != NULL;
}

gboolean storage_lock_hold_until_exit(const char *name, GError **error)
{
    G_LOCK(held_locks);
    gboolean ok = acquire_lock_until_process_exit(name, error);
    G_UNLOCK(held_locks);
    return ok;
}
