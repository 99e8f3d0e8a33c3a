/* The numbers of this node's guests, and their claims in the store. */
#include "agent/guest/inventory/documents_private.h"

#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

#include <string.h>

enum { WRITES_MAX = 512 /* concurrent store writes; stays below the store's own limit */ };

/* Calls the callback that waits for the guest number to be claimed, at most once. */
static void notify_vmid_claim_finished(GuestVmidClaim *owner, const GError *error)
{
    GuestDocumentsClaimed claimed = owner->claimed;
    owner->claimed = NULL;
    if (claimed)
        claimed(owner->number, error, owner->claimed_user);
}

void guest_vmid_claim_free(gpointer data)
{
    GuestVmidClaim *owner = data;
    if (owner->claimed) {
        g_autoptr(GError) gone = NULL;
        wire_error_set(&gone, WIRE_ERROR_CANCELLED,
                       "the number %d was not assigned to %s: the agent is stopping, or "
                       "another guest has it",
                       owner->number, owner->name);
        notify_vmid_claim_finished(owner, gone);
    }

    g_free(owner->native);
    g_free(owner->name);
    g_free(owner->state);
    g_free(owner->next_native);
    g_free(owner->replaced_identity);
    json_decref(owner->sighting);
    g_ptr_array_unref(owner->former_natives);
    g_free(owner);
}

GuestVmidClaim *guest_vmid_claim_find(const GuestDocuments *documents, int number)
{
    return g_hash_table_lookup(documents->by_number, GINT_TO_POINTER(number));
}

GuestVmidClaim *guest_vmid_claim_add(GuestDocuments *documents, int number, GuestKind kind,
                                     const char *native, const char *name)
{
    /* by_native borrows its keys, so remove the number's old GuestVmidClaim from both tables.
     */
    if (guest_vmid_claim_find(documents, number))
        guest_documents_forget_ownership(documents, number);

    GuestVmidClaim *owner = g_new0(GuestVmidClaim, 1);
    owner->number = number;
    owner->kind = kind;
    owner->native = g_strdup(native);
    owner->name = g_strdup(name);
    owner->state = g_strdup("");
    owner->former_natives = g_ptr_array_new_with_free_func(g_free);
    owner->seen = TRUE;

    g_hash_table_replace(documents->by_number, GINT_TO_POINTER(number), owner);
    g_hash_table_replace(documents->by_native, owner->native, owner);
    return owner;
}

void guest_documents_forget_ownership(GuestDocuments *documents, int number)
{
    documents->hint = MIN(documents->hint, number);
    const GuestVmidClaim *owner = guest_vmid_claim_find(documents, number);
    if (owner && g_hash_table_lookup(documents->by_native, owner->native) == owner)
        g_hash_table_remove(documents->by_native, owner->native);
    g_hash_table_remove(documents->by_number, GINT_TO_POINTER(number));
}

gboolean guest_vmid_claim_had_uuid_or_path(const GuestVmidClaim *owner, const char *native)
{
    return g_ptr_array_find_with_equal_func(owner->former_natives, native, g_str_equal, NULL);
}

void guest_vmid_claim_set_uuid_or_path(GuestDocuments *documents, GuestVmidClaim *owner,
                                       const char *native, const char *name)
{
    if (g_str_equal(owner->native, native))
        return;

    /* Forget a container that had this path before and was removed outside of Gantry. */
    const GuestVmidClaim *stale = g_hash_table_lookup(documents->by_native, native);
    if (stale)
        guest_documents_remove(documents, stale->number);

    if (g_hash_table_lookup(documents->by_native, owner->native) == owner)
        g_hash_table_remove(documents->by_native, owner->native);
    g_ptr_array_add(owner->former_natives, owner->native);
    owner->native = g_strdup(native);
    text_replace_with_copy(&owner->name, name);
    owner->written = FALSE;
    g_clear_pointer(&owner->next_native, g_free);
    g_hash_table_replace(documents->by_native, owner->native, owner);
}

/* ---- claiming ---- */

/* A guest number queued for release is not free: the store write that reserves it may still be
 * in flight. */
gboolean guest_documents_number_is_free(const GuestDocuments *documents, int number)
{
    return !guest_vmid_claim_find(documents, number) &&
           !guest_document_find(documents, number, "") &&
           !g_hash_table_contains(documents->doomed, GINT_TO_POINTER(number));
}

