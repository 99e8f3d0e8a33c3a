/* The on-disk format of the metrics history. All numbers are little endian.
 *
 *   header   8 bytes magic, u32 version, u32 records, u64 file length,
 *            u64 checksum of the file with this field zero (history_metrics_file_checksum()),
 *            i64 the history's time when saved, i64 CLOCK_BOOTTIME, i64 wall clock (ms),
 *            40 bytes boot id, padded with zero
 *   record   u8 kind, u8 series, u16 length of the name, the name,
 *            i64 the history's time of the last sample (ms),
 *            for each series: u8 length, its name
 *            for each span: u32 step, u32 points, i64 current slot, then for each
 *            series f64 sum and u32 count of the current slot, and its points as f32 */
#include "backend/base/io.h"
#include "backend/node/history.h"

#include "backend/base/bytes.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/node/history_ring.h"

#include <errno.h>
#include <math.h>
#include <string.h>

#define DAMAGED "the metrics history file is damaged: "

static const char magic[8] = {'G', 'A', 'N', 'T', 'R', 'Y', 'H', '\n'};

enum {
    VERSION = 1,
    LENGTH_AT = 16,
    CHECKSUM_AT = 24,
    BOOT_ID_SIZE = 40,
    HEADER_SIZE = 56 + BOOT_ID_SIZE,
    SERIES_IN_FILE_MAX = 64,
};

guint64 history_metrics_file_checksum(const guint8 *data, size_t length)
{
    guint64 hash = G_GUINT64_CONSTANT(0xcbf29ce484222325);

    for (size_t i = 0; i < length; i += 8) {
        guint64 word = 0;
        if (i != CHECKSUM_AT)
            memcpy(&word, data + i, MIN(length - i, 8));
        hash = (hash ^ GUINT64_FROM_LE(word)) * G_GUINT64_CONSTANT(0x100000001b3);
        hash ^= hash >> 32;
    }
    return hash;
}

static void write_le(GByteArray *bytes, guint64 number, guint size)
{
    number = GUINT64_TO_LE(number);
    g_byte_array_append(bytes, (const guint8 *)&number, size);
}

static void write_floats(GByteArray *bytes, const float *values, size_t count)
{
#if G_BYTE_ORDER == G_LITTLE_ENDIAN
    g_byte_array_append(bytes, (const guint8 *)values, (guint)(count * sizeof *values));
#else
    for (size_t i = 0; i < count; i++) {
        guint32 bits;
        memcpy(&bits, &values[i], sizeof bits);
        write_le(bytes, bits, 4);
    }
#endif
}

static void write_history_ring(GByteArray *bytes, const HistoryRing *ring, HistoryShape shape,
                               size_t series_count)
{
    write_le(bytes, (guint64)shape.step, 4);
    write_le(bytes, (guint64)shape.length, 4);
    write_le(bytes, (guint64)ring->current, 8);

    for (size_t series = 0; series < series_count; series++) {
        guint64 sum_bits;
        memcpy(&sum_bits, &ring->sums[series], sizeof sum_bits);
        write_le(bytes, sum_bits, 8);
        write_le(bytes, ring->counts[series], 4);
        write_floats(bytes, ring->values + series * (size_t)shape.length, (size_t)shape.length);
    }
}

static void serialize_metrics_of_object(GByteArray *bytes, const char *name,
                                        const HistoryMetricRings *object)
{
    size_t length = strlen(name), series_count = history_series_count(object->kind);
    write_le(bytes, object->kind, 1);
    write_le(bytes, series_count, 1);
    write_le(bytes, length, 2);
    g_byte_array_append(bytes, (const guint8 *)name, (guint)length);
    write_le(bytes, (guint64)object->added, 8);

    for (size_t series = 0; series < series_count; series++) {
        const char *series_name = history_series_name(object->kind, series);
        write_le(bytes, strlen(series_name), 1);
        g_byte_array_append(bytes, (const guint8 *)series_name, (guint)strlen(series_name));
    }

    for (int span = 0; span < HISTORY_SPAN_COUNT; span++)
        write_history_ring(bytes, &object->rings[span], history_shapes[object->kind][span],
                           series_count);
}

/* Slightly overestimates the file size, so that the buffer is never reallocated. */
static guint estimate_history_file_size(const History *history)
{
    size_t size = HEADER_SIZE;
    HASH_EACH (const HistoryMetricRings, object, history->objects) {
        size += 1024;
        for (int span = 0; span < HISTORY_SPAN_COUNT; span++)
            size += history_series_count(object->kind) * sizeof(float) *
                    (size_t)history_shapes[object->kind][span].length;
    }
    return (guint)size;
}

