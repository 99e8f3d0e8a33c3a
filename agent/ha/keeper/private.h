/* keeper/private - what the parts of the keeper share. */
#pragma once

#include "backend/corosync/conf.h"
#include "backend/ha/lease.h"
#include "backend/peer/datagram.h"
#include "backend/peer/ring.h"

#include <jansson.h>

/* ---- watchdog.c ---- */

/* The device that resets the machine unless it is fed: /dev/watchdog. A FIFO or a file gets a
 * line with the seconds instead, 0 when there is nothing to guard, for machines whose watchdog
 * another program works. */
typedef struct {
    char *path;
    int device; /* -1: not open */
    gboolean is_plain, is_armed;
    guint seconds; /* that it is set to; 0: not known */
    char *trouble; /* why it can't be used, or NULL */
    gint64 failed; /* when the device last refused something, monotonic; 0: it has not */
} Watchdog;

/* Whether it could guard a lease of that length, as far as is known without arming a device
 * that was never used; else trouble says why. Takes another path while it is not armed. Only
 * for times without a lease. */
gboolean watchdog_check(Watchdog *watchdog, const char *path, gint64 span);
/* FALSE: it was not fed. It may be armed all the same, until watchdog_rest(). */
gboolean watchdog_feed(Watchdog *watchdog, gint64 span);
/* Disarms it. One that can't be stopped (nowayout) stays is_armed and is fed instead: call this
 * again every second. */
void watchdog_rest(Watchdog *watchdog);

/* ---- flush.c ---- */

/* Writes out what killed guests left in this node's cache of network and cluster file systems.
 * A child process does that, since it may hang. It opens the file systems in advance: a server
 * that is gone must hold up nobody who has nothing to write. */
typedef struct {
    json_t *paths; /* that the child was made for */
    pid_t child;   /* 0: none */
    int socket;
    gboolean is_asked;
} KeeperFlush;

/* paths: an array, or NULL for none, which ends the child. */
void keeper_flush_prepare(KeeperFlush *flush, json_t *paths);
/* Opens the same paths anew, for what has been mounted on them since. */
void keeper_flush_reopen(KeeperFlush *flush);
/* Begins, or goes on. TRUE: all that was in the cache at the first call is written. */
gboolean keeper_flush_run(KeeperFlush *flush);

/* ---- memory.c ---- */

void keeper_memory_lock(void);
/* Gives back the parts of libraries that are not used any more; what is needed again comes
 * back. */
void keeper_memory_trim(void);

/* ---- guests.c ---- */

typedef struct {
    char *native;
    gboolean is_container;
    guint session; /* under which it was claimed */
    gint64 begins; /* its start was let through then and was not seen yet; 0: none was */
    gboolean is_stray, runs; /* by the agent's word */
    gboolean is_alive;       /* at the last search */
    /* By these it is known when it is dying, and its processes no longer say whose they are. */
    char *cgroup;  /* its directory; NULL: none is known */
    guint64 inode; /* of that: the name may be given to another guest */
    int process;   /* a pidfd of a QEMU that has no cgroup of its own, or -1 */
} KeeperGuest;

KeeperGuest *keeper_guest_new(const char *native);
void keeper_guest_free(gpointer guest);
/* Looks for processes of these guests, however they were started, and sets is_alive. Kills
 * those of strays, or of all. How many guests have any, or were let through and may have some
 * in a moment. */
guint keeper_guests_find(GPtrArray *guests, gboolean kills_all, gint64 now);

/* ---- net.c ---- */

typedef struct {
    guint id;
    char *name;
    PeerSealer *sealer;
    PeerOpener *opener;
    PeerAddress addresses[COROSYNC_LINKS_MAX]; /* size 0: none */
} KeeperPeer;

typedef struct {
    guint count, own;
    KeeperPeer peers[LEASE_NODES_MAX];
    int doors[COROSYNC_LINKS_MAX];
} KeeperNet;

void keeper_net_init(KeeperNet *net);
void keeper_net_clear(KeeperNet *net);
/* As the agent tells it: keeper.h. FALSE when it is not understood; then net is empty. */
gboolean keeper_net_open(KeeperNet *net, const json_t *members);
/* On all links. */
void keeper_net_send(KeeperNet *net, guint to, const LeaseMessage *message);
/* What waits at a door; FALSE: nothing more. *from is LEASE_NODES_MAX for what is to be
 * dropped. */
gboolean keeper_net_take(KeeperNet *net, guint link, guint *from, LeaseMessage *message);
