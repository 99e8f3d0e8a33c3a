/* site/link - one node's exchange of records with one other site.
 *
 * A pass reads the other site's record, stores what follows from it (ledger.h), and publishes
 * this site's record if the storage lacks it. Any node with quorum can make one. monitor.h says
 * when. For the main loop. */
#pragma once

#include "agent/agent.h"
#include "agent/store/reconciler.h"

typedef struct SiteLink SiteLink;

SiteLink *site_link_new(Agent *agent, const char *site);
/* Only while it is idle, or once the store and the workers call nothing any more. */
void site_link_free(SiteLink *link);
gboolean site_link_is_idle(const SiteLink *link);

/* Makes a pass soon. done, which may be NULL, is called after one that begins later. Its error
 * is WIRE_ERROR_PARSE or WIRE_ERROR_STATE if a record is there but unusable. */
void site_link_exchange(SiteLink *link, ReconcilerDone done, gpointer user);
/* Stores what follows from changes in this cluster, without the shared storage. */
void site_link_settle(SiteLink *link);

/* Returns the seconds since the last pass ended; very many if there was none. */
gint64 site_link_get_age(const SiteLink *link);
/* Returns the error of the last pass, borrowed, and sets *count to the failures in a row. */
const GError *site_link_get_failure(const SiteLink *link, guint *count);
/* Returns SiteState.published (ledger.h). */
gint64 site_link_get_published(const SiteLink *link);
/* Whether this node has seen the present record of this site in the storage. */
gboolean site_link_has_published(const SiteLink *link);
