/* The Log tab of a guest: an application's output, or a system's own log.
 *
 * A container's is followed. A VM's guest agent is asked only when the tab gets the keyboard,
 * and at Enter. */
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/core/core.h"
#include "tui/view/views.h"
#include "tui/widget/panel.h"

enum { DEADLINE = 40000 /* ms; longer than the agent waits for a guest */, LINES = 1000 };
enum { RETRY = 5, SYSTEM_PAUSE = 3 }; /* s; each reading of a system runs a program in it */

typedef struct {
    Console *console;
    InventoryRef subject;
    Pager *pager;
    ClusterCall *call;
    char *cursor; /* NULL: the next reply replaces the text */
    char *trouble;
    bool has_reply;
    gint64 due; /* monotonic */
} GuestLog;

static const ModelGuest *get_guest(const GuestLog *log)
{
    return (const ModelGuest *)inventory_ref_resolve(&log->subject,
                                                     console_inventory(log->console));
}

/* Returns why the log cannot be read now (g_free), or NULL. */
static char *get_refusal(const GuestLog *log, const ModelGuest *guest)
{
    if (guest->image)
        return NULL;
    return action_refusal(action_find("guest.exec"), console_inventory(log->console),
                          &guest->base, false);
}

/* ---- reading ---- */

/* guest.journal has the same members as guest.logs. */
static void on_output(const json_t *result, const GError *error, gpointer user)
{
    GuestLog *log = user;
    const ModelGuest *guest = get_guest(log);
    const bool is_first = !log->cursor;
    const bool had_trouble = log->trouble != NULL;

    log->call = NULL;
    log->has_reply = true;
    text_replace_with_copy(&log->trouble, error ? error->message : NULL);
    if (error) {
        log->due = g_get_monotonic_time() + RETRY * G_TIME_SPAN_SECOND;
        console_queue_redraw(log->console);
        return;
    }

    if (guest && !guest->image)
        log->due = g_get_monotonic_time() + SYSTEM_PAUSE * G_TIME_SPAN_SECOND;

    const GuestLogsResult output = guest_logs_result(result);
    if (is_first)
        pager_set_text(log->pager, "");
    if (output.skipped)
        pager_add_line(log->pager, "Some output is missing: it came faster than it was read.",
                       &(PagerStyle){.role = ROLE_WARNING});

    pager_append(log->pager, output.text, strlen(output.text));
    text_replace_with_copy(&log->cursor, output.cursor);
    if (is_first || had_trouble || *output.text)
        console_queue_redraw(log->console);
}

static void read_more(GuestLog *log, const ModelGuest *guest)
{
    g_autofree char *refusal = get_refusal(log, guest);
    if (log->call || refusal)
        return;

    /* An application's cursor is a place in one node's file. */
    if (guest->base.node != log->subject.node)
        g_clear_pointer(&log->cursor, g_free);
    log->subject.node = guest->base.node;

    json_t *params = json_pack("{s:s,s:s*}", "guest", log->subject.id, "cursor", log->cursor);
    if (!log->cursor)
        wire_set_integer(params, "lines", LINES);
    log->call = cluster_call(console_current_cluster(log->console), guest->base.node,
                             guest->image ? "guest.logs" : "guest.journal", params, DEADLINE,
                             on_output, log);
}

/* ---- the tab ---- */

static void log_tick(gpointer data)
{
    GuestLog *log = data;
    const ModelGuest *guest = get_guest(log);

    if (guest && guest->kind == GUEST_KIND_CT && g_get_monotonic_time() >= log->due)
        read_more(log, guest);
}

static gpointer log_open(Console *console, const InventoryRef *subject)
{
    GuestLog *log = g_new(GuestLog, 1);
    *log = (GuestLog){.console = console, .subject = *subject, .pager = pager_new(true)};
    log_tick(log);
    return log;
}

static void log_close(gpointer data)
{
    GuestLog *log = data;
    cluster_call_cancel(&log->call);
    pager_free(log->pager);
    g_free(log->cursor);
    g_free(log->trouble);
    g_free(log);
}

/* Returns why there are no new lines (g_free), or NULL. */
static char *describe_trouble(const GuestLog *log, const ModelGuest *guest)
{
    g_autofree char *refusal = get_refusal(log, guest);
    if (refusal)
        return g_strdup_printf("Can't read its log: %s. Timeline has its tasks.", refusal);
    return g_strdup(log->trouble);
}

static const char *explain_empty_log(const GuestLog *log, const ModelGuest *guest)
{
    if (log->has_reply)
        return guest->image ? "It has printed nothing yet." : "Its log is empty.";
    if (log->call || guest->kind == GUEST_KIND_CT)
        return "Waiting for an answer.";
    return "Press Enter to read its log through the guest agent.";
}

static void log_draw(gpointer data, Screen *screen, Box box)
{
    GuestLog *log = data;
    const ModelGuest *guest = get_guest(log);
    box.column++;
    box.columns -= 2;

    if (!log->has_reply && !log->console->previewing && guest->kind == GUEST_KIND_VM)
        read_more(log, guest);

    g_autofree char *trouble = describe_trouble(log, guest);
    if (pager_is_empty(log->pager)) {
        panel_draw_placeholder(screen, box, trouble ? trouble : explain_empty_log(log, guest));
        return;
    }

    /* The last lines of a guest that has just failed are worth keeping. */
    if (trouble) {
        box.rows--;
        draw_padded_text(screen, box.row + box.rows, box.column, box.columns, ROLE_WARNING,
                         ALIGN_LEFT, trouble);
    }
    pager_draw(log->pager, screen, box);
}

static bool reads_at_enter(const GuestLog *log)
{
    const ModelGuest *guest = get_guest(log);
    if (!guest || guest->kind != GUEST_KIND_VM || pager_is_prompting(log->pager))
        return false;

    g_autofree char *refusal = get_refusal(log, guest);
    return !refusal;
}

static bool log_handle_key(gpointer data, Key key)
{
    GuestLog *log = data;
    if (key != K_ENTER || !reads_at_enter(log))
        return !pager_is_empty(log->pager) && pager_handle_key(log->pager, key);

    read_more(log, get_guest(log));
    return true;
}

static const char *const *log_key_hints(gpointer data)
{
    static const char *const followed[] = {"/", "search", "F", "follow", NULL};
    static const char *const asked[] = {"/", "search", "Enter", "read on", NULL};
    static const char *const failed[] = {"Enter", "read", NULL};
    const GuestLog *log = data;

    if (reads_at_enter(log) && !log->call)
        return pager_is_empty(log->pager) ? failed : asked;
    return pager_is_empty(log->pager) ? NULL : followed;
}

static void log_append_status(gpointer data, GString *out)
{
    const GuestLog *log = data;
    if (!pager_is_empty(log->pager))
        pager_append_status(log->pager, out);
}

const ViewClass view_guest_log = {.name = "guest-log",
                                  .title = "Log",
                                  .open = log_open,
                                  .close = log_close,
                                  .draw = log_draw,
                                  .handle_key = log_handle_key,
                                  .key_hints = log_key_hints,
                                  .append_status = log_append_status,
                                  .tick = log_tick};
