/* keeper/private - shared by the source files of the keeper, the HA watchdog process. */
#pragma once

#include "backend/corosync/conf.h"
#include "backend/ha/lease.h"
#include "backend/peer/datagram.h"
#include "backend/peer/ring.h"

#include <jansson.h>

/* ---- flush.c ---- */

/* Flushes the data that killed guests left in this node's cache of network and cluster file
 * systems. A child process does this, since it may hang. It opens the file systems in advance,
 * so that a dead server causes no delay when there is nothing to write. */
typedef struct {
    json_t *paths; /* directories that the sync child process was started with */
    pid_t child;   /* 0: none */
    int socket;
    gboolean is_asked;
} HaSyncfsProcess;

/* paths: a JSON array of directories to sync, or NULL to stop the sync child process. */
void ha_syncfs_process_set_directories(HaSyncfsProcess *flush, json_t *paths);
/* Restarts the sync child process, so that it reopens its paths and sees new mounts. */
void ha_syncfs_process_restart(HaSyncfsProcess *flush);
/* Starts or continues a flush. Returns TRUE once all data cached at its start is written. */
gboolean ha_syncfs_start_or_poll(HaSyncfsProcess *flush);

/* ---- memory.c ---- */

void keeper_mlock_process_memory(void);
/* Releases library pages that are no longer used; they are faulted in again if needed. */
void keeper_drop_readonly_elf_pages(void);

/* ---- guests.c ---- */

typedef struct {
    char *native;
    gboolean is_container;
    guint session;           /* Lease.session in which this node claimed the guest */
    gint64 begins;           /* time when a pending guest start was permitted; 0: none */
    gboolean is_stray, runs; /* per the agent: owned by another node; is running */
    gboolean is_alive;       /* at the last scan */
    /* These fields detect a dying guest, whose processes can no longer be matched to it. */
    char *cgroup;  /* path of the guest's cgroup directory; NULL if unknown */
    guint64 inode; /* the cgroup's inode, since another guest may reuse its path */
    int process;   /* a pidfd of a QEMU that has no cgroup of its own, or -1 */
} KeeperGuest;

KeeperGuest *keeper_guest_new(const char *native);
void keeper_guest_free(gpointer guest);
/* Scans for these guests' processes, however they were started, and sets is_alive. Kills guests
 * that belong to another node, or all guests with kills_all. Returns how many guests have
 * processes, or were permitted to start and may have some shortly. A guest whose processes
 * cannot be listed counts as alive. */
guint keeper_find_or_kill_guest_procs(GPtrArray *guests, gboolean kills_all, gint64 now);

/* ---- net.c ---- */

typedef struct {
    guint id;
    char *name;
    PeerEncryptor *sealer;
    PeerDecryptor *opener;
    PeerAddress addresses[COROSYNC_LINKS_MAX]; /* size 0: none */
} HaLeasePeer;

typedef struct {
    guint count, own;
    HaLeasePeer peers[LEASE_NODES_MAX];
    int sockets[COROSYNC_LINKS_MAX];
} HaLeaseTransport;

void ha_lease_transport_init(HaLeaseTransport *net);
void ha_lease_transport_clear(HaLeaseTransport *net);
/* Reads the agent's member list: see keeper.h. Returns FALSE if the list is invalid; net is
 * then empty only if this node is not a member. */
gboolean ha_lease_transport_set_peers(HaLeaseTransport *net, const json_t *members);
/* Opens the links' sockets that are not open yet. Returns FALSE with errno if one is still
 * missing. The members stay listed, so a keeper that hears nobody has no majority. */
gboolean ha_lease_transport_open_sockets(HaLeaseTransport *net);
/* Sends the message on all links. */
void ha_lease_transport_send(HaLeaseTransport *net, guint to, const LeaseMessage *message);
/* Receives one message from a link's socket. Returns FALSE if none is pending. *from is
 * LEASE_NODES_MAX if the message must be dropped. */
gboolean ha_lease_transport_receive(HaLeaseTransport *net, guint link, guint *from,
                                    LeaseMessage *message);