/* The search starts at documents->hint, since all lower guest numbers are taken. */
int guest_vmid_find_unused(GuestDocuments *documents)
{
    if (!store_has_all_documents(documents->store, NULL)) {
        int last = GUEST_NUMBER_MAX;
        while (guest_vmid_claim_find(documents, last))
            last--;
        return last;
    }

    int number = documents->hint;
    while (number < GUEST_NUMBER_MAX && !guest_documents_number_is_free(documents, number))
        number++;
    documents->hint = number;

    g_autoptr(GHashTable) reserved = guest_numbers_still_referenced(documents->store);
    while (number < GUEST_NUMBER_MAX &&
           (g_hash_table_contains(reserved, GINT_TO_POINTER(number)) ||
            guest_document_find(documents, number, "/gantry") || /* rules await that guest */
            !guest_documents_number_is_free(documents, number)))
        number++;
    return number;
}

void guest_vmid_assign_next_unused(GuestDocuments *documents, GuestVmidClaim *owner)
{
    int from = owner->number;
    g_hash_table_steal(documents->by_number, GINT_TO_POINTER(from));
    owner->number = guest_vmid_find_unused(documents);
    owner->written = owner->writing = owner->guessed = FALSE;
    g_hash_table_replace(documents->by_number, GINT_TO_POINTER(owner->number), owner);

    documents->events.renumbered(owner->native, from, owner->number, documents->user);
    guest_vmid_claim_write_document(documents, owner);
}

typedef struct {
    GuestDocuments *documents;
    int number;
    char *native, *name, *state; /* the values written */
    gboolean with_metadata;      /* includes standalone metadata */
    char *next_native;
    json_t *sighting;
} PendingWrite;

static void pending_write_free(PendingWrite *writing)
{
    g_free(writing->native);
    g_free(writing->name);
    g_free(writing->state);
    g_free(writing->next_native);
    json_decref(writing->sighting);
    g_free(writing);
}
G_DEFINE_AUTOPTR_CLEANUP_FUNC(PendingWrite, pending_write_free)

/* Returns TRUE if the document is from this node under a former name: the node left the
 * cluster, was renamed, and has rejoined with the guest. */
static gboolean is_from_former_node_name(GuestDocuments *documents, const GuestVmidClaim *owner,
                                         const json_t *object)
{
    const GuestRecord record = guest_record(object);
    if (!documents->events.has_left ||
        g_strcmp0(WIRE_OR(record, native, ""), owner->native) != 0)
        return FALSE;
    return documents->events.has_left(record.node, documents->user) &&
           guest_prejoin_matches_cluster_guest(documents, owner);
}

/* Returns TRUE if the document belongs to this node. On a standalone node all do, even those
 * written under another node name. */
static gboolean document_belongs_to_this_node(GuestDocuments *documents,
                                              const GuestVmidClaim *owner, const json_t *object)
{
    return guest_document_is_local(documents, object) ||
           store_is_standalone(documents->store) ||
           is_from_former_node_name(documents, owner, object);
}

gboolean guest_vmid_claim_moved_to_other_node(const GuestDocuments *documents,
                                              const GuestVmidClaim *owner, const json_t *object)
{
    const GuestRecord record = guest_record(object);
    return !owner->taking && g_strcmp0(record.from, documents->node) == 0 &&
           g_strcmp0(WIRE_OR(record, native, ""), owner->native) == 0;
}

/* Handles a write conflict: retries, unless another guest has the number. Only a guest that
 * exists here is renumbered; otherwise the cluster would list a guest that no node has. */
static void handle_write_conflict(GuestDocuments *documents, GuestVmidClaim *owner)
{
    const StoreDocument *document = guest_document_find(documents, owner->number, "");
    g_autoptr(json_t) object = document ? document_parse(document->content) : NULL;
    const GuestRecord record = guest_record(object);
    const char *native = WIRE_OR(record, native, "");
    gboolean own = object &&
                   (owner->taking || document_belongs_to_this_node(documents, owner, object)) &&
                   (g_str_equal(native, owner->native) ||
                    guest_vmid_claim_had_uuid_or_path(owner, native));

    if (!document || own) {
        guest_vmid_claim_write_document(documents, owner);
    } else if (owner->seen && !guest_vmid_claim_moved_to_other_node(documents, owner, object)) {
        guest_vmid_assign_next_unused(documents, owner);
    } else {
        int number = owner->number;
        guest_documents_forget_ownership(documents, number);
        documents->events.changed(number, documents->user);
    }
}

