/* reconcile/ledger - what a node knows of guests and their numbers, as plain data:
 *
 *   report   a guest that libvirt or LXC has here, by its native identifier (UUID or path)
 *   record   the document guest/NUMBER in the cluster's store, of any node
 *   claim    what this node holds to be true of a number, and wants its record to say
 *   mark     left by a recovery: another guest has succeeded the one with this identifier here
 *
 * guest_reconcile() matches reports with claims, and asks for a transaction wherever a claim
 * differs from its record. The functions here only update the tables, and do no I/O. The ledger
 * copies what it is given; what it returns is borrowed until its next change. */
#pragma once

#include "backend/wire/vocabulary.h"

#include <glib.h>
#include <jansson.h>

/* What a node writes into guest/NUMBER: see agent/guest/inventory/documents.h. */
typedef struct {
    int number;
    GuestKind kind;
    const char *native, *name;
    const char *state;                  /* "" until the guest has been seen */
    const char *identity, *next_native; /* may be NULL */
    json_t *last_seen;                  /* GuestLastSeen, immutable; or NULL */
} GuestEntry;

/* A guest of any node, as this node's copy of the store has it. */
typedef struct {
    GuestEntry entry;
    const char *node, *from; /* "" if it has none */
    guint64 revision;
    double created;    /* seconds since 1970, or 0 */
    gboolean is_local; /* this node's, perhaps under an earlier name */

    /* Set by the ledger. */
    gboolean is_own_write; /* this process wrote it */
    GuestState state;      /* entry.state, parsed */
    char id[16];           /* vm/100 */
} LedgerRecord;

/* A guest as its driver last reported it. */
typedef struct {
    GuestKind kind;
    const char *native, *name, *state;
    json_t *traits;     /* GuestTraits, immutable; NULL for a VM, or if unknown */
    guint64 definition; /* its hash, or 0 */

    /* Set by the ledger. */
    guint64 order;         /* of first reports */
    int number;            /* under which it is listed, or 0 */
    gboolean is_judged;    /* it got that number with these traits */
    gboolean is_news;      /* it has not been listed since this report */
    gboolean is_dismissed; /* it was deleted, which the driver has yet to notice */
    int removed_for;       /* it is being removed as a stale definition of this guest; or 0 */
    gboolean is_tried;     /* a removal has failed, or a rename was asked for */
} LedgerReport;

typedef enum {
    CLAIM_OWNED,
    CLAIM_CREATING, /* for a guest that a task is about to create; number 0 asks for any */
    CLAIM_ARRIVING, /* for a guest on its way here; the record is still its old node's */
    CLAIM_TAKING,   /* it has arrived for good, and the record is to say so */
    CLAIM_DEPARTED, /* it is another node's now; a stale definition may still be here */
    CLAIM_REPLACED, /* another guest has its path, so its records are to be deleted */
    CLAIM_DELETED,  /* it was deleted on purpose, and its records are to follow */
} ClaimPhase;

/* A number that this node uses. It is ahead of the record while the store is not writable. */
typedef struct {
    GuestEntry entry;
    ClaimPhase phase;
    guint64 revision;      /* of its record when last compared; 0: it has none yet */
    json_t *stored_traits; /* from the stored definition, if never seen here */
    int twin;              /* the number of the same guest on another node, or 0 */
    gboolean is_present;   /* a report has its number */
    gboolean was_absent;   /* its guest was seen to go */
    gboolean is_missing;   /* its guest is gone, and no task explains that */
    gboolean is_untried;   /* just read from the store: reports were judged without it */
    gboolean is_guessed;   /* a temporary number, given while the store was unreadable */
    gboolean must_write;   /* even if the record is equal */
} GuestClaim;

/* A guest of this node that was recovered elsewhere, by its mark: see recovery/originals.h. */
typedef struct {
    const char *native;
    GuestKind kind;
    int number;                /* its own, or 0 if the successor has taken that over */
    int successor;             /* its number */
    gboolean shares_disks;     /* with the successor, which took them over */
    guint64 definition;        /* the hash of the one taken over; 0: it has data of its own */
    const char *uuid, *rename; /* each may be NULL */
} GuestOriginal;

typedef struct {
    char *node;
    GHashTable *reports; /* native -> LedgerReport */
    GHashTable *records; /* number -> LedgerRecord */
    GHashTable *claims;  /* number -> GuestClaim */
    GHashTable *local;   /* number -> LedgerRecord (borrowed), if it is_local */
    GHashTable *natives; /* native -> GPtrArray of the LedgerRecords (borrowed) that have it */
    GHashTable *marks;   /* native -> GuestOriginal */
    GHashTable *writing; /* numbers with a transaction under way */
    GHashTable *refused; /* numbers whose last transaction the store could not take */
    GHashTable *sent;    /* number -> GPtrArray of the GuestClaims that may yet be stored */
    guint64 report_count;
} GuestLedger;

