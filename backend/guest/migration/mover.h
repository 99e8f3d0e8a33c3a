/* migration/mover - how guests of one kind change their node: one table a driver, beside its
 * GuestDriver. agent/migration puts the steps together and speaks with the other node; high
 * availability uses those that bring a guest here when its node is lost.
 *
 *   source   offer()       what there is, and what stands in the way here
 *   target   check()       what stands in the way there, but for its disks
 *   source   live()        its memory, and the disks that both do not share; or the
 *                          agents copy its files while it does not run, and then
 *   target   define()      makes it a guest there
 *   both     look(), resume(), remove(), take_back()
 *
 * Never twice. What comes live waits, paused, until the source says that it has given it up.
 * What comes by files is not a guest anywhere for a moment: the source removes it, or puts it
 * aside, before the target may start it, and can take it back.
 *
 * All functions block, and are for a worker or a process of their own. They set a WIRE_ERROR.
 * A function that is NULL is not needed for that kind.
 */
#pragma once

#include "backend/base/job.h"

#include <sys/types.h>

struct GuestSettings;
typedef struct MigrationOffer MigrationOffer; /* migration.h */
typedef struct MigrationVerdict MigrationVerdict;

typedef struct {
    const char *id, *node, *from; /* of the migration; target; this node */
    int number;
    int mode; /* a MigrationMode, or -1: as its state has it */
    gboolean with_disks;
    const char *storage; /* or NULL */
} MigrationOptions;

/* Where a guest is, by its driver's word. */
typedef struct {
    gboolean defined; /* it is a guest here */
    gboolean active, paused;
    gboolean working; /* a move of its memory is still at work on it */
} GuestPresence;

typedef struct {
    const MigrationOffer *offer;
    const MigrationVerdict *verdict;
    const char *target;                      /* a socket here that leads to libvirtd there */
    const char *memory_socket, *disk_socket; /* paths, the same at both ends */
    guint bandwidth;                         /* MiB a second; 0: no limit */
    const Job *job;
} GuestLiveMigration;

/* All 0 where it is not known. */
typedef struct {
    gint64 ms, downtime_ms, bytes;
} MigrationStatistics;

typedef struct GuestMover {
    /* NULL: it can't be read. */
    MigrationOffer *(*offer)(const struct GuestSettings *settings, const char *native,
                             const MigrationOptions *options, MigrationVerdict *verdict,
                             GError **error);
    /* The verdict has the destinations of its disks already. */
    gboolean (*check)(const struct GuestSettings *settings, const MigrationOffer *offer,
                      MigrationVerdict *verdict, GError **error);

    /* Who reads the sockets of a live move, which is the user that guests run as. */
    gboolean (*owner)(const struct GuestSettings *settings, uid_t *uid, gid_t *gid,
                      GError **error);
    /* Until it has moved and is paused at the target. After a failure only look() tells where
     * it is. */
    gboolean (*live)(const struct GuestSettings *settings, const GuestLiveMigration *move,
                     MigrationStatistics *statistics, GError **error);
    /* One has come live: sets what did not come along. */
    void (*complete)(const struct GuestSettings *settings, const MigrationOffer *offer);

    /* Makes the empty directory of one whose files come as a tree. */
    gboolean (*make)(const char *native, GError **error);
    /* Removes that directory with all that is in it, unless it is a guest's. */
    gboolean (*clear)(const char *native, GError **error);
    /* The definition with the disks where the verdict says, once they are there. It writes the
     * records of snapshots that are not part of it. */
    char *(*placed)(const struct GuestSettings *settings, const MigrationOffer *offer,
                    const MigrationVerdict *verdict, GError **error);
    /* Makes it a guest here, unless it is one. */
    gboolean (*define)(const struct GuestSettings *settings, const char *native,
                       const char *definition, gboolean autostart, GError **error);

    /* Adds the paths of the small files that hold its state beside its disks (g_strdup): UEFI
     * variables, a TPM. They need not exist yet. */
    void (*state_files)(const char *definition, GPtrArray *paths);

    /* FALSE when its library does not answer. */
    gboolean (*look)(const struct GuestSettings *settings, const char *native,
                     GuestPresence *presence, GError **error);
    /* Gives up the move of its memory that is still at work. */
    void (*abort)(const struct GuestSettings *settings, const char *native);
    gboolean (*resume)(const struct GuestSettings *settings, const char *native,
                       GError **error);
    /* It is no guest here any more: ends it if it is active. Its files stay. */
    gboolean (*remove)(const struct GuestSettings *settings, const char *native, const Job *job,
                       GError **error);
    /* The opposite, for one that this node has just removed. */
    gboolean (*take_back)(const struct GuestSettings *settings, const char *native,
                          const char *definition, gboolean autostart, GError **error);
    /* After remove(), when the guest will not be taken back: clears its place, so that it can
     * move here one day. Removes no data. May be NULL. */
    void (*vacate)(const char *native);
} GuestMover;

extern const GuestMover guest_mover_kvm, guest_mover_lxc;
