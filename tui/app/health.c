/* The first line: the cluster's name and how it is. */
#include "tui/app/frame.h"

#include "tui/model/units.h"
#include "tui/screen/text.h"

/* Writes a piece of a line and moves on. */
static void piece(Console *console, int row, int *column, Role role, const char *text)
{
    *column += draw_text(console->screen, row, *column,
                         screen_columns(console->screen) - *column, role, text);
}

static const char *sign(const Console *console, Glyph glyph)
{
    return glyph_text(glyph, screen_glyphs(console->screen));
}

/* "● quorate 3/3", before the nodes that this console reaches. */
static void draw_quorum_part(Console *console, int *column, const ModelCounts *counts)
{
    char text[64];
    bool whole = counts->quorate && counts->members == counts->cluster_size;
    Role role = whole ? ROLE_STATUS : counts->quorate ? ROLE_WARNING : ROLE_ERROR;
    if (!counts->cluster_size)
        return;
    piece(console, 0, column, whole ? ROLE_RUNNING : role,
          sign(console, whole ? GLYPH_RUNNING : GLYPH_ATTENTION));
    g_snprintf(text, sizeof text, " %s %d/%d   ", counts->quorate ? "quorate" : "not quorate",
               counts->members, counts->cluster_size);
    piece(console, 0, column, role, text);
}

static void draw_nodes_part(Console *console, int *column, const ModelCounts *counts)
{
    char text[96];
    bool whole = counts->nodes_ready == counts->nodes;
    piece(console, 0, column, whole ? ROLE_RUNNING : ROLE_ERROR,
          sign(console, whole ? GLYPH_RUNNING : GLYPH_ATTENTION));
    g_snprintf(text, sizeof text, " %u/%u node%s", counts->nodes_up, counts->nodes,
               counts->nodes == 1 ? "" : "s");
    piece(console, 0, column, whole ? ROLE_STATUS : ROLE_ERROR, text);
}

void health_draw(Console *console)
{
    char text[96], clock[16];
    ModelCounts counts;
    int column = 1, columns = screen_columns(console->screen);
    model_counts(console_model(console), &counts);
    draw_fill(console->screen, (Box){0, 0, 1, columns}, ROLE_STATUS);
    piece(console, 0, &column, ROLE_TITLE, cluster_name(console_cluster(console)));
    piece(console, 0, &column, ROLE_STATUS, " ");
    draw_quorum_part(console, &column, &counts);
    draw_nodes_part(console, &column, &counts);
    g_snprintf(text, sizeof text, "   %u guest%s: %u %s %u %s", counts.guests,
               counts.guests == 1 ? "" : "s", counts.running, sign(console, GLYPH_RUNNING),
               counts.stopped, sign(console, GLYPH_STOPPED));
    piece(console, 0, &column, ROLE_STATUS, text);
    if (counts.other) {
        g_snprintf(text, sizeof text, " %u %s", counts.other, sign(console, GLYPH_PAUSED));
        piece(console, 0, &column, ROLE_WARNING, text);
    }
    if (counts.alarms) {
        g_snprintf(text, sizeof text, "   %s %u", sign(console, GLYPH_ATTENTION),
                   counts.alarms);
        piece(console, 0, &column, counts.errors ? ROLE_ERROR : ROLE_WARNING, text);
    }
    if (counts.tasks) {
        g_snprintf(text, sizeof text, "   %s %u", sign(console, GLYPH_TASK), counts.tasks);
        piece(console, 0, &column, ROLE_ACCENT, text);
    }
    if (console->options->readonly)
        piece(console, 0, &column, ROLE_WARNING, "   readonly");
    units_clock((double)g_get_real_time() / G_USEC_PER_SEC, TRUE, clock, sizeof clock);
    if (column + 10 < columns)
        draw_text(console->screen, 0, columns - 9, 8, ROLE_STATUS, clock);
    const char *question = console_question_waiting(console);
    if (question) {
        g_autofree char *waits = g_strdup_printf("   waits for an answer: %s ", question);
        int room = MIN(text_columns(waits, screen_utf8(console->screen)), columns);
        draw_text(console->screen, 0, columns - room, room, ROLE_WARNING, waits);
    }
}
