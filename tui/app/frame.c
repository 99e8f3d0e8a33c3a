#include "tui/app/frame.h"

#include "backend/base/each.h"
#include "backend/base/text.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"
#include "tui/app/page/tabs.h"
#include "tui/widget/panel.h"

#include <string.h>

enum {
    BAR_ROW = 1,
    BODY_ROW = 2,
    DETAIL_FROM = 120 /* minimum columns */,
    WIDE_DETAIL_FROM = 180,
    DETAIL_NARROWEST = 40,
    DETAIL_MAX = 90,
    ACTIVITY_FROM = 40 /* minimum rows */,
    LIST_MIN = 18, /* minimum rows of a list with the detail beside it */
    BORDERS = 2,
    AROUND_LIST = 3 /* borders and tabs */
};

typedef struct {
    char texts[SECTION_COUNT][48];
    const char *names[SECTION_COUNT + 1];
} SectionBar;

/* The tabs of the current view: its own, or otherwise its section's. */
typedef struct {
    ViewHeading heading;
    const SectionRow *rows[SECTION_TABS_MAX];
    const char *names[SECTION_TABS_MAX + 1];
} Heading;

void screen_line_append_printf(ScreenLine *bar, Role role, const char *format, ...)
{
    g_autofree char *text = TEXT_FROM_ARGUMENTS(format);
    int room = screen_columns(bar->screen) - bar->column;
    bar->column += draw_text(bar->screen, bar->row, bar->column, room, role, text);
}

/* A view that is not in the section table, such as the help, belongs to the section it was
 * opened from. */
static Section current_navigation_section(const Console *console)
{
    if (console->installer)
        return SECTION_NONE;

    for (guint i = console->view_count; i-- > 0;) {
        const SectionRow *row = section_find_by_view(console->views[i].class);
        if (row)
            return row->section;
    }
    return SECTION_NONE;
}

static void fill_navigation_bar(const Console *console, SectionBar *bar)
{
    for (Section section = 0; section < SECTION_COUNT; section++) {
        char name[64];
        g_snprintf(name, sizeof name, "view.%s", section_first_view(section)->name);
        const Action *action = action_find(name);
        const char *key = action ? KEY_TEXT(console, action) : "";
        g_snprintf(bar->texts[section], sizeof bar->texts[section], "%s%s%s", key,
                   *key ? " " : "", section_title(section));
        bar->names[section] = bar->texts[section];
    }
    bar->names[SECTION_COUNT] = NULL;
}

static void build_view_title_and_tabs(const Console *console, const View *view, Heading *out)
{
    *out = (Heading){0};
    g_strlcpy(out->heading.title, view->class->title, sizeof out->heading.title);
    if (view->class->fill_heading)
        view->class->fill_heading(view->self, &out->heading);

    const SectionRow *row = section_find_by_view(view->class);
    if (out->heading.tabs || !row || !row->tab)
        return;

    guint count = 0;
    for (const SectionRow *tab = section_list_all_ui_views();
         tab->view && count < SECTION_TABS_MAX; tab++) {
        if (tab->section != row->section || !tab->tab)
            continue;
        if (tab != row && !view_is_permitted(tab->view, console))
            continue;
        if (tab == row)
            out->heading.tab = count;
        out->rows[count] = tab;
        out->names[count++] = tab->tab;
    }
    out->heading.tabs = count > 1 ? out->names : NULL;
}

static Box get_section_bar_rectangle(const Console *console)
{
    return (Box){BAR_ROW, 0, 1, screen_columns(console->screen)};
}

static Box get_screen_body_rect(const Console *console)
{
    return (Box){BODY_ROW, 0, screen_rows(console->screen) - BODY_ROW - 1,
                 screen_columns(console->screen)};
}

static bool has_own_layout(const Console *console, const View *view)
{
    Box panel = get_screen_body_rect(console);
    return view->class->lay_out && view->class->lay_out(view->self, &panel);
}

/* Returns the length of the longest address in a table of interfaces; 0 for other tables. */
static int measure_longest_address(const Console *console, const Table *table)
{
    if (table_object_kind(table) != OBJECT_LINK)
        return 0;

    int longest = 0;
    PTR_EACH (const ModelLink, link,
              model_get_objects_of_kind(console_inventory(console), OBJECT_LINK)) {
        if (!link->addresses)
            continue;

        SPLIT_EACH (address, link->addresses, " ")
            longest = MAX(longest, (int)strlen(address));
    }
    return longest;
}

