/* Help: the keys of the previous view on one screen, generated from the action table. Further
 * tabs show the filter syntax and all actions. */
#include "tui/app/core/core.h"

#include "backend/base/each.h"
#include "tui/app/page/sections.h"

#include <string.h>

enum { TAB_KEYS, TAB_FILTER, TAB_ACTIONS, TABS };
static const char *const tabs[] = {"Keys", "Filter", "All actions", NULL};

enum {
    HELP_COLUMN = 39, /* column where the help text begins, after the key and the action */
    KEY_COLUMNS = 7,
    LABEL_COLUMNS = 24,
    COLUMNS_BRIEF = 25,
    COLUMNS_EXPLAINED = 76,
};

/* A line without a key is a heading. */
typedef struct {
    char key[16], label[40];
    const char *help; /* may be NULL */
} KeyLine;

typedef struct {
    GArray *lines; /* KeyLine */
    guint hidden;  /* lines that did not fit at the last draw */
    Pager *pagers[TABS];
    guint tab;
} HelpView;

/* ---- keys ---- */

static void add_line(GArray *lines, const char *key, const char *label, const char *help)
{
    KeyLine line = {.help = help};
    g_strlcpy(line.key, key, sizeof line.key);
    g_strlcpy(line.label, label, sizeof line.label);
    g_array_append_val(lines, line);
}

static bool help_lines_contain_key(const GArray *lines, const char *key)
{
    ARRAY_EACH (const KeyLine, line, lines)
        if (strcmp(line->key, key) == 0)
            return true;
    return false;
}

typedef enum { PART_HERE, PART_LISTS, PART_PLACES, PART_EVERYWHERE } HelpSection;

static HelpSection action_help_section(const Action *action)
{
    if (action->command == DO_VIEW)
        return PART_PLACES;
    return action->where & IN_ANY     ? PART_EVERYWHERE
           : action->where & IN_TABLE ? PART_LISTS
                                      : PART_HERE;
}

static bool is_in_section_bar(const Action *action)
{
    for (Section section = 0; action->command == DO_VIEW && section < SECTION_COUNT; section++)
        if (strcmp(section_first_view(section)->name, action->params) == 0)
            return true;
    return false;
}

static void add_keys_of_help_section(Console *console, GArray *lines, HelpSection part)
{
    unsigned where = console_get_keybinding_context(console);
    for (const Action *action = actions(); action->name; action++) {
        const char *key = KEY_TEXT(console, action);
        if (!*key || !(action->where & where) || action_help_section(action) != part)
            continue;
        if (help_lines_contain_key(lines, key) || is_in_section_bar(action) ||
            action->command == DO_HELP || action->retired)
            continue;

        /* In the tree they switch the tabs beside it, whose line says so. */
        if (where & IN_GUESTS && (action->command == DO_LEFT || action->command == DO_RIGHT))
            continue;

        add_line(lines, key, action->label,
                 action->command == DO_FILTER ? "the next tab shows the syntax" : action->help);
    }
}

/* Adds a heading, and drops the previous one if it has no lines. */
static void add_heading(GArray *lines, const char *title)
{
    if (lines->len && !*g_array_index(lines, KeyLine, lines->len - 1).key)
        g_array_set_size(lines, lines->len - 1);
    add_line(lines, "", title, NULL);
}

static GArray *build_key_help_lines(Console *console)
{
    GArray *lines = g_array_new(FALSE, FALSE, sizeof(KeyLine));
    add_heading(lines, "Here");
    for (const char *const *own = console_view_key_hints(console); own && *own; own += 2)
        add_line(lines, own[0], own[1], NULL);
    add_keys_of_help_section(console, lines, PART_HERE);

    add_heading(lines, "In lists");
    add_keys_of_help_section(console, lines, PART_LISTS);

    add_heading(lines, "Everywhere");
    add_line(lines, "Tab", "next tab", "or the next panel of Home; Shift-Tab goes back");
    add_keys_of_help_section(console, lines, PART_EVERYWHERE);

    add_heading(lines, "Go to");
    add_keys_of_help_section(console, lines, PART_PLACES);
    return lines;
}

static void draw_line(Screen *screen, Box place, const KeyLine *line)
{
    int column = place.column + KEY_COLUMNS, room = place.columns - KEY_COLUMNS - 1;
    if (!*line->key) {
        draw_text(screen, place.row, place.column, place.columns, ROLE_TITLE, line->label);
        return;
    }

    draw_text(screen, place.row, place.column, KEY_COLUMNS, ROLE_ACCENT, line->key);
    draw_text(screen, place.row, column, room, ROLE_TEXT, line->label);
    if (line->help && place.columns >= COLUMNS_EXPLAINED)
        draw_text(screen, place.row, column + LABEL_COLUMNS, room - LABEL_COLUMNS, ROLE_DIM,
                  line->help);
}

/* Uses as few columns as hold the lines, which leaves the most width for the help texts. */
static void draw_key_help_columns(HelpView *view, Screen *screen, Box box)
{
    enum { BLANKS = 4, WIDER = 6 /* extra width of the first column, for its long names */ };
    int wanted = (int)view->lines->len + BLANKS, most = MAX(box.columns / COLUMNS_BRIEF, 1);
    int across = CLAMP((wanted + box.rows - 1) / MAX(box.rows, 1), 1, most);
    across = MAX(across, box.columns / COLUMNS_EXPLAINED);
    int rows = MIN((wanted + across - 1) / across + 1, box.rows), row = 0, column = 0;

    guint i = 0;
    for (; i < view->lines->len; i++, row++) {
        const KeyLine *line = &g_array_index(view->lines, KeyLine, i);
        row += !*line->key && row > 0;
        if (row + !*line->key >= (column + 1 < across ? rows : box.rows)) {
            row = 0;
            column++;
        }
        if (column == across)
            break;

        int width = (box.columns - WIDER) / across;
        draw_line(screen,
                  (Box){box.row + row, box.column + column * width + (column ? WIDER : 0), 1,
                        width + (column ? 0 : WIDER)},
                  line);
    }
    view->hidden = view->lines->len - i;
}

