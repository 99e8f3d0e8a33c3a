/* guest/driver - what the agent asks of a kind of guest: one table a driver.
 *
 * A driver has three faces, and none of them knows sessions or screens:
 *
 *   observe   runs in the agent, in threads of the driver's own. It finds every
 *             guest, notices changes by the library's events, measures once a
 *             second, and reports through GuestEvents, always in the main
 *             context given to it. It survives the library's daemon being
 *             stopped, hung or restarted, and says so through health().
 *   read      describe(), spec() and definition() block; the agent calls them in a
 *             worker thread with a deadline, any number at once.
 *   act       act(), recover(), create(), change() and their kin block; the agent calls them
 *             in a child process of their own, so they may make connections, change
 *             namespaces and be killed at any moment.
 *
 * A guest is named by its native identifier, stable over renames where the
 * library has such a thing: libvirt's UUID; for a container "LXCPATH/NAME".
 * Numbers such as vm/100 are not known here.
 *
 * All functions set a WIRE_ERROR and leave outputs untouched on failure.
 */
#pragma once

#include "backend/base/job.h"
#include "backend/guest/migration/mover.h"
#include "backend/guest/needs.h"
#include "backend/storage/driver.h"
#include "backend/wire/vocabulary.h"

#include <glib.h>
#include <jansson.h>

typedef struct GuestSpec GuestSpec; /* spec/spec.h */

/* Where the guests are; shared by all drivers. Owned by the caller, and must
 * live as long as the driver is in use. */
typedef struct GuestSettings {
    const char *libvirt_uri;      /* qemu:///system */
    const char *const *lxc_paths; /* absolute, NULL-terminated */
    const GuestNeedsDoor *needs;  /* for acts that remove files; NULL: this machine is all */
    const json_t *storages;       /* the catalog (backend/storage/handle.h); may be NULL */
    const json_t *mappings;       /* this node's side of them (passthrough.h); may be NULL */
} GuestSettings;

/* What is known of a guest without asking it anything; see object.h. */
typedef struct {
    GuestKind kind;
    char *native;
    char *name;
    GuestState state;
    char *reason;       /* may be NULL */
    gint64 started;     /* seconds since 1970; 0: does not run, or not known */
    int pid;            /* of a VM's QEMU; 0: none, or not known */
    int vcpus;          /* 0: not known */
    guint64 memory_max; /* bytes; 0: not known or unlimited */
    gboolean autostart;
    gboolean persistent;
    gboolean pending;
    gboolean agent;
    gboolean privileged;
    gboolean nesting;
    guint64 definition; /* guest_definition_hash() of the saved one; 0: none, or not known */
    GStrv addresses;    /* may be NULL */
    /* Seconds since 1970 from which on the library has not answered about this guest, while it
     * answers about others; the members above are from before. 0: they are current. */
    gint64 busy_since;
} GuestSummary;

/* Another text has another hash, but for chance; never 0. */
guint64 guest_definition_hash(const char *text, size_t length);

void guest_summary_free(GuestSummary *summary);
GuestSummary *guest_summary_copy(const GuestSummary *summary);
gboolean guest_summary_equal(const GuestSummary *a, const GuestSummary *b);
G_DEFINE_AUTOPTR_CLEANUP_FUNC(GuestSummary, guest_summary_free)

/* Figures of one guest for the second that just ended: rates from monotonic
 * time. A figure that is not known, or whose counter went back, is NAN. */
typedef struct {
    const char *native;             /* borrowed */
    double cpu;                     /* percent of one processor */
    double memory_used, memory_rss; /* bytes */
    double disk_read, disk_write;   /* bytes a second */
    double disk_operations;         /* a second */
    double net_in, net_out;         /* bytes a second */
    int vcpu_count;
    const double *vcpu;                       /* percent each, borrowed; NULL when not known */
    double disk_read_total, disk_write_total; /* bytes since it started */
    double net_in_total, net_out_total;
} GuestFigures;

typedef enum {
    GUEST_DRIVER_OK,
    GUEST_DRIVER_STALE,  /* answered before, does not now */
    GUEST_DRIVER_ABSENT, /* not installed or not running */
} GuestDriverHealth;

typedef struct {
    /* A guest appeared or its summary changed (borrowed). */
    void (*changed)(const GuestSummary *summary, gpointer user);
    /* It is gone: undefined, deleted, or a transient one that stopped. */
    void (*gone)(const char *native, gpointer user);
    /* What observe_look() was asked for is done: what the guest was then, or that it
     * is gone, has been reported. Does not come while the library does not answer. */
    void (*looked)(const char *native, gpointer user);
    /* Once a second, all running guests in one call (borrowed). */
    void (*figures)(const GuestFigures *figures, size_t count, gpointer user);
    /* since: when it last answered, seconds since 1970; reason: in words, with
     * what to do; versions: {"libvirt": "9.0.0", "qemu": "7.2.22"}, borrowed. */
    void (*health)(GuestDriverHealth health, gint64 since, const char *reason,
                   const json_t *versions, gpointer user);
} GuestEvents;

