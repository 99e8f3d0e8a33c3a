/* site/steps - the method site.change, by which tasks store each step before they act on it.
 *
 *    offer, hold, give, withdraw   a handover, at the owner
 *    answer                        to an offer: obstacles decline it
 *    probe                         changes the record but no claim, so that it is written again
 *    seize, reinstate              a recovery: the claim, and then the copy that is here
 *    begin, arrive, end            the restore of a guest that is due
 *    drill                         a guest's result
 *
 * One task at a time works on a guest, in the whole cluster. */
#pragma once

#include "agent/store/document.h"
#include "backend/wire/struct.h"

/* What a step needs to know of a guest. Most members go into its SiteEntry or SiteMark.
 * generation, due, arrived, revives: as in the plan (plan.h), which must still hold. originals:
 * the recovery restores nothing. */
/* clang-format off */
#define SITE_DETAILS(X)                                                                        \
    X(INTEGER, offer) X(STRINGS, obstacles) X(STRINGS, warnings) X(STRING, backup)             \
    X(STRING, target) X(STRING, new_name) X(JSON, autostart) X(STRING, failure)                \
    X(BOOLEAN, restart) X(STRING, result) X(STRING, id) X(INTEGER, generation) X(BOOLEAN, due) X(BOOLEAN, arrived) X(BOOLEAN, originals) \
    X(BOOLEAN, revives) X(STRING, name)
/* clang-format on */
WIRE_STRUCT(SiteDetails, site_details, SITE_DETAILS)

/* Its DocumentBuild; user is the Request. Fails with WIRE_ERROR_STATE if the rule does not
 * allow the step for each guest, and with WIRE_ERROR_BUSY if another task has one. */
StoreTransaction *site_build_step(const Store *store, gpointer user, GError **error);
