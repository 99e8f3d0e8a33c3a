#include "backend/base/job.h"

#include "backend/base/error.h"

void job_progress(const Job *job, double percent, const char *doing)
{
    if (job && job->events->progress)
        job->events->progress(percent, doing, job->user);
}

void job_log(const Job *job, const char *format, ...)
{
    if (!job || !job->events->log)
        return;
    va_list arguments;
    va_start(arguments, format);
    g_autofree char *line = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    job->events->log(line, job->user);
}

void job_warn(const Job *job, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    g_autofree char *text = g_strdup_vprintf(format, arguments);
    va_end(arguments);
    job_log(job, JOB_WARNING "%s", text);
}

gboolean job_note(const Job *job, const json_t *note, GError **error)
{
    return job && job->events->note ? job->events->note(note, job->user, error) : TRUE;
}

gboolean job_continue(const Job *job, GError **error)
{
    if (!job || !job->events->cancelled || !job->events->cancelled(job->user))
        return TRUE;
    return wire_fail(error, WIRE_ERROR_CANCELLED, "cancelled");
}

Job job_limited(const Job *job, guint64 rate, JobLimit *limit)
{
    *limit = (JobLimit){.rate = rate};
    return (Job){job->events, job->user, rate ? limit : NULL};
}

void job_pace(const Job *job, guint64 bytes)
{
    static GMutex mutex;
    const gint64 slice = G_USEC_PER_SEC / 5;
    if (!job || !job->limit)
        return;
    JobLimit *limit = job->limit;
    g_mutex_lock(&mutex);
    /* A pause earns no more than one slice of credit. */
    const gint64 due = limit->due = MAX(limit->due, g_get_monotonic_time() - slice) +
                                    (gint64)(bytes * G_USEC_PER_SEC / limit->rate);
    g_mutex_unlock(&mutex);
    for (gint64 left; (left = due - g_get_monotonic_time()) > 0 && job_continue(job, NULL);)
        g_usleep((gulong)MIN(left, slice));
}
