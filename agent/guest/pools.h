/* guest/pools - named groups of guests, as of one customer or one project. Backup jobs and
 * filters name them.
 *
 *   pool/NAME   {"comment": S}
 *
 * A guest is in one pool at the most, which its own document says (inventory/documents.h).
 * Unlike a tag, a pool is made on purpose, so a typing mistake can't take a guest out of its
 * backup job.
 */
#pragma once

#include "backend/store/store.h"

/* Whether a guest may be put there; "" is no pool. WIRE_ERROR_NOT_FOUND. */
gboolean pools_check(const Store *store, const char *name, GError **error);
/* Adds to a transaction that the pool is created, unless it is there. */
void pools_ensure(const Store *store, StoreTransaction *transaction, const char *name);