static void on_vmid_claim_written(guint64 revision, const GError *error, gpointer user)
{
    g_autoptr(PendingWrite) writing = user;
    GuestDocuments *documents = writing->documents;
    const WireErrorCode code = wire_error_code(error);
    if (code == WIRE_ERROR_CANCELLED)
        return;

    documents->writes--;
    if (documents->backlog && documents->writes < WRITES_MAX / 2)
        guest_documents_schedule_flush(documents);

    GuestVmidClaim *owner = guest_vmid_claim_find(documents, writing->number);
    /* The guest was removed while the write that claims its number was in flight. */
    if (!owner && g_hash_table_contains(documents->doomed, GINT_TO_POINTER(writing->number)))
        guest_documents_remove(documents, writing->number);
    gboolean renamed = owner && !g_str_equal(owner->native, writing->native);
    if (!owner || (renamed && !guest_vmid_claim_had_uuid_or_path(owner, writing->native)))
        return;

    owner->writing = FALSE;
    gboolean same = !renamed && g_str_equal(owner->name, writing->name) &&
                    g_str_equal(owner->state, writing->state) &&
                    g_strcmp0(owner->next_native, writing->next_native) == 0;
    if (owner->sighting && !json_equal(owner->sighting, writing->sighting))
        same = FALSE;
    if (!error && !renamed)
        g_ptr_array_set_size(owner->former_natives, 0);
    if (!error) {
        owner->written = same;
        owner->taking = FALSE;
        if (writing->with_metadata)
            g_hash_table_remove(documents->alone_metadata, owner->native);
        documents->events.changed(owner->number, documents->user);
    }

    if (code == WIRE_ERROR_CONFLICT) {
        handle_write_conflict(documents, owner);
    } else if (error && owner->claimed) {
        notify_vmid_claim_finished(owner, error);
        guest_documents_forget_ownership(documents, writing->number);
    } else if (error) {
        g_info("cannot save the number of guest %d: %s", writing->number, error->message);
    } else {
        if (!same)
            guest_vmid_claim_write_document(documents, owner);
        notify_vmid_claim_finished(owner, NULL);
    }
}

void guest_vmid_claim_write_document(GuestDocuments *documents, GuestVmidClaim *owner)
{
    if (owner->writing || owner->visiting)
        return;
    if (documents->writes >= WRITES_MAX) {
        documents->backlog = TRUE;
        return;
    }
    documents->writes++;
    owner->writing = TRUE;

    g_autoptr(json_t) content = json_pack(
        "{s:s,s:o,s:o,s:s,s:s}", "kind", guest_kind_name(owner->kind), "native",
        wire_json_string_new(owner->native), "name", wire_json_string_new(owner->name), "node",
        documents->node, "state", owner->state);
    g_autofree char *path = guest_document_path(owner->number, "");
    const StoreDocument *present = store_get(documents->store, path);
    g_autoptr(json_t) object = present ? document_parse(present->content) : NULL;
    const GuestRecord record = guest_record(object);
    gboolean takes =
        object && owner->taking && g_strcmp0(WIRE_OR(record, native, ""), owner->native) == 0;

    /* Record the previous node, so that it can tell a takeover from a number collision. */
    if (takes && !guest_document_is_local(documents, object))
        wire_set_string(content, "from", record.node);
    else if (record.given.from)
        json_object_set(content, "from", json_object_get(object, "from"));

    g_autofree char *identity = g_uuid_string_random();
    wire_set_nonempty_string(content, "identity", WIRE_OR(record, identity, identity));
    if (!object)
        json_object_set_new(content, "created",
                            json_real((double)g_get_real_time() / G_USEC_PER_SEC));
    if (!object)
        guest_keep_prejoin_identity(documents, owner, content);
    wire_set_nonempty_string(content, "next_native", owner->next_native);
    if (owner->sighting)
        json_object_set(content, "sighting", owner->sighting);
    document_preserve_unknown_keys(documents->store, path, content, "from next_native");
    g_autofree char *text = json_dumps(content, JSON_COMPACT);

    StoreTransaction *transaction = store_transaction_new();
    if (object && (takes || document_belongs_to_this_node(documents, owner, object)))
        store_transaction_require_revision(transaction, path, present->revision);
    else
        store_transaction_require_absent(transaction, path);
    store_transaction_put(transaction, path, text, strlen(text));
    const char *old_name = WIRE_OR(record, name, owner->name);
    if (!g_str_equal(old_name, owner->name))
        guest_references_rename(documents, owner, old_name, transaction);
    gboolean with_metadata = guest_has_prejoin_metadata(documents, owner);
    guest_merge_prejoin_metadata(documents, owner, transaction);

    PendingWrite *writing = g_new0(PendingWrite, 1);
    *writing = (PendingWrite){documents,
                              owner->number,
                              g_strdup(owner->native),
                              g_strdup(owner->name),
                              g_strdup(owner->state),
                              with_metadata,
                              g_strdup(owner->next_native),
                              json_incref(json_object_get(content, "sighting"))};
    store_commit(documents->store, transaction, on_vmid_claim_written, writing);
}
