/* The top line: the cluster's name and health. */
#include "tui/app/frame.h"

#include "backend/base/each.h"
#include "config.h"
#include "tui/app/console_private.h"
#include "tui/app/issue_list.h"
#include "tui/model/units.h"
#include "tui/screen/text.h"
#include "tui/widget/cell.h"

#include <string.h>

enum { COUNT_WIDTH = 8 /* columns for the count of problems or tasks, or for the clock */ };

static const char *bar_glyph(const ScreenLine *bar, Glyph glyph)
{
    return glyph_text(glyph, screen_glyphs(bar->screen));
}

/* Counts the nodes that answer this console, and are on the majority's side. */
static guint count_usable_nodes(const Model *model, const ModelCounts *counts)
{
    guint usable = 0;
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        if (node->connection != MODEL_CONNECTION_UP || model_node_is_unresponsive(node))
            continue;
        if (counts->quorate && node->cluster && node->quorate == FALSE)
            continue;
        usable++;
    }
    return usable;
}

/* Draws a green dot for ROLE_STATUS, and else a warning sign. */
static void draw_health_sign(ScreenLine *bar, Role role)
{
    if (role == ROLE_STATUS)
        screen_line_append_printf(bar, ROLE_RUNNING, "%s", bar_glyph(bar, GLYPH_RUNNING));
    else
        screen_line_append_printf(bar, role, "%s", bar_glyph(bar, GLYPH_ATTENTION));
}

/* Draws "● quorate 3/3 nodes". The nodes that this console reaches get a count of their own
 * only if it differs from the cluster's. */
static void draw_node_counts(ScreenLine *bar, const Model *model, const ModelCounts *counts)
{
    const guint usable = count_usable_nodes(model, counts);
    const char *noun = counts->nodes == 1 ? "node" : "nodes";

    if (counts->cluster_size) {
        const bool whole = counts->quorate && counts->members == counts->cluster_size;
        const Role role = whole ? ROLE_STATUS : ROLE_ERROR;
        draw_health_sign(bar, role);
        screen_line_append_printf(bar, role, " %s %d/%d ",
                                  counts->quorate ? "quorate" : "not quorate", counts->members,
                                  counts->cluster_size);

        if (usable == (guint)counts->members && counts->nodes == (guint)counts->cluster_size) {
            screen_line_append_printf(bar, role, "%s", noun);
            return;
        }
        bar->column += 2;
    }

    const bool all = usable == counts->nodes && counts->nodes_ready == counts->nodes;
    const Role role = all ? ROLE_STATUS : ROLE_ERROR;
    draw_health_sign(bar, role);
    screen_line_append_printf(bar, role, " %u/%u %s", usable, counts->nodes, noun);
}

static void count_guests_by_state(const Model *model, int in_state[GUEST_STATE_COUNT])
{
    PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE)) {
        const bool stale = model_object_is_stale(model, &node->base, NULL);
        for (int state = 0; state < GUEST_STATE_COUNT; state++)
            in_state[stale ? GUEST_STATE_UNKNOWN : state] += node->in_state[state];
    }

    in_state[GUEST_STATE_STOPPED] +=
        in_state[GUEST_STATE_TEMPLATE] + in_state[GUEST_STATE_SAVED];
    in_state[GUEST_STATE_STARTING] += in_state[GUEST_STATE_STOPPING];
}

/* Draws "14 guests: 12 ● on  2 ○ off", and the other states that occur. The words are left out
 * if they would pass the column `end`. */
