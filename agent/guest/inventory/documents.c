#include "agent/guest/inventory/documents_private.h"
#include "agent/storage/encryption.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "backend/base/error.h"
#include "backend/base/text.h"
#include "backend/wire/message.h"

static gint compare_vmid_claims_by_number(gconstpointer a, gconstpointer b)
{
    return ((const GuestVmidClaim *)a)->number - ((const GuestVmidClaim *)b)->number;
}

/* After other failures, the next flush tries again. */
static void on_backup_key_carried_over(guint64 revision, const GError *error, gpointer user)
{
    if (!error || wire_error_code(error) == WIRE_ERROR_CONFLICT)
        guest_documents_schedule_flush(user);
}

/* The documents from before a join may hold the only copy of a backup key, so they stay until
 * the cluster has every key. */
static void retire_pre_join_documents(GuestDocuments *documents, gboolean guests_written)
{
    StoreTransaction *transaction = encryption_build_pre_join_key(documents->store);
    if (transaction)
        store_commit(documents->store, transaction, on_backup_key_carried_over, documents);
    else if (guests_written)
        store_delete_pre_join_documents(documents->store);
}

/* Flushes pending writes in order of guest number, so that a join plan can predict the number
 * of each guest (tui/command/cluster/numbers.h). */
static gboolean on_flush(gpointer user)
{
    GuestDocuments *documents = user;
    gboolean all = TRUE;
    documents->flush_idle = 0;
    documents->backlog = FALSE;
    guest_documents_flush_deletions(documents);

    g_autoptr(GList) owners = g_list_sort(g_hash_table_get_values(documents->by_number),
                                          compare_vmid_claims_by_number);
    for (GList *node = owners; node; node = node->next) {
        GuestVmidClaim *owner = node->data;
        if (guest_has_prejoin_metadata(documents, owner))
            owner->written = FALSE;
        all &= owner->written;
        if (owner->guessed && store_has_all_documents(documents->store, NULL))
            guest_vmid_assign_next_unused(documents, owner);
        else if (!owner->written)
            guest_vmid_claim_write_document(documents, owner);
    }

    if (store_state(documents->store) == STORE_WORKING &&
        store_get_pre_join_documents(documents->store))
        retire_pre_join_documents(documents, all);
    return G_SOURCE_REMOVE;
}

/* Defers the flush to an idle callback, because more store notifications may follow. */
void guest_documents_schedule_flush(GuestDocuments *documents)
{
    if (!documents->flush_idle)
        documents->flush_idle = g_idle_add(on_flush, documents);
}

/* ---- store notifications ---- */

/* After a power cut, the node's copy of the store may lack the agent's last write, which then
 * arrives from the other nodes. */
static void correct_stale_stored_guest_state(GuestDocuments *documents, GuestVmidClaim *owner,
                                             const char *state)
{
    if (!state || !owner->written || owner->writing || owner->visiting ||
        g_str_equal(owner->state, state))
        return;
    if (!owner->seen) {
        text_replace_with_copy(&owner->state,
                               state); /* the driver's first report is compared with this */
        return;
    }

    if (documents->events.stale_state)
        documents->events.stale_state(owner->native, documents->user);
    owner->written = FALSE;
    guest_documents_schedule_flush(documents);
}

/* After a restart, a rename's announcement may arrive when the guest already has its new name,
 * and has been taken for a new one. */
static void follow_announced_rename(GuestDocuments *documents, GuestVmidClaim *owner,
                                    const char *native)
{
    if (!native || owner->seen)
        return;
    text_replace_with_copy(&owner->next_native, native);

    const GuestVmidClaim *found = g_hash_table_lookup(documents->by_native, native);
    if (!found || guest_document_find(documents, found->number, ""))
        return;

    const int from = found->number, to = owner->number;
    g_autofree char *name = g_strdup(found->name);
    owner->withdrawn = found->writing ? from : 0;
    guest_documents_forget_ownership(documents, from);
    guest_vmid_claim_set_uuid_or_path(documents, owner, native, name);
    guest_documents_schedule_flush(documents);
    documents->events.renumbered(native, from, to, documents->user);
}

