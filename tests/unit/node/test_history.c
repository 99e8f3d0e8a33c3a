#include "backend/base/bytes.h"
#include "backend/base/each.h"
#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/node/history.h"
#include "backend/node/history_ring.h"

#include <fcntl.h>
#include <glib/gstdio.h>
#include <math.h>
#include <string.h>
#include <unistd.h>

#define MS  G_GINT64_CONSTANT(1000)
#define DAY G_GINT64_CONSTANT(86400)
/* A minute's beginning that is also a beginning of every longer slot. */
#define WALL (G_GINT64_CONSTANT(1795392000) * MS)

static HistoryTime at(gint64 seconds)
{
    return (HistoryTime){.up = (1000 + seconds) * MS, .wall = WALL + seconds * MS};
}

static HistoryTime later(HistoryTime time, gint64 ms)
{
    return (HistoryTime){.up = time.up + ms, .wall = time.wall + ms};
}

static void add_node(History *history, HistoryTime time, double cpu)
{
    double values[HISTORY_NODE_COUNT];
    for (int i = 0; i < HISTORY_NODE_COUNT; i++)
        values[i] = NAN;
    values[HISTORY_NODE_CPU] = cpu;

    g_autoptr(GError) error = NULL;
    g_assert_true(
        history_add_metrics(history, HISTORY_NODE, "node1", NULL, time, values, &error));
    g_assert_no_error(error);
}

static HistoryResult query(History *history, HistorySpan span, gint64 since, HistoryTime now)
{
    HistoryResult result;
    g_autoptr(GError) error = NULL;
    g_assert_true(history_query_metrics(history, "node1", span, since, now, &result, &error));
    g_assert_no_error(error);
    g_assert_cmpuint(result.series, ==, HISTORY_NODE_COUNT);
    return result;
}

static float cpu_at(const HistoryResult *result, size_t point)
{
    g_assert_cmpuint(point, <, result->points);
    return result->values[HISTORY_NODE_CPU * result->points + point];
}

static void test_points_and_since(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    for (int i = 0; i < 10; i++)
        add_node(history, later(at(i), 5), i);
    HistoryResult result = query(history, HISTORY_HOUR, 0, later(at(9), 500));
    g_assert_cmpint(result.step, ==, 1);
    g_assert_cmpuint(result.points, ==, 9); /* the tenth second is not over */
    g_assert_cmpint(result.start, ==, WALL / MS);
    for (size_t i = 0; i < 9; i++)
        g_assert_cmpfloat(cpu_at(&result, i), ==, (float)i);
    g_assert_true(isnan(result.values[HISTORY_NODE_LOAD * result.points]));
    history_result_clear(&result);

    result = query(history, HISTORY_HOUR, WALL / MS + 6, later(at(9), 500));
    g_assert_cmpuint(result.points, ==, 2);
    g_assert_cmpint(result.start, ==, WALL / MS + 7);
    g_assert_cmpfloat(cpu_at(&result, 0), ==, 7);
    history_result_clear(&result);

    static const gint64 beyond[] = {WALL / MS + 100, G_MAXINT64};
    for (size_t i = 0; i < G_N_ELEMENTS(beyond); i++) {
        result = query(history, HISTORY_HOUR, beyond[i], later(at(9), 500));
        g_assert_cmpuint(result.points, ==, 0);
        history_result_clear(&result);
    }
    result = query(history, HISTORY_HOUR, G_MININT64, later(at(9), 500));
    g_assert_cmpuint(result.points, ==, 9);
    history_result_clear(&result);
}

static void test_wider_points(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    for (int i = 0; i < 12; i++)
        add_node(history, later(at(i), 5), i == 4 || (i >= 5 && i < 8) ? NAN : i);

    HistoryResult result = query(history, HISTORY_HOUR, 0, later(at(11), 500));
    g_assert_cmpuint(result.points, ==, 11);

    history_downsample(&result, 1);
    g_assert_cmpuint(result.points, ==, 11);

    /* Seconds 2 to 4, 5 to 7 and 8 to 10; the newest are whole. */
    history_downsample(&result, 3);
    g_assert_cmpint(result.step, ==, 3);
    g_assert_cmpint(result.start, ==, WALL / MS + 2);
    g_assert_cmpuint(result.points, ==, 3);
    g_assert_cmpfloat(cpu_at(&result, 0), ==, 2.5f);
    g_assert_true(isnan(cpu_at(&result, 1)));
    g_assert_cmpfloat(cpu_at(&result, 2), ==, 9);
    g_assert_true(isnan(result.values[HISTORY_NODE_LOAD * result.points]));

    /* More than there is. */
    history_downsample(&result, 86400);
    g_assert_cmpuint(result.points, ==, 0);
    history_result_clear(&result);
}

