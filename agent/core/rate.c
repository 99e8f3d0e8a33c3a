#include "agent/core/rate.h"

#include "backend/base/each.h"

#include <math.h>

enum { SWEEP_ABOVE = 64 /* discard full token buckets once there are more than this many */ };

typedef struct {
    double tokens;
    gint64 refilled_at; /* time of the last refill */
} Bucket;

struct RateLimiter {
    GHashTable *buckets; /* client -> Bucket */
};

RateLimiter *rate_limiter_new(void)
{
    RateLimiter *table = g_new(RateLimiter, 1);
    table->buckets = g_hash_table_new_full(NULL, NULL, NULL, g_free);
    return table;
}

void rate_limiter_free(RateLimiter *table)
{
    if (!table)
        return;
    g_hash_table_unref(table->buckets);
    g_free(table);
}

static void refill_bucket(Bucket *bucket, const RateLimit *limit, gint64 now)
{
    gint64 passed = MAX(now - bucket->refilled_at, 0);
    bucket->tokens += (double)passed * limit->rate / G_USEC_PER_SEC;
    bucket->tokens = MIN(bucket->tokens, limit->burst);
    bucket->refilled_at = MAX(bucket->refilled_at, now);
}

static void remove_refilled_token_buckets(RateLimiter *table, const RateLimit *limit,
                                          gint64 now)
{
    HASH_EACH (Bucket, bucket, table->buckets) {
        refill_bucket(bucket, limit, now);
        if (bucket->tokens >= limit->burst)
            HASH_REMOVE(bucket);
    }
}

static Bucket *ensure_token_bucket(RateLimiter *table, guint who, const RateLimit *limit,
                                   gint64 now)
{
    Bucket *bucket = g_hash_table_lookup(table->buckets, GUINT_TO_POINTER(who));
    if (bucket)
        return bucket;

    if (g_hash_table_size(table->buckets) >= SWEEP_ABOVE)
        remove_refilled_token_buckets(table, limit, now);

    bucket = g_new(Bucket, 1);
    *bucket = (Bucket){limit->burst, now};
    g_hash_table_insert(table->buckets, GUINT_TO_POINTER(who), bucket);
    return bucket;
}

gboolean rate_limiter_consume_token(RateLimiter *table, guint who, const RateLimit *limit,
                                    gint64 now, gint64 *wait)
{
    Bucket *bucket = ensure_token_bucket(table, who, limit, now);
    refill_bucket(bucket, limit, now);
    if (bucket->tokens < 1) {
        *wait = (gint64)ceil((1 - bucket->tokens) * G_USEC_PER_SEC / limit->rate);
        return FALSE;
    }

    bucket->tokens -= 1;
    return TRUE;
}

guint rate_limiter_count_buckets(const RateLimiter *table)
{
    return g_hash_table_size(table->buckets);
}
