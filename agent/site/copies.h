/* site/copies - this cluster's guests, as a pairing sees them.
 *
 * A guest's key is its UUID, which a restore keeps. A container without one goes by its
 * identity, which its restore makes the UUID. */
#pragma once

#include "agent/agent.h"
#include "backend/wire/struct.h"

/* defined: the store has its definition, so no restore is still creating it. running: it is
 * active, and not paused. runs: it is active, or HA wants that. files: a digest of the paths of
 * its disks. ha: the parameters of ha.add, if it is under HA. mark: its SiteMark, whichever
 * site that names. */
/* clang-format off */
#define SITE_COPY(X)                                                                           \
    X(STRING, id) X(TEXT, name) X(TEXT, node) X(STRINGS, tags) X(STRING, pool)                 \
    X(BOOLEAN, defined) X(BOOLEAN, active) X(BOOLEAN, runs) X(BOOLEAN, protection)             \
    X(TEXT, files) X(JSON, ha) X(JSON, mark) X(BOOLEAN, running)
/* clang-format on */
WIRE_STRUCT(SiteCopy, site_copy, SITE_COPY)

/* Returns a new object with a SiteCopy by key. Of several guests with one key, it has the one
 * with a mark, or else the first. */
json_t *site_copies_read(const Agent *agent);