GBytes *history_serialize_metrics(History *history, HistoryTime now, const char *boot_id)
{
    gint64 time = history_to_monotonic_time(history, now);
    HASH_EACH (const HistoryMetricRings, object, history->objects) {
        const HistoryShape month = history_shapes[object->kind][HISTORY_MONTH];
        if (time - object->added > (gint64)month.step * month.length * 1000) {
            HASH_REMOVE(object);
            history->removals++;
        }
    }

    GByteArray *bytes = g_byte_array_sized_new(estimate_history_file_size(history));
    g_byte_array_append(bytes, (const guint8 *)magic, sizeof magic);
    write_le(bytes, VERSION, 4);
    write_le(bytes, g_hash_table_size(history->objects), 4);
    write_le(bytes, 0, 8); /* length and checksum, filled in last */
    write_le(bytes, 0, 8);
    write_le(bytes, (guint64)time, 8);
    write_le(bytes, (guint64)now.up, 8);
    write_le(bytes, (guint64)now.wall, 8);
    char id[BOOT_ID_SIZE] = {0};
    memcpy(id, boot_id, strnlen(boot_id, BOOT_ID_SIZE));
    g_byte_array_append(bytes, (const guint8 *)id, BOOT_ID_SIZE);

    HASH_EACH (void, value, history->objects)
        serialize_metrics_of_object(bytes, HASH_KEY(value), value);
    bytes_put_le(bytes->data + LENGTH_AT, 8, bytes->len);
    bytes_put_le(bytes->data + CHECKSUM_AT, 8,
                 history_metrics_file_checksum(bytes->data, bytes->len));
    return g_byte_array_free_to_bytes(bytes);
}

/* A read cursor. Reading past the end yields zeros and sets broken. */
typedef struct {
    const guint8 *at;
    size_t left;
    gboolean broken;
} Reader;

static const guint8 *consume_bytes(Reader *reader, size_t size)
{
    if (reader->broken || reader->left < size) {
        reader->broken = TRUE;
        return NULL;
    }

    const guint8 *bytes = reader->at;
    reader->at += size;
    reader->left -= size;
    return bytes;
}

static guint64 read_le(Reader *reader, size_t size)
{
    const guint8 *bytes = consume_bytes(reader, size);
    return bytes ? bytes_get_le(bytes, size) : 0;
}

static gboolean fail_history_file_damaged(GError **error, const char *what)
{
    return wire_fail(error, WIRE_ERROR_STORAGE, DAMAGED "%s", what);
}

/* Reads the points of one series into the ring, or skips them if series is -1. */
static void parse_series(Reader *reader, HistoryRing *ring, HistoryShape shape, int series)
{
    guint64 sum_bits = read_le(reader, 8);
    guint32 count = (guint32)read_le(reader, 4);
    const guint8 *points = consume_bytes(reader, (size_t)shape.length * 4);
    if (!points || series < 0)
        return;

    double sum;
    memcpy(&sum, &sum_bits, sizeof sum);
    if (isfinite(sum)) {
        ring->sums[series] = sum;
        ring->counts[series] = count;
    }

    float *values = ring->values + (size_t)series * (size_t)shape.length;
    for (int i = 0; i < shape.length; i++) {
        guint32 bits = (guint32)bytes_get_le(points + (size_t)i * 4, 4);
        memcpy(&values[i], &bits, sizeof bits);
        if (!isfinite(values[i]))
            values[i] = NAN;
    }
}

static gboolean parse_history_rings(Reader *reader, HistoryMetricRings *object,
                                    const int *series, size_t series_count, GError **error)
{
    for (int span = 0; span < HISTORY_SPAN_COUNT; span++) {
        HistoryShape shape = history_shapes[object->kind][span];
        HistoryRing *ring = &object->rings[span];
        guint64 step = read_le(reader, 4), length = read_le(reader, 4);
        if (step != (guint64)shape.step || length != (guint64)shape.length)
            return fail_history_file_damaged(error, "a ring buffer has the wrong size");

        /* The current slot is that of the last sample. */
        ring->current = history_slot_at_time(shape, object->added);
        if ((gint64)read_le(reader, 8) != ring->current)
            return fail_history_file_damaged(error,
                                             "a ring's position does not match its time");

        for (size_t i = 0; i < series_count; i++)
            parse_series(reader, ring, shape, series[i]);
    }

    if (reader->broken)
        return fail_history_file_damaged(error, "it is truncated");
    return TRUE;
}

static int series_from_name(HistoryKind kind, const guint8 *name, size_t length)
{
    for (size_t i = 0; i < history_series_count(kind); i++) {
        const char *known = history_series_name(kind, i);
        if (strlen(known) == length && memcmp(known, name, length) == 0)
            return (int)i;
    }
    return -1;
}

