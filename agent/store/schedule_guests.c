#include "agent/store/schedule_guests.h"

#include "agent/store/document.h"
#include "agent/store/paths.h"
#include "agent/store/schedule_record.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"
#include "backend/wire/params/results.h"

#include <string.h>

#define EXCEPT "except"

/* The methods whose schedules differ from the rest. */
typedef struct {
    const char *method;
    const char *noun;     /* what users call such a schedule; may be NULL */
    gboolean any_node;    /* it reaches other nodes' guests, wherever it runs */
    gboolean for_deleted; /* it is about guests that are gone, so a deletion leaves it alone */
    gboolean is_job;      /* it belongs to the cluster, and outlasts its author */
} ScheduleKind;

static const ScheduleKind kinds[] = {
    {.method = SCHEDULE_BACKUP_METHOD, .noun = "backup job", .is_job = TRUE},
    {.method = SCHEDULE_SNAPSHOT_METHOD, .noun = "snapshot job", .is_job = TRUE},
    {.method = "backup.copy", .noun = "copy job", .any_node = TRUE, .is_job = TRUE},
    {.method = "backup.verify", .is_job = TRUE},
    {.method = "backup.restore_all", .any_node = TRUE, .for_deleted = TRUE},
};

static ScheduleKind find_kind(const char *method)
{
    for (size_t i = 0; i < G_N_ELEMENTS(kinds); i++)
        if (g_str_equal(kinds[i].method, method))
            return kinds[i];
    return (ScheduleKind){.method = method};
}

const char *schedule_noun_for_method(const char *method)
{
    const char *noun = method ? find_kind(method).noun : NULL;
    return noun ? noun : "schedule";
}

gboolean schedule_method_is_job(const char *method)
{
    return find_kind(method).is_job;
}

static gboolean names_guests(const char *method, const char *parameter)
{
    /* These are the guests of another host. */
    if (g_str_has_prefix(method, "import."))
        return FALSE;

    return text_is_any(parameter, "guest", "guests", EXCEPT, "of", "over");
}

/* Returns a new object with an array of words for each parameter that names guests. */
static json_t *read_words(const ScheduleDocument *schedule)
{
    json_t *lists = json_object();
    JSON_MEMBERS (parameter, value, schedule->params) {
        if (!names_guests(schedule->method, parameter))
            continue;

        if (json_is_string(value))
            json_object_set_new(lists, parameter, json_pack("[O]", value));
        else
            json_object_set(lists, parameter, value);
    }
    return lists;
}

static json_t *copy_without(const json_t *list, WireStrings words)
{
    json_t *rest = json_array();
    STRINGS_EACH (word, wire_strings_from_json(list))
        if (!wire_strings_contain(words, word))
            wire_array_add(rest, word);
    return rest;
}

static gboolean selects_only(const json_t *lists, WireStrings words)
{
    JSON_MEMBERS (parameter, list, lists) {
        if (g_str_equal(parameter, EXCEPT) || json_array_size(list) == 0)
            continue;

        g_autoptr(json_t) rest = copy_without(list, words);
        if (json_array_size(rest) == 0)
            return TRUE;
    }
    return FALSE;
}

/* ---- finding ---- */

json_t *schedule_guests_list_words(const Store *store)
{
    json_t *words = json_array();
    DOCUMENT_EACH (document, store, SCHEDULE_FOLDER) {
        g_autoptr(json_t) content = document_parse(document->content);
        const ScheduleDocument schedule = schedule_document(content);
        g_autoptr(json_t) lists = read_words(&schedule);

        JSON_MEMBERS (parameter, list, lists)
            STRINGS_EACH (word, wire_strings_from_json(list))
                wire_array_add(words, word);
    }
    return words;
}

static char *describe_reference(const GuestReferenceItem *item)
{
    const char *verb = g_str_equal(item->parameter, EXCEPT) ? "leaves out" : "names";
    const char *noun = find_kind(item->method).noun;
    if (noun)
        return g_strdup_printf("%s %s %s %s", noun, item->schedule, verb, item->word);

    return g_strdup_printf("schedule %s (%s) %s %s", item->schedule, item->method, verb,
                           item->word);
}