typedef struct GuestObserver GuestObserver; /* each driver's own */

/* A console, a shell or a program in a guest, joined to a descriptor. */
typedef enum {
    GUEST_STREAM_CONSOLE,
    GUEST_STREAM_SHELL,
    GUEST_STREAM_EXEC,
    GUEST_STREAM_SCREEN,  /* a VM's, in the protocol of VNC (RFB) */
    GUEST_STREAM_PICTURE, /* what that shows now, as PPM; then it ends */
} GuestStreamKind;

typedef struct {
    GuestStreamKind kind;
    gboolean take;              /* take the console over from who has it */
    int rows, columns;          /* 0: no terminal */
    const char *const *command; /* EXEC: NULL-terminated */
    int timeout;                /* EXEC: seconds */
    int data;                   /* descriptor: bytes in both directions */
    int control;                /* descriptor: lines "resize ROWS COLUMNS", or -1 */
} GuestStreamRequest;

/* A volume of a guest, and what it is to it. */
typedef struct {
    enum {
        GUEST_VOLUME_DISK, /* a VM's */
        GUEST_VOLUME_CD,   /* of somebody else's: a VM only reads it */
        GUEST_VOLUME_SEED, /* what cloud-init reads in a VM */
        GUEST_VOLUME_ROOT, /* a container's root file system or mount point */
    } role;
    const StorageAddress *address;
} GuestVolume;

typedef void (*GuestVolumeFound)(const GuestVolume *volume, gpointer user);

