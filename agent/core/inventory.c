#include "agent/core/inventory.h"

#include "backend/base/source.h"
#include "backend/wire/message.h"

#include <string.h>

enum {
    PIECE_SIZE = 32 << 10,  /* size in bytes at which a watch.delta message is split */
    BACKLOG_SKIP = 4 << 20, /* unsent bytes above which deltas are dropped */
};

typedef struct {
    char *id;         /* also the object's key in Inventory.objects */
    json_t *document; /* all of the object's fields, including "kind" and "id" */
    json_t *changed;  /* fields changed since the last flush, with kind and id; or NULL */
    char *listed;     /* cached JSON of the fields last listed; NULL after a change */
} Object;

struct InventoryWatch {
    unsigned kinds;
    int number;
    gint64 sequence;
    InventoryWatcher watcher;
    gpointer user;
};

struct Inventory {
    GHashTable *objects[OBJECT_KIND_COUNT]; /* id -> Object */
    GPtrArray *changed[OBJECT_KIND_COUNT];  /* ids (owned) of objects with unsent changes */
    GPtrArray *removed[OBJECT_KIND_COUNT];  /* ids (owned) of removed objects */
    json_t *listed[OBJECT_KIND_COUNT];      /* fields of the last list request, or NULL */
    gboolean listed_rows[OBJECT_KIND_COUNT];
    GPtrArray *watches;
    GSource *flush;
    GMainContext *context;
    void (*on_watched)(ObjectKind kind, gpointer user);
    gpointer on_watched_user;
};

static void inventory_object_free(gpointer data)
{
    Object *object = data;
    json_decref(object->document);
    json_decref(object->changed);
    g_free(object->listed);
    g_free(object->id);
    g_free(object);
}

Inventory *inventory_new(void)
{
    Inventory *inventory = g_new0(Inventory, 1);
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        inventory->objects[kind] =
            g_hash_table_new_full(g_str_hash, g_str_equal, NULL, inventory_object_free);
        inventory->changed[kind] = g_ptr_array_new_with_free_func(g_free);
        inventory->removed[kind] = g_ptr_array_new_with_free_func(g_free);
    }

    inventory->watches = g_ptr_array_new_with_free_func(g_free);
    inventory->context = g_main_context_ref_thread_default();
    return inventory;
}

void inventory_free(Inventory *inventory)
{
    if (!inventory)
        return;

    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        g_hash_table_destroy(inventory->objects[kind]);
        g_ptr_array_unref(inventory->changed[kind]);
        g_ptr_array_unref(inventory->removed[kind]);
        json_decref(inventory->listed[kind]);
    }

    g_ptr_array_unref(inventory->watches);
    gsource_destroy_and_clear(&inventory->flush);
    g_main_context_unref(inventory->context);
    g_free(inventory);
}

static int append_bytes(const char *chunk, size_t length, void *text)
{
    g_string_append_len(text, chunk, (gssize)length);
    return 0;
}

static void append_json_to_string(GString *text, const json_t *value)
{
    (void)json_dump_callback(value, append_bytes, text, WIRE_DUMP | JSON_ENCODE_ANY);
}

/* The payload of a delta ("gone" and "objects"), split into short messages so that the console
 * can parse them between keystrokes. */
typedef struct {
    GPtrArray *done; /* finished pieces, as strings */
    GString *text;   /* the piece being written */
} DeltaChunks;

static void begin_inventory_delta_chunk(DeltaChunks *chunks, const char *gone)
{
    chunks->text = g_string_new(NULL);
    g_string_append_printf(chunks->text, "\"gone\":[%s],\"objects\":[", gone);
}

static void finish_delta_chunk(DeltaChunks *chunks)
{
    g_string_append_c(chunks->text, ']');
    g_ptr_array_add(chunks->done, g_string_free(chunks->text, FALSE));
}

static void append_object_to_inventory_delta(DeltaChunks *chunks, const json_t *object)
{
    if (chunks->text->len >= PIECE_SIZE) {
        finish_delta_chunk(chunks);
        begin_inventory_delta_chunk(chunks, "");
    }
    if (chunks->text->str[chunks->text->len - 1] != '[')
        g_string_append_c(chunks->text, ',');
    append_json_to_string(chunks->text, object);
}

