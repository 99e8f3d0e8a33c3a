#include "backend/guest/lxc/application/log.h"

#include "backend/base/error.h"
#include "backend/base/io.h"
#include "backend/base/wait.h"
#include "backend/guest/lxc/application/config.h"
#include "backend/guest/lxc/application/cut.h"
#include "backend/guest/lxc/application/supply.h"
#include "backend/guest/lxc/container.h"
#include "backend/guest/lxc/spec/config.h"
#include "backend/guest/lxc/spec/spec.h"
#include "backend/wire/message.h"
#include "backend/wire/params/guest.h"
#include "backend/wire/quote.h"
#include "init/protocol.h"

#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>

enum {
    FILE_BYTES = 1 << 20, /* lxc.console.size */
    TAIL_BYTES = 128 << 10,
    REPLY_BYTES = 2 << 20,
    LAST_LINES = 10,
    LAST_CHARACTERS = 600,
    NETWORK_SECONDS = 300, /* for DHCP on every NIC to give up */
};

/* ---- the two files ---- */

/* When LXC splits a write between the files, it writes the beginning again instead of the rest.
 */
#define ROTATION_NOTICE                                                                        \
    "\n[gantry] LXC began a new log file here, and may have garbled up to 1 KiB\n"

/* A place in the log that survives a rotation. */
typedef struct {
    guint64 inode, offset;
} Cursor;

static int open_log(const char *native, const char *name, int flags)
{
    g_autofree char *path = g_build_filename(native, name, NULL);
    return open(path, flags | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC, 0600);
}

static void prepend_range(GString *text, int file, guint64 begin, guint64 end)
{
    g_autofree char *bytes = g_malloc(end - begin + 1);
    const ssize_t length = io_pread_up_to(file, bytes, end - begin, (off_t)begin);
    g_string_prepend_len(text, bytes, MAX(length, 0));
}

/* Reads the last `max` bytes after the cursor into the empty text, and moves the cursor to the
 * end. `seam` is put between the two files. Returns whether the text begins at the cursor.
 * since: see cut.h. */
static gboolean read_log(const char *native, Cursor *cursor, double since, gsize max,
                         const char *seam, GString *text)
{
    static const char *const names[] = {LXC_APPLICATION_LOG, LXC_APPLICATION_OLD_LOG};
    const Cursor from = *cursor;
    guint64 newer = 0;

    for (size_t i = 0; i < G_N_ELEMENTS(names); i++) {
        g_auto(Descriptor) file = open_log(native, names[i], O_RDONLY);
        struct stat status;
        if (fstat(file, &status) < 0)
            continue;
        if (status.st_ino == newer) /* it was rotated just now */
            break;

        const guint64 size = (guint64)status.st_size;
        const guint64 cut = lxc_cut_find_offset(file, since);
        const guint64 visible = size - MIN(size, cut);
        if (!newer)
            *cursor = (Cursor){.inode = status.st_ino, .offset = size};
        else if (max > 0 && visible > 0)
            g_string_prepend(text, seam);
        newer = status.st_ino;

        const gboolean has_cursor = status.st_ino == from.inode && from.offset <= size;
        const guint64 unread = has_cursor ? MIN(size - from.offset, visible) : visible;
        const guint64 length = MIN(unread, max);
        max -= length;
        prepend_range(text, file, size - length, size);
        if (has_cursor)
            return length == unread;
    }
    return FALSE;
}

static GString *read_tail(const char *native, double since)
{
    GString *text = g_string_new(NULL);
    (void)read_log(native, &(Cursor){0}, since, TAIL_BYTES, "", text);
    return text;
}

GString *lxc_application_read_tail(const char *native)
{
    return read_tail(native, LXC_CUT_LAST);
}

