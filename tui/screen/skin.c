#include "tui/screen/skin.h"

#include "backend/base/error.h"

#include <string.h>

static const char *const role_names[ROLE_COUNT] = {
    [ROLE_TEXT] = "text",
    [ROLE_DIM] = "dim",
    [ROLE_TITLE] = "title",
    [ROLE_HEADING] = "heading",
    [ROLE_ACCENT] = "accent",
    [ROLE_RUNNING] = "running",
    [ROLE_WARNING] = "warning",
    [ROLE_ERROR] = "error",
    [ROLE_MARK] = "mark",
    [ROLE_STATUS] = "status",
    [ROLE_KEYS] = "keys",
    [ROLE_INPUT] = "input",
    [ROLE_SELECTED] = "selected",
    [ROLE_MATCH] = "match",
    [ROLE_CHART] = "chart",
    [ROLE_BORDER] = "border",
    [ROLE_CHART_OUT] = "chart-out",
    [ROLE_ROW] = "row",
    [ROLE_CHART_CPU] = "chart-cpu",
    [ROLE_CHART_MEMORY] = "chart-memory",
    [ROLE_CHART_DISK] = "chart-disk",
    [ROLE_TAG] = "tag-1",
    "tag-2",
    "tag-3",
    "tag-4",
    "tag-5",
    "tag-6",
    "tag-7",
    "tag-8",
};

static const struct {
    const char *name;
    const char *styles[ROLE_COUNT];
} builtin[] = {
    /* Follows the user's palette. The numbered colours are legible on dark and on light. */
    {"terminal",
     {[ROLE_TEXT] = "default",
      [ROLE_DIM] = "dim default",
      [ROLE_TITLE] = "bold default",
      [ROLE_HEADING] = "dim default",
      [ROLE_ACCENT] = "cyan",
      [ROLE_RUNNING] = "green",
      [ROLE_WARNING] = "yellow",
      [ROLE_ERROR] = "bold red",
      [ROLE_MARK] = "cyan",
      [ROLE_STATUS] = "default",
      [ROLE_KEYS] = "dim default",
      [ROLE_INPUT] = "bold default",
      [ROLE_SELECTED] = "reverse cyan",
      [ROLE_MATCH] = "reverse yellow",
      [ROLE_CHART] = "cyan",
      [ROLE_CHART_OUT] = "magenta",
      [ROLE_BORDER] = "dim default",
      [ROLE_ROW] = "255 on 237",
      [ROLE_CHART_CPU] = "green",
      [ROLE_CHART_MEMORY] = "141",
      [ROLE_CHART_DISK] = "33",
      [ROLE_TAG] = "39",
      "170",
      "172",
      "36",
      "105",
      "106",
      "168",
      "137"}},
    {"dusk",
     {[ROLE_TEXT] = "#c8ccd4 on #1c1f26",
      [ROLE_DIM] = "#737a88 on #1c1f26",
      [ROLE_TITLE] = "bold #e6e9ef on #1c1f26",
      [ROLE_HEADING] = "#8a93a6 on #1c1f26",
      [ROLE_ACCENT] = "#6cb6eb on #1c1f26",
      [ROLE_RUNNING] = "#8cc265 on #1c1f26",
      [ROLE_WARNING] = "#e5b567 on #1c1f26",
      [ROLE_ERROR] = "bold #f07178 on #1c1f26",
      [ROLE_MARK] = "#6cb6eb on #1c1f26",
      [ROLE_STATUS] = "#e6e9ef on #2a2f3a",
      [ROLE_KEYS] = "#a3abbb on #2a2f3a",
      [ROLE_INPUT] = "bold #e6e9ef on #1c1f26",
      [ROLE_SELECTED] = "#1c1f26 on #6cb6eb",
      [ROLE_MATCH] = "#1c1f26 on #e5b567",
      [ROLE_CHART] = "#6cb6eb on #1c1f26",
      [ROLE_CHART_OUT] = "#c792ea on #1c1f26",
      [ROLE_BORDER] = "#4a5162 on #1c1f26",
      [ROLE_ROW] = "#e6e9ef on #343b4a",
      [ROLE_CHART_CPU] = "#8cc265 on #1c1f26",
      [ROLE_CHART_MEMORY] = "#c792ea on #1c1f26",
      [ROLE_CHART_DISK] = "#5fc9c0 on #1c1f26",
      [ROLE_TAG] = "#6cb6eb on #1c1f26",
      "#c792ea on #1c1f26",
      "#f0a065 on #1c1f26",
      "#5fc9c0 on #1c1f26",
      "#9a9ff5 on #1c1f26",
      "#b5c95f on #1c1f26",
      "#ee8fb8 on #1c1f26",
      "#c9a98a on #1c1f26"}},
    {"paper",
     {[ROLE_TEXT] = "#2b2b2b on #fbfaf6",
      [ROLE_DIM] = "#85827a on #fbfaf6",
      [ROLE_TITLE] = "bold #111111 on #fbfaf6",
      [ROLE_HEADING] = "#6b685f on #fbfaf6",
      [ROLE_ACCENT] = "#0b6bb0 on #fbfaf6",
      [ROLE_RUNNING] = "#2d7d32 on #fbfaf6",
      [ROLE_WARNING] = "#a86200 on #fbfaf6",
      [ROLE_ERROR] = "bold #c0272d on #fbfaf6",
      [ROLE_MARK] = "#0b6bb0 on #fbfaf6",
      [ROLE_STATUS] = "#111111 on #e8e5da",
      [ROLE_KEYS] = "#55524a on #e8e5da",
      [ROLE_INPUT] = "bold #111111 on #fbfaf6",
      [ROLE_SELECTED] = "#fbfaf6 on #0b6bb0",
      [ROLE_MATCH] = "#111111 on #f2d479",
      [ROLE_CHART] = "#0b6bb0 on #fbfaf6",
      [ROLE_CHART_OUT] = "#8a3fb0 on #fbfaf6",
      [ROLE_BORDER] = "#b5b1a4 on #fbfaf6",
      [ROLE_ROW] = "#111111 on #d3e3f5",
      [ROLE_CHART_CPU] = "#2d7d32 on #fbfaf6",
      [ROLE_CHART_MEMORY] = "#8a3fb0 on #fbfaf6",
      [ROLE_CHART_DISK] = "#00807a on #fbfaf6",
      [ROLE_TAG] = "#0b6bb0 on #fbfaf6",
      "#8a3fb0 on #fbfaf6",
      "#d05f00 on #fbfaf6",
      "#00807a on #fbfaf6",
      "#5553c9 on #fbfaf6",
      "#667a00 on #fbfaf6",
      "#b8327a on #fbfaf6",
      "#805a3a on #fbfaf6"}},
};

