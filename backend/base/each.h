/* base/each - loops that declare their own variables.
 *
 *     JSON_EACH (node, json_object_get(status, "nodes"))
 *         count += wire_get_boolean(node, "member", FALSE);
 *     JSON_MEMBERS (name, value, fields)
 *         json_object_set(copy, name, value);
 *     PTR_EACH (const Mount, mount, mounts)
 *         puts(mount->path);
 *     HASH_EACH (Guest, guest, table->guests)
 *         guest->seen = FALSE;
 *     SPLIT_EACH (line, output, "\n")
 *         count += g_str_has_prefix(line, "Inst ");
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

typedef struct {
    const GArray *array;
    guint next;
} ArrayCursor;

typedef struct {
    gboolean active;
    GHashTableIter iter;
    gpointer key, value;
} HashCursor;

static inline HashCursor hash_table_cursor_begin(GHashTable *table)
{
    HashCursor cursor = {table != NULL};
    if (table)
        g_hash_table_iter_init(&cursor.iter, table);
    return cursor;
}

static inline GStrv split_nullable_string(const char *text, const char *separator)
{
    return text ? g_strsplit(text, separator, -1) : NULL;
}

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
/* item points into a GArray of Type. */
#define ARRAY_EACH(Type, item, items)                                                          \
    for (ArrayCursor item##_at = {items, 0}; item##_at.array; item##_at.array = NULL)          \
        for (Type * item;                                                                      \
             item##_at.next < item##_at.array->len &&                                          \
             (item = &g_array_index(item##_at.array, Type, item##_at.next++), TRUE);)
/* The position of the current item in any of the loops over an array. */
#define EACH_INDEX(item) (item##_at.next - 1)
/* Iterates over the values of a GHashTable. HASH_REMOVE() may remove the current one. */
#define HASH_EACH(Type, item, table)                                                           \
    for (HashCursor item##_at = hash_table_cursor_begin(table); item##_at.active;              \
         item##_at.active = FALSE)                                                             \
        for (Type * item;                                                                      \
             g_hash_table_iter_next(&item##_at.iter, &item##_at.key, &item##_at.value) &&      \
             (item = item##_at.value, (void)item, TRUE);)
#define HASH_KEY(item)    (item##_at.key)
#define HASH_REMOVE(item) g_hash_table_iter_remove(&item##_at.iter)
/* Iterates over the parts of a text, as from g_strsplit(). They may be modified, and are freed
 * after the loop. */
#define SPLIT_EACH(part, text, separator)                                                      \
    for (g_auto(GStrv) part##_all = split_nullable_string(text, separator); part##_all;        \
         g_strfreev(part##_all), part##_all = NULL)                                            \
        for (char **part##_at = part##_all, *part; (part = *part##_at++);)
/* NOLINTEND(bugprone-macro-parentheses) */
