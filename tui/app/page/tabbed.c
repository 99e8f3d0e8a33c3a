#include "tui/app/page/tabbed.h"

#include "tui/app/core/core.h"
#include "tui/app/panes.h"
#include "tui/model/recovery/sites.h"
#include "tui/model/units.h"
#include "tui/widget/cell.h"
#include "tui/widget/panel.h"

#include <string.h>

enum { TABS_MAX = 16, REST = 250 /* ms until a new page opens its tab */ };

struct TabbedPage {
    Console *console;
    InventoryRef subject;
    const TabbedTab *tabs;
    View views[TABS_MAX]; /* one for each of `tabs`; `self` is NULL until it is first shown */
    guint at;             /* in `tabs` */
    guint resting;        /* source, or 0 */

    /* The tabs that the user's role permits, and the current one. */
    const char *titles[TABS_MAX + 1];
    guint offered[TABS_MAX];
    guint count;
};

/* Until the tab is open, this is a view that does nothing. */
static const View *current_view(const TabbedPage *tabbed)
{
    static const ViewClass nothing = {0};
    static const View waiting = {.class = &nothing};

    return tabbed->views[tabbed->at].self ? &tabbed->views[tabbed->at] : &waiting;
}

ModelObject *tabbed_view_get_object(gpointer data)
{
    const TabbedPage *tabbed = data;
    return inventory_ref_resolve(&tabbed->subject, console_inventory(tabbed->console));
}

Console *tabbed_page_get_console(const TabbedPage *page)
{
    return page->console;
}

bool tabbed_page_shows(const TabbedPage *page, const ModelObject *object)
{
    return inventory_ref_resolve_same_identity(&page->subject,
                                               console_inventory(page->console)) == object;
}

/* ---- choosing a tab ---- */

/* asked: the title of a tab that is offered in any case, since it then shows its refusal. */
static void offer_tabs(TabbedPage *tabbed, const char *asked)
{
    tabbed->count = 0;
    for (guint i = 0; tabbed->tabs[i].title; i++) {
        const TabbedTab *tab = &tabbed->tabs[i];
        if (!g_str_equal(tab->title, asked) && !view_is_permitted(tab->view, tabbed->console))
            continue;

        g_assert(i < TABS_MAX);
        tabbed->views[i].class = tab->view;
        tabbed->titles[tabbed->count] = tab->title;
        tabbed->offered[tabbed->count++] = i;
    }

    g_assert(tabbed->count > 0);
    tabbed->titles[tabbed->count] = NULL;
}

/* Returns the place of the tab among the offered ones, or else the first. */
static guint find_offered_tab(const TabbedPage *tabbed, const char *title)
{
    for (guint i = 0; i < tabbed->count; i++)
        if (g_strcmp0(tabbed->titles[i], title) == 0)
            return i;
    return 0;
}

static void open_current_tab(TabbedPage *tabbed)
{
    View *view = &tabbed->views[tabbed->at];
    const ModelObject *object = tabbed_view_get_object(tabbed);
    g_clear_handle_id(&tabbed->resting, g_source_remove);

    /* A guest may have migrated since the page was made. */
    if (object)
        tabbed->subject.node = object->node;

    if (!view->self)
        view->self = view->class->open(tabbed->console, &tabbed->subject);
    else if (view->class->tick)
        view->class->tick(view->self);
}

void tabbed_open_tab(gpointer data, guint tab)
{
    TabbedPage *tabbed = data;
    tabbed->at = tabbed->offered[tab];
    tabbed->console->object_tab = tabbed->titles[tab];
    open_current_tab(tabbed);
}

void tabbed_page_cycle(TabbedPage *page, int by)
{
    const int count = (int)page->count;
    const int at = (int)find_offered_tab(page, page->tabs[page->at].title);
    tabbed_open_tab(page, (guint)((at + by + count) % count));
}

void tabbed_page_wake(TabbedPage *page, const char *title)
{
    offer_tabs(page, title);
    if (*title) {
        tabbed_open_tab(page, find_offered_tab(page, title));
        return;
    }

    page->at = page->offered[find_offered_tab(page, page->console->object_tab)];
    open_current_tab(page);
}

