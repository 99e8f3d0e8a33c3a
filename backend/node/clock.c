#include "backend/node/facts.h"

#include "backend/base/error.h"
#include "backend/base/program.h"

#include <errno.h>
#include <math.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>

#define CHRONY_SOCKET       "/run/chrony/chronyd.sock"
#define TIMESYNCD_DIRECTORY "/run/systemd/timesync"

enum { CHRONY_FIELDS = 14, CHRONY_OFFSET = 4, CHRONY_LEAP = 13 };
/* Seconds after which the kernel also considers the clock unsynchronised: at 500 ppm its
 * maximum error has grown to 16 s. */
enum { SYNCHRONISATION_LASTS = 32000 };

/* Parses chronyc's CSV line "reference,name,stratum,time,offset,...,leap". offset is above 0
 * when the clock is slow (print_report() in chrony's client.c). */
gboolean node_clock_parse_chrony(const char *text, NodeClock *clock)
{
    g_autofree char *line = g_strndup(text, strcspn(text, "\n"));
    g_auto(GStrv) fields = g_strsplit(line, ",", CHRONY_FIELDS + 1);
    if (g_strv_length(fields) < CHRONY_FIELDS)
        return FALSE;

    char *end;
    double slow = g_ascii_strtod(fields[CHRONY_OFFSET], &end);
    if (end == fields[CHRONY_OFFSET] || *end || !isfinite(slow))
        return FALSE;

    gboolean synchronised = strcmp(fields[CHRONY_LEAP], "Not synchronised") != 0;
    *clock = (NodeClock){
        .synchronised = synchronised,
        .offset = synchronised ? -slow : NAN,
        .source = "chrony",
    };
    return TRUE;
}

/* timesyncd touches the file whenever it sets the clock: see systemd-timesyncd.service(8). */
gboolean node_clock_read_timesyncd(const char *directory, gint64 now, NodeClock *clock)
{
    g_autofree char *path = g_build_filename(directory, "synchronized", NULL);
    struct stat status;
    if (access(directory, F_OK) != 0)
        return FALSE;

    *clock = (NodeClock){
        .synchronised =
            stat(path, &status) == 0 && now - status.st_mtime < SYNCHRONISATION_LASTS,
        .offset = NAN,
        .source = "timesyncd",
    };
    return TRUE;
}

gboolean node_clock_read(guint seconds, NodeClock *clock, GError **error)
{
    static const char *const command[] = {"chronyc", "-c", "-n", "tracking", NULL};
    g_autofree char *answer = NULL;
    if (access(CHRONY_SOCKET, F_OK) == 0 && program_run(command, seconds, &answer, NULL) &&
        node_clock_parse_chrony(answer, clock))
        return TRUE;

    struct timex state = {0};
    if (adjtimex(&state) < 0) {
        int reason = errno;
        if (node_clock_read_timesyncd(TIMESYNCD_DIRECTORY, g_get_real_time() / G_USEC_PER_SEC,
                                      clock))
            return TRUE;
        return wire_fail(error, WIRE_ERROR_UNAVAILABLE, "can't read the state of the clock: %s",
                         g_strerror(reason));
    }

    gboolean synchronised = !(state.status & STA_UNSYNC);
    double unit = state.status & STA_NANO ? 1e9 : 1e6;
    *clock = (NodeClock){
        .synchronised = synchronised,
        .offset = synchronised ? -(double)state.offset / unit : NAN,
        .source = "kernel",
    };
    return TRUE;
}