typedef struct {
    const char *name; /* "kvm", "lxc" */
    GuestKind kind;
    const char *noun;              /* of one, for people: "VM" */
    const char *label;             /* of many, for people: "VMs" */
    const char *definition_format; /* "libvirt-xml" */
    /* Its library keeps each guest's reading apart: one that hangs does not hold the others. */
    gboolean hangs_alone;
    /* The system inside reads its settings from cloud-init's seed (spec/cloud_init.h). */
    gboolean seeded;
    /* The format of a new volume. A STORAGE_TREE belongs to the guest's root_user(), and the
     * first one is filled from a template. */
    StorageFormat volume_format;
    /* Guests of two nodes that have the same native identifier are the same guest. */
    gboolean native_is_unique;

    /* The native identifier for a new guest. These two do not block; the caller frees the text.
     */
    char *(*native_new)(const GuestSettings *settings, const char *name, GError **error);
    /* The identifier after a rename. NULL: a guest keeps its identifier. */
    char *(*native_renamed)(const char *native, const char *name);

    GuestObserver *(*observe)(const GuestSettings *settings, GMainContext *context,
                              const GuestEvents *events, gpointer user);
    void (*observe_stop)(GuestObserver *observer); /* joins its threads, or leaves a hung one */
    /* Look at this guest now, and say so with looked() when it has been reported. */
    void (*observe_look)(GuestObserver *observer, const char *native);

    /* Everything about a guest, for people: a new object. */
    json_t *(*describe)(const GuestSettings *settings, const char *native, GError **error);
    /* Its spec, with name and onboot. saved: as from the next start on; else as it runs now. */
    GuestSpec *(*spec)(const GuestSettings *settings, const char *native, gboolean saved,
                       GError **error);
    /* What a definition says, which may be another node's or a backup's. Does not block. */
    GuestSpec *(*read_spec)(const char *definition, GError **error);
    /* The definition that a new guest with this spec would have here, to be freed with
     * g_free(). The spec is complete (spec/check.h) and has its disks' addresses; it gets their
     * names. */
    char *(*spec_definition)(const GuestSettings *settings, GuestSpec *spec, const Job *job,
                             GError **error);
    /* Its definition in its native format, to be freed with g_free(). */
    char *(*definition)(const GuestSettings *settings, const char *native, gboolean saved,
                        GError **error);
    /* One without what people keep passwords in, for those who may see the guest but not
     * administer it. To be freed with g_free(). */
    char *(*public_definition)(const char *definition);

    /* Adds what all guests of this kind need here. FALSE when not all are known. */
    gboolean (*needs)(const GuestSettings *settings, GuestNeeds *needs, GError **error);
    /* The same of one by its definition, which may be of another node. */
    gboolean (*definition_needs)(const char *definition, GuestNeeds *needs, GError **error);
    /* Adds which of its disks are not reached from here (g_strdup), by a definition that may be
     * another node's. here: what other guests of this node need (guest_needs_here()), for a
     * file of theirs may have the same path as the disk that is meant. What is reached over a
     * network counts as reached. */
    gboolean (*unreached)(const GuestSettings *settings, const struct GuestNeeds *here,
                          const char *definition, GPtrArray *disks, GError **error);

    /* What would go with the guest if it were deleted with these parameters of guest.delete:
     * {"files":[{path, bytes}], "kept":[{path, why}]}. An error when it would be refused. */
    json_t *(*removal)(const GuestSettings *settings, const char *native, const json_t *params,
                       GError **error);

    /* Does one act of vocabulary.h; params are those of the method guest.ACT
     * (see method.c), checked. On success *result may be set to a new object. */
    gboolean (*act)(const GuestSettings *settings, const char *native, GuestAct act,
                    const json_t *params, const Job *job, json_t **result, GError **error);
    /* An act was interrupted after it left this note: finish or undo it, and say
     * in *outcome (to be g_freed) which. Must be safe to call again. */
    gboolean (*recover)(const GuestSettings *settings, const char *native, GuestAct act,
                        const json_t *note, const Job *job, char **outcome, GError **error);
    /* Who root inside of a guest is on this node: its files belong to that user. NULL: no files
     * of a guest are seen here. */
    gboolean (*root_user)(const Job *job, uid_t *user, GError **error);
    /* Makes a guest that does not run, from a spec as for spec_definition(). It is there as a
     * whole or not at all: its definition is the last thing that is written. Whether it starts
     * with the node is for GUEST_ACT_AUTOSTART, here and in change(). */
    gboolean (*create)(const GuestSettings *settings, const char *native, GuestSpec *spec,
                       const Job *job, GError **error);
    /* Writes what differs between two specs into the definition, in one step; new disks get
     * their names. old is from spec(): WIRE_ERROR_CONFLICT when the definition has changed
     * since. A container also gets its mounts and the files inside. After a failure the guest
     * is as it was; after a kill that left the old definition, calling it again finishes the
     * change. */
    gboolean (*change)(const GuestSettings *settings, const char *native, const GuestSpec *old,
                       GuestSpec *spec, const Job *job, GError **error);
    /* Gives a running guest all that it takes now of what differs. The error is that of the
     * first disk or NIC which it did not take or release. Can be done again. */
    gboolean (*hotplug)(const GuestSettings *settings, const char *native, const GuestSpec *old,
                        const GuestSpec *spec, const Job *job, GError **error);
    /* For the hook of a guest whose init is about to run: limits or disconnects its NICs. NULL
     * where the definition does that. */
    gboolean (*set_ports)(const GuestSpec *spec, pid_t init, GError **error);
    /* The first step of a recovery that goes by the guest's definition: afterwards a definition
     * that the killed task was writing is there as a whole, or nothing is left of it. */
    gboolean (*settle)(const GuestSettings *settings, const char *native, GError **error);
    /* Calls found() for each volume that a copy of the guest needs a copy of. */
    gboolean (*volumes)(const GuestSettings *settings, const char *native,
                        GuestVolumeFound found, gpointer user, GError **error);
    /* Makes a guest that does not run, from the definition of another one. spec is that one's,
     * with a name, MAC addresses and volumes of its own; as at that snapshot, unless it is
     * NULL. */
    gboolean (*clone)(const GuestSettings *settings, const char *source, const char *snapshot,
                      const char *native, GuestSpec *spec, const Job *job, GError **error);

    /* Joins a console, shell or program to request->data until either side ends.
     * *exit_status is the program's, or -1. */
    gboolean (*stream)(const GuestSettings *settings, const char *native,
                       const GuestStreamRequest *request, int *exit_status, GError **error);
    /* One command of QEMU's guest agent, and what it returns: a new reference. It blocks as
     * describe() does. NULL: guests of this kind have no agent. */
    json_t *(*ask_agent)(const GuestSettings *settings, const char *native, const char *command,
                         const json_t *arguments, GError **error);
    const struct GuestDisks *disks; /* disks.h */
    const struct GuestMover *mover;
    const struct GuestSaver *saver; /* backup/backup.h */
} GuestDriver;

extern const GuestDriver guest_driver_kvm; /* guest/kvm/driver.c */
extern const GuestDriver guest_driver_lxc; /* guest/lxc/driver.c */

/* Ended by NULL. */
extern const GuestDriver *const guest_drivers[];
const GuestDriver *guest_driver_find(const char *name); /* NULL: no driver has that name */
const GuestDriver *guest_driver_of(GuestKind kind);
const GuestDriver *guest_driver_of_id(const char *id); /* of vm/100; NULL: that is no guest */