static void find_in_schedule(const StoreDocument *document, WireStrings words, json_t *found)
{
    g_autoptr(json_t) content = document_parse(document->content);
    const ScheduleDocument schedule = schedule_document(content);
    if (find_kind(schedule.method).for_deleted)
        return;

    g_autoptr(json_t) lists = read_words(&schedule);
    JSON_MEMBERS (parameter, list, lists) {
        STRINGS_EACH (word, words) {
            if (!wire_array_has(list, word))
                continue;

            GuestReferenceItem item = {.schedule = document->path + strlen(SCHEDULE_FOLDER "/"),
                                       .method = schedule.method,
                                       .parameter = parameter,
                                       .word = word,
                                       .last = selects_only(lists, words),
                                       .given.last = true};
            g_autofree char *text = describe_reference(&item);
            item.text = text;
            json_array_append_new(found, guest_reference_item_json(&item));
        }
    }
}

json_t *schedule_guests_find(const Store *store, WireStrings words)
{
    json_t *found = json_array();
    DOCUMENT_EACH (document, store, SCHEDULE_FOLDER)
        find_in_schedule(document, words, found);
    return found;
}

/* ---- changing ---- */

static void put_changed_params(const StoreDocument *document, json_t *content, json_t *changes,
                               StoreTransaction *transaction)
{
    if (json_object_size(changes) == 0)
        return;

    (void)json_object_update(json_object_get(content, "params"), changes);
    g_autofree char *text = json_dumps(content, JSON_COMPACT | JSON_SORT_KEYS);
    store_transaction_require_revision(transaction, document->path, document->revision);
    store_transaction_put(transaction, document->path, text, strlen(text));
}

static json_t *rename_in_list(const json_t *list, const ScheduleRename *rename)
{
    json_t *renamed = json_array();
    STRINGS_EACH (word, wire_strings_from_json(list)) {
        const gboolean is_old = g_str_equal(word, rename->from);
        if (!is_old || rename->is_shared)
            wire_array_add(renamed, word);
        if (is_old && !wire_array_has(list, rename->to))
            wire_array_add(renamed, rename->to);
    }
    return renamed;
}

static void rename_in_schedule(const StoreDocument *document, const ScheduleRename *rename,
                               StoreTransaction *transaction)
{
    g_autoptr(json_t) content = document_parse(document->content);
    const ScheduleDocument schedule = schedule_document(content);

    /* On a single node, the name meant just one of the two guests. */
    ScheduleRename own = *rename;
    if (own.is_shared && schedule.node && !find_kind(schedule.method).any_node) {
        if (!g_str_equal(schedule.node, own.node))
            return;
        own.is_shared = own.is_shared_on_node;
    }

    g_autoptr(json_t) lists = read_words(&schedule);
    g_autoptr(json_t) changes = json_object();
    JSON_MEMBERS (parameter, value, schedule.params) {
        if (!wire_array_has(json_object_get(lists, parameter), own.from))
            continue;

        if (json_is_array(value))
            json_object_set_new(changes, parameter, rename_in_list(value, &own));
        else if (!own.is_shared)
            wire_set_string(changes, parameter, own.to);
    }
    put_changed_params(document, content, changes, transaction);
}

void schedule_guests_rename(const Store *store, const ScheduleRename *rename,
                            StoreTransaction *transaction)
{
    DOCUMENT_EACH (document, store, SCHEDULE_FOLDER)
        rename_in_schedule(document, rename, transaction);
}

static void remove_from_schedule(const Store *store, const StoreDocument *document,
                                 WireStrings words, const char *method,
                                 StoreTransaction *transaction)
{
    g_autoptr(json_t) content = document_parse(document->content);
    const ScheduleDocument schedule = schedule_document(content);
    if (find_kind(schedule.method).for_deleted)
        return;
    if (method && !g_str_equal(schedule.method, method))
        return;

    g_autoptr(json_t) lists = read_words(&schedule);
    if (selects_only(lists, words)) {
        store_transaction_require_revision(transaction, document->path, document->revision);
        DOCUMENT_EACH (part, store, document->path)
            store_transaction_add_delete(transaction, part->path);
        return;
    }

    g_autoptr(json_t) changes = json_object();
    JSON_MEMBERS (parameter, list, lists) {
        g_autoptr(json_t) rest = copy_without(list, words);
        if (json_array_size(rest) < json_array_size(list))
            json_object_set(changes, parameter, rest);
    }
    put_changed_params(document, content, changes, transaction);
}

void schedule_guests_remove(const Store *store, WireStrings words, const char *method,
                            StoreTransaction *transaction)
{
    DOCUMENT_EACH (document, store, SCHEDULE_FOLDER)
        remove_from_schedule(store, document, words, method, transaction);
}