void lxc_application_log_start(const char *native)
{
    g_auto(Descriptor) file =
        open_log(native, LXC_APPLICATION_LOG, O_WRONLY | O_APPEND | O_CREAT);
    if (file < 0)
        return;

    g_autoptr(GDateTime) now = g_date_time_new_now_utc();
    g_autofree char *record =
        g_date_time_format(now, INIT_RECORD_TAG INIT_RECORD_TIME " starting\r\n");

    /* LXC never again writes to a log that is over its limit, nor rotates it. The end of a full
     * one, where the last run's record is, has to give way. */
    const off_t latest = FILE_BYTES - (off_t)strlen(record);
    const off_t size = lseek(file, 0, SEEK_END);
    if (size > latest && size <= FILE_BYTES)
        (void)!ftruncate(file, latest);

    (void)io_write_text(file, record);
}

/* ---- text ---- */

/* The output went to a terminal, so it has carriage returns, and may have colours. */
static char *to_plain_text(const char *bytes, gsize length)
{
    g_autofree char *valid = g_utf8_make_valid(bytes, (gssize)length);
    g_autoptr(GRegex) controls =
        g_regex_new("\\e\\[[0-?]*+[ -/]*+[@-~]|\\r++(?=\\n|\\z)", G_REGEX_RAW, 0, NULL);
    g_autofree char *bare = g_regex_replace_literal(controls, valid, -1, 0, "", 0, NULL);
    return wire_text_sanitize(g_strdelimit(bare ? bare : valid, "\r", '\n'), -1, TRUE);
}

static gboolean is_inside_line(const char *native, Cursor cursor)
{
    g_auto(Descriptor) file = open_log(native, LXC_APPLICATION_LOG, O_RDONLY);
    struct stat status;
    if (fstat(file, &status) < 0)
        return FALSE;
    if (status.st_ino != cursor.inode || cursor.offset == 0)
        return FALSE;

    char last = '\n';
    (void)io_pread_up_to(file, &last, 1, (off_t)(cursor.offset - 1));
    return last != '\n';
}

/* Puts each record on its own line: the init cannot know if the application ended its last. */
static char *separate_records(const char *text, gboolean begins_inside_line)
{
    GString *lines = g_string_new(NULL);

    gboolean inside_line = begins_inside_line;
    for (const char *next = text; *next; next++) {
        if (inside_line && strncmp(next, INIT_RECORD_TAG, strlen(INIT_RECORD_TAG)) == 0)
            g_string_append_c(lines, '\n');
        g_string_append_c(lines, *next);
        inside_line = *next != '\n';
    }
    return g_string_free(lines, FALSE);
}

static const char *find_last_lines(const char *text, gint64 count)
{
    const char *begin = text + strlen(text);
    while (begin > text && count > 0) {
        begin--;
        if (begin > text && begin[-1] == '\n')
            count--;
    }
    return begin;
}

/* Leaves a character that is not complete yet for the next call. */
static void hold_back_partial_character(GString *text, Cursor *cursor)
{
    const char *end = text->str + text->len;
    const char *last = g_utf8_find_prev_char(text->str, end);
    if (!last)
        return;

    const gsize length = (gsize)(end - last);
    if (length >= (gsize)g_utf8_skip[(guchar)*last] || length > cursor->offset)
        return;

    cursor->offset -= length;
    g_string_truncate(text, text->len - length);
}

/* The agent adds this for a caller who may not read what is earlier. */
#define ADDED_PARAMS(X) X(NUMBER, since)
WIRE_STRUCT(AddedParams, added_params, ADDED_PARAMS)

