#include "tui/widget/chart.h"

#include <math.h>

static const char *const style_names[CHART_STYLES] = {"braille", "blocks", "ascii"};

const char *chart_style_name(ChartStyle style)
{
    return style_names[style];
}

bool chart_style_from_name(const char *name, ChartStyle *out)
{
    for (int i = 0; i < CHART_STYLES; i++) {
        if (g_strcmp0(style_names[i], name) == 0) {
            *out = (ChartStyle)i;
            return true;
        }
    }
    return false;
}

static bool is_style_supported(const Screen *screen, ChartStyle style)
{
    if (style == CHART_ASCII)
        return true;
    gunichar probe = style == CHART_BRAILLE ? 0x28ff : 0x2583;
    return !screen_is_ascii(screen) && screen_can_show_char(screen, probe);
}

ChartStyle chart_nearest_supported_style(const Screen *screen, ChartStyle style)
{
    while (!is_style_supported(screen, style))
        style++;
    return style;
}

guint chart_points_for_width(ChartStyle style, int columns)
{
    return (guint)MAX(columns, 0) * (style == CHART_BRAILLE ? 2 : 1);
}

/* Returns how many of `height` dots a value fills. A known value fills at least one, to
 * distinguish a flat line from a gap. */
static int scale_value_to_dots(float value, float top, int height)
{
    if (isnan(value))
        return 0;
    return CLAMP((int)lroundf(value / top * (float)height), 1, height);
}

/* Returns the dot bits of a braille cell's left or right column. */
static unsigned braille_column(int filled, bool right, bool hanging)
{
    static const unsigned char from_below[2][4] = {{0x40, 0x04, 0x02, 0x01},
                                                   {0x80, 0x20, 0x10, 0x08}};
    unsigned bits = 0;
    for (int i = 0; i < MIN(filled, 4); i++)
        bits |= from_below[right][hanging ? 3 - i : i];
    return bits;
}

static wchar_t block_glyph(int filled)
{
    static const wchar_t eighths[] = L" ▁▂▃▄▅▆▇█";
    return eighths[CLAMP(filled, 0, 8)];
}

static float max_value(const float *values, guint count)
{
    float found = 0;
    for (guint i = 0; i < count; i++)
        if (values[i] > found)
            found = values[i];
    return found > 0 ? found : 1;
}

/* left, right: number of filled dots in each column of the cell; only braille uses `right`. */
static wchar_t chart_cell_char(ChartStyle style, bool hanging, int left, int right)
{
    if (style == CHART_BRAILLE)
        return (wchar_t)(0x2800 + (braille_column(left, false, hanging) |
                                   braille_column(right, true, hanging)));
    if (style == CHART_BLOCKS && !hanging)
        return block_glyph(left);
    if (style == CHART_BLOCKS)
        return left > 6 ? L'█' : left > 2 ? L'▀' : L'▔';
    return left >= 2 ? L'#' : hanging ? L'\'' : L'.';
}

static Role chart_colour_for_percent(ChartVariant look, Role usual, int percent)
{
    if (look != CHART_LEVELS || percent < 65)
        return usual;
    return percent >= 90 ? ROLE_ERROR : ROLE_WARNING;
}

void chart_draw(Screen *screen, Box box, ChartVariant look, Role role, ChartStyle style,
                const float *values, guint count, float top)
{
    style = chart_nearest_supported_style(screen, style);
    guint wanted = chart_points_for_width(style, box.columns),
          each = chart_points_for_width(style, 1);
    if (count > wanted) {
        values += count - wanted;
        count = wanted;
    }
    if (top <= 0)
        top = max_value(values, count);

    int height = style == CHART_BRAILLE  ? 4
                 : style == CHART_BLOCKS ? 8
                                         : 2,
        all = box.rows * height;
    for (int column = 0; column < box.columns && all > 0; column++) {
        int filled[2] = {0, 0};
        for (guint half = 0, at = (guint)column * each; half < each; half++, at++)
            filled[half] = at < wanted - count
                               ? 0
                               : scale_value_to_dots(values[at - (wanted - count)], top, all);

        int most = MAX(filled[0], filled[1]);
        for (int below = 0; below < most; below += height)
            draw_char(
                screen,
                box.row +
                    (look == CHART_HANGING ? below / height : box.rows - 1 - below / height),
                box.column + column,
                chart_colour_for_percent(look, role, 100 * MIN(most, below + height) / all),
                chart_cell_char(style, look == CHART_HANGING, filled[0] - below,
                                filled[1] - below));
    }
}

char *chart_sparkline(const Screen *screen, const float *values, guint count, float top)
{
    GString *line = g_string_new(NULL);
    for (guint i = 0; i < count; i++) {
        int filled = scale_value_to_dots(values[i], top, 8);
        g_string_append_unichar(line, (gunichar)(is_style_supported(screen, CHART_BLOCKS)
                                                     ? block_glyph(filled)
                                                     : L" _.,:=+*#"[filled]));
    }
    return g_string_free(line, FALSE);
}

void gauge_draw_in_role(Screen *screen, Box box, Role role, double percent)
{
    int full = 0;
    /* A short bar would otherwise show a tenth as nothing. */
    if (percent >= 2)
        full = MAX((int)lround(MIN(percent, 100) / 100 * box.columns), 1);

    if (percent >= 97)
        role = ROLE_ERROR;
    else if (percent >= 90)
        role = ROLE_WARNING;

    for (int i = 0; i < box.columns; i++)
        draw_glyph(screen, box.row, box.column + i, i < full ? role : ROLE_DIM,
                   i < full ? GLYPH_BAR_FULL : GLYPH_BAR_EMPTY);
}

void gauge_draw(Screen *screen, int row, int column, int columns, double percent)
{
    gauge_draw_in_role(screen, (Box){row, column, 1, columns}, ROLE_CHART_CPU, percent);
}
