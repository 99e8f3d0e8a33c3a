/* Finding chunks in the bucket, and telling their good versions from bad ones. */
#include "backend/backup/s3/private.h"
#include "backend/base/parallel.h"

#include <string.h>

/* Listing this many keys in a row takes about as long as looking up one. */
enum { KEYS_PER_LOOKUP = 50 };

char *bucket_chunk_key(const ChunkDigest *digest)
{
    char text[CHUNK_DIGEST_TEXT];
    chunk_digest_to_hex(digest, text);
    return g_strdup_printf(BUCKET_CHUNKS "%.4s/%s", text, text);
}

static gboolean parse_chunk_key(const char *key, ChunkDigest *digest)
{
    if (!chunk_digest_from_hex(strrchr(key, '/') + 1, digest))
        return FALSE;

    g_autofree char *expected = bucket_chunk_key(digest);
    return g_str_equal(key, expected);
}

/* ---- checking ---- */

void chunk_copy_clear(ChunkCopy *copy)
{
    s3_reply_clear(&copy->reply);
}

static gboolean has_digest(const BackupKey *key, GBytes *blob, const ChunkDigest *digest)
{
    size_t length;
    g_autofree guint8 *data = g_malloc(CHUNK_MAX);
    if (!blob_decode(key, g_bytes_get_data(blob, NULL), g_bytes_get_size(blob), data, CHUNK_MAX,
                     &length, NULL))
        return FALSE;

    ChunkDigest found;
    backup_key_hash_chunk(key, data, length, &found);
    return chunk_digest_equal(&found, digest);
}

static ChunkState judge_blob(const BackupStore *store, GBytes *blob, const ChunkDigest *digest)
{
    gsize size;
    const void *data = g_bytes_get_data(blob, &size);
    if (!blob_is_encrypted(data, size))
        return has_digest(NULL, blob, digest) ? CHUNK_INTACT : CHUNK_DAMAGED;

    PTR_EACH (const BackupKey, key, store->keys)
        if (has_digest(key, blob, digest))
            return CHUNK_INTACT;
    return blob_is_intact(data, size) ? CHUNK_SEALED : CHUNK_DAMAGED;
}

/* Checks copy->version instead, if that is set. */
gboolean bucket_check_chunk(const BackupStore *store, const Job *job, const ChunkDigest *digest,
                            ChunkCopy *copy, GError **error)
{
    const S3Context context = bucket_context(store, job);
    g_autofree char *key = bucket_chunk_key(digest);
    const S3Request request = {.method = "GET",
                               .key = key,
                               .version = copy->version ? copy->version->id : NULL,
                               .max = blob_max_size(CHUNK_MAX)};

    g_autoptr(GError) failure = NULL;
    if (s3_send(&context, &request, &copy->reply, &failure))
        copy->state = judge_blob(store, copy->reply.body, digest);
    else if (wire_error_code(failure) == WIRE_ERROR_NOT_FOUND)
        copy->state = CHUNK_MISSING;
    else if (wire_error_code(failure) == WIRE_ERROR_PARSE)
        copy->state = CHUNK_DAMAGED;
    else if (!copy->version && s3_error_is_unreadable(failure))
        copy->state = CHUNK_REFUSED;
    else
        return wire_pass(error, &failure);
    return TRUE;
}

gboolean bucket_search_chunk(const BackupStore *store, const Job *job,
                             const ChunkDigest *digest, const S3Object *object, ChunkCopy *copy,
                             GError **error)
{
    g_autoptr(GError) unreadable = NULL;
    PTR_EACH (const S3Version, version, object->versions) {
        g_auto(ChunkCopy) candidate = {.version = version};
        g_autoptr(GError) failure = NULL;
        if (!bucket_check_chunk(store, job, digest, &candidate, &failure)) {
            if (!s3_error_is_unreadable(failure))
                return wire_pass(error, &failure);
            if (!unreadable)
                unreadable = g_steal_pointer(&failure);
            continue;
        }

        if (candidate.state > copy->state) {
            chunk_copy_clear(copy);
            *copy = candidate;
            candidate = (ChunkCopy){0};
        }
        if (copy->state == CHUNK_INTACT)
            break;
    }

    if (unreadable && copy->state < CHUNK_SEALED)
        return wire_pass(error, &unreadable);
    return TRUE;
}

/* ---- visiting ----
 *
 * Whether a listing or one look-up for each wanted chunk is quicker depends on the size of the
 * store, which is unknown. So the listing runs for as long as the look-ups would, and only the
 * rest is looked up. */

typedef struct {
    const S3Context *context;
    S3Listing *listing;
    guint64 keys_left; /* before the listing is given up */
    GHashTable *wanted;
    gboolean is_looking_up;
    GHashTableIter rest; /* over wanted, once is_looking_up is set */
    ChunkVisitor visit;
    gpointer user;
} Tour;

typedef struct {
    ChunkDigest digest;
    S3Object *object; /* NULL: to be looked up */
} Stop;

/* Leaves stop->object NULL once the listing is over. */
static gboolean find_listed_chunk(Tour *tour, Stop *stop, GError **error)
{
    while (tour->keys_left > 0 && !stop->object) {
        g_autoptr(S3Object) object = NULL;
        if (!s3_listing_next(tour->listing, &object, error))
            return FALSE;

        tour->keys_left = object ? tour->keys_left - 1 : 0;
        if (!object || !parse_chunk_key(object->key, &stop->digest))
            continue;
        if (!tour->wanted || g_hash_table_remove(tour->wanted, &stop->digest))
            stop->object = g_steal_pointer(&object);
    }
    return TRUE;
}

static gboolean next_stop(gpointer user, gpointer item, GError **error)
{
    Tour *tour = user;
    Stop *stop = item;
    if (!job_may_continue(tour->context->job, error))
        return FALSE;
    if (!find_listed_chunk(tour, stop, error))
        return FALSE;
    if (stop->object || !tour->wanted)
        return stop->object != NULL;

    if (!tour->is_looking_up)
        g_hash_table_iter_init(&tour->rest, tour->wanted);
    tour->is_looking_up = TRUE;

    gpointer digest;
    if (!g_hash_table_iter_next(&tour->rest, &digest, NULL))
        return FALSE;

    stop->digest = *(const ChunkDigest *)digest;
    g_hash_table_iter_remove(&tour->rest);
    return TRUE;
}

static gboolean visit_stop(gpointer user, gpointer item, GError **error)
{
    const Tour *tour = user;
    Stop *stop = item;
    g_autoptr(S3Object) object = g_steal_pointer(&stop->object);
    if (!object) {
        g_autofree char *key = bucket_chunk_key(&stop->digest);
        object = s3_list_key(tour->context, key, error);
    }
    if (!object)
        return FALSE;

    return tour->visit(&stop->digest, object, tour->user, error);
}

gboolean bucket_visit_chunks(const S3Context *context, GHashTable *wanted, ChunkVisitor visit,
                             gpointer user, GError **error)
{
    static const Parallel work = {.threads = BUCKET_REQUESTS,
                                  .item_size = sizeof(Stop),
                                  .next = next_stop,
                                  .process = visit_stop};
    g_autoptr(S3Listing) listing = s3_listing_new(context, BUCKET_CHUNKS);
    Tour tour = {
        .context = context,
        .listing = listing,
        .keys_left =
            wanted ? (guint64)g_hash_table_size(wanted) * KEYS_PER_LOOKUP : G_MAXUINT64,
        .wanted = wanted,
        .visit = visit,
        .user = user,
    };
    return parallel_run(&work, &tour, error);
}
