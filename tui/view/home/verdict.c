#include "tui/view/home/verdict.h"

#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "tui/app/issue_list.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/widget/panel.h"
#include "tui/widget/shorten.h"

#include <string.h>

enum {
    DAY = 86400,
    FRAME = 2,
    INDENT = 11, /* columns for the cursor, the sign and the time */
    GAP = 2,     /* between columns */
    ROOMY = 30,  /* rows of a screen on which the worst problem has a margin */
    /* Rows. */
    TEXT_ROWS = 3,
    GUEST_ROWS = 2,
    OTHERS_SURE = 2,
};

static const json_t *get_issues(const Verdict *verdict)
{
    return issue_list_get_issues(verdict->console->attention);
}

static int measure_text(const char *text)
{
    return text_display_width(text, true);
}

/* The caller frees the result. */
static char *format_name(const json_t *issue)
{
    const char *name = issue_of(issue).name, *node = issue_of(issue).node;
    if (!*node || strchr(name, '@') || g_str_has_prefix(name, node))
        return g_strdup(name);
    return g_strjoin("@", name, node, NULL);
}

/* Returns NULL while no problem is open. */
static json_t *get_worst(const Verdict *verdict)
{
    json_t *first = json_array_get(get_issues(verdict), 0);
    return issue_is_error_or_warning(first) ? first : NULL;
}

guint verdict_count_issues(const Verdict *verdict)
{
    guint count = 0;
    JSON_EACH (issue, get_issues(verdict))
        count += !issue_has_severity(issue, "advice");
    return count;
}

bool verdict_has_error(const Verdict *verdict)
{
    return issue_has_severity(get_worst(verdict), "error");
}

void verdict_clear(Verdict *verdict)
{
    g_clear_pointer(&verdict->selected, json_decref);
}

/* ---- parts of lines ---- */

static void draw_sign_and_time(const json_t *issue, Screen *screen, Box line)
{
    Glyph sign = GLYPH_DONE;
    if (issue_is_error_or_warning(issue))
        sign = issue_has_severity(issue, "error") ? GLYPH_FAILED : GLYPH_ATTENTION;
    draw_glyph(screen, line.row, line.column + 2, issue_list_choose_role(issue), sign);

    char when[16] = "";
    const double time = issue_of(issue).time;
    const double age = (double)wire_now_unix_seconds() - time;
    if (age < DAY)
        units_format_time_of_day(time, FALSE, when, sizeof when);
    else if (time > 0)
        units_format_duration(age, when, sizeof when);
    draw_padded_text(screen, line.row, line.column + 4, 5, ROLE_DIM, ALIGN_RIGHT, when);
}

static void draw_shortened(Screen *screen, Box cell, Role role, const char *text)
{
    g_autofree char *brief = shorten_text(text, cell.columns, screen_glyphs(screen));
    draw_text(screen, cell.row, cell.column, cell.columns, role, brief);
}

static Box get_text_area(Box line)
{
    return (Box){line.row, line.column + INDENT, 1, line.columns - INDENT - 1};
}

/* ---- the worst problem ---- */

/* The last line takes the rest of the text, and is shortened when it is drawn. */
static void add_wrapped_text(GPtrArray *lines, const char *text, int columns)
{
    g_auto(GStrv) wrapped = text_wrap(text, columns);
    for (int i = 0; wrapped[i] && i < TEXT_ROWS; i++)
        g_ptr_array_add(lines, i + 1 < TEXT_ROWS ? g_strdup(wrapped[i])
                                                 : g_strjoinv(" ", wrapped + i));
}