static void load_guest_number_assignment(GuestDocuments *documents, int number,
                                         const json_t *object)
{
    const GuestRecord record = guest_record(object);
    const char *native = record.native;
    GuestKind kind;
    /* A document without a valid owner still reserves the number, as long as the path
     * exists. */
    if (!native || !guest_kind_from_name(WIRE_OR(record, kind, NULL), &kind))
        return;

    GuestVmidClaim *known = g_hash_table_lookup(documents->by_native, native);
    if (known && known->number == number) {
        correct_stale_stored_guest_state(documents, known, record.state);
        follow_announced_rename(documents, known, record.next_native);
        return;
    }

    /* This is the agent's own claim from before it knew the guest's real number. */
    if (known && known->withdrawn == number && !guest_vmid_claim_find(documents, number)) {
        g_message("removing the duplicate record %d of guest %s, which has the number %d",
                  number, native, known->number);
        guest_documents_remove(documents, number);
        return;
    }

    /* A late write of the guest that had the path must not give its number to the new one. With
     * another identity, this node's copy was stale, and the record is the new guest's own. */
    if (known && known->replaced == number && !guest_vmid_claim_find(documents, number)) {
        if (!known->replaced_identity ||
            g_strcmp0(known->replaced_identity, record.identity) == 0) {
            guest_documents_remove(documents, number);
            return;
        }
        g_hash_table_remove(documents->doomed, GINT_TO_POINTER(number));
    }

    /* The guest was removed while its VMID was being reserved; its document in the cluster
     * store is about to be deleted. */
    if (!known && !guest_vmid_claim_find(documents, number) &&
        g_hash_table_contains(documents->doomed, GINT_TO_POINTER(number)))
        return;
    GuestVmidClaim *other = guest_vmid_claim_find(documents, number);
    /* This node stored the record before renaming the guest; no other guest claims the
     * number. */
    if (other && guest_vmid_claim_had_uuid_or_path(other, native))
        return;

    /* An agent that starts before its store has caught up may have allocated the number
     * twice. */
    if (other && other->seen && !other->visiting)
        guest_vmid_assign_next_unused(documents, other);

    int withdrawn = 0;
    if (known) {
        int from = known->number;
        if (known->writing && !guest_document_find(documents, from, ""))
            withdrawn = from;
        guest_documents_forget_ownership(documents, from);
        documents->events.renumbered(native, from, number, documents->user);
    }

    GuestVmidClaim *owner =
        guest_vmid_claim_add(documents, number, kind, native, WIRE_OR(record, name, ""));
    text_replace_with_copy(&owner->state, record.state);
    owner->withdrawn = withdrawn;
    /* Rewrite a document from an older release, to add "node" and "identity". */
    owner->written = record.given.node && json_object_get(object, "identity");
    if (!owner->written)
        guest_documents_schedule_flush(documents);
    owner->seen = FALSE;
    follow_announced_rename(documents, owner, record.next_native);
}

/* Handles a change or deletion of the store document that assigns a guest number. */
static void handle_guest_document_change(GuestDocuments *documents, int number,
                                         const StoreDocument *document)
{
    g_autoptr(json_t) object = document ? document_parse(document->content) : NULL;
    GuestVmidClaim *owner = guest_vmid_claim_find(documents, number);
    if (object && guest_document_is_local(documents, object)) {
        load_guest_number_assignment(documents, number, object);
        return;
    }

    if (!owner || owner->visiting)
        return;
    /* The guest is on another node now, so any pending local write is obsolete. */
    if (guest_vmid_claim_moved_to_other_node(documents, owner, object)) {
        guest_documents_forget_ownership(documents, number);
    } else if (!owner->writing) {
        owner->written = FALSE;
        guest_documents_schedule_flush(documents);
    }
}

