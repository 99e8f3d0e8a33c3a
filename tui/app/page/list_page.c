#include "tui/app/page/list_page_private.h"

#include "backend/wire/message.h"
#include "tui/app/names.h"
#include "tui/app/shared_settings.h"

static bool is_object_on_displayed_node(const ModelObject *object, gpointer user)
{
    return object->node == ((const ListPage *)user)->subject.node;
}

ListPage *list_page_new(Console *console, const ListSetup *setup, const InventoryRef *subject)
{
    ListPage *page = g_new0(ListPage, 1);
    page->console = console;
    page->setup = setup;
    if (subject)
        page->subject = *subject;
    const ModelNode *node = model_node_at(console_inventory(console), page->subject.node);
    if (setup->about_node && node)
        page->subject = inventory_ref_from_object(&node->base);
    if (setup->table && subject) {
        TableSetup of_node = *setup->table;
        of_node.scope = is_object_on_displayed_node;
        of_node.user = page;
        page->table = table_new(console_inventory(console), &of_node);
    } else if (setup->table) {
        page->objects = table_view_open(console, setup->table);
        page->table = table_view_get_table(page->objects);
    } else {
        page->table = table_new_for_records(
            &(RecordSetup){.columns = setup->columns,
                           .identity = setup->identity,
                           .sort = setup->sort,
                           .unmarkable = !list_actions_take_marks(setup)});
    }

    ObjectKind kind;
    if (console_view_object_kind(setup->configured, &kind))
        table_set_columns(page->table, shared_columns(console, kind));

    page->extras = guest_details_new(console);
    page->pager = pager_new(false);
    page->keys = g_ptr_array_new_with_free_func(g_free);
    list_rows_init(page);
    return page;
}

void list_page_close(gpointer data)
{
    ListPage *page = data;
    if (!page)
        return;

    list_rows_release(page);
    guest_details_free(page->extras);
    if (page->objects)
        table_view_close(page->objects);
    else
        table_free(page->table);
    g_ptr_array_unref(page->keys);
    pager_free(page->pager);
    g_free(page);
}

/* ---- as a view ---- */

bool list_page_handle_key(gpointer data, Key key)
{
    ListPage *page = data;
    list_rows_refresh(page);
    if (list_actions_handle_key(page, key))
        return true;
    if (key != K_ENTER || !list_rows_get_at_cursor(page))
        return false;

    list_show_row_detail(page);
    return true;
}

void list_page_fill_heading(gpointer data, ViewHeading *out)
{
    const ListPage *page = data;
    const ModelNode *node = model_node_at(console_inventory(page->console), page->subject.node);
    if (page->setup->about_node && node) {
        g_strlcat(out->title, " ", sizeof out->title);
        g_strlcat(out->title, node->name, sizeof out->title);
    }

    if (list_rows_are_updating(page))
        g_strlcpy(out->foot, "updating", sizeof out->foot);
}

ModelObject *list_page_current_object(gpointer data)
{
    ListPage *page = data;
    const Model *model = console_inventory(page->console);
    if (!page->setup->guest)
        return *page->subject.id ? inventory_ref_resolve(&page->subject, model) : NULL;
    ModelGuest *guest =
        list_page_find_guest(page, list_rows_get_at_cursor(page), page->setup->guest);
    return guest ? &guest->base : NULL;
}

char *list_page_get_text_to_copy(gpointer data)
{
    static const char *const wanted[] = {"problem", "error", "command", "text",
                                         "address", "value", "id"};
    ListPage *page = data;
    const json_t *row = page->setup->table ? NULL : list_rows_get_at_cursor(page);

    for (size_t i = 0; i < G_N_ELEMENTS(wanted); i++)
        if (*wire_get_string(row, wanted[i], ""))
            return page_format_value(row, wanted[i]);
    return row ? list_row_format_name(page, row) : NULL;
}

Console *list_page_get_console(const ListPage *page)
{
    return page->console;
}

const InventoryRef *list_page_get_inventory_ref(const ListPage *page)
{
    return &page->subject;
}

const json_t *list_page_get_unfiltered_rows(const ListPage *page)
{
    return page->rows;
}