static void draw_guest_counts(ScreenLine *bar, const Model *model, const ModelCounts *counts,
                              int end)
{
    static const struct {
        GuestState state;
        const char *word;
    } legend[] = {
        {GUEST_STATE_RUNNING, "on"},      {GUEST_STATE_STOPPED, "off"},
        {GUEST_STATE_PAUSED, "paused"},   {GUEST_STATE_STARTING, "busy"},
        {GUEST_STATE_CRASHED, "crashed"}, {GUEST_STATE_UNKNOWN, "unknown"},
    };

    if (!counts->guests) {
        screen_line_append_printf(bar, ROLE_STATUS, "%s",
                                  counts->nodes_ready ? "   no guests" : "");
        return;
    }
    screen_line_append_printf(bar, ROLE_STATUS, "   %u guest%s:", counts->guests,
                              counts->guests == 1 ? "" : "s");

    int in_state[GUEST_STATE_COUNT] = {0}, width = 0;
    count_guests_by_state(model, in_state);
    for (size_t i = 0; i < G_N_ELEMENTS(legend); i++)
        if (in_state[legend[i].state])
            width +=
                g_snprintf(NULL, 0, " %d * %s ", in_state[legend[i].state], legend[i].word);
    const bool with_words = bar->column + width <= end;

    for (size_t i = 0; i < G_N_ELEMENTS(legend); i++) {
        if (!in_state[legend[i].state])
            continue;

        Role role;
        Glyph glyph = cell_guest_glyph(legend[i].state, &role);
        screen_line_append_printf(bar, ROLE_STATUS, " %d ", in_state[legend[i].state]);
        screen_line_append_printf(bar, role == ROLE_TEXT ? ROLE_STATUS : role, "%s",
                                  bar_glyph(bar, glyph));
        if (with_words)
            screen_line_append_printf(bar, ROLE_KEYS, " %s ", legend[i].word);
    }
}

/* Names what a count is of, if that leaves room for the rest of the line. */
static void draw_noun(ScreenLine *bar, const char *noun, guint count)
{
    enum { ROOM = 34 };
    if (bar->column + ROOM < screen_columns(bar->screen))
        screen_line_append_printf(bar, ROLE_KEYS, " %s%s", noun, count == 1 ? "" : "s");
}

void health_draw(Console *console)
{
    char clock[16];
    ScreenLine bar = {console->screen, 0, 1};
    int columns = screen_columns(console->screen);
    const ModelCounts counts = model_count_cluster_objects(console_inventory(console));
    draw_blank_box(console->screen, (Box){0, 0, 1, columns}, ROLE_STATUS);
    if (console->installer) {
        screen_line_append_printf(&bar, ROLE_TITLE, "Gantry %s installer", GANTRY_VERSION);
        return;
    }

    screen_line_append_printf(&bar, ROLE_TITLE, "%s", console_cluster_display_name(console));
    screen_line_append_printf(&bar, ROLE_STATUS, " ");
    draw_node_counts(&bar, console_inventory(console), &counts);

    guint open = issue_list_count_errors_and_warnings(console->attention);
    int reserved = COUNT_WIDTH * MAX((open > 0) + (counts.tasks > 0), 1);
    if (console->options->readonly)
        reserved += (int)strlen("   readonly");
    draw_guest_counts(&bar, console_inventory(console), &counts, columns - reserved);

    if (open) {
        const json_t *worst = json_array_get(issue_list_get_issues(console->attention), 0);
        screen_line_append_printf(
            &bar, issue_has_severity(worst, "error") ? ROLE_ERROR : ROLE_WARNING, "   %s %u",
            bar_glyph(&bar, GLYPH_ATTENTION), open);
        draw_noun(&bar, "problem", open);
    }
    if (counts.tasks) {
        screen_line_append_printf(&bar, ROLE_ACCENT, "   %s %u", bar_glyph(&bar, GLYPH_TASK),
                                  counts.tasks);
        draw_noun(&bar, "task", counts.tasks);
    }
    if (console->options->readonly)
        screen_line_append_printf(&bar, ROLE_WARNING, "   readonly");
    units_format_time_of_day(wall_clock_seconds(), FALSE, clock, sizeof clock);
    if (bar.column + 7 < columns)
        draw_text(console->screen, 0, columns - 6, 5, ROLE_STATUS, clock);
    const char *question = console_pending_prompt_title(console);
    if (question) {
        g_autofree char *waits = g_strdup_printf("   waits for an answer: %s ", question);
        int room = MIN(text_display_width(waits, screen_is_utf8(console->screen)), columns);
        draw_text(console->screen, 0, columns - room, room, ROLE_WARNING, waits);
    }
}
