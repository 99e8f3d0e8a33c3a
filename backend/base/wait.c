#include "backend/base/wait.h"

#include "backend/base/error.h"
#include "backend/base/text.h"

enum {
    SLICE_US = 100000,
    /* Maximum idle time that a rate-limited transfer may spend as a burst. */
    CREDIT_US = 200000,
};

Waiter waiter_with_retry_timeout(const Job *job, gint64 seconds, gint64 interval_us)
{
    gint64 deadline = g_get_monotonic_time() + MIN(seconds, WAIT_FOREVER) * G_USEC_PER_SEC;
    return (Waiter){job, interval_us, deadline, G_MAXUINT64};
}

Waiter waiter_with_max_attempts(const Job *job, guint tries, gint64 interval_us)
{
    return (Waiter){job, interval_us, G_MAXINT64, tries ? tries - 1 : 0};
}

gboolean wait_before_retry(Waiter *waiter)
{
    if (waiter->retries == 0 || g_get_monotonic_time() >= waiter->deadline)
        return FALSE;
    waiter->retries--;
    return wait_sleep_cancellable(waiter->job, waiter->interval, NULL);
}

void wait_set_timeout_or_cancel_error(const Waiter *waiter, GError **error, const char *format,
                                      ...)
{
    if (!job_may_continue(waiter->job, error))
        return;
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    wire_error_set(error, WIRE_ERROR_TIMEOUT, "%s", text);
}

gboolean wait_sleep_cancellable(const Job *job, gint64 microseconds, GError **error)
{
    const gint64 end = g_get_monotonic_time() + microseconds;
    while (job_may_continue(job, error)) {
        gint64 left = end - g_get_monotonic_time();
        if (left <= 0)
            return TRUE;
        g_usleep((gulong)MIN(left, SLICE_US));
    }
    return FALSE;
}

gboolean wait_for_rate_limit(const Job *job, JobLimit *limit, guint64 bytes, GError **error)
{
    static GMutex mutex;
    if (!limit || !limit->rate)
        return job_may_continue(job, error);

    g_mutex_lock(&mutex);
    const gint64 now = g_get_monotonic_time();
    const gint64 due = limit->due = (limit->due ? MAX(limit->due, now - CREDIT_US) : now) +
                                    (gint64)(bytes * G_USEC_PER_SEC / limit->rate);
    g_mutex_unlock(&mutex);

    return wait_sleep_cancellable(job, due - now, error);
}