/* ---- life ---- */

static gboolean on_rested(gpointer user)
{
    TabbedPage *tabbed = user;
    tabbed->resting = 0;
    open_current_tab(tabbed);
    console_queue_urgent_redraw(tabbed->console);
    return G_SOURCE_REMOVE;
}

TabbedPage *tabbed_page_new(Console *console, const InventoryRef *subject,
                            const TabbedTab *tabs)
{
    TabbedPage *tabbed = g_rc_box_new0(TabbedPage);
    tabbed->console = console;
    tabbed->subject = *subject;
    *tabbed->subject.what = '\0';
    tabbed->tabs = tabs;

    offer_tabs(tabbed, "");
    tabbed->at = tabbed->offered[find_offered_tab(tabbed, console->object_tab)];
    tabbed->resting = g_timeout_add(REST, on_rested, tabbed);
    return tabbed;
}

TabbedPage *tabbed_page_ref(TabbedPage *page)
{
    return g_rc_box_acquire(page);
}

static void tabbed_page_clear(gpointer data)
{
    TabbedPage *tabbed = data;
    g_clear_handle_id(&tabbed->resting, g_source_remove);
    for (guint i = 0; i < TABS_MAX; i++)
        if (tabbed->views[i].self)
            tabbed->views[i].class->close(tabbed->views[i].self);
}

void tabbed_page_unref(gpointer page)
{
    g_rc_box_release_full(page, tabbed_page_clear);
}

/* ---- as a view ---- */

/* Returns why the displayed data may be stale, or NULL. The caller frees it with g_free(). */
static char *explain_why_data_is_stale(const Model *model, const ModelObject *object)
{
    gint64 since;
    const ModelNode *node = model_node_at(model, object->node);
    if (object->kind == OBJECT_NODE)
        return node ? g_strdup(node->trouble) : NULL;
    if (!model_object_is_stale(model, object, &since))
        return NULL;

    if (since == 0)
        return g_strdup("the node is unreachable: showing the cluster's data");
    if (node && object->kind == OBJECT_GUEST && model_find_node_lost_alarm(model, node))
        return g_strdup_printf("%s is lost: its line on Home shows how to recover this guest",
                               node->name);
    return g_strdup_printf(
        "these metrics are %s old: %s", UNITS_DURATION(wall_clock_seconds() - (double)since),
        node && node->connection != MODEL_CONNECTION_UP ? "the node is unreachable"
                                                        : "its driver does not answer");
}

void tabbed_view_draw(gpointer data, Screen *screen, Box box)
{
    const TabbedPage *tabbed = data;
    const ModelObject *object = tabbed_view_get_object(data);
    if (!object) {
        g_autofree char *gone =
            tabbed->subject.kind == OBJECT_NODE
                ? g_strdup("This node is no longer a member of the cluster. Esc goes back.")
                : g_strdup_printf("%s is gone. Esc goes back.", tabbed->subject.id);
        panel_draw_placeholder(screen, box, gone);
        return;
    }

    /* A terminal gets every row. */
    const View *view = current_view(tabbed);
    const Box content = {box.row + 1, box.column, box.rows - 1, box.columns};
    if (view->self)
        view->class->draw(view->self, screen,
                          panes_have_focus(tabbed->console) ? box : content);

    g_autofree char *doubt =
        explain_why_data_is_stale(console_inventory(tabbed->console), object);
    if (doubt && !panes_have_focus(tabbed->console))
        draw_text(screen, box.row, box.column + 2, box.columns - 3,
                  object->kind == OBJECT_NODE ? ROLE_ERROR : ROLE_WARNING, doubt);
}

bool tabbed_view_handle_key(gpointer data, Key key)
{
    TabbedPage *tabbed = data;
    const View *view = current_view(tabbed);
    if (view->class->handle_key && view->class->handle_key(view->self, key))
        return true;

    /* In a node's tables, Left and Right scroll the columns instead of switching tabs. */
    if ((key != K_LEFT && key != K_RIGHT) || (tabbed->subject.kind == OBJECT_NODE &&
                                              table_has_objects(tabbed_view_get_table(tabbed))))
        return false;
    tabbed_page_cycle(tabbed, key == K_RIGHT ? 1 : -1);
    return true;
}

