/* ha/manager_private - what the parts of the manager share: its turn (manager.c), and what
 * people and tasks ask of it (manager_guests.c). */
#pragma once

#include "agent/ha/guest.h"
#include "agent/ha/keeper_client.h"
#include "agent/ha/manager.h"
#include "agent/ha/roll.h"

#define HA_PATIENCE 10 /* s, for a lease */

/* A guest under high availability, or one that is to be. */
typedef struct {
    HaManager *manager;
    HaGuestDocument *document;
    gint64 known; /* when it was read */
    gboolean busy;
    guint failures;
    Request *adding;  /* it waits for the lease; revision is 0 */
    char *warning;    /* that is told who adds it; or NULL */
    Request *leaving; /* a move waits for the other node's lease, */
    char *target;     /* that one's */
    gint64 deadline;  /* of either */
    /* What somebody's task is about, until the store and the guest are like that. */
    enum { WISH_NONE, WISH_RUN, WISH_STOP } wish;
} HaEntry;

struct HaManager {
    Agent *agent;
    KeeperClient *link;
    HaRoll *roll;
    GHashTable *entries; /* number -> HaEntry */
    guint watch, timer, turns, soon;
    json_t *members;      /* for the keeper; NULL: not known yet */
    guint64 version;      /* of corosync.conf, that they were asked for */
    gboolean is_stale;    /* something changed after the keeper was asked */
    gboolean is_other;    /* there are other guests than before */
    gboolean was_current; /* the store has been up to date since the agent began */
    gboolean is_held, is_calm;
    gint64 asked;   /* the keeper, */
    gint64 reached; /* and the other nodes, what they reach */
    guint session;
    json_t *out;
};

/* As the keeper's. */
gint64 ha_clock_now(void);
gboolean ha_guest_is_active(const Guest *guest);

/* Whose it is: this node's, */
gboolean ha_entry_is_here(const HaEntry *entry);
/* or this node has something of it, or is about to. */
gboolean ha_entry_is_ours(const HaEntry *entry);
/* As this node sees it, or NULL. */
const Guest *ha_entry_guest(const HaEntry *entry);

const HaEntry *ha_manager_find(const HaManager *manager, const char *native);
/* What the store says of a guest, from now on; steals the document. */
void ha_manager_take(HaManager *manager, int number, HaGuestDocument *document);
/* The keeper is told what changed. */
void ha_manager_ask_soon(HaManager *manager);
