/* migration/migration - what the node that has a guest tells the node that is to get it, and
 * what that one says to it.
 *
 * An offer says everything by which the target can judge: the definition, where each disk
 * lies and how large it is, and what is asked for. The verdict lists all that stands in the
 * way at once, each with what would help, and says of each disk whether it is on storage that
 * both nodes share or has to be copied, and where to.
 *
 * Shared storage is proved, never guessed: the source writes a file with a random
 * word beside the disk (probe, token), and only a target that reads the same word at the
 * same path has the same storage.
 *
 * Both cross the wire as JSON. Parsing is pure and believes nothing: kinds, limits, paths
 * that are absolute and have no "..", names without a slash.
 */
#pragma once

#include "backend/storage/driver.h"
#include "backend/wire/vocabulary.h"

#include <glib.h>
#include <jansson.h>

#define MIGRATION_OFFER_MAX (1u << 20) /* bytes of one as text */
#define MIGRATION_DISKS_MAX 512
/* Of an offer and of the conversation that follows it. Members that are not known are passed
 * over; it is raised only for what an older target must not pass over, which then refuses the
 * offer. */
#define MIGRATION_VERSION 1

typedef enum {
    MIGRATION_LIVE,    /* it runs on; VMs only */
    MIGRATION_OFFLINE, /* it is stopped, and stays so */
    MIGRATION_RESTART, /* it runs: stopped here, started there */
    MIGRATION_MODE_COUNT
} MigrationMode;

const char *migration_mode_name(MigrationMode mode); /* "live", "offline", "restart" */
gboolean migration_mode_from_name(const char *name, MigrationMode *out);

typedef struct {
    char *target;           /* vda; nvram, tpm: see below; rootfs, mp0: a container's trees */
    char *path;             /* at the source; /POOL/IMAGE for a disk on the network */
    char *format;           /* qcow2, raw or another of QEMU's; tree */
    guint64 size;           /* bytes that the guest sees */
    guint64 allocation;     /* bytes on disk: what a copy moves */
    gboolean readonly;      /* never written: a medium */
    gboolean seed;          /* cloud-init's: never written either, but the guest's own */
    gboolean of_snapshot;   /* no disk, but the memory or the UEFI variables of a snapshot */
    gboolean replicated;    /* the target has a replica of it, which takes its place */
    unsigned owner;         /* of a tree: the container's root */
    char *probe, *token;    /* path and content; NULL: none could be written */
    StorageAddress address; /* the target learns only its kind */
    char *storage, *volume; /* at the source; NULL: it is in no storage */
    guint64 limit;          /* of a tree, in bytes; 0: none */
    GPtrArray *snapshots;   /* of char *: those of its volume */
    gboolean linked;        /* an image that stands on another; only the source knows */
} MigrationDisk;

typedef struct MigrationOffer {
    char *id; /* of the migration: see agent/migration/place.h */
    GuestKind kind;
    int number;
    char *name, *native;
    char *from; /* node */
    MigrationMode mode;
    gboolean with_disks; /* what is not shared may be copied */
    gboolean paused;     /* it is paused, and shall be so there */
    gboolean persistent, autostart;
    char *storage;         /* where copies go; NULL: the same path */
    char *definition;      /* libvirt's XML as saved, or the container's configuration */
    char *live;            /* live XML (migratable), for MIGRATION_LIVE; or NULL */
    guint64 memory;        /* bytes it needs there at once; 0: it does not run */
    guint64 libvirt, qemu; /* versions at the source, as libvirt counts them; 0: not known */
    char *lxc;             /* the same of liblxc, as text, or NULL */
    char *host;            /* libvirt's UUID of the source, or NULL */
    gboolean cgroup_v2;    /* the source has no v1 controllers */
    json_t *document;      /* tags, notes */
    GPtrArray *disks;      /* of MigrationDisk */
    json_t *snapshots;     /* an array: the guest's, in its driver's own form */
    gboolean streams;      /* the source sends volumes by storage_send(); 0.1.0 does not */
} MigrationOffer;

