#include "tui/widget/table.h"

#include "tui/model/order.h"
#include "tui/screen/text.h"
#include "tui/widget/cell.h"
#include "tui/widget/panel.h"

#include <string.h>

#define TABLE_COLUMNS_MAX MODEL_FIELDS_MAX

struct Table {
    Model *model;
    ObjectKind kind;
    TableScope scope;
    gpointer user;
    const char *empty;

    int columns[TABLE_COLUMNS_MAX];
    int column_count;
    char *usual; /* the columns that it began with */
    int left;    /* columns scrolled away, after the fixed ones */
    int hidden;  /* columns that had no room when it was last drawn */
    /* The widest text seen in a column, by field: it grows, so that nothing jumps. */
    guint8 widest[TABLE_COLUMNS_MAX];

    int sort; /* -1: by id */
    bool descending;
    gint64 sorted; /* monotonic */
    char *filter_text;
    Filter *filter;

    GPtrArray *all;   /* in the scope, as they stand in the model */
    GArray *order;    /* guint: their places in all, in order */
    GPtrArray *shown; /* in order, what the filter lets through */
    GHashTable *marks;
    ModelObject *cursor;
    guint at, top;
    ModelObject *anchor; /* of a range, or NULL */
    bool ranging;
    GHashTable *before; /* marks when the range began */

    bool members_changed, order_changed, filter_changed;
    Box rows; /* where rows were last drawn */
};

static void on_change(ModelChange change, ModelObject *object, guint64 fields, gpointer user)
{
    Table *table = user;
    if (object->kind != table->kind)
        return;
    if (change == MODEL_ADDED) {
        table->members_changed = true;
        return;
    }
    if (change == MODEL_GONE) {
        table->members_changed = true;
        g_hash_table_remove(table->marks, object);
        if (table->before)
            g_hash_table_remove(table->before, object);
        if (table->anchor == object) {
            table->ranging = false;
            table->anchor = NULL;
        }
        if (table->cursor == object)
            table->cursor = NULL;
        return;
    }
    const ModelField *sort = table->sort >= 0 ? &model_fields(table->kind)[table->sort] : NULL;
    if (sort && (sort->number || sort->text || fields & G_GUINT64_CONSTANT(1) << table->sort))
        table->order_changed = true;
    if (fields & filter_fields(table->filter))
        table->filter_changed = true;
    if (table->scope)
        table->members_changed = true;
}

Table *table_new(Model *model, const TableSetup *setup)
{
    Table *table = g_new0(Table, 1);
    table->model = model;
    table->kind = setup->kind;
    table->scope = setup->scope;
    table->user = setup->user;
    table->empty = setup->empty ? setup->empty : "There are none.";
    table->sort = -1;
    table->filter_text = g_strdup("");
    table->filter = filter_parse(setup->kind, "", NULL);
    table->all = g_ptr_array_new();
    table->order = g_array_new(FALSE, FALSE, sizeof(guint));
    table->shown = g_ptr_array_new();
    table->marks = g_hash_table_new(NULL, NULL);
    table->members_changed = true;
    table->usual = g_strdup(setup->columns);
    table_set_columns(table, NULL);
    table_set_sort_text(table, setup->sort);
    model_listen(model, on_change, table);
    return table;
}

void table_free(Table *table)
{
    if (!table)
        return;
    model_unlisten(table->model, on_change, table);
    g_clear_pointer(&table->before, g_hash_table_unref);
    g_hash_table_unref(table->marks);
    g_ptr_array_unref(table->all);
    g_array_unref(table->order);
    g_ptr_array_unref(table->shown);
    filter_free(table->filter);
    g_free(table->filter_text);
    g_free(table->usual);
    g_free(table);
}

ObjectKind table_kind(const Table *table)
{
    return table->kind;
}

static void collect(Table *table)
{
    const GPtrArray *objects = model_objects(table->model, table->kind);
    g_ptr_array_set_size(table->all, 0);
    for (guint i = 0; i < objects->len; i++)
        if (!table->scope || table->scope(objects->pdata[i], table->user))
            g_ptr_array_add(table->all, objects->pdata[i]);
}

