/* replication/site - one guest's replication as a process of this node sees it: a run, a task,
 * or `gantryd replica`. All functions block.
 *
 * A replica's volumes have the names and paths of the guest's own, so its definition fits as it
 * is. The node's record of them is REPLICA_DIRECTORY/NUMBER.json, which changes in one step:
 * that step is what makes a run count. README.md has the reasons why a replica is always whole.
 */
#pragma once

#include "agent/replication/document.h"
#include "backend/guest/migration/replicated.h"
#include "backend/guest/migration/replicator.h"

/* A guest at one moment. snapshot: its name on the volumes that go by their kind's stream.
 * snapshots, records: as in GuestDescription. disks: of ReplicatedDisk. files: of ReplicaFile.
 * shared: the paths of its disks on shared storage.
 */
/* clang-format off */
#define REPLICA_MOMENT(X)                                                                      \
    X(STRING, kind) X(STRING, name) X(STRING, native) X(STRING, definition)                    \
    X(BOOLEAN, autostart) X(STRING, snapshot) X(JSON, snapshots) X(JSON, records)              \
    X(JSON, disks) X(JSON, files) X(STRINGS, shared)
/* size: as its storage lists it. stream: it goes by its kind's stream, and has these snapshots.
 * Else extent is the size that was read, and stamp is the same while nothing writes to it. */
#define REPLICATED_DISK(X)                                                                        \
    X(STRING, name) X(STRING, storage) X(STRING, volume) X(STRING, kind) X(STRING, where)      \
    X(STRING, format) X(INTEGER, size) X(BOOLEAN, stream) X(STRINGS, snapshots)                \
    X(INTEGER, extent) X(STRING, stamp)
#define REPLICA_FILE(X) X(STRING, path) X(STRING, stamp) X(INTEGER, size)
/* id: the document's. source: the volumes are the guest's own; arriving: and it is not defined
 * yet. whole: they are as of `moment`, which was at `time` by this node's clock, once the
 * journal (a path) has been applied. marks: the source's bitmaps that have all changes since.
 * volumes (of ReplicatedDisk) and files (paths): all that may have been made here.
 * stamps: path -> replica_file_stamp() of a volume, as the last run has left it.
 * lost: path -> when the source first missed that volume, in seconds since 1970 (loss.h). */
#define REPLICA_RECORD(X)                                                                      \
    X(STRING, id) X(BOOLEAN, source) X(BOOLEAN, arriving) X(BOOLEAN, whole) X(JSON, moment)    \
    X(NUMBER, time) X(STRING, journal) X(STRINGS, marks) X(JSON, volumes) X(STRINGS, files) \
    X(JSON, stamps) X(JSON, lost)
/* clang-format on */
WIRE_STRUCT(ReplicaMoment, replica_moment, REPLICA_MOMENT)
WIRE_STRUCT(ReplicatedDisk, replicated_disk, REPLICATED_DISK)
WIRE_STRUCT(ReplicaFile, replica_file, REPLICA_FILE)
WIRE_STRUCT(ReplicaRecord, replica_record, REPLICA_RECORD)

typedef struct {
    int number;
    const char *own; /* this node */
    guint port;
    guint link;         /* the cluster link that carries the disks */
    const char *person; /* for whom other agents are asked */
    GuestSettings settings;
    GPtrArray *lxc_paths;
    const json_t *document; /* may be NULL */
    json_t *record;         /* empty: there is none */
    const Job *job;
} ReplicaSite;

/* settings: those of a task. It borrows all that it is given. */
ReplicaSite replica_site_open(int number, const json_t *settings, const json_t *document,
                              const Job *job);
void replica_site_clear(ReplicaSite *site);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(ReplicaSite, replica_site_clear)

/* A new object, empty if there is none. */
json_t *replica_record_read(int number);
/* Durably, with its claim (replicated.h). It may borrow from the site's, which it replaces:
 * nothing that was read from that one is valid afterwards. */
gboolean replica_site_write(ReplicaSite *site, const ReplicaRecord *record, GError **error);
void replica_site_erase(ReplicaSite *site);
/* The guest may start here: see replicated.h. Does not block. */
void replica_set_open(int number, gboolean open);

/* NUMBER -> what this node has, a ReplicaHolding; a new object. Blocks. */
json_t *replica_holdings_read(void);

/* age: seconds since its moment, of a copy that is whole. volumes: STORAGE:VOLUME. */
#define REPLICA_HOLDING(X)                                                                     \
    X(STRING, id) X(STRING, native) X(BOOLEAN, source) X(NUMBER, age) X(STRINGS, volumes)
WIRE_STRUCT(ReplicaHolding, replica_holding, REPLICA_HOLDING)

GuestKind replica_moment_kind(const json_t *moment);
/* The one of these ReplicatedDisks that is on the same volume; borrowed, or NULL. */
const json_t *replica_disks_find(const json_t *disks, ReplicatedDisk disk);
/* WIRE_ERROR_NOT_FOUND when the volume is not here. */
gboolean replica_disk_open(const ReplicaSite *site, ReplicatedDisk disk, StorageHandle *volume,
                           GError **error);
/* Where the copy of a file waits until the guest starts here. The caller frees it. */
char *replica_file_copy(int number, ReplicaFile file);
#define REPLICA_FILE_SMALL (16 << 20) /* bytes; a larger one waits beside its own place */

/* A method of that node's agent. Steals params. */
json_t *replica_site_call(const ReplicaSite *site, const char *node, const char *method,
                          json_t *params, GError **error);
/* Where the process that receives a run listens. The caller frees it. */
char *replica_socket_path(const char *id);
#define REPLICA_SOCKET "replica" /* the name by which another node asks for it */