static gboolean parse_node_or_guest_history(Reader *reader, History *history, gint64 time,
                                            GError **error)
{
    guint64 kind = read_le(reader, 1);
    size_t series_count = read_le(reader, 1), length = read_le(reader, 2);
    const guint8 *name = consume_bytes(reader, length);
    gint64 added = (gint64)read_le(reader, 8);

    const gboolean has_valid_name =
        name && length > 0 && length <= HISTORY_NAME_MAX && !memchr(name, 0, length);
    if (!has_valid_name || kind >= HISTORY_KIND_COUNT || series_count > SERIES_IN_FILE_MAX)
        return fail_history_file_damaged(error, "a record's header is invalid");
    if (added < HISTORY_TIME_MIN || added > time)
        return fail_history_file_damaged(error, "a record is from the future");

    int series[SERIES_IN_FILE_MAX];
    for (size_t i = 0; i < series_count; i++) {
        size_t name_length = read_le(reader, 1);
        const guint8 *series_name = consume_bytes(reader, name_length);
        if (!series_name)
            return fail_history_file_damaged(error, "it is truncated");
        series[i] = series_from_name((HistoryKind)kind, series_name, name_length);
    }

    g_autofree char *key = g_strndup((const char *)name, length);
    if (g_hash_table_contains(history->objects, key))
        return fail_history_file_damaged(error, "an object occurs twice");

    HistoryMetricRings *object = history_metric_rings_new((HistoryKind)kind, added);
    g_hash_table_insert(history->objects, g_steal_pointer(&key), object);
    return parse_history_rings(reader, object, series, series_count, error);
}

/* Returns ms since the history was saved: by boot time, or wall clock after a reboot. */
static gint64 ms_since_history_saved(gint64 saved_up, gint64 saved_wall, gboolean same_boot,
                                     HistoryTime now)
{
    gint64 limit = HISTORY_TIME_MAX / 4;
    gint64 saved = same_boot ? saved_up : saved_wall, present = same_boot ? now.up : now.wall;
    return MAX(CLAMP(present, 0, limit) - CLAMP(saved, 0, limit), 0);
}

static gboolean check_history_file_header(const guint8 *data, size_t length, GError **error)
{
    if (length < HEADER_SIZE || memcmp(data, magic, sizeof magic) != 0)
        return fail_history_file_damaged(error, "it has no valid header");

    Reader reader = {.at = data + sizeof magic, .left = length - sizeof magic};
    guint64 version = read_le(&reader, 4);
    if (version != VERSION)
        return wire_fail(error, WIRE_ERROR_STORAGE,
                         "the metrics history file has format version %" G_GUINT64_FORMAT
                         ", but this program reads %d",
                         version, VERSION);

    if (read_le(&reader, 4) > HISTORY_OBJECTS_MAX)
        return fail_history_file_damaged(error, "it has too many records");
    if (read_le(&reader, 8) != length || length > HISTORY_FILE_MAX)
        return fail_history_file_damaged(error, "it is truncated or too long");
    if (read_le(&reader, 8) != history_metrics_file_checksum(data, length))
        return fail_history_file_damaged(error, "its checksum is wrong");
    return TRUE;
}

History *history_deserialize_metrics(const guint8 *data, size_t length, HistoryTime now,
                                     const char *boot_id, GError **error)
{
    if (!check_history_file_header(data, length, error))
        return NULL;

    Reader reader = {.at = data + 12, .left = length - 12};
    guint64 records = read_le(&reader, 4);
    (void)consume_bytes(&reader, 16);
    gint64 time = (gint64)read_le(&reader, 8);
    gint64 saved_up = (gint64)read_le(&reader, 8), saved_wall = (gint64)read_le(&reader, 8);
    const guint8 *id = consume_bytes(&reader, BOOT_ID_SIZE);
    if (!id || time < HISTORY_TIME_MIN || time > HISTORY_TIME_MAX / 2)
        return wire_fail_null(error, WIRE_ERROR_STORAGE, DAMAGED "its timestamp is invalid");

    size_t id_length = strnlen((const char *)id, BOOT_ID_SIZE);
    gboolean same_boot = id_length && id_length == strlen(boot_id) &&
                         memcmp(id, boot_id, id_length) == 0 && now.up >= saved_up;

    g_autoptr(History) history = history_new_for_metrics(now);
    for (guint64 i = 0; i < records; i++)
        if (!parse_node_or_guest_history(&reader, history, time, error))
            return NULL;
    if (reader.left)
        return wire_fail_null(error, WIRE_ERROR_STORAGE,
                              DAMAGED "it has data after its last record");

    history->base =
        time + ms_since_history_saved(saved_up, saved_wall, same_boot, now) - now.up;
    return g_steal_pointer(&history);
}

static gboolean fail_with_errno(GError **error, const char *activity, const char *name)
{
    return wire_fail_errno(error, errno == ENOENT ? WIRE_ERROR_NOT_FOUND : WIRE_ERROR_STORAGE,
                           "can't %s the history file %s", activity, name);
}

gboolean history_file_write(int directory, const char *name, GBytes *bytes, GError **error)
{
    size_t length;
    const guint8 *data = g_bytes_get_data(bytes, &length);
    return io_replace_file(directory, name, data, length, 0640, TRUE) ||
           fail_with_errno(error, "write", name);
}

GBytes *history_file_read(int directory, const char *name, GError **error)
{
    GString *data = io_read_file(directory, name, HISTORY_FILE_MAX);
    if (data)
        return g_string_free_to_bytes(data);

    if (errno == EINVAL || errno == EFBIG)
        return wire_fail_null(error, WIRE_ERROR_STORAGE,
                              "%s is not a regular file, or is larger than %u bytes", name,
                              HISTORY_FILE_MAX);
    (void)fail_with_errno(error, "read", name);
    return NULL;
}
