/* storage/driver - what Gantry asks of a kind of storage: one table a driver, one file a kind.
 *
 * A storage is a document of the cluster: a name, a kind, the parameters of that kind, the
 * nodes that have it and what it may hold. The driver gets these as a StoragePlace and keeps
 * nothing between two calls. Its volumes are named so that their owner is seen: vm-101-disk-0.
 *
 * Every function blocks, for as long as a dead server or disk does. So each is called in a
 * worker with a deadline, one key a storage, or in the process of a task, and a storage that
 * hangs costs the others nothing. Whatever changes something is made so that it may be killed
 * at any moment: a volume is there as a whole or not at all, and a second call after a crash
 * finishes what the first began.
 *
 * Volumes are made by their storage and name; one that exists is reached through a
 * StorageHandle (handle.h), also when it lies outside of every storage. snapshot.h,
 * clone.h and transfer.h put the driver's steps together, and are what most callers want.
 *
 * What a kind can do with a format depends on whether the guest runs: StorageAbility says it,
 * one row a format. Menus, checks and the manual page read that table, so a driver never
 * refuses at the last moment what its table promised.
 *
 * All functions set a WIRE_ERROR, whose message names the step that failed (port, export,
 * mount, rights, path) and what to do, and leave outputs untouched on failure.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/storage/storage.h"

/* What a storage may hold; bits, so that a storage has a set of them. */
typedef enum {
    STORAGE_IMAGES = 1 << 0,   /* disks of VMs */
    STORAGE_ROOTDIR = 1 << 1,  /* root file systems of containers */
    STORAGE_ISO = 1 << 2,      /* CDs */
    STORAGE_TEMPLATE = 1 << 3, /* archives that containers are made from */
    STORAGE_IMPORT = 1 << 4,   /* disk images that VMs are made from */
    STORAGE_BACKUP = 1 << 5,
} StorageContent;

/* "images", "rootdir", "iso", "template", "import", "backup" */
const char *storage_content_name(StorageContent content);
/* Of an array of these names; 0 when one is none of them. */
unsigned storage_content_from_names(const json_t *names);

typedef enum {
    STORAGE_RAW,   /* a file or a block device */
    STORAGE_QCOW2, /* a file */
    STORAGE_TREE,  /* a directory: a container's root file system */
    STORAGE_FORMATS
} StorageFormat;

const char *storage_format_name(StorageFormat format); /* "raw", "qcow2", "tree" */
gboolean storage_format_from_name(const char *name, StorageFormat *format);

typedef enum {
    STORAGE_CAN_CREATE = 1 << 0,
    STORAGE_CAN_RESIZE = 1 << 1,
    STORAGE_CAN_SNAPSHOT = 1 << 2,
    STORAGE_CAN_ROLL_BACK = 1 << 3,
    STORAGE_CAN_CLONE = 1 << 4,        /* a copy that needs nothing of the original */
    STORAGE_CAN_LINKED_CLONE = 1 << 5, /* a copy that shares the original's blocks */
    STORAGE_CAN_MOVE = 1 << 6,
    STORAGE_CAN_DELETE = 1 << 7,
} StorageAct;

typedef struct {
    StorageFormat format;
    unsigned stopped, running; /* bits of StorageAct, by the state of the guest */
} StorageAbility;

const char *storage_act_name(StorageAct act); /* "resize": for people */

/* One storage on one node. Borrowed by the driver for the time of a call. */
typedef struct {
    const char *name;         /* "fast", as in fast:vm-101-disk-0 */
    const json_t *parameters; /* an object, checked against the driver's */
} StoragePlace;

/* How many bytes a second copies may write to it; 0: as many as they can. */
guint64 storage_place_limit(const StoragePlace *place);

typedef struct {
    guint64 total, used; /* bytes */
    char *filesystem;    /* or what else it lies on; may be NULL */
    double fullness;     /* 0 to 1, where something else than bytes may run out first; or 0 */
} StorageRoom;

typedef struct {
    const char *name; /* vm-101-disk-0, without an ending; the driver adds one if it needs it */
    StorageFormat format;
    guint64 size;        /* bytes; 0 for a tree: no limit */
    const char *backing; /* the volume of the same storage below a linked clone, or NULL */
    unsigned uid, gid;   /* of a tree's top: the container's root */
    guint64 reserve;     /* bytes that must be free for a thin volume; 0: all of its size */
    const char *volume;  /* of the kind dir: its exact name, in place of name; or NULL */
    int folder; /* of a disk that is a file: the VM in whose folder it is to lie; 0: in none */
} VolumeSpec;

