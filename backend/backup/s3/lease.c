/* Leases keep garbage collection apart from the tasks that use chunks, on any node of any
 * cluster.
 *
 * A task writes the empty object leases/PURPOSE.MACHINE.PID.RANDOM, and then lists the others.
 * S3 lists what it has acknowledged, so of two rivals at least one sees the other, and steps
 * back. A thread rewrites the object. Its holder acts only for VALID_SECONDS after sending a
 * renewal, by its monotonic clock; others ignore it after EXPIRY_SECONDS, by the server's. On
 * its own machine, the lease of a dead process is revoked within seconds.
 *
 * A lease that has once been missing is lost for good, since a rival may have run meanwhile.
 * Only versions that the server has listed are deleted by their ID: Garage has no versions, yet
 * names one for each upload, and deletes the current object whichever ID it is given. */
#include "backend/backup/s3/private.h"
#include "backend/base/proc.h"
#include "backend/base/text.h"
#include "backend/base/wait.h"

#include <errno.h>
#include <signal.h>
#include <string.h>
#include <unistd.h>

#define LEASES   "leases/"
#define READING  "read"
#define CLEANING "clean"

enum { RENEW_SECONDS = 60, RETRY_SECONDS = 5, VALID_SECONDS = 480, EXPIRY_SECONDS = 600 };
enum { RELEASE_SECONDS = 5, POLL_US = 2 * G_USEC_PER_SEC, SETTLE_US = 5 * G_USEC_PER_SEC };
enum { PURPOSE, MACHINE, PID, RANDOM, NAME_PARTS };

struct BucketLease {
    S3Client *client;
    char *key;
    GThread *renewer;
    GMutex mutex; /* protects the fields below */
    GCond ending;
    gboolean is_ending, is_lost;
    gint64 valid_until; /* monotonic; never moves again once it has passed */
};

typedef enum { RIVAL_NONE, RIVAL_USER, RIVAL_CLEANER } Rival;

static gint64 seconds_from_now(gint64 seconds)
{
    return g_get_monotonic_time() + seconds * G_USEC_PER_SEC;
}

static char *abbreviate(const char *text)
{
    g_autofree char *hash = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);
    return g_strndup(hash, 16);
}

/* Names the scope in which this process's ID is unique. */
static char *identify_machine(void)
{
    g_autofree char *boot = proc_boot_id();
    g_autofree char *space = g_file_read_link("/proc/self/ns/pid", NULL);
    g_autofree char *all = g_strjoin(" ", g_get_host_name(), boot, space, NULL);
    return abbreviate(all);
}

/* ---- holding ---- */

static gboolean is_held(const S3Object *object)
{
    const S3Version *current = s3_object_get_current(object);
    return current && current->size == 0 &&
           object->listed - current->modified <= EXPIRY_SECONDS;
}

/* Looks at the lease as a rival would, and records its loss. */
static S3Object *list_own_lease(BucketLease *lease, const S3Context *context, GError **error)
{
    S3Object *object = s3_list_key(context, lease->key, error);
    if (!object)
        return NULL;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&lease->mutex);
    lease->is_lost |= !is_held(object);
    return object;
}

static gboolean write_lease(BucketLease *lease, const S3Context *context, GError **error)
{
    const gint64 valid_until = seconds_from_now(VALID_SECONDS);
    g_autoptr(GBytes) empty = g_bytes_new(NULL, 0);
    const S3Request request = {.method = "PUT", .key = lease->key, .body = empty};
    if (!s3_send(context, &request, NULL, error))
        return FALSE;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&lease->mutex);
    if (!lease->valid_until || g_get_monotonic_time() < lease->valid_until)
        lease->valid_until = valid_until;
    return TRUE;
}

static gboolean renew_lease(BucketLease *lease, const S3Context *context)
{
    g_autoptr(S3Object) object = list_own_lease(lease, context, NULL);
    if (!object)
        return FALSE;
    if (!write_lease(lease, context, NULL))
        return FALSE;
    if (object->versions->len < 2)
        return TRUE;

    /* The server keeps versions, and each renewal adds one. */
    const S3Version *oldest = object->versions->pdata[0];
    if (!oldest->is_current)
        (void)s3_delete_version(context, lease->key, oldest->id, NULL);
    return TRUE;
}

static gboolean wait_for_renewal(BucketLease *lease, gint64 seconds)
{
    const gint64 due = seconds_from_now(seconds);
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&lease->mutex);
    while (!lease->is_ending)
        if (!g_cond_wait_until(&lease->ending, &lease->mutex, due))
            return TRUE;
    return FALSE;
}

