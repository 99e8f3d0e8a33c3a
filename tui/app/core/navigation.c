/* The stack of views, and the top-level views that are kept while they are not on it. */
#include "backend/base/each.h"
#include "tui/app/console_private.h"
#include "tui/app/page/list_page.h"
#include "tui/app/page/sections.h"

#include <string.h>

static View pop_view(Console *console, guint at)
{
    View view = console->views[at];
    memmove(&console->views[at], &console->views[at + 1],
            (console->view_count - at - 1) * sizeof *console->views);
    console->view_count--;
    return view;
}

/* A top-level view is kept, so that it reopens with its cursor on the same object. */
static void close_or_cache_view(Console *console, guint at)
{
    View view = pop_view(console, at);
    if (view.class->top)
        g_array_append_val(console->priv->cached_views, view);
    else
        view.class->close(view.self);
}

/* Moves a top-level view's single instance to *out, from the view stack or the view cache. */
static bool steal_view_by_class(Console *console, const ViewClass *class, View *out)
{
    for (guint i = 0; i < console->view_count; i++)
        if (console->views[i].class == class) {
            *out = pop_view(console, i);
            return true;
        }

    for (guint i = 0; i < console->priv->cached_views->len; i++)
        if (g_array_index(console->priv->cached_views, View, i).class == class) {
            *out = g_array_index(console->priv->cached_views, View, i);
            g_array_remove_index(console->priv->cached_views, i);
            return true;
        }
    return false;
}

static void push_view(Console *console, View view)
{
    guint at = console->view_count;
    if (at && console_current_view(console)->class->keeps_focus) {
        console->views[at] = console->views[at - 1];
        at--;
    }

    console->views[at] = view;
    console->view_count++;
}

void console_open_view(Console *console, const ViewClass *class, const InventoryRef *subject)
{
    View view = {class, NULL};
    if (!class->top || !steal_view_by_class(console, class, &view))
        view.self = class->open(console, subject);
    else if (class->reenter)
        class->reenter(view.self);

    if (console->view_count == CONSOLE_VIEWS_MAX)
        close_or_cache_view(console, 0);
    if (view.self)
        push_view(console, view);
    console_queue_redraw(console);
}

gpointer console_get_view(Console *console, const ViewClass *class)
{
    for (guint i = 0; i < console->view_count; i++)
        if (console->views[i].class == class)
            return console->views[i].self;
    ARRAY_EACH (const View, cached, console->priv->cached_views)
        if (cached->class == class)
            return cached->self;

    const View view = {class, class->open(console, NULL)};
    g_array_append_val(console->priv->cached_views, view);
    return view.self;
}

void console_open_view_of_object(Console *console, const ViewClass *class,
                                 const ModelObject *object)
{
    InventoryRef subject = inventory_ref_from_object(object);
    console_open_view(console, class, object ? &subject : NULL);
}

void console_replace_view(Console *console, const ViewClass *class)
{
    const ViewClass *before = console_current_view(console)->class;
    console_open_view(console, class, NULL);
    if (console->view_count > 1 && console->views[console->view_count - 2].class == before)
        close_or_cache_view(console, console->view_count - 2);
}

void console_open_object(Console *console, const ModelObject *object)
{
    console_open_tab(console, object, object->kind == OBJECT_GUEST ? "Now" : "");
}

void console_open_tree(Console *console)
{
    if (console_current_view(console)->class->where & IN_OBJECT)
        console_go_back(console);
    console_open_view(console, view_class_find("guests"), NULL);
}

/* Opening an object from its own tabs only switches the tab, so that one Esc still leaves them.
 */
static void open_view_of_object_once(Console *console, const ViewClass *class,
                                     const InventoryRef *subject)
{
    const View before = *console_current_view(console);
    console_open_view(console, class, subject);

    const View *now = console_current_view(console);
    if (console->view_count > 1 && now->self == before.self && now[-1].self == before.self)
        close_or_cache_view(console, console->view_count - 1);
}

/* Opens the list of storages or links, and selects the object there. */
static void list_open_and_select_object(Console *console, const ModelObject *object)
{
    console_open_view(
        console, view_class_find(object->kind == OBJECT_STORAGE ? "storage" : "links"), NULL);
    Table *table = list_page_get_table(console_current_view(console)->self);
    if (table && table_set_filter(table, "", NULL))
        (void)table_select(table, object);
}

void console_open_tab(Console *console, const ModelObject *object, const char *tab)
{
    const ViewClass *class = view_registry_get()->of_object[object->kind];
    InventoryRef subject = inventory_ref_from_object(object);
    g_strlcpy(subject.what, tab, sizeof subject.what);
    if (object->kind == OBJECT_NODE && g_str_equal(tab, "Firewall")) {
        /* Open the firewall rules view instead of the node's tab, since any cluster member can
         * report the rules of a lost node. */
        subject = (InventoryRef){.kind = OBJECT_ALARM};
        g_snprintf(subject.id, sizeof subject.id, "node/%s", ((const ModelNode *)object)->name);
        class = view_registry_get()->firewall_rules;
    }

    if (object->kind == OBJECT_NODE && !*tab &&
        model_find_node_lost_alarm(console_inventory(console), (const ModelNode *)object))
        console_open_view(console, view_registry_get()->recovery, &subject);
    else if (class)
        open_view_of_object_once(console, class, &subject);
    else
        list_open_and_select_object(console, object);
}

static const ViewClass *find_home_view(const Console *console)
{
    return console->installer ? view_registry_get()->installer
                              : section_first_view(SECTION_HOME);
}

void console_open_home(Console *console)
{
    console_open_view(console, find_home_view(console), NULL);
}

void console_go_back(Console *console)
{
    const bool leaves_section = console_current_view(console)->class->top;

    if (console->view_count > 1)
        close_or_cache_view(console, console->view_count - 1);
    else if (console_current_view(console)->class != find_home_view(console))
        console_open_home(console);
    else
        return;

    const View *view = console_current_view(console);
    if (leaves_section && view->class->reenter)
        view->class->reenter(view->self);
    console_queue_redraw(console);
}

void console_close_views(Console *console)
{
    while (console->view_count > 0)
        close_or_cache_view(console, console->view_count - 1);
    ARRAY_EACH (const View, view, console->priv->cached_views)
        view->class->close(view->self);
    g_array_set_size(console->priv->cached_views, 0);

    console->count.number = 0;
}

void console_restore_views(Console *console, const View *views, guint count)
{
    while (console->view_count > 0) {
        View view = pop_view(console, console->view_count - 1);
        g_array_append_val(console->priv->cached_views, view);
    }

    for (guint i = 0; i < count; i++) {
        for (guint k = console->priv->cached_views->len; k-- > 0;)
            if (memcmp(&g_array_index(console->priv->cached_views, View, k), &views[i],
                       sizeof(View)) == 0)
                g_array_remove_index(console->priv->cached_views, k);
        console->views[console->view_count++] = views[i];
    }
    console_queue_redraw(console);
}