static void sort(Table *table)
{
    g_array_set_size(table->order, table->all->len);
    order_sort(table->model, table->kind, table->sort, table->descending, table->all,
               (guint *)(void *)table->order->data);
}

/* The filter goes through the objects as they lie in memory, not in order: in a table of ten
 * thousand that takes a third of the time. */
static void sift(Table *table)
{
    guint count = table->all->len;
    bool everything = filter_is_empty(table->filter);
    g_autofree bool *fits = g_new(bool, count);
    for (guint i = 0; i < count; i++)
        fits[i] =
            everything || filter_matches(table->filter, table->model, table->all->pdata[i]);
    g_ptr_array_set_size(table->shown, 0);
    for (guint i = 0; i < count; i++) {
        guint place = g_array_index(table->order, guint, i);
        if (fits[place])
            g_ptr_array_add(table->shown, table->all->pdata[place]);
    }
}

/* The cursor stays with its object; without one it stays in its place. */
static void place_cursor(Table *table)
{
    guint found;
    if (table->cursor && g_ptr_array_find(table->shown, table->cursor, &found)) {
        /* Its line on the screen stays, too, as far as possible. */
        guint line = table->at - MIN(table->top, table->at);
        table->at = found;
        table->top = found > line ? found - line : 0;
        return;
    }
    table->at = table->shown->len ? MIN(table->at, table->shown->len - 1) : 0;
    table->cursor = table->shown->len ? table->shown->pdata[table->at] : NULL;
}

/* Brings all, shown and the cursor up to date. */
static void table_settle(Table *table)
{
    gint64 now = g_get_monotonic_time();
    bool sort_due =
        table->order_changed && now - table->sorted >= (gint64)TABLE_RESORT * G_USEC_PER_SEC;
    if (!table->members_changed && !sort_due && !table->filter_changed)
        return;
    if (table->members_changed)
        collect(table);
    if (table->members_changed || sort_due) {
        sort(table);
        table->sorted = now;
        table->order_changed = false;
    }
    table->members_changed = table->filter_changed = false;
    sift(table);
    place_cursor(table);
}

ModelObject *table_current(Table *table)
{
    table_settle(table);
    return table->cursor;
}

static void extend_range(Table *table)
{
    guint from;
    if (!table->ranging || !g_ptr_array_find(table->shown, table->anchor, &from))
        return;
    g_hash_table_remove_all(table->marks);
    GHashTableIter iter;
    gpointer object;
    g_hash_table_iter_init(&iter, table->before);
    while (g_hash_table_iter_next(&iter, &object, NULL))
        g_hash_table_add(table->marks, object);
    for (guint i = MIN(from, table->at); i <= MAX(from, table->at); i++)
        g_hash_table_add(table->marks, table->shown->pdata[i]);
}

void table_move(Table *table, TableMove move)
{
    table_settle(table);
    guint count = table->shown->len, page = (guint)MAX(table->rows.rows - 1, 1);
    guint at = table->at;
    switch (move) {
    case TABLE_UP:
        at -= at > 0;
        break;
    case TABLE_DOWN:
        at++;
        break;
    case TABLE_PAGE_UP:
        at -= MIN(at, page);
        table->top -= MIN(table->top, page);
        break;
    case TABLE_PAGE_DOWN:
        at += page;
        table->top += page;
        break;
    case TABLE_FIRST:
        at = 0;
        break;
    case TABLE_LAST:
        at = count;
        break;
    case TABLE_LEFT:
        table->left -= table->left > 0;
        break;
    case TABLE_RIGHT:
        table->left += table->left + 3 < table->column_count;
        break;
    }
    if (count == 0)
        return;
    table->at = MIN(at, count - 1);
    table->cursor = table->shown->pdata[table->at];
    extend_range(table);
}

bool table_click(Table *table, int row, int column)
{
    table_settle(table);
    Box box = table->rows;
    guint at = table->top + (guint)MAX(row - box.row, 0);
    if (row < box.row || row >= box.row + box.rows || column < box.column ||
        column >= box.column + box.columns || at >= table->shown->len)
        return false;
    table->at = at;
    table->cursor = table->shown->pdata[at];
    extend_range(table);
    return true;
}