json_t *lxc_application_read_output(const GuestSettings *settings, const char *native,
                                    const json_t *params, GError **error)
{
    if (!lxc_check_container_path(settings, native, error))
        return NULL;

    g_autofree char *config = lxc_config_load(native, error);
    if (!config)
        return NULL;
    if (!lxc_application_is_configured(config))
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "container '%s' has an init of its own, whose output is not kept: "
            "read the logs inside it. If Gantry 0.3.0 made it from an OCI "
            "image, 'gantry guest update' converts it",
            lxc_native_name(native));

    g_autofree char *elsewhere = lxc_application_find_custom_log(config);
    if (elsewhere)
        return wire_fail_null(
            error, WIRE_ERROR_STATE,
            "container '%s' writes its output to %s: read that file, or remove "
            "that line with 'gantry guest edit'",
            lxc_native_name(native), elsewhere);

    const GuestLogsParams asked = guest_logs_params(params);
    char *rest = NULL;
    Cursor cursor = {.inode = g_ascii_strtoull(WIRE_OR(asked, cursor, ""), &rest, 10)};
    cursor.offset = g_ascii_strtoull(rest, NULL, 10);
    const gboolean continues = cursor.inode != 0;
    const gboolean continues_line = is_inside_line(native, cursor);

    /* Ask first: once the monitor is gone, the log is complete. */
    const gboolean runs = lxc_monitor_is_listening(native);
    g_autoptr(GString) bytes = g_string_new(NULL);
    const double since = added_params(params).since;
    const gboolean is_whole =
        read_log(native, &cursor, since, REPLY_BYTES, ROTATION_NOTICE, bytes);
    if (runs)
        hold_back_partial_character(bytes, &cursor);

    g_autofree char *plain = to_plain_text(bytes->str, bytes->len);
    g_autofree char *text = separate_records(plain, continues_line);
    json_t *result = json_object();
    wire_set_string(result, "text",
                    asked.given.lines ? find_last_lines(text, asked.lines) : text);
    wire_set_string_printf(result, "cursor", "%" G_GUINT64_FORMAT "+%" G_GUINT64_FORMAT,
                           cursor.inode, cursor.offset);
    wire_set_boolean(result, "skipped", continues && !is_whole);
    wire_set_boolean(result, "running", runs);
    return result;
}

/* ---- records ---- */

static int fetch_number(const GMatchInfo *record, const char *name)
{
    g_autofree char *digits = g_match_info_fetch_named(record, name);
    return digits ? (int)g_ascii_strtoll(digits, NULL, 10) : 0;
}

static gint64 fetch_time(const GMatchInfo *record)
{
    g_autofree char *text = g_match_info_fetch_named(record, "time");
    g_autoptr(GDateTime) time = g_date_time_new_from_iso8601(text, NULL);
    return time ? g_date_time_to_unix(time) : 0;
}

/* output: what was printed since the record before. */
static void apply_record(LxcApplicationState *state, const GMatchInfo *record,
                         const char *output, gsize length)
{
    g_autofree char *event = g_match_info_fetch_named(record, "event");
    if (text_is_any(event, "starting", "stopped")) {
        lxc_application_state_clear(state);
    } else if (g_str_equal(event, "started")) {
        state->has_started = TRUE;
        state->restarted = fetch_time(record);
    } else {
        lxc_application_state_clear(state);
        *state = (LxcApplicationState){
            .has_started = TRUE,
            .has_exited = TRUE,
            .status = fetch_number(record, "status"),
            .restarts = fetch_number(record, "delay") > 0,
            .last_words = g_strndup(output, length),
        };
    }
}

static LxcApplicationState parse_state(const GString *tail)
{
    /* A record may follow a line that the application did not end. */
    static const char pattern[] =
        "\\Q" INIT_RECORD_TAG
        "\\E(?<time>[0-9TZ:-]{20}) (?<event>starting|started|exited|stopped)"
        "( status=(?<status>\\d{1,3}))?( restart=(?<delay>\\d{1,4}))?[^\\n]{0,80}\\n";

    g_autofree char *text = g_utf8_make_valid(tail->str, (gssize)tail->len);
    g_autoptr(GRegex) regex = g_regex_new(pattern, G_REGEX_RAW, 0, NULL);
    g_autoptr(GMatchInfo) record = NULL;

    /* Without any record, the application's output has displaced them. */
    LxcApplicationState state = {.has_started = TRUE};
    int output = 0;
    for ((void)g_regex_match(regex, text, 0, &record); g_match_info_matches(record);
         (void)g_match_info_next(record, NULL)) {
        int begin, end;
        (void)g_match_info_fetch_pos(record, 0, &begin, &end);
        apply_record(&state, record, text + output, (gsize)(begin - output));
        output = end;
    }
    return state;
}

LxcApplicationState lxc_application_read_state(const char *native)
{
    g_autoptr(GString) tail = read_tail(native, LXC_CUT_NONE);
    return parse_state(tail);
}