static void test_late_tick_is_no_gap(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    add_node(history, later(at(0), 990), 1);
    add_node(history, later(at(2), 10), 3); /* 1.02 s later: no tick fell into second 1 */
    add_node(history, later(at(5), 0), 5);  /* three seconds: seconds 3 and 4 are a gap */
    add_node(history, later(at(6), 0), 6);

    HistoryResult result = query(history, HISTORY_HOUR, 0, at(6));
    g_assert_cmpuint(result.points, ==, 6);
    g_assert_cmpfloat(cpu_at(&result, 1), ==, 3);
    g_assert_cmpfloat(cpu_at(&result, 2), ==, 3);
    g_assert_true(isnan(cpu_at(&result, 3)));
    g_assert_true(isnan(cpu_at(&result, 4)));
    g_assert_cmpfloat(cpu_at(&result, 5), ==, 5);
    history_result_clear(&result);
}

static void test_silence_is_a_gap(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    add_node(history, at(0), 1);
    add_node(history, at(1), 2);

    HistoryResult result = query(history, HISTORY_HOUR, 0, at(10));
    g_assert_cmpuint(result.points, ==, 10);
    g_assert_cmpfloat(cpu_at(&result, 1), ==, 2);
    g_assert_true(isnan(cpu_at(&result, 9)));
    history_result_clear(&result);

    /* After a month all is gone. */
    result = query(history, HISTORY_MONTH, 0, at(40 * DAY));
    g_assert_cmpuint(result.points, ==, 0);
    history_result_clear(&result);
}

/* Two hours at one a second, with a gap of ten minutes in the middle. */
static void test_consolidation(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    for (int i = 0; i < 7200; i++)
        if (i < 3000 || i >= 3600)
            add_node(history, at(i), i % 60 < 30 ? 10 : NAN);

    HistoryResult result = query(history, HISTORY_HOUR, 0, at(7199));
    g_assert_cmpuint(result.points, ==, 3599); /* second 3599 is in the gap */
    history_result_clear(&result);

    result = query(history, HISTORY_DAY, 0, at(7199));
    g_assert_cmpint(result.step, ==, 60);
    g_assert_cmpuint(result.points, ==, 119);
    g_assert_cmpfloat(cpu_at(&result, 0), ==, 10); /* the average of what was known */
    for (size_t i = 50; i < 60; i++)
        g_assert_true(isnan(cpu_at(&result, i)));
    g_assert_cmpfloat(cpu_at(&result, 60), ==, 10);
    history_result_clear(&result);

    result = query(history, HISTORY_MONTH, 0, at(7199));
    g_assert_cmpuint(result.points, ==, 3);
    history_result_clear(&result);
}

static void test_full_ring(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    for (int i = 0; i < 8000; i++)
        add_node(history, at(i), i);

    HistoryResult result = query(history, HISTORY_HOUR, 0, at(7999));
    g_assert_cmpuint(result.points, ==, 3600);
    g_assert_cmpint(result.start, ==, WALL / MS + 7999 - 3600);
    g_assert_cmpfloat(cpu_at(&result, 0), ==, 7999 - 3600);
    g_assert_cmpfloat(cpu_at(&result, 3599), ==, 7998);
    history_result_clear(&result);
}

/* The wall clock is set by this much after a minute: points keep their age. */
static void check_clock_jump(gint64 jump)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    for (int i = 0; i < 120; i++) {
        HistoryTime time = at(i);
        if (i >= 60)
            time.wall += jump * MS;
        add_node(history, time, i);
    }

    HistoryTime now = at(120);
    now.wall += jump * MS;
    HistoryResult result = query(history, HISTORY_HOUR, 0, now);
    g_assert_cmpuint(result.points, ==, 119);
    g_assert_cmpint(result.start, ==, WALL / MS + jump);
    for (size_t i = 0; i < result.points; i++)
        g_assert_cmpfloat(cpu_at(&result, i), ==, (float)i);
    history_result_clear(&result);
}

