/* inventory/documents - what the store holds of guests.
 *
 *   guest/NUMBER             {"kind":"vm","native":UUID,"name":N,"node":NODE,"state":S}:
 *                            who has the number, on which node, and how it was last
 *   guest/NUMBER/gantry      {"tags":[...],"notes":S,"description":S,"pool":S,"changed":N}:
 *                            Gantry's own words, and since when, in seconds since 1970
 *   guest/NUMBER/definition  libvirt's XML or the container's file, verbatim
 *   guest/NUMBER/files       what it needs of its node's files, one path a line, with the
 *                            images below its disks: others can't see them while the node
 *                            is off
 *
 * The store is the cluster's, the guests here are this node's. Each of the documents of a
 * guest is written by the node that has it, but for the second, which any may change; a
 * change of any of them has the revision that was read as its condition, so none is lost
 * unseen: see store/document.h.
 *
 * A number is claimed by writing its document where there is none, so no two nodes ever get
 * the same. A guest has its number at once, though: the lowest that seems free here. When
 * the claim finds it taken after all (two nodes at the same time; a node that had numbers
 * and joins a cluster) the guest gets another one, and renumbered() says so. A number that the
 * cluster knows of a node which has left stays the guest's when its machine is back under
 * another name. While nothing can be written (no majority, disk full) numbers hold as long as
 * the agent runs, and are claimed with the next chance: guest_documents_settle(). While not
 * even the documents can be read, numbers are given from the top, where nobody has any, and
 * exchanged for others later.
 */
#pragma once

#include "agent/store/paths.h"
#include "backend/store/store.h"
#include "backend/wire/vocabulary.h"

#include <jansson.h>

#define GUEST_DEFINITION_MAX STORE_DOCUMENT_MAX

typedef struct GuestDocuments GuestDocuments;

typedef struct {
    /* A guest's own document changed, for whatever reason, or its number is claimed. */
    void (*changed)(int number, gpointer user);
    /* A guest of this node has another number. */
    void (*renumbered)(const char *native, int from, int to, gpointer user);
    /* Asked: is that node none of the cluster's any more? NULL: none has left. */
    gboolean (*has_left)(const char *node, gpointer user);
} GuestDocumentsEvents;

/* The store must be loaded; node is this one's name. */
GuestDocuments *guest_documents_new(Store *store, const char *node,
                                    const GuestDocumentsEvents *events, gpointer user);
void guest_documents_free(GuestDocuments *documents);

/* The number that this guest has, giving it the lowest free one if it has none; then
 * *fresh is TRUE. */
int guest_documents_number(GuestDocuments *documents, GuestKind kind, const char *native,
                           const char *name, gboolean *fresh);
/* The same of one that this node has, or has had; 0: it has none. */
int guest_documents_known(const GuestDocuments *documents, const char *native);
/* Whether no guest of the cluster has it, as far as is known here. */
gboolean guest_documents_is_free(const GuestDocuments *documents, int number);
/* A number for a guest that is about to be made: this one, or the lowest free one (0).
 * claimed() comes later, when the store has it, or with an error, and then nothing is kept.
 * Where another node was faster it gets another number than the one it asked for. FALSE when
 * this native identifier has a number.
 */
typedef void (*GuestDocumentsClaimed)(int number, const GError *error, gpointer user);
gboolean guest_documents_claim(GuestDocuments *documents, GuestKind kind, int number,
                               const char *native, const char *name,
                               GuestDocumentsClaimed claimed, gpointer user);
/* How it is now; written when that is news. */
void guest_documents_note(GuestDocuments *documents, int number, const char *name,
                          const char *state);
/* A guest that moves keeps its number. The node that it comes to expects it first: until it
 * takes it, the number is the other's, and nothing is written. It takes it when the guest is
 * there for good, or parts with it when it does not come; the node that it left parts with
 * it too. */
void guest_documents_expect(GuestDocuments *documents, GuestKind kind, int number,
                            const char *native, const char *name);
void guest_documents_take(GuestDocuments *documents, int number);
void guest_documents_part(GuestDocuments *documents, int number);
/* From now on the number belongs to another native identifier (a rename). */
void guest_documents_move(GuestDocuments *documents, GuestKind kind, int number,
                          const char *native, const char *name);
/* The number is another node's by now, as the guest was taken there while this node was off,
 * and it is still here: it gets one of its own, as renumbered() says. */
void guest_documents_renew(GuestDocuments *documents, GuestKind kind, int number,
                           const char *native, const char *name);
/* The guest is no more: all its documents go, and the number is free. */
void guest_documents_forget(GuestDocuments *documents, int number);
/* The same of a guest of another node, which has left for good. */
void guest_documents_forget_other(GuestDocuments *documents, int number);
/* The store works (again), or is another: writes what is not written. */
void guest_documents_settle(GuestDocuments *documents);
/* This node has left its cluster: what is of other nodes goes. */
void guest_documents_prune(GuestDocuments *documents);

/* Tags, notes and description as they are on disk: a new object, empty if there are none. */
json_t *guest_documents_gantry(const GuestDocuments *documents, int number);

/* Whether they are at the revision that params name, if they do; see store/document.h. */
gboolean guest_documents_check(const GuestDocuments *documents, int number,
                               const json_t *params, GError **error);
guint64 guest_documents_revision(const GuestDocuments *documents, int number);

typedef void (*GuestDocumentsSaved)(const GError *error, gpointer user);
/* What is to be merged into the words that are there, a new object; NULL: nothing is. */
typedef json_t *(*GuestDocumentsEdit)(const json_t *words, gpointer user, GError **error);
/* Merges that; by document_change(), so edit may be asked again. */
void guest_documents_change(GuestDocuments *documents, int number, const json_t *params,
                            GuestDocumentsEdit edit, GuestDocumentsSaved saved, gpointer user);

/* The definition as the store has it, as a new reference, or NULL. */
GBytes *guest_documents_definition(const GuestDocuments *documents, int number);
/* Whether the store says that the number is this guest's: before that nothing is said of
 * it there. */
gboolean guest_documents_is_claimed(const GuestDocuments *documents, int number);
/* WIRE_ERROR_LIMIT above GUEST_DEFINITION_MAX. */
void guest_documents_define(GuestDocuments *documents, int number, const char *text,
                            GuestDocumentsSaved saved, gpointer user);
/* Its files, the same way. */
GBytes *guest_documents_files(const GuestDocuments *documents, int number);
void guest_documents_set_files(GuestDocuments *documents, int number, const char *text);

/* All guests of the cluster, or of one node (NULL: all), that the store knows, as {id, type,
 * name, native, node, state, tags}: a new array, by number. */
json_t *guest_documents_all(const GuestDocuments *documents, const char *node);
/* The one that has the number, whichever node has it, in the same form; or NULL. */
json_t *guest_documents_find(const GuestDocuments *documents, int number);
/* The number of "vm/101", "101" or a name that is of one guest of another node, with that
 * node's name; else 0. */
int guest_documents_elsewhere(const GuestDocuments *documents, const char *text, char **node);