/* Adds whole names, and counts those that do not fit. */
static void add_guests(GPtrArray *lines, const json_t *issue, int columns)
{
    enum { REST = sizeof "  and 10000 more" - 1 };
    const json_t *guests = issue_of(issue).guests;
    g_autoptr(GString) line = g_string_new("Guests:");
    size_t left = json_object_size(guests);
    int rows = 1;

    JSON_MEMBERS (key, guest, guests) {
        const char *name = json_string_value(guest);
        if (json_object_size(guests) == 1 && g_str_equal(name, issue_of(issue).name))
            return;

        const int kept = rows == GUEST_ROWS && left > 1 ? REST : 0;
        const bool fits = measure_text(line->str) + GAP + measure_text(name) + kept <= columns;
        if (!fits && rows == GUEST_ROWS)
            break;
        if (!fits) {
            g_ptr_array_add(lines, g_strdup(line->str));
            g_string_printf(line, "%*s", (int)strlen("Guests:"), "");
            rows++;
        }
        g_string_append_printf(line, "  %s", name);
        left--;
    }

    if (left)
        g_string_append_printf(line, "  and %zu more", left);
    if (json_object_size(guests))
        g_ptr_array_add(lines, g_strdup(line->str));
}

/* Returns its object, cause and remedy, then the full text, then its guests. */
static GPtrArray *describe_worst(const Verdict *verdict, const json_t *issue, int columns)
{
    GPtrArray *lines = g_ptr_array_new_with_free_func(g_free);
    const Issue worst = issue_of(issue);
    const char *cause = worst.cause;
    const char *text = WIRE_OR(worst, lead, worst.text);
    g_autofree char *remedy = issue_list_describe_remedy(verdict->console->attention, issue);
    g_autofree char *name = format_name(issue);
    g_autofree char *head = g_strjoin("  ", name, cause, NULL);
    const bool has_room = measure_text(head) + 2 * GAP + measure_text(remedy) <= columns;

    if (has_room)
        g_ptr_array_add(lines, g_strconcat(head, "    ", remedy, NULL));
    else if (g_str_equal(text, cause))
        add_wrapped_text(lines, head, columns);
    else
        g_ptr_array_add(lines, g_strdup(head));

    if (!g_str_equal(text, cause))
        add_wrapped_text(lines, text, columns);
    add_guests(lines, issue, columns);
    if (!has_room)
        g_ptr_array_add(lines, g_steal_pointer(&remedy));
    return lines;
}

static int count_margin_rows(const Verdict *verdict)
{
    return screen_rows(verdict->console->screen) >= ROOMY;
}

/* Draws a block in the problem's colour, of at most box.rows. Returns its rows. */
static int draw_worst(const Verdict *verdict, const json_t *issue, Box box, bool has_cursor)
{
    Screen *screen = verdict->console->screen;
    g_autoptr(GPtrArray) lines = describe_worst(verdict, issue, get_text_area(box).columns);
    const int margin = (int)lines->len + 2 <= box.rows ? count_margin_rows(verdict) : 0;
    const int count = MIN((int)lines->len, box.rows);
    Box line = {box.row + margin, box.column, 1, box.columns};

    draw_sign_and_time(issue, screen, line);
    if (has_cursor)
        draw_glyph(screen, line.row, line.column, ROLE_ACCENT, GLYPH_CURSOR);
    for (int i = 0; i < count; i++, line.row++)
        draw_shortened(screen, get_text_area(line), ROLE_TEXT, lines->pdata[i]);

    const Box block = {box.row, box.column + 1, count + 2 * margin, box.columns - 2};
    draw_fill_box(screen, block, issue_list_choose_role(issue));
    return block.rows;
}

/* ---- all is well ---- */

static void draw_calm(const Verdict *verdict, Box line)
{
    Screen *screen = verdict->console->screen;
    const ModelCounts counts = model_count_cluster_objects(console_inventory(verdict->console));
    const int end = line.column + line.columns - 1;
    int at = line.column + 4;

    if (counts.nodes_ready < counts.nodes) {
        draw_glyph(screen, line.row, line.column + 2, ROLE_DIM, GLYPH_UNKNOWN);
        draw_printf(screen, line.row, at, end - at, ROLE_TEXT, "%u of %u nodes have answered.",
                    counts.nodes_ready, counts.nodes);
        return;
    }

    draw_glyph(screen, line.row, line.column + 2, ROLE_RUNNING, GLYPH_DONE);
    at += draw_text(screen, line.row, at, end - at, ROLE_RUNNING, "All is well.");
    if (counts.guests)
        draw_printf(screen, line.row, at, end - at, ROLE_TEXT,
                    "  %u of %u guests running, on %u node%s.", counts.running, counts.guests,
                    counts.nodes, counts.nodes == 1 ? "" : "s");
}

