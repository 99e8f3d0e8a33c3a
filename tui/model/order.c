#include "tui/model/order.h"

#include <math.h>
#include <string.h>

int order_compare_text(const char *a, const char *b)
{
    while (*a && *b) {
        if (g_ascii_isdigit(*a) && g_ascii_isdigit(*b)) {
            while (*a == '0' && g_ascii_isdigit(a[1]))
                a++;
            while (*b == '0' && g_ascii_isdigit(b[1]))
                b++;

            size_t x = strspn(a, G_CSET_DIGITS), y = strspn(b, G_CSET_DIGITS);
            if (x != y)
                return x < y ? -1 : 1;
            int order = memcmp(a, b, x);
            if (order)
                return order;

            a += x;
            b += y;
            continue;
        }

        int difference = (guchar)g_ascii_tolower(*a) - (guchar)g_ascii_tolower(*b);
        if (difference)
            return difference;
        a++;
        b++;
    }
    return (guchar)*a - (guchar)*b;
}

int order_compare_objects_by_id(const ModelObject *a, const ModelObject *b)
{
    if (a->kind == OBJECT_GUEST) {
        if (a->number != b->number)
            return a->number < b->number ? -1 : 1;
        int kinds = ((const ModelGuest *)a)->kind - ((const ModelGuest *)b)->kind;
        if (kinds)
            return kinds;
    } else {
        int order = order_compare_text(a->id ? a->id : "", b->id ? b->id : "");
        if (order)
            return order;
    }
    return (int)a->node - (int)b->node;
}

/* A row's sort key, computed once per row instead of once per comparison. Two integers decide
 * nearly all comparisons. */
typedef struct {
    guint64 key; /* sort field as a number, or its text's first bytes; unknown sorts last */
    guint64 tie; /* a guest's id */
    guint place; /* index in `objects` */
    guint rest;  /* offset of a text key's remaining bytes in the key buffer */
} SortKey;

typedef struct {
    const GPtrArray *objects;
    bool descending;
    const char *keys; /* the buffer that SortKey.rest points into */
} SortRule;

enum { BEGIN = sizeof(guint64), COUNT_MAX = 250 };

static const guint64 unknown = G_MAXUINT64;

/* Appends a key that strcmp() orders as order_compare_text() would: letters in lower case, and
 * each number as '0', its digit count, and its digits. */
static void append_natural_sort_key(GString *keys, const char *text)
{
    while (*text) {
        if (!g_ascii_isdigit(*text)) {
            g_string_append_c(keys, g_ascii_tolower(*text++));
            continue;
        }

        while (*text == '0' && g_ascii_isdigit(text[1]))
            text++;
        size_t digits = 0;
        while (g_ascii_isdigit(text[digits]))
            digits++;

        g_string_append_c(keys, '0');
        size_t count = digits;
        for (; count > COUNT_MAX; count -= COUNT_MAX)
            g_string_append_c(keys, (char)(COUNT_MAX + 1));
        g_string_append_c(keys, (char)count);
        g_string_append_len(keys, text, (gssize)digits);
        text += digits;
    }
}

/* Packs the first bytes of the text's natural sort key into row->key, preserving their order.
 * The remaining bytes are stored in `keys`. */
static void set_sort_key_from_text(SortKey *row, const char *text, GString *keys)
{
    size_t start = keys->len, length;
    append_natural_sort_key(keys, text);
    length = keys->len - start;

    row->key = 0;
    for (size_t i = 0; i < BEGIN; i++)
        row->key = row->key << 8 | (i < length ? (guchar)keys->str[start + i] : 0);

    if (length > BEGIN) {
        row->rest = (guint)(start + BEGIN);
        g_string_append_c(keys, '\0');
    } else {
        g_string_truncate(keys, start);
    }
}

/* Maps a double to an integer with the same order. */
static guint64 double_to_sort_key(double number)
{
    const guint64 sign = G_GUINT64_CONSTANT(1) << 63;
    guint64 bits;
    number += 0.0; /* turns -0.0 into 0.0 */
    memcpy(&bits, &number, sizeof bits);
    return bits & sign ? ~bits : bits | sign;
}

static guint64 id_sort_key(const ModelObject *object)
{
    if (object->kind != OBJECT_GUEST)
        return 0;
    return (guint64)object->number << 32 | (guint64)((const ModelGuest *)object)->kind << 16 |
           object->node;
}

static int compare_ids(const SortKey *a, const SortKey *b, const SortRule *rule)
{
    if (a->tie != b->tie)
        return a->tie < b->tie ? -1 : 1;
    return order_compare_objects_by_id(rule->objects->pdata[a->place],
                                       rule->objects->pdata[b->place]);
}