static void test_clock_jumps(void)
{
    check_clock_jump(3600);
    check_clock_jump(-3600);
    check_clock_jump(G_GINT64_CONSTANT(-1795000000));
    check_clock_jump(G_GINT64_CONSTANT(1) << 40);
}

static void test_clock_of_1970(void)
{
    HistoryTime start = {.up = 5 * MS, .wall = 7 * MS};
    g_autoptr(History) history = history_new_for_metrics(start);
    for (int i = 0; i < 5; i++)
        add_node(history, later(start, MS * i), i);

    HistoryResult result = query(history, HISTORY_HOUR, -1000, later(start, 4 * MS));
    g_assert_cmpuint(result.points, ==, 4);
    g_assert_cmpint(result.start, ==, 7);
    history_result_clear(&result);
}

/* Such a series is stored in another way, until its second value. */
static void test_single_value(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    const HistoryTime end = at(4000); /* the ring wraps, and gaps replace values */
    for (int i = 0; i <= 4000; i++)
        add_node(history, at(i), i % 7 == 0 ? NAN : 5);

    const HistoryMetricRings *node = g_hash_table_lookup(history->objects, "node1");
    g_assert_null(node->rings[HISTORY_HOUR].points[HISTORY_NODE_CPU].values);
    HistoryResult before = query(history, HISTORY_HOUR, 0, end);
    g_assert_cmpuint(before.points, ==, 3600);
    for (size_t i = 0; i < before.points; i++)
        g_assert_true((400 + i) % 7 == 0 ? isnan(cpu_at(&before, i)) : cpu_at(&before, i) == 5);

    add_node(history, at(4001), 6);
    add_node(history, at(4002), 6);
    HistoryResult after = query(history, HISTORY_HOUR, 0, at(4002));
    g_assert_cmpmem(after.values, 3598 * sizeof(float), before.values + 2,
                    3598 * sizeof(float));
    g_assert_cmpfloat(cpu_at(&after, 3599), ==, 6);

    history_result_clear(&before);
    history_result_clear(&after);
}

static History *reload(History *history, HistoryTime saved, const char *saved_boot,
                       HistoryTime loaded, const char *loaded_boot)
{
    g_autoptr(GBytes) bytes = history_serialize_metrics(history, saved, saved_boot);
    size_t length;
    const guint8 *data = g_bytes_get_data(bytes, &length);

    g_autoptr(GError) error = NULL;
    History *again = history_deserialize_metrics(data, length, loaded, loaded_boot, &error);
    g_assert_no_error(error);
    return again;
}

static void test_save_and_load(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    for (int i = 0; i < 90; i++)
        add_node(history, at(i), i);

    /* The agent was away for ten seconds, and the clock was set meanwhile. */
    HistoryTime loaded = at(100);
    loaded.wall += 3600 * MS;
    g_autoptr(History) again = reload(history, at(90), "boot-a", loaded, "boot-a");
    for (int i = 100; i < 130; i++)
        add_node(again, later(loaded, (i - 100) * MS), i);

    HistoryTime now = later(loaded, 30 * MS);
    HistoryResult result = query(again, HISTORY_HOUR, 0, now);
    g_assert_cmpuint(result.points, ==, 129);
    g_assert_cmpint(result.start, ==, WALL / MS + 3600);
    g_assert_cmpfloat(cpu_at(&result, 89), ==, 89); /* the second that was under way */
    g_assert_true(isnan(cpu_at(&result, 95)));
    g_assert_cmpfloat(cpu_at(&result, 100), ==, 100);
    history_result_clear(&result);

    /* The minute that was under way goes on: seconds 60 to 89 and 100 to 119. */
    result = query(again, HISTORY_DAY, 0, now);
    g_assert_cmpuint(result.points, ==, 2);
    g_assert_cmpfloat_with_epsilon(cpu_at(&result, 1), (74.5 * 30 + 109.5 * 20) / 50, 1e-3);
    history_result_clear(&result);
}

