/* reconcile/pass - the working copy of one guest_reconcile(). It borrows from the ledger. */
#pragma once

#include "agent/guest/reconcile/reconcile.h"
#include "backend/guest/spec/traits.h"

typedef struct PassReport PassReport;

typedef struct {
    GuestClaim claim;           /* as it is to be */
    const LedgerRecord *record; /* with its number, or NULL */
    PassReport *report;         /* its guest, or NULL */
    GuestTraits last;           /* of the container that last had the number; see match.c */
    gboolean is_contested;      /* the record seems to be another guest's */
    gboolean is_waiting;        /* for a survey, and stays as it is */
    gboolean is_dropped;
    gboolean has_late_state;
} PassClaim;

struct PassReport {
    const LedgerReport *seen;
    PassClaim *claim; /* or NULL */
    gboolean is_waiting;
    gboolean is_rejudged;
    gboolean is_new;
};

typedef struct {
    const GuestFacts *facts;
    GHashTable *claims;    /* number -> PassClaim */
    GArray *reports;       /* of PassReport */
    GPtrArray *unnumbered; /* the GuestClaims of creations that have lost their numbers */
    json_t *kept;          /* an array that owns the values made on the way */
    gboolean needs_survey;
} Pass;

/* pass.c */
PassClaim *pass_add_claim(Pass *pass, const GuestClaim *claim);
PassClaim *pass_get_claim(const Pass *pass, int number);
/* Takes the value, which may be NULL, and returns it borrowed. */
json_t *pass_keep(Pass *pass, json_t *value);
const char *pass_make_identity(Pass *pass);
GuestWork pass_get_work(const Pass *pass, const GuestClaim *claim);
gboolean pass_was_never_stored(const Pass *pass, const GuestClaim *claim);
/* Whether the record is another node's, and of the same guest as the report. */
gboolean pass_is_twin(const Pass *pass, const LedgerReport *seen, const LedgerRecord *record);
/* Returns the number, other than `except`, that the guest has on another node; or 0. */
int pass_find_twin(const Pass *pass, const LedgerReport *seen, int except);
/* Whether the reports of this kind can be taken as a whole. If not, asks for a survey. */
gboolean pass_require_survey(Pass *pass, GuestKind kind);
void pass_add_action(GArray *actions, ReconcileVerb verb, int number, const char *native);

/* review.c: fills Pass.claims. */
void pass_review_claims(Pass *pass);

/* match.c: a report that then has no claim, and is not waiting, is of a new guest. */
void pass_match_reports(Pass *pass);
/* Gives the report the claim's number, and the claim what the report says. */
void pass_bind(Pass *pass, PassClaim *claim, PassReport *report, GuestMatch match);

/* failover.c */
/* Whether HA has given the guest to this node, and no task is left to store that. */
gboolean pass_takes_ha_guest(const Pass *pass, const PassClaim *claim);
/* Binds a report without a claim, if it is an HA guest that arrives or has departed. */
void pass_match_ha_guest(Pass *pass, PassReport *report);
void pass_list_failover_actions(const Pass *pass, GArray *actions);
