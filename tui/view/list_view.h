/* view/list_view - helpers for the views that are list pages. */
#pragma once

#include "backend/wire/message.h"
#include "tui/app/core/core.h"
#include "tui/app/page/list_page.h"

/* Builds a ListSetup.sources array of one ListSource; the arguments initialize its members. */
#define ONE_SOURCE(...) ((const ListSource[]){{__VA_ARGS__}, {0}})

static inline Model *list_page_get_inventory_model(const ListPage *page)
{
    return console_inventory(list_page_get_console(page));
}

/* Appends a shallow copy of item to rows, and returns the copy, borrowed. */
static inline json_t *list_add_row(json_t *rows, json_t *item)
{
    json_t *row = json_copy(item);
    json_array_append_new(rows, row);
    return row;
}

static inline void list_begin_action(const ListPage *page, const char *name, ActionCall call)
{
    console_begin_action(list_page_get_console(page), action_find(name), &call);
}
