/* ha/alone - the documents by which a node renews its lease without the others, as
 * backend/ha/alone.h decides: the survivor of two nodes, and all nodes during a freeze.
 *
 *   ha/pair       {"version":N,"sole":NAME}: both keepers have had that version of
 *                 corosync.conf; the sole voter, or ""
 *   ha/hold/NAME  {"seconds":N,"until":SECONDS}: for so long after the write that node may
 *                 keep its lease. until is the end of the freeze, and decides nothing
 */
#pragma once

#include "agent/ha/manager/manager.h"
#include "backend/store/store.h"

typedef struct HaAlone HaAlone;

HaAlone *ha_alone_new(void);
void ha_alone_free(HaAlone *alone);

/* After each answer of the keeper that is up to date. */
void ha_alone_review(HaManager *manager);
/* Adds to a question what the keeper has to learn once; then, that the question was sent. */
void ha_alone_tell(const HaManager *manager, json_t *question);
void ha_alone_told(HaManager *manager);

/* A moment at which that node certainly held no lease, of the others or its own; 0: none is
 * known. A write that rests on it needs ha_alone_require(), in the same turn of the main loop.
 */
gint64 ha_alone_out_at(const HaManager *manager, const char *node);
void ha_alone_require(const HaManager *manager, const char *node,
                      StoreTransaction *transaction);
/* Seconds for which that node may still keep its guests without the others, or 0. */
gint64 ha_alone_waits(const HaManager *manager, const char *node);
/* That node keeps its lease until the present freeze ends. */
gboolean ha_alone_is_frozen(const Store *store, const char *node);

/* The cluster is two nodes and a quorum device. */
gboolean ha_alone_has_device(const HaManager *manager);
/* Why one of these two could not go on if the other were lost now; NULL: it could. */
const char *ha_alone_obstacle(const HaManager *manager);
