#include "tui/view/guest/now.h"

#include "backend/wire/message.h"
#include "backend/wire/params/results.h"
#include "tui/app/action/remedy.h"
#include "tui/app/issue_list.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/widget/cell.h"
#include "tui/widget/panel.h"
#include "tui/widget/shorten.h"

/* Widths, in columns. */
enum { MARGIN = 2, SIGN = 2, GAP = 2, PID = 8, CPU = 7, MEMORY = 10, WHO_COLUMN_FROM = 60 };
enum {
    HEADING_ROWS = 2 /* with the blank one above */,
    PROBLEM_ROWS = 2,
    TROUBLE_ROWS = 2,
    ENTRY_ROWS = 3
};

typedef struct {
    GuestNow *now;
    const ModelGuest *guest;
    Screen *screen;
    Box box; /* what is left, within the margins */
} Painter;

NowItem guest_now_get_cursor(const GuestNow *now)
{
    if (now->chosen != NOW_NOTHING && now->rows[now->chosen])
        return now->chosen;

    /* A remedy may yet arrive above the others, and Enter must not change its meaning. */
    if (!now->why.result && !now->why.trouble)
        return NOW_NOTHING;

    for (NowItem item = 0; item < NOW_ITEMS; item++)
        if (now->rows[item])
            return item;
    return NOW_NOTHING;
}

bool guest_now_shows_processes(const GuestNow *now, const ModelGuest *guest)
{
    const Model *model = console_inventory(now->console);

    return action_role_permits(model, &guest->base, "guest.processes") &&
           cell_get_shown_guest_state(model, guest) == GUEST_STATE_RUNNING;
}

/* ---- lines ---- */

static void end_line(Painter *painter)
{
    painter->box.row++;
    painter->box.rows--;
}

/* Draws into the current line. A negative `at` counts from its end. */
static void put(const Painter *painter, int at, int width, Role role, Align align,
                const char *text)
{
    const Box box = painter->box;
    const int start = at < 0 ? box.columns + at : at;
    if (box.rows <= 0 || start < 0 || start >= box.columns || width <= 0)
        return;

    const int room = MIN(width, box.columns - start);
    g_autofree char *shown = shorten_text(text, room, screen_glyphs(painter->screen));
    draw_padded_text(painter->screen, box.row, box.column + start, room, role, align, shown);
}

static void put_rest(const Painter *painter, int at, Role role, const char *text)
{
    put(painter, at, painter->box.columns, role, ALIGN_LEFT, text);
}

static void put_sign(const Painter *painter, Role role, Glyph glyph)
{
    put(painter, 0, SIGN, role, ALIGN_LEFT, glyph_text(glyph, screen_glyphs(painter->screen)));
}

/* The last of the `most` rows takes the rest of the text, as far as it fits. */
static void put_paragraph(Painter *painter, int at, Role role, const char *text, int most)
{
    g_auto(GStrv) lines = text_wrap(text, MAX(painter->box.columns - at, 1));

    for (int i = 0; lines[i] && i < most; i++) {
        g_autofree char *line = i + 1 < most ? g_strdup(lines[i]) : g_strjoinv(" ", lines + i);
        put_rest(painter, at, role, line);
        end_line(painter);
    }
}

static void offer_line(const Painter *painter, NowItem item)
{
    if (painter->box.rows > 0)
        painter->now->rows[item] = painter->box.row;
}

/* ---- the answer ---- */

static void put_verdict_sign(const Painter *painter, const GuestWhyResult *why)
{
    const Model *model = console_inventory(painter->now->console);
    const GuestState state = cell_get_shown_guest_state(model, painter->guest);
    Role role;
    const Glyph glyph = cell_guest_glyph(state, &role);

    if (state != GUEST_STATE_RUNNING || g_str_equal(why->cause, "none"))
        put_sign(painter, role, glyph);
    else if (g_str_equal(why->cause, "unknown"))
        put_sign(painter, ROLE_DIM, GLYPH_UNKNOWN);
    else
        put_sign(painter, ROLE_WARNING, GLYPH_ATTENTION);
}

