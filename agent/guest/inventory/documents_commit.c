/* The transactions that write and delete the records of guests. */
#include "agent/core/test_guests.h"
#include "agent/guest/inventory/documents_private.h"
#include "agent/guest/timeline/updates.h"
#include "agent/store/document.h"
#include "agent/store/guest_record.h"
#include "agent/store/retired.h"
#include "backend/wire/message.h"

#include <string.h>

enum { PRUNED_MAX = 1000 /* guests in one transaction */ };

/* Holds only if the record is still what guest_reconcile() has seen. */
static StoreTransaction *begin_transaction(const GuestDocuments *documents, int number)
{
    const LedgerRecord *record = guest_ledger_get_record(documents->ledger, number);
    g_autofree char *path = guest_document_path(number, "");
    StoreTransaction *transaction = store_transaction_new();

    if (record)
        store_transaction_require_revision(transaction, path, record->revision);
    else
        store_transaction_require_absent(transaction, path);
    return transaction;
}

/* ---- writing ---- */

static json_t *format_record(const GuestDocuments *documents, const GuestClaim *claim,
                             const LedgerRecord *before)
{
    const GuestEntry *guest = &claim->entry;
    json_t *content =
        json_pack("{s:s,s:o,s:o,s:s,s:s,s:s,s:O*}", "kind", guest_kind_name(guest->kind),
                  "native", wire_json_string_new(guest->native), "name",
                  wire_json_string_new(guest->name), "node", documents->node, "state",
                  guest->state, "identity", guest->identity, "sighting", guest->last_seen);
    wire_set_nonempty_string(content, "next_native", guest->next_native);

    if (!before) {
        json_object_set_new(content, "created",
                            json_real((double)g_get_real_time() / G_USEC_PER_SEC));
        if (claim->phase == CLAIM_OWNED)
            guest_keep_prejoin_identity(documents, guest, content);
    } else if (claim->phase == CLAIM_TAKING && !before->is_local) {
        /* The previous node tells a takeover from a collision of numbers by this. */
        wire_set_string(content, "from", before->node);
    }
    return content;
}

StoreTransaction *guest_documents_build_write(GuestDocuments *documents,
                                              const GuestClaim *claim)
{
    const GuestEntry *guest = &claim->entry;
    const LedgerRecord *before = guest_ledger_get_record(documents->ledger, guest->number);
    g_autofree char *path = guest_document_path(guest->number, "");
    g_autoptr(json_t) content = format_record(documents, claim, before);
    document_preserve_unknown_keys(documents->store, path, content, "next_native sighting");

    g_autofree char *text = json_dumps(content, JSON_COMPACT);
    StoreTransaction *transaction = begin_transaction(documents, guest->number);
    store_transaction_put(transaction, path, text, strlen(text));

    if (!before)
        guest_keep_prejoin_volumes(documents, guest, transaction);
    guest_merge_prejoin_metadata(documents, guest, transaction);
    return transaction;
}

/* ---- deleting ---- */

/* kept: the revision of metadata that is to stay, or 0. */
static void add_document_deletions(const GuestDocuments *documents,
                                   StoreTransaction *transaction, int number, guint64 kept)
{
    static const char *const rests[] = {
        "",           "/gantry", "/definition",        "/files",
        "/snapshots", "/shared", GUEST_FORMER_VOLUMES, GUEST_UPDATES_DOCUMENT};
    for (guint i = 0; i < G_N_ELEMENTS(rests); i++) {
        g_autofree char *path = guest_document_path(number, rests[i]);
        const StoreDocument *document = store_get(documents->store, path);
        if (!document || !g_str_equal(rests[i], "/gantry") || document->revision != kept)
            store_transaction_add_delete(transaction, path);
    }
}

/* A failed creation leaves nothing under its number, and a test's numbers are random. */
static void retire_number(const GuestDocuments *documents, StoreTransaction *transaction,
                          const GuestEntry *guest)
{
    if (*guest->state && !test_guest_has_name(guest->name))
        guest_retired_add(documents->store, transaction, (Range){guest->number, guest->number});
}

/* A container that was destroyed outside of Gantry may still be under HA. */
static void add_ha_deletion(const GuestDocuments *documents, StoreTransaction *transaction,
                            int number)
{
    g_autofree char *path = ha_guest_store_path(number);
    g_autoptr(json_t) managed = document_read(documents->store, path, NULL);
    if (!g_str_equal(wire_get_string(managed, "node", ""), documents->node))
        return;

    document_require_unchanged(documents->store, transaction, path);
    store_transaction_add_delete(transaction, path);
}

StoreTransaction *guest_documents_build_deletion(const GuestDocuments *documents,
                                                 const GuestClaim *claim)
{
    const int number = claim->entry.number;

    /* If the guest was never created, its firewall rules wait for the next attempt. */
    guint64 kept = 0;
    if (!*claim->entry.state)
        kept = GPOINTER_TO_SIZE(
            g_hash_table_lookup(documents->waiting_rules, GINT_TO_POINTER(number)));

    StoreTransaction *transaction = begin_transaction(documents, number);
    add_document_deletions(documents, transaction, number, kept);
    add_ha_deletion(documents, transaction, number);
    retire_number(documents, transaction, &claim->entry);
    return transaction;
}

void guest_documents_remove_for_orphan(GuestDocuments *documents, int number)
{
    const StoreDocument *claim = guest_document_find(documents, number, "");
    g_autoptr(json_t) object = claim ? document_parse(claim->content) : NULL;
    if (!object || guest_document_is_local(documents, object))
        return;

    StoreTransaction *transaction = store_transaction_new();
    store_transaction_require_revision(transaction, claim->path, claim->revision);
    add_document_deletions(documents, transaction, number, 0);
    guest_retired_add(documents->store, transaction, (Range){number, number});
    store_commit(documents->store, transaction, NULL, NULL);
}

void guest_documents_prune(GuestDocuments *documents)
{
    g_autoptr(GArray) all = guest_documents_list_numbers(documents),
                      numbers = g_array_new(FALSE, FALSE, sizeof(int));
    ARRAY_EACH (const int, number, all) {
        g_autoptr(json_t) object = guest_documents_read_by_number(documents, *number);
        if (object && !guest_document_is_local(documents, object))
            g_array_append_val(numbers, *number);
    }

    for (guint i = 0; i < numbers->len;) {
        StoreTransaction *transaction = store_transaction_new();
        for (guint end = MIN(i + PRUNED_MAX, numbers->len); i < end; i++)
            add_document_deletions(documents, transaction, g_array_index(numbers, int, i), 0);
        store_commit(documents->store, transaction, NULL, NULL);
    }
}