bool table_select(Table *table, const ModelObject *object)
{
    guint found;
    table_settle(table);
    if (!g_ptr_array_find(table->shown, object, &found))
        return false;
    table->at = found;
    table->cursor = table->shown->pdata[found];
    return true;
}

bool table_set_filter(Table *table, const char *text, GError **error)
{
    Filter *filter = filter_parse(table->kind, text, error);
    if (!filter)
        return false;
    filter_free(table->filter);
    table->filter = filter;
    g_free(table->filter_text);
    table->filter_text = g_strdup(text);
    table->filter_changed = true;
    return true;
}

const char *table_filter(const Table *table)
{
    return table->filter_text;
}

void table_set_sort(Table *table, int field, bool descending)
{
    table->sort = field;
    table->descending = descending;
    table->order_changed = true;
    table->sorted = 0;
}

int table_sort(const Table *table, bool *descending)
{
    *descending = table->descending;
    return table->sort;
}

void table_set_sort_text(Table *table, const char *sort)
{
    if (!sort)
        return;
    bool descending = *sort == '-';
    int field = model_field_find(table->kind, sort + descending);
    if (field >= 0)
        table_set_sort(table, field, descending);
}

char *table_sort_text(const Table *table)
{
    if (table->sort < 0)
        return g_strdup("");
    return g_strconcat(table->descending ? "-" : "",
                       model_fields(table->kind)[table->sort].name, NULL);
}

bool table_has_column(const Table *table, int field)
{
    for (int i = 0; i < table->column_count; i++)
        if (table->columns[i] == field)
            return true;
    return false;
}

void table_set_columns(Table *table, const char *names)
{
    int before = table->column_count;
    g_auto(GStrv) words = g_strsplit(names ? names : table->usual, " ", -1);
    table->column_count = 0;
    for (char **word = words; *word; word++) {
        int field = model_field_find(table->kind, *word);
        if (field >= 0 && !table_has_column(table, field) &&
            table->column_count < TABLE_COLUMNS_MAX)
            table->columns[table->column_count++] = field;
    }
    /* A table without columns is of no use: keep what there was. */
    if (table->column_count == 0)
        table->column_count = before;
    table->left = 0;
    memset(table->widest, 0, sizeof table->widest);
}

void table_describe(Table *table, GString *out)
{
    guint hidden = 0, marked = table_marked(table, &hidden);
    guint shown = table_shown(table), total = table_total(table);
    if (*table->filter_text)
        g_string_append_printf(out, "filter: %s   %u of ", table->filter_text, shown);
    g_string_append_printf(out, "%u", total);
    if (marked)
        g_string_append_printf(out, "   marked %u", marked);
    if (hidden)
        g_string_append_printf(out, " (%u hidden by the filter)", hidden);
    if (table->ranging)
        g_string_append(out, "   range: move, then v or Space ends it");
}

void table_describe_hidden(const Table *table, GString *out)
{
    if (table->shown->len > (guint)table->rows.rows)
        g_string_append_printf(out, "%u more", table->shown->len - (guint)table->rows.rows);
    if (table->hidden > 0)
        g_string_append_printf(out, "%sl: %d more column%s", out->len ? "   " : "",
                               table->hidden, table->hidden == 1 ? "" : "s");
}

char *table_columns_text(const Table *table)
{
    GString *names = g_string_new(NULL);
    for (int i = 0; i < table->column_count; i++)
        g_string_append_printf(names, "%s%s", i ? " " : "",
                               model_fields(table->kind)[table->columns[i]].name);
    return g_string_free(names, FALSE);
}

guint table_shown(Table *table)
{
    table_settle(table);
    return table->shown->len;
}

guint table_total(Table *table)
{
    table_settle(table);
    return table->all->len;
}

void table_toggle_mark(Table *table)
{
    table_settle(table);
    if (!table->cursor)
        return;
    if (table->ranging) {
        table_toggle_range(table);
        return;
    }
    if (!g_hash_table_remove(table->marks, table->cursor))
        g_hash_table_add(table->marks, table->cursor);
    table_move(table, TABLE_DOWN);
}

