#include "backend/site/ownership.h"

static const char *const names[] = {
    [SITE_UNKNOWN] = "unknown", [SITE_HERE] = "here",   [SITE_OFFERED] = "offered",
    [SITE_LEAVING] = "leaving", [SITE_GONE] = "gone",   [SITE_DUE] = "due",
    [SITE_AWAY] = "away",       [SITE_READY] = "ready",
};

const char *site_standing_name(SiteStanding standing)
{
    return names[standing];
}

SiteStanding site_standing_from_name(const char *name)
{
    for (SiteStanding standing = 0; standing < G_N_ELEMENTS(names); standing++)
        if (g_strcmp0(name, names[standing]) == 0)
            return standing;
    return SITE_UNKNOWN;
}

static gboolean is_owner(SiteClaim claim)
{
    return claim.standing >= SITE_HERE && claim.standing <= SITE_DUE;
}

static gboolean is_handing_over(SiteClaim claim)
{
    return claim.standing == SITE_OFFERED || claim.standing == SITE_LEAVING;
}

gboolean site_claim_has_copy(SiteClaim own)
{
    return is_owner(own) && own.standing != SITE_DUE;
}

gboolean site_claim_may_run(SiteClaim own)
{
    return site_claim_has_copy(own) && own.standing != SITE_LEAVING;
}

gboolean site_claim_is_asked(SiteClaim own, SiteClaim other)
{
    return other.standing == SITE_OFFERED && !is_owner(own) &&
           other.generation >= own.generation && other.offer > own.offer;
}

gboolean site_claims_conflict(SiteClaim own, SiteClaim other)
{
    return is_owner(own) && is_owner(other) && own.generation == other.generation &&
           own.standing != SITE_GONE && other.standing != SITE_GONE;
}

static gboolean is_accepted(SiteClaim offer, SiteClaim answer)
{
    return answer.standing == SITE_READY && answer.offer == offer.offer &&
           answer.generation == offer.generation;
}

static void move(SiteClaim *own, SiteStanding standing, gint64 generation)
{
    *own = (SiteClaim){.generation = generation, .standing = standing, .offer = own->offer};
}

static void read_other(SiteClaim *own, SiteClaim other)
{
    if (other.generation <= own->generation) {
        if (own->standing == SITE_READY &&
            !(is_handing_over(other) && is_accepted(other, *own)))
            own->standing = SITE_AWAY;
        return;
    }

    /* A standby site needs no claim until it answers or seizes. */
    if (is_owner(other)) {
        if (own->standing != SITE_UNKNOWN)
            move(own, SITE_AWAY, other.generation);
        return;
    }

    /* Nobody has given anything away yet: the other site only remembers a deleted guest. */
    if (other.generation == 1)
        return;

    const bool agreed = own->standing == SITE_READY && own->offer == other.offer &&
                        own->generation + 1 == other.generation;
    move(own, SITE_DUE, other.generation);
    own->agreed = agreed;
}

static gboolean protect(SiteClaim *own, SiteClaim other)
{
    const gboolean is_new = own->standing == SITE_UNKNOWN && !is_owner(other);
    if (!is_new && own->standing != SITE_GONE)
        return FALSE;

    move(own, SITE_HERE, MAX(own->generation, 1));
    return TRUE;
}

static gboolean answer(SiteClaim *own, SiteClaim other, SiteStanding standing)
{
    if (!site_claim_is_asked(*own, other))
        return FALSE;

    move(own, standing, other.generation);
    own->offer = other.offer;
    return TRUE;
}

static gboolean seize(SiteClaim *own, SiteClaim other)
{
    if (own->standing == SITE_DUE)
        return TRUE;
    if (is_owner(*own) && !site_claims_conflict(*own, other))
        return FALSE;

    /* A deleted guest takes SITE_REVIVE. */
    const gint64 generation = MAX(own->generation, other.generation);
    if (other.standing == SITE_GONE && other.generation == generation)
        return FALSE;
    if (!is_owner(other) && generation <= 1)
        return FALSE;

    move(own, SITE_DUE, generation + 1);
    return TRUE;
}

static gboolean revive(SiteClaim *own, SiteClaim other)
{
    if (is_owner(*own) || (other.standing != SITE_GONE && other.standing != SITE_UNKNOWN))
        return FALSE;

    /* A record forgets only a first generation. */
    const gint64 generation = MAX(other.generation, 1);
    if (own->generation > generation)
        return FALSE;

    move(own, SITE_DUE, generation + 1);
    return TRUE;
}

static gboolean move_if(gboolean allowed, SiteClaim *own, SiteStanding standing)
{
    if (allowed)
        move(own, standing, own->generation);
    return allowed;
}

static gboolean offer(SiteClaim *own, SiteClaim other)
{
    if (!move_if(own->standing == SITE_HERE && !site_claims_conflict(*own, other), own,
                 SITE_OFFERED))
        return FALSE;

    own->offer = MAX(own->offer, other.offer) + 1;
    return TRUE;
}

static gboolean give(SiteClaim *own, SiteClaim other)
{
    if (own->standing != SITE_LEAVING || !is_accepted(*own, other))
        return FALSE;

    move(own, SITE_AWAY, own->generation + 1);
    return TRUE;
}

gboolean site_claim_advance(SiteClaim *own, SiteClaim other, SiteStep step)
{
    switch (step) {
    case SITE_READ:
        read_other(own, other);
        return TRUE;
    case SITE_PROTECT:
        return protect(own, other);
    case SITE_DROP:
        return move_if(own->standing == SITE_HERE, own, SITE_GONE);
    case SITE_OFFER:
        return offer(own, other);
    case SITE_ACCEPT:
        return answer(own, other, SITE_READY);
    case SITE_DECLINE:
        return answer(own, other, SITE_AWAY);
    case SITE_HOLD:
        return move_if(own->standing == SITE_OFFERED && is_accepted(*own, other), own,
                       SITE_LEAVING);
    case SITE_GIVE:
        return give(own, other);
    case SITE_WITHDRAW:
        return move_if(is_handing_over(*own), own, SITE_HERE);
    case SITE_SEIZE:
        return seize(own, other);
    case SITE_REVIVE:
        return revive(own, other);
    case SITE_ARRIVE:
        return move_if(own->standing == SITE_DUE, own, SITE_HERE);
    }
    return FALSE;
}
