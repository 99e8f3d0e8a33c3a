/* notify/claims - lets one node report a problem that several nodes have.
 *
 *    notifier/claims  {SHARED: {"node": NAME, "since": SECONDS, "is_error": B,
 *                              "others": {NAME: true}}}
 *
 * SHARED is a problem's member `shared`. The first node to store a claim reports the problem,
 * and drops the claim when it is over there. A claim does not cover a problem that is graver or
 * began minutes later, nor any once its node is lost: a second message is better than none. An
 * abandoned claim stays for a while, with an empty NAME.
 *
 * A job may fail on the other nodes for days longer. So they enter themselves in `others`, and
 * the claim and its report end only when none is left. */
#pragma once

#include "agent/agent.h"
#include "agent/notify/outbox.h"
#include "backend/wire/params/results.h"

/* Problems that a node learns of only when a run ends or a message is due, so that they begin
 * and end hours apart on different nodes. A claim covers them whenever they began, unless
 * guests have them for reasons of their own. */
#define CLAIMS_UNPOLLED "schedule/ notify/"
/* Likewise, problems that each node finds in its own listing of a storage's backups. Those are
 * up to an hour apart, and minutes while the storage has a problem. */
#define CLAIMS_SURVEYED                                                                        \
    "backup-chunks/ backup-damaged/ backup-expiring/ backup-tampered/ backup-unaudited/ "      \
    "backup-unread/"

typedef enum { CLAIM_NONE, CLAIM_OURS, CLAIM_THEIRS } ClaimState;

/* One pass over a node's problems. */
typedef struct {
    const Agent *agent;
    const Outbox *outbox;
    gint64 started; /* when the agent did, in seconds since 1970 */
    json_t *stored, *wanted;
} Claims;

/* Reads the claims, and drops this node's for what is not among `problems`, or abandons all if
 * that is NULL. */
Claims claims_begin(const Agent *agent, const Outbox *outbox, gint64 started,
                    const json_t *problems);
/* Returns whose stored claim covers the problem. */
ClaimState claims_find(const Claims *claims, const ProblemItem *problem);
/* Whether a node has just given up its claim because its messages do not arrive. */
gboolean claims_is_abandoned(const Claims *claims, const ProblemItem *problem);
/* Whether this node has reported a job's alarm, and another still has it. */
gboolean claims_is_open_elsewhere(const Claims *claims, const char *key);
void claims_add(const Claims *claims, const ProblemItem *problem);
/* Stores the changes, and frees the members. If that fails, the next pass makes them again. */
void claims_finish(const Claims *claims);