/* A list's detail gives way to the list's columns, but keeps room for a whole address. */
static int choose_detail_width(const Console *console, const View *view, int columns)
{
    const int usual = MIN(columns * 2 / 5, DETAIL_MAX);
    if (!view->class->list)
        return usual;

    enum { MARGINS = 2 };
    const Table *table = view->class->table(view->self);
    const int spare = columns - BORDERS - table_preferred_width(table);
    const int needed = measure_longest_address(console, table) + BORDERS + MARGINS;
    const int wanted = MAX(spare, needed);
    return CLAMP(wanted, DETAIL_NARROWEST, usual);
}

static bool has_detail_beside(const View *view, int columns)
{
    const ListSetup *list = view->class->list;
    if (!view->class->detail || (list && list->plain))
        return false;
    return columns >= (list && list->wide ? WIDE_DETAIL_FROM : DETAIL_FROM);
}

/* Returns the view's main panel: the area left by its detail and the activity below it. */
static Box compute_main_panel_area(const Console *console, const View *view)
{
    Box box = get_screen_body_rect(console);
    if (view->class->lay_out && view->class->lay_out(view->self, &box))
        return box;

    if (has_detail_beside(view, box.columns))
        box.columns -= choose_detail_width(console, view, box.columns);
    int rows = G_MAXINT; /* the height of the list, if panels may go below it */
    if (view->class->list && box.rows >= ACTIVITY_FROM &&
        box.columns < get_screen_body_rect(console).columns &&
        section_has_activity_panel(current_navigation_section(console)))
        rows = list_page_preferred_height(view->self) + AROUND_LIST;
    if (rows <= box.rows * 2 / 3)
        box.rows = MAX(rows, LIST_MIN);
    return box;
}

/* The last tab may end at the border, so that all of a guest's fit in 80 columns. */
static Box tab_bar_area(Box panel)
{
    return (Box){panel.row + 1, panel.column + 2, 1, panel.columns - 3};
}

/* Appends a part to a note, separated by three spaces as the views do. */
static void append_with_wide_gap(GString *text, const char *part)
{
    part += strspn(part, " ");
    g_string_append_printf(text, "%s%s", text->len && *part ? "   " : "", part);
}

static void draw_panel(const View *view, const ViewHeading *heading, Screen *screen, Box box,
                       bool focused)
{
    g_autoptr(GString) note = g_string_new(heading->note);
    g_autoptr(GString) foot = g_string_new(NULL);
    g_autoptr(GString) words = g_string_new(NULL);

    Table *table = view->class->table ? view->class->table(view->self) : NULL;
    if (table) {
        table_append_status(table, words);
        append_with_wide_gap(*heading->note ? foot : note, words->str);
        g_string_truncate(words, 0);
        table_append_overflow_note(table, words);
        append_with_wide_gap(foot, words->str);
        g_string_truncate(words, 0);
    }

    if (view->class->append_status)
        view->class->append_status(view->self, words);
    append_with_wide_gap(*heading->note ? foot : note, words->str);
    append_with_wide_gap(foot, heading->foot);

    panel_draw(screen, box,
               &(Panel){heading->title, note->str, heading->note_role, foot->str, focused});
}

/* Draws the column sets and their key at the right of the line. Returns false if they do not
 * fit. */
static bool draw_column_sets(const Console *console, const ViewHeading *heading, Box line)
{
    const char *key = KEY_TEXT(console, action_find("columns.next"));
    int width = (int)strlen(key);
    for (const char *const *name = heading->column_sets; *name; name++)
        width += (int)strlen(*name) + 2;
    if (width > line.columns)
        return false;

    ScreenLine bar = {console->screen, line.row, line.column + line.columns - width};
    for (guint i = 0; heading->column_sets[i]; i++) {
        if (i == heading->column_set)
            screen_line_append_printf(&bar, ROLE_TITLE, "[%s]", heading->column_sets[i]);
        else
            screen_line_append_printf(&bar, ROLE_DIM, " %s ", heading->column_sets[i]);
    }
    screen_line_append_printf(&bar, ROLE_ACCENT, "%s", key);
    return true;
}

/* Draws the tabs and a hint for the Tab key, which often does not fit in the bottom line. */
static void draw_tabs(const Console *console, const ViewHeading *heading, Box line)
{
    enum { KEY = sizeof "Tab " - 1, LABEL = sizeof "next" - 1 };
    Screen *screen = console->screen;
    const char *keys = heading->tab_keys ? heading->tab_keys : "Tab";
    const int hint = (int)strlen(keys) + 1 + LABEL;
    const int end = line.column + line.columns - 1;
    const int room = tabs_draw(screen, line, heading->tabs, heading->tab) - 1;
    const Box rest = {line.row, end - room + KEY, 1, room - KEY};

    if (heading->column_sets && draw_column_sets(console, heading, rest)) {
        draw_text(screen, line.row, end - room + 1, KEY, ROLE_ACCENT, keys);
    } else if (*keys && room > hint) {
        draw_text(screen, line.row, end - hint, hint, ROLE_ACCENT, keys);
        draw_text(screen, line.row, end - LABEL, LABEL, ROLE_DIM, "next");
    }
}

