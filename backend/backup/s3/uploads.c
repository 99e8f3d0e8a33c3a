/* Many uploads are in flight at once, so that a distant server is as fast as a near one. */
#include "backend/backup/s3/private.h"

#include <malloc.h>

enum { BYTES_MAX = 48 << 20, CONNECTIONS = 24, QUEUED_MAX = 2 * CONNECTIONS };

struct BucketUploads {
    S3Context context; /* with `job` */
    Job job;           /* cancelled with its parent, or when the uploads are abandoned */
    gint is_abandoned; /* atomic */
    GThreadPool *pool;
    GMutex mutex; /* protects the fields below */
    GCond changed;
    size_t bytes;
    guint count;
    GError *failure;
};

typedef struct {
    ChunkDigest digest;
    GBytes *blob;
    size_t reserved;
    gint64 lock_until;
} Upload;

static gboolean is_cancelled(gpointer user)
{
    BucketUploads *uploads = user;
    return g_atomic_int_get(&uploads->is_abandoned) ||
           !job_may_continue(uploads->job.parent, NULL);
}

/* The caller holds the mutex. */
static gboolean check_no_failure(const BucketUploads *uploads, GError **error)
{
    if (!uploads->failure)
        return TRUE;

    g_propagate_error(error, g_error_copy(uploads->failure));
    return FALSE;
}

static gboolean reserve(BucketUploads *uploads, size_t bytes, GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&uploads->mutex);
    while (uploads->count >= QUEUED_MAX || uploads->bytes + bytes > BYTES_MAX)
        g_cond_wait(&uploads->changed, &uploads->mutex);
    if (!check_no_failure(uploads, error))
        return FALSE;

    uploads->bytes += bytes;
    uploads->count++;
    return TRUE;
}

/* failure may be NULL. */
static void release(BucketUploads *uploads, size_t bytes, const GError *failure)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&uploads->mutex);
    if (failure && !uploads->failure) {
        uploads->failure = g_error_copy(failure);
        g_atomic_int_set(&uploads->is_abandoned, TRUE);
    }

    uploads->bytes -= bytes;
    uploads->count--;
    g_cond_broadcast(&uploads->changed);
}

static void run_upload(gpointer data, gpointer user)
{
    g_autofree Upload *upload = data;
    BucketUploads *uploads = user;
    g_autofree char *key = bucket_chunk_key(&upload->digest);
    const S3Request request = {
        .method = "PUT", .key = key, .body = upload->blob, .lock_until = upload->lock_until};

    g_autoptr(GError) failure = NULL;
    if (job_may_continue(&uploads->job, &failure))
        (void)s3_send(&uploads->context, &request, NULL, &failure);

    /* Or the heap of each thread that makes blobs would stay at its own peak. */
    g_bytes_unref(upload->blob);
    (void)malloc_trim(0);

    release(uploads, upload->reserved, failure);
}

BucketUploads *bucket_uploads_new(const S3Context *context)
{
    static const JobEvents events = {.cancelled = is_cancelled};
    BucketUploads *uploads = g_new(BucketUploads, 1);
    *uploads = (BucketUploads){
        .context = {.client = context->client, .job = &uploads->job},
        .job = {.events = &events, .user = uploads, .parent = context->job},
        .pool = g_thread_pool_new(run_upload, uploads, CONNECTIONS, FALSE, NULL),
    };
    g_mutex_init(&uploads->mutex);
    g_cond_init(&uploads->changed);
    return uploads;
}

void bucket_uploads_free(BucketUploads *uploads)
{
    if (!uploads)
        return;

    g_atomic_int_set(&uploads->is_abandoned, TRUE);
    g_thread_pool_free(uploads->pool, FALSE, TRUE);
    g_clear_error(&uploads->failure);
    g_mutex_clear(&uploads->mutex);
    g_cond_clear(&uploads->changed);
    g_free(uploads);
}

gboolean bucket_uploads_add(BucketUploads *uploads, const BackupSession *session,
                            const BackupChunk *chunk, gint64 lock_until, guint64 *size,
                            GError **error)
{
    if (!reserve(uploads, chunk->length, error))
        return FALSE;

    g_autoptr(GError) failure = NULL;
    GBytes *blob = backup_chunk_to_blob(session, chunk, &failure);
    if (!blob) {
        release(uploads, chunk->length, failure);
        return wire_pass(error, &failure);
    }

    *size = g_bytes_get_size(blob);
    const Upload upload = {.digest = chunk->digest,
                           .blob = blob,
                           .reserved = chunk->length,
                           .lock_until = lock_until};
    g_thread_pool_push(uploads->pool, g_memdup2(&upload, sizeof upload), NULL);
    return TRUE;
}

gboolean bucket_uploads_flush(BucketUploads *uploads, GError **error)
{
    g_autoptr(GMutexLocker) locker = g_mutex_locker_new(&uploads->mutex);
    while (uploads->count > 0)
        g_cond_wait(&uploads->changed, &uploads->mutex);
    return check_no_failure(uploads, error);
}