GuestLedger *guest_ledger_new(const char *node);
void guest_ledger_free(GuestLedger *ledger);

/* Whether the native identifier is a path, which other guests can have too, and not a UUID. */
gboolean guest_kind_is_known_by_path(GuestKind kind);
gboolean guest_entry_equal(const GuestEntry *one, const GuestEntry *other);
GuestClaim *guest_claim_copy(const GuestClaim *claim);
void guest_claim_free(gpointer claim); /* accepts NULL */
/* Whether its records are to be deleted. */
gboolean guest_claim_is_pending_delete(const GuestClaim *claim);
/* Whether it went to a container with new files before the store had caught up. Until then it
 * is not written, since that container may turn out to have a record of its own. */
gboolean guest_claim_is_tentative(const GuestClaim *claim);

/* ---- reading; each returns NULL if there is none ---- */

const LedgerRecord *guest_ledger_get_record(const GuestLedger *ledger, int number);
const GPtrArray *guest_ledger_list_records(const GuestLedger *ledger, const char *native);
/* Leaves out a mark whose guest has come back, or whose path another container has got. */
const GuestOriginal *guest_ledger_find_original(const GuestLedger *ledger, const char *native);
/* These two leave out the claims of guests that have departed, or are pending deletion. */
GuestClaim *guest_ledger_get_claim(const GuestLedger *ledger, int number);
GuestClaim *guest_ledger_find_claim(const GuestLedger *ledger, const char *native);
gboolean guest_ledger_number_is_free(const GuestLedger *ledger, int number);
/* Whether the store has the claim as it is, and under this node. */
gboolean guest_ledger_is_stored(const GuestLedger *ledger, const GuestClaim *claim);
/* Whether that holds for every guest that this node has, and every report has its number. */
gboolean guest_ledger_has_stored_all(const GuestLedger *ledger);
/* Whether the record is another node's, and its guest may be defined here too. */
gboolean guest_ledger_may_have_twin(const GuestLedger *ledger, const LedgerRecord *record);

/* Containers of different nodes often have the same path, so an HA guest is known by its
 * number. These read only number, kind and native. */

/* Whether that identifier has the guest's number here, even if the guest has departed. */
gboolean guest_ledger_holds(const GuestLedger *ledger, const GuestEntry *guest);
/* Whether another container has the guest's path here; the second goes by the records alone. */
gboolean guest_ledger_has_namesake(const GuestLedger *ledger, const GuestEntry *guest);
gboolean guest_ledger_has_namesake_record(const GuestLedger *ledger, const GuestEntry *guest);

/* ---- from the drivers and the store ---- */

void guest_ledger_set_report(GuestLedger *ledger, const LedgerReport *report);
void guest_ledger_remove_report(GuestLedger *ledger, const char *native);
/* record is NULL if it was deleted. */
void guest_ledger_set_record(GuestLedger *ledger, int number, const LedgerRecord *record);
/* Replaces the mark with the same native identifier. */
void guest_ledger_add_mark(GuestLedger *ledger, const GuestOriginal *mark);
void guest_ledger_clear_marks(GuestLedger *ledger);
/* An earlier process held this container's path under that number: see ha/guest_list.h. */
void guest_ledger_recall_held(GuestLedger *ledger, int number, const char *native);
/* A RECONCILE_REMOVE that succeeds ends with the driver's report. */
void guest_ledger_fail_removal(GuestLedger *ledger, const char *native);

/* A transaction that is refused, for another reason than a conflict, may still take effect. It
 * is repeated when the claim changes, or after guest_ledger_retry(). */
void guest_ledger_begin_transaction(GuestLedger *ledger, const GuestClaim *claim);
void guest_ledger_end_transaction(GuestLedger *ledger, int number, gboolean is_refused);
void guest_ledger_retry(GuestLedger *ledger);

/* ---- from tasks and users; those with a result say whether anything has changed ---- */

void guest_ledger_set_claim(GuestLedger *ledger, const GuestClaim *claim);
void guest_ledger_drop_claim(GuestLedger *ledger, int number);
/* An arrival is expected, and then either taken or released, as is a guest that has left. */
gboolean guest_ledger_expect_arrival(GuestLedger *ledger, const GuestEntry *entry);
gboolean guest_ledger_take(GuestLedger *ledger, int number);
gboolean guest_ledger_release(GuestLedger *ledger, int number);
/* native is the path that a task is about to move the guest to; NULL withdraws it. */
gboolean guest_ledger_expect_rename(GuestLedger *ledger, int number, const char *native);
gboolean guest_ledger_delete(GuestLedger *ledger, int number);
/* Ends the doubt about a guest that is present. */
void guest_ledger_decide(GuestLedger *ledger, int number, gboolean is_same);
