/* https/kept - answers that are given again.
 *
 * The list of all that a cluster has costs more than everything else, and it is what dashboards
 * ask for again and again. So the last one is given again to the same person while it is young,
 * and behind that answer a new one is made, as long as somebody asks. Whoever does anything
 * else in between gets a new one: he may have changed something, or waited for a change.
 *
 * Whether the person still may see it is not known here. For any thread.
 */
#pragma once

#include "agent/proxmox/https/answer.h"

#define KEPT_SECONDS 1 /* then a new one is made behind the answer */
#define KEPT_MOST    5 /* and one that is older is not given any more */

/* An answer to the same question: reply is filled, and *old is TRUE for the one who shall make
 * a new one. */
gboolean api_kept_find(const ApiRequest *request, ApiReply *reply, gboolean *old);
/* begun: when the answer began to be made, in monotonic microseconds. */
void api_kept_put(const ApiRequest *request, const ApiReply *reply, gint64 begun);
/* The person has done something else. */
void api_kept_touch(const ApiRequest *request);
/* Forgets what is too old. To be called now and then. */
void api_kept_tidy(void);