/* Returns the removed objects of these kinds as JSON text, for a delta's "gone" array. */
static char *format_removed_ids(const Inventory *inventory, unsigned kinds)
{
    GString *text = g_string_new(NULL);

    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        const GPtrArray *ids = inventory->removed[kind];
        for (guint i = 0; kinds & (1u << kind) && i < ids->len; i++) {
            g_autoptr(json_t) one = json_pack(
                "{s:s,s:s}", "kind", object_kind_name((ObjectKind)kind), "id", ids->pdata[i]);
            if (text->len > 0)
                g_string_append_c(text, ',');
            append_json_to_string(text, one);
        }
    }
    return g_string_free(text, FALSE);
}

/* Returns the unsent changes of these object kinds as delta chunks; empty if there are none. */
static GPtrArray *serialize_unsent_inventory_changes(const Inventory *inventory, unsigned kinds)
{
    DeltaChunks chunks = {.done = g_ptr_array_new_with_free_func(g_free)};
    g_autofree char *gone = format_removed_ids(inventory, kinds);
    gboolean any = *gone != '\0';

    begin_inventory_delta_chunk(&chunks, gone);
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        const GPtrArray *ids = inventory->changed[kind];
        for (guint i = 0; kinds & (1u << kind) && i < ids->len; i++) {
            const Object *object = g_hash_table_lookup(inventory->objects[kind], ids->pdata[i]);
            if (!object || !object->changed)
                continue;
            append_object_to_inventory_delta(&chunks, object->changed);
            any = TRUE;
        }
    }
    finish_delta_chunk(&chunks);

    if (!any)
        g_ptr_array_set_size(chunks.done, 0);
    return chunks.done;
}

static void send_inventory_delta(InventoryWatch *watch, const char *chunk, gboolean ready)
{
    watch->sequence++;
    if (watch->watcher.backlog(watch->user) > BACKLOG_SKIP)
        return; /* the sequence gap tells the watcher to resynchronize */
    g_autofree char *line =
        g_strdup_printf("{\"jsonrpc\":\"2.0\",\"method\":\"watch.delta\",\"params\":{\"watch\":"
                        "%d,\"seq\":%" G_GINT64_FORMAT ",%s%s}}",
                        watch->number, watch->sequence, chunk, ready ? ",\"ready\":true" : "");
    watch->watcher.send(line, strlen(line), watch->user);
}

static void send_pending_deltas_to_watchers(Inventory *inventory)
{
    /* Consoles all watch the same object kinds, so delta chunks can usually be shared. */
    g_autoptr(GPtrArray) pieces = NULL;
    unsigned kinds = 0;
    PTR_EACH (InventoryWatch, watch, inventory->watches) {
        if (!pieces || kinds != watch->kinds) {
            g_clear_pointer(&pieces, g_ptr_array_unref);
            pieces = serialize_unsent_inventory_changes(inventory, watch->kinds);
            kinds = watch->kinds;
        }
        PTR_EACH (const char, piece, pieces)
            send_inventory_delta(watch, piece, FALSE);
    }

    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        PTR_EACH (const char, id, inventory->changed[kind]) {
            Object *object = g_hash_table_lookup(inventory->objects[kind], id);
            if (object)
                g_clear_pointer(&object->changed, json_decref);
        }
        g_ptr_array_set_size(inventory->changed[kind], 0);
        g_ptr_array_set_size(inventory->removed[kind], 0);
    }
}

static gboolean on_flush(gpointer user)
{
    Inventory *inventory = user;
    g_clear_pointer(&inventory->flush, g_source_unref);
    send_pending_deltas_to_watchers(inventory);
    return G_SOURCE_REMOVE;
}

static void queue_inventory_flush(Inventory *inventory)
{
    if (inventory->flush || inventory->watches->len == 0)
        return;
    inventory->flush = gsource_attach_with_callback(g_idle_source_new(), inventory->context,
                                                    on_flush, inventory);
}