/* Returns NULL if there is no advice. The caller frees the text. */
static char *describe_advice(const Verdict *verdict)
{
    int tips = 0;
    JSON_EACH (issue, get_issues(verdict))
        if (issue_has_severity(issue, "advice"))
            tips += 1 + (int)issue_of(issue).more;
    if (!tips)
        return NULL;

    return g_strdup_printf("%d tip%s: key %s", tips, tips == 1 ? "" : "s",
                           KEY_TEXT(verdict->console, action_find("view.problems")));
}

/* ---- the other problems, and the news ---- */

typedef struct {
    int name, cause, remedy;
} IssueColumns;

/* News has no remedy, so its sentence takes both columns. */
static IssueColumns measure_columns(const Verdict *verdict, guint first, Box box)
{
    const int room = MAX(get_text_area(box).columns - 2 * GAP, 0);
    IssueColumns widths = {0};

    for (int i = 0; i < box.rows; i++) {
        const json_t *issue = json_array_get(get_issues(verdict), first + (guint)i);
        g_autofree char *name = format_name(issue);
        widths.name = MAX(widths.name, measure_text(name));
        if (!issue_is_error_or_warning(issue))
            continue;

        g_autofree char *remedy =
            issue_list_describe_remedy(verdict->console->attention, issue);
        widths.cause = MAX(widths.cause, measure_text(issue_of(issue).cause));
        widths.remedy = MAX(widths.remedy, measure_text(remedy));
    }

    widths.name = MIN(widths.name, MAX(room / 3, room - widths.cause - widths.remedy));
    const int rest = room - widths.name;
    widths.cause = MIN(widths.cause, MAX(rest * 4 / 7, rest - widths.remedy));
    widths.remedy = rest - widths.cause;
    return widths;
}

static void draw_issue(const Verdict *verdict, const json_t *issue, IssueColumns widths,
                       Box line)
{
    Screen *screen = verdict->console->screen;
    const bool is_news = !issue_is_error_or_warning(issue);
    g_autofree char *whole = format_name(issue);
    g_autofree char *name = shorten_name(whole, widths.name, screen_glyphs(screen));

    draw_sign_and_time(issue, screen, line);
    draw_text(screen, line.row, line.column + INDENT, widths.name, ROLE_TITLE, name);

    Box cell = {line.row, line.column + INDENT + widths.name + GAP, 1, widths.cause};
    if (is_news)
        cell.columns += GAP + widths.remedy;
    draw_shortened(screen, cell, ROLE_TEXT, issue_of(issue).cause);
    if (is_news)
        return;

    g_autofree char *remedy = issue_list_describe_remedy(verdict->console->attention, issue);
    cell = (Box){line.row, cell.column + widths.cause + GAP, 1, widths.remedy};
    draw_shortened(screen, cell, ROLE_ACCENT, remedy);
}

/* Draws box.rows of the issues from `first` on, around the cursor. */
static void draw_others(Verdict *verdict, guint first, Box box, bool focused)
{
    List *list = &verdict->list;
    const guint count = verdict_count_issues(verdict) - first;
    if (box.rows <= 0)
        return;

    list->top =
        panel_scroll_to_cursor(list->top, MAX(list->at, first) - first, count, (guint)box.rows);

    const guint top = first + list->top;
    const IssueColumns widths = measure_columns(verdict, top, box);
    for (int i = 0; i < box.rows; i++) {
        const Box line = {box.row + i, box.column, 1, box.columns};
        draw_issue(verdict, json_array_get(get_issues(verdict), top + (guint)i), widths, line);
        if (focused && top + (guint)i == list->at)
            panel_highlight_row(verdict->console->screen, line);
    }
}

/* ---- the panel ---- */

static void select_issue_at_cursor(Verdict *verdict)
{
    const guint count = verdict_count_issues(verdict);
    json_t *issue = NULL;

    verdict->list.at = count ? MIN(verdict->list.at, count - 1) : 0;
    if (count)
        issue = json_array_get(get_issues(verdict), verdict->list.at);
    wire_json_unref_and_set(&verdict->selected, json_incref(issue));
}