/* The detail gets the whole height beside the panel, or else the space under it. */
static void draw_around_own_layout(const View *view, Screen *screen, Box body, Box panel)
{
    const Box beside = {body.row, panel.columns, body.rows, body.columns - panel.columns};
    const Box under = {body.row + panel.rows, 0, body.rows - panel.rows, panel.columns};

    if (view->class->around)
        view->class->around(view->self, screen, body);
    else if (beside.columns)
        view->class->detail(view->self, screen, beside);
    else if (under.rows)
        view->class->detail(view->self, screen, under);
}

void frame_draw_panel(Console *console, const View *view, Box panel, bool focused)
{
    Box inside = panel_inner_box(panel);
    Heading heading;

    build_view_title_and_tabs(console, view, &heading);
    if (heading.heading.tabs) {
        draw_tabs(console, &heading.heading, tab_bar_area(panel));
        inside.row++;
        inside.rows--;
    }
    view->class->draw(view->self, console->screen, inside);

    /* Only after drawing does the view know what did not fit. */
    build_view_title_and_tabs(console, view, &heading);
    draw_panel(view, &heading.heading, console->screen, panel, focused);
}

static void draw_section_bar(const Console *console)
{
    const Box line = get_section_bar_rectangle(console);
    if (console->installer) {
        draw_text(console->screen, line.row, 1, line.columns - 1, ROLE_DIM,
                  "Nothing is written to a disk before you confirm a plan.");
        return;
    }

    SectionBar bar;
    fill_navigation_bar(console, &bar);
    tabs_draw(console->screen, line, bar.names, current_navigation_section(console));
}

void frame_draw_view(Console *console, const View *view)
{
    Screen *screen = console->screen;
    const Box body = get_screen_body_rect(console);
    const Box panel = compute_main_panel_area(console, view);

    draw_section_bar(console);
    if (view->class->own_panels) {
        view->class->draw(view->self, screen, body);
        return;
    }

    /* A terminal that has the keyboard is drawn in an object's tabs. */
    frame_draw_panel(console, view, panel,
                     view == console_current_view(console) || view->class->where & IN_OBJECT);
    if (has_own_layout(console, view)) {
        draw_around_own_layout(view, screen, body, panel);
        return;
    }
    if (panel.columns < body.columns)
        view->class->detail(
            view->self, screen,
            (Box){body.row, panel.columns, panel.rows, body.columns - panel.columns});
    Box below = {body.row + panel.rows, 0, body.rows - panel.rows, body.columns};
    if (below.rows)
        activity_draw_panel(console, current_navigation_section(console), below);
}

static void open_tab(Console *console, const Heading *heading, guint tab)
{
    const View *view = console_current_view(console);
    if (heading->heading.tabs == heading->names)
        console_replace_view(console, heading->rows[tab]->view);
    else if (view->class->open_tab)
        view->class->open_tab(view->self, tab);
}

void frame_cycle_tab(Console *console, int by)
{
    Heading heading;
    int count = 0;
    build_view_title_and_tabs(console, console_current_view(console), &heading);
    while (heading.heading.tabs && heading.heading.tabs[count])
        count++;

    if (count)
        open_tab(console, &heading, (guint)(((int)heading.heading.tab + by + count) % count));
}

bool frame_handle_click(Console *console, int row, int column)
{
    const View *view = console_current_view(console);
    Box tabs = tab_bar_area(compute_main_panel_area(console, view));
    Heading heading;

    if (row == BAR_ROW && !console->installer) {
        SectionBar bar;
        fill_navigation_bar(console, &bar);
        int section = tabs_hit_test(get_section_bar_rectangle(console), bar.names,
                                    current_navigation_section(console), column);
        if (section >= 0)
            console_open_view(console, section_first_view((Section)section), NULL);
        return section >= 0;
    }

    build_view_title_and_tabs(console, view, &heading);
    if (row != tabs.row || !heading.heading.tabs)
        return false;
    int tab = tabs_hit_test(tabs, heading.heading.tabs, heading.heading.tab, column);
    if (tab >= 0)
        open_tab(console, &heading, (guint)tab);
    return tab >= 0;
}