MigrationOffer *migration_offer_new(void);
void migration_offer_free(MigrationOffer *offer);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(MigrationOffer, migration_offer_free)
MigrationDisk *migration_offer_add_disk(MigrationOffer *offer);
/* What a VM has beside its definition, the variables of its firmware and the state of its TPM:
 * small, and of no use to anybody else. Nobody has to ask for it to go along. It keeps its
 * path, and what an earlier stay has left there is put aside
 * (agent/migration/incoming/incoming.c). */
gboolean migration_target_goes_along(const char *target);
/* Such a file, or one of a snapshot. It is copied byte for byte, and QEMU does not mirror it.
 */
gboolean migration_disk_is_state(const MigrationDisk *disk);
/* The names of its snapshots: a new array. */
json_t *migration_disk_snapshots(const MigrationDisk *disk);
/* A container's files, which are a directory; NULL: it has disks. */
const MigrationDisk *migration_offer_tree(const MigrationOffer *offer);

/* As text; caller frees with g_free. */
char *migration_offer_text(const MigrationOffer *offer);
/* WIRE_ERROR_PARAMS with what is wrong. */
MigrationOffer *migration_offer_parse(const char *text, size_t length, GError **error);

typedef struct {
    char *text; /* "the CPU of node2 lacks avx2" */
    char *fix;  /* what would help */
} MigrationObstacle;

/* What becomes of one disk. */
typedef struct {
    char *target;
    gboolean copy; /* else: it is the same on both nodes, or never written */
    char *path;    /* where it is or will be at the target */
    /* Of a copy that is to be a volume; NULL: a file or directory at exactly that path. */
    char *storage, *name;
    char *kind;   /* of the storage that receives it; NULL from 0.1.0 */
    char *format; /* there; NULL: as it was */
    /* Once the copy is made; until then it has neither path nor network. */
    StorageAddress address;
    guint64 size; /* bytes of an empty one, which a storage may have rounded up; or 0 */
} MigrationDestination;

typedef struct MigrationVerdict {
    GPtrArray *obstacles;    /* of MigrationObstacle */
    GPtrArray *destinations; /* of MigrationDestination, one for each disk of the offer */
    gboolean streams;        /* the target takes volumes by storage_receive() */
} MigrationVerdict;

MigrationVerdict *migration_verdict_new(void);
void migration_verdict_free(MigrationVerdict *verdict);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(MigrationVerdict, migration_verdict_free)
void migration_verdict_add(MigrationVerdict *verdict, const char *fix, const char *format, ...)
    G_GNUC_PRINTF(3, 4);
/* Adds a destination, which the verdict owns. */
MigrationDestination *migration_verdict_place(MigrationVerdict *verdict, const char *target,
                                              gboolean copy, const char *path);
/* NULL when the verdict has no such disk. */
MigrationDestination *migration_verdict_find(const MigrationVerdict *verdict,
                                             const char *target);
/* The same, but NULL also for one that is not copied. */
MigrationDestination *migration_verdict_copy(const MigrationVerdict *verdict,
                                             const char *target);
/* Takes over the obstacles of another, and its destinations in place of its own. */
void migration_verdict_merge(MigrationVerdict *verdict, const MigrationVerdict *other);
/* Whether QEMU copies the disk while the guest runs. */
gboolean migration_is_mirrored(const MigrationOffer *offer, const MigrationVerdict *verdict,
                               const MigrationDisk *disk);
/* Its path at the target: the real one, once the copy is made. */
const char *migration_destination_path(const MigrationDestination *to);
/* Bytes that the copies move. */
guint64 migration_verdict_bytes(const MigrationVerdict *verdict, const MigrationOffer *offer);

json_t *migration_verdict_json(const MigrationVerdict *verdict);
MigrationVerdict *migration_verdict_parse(const json_t *json, GError **error);
/* WIRE_ERROR_STATE with all obstacles in a line; TRUE when there are none. */
gboolean migration_verdict_allows(const MigrationVerdict *verdict, const char *what,
                                  GError **error);

/* NULL: the offer has none of that name. */
const MigrationDisk *migration_offer_find(const MigrationOffer *offer, const char *target);
/* At the target: whether this node reads the probe that the source has written beside the disk.
 */
gboolean migration_disk_is_shared(const MigrationDisk *disk);
/* Whether it is a root file system in the container's own directory, which goes with that. Any
 * other tree is a volume of a storage. */
gboolean migration_disk_is_within(const MigrationOffer *offer, const MigrationDisk *disk);
