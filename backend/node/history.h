/* node/history - metrics history for an hour, a day and a month, in fixed memory.
 *
 * An object (the node, or a guest) has a set of series, and each series three rings:
 *
 *              hour            day              month (31 days)
 *   node       3600 x 1 s      1440 x 1 min     1488 x 30 min     280 KiB
 *   guest       360 x 10 s      288 x 5 min      372 x 2 h         60 KiB
 *
 * so the node and 50 guests take 3.2 MiB in the file, and at most that in memory. Points are
 * 32-bit floats. A point is the average of the known samples in its slot, or NAN if there were
 * none, so a gap stays a gap at every resolution. A sample covers the time since the previous
 * one if that is under two slots, so a tick that is a few milliseconds late leaves no gap.
 *
 * Time. Points are indexed by a private monotonic clock: CLOCK_BOOTTIME plus a constant. Adding
 * a sample ignores the wall clock, and a query converts to wall-clock time with the current
 * offset between the two. So when the wall clock is stepped in either direction, every point
 * keeps its age, nothing is lost, overwritten or duplicated, and the past is shown where the
 * corrected clock would have put it. The offset changes only when the clock is stepped by a
 * second or more. Across a program restart the private clock advances by CLOCK_BOOTTIME; across
 * a reboot by the wall clock, or not at all if that went backwards.
 *
 * File. One file holds all objects: a header with magic, version, sizes and a 64-bit checksum
 * over everything, then one record per object; little endian, described in history_file.c. It
 * is at most HISTORY_FILE_MAX bytes. history_deserialize_metrics() is safe on any input:
 * anything but a complete, valid history is an error, and the caller starts a new one. Series
 * are stored by name: one that a later version adds starts empty, one that it drops is skipped.
 *
 * Journal. Rewriting the file every few minutes would wear a disk, so what has changed is
 * appended to a journal as a compressed increment. Each names the checksum of the file or
 * increment before it. So a journal ends at a torn write, and one that is left from an earlier
 * file is empty. The file is valid without its journal.
 *
 * One thread at a time. Only the functions that take a directory block. */
#pragma once

#include <glib.h>

#define HISTORY_OBJECTS_MAX 1024
#define HISTORY_NAME_MAX    128         /* maximum length of an object's name */
#define HISTORY_FILE_MAX    (72u << 20) /* bytes */

typedef enum { HISTORY_HOUR, HISTORY_DAY, HISTORY_MONTH, HISTORY_SPAN_COUNT } HistorySpan;
typedef enum { HISTORY_NODE, HISTORY_GUEST, HISTORY_KIND_COUNT } HistoryKind;

/* The metrics recorded for each HistoryKind, in the order of history_add_metrics()'s values. */
enum {
    HISTORY_NODE_CPU,
    HISTORY_NODE_LOAD, /* over one minute */
    HISTORY_NODE_MEM_USED,
    HISTORY_NODE_SWAP_USED,
    HISTORY_NODE_PSI_CPU,
    HISTORY_NODE_PSI_MEM,
    HISTORY_NODE_PSI_IO,
    HISTORY_NODE_NET_IN,
    HISTORY_NODE_NET_OUT,
    HISTORY_NODE_DISK_READ,
    HISTORY_NODE_DISK_WRITE,
    HISTORY_NODE_COUNT
};
enum {
    HISTORY_GUEST_CPU,
    HISTORY_GUEST_MEM_USED,
    HISTORY_GUEST_MEM_RSS,
    HISTORY_GUEST_DISK_READ,
    HISTORY_GUEST_DISK_WRITE,
    HISTORY_GUEST_NET_IN,
    HISTORY_GUEST_NET_OUT,
    HISTORY_GUEST_DISK_OPS,
    HISTORY_GUEST_CPU_WAIT, /* this and the rest: see GuestWaits */
    HISTORY_GUEST_CPU_THROTTLED,
    HISTORY_GUEST_DISK_WAIT,
    HISTORY_GUEST_DISK_LATENCY,
    HISTORY_GUEST_DISK_HUNG,
    HISTORY_GUEST_MEMORY_WAIT,
    HISTORY_GUEST_MEMORY_SHORT,
    HISTORY_GUEST_COUNT
};
#define HISTORY_SERIES_MAX 15 /* the most metrics that any HistoryKind records */

/* The series names, which match the fields of object.h; and the spans: "hour", "day",
 * "month". */