void table_toggle_range(Table *table)
{
    table_settle(table);
    if (table->ranging || !table->cursor) {
        table->ranging = false;
        return;
    }
    g_clear_pointer(&table->before, g_hash_table_unref);
    table->before = g_hash_table_new(NULL, NULL);
    GHashTableIter iter;
    gpointer object;
    g_hash_table_iter_init(&iter, table->marks);
    while (g_hash_table_iter_next(&iter, &object, NULL))
        g_hash_table_add(table->before, object);
    table->anchor = table->cursor;
    table->ranging = true;
    extend_range(table);
}

bool table_in_range(const Table *table)
{
    return table->ranging;
}

void table_mark_all(Table *table)
{
    table_settle(table);
    table->ranging = false;
    for (guint i = 0; i < table->shown->len; i++)
        g_hash_table_add(table->marks, table->shown->pdata[i]);
}

void table_clear_marks(Table *table)
{
    table->ranging = false;
    g_hash_table_remove_all(table->marks);
}

guint table_marked(Table *table, guint *hidden)
{
    table_settle(table);
    guint marked = g_hash_table_size(table->marks), seen = 0;
    bool everything = table->shown->len == model_objects(table->model, table->kind)->len;
    if (hidden) {
        for (guint i = 0; marked && !everything && i < table->shown->len; i++)
            seen += g_hash_table_contains(table->marks, table->shown->pdata[i]);
        *hidden = everything ? 0 : marked - seen;
    }
    return marked;
}

bool table_shows(Table *table, const ModelObject *object)
{
    table_settle(table);
    return g_ptr_array_find(table->shown, object, NULL);
}

GPtrArray *table_targets(Table *table)
{
    GPtrArray *targets = g_ptr_array_new();
    table_settle(table);
    for (guint i = 0; i < table->all->len; i++) {
        ModelObject *object = table->all->pdata[g_array_index(table->order, guint, i)];
        if (g_hash_table_contains(table->marks, object))
            g_ptr_array_add(targets, object);
    }
    if (targets->len == 0 && table->cursor)
        g_ptr_array_add(targets, table->cursor);
    return targets;
}

enum { GUTTER = 3, GAP = 1, FIXED = 2, TEXT_MAX = 40 };

typedef struct {
    const ModelField *field;
    int column, columns;
} Place;

/* How much room the texts of the rows in sight want. */
static void measure(Table *table, const Screen *screen, guint lines)
{
    const ModelField *fields = model_fields(table->kind);
    for (int i = 0; i < table->column_count; i++) {
        int column = table->columns[i];
        for (guint row = table->top; row < MIN(table->top + lines, table->shown->len); row++) {
            Cell cell;
            if (!model_field_is_text(&fields[column]))
                break;
            cell_fill(&cell, table->model, &fields[column], table->shown->pdata[row]);
            int wanted =
                text_columns(cell.text, screen_utf8(screen)) + (cell.has_glyph ? 2 : 0);
            table->widest[column] = (guint8)CLAMP(wanted, table->widest[column], TEXT_MAX);
        }
    }
}

/* Which columns fit, and where. The first ones stay when the rest scrolls. What space is left
 * goes to texts as they like it, and all of it to a text at the end. */
static int lay_out(const Table *table, Box box, Place *places)
{
    const ModelField *fields = model_fields(table->kind);
    int count = 0, room = box.columns - GUTTER;
    for (int i = 0; i < table->column_count; i++) {
        if (i >= FIXED && i < FIXED + table->left)
            continue;
        const ModelField *field = &fields[table->columns[i]];
        int liked =
            model_field_is_text(field) ? table->widest[table->columns[i]] : field->width;
        int width = MAX(liked, (int)strlen(field->title) + (table->sort == table->columns[i]));
        bool is_text = model_field_is_text(field);
        if (width > room) {
            /* A text may be cut to what there is. */
            if (!is_text || room < 6)
                break;
            width = room;
        }
        places[count++] = (Place){field, 0, width};
        room -= width + GAP;
        if (room <= 0)
            break;
    }
    for (int i = 0; i < count && room > 0; i++) {
        if (!model_field_is_text(places[i].field))
            continue;
        int more =
            i + 1 == count ? room : CLAMP(places[i].field->width - places[i].columns, 0, room);
        places[i].columns += more;
        room -= more;
    }
    int column = box.column + GUTTER;
    for (int i = 0; i < count; i++) {
        places[i].column = column;
        column += places[i].columns + GAP;
    }
    return count;
}

