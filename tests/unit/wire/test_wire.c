#include "backend/base/error.h"
#include "backend/base/pump.h"
#include "backend/wire/channel.h"
#include "backend/wire/message.h"
#include "backend/wire/method.h"
#include "backend/wire/params/backup.h"

#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static void test_request_round_trip(void)
{
    g_autoptr(GError) error = NULL;
    char *line =
        wire_message_format_request(7, "guest.show", json_pack("{s:s}", "guest", "vm/100"));
    g_autoptr(WireMessage) message = wire_message_parse(line, strlen(line), &error);
    free(line);

    g_assert_no_error(error);
    g_assert_cmpint(message->kind, ==, WIRE_REQUEST);
    g_assert_cmpint(message->id, ==, 7);
    g_assert_cmpstr(message->method, ==, "guest.show");
    g_assert_cmpstr(wire_get_string(message->params, "guest", NULL), ==, "vm/100");
}

static void test_failure_keeps_code_and_field(void)
{
    g_autoptr(GError) error = NULL, parse_error = NULL;
    wire_error_set_field(&error, WIRE_ERROR_PARAMS, "guest", "no guest %s", "web1");
    char *line = wire_message_serialize_error(3, error);
    g_autoptr(WireMessage) message = wire_message_parse(line, strlen(line), &parse_error);
    free(line);

    g_assert_no_error(parse_error);
    g_assert_cmpint(message->kind, ==, WIRE_FAILURE);
    g_assert_error(message->error, WIRE_ERROR, WIRE_ERROR_PARAMS);
    g_assert_cmpstr(wire_error_get_field_name(message->error), ==, "guest");
    g_assert_cmpstr(message->error->message, ==, "no guest web1");
}

static void test_bad_messages(void)
{
    static const char *const lines[] = {
        "",
        "x",
        "[]",
        "{}",
        "{\"jsonrpc\":\"1.0\",\"id\":1,\"method\":\"x\"}",
        "{\"jsonrpc\":\"2.0\",\"id\":-1,\"method\":\"x\"}",
        "{\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"x\",\"params\":[]}",
        "{\"jsonrpc\":\"2.0\",\"id\":1}",
        "{\"jsonrpc\":\"2.0\",\"jsonrpc\":\"2.0\",\"id\":1,\"method\":\"x\"}",
    };

    for (size_t i = 0; i < G_N_ELEMENTS(lines); i++) {
        g_autoptr(GError) error = NULL;
        g_assert_null(wire_message_parse(lines[i], strlen(lines[i]), &error));
        g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARSE);
    }

    g_autofree char *deep = g_strnfill(200, '[');
    g_autoptr(GError) error = NULL;
    g_assert_null(wire_message_parse(deep, 200, &error));
    g_assert_error(error, WIRE_ERROR, WIRE_ERROR_PARSE);
}

static void check_params(const char *method, const char *params, const char *bad_field)
{
    g_autoptr(json_t) object = json_loads(params, 0, NULL);
    g_autoptr(GError) error = NULL;
    gboolean fits = wire_method_check_params(wire_method_find(method), object, &error);
    g_assert_cmpint(fits, ==, bad_field == NULL);
    g_assert_cmpstr(wire_error_get_field_name(error), ==, bad_field);
}

static void test_parameters(void)
{
    check_params("guest.shutdown", "{\"guest\":\"vm/100\"}", NULL);
    check_params("guest.shutdown", "{}", "guest");
    check_params("guest.shutdown", "{\"guest\":100}", "guest");
    check_params("guest.shutdown", "{\"guest\":\"a\",\"timeout\":\"5\"}", "timeout");
    check_params("guest.shutdown", "{\"guest\":\"a\",\"timeout\":0}", "timeout");
    check_params("guest.shutdown", "{\"guest\":\"a\",\"then\":\"pray\"}", "then");
    check_params("guest.shutdown", "{\"guest\":\"a\",\"force\":true}", "force");
    check_params("guest.sendkey", "{\"guest\":\"a\",\"keys\":[]}", "keys");
    check_params("guest.sendkey", "{\"guest\":\"a\",\"keys\":[1]}", "keys");
}

static gpointer pump_thread(gpointer user)
{
    const int *ends = user;
    g_assert_true(
        pump_copy_both_ways((PumpEnd){ends[0], ends[0]}, (PumpEnd){ends[1], ends[1]}, NULL));
    return NULL;
}