static void on_store_changed(const char *path, const StoreDocument *document, guint64 revision,
                             gpointer user)
{
    GuestDocuments *documents = user;
    const char *rest;
    int number = guest_store_path_parse(path, &rest);
    if (number && !document) {
        documents->hint = MIN(documents->hint, number);
        g_hash_table_remove(documents->rows, GINT_TO_POINTER(number));
    }

    if (number && g_str_equal(rest, "/gantry"))
        documents->events.changed(number, documents->user);
    else if (number && !*rest)
        handle_guest_document_change(documents, number, document);
}

/* On a standalone node all guests are local, whatever node name their documents have. */
static void load_guest_number_owners(GuestDocuments *documents)
{
    g_autoptr(GArray) numbers = guest_documents_list_numbers(documents);
    ARRAY_EACH (const int, number, numbers) {
        g_autoptr(json_t) object = guest_documents_read_by_number(documents, *number);
        gboolean here = guest_document_is_local(documents, object);
        if (object && (here || store_is_standalone(documents->store)))
            load_guest_number_assignment(documents, *number, object);

        GuestVmidClaim *owner = guest_vmid_claim_find(documents, *number);
        if (owner && !here)
            owner->written = FALSE;
    }
}

GuestDocuments *guest_documents_new(Store *store, const char *node,
                                    const GuestDocumentsEvents *events, gpointer user)
{
    GuestDocuments *documents = g_new0(GuestDocuments, 1);
    documents->store = store;
    documents->node = g_strdup(node);
    documents->hint = GUEST_NUMBER_MIN;
    documents->events = *events;
    documents->user = user;
    documents->by_number = g_hash_table_new_full(NULL, NULL, NULL, guest_vmid_claim_free);
    documents->by_native = g_hash_table_new(g_str_hash, g_str_equal);
    documents->rows = g_hash_table_new_full(NULL, NULL, NULL, guest_documents_free_row);
    documents->doomed = g_hash_table_new(NULL, NULL);
    documents->alone_metadata = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                                      (GDestroyNotify)store_content_unref);
    documents->alone_definitions = g_hash_table_new_full(g_str_hash, g_str_equal, g_free,
                                                         (GDestroyNotify)store_content_unref);

    load_guest_number_owners(documents);
    documents->watch =
        store_watch(store, GUEST_DOCUMENTS_FOLDER, on_store_changed, documents, NULL);
    guest_documents_schedule_flush(documents);
    return documents;
}

void guest_documents_free(GuestDocuments *documents)
{
    if (!documents)
        return;
    g_clear_handle_id(&documents->flush_idle, g_source_remove);
    store_unwatch(documents->store, documents->watch);

    g_hash_table_destroy(documents->by_native);
    g_hash_table_destroy(documents->by_number);
    g_hash_table_unref(documents->alone_metadata);
    g_hash_table_unref(documents->alone_definitions);
    g_hash_table_unref(documents->doomed);
    g_hash_table_unref(documents->rows);
    g_free(documents->node);
    g_free(documents);
}

/* ---- numbers ---- */

static gboolean is_being_renamed_to_uuid_or_path(gpointer number, gpointer owner,
                                                 gpointer native)
{
    return g_strcmp0(((const GuestVmidClaim *)owner)->next_native, native) == 0;
}

void guest_documents_catch_up_with_rename(GuestDocuments *documents, int number,
                                          const char *from, const char *to)
{
    GuestVmidClaim *owner = guest_vmid_claim_find(documents, number);
    if (!owner || g_str_equal(owner->native, to))
        return;
    if (guest_vmid_claim_had_uuid_or_path(owner, from))
        return;

    g_autofree char *name = g_path_get_basename(from);
    guest_vmid_claim_set_uuid_or_path(documents, owner, from, name);
}

void guest_documents_announce_rename(GuestDocuments *documents, int number, const char *native)
{
    GuestVmidClaim *owner = guest_vmid_claim_find(documents, number);
    if (!owner || g_strcmp0(owner->native, native) == 0 ||
        g_strcmp0(owner->next_native, native) == 0)
        return;
    text_replace_with_copy(&owner->next_native, native);
    owner->written = FALSE;
    guest_vmid_claim_write_document(documents, owner);
}