/* ---- texts ---- */

static void add_title(Pager *pager, const char *title)
{
    if (!pager_is_empty(pager))
        pager_add_line(pager, "", &(PagerStyle){.role = ROLE_TEXT});
    pager_add_line(pager, title, &(PagerStyle){.role = ROLE_TITLE});
}

static void add_actions_to_help_page(const Console *console, Pager *pager, const char *heading,
                                     unsigned where, unsigned but)
{
    bool begun = false;
    /* Two passes: the actions that have a key come first. */
    for (guint i = 0; i < 2 * action_count(); i++) {
        const Action *action = &actions()[i % action_count()];
        char key[32];
        if (!(action->where & where) || action->where & but || action->retired)
            continue;

        action_key_text(console->keys, action, key, sizeof key);
        if ((*key != '\0') != (i < action_count()))
            continue;
        if (!*key && (!action->method || where == IN_ANY))
            g_strlcpy(key, ":", sizeof key);
        else if (!*key)
            g_snprintf(key, sizeof key, "a %s", action->menu ? action->menu : "");

        if (!begun)
            add_title(pager, heading);
        begun = true;
        g_autofree char *line =
            g_strdup_printf("  %-9s %-26s %s", key, action->label, action->help);
        pager_add_line(pager, line, &(PagerStyle){.role = ROLE_TEXT, .hang = HELP_COLUMN});
    }
}

static void add_help_section(Pager *pager, const char *heading, const char *const *lines)
{
    add_title(pager, heading);
    for (; *lines; lines++)
        pager_add_line(pager, *lines, &(PagerStyle){.role = ROLE_TEXT});
}

static gpointer help_open(Console *console, const InventoryRef *subject)
{
    static const char *const filter[] = {
        "  web                     in any text field, ignoring case",
        "  state:running tag:web   the field contains it; all terms must match",
        "  tag=web  name=db1       the whole word",
        "  cpu>50 mem_used>=2G     numbers; K M G T are powers of 1024",
        "  up>2d                   times: s m h d",
        "  !node:node1  tag!=web   not",
        "  name:~^db[0-9]          a regular expression",
        "  name:\"my guest\"         quotes keep spaces in",
        "  cpu:-                   not known",
        NULL};
    static const char *const texts[] = {
        "  j k PgUp PgDn g G h l   move    / n N  search    F  follow the end",
        "  w  wrap long lines, or cut them", NULL};

    HelpView *view = g_new0(HelpView, 1);
    unsigned where = console_get_keybinding_context(console);
    unsigned kinds = where & ((1u << OBJECT_KIND_COUNT) - 1);
    Pager *all = view->pagers[TAB_ACTIONS] = pager_new(false);
    view->lines = build_key_help_lines(console);

    view->pagers[TAB_FILTER] = pager_new(false);
    add_help_section(view->pagers[TAB_FILTER], "After / in a list of guests, nodes or tasks",
                     filter);
    add_help_section(view->pagers[TAB_FILTER], "In texts and logs", texts);

    add_actions_to_help_page(console, all, "Here",
                             kinds | (where & (IN_CHARTS | IN_CLUSTER | IN_GUESTS | IN_OBJECT)),
                             IN_ANY | IN_TABLE);
    if (where & IN_TABLE)
        add_actions_to_help_page(console, all, "In lists", IN_TABLE, 0);
    add_actions_to_help_page(console, all, "Everywhere", IN_ANY, 0);
    return view;
}

static void help_close(gpointer data)
{
    HelpView *view = data;
    for (guint i = 0; i < TABS; i++)
        pager_free(view->pagers[i]);
    g_array_unref(view->lines);
    g_free(view);
}

static void help_draw(gpointer data, Screen *screen, Box box)
{
    HelpView *view = data;
    Box inside = {box.row, box.column + 2, box.rows, box.columns - 2};
    if (view->tab == TAB_KEYS)
        draw_key_help_columns(view, screen, inside);
    else
        pager_draw(view->pagers[view->tab], screen, inside);
}

static bool help_handle_key(gpointer data, Key key)
{
    const HelpView *view = data;
    return view->tab != TAB_KEYS && pager_handle_key(view->pagers[view->tab], key);
}

static void help_view_get_heading(gpointer data, ViewHeading *out)
{
    const HelpView *view = data;
    out->tabs = tabs;
    out->tab = view->tab;
    if (view->tab == TAB_KEYS && view->hidden)
        g_snprintf(out->foot, sizeof out->foot, "%u more under All actions", view->hidden);
}

static void help_open_tab(gpointer data, guint tab)
{
    HelpView *view = data;
    view->tab = tab;
}

static void help_append_status_line(gpointer data, GString *out)
{
    const HelpView *view = data;
    if (view->tab != TAB_KEYS)
        pager_append_status(view->pagers[view->tab], out);
}

const ViewClass view_help = {.name = "help",
                             .title = "Help",
                             .open = help_open,
                             .close = help_close,
                             .draw = help_draw,
                             .handle_key = help_handle_key,
                             .fill_heading = help_view_get_heading,
                             .open_tab = help_open_tab,
                             .append_status = help_append_status_line};