/* The left's end is passed on, and the right may still answer. */
static void test_pump_half_closed(void)
{
    int left[2], right[2];
    char buffer[8];
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, left), ==, 0);
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, right), ==, 0);
    int ends[] = {left[1], right[1]};
    GThread *thread = g_thread_new("pump", pump_thread, ends);

    g_assert_cmpint(write(left[0], "ask", 3), ==, 3);
    g_assert_cmpint(shutdown(left[0], SHUT_WR), ==, 0);
    g_assert_cmpint(recv(right[0], buffer, 3, MSG_WAITALL), ==, 3);
    g_assert_cmpint(read(right[0], buffer, 1), ==, 0);

    g_assert_cmpint(write(right[0], "answer", 6), ==, 6);
    g_assert_cmpint(recv(left[0], buffer, 6, MSG_WAITALL), ==, 6);

    close(right[0]);
    g_thread_join(thread);
    close(left[0]);
    close(ends[0]);
    close(ends[1]);
}

/* A left that goes away altogether ends it, though the right says nothing. */
static void test_pump_left_gone(void)
{
    int left[2], right[2];
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, left), ==, 0);
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, right), ==, 0);
    int ends[] = {left[1], right[1]};
    GThread *thread = g_thread_new("pump", pump_thread, ends);

    close(left[0]);
    g_thread_join(thread);

    close(right[0]);
    close(ends[0]);
    close(ends[1]);
}

enum { PEERS = 3 };

static int lines_seen[PEERS];

/* Takes longer than a turn has for all. */
static void on_slow_line(const char *line, size_t length, gpointer user)
{
    gint64 end = g_get_monotonic_time() + (gint64)2 * WIRE_TURN;
    while (g_get_monotonic_time() < end)
        ;
    lines_seen[GPOINTER_TO_INT(user)]++;
}

static gboolean count_turn(gpointer turns)
{
    (*(int *)turns)++;
    return G_SOURCE_CONTINUE;
}

/* Something urgent gets its turn after each slow line, and every peer is heard. */
static void test_channel_turns(void)
{
    static const WireChannelEvents events = {.line = on_slow_line};
    static const char line[100 * 1024 - 1]; /* more than is read at once */
    WireChannel *channels[PEERS];
    int peers[PEERS], turns = 0;

    for (int i = 0; i < PEERS; i++) {
        int ends[2];
        g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), ==, 0);
        channels[i] = wire_channel_new(ends[0], &events, GINT_TO_POINTER(i));
        peers[i] = ends[1];
        /* The first has much more to say than the others. */
        for (int part = 0; part < (i ? 1 : 4); part++)
            g_assert_cmpint(send(ends[1], i ? "short\n" : "a\n", i ? 6 : 2, 0), >, 0);
    }
    g_assert_cmpint(send(peers[0], line, sizeof line, MSG_DONTWAIT), >, 0);

    guint urgent = g_idle_add_full(G_PRIORITY_HIGH, count_turn, &turns, NULL);
    g_main_context_iteration(NULL, FALSE);
    g_assert_cmpint(turns, ==, 1);
    g_assert_cmpint(lines_seen[0] + lines_seen[1] + lines_seen[2], ==, 0);
    g_source_remove(urgent);

    for (int turn = 0; turn < PEERS; turn++) {
        g_main_context_iteration(NULL, FALSE);
        for (int i = 0; i < PEERS; i++)
            g_assert_cmpint(lines_seen[i] > 0, ==, i <= turn);
    }

    for (int i = 0; i < PEERS; i++) {
        wire_channel_free(channels[i]);
        close(peers[i]);
    }
}

static void on_closed(const GError *error, gpointer is_closed)
{
    *(gboolean *)is_closed = TRUE;
}

static void test_channel_closes_in_busy_loop(void)
{
    static const WireChannelEvents events = {.closed = on_closed};
    int ends[2];
    g_assert_cmpint(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), ==, 0);

    gboolean is_closed = FALSE;
    WireChannel *channel = wire_channel_new(ends[0], &events, &is_closed);
    close(ends[1]);

    int turns = 0;
    const guint busy = g_idle_add_full(G_PRIORITY_DEFAULT, count_turn, &turns, NULL);
    while (!is_closed && turns < 100)
        g_main_context_iteration(NULL, FALSE);
    g_assert_true(is_closed);

    g_source_remove(busy);
    wire_channel_free(channel);
}