static void test_load_after_reboot(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    for (int i = 0; i < 90; i++)
        add_node(history, at(i), i);

    HistoryTime off = {.up = 20 * MS, .wall = at(190).wall};
    g_autoptr(History) forth = reload(history, at(90), "boot-a", off, "boot-b");
    HistoryResult result = query(forth, HISTORY_HOUR, 0, off);
    g_assert_cmpint(result.start, ==, WALL / MS);
    g_assert_cmpuint(result.points, ==, 190);
    history_result_clear(&result);

    /* A machine whose clock went back: the past ends now. */
    HistoryTime back = {.up = 20 * MS, .wall = 0};
    g_autoptr(History) past = reload(history, at(90), "boot-a", back, "boot-b");
    result = query(past, HISTORY_HOUR, -100000, back);
    g_assert_cmpuint(result.points, ==, 89);
    g_assert_cmpint(result.start, ==, -90);
    history_result_clear(&result);
}

static void test_size(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    add_node(history, at(0), 1);
    double values[HISTORY_GUEST_COUNT] = {1, 2, 3, 4, 5, 6, 7};
    for (int i = 0; i < 50; i++) {
        g_autofree char *name = g_strdup_printf("vm/%d", 100 + i);
        g_assert_true(
            history_add_metrics(history, HISTORY_GUEST, name, NULL, at(0), values, NULL));
    }

    g_autoptr(GBytes) bytes = history_serialize_metrics(history, at(1), "boot");
    g_assert_cmpuint(g_bytes_get_size(bytes), <, 4u << 20);

    g_autoptr(GError) error = NULL;
    g_assert_false(
        history_add_metrics(history, HISTORY_NODE, "vm/100", NULL, at(1), values, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_CONFLICT);

    /* A guest that was silent for a month is not saved; the limit is kept. */
    g_autoptr(GBytes) empty = history_serialize_metrics(history, at(32 * DAY), "boot");
    g_assert_cmpuint(g_bytes_get_size(empty), <, 200);

    for (int i = 0; i < HISTORY_OBJECTS_MAX; i++) {
        g_autofree char *name = g_strdup_printf("vm/%d", 100 + i);
        g_assert_true(
            history_add_metrics(history, HISTORY_GUEST, name, NULL, at(0), values, NULL));
    }
    g_clear_error(&error);
    g_assert_false(
        history_add_metrics(history, HISTORY_GUEST, "vm/99999", NULL, at(0), values, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_LIMIT);

    g_autoptr(GBytes) full = history_serialize_metrics(history, at(1), "boot");
    g_assert_cmpuint(g_bytes_get_size(full), <, HISTORY_FILE_MAX);
}

/* A place that was kept is no longer used when what it led to has gone. */
static void test_place(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    double values[HISTORY_GUEST_COUNT] = {1, 2, 3, 4, 5, 6, 7};
    HistoryCursor cursor = {0};
    HistoryResult result = {0};

    for (gint64 i = 0; i < 3; i++) {
        g_assert_true(history_add_metrics(history, HISTORY_GUEST, "vm/100", &cursor, at(i * 10),
                                          values, NULL));
        g_assert_nonnull(cursor.object);
    }
    g_assert_true(
        history_query_metrics(history, "vm/100", HISTORY_HOUR, 0, at(30), &result, NULL));
    g_assert_cmpuint(result.points, ==, 2);
    history_result_clear(&result);

    history_remove_object_metrics(history, "vm/100");
    g_assert_false(
        history_query_metrics(history, "vm/100", HISTORY_HOUR, 0, at(30), &result, NULL));

    for (gint64 i = 3; i < 5; i++)
        g_assert_true(history_add_metrics(history, HISTORY_GUEST, "vm/100", &cursor, at(i * 10),
                                          values, NULL));
    g_assert_true(
        history_query_metrics(history, "vm/100", HISTORY_HOUR, 0, at(50), &result, NULL));
    g_assert_cmpuint(result.points, ==, 1);
    history_result_clear(&result);

    /* So does saving, which drops what was silent for a month. */
    g_autoptr(GBytes) bytes = history_serialize_metrics(history, at(40 * DAY), "boot");
    g_assert_true(history_add_metrics(history, HISTORY_GUEST, "vm/100", &cursor, at(40 * DAY),
                                      values, NULL));
    g_assert_true(
        history_query_metrics(history, "vm/100", HISTORY_HOUR, 0, at(40 * DAY), &result, NULL));
    g_assert_cmpuint(result.points, ==, 0);
    history_result_clear(&result);
}

static void test_damage(void)
{
    g_autoptr(History) history = history_new_for_metrics(at(0));
    double values[HISTORY_GUEST_COUNT] = {1, 2, 3, 4, 5, 6, 7};
    g_assert_true(
        history_add_metrics(history, HISTORY_GUEST, "vm/100", NULL, at(0), values, NULL));
    g_autoptr(GBytes) bytes = history_serialize_metrics(history, at(1), "boot");
    size_t length;
    const guint8 *data = g_bytes_get_data(bytes, &length);

    for (size_t cut = 0; cut < length; cut += cut < 200 ? 1 : 997) {
        g_autoptr(GError) error = NULL;
        g_assert_null(history_deserialize_metrics(data, cut, at(1), "boot", &error));
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_STORAGE);
    }

    g_autofree guint8 *copy = g_memdup2(data, length);
    for (size_t place = 0; place < length; place += place < 300 ? 1 : 991) {
        copy[place] ^= 0x10;
        g_autoptr(GError) error = NULL;
        g_assert_null(history_deserialize_metrics(copy, length, at(1), "boot", &error));
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_STORAGE);
        copy[place] ^= 0x10;
    }
}

