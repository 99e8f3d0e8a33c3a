/* site/ownership - the rule that says which of two sites may run a guest. Pure.
 *
 * Each site has a claim on the guest, and knows some earlier claim of the other. Every change
 * of the owner raises the generation by one, and the higher generation wins. No clock counts.
 *
 * A handover never runs the guest twice:
 *
 *    owner        HERE -> OFFERED -> LEAVING ------> AWAY, at the next generation
 *    other site   AWAY ------> READY ------------------> DUE -> HERE
 *
 * The owner gives the guest away only once it has stopped, and cannot undo that. The other site
 * starts it only after reading so. A recovery (SITE_SEIZE) asks nobody: the old owner runs its
 * copy until it reads the new claim.
 *
 * Callers store a claim before they act on it. tests/sim/sites.c checks the rule. */
#pragma once

#include <glib.h>
#include <stdbool.h>

typedef enum {
    SITE_UNKNOWN, /* no claim */
    /* The site owns the guest: */
    SITE_HERE,
    SITE_OFFERED, /* it still runs, and the other site is asked to take it */
    SITE_LEAVING, /* it is held for its last backup */
    SITE_GONE,    /* it is deleted, or no longer protected */
    SITE_DUE,     /* it has yet to be restored; an older copy must not run */
    /* The other site does: */
    SITE_AWAY,
    SITE_READY, /* and this one has accepted its offer */
} SiteStanding;

typedef struct {
    gint64 generation; /* 0 with SITE_UNKNOWN */
    SiteStanding standing;
    gint64 offer; /* the number of the last offer that the site has made or answered */
    bool agreed;  /* with SITE_DUE: by a handover, so that no person needs to confirm it */
} SiteClaim;

typedef enum {
    SITE_READ, /* adopts what the other site's claim implies */
    SITE_PROTECT,
    SITE_DROP,
    SITE_OFFER,
    SITE_ACCEPT,
    SITE_DECLINE,
    SITE_HOLD,
    SITE_GIVE,
    SITE_WITHDRAW,
    SITE_SEIZE,
    SITE_REVIVE, /* seizes a guest that the other site has dropped or forgotten */
    SITE_ARRIVE,
} SiteStep;

/* Returns FALSE, and leaves *own as it is, if the rule does not allow the step. */
gboolean site_claim_advance(SiteClaim *own, SiteClaim other, SiteStep step);

/* Whether the site's copy is the current one. It may run unless it is leaving. */
gboolean site_claim_has_copy(SiteClaim own);
gboolean site_claim_may_run(SiteClaim own);
/* Whether the other site has made an offer that this one has not answered. */
gboolean site_claim_is_asked(SiteClaim own, SiteClaim other);
/* Whether both own the guest, as when each began to protect a copy of its own. */
gboolean site_claims_conflict(SiteClaim own, SiteClaim other);

/* The names in records. An unknown name gives SITE_UNKNOWN. */
const char *site_standing_name(SiteStanding standing);
SiteStanding site_standing_from_name(const char *name);