static void test_guest_ids(void)
{
    GuestKind kind;
    int number;
    g_assert_true(guest_id_parse("ct/201", &kind, &number));
    g_assert_cmpint(kind, ==, GUEST_KIND_CT);
    g_assert_cmpint(number, ==, 201);

    static const char *const bad[] = {"", "vm/", "vm/99", "vm/1000000000", "xx/100", "vm/100 "};
    for (size_t i = 0; i < G_N_ELEMENTS(bad); i++)
        g_assert_false(guest_id_parse(bad[i], &kind, &number));
}

static void test_acts(void)
{
    g_assert_null(guest_action_refusal(GUEST_KIND_VM, GUEST_STATE_STOPPED, GUEST_ACTION_START));
    g_assert_cmpstr(
        guest_action_refusal(GUEST_KIND_VM, GUEST_STATE_RUNNING, GUEST_ACTION_START), ==,
        "is running");
    g_assert_nonnull(
        guest_action_refusal(GUEST_KIND_CT, GUEST_STATE_RUNNING, GUEST_ACTION_RESET));

    for (int act = 0; act < GUEST_ACTION_COUNT; act++) {
        GuestAction found;
        g_assert_true(guest_action_from_name(guest_action_name((GuestAction)act), &found));
        g_assert_cmpint(found, ==, act);
        g_assert_null(
            guest_action_refusal(GUEST_KIND_VM, GUEST_STATE_UNKNOWN, (GuestAction)act));
    }
}

static void test_sizes(void)
{
    static const struct {
        const char *method, *parameter, *text;
        gint64 bytes; /* -1: refused */
    } rows[] = {
        {"guest.disk_add", "size", "1.5G", 3LL << 29},
        {"guest.disk_add", "size", "4 GiB", 4LL << 30},
        {"guest.disk_add", "size", "4gib", 4LL << 30},
        {"guest.disk_add", "size", "4Gi", 4LL << 30},
        {"guest.disk_add", "size", "1,5G", 3LL << 29},
        {"guest.disk_add", "size", "1,500M", -1},
        {"guest.disk_add", "size", "local:32", -1},
        {"guest.disk_add", "size", "32", 32LL << 30},
        {"guest.disk_add", "size", "2097152", 2 << 20},
        {"guest.disk_add", "size", "20480", -1},
        {"guest.disk_add", "size", "2048", -1},
        {"guest.disk_add", "size", "2000", 2000LL << 30},
        {"guest.disk_add", "size", "20480G", 20LL << 40},
        {"guest.disk_add", "size", "21990232555520", 20LL << 40},
        {"guest.disk_add", "size", "+10G", -1},
        {"guest.disk_add", "size", " +10G", -1},
        {"guest.configure", "swap", "512", 512 << 20},
        {"guest.configure", "swap", "512B", 512},
        {"guest.configure", "swap", "0", 0},
        {"guest.configure", "memory", "4096", 4LL << 30},
        {"image.put", "size", "512", 512},
        {"storage.add", "limit", "100000", 100000},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const WireParameter *row =
            wire_parameter_find(wire_method_find(rows[i].method), rows[i].parameter);
        g_autoptr(json_t) value = wire_parameter_from_text(row, rows[i].text, NULL);
        g_assert_cmpint(value ? json_integer_value(value) : -1, ==, rows[i].bytes);

        g_autofree char *text = value ? wire_parameter_to_text(row, value) : NULL;
        g_autoptr(json_t) again = text ? wire_parameter_from_text(row, text, NULL) : NULL;
        g_assert_true(!value || json_equal(value, again));
    }
}

