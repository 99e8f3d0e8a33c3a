/* site/roster - which guests a plan (plan.h) is about.
 *
 * Those are the guests that this site could take over, or the ones of them that the order
 * names. A guest that the other site has deleted comes back only by its name. Blocks. */
#pragma once

#include "agent/site/plan.h"

/* Adds a first row for each guest to `rows`. other: a copy of the other site's record, which
 * gets an entry for each named guest that only its backups remember. Fails with
 * WIRE_ERROR_NOT_FOUND if a name fits no guest, and with WIRE_ERROR_STATE if the other site
 * keeps that guest without protection. */
gboolean site_roster_list(const SiteCalls *calls, const SitePlanOrder *order, json_t *other,
                          GPtrArray *rows, GError **error);