int guest_documents_ensure_number(GuestDocuments *documents, GuestKind kind, const char *native,
                                  const char *name, gboolean *fresh)
{
    const GuestVmidClaim *renamed = g_hash_table_find(
        documents->by_number, is_being_renamed_to_uuid_or_path, (gpointer)(gintptr)native);
    if (renamed)
        guest_documents_set_uuid_or_path(documents, kind, renamed->number, native, name);

    GuestVmidClaim *owner = g_hash_table_lookup(documents->by_native, native);
    *fresh = !owner;
    if (owner) {
        owner->seen = TRUE;
        return owner->number;
    }

    owner =
        guest_vmid_claim_add(documents, guest_vmid_find_unused(documents), kind, native, name);
    owner->guessed = !store_has_all_documents(documents->store, NULL);
    guest_vmid_claim_write_document(documents, owner);
    return owner->number;
}

gboolean guest_documents_claim_number(GuestDocuments *documents, GuestKind kind, int number,
                                      const char *native, const char *name,
                                      GuestDocumentsClaimed claimed, gpointer user)
{
    if (g_hash_table_contains(documents->by_native, native))
        return FALSE;

    GuestVmidClaim *owner = guest_vmid_claim_add(
        documents, number ? number : guest_vmid_find_unused(documents), kind, native, name);
    const StoreDocument *waiting = guest_document_find(documents, owner->number, "/gantry");
    owner->waiting_revision = waiting ? waiting->revision : 0;
    owner->claimed = claimed;
    owner->claimed_user = user;
    guest_vmid_claim_write_document(documents, owner);
    return TRUE;
}

void guest_documents_set_name_and_state(GuestDocuments *documents, int number, const char *name,
                                        const char *state)
{
    GuestVmidClaim *owner = guest_vmid_claim_find(documents, number);
    if (!owner || (g_str_equal(owner->name, name) && g_str_equal(owner->state, state)))
        return;

    text_replace_with_copy(&owner->name, name);
    text_replace_with_copy(&owner->state, state);
    owner->written = owner->visiting;
    guest_vmid_claim_write_document(documents, owner);
}

int guest_documents_get_vmid(const GuestDocuments *documents, const char *native)
{
    const GuestVmidClaim *owner = g_hash_table_lookup(documents->by_native, native);
    return owner ? owner->number : 0;
}

void guest_documents_expect_migration(GuestDocuments *documents, GuestKind kind, int number,
                                      const char *native, const char *name)
{
    if (g_hash_table_contains(documents->by_native, native))
        return;
    GuestVmidClaim *owner = guest_vmid_claim_add(documents, number, kind, native, name);
    owner->visiting = owner->written = TRUE;
}

void guest_documents_take_ownership(GuestDocuments *documents, int number)
{
    GuestVmidClaim *owner = guest_vmid_claim_find(documents, number);
    if (!owner || !owner->visiting)
        return;
    owner->visiting = owner->written = FALSE;
    owner->taking = TRUE;
    guest_vmid_claim_write_document(documents, owner);
}

void guest_documents_set_uuid_or_path(GuestDocuments *documents, GuestKind kind, int number,
                                      const char *native, const char *name)
{
    GuestVmidClaim *owner = guest_vmid_claim_find(documents, number);
    if (owner)
        guest_vmid_claim_set_uuid_or_path(documents, owner, native, name);
    else
        owner = guest_vmid_claim_add(documents, number, kind, native, name);

    owner->seen = TRUE;
    if (!owner->written)
        guest_vmid_claim_write_document(documents, owner);
}

void guest_documents_assign_new_number(GuestDocuments *documents, GuestKind kind, int number,
                                       const char *native, const char *name)
{
    if (g_hash_table_contains(documents->by_native, native))
        return;
    GuestVmidClaim *owner =
        guest_vmid_claim_add(documents, guest_vmid_find_unused(documents), kind, native, name);
    documents->events.renumbered(native, number, owner->number, documents->user);
    guest_vmid_claim_write_document(documents, owner);
}