static json_t *new_inventory_document(ObjectKind kind, const char *id)
{
    return json_pack("{s:s,s:o}", "kind", object_kind_name(kind), "id",
                     wire_json_string_new(id));
}

static void mark_inventory_object_changed(Inventory *inventory, ObjectKind kind, Object *object)
{
    object->changed = new_inventory_document(kind, object->id);
    g_ptr_array_add(inventory->changed[kind], g_strdup(object->id));
    queue_inventory_flush(inventory);
}

void inventory_update(Inventory *inventory, ObjectKind kind, const char *id, json_t *fields)
{
    gboolean watched = inventory->watches->len > 0;
    Object *object = g_hash_table_lookup(inventory->objects[kind], id);
    if (!object) {
        object = g_new(Object, 1);
        *object = (Object){g_strdup(id), new_inventory_document(kind, id)};
        g_hash_table_insert(inventory->objects[kind], object->id, object);
        if (watched)
            mark_inventory_object_changed(inventory, kind, object);
    }

    JSON_MEMBERS (key, value, fields) {
        const json_t *before = json_object_get(object->document, key);
        if (before ? json_equal(before, value) : json_is_null(value))
            continue;
        if (json_is_null(value))
            json_object_del(object->document, key);
        else
            json_object_set(object->document, key, value);
        g_clear_pointer(&object->listed, g_free);
        if (!watched)
            continue;
        if (!object->changed)
            mark_inventory_object_changed(inventory, kind, object);
        json_object_set(object->changed, key, value);
    }
    json_decref(fields);
}

void inventory_remove_object(Inventory *inventory, ObjectKind kind, const char *id)
{
    g_autofree char *copy = g_strdup(id); /* id may point into the removed object */
    if (!g_hash_table_remove(inventory->objects[kind], copy) || inventory->watches->len == 0)
        return;
    g_ptr_array_add(inventory->removed[kind], g_steal_pointer(&copy));
    queue_inventory_flush(inventory);
}

const json_t *inventory_find(const Inventory *inventory, ObjectKind kind, const char *id)
{
    const Object *object = g_hash_table_lookup(inventory->objects[kind], id);
    return object ? object->document : NULL;
}

/* Sorts vm/99 before vm/100: compares the number of digits first, then the text. */
static int compare_object_ids(gconstpointer a, gconstpointer b)
{
    const char *left = (*(Object *const *)a)->id, *right = (*(Object *const *)b)->id;
    size_t same = 0;
    while (left[same] && left[same] == right[same] && !g_ascii_isdigit(left[same]))
        same++;

    size_t left_digits = strspn(left + same, G_CSET_DIGITS);
    size_t right_digits = strspn(right + same, G_CSET_DIGITS);
    if (left_digits && right_digits && left_digits != right_digits)
        return left_digits < right_digits ? -1 : 1;
    return strcmp(left, right);
}

static GPtrArray *list_inventory_sorted_by_id(const Inventory *inventory, ObjectKind kind)
{
    GPtrArray *objects = g_ptr_array_sized_new(g_hash_table_size(inventory->objects[kind]));
    HASH_EACH (Object, object, inventory->objects[kind])
        g_ptr_array_add(objects, object);
    g_ptr_array_sort(objects, compare_object_ids);
    return objects;
}

/* Field names need no escaping: see object_kind_fields(). */
static char *serialize_fields(const json_t *document, const json_t *fields, gboolean as_row)
{
    GString *text = g_string_new(as_row ? "[" : "{");
    JSON_EACH (name, fields) {
        const json_t *value = json_object_get(document, json_string_value(name));
        if (!value && !as_row)
            continue;

        if (text->len > 1)
            g_string_append_c(text, ',');
        if (!as_row) {
            g_string_append_c(text, '"');
            g_string_append_len(text, json_string_value(name),
                                (gssize)json_string_length(name));
            g_string_append_len(text, "\":", 2);
        }
        append_json_to_string(text, value ? value : json_null());
    }

    return g_string_free(g_string_append_c(text, as_row ? ']' : '}'), FALSE);
}

/* Clients list the same fields repeatedly and few objects change in between, so each object's
 * JSON is cached. Clears the cache if the fields or the format differ from the last call. */