static void draw_headings(const Table *table, Screen *screen, Box box, const Place *places,
                          int count)
{
    for (int i = 0; i < count; i++) {
        bool sorted =
            table->sort >= 0 && &model_fields(table->kind)[table->sort] == places[i].field;
        g_autofree char *title =
            g_strconcat(places[i].field->title,
                        sorted ? glyph_text(table->descending ? GLYPH_DOWN : GLYPH_UP,
                                            screen_glyphs(screen))
                               : "",
                        NULL);
        draw_field(screen, box.row, places[i].column, places[i].columns,
                   sorted ? ROLE_ACCENT : ROLE_HEADING,
                   model_field_is_number(places[i].field) ? ALIGN_RIGHT : ALIGN_LEFT, title);
    }
}

static void draw_row(const Table *table, Screen *screen, int row, const Place *places,
                     int count, const ModelObject *object, int left)
{
    bool marked = g_hash_table_contains(table->marks, object);
    bool stale = model_is_stale(table->model, object, NULL);
    if (marked)
        draw_glyph(screen, row, left + 1, ROLE_MARK, GLYPH_MARK);
    for (int i = 0; i < count; i++) {
        Cell cell;
        cell_fill(&cell, table->model, places[i].field, object);
        int column = places[i].column, columns = places[i].columns;
        if (cell.has_glyph && columns > 2) {
            draw_glyph(screen, row, column, stale ? ROLE_DIM : cell.glyph_role,
                       stale && object->kind != OBJECT_NODE ? GLYPH_UNKNOWN : cell.glyph);
            column += 2;
            columns -= 2;
        }
        Role role = cell.role;
        if (stale && object->kind != OBJECT_NODE)
            role = ROLE_DIM;
        if (i == 0 && marked)
            role = ROLE_MARK;
        draw_field(screen, row, column, columns, role,
                   model_field_is_number(places[i].field) ? ALIGN_RIGHT : ALIGN_LEFT,
                   cell.text);
    }
}

static void draw_nothing(const Table *table, Screen *screen, Box box)
{
    ModelCounts counts;
    model_counts(table->model, &counts);
    if (table->all->len > 0)
        draw_printf(screen, box.row + 1, box.column + GUTTER, box.columns - GUTTER, ROLE_DIM,
                    "no match; Esc clears the filter, which hides %u", table->all->len);
    else if (counts.nodes_ready < counts.nodes)
        draw_printf(screen, box.row + 1, box.column + GUTTER, box.columns - GUTTER, ROLE_DIM,
                    "nothing yet: %u of %u nodes answered", counts.nodes_ready, counts.nodes);
    else
        panel_say_empty(screen, table->rows, table->empty);
}

/* In sight, and no empty lines at the end that need not be. */
static void scroll_to_cursor(Table *table)
{
    guint lines = (guint)MAX(table->rows.rows, 1);
    if (table->at < table->top)
        table->top = table->at;
    if (table->at >= table->top + lines)
        table->top = table->at - lines + 1;
    table->top = MIN(table->top, table->shown->len > lines ? table->shown->len - lines : 0);
}

void table_draw(Table *table, Screen *screen, Box box)
{
    Place places[TABLE_COLUMNS_MAX];
    table_settle(table);
    table->rows = (Box){box.row + 1, box.column, MAX(box.rows - 1, 0), box.columns};
    scroll_to_cursor(table);
    measure(table, screen, (guint)table->rows.rows);
    int count = lay_out(table, box, places);
    table->hidden = table->column_count - table->left - count;
    draw_headings(table, screen, box, places, count);
    if (table->shown->len == 0) {
        draw_nothing(table, screen, box);
        return;
    }
    guint lines = (guint)table->rows.rows;
    for (guint i = 0; i < lines && table->top + i < table->shown->len; i++)
        draw_row(table, screen, table->rows.row + (int)i, places, count,
                 table->shown->pdata[table->top + i], box.column);
    if (lines)
        panel_select(screen, (Box){table->rows.row + (int)(table->at - table->top), box.column,
                                   1, box.columns});
}