static void test_spellings(void)
{
    static const char *const rows[][3] = {
        {"start", "1", "yes"},
        {"start", "Yes", "yes"},
        {"start", "ON", "yes"},
        {"start", "False", "no"},
        {"start", "0", "no"},
        {"start", "2", NULL},
        {"type", "VM", "vm"},
        {"bios", "OVMF", "ovmf"},
        {"bios", "UEFI", "ovmf"},
        {"cpulimit", "0,5", "0.5"},
        {"cpulimit", "1,000", NULL},
        {"rate", "10M", "10"},
        {"rate", "1 GiB/s", "1024"},
        {"rate", "10Mb/s", NULL},
        {"rate", "512K", NULL},
        {"gateway", " None", "none"},
        {"searchdomain", "a.example, b.example,", "a.example b.example"},
        {"ostype", "Win11", "win11"},
        {"name", "Web", "Web"},
        {"cores", " 2 ", "2"},
        {"mac", "52-54-00-12-34-5A", "52:54:00:12:34:5A"},
        {"mac", "5254.0012.3456", "52:54:00:12:34:56"},
        {"mac", "525400123456", "52:54:00:12:34:56"},
        {"mac", "52-54-00-12-34", NULL},
        {"address", "DHCP", "dhcp"},
        {"address", "192.0.2.5/255.255.255.0", "192.0.2.5/24"},
        {"address", "192.0.2.5 255.255.240.0", "192.0.2.5/20"},
        {"address", "192.0.2.5/255.0.255.0", "192.0.2.5/255.0.255.0"},
        {"nameserver", "192.0.2.1, 192.0.2.2  ::1", "192.0.2.1 192.0.2.2 ::1"},
        {"sshkeys", "ssh-rsa AAAAa\r\nssh-rsa AAAAb\n", "ssh-rsa AAAAa,ssh-rsa AAAAb"},
        {"sshkeys", "no-pty ssh-rsa AAAAa my key", "no-pty ssh-rsa AAAAa my key"},
        {"name", "w\xe9", NULL},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(rows); i++) {
        const WireParameter *row =
            wire_parameter_find(wire_method_find("guest.create"), rows[i][0]);
        g_autoptr(json_t) value = wire_parameter_from_text(row, rows[i][1], NULL);
        g_autofree char *text = wire_parameter_to_text(row, value);
        g_assert_cmpstr(text, ==, rows[i][2]);
    }
}

#define SAMPLE(X)                                                                              \
    X(STRING, name) X(INTEGER, size) X(BOOLEAN, default_) X(STRINGS, tags) X(NUMBER, share)
WIRE_STRUCT(Sample, sample, SAMPLE)

static void test_struct(void)
{
    g_autoptr(json_t) object = json_pack("{s:s,s:i,s:b,s:[s,s]}", "name", "web", "size", 0,
                                         "default", 1, "tags", "a", "b");
    Sample value = sample(object);
    g_assert_cmpstr(value.name, ==, "web");
    g_assert_true(value.default_);
    g_assert_cmpint(WIRE_OR(value, size, 7), ==, 0);
    g_assert_cmpfloat(WIRE_OR(value, share, 0.5), ==, 0.5);
    g_assert_true(wire_strings_contain(value.tags, "b"));
    g_assert_null(wire_strings_get_nth(value.tags, 2));
    g_autoptr(json_t) again = sample_json(&value);
    g_assert_true(json_equal(object, again));

    g_autoptr(json_t) wrong = json_pack("{s:i,s:s}", "name", 1, "size", "1");
    g_assert_null(sample(wrong).name);
    g_assert_false(sample(wrong).given.size);
    g_assert_cmpuint(sample(NULL).tags.count, ==, 0);
}

static void test_method_struct(void)
{
    g_autoptr(json_t) params = backup_run_params_json(
        &(BackupRunParams){.guest = "web", .full = true, .given.full_days = true});
    g_assert_true(wire_method_check_params(wire_method_find("backup.run"), params, NULL));
    g_assert_cmpuint(json_object_size(params), ==, 3);
    g_assert_cmpstr(backup_run_params(params).guest, ==, "web");
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/wire/request", test_request_round_trip);
    g_test_add_func("/wire/failure", test_failure_keeps_code_and_field);
    g_test_add_func("/wire/bad", test_bad_messages);
    g_test_add_func("/wire/parameters", test_parameters);
    g_test_add_func("/wire/sizes", test_sizes);
    g_test_add_func("/wire/spellings", test_spellings);
    g_test_add_func("/wire/guest-ids", test_guest_ids);
    g_test_add_func("/wire/acts", test_acts);
    g_test_add_func("/wire/channel/turns", test_channel_turns);
    g_test_add_func("/wire/channel/busy", test_channel_closes_in_busy_loop);
    g_test_add_func("/wire/struct", test_struct);
    g_test_add_func("/wire/struct/method", test_method_struct);
    g_test_add_func("/wire/pump/half-closed", test_pump_half_closed);
    g_test_add_func("/wire/pump/left-gone", test_pump_left_gone);
    return g_test_run();
}