/* The nearest of 16 colours would be grey for most of these roles. */
static const char *const basic_styles[ROLE_COUNT] = {
    [ROLE_ROW] = "bright-white on blue",
    [ROLE_CHART_CPU] = "green",
    [ROLE_CHART_MEMORY] = "magenta",
    [ROLE_CHART_DISK] = "cyan",
    [ROLE_TAG] = "cyan",
    "magenta",
    "yellow",
    "green",
    "bright-blue",
    "bright-green",
    "bright-magenta",
    "bright-cyan",
};

static const char *const builtin_names[] = {"terminal", "dusk", "paper", NULL};

static const char *const colour_names[] = {"black", "red",     "green", "yellow",
                                           "blue",  "magenta", "cyan",  "white"};

/* Returns -1 if the name is not in the list. */
static int index_of_name(const char *const *names, int count, const char *name)
{
    for (int i = 0; i < count; i++)
        if (strcmp(names[i], name) == 0)
            return i;
    return -1;
}

const char *skin_role_name(Role role)
{
    return (unsigned)role < ROLE_COUNT ? role_names[role] : "?";
}

bool skin_role_from_name(const char *name, Role *out)
{
    int index = index_of_name(role_names, ROLE_COUNT, name);
    if (index >= 0)
        *out = (Role)index;
    return index >= 0;
}

static bool parse_colour(const char *word, int *out)
{
    guint64 number;
    if (strcmp(word, "default") == 0) {
        *out = SKIN_DEFAULT;
        return true;
    }

    if (*word == '#' && strlen(word) == 7 &&
        g_ascii_string_to_unsigned(word + 1, 16, 0, 0xFFFFFF, &number, NULL)) {
        *out = SKIN_EXACT | (int)number;
        return true;
    }

    if (g_ascii_string_to_unsigned(word, 10, 0, 255, &number, NULL)) {
        *out = (int)number;
        return true;
    }

    bool bright = g_str_has_prefix(word, "bright-");
    int index = index_of_name(colour_names, G_N_ELEMENTS(colour_names),
                              bright ? word + strlen("bright-") : word);
    if (index >= 0)
        *out = bright ? 8 + index : index;
    return index >= 0;
}