static void put(GByteArray *bytes, guint64 number, guint size)
{
    number = GUINT64_TO_LE(number);
    g_byte_array_append(bytes, (const guint8 *)&number, size);
}

/* Appends the record of vm/100 as 0.5.0 wrote it. Each point of series N is N + 1. */
static void put_old_guest(GByteArray *file, gint64 time)
{
    static const char names[] =
        "\3cpu\10mem_used\7mem_rss\11disk_read\12disk_write\6net_in\7net_out";
    static const HistoryShape shapes[] = {{10, 360}, {300, 288}, {7200, 372}};
    g_byte_array_append(file, (const guint8 *)"\1\7\6\0vm/100", 10);
    put(file, (guint64)time, 8);
    g_byte_array_append(file, (const guint8 *)names, sizeof names - 1);

    for (size_t span = 0; span < G_N_ELEMENTS(shapes); span++) {
        put(file, (guint64)shapes[span].step, 4);
        put(file, (guint64)shapes[span].length, 4);
        put(file, (guint64)(time / 1000 / shapes[span].step), 8);
        for (int series = 0; series < 7; series++) {
            const float value = (float)series + 1;
            guint32 bits;
            memcpy(&bits, &value, sizeof bits);
            put(file, 0, 8);
            put(file, 0, 4);
            for (int point = 0; point < shapes[span].length; point++)
                put(file, bits, 4);
        }
    }
}

static void test_guest_without_waits(void)
{
    g_autoptr(History) empty = history_new_for_metrics(at(0));
    g_autoptr(GByteArray) file =
        g_bytes_unref_to_array(history_serialize_metrics(empty, at(0), "boot"));
    put_old_guest(file, history_to_monotonic_time(empty, at(0)));
    bytes_put_le(file->data + 12, 4, 1);
    bytes_put_le(file->data + 16, 8, file->len);
    bytes_put_le(file->data + 24, 8, history_metrics_file_checksum(file->data, file->len));

    g_autoptr(History) history =
        history_deserialize_metrics(file->data, file->len, at(0), "boot", NULL);
    g_assert_nonnull(history);

    static const struct {
        gint64 age;
        int step;
    } times[] = {{600, 10}, {7200, 300}, {3 * DAY, 7200}};
    for (size_t i = 0; i < G_N_ELEMENTS(times); i++) {
        const gint64 then = at(0).wall / 1000 - times[i].age;
        double means[HISTORY_SERIES_MAX];
        g_assert_cmpint(history_average_metrics(history, "vm/100", then, then, at(0), means),
                        ==, times[i].step);
        for (int series = 0; series < HISTORY_GUEST_COUNT; series++)
            g_assert_true(series < 7 ? means[series] == series + 1 : isnan(means[series]));
    }
}