const char *const *tabbed_view_get_key_hints(gpointer data)
{
    const View *view = current_view(data);
    return view->class->key_hints ? view->class->key_hints(view->self) : view->class->keys;
}

void fill_object_heading(const Console *console, const ModelObject *object, ViewHeading *out)
{
    char state[64], up[16] = "";
    const Model *model = console_inventory(console);
    const ModelNode *node = model_node_at(model, object->node);
    const char *name = model_object_display_name(model, object);
    Glyph glyph;

    if (object->kind == OBJECT_GUEST) {
        const ModelGuest *guest = (const ModelGuest *)object;
        g_snprintf(out->title, sizeof out->title, "%s %s on %s", model_object_get_id(object),
                   name, node ? node->name : "?");
        GuestState now = cell_get_shown_guest_state(model, guest);
        glyph = cell_guest_glyph(now, &out->note_role);
        if (guest->started > 0 && now == guest->state)
            units_format_duration(wall_clock_seconds() - (double)guest->started, up, sizeof up);
        g_snprintf(state, sizeof state, "%s%s", now == guest->state ? "" : "unknown, was ",
                   guest_state_name((GuestState)guest->state));
        if (site_holds_guest(guest))
            g_snprintf(state + strlen(state), sizeof state - strlen(state), ", held by %s",
                       guest->site);
    } else if (object->kind == OBJECT_STORAGE) {
        const char *known = ((const ModelStorage *)object)->state;
        const bool stale = !known || model_object_is_stale(model, object, NULL);
        g_snprintf(out->title, sizeof out->title, "%s on %s", name, node ? node->name : "?");
        g_strlcpy(state, stale ? "unknown" : known, sizeof state);
        glyph = GLYPH_STORAGE;
        out->note_role = g_str_equal(state, "available") ? ROLE_RUNNING : ROLE_WARNING;
    } else {
        g_strlcpy(out->title, name, sizeof out->title);
        glyph = cell_node_status_glyph((const ModelNode *)object, &out->note_role);
        cell_format_node_state((const ModelNode *)object, state, sizeof state);
    }

    g_snprintf(out->note, sizeof out->note, "%s %s%s%s",
               glyph_text(glyph, screen_glyphs(console->screen)), state, *up ? " " : "", up);
}

void tabbed_view_fill_heading(gpointer data, ViewHeading *out)
{
    const TabbedPage *tabbed = data;
    const ModelObject *object = tabbed_view_get_object(data);

    if (current_view(tabbed)->class->fill_heading)
        current_view(tabbed)->class->fill_heading(current_view(tabbed)->self, out);
    if (object)
        fill_object_heading(tabbed->console, object, out);
    out->tabs = tabbed->titles;
    out->tab = find_offered_tab(tabbed, tabbed->tabs[tabbed->at].title);
}

bool tabbed_handle_click(gpointer data, int row, int column)
{
    const View *view = current_view(data);
    return view->class->handle_click && view->class->handle_click(view->self, row, column);
}

void tabbed_view_append_status(gpointer data, GString *out)
{
    const View *view = current_view(data);
    if (view->class->append_status)
        view->class->append_status(view->self, out);
}

Table *tabbed_view_get_table(gpointer data)
{
    const View *view = current_view(data);
    return view->class->table ? view->class->table(view->self) : NULL;
}

bool tabbed_view_handle_action(gpointer data, const Action *action)
{
    const View *view = current_view(data);
    return view->class->handle_action && view->class->handle_action(view->self, action);
}

bool tabbed_selected_row_has_action(gpointer data, const Action *action)
{
    const View *view = current_view(data);
    return view->class->row_has && view->class->row_has(view->self, action);
}

void tabbed_view_tick(gpointer data)
{
    const View *view = current_view(data);
    if (view->class->tick)
        view->class->tick(view->self);
}

char *tabbed_view_get_text_to_copy(gpointer data)
{
    const View *view = current_view(data);
    return view->class->text_to_copy ? view->class->text_to_copy(view->self) : NULL;
}
