#include "tui/app/page/tabbed.h"

#include "tui/app/console_private.h"
#include "tui/model/units.h"
#include "tui/widget/cell.h"
#include "tui/widget/panel.h"

#include <string.h>

enum { TABS_MAX = 16 };

typedef struct {
    Console *console;
    InventoryRef subject;
    const char *titles[TABS_MAX + 1];
    View views[TABS_MAX]; /* one per tab; its `self` is NULL until the tab is first shown */
    guint count, at;
} TabbedPage;

static const View *current_view(const TabbedPage *tabbed)
{
    return &tabbed->views[tabbed->at];
}

ModelObject *tabbed_view_get_guest_or_node(gpointer data)
{
    const TabbedPage *tabbed = data;
    return inventory_ref_resolve(&tabbed->subject, console_inventory(tabbed->console));
}

void tabbed_open_tab(gpointer data, guint tab)
{
    TabbedPage *tabbed = data;
    View *view = &tabbed->views[tab];
    const ModelObject *object = tabbed_view_get_guest_or_node(data);
    /* A guest may have migrated since the page was opened. */
    if (object)
        tabbed->subject.node = object->node;

    tabbed->at = tab;
    if (!view->self)
        view->self = view->class->open(tabbed->console, &tabbed->subject);
    else if (view->class->tick)
        view->class->tick(view->self);
}

gpointer tabbed_view_open(Console *console, const InventoryRef *subject, const TabbedTab *tabs)
{
    TabbedPage *tabbed = g_new0(TabbedPage, 1);
    guint first = 0;
    tabbed->console = console;
    tabbed->subject = *subject;

    for (const TabbedTab *tab = tabs; tab->title; tab++) {
        if (g_str_equal(tab->title, subject->what))
            first = tabbed->count; /* one that was asked for shows its refusal */
        else if (!view_is_permitted(tab->view, console))
            continue;

        g_assert(tabbed->count < TABS_MAX);
        tabbed->titles[tabbed->count] = tab->title;
        tabbed->views[tabbed->count++].class = tab->view;
    }

    g_assert(tabbed->count > 0);
    tabbed_open_tab(tabbed, first);
    return tabbed;
}

void tabbed_view_close(gpointer data)
{
    TabbedPage *tabbed = data;
    for (guint i = 0; i < tabbed->count; i++)
        if (tabbed->views[i].self)
            tabbed->views[i].class->close(tabbed->views[i].self);
    g_free(tabbed);
}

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
    if (node && model_find_node_lost_alarm(model, node))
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
    const ModelObject *object = tabbed_view_get_guest_or_node(data);
    if (!object) {
        g_autofree char *gone =
            tabbed->subject.kind == OBJECT_NODE
                ? g_strdup("This node is no longer a member of the cluster. Esc goes back.")
                : g_strdup_printf("%s is gone. Esc goes back.", tabbed->subject.id);
        panel_draw_placeholder(screen, box, gone);
        return;
    }

    g_autofree char *doubt =
        explain_why_data_is_stale(console_inventory(tabbed->console), object);
    if (doubt)
        draw_text(screen, box.row, box.column + 2, box.columns - 3,
                  object->kind == OBJECT_NODE ? ROLE_ERROR : ROLE_WARNING, doubt);

    current_view(tabbed)->class->draw(
        current_view(tabbed)->self, screen,
        (Box){box.row + 1, box.column, box.rows - 1, box.columns});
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
    tabbed_open_tab(tabbed,
                    (tabbed->at + (key == K_RIGHT ? 1 : tabbed->count - 1)) % tabbed->count);
    return true;
}

const char *const *tabbed_view_get_key_hints(gpointer data)
{
    const View *view = current_view(data);
    return view->class->key_hints ? view->class->key_hints(view->self) : view->class->keys;
}

void fill_guest_or_node_heading(const Console *console, const ModelObject *object,
                                ViewHeading *out)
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
    const ModelObject *object = tabbed_view_get_guest_or_node(data);

    if (current_view(tabbed)->class->fill_heading)
        current_view(tabbed)->class->fill_heading(current_view(tabbed)->self, out);
    if (object)
        fill_guest_or_node_heading(tabbed->console, object, out);
    out->tabs = tabbed->titles;
    out->tab = tabbed->at;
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
