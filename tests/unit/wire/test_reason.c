#include "backend/base/error_trace.h"
#include "backend/base/program.h"
#include "backend/wire/message.h"
#include "backend/wire/reason.h"

#include <errno.h>
#include <string.h>

static GError *send_over_wire(const GError *error)
{
    g_autofree char *line = wire_message_serialize_error(1, error);
    g_autoptr(WireMessage) message = wire_message_parse(line, strlen(line), NULL);
    return g_steal_pointer(&message->error);
}

/* In a stored task without a reason, this code and field would mean a missing guest. */
static void test_every_reason_survives(void)
{
    for (WireReason reason = 0; reason < WIRE_REASON_COUNT; reason++) {
        g_autoptr(GError) error = NULL;
        wire_error_set_with_reason(&error, reason, WIRE_ERROR_NOT_FOUND, "guest", "text");
        g_prefix_error(&error, "context: ");

        g_autoptr(GError) copy = g_error_copy(error);
        g_autoptr(GError) received = send_over_wire(copy);
        g_assert_error(received, WIRE_ERROR, WIRE_ERROR_NOT_FOUND);
        g_assert_cmpstr(wire_error_get_field_name(received), ==, "guest");
        g_assert_cmpint(wire_error_reason(received), ==, reason);
    }
}

static void test_stored_tasks(void)
{
    static const struct {
        const char *expected, *code, *field, *message, *sent;
    } cases[] = {
        {"no-such-guest", "not-found", "guest", "there is no guest a on n1"},
        {"other", "unavailable", "guest", "no guest a is known on n1 yet"},
        {"unknown-parameter", "params", "live", "guest.change has no parameter 'live'"},
        {"other", "params", "live", "guest.change: parameter 'live' must be a list"},
        {"other", "not-found", "guest", "text", .sent = "of-a-later-release"},
        {"held-by-task", "busy", NULL,
         "vm/100 is busy: \"Start a\" of root (20261123T101500.123456-n-1) is running; wait "
         "for it or cancel it"},
    };

    for (size_t i = 0; i < G_N_ELEMENTS(cases); i++) {
        g_autoptr(json_t) json =
            json_pack("{s:s,s:s,s:s*,s:s*}", "error", cases[i].message, "code", cases[i].code,
                      "field", cases[i].field, "reason", cases[i].sent);

        g_assert_cmpstr(wire_reason_name(wire_reason_of_task(json)), ==, cases[i].expected);
    }
}

static void test_full_disk(void)
{
    g_autoptr(GError) error = NULL;
    errno = ENOSPC;
    wire_error_set_errno(&error, WIRE_ERROR_FAILED, "cannot write");
    g_assert_cmpint(wire_error_reason(error), ==, WIRE_REASON_NO_SPACE);
    g_clear_error(&error);

    wire_error_set_cause(&error, EIO, WIRE_ERROR_FAILED, "file 'No space left on device'");
    g_assert_cmpint(wire_error_reason(error), ==, WIRE_REASON_OTHER);
    g_clear_error(&error);

    const char *const argv[] = {"dd", "if=/dev/zero", "of=/dev/full", "count=1", NULL};
    g_assert_false(program_run(argv, 300, NULL, &error));
    g_assert_cmpint(wire_error_reason(error), ==, WIRE_REASON_NO_SPACE);
}

static void test_dropped_error_is_logged(void)
{
    g_test_expect_message(NULL, G_LOG_LEVEL_DEBUG, "dropped error (state): lost 7");
    wire_error_set_tracing(TRUE);
    wire_error_set(NULL, WIRE_ERROR_STATE, "lost %d", 7);
    wire_error_set_tracing(FALSE);
    g_test_assert_expected_messages();
}

int main(int argc, char **argv)
{
    g_test_init(&argc, &argv, NULL);
    g_test_add_func("/reason/survives", test_every_reason_survives);
    g_test_add_func("/reason/stored-tasks", test_stored_tasks);
    g_test_add_func("/reason/full-disk", test_full_disk);
    g_test_add_func("/reason/dropped", test_dropped_error_is_logged);
    return g_test_run();
}