gboolean skin_style_parse(const char *text, SkinStyle *out, GError **error)
{
    static const char *const attributes[] = {"bold", "dim", "underline", "reverse"};
    SkinStyle style = {SKIN_DEFAULT, SKIN_DEFAULT, 0};
    g_auto(GStrv) words = g_strsplit_set(text, " \t", -1);
    bool background = false;

    for (char **word = words; *word; word++) {
        int attribute = index_of_name(attributes, G_N_ELEMENTS(attributes), *word);
        if (attribute >= 0) {
            style.attributes |= 1u << attribute;
        } else if (strcmp(*word, "on") == 0) {
            background = true;
        } else if (**word &&
                   !parse_colour(*word, background ? &style.background : &style.foreground)) {
            return wire_fail(error, WIRE_ERROR_CONFIG,
                             "%s is not a colour: a name such as red or bright-blue, a number "
                             "to 255, or #rrggbb",
                             *word);
        }
    }

    *out = style;
    return TRUE;
}

const char *const *skin_names(void)
{
    return builtin_names;
}

Skin *skin_load_builtin(const char *name)
{
    for (size_t i = 0; i < G_N_ELEMENTS(builtin); i++) {
        if (strcmp(builtin[i].name, name) != 0)
            continue;

        Skin *skin = g_new0(Skin, 1);
        skin->name = g_strdup(name);
        for (int role = 0; role < ROLE_COUNT; role++)
            (void)skin_style_parse(builtin[i].styles[role], &skin->styles[role], NULL);
        return skin;
    }
    return NULL;
}

void skin_free(Skin *skin)
{
    if (!skin)
        return;
    g_free(skin->name);
    g_free(skin);
}

void skin_set_style(Skin *skin, Role role, SkinStyle style)
{
    skin->styles[role] = style;

    if (role == ROLE_SELECTED) {
        skin->styles[ROLE_ROW].background = SKIN_DEFAULT;
    } else if (role == ROLE_CHART) {
        for (int chart = ROLE_CHART_CPU; chart <= ROLE_CHART_DISK; chart++)
            skin->styles[chart] = style;
    } else if (role == ROLE_TEXT) {
        for (int tag = ROLE_TAG; tag < ROLE_COUNT; tag++)
            skin->styles[tag].background = style.background;
    }
}

SkinStyle skin_get_basic_style(const Skin *skin, Role role)
{
    SkinStyle style = skin->styles[role];
    const int colour = role == ROLE_ROW ? style.background : style.foreground;

    if (basic_styles[role] && colour >= 16)
        (void)skin_style_parse(basic_styles[role], &style, NULL);
    return style;
}

int skin_palette_rgb(int index)
{
    static const int basic[16] = {0x000000, 0xCD0000, 0x00CD00, 0xCDCD00, 0x0000EE, 0xCD00CD,
                                  0x00CDCD, 0xE5E5E5, 0x7F7F7F, 0xFF0000, 0x00FF00, 0xFFFF00,
                                  0x5C5CFF, 0xFF00FF, 0x00FFFF, 0xFFFFFF};
    static const int levels[6] = {0, 95, 135, 175, 215, 255};

    if (index < 16)
        return basic[index];
    if (index >= 232) {
        int grey = 8 + (index - 232) * 10;
        return grey << 16 | grey << 8 | grey;
    }

    index -= 16;
    return levels[index / 36] << 16 | levels[index / 6 % 6] << 8 | levels[index % 6];
}

static int colour_distance(int a, int b)
{
    int red = (a >> 16 & 255) - (b >> 16 & 255), green = (a >> 8 & 255) - (b >> 8 & 255),
        blue = (a & 255) - (b & 255);
    return 3 * red * red + 4 * green * green + 2 * blue * blue;
}

int skin_nearest_colour(int colour, int colours)
{
    if (colour < 0 || (colour < SKIN_EXACT && colour < colours))
        return colour;

    int value = colour & SKIN_EXACT ? colour & 0xFFFFFF : skin_palette_rgb(colour);
    /* In a palette of 256, skip the first 16: the user may have redefined them. */
    int first = colours >= 256 ? 16 : 0, last = MIN(colours, 256), best = first;
    for (int i = first; i < last; i++)
        if (colour_distance(skin_palette_rgb(i), value) <
            colour_distance(skin_palette_rgb(best), value))
            best = i;
    return best;
}
