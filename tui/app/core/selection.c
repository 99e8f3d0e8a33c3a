/* What the cursor and the marks of the current view select. */
#include "tui/app/core/core.h"
#include "tui/app/page/list_page.h"

#include <string.h>

static bool is_heading_selected(Table *table)
{
    return table_group_at_cursor(table) && !table_marked_count(table, NULL);
}

ModelObject *console_current_object(Console *console)
{
    const View *view = console_current_view(console);
    Table *table = console_current_table(console);

    /* The view says what a group's heading stands for. */
    if (table_has_objects(table) && !is_heading_selected(table))
        return table_object_at_cursor(table);
    return view->class->object ? view->class->object(view->self) : NULL;
}

GPtrArray *console_selected_objects(Console *console)
{
    const View *view = console_current_view(console);
    Table *table = console_current_table(console);
    if (table_has_objects(table) && !is_heading_selected(table))
        return table_selected_objects(table);

    if (view->class->list && view->class->list->guest)
        return list_page_find_marked_guests(view->self);
    return object_to_array(console_current_object(console));
}

unsigned console_get_keybinding_context(Console *console)
{
    unsigned where = IN_ANY | console_current_view(console)->class->where;
    const ModelObject *object = console_current_object(console);
    Table *table = console_current_table(console);

    if (table)
        where |= IN_TABLE;
    if (object)
        where |= 1u << object->kind;
    else if (table_has_objects(table) && table_group_at_cursor(table) &&
             table_marked_count(table, NULL))
        where |= 1u << table_object_kind(table);
    return where;
}

char *console_text_to_copy(const Model *model, const ModelObject *object)
{
    static const char *const wanted[] = {"error", "trouble", "addresses", "text", "path"};
    for (size_t i = 0; i < G_N_ELEMENTS(wanted); i++) {
        int index = model_find_field_index((ObjectKind)object->kind, wanted[i]);
        const ModelField *field =
            index >= 0 ? &model_fields_for_object_kind((ObjectKind)object->kind)[index] : NULL;
        const char *text = field ? model_field_get_text(model, field, object) : "";
        if (field && *text)
            return g_strndup(text, strcspn(text, field->storage == STORE_WORDS ? " /" : ""));
    }
    return g_strdup(model_object_display_name(model, object));
}
