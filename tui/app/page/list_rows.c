/* The rows of a list page: polls the nodes, and merges their replies. */
#include "tui/app/page/list_page_private.h"

#include "backend/base/error.h"
#include "backend/wire/message.h"
#include "backend/wire/task.h"

#include <math.h>
#include <string.h>

enum {
    DEADLINE = 60000 /* ms */,
    AGAIN = 3 /* poll interval, s */,
    PREVIEW_AGAIN = 30 /* the same for a page that is only shown beside the tree */,
    LINGER = 1000000 /* us until such a page sends a slow query */,
    PAUSE = 250000 /* us between queries */
};

/* One node's reply to one of the list page's queries (ListSource). */
typedef struct {
    ListPage *page;
    const ListSource *source;
    guint node;
    json_t *value; /* NULL until the first reply */
    char *trouble; /* error message, or NULL */
    ClusterCall *ask;
    gint64 asked; /* monotonic */
    bool due;     /* needs a new query: something has changed since the last one */
    bool awaited; /* the pending query was sent because data changed, not by polling */
} Answer;

static void polled_reply_free(gpointer data)
{
    Answer *answer = data;
    cluster_call_cancel(&answer->ask);
    json_decref(answer->value);
    g_free(answer->trouble);
    g_free(answer);
}

/* ---- polling ---- */

static void on_list_page_query_reply(const json_t *result, const GError *error, gpointer user)
{
    Answer *answer = user;
    g_autoptr(json_t) empty = NULL;

    answer->ask = NULL;
    if (answer->source->privileged &&
        g_error_matches(error, WIRE_ERROR, WIRE_ERROR_NOT_ALLOWED)) {
        empty = json_object();
        result = empty;
        error = NULL;
    }

    text_replace_with_copy(&answer->trouble, error ? error->message : NULL);
    if (!error) {
        wire_json_unref_and_set(&answer->value, json_copy((json_t *)(gintptr)result));
        wire_set_integer(answer->value, LIST_NODE, answer->node);
    }

    answer->page->outdated = true;
    console_queue_redraw(answer->page->console);
}

static Answer *ensure_reply_slot_for_query(ListPage *page, const ListSource *source, guint node)
{
    PTR_EACH (Answer, answer, page->answers)
        if (answer->source == source && (source->ask != LIST_ASK_ALL || answer->node == node))
            return answer;

    Answer *answer = g_new(Answer, 1);
    *answer = (Answer){page, source, node, .due = true};
    g_ptr_array_add(page->answers, answer);
    return answer;
}

static void query_node_if_due(ListPage *page, const ListSource *source, const ModelNode *node)
{
    Answer *answer = ensure_reply_slot_for_query(page, source, node ? node->base.node : 0);
    gint64 now = g_get_monotonic_time();
    gint64 again = page->setup->again ? page->setup->again : AGAIN;
    if (page->console->previewing)
        again = MAX(again, PREVIEW_AGAIN);
    if (node && node->connection == MODEL_CONNECTION_CONNECTING && !answer->value)
        return;
    if (!node || node->connection != MODEL_CONNECTION_UP) {
        page->outdated |= !answer->trouble;
        text_set_printf(&answer->trouble, "%s is unreachable", node ? node->name : "The node");
        answer->due = true;
        return;
    }
    if (answer->ask || now - answer->asked < (answer->due ? PAUSE : again * G_USEC_PER_SEC))
        return;
    if (source->slow && page->console->previewing && now - page->opened < LINGER)
        return;
    if (page->setup->pauses && page->console->overlays->len && !answer->due)
        return;

    json_t *params = source->params ? json_loads(source->params, 0, NULL) : json_object();
    (void)json_object_update(params, page->params);
    if (source->subject)
        wire_set_string(params, source->subject, page->subject.id);
    answer->asked = now;
    answer->awaited = answer->due;
    answer->due = false;
    answer->node = node->base.node;
    answer->ask =
        cluster_call(console_current_cluster(page->console), answer->node, source->method,
                     params, DEADLINE, on_list_page_query_reply, answer);
}