static void reset_list_cache_if_fields_differ(Inventory *inventory, ObjectKind kind,
                                              const json_t *fields, gboolean as_rows)
{
    if (json_equal(inventory->listed[kind], fields) && inventory->listed_rows[kind] == as_rows)
        return;
    inventory->listed_rows[kind] = as_rows;
    wire_json_unref_and_set(&inventory->listed[kind], json_deep_copy(fields));
    HASH_EACH (Object, object, inventory->objects[kind])
        g_clear_pointer(&object->listed, g_free);
}

GString *inventory_list_as_json(Inventory *inventory, ObjectKind kind, const json_t *fields,
                                gboolean as_rows)
{
    if (fields)
        reset_list_cache_if_fields_differ(inventory, kind, fields, as_rows);

    g_autoptr(GPtrArray) objects = list_inventory_sorted_by_id(inventory, kind);
    GString *text = g_string_sized_new(objects->len * (gsize)(fields ? 160 : 400) + 2);
    g_string_append_c(text, '[');

    PTR_EACH (Object, object, objects) {
        if (EACH_INDEX(object) > 0)
            g_string_append_c(text, ',');
        if (fields && !object->listed)
            object->listed = serialize_fields(object->document, fields, as_rows);
        if (fields)
            g_string_append(text, object->listed);
        else
            append_json_to_string(text, object->document);
    }
    return g_string_append_c(text, ']');
}

gboolean inventory_is_watched(const Inventory *inventory, ObjectKind kind)
{
    PTR_EACH (const InventoryWatch, watch, inventory->watches)
        if (watch->kinds & (1u << kind))
            return TRUE;
    return FALSE;
}

void inventory_set_watch_callback(Inventory *inventory,
                                  void (*begun)(ObjectKind kind, gpointer user), gpointer user)
{
    inventory->on_watched = begun;
    inventory->on_watched_user = user;
}

void inventory_refresh(const Inventory *inventory, ObjectKind kind)
{
    if (inventory->on_watched)
        inventory->on_watched(kind, inventory->on_watched_user);
}

static void send_full_inventory_to_watcher(const Inventory *inventory, InventoryWatch *watch)
{
    g_autoptr(GPtrArray) done = g_ptr_array_new_with_free_func(g_free);
    DeltaChunks chunks = {.done = done};

    begin_inventory_delta_chunk(&chunks, "");
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++) {
        if (!(watch->kinds & (1u << kind)))
            continue;
        g_autoptr(GPtrArray) objects = list_inventory_sorted_by_id(inventory, (ObjectKind)kind);
        PTR_EACH (const Object, object, objects)
            append_object_to_inventory_delta(&chunks, object->document);
    }
    finish_delta_chunk(&chunks);

    for (guint i = 0; i < done->len; i++)
        send_inventory_delta(watch, done->pdata[i], i + 1 == done->len);
}

InventoryWatch *inventory_watch(Inventory *inventory, unsigned kinds, int number,
                                const InventoryWatcher *watcher, gpointer user)
{
    for (int kind = 0; kind < OBJECT_KIND_COUNT; kind++)
        if (kinds & (1u << kind) && !inventory_is_watched(inventory, (ObjectKind)kind))
            inventory_refresh(inventory, (ObjectKind)kind);

    /* Flush pending changes to the existing watches first, or the new watch would get them
     * twice. */
    gsource_destroy_and_clear(&inventory->flush);
    send_pending_deltas_to_watchers(inventory);
    InventoryWatch *watch = g_new0(InventoryWatch, 1);
    *watch =
        (InventoryWatch){.kinds = kinds, .number = number, .watcher = *watcher, .user = user};
    g_ptr_array_add(inventory->watches, watch);
    send_full_inventory_to_watcher(inventory, watch);
    return watch;
}

void inventory_unwatch(Inventory *inventory, InventoryWatch *watch)
{
    g_ptr_array_remove(inventory->watches, watch);
    if (inventory->watches->len == 0)
        send_pending_deltas_to_watchers(inventory); /* discards the pending changes */
}