static void put_remedy(Painter *painter, const GuestWhyResult *why)
{
    if (!why->remedy)
        return;

    g_autoptr(CommandLine) call = remedy_resolve(console_inventory(painter->now->console),
                                                 why->remedy_call, &painter->guest->base);
    const bool is_offered =
        call && remedy_is_permitted(painter->now->console, why->remedy_call, call);
    const Role role = is_offered ? ROLE_ACCENT : ROLE_TEXT;
    if (is_offered)
        offer_line(painter, NOW_REMEDY);

    put_sign(painter, role, GLYPH_BECOMES);
    put_paragraph(painter, SIGN, role, why->remedy, PROBLEM_ROWS);
}

static void put_answer(Painter *painter)
{
    const NowAnswer *answer = &painter->now->why;
    if (!answer->result) {
        if (answer->trouble)
            put_sign(painter, ROLE_DIM, GLYPH_UNKNOWN);
        put_paragraph(painter, SIGN, ROLE_DIM,
                      answer->trouble ? answer->trouble : "Waiting for an answer.",
                      TROUBLE_ROWS);
        return;
    }

    /* The remedy stays on the screen however long the answer is. */
    const GuestWhyResult why = guest_why_result(answer->result);
    put_verdict_sign(painter, &why);
    SPLIT_EACH (sentence, why.text, "\n")
        put_paragraph(painter, SIGN, ROLE_TEXT, sentence, painter->box.rows - PROBLEM_ROWS);
    put_remedy(painter, &why);
}

static void put_problems(Painter *painter)
{
    const json_t *issues =
        issue_list_get_issues_of_guest(painter->now->console->attention, &painter->guest->base);
    const int count = (int)json_array_size(issues);
    if (count)
        end_line(painter);

    for (int i = 0; i < MIN(count, NOW_PROBLEMS); i++) {
        const json_t *issue = json_array_get(issues, (size_t)i);
        const Role role = issue_list_choose_role(issue);

        offer_line(painter, NOW_FIRST_PROBLEM + i);
        put_sign(painter, role, role == ROLE_ERROR ? GLYPH_FAILED : GLYPH_ATTENTION);
        put_paragraph(painter, SIGN, role, issue_of(issue).text, PROBLEM_ROWS);
    }

    if (count > NOW_PROBLEMS) {
        g_autofree char *more = g_strdup_printf("Settings has %d more.", count - NOW_PROBLEMS);
        put_paragraph(painter, SIGN, ROLE_DIM, more, 1);
    }
}

/* ---- processes ---- */

static void put_process_line(Painter *painter, Role role, const char *command, const char *pid,
                             const char *cpu, const char *memory)
{
    const int width = painter->box.columns - PID - CPU - MEMORY;

    put(painter, 0, width, role, ALIGN_LEFT, command);
    put(painter, -PID - CPU - MEMORY, PID, role == ROLE_TEXT ? ROLE_DIM : role, ALIGN_RIGHT,
        pid);
    put(painter, -CPU - MEMORY, CPU, role, ALIGN_RIGHT, cpu);
    put(painter, -MEMORY, MEMORY, role, ALIGN_RIGHT, memory);
    end_line(painter);
}

static void put_process(Painter *painter, const GuestProcessItem *process)
{
    const bool is_blocked = g_str_equal(process->state, "blocked");
    g_autofree char *pid = g_strdup_printf("%" G_GINT64_FORMAT, process->pid);
    g_autofree char *cpu = g_strdup_printf("%.0f%%", process->cpu);
    g_autofree char *command =
        g_strconcat(is_blocked ? "(blocked) " : "", process->command, NULL);

    Role role = process->cpu < 0.5 ? ROLE_DIM : ROLE_TEXT;
    if (is_blocked)
        role = ROLE_WARNING;
    put_process_line(painter, role, command, pid, cpu, UNITS_BYTES((double)process->memory));
}

static void put_offer_to_ask(Painter *painter)
{
    const NowAnswer *answer = &painter->now->processes;
    g_autofree char *text = NULL;

    if (answer->call)
        text = g_strdup("Asking its guest agent");
    else if (answer->result)
        text = g_strdup_printf("Ask again; this was at %s", UNITS_TIMESTAMP(answer->answered));
    else
        text = g_strdup("Ask its guest agent");

    offer_line(painter, NOW_ASK_GUEST);
    put_sign(painter, ROLE_ACCENT, GLYPH_BECOMES);
    put_paragraph(painter, SIGN, ROLE_TEXT, text, 1);
}