static int compare_rows(gconstpointer left, gconstpointer right, gpointer data)
{
    const SortKey *a = left, *b = right;
    const SortRule *rule = data;
    if (a->key != b->key)
        return a->key < b->key ? -1 : 1;

    if (a->rest != b->rest) {
        int order = strcmp(rule->keys + a->rest, rule->keys + b->rest);
        if (order)
            return rule->descending ? -order : order;
    }
    return compare_ids(a, b, rule);
}

/* Descending order inverts the sort key, unless the value is unknown; ties ascend by id. */
static void set_sort_key(SortKey *row, const Model *model, const ModelField *field,
                         const ModelObject *object, GString *keys, bool descending)
{
    row->key = unknown;
    if (model_field_is_number(field) || field->meaning == MEANS_CLOCK) {
        double number = model_field_get_numeric_value(model, field, object);
        if (isnan(number))
            return;
        /* The field is shown as an age, which grows as the timestamp shrinks, so negate it. */
        row->key = double_to_sort_key(field->meaning == MEANS_SINCE ? -number : number);
    } else {
        const char *text = model_field_get_text(model, field, object);
        if (!*text)
            return;
        set_sort_key_from_text(row, text, keys);
    }

    if (descending)
        row->key = ~row->key;
}

static guint64 get_word(const SortKey *row, bool tie)
{
    return tie ? row->tie : row->key;
}

/* A stable radix sort by `tie` or by `key`, which skips the bits that all rows share. It may
 * exchange the two arrays, which both have `count` rows. */
static void sort_by_word(SortKey **rows, SortKey **spare, guint count, bool tie)
{
    enum { DIGIT_BITS = 8, DIGITS = 1 << DIGIT_BITS };
    guint64 varying = 0;
    for (guint i = 1; i < count; i++)
        varying |= get_word(&(*rows)[i], tie) ^ get_word(&(*rows)[0], tie);

    while (varying) {
        const int shift = __builtin_ctzll(varying);
        SortKey *from = *rows, *to = *spare;
        guint next[DIGITS + 1] = {0};

        for (guint i = 0; i < count; i++)
            next[(get_word(&from[i], tie) >> shift) % DIGITS + 1]++;
        for (guint digit = 1; digit < DIGITS; digit++)
            next[digit] += next[digit - 1];
        for (guint i = 0; i < count; i++)
            to[next[(get_word(&from[i], tie) >> shift) % DIGITS]++] = from[i];

        *rows = to;
        *spare = from;
        varying &= ~((guint64)(DIGITS - 1) << shift);
    }
}

/* Orders what the two integers leave open: texts with the same beginning, and textual ids. */
static void sort_equal_keys(SortKey *rows, guint count, SortRule *rule)
{
    guint first = 0;
    while (first < count) {
        guint end = first + 1;
        bool ordered = true;
        for (; end < count && rows[end].key == rows[first].key; end++)
            if (ordered)
                ordered = compare_rows(&rows[end - 1], &rows[end], rule) <= 0;

        if (!ordered)
            g_qsort_with_data(rows + first, (gint)(end - first), sizeof *rows, compare_rows,
                              rule);
        first = end;
    }
}

void order_sort_objects_by_field(const Model *model, ObjectKind kind, int index,
                                 bool descending, const GPtrArray *objects, guint *places)
{
    const ModelField *field = index >= 0 ? &model_fields_for_object_kind(kind)[index] : NULL;
    bool by_id = !field || field->meaning == MEANS_ID;
    g_autofree SortKey *rows = g_new(SortKey, objects->len);
    g_autoptr(GString) keys = g_string_new(NULL);
    g_string_append_c(keys, '\0'); /* offset 0: the empty SortKey.rest of all short sort keys */
    for (guint i = 0; i < objects->len; i++) {
        const ModelObject *object = objects->pdata[i];
        order_prefetch_row(objects, i);
        rows[i] = (SortKey){.place = i, .tie = id_sort_key(object)};
        if (!by_id)
            set_sort_key(&rows[i], model, field, object, keys, descending);
    }

    g_autofree SortKey *spare = g_new(SortKey, objects->len);
    SortRule rule = {.objects = objects, .descending = descending, .keys = keys->str};
    sort_by_word(&rows, &spare, objects->len, true);
    sort_by_word(&rows, &spare, objects->len, false);
    sort_equal_keys(rows, objects->len, &rule);

    const bool backwards = by_id && descending;
    for (guint i = 0; i < objects->len; i++)
        places[backwards ? objects->len - 1 - i : i] = rows[i].place;
}
