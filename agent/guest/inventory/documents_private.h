/* inventory/documents_private - shared by the parts of guest_documents: the table of local
 * guests and their numbers (owners.c), the paths and documents in the store
 * (documents_store.c), and guest metadata from when this node was standalone
 * (standalone.c). */
#pragma once

#include "agent/guest/inventory/documents.h"

/* A guest of this node. */
typedef struct {
    int number;
    GuestKind kind;
    char *native, *name, *state;
    /* Native identifiers from before a rename, which the store may still contain or report
     * back. Emptied once the current one is written. */
    GPtrArray *former_natives;
    char *next_native; /* see guest_documents_announce_rename(); or NULL */
    int withdrawn;     /* a number given up while its first write was in progress; or 0 */
    gboolean seen;     /* in use or claimed on this node, not just read from the store */
    gboolean written;  /* the guest's document in the cluster store matches these fields */
    gboolean writing;  /* a write of the guest's document is in progress */
    gboolean visiting; /* migrating here: the source still owns the number */
    gboolean guessed;  /* temporary guest number, assigned while the store was unreadable */
    gboolean taking;   /* guest migrated here; this node must take over its number */
    GuestDocumentsClaimed claimed; /* called once the guest number is claimed; or NULL */
    gpointer claimed_user;
    /* Revision of metadata (firewall rules) stored before the guest number was claimed, or
     * 0. */
    guint64 waiting_revision;
    json_t *sighting; /* GuestSighting; NULL until the driver has reported traits */
    /* The number and identity of the guest that had this one's path, or 0 and NULL. The
     * identity is also NULL if the store did not have it yet. */
    int replaced;
    char *replaced_identity;
} GuestVmidClaim;

struct GuestDocuments {
    Store *store;
    char *node;
    guint watch, flush_idle;
    int hint;            /* all guest numbers below this one are taken */
    guint writes;        /* GuestVmidClaim writes in progress */
    gboolean backlog;    /* more writes are pending */
    const GArray *alone; /* the store's documents from before this node joined a cluster */
    GHashTable *alone_metadata; /* native ID -> StoreContent: metadata from before the join */
    GHashTable *alone_definitions; /* likewise for /definition */
    /* Guest number whose documents await deletion -> revision of metadata to keep, or 0. */
    GHashTable *doomed;
    GHashTable *by_number; /* number -> GuestVmidClaim */
    GHashTable
        *by_native;   /* native ID (unique across guest kinds) -> GuestVmidClaim (borrowed) */
    GHashTable *rows; /* number -> its parsed documents (documents_store.c) */
    GuestDocumentsEvents events;
    gpointer user;
};

/* owners.c: assigns guest numbers to this node's guests, and writes them to the store. */
void guest_vmid_claim_free(gpointer owner);
/* Returns NULL if no local guest has the number. */
GuestVmidClaim *guest_vmid_claim_find(const GuestDocuments *documents, int number);
GuestVmidClaim *guest_vmid_claim_add(GuestDocuments *documents, int number, GuestKind kind,
                                     const char *native, const char *name);
/* Changes the guest's native identifier. If a store write is pending, another follows it. */
void guest_vmid_claim_set_uuid_or_path(GuestDocuments *documents, GuestVmidClaim *owner,
                                       const char *native, const char *name);
gboolean guest_vmid_claim_had_uuid_or_path(const GuestVmidClaim *owner, const char *native);
/* Returns the lowest free guest number or, while the store's documents are not all loaded, a
 * temporary one from the top of the range. */
int guest_vmid_find_unused(GuestDocuments *documents);
/* Assigns the next free guest number (VMID), e.g. to replace a temporary one. */
void guest_vmid_assign_next_unused(GuestDocuments *documents, GuestVmidClaim *owner);
/* Returns TRUE if the document shows that the guest and its number passed to another node,
 * while this node was offline or after it gave the guest up. Returns FALSE while this node is
 * taking the guest back. */
gboolean guest_vmid_claim_moved_to_other_node(const GuestDocuments *documents,
                                              const GuestVmidClaim *owner,
                                              const json_t *object);
/* Writes the guest's owner document, to claim the guest number or to update the guest's state.
 * Does nothing while a write of it is in progress. */
void guest_vmid_claim_write_document(GuestDocuments *documents, GuestVmidClaim *owner);

/* references.c: documents outside guest/ that refer to a guest.
 *
 * Returns a new set of the numbers that a schedule or a recorded volume refers to. */
GHashTable *guest_numbers_still_referenced(const Store *store);
/* Adds to the transaction the changes that make schedules follow a renamed guest. */
void guest_references_rename(const GuestDocuments *documents, const GuestVmidClaim *guest,
                             const char *from, StoreTransaction *transaction);

/* documents_store.c. rest is the path after guest/NUMBER: "", "/gantry" or "/definition". */
char *guest_document_path(int number, const char *rest);
const StoreDocument *guest_document_find(const GuestDocuments *documents, int number,
                                         const char *rest);
/* Returns TRUE for a local guest's document. One without a node predates cluster support. */
gboolean guest_document_is_local(const GuestDocuments *documents, const json_t *object);
/* Returns a new object whose keys are the nodes that have guests. */
json_t *guest_documents_list_nodes(const GuestDocuments *documents);
/* Frees a value of GuestDocuments.rows. */
void guest_documents_free_row(gpointer data);
/* Deletes the remaining documents of forgotten guests. */
void guest_documents_flush_deletions(GuestDocuments *documents);

/* standalone.c: returns TRUE if the cluster's guest with this number is the same guest: a
 * VM with the same UUID, or a container with the same definition. */
gboolean guest_prejoin_matches_cluster_guest(GuestDocuments *documents,
                                             const GuestVmidClaim *owner);
/* Sets "identity" in a guest's first document in the cluster, if it had the same number before
 * this node joined. Its backups would otherwise look like another cluster's. */
void guest_keep_prejoin_identity(const GuestDocuments *documents, const GuestVmidClaim *owner,
                                 json_t *content);
/* Returns TRUE if the guest has unmerged metadata from before this node joined the cluster. */
gboolean guest_has_prejoin_metadata(GuestDocuments *documents, const GuestVmidClaim *owner);
/* Adds the guest's metadata from before the cluster join to the transaction that reserves its
 * VMID, if the cluster has none or only older metadata. Superseded values go to the cluster's
 * audit log. */
void guest_merge_prejoin_metadata(GuestDocuments *documents, const GuestVmidClaim *owner,
                                  StoreTransaction *transaction);