static gpointer keep_renewing(gpointer data)
{
    BucketLease *lease = data;
    const S3Context context = {.client = lease->client};
    for (gint64 pause = RENEW_SECONDS; wait_for_renewal(lease, pause);)
        pause = renew_lease(lease, &context) ? RENEW_SECONDS : RETRY_SECONDS;
    return NULL;
}

static BucketLease *announce(const S3Context *context, const char *purpose, GError **error)
{
    g_autofree char *machine = identify_machine();
    g_autoptr(BucketLease) lease = g_new0(BucketLease, 1);
    lease->client = context->client;
    lease->key = g_strdup_printf(LEASES "%s.%s.%d.%08x", purpose, machine, (int)getpid(),
                                 g_random_int());
    g_mutex_init(&lease->mutex);
    g_cond_init(&lease->ending);
    if (!write_lease(lease, context, error))
        return NULL;

    lease->renewer = g_thread_new("lease", keep_renewing, lease);
    return g_steal_pointer(&lease);
}

static void withdraw(BucketLease *lease)
{
    g_mutex_lock(&lease->mutex);
    lease->is_ending = TRUE;
    g_cond_signal(&lease->ending);
    g_mutex_unlock(&lease->mutex);
    (void)g_thread_join(lease->renewer);

    /* A bucket's default retention locks leases too. If both fail, the lease expires. */
    const S3Context context = {.client = lease->client,
                               .deadline = seconds_from_now(RELEASE_SECONDS)};
    g_autoptr(S3Object) object = s3_list_key(&context, lease->key, NULL);
    if (!object || !s3_delete_object(&context, object, NULL))
        (void)s3_hide_key(&context, lease->key, NULL);
}

void bucket_lease_release(BucketLease *lease)
{
    if (!lease)
        return;

    if (lease->renewer)
        withdraw(lease);
    g_mutex_clear(&lease->mutex);
    g_cond_clear(&lease->ending);
    g_free(lease->key);
    g_free(lease);
}

gboolean bucket_lease_limit(BucketLease *lease, S3Context *context, GError **error)
{
    if (!job_may_continue(context->job, error))
        return FALSE;

    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&lease->mutex);
    if (g_get_monotonic_time() >= lease->valid_until)
        return wire_fail(
            error, WIRE_ERROR_UNAVAILABLE,
            "this task was out of touch with %s for %d minutes, so others may have "
            "changed the chunks there: run it again",
            s3_client_get_url(lease->client), VALID_SECONDS / 60);
    if (lease->is_lost)
        return wire_fail(
            error, WIRE_ERROR_UNAVAILABLE,
            "this task's lease has disappeared from %s, so others may have changed the chunks "
            "there: check that nothing else deletes objects in " LEASES ", and run it again",
            s3_client_get_url(lease->client));

    /* An abandoned request could take effect after the lease's release. */
    static const JobEvents no_events = {0};
    static const Job uncancellable = {.events = &no_events};
    context->job = &uncancellable;
    context->deadline = lease->valid_until;
    return TRUE;
}

gboolean bucket_lease_confirm(BucketLease *lease, S3Context *context, GError **error)
{
    g_autoptr(S3Object) object = list_own_lease(lease, context, error);
    if (!object)
        return FALSE;

    return bucket_lease_limit(lease, context, error);
}

/* ---- the others ---- */

/* Returns NULL if the object is no lease. */
static GStrv split_name(const S3Object *object)
{
    const char *name = object->key + strlen(LEASES);
    g_auto(GStrv) parts = g_strsplit(name, ".", NAME_PARTS + 1);
    if (strchr(name, '/') || g_strv_length(parts) != NAME_PARTS)
        return NULL;
    return g_steal_pointer(&parts);
}

static gboolean has_died_here(GStrv name)
{
    g_autofree char *machine = identify_machine();
    if (!g_str_equal(name[MACHINE], machine))
        return FALSE;

    guint64 pid;
    if (!g_ascii_string_to_unsigned(name[PID], 10, 1, G_MAXINT, &pid, NULL))
        return FALSE;
    return kill((pid_t)pid, 0) < 0 && errno == ESRCH;
}

