/* placement/reach - asks the nodes what they have, for a placement.
 *
 * Each node says what it lacks for a guest, from the guest's definition and from what it sees
 * itself (recovery.look). A failover can't wait for that, so for guests under high availability
 * the answers are kept in their documents (guest.h), and asked for again when a guest or the
 * cluster changes, and from time to time, as storages and bridges come and go.
 */
#pragma once

#include "agent/ha/guest.h"
#include "agent/ha/manager/manager.h"
#include "backend/wire/struct.h"

/* What recovery.look says of one guest. shared: the disks on shared storage that the
 * node's replica needs, and does not reach. Version 0.1.0 tells of disks only. */
#define HA_LOOK(X) X(STRING, obstacle) X(STRING, unreached) X(STRING, shared) X(STRING, lacks)
WIRE_STRUCT(HaLook, ha_look, HA_LOOK)

#define HA_REACH_SECONDS 60

typedef struct {
    json_t *calls;       /* method -> parameters; stolen */
    const char *except;  /* a node that is not asked, as those that are lost; may be NULL */
    const char *awaited; /* the id of a guest whose definition may not have arrived; or NULL */
    guint seconds;
    /* Called once, maybe from within. answers (borrowed): node -> {method: result} without the
     * calls that it refused; or a string, why it does not answer. */
    void (*done)(const json_t *answers, gpointer user);
    GDestroyNotify drop; /* of user, in place of done when the agent stops; may be NULL */
    gpointer user;
} HaQuery;

/* All nodes at once. */
void ha_reach_ask(HaManager *manager, const HaQuery *query);
/* A `drop` for a user that is a Request. */
void ha_reach_drop_request(gpointer request);
/* The agent stops, and no worker answers any more: drops all questions that are open. */
void ha_reach_stop(HaManager *manager);
/* The calls that ask about the guests of a node: one (its id), or all (NULL). */
json_t *ha_reach_calls(const char *node, const char *guest, gboolean managed);
/* What a node's answer says of that guest, as a HaLook; NULL: nothing. Borrowed. */
const json_t *ha_reach_find(const json_t *answer, const char *guest);
/* The next `lacks` of the document, a new object: a node that said nothing stays as it was.
 * NULL: no node said anything. */
json_t *ha_reach_merge(const json_t *answers, const HaGuestDocument *before);