void verdict_select_worst(Verdict *verdict)
{
    verdict->list = (List){0};
    verdict->moved = false;
    select_issue_at_cursor(verdict);
}

/* The cursor stays on the issue that the user chose. */
static void follow_selected_issue(Verdict *verdict)
{
    const char *key = issue_of(verdict->selected).key;
    WIRE_EACH (issue_of, issue, get_issues(verdict))
        if (verdict->moved && g_str_equal(issue.key, key))
            verdict->list.at = (guint)EACH_INDEX(issue);
    select_issue_at_cursor(verdict);
}

int verdict_count_rows(const Verdict *verdict, int columns)
{
    /* The advice comes seconds later, and must not move the other panels then. */
    const int rows = FRAME + (int)verdict_count_issues(verdict) + 1;
    const json_t *worst = get_worst(verdict);
    if (!worst)
        return rows + 1;

    const Box inside = {.columns = columns - FRAME};
    g_autoptr(GPtrArray) lines = describe_worst(verdict, worst, get_text_area(inside).columns);
    return rows - 1 + (int)lines->len + 2 * count_margin_rows(verdict);
}

static void draw_frame(const Verdict *verdict, Box box, const char *foot, bool focused)
{
    IssueList *attention = verdict->console->attention;
    const guint open = issue_list_count_errors_and_warnings(attention);
    const double visit = issue_list_last_session_end_time(attention);
    g_autofree char *note = NULL;

    if (open)
        note = g_strdup_printf("%u open", open);
    else if (verdict_count_issues(verdict) && visit > 0)
        note = g_strdup_printf("news since %s", UNITS_TIMESTAMP(visit));

    panel_draw(verdict->console->screen, box,
               &(Panel){.title = open ? "Needs attention" : NULL,
                        .note = note,
                        .note_role = ROLE_TEXT,
                        .foot = foot,
                        .focused = focused});
}

void verdict_draw(Verdict *verdict, Box box, bool focused)
{
    Console *console = verdict->console;
    follow_selected_issue(verdict);

    g_autoptr(json_t) worst = json_incref(get_worst(verdict)); /* the list may be rebuilt */
    const guint first = worst != NULL;
    const int others = (int)(verdict_count_issues(verdict) - first);
    Box rest = panel_inner_box(box);
    int used = 1;

    if (worst) {
        Box room = rest;
        room.rows = MAX(rest.rows - MIN(others, OTHERS_SURE), 1);
        used = draw_worst(verdict, worst, room, focused && verdict->list.at == 0);
    } else {
        draw_calm(verdict, rest);
    }
    rest.row += used;
    rest.rows -= used;

    const int shown = MIN(others, rest.rows);
    draw_others(verdict, first, (Box){rest.row, rest.column, shown, rest.columns}, focused);

    g_autofree char *advice = describe_advice(verdict);
    g_autofree char *foot = NULL;
    if (shown < others)
        foot = g_strdup_printf("%d more: %s shows all", others - shown,
                               KEY_TEXT(console, action_find("view.problems")));
    else if (shown == rest.rows)
        foot = g_steal_pointer(&advice);
    else if (advice)
        draw_text(console->screen, rest.row + shown, rest.column + 4, rest.columns - 5,
                  ROLE_DIM, advice);
    draw_frame(verdict, box, foot, focused);
}

bool verdict_handle_key(Verdict *verdict, Key key)
{
    if (!list_handle_key(&verdict->list, verdict_count_issues(verdict), key))
        return issue_list_handle_keypress(verdict->console->attention, verdict->selected, key);

    verdict->moved = true;
    select_issue_at_cursor(verdict);
    return true;
}

const char *const *verdict_get_key_hints(Verdict *verdict)
{
    const char *enter =
        issue_list_get_enter_key_label(verdict->console->attention, verdict->selected);
    const bool has_both = issue_of(verdict->selected).log && !g_str_equal(enter, "log");
    const char *keys[] = {
        "Enter",   enter, has_both ? "l" : "w", has_both ? "log" : "details", "x",
        "dismiss", NULL};

    memcpy(verdict->keys, keys, sizeof keys);
    return verdict->keys;
}
