/* https/queue - requests on their way to the workers, and the answers back.
 *
 * Dashboards ask the same again and again, many at once. So while somebody's question is being
 * answered, the same question of the same person waits for its end, and all who wait then get
 * one answer: a hundred clients cost two, and none hears what was true before it asked.
 *
 * In the event loop's thread; the work itself is done in others.
 */
#pragma once

#include "agent/proxmox/https/connection.h"
#include "agent/proxmox/https/pool.h"

#define QUEUE_WORKERS 32
#define QUEUE_MAX     1024 /* requests that wait for a worker */

typedef struct ApiQueue ApiQueue;

/* Answers a request that has opened a stream. Takes the stream, and may take from the request.
 */
typedef void (*ApiQueueUpgrade)(ApiQueue *queue, ApiConnection *connection, ApiRequest *request,
                                ApiStream *stream);

/* Borrows all; ends with the process. */
ApiQueue *api_queue_new(struct event_base *base, ApiPool *pool, const char *socket,
                        ApiQueueUpgrade upgrade);
/* Other work that blocks: run is called in a worker, with the agent's socket; then done, here.
 */
void api_queue_run(ApiQueue *queue, void (*run)(const char *socket, gpointer data),
                   void (*done)(gpointer data), gpointer data);
/* Takes the request, and answers the connection when that is done. */
void api_queue_add(ApiQueue *queue, ApiConnection *connection, ApiRequest *request);
/* How many requests there were so far. */
guint64 api_queue_count(const ApiQueue *queue);
