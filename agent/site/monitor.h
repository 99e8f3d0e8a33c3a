/* site/monitor - keeps each pairing going.
 *
 * The store's leader exchanges records every 15 seconds, and each second while it expects a
 * guest. It surveys each minute what a recovery would do (plan.h), raises the pairing's
 * problems, and starts this site's parts of a handover.
 *
 * Every node does its own guests' chores. After a boot it reads the other site's record itself,
 * unless a node that has stayed up vouches for it first (SiteBoot of store/sites.h). A cluster
 * without a site has no timer. */
#pragma once

#include "agent/agent.h"
#include "agent/local/task_info.h"
#include "agent/store/reconciler.h"

typedef struct SiteMonitor SiteMonitor;

SiteMonitor *site_monitor_new(Agent *agent);
/* Once the store calls nothing any more. */
void site_monitor_free(SiteMonitor *monitor);

/* Exchanges records with a site that exists, now. With `surveys`, a fresh survey follows. */
void site_monitor_sync(SiteMonitor *monitor, const char *site, gboolean surveys,
                       ReconcilerDone done, gpointer user);
/* Returns SiteState.published (ledger.h) for a site that exists. */
gint64 site_monitor_get_published(SiteMonitor *monitor, const char *site);

/* TaskKind.ended() of the tasks that take guests (steps.h). */
void site_monitor_on_task_ended(Agent *agent, const TaskInfo *info);
