/* proxmox/agents - one person's sessions with the agents of the cluster, for the translation.
 *
 * Every session goes through the local socket: to the agent here, and through it to those of
 * the other nodes (hello's parameter node). They are opened when they are first needed and
 * kept. Blocks; a node that does not answer in time costs API_LIST_SECONDS where many are
 * asked, and its session; one that the cluster loses meanwhile, or that does not even greet,
 * is given up sooner, and nobody waits for it again (silence.h). For one thread at a time.
 */
#pragma once

#include "agent/proxmox/routes/api.h"

#define API_GREETING_SECONDS 2  /* for another node's hello, where many are asked */
#define API_LIST_SECONDS     4  /* where many nodes are asked: clients wait 5 s */
#define API_CALL_SECONDS     25 /* where one node is asked */
#define API_STREAM_SECONDS   120
#define API_LOCK_SECONDS     10 /* for a busy guest, as Proxmox waits for its locks */

typedef struct ApiAgents ApiAgents;

/* client: what hello is told. login: more parameters of hello (agent/session/login.h), stolen;
 * NULL: whoever runs this. */
ApiAgents *api_agents_new(const char *socket, const char *client, json_t *login);
void api_agents_free(ApiAgents *agents);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(ApiAgents, api_agents_free)

/* A question to one node gets no more time than one of many. */
void api_agents_hurry(ApiAgents *agents, gboolean hurry);

/* Seconds since it was made. */
gint64 api_agents_age(const ApiAgents *agents);

/* Borrowed. */
const ProxmoxAgents *api_agents_way(ApiAgents *agents);

/* A session that has turned into a stream of that node: its descriptor, or -1. Reading and
 * writing fail when they stand still for API_STREAM_SECONDS. */
int api_agents_open_stream(ApiAgents *agents, const char *node, const char *stream,
                           GError **error);
