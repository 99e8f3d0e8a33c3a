/* site/problems - what is wrong with a pairing, as far as the cluster's store shows. */
#pragma once

#include "agent/site/ledger.h"

/* code: the middle of the alarm's key site/CODE/NAME. method: of the remedy, which takes the
 * parameter `site`. guests: the keys of those concerned; one that joins them is news. */
#define SITE_PROBLEM(X)                                                                        \
    X(TEXT, code) X(BOOLEAN, is_error) X(TEXT, text) X(TEXT, method) X(JSON, guests)
WIRE_STRUCT(SiteProblem, site_problem, SITE_PROBLEM)

/* Returns a new array of SiteProblem, worst first. */
json_t *site_problems_list(const SiteLedger *ledger);

/* Returns the rows of the last survey (SitePlanItem) by key, as a new object. It lacks the
 * guests that have changed sites since. */
json_t *site_survey_read(const SiteLedger *ledger);
