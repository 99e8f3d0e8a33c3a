/* Deadlines, retries, cancellation and pacing in backend/base/wait.h. */
#include "backend/base/error.h"
#include "backend/base/wait.h"

static gboolean is_cancelled(gpointer polls_left)
{
    return (*(int *)polls_left)-- <= 0;
}

static const JobEvents events = {.cancelled = is_cancelled};

static void test_tries(void)
{
    for (guint tries = 0; tries < 4; tries++) {
        Waiter waiter = waiter_with_max_attempts(NULL, tries, 1);
        guint attempts = 1;
        while (wait_before_retry(&waiter))
            attempts++;
        g_assert_cmpuint(attempts, ==, MAX(tries, 1));
    }
}

static void test_timeout(void)
{
    g_autoptr(GError) error = NULL, passed = NULL, failure = NULL;
    Waiter waiter = waiter_with_retry_timeout(NULL, 0, 1);
    g_assert_false(wait_before_retry(&waiter));
    wait_set_timeout_or_cancel_error(&waiter, &error, "%s is late", "sda");
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_TIMEOUT);
    g_assert_cmpstr(error->message, ==, "sda is late");

    wire_error_set(&failure, WIRE_ERROR_BUSY, "in use");
    (void)wait_pass(&waiter, &passed, &failure);
    g_assert_error(passed, WIRE_ERROR, WIRE_ERROR_BUSY);
}

/* The pause is an hour long, so the test ends only if the cancellation interrupts it. */
static void test_cancel(void)
{
    int polls_left = 1;
    const Job job = {&events, &polls_left, NULL};
    g_autoptr(GError) error = NULL;
    Waiter waiter = waiter_with_retry_timeout(&job, G_MAXINT64, G_TIME_SPAN_HOUR);

    g_assert_false(wait_before_retry(&waiter));
    wait_set_timeout_or_cancel_error(&waiter, &error, "late");
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_CANCELLED);
}

static void test_rate(void)
{
    JobLimit limit = {.rate = 1000000}, none = {0};
    const gint64 start = g_get_monotonic_time();
    for (int i = 0; i < 10; i++)
        g_assert_true(wait_for_rate_limit(NULL, &limit, 2000, NULL));
    g_assert_cmpint(g_get_monotonic_time() - start, >=, 20000);
    g_assert_true(wait_for_rate_limit(NULL, &none, G_MAXUINT64, NULL));
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/wait/tries", test_tries);
    g_test_add_func("/wait/timeout", test_timeout);
    g_test_add_func("/wait/cancel", test_cancel);
    g_test_add_func("/wait/rate", test_rate);
    return g_test_run();
}
