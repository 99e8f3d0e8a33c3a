/* base/each - loops that declare their own variables.
 *
 *     JSON_EACH (node, json_object_get(status, "nodes"))
 *         count += wire_get_boolean(node, "member", FALSE);
 *     JSON_MEMBERS (name, value, fields)
 *         json_object_set(copy, name, value);
 *     PTR_EACH (const Mount, mount, mounts)
 *         puts(mount->path);
 *
 * The array or object is evaluated once, and NULL or JSON of another type is empty. Names and
 * items are borrowed, and no member may be removed meanwhile. break and continue work as in any
 * loop.
 */
#pragma once

#include <glib.h>
#include <jansson.h>
#include <stdint.h>

typedef struct {
    const json_t *array;
    size_t next;
} JsonCursor;

typedef struct {
    const GPtrArray *array;
    guint next;
} PtrCursor;

/* NOLINTBEGIN(bugprone-macro-parentheses): the names are declared here */
#define PTR_EACH(Type, item, items)                                                            \
    for (PtrCursor item##_at = {items, 0}; item##_at.array; item##_at.array = NULL)            \
        for (Type * item; item##_at.next < item##_at.array->len &&                             \
                          (item = item##_at.array->pdata[item##_at.next++], TRUE);)
#define JSON_EACH(item, items)                                                                 \
    for (JsonCursor item##_at = {items, 0}; item##_at.array; item##_at.array = NULL)           \
        for (json_t * item; (item = json_array_get(item##_at.array, item##_at.next++));)
#define JSON_MEMBERS(name, value, object)                                                      \
    for (json_t *name##_of = (json_t *)(intptr_t)(object), *value; name##_of;                  \
         name##_of = NULL)                                                                     \
        for (const char *name = json_object_iter_key(json_object_iter(name##_of));             \
             name && (value = json_object_iter_value(json_object_key_to_iter(name)), value);   \
             name = json_object_iter_key(                                                      \
                 json_object_iter_next(name##_of, json_object_key_to_iter(name))))
/* NOLINTEND(bugprone-macro-parentheses) */