/* How a guest reaches a volume. */
typedef struct {
    enum { STORAGE_AT_FILE, STORAGE_AT_BLOCK, STORAGE_AT_NETWORK } kind;
    char *path;      /* of a file, a directory or a block device */
    json_t *network; /* {"protocol":"rbd","name":"pool/image","hosts":[...],"user":..} */
    StorageFormat format;
    /* Of a thin pool that does not zero what it hands out: the bytes that a first write
     * allocates. The rest of such a block then shows what another volume had there. Else 0. */
    guint64 stale_block;
} StorageAddress;

void storage_address_clear(StorageAddress *address);
G_DEFINE_AUTO_CLEANUP_CLEAR_FUNC(StorageAddress, storage_address_clear)

/* A volume that exists. It borrows from the catalog, and owns the rest: see handle.h. */
typedef struct {
    const struct StorageDriver *driver;
    StoragePlace place;
    char *volume; /* its name in the storage */
    StorageAddress address;
    guint64 size;  /* as its storage lists it; a tree's limit. 0: none, or not known */
    json_t *adhoc; /* outside of every storage: the parameters of place. Else NULL */
} StorageHandle;

typedef struct StorageStream StorageStream; /* stream.h */

typedef struct StorageDriver {
    const char *kind;  /* "dir" */
    const char *label; /* "Directory": for people */
    /* Parameters of the method storage.add that a storage of this kind takes, separated by
     * blanks; it needs the first `needed` of them. The method's row has their types. */
    const char *parameters;
    unsigned needed;
    unsigned contents; /* bits of StorageContent that it can hold */
    gboolean shared;   /* all nodes reach the same one, by its nature */
    gboolean thin; /* volumes may be larger than it all together: a full one stops guests, so
                      there is an alarm before */
    gboolean stores_zeros;           /* it is thin, but zeros that are written take space */
    const StorageAbility *abilities; /* one a format; the one to take comes first */
    size_t ability_count;

    /* Why the kind can't do that, and what to do instead. NULL, or a NULL result: its abilities
     * say enough. */
    const char *(*refusal)(StorageAct act);

    /* What storage.add does once, on its own node, before the storage is first measured. May be
     * NULL. */
    gboolean (*set_up)(const StoragePlace *place, GError **error);
    /* Makes it reachable on this node (mounts, logs in), and proves that it is: a mount point
     * with nothing mounted on it fails. May be called when it is active. */
    gboolean (*activate)(const StoragePlace *place, GError **error);
    /* Undoes that, unless somebody uses it. NULL: there is nothing to undo. */
    gboolean (*deactivate)(const StoragePlace *place, GError **error);
    gboolean (*measure)(const StoragePlace *place, StorageRoom *room, GError **error);
    /* What tells it from all others: the text of a marker that lies in it. Without one, one
     * with the text fresh is made, and *marker stays NULL: what is found next time is what
     * holds when two nodes made one at once. NULL for kinds that no two nodes can share. */
    gboolean (*marker)(const StoragePlace *place, const char *fresh, char **marker,
                       GError **error);
    /* Adds to offers what this node has that such a storage could be made of: an array of words
     * by parameter. place has what was chosen so far. */
    void (*offer)(const StoragePlace *place, json_t *offers);
    gboolean (*list)(const StoragePlace *place, StorageListing *listing, GError **error);
    gboolean (*locate)(const StoragePlace *place, const char *volume, StorageAddress *address,
                       GError **error);
    /* Makes sure that a tree's files are at its address, and not just an empty mount point.
     * Only this mounts one. NULL: they always are while the storage is active. */
    gboolean (*activate_tree)(const StoragePlace *place, const char *volume, GError **error);
    /* One volume's size as list() has it; 0: not known. NULL: listing all is about as quick. */
    guint64 (*size)(const StoragePlace *place, const char *volume);

    /* The volume that is at a path, or at pool/image; NULL: none of this storage. It asks
     * nobody, so it does not block. Caller frees. */
    char *(*volume_at)(const StoragePlace *place, const char *where);
    /* And back: by which path guests need a volume of that format (backend/guest/needs.h). Asks
     * nobody either. Caller frees. */
    char *(*where)(const StoragePlace *place, const char *volume, StorageFormat format);

    /* What allocate() and clone() will call a volume with that spec, to be g_freed: for whoever
     * notes it before it is made. */
    char *(*name)(const VolumeSpec *spec);
    /* Makes a volume that did not exist; *volume is its name in the storage (to be g_freed).
     * WIRE_ERROR_STORAGE when there is no room for all of it, WIRE_ERROR_STATE when there is
     * one of that name. */
    gboolean (*allocate)(const StoragePlace *place, const VolumeSpec *spec, char **volume,
                         GError **error);
    /* Removes what a process of this node that was killed has left of a volume that it was
     * making or releasing. A whole volume of that name is not touched: on a shared storage
     * another node may have made it since. */
    gboolean (*sweep)(const StoragePlace *place, const char *volume, GError **error);
    /* One that is not there is no error. Whoever calls it has asked first who needs it. */
    gboolean (*release)(const StoragePlace *place, const char *volume, GError **error);
    /* Of a qcow2 image or a raw file only while no QEMU has it open. */
    gboolean (*resize)(const StorageHandle *volume, guint64 size, GError **error);

    /* Whether this volume can have a snapshot now, where that depends on more than its format.
     * NULL: the abilities say it. */
    gboolean (*snapshot_check)(const StorageHandle *volume, gboolean running, GError **error);
    /* The names of its snapshots, of char *; oldest first where the kind has a `stream`. */
    GPtrArray *(*snapshots)(const StorageHandle *volume, GError **error);
    /* What snapshot_release() must remove before the volume can go back to that snapshot,
     * newest first; of char *. WIRE_ERROR_BUSY when some of it cannot go. NULL: never anything.
     */
    GPtrArray *(*discards)(const StorageHandle *volume, const char *snapshot, GError **error);
    /* These three want a volume that nobody writes to, and a qcow2 image that no QEMU has open.
     * To release a snapshot that is not there is no error. */
    gboolean (*snapshot)(const StorageHandle *volume, const char *snapshot, const Job *job,
                         GError **error);
    gboolean (*snapshot_release)(const StorageHandle *volume, const char *snapshot,
                                 GError **error);
    /* snapshot() in two steps, where it is too slow for a guest that waits; else NULL. The
     * first runs while the guest writes. The snapshot is of the moment of the second, which is
     * to follow at once. snapshot_release() removes what either has left. */
    gboolean (*snapshot_prepare)(const StorageHandle *volume, const char *snapshot,
                                 gint64 *prepared, GError **error);
    gboolean (*snapshot_finish)(const StorageHandle *volume, const char *snapshot,
                                gint64 prepared, GError **error);
    /* May be repeated after a crash. staged: what stage() gave, or 0 where there is none. */
    gboolean (*roll_back)(const StorageHandle *volume, const char *snapshot, gint64 staged,
                          GError **error);
    /* The slow half of a rollback, which may fail and changes nothing; *staged tells the copy
     * that it has made from all others, also after a crash. NULL: the kind needs none. */
    gboolean (*stage)(const StorageHandle *volume, const char *snapshot, const Job *job,
                      gint64 *staged, GError **error);
    /* Removes what is left of stage(). Unless undo is 0, the rollback with that `staged` is
     * taken back first. */
    gboolean (*unstage)(const StorageHandle *volume, gint64 undo, GError **error);
    /* Where a snapshot can be read. That of a qcow2 image is inside of it, at the image's own
     * address. For a tree it asks nobody, and the snapshot need not exist. NULL: only send()
     * and link() read them. */
    gboolean (*snapshot_locate)(const StorageHandle *volume, const char *snapshot,
                                StorageAddress *address, GError **error);
    /* Where a disk has data, at a snapshot or NULL: see block/extents.h, but in any order.
     * NULL, or a NULL result: QEMU is left to find out. */
    GArray *(*extents)(const StorageHandle *volume, const char *snapshot);

    /* The whole content of what another volume, of whatever storage, has at that address (at a
     * snapshot, or NULL) into a new one here, in the quickest way there is. spec->size 0: as
     * large as it is. Creating from an image, cloning and moving a stopped guest's disk are all
     * this. */
    gboolean (*clone)(const StoragePlace *place, const StorageAddress *from,
                      const char *snapshot, const VolumeSpec *spec, const Job *job,
                      char **clone, GError **error);

    /* A new volume in two steps. begin() makes an empty one that reads as zeros, under a name
     * that no listing shows; commit() gives it and its snapshots the name of the spec. sweep()
     * removes one that was not committed. */
    gboolean (*begin)(const StoragePlace *place, const VolumeSpec *spec, StorageHandle *part,
                      GError **error);
    gboolean (*commit)(const StorageHandle *part, const VolumeSpec *spec, GError **error);
    /* In the place of begin(): at once, with the content of a snapshot, in the same storage.
     * That snapshot and its volume may be released afterwards: the storage keeps what the new
     * volume needs of them. NULL: clone() is as quick, or the kind has no such thing. */
    gboolean (*link)(const StorageHandle *origin, const char *snapshot, const VolumeSpec *spec,
                     StorageHandle *part, GError **error);

    /* The kind's own stream, which only a kind with the same `stream` receives. NULL: it has
     * only the generic ones of transfer.h, which all kinds have. */
    const char *stream;
    /* Writes the volume as it was at a snapshot: all of it, or what differs from the snapshot
     * base. */
    gboolean (*send)(const StorageHandle *volume, const char *snapshot, const char *base,
                     StorageStream *stream, GError **error);
    /* Into a volume from begin(), or into one that is as it was at base. Afterwards it has that
     * snapshot, and is as it was then. */
    gboolean (*receive)(const StorageHandle *volume, const char *snapshot, const char *base,
                        StorageStream *stream, GError **error);
} StorageDriver;