static void query_nodes_for_list_rows(ListPage *page, const ListSource *source)
{
    const Model *model = console_inventory(page->console);
    if (source->ask == LIST_ASK_ALL) {
        PTR_EACH (const ModelNode, node, model_get_objects_of_kind(model, OBJECT_NODE))
            query_node_if_due(page, source, node);
    } else if (source->ask == LIST_ASK_SUBJECT) {
        const ModelObject *object = inventory_ref_resolve(&page->subject, model);
        guint node = object ? object->node : page->subject.node;
        if (source->any_member)
            node = model_choose_node_to_query(model, node);
        query_node_if_due(page, source, model_node_at(model, node));
    } else {
        query_node_if_due(page, source, action_choose_node_to_query(model, NULL));
    }
}

static void mark_page_queries_for_refresh(const ListPage *page)
{
    PTR_EACH (Answer, answer, page->answers)
        answer->due = true;
}

static void on_inventory_changed(ModelChange change, ModelObject *object, guint64 fields,
                                 gpointer user)
{
    ListPage *page = user;
    if (object->kind == OBJECT_TASK && !isnan(((const ModelTask *)object)->ended))
        mark_page_queries_for_refresh(page);
    if (object->kind != OBJECT_NODE || change != MODEL_GONE)
        return;

    for (guint i = page->answers->len; i-- > 0;)
        if (((const Answer *)page->answers->pdata[i])->node == object->node)
            g_ptr_array_remove_index(page->answers, i);
    page->outdated = true;
}

/* ---- rows ---- */

char *list_row_format_name(const ListPage *page, const json_t *row)
{
    const ListSetup *setup = page->setup;
    const char *first = setup->table ? "id" : setup->columns->member;
    char *name = page_format_value(row, setup->name ? setup->name : first);
    return name ? name : g_strdup("");
}

/* Returns TRUE if an earlier row has the same identity (ListSetup.identity), and adds this
 * row's node to the "node" field of that row. */
static bool merge_duplicate_row(const ListPage *page, json_t *row, GHashTable *seen)
{
    char *identity = table_identify_record(page->table, row);
    json_t *first = g_hash_table_lookup(seen, identity);
    g_hash_table_insert(seen, identity, first ? first : row);

    const char *nodes = wire_get_string(first, "node", NULL),
               *node = wire_get_string(row, "node", NULL);
    if (nodes && node && strcmp(nodes, node) != 0)
        wire_set_string_printf(first, "node", "%s %s", nodes, node);
    return first != NULL;
}

/* seen: the rows added so far, by identity key. answer: the reply to source->method, or NULL if
 * the source calls no method. */
static void add_rows_from_data_source(ListPage *page, const ListSource *source,
                                      const Answer *answer, GHashTable *seen)
{
    g_autoptr(json_t) rows = json_array();
    const json_t *value = answer ? answer->value : NULL;
    const json_t *listed = source->member ? json_object_get(value, source->member) : NULL;

    if (source->shape)
        source->shape(page, value, rows);
    JSON_EACH (item, listed) {
        json_t *row = json_copy(item);
        if (source->amend)
            source->amend(page, row);
        json_array_append_new(rows, row);
    }

    JSON_EACH (row, rows) {
        if (!json_is_object(row) ||
            (source->ask == LIST_ASK_ALL && merge_duplicate_row(page, row, seen)))
            continue;

        if (answer && source->ask != LIST_ASK_CLUSTER)
            wire_set_integer(row, LIST_NODE, answer->node);
        json_array_append(page->rows, row);
    }
}

static bool list_source_can_supply_rows(const ListSource *source)
{
    return source && (source->method || source->shape);
}

static void add_rows_from_replies(ListPage *page, const ListSource *source, bool old,
                                  GHashTable *seen)
{
    PTR_EACH (const Answer, answer, page->answers)
        if (answer->source == source && answer->value && (answer->trouble != NULL) == old)
            add_rows_from_data_source(page, source, answer, seen);
}

/* A row reported by several nodes belongs to the first, which receives its actions. So nodes
 * that still respond come first. */
static void build_page_rows(ListPage *page)
{
    wire_json_unref_and_set(&page->rows, json_array());
    for (const ListSource *source = page->setup->sources; list_source_can_supply_rows(source);
         source++) {
        g_autoptr(GHashTable) seen =
            g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        if (!source->method)
            add_rows_from_data_source(page, source, NULL, seen);
        add_rows_from_replies(page, source, false, seen);
        add_rows_from_replies(page, source, true, seen);
    }
}