/* ---- the journal ---- */

/* A history that is saved as the agent does it. */
typedef struct {
    char *path;
    int directory;
    History *history;
    GBytes *file;
    HistoryJournal journal;
    gint64 second;
} Saved;

static void saved_begin(Saved *saved, gconstpointer unused)
{
    saved->path = g_dir_make_tmp("history-XXXXXX", NULL);
    g_assert_nonnull(saved->path);
    saved->directory = open(saved->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    saved->history = history_new_for_metrics(at(0));
    saved->file = history_serialize_metrics(saved->history, at(0), "boot");
}

static void saved_end(Saved *saved, gconstpointer unused)
{
    g_assert_cmpint(unlinkat(saved->directory, "journal", 0), ==, 0);
    (void)close(saved->directory);
    g_assert_cmpint(g_rmdir(saved->path), ==, 0);

    g_free(saved->path);
    history_free(saved->history);
    g_bytes_unref(saved->file);
}

static void add_random(Saved *saved, const char *name)
{
    double values[HISTORY_SERIES_MAX];
    for (int i = 0; i < HISTORY_SERIES_MAX; i++)
        values[i] = g_test_rand_int_range(0, 10) ? g_test_rand_double() : NAN;
    values[1] = 0;

    const HistoryKind kind = g_str_equal(name, "node1") ? HISTORY_NODE : HISTORY_GUEST;
    g_assert_true(
        history_add_metrics(saved->history, kind, name, NULL, at(saved->second), values, NULL));
}

static void add_for(Saved *saved, const char *name, int seconds)
{
    for (int i = 0; i < seconds; i++, saved->second++)
        add_random(saved, name);
}

static void append(Saved *saved)
{
    g_autoptr(GError) error = NULL;
    g_autoptr(GBytes) increment =
        history_serialize_increment(saved->history, at(saved->second), "boot");
    (void)history_journal_append(saved->directory, "journal", increment, &saved->journal,
                                 &error);
    g_assert_no_error(error);
}

static History *replay(GBytes *file, const guint8 *data, size_t length, HistoryTime now,
                       const char *boot, HistoryJournal *journal)
{
    g_autoptr(GError) error = NULL;
    History *history = history_deserialize_metrics(g_bytes_get_data(file, NULL),
                                                   g_bytes_get_size(file), now, boot, &error);
    g_assert_no_error(error);

    (void)history_replay_journal(history, data, length, now, boot, journal, &error);
    g_assert_no_error(error);
    return history;
}

static History *load(Saved *saved, HistoryTime now, const char *boot)
{
    g_autoptr(GBytes) bytes = history_file_read(saved->directory, "journal", NULL);
    g_assert_nonnull(bytes);
    return replay(saved->file, g_bytes_get_data(bytes, NULL), g_bytes_get_size(bytes), now,
                  boot, &saved->journal);
}

static void assert_same_points(const HistoryPoints *points, const HistoryPoints *expected,
                               int length)
{
    for (int i = 0; i < length; i++) {
        const float value = history_points_get(points, i),
                    wanted = history_points_get(expected, i);
        g_assert_true(isnan(wanted) ? isnan(value) : value == wanted);
    }
}

static void assert_same_history(const History *history, const History *expected)
{
    g_assert_cmpint(history->base, ==, expected->base);
    g_assert_cmpuint(g_hash_table_size(history->objects), ==,
                     g_hash_table_size(expected->objects));
    HASH_EACH (const HistoryMetricRings, wanted, expected->objects) {
        const HistoryMetricRings *object =
            g_hash_table_lookup(history->objects, HASH_KEY(wanted));
        g_assert_nonnull(object);
        g_assert_cmpint(object->added, ==, wanted->added);

        for (int span = 0; span < HISTORY_SPAN_COUNT; span++) {
            const HistoryRing *ring = &object->rings[span], *other = &wanted->rings[span];
            g_assert_cmpint(ring->current, ==, other->current);
            g_assert_cmpmem(ring->sums, sizeof ring->sums, other->sums, sizeof other->sums);
            g_assert_cmpmem(ring->counts, sizeof ring->counts, other->counts,
                            sizeof other->counts);
            for (size_t series = 0; series < history_series_count(wanted->kind); series++)
                assert_same_points(&ring->points[series], &other->points[series],
                                   history_shapes[wanted->kind][span].length);
        }
    }
}

/* Guests come, pause, go and return, over times that wrap each ring. */
static void test_journal_is_exact(Saved *saved, gconstpointer unused)
{
    static const char *const names[] = {"node1", "vm/100", "vm/101", "ct/102"};
    static const int pauses[] = {0, 0, 0, 1, 15, 400, 3599, 3600, 8000, 2 * DAY, 12 * DAY};
    for (int round = 0; round < 50; round++) {
        for (int step = g_test_rand_int_range(0, 6); step > 0; step--) {
            const char *name = names[g_test_rand_int_range(0, G_N_ELEMENTS(names))];
            if (g_test_rand_int_range(0, 12) == 0)
                history_remove_object_metrics(saved->history, name);

            saved->second += pauses[g_test_rand_int_range(0, G_N_ELEMENTS(pauses))];
            add_for(saved, name, g_test_rand_int_range(0, 700));
        }
        if (g_test_rand_bit())
            add_random(saved, "vm/100"); /* in the millisecond of the save */
        append(saved);

        const HistoryJournal written = saved->journal;
        g_autoptr(History) loaded = load(saved, at(saved->second), "boot");
        assert_same_history(loaded, saved->history);
        g_assert_cmpuint(saved->journal.length, ==, written.length);
        g_assert_cmpuint(saved->journal.increments, ==, written.increments);

        if (round % 7 == 3) { /* a crash: go on with what was loaded */
            history_free(saved->history);
            saved->history = g_steal_pointer(&loaded);
        }
        if (round % 20 == 19) {
            g_bytes_unref(saved->file);
            saved->file = history_serialize_metrics(saved->history, at(saved->second), "boot");

            /* The journal that was left adds nothing to the new file. */
            g_autoptr(History) whole = load(saved, at(saved->second), "boot");
            assert_same_history(whole, saved->history);
            g_assert_cmpuint(saved->journal.length, ==, 0);
        }
    }
}

/* A power cut leaves a part of the last increment, or other bytes in its place. */
static void test_journal_torn(Saved *saved, gconstpointer unused)
{
    add_for(saved, "node1", 100);
    append(saved);
    const size_t first = saved->journal.length;
    g_autoptr(History) expected = load(saved, at(300), "boot");

    add_for(saved, "node1", 100);
    append(saved);
    g_autoptr(GByteArray) bytes =
        g_bytes_unref_to_array(history_file_read(saved->directory, "journal", NULL));

    for (size_t cut = first; cut < bytes->len; cut += cut < first + 20 ? 1 : 397) {
        HistoryJournal journal;
        g_autoptr(History) shortened =
            replay(saved->file, bytes->data, cut, at(300), "boot", &journal);
        assert_same_history(shortened, expected);
        g_assert_cmpuint(journal.length, ==, first);
    }

    memset(bytes->data + first + (bytes->len - first) / 2, 0x5a, 64);
    g_assert_true(
        io_replace_file(saved->directory, "journal", bytes->data, bytes->len, 0600, FALSE));
    g_clear_pointer(&saved->history, history_free);
    saved->history = load(saved, at(300), "boot");
    assert_same_history(saved->history, expected);

    /* The next increment takes its place, though it is shorter. */
    saved->second = 300;
    add_for(saved, "node1", 10);
    append(saved);
    g_autoptr(History) continued = load(saved, at(310), "boot");
    assert_same_history(continued, saved->history);
}

/* After a reboot the points keep their time of day, and what was not saved is a gap. */
static void test_journal_after_reboot(Saved *saved, gconstpointer unused)
{
    for (; saved->second < 100; saved->second++)
        add_node(saved->history, at(saved->second), (double)saved->second);
    append(saved);

    const HistoryTime on = {.up = 20 * MS, .wall = at(500).wall};
    g_autoptr(History) loaded = load(saved, on, "another boot");
    HistoryResult result = query(loaded, HISTORY_HOUR, 0, on);
    g_assert_cmpint(result.start, ==, WALL / MS);
    g_assert_cmpuint(result.points, ==, 500);
    for (size_t i = 0; i < result.points; i++)
        g_assert_true(i < 100 ? cpu_at(&result, i) == (float)i : isnan(cpu_at(&result, i)));
    history_result_clear(&result);
}

/* It holds the new points, and next to nothing of a guest that is off. */
static void test_journal_size(Saved *saved, gconstpointer unused)
{
    add_for(saved, "vm/100", 4000);
    append(saved);

    const size_t before = saved->journal.length;
    add_for(saved, "vm/100", 600);
    append(saved);
    const size_t running = saved->journal.length;
    g_assert_cmpuint(running - before, <, sizeof(float) * HISTORY_GUEST_COUNT * 60 + 1024);

    saved->second += 600;
    append(saved);
    g_assert_cmpuint(saved->journal.length - running, <, 200);

    g_autoptr(GError) error = NULL;
    g_autoptr(GBytes) increment =
        history_serialize_increment(saved->history, at(saved->second), "boot");
    HistoryJournal full = {.length = HISTORY_FILE_MAX - 1};
    g_assert_false(
        history_journal_append(saved->directory, "journal", increment, &full, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_LIMIT);
}

static void test_file(void)
{
    g_autoptr(GError) error = NULL;
    g_autofree char *path = g_dir_make_tmp("history-XXXXXX", &error);
    g_assert_no_error(error);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    g_assert_null(history_file_read(directory, "history", &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
    g_clear_error(&error);

    g_autoptr(History) history = history_new_for_metrics(at(0));
    add_node(history, at(0), 1);
    for (int i = 0; i < 2; i++) {
        g_autoptr(GBytes) bytes = history_serialize_metrics(history, at(1), "boot");
        g_assert_true(history_file_write(directory, "history", bytes, &error));
        g_autoptr(GBytes) again = history_file_read(directory, "history", &error);
        g_assert_no_error(error);
        g_assert_true(g_bytes_equal(bytes, again));
    }

    /* Nothing is written through a symbolic link, and nothing is left behind. */
    g_assert_cmpint(symlinkat("/nowhere/else", directory, "link.new"), ==, 0);
    g_autoptr(GBytes) none = g_bytes_new_static("", 0);
    g_assert_false(history_file_write(directory, "link", none, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_STORAGE);

    g_assert_cmpint(unlinkat(directory, "link.new", 0), ==, 0);
    g_assert_cmpint(unlinkat(directory, "history", 0), ==, 0);
    (void)close(directory);
    g_assert_cmpint(g_rmdir(path), ==, 0);
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/history/points-and-since", test_points_and_since);
    g_test_add_func("/history/wider-points", test_wider_points);
    g_test_add_func("/history/late-tick", test_late_tick_is_no_gap);
    g_test_add_func("/history/silence", test_silence_is_a_gap);
    g_test_add_func("/history/consolidation", test_consolidation);
    g_test_add_func("/history/full-ring", test_full_ring);
    g_test_add_func("/history/clock-jumps", test_clock_jumps);
    g_test_add_func("/history/clock-of-1970", test_clock_of_1970);
    g_test_add_func("/history/single-value", test_single_value);
    g_test_add_func("/history/save-and-load", test_save_and_load);
    g_test_add_func("/history/load-after-reboot", test_load_after_reboot);
    g_test_add_func("/history/size", test_size);
    g_test_add_func("/history/place", test_place);
    g_test_add_func("/history/damage", test_damage);
    g_test_add_func("/history/file", test_file);
    g_test_add_func("/history/guest-without-waits", test_guest_without_waits);
    g_test_add("/history/journal-is-exact", Saved, NULL, saved_begin, test_journal_is_exact,
               saved_end);
    g_test_add("/history/journal-torn", Saved, NULL, saved_begin, test_journal_torn, saved_end);
    g_test_add("/history/journal-after-reboot", Saved, NULL, saved_begin,
               test_journal_after_reboot, saved_end);
    g_test_add("/history/journal-size", Saved, NULL, saved_begin, test_journal_size, saved_end);
    return g_test_run();
}
