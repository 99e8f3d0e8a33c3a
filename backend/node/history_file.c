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
 *            series f64 sum and u32 count of the current slot, and its points as f32
 *
 * A whole ring has slot s at s % points.
 *
 * The journal is a series of zstd frames, each with one increment. An increment is like the
 * file, but has another magic, and after its header the u64 checksum of the file or increment
 * that it continues. It has a record for every object that still exists. A ring with fewer
 * points than it holds has the latest ones, oldest first. An unchanged object has no series. */
#include "backend/base/io.h"
#include "backend/node/history.h"

#include "backend/base/bytes.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/node/history_ring.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <string.h>
#include <unistd.h>
#include <zstd.h>

#define DAMAGED "the metrics history file is damaged: "

static const char file_magic[8] = {'G', 'A', 'N', 'T', 'R', 'Y', 'H', '\n'};
static const char increment_magic[8] = {'G', 'A', 'N', 'T', 'R', 'Y', 'J', '\n'};

enum {
    VERSION = 1,
    MAGIC_SIZE = sizeof file_magic,
    RECORDS_AT = 12,
    LENGTH_AT = 16,
    CHECKSUM_AT = 24,
    BOOT_ID_SIZE = 40,
    HEADER_SIZE = 56 + BOOT_ID_SIZE,
    INCREMENT_HEADER_SIZE = HEADER_SIZE + 8,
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

static void write_points(GByteArray *bytes, const HistoryPoints *points, int length, int first,
                         int count)
{
    const size_t start = bytes->len;
    g_byte_array_set_size(bytes, bytes->len + (guint)count * 4);

    for (int i = 0; i < count; i++) {
        const float value = history_points_get(points, (first + i) % length);
        guint32 bits;
        memcpy(&bits, &value, sizeof bits);
        bytes_put_le(bytes->data + start + (size_t)i * 4, 4, bits);
    }
}

/* Returns the index in the ring of the first of so many stored points. */
static int find_first_stored(const HistoryRing *ring, HistoryShape shape, int points)
{
    return points == shape.length ? 0 : (int)((ring->current - points) % shape.length);
}

/* Returns the number of slots that an object completed between two of its samples. */
static int count_points_between(HistoryShape shape, gint64 earlier, gint64 later)
{
    const gint64 slots =
        history_slot_at_time(shape, later) - history_slot_at_time(shape, earlier);
    return (int)MIN(slots, shape.length);
}

static void write_history_ring(GByteArray *bytes, const HistoryRing *ring, HistoryShape shape,
                               size_t series_count, int points)
{
    write_le(bytes, (guint64)shape.step, 4);
    write_le(bytes, (guint64)points, 4);
    write_le(bytes, (guint64)ring->current, 8);

    const int first = find_first_stored(ring, shape, points);
    for (size_t series = 0; series < series_count; series++) {
        guint64 sum_bits;
        memcpy(&sum_bits, &ring->sums[series], sizeof sum_bits);
        write_le(bytes, sum_bits, 8);
        write_le(bytes, ring->counts[series], 4);
        write_points(bytes, &ring->points[series], shape.length, first, points);
    }
}

static void serialize_metrics_of_object(GByteArray *bytes, const char *name,
                                        HistoryMetricRings *object)
{
    const size_t length = strlen(name);
    const size_t series_count = object->is_saved ? 0 : history_series_count(object->kind);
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

    for (int span = 0; span < HISTORY_SPAN_COUNT; span++) {
        const HistoryShape shape = history_shapes[object->kind][span];
        write_history_ring(bytes, &object->rings[span], shape, series_count,
                           count_points_between(shape, object->saved, object->added));
    }

    object->saved = object->added;
    object->is_saved = TRUE;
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

static void drop_silent_objects(History *history, gint64 time)
{
    HASH_EACH (const HistoryMetricRings, object, history->objects) {
        const HistoryShape month = history_shapes[object->kind][HISTORY_MONTH];
        if (time - object->added > (gint64)month.step * month.length * 1000) {
            HASH_REMOVE(object);
            history->removals++;
        }
    }
}

/* Appends a header and what is not saved yet, and marks that as saved. Takes `bytes`. */
static GBytes *serialize_unsaved(History *history, GByteArray *bytes, const char *magic,
                                 HistoryTime now, const char *boot_id)
{
    const gint64 time = history_to_monotonic_time(history, now);
    drop_silent_objects(history, time);

    g_byte_array_append(bytes, (const guint8 *)magic, MAGIC_SIZE);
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
    if (magic == increment_magic)
        write_le(bytes, history->checksum, 8);

    HASH_EACH (void, value, history->objects)
        serialize_metrics_of_object(bytes, HASH_KEY(value), value);

    bytes_put_le(bytes->data + LENGTH_AT, 8, bytes->len);
    history->checksum = history_metrics_file_checksum(bytes->data, bytes->len);
    bytes_put_le(bytes->data + CHECKSUM_AT, 8, history->checksum);
    return g_byte_array_free_to_bytes(bytes);
}

GBytes *history_serialize_metrics(History *history, HistoryTime now, const char *boot_id)
{
    HASH_EACH (HistoryMetricRings, object, history->objects) {
        object->saved = 0;
        object->is_saved = FALSE;
    }

    GByteArray *bytes = g_byte_array_sized_new(estimate_history_file_size(history));
    return serialize_unsaved(history, bytes, file_magic, now, boot_id);
}

GBytes *history_serialize_increment(History *history, HistoryTime now, const char *boot_id)
{
    return serialize_unsaved(history, g_byte_array_new(), increment_magic, now, boot_id);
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
static void parse_series(Reader *reader, HistoryRing *ring, HistoryShape shape, int series,
                         int stored)
{
    guint64 sum_bits = read_le(reader, 8);
    guint32 count = (guint32)read_le(reader, 4);
    const guint8 *points = consume_bytes(reader, (size_t)stored * 4);
    if (!points || series < 0)
        return;

    double sum;
    memcpy(&sum, &sum_bits, sizeof sum);
    if (isfinite(sum)) {
        ring->sums[series] = sum;
        ring->counts[series] = count;
    }

    const int first = find_first_stored(ring, shape, stored);
    for (int i = 0; i < stored; i++) {
        const guint32 bits = (guint32)bytes_get_le(points + (size_t)i * 4, 4);
        float value;
        memcpy(&value, &bits, sizeof bits);
        history_points_set(&ring->points[series], shape.length, (first + i) % shape.length,
                           isfinite(value) ? value : NAN);
    }
}

static gboolean parse_history_rings(Reader *reader, HistoryMetricRings *object,
                                    const int *series, size_t series_count, GError **error)
{
    for (int span = 0; span < HISTORY_SPAN_COUNT; span++) {
        HistoryShape shape = history_shapes[object->kind][span];
        HistoryRing *ring = &object->rings[span];
        const int missing = count_points_between(shape, object->saved, object->added);
        guint64 step = read_le(reader, 4), points = read_le(reader, 4);
        if (step != (guint64)shape.step ||
            (points != (guint64)shape.length && points != (guint64)missing))
            return fail_history_file_damaged(error, "a ring buffer has the wrong size");

        /* The current slot is that of the last sample. */
        ring->current = history_slot_at_time(shape, object->added);
        if ((gint64)read_le(reader, 8) != ring->current)
            return fail_history_file_damaged(error,
                                             "a ring's position does not match its time");

        for (size_t i = 0; i < series_count; i++)
            parse_series(reader, ring, shape, series[i], (int)points);
    }

    if (reader->broken)
        return fail_history_file_damaged(error, "it is truncated");

    object->saved = object->added;
    object->is_saved = TRUE;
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

/* Continues the object of that name in `earlier`, if there is one, and takes it from there. */
static gboolean parse_node_or_guest_history(Reader *reader, History *history,
                                            GHashTable *earlier, gint64 time, GError **error)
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

    HistoryMetricRings *object = g_hash_table_lookup(earlier, key);
    if (object && object->kind == kind && object->added <= added) {
        g_autofree char *earlier_key = NULL;
        g_hash_table_steal_extended(earlier, key, (gpointer *)&earlier_key, NULL);
        object->added = added;
    } else {
        object = history_metric_rings_new((HistoryKind)kind, added);
    }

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

static gboolean check_history_file_header(const guint8 *data, size_t length, const char *magic,
                                          GError **error)
{
    if (length < HEADER_SIZE || memcmp(data, magic, MAGIC_SIZE) != 0)
        return fail_history_file_damaged(error, "it has no valid header");

    Reader reader = {.at = data + MAGIC_SIZE, .left = length - MAGIC_SIZE};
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

/* Applies a file or an increment, whose header has been checked. Its records begin at `start`.
 */
static gboolean apply_records(History *history, const guint8 *data, size_t length, size_t start,
                              HistoryTime now, const char *boot_id, GError **error)
{
    Reader reader = {.at = data + RECORDS_AT, .left = length - RECORDS_AT};
    guint64 records = read_le(&reader, 4);
    (void)consume_bytes(&reader, 8);
    history->checksum = read_le(&reader, 8);
    gint64 time = (gint64)read_le(&reader, 8);
    gint64 saved_up = (gint64)read_le(&reader, 8), saved_wall = (gint64)read_le(&reader, 8);
    const guint8 *id = consume_bytes(&reader, BOOT_ID_SIZE);
    if (!id || time < HISTORY_TIME_MIN || time > HISTORY_TIME_MAX / 2)
        return fail_history_file_damaged(error, "its timestamp is invalid");

    size_t id_length = strnlen((const char *)id, BOOT_ID_SIZE);
    gboolean same_boot = id_length && id_length == strlen(boot_id) &&
                         memcmp(id, boot_id, id_length) == 0 && now.up >= saved_up;
    history->base =
        time + ms_since_history_saved(saved_up, saved_wall, same_boot, now) - now.up;

    g_autoptr(GHashTable) earlier = history->objects;
    history->objects = g_hash_table_new_similar(earlier);
    history->removals++;

    reader = (Reader){.at = data + start, .left = length - start};
    for (guint64 i = 0; i < records; i++)
        if (!parse_node_or_guest_history(&reader, history, earlier, time, error))
            return FALSE;
    if (reader.left)
        return fail_history_file_damaged(error, "it has data after its last record");
    return TRUE;
}

History *history_deserialize_metrics(const guint8 *data, size_t length, HistoryTime now,
                                     const char *boot_id, GError **error)
{
    if (!check_history_file_header(data, length, file_magic, error))
        return NULL;

    g_autoptr(History) history = history_new_for_metrics(now);
    if (!apply_records(history, data, length, HEADER_SIZE, now, boot_id, error))
        return NULL;
    return g_steal_pointer(&history);
}

/* Returns the content of the frame that `data` begins with, or NULL if there is no whole one.
 */
static GBytes *decompress_frame(const guint8 *data, size_t length, size_t *frame_length)
{
    const size_t frame = ZSTD_findFrameCompressedSize(data, length);
    if (ZSTD_isError(frame))
        return NULL;

    const guint64 size = ZSTD_getFrameContentSize(data, frame); /* its errors are huge */
    if (size > HISTORY_FILE_MAX)
        return NULL;

    g_autofree guint8 *content = g_malloc(size);
    if (ZSTD_decompress(content, size, data, frame) != size)
        return NULL;

    *frame_length = frame;
    return g_bytes_new_take(g_steal_pointer(&content), size);
}

static gboolean is_next_increment(const History *history, const guint8 *data, size_t length)
{
    if (length < INCREMENT_HEADER_SIZE)
        return FALSE;
    if (!check_history_file_header(data, length, increment_magic, NULL))
        return FALSE;
    return bytes_get_le(data + HEADER_SIZE, 8) == history->checksum;
}

gboolean history_replay_journal(History *history, const guint8 *data, size_t length,
                                HistoryTime now, const char *boot_id, HistoryJournal *journal,
                                GError **error)
{
    HistoryJournal valid = {0};
    while (valid.length < length) {
        size_t frame_length = 0;
        g_autoptr(GBytes) increment =
            decompress_frame(data + valid.length, length - valid.length, &frame_length);
        if (!increment)
            break;

        size_t size;
        const guint8 *content = g_bytes_get_data(increment, &size);
        if (!is_next_increment(history, content, size))
            break;

        if (!apply_records(history, content, size, INCREMENT_HEADER_SIZE, now, boot_id, error))
            return FALSE;
        valid.length += frame_length;
        valid.increments++;
    }

    *journal = valid;
    return TRUE;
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

static gboolean write_durably_at(int directory, const char *name, const guint8 *data,
                                 size_t length, off_t offset)
{
    g_auto(Descriptor) file =
        openat(directory, name, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
    if (file < 0)
        return FALSE;

    if (!io_write_all_at(file, data, length, offset))
        return FALSE;
    return fdatasync(file) == 0;
}

gboolean history_journal_append(int directory, const char *name, GBytes *increment,
                                HistoryJournal *journal, GError **error)
{
    size_t size;
    const guint8 *content = g_bytes_get_data(increment, &size);
    g_autofree guint8 *frame = g_malloc(ZSTD_compressBound(size));
    const size_t length = ZSTD_compress(frame, ZSTD_compressBound(size), content, size, 1);
    if (ZSTD_isError(length))
        return wire_fail(error, WIRE_ERROR_STORAGE, "can't compress the history for %s: %s",
                         name, ZSTD_getErrorName(length));

    if (journal->length + length > HISTORY_FILE_MAX)
        return wire_fail(error, WIRE_ERROR_LIMIT, "%s would be larger than %u bytes", name,
                         HISTORY_FILE_MAX);

    if (journal->length == 0) {
        if (!io_replace_file(directory, name, frame, length, 0640, TRUE))
            return fail_with_errno(error, "write", name);
    } else {
        if (!write_durably_at(directory, name, frame, length, (off_t)journal->length))
            return fail_with_errno(error, "append to", name);
    }

    journal->length += length;
    journal->increments++;
    return TRUE;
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