const char *history_series_name(HistoryKind kind, size_t series); /* NULL: no such series */
gboolean history_span_from_name(const char *name, HistorySpan *span);

/* The two clocks, in milliseconds: CLOCK_BOOTTIME, and since 1970. */
typedef struct {
    gint64 up, wall;
} HistoryTime;

HistoryTime history_time_now(void);

typedef struct History History;

History *history_new_for_metrics(HistoryTime now);
void history_free(History *history);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(History, history_free)

/* Caches a pointer to an object's metrics history, to avoid a search by name each time. The
 * caller keeps one per object, initially zero. */
typedef struct {
    struct HistoryMetricRings *object;
    guint removals; /* number of objects removed from the History when `object` was cached */
} HistoryCursor;

/* Adds an object's samples for the interval that just ended, one per series of its kind; NAN if
 * unknown. Creates the object if it is new. May be called at any interval up to the slot
 * length. The lookup cache may be NULL. WIRE_ERROR_LIMIT if there are too many objects or the
 * name is too long; WIRE_ERROR_CONFLICT if the object is of another kind. */
gboolean history_add_metrics(History *history, HistoryKind kind, const char *object,
                             HistoryCursor *cursor, HistoryTime now, const double *values,
                             GError **error);
/* Deletes an object's history. Objects without samples for a month are dropped automatically
 * when the history is saved. */
void history_remove_object_metrics(History *history, const char *object);

/* A query result: one point per step for each series of an object, completed slots only. */
typedef struct {
    HistoryKind kind;
    gint64 start; /* first point, in seconds since 1970; not aligned to step */
    int step;     /* seconds */
    size_t points, series;
    float *values; /* values[series * points + point], NAN in a gap; owned */
} HistoryResult;

/* Gets the points after `since` (seconds since 1970; 0 for all), starting at the first known
 * one. There may be none. Fails with WIRE_ERROR_NOT_FOUND if the object has no history. */
gboolean history_query_metrics(History *history, const char *object, HistorySpan span,
                               gint64 since, HistoryTime now, HistoryResult *result,
                               GError **error);
/* Sets means, one for each series of the object, to the averages from `from` to `to` (seconds
 * since 1970), or to NAN. It takes whole slots of the finest span that reaches back so far,
 * including the unfinished one. Returns the seconds of a slot, or 0 if there are no samples. */
int history_average_metrics(History *history, const char *object, gint64 from, gint64 to,
                            HistoryTime now, double means[HISTORY_SERIES_MAX]);
/* Downsamples so that each point covers at least `step` seconds, averaging the known values.
 * Leading points that do not fill a whole step are dropped. */
void history_downsample(HistoryResult *result, int step);
void history_result_clear(HistoryResult *result);

GBytes *history_serialize_metrics(History *history, HistoryTime now, const char *boot_id);
/* Parses a serialized history. WIRE_ERROR_STORAGE gives the reason if it is invalid. */
History *history_deserialize_metrics(const guint8 *data, size_t length, HistoryTime now,
                                     const char *boot_id, GError **error);

/* Returns what has changed since the history was last serialized or parsed. If a result is not
 * stored, later increments are of no use: serialize the whole history. */
GBytes *history_serialize_increment(History *history, HistoryTime now, const char *boot_id);

/* The valid part of a journal. It is zero once the history's file has been written. */
typedef struct {
    size_t length; /* bytes */
    guint increments;
} HistoryJournal;

/* Applies a journal's increments to the history that was just parsed. Safe on any input. Fails
 * with WIRE_ERROR_STORAGE if an increment has the right checksums but is invalid; then free the
 * history. */
gboolean history_replay_journal(History *history, const guint8 *data, size_t length,
                                HistoryTime now, const char *boot_id, HistoryJournal *journal,
                                GError **error);
/* Stores an increment durably after the valid part of the journal `name`, and extends that.
 * Fails with WIRE_ERROR_LIMIT beyond HISTORY_FILE_MAX, or like history_file_write(). */
gboolean history_journal_append(int directory, const char *name, GBytes *increment,
                                HistoryJournal *journal, GError **error);

/* Write and read the history file `name` in the open directory. Both block: use a worker.
 * Writes are atomic. Errors: WIRE_ERROR_NOT_FOUND if it is missing, else WIRE_ERROR_STORAGE. */
gboolean history_file_write(int directory, const char *name, GBytes *bytes, GError **error);
GBytes *history_file_read(int directory, const char *name, GError **error);
