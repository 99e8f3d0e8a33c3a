/* store/parting - remembers that a node and its cluster went on without each other.
 *
 * After an orderly leave, each guest is on one side. But a cluster may have recovered the
 * guests of a node that it had lost, and that node still has them when it leaves alone. It
 * records:
 *
 *    cluster/parted/ID   {"node":NAME}: the former cluster's ID in hex, and its own name there
 */
#pragma once

#include "backend/store/store.h"

#include <jansson.h>

/* Call before store_make_standalone(), and commit the result after it. Returns NULL if the
 * store's other members know that this node leaves. */
StoreTransaction *cluster_parting_build_record(const Store *store, const char *node);
/* Returns a new object with the clusters that this one has left alone, and the nodes that it
 * has removed while they were down. */
json_t *cluster_partings_read(const Store *store);
/* Whether that node of another cluster may have had a copy of a guest of this one, at a time in
 * seconds since 1970. partings and node may be NULL. Pure. */
gboolean cluster_partings_include(const json_t *partings, const char *cluster, const char *node,
                                  gint64 time);