void lxc_application_state_clear(LxcApplicationState *state)
{
    g_free(state->last_words);
    *state = (LxcApplicationState){0};
}

/* Masks before it cuts, so that no part of a secret remains. */
static char *join_last_lines(const char *native, const char *output)
{
    g_autofree char *config = lxc_config_load(native, NULL);
    if (!config)
        return g_strdup("");

    g_autoptr(GuestSpec) spec = lxc_spec_read(config);
    lxc_application_read_started(native, spec);

    g_autofree char *plain = to_plain_text(output, strlen(output));
    g_autoptr(GString) masked = g_string_new(find_last_lines(plain, LAST_LINES));
    guest_application_mask_output(spec, masked);

    g_autoptr(GString) joined = g_string_new(NULL);
    SPLIT_EACH (line, masked->str, "\n")
        if (*g_strstrip(line))
            text_append_item(joined, " | ", "%s", line);

    const glong excess = g_utf8_strlen(joined->str, -1) - LAST_CHARACTERS;
    if (excess <= 0)
        return g_strdup(joined->str);
    return g_strconcat("...", g_utf8_offset_to_pointer(joined->str, excess), NULL);
}

json_t *lxc_application_quote_last_lines(const char *native)
{
    /* Read the time first: a later one could pass a former pool's lines off as new. */
    g_auto(Descriptor) file = open_log(native, LXC_APPLICATION_LOG, O_RDONLY);
    struct stat status;
    if (fstat(file, &status) < 0)
        return NULL;

    g_autoptr(GString) tail = read_tail(native, LXC_CUT_LAST);
    g_auto(LxcApplicationState) state =
        tail->len ? parse_state(tail) : lxc_application_read_state(native);
    if (!state.last_words)
        return NULL;

    g_autofree char *lines = join_last_lines(native, state.last_words);
    const double written = (double)status.st_mtim.tv_sec + (double)status.st_mtim.tv_nsec / 1e9;
    return quote_new(lines, written);
}

char *lxc_application_describe_exit(const LxcApplicationState *state)
{
    GString *text = g_string_new(NULL);
    g_string_printf(text, "its application exited with status %d", state->status);

    const char *signal = state->status > 128 ? sigabbrev_np(state->status - 128) : NULL;
    if (signal)
        g_string_append_printf(text, " (SIG%s)", signal);
    return g_string_free(text, FALSE);
}

char *lxc_application_find_failure(const char *native, gboolean container_runs)
{
    g_auto(LxcApplicationState) state = lxc_application_read_state(native);
    if (state.status == 0)
        return NULL;
    if (state.restarts && !container_runs)
        return NULL; /* something else has stopped it */
    if (!state.restarts && container_runs)
        return NULL; /* it is about to stop */
    if (state.restarted && wire_now_unix_seconds() - state.restarted >= INIT_STABLE_SECONDS)
        return NULL;

    return lxc_application_describe_exit(&state);
}

gboolean lxc_application_wait_until_up(const char *native, int seconds, const Job *job,
                                       GError **error)
{
    Waiter waiter =
        waiter_with_retry_timeout(job, seconds + NETWORK_SECONDS, G_USEC_PER_SEC / 4);
    gint64 began = g_get_monotonic_time();
    do {
        const gboolean runs = lxc_monitor_is_listening(native);
        g_auto(LxcApplicationState) state = lxc_application_read_state(native);
        if (state.has_exited) {
            g_autofree char *reason = lxc_application_describe_exit(&state);
            wire_error_set(error, WIRE_ERROR_FAILED, "%s", reason);
            wire_error_take_quote(error, lxc_application_quote_last_lines(native));
            return FALSE;
        }
        if (!runs)
            return wire_fail(error, WIRE_ERROR_FAILED, "the container has stopped");

        if (!state.has_started)
            began = g_get_monotonic_time();
        else if (g_get_monotonic_time() - began >= seconds * G_TIME_SPAN_SECOND)
            return TRUE;
    } while (wait_before_retry(&waiter));

    return wait_fail(&waiter, error, "its application did not start within %d s",
                     NETWORK_SECONDS);
}
