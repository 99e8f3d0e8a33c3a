/* wire/each - a loop over a JSON array that declares its own variable.
 *
 *     JSON_EACH (node, json_object_get(status, "nodes"))
 *         count += wire_get_boolean(node, "member", FALSE);
 *
 * The array is evaluated once, and anything that is no array is empty. The items are borrowed.
 * break and continue work as in any loop.
 */
#pragma once

#include <jansson.h>

typedef struct {
    const json_t *array;
    size_t next;
} JsonCursor;

/* NOLINTBEGIN(bugprone-macro-parentheses): item is declared here */
#define JSON_EACH(item, items)                                                                 \
    for (JsonCursor item##_at = {items, 0}; item##_at.array; item##_at.array = NULL)           \
        for (json_t * item; (item = json_array_get(item##_at.array, item##_at.next++));)
/* NOLINTEND(bugprone-macro-parentheses) */
