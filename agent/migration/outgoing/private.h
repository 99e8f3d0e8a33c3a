/* outgoing/private - the state of a running outgoing migration, shared by this folder's
 * files. */
#pragma once

#include "agent/migration/peer.h"
#include "agent/migration/protocol.h"
#include "backend/guest/migration/migration.h"
#include "backend/storage/transfer.h"
#include "backend/wire/params/guest.h"

/* The migration's journal on the source node. step: "check" while only probe files exist, then
 * "move". files: a JournalVolume (volume.h) for each original being copied. probes: the probe
 * files' paths. */
/* clang-format off */
#define OUTGOING_JOURNAL(X)                                                                    \
    X(STRING, step) X(STRING, id) X(STRING, node) X(STRING, mode) X(BOOLEAN, paused)           \
    X(BOOLEAN, autostart) X(STRING, definition) X(JSON, files) X(JSON, probes) X(BOOLEAN, connected)
/* clang-format on */
WIRE_STRUCT(OutgoingJournal, outgoing_journal, OUTGOING_JOURNAL)

typedef struct {
    const TaskRequest *request;
    const Job *job;
    GuestMigrateParams params;
    MigrationContext context;
    MigrationPeer route;
    const GuestSettings *settings;
    const GuestDriver *driver;
    int number;
    char *id;
    MigrationMode mode; /* valid once `offer` is built or the migration's journal is read */
    MigrationOffer *offer;
    GArray *handles;           /* one VolumeHandle for each disk in `offer` */
    MigrationVerdict *verdict; /* combines both nodes' checks */
    PeerSession *session;      /* borrowed, for the check on the target; NULL: use a new one */
    PeerStream *control;
    char *receiver; /* the ID of the target's task */
    OutgoingJournal journal;
    json_t *volumes, *probes; /* the journal's arrays */
    MigrationStatistics statistics;
    gint64 stopped_at;         /* monotonic time of the guest's stop; 0: not stopped */
    gboolean copies_snapshots; /* the target's replica lacks the guest's snapshots */
    struct {
        GThread *thread; /* the mirror thread; sole user of `control` while it runs */
        GAsyncQueue *stop;
    } mirror; /* to a replica */
} Outgoing;

/* Sends one command to the target (incoming/incoming.h); see migration_send_command(). */
json_t *outgoing_migration_call_target(const Outgoing *outgoing, MigrationCommand command,
                                       GError **error);
/* Has the target node check the migration or create the disks. Adds its obstacles to
 * outgoing->verdict, and replaces the disks' destinations there with the target's. */
gboolean outgoing_migration_request_precheck(Outgoing *outgoing, const char *command,
                                             GError **error);
gboolean outgoing_migration_stop_guest(Outgoing *outgoing, GError **error);

/* ---- volumes.c: the disks as volumes ---- */

/* Finds each disk's volume and adds it to the migration offer for the target node. */
gboolean outgoing_migration_open_volumes(Outgoing *outgoing, GError **error);
/* Adds an obstacle for each volume that cannot be fully copied to the verdict's destination. */
void outgoing_migration_check_volumes(const Outgoing *outgoing);
/* Sends the disk with that index to the stream, by storage_send_volume(). */
gboolean outgoing_send_volume(Outgoing *outgoing, guint index, StorageChannel *channel,
                              GError **error);
/* Adds the volumes to be copied to the journal, without writing the journal. */
void outgoing_migration_record_volumes(Outgoing *outgoing);
/* Removes the snapshots that a killed storage_send_volume() left on the journal's volumes. */
void outgoing_delete_temp_snapshots(const Outgoing *outgoing);
void outgoing_migration_warn_unused_disks(const Outgoing *outgoing);
/* Returns a new array of MigrationKept: those of the journal's volumes and the guest's
 * directory that must stay, because others use them or that cannot be checked. */
json_t *outgoing_migration_list_kept_volumes(const Outgoing *outgoing);
/* Releases all source volumes no longer needed. Returns outgoing_migration_list_kept_volumes().
 */
json_t *outgoing_delete_source_volumes(const Outgoing *outgoing);

/* ---- replica.c: only for a target that has a replica ---- */

/* Whether the guest is a VM, and the target has its replica. The offer then has `with_disks`,
 * so that it includes what only snapshots need. */
gboolean outgoing_migration_follows_replica(const Outgoing *outgoing);
/* Adds an obstacle for each attached disk that this would copy without being asked to. */
void outgoing_migration_check_unreplicated_disks(const Outgoing *outgoing);
/* Marks the disks to migrate that the target node's replica already has, and records what
 * blocks the migration. Safe to call for a target without a replica. */
gboolean outgoing_migration_check_replica(Outgoing *outgoing, GError **error);
/* Updates the target's replica. runs: the guest is running, so repeat until little is sent.
 * The first call also sends the snapshots that the replica lacks. */
gboolean outgoing_update_replica_on_target(Outgoing *outgoing, gboolean runs, GError **error);
/* Allows the guest to start on the replica's volumes, as the last run left them. */
gboolean outgoing_migration_activate_replica(Outgoing *outgoing, GError **error);
/* Sends the VM's writes to the replica while its memory migrates. A failure aborts the
 * migration, and is returned by the first call that stops the mirror. */
void outgoing_migration_start_disk_mirror(Outgoing *outgoing);
gboolean outgoing_migration_stop_disk_mirror(Outgoing *outgoing, GError **error);
/* A SwitchoverStep: sends the VM's disk writes since the last replication run. */
gboolean outgoing_run_final_replication(gpointer user, GError **error);

/* ---- transfer.c ---- */

/* Sends the guest's memory and disks. On success it is defined on the target (live: and
 * paused). */
gboolean outgoing_transfer_guest(Outgoing *outgoing, GError **error);
