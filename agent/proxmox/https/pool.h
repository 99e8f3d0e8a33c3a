/* https/pool - the sessions of those who use the API over HTTPS, kept between their requests.
 *
 * A way to the agents belongs to what was shown for it (a ticket, a token) and is used by one
 * request at a time; it is closed after POOL_AGE seconds, so that the agent sees the
 * credentials again and a locked account loses its sessions. For any thread.
 */
#pragma once

#include "agent/proxmox/agents.h"
#include "agent/proxmox/https/http.h"

#define POOL_AGE  20 /* seconds */
#define POOL_EACH 8  /* at once for one ticket or token; more requests wait */

typedef struct ApiPool ApiPool;

ApiPool *api_pool_new(const char *socket);
/* A way of its own, which shows the credentials anew. */
ApiAgents *api_pool_log_in(const char *socket, const ApiCredentials *credentials);
/* Blocks while all are in use. Give it back with api_pool_give(). */
ApiAgents *api_pool_take(ApiPool *pool, const ApiCredentials *credentials);
/* keep FALSE: it is closed, as after a login that failed. */
void api_pool_give(ApiPool *pool, const ApiCredentials *credentials, ApiAgents *agents,
                   gboolean keep);
/* Closes what is too old. To be called now and then. */
void api_pool_tidy(ApiPool *pool);