/* Kinds that keep files build on this one. */
extern const StorageDriver storage_driver_dir;

/* One for each row of backend/wire/storage_kinds.h, ended by NULL. */
extern const StorageDriver *const storage_drivers[];
const StorageDriver *storage_driver_find(const char *kind); /* NULL: no such kind */
/* Takes out of params (of storage.add) what the driver wants to know: a new object. An error
 * names what is missing, or what the kind does not have. */
json_t *storage_driver_parameters(const StorageDriver *driver, const json_t *params,
                                  GError **error);
/* One storage of a catalog: an object of documents by name (agent/storage/catalog.h), as tasks
 * have it in their settings. *place borrows from it. WIRE_ERROR_NOT_FOUND;
 * WIRE_ERROR_UNAVAILABLE when the agent has found out already that it does not answer, so that
 * nobody waits for it. */
const StorageDriver *storage_place_find(const json_t *catalog, const char *name,
                                        StoragePlace *place, GError **error);
/* The same for whoever asks the driver for names alone, which a dead storage has too. */
const StorageDriver *storage_place_name(const json_t *catalog, const char *name,
                                        StoragePlace *place, GError **error);
/* Where it lies, in a word for people; borrowed from the parameters, or NULL. */
const char *storage_location(const json_t *parameters);
/* Whether the kind can hold all these bits of StorageContent; WIRE_ERROR_PARAMS with the
 * reason.
 */