void list_rows_refresh(ListPage *page)
{
    const gint64 second = g_get_monotonic_time() / G_USEC_PER_SEC;

    /* Poll again when a new status message appears, since every reply to an action produces
     * one. */
    if (page->told != page->console->message_until)
        mark_page_queries_for_refresh(page);
    page->told = page->console->message_until;
    for (const ListSource *source = page->setup->sources; list_source_can_supply_rows(source);
         source++)
        if (!source->method)
            page->outdated |= !page->setup->costly || page->built != second;
        else if (page->beside || !source->beside)
            query_nodes_for_list_rows(page, source);
    if (!page->outdated || page->setup->table)
        return;

    page->outdated = false;
    page->built = second;
    build_page_rows(page);
    table_set_loading(page->table, !page->whole);
    table_set_records(page->table, page->rows);
    page->whole |= !list_rows_are_loading(page);
    table_set_loading(page->table, !page->whole);
}

static json_t *build_list_row_from_object(const Model *model, const ModelObject *object)
{
    json_t *row = json_pack("{s:i}", LIST_NODE, (int)object->node);
    for (const ModelField *field = model_fields_for_object_kind((ObjectKind)object->kind);
         field->name; field++)
        if (model_field_has_text_type(field) && model_field_has_value(model, field, object))
            wire_set_string(row, field->name, model_field_get_text(model, field, object));
    wire_set_string(row, "id", model_object_get_id(object));
    return row;
}

const json_t *list_rows_get_at_cursor(ListPage *page)
{
    if (!page->setup->table)
        return table_record_at_cursor(page->table);

    const ModelObject *object = table_object_at_cursor(page->table);
    json_t *row =
        object ? build_list_row_from_object(console_inventory(page->console), object) : NULL;
    if (json_equal(row, page->table_row)) /* unchanged: keep earlier returned pointers valid */
        json_decref(row);
    else
        wire_json_unref_and_set(&page->table_row, row);
    return page->table_row;
}

bool list_rows_are_loading(const ListPage *page)
{
    PTR_EACH (const Answer, answer, page->answers)
        if (!answer->value && !answer->trouble)
            return true;
    return false;
}

bool list_rows_are_updating(const ListPage *page)
{
    PTR_EACH (const Answer, answer, page->answers)
        if (!answer->trouble && !answer->source->beside &&
            (answer->due || (answer->ask && answer->awaited)))
            return true;
    return false;
}

bool list_page_has_load_error(const ListPage *page)
{
    PTR_EACH (const Answer, answer, page->answers)
        if (!answer->source->optional &&
            (!answer->value || json_object_size(result_notes(answer->value).silent) > 0))
            return true;
    return false;
}

static void render_unlisted_storages(const Answer *answer, const ModelNode *node, Page *out)
{
    /* Such a source only adds figures to the rows of another. */
    if (answer->source->optional && !answer->source->shape)
        return;

    JSON_MEMBERS (storage, why, result_notes(answer->value).silent)
        page_add_linef(out, ROLE_WARNING, "%s is not listed on %s: %s", storage, node->name,
                       json_is_string(why) ? json_string_value(why) : "");
}

void list_rows_render_query_errors(const ListPage *page, Page *out)
{
    g_autoptr(GHashTable) seen = g_hash_table_new(g_str_hash, g_str_equal);
    PTR_EACH (const Answer, answer, page->answers) {
        const ModelNode *node = model_node_at(console_inventory(page->console), answer->node);
        if (node)
            render_unlisted_storages(answer, node, out);

        if (!answer->trouble || answer->source->optional ||
            !g_hash_table_add(seen, answer->trouble))
            continue;

        bool named = node && answer->source->ask == LIST_ASK_ALL &&
                     !g_str_has_prefix(answer->trouble, node->name);
        page_add_linef(out, ROLE_WARNING, "%s%s%s%s", named ? node->name : "",
                       named ? ": " : "", answer->trouble,
                       answer->value ? ". The list may be out of date." : "");
    }
}

const json_t *list_page_get_query_reply(const ListPage *page, guint source)
{
    const Answer *best = NULL;
    PTR_EACH (const Answer, answer, page->answers)
        if (answer->source == &page->setup->sources[source] && answer->value &&
            (!best || (best->trouble && !answer->trouble)))
            best = answer;
    return best ? best->value : NULL;
}

