/* model/order - the order of rows in tables. Pure.
 *
 * Sorts by any field, in either direction. Ties are broken by id, so the order is total and a
 * row never moves without a reason. Names use natural order: web2 before web10. Unknown values
 * come last in both directions. */
#pragma once

#include "tui/model/fields.h"

/* Sorts ModelObjects of one kind into an array of indexes: places[0] is the index of the first
 * object. `objects` is not reordered, because iteration is fastest in memory order, which is
 * the model's order. field -1 sorts by id. */
void order_sort_objects_by_field(const Model *model, ObjectKind kind, int field,
                                 bool descending, const GPtrArray *objects, guint *places);
/* Compares in natural order, ignoring case. */
int order_compare_text(const char *a, const char *b);
int order_compare_objects_by_id(const ModelObject *a, const ModelObject *b);

/* For a walk over thousands of rows that is at `index`: fetches a later row into the
 * processor's cache. Without this, such a walk mostly waits for memory. */
static inline void order_prefetch_row(const GPtrArray *rows, guint index)
{
    enum { AHEAD = 12, CACHE_LINE = 64 };
    if (index + AHEAD >= rows->len)
        return;

    for (gsize offset = 0; offset < sizeof(ModelGuest); offset += CACHE_LINE)
        __builtin_prefetch((gconstpointer)((guintptr)rows->pdata[index + AHEAD] + offset));
}