gboolean storage_driver_holds(const StorageDriver *driver, unsigned contents, const char *field,
                              GError **error);
/* The row of a format, or NULL: the kind does not have it. */
const StorageAbility *storage_driver_ability(const StorageDriver *driver, StorageFormat format);
/* Whether it can do that with a volume of that format, in the state that its guest is in.
 * WIRE_ERROR_STATE with the reason, and which formats it could. */
gboolean storage_driver_permits(const StorageDriver *driver, StorageFormat format,
                                StorageAct act, gboolean running, GError **error);
/* The whole table, for menus and people: an array of {kind, label, format, stopped, running},
 * the last two with the names of what it can do while its guest is off or runs. */
json_t *storage_drivers_table(void);
/* WIRE_ERROR_STATE when the storage has that volume; another error when that is not known. */
gboolean storage_name_is_free(const StorageDriver *driver, const StoragePlace *place,
                              const char *volume, GError **error);
/* The same for a volume that is yet to be made, which also must not be in the other of the two
 * places that a directory has for it (backend/wire/values/volume_name.h). */
gboolean storage_spec_is_free(const StorageDriver *driver, const StoragePlace *place,
                              const VolumeSpec *spec, GError **error);
/* For drivers: FALSE and WIRE_ERROR_STORAGE, with both figures, when it does not. */
gboolean storage_room_suffices(const StoragePlace *place, guint64 left, const VolumeSpec *spec,
                               GError **error);