const json_t *list_page_get_reply_from_node(const ListPage *page, guint source, guint node)
{
    PTR_EACH (const Answer, answer, page->answers)
        if (answer->source == &page->setup->sources[source] && answer->node == node)
            return answer->value;
    return NULL;
}

void list_page_set_params(ListPage *page, json_t *params)
{
    wire_json_unref_and_set(&page->params, params);
    g_ptr_array_set_size(page->answers, 0);
    table_set_records(page->table, NULL);
    list_page_set_filter(page, "");

    page->whole = false;
    page->outdated = true;
    console_queue_redraw(page->console);
}

const json_t *list_page_get_query_params(const ListPage *page)
{
    return page->params;
}

void list_rows_init(ListPage *page)
{
    page->opened = g_get_monotonic_time();
    page->answers = g_ptr_array_new_with_free_func(polled_reply_free);
    model_add_change_listener(console_inventory(page->console), on_inventory_changed, page);
}

void list_rows_release(ListPage *page)
{
    model_remove_change_listener(console_inventory(page->console), on_inventory_changed, page);
    g_ptr_array_unref(page->answers);
    json_decref(page->rows);
    json_decref(page->table_row);
    json_decref(page->params);
}

/* ---- what a row stands for ---- */

void list_page_set_filter(ListPage *page, const char *text)
{
    (void)table_set_filter(page->table, text, NULL);
}

Table *list_page_get_table(gpointer data)
{
    const ListPage *page = data;
    return page->table;
}

guint list_page_get_node_for_row(const ListPage *page, const json_t *row)
{
    const ModelObject *subject =
        *page->subject.id
            ? inventory_ref_resolve(&page->subject, console_inventory(page->console))
            : NULL;
    if (subject && page->setup->sources && page->setup->sources->any_member)
        return model_choose_node_to_query(console_inventory(page->console), subject->node);
    return subject ? subject->node : (guint)wire_get_integer(row, LIST_NODE, CALL_ANY_NODE);
}

ModelGuest *list_page_find_guest(const ListPage *page, const json_t *row, const char *member)
{
    return model_find_guest_near(console_inventory(page->console),
                                 list_page_get_node_for_row(page, row),
                                 wire_get_string(row, member, NULL));
}

GPtrArray *list_page_find_marked_guests(ListPage *page)
{
    GPtrArray *guests = g_ptr_array_new();
    if (!page->setup->guest)
        return guests;

    g_autoptr(json_t) rows = table_selected_records(page->table);
    JSON_EACH (row, rows) {
        ModelGuest *guest = list_page_find_guest(page, row, page->setup->guest);
        if (guest && !g_ptr_array_find(guests, guest, NULL))
            g_ptr_array_add(guests, guest);
    }
    return guests;
}

static bool condition_holds(const char *condition, const json_t *row)
{
    g_auto(GStrv) halves = g_strsplit(condition + (*condition == '!'), "=", 2);
    const json_t *value = json_object_get(row, halves[0]);
    g_autofree char *word = page_format_value(row, halves[0]);
    g_auto(GStrv) choices = g_strsplit(halves[1] ? halves[1] : "", "|", -1);
    bool is_so = halves[1] ? word && g_strv_contains((const char *const *)choices, word)
                           : (word && !json_is_false(value)) || json_array_size(value) > 0;
    return is_so != (*condition == '!');
}

bool list_action_applies_to_row(const ListAction *entry, const json_t *row)
{
    SPLIT_EACH (condition, entry->when, " ")
        if (!condition_holds(condition, row))
            return false;
    return row || !(entry->given || entry->when);
}

json_t *list_action_build_params(const ListPage *page, const ListAction *entry,
                                 const Action *action, const json_t *row)
{
    json_t *given = json_object();
    const WireMethod *method = action->method ? wire_method_find(action->method) : NULL;
    if (*page->subject.id && page->subject.kind == OBJECT_GUEST && method &&
        wire_parameter_find(method, "guest"))
        wire_set_string(given, "guest", page->subject.id);

    SPLIT_EACH (pair, entry->given, " ") {
        g_auto(GStrv) halves = g_strsplit(pair, "=", 2);
        json_t *value = json_object_get(row, halves[1] ? halves[1] : halves[0]);
        if (value && !json_is_null(value))
            json_object_set(given, halves[0], value);
    }
    return given;
}
