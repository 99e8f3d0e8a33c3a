#include "agent/ha/guest.h"

#include "agent/ha/placement/reach.h"
#include "agent/store/document.h"
#include "backend/wire/message.h"

#include <string.h>

/* clang-format off */
#define STORED_GUEST(X)                                                                        \
    X(STRING, kind) X(TEXT, native) X(TEXT, name) X(TEXT, node) X(TEXT, to) X(TEXT, failure)   \
    X(TEXT, risk) X(INTEGER, session) X(INTEGER, arrival) X(INTEGER, priority)                 \
    X(INTEGER, restarts) X(INTEGER, moves) X(INTEGER, moved) X(INTEGER, memory)                \
    X(INTEGER, relocations) X(BOOLEAN, wanted) X(BOOLEAN, failed) X(BOOLEAN, autostart)        \
    X(STRINGS, unfit) X(JSON, lacks) X(JSON, tried)
WIRE_STRUCT(StoredGuest, stored_guest, STORED_GUEST)
/* clang-format on */

int ha_guest_number_from_path(const char *path)
{
    guint64 number;
    const char *rest = path + strlen(HA_GUEST_FOLDER "/");
    if (!g_str_has_prefix(path, HA_GUEST_FOLDER "/") ||
        !g_ascii_string_to_unsigned(rest, 10, GUEST_NUMBER_MIN, GUEST_NUMBER_MAX, &number,
                                    NULL))
        return 0;
    return (int)number;
}

static json_t *copy_string_items(const json_t *list)
{
    json_t *names = json_array();
    JSON_EACH (name, list)
        if (json_is_string(name))
            json_array_append(names, name);
    return names;
}

/* Returns what each unsuitable node lacks. Version 0.1.0 stored only the nodes' names. */
static json_t *read_missing_resources_by_node(StoredGuest object)
{
    json_t *lacks = json_object();
    STRINGS_EACH (node, object.unfit) {
        json_t *lacking = json_object_get(object.lacks, node);
        json_object_set_new(lacks, node,
                            json_is_object(lacking) ? json_incref(lacking)
                                                    : ha_guest_probe_json(&(HaGuestProbe){
                                                          .unreached = "its disks"}));
    }
    return lacks;
}

static HaGuestDocument *ha_guest_from_json(GuestKind kind, int number, json_t *object)
{
    const StoredGuest stored = stored_guest(object);
    HaGuestDocument *guest = g_new0(HaGuestDocument, 1);
    *guest = (HaGuestDocument){
        .number = number,
        .kind = kind,
        .id = g_strdup_printf("%s/%d", guest_kind_name(kind), number),
        .native = g_strdup(stored.native),
        .name = g_strdup(stored.name),
        .node = g_strdup(stored.node),
        .session = (guint)stored.session,
        .to = g_strdup(stored.to),
        .arrival = (guint)stored.arrival,
        .wanted = WIRE_OR(stored, wanted, TRUE),
        .priority = (int)stored.priority,
        .restarts = (guint)CLAMP(WIRE_OR(stored, restarts, 1), 0, 100),
        .moves = (guint)CLAMP(WIRE_OR(stored, moves, 1), 0, 100),
        .moved = (guint)MAX(stored.moved, 0),
        .memory = (guint64)MAX(stored.memory, 0),
        .lacks = read_missing_resources_by_node(stored),
        .tried = copy_string_items(stored.tried),
        .relocations = (guint)CLAMP(stored.relocations, 0, 100),
        .failure = g_strdup(stored.failure),
        .failed = stored.failed,
        .risk = g_strdup(stored.risk),
        .autostart = stored.autostart,
        .stored = json_incref(object),
    };
    return guest;
}

HaGuestDocument *ha_guest_read(const StoreDocument *document)
{
    int number = document ? ha_guest_number_from_path(document->path) : 0;
    g_autoptr(json_t) object = number ? document_parse(document->content) : NULL;
    GuestKind kind;
    if (!object || !guest_kind_from_name(stored_guest(object).kind, &kind))
        return NULL;

    HaGuestDocument *guest = ha_guest_from_json(kind, number, object);
    guest->revision = document->revision;
    return guest;
}

HaGuestDocument *ha_guest_new(GuestKind kind, int number, const char *native, const char *name,
                              const char *node)
{
    g_autoptr(json_t) object =
        json_pack("{s:o,s:o,s:o}", "native", wire_json_string_new(native), "name",
                  wire_json_string_new(name), "node", wire_json_string_new(node));
    return ha_guest_from_json(kind, number, object);
}

void ha_guest_free(gpointer data)
{
    HaGuestDocument *guest = data;
    if (!guest)
        return;

    g_free(guest->id);
    g_free(guest->native);
    g_free(guest->name);
    g_free(guest->node);
    g_free(guest->to);
    g_free(guest->failure);
    g_free(guest->risk);
    json_decref(guest->lacks);
    json_decref(guest->tried);
    json_decref(guest->stored);
    g_free(guest);
}

json_t *ha_guest_json(const HaGuestDocument *guest)
{
    g_autoptr(json_t) unfit = json_array();
    JSON_MEMBERS (node, lacking, guest->lacks)
        wire_array_add(unfit, node);
    return json_pack(
        "{s:s,s:s,s:s,s:s,s:I,s:s,s:I,s:b,s:i,s:i,s:i,s:i,s:I,s:O,"
        "s:O,s:O,s:i,s:o,s:b,s:o,s:b}",
        "kind", guest_kind_name(guest->kind), "native", guest->native, "name", guest->name,
        "node", guest->node, "session", (json_int_t)guest->session, "to", guest->to, "arrival",
        (json_int_t)guest->arrival, "wanted", guest->wanted, "priority", guest->priority,
        "restarts", (int)guest->restarts, "moves", (int)guest->moves, "moved",
        (int)guest->moved, "memory", (json_int_t)guest->memory, "unfit", unfit, "lacks",
        guest->lacks, "tried", guest->tried, "relocations", (int)guest->relocations, "failure",
        wire_json_string_new(guest->failure), "failed", guest->failed, "risk",
        wire_json_string_new(guest->risk), "autostart", guest->autostart);
}

StoreTransaction *ha_guest_build_write_transaction(const HaGuestDocument *guest)
{
    g_autofree char *path = ha_guest_store_path(guest->number);
    g_autoptr(json_t) object = ha_guest_json(guest);
    json_object_update_missing(object, guest->stored);
    g_autofree char *text = json_dumps(object, JSON_COMPACT);

    StoreTransaction *transaction = store_transaction_new();
    if (guest->revision)
        store_transaction_require_revision(transaction, path, guest->revision);
    else
        store_transaction_require_absent(transaction, path);
    store_transaction_put(transaction, path, text, strlen(text));
    return transaction;
}
