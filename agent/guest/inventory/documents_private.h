/* inventory/documents_private - what the parts of guest_documents share: the table of this
 * node's guests and their numbers (owners.c), the paths and documents in the store
 * (documents_store.c), what was said of a guest while this node was alone
 * (documents_alone.c).
 */
#pragma once

#include "agent/guest/inventory/documents.h"

/* A guest of this node. */
typedef struct {
    int number;
    GuestKind kind;
    char *native, *name, *state;
    /* Native identifiers from before a rename, which the store may still hold or echo. Emptied
     * once the current one is written. */
    GPtrArray *former_natives;
    gboolean seen;                 /* a guest has asked for it, not only the store told of it */
    gboolean written;              /* as it is here */
    gboolean writing;              /* a write is under way */
    gboolean visiting;             /* it moves here: the number is still the other node's */
    gboolean guessed;              /* the store could not be read when it got its number */
    gboolean taking;               /* it has moved here: the number is to be taken over */
    GuestDocumentsClaimed claimed; /* waits for the claim; or NULL */
    gpointer claimed_user;
} GuestOwner;

struct GuestDocuments {
    Store *store;
    char *node;
    guint watch, settle;
    int hint;                /* no lower number is free */
    guint writes;            /* of owners, under way */
    gboolean backlog;        /* there are more to be written */
    const GArray *alone;     /* what the words below were read from */
    GHashTable *words_alone; /* native -> StoreContent: /gantry of when this node was alone */
    GHashTable *alone_definitions; /* the same of /definition */
    GHashTable *doomed;            /* numbers whose documents are to go and have not yet */
    GHashTable *by_number;         /* number -> GuestOwner */
    GHashTable *by_native; /* native -> GuestOwner (borrowed); natives of kinds differ */
    GuestDocumentsEvents events;
    gpointer user;
};

/* owners.c: who has which number here, and the writing of that. */
void guest_owner_free(gpointer owner);
/* NULL when the number is none of this node's guests'. */
GuestOwner *guest_owner_find(const GuestDocuments *documents, int number);
GuestOwner *guest_owner_add(GuestDocuments *documents, int number, GuestKind kind,
                            const char *native, const char *name);
void guest_owner_drop(GuestDocuments *documents, int number);
/* Changes the native identifier. A write in progress continues, and another follows it. */
void guest_owner_rename(GuestDocuments *documents, GuestOwner *owner, const char *native,
                        const char *name);
/* Whether native is one of the owner's former_natives. */
gboolean guest_owner_was(const GuestOwner *owner, const char *native);
/* One that nobody has: the lowest, or, while it is not known who has which, from the top. */
int guest_owner_free_number(GuestDocuments *documents);
/* Now it is known: the guest gets a number like all others. */
void guest_owner_renumber(GuestDocuments *documents, GuestOwner *owner);
/* Whether its document says that the guest was given to another node, while this one was off or
 * has it no more: its number is that node's now. Unless this one is just taking it back. */
gboolean guest_owner_is_elsewhere(const GuestDocuments *documents, const GuestOwner *owner,
                                  const json_t *object);
/* Claims the number, or writes how the guest is; unless that is under way. */
void guest_owner_write(GuestDocuments *documents, GuestOwner *owner);

/* documents_store.c: rest is "", "/gantry" or "/definition". */
char *guest_path(int number, const char *rest);
const StoreDocument *guest_document_find(const GuestDocuments *documents, int number,
                                         const char *rest);
/* A document without a node is from before there were clusters. */
gboolean guest_document_is_here(const GuestDocuments *documents, const json_t *object);
/* Deletes what of the forgotten guests is still there. */
void guest_documents_delete_doomed(GuestDocuments *documents);

/* documents_alone.c: whether the guest is the very one that the cluster knows under its number:
 * a VM with its UUID is, and a container that is defined as it was there. */
gboolean guest_documents_alone_knows(GuestDocuments *documents, const GuestOwner *owner);
/* Whether something was said of the guest when this node was alone, and is
 * not merged yet. */
gboolean guest_documents_alone_has(GuestDocuments *documents, const GuestOwner *owner);
/* Adds it to a claim, where the cluster says nothing of the guest or what it says is older.
 * What does not hold any more goes to the cluster's audit. */
void guest_documents_alone_add(GuestDocuments *documents, const GuestOwner *owner,
                               StoreTransaction *transaction);
/* That claim is made. */
void guest_documents_alone_forget(GuestDocuments *documents, const char *native);
