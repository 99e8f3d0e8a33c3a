#include "agent/ha/keeper/watchdog.h"

#include "backend/base/io.h"
#include "backend/base/text.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

enum { AGAIN = 30 /* seconds until a failed device is retried */ };

void watchdog_init(Watchdog *watchdog, const char *path)
{
    *watchdog = (Watchdog){.path = g_strdup(path), .device = -1};
}

void watchdog_clear(Watchdog *watchdog)
{
    io_close(&watchdog->device);
    g_clear_pointer(&watchdog->path, g_free);
    g_clear_pointer(&watchdog->trouble, g_free);
}

static gboolean record_watchdog_error(Watchdog *watchdog, const char *what)
{
    const char *reason = g_strerror(errno);
    text_set_printf(&watchdog->trouble, "the watchdog %s %s: %s", watchdog->path, what, reason);
    watchdog->failed = g_get_monotonic_time();
    return FALSE;
}

/* Opening a device arms it. */
static gboolean open_device(Watchdog *watchdog)
{
    struct stat status;
    if (watchdog->device >= 0)
        return TRUE;

    watchdog->device = open(watchdog->path, O_RDWR | O_APPEND | O_CLOEXEC | O_NONBLOCK);
    if (watchdog->device < 0)
        return record_watchdog_error(watchdog, "can't be opened");

    watchdog->is_plain = fstat(watchdog->device, &status) == 0 && !S_ISCHR(status.st_mode);
    watchdog->is_armed |= !watchdog->is_plain;
    watchdog->seconds = 0;
    return TRUE;
}

static gboolean check_resets_machine(Watchdog *watchdog)
{
    struct watchdog_info info = {0};
    (void)ioctl(watchdog->device, WDIOC_GETSUPPORT, &info);
    if (!(info.options & WDIOF_ALARMONLY))
        return TRUE;

    errno = ENOTSUP;
    return record_watchdog_error(watchdog, "only raises an alarm, and can't reset the machine");
}

/* A pretimeout panics the kernel while the lease is still valid: hpwdt's 9 s before its end. A
 * driver without pretimeouts may refuse both requests. */
static gboolean clear_pretimeout(Watchdog *watchdog)
{
    int seconds = 0;
    (void)ioctl(watchdog->device, WDIOC_SETPRETIMEOUT, &seconds);
    (void)ioctl(watchdog->device, WDIOC_GETPRETIMEOUT, &seconds);
    if (seconds == 0)
        return TRUE;

    errno = ENOTSUP;
    return record_watchdog_error(watchdog, "can't turn off its pretimeout");
}

/* Fails if the device rounds the timeout up: the other nodes would not wait long enough. */
static gboolean set_timeout(Watchdog *watchdog, guint seconds)
{
    g_autofree char *refusal =
        g_strdup_printf("refuses the lease of %u s as its timeout", seconds);
    int granted = (int)seconds, before = (int)watchdog->seconds;

    watchdog->seconds = 0;
    if (ioctl(watchdog->device, WDIOC_SETTIMEOUT, &granted) < 0)
        return record_watchdog_error(watchdog, refusal);

    if (granted > (int)seconds) {
        if (before && granted > before)
            (void)ioctl(watchdog->device, WDIOC_SETTIMEOUT, &before);
        errno = ERANGE;
        return record_watchdog_error(watchdog, refusal);
    }

    watchdog->seconds = seconds;
    return TRUE;
}

static gboolean configure_device(Watchdog *watchdog, guint seconds)
{
    if (watchdog->is_plain || watchdog->seconds == seconds)
        return TRUE;

    if (!check_resets_machine(watchdog))
        return FALSE;
    if (!clear_pretimeout(watchdog))
        return FALSE;
    return set_timeout(watchdog, seconds);
}

static gboolean write_timeout_to_watchdog_file(Watchdog *watchdog, guint seconds)
{
    char line[16];
    int length = g_snprintf(line, sizeof line, "%u\n", seconds);
    return write(watchdog->device, line, (size_t)length) == length;
}

gboolean watchdog_feed(Watchdog *watchdog, gint64 span)
{
    const guint seconds = (guint)(span / G_USEC_PER_SEC);
    if (!open_device(watchdog))
        return FALSE;
    if (!configure_device(watchdog, seconds))
        return FALSE;

    int on = WDIOS_ENABLECARD;
    if (!watchdog->is_armed && !watchdog->is_plain)
        (void)ioctl(watchdog->device, WDIOC_SETOPTIONS, &on);
    watchdog->is_armed = TRUE;

    gboolean fed = watchdog->is_plain ? write_timeout_to_watchdog_file(watchdog, seconds)
                                      : write(watchdog->device, "1", 1) == 1;
    if (!fed)
        return record_watchdog_error(watchdog, "can't be fed");

    g_clear_pointer(&watchdog->trouble, g_free);
    watchdog->failed = 0;
    return TRUE;
}

/* Opens the watchdog if necessary: the previous HA keeper process may have left it armed. */
void watchdog_disarm(Watchdog *watchdog)
{
    int off = WDIOS_DISABLECARD;
    if (!watchdog->is_armed)
        return;
    if (!open_device(watchdog))
        return;

    if (watchdog->is_plain)
        watchdog->is_armed = !write_timeout_to_watchdog_file(watchdog, 0);
    else if (ioctl(watchdog->device, WDIOC_SETOPTIONS, &off) == 0)
        watchdog->is_armed = FALSE;
    else
        (void)!write(watchdog->device, "1", 1);
}

gboolean watchdog_failed_recently(const Watchdog *watchdog)
{
    return watchdog->failed &&
           g_get_monotonic_time() <= watchdog->failed + AGAIN * G_TIME_SPAN_SECOND;
}

gboolean watchdog_check_usable(Watchdog *watchdog, gint64 span)
{
    if (access(watchdog->path, R_OK | W_OK) < 0) {
        (void)record_watchdog_error(watchdog, "can't be opened");
        watchdog->failed = 0;
    } else if (!watchdog->failed) {
        g_clear_pointer(&watchdog->trouble, g_free);
    } else if (!watchdog_failed_recently(watchdog)) {
        (void)watchdog_feed(watchdog, span);
        watchdog_disarm(watchdog);
    }
    return !watchdog->trouble;
}
