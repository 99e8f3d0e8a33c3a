/* inventory/documents_private - shared by the parts of guest_documents: keeping the ledger
 * (documents.c), its transactions (documents_commit.c), reading the store (documents_store.c),
 * and guest metadata from when this node was standalone (standalone.c). */
#pragma once

#include "agent/guest/inventory/documents.h"

struct GuestDocuments {
    Store *store;
    char *node;
    GuestLedger *ledger;
    guint watch, ha_watch, idle, timer;
    gboolean is_reconciling;
    gboolean is_due;          /* the ledger has changed since guest_reconcile() last ran */
    gboolean is_carrying_key; /* a backup key from before the join is being stored */
    gboolean is_retiring;     /* some of `retired` are being stored */
    json_t *retired;          /* ranges of numbers that the store may lack (retired.h) */
    GHashTable *touched;      /* the native IDs to call GuestDocumentsEvents.changed() for */
    GHashTable *creations;    /* native ID -> who waits for its number (documents.c) */
    /* Number -> revision of the firewall rules that were stored before it was claimed. */
    GHashTable *waiting_rules;
    const GArray *alone; /* the store's documents from before this node joined a cluster */
    GHashTable *alone_metadata; /* native ID -> StoreContent: metadata from before the join */
    GHashTable *alone_definitions; /* likewise for /definition */
    GHashTable *rows;              /* number -> its parsed documents (documents_store.c) */
    GuestDocumentsEvents events;
    gpointer user;
};

/* documents_commit.c: the transactions of RECONCILE_WRITE and RECONCILE_DELETE. */
StoreTransaction *guest_documents_build_write(GuestDocuments *documents,
                                              const GuestClaim *claim);
StoreTransaction *guest_documents_build_deletion(const GuestDocuments *documents,
                                                 const GuestClaim *claim);

/* documents_store.c. rest is the path after guest/NUMBER: "", "/gantry" or "/definition". */
char *guest_document_path(int number, const char *rest);
/* Returns the transaction that guest_documents_edit_metadata() would commit now. */
StoreTransaction *guest_documents_build_metadata_edit(GuestDocuments *documents, int number,
                                                      const json_t *params,
                                                      GuestDocumentsEdit edit, gpointer user,
                                                      GError **error);
const StoreDocument *guest_document_find(const GuestDocuments *documents, int number,
                                         const char *rest);
/* Returns TRUE for a local guest's document. One without a node predates cluster support. */
gboolean guest_document_is_local(const GuestDocuments *documents, const json_t *object);
/* Returns a new object whose keys are the nodes that have guests. */
json_t *guest_documents_list_nodes(const GuestDocuments *documents);
/* Frees a value of GuestDocuments.rows. */
void guest_documents_free_row(gpointer data);
gboolean guest_word_is_number(const char *word);
/* Whether another row of a guest_documents_list() has the name; node may be NULL. */
gboolean guest_list_has_namesake(const json_t *guests, const char *id, const char *name,
                                 const char *node);
/* Returns a new set of the numbers that a schedule or a recorded volume refers to. */
GHashTable *guest_numbers_still_referenced(const Store *store);

/* standalone.c: returns TRUE if the cluster's guest with this number is the same guest: a
 * VM with the same UUID, or a container with the same definition. */
gboolean guest_prejoin_matches_cluster_guest(GuestDocuments *documents,
                                             const GuestEntry *owner);
/* Sets "identity" and "former_ids" in a guest's first document in the cluster, from its
 * document before the join, so that its backups stay its own. */
void guest_keep_prejoin_identity(const GuestDocuments *documents, const GuestEntry *owner,
                                 json_t *content);
/* For a guest's first transaction: sets its former volumes to those from before the join. */
void guest_keep_prejoin_volumes(const GuestDocuments *documents, const GuestEntry *owner,
                                StoreTransaction *transaction);
/* Returns TRUE if the guest has unmerged metadata from before this node joined the cluster. */
gboolean guest_has_prejoin_metadata(GuestDocuments *documents, const GuestEntry *owner);
/* Adds the guest's metadata from before the cluster join to the transaction that reserves its
 * VMID, if the cluster has none or only older metadata. Superseded values go to the cluster's
 * audit log. */
void guest_merge_prejoin_metadata(GuestDocuments *documents, const GuestEntry *owner,
                                  StoreTransaction *transaction);