static void put_processes(Painter *painter, int rows)
{
    const NowAnswer *answer = &painter->now->processes;
    const bool is_vm = painter->guest->kind == GUEST_KIND_VM;
    const int most = rows - HEADING_ROWS - is_vm;
    if (rows <= HEADING_ROWS)
        return;

    end_line(painter);
    if (answer->result || (!is_vm && !answer->trouble))
        put_process_line(painter, ROLE_HEADING, "Busiest processes", "PID", "CPU", "Memory");
    else
        put_process_line(painter, ROLE_HEADING, "Busiest processes", "", "", "");

    WIRE_EACH (guest_process_item, process, guest_processes_result(answer->result).processes)
        if ((int)EACH_INDEX(process) < most)
            put_process(painter, &process);

    if (answer->trouble)
        put_paragraph(painter, 0, ROLE_DIM, answer->trouble, MIN(most, TROUBLE_ROWS));
    else if (!answer->result && !is_vm)
        put_paragraph(painter, 0, ROLE_DIM, "Measuring.", 1);

    if (is_vm)
        put_offer_to_ask(painter);
}

/* ---- the history ---- */

static void put_entries(Painter *painter, const json_t *entries)
{
    const bool utf8 = screen_is_utf8(painter->screen);
    int when = 0, who = 0;
    WIRE_EACH (guest_history_item, entry, entries) {
        when = MAX(when, (int)strlen(UNITS_MINUTE(entry.time)));
        who = MAX(who, text_display_width(WIRE_OR(entry, user, ""), utf8));
    }

    /* Without room for a column, the user stands before the text, in the whole width. */
    if (painter->box.columns < WHO_COLUMN_FROM || who > painter->box.columns / 3)
        who = 0;

    const int what = when + GAP + (who ? who + GAP : 0);
    WIRE_EACH (guest_history_item, entry, entries) {
        const Role role = g_str_equal(entry.kind, "fault") ? ROLE_ERROR : ROLE_TEXT;
        const int later = (int)(json_array_size(entries) - EACH_INDEX(entry)) - 1;
        g_autofree char *text = who || !entry.user
                                    ? g_strdup(entry.text)
                                    : g_strjoin(": ", entry.user, entry.text, NULL);

        put(painter, 0, when, ROLE_DIM, ALIGN_RIGHT, UNITS_MINUTE(entry.time));
        put(painter, when + GAP, who, ROLE_DIM, ALIGN_LEFT, WIRE_OR(entry, user, ""));
        put_paragraph(painter, what, role, text,
                      CLAMP(painter->box.rows - later, 1, ENTRY_ROWS));
    }
}

static void put_history(Painter *painter)
{
    const NowAnswer *answer = &painter->now->history;
    const json_t *entries = guest_history_result(answer->result).history;
    if (painter->box.rows <= HEADING_ROWS || (!answer->result && !answer->trouble))
        return;

    end_line(painter);
    put_paragraph(painter, 0, ROLE_HEADING, "Lately", 1);
    if (json_array_size(entries))
        put_entries(painter, entries);
    else
        put_paragraph(painter, 0, ROLE_DIM,
                      answer->trouble ? answer->trouble : "Nothing is recorded.", TROUBLE_ROWS);
}

void guest_now_draw(GuestNow *now, const ModelGuest *guest, Box box)
{
    enum { FEWEST_ENTRIES = 2, FEWEST_PROCESSES = 2 };
    Painter painter = {
        .now = now,
        .guest = guest,
        .screen = now->console->screen,
        .box = {box.row, box.column + MARGIN, box.rows, box.columns - 2 * MARGIN}};

    memset(now->rows, 0, sizeof now->rows);
    put_answer(&painter);
    put_problems(&painter);

    const int spare = painter.box.rows - HEADING_ROWS - FEWEST_ENTRIES;
    const int fewest = MIN(painter.box.rows, HEADING_ROWS + FEWEST_PROCESSES);
    if (guest_now_shows_processes(now, guest))
        put_processes(&painter, MAX(spare, fewest));
    put_history(&painter);

    const NowItem cursor = guest_now_get_cursor(now);
    if (cursor != NOW_NOTHING && !now->console->previewing)
        panel_highlight_row(painter.screen,
                            (Box){now->rows[cursor], box.column, 1, box.columns});
}