/* A killed task's last deletion or manifest may still be on its way. */
static gboolean revoke_lease(const S3Context *context, const S3Object *object, GStrv name,
                             GError **error)
{
    const gboolean was_writing = !g_str_equal(name[PURPOSE], READING);
    if (was_writing && !wait_sleep_cancellable(context->job, SETTLE_US, error))
        return FALSE;

    return s3_hide_key(context, object->key, error);
}

static Rival classify_rival(const char *ours, const char *theirs)
{
    if (g_str_equal(theirs, CLEANING))
        return RIVAL_CLEANER;
    return text_is_any(ours, CLEANING, theirs) ? RIVAL_USER : RIVAL_NONE;
}

/* own: the key of the caller's lease, or NULL. */
static gboolean find_rival(const S3Context *context, const char *purpose, const char *own,
                           Rival *rival, GError **error)
{
    g_autoptr(GPtrArray) objects = s3_list(context, LEASES, error);
    if (!objects)
        return FALSE;

    Rival strongest = RIVAL_NONE;
    PTR_EACH (const S3Object, object, objects) {
        g_auto(GStrv) name = split_name(object);
        if (!name || g_strcmp0(object->key, own) == 0 || !is_held(object))
            continue;

        const Rival found = classify_rival(purpose, name[PURPOSE]);
        if (found == RIVAL_NONE)
            continue;

        if (!has_died_here(name))
            strongest = MAX(strongest, found);
        else if (!revoke_lease(context, object, name, error))
            return FALSE;
    }

    *rival = strongest;
    return TRUE;
}

static gboolean remove_if_dead(gpointer item, gpointer context, GError **error)
{
    g_auto(GStrv) name = split_name(item);
    if (name && !is_held(item))
        (void)s3_delete_object(context, item, NULL); /* it harms nobody */
    return TRUE;
}

/* ---- taking ---- */

BucketLease *bucket_lease_for_reading(const S3Context *context)
{
    const S3Context brief = {.client = context->client};
    return announce(&brief, READING, NULL);
}

BucketLease *bucket_lease_for_writing(const S3Context *context, const char *backup,
                                      GError **error)
{
    g_autofree char *hash = abbreviate(backup);
    g_autofree char *purpose = g_strconcat("write-", hash, NULL);
    g_autoptr(BucketLease) lease = announce(context, purpose, error);
    if (!lease)
        return NULL;

    for (Rival rival; find_rival(context, purpose, lease->key, &rival, error);) {
        if (rival == RIVAL_NONE)
            return g_steal_pointer(&lease);
        if (rival == RIVAL_USER)
            return wire_fail_null(error, WIRE_ERROR_BUSY, "another task is writing %s to %s",
                                  backup, s3_client_get_url(context->client));

        job_report_progress(context->job, -1, "waiting for the clean-up of the backup store");
        if (!wait_sleep_cancellable(context->job, POLL_US, error))
            return NULL;
    }
    return NULL;
}

static gboolean check_unused(const S3Context *context, const char *own, GError **error)
{
    Rival rival;
    if (!find_rival(context, CLEANING, own, &rival, error))
        return FALSE;
    if (rival != RIVAL_NONE)
        return wire_fail(error, WIRE_ERROR_BUSY, "other tasks are using %s",
                         s3_client_get_url(context->client));
    return TRUE;
}

/* Looks before it announces itself too, so that a waiting clean-up delays no backup. */
static BucketLease *try_cleaning(const S3Context *context, GError **error)
{
    if (!check_unused(context, NULL, error))
        return NULL;

    g_autoptr(BucketLease) lease = announce(context, CLEANING, error);
    if (!lease)
        return NULL;
    if (!check_unused(context, lease->key, error))
        return NULL;

    g_autoptr(GPtrArray) objects = s3_list(context, LEASES, error);
    if (!objects)
        return NULL;

    S3Context shared = *context;
    (void)bucket_for_each(objects, BUCKET_REQUESTS, remove_if_dead, &shared, NULL);
    return g_steal_pointer(&lease);
}

BucketLease *bucket_lease_for_cleaning(const S3Context *context, gboolean wait, GError **error)
{
    for (;;) {
        g_autoptr(GError) failure = NULL;
        BucketLease *lease = try_cleaning(context, &failure);
        if (lease)
            return lease;
        if (!wait || wire_error_code(failure) != WIRE_ERROR_BUSY)
            return wire_pass_null(error, &failure);

        job_report_progress(context->job, -1,
                            "waiting for the tasks that use the backup store");
        if (!wait_sleep_cancellable(context->job, g_random_int_range(POLL_US, 2 * POLL_US),
                                    error))
            return NULL;
    }
}
